//! What a scenario can do if its nodes are traced programs, such as Apache Kafka.
//!
//! Nobody sees into such a node. Only its messages, its exit and what it prints are known.

use crate::derived::hardware::disk_of;
use crate::fault::{Action, FaultKind, FaultLine, Implementation, TriggerEvent};
pub use crate::model::APACHE_KAFKA;
use crate::model::Scenario;
use crate::model::costs::Costs;
use crate::model::shape::FuzzerKind;
use crate::syntax::reach::ReachKind;

/// Why a fault cannot apply to traced nodes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum UnsupportedFault {
    #[error("its reads are not simulated")]
    Reads,
    #[error("all its log directories are on one simulated disk")]
    Directories,
    #[error("the steps inside it are not visible")]
    Steps,
    #[error("two of its processes cannot share a node id")]
    Twin,
    #[error("it has a fixed set of voters")]
    Voters,
    #[error("it runs without [security]")]
    Security,
    #[error("it can be mixed with Wavetank's nodes only with --on local")]
    Mixed,
    #[error("the run has no --next-broker")]
    NoNextBroker,
    #[error("its messages do not show the event `{0}` when it happens")]
    Event(&'static str),
}

/// Whether the messages of a cluster show this event when it happens.
pub const fn is_visible(kind: ReachKind) -> bool {
    !matches!(kind, ReachKind::Probe(_) | ReachKind::IsrJoining | ReachKind::Compacted | ReachKind::Rebalancing)
}

fn check_kind(kind: FaultKind) -> Result<(), UnsupportedFault> {
    use FaultKind as Kind;
    match kind {
        Kind::ReadError => Err(UnsupportedFault::Reads),
        Kind::FailDisk | Kind::BadStart => Err(UnsupportedFault::Directories),
        Kind::CrashAt => Err(UnsupportedFault::Steps),
        Kind::Twin => Err(UnsupportedFault::Twin),
        Kind::AddVoter | Kind::RemoveVoter | Kind::ReplaceVoter => Err(UnsupportedFault::Voters),
        Kind::ExpireCertificate | Kind::ChangePassword | Kind::Revoke => Err(UnsupportedFault::Security),
        _ => Ok(()),
    }
}

/// Whether a seed may choose this fault. The fault budget expects a broker to repair corruption as Wavetank's does, and
/// a random upgrade expects the feature levels with which Wavetank's starts.
fn may_be_random(kind: FaultKind) -> bool {
    use FaultKind as Kind;
    let corrupts =
        matches!(kind, Kind::FsyncLie | Kind::LostRename | Kind::BitRot | Kind::MisdirectedWrite | Kind::ZeroTail);
    check_kind(kind).is_ok() && !corrupts && kind != Kind::Upgrade
}

/// Simulated disks make a run slower. The checks of programs learn from them what the nodes write.
pub fn needs_simulated_disks(plan: &Scenario) -> bool {
    let is_of_disk =
        |line: &FaultLine| matches!(line.action, Action::Disk(_)) || line.action.kind() == FaultKind::PowerOff;
    plan.faults.iter().any(is_of_disk) || !plan.programs.is_empty()
}

pub(crate) fn check_fault(line: &FaultLine, has_next_broker: bool) -> Result<(), UnsupportedFault> {
    check_kind(line.action.kind())?;
    if line.details.dir.is_some() {
        return Err(UnsupportedFault::Directories);
    }
    match line.details.to {
        Some(Implementation::This) => return Err(UnsupportedFault::Mixed),
        Some(_) if !has_next_broker => return Err(UnsupportedFault::NoNextBroker),
        _ => {}
    }
    match line.on.as_ref().map(|trigger| &trigger.event.value) {
        Some(TriggerEvent::Reached(event)) if !is_visible(event.kind) => {
            Err(UnsupportedFault::Event(event.kind.word()))
        }
        _ => Ok(()),
    }
}

impl Scenario {
    /// The broker file of the nodes, unless they run Wavetank's broker inside the world.
    pub fn traced_broker(&self) -> Option<String> {
        let broker = self.cluster.broker.clone();
        (!broker.is_empty()).then_some(broker)
    }

    /// The broker file to which a `roll` can move traced nodes.
    pub fn next_broker(&self) -> Option<String> {
        let broker = self.cluster.next_broker.clone();
        (!broker.is_empty()).then_some(broker)
    }

    /// Whether the nodes have Kafka's timers, which its compatibility mode imitates.
    pub(crate) fn has_kafkas_timers(&self) -> bool {
        self.cluster.conduct().is_kafka() || self.traced_broker().is_some()
    }

    /// Keeps a seed from choosing what traced nodes lack. `self` has the seed's themes, and `original` has none.
    pub(crate) fn limit_choices_to_traced(&mut self, original: &Self) {
        if original.security.is_none() {
            self.security = None;
            self.loads.retain(|load| load.fuzzer() != Some(FuzzerKind::Access));
        }
        if let Some(chaos) = &mut self.chaos {
            chaos.menu.retain(|(kind, _)| may_be_random(*kind));
        }
        // That end freezes hosts by the state of their logs.
        self.core_first = false;
    }
}

/// Whether a `--set` option names a broker. A command that runs a stored run again must repeat such an option.
pub fn is_broker_set(set: &str) -> bool {
    set.split_once('=').is_some_and(|(key, _)| matches!(key.trim(), "cluster.broker" | "cluster.next_broker"))
}

/// Removes the faults that cannot apply, and returns their labels.
pub fn remove_unsupported_faults(plan: &mut Scenario) -> Vec<String> {
    let has_next_broker = plan.next_broker().is_some();
    plan.faults.extract_if(.., |line| check_fault(line, has_next_broker).is_err()).map(|line| line.label).collect()
}

/// Removes the processors, drive queues and network cards. The work of a traced node has no price, so they would show
/// a capacity that means nothing. The links and the time of an fsync stay.
pub fn remove_machines(plan: &mut Scenario) {
    let fsync_ns = disk_of(plan, "").sync.as_nanos() as u64;
    plan.hardware.disk.fsync = Some(fsync_ns);
    let between_racks = std::mem::take(&mut plan.hardware.costs.between_racks);
    plan.hardware.costs = Costs { between_racks, ..Costs::default() };
}
