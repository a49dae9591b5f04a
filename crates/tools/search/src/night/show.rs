//! A night in words: lines for the terminal, the key `night` of `report.json`, and entries to paste.

use std::path::Path;

use chrono::Days;
use history::counted;
use report::{shell_word, words_of, wrap};
use serde_json::{Value, json};
use sim::catalog::NamedRule;

use super::book::{Alarm, Night, Share, Status};
use super::ceiling::Ceiling;
use super::known::{Scope, highest_ceiling, why_never_known};
use super::trend::PastNight;
use crate::sweep::groups::Member;
use crate::sweep::totals::WIDTH;

/// The most new alarms in a terminal.
const SHOWN: usize = 12;
/// The most seeds of an alarm in a terminal.
const SEEDS_SHOWN: usize = 10;
/// The most nights of a trend in a terminal.
const NIGHTS_SHOWN: usize = 7;
/// The days for which a proposed entry holds.
const DAYS_PROPOSED: u64 = 14;

const INDENT: &str = "                 ";

fn put(lines: &mut Vec<String>, head: &str, text: &str) {
    lines.extend(wrap(head, &words_of(text), " ", WIDTH));
}

impl Night<'_> {
    /// New alarms count by their causes.
    fn count(&self, status: Status) -> usize {
        let alarms = self.alarms.iter().filter(|alarm| alarm.status == status);
        if status == Status::New { alarms.map(|alarm| alarm.cause).max().unwrap_or(0) } else { alarms.count() }
    }

    /// `RED: 1 new, 2 known, 0 gone`.
    pub fn headline(&self) -> String {
        let mut counts = Vec::new();
        let fingerprints = self.alarms.iter().filter(|alarm| alarm.status == Status::New).count();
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
        put(&mut lines, "           ", &format!("by {} on {}", self.known.file.display(), self.known.today));
        if self.runs == 0 {
            put(&mut lines, "           ", "it has no run; a shard is empty if there are fewer seeds than shards");
        }
        let mut hidden = 0;
        let mut proposals = Vec::new();
        for (index, alarm) in self.alarms.iter().enumerate() {
            if alarm.status == Status::New && index >= SHOWN && !all {
                hidden += 1;
                continue;
            }
            let word = match alarm.cause {
                0 => alarm.status.word().to_owned(),
                cause if index > 0 && self.alarms[index - 1].cause == cause => "  also".to_owned(),
                cause => format!("new #{cause}"),
            };
            let count = if alarm.members.is_empty() { String::new() } else { format!("{}x", alarm.members.len()) };
            let title = claim(alarm).map_or(alarm.scope.to_string(), |claim| format!("{} — {claim}", alarm.scope));
            put(&mut lines, &format!("  {word:<8}{count:>5}  "), &title);
            for text in self.details(alarm, out) {
                put(&mut lines, INDENT, &text);
            }
            proposals.extend(self.proposal(alarm, out));
        }
        if hidden > 0 {
            put(&mut lines, "           ", &format!("and {hidden} more new fingerprints (-v, or the page)"));
        }
        if !self.trend.earlier().is_empty() {
            let night = |it: &PastNight| {
                format!("{} {}, {} of {}", it.day, it.colour, it.alarms.values().sum::<usize>(), it.runs)
            };
            lines.extend(wrap("  nights   ", &Vec::from_iter(self.last_nights().iter().map(night)), " · ", WIDTH));
        }
        if !proposals.is_empty() {
            let text = format!("to keep an alarm that cannot be mended yet, add it to {}:", self.known.file.display());
            put(&mut lines, "  entries  ", &text);
            lines.extend(proposals.join("\n\n").lines().map(|line| format!("    {line}").trim_end().to_owned()));
        }
        lines
    }

    fn last_nights(&self) -> &[PastNight] {
        &self.trend.nights[self.trend.nights.len().saturating_sub(NIGHTS_SHOWN)..]
    }

    fn details(&self, alarm: &Alarm<'_>, out: &Path) -> Vec<String> {
        let mut details = Vec::new();
        if let Some((entry, share)) = alarm.entry {
            details.push(entry.about.clone());
            details.push(format!("{}; its last day is {}", share_words(share, entry.ceiling), entry.until));
        }
        if let Some(simplest) = alarm.simplest() {
            let mut seeds: Vec<String> = alarm.members.iter().take(SEEDS_SHOWN).map(|it| run_words(*it)).collect();
            if alarm.members.len() > SEEDS_SHOWN {
                seeds.push("…".to_owned());
            }
            details.push(seeds.join(", "));
            if alarm.status.is_red() && simplest.record.fingerprints().next().is_some() {
                let faults = counted(simplest.faults().count(), "fault");
                details.push(format!("{}, after {faults}", out.join(simplest.folder()).display()));
            } else if alarm.status.is_red() {
                details.push(simplest.record.command.clone());
            }
            if let Some(first) = simplest.record.fingerprint()
                && Some(&first) != alarm.fingerprint()
            {
                details.push(format!("it follows the known {first}"));
            }
        }
        if let Some(what) = alarm.fingerprint().and_then(why_never_known)
            && alarm.status == Status::New
        {
            details.push(format!("no entry may cover {what}"));
        }
        if let Some(shrunk) = &alarm.shrunk {
            details.push(format!("{}, shrunk: {}", out.join(&shrunk.file).display(), shrunk.size));
        }
        if !self.trend.earlier().is_empty() {
            let counts: Vec<String> = self.last_nights().iter().map(|it| runs_in(it, alarm).to_string()).collect();
            let before = self.last_seen(alarm).map_or("never before".to_owned(), |day| format!("before that on {day}"));
            details.push(format!("runs in the last nights: {}; {before}", counts.join(" ")));
        }
        details
    }

    /// The day of the last earlier night that had the alarm.
    fn last_seen(&self, alarm: &Alarm<'_>) -> Option<&str> {
        self.trend.earlier().iter().rfind(|night| runs_in(night, alarm) > 0).map(|night| night.day.as_str())
    }

    /// An entry for a new alarm, if it may have one. Shrinking may have dropped the fault that its mark comes from.
    fn proposal(&self, alarm: &Alarm<'_>, out: &Path) -> Option<String> {
        let fingerprint = alarm.fingerprint()?;
        if alarm.status != Status::New || why_never_known(fingerprint).is_some() {
            return None;
        }
        let simplest = alarm.simplest()?;
        let (source, seed) = match &alarm.shrunk {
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
            "about = \"\"  # what is known".to_owned(),
            format!("ceiling = \"{}\"", highest_ceiling(&alarm.scope)),
            format!("until = {}", self.known.today.checked_add_days(Days::new(DAYS_PROPOSED))?),
        ];
        Some(lines.join("\n"))
    }

    /// The command with which to go on, if the night has a red run with a story.
    pub fn next(&self, out: &Path) -> Option<String> {
        for alarm in &self.alarms {
            if let Some(member) = alarm.to_shrink() {
                return Some(member.next(alarm.shrunk.as_ref(), out));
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
            "alarms": self.alarms.iter().map(|alarm| self.alarm_json(alarm)).collect::<Value>(),
            "nights": self.trend.nights,
        })
    }

    fn alarm_json(&self, alarm: &Alarm<'_>) -> Value {
        let simplest = alarm.simplest();
        let entry = alarm.entry.map(|(entry, share)| {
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
            "status": alarm.status.word(),
            "cause": (alarm.cause > 0).then_some(alarm.cause),
            "fingerprint": alarm.scope.to_string(),
            "rule": alarm.fingerprint().map(|it| &it.rule),
            "claim": claim(alarm),
            "count": alarm.members.len(),
            "entry": entry,
            "never_known": alarm.fingerprint().and_then(why_never_known),
            "proposal": self.proposal(alarm, Path::new("")),
            "simplest": simplest.map(Member::json),
            "command": simplest.map(|it| &it.record.command),
            "diagnosis": simplest.and_then(|it| it.record.line.as_ref()?.diagnosis.as_ref()),
            "shrunk": alarm.shrunk,
            "runs": alarm.members.iter().copied().map(Member::json).collect::<Value>(),
            "trend": self.trend.nights.iter().map(|night| runs_in(night, alarm)).collect::<Value>(),
            "last_seen": self.last_seen(alarm),
        })
    }
}

