//! The list of faults: [`FaultKind`] names a fault, and [`Action`] is a fault with its target and arguments.

use std::slice;

use crate::fault::arguments::{
    BrokerConfig, DirectoryFault, ForcedError, Heal, Reassignment, ReassignmentGoal, SecurityFault, Upgrade,
    VoterFault, VoterOrder,
};
use crate::fault::families::{
    ClientAction, ClockAction, DiskAction, NetworkAction, ProcessAction, Target, TopicAction, TopicOrder,
};
use crate::fault::message::MessageTerm;

/// Defines [`FaultKind`] with a variant for each fault name.
macro_rules! fault_kinds {
    ($($name:ident = $word:literal;)*) => {
        /// A kind of fault, without a target or arguments.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
        pub enum FaultKind {
            $(#[doc = concat!("`", $word, "`")] $name,)*
        }

        impl FaultKind {
            /// All kinds.
            pub const ALL: &'static [Self] = &[$(Self::$name,)*];

            /// The word in a scenario file.
            pub const fn word(self) -> &'static str {
                match self {
                    $(Self::$name => $word,)*
                }
            }

            /// The kind with this name.
            pub fn named(name: &str) -> Option<Self> {
                Self::ALL.iter().copied().find(|word| word.word() == name)
            }
        }
    };
}

fault_kinds! {
    Cut = "cut";
    Isolate = "isolate";
    SlowLink = "slow_link";
    Loss = "loss";
    Flap = "flap";
    DelayMessages = "delay_messages";
    ResetConnections = "reset_connections";
    RefuseConnections = "refuse_connections";
    Swizzle = "swizzle";
    Kill = "kill";
    Stop = "stop";
    Roll = "roll";
    Pause = "pause";
    Hang = "hang";
    CrashAt = "crash_at";
    PowerOff = "power_off";
    Wipe = "wipe";
    Twin = "twin";
    SlowDisk = "slow_disk";
    StallDisk = "stall_disk";
    ReadError = "read_error";
    WriteError = "write_error";
    FsyncError = "fsync_error";
    FsyncLie = "fsync_lie";
    DiskFull = "disk_full";
    ShortWrite = "short_write";
    LostRename = "lost_rename";
    BitRot = "bit_rot";
    MisdirectedWrite = "misdirected_write";
    ZeroTail = "zero_tail";
    ClockOffset = "clock_offset";
    ClockDrift = "clock_drift";
    ClockJump = "clock_jump";
    ClockFreeze = "clock_freeze";
    CreateTopic = "create_topic";
    DeleteTopic = "delete_topic";
    RecreateTopic = "recreate_topic";
    AlterConfig = "alter_config";
    DeleteRecords = "delete_records";
    ElectLeaders = "elect_leaders";
    Reassign = "reassign";
    AddVoter = "add_voter";
    RemoveVoter = "remove_voter";
    ReplaceVoter = "replace_voter";
    Rest = "rest";
    LateMessage = "late_message";
    LostMessage = "lost_message";
    AddPartitions = "add_partitions";
    Upgrade = "upgrade";
    ForceError = "force_error";
    FailDisk = "fail_disk";
    MoveReplicas = "move_replicas";
    BadStart = "bad_start";
    ExpireCertificate = "expire_certificate";
    ChangePassword = "change_password";
    Revoke = "revoke";
    Heal = "heal";
    AddBroker = "add_broker";
    Drain = "drain";
}

/// What a fault does.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Action {
    Network(NetworkAction),
    Process(ProcessAction),
    Disk(DiskAction),
    Directory(DirectoryFault),
    Clock(ClockAction),
    /// A change by an administrator.
    Topic(TopicAction),
    /// What a client does by itself.
    Client(ClientAction),
    /// Ends other faults.
    Heal(Heal),
    /// An administrator raises the level of a feature.
    Upgrade(Upgrade),
    /// An administrator changes the voters of the quorum.
    Voters(VoterFault),
    ForceError(ForcedError),
    /// A fault of certificates, passwords or permissions.
    Security(SecurityFault),
    /// An administrator changes properties of brokers.
    BrokerConfig(BrokerConfig),
    /// An administrator moves replicas according to a balanced plan.
    Reassignment(Reassignment),
}

