//! Tells the checks of programs what the logs of traced nodes contain. This is a pure state machine.
//!
//! The files show each batch that a replica writes, and the messages show the elections and what is committed.

use collections::SortedMap;
use protocol::batch::Batch;
use protocol::{LeaderEpoch, NodeId, Offset, TopicPartition};
use runtime::observation::ReplicaRole;
use runtime::{Fact, Observation};

use super::partition_id::PartitionId;

/// What Wavetank's broker would have reported, as far as the checks of programs read it.
pub(crate) enum LogReport {
    Event(Observation),
    Fact(Fact),
}

pub(super) struct ProgramLog {
    /// With the name that tells topics of one name apart.
    partition: TopicPartition,
    min_isr: u32,
    /// The end of what each epoch's leader has written.
    epoch_ends: SortedMap<LeaderEpoch, Offset>,
    replica_ends: SortedMap<NodeId, Offset>,
    /// The highest epoch whose leader has served.
    epoch: LeaderEpoch,
    start: Offset,
    high_watermark: Offset,
}

#[derive(Default)]
pub(super) struct ProgramLogs {
    logs: SortedMap<PartitionId, ProgramLog>,
    /// Those that were not taken yet, each with its node.
    pub reports: Vec<(NodeId, LogReport)>,
}

impl ProgramLogs {
    /// Follows a partition from now on, unless it already does.
    pub fn add(&mut self, id: PartitionId, partition: TopicPartition, min_isr: u32) {
        self.logs.entry(id).or_insert_with(|| ProgramLog {
            partition,
            min_isr,
            epoch_ends: SortedMap::new(),
            replica_ends: SortedMap::new(),
            epoch: LeaderEpoch::NONE,
            start: Offset::ZERO,
            high_watermark: Offset::ZERO,
        });
    }

    /// A replica has written a batch. Followers only copy, so the first one to write it is the leader.
    pub fn append(&mut self, id: PartitionId, node: NodeId, batch: Batch) {
        let Some(log) = self.logs.get_mut(&id) else { return };
        let partition = log.partition.clone();
        let base = batch.header.base_offset;
        let end = batch.header.next_offset();
        let leader_epoch = batch.header.leader_epoch;
        log.replica_ends.insert(node, end);

        let epoch_end = log.epoch_ends.entry(leader_epoch).or_insert(base);
        let report = if base >= *epoch_end {
            *epoch_end = end;
            log.epoch = log.epoch.max(leader_epoch);
            LogReport::Fact(Fact::BatchWritten { partition, leader_epoch, base, batch })
        } else {
            let last = end.plus(-1);
            LogReport::Event(Observation::Appended { partition, base, last, leader_epoch, crc: 0, producer: None })
        };
        self.reports.push((node, report));
    }

    /// A follower fetches from the end of its log, which it may have truncated.
    pub fn fetch(&mut self, id: PartitionId, follower: NodeId, end: Offset) {
        self.logs.entry(id).and_modify(|log| _ = log.replica_ends.insert(follower, end));
    }

    /// A leader has accepted a request with this epoch. If it has written nothing yet, the epoch begins at its end.
    pub fn serve(&mut self, id: PartitionId, leader: NodeId, leader_epoch: LeaderEpoch) {
        let Some(log) = self.logs.get_mut(&id).filter(|log| log.epoch < leader_epoch) else { return };
        log.epoch = leader_epoch;
        let end = log.replica_ends.get(&leader).copied().unwrap_or(Offset::ZERO);
        let elected = Observation::ReplicaRole {
            partition: log.partition.clone(),
            role: ReplicaRole::Leader,
            leader_epoch,
            log_end_offset: end,
            high_watermark: log.high_watermark.min(end),
            epoch_start: end,
        };
        self.reports.push((leader, LogReport::Event(elected)));
    }

    /// The leader of this epoch has shown that the offsets below `to` are committed.
    pub fn commit(&mut self, id: PartitionId, (leader, leader_epoch): (NodeId, LeaderEpoch), to: Offset) {
        let Some(log) = self.logs.get_mut(&id) else { return };
        let from = std::mem::replace(&mut log.high_watermark, to);
        let committed = Observation::HighWatermark {
            partition: log.partition.clone(),
            role: ReplicaRole::Leader,
            leader_epoch,
            from,
            to,
            maximal_isr: Vec::new(),
            committed_isr: Vec::new(),
            min_isr: log.min_isr,
        };
        self.reports.push((leader, LogReport::Event(committed)));
    }

    pub fn raise_start(&mut self, id: PartitionId, leader: NodeId, to: Offset) {
        let Some(log) = self.logs.get_mut(&id) else { return };
        let from = std::mem::replace(&mut log.start, to);
        self.reports
            .push((leader, LogReport::Event(Observation::LogStart { partition: log.partition.clone(), from, to })));
    }

    /// A replica compacts its log. How far is not known, but it takes only committed records.
    pub fn clean(&mut self, id: PartitionId, node: NodeId) {
        let Some(log) = self.logs.get(&id) else { return };
        let cleaned = Observation::LogCleaned { partition: log.partition.clone(), end: log.high_watermark };
        self.reports.push((node, LogReport::Event(cleaned)));
    }
}

#[cfg(test)]
mod tests {
    use protocol::batch::{BatchBuilder, Codec};
    use protocol::{Timestamp, Uuid};

    use super::*;

    const ID: PartitionId = (Uuid::ZERO, 0);

    fn append(logs: &mut ProgramLogs, node: i32, offset: i64, epoch: i32) {
        let mut builder = BatchBuilder::new(Codec::None).at(Offset(offset), LeaderEpoch(epoch));
        builder.append_borrowed(Timestamp(0), None, b"value");
        logs.append(ID, NodeId(node), builder.build().unwrap());
    }

    #[test]
    fn a_batch_counts_once_and_a_new_epoch_begins_at_the_end_of_its_leader() {
        let mut logs = ProgramLogs::default();
        logs.add(ID, history::sample::orders(), 2);
        for (node, offset) in [(1, 0), (2, 0), (1, 1)] {
            append(&mut logs, node, offset, 0);
        }
        logs.serve(ID, NodeId(1), LeaderEpoch(0));
        logs.serve(ID, NodeId(2), LeaderEpoch(1));
        append(&mut logs, 2, 1, 1);

        let describe = |(node, report): &(NodeId, LogReport)| match report {
            LogReport::Fact(Fact::BatchWritten { base, .. }) => format!("{} writes {}", node.0, base.0),
            LogReport::Event(Observation::ReplicaRole { epoch_start, .. }) => {
                format!("{} leads from {}", node.0, epoch_start.0)
            }
            _ => format!("{} copies", node.0),
        };
        let reports = Vec::from_iter(logs.reports.iter().map(describe));
        assert_eq!(reports, ["1 writes 0", "2 copies", "1 writes 1", "2 leads from 1", "2 writes 1"]);
    }
}
