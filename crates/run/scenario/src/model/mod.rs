//! The values of a scenario: what is built, what is done to it, what is expected.
//!
//! Times are in ns, rates in thousandths of an operation per second, sizes in bytes. Values that a problem may refer
//! to keep their place ([`Spanned`]).

pub mod assignment;
pub mod autoscale;
pub mod avro;
pub mod bad_record;
pub mod case;
pub mod chaos;
pub mod content;
pub mod costs;
pub mod focus;
pub mod handling;
pub mod input_notes;
pub mod internal_topic;
mod load;
pub mod load_options;
mod phase;
pub mod program;
pub mod program_checks;
pub mod queue;
pub mod rack_links;
pub mod scale;
pub mod security;
pub mod shape;
pub mod swarm;

use std::collections::BTreeMap;

use config::Conduct;
use history::Keep;
use serde::{Deserialize, Serialize};

use self::security::Security;
use crate::fault::FaultLine;
use crate::parse::slo::Slo;
use crate::syntax::diagnostic::Spanned;
use crate::syntax::reach::ReachKind;
use assignment::Assignment;
use chaos::Chaos;
use input_notes::{InputNotes, Phrases};
pub use load::{Arrivals, Group, GroupAssignor, Keys, Load, Pace, Produce, Work};
pub(crate) use load::{GROUP_PROTOCOLS, IDEMPOTENT_IN_FLIGHT};
pub use phase::Phase;
use program::{Life, Program};
use queue::Queue;
use shape::FuzzerKind;
use swarm::SwarmLine;

/// The name of the built-in broker file.
pub const APACHE_KAFKA: &str = "apache-kafka";

/// A valid scenario file.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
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
    /// `repeat_faults` of `[timeline]`: the interval at which all faults are injected again. A plan has none.
    pub repeat_faults: Option<u64>,
    /// `max_concurrent` of `[timeline]`: how many of the faults that are `within_budget` may be active at a time.
    pub max_concurrent: Option<u32>,
    /// `core_first` of `[timeline]`: after the last phase a random core of sufficient nodes is healed while the
    /// others are frozen, and the core must make progress. Only then are the others healed.
    pub core_first: bool,
    /// `final_leader` of `[timeline]`, or empty. [`Self::final_leader`] also checks that the node still exists.
    pub stated_final_leader: String,
    /// `early_end` of `[timeline]`: the run does not wait out the time for its recovery once the cluster is whole.
    pub early_end: bool,
    /// `await_consumers` of `[timeline]`: an early end also waits while the consumers catch up.
    pub await_consumers: bool,
    /// `fail_fast` of `[timeline]`: the run stops at the first crash, or at the first event that violates a guarantee.
    pub fail_fast: bool,
    /// `[chaos]`: faults that a seed draws. A plan has none.
    pub chaos: Option<Chaos>,
    /// `[swarm]`: other values that a seed draws, in order of the file. A plan has none.
    pub swarm: Vec<SwarmLine>,
    /// `[expect]`.
    pub expect: Expect,
    /// What was assumed, ignored and added while the files were read.
    pub notes: InputNotes,
}

/// A set of timeouts.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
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
    pub(crate) const fn of_schema(schema: u32) -> Self {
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
    /// `offsets_assignment`: the replicas of `__consumer_offsets`. Empty if the controller places them.
    pub offsets_assignment: Assignment,
    /// `transactions_assignment`: the same for `__transaction_state`.
    pub transactions_assignment: Assignment,
    /// `share_state_assignment`: the same for `__share_group_state`.
    pub share_state_assignment: Assignment,
    /// `ignored`: facts about the real cluster that the scenario lacks.
    pub ignored: Phrases,
    /// `broker`: the broker that the nodes run. Empty for Wavetank's.
    pub broker: String,
    /// `next_broker`: the broker to which a `roll` can move the nodes, or empty.
    pub next_broker: String,
    /// `broker_config`: the properties that such a broker gets unchanged. They win over `config`.
    pub broker_config: BTreeMap<String, String>,
    /// `skip_faults`: the faults that cannot apply to `broker` are left out.
    pub skips_unsupported_faults: bool,
}

