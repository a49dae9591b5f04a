//! A model of the controller: the state of one partition, three brokers, and elections from the ISR.

use std::collections::BTreeMap;

use protocol::{BrokerEpoch, LeaderEpoch, NodeId, PartitionEpoch};
use replication::{AlterPartition, AlterResponse, BrokerState, Brokers, PartitionState};

pub struct Controller {
    /// Every committed partition state, with the broker registrations at that time. Each node has read a prefix.
    pub history: Vec<(PartitionState, Brokers)>,
    next_broker_epoch: i64,
}

impl Controller {
    pub fn new() -> Self {
        let replicas: Vec<_> = (1..=3).map(NodeId).collect();
        let state = PartitionState {
            leader: NodeId(1),
            leader_epoch: LeaderEpoch(0),
            partition_epoch: PartitionEpoch(0),
            isr: replicas.clone(),
            replicas,
        };
        let broker = |id| {
            let epoch = BrokerEpoch(i64::from(id));
            (NodeId(id), BrokerState { epoch, fenced: false, shutting_down: false })
        };
        let brokers: BTreeMap<_, _> = (1..=3).map(broker).collect();
        Self { history: vec![(state, brokers)], next_broker_epoch: 10 }
    }

    fn current(&self) -> (PartitionState, Brokers) {
        self.history.last().cloned().expect("never empty")
    }

    pub fn broker_epoch(&self, id: NodeId) -> BrokerEpoch {
        self.history.last().expect("never empty").1[&id].epoch
    }

    pub fn fence(&mut self, id: NodeId) {
        let (state, mut brokers) = self.current();
        brokers.get_mut(&id).expect("one of three").fenced = true;
        self.commit(state, brokers, Some(id));
    }

    pub fn unfence(&mut self, id: NodeId) {
        let (state, mut brokers) = self.current();
        if !std::mem::replace(&mut brokers.get_mut(&id).expect("one of three").fenced, false) {
            return;
        }
        self.commit(state, brokers, None);
    }

    /// Registers a restarted broker, which starts out fenced. It leaves the ISR unless it is the last member.
    pub fn register(&mut self, id: NodeId) -> BrokerEpoch {
        let (state, mut brokers) = self.current();
        self.next_broker_epoch += 1;
        let epoch = BrokerEpoch(self.next_broker_epoch);
        brokers.insert(id, BrokerState { epoch, fenced: true, shutting_down: false });
        self.commit(state, brokers, Some(id));
        epoch
    }

    pub fn alter_partition(
        &mut self,
        id: NodeId,
        broker_epoch: BrokerEpoch,
        request: &AlterPartition,
    ) -> AlterResponse {
        let (mut state, brokers) = self.current();
        if broker_epoch != brokers[&id].epoch {
            return AlterResponse::Unknown;
        }
        if request.leader_epoch != state.leader_epoch
            || request.partition_epoch != state.partition_epoch
            || state.leader != id
        {
            return AlterResponse::Superseded;
        }
        for (member, epoch) in &request.isr {
            let broker = &brokers[member];
            if broker.fenced || (!epoch.is_none() && *epoch != broker.epoch) {
                return AlterResponse::NotDone;
            }
        }

        state.isr = request.isr.iter().map(|(member, _)| *member).collect();
        assert!(state.isr.contains(&id));
        self.commit(state, brokers, None);
        let (state, _) = self.current();
        AlterResponse::Committed {
            leader: state.leader,
            leader_epoch: state.leader_epoch,
            partition_epoch: state.partition_epoch,
            isr: state.isr,
        }
    }

    /// Commits a new state. `leaving` is removed from the ISR unless it is the last member. If the leader is then no
    /// longer valid, a new one is elected from the ISR.
    fn commit(&mut self, mut state: PartitionState, brokers: Brokers, leaving: Option<NodeId>) {
        if state.isr.len() > 1 {
            state.isr.retain(|member| Some(*member) != leaving);
        }

        let is_electable = |id: &NodeId| !brokers[id].fenced && state.isr.contains(id);
        let leader = if has_valid_leader(&state, &is_electable) && Some(state.leader) != leaving {
            state.leader
        } else {
            state.replicas.iter().copied().find(|id| is_electable(id)).unwrap_or(NodeId::NONE)
        };
        if leader != state.leader {
            state.leader = leader;
            state.leader_epoch = state.leader_epoch.next();
        }

        state.partition_epoch = state.partition_epoch.next();
        self.history.push((state, brokers));
    }
}

fn has_valid_leader(state: &PartitionState, is_electable: &impl Fn(&NodeId) -> bool) -> bool {
    !state.leader.is_none() && is_electable(&state.leader)
}
