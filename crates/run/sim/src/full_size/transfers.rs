//! Finds the times in which old data is transferred beside the live traffic, and lets a window reproduce them.
//!
//! A window needs only a few seconds of such a transfer, so it gets that share of the old data. Its page caches shrink
//! by the same share, so that the data is read from disk if it is in the timeline.

use std::ops::Range;

use client::GroupProtocol;
use history::Seconds;
use protocol::run_time::{MILLISECOND, SECOND};
use report::RunResult;
use report::measure::BIN_NS;
use runtime::Observation;
use scenario::{
    Action, At, FaultLine, Group, GroupAssignor, NodeTerm, OffsetReset, ProcessAction, Reassignment, ReassignmentGoal,
    Scenario, Spanned, Work,
};

use crate::outcome::Finished;

/// A shorter transfer is a transition.
const MIN_TRANSFER_NS: u64 = SECOND;
/// A consumer's backlog is a transfer if reading it adds this share to the produced records.
const MIN_EXTRA_SHARE: f64 = 0.1;
/// A backlog has drained when this share of it is left.
const DRAINED_SHARE: f64 = 0.05;
/// No broker is assumed to copy more bytes per second. This limits the data for a transfer that never finished.
const MAX_BYTES_PER_BROKER: f64 = 500e6;
/// The data of a window lasts this many times as long as the window should need it.
const DATA_MARGIN: f64 = 1.5;
/// A page cache keeps at least this many seconds of the live traffic.
const MIN_CACHED_S: f64 = 0.5;
/// A throttle allows a burst whenever it forgets one of its 11 samples. With 2 samples, the bursts take the same share
/// of the time, but are a tenth as long.
const THROTTLE_SAMPLES: &str = "2";
const BURST_SHARE: f64 = 0.1;
/// Old data that no consumer processes has values of this size, because each record costs time.
const LARGE_VALUE: u64 = 8 << 10;

#[derive(Clone, PartialEq)]
pub(super) enum Receiver {
    /// A group, or a load without a group, reads its backlog.
    Reader(String),
    /// A restarted broker copies what it has missed.
    Broker(String),
    Reassignment(Box<Reassignment>),
}

#[derive(Clone)]
pub(super) struct Transfer {
    pub receiver: Receiver,
    /// By topic: the old data through which the transfer goes, in bytes of one replica.
    bytes: Vec<f64>,
    seconds: f64,
}

/// The brokers of a rolling restart catch up alike, so one window represents them all.
impl PartialEq for Transfer {
    fn eq(&self, other: &Self) -> bool {
        matches!((&self.receiver, &other.receiver), (Receiver::Broker(_), Receiver::Broker(_)))
            || self.receiver == other.receiver
    }
}

impl Transfer {
    pub fn describe(&self) -> String {
        match &self.receiver {
            Receiver::Reader(reader) => format!("{reader} reading a backlog"),
            Receiver::Broker(host) => format!("{host} catching up"),
            Receiver::Reassignment(_) => "replicas moving".to_owned(),
        }
    }

    /// The bytes of old data for each second of a window.
    pub fn bytes_per_s(&self) -> f64 {
        self.bytes.iter().sum::<f64>() / self.seconds * DATA_MARGIN
    }

    pub fn is_throttled(&self) -> bool {
        matches!(&self.receiver, Receiver::Reassignment(it) if it.throttle.is_some())
    }

    /// Whether a window can have this transfer without losing records, and without other loads reading the old data.
    pub fn is_reproducible(&self, scenario: &Scenario) -> bool {
        let is_wiped = matches!(self.receiver, Receiver::Broker(_));
        let skips_old_data = scenario.loads.iter().all(|it| it.options.copies_to.is_none() && it.queue().is_none());
        skips_old_data && (!is_wiped || scenario.topics.iter().all(|topic| topic.replicas.value > 1))
    }
}

/// Finds each transfer of a timeline, with its time.
pub(super) fn find(timeline: &Finished) -> Vec<(Range<u64>, Transfer)> {
    let mut found = find_reassignments(timeline);
    found.extend(find_brokers(timeline));
    found.extend(find_readers(&timeline.plan, &timeline.result));
    found.retain(|(time, _)| time.end.saturating_sub(time.start) >= MIN_TRANSFER_NS);
    found
}

fn seconds_of(time: &Range<u64>) -> f64 {
    Seconds(time.end.saturating_sub(time.start)).as_f64()
}

/// The bytes that each topic has received in a time. From time 0 they include its initial data.
fn written_bytes(Finished { plan, result, .. }: &Finished, time: &Range<u64>) -> Vec<f64> {
    let mut bytes = Vec::new();
    for topic in plan.topics.iter().map(|topic| &topic.name.value) {
        let mut sum = if time.start == 0 { plan.initial_size(topic) as f64 } else { 0.0 };
        for row in result.measurements.measured.phases.iter().filter(|row| row.topic == *topic) {
            let overlap = seconds_of(&(row.start_ns.max(time.start)..row.end_ns.min(time.end)));
            sum += row.bytes_within as f64 * overlap / row.seconds().max(f64::MIN_POSITIVE);
        }
        bytes.push(sum);
    }
    bytes
}

