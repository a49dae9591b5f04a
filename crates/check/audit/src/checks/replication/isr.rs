//! What followers say of their logs, and when their leader adds them to the ISR or removes them.

use std::time::Duration;

use check::Reason;
use collections::SortedMap;
use history::Seconds;
use history::hosts::HostOf;
use protocol::messages::{AlterPartitionRequest, AlterPartitionResponse, FetchRequest};
use protocol::run_time::{Time, nanos};
use protocol::{ErrorCode, NodeId, Offset, PartitionEpoch, TopicPartition};
use runtime::Observation;

use crate::checks::partitions::sessions::{Asked, Fetched, is_plain};
use crate::checks::requests::exchange::Exchange;
use crate::checks::requests::judge::{Guarantee, Judge, SLACK, rules};
use crate::checks::requests::parts::{Key, Partitioned};
use crate::checks::requests::ruling::{OrSkip, Ruling, Skip, Unknown};
use crate::event::Stamped;
use crate::model::node::client_name;
use crate::model::replica::Replica;
use crate::words::hosts;

rules! {
    /// Deadline for a follower outside the ISR: when the follower fetches at the high watermark and the start of the
    /// epoch. No other change may be under way, and the leader must have known for 50 ms that the follower's broker is
    /// unfenced and not shutting down.
    ISR_EXPAND = "answered-in-time/isr-expand", "a leader did not add a caught-up follower to the ISR";
    /// Applies to the partition epoch that a leader holds in memory.
    PARTITION_EPOCH = "epoch-steps/partition-epoch", "a leader's partition epoch decreased";
    /// The maximal ISR (KIP-497) may shrink only after the controller has decided.
    MAXIMAL_ISR = "committed-first/maximal-isr",
        "a leader stopped waiting for a replica whose addition to the ISR was still pending";
    /// The follower must first fetch at or above both the high watermark and the epoch's start offset (KAFKA-7128).
    ISR_JOIN = "committed-first/isr-join", "a leader added a follower to the ISR before the follower had caught up";
    /// Applies to AlterPartition. A follower may be removed only after it has lagged for `replica.lag.time.max.ms`.
    FOLLOWER_REMOVED = "valid-accepted/follower-removed", "a leader removed a caught-up follower from the ISR";
    /// Deadline for a follower that lags: 1.5 times `replica.lag.time.max.ms`, and at least half of that lag after the
    /// controller has rejected another change.
    ISR_SHRINK = "answered-in-time/isr-shrink", "a leader did not remove a lagging follower from the ISR";
    /// Applies to a follower's Fetch. Only completed appends count.
    FOLLOWER_FETCH = "committed-first/follower-fetch", "a follower sent a fetch offset beyond its own log end offset";
    /// Applies to a follower's Fetch. Checks the follower's broker epoch in the leader's metadata, 50 ms after the
    /// leader has received the change (KIP-903).
    FOLLOWER_BROKER_EPOCH = "stale-refused/follower-broker-epoch",
        "a leader accepted a follower's Fetch with a stale broker epoch";
}

check::reasons! {
    /// Used by `answered-in-time`. Covers a follower at the leader's end that is not added to the ISR, until the
    /// follower has [dropped these records](docs/broker/compatibility.md#replication).
    FOLLOWER_BELOW_LOG_START: ByDesign = "follower-below-log-start",
        "all of the follower's records precede the leader's log start offset and earliest epoch";
}

/// A follower's Fetch that got a response.
#[derive(Clone, Copy)]
struct Served {
    read_at: Time,
    offset: Offset,
    /// The end of the leader's log at the response.
    end: Offset,
}

/// What a leader certainly knows of a follower, and what it may know.
#[derive(Default)]
struct Follower {
    /// The offset of its last Fetch that was read, and the highest one.
    asked: Option<(Offset, Offset)>,
    /// The last Fetch that was served.
    served: Option<Served>,
    /// The leader has seen it caught up at this time, or later.
    caught_up_at: Option<Time>,
    /// Since when each of its Fetch requests has obliged the leader to add it to the ISR.
    joinable_since: Option<Time>,
}

/// A leader in one epoch.
#[derive(Default)]
struct Leader {
    /// Its leader epoch.
    epoch: i32,
    followers: SortedMap<NodeId, Follower>,
    /// The partition epoch and the maximal ISR.
    state: Option<(PartitionEpoch, Vec<NodeId>)>,
    /// Whether it has asked for a change of the present state.
    has_proposed: bool,
    /// Whether the controller has said that a change was not made.
    was_refused: bool,
    /// When it last gave up a change that was refused. Until then it could not ask for another one.
    gave_up_at: Time,
    /// When it reported `state`.
    reported_at: Time,
}

