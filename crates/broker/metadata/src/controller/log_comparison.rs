//! Compares the logs of a partition before a replica is elected whose log is in doubt.
//!
//! Kafka elects the last in-sync replica even if it has crashed, and all others then truncate their logs to match it.
//! If that replica has lost its tail in a power failure, records are lost that other disks still have. So before such
//! a *candidate* leads, the controller waits for the [reports](super::log_reports) of the other replicas, and elects
//! the most recent log that *continues* the candidate's. It waits for at most one session timeout.
//!
//! The most recent of all logs would be the wrong choice, because a leader commits records of earlier epochs:
//!
//! 1. A and B have a record of epoch 1, which is not committed. X lacks it.
//! 2. X leads epoch 2, writes another record at that offset, and fails.
//! 3. A leads epoch 3, and commits the first record together with B. Then all crash.
//!
//! X has the highest epoch, but lacks a committed record. A log that continues the candidate's has all that the
//! candidate has, so the comparison never loses a record that Kafka would keep. A log that differs from the
//! candidate's is chosen only if its high watermark shows that the candidate's tail was never committed.

use std::collections::VecDeque;
use std::time::Duration;

use collections::SortedMap;
use instrument::{Timer, TimerKind, inject};
use protocol::messages::partition_change_record::PartitionChangeRecord;
use protocol::{LeaderEpoch, Monotonic, NodeId, Offset, TopicIdPartition};

use super::log_reports::{LogReport, LogReports};
use super::state::State;
use crate::partition::PartitionRegistration;

const WAIT: Timer = Timer::of(
    TimerKind::Timeout,
    "broker.session.timeout.ms",
    "the other replicas of a log in doubt, which Kafka does not wait for",
);

/// What the active controller knows for its comparisons.
#[derive(Debug)]
pub(super) struct ComparedLogs {
    max_wait: Duration,
    /// Whether metadata changes were lost, so that the last in-sync replica may lack committed records.
    pub(super) distrusts_isrs: bool,
    /// The reports in the last heartbeat of each broker that has sent one to this controller.
    reports: SortedMap<NodeId, LogReports>,
    /// The time of the last change of each partition without a leader. Any change may bring another candidate.
    waiting_since: SortedMap<TopicIdPartition, Monotonic>,
    /// When this controller has last unfenced each broker.
    unfenced_at: SortedMap<NodeId, Monotonic>,
    /// The times at which a wait may end, in order.
    deadlines: VecDeque<Monotonic>,
}

impl ComparedLogs {
    /// Creates the state of a newly elected controller, which restarts the wait of each partition without a leader.
    pub(super) fn new(state: &State, now: Monotonic, max_wait: Duration) -> Self {
        let leaderless = state.partitions.iter().filter(|(_, partition)| partition.leader.is_none());
        let mut logs = Self {
            max_wait,
            distrusts_isrs: false,
            reports: SortedMap::new(),
            waiting_since: leaderless.map(|(id, _)| (*id, now)).collect(),
            unfenced_at: SortedMap::new(),
            deadlines: VecDeque::new(),
        };
        logs.add_deadline(now);
        logs
    }

    /// Stores the reports of a heartbeat, and returns whether they are news.
    pub(super) fn record_reports(&mut self, broker: NodeId, reports: LogReports) -> bool {
        let are_new = self.reports.get(&broker) != Some(&reports);
        self.reports.insert(broker, reports);
        are_new
    }

    pub(super) fn record_unfencing(&mut self, broker: NodeId, now: Monotonic) {
        self.unfenced_at.insert(broker, now);
        self.add_deadline(now);
    }

    pub(super) fn record_change(&mut self, change: &PartitionChangeRecord, now: Monotonic) {
        let id = TopicIdPartition { topic_id: change.topic_id, partition: change.partition_id };
        if change.leader >= 0 {
            self.waiting_since.remove(&id);
        } else if NodeId(change.leader) == NodeId::NONE || self.waiting_since.contains_key(&id) {
            self.waiting_since.insert(id, now);
            self.add_deadline(now);
        }
    }

    fn add_deadline(&mut self, now: Monotonic) {
        let deadline = now + self.max_wait;
        if !self.waiting_since.is_empty() && self.deadlines.back() != Some(&deadline) {
            self.deadlines.push_back(deadline);
        }
    }

    pub(super) fn deadline(&self) -> Monotonic {
        self.deadlines.front().copied().unwrap_or(Monotonic::NEVER)
    }

    /// Removes the deadlines that have passed, and returns whether there were any.
    pub(super) fn expire_waits(&mut self, now: Monotonic) -> bool {
        let expired = self.deadlines.partition_point(|deadline| *deadline <= now);
        self.deadlines.drain(..expired);
        if expired > 0 {
            WAIT.ran_out(self.max_wait);
        }
        expired > 0
    }

    /// The partitions that have no leader. Forgets those that were deleted.
    pub(super) fn list_leaderless(&mut self, state: &State) -> Vec<TopicIdPartition> {
        self.waiting_since.retain(|id, _| state.partitions.contains_key(id));
        self.waiting_since.keys().copied().collect()
    }
}

/// The logs of one partition at one moment.
#[derive(Clone, Copy)]
pub(super) struct LogComparison<'a> {
    pub(super) logs: &'a ComparedLogs,
    pub(super) state: &'a State,
    pub(super) now: Monotonic,
    pub(super) id: TopicIdPartition,
    pub(super) partition: &'a PartitionRegistration,
}

