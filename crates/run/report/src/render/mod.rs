//! Turns a result into the blocks of a document, charts and files.
//!
//! `files` lists what a run writes. `terminal` builds the report, and `chart` draws every time series.

pub(crate) mod benchmark_file;
pub mod chart;
pub(crate) mod csv_files;
pub(crate) mod files;
pub(crate) mod headline;
pub(crate) mod plot;
pub mod svg;
pub(crate) mod terminal;
