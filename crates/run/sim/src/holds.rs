//! Messages that faults hold until a state, and those whose state has come.

use std::sync::Arc;
use std::time::Duration;

use cluster_checks::event::Stamped;
use collections::SortedMap;
use history::hosts::node_id;
use protocol::run_time::Time;
use protocol::{NodeId, Str, TopicPartition};
use runtime::observation::{Observation, QuorumRole};
use runtime::{Fact, WireMessage};
use scenario::reach::is_about;
use scenario::{Awaited, Content, NodeTerm, ReachKind, Until};

use crate::content;

/// Something that has epochs.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Subject {
    Partition(TopicPartition),
    Quorum,
    Group(Str),
    Broker(NodeId),
    Producer(i64),
}

/// An epoch of a subject, with the node that has its role in it.
#[derive(Clone, Copy)]
struct Term {
    epoch: i64,
    node: NodeId,
}

/// A message that a fault holds.
pub struct HeldMessage {
    pub label: String,
    pub message: Arc<WireMessage>,
    pub until: Until,
    /// When it arrives in any case.
    deadline: Time,
    /// The term to which it belongs, if it waits for a later one.
    term: Option<(Subject, Term)>,
    /// Whether it waits for the second epoch, and the first has not come. That one then becomes its term.
    skips_term: bool,
}

impl HeldMessage {
    /// The request of the exchange.
    fn request(&self) -> &WireMessage {
        self.message.request.as_ref().unwrap_or(&self.message)
    }

    /// Whether this is a response without an error to a later request of the same kind, by the same host.
    fn is_retried_by(&self, response: &WireMessage) -> bool {
        let (first, Some(again)) = (self.request(), &response.request) else { return false };
        let kind = |request: &WireMessage| (request.frame.api, request.route.port, Arc::clone(&request.route.from));
        if again.written_ns <= first.written_ns || kind(again) != kind(first) {
            return false;
        }
        let before = content::partitions(first);
        let now = content::partitions(again);
        let is_shared = |one| now.iter().any(|other| content::is_same(one, other));
        (before.is_empty() || before.iter().any(is_shared)) && !content::has(response, Content::Error)
    }
}

#[derive(Default)]
pub struct Holds {
    /// By the label of a fault: until when it holds messages, and for how long at most.
    faults: SortedMap<String, (Until, Duration)>,
    /// The present term of each subject but producers.
    terms: SortedMap<Subject, Term>,
    /// The partition of each group.
    groups: SortedMap<Str, TopicPartition>,
    waiting: Vec<HeldMessage>,
    due: Vec<HeldMessage>,
}

impl Holds {
    /// The fault with this label holds messages from now on, each for at most `longest`.
    pub fn expect(&mut self, label: &str, until: &Until, longest: Duration) {
        self.faults.insert(label.to_owned(), (until.clone(), longest));
    }

    pub(crate) fn has_due(&self) -> bool {
        !self.due.is_empty()
    }

    /// The messages whose state has come since the last call.
    pub fn take_due(&mut self) -> Vec<HeldMessage> {
        std::mem::take(&mut self.due)
    }

    /// The messages that still wait.
    pub(crate) fn take_waiting(&mut self) -> Vec<HeldMessage> {
        std::mem::take(&mut self.waiting)
    }

    pub fn observe_fact(&mut self, fact: &Fact, at: Time) {
        match fact {
            Fact::MessageHeld { label, message } => {
                let Some((until, longest)) = self.faults.get(label).cloned() else { return };
                let deadline = at + longest;
                let skips_term = matches!(until.state, Awaited::SecondEpoch(_));
                let message = Arc::clone(message);
                let mut held = HeldMessage { label: label.clone(), message, until, deadline, term: None, skips_term };
                held.term = self.term_of(&held);
                self.waiting.push(held);
            }
            Fact::MessageRead(message) if message.frame.is_answer => {
                self.release(at, |held| held.until.state == Awaited::Retried && held.is_retried_by(message));
            }
            _ => {}
        }
    }

