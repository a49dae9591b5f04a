//! Faults and held messages that wait for an event, and the events that have come.

use std::sync::Arc;
use std::time::Duration;

use cluster_checks::event::Stamped;
use history::hosts::host_of;
use protocol::run_time::Time;
use protocol::{NodeId, TopicPartition};
use runtime::Fact;
use runtime::observation::{Observation, QuorumRole};
use scenario::reach::is_about;
use scenario::{ReachKind, Trigger, TriggerEvent};
use scenario_runner::Cue;
use tokio::sync::Notify;

use crate::holds::Holds;

/// A fault that waits.
struct PendingFault {
    /// The index of its line.
    line: usize,
    trigger: Trigger,
    since: Time,
    /// How many events have come.
    seen: u32,
    /// The row of its probe, and how often that was reached so far.
    probe: Option<(usize, u64)>,
}

#[derive(Default)]
pub struct Triggers {
    waiting: Vec<PendingFault>,
    come: Vec<Cue>,
    pub holds: Holds,
    /// Notified when an event has come.
    wake: Arc<Notify>,
}

impl Triggers {
    /// Notified when [`Self::take`] or [`Holds::take_due`] has something to return.
    pub fn wake(&self) -> Arc<Notify> {
        Arc::clone(&self.wake)
    }

    /// The fault of this line waits from now on.
    pub fn wait(&mut self, line: usize, trigger: &Trigger, now_ns: u64) {
        let probe = match &trigger.event.value {
            TriggerEvent::Reached(event) => match event.kind {
                ReachKind::Probe(name) => {
                    Some(probe::index_of(name)).map(|row| (row, probe::probes::times_of_row(row)))
                }
                _ => None,
            },
            TriggerEvent::Struck(_) => None,
        };
        self.waiting.push(PendingFault { line, trigger: trigger.clone(), since: Time(now_ns), seen: 0, probe });
    }

    /// Something happened on this node, with its partition if it has one.
    pub fn hit(&mut self, kind: ReachKind, partition: Option<&TopicPartition>, node: NodeId, at: Time) {
        let is = |waiting: &mut PendingFault| match &waiting.trigger.event.value {
            TriggerEvent::Reached(event) => {
                event.kind == kind && is_about(event.topic.as_deref(), event.partition, partition)
            }
            TriggerEvent::Struck(_) => false,
        };
        self.come(at, (!node.is_none()).then(|| host_of(node)), is);
        self.holds.hit(kind, partition, at);
        self.wake_for_holds();
    }

    /// Shows an event to the held messages.
    pub fn observe(&mut self, event: &Stamped) {
        self.holds.observe(event);
        self.wake_for_holds();
    }

    /// The same for a fact.
    pub fn observe_fact(&mut self, fact: &Fact, at: Time) {
        self.holds.observe_fact(fact, at);
        self.wake_for_holds();
    }

    fn wake_for_holds(&self) {
        if self.holds.has_due() {
            self.wake.notify_one();
        }
    }

    /// The fault with this label has struck a message.
    pub(crate) fn observe_injection(&mut self, label: &str, at: Time) {
        self.come(at, None, |waiting| waiting.trigger.event.value == TriggerEvent::Struck(label.to_owned()));
    }

    /// Looks which probes were reached since the last call.
    pub(crate) fn examine_probes(&mut self, at: Time) {
        if self.waiting.iter().all(|waiting| waiting.probe.is_none()) {
            return;
        }
        self.come(at, None, |waiting| {
            let Some((row, known)) = &mut waiting.probe else { return false };
            let now = probe::probes::times_of_row(*row);
            std::mem::replace(known, now) < now
        });
    }

    fn come(&mut self, at: Time, there: Option<String>, mut is: impl FnMut(&mut PendingFault) -> bool) {
        for waiting in &mut self.waiting {
            let Trigger { skip, times, wait, .. } = waiting.trigger;
            let is_over = wait.is_some_and(|wait| at > waiting.since + Duration::from_nanos(wait));
            if is_over || waiting.seen >= skip + times || !is(waiting) {
                continue;
            }
            waiting.seen += 1;
            if let Some(before) = waiting.seen.checked_sub(skip + 1) {
                self.come.push(Cue { line: waiting.line, before, at, there: there.clone() });
                self.wake.notify_one();
            }
        }
    }

    /// The events that have come since the last call.
    pub fn take(&mut self) -> Vec<Cue> {
        std::mem::take(&mut self.come)
    }

