//! The named rules for failures that do not come from an invariant check, and access to the rule name of a violation.

use history_checks::{LATER_RULE_LABEL, Rule};

use crate::result::rows::ViolationRow;

history_checks::rules! {
    pub PANIC = "crash/panic", "a process panicked", tags: [Critical];
    pub EXIT = "crash/exit", "a process exited, and no injected fault explains the exit", tags: [Critical];
    pub NO_CLUSTER = "crash/no-cluster", "the cluster did not form", tags: [Critical];
    pub MISSED = "objective/missed", "an SLO was missed";
    pub NOT_REACHED = "inconclusive/not-reached", "an event that the scenario requires in `reach` did not happen";
    pub NO_WORK = "inconclusive/no-work", "a load did no work, or a hand-written fault had no effect";
    pub NOT_CHECKED = "inconclusive/not-judged", "an invariant or an SLO could not be checked";
    pub HUNG = "run/hung", "the run did not finish within its time limit", tags: [Critical];
    pub NONDETERMINISTIC = "run/nondeterministic", "two runs with the same seed produced different traces",
        tags: [Critical];
    pub BROKEN_CONSISTENCY_CHECK = "run/broken-law", "the run's metrics contradict each other (a bug in simctl)",
        tags: [Critical];
    pub NO_RESULT = "run/no-result", "simctl exited without a result", tags: [Critical];
}

/// The rules above, which belong to no invariant check.
pub const WITHOUT_CHECK: &[&Rule] = RULES;

impl ViolationRow {
    /// The name of the violated rule. `None` in results of earlier releases.
    pub fn rule_name(&self) -> Option<&str> {
        self.rule.as_deref()
    }

    /// The other rules of the same check that were violated later in the run, at least up to the first critical one.
    #[doc(hidden)]
    pub fn later_rule_names(&self) -> impl Iterator<Item = &str> {
        self.evidence.iter().filter(|(label, _)| label == LATER_RULE_LABEL).map(|(_, name)| name.as_str())
    }
}
