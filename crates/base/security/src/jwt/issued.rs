//! A token as a client gets it. It need not be a JWT, since only the broker has to understand it.

use protocol::Timestamp;
use serde_json::Value;

use super::token::Token;
use crate::properties::Secret;

pub struct Issued {
    pub token: Secret,
    /// `expires_in`.
    seconds: Option<u32>,
}

/// Why a response has no token. It quotes nothing of the response.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum IssuedError {
    #[error("its output is not text")]
    NotText,
    #[error("its JSON has no `access_token`")]
    NoAccessToken,
    #[error("it returned no token; expected one ASCII word, or JSON with `access_token`")]
    NotAToken,
}

impl Issued {
    /// Reads the response of a token endpoint, or a text that has only the token.
    pub fn parse(body: &[u8]) -> Result<Self, IssuedError> {
        let text = str::from_utf8(body).map_err(|_| IssuedError::NotText)?.trim();
        let json: Value = serde_json::from_str(text).unwrap_or_default();
        let token = match &json {
            Value::Object(_) => {
                json["access_token"].as_str().or(json["id_token"].as_str()).ok_or(IssuedError::NoAccessToken)?.trim()
            }
            Value::String(token) => token,
            _ => text,
        };
        if token.is_empty() || !token.bytes().all(|it| it.is_ascii_graphic()) {
            return Err(IssuedError::NotAToken);
        }
        let seconds = match &json["expires_in"] {
            Value::String(text) => text.parse().ok(),
            number => number.as_f64().map(|seconds| seconds as u32),
        };
        Ok(Self { token: Secret::new(token), seconds })
    }

    /// When it ends, if it says so. It was received `now`.
    pub fn end(&self, now: Timestamp) -> Option<Timestamp> {
        let own = Token::parse(self.token.expose()).and_then(|token| token.time("exp").ok()?);
        own.or(self.seconds.map(|seconds| Timestamp(now.0 + i64::from(seconds) * 1_000)))
    }
}
