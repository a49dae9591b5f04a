//! An index of a run's events, their causes, expired timers and faults.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use cluster_checks::event::Stamped;
use collections::{SortedMap, StableSort};
use history::LoadInfo;
use history::hosts::original_of;
use instrument::TimerKind;
use protocol::run_time::Time;
use protocol::{ApiKey, NodeId};
use report::measure::FaultSpan;
use runtime::Observation;
use runtime::cause::Cause;
use runtime::observation::ProcessEnd;
use world::causes::{CausedEvent, Causes, CoreTime, EndedTimer, FaultEffect, Harm, Occurrence, Way};
use world::{FaultId, HostId};

use crate::played::RecordedRun;
use crate::waits::reason::Reason;

/// Two instants that differ by at most this much count as equal. Converting from a host's drifting clock rounds them.
pub(crate) const CLOCK_ROUNDING: Duration = Duration::from_micros(1);
/// A fault drops a TCP segment when it is sent, but the loss takes effect when the segment should have arrived. This
/// is the longest time between the two that is considered.
const MAX_LOSS_DELAY: Duration = Duration::from_secs(1);

/// Whether the recorded causes cover this whole time range.
pub(crate) fn are_causes_kept(causes: &Causes, time: &Range<Time>) -> bool {
    match causes.events.as_slice() {
        [first, .., last] => first.at <= time.start && time.end <= last.at,
        _ => false,
    }
}

/// A finished run, indexed for following chains of causes.
pub struct CauseIndex<'a> {
    pub recorded: &'a RecordedRun,
    pub causes: &'a Causes,
    /// The expired timers, sorted by the event in which they expired. Within one event, the timer that explains most
    /// comes last.
    timers: Vec<&'a EndedTimer>,
    /// The periods in which each host's tasks used or waited for a CPU core, sorted by their end.
    core_times: SortedMap<HostId, Vec<&'a CoreTime>>,
}

impl<'a> CauseIndex<'a> {
    pub fn of(recorded: &'a RecordedRun) -> Self {
        let causes = &recorded.waits.causes;
        let mut timers: Vec<&EndedTimer> = causes.timers.iter().collect();
        timers.stable_sort_by_key(|ended| (ended.event, ended.timer.kind, std::cmp::Reverse(ended.began)));
        let mut core_times: SortedMap<HostId, Vec<&CoreTime>> = SortedMap::new();
        for time in &causes.core_times {
            core_times.entry(time.host).or_default().push(time);
        }
        for times in core_times.values_mut() {
            times.stable_sort_by_key(|time| time.until);
        }
        Self { recorded, causes, timers, core_times }
    }

