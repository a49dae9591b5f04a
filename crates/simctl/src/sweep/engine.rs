//! Runs jobs with a few threads, each of which waits for one process at a time, and passes the results to the caller.

use std::io;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

use harness::report::duration;

use crate::child::{ChildOutcome, ChildRun};
use crate::divergence::{self, Divergence};

/// One seed of one scenario file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Job {
    /// The index of the file.
    pub file: usize,
    pub seed: u64,
    /// Whether it runs twice, to compare the traces.
    pub twice: bool,
}

/// The result of a job.
pub struct Done {
    pub job: Job,
    /// The result of the first run.
    pub outcome: ChildOutcome,
    /// Whether there were two runs.
    pub compared: bool,
    /// How the second run differed, if it did.
    pub divergence: Option<Divergence>,
}

impl Done {
    /// Why the folder could not be written, if that failed.
    pub fn unwritten(&self) -> Option<&str> {
        self.outcome.line.as_ref()?;
        self.outcome.last_words.strip_prefix("error: ")
    }

    /// Why the run did not pass, in one line.
    pub fn why(&self) -> String {
        if self.outcome.hung {
            return format!("no end after {}: killed", patience(self.outcome.wall_s));
        }
        if let Some(divergence) = &self.divergence {
            return divergence.short();
        }
        match &self.outcome.line {
            Some(line) => line.why.clone(),
            None => self.outcome.last_words.clone(),
        }
    }
}

/// Runs jobs in processes.
pub struct Engine<'a> {
    jobs: Vec<Job>,
    at_once: usize,
    child: &'a (dyn Fn(usize, u64) -> ChildRun + Sync),
}

impl<'a> Engine<'a> {
    /// Makes an engine for these jobs, which run in this order.
    pub fn new(jobs: Vec<Job>, at_once: usize, child: &'a (dyn Fn(usize, u64) -> ChildRun + Sync)) -> io::Result<Self> {
        Ok(Self { at_once: at_once.clamp(1, jobs.len().max(1)), jobs, child })
    }

    /// Runs the jobs. `step` is called with each result, and with `None` a few times a second. Once it returns `false`,
    /// no more jobs are started.
    pub fn run(&self, mut step: impl FnMut(Option<Done>) -> io::Result<bool>) -> io::Result<()> {
        let next = AtomicUsize::new(0);
        let stop = AtomicBool::new(false);
        let (sender, done) = channel();
        std::thread::scope(|scope| {
            for _ in 0..self.at_once {
                let sender = sender.clone();
                let (next, stop) = (&next, &stop);
                scope.spawn(move || {
                    while !stop.load(Ordering::Relaxed)
                        && let Some(job) = self.jobs.get(next.fetch_add(1, Ordering::Relaxed))
                    {
                        if sender.send(self.one(*job)).is_err() {
                            break;
                        }
                    }
                });
            }
            drop(sender);
            loop {
                let goes_on = match done.recv_timeout(Duration::from_millis(200)) {
                    Ok(result) => result.and_then(|result| step(Some(result))),
                    Err(RecvTimeoutError::Timeout) => step(None),
                    Err(RecvTimeoutError::Disconnected) => return Ok(()),
                };
                if !matches!(goes_on, Ok(true)) {
                    stop.store(true, Ordering::Relaxed);
                }
                goes_on?;
            }
        })
    }

    fn one(&self, job: Job) -> io::Result<Done> {
        let child = (self.child)(job.file, job.seed);
        if !job.twice {
            return Ok(Done { job, outcome: child.run()?, compared: false, divergence: None });
        }
        // An empty window reports all checkpoints and no events.
        let outcome = ChildRun { window: Some(0..0), ..child.clone() }.run()?;
        let Some(line) = &outcome.line else {
            return Ok(Done { job, outcome, compared: false, divergence: None });
        };
        let other = child.again().telling(0..0).run()?;
        let divergence = match &other.line {
            _ if other.dropped || other.hung => None,
            Some(other) if other.trace != line.trace => Some(divergence::find(&child, line, other)?),
            Some(_) => None,
            // If only one of two runs ends, they differ.
            None => Some(Divergence::Ended { last_words: other.last_words }),
        };
        Ok(Done { job, outcome, compared: true, divergence })
    }
}

/// The time until a hanging run was killed.
fn patience(seconds: f64) -> String {
    duration((seconds * 1e9) as u64)
}
