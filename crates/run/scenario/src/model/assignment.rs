//! The brokers that hold the replicas of a topic's partitions.

use std::fmt;
use std::str::FromStr;

use crate::syntax::diagnostic::code;
use crate::syntax::units::ParseError;

/// A replica assignment in the format of `kafka-topics.sh`: `1:2,2:3`. Broker 1 is `b1`.
///
/// Invariant: all partitions have equally many replicas, and no partition has a broker twice.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Assignment(Vec<Vec<u32>>);

impl Assignment {
    /// Partition 0 gets the first `replicas` of these brokers, and each further partition begins one broker later.
    pub(crate) fn striped(brokers: &[u32], partitions: u32, replicas: u32) -> Self {
        let replicas = brokers.len().min(replicas as usize);
        let replicas_of = |partition| brokers.iter().copied().cycle().skip(partition).take(replicas).collect();
        Self((0..brokers.len().min(partitions as usize)).map(replicas_of).collect())
    }

    /// The number of listed partitions.
    pub fn partitions(&self) -> u32 {
        self.0.len() as u32
    }

    pub fn replication_factor(&self) -> u32 {
        self.replicas_of(0).len() as u32
    }

    /// The brokers of a partition, with the preferred leader first. The list repeats if a topic has more partitions.
    pub fn replicas_of(&self, partition: u32) -> &[u32] {
        match partition.checked_rem(self.partitions()) {
            Some(index) => &self.0[index as usize],
            None => &[],
        }
    }

    /// `None` if nothing is assigned.
    pub(crate) fn highest_broker(&self) -> Option<u32> {
        self.0.iter().flatten().copied().max()
    }
}

impl FromStr for Assignment {
    type Err = ParseError;

    /// An empty text leaves the placement to the controller.
    fn from_str(text: &str) -> Result<Self, ParseError> {
        let mut partitions: Vec<Vec<u32>> = Vec::new();
        let mut start = 0;
        for list in text.trim_end().split_terminator(',') {
            let refuse = |title: &str| {
                ParseError::new(code::OUT_OF_RANGE, start..start + list.len(), title)
                    .label("`1:2,2:3` puts partition 0 on b1 and b2, and partition 1 on b2 and b3")
            };

            let mut replicas = Vec::new();
            for broker in list.split(':').map(str::trim) {
                let Ok(number @ 1..=99) = broker.strip_prefix('b').unwrap_or(broker).parse::<u32>() else {
                    return Err(refuse("expected broker numbers from 1 to 99"));
                };
                if replicas.contains(&number) {
                    return Err(refuse("this partition has two replicas on one broker"));
                }
                replicas.push(number);
            }
            if partitions.first().is_some_and(|first| first.len() != replicas.len()) {
                return Err(refuse("all partitions must have the same number of replicas"));
            }

            partitions.push(replicas);
            start += list.len() + 1;
        }
        Ok(Self(partitions))
    }
}

impl fmt::Display for Assignment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lists = self.0.iter().map(|replicas| Vec::from_iter(replicas.iter().map(u32::to_string)).join(":"));
        f.write_str(&Vec::from_iter(lists).join(","))
    }
}
