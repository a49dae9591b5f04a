//! Compares what consumers read with what producers sent: the checks `one-value-per-offset` (C-OFF),
//! `no-gap-no-step-back` (C-CONT) and `no-phantom` (C-PHANTOM).

use collections::SortedMap;
use history::topics::{name_of, named};
use history::{ACKS_ALL, ClientId, PartitionIndex, PartitionRead, Run, Seconds, SendOutcome, Value};
use protocol::run_time::Time;
use protocol::{Offset, TopicPartition};

use crate::compaction_model::{COMPACTED, CompactionModel};
use crate::data_loss::{PermittedLoss, TRANSACTIONAL_ID_LOST_DATA, losses_between};
use crate::false_duplicates;
use crate::judgement::{Judgement, Violation};
use crate::reason::reasons;
use crate::rule::Tag;
use crate::rule::rules;
use crate::tally::Tally;

rules! {
    TWO_RECORDS = "one-value-per-offset/two-records", "two different records were observed at the same offset",
        tags: [ClientHarm, DataLoss, Offsets];
    pub(crate) STEP_BACK = "no-gap-no-step-back/step-back", "a consumer's position moved backwards without a seek",
        tags: [ClientHarm, DataLoss];
    GAP = "no-gap-no-step-back/gap", "a consumer skipped offsets without a seek", tags: [ClientHarm, DataLoss];
    READ_BACK_STEP_BACK = "no-gap-no-step-back/read-back-step-back",
        "offsets went backwards when the log was read at the end of the run", tags: [ClientHarm, DataLoss];
    READ_BACK_GAP = "no-gap-no-step-back/read-back-gap",
        "offsets were missing when the log was read at the end of the run", tags: [ClientHarm, DataLoss];
    FORBIDDEN_RECORD = "no-phantom/forbidden-record",
        "a record was read that no producer could have written to that partition", tags: [ClientHarm, DataLoss];
}

reasons! {
    /// Used by `no-phantom`. Covers a record that no workload produced. At that offset, a leader must have written a
    /// batch that a [program](docs/guides/programs.md) had sent.
    SENT_BY_PROGRAM: ByDesign = "sent-by-program", "a program under test produced the record at this offset";
}

const NO_SIGHTINGS: &str = "nothing was acknowledged or read";

/// How a client learned that a record is at an offset: from a Produce response, from a Fetch response during the run,
/// or from the final read-back.
#[derive(Clone, Copy)]
enum Sighting {
    Acknowledged { at: Time },
    Read { at: Time },
    ReadBack,
}

impl Sighting {
    /// When a consumer fetched the record, if this sighting is a fetch during the run.
    const fn read_ns(self) -> Option<u64> {
        match self {
            Self::Read { at } => Some(at.0),
            Self::Acknowledged { .. } | Self::ReadBack => None,
        }
    }

    /// The time by which the record was at the offset. The read-back counts as later than everything else.
    const fn at(self) -> Time {
        match self {
            Self::Acknowledged { at } | Self::Read { at } => at,
            Self::ReadBack => Time::NEVER,
        }
    }

    fn describe(self) -> String {
        match self {
            Self::Acknowledged { .. } => "an acknowledgement".to_owned(),
            Self::Read { at } => format!("a read at {}", Seconds(at.0)),
            Self::ReadBack => "a read of the log".to_owned(),
        }
    }
}

/// The records that were found in the logs: in deleted segments, and in the read-back at both isolation levels.
fn records_in_logs<'a>(run: &'a Run<'_>) -> impl Iterator<Item = (&'a TopicPartition, &'a [(Offset, Value)])> {
    run.logs().chain(run.read_back.committed.iter().map(|(partition, read)| (partition, &read.records[..])))
}

/// Visits each partition and offset at which a record was acknowledged with acks=all, consumed, or found in the log.
fn visit_sightings<'a>(run: &'a Run<'_>, mut visit: impl FnMut(&'a TopicPartition, Offset, Value, Sighting)) {
    for send in run.history.sends.iter() {
        if let SendOutcome::Ok(offset) = send.outcome
            && offset >= Offset::ZERO
            && send.acks == ACKS_ALL
        {
            visit(send.partition, offset, Value::Of(send.id), Sighting::Acknowledged { at: Time(send.done_ns) });
        }
    }
    for read in run.history.reads.iter() {
        visit(run.history.partition_of(read), read.offset, read.value, Sighting::Read { at: Time(read.at_ns) });
    }
    for (partition, records) in records_in_logs(run) {
        for (offset, value) in records {
            visit(partition, *offset, *value, Sighting::ReadBack);
        }
    }
}

