//! Reads the scenario of every combination of values, before anything runs.

use report::Usage;
use report::chart::{describe_hardware, describe_setup};
use scenario::codecs::codec_prices;
use scenario::{Reading, Rejection, Scenario, Severity, Values};
use seed_search::child::ChildRun;

use super::model::{Grid, GridPoint, List, push_new};
use crate::arguments::target::{On, RealArguments};
use crate::shared::answers::batch;
use crate::shared::error::CommandError;
use crate::shared::estimate;
use crate::shared::load::load;
use crate::shared::terminal::Terminal;

const MAX_VALUES: usize = 200;
const MAX_POINTS: usize = 1_000;

const CODEC_COST: &str = "This hardware has no CPU costs for the codecs, so only their compression ratios differ. Use \
    --profile kafka to include them.";
const CODEC_DATA: &str = "These records cannot show which codec compresses better; give the producers a `template` \
    or `lines`.";

/// What all runs of a command share.
pub struct Setup {
    pub seeds: Vec<u64>,
    /// `None` for the simulator.
    pub real: Option<RealArguments>,
    pub jobs: Option<usize>,
}

impl Setup {
    fn target(&self) -> &'static str {
        self.real.as_ref().and_then(|real| real.target.on.as_ref()).map_or("sim", On::word)
    }

    /// Keeps the reports of different targets apart.
    pub(crate) fn folder_suffix(&self) -> String {
        if self.real.is_some() { format!("-{}", self.target()) } else { String::new() }
    }
}

#[derive(Default)]
pub struct Plan {
    /// Its points have no runs yet.
    pub grid: Grid,
    /// For each point, the template of its runs. The seed is filled in later.
    pub children: Vec<ChildRun>,
    /// The index of each invalid point, with the problems of its scenario.
    rejections: Vec<(usize, Box<Rejection>)>,
    /// The first valid point's scenario, for its warnings.
    first: Option<Reading>,
    /// The assumptions behind the simulated metrics. `conditions` is for the full report, and `models` for the screen.
    pub conditions: Vec<String>,
    pub models: Vec<String>,
    /// What the comparison cannot show.
    pub caveats: Vec<String>,
    /// The expected time of all runs together.
    pub seconds: f64,
}

/// Refuses a grid that is too large. `lengths` has the number of values of each list.
pub fn check_size(lengths: &[usize], seeds: usize) -> Result<(), CommandError> {
    if lengths.iter().any(|length| *length > MAX_VALUES) {
        return Err(CommandError::Usage(format!("a sweep takes at most {MAX_VALUES} values in each list")));
    }
    let points = lengths.iter().copied().fold(1, usize::saturating_mul);
    if points > MAX_POINTS {
        let product = Vec::from_iter(lengths.iter().map(usize::to_string)).join(" x ");
        return Err(CommandError::Usage(format!(
            "the grid has {product} combinations, but the limit is {MAX_POINTS}; use fewer lists or fewer values"
        )));
    }
    batch::check_run_count(points.saturating_mul(seeds))
}

impl Plan {
    /// Plans a point for each combination of values. `child_of` builds its run from one value of each list.
    pub fn new(lists: Vec<List>, child_of: &dyn Fn(&[&str]) -> ChildRun, setup: &Setup) -> Self {
        let mut plan = Self::default();
        let mut differences = PointDifferences::default();
        for indexes in combinations(&lists) {
            let values = lists.iter().zip(&indexes).map(|(list, index)| list.values[*index].as_str());
            let child = ChildRun { has_details: true, ..child_of(&Vec::from_iter(values)) };
            let mut point = GridPoint { indexes, ..GridPoint::default() };
            match load(&child.file, &child.sets) {
                Ok(reading) => {
                    point.is_unthrottled = is_unthrottled(&reading.scenario);
                    differences.add(&reading.scenario, &plan.first.as_ref().unwrap_or(&reading).scenario);
                    plan.add_scenario(&reading.scenario, setup);
                    plan.first.get_or_insert(reading);
                }
                Err(rejection) => {
                    point.invalid = Some(first_error(&rejection));
                    plan.rejections.push((plan.children.len(), rejection));
                }
            }
            plan.grid.points.push(point);
            plan.children.push(child);
        }

        plan.caveats = differences.caveats(setup);
        plan.grid.lists = lists;
        plan.grid.caption =
            vec![describe_setup(&plan.grid.scenario, &differences.hardware(setup)), describe_seeds(&setup.seeds)];
        plan.grid.caption.extend(plan.caveats.clone());
        plan
    }

