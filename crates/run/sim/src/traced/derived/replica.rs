//! One process's replica of a partition.

use protocol::batch::{AnyBatch, Batch};
use protocol::run_time::Time;
use protocol::topics::TRANSACTIONS_TOPIC;
use protocol::{LeaderEpoch, Monotonic, NodeId, Now, Offset, TopicPartition, Uuid};
use runtime::observation::{ProducerBatch, ReplicaRole};
use runtime::{CoordinatorStep, Fact, Observation};

use super::folder::{EPOCHS_FILE, Effect, Folder, TOPIC_ID_FILE};
use super::known::{Known, KnownPartition};

/// How a process has found a log when it started.
#[derive(Clone, Copy)]
pub(super) struct FoundLog {
    pub start: Offset,
    /// `None` if recovery has something to cut.
    pub end: Option<Offset>,
    pub is_clean: bool,
}

pub(super) struct Replica {
    node: NodeId,
    pub partition: TopicPartition,
    /// The path of its folder; `None` while a copy in another directory is about to replace it.
    pub path: Option<String>,
    pub files: Folder,
    /// `None` if this process has created the log.
    pub found: Option<FoundLog>,
    /// `None` until the process shows that it has opened the log. Until then, its changes are those of recovery.
    pub topic_id: Option<Uuid>,

    /// Whether its files still end below its start, because it has yet to delete them after a crash.
    is_discarding: bool,
    start: Offset,
    pub end: Offset,
    /// Where the log ended before it was truncated, until it grows again.
    former_end: Offset,
    high_watermark: Offset,
    pub role: ReplicaRole,
    pub epoch: LeaderEpoch,
    /// When it last truncated its log or stopped leading an epoch.
    pub disturbed_at: Time,
    /// The last epoch in which it has written as the coordinator of transactions.
    coordinator_epoch: LeaderEpoch,
}

impl Replica {
    pub fn new(node: NodeId, partition: TopicPartition, path: &str) -> Self {
        Self {
            node,
            partition,
            path: Some(path.to_owned()),
            files: Folder::default(),
            found: None,
            topic_id: None,
            is_discarding: false,
            start: Offset::ZERO,
            end: Offset::ZERO,
            former_end: Offset::ZERO,
            high_watermark: Offset::NONE,
            role: ReplicaRole::Offline,
            epoch: LeaderEpoch::NONE,
            disturbed_at: Time::ZERO,
            coordinator_epoch: LeaderEpoch::NONE,
        }
    }

    /// Reports the log as opened, unless that is done. `named_id` is the topic id in a message, or zero. Returns `None`
    /// if the log belongs to another topic.
    pub fn open(&mut self, named_id: Uuid, known: &mut Known) -> Option<()> {
        if self.topic_id.is_none() {
            let topic_id = (self.files.text(TOPIC_ID_FILE).and_then(cluster_checks::parse_topic_id))
                .or_else(|| Some(named_id).filter(|id| !id.is_zero()))
                .or_else(|| known.ids.get(&self.partition.topic).copied())?;
            self.topic_id = Some(topic_id);
            self.start = self.found.map_or(self.end, |found| found.start);
            self.is_discarding = self.end < self.start;
            self.end = self.end.max(self.start);

            let Self { start, end, .. } = *self;
            let partition = self.partition.clone();
            let was_recovered = known.unseen_recoveries.remove(&(self.node, partition.clone()));
            let clean = self.found.is_some() && !was_recovered;
            known.report(self.node, Observation::ReplicaAssigned { partition: partition.clone(), topic_id });
            known.report(self.node, Observation::LogOpened { partition, start, end, clean, producers: None });
        }
        if named_id.is_zero() || self.topic_id == Some(named_id) { Some(()) } else { None }
    }

    /// A follower that knows no leader epoch has truncated its log to the high watermark before it sends anything.
    pub fn open_before_truncation(&mut self, named_id: Uuid, known: &mut Known) -> Option<()> {
        if self.topic_id.is_none() {
            self.end = self.end.max(self.found?.end?);
            self.open(named_id, known);
            self.follow_end(known);
        }
        Some(())
    }

