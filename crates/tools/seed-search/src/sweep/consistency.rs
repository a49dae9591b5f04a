//! The consistency checks of summaries, tested by folding random runs.

use std::path::PathBuf;

use collections::StableSort;
use proptest::prelude::*;
use report::metrics::{Amount, Amounts};
use serde_json::{Value, json};

use super::merge::join;
use super::overview::Overview;
use super::part::Part;
use super::part::tests::part;
use super::row::Columns;
use super::summary::{Summary, SummaryRow};
use super::totals::Totals;
use super::verdict::SweepVerdict;
use crate::run_summary::RunSummary;

const KEYS: [&str; 6] = ["recovered", "e2e-p99", "capacity", "lag", "slo: e2e.p99 in sale", "slo: availability"];

#[derive(Clone, Debug)]
struct Drawn {
    verdict: SweepVerdict,
    /// `None` for a run without a result.
    amounts: Option<Amounts>,
    shard: usize,
    /// Orders the runs as they ended.
    end: u8,
}

prop_compose! {
    fn amount()(value in 1..6_u8, is_lower_bound in prop::bool::weighted(0.3)) -> Amount {
        Amount { value: value.into(), is_lower_bound }
    }
}

prop_compose! {
    fn drawn()(
        verdict in prop::sample::select(SweepVerdict::ALL.to_vec()),
        metrics in prop::option::weighted(0.9, prop::collection::btree_map(0..KEYS.len(), amount(), 0..5)),
        shard in 0..3_usize,
        end in any::<u8>(),
    ) -> Drawn {
        let amounts = metrics.map(|metrics| {
            let mut amounts: Amounts = metrics.into_iter().map(|(key, it)| (KEYS[key].to_owned(), it)).collect();
            if let Some(recovered) = amounts.get("recovered") {
                amounts.insert("not-recovered".to_owned(), Amount::exact(u8::from(recovered.is_lower_bound).into()));
            }
            amounts
        });
        Drawn { verdict, amounts, shard, end }
    }
}

fn part_of(runs: &[Drawn]) -> Part {
    let line = |run: &Drawn| run.amounts.clone().map(|amounts| RunSummary::default().with_amounts(amounts));
    let mut part = part(runs.iter().map(line).collect());
    for (record, run) in part.records.iter_mut().zip(runs) {
        record.verdict = run.verdict;
    }
    part
}

fn report(parts: &[Part]) -> Value {
    let totals = Totals::of(parts);
    json!([totals.verdicts(), totals.details(false), Overview::of(parts).json("", "")["scenarios"]])
}

fn summary_json(part: &Part) -> Value {
    let mut json = json!({});
    Summary::of(&part.records, &[]).add_to(&mut json);
    json
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn neither_the_order_of_runs_nor_their_shards_matter(runs in prop::collection::vec(drawn(), 1..9)) {
        let whole = part_of(&runs);
        let mut ended = whole.clone();
        ended.records.stable_sort_by_key(|record| runs[record.seed as usize - 1].end);
        prop_assert_eq!(summary_json(&ended), summary_json(&whole));

        let mut shards = vec![(PathBuf::new(), Part { head: whole.head.clone(), records: Vec::new() }); 3];
        for record in &ended.records {
            let stored = serde_json::from_str(&serde_json::to_string(record).unwrap()).unwrap();
            shards[runs[record.seed as usize - 1].shard].1.records.push(stored);
        }
        prop_assert_eq!(report(&join(shards).unwrap()), report(&[whole]));
    }

    #[test]
    fn a_summary_says_what_its_runs_knew_and_no_more(runs in prop::collection::vec(drawn(), 1..9)) {
        let part = part_of(&runs);
        let summary = Summary::of(&part.records, &[]);
        let of_key = |key: &str| -> Vec<Amount> {
            runs.iter().filter_map(|run| run.amounts.as_ref()?.get(key).copied()).collect()
        };
        for key in KEYS {
            prop_assert_eq!(summary.spread(key).is_some(), !of_key(key).is_empty());
        }
        for SummaryRow { kind, spread } in &summary.rows {
            let own = of_key(&kind.key);
            let bounds = own.iter().filter(|amount| amount.is_lower_bound).count();
            prop_assert_eq!((spread.runs, spread.bounded_runs), (own.len(), bounds));
            let least = own.iter().map(|amount| amount.value).fold(f64::INFINITY, f64::min);
            let most = own.iter().copied().reduce(Amount::max).unwrap();
            let [median, p99, worst] = [spread.median, spread.p99, spread.worst].map(|amount| amount.value);
            if kind.is_more_better() {
                prop_assert!([least, worst, p99, median, most.value].is_sorted() && worst == least);
            } else {
                prop_assert!([least, median, p99, worst].is_sorted() && spread.worst == most);
            }
            prop_assert_eq!(runs[spread.seed as usize - 1].amounts.as_ref().unwrap()[&kind.key].value, worst);
            for said in spread.percentiles.iter().chain([&spread.median, &spread.p99, &spread.worst]) {
                let is_founded = if said.is_lower_bound { bounds > 0 } else { own.contains(said) };
                prop_assert!(is_founded);
            }
        }
        let recovered = of_key("recovered");
        prop_assert_eq!(summary.not_recovered.of, recovered.len());
        prop_assert_eq!(summary.not_recovered.runs, recovered.iter().filter(|it| it.is_lower_bound).count());

        let columns = Columns::of(&part.records);
        for (record, run) in part.records.iter().zip(&runs) {
            let row = columns.json(&columns.row(record, ""));
            let bounds: Vec<&str> = row["lower_bounds"].as_str().unwrap_or("").split("; ").collect();
            for (key, column) in [("e2e-p99", "e2e_p99_us"), ("lag", "lag"), (KEYS[4], KEYS[4])] {
                let said = row[column].as_f64().map(|value| Amount { value, is_lower_bound: bounds.contains(&column) });
                prop_assert_eq!(said, run.amounts.as_ref().and_then(|amounts| amounts.get(key).copied()));
            }
        }

        let scenario = report(&[part])[2][0].take();
        let counted: u64 = scenario["totals"].as_object().unwrap().values().filter_map(Value::as_u64).sum();
        prop_assert_eq!(counted, runs.len() as u64);
    }
}
