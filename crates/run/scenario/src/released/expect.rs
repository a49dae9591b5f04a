//! `[expect]` and its objectives, with the released metrics.

use std::fmt;

use history::Keep;

use crate::diagnostic::Spanned;
use crate::model::{self, Allow, Reach};
use crate::released::newer::with_newer;
use crate::slo::{self as current, Limit, Op, Placed, Statistic, When};

/// `[expect]`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Expect {
    pub safety: Vec<String>,
    pub slo: Vec<Slo>,
    pub keep: Keep,
    pub reach: Vec<Reach>,
    pub allow: Vec<Allow>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Slo {
    pub text: Spanned<String>,
    pub metric: Metric,
    pub scope: Option<Placed<String>>,
    pub when: When,
    pub op: Op,
    pub value: Limit,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Metric {
    Produce(Statistic),
    EndToEnd(Statistic),
    Echo(Statistic),
    Throughput,
    Unavailable,
    Recover,
    Errors,
    Availability,
    Capacity,
    DrainTime,
    Lag,
}

impl Expect {
    pub(super) fn of(expect: model::Expect) -> Self {
        let model::Expect { safety, slo, keep, reach, allow } = expect;
        Self { safety, slo: slo.into_iter().filter_map(Slo::of).collect(), keep, reach, allow }
    }

    /// `origin` are the objectives of the file.
    pub(super) fn current(self, origin: &[current::Slo]) -> model::Expect {
        let Self { safety, slo, keep, reach, allow } = self;
        let shown = slo.into_iter().map(Slo::current).collect();
        let slo = with_newer(shown, origin, |slo| Metric::of(slo.metric).is_none());
        model::Expect { safety, slo, keep, reach, allow }
    }
}

impl Slo {
    fn of(slo: current::Slo) -> Option<Self> {
        let current::Slo { text, metric, scope, when, op, value } = slo;
        Some(Self { text, metric: Metric::of(metric)?, scope, when, op, value })
    }

    fn current(self) -> current::Slo {
        let Self { text, metric, scope, when, op, value } = self;
        current::Slo { text, metric: metric.current(), scope, when, op, value }
    }

    /// Whether it is about records that expired unread.
    pub fn counts_expired(&self) -> bool {
        self.clone().current().counts_expired()
    }
}

impl Metric {
    const fn of(metric: current::Metric) -> Option<Self> {
        Some(match metric {
            current::Metric::Produce(statistic) => Self::Produce(statistic),
            current::Metric::EndToEnd(statistic) => Self::EndToEnd(statistic),
            current::Metric::Echo(statistic) => Self::Echo(statistic),
            current::Metric::Throughput => Self::Throughput,
            current::Metric::Unavailable => Self::Unavailable,
            current::Metric::Recover => Self::Recover,
            current::Metric::Errors => Self::Errors,
            current::Metric::Availability => Self::Availability,
            current::Metric::Capacity => Self::Capacity,
            current::Metric::DrainTime => Self::DrainTime,
            current::Metric::Lag => Self::Lag,
            current::Metric::Lost
            | current::Metric::Evicted
            | current::Metric::Repeated
            | current::Metric::Redelivered
            | current::Metric::Archived
            | current::Metric::Rebalances => return None,
        })
    }

    const fn current(self) -> current::Metric {
        match self {
            Self::Produce(statistic) => current::Metric::Produce(statistic),
            Self::EndToEnd(statistic) => current::Metric::EndToEnd(statistic),
            Self::Echo(statistic) => current::Metric::Echo(statistic),
            Self::Throughput => current::Metric::Throughput,
            Self::Unavailable => current::Metric::Unavailable,
            Self::Recover => current::Metric::Recover,
            Self::Errors => current::Metric::Errors,
            Self::Availability => current::Metric::Availability,
            Self::Capacity => current::Metric::Capacity,
            Self::DrainTime => current::Metric::DrainTime,
            Self::Lag => current::Metric::Lag,
        }
    }
}

impl fmt::Display for Metric {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.current().fmt(f)
    }
}
