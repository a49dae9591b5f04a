//! Builds Java's archive of Kafka's classes once for each installation.
//!
//! A JVM with the archive does other work than one without it. So every run has one, and it is always made by the same
//! simulated run.

use std::env;
use std::fs::{self, File};
use std::hash::{Hash, Hasher};
use std::io;
use std::path::{Path, PathBuf};

use collections::StableSort;
use siphasher::sip::SipHasher13;
use tempfile::TempDir;

use crate::broker::{Archive, Broker};
use crate::error::TracedError;
use crate::kafka::Installation;
use crate::launch::{ARCHIVE_FILE, JAVA_OPTIONS};

/// It uses the common features, and then stops one node.
const WARM_UP: &str = include_str!("warm_up.toml");
const COMPLETE: &str = "complete";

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
        run: &dyn Fn(WarmUp<'_>) -> Result<(), E>,
    ) -> Result<Vec<TempDir>, E> {
        let mut temporary = Vec::from_iter(self.prepare_own(run)?);
        if let Some(next) = &mut self.next {
            temporary.extend(next.prepare_own(run)?);
        }
        Ok(temporary)
    }

    fn prepare_own<E: From<TracedError>>(
        &mut self,
        run: &dyn Fn(WarmUp<'_>) -> Result<(), E>,
    ) -> Result<Option<TempDir>, E> {
        let Some(kafka) = &self.kafka else { return Ok(None) };
        let name = format!("kafka-{}-{:016x}", kafka.version, self.digest(kafka).map_err(TracedError::ClassArchive)?);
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
    fn digest(&self, kafka: &Installation) -> io::Result<u64> {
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
        [&kafka.java_version, &self.file.start, JAVA_OPTIONS, WARM_UP].hash(&mut digest);
        Ok(digest.finish())
    }
}

/// Returns the folder with its lock. Runs that start side by side wait for the first one's archive.
fn open_cache(name: &str) -> Option<(PathBuf, File)> {
    let absolute = |variable| env::var_os(variable).map(PathBuf::from).filter(|path| path.is_absolute());
    let cache = absolute("XDG_CACHE_HOME").or_else(|| Some(absolute("HOME")?.join(".cache")))?;
    let folder = cache.join("wavetank").join(name);
    fs::create_dir_all(&folder).ok()?;

    let lock = File::create(folder.join("lock")).ok()?;
    lock.lock().ok()?;
    Some((folder, lock))
}

fn complete(folder: &Path) -> io::Result<()> {
    // Java writes no archive if the JDK lacks the archive of its own classes. The nodes then start without one.
    if let Ok(archive) = File::open(folder.join(ARCHIVE_FILE)) {
        archive.sync_all()?;
    }
    fs::write(folder.join(COMPLETE), "")
}
