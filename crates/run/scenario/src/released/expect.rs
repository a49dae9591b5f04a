//! `[expect]` and its SLOs, with the released metrics.

use std::fmt;

use history::Keep;

use crate::metric::{self, Statistic};
use crate::model::{self, Allow, Reach};
use crate::parse::slo::{self as current, Limit, Op, Placed, When};
use crate::released::newer::with_newer;
use crate::syntax::diagnostic::Spanned;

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

    /// `origin` are the SLOs of the file.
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
        let metric = match self.metric {
            Metric::Lag if self.counts_expired() => metric::Metric::Expired,
            metric => metric.current(),
        };
        let Self { text, scope, when, op, value, .. } = self;
        current::Slo { text, metric, scope, when, op, value }
    }

    /// Whether it is about records that expired unread. The released [`Metric`] has no variant for them.
    pub fn counts_expired(&self) -> bool {
        self.text.value.trim_start().starts_with("expired")
    }
}

impl Metric {
    const fn of(metric: metric::Metric) -> Option<Self> {
        Some(match metric {
            metric::Metric::Produce(statistic) => Self::Produce(statistic),
            metric::Metric::EndToEnd(statistic) => Self::EndToEnd(statistic),
            metric::Metric::Echo(statistic) => Self::Echo(statistic),
            metric::Metric::Throughput => Self::Throughput,
            metric::Metric::Unavailable => Self::Unavailable,
            metric::Metric::Recover => Self::Recover,
            metric::Metric::Errors => Self::Errors,
            metric::Metric::Availability => Self::Availability,
            metric::Metric::Capacity => Self::Capacity,
            metric::Metric::DrainTime => Self::DrainTime,
            metric::Metric::Lag | metric::Metric::Expired => Self::Lag,
            _ => return None,
        })
    }

    const fn current(self) -> metric::Metric {
        match self {
            Self::Produce(statistic) => metric::Metric::Produce(statistic),
            Self::EndToEnd(statistic) => metric::Metric::EndToEnd(statistic),
            Self::Echo(statistic) => metric::Metric::Echo(statistic),
            Self::Throughput => metric::Metric::Throughput,
            Self::Unavailable => metric::Metric::Unavailable,
            Self::Recover => metric::Metric::Recover,
            Self::Errors => metric::Metric::Errors,
            Self::Availability => metric::Metric::Availability,
            Self::Capacity => metric::Metric::Capacity,
            Self::DrainTime => metric::Metric::DrainTime,
            Self::Lag => metric::Metric::Lag,
        }
    }
}

impl fmt::Display for Metric {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.current().fmt(f)
    }
}
