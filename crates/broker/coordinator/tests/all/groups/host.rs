//! The host of a coordinator under test.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use coordinator::{
    Caller, Config, Coordinator, Effect, Event, GroupChange, GroupResponse, Record, Request, Response, Token,
};
use metadata::Image;
use protocol::batch::{AnyBatch, Batch, BatchBuilder, Codec};
use protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use protocol::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use protocol::messages::partition_record::PartitionRecord;
use protocol::messages::topic_record::TopicRecord;
use protocol::messages::{OffsetCommitRequest, OffsetFetchRequest};
use protocol::{LeaderEpoch, Monotonic, Now, Offset, Str, Timestamp, Uuid};
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

/// A coordinator with its log.
pub struct Host {
    pub machine: Coordinator,
    pub config: Config,
    pub image: Arc<Image>,
    pub now: Now,
    /// The appended batches at their offsets.
    pub log: Vec<Batch>,
    pub end: Offset,
    /// Whether every append is committed at once.
    pub commits: bool,
    pub replies: BTreeMap<Token, Response>,
    pub changes: Vec<GroupChange>,
    pub epoch: LeaderEpoch,
    /// Whether the invariants are checked after each event, which takes as long as the groups are large.
    pub checks: bool,
    next_token: u64,
}

/// The id of a topic in these tests.
pub fn topic_id(number: u64) -> Uuid {
    Uuid::from_halves(7, number)
}

/// Topics `t0`, `t1`, … with these numbers of partitions.
pub fn image(partitions: &[i32]) -> Arc<Image> {
    let mut records = Vec::new();
    for (number, count) in (0_u64..).zip(partitions) {
        let topic_id = topic_id(number);
        records.push(TopicRecord { name: Str::from(format!("t{number}")), topic_id, ..Default::default() }.into());
        for partition_id in 0..*count {
            let record = PartitionRecord {
                partition_id,
                topic_id,
                replicas: vec![1],
                isr: vec![1],
                leader: 1,
                ..Default::default()
            };
            records.push(record.into());
        }
    }
    Arc::new(Image::new().apply(Offset::ZERO, LeaderEpoch(1), &records).0)
}

impl Host {
    /// A coordinator that serves an empty log.
    pub fn new(config: Config) -> Self {
        let now = Now { mono: Monotonic(1_000_000_000), wall: Timestamp(1_700_000_000_000) };
        let image = image(&[4, 4]);
        let machine = Coordinator::new(config.clone(), Arc::clone(&image), now, ChaCha8Rng::seed_from_u64(1));
        let mut host = Self {
            machine,
            config,
            image,
            now,
            log: Vec::new(),
            end: Offset::ZERO,
            commits: true,
            replies: BTreeMap::new(),
            changes: Vec::new(),
            epoch: LeaderEpoch(1),
            checks: true,
            next_token: 0,
        };
        host.apply(Event::Elected { epoch: LeaderEpoch(1), start: Offset::ZERO, high_watermark: Offset::ZERO });
        host
    }

    pub fn apply(&mut self, event: Event) {
        // What a request has done is checked when it is appended.
        let checks = self.checks && !matches!(event, Event::Request { .. } | Event::Committed { .. });
        let mut effects = Vec::new();
        self.machine.handle(self.now, event.into(), &mut effects).expect("a good log");
        for effect in effects {
            match effect {
                Effect::Append { base, end, batch } => {
                    assert_eq!(base, self.end, "an append at another offset than the log's end");
                    self.end = end;
                    self.log.push(batch.assign(base, self.epoch));
                }
                Effect::Reply { token, response: GroupResponse::Common(response) } => {
                    let before = self.replies.insert(token, response);
                    assert!(before.is_none(), "two responses to one request");
                }
                Effect::Reply { response, .. } => panic!("a response about a share group: {response:?}"),
                Effect::Report(change) => self.changes.push(change),
            }
        }
        if checks {
            self.machine.check_invariants();
        }
    }

    /// Sends a request, and appends what it wrote.
    pub fn send(&mut self, request: Request) -> Token {
        self.next_token += 1;
        let token = Token(self.next_token);
        self.apply(Event::Request { token, request: Box::new(request) });
        self.flush();
        token
    }

    pub fn flush(&mut self) {
        self.apply(Event::Flush);
        if self.commits {
            self.commit();
        }
    }

    /// Commits everything.
    pub fn commit(&mut self) {
        self.apply(Event::Committed { high_watermark: self.end });
    }

