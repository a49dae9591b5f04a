//! The format of a saved process. Only the build that has written a file reads it.

use std::ffi::OsString;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::linux::sys::raw::RegisterSets;

/// The file has the contents of the regions, then this description, and last the position of the description.
#[derive(Serialize, Deserialize)]
pub struct SavedProcess {
    /// The real path of its executable.
    pub program: OsString,
    /// The simulated time.
    pub at: Duration,
    pub regions: Vec<Region>,
    /// The first thread of the process comes first.
    pub threads: Vec<SavedThread>,
    /// The index of the thread that has asked to be saved.
    pub caller: usize,
    /// In ascending order, without the standard ones.
    pub descriptors: Vec<SavedDescriptor>,
    /// The kernel's `sigaction` of each signal.
    pub signal_actions: Vec<(u64, [u64; 4])>,
    /// The highest inode number that the process may have seen.
    pub last_inode: u64,
}

/// A range of pages.
#[derive(Serialize, Deserialize)]
pub struct Region {
    pub address: u64,
    pub length: u64,
    pub protection: u64,
    /// The parts that are not zero.
    pub contents: Vec<Content>,
}

#[derive(Serialize, Deserialize)]
pub struct Content {
    pub address: u64,
    pub length: u64,
    /// In the file.
    pub position: u64,
}

#[derive(Serialize, Deserialize)]
pub struct SavedThread {
    pub registers: RegisterSets,
    pub signal_mask: u64,
    pub id_address: u64,
}

#[derive(Serialize, Deserialize)]
pub struct SavedDescriptor {
    pub fd: u64,
    pub closes_on_exec: bool,
    /// `None` if it cannot be opened again.
    pub file: Option<ReadFile>,
}

/// A file that is open for reading, as the process sees it.
#[derive(Serialize, Deserialize)]
pub struct ReadFile {
    pub path: OsString,
    pub position: u64,
    pub inode: u64,
}

impl SavedProcess {
    pub fn write(&self, file: &File, position: u64) -> io::Result<()> {
        let mut bytes = postcard::to_vec(self).map_err(io::Error::other)?;
        bytes.extend(position.to_le_bytes());
        file.write_all_at(&bytes, position)
    }

    pub fn read(file: &File) -> io::Result<Self> {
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
