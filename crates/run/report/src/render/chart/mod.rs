//! The axes and the layout of all charts, and the charts of time series.
//!
//! [`Run`] extracts the points of a [`Series`] from a result. Points form a [`Curve`], curves with the same unit share
//! a [`Panel`], and a [`Chart`] stacks its panels on one time axis, below the phases and faults of the run.
//!
//! ```text
//! let curve = Curve::new("p99", SERIES[0], Run::of(result).points(Series::P99, Part::All));
//! let svg = Chart::of_run(result, "Latency", vec![Panel::new(Series::P99, vec![curve])]).svg();
//! ```
//!
//! Charts without a time axis, such as those of a parameter sweep, use the same [`ValueAxis`] and [`layout`].

mod axis;
mod caption;
pub mod layout;
mod model;
mod panels;
mod run;
mod series;
mod stripes;
mod style;

pub use axis::{Tick, ValueAxis};
pub use caption::{describe_hardware, describe_run, describe_scenario, describe_setup, describe_stored};
pub(crate) use model::Highlight;
pub use model::{Band, Chart, Curve, Limit, Panel, Span};
pub use run::{Part, Run};
pub use series::Series;
pub use style::Style;
