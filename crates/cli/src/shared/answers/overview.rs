//! The overview that `whatif` and `compare` show: one table of all cases or scenarios, and the sentences above it.

use collections::StableSort;
use report::document::{Block, Cell, Document, Table, Tone};
use report::metrics::{Amount, Kind, NotRecovered, Unit};
use scenario::Metric;

use super::pairs::{Difference, MetricVerdict, Pair};

/// A case of `whatif`, or a scenario of `compare`.
pub struct ComparedCase {
    pub name: String,
    pub differences: Vec<Difference>,
    /// The keys of the metrics that are shown even if they did not change.
    pub main: Vec<String>,
    /// For each difference: the command that repeats its worst seed, if any seed got worse.
    pub worst: Vec<Option<String>>,
    /// The runs that did not recover from a fault, before and after the change.
    pub not_recovered: [NotRecovered; 2],
}

/// How a command names what it compares.
pub struct Words {
    /// `case` or `scenario`.
    pub subject: &'static str,
    /// The column headings of the two sides, such as `before` and `after`.
    pub sides: [&'static str; 2],
    /// How a sentence refers to the two sides, such as `in A` and `in B`.
    pub when: [&'static str; 2],
}

impl ComparedCase {
    pub fn lost(&self) -> Option<&Difference> {
        self.differences.iter().find(|it| it.is_loss_of_records())
    }
}

pub fn not_recovered(pairs: &[Pair<'_>]) -> [NotRecovered; 2] {
    [0, 1].map(|side| NotRecovered::count(pairs.iter().map(|pair| pair[side])))
}

/// Says how many runs of each side did not recover. `None` if all recovered.
pub fn not_recovered_sentence(name: &str, counts: [NotRecovered; 2], when: [&str; 2]) -> Option<String> {
    if counts.iter().all(|count| count.runs == 0) {
        return None;
    }
    let [a, b] = [0, 1].map(|side| match counts[side] {
        NotRecovered { of: 0, .. } => format!("an unknown number {}", when[side]),
        NotRecovered { runs, of } => format!("{runs} of {of} {}", when[side]),
    });
    Some(format!("Runs of \"{name}\" that did not recover: {a} and {b}."))
}

/// Whether any metric of any case has this verdict.
pub(crate) fn has_verdict(all: &[ComparedCase], call: MetricVerdict) -> bool {
    all.iter().flat_map(|it| &it.differences).any(|it| it.call == call)
}

/// Adds the table and the sentences that summarize it. Sentences about lost records come first.
pub fn add(document: &mut Document, cases: &[ComparedCase], words: &Words) {
    let mut sentences = Vec::from_iter(cases.iter().filter_map(|case| describe_loss(case, words)));
    let counts_losses = |case: &ComparedCase| case.differences.iter().any(|it| it.kind.is(Metric::Lost));
    if sentences.is_empty() && cases.iter().all(counts_losses) {
        sentences.push("No acknowledged record is lost on either side.".to_owned());
    }
    sentences.extend(cases.iter().filter_map(|it| not_recovered_sentence(&it.name, it.not_recovered, words.when)));

    let unknown = "Unknown, because runs ended before the metric had its final value";
    for (call, label) in
        [(MetricVerdict::Worse, "Worse"), (MetricVerdict::Better, "Better"), (MetricVerdict::Unknown, unknown)]
    {
        let mut lists = Vec::new();
        for case in cases {
            let differences = case.differences.iter().filter(|it| it.call == call);
            lists.extend(list_metrics(&case.name, differences.map(|it| it.kind.key.as_str()).collect()));
        }
        sentences.extend(join_lists(label, &lists));
    }
    if has_verdict(cases, MetricVerdict::Inconclusive) {
        sentences
            .push("An inconclusive change may be random variation between seeds; more seeds may decide it.".into());
    }

    document.add_report_sentences(sentences);
    add_table(document, cases, words);
}

/// The metrics of one case, such as `long pause (outage, p99)`. `None` if there are no metrics.
pub fn list_metrics(case: &str, keys: Vec<&str>) -> Option<String> {
    (!keys.is_empty()).then(|| format!("{case} ({})", keys.join(", ")))
}

/// Joins results of [`list_metrics`] into a sentence such as `Worse: long pause (outage); slow disk (p99).`
pub(crate) fn join_lists(label: &str, lists: &[String]) -> Option<String> {
    (!lists.is_empty()).then(|| format!("{label}: {}.", lists.join("; ")))
}

/// Says how many acknowledged records each side lost. `None` if neither side lost any.
fn describe_loss(case: &ComparedCase, words: &Words) -> Option<String> {
    let lost = case.lost()?;
    let [before, after] = [0, 1].map(|side| match lost.means[side].value {
        0.0 => format!("none {}", words.when[side]),
        mean => format!("{} {}", Unit::Count.show(mean), words.when[side]),
    });
    let sides = if lost.means.contains(&Amount::exact(0.0)) { "" } else { " on both sides" };
    let mean = if lost.seeds > 1 {
        format!(", averaged over {} seeds{}", lost.seeds, lost.describe_highest_loss())
    } else {
        String::new()
    };
    Some(format!("Acknowledged records are lost{sides} in \"{}\": {before} and {after}{mean}.", case.name))
}

fn add_table(document: &mut Document, all: &[ComparedCase], words: &Words) {
    let [a, b] = words.sides;
    let columns = [
        (words.subject, "Rows with lost records come first"),
        ("figure", "The metric, over the measured phases"),
        (a, "The mean of all seeds before the change"),
        (b, "The mean of all seeds after the change"),
        ("change", "The change of the mean, in percent"),
        ("interval", INTERVAL),
        ("seeds", "Seeds in which the metric moved beyond the tolerance in the same direction as the mean"),
        (
            "verdict",
            "Better or worse if all seeds agree, the change is significant, or records are newly lost; \
             click for the worst run",
        ),
        ("interval from", "The lower end of the interval"),
        ("interval to", "The upper end of the interval"),
        ("unit", "The unit of the means and the interval"),
        ("command", "Reproduces the worst seed after the change"),
    ];
    let title = format!("Metrics of each {}", words.subject);
    let mut table = Table { hidden: 4, is_grouped: true, ..Table::new("all.figures", &title, 2, &columns) };

    let mut all: Vec<&ComparedCase> = all.iter().collect();
    all.stable_sort_by_key(|it| it.lost().is_none());
    for compared in all {
        let mut shown: Vec<_> = compared.differences.iter().zip(&compared.worst).collect();
        shown.retain(|(it, _)| {
            it.call != MetricVerdict::Same || it.is_loss_of_records() || compared.main.contains(&it.kind.key)
        });
        shown.stable_sort_by_key(|(it, _)| !it.is_loss_of_records());
        let worst =
            shown.iter().find(|(it, _)| it.call == MetricVerdict::Worse).and_then(|(_, command)| command.as_ref());
        table.below.extend(worst.map(|command| format!("worse in {}:  {command}", compared.name)));
        for (difference, command) in shown {
            table.rows.push(row(&compared.name, difference, command.clone()));
            document.explain(&difference.kind);
        }
    }

    document.add(Block::note(format!("interval: {}", INTERVAL.to_lowercase())));
    document.add(Block::table(table));
}

const INTERVAL: &str =
    "The 99.9 % confidence interval of the mean difference; with two to four seeds, the range of the differences";

/// The confidence interval of a change, such as `-5ms to +10ms`.
fn interval_cell(interval: Option<[f64; 2]>, unit: Unit) -> Cell {
    let signed = |value: f64| match value {
        0.0 => "0".to_owned(),
        _ => format!("{}{}", if value < 0.0 { '-' } else { '+' }, unit.show(value.abs())),
    };
    match interval.map(|ends| ends.map(signed)) {
        Some([from, to]) if from == to => Cell::text(from),
        Some([from, to]) => Cell::text(format!("{from} to {to}")),
        None => Cell::default(),
    }
}

/// A row in the table of all metrics. `samples` says how many runs or seeds the verdict is based on.
pub(crate) fn metric_row(
    name: &str,
    kind: &Kind,
    means: [Amount; 2],
    interval: Option<[f64; 2]>,
    samples: String,
    verdict: Cell,
) -> Vec<Cell> {
    let mut row = vec![Cell::text(name), Cell::text(&kind.key)];
    row.extend(means.map(|mean| Cell::amount(Some(mean), kind.unit)));
    row.extend([Cell::change_of(means), interval_cell(interval, kind.unit), Cell::text(samples), verdict]);
    row.extend([0, 1].map(|end| Cell::number(interval.map(|ends| ends[end]), Unit::Count)));
    row.push(Cell::text(kind.unit.word()));
    row
}

fn row(name: &str, difference: &Difference, command: Option<String>) -> Vec<Cell> {
    let Difference { kind, means, interval, seeds, call, .. } = difference;
    let agreeing = if difference.is_mean_worse() { difference.worse } else { difference.better };
    let verdict = Cell { command: command.clone(), ..call.cell() };
    let mut row = metric_row(name, kind, *means, *interval, format!("{agreeing} of {seeds}"), verdict);
    if difference.is_loss_of_records() {
        row[1].tone = Tone::Bad;
    }
    row.push(Cell::text(command.unwrap_or_default()));
    row
}

#[cfg(test)]
mod tests {
    use super::*;
    use report::metrics::Amounts;

    fn answer(lost: [f64; 2]) -> Document {
        let case = |name: &str, key: &str, values: [f64; 2]| {
            let [a, b] = values.map(|value| Amounts::from([(key.to_owned(), Amount::exact(value))]));
            let kind = Kind::parse(key).unwrap();
            let differences = Vec::from_iter(Difference::of(kind, &[[&a, &b]], 0.05, 0.05));
            let not_recovered = not_recovered(&[[&a, &b]]);
            ComparedCase { name: name.to_owned(), differences, main: Vec::new(), worst: vec![None], not_recovered }
        };
        let mut document = Document::default();
        let words = Words { subject: "case", sides: ["before", "after"], when: ["before", "after"] };
        add(&mut document, &[case("pause", "outage", [1.0, 2.0]), case("cut", "lost", lost)], &words);
        document
    }

    #[test]
    fn lost_records_are_reported_first_even_if_both_sides_lose_them() {
        let document = answer([345.0, 345.0]);
        assert_eq!(
            document.sentences()[0],
            "Acknowledged records are lost on both sides in \"cut\": 345 before and 345 after."
        );
        assert_eq!(document.tables().next().unwrap().rows[0][1].text, "lost");
        assert_eq!(
            answer([0.0, 7.0]).sentences()[0],
            "Acknowledged records are lost in \"cut\": none before and 7 after."
        );
    }

    #[test]
    fn unrecovered_runs_are_counted_only_on_a_side_that_measured_recovery() {
        let [yes, no] = [0.0, 1.0].map(|it| Amounts::from([("not-recovered".to_owned(), Amount::exact(it))]));
        let sentence = |pairs: &[Pair<'_>]| not_recovered_sentence("cut", not_recovered(pairs), ["in A", "in B"]);
        assert_eq!(sentence(&[[&yes, &yes]]), None);
        assert!(sentence(&[[&yes, &no], [&no, &no]]).unwrap().ends_with(": 1 of 2 in A and 2 of 2 in B."));
        assert!(sentence(&[[&Amounts::new(), &no]]).unwrap().ends_with(": an unknown number in A and 1 of 1 in B."));
    }

    #[test]
    fn absence_of_loss_is_claimed_only_if_every_case_counted_lost_records() {
        assert_eq!(answer([0.0, 0.0]).sentences(), ["Worse: pause (outage)."]);
    }
}
