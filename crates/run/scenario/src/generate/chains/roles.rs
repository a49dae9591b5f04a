//! Chains around a role, which is that of a leader, a coordinator or the controller: it moves twice, or the clock of
//! its node is wrong.

use protocol::ApiKey;
use protocol::topics::OFFSETS_TOPIC;

use super::chain::{Chain, WAIT};
use crate::fault::{ClockAction, DiskAction, FaultKind, NetworkAction, ProcessAction, Slower, Trigger, TriggerEvent};
use crate::generate::drawn::{MS, S, at_once, elect, lasting, returning};
use crate::generate::events::delay;
use crate::generate::messages::between;
use crate::generate::targets::placeless;
use crate::syntax::reach::{EventTerm, ReachKind};
use crate::syntax::term::NodeTerm;

/// The topic whose leader has a role, with the partition if that is known. `None` for the controller.
fn log_of(role: &NodeTerm) -> Option<(&str, Option<i32>)> {
    match role {
        NodeTerm::Leader(topic, partition) => Some((topic, Some(*partition))),
        NodeTerm::Coordinator(_) => Some((OFFSETS_TOPIC, None)),
        _ => None,
    }
}

/// So long after this has happened to the log of a role; for the controller, after another one is active.
fn after(kind: ReachKind, role: &NodeTerm, delay: u64) -> Trigger {
    let event = match log_of(role) {
        Some((topic, partition)) => EventTerm { kind, topic: Some(topic.to_owned()), partition },
        None => EventTerm { kind: ReachKind::ControllerChanged, topic: None, partition: None },
    };
    Trigger { event: placeless(TriggerEvent::Reached(event)), delay, skip: 0, times: 1, wait: Some(2 * WAIT) }
}

impl Chain<'_> {
    /// A node loses its role. Mostly its process lives on, with its connections and with what it knew.
    pub fn depose(&mut self, role: &NodeTerm, on: Option<Trigger>) {
        self.quiet += S;
        let host = role.clone();
        let time = if log_of(role).is_some() { self.dice.log(2_100 * MS, 3 * S) } else { self.dice.log(S, 2 * S) };
        let fault = match self.dice.below(6) {
            0 | 1 if log_of(role).is_some() => {
                let of = between(&[ApiKey::BrokerHeartbeat], false, vec![host], self.targets.all_voters());
                lasting(NetworkAction::LostMessage { of, nth: None }, time)
            }
            0 | 2 => lasting(ProcessAction::Pause(vec![placeless(host)]), time),
            1 | 3 | 4 => lasting(NetworkAction::Isolate(placeless(host)), time),
            _ => return self.take_away(host, on, time),
        };
        self.push(on, fault);
    }

    /// The successor of a node gives the role up as soon as that node can have it again.
    pub fn give_back(&mut self, role: &NodeTerm) {
        self.quiet += 2 * S;
        let is_own = log_of(role).is_some_and(|(topic, _)| topic == self.topic);
        let delay = if log_of(role).is_some() { delay(self.dice) } else { self.dice.log(S, 2 * S) };
        let fault = if is_own && self.dice.one_in(2) {
            elect(self.topic.clone(), false)
        } else {
            returning(ProcessAction::Stop(vec![placeless(role.clone())]), self.dice.log(500 * MS, 2 * S))
        };
        self.push(Some(after(ReachKind::IsrExpanded, role, delay)), fault);
    }

    /// The clock of a host is wrong by about as much as timeouts and lifetimes take, or by more.
    fn mislead(&mut self, host: NodeTerm, on: Option<Trigger>) {
        let hosts = vec![placeless(host)];
        let lasts = self.dice.log(2 * S, 15 * S);
        let fault = match self.dice.below(5) {
            // Several jumps must not add up to the hour after which a broker refuses timestamps.
            0 => at_once(ClockAction::Jump { hosts, by: self.dice.either_way(500 * MS, 120 * S) }),
            1 | 2 => lasting(ClockAction::Offset { hosts, by: self.dice.either_way(500 * MS, 24 * 3_600 * S) }, lasts),
            3 => lasting(ClockAction::Drift { hosts, ppm: self.dice.either_way(20_000, 200_000) }, lasts),
            _ => lasting(ClockAction::Freeze(hosts), lasts),
        };
        self.push(on, fault);
    }

    /// The successor in a role is struck while it takes over, gives the role back, or has a wrong clock.
    fn trouble_successor(&mut self, role: &NodeTerm) {
        let delay = delay(self.dice);
        let on = Some(after(ReachKind::LeaderChanged, role, delay));
        match self.dice.below(6) {
            0 | 1 => self.strike(NodeTerm::There, on),
            2 => self.depose(role, on),
            3 | 4 => self.give_back(role),
            _ => self.mislead(NodeTerm::There, on),
        }
    }
}

