//! Chains in which one thing happens several times, each before the cluster has finished with the time before.

use protocol::ApiKey;

use super::chain::{Chain, WAIT, messages};
use crate::fault::{
    Awaited, ClientAction, Content, DiskAction, MessageTerm, NetworkAction, ProcessAction, Slower, Trigger,
};
use crate::generate::drawn::{MS, S, held, lasting, returning};
use crate::generate::events::delay;
use crate::generate::messages::between;
use crate::generate::targets::placeless;
use crate::syntax::reach::ReachKind;
use crate::syntax::term::NodeTerm;

/// An ISR changes faster than its leader gets the metadata of the changes.
pub fn flapping_isr(chain: &mut Chain<'_>) -> Option<()> {
    chain.quiet += 2 * S;
    let leader = chain.leader();
    if chain.dice.one_in(3) {
        chain.bounce(chain.follower(), None);
        chain.pass(MS, 300 * MS);
        chain.bounce(chain.follower(), None);
    } else {
        // The leader removes them after the lag, or half a lag later. They return at about that time.
        let lag = chain.targets.replica_lag;
        let away = chain.dice.log(lag * 11 / 10, lag * 8 / 5);
        let of = messages(&[ApiKey::Fetch], false, NodeTerm::Except(Box::new(leader.clone())), leader.clone());
        chain.push(None, lasting(NetworkAction::LostMessage { of, nth: None }, away));
    }
    let of = messages(&[ApiKey::Fetch], true, leader.clone(), NodeTerm::Controller);
    chain.slow_messages(MessageTerm { controller: true, ..of });
    if chain.dice.one_in(2) {
        let of = messages(&[ApiKey::AlterPartition], chain.dice.one_in(3), leader, NodeTerm::Controller);
        chain.slow_messages(of);
    }
    if chain.dice.one_in(3) {
        chain.follow(&[ReachKind::IsrJoining, ReachKind::IsrExpanded], &[NodeTerm::There, chain.leader()]);
    }
    Some(())
}

/// A node ends two or three times, cleanly or not: while it starts, or when it has just served again.
pub fn short_lives(chain: &mut Chain<'_>) -> Option<()> {
    chain.quiet += 2 * S;
    let host = chain.targets.storing(chain.dice);
    if chain.dice.one_in(2) {
        let read = Some(Slower::Takes(chain.dice.log(2 * MS, 50 * MS)));
        chain.push(None, lasting(DiskAction::Slow { host: host.clone(), read, write: None, fsync: None }, WAIT / 2));
    }
    for _ in 0..chain.dice.even(2, 3) {
        let back = chain.dice.log(100 * MS, 700 * MS);
        let end = match chain.dice.below(5) {
            0 | 1 => ProcessAction::Stop(vec![host.clone()]),
            2 => ProcessAction::Kill(vec![host.clone()]),
            _ => chain.power_off(host.value.clone()),
        };
        chain.push(None, returning(end, back));
        chain.pass(back + MS, back + MS);
        if chain.dice.one_in(2) {
            chain.pass(2 * MS, 300 * MS);
        } else {
            chain.pass(S, 2_500 * MS);
        }
    }
    Some(())
}

/// A leader has to cut its log when it is replaced, and then it leads again with what is left.
pub fn comeback(chain: &mut Chain<'_>) -> Option<()> {
    let leader = chain.outrun_followers();
    if chain.dice.one_in(2) {
        chain.depose(&leader, None);
    } else {
        chain.bounce(leader.clone(), None);
    }
    chain.give_back(&leader);
    Some(())
}

/// A member leaves and returns several times within a few heartbeats, while some messages of its group are late.
pub fn flapping_member(chain: &mut Chain<'_>) -> Option<()> {
    chain.quiet += S;
    let (group, members) = chain.targets.group(chain.dice)?;
    let coordinator = NodeTerm::Coordinator(group.to_owned());
    let all: Vec<NodeTerm> = members.iter().cloned().map(NodeTerm::Host).collect();
    let member = chain.pick(&all);
    let other = chain.pick(&all);
    let trouble = chain.dice.below(5);
    match trouble {
        0 => {
            // A member returns between the two phases of a rebalance.
            chain.slow_messages(between(&[ApiKey::SyncGroup], false, all, vec![coordinator.clone()]));
            let on = Trigger { delay: delay(chain.dice), ..chain.struck(0) };
            let back = chain.dice.log(5 * MS, 100 * MS);
            chain.push(Some(on), returning(ProcessAction::Kill(vec![placeless(other.clone())]), back));
        }
        1 => {
            let beats = [ApiKey::Heartbeat, ApiKey::ConsumerGroupHeartbeat];
            let of = messages(&beats, chain.dice.one_in(2), other.clone(), coordinator.clone());
            chain.slow_messages(of);
        }
        2 => {
            // The member never learns the id that it was given.
            let of = messages(&[ApiKey::JoinGroup], true, member.clone(), coordinator.clone());
            let mut lost = lasting(NetworkAction::LostMessage { of, nth: Some(1) }, WAIT / 2);
            lost.details.with = Some(Content::Error);
            chain.push(None, lost);
        }
        _ => {}
    }
    for _ in 0..chain.dice.even(2, 4) {
        let away = chain.dice.log(50 * MS, 800 * MS);
        let host = vec![placeless(member.clone())];
        let leaves = !chain.dice.one_in(4);
        let fault =
            if leaves { lasting(ClientAction::Rest(host), away) } else { returning(ProcessAction::Kill(host), away) };
        chain.push(None, fault);
        chain.pass(away, away);
        if trouble == 3 {
            // The commit arrives when its partition has gone to the member that returns.
            let by = chain.dice.log(1_100 * MS, 3 * S);
            chain.delay_next(messages(&[ApiKey::OffsetCommit], false, other.clone(), coordinator.clone()), by);
            chain.pass(S, 2 * S);
        }
        chain.pass(100 * MS, 800 * MS);
    }
    Some(())
}

/// In a cluster that is well, several requests of transactions arrive after their repetitions, or responses are late.
pub fn repeated_transaction(chain: &mut Chain<'_>) -> Option<()> {
    chain.quiet += S;
    for _ in 0..chain.dice.even(2, 4) {
        let exchange = chain.targets.transactional_exchange(4, chain.dice)?;
        if exchange.of.answers {
            let by = chain.dice.log(200 * MS, 3 * S);
            chain.delay_next(exchange.of, by);
        } else {
            let fault = held(exchange, Awaited::Retried, Some(1), WAIT / 2, chain.dice);
            chain.push(None, fault);
        }
        chain.pass(200 * MS, S);
    }
    Some(())
}

/// The disk of a coordinator is full for moments, so that single changes fail and the coordinator stays.
pub fn failing_coordinator(chain: &mut Chain<'_>) -> Option<()> {
    let coordinator = chain.targets.coordinator(chain.dice)?;
    for _ in 0..chain.dice.even(1, 3) {
        let lasts = chain.dice.log(50 * MS, 600 * MS);
        chain.push(None, lasting(DiskAction::Full(placeless(coordinator.clone()), 0), lasts));
        chain.pass(lasts + 100 * MS, lasts + S);
    }
    Some(())
}
