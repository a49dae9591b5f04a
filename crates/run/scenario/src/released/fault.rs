//! A line of `faults` with the released families.

use std::ops::Range;

use crate::fault::origin::FaultOrigin;
use crate::fault::{
    self as current, At, ClientAction, ClockAction, Details, DiskAction, FaultKind, Heal, NetworkAction, ProcessAction,
    StopsProcess, Target, TopicAction, Trigger, Upgrade, from_families,
};
use crate::syntax::diagnostic::Spanned;
use crate::syntax::term::NodeTerm;

/// One line of `faults`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FaultLine {
    pub at: Spanned<At>,
    pub on: Option<Trigger>,
    pub action: Action,
    pub lasts: Option<u64>,
    pub restart_after: Option<u64>,
    pub within_budget: bool,
    pub label: String,
    pub span: Range<usize>,
}

impl FaultLine {
    /// `None` for a newer family.
    pub(super) fn of(line: current::FaultLine) -> Option<Self> {
        let current::FaultLine { at, on, action, lasts, restart_after, within_budget, label, span, .. } = line;
        Some(Self { at, on, action: Action::of(action)?, lasts, restart_after, within_budget, label, span })
    }

    /// It has the details of the line of `origin` with its label and its word.
    pub(super) fn current(self, origin: &[current::FaultLine]) -> current::FaultLine {
        let Self { at, on, action, lasts, restart_after, within_budget, label, span } = self;
        let details = match origin.iter().find(|line| line.label == label && line.action.word() == action.word()) {
            Some(line) => line.details.clone(),
            None => Details::default(),
        };
        let known = origin.iter().find(|line| line.label == label);
        let origin = known.map_or_else(|| FaultOrigin::from_label(&label), |line| line.origin);
        let action = action.current();
        current::FaultLine { at, on, action, details, lasts, restart_after, within_budget, origin, label, span }
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Action {
    Network(NetworkAction),
    Process(ProcessAction),
    Disk(DiskAction),
    Clock(ClockAction),
    Topic(TopicAction),
    Client(ClientAction),
    Heal(Heal),
    Upgrade(Upgrade),
}

from_families! {
    Network(NetworkAction), Process(ProcessAction), Disk(DiskAction), Clock(ClockAction), Topic(TopicAction),
    Client(ClientAction)
}

impl DiskAction {
    /// Whether a process may stop because of the fault.
    pub const fn may_stop(&self) -> bool {
        matches!(self.kind().spec().traits.stops_process, StopsProcess::Possibly)
    }
}

impl Action {
    fn of(action: current::Action) -> Option<Self> {
        Some(match action {
            current::Action::Network(action) => Self::Network(action),
            current::Action::Process(action) => Self::Process(action),
            current::Action::Disk(action) => Self::Disk(action),
            current::Action::Clock(action) => Self::Clock(action),
            current::Action::Topic(action) => Self::Topic(action),
            current::Action::Client(action) => Self::Client(action),
            current::Action::Heal(action) => Self::Heal(action),
            current::Action::Upgrade(action) => Self::Upgrade(action),
            _ => return None,
        })
    }

    /// The same as today's type.
    pub fn current(&self) -> current::Action {
        match self.clone() {
            Self::Network(action) => current::Action::Network(action),
            Self::Process(action) => current::Action::Process(action),
            Self::Disk(action) => current::Action::Disk(action),
            Self::Clock(action) => current::Action::Clock(action),
            Self::Topic(action) => current::Action::Topic(action),
            Self::Client(action) => current::Action::Client(action),
            Self::Heal(action) => current::Action::Heal(action),
            Self::Upgrade(action) => current::Action::Upgrade(action),
        }
    }

    pub const fn word(&self) -> &'static str {
        self.kind().word()
    }

    const fn kind(&self) -> FaultKind {
        match self {
            Self::Network(action) => action.kind(),
            Self::Process(action) => action.kind(),
            Self::Disk(action) => action.kind(),
            Self::Clock(action) => action.kind(),
            Self::Topic(action) => action.kind(),
            Self::Client(_) => FaultKind::Rest,
            Self::Heal(_) => FaultKind::Heal,
            Self::Upgrade(_) => FaultKind::Upgrade,
        }
    }

    pub fn target(&self) -> Target<'_> {
        match self {
            Self::Network(action) => action.target(),
            Self::Process(action) => action.target(),
            Self::Disk(action) => action.target(),
            Self::Clock(action) => action.target(),
            Self::Client(ClientAction::Rest(clients)) => Target::Hosts(clients),
            Self::Heal(Heal::Link(link)) => Target::Link(link),
            Self::Heal(_) | Self::Topic(_) | Self::Upgrade(_) => Target::Nobody,
        }
    }

    pub fn before_link(&self) -> String {
        self.current().before_link()
    }

    pub fn downs(&self) -> &[Spanned<NodeTerm>] {
        match self.target() {
            Target::Hosts(hosts) if !self.current().downs().is_empty() => hosts,
            _ => &[],
        }
    }

    pub const fn may_stop(&self) -> bool {
        matches!(self, Self::Disk(action) if action.may_stop())
    }

    pub const fn has_length(&self) -> bool {
        self.kind().spec().traits.has_duration
    }

    pub fn arguments(&self) -> Vec<String> {
        self.current().arguments()
    }
}
