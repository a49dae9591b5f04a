//! Computes each metric from the tables of a run. A metric that the run cannot know is left out, never recorded as 0.

use collections::SortedSet;
use protocol::ApiKey;
use protocol::run_time::Time;
use runtime::Work;
use scenario::{FaultKind, Metric, Statistic};

use super::amount::{Amount, Amounts};
use super::recorder::Recorder;
use crate::measure::circumstances::OutageRow;
use crate::measure::lower_bounds::PhasesEnd;
use crate::measure::operations::{Operations, sampled_metrics};
use crate::measure::racks::TrafficKind;
use crate::measure::responses::Responses;
use crate::measure::usage::HostKind;
use crate::measure::{BIN_NS, FaultRow, Latency, OUTAGE_NS, PhaseRow, Totals, Window};
use crate::result::real_target::RealTarget;
use crate::stored::delivery::StoredDelivery;
use crate::stored::measured::StoredMeasured;
use crate::stored::usage::StoredUsage;

const P99: Statistic = Statistic::Quantile(990);

/// Computes the metrics of a run that has only these two tables, such as a run of `bench` on real brokers.
pub fn of_measured(measured: &StoredMeasured, outages: &[OutageRow]) -> Amounts {
    Tables { measured, outages, windows: &[], usage: None, responses: None, operations: None, phase: None }.measure()
}

/// The parts of a result that metrics are computed from. The optional parts are missing in results of earlier releases.
#[derive(Clone, Copy)]
pub(crate) struct Tables<'a> {
    pub measured: &'a StoredMeasured,
    pub outages: &'a [OutageRow],
    pub windows: &'a [Window],
    pub usage: Option<&'a StoredUsage>,
    pub responses: Option<&'a Responses>,
    pub operations: Option<&'a Operations>,
    /// The phase that an SLO names; `None` for all measured phases.
    pub phase: Option<&'a str>,
}

/// A latency distribution in which some records may not have finished.
pub(super) struct CensoredLatency {
    latency: Latency,
    /// Percentiles from this value on are lower bounds.
    censored_from_us: Option<u64>,
}

impl CensoredLatency {
    /// `ages_us` has the ages of the youngest and the oldest unfinished record. Percentiles become lower bounds only if
    /// the oldest has waited for more than 500 ms. If the ages are unknown, the youngest is assumed to have age 0.
    fn new(latency: Latency, ages_us: Option<(u64, u64)>) -> Self {
        let (youngest_us, oldest_us) = ages_us.unwrap_or((0, latency.max_us));
        let has_old_unfinished = latency.censored > 0 && oldest_us.saturating_mul(1_000) > OUTAGE_NS;
        Self { latency, censored_from_us: has_old_unfinished.then_some(youngest_us) }
    }

    /// Makes the percentiles from this value on lower bounds.
    fn bound_from(&mut self, from_us: u64) {
        self.censored_from_us = Some(self.censored_from_us.map_or(from_us, |known| known.min(from_us)));
    }

    pub(super) fn amount(&self, statistic: Statistic) -> Option<Amount> {
        let is_p95 = statistic == Statistic::Quantile(950);
        let micros = if is_p95 { self.latency.known_p95_us()? } else { self.latency.us(statistic) };
        let is_lower_bound = self.censored_from_us.is_some_and(|from| from <= micros || statistic == Statistic::Mean);
        (self.latency.samples > 0).then_some(Amount { value: micros as f64, is_lower_bound })
    }
}

impl<'a> Tables<'a> {
    /// Computes the metrics that are stored in `result.json`.
    pub(crate) fn measure(self) -> Amounts {
        self.record_all(Recorder::default())
    }

    pub(super) fn record_all(self, mut recorder: Recorder) -> Amounts {
        let metrics = &mut recorder;
        self.record_producers(metrics);
        self.record_latencies(metrics);
        self.record_faults(metrics);
        self.record_groups(metrics);
        self.record_responses(metrics);
        if let Some(delivery) = self.delivery() {
            self.record_consumers(metrics, delivery);
            self.record_members(metrics, delivery);
            self.record_harm(metrics, delivery);
        }
        if let Some(usage) = self.usage {
            self.record_cluster_state(metrics, usage);
            self.record_resources(metrics, usage);
        }
        if let Some(operations) = self.operations {
            self.record_operations(metrics, operations);
        }
        recorder.finish()
    }

