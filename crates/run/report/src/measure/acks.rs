//! Counts how many acknowledged records are still in the logs at the end of a run.
//!
//! Kafka makes no guarantee about records with acks=0 or acks=1, so no check fails if they are lost. The report still
//! shows how many were lost.

use collections::SortedMap;
use history::{History, ReadBack, SendOutcome, SendRef};

use crate::measure::Logs;
use crate::measure::circumstances::AcksRow;

/// A row for each load with acks=0 or acks=1, in the order of the scenario file.
pub fn count(history: &History, read_back: &ReadBack, logs: &Logs) -> Vec<AcksRow> {
    count_by_load(history, read_back, logs, &|send| send.acks != -1)
}

/// A row for each load, with any `acks` setting, and one for the lost records of each internal topic.
pub(crate) fn count_all(history: &History, read_back: &ReadBack, logs: &Logs) -> Vec<AcksRow> {
    let mut rows = count_by_load(history, read_back, logs, &|_| true);
    for (topic, lost) in &logs.lost_internal {
        rows.push(AcksRow { load: topic.clone(), acks: -1, acked: *lost, ..AcksRow::default() });
    }
    rows
}

fn count_by_load(
    history: &History,
    read_back: &ReadBack,
    logs: &Logs,
    include: &dyn Fn(SendRef<'_>) -> bool,
) -> Vec<AcksRow> {
    if !history.sends.iter().any(include) {
        return Vec::new();
    }

    let mut there = vec![false; history.sends.len()];
    for (_, value) in read_back.partitions.values().flat_map(|read| &read.records) {
        if let Some(send) = history.index_of(*value) {
            there[send] = true;
        }
    }

    let mut rows: SortedMap<u16, AcksRow> = SortedMap::new();
    for ((send, there), offset) in history.sends.iter().zip(there).zip(logs.offsets(history)) {
        if !include(send) || !matches!(send.outcome, SendOutcome::Ok(_)) {
            continue;
        }
        let row = rows.entry(send.load).or_insert_with(|| AcksRow {
            load: history.loads[usize::from(send.load)].name.clone(),
            acks: send.acks,
            ..AcksRow::default()
        });
        row.acked += 1;

        // A stuck partition may still hold the record above its high watermark, where the read-back cannot see it.
        let may_await_commit = send.acks != -1 && logs.stuck.contains(send.partition);
        match read_back.partitions.get(send.partition) {
            _ if there => row.there += 1,
            None if logs.was_lost_before_removal(send) => {}
            // Without its offset, nothing shows whether the key's remaining record is an older or a newer one.
            Some(_) if logs.is_compacted_away(send) && send.acks == 0 => row.unread += 1,
            Some(_) if logs.is_compacted_away(send) => row.deleted += 1,
            Some(read) if offset.is_some_and(|offset| logs.is_deleted(send, offset, read.start)) => row.deleted += 1,
            Some(read) if may_await_commit && offset.is_some_and(|offset| offset >= read.end) => row.unread += 1,
            // The partition was read to its end without the record, so the record is lost.
            Some(read) if read.incomplete.is_none() => {}
            _ => row.unread += 1,
        }
    }
    rows.into_values().collect()
}

#[cfg(test)]
mod tests {
    use std::borrow::Cow;

    use history::{Deletion, PartitionRead, Run, Value, sample};
    use protocol::Offset;

    use super::*;
    use crate::measure::synthetic::TIMED_OUT;

    /// The history of the first `count` sends with this `acks` setting. They alternate between two partitions.
    fn history_with(count: usize, acks: i16) -> History {
        let mut history = crate::measure::tests::history(0..0);
        history.sends.edit(|sends| sends.truncate(count));
        history.sends.change_all(|send| send.acks = acks);
        history
    }

    #[test]
    fn each_acknowledged_record_is_found_lost_deleted_or_unread() {
        let mut history = history_with(8, 1);
        history.sends.change(7, |send| send.outcome = TIMED_OUT);
        let mut read_back = ReadBack::default();
        // Sends 0, 2, 4 and 6 have the offsets 0 to 3 in partition 0. Send 0 is below the log start offset, and send 4
        // is lost. Partition 1, with sends 1, 3 and 5, was not read back.
        let records = vec![(Offset(1), Value::Of(2)), (Offset(3), Value::Of(6))];
        let read = PartitionRead { records, ..PartitionRead::new(Offset(1), Offset(4)) };
        read_back.partitions.insert(history.partitions[0].clone(), read);
        let rows = count(&history, &read_back, &Logs::of(&history, &read_back));
        assert_eq!(rows.len(), 1);
        let AcksRow { acked, there, unread, deleted, .. } = rows[0];
        assert_eq!((acked, there, unread, deleted, rows[0].gone()), (7, 2, 3, 1, 1));

        history.sends.change_all(|send| send.acks = -1);
        assert!(count(&history, &read_back, &Logs::of(&history, &read_back)).is_empty());
    }

    /// Counts the lost records of a run whose only record is sent at time 10. The log start offset passes it at 30.
    fn lost_records(deletion_answered_ns: u64, election_ns: Option<u64>, final_start: i64) -> u64 {
        let mut history = sample::history();
        history.sends.push(history::Send { sent_ns: 10, ..sample::send(0, 1, SendOutcome::Ok(Offset(0))) });
        let answered_ns = Some(deletion_answered_ns);
        history.deletions.push(Deletion { partition: sample::orders(), below: Offset(1), answered_ns });
        let mut run = Run { history: Cow::Owned(history), ..Run::default() };
        let read = PartitionRead::new(Offset(final_start), Offset(final_start));
        run.read_back.to_mut().partitions.insert(sample::orders(), read);

        let mut logs = Logs::of(&run.history, &run.read_back);
        logs.removed[0].start.raise(30, Offset(1));
        if let Some(at_ns) = election_ns {
            logs.removed[0].lost.add(11, Offset(0), Offset(0), at_ns);
        }
        logs.explain_missing_records(&run);
        count(&run.history, &run.read_back, &logs)[0].gone()
    }

    #[test]
    fn a_missing_record_is_lost_unless_delete_records_removed_it_first() {
        assert_eq!(lost_records(9, None, 1), 1, "the deletion had ended before the record was sent");
        for final_start in [0, 1] {
            assert_eq!(lost_records(30, None, final_start), 0);
            assert_eq!(lost_records(30, Some(30), final_start), 0);
            assert_eq!(lost_records(30, Some(29), final_start), 1, "an election had lost the record before");
        }
    }

    /// Counts the records of a run that sends three with the keys 7, 7 and 8. `final_log` has the end of the final
    /// read-back and the offsets that it finds, and is `None` if the topic was deleted after an election lost offset 2.
    fn count_compacted(acks: i16, final_log: Option<(i64, &[i64])>) -> AcksRow {
        let mut run = Run { ended_ns: 2_000, ..Run::default() };
        run.setup.compacted.insert("orders".to_owned(), 10_000);
        *run.history.to_mut() = sample::history();
        for (id, key) in [(0, 7), (1, 7), (2, 8)] {
            let offset = if acks == 0 { Offset::NONE } else { Offset(id) };
            let send = sample::send(id.cast_unsigned(), acks, SendOutcome::Ok(offset));
            run.history.to_mut().sends.push(history::Send { key: Some(key), ..send });
        }
        if let Some((end, offsets)) = final_log {
            let records = offsets.iter().map(|offset| (Offset(*offset), Value::Of(offset.cast_unsigned()))).collect();
            let read = PartitionRead { records, ..PartitionRead::new(Offset(0), Offset(end)) };
            run.read_back.to_mut().partitions.insert(sample::orders(), read);
        }

        let mut logs = Logs::of(&run.history, &run.read_back);
        if final_log.is_none() {
            run.log_facts.to_mut().are_complete = true;
            logs.removed[0].lost.add(run.history.sends.at(2).done_ns, Offset(2), Offset(2), 1_500);
            logs.removed[0].deleted_ns = Some(1_800);
        }
        logs.explain_missing_records(&run);
        count_all(&run.history, &run.read_back, &logs).remove(0)
    }

    #[test]
    fn a_record_of_a_compacted_topic_is_lost_unless_a_newer_one_with_its_key_remains() {
        assert_eq!(count_compacted(-1, Some((3, &[1, 2]))).gone(), 0);
        assert_eq!(count_compacted(-1, Some((3, &[0, 2]))).gone(), 1, "only the older record of the key remains");
        assert_eq!(count_compacted(-1, Some((2, &[1]))).gone(), 1, "the log has lost its tail");
        assert_eq!(count_compacted(-1, Some((0, &[]))).gone(), 3);

        let without_offsets = count_compacted(0, Some((2, &[1])));
        assert_eq!((without_offsets.unread, without_offsets.gone()), (1, 1));
    }

    #[test]
    fn deleting_a_topic_does_not_hide_what_an_election_had_lost() {
        let row = count_compacted(-1, None);
        assert_eq!((row.unread, row.gone()), (2, 1));
    }

    #[test]
    fn records_above_the_high_watermark_of_a_stuck_partition_are_unread() {
        let history = history_with(1, 1);
        let mut read_back = ReadBack::default();
        read_back.partitions.insert(history.partitions[0].clone(), PartitionRead::new(Offset(0), Offset(0)));
        let mut logs = Logs::of(&history, &read_back);
        assert_eq!(count(&history, &read_back, &logs)[0].gone(), 1);

        logs.stuck.insert(history.partitions[0].clone());
        let rows = count(&history, &read_back, &logs);
        assert_eq!((rows[0].gone(), rows[0].unread), (0, 1));
    }

    #[test]
    fn acks_0_records_count_as_deleted_only_up_to_the_number_of_deleted_offsets() {
        let mut history = history_with(8, 0);
        history.reads.edit(Vec::clear);
        history.sends.change_all(|send| send.outcome = SendOutcome::Ok(Offset::NONE));
        // Each partition was sent four records. Partition 0 has deleted four offsets, and partition 1 only three.
        let mut read_back = ReadBack::default();
        read_back.partitions.insert(history.partitions[0].clone(), PartitionRead::new(Offset(4), Offset(4)));
        read_back.partitions.insert(history.partitions[1].clone(), PartitionRead::new(Offset(3), Offset(3)));
        let rows = count(&history, &read_back, &Logs::of(&history, &read_back));
        assert_eq!((rows[0].deleted, rows[0].gone()), (7, 1));
    }
}
