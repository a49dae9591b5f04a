//! Shared code of paired and unpaired comparisons: the outcome, the tolerances of `--allow`, and scenario differences.

use collections::{SortedSet, StableSort};
use report::Verdict;
use report::document::{Block, Document, Table, Tone};
use report::metrics::Kind;
use scenario::metric::View;
use seed_search::sweep::groups::distinct;

use super::arguments::CompareArguments;
use super::screen::Change;

/// By how much a metric may get worse unless `--allow` says otherwise.
pub const ALLOWED: f64 = 0.01;
pub const SIDES: [&str; 2] = ["A", "B"];
/// How a sentence refers to the two sides.
pub(crate) const WHEN: [&str; 2] = ["in A", "in B"];

/// How side B differs from side A.
#[derive(Default)]
pub struct Outcome {
    pub is_worse: bool,
    /// Whether something could not be compared.
    pub is_incomplete: bool,
    /// The metrics whose interval reaches beyond the tolerance, although chance can explain their change.
    pub undecided: Vec<String>,
    pub is_better: bool,
    pub has_equal_traces: bool,
    pub changes: Vec<Change>,
    /// The command of a run that got worse.
    pub next: Option<String>,
}

impl Outcome {
    pub const fn is_unchanged(&self) -> bool {
        !(self.is_worse || self.is_incomplete || self.is_better) && self.undecided.is_empty()
    }

    /// Sets the document's verdict, and returns the exit code for `--gate`.
    pub fn set_verdict(&self, document: &mut Document) -> u8 {
        let (word, tone, gate) = match self {
            Self { is_worse: true, .. } => ("WORSE", Tone::Bad, Verdict::Slo),
            Self { is_incomplete: true, .. } => ("INCOMPLETE", Tone::Warn, Verdict::Inconclusive),
            _ if !self.undecided.is_empty() => ("UNDECIDED", Tone::Warn, Verdict::Inconclusive),
            Self { is_better: true, .. } => ("BETTER", Tone::Good, Verdict::Pass),
            Self { has_equal_traces: true, .. } => ("EQUAL", Tone::Good, Verdict::Pass),
            _ => ("SAME", Tone::Good, Verdict::Pass),
        };
        document.set_verdict(word, tone);
        if !self.is_worse && !self.undecided.is_empty() {
            let metrics = distinct(self.undecided.iter().cloned()).join(", ");
            let text = format!("Compare more seeds or allow more. These may be worse than allowed: {metrics}.");
            document.add(Block::caveat(text));
        }
        gate.exit_code()
    }
}

/// Names the metrics of a scenario that only side A has, if there are any.
pub(crate) fn describe_lacking(name: &str, keys: &[String]) -> Option<String> {
    (!keys.is_empty()).then(|| format!("In {name}, B lacks: {}; --allow METRIC=any ignores a metric.", keys.join(", ")))
}

/// Whether a metric is shown even if it did not change.
pub(crate) fn is_main(kind: &Kind) -> bool {
    let was_requested = !kind.metric.is_in(View::Compare);
    kind.is_of_slo() || kind.is_of_run() && (kind.metric.is_in(View::Key) || was_requested)
}

/// The metrics for which `--allow` sets a limit by name. Both sides must have measured them.
pub fn requested(arguments: &CompareArguments) -> Vec<Kind> {
    let named = arguments.allow.iter().filter_map(|(key, _)| Kind::parse(key.as_ref()?));
    named.filter(|kind| allowed(arguments, kind).is_some_and(f64::is_finite)).collect()
}

/// Says that these metrics of a scenario cannot be compared, because they are only lower bounds. `None` if `--allow`
/// accepts any change of all of them.
pub(crate) fn describe_undecided<'a>(
    name: &str,
    kinds: impl Iterator<Item = &'a Kind>,
    arguments: &CompareArguments,
) -> Option<String> {
    let limited = kinds.filter(|kind| allowed(arguments, kind).is_none_or(f64::is_finite));
    let mut families: Vec<&str> = limited.map(|kind| kind.family.as_str()).collect();
    families.stable_sort();
    families.dedup();
    let flags: Vec<String> = families.iter().map(|family| format!("{family}=any")).collect();
    let flags = flags.join(",");
    (!flags.is_empty()).then(|| format!("In {name}, some metrics are only lower bounds; --allow {flags} ignores them."))
}

/// The share by which `--allow` lets a metric get worse. The most specific entry applies.
pub fn allowed(arguments: &CompareArguments, kind: &Kind) -> Option<f64> {
    let of = |key: Option<&str>| arguments.allow.iter().rfind(|(of, _)| of.as_deref() == key).map(|(_, share)| *share);
    of(Some(&kind.key)).or(of(Some(&kind.metric.name()))).or(of(Some(&kind.family))).or(of(None))
}

/// The lines of a scenario, each with the heading of its table. Each Kafka property counts as a line.
fn lines_with_tables(plan: &str) -> SortedSet<(&str, String)> {
    let mut placed = SortedSet::new();
    let mut table = "";
    for line in plan.lines() {
        if line.starts_with('[') {
            table = line;
        }
        let line = line.trim();
        if let Some((key, properties)) = line.strip_suffix(" }").and_then(|line| line.split_once(" = { \"")) {
            placed.extend(properties.split(", \"").map(|property| (table, format!("{key}.\"{property}"))));
        } else if line != table && !line.is_empty() {
            placed.insert((table, line.to_owned()));
        }
    }
    placed
}

/// A table of the first lines that only one of two scenario files has. `None` if the files have the same lines.
pub(crate) fn changed_lines(plans: [&str; 2]) -> Option<Table> {
    let lines = plans.map(lines_with_tables);
    let mut below = Vec::new();
    for (side, word) in SIDES.iter().enumerate() {
        for (table, line) in lines[side].difference(&lines[1 - side]).take(20) {
            below.push(format!("{word}  {table} {line}"));
        }
    }
    if below.is_empty() {
        return None;
    }
    Some(Table { below, ..Table::new("", "Differences between the scenarios", 0, &[]) })
}
