//! The part of a sweep that belongs to one scenario, and its journal, `sweep.jsonl`.
//!
//! The journal has a line that describes the sweep, and then a line for each run. It grows as runs end, so a sweep that
//! was killed can be resumed or merged.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use computer::folder::{self, marked};
use computer::program::build;
use report::{Build, Usage, Whose, command_options, shell_word};
use scenario::Scenario;
use scenario::units::show_share;
use serde::{Deserialize, Serialize};

use super::canary::Canary;
use super::record::Record;
use crate::seeds::{Seeds, Shard};
use crate::token::{build_name, digest};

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
    /// The folder of the corpus.
    pub corpus: Option<String>,
    /// What stands for the commands of programs, if these are runs of `simctl test`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub command_places: Option<String>,
    /// The number of runs of each seed, if it is given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repeat: Option<u32>,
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

    /// The command that repeats the sweep.
    pub fn command(&self) -> String {
        let word = if self.command_places.is_some() { "test" } else { "sweep" };
        let mut text = format!("simctl {word} {} --seeds {}{}", self.file_words(), self.seeds, self.options());
        text.extend((self.double_run > 0).then(|| format!(" --double-run {}", show_share(self.double_run))));
        text.extend(self.corpus.as_ref().map(|corpus| format!(" --corpus {}", shell_word(corpus))));
        text.extend(self.shard.map(|shard| format!(" --shard {shard}")));
        text.extend(self.repeat.map(|repeat| format!(" --repeat {repeat}")));
        text.extend(self.command_places.as_deref());
        text
    }

    /// The name of one of the sweep's files: `sweep.csv` may become `sweep-MARK-2of8.csv`. Sweeps with other options
    /// and other shards can therefore share a folder.
    pub fn file_name(&self, plain: &str) -> String {
        let (stem, extension) = plain.split_once('.').expect("a file has an extension");
        let shard = self.shard.map_or(String::new(), |shard| format!("-{shard}").replace('/', "of"));
        format!("{}{shard}.{extension}", marked(stem, &self.sets, self.plant.as_deref()))
    }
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
    /// The timeouts: `fast`, `kafka` or `drawn`; empty without a cluster.
    pub timers: String,
    /// The name of a hardware profile with costs, and how far it can be trusted.
    #[serde(default)]
    pub hardware: Option<(String, String)>,
    /// `None` without a cluster.
    #[serde(default)]
    pub whose: Option<Whose>,
    pub build: Build,
    pub order: Order,
    /// `None` in `simctl run`.
    pub canary: Option<Canary>,
    /// The branches to which the numbers in the records refer.
    pub probes: Vec<String>,
}

impl Head {
    pub fn hardware_name(&self) -> &str {
        self.hardware.as_ref().map_or("ideal", |(name, _)| name)
    }

    /// Why runs under the two heads do not belong into one table, if they do not.
    pub fn difference(&self, other: &Self) -> Option<String> {
        let one = build_name(&self.build);
        let two = build_name(&other.build);
        if one != two {
            return Some(format!("the build differs ({one} and {two})"));
        }
        let is_same =
            self.scenario != other.scenario || self.order.sets != other.order.sets || self.digest == other.digest;
        (!is_same).then(|| format!("the scenario {} differs", self.scenario))
    }
}

/// The runs of one scenario.
#[derive(Clone, Debug)]
pub struct Part {
    pub head: Head,
    pub records: Vec<Record>,
}

