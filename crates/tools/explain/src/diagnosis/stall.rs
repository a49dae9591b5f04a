//! Who waits for what at the end of a run without progress, and what state the replicas and the nodes are in.

use std::time::Duration;

use audit::event::{Stamped, describe};
use collections::{SortedMap, StableSort};
use history::hosts::{host_of, node_id};
use protocol::{ApiKey, ErrorCode, TopicPartition};
use report::story_time;
use runtime::Observation;
use runtime::observation::ProcessEnd;
use transcript::{Exchange, Moment};

use super::first_violation::step::FirstViolation;
use super::line::{Class, Line};
use super::run_index::{RunIndex, moment, time};
use crate::focus::{Focus, metadata_log};

/// The most lines about waiting parties.
const WAITS_MAX: usize = 6;
/// The label of those lines.
const WAITS: &str = "waits";
/// What lasts shorter is no wait.
const LONG: Duration = Duration::from_secs(2);
/// What was not tried for so long is over.
const RECENT: Duration = Duration::from_secs(10);

/// Where things have stopped.
#[derive(Default)]
pub struct Stall {
    pub evidence: Vec<(String, String)>,
    pub lines: Vec<Line>,
    /// The step after which a stuck party never went on, the one nearest to the cause first.
    pub stops: Vec<FirstViolation>,
    /// The first host that does not follow a log, with that log. Other things may only wait for it.
    pub lagging: Option<(String, TopicPartition)>,
}

/// The last requests of a kind from one host to another, which all had one outcome.
struct Streak<'a> {
    first: &'a Exchange,
    last: &'a Exchange,
    /// `None` stands for no response.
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

impl Streak<'_> {
    fn only(&self) -> Vec<TopicPartition> {
        self.partition.into_iter().cloned().collect()
    }
}

