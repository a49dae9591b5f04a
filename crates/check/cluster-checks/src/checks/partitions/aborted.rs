//! A `read_committed` Fetch response must list exactly the aborted transactions among its batches (KIP-98).

use std::fmt::Display;

use collections::{SortedMap, SortedSet, StableSort};
use protocol::Offset;
use protocol::batch::{BatchError, BatchHeader, Batches};
use protocol::messages::fetch_response::PartitionData;

use crate::model::partition::written::{Marker, ProducerWrite, TransactionEnd, WriteKind};
use crate::model::replica::Replica;
use crate::protocol_rule::context::{Guarantee, rules};
use crate::protocol_rule::exchange::Exchange;
use crate::protocol_rule::skip::{RuleResult, Skip, Unknown};
use crate::reasons::BATCH_REMOVED;

rules! {
    /// Applies to Fetch with `read_committed`. Checks the header of each batch, and each marker.
    UNREADABLE_BATCH = "responses-match-state/unreadable-batch",
        "a Fetch response contains a batch that cannot be decoded", tags: [ClientHarm, DataLoss];
    /// Applies to Fetch. Each transaction in `AbortedTransactions` is compared with its marker in the replica's log.
    COMMITTED_LISTED_ABORTED = "responses-match-state/committed-listed-aborted",
        "a Fetch response lists a committed transaction as aborted", tags: [ClientHarm, DataLoss, Transaction, Outside];
    /// Applies to Fetch. Each transaction with records in the response is compared with its marker in the replica's
    /// log.
    ABORTED_NOT_LISTED = "responses-match-state/aborted-not-listed",
        "a Fetch response omits an aborted transaction from AbortedTransactions",
        tags: [ClientHarm, DataLoss, Transaction, Outside];
}

history_checks::reasons! {
    /// Used by `responses-match-state`. Covers one transaction in the list of aborted transactions of a Fetch response.
    TRUNCATED_DURING_FETCH: Exemption = "truncated-during-fetch",
        "the replica truncated the transaction marker during the Fetch";
}

/// Reads the response as a `read_committed` consumer would. Checks that the consumer drops the batches of a transaction
/// exactly if the transaction's marker in the replica's log is an abort.
pub(crate) fn check_aborted_transactions(
    exchange: &Exchange<'_>,
    replica: &Replica,
    fetch_offset: Offset,
    data: &PartitionData,
) {
    let Some(records) = &data.records else { return };
    let mut listed: Vec<_> = data.aborted_transactions.iter().flatten().collect();
    listed.stable_sort_by_key(|transaction| transaction.first_offset);
    let mut listed = listed.into_iter().peekable();

    // The producers whose batches the consumer is dropping, each until its next ABORT marker.
    let mut aborting_producers = SortedSet::new();
    // For each producer, the offset below which its batches belong to a transaction that has been checked already.
    let mut checked_below = SortedMap::new();
    let mut next_offset = fetch_offset;

    for batch in Batches::new(records.clone()) {
        let batch = match batch {
            Ok(batch) => batch,
            // A log that was written by Apache Kafka may have the message formats 0 and 1.
            Err(BatchError::Magic(0 | 1)) => {
                return exchange.count_unchecked(Guarantee::ResponsesMatchState, Unknown::UndecodableMessage);
            }
            Err(error) => return report_unreadable_batch(exchange, next_offset, &error),
        };
        let header = &batch.header;
        let producer = header.producer_id;
        next_offset = header.last_offset().plus(1);

        while let Some(transaction) = listed.next_if(|it| it.first_offset <= header.last_offset().0) {
            if aborting_producers.insert(transaction.producer_id) {
                checked_below.remove(&transaction.producer_id);
            }
        }

        if !header.is_transactional() || header.count == 0 {
            continue;
        }
        let Some(written) = ProducerWrite::from_batch(&batch) else {
            return report_unreadable_batch(exchange, header.base_offset, &"the batch has no producer id or no marker");
        };
        if let WriteKind::Marker { commits, .. } = written.kind {
            if !commits {
                aborting_producers.remove(&producer);
            }
            checked_below.remove(&producer);
        } else if checked_below.get(&producer).is_none_or(|below| *below <= header.base_offset) {
            let marker = exchange.count_if_unchecked(check_transaction(
                exchange,
                replica,
                header,
                aborting_producers.contains(&producer),
            ));
            checked_below.insert(producer, marker.map_or(Offset(i64::MAX), |marker| marker.stamp.offset));
        }
    }
}

fn report_unreadable_batch(exchange: &Exchange<'_>, offset: Offset, error: &dyn Display) {
    exchange.require(false, UNREADABLE_BATCH, format_args!("at offset {offset}: {error}"));
}

/// Checks that the consumer drops this batch exactly if its transaction was aborted. Returns the transaction's marker.
fn check_transaction(
    exchange: &Exchange<'_>,
    replica: &Replica,
    batch: &BatchHeader,
    is_dropped: bool,
) -> RuleResult<Marker> {
    let producer = batch.producer_id;
    let (log, view) = exchange.log_of(Guarantee::ResponsesMatchState, replica)?;
    if view.epoch_at(batch.base_offset) != Some(batch.leader_epoch) {
        return Err(Skip::Unchecked(Guarantee::ResponsesMatchState, Unknown::LogContents));
    }
    let marker = match log.transaction_end(view, producer, batch.last_offset(), *replica.end.now()) {
        TransactionEnd::Marker(marker) => marker,
        // Serving records of an open transaction is reported by the rules for the last stable offset.
        TransactionEnd::Open => {
            return Err(Skip::Unchecked(Guarantee::ResponsesMatchState, Unknown::TransactionOutcome));
        }
        TransactionEnd::Unknown => return Err(Skip::Unchecked(Guarantee::ResponsesMatchState, Unknown::LogContents)),
    };

    let marker_at = marker.stamp.offset;
    let is_correct = is_dropped != marker.commits;
    let exemption = if is_correct {
        None
    } else if log.may_lack_marker(exchange.node.id, marker) {
        Some(BATCH_REMOVED)
    } else if replica.truncated_at >= exchange.read_at
        && replica.end.possibly_held(exchange.read_at, |end| *end <= marker_at)
    {
        Some(TRUNCATED_DURING_FETCH)
    } else {
        // An aborted transaction is listed in the transaction index of the segment that contains its marker.
        replica.damage.index_exemption(marker_at, exchange.read_at)
    };

    let detail = format_args!("offset {} of producer {producer}, whose marker is at {marker_at}", batch.base_offset);
    let context = exchange.with_timeline_offset(batch.base_offset);
    if marker.commits {
        context.require_unless(is_correct, exemption, COMMITTED_LISTED_ABORTED, detail);
    } else {
        context.require_unless(is_correct, exemption, ABORTED_NOT_LISTED, detail);
    }
    Ok(marker)
}
