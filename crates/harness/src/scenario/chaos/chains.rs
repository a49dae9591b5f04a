//! Draws chains: several faults around one partition, one group, the quorum or one node.
//!
//! Independent faults seldom meet in the milliseconds in which a change is under way. A chain has three parts:
//!
//! 1. Often some messages are late, so that the nodes know different things.
//! 2. A fault makes the cluster change something: a leader, an ISR, an assignment.
//! 3. One or two further faults follow the events of that change.

use protocol::ApiKey;
use runtime::effect::EFFECTS;
use runtime::{EffectPoint, Side};
use world::Lose;

use crate::scenario::chaos::dice::Dice;
use crate::scenario::chaos::events::delay;
use crate::scenario::chaos::rules::{DrawnFault, MS, S, lasting, returning};
use crate::scenario::chaos::targets::{Targets, placeless};
use crate::scenario::fault::{
    Action, ClientAction, DiskAction, MessageTerm, NetworkAction, ProcessAction, Slower, Trigger, TriggerEvent,
};
use crate::scenario::model::chaos::{Chaos, ChaosWord};
use crate::scenario::reach::{EventTerm, ReachKind};
use crate::scenario::term::{LinkTerm, NodeTerm};

/// One fault of a chain.
pub(super) struct Step {
    /// Its time from the beginning of the chain, in ns.
    pub after: u64,
    pub on: Option<Trigger>,
    pub fault: DrawnFault,
}

/// Adds the steps of one kind of chain. `None` if the scenario has nothing that it could strike.
type Kind = fn(&mut Chain<'_>) -> Option<()>;

/// The kinds of chains, with their frequency relative to the others.
const KINDS: &[(u64, Kind)] = &[(4, failover), (3, rejoin), (3, absence), (5, rebalance), (3, election), (2, restart)];

/// How long a fault waits for its event.
const WAIT: u64 = 7 * S;

/// The share of a seed's draws that are chains, in parts per million, and the weight of each kind.
pub(super) fn mixture(chaos: &Chaos, dice: &mut Dice) -> (u32, Vec<u64>) {
    let weights: Vec<u64> = KINDS.iter().map(|(weight, _)| *weight).collect();
    if !chaos.swarm || chaos.chains == 0 {
        return (chaos.chains, weights);
    }
    if dice.below(5) >= 2 {
        return (chaos.chains, weights.iter().map(|weight| weight * dice.log(1, 30)).collect());
    }
    // Under faults of all kinds a cluster is seldom well enough to get to the end of a chain.
    let only = dice.weighted(&weights);
    (chaos.chains.max(800_000), (0..KINDS.len()).map(|kind| u64::from(Some(kind) == only)).collect())
}

/// Draws a chain of the kind with this index.
pub(super) fn draw(kind: usize, targets: &Targets, dice: &mut Dice) -> Vec<Step> {
    let Some((topic, partition, _)) = targets.partition(dice) else { return Vec::new() };
    let mut chain = Chain { targets, dice, topic, partition, now: 0, steps: Vec::new() };
    KINDS[kind].1(&mut chain).map_or_else(Vec::new, |()| chain.steps)
}

/// A chain that is being drawn.
struct Chain<'a> {
    targets: &'a Targets,
    dice: &'a mut Dice,
    /// The partition that the chain is about, if it is about one.
    topic: String,
    partition: i32,
    now: u64,
    steps: Vec<Step>,
}

/// A leader is replaced, and so may its successor be.
fn failover(chain: &mut Chain<'_>) -> Option<()> {
    let (leader, follower) = (chain.leader(), chain.follower());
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
fn rejoin(chain: &mut Chain<'_>) -> Option<()> {
    let (leader, follower) = (chain.leader(), chain.follower());
    chain.remove(follower.clone());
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
fn absence(chain: &mut Chain<'_>) -> Option<()> {
    use ChaosWord::{AddPartitions, AlterConfig, DeleteRecords, ElectLeaders, Reassign, RecreateTopic};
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
            ElectLeaders,
            AlterConfig,
            AddPartitions,
        ]);
        let mut fault = word.draw(chain.targets, chain.dice)?;
        if let Action::Topic(action) = &mut fault.action {
            action.topic.value.clone_from(&chain.topic);
        }
        chain.push(None, fault);
    }
    if chain.dice.one_in(2) {
        chain.follow(&[ReachKind::IsrJoining, ReachKind::IsrExpanded], &[NodeTerm::There, chain.leader()]);
    }
    Some(())
}

