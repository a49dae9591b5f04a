//! Checks how transactions ended.
//!
//! - `txn-atomic` (C-TXN-ATOM): all records and offsets of a transaction take effect, or none.
//! - `producer-fenced` (C-TXN-FENCE): a producer that a newer epoch has fenced can neither write nor commit.
//! - `lso-advances` (C-TXN-LSO): at the end of the run, the last stable offset is above all records.

use collections::SortedMap;
use history::topics::named;
use history::{Seconds, SendOutcome, Takeover, Transaction, UpsetBy};
use protocol::Offset;
use protocol::run_time::Time;

use super::facts::{Check, Facts, Tallies, Visibility};
use crate::data_loss::{GROUP_LOST_DATA, TRANSACTIONAL_ID_LOST_DATA};
use crate::groups::steps::facts_of;
use crate::judgement::Violation;
use crate::reason::{Reason, reasons};
use crate::rule::rules;

rules! {
    HANGING_TRANSACTION = "lso-advances/stays-behind", "hanging transaction: the last stable offset does not advance",
        tags: [ClientHarm, Offsets, Transaction], also_in: ["version-1-hole"];
    HIDDEN_LATER = "txn-atomic/hidden-later",
        "a transactional record was visible to read_committed consumers, and later hidden",
        tags: [ClientHarm, DataLoss, Transaction], also_in: ["version-1-hole"];
    PARTLY_VISIBLE = "txn-atomic/torn", "a transaction is not atomic: only some of its records are visible",
        tags: [ClientHarm, DataLoss, Transaction], also_in: ["version-1-hole"];
    ABORTED_VISIBLE = "txn-atomic/aborted-visible", "an aborted transaction is visible to read_committed consumers",
        tags: [ClientHarm, DataLoss, Transaction], also_in: ["version-1-hole"];
    COMMITTED_LOST = "txn-atomic/committed-lost", "a committed transaction was lost",
        tags: [ClientHarm, DataLoss, Transaction], also_in: ["version-1-hole"];
    WRONG_GROUP_OFFSET = "txn-atomic/group-offset",
        "a group's committed offset does not match the outcome of a transaction",
        tags: [ClientHarm, DataLoss, Group, Offsets, Transaction], also_in: ["version-1-hole"];
    EPOCH_NOT_BUMPED = "producer-fenced/no-new-epoch",
        "the producer epoch was not bumped at the end of a transaction", tags: [Transaction];
    FENCED_RECORD_ACCEPTED = "producer-fenced/record-taken",
        "a leader accepted a record from a fenced producer", tags: [DataLoss];
    FENCED_COMMIT_ACCEPTED = "producer-fenced/committed",
        "a fenced producer committed a transaction", tags: [ClientHarm, DataLoss];
}

reasons! {
    /// Used by `txn-atomic`. Covers a missing offset. Tested by `aborted_offsets_kept_after_deletion`.
    OFFSET_DELETED_WITH_TOPIC: ByDesign = "offset-deleted-with-topic", "the offset was deleted with its topic";
}

/// Runs `txn-atomic` and `producer-fenced` on each transaction, and counts the items of `version-1-hole`.
pub(crate) fn check_atomicity_and_fencing(facts: &Facts<'_>, tallies: &mut Tallies) {
    let history = &facts.run.history;
    // The first successful InitProducerId for each producer id and epoch.
    let mut takeovers = SortedMap::new();
    for takeover in &history.takeovers {
        takeovers.entry(takeover.producer).or_insert(takeover);
    }
    let lost_epochs = collect_lost_epochs(facts);

    for (index, transaction) in history.transactions.iter().enumerate() {
        tallies.of(Check::Version1Anomalies).checked += u64::from(transaction.shares_epoch);
        let is_committed = facts.is_committed(index);

        // Each check yields `None`, or a violation with its exemption if there is one.
        let of_records =
            check_record_visibility(transaction, facts.visibility[index]).map(|violation| (violation, None));
        let atomicity = of_records.or_else(|| check_committed_offset(facts, transaction, is_committed?));

        let (id, epoch) = transaction.producer;
        let successor =
            takeovers.range((id, epoch)..=(id, i16::MAX)).find(|((_, later_epoch), _)| *later_epoch > epoch);
        let fencing = check_fencing(facts, transaction, is_committed, successor.map(|(_, takeover)| *takeover));
        let fencing = fencing.map(|FencingViolation { violation, epoch, at }| {
            let was_epoch_lost = lost_epochs.get(&id).is_some_and(|lost| epoch <= lost.highest && lost.since <= at);
            (violation, was_epoch_lost.then_some(TRANSACTIONAL_ID_LOST_DATA))
        });

        for (check, result) in [(Check::Atomicity, atomicity), (Check::Fencing, fencing)] {
            match result {
                None if facts.disruptions[index] == Some(UpsetBy::Loss) => {
                    tallies.of(check).exempt(1, TRANSACTIONAL_ID_LOST_DATA)
                }
                None => tallies.of(check).checked += 1,
                Some((_, Some(exemption))) => tallies.of(check).exempt(1, exemption),
                Some((violation, None)) => facts.record_violation(tallies, check, index, violation),
            }
        }
    }
}

