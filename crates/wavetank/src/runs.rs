//! Scenarios, and the reports of their runs.

use std::fmt;
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};

use report::measure::PhaseRow;
use report::{Build, CheckOutcome, Crash, RunResult, Style, Verdict, VerdictReason};
use scenario::Reading;
use sim::{Extras, Options, RunError};
use user_files::input;

use crate::beside::Beside;
use crate::error::Error;
use crate::histories::History;

/// The counters of branches belong to the process, and faults may follow them. So runs take turns.
static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());

/// Waits until no other thread makes a run.
pub(crate) fn take_turn() -> MutexGuard<'static, ()> {
    ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A cluster with loads, faults and expectations, in the language of docs/reference/scenarios.md.
#[derive(Clone, Debug)]
pub struct Scenario {
    reading: Reading,
    sets: Vec<String>,
}

impl Scenario {
    /// Reads a file. `sets` change it as `--set` does: `load.writers.rate=4k/s`, `min.insync.replicas=2`.
    ///
    /// # Errors
    /// [`Error::File`], or [`Error::Scenario`] with all mistakes.
    pub fn read(path: impl AsRef<Path>, sets: &[&str]) -> Result<Self, Error> {
        let path = path.as_ref();
        Self::of(path, &input::read(path, input::SCENARIO_MAX).map_err(Error::of_file(path))?, sets)
    }

    /// Like [`Self::read`], for a text. The files that it names are in the current folder.
    ///
    /// ```
    /// let error = wavetank::Scenario::parse("schema = 2\n[clutser]", &[]).unwrap_err();
    /// assert!(matches!(&error, wavetank::Error::Scenario(text) if text.contains("did you mean")), "{error}");
    /// ```
    ///
    /// # Errors
    /// [`Error::Scenario`] with all mistakes.
    pub fn parse(text: &str, sets: &[&str]) -> Result<Self, Error> {
        Self::of(Path::new("scenario.toml"), text.as_bytes(), sets)
    }

    fn of(path: &Path, bytes: &[u8], sets: &[&str]) -> Result<Self, Error> {
        let sets: Vec<String> = sets.iter().map(|set| (*set).to_owned()).collect();
        match scenario::read_with(&path.display().to_string(), bytes, &sets, Some(&Beside(path))) {
            Ok(mut reading) => {
                if !sim::control::is_open(&reading.scenario) {
                    reading.scenario.reduce_if_above(scenario::cost::Limits::DEFAULT);
                }
                Ok(Self { reading, sets })
            }
            Err(rejection) => Err(Error::Scenario(rejection.problems.render(&rejection.source, false))),
        }
    }

    /// Its `name`.
    pub fn name(&self) -> &str {
        &self.reading.scenario.name
    }

    /// What may not be meant as it is written, as `simctl check` shows it. Empty if there is nothing.
    pub fn warnings(&self) -> String {
        self.reading.problems.render(&self.reading.source, false)
    }

    /// Runs it in a simulated world. The same seed gives the same run as `simctl run`.
    ///
    /// The runs of several threads take turns. Use processes to run in parallel.
    ///
    /// # Errors
    /// [`Error::Properties`] or [`Error::Stalled`] if the run has no result.
    ///
    /// # Panics
    /// Inside a tokio runtime.
    pub fn run(&self, seed: u64) -> Result<Report, Error> {
        self.carry_out(seed, Extras::default()).map(|(report, _)| report)
    }

    /// Like [`Self::run`], and also returns what the clients sent and read.
    ///
    /// # Errors
    /// As [`Self::run`].
    pub fn run_with_history(&self, seed: u64) -> Result<(Report, History), Error> {
        let extras = Extras { keeps_history: true, ..Extras::default() };
        self.carry_out(seed, extras).map(|(report, history)| (report, history.expect("it was asked for")))
    }

    pub(crate) fn programs(&self) -> &[scenario::Program] {
        &self.reading.scenario.programs
    }

