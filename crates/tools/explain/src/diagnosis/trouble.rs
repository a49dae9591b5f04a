//! Finds what went wrong on the affected nodes, however long before the failure: their warnings and errors, their disk
//! faults, and the records that they lost.
//!
//! Each line gets a "remoteness", a score of how unlikely it is to explain the failure. The score is higher if the line
//! is not about an affected log, is not from an affected node, is less severe, or is later than the failure. Lines are
//! sorted by this score, and then by their distance in time from the first violation.

use cluster_checks::event::{Stamped, describe};
use collections::{SortedMap, SortedSet, StableSort};
use history::hosts::host_of;
use protocol::{NodeId, TopicPartition};
use report::{StepRank, story_time};
use runtime::{DiskFaultKind, Observation};
use scenario::FaultKind;
use transcript::{LogLine, Moment, words};

use super::affected::Affected;
use super::failure_timeline::describe_fault;
use super::line::{Line, LineClass};
use super::run_index::{RunIndex, moment};
use super::steps::NO_HOST;
use crate::focus::{log_of, metadata_log, parse_partition, parse_partition_or_path};

/// Lines up to this remoteness are evidence, and take precedence over all requests.
const MAX_EVIDENCE_REMOTENESS: usize = 3;
/// Lines up to this remoteness are context. The others are left out.
const MAX_REMOTENESS: usize = 5;
/// At most this many lines are ranked as evidence. Further lines are context, so that a node with many warnings does
/// not push the elections and faults off the screen.
const MAX_EVIDENCE_LINES: usize = 6;
const MAX_LINES: usize = 16;
/// Two log lines are repetitions if this many of their first words are equal. Words with digits are ignored.
const PATTERN_WORDS: usize = 6;
/// The remoteness that is added for a node which is not affected, but has a replica of an affected log.
const RELATED_NODE_REMOTENESS: usize = 1;
/// The remoteness that is added for a node which has nothing to do with the failure.
const UNRELATED_NODE_REMOTENESS: usize = 3;

/// Which log a line is about. The variant's number is added to the line's remoteness.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum LogScope {
    AffectedLog = 0,
    WholeNode = 1,
    OtherLog = 4,
}

/// How serious a problem is. The variant's number is added to the line's remoteness.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Severity {
    /// A fault that changes what a disk stores, or a loss of committed records.
    Damage = 0,
    /// An error in a node's log, or a failed disk operation.
    Error = 1,
    Warning = 2,
}

/// Lines with the same key are repetitions.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct RepetitionKey {
    host: String,
    log_scope: LogScope,
    pattern: String,
}

struct Candidate {
    line: Line,
    pattern: String,
    severity: Severity,
    remoteness: usize,
}

/// The times of a failure, in ns.
#[derive(Clone, Copy)]
pub struct FailureTimes {
    pub first_violation: u64,
    /// When a check noticed the failure.
    pub noticed: u64,
    /// Lines later than this time are left out.
    pub until: u64,
}

struct Collector<'a> {
    run: &'a RunIndex<'a>,
    affected: &'a Affected,
    times: FailureTimes,
    /// The repetitions of each line, in order of time.
    candidates: SortedMap<RepetitionKey, Vec<Candidate>>,
}

/// Selects the lines about problems on the affected nodes, and ranks them for the failure timeline.
pub fn select(run: &RunIndex<'_>, affected: &Affected, times: FailureTimes) -> Vec<(Line, StepRank)> {
    let mut collector = Collector { run, affected, times, candidates: SortedMap::new() };
    collector.add_warnings();
    collector.add_corrupted_files();
    collector.add_disk_events();
    collector.add_disk_faults_without_file();
    collector.add_losses();

    // Fold the repetitions of each line into the one that is most relevant.
    let order = |it: &Candidate| (it.remoteness, it.line.at.at_ns.abs_diff(times.first_violation));
    let mut folded = Vec::new();
    for mut repetitions in collector.candidates.into_values() {
        let count = repetitions.len();
        let first = story_time(repetitions[0].line.at.at_ns);
        let last = story_time(repetitions[count - 1].line.at.at_ns);
        repetitions.stable_sort_by_key(order);
        let mut nearest = repetitions.swap_remove(0);
        if count > 1 {
            let when = if first == last { String::new() } else { format!(", {first} to {last}") };
            nearest.line.text += &format!(" [{count} similar{when}]");
        }
        folded.push(nearest);
    }

    // If several nodes log the same line, only the first keeps its rank, because different lines say more than copies.
    folded.stable_sort_by_key(order);
    let mut patterns = SortedSet::new();
    for candidate in folded.iter_mut().filter(|it| it.severity != Severity::Damage) {
        if !patterns.insert(candidate.pattern.clone()) {
            candidate.remoteness += 1;
        }
    }
    folded.retain(|it| it.remoteness <= MAX_REMOTENESS);
    folded.stable_sort_by_key(order);

    let mut ranked = Vec::new();
    for (place, Candidate { line, remoteness, .. }) in folded.into_iter().take(MAX_LINES).enumerate() {
        let rank = if remoteness > MAX_EVIDENCE_REMOTENESS {
            StepRank::Context(place + remoteness)
        } else if place < MAX_EVIDENCE_LINES {
            StepRank::Evidence(place + 1)
        } else {
            StepRank::Context(place - MAX_EVIDENCE_LINES)
        };
        ranked.push((line, rank));
    }
    ranked
}

