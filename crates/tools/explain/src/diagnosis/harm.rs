//! Says whether a client was harmed, from all violations of a run.
//!
//! The tags of the violated rules decide. If no rule reports harm, the answer claims only what was checked.

use history::hosts::node_id;
use history::topics::named;
use protocol::{ApiKey, TopicPartition};
use report::symptom::{Symptom, symptoms};
use report::{CheckOutcome, CheckRow, RunResult, StepRank, StoryRow, ViolationRow, story_time};
use sim::catalog::{Clue, NamedRule, Tag, reads_client_history};
use transcript::Message;
use wording::counted;

use super::line::{Line, LineClass, fetches_offset};
use super::run_index::RunIndex;
use super::steps::{Steps, UNKNOWN_CLIENT};
use crate::focus::parse_partition;

/// The kinds of damage that the rules with [`Tag::ClientHarm`] detect.
const CLIENT_DAMAGE_KINDS: &str = "lost, changed, duplicated or wrongly visible data";

/// A violation of a rule that has a certain tag, such as [`Tag::ClientHarm`].
pub struct TaggedViolation<'a> {
    pub check: &'a str,
    rule: &'static NamedRule,
    /// `None` if the check described an earlier violation of another rule, and only named this rule.
    violation: Option<&'a ViolationRow>,
    /// `None` if the time is unknown, or only the final state of the cluster shows the violation.
    at_ns: Option<u64>,
}

impl<'a> TaggedViolation<'a> {
    /// Finds the violation that harmed a client. Of several, it prefers that of the check `headline_check`, which heads
    /// the report, and then the earliest.
    pub(crate) fn find_harm(result: &'a RunResult, headline_check: &str) -> Option<Self> {
        let harms = Self::find_all(result, Tag::ClientHarm).into_iter();
        harms
            .min_by_key(|harm| (harm.violation.is_none(), harm.check != headline_check, harm.at_ns.unwrap_or(u64::MAX)))
    }

    fn find_all(result: &'a RunResult, tag: Tag) -> Vec<Self> {
        let symptoms = symptoms(result);
        let find_tagged = |name: &str| NamedRule::find(name).filter(|rule| rule.has_tag(tag));

        let mut found = Vec::new();
        for CheckRow { slug: check, outcome, .. } in &result.findings.checks {
            let CheckOutcome::Violated(violation) = outcome else { continue };
            // A violation that the scenario allows has no symptom, and is skipped.
            let Some(symptom) = symptoms.iter().find(|symptom| symptom.check == *check) else { continue };

            if let Some(rule) = violation.rule_name().and_then(find_tagged) {
                found.push(Self { check, rule, violation: Some(violation), at_ns: time_of(symptom, violation) });
            }
            for rule in violation.later_rule_names().filter_map(find_tagged) {
                found.push(Self { check, rule, violation: None, at_ns: None });
            }
        }
        found
    }

    /// When the harm happened, or else the end of the run.
    pub(crate) fn latest_time(&self, result: &RunResult) -> u64 {
        self.at_ns.unwrap_or(result.measurements.counters.virtual_ns)
    }

    /// The step in which a node caused the harm, if the check knows that step.
    pub fn step(&self) -> Option<&'a StoryRow> {
        self.violation?.story.iter().find(|step| step.first_wrong)
    }

    fn claim(&self) -> String {
        match self.violation {
            Some(violation) => violation.claim.clone(),
            None => self.rule.declaration.message.replace("{}", "…"),
        }
    }

    fn describe_time(&self) -> String {
        match self.at_ns {
            Some(at_ns) => format!("at {}", story_time(at_ns)),
            None => "by the end of the run".to_owned(),
        }
    }

    /// Adds the moment of the harm to a timeline, with the Fetch response that returned or skipped the affected record.
    pub fn add_steps(&self, run: &RunIndex<'_>, steps: &mut Steps) {
        if let Some(step) = self.step() {
            steps.add_harm(step.clone());
            return;
        }

        let at_ns = self.latest_time(run.result);
        let host = UNKNOWN_CLIENT.to_owned();
        let text =
            if self.at_ns.is_some() { self.claim() } else { format!("{}, {}", self.describe_time(), self.claim()) };
        steps.add_harm(StoryRow { at_ns, host, text, first_wrong: false, id: 0, by_check: true });
        if let Some((partition, offset)) = self.violation.and_then(first_record)
            && let Some(fetch) = last_client_fetch(run, &partition, offset, at_ns)
        {
            steps.add_line(fetch, StepRank::Evidence(0));
        }
    }
}

