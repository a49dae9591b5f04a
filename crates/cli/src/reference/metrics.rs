//! The page of run metrics, from the metric table.

use report::metrics::Unit;
use scenario::metric::{Better, Period, View};
use scenario::{Metric, Scope, Statistic};

use super::markdown::{paragraph, table};

const INTRODUCTION: &str = "# Run metrics

Every metric on this page works in all of these places. The broker's own metrics have [another page](docs/broker/operation.md).

| place | example |
|---|---|
| an [SLO](docs/reference/scenarios.md#objectives) | `isr-shrinks == 0` |
| a comparison | `simctl compare before after --gate --allow rebalances=5%` |
| a sweep, with a plot | `simctl sweep mine.toml --seeds 20 --metric no-progress` |
| a what-if question, with a plot | `simctl whatif --set num.replica.fetchers=4 --metric dip` |
| a plot of stored runs | `simctl plot RUN1 RUN2 --metric cross-rack-cost` |
| files | `metrics` in `result.json`, `metrics.csv` and `sweep.csv` |

A run leaves out the metrics that it did not measure, and an SLO on such a metric makes the run inconclusive. `compare`
checks the metrics with a yes under *compared*, and those that `--allow` names. Files use the *unit* of the table. An
SLO may name a *scope*, as in `lag(billing)`, and a *time*, as in `lag in rush`. A few metrics
[differ slightly in SLOs](docs/reference/reports.md#names-in-slos).

";

pub fn page() -> String {
    let mut rows = Vec::new();
    for family in Metric::all().chunk_by(|one, other| one.spec().name == other.spec().name) {
        let metric = family[0];
        let spec = metric.spec();
        let parameter = if matches!(metric, Metric::Service(_)) { "WORK" } else { "STAT" };
        let compared =
            Vec::from_iter(family.iter().filter(|it| it.stored_as().is_in(View::Compare)).map(|it| it.name()));
        let compared = match compared.len() {
            0 => String::new(),
            count if count == family.len() => "yes".to_owned(),
            _ => format!("yes: `{}`", compared.join("`, `")),
        };
        let time = match spec.period {
            Period::Run => "",
            Period::Phase => "`in PHASE`",
            Period::Fault => "`after LABEL`",
        };
        let cells: [&str; 7] = [
            &format!("`{}`", [&[spec.name], spec.aliases].concat().join("`, `")),
            spec.help.trim(),
            Unit::of(metric).word(),
            if spec.better == Better::Higher { "higher" } else { "lower" },
            Scope::nouns(metric).0,
            time,
            &compared,
        ];
        rows.push(cells.map(|cell| cell.replace("{}", parameter)).to_vec());
    }

    let statistics = Vec::from_iter(Statistic::WORDS.iter().map(|(word, _)| *word)).join("`, `");
    let legend =
        format!("`STAT` is one of `{statistics}`. `WORK` is a [kind of work](docs/internals/cost-model.md#cpu-costs).");
    let head = ["name and aliases", "meaning", "unit", "better", "scope", "time", "compared"];
    [INTRODUCTION, &paragraph(&legend), &table(&head, &rows)].concat()
}
