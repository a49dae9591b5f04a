//! C-CMP-KEY and C-CMP-TOMB: what a compacted log keeps.
//!
//! C-CMP-KEY: the last record of each key is there. C-CMP-TOMB: a tombstone stays for `delete.retention.ms`, and a key
//! that it has deleted does not get its old value back.
//!
//! Kafka violates the last guarantee for a replica that fetches the offset of a tombstone only after its time. A
//! history does not say when replicas fetched, so that guarantee is checked only with the events of the nodes.

use collections::SortedMap;
use history::{Run, Seconds, SendRef, Value};
use protocol::run_time::Time;
use protocol::{Offset, TopicPartition};

use crate::age::{ExpiryReason, WRONG_CLOCK};
use crate::judgement::{Judgement, Violation};
use crate::keyed::{Keyed, REPLACED_BY_PROGRAM};
use crate::reason::reasons;
use crate::rule::rules;
use crate::tally::Tally;

rules! {
    GONE_EARLY = "tombstones/gone-early", "a tombstone was removed before delete.retention.ms had passed",
        tags: [Critical, DataLoss];
    LAST_RECORD_GONE = "compaction-keeps-last/last-record-gone",
        "the latest record for a key is missing from a compacted topic", tags: [ClientHarm, DataLoss];
    OLD_VALUE_BACK = "tombstones/old-value-back", "an old value of a deleted key reappeared",
        tags: [ClientHarm, DataLoss];
}

reasons! {
    /// Used by `tombstones`. Covers the old value of one deleted key. It must be in the log of that replica, or that
    /// replica must have led since. Tested by `abort_outlives_marker`.
    MISSED: Exemption = "tombstone-missed-by-replica",
        "a replica fetched the tombstone's offset only after delete.retention.ms had passed";
}

pub const NO_KEY: &str = "no record with a key was acknowledged in a compacted topic";
pub const NO_TOMBSTONE: &str = "no tombstone was acknowledged as the last record of its key";

pub(crate) fn keeps_last(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    Judge::new(run, tally, &mut Tally::default(), &|_, _| true).read_back();
    tally.verdict(NO_KEY)
}

pub(crate) fn tombstones(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    Judge::new(run, &mut Tally::default(), tally, &|_, _| true).read_back();
    tally.verdict(NO_TOMBSTONE)
}

/// A log as clients or a disk show it.
pub struct View<'a> {
    pub partition: &'a TopicPartition,
    pub whose: String,
    pub start: Offset,
    pub end: Offset,
    /// The send of each record.
    pub records: SortedMap<Offset, u64>,
}

/// Whether a replica may have got no tombstone at this offset, because its time was over.
pub type MayHaveMissed<'a> = &'a dyn Fn(SendRef<'_>, Offset) -> bool;

/// Checks both guarantees in logs.
pub struct Judge<'a> {
    run: &'a Run<'a>,
    keyed: Keyed<'a>,
    keeps_last: &'a mut Tally,
    tombstones: &'a mut Tally,
    may_have_missed: MayHaveMissed<'a>,
}

impl<'a> Judge<'a> {
    pub fn new(
        run: &'a Run<'a>,
        keeps_last: &'a mut Tally,
        tombstones: &'a mut Tally,
        may_have_missed: MayHaveMissed<'a>,
    ) -> Self {
        Self { run, keyed: Keyed::new(run), keeps_last, tombstones, may_have_missed }
    }

    pub fn read_back(&mut self) {
        let run = self.run;
        for (partition, read) in &run.read_back.partitions {
            if run.setup.compacted(partition).is_none() || read.incomplete.is_some() {
                continue;
            }
            let sends = read.records.iter().filter_map(|(offset, value)| match value {
                Value::Of(send) => Some((*offset, *send)),
                Value::Foreign => None,
            });
            let whose = "the final read-back".to_owned();
            let records = sends.collect();
            self.view(&View { partition, whose, start: read.start, end: read.end, records });
        }
    }

    pub fn view(&mut self, view: &View<'_>) {
        let run = self.run;
        let keyed = &self.keyed;
        let partition = view.partition;
        let key_of = |send: u64| run.history.send_of(Value::Of(send))?.key;
        let newest: SortedMap<u64, (Offset, u64)> =
            view.records.iter().filter_map(|(offset, send)| Some((key_of(*send)?, (*offset, *send)))).collect();
        for (key, (offset, send)) in keyed.last(partition) {
            if offset < view.start || offset >= view.end {
                continue;
            }
            let tally = if send.is_tombstone { &mut *self.tombstones } else { &mut *self.keeps_last };
            tally.judged += 1;
            let there = newest.get(&key).copied();
            if there.is_some_and(|(at, _)| at >= offset) {
                continue;
            }
            let replaced =
                keyed.may_be_replaced_by_program(partition, offset, send.sent_ns).then_some(REPLACED_BY_PROGRAM);
            let lost = keyed.lost(send, offset).or(replaced);
            let (rule, exemption) = match keyed.deleted(send, offset, Time(run.ended_ns)) {
                None if send.is_tombstone => (GONE_EARLY, lost),
                None => (LAST_RECORD_GONE, lost),
                Some(_) if there.is_some() && send.is_tombstone => {
                    let missed = (self.may_have_missed)(send, offset).then_some(MISSED);
                    (OLD_VALUE_BACK, lost.or(missed))
                }
                Some(ExpiryReason::ByAge) => continue,
                Some(ExpiryReason::ByWrongClock) => {
                    tally.exempt_checked(WRONG_CLOCK);
                    continue;
                }
            };
            tally.violation_unless(exemption, || {
                let age = Seconds(run.ended_ns.saturating_sub(send.sent_ns));
                let older = there.map_or_else(
                    || "no record for the key".to_owned(),
                    |(at, other)| format!("only {} at offset {}", run.show(Value::Of(other)), at.0),
                );
                let mut violation = Violation::of(rule)
                    .about_offsets([offset])
                    .about_offsets(there.map(|(at, _)| at))
                    .with(
                        "record",
                        format!(
                            "{partition} offset {}, {}, {}",
                            offset.0,
                            run.show_key(key),
                            run.show(Value::Of(send.id))
                        ),
                    )
                    .with("age", format!("{age} at the end"))
                    .with("held", format!("by {}: {older}", view.whose));
                violation.partition = Some(partition.clone());
                violation.at_ns = Some(send.done_ns);
                violation
            });
        }
    }
}
