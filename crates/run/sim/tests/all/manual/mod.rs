//! Keeps the written manual consistent with the code: its tables are compared with the code in both directions, and
//! its examples are parsed or run. The generated pages are tested in `crates/cli/src/reference`.

mod checks;
mod kafka;
mod links;
mod page;
mod scenarios;
