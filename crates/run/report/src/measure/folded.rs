//! Aggregates the history of a synthetic run into the counts that the load generator would have recorded.

use history::counts::{BIN_NS, Counts, LoadCounts, OUTAGE_NS, PartitionGaps, ReaderCounts, Span, SpanCounts, slot};
use history::{SendOutcome, SendRef};
use protocol::TopicPartition;

use crate::measure::gaps::{Gap, gaps};
use crate::measure::latency::{Elapsed, SendLatencies};
use crate::measure::synthetic::{END, S, SyntheticRun};

/// Returns the counts of a run without pipelines, whose workloads begin at the bin boundary `origin_ns`. Gaps, stalls
/// and lag are copied from the history's metrics, since the generator tracks them exactly too.
pub fn counts_of(run: &SyntheticRun, origin_ns: u64) -> Counts {
    let metrics = run.measure();
    let history = &run.history;
    let readers = &metrics.consumption.readers;
    let mut counts = Counts { origin_ns, end_ns: END - origin_ns, ..Counts::default() };
    for info in history.loads.iter().filter(|info| info.produces) {
        let load = LoadCounts { name: info.name.clone(), topic: info.topic.clone(), ..LoadCounts::default() };
        counts.loads.push(load);
    }
    for window in run.windows.iter().filter(|window| window.start_ns >= origin_ns) {
        let span = Span { phase: window.name.clone(), start_ns: window.start_ns - origin_ns, ..Span::default() };
        counts.spans.push(span);
    }
    for send in history.sends.iter() {
        add_send(&mut counts, send);
    }
    for (partition, gaps) in gaps(history, END) {
        counts.gaps.push(to_generator_clock(origin_ns, partition, &gaps));
    }
    for (reader, row) in readers.iter().zip(&metrics.delivery.readers) {
        let mut reader_counts = ReaderCounts {
            name: row.reader.clone(),
            topic: row.topic.clone(),
            is_group: reader.is_group,
            acked: row.acked,
            read: row.read,
            lag: row.lag,
            lag_by_bin: row.lag_by_bin[(origin_ns / BIN_NS) as usize..].to_vec(),
            ..ReaderCounts::default()
        };
        for (partition, stalls) in &reader.stalls {
            reader_counts.stalls.push(to_generator_clock(origin_ns, &history.partitions[*partition as usize], stalls));
        }
        let arrived = metrics.consumption.arrivals(std::slice::from_ref(reader), history);
        for (send, arrived_ns) in history.sends.iter().zip(arrived) {
            add_arrival(&mut counts, send, arrived_ns);
        }
        counts.readers.push(reader_counts);
    }
    counts
}

fn to_generator_clock(origin_ns: u64, partition: &TopicPartition, gaps: &[Gap]) -> PartitionGaps {
    PartitionGaps::new(partition, gaps.iter().map(|gap| (gap.from_ns - origin_ns, gap.to_ns - origin_ns)).collect())
}

fn span_at(counts: &mut Counts, load: usize, time: u64) -> &mut SpanCounts {
    let span = counts.spans.iter_mut().rfind(|span| span.start_ns <= time).unwrap();
    slot(&mut span.loads, load)
}

fn add_send(counts: &mut Counts, send: SendRef<'_>) {
    let load = usize::from(send.load);
    let Elapsed { nanos: latency, is_censored } = Elapsed::until_outcome(send, END);
    let intended = send.intended_ns - counts.origin_ns;
    let done = intended + latency;
    let is_acked = matches!(send.outcome, SendOutcome::Ok(_));

    let span = span_at(counts, load, intended);
    span.latency.record(latency, 1, is_censored);
    span.service.record(latency, 1, is_censored);
    match send.outcome {
        SendOutcome::Ok(_) => span.acked += 1,
        SendOutcome::Failed(_) => span.failed += 1,
        SendOutcome::Unknown(_) => span.unknown += 1,
        SendOutcome::Unresolved => {}
    }
    if is_acked && done < counts.end_ns {
        let began = counts.spans.iter().rfind(|span| span.start_ns <= done).unwrap().start_ns;
        let span = span_at(counts, load, done);
        span.acked_within += 1;
        span.bytes_within += u64::from(send.size);
        span.backlog += u64::from(intended + OUTAGE_NS < began);
    }

    let LoadCounts { bins, latency: seconds, .. } = &mut counts.loads[load];
    slot(seconds, (intended / S) as usize).record(latency, 1, is_censored);
    let bin = slot(bins, (intended / BIN_NS) as usize);
    bin.offered += 1;
    bin.sent += 1;
    bin.unacked += u64::from(!is_acked);
    bin.slowest_ns = bin.slowest_ns.max(latency);
    let bin = slot(bins, (done / BIN_NS) as usize);
    bin.ended += 1;
    if is_acked {
        bin.acked += 1;
        bin.bytes += u64::from(send.size);
    } else if !is_censored {
        bin.errors += 1;
    }
}

/// Records an end-to-end latency for the reader that will be pushed to `counts.readers` next.
fn add_arrival(counts: &mut Counts, send: SendRef<'_>, arrived_ns: u64) {
    let Some(Elapsed { nanos, is_censored }) = SendLatencies::of(send, Some(arrived_ns), END).e2e else { return };
    let load = usize::from(send.load);
    let reader = counts.readers.len();
    let intended = send.intended_ns - counts.origin_ns;
    slot(&mut span_at(counts, load, intended).e2e, reader).record(nanos, 1, is_censored);
    slot(&mut counts.loads[load].e2e, (intended / S) as usize).record(nanos, 1, is_censored);
}
