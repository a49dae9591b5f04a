//! A tracer with one job, whose output is collected.

use std::io::Read;
use std::process::{ChildStdout, Command, ExitStatus, Stdio};
use std::time::Duration;

use tracer::{Job, Leak, Machine, Mount, Tracer};

/// 2026-01-01.
pub const DATE: Duration = Duration::from_secs(1_767_225_600);

pub fn with_prelude(script: &str) -> String {
    let prelude = "import os, select, signal, socket, sys, threading, time
START = time.monotonic()
def log(*words): print(int(time.monotonic() - START), *words)";
    format!("{prelude}\nif True:{script}")
}

pub struct Lab {
    pub tracer: Tracer,
    pub job: Job,
    pub output: String,
    pub status: Option<ExitStatus>,
    stdout: ChildStdout,
}

impl Lab {
    pub fn start(seed: u64, words: &[&str]) -> Self {
        Self::start_on(None, seed, words)
    }

    pub fn start_on(machine: Option<Machine>, seed: u64, words: &[&str]) -> Self {
        let mut tracer = Tracer::new(seed, DATE).unwrap();
        let mut command = Command::new(words[0]);
        command.args(&words[1..]).env("PYTHONUNBUFFERED", "1").stdin(Stdio::null()).stdout(Stdio::piped());
        let (job, child) = match machine {
            Some(machine) => tracer.spawn_on(machine, &mut command).unwrap(),
            None => tracer.spawn(&mut command).unwrap(),
        };
        let stdout = child.stdout.unwrap();
        rustix::io::ioctl_fionbio(&stdout, true).unwrap();
        Self { tracer, job, output: String::new(), status: None, stdout }
    }

    pub fn shell(script: &str) -> Self {
        Self::start(1, &["sh", "-c", script])
    }

    /// The script can call `log`, which prints its arguments after the whole seconds since the start.
    pub fn python(script: &str) -> Self {
        Self::seeded_python(1, script)
    }

    pub fn seeded_python(seed: u64, script: &str) -> Self {
        Self::start(seed, &["python3", "-c", &with_prelude(script)])
    }

    /// The machine is `b1`, at 10.0.0.1, and needs two seconds for an `fsync`.
    pub fn python_on_machine(mounts: &[Mount], script: &str) -> Self {
        let mut machine = Machine::new("b1".to_owned(), [10, 0, 0, 1].into());
        machine.mounts = mounts.to_vec();
        machine.sync_time = Duration::from_secs(2);
        Self::start_on(Some(machine), 1, &["python3", "-c", &with_prelude(script)])
    }

    /// Runs until this simulated second, or until the job has ended.
    pub fn run_until(&mut self, second: u64) {
        let limit = Duration::from_secs(second);
        while self.status.is_none() && self.tracer.now() < limit {
            self.step(limit);
        }
    }

    /// Runs until this time, or until the job has produced output.
    pub fn step(&mut self, limit: Duration) {
        self.tracer.run_until(limit).unwrap();
        // The pipe does not block, so this ends with an error while it is open.
        _ = self.stdout.read_to_string(&mut self.output);
        self.tracer.note_input();
        self.status = self.tracer.take_exits().pop().map(|exit| exit.status);
    }

    /// Runs the job to its successful end, and returns its output.
    pub fn finish(&mut self) -> String {
        self.run_until(1_000_000);
        assert!(self.status.is_some_and(|status| status.success()), "{:?}: {}", self.status, self.output);
        self.output.clone()
    }

    /// Like [`Self::finish`], for a job that must not leak.
    pub fn finish_cleanly(&mut self) -> String {
        let output = self.finish();
        assert_eq!(self.leaks(), []);
        output
    }

    pub fn leaks(&self) -> Vec<Leak> {
        self.tracer.leaks().keys().cloned().collect()
    }
}
