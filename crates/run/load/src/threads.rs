//! When the records of a poll are done if a member gives them to several threads.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::time::Duration;

use collections::SortedMap;
use protocol::{Bytes, TopicPartition};
use scenario::ThreadOrder;

/// One record of a poll.
pub(crate) struct Task<'a> {
    pub partition: &'a TopicPartition,
    pub key: Option<&'a Bytes>,
    pub takes: Duration,
}

/// For each task: how long after the poll it is done, and so are the earlier ones of its partition.
pub(crate) fn done_after(tasks: &[Task<'_>], threads: u32, order: ThreadOrder) -> Vec<Duration> {
    let mut done = each_done_after(tasks, threads, order);
    let mut latest: SortedMap<&TopicPartition, Duration> = SortedMap::new();
    for (task, done) in tasks.iter().zip(&mut done) {
        let latest = latest.entry(task.partition).or_default();
        *latest = (*latest).max(*done);
        *done = *latest;
    }
    done
}

/// For each task: how long after the poll it is done. A free thread takes the task that has been free to begin for the
/// longest time.
pub(crate) fn each_done_after(tasks: &[Task<'_>], threads: u32, order: ThreadOrder) -> Vec<Duration> {
    // By task: the one that has to wait for it.
    let mut next = vec![None; tasks.len()];
    let mut ready = BinaryHeap::new();
    let mut last_of_sequence = SortedMap::new();
    for (index, task) in tasks.iter().enumerate() {
        let earlier = match order {
            ThreadOrder::Partition => last_of_sequence.insert((task.partition, None), index),
            ThreadOrder::Key => last_of_sequence.insert((task.partition, task.key), index),
            ThreadOrder::None => None,
        };
        match earlier {
            Some(earlier) => next[earlier] = Some(index),
            None => ready.push(Reverse((Duration::ZERO, index))),
        }
    }
    let mut free = BinaryHeap::from(vec![Reverse(Duration::ZERO); tasks.len().min(threads as usize)]);
    let mut done = vec![Duration::ZERO; tasks.len()];
    while let Some(Reverse((ready_after, index))) = ready.pop() {
        let Reverse(free_after) = free.pop().expect("a thread is put back after each task");
        done[index] = ready_after.max(free_after) + tasks[index].takes;
        free.push(Reverse(done[index]));
        ready.extend(next[index].map(|next| Reverse((done[index], next))));
    }
    done
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each task has a partition, a key and milliseconds.
    fn done_ms(tasks: &[(usize, usize, u64)], threads: u32, order: ThreadOrder) -> Vec<u128> {
        let partitions = [0, 1].map(|index| TopicPartition::new("t", index));
        let keys = ["a", "b"].map(Bytes::from);
        let tasks = Vec::from_iter(tasks.iter().map(|&(partition, key, ms)| Task {
            partition: &partitions[partition],
            key: Some(&keys[key]),
            takes: Duration::from_millis(ms),
        }));
        done_after(&tasks, threads, order).iter().map(Duration::as_millis).collect()
    }

    #[test]
    fn records_wait_for_a_thread_and_for_those_of_their_order() {
        let tasks = [(0, 0, 10), (0, 0, 10), (0, 1, 10), (1, 0, 10)];
        assert_eq!(done_ms(&tasks, 2, ThreadOrder::None), [10, 10, 20, 20]);
        assert_eq!(done_ms(&tasks, 9, ThreadOrder::None), [10, 10, 10, 10]);
        assert_eq!(done_ms(&tasks, 9, ThreadOrder::Key), [10, 20, 20, 10]);
        assert_eq!(done_ms(&tasks, 9, ThreadOrder::Partition), [10, 20, 30, 10]);
    }

    #[test]
    fn a_slow_record_holds_back_only_its_own_partition() {
        assert_eq!(done_ms(&[(0, 0, 50), (0, 1, 10), (1, 0, 10)], 2, ThreadOrder::None), [50, 50, 20]);
    }
}
