//! Explains why partitions were unavailable: no controller, a leader that was down, an ISR below the minimum.
//!
//! A cause is a fact about the cluster during the outage, known from the events of its nodes and from the effects of
//! faults. The partition with the longest outage is listed first, even if no such fact explains its outage.

use cluster_checks::event::{Stamped, nodes};
use collections::{SortedMap, StableSort};
use history::exchanges::{Exchanges, Periods};
use history::hosts::{host_of, node_name};
use history::topics::named;
use history::{History, Seconds, Setup};
use protocol::run_time::{Time, nanos};
use protocol::{NodeId, TopicPartition, Uuid};
use runtime::Observation;
use scenario::{FaultKind, Scenario, Sides};

use crate::measure::circumstances::OutageRow;
use crate::measure::controllers::ActiveControllers;
use crate::measure::played::PlayedFault;
use crate::measure::{FaultSpan, Gap, Gaps, OUTAGE_NS, gaps, pipelines};
use crate::text::format::duration;

#[cfg(test)]
mod tests;

const VOTER_FAULTS: &[FaultKind] = &[FaultKind::AddVoter, FaultKind::RemoveVoter, FaultKind::ReplaceVoter];
const MISSING_DIRECTORY_FAULTS: &[FaultKind] = &[FaultKind::Wipe, FaultKind::ReplaceVoter, FaultKind::BadStart];
const DISK_FAULTS: &[FaultKind] =
    &[FaultKind::FailDisk, FaultKind::ReadError, FaultKind::WriteError, FaultKind::FsyncError, FaultKind::DiskFull];
/// The faults that end a process.
const FATAL_FAULTS: &[FaultKind] = &[
    FaultKind::Kill,
    FaultKind::Stop,
    FaultKind::PowerOff,
    FaultKind::Wipe,
    FaultKind::ReplaceVoter,
    FaultKind::CrashAt,
    FaultKind::Roll,
    FaultKind::BadStart,
];

/// The facts about a run from which outages are explained.
pub struct OutageFacts<'a> {
    pub setup: &'a Setup,
    /// When partitions were not served.
    pub gaps: &'a Gaps<'a>,
    /// The nodes' infrequent events, such as process starts and partition changes.
    pub milestones: &'a [Stamped],
    /// Which node was the active controller at which time.
    pub active_controllers: &'a ActiveControllers,
    /// The faults, in the order in which they began.
    pub faults: &'a [PlayedFault],
    pub pipelines: &'a Pipelines<'a>,
    pub throttled: &'a [ThrottledWriter<'a>],
    /// When the loads ended.
    pub end_ns: u64,
}

/// A producing load that a quota throttled.
pub struct ThrottledWriter<'a> {
    pub load: &'a str,
    pub topic: &'a str,
    pub periods: &'a Periods,
}

impl<'a> ThrottledWriter<'a> {
    pub(crate) fn all(scenario: &'a Scenario, exchanges: Option<&'a Exchanges>) -> Vec<Self> {
        let mut writers = Vec::new();
        for load in &scenario.loads {
            if let Some(topic) = load.written()
                && let Some(own) = exchanges.and_then(|all| all.get(&load.name.value))
                && own.throttled.responses > 0
            {
                writers.push(Self { load: &load.name.value, topic: &topic.value, periods: &own.throttled.periods });
            }
        }
        writers
    }
}

/// The data that distinguishes a stalled consume-transform-produce pipeline from an unavailable output partition.
#[derive(Default)]
pub struct Pipelines<'a> {
    /// The name of each pipeline, keyed by its output topic.
    writers: SortedMap<&'a str, &'a str>,
    /// The gaps if an output record counts as pending only from the time at which the pipeline read its input.
    gaps: Gaps<'a>,
}

