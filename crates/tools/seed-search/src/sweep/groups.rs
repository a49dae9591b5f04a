//! Groups the runs that did not pass by their cause.
//!
//! Runs are in one group if the same rule of the same check found their first violation. What broke later does not
//! count, and neither do messages or the injected bug. A cluster that is stuck and a missed SLO have no first
//! violation: those runs must also be linked by a kind of fault.

use std::path::Path;

use collections::StableSort;
use report::symptom::{PROGRESS, SLO, Symptom};
use report::{command_options, shell_word};
use scenario::traced::is_broker_set;
use serde_json::{Value, json};

use super::part::Part;
use super::record::Record;
use super::verdict::SweepVerdict;
use crate::shrink::Shrunk;
use crate::token::digest;

/// A run that did not pass.
#[derive(Clone, Copy)]
pub struct Member<'a> {
    pub part: &'a Part,
    pub record: &'a Record,
}

impl<'a> Member<'a> {
    /// The kind of each fault that had an effect before the first violation.
    pub fn faults(self) -> impl Iterator<Item = &'a str> {
        let struck = self.record.line.iter().flat_map(|line| &line.struck);
        struck.filter(|struck| struck.hits > 0).map(|struck| struck.kind.as_str())
    }

    /// The run's folder, in the folder for reports.
    pub fn folder(self) -> String {
        format!("{}/{}", self.part.head.scenario, self.part.run_name(self.record))
    }

    /// The `--set` options of the sweep that name a broker.
    pub fn broker_sets(self) -> Vec<String> {
        self.part.head.order.sets.iter().filter(|set| is_broker_set(set)).cloned().collect()
    }

    /// The command with which to go on. `out` is the folder for reports.
    pub fn next(self, shrunk: Option<&Shrunk>, out: &Path) -> String {
        let (command, folder, options) = match shrunk {
            Some(shrunk) => ("explain", shrunk.folder.clone(), String::new()),
            None => ("shrink", self.folder(), command_options(&self.broker_sets(), None)),
        };
        let places = self.part.head.order.command_places.as_deref().unwrap_or_default();
        format!("simctl {command} {}{options}{places}", shell_word(&out.join(folder).display().to_string()))
    }

    /// The run in `report.json`.
    pub(crate) fn json(self) -> Value {
        let has_folder = self.record.line.as_ref().is_some_and(|line| !line.why.is_empty());
        json!({
            "scenario": self.part.head.scenario,
            "seed": self.record.seed,
            "faults": self.faults().count(),
            "folder": has_folder.then(|| self.folder()),
            "fingerprint": self.record.fingerprint(),
        })
    }

    fn symptoms(self) -> &'a [Symptom] {
        match (self.record.verdict, &self.record.line) {
            (SweepVerdict::Fail | SweepVerdict::Slo, Some(line)) => &line.symptoms,
            _ => &[],
        }
    }

    /// The first symptom. A run that has none stands for its verdict in its scenario.
    fn cause(self) -> Symptom {
        self.symptoms().first().cloned().unwrap_or_else(|| Symptom {
            check: self.record.verdict.name().to_owned(),
            site: self.part.head.scenario.clone(),
            claim: self.record.why.clone(),
            ..Symptom::default()
        })
    }
}

/// The runs with one cause.
pub struct Group<'a> {
    /// The same for the same cause in all sweeps of a build.
    pub id: String,
    /// That of the first member.
    pub cause: Symptom,
    /// Invariant: there is at least one.
    pub members: Vec<Member<'a>>,
}

impl<'a> Group<'a> {
    /// The run with the fewest faults before its first violation.
    pub fn simplest(&self) -> Member<'a> {
        *self.members.iter().min_by_key(|member| member.faults().count()).expect("a group has a member")
    }

    /// Whether a check or an SLO has failed, so that the runs can be shrunk.
    pub fn is_checked(&self) -> bool {
        !self.members[0].symptoms().is_empty()
    }

    /// The kinds of faults that every run had before its first violation.
    pub(crate) fn common_faults(&self) -> Vec<&'a str> {
        let is_common = |kind: &&str| self.members.iter().all(|member| member.faults().any(|own| own == *kind));
        distinct(self.members[0].faults()).into_iter().filter(is_common).collect()
    }

    /// The checks that broke later in some run.
    pub(crate) fn later_checks(&self) -> Vec<&'a str> {
        distinct(self.members.iter().flat_map(|it| it.symptoms().iter().skip(1)).map(|symptom| symptom.check.as_str()))
    }
}

