//! Runs the processes of the nodes between the events of the world.
//!
//! The tracer and the world each have a clock, and both start at 0. The tracer always runs first, up to the world's
//! next event. If a process produces output before that, the output enters the world at its own time instead.

use std::io;
use std::sync::atomic::Ordering::Relaxed;
use std::task::Waker;
use std::time::Duration;

use collections::{SortedMap, SortedSet};
use protocol::run_time::Time;
use runtime::lock;
use scenario::{Implementation, Scenario, traced};
use tokio::sync::mpsc::UnboundedSender;
use tracer::driver::{Driver, Event, OutputPipe, Transfer};
use tracer::{ClockError, Leak, Signal};
use world::{ClockSetting, HostId, World};

use crate::addresses::Addresses;
use crate::broker::{Broker, WarmJvm};
use crate::broker_file::{DATA_FOLDER, Step, wipe};
use crate::complaints::{self, Complaints};
use crate::disk::DiskFolder;
use crate::error::TracedError;
use crate::launch::{Launch, RunFolder};
use crate::nodes::{Command, Exit, Nodes, ProcessEvent};
use crate::output::{LogEntry, MAX_LINE_BYTES, Output};
use crate::relay::Relays;
use crate::restore::{copy_corruption, restore_files};
use crate::wakers::Wakers;

struct Process {
    id: HostId,
    events: UnboundedSender<ProcessEvent>,
    output: OutputPipe,
    started_at: Time,
    is_paused: bool,
    is_of_next: bool,
    clock: ClockSetting,
}

/// What has happened in the processes, and has not entered the world yet.
#[derive(Default)]
struct Pending {
    events: Vec<(UnboundedSender<ProcessEvent>, ProcessEvent)>,
    wakers: Vec<Waker>,
}

/// What is left of the processes after a run.
pub struct Outcome {
    /// The influences that the seed did not control.
    pub leaks: Vec<String>,
    /// What the nodes have printed.
    pub log: String,
    pub entries: Vec<LogEntry>,
    /// What an operator should know of their warnings and errors.
    pub complaints: Complaints,
    /// The last lines of the first node that has failed, or else of the first node.
    pub last_lines: String,
}

pub struct Runner<'a> {
    broker: &'a Broker,
    plan: &'a Scenario,
    nodes: Nodes,
    /// Its keys are hosts, as are those of `processes`.
    driver: Driver<String>,
    processes: SortedMap<String, Process>,
    /// The hosts that run the next broker.
    replaced: SortedSet<String>,
    /// The hosts that also print their INFO lines.
    pub verbose_hosts: &'a [String],
    /// Ends a warm-up once it returns true. Other runs stop by themselves, and report what has happened.
    pub is_interrupted: Option<fn() -> bool>,
    pending: Pending,
    output: Output,
    first_failed: Option<String>,
    error: Option<io::Error>,
    /// It is dropped after the driver, which kills the processes.
    folder: RunFolder,
}

impl<'a> Runner<'a> {
    /// `clients` are the other hosts of the world, and `date` is the time since 1970 at its start.
    pub fn new(
        broker: &'a Broker,
        plan: &'a Scenario,
        clients: Vec<String>,
        seed: u64,
        date: Duration,
    ) -> Result<Self, TracedError> {
        let addresses = Addresses([plan.cluster.hosts(), clients].concat());
        let folder = RunFolder::create(&addresses)?;
        if broker.kafka.is_some() {
            folder.require_execution()?;
        }
        let relays = Relays { addresses, wakers: Wakers::default(), checksum: 0.into(), responses: 0.into() };
        let mut disks = SortedMap::new();
        if traced::needs_simulated_disks(plan) || broker.has_kafka_logs() {
            for host in plan.cluster.hosts() {
                let path = folder.of_node(&host).join(DATA_FOLDER);
                disks.insert(host, DiskFolder { path, mapped: Default::default() });
            }
        }

        Ok(Self {
            broker,
            plan,
            nodes: Nodes::new(relays, disks, broker),
            driver: Driver::new(seed, date).map_err(TracedError::NoTracer)?,
            processes: SortedMap::new(),
            replaced: SortedSet::new(),
            verbose_hosts: &[],
            is_interrupted: None,
            pending: Pending::default(),
            output: Output::default(),
            first_failed: None,
            error: None,
            folder,
        })
    }