    fn record_producers(self, metrics: &mut Recorder) {
        let totals = Totals::of(self.rows());
        metrics.record_ratio(Metric::Offered, totals.offered, totals.seconds);
        metrics.record_ratio(Metric::Throughput, totals.acked, totals.seconds);
        metrics.record(Metric::Errors, totals.errors);

        for load in SortedSet::from_iter(self.rows().map(|row| row.load.as_str())) {
            let rows = || self.rows().filter(|row| row.load == load);
            let own = Totals::of(rows());
            if let Some(throughput) = own.throughput() {
                let bytes: f64 = rows().map(|row| row.bytes_within as f64).sum();
                metrics.record_for(Metric::Megabytes, load, bytes / 1e6 / own.seconds);
                metrics.record_only_for(Metric::Offered, load, own.offered as f64 / own.seconds);
                metrics.record_only_for(Metric::Throughput, load, throughput);
                metrics.record_only_for(Metric::Errors, load, own.errors);
            }
        }

        if let Some(ramp) = self.measured.ramps.iter().flatten().last() {
            metrics.record(Metric::Capacity, Amount { value: ramp.capacity_per_s, is_lower_bound: !ramp.is_saturated });
        }
        if let Some(lost) = self.measured.lost {
            metrics.record(Metric::Lost, lost);
        }
    }

    fn record_latencies(self, metrics: &mut Recorder) {
        for row in self.rows() {
            let mut record = |metric, latency: &CensoredLatency, statistic| {
                if let Some(amount) = latency.amount(statistic) {
                    metrics.record_for(metric, &row.load, amount);
                }
            };
            let [acked, e2e] = self.latencies(row);
            for &(_, statistic) in Statistic::WORDS {
                record(Metric::Produce(statistic), &acked, statistic);
                record(Metric::EndToEnd(statistic), &e2e, statistic);
            }
            record(Metric::ServiceP99, &CensoredLatency::new(row.service, None), P99);
            record(Metric::LateP99, &CensoredLatency::new(row.schedule_lag, None), P99);

            let is_read = self.delivery().is_some_and(|it| it.readers.iter().any(|reader| reader.topic == row.topic));
            if is_read || row.e2e.samples > 0 {
                metrics.record_for(Metric::Lag, &row.load, row.lag_max);
            }
        }
    }

    fn record_faults(self, metrics: &mut Recorder) {
        let faults = &self.measured.faults;
        let end = PhasesEnd::of(&self.measured.phases, faults);
        let is_unserved = self.measured.unserved.as_ref().is_some_and(|partitions| !partitions.is_empty());
        let is_ongoing = is_unserved || self.outages.iter().any(|it| end.cuts(Time(it.from_ns), Time(it.to_ns)));
        let recovery_ns = |row: &FaultRow| row.recover_ns.or(row.recover_after_ns);
        let has_recovery = faults.iter().any(|row| recovery_ns(row).is_some());

        for row @ FaultRow { span, .. } in faults {
            metrics.record(Metric::Unavailable, Amount::time(row.unavailable_ns, is_ongoing));
            if span.is(FaultKind::Roll) {
                let length_ns = span.end_ns.saturating_sub(span.start_ns);
                metrics.record(Metric::RollTime, Amount::time(length_ns, span.end_ns >= self.end_ns()));
            }
            // A fault with an unknown recovery time may have had the longest one, so it makes the maximum a lower
            // bound.
            if has_recovery {
                metrics.record(Metric::Recover, Amount::time(recovery_ns(row).unwrap_or(0), row.recover_ns.is_none()));
            }
        }

        if let Some(last) = faults.last().filter(|last| recovery_ns(last).is_some()) {
            metrics.record(Metric::NotRecovered, u64::from(last.recover_ns.is_none()));
        }

        // The dip and the late records are relative to the time before the first fault, so they need traffic in that
        // time.
        let first_ns = self.first_fault_ns().unwrap_or(0);
        if self.measured.bins.iter().any(|bin| bin.acked > 0 && bin.at_ns.saturating_add(BIN_NS) <= first_ns) {
            for row in faults {
                metrics.record(Metric::Dip, row.dip_bp.min(0).unsigned_abs() as f64 / 100.0);
                metrics.record(Metric::LateRecords, row.delayed);
            }
        }
    }

