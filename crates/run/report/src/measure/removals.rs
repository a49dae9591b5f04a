//! Tracks what brokers remove from their logs through retention, DeleteRecords, compaction, truncation and elections.

use cluster_checks::RunEnd;
use cluster_checks::event::Stamped;
use collections::SortedMap;
use protocol::{LeaderEpoch, NodeId, Offset, TopicPartition};
use runtime::Observation;
use runtime::observation::ReplicaRole;

use crate::measure::{Logs, Removed};

#[derive(Clone, Copy, Default)]
struct Replica {
    leads: bool,
    start: i64,
}

/// What the leaders of one partition have acknowledged.
#[derive(Default)]
struct Acknowledged {
    /// The batches that no election has lost. Maps the last offset to (base offset, time of the acknowledgement).
    batches: SortedMap<Offset, (Offset, u64)>,
    /// The epoch of each leader and its log end offset when it was elected, in order.
    leaders: Vec<(LeaderEpoch, Offset)>,
}

/// Collects removals from the brokers' events. Topics have the checks' names, which distinguish recreated topics.
#[derive(Default)]
pub struct Removals {
    replicas: SortedMap<(NodeId, TopicPartition), Replica>,
    logs: SortedMap<TopicPartition, Removed>,
    acknowledged: SortedMap<TopicPartition, Acknowledged>,
}

impl Removals {
    pub fn observe(&mut self, event: &Stamped) {
        match &event.what {
            Observation::LogOpened { partition, start, .. } => {
                self.record_change(event, partition, |replica| *replica = Replica { leads: false, start: start.0 });
            }
            Observation::LogStart { partition, to, .. } => {
                self.record_change(event, partition, |replica| replica.start = to.0)
            }
            Observation::ReplicaRole { partition, role, leader_epoch, log_end_offset, .. } => {
                self.record_change(event, partition, |replica| replica.leads = *role == ReplicaRole::Leader);
                if *role == ReplicaRole::Leader {
                    self.record_election(partition, *leader_epoch, *log_end_offset, event.at_ns);
                }
            }
            Observation::Acknowledged { partition, base, last, leader_epoch, .. } => {
                let acknowledged = self.acknowledged.entry(partition.clone()).or_default();
                // A leader that is cut off goes on acknowledging after it was replaced.
                let mut successors = acknowledged.leaders.iter().rev().take_while(|(epoch, _)| *epoch > *leader_epoch);
                if successors.any(|(_, end)| *end <= *last) {
                    self.log(partition).lost.add(event.at_ns, *base, *last, event.at_ns);
                } else {
                    acknowledged.batches.insert(*last, (*base, event.at_ns));
                }
            }
            Observation::HighWatermark { partition, to, .. } => {
                let log = self.log(partition);
                log.high_watermark = log.high_watermark.max(to.0);
            }
            Observation::LogCleaned { partition, end } => self.log(partition).compacted.raise(event.at_ns, *end),
            Observation::Truncated { partition, from, to, .. } if to < from => {
                self.log(partition).truncated.push(*to..*from)
            }
            _ => {}
        }
    }

    /// Observes an event of a process that a duplicate broker with the same id has replaced. What that process appends
    /// is missing from the node's log.
    pub fn observe_superseded(&mut self, event: &Stamped) {
        match &event.what {
            Observation::Acknowledged { .. } => self.observe(event),
            Observation::Appended { partition, base, last, .. } => {
                self.log(partition).truncated.push(*base..last.plus(1))
            }
            _ => {}
        }
    }

    fn log(&mut self, partition: &TopicPartition) -> &mut Removed {
        self.logs.entry(partition.clone()).or_default()
    }

    /// Records that a leader was elected with the log end offset `end`. Acknowledged batches beyond it are lost.
    fn record_election(&mut self, partition: &TopicPartition, epoch: LeaderEpoch, end: Offset, at_ns: u64) {
        let acknowledged = self.acknowledged.entry(partition.clone()).or_default();
        if acknowledged.leaders.last().is_some_and(|(latest, _)| *latest > epoch) {
            return;
        }
        acknowledged.leaders.push((epoch, end));
        let lost = acknowledged.batches.split_off(&end);
        for (last, (base, acked_ns)) in lost {
            self.log(partition).lost.add(acked_ns, base, last, at_ns);
        }
    }

    /// If a partition has lost acknowledged records, the offset after the last acknowledged record that it still has.
    pub fn surviving_end(&self, partition: &TopicPartition) -> Option<Offset> {
        self.logs.get(partition).filter(|log| !log.lost.is_empty())?;
        let batches = &self.acknowledged.get(partition)?.batches;
        Some(batches.last_key_value().map_or(Offset(0), |(last, _)| last.plus(1)))
    }

    /// Applies a change to a replica. Only a leader's log start offset is recorded, because consumers read from there;
    /// followers apply retention independently.
    fn record_change(&mut self, event: &Stamped, partition: &TopicPartition, change: impl FnOnce(&mut Replica)) {
        let replica = self.replicas.entry((event.node, partition.clone())).or_default();
        change(replica);
        if let Replica { leads: true, start } = *replica {
            self.log(partition).start.raise(event.at_ns, Offset(start));
        }
    }

    /// The highest log start offset that a leader of this partition has had.
    pub fn start(&self, partition: &TopicPartition) -> Offset {
        self.logs.get(partition).map_or(Offset(0), |log| log.start.highest())
    }

    /// Returns the logs at the end of a run. `deleted_ns` has, for each partition, when its topic was deleted.
    pub fn logs(&mut self, end: &RunEnd, deleted_ns: &[Option<u64>]) -> Logs {
        for loss in &end.losses {
            self.log(&loss.partition).truncated.push(loss.from..loss.to);
        }
        let mut logs = Logs::of(&end.history, &end.read_back);
        for ((log, partition), deleted_ns) in logs.removed.iter_mut().zip(&end.history.partitions).zip(deleted_ns) {
            let seen = self.logs.remove(partition).unwrap_or_default();
            *log = Removed { deleted_ns: *deleted_ns, is_successor: log.is_successor, ..seen };
        }
        logs.stuck = end.stuck.iter().filter(|it| !it.in_core).filter_map(|it| it.partition.clone()).collect();
        logs.explain_missing_records(&end.black_box());
        logs
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_superseded_process_marks_its_appends_as_truncated_and_its_own_truncation_is_ignored() {
        let partition = history::sample::orders;
        let leader_epoch = LeaderEpoch(0);
        let [base, last] = [3, 4].map(Offset);
        let mut removals = Removals::default();
        for what in [
            Observation::Appended { partition: partition(), base, last, leader_epoch, crc: 0, producer: None },
            Observation::Acknowledged { partition: partition(), base, last, acks: 1, leader_epoch },
            Observation::Truncated { partition: partition(), from: last, to: Offset(0), leader_epoch },
        ] {
            let event = Stamped { id: 1, at_ns: 1, host: "b1".into(), node: NodeId(1), cause: 0, what };
            removals.observe_superseded(&event);
        }
        assert!(removals.log(&partition()).truncated.iter().eq([&(base..Offset(5))]));
        assert_eq!(removals.surviving_end(&partition()), None);
        removals.record_election(&partition(), LeaderEpoch(1), base, 2);
        assert_eq!(removals.surviving_end(&partition()), Some(Offset(0)));
    }
}
