//! A Fetch response for `read_committed` lists the aborted transactions of its batches, and no other one (KIP-98).

use std::collections::BTreeSet;

use protocol::Offset;
use protocol::batch::Batches;
use protocol::messages::fetch_response::PartitionData;

use crate::rules::exchange::Exchange;
use crate::rules::judge::Promise;
use crate::rules::model::log::{Kind, Written};
use crate::rules::model::replica::Replica;
use crate::rules::partitions::offsets::steady_log;

/// Reads the response to a Fetch at `from` as a consumer does, and judges that this drops exactly the batches whose
/// marker in the replica's log aborts. The response is counted by the other rules of its records.
pub fn judge(x: &Exchange<'_>, replica: &Replica, from: Offset, data: &PartitionData) -> Option<()> {
    let records = data.records.as_ref()?;
    let (log, view) = steady_log(x, replica)?;
    // The model has every marker that was ever written. A replica may lack some where a log was compacted or deleted.
    if log.is_removed(from) || x.node.has_had_twin || x.node.has_damaged_checkpoint {
        return None;
    }
    let mut listed: Vec<_> = data.aborted_transactions.iter().flatten().collect();
    listed.sort_by_key(|transaction| transaction.first_offset);
    let mut listed = listed.into_iter().peekable();
    // The producers whose batches the consumer drops, each until its next ABORT marker.
    let mut dropped = BTreeSet::new();
    // The producers of whose present transaction a batch was judged.
    let mut judged = BTreeSet::new();
    for batch in Batches::new(records.clone()).map_while(Result::ok) {
        let header = &batch.header;
        let producer = header.producer_id;
        while let Some(transaction) = listed.next_if(|it| it.first_offset <= header.last_offset().0) {
            dropped.insert(transaction.producer_id);
            judged.remove(&transaction.producer_id);
        }
        if !header.is_transactional() || header.count == 0 {
            continue;
        }
        if let Kind::Marker { commits, .. } = Written::of(&batch)?.kind {
            if !commits {
                dropped.remove(&producer);
            }
            judged.remove(&producer);
            continue;
        }
        if !judged.insert(producer) {
            continue;
        }
        // The rules of the last stable offset judge a batch whose marker the replica does not have.
        let Some(Some((marker, commits))) = log.marker_behind(view, producer, header.last_offset()) else { continue };
        let is_in_log = view.epoch_at(header.base_offset) == Some(header.leader_epoch) && marker < *replica.end.now();
        if !is_in_log || dropped.contains(&producer) != commits {
            continue;
        }
        let detail = format_args!("offset {} of producer {producer}, whose marker is at {marker}", header.base_offset);
        if commits {
            x.require(Promise::State, false, "a Fetch response lists a committed transaction as aborted", detail);
        } else {
            x.require(Promise::State, false, "a Fetch response does not list an aborted transaction", detail);
        }
    }
    Some(())
}
