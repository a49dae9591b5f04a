//! C-OFF, C-CONT and C-PHANTOM: what clients read, compared with what clients sent.

use collections::SortedMap;
use history::topics::{name_of, named};
use history::{ClientId, PartitionIndex, PartitionRead, Run, Seconds, SendOutcome, Value};
use protocol::run_time::Time;
use protocol::{Offset, TopicPartition};

use crate::judgement::{Judgement, Violation};
use crate::keyed::{COMPACTED, Keyed};
use crate::lost::{ID_CROSSED, LegalLoss, losses_between};
use crate::mistaken;
use crate::reason::reasons;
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
    /// Used by `no-phantom`. Covers a record that no workload produced. A leader must have written a batch there that a
    /// [program](docs/guides/programs.md) had sent.
    SENT_BY_PROGRAM: ByDesign = "sent-by-program", "a program under test produced the record at this offset";
}

const NOTHING_SEEN: &str = "nothing was acknowledged or read";

/// Where a value was seen at an offset.
#[derive(Clone, Copy)]
enum Sighting {
    Acknowledged { at: Time },
    Read { at: Time },
    ReadBack,
}

impl Sighting {
    const fn read_ns(self) -> Option<u64> {
        match self {
            Self::Read { at } => Some(at.0),
            Self::Acknowledged { .. } | Self::ReadBack => None,
        }
    }

    /// The time by which the value was at the offset.
    const fn at(self) -> Time {
        match self {
            Self::Acknowledged { at } | Self::Read { at } => at,
            Self::ReadBack => Time::NEVER,
        }
    }

    fn shown(self) -> String {
        match self {
            Self::Acknowledged { .. } => "an acknowledgement".to_owned(),
            Self::Read { at } => format!("a read at {}", Seconds(at.0)),
            Self::ReadBack => "a read of the log".to_owned(),
        }
    }
}

/// The records that were found in the logs, also with `read_committed`.
fn logs<'a>(run: &'a Run<'_>) -> impl Iterator<Item = (&'a TopicPartition, &'a [(Offset, Value)])> {
    run.logs().chain(run.read_back.committed.iter().map(|(partition, read)| (partition, &read.records[..])))
}

/// Visits each place at which a record was acknowledged with acks=all, read, or read back.
fn sightings<'a>(run: &'a Run<'_>, mut visit: impl FnMut(&'a TopicPartition, Offset, Value, Sighting)) {
    for send in run.history.sends.iter() {
        if let SendOutcome::Ok(offset) = send.outcome
            && offset >= Offset::ZERO
            && send.acks == -1
        {
            visit(send.partition, offset, Value::Of(send.id), Sighting::Acknowledged { at: Time(send.done_ns) });
        }
    }
    for read in run.history.reads.iter() {
        visit(run.history.partition_of(read), read.offset, read.value, Sighting::Read { at: Time(read.at_ns) });
    }
    for (partition, records) in logs(run) {
        for (offset, value) in records {
            visit(partition, *offset, *value, Sighting::ReadBack);
        }
    }
}

/// C-OFF: each offset of a partition has one value for ever, whichever client reads it. An acknowledgement with
/// acks=1 is no proof of a commit: after a change of leaders another record may have its offset (C-ACK1 checks when).
pub fn one_value_per_offset(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    // Sightings that agree with the log agree with each other. Only the other places need their first one remembered.
    let mut doubtful: SortedMap<(Offset, &TopicPartition), Option<(Value, Sighting)>> = SortedMap::new();
    let mut log: Option<(&TopicPartition, Option<&PartitionRead>)> = None;
    sightings(run, |partition, offset, value, _| {
        tally.judged += 1;
        log.take_if(|(of, _)| *of != partition);
        let (_, read) = log.get_or_insert_with(|| (partition, run.read_back.partitions.get(partition)));
        let found = read.and_then(|read| read.at(offset)).or_else(|| run.log_facts.of(partition).deleted_at(offset));
        if found != Some(value) {
            doubtful.insert((offset, partition), None);
        }
    });
    let mistaken = mistaken::sends(run);
    if doubtful.is_empty() && mistaken.is_empty() {
        return tally.verdict(NOTHING_SEEN);
    }
    sightings(run, |partition, offset, value, source| {
        if matches!((source, value), (Sighting::Acknowledged { .. }, Value::Of(id)) if mistaken.contains(&id)) {
            return tally.exempt_checked(ID_CROSSED);
        }
        let Some(first) = doubtful.get_mut(&(offset, partition)) else { return };
        let first = first.get_or_insert((value, source));
        let (known, where_from) = *first;
        if known != value {
            let seen_at = where_from.at().max(source.at());
            let lost = |value| {
                let mut losses = losses_between(run, partition, Time(run.history.sent_ns(value)), seen_at);
                losses.find(|lost| lost.offsets.contains(&offset)).map(|lost| lost.why)
            };
            // Later sightings are compared with the record that cannot have been lost.
            if lost(value).is_none() && lost(known).is_some() {
                *first = (value, source);
            }
            tally.violation_unless(lost(known).or_else(|| lost(value)), || {
                let mut violation = Violation::of(TWO_RECORDS)
                    .about_offsets([offset])
                    .about_times([where_from, source].into_iter().filter_map(Sighting::read_ns))
                    .with("offset", format!("{partition} offset {}", offset.0))
                    .with("first", format!("{} by {}", run.show(known), where_from.shown()))
                    .with("then", format!("{} by {}", run.show(value), source.shown()));
                violation.partition = Some(partition.clone());
                violation
            });
        }
    });
    tally.verdict(NOTHING_SEEN)
}

