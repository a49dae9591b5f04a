//! Levels of metadata.version: what is written at an old level, and what a higher level enables.

use collections::StableSort;
use protocol::messages::feature_level_record::FeatureLevelRecord;
use protocol::messages::update_features_request::{FeatureUpdateKey, UpdateFeaturesRequest};
use protocol::messages::user_scram_credential_record::UserScramCredentialRecord;

use super::*;
use crate::MetadataVersion;
use crate::controller::bootstrap;
use crate::feature::{ELR_VERSION, METADATA_VERSION};

fn version(level: i16) -> MetadataVersion {
    MetadataVersion::from_level(level).expect("a known level")
}

/// A cluster that began at this level.
fn at(level: i16, brokers: i32) -> Cluster {
    let levels = bootstrap::levels_of_new(version(level), 1);
    Cluster::with_brokers(Config { bootstrap: bootstrap::opening(levels, 1), ..config() }, brokers)
}

fn raise(cluster: &mut Cluster, level: i16, upgrade_type: i8) -> ErrorCode {
    let feature = Str::from_static(METADATA_VERSION);
    let update = FeatureUpdateKey { feature, max_version_level: level, upgrade_type, ..Default::default() };
    let request = UpdateFeaturesRequest { feature_updates: vec![update], ..Default::default() };
    let id = cluster.call(Request::UpdateFeatures(request));
    let Response::UpdateFeatures(response) = cluster.response(id) else { panic!("another answer") };
    ErrorCode::from_code(response.error_code)
}

#[test]
fn records_of_every_level_read_back_unchanged() {
    for level in 7..=30 {
        let mut cluster = at(level, 3);
        let orders = cluster.topic_on("orders", &[1, 2, 3]);
        cluster.set_isr(orders, &[1, 2]);
        cluster.beat_with(1, |request| request.want_shut_down = true);
        let version = version(level);
        assert_eq!(cluster.controller.version(), version);
        for record in cluster.log.iter().flatten() {
            let (read, _) = Record::decode_framed(version.framed(record)).expect("written just now");
            assert_eq!(read, *record, "{version}");
        }
        let has_directories = cluster.partition(orders).directories.iter().any(|it| *it != Uuid::ZERO);
        assert_eq!(has_directories, level >= 17, "{version}");
        let begins = cluster.log.iter().flatten().any(|record| matches!(record, Record::BeginTransaction(_)));
        assert_eq!(begins, level >= 13, "{version}");
    }
}

#[test]
fn below_3_6_shrinking_isrs_raise_the_leader_epoch() {
    for (level, epochs) in [(7, [0, 1, 1]), (11, [0, 1, 1]), (12, [0, 0, 0]), (30, [0, 0, 0])] {
        let mut cluster = at(level, 3);
        let orders = cluster.topic_on("orders", &[1, 2, 3]);
        let seen = [&[1, 2, 3][..], &[1, 2], &[1, 2, 3]].map(|isr| {
            cluster.set_isr(orders, isr);
            cluster.partition(orders).leader_epoch.0
        });
        assert_eq!(seen, epochs, "{}", version(level));
    }
}

#[test]
fn a_level_falls_only_without_losing_metadata() {
    let mut cluster = at(21, 1);
    let refused = ErrorCode::InvalidUpdateVersion;
    for (level, upgrade_type, expected) in [
        (6, 2, refused),
        (31, 1, refused),
        (20, 1, refused),
        (20, 2, ErrorCode::None),
        (17, 3, ErrorCode::None),
        (16, 2, refused),
        (16, 3, refused),
        (30, 1, ErrorCode::None),
        (29, 2, refused),
    ] {
        assert_eq!(raise(&mut cluster, level, upgrade_type), expected, "{level} by {upgrade_type}");
    }
    assert_eq!(cluster.image().version(), MetadataVersion::NEWEST);
}

