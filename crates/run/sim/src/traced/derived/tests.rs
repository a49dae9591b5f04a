//! Tests what is derived from sequences of file changes.

use cluster_checks::event::describe;
use protocol::batch::{BatchBuilder, Codec};
use protocol::{Bytes, LeaderEpoch, Offset, PartitionEpoch, Timestamp, Uuid};

use super::*;

const ORDERS: &str = "orders-0";
const METADATA: &str = "__cluster_metadata-0";

fn batch(offset: i64, epoch: i32) -> Bytes {
    let mut builder = BatchBuilder::new(Codec::None).at(Offset(offset), LeaderEpoch(epoch));
    builder.append_borrowed(Timestamp(0), None, b"value");
    builder.build().unwrap().bytes.into_contiguous()
}

/// The position behind so many batches.
fn position(batches: u64) -> u64 {
    batches * batch(0, 0).len() as u64
}

fn segment(folder: &str, base: i64) -> String {
    format!("{folder}/{base:020}.log")
}

/// Three voters, each with an empty log of `orders` and an empty metadata log.
struct Cluster(Derivation);

impl Cluster {
    fn new() -> Self {
        let known = Known { voters: [1, 2, 3].map(NodeId).into(), ..Known::default() };
        let mut cluster = Self(Derivation { known, processes: SortedMap::new() });
        for node in 1..=3 {
            cluster.start(node, &[(segment(ORDERS, 0), Bytes::new()), (segment(METADATA, 0), Bytes::new())]);
        }
        cluster.elect(1, 0);
        cluster
    }

    fn start(&mut self, node: i32, files: &[(String, Bytes)]) {
        let read = || files.iter().map(|(path, content)| (path.clone(), content.clone().into())).collect();
        self.0.observe_event(NodeId(node), &Observation::ProcessStarted, read);
    }

    fn elect(&mut self, leader: i32, epoch: i32) {
        let committed = Observation::PartitionCommitted {
            partition: history::sample::orders(),
            topic_id: Uuid::from_halves(1, 1),
            leader: NodeId(leader),
            leader_epoch: LeaderEpoch(epoch),
            partition_epoch: PartitionEpoch(epoch),
            isr: Vec::new(),
            elr: Vec::new(),
            last_known_elr: Vec::new(),
            replicas: Vec::new(),
            offset: Offset::ZERO,
        };
        self.0.observe_event(NodeId(1), &committed, BTreeMap::new);
    }

    fn change(&mut self, node: i32, change: FileChange) {
        self.0.observe_file_change(NodeId(node), &change, Time::ZERO);
    }

    fn write(&mut self, node: i32, path: &str, at: u64, bytes: Bytes) {
        let end = at + bytes.len() as u64;
        self.change(node, FileChange::Writing { path: path.to_owned(), at, bytes });
        self.change(node, FileChange::Written { path: path.to_owned(), end });
    }

    /// Appends to the first segment.
    fn append(&mut self, node: i32, folder: &str, offset: i64, epoch: i32) {
        self.write(node, &segment(folder, 0), position(offset as u64), batch(offset, epoch));
    }

    fn rename(&mut self, node: i32, from: &str, to: &str) {
        self.change(node, FileChange::Renamed { from: from.to_owned(), to: to.to_owned() });
    }

    fn replace(&mut self, node: i32, path: &str, text: &'static str) {
        let temporary = format!("{path}.tmp");
        self.change(node, FileChange::Created(temporary.clone()));
        self.write(node, &temporary, 0, Bytes::from(text));
        self.rename(node, &temporary, path);
    }

    /// The reports since the last call, without those of opening a log.
    fn take(&mut self) -> Vec<String> {
        let describe = |(node, report): (NodeId, Report)| match report {
            Report::Event(Observation::ReplicaAssigned { .. } | Observation::LogOpened { .. }) => None,
            Report::Event(Observation::Truncating { .. } | Observation::QuorumOpened { .. }) => None,
            Report::Event(what) => Some(format!("{node}: {}", describe(&what))),
            Report::Fact(Fact::BatchWritten { base, .. }) => Some(format!("{node}: writes {base}")),
            Report::Fact(_) => None,
        };
        self.0.take_reports().into_iter().filter_map(describe).collect()
    }
}

#[test]
fn the_first_to_write_a_batch_leads_and_the_others_copy() {
    let mut cluster = Cluster::new();
    cluster.append(1, ORDERS, 0, 0);
    cluster.append(2, ORDERS, 0, 0);
    let expected = [
        "1: leads orders/0 epoch 0, log end 0",
        "1: writes 0",
        "1: append orders/0 0 epoch 0",
        "2: append orders/0 0 epoch 0",
    ];
    assert_eq!(cluster.take(), expected);
}

#[test]
fn a_short_write_and_a_repeated_write_append_once() {
    let mut cluster = Cluster::new();
    let path = segment(ORDERS, 0);
    cluster.change(1, FileChange::Writing { path: path.clone(), at: 0, bytes: batch(0, 0) });
    cluster.write(1, &path, 20, batch(0, 0).slice(20..));
    cluster.append(1, ORDERS, 0, 0);
    assert_eq!(cluster.take()[1..], ["1: writes 0", "1: append orders/0 0 epoch 0"]);
}

