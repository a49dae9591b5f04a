//! The values of `[chaos]`.

use crate::diagnostic::Spanned;
use crate::fault::{
    Action, ClientAction, ClockAction, DiskAction, NetworkAction, ProcessAction, SecurityFault, TopicOrder, VoterOrder,
};
use crate::units::Distribution;

/// `[chaos]`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Chaos {
    /// `window`: the phase in which faults are drawn.
    pub window: Spanned<String>,
    /// `every`: the time from one fault to the next.
    pub every: Distribution,
    /// `menu`: the words with their weights, in order of the file. Invariant: no weight is 0, and the words of security
    /// come last.
    pub menu: Vec<(ChaosWord, u32)>,
    /// `swarm`: each seed leaves out each word with probability one half, and draws other weights and another mean
    /// interval.
    pub swarm: bool,
    /// `on_event`: the share of the drawn faults that follow an event, in parts per million; default 0.
    pub on_event: u32,
    /// `chains`: the share of the draws that are chains of faults, in parts per million; default 0.
    pub chains: u32,
    /// `follow_ups`: the share of the drawn admin operations that may be repeated, reversed or overlapped with another,
    /// in parts per million; default 0.
    pub follow_ups: u32,
    /// `service`: the share of the seeds in which the cluster must serve during the faults, in parts per million;
    /// default 0.
    pub service: u32,
    /// `max_concurrent`: how many drawn faults may be active at a time; default 2.
    pub max_concurrent: u32,
    /// `heal_at_end`: whether everything is healed when the window ends; default true.
    pub heal_at_end: bool,
}

/// Defines the enum `ChaosWord`.
macro_rules! words {
    ($($name:ident = $word:literal;)*) => {
        /// A word that `menu` may have.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
        pub enum ChaosWord {
            $(#[doc = concat!("`", $word, "`")] $name,)*
        }

        impl ChaosWord {
            /// In the order of the vocabulary.
            pub const ALL: &'static [Self] = &[$(Self::$name,)*];

            /// The word in a scenario file.
            pub const fn word(self) -> &'static str {
                match self {
                    $(Self::$name => $word,)*
                }
            }

            /// The word with this name.
            pub fn named(name: &str) -> Option<Self> {
                Self::ALL.iter().copied().find(|word| word.word() == name)
            }
        }
    };
}

pub(crate) use words;

words! {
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
}

impl ChaosWord {
    /// Whether it is a fault of certificates, passwords or rights. No seed leaves those out of its menu.
    pub const fn is_of_security(self) -> bool {
        matches!(self, Self::ExpireCertificate | Self::ChangePassword | Self::Revoke)
    }

    /// Whether it changes the voters. Few seeds can, so none of them leaves these words out.
    pub(crate) const fn is_of_voters(self) -> bool {
        matches!(self, Self::AddVoter | Self::RemoveVoter | Self::ReplaceVoter)
    }

    /// The word of an action. The match has no wildcard: a new action needs its rule, or the reason why no seed draws
    /// it.
    pub(crate) const fn of(action: &Action) -> Option<Self> {
        Some(match action {
            Action::Network(action) => match action {
                NetworkAction::Cut(_) => Self::Cut,
                NetworkAction::Isolate(_) => Self::Isolate,
                NetworkAction::SlowLink { .. } => Self::SlowLink,
                NetworkAction::Loss { .. } => Self::Loss,
                NetworkAction::Flap { .. } => Self::Flap,
                NetworkAction::DelayMessages { .. } => Self::DelayMessages,
                NetworkAction::ResetLink(_) | NetworkAction::ResetHosts(_) => Self::ResetConnections,
                NetworkAction::RefuseConnections(_) => Self::RefuseConnections,
                NetworkAction::Swizzle(_) => Self::Swizzle,
                NetworkAction::Hang(_) => Self::Hang,
                NetworkAction::LateMessage { .. } => Self::LateMessage,
                NetworkAction::LostMessage { .. } => Self::LostMessage,
            },
            Action::Process(action) => match action {
                ProcessAction::Kill(_) => Self::Kill,
                ProcessAction::Stop(_) => Self::Stop,
                ProcessAction::Pause(_) => Self::Pause,
                ProcessAction::PowerOff { .. } => Self::PowerOff,
                ProcessAction::Roll { .. } => Self::Roll,
                ProcessAction::CrashAt { .. } => Self::CrashAt,
                ProcessAction::Wipe(_) => Self::Wipe,
                ProcessAction::Twin(_) => Self::Twin,
            },
            Action::Disk(action) => match action {
                DiskAction::Slow { .. } => Self::SlowDisk,
                DiskAction::Stall(_) => Self::StallDisk,
                DiskAction::ReadError(..) => Self::ReadError,
                DiskAction::WriteError(..) => Self::WriteError,
                DiskAction::SyncError(..) => Self::FsyncError,
                DiskAction::SyncLie(_) => Self::FsyncLie,
                DiskAction::Full(..) => Self::DiskFull,
                DiskAction::ShortWrite(..) => Self::ShortWrite,
                DiskAction::LostRename(_) => Self::LostRename,
                DiskAction::BitRot { .. } => Self::BitRot,
                DiskAction::MisdirectedWrite(..) => Self::MisdirectedWrite,
                DiskAction::ZeroTail(_) => Self::ZeroTail,
            },
            Action::Directory(fault) if fault.is_failure() => Self::FailDisk,
            Action::Directory(fault) if fault.is_move() => Self::MoveReplicas,
            Action::Directory(_) => Self::BadStart,
            Action::Clock(action) => match action {
                ClockAction::Offset { .. } => Self::ClockOffset,
                ClockAction::Drift { .. } => Self::ClockDrift,
                ClockAction::Jump { .. } => Self::ClockJump,
                ClockAction::Freeze(_) => Self::ClockFreeze,
            },
            Action::Topic(action) => match action.order {
                TopicOrder::Create { .. } => Self::CreateTopic,
                TopicOrder::Delete => Self::DeleteTopic,
                TopicOrder::Recreate => Self::RecreateTopic,
                TopicOrder::AlterConfig(_) => Self::AlterConfig,
                TopicOrder::DeleteRecords { .. } => Self::DeleteRecords,
                TopicOrder::ElectLeaders => Self::ElectLeaders,
                TopicOrder::Reassign | TopicOrder::ReassignWith { .. } => Self::Reassign,
                TopicOrder::AddPartitions(_) => Self::AddPartitions,
            },
            Action::Security(fault) => match fault {
                SecurityFault::ExpireCertificate(_) => Self::ExpireCertificate,
                SecurityFault::ChangePassword(_) => Self::ChangePassword,
                SecurityFault::Revoke(_) => Self::Revoke,
            },
            Action::ForceError(_) => Self::ForceError,
            Action::BrokerConfig(_) => Self::AlterConfig,
            Action::Upgrade(_) => Self::Upgrade,
            Action::Voters(fault) => match fault.order {
                VoterOrder::Add => Self::AddVoter,
                VoterOrder::Remove => Self::RemoveVoter,
                VoterOrder::Replace => Self::ReplaceVoter,
            },
            Action::Client(ClientAction::Rest(_)) => Self::Rest,
            // `heal_at_end` decides when faults are healed.
            Action::Heal(_) => return None,
        })
    }
}
