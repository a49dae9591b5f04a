//! Determines the outcome of each acknowledged record for each reader of its topic.
//!
//! A record is part of a reader's lag from its acknowledgement until the reader has read it, has moved past it, or can
//! no longer get it. All metrics of lag, expired records and stalled consumers are derived from these waits.
//!
//! In this file a partition is an index into [`History::partitions`].

use std::ops::Range;

use collections::SortedMap;
use history::{History, Read, Reads, Reset, SendOutcome, SendRef, Value};
use protocol::Offset;

use crate::measure::gaps::{Gap, WaitEvent, find_gaps};
use crate::measure::input::Input;
use crate::measure::logs::Logs;
use crate::measure::queue_progress::QueueProgress;

/// What had become of a record, for one reader, when the workloads ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum RecordOutcome {
    Read,
    /// The record is still part of the lag.
    Waiting,
    /// The log start offset passed the record, because of retention or DeleteRecords.
    Expired,
    /// The record's topic was deleted.
    Deleted,
    /// The reader passed the record's offset after a replica had compacted that part of the log.
    Compacted,
    /// The reader passed the record's offset, and the final read-back does not have the record at that offset.
    Lost,
    /// The record is missing from the log of a later leader, and from the final read-back.
    LostInElection,
    /// The reader was already past the offset, with a position from a truncated log or from a deleted topic of the same
    /// name.
    Skipped,
    /// `auto.offset.reset=latest` moved the reader past the record.
    Reset,
    /// Like `Reset`, for a record that the topic was preloaded with (`initial_size`). It is never part of the lag.
    BeforeStart,
    /// A share group passed the record although no member accepted or rejected it, for example at the delivery limit.
    Archived,
    /// The reader passed a record that is still in the log, and no event explains that.
    Unexplained,
}

/// The time for which one record was part of one reader's lag, and how that ended.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Wait {
    send: u32,
    pub acked_ns: u64,
    /// When the record left the lag, never before `acked_ns`; `u64::MAX` if it is [`RecordOutcome::Waiting`].
    pub until_ns: u64,
    pub outcome: RecordOutcome,
    /// Whether lag that is computed from offsets (last acknowledged offset minus position) includes the record during
    /// its whole wait.
    pub shows_in_offsets: bool,
}

impl Wait {
    fn new(send: usize, acked_ns: u64, until_ns: u64, outcome: RecordOutcome) -> Self {
        let send = u32::try_from(send).expect("fewer sends than that");
        Self { send, acked_ns, until_ns: until_ns.max(acked_ns), outcome, shows_in_offsets: false }
    }

    /// The index of the record in [`History::sends`].
    pub(crate) const fn send(&self) -> usize {
        self.send as usize
    }

    /// Whether the wait ended because the reader advanced.
    pub(crate) const fn is_progress(&self) -> bool {
        !matches!(
            self.outcome,
            RecordOutcome::Waiting | RecordOutcome::Expired | RecordOutcome::Deleted | RecordOutcome::LostInElection
        )
    }
}

/// A consumer group, a share group or a load without a group, as the reader of one topic.
#[derive(Debug)]
pub(crate) struct Reader {
    /// The name of the group, or of the load if it has no group.
    pub name: String,
    /// Whether the reader is a consumer group.
    pub is_group: bool,
    /// Whether the reader is a share group.
    pub is_queue: bool,
    pub topic: String,
    /// Indexes into [`History::loads`].
    pub loads: Vec<usize>,
    /// For each partition, the wait of each acknowledged record.
    pub waits: SortedMap<u32, Vec<Wait>>,
    /// For each partition, the periods in which records were waiting and the reader read none.
    pub stalls: SortedMap<u32, Vec<Gap>>,
    /// For each producing load, the reader's lag in that load's records at the end of each bin.
    pub lag: SortedMap<u16, Vec<u64>>,
    /// The phases in which the scenario pauses all loads of the reader, in order.
    pub paused: Vec<Range<u64>>,
}

impl Reader {
    pub(crate) fn processed<'a>(&self, history: &'a History) -> impl Iterator<Item = Read> + use<'a> {
        history.processed_by(&|load| self.loads.contains(&usize::from(load)))
    }

    /// The reader's lag at the end of a bin.
    pub(crate) fn lag_in(&self, bin: usize) -> u64 {
        self.lag.values().map(|lag| lag[bin]).sum()
    }
}