impl Collector<'_> {
    /// Adds a candidate line about a problem on `node`. Lines of one node with the same `pattern` are shown once.
    fn add(&mut self, line: Line, node: &str, log_scope: LogScope, severity: Severity, pattern: String) {
        let Affected { nodes, replicas, .. } = self.affected;
        // Damage to an affected log matters on any replica, because the replicas repair each other.
        let is_log_damage = log_scope == LogScope::AffectedLog && severity == Severity::Damage;
        let node_remoteness = if nodes.contains(node) || is_log_damage {
            0
        } else if log_scope == LogScope::AffectedLog || replicas.contains(node) || nodes.is_empty() {
            RELATED_NODE_REMOTENESS
        } else {
            UNRELATED_NODE_REMOTENESS
        };
        let is_later = line.at.at_ns > self.times.noticed;
        let remoteness = log_scope as usize + node_remoteness + severity as usize + usize::from(is_later);

        if line.at.at_ns <= self.times.until {
            let key = RepetitionKey { host: node.to_owned(), log_scope, pattern: pattern.clone() };
            self.candidates.entry(key).or_default().push(Candidate { line, pattern, severity, remoteness });
        }
    }

    fn classify(&self, log: Option<&TopicPartition>) -> LogScope {
        match log {
            Some(log) if self.affected.has_log(log) => LogScope::AffectedLog,
            // Everything on a node depends on the metadata log. And if the failure names no log, any log may be
            // relevant.
            Some(log) if *log != metadata_log() && !self.affected.focuses.is_empty() => LogScope::OtherLog,
            _ => LogScope::WholeNode,
        }
    }

    fn add_warnings(&mut self) {
        for logged in self.run.transcript.log.iter().filter(|it| it.is_warning) {
            let log_scope = if self.affected.focuses.iter().any(|focus| focus.has_log(logged)) {
                LogScope::AffectedLog
            } else {
                self.classify(self.find_named_log(logged).as_ref())
            };
            let severity = if logged.is_error { Severity::Error } else { Severity::Warning };
            self.add(Line::of_log(logged), &logged.host, log_scope, severity, pattern_of(&logged.text));
        }
    }

    /// The first partition of the run whose name or directory occurs in a line.
    fn find_named_log(&self, logged: &LogLine) -> Option<TopicPartition> {
        words(&logged.text).filter_map(parse_partition_or_path).find(|log| !self.run.events_of(log).is_empty())
    }

    /// Adds one line for all files of a directory that one kind of fault has corrupted, at the time of the first
    /// change.
    fn add_corrupted_files(&mut self) {
        let mut directories: SortedMap<_, Vec<(&Stamped, &str)>> = SortedMap::new();
        for &event in self.run.events.iter().take_while(|event| event.at_ns <= self.times.until) {
            if let Observation::DiskFault { fault, path, error: false } = &event.what {
                let directory = path.rsplit_once('/').map_or("", |(directory, _)| directory);
                directories.entry((&*event.host, fault.word(), directory)).or_default().push((event, path));
            }
        }

        for ((host, fault, directory), changes) in directories {
            let (first, _) = changes[0];
            let files = list_files(&changes);
            let text = if matches!(first.what, Observation::DiskFault { fault: DiskFaultKind::SyncLie, .. }) {
                format!("{fault}: a power failure drops data that an fsync had reported as durable, in {files}")
            } else {
                format!("{fault} corrupts {files}")
            };
            let line = Line::new(moment(first), host, text, LineClass::Pinned);
            let log_scope = self.classify(log_of(&first.what).as_ref());
            self.add(line, host, log_scope, Severity::Damage, format!("{fault} {directory}"));
        }
    }

    /// Adds failed disk operations and replaced disks.
    fn add_disk_events(&mut self) {
        for event in &self.run.events {
            let (text, severity, pattern) = match &event.what {
                Observation::DiskFault { fault, path, error: true } => {
                    let text = match fault {
                        DiskFaultKind::SyncError => format!("an fsync of {path} fails ({fault})"),
                        DiskFaultKind::WriteError => format!("a write to {path} fails ({fault})"),
                        _ => describe(&event.what),
                    };
                    (text, Severity::Error, format!("failed by {fault}"))
                }
                Observation::DiskReplaced => (describe(&event.what), Severity::Damage, describe(&event.what)),
                _ => continue,
            };
            let line = Line::new(moment(event), &event.host, text, LineClass::Pinned);
            let log_scope = self.classify(log_of(&event.what).as_ref());
            self.add(line, &event.host, log_scope, severity, pattern);
        }
    }

    /// Adds the disk faults for which the simulator names no file, such as a stall, or a directory fsync that falsely
    /// reports success.
    fn add_disk_faults_without_file(&mut self) {
        for span in self.run.result.measurements.measured.faults.iter().map(|row| &row.span) {
            let is_of_disk = FaultKind::named(&span.kind).is_some_and(FaultKind::is_of_disk);
            if !is_of_disk || span.hits == 0 || self.run.has_event_with_file(span) {
                continue;
            }
            let affected_host = span.hosts.iter().find(|host| self.affected.nodes.contains(*host));
            let Some(host) = affected_host.or(span.hosts.first()) else { continue };

            let mut text = describe_fault(span, self.times.noticed);
            if let [action] = self.run.actions_of(span)[..]
                && !action.arguments().is_empty()
            {
                text += &format!("; {}", action.arguments().join(", "));
            }
            let line = Line::new(Moment::of_event(span.start_ns, 0), NO_HOST, text, LineClass::Pinned);
            self.add(line, host, LogScope::WholeNode, Severity::Damage, span.kind.clone());
        }
    }

    /// Adds the records of affected logs that a replica lost in a power failure, or that the whole partition lost.
    fn add_losses(&mut self) {
        let Self { run, affected, .. } = *self;
        let is_affected = |name: &str| parse_partition(name).is_some_and(|log| affected.has_log(&log));

        for loss in run.result.findings.losses.iter().filter(|loss| is_affected(&loss.partition)) {
            let host = host_of(NodeId(loss.node));
            let text = format!("restarts without offsets {}..{} of {}", loss.from, loss.to - 1, loss.partition);
            let line = Line::new(Moment::end_of(loss.at_ns), &host, text, LineClass::Pinned);
            self.add(line, &host, LogScope::AffectedLog, Severity::Warning, loss.partition.clone());
        }

        for loss in run.result.findings.loss_events.iter().flatten().filter(|loss| is_affected(&loss.partition)) {
            let cause = if loss.is_unclean { "unclean election" } else { "the new leader's disk had lost them" };
            let text = format!(
                "permitted data loss: {} loses committed offsets {}..{} ({cause})",
                loss.partition,
                loss.from,
                loss.to - 1
            );
            let line = Line::new(Moment::of_event(loss.opened_ns, 0), NO_HOST, text, LineClass::Pinned);
            self.add(line, NO_HOST, LogScope::AffectedLog, Severity::Damage, loss.partition.clone());
        }
    }
}