/// Describes whether a client was harmed. The evidence of the check `headline_check` is not repeated, because it heads
/// the report.
pub fn describe(result: &RunResult, headline_check: &str, is_fail_fast: bool) -> String {
    if let Some(harm) = TaggedViolation::find_harm(result, headline_check) {
        let mut text = format!("yes, {}: {} ({})", harm.describe_time(), harm.claim(), harm.rule.name);
        if harm.check != headline_check
            && let Some(violation) = harm.violation
        {
            for (label, evidence) in &violation.evidence {
                text += &format!("; {label}: {evidence}");
            }
        }
        return text;
    }

    let permitted = permitted_damage(result);
    let client_checks = Vec::from_iter(result.findings.checks.iter().filter(|check| reads_client_history(&check.id)));
    let was_checked = client_checks.iter().any(|check| matches!(check.outcome, CheckOutcome::Held { .. }));
    let mut parts = Vec::new();
    if was_checked {
        parts.push(match permitted {
            Some(permitted) => format!("only what the scenario permits: {permitted}"),
            None => format!("no check found that a client saw {CLIENT_DAMAGE_KINDS}"),
        });
        parts.extend(describe_gaps(result, &client_checks));
    } else {
        let cause = if is_fail_fast { "fail_fast stopped the run, so " } else { "" };
        parts.push(format!("unknown: {cause}the clients' history was not checked"));
        parts.extend(permitted.map(|permitted| format!("as the scenario permits, {permitted}")));
    }

    if let Some(damage) = TaggedViolation::find_all(result, Tag::Critical).iter().find(|it| it.check != headline_check)
    {
        parts.push(format!("inside the cluster, {} ({})", damage.claim(), damage.describe_time()));
    }
    parts.join("; ")
}

/// Describes the first data loss or client harm that the scenario permits, and that therefore does not fail the run.
fn permitted_damage(result: &RunResult) -> Option<String> {
    if let Some([first, others @ ..]) = result.findings.loss_events.as_deref() {
        let more = if others.is_empty() { String::new() } else { format!(" (the first of {})", others.len() + 1) };
        return Some(format!("{first}{more}"));
    }
    for check in &result.findings.checks {
        if let CheckOutcome::Violated(violation) = &check.outcome
            && violation.allowed
            && violation.rule_name().and_then(NamedRule::find).is_some_and(|rule| rule.has_tag(Tag::ClientHarm))
        {
            return Some(violation.claim.clone());
        }
    }
    None
}

/// Describes what the checks of the clients' history did not cover.
fn describe_gaps(result: &RunResult, client_checks: &[&CheckRow]) -> Vec<String> {
    let mut gaps = Vec::new();
    let skipped = client_checks.iter().filter(|check| matches!(check.outcome, CheckOutcome::NotJudged { .. })).count();
    if skipped > 0 {
        gaps.push(format!("{} of the clients' history did not run", counted(skipped, "check")));
    }
    if let Some(stuck) = result.findings.stuck.first() {
        let name = stuck.partition.as_deref().unwrap_or("the cluster");
        gaps.push(format!("{name} did not recover in time, so some records may be unchecked"));
    }
    gaps
}

/// When a violation happened. If it was found only at the end of the run, the time of that check does not count.
fn time_of(symptom: &Symptom, violation: &ViolationRow) -> Option<u64> {
    if violation.clues.contains(&Clue::FoundAtEnd) {
        return symptom.at_ns;
    }
    symptom.at_ns.or(violation.at_ns)
}

/// The partition and offset of the first record that a violation is about.
fn first_record(violation: &ViolationRow) -> Option<(TopicPartition, i64)> {
    violation.clues.iter().find_map(|clue| {
        let (partition, offset) = match clue {
            Clue::Record { partition, offset } => (partition.as_ref().map(named), offset),
            Clue::Gap(gap) => (None, &gap.start),
            _ => return None,
        };
        let partition = partition.or_else(|| parse_partition(violation.partition.as_deref()?))?;
        Some((partition, offset.0))
    })
}

/// Finds the last Fetch response, read by a client by `until_ns`, that returned or skipped the record at `offset`.
fn last_client_fetch(run: &RunIndex<'_>, partition: &TopicPartition, offset: i64, until_ns: u64) -> Option<Line> {
    let fetch = run.transcript.exchanges.iter().rfind(|exchange| {
        let is_read = |response: &Message| response.read.is_some_and(|read| read.at_ns <= until_ns);
        exchange.api == ApiKey::Fetch
            && node_id(&exchange.from).is_none()
            && exchange.response.as_ref().is_some_and(is_read)
            && fetches_offset(exchange, partition, offset)
    })?;
    Some(Line::of_exchange(fetch, std::slice::from_ref(partition), LineClass::Pinned))
}
