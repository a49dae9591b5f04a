//! Gives checker names to the partition directories of a disk, which have the names that clients use.

use history::hosts::partition_of_file;
use protocol::topics::METADATA_TOPIC;
use protocol::{Chunks, TopicPartition, Uuid};

use crate::host_disk::HostDisk;
use crate::topics::Topics;

impl Topics {
    /// Returns a copy of the disk in which the directories of recreated topics have checker names, or `None` if there
    /// is no such directory. The file `partition.metadata` tells which topic a directory belongs to.
    pub fn rename_disk(&self, disk: &HostDisk) -> Option<HostDisk> {
        let mut renamed_dirs = Vec::new();
        for (path, content) in &disk.files {
            let Some(dir) = path.strip_suffix("/partition.metadata") else { continue };
            if dir.contains(METADATA_TOPIC) && read_topic_id(content).is_some_and(|id| id != Uuid::METADATA_TOPIC) {
                instrument::sometimes!("metadata_topic_id_corrupt");
            }
            // The metadata log is never recreated, so a different id in its file can only be corruption.
            if let (Some(partition), Some(id)) = (partition_of_file(path), read_topic_id(content))
                && partition.topic != METADATA_TOPIC
            {
                let checker_name = self.checker_name(&partition.topic, id);
                if checker_name != partition.topic {
                    let to = format!(
                        "{}{}",
                        dir.strip_suffix(&*directory_name(&partition)).unwrap_or(""),
                        directory_name(&TopicPartition::new(checker_name, partition.partition))
                    );
                    renamed_dirs.push((format!("{dir}/"), to + "/"));
                }
            }
        }
        if renamed_dirs.is_empty() {
            return None;
        }

        let rename_path = |path: &String| {
            let dir =
                renamed_dirs.iter().find_map(|(from, to)| Some(format!("{to}{}", path.strip_prefix(from.as_str())?)));
            dir.unwrap_or_else(|| path.clone())
        };
        let mut disk = disk.clone();
        disk.files = disk.files.iter().map(|(path, content)| (rename_path(path), content.clone())).collect();
        for damage in &mut disk.damage {
            damage.path = rename_path(&damage.path);
        }
        Some(disk)
    }
}

/// The directory name of a partition.
fn directory_name(partition: &TopicPartition) -> String {
    format!("{}-{}", partition.topic, partition.partition)
}

/// Parses the topic id in a `partition.metadata` file.
pub fn parse_topic_id(text: &str) -> Option<Uuid> {
    text.lines().find_map(|line| Uuid::parse(line.strip_prefix("topic_id: ")?))
}

fn read_topic_id(content: &Chunks) -> Option<Uuid> {
    parse_topic_id(str::from_utf8(&content.to_vec()).ok()?)
}
