//! A Fetch response for `read_committed` lists the aborted transactions of its batches, and no other one (KIP-98).

use std::fmt::Display;

use collections::{SortedMap, SortedSet, StableSort};
use protocol::Offset;
use protocol::batch::{BatchError, BatchHeader, Batches};
use protocol::messages::fetch_response::PartitionData;

use crate::checks::requests::exchange::Exchange;
use crate::checks::requests::judge::{Guarantee, rules};
use crate::checks::requests::ruling::{Ruling, Skip, Unknown};
use crate::model::partition::written::{Kind, Marker, TransactionEnd, Written};
use crate::model::replica::Replica;
use crate::reasons::REMOVED;

rules! {
    /// Applies to Fetch with `read_committed`. Checks the header of each batch, and each marker.
    UNREADABLE_BATCH = "responses-match-state/unreadable-batch",
        "a Fetch response contains a batch that cannot be decoded", tags: [ClientHarm, DataLoss];
    /// Applies to Fetch. Checks the aborted transactions, each by its marker in the replica's log.
    COMMITTED_LISTED_ABORTED = "responses-match-state/committed-listed-aborted",
        "a Fetch response lists a committed transaction as aborted", tags: [ClientHarm, DataLoss, Transaction];
    /// Applies to Fetch. Checks the aborted transactions: for each transaction of the response, by its marker in the
    /// replica's log.
    ABORTED_NOT_LISTED = "responses-match-state/aborted-not-listed",
        "a Fetch response omits an aborted transaction from AbortedTransactions",
        tags: [ClientHarm, DataLoss, Transaction];
}

check::reasons! {
    /// Used by `responses-match-state`. Covers one transaction in the list of aborted transactions of a Fetch response.
    CUT: Exemption = "truncated-during-fetch", "the replica truncated the transaction marker during the Fetch";
}

/// Reads a response to a Fetch at this offset as a consumer does, and checks for each of its transactions that this
/// drops the batches exactly if the marker in the replica's log aborts.
pub fn judge(x: &Exchange<'_>, replica: &Replica, offset: Offset, data: &PartitionData) {
    let Some(records) = &data.records else { return };
    let mut listed: Vec<_> = data.aborted_transactions.iter().flatten().collect();
    listed.stable_sort_by_key(|transaction| transaction.first_offset);
    let mut listed = listed.into_iter().peekable();
    // The producers whose batches the consumer drops, each until its next ABORT marker.
    let mut dropped = SortedSet::new();
    // By producer: the offset below which its batches are of a transaction that is counted.
    let mut counted_below = SortedMap::new();
    let mut next = offset;
    for batch in Batches::new(records.clone()) {
        let batch = match batch {
            Ok(batch) => batch,
            // A log that Kafka wrote may have the older formats.
            Err(BatchError::Magic(0 | 1)) => return x.unchecked(Guarantee::State, Unknown::Message),
            Err(error) => return check_unreadable(x, next, &error),
        };
        let header = &batch.header;
        let producer = header.producer_id;
        next = header.last_offset().plus(1);
        while let Some(transaction) = listed.next_if(|it| it.first_offset <= header.last_offset().0) {
            if dropped.insert(transaction.producer_id) {
                counted_below.remove(&transaction.producer_id);
            }
        }
        if !header.is_transactional() || header.count == 0 {
            continue;
        }
        let Some(written) = Written::of(&batch) else {
            return check_unreadable(x, header.base_offset, &"the batch has no producer id or no marker");
        };
        if let Kind::Marker { commits, .. } = written.kind {
            if !commits {
                dropped.remove(&producer);
            }
            counted_below.remove(&producer);
        } else if counted_below.get(&producer).is_none_or(|below| *below <= header.base_offset) {
            let marker = x.count(check_transaction(x, replica, header, dropped.contains(&producer)));
            counted_below.insert(producer, marker.map_or(Offset(i64::MAX), |marker| marker.stamp.offset));
        }
    }
}

fn check_unreadable(x: &Exchange<'_>, offset: Offset, error: &dyn Display) {
    x.require(false, UNREADABLE_BATCH, format_args!("at offset {offset}: {error}"));
}

/// Checks the transaction of a batch, and returns its marker.
fn check_transaction(x: &Exchange<'_>, replica: &Replica, batch: &BatchHeader, is_dropped: bool) -> Ruling<Marker> {
    let producer = batch.producer_id;
    let (log, view) = x.log_of(Guarantee::State, replica)?;
    if view.epoch_at(batch.base_offset) != Some(batch.leader_epoch) {
        return Err(Skip::Unchecked(Guarantee::State, Unknown::Log));
    }
    let marker = match log.end_of(view, producer, batch.last_offset(), *replica.end.now()) {
        TransactionEnd::Marker(marker) => marker,
        // The rules of the last stable offset check that it was served.
        TransactionEnd::Open => return Err(Skip::Unchecked(Guarantee::State, Unknown::Marker)),
        TransactionEnd::Unknown => return Err(Skip::Unchecked(Guarantee::State, Unknown::Log)),
    };
    let marker_at = marker.stamp.offset;
    let holds = is_dropped != marker.commits;
    let exemption = if holds {
        None
    } else if log.may_have_missed(x.node.id, marker) {
        Some(REMOVED)
    } else if replica.cut_at >= x.read_at && replica.end.ever(x.read_at, |end| *end <= marker_at) {
        Some(CUT)
    } else {
        // The entry of a transaction is in the index of the segment with its marker.
        replica.damage.of_index(marker_at, x.read_at)
    };
    let detail = format_args!("offset {} of producer {producer}, whose marker is at {marker_at}", batch.base_offset);
    let judge = x.about_offset(batch.base_offset);
    if marker.commits {
        judge.require_unless(holds, exemption, COMMITTED_LISTED_ABORTED, detail);
    } else {
        judge.require_unless(holds, exemption, ABORTED_NOT_LISTED, detail);
    }
    Ok(marker)
}