impl<'a> Pipelines<'a> {
    pub fn of(history: &'a History, end_ns: u64) -> Self {
        let writers = pipelines(history).map(|(_, writes)| &history.loads[writes]);
        let writers: SortedMap<&str, &str> = writers.map(|load| (&*load.topic, &*load.name)).collect();
        Self { gaps: if writers.is_empty() { Gaps::new() } else { gaps(history, end_ns) }, writers }
    }

    /// The pipeline that writes to this partition, if it had no output pending for most of the gap.
    fn stalled(&self, partition: &TopicPartition, gap: &Gap) -> Option<&'a str> {
        let name = self.writers.get(&*partition.topic)?;
        let own = self.gaps.get(partition).map_or(&[][..], Vec::as_slice);
        let own =
            own[own.partition_point(|it| it.to_ns <= gap.from_ns)..].iter().take_while(|it| it.from_ns < gap.to_ns);
        (own.map(|it| it.within(gap.from_ns, gap.to_ns)).sum::<u64>() < gap.length_ns() / 2).then_some(name)
    }
}

/// The state of a partition from some time on.
pub struct StateSince<'a> {
    pub at_ns: u64,
    pub leader: NodeId,
    pub isr: &'a [NodeId],
    pub replicas: &'a [NodeId],
}

/// The partitions of an outage that were unavailable for the same reason.
#[derive(Default)]
struct Cause {
    partitions: Vec<String>,
    /// When the last of these partitions got a new leader; 0 if none did.
    replaced_ns: u64,
    /// Whether the partition with the longest gap is among them.
    has_longest: bool,
}

/// An index of the partition states and broker processes of a run over time.
pub struct RunPast<'a> {
    facts: &'a OutageFacts<'a>,
    states: SortedMap<TopicPartition, Vec<StateSince<'a>>>,
    /// For each host, the starts and ends of its processes, as (time in ns, whether a process runs from then on).
    processes: SortedMap<&'a str, Vec<(u64, bool)>>,
    /// The events that took a replica offline.
    offline_events: Vec<&'a Stamped>,
}

/// Every outage, in order of time.
pub fn find(facts: &OutageFacts<'_>) -> Vec<OutageRow> {
    let all = facts.gaps;
    let of = all.len() as u64;
    let long = all.iter().flat_map(|(partition, list)| list.iter().map(move |gap| (*gap, *partition)));
    let mut long: Vec<(Gap, &TopicPartition)> = long.filter(|(gap, _)| gap.length_ns() > OUTAGE_NS).collect();
    // After the workloads have ended, a quota merely slows down their remaining records, which is no outage.
    long.retain(|(gap, partition)| gap.from_ns < facts.end_ns || facts.blame_quota(gap, partition).is_none());
    long.stable_sort();

    // Gaps that overlap in time form one outage.
    let mut outages: Vec<Vec<(Gap, &TopicPartition)>> = Vec::new();
    let mut until = 0;
    for (gap, partition) in long {
        match outages.last_mut() {
            Some(outage) if gap.from_ns < until => outage.push((gap, partition)),
            _ => outages.push(vec![(gap, partition)]),
        }
        until = until.max(gap.to_ns);
    }
    if outages.is_empty() {
        return Vec::new();
    }
    let past = RunPast::of(facts);
    outages.iter().map(|outage| past.row(outage, of)).collect()
}

/// Describes what was wrong with the cluster during one gap; empty if nothing was.
pub(crate) fn causes_of(facts: &OutageFacts<'_>, gap: &Gap, partition: &TopicPartition) -> Vec<String> {
    let past = RunPast::of(facts);
    let mut causes = Vec::new();
    match past.explain_gap(gap, partition) {
        Some((reason, 0)) => causes.push(reason),
        Some((reason, replaced_ns)) => causes.push(format!(
            "{reason}; a new leader took over after {}, and the clients waited {} longer",
            duration(replaced_ns - gap.from_ns),
            duration(gap.to_ns - replaced_ns)
        )),
        None => causes.extend(facts.blame_quota(gap, partition)),
    }
    causes.extend(past.describe_missing_controller(gap.from_ns, gap.to_ns));
    causes
}

