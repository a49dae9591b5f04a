//! Saves a JVM that has run a Kafka node, once for each installation and build of Wavetank.
//!
//! Loading and compiling Kafka's classes is most of the cost of a short run. So every `java` command of a node
//! continues from a copy of that JVM, in which `WarmJvm.java` then calls the command's main class. The copy has no
//! configuration and no data, so it serves every cluster and every restart.
//!
//! A warm JVM does other work than a cold one. So every run uses it, and it is always made by the same simulated run.
//! That run differs between builds, and so does its JVM. A release that the launcher does not fit starts cold.

use std::fs::{self, File};
use std::hash::{Hash, Hasher};
use std::io;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;

use collections::StableSort;
use siphasher::sip::SipHasher13;

use crate::broker::{Broker, WarmJvm};
use crate::error::TracedError;
use crate::jvm_cache::CachedJvm;
use crate::kafka::{Installation, describe_processor};

/// It uses the common features, and then stops one node.
const WARM_UP: &str = include_str!("warm_up.toml");
const LAUNCHER: &str = include_str!("WarmJvm.java");
/// The release that has moved the class `Exit` to the package `internals`.
const EXIT_MOVED_IN: [u32; 2] = [4, 4];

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
    pub fn prepare<E: From<TracedError>>(
        &mut self,
        build: &str,
        is_interrupted: &dyn Fn() -> bool,
        run: RunWarmUp<'_, E>,
    ) -> Result<(), E> {
        if let Some(next) = &mut self.next {
            next.prepare(build, is_interrupted, run)?;
        }
        let Some(kafka) = &self.kafka else { return Ok(()) };
        let name = format!("{}-{:016x}", kafka.version, digest(kafka, build).map_err(TracedError::WarmUp)?);
        let cached = CachedJvm::lock(&name, is_interrupted)?;

        if let Some(jvm) = cached.open() {
            self.jvm = Some(jvm);
            return Ok(());
        }
        if let Some(errors) = compile_launcher(kafka, &cached.folder)? {
            self.jvm = Some(cached.give_up(&errors).map_err(TracedError::WarmUp)?);
            return Ok(());
        }

        let unfinished = cached.create().map_err(TracedError::WarmUp)?;
        let file = Arc::new(File::try_clone(unfinished.as_file()).map_err(TracedError::WarmUp)?);
        self.jvm = Some(WarmJvm::Unsaved { file, classes: cached.folder.clone() });
        let log = run(WarmUp { scenario: WARM_UP, broker: &Self { next: None, ..self.clone() } });
        if is_interrupted() {
            return Err(TracedError::Interrupted.into());
        }
        self.jvm = Some(cached.keep(unfinished, &log?).map_err(TracedError::WarmUp)?);
        Ok(())
    }
}

/// Stands for everything on which the JVM depends.
fn digest(kafka: &Installation, build: &str) -> io::Result<u64> {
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
    // Compiled code uses the features of this processor, and several computers may share the cache.
    [build, &describe_processor(), &kafka.java_version, WARM_UP, LAUNCHER].hash(&mut digest);
    Ok(digest.finish())
}

/// Returns the compiler's errors if the launcher does not fit this release.
fn compile_launcher(kafka: &Installation, folder: &Path) -> Result<Option<String>, TracedError> {
    let exit = if kafka.is_at_least(EXIT_MOVED_IN) { "utils.internals.Exit" } else { "utils.Exit" };
    let source = folder.join("WarmJvm.java");
    fs::write(&source, LAUNCHER.replace("utils.Exit", exit)).map_err(TracedError::WarmUp)?;

    let javac = kafka.java_home.join("bin/javac");
    let mut command = Command::new(&javac);
    command.args(["-proc:none", "-cp"]).arg(kafka.libs.join("*")).arg(source).stdin(Stdio::null());
    let output = command.output().map_err(|error| TracedError::NoJava { java: javac, error })?;
    let errors = String::from_utf8_lossy(&output.stderr).into_owned();
    match output.status.code() {
        Some(0) => Ok(None),
        Some(1) => Ok(Some(errors)),
        _ => Err(TracedError::WarmUp(io::Error::other(format!("javac ended with {}\n{errors}", output.status)))),
    }
}

#[test]
fn another_build_gets_another_jvm() {
    let libs = tempfile::tempdir().unwrap();
    let kafka = Installation {
        libs: libs.path().to_owned(),
        version: "4.3.1".to_owned(),
        java_home: "/jdk".into(),
        java_version: "17".to_owned(),
    };
    let [first, again, other] = ["a", "a", "b"].map(|build| digest(&kafka, build).unwrap());
    assert!(first == again && first != other);
}
