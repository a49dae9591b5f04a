//! A replica that has found its log corrupt repairs it, and does not go on leading while a sound replica could.

use std::time::Duration;

use protocol::NodeId;
use protocol::run_time::Time;
use runtime::observation::ReplicaRole;

use crate::checks::background::node::{FEW_FILES, Log, Node, Nodes, RECONNECT};

check::rules! {
    /// Applies while the replica and one without corruption are in the ISR, and records can be committed. Deadline for
    /// each segment: `replica.lag.time.max.ms`, which is the longest pause between attempts, plus two heartbeats, the
    /// reconnect time, and the time to copy the broker's logs. It begins again when a fault corrupts another file.
    REPAIR = "work-done/repair", "a corrupt replica was not repaired although an in-sync replica had a sound log";
    /// Deadline: two heartbeats plus the reconnect time.
    CORRUPT_LEADER = "work-done/corrupt-leader",
        "a replica with a corrupt log went on leading although an in-sync replica had a sound log";
}

/// `copying` is the longest time that it takes to read and write all logs of the node.
pub fn repair<'a>(node: &Node<'a>, log: &Log<'a>, nodes: &'a Nodes<'a>, copying: Duration) {
    let state = log.registered.state;
    let members = state.members();
    let own = node.process.node;
    if !log.maintenance.is_corrupt || !members.contains(&own.0) || !log.is_current() {
        return;
    }

    // An attempt waits for each member in turn, so all must be within reach.
    let mut peers = Vec::new();
    let mut sound = None;
    let mut reached_from = Time::ZERO;
    for id in members.iter().filter(|id| **id != own.0) {
        let Some(other) = nodes.get(&NodeId(*id)) else { return };
        let Some(at) = node.reaches_from(other) else { return };
        reached_from = reached_from.max(at);
        peers.push(other.name());
        if other.logs.get(log.partition).is_some_and(|it| it.is_current() && !it.is_damaged) {
            sound = Some(other.name());
        }
    }
    let Some(sound) = sound else { return };
    if !node.has_read(log.registered.changed) {
        return;
    }

    let worker = log.worker.with_peers(&peers).not_before(reached_from);
    let worker = worker.in_state(&[log.registered.changed.0, log.maintenance.repaired_at.0.cast_signed()]);
    let detail = format_args!("its log is corrupt, and {sound} is in sync");
    let reporting = 2 * node.settings.time("broker.heartbeat.interval.ms", 2_000) + RECONNECT;

    // Only what a controller has committed is known, so the deadline counts only while one goes on deciding.
    let decided_until = nodes.values().filter_map(|it| it.process.leading.as_ref()?.decided_until).max();
    if let (ReplicaRole::Leader, Some(decided_until)) = (log.role, decided_until) {
        worker.known_until(decided_until).must_finish(reporting, CORRUPT_LEADER, detail);
    }
    if log.role == ReplicaRole::Follower && members.len() >= log.settings.min_isr.min(state.replicas.len()) {
        let period = node.settings.time("replica.lag.time.max.ms", 30_000) + reporting + copying;
        let worker = worker.not_before(log.maintenance.damaged_at);
        worker.unless(node.host.has_file_limit, FEW_FILES).must_finish(period, REPAIR, detail);
    }
}
