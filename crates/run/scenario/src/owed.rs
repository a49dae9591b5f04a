//! What loads, programs and faults owe to a run that passes, and how `allow` releases one of them from that.

use crate::fault::FaultLine;
use crate::model::{Allow, Scenario};

/// A value of `what` in `allow` that names one part of a scenario.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Owed<'a> {
    /// `work(NAME)`: that of a load or a program.
    Work(&'a str),
    /// `effect(LABEL)`: that of a fault.
    Effect(&'a str),
}

impl<'a> Owed<'a> {
    pub(crate) fn read(what: &'a str) -> Option<Self> {
        match what.strip_suffix(')')?.split_once('(')? {
            ("work", name) => Some(Self::Work(name)),
            ("effect", label) => Some(Self::Effect(label)),
            _ => None,
        }
    }

    /// The line of `allow` that lets a run pass without it.
    pub fn allowance(self, why: &str) -> Allow {
        Allow { what: self.to_string(), why: why.to_owned() }
    }
}

impl std::fmt::Display for Owed<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Work(name) => write!(f, "work({name})"),
            Self::Effect(label) => write!(f, "effect({label})"),
        }
    }
}

impl Scenario {
    /// The reason that `allow` gives for doing without it.
    pub fn why_not_owed(&self, owed: Owed<'_>) -> Option<&str> {
        let allow = self.expect.allow.iter().find(|allow| Owed::read(&allow.what) == Some(owed))?;
        Some(&allow.why)
    }
}

impl FaultLine {
    /// Whether a seed drew it. The plans of all builds show that by `within_budget` and the label: `chaos-07-kill` from
    /// a seed, `copy-4711-kill` from a mutation, and `kill-3` after shrinking.
    pub fn is_drawn(&self) -> bool {
        let is_number = |text: &str| text.parse::<u32>().is_ok();
        let Some((first, rest)) = self.label.split_once('-') else { return false };
        let is_made = match first {
            "chaos" | "copy" => true,
            // Shrinking may have made the fault a plainer one since it gave the label.
            word => crate::fault::is_here(word) && is_number(rest),
        };
        self.within_budget && is_made
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SCENARIO: &str = r#"schema = 2
name = "owed"
about = "A test."
cluster.brokers = 3
topics.t = { replicas = 3 }
load.writers = { produce = "t", rate = "10/s" }
timeline.phases = [{ name = "work", for = "20s" }]
timeline.faults = [{ at = "work", kill = "b1", restart_after = "1s", label = "first" }]
"#;

    #[test]
    fn a_drawn_fault_has_the_budget_and_a_label_that_was_made() {
        let mut fault = crate::good(&format!("{SCENARIO}expect = {{}}")).faults.remove(0);
        for (label, is_made) in [
            ("chaos-07-kill", true),
            ("copy-4711-kill", true),
            ("power_off-3", true),
            ("kill", false),
            ("kill-leader", false),
            ("rack-2", false),
        ] {
            fault.label = label.to_owned();
            fault.within_budget = true;
            assert_eq!(fault.is_drawn(), is_made, "{label}");
            fault.within_budget = false;
            assert!(!fault.is_drawn(), "{label}");
        }
    }

    #[test]
    fn an_allowance_is_for_one_name_and_a_wrong_name_gets_a_suggestion() {
        let text = |what: &str| format!(r#"{SCENARIO}expect.allow = [{{ what = "{what}", why = "so" }}]"#);
        let scenario = crate::good(&text("effect(first)"));
        assert_eq!(scenario.why_not_owed(Owed::Effect("first")), Some("so"));
        assert_eq!(scenario.why_not_owed(Owed::Effect("second")), None);
        assert_eq!(scenario.why_not_owed(Owed::Work("first")), None);
        for (what, meant) in
            [("work(writer)", "mean `writers`"), ("effect(firsd)", "mean `first`"), ("writers", "`work(NAME)`")]
        {
            let problems = match crate::read("owed", text(what).as_bytes(), &[]) {
                Ok(reading) => reading.problems,
                Err(rejection) => rejection.problems,
            };
            let said = format!("{:?}", problems.list);
            assert!(said.contains(meant), "{what}: {said}");
        }
    }
}