/// C-CONT: a consumer that is not reset sees every offset, in order. In a compacted topic it may miss records if later
/// ones may have had their keys by then.
pub fn no_gap_no_step_back(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    let keyed = Keyed::new(run);
    let mut positions: SortedMap<(ClientId, PartitionIndex), (Offset, Value)> = SortedMap::new();
    // A consumer has one position for all topics of a name. A broker with old metadata may still serve a deleted
    // one.
    let mut last_of_name: SortedMap<(ClientId, &str, i32), u32> = SortedMap::new();
    let reads = &run.history.reads;
    let continues = |index: usize| {
        if !(1..reads.len()).contains(&index) {
            return false;
        }
        let last = reads.at(index - 1);
        let read = reads.at(index);
        last.reader() == read.reader() && last.offset.plus(1) == read.offset && !run.seeks.contains(&index)
    };
    for (index, read) in reads.iter().enumerate() {
        let reader = read.reader();
        // Of a run of consecutive offsets only the ends matter.
        if continues(index) {
            tally.judged += 1;
            if !continues(index + 1) {
                positions.insert(reader, (read.offset, read.value));
            }
            continue;
        }
        let TopicPartition { topic, partition } = run.history.partition_of(read);
        let last = last_of_name.insert((read.client_id(), name_of(topic), *partition), read.partition);
        if last != Some(read.partition) && positions.contains_key(&reader) {
            instrument::sometimes!("consumer_returned_to_topic");
        }
        if last != Some(read.partition) || run.seeks.contains(&index) {
            positions.remove(&reader);
        }
        let Some((before, value)) = positions.insert(reader, (read.offset, read.value)) else { continue };
        tally.judged += 1;
        if read.offset == before.plus(1) {
            continue;
        }
        let partition = run.history.partition_of(read);
        // C-TXN-ISO checks the gaps between transactions.
        if before < read.offset && run.setup.is_transacted(partition) {
            tally.judged -= 1;
            continue;
        }
        let read_at = Time(read.at_ns);
        let compacted = keyed.may_skip(partition, before, read.offset, read_at).then_some(COMPACTED);

        // An election that lost records may move a reader back to the cut, or past it. It explains no gap below it.
        let around = before.min(read.offset)..=before.max(read.offset).plus(1);
        let has_moved_reader = |lost: &LegalLoss| {
            let cut = lost.offsets.start;
            lost.meets(&around) && (cut <= before.plus(1) || keyed.may_skip(partition, before, cut, read_at))
        };
        let mut losses = losses_between(run, partition, Time(run.history.sent_ns(value)), read_at);
        let exemption = compacted.or_else(|| losses.find(has_moved_reader).map(|lost| lost.why));
        tally.violation_unless(exemption, || {
            let rule = if read.offset <= before { STEP_BACK } else { GAP };
            let mut violation = Violation::of(rule)
                .about_gap(before.plus(1)..read.offset)
                .with("reader", run.history.client(read.load, read.client))
                .with("offsets", format!("{partition}: {} after {}", read.offset.0, before.0));
            violation.partition = Some(partition.clone());
            violation.at_ns = Some(read.at_ns);
            violation
        });
    }
    for (partition, read) in &run.read_back.partitions {
        let is_whole = run.setup.compacted(partition).is_none() && !run.setup.is_transacted(partition);
        tally.judged += if is_whole { read.records.len().saturating_sub(1) as u64 } else { 0 };
        read_back_in_order(partition, read, is_whole, tally);
    }
    for (partition, read) in &run.read_back.committed {
        read_back_in_order(partition, read, false, tally);
    }
    tally.verdict("no consumer read two records")
}

/// The offsets of a read-back rise. If the log has a record at each, none is missing, at its beginning and end either.
fn read_back_in_order(partition: &TopicPartition, read: &PartitionRead, is_whole: bool, tally: &mut Tally) {
    let end = (is_whole && read.incomplete.is_none() && read.start <= read.end).then_some(read.end);
    let mut next = read.start;
    for offset in read.records.iter().map(|(offset, _)| *offset).chain(end) {
        if offset < next {
            tally.record_violation(|| Violation::of(READ_BACK_STEP_BACK).with_place("again", (partition, offset)));
        } else if offset > next && is_whole {
            tally.record_violation(|| Violation::of(READ_BACK_GAP).with_place("missing", (partition, next)));
        }
        next = offset.plus(1);
    }
}

/// C-PHANTOM: consumers read no record that was never sent or whose send certainly failed.
pub fn no_phantom(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    let mut look = |partition: &TopicPartition, offset: Offset, value: Value, read_at: Option<Time>| {
        tally.judged += 1;
        let wrong = match run.history.send_of(value) {
            None => Some("no workload produced this record".to_owned()),
            // The topic may have been created again while the record was on its way.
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
        if let Some(why) = wrong {
            let is_of_program = value == Value::Foreign && run.log_facts.of(partition).is_of_program(offset);
            tally.violation_unless(is_of_program.then_some(SENT_BY_PROGRAM), || {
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
        look(run.history.partition_of(read), read.offset, read.value, Some(Time(read.at_ns)));
    }
    for (partition, records) in logs(run) {
        for (offset, value) in records {
            look(partition, *offset, *value, None);
        }
    }
    tally.verdict("nothing was read")
}
