//! The traced jobs, processes and threads, from their creation to their end.

use std::io;
use std::process::ExitStatus;
use std::rc::Rc;
use std::time::Duration;

use collections::{SortedMap, SortedSet};
use nix::sys::signal::{Signal as Posix, kill};
use nix::unistd::{Pid, getpgid};
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;
use rustix::event::PollFlags;

use crate::disk::{DiskAnswer, DiskRequest};
use crate::interface::{Job, JobExit, Leak};
use crate::linux::busy::Pace;
use crate::linux::clock::JobClock;
use crate::linux::descriptor::{Descriptor, Mailbox, Stream};
use crate::linux::ids::Ids;
use crate::linux::network::Network;
use crate::linux::proc::Signals;
use crate::linux::readiness::Readiness;
use crate::linux::scheduler::{Blocker, ProcessId, Scheduler, ThreadId};
use crate::linux::sys::page::Page;
use crate::linux::sys::reports::Reports;
use crate::linux::sys::tracee::Tracee;
use crate::linux::timers::{TimerId, Timers};
use crate::linux::view::{View, real_date};

/// Further kinds of leak are not listed, so that a program with countless peers cannot fill the memory.
const MAX_LEAKS: usize = 16;

pub struct Interest {
    pub stream: Rc<Stream>,
    pub events: PollFlags,
}

/// Which signals end a wait.
#[derive(Clone, Copy)]
pub enum Interruption {
    /// Those that the thread does not block.
    Unblocked,
    /// Those outside the mask that the call installs.
    Mask(u64),
    /// Also those of this set, for which the call waits.
    Awaited(u64),
    /// None, as in a wait for a disk.
    Never,
}

impl Interruption {
    pub fn is_due(self, tid: Pid) -> bool {
        if let Self::Never = self {
            return false;
        }
        let Signals { pending, blocked, effective } = Signals::of(tid);
        let wanted = match self {
            Self::Unblocked => effective & !blocked,
            Self::Mask(mask) => effective & !mask,
            Self::Awaited(set) => effective & !blocked | set,
            Self::Never => 0,
        };
        pending & wanted != 0
    }
}

/// The wait of a thread that stays stopped at the start of its call.
pub struct Wait {
    pub blocker: Blocker,
    pub deadline: Duration,
    pub interests: Vec<Interest>,
    pub interruption: Interruption,
}

pub struct Thread {
    pub tid: Pid,
    pub process: ProcessId,
    /// Where its C library keeps its id, which the kernel clears at its end. It is 0 for the first thread.
    pub id_address: u64,
    /// Its registers, if it is stopped at the start of a call that has yet to be handled.
    pub unhandled_call: Option<Tracee>,
    pub wait: Option<Wait>,
    /// The bytes that its blocking write has written so far.
    pub written: u64,
    /// Its registers at the start of a call whose ids must be translated when it returns.
    pub unfinished_call: Option<Tracee>,
    /// Whether it has given work to another thread or process since it last wrote to a file.
    pub has_handed_over: bool,
    pub pace: Pace,
    pub cpu_time: Duration,
    pub core: Option<usize>,
}

pub struct Process {
    pub pid: Pid,
    pub job: Job,
    pub rng: ChaCha8Rng,
    /// Those that it has used in a traced call.
    pub descriptors: SortedMap<i32, Descriptor>,
    /// The numbers that its epoll instances have had.
    pub epolls: SortedSet<i32>,
    /// The signals of each of its signalfds.
    pub signal_masks: SortedMap<i32, u64>,
    pub cpu_time: Duration,
}

pub struct JobState {
    /// Its first process, which leads its process group.
    pub leader: Pid,
    /// `None` while the first process runs.
    pub status: Option<ExitStatus>,
    pub is_terminating: bool,
    pub has_slow_files: bool,
    /// Whether one of its threads has been in a busy loop.
    pub was_busy: bool,
    pub clock: JobClock,
    /// `None` if it sees the real computer.
    pub view: Option<View>,
}

/// The calls that wait for simulated disks.
#[derive(Default)]
pub struct Disks {
    pub requests: Vec<DiskRequest>,
    pub answers: SortedMap<ThreadId, DiskAnswer>,
    /// The threads whose change of names is under way, with their jobs.
    pub changing_names: SortedMap<ThreadId, Job>,
}