/// The outcome of every acknowledged record for every reader.
#[derive(Debug)]
pub struct Consumption {
    pub(crate) readers: Vec<Reader>,
    /// A record that was read after this time was not processed, because the run was stopping.
    last_arrival_ns: u64,
}

impl Consumption {
    /// Follows every record to every reader. `is_paused(load, phase)` tells whether a load pauses in a phase.
    pub fn of(input: &Input<'_>, logs: &Logs, is_paused: &dyn Fn(&str, &str) -> bool) -> Self {
        let history = input.history;
        let mut loads_of: SortedMap<(&str, bool, &str), Vec<usize>> = SortedMap::new();
        for (index, load) in history.loads.iter().enumerate().filter(|(_, it)| !it.produces && !it.topic.is_empty()) {
            let name = history.reader_of(index as u16);
            loads_of.entry((name, load.group.is_some(), &load.topic)).or_default().push(index);
        }

        let offsets = if loads_of.is_empty() { Vec::new() } else { estimate_offsets(history, logs) };
        let readers = loads_of.into_iter().map(|((name, is_group, topic), loads)| {
            let waits = collect_waits(input, logs, &offsets, topic, &loads);
            let pauses = |phase: &str| loads.iter().all(|load| is_paused(&history.loads[*load].name, phase));
            let paused = input.windows.iter().filter(|window| pauses(&window.name));
            Reader {
                name: name.to_owned(),
                is_group,
                is_queue: history.queues.groups.contains_key(&(loads[0] as u16)),
                topic: topic.to_owned(),
                paused: paused.map(|window| window.start_ns..window.end_ns).collect(),
                stalls: waits.iter().map(|(partition, waits)| (*partition, find_stalls(waits, input.end_ns))).collect(),
                lag: lag_by_load(input, waits.values().flatten()),
                waits,
                loads,
            }
        });
        Self { readers: readers.collect(), last_arrival_ns: logs.work_stopped_ns.map_or(u64::MAX, |at| at - 1) }
    }

    /// For each send, when the last of these readers got its record, even after the workloads ended. The time is
    /// `u64::MAX` if no reader got the record, or if one of them is still waiting for it.
    pub(super) fn arrivals<'a>(&self, readers: impl IntoIterator<Item = &'a Reader>, history: &History) -> Vec<u64> {
        const NEVER: u64 = u64::MAX;
        let mut last = vec![NEVER; history.sends.len()];
        let mut is_awaited = vec![false; history.sends.len()];
        for reader in readers {
            let read_ns = first_reads(history, &reader.loads, self.last_arrival_ns);
            for (last, read_ns) in last.iter_mut().zip(&read_ns) {
                if *read_ns != NEVER && (*last == NEVER || *last < *read_ns) {
                    *last = *read_ns;
                }
            }
            for wait in reader.waits.values().flatten() {
                is_awaited[wait.send()] |= wait.outcome == RecordOutcome::Waiting && read_ns[wait.send()] == NEVER;
            }
        }
        for (last, _) in last.iter_mut().zip(is_awaited).filter(|(_, is_awaited)| *is_awaited) {
            *last = NEVER;
        }
        last
    }

    /// How many records of one producing load the topic's slowest reader had still to read at the end of a bin.
    pub(crate) fn lag_of(&self, topic: &str, load: u16, bin: usize) -> u64 {
        let slowest = self.readers.iter().filter(|it| it.topic == topic).max_by_key(|reader| reader.lag_in(bin));
        slowest.and_then(|reader| reader.lag.get(&load)).map_or(0, |lag| lag[bin])
    }
}

/// The offset of each send. If a record with acks=0 has none in [`Logs::offsets`], it is assumed to lie just before
/// the next record of its partition that has one.
fn estimate_offsets(history: &History, logs: &Logs) -> Vec<Option<Offset>> {
    let mut offsets = logs.offsets(history);
    let mut before_next: Vec<Option<Offset>> = vec![None; history.partitions.len()];
    for (id, offset) in offsets.iter_mut().enumerate().rev() {
        let Some(partition) = logs.partition_of(id) else { continue };
        match offset {
            Some(offset) => before_next[partition as usize] = Some(Offset(offset.0 - 1)),
            None => *offset = before_next[partition as usize],
        }
    }
    offsets
}

