//! The keys under which the values of metrics are stored, and what each key stands for.

use scenario::Metric;
use scenario::metric::{Better, View};

use super::unit::Unit;

/// The name by which `compare --allow` covers the SLOs on metrics that it does not otherwise check.
pub const SLOS: &str = "objectives";
const SLO_PREFIX: &str = "slo: ";

/// A metric of a whole run (`p99`), of a load or group (`p99(shop)`), or as an SLO measures it (`slo: p99 in sale`).
#[derive(Debug, Clone)]
pub struct Kind {
    pub key: String,
    pub metric: Metric,
    pub unit: Unit,
    pub meaning: String,
    /// The metric's name, or [`SLOS`].
    pub family: String,
}

impl Kind {
    /// The metric of the whole run.
    pub fn of(metric: Metric) -> Self {
        let metric = metric.stored_as();
        Self { key: metric.name(), metric, unit: Unit::of(metric), meaning: metric.help(), family: metric.name() }
    }

    /// `None` if the metric is unknown, as one of a later release may be.
    pub fn parse(key: &str) -> Option<Self> {
        let name = key.strip_prefix(SLO_PREFIX).unwrap_or(key).split([' ', '(']).next()?;
        let mut kind = Self { key: key.to_owned(), ..Self::of(Metric::find(name)?) };
        if kind.is_of_slo() {
            kind.meaning = "The figure that an SLO judges".to_owned();
            if !kind.metric.is_in(View::Compare) {
                kind.family = SLOS.to_owned();
            }
        } else if let Some((_, scope)) = key.split_once('(') {
            kind.meaning = format!("As {name}, of {} alone", scope.strip_suffix(')')?);
        }
        Some(kind)
    }

    pub fn is_of_run(&self) -> bool {
        self.key == self.family
    }

    pub fn is_of_slo(&self) -> bool {
        self.key.starts_with(SLO_PREFIX)
    }

    pub fn is_of_load(&self) -> bool {
        !self.is_of_run() && !self.is_of_slo()
    }

    pub const fn is_more_better(&self) -> bool {
        matches!(self.metric.spec().better, Better::Higher)
    }

    /// A report shows the metrics of its view, those that the user has requested, and all SLOs.
    pub fn is_shown(&self, view: View, requested: &[Metric]) -> bool {
        self.is_of_slo() || self.metric.is_in(view) || requested.contains(&self.metric)
    }
}

pub(crate) fn scoped_key(metric: Metric, scope: &str) -> String {
    format!("{}({scope})", metric.name())
}

/// The key of an SLO's value. It lacks the limit, so that runs with different limits can be compared.
pub fn slo_key(slo: &str) -> String {
    let left_side = slo.find(['<', '>', '=']).map_or(slo, |end| &slo[..end]);
    format!("{SLO_PREFIX}{}", left_side.split_whitespace().collect::<Vec<_>>().join(" "))
}
