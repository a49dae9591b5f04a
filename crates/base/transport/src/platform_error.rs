//! The errors of reading a file, downloading from a token issuer, and running a command that prints a token.

use std::io;
use std::process::ExitStatus;
use std::time::Duration;

pub(crate) const NO_FILES: &str = "this node cannot read key stores or trust stores";

/// Why a file cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    #[error("{NO_FILES}")]
    Unsupported,
    #[error("it is not a regular file")]
    NotRegular,
    #[error("it is larger than 4 MiB")]
    TooLarge,
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The file is not text. Holds the error of the platform's text decoder.
    #[error(transparent)]
    NotText(Box<dyn std::error::Error + Send + Sync>),
}

/// Why a download failed. A `message` quotes the token issuer or a library, with secrets redacted.
#[derive(Debug, thiserror::Error)]
pub enum DownloadError {
    #[error("{NO_FILES}")]
    Unsupported,
    #[error("{url} cannot be read: {error}")]
    File { url: String, error: ReadError },
    /// The connection could not be made, or was closed too early.
    #[error("{message}")]
    Unreachable { message: String },
    /// The TLS handshake failed.
    #[error("{message}")]
    Tls { message: String },
    #[error("the issuer redirects from https to http, which is not followed")]
    RedirectOutOfTls,
    /// The issuer responded with an HTTP status other than success.
    #[error("{message}")]
    Status { status: u16, message: String },
    /// The request cannot be made, or the response is not valid.
    #[error("{message}")]
    Http { message: String },
}

/// Why a shell command gave no output.
#[derive(Debug, thiserror::Error)]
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
