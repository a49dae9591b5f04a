//! Random histories: the invariants always hold, and every replay of the log gives the same state.

use collections::{SortedMap, SortedSet};
use proptest::prelude::*;
use protocol::messages::alter_partition_reassignments_request::ReassignablePartition;
use protocol::messages::create_partitions_request::CreatePartitionsTopic;
use protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use protocol::messages::{
    CreatePartitionsRequest, DeleteTopicsRequest, ElectLeadersRequest, IncrementalAlterConfigsRequest,
    UnregisterBrokerRequest,
};

use super::*;

#[derive(Clone, Debug)]
enum Op {
    Register {
        broker: i32,
        incarnation: u64,
    },
    Beat {
        broker: i32,
        want_fence: bool,
        want_shut_down: bool,
        lag: i64,
    },
    Create {
        partitions: i32,
        factor: i16,
        unclean: bool,
    },
    Alter {
        pick: usize,
        isr: u8,
        stale: u8,
    },
    Delete {
        pick: usize,
    },
    Grow {
        pick: usize,
        by: i32,
    },
    Configure {
        pick: usize,
        unclean: Option<bool>,
    },
    /// For a topic, or for the whole cluster.
    SetMinIsr {
        pick: Option<usize>,
        min_isr: i32,
    },
    /// Moves the partition to the brokers of a bit mask. An empty mask cancels the reassignment.
    Reassign {
        pick: usize,
        to: i32,
        turned: bool,
    },
    Elect {
        unclean: bool,
    },
    Unregister {
        broker: i32,
    },
    Advance {
        ms: u64,
    },
    Commit {
        back: usize,
    },
    Lose {
        keep: usize,
    },
}

fn op() -> impl Strategy<Value = Op> {
    prop_oneof![
        2 => (1..5_i32, 0..4_u64).prop_map(|(broker, incarnation)| Op::Register { broker, incarnation }),
        8 => (1..5_i32, prop::bool::weighted(0.1), prop::bool::weighted(0.15), 0..6_i64).prop_map(
            |(broker, want_fence, want_shut_down, lag)| Op::Beat { broker, want_fence, want_shut_down, lag }
        ),
        2 => (1..4_i32, 1..4_i16, any::<bool>())
            .prop_map(|(partitions, factor, unclean)| Op::Create { partitions, factor, unclean }),
        6 => (any::<usize>(), any::<u8>(), 0..6_u8).prop_map(|(pick, isr, stale)| Op::Alter { pick, isr, stale }),
        1 => any::<usize>().prop_map(|pick| Op::Delete { pick }),
        1 => (any::<usize>(), 0..3_i32).prop_map(|(pick, by)| Op::Grow { pick, by }),
        1 => (any::<usize>(), any::<Option<bool>>()).prop_map(|(pick, unclean)| Op::Configure { pick, unclean }),
        1 => (any::<Option<usize>>(), 1..4_i32).prop_map(|(pick, min_isr)| Op::SetMinIsr { pick, min_isr }),
        2 => (any::<usize>(), 0..16, any::<bool>())
            .prop_map(|(pick, to, turned)| Op::Reassign { pick, to, turned }),
        1 => any::<bool>().prop_map(|unclean| Op::Elect { unclean }),
        1 => (1..5_i32).prop_map(|broker| Op::Unregister { broker }),
        3 => (1..900_u64).prop_map(|ms| Op::Advance { ms }),
        4 => (0..4_usize).prop_map(|back| Op::Commit { back }),
        1 => (0..6_usize).prop_map(|keep| Op::Lose { keep }),
    ]
}

/// Compares the committed state of the controller with an image.
fn assert_same(cluster: &Cluster) {
    let image = cluster.image();
    let state = &cluster.controller.state;
    let brokers: Vec<_> = state.brokers.iter_committed().map(|(_, broker)| broker).collect();
    assert_eq!(brokers, image.brokers().collect::<Vec<_>>());
    let partitions: Vec<_> = (state.partitions.iter_committed())
        .map(|(id, partition)| (state.topics.get_committed(&id.topic_id).expect("a topic"), id.partition, partition))
        .collect();
    let mut seen = 0;
    for (name, partition, registration) in &partitions {
        let topic = image.topic_named(name).expect("in the image");
        assert_eq!(topic.partitions.get(partition), Some(*registration));
        seen += 1;
    }
    assert_eq!(seen, image.topics().map(|topic| topic.partitions.len()).sum::<usize>());
    for topic in image.topics() {
        let resource = crate::ConfigResource::topic(topic.name.clone());
        assert_eq!(state.configs.get_committed(&resource), image.configs(&resource));
    }
}

