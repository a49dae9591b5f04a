//! Applies each record of `__consumer_offsets` to the model, and checks the records of consumer groups (KIP-848).

use bytes::Buf;
use collections::SortedSet;
use history::Seconds;
use protocol::messages::{
    ConsumerGroupCurrentMemberAssignmentValue, ConsumerGroupHeartbeatRequest,
    ConsumerGroupMemberMetadataValue as Subscription, ConsumerGroupMetadataValue,
    ConsumerGroupTargetAssignmentMemberValue, ConsumerGroupTargetAssignmentMetadataValue, GroupMetadataValue,
    JoinGroupRequest, LeaveGroupRequest, OffsetCommitValue, ShareGroupMetadataValue,
};
use protocol::run_time::Time;
use protocol::{Str, TopicPartition};

use crate::checks::groups::classic::ClassicGroups;
use crate::checks::groups::consumer::owned_partitions;
use crate::checks::groups::state::{Assignment, Commit, Group, Groups, Member, Partition, displayable};
use crate::disk::coordinator_log::LogRecord;
use crate::display::{BracedList, ValueOr};
use crate::model::coordinators::codes::key_type;
use crate::model::node::client_topic;
use crate::model::node::limits::millis;
use crate::model::partition::lineage::LogView;
use crate::protocol_rule::context::{Guarantee, RuleContext, rules};
use crate::protocol_rule::coordinator_write::{CoordinatorWrite, RecordKey, read_string};
use crate::protocol_rule::name::Name;
use crate::protocol_rule::skip::{OrSkip, RuleResult, Skip, Unknown, stored_value};

rules! {
    /// Each group metadata record must raise the group epoch by one.
    GROUP_EPOCH = "epoch-steps/group-epoch", "a consumer group's epoch did not increase by exactly one", tags: [Group];
    /// Applies to consumer groups. Checks the target assignment.
    TARGET_TWO_OWNERS = "responses-match-state/target-two-owners",
        "a target assignment gives the same partition to two members", tags: [Outside];
    /// Applies to consumer groups. Checks the target assignment.
    TARGET_UNBALANCED = "responses-match-state/target-unbalanced",
        "a target assignment is unbalanced among members with the same subscription";
    /// Applies to consumer groups (KIP-848).
    MEMBER_EPOCH = "epoch-steps/member-epoch",
        "a member epoch decreased or exceeded the target assignment epoch", tags: [Member, Outside];
    /// The previous owner must release the partition first.
    PARTITION_STILL_OWNED = "committed-first/partition-still-owned",
        "a member was assigned a partition that another member still owns", tags: [Member, Outside];
    /// Applies to consumer groups. Checks a member's assignment.
    UNSUBSCRIBED_TOPIC = "responses-match-state/unsubscribed-topic",
        "a member was assigned a topic that it does not subscribe to", tags: [Member];
    /// The member must first send a heartbeat that no longer lists the partition as owned.
    REVOCATION = "committed-first/revocation",
        "a group coordinator released a partition before its owner had revoked it", tags: [Member];
    /// Applies to consumer groups (KIP-848).
    CONSUMER_MEMBER_REMOVED = "valid-accepted/consumer-member-removed",
        "a consumer group member was evicted before its session or rebalance timeout", tags: [Group];
    /// The group epoch must rise when a member subscribes to different topics or drops its regular expression.
    SUBSCRIPTION_CHANGE = "epoch-steps/subscription-change",
        "the group epoch did not increase when a member changed its subscription", tags: [Group];
}

/// The epoch of a new consumer group. No record stores this epoch.
const INITIAL_GROUP_EPOCH: i32 = 1;

/// The types of the `__consumer_offsets` records that the rules follow. Each comment names Kafka's key schema.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum RecordType {
    /// OffsetCommitKey, or LegacyOffsetCommitKey.
    OffsetCommit,
    /// GroupMetadataKey.
    ClassicGroup,
    /// ConsumerGroupMetadataKey.
    GroupEpoch,
    /// ConsumerGroupMemberMetadataKey.
    Subscription,
    /// ConsumerGroupTargetAssignmentMetadataKey.
    TargetAssignmentEpoch,
    /// ConsumerGroupTargetAssignmentMemberKey.
    TargetAssignment,
    /// ConsumerGroupCurrentMemberAssignmentKey.
    CurrentAssignment,
    /// ShareGroupMetadataKey.
    ShareGroupEpoch,
}

