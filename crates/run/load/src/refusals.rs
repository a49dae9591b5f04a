//! Finds loads of which the configuration let no record in. Their run says nothing about the cluster.

use std::collections::BTreeMap;

use history::{History, SendOutcome};
use protocol::ErrorCode;

/// An error with which a leader enforces a topic's configuration, and the properties behind it.
type Limit = (ErrorCode, &'static str);

const LIMITS: &[Limit] = &[
    (ErrorCode::MessageTooLarge, "max.message.bytes of the topic, or message.max.bytes"),
    (ErrorCode::RecordListTooLarge, "segment.bytes of the topic, or log.segment.bytes"),
    (ErrorCode::InvalidTimestamp, "log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms"),
    (ErrorCode::TopicAuthorizationFailed, "the ACLs of the topic"),
];

/// A sentence for each load that had no record acknowledged, and some refused because of a limit.
pub fn find(history: &History) -> Vec<String> {
    // Of each load: whether a record was acknowledged, and the first limit that it met.
    let mut loads: BTreeMap<u16, (bool, Option<&Limit>)> = BTreeMap::new();
    for send in &history.sends {
        let (is_served, limit) = loads.entry(send.load).or_default();
        match send.outcome {
            SendOutcome::Ok(_) => *is_served = true,
            SendOutcome::Failed(code) => *limit = limit.or_else(|| LIMITS.iter().find(|(it, _)| it.code() == code)),
            SendOutcome::Unknown(_) | SendOutcome::Unresolved => {}
        }
    }
    let refused = loads.into_iter().filter_map(|(load, (is_served, limit))| {
        if is_served {
            return None;
        }
        let (error, keys) = limit?;
        let name = &history.loads[usize::from(load)].name;
        Some(format!("no record of `{name}` was acknowledged: {} (see {keys})", error.name()))
    });
    refused.collect()
}
