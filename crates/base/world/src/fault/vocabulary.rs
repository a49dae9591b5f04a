//! The names of all faults in scenarios. A test compares them with the table of faults in
//! `docs/internals/simulator.md`.

/// The name of a fault, and what carries the fault out.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Word {
    /// The word in a scenario.
    pub word: &'static str,
    /// What carries it out.
    pub by: By,
}

/// What carries a fault out.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum By {
    /// The world, as a variant of [`AnyFault`](super::registry::AnyFault).
    World,
    /// An administrator's client: a request to the cluster.
    Administrator,
    /// Nothing yet: the word is reserved.
    Nothing,
}

const fn word(word: &'static str, by: By) -> Word {
    Word { word, by }
}

/// All fault names. A name's position is part of the trace hash, so new names go at the end.
pub const VOCABULARY: &[Word] = &[
    word("cut", By::World),
    word("isolate", By::World),
    word("slow_link", By::World),
    word("loss", By::World),
    word("flap", By::World),
    word("delay_messages", By::World),
    word("reset_connections", By::World),
    word("refuse_connections", By::World),
    word("swizzle", By::World),
    word("kill", By::World),
    word("stop", By::World),
    word("roll", By::World),
    word("pause", By::World),
    word("hang", By::World),
    word("slow_cpu", By::Nothing),
    word("crash_at", By::World),
    word("power_off", By::World),
    word("wipe", By::World),
    word("twin", By::World),
    word("slow_disk", By::World),
    word("stall_disk", By::World),
    word("read_error", By::World),
    word("write_error", By::World),
    word("fsync_error", By::World),
    word("fsync_lie", By::World),
    word("disk_full", By::World),
    word("short_write", By::World),
    word("lost_rename", By::World),
    word("bit_rot", By::World),
    word("misdirected_write", By::World),
    word("zero_tail", By::World),
    word("clock_offset", By::World),
    word("clock_drift", By::World),
    word("clock_jump", By::World),
    word("clock_freeze", By::World),
    word("create_topic", By::Administrator),
    word("delete_topic", By::Administrator),
    word("recreate_topic", By::Administrator),
    word("alter_config", By::Administrator),
    word("delete_records", By::Administrator),
    word("elect_leaders", By::Administrator),
    word("reassign", By::Administrator),
    word("add_voter", By::Administrator),
    word("remove_voter", By::Administrator),
    word("unclean_election", By::Nothing),
    word("late_message", By::World),
    word("lost_message", By::World),
    word("add_partitions", By::Administrator),
    word("upgrade", By::Administrator),
    word("force_error", By::World),
    word("expire_certificate", By::Administrator),
    word("change_password", By::Administrator),
    word("revoke", By::Administrator),
    word("replace_voter", By::Administrator),
];
