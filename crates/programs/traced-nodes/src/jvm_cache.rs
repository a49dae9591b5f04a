//! The folders in which saved JVMs are kept.
//!
//! A saved JVM is code. So only its owner may be able to change its folder, and a checksum shows that it is whole.

use std::env;
use std::fs::{self, DirBuilder, File, TryLockError};
use std::io::{self, BufRead, BufReader};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tempfile::NamedTempFile;

use crate::broker::WarmJvm;
use crate::error::TracedError;

const FOLDER_PREFIX: &str = "kafka-";
const JVM_FILE: &str = "jvm";
const UNFINISHED_FILE: &str = "jvm.new";
const CHECKSUM_FILE: &str = "jvm.crc32c";
/// It exists instead of a JVM if the warm-up has saved none, and shows why.
const FAILURE_FILE: &str = "warm-up.log";
/// Each run creates this file again, so its date is that of the last use.
const LOCK_FILE: &str = "lock";
const LOCK_POLL_INTERVAL: Duration = Duration::from_millis(10);
/// A JVM has 400 MB, and is deleted if it has not been used for this long.
const MAX_UNUSED_TIME: Duration = Duration::from_secs(2 * 24 * 60 * 60);

/// The locked folder of one JVM.
pub(crate) struct CachedJvm {
    pub folder: PathBuf,
    _lock: File,
}

impl CachedJvm {
    /// Runs that start side by side wait here for the first one's JVM.
    pub fn lock(name: &str, is_interrupted: &dyn Fn() -> bool) -> Result<Self, TracedError> {
        let (folder, lock) = open_folder(&format!("{FOLDER_PREFIX}{name}")).map_err(TracedError::WarmUp)?;
        loop {
            match lock.try_lock() {
                Ok(()) => return Ok(Self { folder, _lock: lock }),
                Err(TryLockError::Error(error)) => return Err(TracedError::WarmUp(error)),
                Err(TryLockError::WouldBlock) if is_interrupted() => return Err(TracedError::Interrupted),
                Err(TryLockError::WouldBlock) => std::thread::sleep(LOCK_POLL_INTERVAL),
            }
        }
    }

    /// The outcome of an earlier warm-up. `None` if there was none, or if its JVM is damaged.
    pub fn open(&self) -> Option<WarmJvm> {
        if self.folder.join(FAILURE_FILE).exists() {
            return Some(self.describe_failure());
        }
        let file = File::open(self.folder.join(JVM_FILE)).ok()?;
        let expected = fs::read_to_string(self.folder.join(CHECKSUM_FILE)).ok()?;
        (checksum(&file).ok()? == expected).then(|| WarmJvm::Saved(Arc::new(file)))
    }

    /// Creates the file for a new JVM, which is deleted unless it is passed to [`Self::keep`].
    pub fn create(&self) -> io::Result<NamedTempFile> {
        // A process that was killed has left its file.
        drop(fs::remove_file(self.folder.join(UNFINISHED_FILE)));
        tempfile::Builder::new().prefix(UNFINISHED_FILE).rand_bytes(0).tempfile_in(&self.folder)
    }

    /// `log` is that of the warm-up, and is kept instead if that has not saved the JVM.
    pub fn keep(&self, unfinished: NamedTempFile, log: &str) -> io::Result<WarmJvm> {
        if unfinished.as_file().metadata()?.len() == 0 {
            return self.give_up(log);
        }
        fs::write(self.folder.join(CHECKSUM_FILE), checksum(&unfinished.reopen()?)?)?;
        let path = self.folder.join(JVM_FILE);
        unfinished.persist(&path)?;
        Ok(WarmJvm::Saved(Arc::new(File::open(path)?)))
    }

    /// Remembers that this release cannot be warmed up.
    pub fn give_up(&self, log: &str) -> io::Result<WarmJvm> {
        fs::write(self.folder.join(FAILURE_FILE), log)?;
        Ok(self.describe_failure())
    }

    fn describe_failure(&self) -> WarmJvm {
        WarmJvm::Unavailable(format!("the warm-up has failed; see {}", self.folder.join(FAILURE_FILE).display()))
    }
}

fn checksum(file: &File) -> io::Result<String> {
    let mut reader = BufReader::with_capacity(1 << 18, file);
    let mut sum = 0;
    while let bytes @ [_, ..] = reader.fill_buf()? {
        let length = bytes.len();
        sum = crc32c::crc32c_append(sum, bytes);
        reader.consume(length);
    }
    Ok(format!("{sum:08x}"))
}

