//! [`NodeDisks`]: the disks of the nodes, as the checks read them.
//!
//! Most checks know a log by its partition. So the disks of a broker with several directories are shown as one: each
//! log from the disk that has it, with the entries of that disk's checkpoints.

mod checkpoints;
pub(crate) mod fields;
mod moved_damage;
mod traced;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use cluster_checks::snapshot::{DirectorySnapshot, FileSnapshot, HostSnapshot};
use collections::{SortedMap, SortedSet};
use config::directories::Layout;
use history::hosts::{DEVICE, partition_of};
use runtime::{Damage, Fact, lock};
use world::{HostId, World};

use checkpoints::{Files, is_checkpoint, write_checkpoint};
use moved_damage::{Found, MovedDamage};

const CLEAN_MARK: &str = ".kafka_cleanshutdown";

/// Clones share their state.
#[derive(Clone, Default)]
pub struct NodeDisks {
    /// A traced node has one disk, with a numbered folder for each directory if it has several.
    pub(crate) are_traced: bool,
    brokers: Arc<Mutex<SortedMap<HostId, Broker>>>,
    moved_damage: Arc<Mutex<SortedMap<HostId, MovedDamage>>>,
}

/// A broker with several directories.
#[derive(Clone)]
struct Broker {
    layout: Layout,
    /// The directories that its process has taken offline.
    offline: SortedSet<String>,
    /// Whether its operator has come since a disk began to refuse operations.
    is_repaired: bool,
    /// By the name of a log: the directory in which the broker last had it.
    placed: BTreeMap<String, String>,
}

/// Where the files are that are shown as a log.
struct Source {
    device: String,
    dir: String,
}

/// The disks of a broker at one instant.
struct View {
    devices: Vec<String>,
    /// By the name of each log.
    logs: SortedMap<String, Source>,
    /// The names of the logs that have a future log.
    moving: SortedSet<String>,
}

impl NodeDisks {
    pub fn add(&self, host: HostId, layout: Layout) {
        if layout.all().count() > 1 {
            let broker = Broker { layout, offline: SortedSet::new(), is_repaired: false, placed: BTreeMap::new() };
            lock(&self.brokers).entry(host).or_insert(broker);
        }
    }

    pub(crate) fn set_layout(&self, host: HostId, layout: Layout) {
        self.change(host, |broker| broker.layout = layout);
    }

    pub fn follow(&self, host: HostId, fact: &Fact) {
        match fact {
            Fact::DiskRefused { .. } => self.change(host, |broker| broker.is_repaired &= !broker.offline.is_empty()),
            Fact::DirectoryOffline { directory, .. } => {
                self.change(host, |broker| _ = broker.offline.insert(directory.clone()))
            }
            Fact::ReplicaCorrupt { partition, is_corrupt } => {
                let name = format!("{}-{}", partition.topic, partition.partition);
                let mut moved_damage = lock(&self.moved_damage);
                let logs = &mut moved_damage.entry(host).or_default().logs_in_repair;
                if *is_corrupt {
                    logs.insert(name);
                } else {
                    logs.remove(&name);
                }
            }
            Fact::ReplicaPlaced { partition, directory, .. } => {
                let name = format!("{}-{}", partition.topic, partition.partition);
                self.change(host, |broker| _ = broker.placed.insert(name, directory.clone()));
            }
            _ => {}
        }
    }

    pub(crate) fn process_starts(&self, host: HostId) {
        self.change(host, |broker| broker.offline.clear());
    }

    pub fn repair(&self, host: HostId) {
        self.change(host, |broker| broker.is_repaired = true);
    }

    /// The hosts whose last process keeps a directory offline that is repaired.
    pub(crate) fn to_restart(&self) -> Vec<HostId> {
        let brokers = lock(&self.brokers);
        brokers.iter().filter(|(_, it)| it.is_repaired && !it.offline.is_empty()).map(|(host, _)| *host).collect()
    }

