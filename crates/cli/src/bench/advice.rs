//! The best value of a section of the standard report, and what that value gives up in return.

use report::document::Cell;

use super::sections::{Section, show_digits};
use crate::grid::answer::{Answer, contains, limit_label};
use crate::grid::model::{Grid, GridPoint};
use crate::shared::error::CommandError;

/// The metrics in which the best value may be worse than another, with their names in a sentence.
const COSTS: [(&str, &str); 3] =
    [("client-cpu", "client CPU time"), ("cpu", "broker CPU time"), ("e2e-p99", "end-to-end p99")];
/// Costs are compared at this share of the default's throughput. Batches that do not fill would hide their cost.
const COMPARED_LOAD: f64 = 0.9;

/// Runs a point of the grid again at a fixed rate.
pub type Rerun<'a> = &'a mut dyn FnMut(&GridPoint, &str) -> Result<GridPoint, CommandError>;

/// The section's row in the summary table.
pub fn summarize(section: Section, grid: &Grid, answer: &Answer<'_>) -> Vec<Cell> {
    let Some(best) = &answer.best else { return [section.key(), "", "", "no result", ""].map(Cell::text).into() };
    let mut result = best.show();
    if !best.goal.is_more_better() {
        result = format!("{} {result}", best.goal.key);
    }
    if best.point.doubt.is_some() {
        result += ", unconfirmed";
    }
    let tied = best.tied.len().to_string();
    [section.key(), grid.value(best.point, 0), &tied, &result, &limit_label(best.point)].map(Cell::text).into()
}

/// What the best value gains over Kafka's default, and what it costs.
pub(crate) fn describe_trade(
    section: Section,
    grid: &Grid,
    answer: &Answer<'_>,
    rerun: Rerun<'_>,
) -> Result<Option<String>, CommandError> {
    let default = grid.points.iter().find(|point| Some(grid.value(point, 0)) == section.default_value());
    let (Some(best), Some(default)) = (&answer.best, default) else { return Ok(None) };
    if best.point.indexes == default.indexes {
        return Ok(None);
    }
    let Some(gain) = factor(best.point, default, &best.goal.key) else { return Ok(None) };
    let choice = format!("{}={}", section.key(), grid.value(best.point, 0));
    let rival = format!("the default {}={}", section.key(), grid.value(default, 0));
    if contains(&best.tied, default) {
        return Ok(Some(format!("The runs cannot tell {choice} apart from {rival}.")));
    }

    let mut text = format!("{choice} has {gain:.2} times the {} of {rival}", best.goal.key);
    if matches!(grid.acks_of(best.point), Some("0" | "1")) {
        text += ", but can lose records when a leader fails";
    }

    // Latency and CPU time per record depend on the load, so both values must have the same.
    let (place, costs) = if grid.is_searched {
        let rate = show_digits(COMPARED_LOAD * default.median("throughput").unwrap_or(0.0), 2);
        (format!("At {rate}, it"), list_costs(&rerun(best.point, &rate)?, &rerun(default, &rate)?))
    } else {
        ("It".to_owned(), list_costs(best.point, default))
    };
    Ok(Some(match &costs[..] {
        [] => format!("{text}."),
        [only] => format!("{text}. {place} has {only}."),
        [first @ .., last] => format!("{text}. {place} has {} and {last}.", first.join(", ")),
    }))
}

fn factor(point: &GridPoint, base: &GridPoint, metric: &str) -> Option<f64> {
    Some(point.median(metric)? / base.median(metric)?).filter(|factor| factor.is_finite())
}

fn list_costs(point: &GridPoint, base: &GridPoint) -> Vec<String> {
    let mut costs = Vec::new();
    for (key, name) in COSTS {
        costs.extend(factor(point, base, key).map(|factor| format!("{factor:.1} times the {name}")));
    }
    costs
}

#[cfg(test)]
mod tests {
    use report::metrics::Amount;

    use super::*;
    use crate::grid::model::{List, Run};

    /// Each row has a value, its throughput and its client CPU time.
    fn searched(section: Section, rows: &[(&str, f64, f64)]) -> Grid {
        let list = List::new(section.key(), &Vec::from_iter(rows.iter().map(|row| row.0)));
        let mut points = Vec::new();
        for &(value, throughput, cpu) in rows {
            let metrics = [("throughput", throughput), ("mb", throughput / 1e3), ("client-cpu", cpu)];
            let metrics = metrics.into_iter().map(|(key, value)| (key.to_owned(), Amount::exact(value))).collect();
            let runs = vec![Run { metrics, ..Run::default() }; 3];
            let indexes = vec![list.index_of(value).unwrap()];
            points.push(GridPoint { indexes, runs, is_unthrottled: true, ..GridPoint::default() });
        }
        Grid { lists: vec![list], points, is_searched: true, ..Grid::default() }
    }

    /// The best value and its trade, if the costs do not depend on the rate.
    fn advise(section: Section, grid: &Grid) -> (String, String) {
        let answer = Answer::of(grid, &[]);
        let trade = describe_trade(section, grid, &answer, &mut |point, _| Ok(point.clone()));
        (summarize(section, grid, &answer)[1].text.clone(), trade.ok().flatten().unwrap_or_default())
    }

    #[test]
    fn the_cheapest_of_the_fastest_codecs_is_best_and_its_cost_is_named() {
        let rows = [("none", 10e3, 4.0), ("gzip", 20.5e3, 24.0), ("lz4", 15e3, 5.0), ("zstd", 20e3, 10.0)];
        let (best, trade) = advise(Section::Codec, &searched(Section::Codec, &rows));
        assert_eq!(best, "zstd");
        assert!(trade.contains("2.00 times the throughput") && trade.contains("2.5 times the client CPU"), "{trade}");
    }

    #[test]
    fn a_weaker_acks_wins_only_with_a_clear_and_confirmed_gain() {
        let close = searched(Section::Acks, &[("all", 9.8e3, 4.0), ("1", 10e3, 3.0), ("0", 10e3, 2.0)]);
        assert_eq!(advise(Section::Acks, &close).0, "all");

        let mut grid = searched(Section::Acks, &[("all", 8e3, 4.0), ("1", 9.8e3, 3.0), ("0", 10e3, 2.0)]);
        let (best, trade) = advise(Section::Acks, &grid);
        assert!(best == "1" && trade.contains("can lose records"), "{best}: {trade}");

        for point in &mut grid.points[1..] {
            point.doubt = Some(String::new());
        }
        assert_eq!(advise(Section::Acks, &grid).0, "all");
    }
}
