//! Sums up all runs: verdicts, faults, branches, statistics and cost.

use std::time::Duration;

use collections::SortedMap;
use local_machine::exit::{INTERRUPTED, OUT_OF_TIME};
use protocol::run_time::nanos;
use report::metrics::{Amount, Unit};
use report::times::clock;
use report::{bytes, columns, count, duration, words_of, wrap};

use super::metrics::{MetricSamples, Spread};
use super::part::Part;
use super::record::Record;
use super::row::fault_words;
use super::summary::Summary;
use super::verdict::SweepVerdict;
use crate::checked_items::CheckedItems;

/// The exit codes from the worst to the best.
const WORST_FIRST: [u8; 7] = [70, 5, 1, 6, 4, 3, 0];

pub fn worse(one: u8, two: u8) -> u8 {
    let rank = |code: u8| WORST_FIRST.iter().position(|known| *known == code).unwrap_or(0);
    if rank(one) <= rank(two) { one } else { two }
}

/// The cost of a sweep.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub struct SweepCost {
    /// The wall time.
    pub wall: Duration,
    /// The CPU time of all runs, including the start of their processes; 0 if the kernel does not report it.
    pub cpu: Duration,
    pub processes: usize,
    /// The most memory of one run.
    pub peak_bytes: u64,
    /// The simulated time of all runs.
    pub simulated: Duration,
}

impl SweepCost {
    pub fn add(&mut self, record: &Record) {
        self.processes += 1 + usize::from(record.compared);
        if let Some(line) = &record.line {
            self.peak_bytes = self.peak_bytes.max(line.peak_bytes);
            self.simulated += Duration::from_nanos(line.virtual_ns);
        }
    }

    pub fn line(&self) -> String {
        let mut words = vec![format!("wall {}", clock(self.wall))];
        if !self.cpu.is_zero() && self.processes > 0 {
            words.push(format!("CPU {}", clock(self.cpu)));
            words.push(format!("{:.0} seeds per core-minute", self.processes as f64 * 60.0 / self.cpu.as_secs_f64()));
            words.push(format!("{} simulated s/CPU-s", count(self.simulated.div_duration_f64(self.cpu) as u64)));
        }
        words.push(format!("memory {} at most in one run", bytes(self.peak_bytes)));
        wrap("cost   ", &words, "  ", WIDTH).join("\n")
    }
}

/// The verdict that belongs to an exit code.
pub(crate) fn verdict_word(code: u8) -> &'static str {
    match code {
        0 => "PASS",
        4 => "INCONCLUSIVE",
        OUT_OF_TIME => "INCOMPLETE",
        INTERRUPTED => "INTERRUPTED",
        _ => "FAIL",
    }
}

/// The verdict with its exit code.
pub fn verdict_line(code: u8) -> String {
    let word = verdict_word(code);
    if matches!(code, 0 | INTERRUPTED) { word.to_owned() } else { format!("{word}   (exit {code})") }
}

/// The results of one scenario.
#[derive(Clone, Debug, Default)]
struct OfScenario {
    name: String,
    timers: String,
    hardware: String,
    /// How far a profile with costs can be trusted.
    trust: Option<String>,
    counts: SortedMap<SweepVerdict, usize>,
    summary: Summary,
    memory: MetricSamples,
    cpu: MetricSamples,
}

/// The numbers of runs in which a kind of fault began, and in which it had an effect.
#[derive(Clone, Copy, Debug, Default)]
struct FaultRuns {
    began: usize,
    effective: usize,
}

/// The results of all runs.
#[derive(Clone, Debug, Default)]
pub struct Totals {
    scenarios: Vec<OfScenario>,
    done: usize,
    compared: usize,
    worst: u8,
    /// By the word of the fault.
    faults: SortedMap<String, FaultRuns>,
    /// For each of `probe::PROBES` whether a run reached it.
    reached: Vec<bool>,
    stuck: SortedMap<String, usize>,
    pub checks: CheckedItems,
}

impl Totals {
    /// Sums up the runs of these parts.
    pub fn of(parts: &[Part]) -> Self {
        let mut totals = Self { reached: vec![false; probe::PROBES.len()], ..Self::default() };
        for Part { head, records } in parts {
            let options = head.order.options();
            let is_shared = parts.iter().all(|other| other.head.order.options() == options);
            let name = head.scenario.clone() + if is_shared { "" } else { &options };
            let hardware = head.hardware_name().to_owned();
            let trust = head.hardware.as_ref().map(|profile| profile.trust.clone());
            let timers = head.timers.clone();
            let summary = Summary::of(records, &head.order.metrics);
            let mut scenario = OfScenario { name, hardware, trust, timers, summary, ..OfScenario::default() };
            for record in records {
                totals.add(&mut scenario, record);
            }
            totals.scenarios.push(scenario);
        }
        totals
    }

