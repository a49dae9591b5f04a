//! A load generator that takes no lock and no memory for a record (docs/guides/benchmarks.md).
//!
//! `stream` has the arrivals, `pacing` decides when they become a batch, and `writer` makes and sends it. `reader` and
//! `read_back` verify the `values`. All of them count in the `tally`. Times count from the origin of the loads.
//! A watch takes each `interval` with its `series` out of the tally.
//!
//! # Sending
//!
//! Producers and consumers each get one thread per four cores. A batch is due when it is full or `linger` has passed. A
//! partial batch also waits while its partition has `in_flight` unfinished batches, and every batch waits while
//! `buffer.memory` is full. With `rate = "max"`, a full batch is scheduled whenever the buffer has room.
//!
//! # Measuring
//!
//! - Latency counts from the scheduled times, which are spread evenly within a batch. A record fails after the delivery
//!   timeout. Records still unsent 500 ms after the end are unresolved and count with their age.
//! - Expired and lost records count in end-to-end latency with their age at the end, to within 250 ms. Lost records
//!   leave the lag when a new leader acknowledges a lower offset.
//! - Histograms have three significant digits per phase or step, and two per second. With several consumers of a topic,
//!   a phase reports the end-to-end latency of the one with the highest p99.
//! - A consumer has caught up after a stall when its lag is at most what was acknowledged since the stall.
//! - The generator's lateness is the time from when a batch was due and had room until it was built. The generator
//!   counts as the bottleneck if p99 lateness exceeds both 50 ms and half the p99 latency. It also counts as the
//!   bottleneck if a producer thread used 95 % of a core, and the rate was `"max"` or less than 97 % was acknowledged.
//!
//! # Checking
//!
//! Consecutive records of one producer are stored as a range, so memory grows at most with the number of batches. Log
//! start offsets are polled every 100 ms. One batch per 100 ms supplies the age and uncompressed size that decide
//! whether retention was allowed to delete a record. Records with `acks=0` are not checked for order, and count as lost
//! if the final read does not find them. Consistency checks that need individual records are skipped.

mod clients;
mod interval;
mod obstacle;
mod pacing;
mod read_back;
mod reader;
mod series;
mod shared;
mod stream;
mod tally;
#[cfg(test)]
mod tests;
mod unanswered;
mod unread;
mod values;
mod writer;

use std::sync::{Arc, Mutex};
use std::time::Duration;

use client::ClientConfig;
use collections::SortedMap;
use history::counts::{BIN_NS, Counts, Span, Step, slot};
use history_checks::runs::Observed;
use protocol::{Monotonic, TopicPartition};
use runtime::os::OwnThread;
use runtime::{Env, TaskHandle, lock};
use transport::client::install_meters;

use crate::config::config;
use crate::start::Loads;
use shared::Shared;
use writer::Handle;

pub use interval::{Interval, LoadMetrics, Outage, ReaderLag};
pub use obstacle::obstacle;
pub use read_back::ReadAlong;
pub use series::Series;

/// Writers get a thread for every so many cores, and so do readers.
const CORES_OF_A_THREAD: usize = 4;
/// For so long after the end, records that were intended before it are still sent.
const LAST_SENDS: Duration = Duration::from_millis(500);
/// For so long readers may then catch up.
const LAST_READS: Duration = Duration::from_secs(2);
/// The time between two looks in the end.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The running loads of a scenario. Clones share them, and they end when the last one is dropped.
#[derive(Clone)]
pub struct Generator(Arc<Running>);

struct Running {
    shared: Arc<Shared>,
    producers: Vec<Handle>,
    tasks: Vec<TaskHandle>,
    threads: Mutex<Vec<OwnThread>>,
    /// Of the clients that read everything in the end.
    config: ClientConfig,
}

impl Drop for Running {
    fn drop(&mut self) {
        for task in &self.tasks {
            task.abort();
        }
    }
}

impl Generator {
    /// Starts the loads of a scenario that has no [`obstacle`]. Its topics exist and are empty.
    pub fn start(env: &Env, loads: Loads<'_>) -> Self {
        install_meters(env, loads.recorder.meters(loads.scenario));
        let clients::Clients { shared, producers, consumers } = clients::make(env, loads);
        let shared = Arc::new(shared);
        let mut threads = OwnThread::start(env, "wavetank-write", CORES_OF_A_THREAD, producers.len());
        let readers = OwnThread::start(env, "wavetank-read", CORES_OF_A_THREAD, consumers.len());
        let handles = producers.iter().map(|producer| producer.handle.clone()).collect();
        let mut tasks = Vec::new();
        for (producer, env) in producers.into_iter().zip(threads.iter().map(OwnThread::env).cycle()) {
            tasks.push(env.spawn_detached("generating", producer.run(env.clone(), shared.clone())));
        }
        for (consumer, env) in consumers.into_iter().zip(readers.iter().map(OwnThread::env).cycle()) {
            tasks.push(env.spawn_detached("verifying", consumer.run(env.clone(), shared.clone())));
        }
        let writers = threads.len();
        threads.extend(readers);
        for (index, env) in threads.iter().map(OwnThread::env).enumerate() {
            tasks.push(env.spawn_detached("sampling", sample(env.clone(), shared.clone(), index < writers)));
        }
        let config = config(loads.scenario, "read-back", loads.bootstrap.to_vec());
        let starts = read_back::follow_starts(env.clone(), shared.clone(), config.clone());
        tasks.push(env.spawn_detached("following log starts", starts));
        Self(Arc::new(Running { shared, producers: handles, tasks, threads: Mutex::new(threads), config }))
    }

