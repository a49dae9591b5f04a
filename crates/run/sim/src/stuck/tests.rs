//! Each class follows from its facts, and the class is `bug` if nothing explains the state.

use cluster_checks::event::Stamped;
use collections::SortedSet;
use protocol::{LeaderEpoch, Offset, PartitionEpoch};
use report::gauges::PartitionState;
use runtime::{DiskFaultKind, Observation};
use scenario::setup;

use super::*;
use scenario_runner::budget::{Budget, Config, Harm, Impact};

fn scenario(controllers: u32, keep: &str, allow: &str) -> Scenario {
    let text = format!(
        r#"schema = 1
name  = "stuck"
about = "Who is up, and what they hold."

[cluster]
brokers     = 3
controllers = {controllers}
config      = {{ "min.insync.replicas" = 2 }}

[topics.orders]
replicas = 3

[load.writers]
produce = "orders"
rate    = "10/s"

[timeline]
phases = [{{ name = "steady", for = "1s" }}]

[expect]
safety = "all"
keep   = "{keep}"
{allow}
"#
    );
    scenario::good(&text)
}

fn orders() -> TopicPartition {
    TopicPartition::new("orders", 0)
}

struct Facts {
    scenario: Scenario,
    setup: Setup,
    watch: Watch,
    within: SortedSet<String>,
    up: SortedSet<String>,
}

impl Facts {
    /// All nodes are up and sound, and the partition has no leader.
    fn new(scenario: Scenario, leader: i32, isr: &[i32]) -> Self {
        let setup = setup::setup(&scenario);
        let budget = Budget::new(&Config { setup: setup.clone(), settle_ns: 1 });
        let mut watch = Watch::new(None, budget, &[], None);
        let ids = |nodes: &[i32]| nodes.iter().map(|id| NodeId(*id)).collect::<Vec<_>>();
        let state = PartitionState {
            leader: NodeId(leader),
            leader_epoch: LeaderEpoch(1),
            partition_epoch: 1,
            isr: ids(isr),
            replicas: ids(&[1, 2, 3]),
        };
        let what = Observation::PartitionCommitted {
            partition: orders(),
            topic_id: protocol::Uuid::ZERO,
            leader: state.leader,
            leader_epoch: state.leader_epoch,
            partition_epoch: PartitionEpoch(1),
            isr: state.isr.clone(),
            elr: Vec::new(),
            last_known_elr: Vec::new(),
            replicas: state.replicas.clone(),
            offset: Offset(0),
        };
        let event = Stamped { id: 1, at_ns: 1, host: "b1".into(), node: NodeId(1), cause: 0, what };
        watch.budget.observe(&event);
        watch.cluster.partitions.insert(orders(), state);
        let hosts: SortedSet<String> = setup.nodes.iter().map(|node| node.host.to_string()).collect();
        Self { scenario, setup, watch, within: hosts.clone(), up: hosts }
    }

    fn frozen(mut self, hosts: &[&str]) -> Self {
        self.within.retain(|host| !hosts.contains(&host.as_str()));
        self
    }

    fn down(mut self, hosts: &[&str]) -> Self {
        self.up.retain(|host| !hosts.contains(&host.as_str()));
        self
    }

    fn harmed(mut self, nodes: &[i32], harm: Harm) -> Self {
        for node in nodes {
            let impact = Impact { harm: [(NodeId(*node), harm)].into(), ..Impact::default() };
            self.watch.budget.begin(2, usize::try_from(*node).unwrap(), &impact);
        }
        self
    }

    /// A bit of this file rots.
    fn rotten(mut self, node: i32, path: &str) -> Self {
        let what = Observation::DiskFault { fault: DiskFaultKind::BitRot, path: path.to_owned(), error: false };
        self.watch
            .processes
            .observe(&Stamped { id: 2, at_ns: 2, host: "b1".into(), node: NodeId(node), cause: 0, what }, false);
        self.harmed(&[node], Harm::Rot)
    }

    fn counted_in(mut self, nodes: &[i32]) -> Self {
        self.watch.cluster.unfenced.extend(nodes.iter().map(|node| (NodeId(*node), true)));
        self
    }

    fn scene(&self) -> StuckFacts<'_> {
        let Self { scenario, setup, watch, within, up } = self;
        StuckFacts { scenario, setup, watch, within, up }
    }

    fn partition(&self) -> Stuck {
        self.scene().classify(HealPhase::Core, &orders())
    }

    fn cluster(&self) -> Stuck {
        self.scene().not_counted_in(HealPhase::Core)
    }
}

fn is(stuck: &Stuck, class: StuckClass, allowed: bool, word: &str) {
    assert_eq!((stuck.class, stuck.allowed), (class, allowed), "{}", stuck.why);
    assert!(stuck.why.contains(word), "{}", stuck.why);
}

#[test]
fn an_unexplained_stuck_partition_is_a_bug() {
    for keep in ["committed", "nothing"] {
        let facts = Facts::new(scenario(0, keep, ""), 1, &[1, 2, 3]);
        is(&facts.partition(), StuckClass::Bug, false, "are available");
    }
}

