//! The supervisor's view of processes: which exits fail the run, and which hosts are started again.
//!
//! An exit fails the run if it is a panic, or if no fault came before it that concerns what the process names: its disk
//! or its registration. So after the healing a process may only stop for what faults have left behind.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cluster_checks::event::Stamped;
use collections::{SortedMap, SortedSet};
use history::hosts::{host_of, is_broker, node_id, partition_of_file};
use history::topics::named;
use protocol::run_time::Time;
use protocol::topics::METADATA_TOPIC;
use protocol::{NodeId, TopicPartition};
use report::{Crash, CrashKind};
use runtime::observation::ProcessEnd;
use runtime::{DiskFaultKind, ExitCause, FatalError, Observation};

use super::registrations::Registrations;

/// How often a host is started again after exits that fail the run.
const STARTS_AFTER_CRASHES: usize = 3;

/// What a node's process has done since it started.
#[derive(Default)]
struct ProcessLife {
    /// A fault caused an IO error.
    failing: bool,
    /// The disk was full.
    full: bool,
    /// It has found a log missing after the loss of a disk, and has not been unfenced since.
    lacks_log: bool,
    /// The process has given up.
    given_up: bool,
    /// The process has begun to take part in the quorum.
    started: bool,
    /// It was started when everything was healed, or later.
    is_after_healing: bool,
}

#[derive(Default)]
pub struct Processes {
    /// Processes that ended by themselves.
    pub crashes: Vec<Crash>,
    /// Processes that stopped because their disk failed or they could not be registered, as they should.
    pub stops: Vec<Crash>,
    /// Nodes that are down because their disk failed, and have not been started again.
    pub given_up_by_disk: BTreeSet<NodeId>,
    /// Nodes that have given up and are to be started again at once. The others wait for the `restart_after` of their
    /// fault, or for the healing.
    pub to_start: BTreeSet<NodeId>,
    pub registrations: Registrations,
    /// Whether a running broker may end because its disk is full, as Kafka's does.
    pub ends_when_full: bool,
    /// Whether the nodes are traced programs, whose exits name no cause.
    pub(crate) are_traced: bool,
    /// Nodes with a directory of another node or cluster, which must refuse to start.
    pub(crate) misconfigured: SortedSet<NodeId>,
    /// Whether the next replacement leaves damaged disks in place, or may bring them back.
    pub(super) keeps_damage: bool,
    faults_in_force: usize,
    /// When the last fault ended.
    calm_since: Option<Time>,
    is_healed: bool,
    /// By host.
    lives: SortedMap<Arc<str>, ProcessLife>,
    /// Nodes whose disk has or had damaged data, or has lost data that had been fsynced, with the logs of the damaged
    /// files.
    damaged: SortedMap<NodeId, SortedSet<Option<TopicPartition>>>,
}

impl Processes {
    pub(crate) const fn fault_begins(&mut self) {
        self.faults_in_force += 1;
    }

    pub(crate) const fn fault_ends(&mut self, now: Time) {
        self.faults_in_force = self.faults_in_force.saturating_sub(1);
        self.calm_since = Some(now);
    }

    /// The hosts that were down have been started. From now on, no fault restarts a node that gives up.
    pub(crate) const fn note_final_start(&mut self) {
        self.is_healed = true;
    }

    /// Everything is healed.
    pub fn heal(&mut self, now: Time) {
        if std::mem::take(&mut self.faults_in_force) > 0 {
            self.calm_since = Some(now);
        }
        self.is_healed = true;
    }

    /// For how long no fault has been in force; `None` if there was none yet.
    fn calm(&self, now: Time) -> Option<Duration> {
        if self.faults_in_force > 0 { Some(Duration::ZERO) } else { self.calm_since.map(|since| now - since) }
    }

    pub(crate) fn has_damage(&self, node: NodeId) -> bool {
        self.damaged.contains_key(&node)
    }

    /// Whether a fault has damaged a file of this partition on a node's present disk, or one that all logs need.
    pub fn is_damaged(&self, node: NodeId, partition: &TopicPartition) -> bool {
        let mut logs = self.damaged.get(&node).into_iter().flatten();
        logs.any(|log| log.as_ref().is_none_or(|log| log == partition || log.topic == METADATA_TOPIC))
    }

    /// Whether the last process of a node has given up after its disk was full.
    pub(crate) fn has_lacked_room(&self, node: NodeId) -> bool {
        self.lives.get(host_of(node).as_str()).is_some_and(|life| life.full && life.given_up)
    }

    pub(super) fn note_missing_log(&mut self, host: &Arc<str>) {
        self.lives.entry(Arc::clone(host)).or_default().lacks_log = true;
    }

    fn life(&mut self, event: &Stamped) -> &mut ProcessLife {
        self.lives.entry(Arc::clone(&event.host)).or_default()
    }