/// For each send, when one of these loads first processed the record, or `u64::MAX`.
fn first_reads(history: &History, loads: &[usize], end_ns: u64) -> Vec<u64> {
    let mut read_ns = vec![u64::MAX; history.sends.len()];
    for read in history.processed_by(&|load| loads.contains(&usize::from(load))).filter(|read| read.at_ns <= end_ns) {
        if let Some(send) = history.index_of(read.value) {
            read_ns[send] = read.at_ns.min(read_ns[send]);
        }
    }
    read_ns
}

/// How far a reader had come when the workloads ended.
struct ReaderProgress<'a> {
    reads: &'a Reads,
    /// For each send, when the reader first got the record.
    read_ns: Vec<u64>,
    /// For each partition, the reads that had a higher offset than all earlier reads.
    advances: Vec<Vec<ReadRun>>,
    /// For each partition, the reader's offset resets in order of time.
    resets: Vec<Vec<&'a Reset>>,
    queue: Option<QueueProgress<'a>>,
}

/// A run of consecutive reads with consecutive offsets.
#[derive(Clone)]
struct ReadRun {
    offsets: Range<Offset>,
    /// The index of the first read.
    read: usize,
}

impl ReadRun {
    const fn read_index_of(&self, offset: Offset) -> usize {
        self.read + (offset.0 - self.offsets.start.0) as usize
    }
}

impl<'a> ReaderProgress<'a> {
    fn of(history: &'a History, loads: &[usize], end_ns: u64) -> Self {
        let mut advances: Vec<Vec<ReadRun>> = vec![Vec::new(); history.partitions.len()];
        let own_reads = history.reads.of_loads(&|load| loads.contains(&usize::from(load)));
        for (index, read) in own_reads.filter(|(_, read)| read.at_ns <= end_ns) {
            let advances = &mut advances[read.partition as usize];
            match advances.last_mut() {
                Some(last) if read.offset < last.offsets.end => {}
                Some(last) if read.offset == last.offsets.end && last.read_index_of(read.offset) == index => {
                    last.offsets.end = read.offset.plus(1);
                }
                _ => advances.push(ReadRun { offsets: read.offset..read.offset.plus(1), read: index }),
            }
        }

        let mut resets = vec![Vec::new(); history.partitions.len()];
        for reset in history.resets.iter().filter(|reset| reset.at_ns <= end_ns) {
            // A load has one entry for each topic, and a reset refers to the first entry, so the names are compared.
            let load = &history.loads[usize::from(reset.member.load)];
            if loads.iter().any(|own| history.loads[*own].name == load.name) {
                resets[reset.partition as usize].push(reset);
            }
        }
        let queue = QueueProgress::of(history, loads);
        Self { reads: &history.reads, read_ns: first_reads(history, loads, end_ns), advances, resets, queue }
    }

    /// When a reset first moved the reader past an offset.
    fn reset_ns(&self, partition: u32, offset: Offset) -> Option<u64> {
        self.resets[partition as usize].iter().find(|reset| reset.passed.contains(&offset)).map(|reset| reset.at_ns)
    }

    /// The first read at or beyond an offset. For a share group only a read at exactly that offset counts, and it may
    /// have happened after the workloads ended.
    fn passing_read(&self, partition: u32, offset: Offset) -> Option<Read> {
        if let Some(queue) = &self.queue {
            return queue.finished(partition, offset);
        }
        let advances = &self.advances[partition as usize];
        let first = advances.get(advances.partition_point(|advance| advance.offsets.end <= offset))?;
        Some(self.reads.at(first.read_index_of(offset.max(first.offsets.start))))
    }
}

