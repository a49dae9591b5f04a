//! Runs the plans of a search in child processes.

use std::io;
use std::time::Duration;

use local_machine::{interrupt, machine, pool};
use protocol::run_time::Time;
use shrink::{Candidate, Failure, Runner, StartedFault, Trial};

use crate::child::ChildRun;
use crate::run_summary::RunSummary;

/// Gives each candidate a process of its own.
pub struct ChildRunner {
    /// Each run is like this one, but for its plan and its seed.
    pub child: ChildRun,
    /// How many runs are active at a time.
    pub at_once: usize,
    pub has_repeatable_programs: bool,
    /// The value of [`cpu_with_children`] when the command began to shrink.
    pub cpu_before: Duration,
}

/// The CPU time of this process, and of all its child processes that have ended.
pub fn cpu_with_children() -> Duration {
    machine::cpu_of(std::process::id()).unwrap_or_default() + machine::children_cpu()
}

impl Runner for ChildRunner {
    type Error = io::Error;

    fn run(&self, Candidate { text, seed, is_control }: Candidate<'_>) -> io::Result<Trial> {
        let mut child = ChildRun { text: Some(text.to_owned()), seed, ..self.child.clone() };
        if is_control {
            child.plant = None;
        }
        let outcome = child.run()?;
        let failure = outcome.line.as_ref().and_then(failure_of);
        let lacks_only_work = outcome.line.as_ref().is_some_and(|line| line.lacks_only_work);
        Ok(Trial { failure, has_passed: outcome.code == 0, lacks_only_work })
    }

    fn in_order<T: Send>(
        &self,
        count: usize,
        work: &(dyn Fn(usize) -> io::Result<T> + Sync),
        step: &mut dyn FnMut(usize, T) -> bool,
    ) -> io::Result<()> {
        pool::in_order(count, self.at_once, work, step)
    }

    fn cpu_used(&self) -> Duration {
        cpu_with_children().saturating_sub(self.cpu_before)
    }

    fn has_programs(&self) -> bool {
        self.child.commands.is_some()
    }

    fn has_repeatable_programs(&self) -> bool {
        self.has_repeatable_programs
    }

    fn has_planted_bug(&self) -> bool {
        self.child.plant.is_some()
    }

    fn is_interrupted(&self) -> bool {
        interrupt::is_requested()
    }
}

/// What [`Failure::of`] gives for the result of which the line was made.
pub fn failure_of(line: &RunSummary) -> Option<Failure> {
    let symptom = line.symptoms.first()?.clone();
    let mut faults = Vec::new();
    for fault in &line.struck {
        let at = Time(fault.at_ns);
        faults.push(StartedFault { label: fault.label.clone(), at, hosts: fault.hosts.clone(), hits: fault.hits });
    }
    Some(Failure {
        seed: line.seed,
        trace_hash: line.trace.clone(),
        symptom,
        later_symptoms: line.symptoms[1..].to_vec(),
        faults,
        origin: Time(line.origin_ns),
        simulated: Duration::from_nanos(line.virtual_ns),
        acked: line.acked,
        anchors: line.anchors.clone(),
    })
}
