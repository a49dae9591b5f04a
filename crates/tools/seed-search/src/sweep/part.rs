//! The part of a sweep that belongs to one scenario: what was asked for, and the runs that were made.

use std::path::{Path, PathBuf};

use collections::{SortedSet, StableSort};
use local_machine::folder::{self, marked};
use local_machine::program::build;
use report::{Build, SimulationMode, Usage, command_options, shell_word};
use scenario::Scenario;
use scenario::units::show_share;
use serde::{Deserialize, Serialize};

use super::canary::Canary;
use super::record::Record;
use crate::seeds::{Seeds, Shard};
use crate::token::{build_name, digest};

/// The version of a journal's format. A new key does not change it.
pub(super) const SCHEMA_VERSION: u32 = 1;
/// A longer scenario has records or rates from a file.
const MAX_RESOLVED_BYTES: usize = 256 << 10;

/// What a sweep was asked to run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Order {
    /// The scenarios, as they were given.
    pub files: Vec<String>,
    /// The seeds of all shards.
    pub seeds: Seeds,
    pub shard: Option<Shard>,
    pub sets: Vec<String>,
    pub plant: Option<String>,
    /// The share of runs that are made twice, in millionths.
    pub double_run: u32,
    /// Only in journals of earlier releases: the folder of `--corpus`.
    pub corpus: Option<String>,
    /// What stands for the commands of programs, if these are runs of `simctl test`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub command_places: Option<String>,
    /// The number of runs of each seed, if it is given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repeat: Option<u32>,
    /// The names of the metrics that `--metric` adds to the summary.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub metrics: Vec<String>,
    /// Whether the runs record their situations.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_situations: bool,
}

impl Order {
    /// One run of each file with each seed.
    pub fn new(files: &[PathBuf], seeds: &Seeds, sets: &[String]) -> Self {
        Self {
            files: files.iter().map(|file| file.display().to_string()).collect(),
            seeds: seeds.clone(),
            shard: None,
            sets: sets.to_vec(),
            plant: None,
            double_run: 0,
            corpus: None,
            command_places: None,
            repeat: None,
            metrics: Vec::new(),
            has_situations: false,
        }
    }

    /// The turns of a seed.
    pub fn turns(&self) -> impl Iterator<Item = Option<u32>> {
        (1..=self.repeat.unwrap_or(1)).map(|turn| self.repeat.and(Some(turn)))
    }

    pub fn has(&self, seed: u64) -> bool {
        self.seeds.contains(seed) && self.shard.is_none_or(|shard| shard.has(seed))
    }

    /// `--set` and `--plant`, each after a blank.
    pub fn options(&self) -> String {
        command_options(&self.sets, self.plant.as_deref())
    }

    /// The scenarios as words of a command.
    pub fn file_words(&self) -> String {
        self.files.iter().map(|file| shell_word(file)).collect::<Vec<_>>().join(" ")
    }

    /// The command that repeats the sweep. It omits [`Self::corpus`], for which `simctl sweep` has no option.
    pub fn command(&self) -> String {
        self.command_with("")
    }

    /// The same with further options, each after a space. They precede the commands of programs, which must be last.
    pub(crate) fn command_with(&self, options: &str) -> String {
        let word = if self.command_places.is_some() { "test" } else { "sweep" };
        let mut text = format!("simctl {word} {}{options} --seeds {}{}", self.file_words(), self.seeds, self.options());
        if self.double_run > 0 {
            text.push_str(&format!(" --double-run {}", show_share(self.double_run)));
        }
        if !self.metrics.is_empty() {
            text.push_str(&format!(" --metric {}", shell_word(&self.metrics.join(","))));
        }
        if self.has_situations {
            text.push_str(" --situations");
        }
        if let Some(shard) = self.shard {
            text.push_str(&format!(" --shard {shard}"));
        }
        if let Some(repeat) = self.repeat {
            text.push_str(&format!(" --repeat {repeat}"));
        }
        text.extend(self.command_places.as_deref());
        text
    }

