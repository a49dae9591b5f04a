//! The data and functions that all checks of a scenario share.

use std::ops::Range;

use crate::derived::node;
use crate::fault::{Action, At, FaultLine, Target};
use crate::model::Scenario;
use crate::parse::slo::Slo;
use crate::syntax::diagnostic::{Problems, Source, Suggest, code};
use crate::syntax::document::within;
use crate::syntax::term::NodeTerm;

pub(super) struct Lint<'a> {
    pub(super) scenario: &'a Scenario,
    pub(super) problems: &'a mut Problems,
    pub(super) source: &'a Source,
    pub(super) starts: Vec<u64>,
}

impl Lint<'_> {
    /// The place of a text that occurs in the file once; otherwise the beginning of the file.
    pub(super) fn find(&self, text: &str) -> Range<usize> {
        self.source.text.find(text).map_or(0..1, |at| at..at + text.len())
    }

    pub(super) fn no_such_host(&mut self, host: &str, span: Range<usize>) {
        let hosts = self.scenario.cluster.hosts();
        let title = if self.scenario.program_on(host).is_some() {
            format!("`{host}` is a program host, which is not a valid target here")
        } else if self.scenario.client_hosts().iter().any(|client| client == host) {
            format!("`{host}` is a client host, which is not a valid target here; `kill` and `rest` accept clients")
        } else {
            format!("there is no host `{host}`")
        };
        let problem = self.problems.error(code::NO_SUCH_HOST, span, title);
        problem.suggest("", "hosts", hosts.iter().map(String::as_str));
    }

    pub(super) fn no_such_topic(&mut self, topic: &str, span: Range<usize>, context: &str) {
        let known: Vec<&str> = self.scenario.topics.iter().map(|topic| topic.name.value.as_str()).collect();
        self.problems
            .error(code::NO_SUCH_TOPIC, span, format!("{context}no topic `{topic}`"))
            .suggest(topic, "topics", known);
    }

    pub(super) fn no_such_phase(&mut self, phase: &str, span: Range<usize>, who: &str) {
        let known: Vec<&str> = self.scenario.phases.iter().map(|phase| phase.name.value.as_str()).collect();
        self.problems
            .error(code::NO_SUCH_PHASE, span, format!("{who} refers to phase `{phase}`, which does not exist"))
            .suggest(phase, "phases", known);
    }

    pub(super) fn no_such_label(&mut self, label: &str, span: Range<usize>) {
        let known: Vec<&str> = self.scenario.faults.iter().map(|fault| fault.label.as_str()).collect();
        self.problems
            .error(code::NO_SUCH_LABEL, span, format!("no fault has the label `{label}`"))
            .suggest(label, "faults", known);
    }

    /// When a fault begins, if its phase exists.
    pub(super) fn begins(&self, fault: &FaultLine) -> Option<u64> {
        match &fault.at.value {
            At::Absolute(at) => Some(*at),
            At::Phase(name, offset) => {
                let index = self.scenario.phases.iter().position(|phase| phase.name.value == *name)?;
                Some(self.starts[index].saturating_add(*offset))
            }
        }
    }

    /// The place of a word within the text at `span`.
    pub(super) fn inside(&self, span: &Range<usize>, word: &str) -> Range<usize> {
        let text = self.source.text.get(span.clone()).unwrap_or_default();
        text.find(word).map_or(span.clone(), |at| span.start + at..span.start + at + word.len())
    }

    pub(super) fn partition(&mut self, topic: &str, partition: Option<i32>, span: Range<usize>) {
        let own = self.scenario.topic(topic).map(|known| known.partitions);
        let Some(partitions) = own.or_else(|| node::internal_partitions(self.scenario, topic)) else {
            self.no_such_topic(topic, span, "");
            return;
        };
        if let Some(partition) = partition
            && u32::try_from(partition).is_ok_and(|partition| partition >= partitions)
        {
            self.problems
                .error(code::NO_SUCH_TOPIC, span, format!("topic `{topic}` has no partition {partition}"))
                .label(format!("0 to {}", partitions - 1));
        }
    }

    pub(super) fn place(&self, slo: &Slo, at: &Range<usize>) -> Range<usize> {
        within(&slo.text.span, at.clone(), &slo.text.value, self.source)
    }
}

/// Every host term of an action, with its place.
pub(super) fn terms(action: &Action) -> Vec<(&NodeTerm, Range<usize>)> {
    match action.target() {
        Target::Hosts(hosts) => hosts.iter().map(|host| (&host.value, host.span.clone())).collect(),
        Target::Link(link) => link.value.terms().map(|term| (term, link.span.clone())).collect(),
        Target::Nobody => Vec::new(),
    }
}
