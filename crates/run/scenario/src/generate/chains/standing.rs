//! Chains in which a fault stays for long, and others come on top of it.

use history::Keep;
use protocol::ApiKey;

use super::chain::{Chain, messages};
use crate::fault::{Action, DiskAction, FaultKind, MessageTerm, NetworkAction, Slower};
use crate::generate::drawn::{MS, S, elect, lasting};
use crate::generate::files;
use crate::generate::messages::between;
use crate::generate::targets::placeless;
use crate::syntax::reach::ReachKind;
use crate::syntax::term::{LinkTerm, NodeTerm};

/// Some hosts cannot reach each other, or only slowly, while all others can. Later a role moves.
pub fn partial_cut(chain: &mut Chain<'_>) -> Option<()> {
    let role = match chain.targets.coordinator(chain.dice) {
        Some(coordinator) if chain.dice.one_in(3) => coordinator,
        _ => chain.leader(),
    };
    let voters = chain.targets.all_voters();
    let (from, to) = match chain.dice.below(3) {
        0 => (NodeTerm::Controller, chain.pick(&voters)),
        1 => (role.clone(), NodeTerm::Controller),
        _ => (chain.leader(), chain.follower()),
    };
    let (from, to) = if chain.dice.one_in(2) { (from, to) } else { (to, from) };
    let link = placeless(LinkTerm { from: vec![from], to: vec![to], one_way: chain.dice.one_in(2) });
    let action = match chain.dice.below(6) {
        0..=2 => NetworkAction::Cut(link),
        3 => NetworkAction::SlowLink {
            link,
            latency: Some(chain.dice.log(30 * MS, 400 * MS)),
            jitter: None,
            mbit_s: None,
        },
        // A broker keeps its session and gets no metadata, or has nothing from the controllers at all.
        _ => {
            let apis = chain.pick::<&[ApiKey]>(&[&[ApiKey::Fetch], &[ApiKey::AlterPartition], &[]]);
            let of = between(apis, chain.dice.one_in(2), vec![role.clone()], voters);
            NetworkAction::LostMessage { of: MessageTerm { controller: true, ..of }, nth: None }
        }
    };
    stay(chain, action.into(), None);
    for _ in 0..chain.dice.even(1, 2) {
        chain.pass(S, 5 * S);
        let host = chain.pick(&[role.clone(), chain.leader(), chain.follower(), NodeTerm::Controller]);
        chain.strike(host, None);
    }
    Some(())
}

/// The cleaner, flushes, deletions or snapshots of a node are slow, and meanwhile its logs change in other ways.
pub fn slow_background(chain: &mut Chain<'_>) -> Option<()> {
    use FaultKind::{AlterConfig, DeleteRecords, Reassign, RecreateTopic};
    let host = chain.targets.storing(chain.dice);
    let files = chain.pick(files::BACKGROUND);
    let time = Some(Slower::Takes(chain.dice.log(50 * MS, 2 * S)));
    // Appends stay fast.
    let write = if files.ends_with("/*") || files == "*.log" { None } else { time };
    stay(chain, DiskAction::Slow { host: host.clone(), read: time, write, fsync: time }.into(), Some(files));
    for _ in 0..chain.dice.even(1, 3) {
        chain.pass(500 * MS, 4 * S);
        match chain.dice.below(4) {
            0 => chain.strike(host.value.clone(), None),
            1 => chain.depose(&chain.leader(), None),
            _ => {
                let word = chain.pick(&[DeleteRecords, DeleteRecords, Reassign, RecreateTopic, AlterConfig]);
                chain.administer(word)?;
            }
        }
    }
    Some(())
}

/// A leader is left alone in the ISR and then fails. If the budget keeps nothing, an unclean election may be ordered.
pub fn last_replica(chain: &mut Chain<'_>) -> Option<()> {
    let leader = chain.leader();
    let of = messages(&[ApiKey::Fetch], false, NodeTerm::Except(Box::new(leader.clone())), leader.clone());
    chain.push(None, lasting(NetworkAction::LostMessage { of, nth: None }, 5 * S));
    chain.pass(3 * S, 5 * S);
    let time = chain.dice.log(2_500 * MS, 5 * S);
    chain.take_away(leader, None, time);
    if chain.targets.keep == Keep::Nothing {
        let on = chain.on(&[ReachKind::Probe("partition_leaderless")]);
        chain.push(Some(on), elect(chain.topic.clone(), true));
    }
    if chain.dice.one_in(2) {
        chain.follow(&[ReachKind::LeaderChanged, ReachKind::Truncated], &[NodeTerm::There, chain.leader()]);
    }
    Some(())
}

fn stay(chain: &mut Chain<'_>, action: Action, files: Option<&str>) {
    let lasts = chain.dice.log(6 * S, 20 * S);
    chain.push(None, lasting(action, lasts).of_files(files));
}
