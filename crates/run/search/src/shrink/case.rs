//! A plan and a seed that fail, with what their run showed.

use report::duration;
use scenario::{At, FaultLine, Scenario};

use crate::line::{Line, Struck};
use crate::plan::valid;

pub const SECOND: u64 = 1_000_000_000;

/// A run that failed.
#[derive(Clone)]
pub struct Case {
    pub plan: Scenario,
    /// Invariant: it has a symptom.
    pub line: Line,
}

impl Case {
    /// The plan with a change.
    pub fn with(&self, change: impl FnOnce(&mut Scenario)) -> Scenario {
        let mut plan = self.plan.clone();
        change(&mut plan);
        plan
    }

    /// A time of the run, counted from the beginning of the first phase.
    pub fn in_plan(&self, at_ns: u64) -> u64 {
        at_ns.saturating_sub(self.line.origin_ns)
    }

    /// The time of the first wrong step in the plan, if it is known.
    pub fn wrong_at(&self) -> Option<u64> {
        self.line.symptoms[0].at_ns.map(|at_ns| self.in_plan(at_ns))
    }

    /// When and where a fault first struck before the first wrong step.
    pub fn struck(&self, fault: &FaultLine) -> Option<&Struck> {
        self.line.struck.iter().find(|struck| struck.label == fault.label)
    }

    /// Whether it takes longer than `other` and than `short_ns`, although it has as many faults and brokers.
    pub fn is_slower(&self, other: &Self, short_ns: u64) -> bool {
        let size = |case: &Self| (case.plan.faults.len(), case.plan.cluster.brokers);
        size(self) == size(other) && self.line.virtual_ns > (other.line.virtual_ns + SECOND / 20).max(short_ns)
    }

    /// The figures that shrinking reduces, with their names.
    pub fn sizes(&self) -> [(&'static str, String); 8] {
        let plan = &self.plan;
        [
            ("faults", plan.faults.len().to_string()),
            ("brokers", plan.cluster.brokers.to_string()),
            ("controllers", plan.cluster.controllers.to_string()),
            ("partitions", plan.topics.iter().map(|topic| topic.partitions).sum::<u32>().to_string()),
            ("clients", plan.loads.iter().map(|load| load.clients).sum::<u32>().to_string()),
            ("records", self.line.acked.to_string()),
            ("phases", duration(length(plan))),
            ("simulated", duration(self.line.virtual_ns)),
        ]
    }
}

/// The time of all phases.
pub fn length(plan: &Scenario) -> u64 {
    plan.phases.iter().map(|phase| phase.length).sum()
}

/// When a fault is due, counted from the beginning of the first phase.
pub fn due(plan: &Scenario, fault: &FaultLine) -> u64 {
    match &fault.at.value {
        At::Absolute(at) => *at,
        At::Phase(name, offset) => {
            offset
                + plan
                    .phases
                    .iter()
                    .take_while(|phase| phase.name.value != *name)
                    .map(|phase| phase.length)
                    .sum::<u64>()
        }
    }
}

/// The plan with another text in place of a whole word in its faults: a host, or a partition. `only` is the index of
/// one fault. `None` if that gives no valid scenario.
pub fn renamed(plan: &Scenario, only: Option<usize>, names: &[(&str, &str)]) -> Option<Scenario> {
    let is_gap = |letter: char| !letter.is_alphanumeric() && !"-_/.".contains(letter);
    let mut text = String::new();
    let mut faults = 0..;
    for line in plan.resolved().split_inclusive('\n') {
        let is_meant =
            line.starts_with("  { at = ") && faults.next().is_some_and(|index| only.is_none_or(|only| only == index));
        for piece in line.split_inclusive(is_gap) {
            let word = piece.trim_end_matches(is_gap);
            text.push_str(names.iter().find(|(old, _)| is_meant && *old == word).map_or(word, |(_, new)| new));
            text.push_str(&piece[word.len()..]);
        }
    }
    valid(&text)
}
