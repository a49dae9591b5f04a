//! Why a command has no result, with the message and the exit code of each cause.

use std::fmt::Display;
use std::io;
use std::path::Path;

use explain::played::PlayError;
use local_machine::exit::{self, UNFIT, USAGE};
use real_cluster::measure::MeasureError;
use real_cluster::order::OrderError;
use scenario::Rejection;
use sim::{RunError, TracedError};

use crate::shared::terminal::Terminal;

#[derive(Debug)]
pub enum CommandError {
    /// The arguments ask for something that cannot be done.
    Usage(String),
    /// The scenario has errors.
    Rejected(Box<Rejection>),
    /// Real brokers cannot be run.
    Unfit(String),
    /// The problem was already printed, and the command ends with this exit code.
    Reported(u8),
    /// An output cannot be written. The exit code depends on the cause.
    Unwritable {
        why: String,
        exit_code: u8,
    },
    Failed(io::Error),
}

impl From<RunError> for CommandError {
    fn from(error: RunError) -> Self {
        match error {
            RunError::NeedsOwnBroker(_) | RunError::Traced(TracedError::BrokerFile(_)) => Self::usage(error),
            RunError::Traced(TracedError::Interrupted) => Self::Reported(exit::INTERRUPTED),
            RunError::Traced(_) => Self::Unfit(error.to_string()),
            _ => Self::Failed(io::Error::other(error)),
        }
    }
}

impl From<PlayError> for CommandError {
    fn from(error: PlayError) -> Self {
        match error {
            PlayError::Broker(why) => Self::from(*why),
            _ => Self::Failed(io::Error::other(error)),
        }
    }
}

impl CommandError {
    pub fn usage(why: impl Display) -> Self {
        Self::Usage(why.to_string())
    }

    pub(crate) fn unwritable(why: impl Display, cause: &io::Error) -> Self {
        Self::Unwritable { why: why.to_string(), exit_code: exit::of_unwritable(cause) }
    }

    /// Converts the error of preparing `out`, the folder for reports.
    pub fn in_folder(out: &Path) -> impl Fn(io::Error) -> Self {
        move |cause| Self::unwritable(format!("cannot write reports to {}: {cause}", out.display()), &cause)
    }

    /// Prints the error, and returns the exit code. An I/O error is returned instead, for the caller to report as a
    /// bug.
    pub fn report(self, terminal: &mut Terminal) -> io::Result<u8> {
        let (why, exit_code) = match self {
            Self::Usage(why) => (why, USAGE),
            Self::Rejected(rejection) => {
                terminal.error(&rejection.problems.render(&rejection.source, terminal.colour_err()));
                ("nothing was run".to_owned(), USAGE)
            }
            Self::Unfit(why) => (why, UNFIT),
            Self::Reported(exit_code) => return Ok(exit_code),
            Self::Unwritable { why, exit_code } => (why, exit_code),
            Self::Failed(error) => return Err(error),
        };
        terminal.error(&format!("error: {why}"));
        Ok(exit_code)
    }
}

impl From<io::Error> for CommandError {
    fn from(error: io::Error) -> Self {
        Self::Failed(error)
    }
}

impl From<MeasureError> for CommandError {
    fn from(error: MeasureError) -> Self {
        Self::Unfit(error.to_string())
    }
}

impl From<OrderError> for CommandError {
    fn from(error: OrderError) -> Self {
        if error.is_of_cluster() { Self::Unfit(error.to_string()) } else { Self::usage(error) }
    }
}

impl From<Box<Rejection>> for CommandError {
    fn from(rejection: Box<Rejection>) -> Self {
        Self::Rejected(rejection)
    }
}
