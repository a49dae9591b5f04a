//! The records of any image build the same image.

use std::collections::BTreeSet;
use std::path::PathBuf;

use metadata::controller::bootstrap::framed;
use metadata::{Change, Controller, Digest, Image};
use proptest::prelude::*;
use protocol::batch::Batches;
use protocol::messages::access_control_entry_record::AccessControlEntryRecord;
use protocol::messages::broker_registration_change_record::BrokerRegistrationChangeRecord;
use protocol::messages::client_quota_record::ClientQuotaRecord;
use protocol::messages::config_record::ConfigRecord;
use protocol::messages::feature_level_record::FeatureLevelRecord;
use protocol::messages::partition_change_record::PartitionChangeRecord;
use protocol::messages::partition_record::PartitionRecord;
use protocol::messages::producer_ids_record::ProducerIdsRecord;
use protocol::messages::register_broker_record::{BrokerEndpoint, RegisterBrokerRecord};
use protocol::messages::register_controller_record::RegisterControllerRecord;
use protocol::messages::remove_access_control_entry_record::RemoveAccessControlEntryRecord;
use protocol::messages::remove_topic_record::RemoveTopicRecord;
use protocol::messages::topic_record::TopicRecord;
use protocol::messages::unregister_broker_record::UnregisterBrokerRecord;
use protocol::{Bytes, Chunks, LeaderEpoch, MetadataRecord as Record, Offset, Str, Uuid};
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

/// A random change, encoded in three small numbers.
type Step = (u8, u8, u8);

fn text(prefix: &str, number: u8) -> Str {
    Str::from(format!("{prefix}{number}"))
}

/// The records of a change, or none if it does not fit the image.
fn records(image: &Image, (kind, which, how): Step) -> Vec<Record> {
    let known = image.topic_named(&text("topic", which));
    // Every id is used only once.
    let id = known.map_or(Uuid::from_halves(7, (image.offset().0 + 2) as u64), |topic| topic.id);
    let broker = image.broker(protocol::NodeId(which.into()));
    match kind {
        0 => {
            let end =
                BrokerEndpoint { name: text("L", how), host: text("host", which), port: 9092, ..Default::default() };
            let record = RegisterBrokerRecord {
                broker_id: which.into(),
                incarnation_id: Uuid::from_halves(1, how.into()),
                broker_epoch: image.offset().0 + 1,
                end_points: vec![end],
                rack: (how > 2).then(|| text("rack", how)),
                fenced: true,
                log_dirs: vec![id],
                ..Default::default()
            };
            vec![record.into()]
        }
        1 => Vec::from_iter(broker.map(|broker| {
            let fenced = if how % 2 == 0 { 1 } else { -1 };
            let broker_id = which.into();
            let broker_epoch = broker.epoch.0;
            BrokerRegistrationChangeRecord { broker_id, broker_epoch, fenced, ..Default::default() }.into()
        })),
        2 => Vec::from_iter(broker.map(|broker| {
            let broker_id = which.into();
            let broker_epoch = broker.epoch.0;
            UnregisterBrokerRecord { broker_id, broker_epoch, ..Default::default() }.into()
        })),
        3 if known.is_none() => {
            let topic = TopicRecord { name: text("topic", which), topic_id: id, ..Default::default() };
            let partition = |partition_id| PartitionRecord {
                partition_id,
                topic_id: id,
                replicas: vec![1, 2, 3],
                isr: vec![1, 2],
                directories: vec![Uuid::ZERO, id, Uuid::ZERO],
                leader: 1,
                leader_epoch: 0,
                partition_epoch: 0,
                ..Default::default()
            };
            std::iter::once(topic.into()).chain((0..=i32::from(how)).map(|it| partition(it).into())).collect()
        }
        4 | 5 if known.is_some() => vec![
            PartitionChangeRecord {
                topic_id: id,
                partition_id: 0,
                isr: Some(vec![1 + i32::from(how % 3)]),
                leader: if how % 2 == 0 { -2 } else { 1 + i32::from(how % 3) },
                removing_replicas: (how > 2).then(|| vec![3]),
                leader_recovery_state: (how % 3) as i8 - 1,
                ..Default::default()
            }
            .into(),
        ],
        6 if known.is_some() => vec![RemoveTopicRecord { topic_id: id, ..Default::default() }.into()],
        7 | 8 => {
            let (resource_type, resource_name) = match which % 4 {
                0 => (4, Str::EMPTY),
                1 => (32, text("group", which)),
                _ if known.is_none() => return Vec::new(),
                _ => (2, text("topic", which)),
            };
            let name = text("key", how % 2);
            let value = (how > 1).then(|| text("value", how));
            vec![ConfigRecord { resource_type, resource_name, name, value, ..Default::default() }.into()]
        }
        9 => vec![
            FeatureLevelRecord { name: text("feature", which), feature_level: (how % 3).into(), ..Default::default() }
                .into(),
        ],
        10 => {
            let next_producer_id = image.next_producer_id() + 1000;
            vec![ProducerIdsRecord { broker_id: 1, broker_epoch: 1, next_producer_id, ..Default::default() }.into()]
        }
        11 => {
            let incarnation_id = Uuid::from_halves(2, how.into());
            vec![RegisterControllerRecord { controller_id: which.into(), incarnation_id, ..Default::default() }.into()]
        }
        12 => {
            let id = Uuid::from_halves(9, which.into());
            let principal = text("User:", how);
            match how % 2 {
                0 => vec![AccessControlEntryRecord { id, principal, ..Default::default() }.into()],
                _ => vec![RemoveAccessControlEntryRecord { id, ..Default::default() }.into()],
            }
        }
        13 => {
            let key = text("quota", which);
            let value = how.into();
            let remove = how % 3 == 0;
            vec![ClientQuotaRecord { key, value, remove, ..Default::default() }.into()]
        }
        _ => Vec::new(),
    }
}

