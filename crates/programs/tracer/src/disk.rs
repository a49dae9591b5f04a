//! The changes that a job makes to the simulated disk of its machine.
//!
//! The files are real. But a thread that changes or synchronizes one first waits for the caller's answer, so the caller
//! can keep a model of the disk, and can delay or refuse the call. Reads are not shown.

use crate::interface::Job;

/// Paths are relative to the disk's folder. While a change of names waits, its job makes no other request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum DiskOperation {
    CreateFile(String),
    RemoveFile(String),
    CreateDirectory(String),
    /// The directory is empty.
    RemoveDirectory(String),
    Rename {
        from: String,
        to: String,
    },
    Write {
        path: String,
        at: u64,
        bytes: Vec<u8>,
        /// Whether the file was opened with `O_SYNC` or `O_DSYNC`.
        is_synchronous: bool,
    },
    SetLength {
        path: String,
        length: u64,
    },
    /// From now on, the job can change the file through its memory, without any request.
    Map(String),
    SyncFile(String),
    SyncDirectory(String),
    SyncAll,
}

impl DiskOperation {
    pub const fn changes_names(&self) -> bool {
        matches!(
            self,
            Self::CreateFile(_)
                | Self::RemoveFile(_)
                | Self::CreateDirectory(_)
                | Self::RemoveDirectory(_)
                | Self::Rename { .. }
        )
    }
}

/// Names the call that waits for an answer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct DiskTicket(pub(crate) u32);

#[derive(Debug)]
pub struct DiskRequest {
    pub job: Job,
    pub ticket: DiskTicket,
    pub operation: DiskOperation,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DiskAnswer {
    Done,
    /// Only so many bytes of a write are written.
    Short(usize),
    /// The call has no effect, and fails with this `errno`.
    Failed(i32),
}
