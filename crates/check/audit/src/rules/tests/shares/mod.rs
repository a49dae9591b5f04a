//! Share groups.

mod borders;
mod drains;
mod promises;
mod steps;
