//! A scenario whose programs are async functions of a Rust test.
//!
//! The functions take the place of the real processes of `simctl test`, behind the same runtime interface. So faults
//! and the checker of programs treat both alike.

mod commands;
mod in_world;
#[cfg(all(madsim, feature = "madsim"))]
pub mod madsim;
mod mailbox;
mod process;
mod processes;
mod scope;
mod seeds;

use std::collections::BTreeMap;
use std::sync::Arc;

use program_host::Outside;
use sim::Extras;

use crate::error::Error;
use crate::runs::{Report, Scenario};
use crate::shrunk::{Shrunk, smallest};
use in_world::InWorld;
pub use process::{Exit, Process};
use processes::{Function, Processes};

/// The stack of a run's thread. Futures of a build without optimization are large.
const STACK_BYTES: usize = 32 << 20;

/// A scenario, with an async function for each of its `[program.NAME]`. One seed decides the cluster, the faults and
/// the functions, in simulated time.
#[derive(Clone)]
#[non_exhaustive]
#[must_use = "a test does nothing until it is run"]
pub struct Test {
    scenario: Scenario,
    functions: BTreeMap<String, Function>,
    #[cfg(all(madsim, feature = "madsim"))]
    is_under_madsim: bool,
}

impl std::fmt::Debug for Test {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Test({})", self.scenario.name())
    }
}

impl Test {
    /// A test whose programs have no functions yet.
    pub fn new(scenario: Scenario) -> Self {
        Self {
            scenario,
            functions: BTreeMap::new(),
            #[cfg(all(madsim, feature = "madsim"))]
            is_under_madsim: false,
        }
    }

    /// Makes `function` the code of `[program.NAME]`. It is called at each start of each instance. A panic in it or in
    /// one of its tasks fails the run.
    pub fn program<F>(mut self, name: &str, function: impl Fn(Process) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Exit> + Send + 'static,
    {
        self.functions.insert(name.to_owned(), Arc::new(move |process| Box::pin(function(process))));
        self
    }

    /// Runs each instance on a node of madsim, where it may use madsim's network, clock and tasks.
    #[cfg(all(madsim, feature = "madsim"))]
    pub fn under_madsim(self) -> Self {
        Self { is_under_madsim: true, ..self }
    }

    /// Runs one seed.
    ///
    /// # Errors
    /// [`Error::Scenario`] if programs and functions do not match; otherwise as [`Scenario::run`].
    pub fn run(&self, seed: u64) -> Result<Report, Error> {
        let processes = self.processes()?;
        let mailbox = processes.mailbox.clone();
        // On a new thread, what libraries keep for each thread, such as the keys of `HashMap`, depends on this seed
        // only.
        let report = std::thread::scope(|scope| {
            let thread = std::thread::Builder::new().stack_size(STACK_BYTES);
            let thread = thread.spawn_scoped(scope, || self.carry_out(seed, processes));
            let thread = thread.expect("a test starts a thread, so it cannot run inside a world or `#[madsim::test]`");
            thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })?;
        Ok(report.of_test(mailbox.panic(), seeds::command(seed)))
    }

    /// Runs these seeds, or those of the environment variable `WAVETANK_SEEDS`, and prints the trace hash of each.
    ///
    /// # Panics
    /// At the first seed that does not pass, with its report and the command that repeats it. If there is no seed.
    #[track_caller]
    #[expect(clippy::disallowed_methods, clippy::disallowed_macros, reason = "this is outside the runs")]
    pub fn assert_passes(&self, seeds: impl IntoIterator<Item = u64>) {
        let seeds: Box<dyn Iterator<Item = u64>> = match std::env::var(seeds::VARIABLE) {
            Ok(text) => match seeds::parse(&text) {
                Ok(chosen) => Box::new(chosen),
                Err(error) => panic!("{error}"),
            },
            Err(_) => Box::new(seeds.into_iter()),
        };
        let mut seeds = seeds.peekable();
        assert!(seeds.peek().is_some(), "a test without a seed tests nothing");
        for seed in seeds {
            match self.run(seed) {
                Ok(report) if report.passed() => println!("seed {seed} passed, trace {}", report.trace_hash()),
                Ok(report) => panic!("seed {seed} did not pass\n\n{report}"),
                Err(error) => panic!("seed {seed}: {error}\nrepro  {}", seeds::command(seed)),
            }
        }
    }

    /// Like [`Scenario::shrink`], for a seed in which this test fails. The functions rely on their cluster and their
    /// topics, so only the scenario's faults and time are taken away.
    ///
    /// # Errors
    /// As [`Scenario::shrink`] and [`Self::run`].
    pub fn shrink(&self, seed: u64, max_runs: usize) -> Result<Shrunk, Error> {
        let run = |scenario: &Scenario, seed| Self { scenario: scenario.clone(), ..self.clone() }.run(seed);
        smallest(&self.scenario, seed, max_runs, &run)
    }

    /// Gives each program its function.
    fn processes(&self) -> Result<Processes, Error> {
        let programs = self.scenario.programs();
        if let Some(name) = self.functions.keys().find(|name| !programs.iter().any(|it| it.name.value == **name)) {
            let known: Vec<_> = programs.iter().map(|it| it.name.value.as_str()).collect();
            let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
            return Err(Error::Scenario(format!("the scenario has no [program.{name}]; its programs: {known}")));
        }
        let mut processes = Processes::default();
        for program in programs {
            let name = &program.name.value;
            let Some(function) = self.functions.get(name) else {
                return Err(Error::Scenario(format!("[program.{name}] has no function: add `.program({name:?}, …)`")));
            };
            processes.add_program(program, function);
        }
        Ok(processes)
    }

    fn carry_out(&self, seed: u64, processes: Processes) -> Result<Report, Error> {
        let run = |outside: &mut dyn Outside| {
            let extras = Extras { outside: Some(outside), ..Extras::default() };
            self.scenario.carry_out(seed, extras).map(|(report, _)| report)
        };
        #[cfg(all(madsim, feature = "madsim"))]
        return madsim::gateway::within(seed, |runtime| match self.is_under_madsim {
            true => run(&mut madsim::gateway::Gateway::new(runtime, processes)),
            false => run(&mut InWorld::new(processes)),
        });
        #[cfg(not(all(madsim, feature = "madsim")))]
        run(&mut InWorld::new(processes))
    }
}