    fn add(&mut self, scenario: &mut OfScenario, record: &Record) {
        self.worst = worse(self.worst, record.verdict.exit_code());
        self.done += 1;
        self.compared += usize::from(record.compared);
        *scenario.counts.entry(record.verdict).or_insert(0) += 1;
        let Some(line) = &record.line else { return };
        let seed = record.seed;
        if record.has_cost() {
            scenario.memory.add(Some(Amount::exact(line.peak_bytes as f64)), seed);
            scenario.cpu.add(Some(Amount::exact(nanos(line.cpu()) as f64)), seed);
        }
        for (fault, hits) in &line.faults {
            let runs = self.faults.entry(fault.clone()).or_default();
            runs.began += 1;
            runs.effective += usize::from(*hits > 0);
        }
        for index in &line.reached {
            self.reached[*index] = true;
        }
        self.checks.add(&line.checks.unpack());
        if let Some(class) = &line.stuck {
            *self.stuck.entry(class.clone()).or_insert(0) += 1;
        }
    }

    /// The number of runs so far.
    pub fn done(&self) -> usize {
        self.done
    }

    /// The number of runs that did not pass.
    pub fn not_passed(&self) -> usize {
        self.done - self.count(SweepVerdict::Pass)
    }

    /// The exit code of the sweep.
    pub fn worst(&self) -> u8 {
        self.worst
    }

    fn count(&self, verdict: SweepVerdict) -> usize {
        self.scenarios.iter().map(|scenario| scenario.counts.get(&verdict).copied().unwrap_or(0)).sum()
    }

    /// Statistics, faults and branches; with `never` also the names of those that did not occur, and every load.
    pub fn details(&self, never: bool) -> Vec<String> {
        let mut lines = Vec::new();
        self.metrics(&mut lines, never);
        self.faults(&mut lines, never);
        self.stuck(&mut lines);
        lines.extend(self.checks.lines(never, WIDTH));
        self.branches(&mut lines, never);
        lines
    }

    /// The one metric of the short form, if there is one scenario.
    pub fn unavailable(&self) -> Option<String> {
        let [only] = &self.scenarios[..] else { return None };
        let spread = only.summary.spread("outage")?;
        let median = spread.median.show(micros);
        let worst = spread.worst.show(micros);
        Some(format!("outage after a fault: median {median}, worst {worst}  ({})", conditions(only)))
    }

    fn describe_count(&self, verdict: SweepVerdict) -> String {
        let words = match verdict {
            SweepVerdict::Pass => "passed",
            SweepVerdict::Fail => "failed",
            SweepVerdict::Slo => "missed an SLO",
            SweepVerdict::Bug => "errors of simctl",
            other => other.name(),
        };
        format!("{} {words}", self.count(verdict))
    }

    /// The number of runs with each verdict that occurred, in one sentence.
    pub fn short_verdicts(&self) -> String {
        let occurred = SweepVerdict::ALL.into_iter().filter(|it| *it == SweepVerdict::Pass || self.count(*it) > 0);
        let counts = Vec::from_iter(occurred.map(|verdict| self.describe_count(verdict)));
        let mut text = format!("{}: {}", wording::counted(self.done, "run"), counts.join(", "));
        if self.compared > 0 {
            text.push_str(&format!("; {} ran twice to check determinism", self.compared));
        }
        text
    }

    /// The number of runs with each verdict, in all and for each scenario.
    pub fn verdicts(&self) -> Vec<String> {
        let mut words = SweepVerdict::ALL.map(|verdict| self.describe_count(verdict));
        if self.compared > 0 {
            words[4].push_str(&format!(" ({} run twice)", self.compared));
        }
        let mut lines = wrap(&format!("{} runs: ", self.done), &words, ", ", WIDTH);
        if self.scenarios.len() < 2 {
            return lines;
        }
        let mut rows = Vec::new();
        for scenario in &self.scenarios {
            let mut words: Vec<String> = SweepVerdict::ALL
                .iter()
                .filter_map(|verdict| Some(format!("{} {}", scenario.counts.get(verdict)?, verdict.name())))
                .collect();
            if scenario.summary.not_recovered.runs > 0 {
                words.push(format!("{} not recovered", scenario.summary.not_recovered.runs));
            }
            let unavailable = scenario.summary.spread("outage").map_or(String::new(), |spread| {
                let most = if spread.worst.is_lower_bound { "" } else { "at most " };
                format!("   outage {most}{} ({})", spread.worst.show(micros), spread.seed)
            });
            rows.push(vec![format!("  {}", scenario.name), words.join(" · ") + &unavailable]);
        }
        lines.extend(columns::align(&rows, "  ", 0..0));
        lines
    }

