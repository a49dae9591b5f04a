//! The requests that a build serves, and the feature levels that it knows.
//!
//! This is a value, not a constant of the build, so that a scenario can run a cluster of mixed versions with one
//! binary.

use std::ops::RangeInclusive;

use metadata::feature;
use protocol::{ApiKey, MetadataRecord};

/// A request and its versions.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ServedApi {
    pub key: ApiKey,
    /// The versions that are answered.
    pub served: RangeInclusive<i16>,
    /// The versions that ApiVersions names. Produce is named from 0 on although 0 to 2 are refused: otherwise
    /// librdkafka assumes that the broker does not support compression (KAFKA-18659).
    pub advertised: RangeInclusive<i16>,
}

/// A feature and its levels.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FeatureRange {
    /// `metadata.version`, …
    pub name: &'static str,
    /// The lowest level that this build supports.
    pub min: i16,
    /// The highest level that this build supports.
    pub max: i16,
}

/// The requests and features of a build.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Release {
    /// The name of the build in reports.
    pub name: &'static str,
    /// The requests on the listeners of brokers, in the order of their keys.
    pub broker_apis: Vec<ServedApi>,
    /// The requests on the listeners of controllers, in the order of their keys.
    pub controller_apis: Vec<ServedApi>,
    pub features: Vec<FeatureRange>,
}

impl Release {
    /// Whether the build acts on a feature.
    pub fn knows(&self, feature: &str) -> bool {
        self.features.iter().any(|known| known.name == feature)
    }

    /// The first records of a new cluster, without the levels of features that this release lacks.
    pub fn known_levels(&self, mut records: Vec<MetadataRecord>) -> Vec<MetadataRecord> {
        records.retain(|record| !matches!(record, MetadataRecord::FeatureLevel(level) if !self.knows(&level.name)));
        records
    }

    /// Whether producers may have transactions.
    pub fn has_transactions(&self) -> bool {
        self.broker_apis.iter().any(|api| api.key == ApiKey::EndTxn)
    }

