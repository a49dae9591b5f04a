//! Reads the log of a coordinator after an election.

use protocol::batch::{AnyBatch, BatchError};

use super::record::{RecordError, decode};
use super::table::Table;

/// Why a log cannot be loaded.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum LoadError {
    #[error("a batch cannot be read: {0}")]
    Batch(#[from] BatchError),
    #[error("a record cannot be read: {0}")]
    Record(#[from] RecordError),
}

/// Replays the records of a batch.
pub fn load(table: &mut Table, batch: &AnyBatch) -> Result<(), LoadError> {
    match batch {
        AnyBatch::Now(batch) if batch.header.attributes.is_control() => {}
        AnyBatch::Now(batch) => {
            for record in batch.records()? {
                replay(table, record?)?;
            }
        }
        AnyBatch::Old(batch) => {
            for record in batch.records()? {
                replay(table, record)?;
            }
        }
    }
    Ok(())
}

fn replay(table: &mut Table, record: protocol::batch::Record) -> Result<(), LoadError> {
    let Some(key) = record.key else { return Ok(()) };
    if let Some(change) = decode(key, record.value)? {
        table.replay(record.offset, change);
    }
    Ok(())
}
