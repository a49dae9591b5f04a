//! C-READ-HW: a record that a consumer has read is still there at the end.

use history::{Run, Seconds, grouped};

use crate::judgement::{Judgement, Violation};
use crate::lost::legally_lost;
use crate::tally::Tally;

/// Checks that every record that a consumer has read is in the log at the end, unless the log starts behind it or is
/// compacted. Reads during the read-back do not count: a request that was given up may still arrive behind it. (C-OFF
/// judges whether it is the same record.)
pub fn judge(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    let history = &run.history;
    let finals = history.partitions.iter().map(|partition| run.read_back.partitions.get(partition));
    let finals: Vec<_> = finals.map(|read| read.filter(|read| read.incomplete.is_none())).collect();
    let read_back_ns = run.read_back.began_ns.unwrap_or(u64::MAX);
    for read in history.reads.iter().filter(|read| read.at_ns <= read_back_ns) {
        let Some(last) = finals[read.partition as usize] else { continue };
        let end = last.end;
        tally.judged += 1;
        let partition = history.partition_of(read);
        let is_gone = read.offset >= end || last.lacks(read.offset) && run.setup.compacted(partition).is_none();
        if is_gone && !legally_lost(run, partition, read.offset, history.sent_ns(read.value)) {
            tally.breach(|| {
                let client = history.client(read.load, read.client);
                let mut violation = Violation::new("a record that a consumer has read is gone")
                    .with("record", format!("{partition} offset {}", grouped(read.offset.0)))
                    .with("read", format!("by {client} at {}", Seconds(read.at_ns)))
                    .with("missing", format!("from the final read-back, which ends at {}", grouped(end.0)));
                violation.partition = Some(partition.clone());
                violation.at_ns = Some(read.at_ns);
                violation
            });
        }
    }
    tally.verdict("no consumer got a record")
}