    /// What the seed makes of it.
    pub(crate) fn plan(&self, seed: u64) -> scenario::Scenario {
        self.reading.scenario.derive(seed)
    }

    pub(crate) fn options(&self, seed: u64) -> Options {
        let version = env!("CARGO_PKG_VERSION").to_owned();
        let build = Build { version, commit: String::new(), profile: "library".to_owned() };
        let path = self.reading.source.path.clone();
        Options { path, sets: self.sets.clone(), seed, trace: None, build, record: None }
    }

    pub(crate) fn carry_out(&self, seed: u64, extras: Extras<'_>) -> Result<(Report, Option<History>), Error> {
        if extras.outside.is_none()
            && let Some(program) = self.programs().first()
        {
            let name = &program.name.value;
            return Err(Error::Scenario(format!("[program.{name}] needs a function: run the scenario as a `Test`")));
        }
        let _turn = take_turn();
        let before = probe::reached();
        let finished = sim::run(&self.reading.scenario, &self.options(seed), extras, &mut |_| {});
        let finished = finished.map_err(|error| match error {
            RunError::Configuration(_) | RunError::NoPrograms => Error::Properties(vec![error.to_string()]),
            error => Error::Stalled(error.to_string()),
        })?;
        let mut result = finished.result;
        for (name, times) in &mut result.notes.sometimes {
            *times -= before.get(name.as_str()).unwrap_or(&0);
        }
        let report = Report { result, resolved: self.plan(seed).resolved(), command: None };
        Ok((report, finished.history.map(History)))
    }
}

/// The verdict and the metrics of a run. It is displayed as the summary that `simctl run` prints.
#[derive(Clone, Debug)]
pub struct Report {
    result: RunResult,
    resolved: String,
    /// What repeats the run, if `simctl` cannot.
    command: Option<String>,
}

impl Report {
    /// The report of a test, which a panic of the user's code fails.
    pub(crate) fn of_test(mut self, panic: Option<Crash>, command: String) -> Self {
        if let Some(panic) = panic {
            let panicked = VerdictReason::TestPanicked { host: panic.host.clone() };
            self.result = self.result.with_finding(panicked).revised(|mut parts| {
                parts.findings.crashes.push(panic);
                parts
            });
        }
        Self { command: Some(command), ..self }
    }

    pub(crate) const fn result(&self) -> &RunResult {
        &self.result
    }

    /// How the run went.
    pub const fn verdict(&self) -> Verdict {
        self.result.verdict()
    }

    /// Whether the verdict is [`Verdict::Pass`].
    pub fn passed(&self) -> bool {
        self.verdict() == Verdict::Pass
    }

    /// The slugs of the checks whose guarantee was violated, also of those that the scenario allows to break.
    pub fn broken(&self) -> Vec<&str> {
        let broken =
            self.result.findings.checks.iter().filter(|check| matches!(check.outcome, CheckOutcome::Violated(_)));
        broken.map(|check| check.slug.as_str()).collect()
    }

    /// The hash of all events. Two runs are the same if it is.
    pub fn trace_hash(&self) -> &str {
        &self.result.identity.trace_hash
    }

    /// Throughput and latency: a row for each of the scenario's phases and each load that produces, in their order.
    pub fn phases(&self) -> &[PhaseRow] {
        // The first rows are those of the time in which the cluster formed.
        let rows = &self.result.measurements.measured.phases;
        &rows[rows.iter().take_while(|row| row.start_ns == 0).count()..]
    }

    /// The names and the contents of the report's files, such as `result.json` and the tables
    /// (docs/reference/reports.md).
    pub fn files(&self) -> Vec<(&'static str, Vec<u8>)> {
        report::files(&self.result, &self.resolved)
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&report::summary(&self.result, Style::default()))?;
        let closing = report::closing(&self.result, None, None, Style::default());
        match &self.command {
            Some(command) => f.write_str(&closing.replace(&self.result.command(), command)),
            None => f.write_str(&closing),
        }
    }
}
