//! Reads the log of a coordinator after an election.

use instrument::inject;
use protocol::batch::{AnyBatch, BatchError, ControlRecord};
use protocol::{Bytes, DecodeError, Str};

use crate::record::Record;
use crate::share_groups::record::ShareRecord;
use crate::share_groups::tables::Tables;
use crate::state::{NO_PRODUCER, State};

/// Why a log cannot be loaded.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum LoadError {
    #[error("a batch cannot be read: {0}")]
    Batch(#[from] BatchError),
    #[error("a record cannot be read: {0}")]
    Record(#[from] DecodeError),
}

/// Reuses the names of the record before, because neighbours are often of the same group and topic.
#[derive(Clone, Debug, Default)]
pub struct Names {
    group: Str,
    topic: Str,
}

impl Names {
    fn own(known: &mut Str, name: &mut Str) {
        if known != name {
            *known = name.detached();
        }
        *name = known.clone();
    }

    /// Detaches a record from the memory of its batch.
    fn detach(&mut self, record: &mut Record) {
        match record {
            Record::Offset(key, value) => {
                Self::own(&mut self.group, &mut key.group);
                Self::own(&mut self.topic, &mut key.topic);
                if let Some(value) = value {
                    value.metadata = value.metadata.detached();
                }
            }
            Record::Classic(group, _) | Record::Epoch(group, _) | Record::TargetEpoch(group, _) => {
                Self::own(&mut self.group, group);
            }
            Record::Member(key, _) | Record::Target(key, _) | Record::Assignment(key, _) => {
                Self::own(&mut self.group, &mut key.group);
                key.member = key.member.detached();
            }
            Record::Regex(key, _) => Self::own(&mut self.group, &mut key.group),
            Record::TopicsRemoved(_) => {}
        }
    }
}

/// Replays the records of a batch.
pub fn load(state: &mut State, share: &mut Tables, names: &mut Names, batch: &AnyBatch) -> Result<(), LoadError> {
    let AnyBatch::Now(batch) = batch else {
        // Kafka wrote such batches before transactions and markers existed.
        let AnyBatch::Old(old) = batch else { unreachable!("there are two kinds of batches") };
        for record in old.records()? {
            replay(state, share, names, NO_PRODUCER, record)?;
        }
        return Ok(());
    };
    inject!(empty_batch_not_loaded, assert!(batch.header.count > 0, "a batch without records"));
    let attributes = batch.header.attributes;
    if attributes.is_control() {
        for record in batch.records()? {
            let record = record?;
            let committed = match ControlRecord::decode(&record)? {
                Some(ControlRecord::Commit(_)) => true,
                Some(ControlRecord::Abort(_)) => false,
                _ => continue,
            };
            state.end_transaction(record.offset, batch.header.producer_id, committed);
        }
        return Ok(());
    }
    let producer = if attributes.is_transactional() { batch.header.producer_id } else { NO_PRODUCER };
    for record in batch.records()? {
        replay(state, share, names, producer, record?)?;
    }
    Ok(())
}

fn replay(
    state: &mut State,
    share: &mut Tables,
    names: &mut Names,
    producer: i64,
    record: protocol::batch::Record,
) -> Result<(), LoadError> {
    let Some(key) = record.key else { return Ok(()) };
    // The values of groups stay in memory, and must not keep the whole batch there.
    let is_offset = matches!(key.first_chunk(), Some([0, 0 | 1]));
    let value = record.value.map(|value| if is_offset { value } else { Bytes::copy_from_slice(&value) });
    if ShareRecord::has_key(&key) {
        share.replay(record.offset, ShareRecord::decode(key, value)?);
    } else if let Some(mut decoded) = Record::decode(key, value)? {
        inject!(load_keeps_first_group, {
            if matches!(&decoded, Record::Classic(group, _) if state.classic.contains_key(group)) {
                return Ok(());
            }
        });
        inject!(load_refuses_tombstone, {
            if let Record::Member(key, None) = &decoded {
                assert!(state.members.contains_key(key), "the tombstone of an unknown member");
            }
        });
        inject!(load_refuses_two_owners, {
            if let Record::Assignment(key, _) = &decoded {
                crate::consumer::Index::of(state, &key.group).check_owners();
            }
        });
        inject!(empty_since_lost, {
            if let Record::Classic(_, Some(group)) = &mut decoded {
                group.current_state_timestamp = -1;
            }
        });
        inject!(loaded_offsets_expire, {
            if let Record::Offset(_, Some(offset)) = &mut decoded {
                offset.expire_timestamp = offset.expire_timestamp.max(0);
            }
        });
        names.detach(&mut decoded);
        state.end_other_protocol(record.offset, &decoded);
        state.replay(record.offset, producer, decoded);
    }
    Ok(())
}
