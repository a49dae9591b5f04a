//! Checks SLOs: the value, the limit, the number of samples, and the reason if an SLO was missed.
//!
//! Most metrics are looked up in `crate::metrics`, so a new metric needs no code in this folder. The metrics that are
//! computed here need more than a stored result has: the time of each event, each partition's gaps, or a sample count.

use collections::SortedMap;
use history::{History, Keep, Seconds, SendOutcome, SendRef};
use protocol::TopicPartition;
use protocol::run_time::Time;
use scenario::metric::{Need, Quantity};
use scenario::timers::{self, Bound};
use scenario::{Limit, Metric, Op, Phase, Scenario, Scope, Slo, Statistic, When};
use wording::counted;

use crate::measure::lower_bounds::PhasesEnd;
use crate::measure::{
    BIN_NS, Bin, FaultRow, FaultSpan, Gap, Gaps, Latency, OUTAGE_NS, Period, PhaseRow, ReaderRow, Totals, Window,
    lag_max, late_after,
};
use crate::metrics::amount::{Amount, Amounts};
use crate::metrics::kind::{scoped_key, slo_key};
use crate::metrics::of_run;
use crate::metrics::unit::Unit;
use crate::result::evaluation::SloOutage;
use crate::result::identity::RunIdentity;
use crate::result::measurements::Measurements;
use crate::result::rows::{SloRow, SloVerdict};
use crate::text::format::{count, duration, percent, rate};
use counts::CountSources;
use value::Value;

pub(crate) use counts::{Kept, covers_phase};
pub(crate) use value::SloReading;

mod counts;
#[cfg(test)]
mod tests;
mod value;

/// The data against which SLOs are checked.
pub(crate) struct SloInput<'a> {
    pub scenario: &'a Scenario,
    pub identity: &'a RunIdentity,
    pub measurements: &'a Measurements,
    pub history: &'a History,
    /// The periods in which each partition acknowledged no records.
    pub gaps: &'a Gaps<'a>,
    /// The faults as they happened.
    pub faults: &'a [FaultSpan],
    /// The faults that hit the active controller.
    pub faults_of_controller: &'a [FaultSpan],
    /// The times at which the controller quorum elected a leader.
    pub elections: &'a [u64],
    /// The times at which a controller became a candidate.
    pub candidacies: &'a [u64],
    /// Returns the observed causes of a gap in a partition.
    pub causes: &'a dyn Fn(&Gap, &TopicPartition) -> Vec<String>,
    pub kept: Kept<'a>,
    /// Whether a guard has kept records that Kafka may lose, in a run that predicts Kafka.
    pub has_hidden_loss: bool,
    /// When the loads ended.
    pub end_ns: u64,
}

/// A value with the number of its samples.
type SampledValue = Option<(f64, u64)>;

/// The value of an SLO of the form `recover(PROGRAM)`: how long a user's program took to work again after a fault.
#[derive(Clone, PartialEq, Debug)]
pub enum ProgramRecovery {
    /// The SLO is about another metric.
    NotAsked,
    Took {
        nanos: f64,
    },
    Unknown {
        why: String,
    },
}

