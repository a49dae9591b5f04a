//! The errors of a client's SASL authentication.

use protocol::{ApiKey, ErrorName, Str};
use runtime::credentials::SaslError;
use security::jwt::IssuedError;

use super::error::RpcError;
use crate::platform_error::{CommandError, DownloadError};

/// Why no OAuth token could be obtained from the source that the configuration `property` names.
#[derive(Debug, thiserror::Error)]
pub enum TokenError {
    #[error("{property}: {error}")]
    Download { property: &'static str, error: DownloadError },
    #[error("{property}: {error}")]
    Command { property: &'static str, error: CommandError },
    #[error("{property}: {error}")]
    Response { property: &'static str, error: IssuedError },
}

#[derive(Debug, thiserror::Error)]
pub(super) enum LoginError {
    #[error(transparent)]
    Sasl(#[from] SaslError),
    #[error("{api}: {error}")]
    Request { api: ApiKey, error: RpcError },
    #[error("the listener lacks {mechanism}; it has {}", offered.join(", "))]
    UnsupportedMechanism { mechanism: &'static str, offered: Vec<Str> },
    #[error("the listener does not use SASL ({code}): check security.protocol")]
    NoSasl { code: ErrorName },
    #[error("{code}: {}", message.escape_debug())]
    Refused { code: ErrorName, message: Str },
}
