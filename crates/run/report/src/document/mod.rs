//! What a command answers, and the writers that render the answer.
//!
//! A command builds one [`Document`]: a verdict, a title and a list of [`Block`]s. Each block says whether it belongs
//! on the default screen, in the full report or in both, and how important it is. All outputs are made from that
//! document, so they show the same numbers:
//!
//! | writer | output |
//! |---|---|
//! | [`screen`] | the default output; only this writer decides what fits, and it counts what it leaves out |
//! | [`text`] | the output of `-v`, and `summary.txt` |
//! | [`json`] | `report.json` |
//! | [`csv`] | one file for each table |
//! | `pages::page::of_document` | `report.html` |

mod block;
pub mod csv;
pub mod json;
mod model;
pub mod screen;
mod table;
mod table_builder;
#[cfg(test)]
mod tests;
pub mod text;
mod tone;

pub use block::{Block, Content, Paragraph, Priority};
pub use model::Document;
pub use table::{Cell, Table};
pub(crate) use table_builder::TableBuilder;
pub use tone::Tone;
