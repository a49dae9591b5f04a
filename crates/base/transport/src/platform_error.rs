//! Why a platform gives no file, no response of an issuer, or no output of a command.

use std::io;
use std::process::ExitStatus;
use std::time::Duration;

pub(crate) const NO_FILES: &str = "this node cannot read key stores or trust stores";

/// Why a file cannot be read.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ReadError {
    #[error("{NO_FILES}")]
    Unsupported,
    #[error("it is not a regular file")]
    NotRegular,
    #[error("it is larger than 4 MiB")]
    TooLarge,
    #[error(transparent)]
    Io(#[from] io::Error),
    /// With the error of the platform's decoder.
    #[error(transparent)]
    NotText(Box<dyn std::error::Error + Send + Sync>),
}

/// Why a URL gives no body. A `message` has words of the issuer or of a library, in which secrets are hidden.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum DownloadError {
    #[error("{NO_FILES}")]
    Unsupported,
    #[error("{url} cannot be read: {error}")]
    File { url: String, error: ReadError },
    /// No connection was made, or it has ended too early.
    #[error("{message}")]
    Unreachable { message: String },
    /// The handshake of TLS has failed.
    #[error("{message}")]
    Tls { message: String },
    #[error("the issuer redirects from https to http, which is not followed")]
    RedirectOutOfTls,
    /// The issuer has responded with another status than success.
    #[error("{message}")]
    Status { status: u16, message: String },
    /// The request cannot be made, or the response is not valid.
    #[error("{message}")]
    Http { message: String },
}

/// Why a command gives no output.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CommandError {
    #[error("{NO_FILES}")]
    Unsupported,
    #[error("it cannot be started: {0}")]
    Start(io::Error),
    #[error("it has failed ({status})")]
    Failed { status: ExitStatus },
    #[error("its output cannot be read: {0}")]
    Output(io::Error),
    #[error("it has not ended within {timeout:?}; sasl.login.read.timeout.ms gives it more time")]
    TimedOut { timeout: Duration },
}