/// A transfer of replicas, which no broker receives faster than `throttle`.
fn of_replicas(plan: &Scenario, receiver: Receiver, bytes: Vec<f64>, seconds: f64, throttle: Option<u64>) -> Transfer {
    let limit = throttle.map_or(MAX_BYTES_PER_BROKER, |it| it as f64) * f64::from(plan.cluster.brokers);
    Transfer { receiver, seconds: seconds.max(bytes.iter().sum::<f64>() / limit), bytes }
}

fn find_reassignments(timeline: &Finished) -> Vec<(Range<u64>, Transfer)> {
    let mut found = Vec::new();
    for row in &timeline.result.measurements.operations.reassignments {
        let line = timeline.plan.faults.iter().find(|line| line.label == row.label);
        let played = timeline.faults.iter().find(|fault| fault.span.label == row.label);
        let (Some(Action::Reassignment(action)), Some(played)) = (line.map(|it| &it.action), played) else { continue };

        let mut action = action.clone();
        action.cancel_after = None;
        let mut bytes = written_bytes(timeline, &(0..row.start_ns));
        match &action.goal {
            ReassignmentGoal::Drain { .. } => action.goal = Reassignment::drain(played.span.hosts.iter().cloned()).goal,
            ReassignmentGoal::Topic { topic, .. } => {
                for (other, bytes) in timeline.plan.topics.iter().zip(&mut bytes) {
                    *bytes *= f64::from(other.name.value == topic.value);
                }
            }
            ReassignmentGoal::Add { .. } => {}
        }

        let time = row.start_ns..row.end_ns;
        let receiver = Receiver::Reassignment(Box::new(action));
        found.push((time.clone(), of_replicas(&timeline.plan, receiver, bytes, seconds_of(&time), row.throttle)));
    }
    found
}

/// A broker catches up from the time at which it serves again until no partition is under-replicated.
fn find_brokers(timeline: &Finished) -> Vec<(Range<u64>, Transfer)> {
    let milestones = &timeline.evidence.milestones;
    let mut found = Vec::new();
    for period in timeline.result.measurements.operations.out_of_sync.iter().flatten() {
        let events = milestones.partition_point(|it| it.at_ns < period.start_ns)
            ..milestones.partition_point(|it| it.at_ns < period.end_ns);
        let events = &milestones[events];
        let Some(start) = events.iter().rfind(|it| matches!(it.what, Observation::BrokerRunning { .. })) else {
            continue;
        };

        let is_wiped = events.iter().any(|it| it.host == start.host && matches!(it.what, Observation::DiskReplaced));
        let bytes = written_bytes(timeline, &(if is_wiped { 0 } else { period.start_ns }..start.at_ns));
        let time = start.at_ns..period.end_ns;
        let receiver = Receiver::Broker(start.host.to_string());
        found.push((time.clone(), of_replicas(&timeline.plan, receiver, bytes, seconds_of(&time), period.throttle)));
    }
    found
}

/// In each phase, a consumer reads a backlog from its highest lag until little of that lag is left.
fn find_readers(plan: &Scenario, result: &RunResult) -> Vec<(Range<u64>, Transfer)> {
    let measurements = &result.measurements;
    let Some(origin_ns) = measurements.windows.get(1).map(|window| window.start_ns) else { return Vec::new() };

    let mut found = Vec::new();
    for reader in &measurements.delivery.readers {
        let Some(topic) = plan.topics.iter().position(|topic| topic.name.value == reader.topic) else { continue };
        let noise = plan.resolution(Some(&reader.topic)).records;
        for phase in measurements.windows.iter().filter(|window| window.measured) {
            let bin_of = |at_ns: u64| (((at_ns - origin_ns) / BIN_NS) as usize).min(reader.lag_by_bin.len());
            let Some((bins, drained)) = find_drain(&reader.lag_by_bin[bin_of(phase.start_ns)..bin_of(phase.end_ns)])
            else {
                continue;
            };
            let time = phase.start_ns + bins.start as u64 * BIN_NS..phase.start_ns + bins.end as u64 * BIN_NS;

            let rows = || measurements.measured.phases.iter().filter(|row| row.phase == phase.name);
            let produced = rows().map(report::measure::PhaseRow::throughput).sum::<f64>() * seconds_of(&time);
            let Some(row) = rows().find(|row| row.topic == reader.topic && row.acked_within > 0) else { continue };
            if drained > 2 * noise && drained as f64 > MIN_EXTRA_SHARE * produced {
                let backlog = reader.lag_by_bin[bin_of(time.start)] as f64;
                let mut bytes = vec![0.0; plan.topics.len()];
                bytes[topic] = backlog * row.bytes_within as f64 / row.acked_within as f64;
                let seconds = seconds_of(&time) * backlog / drained as f64;
                found.push((time, Transfer { receiver: Receiver::Reader(reader.reader.clone()), bytes, seconds }));
            }
        }
    }
    found
}

