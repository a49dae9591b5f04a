//! Writes a table of a document as CSV.

use std::iter::once;

use crate::document::table::{Cell, Table};
use crate::text::csv::csv_text;

/// Returns the CSV text of all columns, including the hidden ones. If any cell is only a lower bound, an additional
/// last column lists, for each row, the columns that are lower bounds.
pub fn write(table: &Table) -> String {
    let has_bounds = table.rows.iter().flatten().any(|cell| cell.is_lower_bound);
    let mut header = table.csv_header.clone();
    if header.is_empty() {
        header.extend(table.columns.iter().map(|(name, _)| name.clone()));
    }
    if has_bounds {
        header.push("lower bounds".to_owned());
    }

    let rows = table.rows.iter().map(|row| {
        let mut cells = Vec::from_iter(row.iter().map(number_or_text));
        if has_bounds {
            let bounds = row.iter().zip(&header).filter(|(cell, _)| cell.is_lower_bound);
            cells.push(Vec::from_iter(bounds.map(|(_, name)| name.as_str())).join("; "));
        }
        cells
    });
    csv_text(once(header.clone()).chain(rows))
}

fn number_or_text(cell: &Cell) -> String {
    cell.value.map_or_else(|| cell.text.clone(), |value| value.to_string())
}