impl Leader {
    /// Whether it waits for no change of the ISR. It asks for one at a time.
    fn is_idle(&self, replica: &Replica) -> bool {
        !self.has_proposed && self.state.as_ref().is_some_and(|(_, maximal)| maximal.len() == replica.isr.now().len())
    }

    /// Takes a Fetch that was served. The leader has to ask for the follower to be added to the ISR when it reads one
    /// that has all which may be committed, if `is_eligible` and no other change is under way.
    fn check_joining(&mut self, x: &Exchange<'_>, replica: &Replica, from: NodeId, asked: &Asked, is_eligible: bool) {
        let is_joinable = is_eligible
            && !replica.isr.now().contains(&from)
            && self.is_idle(replica)
            && self.reported_at < x.read_at
            && needed(x, replica).is_some_and(|needed| asked.offset >= needed);
        let joinable_since = &mut self.followers.entry(from).or_default().joinable_since;
        let since = joinable_since.filter(|since| *since > self.reported_at).unwrap_or(x.read_at);
        let exemption =
            if is_joinable { why_uncompared(x, replica, asked).or(x.model.why_ineligible(from)) } else { None };
        *joinable_since = (is_joinable && exemption.is_none()).then_some(since);
        if is_joinable {
            x.on(&replica.partition).require_unless(
                x.is_in_time(x.now, since, Duration::ZERO),
                exemption,
                ISR_EXPAND,
                format_args!("{} has been caught up since {}", HostOf(from.0), Seconds(since.0)),
            );
        }
    }
}

/// The offset below which a follower needs all records to join the ISR (KAFKA-7128), if the leader's log is known.
fn needed(judge: &Judge<'_>, replica: &Replica) -> Option<Offset> {
    judge.model.log_of(replica).map(|(_, view)| view.epoch.start.max(*replica.high_watermark.now()))
}

/// Why the leader cannot tell whether the follower's records are its own.
fn why_uncompared(x: &Exchange<'_>, replica: &Replica, asked: &Asked) -> Option<Reason> {
    let first = x.model.log_of(replica)?.1.epoch_at(asked.offset)?;
    let has_only_deleted = asked.start < asked.offset && replica.start.ever(x.read_at, |start| *start == asked.offset);
    (has_only_deleted && (0..first.0).contains(&asked.last_epoch)).then_some(FOLLOWER_BELOW_LOG_START)
}

/// By node, and by the names that clients use.
#[derive(Default)]
pub struct Leaders(SortedMap<(NodeId, TopicPartition), Leader>);

impl Leaders {
    fn of(&mut self, node: NodeId, partition: TopicPartition) -> Option<&mut Leader> {
        self.0.get_mut(&(node, partition))
    }

    pub fn observe(&mut self, judge: &Judge<'_>, event: &Stamped) {
        match &event.what {
            Observation::ReplicaRole { partition, .. } | Observation::ReplicaAssigned { partition, .. } => {
                drop(self.0.remove(&(event.node, client_name(partition))))
            }
            Observation::Isr { partition, leader_epoch, partition_epoch, committed, maximal, .. } => {
                let leader = self.0.entry((event.node, client_name(partition))).or_default();
                leader.epoch = leader_epoch.0;
                leader.reported_at = event.at();
                let Some((epoch, before)) = leader.state.replace((*partition_epoch, maximal.clone())) else {
                    for member in committed {
                        leader.followers.entry(*member).or_default().caught_up_at = Some(event.at());
                    }
                    return;
                };
                let judge = judge.on(partition);
                let detail = format_args!(
                    "{} in partition epoch {epoch}, {} in {partition_epoch}",
                    hosts(&before),
                    hosts(maximal)
                );
                judge.require(*partition_epoch >= epoch, PARTITION_EPOCH, detail);
                let keeps_all = before.iter().all(|member| maximal.contains(member));
                judge.require(keeps_all || *partition_epoch != epoch || leader.was_refused, MAXIMAL_ISR, detail);
                // A refusal raises the partition epoch, and the metadata may bring that before the response. A change
                // that was made gains nothing here: with another ISR the whole lag begins again.
                let has_waited = std::mem::take(&mut leader.has_proposed) || !keeps_all;
                if std::mem::take(&mut leader.was_refused) || (has_waited && *partition_epoch > epoch) {
                    leader.gave_up_at = event.at();
                }
            }
            _ => {}
        }
    }

