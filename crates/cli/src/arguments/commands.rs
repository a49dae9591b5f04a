//! The options that give the programs of a scenario their commands.

use std::ffi::OsString;
use std::sync::LazyLock;

use chrono::{DateTime, Days, NaiveDate};
use clap::{Args, ValueEnum};

use super::values::{simulated_day, size};

/// Certificates that were issued until now are valid at the start of tomorrow, even if they last only one day.
#[expect(clippy::disallowed_types, reason = "programs need a date near the real one")]
static TOMORROW: LazyLock<NaiveDate> = LazyLock::new(|| {
    let now = std::time::SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    DateTime::from_timestamp(now.as_secs() as i64, 0).unwrap_or_default().date_naive() + Days::new(1)
});

#[derive(ValueEnum, Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum ClockOption {
    #[default]
    Auto,
    Simulated,
    Wall,
}

impl ClockOption {
    /// The option that selects this clock. `None` for the default.
    pub const fn word(self) -> Option<&'static str> {
        match self {
            Self::Auto => None,
            Self::Simulated => Some("--clock=simulated"),
            Self::Wall => Some("--clock=wall"),
        }
    }
}

/// The commands of programs. They may hold secrets, so no message and no file has them.
#[derive(Args, Clone, Debug, Default)]
pub struct CommandArguments {
    /// The shell command of an additional program
    #[arg(long = "program", value_name = "NAME=COMMAND")]
    pub programs: Vec<String>,
    /// A shell command that must succeed before the programs start
    #[arg(long, value_name = "COMMAND")]
    pub prepare: Option<String>,
    /// A shell command that must succeed after the programs exit
    #[arg(long, value_name = "COMMAND")]
    pub verify: Option<String>,
    /// The memory limit of a run with programs
    #[arg(long, value_name = "SIZE", value_parser = size, default_value = "2GiB")]
    pub memory: u64,
    /// The programs' clock: auto, simulated or wall
    #[arg(long, value_name = "CLOCK", value_enum, default_value_t, hide_possible_values = true)]
    pub clock: ClockOption,
    /// The date in simulated time; by default tomorrow
    #[arg(long, value_name = "DAY", value_parser = simulated_day)]
    pub date: Option<NaiveDate>,
    /// The program and its arguments
    #[arg(last = true, value_name = "COMMAND")]
    pub command: Vec<OsString>,
}

impl CommandArguments {
    pub(crate) const fn are_given(&self) -> bool {
        !self.programs.is_empty() || self.verify.is_some() || !self.command.is_empty()
    }

    /// The day on which runs in simulated time begin.
    pub fn day(&self) -> NaiveDate {
        self.date.unwrap_or(*TOMORROW)
    }

    /// The final arguments that give a child process the same programs and options.
    pub fn words(&self) -> Vec<OsString> {
        let programs = self.programs.iter().map(|program| format!("--program={program}"));
        let verify = self.verify.iter().map(|verify| format!("--verify={verify}"));
        let prepare = self.prepare.iter().map(|prepare| format!("--prepare={prepare}"));
        let clock = self.clock.word().map(str::to_owned);
        let last = [format!("--memory={}B", self.memory), format!("--date={}", self.day()), "--".to_owned()];
        let options = programs.chain(prepare).chain(verify).chain(clock).chain(last);
        options.map(OsString::from).chain(self.command.iter().cloned()).collect()
    }
}
