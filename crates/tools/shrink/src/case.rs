//! A plan and a seed that fail, with what their run showed.
//!
//! Times in a plan are in ns from the start of its first phase.

use std::time::Duration;

use protocol::run_time::{Time, nanos};
use report::duration;
use report::symptom::Symptom;
use scenario::{At, FaultLine, Scenario};

use crate::failure::{Failure, StartedFault};

/// A run that takes at most so much longer than another is not slower.
const TOLERANCE: Duration = Duration::from_millis(50);

/// A run that failed.
#[derive(Clone, Debug)]
pub struct Case {
    pub plan: Scenario,
    pub failure: Failure,
    /// A consequence of the first violation that smaller cases must also show, such as a lost record.
    pub kept_harm: Option<Symptom>,
}

impl Case {
    /// The case with which a search begins: the plan under a name of its own, and without the expectations that are not
    /// its failure. Its run stays the same.
    pub fn first(mut plan: Scenario, failure: Failure) -> Self {
        let Failure { seed, symptom, .. } = &failure;
        plan.about = format!("Shrunk from seed {seed} of {}: {}.", plan.name, symptom.claim);
        plan.name = format!("{}-{seed}-shrunk", plan.name.chars().take(32).collect::<String>());
        plan.tags.clear();
        plan.expect.reach.clear();
        if failure.is_of_slo() {
            plan.expect.slo.retain(|slo| slo.text.value == symptom.site);
        } else {
            plan.expect.slo.clear();
        }
        Self { plan, failure, kept_harm: None }
    }

    /// Whether another run has the same first violation, and the harm that must be kept.
    pub fn is_reproduced_by(&self, other: &Failure) -> bool {
        other.is_like(&self.failure) && self.kept_harm.as_ref().is_none_or(|harm| other.shows(harm))
    }

    /// The metrics that shrinking reduces, with their names.
    pub fn sizes(&self) -> [(&'static str, String); 8] {
        let plan = &self.plan;
        [
            ("faults", self.faults().to_string()),
            ("brokers", plan.cluster.brokers.to_string()),
            ("controllers", plan.cluster.controllers.to_string()),
            ("partitions", plan.topics.iter().map(|topic| topic.partitions).sum::<u32>().to_string()),
            ("clients", plan.loads.iter().map(|load| load.clients).sum::<u32>().to_string()),
            ("records", self.failure.acked.to_string()),
            ("phases", duration(length(plan))),
            ("simulated", duration(nanos(self.failure.simulated))),
        ]
    }

    /// Its faults, brokers and time in a few words.
    pub fn size_in_words(&self) -> String {
        let plan = &self.plan;
        format!("faults {}, brokers {}, phases {}", self.faults(), plan.cluster.brokers, duration(length(plan)))
    }

    /// The faults of the plan, and those that the cases of a program have begun.
    fn faults(&self) -> usize {
        let of_cases = self.failure.faults.iter().filter(|fault| scenario::Case::of_label(&fault.label).is_some());
        self.plan.faults.len() + of_cases.count()
    }

    /// The plan with a change.
    pub(crate) fn with(&self, change: impl FnOnce(&mut Scenario)) -> Scenario {
        let mut plan = self.plan.clone();
        change(&mut plan);
        plan
    }

    /// An instant of the run as a time in the plan.
    pub(crate) fn in_plan(&self, at: Time) -> u64 {
        nanos(at - self.failure.origin)
    }

    /// The time of the first violation in the plan, if it is known.
    pub(crate) fn wrong_at(&self) -> Option<u64> {
        self.failure.symptom.at_ns.map(|at_ns| self.in_plan(Time(at_ns)))
    }

    /// When and where a fault first began before the first violation.
    pub(crate) fn start_of(&self, fault: &FaultLine) -> Option<&StartedFault> {
        self.failure.faults.iter().find(|started| started.label == fault.label)
    }

    /// Whether it takes longer than `other` and than `short`, although it has as many faults and brokers.
    pub(crate) fn is_slower(&self, other: &Self, short: Duration) -> bool {
        self.plan.faults.len() == other.plan.faults.len()
            && self.plan.cluster.brokers == other.plan.cluster.brokers
            && self.failure.simulated > (other.failure.simulated + TOLERANCE).max(short)
    }
}

/// The time of all phases.
pub(crate) fn length(plan: &Scenario) -> u64 {
    plan.phases.iter().map(|phase| phase.length).sum()
}

/// When a fault is due.
pub(crate) fn due(plan: &Scenario, fault: &FaultLine) -> u64 {
    match &fault.at.value {
        At::Absolute(at) => *at,
        At::Phase(name, offset) => {
            let earlier = plan.phases.iter().take_while(|phase| phase.name.value != *name);
            offset + earlier.map(|phase| phase.length).sum::<u64>()
        }
    }
}

/// The times for which a fault lasts, or its host stays down.
pub(crate) fn lengths_of(fault: &mut FaultLine) -> impl Iterator<Item = &mut u64> {
    fault.lasts.iter_mut().chain(&mut fault.restart_after)
}
