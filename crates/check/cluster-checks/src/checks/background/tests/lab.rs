//! The fixture of these tests: two brokers with simulated time and disks.
//!
//! At first no work is pending. b1 leads `orders/0`, b2 follows, and both have the same ten records in one segment.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use collections::SortedMap;
use protocol::batch::{Batch, BatchBuilder, Codec};
use protocol::messages::{ConfigRecord, PartitionChangeRecord, PartitionRecord, RegisterBrokerRecord, TopicRecord};
use protocol::run_time::Time;
use protocol::{
    BrokerEpoch, Bytes, LeaderEpoch, MetadataRecord as Record, NodeId, Offset, PartitionEpoch, Timestamp,
    TopicPartition, Uuid,
};
use runtime::observation::ReplicaRole;
use runtime::{Fact, Observation};

use crate::checker::{Checker, Inspection};
use crate::checks::background::BackgroundWorkChecker;
use crate::checks::background::backlog::WORK_ALLOWANCE;
use crate::event::{Stamped, StampedFact};
use crate::snapshot::{DirectorySnapshot, FileSnapshot, HostSnapshot, StateSnapshot};
use crate::tests::rig::CheckerRig;

/// Builds a message or a record from the given fields. The other fields get their defaults.
macro_rules! with {
    ($($name:ident)::+ { $($fields:tt)* }) => { $($name)::+ { $($fields)*, ..Default::default() } };
}
pub(super) use with;

pub const ORDERS: Uuid = Uuid([1; 16]);

/// The wall clock time at which a test begins, which is also the timestamp of the first records.
pub const START_TIME_MS: i64 = 1_000_000;

const SNAPSHOT_INTERVAL_MS: u64 = 20;

/// How long after its deadline a violation must have been reported. This covers the slack of three fault-adjusted
/// clocks, and the delays until the first and the last state snapshot.
const MARGIN_MS: u64 = 250;

pub fn orders() -> TopicPartition {
    TopicPartition::new("orders", 0)
}

#[derive(Default)]
pub struct Disk {
    /// The id and the size of each file, by path.
    files: SortedMap<String, (u64, u64)>,
    /// The entries of each checkpoint file, by file name.
    pub checkpoints: BTreeMap<String, String>,
    /// The paths of the corrupt files.
    pub damaged: Vec<String>,
    pub directories: Vec<DirectorySnapshot>,
}

pub struct Lab {
    pub checker: CheckerRig<BackgroundWorkChecker>,
    pub now: Time,
    pub properties: BTreeMap<String, String>,
    /// The disks of b1 and b2.
    pub disks: [Disk; 2],
    pub has_closed_listener: bool,
    /// Whether a fault has broken the link between the two brokers.
    pub is_link_down: bool,
    /// Whether retention and compaction are suspended, as they are at the end of a run.
    pub are_logs_held: bool,
    pub metadata_end: i64,
    last_file_id: u64,
}

impl Lab {
    /// Creates the two brokers with these properties. With the defaults, no periodic task becomes due during a test.
    pub fn new(properties: &[(&str, &str)]) -> Self {
        let defaults = [
            ("log.initial.task.delay.ms", "0"),
            ("replica.high.watermark.checkpoint.interval.ms", "60000"),
            ("replica.fetch.wait.max.ms", "100"),
            ("replica.fetch.backoff.ms", "100"),
            ("request.timeout.ms", "600"),
        ];
        let mut lab = Self {
            checker: CheckerRig::default(),
            now: Time(1),
            properties: defaults
                .iter()
                .chain(properties)
                .map(|(name, value)| ((*name).into(), (*value).into()))
                .collect(),
            disks: Default::default(),
            has_closed_listener: false,
            is_link_down: false,
            are_logs_held: false,
            metadata_end: 0,
            last_file_id: 0,
        };

        for id in [1, 2] {
            lab.emit_event(id, Observation::ProcessStarted);
            lab.emit_event(id, Observation::BrokerRunning { epoch: BrokerEpoch(0) });
        }
        let broker = |broker_id| with!(RegisterBrokerRecord { broker_id, broker_epoch: 0, fenced: false }).into();
        lab.commit_metadata([broker(1), broker(2)]);
        lab.create_topic(&orders(), ORDERS);
        lab.append(&[1, 2], 9, START_TIME_MS);
        lab.wait_without_violation(1_400);
        lab
    }

    pub fn emit_event(&mut self, node: i32, what: Observation) {
        let host = format!("b{node}").into();
        self.checker.observe(&Stamped { id: 1, at_ns: self.now.0, host, node: NodeId(node), cause: 0, what });
    }

    pub fn emit_fact(&mut self, node: i32, what: Fact) {
        self.checker.observe_fact(&StampedFact::new(1, self.now.0, format!("b{node}").into(), NodeId(node), what));
    }