    /// An event has happened, with its partition if it has one.
    pub fn hit(&mut self, kind: ReachKind, partition: Option<&TopicPartition>, at: Time) {
        self.release(at, |held| match &held.until.state {
            Awaited::Event(event) => event.kind == kind && is_about(event.topic.as_deref(), event.partition, partition),
            _ => false,
        });
    }

    pub fn observe(&mut self, event: &Stamped) {
        let here = |epoch: i64| Term { epoch, node: event.node };
        let (subject, term) = match &event.what {
            Observation::PartitionCommitted { partition, leader, leader_epoch, .. } => {
                (Subject::Partition(partition.clone()), Term { epoch: leader_epoch.0.into(), node: *leader })
            }
            Observation::QuorumState { role: QuorumRole::Leader, epoch, .. } => (Subject::Quorum, here(epoch.0.into())),
            Observation::GroupState { partition, group, generation, .. } => {
                self.groups.insert(group.clone(), partition.clone());
                (Subject::Group(group.clone()), here((*generation).into()))
            }
            Observation::BrokerCommitted { broker, epoch, .. } => (Subject::Broker(*broker), here(epoch.0)),
            // Markers have no sequence number.
            Observation::Appended { producer: Some(batch), .. } if batch.base_sequence >= 0 => {
                return self.begins(&Subject::Producer(batch.id), here(batch.epoch.into()), Time(event.at_ns));
            }
            Observation::ProcessStarted => {
                let is_sender = |held: &HeldMessage| held.message.route.from == event.host;
                return self
                    .release(Time(event.at_ns), |held| held.until.state == Awaited::Restarted && is_sender(held));
            }
            _ => return,
        };
        self.begins(&subject, term, Time(event.at_ns));
        self.terms.insert(subject, term);
    }

    /// A subject is in this term.
    fn begins(&mut self, subject: &Subject, term: Term, at: Time) {
        for held in &mut self.waiting {
            if let Some((known, own)) = &mut held.term
                && held.skips_term
                && known == subject
                && !term.node.is_none()
                && term.epoch > own.epoch
            {
                *own = term;
                held.skips_term = false;
            }
        }
        self.release(at, |held| {
            let Some((_, own)) = held.term.as_ref().filter(|(known, _)| known == subject) else { return false };
            let is_node = match held.until.state {
                Awaited::Returned(_) => term.node == own.node,
                _ => !term.node.is_none(),
            };
            is_node && term.epoch > own.epoch
        });
    }

    /// The present term of the subject for which a message waits.
    fn term_of(&self, held: &HeldMessage) -> Option<(Subject, Term)> {
        let subject = match &held.until.state {
            Awaited::NextEpoch(role) | Awaited::SecondEpoch(role) | Awaited::Returned(role) => match role {
                NodeTerm::Leader(topic, index) => Subject::Partition(TopicPartition::new(topic.as_str(), *index)),
                NodeTerm::Coordinator(group) => Subject::Partition(self.groups.get(group.as_str())?.clone()),
                _ => Subject::Quorum,
            },
            Awaited::NextGeneration(group) => Subject::Group(group.as_str().into()),
            Awaited::Registered => Subject::Broker(node_id(&held.message.route.from)),
            Awaited::NextProducerEpoch => {
                let (id, epoch) = content::producer(held.request())?;
                return Some((Subject::Producer(id), Term { epoch: epoch.into(), node: NodeId::NONE }));
            }
            _ => return None,
        };
        let term = self.terms.get(&subject).copied().unwrap_or(Term { epoch: -1, node: NodeId::NONE });
        Some((subject, term))
    }

    fn release(&mut self, at: Time, has_come: impl Fn(&HeldMessage) -> bool) {
        self.waiting.retain(|held| at < held.deadline);
        self.due.extend(self.waiting.extract_if(.., |held| has_come(held)));
    }
}