impl Stall {
    /// `focuses` are the things that are stuck.
    pub fn of(run: &RunIndex<'_>, focuses: &[&Focus], at: Moment) -> Self {
        let mut found = Self::default();
        let past = &run.events[..run.events.partition_point(|it| moment(it) <= at)];
        let logs: Vec<&TopicPartition> = focuses.iter().flat_map(|it| &it.logs).collect();
        found.nodes(run, past, at);
        for log in &logs {
            let known = found.evidence.len();
            // A coordinator's log in good health explains nothing.
            if !found.replicas(run, past, log, at) && focuses.iter().any(|it| it.only().is_empty()) {
                found.evidence.truncate(known);
            }
        }
        let mut streaks = streaks(run, past, at);
        let is_own = |it: &Streak<'_>| {
            let has =
                |focus: &&Focus| (it.partition.is_none() || focus.only().is_empty()) && focus.has_exchange(it.last);
            it.partition.is_some_and(|it| logs.contains(&it)) || focuses.iter().any(has)
        };
        streaks.retain(|it| is_own(it) || time(at) - time(it.last.request.sent) < RECENT);
        streaks.sort_by_cached_key(|it| (!is_own(it), node_id(&it.last.from).is_none(), it.first.request.sent));
        for (index, streak) in streaks.iter().enumerate() {
            found.wait(streak, &streaks, index);
        }
        if let Some(streak @ Streak { first, error: Some(error), .. }) = streaks.first().filter(|it| is_own(it)) {
            let why = format!("answers every {} from {} with {error} from here on", first.api, first.from);
            found.stops.push(FirstViolation::new(Line::of_exchange(first, &streak.only(), Class::Pinned), why, None));
        }
        if streaks.is_empty() {
            found.add(WAITS, "no request is unanswered or keeps failing".to_owned());
        }
        found
    }

    fn add(&mut self, label: &str, text: String) {
        self.evidence.push((label.to_owned(), text));
    }

    /// One line for all streaks of a kind, at the first of them.
    fn wait(&mut self, streak: &Streak<'_>, all: &[Streak<'_>], index: usize) {
        let is_alike =
            |it: &&Streak<'_>| (it.last.api, it.error, &it.last.to) == (streak.last.api, streak.error, &streak.last.to);
        let shown = self.evidence.iter().filter(|(label, _)| label == WAITS).count();
        if shown == WAITS_MAX || all[..index].iter().any(|it| is_alike(&it)) {
            return;
        }
        let Streak { first, last, error, times, .. } = streak;
        let only = streak.only();
        let mut others: Vec<&str> =
            all.iter().filter(is_alike).map(|it| &*it.last.from).filter(|it| **it != *last.from).collect();
        others.stable_sort();
        others.dedup();
        let others = if others.is_empty() { String::new() } else { format!("; so do {}", others.join(", ")) };
        let outcome = error.map_or("no response".to_owned(), |error| error.to_string());
        let asked = last.request.content.brief(&only);
        let since = story_time(first.request.sent.at_ns);
        let times = if *times > 1 { format!(", {times} times") } else { String::new() };
        let Exchange { from, to, api, .. } = last;
        self.add(WAITS, format!("{from} gets {outcome} for {api} ({asked}) from {to}{times} since {since}{others}"));
    }

    /// When a partition last moved, and what its leader and those that lag last did. Returns whether one lags.
    fn replicas(&mut self, run: &RunIndex<'_>, past: &[&Stamped], partition: &TopicPartition, at: Moment) -> bool {
        let events = || run.events_of(partition).iter().copied().filter(|it| moment(it) <= at);
        let moved = events()
            .rfind(|it| matches!(it.what, Observation::HighWatermark { .. } | Observation::QuorumHighWatermark { .. }));
        if let Some(event) = moved {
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
        let is_recent = |it: &&Stamped| time(at) - time(moment(it)) < RECENT;
        let changes = events().filter(is_recent).filter(|it| matches!(it.what, Observation::PartitionCommitted { .. }));
        if let changes @ 3.. = changes.count() {
            self.add("flaps", format!("leader or ISR of {partition} changed {changes} times in the last ten seconds"));
        }
        for node in replicas {
            let host = host_of(*node);
            let start = past.iter().rfind(|it| *it.host == host && matches!(it.what, Observation::ProcessStarted));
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
                self.stops.push(FirstViolation::new(Line::of_event(start, Class::Pinned), why, None));
            }
            if !isr.contains(node) || role.is_none() {
                self.lagging.get_or_insert((host.clone(), partition.clone()));
                self.lines.extend(role.map(|it| Line::of_event(it, Class::Pinned)));
                text += &self.last_fetch(run, &host, partition, at);
            } else if node != leader && isr.len() < replicas.len() {
                continue;
            }
            self.add("replica", text);
        }
        leader.is_none() || isr.len() < replicas.len()
    }

    /// What a host that lags has last asked for a partition, as the end of a sentence.
    fn last_fetch(&mut self, run: &RunIndex<'_>, host: &str, partition: &TopicPartition, at: Moment) -> String {
        let fetches = run.transcript.exchanges.iter().filter(|it| it.api == ApiKey::Fetch && *it.from == *host);
        let fetches: Vec<&Exchange> = fetches.filter(|it| it.request.sent <= at).collect();
        let Some(index) = fetches.iter().rposition(|it| it.contents().any(|it| it.part(partition).is_some())) else {
            return "; none of its Fetch requests included the partition".to_owned();
        };
        let fetch = fetches[index];
        let only = std::slice::from_ref(partition);
        // A session goes on fetching a partition without naming it, until it forgets the partition.
        let later: Vec<_> = fetches[index + 1..].iter().filter(|it| it.to == fetch.to).collect();
        let has_stopped = later.last().is_none_or(|it| time(at) - time(it.request.sent) >= LONG)
            || later.iter().any(|it| it.request.content.partitions().any(|it| it == partition));
        let line = Line::of_exchange(fetch, only, Class::Pinned);
        let to = &fetch.to;
        let since = story_time(fetch.request.sent.at_ns);
        if has_stopped && time(at) - time(fetch.request.sent) >= LONG {
            let why = format!("sees the last Fetch for {partition}; {host} never fetches the partition again");
            self.stops.push(FirstViolation::new(line, why, None));
            return format!("; it has not fetched the partition since {since}");
        }
        self.lines.push(line);
        let offset_of = |it: &Exchange| it.request.content.part(partition)?.number("offset");
        let asked = fetches.iter().rev().filter_map(|it| Some((*it, offset_of(it)?)));
        let offset = asked.clone().next().map_or(-1, |(_, offset)| offset);
        let repeated: Vec<_> = asked.take_while(|(it, own)| *own == offset && it.to == fetch.to).collect();
        if let [(last, _), _, .., (first, _)] = repeated[..]
            && time(last.request.sent) - time(first.request.sent) >= LONG
        {
            let why = format!("sees a Fetch for {partition} at offset {offset}; {host} never gets past that offset");
            self.stops.push(FirstViolation::new(Line::of_exchange(first, only, Class::Pinned), why, None));
        }
        format!("; it still fetches from {to}, at offset {offset}")
    }

    /// The nodes that are down, fenced, or have long been behind the metadata log.
    fn nodes(&mut self, run: &RunIndex<'_>, past: &[&Stamped], at: Moment) {
        let mut last: SortedMap<(String, &str), &Stamped> = SortedMap::new();
        for event in past {
            let (host, aspect) = match &event.what {
                Observation::ProcessStarted | Observation::ProcessEnded { .. } => (&*event.host, "process"),
                Observation::BrokerCommitted { broker, .. } => (&*host_of(*broker), "fencing"),
                Observation::ImageApplied { .. } => (&*event.host, "image"),
                Observation::QuorumState { .. } => (&*event.host, "quorum"),
                _ => continue,
            };
            last.insert((host.to_owned(), aspect), event);
        }
        let image =
            |event: &Stamped| if let Observation::ImageApplied { offset, .. } = event.what { offset.0 } else { -1 };
        let newest = last.values().map(|it| image(it)).max().unwrap_or(0);
        let is_down = |host: &str| {
            last.get(&(host.to_owned(), "process")).is_some_and(|it| it.what != Observation::ProcessStarted)
        };
        for ((host, aspect), event) in last.iter().filter(|((host, _), _)| !node_id(host).is_none()) {
            let text = match &event.what {
                Observation::ProcessEnded { .. } => format!("is down: {}", describe(&event.what)),
                _ if is_down(host) || (time(at) - time(moment(event)) < LONG && *aspect != "quorum") => continue,
                Observation::BrokerCommitted { fenced: true, .. } => "is fenced".to_owned(),
                Observation::QuorumState { leader, .. } if leader.is_none() => {
                    self.lagging.get_or_insert((host.clone(), metadata_log()));
                    format!("is {}", describe(&event.what))
                }
                _ if *aspect == "image" && image(event) < newest => {
                    self.lagging.get_or_insert((host.clone(), metadata_log()));
                    self.lines.push(Line::of_event(event, Class::Pinned));
                    let fetch = self.last_fetch(run, host, &metadata_log(), at);
                    format!("has applied metadata only up to offset {} of {newest}{fetch}", image(event))
                }
                _ => continue,
            };
            self.add("node", format!("{host} since {} {text}", story_time(event.at_ns)));
        }
    }
}

