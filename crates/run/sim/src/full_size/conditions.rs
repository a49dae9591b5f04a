//! Finds the faults and transfers of a timeline that change its steady state, in a form that a window can reproduce.
//!
//! All other faults are transitions. Their delays come from the timeline alone.

use std::ops::Range;

use collections::SortedSet;
use history::hosts::node_id;
use protocol::run_time::SECOND;
use report::played::PlayedFault;
use scenario::{
    Action, Details, DiskAction, FaultKind, NetworkAction, NodeTerm, ProcessAction, Reassignment, ReassignmentGoal,
    Scenario, TopicOrder,
};
use wording::counted;

use crate::full_size::transfers::{self, Receiver, Transfer};
use crate::outcome::Finished;

/// A host that returns sooner has hardly been replaced by the others.
const MIN_DOWN_NS: u64 = 12 * SECOND;

#[derive(Clone, PartialEq)]
pub(super) enum Effect {
    /// A window stops these hosts cleanly. That leads to the same steady state as a crash, without a session timeout.
    Down(Vec<String>),
    Fault(Box<Action>, Box<Details>),
    Transfer(Transfer),
}

impl Effect {
    /// The consumer that reads a backlog, if that is the effect.
    pub fn reader(&self) -> Option<&str> {
        if let Self::Transfer(Transfer { receiver: Receiver::Reader(reader), .. }) = self { Some(reader) } else { None }
    }

    pub fn describe(&self, scenario: &Scenario) -> String {
        match self {
            Self::Down(hosts) => {
                // A zone has hundreds of clients, so only the nodes are named.
                let mut names = scenario.clone().relocate_clients(hosts);
                let down = names.len();
                names.retain(|host| !node_id(host).is_none());
                if names.len() < down {
                    names.push(counted(down - names.len(), "client"));
                }
                format!("{} down", names.join(", "))
            }
            Self::Fault(action, _) if action.kind() == FaultKind::Drain => "fewer brokers".to_owned(),
            Self::Fault(action, _) => action.word().to_owned(),
            Self::Transfer(transfer) => transfer.describe(),
        }
    }
}

pub(super) struct Condition {
    pub time: Range<u64>,
    pub effect: Effect,
}

pub(super) fn find(timeline: &Finished) -> Vec<Condition> {
    let Finished { plan: scenario, faults, .. } = timeline;
    let mut conditions = find_empty_brokers(scenario, faults);
    conditions.extend(faults.iter().filter_map(|fault| condition_of(scenario, fault)));
    for (time, transfer) in transfers::find(timeline) {
        conditions.push(Condition { time, effect: Effect::Transfer(transfer) });
    }
    conditions
}

/// A broker has no replicas before it has been added and after it has been drained. A window drains it at once.
fn find_empty_brokers(scenario: &Scenario, faults: &[PlayedFault]) -> Vec<Condition> {
    let mut spans = Vec::from_iter(faults.iter().map(|fault| &fault.span));
    spans.retain(|span| span.is(FaultKind::AddBroker) || span.is(FaultKind::Drain));

    let mut conditions = Vec::new();
    let mut record = |empty: &SortedSet<String>, time| {
        if !empty.is_empty() {
            let drain = Action::Reassignment(Reassignment::drain(empty.iter().cloned()));
            conditions.push(Condition { time, effect: Effect::Fault(Box::new(drain), Box::default()) });
        }
    };

    let mut empty = scenario.late_brokers();
    let mut since_ns = 0;
    for span in spans {
        let change_ns = if span.is(FaultKind::Drain) { span.end_ns } else { span.start_ns };
        record(&empty, since_ns..change_ns);
        since_ns = change_ns;
        if span.is(FaultKind::Drain) {
            empty.extend(span.hosts.iter().cloned());
        } else {
            empty.retain(|host| !span.hosts.contains(host));
        }
    }
    record(&empty, since_ns..u64::MAX);
    conditions
}

fn condition_of(scenario: &Scenario, PlayedFault { span, sides, .. }: &PlayedFault) -> Option<Condition> {
    use NetworkAction::{DelayMessages, Hang, Isolate, Loss, SlowLink};
    use ProcessAction::{Kill, Pause, PowerOff, Stop, Wipe};

    let line = scenario.faults.iter().find(|line| line.label == span.label)?;
    let mut time = span.start_ns..span.end_ns;
    let mut action = line.action.clone();
    match &mut action {
        Action::Process(Kill(_) | Stop(_) | Pause(_) | PowerOff { .. } | Wipe(_))
        | Action::Network(Isolate(_) | Hang(_)) => {
            let is_lasting = time.end.saturating_sub(time.start) >= MIN_DOWN_NS;
            return is_lasting.then(|| Condition { time, effect: Effect::Down(span.hosts.clone()) });
        }
        Action::Network(SlowLink { link, .. } | Loss { link, .. } | DelayMessages { link, .. }) => {
            let (from, to) = sides.as_ref()?;
            pin(&mut link.value.from, from);
            pin(&mut link.value.to, to);
        }
        Action::Disk(DiskAction::Slow { host, .. }) => host.value = NodeTerm::Host(span.hosts.first()?.clone()),
        Action::Reassignment(Reassignment {
            goal: ReassignmentGoal::Topic { .. },
            throttle,
            cancel_after: None,
            ..
        }) => {
            *throttle = None;
            time = span.end_ns..u64::MAX;
        }
        Action::BrokerConfig(_) => time.end = u64::MAX,
        Action::Topic(change) if matches!(change.order, TopicOrder::AlterConfig(_) | TopicOrder::AddPartitions(_)) => {
            scenario.topic(&change.topic.value)?;
            time.end = u64::MAX;
        }
        _ => return None,
    }
    Some(Condition { time, effect: Effect::Fault(Box::new(action), Box::new(line.details.clone())) })
}

/// Replaces terms such as `leader(orders/0)` by the hosts that they meant in the timeline.
fn pin(terms: &mut Vec<NodeTerm>, hosts: &[String]) {
    if !terms.iter().all(|term| matches!(term, NodeTerm::Host(_) | NodeTerm::Rack(_))) {
        *terms = hosts.iter().cloned().map(NodeTerm::Host).collect();
    }
}
