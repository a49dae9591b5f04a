//! Which hosts terms stand for in a given state of the cluster.

use std::collections::BTreeSet;

use protocol::{LeaderEpoch, NodeId};
use rand_chacha::rand_core::SeedableRng;

use super::*;
use crate::checker::Setup;
use crate::run::budget::{Budget, Config};
use crate::run::gauges::PartitionState;

fn ids(nodes: &[i32]) -> Vec<NodeId> {
    nodes.iter().map(|id| NodeId(*id)).collect()
}

/// Five brokers. Partition orders/0 is on b1 to b3, and b2 leads it.
fn watch(isr: &[i32]) -> Watch {
    let budget = Budget::new(&Config { setup: Setup::default(), settle_ns: 1 });
    let mut watch = Watch::new(Vec::new(), budget, &[], None);
    let state = PartitionState {
        leader: NodeId(2),
        leader_epoch: LeaderEpoch(1),
        partition_epoch: 1,
        isr: ids(isr),
        replicas: ids(&[1, 2, 3]),
    };
    watch.partitions.insert(TopicPartition::new("orders", 0), state);
    watch
}

fn cluster(controllers: u32) -> Cluster {
    Cluster { brokers: 5, controllers, ..Cluster::default() }
}

/// The hosts that a hundred seeds draw.
fn meant(watch: &Watch, cluster: &Cluster, term: &NodeTerm) -> BTreeSet<Vec<String>> {
    let resolve =
        |seed| Resolver { cluster, watch, rng: ChaCha8Rng::seed_from_u64(seed), there: Some("b4") }.hosts(term);
    (0..100).map(resolve).collect()
}

fn only(hosts: &[&[&str]]) -> BTreeSet<Vec<String>> {
    hosts.iter().map(|hosts| hosts.iter().map(|host| (*host).to_owned()).collect()).collect()
}

#[test]
fn there_is_the_host_of_the_event() {
    assert_eq!(meant(&watch(&[1, 2, 3]), &cluster(0), &NodeTerm::There), only(&[&["b4"]]));
}

#[test]
fn in_sync_followers_are_preferred() {
    let term = NodeTerm::Follower("orders".to_owned(), 0);
    assert_eq!(meant(&watch(&[1, 2, 3]), &cluster(0), &term), only(&[&["b1"], &["b3"]]));
    assert_eq!(meant(&watch(&[2, 3]), &cluster(0), &term), only(&[&["b3"]]));
    assert_eq!(meant(&watch(&[2]), &cluster(0), &term), only(&[&["b1"], &["b3"]]));
}

#[test]
fn terms_without_a_match_are_empty() {
    let watch = watch(&[2]);
    let cluster = cluster(0);
    for term in
        [NodeTerm::Leader("orders".to_owned(), 7), NodeTerm::Follower("payments".to_owned(), 0), NodeTerm::Controller]
    {
        assert_eq!(meant(&watch, &cluster, &term), only(&[&[]]), "{term}");
    }
}

#[test]
fn a_leader_term_means_the_present_leader() {
    let mut watch = watch(&[1, 2, 3]);
    let term = NodeTerm::Leader("orders".to_owned(), 0);
    assert_eq!(meant(&watch, &cluster(0), &term), only(&[&["b2"]]));
    watch.partitions.values_mut().for_each(|state| state.leader = NodeId(3));
    assert_eq!(meant(&watch, &cluster(0), &term), only(&[&["b3"]]));
}

#[test]
fn a_minority_may_fail_and_a_majority_may_not() {
    let watch = watch(&[2]);
    let sizes = |controllers: u32, term: &NodeTerm| -> BTreeSet<usize> {
        meant(&watch, &cluster(controllers), term).iter().map(Vec::len).collect()
    };
    assert_eq!(sizes(0, &NodeTerm::Minority), BTreeSet::from([2]), "of five brokers that are voters too");
    assert_eq!(sizes(0, &NodeTerm::Majority), BTreeSet::from([3]));
    assert_eq!(sizes(3, &NodeTerm::Minority), BTreeSet::from([1]));
    assert_eq!(meant(&watch, &cluster(3), &NodeTerm::Minority), only(&[&["c1"], &["c2"], &["c3"]]));
    assert_eq!(meant(&watch, &cluster(1), &NodeTerm::Minority), only(&[&[]]), "of one voter none may");
}

#[test]
fn except_means_all_brokers_but_those() {
    let watch = watch(&[2]);
    let term = NodeTerm::Except(Box::new(NodeTerm::Leader("orders".to_owned(), 0)));
    assert_eq!(meant(&watch, &cluster(3), &term), only(&[&["b1", "b3", "b4", "b5"]]));
    let nobody = NodeTerm::Except(Box::new(NodeTerm::Controller));
    assert_eq!(meant(&watch, &cluster(3), &nobody), only(&[&["b1", "b2", "b3", "b4", "b5"]]));
}

#[test]
fn several_terms_name_each_host_once() {
    let watch = watch(&[2]);
    let cluster = cluster(0);
    let mut resolver = Resolver { cluster: &cluster, watch: &watch, rng: ChaCha8Rng::seed_from_u64(1), there: None };
    let terms = [
        NodeTerm::Host("b4".to_owned()),
        NodeTerm::Leader("orders".to_owned(), 0),
        NodeTerm::Host("b2".to_owned()),
        NodeTerm::Host("b1".to_owned()),
    ];
    assert_eq!(resolver.all(&terms), ["b4", "b2", "b1"]);
}
