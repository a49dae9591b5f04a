//! The values of a scenario: what is built, what is done to it, what is expected.
//!
//! Times are in ns, rates in thousandths of an operation per second, sizes in bytes. Values that a problem may refer
//! to keep their place ([`Spanned`]).

pub mod autoscale;
pub mod avro;
pub mod case;
pub mod chaos;
pub mod content;
pub mod costs;
pub mod handling;
pub mod load_options;
pub mod program;
pub mod program_checks;
pub mod queue;
pub mod rack_links;
pub mod scale;
pub mod security;
pub mod shape;
pub mod swarm;

use std::collections::BTreeMap;

use client::GroupProtocol;
use config::Conduct;
use history::Keep;

use self::security::Security;
use crate::diagnostic::Spanned;
use crate::fault::{At, FaultLine};
use crate::reach::ReachKind;
use crate::slo::Slo;
use chaos::Chaos;
use handling::GiveUp;
use load_options::LoadOptions;
use program::{Life, Program};
use queue::Queue;
use shape::Unusual;
use swarm::SwarmLine;

/// A valid scenario file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Scenario {
    /// `schema`: the version of the format. Since 2, timeouts are Kafka's and hardware has costs by default.
    pub schema: u32,
    /// `name`: also names the folder of its results.
    pub name: String,
    /// `about`: one sentence.
    pub about: String,
    /// `tags`.
    pub tags: Vec<String>,
    /// `[cluster]`.
    pub cluster: Cluster,
    /// `[hardware]`.
    pub hardware: Hardware,
    /// `[scale]`.
    pub scale: scale::Scale,
    /// `[security]`; `None` if the listeners are plain.
    pub security: Option<Security>,
    /// `[topics.NAME]`, in order of the file.
    pub topics: Vec<Topic>,
    /// `[load.NAME]`, in order of the file.
    pub loads: Vec<Load>,
    /// `[program.NAME]`, in order of the file.
    pub programs: Vec<Program>,
    /// `phases` of `[timeline]`.
    pub phases: Vec<Phase>,
    /// `faults` of `[timeline]`, in order of the file.
    pub faults: Vec<FaultLine>,
    /// `max_concurrent` of `[timeline]`: how many of the faults that are `within_budget` may be active at a time.
    pub max_concurrent: Option<u32>,
    /// `core_first` of `[timeline]`: after the last phase a random core of sufficient nodes is healed while the
    /// others are frozen, and the core must make progress. Only then are the others healed.
    pub core_first: bool,
    /// `early_end` of `[timeline]`: the run does not wait out the time for its recovery once the cluster is whole.
    pub early_end: bool,
    /// `fail_fast` of `[timeline]`: the run stops at the first crash, or at the first event that breaks a promise.
    pub fail_fast: bool,
    /// `[chaos]`: faults that a seed draws. A plan has none.
    pub chaos: Option<Chaos>,
    /// `[swarm]`: other values that a seed draws, in order of the file. A plan has none.
    pub swarm: Vec<SwarmLine>,
    /// `[expect]`.
    pub expect: Expect,
}

/// A set of timeouts.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Timers {
    /// Kafka's timeouts, scaled down together in their order.
    #[default]
    Fast,
    /// Kafka's defaults.
    Kafka,
}

impl Timers {
    /// Each set with its word.
    pub const WORDS: &'static [(&'static str, Self)] = &[("fast", Self::Fast), ("kafka", Self::Kafka)];

    /// The word in a scenario file.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Fast => "fast",
            Self::Kafka => "kafka",
        }
    }

    /// The timeouts of a file that does not name any.
    pub const fn of_schema(schema: u32) -> Self {
        if schema < 2 { Self::Fast } else { Self::Kafka }
    }
}

/// `[cluster]`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Cluster {
    /// `brokers`: b1..bn.
    pub brokers: u32,
    /// `controllers`: with 0 the brokers are also controllers, with n there are c1..cn.
    pub controllers: u32,
    /// `timers`.
    pub timers: Timers,
    /// `config`: Kafka's properties. They win over `timers`.
    pub config: BTreeMap<String, String>,
    /// `config_b3`: properties of one host. They win over `config`.
    pub host_config: BTreeMap<String, BTreeMap<String, String>>,
}

impl Cluster {
    /// `conduct`, if the scenario names one. It stands in `config`, as the property that tells it to the nodes.
    pub fn named_conduct(&self) -> Option<Conduct> {
        self.config.get(Conduct::PROPERTY).and_then(|word| Conduct::named(word))
    }

