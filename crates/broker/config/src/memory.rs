//! The properties that bound a node's memory.

use std::collections::BTreeMap;

use collections::SortedMap;
use transport::server::Budget;

use super::error::{ConfigError, invalid};
use super::numbers::number;

const REQUESTS: &str = "queued.max.request.bytes";
const RESPONSES: &str = "wavetank.queued.max.response.bytes";
const TAILS: &str = "wavetank.log.tail.total.bytes";

/// The default of `wavetank.log.tail.total.bytes`.
const TAIL_BYTES: usize = 64 << 20;

/// Limits in bytes.
pub struct MemoryLimits {
    /// `queued.max.request.bytes`. Kafka's default, -1, stands for this project's: there is always a limit.
    pub requests: usize,
    /// `wavetank.queued.max.response.bytes`.
    pub responses: usize,
    /// `wavetank.log.tail.total.bytes`.
    pub tails: usize,
}

impl MemoryLimits {
    /// The limits of a valid configuration with these properties.
    pub fn of(given: &BTreeMap<String, String>) -> Self {
        let bytes = |name: &str| given.get(name).and_then(|value| value.parse::<usize>().ok());
        Self {
            requests: bytes(REQUESTS).filter(|bytes| *bytes > 0).unwrap_or(Budget::REQUEST_BYTES),
            responses: bytes(RESPONSES).unwrap_or(Budget::RESPONSE_BYTES),
            tails: bytes(TAILS).unwrap_or(TAIL_BYTES),
        }
    }

    /// What is wrong with the values of these properties.
    pub(crate) fn problems(texts: &SortedMap<&str, &str>) -> Vec<ConfigError> {
        let problem = |name: &str| {
            let value = texts.get(name)?;
            match number(name, value) {
                Ok(0) if name == RESPONSES => Some(invalid(name, value, "must be at least 1")),
                checked => checked.err().map(|problem| invalid(name, value, &problem.to_string())),
            }
        };
        [REQUESTS, RESPONSES, TAILS].into_iter().filter_map(problem).collect()
    }
}