impl OutageFacts<'_> {
    /// Blames a quota, if a producer of the partition was throttled for most of the gap.
    fn blame_quota(&self, gap: &Gap, partition: &TopicPartition) -> Option<String> {
        let mut producers = self.throttled.iter().filter(|it| *it.topic == *partition.topic);
        let throttled =
            producers.find(|it| nanos(it.periods.within(Time(gap.from_ns), Time(gap.to_ns))) > gap.length_ns() / 2)?;
        Some(format!("a quota throttled the load {}", throttled.load))
    }
}

impl<'a> RunPast<'a> {
    pub fn of(facts: &'a OutageFacts<'a>) -> Self {
        let mut states: SortedMap<TopicPartition, Vec<StateSince<'a>>> = SortedMap::new();
        let mut newest: SortedMap<TopicPartition, (Uuid, i32)> = SortedMap::new();
        let mut processes: SortedMap<&str, Vec<(u64, bool)>> = SortedMap::new();
        for event in facts.milestones {
            let at_ns = event.at_ns;
            match &event.what {
                Observation::PartitionCommitted {
                    partition, topic_id, partition_epoch, leader, isr, replicas, ..
                } => {
                    let partition = named(partition);
                    // Every controller reports its own commits, so an older state may arrive late.
                    let known = newest.get(&partition);
                    if known.is_none_or(|(topic, epoch)| topic != topic_id || *epoch < partition_epoch.0) {
                        newest.insert(partition.clone(), (*topic_id, partition_epoch.0));
                        states.entry(partition).or_default().push(StateSince { at_ns, leader: *leader, isr, replicas });
                    }
                }
                Observation::ProcessStarted => processes.entry(&event.host).or_default().push((at_ns, true)),
                Observation::ProcessEnded { .. } => processes.entry(&event.host).or_default().push((at_ns, false)),
                _ => {}
            }
        }
        let is_offline = |event: &&Stamped| matches!(event.what, Observation::ReplicaOffline { .. });
        let offline_events = facts.milestones.iter().filter(is_offline).collect();
        Self { facts, states, processes, offline_events }
    }

