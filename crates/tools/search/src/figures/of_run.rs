//! Takes the figures of a run from its result, and sees which of them are only lower bounds.

use collections::{SortedMap, SortedSet};
use protocol::run_time::Time;
use report::measure::{Delivery, FaultRow, Latency, OUTAGE_NS, PhaseRow, Totals};
use report::racks::TrafficKind;
use report::{OutageRow, PhasesEnd, SloRow, StoredMeasured, StoredResult, StoredUsage};

use super::kinds::{Kind, Unit, load_key, objective_key};
use crate::amount::Amount;

/// The values of a run by their keys. They have few digits, so that they read back from JSON exactly.
pub type Figures = SortedMap<String, f64>;

/// The same, each with whether it is only a lower bound.
pub type Amounts = SortedMap<String, Amount>;

/// The figures of a run of which only these are known, as of one of `bench` on real brokers.
pub fn of_measured(measured: &StoredMeasured, outages: &[OutageRow]) -> Amounts {
    Taken::from_run(measured, None, outages).amounts
}

/// The figures of a run, of its loads and of its objectives. One that the run does not have is absent: older releases
/// stored less.
pub fn of_result(result: &StoredResult) -> Amounts {
    let outages = result.outages.as_deref().unwrap_or_default();
    let mut taken = Taken::from_run(&result.measured, result.usage.as_ref(), outages);
    for row in &result.slo {
        taken.add_objective(row);
    }
    taken.amounts
}

/// A latency, and the age of its youngest sample that had not ended, if such samples matter.
struct Censored {
    latency: Latency,
    open_from_us: Option<u64>,
}

impl Censored {
    /// `ages_us` are those of the youngest and the oldest sample without an end. As for objectives, they matter if the
    /// oldest has waited for more than 500 ms. Without ages any such sample may be the youngest.
    fn new(latency: Latency, ages_us: Option<(u64, u64)>) -> Self {
        let (youngest_us, oldest_us) = ages_us.unwrap_or((0, latency.max_us));
        let matters = latency.censored > 0 && oldest_us.saturating_mul(1_000) > OUTAGE_NS;
        Self { latency, open_from_us: matters.then_some(youngest_us) }
    }

    /// The value of one of its percentiles.
    fn amount(&self, micros: u64) -> Amount {
        Amount { value: micros as f64, is_lower_bound: self.open_from_us.is_some_and(|from| from <= micros) }
    }

    /// Whether one of its statistics is a bound with this value.
    fn has_bound(&self, micros: f64) -> bool {
        let Latency { p50_us, p90_us, p95_us, p99_us, p999_us, max_us, mean_us, .. } = self.latency;
        let ranked = [p50_us, p90_us, p95_us, p99_us, p999_us, max_us];
        ranked.into_iter().any(|it| self.amount(it) == Amount::at_least(micros))
            || self.open_from_us.is_some() && mean_us as f64 == micros
    }
}

/// The figures that have been taken so far.
struct Taken<'a> {
    measured: &'a StoredMeasured,
    delivery: Option<&'a Delivery>,
    /// When the loads ended.
    end_ns: u64,
    amounts: Amounts,
}

impl<'a> Taken<'a> {
    fn from_run(measured: &'a StoredMeasured, usage: Option<&'a StoredUsage>, outages: &[OutageRow]) -> Self {
        let delivery = usage.and_then(|usage| usage.delivery.as_ref());
        let end_ns = measured.phases.iter().map(|row| row.end_ns).max().unwrap_or(u64::MAX);
        let mut taken = Self { measured, delivery, end_ns, amounts: Amounts::new() };
        taken.add_writers();
        taken.add_latencies();
        taken.add_faults(outages);
        taken.add_recovery();
        taken.add_groups();
        if let Some(usage) = usage {
            taken.add_readers(usage);
            taken.add_events(usage);
            taken.add_costs(usage);
            taken.add_racks(usage);
        }
        taken
    }

    fn measured_rows(&self) -> impl Iterator<Item = &'a PhaseRow> + use<'a> {
        self.measured.phases.iter().filter(|row| row.measured)
    }