/// For each partition of `topic`, the waits of its acknowledged records for the reader that consists of `loads`.
fn collect_waits(
    input: &Input<'_>,
    logs: &Logs,
    offsets: &[Option<Offset>],
    topic: &str,
    loads: &[usize],
) -> SortedMap<u32, Vec<Wait>> {
    let progress = ReaderProgress::of(input.history, loads, input.end_ns);
    let sends = logs.sends_by_partition();
    let initial = scenario::initial_load(topic);
    let mut waits: SortedMap<u32, Vec<Wait>> = SortedMap::new();
    let is_of_topic: Vec<bool> = input.history.partitions.iter().map(|partition| partition.topic == topic).collect();
    for (id, offset) in offsets.iter().enumerate() {
        let Some(partition) = logs.partition_of(id).filter(|partition| is_of_topic[*partition as usize]) else {
            continue;
        };
        let send = input.history.sends.at(id);
        if matches!(send.outcome, SendOutcome::Ok(_)) && send.done_ns < input.end_ns {
            let mut wait = match *offset {
                Some(offset) => AckedRecord { logs, id, send, partition, offset }.follow(&progress, input.end_ns),
                // The record was sent with acks=0, and neither it nor a later record was ever found.
                None => Wait::new(id, send.done_ns, send.done_ns, RecordOutcome::Lost),
            };
            if wait.outcome == RecordOutcome::Reset && input.history.loads[usize::from(send.load)].name == initial {
                wait = Wait { until_ns: wait.acked_ns, outcome: RecordOutcome::BeforeStart, ..wait };
            }
            waits.entry(partition).or_insert_with(|| Vec::with_capacity(sends[partition as usize])).push(wait);
        }
    }
    waits
}

/// An acknowledged record whose offset is known.
struct AckedRecord<'a> {
    logs: &'a Logs,
    /// The index in [`History::sends`].
    id: usize,
    send: SendRef<'a>,
    partition: u32,
    offset: Offset,
}

