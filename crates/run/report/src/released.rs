//! The result of a run as it was released, and the functions that took it. Only the paths of releases lead here.

use collections::SortedMap;
use history::exchanges::Exchanges;
use scenario::released::Scenario;
use scenario::timers::Bound;
use serde::{Serialize, Serializer};

use crate::borders::BorderRow;
use crate::circumstances::{AcksRow, Conditions, OutageRow, OverloadRow};
use crate::excuse::Excuse;
use crate::fingerprint::Mark;
use crate::idle::IdleRow;
use crate::measure::benchmark::BenchmarkFigures;
use crate::measure::{Delivery, Measured, Window};
use crate::not_judged::NotJudged;
use crate::programs::ProgramRow;
use crate::racks::RackTraffic;
use crate::real_target::RealTarget;
use crate::result::{
    self, Build, CheckRow, CoreRow, Cost, Crash, EventCount, LossRow, ReachRow, SkippedRow, SloRow, StuckRow, Verdict,
    ViolationRow, first_violation,
};
use crate::terminal::{self, Style};
use crate::usage::{self, PredictionError, ResourceRow, WorkRow};
use crate::users::UserRow;
use crate::whose::Whose;

/// [`crate::RunResult`] describes the fields.
#[derive(Clone, PartialEq, Debug)]
pub struct RunResult {
    pub schema_version: u32,
    pub scenario: String,
    pub about: String,
    pub path: String,
    pub sets: Vec<String>,
    pub plant: Option<String>,
    pub seed: u64,
    pub target: String,
    pub hardware: String,
    pub build: Build,
    pub trace_hash: String,
    pub verdict: Verdict,
    pub why: Vec<String>,
    pub virtual_ns: u64,
    pub events: u64,
    pub produce_requests: u64,
    pub requests: u64,
    pub keep: String,
    pub allowed: Vec<String>,
    pub windows: Vec<Window>,
    pub measured: Measured,
    pub checks: Vec<CheckRow>,
    pub slo: Vec<SloRow>,
    pub reached: Vec<ReachRow>,
    pub bound: Option<Bound>,
    pub crashes: Vec<Crash>,
    pub stops: Vec<Crash>,
    pub skipped: Vec<SkippedRow>,
    pub core: Option<CoreRow>,
    pub stuck: Vec<StuckRow>,
    pub losses: Vec<LossRow>,
    pub sometimes: Vec<(String, u64)>,
    pub conditions: Conditions,
    pub outages: Vec<OutageRow>,
    pub overload: Option<OverloadRow>,
    pub acks: Vec<AcksRow>,
    pub usage: Usage,
}

/// [`crate::Usage`] describes the fields.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize)]
#[non_exhaustive]
pub struct Usage {
    pub machine: Option<String>,
    pub trust: String,
    pub requests: u64,
    pub network_bytes: u64,
    pub disk_operations: u64,
    pub disk_bytes: u64,
    pub syncs: u64,
    pub sync_ns: u64,
    pub events: u64,
    pub happened: Vec<(&'static str, u64)>,
    pub work: Vec<WorkRow>,
    pub resources: Vec<ResourceRow>,
    #[serde(skip)]
    unreleased: Unreleased,
}

/// What the released types have no field for. Without it a summary of theirs would say that nothing was excused.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
struct Unreleased {
    errors: Vec<PredictionError>,
    racks: Option<RackTraffic>,
    whose: Option<Whose>,
    scale: crate::scale::Scale,
    command_places: Option<String>,
    is_served: bool,
    delivery: Delivery,
    excused: Vec<Excuse>,
    by_design: Vec<Excuse>,
    not_judged: Vec<NotJudged>,
    users: Vec<UserRow>,
    exchanges: Option<Exchanges>,
    themes: Vec<String>,
    borders: Option<Vec<BorderRow>>,
    is_plant_unreached: bool,
    was_interrupted: bool,
    idle: Vec<IdleRow>,
    lacks_only_work: bool,
    marks: SortedMap<String, Mark>,
    programs: Vec<ProgramRow>,
    real: Option<RealTarget>,
    benchmark: Option<BenchmarkFigures>,
}

impl Usage {
    /// The description of a scenario's hardware, of which nothing is used yet.
    pub fn of(scenario: &Scenario) -> Self {
        let scenario = &scenario.current();
        let usage::Usage { machine, trust, errors, .. } = usage::Usage::of(scenario);
        let unreleased = Unreleased {
            errors,
            whose: Whose::of(scenario),
            command_places: crate::command::command_places(scenario),
            ..Unreleased::default()
        };
        Self { machine, trust, unreleased, ..Self::default() }
    }
}

impl RunResult {
    /// The command that repeats the run.
    pub fn command(&self) -> String {
        self.current().command()
    }

    /// The violation that is reported first.
    pub fn violation(&self) -> Option<(&CheckRow, &ViolationRow)> {
        first_violation(&self.checks)
    }

