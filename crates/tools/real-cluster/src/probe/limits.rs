//! What a run cannot check on a cluster, as far as that is known before it begins.

use protocol::ApiKey;
use scenario::{Scenario, Work};

use crate::run::{MIN_ISR, NEWEST_LOOKUP_FROM, RETENTION_BYTES, Settings, Survey, TIMESTAMP_TYPE, UNCLEAN};

/// The first version of Metadata with leader epochs (KIP-320).
const EPOCHS_FROM: i16 = 7;

/// What is not checked while a key of a topic is unknown.
const OF_KEYS: [(&str, &str); 4] = [
    (TIMESTAMP_TYPE, "changed record timestamps"),
    (RETENTION_BYTES, "record loss at the start of a log"),
    (UNCLEAN, "record loss after an unclean leader election"),
    (MIN_ISR, "record loss or delay while the ISR is shrunk"),
];

pub(super) fn of(plan: &Scenario, survey: &Survey, settings: &Settings) -> Vec<String> {
    let lacks = |api: ApiKey, least: i16| survey.versions.get(api).is_none_or(|(_, newest)| newest < least);
    let mut limits = Vec::new();
    if lacks(ApiKey::ListOffsets, NEWEST_LOOKUP_FROM) {
        limits.push(format!("the max-timestamp offset lookup (needs ListOffsets v{NEWEST_LOOKUP_FROM})"));
    }
    let has_acks_one = plan.loads.iter().any(|load| matches!(&load.work, Work::Produce(it) if it.acks == 1));
    if has_acks_one && (lacks(ApiKey::Metadata, EPOCHS_FROM) || lacks(ApiKey::OffsetForLeaderEpoch, 0)) {
        limits.push("record loss with acks=1 (the cluster does not report leader epochs)".to_owned());
    }
    for (key, what) in OF_KEYS {
        if plan.topics.iter().any(|topic| settings.is_unknown(topic, key)) {
            limits.push(format!("{what}, unless the topics report {key} after they are created"));
        }
    }
    limits
}
