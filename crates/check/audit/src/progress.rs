//! What C-LIVE reads in the events: every partition has a leader and a full ISR within the bound. Nodes that refuse to
//! start because a fault has damaged their disks need not be in an ISR.

use std::time::Duration;

use check::{Excused, Judgement, Tally};
use collections::SortedMap;
use history::Seconds;
use protocol::run_time::Time;
use protocol::{NodeId, TopicPartition};
use runtime::Observation;

use crate::checker::Checker;
use crate::event::{Stamped, nodes};
use crate::run_end::RunEnd;

check::reasons! {
    /// Used by C-LIVE. Covers one partition and its sends. Tested by `idle_follower_leaves_isr_after_damage`.
    OUT_OF_SYNC_REPLICA_CORRUPT: Excuse = "out-of-sync-replica-corrupt", "a replica outside the ISR cannot start from its damaged disk";
}

struct CommittedState {
    at: Time,
    leader: NodeId,
    isr: Vec<NodeId>,
    replicas: Vec<NodeId>,
}

impl CommittedState {
    /// Whether the partition has a leader, and all replicas on undamaged nodes are in sync.
    fn is_well(&self, unbootable: &[NodeId]) -> bool {
        !self.leader.is_none() && self.replicas.iter().all(|id| self.isr.contains(id) || unbootable.contains(id))
    }
}

/// Since when a partition has been well without a break. A change of leaders is no break: the balancer may choose
/// another leader at any time (`leader.imbalance.check.interval.seconds`).
fn well_since(states: &[CommittedState], unbootable: &[NodeId]) -> Option<Time> {
    states.iter().rev().take_while(|state| state.is_well(unbootable)).last().map(|state| state.at)
}

#[derive(Default)]
pub struct Progress {
    /// All committed states, in order.
    states: SortedMap<TopicPartition, Vec<CommittedState>>,
    /// The partition epoch of the last state. Every controller reports its own commits, so an older state may arrive
    /// late.
    epochs: SortedMap<TopicPartition, i32>,
    tally: Tally,
}

impl Checker for Progress {
    fn id(&self) -> &'static str {
        "C-LIVE"
    }

    fn observe(&mut self, event: &Stamped) {
        if let Observation::PartitionCommitted { partition, leader, partition_epoch, isr, replicas, .. } = &event.what {
            let known = self.epochs.get(partition).copied().unwrap_or(-1);
            if partition_epoch.0 > known {
                self.epochs.insert(partition.clone(), partition_epoch.0);
                let state =
                    CommittedState { at: event.at(), leader: *leader, isr: isr.clone(), replicas: replicas.clone() };
                self.states.entry(partition.clone()).or_default().push(state);
            }
        }
    }

    fn finish(&mut self, run: &RunEnd) -> Judgement {
        let mut tally = Tally::default();
        let judgement =
            check::progress::judge_with(&run.black_box(), &mut tally, |partition| self.problem(run, partition));
        let states = run.setup.partitions().filter_map(|partition| self.states.get(&partition)?.last());
        let without = states.filter(|state| state.is_well(&run.spoilt) && !state.is_well(&[]));
        for _ in without {
            tally.excuse_judged(OUT_OF_SYNC_REPLICA_CORRUPT);
        }
        self.tally = tally;
        judgement
    }

    fn excused(&self) -> Excused {
        self.tally.excused.clone()
    }
}

impl Progress {
    /// What the committed states of a partition say against its recovery.
    fn problem(&self, run: &RunEnd, partition: &TopicPartition) -> Option<String> {
        let states = self.states.get(partition).map_or(&[][..], Vec::as_slice);
        let Some(state) = states.last() else { return Some("was never created".to_owned()) };
        if state.leader.is_none() {
            return Some(format!("has had no leader since {}", Seconds(state.at.0)));
        }
        match well_since(states, &run.spoilt) {
            None => Some(format!("has ISR {} of replicas {}", nodes(&state.isr), nodes(&state.replicas))),
            Some(at) if at > Time(run.healed_ns) + Duration::from_nanos(run.progress_bound_ns) => {
                Some(format!("recovered only at {}", Seconds(at.0)))
            }
            Some(_) => None,
        }
    }
}
