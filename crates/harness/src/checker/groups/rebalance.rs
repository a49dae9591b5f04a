//! C-GRP-LIVE: rebalances end, and in the end every member has its place.

use std::collections::{BTreeMap, BTreeSet};

use protocol::{NodeId, Str};
use runtime::Observation;

use crate::checker::groups::steps::{NO_GROUP, by_group};
use crate::checker::judgement::{Checker, Judgement, Violation};
use crate::checker::run_end::RunEnd;
use crate::checker::setup::Setup;
use crate::checker::tally::Tally;
use crate::event::Stamped;
use crate::history::GroupAct;

/// C-GRP-LIVE: a coordinator waits for the members of a group no longer than their time-outs allow. A rebalance during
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
            let took = (at_ns - since.at_ns) as f64 / 1e9;
            let most = self.most_ns as f64 / 1e9;
            self.tally.breach(|| {
                Violation::new("a group waited too long for its members")
                    .with("took", format!("{took:.3}s, the time-outs allow {most:.3}s"))
                    .at(since)
            });
        }
    }
}

impl Checker for RebalanceEnds {
    fn id(&self) -> &'static str {
        "C-GRP-LIVE"
    }

    fn slug(&self) -> &'static str {
        "rebalance-ends"
    }

    fn unit(&self) -> &'static str {
        "states of rebalances, and members"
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
        if run.overloaded || run.stuck.iter().any(|stuck| !stuck.in_core) {
            return self.tally.verdict(NO_GROUP);
        }
        let history = &run.history;
        for steps in by_group(history).into_values() {
            let mut last = BTreeMap::new();
            for step in steps {
                last.insert((step.load, step.client), step);
            }
            for ((load, client), step) in last {
                let session_ns = history.loads[usize::from(load)].group.as_ref().map_or(0, |group| group.session_ns);
                if history.paused[usize::from(load)] {
                    continue;
                }
                self.tally.judged += 1;
                let is_refused = matches!(step.what, GroupAct::Failed(_));
                if is_refused || step.heard_ns + session_ns < run.groups_ended_ns {
                    let why = match step.what {
                        GroupAct::Failed(code) => format!("the group refused it with error {code}"),
                        _ => format!("it was a member for certain at {:.3}s", step.heard_ns as f64 / 1e9),
                    };
                    self.tally.breach(|| {
                        let mut violation = Violation::new("a client has no place in its group in the end")
                            .with("member", history.member(load, client))
                            .with("last", why);
                        violation.at_ns = Some(step.heard_ns);
                        violation
                    });
                }
            }
        }
        self.tally.verdict(NO_GROUP)
    }
}
