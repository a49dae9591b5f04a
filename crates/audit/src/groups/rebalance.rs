//! What C-GRP-LIVE reads in the events: rebalances end.

use std::collections::{BTreeMap, BTreeSet};

use check::{Judgement, Tally, Violation};
use history::{Seconds, Setup};
use protocol::{NodeId, Str};
use runtime::Observation;

use crate::checker::Checker;
use crate::event::Stamped;
use crate::run_end::RunEnd;

/// C-GRP-LIVE: a coordinator waits for the members of a group no longer than their timeouts allow. A rebalance during
/// which a fault acts is not judged, since the fault may hold any member up.
pub struct RebalanceEnds {
    /// The longest time that a group may spend in one state of a rebalance.
    most_ns: u64,
    /// Faults that act now.
    faults: BTreeSet<String>,
    /// When the last fault ended; `u64::MAX` while one acts.
    calm_since_ns: u64,
    /// The groups in a rebalance, with their coordinator and the event that began the present state.
    open: BTreeMap<Str, (NodeId, Stamped)>,
    tally: Tally,
}

impl RebalanceEnds {
    pub fn new(setup: &Setup) -> Self {
        Self {
            most_ns: setup.rebalance_ns,
            faults: BTreeSet::new(),
            calm_since_ns: 0,
            open: BTreeMap::new(),
            tally: Tally::default(),
        }
    }

    /// The group leaves the state that it entered with `since`.
    fn left(&mut self, since: &Stamped, at_ns: u64) {
        self.tally.judged += 1;
        if since.at_ns >= self.calm_since_ns && at_ns - since.at_ns > self.most_ns {
            let took = Seconds(at_ns - since.at_ns);
            let most = Seconds(self.most_ns);
            self.tally.breach(|| {
                Violation::new("a group waited too long for its members")
                    .with("took", format!("{took}, the timeouts allow {most}"))
                    .at(since)
            });
        }
    }
}

impl Checker for RebalanceEnds {
    fn id(&self) -> &'static str {
        "C-GRP-LIVE"
    }

    fn observe(&mut self, event: &Stamped) {
        match &event.what {
            Observation::FaultBegan { label, .. } => {
                self.faults.insert(label.clone());
                self.calm_since_ns = u64::MAX;
            }
            Observation::FaultEnded { label } => {
                self.faults.remove(label);
                if self.faults.is_empty() {
                    self.calm_since_ns = event.at_ns;
                }
            }
            Observation::GroupState { group, state, .. } => {
                if let Some((node, since)) = self.open.remove(group)
                    && node == event.node
                {
                    self.left(&since, event.at_ns);
                }
                if matches!(*state, "PreparingRebalance" | "CompletingRebalance") {
                    self.open.insert(group.clone(), (event.node, event.clone()));
                }
            }
            // The next coordinator begins anew.
            Observation::ProcessEnded { .. } | Observation::ReplicaRole { .. } => {
                self.open.retain(|_, (node, _)| *node != event.node);
            }
            _ => {}
        }
    }

    fn breach(&self) -> Option<Violation> {
        self.tally.first()
    }

    fn finish(&mut self, run: &RunEnd) -> Judgement {
        for (_, since) in std::mem::take(&mut self.open).into_values() {
            self.left(&since, run.groups_ended_ns);
        }
        check::groups::members::judge(&run.black_box(), &mut self.tally)
    }
}
