//! By which means a real target carries out a fault, and what it cannot do.

use history::hosts::node_id;
use protocol::ApiKey;
use scenario::{
    Action, Details, FaultKind, FaultLine, NodeTerm, ProcessAction, Reassignment, ReassignmentGoal, Scenario, Support,
    Target, TopicOrder,
};
use transport::ApiRanges;

/// What a target can do to its nodes.
#[derive(Clone, Debug, Default)]
pub struct Abilities {
    /// The words of the faults that its machines carry out.
    pub words: Vec<String>,
    /// Whether the user can add words by hooks.
    pub takes_hooks: bool,
    /// Whether the connections between nodes can pass through the proxy.
    pub has_proxied_nodes: bool,
    /// Whether nodes can run another broker than ours.
    pub(crate) has_other_broker: bool,
    /// The versions of a cluster of others, once it has been asked.
    pub(crate) versions: Option<ApiRanges>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FaultMechanism {
    /// Signals or hooks.
    Machines,
    Proxy,
    /// The clients of the loads do it themselves.
    Clients,
    /// Kafka's protocol, on the run's own topics.
    Administrator,
    /// It ends other faults.
    Player,
}

/// Why a real target cannot do a fault.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum UnsupportedFault {
    #[error("event triggers (`on`) work only in simulation")]
    FollowsEvent,
    #[error("feature upgrades work only in simulation")]
    Upgrade,
    #[error("voter changes work only in simulation")]
    Voters,
    #[error("broker config changes work only in simulation")]
    BrokerConfig,
    #[error("permanent topic deletion works only in simulation")]
    ForGood,
    #[error("changing a topic that the run did not create works only in simulation")]
    ForeignTopic,
    #[error("selecting messages or files by content works only in simulation")]
    ByContent,
    #[error("`{word}` works only in simulation")]
    OnlySimulated { word: &'static str },
    #[error("`{word}` changes more than the run's own topics, so it needs a dedicated cluster: use --on local")]
    NeedsOwnCluster { word: &'static str },
    #[error("`{word}` cannot target a client in a real run; put any broker targets in a separate fault")]
    OnClient { word: &'static str },
    #[error("it needs a [{word}] table in the --hooks file")]
    NoHook { word: &'static str },
    #[error("`to` needs --on local, and --broker for the other broker")]
    NoOtherBroker,
    #[error("a roll to the next broker runs only in the simulation")]
    NextBroker,
    #[error("sharded runs support only faults from --hooks")]
    InShard,
    #[error("it needs {api} {least}, which the cluster does not support")]
    NoVersion { api: ApiKey, least: i16 },
}

/// What a plan has, beside its faults, that no real target can do.
#[derive(Debug, thiserror::Error)]
pub enum UnsupportedPlan {
    #[error("echo loads work only in simulation")]
    EchoLoad,
    #[error(
        "a protocol fuzzer (`unusual`) changes more than its own topics, so it needs a dedicated cluster: use --on \
         local, with --broker to test a different broker"
    )]
    FuzzerLoad,
    #[error("[security] works only in simulation; use --command-config to authenticate to a real cluster")]
    Security,
    #[error("`initial_size` works only in simulation; fill the topic in a first phase with `measure = false`")]
    InitialSize,
    #[error("the scenario has no producers")]
    NoProducer,
}

/// The kind under which the machines know a fault.
pub(crate) fn machine_kind(action: &Action) -> FaultKind {
    if let Support::HookOf(other) = action.traits().on_real_cluster { other } else { action.kind() }
}

fn is_client(term: &NodeTerm) -> bool {
    matches!(term, NodeTerm::Host(host) if node_id(host).is_none())
}

/// Whether all hosts of a fault are clients, or all those on one side of its link.
fn is_of_clients(action: &Action) -> bool {
    match action.target() {
        Target::Hosts(terms) => terms.iter().all(|term| is_client(&term.value)),
        Target::Link(link) => link.value.from.iter().all(is_client) || link.value.to.iter().all(is_client),
        Target::Nobody => false,
    }
}

fn names_client(action: &Action) -> bool {
    match action.target() {
        Target::Hosts(terms) => terms.iter().any(|term| is_client(&term.value)),
        Target::Link(link) => link.value.from.iter().chain(&link.value.to).any(is_client),
        Target::Nobody => false,
    }
}

impl Abilities {
    pub fn new(words: Vec<String>, takes_hooks: bool) -> Self {
        Self { words, takes_hooks, has_proxied_nodes: !takes_hooks, has_other_broker: false, versions: None }
    }

    /// Those of processes that can only be killed and started again.
    pub(crate) fn kill_only() -> Self {
        Self::new(vec!["kill".to_owned()], false)
    }

    /// Who carries out a fault.
    pub fn means(&self, plan: &Scenario, fault: &FaultLine) -> Result<FaultMechanism, UnsupportedFault> {
        if fault.on.is_some() {
            return Err(UnsupportedFault::FollowsEvent);
        }
        let word = machine_kind(&fault.action).word();
        let support = fault.action.traits().on_real_cluster;
        match &fault.action {
            Action::Heal(_) => return Ok(FaultMechanism::Player),
            Action::Client(_) => return Ok(FaultMechanism::Clients),
            Action::Upgrade(_) => return Err(UnsupportedFault::Upgrade),
            Action::Voters(_) => return Err(UnsupportedFault::Voters),
            Action::BrokerConfig(_) => return Err(UnsupportedFault::BrokerConfig),
            Action::Reassignment(action) => return self.means_of_reassignment(plan, action, word),
            _ if matches!(support, Support::SimulationOnly | Support::Unimplemented) => {
                return Err(UnsupportedFault::OnlySimulated { word });
            }
            Action::Topic(_) if fault.details.for_good => return Err(UnsupportedFault::ForGood),
            Action::Topic(_) if fault.details.back => return Err(UnsupportedFault::OnlySimulated { word: "back" }),
            Action::Topic(_) if fault.details.repeat_after.is_some() => {
                return Err(UnsupportedFault::OnlySimulated { word: "repeat_after" });
            }
            Action::Topic(action) => {
                let is_own =
                    plan.topic(&action.topic.value).is_some() || matches!(action.order, TopicOrder::Create { .. });
                if !is_own {
                    return Err(UnsupportedFault::ForeignTopic);
                }
                let (api, least) = request_of(&action.order, fault.details.unclean);
                return self.administrator_with(api, least);
            }
            _ if fault.details.to == Some(scenario::Implementation::Next) => return Err(UnsupportedFault::NextBroker),
            _ if fault.details.to.is_some() && !self.has_other_broker => return Err(UnsupportedFault::NoOtherBroker),
            _ if fault.details.to.is_none()
                && fault.details != (Details { in_sync: fault.details.in_sync, ..Details::default() }) =>
            {
                return Err(UnsupportedFault::ByContent);
            }
            Action::Process(ProcessAction::Kill(_) | ProcessAction::Pause(_)) if is_of_clients(&fault.action) => {
                return Ok(FaultMechanism::Clients);
            }
            Action::Network(_)
                if (is_of_clients(&fault.action) || self.has_proxied_nodes) && support == Support::ProxyOrHook =>
            {
                return Ok(FaultMechanism::Proxy);
            }
            _ => {}
        }
        if names_client(&fault.action) {
            Err(UnsupportedFault::OnClient { word })
        } else if self.words.iter().any(|known| known == word) {
            Ok(FaultMechanism::Machines)
        } else if self.takes_hooks {
            Err(UnsupportedFault::NoHook { word })
        } else {
            Err(UnsupportedFault::OnlySimulated { word })
        }
    }

    fn means_of_reassignment(
        &self,
        plan: &Scenario,
        action: &Reassignment,
        word: &'static str,
    ) -> Result<FaultMechanism, UnsupportedFault> {
        match &action.goal {
            ReassignmentGoal::Topic { topic, .. } if plan.topic(&topic.value).is_none() => {
                Err(UnsupportedFault::ForeignTopic)
            }
            ReassignmentGoal::Add { .. } | ReassignmentGoal::Drain { .. } if self.takes_hooks => {
                Err(UnsupportedFault::NeedsOwnCluster { word })
            }
            // A broker has one throttle rate for all topics.
            _ if self.takes_hooks && action.throttle.is_some() => {
                Err(UnsupportedFault::NeedsOwnCluster { word: "throttle" })
            }
            _ => self.administrator_with(ApiKey::AlterPartitionReassignments, 0),
        }
    }

    /// An admin client injects the fault, if the cluster supports at least this version of the API.
    fn administrator_with(&self, api: ApiKey, least: i16) -> Result<FaultMechanism, UnsupportedFault> {
        let newest = |versions: &ApiRanges| versions.get(api).map(|(_, newest)| newest);
        if self.versions.as_ref().is_some_and(|versions| newest(versions) < Some(least)) {
            return Err(UnsupportedFault::NoVersion { api, least });
        }
        Ok(FaultMechanism::Administrator)
    }

    pub(crate) fn needs_proxy(&self, plan: &Scenario) -> bool {
        plan.faults.iter().any(|fault| self.means(plan, fault) == Ok(FaultMechanism::Proxy))
    }
}

/// The request that makes a change, with its oldest version that will do. Only ids tell two topics of one name apart.
const fn request_of(order: &TopicOrder, is_unclean: bool) -> (ApiKey, i16) {
    match order {
        TopicOrder::Create { .. } | TopicOrder::Delete | TopicOrder::Recreate => (ApiKey::DeleteTopics, 6),
        TopicOrder::AlterConfig(_) => (ApiKey::IncrementalAlterConfigs, 0),
        TopicOrder::DeleteRecords { .. } => (ApiKey::DeleteRecords, 0),
        TopicOrder::ElectLeaders => (ApiKey::ElectLeaders, is_unclean as i16),
        TopicOrder::Reassign | TopicOrder::ReassignWith { .. } => (ApiKey::AlterPartitionReassignments, 0),
        TopicOrder::AddPartitions(_) => (ApiKey::CreatePartitions, 0),
    }
}

/// Checks all of a plan but its faults.
pub(crate) fn check_plan(plan: &Scenario, abilities: &Abilities) -> Result<(), UnsupportedPlan> {
    let has_fuzzer = plan.fuzzer().next().is_some();
    if !plan.needs_cluster() {
        Err(UnsupportedPlan::EchoLoad)
    } else if has_fuzzer && abilities.takes_hooks {
        Err(UnsupportedPlan::FuzzerLoad)
    } else if plan.security.is_some() {
        Err(UnsupportedPlan::Security)
    } else if plan.topics.iter().any(|topic| topic.initial_size > 0) {
        Err(UnsupportedPlan::InitialSize)
    } else if !has_fuzzer && plan.loads.iter().all(|load| load.written().is_none()) {
        Err(UnsupportedPlan::NoProducer)
    } else {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn means(abilities: &Abilities, fault: &str) -> Result<FaultMechanism, UnsupportedFault> {
        let plan = scenario::good(&format!(
            r#"schema = 2
name = "one"
about = "One fault."
cluster.brokers = 3
topics.t = {{ replicas = 3 }}
load.w = {{ produce = "t", rate = "10/s" }}
timeline.phases = [{{ name = "work", for = "20s" }}]
timeline.faults = [{{ at = "work", {fault} }}]
expect = {{}}"#
        ));
        abilities.means(&plan, &plan.faults[0])
    }

    #[test]
    fn a_foreign_cluster_needs_hooks_for_its_nodes_only() {
        let foreign = Abilities::new(vec!["stop".to_owned()], true);
        assert_eq!(means(&foreign, r#"cut = "w-1 | b1", for = "1s""#), Ok(FaultMechanism::Proxy));
        assert_eq!(means(&foreign, r#"roll = ["b1", "b2"], in_sync = true"#), Ok(FaultMechanism::Machines));
        assert_eq!(means(&foreign, r#"elect_leaders = "t""#), Ok(FaultMechanism::Administrator));
        let reassign = r#"reassign = "t", to = "b1", replicas = 1"#;
        assert_eq!(means(&foreign, reassign), Ok(FaultMechanism::Administrator));
        let throttled = means(&foreign, &format!(r#"{reassign}, throttle = "1MB/s""#));
        assert_eq!(throttled, Err(UnsupportedFault::NeedsOwnCluster { word: "throttle" }));
        assert!(means(&foreign, r#"cut = "b2 | b1", for = "1s""#).unwrap_err().to_string().contains("[cut]"));
        assert_eq!(
            means(&Abilities::new(Vec::new(), false), r#"cut = "b2 | b1", for = "1s""#),
            Ok(FaultMechanism::Proxy)
        );
    }
}
