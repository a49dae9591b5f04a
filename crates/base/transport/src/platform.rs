//! Where stores, keys and tokens come from. The crate `tls` has it for the operating system.

use std::sync::Arc;
use std::time::Duration;

use runtime::tls::Tls;
use security::{Mistake, Scope, Secret};

use crate::platform_error::{CommandError, DownloadError, NO_FILES, ReadError};

/// Which end of connections TLS is for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Side {
    Client,
    /// A listener that asks for no certificate.
    Server,
    /// A listener that asks for one.
    Mutual {
        is_required: bool,
    },
}

/// Its calls may block.
pub trait Platform: Send + Sync {
    /// TLS by the properties `ssl.*`.
    fn tls(&self, scope: &Scope<'_>, _side: Side) -> Result<Arc<dyn Tls>, Mistake> {
        Err(scope.mistake("ssl.keystore.location", NO_FILES, "start it with `simctl serve`"))
    }

    /// The text of a file, by its path or its URL `file:`.
    fn read_text(&self, _file: &str) -> Result<String, ReadError> {
        Err(ReadError::Unsupported)
    }

    /// The value that Kafka's scripts would give to this system property of Java.
    fn java_property(&self, _name: &str) -> Option<String> {
        None
    }

    /// The body at a URL.
    fn download(&self, _download: &Download<'_>) -> Result<Vec<u8>, DownloadError> {
        Err(DownloadError::Unsupported)
    }

    /// What a command of the shell prints.
    fn output_of(&self, _command: &str, _timeout: Duration) -> Result<Vec<u8>, CommandError> {
        Err(CommandError::Unsupported)
    }
}

/// The platform that has nothing.
impl Platform for () {}

/// A request to the issuer of tokens.
pub struct Download<'a> {
    pub url: &'a str,
    /// The properties `ssl.*` for an `https:` URL.
    pub tls: Scope<'a>,
    /// Asks for a token.
    pub grant: Option<&'a Grant>,
    pub retries: Retries,
    /// For one attempt.
    pub timeout: Duration,
}

/// The grant `client_credentials` of OAuth.
pub struct Grant {
    pub client_id: String,
    pub client_secret: Secret,
    pub scope: Option<String>,
    /// `sasl.oauthbearer.header.urlencode`.
    pub encodes_header: bool,
}

/// When a request is repeated after an error that may pass. The default is never.
#[derive(Clone, Copy, Default, Debug)]
pub struct Retries {
    /// Each later pause is twice as long.
    pub first_pause: Duration,
    /// No attempt begins later than this after the first.
    pub within: Duration,
}
