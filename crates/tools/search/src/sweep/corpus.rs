//! Coverage-guided seeds: a folder of plans that reached something new, from which half of the seeds get a
//! changed plan.
//!
//! A plan is new if its run had a branch, a pair of branches or a pair of faults that no earlier one had. Its file is
//! an ordinary scenario whose first line lists what it reached.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use collections::StableSort;
use computer::folder;
use history::Keep;
use runtime::lock;
use scenario::Scenario;

use super::mutation::{Rng, mutate};
use super::record::{self, Done};
use super::row::fault_words;
use super::verdict::SweepVerdict;
use crate::child::{ChildRun, Report};
use crate::plan::valid;
use crate::run_summary::RunSummary;
use crate::token::digest;

/// Reads the file of a plan. `None` if it is none that can be run.
pub type ReadPlan = fn(&Path) -> Option<Scenario>;

/// The number of plans from which on they are changed. Fewer would be too much alike.
const ENOUGH: usize = 16;
/// How many changed plans are drawn for a seed until one is a valid scenario.
const ATTEMPTS: usize = 8;
const HEAD: &str = "# reached: ";

/// Why a corpus cannot be opened.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CorpusError {
    #[error("--corpus mutates random faults, but {scenario} has no [chaos] table")]
    NoChaos { scenario: String },
    #[error("{}", folder::at(folder, cause))]
    Folder { folder: PathBuf, cause: io::Error },
    /// The file of a plan cannot be read. `why` names it.
    #[error(transparent)]
    Unreadable(#[from] folder::ReadError),
    #[error("{} is not a corpus file: it does not begin with `{}`; delete it", file.display(), HEAD.trim_end())]
    NoFeatures { file: PathBuf },
}

/// The plans of one scenario.
pub struct Corpus<'a> {
    read: ReadPlan,
    scenario: &'a Scenario,
    folder: PathBuf,
    /// The names of all branches, and then those of all faults. A feature is an index into this list.
    names: Vec<String>,
    known: Mutex<Known>,
}

/// A plan that had something new.
struct Entry {
    file: PathBuf,
    features: Vec<usize>,
}

struct Known {
    plans: Vec<Entry>,
    /// For two features the number of runs that had both.
    runs: Vec<Vec<u64>>,
}

fn is_branch(feature: usize) -> bool {
    feature < probe::PROBES.len()
}

impl Known {
    /// Counts a run. Returns whether it had something new.
    fn count(&mut self, features: &[usize]) -> bool {
        let mut is_new = false;
        for (place, &one) in features.iter().enumerate() {
            for &two in &features[place..] {
                is_new |= self.runs[one][two] == 0 && is_branch(one) == is_branch(two);
                self.runs[one][two] += 1;
            }
        }
        is_new
    }

    /// The files of two plans. The first one is more likely the rarer its branches are.
    fn draw(&self, rng: &mut Rng) -> Option<[PathBuf; 2]> {
        let weight = |features: &[usize]| {
            features.iter().filter(|it| is_branch(**it)).map(|it| (1 << 30) / self.runs[*it][*it]).sum::<u64>()
        };
        let weights: Vec<u64> = self.plans.iter().map(|plan| weight(&plan.features) + 1).collect();
        if weights.len() < ENOUGH {
            return None;
        }
        let mut rest = rng.below(weights.iter().sum());
        let mut first = 0;
        while rest >= weights[first] {
            rest -= weights[first];
            first += 1;
        }
        let second = rng.index(weights.len());
        Some([self.plans[first].file.clone(), self.plans[second].file.clone()])
    }
}

/// The files of the plans in a folder, sorted. The folder is made if there is none.
fn plan_files(folder: &Path) -> io::Result<Vec<PathBuf>> {
    folder::prepare(folder, "failed", None)?;
    let mut files = Vec::new();
    for entry in std::fs::read_dir(folder)? {
        let file = entry?.path();
        if file.extension().is_some_and(|extension| extension == "toml") {
            files.push(file);
        }
    }
    files.stable_sort();
    Ok(files)
}

impl<'a> Corpus<'a> {
    /// Opens the scenario's folder below `root`. A scenario that was changed gets a new one.
    pub fn open(root: &Path, scenario: &'a Scenario, read: ReadPlan) -> Result<Self, CorpusError> {
        if scenario.chaos.is_none() {
            return Err(CorpusError::NoChaos { scenario: scenario.name.clone() });
        }
        let folder = root.join(format!("{}-{}", scenario.name, digest(&scenario.resolved())));
        let files = plan_files(&folder).map_err(|cause| CorpusError::Folder { folder: folder.clone(), cause })?;
        let branches = probe::PROBES.iter().map(|probe| probe.name.to_owned());
        let names: Vec<String> = branches.chain(fault_words().map(|word| format!("fault:{word}"))).collect();
        let mut known = Known { plans: Vec::new(), runs: vec![vec![0; names.len()]; names.len()] };
        for file in files {
            let text = folder::read(&file)?;
            let Some(reached) = text.lines().next().and_then(|first| first.strip_prefix(HEAD.trim_end())) else {
                return Err(CorpusError::NoFeatures { file });
            };
            let reached: Vec<&str> = reached.split(' ').collect();
            let features: Vec<usize> = (0..names.len()).filter(|it| reached.contains(&names[*it].as_str())).collect();
            known.count(&features);
            known.plans.push(Entry { file, features });
        }
        Ok(Self { read, scenario, folder, names, known: Mutex::new(known) })
    }

