//! Explains a run that stopped making progress: which hosts wait for what, and the state of the replicas and nodes.

use std::time::Duration;

use cluster_checks::event::{Stamped, describe};
use collections::{SortedMap, StableSort};
use history::hosts::{host_of, node_id};
use protocol::{ApiKey, ErrorCode, TopicPartition};
use report::story_time;
use runtime::Observation;
use runtime::observation::ProcessEnd;
use transcript::{Exchange, Moment};

use super::first_violation::step::FirstViolation;
use super::line::{Line, LineClass};
use super::run_index::{RunIndex, moment, time};
use crate::focus::{Focus, metadata_log};

/// The evidence has at most this many lines about waiting hosts.
const MAX_WAIT_LINES: usize = 6;
/// The label of the evidence lines about waiting hosts.
const WAITS_LABEL: &str = "waits";
/// A state must last at least this long to count as stuck.
const MIN_STUCK_TIME: Duration = Duration::from_secs(2);
/// Only activity within this time counts as current. A request that was not retried for longer was given up.
const RECENT_WINDOW: Duration = Duration::from_secs(10);
/// A partition is flapping if its leader or ISR changed at least this often within [`RECENT_WINDOW`].
const MIN_FLAPPING_CHANGES: usize = 3;

/// What is known about where a run is stuck.
#[derive(Default)]
pub struct Stall {
    pub evidence: Vec<(String, String)>,
    pub lines: Vec<Line>,
    /// The steps after which a host never made progress again. The step nearest to the root cause comes first.
    pub stopping_steps: Vec<FirstViolation>,
    /// The first host that has fallen behind on a log, with that log. Other hosts may only be waiting for this one.
    pub lagging: Option<(String, TopicPartition)>,
}

/// The latest consecutive requests of one API from one host to another that all failed in the same way.
struct FailureStreak<'a> {
    first: &'a Exchange,
    last: &'a Exchange,
    /// The error in the responses, or `None` if there was no response.
    error: Option<ErrorCode>,
    partition: Option<&'a TopicPartition>,
    times: usize,
}

/// What the requests of a streak have in common.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct StreakKey<'a> {
    from: &'a str,
    to: &'a str,
    api: ApiKey,
    partition: Option<&'a TopicPartition>,
}

impl FailureStreak<'_> {
    fn partition_filter(&self) -> Vec<TopicPartition> {
        self.partition.into_iter().cloned().collect()
    }
}

impl Stall {
    /// Analyses the state at the moment `at`. `focuses` are the partition, group and transactional id that are stuck.
    pub fn of(run: &RunIndex<'_>, focuses: &[&Focus], at: Moment) -> Self {
        let mut found = Self::default();
        let earlier_events = &run.events[..run.events.partition_point(|it| moment(it) <= at)];
        let logs: Vec<&TopicPartition> = focuses.iter().flat_map(|it| &it.logs).collect();

        found.add_node_states(run, earlier_events, at);
        for log in &logs {
            let known = found.evidence.len();
            // Drop the evidence about a coordinator's log again if that log is healthy, because it explains nothing.
            if !found.add_replica_states(run, earlier_events, log, at) && focuses.iter().any(|it| it.only().is_empty())
            {
                found.evidence.truncate(known);
            }
        }

        // List the failing requests: first those about the stuck subject, then those of nodes, each oldest first.
        let mut streaks = find_failure_streaks(run, earlier_events, at);
        let concerns_subject = |it: &FailureStreak<'_>| {
            let has =
                |focus: &&Focus| (it.partition.is_none() || focus.only().is_empty()) && focus.has_exchange(it.last);
            it.partition.is_some_and(|it| logs.contains(&it)) || focuses.iter().any(has)
        };
        streaks.retain(|it| concerns_subject(it) || time(at) - time(it.last.request.sent) < RECENT_WINDOW);
        streaks
            .sort_by_cached_key(|it| (!concerns_subject(it), node_id(&it.last.from).is_none(), it.first.request.sent));
        for (index, streak) in streaks.iter().enumerate() {
            found.add_failing_requests(streak, &streaks, index);
        }

