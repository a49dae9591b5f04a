//! The first records of a new cluster.

use protocol::messages::begin_transaction_record::BeginTransactionRecord;
use protocol::messages::end_transaction_record::EndTransactionRecord;
use protocol::messages::feature_level_record::FeatureLevelRecord;
use protocol::{Bytes, MetadataRecord as Record, Str};

use crate::configs;
use crate::feature::{ELR_VERSION, GROUP_VERSION, METADATA_VERSION, SHARE_VERSION, TRANSACTION_VERSION};
use crate::level::MetadataVersion;
use crate::resource::ConfigResource;

/// A record in the frame of the log, as the newest level writes it.
pub fn framed(record: &Record) -> Bytes {
    MetadataVersion::NEWEST.framed(record)
}

/// The first records of an empty log at the newest level; see [`opening`].
pub fn records(elr_version: i16, min_insync_replicas: i64) -> Vec<Record> {
    opening(levels_of_new(MetadataVersion::NEWEST, elr_version), min_insync_replicas)
}

/// The levels of the features in a new cluster that was not formatted. Level 0 needs no record, and eligible leader
/// replicas need 4.0-IV1.
pub fn levels_of_new(version: MetadataVersion, elr_version: i16) -> Vec<Record> {
    let elr_version = if version.has_elr() { elr_version } else { 0 };
    let group_version = i16::from(version.has_consumer_groups());
    let levels = [(METADATA_VERSION, version.level()), (ELR_VERSION, elr_version), (GROUP_VERSION, group_version)];
    let record = |(name, feature_level)| {
        FeatureLevelRecord { name: Str::from_static(name), feature_level, ..Default::default() }.into()
    };
    levels.into_iter().filter(|(_, level)| *level > 0).map(record).collect()
}

/// The record with which a new cluster gets this level of `transaction.version`. As in Kafka, a cluster that begins
/// below 4.0-IV2 has level 0.
pub fn transaction_level(version: MetadataVersion, feature_level: i16) -> Option<Record> {
    let record =
        FeatureLevelRecord { name: Str::from_static(TRANSACTION_VERSION), feature_level, ..Default::default() };
    (feature_level > 0 && version.level() >= 24).then(|| record.into())
}

/// The record with which a new cluster gets share groups. As in Kafka, a cluster that begins below 4.2-IV0 has none.
pub fn share_level(version: MetadataVersion) -> Option<Record> {
    let record = FeatureLevelRecord { name: Str::from_static(SHARE_VERSION), feature_level: 1, ..Default::default() };
    (version.level() >= 28).then(|| record.into())
}

/// The last level that `records` set for a feature.
pub fn level_in(records: &[Record], feature: &str) -> Option<i16> {
    let level = |record: &Record| match record {
        Record::FeatureLevel(it) if *it.name == *feature => Some(it.feature_level),
        _ => None,
    };
    records.iter().rev().find_map(level)
}

/// The first records of an empty log, as one change: `formatted`, which sets the levels of the features, and what they
/// need.
///
/// If eligible leader replicas are on, all controllers and brokers must use the same `min.insync.replicas`. It is then
/// a configuration of the cluster from the start, and brokers may not have values of their own.
pub fn opening(formatted: Vec<Record>, min_insync_replicas: i64) -> Vec<Record> {
    let version = level_in(&formatted, METADATA_VERSION).and_then(MetadataVersion::from_level);
    let has_elr = level_in(&formatted, ELR_VERSION).is_some_and(|level| level > 0);
    let mut records = formatted;
    if has_elr {
        let min_isr = Str::from(min_insync_replicas.to_string());
        records.push(ConfigResource::cluster().record(Str::from_static(configs::MIN_ISR), Some(min_isr)));
    }
    if version.is_some_and(MetadataVersion::has_transactions) {
        let name = Some(Str::from_static("Bootstrap records"));
        records.insert(0, BeginTransactionRecord { name, ..Default::default() }.into());
        records.push(EndTransactionRecord::default().into());
    }
    records
}
