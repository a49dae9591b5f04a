//! The properties of a fault that the reader, the lints, the fault budget and real clusters ask for.

use crate::fault::action::{Action, FaultKind};
use crate::fault::details::Detail;
use crate::fault::families::{NetworkAction, Target};
use crate::model::security::Security;
use crate::syntax::diagnostic::Spanned;
use crate::syntax::term::NodeTerm;

/// The properties of a kind of fault. Similar faults share most of them: `Traits { has_duration: false, ..DISK }`.
#[derive(Clone, Copy)]
pub struct Traits {
    pub target: TargetKind,
    /// Whether the fault lasts until it is healed, and so takes `for`.
    pub(crate) has_duration: bool,
    pub(crate) stops_process: StopsProcess,
    pub(crate) needs_process: NeedsProcess,
    /// The clients that the fault may name besides nodes.
    pub(crate) clients: Clients,
    /// Whether the fault has an effect while an identical one is active. If not, a lint warns of the second one.
    pub(crate) adds_up: bool,
    /// The shared optional keys that the fault takes.
    pub(crate) details: &'static [Detail],
    pub(crate) needs_security: Option<Precondition>,
    pub on_real_cluster: Support,
}

impl Traits {
    /// A fault of nodes that lasts until it is healed, and that a hook injects on a real cluster.
    pub(super) const NODES: Self = Self {
        target: TargetKind::Hosts,
        has_duration: true,
        stops_process: StopsProcess::Never,
        needs_process: NeedsProcess::No,
        clients: Clients::None,
        adds_up: false,
        details: &[],
        needs_security: None,
        on_real_cluster: Support::Hook,
    };

    /// A single operation of an admin client.
    pub(super) const ADMIN: Self = Self {
        has_duration: false,
        adds_up: true,
        details: &[Detail::RepeatAfter],
        on_real_cluster: Support::Unimplemented,
        ..Self::NODES
    };
}

/// What follows the name of a fault in a scenario.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TargetKind {
    Host,
    Hosts,
    /// Healing the link ends the fault.
    Link,
    /// Some messages on a link. Healing the link ends the fault.
    Messages,
    /// Anything else, as the manual calls it.
    Other(&'static str),
}

/// Whether a fault stops the process on its hosts. A fault that can do so takes `restart_after`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum StopsProcess {
    Never,
    /// The process may exit by itself, for example after an I/O error.
    Possibly,
    Always,
}

/// When a host's process must run for the fault to have an effect. A lint warns if it is certain to be down.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum NeedsProcess {
    No,
    AtStart,
    AtSomeTime,
}

/// A set of client hosts.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Clients {
    None,
    All,
    Killable,
    Rollable,
    /// The instances of programs that run as services.
    Services,
    /// The clients of workloads. The fault cannot name nodes.
    OnlyWorkloads,
}

/// What a fault needs of `[security]`.
#[derive(Clone, Copy)]
pub(crate) struct Precondition {
    pub is_met: fn(&Security) -> bool,
    /// The same in words.
    pub what: &'static str,
}

/// How a fault is injected on a real cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Support {
    /// By the user's hook with the fault's name, or by a signal to a local process.
    Hook,
    /// By the hook of another fault.
    HookOf(FaultKind),
    /// By the proxy if the connections pass through it, and otherwise by a hook.
    ProxyOrHook,
    /// By an admin client.
    Administrator,
    /// The run does it to its own clients or faults.
    BuiltIn,
    /// Runs on real clusters refuse the fault, although a hooks file may have a table for it.
    Unimplemented,
    /// Only a simulation can inject the fault.
    SimulationOnly,
}

/// What the fault budget assumes that a fault does to its target. If in doubt, declare the worse effect: the budget
/// forgives a fault that ends without hits.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum BudgetEffect {
    /// The nodes may be slow, or lose their session or their place in an ISR.
    Disturbs,
    /// The nodes are disturbed. They still reach the controllers, but may not serve their followers.
    GreyFailure,
    /// The nodes may be unreachable.
    Unreachable,
    /// The processes end, which also makes the nodes unreachable.
    EndsProcess,
    /// The processes may end at an unpredictable time.
    MayEndLater,
    Damages(Harm),
    /// The nodes on both sides of the link are disturbed.
    DegradesLink,
    /// One side of the link may be unreachable.
    CutsLink,
}

/// What happens to the data of a node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Harm {
    /// Unsynced data is lost. If the disk has lied, this includes data that it reported as fsynced.
    Unsynced,
    /// Unsynced pages may be lost at any time while the fault lasts: an fsync or a write fails.
    DropsPages,
    /// Fsyncs do nothing while the fault lasts. Nothing is lost yet, but the next power failure takes more.
    Lies,
    /// Bytes on the disk change, old ones included. Only a wiped disk is clean again.
    Rot,
    /// Everything is lost, including the vote in the quorum.
    Wiped,
    /// Another process with other data has the node's id while the fault lasts.
    Twin,
}

impl Action {
    pub const fn traits(&self) -> &'static Traits {
        &self.kind().spec().traits
    }

    /// Whether the fault has a duration (`for`).
    pub const fn has_length(&self) -> bool {
        self.traits().has_duration
    }

    /// Whether the fault may stop a process, and so takes `restart_after`.
    pub fn may_stop_process(&self) -> bool {
        self.traits().stops_process != StopsProcess::Never
    }

    /// The hosts that stop serving. A host that is only cut off does not count.
    pub fn downs(&self) -> &[Spanned<NodeTerm>] {
        match self.target() {
            Target::Hosts(hosts) if self.traits().stops_process == StopsProcess::Always => hosts,
            _ => &[],
        }
    }

    /// Whether the fault has an effect even while the same one is active.
    pub(crate) const fn adds_up(&self) -> bool {
        match self {
            // Two faults that each hit one message hit two.
            Self::Network(NetworkAction::LateMessage { nth, .. } | NetworkAction::LostMessage { nth, .. }) => {
                nth.is_some()
            }
            _ => self.traits().adds_up,
        }
    }
}