    /// The release of this source code.
    pub fn current() -> Self {
        let all = |keys: &[ApiKey]| keys.iter().map(|key| ServedApi::stable(*key)).collect();
        Self {
            name: env!("CARGO_PKG_VERSION"),
            broker_apis: all(&[
                ApiKey::Produce,
                ApiKey::Fetch,
                ApiKey::ListOffsets,
                ApiKey::Metadata,
                ApiKey::OffsetCommit,
                ApiKey::OffsetFetch,
                ApiKey::FindCoordinator,
                ApiKey::JoinGroup,
                ApiKey::Heartbeat,
                ApiKey::LeaveGroup,
                ApiKey::SyncGroup,
                ApiKey::DescribeGroups,
                ApiKey::ListGroups,
                ApiKey::SaslHandshake,
                ApiKey::ApiVersions,
                ApiKey::CreateTopics,
                ApiKey::DeleteTopics,
                ApiKey::DeleteRecords,
                ApiKey::InitProducerId,
                ApiKey::OffsetForLeaderEpoch,
                ApiKey::AddPartitionsToTxn,
                ApiKey::AddOffsetsToTxn,
                ApiKey::EndTxn,
                ApiKey::WriteTxnMarkers,
                ApiKey::TxnOffsetCommit,
                ApiKey::DescribeAcls,
                ApiKey::CreateAcls,
                ApiKey::DeleteAcls,
                ApiKey::DescribeConfigs,
                ApiKey::AlterConfigs,
                ApiKey::AlterReplicaLogDirs,
                ApiKey::DescribeLogDirs,
                ApiKey::SaslAuthenticate,
                ApiKey::CreatePartitions,
                ApiKey::DeleteGroups,
                ApiKey::ElectLeaders,
                ApiKey::IncrementalAlterConfigs,
                ApiKey::AlterPartitionReassignments,
                ApiKey::ListPartitionReassignments,
                ApiKey::OffsetDelete,
                ApiKey::DescribeClientQuotas,
                ApiKey::AlterClientQuotas,
                ApiKey::DescribeUserScramCredentials,
                ApiKey::AlterUserScramCredentials,
                ApiKey::DescribeQuorum,
                ApiKey::UpdateFeatures,
                ApiKey::DescribeCluster,
                ApiKey::DescribeProducers,
                ApiKey::UnregisterBroker,
                ApiKey::DescribeTransactions,
                ApiKey::ListTransactions,
                ApiKey::ConsumerGroupHeartbeat,
                ApiKey::ConsumerGroupDescribe,
                ApiKey::ListConfigResources,
                ApiKey::DescribeTopicPartitions,
                ApiKey::ShareGroupHeartbeat,
                ApiKey::ShareGroupDescribe,
                ApiKey::ShareFetch,
                ApiKey::ShareAcknowledge,
                ApiKey::AddRaftVoter,
                ApiKey::RemoveRaftVoter,
                ApiKey::InitializeShareGroupState,
                ApiKey::ReadShareGroupState,
                ApiKey::WriteShareGroupState,
                ApiKey::DeleteShareGroupState,
                ApiKey::ReadShareGroupStateSummary,
                ApiKey::DescribeShareGroupOffsets,
                ApiKey::AlterShareGroupOffsets,
                ApiKey::DeleteShareGroupOffsets,
            ]),
            controller_apis: all(&[
                ApiKey::Fetch,
                ApiKey::SaslHandshake,
                ApiKey::ApiVersions,
                ApiKey::CreateTopics,
                ApiKey::DeleteTopics,
                ApiKey::DescribeAcls,
                ApiKey::CreateAcls,
                ApiKey::DeleteAcls,
                ApiKey::DescribeConfigs,
                ApiKey::AlterConfigs,
                ApiKey::SaslAuthenticate,
                ApiKey::CreatePartitions,
                ApiKey::ElectLeaders,
                ApiKey::IncrementalAlterConfigs,
                ApiKey::AlterPartitionReassignments,
                ApiKey::ListPartitionReassignments,
                ApiKey::AlterClientQuotas,
                ApiKey::DescribeUserScramCredentials,
                ApiKey::AlterUserScramCredentials,
                ApiKey::Vote,
                ApiKey::BeginQuorumEpoch,
                ApiKey::EndQuorumEpoch,
                ApiKey::DescribeQuorum,
                ApiKey::AlterPartition,
                ApiKey::UpdateFeatures,
                ApiKey::Envelope,
                ApiKey::FetchSnapshot,
                ApiKey::DescribeCluster,
                ApiKey::BrokerRegistration,
                ApiKey::BrokerHeartbeat,
                ApiKey::UnregisterBroker,
                ApiKey::AllocateProducerIds,
                ApiKey::ControllerRegistration,
                ApiKey::AssignReplicasToDirs,
                ApiKey::AddRaftVoter,
                ApiKey::RemoveRaftVoter,
                ApiKey::UpdateRaftVoter,
            ]),
            features: feature::FEATURES
                .iter()
                .map(|(name, levels)| FeatureRange { name, min: *levels.start(), max: *levels.end() })
                .collect(),
        }
    }
}

impl ServedApi {
    /// The stable versions of Kafka 4.3.1.
    fn stable(key: ApiKey) -> Self {
        let served = key.versions();
        let advertised = key.advertised_by_brokers().unwrap_or_else(|| served.clone());
        Self { key, served, advertised: *advertised.start()..=*advertised.end() }
    }
}

#[cfg(test)]
mod tests {
    use metadata::controller::Request;
    use protocol::Decoder;

    use super::*;

    #[test]
    fn the_controller_listener_serves_every_controller_request() {
        let served = Release::current().controller_apis;
        for key in ApiKey::ALL {
            let known = Request::decode(*key, &mut Decoder::from(bytes::Bytes::new()), key.max_version()).is_some();
            assert!(!known || served.iter().any(|api| api.key == *key), "{key}");
        }
        assert!(served.is_sorted_by_key(|api| api.key.code()));
    }

    #[test]
    fn listeners_serve_kafkas_requests_except_missing_functions() {
        use ApiKey::*;
        let not_built = [
            vec![CreateDelegationToken, RenewDelegationToken, ExpireDelegationToken, DescribeDelegationToken],
            vec![GetTelemetrySubscriptions, PushTelemetry],
        ]
        .concat();
        let is_of_groups = |key: ApiKey| key.name().contains("Streams");
        let release = Release::current();
        for (served, on_listener) in [
            (&release.broker_apis, ApiKey::on_broker_listener as fn(ApiKey) -> bool),
            (&release.controller_apis, ApiKey::on_controller_listener),
        ] {
            for key in ApiKey::ALL.iter().copied().filter(|key| on_listener(*key)) {
                let is_served = served.iter().any(|api| api.key == key);
                assert_ne!(is_served, not_built.contains(&key) || is_of_groups(key), "{key}");
            }
            assert!(served.iter().all(|api| on_listener(api.key)));
        }
    }
}
