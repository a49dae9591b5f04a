//! Draws the faults of a seed in which the cluster must serve all the time (`keep = "service"`).
//!
//! The bound for an acknowledgement is that of one failover. So the faults come one after the other, and each lasts
//! longer than the bound: a cluster that only waits for the end of a fault misses it. Each takes one node out in a way
//! that Kafka notices. Faults that make a node slow, or leave a leader its session and no clients, have no bound.

use history::Keep;
use protocol::ApiKey;

use crate::chaos::chains::{Step, messages};
use crate::chaos::dice::Dice;
use crate::chaos::rules::{DrawnFault, MS, S, lasting, returning};
use crate::chaos::targets::{Targets, placeless};
use crate::fault::{MessageTerm, NetworkAction, ProcessAction};
use crate::model::{Scenario, Timers};
use crate::term::{LinkTerm, NodeTerm};

/// Makes the scenario owe progress, with topics that can spare a replica.
pub(super) fn owe(scenario: &mut Scenario) {
    scenario.expect.keep = Keep::Service;
    for topic in &mut scenario.topics {
        let replicas = topic.replicas.value.max(3).min(scenario.cluster.brokers);
        topic.replicas.value = replicas;
        topic.config.insert("min.insync.replicas".to_owned(), (replicas - 1).clamp(1, 2).to_string());
    }
}

/// The faults of a window of this length.
pub(super) fn draw(timers: Timers, length: u64, targets: &Targets, dice: &mut Dice) -> Vec<Step> {
    let lasts = if timers == Timers::Fast { 8 * S } else { 90 * S };
    let mut steps = Vec::new();
    let mut after = dice.even(0, 500) * MS;
    while after < length {
        steps.extend(fault(lasts, targets, dice).map(|fault| Step { after, on: None, fault }));
        after += lasts + lasts / 2;
    }
    steps
}

fn fault(lasts: u64, targets: &Targets, dice: &mut Dice) -> Option<DrawnFault> {
    let (topic, partition, _) = targets.partition(dice)?;
    let leader = NodeTerm::Leader(topic.clone(), partition);
    let follower = NodeTerm::Follower(topic, partition);
    let host = placeless(dice.pick(&[leader.clone(), follower.clone(), NodeTerm::Controller]).clone());
    let lost = |of| lasting(NetworkAction::LostMessage { of, nth: None }, lasts);
    let voters = || targets.voters().iter().cloned().map(NodeTerm::Host).collect();
    Some(match dice.below(8) {
        0 => returning(ProcessAction::Kill(vec![host]), lasts),
        1 => returning(ProcessAction::Stop(vec![host]), lasts),
        2 => lasting(ProcessAction::Pause(vec![host]), lasts),
        3 => lasting(NetworkAction::Isolate(host), lasts),
        4 | 5 => lost(messages(&[ApiKey::Fetch], false, follower, leader)),
        6 => lost(messages(&[ApiKey::BrokerHeartbeat], false, leader, NodeTerm::Controller)),
        _ => {
            let link = placeless(LinkTerm { from: vec![NodeTerm::Controller], to: voters(), one_way: true });
            lost(MessageTerm { controller: true, apis: vec![ApiKey::Fetch], answers: true, link })
        }
    })
}
