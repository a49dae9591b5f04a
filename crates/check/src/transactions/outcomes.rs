//! C-TXN-ATOM: all records and offsets of a transaction count, or none. C-TXN-FENCE: a producer that was replaced
//! writes and commits no more. C-TXN-LSO: in the end the last stable offset is behind all records.

use std::collections::BTreeMap;

use history::{Seconds, SendOutcome, Takeover, Transaction};
use protocol::Offset;

use super::facts::{Check, Facts, Seen, Tallies};
use crate::judgement::Violation;

pub fn judge(facts: &Facts<'_>, tallies: &mut Tallies) {
    let history = &facts.run.history;
    let mut takeovers = BTreeMap::new();
    for takeover in &history.takeovers {
        takeovers.entry(takeover.producer).or_insert(takeover);
    }
    for (index, transaction) in history.transactions.iter().enumerate() {
        tallies.of(Check::Atomic).judged += 1;
        tallies.of(Check::Fence).judged += 1;
        tallies.of(Check::Hole).judged += u64::from(transaction.shares_epoch);
        let is_committed = facts.is_committed(index);
        let wrong = records(transaction, facts.seen[index]).or_else(|| offset(facts, transaction, is_committed?));
        if let Some(violation) = wrong {
            tallies.breach(Check::Atomic, transaction, violation);
        }
        let (id, epoch) = transaction.producer;
        let next = takeovers.range((id, epoch)..=(id, i16::MAX)).find(|((_, later), _)| *later > epoch);
        if let Some(violation) = fence(facts, transaction, is_committed, next.map(|(_, takeover)| *takeover)) {
            tallies.breach(Check::Fence, transaction, violation);
        }
    }
}

pub(crate) fn judge_stable(facts: &Facts<'_>, tallies: &mut Tallies) {
    let run = facts.run;
    for (partition, view) in run.read_back.committed.iter().filter(|_| facts.must_end()) {
        let tally = tallies.of(Check::Stable);
        tally.judged += 1;
        let records = run.read_back.partitions.get(partition).and_then(|all| all.records.last());
        if let Some((last, _)) = records.filter(|(last, _)| *last >= view.end) {
            tally.breach(|| {
                Violation::new("a transaction hangs: the last stable offset stays behind")
                    .with_place("stable below", (partition, view.end))
                    .with_place("last record", (partition, *last))
            });
        }
    }
}

fn records(transaction: &Transaction, seen: Seen<'_>) -> Option<Violation> {
    // The wrong step is the read: a transaction may abort.
    let (shown, shown_ns) = seen.shown.unzip();
    let when_shown = |violation: Violation| Some(Violation { at_ns: shown_ns.flatten(), ..violation });
    match (shown, seen.hidden) {
        (Some(shown), Some(hidden)) if shown == hidden => when_shown(
            Violation::new("a record of a transaction was visible, and is hidden in the end")
                .with_place("record", shown),
        ),
        (Some(shown), Some(hidden)) => Some(
            Violation::new("a transaction is torn: only a part of it is visible")
                .with_place("visible", shown)
                .with_place("hidden", hidden),
        ),
        (Some(shown), None) if transaction.asked_ns.is_none() => {
            when_shown(Violation::new("an aborted transaction is visible").with_place("visible", shown))
        }
        (None, Some(hidden)) if transaction.committed_ns.is_some() => {
            Some(Violation::new("a committed transaction is lost").with_place("hidden", hidden))
        }
        _ => None,
    }
}

/// The offset of the later record counts, whenever the transaction ends.
fn offset(facts: &Facts<'_>, transaction: &Transaction, is_committed: bool) -> Option<Violation> {
    let history = &facts.run.history;
    let bookmark = transaction.bookmark.as_ref()?;
    let found = bookmark.found?;
    let is_deleted = history.partitions.iter().zip(&history.gone).any(|(it, gone)| *gone && *it == bookmark.partition);
    let may_have_expired = facts.run.setup.clocks_lie && found.is_none();
    let right = bookmark.overwritten.or(is_committed.then_some(bookmark.written));
    let shown = |offset: Option<Offset>| offset.map_or("none".to_owned(), |offset| offset.to_string());
    (found != right && !is_deleted && !may_have_expired).then(|| {
        Violation::new("a group has the wrong offset after a transaction")
            .with(
                "written",
                format!(
                    "{} in the transaction, then {} by a plain commit",
                    bookmark.written,
                    shown(bookmark.overwritten)
                ),
            )
            .with("found", format!("{} instead of {}", shown(found), shown(right)))
    })
}

/// `next` is the first producer with a later epoch.
fn fence(
    facts: &Facts<'_>,
    transaction: &Transaction,
    is_committed: Option<bool>,
    next: Option<&Takeover>,
) -> Option<Violation> {
    if transaction.has_own_epoch && transaction.shares_epoch {
        return Some(Violation::new("the end of a transaction gave its producer no new epoch"));
    }
    let next = next?;
    let mut sends = transaction.sends.iter().map(|id| &facts.run.history.sends[*id as usize]);
    let late = sends.find_map(|send| match send.outcome {
        SendOutcome::Ok(offset) if send.sent_ns > next.at_ns => Some((&send.partition, offset)),
        _ => None,
    });
    // In version 1 a former coordinator can confirm a record, because it writes nothing for that.
    let violation = match late.filter(|_| transaction.has_own_epoch) {
        Some(place) => Violation::new("a leader took a record of a fenced producer").with_place("record", place),
        None if is_committed? && transaction.asked_ns? > next.at_ns && !transaction.shares_epoch => {
            Violation::new("a fenced producer committed")
        }
        None => return None,
    };
    Some(violation.with("fenced", format!("by epoch {} at {}", next.producer.1, Seconds(next.at_ns))))
}