    /// Begins a phase, or with a rate a step of its ramp, at a time of the run's clock. The pauses and the rate of the
    /// phases are set already.
    pub fn begin_span(&self, phase: &str, rate_per_s: Option<f64>, now_ns: u64) {
        let shared = &self.0.shared;
        let now = now_ns.saturating_sub(shared.origin);
        let mut span = Span {
            phase: phase.to_owned(),
            start_ns: now,
            rate_per_s,
            is_closed: self.0.producers.iter().any(|producer| lock(&producer.pacing).rate.curve.is_closed()),
            ..Span::default()
        };
        {
            let spans = &mut shared.tally().counts.spans;
            // What was counted before the first phase began belongs to it.
            span.loads = spans.pop_if(|early| early.phase.is_empty()).map(|early| early.loads).unwrap_or_default();
            spans.push(span);
        }
        self.follow_phases(now_ns);
    }

    /// Lets the producers follow the pauses and the rate that were just set, at a time of the run's clock.
    pub fn follow_phases(&self, now_ns: u64) {
        let shared = &self.0.shared;
        let now = now_ns.saturating_sub(shared.origin);
        for producer in &self.0.producers {
            let mut pacing = lock(&producer.pacing);
            pacing.set_paused(shared.recorder.is_paused(producer.load.0, 0), now);
            pacing.replan(now);
            producer.wake.post(());
        }
    }

    /// Ends the present step of a ramp at a time of the run's clock. Returns its span, without the counts by load, and
    /// [`Counts::busiest`].
    pub fn end_step(&self, now_ns: u64) -> (Span, Vec<u64>) {
        let now = now_ns.saturating_sub(self.0.shared.origin);
        let producers: Vec<_> = self.0.producers.iter().filter(|producer| producer.follows_phases).collect();
        let mut loads: Vec<usize> = producers.iter().map(|producer| producer.load.1).collect();
        loads.dedup();
        let mut step = Step { end_ns: now, ..Step::default() };
        // All are locked together, so that no record is counted twice or not at all.
        let mut pacings: Vec<_> = producers.iter().map(|producer| lock(&producer.pacing)).collect();
        let mut waiting = Vec::new();
        for pacing in &mut pacings {
            waiting.extend(pacing.outstanding().map(|batch| batch.records));
            waiting.extend(pacing.backlog(now).into_iter().map(|(_, records)| records));
        }
        let index = self.0.shared.tally().counts.spans.len().saturating_sub(1);
        let mut span = slot(&mut self.0.shared.tally().counts.spans, index).clone();
        drop(pacings);
        for counts in loads.iter().filter_map(|load| span.loads.get(*load)) {
            step.latency.add(&counts.latency);
            step.lateness.add(&counts.lateness);
            step.acked += counts.acked_within;
            step.acked_bytes += counts.bytes_within;
        }
        let slices = waiting.into_iter().flat_map(stream::Records::slices);
        for (intended, count) in slices.filter(|(intended, _)| (span.start_ns..now).contains(intended)) {
            step.latency.record(now - intended, count, true);
        }
        span.loads.clear();
        span.step = Some(step);
        let mut tally = self.0.shared.tally();
        tally.counts.spans[index].step.clone_from(&span.step);
        let mut busiest = Vec::new();
        series::add_by_bin(&mut busiest, &tally.series.busiest);
        (span, busiest)
    }

    /// The metrics since the last call. Their series must be given back with [`Self::restore`] before the end.
    pub fn take_interval(&self) -> Interval {
        Interval::take(&mut self.0.shared.tally(), self.0.shared.now())
    }

    /// Takes back the sum of the series of all intervals.
    pub fn restore(&self, series: Series) {
        self.0.shared.tally().restore_series(series);
    }

    /// A client that reads the logs back while the loads go on.
    pub fn read_along(&self) -> ReadAlong {
        ReadAlong::new(self.0.shared.clone(), self.0.config.clone())
    }

    /// When the loads began, on the run's clock.
    pub fn origin_ns(&self) -> u64 {
        self.0.shared.origin
    }

    /// The records that are intended so far and have no outcome.
    pub fn pending(&self) -> u64 {
        let of = |producer: &Handle| {
            let mut pacing = lock(&producer.pacing);
            let backlog: u64 = pacing.backlog(self.0.shared.now()).iter().map(|(_, records)| records.count).sum();
            backlog + pacing.outstanding().map(|batch| batch.records.count).sum::<u64>()
        };
        self.0.producers.iter().map(of).sum()
    }

