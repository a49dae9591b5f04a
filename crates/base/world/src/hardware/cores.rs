//! The state of a machine's cores, and of the threads and tasks that compete for them. `schedule` has the rules.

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
use crate::ids::{HostId, LaneId};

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
    /// The number of idle cores. Invariant: between events it is 0 unless `waiting` is empty.
    pub idle: u32,
    /// Hosts with a thread that waits for a core, in order.
    pub waiting: VecDeque<HostId>,
    /// The usage of the cores. Each poll of a task counts as a job.
    pub account: Account,
    pub rng: ChaCha8Rng,
    pub bookings: CoreBookings,
}

/// The threads of a host's process. They share a queue of tasks, like those of tokio.
#[derive(Default)]
pub(crate) struct Threads {
    /// The lanes that are [`LaneState::Ready`], each with the time at which it became ready. Some may have ended since.
    pub ready: VecDeque<(LaneId, u64)>,
    /// How many threads have a core.
    pub running: u32,
    /// The number of threads, or `None` for one per core.
    pub most: Option<u32>,
    /// Whether a thread is waiting for a core or is being woken. Only one thread is woken at a time.
    pub is_waking: bool,
    /// When the last thread went to sleep.
    pub asleep_since: u64,
    /// The pauses of the process, such as garbage collections. They occur in proportion to its CPU time.
    pub pauses: Option<Hiccups>,
    /// No task of the process is polled before this time.
    pub paused_until: u64,
    /// The timers that expired while all threads were asleep, each with the number of its event.
    pub unnoticed: Vec<(u64, Waker)>,
    /// In the order of [`Work::WORDS`].
    pub done: [WorkDone; Work::WORDS.len()],
    pub pools: Option<Pools>,
    /// What each codec adds to [`Work::Compress`] and [`Work::Decompress`].
    pub codec_prices: SortedMap<(Work, Codec), Price>,
}

/// A task that needs a core in order to run. It uses one core at a time.
pub(crate) struct Lane {
    /// Tasks are numbered in the order in which they started.
    pub number: u64,
    pub host: HostId,
    pub name: &'static str,
    /// The task's usage of the cores. Each poll counts as a job.
    pub account: Account,
    /// Makes the executor poll the task.
    pub waker: Waker,
    pub state: LaneState,
    /// The first event that has woken the task since its last poll began.
    pub woken_by: Option<u64>,
    /// The lanes that the current poll has woken. They become ready when the poll's CPU time has passed.
    pub wakes: Vec<LaneId>,
    /// Whether the task has ended while it had a core.
    pub has_ended: bool,
    pub role: LaneRole,
    /// On a host with thread pools, the time at which the work that woke this task ends.
    pub not_before: u64,
}

/// How a task relates to the thread pools of its host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LaneRole {
    Independent,
    /// The task serves a connection, and needs the network thread with this index.
    Connection(usize),
    /// The task hands its work to the pools. It is woken without delay, and its jobs wait instead.
    Dispatcher,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LaneState {
    Asleep,
    /// The task was woken, but is waiting for the end of a job or for its network thread.
    Held,
    Ready,
    /// The task has a thread and will be polled within this instant. The value is when that thread got its core.
    Chosen(u64),
    /// The task has been polled, and the poll's CPU time is passing.
    Working,
}

/// The event in which a thread finishes a poll or finishes waking up.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Step {
    pub host: HostId,
    /// When the thread got its core.
    pub since: u64,
    /// The lane that the thread has polled, or `None` if it has just woken up.
    pub lane: Option<LaneId>,
}
