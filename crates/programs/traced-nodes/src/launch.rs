//! The folders, the machine and the command of a node.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use runtime::Address;
use scenario::hardware::disk_of;
use scenario::{Scenario, traced};
use tracer::{CHECKPOINT_PATH, Checkpoint, Machine, Mount};
use user_files::temporary::{LockedFolder, remove_abandoned};

use crate::addresses::Addresses;
use crate::broker::{Broker, WarmJvm};
use crate::broker_file::{Endpoint, PROPERTIES_FILE, Variables};

/// Where a node sees its own folder, and Kafka's files.
const HOME: &str = "/wavetank";
const KAFKA_HOME: &str = "/wavetank/kafka";
const LAUNCHER_CLASSES: &str = "/wavetank/launcher";
/// The node that the warm-up stops, and whose JVM it saves.
const WARM_UP_HOST: &str = "b1";
/// These keep the user and the computer out of a JVM's run.
pub(crate) const JAVA_OPTIONS: &str = "-XX:-UsePerfData -Djava.io.tmpdir=/wavetank -Duser.home=/wavetank";

/// Not `wavetank-nodes-`: releases up to 0.0.6 lock those folders differently, so one in use would seem abandoned.
const FOLDER_PREFIX: &str = "wavetank-hosts-";

/// The temporary folder of a run, with a folder for each node.
pub(crate) struct RunFolder {
    /// It is canonical, so that the paths which the kernel reports begin with it.
    path: PathBuf,
    _folder: LockedFolder,
}

impl RunFolder {
    pub fn create(addresses: &Addresses) -> io::Result<Self> {
        remove_abandoned(FOLDER_PREFIX);
        let folder = LockedFolder::create(FOLDER_PREFIX, 6)?;
        let path = folder.path().canonicalize()?;

        fs::write(path.join("hosts"), addresses.hosts_file())?;
        fs::write(path.join("nsswitch.conf"), "hosts: files\npasswd: files\ngroup: files\n")?;
        fs::write(path.join("mounts"), "disk / ext4 rw 0 0\n")?;
        Ok(Self { path, _folder: folder })
    }

    pub fn of_node(&self, host: &str) -> PathBuf {
        self.path.join(host)
    }
}

pub(crate) struct Launch {
    pub machine: Machine,
    pub command: Command,
}

impl Launch {
    /// Writes the node's configuration.
    pub fn prepare(
        broker: &Broker,
        plan: &Scenario,
        folder: &RunFolder,
        addresses: &Addresses,
        host: &str,
    ) -> io::Result<Self> {
        let real_home = folder.of_node(host);
        let must_format = broker.file.prepare_data(&real_home)?;
        let endpoints = |host: &str, port| Endpoint { own: Address::new(host, port), public: Address::new(host, port) };
        let variables = Variables::of_node(plan, host, Path::new(HOME), &endpoints);
        fs::write(real_home.join(PROPERTIES_FILE), broker.file.properties(&variables))?;

        let mut machine = Machine::new(host.to_owned(), addresses.ip_of(host));
        machine.sync_time = disk_of(plan, host).sync;
        machine.mounts.push(Mount::new("/etc/hosts", folder.path.join("hosts")));
        machine.mounts.push(Mount::new("/etc/nsswitch.conf", folder.path.join("nsswitch.conf")));
        // Java needs it to report the space of a log directory.
        machine.mounts.push(Mount::new("/proc/mounts", folder.path.join("mounts")));

        let mut command = Command::new("/bin/sh");
        let mut file = broker.file.clone();
        if traced::needs_simulated_disks(plan) {
            // The simulated disk must also forget what a killed `format` has left. Kafka's `format` does not fsync its
            // bootstrap checkpoint, but a real cluster is formatted long before it loses power.
            file.format = file.format.map(|format| format!("rm -rf \"$WAVETANK_DATA\"/* && (\n{format}\n) && sync"));
        }
        if let (Some(kafka), Some(jvm)) = (&broker.kafka, &broker.jvm) {
            fs::create_dir_all(real_home.join("kafka"))?;
            machine.mounts.push(Mount::new(Path::new(KAFKA_HOME).join("libs"), &kafka.libs));
            machine.mounts.push(Mount::new("/etc/passwd", "/dev/null"));
            match jvm {
                WarmJvm::Saved(saved) => machine.checkpoint = Some(Checkpoint::Resume(Arc::clone(saved))),
                WarmJvm::Unsaved { file: empty, classes } if host == WARM_UP_HOST && must_format => {
                    machine.checkpoint = Some(Checkpoint::Save(Arc::clone(empty)));
                    machine.mounts.push(Mount::new(LAUNCHER_CLASSES, classes));
                    file.start = start_with_launcher(&file.start);
                }
                WarmJvm::Unsaved { .. } => {}
            }
            command.env_clear().current_dir(&real_home);
            command.env("JAVA_HOME", &kafka.java_home).env("KAFKA_HOME", KAFKA_HOME);
            command.env("JDK_JAVA_OPTIONS", JAVA_OPTIONS).env("TZ", "UTC");
        }
        machine.mounts.push(Mount::new(HOME, real_home));

        command.args(file.shell_arguments(Path::new(HOME), must_format)).envs(&variables.0);
        Ok(Self { machine, command })
    }
}

/// Puts `WarmJvm.java` in the place of Kafka's main class. The last class path counts.
fn start_with_launcher(start: &str) -> String {
    let opens = "--add-opens java.base/java.util.concurrent=ALL-UNNAMED";
    let launcher = format!("{opens} -cp '{KAFKA_HOME}/libs/*:{LAUNCHER_CLASSES}' WarmJvm {CHECKPOINT_PATH}");
    start.replace("kafka.Kafka", &launcher)
}