    fn metrics(&self, lines: &mut Vec<String>, with_all_loads: bool) {
        let [only] = &self.scenarios[..] else { return };
        let of_loads = only.summary.rows.iter().filter(|row| row.kind.is_of_load()).count();
        let has_loads = with_all_loads || of_loads <= LOAD_ROWS;
        let mut rows = Vec::new();
        for row in only.summary.rows.iter().filter(|row| has_loads || !row.kind.is_of_load()) {
            let unit = row.kind.unit;
            let show = |value| if unit == Unit::Micros { micros(value) } else { unit.show(value) };
            rows.push(MetricRow::new(&row.name(), &row.spread, self.done, show));
        }
        if let Some(spread) = only.cpu.spread(false) {
            rows.push(MetricRow::new("CPU", &spread, self.done, |ns| duration(ns as u64)));
        }
        if let Some(spread) = only.memory.spread(false) {
            rows.push(MetricRow::new("memory", &spread, self.done, |size| bytes(size as u64)));
        }
        if rows.is_empty() {
            return;
        }
        lines.extend(only.trust.iter().flat_map(|trust| wrap("  ", &words_of(trust), " ", WIDTH)));
        let head = format!("{:>10} {:>10} {:>10}  seed", "median", "p99", "worst");
        let mut table = vec![vec![columns::pad("  figure", 14), head]];
        for MetricRow { name, cells: [median, p99, worst], seed, note } in rows {
            table.push(vec![format!("  {name}"), format!("{median:>10} {p99:>10} {worst:>10}  {seed:<4}  {note}")]);
        }
        let mut table = columns::align(&table, " ", 0..0);
        let of = format!("  ({})", conditions(only));
        if table[0].len() + of.len() <= WIDTH {
            table[0] += &of;
        } else {
            lines.push(of);
        }
        lines.extend(table);
        if !has_loads {
            lines.push(format!("  and {of_loads} per-workload metrics (-v, or the page)"));
        }
        lines.extend(only.summary.missing.iter().map(|sentence| format!("  {sentence}")));
        lines.extend(only.summary.not_recovered_sentence().map(|sentence| format!("  {sentence}")));
    }

    fn faults(&self, lines: &mut Vec<String>, with_never: bool) {
        if self.faults.is_empty() {
            return;
        }
        // The order is that of the vocabulary, in which the faults of one family are together.
        let mut fired = Vec::new();
        let mut idle = Vec::new();
        let mut never = Vec::new();
        for word in fault_words() {
            match self.faults.get(word) {
                None => never.push(word.to_owned()),
                Some(FaultRuns { began, effective: 0 }) => idle.push(format!("{word} {began}")),
                Some(FaultRuns { began, effective }) if began == effective => fired.push(format!("{word} {effective}")),
                Some(FaultRuns { began, effective }) => fired.push(format!("{word} {effective} (of {began})")),
            }
        }
        if fired.len() > FAULTS && !with_never {
            let fired = fired.len();
            let others = idle.len() + never.len();
            lines.push(format!("  faults   {fired} kinds had an effect, {others} had none (-v names them)"));
            return;
        }
        if !fired.is_empty() {
            lines.extend(wrap("  faults   runs in which each had an effect: ", &fired, " · ", WIDTH));
        }
        if !idle.is_empty() {
            lines.extend(wrap("           injected without effect: ", &idle, " · ", WIDTH));
        }
        if with_never && !never.is_empty() {
            lines.extend(wrap("           never began: ", &never, " · ", WIDTH));
        } else if !never.is_empty() {
            lines.push(format!("           never began: {} others (-v names them)", never.len()));
        }
    }

    fn stuck(&self, lines: &mut Vec<String>) {
        let words: Vec<String> = self.stuck.iter().map(|(class, runs)| format!("{class} {runs}")).collect();
        if !words.is_empty() {
            lines.extend(wrap("  stuck    ", &words, " · ", WIDTH));
        }
    }