/// Checks that every client sees the same record at a given offset, for the whole run.
///
/// Acknowledgements with acks=1 are ignored, because they do not prove a commit: after a leader change another record
/// may get the same offset. The check `acks-one` verifies when that is allowed.
pub(crate) fn one_value_per_offset(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    // Sightings that match the final log also match each other. To save memory, the first pass only collects the
    // offsets at which some sighting differs from the log.
    let mut disputed: SortedMap<(Offset, &TopicPartition), Option<(Value, Sighting)>> = SortedMap::new();
    let mut cached_log: Option<(&TopicPartition, Option<&PartitionRead>)> = None;
    visit_sightings(run, |partition, offset, value, _| {
        tally.checked += 1;
        cached_log.take_if(|(cached_partition, _)| *cached_partition != partition);
        let (_, log) = cached_log.get_or_insert_with(|| (partition, run.read_back.partitions.get(partition)));
        let stored = log.and_then(|log| log.at(offset)).or_else(|| run.log_facts.of(partition).deleted_at(offset));
        if stored != Some(value) {
            disputed.insert((offset, partition), None);
        }
    });
    let false_duplicates = false_duplicates::find_false_duplicates(run);
    if disputed.is_empty() && false_duplicates.is_empty() {
        return tally.take_judgement(NO_SIGHTINGS);
    }

    // The second pass compares each sighting of a disputed offset with the first sighting of that offset.
    visit_sightings(run, |partition, offset, value, sighting| {
        if matches!((sighting, value), (Sighting::Acknowledged { .. }, Value::Of(id)) if false_duplicates.contains(&id))
        {
            return tally.exempt_checked(TRANSACTIONAL_ID_LOST_DATA);
        }
        let Some(first) = disputed.get_mut(&(offset, partition)) else { return };
        let first = first.get_or_insert((value, sighting));
        let (first_value, first_sighting) = *first;
        if first_value == value {
            return;
        }

        // Two records may share an offset if a permitted data loss removed one of them before both were seen.
        let both_seen_at = first_sighting.at().max(sighting.at());
        let loss_exemption = |value| {
            let mut losses = losses_between(run, partition, Time(run.history.sent_ns(value)), both_seen_at);
            losses.find(|loss| loss.offsets.contains(&offset)).map(|loss| loss.exemption)
        };
        // Later sightings are compared with the record that cannot have been lost.
        if loss_exemption(value).is_none() && loss_exemption(first_value).is_some() {
            *first = (value, sighting);
        }

        tally.violation_unless(loss_exemption(first_value).or_else(|| loss_exemption(value)), || {
            let mut violation = Violation::of(TWO_RECORDS)
                .about_offsets([offset])
                .about_times([first_sighting, sighting].into_iter().filter_map(Sighting::read_ns))
                .tagged(Tag::Offsets)
                .with("offset", format!("{partition} offset {}", offset.0))
                .with("first", format!("{} by {}", run.show(first_value), first_sighting.describe()))
                .with("then", format!("{} by {}", run.show(value), sighting.describe()));
            violation.partition = Some(partition.clone());
            violation
        });
    });
    tally.take_judgement(NO_SIGHTINGS)
}

