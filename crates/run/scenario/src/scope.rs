//! What the name in an objective's parentheses stands for: a topic, a group, a load or a program.

use crate::model::{Load, Scenario};
use crate::slo::{Metric, Slo};

/// The part of a run that an objective is about. At most one field is set; without any it is about all.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Scope<'a> {
    pub topic: Option<&'a str>,
    /// A load that writes.
    pub writer: Option<&'a str>,
    /// A consumer group, or a load that reads without one.
    pub reader: Option<&'a str>,
}

impl<'a> Scope<'a> {
    /// `None` if the scenario has nothing of that name that has the objective's metric.
    pub fn of(slo: &Slo, scenario: &'a Scenario) -> Option<Self> {
        let Some(name) = &slo.scope else { return Some(Self::default()) };
        Self::named(slo.metric, scenario).into_iter().find(|(known, _)| *known == name.value).map(|(_, scope)| scope)
    }

    /// The names that a metric takes. Of equal ones the first counts.
    pub(crate) fn named(metric: Metric, scenario: &'a Scenario) -> Vec<(&'a str, Self)> {
        if metric == Metric::Recover {
            return scenario.programs.iter().map(|program| (program.name.value.as_str(), Self::default())).collect();
        }
        let topics = scenario.topics.iter().map(|topic| topic.name.value.as_str());
        let mut named: Vec<_> = topics.map(|name| (name, Self { topic: Some(name), ..Self::default() })).collect();
        if takes_readers(metric) {
            let readers = || scenario.loads.iter().filter(|load| load.consumed().is_some());
            let scope = |load: &'a Load| Self { reader: Some(load.reader()), ..Self::default() };
            named.extend(readers().map(|load| (load.reader(), scope(load))));
            named.extend(readers().map(|load| (load.name.value.as_str(), scope(load))));
        }
        if takes_writers(metric) {
            let writers = scenario.loads.iter().filter(|it| it.written().is_some()).map(|it| it.name.value.as_str());
            named.extend(writers.map(|name| (name, Self { writer: Some(name), ..Self::default() })));
        }
        named
    }

    /// What the names of a metric are, in the singular and in the plural.
    pub(crate) const fn nouns(metric: Metric) -> (&'static str, &'static str) {
        match (takes_readers(metric), takes_writers(metric)) {
            (true, true) => ("topic, group or load", "topics, groups and loads"),
            (true, false) => ("topic, group or consuming load", "topics, groups and consuming loads"),
            (false, true) => ("topic or producing load", "topics and producing loads"),
            (false, false) if matches!(metric, Metric::Recover) => ("program", "programs"),
            (false, false) => ("topic", "topics"),
        }
    }

    /// Whether it has the records that a load writes to a topic.
    pub fn has_writer(&self, load: &str, topic: &str) -> bool {
        self.writer.is_none_or(|writer| writer == load) && self.topic.is_none_or(|own| own == topic)
    }

    /// Whether it has the reads of a load.
    pub(crate) fn has_reader(&self, load: &Load) -> bool {
        self.reader.is_none_or(|reader| reader == load.reader())
    }
}

const fn takes_readers(metric: Metric) -> bool {
    matches!(metric, Metric::EndToEnd(_) | Metric::Lag) || metric.is_of_groups() || metric.is_of_queues()
}

const fn takes_writers(metric: Metric) -> bool {
    matches!(metric, Metric::EndToEnd(_) | Metric::Produce(_) | Metric::Throughput | Metric::Errors | Metric::Lost)
}
