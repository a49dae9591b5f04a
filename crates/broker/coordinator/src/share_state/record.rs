//! The records of `__share_group_state`, and the state that they add up to.

use std::sync::Arc;

use protocol::messages::share_snapshot_value::StateBatch;
use protocol::messages::{ShareSnapshotValue, ShareUpdateValue};
use protocol::{Bytes, DecodeError, Decoder, EncodeError, Encoder, Offset, Str, TopicIdPartition, versioned};

use super::ranges::{combine, converted};

const SNAPSHOT: i16 = 0;
const UPDATE: i16 = 1;
const KEY: &str = "the key of a record of __share_group_state";

/// A share-partition.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Key {
    pub partition: TopicIdPartition,
    pub group: Str,
}

impl Key {
    /// It shares no memory with the request or the batch that has `group`.
    pub fn new(group: &Str, partition: TopicIdPartition) -> Self {
        Self { partition, group: group.detached() }
    }
}

/// What a record says about its key.
#[derive(Debug)]
pub enum Change {
    Snapshot(ShareSnapshotValue),
    Update(ShareUpdateValue),
    Removal,
}

/// The state of a share-partition, and where it is in the log.
#[derive(Clone, Debug)]
pub struct Stored {
    pub state: Arc<ShareSnapshotValue>,
    /// The offset of its last snapshot. No earlier record is needed for it.
    pub snapshot_at: Offset,
    /// The number of updates since then.
    pub updates: u32,
}

impl Change {
    /// Reads a record; `None` if its type is unknown, which readers skip.
    pub fn decode(key: Bytes, value: Option<Bytes>) -> Result<Option<(Key, Self)>, DecodeError> {
        let mut input = Decoder::from(key);
        input.begin(KEY, 0);
        let change = match (input.i16()?, value) {
            (SNAPSHOT, Some(value)) => Self::Snapshot(versioned::read(&value)?),
            (SNAPSHOT, None) => Self::Removal,
            (UPDATE, Some(value)) => Self::Update(versioned::read(&value)?),
            _ => return Ok(None),
        };
        let group = input.string(false)?;
        let partition = TopicIdPartition { topic_id: input.uuid()?, partition: input.i32()? };
        Ok(Some((Key::new(&group, partition), change)))
    }

    /// The bytes of the key and of the value.
    pub fn encode(&self, key: &Key) -> Result<(Bytes, Option<Bytes>), EncodeError> {
        let (kind, value) = match self {
            Self::Snapshot(value) => (SNAPSHOT, Some(versioned::write(value, 0)?)),
            Self::Update(value) => (UPDATE, Some(versioned::write(value, 0)?)),
            Self::Removal => (SNAPSHOT, None),
        };
        let mut out = Encoder::new();
        out.i16(kind);
        out.at(KEY);
        out.string(false, &key.group)?;
        out.uuid(key.partition.topic_id);
        out.i32(key.partition.partition);
        Ok((out.finish().into_contiguous(), value))
    }

    /// The state behind this record, which has the offset `at`.
    pub fn apply(self, at: Offset, before: Option<&Stored>) -> Option<Stored> {
        match self {
            Self::Snapshot(state) => Some(Stored { state: Arc::new(state), snapshot_at: at, updates: 0 }),
            Self::Update(update) => {
                // If the snapshot of this update was pruned, a newer one or a removal follows.
                let before = before?;
                let state = Arc::new(updated(&before.state, &update));
                Some(Stored { state, snapshot_at: before.snapshot_at, updates: before.updates.saturating_add(1) })
            }
            Self::Removal => None,
        }
    }
}

/// A state with an update, in which -1 stands for "as before".
pub fn updated(before: &ShareSnapshotValue, update: &ShareUpdateValue) -> ShareSnapshotValue {
    let mut state = before.clone();
    if update.start_offset != -1 {
        state.start_offset = update.start_offset;
    }
    if update.leader_epoch != -1 {
        state.leader_epoch = update.leader_epoch;
    }
    state.delivery_complete_count = update.delivery_complete_count;
    state.state_batches.extend(converted!(update.state_batches, StateBatch));
    state.state_batches = combine(state.state_batches, state.start_offset);
    state
}