    /// b1 appends the records to the metadata log as one batch, and both brokers apply the batch.
    pub fn commit_metadata(&mut self, records: impl IntoIterator<Item = Record>) {
        let records: Vec<Bytes> = records.into_iter().map(|it| encode_record(&it)).collect();
        let base = Offset(self.metadata_end);
        self.metadata_end += records.len() as i64;
        let last = Offset(self.metadata_end - 1);
        self.emit_event(1, Observation::QuorumAppended { base, last, epoch: LeaderEpoch(1), crc: 0 });
        for node in [1, 2] {
            self.emit_fact(node, Fact::MetadataApplied { last, records: records.clone() });
        }
    }

    /// Sets a topic configuration of `orders`.
    pub fn configure_topic(&mut self, key: &str, value: &str) {
        let resource_name = "orders".into();
        let record =
            with!(ConfigRecord { resource_type: 2, resource_name, name: key.into(), value: Some(value.into()) });
        self.commit_metadata([record.into()]);
    }

    /// Commits a change of the partition `orders/0`.
    pub fn change_partition(&mut self, record: PartitionChangeRecord) {
        self.commit_metadata([PartitionChangeRecord { topic_id: ORDERS, partition_id: 0, ..record }.into()]);
    }

    /// Creates a topic with this one partition. b1 leads, b2 follows, and both logs are empty.
    pub fn create_topic(&mut self, partition: &TopicPartition, topic_id: Uuid) {
        let topic = with!(TopicRecord { name: partition.topic.clone(), topic_id });
        let state = with!(PartitionRecord { topic_id, partition_id: 0, replicas: vec![1, 2], isr: vec![1, 2] });
        self.commit_metadata([topic.into(), PartitionRecord { leader: 1, leader_epoch: 0, ..state }.into()]);
        for node in [1, 2] {
            self.emit_event(node, Observation::ReplicaAssigned { partition: partition.clone(), topic_id });
            let [start, end] = [Offset::ZERO; 2];
            let producers = Vec::new();
            self.emit_event(
                node,
                Observation::LogOpened {
                    partition: partition.clone(),
                    start,
                    end,
                    clean: true,
                    producers: Some(producers),
                },
            );
            self.write_file(node, &format!("{}-0/{:020}.log", partition.topic, 0), 100);
            self.take_role(node, partition, node == 1, 0);
        }
        self.report_isr(partition, &[1, 2]);
    }

    /// The replica on `node` becomes the leader or a follower in this leader epoch.
    pub fn take_role(&mut self, node: i32, partition: &TopicPartition, leads: bool, epoch: i32) {
        let replica = self.checker.model.replica(NodeId(node), partition).unwrap();
        let what = Observation::ReplicaRole {
            partition: partition.clone(),
            role: if leads { ReplicaRole::Leader } else { ReplicaRole::Follower },
            leader_epoch: LeaderEpoch(epoch),
            log_end_offset: replica.stored.end,
            high_watermark: *replica.high_watermark.now(),
            epoch_start: Offset::ZERO,
        };
        self.emit_event(node, what);
    }

    /// The leader b1 reports its ISR.
    pub fn report_isr(&mut self, partition: &TopicPartition, members: &[i32]) {
        let maximal: Vec<NodeId> = members.iter().copied().map(NodeId).collect();
        let what = Observation::Isr {
            partition: partition.clone(),
            leader_epoch: LeaderEpoch(0),
            partition_epoch: PartitionEpoch(0),
            committed: maximal.clone(),
            maximal,
        };
        self.emit_event(1, what);
    }

    /// The leader b1 begins to append a batch to `orders/0`.
    pub fn begin_append(&mut self, base: i64, batch: Batch) {
        self.emit_fact(
            1,
            Fact::BatchWritten { partition: orders(), leader_epoch: LeaderEpoch(0), base: Offset(base), batch },
        );
    }

    /// The replica on `node` reports an append that ends at the offset `last`.
    pub fn report_append(&mut self, node: i32, partition: &TopicPartition, last: i64) {
        let last = Offset(last);
        let partition = partition.clone();
        let leader_epoch = LeaderEpoch(0);
        self.emit_event(
            node,
            Observation::Appended { partition, base: last, last, leader_epoch, crc: 0, producer: None },
        );
    }

    pub fn report_high_watermark(&mut self, node: i32, partition: &TopicPartition, to: i64) {
        let what = Observation::HighWatermark {
            partition: partition.clone(),
            role: ReplicaRole::Leader,
            leader_epoch: LeaderEpoch(0),
            from: Offset::ZERO,
            to: Offset(to),
            maximal_isr: Vec::new(),
            committed_isr: Vec::new(),
            min_isr: 1,
        };
        self.emit_event(node, what);
    }

