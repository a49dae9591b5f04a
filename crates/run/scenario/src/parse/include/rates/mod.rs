//! Reads a load's table of rates, as monitoring tools and spreadsheets write it. What could mean two things is refused.
//!
//! [`grid`] cuts the file into rows, [`columns`] says what each column holds, and [`times`] and [`numbers`] read cells.

mod columns;
mod grid;
mod mistake;
mod numbers;
#[cfg(test)]
mod tests;
mod times;
mod unit;

use protocol::run_time::SECOND;

use crate::model::shape::RateStep;
use crate::syntax::diagnostic::{Problems, code};
use crate::syntax::units::{show_duration, show_rate};
use columns::{Column, Columns};
use grid::{Grid, Row};
use mistake::Mistake;
use numbers::Notation;

const RECORDS_MAX: f64 = 1e8;
/// With this many errors the rest of a file is not read.
const ERRORS_MAX: usize = 10;

/// A column with fewer rows may rise throughout by chance.
const MIN_COUNTER_ROWS: usize = 8;

/// What the numbers of a file are.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Meaning {
    Rate,
    /// The total since a start.
    Counter,
}

impl Meaning {
    /// Splits `load.csv as counter` into the name of the file and what the scenario says about it.
    pub fn split_off(text: &str) -> (&str, Option<Self>) {
        match text.trim_end().rsplit_once(" as ") {
            Some((name, "rate")) => (name, Some(Self::Rate)),
            Some((name, "counter")) => (name, Some(Self::Counter)),
            _ => (text, None),
        }
    }
}

#[derive(Default)]
pub(super) struct Rates {
    pub steps: Vec<RateStep>,
    /// Tells the user how the file was read.
    pub description: String,
}

/// The numbers of one row.
#[derive(Clone, Copy)]
struct Point<'a> {
    row: &'a Row,
    from: u64,
    records: f64,
    bytes: Option<f64>,
}

/// Times count from the first row. A row holds until the next one, and the last one as long as the one before it.
/// `phases` is the length of all phases in ns.
pub(super) fn read(text: &str, meaning: Option<Meaning>, phases: Option<u64>, problems: &mut Problems) -> Rates {
    match read_rates(text, meaning, problems) {
        Ok(rates) if !problems.has_errors() => {
            if let Some(phases) = phases {
                compare_lengths(&rates.steps, phases, problems);
            }
            return rates;
        }
        Ok(_) => {}
        Err(mistake) => mistake.error(problems),
    }
    Rates::default()
}

fn read_rates(text: &str, meaning: Option<Meaning>, problems: &mut Problems) -> Result<Rates, Mistake> {
    let grid = Grid::read(text)?;
    let columns = Columns::of(&grid, problems)?;
    let notation = Notation::of(&grid, &columns.places());
    let rows = times::in_order(&grid, &columns, notation, problems)?;

    let mut points = Vec::new();
    let mut empty = Vec::new();
    for &(from, row) in &rows {
        match read_point(row, from, &columns, notation) {
            Ok(Some(point)) => points.push(point),
            Ok(None) => empty.push(row),
            Err(mistake) if problems.list.len() + 1 >= ERRORS_MAX => return Err(mistake),
            Err(mistake) => mistake.error(problems),
        }
    }
    if problems.has_errors() {
        return Ok(Rates::default());
    }
    if let Some(first) = empty.first() {
        let title = format!("rows without a rate: {}", empty.len());
        first.mistake(title, "the previous row's rate is used; write 0 if nothing was sent").warning(problems);
    }

    let mut end = match rows[..] {
        [.., (before, _), (last, _)] => 2 * last - before,
        _ => SECOND,
    };
    let column = &columns.records;
    match meaning {
        Some(Meaning::Counter) => {
            end = points.last().map_or(end, |last| last.from);
            points = points.array_windows().map(|[one, next]| one.rate_until(next)).collect();
        }
        None if column.unit.seconds.is_none() && could_be_counter(&points) => {
            let title = format!("`{:.60}` only rises, so it could be a rate or a counter", column.name);
            let label = "say which it is: `rate = \"file:NAME as counter\"` or `rate = \"file:NAME as rate\"`";
            return Err(grid.mistake_in_head(title, label));
        }
        _ => {}
    }
    if points.is_empty() {
        return Err(grid::no_rates());
    }

    let mut steps = points.iter().copied().map(Point::to_step).collect::<Result<Vec<_>, _>>()?;
    steps.push(RateStep { from: end, ..RateStep::default() });
    Ok(Rates { description: describe(column, meaning, &steps), steps })
}

