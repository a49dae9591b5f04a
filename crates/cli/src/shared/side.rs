//! One side of a comparison: a run's folder, a folder of runs, or the journals of a sweep.

use std::path::{Path, PathBuf};
use std::time::Duration;

use collections::StableSort;
use local_machine::folder;
use report::metrics::{self, Amount, Amounts, Kind};
use report::{Build, StoredResult, Verdict, read_result};
use scenario::metric::{Metric, View};
use seed_search::child::ChildRun;
use seed_search::sweep::merge::{has_journal, journals};
use seed_search::sweep::part::Part;
use seed_search::sweep::verdict::SweepVerdict::{Inconclusive, Pass, Slo};
use seed_search::token;

/// The CPU time limit for repeating a run.
const LIMIT: Duration = Duration::from_secs(1_800);
const OWN_OUT: &str = "run each side of the comparison with its own --out";
const SIMULATED: &str = "sim";
/// How many levels below a folder its runs may be: `OUT/SCENARIO/SEED`.
const DEPTH: usize = 2;

/// Why a path cannot be read as one side of a comparison.
#[derive(Debug, thiserror::Error)]
pub enum SideError {
    #[error("{0}\n  expected a run folder (OUT/SCENARIO/SEED), a sweep folder, or a folder of runs")]
    NoJournals(seed_search::sweep::merge::MergeError),
    #[error("{} has sweeps with different options; name one of its sweep*.jsonl", path.display())]
    MixedSweeps { path: PathBuf },
    #[error("{} has no runs with metrics; sweep again with this release", path.display())]
    NoMetrics { path: PathBuf },
    #[error(
        "{} and {} have different targets, {} and {}\n  {OWN_OUT}",
        folders[0].display(), folders[1].display(), targets[0], targets[1]
    )]
    MixedTargets { folders: [PathBuf; 2], targets: [String; 2] },
    #[error("{} and {} have different options\n  {OWN_OUT}", folders[0].display(), folders[1].display())]
    MixedOptions { folders: [PathBuf; 2] },
    #[error(transparent)]
    File(#[from] folder::ReadError),
    #[error(transparent)]
    Result(#[from] report::ReadError),
}

/// The result of one stored run.
pub struct Run {
    pub scenario: String,
    /// The run's trace hash.
    pub trace: String,
    pub has_passed: bool,
    /// Whether the run violated an invariant or ended without a verdict. A missed SLO does not count.
    pub has_failed: bool,
    /// The run's metrics.
    pub figures: Amounts,
    /// Repeats the run.
    pub child: ChildRun,
}

#[derive(Default)]
pub struct Side {
    /// The target of all runs: `sim`, `local` or `kafka`.
    target: String,
    /// The `--set` and `--plant` options of the runs, if the side was read from run folders.
    options: String,
    /// Describes the build, the options and the hardware.
    pub about: String,
    /// The name of the hardware profile.
    pub hardware: String,
    /// Invariant: not empty, and sorted by scenario and seed.
    pub runs: Vec<Run>,
    /// The resolved scenarios of a sweep, or the one that all run folders have.
    pub plan: Option<String>,
    /// A sentence for each thing that is missing from a sweep.
    pub gaps: Vec<String>,
}

/// The text of [`Side::about`] for simulated runs. `trust` says how far the hardware model can be trusted.
fn describe_simulation(
    build: &Build,
    options: &str,
    hardware: &str,
    trust: Option<&str>,
    mode: Option<&str>,
) -> String {
    let trust = trust.map_or(String::new(), |trust| format!("; {trust}"));
    let mode = mode.map_or(String::new(), |mode| format!("; compatibility mode: {mode}"));
    format!("build {}{options}, hardware {hardware}{trust}{mode}", token::build_name(build))
}

/// Collects the run folders below `folder`. Skips links such as `latest`, and hidden folders, which hold unfinished
/// runs.
fn find_runs(folder: &Path, depth: usize, found: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
        if !entry.file_type().is_ok_and(|kind| kind.is_dir()) || entry.file_name().to_string_lossy().starts_with('.') {
            continue;
        }
        let path = entry.path();
        if path.join("result.json").is_file() {
            found.push(path);
        } else if depth > 1 {
            find_runs(&path, depth - 1, found);
        }
    }
}

