//! The names of Kafka's internal topics.

/// The topic with the records of all groups.
pub const OFFSETS_TOPIC: &str = "__consumer_offsets";

/// The topic with the records of all transactional ids.
pub const TRANSACTIONS_TOPIC: &str = "__transaction_state";

/// The topic with the state of share groups.
pub const SHARE_GROUPS_TOPIC: &str = "__share_group_state";

/// The topic of the metadata log.
pub const METADATA_TOPIC: &str = "__cluster_metadata";
