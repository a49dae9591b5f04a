//! The lanes of a run's page. A lane is a horizontal strip of the timeline that shows the states of one host,
//! partition, group or transactional id over time.

use cluster_checks::event::{Stamped, describe, nodes};
use collections::SortedMap;
use explain::played::RecordedRun;
use history::Transaction;
use history::hosts::{is_broker, node_name};
use protocol::run_time::Time;
use protocol::{GroupState, Offset, TopicPartition};
use report::ViolationRow;
use report::measure::OUTAGE_NS;
use runtime::Observation;
use runtime::observation::{ProcessEnd, ReplicaRole};
use serde::Serialize;
use wording::counted;

use crate::outliers;

/// The maximum number of states and marks in all lanes together.
const MAX_ITEMS: usize = 8_000;
/// The maximum number of points in the curve of a high watermark.
const MAX_CURVE_POINTS: usize = 1_000;

/// The kinds of lanes, in their order on the page.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
enum Section {
    Hosts,
    Groups,
    Partitions,
    Transactions,
}

impl Section {
    const fn max_lanes(self) -> usize {
        match self {
            Self::Hosts => 120,
            Self::Partitions => 72,
            Self::Groups | Self::Transactions => 24,
        }
    }
}

/// A state, which lasts until the next one, or something that happened at an instant.
#[derive(Serialize)]
struct Item {
    at_ns: u64,
    /// `good`, `warn`, `bad`, `idle`, or the name of a host for its colour; empty for a gap.
    tone: String,
    text: String,
}

#[derive(Serialize)]
pub struct Lane {
    section: Section,
    /// The host, partition, group or transactional id.
    name: String,
    /// Which property of the named object the lane shows, such as `leader` or `ISR`. It is empty for a host.
    aspect: &'static str,
    states: Vec<Item>,
    marks: Vec<Item>,
    /// The high watermark over time, as pairs of a time in nanoseconds and an offset.
    curve: Vec<(u64, i64)>,
}

#[derive(Default)]
struct Lanes {
    list: Vec<Lane>,
    /// The index of each lane, by its name and aspect.
    indexes: SortedMap<String, usize>,
    /// The offset of the latest metadata record seen. A restarted controller reports old records again, and those are
    /// ignored.
    last_metadata_offset: Option<Offset>,
}

/// Builds the lanes of a run, and returns them with the number of lanes that were left out. The lanes of the failure's
/// partition come first, then those of hot or slow partitions. A lane with too many items keeps the items nearest to
/// the failure.
pub fn lanes(played: &RecordedRun, failure: Option<&ViolationRow>) -> (Vec<Lane>, usize) {
    let mut lanes = Lanes::default();
    for host in played.plan.cluster.hosts() {
        lanes.lane(Section::Hosts, &host, "").states.push(item(Time::ZERO, "idle", "down"));
    }
    for event in &played.evidence.milestones {
        lanes.observe(event);
    }
    for transaction in &played.evidence.history.transactions {
        lanes.add_transaction(transaction);
    }
    lanes.add_high_watermarks(played);

    // Within a section, similar groups and internal topics come last. Names are in natural order: `b2` before `b10`.
    let failed = failure.and_then(|failure| failure.partition.as_ref());
    let busiest = &played.result.measurements.delivery.partitions;
    let notable = busiest.iter().filter(|row| row.is_hot || row.p99_us * 1_000 > OUTAGE_NS);
    let notable = Vec::from_iter(notable.map(|row| row.partition.as_str()));
    let similar_groups = outliers::similar_groups(&played.result.measurements.measured.groups);
    let all = lanes.list.len();
    let mut list = lanes.list;
    list.sort_by_cached_key(|lane| {
        let stem = lane.name.trim_end_matches(|letter: char| letter.is_ascii_digit()).to_owned();
        let urgency =
            (Some(&lane.name) != failed, notable.iter().position(|name| *name == lane.name).unwrap_or(usize::MAX));
        let is_similar = lane.section == Section::Groups && similar_groups.contains(lane.name.as_str());
        (lane.section, urgency, is_similar, stem.starts_with("__"), stem, lane.name.len(), lane.name.clone())
    });

    // Each section keeps only its first lanes.
    let mut counts: SortedMap<Section, usize> = SortedMap::new();
    list.retain(|lane| {
        let count = counts.entry(lane.section).or_default();
        *count += 1;
        *count <= lane.section.max_lanes()
    });

    // Halve the limit for each lane until all lanes together are small enough.
    let length = |lane: &Lane, limit: usize| lane.states.len().min(limit) + lane.marks.len().min(limit);
    let mut limit = MAX_ITEMS;
    while list.iter().map(|lane| length(lane, limit)).sum::<usize>() > MAX_ITEMS {
        limit /= 2;
    }
    let focus = failure.and_then(|failure| failure.at_ns).map_or(Time::ZERO, Time);
    for lane in &mut list {
        if let Some(dropped_from) = keep_near(&mut lane.states, focus, limit) {
            lane.states.push(item(dropped_from, "idle", "too many states to show"));
        }
        keep_near(&mut lane.marks, focus, limit);
    }
    let left_out = all - list.len();
    (list, left_out)
}