        if let Some(streak @ FailureStreak { first, error: Some(error), .. }) =
            streaks.first().filter(|it| concerns_subject(it))
        {
            let why = format!("answers every {} from {} with {error} from here on", first.api, first.from);
            found.stopping_steps.push(FirstViolation::new(
                Line::of_exchange(first, &streak.partition_filter(), LineClass::Pinned),
                why,
                None,
            ));
        }
        if streaks.is_empty() {
            found.add(WAITS_LABEL, "no request is unanswered or keeps failing".to_owned());
        }
        found
    }

    fn add(&mut self, label: &str, text: String) {
        self.evidence.push((label.to_owned(), text));
    }

    /// Adds one evidence line for all streaks with the same API, error and destination. Does nothing unless `streak`,
    /// which is `all[index]`, is the first of those streaks.
    fn add_failing_requests(&mut self, streak: &FailureStreak<'_>, all: &[FailureStreak<'_>], index: usize) {
        let is_alike = |it: &&FailureStreak<'_>| {
            (it.last.api, it.error, &it.last.to) == (streak.last.api, streak.error, &streak.last.to)
        };
        let shown = self.evidence.iter().filter(|(label, _)| label == WAITS_LABEL).count();
        if shown == MAX_WAIT_LINES || all[..index].iter().any(|it| is_alike(&it)) {
            return;
        }

        let FailureStreak { first, last, error, times, .. } = streak;
        let only = streak.partition_filter();
        let mut others: Vec<&str> =
            all.iter().filter(is_alike).map(|it| &*it.last.from).filter(|it| **it != *last.from).collect();
        others.stable_sort();
        others.dedup();
        let others = if others.is_empty() { String::new() } else { format!("; so do {}", others.join(", ")) };
        let outcome = error.map_or("no response".to_owned(), |error| error.to_string());
        let requested = last.request.content.brief(&only);
        let since = story_time(first.request.sent.at_ns);
        let times = if *times > 1 { format!(", {times} times") } else { String::new() };
        let Exchange { from, to, api, .. } = last;
        self.add(
            WAITS_LABEL,
            format!("{from} gets {outcome} for {api} ({requested}) from {to}{times} since {since}{others}"),
        );
    }

    /// Adds when a partition's high watermark last moved, and what its replicas last did. Returns whether the partition
    /// has no leader or a replica outside the ISR.
    fn add_replica_states(
        &mut self,
        run: &RunIndex<'_>,
        earlier_events: &[&Stamped],
        partition: &TopicPartition,
        at: Moment,
    ) -> bool {
        let events = || run.events_of(partition).iter().copied().filter(|it| moment(it) <= at);
        let last_advance = events()
            .rfind(|it| matches!(it.what, Observation::HighWatermark { .. } | Observation::QuorumHighWatermark { .. }));
        if let Some(event) = last_advance {
            self.add(
                "moved",
                format!(
                    "the high watermark last moved at {} on {}: {}",
                    story_time(event.at_ns),
                    event.host,
                    describe(&event.what)
                ),
            );
        }

        let Some((replicas, isr, leader)) = events().rev().find_map(|it| match &it.what {
            Observation::PartitionCommitted { replicas, isr, leader, .. } => Some((replicas, isr, leader)),
            _ => None,
        }) else {
            return false;
        };

        let is_recent = |it: &&Stamped| time(at) - time(moment(it)) < RECENT_WINDOW;
        let changes = events().filter(is_recent).filter(|it| matches!(it.what, Observation::PartitionCommitted { .. }));
        if let changes @ MIN_FLAPPING_CHANGES.. = changes.count() {
            self.add("flaps", format!("leader or ISR of {partition} changed {changes} times in the last ten seconds"));
        }

        for node in replicas {
            let host = host_of(*node);
            let start =
                earlier_events.iter().rfind(|it| *it.host == host && matches!(it.what, Observation::ProcessStarted));
            let own = || events().filter(|it| *it.host == host && start.is_none_or(|start| it.id > start.id));
            let role = own().rfind(|it| {
                matches!(
                    it.what,
                    Observation::ReplicaRole { .. } | Observation::LogRemoved { .. } | Observation::LogOpened { .. }
                )
            });
            let mut text = role.map_or(format!("{host} has not opened {partition} since it started"), |it| {
                format!("{host} since {}: {}", story_time(it.at_ns), describe(&it.what))
            });
            let change =
                own().rfind(|it| matches!(it.what, Observation::Appended { .. } | Observation::Truncated { .. }));
            if let Some(it) = change.filter(|it| role.is_none_or(|role| it.id > role.id)) {
                text += &format!("; at {}: {}", story_time(it.at_ns), describe(&it.what));
            }

            if let Some(start) = start
                && role.is_none()
            {
                let why = format!("starts, and never opens its replica of {partition}");
                self.stopping_steps.push(FirstViolation::new(Line::of_event(start, LineClass::Pinned), why, None));
            }
            if !isr.contains(node) || role.is_none() {
                self.lagging.get_or_insert((host.clone(), partition.clone()));
                self.lines.extend(role.map(|it| Line::of_event(it, LineClass::Pinned)));
                text += &self.describe_last_fetch(run, &host, partition, at);
            } else if node != leader && isr.len() < replicas.len() {
                continue;
            }
            self.add("replica", text);
        }
        leader.is_none() || isr.len() < replicas.len()
    }

    /// Describes the last Fetch of a lagging host for a partition, as the end of a sentence. If the host has stopped
    /// fetching, or is stuck at one offset, that Fetch is also recorded as a possible first violation.
    fn describe_last_fetch(
        &mut self,
        run: &RunIndex<'_>,
        host: &str,
        partition: &TopicPartition,
        at: Moment,
    ) -> String {
        let fetches = run.transcript.exchanges.iter().filter(|it| it.api == ApiKey::Fetch && *it.from == *host);
        let fetches: Vec<&Exchange> = fetches.filter(|it| it.request.sent <= at).collect();
        let Some(index) = fetches.iter().rposition(|it| it.contents().any(|it| it.part(partition).is_some())) else {
            return "; none of its Fetch requests included the partition".to_owned();
        };
        let fetch = fetches[index];
        let only = std::slice::from_ref(partition);

        // An incremental fetch session keeps fetching a partition without naming it, until a request removes it.
        let later: Vec<_> = fetches[index + 1..].iter().filter(|it| it.to == fetch.to).collect();
        let has_stopped = later.last().is_none_or(|it| time(at) - time(it.request.sent) >= MIN_STUCK_TIME)
            || later.iter().any(|it| it.request.content.partitions().any(|it| it == partition));
        let line = Line::of_exchange(fetch, only, LineClass::Pinned);
        let to = &fetch.to;
        let since = story_time(fetch.request.sent.at_ns);
        if has_stopped && time(at) - time(fetch.request.sent) >= MIN_STUCK_TIME {
            let why = format!("sees the last Fetch for {partition}; {host} never fetches the partition again");
            self.stopping_steps.push(FirstViolation::new(line, why, None));
            return format!("; it has not fetched the partition since {since}");
        }

        self.lines.push(line);
        let offset_of = |it: &Exchange| it.request.content.part(partition)?.number("offset");
        let requested = fetches.iter().rev().filter_map(|it| Some((*it, offset_of(it)?)));
        let offset = requested.clone().next().map_or(-1, |(_, offset)| offset);
        let repeated: Vec<_> = requested.take_while(|(it, own)| *own == offset && it.to == fetch.to).collect();
        if let [(last, _), _, .., (first, _)] = repeated[..]
            && time(last.request.sent) - time(first.request.sent) >= MIN_STUCK_TIME
        {
            let why = format!("sees a Fetch for {partition} at offset {offset}; {host} never gets past that offset");
            self.stopping_steps.push(FirstViolation::new(Line::of_exchange(first, only, LineClass::Pinned), why, None));
        }
        format!("; it still fetches from {to}, at offset {offset}")
    }

    /// Adds the nodes that are down, are fenced, know no quorum leader, or have long been behind the metadata log.
    fn add_node_states(&mut self, run: &RunIndex<'_>, earlier_events: &[&Stamped], at: Moment) {
        // Find the last event of each host for each aspect of its state.
        let mut last: SortedMap<(String, Aspect), &Stamped> = SortedMap::new();
        for event in earlier_events {
            let (host, aspect) = match &event.what {
                Observation::ProcessStarted | Observation::ProcessEnded { .. } => (&*event.host, Aspect::Process),
                Observation::BrokerCommitted { broker, .. } => (&*host_of(*broker), Aspect::Fencing),
                Observation::ImageApplied { .. } => (&*event.host, Aspect::Image),
                Observation::QuorumState { .. } => (&*event.host, Aspect::Quorum),
                _ => continue,
            };
            last.insert((host.to_owned(), aspect), event);
        }

        let image =
            |event: &Stamped| if let Observation::ImageApplied { offset, .. } = event.what { offset.0 } else { -1 };
        let newest = last.values().map(|it| image(it)).max().unwrap_or(0);
        let is_down = |host: &str| {
            last.get(&(host.to_owned(), Aspect::Process)).is_some_and(|it| it.what != Observation::ProcessStarted)
        };

        for ((host, aspect), event) in last.iter().filter(|((host, _), _)| !node_id(host).is_none()) {
            let text = match &event.what {
                Observation::ProcessEnded { .. } => format!("is down: {}", describe(&event.what)),
                _ if is_down(host)
                    || (time(at) - time(moment(event)) < MIN_STUCK_TIME && *aspect != Aspect::Quorum) =>
                {
                    continue;
                }
                Observation::BrokerCommitted { fenced: true, .. } => "is fenced".to_owned(),
                Observation::QuorumState { leader, .. } if leader.is_none() => {
                    self.lagging.get_or_insert((host.clone(), metadata_log()));
                    format!("is {}", describe(&event.what))
                }
                _ if *aspect == Aspect::Image && image(event) < newest => {
                    self.lagging.get_or_insert((host.clone(), metadata_log()));
                    self.lines.push(Line::of_event(event, LineClass::Pinned));
                    let fetch = self.describe_last_fetch(run, host, &metadata_log(), at);
                    format!("has applied metadata only up to offset {} of {newest}{fetch}", image(event))
                }
                _ => continue,
            };
            self.add("node", format!("{host} since {} {text}", story_time(event.at_ns)));
        }
    }
}