    /// The name of one of the sweep's files: `sweep.csv` may become `sweep-MARK-2of8.csv`. Sweeps with other options
    /// and other shards can therefore share a folder.
    pub fn file_name(&self, plain: &str) -> String {
        let (stem, extension) = plain.rsplit_once('.').expect("a file has an extension");
        let shard = self.shard.map_or(String::new(), |shard| format!("-{shard}").replace('/', "of"));
        format!("{}{shard}.{extension}", marked(stem, &self.sets, self.plant.as_deref()))
    }
}

/// A hardware profile with costs. It is stored as a list of its two texts.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(from = "[String; 2]", into = "[String; 2]")]
pub struct HardwareProfile {
    pub name: String,
    /// How far it can be trusted.
    pub trust: String,
}

impl HardwareProfile {
    fn of(scenario: &Scenario) -> Option<Self> {
        let costs = &scenario.hardware.costs;
        if costs.are_none() {
            return None;
        }
        Some(Self { name: costs.title().to_owned(), trust: Usage::of(scenario).trust })
    }
}

impl From<[String; 2]> for HardwareProfile {
    fn from([name, trust]: [String; 2]) -> Self {
        Self { name, trust }
    }
}

impl From<HardwareProfile> for [String; 2] {
    fn from(profile: HardwareProfile) -> Self {
        [profile.name, profile.trust]
    }
}

/// Why the runs of two journals do not belong into one table.
#[derive(Debug, thiserror::Error)]
pub enum Difference {
    #[error("the build differs ({one} and {two})")]
    Build { one: String, two: String },
    #[error("the scenario {name} differs")]
    Scenario { name: String },
    #[error("the broker differs ({one} and {two})")]
    Broker { one: String, two: String },
}

/// The first line of a journal.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Head {
    pub schema_version: u32,
    pub scenario: String,
    /// The scenario's place in [`Order::files`].
    pub index: usize,
    /// The digest of the scenario with all its defaults.
    pub digest: String,
    /// That text, unless it is very long. Earlier releases did not record it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resolved: Option<String>,
    /// Identifies the program that the nodes ran. `None` for Wavetank's broker.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub broker: Option<String>,
    /// The timeouts: `fast`, `kafka` or `drawn`; empty without a cluster.
    pub timers: String,
    /// `None` for ideal hardware.
    #[serde(default)]
    pub hardware: Option<HardwareProfile>,
    /// `None` without a cluster.
    #[serde(default)]
    pub whose: Option<SimulationMode>,
    /// Whether each seed draws its own cluster or loads, so that the metrics of two runs do not compare.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_swarm: bool,
    /// Whether a run stops at its first violation.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fails_fast: bool,
    pub build: Build,
    pub order: Order,
    /// `None` in `simctl run`.
    pub canary: Option<Canary>,
    /// The branches to which the numbers in the records refer.
    pub probes: Vec<String>,
    /// The situations to which the bits in the records refer.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub situations: Vec<String>,
}

impl Head {
    /// Whether each seed generates its own cluster. Journals of earlier releases show that only by their timeouts.
    pub fn has_random_clusters(&self) -> bool {
        self.has_swarm || self.timers == "drawn"
    }

    pub fn hardware_name(&self) -> &str {
        self.hardware.as_ref().map_or("ideal", |profile| &profile.name)
    }

    /// Why runs under the two heads do not belong into one table, if they do not.
    pub fn difference(&self, other: &Self) -> Option<Difference> {
        let one = build_name(&self.build);
        let two = build_name(&other.build);
        if one != two {
            return Some(Difference::Build { one: one.to_owned(), two: two.to_owned() });
        }
        if self.scenario != other.scenario || self.order.sets != other.order.sets {
            return None;
        }
        if self.digest != other.digest {
            return Some(Difference::Scenario { name: self.scenario.clone() });
        }
        let [one, two] = [self, other].map(|head| head.broker.clone().unwrap_or_default());
        (one != two).then_some(Difference::Broker { one, two })
    }
}

/// The runs of one scenario.
#[derive(Clone, Debug)]
pub struct Part {
    pub head: Head,
    pub records: Vec<Record>,
}

pub(super) fn probe_names() -> Vec<String> {
    probe::PROBES.iter().map(|probe| probe.name.to_owned()).collect()
}