/// A new controller that has replayed the log up to `end`.
fn replayed(cluster: &Cluster, end: usize) -> Controller {
    let mut fresh = Controller::new(config(), ChaCha8Rng::seed_from_u64(2));
    for (offset, record) in (0..).zip(&cluster.log[..end]) {
        if let Some(record) = record {
            fresh.replay(Offset(offset), record);
        }
    }
    fresh
}

fn now_of(controller: &Controller) -> (Vec<String>, Vec<String>) {
    let state = &controller.state;
    let brokers = state.brokers.iter().map(|(_, broker)| format!("{broker:?}")).collect();
    let partitions = state.partitions.iter().map(|it| format!("{it:?}")).collect();
    (brokers, partitions)
}

/// Checks that epochs never fall, and that a leader epoch has only one leader.
#[derive(Default)]
struct Epochs(SortedMap<TopicIdPartition, PartitionRegistration>);

impl Epochs {
    fn look(&mut self, cluster: &Cluster) {
        for (id, now) in cluster.controller.state.partitions.iter_committed() {
            if let Some(before) = self.0.insert(*id, PartitionRegistration::clone(now)) {
                assert!(now.partition_epoch >= before.partition_epoch, "{before:?} -> {now:?}");
                assert!(now.leader_epoch >= before.leader_epoch, "{before:?} -> {now:?}");
                assert!(now.leader_epoch > before.leader_epoch || now.leader == before.leader, "{before:?} -> {now:?}");
                assert!(now.partition_epoch > before.partition_epoch || **now == before, "{before:?} -> {now:?}");
                let stayed = before.replicas.iter().all(|id| now.replicas.contains(id));
                assert!(stayed || now.leader_epoch > before.leader_epoch, "a replica left: {before:?} -> {now:?}");
            }
        }
    }
}

/// The replicas that have all records which may be committed, in the worst case: whenever the ISR is large enough,
/// records are committed that no other replica has, and a crash loses all records of a replica.
#[derive(Default)]
struct Complete {
    image: Image,
    /// The next record to check.
    next: usize,
    holders: SortedMap<TopicIdPartition, SortedSet<NodeId>>,
}

impl Complete {
    /// Incarnations with even numbers register with the proof of a clean shutdown.
    fn is_clean(incarnation: u64) -> bool {
        incarnation.is_multiple_of(2)
    }

    /// Checks that a leader from the ISR or from the eligible replicas has all committed records.
    fn look(&mut self, cluster: &Cluster) {
        for offset in self.next..cluster.high_watermark.0 as usize {
            let Some(record) = &cluster.log[offset] else {
                self.image = self.image.advance(Offset(offset as i64), LeaderEpoch(0));
                continue;
            };
            let (image, delta) = self.image.apply(Offset(offset as i64), LeaderEpoch(0), std::slice::from_ref(record));
            self.image = image;
            for crate::Changed { change, .. } in &delta.changes {
                match change {
                    crate::Change::Partition { id, old, new, .. } => self.changed(*id, old.as_deref(), new),
                    crate::Change::Broker { id, old, new: Some(new) } => {
                        let incarnation = u128::from_be_bytes(new.incarnation.0) as u64;
                        let again = old.as_ref().is_some_and(|old| old.incarnation == new.incarnation);
                        if !again && !Self::is_clean(incarnation) {
                            for holders in self.holders.values_mut() {
                                holders.remove(id);
                            }
                        }
                    }
                    _ => {}
                }
            }
            if cluster.ends.contains(&(offset + 1)) {
                self.commit();
            }
        }
        self.next = cluster.high_watermark.0 as usize;
    }

