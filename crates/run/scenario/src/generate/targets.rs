//! Draws the hosts of a fault: as terms that are resolved when it fires, or by name.

use history::Keep;
use protocol::run_time::{MILLISECOND as MS, SECOND as S};
use protocol::topics::TRANSACTIONS_TOPIC;

use crate::derived::node;
use crate::derived::timers;
use crate::generate::dice::Dice;
use crate::generate::focus::aim::Aim;
pub(crate) use crate::generate::focus::aim::DrawnPartition;
use crate::model::program::{Guarantee, Life};
use crate::model::{Load, Scenario, Timers, Topic, Work, client_host};
use crate::syntax::diagnostic::Spanned;
use crate::syntax::term::{LinkTerm, NodeTerm};

/// The hosts and topics that a seed's faults may hit.
pub(crate) struct Targets {
    hosts: Vec<String>,
    brokers: u32,
    topics: Vec<Topic>,
    /// The hosts of clients.
    clients: Vec<String>,
    /// Those of them that are members of groups.
    members: Vec<String>,
    /// Each load of members: the group, and their hosts.
    groups: Vec<(String, Vec<String>)>,
    /// Each load of a share group: its first topic, and the hosts of its members.
    queues: Vec<(String, Vec<String>)>,
    /// Each load of producers: the topic, and their hosts.
    producers: Vec<(String, Vec<String>)>,
    /// The hosts of transactional producers.
    transactors: Vec<String>,
    /// The number of partitions of `__transaction_state`; 0 without transactions.
    transaction_partitions: u32,
    needs_cluster: bool,
    pub voters_change: bool,
    with_directories: Vec<BrokerDirectories>,
    pub has_fuzzer_loads: bool,
    pub has_programs: bool,
    /// `replica.lag.time.max.ms` in ns, within what fits a chain.
    pub replica_lag: u64,
    /// Whether nodes wait for a response for longer than two elections take.
    pub is_patient: bool,
    pub keep: Keep,
    pub timers: Timers,
    /// What the faults of a focused seed hit.
    pub aim: Option<Aim>,
}

/// A broker with several log directories.
#[derive(Clone)]
pub(crate) struct BrokerDirectories {
    pub host: String,
    pub directories: Vec<String>,
    pub for_metadata: String,
}

impl Targets {
    /// The targets in a scenario whose values of `[swarm]` are already drawn.
    pub fn new(scenario: &Scenario) -> Self {
        let mut groups = hosts_by(scenario, |load| Some(load.group()?.name.clone()));
        let mut producers = hosts_by(scenario, |load| match &load.work {
            Work::Produce(produce) => Some(produce.topic.value.clone()),
            _ => None,
        });
        let transactors = hosts_by(scenario, |load| load.options.transacts().then(String::new));
        let mut transactors: Vec<String> = transactors.into_iter().flat_map(|(_, hosts)| hosts).collect();
        for program in scenario.programs.iter().filter(|program| program.life == Life::Service) {
            let of = |name: &String| (name.clone(), program.hosts().collect());
            groups.extend(program.group.as_ref().map(of));
            producers.extend(program.copies.as_ref().map(|copies| of(&copies.to.value)));
            if program.promises.contains(&Guarantee::ExactlyOnce) {
                transactors.extend(program.hosts());
            }
        }
        let ms = |name| timers::number(scenario, name).unsigned_abs().saturating_mul(MS);
        let mut with_directories = Vec::new();
        for host in scenario.cluster.broker_hosts() {
            let config::directories::Layout { for_replicas: directories, for_metadata, .. } =
                node::layout(scenario, &host);
            if directories.len() > 1 {
                with_directories.push(BrokerDirectories { host, directories, for_metadata });
            }
        }
        Self {
            with_directories,
            hosts: scenario.cluster.hosts(),
            brokers: scenario.cluster.brokers,
            topics: scenario.topics.clone(),
            clients: scenario.client_hosts(),
            members: scenario.member_hosts(),
            groups,
            queues: hosts_by(scenario, |load| load.queue().and(load.consumed()).map(|topic| topic.value.clone())),
            producers,
            transactors,
            needs_cluster: scenario.needs_cluster(),
            voters_change: scenario.cluster.first_voters().is_some(),
            transaction_partitions: node::internal_partitions(scenario, TRANSACTIONS_TOPIC).unwrap_or(0),
            has_programs: !scenario.programs.is_empty(),
            has_fuzzer_loads: scenario.fuzzer().next().is_some(),
            replica_lag: ms("replica.lag.time.max.ms").clamp(100 * MS, 3 * S),
            is_patient: ms("request.timeout.ms").min(ms("replica.socket.timeout.ms")) > 3 * S,
            keep: scenario.expect.keep,
            timers: scenario.cluster.timers,
            aim: None,
        }
    }

