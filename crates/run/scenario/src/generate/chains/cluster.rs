//! Chains around a change of the cluster: of a leader, an ISR, a topic, a group, the quorum, or a node's files.

use protocol::ApiKey;

use super::chain::{Chain, WAIT, messages};
use crate::fault::{DiskAction, FaultKind, MessageTerm, NetworkAction, ProcessAction, Slower, Trigger};
use crate::generate::drawn::{DrawnFault, MS, S, lasting, returning};
use crate::generate::events::delay;
use crate::generate::targets::placeless;
use crate::syntax::reach::ReachKind;
use crate::syntax::term::{LinkTerm, NodeTerm};

/// A leader is replaced, and so may its successor be.
pub fn failover(chain: &mut Chain<'_>) -> Option<()> {
    let leader = chain.leader();
    let follower = chain.follower();
    match chain.dice.below(5) {
        0 | 1 => chain.hold_records(&leader, None),
        2 => chain.hold_metadata(leader.clone()),
        3 => chain.hold_metadata(follower.clone()),
        _ => {}
    }
    chain.pass(50 * MS, S);
    chain.remove(leader.clone());
    if chain.dice.one_in(2) {
        let on = Trigger { delay: 0, ..chain.on(&[ReachKind::LeaderChanged]) };
        chain.hold_records(&NodeTerm::There, Some(on));
    }
    let events = [ReachKind::LeaderChanged, ReachKind::LeaderChanged, ReachKind::Truncated, ReachKind::IsrJoining];
    chain.follow(&events, &[NodeTerm::There, NodeTerm::There, leader, follower]);
    Some(())
}

/// A follower leaves the ISR and joins it again.
pub fn rejoin(chain: &mut Chain<'_>) -> Option<()> {
    let leader = chain.leader();
    let follower = chain.follower();
    chain.remove(follower.clone());
    if chain.dice.one_in(3) {
        // The follower is started again before the controller hears that it may join.
        let of = messages(&[ApiKey::AlterPartition], false, leader, NodeTerm::Controller);
        let by = chain.dice.log(2 * S, 4 * S);
        let back = chain.dice.log(20 * MS, 300 * MS);
        chain.push(None, lasting(NetworkAction::LateMessage { of, nth: None, by }, WAIT));
        let end = chain.pick(&[ProcessAction::Stop, ProcessAction::Kill]);
        let on = chain.on(&[ReachKind::IsrJoining]);
        chain.push(Some(on), returning(end(vec![placeless(NodeTerm::There)]), back));
        return Some(());
    }
    if !chain.dice.one_in(4) {
        let of = messages(&[ApiKey::AlterPartition], chain.dice.one_in(2), leader.clone(), NodeTerm::Controller);
        let by = chain.dice.log(100 * MS, 4 * S);
        chain.push(None, lasting(NetworkAction::LateMessage { of, nth: None, by }, WAIT));
    }
    if chain.dice.one_in(3) {
        let on = chain.on(&[ReachKind::IsrJoining]);
        let of =
            MessageTerm { controller: true, ..messages(&[ApiKey::Fetch], true, leader.clone(), NodeTerm::Controller) };
        chain.hold(of, Some(Trigger { delay: 0, ..on }));
    }
    let events = [ReachKind::IsrJoining, ReachKind::IsrJoining, ReachKind::IsrExpanded, ReachKind::IsrShrunk];
    chain.follow(&events, &[NodeTerm::There, NodeTerm::There, leader, follower, NodeTerm::Controller]);
    Some(())
}

/// An administrator changes a topic while a broker is away.
pub fn absence(chain: &mut Chain<'_>) -> Option<()> {
    use FaultKind::{AddPartitions, AlterConfig, DeleteRecords, DeleteTopic, ElectLeaders, Reassign, RecreateTopic};
    let away = chain.pick(&[chain.leader(), chain.follower(), NodeTerm::Any]);
    chain.remove(away);
    if chain.dice.one_in(4) {
        // The broker that returns needs old records.
        let fails = DiskAction::ReadError(placeless(chain.leader()), world::Which::Share(500_000));
        chain.push(None, DrawnFault { restart_after: Some(WAIT), ..lasting(fails, WAIT * 2 / 3 / MS * MS) });
    }
    for _ in 0..chain.dice.even(1, 2) {
        chain.pass(200 * MS, 3 * S);
        let word = chain.pick(&[
            Reassign,
            Reassign,
            Reassign,
            DeleteRecords,
            DeleteRecords,
            DeleteRecords,
            RecreateTopic,
            DeleteTopic,
            ElectLeaders,
            AlterConfig,
            AddPartitions,
        ]);
        chain.administer(word)?;
    }
    if chain.dice.one_in(2) {
        chain.follow(&[ReachKind::IsrJoining, ReachKind::IsrExpanded], &[NodeTerm::There, chain.leader()]);
    }
    Some(())
}

