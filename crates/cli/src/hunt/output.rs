//! The result of a hunt as a table for the terminal, as CSV and as a plot.

use harness::report::csv_line;

use super::tally::{Rate, Tally};
use crate::markup::escape;
use crate::odds;

fn line(width: usize, [plant, found, rate, median, p90, black_box, first]: [&str; 7]) -> String {
    let text = format!("  {plant:<width$} {found:>8} {rate:>17} {median:>6} {p90:>5} {black_box:>9}  {first}");
    text.trim_end().to_owned()
}

/// The head of the table. `width` is that of the longest name.
pub fn head(width: usize) -> String {
    line(width, ["plant", "found", "rate (95 %)", "median", "p90", "black box", "first seed, check"])
}

pub fn row(tally: &Tally, width: usize) -> String {
    let all = tally.all();
    let found = |rate: Rate| format!("{}/{}", rate.finds, rate.seeds);
    let percent = |share: f64| format!("{:.*}", usize::from(share > 0.0 && share < 0.1), share * 100.0);
    let (low, high) = all.interval();
    let rate = format!("{}% ({}-{})", percent(all.share()), percent(low), percent(high));
    let [median, p90] = [0.5, 0.9].map(|it| all.seeds_to_find(it).map_or("-".to_owned(), |seeds| seeds.to_string()));
    let first = tally.finds.first().map_or(String::new(), |(seed, checks)| format!("{seed} {}", checks[0]));
    line(width, [tally.plant.name, &found(all), &rate, &median, &p90, &found(tally.black_box()), &first])
}

/// The line below the table.
pub fn totals(tallies: &[Tally]) -> String {
    let found = |rate: fn(&Tally) -> Rate| tallies.iter().filter(|tally| rate(tally).finds > 0).count();
    let all = found(Tally::all);
    let black_box = found(Tally::black_box);
    let mut medians: Vec<u64> = tallies.iter().filter_map(|tally| tally.all().seeds_to_find(0.5)).collect();
    medians.sort_unstable();
    let middle = medians.get(tallies.len().saturating_sub(1) / 2);
    let middle = middle.map_or(String::new(), |seeds| format!("; median seeds to find: {seeds}"));
    format!("found  {all} of {} bugs, {black_box} by black-box checks alone{middle}", tallies.len())
}

pub fn csv(scenario: &str, tallies: &[Tally]) -> String {
    let mut text = "plant,source,scenario,seeds,finds,rate,rate_low,rate_high,median_seeds,p90_seeds,black_box_finds,\
                    black_box_rate,black_box_rate_low,black_box_rate_high,black_box_median_seeds,black_box_p90_seeds,\
                    checks,finding_seeds,cpu_s\r\n"
        .to_owned();
    for tally in tallies {
        let mut cells = [tally.plant.name, tally.plant.source, scenario].map(str::to_owned).to_vec();
        cells.push(tally.seeds.to_string());
        for rate in [tally.all(), tally.black_box()] {
            let (low, high) = rate.interval();
            cells.push(rate.finds.to_string());
            cells.extend([rate.share(), low, high].map(|share| format!("{share:.5}")));
            cells.extend([0.5, 0.9].map(|it| rate.seeds_to_find(it).map_or(String::new(), |seeds| seeds.to_string())));
        }
        let seeds: Vec<String> = tally.finds.iter().map(|(seed, _)| seed.to_string()).collect();
        cells.extend([tally.checks().join(" "), seeds.join(" "), format!("{:.1}", tally.cpu_s)]);
        text.push_str(&csv_line(&cells));
    }
    text
}

/// A row for each bug: the median number of seeds to find it with its interval, on a logarithmic axis.
pub fn plot(scenario: &str, tallies: &[Tally]) -> String {
    const LEFT: f64 = 280.0;
    const DECADE: f64 = 140.0;
    const COLOURS: [&str; 2] = ["#0072b2", "#d55e00"];
    let x = |seeds: Option<u64>| LEFT + DECADE * seeds.map_or(4.0, |seeds| (seeds as f64).log10().min(4.0));
    let bottom = 76 + 24 * tallies.len();
    let mut parts = vec![format!(
        r##"<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 880 {}" font-family="sans-serif" font-size="13">
<rect width="100%" height="100%" fill="#fff"/>
<text x="16" y="24" font-size="16">Seeds of {} that find a planted bug: median and 95 % interval</text>
<text x="16" y="46"><tspan fill="{}">● all checks</tspan><tspan dx="16" fill="{}">● black-box checks alone</tspan>
<tspan dx="16">dashed: not found</tspan></text>"##,
        bottom + 30,
        escape(scenario),
        COLOURS[0],
        COLOURS[1],
    )];
    for seeds in [1, 10, 100, 1_000, 10_000] {
        let x = x(Some(seeds));
        parts.push(format!(r##"<path d="M{x} 60V{bottom}" stroke="#ddd"/>"##));
        parts.push(format!(r#"<text x="{x}" y="{}" text-anchor="middle">{seeds}</text>"#, bottom + 18));
    }
    for (index, tally) in tallies.iter().enumerate() {
        let y = 80 + 24 * index;
        parts.push(format!(r#"<text x="{}" y="{}" text-anchor="end">{}</text>"#, LEFT - 12.0, y + 4, tally.plant.name));
        for (rate, y, colour) in [(tally.all(), y - 4, COLOURS[0]), (tally.black_box(), y + 4, COLOURS[1])] {
            let (low, high) = rate.interval();
            let [from, at, to] = [high, rate.share(), low].map(|share| x(odds::seeds_to_find(share, 0.5)));
            let dashes = if rate.finds == 0 { "3" } else { "none" };
            parts.push(format!(r#"<path d="M{from:.1} {y}H{to:.1}" stroke="{colour}" stroke-dasharray="{dashes}"/>"#));
            parts.extend((rate.finds > 0).then(|| format!(r#"<circle cx="{at:.1}" cy="{y}" r="4" fill="{colour}"/>"#)));
        }
    }
    parts.join("\n") + "\n</svg>\n"
}
