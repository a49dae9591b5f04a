//! Eligible leader replicas (KIP-966) during the life of a cluster. The tables in `elections` test which replica is
//! elected in which state.

use protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use protocol::messages::update_features_request::FeatureUpdateKey;
use protocol::messages::{IncrementalAlterConfigsRequest, UpdateFeaturesRequest};

use super::*;
use crate::partition::LeaderRecovery;

const TOPIC: i8 = 2;
const BROKER: i8 = 4;

fn with_elr(brokers: i32, min_isr: i64) -> Cluster {
    Cluster::with_brokers(Config { bootstrap: bootstrap::records(1, min_isr), ..config() }, brokers)
}

impl Cluster {
    /// The leader, the ISR, and the other eligible replicas.
    fn eligible(&self, id: TopicIdPartition) -> (i32, Vec<i32>, Vec<i32>) {
        let (leader, isr) = self.state(id);
        (leader, isr, crate::partition::ids(&self.partition(id).elr))
    }

    /// The `silent` brokers stop sending heartbeats, the `others` continue.
    fn falls_silent(&mut self, silent: &[i32], others: &[i32]) {
        self.advance(SESSION);
        for id in others.iter() {
            self.beat(*id);
        }
        self.tick();
        for id in silent.iter() {
            assert!(self.controller.state.brokers.get(&NodeId(*id)).expect("known").fenced);
        }
    }

    /// A broker shuts down cleanly, which first moves its leaderships away.
    fn stops(&mut self, id: i32) {
        assert!(!self.beat_with(id, |beat| beat.want_shut_down = true).should_shut_down);
        assert!(self.beat_with(id, |beat| beat.want_shut_down = true).should_shut_down);
    }

    /// A new process of a broker registers and serves, with or without the proof of a clean shutdown.
    fn returns(&mut self, id: i32, clean: bool) {
        self.next_id += 1;
        let previous_broker_epoch = if clean { self.broker_epoch(id) } else { -1 };
        let request = BrokerRegistrationRequest { previous_broker_epoch, ..Self::registration(id, self.next_id) };
        assert_eq!(self.register(request).error_code, 0);
        assert!(!self.beat(id).is_fenced);
    }

