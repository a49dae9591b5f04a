//! What a sweep found over all its scenarios: lines for the terminal, and `report.json`, which its page shows.
//!
//! Nothing here depends on the machine, on the order in which runs ended, or on shards.

use std::path::Path;

use report::metrics::Amount;
use report::{count, words_of, wrap};
use serde_json::{Value, json};

use super::canary::Canary;
use super::groups::{Group, Member, distinct, group};
use super::metrics::MetricSamples;
use super::part::Part;
use super::row::fault_words;
use super::summary::Summary;
use super::verdict::SweepVerdict;
use crate::run_summary::RunSummary;
use crate::shrink::Shrunk;
use crate::situations::SituationCounts;

/// The most groups in a terminal, so that they fit on a screen.
const SHOWN: usize = 12;

pub struct Overview<'a> {
    parts: &'a [Part],
    pub groups: Vec<Group<'a>>,
    /// For each group its shrunk scenario, if there is one.
    pub shrunk: Vec<Option<Shrunk>>,
}

impl<'a> Overview<'a> {
    /// `parts` are sorted, and there is at least one.
    pub fn of(parts: &'a [Part]) -> Self {
        let groups = group(parts);
        Self { parts, shrunk: vec![None; groups.len()], groups }
    }

    /// The canary; a silent one if some shard had that.
    pub fn canary(&self) -> Option<&Canary> {
        self.parts.iter().filter_map(|part| part.head.canary.as_ref()).max_by_key(|canary| canary.is_silent())
    }

    /// The commands that repeat the sweep.
    pub fn commands(&self, options: &str) -> Vec<String> {
        distinct(self.parts.iter().map(|part| part.head.order.command_with(options)))
    }

    /// How rare a bug must be to have stayed unseen. Changed plans do not count, since they are not independent.
    pub fn rarity(&self) -> String {
        let passed =
            |part: &Part| part.records.iter().filter(|it| it.verdict == SweepVerdict::Pass && !it.mutated).count();
        let clean = self.parts.iter().map(passed).min().unwrap_or(0);
        let each = if self.parts.len() > 1 { " of each scenario" } else { "" };
        if clean < 5 || self.canary().is_some_and(Canary::is_silent) {
            return format!("too few passing seeds{each} to rule out any bug");
        }
        let one_in = count((1.0 / (1.0 - 0.05_f64.powf(1.0 / clean as f64))) as u64);
        let clean = count(clean as u64);
        format!(
            "{clean} seeds{each} passed; a bug that fails fewer than 1 seed in {one_in} may have been \
             missed (95 % confidence)"
        )
    }

    /// How changed plans compare with those of the seeds, if an earlier release has made the sweep with `--corpus`.
    fn corpus(&self) -> Option<String> {
        if self.parts.iter().all(|part| part.head.order.corpus.is_none()) {
            return None;
        }
        let not_passed = |mutated: bool| {
            let runs = self.parts.iter().flat_map(|part| &part.records).filter(|record| record.mutated == mutated);
            let failed = runs.clone().filter(|record| record.verdict != SweepVerdict::Pass).count();
            format!("{failed} of {}", runs.count())
        };
        Some(format!(
            "did not pass: {} mutated scenarios, and {} newly generated ones",
            not_passed(true),
            not_passed(false)
        ))
    }

    /// How many situations were reached, if the runs have recorded them.
    pub fn situations(&self) -> Option<String> {
        situation_counts(self.parts).sentence()
    }

