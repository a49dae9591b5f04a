//! The state of a machine's cores, and of the tasks that want them. `schedule` has the rules.

use std::collections::VecDeque;
use std::task::Waker;

use collections::SortedMap;
use protocol::batch::Codec;
use rand_chacha::ChaCha8Rng;
use runtime::Work;

use crate::hardware::hiccups::Hiccups;
use crate::hardware::pools::{CoreBookings, Pools};
use crate::hardware::profile::{CpuProfile, Price};
use crate::hardware::station::Account;
use crate::ids::HostId;

/// How much of one kind of work a host has done.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct WorkDone {
    pub times: u64,
    pub records: u64,
    pub bytes: u64,
    pub cpu_ns: u64,
}

pub(crate) struct Cores {
    pub profile: CpuProfile,
    /// Invariant: between two events it is 0 unless `waiting` is empty.
    pub idle: u32,
    /// Hosts with a thread that waits for a core, in order.
    pub waiting: VecDeque<HostId>,
    /// Its jobs are the polls of tasks.
    pub account: Account,
    pub rng: ChaCha8Rng,
    pub bookings: CoreBookings,
}

/// The threads of a host's process. They share a queue of tasks, like those of tokio.
#[derive(Default)]
pub(crate) struct Threads {
    /// The lanes that are [`LaneState::Ready`], each with the time since when. Some may have ended.
    pub ready: VecDeque<(u64, u64)>,
    /// How many threads have a core.
    pub running: u32,
    /// How many threads there are, unless there is one for each core.
    pub most: Option<u32>,
    /// Whether a thread waits for a core or is being woken. Then no further one is woken.
    pub is_waking: bool,
    /// When the last thread went to sleep.
    pub asleep_since: u64,
    /// The pauses of the process, which come with the CPU time of its polls.
    pub pauses: Option<Hiccups>,
    /// No task of it is polled before this time.
    pub paused_until: u64,
    /// Timers that have ended while all threads slept, each with its event.
    pub unnoticed: Vec<(u64, Waker)>,
    /// In the order of [`Work::WORDS`].
    pub done: [WorkDone; Work::WORDS.len()],
    pub pools: Option<Pools>,
    /// What each codec adds to [`Work::Compress`] and [`Work::Decompress`].
    pub codec_prices: SortedMap<(Work, Codec), Price>,
}

/// A task that runs on cores, on one at a time.
pub(crate) struct Lane {
    pub host: HostId,
    pub name: &'static str,
    /// Its jobs are its polls.
    pub account: Account,
    /// Makes the executor poll the task.
    pub waker: Waker,
    pub state: LaneState,
    /// The event that woke it first since its last poll began.
    pub woken_by: Option<u64>,
    /// The lanes that its present poll has woken. They are ready when the time of the poll is over.
    pub wakes: Vec<u64>,
    /// Whether the task has ended while it had a core.
    pub has_ended: bool,
    pub role: LaneRole,
    /// When the work that has woken it ends, on a host with pools.
    pub not_before: u64,
}

/// What a task is to the thread pools of its host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LaneRole {
    Independent,
    /// It needs the network thread with this index.
    Connection(usize),
    /// It hands its work to the pools. It is woken without delay, and its jobs wait instead.
    Dispatcher,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LaneState {
    Asleep,
    /// It was woken, and waits for the end of a job or for its network thread.
    Held,
    Ready,
    /// It has a thread, which got its core at this time, and is polled within this instant.
    Chosen(u64),
    /// It has been polled, and the time of the poll passes.
    Working,
}

/// A thread has ended a piece of work.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Step {
    pub host: HostId,
    /// When the thread got its core.
    pub since: u64,
    /// The lane that it has polled; `None` if it has woken up.
    pub lane: Option<u64>,
}