/// Keeps at most `limit` items around the time `at`, about three quarters of them before it. Returns the time of the
/// first later item that was dropped, if any.
fn keep_near(items: &mut Vec<Item>, at: Time, limit: usize) -> Option<Time> {
    let from = items.partition_point(|item| Time(item.at_ns) <= at).saturating_sub(limit * 3 / 4);
    items.drain(..from.min(items.len().saturating_sub(limit)));
    items.drain(limit.min(items.len())..).next().map(|item| Time(item.at_ns))
}

fn item(at: Time, tone: &str, text: &str) -> Item {
    Item { at_ns: at.0, tone: tone.to_owned(), text: text.chars().take(120).collect() }
}

impl Lane {
    /// Begins a new state at the time of the event, unless the lane is already in that state.
    fn enter_state(&mut self, event: &Stamped, tone: &str, text: &str) {
        if self.states.last().is_none_or(|last| last.text != text) {
            self.states.push(item(Time(event.at_ns), tone, text));
        }
    }

    /// Marks an event that happened at an instant, such as a truncation or a disk fault.
    fn add_mark(&mut self, event: &Stamped) {
        self.marks.push(item(Time(event.at_ns), "bad", &format!("{} {}", event.host, describe(&event.what))));
    }
}

impl Lanes {
    /// Returns the lane with this name and aspect, and creates it if it does not exist yet.
    fn lane(&mut self, section: Section, name: &str, aspect: &'static str) -> &mut Lane {
        let index = *self.indexes.entry(format!("{aspect}:{name}")).or_insert(self.list.len());
        if index == self.list.len() {
            let name = name.to_owned();
            self.list.push(Lane { section, name, aspect, states: Vec::new(), marks: Vec::new(), curve: Vec::new() });
        }
        &mut self.list[index]
    }

    /// Adds the high watermarks of the leaders. If the run did not retain all its events, the latest offsets that
    /// clients saw are used instead.
    fn add_high_watermarks(&mut self, played: &RecordedRun) {
        let mut add = |partition: &TopicPartition, at: Time, offset: Offset| {
            self.lane(Section::Partitions, &partition.to_string(), "high watermark").curve.push((at.0, offset.0));
        };
        let history = &played.evidence.history;
        if played.has(&(0..u64::MAX)) {
            for event in &played.evidence.traffic {
                if let Observation::HighWatermark { partition, role: ReplicaRole::Leader, to, .. } = &event.what {
                    add(partition, Time(event.at_ns), *to);
                }
            }
        } else {
            for latest in &history.latest {
                add(&history.partitions[latest.partition as usize], Time(latest.at_ns), latest.offset);
            }
        }
        for curve in self.list.iter_mut().map(|lane| &mut lane.curve).filter(|curve| curve.len() > MAX_CURVE_POINTS) {
            *curve =
                curve.iter().step_by(curve.len().div_ceil(MAX_CURVE_POINTS)).chain(curve.last()).copied().collect();
        }
    }

