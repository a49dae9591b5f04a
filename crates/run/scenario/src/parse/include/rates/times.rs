//! Reads the column of times: numbers, Unix times, a spreadsheet's days, dates and times of day.

use chrono::format::{Parsed, StrftimeItems, parse};
use collections::StableSort;

use super::columns::Columns;
use super::grid::{Grid, Row};
use super::mistake::Mistake;
use super::numbers::Notation;
use super::unit::Unit;
use crate::syntax::diagnostic::Problems;
use crate::syntax::units::show_duration;

const DAY: f64 = 86_400.0;
/// The longest table, in seconds.
const LENGTH_MAX: f64 = 1e9;
/// The years 1982 to 2118, as spreadsheets count days.
const SPREADSHEET_DAYS: std::ops::Range<f64> = 30_000.0..80_000.0;

const DATES: &[&str] = &[
    "",
    "%Y-%m-%d",
    "%Y/%m/%d",
    "%Y.%m.%d",
    "%d.%m.%Y",
    "%d/%m/%Y",
    "%m/%d/%Y",
    "%d-%m-%Y",
    "%m-%d-%Y",
    "%d %b %Y",
    "%d-%b-%Y",
    "%b %d, %Y",
    "%b %d %Y",
];
const CLOCKS: &[&str] = &["", "%H:%M:%S%.f", "%H:%M", "%I:%M:%S%.f %p", "%I:%M %p"];
/// A blank of a format also stands for no blank.
const BETWEEN: &[&str] = &[" ", "T", ", ", " @ "];
const ZONES: &[&str] = &["", " %#z", " UTC", " GMT"];

/// The rows in the order of their times, each with its time since the first in ns.
pub(super) fn in_order<'a>(
    grid: &'a Grid,
    columns: &Columns,
    notation: Notation,
    problems: &mut Problems,
) -> Result<Vec<(u64, &'a Row)>, Mistake> {
    let text = |row: &Row| {
        let time = row.cell(columns.time.place);
        columns.clock.map_or_else(|| time.to_owned(), |clock| format!("{time} {}", row.cell(clock)))
    };
    let first = text(&grid.rows[0]);
    let is_date = formats(&first).next().is_some();
    let seconds = if is_date { dates(grid, &text)? } else { numbers(grid, columns, notation)? };
    let mut timed: Vec<(f64, &Row)> = seconds.into_iter().zip(&grid.rows).collect();
    if timed.is_sorted_by(|one, next| one.0 > next.0) {
        timed.reverse();
    }
    let mut rows: Vec<(u64, &Row)> = Vec::new();
    for &(second, row) in &timed {
        let since = second - timed[0].0;
        let from = (since.min(LENGTH_MAX) * 1e3).round() as u64 * 1_000_000;
        if since > LENGTH_MAX {
            return Err(row.mistake(
                format!("`{}` is decades after the first row", text(row)),
                "all rows must use the same time unit",
            ));
        }
        if rows.last().is_some_and(|(last, _)| *last >= from) {
            let label = "sort the rows by time, sum multiple series, and use UTC to avoid daylight saving changes";
            return Err(row.mistake(format!("`{}` is not later than the row before", text(row)), label));
        }
        rows.push((from, row));
    }
    if is_date || timed[0].0 >= 1e9 {
        warn_of_gap(&rows, problems);
    }
    Ok(rows)
}

/// Tools leave out rows without data, and local times skip an hour in spring.
fn warn_of_gap(rows: &[(u64, &Row)], problems: &mut Problems) {
    let mut steps: Vec<(u64, &Row)> = rows.windows(2).map(|pair| (pair[1].0 - pair[0].0, pair[0].1)).collect();
    steps.stable_sort_by_key(|(step, _)| *step);
    if let Some(&(longest, row)) = steps.last().filter(|(longest, _)| *longest / 5 > steps[(steps.len() - 1) / 2].0) {
        let title = format!("there is a gap of {} after this row", show_duration(longest));
        row.mistake(title, "this rate is used throughout the gap; add a row with 0 if nothing was sent")
            .warning(problems);
    }
}

