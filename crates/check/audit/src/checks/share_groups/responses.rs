//! What a ShareFetch response delivers was acquired for its member, is in the response, and is committed.

use protocol::batch::{BatchHeader, Batches};
use protocol::messages::share_fetch_response::PartitionData;
use protocol::run_time::Time;
use protocol::{Offset, Str};

use crate::checks::requests::judge::{Guarantee, rules};
use crate::checks::requests::ruling::Unknown;
use crate::checks::share_groups::source::Source;
use crate::checks::share_groups::spans::{ALL, Shown, Spans, inclusive};
use crate::checks::share_groups::state::{Leader, Term};
use crate::checks::share_groups::subject::Subject;
use crate::model::partition::written::TransactionEnd;
use crate::model::replica::Replica;
use crate::reasons::REMOVED;

rules! {
    /// A different delivery count also violates this rule.
    NOT_ACQUIRED = "share-exclusive/not-acquired",
        "ShareFetch returned records that were not acquired for the requesting member", tags: [Member];
    /// The high watermark is that of the partition's leader.
    UNCOMMITTED = "share-true/uncommitted", "ShareFetch returned a record at or above the high watermark",
        tags: [ClientHarm, DataLoss, Group];
    /// Batches are compared by base offset and checksum.
    OTHER_BATCH = "share-true/other-batch", "ShareFetch returned a batch that differs from the batch in the log",
        tags: [ClientHarm, DataLoss, Group, Offsets];
    /// The member would report a gap (KAFKA-19808).
    ABSENT = "share-true/absent", "a ShareFetch response lists a record as acquired but does not contain it",
        tags: [ClientHarm, DataLoss];
    /// Only acquired batches count.
    UNSTABLE = "share-true/unstable", "a read_committed share group received a record beyond the last stable offset",
        tags: [ClientHarm, Group, Offsets];
    /// Only acquired batches count.
    ABORTED = "share-true/aborted", "a read_committed share group received an aborted record",
        tags: [ClientHarm, DataLoss, Group, Transaction];
}

/// A later delivery may have taken the records before the response leaves.
pub fn check_acquired(subject: &Subject<'_>, leader: &Leader, term: &Term, member: &Str, data: &PartitionData) {
    for range in &data.acquired_records {
        let offsets = inclusive(range.first_offset, range.last_offset);
        let count = range.delivery_count;
        let is_known = leader.deliveries.gaps(offsets.clone()).into_iter().all(|gap| term.done.gaps(gap).is_empty());
        let mut deliveries = leader.deliveries.within(offsets.clone());
        subject.require_always(
            is_known && deliveries.all(|(_, it)| it.count > count || it.count == count && it.member == *member),
            NOT_ACQUIRED,
            format_args!("{} with delivery count {count} to {member}", Shown(&offsets)),
        );
    }
}

pub fn check_records(subject: &Subject<'_>, term: &Term, data: &PartitionData, read_at: Time) {
    let Some(source) = subject.source(Guarantee::ShareTrue) else { return };
    let Some(replica) = subject.replica() else { return subject.unchecked(Guarantee::ShareTrue, Unknown::Change) };
    let mut missing = Spans::default();
    for range in &data.acquired_records {
        missing.set(inclusive(range.first_offset, range.last_offset), ());
    }
    let end = Offset(missing.end());
    subject.require_always(
        replica.high_watermark.ever(read_at, |committed| end <= *committed),
        UNCOMMITTED,
        format_args!("offset {}; the high watermark is {}", end.plus(-1), replica.high_watermark.now()),
    );
    // The records of a batch that cannot be read stay missing.
    for batch in Batches::new(data.records.clone().unwrap_or_default()).map_while(Result::ok) {
        let header = &batch.header;
        let offsets = header.base_offset.0..header.next_offset().0;
        if missing.within(offsets.clone()).next().is_none() {
            continue;
        }
        missing.remove(offsets);
        let base = header.base_offset;
        let harm = source.log.is_removed(base).then_some(REMOVED);
        let committed = source.batch_at(base.0);
        subject.require_unless(
            committed.is_some_and(|(first, batch)| first == base.0 && batch.crc == header.crc),
            || harm.or_else(|| subject.why_replaced(base.0)),
            OTHER_BATCH,
            format_args!("at offset {base}"),
        );
        if !term.reads_aborted && !header.is_control() {
            check_isolation(subject, source, replica, header, read_at);
        }
    }
    subject.require_none_unless(
        missing.within(ALL).flat_map(|(offsets, ())| source.records(offsets, term)),
        |absent| replica.damage.at(Offset(absent), read_at),
        ABSENT,
        format_args!("which is not in any returned batch"),
    );
}

fn check_isolation(subject: &Subject<'_>, source: Source<'_>, replica: &Replica, batch: &BatchHeader, read_at: Time) {
    let base = batch.base_offset;
    let committed = Offset(replica.peaks.high_watermark);
    let Some(view) = source.view() else { return subject.unchecked(Guarantee::ShareTrue, Unknown::Log) };
    // A log that was opened or cut does not wait for the commit of markers that it has.
    let end = committed.max(*replica.end.now());
    let Some(stable) = source.log.last_stable(view, end) else {
        return subject.unchecked(Guarantee::ShareTrue, Unknown::Log);
    };
    let stable = stable.min(committed);
    let misread = replica.damage.has_misread_batches().then_some(Unknown::Damage.into());
    let harm = source.log.is_removed(stable).then_some(REMOVED).or(misread);
    subject.require_unless(
        base < stable,
        || harm.or_else(|| subject.why_replaced(stable.0)),
        UNSTABLE,
        format_args!("offset {base}; the last stable offset is {stable}"),
    );
    if !batch.is_transactional() || batch.count == 0 {
        return;
    }
    let TransactionEnd::Marker(marker) = source.log.end_of(view, batch.producer_id, base, end) else {
        return subject.unchecked(Guarantee::ShareTrue, Unknown::Marker);
    };
    let is_missed = subject.step.judge.is_some_and(|judge| source.log.may_have_missed(judge.node.id, marker));
    let harm = is_missed.then_some(REMOVED).or(replica.damage.of_index(marker.stamp.offset, read_at)).or(misread);
    subject.require_unless(
        marker.commits,
        || harm.or_else(|| subject.why_replaced(base.0)),
        ABORTED,
        format_args!("offset {base} of producer {}, whose marker is at {}", batch.producer_id, marker.stamp.offset),
    );
}