/// The epochs of one producer id that a permitted data loss has affected. The coordinator may hand them out again.
struct LostEpochs {
    highest: i16,
    /// The earliest time of any of these losses.
    since: Time,
}

/// Collects the lost epochs of each producer id.
fn collect_lost_epochs(facts: &Facts<'_>) -> SortedMap<i64, LostEpochs> {
    let mut by_producer_id: SortedMap<i64, LostEpochs> = SortedMap::new();
    let mut add = |(id, epoch): (i64, i16), at: Time| {
        let lost = by_producer_id.entry(id).or_insert(LostEpochs { highest: epoch, since: at });
        lost.highest = lost.highest.max(epoch);
        lost.since = lost.since.min(at);
    };

    for disruption in facts.run.log_facts.upsets.iter().filter(|disruption| disruption.by == UpsetBy::Loss) {
        add(disruption.producer, Time(disruption.at_ns));
    }
    // The time of a disruption only identifies its transaction. The lost record may date from the beginning of that
    // transaction.
    for (transaction, disruption) in facts.run.history.transactions.iter().zip(&facts.disruptions) {
        if *disruption == Some(UpsetBy::Loss) {
            add(transaction.producer, Time(transaction.began_ns));
        }
    }
    by_producer_id
}

/// Checks that the final `read_committed` read-back of each partition reached the partition's last record.
pub(crate) fn check_last_stable_offsets(facts: &Facts<'_>, tallies: &mut Tallies) {
    let run = facts.run;
    for (partition, committed_log) in &run.read_back.committed {
        let last_stable_offset = committed_log.end;
        let full_log = run.read_back.partitions.get(partition);
        let last_offset = full_log.and_then(|log| log.records.last()).map(|(offset, _)| *offset);
        let Some(last_offset) = last_offset.filter(|offset| *offset >= last_stable_offset) else {
            tallies.of(Check::LastStableOffset).checked += 1;
            continue;
        };
        let violation = Violation::of(HANGING_TRANSACTION)
            .with_place("stable below", (partition, last_stable_offset))
            .with_place("last record", (partition, last_offset));

        // The first record of the hanging transaction is at the last stable offset. If that record may be deleted, any
        // transaction that wrote to the partition is a candidate.
        let hanging = full_log
            .filter(|log| log.start < last_stable_offset)
            .and_then(|log| facts.transaction_of(log.at(last_stable_offset)?));
        let wrote_to_partition = |transaction: &Transaction| {
            transaction.sends.iter().any(|id| named(run.history.sends.at(*id as usize).partition) == named(partition))
        };
        let is_candidate = |transaction: &Transaction| match hanging {
            Some((_, hanging)) => std::ptr::eq(hanging, transaction),
            None => wrote_to_partition(transaction),
        };
        facts.count_hanging_transaction(tallies, partition, is_candidate, violation);
    }
}

/// Checks that the records of a transaction are all visible or all hidden, as its outcome requires.
fn check_record_visibility(transaction: &Transaction, visibility: Visibility<'_>) -> Option<Violation> {
    // If a record was visible but should not have been, the read is the faulty event, because any transaction may
    // abort.
    let (visible, received_ns) = visibility.visible.unzip();
    let at_time_of_read = |violation: Violation| Some(Violation { at_ns: received_ns.flatten(), ..violation });
    match (visible, visibility.hidden) {
        (Some(visible), Some(hidden)) if visible == hidden => {
            at_time_of_read(Violation::of(HIDDEN_LATER).with_place("record", visible))
        }
        (Some(visible), Some(hidden)) => {
            Some(Violation::of(PARTLY_VISIBLE).with_place("visible", visible).with_place("hidden", hidden))
        }
        (Some(visible), None) if transaction.asked_ns.is_none() => {
            at_time_of_read(Violation::of(ABORTED_VISIBLE).with_place("visible", visible))
        }
        (None, Some(hidden)) if transaction.committed_ns.is_some() => {
            Some(Violation::of(COMMITTED_LOST).with_place("hidden", hidden))
        }
        _ => None,
    }
}