/// A group loses a member or its coordinator, and another one during the rebalance.
fn rebalance(chain: &mut Chain<'_>) -> Option<()> {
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
fn election(chain: &mut Chain<'_>) -> Option<()> {
    let voters: Vec<NodeTerm> = chain.targets.voters().iter().cloned().map(NodeTerm::Host).collect();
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
fn restart(chain: &mut Chain<'_>) -> Option<()> {
    let host = chain.targets.storing(chain.dice);
    if chain.dice.one_in(2) {
        let fsync = Some(Slower::Takes(chain.dice.log(5 * MS, 200 * MS)));
        chain.push(None, lasting(DiskAction::Slow { host: host.clone(), read: None, write: None, fsync }, WAIT / 2));
    }
    let (on, host) = match chain.dice.below(3) {
        0 => {
            let end = chain.pick(&[ProcessAction::Stop, ProcessAction::Kill]);
            let back = chain.dice.log(300 * MS, 2 * S);
            chain.push(None, returning(end(vec![host]), back));
            (Trigger { delay: chain.dice.log(10 * MS, 2 * S), ..chain.on(&[ReachKind::Started]) }, NodeTerm::There)
        }
        1 => (chain.on(&[ReachKind::Compacted]), NodeTerm::There),
        _ => (
            chain.on(&["log_rolled", "checkpoint_written", "quorum_snapshot_written"].map(ReachKind::Probe)),
            host.value,
        ),
    };
    let fault = returning(chain.power_off(host), chain.dice.log(50 * MS, 2 * S));
    chain.push(Some(on), fault);
    Some(())
}

/// The requests of one host to another, or their answers.
pub(super) fn messages(apis: &[ApiKey], answers: bool, asks: NodeTerm, answering: NodeTerm) -> MessageTerm {
    let (from, to) = if answers { (answering, asks) } else { (asks, answering) };
    let link = placeless(LinkTerm { from: vec![from], to: vec![to], one_way: true });
    MessageTerm { controller: false, apis: apis.to_vec(), answers, link }
}

impl Chain<'_> {
    fn leader(&self) -> NodeTerm {
        NodeTerm::Leader(self.topic.clone(), self.partition)
    }

    fn follower(&self) -> NodeTerm {
        NodeTerm::Follower(self.topic.clone(), self.partition)
    }

    fn pick<T: Clone>(&mut self, list: &[T]) -> T {
        self.dice.pick(list).clone()
    }

    fn push(&mut self, on: Option<Trigger>, fault: DrawnFault) {
        self.steps.push(Step { after: self.now, on, fault });
    }

    /// Lets some time pass before the next step.
    fn pass(&mut self, from: u64, to: u64) {
        self.now += self.dice.log(from, to) / MS * MS;
    }

    /// One of these events, of the chain's partition if it is about one.
    fn on(&mut self, events: &[ReachKind]) -> Trigger {
        let kind = self.pick(events);
        let is_own = kind.has_scope() && kind != ReachKind::Compacted;
        let (topic, partition) = is_own.then(|| (self.topic.clone(), self.partition)).unzip();
        let event = placeless(TriggerEvent::Reached(EventTerm { kind, topic, partition }));
        Trigger { event, delay: delay(self.dice), skip: u32::from(self.dice.one_in(5)), times: 1, wait: Some(WAIT) }
    }

    /// One or two of these hosts are struck, each after one of these events.
    fn follow(&mut self, events: &[ReachKind], hosts: &[NodeTerm]) {
        for _ in 0..self.dice.even(1, 2) {
            let (on, host) = (self.on(events), self.pick(hosts));
            self.strike(host, Some(on));
        }
    }

    /// These messages are late for a while.
    fn hold(&mut self, of: MessageTerm, on: Option<Trigger>) {
        let (by, lasts) = (self.dice.log(200 * MS, 5 * S), self.dice.log(500 * MS, 4 * S));
        self.push(on, lasting(NetworkAction::LateMessage { of, nth: None, by }, lasts));
    }

    /// A leader has records that one follower, or all, get late.
    fn hold_records(&mut self, leader: &NodeTerm, on: Option<Trigger>) {
        let behind = if self.dice.one_in(3) { self.follower() } else { NodeTerm::Except(Box::new(leader.clone())) };
        let of = messages(&[ApiKey::Fetch], !self.dice.one_in(4), behind, leader.clone());
        self.hold(of, on);
    }

    /// A broker hears late what the controller has decided.
    fn hold_metadata(&mut self, broker: NodeTerm) {
        self.hold(
            MessageTerm { controller: true, ..messages(&[ApiKey::Fetch], true, broker, NodeTerm::Controller) },
            None,
        );
    }

    /// A node is away for longer than a session.
    fn remove(&mut self, host: NodeTerm) {
        let time = self.dice.log(1_500 * MS, 4 * S);
        self.take_away(host, None, time);
    }

    /// A node is away for a moment or for longer.
    fn strike(&mut self, host: NodeTerm, on: Option<Trigger>) {
        let time = self.dice.log(100 * MS, 4 * S);
        self.take_away(host, on, time);
    }

    fn take_away(&mut self, host: NodeTerm, on: Option<Trigger>, time: u64) {
        let host = placeless(host);
        let fault = match self.dice.below(10) {
            0..=2 => returning(ProcessAction::Kill(vec![host]), time),
            3 | 4 => returning(ProcessAction::Stop(vec![host]), time),
            5 | 6 => returning(self.power_off(host.value), time),
            7 => lasting(ProcessAction::Pause(vec![host]), time),
            _ => lasting(NetworkAction::Isolate(host), time),
        };
        self.push(on, fault);
    }

    fn power_off(&mut self, host: NodeTerm) -> ProcessAction {
        let (lose, torn_write) = self.pick(&[(Lose::Unsynced, None), (Lose::Mix, None), (Lose::Mix, Some(512))]);
        ProcessAction::PowerOff { hosts: vec![placeless(host)], lose, torn_write }
    }

    /// A node ends at one of the effects whose names begin with `part`.
    fn crash_at(&mut self, host: NodeTerm, part: &str) {
        let rows: Vec<u64> =
            (0..).zip(EFFECTS).filter(|(_, effect)| effect.name.starts_with(part)).map(|(row, _)| row).collect();
        let (effect, side) = (EffectPoint::of_row(self.pick(&rows)), self.pick(&[Side::Before, Side::After]));
        let action =
            ProcessAction::CrashAt { hosts: vec![placeless(host)], effect, side, nth: self.pick(&[1, 1, 2, 3, 5]) }
                .into();
        let restart_after = Some(self.dice.log(100 * MS, 3 * S));
        self.push(None, DrawnFault { action, lasts: Some(WAIT / 2), restart_after });
    }

    /// A member of a group leaves, dies or falls silent.
    fn lose_member(&mut self, member: NodeTerm, on: Option<Trigger>) {
        // Every third time for longer than its session.
        let (from, to) = self.pick(&[(20 * MS, S), (200 * MS, 3 * S), (3_500 * MS, 6 * S)]);
        let (member, time) = (placeless(member), self.dice.log(from, to));
        let fault = match self.dice.below(7) {
            0 | 1 => lasting(ClientAction::Rest(vec![member]), time),
            2 | 3 => returning(ProcessAction::Kill(vec![member]), time),
            4 | 5 => lasting(ProcessAction::Pause(vec![member]), time),
            _ => lasting(NetworkAction::Isolate(member), time),
        };
        self.push(on, fault);
    }
}
