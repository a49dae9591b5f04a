//! The records that coordinators have written for each group.

use std::fmt;

use check::Reason;
use collections::{SortedMap, SortedSet};
use protocol::messages::consumer_group_current_member_assignment_value::TopicPartitions;
use protocol::messages::{
    ConsumerGroupCurrentMemberAssignmentValue, ConsumerGroupMemberMetadataValue, GroupMetadataValue,
};
use protocol::run_time::Time;
use protocol::{NodeId, Str, TopicPartition, Uuid};

use crate::checks::requests::exchange::{Exchange, Led};
use crate::checks::requests::judge::{Guarantee, Judge};
use crate::checks::requests::parts::Key;
use crate::checks::requests::ruling::{OrSkip, Ruling, Skip, Unknown};
use crate::model::partition::lineage::{Stamp, View};
use crate::model::partition::versions::Versions;
use crate::words::Listed;

/// An exchange about a group, with that group and the log of its coordinator.
pub struct AtCoordinator<'a> {
    pub x: Exchange<'a>,
    pub group: &'a Group,
    pub led: Led<'a>,
}

/// A partition by the id of its topic.
pub type Partition = (Uuid, i32);

/// The partition in the form that can be shown.
pub const fn key((id, partition): Partition) -> Key {
    Key { id, partition, name: Str::EMPTY }
}

/// What a member of a consumer group owns (KIP-848). Each partition has the epoch in which the member got it.
#[derive(Debug)]
pub struct Assignment {
    pub epoch: i32,
    pub previous_epoch: i32,
    pub assigned: SortedMap<Partition, i32>,
    pub revoking: SortedMap<Partition, i32>,
}

impl fmt::Display for Assignment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { epoch, previous_epoch, assigned, revoking } = self;
        let since = |(partition, epoch): (&Partition, &i32)| format!("{} since epoch {epoch}", key(*partition));
        write!(f, "epoch {epoch} (before: {previous_epoch}) with {}", Listed(assigned.iter().map(since)))?;
        if !revoking.is_empty() {
            write!(f, " and {} pending revocation", Listed(revoking.iter().map(since)))?;
        }
        Ok(())
    }
}

impl Assignment {
    pub fn of(value: &ConsumerGroupCurrentMemberAssignmentValue) -> Self {
        let read = |topics: &[TopicPartitions]| {
            let mut partitions = SortedMap::new();
            for topic in topics {
                for (place, number) in topic.partitions.iter().enumerate() {
                    let since = topic.assignment_epochs.as_ref().and_then(|epochs| epochs.get(place));
                    partitions.insert((topic.topic_id, *number), since.copied().unwrap_or(value.member_epoch));
                }
            }
            partitions
        };
        Self {
            epoch: value.member_epoch,
            previous_epoch: value.previous_member_epoch,
            assigned: read(&value.assigned_partitions),
            revoking: read(&value.partitions_pending_revocation),
        }
    }

    pub fn owned(&self) -> impl Iterator<Item = (&Partition, &i32)> {
        self.assigned.iter().chain(&self.revoking)
    }

    pub fn owns(&self, partition: &Partition) -> bool {
        self.assigned.contains_key(partition) || self.revoking.contains_key(partition)
    }
}

/// What one coordinator has heard from a member.
#[derive(Clone, Copy, Default)]
pub struct Contact {
    /// Its session was renewed at this time, or later.
    pub renewed_at: Time,
    /// Its session was not renewed after this time.
    pub heard_at: Time,
    /// When the coordinator read the last heartbeat that has timed out there.
    pub timed_out_at: Time,
}

/// A member of a consumer group.
#[derive(Default)]
pub struct Member {
    pub subscription: Versions<ConsumerGroupMemberMetadataValue>,
    pub target: Versions<SortedSet<Partition>>,
    pub assignment: Versions<Assignment>,
    pub contacts: SortedMap<NodeId, Contact>,
}

#[derive(Clone, Copy, Debug)]
pub struct Commit {
    pub offset: i64,
    pub topic: Uuid,
    /// The producer of its transaction; negative if it has none.
    pub producer: i64,
}

pub struct Group {
    /// Its partition of `__consumer_offsets`.
    pub home: TopicPartition,
    pub classic: Versions<GroupMetadataValue>,
    /// Only a consumer group has epochs.
    pub epoch: Versions<i32>,
    pub target_epoch: Versions<i32>,
    /// The epochs that were written for a share group; `None` for a tombstone.
    pub share_epochs: Vec<(Stamp, Option<i32>)>,
    pub members: SortedMap<Str, Member>,
    /// The member that got each partition last.
    pub owners: SortedMap<Partition, Versions<Str>>,
    pub offsets: SortedMap<TopicPartition, Versions<Commit>>,
}

impl Group {
    pub fn new(home: TopicPartition) -> Self {
        Self {
            home,
            classic: Versions::default(),
            epoch: Versions::default(),
            target_epoch: Versions::default(),
            share_epochs: Vec::new(),
            members: SortedMap::new(),
            owners: SortedMap::new(),
            offsets: SortedMap::new(),
        }
    }

    /// Why this coordinator may not have loaded a member's assignment. A heartbeat that it accepted shows that it has.
    pub fn why_unassigned(&self, judge: &Judge<'_>, member: &Member) -> Option<Reason> {
        let replica = judge.replica(&self.home)?;
        let why = member.assignment.why_gone(judge.model.log_of(replica)?.1, |_| true)?;
        let since = replica.leads_since()?;
        member.contacts.get(&judge.node.id).is_none_or(|it| it.renewed_at < since).then_some(why)
    }

    /// Why this coordinator may not have loaded a member at all. Either of two records makes one.
    pub fn why_unknown(&self, judge: &Judge<'_>, view: View<'_>, member: &Member) -> Option<Reason> {
        member.subscription.why_gone(view, |_| true).and_then(|_| self.why_unassigned(judge, member))
    }

    /// Whether it was a consumer group throughout a window, or never in it.
    pub fn is_consumer_group(&self, guarantee: Guarantee, led: &Led<'_>) -> Ruling<bool> {
        let epochs = led.states(guarantee, &self.epoch)?;
        let always = epochs.always(|_| true);
        (always || !epochs.ever(|_| true)).then_some(always).or_unchecked(guarantee, Unknown::Change)
    }
}

#[derive(Default)]
pub struct Groups(pub SortedMap<Str, Group>);

impl Groups {
    /// Checks the coordinator's role in an exchange about a group. Returns the exchange with the group's names, the
    /// group, and its log.
    pub fn find<'a>(
        &'a self,
        x: &Exchange<'a>,
        (name, member): (&'a Str, &'a str),
        is_accepted: bool,
    ) -> Ruling<AtCoordinator<'a>> {
        let Some(group) = self.0.get(name) else {
            return Err(if is_accepted { Skip::Unchecked(Guarantee::Fence, Unknown::Unwritten) } else { Skip::NoItem });
        };
        let x = x.on(&group.home).about("group", name).about("member", member);
        Ok(AtCoordinator { x, group, led: x.coordinator(&group.home, is_accepted)? })
    }
}
