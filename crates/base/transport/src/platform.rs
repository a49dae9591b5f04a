//! The interface through which TLS and SASL get key stores, files and OAuth tokens. The crate `tls` implements it for
//! the operating system.

use std::sync::Arc;
use std::time::Duration;

use runtime::tls::Tls;
use security::{Mistake, Scope, Secret};

use crate::platform_error::{CommandError, DownloadError, NO_FILES, ReadError};

/// The role for which a TLS configuration is built.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Side {
    Client,
    /// A listener that does not request a client certificate (`ssl.client.auth=none`).
    Server,
    /// A listener that requests a client certificate (`ssl.client.auth=requested` or `required`).
    Mutual {
        is_required: bool,
    },
}

/// Access to key stores, files, URLs and shell commands. The methods may block. By default, none of them is supported.
pub trait Platform: Send + Sync {
    /// Builds a TLS configuration from the `ssl.*` properties in `scope`.
    fn tls(&self, scope: &Scope<'_>, _side: Side) -> Result<Arc<dyn Tls>, Mistake> {
        Err(scope.mistake("ssl.keystore.location", NO_FILES, "start it with `simctl serve`"))
    }

    /// Reads a text file, given as a path or a `file:` URL. Each malformed byte becomes U+FFFD.
    fn read_text(&self, _file: &str) -> Result<String, ReadError> {
        Err(ReadError::Unsupported)
    }

    /// The value that Kafka's start scripts would give to this Java system property.
    fn java_property(&self, _name: &str) -> Option<String> {
        None
    }

    /// Fetches the body at a URL.
    fn download(&self, _download: &Download<'_>) -> Result<Vec<u8>, DownloadError> {
        Err(DownloadError::Unsupported)
    }

    /// Runs a shell command and returns its output.
    fn output_of(&self, _command: &str, _timeout: Duration) -> Result<Vec<u8>, CommandError> {
        Err(CommandError::Unsupported)
    }
}

/// A platform without access to files, URLs or commands.
impl Platform for () {}

/// A request to an OAuth token issuer.
pub struct Download<'a> {
    pub url: &'a str,
    /// The `ssl.*` properties to use for an `https:` URL.
    pub tls: Scope<'a>,
    /// The credentials with which to request a token. `None` only fetches the URL.
    pub grant: Option<&'a Grant>,
    pub retries: Retries,
    /// The timeout of one attempt.
    pub timeout: Duration,
}

/// The parameters of OAuth's `client_credentials` grant.
pub struct Grant {
    pub client_id: String,
    pub client_secret: Secret,
    pub scope: Option<String>,
    /// `sasl.oauthbearer.header.urlencode`.
    pub encodes_header: bool,
}

/// How a download is retried after a transient error. The default is no retry.
#[derive(Clone, Copy, Default, Debug)]
pub struct Retries {
    /// The backoff before the first retry. It doubles with each further retry.
    pub first_pause: Duration,
    /// No retry begins later than this after the first attempt.
    pub within: Duration,
}
