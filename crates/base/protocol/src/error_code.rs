//! Error codes by Kafka's numbers and names, from the table `schemas/errors.csv`.

use std::fmt;

include!(concat!(env!("OUT_DIR"), "/error_codes.rs"));

/// A row of the table of error codes.
struct ErrorFacts {
    name: &'static str,
    retriable: bool,
    invalid_metadata: bool,
    refresh_retriable: bool,
}

impl ErrorCode {
    /// Its number on the wire.
    pub const fn code(self) -> i16 {
        self as i16
    }

    /// Its name, as in `NOT_LEADER_OR_FOLLOWER`.
    pub const fn name(self) -> &'static str {
        self.facts().name
    }

    /// Whether this is `None`: no error.
    pub const fn is_ok(self) -> bool {
        matches!(self, Self::None)
    }

    /// Whether the same request may succeed later.
    pub const fn is_retriable(self) -> bool {
        self.facts().retriable
    }

    /// Whether a client should ask for metadata before it tries again.
    pub const fn is_invalid_metadata(self) -> bool {
        self.facts().invalid_metadata
    }

    /// Whether the error is a `RefreshRetriableException` in Kafka: retriable after fresh metadata.
    pub const fn is_refresh_retriable(self) -> bool {
        self.facts().refresh_retriable
    }
}

impl From<ErrorCode> for i16 {
    fn from(code: ErrorCode) -> Self {
        code.code()
    }
}

impl fmt::Display for ErrorCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl std::error::Error for ErrorCode {}

/// Shows the number of an error as its name, or like `error 999` if Kafka 4.3.1 has none for it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ErrorName(pub i16);

impl fmt::Display for ErrorName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let known = ErrorCode::from_code(self.0);
        if known.code() == self.0 { f.write_str(known.name()) } else { write!(f, "error {}", self.0) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_code_is_shown_as_its_number() {
        let shown = [-1, 6, -192, 999].map(|code| ErrorName(code).to_string());
        assert_eq!(shown, ["UNKNOWN_SERVER_ERROR", "NOT_LEADER_OR_FOLLOWER", "error -192", "error 999"]);
    }
}
