//! Finds the simulator event that ended an interval, and what the cluster had to provide for that event.

use std::time::Duration;

use collections::SortedSet;
use history::{ClientId, LoadInfo, SendOutcome, SendRef};
use instrument::TimerKind;
use protocol::ApiKey;
use protocol::run_time::Time;
use runtime::cause::Cause;
use world::HostId;
use world::causes::{CausedEvent, Occurrence};

use crate::ACKS_ALL;
use crate::waits::cause_index::CauseIndex;
use crate::waits::conditions::Preconditions;
use crate::waits::interval::{Interval, Topic};

/// Even a busy client is assumed to react to an event within this time.
const MAX_REACTION_TIME: Duration = Duration::from_millis(100);

/// The end of an interval.
pub struct IntervalEnd<'a> {
    pub event: Cause,
    pub preconditions: Preconditions,
    /// The workload whose wait ended.
    pub load: Option<&'a LoadInfo>,
    /// The time for which the record that ends the interval was scheduled. For a rebalance, the time at which it began.
    pub scheduled_at: Time,
}

impl<'a> IntervalEnd<'a> {
    /// Returns `None` if the interval did not end, or if the run has not kept the event that ended it.
    pub fn of(run: &CauseIndex<'a>, interval: &Interval) -> Option<Self> {
        // A consumer that was still behind at the end of the run was working until then, so its wait can be traced.
        if !interval.has_ended && !matches!(interval.topic, Topic::Record { read: Some(_), .. }) {
            return None;
        }

        let history = &run.recorded.evidence.history;
        match &interval.topic {
            Topic::Record { send, read: None } => Self::of_send(run, send.borrowed(), interval),
            Topic::Outage { ended_by, .. } => Self::of_send(run, ended_by.as_ref()?.borrowed(), interval),
            Topic::Record { send, read: Some(read) } => {
                let event = find_ending_event(run, ClientId::new(read.load, read.client), interval, |event| {
                    let is_processing_delay =
                        run.expired_timer(event.id).is_some_and(|ended| ended.timer.kind == TimerKind::Delay);
                    is_processing_delay || delivers_message_of(event, &[ApiKey::Fetch])
                })?;
                let host = event.receiver()?;
                let preconditions = Preconditions {
                    partition: Some(send.partition.clone()),
                    needs_isr: false,
                    offset: Some(read.offset),
                    group: history.group_of(read.load).map(|group| group.name.clone()),
                    host: Some(host),
                    waiting_hosts: SortedSet::from([host]),
                };
                Some(Self {
                    event: event.id,
                    preconditions,
                    load: run.workload_of(host),
                    scheduled_at: Time(send.intended_ns),
                })
            }
            Topic::Rebalance { group: name, .. } => {
                let mut events = run.milestones(Time(interval.time.end.0.saturating_sub(1)), interval.time.end).iter();
                let last = events.rfind(|it| it.what.group().is_some_and(|group| **group == **name))?;
                let load = history.loads.iter().find(|load| load.group.as_ref().is_some_and(|it| it.name == *name));
                Some(Self {
                    event: Cause(last.cause),
                    preconditions: Preconditions { group: Some(name.clone()), ..Preconditions::default() },
                    load,
                    scheduled_at: interval.time.start,
                })
            }
        }
    }

    /// The end of an interval that ends when a producer learns the outcome of `send`.
    fn of_send(run: &CauseIndex<'a>, send: SendRef<'_>, interval: &Interval) -> Option<Self> {
        let has_response = send.acks != 0 && matches!(send.outcome, SendOutcome::Ok(_));
        let event = find_ending_event(run, ClientId::new(send.load, send.client), interval, |event| {
            has_response && delivers_message_of(event, &[ApiKey::Produce, ApiKey::EndTxn])
        })?;
        let host = event.receiver()?;

        let was_waiting = |other: &SendRef<'_>| {
            other.partition == send.partition && (other.intended_ns..other.done_ns).contains(&interval.time.start.0)
        };
        let first = match interval.topic {
            Topic::Outage { .. } => run.recorded.evidence.history.sends.iter().find(was_waiting).unwrap_or(send),
            Topic::Record { .. } | Topic::Rebalance { .. } => send,
        };

        let preconditions = Preconditions {
            partition: Some(send.partition.clone()),
            needs_isr: send.acks == ACKS_ALL,
            host: Some(host),
            waiting_hosts: hosts_of(run, ClientId::new(first.load, first.client)),
            ..Preconditions::default()
        };
        Some(Self { event: event.id, preconditions, load: run.workload_of(host), scheduled_at: Time(send.intended_ns) })
    }
}

fn delivers_message_of(event: &CausedEvent, apis: &[ApiKey]) -> bool {
    matches!(event.what, Occurrence::Segment { api: Some(api), .. } if apis.contains(&api))
}

/// Finds the client's event that ended the interval. This is the last event that `fits` within [`MAX_REACTION_TIME`] of
/// the interval's end, or else the client's last event. The last event alone may be the wrong one, because on a busy
/// host more events arrive before the client has reacted.
fn find_ending_event<'a>(
    run: &CauseIndex<'a>,
    client: ClientId,
    interval: &Interval,
    fits: impl Fn(&CausedEvent) -> bool,
) -> Option<&'a CausedEvent> {
    let hosts = hosts_of(run, client);
    let mut last = None;
    for event in run.events_backwards(interval.time.start, interval.time.end) {
        if event.receiver().is_none_or(|host| !hosts.contains(&host)) {
            continue;
        }
        if interval.time.end - event.at > MAX_REACTION_TIME && last.is_some() {
            break;
        }
        if fits(event) {
            return Some(event);
        }
        last = last.or(Some(event));
    }
    last
}

/// The hosts on which a client of the history may have run. The history gives a group member a new client id with each
/// assignment, and a transactional producer with each start. Such a client may be on any host of its workload.
fn hosts_of(run: &CauseIndex<'_>, client: ClientId) -> SortedSet<HostId> {
    let history = &run.recorded.evidence.history;
    let load = &history.loads[usize::from(client.load)];
    if load.group.is_none()
        && let Some(host) = run.find_host(&history.host(client))
    {
        return SortedSet::from([host]);
    }
    let all = run.recorded.evidence.hosts.keys().map(|number| HostId(*number));
    all.filter(|host| run.workload_of(*host).is_some_and(|it| it.name == load.name)).collect()
}
