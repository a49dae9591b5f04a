//! How the rate of a load and the sizes of its records vary, and how its clients speak the protocol.
//!
//! Times are in ns, rates in thousandths of a record per second.

use std::collections::BTreeMap;

use client::{ClientConfig, ConfigError};
use world::Quantiles;

use crate::model::avro::Avro;
use crate::model::case::Cases;
use crate::model::content::{Template, Values};
use crate::model::handling::Handling;
use crate::syntax::diagnostic::Spanned;

pub(crate) const IGNORE_KEYS: &str = "partitioner.ignore.keys";

/// The largest size that is drawn by default. A record of this size fits into a request of Kafka's default size.
const DRAWN_SIZE_MAX: u64 = 1_000_000;
/// With a larger `max.request.size`, so many of its bytes are left for what surrounds the value.
const REQUEST_FRAME: u64 = 100;

/// What varies in a load that produces. The default is one rate and one size.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Shape {
    pub rate: RateSource,
    /// `record`, if it is a distribution.
    pub sizes: Option<Quantiles>,
    /// `arrivals = "burst(N, TIME)"`: so many records come at one instant, so often, beside those of the rate.
    pub bursts: Option<(u64, u64)>,
    /// `keys = "zipf(N, S)"`: the exponent in hundredths. The load's keys are not uniform then.
    pub zipf: Option<u64>,
    /// `request_timeout`, which loads that consume have too; 0 means that of the timers.
    pub request_timeout: u64,
    /// `partitioner`: whether it is the sticky one. `None` leaves that to the compatibility mode.
    pub is_sticky: Option<bool>,
    /// `partitioner = "per-batch"`: the sticky partition changes with each batch.
    pub switches_with_each_batch: bool,
    /// `backoff`; `None` means that of the timers.
    pub backoff: Option<u64>,
    /// `api_version`: the version of Produce, or of Fetch; `None` means the newest one.
    pub api_version: Option<i16>,
    /// `fetch_session`; `None` leaves that to the compatibility mode.
    pub has_fetch_session: Option<bool>,
    /// `fetch_min`, in bytes.
    pub fetch_min: Option<u64>,
    /// `fetch_max`, in bytes.
    pub fetch_max: Option<u64>,
    /// The topics of `consume` behind the first one.
    pub more_topics: Vec<Spanned<String>>,
    /// `racks`: the clients stand in these in turn. An empty name is no rack.
    pub racks: Vec<String>,
    /// `relocate_after`: when a client whose rack is lost starts in another one.
    pub relocate_after: Option<u64>,
    /// `senders`: how many bursts of a client can wait for their acknowledgements at a time; 0 means no limit.
    pub senders: u32,
    pub handling: Handling,
    pub content: Values,
    /// `headers`, each with its name.
    pub headers: Vec<(String, Template)>,
    /// `avro`: values are JSON, and are sent in this form.
    pub avro: Option<Avro>,
    /// `ids = "per-run"`: ids and keys begin at a number that follows from the date.
    pub has_ids_per_run: bool,
    /// `send_header = false`: the checks know a record by its key.
    pub omits_send_header: bool,
    /// `config`: the properties of Kafka's clients that no key of a load stands for.
    pub config: BTreeMap<String, String>,
}

impl Shape {
    /// The number that `config` has for a property.
    pub fn number(&self, name: &str) -> Option<u64> {
        self.config.get(name)?.parse().ok()
    }

    /// A larger size from a distribution or a rate step is reduced to this one.
    pub fn drawn_size_max(&self) -> u64 {
        match self.number("max.request.size") {
            Some(request) if request > 1 << 20 => request - REQUEST_FRAME,
            _ => DRAWN_SIZE_MAX,
        }
    }

    /// The mean size of the values that are sent, if `record` is a distribution.
    pub fn mean_drawn_size(&self) -> Option<f64> {
        let limit = self.drawn_size_max();
        let points = self.sizes.as_ref()?.points().iter().map(|(share, size)| (*share, limit.min(*size)));
        Some(Quantiles::new(points.collect())?.mean(100_000))
    }

    /// Whether records with keys are partitioned like those without.
    pub fn ignores_keys(&self) -> bool {
        self.config.get(IGNORE_KEYS).is_some_and(|value| value == "true")
    }

