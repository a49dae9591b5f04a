//! Describes what kept a consumer group from working during an interval: a missing coordinator, or evictions.

use std::ops::Range;
use std::time::Duration;

use history::{IncidentKind, counted};
use protocol::Offset;
use protocol::run_time::{Time, nanos};
use report::duration;
use runtime::Observation;

use crate::played::RecordedRun;
use crate::waits::interval::{Interval, Topic};

/// One sentence for each problem of the group that the interval waited for.
pub fn group_problems(played: &RecordedRun, interval: &Interval) -> Vec<String> {
    let group = match &interval.topic {
        Topic::Record { read: Some(read), .. } => played.evidence.history.group_of(read.load).map(|it| &it.name),
        Topic::Rebalance { group } => Some(group),
        Topic::Record { read: None, .. } | Topic::Outage { .. } => None,
    };
    let Some(group) = group else { return Vec::new() };

    let mut problems = Vec::from_iter(missing_coordinator(played, group, &interval.time));
    problems.extend(evictions(played, group, &interval.time));
    problems
}

fn missing_coordinator(played: &RecordedRun, name: &str, time: &Range<Time>) -> Option<String> {
    let milestones = &played.evidence.milestones;
    let home = milestones.iter().find_map(|event| match &event.what {
        Observation::GroupState { partition, group, .. } if **group == *name => Some(partition),
        _ => None,
    })?;

    let mut leaderless = Duration::ZERO;
    let mut leaderless_since = None;
    let mut replica_count = 0;
    // A restarted controller reports old metadata records again.
    let mut last_record = Offset::NONE;
    for event in milestones.iter().take_while(|event| event.at() <= time.end) {
        if let Observation::PartitionCommitted { partition, leader, replicas, offset, .. } = &event.what
            && partition == home
            && *offset > last_record
        {
            let at = event.at().max(time.start);
            leaderless += at - leaderless_since.unwrap_or(at);
            leaderless_since = leader.is_none().then_some(at);
            replica_count = replicas.len();
            last_record = *offset;
        }
    }
    leaderless += time.end - leaderless_since.unwrap_or(time.end);
    if leaderless.is_zero() {
        return None;
    }
    Some(format!(
        "Group {name} had no coordinator for {}, so it could not commit offsets or rebalance. Its partition {home} had \
         no leader, and has {} (`offsets.topic.replication.factor`).",
        duration(nanos(leaderless)),
        counted(replica_count, "replica")
    ))
}

fn evictions(played: &RecordedRun, name: &str, time: &Range<Time>) -> Option<String> {
    let history = &played.evidence.history;
    let evictions = history.incidents.iter().filter(|incident| {
        matches!(incident.what, IncidentKind::Evicted { .. })
            && time.contains(&Time(incident.at_ns))
            && history.group_of(incident.load).is_some_and(|group| group.name == name)
    });
    match evictions.count() {
        0 => None,
        count => Some(format!(
            "Group {name} had {} in this time: processing one poll took longer than `max.poll.interval.ms`. An evicted \
             member cannot commit, so its records are processed again.",
            counted(count, "eviction")
        )),
    }
}
