//! Renders results as HTML pages and SVG plots.
//!
//! - `page` writes the self-contained HTML report of a run, a sweep, a live cluster or a command's document.
//! - `figure` draws metrics over the values of a setting, `plot` has its simple forms, and `curves` draws over time.

#![cfg_attr(not(internal_docs), doc(hidden))]

pub mod curves;
pub mod figure;
pub mod odds;
mod outliers;
pub mod page;
pub mod plot;