impl AckedRecord<'_> {
    /// Collects the events that can take the record out of a reader's lag, and lets the first one end the wait.
    fn follow(&self, progress: &ReaderProgress<'_>, end_ns: u64) -> Wait {
        let Self { logs, id, send, partition, offset } = *self;
        let log = &logs.removed[partition as usize];
        let is_in_run = |at_ns: &u64| *at_ns <= end_ns;

        // What the reader did. After a truncation, it may have passed the offset before this record was written there.
        let read_ns = Some(progress.read_ns[id]).filter(|at_ns| *at_ns != u64::MAX);
        let passing_read = progress.passing_read(partition, offset);
        let passed_early =
            passing_read.is_some_and(|read| read.at_ns <= send.done_ns && read.value != Value::Of(send.id));
        let passed_ns = if passed_early && read_ns.is_some() { None } else { passing_read.map(|read| read.at_ns) };

        // A share group archives the record when its start offset passes it, unless a member still finishes the record
        // after its last acquisition lock has expired.
        let share_start_ns = progress.queue.as_ref().and_then(|queue| queue.passed_ns(partition, offset));
        let archived_ns = if passing_read.is_none() && read_ns.is_none() { share_start_ns } else { None };
        let was_reader_ahead = passed_early || share_start_ns.is_some_and(|at_ns| at_ns < send.sent_ns);

        // What happened to the log. After a truncation, the log start offset may also have passed the offset earlier.
        let was_log_start_ahead = log.start.passed(offset).is_some_and(|at_ns| at_ns < send.sent_ns);
        let expired_ns = if was_log_start_ahead { None } else { log.start.passed(offset) };
        let dropped_ns = log.lost.lost_ns(send, offset);
        // An unclean election may restore a record that an earlier election dropped.
        let lost_ns = if logs.final_offset(id).is_none() { dropped_ns } else { None };

        // Of simultaneous events, the first in this list decides.
        let events = [
            (read_ns, RecordOutcome::Read),
            (lost_ns.filter(|at_ns| is_in_run(at_ns) && read_ns.is_none()), RecordOutcome::LostInElection),
            (expired_ns.filter(is_in_run), RecordOutcome::Expired),
            (log.deleted_ns.filter(is_in_run), RecordOutcome::Deleted),
            (progress.reset_ns(partition, offset), RecordOutcome::Reset),
            (passed_ns.or(archived_ns).filter(is_in_run), RecordOutcome::Unexplained),
        ];
        let events = events.into_iter().filter_map(|(at_ns, outcome)| Some((at_ns?, outcome)));
        let (until_ns, mut outcome) =
            events.min_by_key(|(at_ns, _)| *at_ns).unwrap_or((u64::MAX, RecordOutcome::Waiting));
        if read_ns.is_some() {
            outcome = RecordOutcome::Read;
        } else if outcome == RecordOutcome::Unexplained {
            let is_archived = archived_ns == Some(until_ns) && !was_reader_ahead;
            outcome = self.explain_passing(until_ns, is_archived, was_reader_ahead || was_log_start_ahead);
        }

        let wait = Wait::new(id, send.done_ns, until_ns, outcome);
        let is_offset_reliable = send.acks != 0 && dropped_ns.is_none() && !was_reader_ahead && !was_log_start_ahead;
        let was_archived_early = share_start_ns.is_some_and(|at_ns| at_ns < wait.until_ns && at_ns <= end_ns);
        let shows_in_offsets = is_offset_reliable && !was_archived_early && !logs.is_missing(id, partition, offset);
        Wait { shows_in_offsets, ..wait }
    }

    /// Finds out why a reader passed the record's offset at `at_ns` without getting the record. `was_offset_reused`
    /// says that the reader or the log start offset had passed the offset before the record was written.
    fn explain_passing(&self, at_ns: u64, is_archived: bool, was_offset_reused: bool) -> RecordOutcome {
        let Self { logs, id, send, partition, offset } = *self;
        let log = &logs.removed[partition as usize];
        let is_in_final_log = logs.final_offset(id) == Some(offset);
        let did_leader_lack_it = log.lost.lost_ns(send, offset).is_some_and(|dropped_ns| dropped_ns <= at_ns);
        if did_leader_lack_it && is_in_final_log {
            instrument::sometimes!("reader_passed_restored_record");
        }

        // The final log does not tell everything: retention may have removed the record after it was archived.
        let was_compacted = log.has_compacted(offset, at_ns);
        let was_in_log = is_in_final_log || !was_compacted && !logs.is_missing(id, partition, offset);
        let was_truncated = log.truncated.iter().any(|offsets| offsets.contains(&offset));
        if is_archived && was_in_log && !did_leader_lack_it {
            RecordOutcome::Archived
        } else if was_compacted {
            RecordOutcome::Compacted
        } else if !is_in_final_log {
            RecordOutcome::Lost
        } else if was_offset_reused || did_leader_lack_it || log.is_successor || was_truncated {
            RecordOutcome::Skipped
        } else {
            RecordOutcome::Unexplained
        }
    }
}

/// The periods in which records of one partition were waiting and the reader read none.
fn find_stalls(waits: &[Wait], end_ns: u64) -> Vec<Gap> {
    let mut steps = Vec::with_capacity(2 * waits.len());
    for wait in waits {
        steps.push((wait.acked_ns, WaitEvent::Begins));
        if wait.outcome != RecordOutcome::Waiting {
            steps.push((wait.until_ns, if wait.is_progress() { WaitEvent::Succeeds } else { WaitEvent::Fails }));
        }
    }
    find_gaps(steps, end_ns)
}

/// For each producing load, the number of its records that were waiting at the end of each bin.
fn lag_by_load<'a>(input: &Input<'_>, waits: impl Iterator<Item = &'a Wait>) -> SortedMap<u16, Vec<u64>> {
    // Each entry first holds the change of the lag in its bin, which wraps around if it is negative.
    let bins = input.bins();
    let mut lags: SortedMap<u16, Vec<u64>> = SortedMap::new();
    for wait in waits {
        let changes = lags.entry(input.history.sends.at(wait.send()).load).or_insert_with(|| vec![0; bins]);
        let Some(first) = input.bin(wait.acked_ns) else { continue };
        changes[first] = changes[first].wrapping_add(1);
        if wait.outcome != RecordOutcome::Waiting {
            let last = input.bin(wait.until_ns).unwrap_or(bins - 1);
            changes[last] = changes[last].wrapping_sub(1);
        }
    }

    for lag in lags.values_mut() {
        for bin in 1..bins {
            lag[bin] = lag[bin].wrapping_add(lag[bin - 1]);
        }
    }
    lags
}
