//! The options that check a sweep against a file of known failures.

use std::path::{Path, PathBuf};

use chrono::NaiveDate;
use clap::Args;
use computer::exit::USAGE;
use computer::machine::today;
use report::shell_word;
use search::nightly::known::KnownFailures;
use search::nightly::read::read;
use search::nightly::trend::Trend;
use server::paths::typed;

use super::values::day;
use crate::shared::terminal::Terminal;

#[derive(Args, Clone, Debug, Default)]
pub struct NightlyOptions {
    /// Fail only on failures that this file does not list
    #[arg(long, value_name = "FILE", value_parser = typed())]
    pub known: Option<PathBuf>,
    /// With --known: the sweep history file to read and update
    #[arg(long, value_name = "FILE", value_parser = typed(), requires = "known")]
    pub nights: Option<PathBuf>,
    /// With --known: today's date, like 2027-01-30 [default: UTC]
    #[arg(long, value_name = "DAY", value_parser = day, requires = "known")]
    pub today: Option<NaiveDate>,
}

/// What a nightly sweep is evaluated by.
pub struct NightlyFiles {
    pub known: KnownFailures,
    pub trend: Trend,
    /// The options that check another sweep in the same way, each after a blank.
    pub options: String,
}

impl NightlyOptions {
    /// `None` without `--known`. Problems are reported, and the error is an exit code.
    pub fn read(&self, terminal: &mut Terminal) -> Result<Option<NightlyFiles>, u8> {
        let Some(file) = &self.known else { return Ok(None) };
        let known = read_known(file, self.today, terminal).ok_or(USAGE)?;
        let trend = match &self.nights {
            Some(file) => Trend::read(file).map_err(|error| terminal.refuse(&error))?,
            None => Trend::default(),
        };
        let mut options = format!(" --known {}", shell_word(&file.display().to_string()));
        options.extend(self.today.map(|day| format!(" --today {day}")));
        Ok(Some(NightlyFiles { known, trend, options }))
    }
}

/// Reports the problems of the file. `None` if one of them is an error.
pub fn read_known(file: &Path, day: Option<NaiveDate>, terminal: &mut Terminal) -> Option<KnownFailures> {
    let reading = read(file, day.unwrap_or_else(today));
    let problems = reading.problems(file, terminal.colour_err());
    if !problems.is_empty() {
        terminal.error(&problems);
    }
    reading.known
}