    fn add_scenario(&mut self, scenario: &Scenario, setup: &Setup) {
        let runs = setup.seeds.len() as f64;
        if setup.real.is_some() {
            self.seconds += runs * estimate::real_seconds_per_run(scenario);
        } else {
            self.seconds += runs * estimate::seconds_per_run(scenario);
            push_new(&mut self.conditions, batch::conditions(scenario));
            push_new(&mut self.models, batch::describe_model(scenario));
        }
        self.grid.scenario.clone_from(&scenario.name);
    }

    pub(crate) fn print_warnings(&self, terminal: &mut Terminal) {
        if let Some(reading) = &self.first {
            terminal.warn(&reading.problems, &reading.source);
        }
    }

    pub(crate) fn valid_points(&self) -> usize {
        self.grid.points.iter().filter(|point| point.invalid.is_none()).count()
    }

    /// Fails if a value is invalid in every combination, because that is a mistake in the command rather than a result.
    pub(crate) fn refuse_unusable_values(&mut self) -> Result<(), CommandError> {
        let points = &self.grid.points;
        for (point, rejection) in self.rejections.drain(..) {
            for (list, value) in points[point].indexes.iter().enumerate() {
                if points.iter().all(|other| other.indexes[list] != *value || other.invalid.is_some()) {
                    return Err(rejection.into());
                }
            }
        }
        Ok(())
    }
}

pub(crate) fn describe_seeds(seeds: &[u64]) -> String {
    match seeds {
        [only] => format!("Seed {only}"),
        _ => format!("Medians of {} seeds; whiskers show the lowest and the highest result", seeds.len()),
    }
}

/// Every combination of one value index from each list. The last list changes fastest.
fn combinations(lists: &[List]) -> Vec<Vec<usize>> {
    let mut all = vec![Vec::new()];
    for list in lists {
        for start in std::mem::take(&mut all) {
            all.extend((0..list.values.len()).map(|index| [&start[..], &[index]].concat()));
        }
    }
    all
}

/// Whether a measured phase has the rate `max` or `sustainable`. A phase may inherit its rate from an earlier phase.
pub(crate) fn is_unthrottled(scenario: &Scenario) -> bool {
    let mut follows_cluster = false;
    for phase in &scenario.phases {
        if phase.pacing.rate.is_some() {
            follows_cluster = phase.pacing.follows_cluster();
        }
        if follows_cluster && phase.measure {
            return scenario.loads.iter().any(|load| load.options.shape.rate == scenario::RateSource::Phases);
        }
    }
    false
}

pub(super) fn first_error(rejection: &Rejection) -> String {
    let error = rejection.problems.list.iter().find(|problem| problem.severity == Severity::Error);
    error.map(|problem| problem.title.clone()).unwrap_or_default()
}

/// How the scenarios of the points differ in their hardware and codecs, for the caption and the caveats.
#[derive(Default)]
struct PointDifferences {
    profiles: Vec<String>,
    machines: Vec<String>,
    has_synthetic_values: bool,
    has_free_codecs: bool,
}

impl PointDifferences {
    fn add(&mut self, scenario: &Scenario, first: &Scenario) {
        push_new(&mut self.profiles, scenario.hardware.costs.title().to_owned());
        push_new(&mut self.machines, Usage::of(scenario).machine.unwrap_or_default());

        for (load, other) in scenario.loads.iter().zip(&first.loads) {
            if load.options.compression != other.options.compression {
                self.has_free_codecs |= codec_prices(scenario, "").is_empty();
                self.has_synthetic_values |=
                    matches!(load.options.shape.content, Values::Random | Values::Compressible(_));
            }
        }
    }

    fn hardware(&self, setup: &Setup) -> String {
        let machine = if let [only] = &self.machines[..] { only.as_str() } else { "varied by the sweep" };
        describe_hardware(setup.target(), &self.profiles.join(", "), (!machine.is_empty()).then_some(machine))
    }

    fn caveats(&self, setup: &Setup) -> Vec<String> {
        let mut caveats = Vec::new();
        if self.has_synthetic_values {
            caveats.push(CODEC_DATA.to_owned());
        }
        if self.has_free_codecs && setup.real.is_none() {
            caveats.push(CODEC_COST.to_owned());
        }
        caveats
    }
}
