//! The settings of a power loss, and the report of what it has destroyed.

use std::sync::Arc;

/// What happens to unsynced data in a power loss.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Lose {
    /// Nothing is lost: the caches reached the medium in time.
    Nothing,
    /// All unsynced data is lost. With `torn_write`, each file keeps a prefix of it, in units of that size.
    #[default]
    Unsynced,
    /// Each page is old, new or torn at random.
    Mix,
}

/// What one file lost.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FileLoss {
    pub device: Arc<str>,
    /// The path of the file; empty if it had no name any more.
    pub path: String,
    /// The durable length before the power loss.
    pub durable_len: u64,
    /// The length in the page cache before the power loss.
    pub written_len: u64,
    /// The length after the power loss, or `None` if the file is gone because its directory entry was never fsynced.
    pub kept_len: Option<u64>,
    /// The lowest position whose last write was lost; `None` if nothing was lost.
    pub first_lost: Option<u64>,
    /// The number of unsynced pages.
    pub pages: u64,
    /// The number of pages that have reverted to their old content.
    pub pages_old: u64,
    /// The number of pages that are now partly old and partly new.
    pub pages_torn: u64,
    /// The lowest lost position that a lying fsync had reported as durable (`fsync_lie`).
    pub first_claimed: Option<u64>,
    /// The number of zero bytes at the end of the file (`zero_tail`).
    pub zeros: u64,
}

/// What one host lost.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct PowerLoss {
    /// The files that had unsynced data.
    pub files: Vec<FileLoss>,
    /// The paths whose last change was undone.
    pub names: Vec<String>,
}

impl PowerLoss {
    /// Whether anything was lost.
    pub fn is_empty(&self) -> bool {
        self.names.is_empty() && self.files.iter().all(|file| file.first_lost.is_none())
    }
}