    /// Follows the starts and ends of processes, and the faults that strike them. `has_rival` is whether another
    /// host has claimed the id of this one.
    pub fn observe(&mut self, event: &Stamped, has_rival: bool) {
        let at_ns = event.at_ns;
        match &event.what {
            Observation::QuorumOpened { .. } => self.life(event).started = true,
            Observation::DiskReplaced if is_original(event) && !std::mem::take(&mut self.keeps_damage) => {
                self.damaged.remove(&event.node);
            }
            Observation::BrokerRunning { .. } => self.life(event).lacks_log = false,
            Observation::ProcessEnded { how: ProcessEnd::Panicked, why } => {
                let crash = Crash {
                    kind: CrashKind::Panic,
                    at_ns,
                    host: event.host.to_string(),
                    message: format!("panicked: {why}"),
                };
                self.crashes.push(crash);
            }
            Observation::ProcessStarted => {
                *self.life(event) = ProcessLife { is_after_healing: self.is_healed, ..ProcessLife::default() };
                if is_original(event) {
                    self.given_up_by_disk.remove(&event.node);
                    self.to_start.remove(&event.node);
                }
            }
            Observation::DiskFault { fault, error, path } => {
                match (*error, fault) {
                    (true, DiskFaultKind::Full) => self.life(event).full = true,
                    (true, _) => self.life(event).failing = true,
                    (false, _) => {}
                }
                // A failed fsync loses the data that it covered, like a power failure.
                if !*error || *fault == DiskFaultKind::SyncError {
                    self.damaged.entry(event.node).or_default().insert(partition_of_file(path));
                }
            }
            Observation::Fatal { why } => self.gave_up(event, why, has_rival),
            _ => {}
        }
    }

    /// A process has given up. That is a crash unless the run has shown the cause that it names.
    fn gave_up(&mut self, event: &Stamped, why: &FatalError, has_rival: bool) {
        let crash = Crash {
            kind: CrashKind::Exit,
            at_ns: event.at_ns,
            host: event.host.to_string(),
            message: format!("gave up: {why}"),
        };
        if std::mem::replace(&mut self.life(event).given_up, true) {
            // The process itself and the process's end both report this.
            return;
        }
        let now = event.at();
        let cause = match self.calm(now) {
            Some(calm) if !self.are_traced => self.registrations.cause(event.node, now, why, calm),
            Some(calm) if is_broker(&event.host) => self.registrations.cause_without_reason(event.node, now, calm),
            _ => None,
        };
        let mut starts_again = true;
        if has_rival && is_of_registration(why) {
            self.stops.push(crash);
        } else if let Some(cause) = cause {
            self.stops.push(Crash { message: format!("{} ({cause})", crash.message), ..crash });
        } else if self.disk_explains(event, why) {
            self.given_up_by_disk.extend(is_original(event).then_some(event.node));
            self.stops.push(crash);
            // After the healing a start is tried once more. Only damage can stop that process.
            starts_again = self.is_healed && !self.life(event).is_after_healing;
            if starts_again {
                instrument::sometimes!("node_restarted_after_healing");
            }
        } else {
            starts_again = self.crashes.iter().filter(|it| it.host == crash.host).count() < STARTS_AFTER_CRASHES;
            self.crashes.push(crash);
        }
        if starts_again && is_original(event) {
            self.to_start.insert(event.node);
        }
    }

    /// Whether the world did to the disk what the process gives as its reason.
    fn disk_explains(&self, event: &Stamped, why: &FatalError) -> bool {
        let Some(life) = self.lives.get(&event.host) else { return false };
        if self.are_traced {
            return life.failing || life.full || self.has_damage(event.node);
        }
        if life.lacks_log || self.misconfigured.contains(&event.node) && !life.started {
            return true;
        }
        if why.has_cause(ExitCause::DiskFull) {
            // A full disk may stop a broker only during startup, except in Kafka compatibility mode.
            return life.full && (self.ends_when_full || !life.started);
        }
        if why.has_cause(ExitCause::IoError) {
            return life.failing;
        }
        let mut logs = self.damaged.get(&event.node).into_iter().flatten();
        !is_of_registration(why)
            && logs.any(|log| match log {
                None => why.has_cause(ExitCause::LogDirectory),
                Some(log) if log.topic == METADATA_TOPIC => is_of_metadata(why),
                Some(log) => why.is_about_log(&named(log)),
            })
    }
}

/// Whether damage to the node's metadata files can cause this exit. Other contradictions in the quorum, such as two
/// leaders, are not explained by the disk of the node that sees them.
fn is_of_metadata(why: &FatalError) -> bool {
    let causes = [ExitCause::Metadata, ExitCause::CommittedMetadata, ExitCause::ForgottenEpoch];
    causes.into_iter().any(|cause| why.has_cause(cause)) || why.is_about_log(&TopicPartition::new(METADATA_TOPIC, 0))
}

/// Whether the event is of the host that has its node's name, and not of a duplicate broker.
fn is_original(event: &Stamped) -> bool {
    node_id(&event.host) == event.node
}

fn is_of_registration(why: &FatalError) -> bool {
    why.has_cause(ExitCause::RegistrationTimedOut) || why.has_cause(ExitCause::Superseded)
}