    pub fn nodes(&self) -> Nodes {
        self.nodes.clone()
    }

    /// The [`world::Pace`] of the world.
    pub fn pace(&mut self, world: &World, next: Option<Time>) -> bool {
        match self.run_until(world, next.unwrap_or(Time::NEVER)) {
            Ok(has_input) => has_input,
            Err(error) => {
                // The tasks of the hosts notice that their processes are gone, and the run comes to its end.
                self.error.get_or_insert(error);
                self.driver.tracer.kill_all();
                self.processes.clear();
                world.has_ready_tasks()
            }
        }
    }

    pub fn finish(self) -> Result<Outcome, TracedError> {
        // The follower has a handle of the nodes.
        lock(&self.nodes.state).file_follower = None;
        if let Some(error) = self.error {
            return Err(error.into());
        }
        let leaks = self.driver.tracer.leaks().keys();
        let host = self.first_failed.or_else(|| self.plan.cluster.hosts().into_iter().next()).unwrap_or_default();
        let entries = Vec::from_iter(self.output.entries());
        Ok(Outcome {
            leaks: leaks.map(Leak::to_string).collect(),
            log: self.output.log(),
            complaints: complaints::describe(&entries, self.plan, &self.broker.find_removed_properties(self.plan)),
            entries,
            last_lines: self.output.last_lines(&host),
        })
    }

    fn now(&self) -> Time {
        Time::ZERO + self.driver.tracer.now()
    }

    /// Returns whether an input has entered the world before `next`.
    fn run_until(&mut self, world: &World, next: Time) -> io::Result<bool> {
        let commands = std::mem::take(&mut lock(&self.nodes.state).commands);
        for command in commands {
            self.carry_out(command, world)?;
        }
        if world.has_ready_tasks() {
            return Ok(true);
        }
        self.follow_hosts(world)?;
        self.driver.tracer.note_input();

        // A relay may have begun to wait for a socket that is ready.
        let mut has_output = self.nodes.relays.wakers.take_has_new_wait();
        loop {
            let is_warm_up = matches!(self.broker.jvm, Some(WarmJvm::Unsaved { .. }));
            if is_warm_up && self.error.is_none() && self.is_interrupted.is_some_and(|ask| ask()) {
                return Err(io::ErrorKind::Interrupted.into());
            }
            if has_output {
                self.collect()?;
            }
            let at = self.now().max(world.now());
            if at >= next {
                return Ok(false);
            }
            if !self.pending.events.is_empty() || !self.pending.wakers.is_empty() {
                self.deliver(world, at);
                return Ok(true);
            }
            if self.processes.is_empty() && next == Time::NEVER {
                return Ok(false);
            }
            has_output = self.driver.tracer.run_until(next - Time::ZERO)?;
        }
    }

    fn carry_out(&mut self, command: Command, world: &World) -> io::Result<()> {
        match command {
            Command::Start { host, step, events } if self.error.is_none() => self.start(host, step, events, world)?,
            Command::Start { .. } => {}
            Command::Terminate { host } => self.driver.signal(&host, Signal::Terminate)?,
            Command::Kill { host } => {
                self.processes.remove(&host);
                self.driver.signal(&host, Signal::Kill)?;
            }
            Command::Wipe { host } => wipe(&self.folder.of_node(&host))?,
            Command::Replace { host, to: Implementation::Next } => _ = self.replaced.insert(host),
            Command::Replace { host, .. } => _ = self.replaced.remove(&host),
            Command::AnswerDisk { ticket, answer } => self.driver.tracer.answer_disk_request(ticket, answer?),
            Command::CopyCorruption { host, path } => {
                if let Some((id, folder)) = world.host(&host).zip(self.nodes.disks.get(&host)) {
                    copy_corruption(world, id, folder, &path)?;
                }
            }
        }
        Ok(())
    }

