//! The options that let a sweep tolerate known failures and suspects.

use std::path::PathBuf;

use chrono::NaiveDate;
use clap::{ArgGroup, Args};

use super::values::day;

#[derive(Args, Clone, Debug, Default)]
#[command(group = ArgGroup::new("nightly").multiple(true))]
pub struct NightlyOptions {
    /// Fail only on failures that this file does not list
    #[arg(long, value_name = "FILE", group = "nightly")]
    pub known: Option<PathBuf>,
    /// The history of nightly sweeps, a file to read and update
    #[arg(long, value_name = "FILE", requires = "nightly")]
    pub nights: Option<PathBuf>,
    /// The date of a nightly sweep, like 2027-01-30 [default: UTC]
    #[arg(long, value_name = "DAY", value_parser = day, requires = "nightly")]
    pub today: Option<NaiveDate>,
}

/// The options of `sweep` and `report merge`. The failures of `simctl test` are a program's, and so never suspects.
#[derive(Args, Clone, Debug, Default)]
pub struct SweepNightlyOptions {
    /// Only list a rare failure, unless it is a crash or a loss
    #[arg(long, group = "nightly")]
    pub suspects: bool,
    #[command(flatten)]
    pub common: NightlyOptions,
}