    /// Adds a transaction with the outcome that its producer saw. A transaction without a commit is shown until the
    /// next one begins.
    fn add_transaction(&mut self, transaction: &Transaction) {
        let Transaction { id, producer: (producer, epoch), began_ns, asked_ns, committed_ns, sends, .. } = transaction;
        let (tone, end) = match (asked_ns, committed_ns) {
            (_, Some(_)) => ("good", "committed"),
            (Some(_), None) => ("warn", "commit not confirmed"),
            (None, None) => ("idle", "not committed"),
        };
        let states = &mut self.lane(Section::Transactions, id, "outcome").states;
        // The transaction of a fenced producer may end after its successor's has begun.
        states.pop_if(|last| last.at_ns > *began_ns);
        let text = format!("{end}, {}, producer {producer} epoch {epoch}", counted(sends.len(), "record"));
        states.push(item(Time(*began_ns), tone, &text));
        if let Some(committed_ns) = committed_ns {
            states.push(item(Time(*committed_ns), "", ""));
        }
    }

    fn observe(&mut self, event: &Stamped) {
        let host = &*event.host;
        match &event.what {
            Observation::QuorumState { epoch, .. } => {
                self.lane(Section::Hosts, "quorum", "leader").enter_state(
                    event,
                    host,
                    &format!("{host} epoch {epoch}"),
                );
            }
            Observation::PartitionCommitted { partition, leader, leader_epoch, isr, replicas, offset, .. }
                if Some(*offset) >= self.last_metadata_offset =>
            {
                self.last_metadata_offset = Some(*offset);
                let name = partition.to_string();
                let led_by = node_name(*leader);
                let (tone, led_by) = if leader.is_none() { ("bad", "none") } else { (&*led_by, &*led_by) };
                let text = format!("{led_by} epoch {leader_epoch}");
                self.lane(Section::Partitions, &name, "leader").enter_state(event, tone, &text);
                let tone = if isr.len() < replicas.len() { "warn" } else { "idle" };
                self.lane(Section::Partitions, &name, "ISR").enter_state(event, tone, &nodes(isr));
            }
            Observation::TopicDeleted { topic, .. } => {
                for lane in &mut self.list {
                    if lane.name.rsplit_once('/').is_some_and(|(lane_topic, _)| lane_topic == &**topic) {
                        lane.enter_state(event, "idle", "deleted");
                    }
                }
            }
            Observation::Truncated { partition, from, to, .. } if to < from => {
                self.lane(Section::Partitions, &partition.to_string(), "ISR").add_mark(event);
            }
            Observation::GroupState { group, state, generation, members, .. } => {
                let tone = match *state {
                    GroupState::Stable => "good",
                    GroupState::Empty | GroupState::Dead => "idle",
                    _ => "warn",
                };
                let text = format!("{generation} {state}, {}, at {host}", counted(*members, "member"));
                self.lane(Section::Groups, group, "generation").enter_state(event, tone, &text);
            }
            Observation::GroupSeen { group, is_stable, generation, members, .. } => {
                let (tone, state) = if *is_stable { ("good", "Stable") } else { ("warn", "Rebalancing") };
                let text = format!("{generation} {state}, {}, at {host}", counted(*members, "member"));
                self.lane(Section::Groups, group, "generation").enter_state(event, tone, &text);
            }
            _ => {
                if let Some(index) = self.indexes.get(&format!(":{host}")) {
                    observe_host(&mut self.list[*index], event);
                }
            }
        }
    }
}

fn observe_host(lane: &mut Lane, event: &Stamped) {
    let (tone, text) = match &event.what {
        Observation::ProcessStarted if is_broker(&event.host) => ("idle", "started"),
        Observation::ProcessStarted => ("good", "up"),
        Observation::BrokerRunning { .. } => ("good", "running"),
        Observation::BrokerFenced { .. } => ("warn", "fenced"),
        Observation::ProcessEnded { how: ProcessEnd::Exited, .. } => ("bad", "stopped"),
        Observation::ProcessEnded { how: ProcessEnd::Killed, .. } => ("bad", "killed"),
        Observation::ProcessEnded { how: ProcessEnd::PowerLost, .. } => ("bad", "no power"),
        Observation::ProcessEnded { how: ProcessEnd::Panicked, .. } => ("bad", "panicked"),
        Observation::Fatal { .. } | Observation::DiskFault { .. } | Observation::DiskReplaced => {
            return lane.add_mark(event);
        }
        _ => return,
    };
    lane.enter_state(event, tone, text);
}
