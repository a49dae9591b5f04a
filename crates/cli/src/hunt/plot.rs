//! The result of a hunt as a plot: for each bug the median number of seeds to find it, with its interval.

use pages::odds;
use plotters::element::DashedPathElement;
use plotters::prelude::*;
use plotters::style::text_anchor::HPos;
use report::svg::{self, Area, DIM, DrawResult, GRID, Legend, SERIES};

use super::tally::Tally;

const LEGEND: [(&str, RGBColor); 2] = [("all checks", SERIES[0]), ("black-box checks alone", SERIES[1])];
/// The end of the logarithmic axis.
const SEEDS_MAX: f64 = 10_000.0;
/// The first row's top, and the height of a row, in pixels.
const TOP: i32 = 60;
const ROW: i32 = 24;
const LEFT: i32 = 300;
const WIDTH: i32 = 640;

pub fn plot(scenario: &str, tallies: &[Tally]) -> String {
    let title = format!("Seeds of {scenario} that find an injected bug: median and 95 % interval");
    let height = TOP + ROW * (tallies.len() as i32 + 2);
    svg::render((WIDTH.unsigned_abs(), height.unsigned_abs()), &title, &|area| draw(area, tallies))
}

fn draw(area: &Area<'_>, tallies: &[Tally]) -> DrawResult {
    Legend::new(LEGEND.into_iter().map(|(name, colour)| (name, colour.into())), WIDTH).draw(area, 33)?;
    svg::label(area, "dashed: not found", (WIDTH - 40, 42), HPos::Right)?;
    let mut chart = ChartBuilder::on(area)
        .margin_top(TOP)
        .margin_left(LEFT)
        .margin_right(40)
        .x_label_area_size(ROW)
        .build_cartesian_2d((1.0..SEEDS_MAX).log_scale(), 0.0..1.0)?;
    chart
        .configure_mesh()
        .disable_y_mesh()
        .x_label_formatter(&|seeds| format!("{seeds:.0}"))
        .label_style(svg::font(DIM))
        .axis_style(TRANSPARENT)
        .bold_line_style(GRID)
        .light_line_style(TRANSPARENT)
        .draw()?;
    let column = |share: f64| {
        let seeds = odds::seeds_to_find(share, 0.5).map_or(SEEDS_MAX, |seeds| SEEDS_MAX.min(seeds as f64));
        chart.backend_coord(&(seeds, 0.0)).0
    };
    for (tally, number) in tallies.iter().zip(1..) {
        let middle = TOP + ROW * number;
        svg::label(area, tally.plant.name, (LEFT - 12, middle), HPos::Right)?;
        let rates = [(tally.all(), middle - 4), (tally.black_box(), middle + 4)];
        for ((rate, y), (_, colour)) in rates.into_iter().zip(LEGEND) {
            let (low, high) = rate.interval();
            let interval = [(column(high), y), (column(low), y)];
            if rate.finds == 0 {
                area.draw(&DashedPathElement::new(interval, 3, 3, colour))?;
            } else {
                area.draw(&PathElement::new(interval, colour))?;
                area.draw(&Circle::new((column(rate.share()), y), 4, colour.filled()))?;
            }
        }
    }
    Ok(())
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
        let tallies: Vec<Tally> = probe::PLANTS.iter().zip(finds).map(tally).collect();
        let svg = plot("swarm", &tallies);
        assert_eq!(svg.matches("<circle").count(), LEGEND.len() + 3, "{svg}");
        for text in ["1", "100", "10000", tallies[2].plant.name] {
            assert!(svg.lines().any(|line| line == text), "no {text} in {svg}");
        }
    }
}