pub struct System {
    pub page: Page,
    pub reports: Reports,
    pub mailbox: Mailbox,
    pub scheduler: Scheduler,
    pub readiness: Readiness,
    pub timers: Timers,
    pub disks: Disks,
    pub network: Network,
    pub ids: Ids,
    pub jobs: SortedMap<Job, JobState>,
    pub processes: SortedMap<ProcessId, Process>,
    pub threads: SortedMap<ThreadId, Thread>,
    /// The threads for which a signal may be pending. A stopped thread does not notice signals by itself.
    pub signalled: SortedSet<ThreadId>,
    /// The processes whose signalfds may have to become readable.
    pub notified: SortedSet<ProcessId>,
    /// The jobs that have become busy, and that the caller has not taken.
    pub busy_jobs: Vec<Job>,
    pub turn_began: Duration,
    /// Whether the caller may have something new to read.
    pub has_output: bool,
    /// Whether a descriptor may have become ready since the last poll.
    pub needs_poll: bool,
    pub exits: Vec<JobExit>,
    pub leaks: SortedMap<Leak, u64>,
    /// The real date at which the tracer was made.
    pub began: Duration,
    entropy: ChaCha8Rng,
    last_id: u32,
}

impl System {
    pub fn new(seed: u64, date: Duration) -> io::Result<Self> {
        let mut entropy = ChaCha8Rng::seed_from_u64(seed);
        Ok(Self {
            page: Page::new(date)?,
            reports: Reports::default(),
            mailbox: Mailbox::new()?,
            scheduler: Scheduler::new(entropy.next_u64()),
            readiness: Readiness::new()?,
            disks: Disks::default(),
            timers: Timers::default(),
            network: Network::default(),
            ids: Ids::new(seed),
            jobs: SortedMap::new(),
            processes: SortedMap::new(),
            threads: SortedMap::new(),
            signalled: SortedSet::new(),
            notified: SortedSet::new(),
            busy_jobs: Vec::new(),
            turn_began: Duration::ZERO,
            has_output: false,
            needs_poll: false,
            exits: Vec::new(),
            leaks: SortedMap::new(),
            began: real_date(),
            entropy,
            last_id: 0,
        })
    }

    pub(crate) fn count_leak(&mut self, leak: Leak) {
        if self.leaks.len() < MAX_LEAKS || self.leaks.contains_key(&leak) {
            *self.leaks.entry(leak).or_default() += 1;
        }
    }

    pub fn thread(&mut self, thread: ThreadId) -> &mut Thread {
        self.threads.get_mut(&thread).expect("a thread that has not ended")
    }

    pub fn process(&mut self, process: ProcessId) -> &mut Process {
        self.processes.get_mut(&process).expect("a process that has not ended")
    }

    pub(crate) fn threads_of(&self, process: ProcessId) -> Vec<ThreadId> {
        self.threads.iter().filter(|(_, thread)| thread.process == process).map(|(id, _)| *id).collect()
    }

    pub(crate) fn processes_where(&self, matches: impl Fn(&Process) -> bool) -> Vec<ProcessId> {
        self.processes.iter().filter(|(_, process)| matches(process)).map(|(id, _)| *id).collect()
    }

    pub(crate) fn add_job(&mut self, leader: Pid, view: Option<View>) -> Job {
        self.last_id += 1;
        let job = Job(self.last_id);
        self.jobs.insert(
            job,
            JobState {
                leader,
                status: None,
                is_terminating: false,
                has_slow_files: false,
                was_busy: false,
                clock: JobClock::default(),
                view,
            },
        );
        job
    }

    /// Adds a process with its first thread.
    pub(crate) fn add_process(&mut self, job: Job, pid: Pid) -> ProcessId {
        self.last_id += 1;
        let process = ProcessId(self.last_id);
        let rng = ChaCha8Rng::from_rng(&mut self.entropy);
        self.processes.insert(
            process,
            Process {
                pid,
                job,
                rng,
                descriptors: SortedMap::new(),
                epolls: SortedSet::new(),
                signal_masks: SortedMap::new(),
                cpu_time: Duration::ZERO,
            },
        );
        self.add_thread(process, pid, 0);
        process
    }

    pub(crate) fn add_further_thread(&mut self, process: ProcessId, tid: Pid, id_address: u64) {
        self.add_thread(process, tid, id_address);
        self.reports.set_independent(tid, true);
    }

    fn add_thread(&mut self, process: ProcessId, tid: Pid, id_address: u64) {
        self.last_id += 1;
        let id = ThreadId(self.last_id);
        let thread = Thread {
            tid,
            process,
            id_address,
            unhandled_call: None,
            wait: None,
            written: 0,
            unfinished_call: None,
            has_handed_over: false,
            pace: Pace::default(),
            cpu_time: Duration::ZERO,
            core: None,
        };
        self.threads.insert(id, thread);
        self.ids.add(tid, Some(self.processes[&process].job));
        self.scheduler.add(id);
    }

