//! Cuts a file into its head and its rows: CSV with any usual delimiter, or the JSON of Prometheus' or Datadog's API.

use std::ops::Range;

use csv::StringRecord;
use serde_json::Value;

use super::mistake::Mistake;
use super::unit::{Unit, is_value};

const ROWS_MAX: usize = 1_000_000;
const COLUMNS_MAX: usize = 1_000;
/// So many rows tell the delimiter and what a column holds.
pub(super) const SAMPLE: usize = 100;

pub(super) struct Row {
    /// Its first line. Empty in JSON.
    pub span: Range<usize>,
    pub cells: StringRecord,
}

impl Row {
    /// The text of a cell; empty if there is none, or if it says that there is no value.
    pub fn cell(&self, place: usize) -> &str {
        const NOTHING: [&str; 8] = ["null", "nan", "undefined", "none", "n/a", "#n/a", "no data", "-"];
        let cell = self.cells.get(place).unwrap_or_default().trim();
        if NOTHING.iter().any(|word| cell.eq_ignore_ascii_case(word)) { "" } else { cell }
    }

    /// The number of cells up to the last one that is not empty.
    pub fn width(&self) -> usize {
        (0..self.cells.len()).rfind(|place| !self.cell(*place).is_empty()).map_or(0, |last| last + 1)
    }

    pub fn mistake(&self, title: impl Into<String>, label: &'static str) -> Mistake {
        Mistake { span: self.span.clone(), title: title.into(), label }
    }

    fn filled(&self) -> impl Iterator<Item = &str> {
        (0..self.cells.len()).map(|place| self.cell(place)).filter(|cell| !cell.is_empty())
    }

    /// Spreadsheets may begin with a line that names the delimiter. Their errors, like `#REF!`, are no comments.
    fn is_comment(&self) -> bool {
        let first = self.cell(0);
        let is_error = self.width() > 1 && !first.contains(' ') && first.ends_with(['!', '?', '#']);
        first.starts_with("sep=") || first.starts_with('#') && !is_error
    }

    fn names_a_time(&self) -> bool {
        self.filled().any(|cell| Unit::of(cell).is_time())
    }
}

pub(super) struct Grid {
    /// The lines above the head.
    pub title: String,
    pub head: Option<Row>,
    /// Invariant: not empty.
    pub rows: Vec<Row>,
    pub delimiter: u8,
}

pub(super) fn no_rates() -> Mistake {
    Mistake { span: 0..0, title: "this file has no rates".to_owned(), label: "each row needs a time and a rate" }
}

impl Grid {
    pub fn read(text: &str) -> Result<Self, Mistake> {
        let grid = if text.trim_start().starts_with(['{', '[']) { of_json(text)? } else { of_csv(text)? };
        if let Some(row) = grid.rows.get(ROWS_MAX) {
            return Err(row.mistake("this table is too long", "at most 1,000,000 rows"));
        }
        if grid.rows.is_empty() { Err(no_rates()) } else { Ok(grid) }
    }

    pub fn mistake_in_head(&self, title: impl Into<String>, label: &'static str) -> Mistake {
        self.head.as_ref().unwrap_or(&self.rows[0]).mistake(title, label)
    }
}

/// The rows that are neither empty nor comments.
fn rows(text: &str, delimiter: u8) -> impl Iterator<Item = Row> {
    let mut reader = csv::ReaderBuilder::new();
    reader.delimiter(delimiter).has_headers(false).flexible(true);
    let rows = reader.from_reader(text.as_bytes()).into_records().map(|cells| {
        let cells = cells.expect("rows of any length are read from a text");
        let rest = text[cells.position().map_or(0, |at| at.byte() as usize)..].trim_start();
        let at = text.len() - rest.len();
        Row { span: at..at + rest.find(['\n', '\r']).unwrap_or(rest.len()), cells }
    });
    rows.filter(|row| row.width() > 0 && !row.is_comment())
}

fn of_csv(text: &str) -> Result<Grid, Mistake> {
    // The delimiter is the one that leaves the most values side by side; in a tie, the last of these.
    let values = |delimiter: &u8| -> usize {
        let rows = rows(text, *delimiter).take(SAMPLE).filter(|row| row.cells.len() > 1);
        rows.map(|row| row.filled().take(COLUMNS_MAX).filter(|cell| is_value(cell)).count()).sum()
    };
    let delimiter = b"|,;\t".iter().copied().max_by_key(values).expect("there are delimiters");
    let mut grid = Grid { title: String::new(), head: None, rows: Vec::new(), delimiter };
    for row in rows(text, delimiter).take(ROWS_MAX + SAMPLE) {
        if row.cells.len() > COLUMNS_MAX {
            return Err(row.mistake("this table is too wide", "at most 1,000 columns; export the sum of the series"));
        }
        if !grid.rows.is_empty() || is_data(&row, grid.head.as_ref()) {
            grid.rows.push(row);
        } else if let Some(above) = grid.head.replace(row) {
            grid.title.extend([&text[above.span], " "]);
        }
    }
    if let Some(title) = grid.head.take_if(|head| head.filled().count() == 1) {
        grid.title.push_str(&text[title.span]);
    }
    Ok(grid)
}

/// Whether the data begin with this row. A head may name series by numbers, and a title may have a date.
fn is_data(row: &Row, above: Option<&Row>) -> bool {
    let values = row.filled().filter(|cell| is_value(cell)).count();
    let begins_with_value = row.filled().next().is_some_and(is_value);
    match values {
        0 => false,
        _ if begins_with_value => row.cells.len() > 1,
        _ if row.filled().next().is_some_and(|first| Unit::of(first).is_time()) => false,
        1 => above.is_some_and(|head| head.names_a_time() && !head.filled().any(is_value)),
        _ => true,
    }
}

fn of_json(text: &str) -> Result<Grid, Mistake> {
    let refuse = |span, title: String, label| Err(Mistake { span, title, label });
    let json: Value = match serde_json::from_str(text) {
        Ok(json) => json,
        Err(error) => return refuse(0..0, format!("invalid JSON: {error}"), "a rate file must be CSV or JSON"),
    };
    let list = json.pointer("/data/result").or(json.get("series")).unwrap_or(&json);
    let series = match list.as_array().map_or(&[][..], Vec::as_slice) {
        [] => return Err(no_rates()),
        [series] => series,
        many => return refuse(0..0, format!("this file has {} series", many.len()), "export their sum: `sum(…)`"),
    };
    let Some(points) = series.get("values").or(series.get("pointlist")).and_then(Value::as_array) else {
        let label = "expected a Prometheus `query_range` response or a Datadog `query` response";
        return refuse(0..0, "this JSON contains no time series".to_owned(), label);
    };
    let name = series.pointer("/metric/__name__").or(series.get("expression")).and_then(Value::as_str);
    let period = series.pointer("/unit/1/name").and_then(Value::as_str);
    let name = period.map_or_else(|| name.unwrap_or("value").to_owned(), |period| format!("records per {period}"));
    let cell = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let row = |cells: [String; 2]| Row { span: 0..0, cells: cells.iter().collect() };
    Ok(Grid {
        title: String::new(),
        head: Some(row(["time".to_owned(), name])),
        rows: points.iter().map(|point| row([cell(&point[0]), cell(&point[1])])).collect(),
        delimiter: b',',
    })
}