    /// Whose behaviour nodes and clients have.
    pub fn conduct(&self) -> Conduct {
        self.named_conduct().unwrap_or_default()
    }

    /// b1..bn.
    pub fn broker_hosts(&self) -> Vec<String> {
        (1..=self.brokers).map(|n| format!("b{n}")).collect()
    }

    /// The voters of the quorum: c1..cn, or the brokers if they are also controllers.
    pub fn controller_hosts(&self) -> Vec<String> {
        if self.controllers == 0 {
            self.broker_hosts()
        } else {
            (1..=self.controllers).map(|n| format!("c{n}")).collect()
        }
    }

    /// The controllers that vote at first, if the voters can change.
    pub fn first_voters(&self) -> Option<Vec<String>> {
        let count = self.config.get(crate::property::FIRST_VOTERS)?.trim().parse().ok()?;
        Some(self.controller_hosts().into_iter().take(count).collect())
    }

    /// The hosts of each rack that `broker.rack` names.
    pub fn racks(&self) -> BTreeMap<String, Vec<String>> {
        let mut racks: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for host in self.hosts() {
            let mut configs = self.host_config.get(&host).into_iter().chain([&self.config]);
            if let Some(rack) = configs.find_map(|config| config.get("broker.rack")) {
                racks.entry(rack.clone()).or_default().push(host);
            }
        }
        racks
    }

    /// The hosts of a rack.
    pub fn rack(&self, name: &str) -> Vec<String> {
        self.racks().remove(name).unwrap_or_default()
    }

    /// Every host of the cluster.
    pub fn hosts(&self) -> Vec<String> {
        let mut hosts = self.broker_hosts();
        hosts.extend((1..=self.controllers).map(|n| format!("c{n}")));
        hosts
    }
}

/// `[hardware]`: the differences to the profile `ideal`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Hardware {
    /// `link`: for all hosts.
    pub link: LinkSpec,
    /// `disk`: for all hosts.
    pub disk: DiskSpec,
    /// `[hardware.bN]`.
    pub hosts: BTreeMap<String, (LinkSpec, DiskSpec)>,
    pub costs: costs::Costs,
}

/// A link. Values that are not set are those for all hosts, or those of the profile.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct LinkSpec {
    /// One way.
    pub latency: Option<u64>,
    /// The most that is added to the latency.
    pub jitter: Option<u64>,
    /// The bandwidth.
    pub mbit_s: Option<u64>,
}

/// A disk: the time that each operation takes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct DiskSpec {
    pub read: Option<u64>,
    /// A write into the page cache.
    pub write: Option<u64>,
    pub fsync: Option<u64>,
}

/// `[topics.NAME]`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Topic {
    /// The name, with the place of the table's title.
    pub name: Spanned<String>,
    /// `partitions`; by default `num.partitions`.
    pub partitions: u32,
    /// `replicas`; by default `default.replication.factor`.
    pub replicas: Spanned<u32>,
    /// `config`: Kafka's properties of topics.
    pub config: BTreeMap<String, String>,
}

impl Topic {
    /// Whether the topic's own `cleanup.policy` has `compact` at the start.
    pub fn is_compacted(&self) -> bool {
        self.config.get("cleanup.policy").is_some_and(|policy| policy.contains("compact"))
    }
}

/// `[load.NAME]`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Load {
    /// The name, with the place of the table's title.
    pub name: Spanned<String>,
    /// `clients`; default 1.
    pub clients: u32,
    pub work: Work,
    pub options: LoadOptions,
}

impl Load {
    /// The topic that it writes to.
    pub const fn written(&self) -> Option<&Spanned<String>> {
        match &self.work {
            Work::Produce(produce) => Some(&produce.topic),
            _ => self.options.copies_to.as_ref(),
        }
    }

    /// All topics that it reads.
    pub fn consumed_topics(&self) -> impl Iterator<Item = &Spanned<String>> {
        self.consumed().into_iter().chain(&self.options.shape.more_topics)
    }

    /// Whether it reads this topic.
    pub fn consumes(&self, topic: &str) -> bool {
        self.consumed_topics().any(|own| own.value == topic)
    }

    /// The topic to which it writes the records that it cannot process.
    pub fn dead_letter_topic(&self) -> Option<&Spanned<String>> {
        match &self.options.shape.handling.poison.as_ref()?.then {
            GiveUp::DeadLetter(topic) => Some(topic),
            GiveUp::Crash | GiveUp::Skip => None,
        }
    }