impl SloInput<'_> {
    /// Measures the value and the limit of every SLO. `recoveries` has one entry for each SLO, or is empty.
    pub fn read_all(&self, recoveries: &[ProgramRecovery]) -> Vec<SloReading> {
        let mut readings = Vec::new();
        for (index, slo) in self.scenario.expect.slo.iter().enumerate() {
            let value = match recoveries.get(index) {
                Some(ProgramRecovery::Took { nanos }) => Some(Value::Exact { number: *nanos, samples: 1 }),
                Some(ProgramRecovery::Unknown { why }) => Some(Value::unknown(why)),
                Some(ProgramRecovery::NotAsked) | None => self.value(slo, &slo.when),
            };
            readings.push(self.reading(slo, value));
        }
        readings
    }

    fn reading(&self, slo: &Slo, value: Option<Value>) -> SloReading {
        let (limit, limit_text) = self.limit(slo);
        SloReading {
            samples: value.as_ref().and_then(Value::sampled).map_or(0, |(_, samples)| samples),
            value,
            recover_after_ns: self.recovery(slo).and_then(|fault| fault.recover_after_ns),
            limit,
            limit_text,
        }
    }

    /// Checks every SLO. If a guarantee was violated (`is_safe` is false), the rows have values but no verdict.
    ///
    /// Also returns the metrics that cannot be computed from a stored result: the SLO values, availability and drain
    /// time.
    pub fn check_all(&self, readings: Vec<SloReading>, is_safe: bool) -> (Vec<SloRow>, Amounts) {
        let mut amounts = Amounts::new();
        let mut record = |key, metric, when: &When, number: Option<f64>, is_lower_bound| {
            let amount = match number {
                // The consumers never caught up, so they would have needed longer than the phase.
                Some(f64::INFINITY) => Amount::time(self.drain_phase(when).map_or(0, |it| it.length), true),
                Some(number) => Amount { value: Unit::of(metric).convert_slo_value(number), is_lower_bound },
                None => return,
            };
            amounts.insert(key, amount.rounded());
        };

        let mut rows = Vec::new();
        for (slo, reading) in self.scenario.expect.slo.iter().zip(readings) {
            let is_exact = matches!(reading.value, Some(Value::Exact { .. }));
            let row = self.build_row(slo, is_safe, reading);
            record(slo_key(&row.expr), slo.metric, &slo.when, row.value_raw, !is_exact);
            rows.push(row);
        }

        let run = &When::Run;
        for (metric, value) in
            [(Metric::Availability, self.availability(run, None)), (Metric::DrainTime, self.drain_time(run))]
        {
            record(metric.name(), metric, run, value.map(|(number, _)| number), false);
        }
        (rows, amounts)
    }

    /// Checks one SLO of a run without violations. If `known` is set, it is used instead of the value from the tables.
    pub fn check_one(&self, slo: &Slo, known: Option<f64>) -> (SloRow, Option<Amount>) {
        let value = known.map(|number| Value::Exact { number, samples: 1 }).or_else(|| self.value(slo, &slo.when));
        let is_lower_bound = !matches!(value, Some(Value::Exact { .. }));
        let row = self.build_row(slo, true, self.reading(slo, value));
        let number = row.value_raw.map(|number| Unit::of(slo.metric).convert_slo_value(number));
        (row, number.map(|value| Amount { value, is_lower_bound }.rounded()))
    }

    /// The longest outage that the configured timeouts explain, for the report. It is the bound of the first SLO whose
    /// limit is `bound`, or else the bound that applies to every send.
    pub fn bound(&self) -> Bound {
        match self.scenario.expect.slo.iter().find(|slo| slo.value == Limit::Bound) {
            Some(slo) => self.bound_of(slo),
            None => timers::bound(self.scenario, self.scenario.expect.keep == Keep::Service),
        }
    }

    /// The bound includes a controller election only if a fault hit the active controller during the SLO's period.
    fn bound_of(&self, slo: &Slo) -> Bound {
        let hits_controller = |period: Period<'_>| {
            self.faults_of_controller.iter().any(|fault| (period.from_ns..period.to_ns).contains(&fault.start_ns))
        };
        timers::bound(self.scenario, self.period(&slo.when).is_some_and(hits_controller))
    }

    /// Compares the measured value with the limit, and builds the row of the SLO.
    fn build_row(&self, slo: &Slo, is_safe: bool, reading: SloReading) -> SloRow {
        let SloReading { value: measured, samples, recover_after_ns, limit, limit_text } = reading;
        let value = measured.as_ref().and_then(Value::sampled).map(|(number, _)| number);
        let why_lower_bound = if let Some(Value::AtLeast { why, .. }) = &measured { Some(why) } else { None };
        let is_minimum = matches!(slo.op, Op::AtLeast | Op::Above);
        let mut row = SloRow {
            expr: slo.text.value.clone(),
            value: value.map_or("-".to_owned(), |value| show_value(slo.metric, value)),
            limit: limit_text,
            op: slo.op.to_string(),
            value_raw: value,
            limit_raw: limit,
            margin: None,
            samples,
            verdict: SloVerdict::NoSamples,
            why: None,
        };
        if why_lower_bound.is_some() {
            row.value = format!("{} {}", if is_count(slo.metric) { ">=" } else { ">" }, row.value);
        }

        if !is_safe {
            row.verdict = SloVerdict::NotJudged;
            row.why = Some("not checked, because an invariant was violated".to_owned());
            return row;
        }
        if let Some(Value::Unknown { why }) = measured {
            row.why = Some(why);
            return row;
        }
        let (Some(value), Some(limit)) = (value, limit) else {
            // No recovery was observed, but the recovery time is known to be at least `recover_after_ns`. If that
            // reaches the limit, the SLO is decided.
            if let Some((after, limit)) = recover_after_ns.zip(limit).filter(|(after, limit)| *after as f64 >= *limit) {
                row.value = format!("> {}", duration(after));
                row.value_raw = Some(after as f64);
                row.margin = (limit != 0.0).then(|| (after as f64 / limit - 1.0) * if is_minimum { 1.0 } else { -1.0 });
                row.samples = 1;
                row.verdict = self.verdict(is_minimum);
            }
            let why = self.recovery(slo).and_then(|fault| fault.recover_why_not.clone());
            row.why = Some(why.unwrap_or_else(|| "no samples".to_owned()));
            return row;
        };

        let met = is_met(slo.op, value, limit);
        let headroom = if is_minimum { value - limit } else { limit - value };
        row.margin = (limit != 0.0).then_some(headroom / limit);
        row.verdict = self.verdict(met);
        if !met && slo.metric == Metric::Unavailable {
            if headroom <= 0.0 && !is_minimum {
                row.why = self.explain_outage(slo);
            }
        } else {
            row.why = self.explain_other_phase(slo, value);
        }

        if met
            && !is_minimum
            && let Some(failed) = self.count_decisive_failures(slo, limit)
        {
            row.verdict = SloVerdict::NoSamples;
            row.margin = None;
            row.why = Some(format!("{} failed, and a failure is no latency of a write", counted(failed, "record")));
        }

        if let Some(why) = why_lower_bound {
            // A lower bound decides the SLO only if every higher value would give the same verdict.
            let is_decided = value > limit || value == limit && matches!(slo.op, Op::AtLeast | Op::Below);
            if !is_decided {
                row.verdict = SloVerdict::NoSamples;
                row.margin = None;
            }
            if !is_decided || is_count(slo.metric) {
                row.why = Some(format!("only a lower bound: {why}"));
            }
        }
        row
    }

    /// Says why the measured value of an SLO is only a lower bound. `None` if the value is exact.
    fn explain_lower_bound(&self, slo: &Slo) -> Option<String> {
        match slo.metric {
            Metric::Unavailable => {
                let period = self.period(&slo.when)?;
                let end = PhasesEnd::of(&self.measurements.measured.phases, &self.measurements.measured.faults);
                let mut parts = self.gaps_of(Scope::of(slo, self.scenario)?.topic).flat_map(|gaps| period.parts(gaps));
                let is_cut = parts.any(|part| end.cuts(Time(part.from_ns), Time(part.to_ns)));
                is_cut.then(|| "an outage was not over when the last phase ended; make that phase longer".to_owned())
            }
            Metric::Capacity => {
                let ramp =
                    self.measurements.measured.ramps.iter().rfind(|ramp| allows_phase(&slo.when, &ramp.phase))?;
                (!ramp.is_saturated).then(|| "the ramp ended before two steps in a row were saturated".to_owned())
            }
            _ => Some(format!(
                "{} had not finished when the run ended; to give them time, add a last phase with `measure = false` \
                 that pauses the producers",
                counted(self.count_unfinished(slo)?, "record")
            )),
        }
    }

    /// The number of unfinished records, if they make the latency of an SLO a lower bound.
    fn count_unfinished(&self, slo: &Slo) -> Option<u64> {
        let (Metric::Produce(statistic) | Metric::Echo(statistic) | Metric::EndToEnd(statistic)) = slo.metric else {
            return None;
        };
        let is_e2e = matches!(slo.metric, Metric::EndToEnd(_));
        let rows = self.rows(&slo.when, Scope::of(slo, self.scenario)?);
        rows.filter_map(|row| row.unfinished(is_e2e, statistic)).max()
    }

    /// The number of failed records, if a latency may be above its limit once they count as the slowest records.
    fn count_decisive_failures(&self, slo: &Slo, limit_ns: f64) -> Option<u64> {
        let (Metric::Produce(statistic) | Metric::Echo(statistic) | Metric::EndToEnd(statistic)) = slo.metric else {
            return None;
        };
        let is_e2e = matches!(slo.metric, Metric::EndToEnd(_));
        let is_read = |row: &&PhaseRow| self.measurements.delivery.readers.iter().any(|it| it.topic == row.topic);
        let may_miss = |row: &&PhaseRow| {
            row.latency_limit_us(is_e2e, statistic).is_none_or(|micros| !is_met(slo.op, micros as f64 * 1e3, limit_ns))
        };

        let rows = self.rows(&slo.when, Scope::of(slo, self.scenario)?).filter(|row| !is_e2e || is_read(row));
        Some(rows.filter(may_miss).map(|row| row.failed + row.unknown).sum()).filter(|failed| *failed > 0)
    }

    /// Returns a note if the value of a phase is caused by the backlog of an earlier phase, or by a fault in a later
    /// phase.
    fn explain_other_phase(&self, slo: &Slo, value: f64) -> Option<String> {
        let When::Phase(_) = slo.when else { return None };
        let scope = Scope::of(slo, self.scenario)?;
        let rows = || self.rows(&slo.when, scope);
        if slo.metric == Metric::Throughput {
            let backlog: u64 = rows().filter_map(PhaseRow::notable_backlog).sum();
            return (backlog > 0)
                .then(|| format!("includes a backlog of {} records from earlier phases", count(backlog)));
        }
        let spill = rows().find_map(|row| {
            let spill = row.delivery.spill.as_ref()?;
            let is_spilled = |nanos: f64, own_us: u64| nanos == value && value > late_after(own_us * 1_000) as f64;
            let nanos = |statistic, latency: &Latency| latency.us(statistic) as f64 * 1e3;
            let is_caused_by_spill = match slo.metric {
                Metric::Produce(it) | Metric::Echo(it) => is_spilled(nanos(it, &row.latency), spill.own_max_us),
                Metric::EndToEnd(it) => is_spilled(nanos(it, &row.e2e), spill.own_e2e_max_us),
                Metric::Errors => spill.errors > 0,
                _ => false,
            };
            is_caused_by_spill.then_some(spill)
        })?;
        Some(format!("caused by records that were in flight when `{}` began in a later phase", spill.fault))
    }

    fn verdict(&self, met: bool) -> SloVerdict {
        match (met, self.scenario.allows("slo")) {
            (true, _) => SloVerdict::Met,
            (false, true) => SloVerdict::Allowed,
            (false, false) => SloVerdict::Missed,
        }
    }

    /// The fault whose recovery the SLO is about.
    fn recovery(&self, slo: &Slo) -> Option<&FaultRow> {
        match (&slo.metric, &slo.when) {
            (Metric::Recover, When::After(label)) if slo.scope.is_none() => {
                self.measurements.measured.faults.iter().find(|row| row.span.label == label.value)
            }
            _ => None,
        }
    }

    /// The longest outage of each SLO that is about outages, by the SLO's index.
    pub fn outages(&self) -> SortedMap<usize, SloOutage> {
        let mut outages = SortedMap::new();
        for (index, slo) in self.scenario.expect.slo.iter().enumerate() {
            if matches!(slo.metric, Metric::Unavailable | Metric::Availability)
                && let Some((partition, gap)) = self.find_outage(slo)
            {
                outages.insert(index, SloOutage { partition: partition.clone(), gap: *gap });
            }
        }
        outages
    }

    /// Finds the longest outage in the period and the scope of an SLO.
    fn find_outage(&self, slo: &Slo) -> Option<(&TopicPartition, &Gap)> {
        let period = self.period(&slo.when)?;
        let topic = Scope::of(slo, self.scenario)?.topic;
        let own = self.gaps.iter().filter(|(partition, _)| topic.is_none_or(|topic| partition.topic == topic));
        let gaps = own.flat_map(|(partition, gaps)| gaps.iter().map(move |gap| (*partition, gap)));
        let length = |gap: &Gap| period.longest(std::slice::from_ref(gap));
        gaps.max_by_key(|(_, gap)| length(gap)).filter(|(_, gap)| length(gap) > 0)
    }

    /// Describes the longest outage of an SLO, with its observed causes.
    fn explain_outage(&self, slo: &Slo) -> Option<String> {
        let (partition, gap) = self.find_outage(slo)?;
        let mut causes = (self.causes)(gap, partition);
        let within = |times: &[u64]| times.iter().filter(|at| (gap.from_ns..gap.to_ns).contains(*at)).count() as u64;
        let candidacies = within(self.candidacies);
        let elections = within(self.elections);
        if candidacies > elections + timers::ROUNDS {
            let elections = counted(elections, "election");
            causes.push(format!("controllers became candidates {candidacies} times for {elections}"));
        }
        if causes.is_empty() {
            causes.push("no cause was observed".to_owned());
        }
        Some(format!("{partition} from {:.1}: {}", Seconds(gap.from_ns), causes.join("; ")))
    }

    /// The period of time that an SLO covers.
    fn period(&self, when: &When) -> Option<Period<'_>> {
        let (from_ns, to_ns) = match when {
            When::Run => {
                let mut measured = self.measurements.windows.iter().filter(|window| window.measured);
                let first = measured.next()?;
                (first.start_ns, measured.next_back().unwrap_or(first).end_ns)
            }
            When::Phase(name) => self.phase(&name.value).map(|window| (window.start_ns, window.end_ns))?,
            When::After(label) => (self.faults.iter().find(|fault| fault.label == label.value)?.start_ns, self.end_ns),
        };
        Some(Period { from_ns, to_ns, faults: self.faults })
    }

    fn phase(&self, name: &str) -> Option<&Window> {
        self.measurements.windows.iter().find(|window| window.name == name)
    }

    /// The limit of an SLO as a number and as text. The number is `None` if the limit refers to a phase without a
    /// value.
    fn limit(&self, slo: &Slo) -> (Option<f64>, String) {
        let limit = match &slo.value {
            Limit::Count(millionths) if slo.metric.spec().quantity == Quantity::Decimal => {
                let limit = *millionths as f64 / 1e6;
                return (Some(limit), limit.to_string());
            }
            Limit::Duration(number) | Limit::Count(number) => *number as f64,
            Limit::Rate(thousandths) => *thousandths as f64 / 1e3,
            Limit::Share(millionths) => f64::from(*millionths) / 1e6,
            Limit::Bound => {
                let bound = self.bound_of(slo);
                return (Some(bound.total_ns as f64), format!("bound {}", duration(bound.total_ns)));
            }
            Limit::PercentOf(hundredths, phase) => {
                let base = match self.value(slo, &When::Phase(phase.clone())) {
                    Some(Value::Exact { number, .. }) => Some(number),
                    Some(Value::AtLeast { number, .. }) if !is_count(slo.metric) => Some(number),
                    _ => None,
                };
                let limit = base.map(|base| base * *hundredths as f64 / 1e4);
                let percent = *hundredths as f64 / 100.0;
                let text = limit.map_or("-".to_owned(), |limit| show_value(slo.metric, limit));
                return (limit, format!("{text} ({percent}% of {})", phase.value));
            }
        };
        (Some(limit), show_value(slo.metric, limit))
    }

    /// Measures the metric of an SLO in the period `when`. `None` without samples.
    fn value(&self, slo: &Slo, when: &When) -> Option<Value> {
        let scope = Scope::of(slo, self.scenario)?;
        let totals = Totals::of(self.rows(when, scope));
        let of = |statistic: Statistic, latency: &Latency| {
            (latency.samples > 0).then(|| (latency.us(statistic) as f64 * 1e3, latency.samples))
        };

        let (number, samples) = match slo.metric {
            Metric::Produce(statistic) | Metric::Echo(statistic) => of(statistic, &totals.latency),
            Metric::EndToEnd(statistic) => of(statistic, &totals.e2e),
            Metric::Throughput => Some((totals.throughput()?, totals.acked)),
            Metric::Errors => (totals.offered > 0).then_some((totals.errors as f64, totals.offered)),
            Metric::Unavailable => self.longest_outage(when, scope.topic),
            Metric::Lag | Metric::Expired => self.lag_or_expired(slo.metric, when, scope),
            Metric::Capacity => {
                let ramp = self.measurements.measured.ramps.iter().rfind(|ramp| allows_phase(when, &ramp.phase))?;
                Some((ramp.capacity_per_s, ramp.steps.len() as u64))
            }
            Metric::DrainTime => self.drain_time(when),
            Metric::Availability => self.availability(when, scope.topic),
            Metric::Recover if matches!(when, When::After(_)) => Some((self.recovery(slo)?.recover_ns? as f64, 1)),
            Metric::Recover => None,
            Metric::Lost if self.has_hidden_loss && self.measurements.measured.lost == 0 => {
                return Some(Value::unknown("the broker has prevented a loss that Kafka may have"));
            }
            metric => {
                let Self { scenario, kept, .. } = *self;
                let Measurements { measured, delivery, windows, .. } = self.measurements;
                let count = CountSources { scenario, measured, delivery, windows, kept, scope, when }.count(metric);
                return Some(count.unwrap_or_else(|| self.look_up(slo, when, scope)));
            }
        }?;

        Some(match self.explain_lower_bound(slo) {
            Some(why) => Value::AtLeast { number, samples, why },
            None => Value::Exact { number, samples },
        })
    }

    /// The highest consumer lag, or the number of records that expired unread. `None` if no topic has a consumer.
    fn lag_or_expired(&self, metric: Metric, when: &When, scope: Scope<'_>) -> SampledValue {
        let Measurements { measured, delivery, .. } = self.measurements;
        let is_read = |topic: &str| delivery.readers.iter().any(|reader| reader.topic == topic);
        let rows: Vec<_> = self.rows(when, scope).filter(|row| is_read(&row.topic)).collect();

        let records = if metric == Metric::Expired {
            rows.iter().map(|row| row.delivery.expired).sum()
        } else {
            let bins = measured.bins.iter().filter(|bin| {
                rows.iter().any(|row| bin.has_lag_of(row.start_ns..row.end_ns, self.end_ns) && row.load == bin.load)
            });
            if scope.reader.is_some() { self.reader_lag_max(scope, bins) } else { lag_max(bins) }.unwrap_or(0)
        };
        (!rows.is_empty()).then_some((records as f64, 1))
    }

    /// The value of a metric that `crate::metrics` computes.
    fn look_up(&self, slo: &Slo, when: &When, scope: Scope<'_>) -> Value {
        let needs = slo.metric.spec().needs;
        let key = match &slo.scope {
            Some(name) if scope.topic.is_none() => scoped_key(slo.metric, scope.reader.unwrap_or(&name.value)),
            _ => slo.metric.name(),
        };
        let phase = if let When::Phase(phase) = when { Some(phase.value.as_str()) } else { None };

        let amounts = of_run::measure_part(self.identity, self.measurements, phase, scope.topic);
        let Some(amount) = amounts.get(&key) else {
            return Value::Unknown { why: format!("this run did not measure `{key}`: it needs {}", needs.describe()) };
        };

        let number = Unit::of(slo.metric).to_slo_value(amount.value);
        if needs == Need::ClusterState && self.identity.real.is_some() {
            Value::at_least(number as u64, "a real cluster is polled, so a brief change may be missed".to_owned())
        } else if amount.is_lower_bound && slo.metric == Metric::ProducerIds {
            Value::at_least(number as u64, "a scaled run has fewer short-lived producers".to_owned())
        } else if amount.is_lower_bound {
            Value::AtLeast { number, samples: 1, why: "the run ended before the measurement was complete".to_owned() }
        } else {
            Value::Exact { number, samples: 1 }
        }
    }

    /// The last phase in `when` that waits for the consumers to catch up.
    fn drain_phase(&self, when: &When) -> Option<&Phase> {
        self.scenario.phases.iter().rfind(|phase| phase.until_no_lag && allows_phase(when, &phase.name.value))
    }

    /// How long the consumers took to catch up. Infinite if they had not caught up when the phase reached its time
    /// limit.
    fn drain_time(&self, when: &When) -> SampledValue {
        let phase = self.drain_phase(when)?;
        let took = self.phase(&phase.name.value).map(|window| window.end_ns - window.start_ns)?;
        Some((if took < phase.length { took as f64 } else { f64::INFINITY }, 1))
    }

    /// The rows of the consumer group or load that an SLO names, one for each topic.
    fn readers<'s>(&'s self, scope: Scope<'s>) -> impl Iterator<Item = &'s ReaderRow> {
        self.measurements.delivery.readers.iter().filter(move |row| Some(row.reader.as_str()) == scope.reader)
    }

    /// The highest lag of that group or load at the ends of these bins.
    fn reader_lag_max<'s>(&self, scope: Scope<'_>, bins: impl Iterator<Item = &'s Bin>) -> Option<u64> {
        let begin_ns = self.measurements.measured.bins.first()?.at_ns;
        let indexes = bins.map(|bin| ((bin.at_ns + BIN_NS / 2).saturating_sub(begin_ns) / BIN_NS) as usize);
        indexes.map(|index| self.readers(scope).filter_map(|row| row.lag_by_bin.get(index)).sum()).max()
    }

    /// The phase rows that an SLO covers. If the SLO names a consumer, they are that consumer's own rows.
    fn rows<'s>(&'s self, when: &'s When, scope: Scope<'s>) -> impl Iterator<Item = &'s PhaseRow> {
        let phases = if scope.reader.is_none() { &self.measurements.measured.phases[..] } else { &[] };
        phases.iter().chain(self.readers(scope).flat_map(|reader| &reader.phases)).filter(move |row| {
            let is_covered = !matches!(when, When::After(_)) && covers_phase(when, &row.phase, row.measured);
            is_covered && scope.has_writer(&row.load, &row.topic)
        })
    }

    /// The gaps of each partition of a topic, or of all.
    fn gaps_of(&self, topic: Option<&str>) -> impl Iterator<Item = &Vec<Gap>> {
        let wanted = move |partition: &TopicPartition| topic.is_none_or(|topic| partition.topic == topic);
        self.gaps.iter().filter(move |(partition, _)| wanted(partition)).map(|(_, list)| list)
    }

    /// The numbers of offered and of acknowledged records in a period. For the load generator they come from the bins
    /// that overlap the period.
    fn sends_within(&self, from: u64, to: u64, scope: Option<&str>) -> (u64, u64) {
        let is_selected = |topic: &str| scope.is_none_or(|selected| topic == selected);
        if self.history.sends.is_empty() {
            let bins = self.measurements.measured.bins.iter().filter(|bin| is_selected(&bin.topic));
            let bins = bins.filter(|bin| from < bin.at_ns + BIN_NS && bin.at_ns < to);
            return bins.fold((0, 0), |(offered, acked), bin| (offered + bin.offered, acked + bin.acked));
        }
        let within = |send: &SendRef<'_>| (from..to).contains(&send.intended_ns) && is_selected(&send.partition.topic);
        let sends = || self.history.sends.iter().filter(within);
        (sends().count() as u64, sends().filter(|send| matches!(send.outcome, SendOutcome::Ok(_))).count() as u64)
    }

    /// The share of the time without an outage: the mean over all partitions that were written to.
    fn availability(&self, when: &When, scope: Option<&str>) -> SampledValue {
        let Period { from_ns: from, to_ns: to, .. } = self.period(when)?;
        let (samples, _) = self.sends_within(from, to, scope);
        let all: Vec<&Vec<Gap>> = self.gaps_of(scope).collect();
        let outages = all.iter().copied().flatten().filter(|gap| gap.length_ns() > OUTAGE_NS);
        let outage_ns: u64 = outages.map(|gap| gap.within(from, to)).sum();
        let total_ns = (to - from) as f64 * all.len() as f64;
        (samples > 0 && total_ns > 0.0).then(|| (1.0 - outage_ns as f64 / total_ns, samples))
    }

    /// The length of the longest outage of any partition.
    fn longest_outage(&self, when: &When, scope: Option<&str>) -> SampledValue {
        let period = self.period(when)?;
        let worst = self.gaps_of(scope).map(|gaps| period.longest(gaps)).max()?;
        let (offered, samples) = self.sends_within(period.from_ns, period.to_ns, scope);
        (offered > 0).then_some((worst as f64, samples))
    }
}

