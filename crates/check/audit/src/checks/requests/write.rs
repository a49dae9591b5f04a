//! A record on its way into the log of a coordinator.

use std::sync::Arc;

use bytes::{Buf, Bytes};
use protocol::{Message, Str, TopicPartition, versioned};

use crate::checks::requests::judge::Judge;
use crate::checks::requests::ruling::{OrSkip, Ruling, Skip};
use crate::disk::coordinator_log::LogRecord;
use crate::model::partition::lineage::{Stamp, View};

/// The key of a coordinator's record.
pub struct RecordKey {
    pub kind: i16,
    /// The group or the transactional id.
    pub name: Str,
    pub rest: Bytes,
}

/// A record that a leader writes to a coordinator's partition.
#[derive(Clone, Copy)]
pub struct Write<'a> {
    /// `None` if the process is a duplicate broker that is not the node.
    pub judge: Option<Judge<'a>>,
    pub host: &'a Arc<str>,
    pub home: &'a TopicPartition,
    pub view: View<'a>,
    pub stamp: Stamp,
    pub record: &'a LogRecord,
    /// Whether its batch has the record of a group epoch.
    pub has_group_epoch: bool,
}

impl Write<'_> {
    /// The kind of the record, the name of its group or transactional id, and the rest of its key.
    pub fn key(&self) -> Ruling<RecordKey> {
        if self.record.is_control {
            return Err(Skip::NoItem);
        }
        let mut key = self.record.key.clone();
        let kind = key.try_get_i16().ok().or_undecoded()?;
        let name = text(&mut key).or_undecoded()?;
        Ok(RecordKey { kind, name, rest: key })
    }

    /// `None` for a tombstone.
    pub fn value<M: Message>(&self) -> Option<M> {
        versioned::read(self.record.value.as_ref()?).ok()
    }
}

/// Takes a string from a key.
pub fn text(key: &mut Bytes) -> Option<Str> {
    let length = usize::from(key.try_get_u16().ok()?);
    if length > key.len() {
        return None;
    }
    Str::from_utf8(key.split_to(length)).ok()
}
