//! The keys under which the values of metrics are stored, and what each key stands for.

use std::str::FromStr;

use scenario::Metric;
use scenario::metric::{Better, Quantity, View};

use super::unit::Unit;

/// The name that `compare --allow` accepts for all SLOs on metrics that `compare` does not otherwise check.
pub const SLOS: &str = "objectives";
const SLO_PREFIX: &str = "slo: ";

/// A metric of a whole run (`p99`), of a load or group (`p99(shop)`), or as an SLO measures it (`slo: p99 in sale`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Kind {
    pub key: String,
    pub metric: Metric,
    pub unit: Unit,
    pub meaning: String,
    /// The metric's name, or [`SLOS`].
    pub family: String,
}

/// The metrics that count records which did not reach their consumers.
pub const LOSSES: [Metric; 3] = [Metric::Lost, Metric::Expired, Metric::Errors];

impl Kind {
    /// Whether any value above zero means that clients were harmed.
    pub fn is_harm(&self) -> bool {
        self.is_of_run() && (LOSSES.contains(&self.metric) || self.metric.is_in(View::Harm))
    }

    /// The metric of the whole run.
    pub fn of(metric: Metric) -> Self {
        let metric = metric.stored_as();
        Self { key: metric.name(), metric, unit: Unit::of(metric), meaning: metric.help(), family: metric.name() }
    }

    /// Parses a key of a stored result. `None` if the metric is unknown, for example because a later release added it.
    pub fn parse(key: &str) -> Option<Self> {
        let name = key.strip_prefix(SLO_PREFIX).unwrap_or(key).split([' ', '(']).next()?;
        let mut kind = Self { key: key.to_owned(), ..Self::of(Metric::find(name)?) };
        if kind.is_of_slo() {
            kind.meaning = "The value that this SLO checks".to_owned();
            if !kind.metric.is_in(View::Compare) {
                kind.family = SLOS.to_owned();
            }
        } else if let Some((_, scope)) = key.split_once('(') {
            kind.meaning = format!("{name} for {} only", scope.strip_suffix(')')?);
        }
        Some(kind)
    }

    /// Whether this is the value of the whole run, like `p99`.
    pub fn is_of_run(&self) -> bool {
        self.key == self.family
    }

    /// Whether this is the value of `metric` in the whole run.
    pub fn is(&self, metric: Metric) -> bool {
        self.is_of_run() && self.metric == metric
    }

    /// Whether this is the value that an SLO checks, like `slo: p99 in sale`.
    pub fn is_of_slo(&self) -> bool {
        self.key.starts_with(SLO_PREFIX)
    }

    /// Whether this is the value of one load or group, like `p99(shop)`.
    pub fn is_of_load(&self) -> bool {
        !self.is_of_run() && !self.is_of_slo()
    }

    pub const fn is_more_better(&self) -> bool {
        matches!(self.metric.spec().better, Better::Higher)
    }

    /// Whether a report shows this metric. A report shows the metrics of its view, the requested metrics, and all SLOs.
    pub fn is_shown(&self, view: View, requested: &[Self]) -> bool {
        let is_requested = requested.iter().any(|it| it.key == self.key || it.is_of_run() && it.metric == self.metric);
        self.is_of_slo() || self.metric.is_in(view) || is_requested
    }

    /// The key for a plot, with the unit if the plotted numbers do not show it.
    pub fn label(&self) -> String {
        let spec = self.metric.spec();
        if spec.quantity == Quantity::Decimal {
            format!("{}, {}", self.key, spec.unit.label())
        } else {
            self.key.clone()
        }
    }

    /// The key as a part of a file name, such as `lag-billing`. A group's name may contain any character.
    pub fn file_stem(&self) -> String {
        self.key.trim_end_matches(')').replace(|letter: char| !letter.is_alphanumeric() && !"._".contains(letter), "-")
    }
}

/// Why a command-line option does not name a metric.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum KindError {
    #[error("unknown metric `{name}`; {advice}")]
    Unknown { name: String, advice: String },
    #[error("expected a group or load in parentheses, like `lag(billing)`")]
    BadScope,
    #[error("`{name}` has one value per run, and takes no group or load")]
    NoScopes { name: String },
    #[error("`{name}` is stored only for the whole run; add an SLO on `{key}` to the scenario to report that value")]
    ScopeNotStored { name: String, key: String },
}

/// Parses the name or an alias of a metric, optionally with a scope: `lag` or `lag(billing)`.
impl FromStr for Kind {
    type Err = KindError;

    fn from_str(text: &str) -> Result<Self, KindError> {
        let text = text.trim();
        let (name, scope) = text.split_at(text.find('(').unwrap_or(text.len()));
        let name = name.to_owned();
        let Some(metric) = Metric::find(&name).map(Metric::stored_as) else {
            let advice = match Metric::suggest(&name) {
                Some(suggestion) => format!("did you mean `{suggestion}`?"),
                None => Metric::WHERE_LISTED.to_owned(),
            };
            return Err(KindError::Unknown { name, advice });
        };

        match scope {
            "" => Ok(Self::of(metric)),
            "()" => Err(KindError::BadScope),
            _ if metric.is_in(View::PerScope) => Self::parse(&(metric.name() + scope)).ok_or(KindError::BadScope),
            _ if metric.spec().scopes.is_empty() => Err(KindError::NoScopes { name }),
            _ => Err(KindError::ScopeNotStored { name, key: text.to_owned() }),
        }
    }
}

pub(crate) fn scoped_key(metric: Metric, scope: &str) -> String {
    format!("{}({scope})", metric.name())
}

/// The key of an SLO's value: the SLO's text without its limit, so that runs with different limits can be compared.
pub fn slo_key(slo: &str) -> String {
    let left_side = slo.find(['<', '>', '=']).map_or(slo, |end| &slo[..end]);
    format!("{SLO_PREFIX}{}", left_side.split_whitespace().collect::<Vec<_>>().join(" "))
}
