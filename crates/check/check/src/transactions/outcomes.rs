//! C-TXN-ATOM: all records and offsets of a transaction count, or none. C-TXN-FENCE: a producer that was replaced
//! writes and commits no more. C-TXN-LSO: in the end the last stable offset is behind all records.

use collections::SortedMap;
use history::topics::named;
use history::{Seconds, SendOutcome, Takeover, Transaction, UpsetBy};
use protocol::Offset;
use protocol::run_time::Time;

use super::facts::{Check, Facts, Tallies, Visibility};
use crate::groups::steps::facts_of;
use crate::judgement::Violation;
use crate::lost::{GROUP_CROSSED, ID_CROSSED};
use crate::reason::{Reason, reasons};
use crate::rule::rules;

rules! {
    STAYS_BEHIND = "lso-advances/stays-behind", "hanging transaction: the last stable offset does not advance",
        tags: [ClientHarm, Offsets, Transaction], also_in: ["version-1-hole"];
    HIDDEN_LATER = "txn-atomic/hidden-later",
        "a transactional record was visible to read_committed consumers, and later hidden",
        tags: [ClientHarm, DataLoss, Transaction], also_in: ["version-1-hole"];
    TORN = "txn-atomic/torn", "a transaction is not atomic: only some of its records are visible",
        tags: [ClientHarm, DataLoss, Transaction], also_in: ["version-1-hole"];
    ABORTED_VISIBLE = "txn-atomic/aborted-visible", "an aborted transaction is visible to read_committed consumers",
        tags: [ClientHarm, DataLoss, Transaction], also_in: ["version-1-hole"];
    COMMITTED_LOST = "txn-atomic/committed-lost", "a committed transaction was lost",
        tags: [ClientHarm, DataLoss, Transaction], also_in: ["version-1-hole"];
    GROUP_OFFSET = "txn-atomic/group-offset", "a group's committed offset does not match the outcome of a transaction",
        tags: [ClientHarm, DataLoss, Group, Offsets, Transaction], also_in: ["version-1-hole"];
    NO_NEW_EPOCH = "producer-fenced/no-new-epoch",
        "the producer epoch was not bumped at the end of a transaction", tags: [Transaction];
    RECORD_TAKEN = "producer-fenced/record-taken",
        "a leader accepted a record from a fenced producer", tags: [DataLoss];
    COMMITTED = "producer-fenced/committed", "a fenced producer committed a transaction", tags: [ClientHarm, DataLoss];
}

reasons! {
    /// Used by `txn-atomic`. Covers a missing offset. Tested by `aborted_offsets_kept_after_deletion`.
    OFFSET_DELETED_WITH_TOPIC: ByDesign = "offset-deleted-with-topic", "the offset was deleted with its topic";
}

pub fn judge(facts: &Facts<'_>, tallies: &mut Tallies) {
    let history = &facts.run.history;
    let mut takeovers = SortedMap::new();
    for takeover in &history.takeovers {
        takeovers.entry(takeover.producer).or_insert(takeover);
    }
    let lost_epochs = lost_epochs(facts);
    for (index, transaction) in history.transactions.iter().enumerate() {
        tallies.of(Check::Hole).judged += u64::from(transaction.shares_epoch);
        let is_committed = facts.is_committed(index);
        let wrong = records(transaction, facts.seen[index]).map(|violation| (violation, None));
        let atomic = wrong.or_else(|| offset(facts, transaction, is_committed?));
        let (id, epoch) = transaction.producer;
        let next = takeovers.range((id, epoch)..=(id, i16::MAX)).find(|((_, later), _)| *later > epoch);
        let fenced = fence(facts, transaction, is_committed, next.map(|(_, takeover)| *takeover));
        let fenced = fenced.map(|Unfenced { violation, epoch, at }| {
            let is_lost = lost_epochs.get(&id).is_some_and(|lost| epoch <= lost.highest && lost.since <= at);
            (violation, is_lost.then_some(ID_CROSSED))
        });
        for (check, wrong) in [(Check::Atomic, atomic), (Check::Fence, fenced)] {
            match wrong {
                None if facts.upsets[index] == Some(UpsetBy::Loss) => tallies.of(check).exempt(1, ID_CROSSED),
                None => tallies.of(check).judged += 1,
                Some((_, Some(why))) => tallies.of(check).exempt(1, why),
                Some((violation, None)) => facts.record_violation(tallies, check, index, violation),
            }
        }
    }
}

/// The epochs of a producer of which a log has lost something. They may be given again.
struct LostEpochs {
    highest: i16,
    /// No loss came before this time.
    since: Time,
}

/// By producer id.
fn lost_epochs(facts: &Facts<'_>) -> SortedMap<i64, LostEpochs> {
    let mut all: SortedMap<i64, LostEpochs> = SortedMap::new();
    let mut add = |(id, epoch): (i64, i16), at: Time| {
        let lost = all.entry(id).or_insert(LostEpochs { highest: epoch, since: at });
        lost.highest = lost.highest.max(epoch);
        lost.since = lost.since.min(at);
    };

    for upset in facts.run.log_facts.upsets.iter().filter(|upset| upset.by == UpsetBy::Loss) {
        add(upset.producer, Time(upset.at_ns));
    }
    // The time of an upset only names a transaction, which may have lost something from its beginning on.
    for (transaction, upset) in facts.run.history.transactions.iter().zip(&facts.upsets) {
        if *upset == Some(UpsetBy::Loss) {
            add(transaction.producer, Time(transaction.began_ns));
        }
    }
    all
}

