//! The lanes of a page: the states of hosts, partitions, groups and transactions over time.

use std::collections::BTreeMap;

use audit::event::{Stamped, describe, nodes};
use explain::played::Played;
use history::hosts::{is_broker, node_name};
use history::{Transaction, counted};
use protocol::{Offset, TopicPartition};
use report::ViolationRow;
use runtime::Observation;
use runtime::observation::{ProcessEnd, ReplicaRole};
use serde::Serialize;

/// The most states and marks of all lanes together.
const ITEMS: usize = 8_000;
/// The most points of a high watermark.
const POINTS: usize = 1_000;

/// The kinds of lanes, in their order on the page.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
enum Section {
    Hosts,
    Partitions,
    Groups,
    Transactions,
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
    /// What the lane shows of it.
    aspect: &'static str,
    states: Vec<Item>,
    marks: Vec<Item>,
    /// Times in ns and offsets.
    curve: Vec<(u64, i64)>,
}

#[derive(Default)]
struct Lanes {
    list: Vec<Lane>,
    /// The index of each lane, by its name and aspect.
    places: BTreeMap<String, usize>,
    /// The offset of the last metadata record. A controller that restarts reports the past again.
    last_offset: Option<Offset>,
}

/// The lanes of a run, and the number of those for which there was no room. Those of a failure come first, then hot
/// partitions. A lane that is too long keeps what is nearest to the failure.
pub fn lanes(played: &Played, failure: Option<&ViolationRow>) -> (Vec<Lane>, usize) {
    let mut lanes = Lanes::default();
    for host in played.plan.cluster.hosts() {
        lanes.lane(Section::Hosts, &host, "").states.push(item(0, "idle", "down"));
    }
    played.evidence.milestones.iter().for_each(|event| lanes.observe(event));
    let history = &played.evidence.history;
    history.transactions.iter().for_each(|transaction| lanes.transaction(transaction));
    lanes.high_watermarks(played);
    let failed = failure.and_then(|failure| failure.partition.as_ref());
    let busiest = &played.result.delivery.partitions;
    let hot: Vec<&str> = busiest.iter().filter(|row| row.is_hot).map(|row| row.partition.as_str()).collect();
    let all = lanes.list.len();
    let mut list = lanes.list;
    list.sort_by_cached_key(|lane| {
        let stem = lane.name.trim_end_matches(|letter: char| letter.is_ascii_digit()).to_owned();
        let urgency =
            (Some(&lane.name) != failed, hot.iter().position(|name| *name == lane.name).unwrap_or(usize::MAX));
        (lane.section, urgency, stem.starts_with("__"), stem, lane.name.len(), lane.name.clone())
    });
    let mut room = [120_usize, 72, 24, 24];
    list.retain(|lane| {
        room[lane.section as usize].checked_sub(1).map(|rest| room[lane.section as usize] = rest).is_some()
    });
    let length = |lane: &Lane, most: usize| lane.states.len().min(most) + lane.marks.len().min(most);
    let mut most = ITEMS;
    while list.iter().map(|lane| length(lane, most)).sum::<usize>() > ITEMS {
        most /= 2;
    }
    let focus = failure.and_then(|failure| failure.at_ns).unwrap_or(0);
    for lane in &mut list {
        let cut = keep_near(&mut lane.states, focus, most);
        lane.states.extend(cut.map(|at_ns| item(at_ns, "idle", "too many states to show")));
        keep_near(&mut lane.marks, focus, most);
    }
    let left_out = all - list.len();
    (list, left_out)
}

/// Keeps `most` items around a time. Returns the time from which on later ones are missing.
fn keep_near(items: &mut Vec<Item>, at_ns: u64, most: usize) -> Option<u64> {
    let from = items.partition_point(|item| item.at_ns <= at_ns).saturating_sub(most * 3 / 4);
    items.drain(..from.min(items.len().saturating_sub(most)));
    items.drain(most.min(items.len())..).next().map(|item| item.at_ns)
}

fn item(at_ns: u64, tone: &str, text: &str) -> Item {
    Item { at_ns, tone: tone.to_owned(), text: text.chars().take(120).collect() }
}

impl Lane {
    fn enter(&mut self, event: &Stamped, tone: &str, text: &str) {
        if self.states.last().is_none_or(|last| last.text != text) {
            self.states.push(item(event.at_ns, tone, text));
        }
    }

    fn mark(&mut self, event: &Stamped) {
        self.marks.push(item(event.at_ns, "bad", &format!("{} {}", event.host, describe(&event.what))));
    }
}