#[test]
fn missing_features_get_levels_only_with_a_release() {
    let mut cluster = at(21, 1);
    let update = |name: &'static str, max_version_level| FeatureUpdateKey {
        feature: Str::from_static(name),
        max_version_level,
        upgrade_type: 1,
        ..Default::default()
    };
    let version = update(METADATA_VERSION, 25);
    let share = update("share.version", 1);
    for (feature_updates, expected) in [
        (vec![share.clone()], ErrorCode::InvalidUpdateVersion),
        (vec![update(ELR_VERSION, 1)], ErrorCode::InvalidUpdateVersion),
        (vec![share, version, update(ELR_VERSION, 1)], ErrorCode::None),
    ] {
        let request = UpdateFeaturesRequest { feature_updates, ..Default::default() };
        let id = cluster.call(Request::UpdateFeatures(request));
        let Response::UpdateFeatures(response) = cluster.response(id) else { panic!("another answer") };
        assert_eq!(ErrorCode::from_code(response.error_code), expected, "{:?}", response.error_message);
    }
    let image = cluster.image();
    let levels: Vec<_> = image.features().iter().map(|(name, level)| (name.as_str(), *level)).collect();
    assert_eq!(levels, [(ELR_VERSION, 1), (METADATA_VERSION, 25), ("share.version", 1)]);
}

#[test]
fn directories_are_registered_from_their_level_on() {
    let mut cluster = at(7, 1);
    let silent = |cluster: &Cluster| cluster.image().broker(NodeId(1)).expect("registered").log_dirs.is_empty();
    assert!(silent(&cluster));
    assert_eq!(raise(&mut cluster, 30, 1), ErrorCode::None);
    let (epoch, incarnation) = {
        let broker = cluster.controller.state.brokers.get(&NodeId(1)).expect("registered");
        (broker.epoch, broker.incarnation)
    };
    let request = BrokerRegistrationRequest { incarnation_id: incarnation, ..Cluster::registration(1, 0) };
    let id = cluster.call(Request::BrokerRegistration(request));
    let Response::BrokerRegistration(response) = cluster.response(id) else { panic!("another answer") };
    assert_eq!((response.error_code, response.broker_epoch), (0, epoch.0), "it is the same registration");
    assert!(!silent(&cluster) && !cluster.image().broker(NodeId(1)).expect("registered").fenced);
}

#[test]
fn formatted_records_begin_a_new_cluster() {
    let feature = |name: &'static str, feature_level| -> Record {
        FeatureLevelRecord { name: Str::from_static(name), feature_level, ..Default::default() }.into()
    };
    let user = Record::from(UserScramCredentialRecord { name: "ann".into(), mechanism: 1, ..Default::default() });
    let elr = ELR_VERSION;
    for (formatted, min_isr) in [
        (vec![feature(METADATA_VERSION, 21), user.clone()], None),
        (vec![feature(METADATA_VERSION, 30), feature(elr, 1), feature("group.version", 1), user], Some("2")),
    ] {
        let cluster = Cluster::with(Config { bootstrap: bootstrap::opening(formatted.clone(), 2), ..config() });
        let image = cluster.image();
        assert!(!image.in_transaction());
        let configs = image.configs(&ConfigResource::cluster());
        assert_eq!(configs.and_then(|it| it.get("min.insync.replicas")).map(Str::as_str), min_isr);
        let mut kept: Vec<Record> = image.records().filter(|it| !matches!(it, Record::Config(_))).collect();
        kept.stable_sort_by_key(|record| formatted.iter().position(|it| it == record));
        assert_eq!(kept, formatted);
    }
}

#[test]
fn a_missing_feature_can_be_lowered_and_is_not_raised_in_a_mixed_cluster() {
    const STREAMS: &str = "streams.version";
    let update = |cluster: &mut Cluster, upgrade_type: i8, levels: &[(&'static str, i16)]| {
        let mut request = UpdateFeaturesRequest::default();
        for &(name, max_version_level) in levels {
            let feature = Str::from_static(name);
            request.feature_updates.push(FeatureUpdateKey {
                feature,
                max_version_level,
                upgrade_type,
                ..Default::default()
            });
        }
        cluster.call(Request::UpdateFeatures(request));
        cluster.image().features().get(STREAMS).copied().unwrap_or(0)
    };
    let release = [(METADATA_VERSION, 30), (STREAMS, 1)];
    let mut cluster = Cluster::new(1);
    assert_eq!(update(&mut cluster, 1, &release), 1);
    assert_eq!(update(&mut cluster, 2, &[(STREAMS, 0)]), 0);

    let mut of_kafka = Cluster::registration(2, 1);
    of_kafka.features.push(broker_registration_request::Feature {
        name: STREAMS.into(),
        max_supported_version: 1,
        ..Default::default()
    });
    assert_eq!(cluster.register(of_kafka).error_code, 0);
    assert!(!cluster.beat(2).is_fenced);
    assert_eq!(update(&mut cluster, 1, &release), 0);
}