    /// Sets the properties of `config` that a [`ClientConfig`] has.
    pub fn configure(&self, config: &mut ClientConfig) {
        for (name, value) in &self.config {
            let result = config.set(name, value);
            assert!(!matches!(result, Err(ConfigError::Value { .. })), "the reader has accepted {result:?}");
        }

        // As in Java, a reconnect back-off that is set without its maximum does not grow.
        if self.config.contains_key("reconnect.backoff.ms") && !self.config.contains_key("reconnect.backoff.max.ms") {
            config.reconnect_backoff_max = config.reconnect_backoff;
        }
    }
}

/// What the clients of a fuzzer load deal with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FuzzerKind {
    Groups,
    Records,
    Transactions,
    Admin,
    Access,
}

impl FuzzerKind {
    /// Each kind with its word.
    pub const WORDS: &'static [(&'static str, Self)] = &[
        ("groups", Self::Groups),
        ("records", Self::Records),
        ("transactions", Self::Transactions),
        ("admin", Self::Admin),
        ("access", Self::Access),
    ];

    /// The word in a scenario file.
    pub const fn word(self) -> &'static str {
        Self::WORDS[self as usize].0
    }
}

/// Where the rate of a load comes from.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum RateSource {
    /// The load's pace has it.
    #[default]
    Fixed,
    /// `"phase"`.
    Phases,
    /// `"steps(…)"`, or the rows of a file. Invariant: their times rise.
    Steps(Vec<RateStep>),
}

/// A rate that holds until the next step.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct RateStep {
    /// From the beginning of the first phase.
    pub from: u64,
    pub rate: u64,
    /// The size of a record's value, if it is not the load's.
    pub record: Option<u64>,
}

/// What a phase does to the rates of loads, and when it ends early.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Pacing {
    /// `rate`; without it the last one holds.
    pub rate: Option<Spanned<PhaseRate>>,
    /// `stop_when = "saturated"`.
    pub stops_when_saturated: bool,
    /// The lag with which `until` is satisfied.
    pub lag_max: u64,
    /// `until = "working"`.
    pub until_working: bool,
    /// `until = "rolled"`.
    pub until_rolled: bool,
    /// `until = "reassigned"`: the phase ends when no planned reassignment is left to run.
    pub until_reassigned: bool,
    /// `until = "settled"`.
    pub until_settled: bool,
    /// `cases`. The phase ends after the last one.
    pub cases: Option<Cases>,
}

impl Pacing {
    /// Whether a program decides how long the phase takes.
    pub const fn follows_program(&self) -> bool {
        self.until_working || self.cases.is_some()
    }

    /// Whether its own `rate` is the one that the cluster takes.
    pub fn follows_cluster(&self) -> bool {
        self.rate.as_ref().is_some_and(|rate| matches!(rate.value, PhaseRate::Max | PhaseRate::Sustainable))
    }

    /// The phase's ramp if it rises. Only such a ramp measures a capacity.
    pub fn ramp(&self) -> Option<Ramp> {
        self.staircase().filter(|ramp| ramp.from <= ramp.to)
    }

    /// The phase's ramp, whether it rises or falls.
    pub fn staircase(&self) -> Option<Ramp> {
        match self.rate.as_ref()?.value {
            PhaseRate::Ramp(ramp) => Some(ramp),
            _ => None,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PhaseRate {
    Fixed(u64),
    Ramp(Ramp),
    /// So many hundredths of a percent of the capacity that the last ramp has found.
    OfCapacity(u64),
    /// `"max"`, a closed loop: a producer sends whenever its buffer has room.
    Max,
    /// `"sustainable"`: the rate follows what is acknowledged and read.
    Sustainable,
}

/// `20k/s .. 600k/s step 20k/s every 6s`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Ramp {
    pub from: u64,
    pub to: u64,
    pub step: Rise,
    pub every: u64,
}

/// By how much a ramp rises or falls.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rise {
    Rate(u64),
    /// Hundredths of a percent of the last rate.
    Percent(u64),
}

impl Ramp {
    /// The rate of the step after one with this rate.
    pub fn after(self, rate: u64) -> u64 {
        let more = match self.step {
            Rise::Rate(more) => more,
            Rise::Percent(hundredths) => rate.saturating_mul(hundredths).div_ceil(10_000),
        };
        if self.to < self.from {
            rate.saturating_sub(more).max(self.to)
        } else {
            rate.saturating_add(more).min(self.to)
        }
    }
}
