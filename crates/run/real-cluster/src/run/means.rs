//! By which means a real target carries out a fault, and what it cannot do.

use history::hosts::node_id;
use scenario::{Action, Details, FaultLine, NetworkAction, NodeTerm, ProcessAction, Scenario, Target, TopicOrder};

/// What a target can do to its nodes.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Abilities {
    /// The words of the faults that its [`Machines`](super::Machines) carry out.
    pub words: Vec<String>,
    /// Whether the user can add words by hooks.
    pub takes_hooks: bool,
    /// Whether the connections between nodes can pass through the proxy.
    pub has_proxied_nodes: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Means {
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

/// The word under which the machines know a fault.
pub fn word_of(action: &Action) -> &'static str {
    if matches!(action, Action::Process(ProcessAction::Roll { .. })) { "stop" } else { action.word() }
}

fn is_client(term: &NodeTerm) -> bool {
    matches!(term, NodeTerm::Host(host) if node_id(host).is_none())
}

impl Abilities {
    pub fn new(words: Vec<String>, takes_hooks: bool) -> Self {
        Self { words, takes_hooks, has_proxied_nodes: !takes_hooks }
    }

    /// `Err` says why the fault is not possible.
    pub fn means(&self, plan: &Scenario, fault: &FaultLine) -> Result<Means, String> {
        let only_simulated = |what: &str| Err(format!("{what} needs the simulation"));
        if fault.on.is_some() {
            return only_simulated("`on`");
        }
        if fault.within_budget {
            return only_simulated("a fault that the budget decides on");
        }
        // Whether it names clients only, and whether it names one at all.
        let (of_clients, has_client) = match fault.action.target() {
            Target::Hosts(terms) => {
                let mut terms = terms.iter().map(|term| is_client(&term.value));
                (terms.clone().all(|it| it), terms.any(|it| it))
            }
            Target::Link(link) => {
                let sides = [&link.value.from, &link.value.to];
                (sides.iter().any(|it| it.iter().all(is_client)), sides.iter().any(|it| it.iter().any(is_client)))
            }
            Target::Nobody => (false, false),
        };
        let word = word_of(&fault.action);
        match &fault.action {
            Action::Heal(_) => return Ok(Means::Player),
            Action::Client(_) => return Ok(Means::Clients),
            Action::Upgrade(_) => return only_simulated("a change of the cluster's features"),
            Action::ForceError(_) | Action::Security(_) => return only_simulated(&format!("`{word}`")),
            Action::Topic(action) => {
                let is_own =
                    plan.topic(&action.topic.value).is_some() || matches!(action.order, TopicOrder::Create { .. });
                return if is_own { Ok(Means::Administrator) } else { only_simulated("a change of another's topic") };
            }
            _ if fault.details != Details::default() => {
                return only_simulated("a choice of messages or files by content");
            }
            Action::Process(ProcessAction::CrashAt { .. } | ProcessAction::Twin(_)) => {
                return only_simulated(&format!("`{word}`"));
            }
            Action::Process(ProcessAction::Kill(_) | ProcessAction::Pause(_)) if of_clients => {
                return Ok(Means::Clients);
            }
            Action::Network(action) if (of_clients || self.has_proxied_nodes) && is_for_proxy(action) => {
                return Ok(Means::Proxy);
            }
            _ => {}
        }
        if has_client {
            Err(format!(
                "`{word}` is not possible for a client here; if it also names nodes, give those their own line"
            ))
        } else if self.words.iter().any(|known| known == word) {
            Ok(Means::Machines)
        } else if self.takes_hooks {
            Err(format!("it needs a table [{word}] in the file of --hooks"))
        } else {
            only_simulated(&format!("`{word}`"))
        }
    }

    pub fn needs_proxy(&self, plan: &Scenario) -> bool {
        plan.faults.iter().any(|fault| self.means(plan, fault) == Ok(Means::Proxy))
    }
}

/// The proxy sees messages, and no packets.
const fn is_for_proxy(action: &NetworkAction) -> bool {
    !matches!(action, NetworkAction::Loss { .. } | NetworkAction::Swizzle(_))
}

/// What a plan has, beside its faults, that no real target can do.
pub fn obstacle(plan: &Scenario) -> Option<String> {
    let what = if !plan.needs_cluster() {
        "an echo load"
    } else if plan.unusual().next().is_some() {
        "an unusual load, which changes more than its own topics,"
    } else if plan.security().is_some() {
        return Some("[security] needs the simulation; --command-config has the login for a real cluster".to_owned());
    } else if plan.core_first {
        "`core_first`"
    } else if plan.loads.iter().all(|load| load.written().is_none()) {
        return Some("no load produces".to_owned());
    } else {
        return None;
    };
    Some(format!("{what} needs the simulation"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn means(abilities: &Abilities, fault: &str) -> Result<Means, String> {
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
        assert_eq!(means(&foreign, r#"cut = "w-1 | b1", for = "1s""#), Ok(Means::Proxy));
        assert_eq!(means(&foreign, r#"roll = ["b1", "b2"]"#), Ok(Means::Machines));
        assert_eq!(means(&foreign, r#"elect_leaders = "t""#), Ok(Means::Administrator));
        assert!(means(&foreign, r#"cut = "b2 | b1", for = "1s""#).unwrap_err().contains("[cut]"));
        assert_eq!(means(&Abilities::new(Vec::new(), false), r#"cut = "b2 | b1", for = "1s""#), Ok(Means::Proxy));
    }
}
