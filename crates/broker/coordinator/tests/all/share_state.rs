//! The share coordinator, in a host whose log is a list of batches.

use std::collections::BTreeMap;
use std::time::Duration;

use coordinator::Token;
use coordinator::share_state::{Config, Coordinator, Effect, Event, Key, Operation, Request, Response};
use proptest::prelude::*;
use protocol::batch::{AnyBatch, Batch};
use protocol::messages::write_share_group_state_request::{PartitionData, StateBatch};
use protocol::{ErrorCode, LeaderEpoch, Monotonic, Now, Offset, Timestamp, TopicIdPartition};

use crate::groups::host::{image, topic_id};

const INTERVAL: Duration = Duration::from_secs(300);
const ACKNOWLEDGED: i8 = 2;

struct Host {
    machine: Coordinator,
    now: Now,
    /// The batches that were not pruned, by their ends.
    log: BTreeMap<Offset, Batch>,
    end: Offset,
    commits: bool,
    reply: Option<Response>,
}

impl Host {
    fn new() -> Self {
        let now = Now { mono: Monotonic(1), wall: Timestamp(1_000) };
        let machine = Coordinator::new(Config::default(), image(&[]), now);
        let mut host = Self { machine, now, log: BTreeMap::new(), end: Offset::ZERO, commits: true, reply: None };
        host.fail_over(&[2]);
        host
    }

    /// Another coordinator loads the log. It knows topics with these numbers of partitions.
    fn fail_over(&mut self, topics: &[i32]) {
        let config = Config { updates_per_snapshot: 3, ..Config::default() };
        self.machine = Coordinator::new(config, image(topics), self.now);
        self.step(Event::Load { batches: self.log.values().cloned().map(AnyBatch::Now).collect() });
        self.apply(Event::Elected { epoch: LeaderEpoch(1), start: self.end, high_watermark: self.end.min(Offset(1)) });
    }

    fn step(&mut self, event: Event) {
        let mut effects = Vec::new();
        self.machine.step(self.now, event, &mut effects).unwrap();
        self.machine.check_invariants();
        for effect in effects {
            match effect {
                Effect::Append { base, end, batch } => {
                    assert_eq!(base, self.end);
                    self.end = end;
                    self.log.insert(end, batch.assign(base, LeaderEpoch(1)));
                }
                Effect::Reply { response, .. } => self.reply = Some(response),
                Effect::Prune { before } => self.log.retain(|end, _| *end > before),
            }
        }
    }

    fn apply(&mut self, event: Event) {
        self.step(event);
        self.step(Event::Flush);
        if self.commits {
            self.step(Event::Committed { high_watermark: self.end });
        }
    }

    fn send(&mut self, partition: i32, operation: Operation) {
        let key = Key::new(&"g".into(), TopicIdPartition { topic_id: topic_id(0), partition });
        self.apply(Event::Request { token: Token(1), request: Box::new(Request { key, operation }) });
    }

    fn ask(&mut self, partition: i32, operation: Operation) -> Response {
        self.send(partition, operation);
        self.reply.take().expect("a response")
    }

    fn start_after(&mut self, operation: Operation) -> Result<i64, ErrorCode> {
        Ok(self.ask(0, operation)?.expect("a state").start_offset)
    }

    fn wait(&mut self, intervals: u32) {
        for _ in 0..intervals {
            self.now = Now { mono: self.now.mono + INTERVAL, wall: Timestamp(self.now.wall.0 + 300_000) };
            assert!(self.machine.deadline().is_some_and(|at| at <= self.now.mono));
            self.apply(Event::Tick);
        }
    }
}

const fn initialize(state_epoch: i32, start_offset: i64) -> Operation {
    Operation::Initialize { state_epoch, start_offset }
}

fn write(state_epoch: i32, leader_epoch: i32, start_offset: i64) -> Operation {
    Operation::Write(PartitionData { state_epoch, leader_epoch, start_offset, ..Default::default() })
}