    fn set_min_isr(&mut self, kind: i8, name: &str, value: Option<&str>) -> ErrorCode {
        let config = AlterableConfig {
            name: "min.insync.replicas".into(),
            config_operation: i8::from(value.is_none()),
            value: value.map(Str::from),
            ..Default::default()
        };
        let resource = AlterConfigsResource {
            resource_type: kind,
            resource_name: name.into(),
            configs: vec![config],
            ..Default::default()
        };
        let request = IncrementalAlterConfigsRequest { resources: vec![resource], ..Default::default() };
        let id = self.call(Request::IncrementalAlterConfigs(request));
        match self.response(id) {
            Response::IncrementalAlterConfigs(response) => ErrorCode::from_code(response.responses[0].error_code),
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn bootstrap_records_enable_elr_and_share_min_isr() {
    let cluster = with_elr(0, 2);
    assert_eq!(cluster.batches, [6], "begin, three features, min.insync.replicas, end");
    let image = cluster.image();
    assert_eq!(image.features().get("eligible.leader.replicas.version"), Some(&1));
    let min_isr = image.configs(&ConfigResource::cluster()).and_then(|configs| configs.get("min.insync.replicas"));
    assert_eq!(min_isr.map(Str::as_str), Some("2"));
}

#[test]
fn a_lone_broker_leads_again_after_a_clean_shutdown() {
    // Kafka 4.3.1 leaves such metadata in a cluster with one node: an empty ISR and one eligible replica.
    let mut cluster = with_elr(1, 1);
    let orders = cluster.topic_on("orders", &[1]);
    cluster.stops(1);
    assert_eq!(cluster.eligible(orders), (-1, vec![], vec![1]));
    cluster.returns(1, true);
    assert_eq!(cluster.eligible(orders), (1, vec![1], vec![]));
    assert_eq!(cluster.partition(orders).recovery, LeaderRecovery::Recovered);
}

#[test]
fn replicas_leaving_a_large_isr_are_not_eligible() {
    let mut cluster = with_elr(3, 2);
    let orders = cluster.topic_on("orders", &[1, 2, 3]);
    cluster.falls_silent(&[2, 3], &[1]);
    assert_eq!(cluster.eligible(orders), (1, vec![1], vec![3]), "b2 was the first to go, and two were enough then");
}

#[test]
fn eligible_replicas_lead_unless_they_crashed() {
    let mut cluster = with_elr(2, 2);
    let orders = cluster.topic_on("orders", &[1, 2]);
    cluster.falls_silent(&[2], &[1]);
    assert_eq!(cluster.eligible(orders), (1, vec![1], vec![2]));
    cluster.falls_silent(&[1], &[]);
    assert_eq!(cluster.eligible(orders), (-1, vec![], vec![2, 1]));
    // Broker 1 returns first, without a proof.
    cluster.returns(1, false);
    assert_eq!(cluster.eligible(orders), (-1, vec![], vec![2]));
    // Broker 2 was only disconnected: its process and its registration are the same.
    assert!(!cluster.beat(2).is_fenced);
    assert_eq!(cluster.eligible(orders), (2, vec![2], vec![]));
    assert_eq!(cluster.partition(orders).recovery, LeaderRecovery::Recovered);
}

#[test]
fn the_last_leader_recovers_after_all_crashed() {
    let mut cluster = with_elr(2, 2);
    let orders = cluster.topic_on("orders", &[1, 2]);
    cluster.falls_silent(&[2], &[1]);
    cluster.falls_silent(&[1], &[]);
    cluster.returns(2, false);
    assert_eq!(cluster.eligible(orders), (-1, vec![], vec![1]));
    cluster.returns(1, false);
    assert_eq!(cluster.eligible(orders), (1, vec![1], vec![]));
    assert_eq!(cluster.partition(orders).recovery, LeaderRecovery::Recovering);
    assert!(cluster.partition(orders).last_known_elr.is_empty());
}

#[test]
fn a_marker_of_another_registration_proves_nothing() {
    let mut cluster = with_elr(1, 1);
    let orders = cluster.topic_on("orders", &[1]);
    let stale = cluster.broker_epoch(1);
    cluster.stops(1);
    cluster.returns(1, true);
    cluster.falls_silent(&[1], &[]);
    let request = BrokerRegistrationRequest { previous_broker_epoch: stale, ..Cluster::registration(1, 99) };
    assert_eq!(cluster.register(request).error_code, 0);
    assert_eq!(cluster.eligible(orders), (-1, vec![], vec![]));
}

#[test]
fn min_isr_always_has_one_value_for_all() {
    let mut cluster = with_elr(1, 1);
    cluster.topic_on("t", &[1]);
    let end = cluster.log.len();
    for (kind, name, value) in [(BROKER, "1", Some("2")), (BROKER, "1", None), (BROKER, "", None)] {
        assert_eq!(cluster.set_min_isr(kind, name, value), ErrorCode::InvalidConfig, "{name} {value:?}");
    }
    assert_eq!(cluster.log.len(), end);
    for (kind, name, value) in [(BROKER, "", Some("2")), (TOPIC, "t", Some("2")), (TOPIC, "t", None)] {
        assert_eq!(cluster.set_min_isr(kind, name, value), ErrorCode::None, "{name} {value:?}");
        let Some(Some(Record::ClearElr(record))) = cluster.log.last() else { panic!("{:?}", cluster.log.last()) };
        assert_eq!(record.topic_name, name);
    }
    // Without eligible leader replicas every broker may have a value of its own.
    assert_eq!(Cluster::new(1).set_min_isr(BROKER, "1", Some("2")), ErrorCode::None);
}

#[test]
fn changing_min_isr_clears_eligible_replicas_of_led_partitions() {
    let mut cluster = with_elr(3, 2);
    let led = cluster.topic_on("led", &[1, 2]);
    let lost = cluster.topic_on("lost", &[2]);
    cluster.falls_silent(&[2], &[1, 3]);
    assert_eq!(cluster.eligible(led), (1, vec![1], vec![2]));
    assert_eq!(cluster.eligible(lost), (-1, vec![], vec![2]));
    assert_eq!(cluster.set_min_isr(BROKER, "", Some("1")), ErrorCode::None);
    assert_eq!(cluster.eligible(led), (1, vec![1], vec![]), "b1 alone may commit from now on");
    assert_eq!(cluster.eligible(lost), (-1, vec![], vec![2]));
    cluster.returns(2, true);
    assert_eq!(cluster.eligible(lost), (2, vec![2], vec![]));
}

#[test]
fn a_leader_makes_replicas_eligible_only_when_it_has_read_the_min_isr() {
    for (kind, name) in [(TOPIC, "orders"), (BROKER, "")] {
        let mut cluster = with_elr(3, 1);
        let id = cluster.topic_on("orders", &[1, 2, 3]);
        let before = cluster.high_watermark.0 - 1;
        assert_eq!(cluster.set_min_isr(kind, name, Some("2")), ErrorCode::None);
        cluster.beat_with(1, |beat| beat.current_metadata_offset = before);
        assert_eq!(cluster.set_isr(id, &[1, 2]).error_code, 0, "nobody becomes eligible");
        assert_eq!(cluster.set_isr(id, &[1]).error_code, ErrorCode::OperationNotAttempted.code());
        assert_eq!(cluster.eligible(id), (1, vec![1, 2], vec![]));
        cluster.beat(1);
        assert_eq!(cluster.set_isr(id, &[1]).error_code, 0);
        assert_eq!(cluster.eligible(id), (1, vec![1], vec![2]));
    }
}

/// Updates one feature. Returns the error code, and whether anything was written.
fn update(
    cluster: &mut Cluster,
    feature: &str,
    level: i16,
    upgrade_type: i8,
    validate_only: bool,
) -> (ErrorCode, bool) {
    let update = |feature: &str, max_version_level, upgrade_type| FeatureUpdateKey {
        feature: feature.into(),
        max_version_level,
        upgrade_type,
        ..Default::default()
    };
    let feature_updates = vec![update("metadata.version", 30, 1), update(feature, level, upgrade_type)];
    let request = UpdateFeaturesRequest { feature_updates, validate_only, ..Default::default() };
    let before = cluster.log.len();
    let id = cluster.call(Request::UpdateFeatures(request));
    let Response::UpdateFeatures(response) = cluster.response(id) else { panic!("another answer") };
    let code = ErrorCode::from_code(response.error_code);
    assert_eq!(response.results.len(), if code == ErrorCode::None { 2 } else { 0 });
    (code, cluster.log.len() > before)
}

#[test]
fn elr_can_be_enabled_but_not_disabled() {
    let mut cluster = Cluster::new(2);
    let orders = cluster.topic_on("orders", &[1, 2]);
    assert_eq!(cluster.set_min_isr(BROKER, "1", Some("2")), ErrorCode::None);
    let elr = "eligible.leader.replicas.version";
    let refused = (ErrorCode::InvalidUpdateVersion, false);
    for (feature, level, upgrade_type) in [
        ("no.such.feature", 1, 1),
        ("metadata.version", 29, 2),
        ("metadata.version", 31, 1),
        (elr, 2, 1),
        (elr, -1, 2),
        (elr, 1, 2),
        (elr, 1, 0),
    ] {
        assert_eq!(
            update(&mut cluster, feature, level, upgrade_type, false),
            refused,
            "{feature} {level} {upgrade_type}"
        );
    }
    assert_eq!(update(&mut cluster, elr, 1, 1, true), (ErrorCode::None, false));
    assert_eq!(update(&mut cluster, elr, 1, 1, false), (ErrorCode::None, true));
    assert_eq!(update(&mut cluster, elr, 1, 1, false), (ErrorCode::None, false), "it is so already");
    assert_eq!(update(&mut cluster, elr, 0, 3, false), refused);
    let image = cluster.image();
    let min_isr = |of| image.configs(&of).and_then(|configs| configs.get("min.insync.replicas")).map(Str::as_str);
    assert_eq!((min_isr(ConfigResource::cluster()), min_isr(ConfigResource::broker(NodeId(1)))), (Some("1"), None));
    cluster.falls_silent(&[2], &[1]);
    cluster.falls_silent(&[1], &[]);
    assert_eq!(cluster.eligible(orders), (-1, vec![], vec![1]));
}

#[test]
fn a_partition_that_had_no_leader_when_elr_was_enabled_gets_its_last_one_back() {
    let mut cluster = Cluster::new(2);
    let orders = cluster.topic_on("orders", &[1, 2]);
    cluster.falls_silent(&[2], &[1]);
    cluster.falls_silent(&[1], &[]);
    assert_eq!(update(&mut cluster, "eligible.leader.replicas.version", 1, 1, false), (ErrorCode::None, true));
    assert_eq!(cluster.eligible(orders), (-1, vec![1], vec![]));
    cluster.returns(1, false);
    assert_eq!(cluster.eligible(orders), (1, vec![1], vec![]));
}
