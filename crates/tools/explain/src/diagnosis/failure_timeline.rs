//! Chooses the outline of a failure timeline: the first violation, the faults before it, and what had happened to the
//! affected replicas.
//!
//! The choice is heuristic, and does not prove that a fault caused the failure. To see only the faults that the failure
//! needs, shrink the scenario first.

use std::time::Duration;

use cluster_checks::event::{Stamped, describe, is_milestone, partition_of};
use history::topics::named;
use protocol::TopicPartition;
use protocol::run_time::Time;
use protocol::topics::METADATA_TOPIC;
use report::measure::FaultSpan;
use report::{CoreRow, StoryRow, ViolationRow, duration};
use runtime::Observation;
use runtime::observation::{ProcessEnd, QuorumRole, ReplicaRole};
use scenario::FaultKind;
use transcript::words;

use super::acknowledgement;
use super::run_index::RunIndex;
use super::steps::NO_HOST;
use super::subject::Subject;
use crate::focus::is_event_of;

/// The outline is filled up to this many lines, if the run has enough events.
const MIN_LINES: usize = 5;
const MAX_LINES: usize = 8;
/// At most this many of the steps that the check itself reported are taken, the latest ones.
const MAX_CHECK_LINES: usize = 3;
/// A message that a fault hit, or a fault that has ended, may explain a violation for this long.
const MAX_CAUSE_AGE: Duration = Duration::from_secs(10);
/// Faults are ranked by their age, multiplied by one of these factors if they seem unrelated to the failure.
const OTHER_HOST_FACTOR: u32 = 3;
const OTHER_TOPIC_FACTOR: u32 = 30;

/// Chooses the outline for `earliest_failure`, the earliest failure, which happened at `at`. `headline_failure` is the
/// failure that heads the report, and may be the same as `earliest_failure`. The most important line comes first.
pub fn select(
    run: &RunIndex<'_>,
    earliest_failure: &ViolationRow,
    headline_failure: &ViolationRow,
    at: Time,
    subject: &Subject,
) -> Vec<StoryRow> {
    let RunIndex { result, events, .. } = run;
    let event = |id: Option<u64>| events.iter().copied().find(|event| Some(event.id) == id);
    let before = |it: &&Stamped| earliest_failure.first_wrong.map_or(Time(it.at_ns) <= at, |id| it.id < id);
    let earlier_events = &events[..events.partition_point(before)];
    // A disk fault for which an event names the file is left out here, because the module `trouble` reports it.
    let faults =
        result.measurements.measured.faults.iter().map(|row| &row.span).filter(|span| !run.has_event_with_file(span));
    let mut outline = Outline {
        earlier_events,
        process_exits: earlier_events
            .iter()
            .copied()
            .filter(|event| matches!(event.what, Observation::ProcessEnded { .. }))
            .collect(),
        at,
        oldest_relevant: at - MAX_CAUSE_AGE,
        partition: subject.partition.clone(),
        hosts: subject.hosts.iter().map(String::as_str).collect(),
        faults: faults.filter(|fault| Time(fault.start_ns) <= at && fault.hits > 0).collect(),
        lines: Vec::new(),
    };

    // Lines are added until the outline is full, so the following calls are in order of importance.
    for line in earliest_failure.story.iter().filter(|line| line.first_wrong) {
        outline.add(line.clone());
    }
    for line in headline_failure.story.iter().filter(|line| line.first_wrong) {
        outline.add(StoryRow { first_wrong: false, ..line.clone() });
    }
    for line in earliest_failure.story.iter().rev().filter(|line| line.by_check).take(MAX_CHECK_LINES) {
        outline.add(line.clone());
    }

    let mut steps = [earliest_failure.first_wrong, headline_failure.first_wrong].into_iter().filter_map(event);
    if let Some((ack, text)) = steps.find_map(|step| acknowledgement::find_contradicted(events, step)) {
        outline.add(StoryRow { text, ..event_row(ack) });
    }
    outline.add_last_failures();
    if let Some(core) = result.findings.core.as_ref().filter(|core| !core.rest.is_empty()) {
        outline.add_partial_recovery(
            core,
            result.measurements.windows.last().map_or(Time::ZERO, |last| Time(last.end_ns)),
        );
    }
    outline.add_nearest_fault();

    match &subject.partition {
        _ if subject.needs_history() => {}
        Some(partition) if partition.topic == METADATA_TOPIC => outline.add_quorum_events(),
        _ => outline.add_replica_events(),
    }
    if let Some(step) = event(earliest_failure.first_wrong) {
        outline.add_election_after_truncation(step, &events[earlier_events.len()..]);
    }
    outline.add_nearest_fault();
    if !subject.needs_history() {
        outline.add_nearest_fault();
        outline.fill_to_minimum();
    }
    outline.lines
}

