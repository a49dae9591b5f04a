//! Counts what the generator's clients report, a batch or a fetch at a time. Times count from the origin.

use client::{Outcome, SendError};
use collections::{SortedMap, SortedSet};
use history::counts::{BIN_NS, BinCounts, Counts, OUTAGE_NS, PartitionGaps, SpanCounts, slot};
use history_checks::runs::{Log, Observed, RecordRange};
use protocol::TopicPartition;
use protocol::run_time::SECOND;

use super::series::{LagSample, LogGaps, Series, add_by_bin, bin_of, second_of};
use super::stream::Records;
use super::unanswered::{self, Unanswered};
use super::unread::never_read;

/// Records of one writer that are sent together.
#[derive(Clone, Copy, Debug)]
pub(super) struct Batch {
    pub records: Records,
    pub writer: u32,
    pub sequence: u64,
    /// The most that it takes in a log.
    pub bytes: u64,
    pub made: u64,
    pub lateness: u64,
}

/// A batch without an outcome. The one whose first record was intended first is the least.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct PendingBatch {
    first: u64,
    writer: u32,
    sequence: u64,
}

/// What is known of a partition.
#[derive(Default)]
struct Partition {
    /// The offset behind the last acknowledged record.
    end: u64,
    /// The highest one that it has had. A new leader may lack records that were acknowledged with acks=1.
    highest_end: u64,
    /// The log start, as far as it was seen.
    start: u64,
    /// By writer without acks=all: the offset of its last acknowledged batch.
    last_offsets: SortedMap<u32, u64>,
    acked: u64,
    acked_at: u64,
    /// The records of all attempts.
    sent: u64,
    /// The [`Batch::bytes`] of all attempts, and of the acknowledged batches.
    sent_bytes: u64,
    acked_bytes: u64,
    waiting: SortedSet<PendingBatch>,
    /// Since the last acknowledgement: the first intended time of a record that has failed, and the last failure.
    failures: Option<(u64, u64)>,
    gaps: Vec<(u64, u64)>,
    places: Vec<Place>,
}

/// Where a reader is in a partition.
struct Place {
    reader: usize,
    position: u64,
    /// Since when records wait for it, and it has read none.
    waits_since: Option<u64>,
    stalls: Vec<(u64, u64)>,
}

pub(super) struct Tally {
    /// Its lists by time are filled by [`Self::complete_counts`].
    pub counts: Counts,
    pub series: Series,
    pub seen: Observed,
    partitions: Vec<Partition>,
    /// By writer.
    unanswered: SortedMap<u32, Unanswered>,
    /// The bytes of the values that were given to producers.
    pub bytes: u64,
    /// When the counting ended.
    pub closed_at: Option<u64>,
}

impl Tally {
    pub(super) fn new(counts: Counts, partitions: Vec<TopicPartition>) -> Self {
        let state = |partition: &TopicPartition| {
            let readers = counts.readers.iter().enumerate().filter(|(_, it)| partition.topic == it.topic.as_str());
            let places = readers
                .map(|(reader, _)| Place { reader, position: 0, waits_since: None, stalls: Vec::new() })
                .collect();
            Partition { places, ..Partition::default() }
        };
        let seen = Observed { logs: partitions.iter().cloned().map(Log::new).collect(), ..Observed::default() };
        Self {
            partitions: partitions.iter().map(state).collect(),
            series: Series::default(),
            unanswered: SortedMap::new(),
            counts,
            seen,
            bytes: 0,
            closed_at: None,
        }
    }

    /// The index of the span of a time. Before the first span it is 0.
    fn span(&self, time: u64) -> usize {
        self.counts.spans.iter().rposition(|span| span.start_ns <= time).unwrap_or(0)
    }

    fn in_span(&mut self, load: usize, time: u64) -> &mut SpanCounts {
        let span = self.span(time);
        slot(&mut slot(&mut self.counts.spans, span).loads, load)
    }

    fn in_bin(&mut self, load: usize, time: u64) -> &mut BinCounts {
        self.series.of(load).bins.entry(bin_of(time)).or_default()
    }

    fn partition_of(&mut self, writer: u32) -> &mut Partition {
        &mut self.partitions[self.seen.writers[writer as usize].log]
    }

    pub(super) fn record_send(&mut self, load: usize, batch: &Batch) {
        let Records { first, count, size, .. } = batch.records;
        self.bytes += count * size as u64;
        self.seen.writers[batch.writer as usize].sent += count;
        self.partition_of(batch.writer).waiting.insert(PendingBatch {
            first,
            writer: batch.writer,
            sequence: batch.sequence,
        });
        self.partition_of(batch.writer).sent += count;
        self.partition_of(batch.writer).sent_bytes += batch.bytes;
        self.in_bin(load, batch.made).sent += count;
        for (intended, count) in batch.records.slices_by_span(&self.counts) {
            self.in_span(load, intended).lateness.record(batch.lateness, count, false);
        }
    }

