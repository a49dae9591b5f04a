//! Curves over time as SVG, in panels on one axis: several runs in one plot ([`overlay`]), and a plot for each load and
//! group of a run ([`of_loads`]).
//!
//! These modules choose the curves, and [`report::chart`] draws them.

mod loads;
mod overlay;

pub use loads::{PlotFile, of_loads};
pub use overlay::{Choice, NamedRun, OverlayError, overlay};
pub use report::chart::Series;
