//! Who gives the records of a topic their timestamps (`message.timestamp.type`), and so which ones they must have.

use std::sync::{Arc, Mutex};

use client::Delivered;
use collections::SortedMap;
use protocol::Timestamp;
use runtime::lock;
use scenario::{Effective, Topic};

#[derive(Clone)]
pub enum Stamper {
    Producer,
    Leader,
    /// It depends on the leader or on the time, so each acknowledgement tells. The producer's timestamps wait here, by
    /// the ids of their sends.
    Either(Arc<Mutex<SortedMap<u64, Timestamp>>>),
}

impl Stamper {
    pub fn of(effective: &Effective<'_>, topic: &Topic) -> Self {
        let types = effective.values(topic, "message.timestamp.type");
        match (types.contains("CreateTime"), types.contains("LogAppendTime")) {
            (true, true) => Self::Either(Arc::default()),
            (false, true) => Self::Leader,
            (_, false) => Self::Producer,
        }
    }

    /// The timestamp that a record has for certain when its producer gives it `own`.
    pub fn certain(&self, own: Timestamp) -> Timestamp {
        if matches!(self, Self::Producer) { own } else { Timestamp::NONE }
    }

    /// A producer has given a record this timestamp.
    pub fn note(&self, id: u64, own: Timestamp) {
        if let Self::Either(waiting) = self {
            lock(waiting).insert(id, own);
        }
    }

    /// The timestamp that a record turned out to have, if the history does not have it yet.
    pub fn learn(&self, delivered: &Delivered) -> Option<Timestamp> {
        let own = if let Self::Either(waiting) = self { lock(waiting).remove(&delivered.tag) } else { None };
        let client::Outcome::Ok { offset, log_append_time, .. } = delivered.outcome else { return None };
        match self {
            Self::Producer => None,
            Self::Leader => Some(log_append_time),
            // The response to a repeated batch does not say who stamped the first one.
            Self::Either(_) if offset.is_none() || delivered.attempts > 1 => None,
            Self::Either(_) if log_append_time == Timestamp::NONE => own,
            Self::Either(_) => Some(log_append_time),
        }
    }
}
