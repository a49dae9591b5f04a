//! A model of Kafka's thread pools, which decides when a broker's work is done.
//!
//! Wavetank's broker has a task for each connection, and a shard that owns the partitions. On a host with pools, these
//! tasks name the [`WorkPlace`] of their work:
//!
//! - A connection's task is polled only while it holds its network thread. Connections are assigned to these threads
//!   round-robin.
//! - Work for an I/O thread or a fetcher is a [`Job`]. The task continues immediately, and the job is booked after the
//!   earlier work of its thread, of its partition and of a core. The job's effects wait until the booked time: the
//!   completion of its disk operations, the bytes that it sends, and the tasks that it wakes.
//!
//! A shard therefore only dispatches, and is no bottleneck itself. Booking needs no events, so a large pool costs the
//! simulation no more than a small one. Real shards could not replace the pools: a partition belongs to one shard,
//! while any I/O thread serves any partition, and one fetcher serves the partitions of all I/O threads.

use std::collections::VecDeque;

use collections::SortedMap;
use protocol::{NodeId, TopicIdPartition};
use runtime::{ThreadPools, WorkPlace};

use crate::ids::LaneId;

/// The time at which each core of a machine finishes the work booked on it. Empty on a machine without pools.
#[derive(Default)]
pub(crate) struct CoreBookings(pub Vec<u64>);

/// The last booking of a thread.
#[derive(Clone, Copy, Default)]
pub(crate) struct Booking {
    core: usize,
    end: u64,
}

impl CoreBookings {
    /// Books CPU time, and returns the earliest time at which it can end. A thread keeps its core unless another
    /// thread is booked behind it. A core never idles while a thread waits for a lock or a disk.
    pub fn book(&mut self, now: u64, time: u64, last: &mut Booking) -> u64 {
        if last.end <= now || self.0[last.core] != last.end {
            let Some(core) = (0..self.0.len()).min_by_key(|core| self.0[*core]) else { return now };
            last.core = core;
        }
        last.end = self.0[last.core].max(now).saturating_add(time);
        self.0[last.core] = last.end;
        last.end
    }
}

/// A thread or a lock, which serves one job at a time.
#[derive(Clone, Copy, Default)]
pub(crate) struct Server {
    free_at: u64,
    /// Its CPU time and its waits for fsyncs, without waits for cores and locks.
    pub busy_ns: u64,
    booking: Booking,
}

#[derive(Clone, Default)]
pub(crate) struct NetworkThread {
    /// The lane that is using this thread. Invariant: if there is none, `waiting` is empty.
    pub holder: Option<LaneId>,
    /// The waiting lanes, each with the time at which it started to wait. Some may have ended since.
    pub waiting: VecDeque<(LaneId, u64)>,
    pub busy_ns: u64,
}

#[derive(Clone, Copy)]
enum JobThread {
    /// The thread is chosen when the job first needs it.
    Io(Option<usize>),
    Fetcher(NodeId, usize),
}

/// Consecutive work on one thread.
pub(crate) struct Job {
    thread: JobThread,
    lock: Option<TopicIdPartition>,
    pub waits_for_fsync: bool,
    /// The time at which the job's work so far ends.
    pub end: u64,
}

impl Job {
    /// The job that continues the work of `current` at `place`. A new job starts no earlier than `start`.
    pub fn at(place: WorkPlace, current: Option<Self>, start: u64) -> Option<Self> {
        let new = |thread| Some(Self { thread, lock: None, waits_for_fsync: false, end: start });
        match place {
            WorkPlace::IoThread => new(JobThread::Io(None)),
            WorkPlace::Fetcher { source, index } => new(JobThread::Fetcher(source, index)),
            WorkPlace::InsideLog { partition, waits_for_fsync } => {
                Some(Self { lock: Some(partition), waits_for_fsync, ..current? })
            }
            WorkPlace::OutsideLog => Some(Self { lock: None, waits_for_fsync: false, ..current? }),
            _ => None,
        }
    }
}

/// The pools of one host.
pub(crate) struct Pools {
    pub network: Vec<NetworkThread>,
    connections: usize,
    pub io: Vec<Server>,
    pub fetchers: SortedMap<(NodeId, usize), Server>,
    pub logs: SortedMap<TopicIdPartition, Server>,
}

impl Pools {
    pub fn new(sizes: ThreadPools) -> Self {
        Self {
            network: vec![NetworkThread::default(); sizes.network],
            connections: 0,
            io: vec![Server::default(); sizes.io],
            fetchers: SortedMap::new(),
            logs: SortedMap::new(),
        }
    }

    /// Drops the jobs of a process that has ended.
    pub fn restart(&mut self) {
        for server in self.io.iter_mut().chain(self.fetchers.values_mut()).chain(self.logs.values_mut()) {
            server.free_at = 0;
        }
    }

    /// Returns the network thread of a new connection.
    pub fn assign_connection(&mut self) -> usize {
        self.connections += 1;
        self.connections % self.network.len()
    }

    /// Adds `time` of work to a job. `earliest_end` is called with the last booking of the job's thread.
    pub fn extend(&mut self, job: &mut Job, time: u64, earliest_end: impl FnOnce(&mut Booking) -> u64) {
        let thread = match &mut job.thread {
            JobThread::Io(index) => {
                let index = *index.get_or_insert_with(|| first_free(&self.io, job.end));
                &mut self.io[index]
            }
            JobThread::Fetcher(source, index) => self.fetchers.entry((*source, *index)).or_default(),
        };
        let log = job.lock.map(|partition| self.logs.entry(partition).or_default());

        let start = job.end.max(thread.free_at).max(log.as_ref().map_or(0, |log| log.free_at));
        job.end = start.saturating_add(time).max(earliest_end(&mut thread.booking));
        for server in log.into_iter().chain([thread]) {
            server.free_at = job.end;
            server.busy_ns = server.busy_ns.saturating_add(time);
        }
    }
}

/// The thread that can start first. Among those that are free at `start`, this is the one that has been idle for the
/// shortest time.
fn first_free(threads: &[Server], start: u64) -> usize {
    let rank = |index: &usize| (threads[*index].free_at.max(start), start.saturating_sub(threads[*index].free_at));
    (0..threads.len()).min_by_key(rank).expect("a pool has a thread")
}

#[cfg(test)]
mod tests {
    use protocol::Uuid;

    use super::*;

    /// The time at which twelve simultaneous appends of 10 ns each are done.
    fn end_of_appends(threads: usize, cores: usize, partitions: i32) -> u64 {
        let mut pools = Pools::new(ThreadPools::new(1, threads, 1));
        let mut cores = CoreBookings(vec![0; cores]);
        let mut end = 0;
        for number in 0..12 {
            let partition = TopicIdPartition { topic_id: Uuid::ZERO, partition: number % partitions };
            let job = Job::at(WorkPlace::IoThread, None, 0);
            let mut job = Job::at(WorkPlace::InsideLog { partition, waits_for_fsync: false }, job, 0).unwrap();
            pools.extend(&mut job, 10, |last| cores.book(0, 10, last));
            end = end.max(job.end);
        }
        end
    }

    #[test]
    fn parallelism_is_limited_by_the_smallest_of_the_thread_core_and_partition_counts() {
        assert_eq!(end_of_appends(12, 12, 12), 10);
        assert_eq!(end_of_appends(3, 12, 12), 40);
        assert_eq!(end_of_appends(12, 2, 12), 60);
        assert_eq!(end_of_appends(12, 12, 1), 120);
    }
}
