//! Replicas that reach each other come to the same end, high watermark and start.

use std::time::Duration;

use protocol::NodeId;
use protocol::run_time::Time;
use runtime::observation::ReplicaRole;

use crate::damage::CUT_IN_GAP;
use crate::owed::debts::Debtor;
use crate::owed::node::{DAMAGED, FEW_FILES, Log, Node, Nodes};

check::rules! {
    /// A follower must truncate and replicate. Period: link and a fetch. Not checked: the rate of a throttle.
    COPY = "work-done/copy", "a follower does not copy its leader's log";
    /// Period: link and a fetch. Not checked from a truncation until the leader's high watermark moves.
    FOLLOWER_HIGH_WATERMARK = "work-done/follower-high-watermark", "the high watermark of a follower stays behind that of its leader";
    /// Period: link and a fetch.
    FOLLOWER_LOG_START = "work-done/follower-log-start", "the log start of a follower stays behind that of its leader";
    /// Period: link, a fetch, and 1.5 times `replica.lag.time.max.ms` if a replica is out of sync.
    COMMIT = "work-done/commit", "a leader does not commit what all replicas in sync have", tags: [Offsets];
}

check::reasons! {
    /// Used by C-OWED. Covers overdue replication. The throttle's rate is not checked.
    THROTTLED: Unjudged = "replication-throttled", "the replication of the topic is throttled";
    /// Used by C-OWED. A follower takes no high watermark from a response with a diverging epoch, and a fetch session
    /// does not send the value again.
    TOLD_ONCE: ByDesign = "high-watermark-sent-with-divergence", "the leader's high watermark has not moved since it told of a divergence";
}

/// How long a partition may wait for the turn of each other one of its follower.
pub const TURN: Duration = Duration::from_millis(10);

/// The replica of another broker.
struct Peer<'a> {
    node: &'a Node<'a>,
    log: &'a Log<'a>,
    reached_from: Time,
}

/// The replica of a broker that the node reaches, if it has this role in the last epoch.
fn peer<'a>(node: &Node<'a>, log: &Log<'_>, other: Option<&'a Node<'a>>, role: ReplicaRole) -> Option<Peer<'a>> {
    let other = other?;
    let theirs = other.logs.get(log.partition).filter(|it| it.is_current() && it.replica.role == role)?;
    let knows_replicas = node.has_read(log.registered.changed) && other.has_read(log.registered.changed);
    let is_assigned = |node: &Node<'_>| log.registered.state.replicas.contains(&node.process.node.0);
    if !knows_replicas || !is_assigned(node) || !is_assigned(other) {
        return None;
    }
    Some(Peer { node: other, log: theirs, reached_from: node.reaches_from(other)? })
}

fn between<'a>(debtor: Debtor<'a>, node: &Node<'_>, log: &Log<'_>, peer: &Peer<'_>) -> Debtor<'a> {
    debtor
        .in_state(&[log.replica.epoch.0.into(), peer.log.replica.cut_at.0.cast_signed()])
        .not_before(peer.reached_from)
        .unless(log.is_damaged || peer.log.is_damaged, DAMAGED)
        .unless(log.settings.is_throttled, THROTTLED)
        .unless(node.host.has_file_limit, FEW_FILES)
}

/// A Fetch may just have begun to wait, and one more may end with an error.
fn fetch_period(follower: &Node<'_>) -> Duration {
    let turns = TURN * u32::try_from(follower.logs.len()).unwrap_or(u32::MAX);
    2 * follower.settings.fetch_wait() + follower.settings.time("replica.fetch.backoff.ms", 1_000) + turns
}

pub fn follow<'a>(node: &Node<'a>, log: &Log<'a>, nodes: &'a Nodes<'a>) {
    let own = log.replica;
    if own.role != ReplicaRole::Follower || !log.is_current() {
        return;
    }
    let leader = nodes.get(&NodeId(log.registered.state.leader));
    let Some(leader) = peer(node, log, leader, ReplicaRole::Leader) else { return };
    let theirs = leader.log.replica;
    let name = leader.node.name();
    let peers = [name];
    let debtor = between(log.debtor.with_peers(&peers), node, log, &leader);
    if own.end != theirs.end {
        let detail = format_args!("its log ends at {}, that of {name} at {}", own.end, theirs.end);
        // Behind the leader's last batch there is nothing to copy, until it appends again.
        let cleaned = log.batches.and_then(|batches| batches.cleaned);
        let has_later_batch = leader.log.directory.segments.iter().any(|it| it.base >= own.end && it.size > 0);
        let is_cut_in_gap = theirs.cut_to == Some(theirs.end) && theirs.cut_to <= cleaned;
        let ends_in_gap = own.end < theirs.end && is_cut_in_gap && !has_later_batch;
        let debtor = debtor.in_state(&[own.end.0, ends_in_gap.into()]).unless(ends_in_gap, CUT_IN_GAP);
        debtor.owes(fetch_period(node), COPY, detail);
    } else if own.high_watermark < theirs.high_watermark {
        let detail = format_args!("it has {}, and {name} has {}", own.high_watermark, theirs.high_watermark);
        let was_told = own.cut_to.is_some() && theirs.high_watermark_at <= own.cut_at;
        let debtor = debtor.in_state(&[own.high_watermark.0, was_told.into()]);
        debtor.unless(was_told, TOLD_ONCE).owes(fetch_period(node), FOLLOWER_HIGH_WATERMARK, detail);
    }
    if own.start < theirs.start && theirs.start <= own.high_watermark {
        let detail = format_args!("it has {}, and {name} has {}", own.start, theirs.start);
        debtor.in_state(&[own.start.0]).owes(fetch_period(node), FOLLOWER_LOG_START, detail);
    }
}

pub fn commit<'a>(node: &Node<'a>, log: &Log<'a>, nodes: &'a Nodes<'a>) {
    let own = log.replica;
    let replicas = log.registered.state.replicas.len();
    let may_commit = log.is_configured && own.in_sync >= log.settings.min_isr.min(replicas);
    if own.role != ReplicaRole::Leader || !log.is_current() || !may_commit || own.high_watermark >= own.end {
        return;
    }
    let mut debtor = log.by_settings().in_state(&[own.high_watermark.0, log.registered.changed.0]);
    let mut peers = Vec::new();
    let mut copied = own.end;
    let mut period = Duration::ZERO;
    for id in own.maximal_isr.iter().filter(|id| **id != node.process.node) {
        let Some(follower) = peer(node, log, nodes.get(id), ReplicaRole::Follower) else { return };
        debtor = between(debtor, node, log, &follower);
        peers.push(follower.node.name());
        copied = copied.min(follower.log.replica.end);
        period = period.max(fetch_period(follower.node));
    }
    // A leader also waits for a replica outside the ISR that was caught up not long ago. Unless a batch arrives, it
    // notices the end of that wait only at its next ISR check, up to half of the lag time later.
    if own.maximal_isr.len() < replicas {
        period += node.settings.time("replica.lag.time.max.ms", 30_000) * 3 / 2;
    }
    if own.high_watermark < copied {
        let detail = format_args!("the high watermark is {}, and all have the log below {copied}", own.high_watermark);
        debtor.with_peers(&peers).owes(period, COMMIT, detail);
    }
}