    pub(crate) fn note_signal(&mut self, process: ProcessId) {
        self.signalled.extend(self.threads_of(process));
        self.notified.insert(process);
    }

    /// Ends the wait of a thread, if it has one.
    pub(crate) fn take_wait(&mut self, id: ThreadId) -> Option<Wait> {
        let wait = self.threads.get_mut(&id)?.wait.take()?;
        for interest in &wait.interests {
            self.readiness.remove_waiter(&interest.stream, id);
        }
        Some(wait)
    }

    pub(crate) fn remove_thread(&mut self, id: ThreadId) {
        self.take_wait(id);
        if self.threads.get(&id).is_some_and(|thread| thread.pace.is_computing()) {
            self.count_leak(Leak::Preempted);
        }
        if let Some(thread) = self.threads.remove(&id)
            && self.processes.get(&thread.process).is_none_or(|process| process.pid != thread.tid)
        {
            self.reports.forget(thread.tid);
        }
        self.scheduler.remove(id);
        self.end_disk_request(id);
        self.signalled.remove(&id);
        // The kernel has cleared the futex on which `pthread_join` waits, but its wake-up misses emulated waits.
        self.scheduler.wake_where(|blocker| matches!(blocker, Blocker::SharedFutex { .. }));
    }

    /// Returns the answer that the thread has got.
    pub(crate) fn end_disk_request(&mut self, thread: ThreadId) -> Option<DiskAnswer> {
        if self.disks.changing_names.remove(&thread).is_some() {
            self.scheduler.wake_blocked_by(usize::MAX, Blocker::DiskNames);
        }
        self.disks.answers.remove(&thread)
    }

    /// Forgets what a process loses when it executes a new program in this thread.
    pub(crate) fn reset_after_exec(&mut self, thread: ThreadId) {
        let process = self.thread(thread).process;
        self.thread(thread).tid = self.process(process).pid;
        for other in self.threads_of(process) {
            if other != thread {
                self.remove_thread(other);
            }
        }

        self.process(process).descriptors.clear();
        self.process(process).signal_masks.clear();
        self.timers.0.retain(|(of, timer), _| *of != process || *timer == TimerId::Alarm);
        self.scheduler.wake_blocked_by(1, Blocker::Vfork(process));
        self.has_output = true;
    }

    /// Kills a process, unless it has ended.
    pub fn kill(&mut self, process: ProcessId) -> io::Result<()> {
        let Some(&Process { pid, .. }) = self.processes.get(&process) else { return Ok(()) };
        if !self.reports.has_ended(pid)? {
            kill(pid, Posix::SIGKILL)?;
        }
        self.reap(process)
    }

    /// Waits until a dying process is gone, so that nothing else runs while the kernel closes its descriptors.
    pub(crate) fn reap(&mut self, id: ProcessId) -> io::Result<()> {
        let Process { pid, job, .. } = self.processes.remove(&id).expect("a process is reaped once");
        let status = self.reports.wait_for_end(pid)?;
        for thread in self.threads_of(id) {
            self.remove_thread(thread);
        }
        self.timers.0.retain(|(of, _), _| *of != id);
        self.has_output = true;

        // Its parent gets SIGCHLD.
        self.scheduler.wake_where(|blocker| blocker == Blocker::ChildExit || blocker == Blocker::Vfork(id));
        for process in self.processes_where(|process| process.job == job) {
            self.note_signal(process);
        }

        if let Some(state) = self.jobs.get_mut(&job)
            && state.leader == pid
        {
            state.status = Some(status);
        }
        self.end_job_if_done(job)
    }

    /// A job ends with its first process. After SIGTERM it waits for the whole group, because the children of a shell
    /// may need longer than the shell.
    fn end_job_if_done(&mut self, job: Job) -> io::Result<()> {
        let Some(&JobState { leader, status: Some(status), is_terminating, .. }) = self.jobs.get(&job) else {
            return Ok(());
        };
        if is_terminating && self.processes.values().any(|process| getpgid(Some(process.pid)) == Ok(leader)) {
            return Ok(());
        }

        self.jobs.remove(&job);
        for process in self.processes_where(|process| process.job == job) {
            self.kill(process)?;
        }
        self.network.forget_job(job);
        self.ids.forget_job(job);
        self.exits.push(JobExit { job, status });
        Ok(())
    }
}
