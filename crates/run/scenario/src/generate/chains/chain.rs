//! A chain that is being drawn, and the steps that the kinds of chains are made of.

use protocol::ApiKey;
use runtime::effect::EFFECTS;
use runtime::{EffectPoint, Side};
use world::Lose;

use crate::fault::{Action, ClientAction, FaultKind, MessageTerm, NetworkAction, ProcessAction, Trigger, TriggerEvent};
use crate::generate::dice::Dice;
use crate::generate::drawn::{DrawnFault, MS, S, lasting, returning};
use crate::generate::events::delay;
use crate::generate::messages::between;
use crate::generate::targets::{DrawnPartition, Targets, placeless};
use crate::syntax::reach::{EventTerm, ReachKind};
use crate::syntax::term::{self, NodeTerm};

/// How long a fault waits for its event.
pub const WAIT: u64 = 7 * S;

/// One fault of a chain.
pub struct Step {
    /// Its time from the beginning of the chain, in ns.
    pub after: u64,
    /// `struck` without a label means the last step before this one that strikes messages and follows no event.
    pub on: Option<Trigger>,
    pub fault: DrawnFault,
}

/// A chain that is being drawn.
pub struct Chain<'a> {
    pub targets: &'a Targets,
    pub dice: &'a mut Dice,
    /// The partition that the chain is about, if it is about one.
    pub topic: String,
    pub partition: i32,
    now: u64,
    pub steps: Vec<Step>,
    /// For how many ns nothing else is drawn, so that the chain gets to its end.
    pub quiet: u64,
}

/// The requests of one host to another, or their responses.
pub fn messages(apis: &[ApiKey], answers: bool, requester: NodeTerm, responder: NodeTerm) -> MessageTerm {
    between(apis, answers, vec![requester], vec![responder])
}

impl<'a> Chain<'a> {
    /// A chain without steps. `None` if the scenario has no partition.
    pub fn new(targets: &'a Targets, dice: &'a mut Dice) -> Option<Self> {
        let DrawnPartition { topic, index: partition, .. } = targets.partition(dice)?;
        Some(Self { targets, dice, topic, partition, now: 0, steps: Vec::new(), quiet: 0 })
    }

    /// The next of these messages is late by this time. [`Self::struck`] follows it.
    pub fn delay_next(&mut self, of: MessageTerm, by: u64) {
        self.push(None, lasting(NetworkAction::LateMessage { of, nth: Some(1), by }, WAIT / 3 / MS * MS));
    }

    /// So long after the last fault of messages has struck.
    pub fn struck(&self, delay: u64) -> Trigger {
        let event = placeless(TriggerEvent::Struck(String::new()));
        Trigger { event, delay, skip: 0, times: 1, wait: Some(WAIT / 3 / MS * MS) }
    }

    pub fn leader(&self) -> NodeTerm {
        NodeTerm::Leader(self.topic.clone(), self.partition)
    }

    pub fn follower(&self) -> NodeTerm {
        NodeTerm::Follower(self.topic.clone(), self.partition)
    }

    /// The directory of the chain's partition.
    pub fn dir(&self) -> String {
        format!("{}-{}", self.topic, self.partition)
    }

    pub fn pick<T: Clone>(&mut self, list: &[T]) -> T {
        self.dice.pick(list).clone()
    }

    pub fn push(&mut self, on: Option<Trigger>, fault: DrawnFault) {
        self.steps.push(Step { after: self.now, on, fault });
    }

    /// Lets some time pass before the next step.
    pub fn pass(&mut self, from: u64, to: u64) {
        self.now += self.dice.log(from, to) / MS * MS;
    }

    /// One of these events, of the chain's partition if it is about one.
    pub fn on(&mut self, events: &[ReachKind]) -> Trigger {
        let kind = self.pick(events);
        let is_own = kind.has_scope() && kind != ReachKind::Compacted;
        let (topic, partition) = is_own.then(|| (self.topic.clone(), self.partition)).unzip();
        let event = placeless(TriggerEvent::Reached(EventTerm { kind, topic, partition }));
        Trigger { event, delay: delay(self.dice), skip: u32::from(self.dice.one_in(5)), times: 1, wait: Some(WAIT) }
    }

    /// One or two of these hosts are struck, each after one of these events.
    pub fn follow(&mut self, events: &[ReachKind], hosts: &[NodeTerm]) {
        for _ in 0..self.dice.even(1, 2) {
            let on = self.on(events);
            let host = self.pick(hosts);
            self.strike(host, Some(on));
        }
    }

