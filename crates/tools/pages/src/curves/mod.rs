//! Curves over time as SVG, in panels on one axis: several runs in one plot ([`overlay`]), and a plot for each load and
//! group of a run ([`of_loads`]).
//!
//! `run` makes the points of a [`Series`] from a result, and `panels` draws them.

mod loads;
mod overlay;
mod panels;
mod run;
mod series;

pub use loads::{PlotFile, of_loads};
pub use overlay::{Choice, NamedRun, OverlayError, overlay};
pub use series::Series;