    fn start(
        &mut self,
        host: String,
        step: Step,
        events: UnboundedSender<ProcessEvent>,
        world: &World,
    ) -> io::Result<()> {
        let id = world.host(&host).expect("the host of a node");
        let broker = match &self.broker.next {
            Some(next) if self.replaced.contains(&host) => next,
            _ => self.broker,
        };
        let is_verbose = step == Step::Start && self.verbose_hosts.contains(&host);
        let launch = Launch { broker, host: &host, step, is_verbose };
        let (mut machine, mut command) = launch.prepare(self.plan, &self.folder, &self.nodes.relays.addresses)?;
        if let Some(folder) = self.nodes.disks.get(&host) {
            restore_files(world, id, folder)?;
            machine.disk = Some(folder.path.clone());
        }

        let (output, writer) = OutputPipe::open(MAX_LINE_BYTES)?;
        self.driver.start(host.clone(), Some(machine), command.stdout(writer.try_clone()?).stderr(writer))?;
        let is_of_next = self.replaced.contains(&host);
        let clock = ClockSetting::default();
        let process = Process { id, events, output, started_at: self.now(), is_paused: false, is_of_next, clock };
        self.processes.insert(host, process);
        Ok(())
    }

    /// Gives each process the pause and the clocks of its host.
    fn follow_hosts(&mut self, world: &World) -> io::Result<()> {
        for (host, process) in &mut self.processes {
            let is_paused = world.is_paused(process.id);
            if std::mem::replace(&mut process.is_paused, is_paused) != is_paused {
                self.driver.signal(host, if is_paused { Signal::Pause } else { Signal::Resume })?;
            }

            let clock = world.clock_error(process.id);
            if std::mem::replace(&mut process.clock, clock) != clock {
                let error = ClockError {
                    date_ahead_ns: clock.offset,
                    drift_ppm: clock.drift_ppm,
                    is_date_frozen: clock.frozen,
                };
                for job in self.driver.jobs_where(|key| key == host) {
                    self.driver.tracer.set_clock_error(job, error);
                }
            }
        }
        Ok(())
    }

    /// Looks at everything that the processes may have done.
    fn collect(&mut self) -> io::Result<()> {
        // A node cannot tell a full disk of this computer from a fault.
        if self.error.is_none() {
            self.folder.require_room()?;
        }

        let now = self.now();
        let mut events = self.driver.take_events();
        for (host, process) in &mut self.processes {
            while let Transfer::Done(lines) = process.output.read_lines() {
                self.output.add(now, host, process.is_of_next, &lines);
                self.driver.tracer.note_input();
            }

            for (_, event) in events.extract_if(.., |(key, _)| key == host) {
                let event = match event {
                    Event::Socket(request) => ProcessEvent::Socket(request),
                    Event::Disk(request) => ProcessEvent::Disk(request),
                    Event::Busy => continue,
                    Event::Exited(status) => {
                        if !status.success() {
                            self.first_failed.get_or_insert_with(|| host.clone());
                        }
                        let last_error = self.output.last_error(host, process.started_at);
                        ProcessEvent::Exited(Exit { status, last_error })
                    }
                };
                self.pending.events.push((process.events.clone(), event));
            }
        }

        self.pending.wakers.extend(self.nodes.relays.wakers.take_ready()?);
        Ok(())
    }

    fn deliver(&mut self, world: &World, at: Time) {
        world.arrive(at, self.nodes.relays.checksum.load(Relaxed).into());
        for (task, event) in self.pending.events.drain(..) {
            // The host may have ended meanwhile.
            drop(task.send(event));
        }
        for waker in self.pending.wakers.drain(..) {
            waker.wake();
        }
    }
}
