//! `[chaos]` with the released words.

use collections::StableSort;

use crate::fault::{FaultKind, fault_kinds};
use crate::model::chaos as current;
use crate::released::newer::with_newer;
use crate::syntax::diagnostic::Spanned;
use crate::syntax::units::Distribution;

/// `[chaos]`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Chaos {
    pub window: Spanned<String>,
    pub every: Distribution,
    pub menu: Vec<(ChaosWord, u32)>,
    pub swarm: bool,
    pub on_event: u32,
    pub chains: u32,
    pub service: u32,
    pub max_concurrent: u32,
    pub heal_at_end: bool,
}

fault_kinds! { ChaosWord:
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
    Rest = "rest";
    LateMessage = "late_message";
    LostMessage = "lost_message";
    AddPartitions = "add_partitions";
    Upgrade = "upgrade";
}

impl ChaosWord {
    pub(super) fn of(word: FaultKind) -> Option<Self> {
        Self::named(word.word())
    }
}

impl Chaos {
    pub(super) fn of(chaos: current::Chaos) -> Self {
        let menu = chaos.menu.iter().filter_map(|(word, weight)| Some((ChaosWord::of(*word)?, *weight))).collect();
        let current::Chaos { window, every, swarm, on_event, chains, service, max_concurrent, heal_at_end, .. } = chaos;
        Self { window, every, menu, swarm, on_event, chains, service, max_concurrent, heal_at_end }
    }

    /// `origin` is the table from which this one was made.
    pub(super) fn current(self, origin: Option<&current::Chaos>) -> current::Chaos {
        let Self { window, every, menu, swarm, on_event, chains, service, max_concurrent, heal_at_end } = self;
        let mut released = Vec::new();
        for (word, weight) in menu {
            released.push((FaultKind::named(word.word()).expect("no word is ever removed"), weight));
        }
        let follow_ups = origin.map_or(0, |origin| origin.follow_ups);
        let all_words = origin.map_or(&[][..], |origin| &origin.menu);
        let mut menu = with_newer(released, all_words, |(word, _)| ChaosWord::of(*word).is_none());
        menu.stable_sort_by_key(|(word, _)| word.is_of_security());
        current::Chaos {
            window,
            every,
            menu,
            swarm,
            on_event,
            chains,
            follow_ups,
            focus: origin.and_then(|origin| origin.focus.clone()),
            service,
            max_concurrent,
            heal_at_end,
        }
    }
}