/// The bins in which a lag falls from its peak to nearly its lowest later value, and by how much it falls.
fn find_drain(lag: &[u64]) -> Option<(Range<usize>, u64)> {
    let (start, peak) = lag.iter().enumerate().max_by_key(|(_, lag)| **lag)?;
    let lowest = lag[start..].iter().min()?;
    let drained_at = lowest + ((peak - lowest) as f64 * DRAINED_SHARE) as u64;
    let end = start + lag[start..].iter().position(|lag| *lag <= drained_at)?;
    Some((start..end, peak - lag[end]))
}

/// Adds transfers that begin at `time.start` and last until `time.end`. A broker is stopped at `stop_ns`.
/// `live_bytes_per_s` is what the producers write. Returns the loads that must wait for the transfers to begin.
pub(super) fn add_to_window(
    window: &mut Scenario,
    transfers: &[&Transfer],
    stop_ns: u64,
    time: &Range<u64>,
    live_bytes_per_s: f64,
) -> Vec<Spanned<String>> {
    let mut waiting = Vec::new();
    if transfers.is_empty() {
        return waiting;
    }

    let share_of = |transfer: &Transfer| (DATA_MARGIN * seconds_of(time) / transfer.seconds).min(1.0);
    let mut sizes = Vec::new();
    for (index, topic) in window.topics.iter_mut().enumerate() {
        sizes.push(transfers.iter().map(|it| it.bytes[index] * share_of(it)).fold(0.0, f64::max));
        topic.initial_size = sizes[index] as u64;
    }
    let share = transfers.iter().map(|it| share_of(it)).fold(1.0, f64::min);
    let least = (MIN_CACHED_S * live_bytes_per_s) as u64;
    window.shrink_disk_size("cache", share, least);
    window.shrink_disk_size("dirty", share.max(BURST_SHARE), least);
    window.cluster.config.insert("replication.quota.window.num".to_owned(), THROTTLE_SAMPLES.to_owned());

    // A consumer reads all old data of its topic or none, so it gets whichever is closer to its own backlog.
    let reads_most = |transfer: &Transfer| {
        transfer.bytes.iter().zip(&sizes).any(|(bytes, size)| 2.0 * bytes * share_of(transfer) > *size)
    };
    window.scale.initial_value_size = Some(LARGE_VALUE);
    for load in &mut window.loads {
        let receiver = Receiver::Reader(load.reader().to_owned());
        let Work::Consume { group, .. } = &mut load.work else { continue };
        let handling = &mut load.options.shape.handling;
        if transfers.iter().any(|transfer| transfer.receiver == receiver && reads_most(transfer)) {
            handling.reset = OffsetReset::Earliest;
            waiting.push(load.name.clone());
            if handling.time.is_some() {
                window.scale.initial_value_size = None;
            }
        } else {
            // Only a group can begin at the end of the logs.
            handling.reset = OffsetReset::Latest;
            group.get_or_insert_with(|| classic_group(&load.name.value));
        }
    }

    for transfer in transfers {
        add_faults(window, &transfer.receiver, stop_ns, time.start);
    }
    waiting
}

fn classic_group(name: &str) -> Group {
    let protocol = GroupProtocol::Classic;
    let assignor = GroupAssignor::first(protocol);
    Group { name: name.to_owned(), commit: Group::COMMIT, protocol, assignor, is_static: false }
}

fn add_faults(window: &mut Scenario, receiver: &Receiver, stop_ns: u64, start_ns: u64) {
    const WIPE_NS: u64 = 100 * MILLISECOND;

    let mut add = |at_ns, action, restart_after| {
        let label = format!("transfer-{}", window.faults.len() + 1);
        let mut line = FaultLine::new(At::Absolute(at_ns), action, label);
        line.restart_after = restart_after;
        window.faults.push(line);
    };
    match receiver {
        Receiver::Reader(_) => {}
        Receiver::Reassignment(action) => add(start_ns, Action::Reassignment((**action).clone()), None),
        Receiver::Broker(host) => {
            // The old data is written before any fault, so the broker misses it by losing its disk.
            let hosts = vec![Spanned::new(NodeTerm::Host(host.clone()), 0..0)];
            add(stop_ns, Action::Process(ProcessAction::Stop(hosts.clone())), Some(start_ns - stop_ns));
            add(start_ns - WIPE_NS, Action::Process(ProcessAction::Wipe(hosts)), Some(WIPE_NS));
            window.cluster.controllers = window.cluster.controllers.max(1);
        }
    }
}

#[test]
fn a_backlog_drains_from_its_last_peak_until_little_is_left() {
    assert_eq!(find_drain(&[10, 1_000, 1_000, 700, 400, 50, 30, 10, 20]), Some((2..5, 950)));
    assert_eq!(find_drain(&[10, 20, 30]), Some((2..2, 0)));
    assert_eq!(find_drain(&[]), None);
}