impl RecordType {
    /// Converts the number at the start of a record key. `None` for a type that the rules ignore.
    const fn from_id(id: i16) -> Option<Self> {
        Some(match id {
            key_type::LEGACY_OFFSET_COMMIT | key_type::OFFSET_COMMIT => Self::OffsetCommit,
            key_type::GROUP_METADATA => Self::ClassicGroup,
            key_type::CONSUMER_GROUP_METADATA => Self::GroupEpoch,
            key_type::MEMBER_METADATA => Self::Subscription,
            key_type::TARGET_ASSIGNMENT_METADATA => Self::TargetAssignmentEpoch,
            key_type::TARGET_ASSIGNMENT_MEMBER => Self::TargetAssignment,
            key_type::CURRENT_MEMBER_ASSIGNMENT => Self::CurrentAssignment,
            key_type::SHARE_GROUP_METADATA => Self::ShareGroupEpoch,
            _ => return None,
        })
    }

    pub(crate) fn is_type_of(self, record: &LogRecord) -> bool {
        record.key.first_chunk().and_then(|id| Self::from_id(i16::from_be_bytes(*id))) == Some(self)
    }
}

/// The size of one member's target assignment, for the rule that the assignment is balanced.
struct TargetSize<'a> {
    subscription: &'a Subscription,
    partition_count: usize,
    /// Whether the coordinator has certainly loaded the member's records.
    is_loaded: bool,
}

impl Groups {
    /// Checks a record and adds it to the model. `changes_protocol` says that the record's batch upgrades or downgrades
    /// a group. Such a batch rewrites the whole group, so most rules do not apply to it.
    pub(crate) fn apply_record(
        &mut self,
        write: &CoordinatorWrite<'_>,
        changes_protocol: bool,
        classic: &mut ClassicGroups,
    ) -> RuleResult {
        let RecordKey { record_type: kind, name, rest: mut key } = write.key()?;
        let group = self.0.entry(name.clone()).or_insert_with(|| Group::new(write.partition.clone()));
        let context = write.context.map(|context| context.with_name(Name::Group(&name)));
        let CoordinatorWrite { view, stamp, .. } = *write;
        let Some(record_type) = RecordType::from_id(kind) else { return Ok(()) };

        match record_type {
            RecordType::OffsetCommit => {
                let topic = read_string(&mut key).or_undecodable()?;
                let partition = TopicPartition::new(topic, key.try_get_i32().ok().or_undecodable()?);
                let producer = write.record.producer;
                let commit = write.value().map(|value: OffsetCommitValue| Commit {
                    offset: value.offset,
                    topic: value.topic_id,
                    producer,
                });
                group.offsets.entry(partition).or_default().push(stamp, commit);
            }
            RecordType::ClassicGroup => {
                let new: Option<GroupMetadataValue> = write.value();
                if let Some(context) = context {
                    let checked = if changes_protocol { None } else { new.as_ref() };
                    context.count_if_unchecked(classic.check_group_record(&context, &name, group, view, checked));
                }
                group.classic.push(stamp, new);
            }
            RecordType::GroupEpoch => {
                let new = write.value().map(|value: ConsumerGroupMetadataValue| value.epoch);
                if let (Some(context), Some(new)) = (context, new) {
                    context.count_if_unchecked(group.check_group_epoch(&context, view, new));
                }
                group.epoch.push(stamp, new);
            }
            RecordType::TargetAssignmentEpoch => {
                let new = write.value().map(|value: ConsumerGroupTargetAssignmentMetadataValue| value.assignment_epoch);
                if let Some(context) = context
                    && new.is_some()
                    && !changes_protocol
                {
                    context.count_if_unchecked(group.check_target_assignment(&context, view));
                }
                group.target_epoch.push(stamp, new);
            }
            RecordType::Subscription | RecordType::TargetAssignment | RecordType::CurrentAssignment => {
                // A member's record is the first sign of a new consumer group. An upgraded classic group is different:
                // its first epoch is its generation, and has a record.
                let has_no_epoch = matches!(group.epoch.newest_state(view), Some(None));
                if !changes_protocol && write.record.value.is_some() && has_no_epoch {
                    group.epoch.push(stamp, Some(INITIAL_GROUP_EPOCH));
                }

                let id = read_string(&mut key).or_undecodable()?;
                let context =
                    if changes_protocol { None } else { context.map(|context| context.with_name(Name::Member(&id))) };
                let write = &CoordinatorWrite { context, ..*write };
                match record_type {
                    RecordType::Subscription => group.apply_subscription(write, &id),
                    RecordType::TargetAssignment => group.apply_target_assignment(write, &id),
                    _ => group.apply_current_assignment(write, &name, &id),
                }
            }
            RecordType::ShareGroupEpoch => {
                let new = write.value().map(|value: ShareGroupMetadataValue| value.epoch);
                group.share_epochs.push((stamp, new));
            }
        }
        Ok(())
    }
}