    /// Adds an amount. Of several with one key the largest counts.
    fn add(&mut self, key: &str, amount: Amount) {
        let amount = Amount { value: (amount.value * 1e6).round() / 1e6, ..amount };
        self.amounts.entry(key.to_owned()).and_modify(|known| *known = known.max(amount)).or_insert(amount);
    }

    /// Adds an amount of a load, of which the run has the largest.
    fn add_of_load(&mut self, key: &str, load: &str, amount: Amount) {
        self.add(key, amount);
        self.add(&load_key(key, load), amount);
    }

    fn add_count(&mut self, key: &str, count: u64) {
        self.add(key, Amount::exact(count as f64));
    }

    fn add_time(&mut self, key: &str, nanos: u64, is_lower_bound: bool) {
        self.add(key, Amount { value: nanos as f64 / 1e3, is_lower_bound });
    }

    /// Adds `value` divided by `divisor`, unless that is 0.
    fn add_ratio(&mut self, key: &str, value: u64, divisor: f64) {
        if divisor > 0.0 {
            self.add(key, Amount::exact(value as f64 / divisor));
        }
    }

    fn add_writers(&mut self) {
        let totals = Totals::of(self.measured_rows());
        self.add_ratio("offered", totals.offered, totals.seconds);
        self.add_ratio("throughput", totals.acked, totals.seconds);
        self.add_count("errors", totals.errors);
        let loads: SortedSet<&str> = self.measured_rows().map(|row| row.load.as_str()).collect();
        for load in loads {
            let own = Totals::of(self.measured_rows().filter(|row| row.load == load));
            if own.offered > 0 {
                self.add_ratio(&load_key("throughput", load), own.acked, own.seconds);
                self.add_count(&load_key("errors", load), own.errors);
            }
        }
        if let Some(ramp) = self.measured.ramps.iter().flatten().last() {
            self.add("capacity", Amount { value: ramp.capacity_per_s, is_lower_bound: !ramp.is_saturated });
        }
        if let Some(lost) = self.measured.lost {
            self.add_count("lost", lost);
        }
    }

    /// The latencies up to the acknowledgement and up to a consumer, of the row of `phases` with this index.
    fn latencies(&self, index: usize) -> [Censored; 2] {
        let row = &self.measured.phases[index];
        let more = self.delivery.and_then(|delivery| delivery.phases.get(index));
        [
            Censored::new(row.latency, more.and_then(|more| more.censored_us)),
            Censored::new(row.e2e, more.and_then(|more| more.censored_e2e_us)),
        ]
    }

    fn add_latencies(&mut self) {
        for (index, row) in self.measured.phases.iter().enumerate().filter(|(_, row)| row.measured) {
            let [acked, e2e] = self.latencies(index);
            if row.latency.samples > 0 {
                self.add("p50", acked.amount(row.latency.p50_us));
                self.add("p90", acked.amount(row.latency.p90_us));
                self.add_of_load("p99", &row.load, acked.amount(row.latency.p99_us));
                self.add("p99.9", acked.amount(row.latency.p999_us));
            }
            if row.e2e.samples > 0 {
                self.add_of_load("e2e-p99", &row.load, e2e.amount(row.e2e.p99_us));
            }
            let is_read = self.delivery.is_some_and(|it| it.readers.iter().any(|reader| reader.topic == row.topic));
            if is_read || row.e2e.samples > 0 {
                self.add_of_load("lag", &row.load, Amount::exact(row.lag_max as f64));
            }
        }
    }