/// A coordinator is replaced in the middle of its work, and its successor is in trouble too.
pub fn coordinator_failover(chain: &mut Chain<'_>) -> Option<()> {
    let role = chain.targets.coordinator(chain.dice)?;
    let on = if chain.dice.one_in(4) {
        None
    } else if role.group().is_some() {
        let member = NodeTerm::Host(chain.targets.group(chain.dice).map(|(_, members)| chain.pick(members))?);
        chain.lose_member(member, None);
        Some(chain.on(&[ReachKind::Rebalancing]))
    } else {
        // A transaction is prepared, and its markers are on their way.
        let of =
            between(&[ApiKey::WriteTxnMarkers], chain.dice.one_in(3), vec![role.clone()], chain.targets.all_brokers());
        let by = chain.dice.log(100 * MS, 5 * S);
        chain.delay_next(of, by);
        Some(chain.struck(0))
    };
    if chain.dice.one_in(2) {
        chain.depose(&role, on);
    } else {
        chain.strike(role.clone(), on);
    }
    if chain.dice.one_in(2) {
        // The successor takes long to load the log, or fails to read it.
        let read = Some(Slower::Takes(chain.dice.log(20 * MS, S)));
        let host = placeless(NodeTerm::There);
        let slow = if chain.dice.one_in(3) {
            DiskAction::ReadError(host, world::Which::Nth(1))
        } else {
            DiskAction::Slow { host, read, write: None, fsync: None }
        };
        let files = format!("{}-*/*", log_of(&role)?.0);
        chain.push(Some(after(ReachKind::LeaderChanged, &role, 0)), lasting(slow, 3 * S).of_files(Some(&files)));
    }
    chain.trouble_successor(&role);
    Some(())
}

/// The controller is replaced in the middle of a change that takes several steps, and its successor is in trouble too.
pub fn controller_failover(chain: &mut Chain<'_>) -> Option<()> {
    use FaultKind::{AddPartitions, DeleteTopic, Reassign, RecreateTopic};
    let on = match chain.dice.below(5) {
        0 => Some(chain.on(&["quorum_snapshot_written", "quorum_log_trimmed"].map(ReachKind::Probe))),
        1 | 2 => {
            let back = chain.dice.log(500 * MS, 3 * S);
            chain.push(None, returning(ProcessAction::Stop(vec![placeless(chain.leader())]), back));
            Some(chain.on(&[ReachKind::Probe("controlled_shutdown")]))
        }
        _ => {
            let word = chain.pick(&[Reassign, Reassign, Reassign, DeleteTopic, RecreateTopic, AddPartitions]);
            if word == Reassign && chain.dice.one_in(2) {
                chain.hold_records(&chain.leader(), None);
            }
            chain.administer(word)?;
            chain.pass(MS, 500 * MS);
            None
        }
    };
    if on.is_none() && chain.dice.one_in(3) {
        chain.crash_at(NodeTerm::Controller, "controller.");
    } else {
        chain.strike(NodeTerm::Controller, on);
    }
    chain.trouble_successor(&NodeTerm::Controller);
    Some(())
}

/// A node writes times of a wrong clock and decides by them. Then a client falls silent, or a successor reads them.
pub fn wrong_clock(chain: &mut Chain<'_>) -> Option<()> {
    let other = chain.pick(&[chain.leader(), NodeTerm::Controller]);
    let role = match chain.targets.coordinator(chain.dice) {
        Some(coordinator) if !chain.dice.one_in(3) => coordinator,
        _ => other,
    };
    chain.mislead(role.clone(), None);
    chain.pass(100 * MS, 2 * S);
    if let Some(member) = chain.targets.member(chain.dice)
        && chain.dice.one_in(2)
    {
        chain.lose_member(member, None);
    }
    if chain.dice.one_in(2) {
        chain.pass(20 * MS, S);
        chain.depose(&role, None);
    }
    Some(())
}