    /// What is known of the partition, once the log is open.
    pub fn state<'a>(&self, known: &'a mut Known) -> &'a mut KnownPartition {
        known.partitions.entry((self.topic_id.unwrap_or(Uuid::ZERO), self.partition.partition)).or_default()
    }

    pub fn apply(&mut self, effect: Effect, known: &mut Known) -> Option<()> {
        let partition = self.partition.clone();
        match effect {
            Effect::Appending(batches) => {
                self.open(Uuid::ZERO, known)?;
                for batch in batches {
                    self.begin_append(batch, known);
                }
            }
            Effect::Appended(batches) => {
                self.topic_id?;
                for batch in &batches {
                    self.finish_append(batch, known);
                }
            }
            Effect::Cleaned(end) => known.report(self.node, Observation::LogCleaned { partition, end }),
            Effect::Rearranged => {
                self.follow_end(known);
                // A follower also deletes its segments to start over.
                if self.role == ReplicaRole::Leader {
                    self.raise_start(self.files.start()?.min(self.end), known);
                }
            }
            Effect::Replaced(name) if name == EPOCHS_FILE => self.read_epochs(known)?,
            Effect::Replaced(_) | Effect::Flushed(_) => {}
        }
        Some(())
    }

    /// Followers only copy, so the first one to write a batch is the leader of its epoch.
    fn begin_append(&mut self, batch: Batch, known: &mut Known) {
        let base = batch.header.base_offset;
        let leader_epoch = batch.header.leader_epoch;
        let epoch_end = self.state(known).epoch_ends.entry(leader_epoch).or_insert(base);
        if base < *epoch_end && (self.role, self.epoch) != (ReplicaRole::Leader, leader_epoch) {
            return;
        }
        *epoch_end = batch.header.next_offset().max(*epoch_end);

        self.take_role(ReplicaRole::Leader, leader_epoch, known);
        if self.partition.topic == TRANSACTIONS_TOPIC {
            self.report_coordinator(&batch, known);
        }
        let partition = self.partition.clone();
        known.report_fact(self.node, Fact::BatchWritten { partition, leader_epoch, base, batch });
    }

    /// A coordinator that writes has loaded its log before, and the batch has the time of its clock.
    fn report_coordinator(&mut self, batch: &Batch, known: &mut Known) {
        let epoch = batch.header.leader_epoch;
        let mut steps = Vec::new();
        if std::mem::replace(&mut self.coordinator_epoch, epoch) != epoch {
            // When the coordinator finishes loading and looks for expired ids is not seen, so it never `Serves`.
            steps.push(CoordinatorStep::Began { epoch, lifetime: known.id_lifetime, interval: known.id_lifetime });
            steps.push(CoordinatorStep::Read(self.files.batches().cloned().map(AnyBatch::Now).collect()));
        }
        steps.push(CoordinatorStep::Wrote { base: batch.header.base_offset, epoch, batch: batch.clone() });

        let now = Now { mono: Monotonic(known.now.0), wall: batch.header.max_timestamp };
        for step in steps {
            known.report_fact(self.node, Fact::Coordinator { partition: self.partition.clone(), now, step });
        }
    }

    fn finish_append(&mut self, Batch { header, .. }: &Batch, known: &mut Known) {
        self.end = header.next_offset();
        self.former_end = Offset::ZERO;
        let appended = Observation::Appended {
            partition: self.partition.clone(),
            base: header.base_offset,
            last: header.last_offset(),
            leader_epoch: header.leader_epoch,
            crc: header.crc,
            producer: header.has_producer().then_some(ProducerBatch {
                id: header.producer_id,
                epoch: header.producer_epoch,
                base_sequence: header.base_sequence,
            }),
        };
        known.report(self.node, appended);
    }

    /// Reports a truncation, or that the log starts over at another offset.
    fn follow_end(&mut self, known: &mut Known) -> Option<()> {
        let from = self.end;
        let to = self.files.end()?;
        if self.topic_id.is_none() {
            self.end = to;
            return None;
        }
        if self.is_discarding {
            self.is_discarding = to < self.start;
            return None;
        }

        let starts_over = self.files.batches().next().is_none() && (to > from || to < self.start);
        if to >= from && !starts_over {
            return None;
        }
        self.end = to;
        self.former_end = self.former_end.max(from);
        self.high_watermark = self.high_watermark.min(to);
        self.disturbed_at = known.now;

        let partition = || self.partition.clone();
        let kept = if starts_over { Offset::ZERO } else { to };
        known.report(self.node, Observation::Truncating { partition: partition(), to: kept });
        known.report(self.node, Observation::Truncated { partition: partition(), from, to, leader_epoch: self.epoch });
        if starts_over || to < self.start {
            self.set_start(to, known);
        }
        Some(())
    }

    /// A follower fetches from this offset. If it has truncated into a gap of compaction, its files end before that.
    pub fn fetch_from(&mut self, to: Offset, known: &mut Known) {
        let from = self.end;
        if from < to && to < std::mem::replace(&mut self.former_end, Offset::ZERO) {
            let partition = self.partition.clone();
            known.report(self.node, Observation::Truncated { partition, from, to, leader_epoch: self.epoch });
        }
    }

    /// A new leader writes its epoch to the checkpoint at once. Nothing else shows it while the partition is idle.
    ///
    /// A starting broker also does that if the controller has elected its previous process. That has no effect, because
    /// it opens its port only after its own registration.
    fn read_epochs(&mut self, known: &mut Known) -> Option<()> {
        known.serving.get(&self.node)?;
        let (epoch, start) = self.files.text(EPOCHS_FILE)?.lines().next_back()?.split_once(' ')?;
        let epoch = LeaderEpoch(epoch.parse().ok()?);
        let start = Offset(start.parse().ok()?);
        let topic_id = self.topic_id.or_else(|| known.ids.get(&self.partition.topic).copied())?;
        let state = known.partitions.get(&(topic_id, self.partition.partition))?;

        let is_new = state.last_roles.get(&self.node) < Some(&epoch);
        if is_new && state.leaders.get(&epoch) == Some(&self.node) && self.files.end() == Some(start) {
            self.open(topic_id, known)?;
            self.take_role(ReplicaRole::Leader, epoch, known);
        }
        Some(())
    }

    /// Reports the role, unless the replica has shown this epoch or a later one before.
    pub fn take_role(&mut self, role: ReplicaRole, leader_epoch: LeaderEpoch, known: &mut Known) {
        if leader_epoch <= self.epoch {
            return;
        }
        if self.role == ReplicaRole::Leader {
            self.disturbed_at = known.now;
        }
        self.role = role;
        self.epoch = leader_epoch;
        self.high_watermark = Offset::NONE;
        let last_role = self.state(known).last_roles.entry(self.node).or_insert(leader_epoch);
        *last_role = leader_epoch.max(*last_role);

        let taken = Observation::ReplicaRole {
            partition: self.partition.clone(),
            role,
            leader_epoch,
            log_end_offset: self.end,
            high_watermark: Offset::NONE,
            epoch_start: self.end,
        };
        known.report(self.node, taken);
    }

    /// A message has shown that the high watermark has reached this offset. An older message may show a lower one.
    pub fn raise_high_watermark(&mut self, to: Offset, known: &mut Known) {
        if to <= self.high_watermark {
            return;
        }
        let raised = Observation::HighWatermark {
            partition: self.partition.clone(),
            role: self.role,
            leader_epoch: self.epoch,
            from: std::mem::replace(&mut self.high_watermark, to).max(Offset::ZERO),
            to,
            maximal_isr: Vec::new(),
            committed_isr: Vec::new(),
            min_isr: self.state(known).min_isr,
        };
        known.report(self.node, raised);
    }

    pub fn raise_start(&mut self, to: Offset, known: &mut Known) {
        if to > self.start {
            self.set_start(to, known);
        }
    }

    fn set_start(&mut self, to: Offset, known: &mut Known) {
        let from = std::mem::replace(&mut self.start, to);
        known.report(self.node, Observation::LogStart { partition: self.partition.clone(), from, to });
    }
}