/// `None` if the row has no rate.
fn read_point<'a>(
    row: &'a Row,
    from: u64,
    columns: &Columns,
    notation: Notation,
) -> Result<Option<Point<'a>>, Mistake> {
    if row.cells.len() <= columns.records.place {
        return Err(row.mistake("this row has no record rate", "each row needs a time and a rate"));
    }
    let Some(records) = columns.records.per_second(row, notation)? else { return Ok(None) };
    let bytes = columns.bytes.as_ref().map(|bytes| bytes.per_second(row, notation)).transpose()?.flatten();
    Ok(Some(Point { row, from, records, bytes }))
}

impl Point<'_> {
    /// The rate between two readings of a counter. A counter that has fallen has begun again at zero.
    fn rate_until(&self, next: &Self) -> Self {
        let seconds = (next.from - self.from) as f64 / SECOND as f64;
        let rate = |before: f64, after: f64| (if after < before { after } else { after - before }) / seconds;
        let bytes = self.bytes.zip(next.bytes).map(|(before, after)| rate(before, after));
        Self { records: rate(self.records, next.records), bytes, ..*self }
    }

    fn to_step(self) -> Result<RateStep, Mistake> {
        let Self { row, from, records, bytes } = self;
        if records > RECORDS_MAX {
            return Err(row.mistake("this load is too large", "at most 100,000,000 records per second"));
        }
        let record = match bytes {
            Some(bytes) if records > 0.0 => Some((bytes / records).round() as u64),
            _ => None,
        };
        if let Some(size @ (..16 | 0x10_0001..)) = record {
            let title = format!("the record size would be {size} bytes, outside the range 16B to 1MiB");
            return Err(row.mistake(title, "`bytes` is the total number of bytes per second"));
        }
        Ok(RateStep { from, rate: (records * 1e3).round() as u64, record })
    }
}

/// Whether most rows rise, and a row falls only rarely and deeply, as a counter does when its process restarts.
fn could_be_counter(points: &[Point<'_>]) -> bool {
    let changes = || points.array_windows().map(|[one, next]| (one.records, next.records));
    let rises = changes().filter(|(before, after)| after > before).count();
    let falls = Vec::from_iter(changes().filter(|(before, after)| after < before));
    let are_restarts = falls.len() * MIN_COUNTER_ROWS <= points.len() && falls.iter().all(|it| it.1 < it.0 / 2.0);
    points.len() >= MIN_COUNTER_ROWS && 2 * rises > points.len() && are_restarts
}

/// `steps` end with one that has no rate.
fn describe(column: &Column, meaning: Option<Meaning>, steps: &[RateStep]) -> String {
    let unit = match column.unit.seconds {
        _ if meaning == Some(Meaning::Counter) => "a counter of records".to_owned(),
        None | Some(1.0) => "records per second".to_owned(),
        Some(seconds) => format!("records per {}", show_duration((seconds * SECOND as f64) as u64)),
    };
    let records: u128 =
        steps.array_windows().map(|[it, next]| u128::from(it.rate) * u128::from(next.from - it.from)).sum();
    let mean = records / u128::from(steps.last().map_or(1, |end| end.from.max(1)));
    let peak = steps.iter().map(|step| step.rate).max().unwrap_or(0);
    format!("`{:.60}` as {unit}, mean {}, peak {}", column.name, show_rate(mean as u64), show_rate(peak))
}

/// Warns if more than a quarter of the file is never played, or more than a quarter of the phases has no load.
fn compare_lengths(steps: &[RateStep], phases: u64, problems: &mut Problems) {
    let length = steps.last().map_or(0, |end| end.from);
    let title =
        format!("this rate file covers {}, but the phases last {}", show_duration(length), show_duration(phases));
    if phases < length - length / 4 {
        let highest = |until: u64| steps.iter().filter(|step| step.from < until).map(|step| step.rate).max();
        let [played, all] = [phases, length].map(|until| show_rate(highest(until).unwrap_or(0)));
        problems
            .warning(code::IN_VAIN, 0..0, title)
            .label("the rest of the file is unused; lengthen the phases, or trim the file")
            .note(format!("the run peaks at {played}, but the file peaks at {all}"));
    } else if length < phases - phases / 4 {
        problems.warning(code::IN_VAIN, 0..0, title).label(
            "the load stops when the file ends; if the times are not seconds, name the column by its unit, like \
                 `minute`",
        );
    }
}
