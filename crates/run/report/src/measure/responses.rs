//! What the clients of a run got from the brokers: errors, throttle times, and the latency of each broker.

use std::cmp::Reverse;

use collections::{SortedMap, StableSort};
use history::exchanges::{Exchanges, Timed, Trouble};
use protocol::run_time::{Time, nanos};
use protocol::{ApiKey, ErrorCode};
use serde::{Deserialize, Serialize};

use crate::measure::Latency;

/// The responses to all loads and programs, from their start to the end of the run.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Responses {
    /// The most frequent first.
    pub errors: Vec<ErrorRow>,
    /// The loads that were throttled.
    pub throttled: Vec<ThrottleRow>,
    /// In order of the brokers.
    pub brokers: Vec<BrokerRow>,
}

/// One error of one API at one load.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ErrorRow {
    /// A load or a program.
    pub load: String,
    /// `None` for a connection without a request in flight.
    pub api: Option<String>,
    /// `None` for a timeout or a failure of a connection.
    pub code: Option<i16>,
    /// The name of the code, or what happened instead of a response.
    pub error: String,
    pub times: u64,
    pub first_ns: u64,
    pub last_ns: u64,
}

impl ErrorRow {
    /// Whether the error is a normal step of the protocol when a client connects or joins its group.
    pub(crate) fn is_handshake(&self) -> bool {
        let is =
            |api: ApiKey, error: ErrorCode| self.api.as_deref() == Some(api.name()) && self.code == Some(error.code());
        is(ApiKey::JoinGroup, ErrorCode::MemberIdRequired) || is(ApiKey::ApiVersions, ErrorCode::UnsupportedVersion)
    }
}

/// The responses to one load that had a `throttle_time_ms`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ThrottleRow {
    pub load: String,
    pub responses: u64,
    /// The time during which at least one of the load's connections was throttled.
    pub throttled_ns: u64,
    /// The sum of the throttle times of all responses.
    pub sum_ns: u64,
    pub longest_ns: u64,
}

/// The requests of one API to one broker.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct BrokerRow {
    pub broker: String,
    pub api: String,
    /// All requests, including the unanswered ones.
    pub requests: u64,
    /// The responses with at least one error code.
    pub errors: u64,
    pub unanswered: u64,
    /// The latency of the requests that got a response.
    pub latency: Latency,
}

impl Responses {
    pub(crate) fn of(exchanges: &Exchanges) -> Self {
        let mut responses = Self { brokers: brokers(exchanges), ..Self::default() };
        for (load, own) in exchanges {
            for error in &own.errors {
                responses.errors.push(ErrorRow {
                    load: load.clone(),
                    api: error.api.clone(),
                    code: if let Trouble::Code(code) = error.trouble { Some(code) } else { None },
                    error: error.trouble.to_string(),
                    times: error.times,
                    first_ns: error.first_ns,
                    last_ns: error.last_ns,
                });
            }
            if own.throttled.responses > 0 {
                responses.throttled.push(ThrottleRow {
                    load: load.clone(),
                    responses: own.throttled.responses,
                    throttled_ns: nanos(own.throttled.periods.within(Time::ZERO, Time::NEVER)),
                    sum_ns: own.throttled.sum_ns,
                    longest_ns: own.throttled.longest_ns,
                });
            }
        }
        responses.errors.stable_sort_by_key(|row| Reverse(row.times));
        responses
    }
}

fn brokers(exchanges: &Exchanges) -> Vec<BrokerRow> {
    let mut sums: SortedMap<(&str, &str), Timed> = SortedMap::new();
    for (broker, apis) in exchanges.values().flat_map(|load| &load.brokers) {
        for (api, timed) in apis {
            sums.entry((broker, api)).or_default().add(timed);
        }
    }
    let mut rows = Vec::new();
    for ((broker, api), timed) in sums {
        rows.push(BrokerRow {
            broker: broker.to_owned(),
            api: api.to_owned(),
            requests: timed.latency.samples() + timed.unanswered,
            errors: timed.with_error,
            unanswered: timed.unanswered,
            latency: Latency::of(&timed.latency),
        });
    }
    // b2 comes before b10.
    rows.stable_sort_by_key(|row| row.broker.len());
    rows
}
