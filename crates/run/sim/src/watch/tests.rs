//! Which exits of a process are crashes.

use std::sync::Arc;
use std::time::Duration;

use audit::event::{Stamped, StampedFact};
use protocol::messages::BrokerRegistrationResponse;
use protocol::run_time::MILLISECOND as MS;
use protocol::{ApiKey, BrokerEpoch, ErrorCode, LeaderEpoch, Message, NodeId, Offset};
use runtime::observation::QuorumRole;
use runtime::{Fact, Frame, Observation, Outgoing, Route, WireMessage};

use super::processes::Processes;
use super::registrations::{SUPERSEDED, TIMED_OUT};

fn event(ms: u64, node: i32, what: Observation) -> Stamped {
    Stamped { id: 0, at_ns: ms * MS, host: format!("b{node}").into(), node: NodeId(node), cause: 0, what }
}

#[test]
fn a_fault_of_the_disk_explains_only_an_exit_that_names_it() {
    let full = "No space left on device (os error 28)";
    let failed = "Input/output error (os error 5)";
    for (fault, path, ends_when_full, why, is_explained) in [
        ("disk_full", "a-1/0.log", true, full, true),
        ("disk_full", "a-1/0.log", false, full, false),
        ("disk_full", "a-1/0.log", true, failed, false),
        ("disk_full", "a-1/0.log", true, TIMED_OUT, false),
        ("read_error", "a-1/0.log", true, failed, true),
        ("read_error", "a-1/0.log", true, full, false),
        ("read_error", "a-1/0.log", true, "epoch 3 has two leaders", false),
        ("bit_rot", "a-1/0.log", true, "log of a/1: bad", true),
        ("bit_rot", "a-1/0.log", true, "a-1/partition.metadata: bad", true),
        ("bit_rot", "a-1/0.log", true, "log of a/10: bad", false),
        ("bit_rot", "a-1/0.log", true, "committed metadata is corrupt", false),
        ("bit_rot", "__cluster_metadata-0/0.log", true, "committed metadata is corrupt", true),
        ("bit_rot", "meta.properties", true, "the log directory belongs to node 3", true),
        ("bit_rot", "__cluster_metadata-0/0.log", true, "epoch 3 has two leaders", false),
        ("bit_rot", "__cluster_metadata-0/0.log", true, "a-1/partition.metadata: bad", false),
        ("bit_rot", "__cluster_metadata-0/quorum-state", true, "another node believes that this node leads", true),
        ("bit_rot", "replication-offset-checkpoint", true, "epoch 3 has two leaders", false),
        ("bit_rot", "replication-offset-checkpoint", true, "committed metadata is corrupt", false),
        ("bit_rot", "meta.properties", true, TIMED_OUT, false),
        ("bit_rot", "meta.properties", true, SUPERSEDED, false),
    ] {
        let mut processes = Processes::default();
        processes.ends_when_full = ends_when_full;
        for what in [
            Observation::QuorumOpened { start: Offset(0), end: Offset(0) },
            Observation::DiskFault { fault: fault.to_owned(), path: path.to_owned(), error: fault != "bit_rot" },
            Observation::Fatal { why: why.to_owned() },
        ] {
            processes.observe(&event(0, 2, what), false);
        }
        assert_eq!(processes.crashes.is_empty(), is_explained, "{fault} of {path}: {why}");
    }
}