#[test]
fn recovery_is_no_truncation_but_a_later_cut_is() {
    let mut cluster = Cluster::new();
    cluster.append(1, ORDERS, 0, 0);
    cluster.append(1, ORDERS, 1, 0);
    let path = segment(ORDERS, 0);
    cluster.start(2, &[(path.clone(), [batch(0, 0), batch(1, 0)].concat().into())]);
    cluster.take();

    cluster.change(2, FileChange::Resized { path: path.clone(), length: position(1) });
    cluster.append(2, ORDERS, 1, 0);
    cluster.change(2, FileChange::Resized { path, length: 0 });
    assert_eq!(cluster.take(), ["2: append orders/0 1 epoch 0", "2: truncate orders/0 2 -> 0 (epoch -1)"]);
}

#[test]
fn a_new_segment_starts_the_log_over_only_when_the_old_ones_are_gone() {
    let mut cluster = Cluster::new();
    cluster.append(1, ORDERS, 0, 0);
    cluster.take();
    cluster.change(1, FileChange::Created(segment(ORDERS, 9)));
    assert!(cluster.take().is_empty());

    cluster.rename(1, &segment(ORDERS, 0), &(segment(ORDERS, 0) + ".deleted"));
    assert_eq!(cluster.take(), ["1: truncate orders/0 1 -> 9 (epoch 0)", "1: log start orders/0 0 -> 9"]);
}

#[test]
fn a_compaction_reaches_to_the_end_of_each_segment_that_it_replaces() {
    let mut cluster = Cluster::new();
    cluster.start(1, &[0, 1, 2].map(|base| (segment(ORDERS, base), batch(base, 0))));
    let [cleaned, swap] = [".cleaned", ".swap"].map(|suffix| segment(ORDERS, 0) + suffix);
    cluster.change(1, FileChange::Created(cleaned.clone()));
    cluster.rename(1, &cleaned, &swap);
    cluster.change(1, FileChange::Removed(segment(ORDERS, 1)));
    assert_eq!(cluster.take(), ["1: compacts orders/0 below 1", "1: compacts orders/0 below 2"]);
}

#[test]
fn an_idle_leader_shows_by_its_checkpoint_and_a_follower_does_not() {
    let mut cluster = Cluster::new();
    cluster.elect(2, 1);
    for node in [1, 2] {
        cluster.0.known.serving.insert(NodeId(node));
        cluster.replace(node, "orders-0/leader-epoch-checkpoint", "0\n1\n1 0\n");
    }
    assert_eq!(cluster.take(), ["2: leads orders/0 epoch 1, log end 0"]);
}

#[test]
fn a_clean_stop_does_not_hide_a_crash_whose_recovery_was_not_seen() {
    let mut cluster = Cluster::new();
    let files = [(segment(ORDERS, 0), Bytes::new()), (".kafka_cleanshutdown".to_owned(), Bytes::new())];
    for expected in [false, true] {
        cluster.start(1, &files);
        cluster.append(1, ORDERS, 0, 0);
        let opened_clean = cluster.0.take_reports().into_iter().find_map(|(_, report)| match report {
            Report::Event(Observation::LogOpened { clean, .. }) => Some(clean),
            _ => None,
        });
        assert_eq!(opened_clean, Some(expected));
    }
}

#[test]
fn a_broker_that_does_not_serve_yet_does_not_lead() {
    let mut cluster = Cluster::new();
    cluster.0.known.serving.insert(NodeId(2));
    cluster.start(2, &[(segment(ORDERS, 0), Bytes::new())]);
    cluster.elect(2, 1);
    cluster.replace(2, "orders-0/leader-epoch-checkpoint", "0\n1\n1 0\n");
    assert!(cluster.take().is_empty());
}

#[test]
fn a_log_that_moves_to_another_directory_stays_the_replica() {
    let mut cluster = Cluster::new();
    let copy = "1/orders-0.a-future";
    cluster.append(1, ORDERS, 0, 0);
    cluster.change(1, FileChange::Created(segment(copy, 0)));
    cluster.append(1, copy, 0, 0);
    cluster.take();

    cluster.rename(1, ORDERS, "orders-0.a-delete");
    cluster.rename(1, copy, "1/orders-0");
    cluster.append(1, "1/orders-0", 1, 0);
    cluster.rename(1, "1/orders-0", "1/orders-0.b-delete");
    assert_eq!(cluster.take(), ["1: writes 1", "1: append orders/0 1 epoch 0", "1: removes its log of orders/0"]);
}

#[test]
fn a_vote_is_durable_only_with_its_directory() {
    let mut cluster = Cluster::new();
    cluster.append(1, METADATA, 0, 1);
    cluster.take();
    let state =
        r#"{"leaderId":-1,"leaderEpoch":2,"votedId":3,"votedDirectoryId":"AAAAAAAAAAAAAAAAAAAAAA","data_version":1}"#;
    cluster.replace(1, "__cluster_metadata-0/quorum-state", state);
    assert!(cluster.take().is_empty());

    cluster.change(1, FileChange::DirectorySynced(METADATA.to_owned()));
    assert_eq!(cluster.take()[0], "1: quorum state durable: epoch 2 voted b3");
}

#[test]
fn metadata_is_committed_once_a_majority_has_synchronized_it() {
    let mut cluster = Cluster::new();
    let mut committed = Vec::new();
    for node in [1, 2] {
        cluster.append(node, METADATA, 0, 1);
        committed.push(cluster.0.take_metadata_progress().iter().any(|it| it.committed > Offset::ZERO));
        cluster.change(node, FileChange::Synced { path: segment(METADATA, 0), length: position(1) });
        committed.push(cluster.0.take_metadata_progress().iter().any(|it| it.committed > Offset::ZERO));
    }
    assert_eq!(committed, [false, false, false, true]);
}