impl Side {
    pub fn read(path: &Path) -> Result<Self, SideError> {
        let folder = if path.ends_with("result.json") { path.parent().unwrap_or(path) } else { path };
        if folder.join("result.json").is_file() {
            return Self::of_run(folder);
        }
        let mut folders = Vec::new();
        find_runs(path, DEPTH, &mut folders);
        if !folders.is_empty() && !has_journal(path) {
            return Self::of_runs(folders);
        }
        Self::of_sweep(path)
    }

    fn of_sweep(path: &Path) -> Result<Self, SideError> {
        let (parts, absent) = journals(path).map_err(SideError::NoJournals)?;
        let mut runs = Vec::new();
        for Part { head, records } in &parts {
            if head.order.options() != parts[0].head.order.options() {
                return Err(SideError::MixedSweeps { path: path.to_owned() });
            }
            let file = Path::new(head.order.files.get(head.index).unwrap_or(&head.scenario));
            for record in records {
                let line = record.line.clone().unwrap_or_default();
                let child = ChildRun {
                    sets: head.order.sets.clone(),
                    plant: head.order.plant.clone(),
                    ..ChildRun::new(file, record.seed, LIMIT)
                };
                runs.push(Run {
                    scenario: head.scenario.clone(),
                    figures: line.amounts(),
                    trace: line.trace,
                    has_passed: matches!(record.verdict, Pass),
                    has_failed: !matches!(record.verdict, Pass | Slo | Inconclusive),
                    child,
                });
            }
        }

        if runs.iter().all(|run| run.figures.is_empty()) {
            return Err(SideError::NoMetrics { path: path.to_owned() });
        }

        runs.stable_sort_by(|one, other| one.key().cmp(&other.key()));
        let head = &parts[0].head;
        let trust = parts.iter().find_map(|part| Some(part.head.hardware.as_ref()?.trust.as_str()));
        let mode = Part::whose(&parts);
        let hardware = head.hardware_name().to_owned();
        let about = describe_simulation(&head.build, &head.order.options(), &hardware, trust, mode.as_deref());
        let gaps = parts.iter().flat_map(|part| part.gaps()).chain(absent).collect();
        let plan = parts.iter().map(|part| part.head.resolved.as_deref()).collect();
        Ok(Self { target: SIMULATED.to_owned(), about, hardware, runs, plan, gaps, ..Self::default() })
    }

    /// Combines the runs of these folders, of which there must be at least one.
    fn of_runs(mut folders: Vec<PathBuf>) -> Result<Self, SideError> {
        folders.stable_sort();
        let mut all = Self::of_run(&folders[0])?;
        for folder in &folders[1..] {
            let one = Self::of_run(folder)?;
            let both = || [folders[0].clone(), folder.clone()];
            if one.target != all.target {
                return Err(SideError::MixedTargets { folders: both(), targets: [all.target, one.target] });
            }
            if one.options != all.options {
                return Err(SideError::MixedOptions { folders: both() });
            }
            if one.plan != all.plan {
                all.plan = None;
            }
            all.runs.extend(one.runs);
        }

        all.runs.stable_sort_by(|one, other| one.key().cmp(&other.key()));
        if all.is_simulated() {
            // A seed that was simulated twice is one run.
            all.runs.dedup_by(|one, other| one.key() == other.key());
        }
        Ok(all)
    }