    /// The last state of a partition that the controller had committed by this time.
    pub fn state_at(&self, partition: &TopicPartition, at_ns: u64) -> Option<&StateSince<'a>> {
        let states = self.states.get(partition)?;
        states[..states.partition_point(|state| state.at_ns <= at_ns)].last()
    }

    /// The most partitions that a topic ever had.
    pub fn partition_count(&self, topic: &str) -> i32 {
        let mut own = self.states.range(TopicPartition::new(topic, 0)..=TopicPartition::new(topic, i32::MAX));
        own.next_back().map_or(0, |(last, _)| last.partition + 1)
    }

    fn row(&self, outage: &[(Gap, &TopicPartition)], of: u64) -> OutageRow {
        let from_ns = outage.iter().map(|(gap, _)| gap.from_ns).min().expect("an outage has a gap");
        let to_ns = outage.iter().map(|(gap, _)| gap.to_ns).max().expect("an outage has a gap");
        let mut partitions: Vec<&TopicPartition> = outage.iter().map(|(_, partition)| *partition).collect();
        partitions.stable_sort();
        partitions.dedup();
        let mut causes: Vec<String> = self.describe_missing_controller(from_ns, to_ns).into_iter().collect();

        // Group the partitions by the reason for their gaps.
        let longest = *outage.iter().rev().max_by_key(|(gap, _)| gap.length_ns()).expect("an outage has a gap");
        let mut by_name = outage.to_vec();
        by_name.stable_sort_by_key(|it| (it.1 != longest.1, it.1));
        let mut reasons: SortedMap<String, Cause> = SortedMap::new();
        for (gap, partition) in by_name {
            let is_longest = (gap, partition) == longest;
            let known =
                self.explain_gap(&gap, partition).or_else(|| Some((self.facts.blame_quota(&gap, partition)?, 0)));
            let Some((reason, until)) =
                known.or_else(|| is_longest.then(|| (self.describe_unexplained(&gap, partition), 0)))
            else {
                continue;
            };
            let cause = reasons.entry(reason).or_default();
            cause.partitions.push(partition.to_string());
            cause.replaced_ns = until.max(cause.replaced_ns);
            cause.has_longest |= is_longest;
        }

        // The reason for the longest gap comes first, then the reasons with the most partitions.
        let mut reasons: Vec<(String, Cause)> = reasons.into_iter().collect();
        reasons.stable_sort_by_key(|(_, cause)| std::cmp::Reverse((cause.has_longest, cause.partitions.len())));
        for (reason, Cause { mut partitions, replaced_ns, .. }) in reasons {
            partitions.dedup();
            let mut cause = format!("{}: {reason}", abbreviate(&partitions));
            if replaced_ns > 0 {
                cause += &format!("; new leaders took over at {}", format_time(replaced_ns));
            }
            causes.push(cause);
        }
        OutageRow { from_ns, to_ns, longest_ns: longest.0.length_ns(), partitions: partitions.len() as u64, of, causes }
    }

    /// Describes the longest period within `from..to` without an active controller, and its reason.
    fn describe_missing_controller(&self, from: u64, to: u64) -> Option<String> {
        if self.facts.setup.nodes.is_empty() {
            return None;
        }
        let (from, to) =
            self.facts.active_controllers.longest_without(from, to).filter(|(from, to)| to - from > OUTAGE_NS / 5)?;
        let mut text = format!("no controller from {} to {}", format_time(from), format_time(to));
        let former = self.facts.active_controllers.last_before(from.max(1)).map(host_of);
        if let Some(missing) = self.missing_voters(from + (to - from) / 2) {
            text.push_str(&format!(": {missing}"));
            text.extend(former.map(|former| format!("; the last active controller was {former}")));
        } else if let Some(former) = former {
            let ill = self.ill(&former, from).map_or(String::new(), |ill| format!(", which was {ill}"));
            text.push_str(&format!(": the last active controller was {former}{ill}"));
        }
        Some(text)
    }

    /// Describes why no majority of the KRaft voters was healthy and connected at this time. `None` if one was.
    pub fn missing_voters(&self, at: u64) -> Option<String> {
        // The events do not tell who the voters are after the voter set has changed.
        if self.spans().any(|span| span.is_any(VOTER_FAULTS)) {
            return None;
        }
        let voters = self.facts.setup.nodes.iter().filter(|node| node.controller);
        let voters: Vec<&str> = voters.map(|node| &*node.host).collect();

        // Find the largest set of healthy voters that one voter can reach.
        let reachable_from = |one: &&str| -> Vec<&str> {
            let with = |other: &&&str| {
                *other == one || self.ill(other, at).is_none() && self.link_fault(one, other, at).is_none()
            };
            voters.iter().filter(with).copied().collect()
        };
        let healthy = voters.iter().filter(|host| self.ill(host, at).is_none());
        let most = healthy.map(reachable_from).max_by_key(Vec::len).unwrap_or_default();
        let majority = voters.len() / 2 + 1;
        if most.len() >= majority {
            return None;
        }

        let mut others: SortedMap<String, Vec<String>> = SortedMap::new();
        for host in voters.iter().filter(|host| !most.contains(host)) {
            let cut = || most.iter().find_map(|other| self.link_fault(host, other, at));
            let state = self.ill(host, at).or_else(|| Some(format!("cut off ({})", cut()?)));
            others.entry(state.unwrap_or_else(|| "apart".to_owned())).or_default().push((*host).to_owned());
        }
        let count = voters.len() - most.len();
        let others: Vec<String> = others.iter().map(|(state, hosts)| format!("{} {state}", hosts.join(", "))).collect();
        Some(format!(
            "{count} of {} voters were missing, and a majority needs {majority}: {}",
            voters.len(),
            others.join("; ")
        ))
    }

    /// Describes how the leader or the ISR of a partition changed during a gap, or up to 500 ms after it.
    fn change_during(&self, gap: &Gap, partition: &TopicPartition) -> Option<String> {
        let states = self.states.get(partition)?;
        let before = states.iter().rfind(|state| state.at_ns <= gap.from_ns)?;
        let after = states.iter().rfind(|state| state.at_ns <= gap.to_ns + OUTAGE_NS)?;
        let left: Vec<NodeId> = before.isr.iter().filter(|node| !after.isr.contains(node)).copied().collect();
        let joined: Vec<NodeId> = after.isr.iter().filter(|node| !before.isr.contains(node)).copied().collect();
        if before.leader != after.leader {
            Some(format!("the leader changed from {} to {}", node_name(before.leader), node_name(after.leader)))
        } else if !left.is_empty() {
            Some(format!("{} left the ISR", nodes(&left)))
        } else {
            (!joined.is_empty()).then(|| format!("{} joined the ISR", nodes(&joined)))
        }
    }

    /// A healthy broker that had left an ISR before a gap, and has joined it again since the gap began.
    fn find_returning(&self, gap: &Gap) -> Option<NodeId> {
        self.states.values().find_map(|states| {
            let (before, after) = states.split_at(states.partition_point(|state| state.at_ns <= gap.from_ns));
            let is_returning = |node: &&NodeId| {
                before.last().is_some_and(|state| !state.isr.contains(node))
                    && before.iter().any(|state| state.isr.contains(node))
                    && self.ill(&host_of(**node), gap.from_ns).is_none()
            };
            after.iter().flat_map(|state| state.isr).find(is_returning).copied()
        })
    }

    /// Describes the circumstances of a gap that the state of the cluster does not explain.
    fn describe_unexplained(&self, gap: &Gap, partition: &TopicPartition) -> String {
        let during = self.spans().filter(|span| gap.within(span.start_ns, span.end_ns) > 0);
        let labels: Vec<String> = during.map(|span| span.label.clone()).collect();
        let what = match self.facts.pipelines.writers.get(&*partition.topic) {
            Some(pipeline) => format!("the pipeline {pipeline} had read records but committed no output"),
            None => "its clients waited".to_owned(),
        };
        if labels.is_empty()
            && let Some(change) = self.change_during(gap, partition)
        {
            return format!("{what} while {change}");
        }
        if labels.is_empty() {
            // The end of a fault may disturb the cluster too. For example, ending a `twin` fault kills a process.
            let ended = self.spans().rfind(|span| span.end_ns.abs_diff(gap.from_ns) < OUTAGE_NS);
            return match (ended, self.find_returning(gap)) {
                (Some(span), _) => format!("{what} just after the end of a fault ({})", span.label),
                (None, Some(node)) => format!("{what} while {} caught up after its return", node_name(node)),
                (None, None) => format!("{what}, and no fault was active"),
            };
        }
        format!("{what}; active faults: {}", abbreviate(&labels))
    }

    /// Returns why a partition was unavailable, and when another leader took over (0 if none did during the gap).
    fn explain_gap(&self, gap: &Gap, partition: &TopicPartition) -> Option<(String, u64)> {
        if let Some(pipeline) = self.facts.pipelines.stalled(partition, gap) {
            return Some((format!("the pipeline {pipeline} had input records but wrote no output"), 0));
        }
        let states = self.states.get(partition)?;
        let length = gap.length_ns();
        // Only early instants are examined: a client may wait for its request timeout long after a new leader exists.
        [length / 8, length / 4, length / 2, OUTAGE_NS / 2, OUTAGE_NS].iter().find_map(|after| {
            let at = gap.from_ns + after;
            if at >= gap.to_ns {
                return None;
            }
            let index = states.partition_point(|state| state.at_ns <= at).checked_sub(1)?;
            let reason = self.explain_state(&states[index], gap, partition, at)?;
            let former = states[..=index].iter().map(|state| state.leader).rfind(|leader| !leader.is_none());
            let next = states[index + 1..].iter().find(|next| !next.leader.is_none() && Some(next.leader) != former);
            let replaced_ns = next.filter(|next| next.at_ns <= gap.to_ns).map_or(0, |next| next.at_ns);
            Some((reason, replaced_ns))
        })
    }

    /// Describes the first problem of a partition at one instant. The more direct causes are tried first.
    fn explain_state(&self, state: &StateSince<'_>, gap: &Gap, partition: &TopicPartition, at: u64) -> Option<String> {
        let hosts = state.isr.iter().map(|node| host_of(*node));
        let ill = hosts.filter_map(|host| Some((self.ill(&host, at)?, host)));
        let mut ill = ill.map(|(ill, host)| format!("{host} was {ill}"));
        let offline = self.offline_replicas(partition, at);
        if state.leader.is_none() && !offline.is_empty() {
            let why: Vec<String> = offline.into_values().chain(ill).collect();
            return Some(format!("no leader; {}", why.join(", ")));
        }
        if state.leader.is_none() {
            let why: Vec<String> = ill.collect();
            let why = if why.is_empty() { String::new() } else { format!(", and {}", why.join(", ")) };
            return Some(format!("no leader; the last ISR was {}{why}", nodes(state.isr)));
        }

        // The leader is down, frozen or isolated, or an in-sync replica is offline.
        let leader = node_name(state.leader);
        if let Some(ill) = self.ill(&leader, at) {
            return Some(format!("led by {leader}, which was {ill}"));
        }
        if let Some(why) = state.isr.iter().find_map(|node| offline.get(node)) {
            return Some(format!("led by {leader}, and {why}"));
        }

        // The ISR is too small, or the leader waits for a follower in it.
        let topic = self.facts.setup.topics.iter().find(|topic| topic.name == *partition.topic);
        let min_isr = topic.map_or(1, |topic| topic.min_isr.min(topic.replicas.into()));
        if i32::try_from(state.isr.len()).is_ok_and(|len| len < min_isr) {
            let why: String = offline.values().map(|why| format!("; {why}")).collect();
            return Some(format!(
                "ISR {} below min.insync.replicas = {min_isr}, led by {leader}{why}",
                nodes(state.isr)
            ));
        }
        if let Some(ill) = ill.next() {
            return Some(format!("led by {leader}, which waited for its ISR: {ill}"));
        }
        let mut others = state.isr.iter().filter(|node| **node != state.leader).map(|node| host_of(*node));
        if let Some((other, label)) =
            others.find_map(|other| Some((other.clone(), self.link_fault(&leader, &other, at)?)))
        {
            return Some(format!("led by {leader}, which waited for its ISR: {other} was cut off ({label})"));
        }
        // Kafka's leader still waits for a follower that the controller has just taken out of the ISR.
        let earlier = self.states.get(partition)?.iter().rfind(|it| it.at_ns + OUTAGE_NS <= gap.from_ns);
        if let Some(why) = earlier.and_then(|earlier| earlier.isr.iter().find_map(|node| offline.get(node))) {
            return Some(format!("led by {leader}, and {why}"));
        }

        // The leader had another fault. An expired certificate is preferred, since a connection reset only exposes it.
        let faults = self.active_faults(at).map(|fault| &fault.span);
        let faults = faults.filter(|span| span.hits > 0 && span.hosts.contains(&leader));
        let fault = faults.max_by_key(|span| span.is(FaultKind::ExpireCertificate))?;
        // A quota is preferred, because its waits were observed, whereas such a fault may be harmless.
        let quota = self.facts.blame_quota(gap, partition);
        quota.or_else(|| Some(format!("led by {leader}, which had a fault ({})", fault.label)))
    }

    /// The running brokers whose replica of the partition was in an offline log directory, each with a description.
    pub fn offline_replicas(&self, partition: &TopicPartition, at: u64) -> SortedMap<NodeId, String> {
        let wanted = Observation::ReplicaOffline { partition: named(partition) };
        let mut offline = SortedMap::new();
        for event in self.offline_events.iter().filter(|event| event.at_ns <= at && event.what == wanted) {
            let host = event.host.to_string();
            // A restart since the event may have brought the directory back.
            let mut changes = self.processes.get(&*host).into_iter().flatten();
            if changes.any(|(since, _)| event.at_ns < *since && *since <= at) {
                continue;
            }
            let is_cause = |span: &&FaultSpan| {
                span.start_ns <= event.at_ns
                    && span.hits > 0
                    && span.hosts.contains(&host)
                    && (span.is_any(DISK_FAULTS) || span.is_any(MISSING_DIRECTORY_FAULTS))
            };
            let cause = self.spans().rfind(is_cause);
            let is_missing = cause.is_some_and(|span| span.is_any(MISSING_DIRECTORY_FAULTS));
            let state = if is_missing { "was missing or unusable" } else { "had failed" };
            let label = cause.map_or(String::new(), |span| format!(" ({})", span.label));
            offline.insert(event.node, format!("its log directory on {host} {state}{label}"));
        }
        offline
    }

    /// The faults that were in effect at this time.
    fn active_faults(&self, at: u64) -> impl Iterator<Item = &'a PlayedFault> {
        self.facts.faults.iter().filter(move |fault| (fault.span.start_ns..fault.span.end_ns).contains(&at))
    }

    /// Describes the host's own problem at this time: it was down, frozen or isolated. `None` if it was healthy.
    pub fn ill(&self, host: &str, at: u64) -> Option<String> {
        let on_host =
            || self.active_faults(at).map(|fault| &fault.span).filter(|span| span.hosts.iter().any(|it| it == host));
        let of_kind = |kinds: &[FaultKind]| on_host().find(|span| span.is_any(kinds));

        let last_change = self.processes.get(host).and_then(|list| list.iter().rfind(|(since, _)| *since <= at));
        if last_change.is_none_or(|(_, is_running)| !is_running) {
            let fault = of_kind(FATAL_FAULTS).or_else(|| on_host().next());
            return Some(fault.map_or("down".to_owned(), |span| format!("down ({})", span.label)));
        }
        if let Some(span) = of_kind(&[FaultKind::Pause, FaultKind::Hang]) {
            return Some(format!("frozen ({})", span.label));
        }
        of_kind(&[FaultKind::Isolate]).map(|span| format!("cut off ({})", span.label))
    }

    fn spans(&self) -> impl DoubleEndedIterator<Item = &'a FaultSpan> + use<'a> {
        self.facts.faults.iter().map(|fault| &fault.span)
    }

    /// The label of the fault that interrupted the link between two hosts, in either direction.
    fn link_fault(&self, one: &str, other: &str, at: u64) -> Option<&'a str> {
        let has = |list: &[String], host: &str| list.iter().any(|known| known == host);
        let separates = |(from, to): &Sides| has(from, one) && has(to, other) || has(from, other) && has(to, one);
        let mut link_faults =
            self.active_faults(at).filter(|fault| fault.span.is_any(&[FaultKind::Cut, FaultKind::Flap]));
        link_faults.find(|fault| fault.sides.as_ref().is_some_and(separates)).map(|fault| fault.span.label.as_str())
    }
}

/// Joins the first three names of a list, followed by the number of the others.
fn abbreviate(list: &[String]) -> String {
    const SHOWN: usize = 3;
    let shown = list[..list.len().min(SHOWN)].join(", ");
    if list.len() > SHOWN { format!("{shown} and {} more", list.len() - SHOWN) } else { shown }
}

fn format_time(nanos: u64) -> String {
    format!("{:.1}", Seconds(nanos))
}