    /// Runs a seed with its own plan or with a changed one, and learns from the run.
    pub fn run(&self, child: &ChildRun, twice: bool) -> io::Result<Option<Done>> {
        let text = self.changed_plan(child.seed);
        let file =
            text.as_ref().map_or(child.file.clone(), |text| self.folder.join(format!("failed/{}.toml", digest(text))));
        let child = ChildRun { file, text, ..child.clone() };
        let Some(mut done) = record::run(&child, twice)? else { return Ok(None) };
        let has_passed = done.record.verdict == SweepVerdict::Pass;
        let mut saved = Ok(());
        match &child.text {
            Some(text) if !has_passed || child.report == Report::Always => {
                saved = folder::save(&child.file, text.as_bytes())
            }
            // No file has the plan, so no command repeats the run.
            Some(_) => done.record.command.clear(),
            None => {}
        }
        // The changes of a plan that fails would find the same bug again and again.
        if has_passed && let Some(line) = &done.record.line {
            saved = saved.and_then(|()| self.learn(line, child.text));
        }
        done.unwritten = done.unwritten.or(saved.err().map(|error| error.to_string()));
        Ok(Some(done))
    }

    fn changed_plan(&self, seed: u64) -> Option<String> {
        let mut rng = Rng(seed);
        if rng.below(2) == 0 {
            return None;
        }
        let window = &self.scenario.chaos.as_ref()?.window.value;
        let files = lock(&self.known).draw(&mut rng)?;
        // A plan that this build cannot read leaves the seed its own.
        let [plan, donor] = files.map(|file| (self.read)(&file));
        // Service is owed only for faults with enough time between them, which a change would not keep.
        let plan = plan.filter(|plan| plan.expect.keep != Keep::Service)?;
        let donor = donor?;
        (0..ATTEMPTS).map(|_| mutate(&plan, &donor, window, &mut rng).resolved()).find(|text| valid(text).is_some())
    }

    /// Keeps the plan of a run that had something new. `text` is the plan if it is not that of the seed.
    fn learn(&self, line: &RunSummary, text: Option<String>) -> io::Result<()> {
        let mut features = line.reached.clone();
        for (feature, word) in (probe::PROBES.len()..).zip(fault_words()) {
            if line.has_effect_of(word) {
                features.push(feature);
            }
        }
        let mut known = lock(&self.known);
        if known.count(&features) {
            let text = text.unwrap_or_else(|| self.scenario.derive(line.seed).resolved());
            let names: Vec<&str> = features.iter().map(|feature| self.names[*feature].as_str()).collect();
            let file = self.folder.join(format!("{}-{}.toml", line.seed, digest(&text)));
            folder::save(&file, format!("{HEAD}{}\n{text}", names.join(" ")).as_bytes())?;
            known.plans.push(Entry { file, features });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[expect(clippy::disallowed_methods, reason = "the test reads the files that it has written")]
    fn read(file: &Path) -> Option<Scenario> {
        valid(&std::fs::read_to_string(file).ok()?)
    }

    #[test]
    fn a_file_that_does_not_say_what_it_reached_is_an_error() {
        let root = tempfile::tempdir().unwrap();
        let scenario = crate::plan::of_project("swarm");
        let corpus = Corpus::open(root.path(), &scenario, read).unwrap();
        folder::save(&corpus.folder.join("empty.toml"), b"").unwrap();
        assert!(matches!(Corpus::open(root.path(), &scenario, read), Err(CorpusError::NoFeatures { .. })));
    }

    #[test]
    fn only_new_plans_are_kept_and_a_later_sweep_changes_them() {
        let root = tempfile::tempdir().unwrap();
        let scenario = crate::plan::of_project("swarm");
        let first = Corpus::open(root.path(), &scenario, read).unwrap();
        assert!((0..8).all(|seed| first.changed_plan(seed).is_none()));
        let runs = (0..ENOUGH).map(|branch| vec![branch]).chain([vec![3], vec![3, 4], vec![3, 4]]);
        for (seed, reached) in (1..).zip(runs) {
            first.learn(&RunSummary { seed, reached, ..RunSummary::default() }, None).unwrap();
        }
        let later = Corpus::open(root.path(), &scenario, read).unwrap();
        assert_eq!(lock(&later.known).plans.len(), ENOUGH + 1);
        let changed: Vec<String> = (0..16).filter_map(|seed| later.changed_plan(seed)).collect();
        assert!((3..14).contains(&changed.len()), "{}", changed.len());
        assert!(changed.iter().any(|text| text.contains("label = \"copy-")));
        assert!(changed.iter().all(|text| valid(text).unwrap().faults.iter().all(|fault| fault.within_budget)));
    }
}
