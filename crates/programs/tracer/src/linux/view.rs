//! What a job on a simulated machine sees of the real file system.
//!
//! A JIT compiler counts the turns of loops, so even the digits of a statistic or the hash of an inode number decide
//! what is compiled when. Everything that differs between runs is therefore hidden or replaced.

use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use collections::SortedMap;
use nix::unistd::Pid;
use rustix::fs::Stat;

use crate::interface::Machine;

const HIDDEN: [&str; 2] = ["/proc", "/sys"];
const OWN_PROCESS: &str = "/proc/self";
/// What programs need of their own folder in `/proc`.
const SHOWN_OF_PROCESS: [&str; 3] = ["exe", "fd", "maps"];
/// The date of mounted files that are older than the run: 2020-01-01.
const INSTALLATION_DATE: Duration = Duration::from_secs(1_577_836_800);
/// The kernel stamps files by a clock that lags by a tick.
const CLOCK_LAG: Duration = Duration::from_millis(20);

/// Where a path of a program leads.
#[derive(PartialEq, Eq, Debug)]
pub enum Location {
    Unchanged,
    Mounted(PathBuf),
    Hidden,
}

/// What the job was told about a file.
#[derive(Clone, Copy)]
pub struct ShownFile {
    pub inode: u64,
    pub modified: Duration,
    size: i64,
}

pub struct View {
    pub machine: Machine,
    /// By the real device and inode.
    files: SortedMap<(u64, u64), ShownFile>,
    pub last_inode: u64,
    /// The size and the content of each mapped file at its last `msync`.
    synchronized: SortedMap<(u64, u64), (i64, Vec<u8>)>,
    /// The real date at which the run began.
    began: Duration,
}

/// The real date, by the clock that stamps files.
pub(crate) fn real_date() -> Duration {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().saturating_sub(CLOCK_LAG)
}

impl View {
    pub const fn new(machine: Machine, began: Duration) -> Self {
        Self { machine, files: SortedMap::new(), last_inode: 1, synchronized: SortedMap::new(), began }
    }

    /// `pid` is the process that names the path.
    pub fn locate(&self, path: &Path, pid: Pid) -> Location {
        for mount in &self.machine.mounts {
            if let Ok(rest) = path.strip_prefix(&mount.shown) {
                return Location::Mounted(join(&mount.real, rest));
            }
        }
        if let Ok(rest) = path.strip_prefix(OWN_PROCESS)
            && SHOWN_OF_PROCESS.iter().any(|shown| rest.starts_with(shown))
        {
            return Location::Mounted(Path::new("/proc").join(pid.to_string()).join(rest));
        }
        if HIDDEN.iter().any(|hidden| path.starts_with(hidden)) { Location::Hidden } else { Location::Unchanged }
    }

    /// The name under which the job knows a real path.
    pub(crate) fn show_path(&self, real: &Path) -> PathBuf {
        for mount in &self.machine.mounts {
            if let Ok(rest) = real.strip_prefix(&mount.real) {
                return join(&mount.shown, rest);
            }
        }
        real.to_owned()
    }

    /// Files are numbered in the order in which the job looks at them. A file that was written in this run is dated
    /// when the job first sees its present size. `date` is what the job's clock shows now.
    pub fn show_file(&mut self, real: &Stat, is_mounted: bool, date: Duration) -> ShownFile {
        let file = self.files.entry((real.st_dev, real.st_ino)).or_insert_with(|| {
            self.last_inode += 1;
            ShownFile { inode: self.last_inode, modified: date, size: real.st_size }
        });
        if std::mem::replace(&mut file.size, real.st_size) != real.st_size {
            file.modified = date;
        }

        let real_modified = Duration::new(real.st_mtime.max(0) as u64, real.st_mtime_nsec as u32);
        let real_changed = Duration::new(real.st_ctime.max(0) as u64, real.st_ctime_nsec as u32);
        let modified = if real_modified >= self.began {
            file.modified
        } else if is_mounted && real_changed < self.began {
            INSTALLATION_DATE
        } else {
            // The job has set this date, or the file belongs to the real computer.
            real_modified
        };
        ShownFile { modified, ..*file }
    }

    /// Returns whether a mapped file has changed since the last call.
    pub(crate) fn note_synchronized(&mut self, real: &Stat, content: Vec<u8>) -> bool {
        let key = (real.st_dev, real.st_ino);
        let earlier = self.synchronized.insert(key, (real.st_size, content));
        earlier.as_ref() != self.synchronized.get(&key)
    }

    /// Forgets all files. The next ones get numbers above this one.
    pub(crate) fn renumber_files_after(&mut self, inode: u64) {
        self.files.clear();
        self.last_inode = inode;
    }

    /// `date` is as in [`Self::show_file`].
    pub(crate) fn set_inode(&mut self, real: &Stat, inode: u64, date: Duration) {
        self.files.insert((real.st_dev, real.st_ino), ShownFile { inode, modified: date, size: real.st_size });
    }

    /// The file system may give the inode of a deleted file to the next one.
    pub(crate) fn forget_file(&mut self, real: &Stat) {
        self.files.remove(&(real.st_dev, real.st_ino));
        self.synchronized.remove(&(real.st_dev, real.st_ino));
    }
}

/// Unlike `Path::join`, this appends no slash to the name of a file.
fn join(base: &Path, rest: &Path) -> PathBuf {
    if rest.as_os_str().is_empty() { base.to_owned() } else { base.join(rest) }
}
