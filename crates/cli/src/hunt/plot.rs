//! The result of a hunt as a plot: for each bug the median number of seeds to find it, with its interval.

use pages::odds;
use report::chart::layout::{Legend, RIGHT, Section, stack};
use report::chart::{Style, ValueAxis};
use report::metrics::Unit;
use report::svg::{Canvas, HPos, SERIES, TEXT};

use super::tally::Tally;

const LEGEND: [&str; 2] = ["all checks", "black-box checks alone"];
/// The end of the logarithmic axis.
const SEEDS_MAX: f64 = 10_000.0;
/// The height of a row, in pixels.
const ROW: i32 = 24;
const LEFT: i32 = 300;

pub fn plot(scenario: &str, tallies: &[Tally]) -> String {
    let legend = Legend::new(LEGEND.into_iter().zip(SERIES.map(Style::plain)));
    let section = Section::new(ROW * (tallies.len() as i32 + 2), |canvas, top| draw(canvas, tallies, top));
    let section = section.headed("Median and 95 % interval", "dashed: not found", legend);
    stack(&format!("Seeds of {scenario} needed to find an injected bug"), vec![section], &[])
}

fn draw(canvas: &Canvas<'_>, tallies: &[Tally], top: i32) {
    let axis = ValueAxis::logarithmic(1.0, SEEDS_MAX, [LEFT, RIGHT]);
    axis.draw_horizontal(canvas, &axis.ticks(Unit::Count), top + ROW / 2..top + ROW * (tallies.len() as i32 + 1));

    let column = |share| axis.pixel(SEEDS_MAX.min(odds::seeds_to_find(share, 0.5).unwrap_or(u64::MAX) as f64));
    for (tally, number) in tallies.iter().zip(1..) {
        let middle = top + ROW * number;
        canvas.label(TEXT, tally.plant.name, (LEFT - 12, middle), HPos::Right);
        let rates = [(tally.all(), middle - 4), (tally.black_box(), middle + 4)];
        for ((rate, y), colour) in rates.into_iter().zip(SERIES) {
            let (low, high) = rate.interval();
            let interval = [(column(high), y), (column(low), y)];
            if rate.finds == 0 {
                canvas.dashed_line(colour, interval);
            } else {
                canvas.line(colour, 1, &interval);
                canvas.dot(colour, 4, (column(rate.share()), y));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hunt::tally::Find;
    use report::symptom::LOSS;

    #[test]
    fn a_bug_has_a_point_for_each_kind_of_check_that_found_it() {
        let finds = [vec![LOSS], vec!["log-matching"], vec![]];
        let tally = |(plant, checks): (_, Vec<&str>)| {
            let finds = checks.into_iter().map(|check| Find { seed: 1, checks: vec![check.to_owned()] }).collect();
            Tally { seeds: 40, finds, ..Tally::new(plant) }
        };
        let tallies: Vec<Tally> = injected_bugs::PLANTS.iter().zip(finds).map(tally).collect();
        let svg = plot("swarm", &tallies);
        assert_eq!(svg.matches("<circle").count(), LEGEND.len() + 3, "{svg}");
        for text in ["1", "100", "10k", tallies[2].plant.name] {
            assert!(svg.lines().any(|line| line == text), "no {text} in {svg}");
        }
    }
}