    pub fn event(&self, id: Cause) -> Option<&'a CausedEvent> {
        let events = &self.causes.events;
        events.binary_search_by_key(&id, |event| event.id).ok().map(|index| &events[index])
    }

    /// The timer that expired in an event. If several did, this is the one that explains most.
    pub(crate) fn expired_timer(&self, event: Cause) -> Option<&'a EndedTimer> {
        let end = self.timers.partition_point(|ended| ended.event <= event);
        self.timers[..end].last().copied().filter(|ended| ended.event == event)
    }

    /// The periodic timer for the same node that expired in the same event as the failure detection `silence`. It
    /// exists if the decision had to wait for the node's next request after the timeout was over.
    pub(crate) fn periodic_timer_expired_with(&self, silence: &EndedTimer) -> Option<&'a EndedTimer> {
        let first = self.timers.partition_point(|ended| ended.event < silence.event);
        let mut same = self.timers[first..].iter().take_while(|ended| ended.event == silence.event);
        same.find(|it| it.timer.kind == TimerKind::Repeat && it.node.is_some() && it.node == silence.node).copied()
    }

    /// The events from `from` to `to`, both included, the last one first.
    pub(crate) fn events_backwards(&self, from: Time, to: Time) -> impl Iterator<Item = &'a CausedEvent> + use<'a> {
        let events = &self.causes.events;
        let events = &events[..events.partition_point(|event| event.at <= to)];
        events.iter().rev().take_while(move |event| event.at >= from)
    }

    /// The event that a host was handling at an instant. If there were several at that instant, a timeout is preferred.
    pub(crate) fn event_handled_at(&self, host: HostId, at: Time) -> Option<&'a CausedEvent> {
        let polls = &self.causes.late_polls;
        let polls = polls[..polls.partition_point(|poll| poll.at <= at + CLOCK_ROUNDING)].iter().rev();
        if let Some(poll) = polls.take_while(|poll| poll.at + CLOCK_ROUNDING >= at).find(|poll| poll.host == host) {
            return self.event(poll.cause);
        }

        let last =
            self.events_backwards(Time::ZERO, at + CLOCK_ROUNDING).find(|event| event.receiver() == Some(host))?;
        for event in self.events_backwards(last.at, last.at) {
            if self
                .expired_timer(event.id)
                .is_some_and(|ended| ended.host == host && ended.timer.kind >= TimerKind::Timeout)
            {
                return Some(event);
            }
        }
        Some(last)
    }

    /// Finds the event that produced the metadata record for which a controller's append linger `ended` mattered.
    ///
    /// A controller batches records for `controller.quorum.append.linger.ms`, so the event that started the timer may
    /// be unrelated. The relevant event is the expiry of a broker session, if there was one. Otherwise, if a periodic
    /// record started the timer, it is a broker's request. Returns `None` in all other cases, and for other timers.
    pub(crate) fn find_lingering_decision(&self, ended: &EndedTimer, until: Time) -> Option<&'a CausedEvent> {
        if ended.timer.property != Some("controller.quorum.append.linger.ms") {
            return None;
        }

        let first = self.event_handled_at(ended.host, ended.began).and_then(|event| self.expired_timer(event.id));
        let is_periodic = first.is_some_and(|it| it.timer.kind == TimerKind::Repeat);
        let mut change = None;
        let mut heartbeat = None;
        // A record that arrives while the previous batch is being written waits for that batch, so the search begins
        // one more timer length earlier.
        for event in self
            .events_backwards(ended.began - (until - ended.began), until)
            .filter(|event| event.receiver() == Some(ended.host))
        {
            match event.what {
                _ if self.expired_timer(event.id).is_some_and(|it| it.node.is_some()) => return Some(event),
                Occurrence::Segment { api: Some(ApiKey::AlterPartition | ApiKey::BrokerRegistration), .. } => {
                    change = Some(event);
                }
                Occurrence::Segment { api: Some(ApiKey::BrokerHeartbeat), .. } => heartbeat = Some(event),
                _ => {}
            }
        }
        if is_periodic { change.or(heartbeat) } else { None }
    }

    /// The effects of faults from `from` to `to`, both included.
    pub(crate) fn fault_effects(&self, from: Time, to: Time) -> &'a [FaultEffect] {
        let effects = &self.causes.effects;
        let effects = &effects[..effects.partition_point(|effect| effect.at <= to)];
        &effects[effects.partition_point(|effect| effect.at < from)..]
    }

    /// The rare events after `from`, up to `to`.
    pub fn milestones(&self, from: Time, to: Time) -> &'a [Stamped] {
        let events = &self.recorded.evidence.milestones;
        let events = &events[..events.partition_point(|event| event.at_ns <= to.0)];
        &events[events.partition_point(|event| event.at_ns <= from.0)..]
    }

    /// How long the tasks of a host used or waited for CPU cores within a time range. The times of concurrent tasks are
    /// added up, and counting stops once the sum reaches the length of the range.
    pub fn cpu_time(&self, host: HostId, time: Range<Time>) -> Duration {
        let Some(all) = self.core_times.get(&host) else { return Duration::ZERO };
        let mut sum = Duration::ZERO;
        for it in &all[all.partition_point(|it| it.until <= time.start)..] {
            if sum >= time.end - time.start || it.until > time.end + (time.end - time.start) {
                break;
            }
            sum += it.until.min(time.end).since(it.from.max(time.start));
        }
        sum
    }

    /// When the CPU work that a task of `host` began exactly at `from` ended. Returns `None` for short work, which is
    /// not recorded. `until` bounds the search.
    pub(crate) fn end_of_cpu_work(&self, host: HostId, from: Time, until: Time) -> Option<Time> {
        let all = self.core_times.get(&host)?;
        let mut later = all[all.partition_point(|it| it.until <= from)..].iter();
        let longest = until + (until - from);
        later.find(|it| it.from == from || it.until > longest).filter(|it| it.from == from).map(|it| it.until)
    }

    pub fn host_name(&self, host: HostId) -> Arc<str> {
        self.recorded.evidence.hosts.get(&host.0).map_or_else(|| Arc::from("?"), |(name, _)| Arc::clone(name))
    }

    pub fn find_host(&self, name: &str) -> Option<HostId> {
        let mut hosts = self.recorded.evidence.hosts.iter();
        hosts.find(|(_, (known, _))| **known == *name).map(|(number, _)| HostId(*number))
    }

    /// The node id of a host, or [`NodeId::NONE`] for a client.
    pub fn node_id(&self, host: HostId) -> NodeId {
        self.recorded.evidence.hosts.get(&host.0).map_or(NodeId::NONE, |(_, node)| *node)
    }

    /// The workload to which a client host belongs. Returns `None` for a broker or a controller.
    pub(crate) fn workload_of(&self, host: HostId) -> Option<&'a LoadInfo> {
        let name = self.host_name(host);
        let (load, _) = original_of(&name).unwrap_or(&name).rsplit_once('-')?;
        self.recorded.evidence.history.loads.iter().find(|known| known.name == load)
    }

    /// The fault on a host that began before `at` and lasted at least until then. Of several, the one that ended first
    /// is returned: if a later end had mattered, the host would have stayed down longer.
    pub(crate) fn active_fault_on(&self, host: HostId, at: Time) -> Option<&'a FaultSpan> {
        let name = self.host_name(host);
        let spans = self.recorded.result.measurements.measured.faults.iter().map(|row| &row.span);
        let own = spans.filter(|span| span.hosts.iter().any(|it| **it == *name));
        own.filter(|span| span.start_ns < at.0 && at.0 <= span.end_ns).min_by_key(|span| span.end_ns)
    }

    /// The label of the fault that dropped a TCP segment or its acknowledgement at this instant, if a fault did.
    pub(crate) fn find_dropping_fault(&self, way: Way, at: Time) -> Option<String> {
        for effect in self.fault_effects(at - MAX_LOSS_DELAY, at).iter().rev() {
            let involves_endpoint = [(way.from, way.to), (way.to, way.from)].contains(&(effect.from, effect.to));
            if involves_endpoint && effect.harm != Harm::Delays {
                return Some(self.causes.faults[effect.fault.0 as usize].label.clone());
            }
        }

        // A host without power drops segments too, although no fault effect is recorded for the link.
        let name = self.host_name(way.to);
        let mut events = self.milestones(Time::ZERO, at).iter().rev().filter(|event| event.host == name);
        let last =
            events.find(|it| matches!(it.what, Observation::ProcessStarted | Observation::ProcessEnded { .. }))?;
        if matches!(last.what, Observation::ProcessEnded { how: ProcessEnd::PowerLost, .. }) {
            return self.active_fault_on(way.to, at).map(|span| span.label.clone());
        }
        None
    }

    /// The fault that delayed a TCP segment or a disk operation, if one did. For a disk, `from` and `to` are the same.
    pub(crate) fn find_delaying_fault(&self, event: &CausedEvent, from: HostId, to: HostId) -> Option<Reason> {
        let mut effects = self.fault_effects(event.since, event.at).iter();
        let effect = effects.find(|effect| effect.harm == Harm::Delays && effect.from == from && effect.to == to)?;
        Some(self.fault_reason(effect.fault))
    }

    pub(crate) fn fault_reason(&self, id: FaultId) -> Reason {
        self.fault_reason_by_label(&self.causes.faults[id.0 as usize].label)
    }

    pub(crate) fn fault_reason_by_label(&self, label: &str) -> Reason {
        let what = self.fault_span(label).map_or_else(|| label.to_owned(), FaultSpan::describe);
        Reason::Fault { label: label.to_owned(), what }
    }

    /// The first fault of the run with this label.
    pub fn fault_span(&self, label: &str) -> Option<&'a FaultSpan> {
        let mut spans = self.recorded.result.measurements.measured.faults.iter().map(|row| &row.span);
        spans.find(|span| span.label == label)
    }
}
