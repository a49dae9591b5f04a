//! The program under `--secure`, with the super user `admin` and the user `guest`, who begins without rights.

#![expect(clippy::disallowed_methods, reason = "tests read and write their files")]

use std::collections::BTreeSet;
use std::time::Duration;

use client::{NewTopic, Outcome, Producer, ProducerRecord};
use protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use protocol::messages::create_acls_request::AclCreation;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::fetch_response::PartitionData;
use protocol::{ApiKey, Bytes, Decoder, ErrorCode, Message as _, Request, messages as m};
use runtime::credentials::Peer;
use runtime::{Address, Env, os};
use transport::client::{ClientOptions, Connection};

use crate::common::{Program, create, free_ports, patient_client};

const PASSWORD: &str = "tulip";

struct Secure {
    program: Program,
    address: Address,
    dir: tempfile::TempDir,
}

impl Secure {
    fn start(dir: tempfile::TempDir, port: u16, more: &[&str]) -> Self {
        let address = Address::new("127.0.0.1", port);
        let guest = format!("SCRAM-SHA-512=[name=guest,password={PASSWORD}]");
        let arguments = ["--secure", "--data", "data", "--listen", &address.to_string(), "--add-scram", &guest];
        let mut program = Program::start(dir.path(), &[&arguments, more].concat());
        assert!(!program.until_ready().contains(PASSWORD));
        Self { program, address, dir }
    }

    fn new(more: &[&str]) -> Self {
        Self::start(tempfile::tempdir().expect("a temporary directory"), free_ports(1), more)
    }

    /// Also makes all clients of `env` the admin's, and writes 14,000 bytes to the topic `hidden`.
    async fn admin(&self, env: &Env) -> Connection {
        let credentials = server::client_credentials(&self.dir.path().join("data/client.properties"));
        env.set_credentials(Peer::Broker, credentials.expect("a good file").expect("it is secure"));
        create(env, &self.address, NewTopic::new("hidden", 1, 1)).await;
        let producer = Producer::new(env, patient_client("writer", vec![self.address.clone()]));
        let sent = producer.send(ProducerRecord::new("hidden", Bytes::from(vec![7; 14_000])).to(0)).await;
        assert!(matches!(sent.outcome, Outcome::Ok { .. }));
        Connection::open(env, self.address.clone(), &ClientOptions::new("admin")).await.expect("a login")
    }

    async fn guest(&self, env: &Env, password: &str) -> Option<Connection> {
        let file = self.dir.path().join("guest");
        let trusted = self.dir.path().join("data/authority.pem");
        let text = format!(
            "security.protocol=SASL_SSL\nssl.truststore.location={}\nsasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=\
             org.apache.kafka.common.security.scram.ScramLoginModule required username=guest password={password};",
            trusted.display()
        );
        std::fs::write(&file, text).expect("a file");
        let credentials = server::client_credentials(&file).expect("a good file");
        Connection::open_with(env, self.address.clone(), &ClientOptions::new("guest"), credentials).await.ok()
    }
}

/// The throttle time, and the partition unless the response is empty.
async fn fetch(client: &Connection, replica_id: i32) -> (i32, Option<PartitionData>) {
    let partition = FetchPartition { partition_max_bytes: 1 << 20, ..Default::default() };
    let topic = FetchTopic { topic: "hidden".into(), partitions: vec![partition], ..Default::default() };
    let request = m::FetchRequest { replica_id, topics: vec![topic], ..Default::default() };
    let response = client.send_version(&request, 12).await.expect("a response");
    (response.throttle_time_ms, response.responses.into_iter().flat_map(|topic| topic.partitions).next())
}

async fn is_denied(client: &Connection, replica_id: i32) -> bool {
    fetch(client, replica_id).await.1.is_some_and(|it| it.error_code == ErrorCode::TopicAuthorizationFailed.code())
}

#[test]
fn users_rights_and_quotas_are_in_force_after_a_crash() {
    let node = Secure::new(&[]);
    os::run(".", None, async |env| {
        let admin = node.admin(&env).await;
        assert!(node.guest(&env, "rose").await.is_none());
        assert!(is_denied(&node.guest(&env, PASSWORD).await.expect("a login"), -1).await);
        let may_read_prefix = AclCreation {
            resource_type: 2,
            resource_name: "hid".into(),
            resource_pattern_type: 4,
            principal: "User:guest".into(),
            host: "127.0.0.1".into(),
            operation: 3,
            permission_type: 3,
            ..Default::default()
        };
        let request = m::CreateAclsRequest { creations: vec![may_read_prefix], ..Default::default() };
        assert_eq!(admin.send(&request).await.expect("a response").results[0].error_code, 0);
        let each_user = EntityData { entity_type: "user".into(), entity_name: None, ..Default::default() };
        let rate = OpData { key: "consumer_byte_rate".into(), value: 1_000.0, ..Default::default() };
        let entry = EntryData { entity: vec![each_user], ops: vec![rate], ..Default::default() };
        let request = m::AlterClientQuotasRequest { entries: vec![entry], ..Default::default() };
        assert_eq!(admin.send(&request).await.expect("a response").entries[0].error_code, 0);
    });
    node.program.ask_to_end(true);
    assert!(!node.program.end().1.contains(PASSWORD));
    let node = Secure::start(node.dir, node.address.port, &["--set", "broker.session.timeout.ms=3000"]);
    os::run(".", None, async |env| {
        let guest = node.guest(&env, PASSWORD).await.expect("a login");
        assert!(is_denied(&guest, 2).await, "a reader is no follower");
        while fetch(&guest, -1).await.1.is_none_or(|it| it.error_code == ErrorCode::NotLeaderOrFollower.code()) {
            env.sleep(Duration::from_millis(300)).await;
        }
        // It has got 14,000 bytes and asks for the most, 10,000: at 1,000 a second, less a window of 10 to 12 s.
        let response = fetch(&guest, -1).await;
        assert!(matches!(response, (12_000..17_000, None)), "{response:?}");
    });
}