    fn record_groups(self, metrics: &mut Recorder) {
        let end_ns = self.end_ns();
        for row in self.measured.groups.iter().flatten() {
            for stall in &row.stalls {
                let is_open = stall.length_ns > OUTAGE_NS && stall.start_ns.saturating_add(stall.length_ns) >= end_ns;
                metrics.record_for(Metric::NoProgress, &row.group, Amount::time(stall.length_ns, is_open));
            }

            // Every group begins with a rebalance. A group without any was not observed, and gets no rebalance metrics.
            for rebalance in &row.rebalances {
                let length_ns = rebalance.end_ns.saturating_sub(rebalance.start_ns);
                let length_if = |counts| {
                    if counts { Amount::time(length_ns, rebalance.end_ns >= end_ns) } else { Amount::exact(0.0) }
                };
                let is_measured = self.has_instant(rebalance.start_ns);
                metrics.record_for(Metric::Rebalances, &row.group, u64::from(is_measured));
                metrics.record_for(Metric::LongestRebalance, &row.group, length_if(is_measured));
                if let Some(fault_ns) = self.first_fault_ns() {
                    metrics.record_for(Metric::RebalanceTime, &row.group, length_if(rebalance.start_ns >= fault_ns));
                }
            }
        }
    }

    fn record_responses(self, metrics: &mut Recorder) {
        let Some(responses) = self.responses.filter(|responses| !responses.brokers.is_empty()) else { return };
        let errors = responses.errors.iter().filter(|row| !row.is_handshake());
        metrics.record(Metric::RequestErrors, errors.map(|row| row.times).fold(0, u64::saturating_add));

        let throttled_ns = responses.throttled.iter().map(|row| row.throttled_ns).max();
        metrics.record(Metric::Throttled, Amount::time(throttled_ns.unwrap_or(0), false));

        for row in responses.brokers.iter().filter(|row| row.api == ApiKey::Produce.name() && row.latency.samples > 0) {
            metrics.record(Metric::BrokerP99, row.latency.p99_us);
        }
    }

    fn record_consumers(self, metrics: &mut Recorder, delivery: &StoredDelivery) {
        for row in self.rows() {
            metrics.record(Metric::Expired, row.delivery.expired);
        }
        if !delivery.readers.is_empty() {
            let bins = self.measured.bins.iter().filter(|bin| self.has_instant(bin.at_ns));
            metrics.record_ratio(Metric::Consumed, bins.map(|bin| bin.consumed).sum(), Totals::of(self.rows()).seconds);
        }

        for reader in delivery.readers.iter().filter(|reader| reader.e2e.samples > 0) {
            // Only the producers' rows have the ages of the records that no consumer got.
            let mut is_open = false;
            for row in self.measured.phases.iter().filter(|row| row.measured && row.topic == reader.topic) {
                let [_, e2e] = self.latencies(row);
                is_open |= e2e.censored_from_us.is_some_and(|from| from <= reader.e2e.p99_us);
            }
            let amount = Amount { value: reader.e2e.p99_us as f64, is_lower_bound: is_open && reader.e2e.censored > 0 };
            metrics.record_only_for(Metric::EndToEnd(P99), &reader.reader, amount);
        }

        for (group, lag) in delivery.lag_by_group(self.measured.groups.iter().flatten()) {
            let is_measured = |at_ns: &u64| self.rows().any(|row| (row.start_ns..row.end_ns).contains(at_ns));
            if let Some(lag) = lag.iter().filter(|(at_ns, _)| is_measured(at_ns)).map(|(_, records)| *records).max() {
                metrics.record_only_for(Metric::Lag, group, lag);
            }
            for reader in delivery.readers.iter().filter(|reader| reader.reader == group) {
                metrics.record_for(Metric::Repeated, group, reader.repeated);
                if !self.is_from_generator() {
                    metrics.record_for(Metric::Evicted, group, reader.evictions);
                }
                if let Some(queue) = &reader.queue {
                    metrics.record_for(Metric::Deliveries, group, queue.deliveries);
                    metrics.record_for(Metric::Redelivered, group, queue.redelivered);
                    metrics.record_for(Metric::Accepted, group, queue.accepted);
                    metrics.record_for(Metric::Released, group, queue.released);
                    metrics.record_for(Metric::Rejected, group, queue.rejected);
                    metrics.record_for(Metric::Archived, group, reader.archived);
                }
            }
        }
    }

    fn record_harm(self, metrics: &mut Recorder, delivery: &StoredDelivery) {
        for row in delivery.readers.iter().filter(|row| row.acked > 0) {
            metrics.record_for(Metric::Unread, &row.reader, row.missed());
            if let Some(commits) = &row.commits {
                metrics.record_for(Metric::Uncommitted, &row.reader, commits.uncommitted);
            }
            if let Some(trend) = row.lag_trend(self.phase) {
                metrics.record_for(Metric::LagGrowth, &row.reader, trend.per_second(trend.growth));
            }
        }

        for row in &delivery.duplicates {
            let amount = Amount { value: row.records as f64, is_lower_bound: row.is_lower_bound };
            metrics.record_for(Metric::Duplicated, &row.load, amount);
        }
    }