fn probe_names() -> Vec<String> {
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
        let head = Head {
            schema_version: 1,
            scenario: scenario.name.clone(),
            index,
            digest: digest(&scenario.resolved()),
            timers: timers.to_owned(),
            hardware: Some(&scenario.hardware.costs)
                .filter(|costs| !costs.are_none())
                .map(|costs| (costs.title().to_owned(), Usage::of(scenario).trust)),
            whose: Whose::of(scenario),
            build: build(),
            order: order.clone(),
            canary: None,
            probes: probe_names(),
        };
        Self { head, records: Vec::new() }
    }

    /// Whose conduct and CPU prices the runs of these parts have, if any has a cluster.
    pub fn whose(parts: &[Self]) -> Option<String> {
        let all: BTreeSet<&str> = parts.iter().filter_map(|part| Some(&*part.head.whose.as_ref()?.sentence)).collect();
        (!all.is_empty()).then(|| Vec::from_iter(all).join(" | "))
    }

    /// The number of runs of the complete part.
    pub fn planned(&self) -> usize {
        let Order { seeds, shard, .. } = &self.head.order;
        seeds.iter().filter(|seed| shard.is_none_or(|shard| shard.has(*seed))).count() * self.head.order.turns().count()
    }

    /// Why a sorted part is less than a whole sweep, in sentences.
    pub fn gaps(&self) -> Vec<String> {
        let Head { scenario, order, canary, .. } = &self.head;
        let has_run = |seed: &u64| self.records.binary_search_by_key(seed, |record| record.seed).is_ok();
        let mut missing = order.seeds.iter().filter(|seed| order.has(*seed) && !has_run(seed));
        let (done, planned) = (self.records.len(), self.planned());
        let missing = match order.repeat {
            Some(_) => (done < planned).then(|| format!("only {done} of {planned} runs of {scenario} were made")),
            None => missing.next().map(|first| {
                format!("{} of {planned} seeds of {scenario} were not run, first {first}", missing.count() + 1)
            }),
        };
        let silent = canary.iter().filter(|canary| canary.is_silent());
        missing.into_iter().chain(silent.map(|canary| format!("the canary is {}", canary.sentence()))).collect()
    }

    /// Puts the runs in order of their seeds.
    pub fn sort(&mut self) {
        self.records.sort_by_key(Record::key);
    }

    /// The path of one of the part's files.
    pub fn path(&self, out: &Path, plain: &str) -> PathBuf {
        out.join(&self.head.scenario).join(self.head.order.file_name(plain))
    }

    /// The name of a run's folder, which lies beside the part's files.
    pub fn run_name(&self, record: &Record) -> String {
        folder::run_name(record.seed, record.turn, &self.head.order.sets, self.head.order.plant.as_deref())
    }

    pub fn journal(&self) -> String {
        std::iter::once(json_line(&self.head)).chain(self.records.iter().map(json_line)).collect()
    }

    /// Reads a journal.
    pub fn read(path: &Path) -> Result<Self, String> {
        Self::parse(&folder::read(path)?).map_err(|why| format!("{}:{why}", path.display()))
    }

    /// A last line that is cut short was being written when the sweep was killed, and is left out.
    fn parse(text: &str) -> Result<Self, String> {
        let mut lines = (1..).zip(text.trim_start_matches('\u{feff}').split_inclusive('\n'));
        let first = lines.next().map_or("", |(_, line)| line);
        let mut head: Head =
            serde_json::from_str(first).map_err(|error| format!("1: this is no journal of a sweep: {error}"))?;
        let is_name = head.scenario.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_".contains(letter));
        if head.schema_version != 1 || !is_name {
            return Err("1: another version of simctl wrote this journal".to_owned());
        }
        let theirs = std::mem::replace(&mut head.probes, probe_names());
        let places: Vec<Option<usize>> =
            theirs.iter().map(|name| head.probes.iter().position(|own| own == name)).collect();
        let mut records = Vec::new();
        for (number, line) in lines.filter(|(_, line)| !line.trim().is_empty()) {
            let mut record: Record = match serde_json::from_str(line) {
                Ok(record) => record,
                Err(_) if !line.ends_with('\n') => break,
                Err(error) => {
                    let at = error.column();
                    return Err(format!(
                        "{number}:{at}: this line is damaged; delete it, and --resume runs its seed again"
                    ));
                }
            };
            if let Some(line) = &mut record.line {
                line.reached = line.reached.iter().filter_map(|index| *places.get(*index)?).collect();
            }
            records.push(record);
        }
        Ok(Self { head, records })
    }
}

/// A line of a journal.
pub fn json_line(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("plain data") + "\n"
}

#[cfg(test)]
pub mod tests {
    use super::*;
    use crate::line::Line;
    use crate::sweep::verdict::SweepVerdict;

    /// A part whose runs have failed with these lines, from seed 1 on.
    pub fn part(lines: Vec<Option<Line>>) -> Part {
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

    #[test]
    fn a_journal_that_is_cut_keeps_its_whole_lines_and_a_damaged_one_names_the_line() {
        let mut part = part(vec![None, Some(Line { reached: vec![0, 1, 9], ..Line::default() })]);
        part.head.probes = vec!["of_another_build".to_owned(), probe::PROBES[5].name.to_owned()];
        let text = part.journal();
        assert_eq!(Part::parse(&text).unwrap().records[1].line.as_ref().unwrap().reached, [5]);
        for at in 0..text.len() {
            let whole = text[..=at].matches('\n').count();
            assert_eq!(Part::parse(&text[..at]).ok().map(|part| part.records.len()), whole.checked_sub(1));
            let error = Part::parse(&[&text[..at], "\0", &text[at..]].concat()).unwrap_err();
            assert!(error.starts_with(&format!("{}:", text[..at].matches('\n').count() + 1)), "{error}");
        }
    }
}