    /// The groups. `out` is the folder for reports.
    pub fn lines(&self, out: &Path, all: bool) -> Vec<String> {
        let mut lines = Vec::new();
        let mut put = |head: &str, text: &str| lines.extend(wrap(head, &words_of(text), " ", 100));
        if !self.groups.is_empty() {
            put("  failed   ", &format!("grouped by their first violation ({})", self.groups.len()));
        }
        let shown = if all { usize::MAX } else { SHOWN };
        for (index, (group, shrunk)) in self.groups.iter().zip(&self.shrunk).enumerate().take(shown) {
            let head = format!("  {:>3} {:>4}x  ", format!("#{}", index + 1), group.members.len());
            let indent = " ".repeat(head.len());
            put(&head, &format!("{} — {}", group.cause.check, group.cause.claim));
            let simplest = group.simplest();
            let common = group.common_faults();
            if !group.is_checked() {
                put(&indent, &simplest.record.command);
                continue;
            }
            let faults = simplest.faults().count();
            let mut text = format!(
                "{}, after {faults} fault{}",
                out.join(simplest.folder()).display(),
                if faults == 1 { "" } else { "s" }
            );
            if group.members.len() > 1 && !common.is_empty() {
                text.push_str(&format!("; all had {}", common.join(", ")));
            }
            put(&indent, &text);
            if let Some(shrunk) = shrunk {
                put(&indent, &format!("{}, shrunk: {}", out.join(&shrunk.folder).display(), shrunk.size));
            }
        }
        if self.groups.len() > shown {
            put("           ", &format!("and {} more groups (-v, or the page)", self.groups.len() - shown));
        }
        lines
    }

    /// What Kafka risks in the runs. Random clusters are left out, because they stand for no cluster of the user.
    pub fn kafka_risks(&self) -> Vec<String> {
        let mut tally = report::KafkaRiskTally::default();
        for part in self.parts.iter().filter(|part| !part.head.has_random_clusters()) {
            for line in part.records.iter().filter_map(|record| record.line.as_ref()) {
                tally.add_run(&line.kafka_risks, &format_args!("{}, seed {}", part.head.scenario, line.seed));
            }
        }
        tally.sentences()
    }

    /// Kafka's risks, the corpus and the canary.
    pub fn notes(&self) -> Vec<String> {
        let mut lines = Vec::new();
        let mut put = |head: &str, text: &str| lines.extend(wrap(head, &words_of(text), " ", 100));
        for risk in self.kafka_risks() {
            put("  risk     ", &risk);
        }
        if let Some(text) = self.situations() {
            put("  reach    ", &text);
        }
        if let Some(text) = self.corpus() {
            put("  corpus   ", &text);
        }
        if let Some(canary) = self.canary() {
            put("  canary   ", &canary.sentence());
            put("           ", &self.rarity());
        }
        lines
    }

    /// The command with which to go on, if something failed.
    pub fn next(&self, out: &Path) -> Option<String> {
        let (group, shrunk) = self.groups.iter().zip(&self.shrunk).find(|(group, _)| group.is_checked())?;
        Some(group.simplest().next(shrunk.as_ref(), out))
    }

    /// The content of `report.json`. `root` leads from its folder to the folder for reports.
    pub fn json(&self, verdict: &str, root: &str) -> Value {
        let groups = self.groups.iter().zip(&self.shrunk).map(|(group, shrunk)| group_json(group, shrunk.as_ref()));
        json!({
            "schema_version": 1,
            "verdict": verdict,
            "build": self.parts[0].head.build,
            "commands": self.commands(""),
            "root": root,
            "canary": self.canary().map(Canary::sentence),
            "corpus": self.corpus(),
            "kafka_risks": self.kafka_risks(),
            "rarity": self.rarity(),
            "groups": groups.collect::<Value>(),
            "scenarios": self.parts.iter().map(scenario_json).collect::<Value>(),
            "coverage": coverage(self.parts),
        })
    }
}

fn group_json(group: &Group<'_>, shrunk: Option<&Shrunk>) -> Value {
    let simplest = group.simplest();
    json!({
        "id": group.id,
        "verdict": simplest.record.verdict,
        "check": group.cause.check,
        "site": group.cause.site,
        "rule": simplest.record.fingerprint().map(|it| it.rule),
        "fingerprint": simplest.record.fingerprint(),
        "claim": group.cause.claim,
        "count": group.members.len(),
        "common_faults": group.common_faults(),
        "later_checks": group.later_checks(),
        "simplest": simplest.json(),
        "command": simplest.record.command,
        "diagnosis": simplest.record.line.as_ref().map(|line| &line.diagnosis),
        "shrunk": shrunk,
        "runs": group.members.iter().copied().map(Member::json).collect::<Value>(),
    })
}

