//! The page of run metrics, from the metric table.

use report::metrics::Unit;
use scenario::metric::{Better, Period, Quantity, View};
use scenario::{Metric, Scope, Statistic};

use super::markdown::{paragraph, table};

const INTRODUCTION: &str = "# Run metrics

Every metric on this page works in all of these places. The broker's own metrics have
[another page](docs/broker/metrics.md).

| place | example |
|---|---|
| an [SLO](docs/reference/scenarios.md#slos) | `isr-shrinks == 0` |
| a comparison | `simctl compare before after --gate --allow rebalances=5%` |
| a sweep, with a plot | `simctl sweep mine.toml --seeds 20 --metric no-progress` |
| a what-if question, with a plot | `simctl whatif --set broker.session.timeout.ms=3000 --metric dip` |
| a plot of stored runs | `simctl plot RUN1 RUN2 --metric cross-rack-cost` |
| files | `metrics` in `result.json`, `metrics.csv` and `sweep.csv` |

A run omits the metrics that it did not measure, and an SLO on such a metric makes the run inconclusive. `compare`
checks the metrics marked *compared*, and any metric that `--allow` names. Files store values in the *unit* below. An
SLO's limit has its own unit, as in `p99 <= 25ms`, `cross-rack-gb <= 100GB` or `cross-rack-cost <= $100`.

An SLO may name a *scope*, as in `lag(billing)`, and a *time*, as in `lag in rush`. For metrics that are *stored per
scope*, `--metric` and `--allow` accept a group or load too, as in `--metric 'lag(billing)'`. A few metrics
[differ slightly in SLOs](docs/internals/metrics.md#metrics-in-slos).

";

pub fn page() -> String {
    let mut rows = Vec::new();
    for family in Metric::all().chunk_by(|one, other| one.spec().name == other.spec().name) {
        let metric = family[0];
        let spec = metric.spec();
        let parameter = if matches!(metric, Metric::Service(_)) { "WORK" } else { "STAT" };
        let unit = if spec.quantity == Quantity::Decimal { spec.unit.label() } else { Unit::of(metric).word() };
        let time = match spec.period {
            Period::Run => "",
            Period::Phase => "`in PHASE`",
            Period::Fault => "`after LABEL`",
        };
        let cells: [&str; 8] = [
            &format!("`{}`", [&[spec.name], spec.aliases].concat().join("`, `")),
            spec.help.trim(),
            unit,
            if spec.better == Better::Higher { "higher" } else { "lower" },
            Scope::nouns(metric).0,
            time,
            &list_in_view(family, View::Compare),
            &list_in_view(family, View::PerScope),
        ];
        rows.push(cells.map(|cell| cell.replace("{}", parameter)).to_vec());
    }

    let statistics = Vec::from_iter(Statistic::WORDS.iter().map(|(word, _)| *word)).join("`, `");
    let legend =
        format!("`STAT` is one of `{statistics}`. `WORK` is a [kind of work](docs/internals/cost-model.md#cpu-costs).");
    let head = ["name and aliases", "meaning", "unit", "better", "scope", "time", "compared", "stored per scope"];
    [INTRODUCTION, &paragraph(&legend), &table(&head, &rows)].concat()
}

/// Which metrics of one table row belong to a view.
fn list_in_view(family: &[Metric], view: View) -> String {
    let names = Vec::from_iter(family.iter().filter(|it| it.stored_as().is_in(view)).map(|it| it.name()));
    match names.len() {
        0 => String::new(),
        count if count == family.len() => "yes".to_owned(),
        _ => format!("yes: `{}`", names.join("`, `")),
    }
}