impl Action {
    pub const fn kind(&self) -> FaultKind {
        match self {
            Self::Network(action) => action.kind(),
            Self::Process(action) => action.kind(),
            Self::Disk(action) => action.kind(),
            Self::Directory(DirectoryFault::Fail(_)) => FaultKind::FailDisk,
            Self::Directory(DirectoryFault::Move(_)) => FaultKind::MoveReplicas,
            Self::Directory(DirectoryFault::BadStart(..)) => FaultKind::BadStart,
            Self::Clock(action) => action.kind(),
            Self::Topic(action) => action.kind(),
            Self::Client(ClientAction::Rest(_)) => FaultKind::Rest,
            Self::Heal(_) => FaultKind::Heal,
            Self::Upgrade(_) => FaultKind::Upgrade,
            Self::Voters(VoterFault { order: VoterOrder::Add, .. }) => FaultKind::AddVoter,
            Self::Voters(VoterFault { order: VoterOrder::Remove, .. }) => FaultKind::RemoveVoter,
            Self::Voters(VoterFault { order: VoterOrder::Replace, .. }) => FaultKind::ReplaceVoter,
            Self::ForceError(_) => FaultKind::ForceError,
            Self::Security(SecurityFault::ExpireCertificate(_)) => FaultKind::ExpireCertificate,
            Self::Security(SecurityFault::ChangePassword(_)) => FaultKind::ChangePassword,
            Self::Security(SecurityFault::Revoke(_)) => FaultKind::Revoke,
            Self::BrokerConfig(_) => FaultKind::AlterConfig,
            Self::Reassignment(reassignment) => match reassignment.goal {
                ReassignmentGoal::Add { .. } => FaultKind::AddBroker,
                ReassignmentGoal::Drain { .. } => FaultKind::Drain,
                ReassignmentGoal::Topic { .. } => FaultKind::Reassign,
            },
        }
    }

    /// The name of the fault in a scenario file.
    pub const fn word(&self) -> &'static str {
        self.kind().word()
    }

    /// The hosts or the link that the fault acts on.
    pub fn target(&self) -> Target<'_> {
        match self {
            Self::Network(action) => action.target(),
            Self::Process(action) => action.target(),
            Self::Disk(action) => action.target(),
            Self::Directory(
                DirectoryFault::Fail(host) | DirectoryFault::Move(host) | DirectoryFault::BadStart(host, _),
            ) => Target::Hosts(slice::from_ref(host)),
            Self::Clock(action) => action.target(),
            Self::Client(ClientAction::Rest(clients)) => Target::Hosts(clients),
            Self::Voters(fault) => Target::Hosts(&fault.hosts),
            Self::Reassignment(reassignment) => match &reassignment.goal {
                ReassignmentGoal::Add { brokers, .. } | ReassignmentGoal::Drain { brokers } => Target::Hosts(brokers),
                ReassignmentGoal::Topic { .. } => Target::Nobody,
            },
            Self::Heal(Heal::Link(link)) => Target::Link(link),
            Self::ForceError(forced) => Target::Link(&forced.requests.link),
            Self::Heal(_) | Self::Topic(_) | Self::Upgrade(_) | Self::Security(_) | Self::BrokerConfig(_) => {
                Target::Nobody
            }
        }
    }

    /// What the fault acts on if that is neither hosts nor a link, such as the name of a topic.
    pub fn subject(&self) -> Option<String> {
        match self {
            Self::Heal(Heal::All) => Some("all".to_owned()),
            Self::Heal(Heal::Label(label)) => Some(label.value.clone()),
            Self::Upgrade(upgrade) => Some(upgrade.feature.to_owned()),
            Self::Topic(action) => Some(action.topic.value.clone()),
            Self::BrokerConfig(change) => Some(change.subject()),
            Self::Security(fault) => fault.subject(),
            Self::Reassignment(reassignment) => reassignment.subject(),
            _ => None,
        }
    }

    /// The action that says which hosts the fault hits, and how hard at worst. A host with an expired certificate may
    /// become as unreachable as one that hangs.
    #[must_use]
    pub fn at_worst(&self) -> Self {
        match self {
            Self::Security(SecurityFault::ExpireCertificate(hosts)) => NetworkAction::Hang(hosts.clone()).into(),
            Self::Voters(VoterFault { order: VoterOrder::Replace, hosts }) => ProcessAction::Wipe(hosts.clone()).into(),
            _ => self.clone(),
        }
    }

    /// What stands before the link in a scenario: which of its messages are meant, or nothing for all that it carries.
    pub fn before_link(&self) -> String {
        self.messages().map_or(String::new(), |of| format!("{} ", of.which()))
    }

    /// The messages that are meant, if not a whole link is.
    pub(crate) const fn messages(&self) -> Option<&MessageTerm> {
        match self {
            Self::Network(NetworkAction::LateMessage { of, .. } | NetworkAction::LostMessage { of, .. }) => Some(of),
            Self::ForceError(forced) => Some(&forced.requests),
            _ => None,
        }
    }

    /// Whether hosts stop and start later, while the fault runs, and not when it begins.
    pub const fn goes_on(&self) -> bool {
        matches!(self, Self::Process(action) if action.goes_on())
    }
}