/// What the simplest run says, unless the fingerprint has that already.
fn claim<'a>(alarm: &Alarm<'a>) -> Option<&'a str> {
    let record = alarm.simplest()?.record;
    let mut symptoms = record.line.iter().flat_map(|line| &line.symptoms);
    match symptoms.find(|symptom| symptom.fingerprint.as_ref() == alarm.fingerprint()) {
        Some(_) if !alarm.fingerprint()?.detail.is_empty() => None,
        Some(symptom) => Some(&symptom.claim),
        None => Some(&record.why),
    }
}

fn run_words(member: Member<'_>) -> String {
    let turn = member.record.turn.map_or(String::new(), |turn| format!(" run {turn}"));
    format!("{} {}{turn}", member.part.head.scenario, member.record.seed)
}

fn share_words(Share { runs, of, allowed, scenario }: Share<'_>, ceiling: Ceiling) -> String {
    let place = scenario.map_or(String::new(), |scenario| format!(" of {scenario}"));
    format!("its entry has {runs} of {}{place}, and {ceiling} allows {allowed}", counted(of, "run"))
}

fn runs_in(night: &PastNight, alarm: &Alarm<'_>) -> usize {
    let mut sum = 0;
    for (fingerprint, runs) in &night.alarms {
        let is_its = match &alarm.scope {
            Scope::Fingerprint(own) => own == fingerprint,
            Scope::Check(slug) => NamedRule::find(&fingerprint.rule).is_some_and(|rule| rule.check() == slug),
        };
        if is_its {
            sum += runs;
        }
    }
    sum
}
