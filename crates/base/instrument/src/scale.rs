//! Limits and lifetimes that a simulated world may scale to its run, below the range that Kafka allows.
//!
//! A run lasts seconds and writes kilobytes, so it would never fill a buffer of a megabyte or see an offset expire. A
//! world runs on one thread, and its values hold for that thread. On the operating system none is ever set.
//!
//! These values are not part of the state machines' configurations, so that a real node cannot be given one.

use std::cell::Cell;
use std::ops::RangeInclusive;
use std::time::Duration;

/// Something that a world may scale.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Scale {
    /// The most bytes that background work reads or writes at once.
    PieceBytes,
    /// The most items that long work does before it lets other work go first.
    TurnItems,
    /// The longest of the fixed pauses between two clean-ups.
    UpkeepMs,
    /// It takes the place of `offsets.retention.minutes`.
    OffsetsRetentionMs,
    /// The number of ids in a block of producer ids.
    ProducerIdsBlock,
    /// The epoch with which a new transactional id begins.
    FirstProducerEpoch,
    /// The time between two searches for unclean leaders.
    UncleanElectionMs,
    /// How long a broker tries to forward a request.
    ForwardMs,
    /// The most partitions of a fetch session. All sessions of consumers together have twice as many.
    SessionPartitions,
    /// The bytes before a producer snapshot that a log replays.
    ProducerHistoryBytes,
}

type Values = [Option<u32>; Scale::ALL.len()];

thread_local! {
    static VALUES: Cell<Values> = const { Cell::new([None; Scale::ALL.len()]) };
}

/// The property of a scenario that sets a [`Scale`].
#[derive(Debug)]
pub struct ScaleProperty {
    pub scale: Scale,
    pub name: &'static str,
    /// The values that it may have.
    pub range: RangeInclusive<u32>,
}

impl Scale {
    /// All of them, each with its property in a scenario and its range.
    pub const ALL: &[ScaleProperty] = &[
        ScaleProperty { scale: Self::PieceBytes, name: "wavetank.world.piece.bytes", range: 128..=1 << 30 },
        ScaleProperty { scale: Self::TurnItems, name: "wavetank.world.turn.items", range: 1..=10_000 },
        ScaleProperty { scale: Self::UpkeepMs, name: "wavetank.world.upkeep.ms", range: 100..=300_000 },
        ScaleProperty {
            scale: Self::OffsetsRetentionMs,
            name: "wavetank.world.offsets.retention.ms",
            range: 100..=86_400_000,
        },
        ScaleProperty {
            scale: Self::ProducerIdsBlock,
            name: "wavetank.world.producer.ids.block",
            range: 1..=1_000_000,
        },
        ScaleProperty {
            scale: Self::FirstProducerEpoch,
            name: "wavetank.world.first.producer.epoch",
            range: 0..=32_766,
        },
        ScaleProperty {
            scale: Self::UncleanElectionMs,
            name: "wavetank.world.unclean.election.ms",
            range: 100..=300_000,
        },
        ScaleProperty { scale: Self::ForwardMs, name: "wavetank.world.forward.ms", range: 100..=60_000 },
        ScaleProperty { scale: Self::SessionPartitions, name: "wavetank.world.session.partitions", range: 1..=50_000 },
        ScaleProperty {
            scale: Self::ProducerHistoryBytes,
            name: "wavetank.world.producer.history.bytes",
            range: 1..=4 << 20,
        },
    ];

    /// Its property in a scenario.
    pub const fn property(self) -> &'static str {
        Self::ALL[self as usize].name
    }

    /// The value of this thread's world, if it has one.
    pub fn value<T: TryFrom<u32>>(self) -> Option<T> {
        VALUES.get()[self as usize].and_then(|value| value.try_into().ok())
    }

    /// The smaller of `usual` and the world's value.
    pub fn limit<T: TryFrom<u32> + Ord + Copy>(self, usual: T) -> T {
        self.value().map_or(usual, |value| usual.min(value))
    }

    /// Like [`Self::limit`], for a value in milliseconds.
    pub fn limit_time(self, usual: Duration) -> Duration {
        self.value().map_or(usual, |ms| usual.min(Duration::from_millis(ms)))
    }
}

/// Keeps a world's values for this thread until it is dropped.
#[derive(Debug)]
pub struct Scaled(Values);

impl Scaled {
    /// `value_of` gives the value of each scale that has one.
    pub fn new(value_of: impl Fn(Scale) -> Option<u32>) -> Self {
        Self(VALUES.replace(std::array::from_fn(|row| value_of(Scale::ALL[row].scale))))
    }
}

impl Drop for Scaled {
    fn drop(&mut self) {
        VALUES.set(self.0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_lowers_its_own_limit_while_it_is_kept() {
        for ScaleProperty { scale, name: property, .. } in Scale::ALL {
            let scaled = Scaled::new(|other| (other.property() == *property).then_some(200));
            let limits: Vec<u64> = Scale::ALL.iter().map(|other| other.scale.limit(1_000)).collect();
            assert_eq!(limits.iter().filter(|limit| **limit == 200).count(), 1);
            assert_eq!((scale.limit(1_000), scale.limit(100)), (200, 100));
            drop(scaled);
            assert_eq!(scale.limit(1_000), 1_000);
        }
    }
}
