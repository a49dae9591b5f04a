//! The names of rules. A name stays when its claim is reworded or its code moves.
//!
//! The tables beside this file have a line `NAME: CLAIM` for each rule, below the `[SLUG]` of its check. `{}` in a
//! claim stands for any text. `!` behind a name marks a rule that finds a lost, changed or invented record. A rule of
//! programs has its cure in place of its claim. A test of `tidy` compares the tables with the sources.

use std::sync::LazyLock;

use check::{CHECKS, Input};

use crate::result::ViolationRow;

const TABLES: [&str; 6] = [
    include_str!("of_runs.txt"),
    include_str!("of_messages.txt"),
    include_str!("of_shares.txt"),
    include_str!("of_work.txt"),
    include_str!("of_conduct.txt"),
    include_str!("of_programs.txt"),
];

pub const PANIC: &str = "crash/panic";
pub const EXIT: &str = "crash/exit";
pub const NO_CLUSTER: &str = "crash/no-cluster";
pub const MISSED: &str = "objective/missed";
pub const NOT_REACHED: &str = "inconclusive/not-reached";
pub const NO_WORK: &str = "inconclusive/no-work";
pub const NOT_JUDGED: &str = "inconclusive/not-judged";
pub const HUNG: &str = "run/hung";
pub const NONDETERMINISTIC: &str = "run/nondeterministic";
pub const BROKEN_LAW: &str = "run/broken-law";
pub const NO_RESULT: &str = "run/no-result";

/// The failures that no check finds.
const WITHOUT_CHECK: [(&str, &str); 11] = [
    (PANIC, "a process panicked"),
    (EXIT, "a process ended by itself, and no fault explains that"),
    (NO_CLUSTER, "the cluster did not form"),
    (MISSED, "an SLO was missed"),
    (NOT_REACHED, "an event of `reach` did not happen"),
    (NO_WORK, "a load did no work, or a written fault had no effect"),
    (NOT_JUDGED, "an invariant or an SLO could not be judged"),
    (HUNG, "the run did not end"),
    (NONDETERMINISTIC, "two runs of one seed differ"),
    (BROKEN_LAW, "the figures of the run contradict each other"),
    (NO_RESULT, "simctl ended without a result"),
];

/// One way in which a run can fail.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Rule {
    /// `answered-in-time/waiting-fetch`.
    pub name: String,
    pub claim: &'static str,
    /// Whether its breach is a lost, changed or invented record.
    pub is_of_records: bool,
}

static RULES: LazyLock<Vec<Rule>> = LazyLock::new(|| {
    let mut rules = Vec::new();
    let mut check = "";
    for line in TABLES.iter().flat_map(|table| table.lines()) {
        if let Some(slug) = line.strip_prefix('[') {
            check = slug.trim_end_matches(']');
        } else if let Some((name, claim)) = line.split_once(": ")
            && !line.starts_with('#')
        {
            let is_of_records = name.ends_with('!');
            rules.push(Rule { name: format!("{check}/{}", name.trim_end_matches('!')), claim, is_of_records });
        }
    }
    for (name, claim) in WITHOUT_CHECK {
        rules.push(Rule { name: name.to_owned(), claim, is_of_records: false });
    }
    rules
});

impl Rule {
    pub fn all() -> &'static [Self] {
        &RULES
    }

    pub fn named(name: &str) -> Option<&'static Self> {
        RULES.iter().find(|rule| rule.name == name)
    }

    /// The part of its name before the `/`.
    pub fn check(&self) -> &str {
        self.name.split_once('/').map_or(&self.name, |(check, _)| check)
    }

    /// Whether it judges a user's program or what a scenario asks for, and not the cluster.
    pub fn is_of_user(&self) -> bool {
        let check = self.check();
        ["objective", "inconclusive"].contains(&check) || scenario::PROGRAM_CHECKS.iter().any(|it| it.slug == check)
    }

    /// Whether its fingerprints go on with a text.
    pub fn has_detail(&self) -> bool {
        ["crash", "objective", "inconclusive"].contains(&self.check())
    }
}

/// The checks that judge messages, times and progress, whose alarms may be known as a whole.
pub fn broad_checks() -> impl Iterator<Item = &'static str> {
    let is_broad =
        |it: &&check::Check| it.inputs.contains(&Input::Messages) || ["C-API", "C-LIVE", "C-OWED"].contains(&it.id);
    CHECKS.iter().filter(is_broad).filter(|it| !check::Check::is_of_share_groups(it.id)).map(|check| check.slug)
}

/// The name of the rule that found a violation. A claim that the tables do not have is of the rule `unnamed`.
pub(crate) fn name_of(slug: &str, violation: &ViolationRow) -> String {
    let cure = violation.evidence.iter().find(|(label, _)| label == "cure");
    let claim = cure.map_or(&violation.claim, |(_, cure)| cure);
    let fitting = RULES.iter().filter(|rule| fits(rule.claim, claim));
    match fitting.min_by_key(|rule| (rule.check() != slug, rule.claim != claim)) {
        Some(rule) if rule.check() == slug => rule.name.clone(),
        // The tables have the claim for another check only.
        Some(rule) if rule.claim == claim => rule.name.replacen(rule.check(), slug, 1),
        _ => format!("{slug}/unnamed"),
    }
}

fn fits(pattern: &str, text: &str) -> bool {
    let Some((start, rest)) = pattern.split_once("{}") else { return pattern == text };
    let Some(text) = text.strip_prefix(start) else { return false };
    (0..=text.len()).any(|at| text.get(at..).is_some_and(|end| fits(rest, end)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn braces_stand_for_any_text() {
        assert!(fits("a {} was written {}", "a record of ü was written twice"));
        assert!(!fits("{} expired", "an offset expired too early"));
        assert!(!fits("a record", "a record is gone"));
    }

    #[test]
    fn each_table_names_checks_and_each_check_has_a_rule() {
        let slugs = CHECKS.iter().map(|it| it.slug).chain(scenario::PROGRAM_CHECKS.iter().map(|it| it.slug));
        let slugs: Vec<&str> = slugs.collect();
        for rule in &RULES[..RULES.len() - WITHOUT_CHECK.len()] {
            assert!(slugs.contains(&rule.check()), "{}", rule.name);
        }
        let without: Vec<_> = slugs.iter().filter(|slug| RULES.iter().all(|rule| rule.check() != **slug)).collect();
        assert!(without.is_empty(), "{without:?}");
    }
}
