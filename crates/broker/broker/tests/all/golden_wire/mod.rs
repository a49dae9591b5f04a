//! Sends frames that real clients sent to Kafka to this broker. Each request gets a response of the same shape and with
//! the same error codes. A second test sends damaged frames.
//!
//! The *shape* is the set of the fields of a response with the types of their values. For some fields, mostly error
//! codes, the value counts as well. The test replays the frames of each client on a broker of its own, and replaces
//! topic ids and fetch session ids by those of that broker. It creates the topics that existed before the recording.
//! Responses of coordinators, and reads of topics that transactions wrote to, are not compared, because this version
//! refuses both. `WAVETANK_GOLDEN` names another directory with the structure of `tests/golden/`.

mod ids;
mod node;
pub mod raw;
mod shape;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use broker::Release;
use bytes::Bytes;
use ids::Ids;
use node::Node;
use protocol::messages::metadata_response::MetadataResponseTopic;
use protocol::messages::produce_response::TopicProduceResponse;
use protocol::messages::{
    CreateTopicsRequest, FindCoordinatorRequest, InitProducerIdRequest, InitProducerIdResponse, MetadataResponse,
    ProduceRequest, ProduceResponse, RequestHeader, ResponseHeader,
};
use protocol::{ApiKey, Decoder, Message, Request, Str};
use rand::{RngExt, SeedableRng};
use raw::Raw;
use runtime::{Env, os};
use shape::{Printed, Shape};

/// The longest time to wait for a response.
const TIMEOUT: Duration = Duration::from_secs(90);

#[expect(clippy::disallowed_methods, reason = "tests find and read their inputs")]
fn recorded() -> Vec<(String, Vec<Frame>)> {
    let root = std::env::var("WAVETANK_GOLDEN")
        .map_or_else(|_| PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../../tests/golden"), PathBuf::from);
    let mut files: Vec<_> = std::fs::read_dir(root.join("wire"))
        .expect("recorded frames")
        .map(|entry| entry.expect("an entry").path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "jsonl"))
        .collect();
    files.sort();
    // Frames between nodes are not meant for a broker's listener.
    files.retain(|path| {
        !["kraft-", "broker-"].iter().any(|it| path.file_name().expect("a name").to_string_lossy().starts_with(it))
    });
    files
        .into_iter()
        .map(|path| {
            let text = std::fs::read_to_string(&path).expect("readable");
            let frames = text.lines().map(|line| Frame::read(&serde_json::from_str(line).expect("JSON"))).collect();
            (path.file_stem().expect("a name").to_string_lossy().into_owned(), frames)
        })
        .collect()
}

/// A request and its response, without their sizes.
struct Frame {
    key: ApiKey,
    version: i16,
    request: Vec<u8>,
    response: Option<Vec<u8>>,
}

impl Frame {
    fn read(line: &serde_json::Value) -> Self {
        let hex = |name: &str| {
            line[name].as_str().map(|text| {
                (0..text.len()).step_by(2).map(|at| u8::from_str_radix(&text[at..at + 2], 16).expect("hex")).collect()
            })
        };
        let number = |name: &str| i16::try_from(line[name].as_i64().expect("a number")).expect("small");
        Self {
            key: ApiKey::from_code(number("key")).expect("a key"),
            version: number("version"),
            request: hex("request").expect("a request"),
            response: hex("response"),
        }
    }

    /// The body of the request.
    fn body<R: Request>(&self) -> R {
        let mut input = Decoder::from(Bytes::from(self.request.clone()));
        RequestHeader::decode_frame(&mut input).expect("a header");
        R::decode(&mut input, self.version).expect("a request")
    }

    fn is_served(&self) -> bool {
        let served = Release::current().broker_apis;
        served.iter().any(|api| api.key == self.key && api.served.contains(&self.version))
    }

