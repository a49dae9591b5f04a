//! The fault `bad_start`, and the operator who gives up the logs of a lost disk.

use cluster_checks::DiskChange;
use cluster_checks::disk::reader::checkpointed;
use collections::SortedSet;
use history::Keep;
use history::hosts::{node_id, partition_of_file};
use protocol::{Offset, TopicPartition};
use runtime::Observation;
use scenario::node::layout;
use scenario::{FaultLine, InterruptedBy, Mistake};
use scenario_runner::{SkipReason, faults};
use world::{AnyFault, DiskFault, DiskImage, Drive, HostId, Lose, ProcessFault, Refinement, Stop, Which};

use crate::timeline::driver::Driver;
use crate::timeline::state::{BadStart, Job, JobKind, PendingInterruption};

const META_PROPERTIES: &str = "meta.properties";
const HIGH_WATERMARKS: &str = "replication-offset-checkpoint";

impl Driver<'_> {
    /// A second mistake would save the disks of the first, and put them back after that one has ended.
    pub(super) fn admit_bad_start(&self, hosts: &[String]) -> Result<(), SkipReason> {
        match self.processes.bad_starts.iter().find(|bad| hosts.contains(&bad.host)) {
            Some(bad) => Err(SkipReason { reason: "concurrent", why: format!("{} has a bad start already", bad.host) }),
            None => Ok(()),
        }
    }

    /// Kills the hosts and makes the mistake. Returns the faults that the world adds to it.
    pub(super) fn make_mistake(
        &mut self,
        index: usize,
        line: &FaultLine,
        mistake: Mistake,
        hosts: &[String],
    ) -> Vec<AnyFault> {
        let mut faults = Vec::new();
        for host in hosts {
            let Some(id) = self.cluster.id(host) else { continue };
            let what = format!("{} {host}: {}", line.action.word(), mistake.word());
            self.world.observe(None, Observation::FaultBegan { label: line.label.clone(), what });
            self.world.stop(id, Stop::Kill);

            let dir = line.details.dir.as_ref().map(|dir| dir.value.as_str());
            let mut saved = Vec::new();
            for device in layout(self.scenario, host).all().filter(|device| dir.is_none_or(|dir| dir == *device)) {
                let image = self.world.copy_disk(id, device);
                match mistake {
                    Mistake::Unmounted | Mistake::Dropped => self.world.restore_disk(id, device, DiskImage::default()),
                    Mistake::Removed => self.world.restore_disk(id, device, without_listed_logs(image.clone())),
                    Mistake::Emptied => {
                        let mut emptied = image.clone();
                        emptied.retain(&|path| path == META_PROPERTIES);
                        self.world.restore_disk(id, device, emptied);
                    }
                    Mistake::OtherNode => self.world.restore_disk(id, device, with_other(image.clone(), "node.id=")),
                    Mistake::OtherCluster => {
                        self.world.restore_disk(id, device, with_other(image.clone(), "cluster.id="))
                    }
                    Mistake::ReadOnly => {
                        let disk = Drive { host: id, device: Some(device.clone()) };
                        faults.push(DiskFault::WriteError { disk, which: Which::Share(1_000_000) }.into());
                    }
                    Mistake::OldCopy => {}
                }
                saved.push((device.clone(), image));
            }

            if mistake == Mistake::Dropped {
                self.cluster.drop_directory(self.scenario, host, dir);
            }
            if mistake.is_refused() {
                self.with_watch(|watch| watch.processes.misconfigured.insert(node_id(host)));
            }
            let interruption = match line.details.interrupt {
                Some(interruption) => PendingInterruption::Due(self.world.now() + interruption.after, interruption.by),
                None => PendingInterruption::None,
            };
            let had_directory_ids = self.with_watch(|watch| watch.has_directory_ids(node_id(host)));
            let bad = BadStart { index, host: host.clone(), mistake, saved, interruption, had_directory_ids };
            self.announce_disk_change(&bad, matches!(mistake, Mistake::Unmounted | Mistake::Emptied));
            self.processes.bad_starts.push(bad);
        }
        faults
    }

    /// Starts the hosts of a fault that has just begun, unless another one keeps them down.
    pub(super) fn start_with_mistake(&mut self, index: usize) {
        let of_fault = self.processes.bad_starts.iter().filter(|bad| bad.index == index);
        let hosts: Vec<String> = of_fault.map(|bad| bad.host.clone()).collect();
        self.timeline.faults[index].span.hits += hosts.len() as u64;
        faults::start_again(self, &hosts);
    }

    /// Ends the first processes of bad starts whose time has come, and starts their hosts again with the same mistake.
    pub(super) fn interrupt_bad_starts(&mut self) {
        for position in 0..self.processes.bad_starts.len() {
            let BadStart { index, host, interruption, .. } = &self.processes.bad_starts[position];
            let index = *index;
            let host = host.clone();
            let id = self.cluster.id(&host).expect("a host of the cluster");
            match *interruption {
                PendingInterruption::None => continue,
                PendingInterruption::Due(at, _) if self.world.now() < at => continue,
                // The start was refused, or another fault keeps the host down.
                PendingInterruption::Due(..) if !self.cluster.is_up(&host) => {}
                PendingInterruption::Due(_, InterruptedBy::Stop) => {
                    self.cluster.ask_to_stop(&host);
                    self.processes.bad_starts[position].interruption = PendingInterruption::Stopping;
                    continue;
                }
                PendingInterruption::Stopping if !self.cluster.has_stopped(&host) => continue,
                PendingInterruption::Stopping => self.world.stop(id, Stop::Exit),
                PendingInterruption::Due(_, InterruptedBy::PowerOff) => {
                    let label = self.timeline.faults[index].span.label.clone();
                    let fault = ProcessFault::PowerOff { hosts: vec![id], lose: Lose::Unsynced, torn_write: None };
                    self.applied[index].ids.push(self.world.begin_fault(label, fault.into(), Refinement::default()));
                }
                PendingInterruption::Due(..) => self.world.stop(id, Stop::Kill),
            }

            self.processes.bad_starts[position].interruption = PendingInterruption::None;
            faults::start_again(self, &[host]);
        }
    }

    /// Kills the hosts of a fault that ends, and gives them their saved disks. The scenario runner starts them again.
    pub(super) fn undo_mistake(&mut self, index: usize) {
        let ended: Vec<BadStart> = self.processes.bad_starts.extract_if(.., |bad| bad.index == index).collect();
        for bad in ended {
            let BadStart { host, mistake, saved, .. } = &bad;
            let id = self.cluster.id(host).expect("a host of the cluster");
            let label = self.timeline.faults[index].span.label.clone();
            self.world.observe(None, Observation::FaultEnded { label });
            self.world.stop(id, Stop::Kill);

            for (device, image) in saved {
                if deletes_logs(*mistake) {
                    self.put_back_logs(host, id, device, image);
                } else if mistake.changes_data() {
                    self.world.restore_disk(id, device, image.clone());
                } else if mistake.is_refused()
                    && let Some(properties) = image.files.get(META_PROPERTIES)
                {
                    // Whatever a process has done to the other files stays, for the checks to see.
                    let mut present = self.world.copy_disk(id, device);
                    present.files.insert(META_PROPERTIES.to_owned(), properties.clone());
                    self.world.restore_disk(id, device, present);
                }
            }

            if let [(device, _)] = &saved[..]
                && mistake.changes_data()
                && !deletes_logs(*mistake)
            {
                self.remove_ambiguous_duplicates(&bad, device);
            }
            self.cluster.drop_directory(self.scenario, host, None);
            self.with_watch(|watch| watch.processes.misconfigured.remove(&node_id(host)));
            self.announce_disk_change(&bad, false);
            self.timeline.faults[index].down.push(bad.host);
        }
    }

    /// Puts back the deleted logs that the broker has not created again. Overwriting a new log would be the mistake
    /// `old_copy`, which no broker can detect.
    fn put_back_logs(&self, host: &str, id: HostId, device: &str, saved: &DiskImage) {
        let mut present = SortedSet::new();
        for any in layout(self.scenario, host).all() {
            present.extend(self.world.list_files(id, any).iter().filter_map(|file| partition_of_file(&file.path)));
        }

        let mut image = saved.clone();
        image.retain(&|path| partition_of_file(path).is_some_and(|partition| !present.contains(&partition)));
        image.merge(self.world.copy_disk(id, device));
        self.world.restore_disk(id, device, image);
    }

    /// Deletes from a returning disk the logs that the broker is copying to another one, as Kafka's operator must.
    /// Until such a replica is in sync, the metadata may name either log, and the checks could not tell which serves.
    /// Before `metadata.version` 3.7-IV2 the metadata name neither, and the broker keeps the replica offline. An
    /// upgrade during the fault does not change that until the broker has reported where its logs are.
    fn remove_ambiguous_duplicates(&self, BadStart { host, had_directory_ids, .. }: &BadStart, device: &str) {
        let id = self.cluster.id(host).expect("a host of the cluster");
        let mut duplicates = SortedSet::new();
        for other in layout(self.scenario, host).all().filter(|other| *other != device) {
            duplicates.extend(self.world.list_files(id, other).iter().filter_map(|file| partition_of_file(&file.path)));
        }
        self.with_watch(|watch| {
            let node = node_id(host);
            if *had_directory_ids && watch.has_directory_ids(node) {
                let partitions = &watch.cluster.partitions;
                duplicates.retain(|partition| partitions.get(partition).is_some_and(|it| !it.isr.contains(&node)));
            }
        });

        let mut image = self.world.copy_disk(id, device);
        image.files.retain(|path, _| partition_of_file(path).is_none_or(|partition| !duplicates.contains(&partition)));
        self.world.restore_disk(id, device, image);
    }

    fn announce_disk_change(&self, BadStart { host, mistake, saved, .. }: &BadStart, is_emptied: bool) {
        if mistake.changes_data() {
            let for_metadata = layout(self.scenario, host).for_metadata;
            let is_unchanged = !mistake.changes_metadata_log() || deletes_logs(*mistake) && !is_emptied;
            let keeps_metadata_log = is_unchanged || saved.iter().all(|(device, _)| *device != for_metadata);
            let change = match mistake {
                Mistake::OldCopy => DiskChange::SameId,
                _ if is_emptied || deletes_logs(*mistake) => DiskChange::Emptied,
                _ => DiskChange::OtherId,
            };
            self.with_watch(|watch| watch.before_disk_change(node_id(host), change, keeps_metadata_log));
            self.world.observe(self.cluster.id(host), Observation::DiskReplaced);
        }
    }

    /// If losses are allowed, requests an unclean election for each partition whose last copy will not return.
    pub(super) fn accept_losses(&mut self) {
        if self.scenario.expect.keep != Keep::Nothing || !self.processes.bad_starts.is_empty() {
            return;
        }
        for partition in self.with_watch(|watch| watch.missing.lost_partitions(&watch.cluster, &watch.budget)) {
            if !self.busy_topics().contains(&*partition.topic) {
                let order = JobKind::AcceptLoss(partition.partition);
                self.topics.jobs.push(Job { index: None, topic: partition.topic.to_string(), order, begun: None });
            }
            self.topics_go_on();
        }
    }
}

/// Whether the mistake deletes logs from a disk that stays in its place.
const fn deletes_logs(mistake: Mistake) -> bool {
    matches!(mistake, Mistake::Removed | Mistake::Emptied)
}

/// The same disk without the logs for which its checkpoint has a high watermark. A broker cannot miss any other log.
fn without_listed_logs(mut image: DiskImage) -> DiskImage {
    let high_watermarks = checkpointed(&image.files, HIGH_WATERMARKS);
    let is_listed = |partition: TopicPartition| high_watermarks.get(&partition).is_some_and(|it| *it > Offset::ZERO);
    image.retain(&|path| !partition_of_file(path).is_some_and(is_listed));
    image
}

/// The same disk with another value of this key in its `meta.properties`.
fn with_other(mut image: DiskImage, key: &str) -> DiskImage {
    if let Some(file) = image.files.get_mut(META_PROPERTIES) {
        *file = String::from_utf8_lossy(&file.to_vec()).replace(key, &format!("{key}9")).into_bytes().into();
    }
    image
}
