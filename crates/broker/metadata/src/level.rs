//! The levels of the feature `metadata.version`: which records a controller may write, and in which versions.
//!
//! A cluster keeps its level until an administrator raises it (UpdateFeatures), so that nodes of an older release,
//! including those of Apache Kafka, can read all records. A controller first [fits](MetadataVersion::fitted) a record
//! to the level, then replays it and [frames](MetadataVersion::framed) it. So its own state is the same as that of
//! every reader.

use std::fmt;

use protocol::{Bytes, MetadataRecord as Record};

/// A level that this version supports. Kafka 4.3 does not support older ones either.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct MetadataVersion(i16);

/// The levels from the oldest on: the name, and whether the level has new records, or new fields of them.
const LEVELS: [(&str, bool); 24] = [
    ("3.3-IV3", true),
    ("3.4-IV0", true),
    ("3.5-IV0", false),
    ("3.5-IV1", false),
    ("3.5-IV2", true),
    ("3.6-IV0", false),
    ("3.6-IV1", true),
    ("3.6-IV2", true),
    ("3.7-IV0", true),
    ("3.7-IV1", false),
    ("3.7-IV2", true),
    ("3.7-IV3", false),
    ("3.7-IV4", false),
    ("3.8-IV0", false),
    ("3.9-IV0", false),
    ("4.0-IV0", false),
    ("4.0-IV1", true),
    ("4.0-IV2", false),
    ("4.0-IV3", false),
    ("4.1-IV0", false),
    ("4.1-IV1", false),
    ("4.2-IV0", false),
    ("4.2-IV1", false),
    ("4.3-IV0", true),
];

impl MetadataVersion {
    /// 3.3-IV3.
    pub const OLDEST: Self = Self(7);
    /// 4.3-IV0.
    pub const NEWEST: Self = Self(Self::OLDEST.0 + LEVELS.len() as i16 - 1);

    /// The level with this number, if this version supports it.
    pub fn from_level(level: i16) -> Option<Self> {
        (Self::OLDEST.0..=Self::NEWEST.0).contains(&level).then_some(Self(level))
    }

    /// The level of a cluster from its finalized features; the newest one until it is known.
    pub(crate) fn finalized(level: Option<&i16>) -> Self {
        level.and_then(|level| Self::from_level(*level)).unwrap_or(Self::NEWEST)
    }

    pub const fn level(self) -> i16 {
        self.0
    }

    fn entry(self) -> (&'static str, bool) {
        LEVELS[usize::try_from(self.0 - Self::OLDEST.0).expect("no level is below the oldest")]
    }

    /// Whether records that may exist at this level are unknown at the `lower` one.
    pub(crate) fn has_more_records_than(self, lower: Self) -> bool {
        (lower.0 + 1..=self.0).any(|level| Self(level).entry().1)
    }

    /// Below 3.6-IV0 a replica that leaves the ISR raises the leader epoch. Brokers of that time rely on it
    /// (KAFKA-15021).
    pub const fn raises_epoch_when_isr_shrinks(self) -> bool {
        self.0 < 12
    }

    /// Whether the log can have the users of SCRAM: from 3.5-IV2 on.
    pub const fn has_scram(self) -> bool {
        self.0 >= 11
    }

    /// Whether a change can span several batches (KIP-868).
    pub const fn has_transactions(self) -> bool {
        self.0 >= 13
    }

    /// Whether controllers register (KIP-919).
    pub(crate) const fn has_controller_registrations(self) -> bool {
        self.0 >= 15
    }

    /// Whether brokers register their log directories, and partitions the directory of each replica (KIP-858).
    pub const fn has_directories(self) -> bool {
        self.0 >= 17
    }

    /// Whether partitions can have eligible leader replicas (KIP-966), if the feature of that name is on.
    pub const fn has_elr(self) -> bool {
        self.0 >= 23
    }

    /// Whether coordinators can assign the partitions of groups (KIP-848), if the feature `group.version` is on.
    pub(crate) const fn has_consumer_groups(self) -> bool {
        self.0 >= 22
    }

    /// Whether brokers register the log directories that get no new replicas (KIP-1066).
    pub const fn has_cordoned_directories(self) -> bool {
        self.0 >= 30
    }

    /// The newest version of Fetch that followers send to leaders.
    pub const fn fetch_version(self) -> i16 {
        match self.0 {
            ..=8 => 13,
            9 => 14,
            10..=18 => 15,
            19..=20 => 16,
            21..=26 => 17,
            _ => 18,
        }
    }

    /// The newest version of ListOffsets that followers send to leaders.
    pub const fn list_offsets_version(self) -> i16 {
        match self.0 {
            ..=8 => 7,
            9..=20 => 8,
            21..=24 => 9,
            25..=28 => 10,
            _ => 11,
        }
    }

