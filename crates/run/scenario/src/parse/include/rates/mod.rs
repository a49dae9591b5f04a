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

/// Times count from the first row. A row holds until the next one, and the last one as long as the one before it.
/// `phases` is the length of all phases in ns.
pub(super) fn read(text: &str, phases: Option<u64>, problems: &mut Problems) -> Vec<RateStep> {
    match steps(text, problems) {
        Ok(steps) if !problems.has_errors() => {
            if let Some(phases) = phases {
                compare_lengths(&steps, phases, problems);
            }
            return steps;
        }
        Ok(_) => {}
        Err(mistake) => mistake.error(problems),
    }
    Vec::new()
}

fn steps(text: &str, problems: &mut Problems) -> Result<Vec<RateStep>, Mistake> {
    let grid = Grid::read(text)?;
    let columns = Columns::of(&grid, problems)?;
    let notation = Notation::of(&grid, &columns.places());
    let rows = times::in_order(&grid, &columns, notation, problems)?;
    let mut steps = Vec::new();
    let mut empty = Vec::new();
    for &(from, row) in &rows {
        match step(row, from, &columns, notation) {
            Ok(Some(step)) => steps.push(step),
            Ok(None) => empty.push(row),
            Err(mistake) if problems.list.len() + 1 >= ERRORS_MAX => return Err(mistake),
            Err(mistake) => mistake.error(problems),
        }
    }
    if problems.has_errors() {
        return Ok(steps);
    }
    if steps.is_empty() {
        return Err(grid::no_rates());
    }
    if let Some(first) = empty.first() {
        let title = format!("rows without a rate: {}", empty.len());
        first.mistake(title, "the previous row's rate is used; write 0 if nothing was sent").warning(problems);
    }
    refuse_counts(&grid, &columns.records, &steps)?;
    let end = match rows[..] {
        [.., (before, _), (last, _)] => 2 * last - before,
        _ => SECOND,
    };
    steps.push(RateStep { from: end, ..RateStep::default() });
    Ok(steps)
}

/// The step of a row; `None` if it has no rate.
fn step(row: &Row, from: u64, columns: &Columns, notation: Notation) -> Result<Option<RateStep>, Mistake> {
    if row.cells.len() <= columns.records.place {
        return Err(row.mistake("this row has no record rate", "each row needs a time and a rate"));
    }
    let Some(records) = columns.records.per_second(row, notation)? else { return Ok(None) };
    if records > RECORDS_MAX {
        return Err(row.mistake("this load is too large", "at most 100,000,000 records per second"));
    }
    let bytes = columns.bytes.as_ref().map(|bytes| bytes.per_second(row, notation)).transpose()?.flatten();
    let record = match bytes {
        Some(bytes) if records > 0.0 => Some((bytes / records).round() as u64),
        _ => None,
    };
    if let Some(size @ (..16 | 0x10_0001..)) = record {
        let title = format!("the record size would be {size} bytes, outside the range 16B to 1MiB");
        return Err(row.mistake(title, "`bytes` is the total number of bytes per second"));
    }
    Ok(Some(RateStep { from, rate: (records * 1e3).round() as u64, record }))
}

/// Refuses a column that counts records, since a start or in the time of each row, and so has no rate.
fn refuse_counts(grid: &Grid, column: &Column, steps: &[RateStep]) -> Result<(), Mistake> {
    let name = &column.name;
    let unit = &column.unit;
    if unit.seconds.is_some() || unit.has(&["rate", "irate"]) {
        return Ok(());
    }
    // A counter falls only when its process starts again.
    let falls = steps.windows(2).filter(|pair| pair[1].rate < pair[0].rate).count();
    let is_metric = name.split('{').next().is_some_and(|metric| metric.ends_with("_total"));
    if is_metric || unit.has(&["cumulative"]) || unit.has(&["total", "count"]) && falls * 10 < steps.len() - 1 {
        let label = "export its rate, like `sum(rate(NAME[1m]))`; if it is already a rate, name the column `records`";
        return Err(grid.mistake_in_head(format!("`{name}` looks like a cumulative counter, not a rate"), label));
    }
    if unit.has(&["count", "increase"]) && steps.windows(2).any(|pair| pair[1].from - pair[0].from != SECOND) {
        let label = "put the counting interval in the column name, like `records/min`, `records/20s` or `records/s`";
        return Err(grid.mistake_in_head(format!("`{name}` is a count, not a rate"), label));
    }
    Ok(())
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
