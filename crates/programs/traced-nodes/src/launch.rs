//! The folders, the machine and the command of a node.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use runtime::Address;
use scenario::Scenario;
use scenario::hardware::disk_of;
use tracer::{Machine, Mount};
use user_files::temporary::{self, LockedFolder, remove_abandoned};

use crate::addresses::Addresses;
use crate::broker::Broker;
use crate::broker_file::{DATA_FOLDER, Endpoint, PROPERTIES_FILE, Step, Variables, wipe};
use crate::java::{HOME, JavaLaunch};

/// Not just `wavetank-nodes-`: releases up to 0.0.6 lock such folders differently, so one in use would seem abandoned.
const FOLDER_PREFIX: &str = "wavetank-nodes-run-";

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

    pub fn require_room(&self) -> io::Result<()> {
        temporary::require_room(&self.path)
    }

    /// A JVM unpacks the libraries of its compression codecs into the folder.
    pub fn require_execution(&self) -> io::Result<()> {
        temporary::require_execution(&self.path)
    }

    pub fn of_node(&self, host: &str) -> PathBuf {
        self.path.join(host)
    }
}

/// A process that is about to start.
pub(crate) struct Launch<'a> {
    pub broker: &'a Broker,
    pub host: &'a str,
    pub step: Step,
    /// Whether the process should also print its INFO lines.
    pub is_verbose: bool,
}

impl Launch<'_> {
    /// Writes the node's configuration.
    pub fn prepare(
        &self,
        plan: &Scenario,
        folder: &RunFolder,
        addresses: &Addresses,
    ) -> io::Result<(Machine, Command)> {
        let Self { broker, host, step, is_verbose } = *self;
        let real_home = folder.of_node(host);
        if step == Step::Format {
            wipe(&real_home)?;
        }
        fs::create_dir_all(real_home.join(DATA_FOLDER))?;
        let endpoints = |host: &str, port| Endpoint { own: Address::new(host, port), public: Address::new(host, port) };
        let variables = Variables::of_node(plan, host, Path::new(HOME), &endpoints);
        fs::write(real_home.join(PROPERTIES_FILE), broker.file.properties(&variables))?;

        let mut machine = Machine::new(host.to_owned(), addresses.ip_of(host));
        machine.sync_time = disk_of(plan, host).sync;
        machine.mounts.push(Mount::new("/etc/hosts", folder.path.join("hosts")));
        machine.mounts.push(Mount::new("/etc/nsswitch.conf", folder.path.join("nsswitch.conf")));
        // Java needs it to report the space of a log directory.
        machine.mounts.push(Mount::new("/proc/mounts", folder.path.join("mounts")));

        let command = if let (Some(kafka), Some(jvm)) = (&broker.kafka, &broker.jvm) {
            JavaLaunch { kafka, jvm, step, is_verbose }.prepare(&mut machine, &real_home, &variables)?
        } else {
            let mut command = Command::new("/bin/sh");
            command.args(["-c", broker.file.command(step)]).envs(&variables.0);
            command
        };
        machine.mounts.push(Mount::new(HOME, real_home));
        Ok((machine, command))
    }
}