impl Cluster {
    /// `conduct`, if the scenario names one. It stands in `config`, as the property that tells it to the nodes.
    pub fn named_compatibility_mode(&self) -> Option<Conduct> {
        self.config.get(Conduct::PROPERTY).and_then(|word| Conduct::named(word))
    }

    /// Whose behaviour nodes and clients have.
    pub fn conduct(&self) -> Conduct {
        self.named_compatibility_mode().unwrap_or_default()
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
        let count = self.config.get(crate::parse::property::FIRST_VOTERS)?.trim().parse().ok()?;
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
    /// `initial_size`: the bytes in all partitions when the first phase begins, without replication.
    pub initial_size: u64,
    /// `assignment`. Empty if the controller places the replicas.
    pub assignment: Assignment,
}

impl Topic {
    /// An empty topic without properties, whose replicas the controller places.
    pub fn new(name: Spanned<String>, partitions: u32, replicas: Spanned<u32>) -> Self {
        Self { name, partitions, replicas, config: BTreeMap::new(), initial_size: 0, assignment: Assignment::default() }
    }

    /// Whether the topic's own `cleanup.policy` has `compact` at the start.
    pub fn is_compacted(&self) -> bool {
        self.config.get("cleanup.policy").is_some_and(|policy| policy.contains("compact"))
    }
}

/// `[expect]`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Expect {
    /// The slugs of the wanted checks; empty means all that can be evaluated.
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
#[derive(Clone, PartialEq, Eq, Debug, Default)]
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

/// The name under which reports list the records of a topic's `initial_size`.
pub fn initial_load(topic: &str) -> String {
    format!("initial({topic})")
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

    /// The instances of the services under test.
    pub(crate) fn service_hosts(&self) -> Vec<String> {
        self.programs.iter().filter(|program| program.life == Life::Service).flat_map(Program::hosts).collect()
    }

    /// The indexes of a load and of its client on this host.
    pub fn client_on(&self, host: &str) -> Option<(u16, u16)> {
        let (load, client) = host.rsplit_once('-')?;
        let index = self.loads.iter().position(|known| known.name.value == load)?;
        Some((u16::try_from(index).ok()?, client.parse::<u16>().ok()?.checked_sub(1)?))
    }

    /// The hosts of the clients that can be killed and started again.
    pub(crate) fn mortal_hosts(&self) -> Vec<String> {
        let of_loads = self.hosts_of(|load| matches!(load.work, Work::Produce(_) | Work::Consume { .. }));
        [of_loads, self.server_hosts()].concat()
    }

    /// The instances of the programs that run throughout the phases: services, and supporting programs.
    pub(crate) fn server_hosts(&self) -> Vec<String> {
        let servers = self.programs.iter().filter(|program| matches!(program.life, Life::Service | Life::Supporting));
        servers.flat_map(Program::hosts).collect()
    }

    /// The hosts of the clients that a rolling deployment can replace: members of groups, and services.
    pub(crate) fn rollable_hosts(&self) -> Vec<String> {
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

    /// The kinds of the fuzzer loads.
    pub fn fuzzer(&self) -> impl Iterator<Item = FuzzerKind> {
        self.loads.iter().filter_map(Load::fuzzer)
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

    /// Everything that `[expect] allow` names.
    pub fn allowed(&self) -> Vec<String> {
        self.expect.allow.iter().map(|allow| allow.what.clone()).collect()
    }

    /// Whether `[expect] allow` names this.
    pub fn allows(&self, what: &str) -> bool {
        self.expect.allow.iter().any(|allow| allow.what == what)
    }

    /// Whether `allow` names a test case, which is then left out.
    pub fn allows_case(&self, case: case::Case) -> bool {
        self.expect.allow.iter().any(|allow| allow.what.eq_ignore_ascii_case(&case.to_string()))
    }
}