    fn changed(&mut self, id: TopicIdPartition, old: Option<&PartitionRegistration>, new: &PartitionRegistration) {
        let holders = self.holders.entry(id).or_insert_with(|| new.isr.iter().copied().collect());
        let Some(old) = old else { return };
        if new.leader != old.leader && !new.leader.is_none() {
            if old.isr.contains(&new.leader) || old.elr.contains(&new.leader) {
                assert!(holders.contains(&new.leader), "{id:?}: {old:?} -> {new:?}, complete are {holders:?}");
            } else {
                // From now on the log of the unclean leader is the valid one.
                *holders = [new.leader].into();
            }
        } else {
            holders.extend(new.isr.iter().filter(|member| !old.isr.contains(member)));
        }
        // A broker that is no longer a replica has deleted its copy.
        holders.retain(|id| new.replicas.contains(id));
    }

    fn commit(&mut self) {
        for topic in self.image.topics() {
            let of = |resource| self.image.configs(&resource)?.get("min.insync.replicas")?.parse::<usize>().ok();
            let min_isr = of(ConfigResource::topic(topic.name.clone())).or_else(|| of(ConfigResource::cluster()));
            for (partition, it) in &topic.partitions {
                let enough = min_isr.unwrap_or(1).min(it.replicas.len());
                assert!(it.isr.len() < enough || it.elr.is_empty(), "eligible beside an ISR that is enough: {it:?}");
                if !it.leader.is_none() && it.isr.len() >= enough {
                    let id = TopicIdPartition { topic_id: topic.id, partition: *partition };
                    self.holders.insert(id, it.isr.iter().copied().collect());
                }
            }
        }
    }
}

fn picked(cluster: &Cluster, pick: usize) -> Option<(Uuid, Str)> {
    let topics: Vec<_> = cluster.controller.state.topics.iter().map(|(id, name)| (*id, name.clone())).collect();
    (!topics.is_empty()).then(|| topics[pick % topics.len()].clone())
}

/// Sets or removes one value.
fn configure(cluster: &mut Cluster, resource_type: i8, resource_name: Str, name: &str, value: Option<String>) {
    let config = AlterableConfig {
        name: name.into(),
        config_operation: i8::from(value.is_none()),
        value: value.map(Str::from),
        ..Default::default()
    };
    let resource = AlterConfigsResource { resource_type, resource_name, configs: vec![config], ..Default::default() };
    let request = IncrementalAlterConfigsRequest { resources: vec![resource], ..Default::default() };
    cluster.call(Request::IncrementalAlterConfigs(request));
}