/// Checks the offset that a transaction committed for a group that nothing else uses. Returns a violation with its
/// exemption, if there is one.
///
/// The offset must exist exactly if the transaction committed. But if a non-transactional commit followed while the
/// transaction was open, that offset must win, because its record is later in the log.
fn check_committed_offset(
    facts: &Facts<'_>,
    transaction: &Transaction,
    is_committed: bool,
) -> Option<(Violation, Option<Reason>)> {
    let history = &facts.run.history;
    let bookmark = transaction.bookmark.as_ref()?;
    let group = facts_of(facts.run, &bookmark.group);

    // An offset that has expired is checked by the value that it had.
    let last_expiry = group.expired.get(&bookmark.partition).and_then(|expiries| expiries.last());
    let found = bookmark.found?.or(last_expiry.map(|(_, offset)| *offset));
    let expected = bookmark.overwritten.or(is_committed.then_some(bookmark.written));
    let describe = |offset: Option<Offset>| offset.map_or("none".to_owned(), |offset| offset.to_string());
    (found != expected).then(|| {
        let overwritten = describe(bookmark.overwritten);
        let violation = Violation::of(WRONG_GROUP_OFFSET)
            .with(
                "written",
                format!("{} in the transaction, then {overwritten} by a non-transactional commit", bookmark.written),
            )
            .with("found", format!("got {}, expected {}", describe(found), describe(expected)));

        let mut partitions = history.partitions.iter().zip(&history.gone);
        let is_deleted =
            found.is_none() && partitions.any(|(it, is_topic_deleted)| *is_topic_deleted && *it == bookmark.partition);
        let exemption = is_deleted.then_some(OFFSET_DELETED_WITH_TOPIC);
        let is_rolled_back = group.rollbacks.iter().any(|it| it.took(transaction.began_ns, Time::NEVER.0));
        (violation, exemption.or(is_rolled_back.then_some(GROUP_LOST_DATA)))
    })
}

/// An operation that a producer completed although it should have been fenced.
struct FencingViolation {
    violation: Violation,
    /// The producer epoch that should have prevented the operation.
    epoch: i16,
    /// The operation had happened by this time.
    at: Time,
}

/// Checks that a transaction neither wrote nor committed after its producer was fenced. `successor` is the first
/// producer with the same id and a higher epoch.
fn check_fencing(
    facts: &Facts<'_>,
    transaction: &Transaction,
    is_committed: Option<bool>,
    successor: Option<&Takeover>,
) -> Option<FencingViolation> {
    // With `transaction.version` 2, the end of each transaction must bump the epoch.
    if transaction.has_own_epoch && transaction.shares_epoch {
        let violation = Violation::of(EPOCH_NOT_BUMPED);
        return Some(FencingViolation { violation, epoch: transaction.producer.1, at: Time(transaction.began_ns) });
    }

    let successor = successor?;
    let mut sends = transaction.sends.iter().map(|id| facts.run.history.sends.at(*id as usize));
    let accepted_after_fencing = sends.find_map(|send| match send.outcome {
        SendOutcome::Ok(offset) if send.sent_ns > successor.at_ns => Some((send, offset)),
        _ => None,
    });
    let (violation, at) = match accepted_after_fencing {
        Some((send, offset)) => {
            (Violation::of(FENCED_RECORD_ACCEPTED).with_place("record", (send.partition, offset)), Time(send.done_ns))
        }
        None if is_committed? && transaction.asked_ns? > successor.at_ns => {
            (Violation::of(FENCED_COMMIT_ACCEPTED), transaction.committed_ns.map_or(Time::NEVER, Time))
        }
        None => return None,
    };

    let epoch = successor.producer.1;
    let violation = violation.about_times([successor.at_ns]);
    let violation = violation.with("fenced", format!("by epoch {epoch} at {}", Seconds(successor.at_ns)));
    Some(FencingViolation { violation, epoch, at })
}
