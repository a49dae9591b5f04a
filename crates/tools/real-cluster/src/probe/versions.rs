//! The versions of requests that the loads of a plan need.

use std::fmt;

use client::GroupProtocol;
use protocol::ApiKey;
use protocol::batch::Codec;
use scenario::{Load, Scenario, Work};
use transport::ApiRanges;

/// An API with the oldest version that will do.
type Need = (ApiKey, i16);

const OF_EVERY_RUN: &[Need] = &[
    (ApiKey::Metadata, 4),
    (ApiKey::CreateTopics, 2),
    (ApiKey::DeleteTopics, 1),
    (ApiKey::Produce, 3),
    (ApiKey::Fetch, 4),
    (ApiKey::ListOffsets, 2),
];
const OF_GROUPS: &[Need] =
    &[(ApiKey::FindCoordinator, 0), (ApiKey::OffsetCommit, 2), (ApiKey::OffsetFetch, 2), (ApiKey::ListGroups, 0)];
const OF_CLASSIC_GROUPS: &[Need] = &[
    (ApiKey::JoinGroup, 1),
    (ApiKey::SyncGroup, 0),
    (ApiKey::Heartbeat, 0),
    (ApiKey::LeaveGroup, 0),
    (ApiKey::DescribeGroups, 0),
];
const OF_STATIC_MEMBERS: &[Need] =
    &[(ApiKey::JoinGroup, 5), (ApiKey::SyncGroup, 3), (ApiKey::Heartbeat, 3), (ApiKey::OffsetCommit, 7)];
const OF_CONSUMER_GROUPS: &[Need] = &[(ApiKey::ConsumerGroupHeartbeat, 0), (ApiKey::ConsumerGroupDescribe, 0)];
/// Kafka 4.2 brought the lag of a share group, renewals and the limit of records.
const OF_SHARE_GROUPS: &[Need] = &[
    (ApiKey::ShareGroupHeartbeat, 1),
    (ApiKey::ShareFetch, 2),
    (ApiKey::ShareAcknowledge, 2),
    (ApiKey::DescribeShareGroupOffsets, 1),
];
const OF_IDEMPOTENCE: &[Need] = &[(ApiKey::InitProducerId, 0)];
const OF_TRANSACTIONS: &[Need] = &[(ApiKey::FindCoordinator, 1), (ApiKey::AddPartitionsToTxn, 0), (ApiKey::EndTxn, 0)];
const OF_OFFSETS_IN_TRANSACTIONS: &[Need] = &[(ApiKey::AddOffsetsToTxn, 0), (ApiKey::TxnOffsetCommit, 0)];
/// With older versions a group neither fences a former member nor waits for its transaction (KIP-447).
const OF_PIPELINES: &[Need] = &[(ApiKey::AddOffsetsToTxn, 0), (ApiKey::TxnOffsetCommit, 3), (ApiKey::OffsetFetch, 7)];
/// With older versions a producer that was fenced takes its id back (KIP-360).
const OF_TWINS: &[Need] = &[(ApiKey::InitProducerId, 3)];
const OF_ZSTD: &[Need] = &[(ApiKey::Produce, 7), (ApiKey::Fetch, 10)];

/// A version that the cluster lacks.
#[derive(Debug)]
pub struct Shortfall {
    /// What needs it.
    of: String,
    need: Need,
    newest: Option<i16>,
}

impl fmt::Display for Shortfall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { of, need: (api, least), newest } = self;
        match newest {
            Some(newest) => {
                write!(f, "{of} needs {api} {least}, but the cluster supports only versions up to {newest}")
            }
            None => write!(f, "{of} needs {api}, which the cluster does not support"),
        }
    }
}

/// Names the first version that each feature of each load lacks.
pub(super) fn shortfalls(plan: &Scenario, versions: &ApiRanges) -> Vec<Shortfall> {
    let mut shortfalls = Vec::new();
    let mut check = |of: String, needs: &[Need]| {
        let newest = |api| versions.get(api).map(|(_, newest)| newest);
        if let Some(&need) = needs.iter().find(|(api, least)| newest(*api) < Some(*least)) {
            shortfalls.push(Shortfall { of, need, newest: newest(need.0) });
        }
    };
    check("every run".to_owned(), OF_EVERY_RUN);
    for load in &plan.loads {
        for (feature, needs) in features(load) {
            check(format!("`{feature}` of the load {}", load.name.value), needs);
        }
    }
    shortfalls
}

/// The keys of a load that need requests of their own.
fn features(load: &Load) -> Vec<(&'static str, &'static [Need])> {
    let options = &load.options;
    let protocol = load.group().map(|group| group.protocol);
    let is_classic = protocol == Some(GroupProtocol::Classic);
    let is_idempotent = matches!(&load.work, Work::Produce(produce) if produce.idempotent);
    let mut features = Vec::new();
    for (is_used, feature, needs) in [
        (protocol.is_some(), "group", OF_GROUPS),
        (is_classic, "group", OF_CLASSIC_GROUPS),
        (is_classic && load.group().is_some_and(|group| group.is_static), "static", OF_STATIC_MEMBERS),
        (protocol == Some(GroupProtocol::Consumer), "protocol = \"consumer\"", OF_CONSUMER_GROUPS),
        (load.queue().is_some(), "protocol = \"share\"", OF_SHARE_GROUPS),
        (is_idempotent, "idempotent", OF_IDEMPOTENCE),
        (options.transacts(), "transaction", OF_TRANSACTIONS),
        (options.offsets > 0, "offsets", OF_OFFSETS_IN_TRANSACTIONS),
        (options.copies_to.is_some(), "transact", OF_PIPELINES),
        (options.twins > 0, "twins", OF_TWINS),
        (options.compression == Codec::Zstd, "compression = \"zstd\"", OF_ZSTD),
    ] {
        if is_used {
            features.push((feature, needs));
        }
    }
    features
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_load_that_needs_a_newer_version_is_named() {
        let plan = scenario::good(
            r#"schema = 2
name = "one"
about = "Static members."
cluster.brokers = 1
topics.t = {}
load.w = { produce = "t", rate = "10/s" }
load.r = { consume = "t", group = "g", protocol = "classic", static = true }
timeline.phases = [{ name = "work", for = "20s" }]
expect = {}"#,
        );
        let mut versions = ApiRanges::stable();
        versions.set(ApiKey::JoinGroup.code(), (0, 5));
        assert!(shortfalls(&plan, &versions).is_empty());
        versions.set(ApiKey::JoinGroup.code(), (0, 4));
        let named = Vec::from_iter(shortfalls(&plan, &versions).iter().map(Shortfall::to_string));
        assert_eq!(named, ["`static` of the load r needs JoinGroup 5, but the cluster supports only versions up to 4"]);
    }
}