    /// The version in which a record is written.
    pub(crate) fn record_version(self, record: &Record) -> i16 {
        match record {
            Record::RegisterBroker(_) => match self.0 {
                _ if self.has_cordoned_directories() => 4,
                _ if self.has_directories() => 3,
                8.. => 2,
                _ => 1,
            },
            // Like Kafka, this takes the lowest version that can express the record.
            Record::BrokerRegistrationChange(it) if it.cordoned_log_dirs.is_some() => 3,
            Record::BrokerRegistrationChange(it) if !it.log_dirs.is_empty() => 2,
            Record::BrokerRegistrationChange(it) if it.in_controlled_shutdown != 0 => 1,
            Record::Partition(_) | Record::PartitionChange(_) if self.has_elr() => 2,
            Record::Partition(_) | Record::PartitionChange(_) if self.has_directories() => 1,
            _ => 0,
        }
    }

    /// The record without the fields that this level does not have.
    #[must_use]
    pub(crate) fn fitted(self, mut record: Record) -> Record {
        let directories = self.has_directories();
        let elr = self.has_elr();
        match &mut record {
            Record::RegisterBroker(it) => {
                if !self.has_cordoned_directories() {
                    it.cordoned_log_dirs = None;
                }
                if !directories {
                    it.log_dirs.clear();
                }
            }
            Record::Partition(it) => {
                if !directories {
                    it.directories.clear();
                }
                if !elr {
                    it.eligible_leader_replicas = None;
                    it.last_known_elr = None;
                }
            }
            Record::PartitionChange(it) => {
                if !directories {
                    it.directories = None;
                }
                if !elr {
                    it.eligible_leader_replicas = None;
                    it.last_known_elr = None;
                }
            }
            _ => {}
        }
        record
    }

    /// A [fitted](Self::fitted) record in the frame of the log, as this level writes it.
    ///
    /// # Panics
    /// If the record has fields that the level does not have.
    pub fn framed(self, record: &Record) -> Bytes {
        let framed = record.encode_framed(self.record_version(record));
        framed.unwrap_or_else(|error| panic!("{} cannot be written at {self}: {error}", record.name()))
    }
}

impl fmt::Display for MetadataVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.entry().0)
    }
}

#[cfg(test)]
mod tests {
    use protocol::Uuid;
    use protocol::messages::partition_record::PartitionRecord;
    use protocol::messages::register_broker_record::RegisterBrokerRecord;

    use super::*;

    fn all() -> impl Iterator<Item = MetadataVersion> {
        (7..=30).map(|level| MetadataVersion::from_level(level).expect("a known level"))
    }

    /// The versions of Apache Kafka 4.3.1.
    #[test]
    fn levels_write_the_versions_of_their_release() {
        let broker = Record::from(RegisterBrokerRecord::default());
        let partition = Record::from(PartitionRecord::default());
        let expected = [
            (7, "3.3-IV3", 1, 0, 13, 7),
            (8, "3.4-IV0", 2, 0, 13, 7),
            (9, "3.5-IV0", 2, 0, 14, 8),
            (12, "3.6-IV0", 2, 0, 15, 8),
            (17, "3.7-IV2", 3, 1, 15, 8),
            (19, "3.7-IV4", 3, 1, 16, 8),
            (21, "3.9-IV0", 3, 1, 17, 9),
            (23, "4.0-IV1", 3, 2, 17, 9),
            (25, "4.0-IV3", 3, 2, 17, 10),
            (27, "4.1-IV1", 3, 2, 18, 10),
            (29, "4.2-IV1", 3, 2, 18, 11),
            (30, "4.3-IV0", 4, 2, 18, 11),
        ];
        for (level, name, of_broker, of_partition, fetch, offsets) in expected {
            let it = MetadataVersion::from_level(level).expect("a known level");
            let versions = (it.record_version(&broker), it.record_version(&partition));
            assert_eq!((&*it.to_string(), versions), (name, (of_broker, of_partition)));
            assert_eq!((it.fetch_version(), it.list_offsets_version()), (fetch, offsets), "{name}");
        }
        assert_eq!((MetadataVersion::from_level(6), MetadataVersion::from_level(31)), (None, None));
    }

    #[test]
    fn fitted_records_can_be_written_at_every_level() {
        let record = Record::from(PartitionRecord {
            replicas: vec![1, 2],
            directories: vec![Uuid([1; 16]), Uuid([2; 16])],
            eligible_leader_replicas: Some(vec![2]),
            last_known_elr: Some(vec![1]),
            ..Default::default()
        });
        let broker = Record::from(RegisterBrokerRecord {
            log_dirs: vec![Uuid([1; 16])],
            cordoned_log_dirs: Some(Vec::new()),
            ..Default::default()
        });
        for level in all() {
            for record in [&record, &broker] {
                let fitted = level.fitted(record.clone());
                let (read, _) = Record::decode_framed(level.framed(&fitted)).expect("written just now");
                assert_eq!(read, fitted, "{level}");
            }
        }
        assert_eq!(MetadataVersion::NEWEST.fitted(record.clone()), record, "the newest says all of it");
    }

    #[test]
    fn levels_can_fall_without_newer_records() {
        let version = |level| MetadataVersion::from_level(level).expect("a known level");
        for (from, to, changed) in [(30, 29, true), (29, 23, false), (29, 22, true), (22, 17, false), (8, 7, true)] {
            assert_eq!(version(from).has_more_records_than(version(to)), changed, "{from} to {to}");
        }
    }
}