/// Returns the folder with its lock file. A user without a usable home gets a temporary cache.
fn open_folder(name: &str) -> io::Result<(PathBuf, File)> {
    let absolute = |variable| env::var_os(variable).map(PathBuf::from).filter(|path| path.is_absolute());
    let of_user = absolute("XDG_CACHE_HOME").or_else(|| Some(absolute("HOME")?.join(".cache")));
    if let Some(Ok(opened)) = of_user.map(|cache| open_folder_in(&cache.join("wavetank"), name)) {
        return Ok(opened);
    }

    let cache = env::temp_dir().join(format!("wavetank-cache-{}", rustix::process::geteuid().as_raw()));
    create_private_folder(&cache)?;
    open_folder_in(&cache, name)
}

fn open_folder_in(cache: &Path, name: &str) -> io::Result<(PathBuf, File)> {
    let folder = cache.join(name);
    create_private_folder(&folder)?;
    let lock = File::create(folder.join(LOCK_FILE))?;
    remove_unused_jvms(cache);
    Ok((folder, lock))
}

fn create_private_folder(path: &Path) -> io::Result<()> {
    const WRITABLE_BY_OTHERS: u32 = 0o022;

    DirBuilder::new().recursive(true).mode(0o700).create(path)?;
    let found = path.symlink_metadata()?;
    if found.is_dir() && found.uid() == rustix::process::geteuid().as_raw() && found.mode() & WRITABLE_BY_OTHERS == 0 {
        Ok(())
    } else {
        Err(io::Error::other(format!("{} is not private; set XDG_CACHE_HOME to a folder of yours", path.display())))
    }
}

fn remove_unused_jvms(cache: &Path) {
    for entry in cache.read_dir().into_iter().flatten().flatten() {
        let last_use = entry.path().join(LOCK_FILE).metadata().and_then(|lock| lock.modified());
        let is_unused = last_use.is_ok_and(|time| time.elapsed().is_ok_and(|age| age > MAX_UNUSED_TIME));
        if is_unused && entry.file_name().to_string_lossy().starts_with(FOLDER_PREFIX) {
            drop(fs::remove_dir_all(entry.path()));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::os::unix::fs::PermissionsExt;
    use std::time::SystemTime;

    use super::*;

    fn lock_in(cache: &Path) -> CachedJvm {
        let (folder, lock) = open_folder_in(cache, "kafka-1").unwrap();
        CachedJvm { folder, _lock: lock }
    }

    #[test]
    fn a_jvm_that_is_cut_short_or_changed_is_not_opened() {
        let cache = tempfile::tempdir().unwrap();
        let cached = lock_in(cache.path());
        let mut unfinished = cached.create().unwrap();
        unfinished.write_all(b"memory").unwrap();
        cached.keep(unfinished, "").unwrap();
        assert!(matches!(cached.open(), Some(WarmJvm::Saved(_))));

        for content in ["mem", "memorY"] {
            fs::write(cached.folder.join(JVM_FILE), content).unwrap();
            assert!(cached.open().is_none(), "{content}");
        }
    }

    #[test]
    fn a_warm_up_that_saves_nothing_is_not_repeated() {
        let cache = tempfile::tempdir().unwrap();
        let cached = lock_in(cache.path());
        cached.keep(cached.create().unwrap(), "ERROR").unwrap();
        assert!(matches!(cached.open(), Some(WarmJvm::Unavailable(_))));
        assert!(!cached.folder.join(UNFINISHED_FILE).exists());
    }

    #[test]
    fn a_folder_that_others_can_change_is_refused() {
        let cache = tempfile::tempdir().unwrap();
        fs::set_permissions(&lock_in(cache.path()).folder, fs::Permissions::from_mode(0o777)).unwrap();
        assert!(open_folder_in(cache.path(), "kafka-1").is_err());
    }

    #[test]
    fn only_unused_jvms_are_removed() {
        let cache = tempfile::tempdir().unwrap();
        let folders = [("kafka-old", 3), ("kafka-new", 1), ("other", 3)].map(|(name, days)| {
            let folder = cache.path().join(name);
            fs::create_dir(&folder).unwrap();
            let lock = File::create(folder.join(LOCK_FILE)).unwrap();
            lock.set_modified(SystemTime::now() - Duration::from_secs(days * 24 * 60 * 60)).unwrap();
            folder
        });
        remove_unused_jvms(cache.path());
        assert_eq!(folders.map(|folder| folder.exists()), [false, true, true]);
    }
}
