//! The columns of the metric table.

use super::decimal::DecimalUnit;

/// One row of the metric table.
///
/// In `name`, `aliases` and `help`, `{}` stands for the metric's parameter, such as `p99` in `e2e-p99`.
#[derive(Clone, Copy, Debug)]
pub struct Spec {
    pub name: &'static str,
    pub aliases: &'static [&'static str],
    pub quantity: Quantity,
    /// The unit of a [`Quantity::Decimal`].
    pub unit: DecimalUnit,
    pub aggregation: Aggregation,
    pub better: Better,
    pub needs: Need,
    pub scopes: &'static [ScopeKind],
    pub period: Period,
    pub views: &'static [View],
    pub help: &'static str,
}

/// What a metric measures. This decides its unit, and how an SLO writes its limit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Quantity {
    Time,
    /// Records per second.
    Rate,
    /// A whole number of records or events.
    Count,
    /// A number that may have a fraction, such as a cost or a mean per record.
    Decimal,
    Share,
    /// A number of bytes.
    Size,
}

/// How the values of several loads, groups, phases or faults combine into that of the run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Aggregation {
    Max,
    Sum,
    /// The value is computed once, from totals.
    Overall,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Better {
    Lower,
    Higher,
}

/// What a run must have to measure a metric.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Need {
    /// A load that produces or echoes.
    Sender,
    Producer,
    Consumer,
    /// A topic that is both produced to and consumed.
    Delivery,
    EchoLoad,
    /// A consumer group or a share group.
    AnyGroup,
    ConsumerGroup,
    ShareGroup,
    Ramp,
    DrainPhase,
    /// The changes of leaders, ISRs and brokers. A real cluster is polled for them, so some may be missed.
    ClusterState,
    /// A condition that only the run can check, as it completes the sentence "it needs ...".
    Other(&'static str),
}

/// What the name in an SLO's parentheses may stand for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ScopeKind {
    Topic,
    /// A group, or a load that consumes.
    Reader,
    /// A load that produces.
    Writer,
    Program,
    /// A kind of cross-rack traffic.
    Traffic,
    /// A metric with this scope is sampled for each broker, and gets a column and a chart in the report of a run.
    Broker,
}

/// The time that an SLO on a metric covers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Period {
    /// The metric has one value per run.
    Run,
    /// All measured phases, or one with `in PHASE`.
    Phase,
    /// The SLO must name a fault with `after LABEL`.
    Fault,
}

/// A place that shows a metric without being asked for it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum View {
    /// The key metrics of a single run: on its screen, in its full report and on its page. The metrics that have a
    /// hand-written line there are not in this view.
    Headline,
    /// `compare` checks it. Adding a metric to this view can fail a user's `--gate` that passed before.
    Compare,
    /// `compare` shows it even if it has not changed, and so does a sweep over values.
    Key,
    /// The summary of a sweep over seeds.
    Sweep,
    /// A column in the first table of a sweep over values.
    Column,
    /// All cases of `whatif`.
    Whatif,
    /// The cases of `whatif` that add no faults, where the cost of a setting shows best.
    Cost,
    Bench,
    /// It should be 0, so sweeps show it whenever it is not, and `compare` mentions an increase without checking it.
    Harm,
    /// Results also store it for each load, group or broker, like `p99(shop)`.
    PerScope,
}

/// A statistic of a distribution.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Statistic {
    /// A quantile in thousandths: 990 is p99.
    Quantile(u16),
    Max,
    Mean,
}

impl Statistic {
    /// Of two words for one statistic, messages use the first, and stored keys the last.
    pub const WORDS: &[(&str, Self)] = &[
        ("p50", Self::Quantile(500)),
        ("p90", Self::Quantile(900)),
        ("p95", Self::Quantile(950)),
        ("p99", Self::Quantile(990)),
        ("p999", Self::Quantile(999)),
        ("p99.9", Self::Quantile(999)),
        ("max", Self::Max),
        ("mean", Self::Mean),
    ];
}

/// A metric that has one value per run, is better when lower, and is shown only on request.
pub(super) const fn metric(name: &'static str, quantity: Quantity, aggregation: Aggregation, needs: Need) -> Spec {
    let better = Better::Lower;
    Spec {
        name,
        aliases: &[],
        quantity,
        unit: DecimalUnit::PerRecord,
        aggregation,
        better,
        needs,
        scopes: &[],
        period: Period::Run,
        views: &[],
        help: "",
    }
}

impl Spec {
    pub(super) const fn aliases(self, aliases: &'static [&'static str]) -> Self {
        Self { aliases, ..self }
    }

    pub(super) const fn unit(self, unit: DecimalUnit) -> Self {
        Self { unit, ..self }
    }

    pub(super) const fn better(self, better: Better) -> Self {
        Self { better, ..self }
    }

    pub(super) const fn scopes(self, scopes: &'static [ScopeKind]) -> Self {
        Self { scopes, ..self }
    }

    pub(super) const fn per(self, period: Period) -> Self {
        Self { period, ..self }
    }

    pub(super) const fn shown(self, views: &'static [View]) -> Self {
        Self { views, ..self }
    }
}

impl Quantity {
    /// The end of an SLO on such a metric.
    pub const fn example(self) -> &'static str {
        match self {
            Self::Time => "<= 5s",
            Self::Rate => ">= 2k/s",
            Self::Count => "== 0",
            Self::Decimal => "<= 2.5",
            Self::Share => "<= 50%",
            Self::Size => "<= 100GB",
        }
    }
}

impl Need {
    /// Completes the sentence "it needs ...".
    pub const fn describe(self) -> &'static str {
        match self {
            Self::Sender => "a load that produces or echoes",
            Self::Producer => "a load that produces",
            Self::Consumer => "a load that consumes",
            Self::Delivery => "a topic with a producer and a consumer",
            Self::EchoLoad => "a load that echoes",
            Self::AnyGroup | Self::ConsumerGroup => "a load that consumes with a `group`",
            Self::ShareGroup => "a load with `protocol = \"share\"`",
            Self::Ramp => "a phase whose `rate` is a ramp",
            Self::DrainPhase => "a phase with `until`",
            Self::ClusterState => "a cluster",
            Self::Other(condition) => condition,
        }
    }
}