#[test]
fn a_lost_quorum_needs_the_scenarios_permission() {
    let frozen = |keep: &str, allow: &str, hosts: &[&str]| {
        Facts::new(scenario(3, keep, allow), 1, &[1, 2, 3]).frozen(hosts).partition()
    };
    is(&frozen("committed", "", &["c1"]), StuckClass::Bug, false, "are available");
    is(
        &frozen("committed", "", &["c1", "c2"]),
        StuckClass::NoQuorum,
        false,
        "1 of 3 controllers are available: c1 is frozen",
    );
    let allow = r#"allow = [{ what = "quorum-loss", why = "two controllers stay away" }]"#;
    is(&frozen("committed", allow, &["c1", "c2"]), StuckClass::NoQuorum, true, "c2 is frozen");
    is(&frozen("nothing", "", &["c1", "c2"]), StuckClass::NoQuorum, true, "c2 is frozen");
}

#[test]
fn a_quorum_lost_to_rot_is_rotten_data() {
    let two = Facts::new(scenario(0, "committed", ""), 1, &[1, 2, 3]).down(&["b1", "b2"]);
    is(&two.harmed(&[1, 2], Harm::Rot).partition(), StuckClass::RottenData, false, "b1 has corrupt data");
}

#[test]
fn a_forgetful_majority_cannot_elect() {
    let facts = Facts::new(scenario(0, "nothing", ""), 1, &[1, 2, 3]).harmed(&[1, 2], Harm::Wiped);
    is(&facts.partition(), StuckClass::NoQuorum, true, "have lost committed metadata");
}

#[test]
fn without_its_last_isr_a_partition_has_no_leader() {
    let facts = |keep: &str, hosts: &[&str]| Facts::new(scenario(1, keep, ""), -1, &[2, 3]).frozen(hosts).partition();
    is(&facts("committed", &["b2", "b3"]), StuckClass::NoEligibleLeader, false, "b2 is frozen, b3 is frozen");
    is(&facts("nothing", &["b2", "b3"]), StuckClass::NoEligibleLeader, true, "last in-sync replica");
    is(&facts("nothing", &["b3"]), StuckClass::Bug, false, "are available");
}

#[test]
fn a_running_isr_member_can_be_elected() {
    let facts = Facts::new(scenario(1, "nothing", ""), -1, &[3]).harmed(&[3], Harm::Unsynced);
    is(&facts.partition(), StuckClass::Bug, false, "are available");
}

#[test]
fn a_replica_stopped_by_rot_is_rotten_data() {
    let facts =
        |corrupt: i32, isr: &[i32]| Facts::new(scenario(1, "nothing", ""), 1, isr).rotten(corrupt, "orders-0/0.log");
    let elsewhere = Facts::new(scenario(1, "nothing", ""), 1, &[1, 2, 3]).rotten(1, "orders-1/0.log");
    is(&elsewhere.partition(), StuckClass::Bug, false, "are available");
    is(&facts(1, &[1]).partition(), StuckClass::RottenData, true, "the leader b1");
    is(&facts(1, &[1, 2, 3]).partition(), StuckClass::Bug, false, "are available");
    is(&facts(3, &[1, 2]).partition(), StuckClass::RottenData, true, "the replica on b3");
    is(&facts(3, &[1, 2, 3]).partition(), StuckClass::Bug, false, "are available");
    is(&facts(3, &[1, 2, 3]).down(&["b3"]).partition(), StuckClass::RottenData, true, "the replica on b3");
}

#[test]
fn a_running_broker_that_stays_fenced_is_a_bug() {
    let facts = || Facts::new(scenario(1, "committed", ""), 1, &[1, 2, 3]);
    is(&facts().counted_in(&[1, 2]).cluster(), StuckClass::Bug, false, "does not consider b3 active");
    let down = || facts().counted_in(&[1, 2]).down(&["b3"]);
    is(&down().cluster(), StuckClass::Bug, false, "b3 does not stay up");
    is(&down().harmed(&[3], Harm::Rot).cluster(), StuckClass::RottenData, false, "b3 does not stay up");
}

#[test]
fn nodes_that_cannot_start_hold_a_partition_up_only_below_its_minimum_isr() {
    let stuck = |isr: &[i32]| {
        let mut facts = Facts::new(scenario(1, "nothing", ""), 1, isr).harmed(&[2, 3], Harm::Rot).down(&["b3"]);
        facts.watch.processes.given_up_by_disk.extend([NodeId(2), NodeId(3)]);
        let mut read_back = ReadBack::default();
        read_back.partitions.insert(orders(), history::PartitionRead::new(Offset(0), Offset(0)));
        at_the_end(&facts.scenario, &facts.setup, &facts.watch, &facts.up, &read_back).len()
    };
    assert_eq!([stuck(&[1]), stuck(&[1, 2])], [1, 0]);
}
