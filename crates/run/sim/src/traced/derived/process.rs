//! The logs of one process, found by the paths of their files.

use std::collections::BTreeMap;

use collections::SortedMap;
use history::hosts::partition_of;
use protocol::topics::METADATA_TOPIC;
use protocol::{Chunks, NodeId, Offset, TopicPartition};
use runtime::Observation;
use traced_nodes::FileChange;

use super::folder::{Change, Effect, Folder};
use super::known::Known;
use super::replica::{FoundLog, Replica};
use super::voter::Voter;

const CLEAN_MARK: &str = ".kafka_cleanshutdown";
const LOG_STARTS: &str = "log-start-offset-checkpoint";

pub(super) struct Process {
    pub node: NodeId,
    pub replicas: SortedMap<TopicPartition, Replica>,
    pub voter: Voter,
    /// By path: the copies that a broker makes to move a replica to another of its directories.
    copies: SortedMap<String, Folder>,
}

/// The partition of which this folder is such a copy.
fn original_of(path: &str) -> Option<TopicPartition> {
    partition_of(path.strip_suffix("-future")?.rsplit_once('.')?.0)
}

fn is_of_metadata(path: &str) -> bool {
    partition_of(path).is_some_and(|partition| partition.topic == METADATA_TOPIC)
}

impl Process {
    /// A process that starts on a disk with these files.
    pub fn start(node: NodeId, files: &BTreeMap<String, Chunks>) -> Self {
        let mut process = Self { node, replicas: SortedMap::new(), voter: Voter::new(node), copies: SortedMap::new() };
        for (path, content) in files {
            if let Some((folder, name)) = path.rsplit_once('/')
                && let Some(folder) = process.find_folder(folder, true)
            {
                folder.add(name, content.clone());
            }
        }

        let mut starts = SortedMap::new();
        for replica in process.replicas.values_mut() {
            let path = replica.path.as_deref().unwrap_or_default();
            let directory = &path[..path.rfind('/').map_or(0, |slash| slash + 1)];
            let starts = (starts.entry(directory.to_owned()))
                .or_insert_with(|| cluster_checks::checkpointed(files, &format!("{directory}{LOG_STARTS}")));
            replica.end = replica.files.end().unwrap_or(Offset::ZERO);
            replica.found = Some(FoundLog {
                start: replica.files.start().max(starts.get(&replica.partition).copied()).unwrap_or(Offset::ZERO),
                end: if replica.files.is_intact() { replica.files.end() } else { None },
                is_clean: files.contains_key(&format!("{directory}{CLEAN_MARK}")),
            });
        }
        process
    }

    fn find_folder(&mut self, path: &str, may_create: bool) -> Option<&mut Folder> {
        if is_of_metadata(path) {
            return Some(&mut self.voter.files);
        }
        if original_of(path).is_some() && may_create {
            return Some(self.copies.entry(path.to_owned()).or_default());
        }
        let Some(partition) = partition_of(path) else { return self.copies.get_mut(path) };
        if may_create && !self.replicas.contains_key(&partition) {
            self.replicas.insert(partition.clone(), Replica::new(self.node, partition, path));
        }
        self.replica_at(path).map(|replica| &mut replica.files)
    }

    fn replica_at(&mut self, path: &str) -> Option<&mut Replica> {
        self.replicas.get_mut(&partition_of(path)?).filter(|replica| replica.path.as_deref() == Some(path))
    }

    pub fn apply(&mut self, change: &FileChange, known: &mut Known) -> Option<()> {
        let (path, change) = match change {
            FileChange::Created(path) => (path, Change::Created),
            FileChange::Removed(path) => (path, Change::Removed),
            FileChange::Renamed { from, to } if self.copies.contains_key(from) || self.replica_at(from).is_some() => {
                return self.rename_folder(from, to, known);
            }
            FileChange::Renamed { from, to } => (from, Change::Renamed { to: to.rsplit('/').next()? }),
            FileChange::Writing { path, at, bytes } => (path, Change::Writing { at: *at, bytes: bytes.clone() }),
            FileChange::Written { path, end } => (path, Change::Written { end: *end }),
            FileChange::Resized { path, length } => (path, Change::Resized { length: *length }),
            FileChange::Synced { path, length } => (path, Change::Synced { length: *length }),
            FileChange::DirectorySynced(path) if is_of_metadata(path) => return self.voter.report_state(known),
            FileChange::DirectorySynced(_) => return None,
        };

        let (folder, name) = path.rsplit_once('/')?;
        let effect = self.find_folder(folder, matches!(change, Change::Created))?.apply(name, change)?;
        if is_of_metadata(folder) {
            self.voter.apply(effect, known)
        } else {
            self.replica_at(folder)?.apply(effect, known)
        }
    }

    /// A broker renames the folder of a log to delete it, and that of a copy to make it the log.
    fn rename_folder(&mut self, from: &str, to: &str, known: &mut Known) -> Option<()> {
        let partition = partition_of(from).or_else(|| original_of(from))?;
        match self.copies.remove(from) {
            Some(copy) if partition_of(to).is_some() => {
                let new_replica = || Replica::new(self.node, partition.clone(), to);
                let replica = self.replicas.entry(partition.clone()).or_insert_with(new_replica);
                replica.path = Some(to.to_owned());
                replica.files = copy;
                replica.apply(Effect::Rearranged, known);
            }
            Some(_) => {}
            None => self.replica_at(from)?.path = None,
        }

        let replica = self.replicas.get(&partition).filter(|replica| replica.path.is_none())?;
        let is_successor = |(path, copy): (&String, &Folder)| {
            original_of(path).as_ref() == Some(&partition) && copy.end() == replica.files.end()
        };
        if !self.copies.iter().any(is_successor) {
            self.replicas.remove(&partition);
            known.report(self.node, Observation::LogRemoved { partition });
        }
        Some(())
    }
}