impl Lanes {
    fn lane(&mut self, section: Section, name: &str, aspect: &'static str) -> &mut Lane {
        let index = *self.places.entry(format!("{aspect}:{name}")).or_insert(self.list.len());
        if index == self.list.len() {
            let name = name.to_owned();
            self.list.push(Lane { section, name, aspect, states: Vec::new(), marks: Vec::new(), curve: Vec::new() });
        }
        &mut self.list[index]
    }

    /// The high watermarks of the leaders. In a run that has not kept all its events, those that clients saw.
    fn high_watermarks(&mut self, played: &Played) {
        let mut add = |partition: &TopicPartition, at_ns: u64, offset: Offset| {
            self.lane(Section::Partitions, &partition.to_string(), "high watermark").curve.push((at_ns, offset.0));
        };
        let history = &played.evidence.history;
        if played.has(&(0..u64::MAX)) {
            for event in &played.evidence.traffic {
                if let Observation::HighWatermark { partition, role: ReplicaRole::Leader, to, .. } = &event.what {
                    add(partition, event.at_ns, *to);
                }
            }
        } else {
            history.latest.iter().for_each(|it| add(&history.partitions[it.partition as usize], it.at_ns, it.offset));
        }
        for curve in self.list.iter_mut().map(|lane| &mut lane.curve).filter(|curve| curve.len() > POINTS) {
            *curve = curve.iter().step_by(curve.len().div_ceil(POINTS)).chain(curve.last()).copied().collect();
        }
    }

    /// A transaction as its producer knows it. One without a commit is shown until the next one begins.
    fn transaction(&mut self, transaction: &Transaction) {
        let Transaction { id, producer: (producer, epoch), began_ns, asked_ns, committed_ns, sends, .. } = transaction;
        let (tone, end) = match (asked_ns, committed_ns) {
            (_, Some(_)) => ("good", "committed"),
            (Some(_), None) => ("warn", "commit not confirmed"),
            (None, None) => ("idle", "not committed"),
        };
        let states = &mut self.lane(Section::Transactions, id, "outcome").states;
        // The transaction of a fenced producer may end after its successor's has begun.
        states.pop_if(|last| last.at_ns > *began_ns);
        states.push(item(
            *began_ns,
            tone,
            &format!("{end}, {}, producer {producer} epoch {epoch}", counted(sends.len(), "record")),
        ));
        states.extend(committed_ns.map(|at_ns| item(at_ns, "", "")));
    }

    fn observe(&mut self, event: &Stamped) {
        let host = &*event.host;
        match &event.what {
            Observation::QuorumState { epoch, .. } => {
                self.lane(Section::Hosts, "quorum", "leader").enter(event, host, &format!("{host} epoch {epoch}"));
            }
            Observation::PartitionCommitted { partition, leader, leader_epoch, isr, replicas, offset, .. }
                if Some(*offset) >= self.last_offset =>
            {
                self.last_offset = Some(*offset);
                let name = partition.to_string();
                let led_by = node_name(*leader);
                let (tone, led_by) = if leader.is_none() { ("bad", "none") } else { (&*led_by, &*led_by) };
                self.lane(Section::Partitions, &name, "leader").enter(
                    event,
                    tone,
                    &format!("{led_by} epoch {leader_epoch}"),
                );
                let tone = if isr.len() < replicas.len() { "warn" } else { "idle" };
                self.lane(Section::Partitions, &name, "ISR").enter(event, tone, &nodes(isr));
            }
            Observation::TopicDeleted { topic, .. } => {
                let is_of_it = |lane: &&mut Lane| lane.name.rsplit_once('/').is_some_and(|(own, _)| own == &**topic);
                self.list.iter_mut().filter(is_of_it).for_each(|lane| lane.enter(event, "idle", "deleted"));
            }
            Observation::Truncated { partition, from, to, .. } if to < from => {
                self.lane(Section::Partitions, &partition.to_string(), "ISR").mark(event);
            }
            Observation::GroupState { group, state, generation, members, .. } => {
                let tone = match *state {
                    "Stable" => "good",
                    "Empty" | "Dead" => "idle",
                    _ => "warn",
                };
                let text = format!("{generation} {state}, {}, at {host}", counted(*members, "member"));
                self.lane(Section::Groups, group, "generation").enter(event, tone, &text);
            }
            _ => {
                if let Some(index) = self.places.get(&format!(":{host}")) {
                    of_host(&mut self.list[*index], event);
                }
            }
        }
    }
}

fn of_host(lane: &mut Lane, event: &Stamped) {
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
            return lane.mark(event);
        }
        _ => return,
    };
    lane.enter(event, tone, text);
}
