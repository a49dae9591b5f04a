//! Passes each fact, message and `__share_group_state` record to the share group rules that need it.

use std::sync::Arc;

use history_checks::Tally;
use protocol::{ApiKey, Decoder, Offset, TopicPartition};
use runtime::{Fact, ShareStep, WireMessage};

use crate::checks::share_groups::context::{EventContext, PartitionContext};
use crate::checks::share_groups::deliveries::{self, Acquired};
use crate::checks::share_groups::drains::{self, FinalState};
use crate::checks::share_groups::losses::StatePart;
use crate::checks::share_groups::partitions::{SharePartitions, TrackedPartition};
use crate::checks::share_groups::spans::OffsetRangeMap;
use crate::checks::share_groups::state::{LeaderState, SharePartitionKey};
use crate::checks::share_groups::{coordinator, progress};
use crate::event::MessageTimes;
use crate::protocol_rule::context::Guarantee;
use crate::protocol_rule::coordinator_write::{CoordinatorWrite, RecordKey};
use crate::protocol_rule::exchange::Exchange;
use crate::protocol_rule::skip::{OrSkip, RuleResult, Skip, Unknown};

impl SharePartitions {
    /// Whether the share group rules need this fact: a share-partition event, or a share group request or response as
    /// the broker sees it.
    pub fn needs_fact(fact: &Fact) -> bool {
        use ApiKey::*;
        let api = match fact {
            Fact::MessageRead(message) if !message.frame.is_answer => message.frame.api,
            Fact::MessageWritten(message) if message.frame.is_answer => message.frame.api,
            _ => return matches!(fact, Fact::Share { .. }),
        };
        matches!(api, ShareFetch | ShareAcknowledge | AlterShareGroupOffsets | DescribeShareGroupOffsets)
            || matches!(api, InitializeShareGroupState | ReadShareGroupState | WriteShareGroupState)
            || api == DeleteShareGroupState
    }

    /// Checks a fact for which [`Self::needs_fact`] is true.
    pub fn observe_fact(&mut self, event: EventContext<'_>, fact: &Fact) -> RuleResult {
        match fact {
            Fact::Share { group, topic_id, partition, step: share_step } => {
                self.observe_leader_event(event, &SharePartitionKey::new(group, *topic_id, *partition), share_step)
            }
            Fact::MessageRead(request) => match request.frame.api {
                ApiKey::ShareFetch | ApiKey::ShareAcknowledge => self.observe_member_request(event, request),
                _ => self.observe_coordinator_request(event, request),
            },
            Fact::MessageWritten(response) => self.observe_response(event, response),
            _ => Err(Skip::NotApplicable),
        }
    }

    /// Checks a record that a share coordinator appends to `__share_group_state`.
    pub(crate) fn observe_state_record(&mut self, event: EventContext<'_>, write: &CoordinatorWrite<'_>) -> RuleResult {
        let RecordKey { record_type: kind, name, rest } = write.key()?;
        let mut rest = Decoder::from(rest);
        let key = SharePartitionKey::new(&name, rest.uuid().ok().or_undecodable()?, rest.i32().ok().or_undecodable()?);
        let TrackedPartition { share, records } = self.0.entry(key.clone()).or_default();
        records.state_partition = Some(write.partition.clone());
        for part in coordinator::check_state_record(&PartitionContext::new(event, &key, records), share, kind, write)? {
            records.add(write.stamp, part);
        }
        Ok(())
    }

    /// Checks that the leader of the `__share_group_state` partition `home` has kept the snapshots that are still
    /// needed, after it advanced its log start offset to `start`.
    pub(crate) fn observe_pruning(
        &mut self,
        event: EventContext<'_>,
        home: &TopicPartition,
        start: Offset,
    ) -> RuleResult {
        let rule_context = event.rule_context.or_not_applicable()?;
        let replica =
            rule_context.replica(home).filter(|replica| replica.role.now().is_leader()).or_not_applicable()?;
        let (_, view) = rule_context.log_of(Guarantee::ShareReplay, replica)?;

        for (key, TrackedPartition { share, records }) in &mut self.0 {
            if records.state_partition.as_ref() == Some(home)
                && let Some(snapshot) = rule_context.count_if_unchecked(coordinator::check_pruning(
                    &PartitionContext::new(event, key, records),
                    share,
                    view,
                    start,
                ))
            {
                records.add(snapshot, StatePart::Whole);
            }
        }
        Ok(())
    }

