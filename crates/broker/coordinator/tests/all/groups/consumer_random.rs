//! Random consumers join, obey, disobey, leave, pause and lose responses, while coordinators fail. Whatever happens, no
//! partition has two readers, and the group settles when the consumers behave.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use coordinator::{Config, Event, Request, Response};
use proptest::prelude::*;
use protocol::messages::ConsumerGroupHeartbeatRequest;
use protocol::messages::consumer_group_describe_response::Member;
use protocol::{ErrorCode, Str, TopicIdPartition};

use crate::groups::client::{Client, partition};
use crate::groups::host::{Host, commit, commit_errors, fetch, image, offsets, topic_id};

#[derive(Clone, Debug)]
enum Op {
    Arrive {
        instance: Option<u8>,
        topics: u8,
        assignor: u8,
    },
    Beat(usize),
    /// The response is lost.
    BeatInVain(usize),
    Adopt(usize),
    Subscribe {
        client: usize,
        topics: u8,
    },
    Leave(usize),
    /// A static member stops for a while.
    Pause(usize),
    Vanish(usize),
    Commit {
        client: usize,
        partition: i32,
        lag: i32,
    },
    Partitions(i32),
    Pass(u64),
    FailOver,
}

fn op() -> impl Strategy<Value = Op> {
    prop_oneof![
        4 => (prop::option::of(0..2_u8), 0..4_u8, 0..3_u8)
            .prop_map(|(instance, topics, assignor)| Op::Arrive { instance, topics, assignor }),
        12 => any::<usize>().prop_map(Op::Beat),
        2 => any::<usize>().prop_map(Op::BeatInVain),
        10 => any::<usize>().prop_map(Op::Adopt),
        2 => (any::<usize>(), 0..4_u8).prop_map(|(client, topics)| Op::Subscribe { client, topics }),
        1 => any::<usize>().prop_map(Op::Leave),
        1 => any::<usize>().prop_map(Op::Pause),
        1 => any::<usize>().prop_map(Op::Vanish),
        3 => (any::<usize>(), 0..4_i32, 0..3_i32)
            .prop_map(|(client, partition, lag)| Op::Commit { client, partition, lag }),
        1 => (1..7_i32).prop_map(Op::Partitions),
        6 => (0..3_000_u64).prop_map(Op::Pass),
        1 => (0..90_000_u64).prop_map(Op::Pass),
        1 => Just(Op::FailOver),
    ]
}

/// The topics of a subscription, and its regular expression.
fn subscription(number: u8) -> (Vec<Str>, Option<Str>) {
    match number {
        0 => (vec!["t0".into()], Some("".into())),
        1 => (vec!["t0".into(), "t1".into()], Some("".into())),
        2 => (vec!["t1".into(), "t2".into()], Some("".into())),
        _ => (Vec::new(), Some("t[01]".into())),
    }
}

/// The topic of a partition.
fn name(partition: &TopicIdPartition) -> &'static str {
    if partition.topic_id == topic_id(0) { "t0" } else { "t1" }
}

/// Whether a subscription covers a topic.
fn wants(topics: &[Str], regex: Option<&str>, topic: &str) -> bool {
    topics.iter().any(|it| it == topic) || regex == Some("t[01]")
}

struct Run {
    host: Host,
    clients: Vec<Client>,
    arrived: usize,
    /// The partitions of `t0`, which only grow.
    partitions: i32,
    /// The last accepted commit of each partition of `t0`.
    committed: BTreeMap<i32, i64>,
}

impl Run {
    /// The members that the coordinator knows, each with the partitions of `t0` that it owns or must give up.
    fn members(&mut self) -> BTreeMap<Str, Vec<i32>> {
        let Response::DescribeConsumers(group) = self.host.call(Request::DescribeConsumers("g".into())) else {
            panic!("no description")
        };
        let owned = |member: &Member| {
            let mut topics = member.assignment.topic_partitions.iter();
            topics.find(|topic| topic.topic_name == "t0").map(|topic| topic.partitions.clone()).unwrap_or_default()
        };
        group.members.into_iter().map(|member| (member.member_id.clone(), owned(&member))).collect()
    }

    /// No partition has two readers among the members. Who was removed has no right to read, and learns it later.
    fn check(&mut self) {
        let members = self.members();
        let mut readers: BTreeMap<TopicIdPartition, &Str> = BTreeMap::new();
        for client in self.clients.iter().filter(|client| client.epoch > 0 && members.contains_key(&client.id)) {
            for partition in &client.owned {
                let other = readers.insert(*partition, &client.id);
                assert!(other.is_none(), "{partition:?} has two readers: {} and {other:?}", client.id);
            }
        }
    }

    fn commit(&mut self, index: usize, partition: i32, lag: i32, offset: i64) {
        let id = self.clients[index].id.clone();
        let epoch = self.clients[index].epoch;
        let errors = commit_errors(self.host.call(commit("g", &id, (epoch - lag).max(0), partition, offset)));
        if errors == [0] {
            // In its present epoch a member may commit the offsets of any partition, as in Kafka.
            let owns = self.members().get(&id).is_some_and(|owned| owned.contains(&partition));
            assert!(lag == 0 || owns, "a late commit of a partition that the member does not own");
            self.committed.insert(partition, offset);
        }
    }