#[test]
fn a_client_logs_in_again_before_its_session_ends() {
    let node = Secure::new(&["--set", "listener.name.plaintext.scram-sha-512.connections.max.reauth.ms=1500"]);
    os::run(".", None, async |env| {
        let guest = node.guest(&env, PASSWORD).await.expect("a login");
        for _ in 0..2 {
            env.sleep(Duration::from_millis(1_600)).await;
            assert!(is_denied(&guest, -1).await);
        }
    });
}

#[test]
fn connections_that_never_log_in_keep_nobody_out() {
    let node = Secure::new(&["--set", "max.connections=200", "--set", "wavetank.authentication.timeout.ms=600000"]);
    os::run(".", None, async |env| {
        let admin = node.admin(&env).await;
        // The test keeps more than the node can, and fewer than a process may have open.
        let mut silent = std::collections::VecDeque::new();
        for count in 1..=1_000 {
            silent.push_front(env.connect(node.address.clone()).await.expect("it accepts"));
            silent.truncate(400);
            // The first guest comes when the node has just become full.
            if count % 250 == 0 {
                assert!(node.guest(&env, PASSWORD).await.is_some(), "behind {count} connections");
            }
        }
        assert_eq!(fetch(&admin, -1).await.1.map(|it| it.high_watermark), Some(1));
    });
}

/// The request of a recorded frame and its response as text; `None` for an API that is not listed here.
async fn replay(client: &Connection, api: ApiKey, version: i16, mut body: Decoder) -> Option<(String, String)> {
    macro_rules! of {
        ($($request:ident)*) => {$(
            if api == m::$request::KEY {
                let request = m::$request::decode(&mut body, version).expect("a request");
                let response = client.send_version(&request, version).await;
                return Some((format!("{request:?}"), format!("{response:?}")));
            }
        )*};
    }
    of!(
        AddOffsetsToTxnRequest AddPartitionsToTxnRequest AlterConfigsRequest AlterPartitionReassignmentsRequest
        ConsumerGroupDescribeRequest ConsumerGroupHeartbeatRequest CreatePartitionsRequest CreateTopicsRequest
        DeleteGroupsRequest DeleteRecordsRequest DeleteTopicsRequest DescribeAclsRequest DescribeClientQuotasRequest
        DescribeConfigsRequest DescribeGroupsRequest DescribeLogDirsRequest DescribeProducersRequest
        DescribeQuorumRequest DescribeTopicPartitionsRequest DescribeTransactionsRequest ElectLeadersRequest
        EndTxnRequest FetchRequest FindCoordinatorRequest HeartbeatRequest IncrementalAlterConfigsRequest
        InitProducerIdRequest JoinGroupRequest LeaveGroupRequest ListOffsetsRequest ListPartitionReassignmentsRequest
        MetadataRequest OffsetCommitRequest OffsetDeleteRequest OffsetFetchRequest OffsetForLeaderEpochRequest
        ProduceRequest SyncGroupRequest TxnOffsetCommitRequest WriteTxnMarkersRequest
    );
    None
}

#[test]
fn what_real_clients_have_sent_is_refused_to_a_user_without_rights() {
    let node = Secure::new(&[]);
    let files = std::fs::read_dir("../../tests/golden/wire").expect("a folder").map(|it| it.expect("a file").path());
    let files = files.filter(|path| path.extension().is_some_and(|it| it == "jsonl"));
    let lines: String = files.map(|path| std::fs::read_to_string(path).expect("text")).collect();
    os::run(".", None, async |env| {
        node.admin(&env).await;
        let guest = node.guest(&env, PASSWORD).await.expect("a login");
        let mut denied = BTreeSet::new();
        let mut served = BTreeSet::new();
        for line in lines.lines().map(|line| serde_json::from_str::<serde_json::Value>(line).expect("JSON")) {
            if !line["response"].is_string() {
                continue;
            }
            let Some(hex) = line["request"].as_str() else { continue };
            let bytes = (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).expect("hex"));
            let mut body = Decoder::from(bytes.collect::<Bytes>());
            m::RequestHeader::decode_frame(&mut body).expect("a header");
            let [key, version] = ["key", "version"].map(|name| line[name].as_i64().expect("a number") as i16);
            let api = ApiKey::from_code(key).expect("a key");
            let Some((request, response)) = replay(&guest, api, version, body).await else { continue };
            assert!(response.starts_with("Ok") && !response.contains("hidden"), "{request} {response}");
            let has = |codes: &[i16]| codes.iter().any(|code| response.contains(&format!("error_code: {code},")));
            let is_empty = [" topics: []", " responses: []", " results: []"].iter().any(|it| response.contains(it));
            if has(&[29, 30, 31, 53]) {
                denied.insert(key);
            } else if !is_empty && !has(&[ErrorCode::UnknownTopicId.code()]) {
                served.insert(response);
            }
        }
        assert!(served.is_empty() && denied.len() >= 30, "{served:#?} {denied:?}");
    });
}

