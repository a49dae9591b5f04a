//! Two brokers without pending work: b1 leads `orders/0` and b2 follows. Both have the ten records of one segment.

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
use crate::checks::background::WorkDone;
use crate::checks::background::backlog::WORK;
use crate::event::{Stamped, StampedFact};
use crate::snapshot::{DirectorySnapshot, FileSnapshot, HostSnapshot, StateSnapshot};
use crate::tests::rig::Rig;

/// A message or a record with these fields, and the defaults of the others.
macro_rules! with {
    ($($name:ident)::+ { $($fields:tt)* }) => { $($name)::+ { $($fields)*, ..Default::default() } };
}
pub(super) use with;

pub const ORDERS: Uuid = Uuid([1; 16]);

/// What the wall clocks show at the beginning. It is the timestamp of the first records.
pub const BEGINNING_MS: i64 = 1_000_000;

const SURVEY_MS: u64 = 20;

/// More than the slack of three fault-adjusted clocks, and the time to the first state snapshot and to the last.
const MARGIN_MS: u64 = 250;

pub fn orders() -> TopicPartition {
    TopicPartition::new("orders", 0)
}

#[derive(Default)]
pub struct Disk {
    /// The id and the size of each.
    files: SortedMap<String, (u64, u64)>,
    pub checkpoints: BTreeMap<String, String>,
    pub damaged: Vec<String>,
    pub directories: Vec<DirectorySnapshot>,
}

pub struct Lab {
    pub checker: Rig<WorkDone>,
    pub now: Time,
    pub properties: BTreeMap<String, String>,
    /// By the broker's id, less one.
    pub disks: [Disk; 2],
    pub has_closed_listener: bool,
    pub is_cut: bool,
    pub are_logs_held: bool,
    pub metadata_end: i64,
    files: u64,
}

impl Lab {
    /// Nothing periodic is due in a test, unless that sets a property.
    pub fn new(properties: &[(&str, &str)]) -> Self {
        let usual = [
            ("log.initial.task.delay.ms", "0"),
            ("replica.high.watermark.checkpoint.interval.ms", "60000"),
            ("replica.fetch.wait.max.ms", "100"),
            ("replica.fetch.backoff.ms", "100"),
            ("request.timeout.ms", "600"),
        ];
        let mut lab = Self {
            checker: Rig::default(),
            now: Time(1),
            properties: usual.iter().chain(properties).map(|(name, value)| ((*name).into(), (*value).into())).collect(),
            disks: Default::default(),
            has_closed_listener: false,
            is_cut: false,
            are_logs_held: false,
            metadata_end: 0,
            files: 0,
        };
        for id in [1, 2] {
            lab.event(id, Observation::ProcessStarted);
            lab.event(id, Observation::BrokerRunning { epoch: BrokerEpoch(0) });
        }
        let broker = |broker_id| with!(RegisterBrokerRecord { broker_id, broker_epoch: 0, fenced: false }).into();
        lab.commit([broker(1), broker(2)]);
        lab.create(&orders(), ORDERS);
        lab.append(&[1, 2], 9, BEGINNING_MS);
        lab.wait(1_400);
        lab
    }

    pub fn event(&mut self, node: i32, what: Observation) {
        let host = format!("b{node}").into();
        self.checker.observe(&Stamped { id: 1, at_ns: self.now.0, host, node: NodeId(node), cause: 0, what });
    }

    pub fn fact(&mut self, node: i32, what: Fact) {
        self.checker.observe_fact(&StampedFact::new(1, self.now.0, format!("b{node}").into(), NodeId(node), what));
    }

    /// Both brokers apply a batch of the metadata, which b1 has written.
    pub fn commit(&mut self, records: impl IntoIterator<Item = Record>) {
        let records: Vec<Bytes> = records.into_iter().map(|it| framed(&it)).collect();
        let base = Offset(self.metadata_end);
        self.metadata_end += records.len() as i64;
        let last = Offset(self.metadata_end - 1);
        self.event(1, Observation::QuorumAppended { base, last, epoch: LeaderEpoch(1), crc: 0 });
        for node in [1, 2] {
            self.fact(node, Fact::MetadataApplied { last, records: records.clone() });
        }
    }

    pub fn configure(&mut self, key: &str, value: &str) {
        let resource_name = "orders".into();
        let record =
            with!(ConfigRecord { resource_type: 2, resource_name, name: key.into(), value: Some(value.into()) });
        self.commit([record.into()]);
    }

    /// Changes `orders/0`.
    pub fn change(&mut self, record: PartitionChangeRecord) {
        self.commit([PartitionChangeRecord { topic_id: ORDERS, partition_id: 0, ..record }.into()]);
    }

    /// A topic with this one partition, whose logs are empty.
    pub fn create(&mut self, partition: &TopicPartition, topic_id: Uuid) {
        let topic = with!(TopicRecord { name: partition.topic.clone(), topic_id });
        let state = with!(PartitionRecord { topic_id, partition_id: 0, replicas: vec![1, 2], isr: vec![1, 2] });
        self.commit([topic.into(), PartitionRecord { leader: 1, leader_epoch: 0, ..state }.into()]);
        for node in [1, 2] {
            self.event(node, Observation::ReplicaAssigned { partition: partition.clone(), topic_id });
            let [start, end] = [Offset::ZERO; 2];
            let producers = Vec::new();
            self.event(
                node,
                Observation::LogOpened { partition: partition.clone(), start, end, clean: true, producers },
            );
            self.file(node, &format!("{}-0/{:020}.log", partition.topic, 0), 100);
            self.role(node, partition, node == 1, 0);
        }
        self.isr(partition, &[1, 2]);
    }

