//! A nightly sweep in words: lines for the terminal, the key `night` of `report.json`, and entries to paste.

use std::path::Path;

use chrono::Days;
use history::counted;
use report::{shell_word, words_of, wrap};
use serde_json::{Value, json};
use sim::catalog::NamedRule;

use super::ceiling::MaxFailureRate;
use super::known::{Scope, highest_ceiling, why_never_known};
use super::past_sweeps::{FailureGroup, NightlySweep, Share, Status};
use super::trend::PastSweep;
use crate::sweep::groups::Member;
use crate::sweep::totals::WIDTH;

/// The most new failures in a terminal.
const SHOWN: usize = 12;
/// The most seeds of a failure in a terminal.
const SEEDS_SHOWN: usize = 10;
/// The most nightly sweeps of a trend in a terminal.
const SWEEPS_SHOWN: usize = 7;
/// The days for which a proposed entry holds.
const DAYS_PROPOSED: u64 = 14;

const INDENT: &str = "                 ";

fn put(lines: &mut Vec<String>, head: &str, text: &str) {
    lines.extend(wrap(head, &words_of(text), " ", WIDTH));
}

impl FailureGroup<'_> {
    /// The fingerprint, and what went wrong.
    pub fn title(&self) -> String {
        claim(self).map_or(self.scope.to_string(), |claim| format!("{} — {claim}", self.scope))
    }

    /// The ceiling and the expiry date of its known-failure entry, if it has one.
    pub fn entry_limits(&self) -> Option<String> {
        let (entry, share) = self.entry?;
        Some(format!("{}; valid until {}", share_words(share, entry.ceiling), entry.until))
    }
}

