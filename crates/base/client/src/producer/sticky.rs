//! The sticky partitioner of Java's producer, for records without a key (KIP-794).
//!
//! Records go to one partition until they have filled a batch. The next partition is drawn at random among those with a
//! leader, favouring short queues, so that a slow broker receives less.
//!
//! Java's producers 2.4 to 3.2 instead switch to a random other partition after each batch, however small (KIP-480).

use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use super::partition::PartitionQueue;

/// The partition that currently receives a topic's records without a key.
#[derive(Clone, Copy)]
pub(super) struct StickyPartition {
    pub(super) partition: i32,
    /// The bytes sent to the partition since it was chosen.
    pub(super) bytes: usize,
}

impl StickyPartition {
    /// Whether the next record goes to this partition too. The limit is `batch_size` bytes, or twice that while a batch
    /// is open, so that the batch can fill up.
    pub(super) fn should_stay(self, queue: Option<&PartitionQueue>, batch_size: usize) -> bool {
        let is_filling = queue.is_some_and(|queue| queue.open.is_some());
        self.bytes < batch_size.saturating_mul(if is_filling { 2 } else { 1 })
    }

    /// Draws a partition from a non-empty list of `(partition, queued batches)`, favouring short queues.
    pub(super) fn draw(partitions: &[(i32, usize)], random: &mut ChaCha8Rng) -> Self {
        let longest = partitions.iter().map(|(_, waiting)| *waiting).max().unwrap_or(0);
        let weight = |waiting: usize| longest + 1 - waiting;
        let mut ticket = random.random_range(0..partitions.iter().map(|(_, waiting)| weight(*waiting)).sum::<usize>());
        for &(partition, waiting) in partitions {
            match ticket.checked_sub(weight(waiting)) {
                Some(rest) => ticket = rest,
                None => return Self { partition, bytes: 0 },
            }
        }
        unreachable!("the lot is below the sum of the weights")
    }

    /// Draws a partition from a non-empty list, avoiding `last` if there is another one.
    pub(super) fn draw_other(mut partitions: Vec<i32>, last: Option<Self>, random: &mut ChaCha8Rng) -> Self {
        if let Some(last) = last
            && partitions.len() > 1
        {
            partitions.retain(|partition| *partition != last.partition);
        }
        Self { partition: partitions[random.random_range(0..partitions.len())], bytes: 0 }
    }
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;

    use super::*;

    #[test]
    fn a_partition_with_a_long_queue_is_rarely_drawn() {
        let mut random = ChaCha8Rng::seed_from_u64(1);
        let mut drawn = [0; 3];
        for _ in 0..2_100 {
            drawn[StickyPartition::draw(&[(0, 0), (1, 9), (2, 0)], &mut random).partition as usize] += 1;
        }
        // The weights are 10, 1 and 10.
        assert!((60..140).contains(&drawn[1]) && drawn[0] > 900 && drawn[2] > 900, "{drawn:?}");
    }
}