#[test]
fn only_reads_and_initializations_raise_the_epochs_that_fence() {
    let mut host = Host::new();
    assert_eq!(host.start_after(write(2, 0, 5)), Err(ErrorCode::InvalidRequest));
    assert_eq!(host.ask(2, initialize(2, -1)), Err(ErrorCode::UnknownTopicOrPartition));
    assert_eq!(host.start_after(initialize(2, -1)), Ok(-1));
    assert_eq!(host.start_after(Operation::Read { leader_epoch: 4 }), Ok(-1));
    for _ in 0..4 {
        assert_eq!(host.start_after(write(9, 9, 5)), Ok(5));
    }
    assert_eq!(host.start_after(write(2, 4, 6)), Ok(6));
    assert_eq!(host.start_after(initialize(3, 1)), Ok(1));
    host.wait(3);
    host.fail_over(&[2]);
    assert_eq!(host.start_after(write(2, 4, 7)), Err(ErrorCode::FencedStateEpoch));
    assert_eq!(host.start_after(initialize(2, 7)), Err(ErrorCode::FencedStateEpoch));
    assert_eq!(host.start_after(write(3, 3, 7)), Err(ErrorCode::FencedLeaderEpoch));
    assert_eq!(host.start_after(Operation::Read { leader_epoch: 3 }), Err(ErrorCode::FencedLeaderEpoch));
}

#[test]
fn late_requests_do_not_lower_the_start() {
    let mut host = Host::new();
    host.send(0, initialize(2, -1));
    host.send(0, write(2, 0, 8));
    assert_eq!(host.start_after(write(2, 0, 5)), Ok(8));
    assert_eq!(host.start_after(initialize(2, -1)), Ok(8));
    assert_eq!(host.start_after(initialize(2, 3)), Ok(3), "Kafka alters offsets without a new epoch");
}

#[test]
fn what_is_not_committed_is_neither_confirmed_nor_a_reason_to_prune() {
    let mut host = Host::new();
    host.ask(0, initialize(1, 5)).unwrap();
    host.commits = false;
    host.send(0, initialize(2, 9));
    host.wait(3);
    assert_eq!(host.reply.take(), Some(Err(ErrorCode::CoordinatorNotAvailable)));
    assert!(host.log.contains_key(&Offset(1)));
    host.end = Offset(1);
    host.log.retain(|end, _| *end <= Offset(1));
    host.apply(Event::AppendFailed { from: host.end });
    assert_eq!(host.start_after(Operation::Summarize), Ok(5));

    host.send(0, initialize(2, 9));
    host.fail_over(&[2]);
    host.wait(1);
    assert!(host.log.contains_key(&Offset(1)));
}

#[test]
fn an_idle_log_shrinks_to_its_snapshots_and_deleted_topics_leave_nothing() {
    for is_leader_at_deletion in [true, false] {
        let mut host = Host::new();
        host.send(1, initialize(1, 0));
        host.send(0, initialize(1, 0));
        for start in 0..10 {
            host.send(0, write(1, 0, start));
        }
        host.wait(6);
        assert_eq!((host.log.len(), host.end), (1, Offset(14)));
        if is_leader_at_deletion {
            host.apply(Event::Metadata { image: image(&[]) });
        } else {
            host.fail_over(&[]);
        }
        host.wait(1);
        assert!(host.log.is_empty());
    }
}

fn range() -> impl Strategy<Value = StateBatch> {
    (0..40_i64, -1..12_i64, 0..3_i8, 1..4_i16).prop_map(|(first_offset, length, state, delivery_count)| StateBatch {
        first_offset,
        last_offset: first_offset + length,
        delivery_state: state * ACKNOWLEDGED,
        delivery_count,
        ..Default::default()
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    /// The model has the highest count and state of each offset.
    #[test]
    fn the_pruned_log_has_the_state_of_each_offset(
        steps in prop::collection::vec((0..2_usize, -1..20_i64, prop::collection::vec(range(), 0..4), 0..5), 1..30),
    ) {
        let mut host = Host::new();
        host.send(0, initialize(0, 0));
        host.send(1, initialize(0, 0));
        let mut models = [(0, BTreeMap::new()), (0, BTreeMap::new())];
        for (partition, start_offset, state_batches, event) in steps {
            let (start, offsets) = &mut models[partition];
            *start = start_offset.max(*start);
            for range in &state_batches {
                for offset in range.first_offset..=range.last_offset {
                    let known = offsets.entry(offset).or_insert((0, 0));
                    *known = (range.delivery_count, range.delivery_state).max(*known);
                }
            }
            offsets.retain(|offset, _| *offset >= *start);
            let write = PartitionData { start_offset, state_batches, ..Default::default() };
            host.send(partition as i32, Operation::Write(write));
            match event {
                0 => host.fail_over(&[2]),
                1 | 2 => host.wait(1),
                _ => {}
            }
            let state = host.ask(partition as i32, Operation::Summarize).unwrap().unwrap();
            let mut found = BTreeMap::new();
            for range in &state.state_batches {
                for offset in range.first_offset..=range.last_offset {
                    found.insert(offset, (range.delivery_count, range.delivery_state));
                }
            }
            prop_assert_eq!(&(state.start_offset, found), &models[partition]);
        }
    }
}