/// True unless the SLO names a different phase. Unlike [`covers_phase`], this includes phases that are not measured.
fn allows_phase(when: &When, phase: &str) -> bool {
    !matches!(when, When::Phase(name) if name.value != phase)
}

fn is_count(metric: Metric) -> bool {
    metric.spec().quantity == Quantity::Count
}

fn show_value(metric: Metric, value: f64) -> String {
    match metric.spec().quantity {
        _ if value.is_infinite() => "never".to_owned(),
        Quantity::Time => duration(value as u64),
        Quantity::Rate => rate(value),
        Quantity::Count => count(value as u64),
        Quantity::Decimal => Unit::Count.show(value),
        Quantity::Share => percent(value),
        Quantity::Size => Unit::Bytes.show(value),
    }
}

fn is_met(op: Op, value: f64, limit: f64) -> bool {
    match op {
        Op::AtMost => value <= limit,
        Op::AtLeast => value >= limit,
        Op::Below => value < limit,
        Op::Above => value > limit,
        Op::Equal => value == limit,
    }
}

impl SloRow {
    /// Whether the value is within the limit, even if the SLO got no verdict because a guarantee was violated.
    #[doc(hidden)]
    pub fn is_within_limit(&self) -> bool {
        let (Some(value), Some(limit)) = (self.value_raw, self.limit_raw) else { return false };
        let all = [Op::AtMost, Op::AtLeast, Op::Below, Op::Above, Op::Equal];
        all.into_iter().any(|op| op.to_string() == self.op && is_met(op, value, limit))
    }
}