impl NightlySweep<'_> {
    /// New failures count by their causes.
    fn count(&self, status: Status) -> usize {
        let failures = self.alarms.iter().filter(|failure| failure.status == status);
        if status == Status::New { failures.map(|failure| failure.cause).max().unwrap_or(0) } else { failures.count() }
    }

    /// `RED: 1 new, 2 known, 0 gone`.
    pub fn headline(&self) -> String {
        let mut counts = Vec::new();
        let fingerprints = self.alarms.iter().filter(|failure| failure.status == Status::New).count();
        for status in Status::ALL {
            let count = self.count(status);
            match status {
                Status::New if fingerprints > count => {
                    counts.push(format!("{count} new ({fingerprints} fingerprints)"))
                }
                Status::Above | Status::Expired if count == 0 => {}
                Status::Above => counts.push(format!("{count} above a ceiling")),
                _ => counts.push(format!("{count} {}", status.word())),
            }
        }
        format!("{}: {}", self.colour().to_uppercase(), counts.join(", "))
    }

    /// `out` is the folder for reports.
    pub fn lines(&self, out: &Path, all: bool) -> Vec<String> {
        let mut lines = Vec::new();
        put(&mut lines, "  night    ", &self.headline());
        put(
            &mut lines,
            "           ",
            &format!("checked against {} on {}", self.known.file.display(), self.known.today),
        );
        if self.runs == 0 {
            put(&mut lines, "           ", "nothing was run; a shard is empty if there are fewer seeds than shards");
        }
        let mut hidden = 0;
        let mut proposals = Vec::new();
        for (index, failure) in self.alarms.iter().enumerate() {
            if failure.status == Status::New && index >= SHOWN && !all {
                hidden += 1;
                continue;
            }
            let word = match failure.cause {
                0 => failure.status.word().to_owned(),
                cause if index > 0 && self.alarms[index - 1].cause == cause => "  also".to_owned(),
                cause => format!("new #{cause}"),
            };
            let count = if failure.members.is_empty() { String::new() } else { format!("{}x", failure.members.len()) };
            put(&mut lines, &format!("  {word:<8}{count:>5}  "), &failure.title());
            for text in self.details(failure, out) {
                put(&mut lines, INDENT, &text);
            }
            proposals.extend(self.proposal(failure, out));
        }
        if hidden > 0 {
            put(&mut lines, "           ", &format!("and {hidden} more new fingerprints (-v, or the page)"));
        }
        if !self.trend.earlier().is_empty() {
            let nightly = |it: &PastSweep| {
                format!("{} {}, {} of {}", it.day, it.colour, it.alarms.values().sum::<usize>(), it.runs)
            };
            lines.extend(wrap("  nights   ", &Vec::from_iter(self.last_sweeps().iter().map(nightly)), " · ", WIDTH));
        }
        if !proposals.is_empty() {
            let text = format!("to accept a failure until it is fixed, add it to {}:", self.known.file.display());
            put(&mut lines, "  entries  ", &text);
            lines.extend(proposals.join("\n\n").lines().map(|line| format!("    {line}").trim_end().to_owned()));
        }
        lines
    }

    fn last_sweeps(&self) -> &[PastSweep] {
        &self.trend.sweeps[self.trend.sweeps.len().saturating_sub(SWEEPS_SHOWN)..]
    }

    fn details(&self, failure: &FailureGroup<'_>, out: &Path) -> Vec<String> {
        let mut details = Vec::new();
        details.extend(failure.entry.map(|(entry, _)| entry.about.clone()));
        details.extend(failure.entry_limits());
        if let Some(simplest) = failure.simplest() {
            let mut seeds: Vec<String> = failure.members.iter().take(SEEDS_SHOWN).map(|it| run_words(*it)).collect();
            if failure.members.len() > SEEDS_SHOWN {
                seeds.push("…".to_owned());
            }
            details.push(seeds.join(", "));
            if failure.status.is_red() && simplest.record.fingerprints().next().is_some() {
                let faults = counted(simplest.faults().count(), "fault");
                details.push(format!("{}, after {faults}", out.join(simplest.folder()).display()));
            } else if failure.status.is_red() {
                details.push(simplest.record.command.clone());
            }
            if let Some(first) = simplest.record.fingerprint()
                && Some(&first) != failure.fingerprint()
            {
                details.push(format!("it occurred after the known failure {first}"));
            }
        }
        if let Some(what) = failure.fingerprint().and_then(why_never_known)
            && failure.status == Status::New
        {
            details.push(format!("{what} cannot be accepted as a known failure"));
        }
        if let Some(shrunk) = &failure.shrunk {
            details.push(format!("{}, shrunk: {}", out.join(&shrunk.file).display(), shrunk.size));
        }
        if !self.trend.earlier().is_empty() {
            let counts: Vec<String> = self.last_sweeps().iter().map(|it| runs_in(it, failure).to_string()).collect();
            let before =
                self.last_seen(failure).map_or("never seen before".to_owned(), |day| format!("last seen on {day}"));
            details.push(format!("failed runs in recent sweeps: {}; {before}", counts.join(" ")));
        }
        details
    }

    /// The day of the last earlier nightly sweep that had the failure.
    fn last_seen(&self, failure: &FailureGroup<'_>) -> Option<&str> {
        self.trend.earlier().iter().rfind(|nightly| runs_in(nightly, failure) > 0).map(|nightly| nightly.day.as_str())
    }

    /// Whether a new failure may be added to the known failures.
    pub fn has_proposals(&self) -> bool {
        self.alarms.iter().any(|failure| self.proposal(failure, Path::new("")).is_some())
    }

    /// An entry for a new failure, if it may have one. Shrinking may have dropped the fault that its mark comes from.
    fn proposal(&self, failure: &FailureGroup<'_>, out: &Path) -> Option<String> {
        let fingerprint = failure.fingerprint()?;
        if failure.status != Status::New || why_never_known(fingerprint).is_some() {
            return None;
        }
        let simplest = failure.simplest()?;
        let (source, seed) = match &failure.shrunk {
            Some(shrunk) if shrunk.fingerprint.as_ref() == Some(fingerprint) => (out.join(&shrunk.file), shrunk.seed),
            _ => (out.join(simplest.folder()).join("scenario.resolved.toml"), simplest.record.seed),
        };
        let name = self.known.file.file_stem()?.to_string_lossy();
        let plan =
            format!("{}.known/{seed}-{}.toml", name.trim_end_matches(".known"), fingerprint.rule.replace('/', "-"));
        let target = self.known.file.with_file_name(&plan);
        let word = |path: &Path| shell_word(&path.display().to_string());
        let lines = [
            format!("# mkdir -p {} && cp {} {}", word(target.parent()?), word(&source), word(&target)),
            "[[known]]".to_owned(),
            format!("fingerprint = {}", Value::from(fingerprint.to_string())),
            format!("plan = {}", Value::from(plan)),
            format!("seed = {seed}"),
            "about = \"\"  # describe the failure".to_owned(),
            format!("ceiling = \"{}\"", highest_ceiling(&failure.scope)),
            format!("until = {}", self.known.today.checked_add_days(Days::new(DAYS_PROPOSED))?),
        ];
        Some(lines.join("\n"))
    }

    /// The command with which to go on, if the nightly sweep has a red run with a failure timeline.
    pub fn next(&self, out: &Path) -> Option<String> {
        for failure in &self.alarms {
            if let Some(member) = failure.to_shrink() {
                return Some(member.next(failure.shrunk.as_ref(), out));
            }
        }
        None
    }

    /// The key `night` of `report.json`. The paths in its entries begin at the folder for reports.
    pub fn json(&self) -> Value {
        let mut counts = json!({});
        for status in Status::ALL {
            counts[status.word()] = self.count(status).into();
        }
        json!({
            "colour": self.colour(),
            "headline": self.headline(),
            "file": self.known.file.display().to_string(),
            "day": self.known.today.to_string(),
            "counts": counts,
            "alarms": self.alarms.iter().map(|failure| self.failure_json(failure)).collect::<Value>(),
            "nights": self.trend.sweeps,
        })
    }

    fn failure_json(&self, failure: &FailureGroup<'_>) -> Value {
        let simplest = failure.simplest();
        let entry = failure.entry.map(|(entry, share)| {
            json!({
                "covers": entry.scope.to_string(),
                "about": entry.about,
                "plan": entry.plan.display().to_string(),
                "seed": entry.seed,
                "ceiling": entry.ceiling.to_string(),
                "until": entry.until.to_string(),
                "runs": share.runs,
                "allowed": share.allowed,
                "share": share_words(share, entry.ceiling),
            })
        });
        json!({
            "status": failure.status.word(),
            "cause": (failure.cause > 0).then_some(failure.cause),
            "fingerprint": failure.scope.to_string(),
            "rule": failure.fingerprint().map(|it| &it.rule),
            "claim": claim(failure),
            "count": failure.members.len(),
            "entry": entry,
            "never_known": failure.fingerprint().and_then(why_never_known),
            "proposal": self.proposal(failure, Path::new("")),
            "simplest": simplest.map(Member::json),
            "command": simplest.map(|it| &it.record.command),
            "diagnosis": simplest.and_then(|it| it.record.line.as_ref()?.diagnosis.as_ref()),
            "shrunk": failure.shrunk,
            "runs": failure.members.iter().copied().map(Member::json).collect::<Value>(),
            "trend": self.trend.sweeps.iter().map(|nightly| runs_in(nightly, failure)).collect::<Value>(),
            "last_seen": self.last_seen(failure),
        })
    }
}

