//! A nightly sweep in words: lines for the terminal, the key `night` of `report.json`, and entries to paste.

use std::path::Path;

use chrono::Days;
use report::{shell_word, words_of, wrap};
use serde_json::{Value, json};
use sim::catalog::NamedRule;
use wording::counted;

use super::ceiling::MaxFailureRate;
use super::known::{Scope, highest_ceiling, why_never_known};
use super::past_sweeps::{FailureGroup, NightlySweep, Share, Status};
use super::trend::{PastSweep, Recurrence};
use crate::sweep::groups::Member;
use crate::sweep::totals::{WIDTH, verdict_line, verdict_word};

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

/// The verdict for an exit code. A sweep with suspects has runs that did not pass, so it never says `PASS`.
pub fn nightly_verdict_word(code: u8, nightly: Option<&NightlySweep<'_>>) -> &'static str {
    if code == 0 && nightly.is_some_and(|nightly| nightly.suspect_runs() > 0) { "SUSPECTS" } else { verdict_word(code) }
}

/// The same, followed by the exit code unless that is 0.
pub fn nightly_verdict_line(code: u8, nightly: Option<&NightlySweep<'_>>) -> String {
    if code == 0 { nightly_verdict_word(code, nightly).to_owned() } else { verdict_line(code) }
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

    /// Whether it is a suspect that has occurred more than once.
    pub(crate) const fn needs_triage(&self) -> bool {
        self.recurrence.runs > 1
    }

    /// In a sweep with suspects: why it is red, or that it recurs.
    pub fn assessment(&self) -> Option<String> {
        if let Some((_, reason)) = &self.red {
            return Some(reason.to_string());
        }
        let Recurrence { sweeps, runs } = self.recurrence;
        self.needs_triage().then(|| format!("triage: it recurs, with {runs} runs in {}", counted(sweeps, "sweep")))
    }
}

impl NightlySweep<'_> {
    /// New failures count by their causes, and suspects by their runs.
    fn count(&self, status: Status) -> usize {
        let failures = self.alarms.iter().filter(|failure| failure.status == status);
        match status {
            Status::New => failures.map(|failure| failure.cause).max().unwrap_or(0),
            Status::Suspect => self.suspect_runs(),
            _ => failures.count(),
        }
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
                Status::Suspect if self.has_suspects => counts.insert(0, counted(count, "suspect")),
                Status::Above | Status::Expired | Status::Suspect if count == 0 => {}
                Status::Known if self.known.file.is_none() => {}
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
        if let Some(file) = &self.known.file {
            put(&mut lines, "           ", &format!("checked against {} on {}", file.display(), self.known.today));
        }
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
        if let Some(file) = &self.known.file
            && !proposals.is_empty()
        {
            let text = format!("to accept a failure until it is fixed, add it to {}:", file.display());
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
        details.extend(failure.assessment());
        if let Some(simplest) = failure.simplest() {
            let mut seeds: Vec<String> = failure.members.iter().take(SEEDS_SHOWN).map(|it| run_words(*it)).collect();
            if failure.members.len() > SEEDS_SHOWN {
                seeds.push("…".to_owned());
            }
            details.push(seeds.join(", "));
            if failure.status <= Status::Suspect && simplest.record.fingerprints().next().is_some() {
                let faults = counted(simplest.faults().count(), "fault");
                details.push(format!("{}, after {faults}", out.join(simplest.folder()).display()));
            } else if failure.status <= Status::Suspect {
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
            && self.known.file.is_some()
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
        let file = self.known.file.as_ref()?;
        let name = file.file_stem()?.to_string_lossy();
        let plan =
            format!("{}.known/{seed}-{}.toml", name.trim_end_matches(".known"), fingerprint.rule.replace('/', "-"));
        let target = file.with_file_name(&plan);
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

    /// The command with which to go on, if the nightly sweep has a red run or a suspect with a failure timeline.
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
            "file": self.known.file.as_ref().map(|file| file.display().to_string()),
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
            "assessment": failure.assessment(),
            "needs_triage": failure.needs_triage(),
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
        None if record.fingerprint().as_ref() == failure.fingerprint() => Some(&record.why),
        None => Some(NamedRule::find(&failure.fingerprint()?.rule)?.declaration.message),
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