fn run(ops: Vec<Op>, elr: bool) {
    let mut cluster = Cluster::with(Config {
        bootstrap: bootstrap::records(i16::from(elr), 2),
        idle_interval: Some(Duration::from_millis(700)),
        leader_imbalance_check_interval: Some(Duration::from_secs(2)),
        unclean_election_interval: Duration::from_secs(3),
        ..config()
    });
    cluster.commits_at_once = false;
    cluster.commit(Offset(cluster.log.len() as i64));
    let mut epochs = Epochs::default();
    let mut complete = Complete::default();
    let mut names = 0;
    for op in ops {
        match op {
            Op::Register { broker, incarnation } => {
                let clean = Complete::is_clean(incarnation);
                let previous_broker_epoch = if clean { cluster.broker_epoch(broker) } else { -1 };
                let request = Cluster::registration(broker, incarnation);
                let request = BrokerRegistrationRequest { previous_broker_epoch, ..request };
                cluster.call(Request::BrokerRegistration(request));
            }
            Op::Beat { broker, want_fence, want_shut_down, lag } => {
                let request = BrokerHeartbeatRequest {
                    broker_id: broker,
                    broker_epoch: cluster.broker_epoch(broker),
                    current_metadata_offset: cluster.log.len() as i64 - 1 - lag,
                    want_fence,
                    want_shut_down,
                    ..Default::default()
                };
                cluster.call(Request::BrokerHeartbeat(request));
            }
            Op::Create { partitions, factor, unclean } => {
                names += 1;
                let unclean = if unclean { "true" } else { "false" };
                let topic = topic(&format!("t{names}"), partitions, factor);
                let topic = with_config(topic, "unclean.leader.election.enable", Some(unclean));
                let request = CreateTopicsRequest { topics: vec![topic], ..Default::default() };
                cluster.call(Request::CreateTopics(request));
            }
            Op::Alter { pick, isr, stale } => {
                let ids: Vec<_> = cluster.controller.state.partitions.iter().map(|(id, _)| *id).collect();
                if ids.is_empty() {
                    continue;
                }
                let id = ids[pick % ids.len()];
                let partition = cluster.partition(id);
                let member = |(index, node): (usize, &NodeId)| (isr >> index & 1 == 1).then_some(node.0);
                let members: Vec<i32> = partition.replicas.iter().enumerate().filter_map(member).collect();
                let request = cluster.wish(id, &members, |wish| match stale {
                    0 => wish.leader_epoch -= 1,
                    1 => wish.partition_epoch -= 1,
                    2 => {
                        for it in wish.new_isr_with_epochs.iter_mut() {
                            it.broker_epoch = -1;
                        }
                    }
                    _ => {}
                });
                cluster.call(Request::AlterPartition(request));
            }
            Op::Delete { pick } => {
                let Some((_, name)) = picked(&cluster, pick) else { continue };
                let request = DeleteTopicsRequest { topic_names: vec![name], ..Default::default() };
                cluster.call(Request::DeleteTopics(request));
            }
            Op::Grow { pick, by } => {
                let Some((id, name)) = picked(&cluster, pick) else { continue };
                let count = cluster.controller.state.partitions_of(id).len() as i32 + by;
                let topics = vec![CreatePartitionsTopic { name, count, assignments: None, ..Default::default() }];
                let request = CreatePartitionsRequest { topics, ..Default::default() };
                cluster.call(Request::CreatePartitions(request));
            }
            Op::Configure { pick, unclean } => {
                let Some((_, name)) = picked(&cluster, pick) else { continue };
                let value = unclean.map(|unclean| unclean.to_string());
                configure(&mut cluster, 2, name, "unclean.leader.election.enable", value);
            }
            Op::SetMinIsr { pick, min_isr } => {
                let (kind, name) = match pick.map(|pick| picked(&cluster, pick)) {
                    Some(None) => continue,
                    Some(Some((_, name))) => (2, name),
                    None => (4, Str::EMPTY),
                };
                configure(&mut cluster, kind, name, "min.insync.replicas", Some(min_isr.to_string()));
            }
            Op::Reassign { pick, to, turned } => {
                let Some((id, name)) = picked(&cluster, pick) else { continue };
                let partitions = cluster.controller.state.partitions_of(id);
                let mut replicas: Vec<i32> = (1..=4).filter(|broker| to >> (broker - 1) & 1 == 1).collect();
                if turned {
                    replicas.reverse();
                }
                let partition = ReassignablePartition {
                    partition_index: partitions[pick % partitions.len()].partition,
                    replicas: (!replicas.is_empty()).then_some(replicas),
                    ..Default::default()
                };
                cluster.reassign(&name, partition);
            }
            Op::Elect { unclean } => {
                let election_type = i8::from(unclean);
                let request = ElectLeadersRequest { election_type, topic_partitions: None, ..Default::default() };
                cluster.call(Request::ElectLeaders(request));
            }
            Op::Unregister { broker } => {
                let request = UnregisterBrokerRequest { broker_id: broker, ..Default::default() };
                cluster.call(Request::UnregisterBroker(request));
            }
            Op::Advance { ms } => {
                cluster.advance(Duration::from_millis(ms));
                while cluster.controller.deadline().is_some_and(|due| due <= cluster.now) {
                    cluster.tick();
                }
            }
            Op::Commit { back } => {
                let end = cluster.batch_end(cluster.log.len().saturating_sub(back));
                cluster.commit(Offset(end as i64));
            }
            Op::Lose { keep } => {
                cluster.lose(keep);
                assert_eq!(now_of(&cluster.controller), now_of(&replayed(&cluster, cluster.high_watermark.0 as usize)));
                cluster.elect();
            }
        }
        epochs.look(&cluster);
        if elr {
            complete.look(&cluster);
        } else {
            let mut partitions = cluster.controller.state.partitions.iter();
            assert!(partitions.all(|(_, it)| !it.isr.is_empty() && it.without_elr().is_none()));
        }
        assert_same(&cluster);
    }
    assert_eq!(now_of(&cluster.controller), now_of(&replayed(&cluster, cluster.log.len())));
    cluster.commit(Offset(cluster.log.len() as i64));
    for id in (1..=cluster.next_id).map(RequestId) {
        cluster.response(id);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, ..ProptestConfig::default() })]
    #[test]
    fn random_histories_replay_to_the_same_state(
        ops in prop::collection::vec(op(), 1..120), elr: bool
    ) {
        run(ops, elr);
    }
}