/// What the simplest run says, unless the fingerprint has that already.
fn claim<'a>(failure: &FailureGroup<'a>) -> Option<&'a str> {
    let record = failure.simplest()?.record;
    let mut symptoms = record.line.iter().flat_map(|line| &line.symptoms);
    match symptoms.find(|symptom| symptom.fingerprint.as_ref() == failure.fingerprint()) {
        Some(_) if !failure.fingerprint()?.detail.is_empty() => None,
        Some(symptom) => Some(&symptom.claim),
        None => Some(&record.why),
    }
}

fn run_words(member: Member<'_>) -> String {
    let turn = member.record.turn.map_or(String::new(), |turn| format!(" run {turn}"));
    format!("{} {}{turn}", member.part.head.scenario, member.record.seed)
}

fn share_words(Share { runs, of, allowed, scenario }: Share<'_>, ceiling: MaxFailureRate) -> String {
    let place = scenario.map_or(String::new(), |scenario| format!(" of {scenario}"));
    format!(
        "this known failure occurred in {runs} of {}{place}; its ceiling of {ceiling} allows {allowed}",
        counted(of, "run")
    )
}

fn runs_in(nightly: &PastSweep, failure: &FailureGroup<'_>) -> usize {
    let mut sum = 0;
    for (fingerprint, runs) in &nightly.alarms {
        let is_its = match &failure.scope {
            Scope::Fingerprint(own) => own == fingerprint,
            Scope::Check(slug) => NamedRule::find(&fingerprint.rule).is_some_and(|rule| rule.check() == slug),
        };
        if is_its {
            sum += runs;
        }
    }
    sum
}
