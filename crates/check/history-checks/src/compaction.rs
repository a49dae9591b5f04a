//! Checks which records a compacted log keeps.
//!
//! - `compaction-keeps-last` (C-CMP-KEY): the log has the latest record of each key.
//! - `tombstones` (C-CMP-TOMB): a tombstone stays for `delete.retention.ms`, and the old value of a deleted key does
//!   not reappear.
//!
//! In Kafka, an old value does reappear on a replica that fetches the tombstone's offset only after the leader has
//! removed the tombstone. That is a known bug, and it is a violation on every broker.

use collections::SortedMap;
use history::{Run, Seconds, Value};
use protocol::run_time::Time;
use protocol::{Offset, TopicPartition};

use crate::age::{ExpiryReason, WRONG_CLOCK};
use crate::compaction_model::{CompactionModel, REPLACED_BY_PROGRAM};
use crate::judgement::{Judgement, Violation};
use crate::rule::rules;
use crate::tally::Tally;

rules! {
    TOMBSTONE_REMOVED_EARLY = "tombstones/gone-early", "a tombstone was removed before delete.retention.ms had passed",
        tags: [Critical, DataLoss];
    LAST_RECORD_GONE = "compaction-keeps-last/last-record-gone",
        "the latest record for a key is missing from a compacted topic", tags: [ClientHarm, DataLoss];
    OLD_VALUE_BACK = "tombstones/old-value-back", "an old value of a deleted key reappeared",
        tags: [ClientHarm, DataLoss];
}

/// Why `compaction-keeps-last` had nothing to check.
pub const NO_KEY: &str = "no record with a key was acknowledged in a compacted topic";
/// Why `tombstones` had nothing to check.
pub const NO_TOMBSTONE: &str = "no tombstone was acknowledged as the last record of its key";

/// Runs `compaction-keeps-last` on the read-back.
pub(crate) fn keeps_last(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    CompactionChecks::new(run, tally, &mut Tally::default()).check_read_back();
    tally.take_judgement(NO_KEY)
}

/// Runs `tombstones` on the read-back.
pub(crate) fn tombstones(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    CompactionChecks::new(run, &mut Tally::default(), tally).check_read_back();
    tally.take_judgement(NO_TOMBSTONE)
}

/// The content of a compacted log, as a consumer read it or as a replica's disk has it.
pub struct CompactedLog<'a> {
    pub partition: &'a TopicPartition,
    /// Where the content came from, such as "the final read-back". Violations print this text.
    pub source: String,
    pub start: Offset,
    /// The id of the send that wrote the record at each offset.
    pub records: SortedMap<Offset, u64>,
}

/// Runs both compaction checks on one log after another, and adds the results to a tally for each check.
pub struct CompactionChecks<'a> {
    run: &'a Run<'a>,
    compaction_model: CompactionModel<'a>,
    keeps_last: &'a mut Tally,
    tombstones: &'a mut Tally,
}

impl<'a> CompactionChecks<'a> {
    pub fn new(run: &'a Run<'a>, keeps_last: &'a mut Tally, tombstones: &'a mut Tally) -> Self {
        Self { run, compaction_model: CompactionModel::new(run), keeps_last, tombstones }
    }

    /// Checks every compacted partition that was read back completely.
    pub fn check_read_back(&mut self) {
        let run = self.run;
        for (partition, log) in &run.read_back.partitions {
            if run.setup.compacted(partition).is_none() || log.incomplete.is_some() {
                continue;
            }
            let sends = log.records.iter().filter_map(|(offset, value)| match value {
                Value::Of(send) => Some((*offset, *send)),
                Value::Foreign => None,
            });
            let source = "the final read-back".to_owned();
            let records = sends.collect();
            self.check_log(&CompactedLog { partition, source, start: log.start, records });
        }
    }

    /// Checks that a log has the latest acknowledged record of each key, or a later record of that key.
    pub fn check_log(&mut self, log: &CompactedLog<'_>) {
        let run = self.run;
        let compaction_model = &self.compaction_model;
        let partition = log.partition;
        let key_of = |send: u64| run.history.send_of(Value::Of(send))?.key;
        let newest_stored: SortedMap<u64, (Offset, u64)> =
            log.records.iter().filter_map(|(offset, send)| Some((key_of(*send)?, (*offset, *send)))).collect();

        for (key, (offset, send)) in compaction_model.latest_per_key(partition) {
            if offset < log.start {
                continue;
            }
            let tally = if send.is_tombstone { &mut *self.tombstones } else { &mut *self.keeps_last };
            tally.checked += 1;
            let stored = newest_stored.get(&key).copied();
            if stored.is_some_and(|(stored_offset, _)| stored_offset >= offset) {
                continue;
            }

            // The latest record of the key is missing. That is correct only if a tombstone has deleted the key and then
            // expired itself, and in that case no older value may be left.
            let replaced = compaction_model
                .may_be_replaced_by_program(partition, offset, send.sent_ns)
                .then_some(REPLACED_BY_PROGRAM);
            let exemption = compaction_model.loss_exemption(send, offset).or(replaced);
            let rule = match compaction_model.tombstone_expiry(send, offset, Time(run.ended_ns)) {
                None if send.is_tombstone => TOMBSTONE_REMOVED_EARLY,
                None => LAST_RECORD_GONE,
                Some(_) if stored.is_some() && send.is_tombstone => OLD_VALUE_BACK,
                Some(ExpiryReason::ByAge) => continue,
                Some(ExpiryReason::ByWrongClock) => {
                    tally.exempt_checked(WRONG_CLOCK);
                    continue;
                }
            };

            tally.violation_unless(exemption, || {
                let age = Seconds(run.ended_ns.saturating_sub(send.sent_ns));
                let stored_text = stored.map_or_else(
                    || "no record for the key".to_owned(),
                    |(stored_offset, stored_send)| {
                        format!("only {} at offset {}", run.show(Value::Of(stored_send)), stored_offset.0)
                    },
                );
                let mut violation = Violation::of(rule)
                    .about_offsets([offset])
                    .about_offsets(stored.map(|(stored_offset, _)| stored_offset))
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
                    .with("held", format!("by {}: {stored_text}", log.source));
                violation.partition = Some(partition.clone());
                violation.at_ns = Some(send.done_ns);
                violation
            });
        }
    }
}