    fn add_readers(&mut self, usage: &StoredUsage) {
        let Some(delivery) = self.delivery else { return };
        for reader in delivery.readers.iter().filter(|reader| reader.e2e.samples > 0) {
            // Only the rows of the writers have the ages of what no reader got.
            let mut is_open = false;
            for (index, row) in self.measured.phases.iter().enumerate() {
                let [_, e2e] = self.latencies(index);
                is_open |= row.measured && row.topic == reader.topic && e2e.amount(reader.e2e.p99_us).is_lower_bound;
            }
            let amount = Amount { value: reader.e2e.p99_us as f64, is_lower_bound: is_open && reader.e2e.censored > 0 };
            self.add(&load_key("e2e-p99", &reader.reader), amount);
        }
        // The load generator does not count evictions.
        let is_generated = usage.real.iter().flat_map(|real| &real.notes).any(|(name, _)| name == "generator");
        let mut counts: SortedMap<String, u64> = SortedMap::new();
        for (group, lag) in delivery.lag_by_group(self.measured.groups.iter().flatten()) {
            let is_measured = |at_ns: &u64| self.measured_rows().any(|row| (row.start_ns..row.end_ns).contains(at_ns));
            let lag = lag.iter().filter(|(at_ns, _)| is_measured(at_ns)).map(|(_, records)| *records).max();
            if let Some(lag) = lag {
                self.add_count(&load_key("lag", group), lag);
            }
            for reader in delivery.readers.iter().filter(|reader| reader.reader == group) {
                let mut own = vec![("repeated", reader.repeated)];
                if !is_generated {
                    own.push(("evicted", reader.evictions));
                }
                if let Some(queue) = &reader.queue {
                    own.extend([("redelivered", queue.redelivered), ("archived", reader.archived)]);
                }
                for (key, count) in own {
                    for key in [key.to_owned(), load_key(key, group)] {
                        let sum = counts.entry(key).or_default();
                        *sum = sum.saturating_add(count);
                    }
                }
            }
        }
        for (key, count) in counts {
            self.add_count(&key, count);
        }
    }

    fn add_faults(&mut self, outages: &[OutageRow]) {
        let is_unserved = self.measured.unserved.as_ref().is_some_and(|partitions| !partitions.is_empty());
        let end = PhasesEnd::of(&self.measured.phases, &self.measured.faults);
        let is_out = is_unserved || outages.iter().any(|it| end.cuts(Time(it.from_ns), Time(it.to_ns)));
        for FaultRow { span, unavailable_ns, .. } in &self.measured.faults {
            self.add_time("outage", *unavailable_ns, is_out);
            if span.kind == "roll" {
                self.add_time("roll-time", span.end_ns.saturating_sub(span.start_ns), span.end_ns >= self.end_ns);
            }
        }
    }

    fn add_recovery(&mut self) {
        let faults = &self.measured.faults;
        let is_known = |row: &FaultRow| row.recover_ns.or(row.recover_after_ns).is_some();
        if faults.iter().any(is_known) {
            // A fault of which nothing is known may have had the longest recovery.
            for row in faults {
                let nanos = row.recover_ns.or(row.recover_after_ns).unwrap_or(0);
                self.add_time("recovered", nanos, row.recover_ns.is_none());
            }
        }
        if let Some(last) = faults.last()
            && is_known(last)
        {
            self.add_count("not-recovered", u64::from(last.recover_ns.is_none()));
        }
    }

    fn add_groups(&mut self) {
        let groups = self.measured.groups.as_deref().unwrap_or_default();
        for stall in groups.iter().flat_map(|group| &group.stalls) {
            let goes_on = stall.length_ns > OUTAGE_NS && stall.start_ns.saturating_add(stall.length_ns) >= self.end_ns;
            self.add_time("no-progress", stall.length_ns, goes_on);
        }
        let rebalances = Vec::from_iter(groups.iter().flat_map(|group| &group.rebalances));
        // Each group has a first rebalance. Without it they were not observed.
        if !rebalances.is_empty()
            && let Some(first_fault) = self.measured.faults.iter().map(|row| row.span.start_ns).min()
        {
            let since = || rebalances.iter().filter(|rebalance| rebalance.start_ns >= first_fault);
            let total: u64 = since().map(|rebalance| rebalance.end_ns.saturating_sub(rebalance.start_ns)).sum();
            let goes_on = since().any(|rebalance| rebalance.end_ns >= self.end_ns);
            self.add_time("rebalance-time", total, goes_on);
        }
    }