    /// Whether any record of it may go to this topic.
    pub fn writes_to(&self, topic: &str) -> bool {
        self.written().into_iter().chain(self.dead_letter_topic()).any(|own| own.value == topic)
    }

    /// The topic that it reads, or the first of them.
    pub const fn consumed(&self) -> Option<&Spanned<String>> {
        match &self.work {
            Work::Consume { topic, .. } => Some(topic),
            _ => None,
        }
    }

    /// What its clients deal with, if they are unusual ones.
    pub const fn unusual(&self) -> Option<Unusual> {
        match self.work {
            Work::Unusual { kind, .. } => Some(kind),
            _ => None,
        }
    }

    /// The share group of its clients.
    pub const fn queue(&self) -> Option<&Queue> {
        self.options.shape.handling.queue.as_ref()
    }

    /// The name of its consumer group or share group.
    pub fn group_name(&self) -> Option<&String> {
        self.group().map(|group| &group.name).or(self.queue().map(|queue| &queue.group))
    }

    /// The name under which reports have what it reads. The loads of a group share their figures.
    pub fn reader(&self) -> &str {
        self.group_name().unwrap_or(&self.name.value)
    }

    /// The consumer group of its clients.
    pub const fn group(&self) -> Option<&Group> {
        match &self.work {
            Work::Consume { group, .. } => group.as_ref(),
            _ => None,
        }
    }
}

/// What a load does.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Work {
    /// `produce = "topic"`.
    Produce(Produce),
    /// `consume = "topic"`: client p mod clients reads partition p, unless a group assigns the partitions.
    Consume { topic: Spanned<String>, group: Option<Group> },
    /// `echo = "b2 -> b1"`: a process on one host sends messages, and a process on the other sends them back. This
    /// needs no brokers.
    Echo {
        /// The host that sends.
        from: Spanned<String>,
        /// The host that answers.
        to: Spanned<String>,
        pace: Pace,
        /// How long a response may take.
        timeout: u64,
    },
    /// `unusual = "groups"`: clients that send what no library would, and judge the responses.
    Unusual { kind: Unusual, rate: u64 },
}

/// How often a load sends, and how much.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Pace {
    /// The rate of the whole load.
    pub rate: u64,
    pub arrivals: Arrivals,
    /// The size of a record's value.
    pub record: u64,
}

/// `produce = "topic"`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Produce {
    pub topic: Spanned<String>,
    pub pace: Pace,
    pub keys: Keys,
    /// How many records delete their keys, in parts per million. Only compacted topics get such records.
    pub tombstones: u32,
    /// -1 means all.
    pub acks: i16,
    /// The size of the largest batch.
    pub batch: u64,
    /// How long a record waits for others.
    pub linger: u64,
    /// Whether each record is written at most once. Invariant: [`Produce::may_be_idempotent`].
    pub idempotent: bool,
    /// The delivery timeout.
    pub timeout: u64,
    /// Requests in flight on one connection.
    pub in_flight: u32,
}

impl Produce {
    /// Whether acks and requests in flight allow an idempotent producer.
    pub const fn may_be_idempotent(&self) -> bool {
        self.acks == -1 && self.in_flight <= IDEMPOTENT_IN_FLIGHT
    }
}

/// The most requests in flight that an idempotent producer may have.
pub const IDEMPOTENT_IN_FLIGHT: u32 = 5;

/// `group = "name"`: the clients of a load are members of a consumer group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Group {
    pub name: String,
    /// `commit = "every 1s"`: the time between two commits.
    pub commit: u64,
    pub protocol: GroupProtocol,
    /// Invariant: [`GroupAssignor::fits`] the protocol.
    pub assignor: GroupAssignor,
    /// `static`: whether the members have lasting names, so that they may be away for a session (KIP-345).
    pub is_static: bool,
}

impl Group {
    /// The time between two commits if nothing is said: Kafka's `auto.commit.interval.ms`.
    pub const COMMIT: u64 = 5_000_000_000;
}

/// How a group shares out partitions.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum GroupAssignor {
    Range,
    CooperativeSticky,
    Uniform,
    RoundRobin,
    Sticky,
}