/// The errors of a heartbeat, of a description of the group, and of a description, a change and a deletion of its
/// offsets. Errors that are not about rights count as 0.
async fn denials_of_share_group(client: &Connection) -> [i16; 5] {
    async fn denial<R: Request<Response: std::fmt::Debug>>(client: &Connection, request: R) -> i16 {
        let response = format!("{:?}", client.send(&request).await.expect("a response"));
        [29, 30].into_iter().find(|code| response.contains(&format!("error_code: {code},"))).unwrap_or(0)
    }
    let mut heartbeat = m::ShareGroupHeartbeatRequest { group_id: "g".into(), ..Default::default() };
    heartbeat.subscribed_topic_names = Some(vec!["t".into()]);
    let describe = m::ShareGroupDescribeRequest { group_ids: vec!["g".into()], ..Default::default() };
    let mut offsets = m::DescribeShareGroupOffsetsRequest { groups: vec![Default::default()], ..Default::default() };
    offsets.groups[0].group_id = "g".into();
    let topics = offsets.groups[0].topics.insert(vec![Default::default()]);
    topics[0].topic_name = "t".into();
    topics[0].partitions.push(0);
    let mut alter = m::AlterShareGroupOffsetsRequest {
        group_id: "g".into(),
        topics: vec![Default::default()],
        ..Default::default()
    };
    alter.topics[0].topic_name = "t".into();
    alter.topics[0].partitions.push(Default::default());
    let mut delete = m::DeleteShareGroupOffsetsRequest {
        group_id: "g".into(),
        topics: vec![Default::default()],
        ..Default::default()
    };
    delete.topics[0].topic_name = "t".into();
    [
        denial(client, heartbeat).await,
        denial(client, describe).await,
        denial(client, offsets).await,
        denial(client, alter).await,
        denial(client, delete).await,
    ]
}

#[test]
fn a_share_group_needs_rights_on_the_group_and_on_its_topics() {
    const TOPIC: i8 = 2;
    const GROUP: i8 = 3;
    const READ: i8 = 3;
    const DELETE: i8 = 6;
    const DESCRIBE: i8 = 8;
    let node = Secure::new(&[]);
    os::run(".", None, async |env| {
        let admin = node.admin(&env).await;
        let guest = node.guest(&env, PASSWORD).await.expect("a login");
        assert_eq!(denials_of_share_group(&guest).await, [30; 5]);
        let steps = [
            (GROUP, "g", DESCRIBE, [30, 0, 29, 30, 30]),
            (GROUP, "g", READ, [29, 0, 29, 29, 30]),
            (GROUP, "g", DELETE, [29, 0, 29, 29, 29]),
            (TOPIC, "t", DESCRIBE, [0, 0, 0, 29, 29]),
            (TOPIC, "t", READ, [0; 5]),
        ];
        let any = m::DescribeAclsRequest {
            resource_type_filter: 1,
            resource_name_filter: None,
            pattern_type_filter: 1,
            principal_filter: None,
            host_filter: None,
            operation: 1,
            permission_type: 1,
            ..Default::default()
        };
        for (resource_type, name, operation, expected) in steps {
            let before = admin.send(&any).await.expect("a response");
            let right = AclCreation {
                resource_type,
                resource_name: name.into(),
                principal: "User:guest".into(),
                host: "*".into(),
                operation,
                permission_type: 3,
                ..Default::default()
            };
            let request = m::CreateAclsRequest { creations: vec![right], ..Default::default() };
            assert_eq!(admin.send(&request).await.expect("a response").results[0].error_code, 0);
            while admin.send(&any).await.expect("a response") == before {
                env.sleep(Duration::from_millis(10)).await;
            }
            assert_eq!(denials_of_share_group(&guest).await, expected, "with operation {operation} on {name}");
        }
        let mut write = m::WriteShareGroupStateRequest {
            group_id: "g".into(),
            topics: vec![Default::default()],
            ..Default::default()
        };
        write.topics[0].partitions.push(Default::default());
        let response = guest.send(&write).await.expect("a response");
        assert_eq!(response.results[0].partitions[0].error_code, ErrorCode::ClusterAuthorizationFailed.code());
    });
}