    fn add_events(&mut self, usage: &StoredUsage) {
        if let Some(delivery) = self.delivery {
            let phases = self.measured.phases.iter().zip(&delivery.phases).filter(|(row, _)| row.measured);
            if let Some(expired) = phases.map(|(_, delivered)| delivered.expired).reduce(u64::saturating_add) {
                self.add_count("expired", expired);
            }
            if self.measured.groups.as_ref().is_some_and(|groups| !groups.is_empty()) {
                self.add_count("crashes", delivery.applications.iter().map(|row| row.crashes).sum());
            }
        }
        for (key, event) in [
            ("fencings", "fenced"),
            ("leader-changes", "leader_changed"),
            ("isr-shrinks", "isr_shrunk"),
            ("elections", "controller_changed"),
        ] {
            self.add_count(key, usage.times(event));
        }
    }

    /// What was used for each acknowledged record, and what each kind of work took.
    fn add_costs(&mut self, usage: &StoredUsage) {
        let acked = Totals::of(self.measured_rows()).acked as f64;
        // Only a simulated world counts these.
        if usage.real.is_none() {
            self.add_ratio("syncs", usage.syncs, acked);
            self.add_ratio("requests", usage.requests, acked);
            self.add_ratio("network-bytes", usage.network_bytes, acked);
            self.add_ratio("disk-bytes", usage.disk_bytes, acked);
            self.add_ratio("events", usage.events, acked);
        }
        self.add_ratio("sync-time", usage.sync_ns, usage.syncs as f64 * 1e3);
        for (key, of) in [("cpu", "nodes"), ("client-cpu", "clients")] {
            let work = usage.work.iter().filter(|row| row.of == of);
            if let Some(cpu_ns) = work.map(|row| row.cpu_ns).reduce(u64::saturating_add) {
                self.add_ratio(key, cpu_ns, acked * 1e3);
            }
        }
        for row in usage.work.iter().filter(|row| row.of == "nodes") {
            self.add_ratio(&format!("service-{}", row.kind), row.cpu_ns, row.times as f64 * 1e3);
        }
    }

    /// In all, and for each kind of traffic that has records.
    fn add_racks(&mut self, usage: &StoredUsage) {
        let Some(traffic) = usage.racks.as_ref().filter(|traffic| traffic.measured_ns > 0) else { return };
        self.add("cross-rack-gb", Amount::exact(traffic.month_gb(traffic.crossing_bytes())));
        if let Some(micros) = traffic.month_cost_micros() {
            self.add_ratio("cross-rack-cost", micros, 1e6);
        }
        for row in traffic.kinds.iter().filter(|row| row.kind != TrafficKind::Other) {
            self.add(&load_key("cross-rack-gb", row.kind.word()), Amount::exact(traffic.month_gb(row.crossing_bytes)));
        }
    }

    fn add_objective(&mut self, row: &SloRow) {
        let key = objective_key(&row.expr);
        let Some(kind) = Kind::of_part(&key) else { return };
        if row.value == "never" {
            // What never ended took longer than its phase, if it names one.
            let phase = self.measured.phases.iter().find(|it| key.ends_with(&format!(" in {}", it.phase)));
            self.add_time(&key, phase.map_or(0, |it| it.end_ns.saturating_sub(it.start_ns)), true);
            return;
        }
        let Some(raw) = row.value_raw else { return };
        let value = match kind.unit {
            Unit::Micros => raw / 1e3,
            Unit::Percent => raw * 100.0,
            Unit::PerSecond | Unit::Count => raw,
        };
        // The rows of older builds mark a bound only where that decides their verdict.
        let is_same = |whole: &Amount| whole.is_lower_bound && (whole.value - value).abs() < 1e-3;
        let mut is_lower_bound = row.value.starts_with('>') || self.amounts.get(&kind.family).is_some_and(is_same);
        if kind.unit == Unit::Micros {
            let mut latencies = (0..self.measured.phases.len()).flat_map(|index| self.latencies(index));
            is_lower_bound |= latencies.any(|latency| latency.has_bound(value));
        }
        self.add(&key, Amount { value, is_lower_bound });
    }
}