impl GroupAssignor {
    /// Each assignor with its word.
    pub const WORDS: &'static [(&'static str, Self)] = &[
        ("range", Self::Range),
        ("cooperative-sticky", Self::CooperativeSticky),
        ("uniform", Self::Uniform),
        ("round-robin", Self::RoundRobin),
        ("sticky", Self::Sticky),
    ];

    /// The word in a scenario file. Those of the protocol `consumer` are also Kafka's.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Range => "range",
            Self::CooperativeSticky => "cooperative-sticky",
            Self::Uniform => "uniform",
            Self::RoundRobin => "round-robin",
            Self::Sticky => "sticky",
        }
    }

    /// The first one of a protocol, which is its default.
    pub const fn first(protocol: GroupProtocol) -> Self {
        match protocol {
            GroupProtocol::Classic => Self::Range,
            GroupProtocol::Consumer => Self::Uniform,
        }
    }

    /// Whether a protocol has this assignor.
    pub const fn fits(self, protocol: GroupProtocol) -> bool {
        match self {
            Self::Range => true,
            Self::CooperativeSticky | Self::RoundRobin | Self::Sticky => matches!(protocol, GroupProtocol::Classic),
            Self::Uniform => matches!(protocol, GroupProtocol::Consumer),
        }
    }
}

/// The protocols of groups with their words.
pub const GROUP_PROTOCOLS: &[(&str, GroupProtocol)] =
    &[("classic", GroupProtocol::Classic), ("consumer", GroupProtocol::Consumer)];

/// When a load sends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Arrivals {
    /// At equal intervals.
    Uniform,
    /// At exponentially distributed intervals.
    Poisson,
}

/// How keys are chosen.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Keys {
    /// Records have no keys and go to the partitions in turn.
    None,
    /// Each record has its own key.
    Seq,
    /// One of n keys.
    Uniform(u64),
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Phase {
    pub name: Spanned<String>,
    /// The length; with `until` the longest one.
    pub length: u64,
    /// Whether the phase is measured; default true.
    pub measure: bool,
    /// Loads that pause from here on.
    pub pause: Vec<Spanned<String>>,
    /// Loads that resume here.
    pub resume: Vec<Spanned<String>>,
    /// `until = "lag == 0"`: the phase ends as soon as the consumers have read everything, or all but
    /// [`shape::Pacing::lag_max`] records.
    pub until_no_lag: bool,
    pub pacing: shape::Pacing,
}

impl Phase {
    /// Whether `until` or `cases` decides when the phase ends.
    pub const fn has_condition(&self) -> bool {
        self.until_no_lag || self.pacing.until_rolled || self.pacing.follows_program()
    }

    /// Whether a fault is a `roll` whose `at` names this phase.
    pub fn begins_roll(&self, fault: &FaultLine) -> bool {
        fault.action.word() == "roll" && matches!(&fault.at.value, At::Phase(name, _) if *name == self.name.value)
    }
}

/// `[expect]`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Expect {
    /// The slugs of the wanted checks; empty means all that can be judged.
    pub safety: Vec<String>,
    /// Service-level objectives.
    pub slo: Vec<Slo>,
    /// The fault budget.
    pub keep: Keep,
    /// What must happen. Otherwise the run is inconclusive.
    pub reach: Vec<Reach>,
    /// What may be missed without failing the run.
    pub allow: Vec<Allow>,
}

/// One line of `reach`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Reach {
    /// As written.
    pub text: Spanned<String>,
    pub kind: ReachKind,
    /// The topic, if the goal is about one.
    pub topic: Option<String>,
    /// The partition, if the goal is about one.
    pub partition: Option<i32>,
}

/// One line of `allow`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Allow {
    /// `quorum-loss`, `slo`, a check's slug, `work(NAME)` or `effect(LABEL)`.
    pub what: String,
    /// Why it may be missed.
    pub why: String,
}

/// The host of a load's client, which is counted from 0: `writers-1`.
pub fn client_host(load: &str, client: u32) -> String {
    format!("{load}-{}", client + 1)
}

impl Scenario {
    /// The program of which this host is an instance.
    pub fn program_on(&self, host: &str) -> Option<&Program> {
        self.programs.iter().find(|program| program.hosts().any(|own| own == host))
    }

    /// The hosts of all clients, of loads and of programs. Echo loads run on hosts of the cluster.
    pub fn client_hosts(&self) -> Vec<String> {
        let mut hosts = self.hosts_of(|load| !matches!(load.work, Work::Echo { .. }));
        hosts.extend(self.programs.iter().flat_map(Program::hosts));
        hosts
    }

