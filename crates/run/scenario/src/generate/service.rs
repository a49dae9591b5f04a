//! Draws the faults of a seed in which the cluster must serve all the time (`keep = "service"`).
//!
//! The bound for an acknowledgement is that of one failover. So the faults come one after the other, and each lasts
//! longer than the bound: a cluster that only waits for the end of a fault misses it. Each takes one node out in a way
//! that Kafka notices. Faults that make a node slow, or leave a leader its session and no clients, have no bound.
//!
//! In half of these seeds a partial cut, or a little slowness, comes first and stays. The cluster has adapted to it
//! when the other faults come on top.

use history::Keep;
use protocol::ApiKey;

use crate::fault::{Action, DiskAction, MessageTerm, NetworkAction, ProcessAction, Slower};
use crate::generate::chains::{Step, messages};
use crate::generate::dice::Dice;
use crate::generate::drawn::{DrawnFault, MS, S, lasting, returning};
use crate::generate::messages::between;
use crate::generate::targets::{DrawnPartition, Targets, placeless};
use crate::model::{Scenario, Timers};
use crate::syntax::term::{LinkTerm, NodeTerm};

/// Makes the scenario owe progress, and returns the faults of a window of this length.
pub(super) fn draw(scenario: &mut Scenario, length: u64, dice: &mut Dice) -> Vec<Step> {
    let has_standing = dice.one_in(2);
    owe(scenario, has_standing);
    let targets = &Targets::new(scenario);
    let mut lasts = if targets.timers == Timers::Fast { 8 * S } else { 90 * S };
    let mut steps = Vec::new();
    let mut after = dice.even(0, 500) * MS;
    if has_standing {
        // In a written plan, a loss without `for` is that of one message.
        let whole_run = scenario.phases.iter().map(|phase| phase.length).sum();
        steps.extend(standing(targets, dice).map(|action| Step { after, on: None, fault: lasting(action, whole_run) }));
        after += lasts * 3 / 4;
        lasts += lasts / 2;
    }
    while after < length {
        steps.extend(fault(lasts, targets, dice).map(|fault| Step { after, on: None, fault }));
        after += lasts + lasts / 2;
    }
    steps
}

/// Gives the scenario topics that can spare a replica, or two if a fault stays.
fn owe(scenario: &mut Scenario, has_standing: bool) {
    scenario.expect.keep = Keep::Service;
    // A quota may hold records back for longer than a failover.
    if let Some(security) = &mut scenario.security {
        security.quotas.clear();
    }
    let spare = 1 + u32::from(has_standing);
    for topic in &mut scenario.topics {
        let replicas = topic.replicas.value.max(2 + spare).min(scenario.cluster.brokers);
        topic.replicas.value = replicas;
        topic.config.insert("min.insync.replicas".to_owned(), replicas.saturating_sub(spare).clamp(1, 2).to_string());
    }
}

/// A fault that stays to the end, and leaves every partition a leader that can serve. `None` if there are too few
/// hosts.
fn standing(targets: &Targets, dice: &mut Dice) -> Option<Action> {
    let two = |hosts: Vec<NodeTerm>, dice: &mut Dice| {
        let mut two = <[NodeTerm; 2]>::try_from(dice.some(hosts, 2)).ok()?;
        two.rotate_left(dice.one_in(2).into());
        Some(two)
    };
    let [one, other] = two(targets.all_brokers(), dice)?;
    let answers = dice.one_in(2);
    let lost = |of| NetworkAction::LostMessage { of, nth: None }.into();
    let cut = |[from, to]: [NodeTerm; 2], dice: &mut Dice| {
        NetworkAction::Cut(placeless(LinkTerm { from: vec![from], to: vec![to], one_way: dice.one_in(2) })).into()
    };
    Some(match dice.below(6) {
        // Each of two brokers is removed from the ISRs that the other one leads.
        0 | 1 if !targets.brokers_vote() => cut([one, other], dice),
        // One broker is removed from the ISRs that another one leads.
        0..=2 => lost(messages(&[ApiKey::Fetch], answers, one, other)),
        // A broker is fenced, and knows it.
        3 => lost(between(&[ApiKey::BrokerHeartbeat], false, vec![one], targets.all_voters())),
        // A third voter is the bridge between two. Pre-votes keep the one that misses the leader from disturbing it.
        4 if !targets.brokers_vote() && targets.voters().len() > 2 => cut(two(targets.all_voters(), dice)?, dice),
        // Slowness that is far below all timeouts.
        _ if dice.one_in(2) => {
            let link = placeless(LinkTerm { from: vec![one], to: vec![other], one_way: answers });
            NetworkAction::SlowLink { link, latency: Some(dice.log(2 * MS, 10 * MS)), jitter: None, mbit_s: None }
                .into()
        }
        _ => {
            let time = Some(Slower::Takes(dice.log(MS, 5 * MS)));
            DiskAction::Slow { host: placeless(one), read: time, write: time, fsync: None }.into()
        }
    })
}

fn fault(lasts: u64, targets: &Targets, dice: &mut Dice) -> Option<DrawnFault> {
    let DrawnPartition { topic, index: partition, .. } = targets.partition(dice)?;
    let leader = NodeTerm::Leader(topic.clone(), partition);
    let follower = NodeTerm::Follower(topic, partition);
    let host = placeless(dice.pick(&[leader.clone(), follower.clone(), NodeTerm::Controller]).clone());
    let lost = |of| lasting(NetworkAction::LostMessage { of, nth: None }, lasts);
    Some(match dice.below(8) {
        0 => returning(ProcessAction::Kill(vec![host]), lasts),
        1 => returning(ProcessAction::Stop(vec![host]), lasts),
        2 => lasting(ProcessAction::Pause(vec![host]), lasts),
        3 => lasting(NetworkAction::Isolate(host), lasts),
        4 | 5 => lost(messages(&[ApiKey::Fetch], false, follower, leader)),
        6 => lost(messages(&[ApiKey::BrokerHeartbeat], false, leader, NodeTerm::Controller)),
        _ => {
            let of = between(&[ApiKey::Fetch], true, targets.all_voters(), vec![NodeTerm::Controller]);
            lost(MessageTerm { controller: true, ..of })
        }
    })
}