    fn branches(&self, lines: &mut Vec<String>, with_never: bool) {
        let never: Vec<_> =
            probe::PROBES.iter().zip(&self.reached).filter(|(_, reached)| !**reached).map(|(probe, _)| probe).collect();
        let all = probe::PROBES.len();
        if never.len() == all {
            return;
        }
        let rest = if with_never || never.is_empty() { "" } else { " (-v names the others)" };
        lines.push(format!("  reached  {} of {all} rare code paths{rest}", all - never.len()));
        if !with_never {
            return;
        }
        if never.len() > SENTENCES {
            let names: Vec<String> = never.iter().map(|probe| probe.name.to_owned()).collect();
            lines.extend(wrap("           never: ", &names, " · ", WIDTH));
            lines.push("           (`simctl list --probes` says what they mean)".to_owned());
            return;
        }
        let width = never.iter().map(|probe| probe.name.len()).max().unwrap_or(0);
        for probe in never {
            let head = format!("           never  {:<width$}  ", probe.name);
            lines.extend(wrap(&head, &words_of(probe.about), " ", WIDTH));
        }
    }
}

fn micros(micros: f64) -> String {
    duration((micros * 1e3).round() as u64)
}

/// A row of the table of metrics.
struct MetricRow {
    name: String,
    /// The median, the p99 and the worst.
    cells: [String; 3],
    seed: u64,
    /// Says so if not all runs have an exact value.
    note: String,
}

impl MetricRow {
    fn new(name: &str, spread: &Spread, all_runs: usize, show: impl Fn(f64) -> String) -> Self {
        let note = match (spread.bounded_runs, spread.runs) {
            (0, runs) if runs == all_runs => String::new(),
            (0, runs) => format!("measured in {runs} of the runs"),
            (bounded, runs) => format!("a lower bound in {bounded} of {runs}"),
        };
        let cells = [spread.median, spread.p99, spread.worst].map(|amount| amount.show(&show));
        Self { name: name.to_owned(), cells, seed: spread.seed, note }
    }
}

/// The conditions on which the statistics depend.
fn conditions(scenario: &OfScenario) -> String {
    match scenario.timers.as_str() {
        "" => format!("hardware {}", scenario.hardware),
        timers => format!("timeouts {timers}, hardware {}", scenario.hardware),
    }
}

/// The number of metrics of single loads up to which each has a row.
const LOAD_ROWS: usize = 24;
/// The number of kinds of faults up to which each is named.
const FAULTS: usize = 15;
pub const WIDTH: usize = 100;
/// The number of unreached branches up to which their descriptions are printed. If there are more, only names are.
const SENTENCES: usize = 20;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run_summary::RunSummary;
    use crate::sweep::part::tests::part;

    fn table(lines: Vec<RunSummary>) -> String {
        let lines = Totals::of(&[part(lines.into_iter().map(Some).collect())]).details(false);
        lines.join(" ").split_whitespace().collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn runs_that_did_not_recover_are_counted_and_their_times_stay_bounds() {
        let line = |recovered: Amount| {
            let not_recovered = Amount::exact(u8::from(recovered.is_lower_bound).into());
            let amounts = [("recovered".to_owned(), recovered), ("not-recovered".to_owned(), not_recovered)];
            RunSummary::default().with_amounts(amounts.into())
        };
        let text = table([Amount::exact(4e6), Amount::at_least(25e6), Amount::exact(5e6)].map(line).into());
        assert!(text.contains("recovered 5.00s > 25.0s > 25.0s 2 a lower bound in 1 of 3"), "{text}");
        assert!(text.contains("1 of 3 runs did not recover"), "{text}");
    }

    #[test]
    fn a_line_of_an_earlier_release_has_no_recovery_since_it_may_be_a_bound() {
        let text = table(vec![RunSummary {
            recover_ns: Some(25),
            unavailable_ns: Some(2_000_000_000),
            ..RunSummary::default()
        }]);
        assert!(text.contains("outage 2.00s 2.00s 2.00s 1") && !text.contains("recover"), "{text}");
    }

    #[test]
    fn the_worst_code_is_not_the_largest() {
        assert_eq!(worse(3, 1), 1);
        assert_eq!(worse(1, 5), 5);
        assert_eq!(worse(4, 3), 4);
        assert_eq!(worse(0, 3), 3);
        assert_eq!(worse(70, 1), 70);
        assert_eq!(worse(101, 1), 101, "an unknown code is worse than any known");
    }
}