impl Part {
    /// A part without runs.
    pub fn new(scenario: &Scenario, index: usize, order: &Order) -> Self {
        let timers = match scenario.cluster.timers {
            _ if !scenario.needs_cluster() => "",
            _ if scenario.swarm.iter().any(|line| line.place() == "cluster.timers") => "drawn",
            timers => timers.word(),
        };
        let resolved = scenario.resolved();
        let head = Head {
            schema_version: SCHEMA_VERSION,
            scenario: scenario.name.clone(),
            index,
            digest: digest(&resolved),
            resolved: Some(resolved).filter(|text| text.len() <= MAX_RESOLVED_BYTES),
            broker: sim::identify_brokers(scenario),
            timers: timers.to_owned(),
            hardware: HardwareProfile::of(scenario),
            whose: SimulationMode::of(scenario),
            has_swarm: !scenario.swarm.is_empty(),
            fails_fast: scenario.fail_fast,
            build: build(),
            order: order.clone(),
            canary: None,
            probes: probe_names(),
            situations: if order.has_situations { sim::all_situations() } else { Vec::new() },
        };
        Self { head, records: Vec::new() }
    }

    /// Whose behaviour and CPU prices the runs of these parts have, if any has a cluster.
    pub fn whose(parts: &[Self]) -> Option<String> {
        let heads = parts.iter().map(|part| &part.head);
        let all = SortedSet::from_iter(
            heads.filter_map(|it| it.broker.as_deref().or_else(|| Some(&it.whose.as_ref()?.sentence))),
        );
        (!all.is_empty()).then(|| Vec::from_iter(all).join(" | "))
    }

    /// The number of runs of the complete part.
    pub fn planned(&self) -> usize {
        let Order { seeds, shard, .. } = &self.head.order;
        seeds.iter().filter(|seed| shard.is_none_or(|shard| shard.has(*seed))).count() * self.head.order.turns().count()
    }

    /// The number of runs of this part and its other shards.
    pub(crate) fn planned_in_all_shards(&self) -> usize {
        self.head.order.seeds.iter().count() * self.head.order.turns().count()
    }

    /// Why a sorted part is less than a whole sweep, in sentences.
    pub fn gaps(&self) -> Vec<String> {
        let Head { scenario, order, canary, .. } = &self.head;
        let has_run = |seed: &u64| self.records.binary_search_by_key(seed, |record| record.seed).is_ok();
        let done = self.records.len();
        let planned = self.planned();
        let mut gaps = Vec::new();
        if order.repeat.is_none() {
            let mut missing = order.seeds.iter().filter(|seed| order.has(*seed) && !has_run(seed));
            if let Some(first) = missing.next() {
                let count = missing.count() + 1;
                gaps.push(format!("{count} of {planned} seeds of {scenario} were not run, starting with seed {first}"));
            }
        } else if done < planned {
            gaps.push(format!("only {done} of {planned} runs of {scenario} were made"));
        }
        if let Some(canary) = canary
            && canary.is_silent()
        {
            gaps.push(format!("the canary is {}", canary.sentence()));
        }
        gaps
    }

    /// Puts the runs in order of their seeds.
    pub fn sort(&mut self) {
        self.records.stable_sort_by_key(Record::key);
    }

    /// The path of one of the part's files.
    pub fn path(&self, out: &Path, plain: &str) -> PathBuf {
        out.join(&self.head.scenario).join(self.head.order.file_name(plain))
    }

    /// The name of a run's folder, which lies beside the part's files.
    pub fn run_name(&self, record: &Record) -> String {
        folder::run_name(record.seed, record.turn, &self.head.order.sets, self.head.order.plant.as_deref())
    }
}

#[cfg(test)]
pub mod tests {
    use super::*;
    use crate::run_summary::RunSummary;
    use crate::sweep::verdict::SweepVerdict;

    /// A part whose runs have failed with these lines, from seed 1 on.
    pub fn part(lines: Vec<Option<RunSummary>>) -> Part {
        let seeds = Seeds::read("1..9").unwrap();
        let order = Order::new(&[], &seeds, &[]);
        let record = |(seed, line)| {
            let verdict = SweepVerdict::Fail;
            let why = String::new();
            let command = String::new();
            Record { seed, turn: None, verdict, why, command, compared: false, mutated: false, wall_ms: None, line }
        };
        let scenario = crate::plan::of_project("echo");
        Part { records: (1..).zip(lines).map(record).collect(), ..Part::new(&scenario, 0, &order) }
    }
}