    /// A batch has its outcome, or with `None` will get none. `first_sent` is the time of its first request.
    pub(super) fn ended(
        &mut self,
        load: usize,
        batch: &Batch,
        outcome: Option<&Outcome>,
        attempts: u32,
        first_sent: Option<u64>,
        now: u64,
    ) {
        let Batch { records, writer, sequence, .. } = *batch;
        let Records { count, size, .. } = records;
        let known = &mut self.seen.writers[writer as usize];
        let partition = &mut self.partitions[known.log];
        partition.sent += u64::from(attempts.saturating_sub(1)) * count;
        partition.sent_bytes += u64::from(attempts.saturating_sub(1)) * batch.bytes;
        if attempts > 1 || outcome.is_none() {
            known.repeated.push(sequence..sequence + count);
        }
        match outcome {
            Some(Outcome::Ok { offset, .. }) => {
                let offset = u64::try_from(offset.0).ok();
                if let Some(offset) = offset {
                    RecordRange::new(offset, count, writer, sequence).append_to(&mut known.acked);
                } else {
                    self.unanswered.entry(writer).or_insert(Unanswered { load, records: 0 }).records += count;
                }
                if offset.is_none_or(|offset| offset >= partition.highest_end) {
                    self.seen.logs[known.log].note_batch(
                        offset.unwrap_or(partition.highest_end),
                        batch.made,
                        partition.acked_bytes,
                    );
                }
                if let Some(offset) = offset
                    && !known.is_durable
                    && partition.last_offsets.insert(writer, offset) >= Some(offset)
                {
                    partition.end = offset;
                }
                partition.acked_bytes += batch.bytes;
                partition.acknowledge(records, offset, now);
                let began = self.counts.spans.get(self.span(now)).map_or(0, |span| span.start_ns);
                // What comes after the end is in no phase.
                if self.counts.end_ns == 0 || now < self.counts.end_ns {
                    let span = self.in_span(load, now);
                    span.acked_within += count;
                    span.bytes_within += count * size as u64;
                    span.backlog += if records.last + OUTAGE_NS < began { count } else { 0 };
                }
                let bin = self.in_bin(load, now);
                bin.acked += count;
                bin.bytes += count * size as u64;
            }
            Some(Outcome::Failed { .. }) => known.failed.push(sequence..sequence + count),
            _ => {}
        }
        self.partition_of(writer).waiting.remove(&PendingBatch { first: records.first, writer, sequence });
        self.in_bin(load, now).ended += count;
        for (intended, count) in records.slices_by_span(&self.counts) {
            let service = now.saturating_sub(first_sent.unwrap_or(batch.made));
            self.in_span(load, intended).service.record(service, count, outcome.is_none());
        }
        self.count(load, writer, records, outcome, now);
    }

    /// Counts the outcome of records, also of those that were never sent.
    pub(super) fn count(&mut self, load: usize, writer: u32, records: Records, outcome: Option<&Outcome>, now: u64) {
        let is_acked = matches!(outcome, Some(Outcome::Ok { .. }));
        if !is_acked {
            let failures = &mut self.partition_of(writer).failures;
            *failures = Some((failures.map_or(records.first, |(first, _)| first.min(records.first)), now));
            self.in_bin(load, now).errors += if outcome.is_some() { records.count } else { 0 };
        }
        for (intended, count) in records.slices() {
            let latency = now.saturating_sub(intended);
            let span = self.in_span(load, intended);
            span.latency.record(latency, count, outcome.is_none());
            match outcome {
                Some(Outcome::Ok { .. }) => span.acked += count,
                Some(Outcome::Failed { .. }) => span.failed += count,
                Some(Outcome::Unknown { .. }) => span.unknown += count,
                None => {}
            }
            if let Some(Outcome::Failed { error: SendError::Code(code) }) = outcome {
                let by_bin = self.series.of(load).refused.entry(code.code()).or_default();
                *by_bin.entry(bin_of(intended)).or_default() += count;
            }
            let second = self.series.of(load).latency.entry(second_of(intended)).or_default();
            second.record(latency, count, outcome.is_none());
            let bin = self.in_bin(load, intended);
            bin.offered += count;
            bin.unacked += if is_acked { 0 } else { count };
            bin.slowest_ns = bin.slowest_ns.max(latency);
        }
    }

    /// The readers of a partition, each with the offset up to which it has read.
    pub(super) fn positions(&self, log: usize) -> impl Iterator<Item = (usize, u64)> {
        self.partitions[log].places.iter().map(|place| (place.reader, place.position))
    }