    /// The directory in which a broker last had the log of this name.
    pub fn directory_of(&self, host: HostId, log: &str) -> Option<String> {
        lock(&self.brokers).get(&host)?.placed.get(log).cloned()
    }

    fn change(&self, host: HostId, change: impl FnOnce(&mut Broker)) {
        if let Some(broker) = lock(&self.brokers).get_mut(&host) {
            change(broker);
        }
    }

    /// The files of a host. `read` gives those of one disk.
    pub fn files(&self, world: &World, host: HostId, read: impl Fn(&str) -> Files) -> Files {
        if self.are_traced {
            return traced::merge_directories(read(DEVICE));
        }
        let Some(broker) = lock(&self.brokers).get(&host).cloned() else { return read(DEVICE) };
        let mut files = View::new(world, host, &broker, broker.layout.all()).merge(read);
        let mark = |device: &String| world.files_where(host, device, |path| path == CLEAN_MARK).remove(CLEAN_MARK);
        if broker.layout.for_replicas.iter().any(|device| mark(device).as_ref() != files.get(CLEAN_MARK)) {
            files.remove(CLEAN_MARK);
        }
        files
    }

    pub fn damage(&self, world: &World, host: HostId) -> Vec<Damage> {
        if self.are_traced {
            let merge = |damage: Damage| Damage { path: traced::without_directory(&damage.path).to_owned(), ..damage };
            return world.damage(host, DEVICE).into_iter().map(merge).collect();
        }
        let Some(broker) = lock(&self.brokers).get(&host).cloned() else {
            let read = |damage: &Damage| read_damage(world, host, DEVICE, &damage.path, damage);
            return self.add_copies(host, world.damage(host, DEVICE), read);
        };
        let view = View::new(world, host, &broker, broker.layout.all());
        let mut all = Vec::new();
        for device in &view.devices {
            for mut damage in world.damage(host, device) {
                if let Some(path) = view.shown_as(device, &damage.path) {
                    damage.path = path;
                    all.push(damage);
                }
            }
        }
        self.add_copies(host, all, |damage| view.read(world, host, damage))
    }

    /// Adds the earlier damage whose bytes were copied to the damage that the world has `marked`.
    fn add_copies(
        &self,
        host: HostId,
        mut marked: Vec<Damage>,
        read: impl Fn(&Damage) -> Option<Found>,
    ) -> Vec<Damage> {
        let copies = lock(&self.moved_damage).entry(host).or_default().follow(&marked, read);
        marked.extend(copies);
        marked
    }

    /// A fault has changed bytes, which a move or a repair may copy before the next survey.
    pub(crate) fn note_damage(&self, world: &World, host: HostId) {
        self.damage(world, host);
    }

    /// Adds the files that a running process uses to its survey.
    pub fn survey(&self, world: &World, host: HostId, survey: &mut HostSnapshot) {
        survey.damaged.extend(self.damage(world, host).into_iter().map(|damage| damage.path));
        let Some(broker) = lock(&self.brokers).get(&host).cloned() else {
            for file in world.list_files(host, DEVICE) {
                survey.files.push(FileSnapshot::new(file.path, file.id, file.size));
            }
            survey.checkpoints = world.files_where(host, DEVICE, is_checkpoint);
            return;
        };
        let view = View::new(world, host, &broker, broker.layout.all().filter(|it| !broker.offline.contains(*it)));
        let mut files = SortedMap::new();
        for (index, device) in (0_u64..).zip(broker.layout.all()).filter(|(_, it)| view.devices.contains(it)) {
            for file in world.list_files(host, device) {
                if let Some(path) = view.shown_as(device, &file.path) {
                    files.entry(path.clone()).or_insert(FileSnapshot::new(path, file.id | index << 48, file.size));
                }
            }
        }
        survey.files.extend(files.into_values());
        survey.checkpoints = view.merge(|device| world.files_where(host, device, is_checkpoint));
        for device in broker.layout.for_replicas {
            let files = world.files_where(host, &device, DirectorySnapshot::needs);
            let is_damaged = !world.damage(host, &device).is_empty();
            survey.directories.push(DirectorySnapshot::new(device, &files, is_damaged));
        }
    }
}