    fn current(&self) -> result::RunResult {
        let result = self.clone();
        let usage = result.usage;
        let unreleased = usage.unreleased;
        result::RunResult {
            schema_version: result.schema_version,
            scenario: result.scenario,
            about: result.about,
            path: result.path,
            sets: result.sets,
            plant: result.plant,
            seed: result.seed,
            target: result.target,
            hardware: result.hardware,
            build: result.build,
            trace_hash: result.trace_hash,
            verdict: result.verdict,
            why: result.why,
            virtual_ns: result.virtual_ns,
            events: result.events,
            produce_requests: result.produce_requests,
            requests: result.requests,
            keep: result.keep,
            allowed: result.allowed,
            windows: result.windows,
            measured: result.measured,
            checks: result.checks,
            slo: result.slo,
            reached: result.reached,
            bound: result.bound,
            crashes: result.crashes,
            stops: result.stops,
            skipped: result.skipped,
            core: result.core,
            stuck: result.stuck,
            losses: result.losses,
            sometimes: result.sometimes,
            conditions: result.conditions,
            outages: result.outages,
            overload: result.overload,
            acks: result.acks,
            usage: usage::Usage {
                machine: usage.machine,
                trust: usage.trust,
                errors: unreleased.errors,
                requests: usage.requests,
                network_bytes: usage.network_bytes,
                disk_operations: usage.disk_operations,
                disk_bytes: usage.disk_bytes,
                syncs: usage.syncs,
                sync_ns: usage.sync_ns,
                events: usage.events,
                work: usage.work,
                resources: usage.resources,
                racks: unreleased.racks,
            },
            happened: usage.happened.into_iter().map(EventCount::from).collect(),
            whose: unreleased.whose,
            scale: unreleased.scale,
            command_places: unreleased.command_places,
            is_served: unreleased.is_served,
            delivery: unreleased.delivery,
            excused: unreleased.excused,
            by_design: unreleased.by_design,
            not_judged: unreleased.not_judged,
            users: unreleased.users,
            exchanges: unreleased.exchanges,
            themes: unreleased.themes,
            borders: unreleased.borders,
            is_plant_unreached: unreleased.is_plant_unreached,
            was_interrupted: unreleased.was_interrupted,
            idle: unreleased.idle,
            lacks_only_work: unreleased.lacks_only_work,
            marks: unreleased.marks,
            programs: unreleased.programs,
            real: unreleased.real,
            benchmark: unreleased.benchmark,
        }
    }
}

impl From<result::RunResult> for RunResult {
    fn from(result: result::RunResult) -> Self {
        let usage = result.usage;
        let unreleased = Unreleased {
            errors: usage.errors,
            racks: usage.racks,
            whose: result.whose,
            scale: result.scale,
            command_places: result.command_places,
            is_served: result.is_served,
            delivery: result.delivery,
            excused: result.excused,
            by_design: result.by_design,
            not_judged: result.not_judged,
            users: result.users,
            exchanges: result.exchanges,
            themes: result.themes,
            borders: result.borders,
            is_plant_unreached: result.is_plant_unreached,
            was_interrupted: result.was_interrupted,
            idle: result.idle,
            lacks_only_work: result.lacks_only_work,
            marks: result.marks,
            programs: result.programs,
            real: result.real,
            benchmark: result.benchmark,
        };
        Self {
            schema_version: result.schema_version,
            scenario: result.scenario,
            about: result.about,
            path: result.path,
            sets: result.sets,
            plant: result.plant,
            seed: result.seed,
            target: result.target,
            hardware: result.hardware,
            build: result.build,
            trace_hash: result.trace_hash,
            verdict: result.verdict,
            why: result.why,
            virtual_ns: result.virtual_ns,
            events: result.events,
            produce_requests: result.produce_requests,
            requests: result.requests,
            keep: result.keep,
            allowed: result.allowed,
            windows: result.windows,
            measured: result.measured,
            checks: result.checks,
            slo: result.slo,
            reached: result.reached,
            bound: result.bound,
            crashes: result.crashes,
            stops: result.stops,
            skipped: result.skipped,
            core: result.core,
            stuck: result.stuck,
            losses: result.losses,
            sometimes: result.sometimes,
            conditions: result.conditions,
            outages: result.outages,
            overload: result.overload,
            acks: result.acks,
            usage: Usage {
                machine: usage.machine,
                trust: usage.trust,
                requests: usage.requests,
                network_bytes: usage.network_bytes,
                disk_operations: usage.disk_operations,
                disk_bytes: usage.disk_bytes,
                syncs: usage.syncs,
                sync_ns: usage.sync_ns,
                events: usage.events,
                happened: result.happened.iter().map(|count| (count.event, count.times)).collect(),
                work: usage.work,
                resources: usage.resources,
                unreleased,
            },
        }
    }
}

impl Serialize for RunResult {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.current().serialize(serializer)
    }
}

pub fn files(result: &RunResult, resolved: &str) -> Vec<(&'static str, Vec<u8>)> {
    crate::files::files(&result.current(), resolved)
}

pub fn env_json(result: &RunResult, cost: &Cost, os: &str, arch: &str) -> Vec<u8> {
    crate::files::env_json(&result.current(), cost, os, arch)
}

pub fn summary(result: &RunResult, style: Style) -> String {
    terminal::summary(&result.current(), style)
}

pub fn summary_with(result: &RunResult, failure: Option<&str>, style: Style, never: bool) -> String {
    terminal::summary_with(&result.current(), failure, style, never)
}

pub fn closing(result: &RunResult, report: Option<&str>, cost: Option<&Cost>, style: Style) -> String {
    terminal::closing(&result.current(), report, cost, style)
}
