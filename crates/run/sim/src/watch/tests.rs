//! Which exits of a process are crashes.

use std::sync::Arc;
use std::time::Duration;

use cluster_checks::event::{Stamped, StampedFact};
use protocol::run_time::{MILLISECOND as MS, Time};
use protocol::{ApiKey, BrokerEpoch, Chunks, LeaderEpoch, NodeId, Offset, TopicPartition};
use runtime::observation::QuorumRole;
use runtime::{DiskFaultKind, ExitCause, Fact, FatalError, Frame, Observation, Outgoing, Route, WireMessage};

use super::processes::Processes;

/// An exit with one cause, whose name is also its message.
fn exit(cause: ExitCause) -> FatalError {
    FatalError::new(format!("{cause:?}")).caused_by(cause)
}

/// An exit because of the log of a partition of the topic `a`.
fn bad_log(partition: i32) -> FatalError {
    FatalError::new("bad log").about_logs([TopicPartition::new("a", partition)])
}

fn event(ms: u64, node: i32, what: Observation) -> Stamped {
    Stamped { id: 0, at_ns: ms * MS, host: format!("b{node}").into(), node: NodeId(node), cause: 0, what }
}

#[test]
fn a_fault_of_the_disk_explains_only_an_exit_that_names_it() {
    for (fault, path, ends_when_full, why, is_explained) in [
        (DiskFaultKind::Full, "a-1/0.log", true, exit(ExitCause::DiskFull), true),
        (DiskFaultKind::Full, "a-1/0.log", false, exit(ExitCause::DiskFull), false),
        (DiskFaultKind::Full, "a-1/0.log", true, exit(ExitCause::IoError), false),
        (DiskFaultKind::Full, "a-1/0.log", true, exit(ExitCause::RegistrationTimedOut), false),
        (DiskFaultKind::ReadError, "a-1/0.log", true, exit(ExitCause::IoError), true),
        (DiskFaultKind::ReadError, "a-1/0.log", true, exit(ExitCause::DiskFull), false),
        (DiskFaultKind::ReadError, "a-1/0.log", true, FatalError::new("epoch 3 has two leaders"), false),
        (DiskFaultKind::BitRot, "a-1/0.log", true, bad_log(1), true),
        (DiskFaultKind::BitRot, "a-1/0.log", true, FatalError::new("only the message names a/1"), false),
        (DiskFaultKind::BitRot, "a-1/0.log", true, bad_log(10), false),
        (DiskFaultKind::BitRot, "a-1/0.log", true, exit(ExitCause::CommittedMetadata), false),
        (DiskFaultKind::BitRot, "__cluster_metadata-0/0.log", true, exit(ExitCause::CommittedMetadata), true),
        (DiskFaultKind::BitRot, "meta.properties", true, exit(ExitCause::LogDirectory), true),
        (DiskFaultKind::BitRot, "__cluster_metadata-0/0.log", true, FatalError::new("epoch 3 has two leaders"), false),
        (DiskFaultKind::BitRot, "__cluster_metadata-0/0.log", true, bad_log(1), false),
        (DiskFaultKind::BitRot, "__cluster_metadata-0/quorum-state", true, exit(ExitCause::ForgottenEpoch), true),
        (
            DiskFaultKind::BitRot,
            "replication-offset-checkpoint",
            true,
            FatalError::new("epoch 3 has two leaders"),
            false,
        ),
        (DiskFaultKind::BitRot, "replication-offset-checkpoint", true, exit(ExitCause::CommittedMetadata), false),
        (DiskFaultKind::BitRot, "meta.properties", true, exit(ExitCause::RegistrationTimedOut), false),
        (DiskFaultKind::BitRot, "meta.properties", true, exit(ExitCause::Superseded), false),
    ] {
        let mut processes = Processes::default();
        processes.ends_when_full = ends_when_full;
        for what in [
            Observation::QuorumOpened { start: Offset(0), end: Offset(0) },
            Observation::DiskFault { fault, path: path.to_owned(), error: fault != DiskFaultKind::BitRot },
            Observation::Fatal { why: why.clone() },
        ] {
            processes.observe(&event(0, 2, what), false);
        }
        assert_eq!(processes.crashes.is_empty(), is_explained, "{fault} of {path}: {why}");
    }
}

#[test]
fn the_disk_of_a_duplicate_broker_does_not_repair_its_original() {
    for (host, is_damaged) in [("b2", false), ("b2-twin", true)] {
        let mut processes = Processes::default();
        let rot = Observation::DiskFault { fault: DiskFaultKind::BitRot, path: "a-1/0.log".into(), error: false };
        processes.observe(&event(0, 2, rot), false);
        processes.observe(&Stamped { host: host.into(), ..event(1, 2, Observation::DiskReplaced) }, false);
        assert_eq!(processes.is_damaged(NodeId(2), &TopicPartition::new("a", 1)), is_damaged);
    }
}

#[test]
fn a_running_broker_is_unfenced_only_if_its_registration_is_the_last_record_known() {
    for (epoch, offset, is_unfenced) in [(5, 5, true), (5, 7, false), (7, 7, false)] {
        let mut cluster = super::cluster::ClusterState::default();
        let broker = NodeId(2);
        let epoch = BrokerEpoch(epoch);
        let offset = Offset(offset);
        let fenced = event(0, 1, Observation::BrokerCommitted { broker, epoch, fenced: true, offset });
        for event in [fenced, event(1, 2, Observation::BrokerRunning { epoch: BrokerEpoch(5) })] {
            cluster.observe(&event, &mut Vec::new());
        }
        assert_eq!(cluster.unfenced[&broker], is_unfenced);
    }
}

