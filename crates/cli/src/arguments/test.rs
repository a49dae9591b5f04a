//! The arguments of `simctl test`.

use std::ffi::OsString;
use std::path::PathBuf;

use clap::Args;
use server::paths::typed;

use super::values::set;

/// `simctl test`.
#[derive(Args, Debug)]
pub struct TestArguments {
    /// A scenario with `[program.NAME]`
    #[arg(value_name = "FILE", value_parser = typed())]
    pub file: PathBuf,
    /// The seed of the faults and of the cluster
    #[arg(long, value_name = "N", default_value_t = 1)]
    pub seed: u64,
    /// Set a property of all nodes, or a value of the scenario by its path
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = set)]
    pub sets: Vec<String>,
    /// Also show each check
    #[arg(short, long)]
    pub verbose: bool,
    /// The program and its arguments
    #[arg(last = true, required = true, value_name = "COMMAND")]
    pub command: Vec<OsString>,
}