    /// The same targets, of which only the nodes, logs and clients of this aim are hit.
    pub fn aimed(mut self, aim: Option<Aim>) -> Self {
        if let Some(Aim { clients, .. }) = &aim
            && !clients.is_empty()
        {
            for hosts in [&mut self.clients, &mut self.members, &mut self.transactors] {
                hosts.retain(|host| clients.contains(host));
            }
            for loads in [&mut self.groups, &mut self.queues] {
                loads.retain(|(_, hosts)| hosts.iter().any(|host| clients.contains(host)));
            }
        }
        Self { aim, ..self }
    }

    /// A broker by name.
    pub fn broker(&self, dice: &mut Dice) -> NodeTerm {
        let brokers = &self.hosts[..self.brokers as usize];
        let aimed_at = self.aim.as_ref().map(|aim| aim.node(dice).to_owned()).filter(|host| brokers.contains(host));
        NodeTerm::Host(aimed_at.unwrap_or_else(|| dice.pick(brokers).clone()))
    }

    /// A broker with several log directories, if there is one.
    pub fn with_directories(&self, dice: &mut Dice) -> Option<&BrokerDirectories> {
        if let Some(aim) = &self.aim {
            let host = aim.node(dice);
            return self.with_directories.iter().find(|broker| broker.host == host);
        }
        (!self.with_directories.is_empty()).then(|| dice.pick(&self.with_directories))
    }

    /// The log directories of a broker that has several.
    pub fn directories_of(&self, host: &str) -> Option<&[String]> {
        self.with_directories.iter().find(|broker| broker.host == host).map(|broker| &*broker.directories)
    }

    /// The controllers.
    pub fn voters(&self) -> &[String] {
        if self.brokers_vote() { &self.hosts } else { &self.hosts[self.brokers as usize..] }
    }

    /// The controllers as terms.
    pub fn all_voters(&self) -> Vec<NodeTerm> {
        self.voters().iter().cloned().map(NodeTerm::Host).collect()
    }

    /// The brokers as terms.
    pub fn all_brokers(&self) -> Vec<NodeTerm> {
        self.hosts[..self.brokers as usize].iter().cloned().map(NodeTerm::Host).collect()
    }

    /// The coordinator of some transactional ids.
    pub fn transaction_coordinator(&self, dice: &mut Dice) -> Option<NodeTerm> {
        let partition = (self.transaction_partitions > 0).then(|| dice.below(self.transaction_partitions.into()))?;
        Some(NodeTerm::Leader(TRANSACTIONS_TOPIC.to_owned(), partition.try_into().ok()?))
    }

    /// A coordinator of transactions or of a group.
    pub fn coordinator(&self, dice: &mut Dice) -> Option<NodeTerm> {
        let of_group = self.group(dice).map(|(group, _)| NodeTerm::Coordinator(group.to_owned()));
        match self.transaction_coordinator(dice) {
            Some(of_transactions) if of_group.is_none() || dice.one_in(2) => Some(of_transactions),
            _ => of_group,
        }
    }

    /// A group with the hosts of members.
    pub fn group(&self, dice: &mut Dice) -> Option<(&str, &[String])> {
        (!self.groups.is_empty()).then(|| dice.pick(&self.groups)).map(|(group, members)| (&**group, &**members))
    }

    /// The host of a producer that writes to this topic.
    pub fn producer(&self, topic: &str, dice: &mut Dice) -> Option<String> {
        let (_, hosts) = self.producers.iter().find(|(of, _)| of == topic)?;
        Some(dice.pick(hosts).clone())
    }

    /// Whether a load reads a queue.
    pub const fn has_queues(&self) -> bool {
        !self.queues.is_empty()
    }

    /// The host of a member of a share group that reads this topic.
    pub fn queue_member(&self, topic: &str, dice: &mut Dice) -> Option<String> {
        let own = self.queues.iter().filter(|(of, _)| of == topic);
        let hosts: Vec<String> = own.flat_map(|(_, hosts)| hosts.clone()).collect();
        (!hosts.is_empty()).then(|| dice.pick(&hosts).clone())
    }

    /// Whether a load writes transactions.
    pub const fn transacts(&self) -> bool {
        !self.transactors.is_empty()
    }

    /// The host of a transactional producer, and all brokers, since any of them may coordinate it.
    pub fn transactor(&self, dice: &mut Dice) -> Option<(NodeTerm, Vec<NodeTerm>)> {
        (!self.transactors.is_empty())
            .then(|| (NodeTerm::Host(dice.pick(&self.transactors).clone()), self.all_brokers()))
    }