#[test]
fn a_duplicate_broker_explains_only_that_a_broker_gives_up_its_registration() {
    for (has_rival, why, crashes) in [
        (true, exit(ExitCause::Superseded), 0),
        (true, exit(ExitCause::RegistrationTimedOut), 0),
        (false, exit(ExitCause::Superseded), 1),
        (true, FatalError::new("epoch 3 has two leaders"), 1),
    ] {
        let mut processes = Processes::default();
        processes.observe(&event(0, 2, Observation::Fatal { why: why.clone() }), has_rival);
        assert_eq!((processes.crashes.len(), processes.stops.len()), (crashes, 1 - crashes), "{why}");
    }
}

#[test]
fn a_host_is_started_again_after_any_exit_unless_that_cannot_help() {
    let starts = |processes: &mut Processes, why: FatalError| {
        processes.observe(&event(0, 2, Observation::Fatal { why }), false);
        let starts = processes.to_start.contains(&NodeId(2));
        processes.observe(&event(0, 2, Observation::ProcessStarted), false);
        starts
    };
    let mut processes = Processes::default();
    assert_eq!(
        [(); 4].map(|()| starts(&mut processes, FatalError::new("epoch 3 has two leaders"))),
        [true, true, true, false]
    );
    assert_eq!(processes.crashes.len(), 4);

    let rot = Observation::DiskFault { fault: DiskFaultKind::BitRot, path: "a-1/0.log".into(), error: false };
    processes.observe(&event(0, 2, rot), false);
    assert!(!starts(&mut processes, bad_log(1)), "its fault says when");
    processes.heal(Time::ZERO);
    assert_eq!([(); 2].map(|()| starts(&mut processes, bad_log(1))), [true, false]);
    assert_eq!((processes.crashes.len(), processes.stops.len()), (4, 3));
}

/// b1 is the controller. b2 starts at 1 s.
struct Scene(Processes);

impl Scene {
    fn new() -> Self {
        let mut processes = Processes::default();
        processes.registrations.timeout = Duration::from_secs(60);
        processes.registrations.session = Duration::from_secs(9);
        Self(processes).sees(1_000, 2, Observation::ProcessStarted)
    }

    fn sees(mut self, ms: u64, node: i32, what: Observation) -> Self {
        let event = event(ms, node, what);
        self.0.registrations.observe(&event);
        self.0.observe(&event, false);
        self
    }

    fn leads(self, ms: u64) -> Self {
        let role = QuorumRole::Leader;
        self.sees(ms, 1, Observation::QuorumState { role, epoch: LeaderEpoch(1), leader: NodeId(1), voted: NodeId(1) })
    }

    fn has_fault_until(mut self, ms: u64) -> Self {
        self.0.fault_begins();
        self.0.fault_ends(Time(ms * MS));
        self
    }

    /// b1 reads a request of b2.
    fn reads(mut self, ms: u64, api: ApiKey, written_ms: u64) -> Self {
        let body = Chunks::new();
        let outgoing = Outgoing::new(Frame { api, is_answer: false, bytes: 0 }, 0, 0, &body);
        let route = Route { from: "b2".into(), ..Route::default() };
        let read = Fact::MessageRead(Arc::new(WireMessage::new(&outgoing, route, written_ms * MS)));
        self.0.registrations.observe_fact(&StampedFact::new(0, ms * MS, "b1".into(), NodeId(1), read));
        self
    }

    fn may_exit(self, ms: u64, why: FatalError) -> bool {
        let Self(processes) = self.sees(ms, 2, Observation::Fatal { why });
        assert_eq!(processes.stops.len() + processes.crashes.len(), 1);
        processes.crashes.is_empty()
    }
}

#[test]
fn a_broker_may_fail_to_register_only_if_faults_left_it_no_time_or_no_controller() {
    let until = |ms| Scene::new().leads(2_000).has_fault_until(ms);
    assert!(until(31_001).may_exit(61_000, exit(ExitCause::RegistrationTimedOut)));
    assert!(!until(31_000).may_exit(61_000, exit(ExitCause::RegistrationTimedOut)));
    assert!(!until(60_000).may_exit(60_999, exit(ExitCause::RegistrationTimedOut)), "its time is not over");
    assert!(!until(60_000).may_exit(61_000, FatalError::new("epoch 3 has two leaders")));
    assert!(Scene::new().has_fault_until(1_000).may_exit(61_000, exit(ExitCause::RegistrationTimedOut)));
    assert!(!Scene::new().may_exit(61_000, exit(ExitCause::RegistrationTimedOut)), "there was no fault");
}

#[test]
fn a_former_process_may_supersede_only_a_broker_without_a_session() {
    let heard = || Scene::new().has_fault_until(1_000).leads(2_000).reads(3_000, ApiKey::BrokerHeartbeat, 3_000);
    let asked = |ms, written_ms| heard().reads(ms, ApiKey::BrokerRegistration, written_ms);
    assert!(asked(12_000, 999).may_exit(14_000, exit(ExitCause::Superseded)));
    assert!(!asked(11_999, 999).may_exit(14_000, exit(ExitCause::Superseded)), "its session lasts");
    assert!(!asked(12_000, 1_000).may_exit(14_000, exit(ExitCause::Superseded)), "the request is its own");
    assert!(!asked(12_000, 999).may_exit(14_000, exit(ExitCause::RegistrationTimedOut)));
}