impl Group {
    fn apply_subscription(&mut self, write: &CoordinatorWrite<'_>, id: &Str) {
        let member = self.members.entry(id.clone()).or_default();
        let new = write.value();
        if let (Some(context), Some(new)) = (write.context, &new)
            && let Some((_, old)) = context
                .count_if_unchecked(stored_value(Guarantee::EpochSteps, member.subscription.newest_state(write.view)))
        {
            check_subscription(&context, old, new, write.has_group_epoch);
        }
        member.subscription.push(write.stamp, new);
    }

    fn apply_target_assignment(&mut self, write: &CoordinatorWrite<'_>, id: &Str) {
        let target = write.value().map(|value: ConsumerGroupTargetAssignmentMemberValue| {
            let topics = value.topic_partitions.iter();
            topics.flat_map(|it| it.partitions.iter().map(|number| (it.topic_id, *number))).collect()
        });
        self.members.entry(id.clone()).or_default().target.push(write.stamp, target);
    }

    fn apply_current_assignment(&mut self, write: &CoordinatorWrite<'_>, name: &Str, id: &Str) {
        let CoordinatorWrite { view, stamp, .. } = *write;
        self.members.entry(id.clone()).or_default();
        let new = write.value().map(|value: ConsumerGroupCurrentMemberAssignmentValue| Assignment::from_record(&value));

        // The tombstone of a member's assignment removes the member from the group.
        if let Some(context) = write.context {
            match &new {
                Some(new) => context.count_if_unchecked(self.check_assignment(&context, view, (name, id), new)),
                None => context.count_if_unchecked(self.check_removal(&context, view, (name, id))),
            };
        }

        for (partition, _) in new.iter().flat_map(Assignment::owned) {
            let owners = self.owners.entry(*partition).or_default();
            if owners.newest_value(view) != Some(id) {
                owners.push(stamp, Some(id.clone()));
            }
        }
        self.members.entry(id.clone()).or_default().assignment.push(stamp, new);
    }

    /// Checks that a new group epoch is the previous epoch plus one.
    fn check_group_epoch(&self, context: &RuleContext<'_>, view: LogView<'_>, new: i32) -> RuleResult {
        let (_, old) = stored_value(Guarantee::EpochSteps, self.epoch.newest_state(view))?;
        let exemption = if new <= *old { self.epoch.compaction_loss_reason(view, |_| true) } else { None };
        context.require_unless(new == old + 1, exemption, GROUP_EPOCH, format_args!("changed from {old} to {new}"));
        Ok(())
    }