    /// Checks that this broker has released the records of ended share sessions in time.
    pub(crate) fn check_deadlines(&mut self, event: EventContext<'_>) {
        for (key, TrackedPartition { share, records }) in &mut self.0 {
            let context = PartitionContext::new(event, key, records);
            if let Some(leader) = share.leaders.get_mut(event.host) {
                progress::check_releases(&context, leader);
            }
        }
    }

    /// Checks at the end of the run that each workload's share group has finished all its records.
    pub fn finish(&self, end: FinalState<'_>, tally: &mut Tally) {
        for drain in &end.run.history.queues.drains {
            let shares = Vec::from_iter(self.0.iter().filter(|(key, _)| key.group.as_str() == drain.group));
            drains::check_drain(end, drain, &shares, tally);
        }
    }

    /// Applies an event of a partition leader to the model, and checks the event if it is a delivery.
    fn observe_leader_event(
        &mut self,
        event: EventContext<'_>,
        key: &SharePartitionKey,
        share_step: &ShareStep,
    ) -> RuleResult {
        let (context, share) = self.context_and_state(event, key);
        if let ShareStep::Loaded { leader_epoch, state_epoch, start } = *share_step {
            share.leaders.remove(event.host);
            let known = share.epoch_histories.iter_mut().rfind(|(id, _)| id.state_epoch == state_epoch);
            let (id, epoch_history) = known.or_unchecked(Guarantee::ShareReplay, Unknown::EarlierEvent)?;
            epoch_history.loaded_start = epoch_history.loaded_start.max(start.0);
            share.leaders.insert(Arc::clone(event.host), LeaderState::new(*id, leader_epoch, start.0, event.now));
        }

        let Some((leader, epoch_history)) = share.leader_on(event.host) else {
            let is_delivery = matches!(share_step, ShareStep::Acquired { .. });
            return Err(if is_delivery {
                Skip::Unchecked(Guarantee::ShareDone, Unknown::EarlierEvent)
            } else {
                Skip::NotApplicable
            });
        };

        match share_step {
            ShareStep::Acquired { member, offsets, delivery_count, limits } => {
                let offsets = offsets.start.0..offsets.end.0;
                let acquired = Acquired { member, offsets, count: *delivery_count, limits: *limits };
                deliveries::observe_acquisition(&context, leader, epoch_history, &acquired);
            }
            ShareStep::SessionEnded { member } => progress::observe_session_end(&context, leader, member),
            ShareStep::WriteBegan { offsets } => {
                leader.writes_in_progress += 1;
                for range in offsets {
                    leader.unreleased.remove(range.start.0..range.end.0);
                    leader.offsets_being_written.set(range.start.0..range.end.0, ());
                }
            }
            ShareStep::WriteEnded { .. } => {
                leader.writes_in_progress = leader.writes_in_progress.saturating_sub(1);
                leader.offsets_being_written = OffsetRangeMap::default();
            }
            ShareStep::Dropped => leader.is_dropped = true,
            ShareStep::Loaded { .. } => {}
        }
        Ok(())
    }

    fn observe_response(&mut self, event: EventContext<'_>, response: &WireMessage) -> RuleResult {
        let request = response.request.as_deref().or_not_applicable()?;
        let read_at = request.read_at().or_not_applicable()?;
        let event = EventContext {
            rule_context: event.rule_context.map(|rule_context| rule_context.with_request(request)),
            ..event
        };
        match request.frame.api {
            ApiKey::ShareFetch => {
                self.observe_fetch_response(event, request, response.decode().or_undecodable()?, read_at)
            }
            ApiKey::ShareAcknowledge => self.observe_acknowledge_response(event, request, response),
            _ => {
                let rule_context = event
                    .rule_context
                    .filter(|rule_context| rule_context.node.started_at <= read_at)
                    .or_not_applicable()?;
                self.observe_coordinator_response(
                    event,
                    &Exchange { context: rule_context, request, response, read_at, unblocked_at: read_at },
                )
            }
        }
    }
}