    pub fn partition(&self, dice: &mut Dice) -> Option<DrawnPartition> {
        if let Some(log) = self.aim.as_ref().and_then(|aim| aim.log(dice)) {
            return Some(log);
        }
        if self.topics.is_empty() || !self.needs_cluster {
            return None;
        }
        let topic = dice.pick(&self.topics);
        let index = i32::try_from(dice.below(u64::from(topic.partitions))).unwrap_or(0);
        Some(DrawnPartition { topic: topic.name.value.clone(), index, has_followers: topic.replicas.value > 1 })
    }

    /// A topic of the scenario.
    pub fn topic(&self, dice: &mut Dice) -> Option<String> {
        self.partition(dice).map(|partition| partition.topic)
    }

    /// Another number of replicas for a topic: at least two if there are two brokers.
    pub fn replicas(&self, dice: &mut Dice) -> u32 {
        u32::try_from(dice.even(self.brokers.min(2).into(), self.brokers.min(5).into())).unwrap_or(1)
    }

    /// The numbers of partitions and replicas of a new topic.
    pub fn shape(&self, dice: &mut Dice) -> Option<(u32, u32)> {
        let number = |dice: &mut Dice, most: u32| u32::try_from(dice.even(1, u64::from(most))).unwrap_or(1);
        self.needs_cluster.then(|| (number(dice, 4), number(dice, self.brokers.min(3))))
    }

    /// One host: any broker, the leader or a follower of a partition, the active controller, a coordinator, or a host
    /// by name.
    pub fn one(&self, dice: &mut Dice) -> NodeTerm {
        if let Some(aim) = &self.aim {
            return aim.node_or_leader(dice);
        }
        if let Some(coordinator) = self.coordinator(dice)
            && dice.one_in(6)
        {
            return coordinator;
        }
        let kind = dice.below(10);
        let partition = self.partition(dice);
        match (kind, partition) {
            (0..=2, Some(DrawnPartition { topic, index: partition, .. })) => NodeTerm::Leader(topic, partition),
            (3..=4, Some(DrawnPartition { topic, index: partition, has_followers: true })) => {
                NodeTerm::Follower(topic, partition)
            }
            (5..=6, _) if self.needs_cluster => NodeTerm::Controller,
            (7..=8, _) => NodeTerm::Host(dice.pick(&self.hosts).clone()),
            _ => NodeTerm::Any,
        }
    }

    /// A host of the cluster like [`Self::one`], or one time in four a member of a group.
    pub fn one_or_member(&self, dice: &mut Dice) -> NodeTerm {
        match self.member(dice) {
            Some(member) if dice.one_in(4) => member,
            _ => self.one(dice),
        }
    }

    /// Hosts of the cluster like [`Self::some`], or one time in four a member of a group.
    pub fn some_or_member(&self, dice: &mut Dice) -> Vec<Spanned<NodeTerm>> {
        match self.member(dice) {
            Some(member) if dice.one_in(4) => vec![placeless(member)],
            _ => self.some(dice),
        }
    }

    /// A client that a coordinator knows, if there is any.
    pub fn member(&self, dice: &mut Dice) -> Option<NodeTerm> {
        (!self.members.is_empty()).then(|| NodeTerm::Host(dice.pick(&self.members).clone()))
    }

    /// A client, and rather a member of a group than another one.
    pub fn client(&self, dice: &mut Dice) -> Option<NodeTerm> {
        let from = if self.members.is_empty() || dice.one_in(4) { &self.clients } else { &self.members };
        (!from.is_empty()).then(|| NodeTerm::Host(dice.pick(from).clone()))
    }

    /// A broker that is not a controller, so that the quorum forgets no vote when its disk is lost. `None` if there
    /// is none. If the budget keeps nothing, any broker.
    pub fn one_without_a_vote(&self, dice: &mut Dice) -> Option<NodeTerm> {
        let partition = self.partition(dice);
        let kind = dice.below(3);
        if self.brokers_vote() && self.keep != Keep::Nothing {
            return None;
        }
        Some(match (kind, partition) {
            _ if self.aim.is_some() => self.broker(dice),
            (0, Some(DrawnPartition { topic, index: partition, .. })) => NodeTerm::Leader(topic, partition),
            (1, Some(DrawnPartition { topic, index: partition, has_followers: true })) => {
                NodeTerm::Follower(topic, partition)
            }
            _ => NodeTerm::Any,
        })
    }

