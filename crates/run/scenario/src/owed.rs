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

    /// Whether a seed drew this fault. The plans of all builds show that by `within_budget` and the label:
    /// `chaos-07-kill` from a seed, `copy-4711-kill` from a mutation, and in a shrunk plan also `kill-3`.
    pub fn has_drawn(&self, fault: &FaultLine) -> bool {
        let is_number = |text: &str| text.parse::<u32>().is_ok();
        let parts: Vec<&str> = fault.label.split('-').collect();
        let is_made = match parts[..] {
            ["chaos" | "copy", number, _, ..] => is_number(number),
            // Shrinking may have made the fault a plainer one since it gave the label.
            [word, number] => self.is_shrunk() && is_number(number) && crate::fault::is_here(word),
            _ => false,
        };
        fault.within_budget && is_made
    }

    /// Shrinking gives a plan both marks. One is enough, since a plan that is kept often gets a better name or text.
    fn is_shrunk(&self) -> bool {
        self.name.ends_with("-shrunk") || self.about.starts_with("Shrunk from seed ")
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
        let mut scenario = crate::good(&format!("{SCENARIO}expect = {{}}"));
        let mut fault = scenario.faults.remove(0);
        for (label, is_made) in [
            ("chaos-07-kill", true),
            ("copy-4711-kill", true),
            ("chaos-monkey", false),
            ("power_off-3", false),
            ("kill", false),
        ] {
            fault.label = label.to_owned();
            fault.within_budget = true;
            assert_eq!(scenario.has_drawn(&fault), is_made, "{label}");
            fault.within_budget = false;
            assert!(!scenario.has_drawn(&fault), "{label}");
        }

        let mut named = scenario.clone();
        named.name = "storm-7-shrunk".to_owned();
        scenario.about = "Shrunk from seed 7 of storm: a record is lost.".to_owned();
        fault.within_budget = true;
        for (label, is_made) in [("power_off-3", true), ("kill-leader", false), ("rack-2", false)] {
            fault.label = label.to_owned();
            assert_eq!(scenario.has_drawn(&fault), is_made, "{label}");
            assert_eq!(named.has_drawn(&fault), is_made, "{label}");
        }
    }

    #[test]
    fn an_allowance_is_for_one_name_and_a_wrong_name_gets_a_suggestion() {
        let text = |what: &str| format!(r#"{SCENARIO}expect.allow = [{{ what = "{what}", why = "so" }}]"#);
        let scenario = crate::good(&text("effect(first)"));
        assert_eq!(scenario.why_not_owed(Owed::Effect("first")), Some("so"));
        assert_eq!(scenario.why_not_owed(Owed::Effect("second")), None);
        assert_eq!(scenario.why_not_owed(Owed::Work("first")), None);
        for (what, meant) in [
            ("work(writer)", "mean `writers`"),
            ("effect(firsd)", "mean `first`"),
            ("writers", "`work(NAME)`"),
            ("efect(first)", "did you mean `effect(first)`?"),
            ("wrok(writers)", "did you mean `work(writers)`?"),
            ("idle(writers)", "write `work(writers)` or `effect(writers)`"),
        ] {
            let problems = match crate::read("owed", text(what).as_bytes(), &[]) {
                Ok(reading) => reading.problems,
                Err(rejection) => rejection.problems,
            };
            let said = format!("{:?}", problems.list);
            assert!(said.contains(meant), "{what}: {said}");
        }
    }
}