fn grow(image: &Image, steps: &[Step]) -> Image {
    steps.iter().fold(image.clone(), |image, step| match records(&image, *step) {
        records if records.is_empty() => image,
        records => image.apply(image.offset().plus(1), LeaderEpoch(3), &records).0,
    })
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    prop::collection::vec((0..14u8, 0..5u8, 0..6u8), 0..80)
}

/// The records of an image, in a fixed order.
fn said(image: &Image) -> Vec<Vec<u8>> {
    image.records().map(|record| framed(&record).to_vec()).collect()
}

proptest! {
    #[test]
    fn the_records_of_an_image_build_it(steps in steps()) {
        let image = grow(&Image::new(), &steps);
        let built = Image::load(image.offset(), image.epoch(), image.records());
        prop_assert_eq!((built.offset(), built.epoch()), (image.offset(), image.epoch()));
        prop_assert_eq!(said(&built), said(&image));
        prop_assert_eq!(Digest::of(&built), Digest::of(&image));
        let mut controller = Controller::new(metadata::controller::Config::default(), ChaCha8Rng::seed_from_u64(1));
        controller.replay(Offset(0), &FeatureLevelRecord { name: text("former", 1), feature_level: 1, ..Default::default() }.into());
        if !image.offset().is_none() {
            controller.load(image.offset(), image.records());
            prop_assert_eq!(controller.digest(), Digest::of(&image), "what was there before is void");
        }
    }

    /// A reader that has the former image and applies the differences knows every partition and broker of the new one.
    #[test]
    fn image_differences_are_complete(before in steps(), after in steps()) {
        let former = grow(&Image::new(), &before);
        let image = grow(&former, &after);
        let mut partitions: Vec<_> = former.topics().flat_map(|it| it.partitions.values().map(|p| (it.id, p.clone()))).collect();
        let mut brokers: Vec<_> = former.brokers().cloned().collect();
        for changed in image.since(&former).changes {
            match changed.change {
                Change::TopicRemoved { id, .. } => partitions.retain(|(topic, _)| *topic != id),
                Change::Partition { id, old, new, .. } => {
                    let known = partitions.iter().position(|(topic, it)| *topic == id.topic_id && Some(it) == old.as_ref());
                    prop_assert_eq!(known.is_some(), old.is_some());
                    if let Some(known) = known { partitions.remove(known); }
                    partitions.push((id.topic_id, new));
                }
                Change::Broker { id, new, .. } => {
                    brokers.retain(|broker| broker.id != id);
                    brokers.extend(new);
                }
                _ => {}
            }
        }
        let mut expected: Vec<_> = image.topics().flat_map(|it| it.partitions.values().map(|p| (it.id, p.clone()))).collect();
        for list in [&mut partitions, &mut expected] {
            list.sort_by_key(|(topic, partition)| (topic.0, format!("{partition:?}")));
        }
        prop_assert_eq!(partitions, expected);
        brokers.sort_by_key(|broker| broker.id);
        prop_assert_eq!(brokers, image.brokers().cloned().collect::<Vec<_>>());
        prop_assert!(image.since(&image).is_empty());
    }
}

/// Kafka writes the features of a node in no particular order.
fn sorted(mut record: Record) -> Record {
    match &mut record {
        Record::RegisterBroker(it) => it.features.sort_by(|a, b| a.name.cmp(&b.name)),
        Record::RegisterController(it) => it.features.sort_by(|a, b| a.name.cmp(&b.name)),
        _ => {}
    }
    record
}

/// Snapshots from Kafka that are read and written again have exactly the same records, including those that this build
/// only stores.
#[test]
#[expect(clippy::disallowed_methods, reason = "tests read files, and find them by the environment")]
fn a_snapshot_of_kafkas_loses_nothing() {
    let golden = std::env::var("WAVETANK_GOLDEN")
        .unwrap_or_else(|_| concat!(env!("CARGO_MANIFEST_DIR"), "/../../../tests/golden").to_owned());
    let inside =
        |path: PathBuf| std::fs::read_dir(path).into_iter().flatten().map(|entry| entry.expect("an entry").path());
    let logs = inside(PathBuf::from(golden).join("disk"))
        .flat_map(inside)
        .flat_map(|node| inside(node.join("__cluster_metadata-0")));
    let mut snapshots = 0;
    for file in logs.filter(|file| file.extension().is_some_and(|it| it == "checkpoint")) {
        let bytes = std::fs::read(&file).expect("readable");
        let batches =
            Batches::new(Chunks::from(bytes)).map(|batch| batch.expect("whole")).filter(|it| !it.header.is_control());
        let values = batches
            .flat_map(|batch| batch.records().expect("plain").map(|it| it.expect("whole").value.expect("a value")));
        let records: Vec<Record> = values.map(|value| sorted(Record::decode_framed(value).expect("known").0)).collect();
        if records.is_empty() {
            continue; // a new quorum's voters
        }
        let kafkas: BTreeSet<Bytes> = records.iter().map(framed).collect();
        let image = Image::load(Offset(100), LeaderEpoch(1), records);
        let ours: BTreeSet<Bytes> = image.records().map(|record| framed(&record)).collect();
        let differ: Vec<_> = ours.symmetric_difference(&kafkas).map(|it| Record::decode_framed(it.clone())).collect();
        assert!(differ.is_empty(), "{}: {differ:#?}", file.display());
        snapshots += 1;
    }
    assert!(snapshots > 0, "no snapshot");
}
