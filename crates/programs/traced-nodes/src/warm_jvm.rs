//! Saves a JVM that has run a Kafka node, once for each installation and build of Wavetank.
//!
//! Loading and compiling Kafka's classes is most of the cost of a short run. So every `java` command of a node
//! continues from a copy of that JVM, in which `WarmJvm.java` then calls the command's main class. The copy has no
//! configuration and no data, so it serves every cluster and every restart.
//!
//! A warm JVM does other work than a cold one. So every run uses it, and it is always made by the same simulated run.
//! That run differs between builds, and so does its JVM.

use std::env;
use std::fs::{self, DirBuilder, File};
use std::hash::{Hash, Hasher};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

use collections::StableSort;
use siphasher::sip::SipHasher13;

use crate::broker::{Broker, WarmJvm};
use crate::error::TracedError;
use crate::kafka::Installation;
use crate::launch::JAVA_OPTIONS;

/// It uses the common features, and then stops one node.
const WARM_UP: &str = include_str!("warm_up.toml");
const LAUNCHER: &str = include_str!("WarmJvm.java");
const FOLDER_PREFIX: &str = "kafka-";
const JVM_FILE: &str = "jvm";
/// Each run creates this file again, so its date is that of the last use.
const LOCK_FILE: &str = "lock";
/// A JVM has 400 MB, and is deleted if it has not been used for this long.
const MAX_UNUSED_TIME: Duration = Duration::from_secs(2 * 24 * 60 * 60);

/// The run that saves the JVM.
pub struct WarmUp<'a> {
    pub scenario: &'static str,
    /// Without a next one.
    pub broker: &'a Broker,
}

/// Runs the warm-up, and returns what its nodes have printed.
type RunWarmUp<'a, E> = &'a mut dyn FnMut(WarmUp<'_>) -> Result<String, E>;

impl Broker {
    /// Gives each Kafka its warm JVM. `run` is called if there is none yet.
    pub fn prepare<E: From<TracedError>>(&mut self, build: &str, run: RunWarmUp<'_, E>) -> Result<(), E> {
        if let Some(next) = &mut self.next {
            next.prepare(build, run)?;
        }
        let Some(kafka) = &self.kafka else { return Ok(()) };
        let digest = self.digest(kafka, build).map_err(TracedError::WarmUp)?;
        let name = format!("{FOLDER_PREFIX}{}-{digest:016x}", kafka.version);
        let (folder, _lock) = open_cache(&name).map_err(TracedError::WarmUp)?;

        let path = folder.join(JVM_FILE);
        if !path.exists() {
            compile_launcher(kafka, &folder)?;
            let unfinished = path.with_extension("new");
            let file = Arc::new(File::create(&unfinished).map_err(TracedError::WarmUp)?);
            self.jvm = Some(WarmJvm::Unsaved { file: Arc::clone(&file), classes: folder });
            let log = run(WarmUp { scenario: WARM_UP, broker: &Self { next: None, ..self.clone() } })?;
            complete(&file, &unfinished, &path, &log).map_err(TracedError::WarmUp)?;
        }
        self.jvm = Some(WarmJvm::Saved(Arc::new(File::open(path).map_err(TracedError::WarmUp)?)));
        Ok(())
    }

    /// Stands for everything on which the JVM depends.
    fn digest(&self, kafka: &Installation, build: &str) -> io::Result<u64> {
        let mut jars = Vec::new();
        for entry in kafka.libs.read_dir()? {
            let path = entry?.path();
            let metadata = path.metadata()?;
            jars.push((path, (metadata.len(), metadata.modified()?)));
        }
        jars.stable_sort();
        // Compiled code uses the features of this processor, and several computers may share the cache.
        let processors = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
        let features = processors.lines().find(|line| line.starts_with("flags")).unwrap_or_default();

        let mut digest = SipHasher13::new();
        jars.hash(&mut digest);
        kafka.java_home.hash(&mut digest);
        [build, features, &kafka.java_version, &self.file.start, JAVA_OPTIONS, WARM_UP, LAUNCHER].hash(&mut digest);
        Ok(digest.finish())
    }
}

fn compile_launcher(kafka: &Installation, folder: &Path) -> Result<(), TracedError> {
    let source = folder.join("WarmJvm.java");
    fs::write(&source, LAUNCHER).map_err(TracedError::WarmUp)?;

    let javac = kafka.java_home.join("bin/javac");
    let mut command = Command::new(&javac);
    command.args(["-proc:none", "-cp"]).arg(kafka.libs.join("*")).arg(source).stdin(Stdio::null());
    let output = command.output().map_err(|error| TracedError::NoJava { java: javac, error })?;
    if !output.status.success() {
        return Err(TracedError::WarmUp(io::Error::other(String::from_utf8_lossy(&output.stderr))));
    }
    Ok(())
}

/// Returns the folder with its lock. Runs that start side by side wait for the first one's JVM.
fn open_cache(name: &str) -> io::Result<(PathBuf, File)> {
    let absolute = |variable| env::var_os(variable).map(PathBuf::from).filter(|path| path.is_absolute());
    let of_user = absolute("XDG_CACHE_HOME").or_else(|| Some(absolute("HOME")?.join(".cache")));
    match of_user.map(|cache| lock_folder(&cache.join("wavetank"), name)) {
        Some(Ok(locked)) => Ok(locked),
        _ => lock_folder(&create_temporary_cache()?, name),
    }
}

/// For a user without a home. A saved JVM is code, so nobody else may be able to change it.
fn create_temporary_cache() -> io::Result<PathBuf> {
    let user = rustix::process::geteuid().as_raw();
    let cache = env::temp_dir().join(format!("wavetank-cache-{user}"));
    DirBuilder::new().recursive(true).mode(0o700).create(&cache)?;

    let found = cache.symlink_metadata()?;
    if found.is_dir() && found.uid() == user && found.mode() & 0o077 == 0 {
        Ok(cache)
    } else {
        Err(io::Error::other(format!("{} is not private; set XDG_CACHE_HOME to a folder of yours", cache.display())))
    }
}

fn lock_folder(cache: &Path, name: &str) -> io::Result<(PathBuf, File)> {
    let folder = cache.join(name);
    fs::create_dir_all(&folder)?;
    let lock = File::create(folder.join(LOCK_FILE))?;
    lock.lock()?;
    remove_unused_jvms(cache);
    Ok((folder, lock))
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

/// Gives the file its final name. `log` is that of the warm-up, and is kept if that has not saved the JVM.
fn complete(file: &File, unfinished: &Path, path: &Path, log: &str) -> io::Result<()> {
    if file.metadata()?.len() == 0 {
        let log_file = path.with_file_name("nodes.log");
        fs::write(&log_file, log)?;
        return Err(io::Error::other(format!("its node did not shut down cleanly; see {}", log_file.display())));
    }
    file.sync_all()?;
    fs::rename(unfinished, path)
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use super::*;
    use crate::broker_file::BrokerFile;

    #[test]
    fn another_build_gets_another_jvm() {
        let libs = tempfile::tempdir().unwrap();
        let kafka = Installation {
            libs: libs.path().to_owned(),
            version: "4.3.1".to_owned(),
            java_home: PathBuf::new(),
            java_version: "17".to_owned(),
        };
        let broker = Broker { file: BrokerFile::read(libs.path()).unwrap(), kafka: None, jvm: None, next: None };
        let [first, again, other] = ["a", "a", "b"].map(|build| broker.digest(&kafka, build).unwrap());
        assert!(first == again && first != other);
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
