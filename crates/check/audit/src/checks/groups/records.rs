//! Takes the records of groups, and checks what a coordinator may write for a consumer group (KIP-848).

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

use crate::checks::groups::classic::Classic;
use crate::checks::groups::consumer::reported;
use crate::checks::groups::state::{Assignment, Commit, Group, Groups, Member, Partition, key};
use crate::checks::requests::judge::{Guarantee, Judge, rules};
use crate::checks::requests::ruling::{OrSkip, Ruling, Skip, Unknown, stored};
use crate::checks::requests::write::{RecordKey, Write, text};
use crate::model::node::client_topic;
use crate::model::node::limits::millis;
use crate::model::partition::lineage::View;
use crate::words::{Listed, Or};

rules! {
    /// Each group metadata record must raise the group epoch by one.
    GROUP_EPOCH = "epoch-steps/group-epoch", "a consumer group's epoch did not increase by exactly one", tags: [Group];
    /// Applies to consumer groups. Checks the target assignment.
    TARGET_TWO_OWNERS = "responses-match-state/target-two-owners",
        "a target assignment gives the same partition to two members";
    /// Applies to consumer groups. Checks the target assignment.
    TARGET_UNBALANCED = "responses-match-state/target-unbalanced",
        "a target assignment is unbalanced among members with the same subscription";
    /// Applies to consumer groups (KIP-848).
    MEMBER_EPOCH = "epoch-steps/member-epoch",
        "a member epoch decreased or exceeded the target assignment epoch", tags: [Member];
    /// The previous owner must release the partition first.
    PARTITION_STILL_OWNED = "committed-first/partition-still-owned",
        "a member was assigned a partition that another member still owns", tags: [Member];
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

impl Groups {
    /// `converts` says that the batch of the record changes the protocol of a group.
    pub fn write(&mut self, write: &Write<'_>, converts: bool, classic: &mut Classic) -> Ruling {
        let RecordKey { kind, name, rest: mut key } = write.key()?;
        let group = self.0.entry(name.clone()).or_insert_with(|| Group::new(write.home.clone()));
        let judge = write.judge.map(|judge| judge.about("group", &name));
        let Write { view, stamp, .. } = *write;
        match kind {
            0 | 1 => {
                let partition =
                    TopicPartition::new(text(&mut key).or_undecoded()?, key.try_get_i32().ok().or_undecoded()?);
                let producer = write.record.producer;
                let commit = write.value().map(|value: OffsetCommitValue| Commit {
                    offset: value.offset,
                    topic: value.topic_id,
                    producer,
                });
                group.offsets.entry(partition).or_default().push(stamp, commit);
            }
            2 => {
                let new: Option<GroupMetadataValue> = write.value();
                if let Some(judge) = judge {
                    judge.count(classic.written(
                        &judge,
                        &name,
                        group,
                        view,
                        if converts { None } else { new.as_ref() },
                    ));
                }
                group.classic.push(stamp, new);
            }
            3 => {
                let new = write.value().map(|value: ConsumerGroupMetadataValue| value.epoch);
                if let (Some(judge), Some(new)) = (judge, new)
                    && let Some((_, old)) = judge.count(stored(Guarantee::Step, group.epoch.newest(view)))
                {
                    let exemption = if new <= *old { group.epoch.why_gone(view, |_| true) } else { None };
                    judge.require_unless(
                        new == old + 1,
                        exemption,
                        GROUP_EPOCH,
                        format_args!("changed from {old} to {new}"),
                    );
                }
                group.epoch.push(stamp, new);
            }
            6 => {
                let new = write.value().map(|value: ConsumerGroupTargetAssignmentMetadataValue| value.assignment_epoch);
                if let Some(judge) = judge
                    && new.is_some()
                    && !converts
                {
                    judge.count(group.check_target(&judge, view));
                }
                group.target_epoch.push(stamp, new);
            }
            5 | 7 | 8 => {
                // The first epoch of a new group has no record. One that was classic begins with its generation.
                if !converts && write.record.value.is_some() && matches!(group.epoch.newest(view), Some(None)) {
                    group.epoch.push(stamp, Some(1));
                }
                let id = text(&mut key).or_undecoded()?;
                let judge = if converts { None } else { judge.map(|judge| judge.about("member", &id)) };
                group.write_member(&Write { judge, ..*write }, kind, (&name, &id));
            }
            11 => group.share_epochs.push((stamp, write.value().map(|value: ShareGroupMetadataValue| value.epoch))),
            _ => {}
        }
        Ok(())
    }
}

impl Group {
    fn write_member(&mut self, write: &Write<'_>, kind: i16, (name, id): (&Str, &Str)) {
        let Write { view, stamp, .. } = *write;
        let member = self.members.entry(id.clone()).or_default();
        if kind == 5 {
            let new = write.value();
            if let (Some(judge), Some(new)) = (write.judge, &new)
                && let Some((_, old)) = judge.count(stored(Guarantee::Step, member.subscription.newest(view)))
            {
                check_subscription(&judge, old, new, write.has_group_epoch);
            }
            return member.subscription.push(stamp, new);
        }
        if kind == 7 {
            let target = write.value().map(|value: ConsumerGroupTargetAssignmentMemberValue| {
                let topics = value.topic_partitions.iter();
                topics.flat_map(|it| it.partitions.iter().map(|number| (it.topic_id, *number))).collect()
            });
            return member.target.push(stamp, target);
        }
        let new = write.value().map(|value: ConsumerGroupCurrentMemberAssignmentValue| Assignment::of(&value));
        match (write.judge, &new) {
            (Some(judge), Some(new)) => _ = judge.count(self.check_assignment(&judge, view, (name, id), new)),
            (Some(judge), None) => _ = judge.count(self.check_removal(&judge, view, (name, id))),
            (None, _) => {}
        }
        for (partition, _) in new.iter().flat_map(Assignment::owned) {
            let owners = self.owners.entry(*partition).or_default();
            if owners.value(view) != Some(id) {
                owners.push(stamp, Some(id.clone()));
            }
        }
        self.members.entry(id.clone()).or_default().assignment.push(stamp, new);
    }

    /// Checks the target assignment that the records so far make.
    fn check_target(&self, judge: &Judge<'_>, view: View<'_>) -> Ruling {
        let mut all = SortedSet::<Partition>::new();
        let mut shares = Vec::new();
        // The partitions of the members that the coordinator must know, and why it may not know the others.
        let mut certain = SortedSet::new();
        let mut why = None;
        for (id, member) in &self.members {
            let subscription = member.subscription.newest(view).or_unchecked(Guarantee::State, Unknown::Log)?;
            let Some((_, subscription)) = subscription else { continue };
            let target =
                member.target.newest(view).or_unchecked(Guarantee::State, Unknown::Log)?.map(|(_, target)| target);
            let partitions = || target.into_iter().flatten().copied();
            let twice = partitions().find(|partition| !all.insert(*partition));
            all.extend(partitions());
            let unknown = self.why_unknown(judge, view, member);
            why = why.or(unknown);
            let is_explained = unknown.is_some() || partitions().all(|partition| certain.insert(partition));
            let exemption = if is_explained { why } else { None };
            let judge = judge.about("member", id);
            judge.require_unless(
                twice.is_none(),
                exemption,
                TARGET_TWO_OWNERS,
                format_args!("{}", Or(twice.map(key), "none")),
            );
            let topics = (&subscription.subscribed_topic_names, &subscription.subscribed_topic_regex);
            shares.push((topics, target.map_or(0, SortedSet::len), unknown.is_none()));
        }
        // The assignor `range` may give the same members one more partition of each topic.
        let topics = all.iter().map(|(topic, _)| topic).collect::<SortedSet<_>>().len();
        let sizes = || shares.iter().map(|(_, size, _)| *size);
        let (least, most) = sizes().min().zip(sizes().max()).or_no_item()?;
        let known = || shares.iter().filter(|(.., is_known)| *is_known).map(|(_, size, _)| *size);
        let are_known_balanced = known().max().unwrap_or(0) - known().min().unwrap_or(0) <= topics;
        judge.require_unless(
            most - least <= topics || shares.iter().any(|(subscription, ..)| *subscription != shares[0].0),
            if are_known_balanced { why } else { None },
            TARGET_UNBALANCED,
            format_args!("members get between {least} and {most} partitions of {topics} topics"),
        );
        Ok(())
    }

    fn check_assignment(&self, judge: &Judge<'_>, view: View<'_>, ids: (&Str, &Str), new: &Assignment) -> Ruling {
        let (name, id) = ids;
        let member = &self.members[id];
        let old = member.assignment.newest(view).or_unchecked(Guarantee::Step, Unknown::Log)?.map(|(_, old)| old);
        let (_, subscription) = stored(Guarantee::Step, member.subscription.newest(view))?;
        let detail = format_args!("{new} after {}", Or(old, "no assignment"));
        // A group begins in the epoch 1, which has no record.
        let target_epoch =
            self.target_epoch.newest(view).or_unchecked(Guarantee::Step, Unknown::Log)?.map_or(1, |(_, epoch)| *epoch);
        let rises = new.epoch <= 0 || old.is_none_or(|old| old.epoch <= new.epoch);
        let exemption = if new.epoch <= target_epoch { member.assignment.why_gone(view, |_| true) } else { None };
        judge.require_unless(rises && new.epoch <= target_epoch, exemption, MEMBER_EPOCH, detail);
        let has_regex = subscription.subscribed_topic_regex.as_ref().is_some_and(|regex| !regex.is_empty());
        for partition in new.assigned.keys().filter(|partition| old.is_none_or(|old| !old.owns(partition))) {
            let owner = self.owners.get(partition).and_then(|owners| owners.value(view)).filter(|owner| *owner != id);
            let owns = |owner: &&Str| self.members[*owner].assignment.value(view).is_some_and(|it| it.owns(partition));
            let owner = owner.filter(owns);
            let exemption = owner.and_then(|owner| self.why_unassigned(judge, &self.members[owner]));
            judge.require_unless(
                owner.is_none(),
                exemption,
                PARTITION_STILL_OWNED,
                format_args!("{} of {}", key(*partition), Or(owner, "nobody")),
            );
            // A static member that returns takes over what it had, in the epoch 0.
            let topic = if !has_regex && new.epoch > 0 { judge.model.topics.get(&partition.0) } else { None };
            let is_wanted =
                topic.is_none_or(|topic| subscription.subscribed_topic_names.contains(&client_topic(topic)));
            judge.require(is_wanted, UNSUBSCRIBED_TOPIC, detail);
        }
        if new.epoch >= 0 && subscription.classic_member_metadata.is_none() {
            for (partition, _) in old.or_no_item()?.owned().filter(|(partition, _)| !new.owns(partition)) {
                let mut requests = judge.node.waiting.about::<ConsumerGroupHeartbeatRequest>(name);
                let is_released = requests.any(|request| {
                    // In version 0 a static member returns without an id.
                    let is_own = request.member_id == *id || request.member_id.is_empty();
                    is_own && reported(request).is_some_and(|owned| !owned.contains(partition))
                });
                judge.require(is_released, REVOCATION, detail);
            }
        }
        Ok(())
    }

    fn check_removal(&self, judge: &Judge<'_>, view: View<'_>, (name, id): (&Str, &Str)) -> Ruling {
        let Member { subscription, assignment, contacts, .. } = &self.members[id];
        let gone = subscription.why_gone(view, |_| true).or(self.why_unassigned(judge, &self.members[id]));
        let (_, subscription) = stored(Guarantee::Valid, subscription.newest(view))?;
        if subscription.classic_member_metadata.is_some() {
            return Err(Skip::NoItem);
        }
        let (stamp, old) = stored(Guarantee::Valid, assignment.newest(view))?;
        let waiting = &judge.node.waiting;
        let has_asked =
            waiting.about::<ConsumerGroupHeartbeatRequest>(name).any(|request| match request.member_epoch {
                0 => request.instance_id.is_some() && request.instance_id == subscription.instance_id,
                epoch => epoch < 0 && request.member_id == *id,
            });
        let is_replaced = waiting.about::<JoinGroupRequest>(name).any(|request| {
            request.group_instance_id.is_some() && request.group_instance_id == subscription.instance_id
        });
        if has_asked || is_replaced || waiting.about::<LeaveGroupRequest>(name).next().is_some() {
            return Err(Skip::NoItem);
        }
        let renewed_at = contacts.get(&judge.node.id).map_or(Time::ZERO, |contact| contact.renewed_at);
        let leads_since = judge.replica(&self.home).and_then(|replica| replica.leads_since());
        let renewed_at = renewed_at.max(leads_since.or_unchecked(Guarantee::Valid, Unknown::Change)?);
        let is_too_slow =
            !old.revoking.is_empty() && judge.has_passed(stamp.at, millis(subscription.rebalance_timeout_ms));
        let session_timeout = judge.limits(Guarantee::Valid)?.consumer_session;
        judge.about_time(renewed_at).require_unless(
            is_too_slow || judge.has_passed(renewed_at, session_timeout),
            gone,
            CONSUMER_MEMBER_REMOVED,
            format_args!("the session was renewed at {}", Seconds(renewed_at.0)),
        );
        Ok(())
    }
}

/// The epoch for a new regular expression may wait until that is resolved.
fn check_subscription(judge: &Judge<'_>, old: &Subscription, new: &Subscription, has_group_epoch: bool) {
    let has_regex = |it: &Subscription| it.subscribed_topic_regex.as_ref().is_some_and(|regex| !regex.is_empty());
    let before = &old.subscribed_topic_names;
    let after = &new.subscribed_topic_names;
    let has_changed = before != after || has_regex(old) && !has_regex(new);
    judge.require(
        has_group_epoch || !has_changed,
        SUBSCRIPTION_CHANGE,
        format_args!(
            "the subscription became {} in the same epoch; it was {} with the regex `{}`",
            Listed(after),
            Listed(before),
            old.subscribed_topic_regex.as_deref().unwrap_or_default()
        ),
    );
}
