//! What the name in an SLO's parentheses stands for: a topic, a group, a load or a program.

use crate::metric::{Metric, ScopeKind};
use crate::model::{Load, Scenario};
use crate::parse::slo::Slo;

/// The part of a run that an SLO is about. At most one field is set; without any it is about all.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Scope<'a> {
    pub topic: Option<&'a str>,
    /// A load that writes.
    pub writer: Option<&'a str>,
    /// A consumer group, or a load that reads without one.
    pub reader: Option<&'a str>,
}

impl<'a> Scope<'a> {
    /// `None` if the scenario has nothing of that name that has the SLO's metric.
    pub fn of(slo: &Slo, scenario: &'a Scenario) -> Option<Self> {
        let Some(name) = &slo.scope else { return Some(Self::default()) };
        if Self::brokers(slo.metric, scenario).contains(&name.value) {
            return Some(Self::default());
        }
        Self::named(slo.metric, scenario).into_iter().find(|(known, _)| *known == name.value).map(|(_, scope)| scope)
    }

    /// The brokers that a metric takes.
    pub(crate) fn brokers(metric: Metric, scenario: &Scenario) -> Vec<String> {
        if metric.spec().scopes.contains(&ScopeKind::Broker) { scenario.cluster.broker_hosts() } else { Vec::new() }
    }

    /// The other names that a metric takes. Of equal ones the first counts.
    pub(crate) fn named(metric: Metric, scenario: &'a Scenario) -> Vec<(&'a str, Self)> {
        let all = Self::default();
        let mut named = Vec::new();
        for kind in metric.spec().scopes {
            match kind {
                ScopeKind::Topic => {
                    let topics = scenario.topics.iter().map(|topic| topic.name.value.as_str());
                    named.extend(topics.map(|name| (name, Self { topic: Some(name), ..all })));
                }
                ScopeKind::Reader => {
                    let readers = || scenario.loads.iter().filter(|load| load.consumed().is_some());
                    let scope = |load: &'a Load| Self { reader: Some(load.reader()), ..all };
                    named.extend(readers().map(|load| (load.reader(), scope(load))));
                    named.extend(readers().map(|load| (load.name.value.as_str(), scope(load))));
                }
                ScopeKind::Writer => {
                    let writers = scenario.loads.iter().filter(|it| it.written().is_some()).map(|it| &*it.name.value);
                    named.extend(writers.map(|name| (name, Self { writer: Some(name), ..all })));
                }
                ScopeKind::Program => named.extend(scenario.programs.iter().map(|it| (it.name.value.as_str(), all))),
                ScopeKind::Broker => {}
                ScopeKind::Traffic => named.extend(["producing", "replicating", "consuming"].map(|name| (name, all))),
            }
        }
        named
    }

    /// What the names of a metric are, in the singular and in the plural.
    pub const fn nouns(metric: Metric) -> (&'static str, &'static str) {
        use ScopeKind::{Broker, Program, Reader, Topic, Traffic, Writer};
        match metric.spec().scopes {
            [] => ("", ""),
            [Topic] => ("topic", "topics"),
            [Reader] => ("group or consuming load", "groups and consuming loads"),
            [Writer] => ("producing load", "producing loads"),
            [Broker] => ("broker", "brokers"),
            [Program] => ("program", "programs"),
            [Traffic] => ("kind of traffic", "kinds of traffic"),
            [Topic, Reader] => ("topic, group or consuming load", "topics, groups and consuming loads"),
            [Topic, Writer] => ("topic or producing load", "topics and producing loads"),
            _ => ("topic, group or load", "topics, groups and loads"),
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
