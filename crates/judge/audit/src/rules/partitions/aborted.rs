//! A Fetch response for `read_committed` lists the aborted transactions of its batches, and no other one (KIP-98).

use std::collections::{BTreeMap, BTreeSet};

use protocol::Offset;
use protocol::batch::{BatchHeader, Batches};
use protocol::messages::fetch_response::PartitionData;

use crate::rules::exchange::Exchange;
use crate::rules::judge::Promise;
use crate::rules::model::log::{Kind, Marker, TransactionEnd, Written};
use crate::rules::model::replica::Replica;

const DAMAGED: &str = "a fault had damaged the log";
const CUT: &str = "the replica cut its log between the request and the response";
const MISSED: &str = "the replica had copied the marker's offset from one that had compacted it";
const UNREADABLE: &str = "the rest of the response cannot be read";
const UNOBSERVED: &str = "it was not observed which leaders' batches the replica has at that offset";
const OPEN: &str = "the replica has no marker of the transaction";

/// Reads a response as a consumer does, and judges for each of its transactions that this drops the batches exactly if
/// the marker in the replica's log aborts.
pub fn judge(x: &Exchange<'_>, replica: &Replica, data: &PartitionData) {
    let Some(records) = &data.records else { return };
    let mut listed: Vec<_> = data.aborted_transactions.iter().flatten().collect();
    listed.sort_by_key(|transaction| transaction.first_offset);
    let mut listed = listed.into_iter().peekable();
    // The producers whose batches the consumer drops, each until its next ABORT marker.
    let mut dropped = BTreeSet::new();
    // By producer: the offset below which its batches are of a transaction that is counted.
    let mut counted_below = BTreeMap::new();
    for batch in Batches::new(records.clone()) {
        let Ok(batch) = batch else { return count_unreadable(x, replica) };
        let header = &batch.header;
        let producer = header.producer_id;
        while let Some(transaction) = listed.next_if(|it| it.first_offset <= header.last_offset().0) {
            if dropped.insert(transaction.producer_id) {
                counted_below.remove(&transaction.producer_id);
            }
        }
        if !header.is_transactional() || header.count == 0 {
            continue;
        }
        let Some(written) = Written::of(&batch) else { return count_unreadable(x, replica) };
        if let Kind::Marker { commits, .. } = written.kind {
            if !commits {
                dropped.remove(&producer);
            }
            counted_below.remove(&producer);
        } else if counted_below.get(&producer).is_none_or(|below| *below <= header.base_offset) {
            let marker = judge_transaction(x, replica, header, dropped.contains(&producer));
            counted_below.insert(producer, marker.map_or(Offset(i64::MAX), |marker| marker.stamp.offset));
        }
    }
}

fn count_unreadable(x: &Exchange<'_>, replica: &Replica) {
    x.excuse(Promise::State, if replica.is_damaged { DAMAGED } else { UNREADABLE });
}

/// Judges or counts the transaction of a batch, and returns its marker if that is known.
fn judge_transaction(x: &Exchange<'_>, replica: &Replica, batch: &BatchHeader, is_dropped: bool) -> Option<Marker> {
    let producer = batch.producer_id;
    let cut = (replica.cut_at >= x.read_at).then_some(CUT);
    let Some((log, view)) = x.cluster.log_of(replica) else {
        x.excuse(Promise::State, if replica.is_damaged { DAMAGED } else { cut.unwrap_or(UNOBSERVED) });
        return None;
    };
    let end = if view.epoch_at(batch.base_offset) == Some(batch.leader_epoch) {
        log.end_of(view, producer, batch.last_offset(), *replica.end.now())
    } else {
        TransactionEnd::Unknown
    };
    let marker = match end {
        TransactionEnd::Marker(marker) => marker,
        // The rules of the last stable offset judge that it was served.
        TransactionEnd::Open => {
            x.excuse(Promise::State, cut.unwrap_or(OPEN));
            return None;
        }
        TransactionEnd::Unknown => {
            x.excuse(Promise::State, cut.unwrap_or(UNOBSERVED));
            return None;
        }
    };
    let holds = is_dropped != marker.commits;
    let excuse = if !holds && log.may_have_missed(x.node.id, marker) { Some(MISSED) } else { cut };
    let marker_at = marker.stamp.offset;
    let detail = format_args!("offset {} of producer {producer}, whose marker is at {marker_at}", batch.base_offset);
    if marker.commits {
        let claim = "a Fetch response lists a committed transaction as aborted";
        x.require_unless(Promise::State, holds, excuse, claim, detail);
    } else {
        let claim = "a Fetch response does not list an aborted transaction";
        x.require_unless(Promise::State, holds, excuse, claim, detail);
    }
    Some(marker)
}