    /// The instances of the programs that are started again when they end.
    pub fn service_hosts(&self) -> Vec<String> {
        self.programs.iter().filter(|program| program.life == Life::Service).flat_map(Program::hosts).collect()
    }

    /// The indexes of a load and of its client on this host.
    pub fn client_on(&self, host: &str) -> Option<(u16, u16)> {
        let (load, client) = host.rsplit_once('-')?;
        let index = self.loads.iter().position(|known| known.name.value == load)?;
        Some((u16::try_from(index).ok()?, client.parse::<u16>().ok()?.checked_sub(1)?))
    }

    /// The hosts of the clients that can be killed and started again.
    pub fn mortal_hosts(&self) -> Vec<String> {
        let of_loads = self.hosts_of(|load| matches!(load.work, Work::Produce(_) | Work::Consume { .. }));
        [of_loads, self.service_hosts()].concat()
    }

    /// The hosts of the clients that a rolling deployment can replace: members of groups, and services.
    pub fn rollable_hosts(&self) -> Vec<String> {
        [self.hosts_of(|load| load.group_name().is_some()), self.service_hosts()].concat()
    }

    /// The hosts of the clients that seeds kill: members of groups, transactional producers, and services.
    pub fn member_hosts(&self) -> Vec<String> {
        [self.hosts_of(|load| load.group_name().is_some() || load.options.transacts()), self.service_hosts()].concat()
    }

    fn hosts_of(&self, wanted: impl Fn(&&Load) -> bool) -> Vec<String> {
        let loads = self.loads.iter().filter(wanted);
        loads.flat_map(|load| (0..load.clients).map(|client| client_host(&load.name.value, client))).collect()
    }

    /// The loads that write in transactions.
    pub fn transacting(&self) -> impl Iterator<Item = &Load> {
        self.loads.iter().filter(|load| load.options.transacts())
    }

    /// The kinds of the unusual loads.
    pub fn unusual(&self) -> impl Iterator<Item = Unusual> {
        self.loads.iter().filter_map(Load::unusual)
    }

    /// The share groups of all loads.
    pub fn queues(&self) -> impl Iterator<Item = &Queue> {
        self.loads.iter().filter_map(Load::queue)
    }

    /// The names of the consumer groups and share groups of all loads.
    pub fn group_names(&self) -> impl Iterator<Item = &String> {
        self.loads.iter().filter_map(Load::group_name)
    }

    /// The consumer groups of all loads.
    pub fn groups(&self) -> impl Iterator<Item = &Group> {
        self.loads.iter().filter_map(|load| load.group())
    }

    /// The names of loads and programs.
    pub(crate) fn client_names(&self) -> impl Iterator<Item = &Spanned<String>> {
        self.loads.iter().map(|load| &load.name).chain(self.programs.iter().map(|program| &program.name))
    }

    pub fn topic(&self, name: &str) -> Option<&Topic> {
        self.topics.iter().find(|topic| topic.name.value == name)
    }

    /// Whether a load is paused throughout a phase.
    pub fn pauses(&self, load: &str, phase: &str) -> bool {
        let mut pauses = false;
        for known in &self.phases {
            pauses |= known.pause.iter().any(|name| name.value == load);
            pauses &= !known.resume.iter().any(|name| name.value == load);
            if known.name.value == phase {
                return pauses;
            }
        }
        false
    }

    /// Whether a phase has `rate = "max"`, as its own rate or as that of an earlier phase.
    pub fn is_closed_loop(&self, phase: &str) -> bool {
        let mut is_closed = false;
        for known in &self.phases {
            if let Some(rate) = &known.pacing.rate {
                is_closed = rate.value == shape::PhaseRate::Max;
            }
            if known.name.value == phase {
                return is_closed;
            }
        }
        false
    }

    /// When each phase begins, from the start of the first, followed by the end of the last.
    pub fn phase_starts(&self) -> Vec<u64> {
        let mut at = 0u64;
        let mut starts = vec![0];
        for phase in &self.phases {
            at = at.saturating_add(phase.length);
            starts.push(at);
        }
        starts
    }

    /// Whether the scenario needs a cluster: all do, except those with echo loads.
    pub fn needs_cluster(&self) -> bool {
        !self.loads.iter().any(|load| matches!(load.work, Work::Echo { .. }))
    }

    /// Whether `[expect] allow` names this.
    pub fn allows(&self, what: &str) -> bool {
        self.expect.allow.iter().any(|allow| allow.what == what)
    }
}
