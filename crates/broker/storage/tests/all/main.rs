//! The crate's tests as one program, which builds and links much faster than one for each file.

mod cleaning;
mod corrupt;
mod crash;
mod failures;
mod gaps;
mod golden;
mod guarantees;
mod in_use;
mod losses;
mod model;
mod repair;
mod support;
mod unusual_files;
mod warnings;
