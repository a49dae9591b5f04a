//! Finds the columns with the time, the records and the bytes.

use super::grid::{Grid, Row, SAMPLE};
use super::mistake::Mistake;
use super::numbers::Notation;
use super::unit::{Unit, is_value, may_be_bits, split};
use crate::syntax::diagnostic::Problems;

#[derive(Clone)]
pub(super) struct Column {
    pub place: usize,
    pub name: String,
    /// What its name, its first cell or the title states.
    pub unit: Unit,
    /// Whether the name is a unit, such as `records`.
    is_named_by_unit: bool,
}

pub(super) struct Columns {
    pub time: Column,
    /// The place of the times of day, if `time` has only dates.
    pub clock: Option<usize>,
    pub records: Column,
    pub bytes: Option<Column>,
}

impl Column {
    fn new(place: usize, name: &str) -> Self {
        let unit = Unit::of_name(name);
        Self { place, name: name.to_owned(), is_named_by_unit: unit.is_some(), unit: unit.unwrap_or_default() }
    }

    /// The records or bytes a second in this row; `None` if its cell is empty. A cell's own unit wins.
    pub fn per_second(&self, row: &Row, notation: Notation) -> Result<Option<f64>, Mistake> {
        let cell = row.cell(self.place);
        if cell.is_empty() {
            return Ok(None);
        }
        let (value, suffix) = notation.read(row, cell)?;
        let own = Unit::of_suffix(suffix).filter(|own| own.bytes.is_none() || self.unit.bytes.is_some());
        let own = own.ok_or_else(|| {
            row.mistake(
                format!("`{suffix}` is not a valid unit for `{}`", self.name),
                "for example `1.2 K`, `120 msg/s` or `5 MiB/s`",
            )
        })?;
        let factor = |of: fn(&Unit) -> Option<f64>| of(&own).or(of(&self.unit)).unwrap_or(1.0);
        Ok(Some(value * factor(|it| it.scale) * factor(|it| it.bytes) / factor(|it| it.seconds)))
    }
}

impl Columns {
    pub fn of(grid: &Grid, problems: &mut Problems) -> Result<Self, Mistake> {
        let names: Vec<&str> = match &grid.head {
            Some(head) => head.cells.iter().take(head.width()).map(str::trim).collect(),
            None => vec!["time", "records", "bytes"],
        };
        if let Some(row) = grid.rows.iter().find(|row| row.width() > names.len()) {
            let title = format!("this row has {} cells, but the table has {} columns", row.width(), names.len());
            return Err(row.mistake(title, "quote numbers that contain commas, and give every column a name"));
        }
        let all = names.iter().enumerate().map(|(place, name)| Column::new(place, name));
        let (mut values, texts): (Vec<_>, Vec<_>) = all.partition(|column| first_value(grid, column).is_some());
        let (time, clock) = take_time(grid, &mut values)?;
        for column in &mut values {
            add_context(grid, column, &texts);
        }
        let (bytes, records): (Vec<_>, Vec<_>) = values.iter().partition(|column| column.unit.bytes.is_some());
        let Some(records) = the_one(grid, &records)? else {
            let title = format!("cannot find a column with the record rate among: {}", list(&values));
            return Err(grid.mistake_in_head(title, "name that column `records`, or add a unit, like `records/min`"));
        };
        let columns = Self { time, clock, records, bytes: the_one(grid, &bytes)? };
        [&columns.records].into_iter().chain(&columns.bytes).try_for_each(|column| check_name(grid, column))?;
        values.retain(|column| !columns.places().contains(&column.place));
        if !values.is_empty() {
            let title = format!("using column `{}` as the rate, and ignoring: {}", columns.records.name, list(&values));
            grid.mistake_in_head(title, "columns are not added up").warning(problems);
        }
        Ok(columns)
    }

    /// The places of the columns that may have numbers.
    pub fn places(&self) -> Vec<usize> {
        [&self.time, &self.records].into_iter().chain(&self.bytes).map(|column| column.place).collect()
    }
}

