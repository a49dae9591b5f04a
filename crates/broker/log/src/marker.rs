//! Transaction markers: how a transaction ended.

use protocol::batch::{Batch, ControlRecord, ControlType, Records};

/// The most bytes of a decompressed control batch. A valid one holds one record of a few bytes.
const MARKER_BYTES_MAX: u64 = 64 << 10;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// The records of the transaction are valid.
    Commit,
    /// Consumers with `read_committed` skip the records of the transaction.
    Abort,
}

/// The marker at the end of a transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Marker {
    pub outcome: Outcome,
    /// The epoch of the coordinator that wrote the marker; -1 if the marker does not say.
    pub coordinator_epoch: i32,
}

impl Marker {
    /// The marker in a batch. `None` if the batch holds data or records of the quorum, or if compaction removed the
    /// marker together with all data of its transaction.
    pub fn of(batch: &Batch) -> Option<Self> {
        if !batch.header.is_control() || !batch.header.has_producer() {
            return None;
        }
        let record = Records::within(batch, MARKER_BYTES_MAX).ok()?.next()?.ok()?;
        let outcome = match ControlRecord::kind_of(&record)? {
            ControlType::Abort => Outcome::Abort,
            ControlType::Commit => Outcome::Commit,
            _ => return None,
        };
        let coordinator_epoch = match ControlRecord::decode(&record) {
            Ok(Some(ControlRecord::Abort(marker) | ControlRecord::Commit(marker))) => marker.coordinator_epoch,
            _ => -1,
        };
        Some(Self { outcome, coordinator_epoch })
    }
}