/// A group loses a member or its coordinator, and another one during the rebalance.
pub fn rebalance(chain: &mut Chain<'_>) -> Option<()> {
    let (group, members) = chain.targets.group(chain.dice)?;
    let coordinator = NodeTerm::Coordinator(group.to_owned());
    let member = |chain: &mut Chain<'_>| NodeTerm::Host(chain.pick(members));
    if chain.dice.one_in(5) {
        chain.hold_records(&coordinator, None);
    } else {
        let beats = [ApiKey::Heartbeat, ApiKey::ConsumerGroupHeartbeat];
        let apis = chain.pick::<&[ApiKey]>(&[
            &[ApiKey::OffsetCommit],
            &[ApiKey::OffsetCommit],
            &beats,
            &[ApiKey::SyncGroup],
            &[ApiKey::JoinGroup],
        ]);
        let of = messages(apis, chain.dice.one_in(3), member(chain), coordinator.clone());
        chain.hold(of, None);
        if chain.dice.one_in(2) {
            let delay = delay(chain.dice);
            let member = member(chain);
            chain.lose_member(member, Some(chain.struck(delay)));
        }
    }
    chain.pass(20 * MS, S);
    match chain.dice.below(8) {
        0 => chain.remove(coordinator.clone()),
        1 => chain.crash_at(coordinator.clone(), "coordinator."),
        _ => {
            let member = member(chain);
            chain.lose_member(member, None);
        }
    }
    for _ in 0..chain.dice.even(1, 2) {
        let probes = ["consumer_must_revoke", "group_coordinator_lost"].map(ReachKind::Probe);
        let on = Some(chain.on(&[
            ReachKind::Rebalancing,
            ReachKind::Rebalancing,
            ReachKind::Rebalancing,
            probes[0],
            probes[1],
        ]));
        if chain.dice.one_in(6) {
            chain.strike(coordinator.clone(), on);
        } else {
            let member = member(chain);
            chain.lose_member(member, on);
        }
    }
    Some(())
}

/// The quorum loses its leader, and another voter during the election.
pub fn election(chain: &mut Chain<'_>) -> Option<()> {
    let voters = chain.targets.all_voters();
    if chain.dice.one_in(2) {
        let behind = if chain.dice.one_in(2) { voters.clone() } else { vec![chain.pick(&voters)] };
        let link = placeless(LinkTerm { from: vec![NodeTerm::Controller], to: behind, one_way: true });
        chain.hold(MessageTerm { controller: true, apis: vec![ApiKey::Fetch], answers: true, link }, None);
        chain.pass(100 * MS, S);
    }
    if chain.dice.one_in(4) {
        chain.crash_at(NodeTerm::Controller, "quorum.");
    } else {
        chain.strike(NodeTerm::Controller, None);
    }
    let other = chain.pick(&voters);
    chain.follow(
        &[ReachKind::ElectionBegan, ReachKind::Voted, ReachKind::ControllerChanged, ReachKind::ControllerChanged],
        &[NodeTerm::There, NodeTerm::There, NodeTerm::There, other],
    );
    Some(())
}

/// A node ends while it starts, or while it changes its files.
pub fn restart(chain: &mut Chain<'_>) -> Option<()> {
    let host = chain.targets.storing(chain.dice);
    if chain.dice.one_in(2) {
        let fsync = Some(Slower::Takes(chain.dice.log(5 * MS, 200 * MS)));
        chain.push(None, lasting(DiskAction::Slow { host: host.clone(), read: None, write: None, fsync }, WAIT / 2));
    }
    let (on, host) = match chain.dice.below(4) {
        0 | 1 => {
            let end = chain.pick(&[ProcessAction::Stop, ProcessAction::Kill]);
            let back = chain.dice.log(300 * MS, 2 * S);
            chain.push(None, returning(end(vec![host.clone()]), back));
            if chain.dice.one_in(2) {
                // It is asked to stop while it opens its logs, or registers.
                let read = Some(Slower::Takes(chain.dice.log(MS, 50 * MS)));
                chain.push(None, lasting(DiskAction::Slow { host, read, write: None, fsync: None }, WAIT / 2));
                let on = Trigger { delay: chain.dice.log(MS, 2 * S), ..chain.on(&[ReachKind::Started]) };
                chain.push(Some(on), returning(ProcessAction::Stop(vec![placeless(NodeTerm::There)]), back));
                return Some(());
            }
            (Trigger { delay: chain.dice.log(10 * MS, 2 * S), ..chain.on(&[ReachKind::Started]) }, NodeTerm::There)
        }
        2 => (chain.on(&[ReachKind::Compacted]), NodeTerm::There),
        _ => (
            chain.on(&["log_rolled", "checkpoint_written", "quorum_snapshot_written"].map(ReachKind::Probe)),
            host.value,
        ),
    };
    let fault = returning(chain.power_off(host), chain.dice.log(50 * MS, 2 * S));
    chain.push(Some(on), fault);
    Some(())
}
