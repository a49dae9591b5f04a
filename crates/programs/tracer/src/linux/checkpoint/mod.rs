//! Saves a process to a file, and continues it in other processes; see [`crate::Checkpoint`].
//!
//! Every thread is saved at the start of a call, and makes that call again. So the tracer's own state, such as the
//! waits, needs no saving.

mod resume;
mod save;

use std::ffi::OsString;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

pub use resume::resume_if_saved;
pub use save::save_if_asked;

use crate::linux::sys::raw::RegisterSets;

/// The file has the contents of the regions, then this description, and last the position of the description.
#[derive(Serialize, Deserialize)]
struct SavedProcess {
    /// The real path of its executable.
    program: OsString,
    /// The simulated time.
    at: Duration,
    regions: Vec<Region>,
    /// The first thread of the process comes first.
    threads: Vec<SavedThread>,
    /// The index of the thread that has asked to be saved.
    caller: usize,
    /// In ascending order, without the standard ones.
    descriptors: Vec<SavedDescriptor>,
    /// The kernel's `sigaction` of each signal.
    signal_actions: Vec<(u64, [u64; 4])>,
    /// The highest inode number that the process may have seen.
    last_inode: u64,
}

/// A range of pages.
#[derive(Serialize, Deserialize)]
struct Region {
    address: u64,
    length: u64,
    protection: u64,
    /// The parts that are not zero.
    contents: Vec<Content>,
}

#[derive(Serialize, Deserialize)]
struct Content {
    address: u64,
    length: u64,
    /// In the file.
    position: u64,
}

#[derive(Serialize, Deserialize)]
struct SavedThread {
    registers: RegisterSets,
    signal_mask: u64,
    id_address: u64,
}

#[derive(Serialize, Deserialize)]
struct SavedDescriptor {
    fd: u64,
    closes_on_exec: bool,
    /// `None` if it cannot be opened again.
    file: Option<ReadFile>,
}

/// A file that is open for reading, as the process sees it.
#[derive(Serialize, Deserialize)]
struct ReadFile {
    path: OsString,
    position: u64,
    inode: u64,
}

impl SavedProcess {
    fn write(&self, file: &File, position: u64) -> io::Result<()> {
        let mut bytes = postcard::to_extend(self, Vec::new()).map_err(io::Error::other)?;
        bytes.extend(position.to_le_bytes());
        file.write_all_at(&bytes, position)
    }

    fn read(file: &File) -> io::Result<Self> {
        let damaged = || io::Error::other("the file of a saved process is damaged");
        let mut position = [0; size_of::<u64>()];
        let end = file.metadata()?.len().checked_sub(position.len() as u64).ok_or_else(damaged)?;
        file.read_exact_at(&mut position, end)?;

        let position = u64::from_le_bytes(position);
        let mut bytes = vec![0; end.checked_sub(position).ok_or_else(damaged)? as usize];
        file.read_exact_at(&mut bytes, position)?;
        postcard::from_bytes(&bytes).map_err(|_| damaged())
    }
}
