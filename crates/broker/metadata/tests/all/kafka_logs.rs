//! Metadata logs from Kafka: every record can be read and replayed, and where Kafka took a snapshot, the image equals
//! the one that the snapshot builds.
//!
//! `WAVETANK_GOLDEN` names another directory of the form of `tests/golden/` at the root of the repository.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use metadata::{BrokerRegistration, Controller, Image};
use protocol::batch::Batches;
use protocol::{Bytes, Chunks, LeaderEpoch, MetadataRecord, Offset};
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

#[expect(clippy::disallowed_methods, reason = "tests find their inputs by the environment")]
fn disks() -> PathBuf {
    let golden = match std::env::var("WAVETANK_GOLDEN") {
        Ok(path) => PathBuf::from(path),
        Err(_) => PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../../tests/golden"),
    };
    golden.join("disk")
}

/// The entries of a directory, in order.
fn inside(directory: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(directory).unwrap_or_else(|error| panic!("{}: {error}", directory.display()));
    let mut paths: Vec<_> = entries.map(|entry| entry.expect("an entry").path()).collect();
    paths.sort();
    paths
}

fn name(path: &Path) -> &str {
    path.file_name().and_then(|name| name.to_str()).expect("a name")
}

/// The metadata logs of all nodes that begin at offset 0, with their log directories.
fn logs() -> Vec<(PathBuf, Log)> {
    let cases = inside(&disks()).into_iter().filter(|case| case.is_dir());
    let nodes = cases.flat_map(|case| inside(&case)).filter(|node| node.is_dir() && name(node).starts_with("data"));
    let whole = |node: PathBuf| {
        let files = inside(&node.join("__cluster_metadata-0"));
        let segments: Vec<_> = files.iter().filter(|file| name(file).ends_with(".log")).collect();
        let is_whole = segments.first().is_some_and(|first| name(first).trim_start_matches('0') == ".log");
        is_whole.then(|| (node, segments.into_iter().flat_map(|segment| records(segment)).collect()))
    };
    let logs: Vec<_> = nodes.filter_map(whole).collect();
    assert!(!logs.is_empty(), "no log");
    logs
}

type Entry = (Offset, LeaderEpoch, Option<MetadataRecord>);
type Log = Vec<Entry>;

/// The records of a file with their offsets and epochs. Control records are only counted.
#[expect(clippy::disallowed_methods, reason = "tests read files")]
fn records(path: &Path) -> Log {
    let bytes = std::fs::read(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    let mut found = Vec::new();
    for batch in Batches::new(Chunks::from(Bytes::from(bytes))) {
        let batch = batch.expect("Kafka's batches are whole");
        for record in batch.records().expect("not compressed") {
            let record = record.expect("Kafka's records are whole");
            let decoded = (!batch.header.attributes.is_control()).then(|| {
                let value = record.value.expect("a metadata record has a value");
                let (decoded, version) = MetadataRecord::decode_framed(value.clone()).expect("a known record");
                assert_eq!(decoded.encode_framed(version).expect("writable"), value, "{decoded:?}");
                decoded
            });
            found.push((record.offset, batch.header.leader_epoch, decoded));
        }
    }
    found
}

fn replay(log: &[Entry]) -> Image {
    log.iter().fold(Image::new(), |image, (offset, epoch, record)| match record {
        Some(record) => image.apply(*offset, *epoch, std::slice::from_ref(record)).0,
        None => image.advance(*offset, *epoch),
    })
}

/// Compares everything except the offsets of registrations.
fn assert_same(log: &Image, snapshot: &Image) {
    let brokers = |image: &Image| -> Vec<BrokerRegistration> {
        image.brokers().map(|it| BrokerRegistration { registered_at: Offset::NONE, ..(**it).clone() }).collect()
    };
    assert_eq!(brokers(log), brokers(snapshot));
    assert_eq!(log.controllers().collect::<Vec<_>>(), snapshot.controllers().collect::<Vec<_>>());
    let topics =
        |image: &Image| image.topics().map(|topic| (topic.name.clone(), topic.clone())).collect::<BTreeMap<_, _>>();
    assert_eq!(topics(log), topics(snapshot));
    assert_eq!(log.all_configs(), snapshot.all_configs());
    assert_eq!(log.features(), snapshot.features());
}

#[test]
fn log_and_snapshot_build_the_same_image() {
    let mut snapshots = 0;
    for (node, log) in logs() {
        for file in inside(&node.join("__cluster_metadata-0")) {
            let end =
                name(&file).strip_suffix(".checkpoint").and_then(|name| name.split('-').next()?.parse::<i64>().ok());
            // The snapshot at offset 0 holds the voters of a quorum with dynamic voters.
            let Some(end) = end.filter(|end| *end > 0) else { continue };
            let below: Log = log.iter().filter(|(offset, ..)| offset.0 < end).cloned().collect();
            let image = replay(&below);
            assert_eq!(image.offset(), Offset(end - 1), "{}", file.display());
            assert_same(&image, &replay(&records(&file)));
            snapshots += 1;
        }
    }
    assert!(snapshots > 0, "no snapshot");
}

#[test]
fn image_and_controller_replay_logs_alike() {
    let mut topics = 0;
    for (node, log) in logs() {
        let case = node.display();
        let image = replay(&log);
        let mut controller = Controller::new(metadata::controller::Config::default(), ChaCha8Rng::seed_from_u64(1));
        for (offset, _, record) in &log {
            if let Some(record) = record {
                controller.replay(*offset, record);
            }
        }
        let view = controller.view();
        assert_eq!(view.brokers, image.brokers().len(), "{case}");
        assert_eq!(view.topics, image.topics().count(), "{case}");
        assert!(image.features().contains_key("metadata.version"), "{case}");
        for partition in inside(&node).iter().filter(|path| path.is_dir() && !name(path).ends_with("-delete")) {
            let (topic, index) = name(partition).rsplit_once('-').expect("a partition's directory");
            if topic != "__cluster_metadata" {
                let topic = image.topic_named(topic).unwrap_or_else(|| panic!("{case}: no topic {topic}"));
                assert!(topic.partitions.contains_key(&index.parse().expect("a number")), "{case}: {topic:?}");
                topics += 1;
            }
        }
    }
    assert!(topics > 0, "no partition");
}

#[test]
fn the_size_of_batches_does_not_change_the_image() {
    let (_, log) = logs().remove(0);
    let mut at_once = Image::new();
    let mut index = 0;
    while index < log.len() {
        let (base, epoch, _) = &log[index];
        let batch: Vec<_> = log[index..].iter().map_while(|(_, _, record)| record.clone()).take(7).collect();
        at_once =
            if batch.is_empty() { at_once.advance(*base, *epoch) } else { at_once.apply(*base, *epoch, &batch).0 };
        index += batch.len().max(1);
    }
    assert_eq!(at_once.offset(), log.last().expect("not empty").0);
    assert_same(&at_once, &replay(&log));
}