    /// Takes the controller's response. One about a state that the leader has left says nothing.
    pub fn altered(&mut self, judge: &Judge<'_>, request: &AlterPartitionRequest, response: &AlterPartitionResponse) {
        let refusals = [ErrorCode::IneligibleReplica.code(), ErrorCode::OperationNotAttempted.code()];
        let epochs: SortedMap<_, _> = request.parts().map(|(key, part)| (key, part.partition_epoch)).collect();
        for (key, _) in response.parts().filter(|(_, result)| refusals.contains(&result.error_code)) {
            if let Some(leader) = key.resolve(judge.model).and_then(|name| self.of(judge.node.id, name)) {
                leader.was_refused |=
                    leader.state.as_ref().is_some_and(|(epoch, _)| epochs.get(&key) == Some(&epoch.0));
            }
        }
    }

    pub fn fetch_read(&mut self, judge: &Judge<'_>, replica: NodeId, request: &FetchRequest) {
        for (key, part) in request.parts() {
            let Some(leader) = key.resolve(judge.model).and_then(|name| self.of(judge.node.id, name)) else {
                continue;
            };
            let asked = &mut leader.followers.entry(replica).or_default().asked;
            // A Fetch of an older epoch is refused, and says nothing of the follower's present log.
            if (0..leader.epoch).contains(&part.current_leader_epoch) {
                if asked.is_none_or(|(offset, _)| offset.0 != part.fetch_offset) {
                    instrument::sometimes!("lag_check_ignored_fenced_fetch");
                }
                continue;
            }
            let offset = Offset(part.fetch_offset);
            *asked = Some((offset, asked.map_or(offset, |(_, highest)| highest.max(offset))));
        }
    }

    pub fn fetch_answered(&mut self, x: &Exchange<'_>, from: NodeId, broker_epoch: i64, fetched: &Fetched<'_>) {
        let eligible_since = x.model.eligible_since(x.node, from, broker_epoch);
        let is_eligible = eligible_since.is_some_and(|since| !x.clock().is_in_time(x.read_at, since, Duration::ZERO));
        let plain = fetched.answered.iter().filter(|it| is_plain(it.data)).map(|it| (it.replica, it.asked));
        for (replica, asked) in plain.chain(fetched.omitted.iter().copied()) {
            let Some(replica) = replica.filter(|replica| replica.role.since() < x.read_at) else { continue };
            let Some(leader) = self.of(x.node.id, client_name(&replica.partition)) else { continue };
            let follower = leader.followers.entry(from).or_default();
            let before =
                follower.served.replace(Served { read_at: x.read_at, offset: asked.offset, end: *replica.end.now() });
            let behind_since = replica.end.holds_since(x.read_at, |end| *end > asked.offset);
            let caught_up_at = if behind_since.is_none_or(|at| !x.is_in_time(at, x.free_at, Duration::ZERO)) {
                Some(x.read_at)
            } else {
                before.filter(|before| asked.offset >= before.end).map(|before| before.read_at)
            };
            follower.caught_up_at = follower.caught_up_at.max(caught_up_at);
            leader.check_joining(x, replica, from, &asked, is_eligible);
        }
    }

    pub fn proposed(&mut self, judge: &Judge<'_>, partition: &TopicPartition, isr: &[NodeId]) -> Ruling {
        let replica = judge.model.replica(judge.node.id, partition).or_unchecked(Guarantee::Early, Unknown::Log)?;
        let leader = self.of(judge.node.id, client_name(partition)).or_unchecked(Guarantee::Early, Unknown::Past)?;
        if std::mem::replace(&mut leader.has_proposed, true) {
            // It repeats what was checked.
            return Err(Skip::NoItem);
        }
        let needed = needed(judge, replica).unwrap_or(*replica.high_watermark.now());
        for id in isr.iter().filter(|id| !replica.isr.now().contains(id)) {
            let Some((_, highest)) = leader.followers.get(id).and_then(|follower| follower.asked) else {
                judge.unchecked(Guarantee::Early, Unknown::Past);
                continue;
            };
            judge.on(partition).require(
                highest >= needed,
                ISR_JOIN,
                format_args!("{} fetched at offset {highest}, but must reach {needed}", HostOf(id.0)),
            );
        }
        let lag = judge.limits(Guarantee::Valid)?.replica_lag;
        let end = *replica.end.now();
        for id in replica.isr.now().iter().filter(|id| !isr.contains(id)) {
            let Some(follower) = leader.followers.get(id) else {
                judge.unchecked(Guarantee::Valid, Unknown::Past);
                continue;
            };
            let has_all = follower.served.is_some_and(|served| served.offset == end)
                && follower.asked.is_some_and(|(offset, _)| offset == end);
            let caught_up_at = follower.caught_up_at.unwrap_or(Time::ZERO);
            // The leader reads its clock before it reports the step.
            let seen_at = judge.clock().decided_from(caught_up_at, SLACK);
            let was_recent = follower.caught_up_at.is_some() && !judge.clock().has_passed(seen_at, lag, judge.now);
            judge.on(partition).require(
                !has_all && !was_recent,
                FOLLOWER_REMOVED,
                format_args!(
                    "{} was caught up at {}; the allowed lag is {}",
                    HostOf(id.0),
                    Seconds(caught_up_at.0),
                    Seconds(nanos(lag))
                ),
            );
        }
        Ok(())
    }

