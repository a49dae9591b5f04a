//! Finds when a host really became unresponsive, in cases where the timer that detected its failure started later.
//!
//! For example, a newly elected controller restarts the session timers of all brokers, including one that is dead.

use std::ops::Range;
use std::time::Duration;

use cluster_checks::event::Stamped;
use history::hosts::host_of;
use protocol::run_time::Time;
use protocol::{ApiKey, NodeId};
use report::measure::FaultSpan;
use runtime::Observation;
use runtime::observation::{ProcessEnd, QuorumRole, ReplicaRole};
use scenario::node::CONTROLLER_PORT;
use world::HostId;
use world::causes::{EndedTimer, Occurrence, Way};

use crate::waits::cause_index::{CLOCK_ROUNDING, CauseIndex};

/// A host that starts or becomes a leader is assumed to start its failure detection timers within this time.
const ROLE_STARTUP_TIME: Duration = Duration::from_secs(1);

/// The event in which the timer's host started or became a leader, if that happened just before the timer began.
pub(crate) fn find_new_role_before_timer<'a>(run: &CauseIndex<'a>, ended: &EndedTimer) -> Option<&'a Stamped> {
    let name = run.host_name(ended.host);
    run.milestones(ended.began - ROLE_STARTUP_TIME, ended.began + CLOCK_ROUNDING).iter().rfind(|event| {
        let is_role = match event.what {
            Observation::QuorumState { role, .. } => role == QuorumRole::Leader,
            Observation::ReplicaRole { role, .. } => role == ReplicaRole::Leader,
            Observation::ProcessStarted => true,
            _ => false,
        };
        is_role && event.host == name
    })
}

/// The fault that was shutting a broker down, if the broker's process exited by itself just after the timer began. In
/// that case the broker's last sign of life was part of its shutdown.
pub(crate) fn find_shutdown_fault<'a>(run: &CauseIndex<'a>, ended: &EndedTimer) -> Option<&'a FaultSpan> {
    let name = host_of(NodeId(ended.node?));
    let mut events = run.milestones(ended.began, ended.began + ROLE_STARTUP_TIME).iter().filter(|it| *it.host == *name);
    if events.any(|it| matches!(it.what, Observation::ProcessEnded { how: ProcessEnd::Exited, .. })) {
        return run.active_fault_on(run.find_host(&name)?, ended.began);
    }
    None
}

/// The last instant in `time` at which `host`, before its `election`, heard from the previous controller. Returns the
/// start of `time` if there is no such instant, or if `host` itself was the previous controller.
pub(crate) fn last_heard_from_previous_controller(
    run: &CauseIndex<'_>,
    election: &Stamped,
    host: HostId,
    time: Range<Time>,
) -> Time {
    let mut earlier = run.milestones(Time::ZERO, Time(election.at_ns)).iter();
    let before = earlier.rfind(|it| it.id < election.id && matches!(it.what, Observation::QuorumState { .. }));
    let before = before.and_then(|it| run.find_host(&it.host));
    last_controller_message_time(run, time, |way, api| {
        Some(way.from) == before && way.from != host && way.to == host && api == ApiKey::Fetch
    })
}

/// The last instant in `time` at which a controller received a heartbeat from `broker`, or else the start of `time`.
pub(crate) fn last_heartbeat_time(run: &CauseIndex<'_>, broker: NodeId, time: Range<Time>) -> Time {
    let host = run.find_host(&host_of(broker));
    last_controller_message_time(run, time, |way, api| Some(way.from) == host && api == ApiKey::BrokerHeartbeat)
}

/// When the last message that `fits` arrived on a connection to a controller, or else the start of `time`.
fn last_controller_message_time(run: &CauseIndex<'_>, time: Range<Time>, fits: impl Fn(Way, ApiKey) -> bool) -> Time {
    for event in run.events_backwards(time.start, time.end) {
        if let Occurrence::Segment { way, api: Some(api) } = event.what
            && way.port == CONTROLLER_PORT
            && fits(way, api)
        {
            return event.at;
        }
    }
    time.start
}
