//! Reports for a browser: the `page` of a run, a sweep or a live cluster, each `plot` over values, `curves` over time,
//! and the `sheet` from which a command makes its text, JSON, CSV files and page.

#![doc(hidden)]

pub mod curves;
pub mod odds;
pub mod page;
pub mod plot;
pub mod sheet;