    /// Checks that the members' latest target assignments are disjoint and balanced.
    ///
    /// A coordinator ignores a member whose records were lost, but the model still has that member. So a violation is
    /// exempted if it disappears without such members.
    fn check_target_assignment(&self, context: &RuleContext<'_>, view: LogView<'_>) -> RuleResult {
        let mut all_partitions = SortedSet::<Partition>::new();
        let mut partitions_of_loaded_members = SortedSet::new();
        let mut first_loss_reason = None;
        let mut sizes = Vec::new();
        for (id, member) in &self.members {
            let subscription = member
                .subscription
                .newest_state(view)
                .or_unchecked(Guarantee::ResponsesMatchState, Unknown::LogContents)?;
            let Some((_, subscription)) = subscription else { continue };
            let target = member
                .target
                .newest_state(view)
                .or_unchecked(Guarantee::ResponsesMatchState, Unknown::LogContents)?
                .map(|(_, target)| target);
            let partitions = || target.into_iter().flatten().copied();
            let duplicate = partitions().find(|partition| !all_partitions.insert(*partition));
            all_partitions.extend(partitions());

            let loss_reason = self.member_loss_reason(context, view, member);
            first_loss_reason = first_loss_reason.or(loss_reason);
            let is_explained_by_loss =
                loss_reason.is_some() || partitions().all(|partition| partitions_of_loaded_members.insert(partition));
            context.with_name(Name::Member(id)).require_unless(
                duplicate.is_none(),
                if is_explained_by_loss { first_loss_reason } else { None },
                TARGET_TWO_OWNERS,
                format_args!("{}", ValueOr(duplicate.map(displayable), "none")),
            );
            let partition_count = target.map_or(0, SortedSet::len);
            sizes.push(TargetSize { subscription, partition_count, is_loaded: loss_reason.is_none() });
        }

        // The `range` assignor may give the same member one extra partition of each topic.
        let topics = all_partitions.iter().map(|(topic, _)| topic).collect::<SortedSet<_>>().len();
        let counts = || sizes.iter().map(|size| size.partition_count);
        let (least, most) = counts().min().zip(counts().max()).or_not_applicable()?;
        let loaded_counts = || sizes.iter().filter(|size| size.is_loaded).map(|size| size.partition_count);
        let are_loaded_members_balanced =
            loaded_counts().max().unwrap_or(0) - loaded_counts().min().unwrap_or(0) <= topics;
        let first = sizes[0].subscription;
        let do_subscriptions_differ = sizes.iter().any(|size| {
            size.subscription.subscribed_topic_names != first.subscribed_topic_names
                || size.subscription.subscribed_topic_regex != first.subscribed_topic_regex
        });
        context.require_unless(
            most - least <= topics || do_subscriptions_differ,
            if are_loaded_members_balanced { first_loss_reason } else { None },
            TARGET_UNBALANCED,
            format_args!("members get between {least} and {most} partitions of {topics} topics"),
        );
        Ok(())
    }

    /// Checks a member's new current assignment against its previous one. `ids` are the group id and the member id.
    fn check_assignment(
        &self,
        context: &RuleContext<'_>,
        view: LogView<'_>,
        ids: (&Str, &Str),
        new: &Assignment,
    ) -> RuleResult {
        let (name, id) = ids;
        let member = &self.members[id];
        let old = member
            .assignment
            .newest_state(view)
            .or_unchecked(Guarantee::EpochSteps, Unknown::LogContents)?
            .map(|(_, old)| old);
        let (_, subscription) = stored_value(Guarantee::EpochSteps, member.subscription.newest_state(view))?;
        let detail = format_args!("{new} after {}", ValueOr(old, "no assignment"));

        // The member epoch must not decrease, or pass the epoch of the target assignment.
        let target_epoch =
            self.target_epoch.newest_state(view).or_unchecked(Guarantee::EpochSteps, Unknown::LogContents)?;
        let target_epoch = target_epoch.map_or(INITIAL_GROUP_EPOCH, |(_, epoch)| *epoch);
        let does_not_decrease = new.epoch <= 0 || old.is_none_or(|old| old.epoch <= new.epoch);
        let exemption =
            if new.epoch <= target_epoch { member.assignment.compaction_loss_reason(view, |_| true) } else { None };
        context.require_unless(does_not_decrease && new.epoch <= target_epoch, exemption, MEMBER_EPOCH, detail);

        // Each added partition must have no other owner, and must belong to a subscribed topic.
        let has_regex = subscribes_by_regex(subscription);
        for partition in new.assigned.keys().filter(|partition| old.is_none_or(|old| !old.owns(partition))) {
            let owner =
                self.owners.get(partition).and_then(|owners| owners.newest_value(view)).filter(|owner| *owner != id);
            let owns =
                |owner: &&Str| self.members[*owner].assignment.newest_value(view).is_some_and(|it| it.owns(partition));
            let owner = owner.filter(owns);
            let exemption = owner.and_then(|owner| self.assignment_loss_reason(context, &self.members[owner]));
            context.require_unless(
                owner.is_none(),
                exemption,
                PARTITION_STILL_OWNED,
                format_args!("{} of {}", displayable(*partition), ValueOr(owner, "nobody")),
            );
            // In member epoch 0, a restarted static member takes over its old partitions whatever it now subscribes to.
            let topic = if !has_regex && new.epoch > 0 { context.model.topics.get(&partition.0) } else { None };
            let is_subscribed =
                topic.is_none_or(|topic| subscription.subscribed_topic_names.contains(&client_topic(topic)));
            context.require(is_subscribed, UNSUBSCRIBED_TOPIC, detail);
        }

        // A partition may be taken away only after a heartbeat of the member has stopped listing it as owned.
        if new.epoch >= 0 && subscription.classic_member_metadata.is_none() {
            for (partition, _) in old.or_not_applicable()?.owned().filter(|(partition, _)| !new.owns(partition)) {
                let mut requests = context.node.waiting_requests.requests_for::<ConsumerGroupHeartbeatRequest>(name);
                let is_released = requests.any(|request| {
                    // In version 0, a restarted static member sends no member id.
                    let is_from_member = request.member_id == *id || request.member_id.is_empty();
                    is_from_member && owned_partitions(request).is_some_and(|owned| !owned.contains(partition))
                });
                context.require(is_released, REVOCATION, detail);
            }
        }
        Ok(())
    }