/// The requests that get no response or an error, and have done so for long.
fn streaks<'a>(run: &RunIndex<'a>, past: &[&Stamped], at: Moment) -> Vec<Streak<'a>> {
    let mut open: SortedMap<StreakKey<'a>, Streak<'a>> = SortedMap::new();
    let mut last_sent: SortedMap<(&str, ApiKey), Moment> = SortedMap::new();
    for exchange in run.transcript.exchanges.iter().take_while(|it| it.request.sent <= at) {
        let response = exchange.response.as_ref().filter(|it| it.read.is_some_and(|read| read <= at));
        last_sent.insert((&exchange.from, exchange.api), exchange.request.sent);
        // A young request may still get its response, and one with acks=0 gets none.
        if response.is_none()
            && (time(at) - time(exchange.request.sent) < LONG || exchange.request.content.number("acks") == Some(0))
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
                _ => drop(open.insert(key, Streak { first: exchange, last: exchange, error, partition, times: 1 })),
            }
        }
    }
    // A run stops its clients at its end, which ends none of their waits.
    let mut ends = Vec::new();
    for event in past {
        if let Observation::ProcessEnded { how, .. } = event.what
            && (how != ProcessEnd::Exited || !node_id(&event.host).is_none())
        {
            ends.push(event);
        }
    }
    let lasts = |Streak { first, last, .. }: &Streak<'_>| {
        let sent = last.request.sent;
        let has_ended = |host: &str| ends.iter().any(|end| *end.host == *host && moment(end) > sent);
        let is_newest = last_sent.get(&(&last.from, last.api)) == Some(&sent);
        let is_repeated = time(at) - time(sent) < RECENT && time(sent) - time(first.request.sent) >= LONG;
        let is_kept = is_newest && last.request.read.is_some() && last.response.is_none() && !has_ended(&last.to);
        !has_ended(&last.from) && (is_repeated || is_kept)
    };
    open.into_values().filter(lasts).collect()
}