impl View {
    fn new<'a>(world: &World, host: HostId, broker: &Broker, devices: impl Iterator<Item = &'a String>) -> Self {
        let devices: Vec<String> = devices.cloned().collect();
        let mut found = SortedSet::new();
        for device in &devices {
            for file in world.list_files(host, device) {
                if let Some((dir, _)) = file.path.split_once('/') {
                    found.insert((dir.to_owned(), device.clone()));
                }
            }
        }
        let names: SortedSet<&String> = found.iter().map(|(dir, _)| dir).collect();
        let mut logs = SortedMap::new();
        let mut moving = SortedSet::new();
        for (dir, device) in &found {
            moving.extend(original_of(dir).map(str::to_owned));
            // A future log is the replica from the moment at which its original is retired.
            let complete = dir.strip_suffix("-future").filter(|stem| names.contains(&format!("{stem}-delete")));
            let name = complete.and_then(|stem| stem.rsplit_once('.')).map_or(dir.as_str(), |(name, _)| name);
            if partition_of(name).is_some() && (!logs.contains_key(name) || broker.placed.get(name) == Some(device)) {
                logs.insert(name.to_owned(), Source { device: device.clone(), dir: dir.clone() });
            }
        }
        Self { devices, logs, moving }
    }

    /// `None` for a file of a log that the broker has in another directory.
    fn shown_as(&self, device: &str, path: &str) -> Option<String> {
        let Some((dir, file)) = path.split_once('/') else { return Some(path.to_owned()) };
        let name = original_of(dir).unwrap_or(dir);
        match self.logs.get(name) {
            Some(source) if source.device == device && source.dir == dir => Some(format!("{name}/{file}")),
            Some(_) if name == dir => None,
            _ => Some(path.to_owned()),
        }
    }

    /// `None` if no log has bytes at the place of this damage.
    fn read(&self, world: &World, host: HostId, damage: &Damage) -> Option<Found> {
        let (log, file) = damage.path.split_once('/')?;
        let Source { device, dir } = self.logs.get(log)?;
        read_damage(world, host, device, &format!("{dir}/{file}"), damage)
    }

    fn merge(&self, read: impl Fn(&str) -> Files) -> Files {
        let mut files = Files::new();
        let mut checkpoints: SortedMap<String, Vec<String>> = SortedMap::new();
        for device in &self.devices {
            for (path, content) in read(device) {
                if is_checkpoint(&path) {
                    let entries = checkpoints.entry(path).or_default();
                    for line in String::from_utf8(content.to_vec()).unwrap_or_default().lines().skip(2) {
                        let name = line.rsplit_once(' ').map_or(line, |(name, _)| name).replace(' ', "-");
                        if self.logs.get(&name).map_or(!self.moving.contains(&name), |source| source.device == *device)
                        {
                            entries.push(format!("{line}\n"));
                        }
                    }
                } else if let Some(path) = self.shown_as(device, &path) {
                    files.entry(path).or_insert(content);
                }
            }
        }
        files.extend(checkpoints.into_iter().map(|(path, entries)| (path, write_checkpoint(&entries))));
        files
    }
}

/// The bytes that the file `path` has at the positions of a damage; `None` if it has none there.
fn read_damage(world: &World, host: HostId, device: &str, path: &str, damage: &Damage) -> Option<Found> {
    let content = world.files_where(host, device, |it| it == path).remove(path)?;
    let from = usize::try_from(damage.from).ok()?;
    let to = usize::try_from(damage.to).ok()?.min(content.len());
    (from < to).then(|| Found { device: device.to_owned(), bytes: content.slice(from, to).to_vec() })
}

/// The name of the log whose future log this directory is.
fn original_of(dir: &str) -> Option<&str> {
    dir.strip_suffix("-future")?.rsplit_once('.').map(|(name, _)| name)
}
