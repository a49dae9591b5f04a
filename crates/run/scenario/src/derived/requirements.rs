//! What loads, programs and faults owe to a run that passes, and how `allow` releases one of them from that.

use crate::model::{Allow, Scenario};

/// A value of `what` in `allow` that names one part of a scenario.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Requirement<'a> {
    /// `work(NAME)`: that of a load or a program.
    Work(&'a str),
    /// `effect(LABEL)`: that of a fault.
    Effect(&'a str),
}

impl<'a> Requirement<'a> {
    /// `None` if `what` allows something else, such as a missed SLO.
    pub fn read(what: &'a str) -> Option<Self> {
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

impl std::fmt::Display for Requirement<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Work(name) => write!(f, "work({name})"),
            Self::Effect(label) => write!(f, "effect({label})"),
        }
    }
}

impl Scenario {
    /// The reason that `allow` gives for doing without it.
    pub fn why_not_owed(&self, owed: Requirement<'_>) -> Option<&str> {
        let allow = self.expect.allow.iter().find(|allow| Requirement::read(&allow.what) == Some(owed))?;
        Some(&allow.why)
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
    fn the_origin_of_a_fault_is_kept_and_never_depends_on_about() {
        let comments = "# Made by: simctl shrink storm.toml --seed 7\n# Fails in: simctl run a.toml --seed 7\n";
        for (head, name, keys, is_generated) in [
            ("", "owed", "'chaos-07-kill'", true),
            ("", "owed", "'copy-4711-kill'", true),
            ("", "owed", "'chaos-monkey'", false),
            ("", "owed", "'power_off-3'", false),
            ("", "owed", "'any', generated = true", true),
            ("", "isr-shrunk", "'power_off-3'", false),
            // As earlier releases wrote a shrunk scenario.
            ("", "storm-7-shrunk", "'power_off-3'", true),
            (comments, "renamed", "'power_off-3'", true),
            (comments, "storm-7-shrunk", "'kill-leader'", false),
            (comments, "storm-7-shrunk", "'rack-2'", false),
        ] {
            for about in ["A test.", "Shrunk from seed 7 of storm: a record is lost."] {
                let text = format!("{head}{SCENARIO}expect = {{}}").replace("owed", name).replace("A test.", about);
                assert!(!crate::good(&text.replace("\"first\"", keys)).faults[0].is_generated());

                let scenario = crate::good(&text.replace("\"first\"", &format!("{keys}, within_budget = true")));
                assert_eq!(scenario.faults[0].is_generated(), is_generated, "{name}: {keys}");
                assert_eq!(crate::good(&scenario.resolved()).faults[0].is_generated(), is_generated, "{name}: {keys}");
            }
        }
    }

    #[test]
    fn an_allowance_is_for_one_name_and_a_wrong_name_gets_a_suggestion() {
        let text = |what: &str| format!(r#"{SCENARIO}expect.allow = [{{ what = "{what}", why = "so" }}]"#);
        let scenario = crate::good(&text("effect(first)"));
        assert_eq!(scenario.why_not_owed(Requirement::Effect("first")), Some("so"));
        assert_eq!(scenario.why_not_owed(Requirement::Effect("second")), None);
        assert_eq!(scenario.why_not_owed(Requirement::Work("first")), None);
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
