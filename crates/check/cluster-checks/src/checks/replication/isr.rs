//! The rules for ISR changes: which offsets followers report, and when a leader adds or removes a follower.

use std::time::Duration;

use collections::SortedMap;
use history::Seconds;
use history::hosts::HostOf;
use history_checks::Reason;
use protocol::messages::{AlterPartitionRequest, AlterPartitionResponse, FetchRequest};
use protocol::run_time::{Time, nanos};
use protocol::{ErrorCode, NodeId, Offset, PartitionEpoch, TopicPartition};
use runtime::Observation;

use crate::checks::partitions::sessions::{FetchPartitions, PartitionRequest, is_normal_read};
use crate::display::hosts;
use crate::event::Stamped;
use crate::model::node::client_name;
use crate::model::replica::Replica;
use crate::protocol_rule::context::{Guarantee, RuleContext, SLACK, rules};
use crate::protocol_rule::exchange::Exchange;
use crate::protocol_rule::partitions::{PartitionKey, Partitioned};
use crate::protocol_rule::skip::{OrSkip, RuleResult, Skip, Unknown};

rules! {
    /// Due when a follower outside the ISR fetches at or above both the high watermark and the epoch's start offset. No
    /// other ISR change may be pending, and the leader must have known for 50 ms that the follower's broker is unfenced
    /// and not shutting down.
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

history_checks::reasons! {
    /// Used by `answered-in-time`. Covers a follower at the leader's end that is not added to the ISR, until the
    /// follower has [dropped these records](docs/broker/compatibility.md#replication).
    FOLLOWER_BELOW_LOG_START: ByDesign = "follower-below-log-start",
        "all of the follower's records precede the leader's log start offset and earliest epoch";
}

/// A follower's Fetch that the leader has answered.
#[derive(Clone, Copy)]
struct AnsweredFetch {
    read_at: Time,
    offset: Offset,
    /// The leader's log end offset at the time of the response.
    end: Offset,
}

/// What a leader has learned from the Fetch requests of one follower.
#[derive(Default)]
struct Follower {
    /// The offset of the last Fetch that the leader has read, and the highest such offset.
    fetch_offsets: Option<(Offset, Offset)>,
    /// The last Fetch that the leader has answered without an error.
    last_answered: Option<AnsweredFetch>,
    /// A lower bound for the last time at which the leader saw this follower caught up.
    caught_up_at: Option<Time>,
    /// Since when every Fetch of this follower has obliged the leader to add the follower to the ISR.
    joinable_since: Option<Time>,
}

/// A partition leader during one leader epoch.
#[derive(Default)]
struct Leader {
    /// The leader epoch.
    epoch: i32,
    followers: SortedMap<NodeId, Follower>,
    /// The partition epoch and the maximal ISR.
    state: Option<(PartitionEpoch, Vec<NodeId>)>,
    /// Whether the leader has sent AlterPartition for the current state.
    has_proposed: bool,
    /// Whether the controller has rejected that AlterPartition request.
    was_rejected: bool,
    /// When the leader last abandoned a rejected change. Until then it could not propose another change.
    gave_up_at: Time,
    /// When the leader reported `state`.
    reported_at: Time,
}

impl Leader {
    /// Whether no ISR change is pending. A leader proposes only one change at a time.
    fn has_no_pending_change(&self, replica: &Replica) -> bool {
        !self.has_proposed && self.state.as_ref().is_some_and(|(_, maximal)| maximal.len() == replica.isr.now().len())
    }

    /// Checks, for an answered Fetch, that the leader does not delay adding the follower to the ISR. The leader must
    /// propose this if the follower is caught up, its broker `is_eligible`, and no other change is pending.
    fn check_joining(
        &mut self,
        exchange: &Exchange<'_>,
        replica: &Replica,
        follower_id: NodeId,
        requested: &PartitionRequest,
        is_eligible: bool,
    ) {
        let is_joinable = is_eligible
            && !replica.isr.now().contains(&follower_id)
            && self.has_no_pending_change(replica)
            && self.reported_at < exchange.read_at
            && offset_needed_to_join(exchange, replica).is_some_and(|needed| requested.offset >= needed);

        let joinable_since = &mut self.followers.entry(follower_id).or_default().joinable_since;
        let since = joinable_since.filter(|since| *since > self.reported_at).unwrap_or(exchange.read_at);
        let exemption = if is_joinable {
            why_log_cannot_be_compared(exchange, replica, requested)
                .or(exchange.model.isr_ineligibility_reason(follower_id))
        } else {
            None
        };
        *joinable_since = (is_joinable && exemption.is_none()).then_some(since);

        if is_joinable {
            exchange.with_partition(&replica.partition).require_unless(
                exchange.is_in_time(exchange.now, since, Duration::ZERO),
                exemption,
                ISR_EXPAND,
                format_args!("{} has been caught up since {}", HostOf(follower_id.0), Seconds(since.0)),
            );
        }
    }
}

/// The fetch offset that a follower must reach to join the ISR (KAFKA-7128). `None` if the leader's log is unknown.
fn offset_needed_to_join(context: &RuleContext<'_>, replica: &Replica) -> Option<Offset> {
    context.model.current_log_of(replica).map(|(_, view)| view.epoch.start.max(*replica.high_watermark.now()))
}

/// Returns an exemption if the leader cannot tell whether the follower's log has diverged, because the leader has
/// deleted all records and epochs that the follower has.
fn why_log_cannot_be_compared(
    exchange: &Exchange<'_>,
    replica: &Replica,
    requested: &PartitionRequest,
) -> Option<Reason> {
    let epoch_at_offset = exchange.model.current_log_of(replica)?.1.epoch_at(requested.offset)?;
    let has_only_deleted_records = requested.log_start < requested.offset
        && replica.start.possibly_held(exchange.read_at, |start| *start == requested.offset);
    (has_only_deleted_records && (0..epoch_at_offset.0).contains(&requested.last_fetched_epoch))
        .then_some(FOLLOWER_BELOW_LOG_START)
}

/// The current leaders, keyed by node and by the partition's name as clients use it.
#[derive(Default)]
pub struct Leaders(SortedMap<(NodeId, TopicPartition), Leader>);

impl Leaders {
    fn get_mut(&mut self, node: NodeId, partition: TopicPartition) -> Option<&mut Leader> {
        self.0.get_mut(&(node, partition))
    }

    /// Tracks each leader's ISR, and checks that its partition epoch and its maximal ISR change only as allowed.
    pub fn observe(&mut self, context: &RuleContext<'_>, event: &Stamped) {
        match &event.what {
            Observation::ReplicaRole { partition, .. } | Observation::ReplicaAssigned { partition, .. } => {
                drop(self.0.remove(&(event.node, client_name(partition))))
            }
            Observation::Isr { partition, leader_epoch, partition_epoch, committed, maximal, .. } => {
                let leader = self.0.entry((event.node, client_name(partition))).or_default();
                leader.epoch = leader_epoch.0;
                leader.reported_at = event.at();
                let Some((epoch, before)) = leader.state.replace((*partition_epoch, maximal.clone())) else {
                    // The first report of an epoch. The leader treats all ISR members as caught up now.
                    for member in committed {
                        leader.followers.entry(*member).or_default().caught_up_at = Some(event.at());
                    }
                    return;
                };

                let context = context.with_partition(partition);
                let detail = format_args!(
                    "{} in partition epoch {epoch}, {} in {partition_epoch}",
                    hosts(&before),
                    hosts(maximal)
                );
                context.require(*partition_epoch >= epoch, PARTITION_EPOCH, detail);
                let keeps_all_members = before.iter().all(|member| maximal.contains(member));
                context.require(
                    keeps_all_members || *partition_epoch != epoch || leader.was_rejected,
                    MAXIMAL_ISR,
                    detail,
                );

                // A rejection raises the partition epoch too, and the metadata may bring the new epoch before the
                // response does. An accepted change also sets `gave_up_at`, which is harmless: a new ISR restarts the
                // whole lag time anyway.
                let had_pending_change = std::mem::take(&mut leader.has_proposed) || !keeps_all_members;
                if std::mem::take(&mut leader.was_rejected) || (had_pending_change && *partition_epoch > epoch) {
                    leader.gave_up_at = event.at();
                }
            }
            _ => {}
        }
    }

    /// Records the rejections in an AlterPartition response, unless the leader has moved on to another partition epoch.
    pub(crate) fn record_alter_partition_response(
        &mut self,
        context: &RuleContext<'_>,
        request: &AlterPartitionRequest,
        response: &AlterPartitionResponse,
    ) {
        let rejections = [ErrorCode::IneligibleReplica.code(), ErrorCode::OperationNotAttempted.code()];
        let epochs: SortedMap<_, _> = request.parts().map(|(key, part)| (key, part.partition_epoch)).collect();
        for (key, _) in response.parts().filter(|(_, result)| rejections.contains(&result.error_code)) {
            if let Some(leader) = key.resolve(context.model).and_then(|name| self.get_mut(context.node.id, name)) {
                leader.was_rejected |=
                    leader.state.as_ref().is_some_and(|(epoch, _)| epochs.get(&key) == Some(&epoch.0));
            }
        }
    }

    /// Records the fetch offsets of a follower's Fetch that the leader has read.
    pub(crate) fn record_fetch_request(&mut self, context: &RuleContext<'_>, replica: NodeId, request: &FetchRequest) {
        for (key, part) in request.parts() {
            let Some(leader) = key.resolve(context.model).and_then(|name| self.get_mut(context.node.id, name)) else {
                continue;
            };
            let fetch_offsets = &mut leader.followers.entry(replica).or_default().fetch_offsets;

            // A Fetch with an older leader epoch is rejected, and says nothing about the follower's current log.
            if (0..leader.epoch).contains(&part.current_leader_epoch) {
                if fetch_offsets.is_none_or(|(offset, _)| offset.0 != part.fetch_offset) {
                    instrument::sometimes!("lag_check_ignored_fenced_fetch");
                }
                continue;
            }
            let offset = Offset(part.fetch_offset);
            *fetch_offsets = Some((offset, fetch_offsets.map_or(offset, |(_, highest)| highest.max(offset))));
        }
    }

    /// Updates when the follower was last caught up, and checks that the leader adds it to the ISR in time.
    pub(crate) fn check_fetch_response(
        &mut self,
        exchange: &Exchange<'_>,
        follower_id: NodeId,
        broker_epoch: i64,
        fetched: &FetchPartitions<'_>,
    ) {
        let eligible_since = exchange.model.isr_eligible_since(exchange.node, follower_id, broker_epoch);
        let is_eligible =
            eligible_since.is_some_and(|since| !exchange.clock().is_in_time(exchange.read_at, since, Duration::ZERO));
        let normal_reads =
            fetched.responses.iter().filter(|it| is_normal_read(it.data)).map(|it| (it.replica, it.requested));
        for (replica, requested) in normal_reads.chain(fetched.omitted.iter().copied()) {
            let Some(replica) = replica.filter(|replica| replica.role.since() < exchange.read_at) else { continue };
            let Some(leader) = self.get_mut(exchange.node.id, client_name(&replica.partition)) else { continue };
            let follower = leader.followers.entry(follower_id).or_default();
            let previous = follower.last_answered.replace(AnsweredFetch {
                read_at: exchange.read_at,
                offset: requested.offset,
                end: *replica.end.now(),
            });

            // As in Kafka, a follower is caught up if it fetches at the leader's log end offset. If it has only reached
            // the log end offset of its previous Fetch, it was caught up at the time of that Fetch.
            let behind_since = replica.end.holds_since(exchange.read_at, |end| *end > requested.offset);
            let caught_up_at =
                if behind_since.is_none_or(|at| !exchange.is_in_time(at, exchange.unblocked_at, Duration::ZERO)) {
                    Some(exchange.read_at)
                } else {
                    previous.filter(|fetch| requested.offset >= fetch.end).map(|fetch| fetch.read_at)
                };
            follower.caught_up_at = follower.caught_up_at.max(caught_up_at);
            leader.check_joining(exchange, replica, follower_id, &requested, is_eligible);
        }
    }

    /// Checks the ISR that a leader proposes: every added follower has caught up, and every removed follower lags.
    pub(crate) fn check_proposed_isr(
        &mut self,
        context: &RuleContext<'_>,
        partition: &TopicPartition,
        isr: &[NodeId],
    ) -> RuleResult {
        let replica = context
            .model
            .replica(context.node.id, partition)
            .or_unchecked(Guarantee::CommittedFirst, Unknown::LogContents)?;
        let leader = self
            .get_mut(context.node.id, client_name(partition))
            .or_unchecked(Guarantee::CommittedFirst, Unknown::EarlierEvent)?;
        if std::mem::replace(&mut leader.has_proposed, true) {
            // This is a retry of a proposal that has been checked already.
            return Err(Skip::NotApplicable);
        }
        let needed = offset_needed_to_join(context, replica).unwrap_or(*replica.high_watermark.now());
        for id in isr.iter().filter(|id| !replica.isr.now().contains(id)) {
            let Some((_, highest)) = leader.followers.get(id).and_then(|follower| follower.fetch_offsets) else {
                context.count_unchecked(Guarantee::CommittedFirst, Unknown::EarlierEvent);
                continue;
            };
            // A follower cannot pass a corrupt batch, so the records that were really committed must be enough.
            let needed = match context.model.committed_log(partition) {
                Some(log) if replica.damage.read_exemption(highest, context.now).is_some() => {
                    needed.min(log.committed_end.0)
                }
                _ => needed,
            };
            context.with_partition(partition).require(
                highest >= needed,
                ISR_JOIN,
                format_args!("{} fetched at offset {highest}, but must reach {needed}", HostOf(id.0)),
            );
        }

        let lag = context.limits(Guarantee::ValidAccepted)?.max_replica_lag;
        let end = *replica.end.now();
        for id in replica.isr.now().iter().filter(|id| !isr.contains(id)) {
            let Some(follower) = leader.followers.get(id) else {
                context.count_unchecked(Guarantee::ValidAccepted, Unknown::EarlierEvent);
                continue;
            };
            let is_at_log_end = follower.last_answered.is_some_and(|fetch| fetch.offset == end)
                && follower.fetch_offsets.is_some_and(|(offset, _)| offset == end);
            let caught_up_at = follower.caught_up_at.unwrap_or(Time::ZERO);

            // The leader reads its clock shortly before the event is reported.
            let seen_at = context.clock().earliest_decision(caught_up_at, SLACK);
            let was_recently_caught_up =
                follower.caught_up_at.is_some() && !context.clock().may_have_elapsed(seen_at, lag, context.now);
            context.with_partition(partition).require(
                !is_at_log_end && !was_recently_caught_up,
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

    /// Checks that the node proposes in time to remove lagging followers from the ISR.
    pub(crate) fn check_isr_shrinks(&self, context: &RuleContext<'_>) -> RuleResult {
        let lag = context.limits(Guarantee::AnsweredInTime)?.max_replica_lag;
        for (name, _) in context.node.partitions.iter() {
            let Some(replica) = context.replica(name).filter(|replica| replica.role.now().is_leader()) else {
                continue;
            };
            let Some(leader) = self.0.get(&(context.node.id, name.clone())) else { continue };
            if !leader.has_no_pending_change(replica) {
                continue;
            }

            let isr_since = replica.role.since().max(replica.isr.since());
            for id in replica.isr.now().iter().filter(|id| **id != context.node.id) {
                // A follower that has not fetched yet may have all that the leader had when the ISR or the role
                // changed.
                let fetch_offsets = leader.followers.get(id).and_then(|follower| follower.fetch_offsets);
                let initial_end = replica.end.at(isr_since + Duration::from_nanos(1)).copied();
                let Some(follower_end) = fetch_offsets.map(|(_, highest)| highest).or(initial_end) else { continue };
                let Some(behind_since) = replica.end.holds_since(isr_since, |end| *end > follower_end) else {
                    continue;
                };

                // The leader looks for lagging followers twice per lag time, but not while another change is pending.
                let detail = format_args!("{} has been behind since {}", HostOf(id.0), Seconds(behind_since.0));
                let context = context.with_partition(&replica.partition);
                if context.deadline(leader.gave_up_at, lag / 2).at > context.deadline(behind_since, lag * 3 / 2).at {
                    context.require_within(leader.gave_up_at, lag / 2, ISR_SHRINK, detail);
                } else {
                    context.require_within(behind_since, lag * 3 / 2, ISR_SHRINK, detail);
                }
            }
        }
        Ok(())
    }
}

/// Checks that a follower's fetch offsets are within its own log, because the leader will count them as replicated.
pub(crate) fn check_follower_fetch(context: &RuleContext<'_>, request: &FetchRequest) {
    for (key, part) in request.parts() {
        let replica = key.replica(context);
        let is_current = |replica: &&Replica| {
            let role = replica.role.now();
            role.epoch.0 == part.current_leader_epoch && context.model.topics.get(&key.id) == Some(&role.topic)
        };
        let Some(replica) = replica.filter(is_current) else { continue };
        context.with_partition(&replica.partition).require(
            replica.end.possibly_held(replica.role.since(), |end| end.0 >= part.fetch_offset),
            FOLLOWER_FETCH,
            format_args!("offset {}; its log ends at {}", part.fetch_offset, replica.end.now()),
        );
    }
}

/// Checks that a leader does not serve a Fetch from an earlier process of the follower's broker (KIP-903).
pub(crate) fn check_broker_epoch(exchange: &Exchange<'_>, request: &FetchRequest, fetched: &FetchPartitions<'_>) {
    let replica = NodeId(request.replica_state.replica_id);
    let epoch = request.replica_state.replica_epoch;
    let is_listed = |key: &PartitionKey| request.parts().any(|(listed, _)| listed == *key);
    let first_read = fetched.responses.iter().find(|it| is_normal_read(it.data));
    if epoch >= 0 && first_read.is_some_and(|it| is_listed(&it.key)) {
        let since =
            exchange.model.broker_epoch_outdated_since(exchange.node, replica, epoch).unwrap_or(exchange.read_at);
        exchange.require(
            exchange.clock().is_in_time(exchange.read_at, since, Duration::ZERO),
            FOLLOWER_BROKER_EPOCH,
            format_args!(
                "broker epoch {epoch} from {}; a newer epoch has been known since {}",
                HostOf(replica.0),
                Seconds(since.0)
            ),
        );
    }
}