/// Implements `From` for variants of [`Action`].
macro_rules! from_families {
    ($($variant:ident($family:ty)),*) => {$(
        impl From<$family> for Action {
            fn from(action: $family) -> Self {
                Self::$variant(action)
            }
        }
    )*};
}

from_families! {
    Network(NetworkAction), Process(ProcessAction), Disk(DiskAction), Clock(ClockAction), Topic(TopicAction),
    Client(ClientAction)
}

impl NetworkAction {
    pub(crate) const fn kind(&self) -> FaultKind {
        match self {
            Self::Cut(_) => FaultKind::Cut,
            Self::Isolate(_) => FaultKind::Isolate,
            Self::SlowLink { .. } => FaultKind::SlowLink,
            Self::Loss { .. } => FaultKind::Loss,
            Self::Flap { .. } => FaultKind::Flap,
            Self::DelayMessages { .. } => FaultKind::DelayMessages,
            Self::ResetLink(_) | Self::ResetHosts(_) => FaultKind::ResetConnections,
            Self::RefuseConnections(_) => FaultKind::RefuseConnections,
            Self::Swizzle(_) => FaultKind::Swizzle,
            Self::Hang(_) => FaultKind::Hang,
            Self::LateMessage { .. } => FaultKind::LateMessage,
            Self::LostMessage { .. } => FaultKind::LostMessage,
        }
    }
}

impl ProcessAction {
    pub(crate) const fn kind(&self) -> FaultKind {
        match self {
            Self::Kill(_) => FaultKind::Kill,
            Self::Stop(_) => FaultKind::Stop,
            Self::Pause(_) => FaultKind::Pause,
            Self::PowerOff { .. } => FaultKind::PowerOff,
            Self::Roll { .. } => FaultKind::Roll,
            Self::CrashAt { .. } => FaultKind::CrashAt,
            Self::Wipe(_) => FaultKind::Wipe,
            Self::Twin(_) => FaultKind::Twin,
        }
    }
}

impl DiskAction {
    pub(crate) const fn kind(&self) -> FaultKind {
        match self {
            Self::Slow { .. } => FaultKind::SlowDisk,
            Self::Stall(_) => FaultKind::StallDisk,
            Self::ReadError(..) => FaultKind::ReadError,
            Self::WriteError(..) => FaultKind::WriteError,
            Self::SyncError(..) => FaultKind::FsyncError,
            Self::SyncLie(_) => FaultKind::FsyncLie,
            Self::Full(..) => FaultKind::DiskFull,
            Self::ShortWrite(..) => FaultKind::ShortWrite,
            Self::LostRename(_) => FaultKind::LostRename,
            Self::BitRot { .. } => FaultKind::BitRot,
            Self::MisdirectedWrite(..) => FaultKind::MisdirectedWrite,
            Self::ZeroTail(_) => FaultKind::ZeroTail,
        }
    }
}

impl ClockAction {
    pub(crate) const fn kind(&self) -> FaultKind {
        match self {
            Self::Offset { .. } => FaultKind::ClockOffset,
            Self::Drift { .. } => FaultKind::ClockDrift,
            Self::Jump { .. } => FaultKind::ClockJump,
            Self::Freeze(_) => FaultKind::ClockFreeze,
        }
    }
}

impl TopicAction {
    pub(crate) const fn kind(&self) -> FaultKind {
        match self.order {
            TopicOrder::Create { .. } => FaultKind::CreateTopic,
            TopicOrder::Delete => FaultKind::DeleteTopic,
            TopicOrder::Recreate => FaultKind::RecreateTopic,
            TopicOrder::AlterConfig(_) => FaultKind::AlterConfig,
            TopicOrder::DeleteRecords { .. } => FaultKind::DeleteRecords,
            TopicOrder::ElectLeaders => FaultKind::ElectLeaders,
            TopicOrder::Reassign | TopicOrder::ReassignWith { .. } => FaultKind::Reassign,
            TopicOrder::AddPartitions(_) => FaultKind::AddPartitions,
        }
    }
}
