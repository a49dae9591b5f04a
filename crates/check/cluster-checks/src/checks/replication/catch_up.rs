//! Replicas that can reach each other must converge on the same log end offset, high watermark and log start offset.

use std::time::Duration;

use protocol::NodeId;
use protocol::run_time::Time;
use runtime::observation::ReplicaRole;

use crate::checks::background::backlog::Worker;
use crate::checks::background::node::{DAMAGED, FILE_DESCRIPTORS_LIMITED, Log, Node, Nodes};
use crate::disk::damage::TRUNCATED_IN_GAP;

history_checks::rules! {
    /// A follower must truncate diverging records and fetch missing ones. Deadline: the reconnect time plus one fetch
    /// cycle. The rate of throttled replication is not checked.
    COPY = "work-done/copy", "a follower stopped replicating from its leader";
    /// Deadline: the reconnect time plus one fetch cycle. Not checked from a truncation until the leader's high
    /// watermark moves.
    FOLLOWER_HIGH_WATERMARK = "work-done/follower-high-watermark",
        "a follower's high watermark did not catch up with the leader's";
    /// Deadline: the reconnect time plus one fetch cycle.
    FOLLOWER_LOG_START = "work-done/follower-log-start",
        "a follower's log start offset did not catch up with the leader's";
    /// Deadline: the reconnect time plus one fetch cycle, plus 1.5 times `replica.lag.time.max.ms` if a replica is out
    /// of sync.
    COMMIT = "work-done/commit",
        "a leader did not advance the high watermark although all in-sync replicas had the records", tags: [Offsets];
}

history_checks::reasons! {
    /// Used by `work-done`. Covers overdue replication. The throttle's rate is not checked.
    THROTTLED: Unchecked = "replication-throttled", "replication is throttled for the topic";
}

/// How long each other partition of a follower may delay the fetch of one partition.
pub(crate) const WAIT_PER_PARTITION: Duration = Duration::from_millis(10);

/// The replica of the same partition on another broker.
struct Peer<'a> {
    node: &'a Node<'a>,
    log: &'a Log<'a>,
    /// The time from which requests between the two brokers get through.
    reachable_from: Time,
}

/// The replica on `other`, if it has this role in the latest leader epoch and both brokers know the current assignment.
fn find_peer<'a>(node: &Node<'a>, log: &Log<'_>, other: Option<&'a Node<'a>>, role: ReplicaRole) -> Option<Peer<'a>> {
    let other = other?;
    let peer_log = other.logs.get(log.partition).filter(|it| it.is_current() && it.role == role)?;
    let knows_replicas =
        node.has_applied(log.registered.changed_offset) && other.has_applied(log.registered.changed_offset);
    let is_assigned = |node: &Node<'_>| log.registered.state.replicas.contains(&node.process.node.0);
    if !knows_replicas || !is_assigned(node) || !is_assigned(other) {
        return None;
    }
    Some(Peer { node: other, log: peer_log, reachable_from: node.reachable_from(other)? })
}

/// Adds the restarts and the exemptions that apply to all work which needs replication with this peer.
fn add_peer_conditions<'a>(worker: Worker<'a>, node: &Node<'_>, log: &Log<'_>, peer: &Peer<'_>) -> Worker<'a> {
    worker
        .keyed_by_state(&[
            log.epoch.0.into(),
            peer.log.maintenance.truncated_at.0.cast_signed(),
            log.settings.is_throttled.into(),
        ])
        .not_before(peer.reachable_from)
        .exempt_if(log.is_damaged || peer.log.is_damaged, DAMAGED)
        .exempt_if(log.settings.is_throttled, THROTTLED)
        .exempt_if(node.host.has_file_limit, FILE_DESCRIPTORS_LIMITED)
}

/// The time in which a follower must make progress. One Fetch may just have begun to wait, and the next one may fail
/// and be followed by a back-off.
fn fetch_period(follower: &Node<'_>) -> Duration {
    let other_partitions = WAIT_PER_PARTITION * u32::try_from(follower.logs.len()).unwrap_or(u32::MAX);
    2 * follower.settings.fetch_wait()
        + follower.settings.duration("replica.fetch.backoff.ms", 1_000)
        + other_partitions
}

