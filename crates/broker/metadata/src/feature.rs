//! The features of a cluster, and the levels of them that this build supports.

use std::ops::RangeInclusive;

use crate::level::MetadataVersion;

/// The feature whose level determines the versions of all metadata records.
pub const METADATA_VERSION: &str = "metadata.version";

/// The newest level of `metadata.version`, 4.3-IV0.
pub(crate) const METADATA_VERSION_LEVEL: i16 = MetadataVersion::NEWEST.level();

/// The feature for eligible leader replicas (KIP-966), which are on from level 1.
pub(crate) const ELR_VERSION: &str = "eligible.leader.replicas.version";

/// The feature for groups whose coordinator assigns the partitions (KIP-848), which are on from level 1.
pub const GROUP_VERSION: &str = "group.version";

/// The feature for the protocol of transactions. Level 1 has flexible records. From level 2 on a producer may get an
/// epoch for each transaction (KIP-890). Transactions work at every level.
pub const TRANSACTION_VERSION: &str = "transaction.version";

/// The feature for share groups (KIP-932), which are on from level 1.
pub const SHARE_VERSION: &str = "share.version";

/// The feature that tells where the quorum's voters are named: at level 0 in the file of every node, at level 1 in the
/// metadata log (KIP-853). The quorum keeps its level, which no record of this log contains.
pub const KRAFT_VERSION: &str = "kraft.version";

/// The features that this build implements, and their levels.
pub const FEATURES: &[(&str, RangeInclusive<i16>)] = &[
    (METADATA_VERSION, MetadataVersion::OLDEST.level()..=METADATA_VERSION_LEVEL),
    (ELR_VERSION, 0..=1),
    (GROUP_VERSION, 0..=1),
    (KRAFT_VERSION, 0..=1),
    (SHARE_VERSION, 0..=1),
    (TRANSACTION_VERSION, 0..=2),
];

/// Features that this build does not implement. Their levels are stored for nodes that do.
pub(crate) const IDLE_FEATURES: &[(&str, RangeInclusive<i16>)] = &[("streams.version", 0..=1)];

/// The levels of a feature, if this build implements it.
pub fn levels(feature: &str) -> Option<&'static RangeInclusive<i16>> {
    FEATURES.iter().find(|(name, _)| *name == feature).map(|(_, levels)| levels)
}

/// The command with which an operator lowers a feature to a level.
pub fn downgrade_command(feature: &str, level: i16) -> String {
    format!("kafka-features.sh --bootstrap-server HOST:PORT downgrade --feature {feature}={level}")
}