fn numbers(grid: &Grid, columns: &Columns, notation: Notation) -> Result<Vec<f64>, Mistake> {
    let number = |row: &Row| {
        let cell = row.cell(columns.time.place);
        let no_time = || {
            row.mistake(format!("`{cell}` is not a valid time"), "for example 20, a Unix time, or 2026-03-02 10:00:20")
        };
        match notation.read(row, cell) {
            Ok((value, "")) => Ok(value),
            Err(doubt) if cell.len() > 1 && cell.chars().all(|it| it.is_ascii_digit() || ".,".contains(it)) => {
                Err(doubt)
            }
            _ => Err(no_time()),
        }
    };
    let numbers = grid.rows.iter().map(number).collect::<Result<Vec<f64>, Mistake>>()?;
    let first = numbers[0];
    let has_small_step = numbers.windows(2).any(|pair| (pair[1] - pair[0]).abs() < 0.1);
    let unix = [1.0, 1e-3, 1e-6, 1e-9].into_iter().find(|unit| (1e9..5e9).contains(&(first * unit)));
    let unit = match unix.or(Unit::of(&columns.time.name).of_times()) {
        _ if SPREADSHEET_DAYS.contains(&first) && has_small_step => DAY,
        Some(unit) if first * unit < 1e10 => unit,
        None if first < 1e10 => 1.0,
        _ => {
            return Err(grid.rows[0]
                .mistake(format!("{first} is not a valid Unix time"), "expected a date like 2026-03-02 10:00:20"));
        }
    };
    if unit == 1.0 && has_small_step && first > 0.0 && numbers.iter().all(|number| *number < 1.0) {
        let label = "if so, name the column `day`; otherwise start the first row at 0";
        return Err(grid.mistake_in_head("these times look like fractions of a day, as used by spreadsheets", label));
    }
    // A spreadsheet's days are rounded, and stand for whole seconds.
    Ok(numbers.into_iter().map(|number| if unit == DAY { (number * DAY).round() } else { number * unit }).collect())
}

/// The formats that fit a text.
fn formats(text: &str) -> impl Iterator<Item = String> {
    let all = DATES.iter().flat_map(|date| CLOCKS.iter().map(move |clock| (date, clock)));
    let all = all.flat_map(|(date, clock)| BETWEEN.iter().map(move |between| format!("{date}{between}{clock}")));
    let all = all.flat_map(|format| ZONES.iter().map(move |zone| format!("{format}{zone}")));
    all.filter(move |format| instant(text, format).is_some())
}

/// The seconds since 1970, or since midnight if the format has no date.
fn instant(text: &str, format: &str) -> Option<f64> {
    let mut parsed = Parsed::new();
    parse(&mut parsed, text, StrftimeItems::new(format)).ok()?;
    let date = if format.contains("%Y") { Some(parsed.to_naive_date().ok()?) } else { None };
    let time = if format.contains("%M") { Some(parsed.to_naive_time().ok()?) } else { None };
    if date.is_none() && time.is_none() {
        return None;
    }
    let micros = date.unwrap_or_default().and_time(time.unwrap_or_default()).and_utc().timestamp_micros();
    Some(micros as f64 / 1e6 - f64::from(parsed.offset().unwrap_or(0)))
}

/// Reads all rows in each format that fits the first. Day and month may stand either way round, if that does not
/// matter.
fn dates(grid: &Grid, text: &dyn Fn(&Row) -> String) -> Result<Vec<f64>, Mistake> {
    let mut readings: Vec<Vec<f64>> = Vec::new();
    let mut furthest = 0;
    for format in formats(&text(&grid.rows[0])) {
        let mut seconds: Vec<f64> = grid.rows.iter().map_while(|row| instant(&text(row), &format)).collect();
        furthest = furthest.max(seconds.len());
        if seconds.len() == grid.rows.len() {
            if !format.contains("%Y") {
                add_days(&mut seconds);
            }
            readings.push(seconds);
        }
    }
    // Read the wrong way round, a night lasts a month. Without times of day that is no proof.
    let longest_step = |seconds: &Vec<f64>| seconds.windows(2).map(|it| (it[1] - it[0]).abs()).fold(0.0, f64::max);
    if readings.iter().any(|seconds| longest_step(seconds) < DAY) {
        readings.retain(|seconds| longest_step(seconds) < DAY);
    }
    let Some(first) = readings.pop() else {
        let row = &grid.rows[furthest];
        return Err(row.mistake(
            format!("`{}` does not match the time format of the previous rows", text(row)),
            "all rows must use the same time format",
        ));
    };
    let differs =
        |other: &Vec<f64>| other.iter().zip(&first).any(|(a, b)| ((a - other[0]) - (b - first[0])).abs() > 1e-4);
    if readings.iter().any(differs) {
        return Err(grid.rows[0].mistake(
            "these dates are ambiguous: either the day or the month could come first",
            "write them like 2026-03-02",
        ));
    }
    Ok(first)
}

/// Lets times of day go on past midnight.
fn add_days(seconds: &mut [f64]) {
    for at in 1..seconds.len() {
        seconds[at] += ((seconds[at - 1] - seconds[at]) / DAY - 0.5).ceil().max(0.0) * DAY;
    }
}