    /// The offset behind the last acknowledged record of a partition.
    pub(super) fn acked_end(&self, log: usize) -> u64 {
        self.partitions[log].end
    }

    /// The most records that a log can have got.
    pub(super) fn sent_records(&self, log: usize) -> u64 {
        self.partitions[log].sent
    }

    /// The most bytes that a log can have got.
    pub(super) fn sent_bytes(&self, log: usize) -> u64 {
        self.partitions[log].sent_bytes
    }

    pub(super) fn note_start(&mut self, log: usize, start: u64, now: u64) {
        self.partitions[log].start = start;
        self.seen.logs[log].note_start(start, now, self.partitions[log].sent_bytes);
    }

    /// A reader has come to an offset. Returns how far that is ahead of its position before.
    pub(super) fn advance(&mut self, reader: usize, log: usize, to: u64, now: u64) -> u64 {
        let Partition { places, end, .. } = &mut self.partitions[log];
        let place = places.iter_mut().find(|place| place.reader == reader).expect("it reads this topic");
        let ahead = to.saturating_sub(place.position);
        if ahead > 0 {
            note_gap(&mut place.stalls, place.waits_since.unwrap_or(now), now);
            place.position = to;
            place.waits_since = (to < *end).then_some(now);
        }
        ahead
    }

    /// A reader was sent to the start of a log.
    pub(super) fn skip(&mut self, reader: usize, log: usize, to: u64, now: u64) {
        let expired = self.advance(reader, log, to, now);
        let span = self.span(now);
        *slot(&mut self.counts.readers[reader].expired, span) += expired;
    }

    /// Records of a load have arrived at a reader for the first time, or had not by `now` if they are censored.
    pub(super) fn record_arrival(&mut self, reader: usize, load: usize, records: Records, now: u64, is_censored: bool) {
        let read = if is_censored { 0 } else { records.count };
        self.in_bin(load, now).consumed += read;
        self.counts.readers[reader].read += read;
        for (intended, count) in records.slices() {
            // No check covers the time in a value, so it may be anything.
            let intended = intended.min(now);
            slot(&mut self.in_span(load, intended).e2e, reader).record(now - intended, count, is_censored);
            let series = self.series.of(load);
            *series.arrivals.entry(reader).or_default().entry(bin_of(intended)).or_default() += count;
            series.e2e.entry(second_of(intended)).or_default().record(now - intended, count, is_censored);
        }
    }

    /// Counts the records that neither a reader nor the read-back got, with their age at the end.
    pub(super) fn count_never_read(&mut self) {
        self.complete_counts();
        for reader in 0..self.counts.readers.len() {
            for load in 0..self.counts.loads.len() {
                if self.counts.loads[load].topic == self.counts.readers[reader].topic {
                    let mut arrivals = Vec::new();
                    add_by_bin(&mut arrivals, &self.series.of(load).arrivals.remove(&reader).unwrap_or_default());
                    for records in never_read(&self.counts.loads[load].bins, &arrivals) {
                        self.record_arrival(reader, load, records, self.closed_at.unwrap_or(0), true);
                    }
                }
            }
        }
    }

    /// The records that were acknowledged or sent with acks=0, for each partition that has one of the latter.
    pub(super) fn expected_records(&self) -> SortedMap<TopicPartition, u64> {
        let mut expected = SortedMap::new();
        for writer in self.unanswered.keys() {
            let log = self.seen.writers[*writer as usize].log;
            expected.insert(self.seen.logs[log].partition.clone(), self.partitions[log].acked);
        }
        expected
    }

    /// Counts what the read-back has found of the records with acks=0.
    pub(super) fn count_unanswered(&mut self) {
        unanswered::count(&self.unanswered, &self.seen, &mut self.counts);
    }

    /// By reader: the acknowledged records of its topic, and those that it has still to read.
    pub(super) fn lags(&self) -> Vec<(u64, u64)> {
        let mut lags = vec![(0, 0); self.counts.readers.len()];
        for partition in &self.partitions {
            for place in &partition.places {
                lags[place.reader].0 += partition.acked;
                lags[place.reader].1 += partition.end.saturating_sub(place.position.max(partition.start));
            }
        }
        lags
    }

    /// Notes the lag at the end of all bins before this one that have none yet.
    pub(super) fn note_lag(&mut self, bins: usize) {
        let lags = self.lags();
        for (reader, (acked, lag)) in self.counts.readers.iter_mut().zip(lags) {
            reader.acked = acked;
            reader.lag = lag;
        }
        self.series.lags.push(LagSample { bins, lags: self.counts.readers.iter().map(|reader| reader.lag).collect() });
    }