    /// Hosts that are hit together: usually one, sometimes as many voters as may fail. If the budget keeps nothing,
    /// sometimes all brokers.
    pub fn some(&self, dice: &mut Dice) -> Vec<Spanned<NodeTerm>> {
        if let Some(aim) = &self.aim {
            return aim.nodes(dice).into_iter().map(placeless).collect();
        }
        let kind = dice.below(8);
        let one = self.one(dice);
        match kind {
            0 if self.hosts.len() > 2 => vec![placeless(NodeTerm::Minority)],
            1 if self.keep == Keep::Nothing => {
                (1..=self.brokers).map(|number| placeless(NodeTerm::Host(format!("b{number}")))).collect()
            }
            _ => vec![placeless(one)],
        }
    }

    /// At least two hosts by name, if there are two.
    pub fn several(&self, dice: &mut Dice) -> Vec<Spanned<NodeTerm>> {
        let all = self.hosts.len() as u64;
        let count = usize::try_from(dice.even(all.min(2), all)).unwrap_or(1);
        dice.some(self.hosts.clone(), count).into_iter().map(|host| placeless(NodeTerm::Host(host))).collect()
    }

    /// Whether the brokers are also the controllers.
    pub fn brokers_vote(&self) -> bool {
        self.hosts.len() == self.brokers as usize
    }

    /// A host by name, so that a following fault hits the same one. Usually this is a broker, whose logs are not
    /// fsynced at every write.
    pub fn storing(&self, dice: &mut Dice) -> Spanned<NodeTerm> {
        if let Some(aim) = &self.aim {
            return placeless(NodeTerm::Host(aim.node(dice).to_owned()));
        }
        let any = dice.one_in(4);
        let hosts = if any { self.hosts.len() } else { self.brokers as usize };
        placeless(NodeTerm::Host(dice.pick(&self.hosts[..hosts]).clone()))
    }

    /// A link or several: between a leader and its follower, a leader and all other brokers, the controller and the
    /// brokers, two hosts, or two parts of the cluster, in one direction or both. `None` if there is only one host.
    pub fn link(&self, dice: &mut Dice) -> Option<LinkTerm> {
        if let Some(aim) = &self.aim {
            return aim.link(&self.hosts, self.voters(), dice);
        }
        let kind = dice.below(8);
        let one_way = dice.one_in(3);
        let turned = dice.one_in(2);
        let partition = self.partition(dice);
        // A random number of hosts on one side, with at least one on each.
        let size = 1 + dice.below((self.hosts.len() as u64).saturating_sub(1).max(1));
        let side = dice.some(self.hosts.clone(), usize::try_from(size).unwrap_or(1));
        let other: Vec<String> = self.hosts.iter().filter(|host| !side.contains(host)).cloned().collect();
        if other.is_empty() {
            return None;
        }
        let named = |list: Vec<String>| list.into_iter().map(NodeTerm::Host).collect::<Vec<_>>();
        let except = |term: &NodeTerm| vec![NodeTerm::Except(Box::new(term.clone()))];
        let (from, to) = match (kind, partition) {
            (0..=1, Some(DrawnPartition { topic, index: partition, has_followers: true })) => {
                (vec![NodeTerm::Leader(topic.clone(), partition)], vec![NodeTerm::Follower(topic, partition)])
            }
            (2, Some(DrawnPartition { topic, index: partition, .. })) if self.brokers > 1 => {
                let leader = NodeTerm::Leader(topic, partition);
                (vec![leader.clone()], except(&leader))
            }
            (3, _) if self.needs_cluster && self.brokers > 1 => {
                (vec![NodeTerm::Controller], except(&NodeTerm::Controller))
            }
            (4..=5, _) => {
                let one = dice.pick(&side).clone();
                let two = dice.pick(&other).clone();
                (vec![NodeTerm::Host(one)], vec![NodeTerm::Host(two)])
            }
            _ => (named(side), named(other)),
        };
        let (from, to) = if turned { (to, from) } else { (from, to) };
        Some(LinkTerm { from, to, one_way })
    }
}

/// The hosts of the loads for which there is a `key`.
fn hosts_by(scenario: &Scenario, key: impl Fn(&Load) -> Option<String>) -> Vec<(String, Vec<String>)> {
    let hosts = |load: &Load| (0..load.clients).map(|client| client_host(&load.name.value, client)).collect();
    scenario.loads.iter().filter_map(|load| Some((key(load)?, hosts(load)))).collect()
}

/// A value without a place in a file.
pub(crate) const fn placeless<T>(value: T) -> Spanned<T> {
    Spanned::new(value, 0..0)
}
