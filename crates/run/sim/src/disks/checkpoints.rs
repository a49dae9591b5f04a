//! The offset checkpoints of several log directories, which the checks read as one file.

use std::collections::BTreeMap;

use protocol::Chunks;

/// By their paths.
pub(crate) type Files = BTreeMap<String, Chunks>;

/// Each entry is a whole line.
pub(super) fn write_checkpoint(entries: &[String]) -> Chunks {
    format!("0\n{}\n{}", entries.len(), entries.concat()).into_bytes().into()
}

pub(super) fn is_checkpoint(path: &str) -> bool {
    path.ends_with("-offset-checkpoint")
}