/// Describes a fault, with its duration if it had ended by `at_ns`.
pub fn describe_fault(span: &FaultSpan, at_ns: u64) -> String {
    let FaultSpan { start_ns, end_ns, .. } = span;
    let what = span.describe();
    let has_ended = start_ns < end_ns && *end_ns <= at_ns;
    if has_ended { format!("{what}, for {}", duration(end_ns - start_ns)) } else { what }
}

fn event_row(event: &Stamped) -> StoryRow {
    let host = event.host.to_string();
    let text = describe(&event.what);
    StoryRow { at_ns: event.at_ns, host, text, first_wrong: false, id: event.id, by_check: false }
}

/// A row that belongs to no host, such as the start of a fault.
fn row_without_host(at: Time, text: String) -> StoryRow {
    StoryRow { at_ns: at.0, host: NO_HOST.to_owned(), text, first_wrong: false, id: 0, by_check: false }
}

struct Outline<'a> {
    /// The events before the first violation.
    earlier_events: &'a [&'a Stamped],
    /// The events among `earlier_events` in which a process ended.
    process_exits: Vec<&'a Stamped>,
    /// The time of the first violation.
    at: Time,
    /// Events before this time are too old to explain the first violation.
    oldest_relevant: Time,
    partition: Option<TopicPartition>,
    hosts: Vec<&'a str>,
    /// The faults that began before the first violation, had an effect, and are not in the failure timeline yet.
    faults: Vec<&'a FaultSpan>,
    /// Invariant: there are at most [`MAX_LINES`] lines, and no event occurs twice.
    lines: Vec<StoryRow>,
}

impl<'a> Outline<'a> {
    fn add(&mut self, line: StoryRow) {
        let same = |known: &StoryRow| {
            known.id == line.id && (line.id > 0 || (known.at_ns, &known.text) == (line.at_ns, &line.text))
        };
        if self.lines.len() < MAX_LINES && !self.lines.iter().any(same) {
            self.lines.push(line);
        }
    }

