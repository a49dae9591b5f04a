//! What faults have done to the files of a simulated disk.

/// Bytes of a file that differ from what was written and called durable, and that have not been written again since.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Damage {
    /// The path of the file. If the file is gone, all of it counts as damaged.
    pub path: String,
    /// The first byte.
    pub from: u64,
    /// The byte after the last one.
    pub to: u64,
    /// The word of the fault that caused it.
    pub word: &'static str,
}