pub(crate) fn check_stable(facts: &Facts<'_>, tallies: &mut Tallies) {
    let run = facts.run;
    for (partition, view) in &run.read_back.committed {
        let all = run.read_back.partitions.get(partition);
        let Some((last, _)) = all.and_then(|all| all.records.last()).filter(|(last, _)| *last >= view.end) else {
            tallies.of(Check::Stable).judged += 1;
            continue;
        };
        let violation = Violation::of(STAYS_BEHIND)
            .with_place("stable below", (partition, view.end))
            .with_place("last record", (partition, *last));
        // The first record of the transaction is at the last stable offset, unless it was deleted.
        let first = all.filter(|all| all.start < view.end).and_then(|all| facts.writer(all.at(view.end)?));
        let wrote_here = |it: &Transaction| {
            it.sends.iter().any(|id| named(run.history.sends.at(*id as usize).partition) == named(partition))
        };
        let may_be = |it: &Transaction| first.map_or_else(|| wrote_here(it), |(_, first)| std::ptr::eq(first, it));
        facts.hangs(tallies, partition, may_be, violation);
    }
}

fn records(transaction: &Transaction, seen: Visibility<'_>) -> Option<Violation> {
    // The first violation is the read: a transaction may abort.
    let (shown, shown_ns) = seen.shown.unzip();
    let when_shown = |violation: Violation| Some(Violation { at_ns: shown_ns.flatten(), ..violation });
    match (shown, seen.hidden) {
        (Some(shown), Some(hidden)) if shown == hidden => {
            when_shown(Violation::of(HIDDEN_LATER).with_place("record", shown))
        }
        (Some(shown), Some(hidden)) => {
            Some(Violation::of(TORN).with_place("visible", shown).with_place("hidden", hidden))
        }
        (Some(shown), None) if transaction.asked_ns.is_none() => {
            when_shown(Violation::of(ABORTED_VISIBLE).with_place("visible", shown))
        }
        (None, Some(hidden)) if transaction.committed_ns.is_some() => {
            Some(Violation::of(COMMITTED_LOST).with_place("hidden", hidden))
        }
        _ => None,
    }
}

/// The offset of the later record counts, whenever the transaction ends. A wrong one is returned with its exemption.
fn offset(facts: &Facts<'_>, transaction: &Transaction, is_committed: bool) -> Option<(Violation, Option<Reason>)> {
    let history = &facts.run.history;
    let bookmark = transaction.bookmark.as_ref()?;
    let group = facts_of(facts.run, &bookmark.group);
    let expired = group.expired.get(&bookmark.partition).and_then(|expiries| expiries.last());
    let found = bookmark.found?.or(expired.map(|(_, offset)| *offset));
    let right = bookmark.overwritten.or(is_committed.then_some(bookmark.written));
    let shown = |offset: Option<Offset>| offset.map_or("none".to_owned(), |offset| offset.to_string());
    (found != right).then(|| {
        let overwritten = shown(bookmark.overwritten);
        let violation = Violation::of(GROUP_OFFSET)
            .with(
                "written",
                format!("{} in the transaction, then {overwritten} by a non-transactional commit", bookmark.written),
            )
            .with("found", format!("got {}, expected {}", shown(found), shown(right)));
        let mut partitions = history.partitions.iter().zip(&history.gone);
        let is_deleted = found.is_none() && partitions.any(|(it, gone)| *gone && *it == bookmark.partition);
        let exemption = is_deleted.then_some(OFFSET_DELETED_WITH_TOPIC);
        let is_rolled_back = group.rollbacks.iter().any(|it| it.took(transaction.began_ns, Time::NEVER.0));
        (violation, exemption.or(is_rolled_back.then_some(GROUP_CROSSED)))
    })
}

/// Something that a fenced producer was allowed to do.
struct Unfenced {
    violation: Violation,
    /// The epoch that should have prevented it.
    epoch: i16,
    /// It had happened by this time.
    at: Time,
}

/// `next` is the first producer with a later epoch.
fn fence(
    facts: &Facts<'_>,
    transaction: &Transaction,
    is_committed: Option<bool>,
    next: Option<&Takeover>,
) -> Option<Unfenced> {
    if transaction.has_own_epoch && transaction.shares_epoch {
        let violation = Violation::of(NO_NEW_EPOCH);
        return Some(Unfenced { violation, epoch: transaction.producer.1, at: Time(transaction.began_ns) });
    }
    let next = next?;
    let mut sends = transaction.sends.iter().map(|id| facts.run.history.sends.at(*id as usize));
    let late = sends.find_map(|send| match send.outcome {
        SendOutcome::Ok(offset) if send.sent_ns > next.at_ns => Some((send, offset)),
        _ => None,
    });
    let (violation, at) = match late {
        Some((send, offset)) => {
            (Violation::of(RECORD_TAKEN).with_place("record", (send.partition, offset)), Time(send.done_ns))
        }
        None if is_committed? && transaction.asked_ns? > next.at_ns => {
            (Violation::of(COMMITTED), transaction.committed_ns.map_or(Time::NEVER, Time))
        }
        None => return None,
    };
    let epoch = next.producer.1;
    let violation = violation.about_times([next.at_ns]);
    let violation = violation.with("fenced", format!("by epoch {epoch} at {}", Seconds(next.at_ns)));
    Some(Unfenced { violation, epoch, at })
}
