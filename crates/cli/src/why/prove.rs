//! `simctl why --prove`: tests each explanation by halving the setting behind a wait and running the same seed again.

use std::path::Path;

use explain::halving::Change;
use explain::proof::{Effect, Measured, Proof, Trial, TrialError};
use explain::waits::Share;
use protocol::run_time::nanos;
use report::document::{Table, text};
use report::layout::paragraph;
use report::{Verdict, command_options, duration, shell_word};
use serde_json::{Value, json};

use super::tables::MAX_CAUSES;
use crate::shared::load::load_any;
use crate::shared::subject::Subject;

/// Why `--prove` refuses a run that tests a user's program.
pub(crate) const HAS_PROGRAMS: &str = "`--prove` needs a run without programs: an external program is replayed from a \
                                recording, which cannot show how it would react to another setting";

const NOTHING_TO_HALVE: &str = "None of the waits depends on a setting that can be halved, so nothing was rerun.";

/// The file to which a command writes the plan of a seed.
const PLAN_FILE: &str = "plan.toml";

/// The reruns for one explained interval, one for each setting.
pub struct Trials<'a> {
    proof: Proof<'a>,
    subject: &'a Subject,
    /// The options of `simctl why` that select the interval.
    choice_words: String,
    rows: Vec<Row>,
}

struct Row {
    share: Share,
    trial: Result<Trial, TrialError>,
}

impl<'a> Trials<'a> {
    /// Makes one run for each setting.
    pub fn run(proof: Proof<'a>, subject: &'a Subject, choice_words: String) -> Self {
        let rows = proof.shares().into_iter().map(|share| Row { trial: proof.try_halved(&share), share }).collect();
        Self { proof, subject, choice_words, rows }
    }

    /// At most two lines for each of the largest causes.
    pub(crate) fn brief_text(&self) -> String {
        let before = self.proof.account.length();
        let has_trials = self.rows.iter().any(|row| row.trial.is_ok());
        let title = if has_trials { "The same seed with one setting halved:" } else { NOTHING_TO_HALVE };
        let mut lines = vec![title.to_owned()];
        for Row { share, trial } in self.rows.iter().take(MAX_CAUSES) {
            match trial {
                Ok(Trial { change, verdict, after }) => {
                    let also = if change.sets.len() > 1 { " (dependent settings halved too)" } else { "" };
                    lines.push(format!("  {} {} -> {}{also}", share.name, change.from, change.to));
                    let effect = Effect::of(before, after.as_ref()).words();
                    let verdict = verdict_change(self.proof.played.result.verdict(), *verdict);
                    lines.push(format!(
                        "    {effect}: {} -> {}{verdict}",
                        duration(nanos(before)),
                        length(after.as_ref())
                    ));
                }
                Err(why) => lines.push(format!("  not tried: {}: {why}", share.name)),
            }
        }
        if self.rows.len() > MAX_CAUSES {
            lines.push(format!("  and {} more", self.rows.len() - MAX_CAUSES));
        }
        lines.join("\n")
    }

    pub fn text(&self) -> String {
        let before = self.proof.account.length();
        let mut cells = Vec::new();
        let mut lines = Vec::new();
        for Row { share, trial } in &self.rows {
            lines.push(String::new());
            let Trial { change, verdict, after } = match trial {
                Ok(trial) => trial,
                Err(why) => {
                    lines.push(paragraph("", &format!("not tried: {}: {why}", share.name)));
                    continue;
                }
            };
            cells.push(vec![
                share.name.clone(),
                change.from.clone(),
                change.to.clone(),
                duration(nanos(before)),
                length(after.as_ref()),
                Effect::of(before, after.as_ref()).words().to_owned(),
            ]);
            let mut head = format!("with {} at {}", share.name, change.to);
            if change.sets.len() > 1 {
                let dependent = change.sets[1..].join(" and ");
                head.push_str(&format!(", and {dependent} (which must stay below that setting)"));
            }
            head.push_str(verdict_change(self.proof.played.result.verdict(), *verdict));
            lines.push(paragraph("", &head));
            lines.push(paragraph("  ", &line(after.as_ref())));
            lines.push(format!("  {}", self.command(change)));
        }
        if cells.is_empty() {
            return format!("{NOTHING_TO_HALVE}\n{}", lines.join("\n"));
        }
        let table = Table::of_texts(&["setting", "from", "to", "before", "after", "effect"], 1, cells);
        format!("The same seed with one setting halved:\n\n{}{}", text::write_table(&table), lines.join("\n"))
    }

