//! The charts without a time axis, such as throughput over the batch size. Their axes and layout are those of
//! `report::chart`.
//!
//! A [`Figure`] stacks [`Panel`]s between a title and a caption. A panel with a numeric [`XAxis`] has lines, and one
//! with categories has bars. Each [`Point`] is a median with the range of its seeds.

mod bars;
mod layout;
mod lines;
mod model;
mod numbers;

pub use model::{Curve, Figure, Panel, Point, Spread, XAxis};
pub use numbers::magnitudes;
pub use report::chart::{Style, Tick};