/// Checks that a consumer receives every offset in order, unless it seeks. In a compacted topic the consumer may skip a
/// record if a later record with the same key may have replaced it by then.
pub(crate) fn no_gap_no_step_back(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    let compaction_model = CompactionModel::new(run);
    let mut positions: SortedMap<(ClientId, PartitionIndex), (Offset, Value)> = SortedMap::new();
    // A consumer has one position per topic name, even if the topic is deleted and recreated, and a broker with stale
    // metadata may still serve the deleted topic. So remember which incarnation of the topic each consumer read last.
    let mut last_incarnations: SortedMap<(ClientId, &str, i32), u32> = SortedMap::new();
    let reads = &run.history.reads;
    let follows_previous_read = |index: usize| {
        if !(1..reads.len()).contains(&index) {
            return false;
        }
        let previous = reads.at(index - 1);
        let read = reads.at(index);
        previous.reader() == read.reader() && previous.offset.plus(1) == read.offset && !run.seeks.contains(&index)
    };

    for (index, read) in reads.iter().enumerate() {
        let reader = read.reader();
        // In a sequence of consecutive offsets, only the position after the last one needs to be stored.
        if follows_previous_read(index) {
            tally.checked += 1;
            if !follows_previous_read(index + 1) {
                positions.insert(reader, (read.offset, read.value));
            }
            continue;
        }

        // After a seek, or in another incarnation of the topic, any offset is valid.
        let TopicPartition { topic, partition } = run.history.partition_of(read);
        let last_incarnation = last_incarnations.insert((read.client_id(), name_of(topic), *partition), read.partition);
        if last_incarnation != Some(read.partition) && positions.contains_key(&reader) {
            instrument::sometimes!("consumer_returned_to_topic");
        }
        if last_incarnation != Some(read.partition) || run.seeks.contains(&index) {
            positions.remove(&reader);
        }

        let Some((previous_offset, previous_value)) = positions.insert(reader, (read.offset, read.value)) else {
            continue;
        };
        tally.checked += 1;
        if read.offset == previous_offset.plus(1) {
            continue;
        }

        let partition = run.history.partition_of(read);
        // Markers and aborted records leave gaps in a transactional topic. The check `read-committed` examines those.
        if previous_offset < read.offset && run.setup.is_transacted(partition) {
            tally.checked -= 1;
            continue;
        }

        let read_at = Time(read.at_ns);
        let compacted =
            compaction_model.may_skip(partition, previous_offset, read.offset, read_at).then_some(COMPACTED);

        // After an election that lost records, a consumer may move back to the first lost offset, or skip lost offsets.
        // The election does not explain a gap below the first lost offset.
        let jump = previous_offset.min(read.offset)..=previous_offset.max(read.offset).plus(1);
        let explains_jump = |loss: &PermittedLoss| {
            let first_lost = loss.offsets.start;
            loss.overlaps(&jump)
                && (first_lost <= previous_offset.plus(1)
                    || compaction_model.may_skip(partition, previous_offset, first_lost, read_at))
        };
        let mut losses = losses_between(run, partition, Time(run.history.sent_ns(previous_value)), read_at);
        let exemption = compacted.or_else(|| losses.find(explains_jump).map(|loss| loss.exemption));
        tally.violation_unless(exemption, || {
            let rule = if read.offset <= previous_offset { STEP_BACK } else { GAP };
            let mut violation = Violation::of(rule)
                .about_gap(previous_offset.plus(1)..read.offset)
                .with("reader", run.history.client(read.load, read.client))
                .tagged(Tag::Offsets)
                .with("offsets", format!("{partition}: {} after {}", read.offset.0, previous_offset.0));
            violation.partition = Some(partition.clone());
            violation.at_ns = Some(read.at_ns);
            violation
        });
    }

    // The read-back is a consumer too. Its offsets may have gaps only in compacted and transactional topics.
    for (partition, read) in &run.read_back.partitions {
        let must_be_contiguous = run.setup.compacted(partition).is_none() && !run.setup.is_transacted(partition);
        tally.checked += if must_be_contiguous { read.records.len().saturating_sub(1) as u64 } else { 0 };
        check_read_back_offsets(partition, read, must_be_contiguous, tally);
    }
    for (partition, read) in &run.read_back.committed {
        check_read_back_offsets(partition, read, false, tally);
    }
    tally.take_judgement("no consumer read two records")
}

/// Checks that the offsets in the read-back of a partition increase. If the log `must_be_contiguous`, also checks that
/// no offset is missing between the log start offset and the log end offset.
fn check_read_back_offsets(
    partition: &TopicPartition,
    log: &PartitionRead,
    must_be_contiguous: bool,
    tally: &mut Tally,
) {
    let end = (must_be_contiguous && log.incomplete.is_none() && log.start <= log.end).then_some(log.end);
    let mut expected = log.start;
    for offset in log.records.iter().map(|(offset, _)| *offset).chain(end) {
        if offset < expected {
            tally.record_violation(|| Violation::of(READ_BACK_STEP_BACK).with_place("again", (partition, offset)));
        } else if offset > expected && must_be_contiguous {
            tally.record_violation(|| Violation::of(READ_BACK_GAP).with_place("missing", (partition, expected)));
        }
        expected = offset.plus(1);
    }
}

/// Checks that consumers read no record that was never sent, or whose send definitely failed.
pub(crate) fn no_phantom(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    let mut check_record = |partition: &TopicPartition, offset: Offset, value: Value, read_at: Option<Time>| {
        tally.checked += 1;
        let problem = match run.history.send_of(value) {
            None => Some("no workload produced this record".to_owned()),
            // Compare topic names, because the topic may have been recreated while the record was in flight.
            Some(send) if send.partition != partition && named(send.partition) != named(partition) => {
                Some(format!("it was sent to {}", send.partition))
            }
            Some(send) if read_at.is_some_and(|at| at < Time(send.sent_ns)) => {
                Some("it was read before it was sent".to_owned())
            }
            Some(send) => match send.outcome {
                SendOutcome::Failed(_) => Some(format!("its send was {}", send.outcome)),
                _ => None,
            },
        };

        if let Some(why) = problem {
            let was_sent_by_program = value == Value::Foreign && run.log_facts.of(partition).is_of_program(offset);
            tally.violation_unless(was_sent_by_program.then_some(SENT_BY_PROGRAM), || {
                let mut violation = Violation::of(FORBIDDEN_RECORD)
                    .about_offsets([offset])
                    .with("record", format!("{partition} offset {}: {}", offset.0, run.show(value)))
                    .with("why", why);
                violation.partition = Some(partition.clone());
                violation.at_ns = read_at.map(|at| at.0);
                violation
            });
        }
    };

    for read in run.history.reads.iter() {
        check_record(run.history.partition_of(read), read.offset, read.value, Some(Time(read.at_ns)));
    }
    for (partition, records) in records_in_logs(run) {
        for (offset, value) in records {
            check_record(partition, *offset, *value, None);
        }
    }
    tally.take_judgement("nothing was read")
}
