//! Builds Java's archive of Kafka's classes once for each installation and build of Wavetank.
//!
//! A JVM with the archive does other work than one without it. So every run has one, and it is always made by the same
//! simulated run. That run differs between builds, and so does its archive.

use std::env;
use std::fs::{self, File};
use std::hash::{Hash, Hasher};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use collections::StableSort;
use siphasher::sip::SipHasher13;
use tempfile::TempDir;

use crate::broker::{Archive, Broker};
use crate::error::TracedError;
use crate::kafka::Installation;
use crate::launch::{ARCHIVE_FILE, JAVA_OPTIONS};

/// It uses the common features, and then stops one node.
const WARM_UP: &str = include_str!("warm_up.toml");
const FOLDER_PREFIX: &str = "kafka-";
const COMPLETE: &str = "complete";
/// Each run creates this file again, so its date is that of the last use.
const LOCK_FILE: &str = "lock";
/// An archive has 50 MB, and is deleted if it has not been used for this long.
const MAX_UNUSED_TIME: Duration = Duration::from_secs(7 * 24 * 60 * 60);

/// The run that writes the archive.
pub struct WarmUp<'a> {
    pub scenario: &'static str,
    pub broker: &'a Broker,
}

impl Broker {
    /// Gives each Kafka its class archive. If there is none yet, `run` must run the warm-up. Returns the folders of the
    /// archives that are temporary, because the user has no cache.
    pub fn prepare<E: From<TracedError>>(
        &mut self,
        build: &str,
        run: &dyn Fn(WarmUp<'_>) -> Result<(), E>,
    ) -> Result<Vec<TempDir>, E> {
        let mut temporary = Vec::from_iter(self.prepare_own(build, run)?);
        if let Some(next) = &mut self.next {
            temporary.extend(next.prepare_own(build, run)?);
        }
        Ok(temporary)
    }

    fn prepare_own<E: From<TracedError>>(
        &mut self,
        build: &str,
        run: &dyn Fn(WarmUp<'_>) -> Result<(), E>,
    ) -> Result<Option<TempDir>, E> {
        let Some(kafka) = &self.kafka else { return Ok(None) };
        let digest = self.digest(kafka, build).map_err(TracedError::ClassArchive)?;
        let name = format!("{FOLDER_PREFIX}{}-{digest:016x}", kafka.version);
        let mut temporary = None;
        let (folder, _lock) = match open_cache(&name) {
            Some((folder, lock)) => (folder, Some(lock)),
            None => (temporary.insert(TempDir::new().map_err(TracedError::ClassArchive)?).path().to_owned(), None),
        };

        if !folder.join(COMPLETE).exists() {
            self.archive = Some(Archive { folder: folder.clone(), is_written: true });
            run(WarmUp { scenario: WARM_UP, broker: self })?;
            complete(&folder).map_err(TracedError::ClassArchive)?;
        }
        self.archive = Some(Archive { folder, is_written: false });
        Ok(temporary)
    }

    /// Stands for everything on which the archive depends.
    fn digest(&self, kafka: &Installation, build: &str) -> io::Result<u64> {
        let mut jars = Vec::new();
        for entry in kafka.libs.read_dir()? {
            let path = entry?.path();
            let metadata = path.metadata()?;
            jars.push((path, (metadata.len(), metadata.modified()?)));
        }
        jars.stable_sort();

        let mut digest = SipHasher13::new();
        jars.hash(&mut digest);
        kafka.java_home.hash(&mut digest);
        [build, &kafka.java_version, &self.file.start, JAVA_OPTIONS, WARM_UP].hash(&mut digest);
        Ok(digest.finish())
    }
}

/// Returns the folder with its lock. Runs that start side by side wait for the first one's archive.
fn open_cache(name: &str) -> Option<(PathBuf, File)> {
    let absolute = |variable| env::var_os(variable).map(PathBuf::from).filter(|path| path.is_absolute());
    let cache = absolute("XDG_CACHE_HOME").or_else(|| Some(absolute("HOME")?.join(".cache")))?;
    let cache = cache.join("wavetank");
    let folder = cache.join(name);
    fs::create_dir_all(&folder).ok()?;

    let lock = File::create(folder.join(LOCK_FILE)).ok()?;
    lock.lock().ok()?;
    remove_unused_archives(&cache);
    Some((folder, lock))
}

fn remove_unused_archives(cache: &Path) {
    for entry in cache.read_dir().into_iter().flatten().flatten() {
        let last_use = entry.path().join(LOCK_FILE).metadata().and_then(|lock| lock.modified());
        let is_unused = last_use.is_ok_and(|time| time.elapsed().is_ok_and(|age| age > MAX_UNUSED_TIME));
        if is_unused && entry.file_name().to_string_lossy().starts_with(FOLDER_PREFIX) {
            drop(fs::remove_dir_all(entry.path()));
        }
    }
}

fn complete(folder: &Path) -> io::Result<()> {
    // Java writes no archive if the JDK lacks the archive of its own classes. The nodes then start without one.
    if let Ok(archive) = File::open(folder.join(ARCHIVE_FILE)) {
        archive.sync_all()?;
    }
    fs::write(folder.join(COMPLETE), "")
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use super::*;
    use crate::broker_file::BrokerFile;

    #[test]
    fn another_build_gets_another_archive() {
        let libs = tempfile::tempdir().unwrap();
        let kafka = Installation {
            libs: libs.path().to_owned(),
            version: "4.3.1".to_owned(),
            java_home: PathBuf::new(),
            java_version: "17".to_owned(),
        };
        let broker = Broker { file: BrokerFile::read(libs.path()).unwrap(), kafka: None, archive: None, next: None };
        let [first, again, other] = ["a", "a", "b"].map(|build| broker.digest(&kafka, build).unwrap());
        assert!(first == again && first != other);
    }

    #[test]
    fn only_unused_archives_are_removed() {
        let cache = tempfile::tempdir().unwrap();
        let folders = [("kafka-old", 8), ("kafka-new", 6), ("other", 8)].map(|(name, days)| {
            let folder = cache.path().join(name);
            fs::create_dir(&folder).unwrap();
            let lock = File::create(folder.join(LOCK_FILE)).unwrap();
            lock.set_modified(SystemTime::now() - Duration::from_secs(days * 24 * 60 * 60)).unwrap();
            folder
        });
        remove_unused_archives(cache.path());
        assert_eq!(folders.map(|folder| folder.exists()), [false, true, true]);
    }
}