/// Refuses a name that leaves the unit of its column open.
fn check_name(grid: &Grid, Column { name, unit, .. }: &Column) -> Result<(), Mistake> {
    let is_doubtful = |text: &&str| unit.seconds.is_none() && Unit::of(text).states_period();
    if let Some(text) = [name.as_str(), grid.title.trim()].into_iter().find(is_doubtful) {
        let label = "name the column by its unit alone, like `records/min` or `records/s`";
        return Err(grid.mistake_in_head(format!("`{text:.60}` could be a unit, or only a name"), label));
    }

    let mut words = name.split(|letter: char| !letter.is_alphanumeric());
    match words.find(|word| unit.bytes.is_some() && may_be_bits(word)) {
        Some(word) => {
            Err(grid.mistake_in_head(format!("`{word}` could mean bits or bytes"), "write `kB`, `MiB` or `Mbit`"))
        }
        None => Ok(()),
    }
}

fn first_value<'a>(grid: &'a Grid, column: &Column) -> Option<&'a str> {
    // A column that the head names may begin with any number of empty cells.
    let cells = grid.rows.iter().map(|row| row.cell(column.place)).filter(|cell| !cell.is_empty());
    cells.take(SAMPLE).find(|cell| is_value(cell))
}

/// Removes the column of times, and that of the times of day if it stands apart.
fn take_time(grid: &Grid, values: &mut Vec<Column>) -> Result<(Column, Option<usize>), Mistake> {
    let sample = |column: &Column| first_value(grid, column).unwrap_or_default();
    let has_date = |column: &Column| sample(column).matches(['-', '/', '.']).count() >= 2 && has_year(sample(column));
    let has_clock = |column: &Column| sample(column).contains(':');
    let named = || values.iter().position(|column| Unit::of(&column.name).is_time());
    let time = values.iter().position(has_date).or(values.iter().position(has_clock)).or_else(named);
    let time = values.remove(time.ok_or_else(|| {
        grid.mistake_in_head(
            "cannot find a time column",
            "name the column `time` or `second`; a title row must have only one cell",
        )
    })?);
    let clock = if has_clock(&time) { None } else { values.iter().position(has_clock) };
    Ok((time, clock.map(|at| values.remove(at).place)))
}

/// Whether a cell with two marks is a date, and no number with marks between thousands.
fn has_year(cell: &str) -> bool {
    let (number, suffix) = split(cell);
    let is_grouped = number.split('.').nth(1).is_some_and(|group| group.len() == 3);
    !is_grouped && Unit::of_suffix(suffix).is_none_or(|_| suffix.is_empty())
}

/// Completes the unit of a column by its cells, by the title, and by the series' name if the head says only `value`.
fn add_context(grid: &Grid, column: &mut Column, texts: &[Column]) {
    if column.name.eq_ignore_ascii_case("value") && !texts.is_empty() {
        let series: Vec<&str> = texts.iter().map(|text| grid.rows[0].cell(text.place)).collect();
        *column = Column::new(column.place, series.join(" ").trim());
    }
    let of_cell = first_value(grid, column).and_then(|cell| Unit::of_suffix(split(cell).1));
    let unit = &mut column.unit;
    unit.bytes = unit.bytes.or(of_cell.as_ref().and_then(|own| own.bytes).map(|_| 1.0));
    let of_title = Unit::of_name(&grid.title);
    unit.seconds = [Some(unit.clone()), of_cell, of_title].into_iter().flatten().find_map(|it| it.seconds);
}

/// The only one of these columns, or else the only one whose name is a unit.
fn the_one(grid: &Grid, columns: &[&Column]) -> Result<Option<Column>, Mistake> {
    let plain: Vec<&Column> = columns.iter().copied().filter(|column| column.is_named_by_unit).collect();
    match (columns, &plain[..]) {
        ([], _) => Ok(None),
        ([one], _) | (_, [one]) => Ok(Some((*one).clone())),
        _ => Err(grid.mistake_in_head(
            format!("this table has several series: {}", list(columns.iter().copied())),
            "export their sum, or name the column to use `records` and its byte rate `bytes`",
        )),
    }
}

fn list<'a>(columns: impl IntoIterator<Item = &'a Column>) -> String {
    let names: Vec<String> = columns.into_iter().take(8).map(|column| format!("`{:.60}`", column.name)).collect();
    if names.is_empty() { "none".to_owned() } else { names.join(", ") }
}