    fn of_run(folder: &Path) -> Result<Self, SideError> {
        let path = folder.join("result.json");
        let plan = folder.join("scenario.resolved.toml");
        let text = folder::read(&path)?;
        let result = read_result(&path, &text)?;
        let StoredResult { build, target, plant, usage, .. } = &result;
        let options = report::command_options(&result.sets, plant.as_deref());
        let about = if target == SIMULATED {
            let trust = usage.as_ref().map(|usage| usage.trust.as_str());
            let mode = usage.as_ref().and_then(|usage| usage.whose.as_ref()).map(|mode| mode.sentence.as_str());
            describe_simulation(build, &report::command_options(&[], plant.as_deref()), &result.hardware, trust, mode)
        } else {
            format!("target {target}, build {}{options}", token::build_name(build))
        };

        let run = Run {
            has_passed: result.verdict == Verdict::Pass,
            has_failed: !matches!(result.verdict, Verdict::Pass | Verdict::Slo | Verdict::Inconclusive),
            figures: metrics::of_result(&result),
            child: ChildRun { plant: result.plant, ..ChildRun::new(&plan, result.seed, LIMIT) },
            scenario: result.scenario,
            trace: result.trace_hash,
        };
        let StoredResult { target, hardware, .. } = result;
        Ok(Self { target, options, about, hardware, runs: vec![run], plan: folder::read(&plan).ok(), gaps: Vec::new() })
    }

    /// Keeps only the metrics to compare. A requested metric that no run has counts as a gap, so that `--gate` cannot
    /// pass without it.
    pub fn select(mut self, requested: &[Kind]) -> Self {
        let all = Vec::from_iter(self.runs.iter().map(|run| &run.figures));
        self.gaps.extend(metrics::explain_missing(requested, &all));
        for kind in metrics::all_in(&all).iter().filter(|kind| !kind.is_shown(View::Compare, requested)) {
            for run in &mut self.runs {
                run.figures.remove(&kind.key);
            }
        }
        self
    }

    /// A sentence for each harm metric that is higher in `after`, and that the comparison does not check.
    pub(crate) fn find_unchecked_harm(&self, after: &Self, requested: &[Kind]) -> Vec<String> {
        let harms = Metric::all().into_iter().filter(|metric| metric.is_in(View::Harm)).map(Kind::of);
        let mut sentences = Vec::new();
        for Kind { key, unit, .. } in harms.filter(|kind| !kind.is_shown(View::Compare, requested)) {
            let values = |runs: &[Run]| Vec::from_iter(runs.iter().filter_map(|run| run.figures.get(&key).copied()));
            for runs in self.scenarios_with(after) {
                if let [Some(a), Some(b)] = runs.map(|runs| Amount::mean(&values(runs)))
                    && b.value > a.value
                {
                    let name = &runs[0][0].scenario;
                    let [a, b] = [a, b].map(|mean| unit.show_amount(mean));
                    sentences.push(format!("In {name}, {key} rose from {a} to {b}; --allow {key}=0% checks it."));
                }
            }
        }
        sentences
    }

    pub fn is_simulated(&self) -> bool {
        self.target == SIMULATED
    }

    /// The runs of each scenario that both sides have. If each side has one scenario, their names may differ.
    pub(crate) fn scenarios_with<'a>(&'a self, other: &'a Self) -> Vec<[&'a [Run]; 2]> {
        let is_only = self.has_one_scenario() && other.has_one_scenario();
        let scenarios = |side: &'a Self| side.runs.chunk_by(|one, other| one.scenario == other.scenario);
        let partner = |own: &[Run]| scenarios(other).find(|runs| is_only || runs[0].scenario == own[0].scenario);
        scenarios(self).filter_map(|own| Some([own, partner(own)?])).collect()
    }

    fn has_one_scenario(&self) -> bool {
        self.runs[0].scenario == self.runs[self.runs.len() - 1].scenario
    }

    /// Pairs the runs of both sides that have the same scenario and seed. If each side has one scenario, the scenario
    /// names may differ.
    pub fn pairs<'a>(&'a self, other: &'a Self) -> Vec<[&'a Run; 2]> {
        let only = (self.has_one_scenario() && other.has_one_scenario()).then_some(other.runs[0].scenario.as_str());
        let partner =
            |run: &'a Run| other.runs.binary_search_by_key(&(only.unwrap_or(&run.scenario), run.child.seed), Run::key);
        self.runs.iter().filter_map(|run| Some([run, &other.runs[partner(run).ok()?]])).collect()
    }
}

impl Run {
    fn key(&self) -> (&str, u64) {
        (&self.scenario, self.child.seed)
    }
}
