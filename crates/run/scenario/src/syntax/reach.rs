//! Events that a scenario may name: to reach them, or to let a fault follow them.

use std::fmt;

use protocol::TopicPartition;

use crate::syntax::diagnostic::{closest, code};
use crate::syntax::term;
use crate::syntax::units::ParseError;

/// What may happen.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum ReachKind {
    /// A partition got another leader.
    LeaderChanged,
    /// An ISR lost a member.
    IsrShrunk,
    /// An ISR gained a member.
    IsrExpanded,
    /// A replica cut its log.
    Truncated,
    /// A broker was fenced.
    Fenced,
    /// The quorum got another leader.
    ControllerChanged,
    /// A probe reached its code: a name in [`probe::PROBES`].
    Probe(&'static str),
    /// A leader asked the controller to add a replica to its ISR.
    IsrJoining,
    /// The process of a node started.
    Started,
    /// A voter of the quorum stood for election.
    ElectionBegan,
    /// A voter of the quorum gave its vote to another one.
    Voted,
    /// A group entered a state of a rebalance.
    Rebalancing,
    /// A replica began to replace segments by compacted ones.
    Compacted,
}

impl ReachKind {
    /// All kinds except probes, with their words.
    pub const ALL: &'static [(&'static str, Self)] = &[
        ("leader_changed", Self::LeaderChanged),
        ("isr_shrunk", Self::IsrShrunk),
        ("isr_expanded", Self::IsrExpanded),
        ("truncated", Self::Truncated),
        ("fenced", Self::Fenced),
        ("controller_changed", Self::ControllerChanged),
        ("isr_joining", Self::IsrJoining),
        ("compacted", Self::Compacted),
        ("started", Self::Started),
        ("election_began", Self::ElectionBegan),
        ("voted", Self::Voted),
        ("rebalancing", Self::Rebalancing),
    ];

    /// The meaning of a word.
    pub fn of(word: &str) -> Option<Self> {
        let event = Self::ALL.iter().find(|(known, _)| *known == word).map(|(_, kind)| *kind);
        let probe = || probe::PROBES.iter().find(|probe| probe.name == word);
        event.or_else(|| probe().map(|probe| Self::Probe(probe.name)))
    }

    /// The word in a scenario.
    pub fn word(self) -> &'static str {
        match self {
            Self::Probe(name) => name,
            _ => Self::ALL.iter().find(|(_, kind)| *kind == self).expect("every kind has its word").0,
        }
    }

    /// Whether it is about partitions, so that it may name one.
    pub const fn has_scope(self) -> bool {
        matches!(
            self,
            Self::LeaderChanged
                | Self::IsrShrunk
                | Self::IsrExpanded
                | Self::Truncated
                | Self::IsrJoining
                | Self::Compacted
        )
    }

    /// Whether it happens on a host that is known.
    pub(crate) const fn has_host(self) -> bool {
        !matches!(self, Self::Probe(_))
    }
}

/// `leader_changed(orders/0)`: an event, and what it must be about.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct EventTerm {
    pub kind: ReachKind,
    /// The topic, if it must be about one.
    pub topic: Option<String>,
    /// The partition, if it must be about one.
    pub partition: Option<i32>,
}

impl fmt::Display for EventTerm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.kind.word())?;
        match (&self.topic, self.partition) {
            (Some(topic), Some(partition)) => write!(f, "({topic}/{partition})"),
            (Some(topic), None) => write!(f, "({topic})"),
            (None, _) => Ok(()),
        }
    }
}

/// Whether an event about the partition `happened`, or about none, is one about this topic and partition.
pub fn is_about(topic: Option<&str>, partition: Option<i32>, happened: Option<&TopicPartition>) -> bool {
    match (happened, topic) {
        (_, None) => true,
        (None, Some(_)) => false,
        (Some(happened), Some(topic)) => {
            happened.topic == topic && partition.is_none_or(|number| number == happened.partition)
        }
    }
}

/// Reads an event.
pub fn read(text: &str) -> Result<EventTerm, ParseError> {
    let (word, scope) = match text.split_once('(') {
        Some((word, rest)) => match rest.strip_suffix(')') {
            Some(scope) => (word, Some(scope.trim())),
            None => return Err(ParseError::new(code::BAD_REACH, 0..text.len(), format!("`{text}` lacks a `)`"))),
        },
        None => (text, None),
    };
    let Some(kind) = ReachKind::of(word) else {
        let known: Vec<&str> = ReachKind::ALL.iter().map(|(word, _)| *word).collect();
        let probes: Vec<&str> = probe::PROBES.iter().map(|probe| probe.name).collect();
        let what = format!("unknown event `{word}`");
        let mut error = ParseError::new(code::BAD_REACH, 0..word.len(), what).suggest(word, "valid events", &known);
        error.notes.push("the code paths from `simctl list --probes` are also valid".to_owned());
        if let Some(best) = closest(word, &probes)
            && error.label.is_none()
        {
            error.label = Some(format!("did you mean `{best}`?"));
        }
        return Err(error);
    };
    if scope.is_some() && !kind.has_scope() {
        return Err(ParseError::new(
            code::BAD_REACH,
            word.len()..text.len(),
            format!("`{word}` does not take an argument in parentheses"),
        ));
    }
    let (topic, partition) = match scope.map(|scope| (scope, term::partition(scope))) {
        None => (None, None),
        Some((_, Some((topic, partition)))) => (Some(topic), Some(partition)),
        Some((topic, None)) => (Some(topic.to_owned()), None),
    };
    Ok(EventTerm { kind, topic, partition })
}