    /// Lets time pass, with a tick at each deadline.
    pub fn pass(&mut self, time: Duration) {
        let until = self.now.mono + time;
        while let Some(at) = self.machine.deadline().filter(|at| *at <= until) {
            self.move_to(at.max(self.now.mono));
            self.apply(Event::Tick);
            self.flush();
        }
        self.move_to(until);
    }

    fn move_to(&mut self, at: Monotonic) {
        let passed = i64::try_from(at.since(self.now.mono).as_millis()).expect("a short time");
        self.now = Now { mono: at, wall: Timestamp(self.now.wall.0 + passed) };
    }

    /// The response to a request that must have one.
    pub fn response(&mut self, token: Token) -> Response {
        self.replies.remove(&token).expect("the request was not answered")
    }

    pub fn is_waiting(&self, token: Token) -> bool {
        !self.replies.contains_key(&token)
    }

    /// Sends a request that is answered at once.
    pub fn call(&mut self, request: Request) -> Response {
        let token = self.send(request);
        self.response(token)
    }

    /// The log gets these records instead of its own, for the next coordinator.
    pub fn replace_log(&mut self, records: &[Record]) {
        let mut batch = BatchBuilder::new(Codec::None);
        for record in records {
            let (key, value) = record.encode().expect("a record that fits");
            batch.append(self.now.wall, Some(key), value, &[]);
        }
        self.end = Offset(records.len() as i64);
        self.log = vec![batch.build().expect("a small batch").assign(Offset::ZERO, self.epoch)];
    }

    /// The coordinator is gone. Another one loads the log and takes over.
    pub fn fail_over(&mut self) {
        self.apply(Event::Lost);
        self.epoch = self.epoch.next();
        let random = ChaCha8Rng::seed_from_u64(self.epoch.0 as u64);
        self.machine = Coordinator::new(self.config.clone(), Arc::clone(&self.image), self.now, random);
        let batches: Vec<AnyBatch> = self.log.iter().cloned().map(AnyBatch::Now).collect();
        for batch in batches {
            self.apply(Event::Load { batches: vec![batch] });
        }
        self.apply(Event::Elected { epoch: self.epoch, start: self.end, high_watermark: self.end });
    }
}

pub fn caller(version: i16) -> Caller {
    Caller { version, client_id: "client".into(), host: "/10.0.0.1".into() }
}

/// Commits the offset of one partition of `t0`.
pub fn commit(group: &str, member: &str, generation: i32, partition: i32, offset: i64) -> Request {
    let partition = OffsetCommitRequestPartition {
        partition_index: partition,
        committed_offset: offset,
        committed_metadata: Some("".into()),
        ..Default::default()
    };
    let topic = OffsetCommitRequestTopic {
        name: "t0".into(),
        topic_id: topic_id(0),
        partitions: vec![partition],
        ..Default::default()
    };
    let request = OffsetCommitRequest {
        group_id: group.into(),
        member_id: member.into(),
        generation_id_or_member_epoch: generation,
        topics: vec![topic],
        ..Default::default()
    };
    Request::Commit(caller(9), request)
}

/// Asks for the offsets of partitions of `t0`.
pub fn fetch(group: &str, partitions: &[i32], require_stable: bool) -> Request {
    let defaults = OffsetFetchRequest::default();
    assert!(!defaults.require_stable, "the default of the schema");
    let topic = OffsetFetchRequestTopics {
        name: "t0".into(),
        topic_id: topic_id(0),
        partition_indexes: partitions.to_vec(),
        ..Default::default()
    };
    let group = OffsetFetchRequestGroup { group_id: group.into(), topics: Some(vec![topic]), ..Default::default() };
    Request::FetchOffsets { group, require_stable }
}

/// The errors in the response to a commit.
pub fn commit_errors(response: Response) -> Vec<i16> {
    let Response::Commit(response) = response else { panic!("no response to a commit: {response:?}") };
    response.topics.iter().flat_map(|topic| &topic.partitions).map(|partition| partition.error_code).collect()
}

/// The offsets in the response to a fetch; the error code, negated and minus 1,000, where there is one.
pub fn offsets(response: Response) -> Vec<i64> {
    let Response::Offsets(response) = response else { panic!("no response to a fetch: {response:?}") };
    assert_eq!(response.error_code, 0, "the group has an error");
    let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
    partitions
        .map(|it| if it.error_code == 0 { it.committed_offset } else { -1_000 - i64::from(it.error_code) })
        .collect()
}