    /// The partitions that the frame describes or writes to, with the names of their topics.
    fn partitions(&self) -> Vec<(Str, i32)> {
        let Some(response) = &self.response else { return Vec::new() };
        match self.key {
            ApiKey::Metadata => {
                let reported: MetadataResponse = decode_response(response, self.key, self.version);
                let there = reported.topics.into_iter().filter(|topic| topic.error_code == 0 && !topic.is_internal);
                let partition = |topic: MetadataResponseTopic| {
                    let name = topic.name.unwrap_or_default();
                    topic.partitions.into_iter().map(move |it| (name.clone(), it.partition_index))
                };
                there.flat_map(partition).collect()
            }
            ApiKey::Produce if self.version < 13 => {
                let reported: ProduceResponse = decode_response(response, self.key, self.version);
                let parts = |topic: TopicProduceResponse| {
                    let good = topic.partition_responses.into_iter().filter(|it| it.error_code == 0);
                    good.map(move |it| (topic.name.clone(), it.index))
                };
                reported.responses.into_iter().flat_map(parts).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Whether the request concerns groups or transactions, whose state is not that of the recording, so that its
    /// response must be different.
    fn is_of_coordinators(&self) -> bool {
        match self.key {
            ApiKey::FindCoordinator => drop_body::<FindCoordinatorRequest>(self),
            ApiKey::InitProducerId => self.body::<InitProducerIdRequest>().transactional_id.is_some(),
            ApiKey::Produce => self.body::<ProduceRequest>().transactional_id.is_some(),
            ApiKey::ListGroups => true,
            _ => false,
        }
    }
}

/// Checks that the request can be decoded.
fn drop_body<R: Request>(frame: &Frame) -> bool {
    let _: R = frame.body();
    true
}

/// The body of a response, which must be decodable to its end.
fn decode_response<M: Message>(frame: &[u8], key: ApiKey, version: i16) -> M {
    let mut input = Decoder::from(Bytes::copy_from_slice(frame));
    ResponseHeader::decode_for(&mut input, key, version).expect("a header");
    M::decode_exact(input, version).unwrap_or_else(|error| panic!("{key} v{version}: {error}"))
}

macro_rules! shapes {
    ($($name:ident),* $(,)?) => {
        fn shape_of(frame: &[u8], key: ApiKey, version: i16) -> Option<Shape> {
            match key {
                $(ApiKey::$name => {
                    Some(Printed::shape(&decode_response::<<requests::$name as Request>::Response>(frame, key, version)))
                })*
                _ => None,
            }
        }
    };
}

mod requests {
    pub(super) use protocol::messages::{
        AlterConfigsRequest as AlterConfigs, AlterPartitionReassignmentsRequest as AlterPartitionReassignments,
        CreatePartitionsRequest as CreatePartitions, CreateTopicsRequest as CreateTopics,
        DeleteRecordsRequest as DeleteRecords, DeleteTopicsRequest as DeleteTopics,
        DescribeAclsRequest as DescribeAcls, DescribeClusterRequest as DescribeCluster,
        DescribeConfigsRequest as DescribeConfigs, DescribeLogDirsRequest as DescribeLogDirs,
        DescribeProducersRequest as DescribeProducers, DescribeQuorumRequest as DescribeQuorum,
        DescribeTopicPartitionsRequest as DescribeTopicPartitions, ElectLeadersRequest as ElectLeaders,
        FetchRequest as Fetch, FindCoordinatorRequest as FindCoordinator,
        IncrementalAlterConfigsRequest as IncrementalAlterConfigs, InitProducerIdRequest as InitProducerId,
        ListConfigResourcesRequest as ListConfigResources, ListGroupsRequest as ListGroups,
        ListOffsetsRequest as ListOffsets, ListPartitionReassignmentsRequest as ListPartitionReassignments,
        MetadataRequest as Metadata, OffsetForLeaderEpochRequest as OffsetForLeaderEpoch, ProduceRequest as Produce,
        UnregisterBrokerRequest as UnregisterBroker,
    };
}

shapes!(
    AlterConfigs,
    AlterPartitionReassignments,
    CreatePartitions,
    CreateTopics,
    DeleteRecords,
    DeleteTopics,
    DescribeAcls,
    DescribeCluster,
    DescribeConfigs,
    DescribeLogDirs,
    DescribeProducers,
    DescribeQuorum,
    DescribeTopicPartitions,
    ElectLeaders,
    Fetch,
    FindCoordinator,
    IncrementalAlterConfigs,
    InitProducerId,
    ListConfigResources,
    ListGroups,
    ListOffsets,
    ListPartitionReassignments,
    Metadata,
    OffsetForLeaderEpoch,
    Produce,
    UnregisterBroker,
);

fn run<F: Future<Output = ()>>(body: impl FnOnce(Env) -> F) {
    let root = tempfile::tempdir().expect("a temporary directory");
    os::run(root.path(), Some(1), |env| async move {
        let Env::Os(process) = &env else { unreachable!("this arm") };
        let process = std::sync::Arc::clone(process);
        body(env).await;
        assert_eq!(process.panics(), [], "a task panicked");
    });
}

/// The lines that only one of the shapes has, except expected differences.
fn difference(theirs: &Shape, ours: &Shape) -> Vec<String> {
    let must_differ = |line: &str| {
        let field = line.split('=').next().unwrap_or_default();
        // Error messages have their own texts, and exist in cases where Kafka has none.
        field.ends_with("error_message")
            // Internal topics of groups and transactions.
            || line.ends_with("is_internal=true")
            // Fields that only some nodes of Kafka send.
            || field.ends_with("unknown_tagged_fields")
    };
    let side = |sign: &str, a: &Shape, b: &Shape| -> Vec<String> {
        a.difference(b).filter(|line| !must_differ(line)).map(|line| format!("{sign} {line}")).collect()
    };
    let mut lines = side("-", theirs, ours);
    lines.extend(side("+", ours, theirs));
    lines
}

#[test]
fn recorded_requests_get_responses_with_the_same_fields_and_error_codes_as_kafka() {
    let mut wrong = Vec::new();
    let mut done: BTreeMap<&'static str, usize> = BTreeMap::new();
    for (file, frames) in recorded() {
        run(|env| {
            let wrong = &mut wrong;
            let done = &mut done;
            async move {
                let node = Node::start(&env).await;
                node.formatted_as_kafkas(&env).await;
                let mut counts: BTreeMap<Str, i32> = BTreeMap::new();
                for (name, partition) in frames.iter().flat_map(Frame::partitions) {
                    let count = counts.entry(name).or_default();
                    *count = (*count).max(partition + 1);
                }
                let made = frames.iter().filter(|frame| frame.key == ApiKey::CreateTopics);
                for topic in made.flat_map(|frame| frame.body::<CreateTopicsRequest>().topics) {
                    counts.remove(&topic.name);
                }
                let mut ids = Ids::default();
                let mut client = Raw::open(&env, &node.address).await;
                for (index, frame) in frames.iter().enumerate() {
                    let is_tainted = ids.is_tainted(frame);
                    let Some(theirs) = &frame.response else { continue };
                    if !frame.is_served() || shape_of(theirs, frame.key, frame.version).is_none() {
                        continue;
                    }
                    node.has_topics(&env, frame, &counts).await;
                    client.send(&ids.translate(frame)).await;
                    let Ok(Some(ours)) = env.timeout(TIMEOUT, client.receive()).await else {
                        wrong.push(format!("{file}:{} {} v{} has no answer", index + 1, frame.key, frame.version));
                        client = Raw::open(&env, &node.address).await;
                        continue;
                    };
                    ids.learn(frame, theirs, &ours);
                    let ours = shape_of(&ours, frame.key, frame.version).expect("as theirs");
                    // Kafka had no producer id available yet.
                    let was_empty = frame.key == ApiKey::InitProducerId
                        && decode_response::<InitProducerIdResponse>(theirs, frame.key, frame.version).error_code == 14;
                    if frame.is_of_coordinators() || is_tainted || was_empty {
                        continue;
                    }
                    let theirs = shape_of(theirs, frame.key, frame.version).expect("looked at above");
                    let lines = difference(&theirs, &ours);
                    if !lines.is_empty() {
                        let text = lines.join("\n    ");
                        wrong.push(format!("{file}:{} {} v{}\n    {text}", index + 1, frame.key, frame.version));
                    }
                    *done.entry(frame.key.name()).or_default() += 1;
                }
                drop(node.broker);
            }
        });
    }
    assert!(wrong.is_empty(), "{} of {done:?} differ:\n{}", wrong.len(), wrong.join("\n"));
    assert!(!done.is_empty(), "no request was answered");
}

#[test]
fn a_damaged_frame_closes_at_most_its_connection() {
    let mut seen = BTreeSet::new();
    let frames: Vec<Frame> =
        recorded().into_iter().flat_map(|(_, frames)| frames).filter(|it| seen.insert((it.key, it.version))).collect();
    run(|env| async move {
        let node = Node::start(&env).await;
        let mut random = rand_chacha::ChaCha8Rng::seed_from_u64(1);
        for size in [i32::MAX, 0, -1, i32::MIN] {
            let mut client = Raw::open(&env, &node.address).await;
            client.write(size.to_be_bytes().to_vec()).await;
            assert_eq!(env.timeout(TIMEOUT, client.receive()).await.ok(), Some(None), "a size of {size}");
        }
        for frame in &frames {
            // The size field of the request is too small.
            for _ in 0..4 {
                let cut = random.random_range(0..frame.request.len());
                let mut client = Raw::open(&env, &node.address).await;
                client.send(&frame.request[..cut]).await;
            }
            // The stream ends inside the frame.
            let mut client = Raw::open(&env, &node.address).await;
            let size = i32::try_from(frame.request.len()).expect("small");
            client.write([&size.to_be_bytes()[..], &frame.request[..frame.request.len() / 2]].concat()).await;
            drop(client);
            // Random counts and codes of all kinds, but no more topics and partitions than the machine can hold.
            if matches!(frame.key, ApiKey::CreateTopics | ApiKey::CreatePartitions) {
                continue;
            }
            for _ in 0..12 {
                let mut damaged = frame.request.clone();
                let at = random.random_range(8..damaged.len());
                damaged[at] ^= 1 << random.random_range(0..8);
                let mut client = Raw::open(&env, &node.address).await;
                client.send(&damaged).await;
            }
        }
        assert!(node.is_well(&env).await, "it serves the others");
        drop(node.broker);
    });
}
