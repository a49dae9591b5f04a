//! The metrics of a run: what each is called, how an SLO may use it, and which reports show it.
//!
//! `table.rs` has one row per metric, and `spec.rs` defines the columns. The SLO parser, the lints, `compare`, sweeps,
//! `whatif`, the CSV files and the reference page all read that table. `report::metrics` records the values.
//!
//! For example, the row of [`Metric::NoProgress`] makes `no-progress(billing) <= 5s` a valid SLO, and
//! `--allow no-progress=5%` a valid option of `compare`.

pub(crate) mod decimal;
mod names;
mod spec;
mod table;

pub use decimal::DecimalUnit;
pub use spec::{Aggregation, Better, Need, Period, Quantity, ScopeKind, Spec, Statistic, View};
pub use table::Metric;