    /// The acknowledged records that the slowest reader of each topic has still to read.
    pub fn lag(&self) -> u64 {
        let tally = self.0.shared.tally();
        let mut by_topic = SortedMap::new();
        for (reader, (_, lag)) in tally.counts.readers.iter().zip(tally.lags()) {
            by_topic.entry(&reader.topic).and_modify(|most: &mut u64| *most = lag.max(*most)).or_insert(lag);
        }
        by_topic.into_values().sum()
    }

    /// The bytes of the values that were sent so far, before compression.
    pub fn bytes_offered(&self) -> u64 {
        self.0.shared.tally().bytes
    }

    /// How many records the log of each partition should have, if one of them was sent with acks=0.
    pub fn expected_records(&self) -> SortedMap<TopicPartition, u64> {
        self.0.shared.tally().expected_records()
    }

    /// Ends the loads, and sends what was intended before, as far as that is possible in a moment.
    pub async fn send_last(&self, timeout: Duration) {
        let shared = &self.0.shared;
        self.end();
        let is_sent = || self.0.producers.iter().all(|it| lock(&it.pacing).backlog(shared.now()).is_empty());
        self.wait(LAST_SENDS.min(timeout), is_sent).await;
        self.drop_backlog();
    }

    /// Ends the loads, waits for the last outcomes for at most `timeout`, and reads everything back unless that
    /// stalls for `timeout`. `history_checks::runs` checks the result.
    pub async fn finish(&self, timeout: Duration) -> (Counts, Observed) {
        let Running { shared, threads, config, .. } = &*self.0;
        self.send_last(timeout).await;
        self.wait(timeout, || self.pending() == 0).await;
        self.wait(LAST_READS.min(timeout), || self.lag() == 0).await;
        self.close();

        let logs = shared.tally().seen.logs.len();
        let envs: Vec<Env> = lock(threads).iter().take(logs).map(|thread| thread.env().clone()).collect();
        let read = |(first, env): (usize, &Env)| {
            let indexes = (first..logs).step_by(envs.len()).collect();
            env.spawn(
                "reading back",
                read_back::read_back(env.clone(), shared.clone(), config.clone(), indexes, timeout),
            )
        };
        for task in envs.iter().enumerate().map(read).collect::<Vec<_>>() {
            task.join().await;
        }
        lock(threads).clear();
        let mut tally = shared.tally();
        tally.count_never_read();
        tally.count_unanswered();
        (tally.complete_counts().clone(), std::mem::take(&mut tally.seen))
    }

    /// Ends the loads at once. Records without an outcome are unresolved.
    pub fn stop(&self) -> Counts {
        self.end();
        self.drop_backlog();
        self.close();
        lock(&self.0.threads).clear();
        self.0.shared.tally().complete_counts().clone()
    }

    async fn wait(&self, most: Duration, is_done: impl Fn() -> bool) {
        let env = &self.0.shared.env;
        let deadline = env.mono() + most;
        while !is_done() && env.mono() < deadline {
            env.sleep(POLL_INTERVAL).await;
        }
    }

    /// No more records are intended, from the recorder's end on if it has one.
    fn end(&self) {
        let shared = &self.0.shared;
        let end = shared.recorder.ended_ns().map_or(shared.now(), |end| end.saturating_sub(shared.origin)).max(1);
        for producer in &self.0.producers {
            lock(&producer.pacing).end(end);
            producer.wake.post(());
        }
        shared.tally().end(end);
    }

    fn drop_backlog(&self) {
        let shared = &self.0.shared;
        for producer in &self.0.producers {
            let mut pacing = lock(&producer.pacing);
            let now = shared.now();
            for (writer, records) in pacing.drop_backlog(now) {
                shared.tally().count(producer.load.1, writer, records, None, now);
            }
        }
    }

    /// Ends the clients and the counting.
    fn close(&self) {
        let shared = &self.0.shared;
        let now = shared.now();
        for producer in &self.0.producers {
            for batch in lock(&producer.pacing).drop_outstanding() {
                shared.tally().ended(producer.load.1, &batch, None, 0, None, now);
            }
        }
        for task in &self.0.tasks {
            task.abort();
        }
        let mut tally = shared.tally();
        if tally.closed_at.is_none() {
            tally.close(now);
        }
    }
}

/// Notes the CPU time of its thread and the lag at the end of each bin, until the loads end.
async fn sample(env: Env, shared: Arc<Shared>, writes: bool) {
    let mut before = shared.now();
    let mut cpu_before = OwnThread::cpu_ns(&env);
    loop {
        let bin = before / BIN_NS;
        env.sleep_until(Monotonic(shared.origin + (bin + 1) * BIN_NS)).await;
        let now = shared.now();
        let cpu = OwnThread::cpu_ns(&env);
        shared.follow_end();
        let mut tally = shared.tally();
        tally.counts.cpu_ns += cpu - cpu_before;
        if tally.counts.end_ns > 0 {
            return;
        }
        tally.note_lag((now / BIN_NS) as usize);
        if writes {
            for bin in bin..now / BIN_NS {
                tally.series.note_busy(bin as usize, (cpu - cpu_before) * 100 / (now - before).max(1));
            }
        }
        before = now;
        cpu_before = cpu;
    }
}