    /// Checks that a member is removed only on request, or after its session timeout or rebalance timeout.
    fn check_removal(&self, context: &RuleContext<'_>, view: LogView<'_>, (name, id): (&Str, &Str)) -> RuleResult {
        let Member { subscription, assignment, heartbeat_times, .. } = &self.members[id];
        let loss_reason = subscription
            .compaction_loss_reason(view, |_| true)
            .or(self.assignment_loss_reason(context, &self.members[id]));
        let (_, subscription) = stored_value(Guarantee::ValidAccepted, subscription.newest_state(view))?;
        if subscription.classic_member_metadata.is_some() {
            return Err(Skip::NotApplicable);
        }
        let (stamp, old) = stored_value(Guarantee::ValidAccepted, assignment.newest_state(view))?;

        // The member may be leaving (a negative epoch), or a static member with the same instance id may be joining.
        let waiting = &context.node.waiting_requests;
        let has_leave_or_rejoin =
            waiting.requests_for::<ConsumerGroupHeartbeatRequest>(name).any(|request| match request.member_epoch {
                0 => request.instance_id.is_some() && request.instance_id == subscription.instance_id,
                epoch => epoch < 0 && request.member_id == *id,
            });
        let is_replaced = waiting.requests_for::<JoinGroupRequest>(name).any(|request| {
            request.group_instance_id.is_some() && request.group_instance_id == subscription.instance_id
        });
        if has_leave_or_rejoin || is_replaced || waiting.requests_for::<LeaveGroupRequest>(name).next().is_some() {
            return Err(Skip::NotApplicable);
        }

        // Otherwise the member was evicted. A new coordinator restarts all sessions.
        let renewed_at = heartbeat_times.get(&context.node.id).map_or(Time::ZERO, |times| times.renewed_at);
        let leads_since = context.replica(&self.state_partition).and_then(|replica| replica.leader_since());
        let renewed_at =
            renewed_at.max(leads_since.or_unchecked(Guarantee::ValidAccepted, Unknown::StateChangedDuringRequest)?);
        let missed_revocation =
            !old.revoking.is_empty() && context.may_have_expired(stamp.at, millis(subscription.rebalance_timeout_ms));
        let session_timeout = context.limits(Guarantee::ValidAccepted)?.consumer_session_timeout;
        context.with_timeline_time(renewed_at).require_unless(
            missed_revocation || context.may_have_expired(renewed_at, session_timeout),
            loss_reason,
            CONSUMER_MEMBER_REMOVED,
            format_args!("the session was renewed at {}", Seconds(renewed_at.0)),
        );
        Ok(())
    }
}

fn subscribes_by_regex(subscription: &Subscription) -> bool {
    subscription.subscribed_topic_regex.as_ref().is_some_and(|regex| !regex.is_empty())
}

/// Checks that the batch which changes a subscription also raises the group epoch. A new regular expression does not
/// count as a change, because the coordinator may raise the epoch only once it has resolved the expression.
fn check_subscription(context: &RuleContext<'_>, old: &Subscription, new: &Subscription, has_group_epoch: bool) {
    let before = &old.subscribed_topic_names;
    let after = &new.subscribed_topic_names;
    let has_changed = before != after || subscribes_by_regex(old) && !subscribes_by_regex(new);
    context.require(
        has_group_epoch || !has_changed,
        SUBSCRIPTION_CHANGE,
        format_args!(
            "the subscription became {} in the same epoch; it was {} with the regex `{}`",
            BracedList(after),
            BracedList(before),
            old.subscribed_topic_regex.as_deref().unwrap_or_default()
        ),
    );
}
