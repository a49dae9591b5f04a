//! What a case must know of a program and its cluster.

use std::time::Duration;

use protocol::ApiKey;
use report::{Activity, ApiUsed, GroupProtocol, GroupUsed};
use scenario::{Life, Load, Program, Scenario, Shape, Work, client_host};

/// A case waits for a session timeout of at most this length.
const MAX_AWAITED_SESSION: Duration = Duration::from_secs(10);

#[derive(Clone)]
pub struct Profile {
    pub(crate) activity: Activity,
    pub(crate) program: Program,
    pub(crate) brokers: Vec<String>,
    /// Whether a load aborts transactions.
    pub(crate) has_aborted_inputs: bool,
    /// The labels of the scenario's faults.
    pub(crate) fault_labels: Vec<String>,
    /// The loads that write its inputs.
    pub(crate) feeds: Vec<Feed>,
    /// The hosts of the supporting programs.
    pub(crate) supporting: Vec<String>,
}

/// A load that produces.
#[derive(Clone)]
pub(crate) struct Feed {
    /// Among the loads of the scenario.
    pub index: u16,
    pub topic: String,
    pub hosts: Vec<String>,
    pub records_per_s: f64,
    pub shape: Shape,
}

impl Feed {
    fn of(load: &Load, index: u16) -> Option<Self> {
        let Work::Produce(produce) = &load.work else { return None };
        Some(Self {
            index,
            topic: produce.topic.value.clone(),
            hosts: (0..load.clients).map(|client| client_host(&load.name.value, client)).collect(),
            records_per_s: produce.pace.rate.max(1) as f64 / 1e3,
            shape: load.options.shape.clone(),
        })
    }
}

impl Profile {
    pub fn new(scenario: &Scenario, program: &Program, activity: Activity) -> Self {
        let supporting = scenario.programs.iter().filter(|it| it.life == Life::Supporting);
        let feeds = scenario.loads.iter().zip(0..).filter_map(|(load, index)| Feed::of(load, index));
        Self {
            fault_labels: scenario.faults.iter().map(|it| it.label.clone()).collect(),
            feeds: feeds.filter(|feed| activity.reads.iter().any(|read| read.topic == feed.topic)).collect(),
            supporting: supporting.flat_map(Program::hosts).collect(),
            activity,
            program: program.clone(),
            brokers: scenario.cluster.broker_hosts(),
            has_aborted_inputs: scenario.loads.iter().any(|load| load.options.aborts > 0),
        }
    }

    pub(crate) fn used(&self, api: ApiKey) -> Option<&ApiUsed> {
        self.activity.apis.iter().find(|used| used.api == api.name())
    }

    /// The group in which its instances share partitions.
    pub(crate) fn group(&self) -> Option<&GroupUsed> {
        self.activity
            .groups
            .iter()
            .find(|it| matches!(it.protocol, GroupProtocol::Classic | GroupProtocol::Consumer | GroupProtocol::Share))
    }

    pub(crate) fn has_share_group(&self) -> bool {
        self.group().is_some_and(|group| group.protocol == GroupProtocol::Share)
    }

    pub(crate) fn session(&self) -> Duration {
        Duration::from_millis(self.activity.groups.iter().map(|group| group.session_ms).max().unwrap_or(0))
    }

    pub(crate) fn has_long_session(&self) -> bool {
        self.session() > MAX_AWAITED_SESSION
    }

    pub(crate) fn commit_interval(&self) -> Duration {
        Duration::from_millis(self.activity.commit_interval_ms.unwrap_or(0))
    }

    /// Whether it must process every input, and a commit says that it has.
    pub(crate) fn commits_required_inputs(&self) -> bool {
        let Program { copies, effects, says, .. } = &self.program;
        let has_guarantee = copies.is_some() || effects.is_some() || says.done.is_some();
        let commits = self.activity.commit_interval_ms.is_some() && !self.program.keeps_offsets_elsewhere;
        has_guarantee && commits && !self.has_share_group()
    }

    /// Whether it may use a server that `simctl` has started. Other servers are never touched.
    pub(crate) fn has_dependencies(&self) -> bool {
        self.program.calls_endpoint() || !self.supporting.is_empty()
    }

    pub(crate) fn transacts(&self) -> bool {
        !self.activity.transactional_ids.is_empty()
    }

    /// The topic of which it has read most.
    pub(crate) fn input(&self) -> Option<Partition<'_>> {
        let most = self.activity.reads.iter().filter(|it| it.records > 0).max_by_key(|it| it.records)?;
        Some(Partition { topic: &most.topic, index: *most.partitions.first()? })
    }

    /// The topic of its copies, or that to which it has written most.
    pub(crate) fn output(&self) -> Option<Partition<'_>> {
        let has_copies = |topic: &str| self.program.copies.as_ref().is_some_and(|copies| copies.to.value == topic);
        let most = self.activity.writes.iter().max_by_key(|it| (has_copies(&it.topic), it.records))?;
        Some(Partition { topic: &most.topic, index: *most.partitions.first()? })
    }

    pub(crate) fn group_coordinator(&self) -> Option<String> {
        Some(coordinator(&self.group().or(self.activity.groups.first())?.name))
    }

    pub(crate) fn transaction_coordinator(&self) -> Option<String> {
        Some(coordinator(self.activity.transactional_ids.last()?))
    }

    /// The host of an instance, from 1 on.
    pub(crate) fn instance(&self, number: u32) -> String {
        format!("{}-{number}", self.program.name.value)
    }

    /// As one side of a link.
    pub(crate) fn all_brokers(&self) -> String {
        format!("{{{}}}", self.brokers.join(", "))
    }

    /// The requests of its first instance, as a fault names them.
    pub(crate) fn requests(&self, apis: impl std::fmt::Display) -> String {
        format!("{apis} requests {} -> {}", self.instance(1), self.all_brokers())
    }

    pub(crate) fn responses(&self, apis: impl std::fmt::Display) -> String {
        format!("{apis} answers {} -> {}", self.all_brokers(), self.instance(1))
    }
}

#[derive(Clone, Copy)]
pub(crate) struct Partition<'a> {
    pub topic: &'a str,
    index: i32,
}

impl Partition<'_> {
    pub fn leader(self) -> String {
        format!("leader({}/{})", self.topic, self.index)
    }
}

/// A name that cannot stand in a term leaves the choice to the seed.
fn coordinator(name: &str) -> String {
    let is_plain = !name.is_empty() && name.chars().all(|it| it.is_alphanumeric() || "._-:/@".contains(it));
    if is_plain { format!("coordinator({name})") } else { "any".to_owned() }
}
