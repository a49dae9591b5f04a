//! Small histories for the tests of checks.

use protocol::{CommitOutcome, NodeId, Offset, Timestamp, TopicPartition};

use crate::clients::{GroupAct, GroupInfo, GroupStep, History, LoadInfo};
use crate::read_back::PartitionRead;
use crate::reads::{Read, Reads};
use crate::sends::{Send, SendOutcome, Sends, Value};
use crate::setup::TopicInfo;

impl Sends {
    /// Lets a test change the sends as a list.
    pub fn edit(&mut self, edit: impl FnOnce(&mut Vec<Send>)) {
        let mut list = self.iter().map(|send| send.owned()).collect();
        edit(&mut list);
        *self = list.into_iter().collect();
    }
}

impl Reads {
    /// Lets a test change the reads as a list.
    pub fn edit(&mut self, edit: impl FnOnce(&mut Vec<Read>)) {
        let mut list = self.iter().collect();
        edit(&mut list);
        *self = list.into_iter().collect();
    }
}

/// The only partition.
pub fn orders() -> TopicPartition {
    TopicPartition::new("orders", 0)
}

pub fn topic() -> TopicInfo {
    TopicInfo { name: "orders".to_owned(), partitions: 1, replicas: 3, min_isr: 2 }
}

fn load(name: &str, produces: bool) -> LoadInfo {
    let name = name.to_owned();
    let topic = "orders".to_owned();
    LoadInfo { name, topic, produces, idempotent: false, in_flight: u32::from(produces), group: None }
}

/// A load that produces and one that consumes, which have done nothing yet.
pub fn history() -> History {
    let loads = vec![load("writers", true), load("readers", false)];
    History { loads, partitions: vec![orders()], paused: vec![false; 2], gone: vec![false], ..History::default() }
}

pub fn send(id: u64, acks: i16, outcome: SendOutcome) -> Send {
    Send {
        id,
        load: 0,
        client: 0,
        partition: orders(),
        key: None,
        is_tombstone: false,
        intended_ns: 1,
        sent_ns: 1,
        done_ns: 1_000,
        acks,
        connection: (acks == 0).then_some((NodeId(1), 1)),
        size: 10,
        timestamp: Timestamp::NONE,
        outcome,
    }
}

pub const fn read(offset: i64, id: u64) -> Read {
    Read { load: 1, client: 0, partition: 0, offset: Offset(offset), value: Value::Of(id), at_ns: 9 }
}

/// A partition with the values of these sends, from offset 0 on.
pub fn read_back(values: &[u64]) -> PartitionRead {
    let records = (0..).map(Offset).zip(values.iter().copied().map(Value::Of)).collect();
    PartitionRead { records, ..PartitionRead::new(Offset::ZERO, Offset(values.len() as i64)) }
}

/// A step of a member of [`group`]. A client hears from its coordinator at each of its steps, except when it learns
/// that it was removed.
pub fn step(at_ns: u64, client: u16, what: GroupAct) -> GroupStep {
    let heard_ns = if matches!(what, GroupAct::Lost(_)) { 0 } else { at_ns };
    GroupStep { load: 0, client, at_ns, heard_ns, epoch: 1, what }
}

/// The classic group `billing` with a session of 100 ns, and its steps.
pub fn group(steps: Vec<GroupStep>) -> History {
    let group = Some(GroupInfo { name: "billing".to_owned(), is_modern: false, session_ns: 100 });
    History { loads: vec![LoadInfo { group, ..load("readers", false) }], groups: steps, ..history() }
}

pub fn assigned(offset: Option<i64>, asked_ns: u64) -> GroupAct {
    GroupAct::Assigned { partitions: vec![(0, offset.map(Offset))], asked_ns }
}

pub fn committed(offset: i64, sent_ns: u64) -> GroupAct {
    GroupAct::Committed { offsets: vec![(0, Offset(offset))], sent_ns, outcome: CommitOutcome::Done }
}