    /// Since when records wait for a partition without an acknowledgement, if they do.
    pub(super) fn waits_since(&self, log: usize) -> Option<u64> {
        let partition = &self.partitions[log];
        let oldest = partition.waiting.first().map(|oldest| oldest.first);
        let since = oldest.into_iter().chain(partition.failures.map(|(first, _)| first)).min()?;
        Some(since.max(partition.acked_at))
    }

    /// Takes out all that has grown with time since the last call.
    pub(super) fn take_series(&mut self) -> Series {
        let mut series = std::mem::take(&mut self.series);
        for (partition, log) in self.partitions.iter_mut().zip(&mut self.seen.logs) {
            let of_readers = partition.places.iter_mut().map(|place| std::mem::take(&mut place.stalls)).collect();
            series.gaps.push(LogGaps { of_writers: std::mem::take(&mut partition.gaps), of_readers });
            log.thin_marks();
        }
        series
    }

    /// Takes back the sum of all that was taken out.
    pub(super) fn restore_series(&mut self, mut earlier: Series) {
        earlier.append(self.take_series());
        for (partition, gaps) in self.partitions.iter_mut().zip(std::mem::take(&mut earlier.gaps)) {
            partition.gaps = gaps.of_writers;
            for (place, stalls) in partition.places.iter_mut().zip(gaps.of_readers) {
                place.stalls = stalls;
            }
        }
        self.series = earlier;
    }

    /// The counts with all their lists by time.
    pub(super) fn complete_counts(&mut self) -> &Counts {
        self.series.move_to(&mut self.counts);
        &self.counts
    }

    /// The loads have ended. Only the first call counts.
    pub(super) fn end(&mut self, end: u64) {
        if self.counts.end_ns == 0 {
            self.counts.end_ns = end.max(1);
            self.note_lag(self.counts.end_ns.div_ceil(BIN_NS) as usize);
        }
    }

    /// Ends the counting, after every record has been counted.
    pub(super) fn close(&mut self, now: u64) {
        self.closed_at = Some(now);
        let span = self.span(now);
        for (partition, log) in self.partitions.iter_mut().zip(&self.seen.logs) {
            if let Some((first, last)) = partition.failures.take() {
                note_gap(&mut partition.gaps, first.max(partition.acked_at), last);
            }
            for place in &mut partition.places {
                note_gap(&mut place.stalls, place.waits_since.unwrap_or(now), now);
                *slot(&mut self.counts.readers[place.reader].expired, span) +=
                    partition.start.saturating_sub(place.position);
                let stalls = PartitionGaps::new(&log.partition, std::mem::take(&mut place.stalls));
                self.counts.readers[place.reader].stalls.push(stalls);
            }
            if partition.acked > 0 || !partition.gaps.is_empty() {
                self.counts.gaps.push(PartitionGaps::new(&log.partition, std::mem::take(&mut partition.gaps)));
            }
        }
    }
}

impl Records {
    /// Slices that are fine enough to count records by span: a single one, unless a span begins among them.
    fn slices_by_span(self, counts: &Counts) -> impl Iterator<Item = (u64, u64)> + use<> {
        let mut later = counts.spans.iter().rev().take_while(|span| span.start_ns > self.first);
        let is_divided = later.any(|span| span.start_ns <= self.last);
        is_divided.then(|| self.slices()).into_iter().flatten().chain((!is_divided).then_some((self.first, self.count)))
    }
}

impl Partition {
    fn acknowledge(&mut self, records: Records, offset: Option<u64>, now: u64) {
        let mut since = self.waiting.first().map_or(records.first, |oldest| oldest.first);
        match self.failures.take() {
            // If nobody asked for a long time and the next one is served at once, the outage ended unseen.
            Some((first, last)) if since > last + OUTAGE_NS && now <= since + OUTAGE_NS => {
                note_gap(&mut self.gaps, first.max(self.acked_at), last);
            }
            Some((first, _)) => since = since.min(first),
            None => {}
        }
        note_gap(&mut self.gaps, since.max(self.acked_at), now);
        self.acked += records.count;
        self.acked_at = self.acked_at.max(now);
        self.end = self.end.max(offset.unwrap_or(self.end) + records.count);
        self.highest_end = self.highest_end.max(self.end);
        for place in self.places.iter_mut().filter(|place| place.position < self.end) {
            place.waits_since.get_or_insert(now);
        }
    }
}

/// Of the gaps that are no longer than a bin, only the longest of each second is kept.
fn note_gap(gaps: &mut Vec<(u64, u64)>, from: u64, to: u64) {
    let length = to.saturating_sub(from);
    match gaps.last_mut().filter(|last| last.0 / SECOND == from / SECOND) {
        _ if length == 0 => {}
        Some(last) if length.min(last.1 - last.0) <= BIN_NS => {
            if length > last.1 - last.0 {
                *last = (from, to);
            }
        }
        _ => gaps.push((from, to)),
    }
}