/// A part of a node's state. The evidence about one node has this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Aspect {
    Fencing,
    Image,
    Process,
    Quorum,
}

/// Finds the requests that, at the moment `at`, have been getting an error or no response for a long time.
fn find_failure_streaks<'a>(run: &RunIndex<'a>, earlier_events: &[&Stamped], at: Moment) -> Vec<FailureStreak<'a>> {
    let mut open: SortedMap<StreakKey<'a>, FailureStreak<'a>> = SortedMap::new();
    let mut last_sent: SortedMap<(&str, ApiKey), Moment> = SortedMap::new();
    for exchange in run.transcript.exchanges.iter().take_while(|it| it.request.sent <= at) {
        let response = exchange.response.as_ref().filter(|it| it.read.is_some_and(|read| read <= at));
        last_sent.insert((&exchange.from, exchange.api), exchange.request.sent);
        // A recent request may still get its response, and a request with acks=0 never gets one.
        if response.is_none()
            && (time(at) - time(exchange.request.sent) < MIN_STUCK_TIME
                || exchange.request.content.number("acks") == Some(0))
        {
            continue;
        }
        let partitions = response.into_iter().flat_map(|it| it.content.partitions().map(Some));
        for partition in [None].into_iter().chain(partitions) {
            let key = StreakKey { from: &exchange.from, to: &exchange.to, api: exchange.api, partition };
            let error = response.and_then(|it| it.content.error_of(partition));
            match open.get_mut(&key) {
                _ if response.is_some() && error.is_none() => drop(open.remove(&key)),
                Some(streak) if streak.error == error => {
                    streak.last = exchange;
                    streak.times += 1;
                }
                _ => drop(
                    open.insert(key, FailureStreak { first: exchange, last: exchange, error, partition, times: 1 }),
                ),
            }
        }
    }

    // The exit of a process ends its waits. The exception is a client's normal exit, which only means that the run is
    // over.
    let mut ends = Vec::new();
    for event in earlier_events {
        if let Observation::ProcessEnded { how, .. } = event.what
            && (how != ProcessEnd::Exited || !node_id(&event.host).is_none())
        {
            ends.push(event);
        }
    }
    let is_ongoing = |FailureStreak { first, last, .. }: &FailureStreak<'_>| {
        let sent = last.request.sent;
        let has_ended = |host: &str| ends.iter().any(|end| *end.host == *host && moment(end) > sent);
        let is_newest = last_sent.get(&(&last.from, last.api)) == Some(&sent);
        let is_repeated =
            time(at) - time(sent) < RECENT_WINDOW && time(sent) - time(first.request.sent) >= MIN_STUCK_TIME;
        let is_held_by_server =
            is_newest && last.request.read.is_some() && last.response.is_none() && !has_ended(&last.to);
        !has_ended(&last.from) && (is_repeated || is_held_by_server)
    };
    open.into_values().filter(is_ongoing).collect()
}