/// Lists each changed file once, for example `orders-0/00000000000000000000.log, …7.log; at 6.257s …7.index`.
fn list_files(changes: &[(&Stamped, &str)]) -> String {
    let (first, first_path) = changes[0];
    let mut text = first_path.to_owned();
    let mut listed = SortedSet::from([first_path]);
    let mut last_ns = first.at_ns;
    for &(event, path) in changes {
        if !listed.insert(path) {
            continue;
        }
        if event.at_ns == last_ns {
            text += ", ";
        } else {
            text += &format!("; at {} ", story_time(event.at_ns));
            last_ns = event.at_ns;
        }
        text += &shorten_file_name(path);
    }
    text
}

/// The name of a file without its directory and the leading zeros of its base offset.
fn shorten_file_name(path: &str) -> String {
    let name = path.rsplit_once('/').map_or(path, |(_, name)| name);
    if let Some((stem, extension)) = name.split_once('.')
        && let Ok(base_offset) = stem.parse::<u64>()
    {
        return format!("…{base_offset}.{extension}");
    }
    name.to_owned()
}

/// The text that the repetitions of a log line have in common: its first words that contain no digits.
fn pattern_of(text: &str) -> String {
    let without_numbers = words(text).filter(|word| !word.contains(|letter: char| letter.is_ascii_digit()));
    without_numbers.take(PATTERN_WORDS).collect()
}