    /// The brokers `nodes` append, commit and flush a batch of `orders/0` that ends at the offset `last`.
    pub fn append(&mut self, nodes: &[i32], last: i64, timestamp_ms: i64) {
        self.begin_append(last, batch(BatchBuilder::new(Codec::None), timestamp_ms));
        for node in nodes {
            self.report_append(*node, &orders(), last);
            self.report_high_watermark(*node, &orders(), last + 1);
            self.emit_event(*node, Observation::LogFlushed { partition: orders(), end: Offset(last + 1) });
        }
    }

    /// Creates a file, or changes its size.
    pub fn write_file(&mut self, node: i32, path: &str, size: u64) {
        self.last_file_id += 1;
        self.disks[node as usize - 1].files.entry(path.to_owned()).or_insert((self.last_file_id, 0)).1 = size;
    }

    pub fn remove_file(&mut self, node: i32, path: &str) {
        self.disks[node as usize - 1].files.remove(path);
    }

    /// Creates or resizes the segment of `orders/0` on b1 that has this base offset.
    pub fn write_segment(&mut self, base: i64, size: u64) {
        self.write_file(1, &format!("orders-0/{base:020}.log"), size);
    }

    pub fn wall_ms(&self) -> i64 {
        START_TIME_MS + (self.now.0 / 1_000_000) as i64
    }

    fn take_snapshot(&mut self) {
        let mut snapshot =
            StateSnapshot { at: self.now, are_logs_held: self.are_logs_held, ..StateSnapshot::default() };
        let properties = Arc::new(self.properties.clone());
        for (name, disk) in ["b1", "b2"].into_iter().zip(&self.disks) {
            let mut host = HostSnapshot::new(name.into(), Arc::clone(&properties), Timestamp(self.wall_ms()));
            host.has_closed_listener = self.has_closed_listener;
            host.files.extend(disk.files.iter().map(|(path, (id, size))| FileSnapshot::new(path.clone(), *id, *size)));
            for (path, line) in &disk.checkpoints {
                host.checkpoints.insert(path.clone(), format!("0\n1\n{line}\n").into_bytes().into());
            }
            host.damaged.clone_from(&disk.damaged);
            host.directories.clone_from(&disk.directories);
            snapshot.hosts.push(host);
        }
        if self.is_link_down {
            snapshot.disturbed.push(["b2".into(), "b1".into()]);
        }

        let CheckerRig { model, checker } = &mut self.checker;
        model.observe_snapshot(&snapshot);
        checker.inspect(model, Inspection::Snapshot(&snapshot));
    }

    /// Advances the time by `ms`, and gives the checker a state snapshot at each interval.
    pub fn advance_time(&mut self, ms: u64, before_each_snapshot: &impl Fn(&mut Self)) {
        for _ in 0..ms / SNAPSHOT_INTERVAL_MS {
            self.now = self.now + Duration::from_millis(SNAPSHOT_INTERVAL_MS);
            before_each_snapshot(self);
            self.take_snapshot();
        }
    }

    /// The name of the rule that was violated first, if any.
    pub fn violated_rule(&self) -> Option<String> {
        self.checker.tally().first().map(|violation| violation.rule_name().to_owned())
    }

    /// Advances the time by `ms`, and asserts that there is no violation.
    #[track_caller]
    pub fn wait_without_violation(&mut self, ms: u64) {
        self.advance_time(ms, &|_| {});
        assert_eq!(self.violated_rule(), None);
    }

    /// Asserts that the pending work violates `rule` once `period_ms` and the work allowance have passed, and not
    /// before.
    #[track_caller]
    pub fn assert_violation_after(&mut self, period_ms: u64, rule: &str) {
        self.assert_violation_after_repeating(period_ms, rule, |_| {});
    }

    /// Like [`Self::assert_violation_after`], with an action that is repeated before each state snapshot.
    #[track_caller]
    pub fn assert_violation_after_repeating(
        &mut self,
        period_ms: u64,
        rule: &str,
        before_each_snapshot: impl Fn(&mut Self),
    ) {
        self.advance_time(period_ms + WORK_ALLOWANCE.as_millis() as u64, &before_each_snapshot);
        assert_eq!(self.violated_rule(), None, "too early");
        self.advance_time(MARGIN_MS, &before_each_snapshot);
        assert_eq!(self.violated_rule().as_deref(), Some(rule));
    }
}

/// Encodes a metadata record. Partition and broker changes use version 2, which has the log directories.
fn encode_record(record: &Record) -> Bytes {
    let has_directories = matches!(record, Record::PartitionChange(_) | Record::BrokerRegistrationChange(_));
    record.encode_framed(if has_directories { 2 } else { 0 }).unwrap()
}

/// Builds a batch of one record with this timestamp.
pub fn batch(mut builder: BatchBuilder, timestamp_ms: i64) -> Batch {
    builder.append(Timestamp(timestamp_ms), None, None, &[]);
    builder.build().unwrap()
}