    /// The faults of these lines wait no longer. Returns those that have followed no event.
    pub fn forget(&mut self, is_meant: impl Fn(usize) -> bool) -> Vec<usize> {
        self.come.retain(|cue| !is_meant(cue.line));
        let (over, waiting) = std::mem::take(&mut self.waiting).into_iter().partition(|waiting| is_meant(waiting.line));
        self.waiting = waiting;
        let over: Vec<PendingFault> = over;
        over.iter().filter(|waiting| waiting.seen <= waiting.trigger.skip).map(|waiting| waiting.line).collect()
    }
}

/// An event that `reach` and `on` can name.
pub struct NamedEvent<'a> {
    pub kind: ReachKind,
    pub partition: Option<&'a TopicPartition>,
    pub node: NodeId,
}

/// The event that an observation is by itself. The other events are differences between two observations.
pub(crate) fn event_of(event: &Stamped) -> Option<NamedEvent<'_>> {
    let here = |kind| Some(NamedEvent { kind, partition: None, node: event.node });
    match &event.what {
        Observation::Isr { partition, committed, maximal, .. } => {
            let joining = maximal.iter().find(|node| !committed.contains(node))?;
            Some(NamedEvent { kind: ReachKind::IsrJoining, partition: Some(partition), node: *joining })
        }
        Observation::LogCleaned { partition, .. } => {
            Some(NamedEvent { kind: ReachKind::Compacted, partition: Some(partition), node: event.node })
        }
        Observation::ProcessStarted if !event.node.is_none() => here(ReachKind::Started),
        Observation::QuorumState { role: QuorumRole::Candidate, .. } => here(ReachKind::ElectionBegan),
        Observation::QuorumState { role: QuorumRole::Unattached, voted, .. }
            if !voted.is_none() && *voted != event.node =>
        {
            here(ReachKind::Voted)
        }
        Observation::GroupState { state, .. } if state.is_rebalancing() => here(ReachKind::Rebalancing),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use protocol::run_time::MILLISECOND as MS;
    use scenario::{EventTerm, Spanned};

    use super::*;

    fn trigger(skip: u32, times: u32, wait: Option<u64>) -> Trigger {
        let event = EventTerm { kind: ReachKind::Truncated, topic: Some("orders".to_owned()), partition: Some(0) };
        let event = Spanned::new(TriggerEvent::Reached(event), 0..0);
        Trigger { event, delay: 0, skip, times, wait }
    }

    fn cue(line: usize, before: u32, at_ms: u64) -> Cue {
        Cue { line, before, at: Time(at_ms * MS), there: Some("b2".to_owned()) }
    }

    /// Replicas of orders/0 truncate their logs every 10 ms, and of another partition between. Returns the cues.
    fn follow(triggers: &mut Triggers) -> Vec<Cue> {
        for number in 1..=5 {
            let partition = |index| TopicPartition::new("orders", index);
            triggers.hit(ReachKind::Truncated, Some(&partition(0)), NodeId(2), Time(number * 10 * MS));
            triggers.hit(ReachKind::Truncated, Some(&partition(1)), NodeId(2), Time(number * 10 * MS + 1));
            triggers.hit(ReachKind::IsrShrunk, Some(&partition(0)), NodeId(2), Time(number * 10 * MS + 2));
        }
        triggers.take()
    }

    #[test]
    fn a_fault_follows_so_many_events_as_it_says() {
        let mut triggers = Triggers::default();
        triggers.wait(7, &trigger(1, 2, None), 0);
        triggers.wait(8, &trigger(0, 9, Some(15 * MS)), 10 * MS);
        triggers.wait(9, &trigger(5, 1, None), 0);
        assert_eq!(follow(&mut triggers), [cue(8, 0, 10), cue(7, 0, 20), cue(8, 1, 20), cue(7, 1, 30)]);
        assert_eq!(triggers.forget(|_| true), [9], "only this one has waited in vain");
        assert_eq!(follow(&mut triggers), []);
    }

    #[test]
    fn a_struck_message_is_known_by_the_label_of_its_fault() {
        let mut triggers = Triggers::default();
        let event = Spanned::new(TriggerEvent::Struck("late".to_owned()), 0..0);
        triggers.wait(3, &Trigger { event, ..trigger(0, 1, None) }, 0);
        triggers.observe_injection("other", Time(1));
        assert_eq!(triggers.take(), []);
        triggers.observe_injection("late", Time(2));
        assert_eq!(triggers.take(), [Cue { line: 3, before: 0, at: Time(2), there: None }]);
    }
}