    fn record_members(self, metrics: &mut Recorder, delivery: &StoredDelivery) {
        for size in &delivery.group_sizes {
            metrics.record_for(Metric::Consumers, &size.group, u64::from(size.members));
        }
        for group in self.measured.groups.iter().flatten().map(|row| &row.group) {
            // A group without crashes, dead letters or skipped records has no row.
            let row = delivery.applications.iter().find(|row| row.group == *group);
            metrics.record_for(Metric::Crashes, group, row.map_or(0, |row| row.crashes));
            metrics.record_for(Metric::DeadLetters, group, row.map_or(0, |row| row.dead_letters));
            metrics.record_for(Metric::Skipped, group, row.map_or(0, |row| row.skipped));
        }
    }

    fn record_cluster_state(self, metrics: &mut Recorder, usage: &StoredUsage) {
        metrics.record(Metric::Fencings, usage.times("fenced"));
        metrics.record(Metric::LeaderChanges, usage.times("leader_changed"));
        metrics.record(Metric::IsrShrinks, usage.times("isr_shrunk"));
        metrics.record(Metric::Elections, usage.times("controller_changed"));

        let overlaps = |at_ns: u64| self.has_instant(at_ns) || self.has_instant(at_ns.saturating_add(BIN_NS - 1));
        let bins = self.measured.bins.iter().filter(|bin| overlaps(bin.at_ns));
        for (leaderless, under_replicated) in SortedSet::from_iter(bins.map(|it| (it.leaderless, it.under_replicated)))
        {
            metrics.record(Metric::Leaderless, u64::from(leaderless));
            metrics.record(Metric::UnderReplicated, u64::from(under_replicated));
        }
    }

    fn record_operations(self, metrics: &mut Recorder, operations: &Operations) {
        if let Some(periods) = &operations.out_of_sync {
            metrics.record(Metric::InSyncTime, Amount::time(0, false));
            for period in periods.iter().filter(|it| self.overlaps(it.start_ns, it.end_ns)) {
                metrics.record(Metric::InSyncTime, Amount::time(period.length_ns(), period.is_unfinished));
            }
        }
        for row in &operations.reassignments {
            if self.phase.is_none() || self.overlaps(row.start_ns, row.end_ns) {
                metrics.record(Metric::ReassignmentTime, Amount::time(row.length_ns(), !row.is_finished()));
            }
        }
        for row in &operations.moved_keys {
            metrics.record(Metric::MovedKeys, Amount { value: row.moved as f64, is_lower_bound: row.is_sample });
        }

        let usage = &operations.brokers;
        for metric in sampled_metrics() {
            let is_lower_bound = metric == Metric::ProducerIds && usage.has_too_few_producers;
            for broker in usage.names() {
                if let Some(value) = usage.aggregate(broker, metric, &|at_ns| self.has_sample(at_ns)) {
                    metrics.record_for(metric, broker, Amount { value: value as f64, is_lower_bound });
                }
            }
        }
    }

    fn record_resources(self, metrics: &mut Recorder, usage: &StoredUsage) {
        let acked = Totals::of(self.rows()).acked as f64;
        // Only a simulated run counts syncs, requests, bytes and events.
        if usage.real.is_none() {
            metrics.record_ratio(Metric::Requests, usage.requests, acked);
            metrics.record_ratio(Metric::NetworkBytes, usage.network_bytes, acked);
            metrics.record_ratio(Metric::Events, usage.events, acked);
        }
        if usage.real.is_none() && usage.whose.as_ref().is_none_or(|mode| mode.traced.is_none()) {
            metrics.record_ratio(Metric::Syncs, usage.syncs, acked);
            metrics.record_ratio(Metric::DiskBytes, usage.disk_bytes, acked);
        }
        metrics.record_ratio(Metric::SyncTime, usage.sync_ns, usage.syncs as f64 * 1e3);
        for row in usage.resources.iter().filter(|row| self.phase.is_none_or(|phase| phase == row.phase)) {
            metrics.record(Metric::Busiest, row.busy_bp as f64 / 100.0);
        }

        for (metric, hosts) in [(Metric::Cpu, HostKind::Nodes), (Metric::ClientCpu, HostKind::Clients)] {
            let work = usage.work.iter().filter(|row| row.of == hosts);
            if let Some(cpu_ns) = work.map(|row| row.cpu_ns).reduce(u64::saturating_add) {
                metrics.record_ratio(metric, cpu_ns, acked * 1e3);
            }
        }
        for &(word, work) in Work::WORDS {
            if let Some(row) = usage.work.iter().find(|row| row.of == HostKind::Nodes && row.kind == word) {
                metrics.record_ratio(Metric::Service(work), row.cpu_ns, row.times as f64 * 1e3);
            }
        }

        let Some(traffic) = usage.racks.as_ref().filter(|traffic| traffic.measured_ns > 0) else { return };
        metrics.record(Metric::CrossRackGb, traffic.month_gb(traffic.crossing_bytes()));
        for row in traffic.kinds.iter().filter(|row| row.kind != TrafficKind::Other) {
            metrics.record_only_for(Metric::CrossRackGb, row.kind.word(), traffic.month_gb(row.crossing_bytes));
        }
        if let Some(micros) = traffic.month_cost_micros() {
            metrics.record_ratio(Metric::CrossRackCost, micros, 1e6);
        }
    }

