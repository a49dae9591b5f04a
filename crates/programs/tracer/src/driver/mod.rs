//! The driver starts processes under a tracer, knows them by the caller's keys, and reports what they do. The caller
//! captures their output with [`OutputPipe`], and carries their sockets with [`receive`] and [`send`].
//!
//! A run with both traced brokers and a user's programs has two drivers, which take turns. A tracer chooses among all
//! its threads with one random stream, and charges their turns to one clock. With a single tracer, each turn of a
//! program would therefore change the order of the brokers' threads. With two, the brokers depend only on what the
//! programs send them, which is also all that a journal records.

mod output;
mod transfer;

use std::io;
use std::process::{Command, ExitStatus, Stdio};
use std::time::Duration;

use collections::SortedMap;

use crate::{DiskRequest, Job, Machine, Signal, SocketRequest, Tracer};
pub use output::OutputPipe;
pub use transfer::{Transfer, receive, send};

/// What a process has done.
pub enum Event {
    Socket(SocketRequest),
    Disk(DiskRequest),
    /// One of its threads is in a busy loop.
    Busy,
    Exited(ExitStatus),
}

/// The processes of one tracer, by keys of type `K`.
pub struct Driver<K> {
    /// For its clock, its leaks and the settings of jobs. Jobs and their events go through the driver.
    pub tracer: Tracer,
    /// The jobs whose exit has not been reported.
    jobs: SortedMap<K, Job>,
}

impl<K: Ord + Clone> Driver<K> {
    /// `date` is the time since 1970 that processes see at the start.
    pub fn new(seed: u64, date: Duration) -> io::Result<Self> {
        Ok(Self { tracer: Tracer::new(seed, date)?, jobs: SortedMap::new() })
    }

    /// Starts a process without standard input. An earlier process with the same key reports no more events.
    pub fn start(&mut self, key: K, machine: Option<Machine>, command: &mut Command) -> io::Result<()> {
        command.stdin(Stdio::null());
        let (job, _) = match machine {
            Some(machine) => self.tracer.spawn_on(machine, command)?,
            None => self.tracer.spawn(command)?,
        };
        self.jobs.insert(key, job);
        Ok(())
    }

    /// Does nothing if the process has ended.
    pub fn signal(&mut self, key: &K, signal: Signal) -> io::Result<()> {
        self.jobs.get(key).map_or(Ok(()), |job| self.tracer.signal(*job, signal))
    }

    pub fn jobs_where(&self, is_wanted: impl Fn(&K) -> bool) -> Vec<Job> {
        self.jobs.iter().filter(|(key, _)| is_wanted(key)).map(|(_, job)| *job).collect()
    }

    /// The events since the last call, in the order of the variants of [`Event`], and then in that of their occurrence.
    pub fn take_events(&mut self) -> Vec<(K, Event)> {
        let tracer = &mut self.tracer;
        let mut events = Vec::new();
        events.extend(tracer.take_socket_requests().into_iter().map(|request| (request.job(), Event::Socket(request))));
        events.extend(tracer.take_disk_requests().into_iter().map(|request| (request.job, Event::Disk(request))));
        events.extend(tracer.take_busy_jobs().into_iter().map(|job| (job, Event::Busy)));
        events.extend(tracer.take_exits().into_iter().map(|exit| (exit.job, Event::Exited(exit.status))));

        let mut by_key = Vec::new();
        for (job, event) in events {
            let Some((key, _)) = self.jobs.iter().find(|(_, known)| **known == job) else { continue };
            let key = key.clone();
            if matches!(event, Event::Exited(_)) {
                self.jobs.remove(&key);
            }
            by_key.push((key, event));
        }
        by_key
    }
}
