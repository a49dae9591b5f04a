//! The tables of a document. A cell has a text for people, and may have the number behind that text.

use std::ops::Range;

use serde::Serialize;

use crate::document::tone::Tone;
use crate::metrics::amount::Amount;
use crate::metrics::unit::Unit;

#[derive(Debug, Clone, Default, Serialize)]
pub struct Cell {
    pub text: String,
    /// The number behind the text.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<f64>,
    /// Whether `value` is only a lower bound.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_lower_bound: bool,
    #[serde(skip_serializing_if = "Tone::is_plain")]
    pub tone: Tone,
    /// The command that repeats the run from which the value comes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub command: Option<String>,
}

impl Cell {
    pub fn text(text: impl ToString) -> Self {
        Self { text: text.to_string(), ..Self::default() }
    }

    pub fn number(value: Option<f64>, unit: Unit) -> Self {
        Self { value, ..Self::text(value.map_or(String::new(), |value| unit.show(value))) }
    }

    /// A number, or a lower bound like `> 25.0s`.
    pub fn amount(amount: Option<Amount>, unit: Unit) -> Self {
        let Some(amount @ Amount { value, is_lower_bound }) = amount else { return Self::default() };
        Self { value: Some(value), is_lower_bound, ..Self::text(unit.show_amount(amount)) }
    }

    /// The [`Self::change`] of exact amounts. The cell is empty if either amount is a lower bound.
    pub fn change_of([from, to]: [Amount; 2]) -> Self {
        if from.is_lower_bound || to.is_lower_bound { Self::default() } else { Self::change(from.value, to.value) }
    }

    /// By how much `to` differs from `from`, in percent.
    pub fn change(from: f64, to: f64) -> Self {
        let percent = if from == to { 0.0 } else { (to / from - 1.0) * 100.0 };
        let text = match percent.abs() {
            0.0 => "0".to_owned(),
            ..0.001 => "<0.001%".to_owned(),
            ..0.1 => format!("{percent:+.3}%"),
            ..900.0 => format!("{percent:+.1}%"),
            f64::INFINITY => "from 0".to_owned(),
            _ => format!("x{:.0}", to / from),
        };
        Self { value: percent.is_finite().then_some(percent), ..Self::text(text) }
    }

    /// Sets the colour of the cell.
    pub fn toned(self, tone: Tone) -> Self {
        Self { tone, ..self }
    }

    /// Records the command that repeats the run from which the value comes.
    pub fn of_run(self, command: &str) -> Self {
        Self { command: Some(command.to_owned()), ..self }
    }
}

#[derive(Debug, Clone, Default, Serialize)]
pub struct Table {
    /// The name of the CSV file, without the extension.
    pub name: String,
    pub title: String,
    /// The name and the meaning of each column.
    pub columns: Vec<(String, String)>,
    /// The header of the CSV file, with units. If it is empty, the file has the names of the columns.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub csv_header: Vec<String>,
    /// The number of leading columns that hold text and are left-aligned.
    pub texts: usize,
    /// The number of trailing columns that are only in the JSON and CSV files.
    pub hidden: usize,
    /// Whether the first column names groups of rows, so that each name is shown once.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_grouped: bool,
    /// Whether the whole table is only in the JSON and CSV files.
    #[serde(skip)]
    pub is_hidden: bool,
    pub rows: Vec<Vec<Cell>>,
    /// Lines below the table, which are not wrapped.
    pub below: Vec<String>,
}

impl Table {
    pub fn new(name: &str, title: &str, texts: usize, columns: &[(&str, &str)]) -> Self {
        let columns = columns.iter().map(|(name, meaning)| ((*name).to_owned(), (*meaning).to_owned())).collect();
        Self { name: name.to_owned(), title: title.to_owned(), columns, texts, ..Self::default() }
    }

    /// A table for the screen, which needs no numbers and no meanings. The first `texts` columns are left-aligned.
    pub fn of_texts(header: &[&str], texts: usize, rows: Vec<Vec<String>>) -> Self {
        let columns = Vec::from_iter(header.iter().map(|name| (*name, "")));
        let rows = rows.into_iter().map(|row| row.into_iter().map(Cell::text).collect()).collect();
        Self { rows, ..Self::new("", "", texts, &columns) }
    }

    /// Returns the texts of the given columns: first the header, and then each row.
    pub(super) fn texts_of_columns(&self, columns: Range<usize>) -> Vec<Vec<String>> {
        let mut rows = vec![Vec::from_iter(self.columns[columns.clone()].iter().map(|(name, _)| name.clone()))];
        for row in &self.rows {
            rows.push(row[columns.clone()].iter().map(|cell| cell.text.clone()).collect());
        }
        rows
    }
}
