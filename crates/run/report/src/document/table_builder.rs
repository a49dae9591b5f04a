//! Builds a table column by column, so that the name of a column is written next to the code for its cells.

use crate::document::block::Block;
use crate::document::table::{Cell, Table};

pub(crate) struct TableBuilder<Row> {
    rows: Vec<Row>,
    table: Table,
}

impl<Row: Copy> TableBuilder<Row> {
    /// Creates a table that has these rows and no columns yet.
    pub fn new(rows: impl IntoIterator<Item = Row>) -> Self {
        let rows = Vec::from_iter(rows);
        Self { table: Table { rows: vec![Vec::new(); rows.len()], ..Table::default() }, rows }
    }

    /// Appends a column. `text` returns what the column shows in a row.
    pub fn add<Text: ToString>(&mut self, name: &str, text: impl Fn(Row) -> Text) {
        self.table.columns.push((name.to_owned(), String::new()));
        for (cells, row) in self.table.rows.iter_mut().zip(&self.rows) {
            cells.push(Cell::text(text(*row)));
        }
    }

    pub fn into_table(self) -> Table {
        self.table
    }

    /// The first `texts` columns are left-aligned.
    pub fn into_block(self, texts: usize) -> Block {
        Block::table(Table { texts, ..self.table })
    }

    /// Like [`Self::into_block`], but there is no block if the table has no rows.
    pub fn into_section(self, texts: usize) -> Vec<Block> {
        if self.rows.is_empty() { Vec::new() } else { vec![self.into_block(texts)] }
    }
}
