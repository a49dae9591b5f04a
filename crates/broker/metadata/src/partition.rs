//! The state of a partition in the metadata.

use protocol::messages::partition_change_record::PartitionChangeRecord;
use protocol::messages::partition_record::PartitionRecord;
use protocol::{LeaderEpoch, NodeId, PartitionEpoch, Uuid};

/// Whether the leader was elected outside the ISR and has not recovered yet (KIP-704).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub enum LeaderRecovery {
    /// The leader was elected from the ISR, or has recovered.
    #[default]
    Recovered,
    /// The leader was elected outside the ISR.
    Recovering,
}

impl LeaderRecovery {
    /// The state with Kafka's number; `None` if there is none.
    pub const fn from_code(code: i8) -> Option<Self> {
        match code {
            0 => Some(Self::Recovered),
            1 => Some(Self::Recovering),
            _ => None,
        }
    }

    pub const fn code(self) -> i8 {
        match self {
            Self::Recovered => 0,
            Self::Recovering => 1,
        }
    }
}

/// The state of a partition, which the controller keeps.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PartitionRegistration {
    /// The replicas. The first one is the preferred leader.
    pub replicas: Vec<NodeId>,
    /// The log directory of each replica, in the order of `replicas`; zero until it is assigned.
    pub directories: Vec<Uuid>,
    /// The in-sync replicas. Invariant: a subset of `replicas`, without repetition. Without eligible leader replicas it
    /// never becomes empty: the last member stays even if it is fenced.
    pub isr: Vec<NodeId>,
    /// The eligible leader replicas (KIP-966): they left the ISR when it was, or became, smaller than
    /// `min.insync.replicas`, and have not lost any records since. Nothing is committed without them, so they may lead
    /// when the ISR is empty. Invariant: a subset of `replicas`, and none of them is in `isr`.
    pub elr: Vec<NodeId>,
    /// The last leader, if the partition has no leader and eligible leader replicas are on. It is elected only if `isr`
    /// and `elr` are empty.
    pub last_known_elr: Vec<NodeId>,
    /// Replicas that a reassignment removes.
    pub removing: Vec<NodeId>,
    /// Replicas that a reassignment adds.
    pub adding: Vec<NodeId>,
    /// The leader, or [`NodeId::NONE`]. Invariant: a member of `isr`.
    pub leader: NodeId,
    /// Rises whenever a record sets the leader, even if it is the same one.
    pub leader_epoch: LeaderEpoch,
    /// Rises with every record.
    pub partition_epoch: PartitionEpoch,
    pub recovery: LeaderRecovery,
}

/// `PartitionChangeRecord.Leader`: the leader and its epoch stay the same.
pub(crate) const NO_LEADER_CHANGE: i32 = -2;

fn nodes(ids: &[i32]) -> Vec<NodeId> {
    ids.iter().copied().map(NodeId).collect()
}

fn nodes_or_none(ids: Option<&Vec<i32>>) -> Vec<NodeId> {
    ids.map_or_else(Vec::new, |ids| nodes(ids))
}

pub(crate) fn ids(nodes: &[NodeId]) -> Vec<i32> {
    nodes.iter().map(|node| node.0).collect()
}

impl PartitionRegistration {
    /// The state that a record creates.
    pub fn created(record: &PartitionRecord) -> Self {
        let replicas = nodes(&record.replicas);
        let mut directories = record.directories.clone();
        directories.resize(replicas.len(), Uuid::ZERO);
        Self {
            directories,
            isr: nodes(&record.isr),
            elr: nodes_or_none(record.eligible_leader_replicas.as_ref()),
            last_known_elr: nodes_or_none(record.last_known_elr.as_ref()),
            removing: nodes(&record.removing_replicas),
            adding: nodes(&record.adding_replicas),
            leader: NodeId(record.leader),
            leader_epoch: LeaderEpoch(record.leader_epoch),
            partition_epoch: PartitionEpoch(record.partition_epoch),
            recovery: LeaderRecovery::from_code(record.leader_recovery_state).unwrap_or_default(),
            replicas,
        }
    }

