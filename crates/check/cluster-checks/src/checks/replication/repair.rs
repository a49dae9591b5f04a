//! A replica that has found its log corrupt must repair the log, and must not keep leading while an intact replica
//! could.

use std::time::Duration;

use protocol::NodeId;
use protocol::run_time::Time;
use runtime::observation::ReplicaRole;

use crate::checks::background::node::{FILE_DESCRIPTORS_LIMITED, Log, MAX_RECONNECT_BACKOFF, Node, Nodes};

history_checks::rules! {
    /// Applies while the corrupt replica and an intact replica are both in the ISR, and records can be committed. The
    /// deadline for each segment is `replica.lag.time.max.ms`, which is the longest pause between repair attempts, plus
    /// two heartbeats, the reconnect time, and the time to copy the broker's logs. The deadline restarts when a fault
    /// corrupts another file.
    REPAIR = "work-done/repair", "a corrupt replica was not repaired although an in-sync replica had a sound log";
    /// Deadline: two heartbeats plus the reconnect time.
    CORRUPT_LEADER = "work-done/corrupt-leader",
        "a replica with a corrupt log went on leading although an in-sync replica had a sound log";
}

/// Reports a corrupt ISR member that still has to give up its leadership or repair its log. `copy_time` is the longest
/// time that reading and writing all logs of the node may take.
pub(crate) fn check_corrupt_replica<'a>(node: &Node<'a>, log: &Log<'a>, nodes: &'a Nodes<'a>, copy_time: Duration) {
    let state = log.registered.state;
    let members = state.isr_members();
    let node_id = node.process.node;
    if !log.maintenance.is_corrupt || !members.contains(&node_id.0) || !log.is_current() {
        return;
    }

    // A repair attempt waits for each ISR member in turn, so all members must be reachable.
    let mut peers = Vec::new();
    let mut intact_peer = None;
    let mut reachable_from = Time::ZERO;
    for id in members.iter().filter(|id| **id != node_id.0) {
        let Some(other) = nodes.get(&NodeId(*id)) else { return };
        let Some(at) = node.reachable_from(other) else { return };
        reachable_from = reachable_from.max(at);
        peers.push(other.name());
        if other.logs.get(log.partition).is_some_and(|it| it.is_current() && !it.is_damaged) {
            intact_peer = Some(other.name());
        }
    }
    let Some(intact_peer) = intact_peer else { return };
    if !node.has_applied(log.registered.changed_offset) {
        return;
    }

    let worker = log.worker.with_peers(&peers).not_before(reachable_from);
    let worker = worker.keyed_by_state(&[log.registered.changed_offset.0, log.maintenance.repaired_at.0.cast_signed()]);
    let detail = format_args!("its log is corrupt, and {intact_peer} is in sync");
    let report_time = 2 * node.settings.duration("broker.heartbeat.interval.ms", 2_000) + MAX_RECONNECT_BACKOFF;

    // A change of leader is visible only once it is committed, so the deadline counts only while a controller commits.
    let decided_until = nodes.values().filter_map(|it| it.process.quorum_leadership.as_ref()?.decided_until).max();
    if let (ReplicaRole::Leader, Some(decided_until)) = (log.role, decided_until) {
        worker.known_until(decided_until).must_finish(report_time, CORRUPT_LEADER, detail);
    }
    if log.role == ReplicaRole::Follower && members.len() >= log.settings.min_isr.min(state.replicas.len()) {
        let period = node.settings.duration("replica.lag.time.max.ms", 30_000) + report_time + copy_time;
        let worker = worker.not_before(log.maintenance.damaged_at);
        worker.exempt_if(node.host.has_file_limit, FILE_DESCRIPTORS_LIMITED).must_finish(period, REPAIR, detail);
    }
}
