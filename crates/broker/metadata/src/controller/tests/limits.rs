//! Requests whose records do not fit into one batch, and levels that need more than a record.

use protocol::messages::alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
use protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use protocol::messages::update_features_request::FeatureUpdateKey;
use protocol::messages::{
    AlterPartitionReassignmentsRequest, ElectLeadersRequest, IncrementalAlterConfigsRequest, UpdateFeaturesRequest,
};

use super::*;
use crate::feature::ELR_VERSION;

const BROKER: i8 = 4;

/// Sets properties for all brokers.
fn configure(cluster: &mut Cluster, names: impl Iterator<Item = String>) -> ErrorCode {
    let config = |name: String| AlterableConfig { name: name.into(), value: Some("1".into()), ..Default::default() };
    let resource =
        AlterConfigsResource { resource_type: BROKER, configs: names.map(config).collect(), ..Default::default() };
    let request = IncrementalAlterConfigsRequest { resources: vec![resource], ..Default::default() };
    let id = cluster.call(Request::IncrementalAlterConfigs(request));
    let Response::IncrementalAlterConfigs(response) = cluster.response(id) else { panic!("another answer") };
    ErrorCode::from_code(response.responses[0].error_code)
}

#[test]
fn a_configuration_changes_in_one_batch_or_not_at_all() {
    let mut cluster = Cluster::new(1);
    let names = (0..=BATCH_RECORDS_MAX).map(|number| format!("key.{number}"));
    assert_eq!(configure(&mut cluster, names), ErrorCode::PolicyViolation);
    assert_eq!(cluster.image().configs(&ConfigResource::cluster()), None);
}

#[test]
fn reassignments_and_elections_end_where_the_batch_is_full() {
    let mut cluster = Cluster::new(2);
    let half = BATCH_RECORDS_MAX as i32 / 2 + 1;
    let names = ["a", "b"].map(Str::from_static);
    for name in names.clone() {
        let topic = CreatableTopic { name, num_partitions: half, replication_factor: 2, ..Default::default() };
        assert_eq!(cluster.create(topic), ErrorCode::None);
    }
    // The follower of each partition becomes its preferred leader.
    let image = cluster.image();
    let turned = |name: Str| {
        let partitions = image.topic_named(&name).expect("it was created").partitions.iter().map(|(index, it)| {
            let replicas = Some(it.replicas.iter().rev().map(|id| id.0).collect());
            ReassignablePartition { partition_index: *index, replicas, ..Default::default() }
        });
        ReassignableTopic { partitions: partitions.collect(), name, ..Default::default() }
    };
    let request = AlterPartitionReassignmentsRequest { topics: names.map(turned).into(), ..Default::default() };
    let too_many = ErrorCode::PolicyViolation.code();
    for expected in [2, 0] {
        let id = cluster.call(Request::AlterPartitionReassignments(request.clone()));
        let Response::AlterPartitionReassignments(response) = cluster.response(id) else { panic!("another answer") };
        let results = response.responses.iter().flat_map(|topic| &topic.partitions);
        assert_eq!(results.filter(|it| it.error_code == too_many).count(), expected);
    }
    let id = cluster.call(Request::ElectLeaders(ElectLeadersRequest { topic_partitions: None, ..Default::default() }));
    let Response::ElectLeaders(response) = cluster.response(id) else { panic!("another answer") };
    let results = response.replica_election_results.iter().flat_map(|topic| &topic.partition_result);
    assert_eq!(results.filter(|it| it.error_code == too_many).count(), 2);
}

#[test]
fn eligible_leaders_need_all_brokers_and_keep_the_clusters_min_isr() {
    let raise = |cluster: &mut Cluster| {
        let update = FeatureUpdateKey { feature: ELR_VERSION.into(), max_version_level: 1, ..Default::default() };
        let request = UpdateFeaturesRequest { feature_updates: vec![update], ..Default::default() };
        let id = cluster.call(Request::UpdateFeatures(request));
        let Response::UpdateFeatures(response) = cluster.response(id) else { panic!("another answer") };
        response.error_message.clone().unwrap_or_default()
    };
    let mut cluster = Cluster::new(1);
    let mut older = Cluster::registration(2, 1);
    older.features.retain(|feature| *feature.name != *ELR_VERSION);
    assert_eq!(cluster.register(older).error_code, 0);
    assert!(raise(&mut cluster).contains("broker 2 does not know this level"));

    let mut cluster = Cluster::new(1);
    assert_eq!(configure(&mut cluster, ["min.insync.replicas".to_owned()].into_iter()), ErrorCode::None);
    assert_eq!(&*raise(&mut cluster), "");
    assert_eq!(cluster.batches.last(), Some(&1), "only the level is written");
}
