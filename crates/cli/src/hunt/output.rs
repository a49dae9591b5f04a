//! The result of a hunt as a table for the terminal and as CSV.

use std::time::Duration;

use collections::StableSort;
use report::csv_line;
use report::document::{Block, Document, Table, Tone};

use super::tally::{FindSpeed, Miss, Rate, Tally};

fn line(width: usize, [plant, found, rate, median, p90, black_box, cpu, speed, first]: [&str; 9]) -> String {
    let of_seeds = format!("{found:>8} {rate:>17} {median:>6} {p90:>5} {black_box:>9}");
    let text = format!("  {plant:<width$} {of_seeds} {cpu:>7} {speed:>9}  {first}");
    text.trim_end().to_owned()
}

/// The header row of the table. `width` is the length of the longest bug name.
pub fn head(width: usize) -> String {
    line(width, ["bug", "found", "rate (95 %)", "median", "p90", "black box", "CPU", "finds/min", "first seed, check"])
}

/// A share in percent, with a decimal if it is small.
fn percent(share: f64) -> String {
    let percent = share * 100.0;
    if share > 0.0 && share < 0.1 { format!("{percent:.1}") } else { format!("{percent:.0}") }
}

pub fn seconds(time: Duration) -> String {
    format!("{:.1}s", time.as_secs_f64())
}

/// The finds per minute of CPU time, or the text `unknown` if no time was measured.
fn speed(of: FindSpeed, unknown: &str) -> String {
    of.per_core_minute().map_or(unknown.to_owned(), |finds| format!("{finds:.2}"))
}

/// Describes whether a bug that was not found had any effect.
fn describe_miss(miss: &Miss) -> String {
    match miss {
        Miss::NeverReached => "never acted (code not reached)".to_owned(),
        Miss::NeverActed => "never acted (same traces)".to_owned(),
        Miss::Unnoticed { seeds } => format!("acted unnoticed in {}", wording::counted(seeds.len(), "seed")),
        Miss::NotCompared => "not compared with control runs".to_owned(),
    }
}

pub fn row(tally: &Tally, width: usize) -> String {
    let all = tally.all();
    let found = |rate: Rate| format!("{}/{}", rate.finds, rate.seeds);
    let (low, high) = all.interval();
    let rate = format!("{}% ({}-{})", percent(all.share()), percent(low), percent(high));
    let [median, p90] = [0.5, 0.9].map(|it| all.seeds_to_find(it).map_or("-".to_owned(), |seeds| seeds.to_string()));
    let check = tally.finds.first().map(|find| find.checks[0].clone()).or(tally.miss.as_ref().map(describe_miss));
    let first = tally.first_seed().map_or(String::new(), |seed| format!("{seed} ")) + &check.unwrap_or_default();
    let black_box = found(tally.black_box());
    let cpu = seconds(tally.cpu);
    let speed = speed(tally.find_speed(), "-");
    line(width, [tally.plant.name, &found(all), &rate, &median, &p90, &black_box, &cpu, &speed, &first])
}

/// The lines below the table.
pub fn totals(tallies: &[Tally]) -> String {
    let found = |rate: fn(&Tally) -> Rate| tallies.iter().filter(|tally| rate(tally).finds > 0).count();
    let all = found(Tally::all);
    let black_box = found(Tally::black_box);
    let mut medians: Vec<u64> = tallies.iter().filter_map(|tally| tally.all().seeds_to_find(0.5)).collect();
    medians.stable_sort();
    let middle = medians.get(tallies.len().saturating_sub(1) / 2);
    let middle = middle.map_or(String::new(), |seeds| format!("; median seeds to find: {seeds}"));
    let crashes = match tallies.iter().filter(|tally| tally.is_found_by_crashes()).count() {
        0 => String::new(),
        bugs => format!("\n       {bugs} of them first by the broker's own assertions, not by a check"),
    };
    let total = FindSpeed::of(tallies);
    format!(
        "found  {all} of {} bugs, {black_box} by black-box checks alone{middle}{crashes}\n\
         cost   CPU {}  {}  {} finds per core-minute",
        tallies.len(),
        seconds(total.cpu),
        wording::counted(total.finds, "find"),
        speed(total, "-")
    )
}