    pub fn role(&mut self, node: i32, partition: &TopicPartition, leads: bool, epoch: i32) {
        let replica = self.checker.model.replica(NodeId(node), partition).unwrap();
        let what = Observation::ReplicaRole {
            partition: partition.clone(),
            role: if leads { ReplicaRole::Leader } else { ReplicaRole::Follower },
            leader_epoch: LeaderEpoch(epoch),
            log_end_offset: replica.stored.end,
            high_watermark: *replica.high_watermark.now(),
            epoch_start: Offset::ZERO,
        };
        self.event(node, what);
    }

    pub fn isr(&mut self, partition: &TopicPartition, members: &[i32]) {
        let maximal: Vec<NodeId> = members.iter().copied().map(NodeId).collect();
        let what = Observation::Isr {
            partition: partition.clone(),
            leader_epoch: LeaderEpoch(0),
            partition_epoch: PartitionEpoch(0),
            committed: maximal.clone(),
            maximal,
        };
        self.event(1, what);
    }

    /// The leader hands a batch to its log.
    pub fn submit(&mut self, base: i64, batch: Batch) {
        self.fact(
            1,
            Fact::BatchWritten { partition: orders(), leader_epoch: LeaderEpoch(0), base: Offset(base), batch },
        );
    }

    pub fn appended(&mut self, node: i32, partition: &TopicPartition, last: i64) {
        let last = Offset(last);
        let partition = partition.clone();
        let leader_epoch = LeaderEpoch(0);
        self.event(node, Observation::Appended { partition, base: last, last, leader_epoch, crc: 0, producer: None });
    }

    pub fn high_watermark(&mut self, node: i32, partition: &TopicPartition, to: i64) {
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
        self.event(node, what);
    }

    /// These brokers append, commit and flush a batch that ends at `last`.
    pub fn append(&mut self, nodes: &[i32], last: i64, timestamp_ms: i64) {
        self.submit(last, batch(BatchBuilder::new(Codec::None), timestamp_ms));
        for node in nodes {
            self.appended(*node, &orders(), last);
            self.high_watermark(*node, &orders(), last + 1);
            self.event(*node, Observation::LogFlushed { partition: orders(), end: Offset(last + 1) });
        }
    }

    /// Creates a file, or changes its size.
    pub fn file(&mut self, node: i32, path: &str, size: u64) {
        self.files += 1;
        self.disks[node as usize - 1].files.entry(path.to_owned()).or_insert((self.files, 0)).1 = size;
    }

    pub fn remove(&mut self, node: i32, path: &str) {
        self.disks[node as usize - 1].files.remove(path);
    }

    /// A segment of `orders/0` on b1.
    pub fn segment(&mut self, base: i64, size: u64) {
        self.file(1, &format!("orders-0/{base:020}.log"), size);
    }

    pub fn wall_ms(&self) -> i64 {
        BEGINNING_MS + (self.now.0 / 1_000_000) as i64
    }

    fn snapshot(&mut self) {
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
        if self.is_cut {
            snapshot.disturbed.push(["b2".into(), "b1".into()]);
        }
        let Rig { model, checker } = &mut self.checker;
        model.observe_snapshot(&snapshot);
        checker.inspect(model, Inspection::Snapshot(&snapshot));
    }

    pub fn pass(&mut self, ms: u64, meanwhile: &impl Fn(&mut Self)) {
        for _ in 0..ms / SURVEY_MS {
            self.now = self.now + Duration::from_millis(SURVEY_MS);
            meanwhile(self);
            self.snapshot();
        }
    }

    /// Lets time pass, in which nothing becomes a violation.
    #[track_caller]
    pub fn wait(&mut self, ms: u64) {
        self.pass(ms, &|_| {});
        assert_eq!(self.checker.tally().first().map(|it| it.rule_name().to_owned()), None);
    }

    /// What is undone now becomes a violation when the period and the time for the work are over, and not before.
    #[track_caller]
    pub fn breaks_after(&mut self, period_ms: u64, claim: &str) {
        self.breaks_after_with(period_ms, claim, |_| {});
    }

    #[track_caller]
    pub fn breaks_after_with(&mut self, period_ms: u64, claim: &str, meanwhile: impl Fn(&mut Self)) {
        self.pass(period_ms + WORK.as_millis() as u64, &meanwhile);
        assert_eq!(self.checker.tally().first().map(|it| it.rule_name().to_owned()), None, "too early");
        self.pass(MARGIN_MS, &meanwhile);
        assert_eq!(self.checker.tally().first().map(|it| it.rule_name().to_owned()).as_deref(), Some(claim));
    }
}

/// The changes of partitions and brokers get a version with log directories.
fn framed(record: &Record) -> Bytes {
    let has_directories = matches!(record, Record::PartitionChange(_) | Record::BrokerRegistrationChange(_));
    record.encode_framed(if has_directories { 2 } else { 0 }).unwrap()
}

/// A batch of one record.
pub fn batch(mut builder: BatchBuilder, timestamp_ms: i64) -> Batch {
    builder.append(Timestamp(timestamp_ms), None, None, &[]);
    builder.build().unwrap()
}