    /// These messages are late for a while.
    pub fn hold(&mut self, of: MessageTerm, on: Option<Trigger>) {
        let by = self.dice.log(200 * MS, 5 * S);
        let lasts = self.dice.log(500 * MS, 4 * S);
        self.push(on, lasting(NetworkAction::LateMessage { of, nth: None, by }, lasts));
    }

    /// For some seconds these messages are late, but not so late that their senders give up.
    pub fn slow_messages(&mut self, of: MessageTerm) {
        let by = self.dice.log(100 * MS, 500 * MS);
        self.push(None, lasting(NetworkAction::LateMessage { of, nth: None, by }, 5 * S));
    }

    /// A leader has records that one follower, or all, get late.
    pub fn hold_records(&mut self, leader: &NodeTerm, on: Option<Trigger>) {
        let behind = if self.dice.one_in(3) { self.follower() } else { NodeTerm::Except(Box::new(leader.clone())) };
        let of = messages(&[ApiKey::Fetch], !self.dice.one_in(4), behind, leader.clone());
        self.hold(of, on);
    }

    /// A broker hears late what the controller has decided.
    pub fn hold_metadata(&mut self, broker: NodeTerm) {
        self.hold(
            MessageTerm { controller: true, ..messages(&[ApiKey::Fetch], true, broker, NodeTerm::Controller) },
            None,
        );
    }

    /// A node is away for longer than a session.
    pub fn remove(&mut self, host: NodeTerm) {
        let time = self.dice.log(1_500 * MS, 4 * S);
        self.take_away(host, None, time);
    }

    /// A node is away for a moment or for longer.
    pub fn strike(&mut self, host: NodeTerm, on: Option<Trigger>) {
        let time = self.dice.log(100 * MS, 4 * S);
        self.take_away(host, on, time);
    }

    pub fn take_away(&mut self, host: NodeTerm, on: Option<Trigger>, time: u64) {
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

    /// A process ends and is started again at once.
    pub fn bounce(&mut self, host: NodeTerm, on: Option<Trigger>) {
        let is_node = !matches!(&host, NodeTerm::Host(name) if !term::is_host(name));
        let end = if is_node && self.dice.one_in(2) { ProcessAction::Stop } else { ProcessAction::Kill };
        let back = self.dice.log(20 * MS, 500 * MS);
        self.push(on, returning(end(vec![placeless(host)]), back));
    }

    /// An administrator does this to the chain's topic.
    pub fn administer(&mut self, word: FaultKind) -> Option<()> {
        let mut fault = word.draw(self.targets, self.dice)?;
        if let Action::Topic(action) = &mut fault.action {
            action.topic.value.clone_from(&self.topic);
        }
        self.push(None, fault);
        Some(())
    }

    pub fn power_off(&mut self, host: NodeTerm) -> ProcessAction {
        let (lose, torn_write) = self.pick(&[(Lose::Unsynced, None), (Lose::Mix, None), (Lose::Mix, Some(512))]);
        ProcessAction::PowerOff { hosts: vec![placeless(host)], lose, torn_write }
    }

    /// A node ends at one of the effects whose names begin with `part`.
    pub fn crash_at(&mut self, host: NodeTerm, part: &str) {
        let rows: Vec<u64> =
            (0..).zip(EFFECTS).filter(|(_, effect)| effect.name.starts_with(part)).map(|(row, _)| row).collect();
        let effect = EffectPoint::of_row(self.pick(&rows));
        let side = self.pick(&[Side::Before, Side::After]);
        let action =
            ProcessAction::CrashAt { hosts: vec![placeless(host)], effect, side, nth: self.pick(&[1, 1, 2, 3, 5]) };
        let restart_after = Some(self.dice.log(100 * MS, 3 * S));
        self.push(None, DrawnFault { restart_after, ..lasting(action, WAIT / 2) });
    }

    /// A member of a group leaves, dies or falls silent.
    pub fn lose_member(&mut self, member: NodeTerm, on: Option<Trigger>) {
        // Every third time for longer than its session.
        let (from, to) = self.pick(&[(20 * MS, S), (200 * MS, 3 * S), (3_500 * MS, 6 * S)]);
        let member = placeless(member);
        let time = self.dice.log(from, to);
        let fault = match self.dice.below(7) {
            0 | 1 => lasting(ClientAction::Rest(vec![member]), time),
            2 | 3 => returning(ProcessAction::Kill(vec![member]), time),
            4 | 5 => lasting(ProcessAction::Pause(vec![member]), time),
            _ => lasting(NetworkAction::Isolate(member), time),
        };
        self.push(on, fault);
    }
}