#[test]
fn the_disk_of_a_twin_does_not_repair_its_original() {
    for (host, is_damaged) in [("b2", false), ("b2-twin", true)] {
        let mut processes = Processes::default();
        let rot = Observation::DiskFault { fault: "bit_rot".into(), path: "a-1/0.log".into(), error: false };
        processes.observe(&event(0, 2, rot), false);
        processes.observe(&Stamped { host: host.into(), ..event(1, 2, Observation::DiskReplaced) }, false);
        assert_eq!(processes.is_damaged(NodeId(2), &protocol::TopicPartition::new("a", 1)), is_damaged);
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
fn a_twin_explains_only_that_a_broker_gives_up_its_registration() {
    for (has_rival, why, crashes) in
        [(true, SUPERSEDED, 0), (true, TIMED_OUT, 0), (false, SUPERSEDED, 1), (true, "epoch 3 has two leaders", 1)]
    {
        let mut processes = Processes::default();
        processes.observe(&event(0, 2, Observation::Fatal { why: why.to_owned() }), has_rival);
        assert_eq!((processes.crashes.len(), processes.stops.len()), (crashes, 1 - crashes), "{why}");
    }
}

/// b1 is the controller. b2 is unfenced in epoch 5, and starts again at 1 s.
struct Scene(Processes);

impl Scene {
    fn new() -> Self {
        let mut processes = Processes::default();
        processes.registrations.timeout = Duration::from_secs(60);
        processes.registrations.session = Duration::from_secs(9);
        processes.registrations.heartbeat = Duration::from_secs(2);
        Self(processes).commits(0, 5, false).sees(1_000, 2, Observation::ProcessStarted)
    }

    fn sees(mut self, ms: u64, node: i32, what: Observation) -> Self {
        let event = event(ms, node, what);
        self.0.registrations.observe(&event);
        self.0.observe(&event, false);
        self
    }

    fn commits(self, ms: u64, epoch: i64, fenced: bool) -> Self {
        let broker = NodeId(2);
        let epoch = BrokerEpoch(epoch);
        self.sees(ms, 1, Observation::BrokerCommitted { broker, epoch, fenced, offset: Offset(0) })
    }

    fn leads(self, ms: u64, leads: bool) -> Self {
        let role = if leads { QuorumRole::Leader } else { QuorumRole::Follower };
        self.sees(ms, 1, Observation::QuorumState { role, epoch: LeaderEpoch(1), leader: NodeId(1), voted: NodeId(1) })
    }

    /// b1 reads a request of b2, or b2 reads a response with this code.
    fn reads(mut self, ms: u64, api: ApiKey, written_ms: u64, code: Option<ErrorCode>) -> Self {
        let error_code = code.map_or(0, ErrorCode::code);
        let body = BrokerRegistrationResponse { error_code, ..Default::default() }.to_chunks(0).unwrap();
        let outgoing = Outgoing::new(Frame { api, is_answer: code.is_some(), bytes: 0 }, 0, 0, &body);
        let (from, to) = if code.is_some() { ("b1", 2) } else { ("b2", 1) };
        let mut route = Route::default();
        route.from = from.into();
        let read = Fact::MessageRead(Arc::new(WireMessage::new(&outgoing, route, written_ms * MS)));
        self.0.registrations.fact(&StampedFact::new(0, ms * MS, format!("b{to}").into(), NodeId(to), read));
        self
    }

    fn pauses(mut self, ms: u64, begins: bool) -> Self {
        let pause = Fact::Hindered { by: runtime::Hindrance::Standstill, begins };
        self.0.registrations.fact(&StampedFact::new(0, ms * MS, "b2".into(), NodeId::NONE, pause));
        self
    }

    fn restarts(self, ms: u64, why: &str) -> bool {
        let Self(processes) = self.sees(ms, 2, Observation::Fatal { why: why.to_owned() });
        let restarts = processes.unregistered.contains(&NodeId(2));
        assert_eq!((processes.stops.len(), processes.crashes.len()), if restarts { (1, 0) } else { (0, 1) });
        restarts
    }
}

#[test]
fn a_broker_may_fail_to_register_only_while_its_former_session_is_renewed() {
    let told = |code| Scene::new().leads(2_000, true).reads(3_000, ApiKey::BrokerRegistration, 3_000, Some(code));
    let led_until = |ms| told(ErrorCode::DuplicateBrokerRegistration).leads(ms, false);
    assert!(led_until(12_999).restarts(61_000, TIMED_OUT));
    assert!(!led_until(13_000).restarts(61_000, TIMED_OUT));
    assert!(led_until(4_000).leads(50_001, true).restarts(61_000, TIMED_OUT));
    assert!(!led_until(4_000).leads(50_000, true).restarts(61_000, TIMED_OUT));
    assert!(!led_until(4_000).restarts(60_999, TIMED_OUT));
    assert!(!led_until(4_000).restarts(61_000, "epoch 3 has two leaders"));
    assert!(!led_until(4_000).commits(4_000, 5, true).restarts(61_000, TIMED_OUT));
    assert!(!told(ErrorCode::NotController).leads(4_000, false).restarts(61_000, TIMED_OUT));
}

#[test]
fn a_broker_may_fail_to_register_if_the_session_of_its_stopped_process_outlasts_the_controller() {
    let led_until = |ms, code| {
        let stopped = Scene::new().leads(2_000, true).reads(3_000, ApiKey::BrokerHeartbeat, 3_000, None);
        let started = stopped.commits(3_000, 5, true).sees(4_000, 2, Observation::ProcessStarted);
        started.reads(5_000, ApiKey::BrokerRegistration, 5_000, Some(code)).leads(ms, false)
    };
    let duplicate = ErrorCode::DuplicateBrokerRegistration;
    assert!(led_until(13_999, duplicate).restarts(64_000, TIMED_OUT));
    assert!(!led_until(14_000, duplicate).restarts(64_000, TIMED_OUT));
    assert!(!led_until(13_999, duplicate).leads(63_000, true).restarts(64_000, TIMED_OUT));
    assert!(!led_until(13_999, ErrorCode::NotController).restarts(64_000, TIMED_OUT));
}

#[test]
fn a_broker_may_fail_to_register_if_no_controller_led_while_it_ran() {
    let paused_until = |ms| Scene::new().pauses(5_000, true).leads(5_001, true).pauses(ms, false);
    assert!(Scene::new().restarts(61_000, TIMED_OUT));
    assert!(!Scene::new().restarts(60_999, TIMED_OUT));
    assert!(paused_until(61_000).restarts(61_000, TIMED_OUT));
    assert!(!paused_until(60_999).restarts(61_000, TIMED_OUT));
    assert!(!Scene::new().leads(4_999, true).pauses(5_000, true).pauses(61_000, false).restarts(61_000, TIMED_OUT));
}

#[test]
fn a_former_process_may_supersede_only_a_broker_without_a_session() {
    let elected = || Scene::new().leads(2_000, true);
    let heard = || elected().reads(3_000, ApiKey::BrokerHeartbeat, 3_000, None);
    let asked = |scene: Scene, ms, written_ms| scene.reads(ms, ApiKey::BrokerRegistration, written_ms, None);
    let restarts = |scene: Scene, epoch| scene.commits(13_000, epoch, true).restarts(14_000, SUPERSEDED);
    assert!(restarts(asked(heard(), 12_000, 999), 6));
    assert!(!restarts(asked(heard(), 11_999, 999), 6), "its session lasts");
    assert!(restarts(asked(elected(), 11_000, 999), 6));
    assert!(!restarts(asked(elected(), 10_999, 999), 6), "the election has renewed its session");
    assert!(restarts(asked(elected().commits(2_000, 5, true), 10_999, 999), 6));
    assert!(!restarts(asked(heard(), 12_000, 1_000), 6), "the request is its own");
    assert!(!restarts(asked(asked(heard(), 12_000, 999), 12_001, 12_001), 6), "its own came later");
    assert!(!restarts(asked(heard(), 12_000, 999), 5), "nothing was registered");
    assert!(!restarts(asked(Scene::new(), 12_000, 999), 6), "the reader does not lead");
    assert!(!asked(heard(), 12_000, 999).commits(13_000, 6, true).restarts(14_000, TIMED_OUT));
}
