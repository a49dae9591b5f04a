//! Figures over a list of values as SVG, for a file or within a page of either colour scheme.

use harness::measure::{RampRow, StepRow};

use crate::figures::Unit;
use crate::markup::escape;

const COLOURS: [&str; 3] = ["#2f86d6", "#d9730d", "#9a63dd"];
const LEFT: f64 = 64.0;
const RIGHT: f64 = 560.0;
const BAR: f64 = 22.0;
const TOP: f64 = 52.0;
const BOTTOM: f64 = 270.0;
/// So many letters fit below the axis.
const LETTERS: usize = 64;

/// A name, and a figure for each value.
type Series<'a> = (&'a str, Vec<Option<f64>>);

/// The values have equal distances.
pub struct Axis<'a> {
    pub name: &'a str,
    pub values: Vec<String>,
    /// The index of the value that is marked, and the word at the mark.
    pub mark: Option<(usize, &'a str)>,
}

impl Axis<'_> {
    /// A line for each series. Times have a logarithmic axis.
    pub fn plot(&self, title: &str, unit: Unit, series: &[Series<'_>]) -> String {
        self.draw(title, unit, series, false)
    }

    /// A bar for each series at each value, for values that have no order.
    pub fn bars(&self, title: &str, unit: Unit, series: &[Series<'_>]) -> String {
        self.draw(title, unit, series, true)
    }

    fn draw(&self, title: &str, unit: Unit, series: &[Series<'_>], has_bars: bool) -> String {
        let is_logarithmic = unit == Unit::Micros && !has_bars;
        let ticks = ticks(is_logarithmic, series.iter().flat_map(|(_, values)| values).flatten().copied().collect());
        let scale = |value: f64| if is_logarithmic { value.max(1.0).ln() } else { value };
        let low = scale(ticks[0]);
        let high = scale(ticks[ticks.len() - 1]);
        let y = |value: f64| BOTTOM - (BOTTOM - TOP) * (scale(value) - low) / (high - low);
        let x = |index: usize| LEFT + (RIGHT - LEFT) * (index as f64 + 0.5) / self.values.len() as f64;
        let text = |x: f64, y: f64, anchor: &str, text: &str| {
            format!(r#"<text x="{x:.1}" y="{y:.1}" text-anchor="{anchor}">{}</text>"#, escape(text))
        };

        let mut parts = vec![
            r#"<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 580 316" role="img" font-family="sans-serif" font-size="11">"#.to_owned(),
            format!(r#"<text x="8" y="18" font-size="14" font-weight="600">{}</text>"#, escape(title)),
            text(LEFT.midpoint(RIGHT), BOTTOM + 38.0, "middle", self.name),
        ];
        for tick in &ticks {
            parts.push(format!(r#"<path d="M{LEFT} {:.1}H{RIGHT}" stroke="gray" opacity="0.3"/>"#, y(*tick)));
            parts.push(text(LEFT - 6.0, y(*tick) + 4.0, "end", &unit.show(*tick)));
        }
        let every = self.values.iter().map(|value| value.chars().count() + 1).sum::<usize>().div_ceil(LETTERS);
        let every = if has_bars { 1 } else { every.max(1) };
        parts.extend(self.values.iter().enumerate().step_by(every).map(|(index, value)| {
            text(x(index), BOTTOM + if has_bars && index % 2 == 1 { 32.0 } else { 18.0 }, "middle", value)
        }));
        if let Some((index, word)) = self.mark {
            parts.push(format!(
                r##"<path d="M{:.1} {}V{BOTTOM}" stroke="#e0484f" stroke-dasharray="4"/>"##,
                x(index),
                TOP - 6.0
            ));
            parts.push(text(x(index), TOP - 10.0, "middle", &format!("{word}: {}", self.values[index])));
        }
        for (((name, values), colour), number) in series.iter().zip(COLOURS).zip([0.0, 1.0, 2.0]) {
            let legend = 330.0 + 80.0 * number;
            parts.push(format!(
                r#"<circle cx="{legend}" cy="14" r="4" fill="{colour}"/>{}"#,
                text(legend + 8.0, 18.0, "start", name)
            ));
            let mut points = String::new();
            for (index, value) in values.iter().enumerate().filter_map(|(index, value)| Some((index, (*value)?))) {
                let x = x(index);
                let y = y(value);
                let tip = escape(&format!("{}: {name} {}", self.values[index], unit.show(value)));
                if has_bars {
                    let x = x + BAR * (number - series.len() as f64 / 2.0);
                    let height = BOTTOM - y;
                    parts.push(format!(r#"<path d="M{x:.1} {y:.1}h{BAR}v{height:.1}h-{BAR}z" fill="{colour}"><title>{tip}</title></path>"#));
                    continue;
                }
                points.push_str(&format!("{x:.1},{y:.1} "));
                parts.push(format!(
                    r#"<circle cx="{x:.1}" cy="{y:.1}" r="3" fill="{colour}"><title>{tip}</title></circle>"#
                ));
            }
            parts.push(format!(r#"<polyline points="{points}" fill="none" stroke="{colour}" stroke-width="1.5"/>"#));
        }
        parts.join("\n") + "\n</svg>\n"
    }
}

/// At least two round numbers that enclose all values.
fn ticks(is_logarithmic: bool, values: Vec<f64>) -> Vec<f64> {
    let most = values.iter().copied().fold(1.0, f64::max);
    let least = values.into_iter().fold(most, f64::min).max(1.0);
    let factors: &[f64] = if is_logarithmic && most > 100.0 * least { &[1.0] } else { &[1.0, 2.0, 5.0] };
    let round: Vec<f64> = (0..24).flat_map(|power| factors.iter().map(move |it| it * 10_f64.powi(power))).collect();
    let above = |value: f64| round.partition_point(|it| *it <= value).min(round.len() - 1);
    if is_logarithmic {
        return round[above(least) - 1..=above(most)].to_vec();
    }
    let step = round[above(most / 6.0)];
    (0..=(most / step).ceil() as u32).map(|index| f64::from(index) * step).collect()
}

/// The throughput and the latency of a ramp's first steps, with the capacity marked.
pub fn of_ramp(ramp: &RampRow) -> [String; 2] {
    let steps = &ramp.steps[..ramp.steps.len().min(500)];
    let capacity = steps.iter().position(|step| ramp.is_saturated && step.offered_per_s == ramp.capacity_per_s);
    let values = steps.iter().map(|step| Unit::PerSecond.show(step.offered_per_s)).collect();
    let axis = Axis { name: "offered", values, mark: capacity.map(|index| (index, "capacity")) };
    let line = |name, of: fn(&StepRow) -> f64| (name, steps.iter().map(|step| Some(of(step))).collect());
    [
        axis.plot(
            "Throughput",
            Unit::PerSecond,
            &[line("offered", |it| it.offered_per_s), line("acked", |it| it.acked_per_s)],
        ),
        axis.plot(
            "Latency",
            Unit::Micros,
            &[line("p50", |it| it.latency.p50_us as f64), line("p99", |it| it.latency.p99_us as f64)],
        ),
    ]
}
