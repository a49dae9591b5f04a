//! Renames partitions in what checkers get at the end of a run.
//!
//! Disks and read-back results use the names that clients use. [`Topics`] has a name of its own for each topic that
//! was created again.

use history::hosts::partition_of_file;
use protocol::topics::METADATA_TOPIC;
use protocol::{Chunks, TopicPartition, Uuid};

use crate::run_end::{HostDisk, RunEnd};
use crate::topics::Topics;

impl Topics {
    /// The disk with renamed partition directories; `partition.metadata` has the id of a directory's topic. `None` if
    /// no directory needs another name.
    pub fn rename_disk(&self, disk: &HostDisk) -> Option<HostDisk> {
        let mut dirs = Vec::new();
        for (path, content) in &disk.files {
            let Some(dir) = path.strip_suffix("/partition.metadata") else { continue };
            if dir.contains(METADATA_TOPIC) && id_in(content).is_some_and(|id| id != Uuid::METADATA_TOPIC) {
                instrument::sometimes!("metadata_topic_id_corrupt");
            }
            // The metadata log is never made again, so another id in its file is damage.
            if let (Some(partition), Some(id)) = (partition_of_file(path), id_in(content))
                && partition.topic != METADATA_TOPIC
            {
                let called = self.checker_name(&partition.topic, id);
                if called != partition.topic {
                    let to = format!(
                        "{}{}",
                        dir.strip_suffix(&*own(&partition)).unwrap_or(""),
                        own(&TopicPartition::new(called, partition.partition))
                    );
                    dirs.push((format!("{dir}/"), to + "/"));
                }
            }
        }
        if dirs.is_empty() {
            return None;
        }
        let moved = |path: &String| {
            let dir = dirs.iter().find_map(|(from, to)| Some(format!("{to}{}", path.strip_prefix(from.as_str())?)));
            dir.unwrap_or_else(|| path.clone())
        };
        let mut disk = disk.clone();
        disk.files = disk.files.iter().map(|(path, content)| (moved(path), content.clone())).collect();
        for damage in &mut disk.damage {
            damage.path = moved(&damage.path);
        }
        Some(disk)
    }

    /// Renames the partitions of everything that the runner knows only by the names that clients use.
    pub fn rename_end(&self, run: &mut RunEnd) {
        if !self.has_moved() {
            return;
        }
        let now =
            |partition: &TopicPartition| TopicPartition::new(self.present_name(&partition.topic), partition.partition);
        for topic in &mut run.setup.topics {
            topic.name = self.present_name(&topic.name).to_string();
        }
        for view in [&mut run.read_back.partitions, &mut run.read_back.committed] {
            *view = std::mem::take(view).into_iter().map(|(partition, read)| (now(&partition), read)).collect();
        }
        for stuck in &mut run.stuck {
            stuck.partition = stuck.partition.as_ref().map(now);
        }
        for disk in &mut run.disks {
            if let Some(named) = self.rename_disk(disk) {
                *disk = named;
            }
        }
    }
}

/// The directory name of a partition.
fn own(partition: &TopicPartition) -> String {
    format!("{}-{}", partition.topic, partition.partition)
}

/// The topic id in a `partition.metadata`.
fn id_in(content: &Chunks) -> Option<Uuid> {
    let text = String::from_utf8(content.to_vec()).ok()?;
    text.lines().find_map(|line| Uuid::parse(line.strip_prefix("topic_id: ")?))
}