fn scenario_json(part: &Part) -> Value {
    let metric = |key: &str, of: fn(&RunSummary) -> Option<f64>, less_is_worse: bool| {
        let mut metric = MetricSamples::default();
        for record in &part.records {
            let Some(line) = &record.line else { continue };
            let is_lower_bound = line.lower_bounds.iter().any(|it| it == key);
            metric.add(of(line).map(|value| Amount { value, is_lower_bound }), record.seed);
        }
        metric.spread(less_is_worse).map(|spread| spread.json_with_percentiles())
    };
    let runs =
        |verdict: &SweepVerdict| (verdict.name(), part.records.iter().filter(|it| it.verdict == *verdict).count());
    // Each cell has its first and its last seed, its runs, and those of them that did not pass.
    let cells = part.records.chunks(part.records.len().div_ceil(400).max(1)).map(|cell| {
        let failed = cell.iter().filter(|record| record.verdict != SweepVerdict::Pass).count();
        json!([cell[0].seed, cell[cell.len() - 1].seed, cell.len(), failed])
    });
    let mut json = json!({
        "name": part.head.scenario,
        "options": part.head.order.options().trim(),
        "timers": part.head.timers,
        "hardware": part.head.hardware,
        "whose": part.head.whose,
        "has_swarm": part.head.has_random_clusters(),
        "planned": part.planned(),
        "runs": part.records.len(),
        "run_twice": part.records.iter().filter(|record| record.compared).count(),
        "totals": SweepVerdict::ALL.iter().map(runs).collect::<Value>(),
        "strip": cells.collect::<Value>(),
        "throughput_per_s": metric("throughput", |line| line.throughput, true),
        "p99_ns": metric("p99", |line| Some(line.latency?.p99_us as f64 * 1e3), false),
        "unavailable_ns": metric("outage", |line| Some(line.unavailable_ns? as f64), false),
    });
    Summary::of(&part.records, &part.head.order.metrics).add_to(&mut json);
    json
}

fn situation_counts(parts: &[Part]) -> SituationCounts<'_> {
    let mut counts = SituationCounts::default();
    for Part { head, records } in parts {
        let runs: Vec<_> = records.iter().filter_map(|record| Some(&record.line.as_ref()?.situations)).collect();
        counts.add(&head.situations, &runs);
    }
    counts
}

/// The runs that reached one branch.
#[derive(Clone, Default)]
struct BranchRuns<'a> {
    runs: u64,
    /// The scenario and the seed of the first.
    first: Option<(&'a str, u64)>,
}

/// The faults, pairs of faults and branches that the runs had, and how the number of branches grew with the runs.
fn coverage(parts: &[Part]) -> Value {
    let words: Vec<&str> = fault_words().collect();
    let mut pairs = vec![vec![0_u64; words.len()]; words.len()];
    let mut branches = vec![BranchRuns::default(); probe::PROBES.len()];
    let mut runs = 0_u64;
    let mut reached = 0_u64;
    let mut discovery = Vec::new();
    // The runs count in the order in which a sweep starts them.
    for index in 0..parts.iter().map(|part| part.records.len()).max().unwrap_or(0) {
        for part in parts {
            let Some(line) = part.records.get(index).and_then(|record| record.line.as_ref()) else { continue };
            let faults: Vec<usize> = (0..words.len()).filter(|fault| line.has_effect_of(words[*fault])).collect();
            for &one in &faults {
                for &two in &faults {
                    pairs[one][two] += 1;
                }
            }
            let reached_before = reached;
            for &branch in &line.reached {
                let branch = &mut branches[branch];
                if branch.runs == 0 {
                    branch.first = Some((&part.head.scenario, line.seed));
                    reached += 1;
                }
                branch.runs += 1;
            }
            runs += 1;
            if reached > reached_before {
                discovery.push((runs, reached));
            }
        }
    }
    discovery.push((runs, reached));
    let mut rows = Vec::new();
    for (probe, branch) in probe::PROBES.iter().zip(branches) {
        rows.push(json!({ "name": probe.name, "about": probe.about, "runs": branch.runs, "first": branch.first }));
    }
    let situations = situation_counts(parts).by_name;
    json!({ "faults": words, "fault_pairs": pairs, "branches": rows, "discovery": discovery, "situations": situations })
}