/// Reports a follower whose log end offset, high watermark or log start offset differs from its leader's.
pub(crate) fn check_follower_catches_up<'a>(node: &Node<'a>, log: &Log<'a>, nodes: &'a Nodes<'a>) {
    if log.role != ReplicaRole::Follower || !log.is_current() {
        return;
    }
    let leader = nodes.get(&NodeId(log.registered.state.leader));
    let Some(leader) = find_peer(node, log, leader, ReplicaRole::Leader) else { return };
    let leader_log = leader.log;
    let name = leader.node.name();
    let peers = [name];
    let worker = add_peer_conditions(log.worker.with_peers(&peers), node, log, &leader);

    if log.end != leader_log.end {
        let detail =
            format_args!("the follower's log ends at {}; the log on {name} ends at {}", log.end, leader_log.end);

        // If the leader has truncated into a range of compacted offsets, its log ends beyond its last batch. The
        // follower then has nothing to fetch until the leader appends again.
        let compacted_below = log.batches.and_then(|batches| batches.compacted_below);
        let has_later_batch = leader.log.directory.segments.iter().any(|it| it.base >= log.end && it.size > 0);
        let is_truncated_in_gap = leader_log.maintenance.truncated_to == Some(leader_log.end)
            && leader_log.maintenance.truncated_to <= compacted_below;
        let ends_in_gap = log.end < leader_log.end && is_truncated_in_gap && !has_later_batch;
        let worker = worker.keyed_by_state(&[log.end.0, ends_in_gap.into()]).exempt_if(ends_in_gap, TRUNCATED_IN_GAP);
        worker.must_finish(fetch_period(node), COPY, detail);
    } else if log.high_watermark < leader_log.high_watermark {
        let detail =
            format_args!("the follower has {}, but {name} has {}", log.high_watermark, leader_log.high_watermark);
        worker.keyed_by_state(&[log.high_watermark.0]).must_finish(fetch_period(node), FOLLOWER_HIGH_WATERMARK, detail);
    }

    if log.start < leader_log.start && leader_log.start <= log.high_watermark {
        let detail = format_args!("the follower has {}, but {name} has {}", log.start, leader_log.start);
        worker.keyed_by_state(&[log.start.0]).must_finish(fetch_period(node), FOLLOWER_LOG_START, detail);
    }
}

/// Reports a leader whose high watermark is below the offset that all members of its maximal ISR have reached.
pub(crate) fn check_high_watermark_advances<'a>(node: &Node<'a>, log: &Log<'a>, nodes: &'a Nodes<'a>) {
    let replicas = log.registered.state.replicas.len();
    let may_commit = log.is_configured && log.maintenance.isr_size >= log.settings.min_isr.min(replicas);
    if log.role != ReplicaRole::Leader || !log.is_current() || !may_commit || log.high_watermark >= log.end {
        return;
    }

    let mut worker = log.worker_for_settings().keyed_by_state(&[log.high_watermark.0, log.registered.changed_offset.0]);
    let mut peers = Vec::new();
    let mut replicated_end = log.end;
    let mut period = Duration::ZERO;
    for id in log.maintenance.maximal_isr.iter().filter(|id| **id != node.process.node) {
        let Some(follower) = find_peer(node, log, nodes.get(id), ReplicaRole::Follower) else { return };
        worker = add_peer_conditions(worker, node, log, &follower);
        peers.push(follower.node.name());
        replicated_end = replicated_end.min(follower.log.end);
        period = period.max(fetch_period(follower.node));
    }

    // A leader also waits for a replica outside the ISR that was recently caught up. Unless a batch arrives, the leader
    // notices the end of that wait only at its next ISR check, up to half of the lag time later.
    if log.maintenance.maximal_isr.len() < replicas {
        period += node.settings.duration("replica.lag.time.max.ms", 30_000) * 3 / 2;
    }

    if log.high_watermark < replicated_end {
        let detail = format_args!(
            "the high watermark is {}, but all in-sync replicas have reached {replicated_end}",
            log.high_watermark
        );
        worker.with_peers(&peers).must_finish(period, COMMIT, detail);
    }
}
