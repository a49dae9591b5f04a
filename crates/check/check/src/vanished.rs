//! C-READ-HW: a record that a consumer has read is still there at the end.

use history::{Read, Run, Seconds};

use crate::fate::{RecordOutcome, RecordOutcomes, TOPIC_DELETED, UNREAD, UNSEEN, is_beyond};
use crate::judgement::{Judgement, Violation};
use crate::keyed::{COMPACTED, REPLACED_BY_PROGRAM};
use crate::lost::taken;
use crate::reason::Reason;
use crate::rule::rules;
use crate::tally::Tally;

rules! {
    pub(crate) READ_RECORD_GONE = "reads-below-high-watermark/read-record-gone",
        "a record was lost after a consumer had read it", tags: [ClientHarm, DataLoss];
}

/// Checks that every record that a consumer has read is in the log at the end, or was there when the log's start passed
/// it. Reads during the read-back do not count: a request that was given up may still arrive behind it. (C-OFF checks
/// whether it is the same record.)
pub fn judge(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    let history = &run.history;
    let outcomes = RecordOutcomes::new(run);
    let keyed = &outcomes.keyed;
    let finals: Vec<_> = history.partitions.iter().map(|partition| run.read_back.partitions.get(partition)).collect();
    let read_back_ns = run.read_back.began_ns.unwrap_or(u64::MAX);
    for read in history.reads.iter().filter(|read| read.at_ns <= read_back_ns) {
        let index = read.partition as usize;
        let Some(last) = finals[index].filter(|last| !is_beyond(last, read.offset)) else {
            let is_deleted = finals[index].is_none() && history.gone.get(index) == Some(&true);
            tally.exempt(1, if is_deleted { TOPIC_DELETED } else { UNREAD });
            continue;
        };
        let end = last.end;
        tally.judged += 1;
        let partition = history.partition_of(read);
        if last.at(read.offset).or_else(|| run.log_facts.of(partition).deleted_at(read.offset)).is_none() {
            let exemption = taken(run, partition, read.offset..=read.offset, history.sent_ns(read.value))
                .or_else(|| {
                    (read.offset < end && keyed.may_be_gone_elsewhere(read.value, read.offset)).then_some(COMPACTED)
                })
                .or_else(|| {
                    let sent_ns = history.sent_ns(read.value);
                    keyed.may_be_replaced_by_program(partition, read.offset, sent_ns).then_some(REPLACED_BY_PROGRAM)
                })
                .or_else(|| if read.offset < last.start { why_deleted(run, &outcomes, read) } else { None });
            tally.violation_unless(exemption, || {
                let client = history.client(read.load, read.client);
                let mut violation = Violation::of(READ_RECORD_GONE)
                    .about_offsets([read.offset])
                    .about_times([read.at_ns])
                    .found_at_end()
                    .with("record", format!("{partition} offset {}", read.offset.0))
                    .with("read", format!("by {client} at {}", Seconds(read.at_ns)))
                    .with("missing", format!("from the final read-back, which ends at {}", end.0));
                violation.partition = Some(partition.clone());
                violation.at_ns = Some(read.at_ns);
                violation
            });
        }
    }
    tally.verdict("no consumer received a record")
}

/// Why the log's start may have passed a record that a consumer has read. `None` if the record was not due.
fn why_deleted(run: &Run<'_>, outcomes: &RecordOutcomes<'_>, read: Read) -> Option<Reason> {
    // Only the send tells the age of a record.
    let send = run.history.send_of(read.value).filter(|send| send.partition == run.history.partition_of(read));
    let Some(send) = send else { return Some(UNSEEN) };
    match outcomes.of_deleted(send, read.offset, true) {
        RecordOutcome::There => Some(UNSEEN),
        RecordOutcome::Exempted(why) => Some(why),
        RecordOutcome::DeletedEarly(_) | RecordOutcome::Gone(_) => None,
    }
}