    fn step(&mut self, number: i64, op: Op) {
        let count = self.clients.len();
        let pick = |index: usize| index % count.max(1);
        match op {
            Op::Arrive { instance, topics, assignor } => {
                self.arrived += 1;
                let (topics, regex) = subscription(topics);
                let assignor = ["uniform", "range"].get(usize::from(assignor)).map(|name| Str::from(*name));
                let instance = instance.map(|number| Str::from(format!("i{number}")));
                let new = Client::new(&format!("m{}", self.arrived), &[]);
                self.clients.push(Client { topics, regex, assignor, instance, ..new });
            }
            _ if count == 0 => {}
            Op::Beat(index) => {
                let client = &mut self.clients[pick(index)];
                let response = self.host.heartbeat(client.request());
                client.receive(&response);
            }
            Op::BeatInVain(index) => {
                let client = &mut self.clients[pick(index)];
                self.host.heartbeat(client.request());
                client.is_unsure = true;
                // The coordinator may have given away what the client was to have and did not name.
                client.wanted = client.owned.clone();
            }
            Op::Adopt(index) => self.clients[pick(index)].adopt(),
            Op::Subscribe { client, topics } => {
                let client = &mut self.clients[pick(client)];
                (client.topics, client.regex) = subscription(topics);
                client.is_unsure = true;
                // What it has not adopted yet was meant for its former subscription. Its heartbeat did not name these
                // partitions, so the coordinator may give them to another member.
                client.wanted = client.owned.clone();
            }
            Op::Leave(index) => {
                let client = self.clients.swap_remove(pick(index));
                self.host.heartbeat(ConsumerGroupHeartbeatRequest { member_epoch: -1, ..client.request() });
            }
            Op::Pause(index) => {
                let index = pick(index);
                if self.clients[index].instance.is_some() && self.clients[index].epoch > 0 {
                    let mut client = self.clients.swap_remove(index);
                    self.host.heartbeat(ConsumerGroupHeartbeatRequest { member_epoch: -2, ..client.request() });
                    self.arrived += 1;
                    client.id = Str::from(format!("m{}", self.arrived));
                    client.restart();
                    self.clients.push(client);
                }
            }
            Op::Vanish(index) => drop(self.clients.swap_remove(pick(index))),
            Op::Commit { client, partition, lag } => self.commit(pick(client), partition, lag, number),
            Op::Partitions(partitions) => {
                self.partitions = self.partitions.max(partitions);
                self.host.image = image(&[self.partitions, 4]);
                let image = Arc::clone(&self.host.image);
                self.host.apply(Event::Metadata { image, removed: Vec::new() });
                self.host.flush();
            }
            Op::Pass(milliseconds) => self.host.pass(Duration::from_millis(milliseconds)),
            Op::FailOver => {
                let before = self.host.call(Request::DescribeConsumers("g".into()));
                self.host.fail_over();
                assert_eq!(
                    self.host.call(Request::DescribeConsumers("g".into())),
                    before,
                    "the log tells another story"
                );
            }
        }
    }

    /// The consumers behave from now on. The group settles, and each partition that somebody wants has one reader.
    fn settle(&mut self) {
        // Of several with one instance id, the members stay.
        let members = self.members();
        let mut taken = BTreeSet::new();
        let mut clients = std::mem::take(&mut self.clients);
        clients.sort_by_key(|client| !(members.contains_key(&client.id) && client.epoch > 0));
        clients.retain(|client| client.instance.as_ref().is_none_or(|instance| taken.insert(instance.clone())));
        // The sessions of those that are gone end, and expressions are resolved again.
        for _ in 0..5 {
            for client in &mut clients {
                self.host.round(client);
            }
            self.host.pass(Duration::from_secs(15));
        }
        if clients.is_empty() {
            return;
        }
        self.host.settle(&mut clients.iter_mut().collect::<Vec<_>>());
        let partitions = self.partitions;
        let mut owners = BTreeMap::new();
        for client in &clients {
            let wants = |topic: &str| wants(&client.topics, client.regex.as_deref(), topic);
            for owned in &client.owned {
                assert!(wants(name(owned)), "{} owns {owned:?} without a subscription", client.id);
                assert!(owners.insert(*owned, &client.id).is_none(), "{owned:?} has two owners");
            }
            for (number, topic, count) in [(0, "t0", partitions), (1, "t1", 4)] {
                if wants(topic) {
                    let all = (0..count).map(|it| partition(number, it));
                    let owned = |it: &TopicIdPartition| clients.iter().any(|client| client.owned.contains(it));
                    assert_eq!(all.clone().filter(owned).count(), count as usize, "{topic} is not read as a whole");
                }
            }
        }
        self.clients = clients;
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    #[test]
    fn consumer_groups_keep_their_promises(ops in prop::collection::vec(op(), 1..100)) {
        let mut run = Run {
            host: Host::new(Config::default()),
            clients: Vec::new(),
            arrived: 0,
            partitions: 4,
            committed: BTreeMap::new(),
        };
        for (number, op) in (1_i64..).zip(ops) {
            run.step(number, op);
            run.check();
        }
        run.settle();
        run.check();
        for (partition, offset) in run.committed.clone() {
            prop_assert_eq!(offsets(run.host.call(fetch("g", &[partition], true))), [offset]);
        }
        // Only a member of the group has an owner's rights.
        for client in &run.clients {
            prop_assert_eq!(run.host.round(&mut client.clone()), ErrorCode::None);
        }
    }
}
