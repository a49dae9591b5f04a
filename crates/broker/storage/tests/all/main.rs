//! The crate's tests as one program, which builds and links much faster than one for each file.

mod claims;
mod cleaning;
mod corrupt;
mod crash;
mod failures;
mod gaps;
mod golden;
mod in_use;
mod model;
mod oddities;
mod repair;
mod support;
mod warnings;