    /// Checks that the node asks in time to remove the followers that lag.
    pub fn tick(&self, judge: &Judge<'_>) -> Ruling {
        let lag = judge.limits(Guarantee::Prompt)?.replica_lag;
        for (name, _) in judge.node.partitions.iter() {
            let Some(replica) = judge.replica(name).filter(|replica| replica.role.now().leads()) else { continue };
            let Some(leader) = self.0.get(&(judge.node.id, name.clone())) else { continue };
            let from = replica.role.since().max(replica.isr.since());
            for id in replica.isr.now().iter().filter(|id| **id != judge.node.id && leader.is_idle(replica)) {
                let asked = leader.followers.get(id).and_then(|follower| follower.asked);
                let has = asked.map(|(_, highest)| highest).or(replica.end.at(from + Duration::from_nanos(1)).copied());
                if let Some(behind_since) = has.and_then(|has| replica.end.holds_since(from, |end| *end > has)) {
                    let detail = format_args!("{} has been behind since {}", HostOf(id.0), Seconds(behind_since.0));
                    // It looks for such followers twice within the lag, but not while it waits for another change.
                    let judge = judge.on(&replica.partition);
                    if judge.deadline(leader.gave_up_at, lag / 2).at > judge.deadline(behind_since, lag * 3 / 2).at {
                        judge.within(leader.gave_up_at, lag / 2, ISR_SHRINK, detail);
                    } else {
                        judge.within(behind_since, lag * 3 / 2, ISR_SHRINK, detail);
                    }
                }
            }
        }
        Ok(())
    }
}

/// Checks a Fetch that a follower writes: the leader will count its offsets as replicated.
pub fn fetch_written(judge: &Judge<'_>, request: &FetchRequest) {
    for (key, part) in request.parts() {
        let replica = key.replica(judge);
        let is_present = |replica: &&Replica| {
            let role = replica.role.now();
            role.epoch.0 == part.current_leader_epoch && judge.model.topics.get(&key.id) == Some(&role.topic)
        };
        let Some(replica) = replica.filter(is_present) else { continue };
        judge.on(&replica.partition).require(
            replica.end.ever(replica.role.since(), |end| end.0 >= part.fetch_offset),
            FOLLOWER_FETCH,
            format_args!("offset {}; its log ends at {}", part.fetch_offset, replica.end.now()),
        );
    }
}

/// Checks that a leader does not serve the former process of a follower (KIP-903).
pub fn check_broker_epoch(x: &Exchange<'_>, request: &FetchRequest, fetched: &Fetched<'_>) {
    let replica = NodeId(request.replica_state.replica_id);
    let epoch = request.replica_state.replica_epoch;
    let is_listed = |key: &Key| request.parts().any(|(listed, _)| listed == *key);
    let served = fetched.answered.iter().find(|it| is_plain(it.data));
    if epoch >= 0 && served.is_some_and(|it| is_listed(&it.key)) {
        let since = x.model.superseded_since(x.node, replica, epoch).unwrap_or(x.read_at);
        x.require(
            x.clock().is_in_time(x.read_at, since, Duration::ZERO),
            FOLLOWER_BROKER_EPOCH,
            format_args!(
                "broker epoch {epoch} from {}; a newer epoch has been known since {}",
                HostOf(replica.0),
                Seconds(since.0)
            ),
        );
    }
}