/// The default output: the totals, and the bugs that were hardest to find. `failed_controls` has the commands of the
/// seeds that fail without an injected bug.
pub fn document(tallies: &[Tally], failed_controls: &[String]) -> Document {
    let mut document = Document::default();
    if let Some(command) = failed_controls.first() {
        let seeds = wording::counted(failed_controls.len(), "seed");
        document.set_verdict("FAIL", Tone::Bad);
        document.headline = Some(format!("{seeds} failed even without an injected bug, and did not count"));
        document.add(Block::command("repro", command));
    }
    document.add(Block::lines(totals(tallies)));

    let mut sorted = Vec::from_iter(tallies);
    sorted.stable_sort_by(|one, other| one.all().share().total_cmp(&other.all().share()));
    let mut rows = Vec::new();
    for tally in sorted {
        let found_by = match (tally.finds.first(), &tally.miss) {
            (Some(find), _) => find.checks[0].clone(),
            (None, Some(miss)) => format!("NOT FOUND: {}", describe_miss(miss)),
            (None, None) => "NOT FOUND".to_owned(),
        };
        let seeds = format!("{} of {}", tally.finds.len(), tally.seeds);
        let first_seed = tally.first_seed().map_or(String::new(), |seed| seed.to_string());
        rows.push(vec![tally.plant.name.to_owned(), found_by, seeds, first_seed]);
    }
    document.add(Block::table(Table::of_texts(&["bug", "found by", "seeds", "first seed"], 2, rows)).only_on_screen());
    document
}

pub fn csv(scenario: &str, tallies: &[Tally]) -> String {
    let mut text = "plant,source,scenario,seeds,finds,rate,rate_low,rate_high,median_seeds,p90_seeds,black_box_finds,\
                    black_box_rate,black_box_rate_low,black_box_rate_high,black_box_median_seeds,black_box_p90_seeds,\
                    checks,finding_seeds,cpu_s,finds_per_core_minute,total_cpu_s,total_finds_per_core_minute,\
                    miss,unnoticed_seeds\r\n"
        .to_owned();
    let total = FindSpeed::of(tallies);
    for tally in tallies {
        let mut cells = [tally.plant.name, tally.plant.source, scenario].map(str::to_owned).to_vec();
        cells.push(tally.seeds.to_string());
        for rate in [tally.all(), tally.black_box()] {
            let (low, high) = rate.interval();
            cells.push(rate.finds.to_string());
            cells.extend([rate.share(), low, high].map(|share| format!("{share:.5}")));
            cells.extend([0.5, 0.9].map(|it| rate.seeds_to_find(it).map_or(String::new(), |seeds| seeds.to_string())));
        }
        let seeds: Vec<String> = tally.finds.iter().map(|find| find.seed.to_string()).collect();
        cells.extend([tally.checks().join(" "), seeds.join(" "), format!("{:.1}", tally.cpu.as_secs_f64())]);
        cells.extend([speed(tally.find_speed(), ""), format!("{:.1}", total.cpu.as_secs_f64()), speed(total, "")]);
        cells.extend(match &tally.miss {
            None => [String::new(), String::new()],
            Some(Miss::NotCompared) => ["not-compared".to_owned(), String::new()],
            Some(Miss::NeverReached | Miss::NeverActed) => ["never-acted".to_owned(), String::new()],
            Some(Miss::Unnoticed { seeds }) => {
                ["unnoticed".to_owned(), Vec::from_iter(seeds.iter().map(u64::to_string)).join(" ")]
            }
        });
        text.push_str(&csv_line(&cells));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hunt::tally::Trial;

    #[test]
    fn the_time_of_a_bug_that_is_not_found_counts_for_the_total() {
        let mut tallies = [Tally::new(&injected_bugs::PLANTS[0]), Tally::new(&injected_bugs::PLANTS[1])];
        let trial = |checks, seconds| Some(Trial { checks, cpu: Duration::from_secs(seconds), trace: None });
        tallies[0].add(1, trial(vec!["log-matching".to_owned()], 10));
        tallies[1].add(1, trial(Vec::new(), 20));
        assert!(row(&tallies[0], 5).contains("10.0s      6.00  1 log-matching"));
        assert!(totals(&tallies).ends_with("CPU 30.0s  1 find  2.00 finds per core-minute"));
        let table = csv("swarm", &tallies);
        assert!(
            table.contains(",10.0,6.00,30.0,2.00,,\r\n") && table.ends_with(",20.0,0.00,30.0,2.00,,\r\n"),
            "{table}"
        );
    }
}