    /// The record that creates this state. It is the inverse of [`Self::created`] for every field.
    pub fn record(&self, topic_id: Uuid, partition_id: i32) -> PartitionRecord {
        let some = |nodes: &[NodeId]| (!nodes.is_empty()).then(|| ids(nodes));
        PartitionRecord {
            partition_id,
            topic_id,
            replicas: ids(&self.replicas),
            directories: self.directories.clone(),
            isr: ids(&self.isr),
            eligible_leader_replicas: some(&self.elr),
            last_known_elr: some(&self.last_known_elr),
            removing_replicas: ids(&self.removing),
            adding_replicas: ids(&self.adding),
            leader: self.leader.0,
            leader_epoch: self.leader_epoch.0,
            partition_epoch: self.partition_epoch.0,
            leader_recovery_state: self.recovery.code(),
            ..Default::default()
        }
    }

    /// The state after a change. Every record raises the partition epoch, and a record with a leader also the leader
    /// epoch.
    #[must_use]
    pub fn changed(&self, change: &PartitionChangeRecord) -> Self {
        let mut next = self.clone();
        if let Some(replicas) = &change.replicas {
            next.replicas = nodes(replicas);
            next.directories.resize(next.replicas.len(), Uuid::ZERO);
        }
        if let Some(directories) = &change.directories {
            next.directories.clone_from(directories);
        }
        if let Some(isr) = &change.isr {
            next.isr = nodes(isr);
        }
        if let Some(elr) = &change.eligible_leader_replicas {
            next.elr = nodes(elr);
        }
        if let Some(last_known) = &change.last_known_elr {
            next.last_known_elr = nodes(last_known);
        }
        if let Some(removing) = &change.removing_replicas {
            next.removing = nodes(removing);
        }
        if let Some(adding) = &change.adding_replicas {
            next.adding = nodes(adding);
        }
        if change.leader != NO_LEADER_CHANGE {
            next.leader = NodeId(change.leader);
            next.leader_epoch = next.leader_epoch.next();
        }
        if let Some(recovery) = LeaderRecovery::from_code(change.leader_recovery_state) {
            next.recovery = recovery;
        }
        next.partition_epoch = next.partition_epoch.next();
        next
    }

    /// The state after a `ClearElrRecord`, which removes the replicas that the former `min.insync.replicas` made
    /// eligible. `None` if there are none; then not even the partition epoch rises.
    pub(crate) fn without_elr(&self) -> Option<Self> {
        let none = || Some(Vec::new());
        let change =
            PartitionChangeRecord { eligible_leader_replicas: none(), last_known_elr: none(), ..Default::default() };
        (!self.elr.is_empty() || !self.last_known_elr.is_empty()).then(|| self.changed(&change))
    }

    /// The replica that leads if it can.
    pub(crate) fn preferred_leader(&self) -> NodeId {
        self.replicas.first().copied().unwrap_or(NodeId::NONE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_changes_with_a_leader_raise_its_epoch() {
        let created = PartitionRegistration::created(&PartitionRecord {
            replicas: vec![1, 2],
            isr: vec![1, 2],
            leader: 1,
            leader_epoch: 0,
            partition_epoch: 0,
            ..Default::default()
        });
        let same = created.changed(&PartitionChangeRecord { leader: 1, ..Default::default() });
        assert_eq!((same.leader_epoch, same.partition_epoch), (LeaderEpoch(1), PartitionEpoch(1)));
        let shrunk = same.changed(&PartitionChangeRecord { isr: Some(vec![1]), ..Default::default() });
        assert_eq!((shrunk.leader_epoch, shrunk.partition_epoch), (LeaderEpoch(1), PartitionEpoch(2)));
        assert_eq!((shrunk.leader, &shrunk.isr[..]), (NodeId(1), &[NodeId(1)][..]));
    }
}
