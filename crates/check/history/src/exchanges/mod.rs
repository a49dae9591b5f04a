//! How the requests of clients have ended: errors, throttle times, and the time that each broker took to respond.
//!
//! All times are on the clock of the run. The counts of the shards of one scenario can be added.

mod periods;
#[cfg(test)]
mod tests;

use std::fmt;
use std::time::Duration;

use collections::SortedMap;
use protocol::run_time::{Time, nanos};
use protocol::{ApiKey, ErrorCode, ErrorName, Remarks};
use serde::{Deserialize, Serialize};

use crate::counts::Histogram;
pub use periods::Periods;

/// The requests that are timed. A broker holds back no response to them for a time that the client chooses.
const TIMED: [ApiKey; 4] = [ApiKey::Produce, ApiKey::OffsetCommit, ApiKey::TxnOffsetCommit, ApiKey::EndTxn];

/// The longest rest of a producer before it tries again, by Kafka's default of `retry.backoff.max.ms`, with its jitter.
const RETRY_REST: Duration = Duration::from_millis(1_200);

/// By the name of a load or a program.
pub type Exchanges = SortedMap<String, LoadExchanges>;

/// Those of all clients of a load.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct LoadExchanges {
    /// In order of their API and trouble.
    pub errors: Vec<ErrorCount>,
    pub throttled: Throttled,
    /// By error code: the times in which a producer rested after a response to Produce that had this passing error.
    pub retrying: SortedMap<i16, Periods>,
    /// By broker and API.
    pub brokers: SortedMap<String, SortedMap<String, Timed>>,
}

/// What went wrong with a request or a connection.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Trouble {
    /// A response, or a part of it, had this error code.
    Code(i16),
    /// No response came within `request.timeout.ms`.
    TimedOut,
    ConnectionLost,
    ConnectionFailed,
}

impl fmt::Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Code(code) => ErrorName(*code).fmt(f),
            Self::TimedOut => f.write_str("request timed out"),
            Self::ConnectionLost => f.write_str("connection lost"),
            Self::ConnectionFailed => f.write_str("could not connect"),
        }
    }
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ErrorCount {
    /// `None` for a connection without a request in flight.
    pub api: Option<String>,
    pub trouble: Trouble,
    pub times: u64,
    pub first_ns: u64,
    pub last_ns: u64,
}

/// The responses with a `throttle_time_ms`.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Throttled {
    pub responses: u64,
    pub sum_ns: u64,
    pub longest_ns: u64,
    /// When at least one connection had to wait.
    pub periods: Periods,
}

/// The requests of one API to one broker.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Timed {
    /// One sample for each response.
    pub latency: Histogram,
    /// The responses with at least one error code.
    pub with_error: u64,
    pub unanswered: u64,
}

impl Timed {
    pub fn add(&mut self, other: &Self) {
        self.latency.add(&other.latency);
        self.with_error += other.with_error;
        self.unanswered += other.unanswered;
    }
}

impl LoadExchanges {
    /// Counts a response of a broker.
    pub fn record_response(&mut self, broker: &str, api: ApiKey, at: Time, took: Duration, remarks: &Remarks) {
        self.record_remarks(api, at, remarks);
        if let Some(timed) = self.timed(broker, api) {
            timed.latency.record(nanos(took), 1, false);
            timed.with_error += u64::from(!remarks.errors.is_empty());
        }
    }

    /// Counts the errors and the throttle time of a response.
    pub fn record_remarks(&mut self, api: ApiKey, at: Time, remarks: &Remarks) {
        for &code in &remarks.errors {
            self.troubled(Some(api), at, Trouble::Code(code));
            // A broker that is too slow responds with REQUEST_TIMED_OUT, which is no refusal.
            let error = ErrorCode::from_code(code);
            if api == ApiKey::Produce && error.is_retriable() && error != ErrorCode::RequestTimedOut {
                self.retrying.entry(code).or_default().add(at, RETRY_REST);
            }
        }
        if !remarks.throttle.is_zero() {
            let throttled = &mut self.throttled;
            throttled.responses += 1;
            throttled.sum_ns = throttled.sum_ns.saturating_add(nanos(remarks.throttle));
            throttled.longest_ns = throttled.longest_ns.max(nanos(remarks.throttle));
            throttled.periods.add(at, remarks.throttle);
        }
    }

    pub fn troubled(&mut self, api: Option<ApiKey>, at: Time, trouble: Trouble) {
        self.count(api.map(ApiKey::name), trouble, at, at).times += 1;
    }

    /// `None` if the API is not timed.
    pub fn timed(&mut self, broker: &str, api: ApiKey) -> Option<&mut Timed> {
        if !TIMED.contains(&api) {
            return None;
        }
        Some(named(named(&mut self.brokers, broker), api.name()))
    }

    /// Adds those of another shard, whose times `own_clock` converts.
    pub fn add(&mut self, other: &Self, own_clock: &dyn Fn(Time) -> Time) {
        for error in &other.errors {
            let first = own_clock(Time(error.first_ns));
            let last = own_clock(Time(error.last_ns));
            self.count(error.api.as_deref(), error.trouble, first, last).times += error.times;
        }
        self.throttled.responses += other.throttled.responses;
        self.throttled.sum_ns = self.throttled.sum_ns.saturating_add(other.throttled.sum_ns);
        self.throttled.longest_ns = self.throttled.longest_ns.max(other.throttled.longest_ns);
        self.throttled.periods.unite(&other.throttled.periods, own_clock);
        for (code, periods) in &other.retrying {
            self.retrying.entry(*code).or_default().unite(periods, own_clock);
        }
        for (broker, apis) in &other.brokers {
            for (api, timed) in apis {
                named(named(&mut self.brokers, broker), api).add(timed);
            }
        }
    }

    /// The count of a trouble, which was seen at these times.
    fn count(&mut self, api: Option<&str>, trouble: Trouble, first: Time, last: Time) -> &mut ErrorCount {
        let index = match self.errors.binary_search_by(|it| (it.api.as_deref(), it.trouble).cmp(&(api, trouble))) {
            Ok(index) => index,
            Err(index) => {
                let api = api.map(str::to_owned);
                self.errors.insert(index, ErrorCount { api, trouble, times: 0, first_ns: first.0, last_ns: last.0 });
                index
            }
        };
        let count = &mut self.errors[index];
        count.first_ns = count.first_ns.min(first.0);
        count.last_ns = count.last_ns.max(last.0);
        count
    }
}

/// The entry of a name. Only a new name is copied.
fn named<'a, T: Default>(map: &'a mut SortedMap<String, T>, name: &str) -> &'a mut T {
    if !map.contains_key(name) {
        map.insert(name.to_owned(), T::default());
    }
    map.get_mut(name).expect("it is there now")
}
