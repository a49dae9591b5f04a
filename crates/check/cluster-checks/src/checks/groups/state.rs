//! The model of `__consumer_offsets`: every value that coordinators have written for each group.

use std::fmt;

use collections::{SortedMap, SortedSet};
use history_checks::Reason;
use protocol::messages::consumer_group_current_member_assignment_value::TopicPartitions;
use protocol::messages::{
    ConsumerGroupCurrentMemberAssignmentValue, ConsumerGroupMemberMetadataValue, GroupMetadataValue,
};
use protocol::run_time::Time;
use protocol::{NodeId, Str, TopicPartition, Uuid};

use crate::display::BracedList;
use crate::model::partition::lineage::{LogView, WriteStamp};
use crate::model::partition::versions::Versions;
use crate::protocol_rule::context::{Guarantee, RuleContext};
use crate::protocol_rule::exchange::{Exchange, LeaderLog};
use crate::protocol_rule::name::Name;
use crate::protocol_rule::partitions::PartitionKey;
use crate::protocol_rule::skip::{OrSkip, RuleResult, Skip, Unknown};

/// An exchange of a group API, with the model of that group and the log of the group's coordinator.
pub struct GroupExchange<'a> {
    pub exchange: Exchange<'a>,
    pub group: &'a Group,
    pub leader_log: LeaderLog<'a>,
}

/// A topic id and a partition index.
pub type Partition = (Uuid, i32);

/// Converts a partition to a type that implements `Display`.
pub(crate) const fn displayable((id, partition): Partition) -> PartitionKey {
    PartitionKey { id, partition, name: Str::EMPTY }
}

/// The current assignment of a consumer group member (KIP-848). Each partition maps to the member epoch in which it
/// was assigned.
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
        let since = |(partition, epoch): (&Partition, &i32)| format!("{} since epoch {epoch}", displayable(*partition));
        write!(f, "epoch {epoch} (before: {previous_epoch}) with {}", BracedList(assigned.iter().map(since)))?;
        if !revoking.is_empty() {
            write!(f, " and {} pending revocation", BracedList(revoking.iter().map(since)))?;
        }
        Ok(())
    }
}

