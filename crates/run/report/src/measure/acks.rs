//! Counts how many acknowledged records are there at the end.
//!
//! Kafka makes no guarantee about records with acks=0 or acks=1, so no check evaluates them. But their sender wants to
//! know.

use audit::RunEnd;
use collections::SortedMap;
use history::{History, ReadBack, SendOutcome, SendRef, Setup, Value};

use crate::measure::Logs;
use crate::measure::circumstances::AcksRow;

/// A row for each load with acks=0 or acks=1, in order of the file.
pub fn count(history: &History, back: &ReadBack, logs: &Logs) -> Vec<AcksRow> {
    rows(history, back, logs, &|send| send.acks != -1)
}

/// How many acknowledged records are gone, with any acks. Compacted topics are left out.
pub fn lost(end: &RunEnd, logs: &Logs) -> u64 {
    without_compaction(&end.setup, &end.history, &end.read_back, logs).iter().map(AcksRow::gone).sum()
}

/// A row for each load, with any acks, whose topic is not compacted.
pub(crate) fn without_compaction(setup: &Setup, history: &History, back: &ReadBack, logs: &Logs) -> Vec<AcksRow> {
    let counts = |send: SendRef<'_>| !setup.compacted.contains_key(send.partition.topic.as_str());
    rows(history, back, logs, &counts)
}

fn rows(history: &History, back: &ReadBack, logs: &Logs, counts: &dyn Fn(SendRef<'_>) -> bool) -> Vec<AcksRow> {
    if !history.sends.iter().any(counts) {
        return Vec::new();
    }
    let mut there = vec![false; history.sends.len()];
    for (_, value) in back.partitions.values().flat_map(|read| &read.records) {
        if let Value::Of(id) = value
            && let Some(place) = usize::try_from(*id).ok().and_then(|id| there.get_mut(id))
        {
            *place = true;
        }
    }
    let mut rows: SortedMap<u16, AcksRow> = SortedMap::new();
    for ((send, there), offset) in history.sends.iter().zip(there).zip(logs.offsets(history)) {
        if !counts(send) || !matches!(send.outcome, SendOutcome::Ok(_)) {
            continue;
        }
        let row = rows.entry(send.load).or_insert_with(|| AcksRow {
            load: history.loads[usize::from(send.load)].name.clone(),
            acks: send.acks,
            acked: 0,
            there: 0,
            unread: 0,
            deleted: 0,
        });
        row.acked += 1;
        let may_await_commit = send.acks != -1 && logs.stuck.contains(send.partition);
        match back.partitions.get(send.partition) {
            _ if there => row.there += 1,
            Some(read) if offset.is_some_and(|offset| logs.is_deleted(send, offset, read.start)) => row.deleted += 1,
            Some(read) if may_await_commit && offset.is_some_and(|offset| offset >= read.end) => row.unread += 1,
            Some(read) if read.incomplete.is_none() => {}
            _ => row.unread += 1,
        }
    }
    rows.into_values().collect()
}

#[cfg(test)]
mod tests {
    use std::borrow::Cow;

    use history::{Deletion, PartitionRead, Run, sample};
    use protocol::Offset;

    use super::*;

    #[test]
    fn each_record_is_there_lost_deleted_or_unread() {
        let mut history = crate::measure::tests::history(0..0);
        history.sends.edit(|sends| sends.truncate(8));
        history.sends.change_all(|send| {
            send.acks = 1;
        });
        history.sends.change(7, |send| send.outcome = SendOutcome::Failed(7));
        let mut back = ReadBack::default();
        // Sends 0, 2, 4 and 6 have offsets 0 to 3. The first is below the log's start, the third is lost.
        let records = vec![(Offset(1), Value::Of(2)), (Offset(3), Value::Of(6))];
        let whole = PartitionRead { records, ..PartitionRead::new(Offset(1), Offset(4)) };
        back.partitions.insert(history.partitions[0].clone(), whole);
        let rows = count(&history, &back, &Logs::of(&history, &back));
        assert_eq!(rows.len(), 1);
        let AcksRow { acked, there, unread, deleted, .. } = rows[0];
        assert_eq!((acked, there, unread, deleted, rows[0].gone()), (7, 2, 3, 1, 1));
        history.sends.change_all(|send| {
            send.acks = -1;
        });
        assert!(count(&history, &back, &Logs::of(&history, &back)).is_empty());
    }

    /// The lost records of a run whose only record is sent at 10, and is below the log's start at 30.
    fn lost_records(deletion_answered_ns: u64, election_ns: Option<u64>, final_start: i64) -> u64 {
        let mut history = sample::history();
        history.sends.push(history::Send { sent_ns: 10, ..sample::send(0, 1, SendOutcome::Ok(Offset(0))) });
        let answered_ns = Some(deletion_answered_ns);
        history.deletions.push(Deletion { partition: sample::orders(), below: Offset(1), answered_ns });
        let mut run = Run::default();
        run.history = Cow::Owned(history);
        let read = PartitionRead::new(Offset(final_start), Offset(final_start));
        run.read_back.to_mut().partitions.insert(sample::orders(), read);

        let mut logs = Logs::of(&run.history, &run.read_back);
        logs.removed[0].start.raise(30, Offset(1));
        if let Some(at_ns) = election_ns {
            logs.removed[0].lost.add(11, Offset(0), Offset(0), at_ns);
        }
        logs.find_lost_below_start(&run);
        count(&run.history, &run.read_back, &logs)[0].gone()
    }

    #[test]
    fn a_missing_record_is_lost_unless_a_deletion_took_it_first() {
        assert_eq!(lost_records(9, None, 1), 1, "the deletion had ended before the record was sent");
        for final_start in [0, 1] {
            assert_eq!(lost_records(30, None, final_start), 0);
            assert_eq!(lost_records(30, Some(30), final_start), 0);
            assert_eq!(lost_records(30, Some(29), final_start), 1, "an election had lost the record before");
        }
    }

    #[test]
    fn records_above_the_high_watermark_of_a_stuck_partition_are_unread() {
        let mut history = crate::measure::tests::history(0..0);
        history.sends.edit(|sends| sends.truncate(1));
        history.sends.change(0, |send| send.acks = 1);
        let mut back = ReadBack::default();
        back.partitions.insert(history.partitions[0].clone(), PartitionRead::new(Offset(0), Offset(0)));
        let mut logs = Logs::of(&history, &back);
        assert_eq!(count(&history, &back, &logs)[0].gone(), 1);

        logs.stuck.insert(history.partitions[0].clone());
        let rows = count(&history, &back, &logs);
        assert_eq!((rows[0].gone(), rows[0].unread), (0, 1));
    }

    #[test]
    fn no_more_records_with_acks_0_are_deleted_than_the_log_had_offsets() {
        let mut history = crate::measure::tests::history(0..0);
        history.sends.edit(|sends| sends.truncate(8));
        history.reads.edit(Vec::clear);
        history.sends.change_all(|send| {
            send.acks = 0;
            send.outcome = SendOutcome::Ok(Offset::NONE);
        });
        // Each partition was sent four records.
        let mut back = ReadBack::default();
        back.partitions.insert(history.partitions[0].clone(), PartitionRead::new(Offset(4), Offset(4)));
        back.partitions.insert(history.partitions[1].clone(), PartitionRead::new(Offset(3), Offset(3)));
        let rows = count(&history, &back, &Logs::of(&history, &back));
        assert_eq!((rows[0].deleted, rows[0].gone()), (7, 1));
    }
}