    fn find_last(&self, is_match: &dyn Fn(&Self, &Stamped) -> bool) -> Option<&'a Stamped> {
        self.earlier_events.iter().copied().rfind(|event| is_match(self, event))
    }

    fn add_last(&mut self, is_match: &dyn Fn(&Self, &Stamped) -> bool) {
        if let Some(event) = self.find_last(is_match) {
            self.add(event_row(event));
        }
    }

    fn is_involved(&self, host: &str) -> bool {
        self.hosts.is_empty() || self.hosts.contains(&host)
    }

    /// Whether an event concerns the failure's partition. This is also true if the event or the failure has no data
    /// partition.
    fn is_of_partition(&self, event: &Stamped) -> bool {
        match (&self.partition, partition_of(&event.what)) {
            (Some(own), Some(other)) if own.topic != METADATA_TOPIC => *own == named(other),
            _ => true,
        }
    }

    /// Whether a log was opened after a restart, rather than by the first process of its host.
    fn is_reopened(&self, opened: &Stamped) -> bool {
        self.process_exits.iter().any(|end| end.host == opened.host && end.id < opened.id)
    }

    /// Adds the last message that a fault hit, and the last exit of a process on an involved host.
    fn add_last_failures(&mut self) {
        let message = self.find_last(&|outline, event| match &event.what {
            Observation::FaultStruck { what, .. } => {
                Time(event.at_ns) >= outline.oldest_relevant && words(what).any(|word| outline.is_involved(word))
            }
            _ => false,
        });
        if let Some(event @ Stamped { what: Observation::FaultStruck { label, what }, .. }) = message {
            let text = match self
                .faults
                .iter()
                .find(|span| span.label == *label)
                .and_then(|span| FaultKind::named(&span.kind))
            {
                Some(FaultKind::ForceError) => format!("{what} gets an injected error (force_error)"),
                Some(FaultKind::LostMessage) => format!("{what} is lost"),
                _ => format!("{what} is delayed"),
            };
            self.faults.retain(|span| span.label != *label);
            self.add(StoryRow { text, ..event_row(event) });
        }

        let end = self.find_last(&|outline, event| {
            let ended = matches!(&event.what, Observation::ProcessEnded { how, .. } if *how != ProcessEnd::Panicked);
            ended && outline.is_involved(&event.host)
        });
        if let Some(event) = end {
            match self.faults.iter().position(|span| span.start_ns == event.at_ns) {
                Some(index) => self.add_fault(index),
                None => self.add(event_row(event)),
            }
        }
    }

    /// Adds the remaining fault that is nearest in time to the first violation. Faults on other hosts count as further
    /// away, and faults on other topics as further still.
    fn add_nearest_fault(&mut self) {
        let is_near =
            |index: &usize| self.lines.len() < MIN_LINES || Time(self.faults[*index].end_ns) >= self.oldest_relevant;
        let distance = |span: &FaultSpan| {
            let age = (self.at - Time(span.start_ns)) + 2 * (self.at - Time(span.end_ns));
            let factor: u32 = match &self.partition {
                Some(own) if span.hosts.is_empty() && !span.action.ends_with(own.topic.as_str()) => OTHER_TOPIC_FACTOR,
                _ if span.hosts.iter().any(|host| self.is_involved(host)) => 1,
                _ => OTHER_HOST_FACTOR,
            };
            factor * (age + MAX_CAUSE_AGE / 10)
        };
        if let Some(index) = (0..self.faults.len()).filter(is_near).min_by_key(|index| distance(self.faults[*index])) {
            self.add_fault(index);
        }
    }

    fn add_fault(&mut self, index: usize) {
        let fault = self.faults.remove(index);
        self.add(row_without_host(Time(fault.start_ns), describe_fault(fault, self.at.0)));
        self.faults.retain(|span| span.describe() != fault.describe());
    }

    /// Adds a line if the violation happened in the recovery test that began at `since`. In that test, faults are
    /// healed only on some hosts (the `core`), which must recover without the others.
    fn add_partial_recovery(&mut self, core: &CoreRow, since: Time) {
        let until = Time(core.healed_ns + core.took_ns.unwrap_or(core.bound.total_ns));
        if (since..=until + MAX_CAUSE_AGE / 5).contains(&self.at) {
            let rest: Vec<String> = core.rest.iter().map(|(host, how)| format!("{host}: {how}")).collect();
            self.add(row_without_host(
                since,
                format!(
                    "faults are healed only on {}, which must recover alone ({})",
                    core.hosts.join(", "),
                    rest.join(", ")
                ),
            ));
        }
    }

    /// If `step` truncated a log, and that replica became the leader before it had fetched the records again, adds the
    /// election and the last exit of a process before it.
    fn add_election_after_truncation(&mut self, step: &Stamped, later: &[&Stamped]) {
        let Observation::Truncated { partition: truncated_partition, from, .. } = &step.what else { return };
        let election_index = later.iter().position(|event| match &event.what {
            Observation::ReplicaRole { partition, role: ReplicaRole::Leader, log_end_offset, .. } => {
                partition == truncated_partition && event.host == step.host && log_end_offset < from
            }
            _ => false,
        });
        let Some(election_index) = election_index else { return };
        let end = later[..election_index].iter().rfind(|event| matches!(event.what, Observation::ProcessEnded { .. }));
        self.add(event_row(later[election_index]));
        if let Some(end) = end {
            self.add(event_row(end));
        }
    }

    /// Adds the last election of the KRaft quorum, and the last change and the last flush of an involved metadata log.
    fn add_quorum_events(&mut self) {
        self.add_last(&|_, event| matches!(event.what, Observation::QuorumState { role: QuorumRole::Leader, .. }));
        self.add_last(&|outline, event| {
            use Observation::{QuorumOpened, QuorumReset, QuorumSnapshot, QuorumTruncated};
            let changed = matches!(
                event.what,
                QuorumOpened { .. } | QuorumReset { .. } | QuorumSnapshot { .. } | QuorumTruncated { .. }
            );
            changed && outline.is_involved(&event.host)
        });
        self.add_last(&|outline, event| {
            matches!(event.what, Observation::QuorumFlushed { .. }) && outline.is_involved(&event.host)
        });
    }

    /// Adds the last change of an involved log other than an append, the election of the current leader, and the last
    /// change of the ISR.
    fn add_replica_events(&mut self) {
        self.add_last(&|outline, event| match &event.what {
            _ if !outline.is_involved(&event.host) || !outline.is_of_partition(event) => false,
            Observation::Truncated { from, to, .. } => to < from,
            Observation::LogOpened { .. } => outline.is_reopened(event),
            Observation::LogCleaned { .. } | Observation::LogRemoved { .. } => true,
            _ => false,
        });

        // The election is the first metadata change that has the current leader epoch.
        let epoch = |event: &'a Stamped| match &event.what {
            Observation::PartitionCommitted { partition, leader_epoch, .. } => Some((partition, *leader_epoch)),
            _ => None,
        };
        let states = || self.earlier_events.iter().copied().filter(|event| self.is_of_partition(event));
        let current_epoch = states().rev().find_map(epoch);
        let Some(election) = states().find(|event| current_epoch.is_some() && epoch(event) == current_epoch) else {
            return;
        };
        let Observation::PartitionCommitted { partition_epoch: elected_in, .. } = &election.what else { return };
        self.add(event_row(election));
        self.add_last(&|outline, event| match &event.what {
            Observation::Isr { partition_epoch, committed, maximal, .. } if event.id > election.id => {
                (partition_epoch > elected_in || committed != maximal) && outline.is_of_partition(event)
            }
            _ => false,
        });
    }

    /// Fills the outline up to [`MIN_LINES`]: first with the last events of the failure's partition or hosts, and then
    /// with any other rare events.
    fn fill_to_minimum(&mut self) {
        let is_own = |event: &&&Stamped| match &self.partition {
            Some(own) if own.topic != METADATA_TOPIC => is_event_of(event, own),
            _ => self.hosts.contains(&&*event.host),
        };
        let own = self.earlier_events.iter().rev().filter(is_own);
        let events = own.chain(self.earlier_events.iter().rev().filter(|event| is_milestone(&event.what)));

        // These events are left out, because other lines say the same.
        use Observation::{FaultBegan, LogFlushed, ProcessEnded, Truncating};
        let events = events.filter(|it| {
            !matches!(it.what, FaultBegan { .. } | LogFlushed { .. } | ProcessEnded { .. } | Truncating { .. })
        });
        for line in events.take(2 * MIN_LINES).map(|event| event_row(event)).collect::<Vec<_>>() {
            if self.lines.len() < MIN_LINES {
                self.add(line);
            }
        }
    }
}