/// The replica that Kafka's rules would elect.
pub(super) struct Candidate {
    pub(super) node: NodeId,
    /// Whether it is neither in sync nor eligible.
    pub(super) is_unclean: bool,
    /// Whether the change under way may have made it the candidate, as when the last eligible replica drops out.
    pub(super) is_new: bool,
}

impl LogComparison<'_> {
    fn report_of(&self, node: NodeId) -> Option<&LogReport> {
        inject!(last_replica_standing, return None);
        self.logs.reports.get(&node)?.0.get(&self.id)
    }

    /// The report of a replica, if its log cannot have changed since.
    fn current_report_of(&self, node: NodeId) -> Option<&LogReport> {
        let PartitionRegistration { leader, leader_epoch, .. } = *self.partition;
        self.report_of(node).filter(|report| leader.is_none() && report.leaderless_in == leader_epoch)
    }

    pub(super) fn is_in_doubt(&self, node: NodeId) -> bool {
        self.report_of(node).is_some_and(|report| report.is_in_doubt)
    }

    /// Kafka's brokers report nothing, and are elected by Kafka's rules.
    fn must_compare(&self, candidate: &Candidate) -> bool {
        // If the candidate could lead before its first heartbeat here, the previous controller was waiting.
        let is_unknown = self.partition.leader.is_none()
            && (self.logs.distrusts_isrs || !self.logs.reports.contains_key(&candidate.node));
        is_unknown || self.report_of(candidate.node).is_some_and(|report| report.is_in_doubt || candidate.is_unclean)
    }

    /// The wait begins when Kafka would elect the candidate.
    fn has_waited_enough(&self, candidate: NodeId) -> bool {
        let Some(waiting_since) = self.logs.waiting_since.get(&self.id) else { return false };
        let unfenced_at = self.logs.unfenced_at.get(&candidate).unwrap_or(waiting_since);
        self.now >= *waiting_since.max(unfenced_at) + self.logs.max_wait
    }

    /// Chooses the candidate or a replica with more records. `None` if the election must wait for more reports.
    pub(super) fn choose_leader(
        &self,
        candidate: &Candidate,
        acceptable: &dyn Fn(NodeId) -> bool,
        may_wait: bool,
    ) -> Option<NodeId> {
        inject!(logs_not_compared, return Some(candidate.node));
        let may_have_log =
            |node: &NodeId| self.state.brokers.contains_key(node) && !self.partition.is_missing_on(*node);
        let holders = || self.partition.replicas.iter().copied().filter(may_have_log);
        if !self.must_compare(candidate) || holders().all(|node| node == candidate.node) {
            return Some(candidate.node);
        }

        let comparable_log = |node: NodeId| if acceptable(node) { self.current_report_of(node) } else { None };
        if holders().any(|node| comparable_log(node).is_none()) && may_wait {
            if candidate.is_new || !self.has_waited_enough(candidate.node) {
                return None;
            }
            instrument::sometimes!("log_comparison_expired");
        }

        let Some(candidate_log) = comparable_log(candidate.node) else { return Some(candidate.node) };
        let logs = holders().filter_map(|node| Some((node, comparable_log(node)?)));
        let better = logs.filter(|(_, log)| continues(log, candidate_log) || supersedes(log, candidate_log));
        // Among equal logs the last wins, so the preferred replica must come last.
        let Some((leader, _)) = better.rev().max_by_key(|(_, log)| (last_epoch(log), log.end)) else {
            return Some(candidate.node);
        };

        instrument::sometimes!("longer_log_elected");
        if let Some(topic) = self.state.topics.get(&self.id.topic_id) {
            instrument::guards::armed("short-log", topic, self.id.partition, candidate_log.end.0);
        }
        Some(leader)
    }
}

fn last_epoch(log: &LogReport) -> LeaderEpoch {
    log.epochs.last().map_or(LeaderEpoch::NONE, |(epoch, _)| *epoch)
}

/// Whether `log` has all records of `shorter`, and more. Two logs are equal up to an offset that has the same epoch in
/// both.
fn continues(log: &LogReport, shorter: &LogReport) -> bool {
    let epoch_before = |end: Offset| log.epochs.iter().rfind(|(_, start)| *start < end).map(|(epoch, _)| *epoch);
    let has_same_records = match epoch_before(shorter.end) {
        _ if log.epochs.is_empty() || shorter.epochs.is_empty() => true,
        Some(epoch) => epoch == last_epoch(shorter),
        // Retention has deleted that offset, or the report does not reach back to it.
        None => last_epoch(log) >= last_epoch(shorter),
    };
    log.end > shorter.end && has_same_records
}

/// Whether `log` has a committed record of a later epoch than all records of `older`. It then has all committed records
/// of `older`, even if the logs differ, as they may after `older` was restored from a copy.
///
/// No CRC covers an epoch. One that begins among the committed records of `older` is corrupt, or from a lost history.
fn supersedes(log: &LogReport, older: &LogReport) -> bool {
    let first_later = log.epochs.iter().find(|(epoch, _)| *epoch > last_epoch(older));
    let is_committed = |start: &Offset| (older.high_watermark..log.high_watermark).contains(start);
    !older.epochs.is_empty() && first_later.is_some_and(|(_, start)| is_committed(start))
}