impl Assignment {
    pub(crate) fn from_record(value: &ConsumerGroupCurrentMemberAssignmentValue) -> Self {
        let read = |topics: &[TopicPartitions]| {
            let mut partitions = SortedMap::new();
            for topic in topics {
                for (index, number) in topic.partitions.iter().enumerate() {
                    let since = topic.assignment_epochs.as_ref().and_then(|epochs| epochs.get(index));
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

    /// The assigned partitions, and the partitions that the member has yet to revoke.
    pub fn owned(&self) -> impl Iterator<Item = (&Partition, &i32)> {
        self.assigned.iter().chain(&self.revoking)
    }

    pub fn owns(&self, partition: &Partition) -> bool {
        self.assigned.contains_key(partition) || self.revoking.contains_key(partition)
    }
}

/// The times of a member's heartbeats at one coordinator.
#[derive(Clone, Copy, Default)]
pub struct HeartbeatTimes {
    /// The earliest time at which the coordinator can have last renewed the member's session.
    pub renewed_at: Time,
    /// The latest time at which the coordinator can have last renewed the member's session.
    pub last_contact_at: Time,
    /// When the coordinator read the last heartbeat that it then answered with a timeout (COORDINATOR_NOT_AVAILABLE).
    pub timed_out_at: Time,
}

/// A member of a consumer group.
#[derive(Default)]
pub struct Member {
    pub subscription: Versions<ConsumerGroupMemberMetadataValue>,
    pub target: Versions<SortedSet<Partition>>,
    pub assignment: Versions<Assignment>,
    pub heartbeat_times: SortedMap<NodeId, HeartbeatTimes>,
}

/// A committed offset.
#[derive(Clone, Copy, Debug)]
pub struct Commit {
    pub offset: i64,
    pub topic: Uuid,
    /// The producer id of a transactional commit, or else `NO_PRODUCER`.
    pub producer: i64,
}

/// The values that each record key of one group has had.
pub struct Group {
    /// The partition of `__consumer_offsets` that stores the group.
    pub state_partition: TopicPartition,
    /// The GroupMetadata records of a classic group.
    pub classic: Versions<GroupMetadataValue>,
    /// The group epoch. Only a consumer group has one.
    pub epoch: Versions<i32>,
    pub target_epoch: Versions<i32>,
    /// The epochs that were written for a share group; `None` for a tombstone.
    pub share_epochs: Vec<(WriteStamp, Option<i32>)>,
    pub members: SortedMap<Str, Member>,
    /// The id of the member to which each partition was last assigned.
    pub owners: SortedMap<Partition, Versions<Str>>,
    pub offsets: SortedMap<TopicPartition, Versions<Commit>>,
}

impl Group {
    pub fn new(state_partition: TopicPartition) -> Self {
        Self {
            state_partition,
            classic: Versions::default(),
            epoch: Versions::default(),
            target_epoch: Versions::default(),
            share_epochs: Vec::new(),
            members: SortedMap::new(),
            owners: SortedMap::new(),
            offsets: SortedMap::new(),
        }
    }

    /// Why the checked coordinator may not have loaded a member's assignment record. `None` if the coordinator has
    /// accepted a heartbeat of the member, because that shows that it has the record.
    pub(crate) fn assignment_loss_reason(&self, context: &RuleContext<'_>, member: &Member) -> Option<Reason> {
        let replica = context.replica(&self.state_partition)?;
        let reason = member.assignment.compaction_loss_reason(context.model.current_log_of(replica)?.1, |_| true)?;
        let since = replica.leader_since()?;
        member.heartbeat_times.get(&context.node.id).is_none_or(|it| it.renewed_at < since).then_some(reason)
    }

    /// Why the checked coordinator may not know a member at all. That needs both the member's subscription record and
    /// its assignment record to be lost, because either record creates the member.
    pub(crate) fn member_loss_reason(
        &self,
        context: &RuleContext<'_>,
        view: LogView<'_>,
        member: &Member,
    ) -> Option<Reason> {
        member
            .subscription
            .compaction_loss_reason(view, |_| true)
            .and_then(|_| self.assignment_loss_reason(context, member))
    }

    /// Whether the group used the KIP-848 protocol between a request and its response. The item is unchecked if the
    /// protocol changed meanwhile.
    pub(crate) fn is_consumer_group(&self, guarantee: Guarantee, leader_log: &LeaderLog<'_>) -> RuleResult<bool> {
        let epochs = leader_log.states(guarantee, &self.epoch)?;
        let always = epochs.all(|_| true);
        (always || !epochs.any(|_| true)).then_some(always).or_unchecked(guarantee, Unknown::StateChangedDuringRequest)
    }
}

/// All groups, by group id.
#[derive(Default)]
pub struct Groups(pub SortedMap<Str, Group>);

impl Groups {
    /// Looks up the group of an exchange, and checks that only its coordinator accepted the request. The returned
    /// exchange has the group id and member id in its evidence.
    pub fn find<'a>(
        &'a self,
        exchange: &Exchange<'a>,
        (name, member): (&'a Str, &'a str),
        is_accepted: bool,
    ) -> RuleResult<GroupExchange<'a>> {
        let Some(group) = self.0.get(name) else {
            return Err(if is_accepted {
                Skip::Unchecked(Guarantee::StaleRefused, Unknown::UnwrittenState)
            } else {
                Skip::NotApplicable
            });
        };
        let exchange = exchange
            .with_partition(&group.state_partition)
            .with_name(Name::Group(name))
            .with_name(Name::Member(member));
        Ok(GroupExchange {
            exchange,
            group,
            leader_log: exchange.check_coordinator(&group.state_partition, is_accepted)?,
        })
    }
}
