//! Since when a host had been silent, if the timer that measured its silence began later.

use std::ops::Range;
use std::time::Duration;

use audit::event::Stamped;
use history::hosts::host_of;
use protocol::run_time::Time;
use protocol::{ApiKey, NodeId};
use report::measure::FaultSpan;
use runtime::Observation;
use runtime::observation::{ProcessEnd, QuorumRole, ReplicaRole};
use scenario::node::CONTROLLER_PORT;
use world::HostId;
use world::causes::{EndedTimer, Occurrence, Way};

use crate::waits::past::{Past, ROUNDING};

/// A host that takes on a role begins to measure the silence of others within this time.
const TAKING_ON: Duration = Duration::from_secs(1);

/// The event in which the host of a timer had started, or begun to lead, just before the timer began.
pub fn role_before<'a>(past: &Past<'a>, ended: &EndedTimer) -> Option<&'a Stamped> {
    let name = past.name(ended.host);
    past.milestones(ended.began - TAKING_ON, ended.began + ROUNDING).iter().rfind(|event| {
        let is_role = match event.what {
            Observation::QuorumState { role, .. } => role == QuorumRole::Leader,
            Observation::ReplicaRole { role, .. } => role == ReplicaRole::Leader,
            Observation::ProcessStarted => true,
            _ => false,
        };
        is_role && event.host == name
    })
}

/// The fault that had been stopping a broker, if its last sign of life was that of a process that ends by itself.
pub fn stop_before<'a>(past: &Past<'a>, ended: &EndedTimer) -> Option<&'a FaultSpan> {
    let name = host_of(NodeId(ended.node?));
    let mut events = past.milestones(ended.began, ended.began + TAKING_ON).iter().filter(|it| *it.host == *name);
    if events.any(|it| matches!(it.what, Observation::ProcessEnded { how: ProcessEnd::Exited, .. })) {
        return past.fault_on(past.host(&name)?, ended.began);
    }
    None
}

/// The last instant of a time at which the controller before the `election` of `host` was heard by it; the
/// beginning of the time if that was the same host.
pub fn of_last_controller(past: &Past<'_>, election: &Stamped, host: HostId, time: Range<Time>) -> Time {
    let mut earlier = past.milestones(Time::ZERO, Time(election.at_ns)).iter();
    let before = earlier.rfind(|it| it.id < election.id && matches!(it.what, Observation::QuorumState { .. }));
    let before = before.and_then(|it| past.host(&it.host));
    last_message(past, time, |way, api| {
        Some(way.from) == before && way.from != host && way.to == host && api == ApiKey::Fetch
    })
}

/// The last instant of a time at which a controller heard a heartbeat of a broker.
pub fn of_broker(past: &Past<'_>, broker: NodeId, time: Range<Time>) -> Time {
    let host = past.host(&host_of(broker));
    last_message(past, time, |way, api| Some(way.from) == host && api == ApiKey::BrokerHeartbeat)
}

/// When the last such message arrived on a connection to a controller; the beginning of the time if none did.
fn last_message(past: &Past<'_>, time: Range<Time>, fits: impl Fn(Way, ApiKey) -> bool) -> Time {
    for event in past.back(time.start, time.end) {
        if let Occurrence::Segment { way, api: Some(api) } = event.what
            && way.port == CONTROLLER_PORT
            && fits(way, api)
        {
            return event.at;
        }
    }
    time.start
}