    /// The produce latency and the end-to-end latency of a phase row.
    pub(super) fn latencies(self, row: &PhaseRow) -> [CensoredLatency; 2] {
        let delivered = self.delivery().is_some().then_some(&row.delivery);
        let mut latencies = [
            CensoredLatency::new(row.latency, delivered.and_then(|delivered| delivered.censored_us)),
            CensoredLatency::new(row.e2e, delivered.and_then(|delivered| delivered.censored_e2e_us)),
        ];
        let unmeasured_from_us = delivered.and_then(|delivered| delivered.unmeasured_from_us);
        for (latency, from_us) in latencies.iter_mut().zip(unmeasured_from_us.into_iter().flatten()) {
            latency.bound_from(from_us);
        }

        // A percentile that may be that of a failed record says only how fast the failure was.
        for (latency, is_e2e) in latencies.iter_mut().zip([false, true]) {
            let mut percentiles =
                [500, 900, 950, 990, 999].map(Statistic::Quantile).into_iter().chain([Statistic::Max]);
            if let Some(first) = percentiles.find(|it| row.latency_limit_us(is_e2e, *it).is_none()) {
                latency.bound_from(latency.latency.us(first));
            }
        }
        latencies
    }

    /// The row of each load in the selected phases.
    fn rows(self) -> impl Iterator<Item = &'a PhaseRow> {
        self.measured.phases.iter().filter(move |row| self.has_row(row))
    }

    fn has_row(self, row: &PhaseRow) -> bool {
        self.selects_phase(&row.phase, row.measured)
    }

    fn selects_phase(self, name: &str, is_measured: bool) -> bool {
        self.phase.map_or(is_measured, |phase| phase == name)
    }

    /// Whether a time is in one of the selected phases.
    fn has_instant(self, at_ns: u64) -> bool {
        let window = self.windows.iter().find(|window| (window.start_ns..window.end_ns).contains(&at_ns));
        window.is_some_and(|window| self.selects_phase(&window.name, window.measured))
    }

    /// Whether a period overlaps one of the selected phases.
    fn overlaps(self, start_ns: u64, end_ns: u64) -> bool {
        self.selected_windows().any(|window| window.start_ns < end_ns && start_ns < window.end_ns)
    }

    /// Whether a sample with this time is in a selected phase. A sample on a phase boundary belongs to the phase that
    /// ends there, even if that phase has zero length.
    fn has_sample(self, at_ns: u64) -> bool {
        self.selected_windows().any(|it| at_ns == it.end_ns || it.start_ns < at_ns && at_ns < it.end_ns)
    }

    fn selected_windows(self) -> impl Iterator<Item = &'a Window> {
        self.windows.iter().filter(move |window| self.selects_phase(&window.name, window.measured))
    }

    fn delivery(self) -> Option<&'a StoredDelivery> {
        self.usage?.delivery.as_ref()
    }

    /// Whether the run used the load generator, which does not count evictions.
    fn is_from_generator(self) -> bool {
        let real = self.usage.and_then(|usage| usage.real.as_ref());
        real.is_some_and(|real| real.notes.iter().any(|(name, _)| name == RealTarget::GENERATOR))
    }

    fn first_fault_ns(self) -> Option<u64> {
        self.measured.faults.iter().map(|row| row.span.start_ns).min()
    }

    /// When the loads ended.
    fn end_ns(self) -> u64 {
        self.measured.phases.iter().map(|row| row.end_ns).max().unwrap_or(u64::MAX)
    }
}