    pub fn json(&self) -> Value {
        let mut rows = Vec::new();
        for Row { share, trial } in &self.rows {
            rows.push(match trial {
                Err(why) => {
                    json!({ "name": share.name, "length_ns": nanos(share.length), "not_tried": why.to_string() })
                }
                Ok(Trial { change, verdict, after }) => json!({
                    "name": share.name,
                    "length_ns": nanos(share.length),
                    "from": change.from,
                    "to": change.to,
                    "sets": change.sets,
                    "command": self.command(change),
                    "verdict": verdict,
                    "effect": Effect::of(self.proof.account.length(), after.as_ref()).words(),
                    "after": after.as_ref().map(|after| json!({
                        "length_ns": nanos(after.account.length()),
                        "has_ended": after.has_ended,
                        "line": line(Some(after)),
                        "shares": super::json::of_shares(&after.account),
                    })),
                }),
            });
        }
        Value::Array(rows)
    }

    /// The command that repeats a trial. A `--set` can change what the seed generates, or refer to something that only
    /// the generated plan has. In those cases the command starts from the plan instead of the original scenario.
    fn command(&self, change: &Change) -> String {
        let Subject { path, seed, sets, plant, folder, .. } = self.subject;
        let why = |path: &str, sets: &[String]| {
            let options = command_options(sets, plant.as_deref());
            format!("simctl why {} --seed {seed}{}{options}", shell_word(path), self.choice_words)
        };
        let all = [&sets[..], &change.sets].concat();
        let reading = load_any(Path::new(path), &all);
        if reading.is_ok_and(|reading| reading.scenario.derive(*seed).resolved() == change.plan.resolved()) {
            return why(path, &all);
        }
        if let Some(folder) = folder {
            return why(&folder.join("scenario.resolved.toml").display().to_string(), &change.sets);
        }
        let write =
            format!("simctl explain {} --seed {seed}{} -o {PLAN_FILE}", shell_word(path), command_options(sets, None));
        format!("{write} && {}", why(PLAN_FILE, &change.sets))
    }
}

/// A suffix that says how the verdict of a trial differs from the original run's. Several verdicts are printed as FAIL,
/// so this names the kind of failure.
fn verdict_change(before: Verdict, after: Verdict) -> &'static str {
    match after {
        _ if after == before => "",
        Verdict::Pass => "; the run now passes",
        Verdict::Slo if before == Verdict::Safety => "; the run now violates no invariant, but misses an SLO",
        Verdict::Slo => "; the run now misses an SLO",
        Verdict::Safety => "; the run now violates an invariant",
        Verdict::Inconclusive => "; the run is now inconclusive",
        Verdict::Nondeterminism => "; the run is now nondeterministic",
        Verdict::Bug => "; the run now hits an internal error of simctl",
    }
}

/// The length of the interval in a rerun, or `none` if the rerun has no such interval.
fn length(after: Option<&Measured>) -> String {
    let Some(after) = after else { return "none".to_owned() };
    let length = duration(nanos(after.account.length()));
    if after.has_ended { length } else { format!("> {length}") }
}

/// Describes the waits of the interval in a rerun.
fn line(after: Option<&Measured>) -> String {
    match after {
        Some(after) if after.has_ended => after.account.line(),
        Some(_) => format!("{}: the wait had not ended when the run stopped", length(after)),
        None => "the rerun has no matching outage, rebalance or record".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_that_failed_before_is_told_how_its_failure_changed() {
        assert_eq!(verdict_change(Verdict::Slo, Verdict::Slo), "");
        assert_eq!(verdict_change(Verdict::Slo, Verdict::Safety), "; the run now violates an invariant");
    }
}