/// Each item once, in the order of their first occurrence.
pub fn distinct<T: PartialEq>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut list = Vec::new();
    for item in items {
        if !list.contains(&item) {
            list.push(item);
        }
    }
    list
}

/// The groups: violated guarantees first, and among those the largest.
pub fn group(parts: &[Part]) -> Vec<Group<'_>> {
    let members = parts.iter().flat_map(|part| part.records.iter().map(move |record| Member { part, record }));
    let mut groups: Vec<Group<'_>> = Vec::new();
    for member in members.filter(|member| member.record.verdict != SweepVerdict::Pass) {
        let cause = member.cause();
        let id = digest(&cause.key());
        match groups.iter_mut().find(|group| group.id == id) {
            Some(group) => group.members.push(member),
            None => groups.push(Group { id, cause, members: vec![member] }),
        }
    }
    let mut groups: Vec<Group<'_>> = groups.into_iter().flat_map(split_by_faults).collect();
    groups.stable_sort_by_key(|group| (group.members[0].record.verdict, std::cmp::Reverse(group.members.len())));
    groups
}

/// Splits a group without a first violation into parts that share no kind of fault. A failure that also comes without
/// any fault does not depend on them.
fn split_by_faults(group: Group<'_>) -> Vec<Group<'_>> {
    if ![PROGRESS, SLO].contains(&&*group.cause.check)
        || group.members.iter().any(|member| member.faults().next().is_none())
    {
        return vec![group];
    }
    let mut families: Vec<Vec<&str>> = Vec::new();
    for member in &group.members {
        let linked = families.extract_if(.., |kinds| member.faults().any(|kind| kinds.contains(&kind)));
        let joined = distinct(linked.flatten().chain(member.faults()));
        families.push(joined);
    }
    let part = |kinds: &Vec<&str>| {
        let members: Vec<_> =
            group.members.iter().copied().filter(|it| it.faults().any(|kind| kinds.contains(&kind))).collect();
        let id = if families.len() == 1 { group.id.clone() } else { format!("{}-{}", group.id, kinds[0]) };
        Group { id, cause: members[0].cause(), members }
    };
    families.iter().map(part).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run_summary::RunSummary;
    use crate::run_summary::Struck;
    use crate::sweep::part::tests::part;

    /// The seeds of each group of runs with this site, message, first violation and these faults.
    fn groups(runs: &[(&str, &str, Option<u64>, &[&str])]) -> Vec<Vec<u64>> {
        let lines = runs.iter().map(|&(site, claim, at_ns, kinds)| {
            let check = if at_ns.is_some() { "log-matching" } else { PROGRESS }.to_owned();
            let symptoms = vec![Symptom { check, site: site.into(), claim: claim.into(), at_ns, fingerprint: None }];
            let struck = kinds.iter().map(|&kind| Struck { kind: kind.into(), hits: 1, ..Struck::default() }).collect();
            Some(RunSummary { symptoms, struck, ..RunSummary::default() })
        });
        let parts = [part(lines.collect())];
        group(&parts).iter().map(|group| group.members.iter().map(|it| it.record.seed).collect()).collect()
    }

    #[test]
    fn the_wrong_step_decides_and_the_message_does_not() {
        let got =
            groups(&[("a", "x", Some(1), &["cut"]), ("b", "x", Some(1), &["cut"]), ("b", "y", Some(2), &["kill"])]);
        assert_eq!(got, [vec![2, 3], vec![1]]);
    }

    #[test]
    fn without_a_wrong_step_faults_link_the_runs() {
        let faults: [&[&str]; 4] = [&["cut"], &["clock_jump"], &["kill"], &["kill", "cut"]];
        assert_eq!(groups(&faults.map(|kinds| ("a", "", None, kinds))), [vec![1, 3, 4], vec![2]]);
    }
}
