//! Two topics of one name, reported by nodes that learn of them at different times.

use protocol::{Chunks, LeaderEpoch, NodeId, PartitionEpoch};

use super::*;
use crate::HostDisk;
use crate::tests::orders;

const FIRST: Uuid = Uuid([1; 16]);

const SECOND: Uuid = Uuid([2; 16]);

fn on(host: &str, what: Observation) -> Stamped {
    Stamped { id: 1, at_ns: 1, host: host.into(), node: NodeId(1), cause: 0, what }
}

fn committed(topic_id: Uuid, offset: i64) -> Observation {
    Observation::PartitionCommitted {
        partition: orders(),
        topic_id,
        leader: NodeId(1),
        leader_epoch: LeaderEpoch(0),
        partition_epoch: PartitionEpoch(0),
        isr: vec![NodeId(1)],
        elr: Vec::new(),
        last_known_elr: Vec::new(),
        replicas: vec![NodeId(1)],
        offset: Offset(offset),
    }
}

fn flushed() -> Observation {
    Observation::LogFlushed { partition: orders(), end: Offset(3) }
}

/// The event as checkers see it, and whether it gave a name another meaning.
fn emit(topics: &Topics, host: &str, what: Observation) -> (Stamped, bool) {
    let mut event = on(host, what);
    let moved = topics.rename(&mut event).is_some();
    (event, moved)
}

fn called(event: &Stamped) -> String {
    partition_of(&event.what).expect("it is about a partition").topic.to_string()
}

#[test]
fn checkers_tell_topics_of_one_name_apart() {
    let topics = Topics::default();
    assert!(!emit(&topics, "b1", committed(FIRST, 5)).1);
    let assigned = |topic_id| Observation::ReplicaAssigned { partition: orders(), topic_id };
    emit(&topics, "b2", assigned(FIRST));
    assert_eq!(called(&emit(&topics, "b2", flushed()).0), "orders");
    let gone = Observation::TopicDeleted { topic: "orders".into(), topic_id: FIRST, offset: Offset(9) };
    assert!(emit(&topics, "b1", gone).1, "the name stands for nothing now");
    let (event, moved) = emit(&topics, "b1", committed(SECOND, 12));
    assert!(moved);
    assert_eq!(called(&event), "orders~2");
    let PresentEvent::Renamed(today) = topics.present(&event) else { panic!("{event:?}") };
    assert_eq!(called(&today), "orders");
    // b2 does not know the new topic yet.
    let (event, _) = emit(&topics, "b2", flushed());
    assert_eq!((called(&event), topics.present(&event)), ("orders".to_owned(), PresentEvent::Deleted));
    emit(&topics, "b2", assigned(SECOND));
    assert_eq!(called(&emit(&topics, "b2", flushed()).0), "orders~2");
    assert_eq!(topics.id("orders"), Some(SECOND));
}

#[test]
fn a_replayed_past_does_not_rename_topics() {
    let topics = Topics::default();
    emit(&topics, "b1", committed(FIRST, 5));
    assert!(emit(&topics, "b1", committed(SECOND, 12)).1, "no node reported the deletion");
    let (event, moved) = emit(&topics, "b3", committed(FIRST, 5));
    assert_eq!((called(&event), moved, topics.present(&event)), ("orders".to_owned(), false, PresentEvent::Deleted));
    let gone = Observation::TopicDeleted { topic: "orders".into(), topic_id: FIRST, offset: Offset(9) };
    assert!(!emit(&topics, "b3", gone).1);
    assert_eq!(topics.id("orders"), Some(SECOND));
}

#[test]
fn directories_are_named_by_their_topic_id() {
    let topics = Topics::default();
    emit(&topics, "b1", committed(FIRST, 5));
    let disk = |id: Uuid| {
        let metadata = Chunks::from(format!("version: 0\ntopic_id: {id}").into_bytes());
        let files =
            [("orders-0/partition.metadata", metadata), ("orders-0/1.log", Chunks::new()), ("x", Chunks::new())];
        let files = files.map(|(path, content)| (path.to_owned(), content)).into();
        HostDisk { host: "b1".into(), node: NodeId(1), files, damage: Vec::new() }
    };
    assert!(topics.rename_disk(&disk(FIRST)).is_none());
    // The topic was created again, or its id has rotted.
    let named = topics.rename_disk(&disk(SECOND)).expect("it is of another topic");
    assert_eq!(named.files.keys().collect::<Vec<_>>(), ["orders~2-0/1.log", "orders~2-0/partition.metadata", "x"]);
}
