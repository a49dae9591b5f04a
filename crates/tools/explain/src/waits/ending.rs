//! Finds the event of the world that ended an interval, and what that needed of the cluster.

use std::time::Duration;

use collections::SortedSet;
use history::{ClientId, LoadInfo, SendOutcome, SendRef};
use instrument::TimerKind;
use protocol::ApiKey;
use protocol::run_time::Time;
use runtime::Observation;
use runtime::cause::Cause;
use world::HostId;
use world::causes::{CausedEvent, Occurrence};

use crate::waits::conditions::Preconditions;
use crate::waits::interval::{Interval, Topic};
use crate::waits::past::Past;

/// A busy client reacts to an event within this time.
const REACTION: Duration = Duration::from_millis(100);

/// The end of an interval.
pub struct IntervalEnd<'a> {
    pub event: Cause,
    pub needs: Preconditions,
    /// The load for which it ends.
    pub load: Option<&'a LoadInfo>,
    /// When the record was due with which it ends; for a rebalance, its beginning.
    pub due: Time,
}

impl<'a> IntervalEnd<'a> {
    /// `None` if the interval has not ended, or the run has not kept that event.
    pub fn of(past: &Past<'a>, interval: &Interval) -> Option<Self> {
        // A consumer that was still behind had been working until then.
        if !interval.has_ended && !matches!(interval.topic, Topic::Record { read: Some(_), .. }) {
            return None;
        }
        let history = &past.played.evidence.history;
        match &interval.topic {
            Topic::Record { send, read: None } => Self::of_send(past, send.borrowed(), interval),
            Topic::Outage { ended_by, .. } => Self::of_send(past, ended_by.as_ref()?.borrowed(), interval),
            Topic::Record { send, read: Some(read) } => {
                let event = last_event(past, ClientId::new(read.load, read.client), interval, |event| {
                    let is_work = past.timer(event.id).is_some_and(|ended| ended.timer.kind == TimerKind::Delay);
                    is_work || has_api(event, &[ApiKey::Fetch])
                })?;
                let host = event.receiver()?;
                let needs = Preconditions {
                    partition: Some(send.partition.clone()),
                    needs_isr: false,
                    offset: Some(read.offset),
                    group: history.group_of(read.load).map(|group| group.name.clone()),
                    host: Some(host),
                    waiting: SortedSet::from([host]),
                };
                Some(Self { event: event.id, needs, load: past.load(host), due: Time(send.intended_ns) })
            }
            Topic::Rebalance { group: name, .. } => {
                let mut events = past.milestones(Time(interval.time.end.0.saturating_sub(1)), interval.time.end).iter();
                let last = events
                    .rfind(|it| matches!(&it.what, Observation::GroupState { group, .. } if **group == **name))?;
                let load = history.loads.iter().find(|load| load.group.as_ref().is_some_and(|it| it.name == *name));
                Some(Self {
                    event: Cause(last.cause),
                    needs: Preconditions { group: Some(name.clone()), ..Preconditions::default() },
                    load,
                    due: interval.time.start,
                })
            }
        }
    }

    fn of_send(past: &Past<'a>, send: SendRef<'_>, interval: &Interval) -> Option<Self> {
        let has_response = send.acks != 0 && matches!(send.outcome, SendOutcome::Ok(_));
        let event = last_event(past, ClientId::new(send.load, send.client), interval, |event| {
            has_response && has_api(event, &[ApiKey::Produce, ApiKey::EndTxn])
        })?;
        let host = event.receiver()?;
        let was_waiting = |other: &SendRef<'_>| {
            other.partition == send.partition && (other.intended_ns..other.done_ns).contains(&interval.time.start.0)
        };
        let first = match interval.topic {
            Topic::Outage { .. } => past.played.evidence.history.sends.iter().find(was_waiting).unwrap_or(send),
            Topic::Record { .. } | Topic::Rebalance { .. } => send,
        };
        let needs = Preconditions {
            partition: Some(send.partition.clone()),
            needs_isr: send.acks == -1,
            host: Some(host),
            waiting: hosts_of(past, ClientId::new(first.load, first.client)),
            ..Preconditions::default()
        };
        Some(Self { event: event.id, needs, load: past.load(host), due: Time(send.intended_ns) })
    }
}

fn has_api(event: &CausedEvent, apis: &[ApiKey]) -> bool {
    matches!(event.what, Occurrence::Segment { api: Some(api), .. } if apis.contains(&api))
}

/// The last event of a client within an interval that `fits`, or else its last one. On a busy host other events arrive
/// before the code has reacted to that one.
fn last_event<'a>(
    past: &Past<'a>,
    client: ClientId,
    interval: &Interval,
    fits: impl Fn(&CausedEvent) -> bool,
) -> Option<&'a CausedEvent> {
    let hosts = hosts_of(past, client);
    let mut last = None;
    for event in past.back(interval.time.start, interval.time.end) {
        if event.receiver().is_none_or(|host| !hosts.contains(&host)) {
            continue;
        }
        if interval.time.end - event.at > REACTION && last.is_some() {
            break;
        }
        if fits(event) {
            return Some(event);
        }
        last = last.or(Some(event));
    }
    last
}

/// The hosts on which a client of the history may run. A member of a group counts as a new client there with each
/// assignment, and a transactional producer with each start, so these can be any host of their load.
fn hosts_of(past: &Past<'_>, client: ClientId) -> SortedSet<HostId> {
    let history = &past.played.evidence.history;
    let load = &history.loads[usize::from(client.load)];
    if load.group.is_none()
        && let Some(host) = past.host(&history.host(client))
    {
        return SortedSet::from([host]);
    }
    let all = past.played.evidence.hosts.keys().map(|number| HostId(*number));
    all.filter(|host| past.load(*host).is_some_and(|it| it.name == load.name)).collect()
}
