//! The copies of replicas that a broker has found in its log directories at startup.

use collections::{SortedMap, SortedSet};
use log::copies::{CopyKind, ReplicaCopy, Undecided, Unseen, choose};
use metadata::directory::{LOST, MIGRATING, UNASSIGNED, is_missing, mark_missing};
use protocol::{TopicPartition, Uuid};

use super::directories::Directories;
use crate::quorum::METADATA_TOPIC;

/// The directory of a log or future log (KIP-113), as found at startup.
#[derive(Clone)]
pub struct Found {
    pub directory: usize,
    pub dir: String,
    pub topic_id: Option<Uuid>,
    /// Whether the log has records but no topic id.
    pub is_nameless: bool,
    pub kind: CopyKind,
}

impl Directories {
    /// Lists the copies of each partition that `wanted` accepts, except for the metadata log.
    pub(crate) fn found_copies(
        &self,
        wanted: &dyn Fn(&TopicPartition) -> bool,
    ) -> SortedMap<TopicPartition, Vec<Found>> {
        let retired: SortedSet<&String> = self.all.iter().flat_map(|it| &it.storage.startup.to_delete).collect();
        let mut all: SortedMap<TopicPartition, Vec<Found>> = SortedMap::new();
        for (directory, opened) in self.all.iter().enumerate() {
            for log in &opened.storage.startup.partitions {
                let found = Found {
                    directory,
                    dir: log.dir.clone(),
                    topic_id: log.topic_id,
                    is_nameless: log.is_nameless,
                    kind: CopyKind::Current,
                };
                all.entry(log.partition.clone()).or_default().push(found);
            }

            // A move renames the original log for deletion only after the future log is complete.
            for future in opened.storage.dir.futures() {
                let kind =
                    if retired.contains(&future.retired_original()) { CopyKind::Complete } else { CopyKind::Future };
                let found =
                    Found { directory, dir: future.dir.clone(), topic_id: future.topic_id, is_nameless: false, kind };
                all.entry(future.partition.clone()).or_default().push(found);
            }
        }

        all.retain(|name, _| name.topic != METADATA_TOPIC && wanted(name));
        all
    }

    /// The index of the log directory that has the id `assigned`, or whose id was marked as missing to give `assigned`.
    pub(crate) fn index_of_assigned(&self, assigned: Uuid) -> Option<usize> {
        self.all.iter().position(|it| assigned == it.id || assigned == mark_missing(it.id))
    }

    /// Whether a replica that is assigned to this directory may have a log in a directory that could not be opened.
    pub fn unseen(&self, assigned: Uuid) -> Unseen {
        if self.unopened == 0 {
            Unseen::Nothing
        } else if self.index_of_assigned(assigned).is_some() || [MIGRATING, UNASSIGNED, LOST].contains(&assigned) {
            Unseen::SomeDirectory
        } else {
            Unseen::AssignedDirectory
        }
    }

    /// Whether a copy may lack records that the replica's most recent log had.
    pub fn may_be_outdated(&self, copy: &Found, assigned: Uuid) -> bool {
        let directory = &self.all[copy.directory];
        // A directory with logs but without an id was copied or repaired by hand.
        let is_expected = directory.has_new_id()
            || [directory.id, LOST, UNASSIGNED, MIGRATING].into_iter().any(|id| mark_missing(id) == assigned);
        is_missing(assigned) && (copy.kind == CopyKind::Future || !is_expected)
    }

    /// The index of the copy that is the log of a replica, or `None` if the replica has no log. All `copies` have the
    /// replica's topic id.
    pub(crate) fn choose_among(&self, copies: &[Found], assigned: Uuid) -> Result<Option<usize>, Undecided> {
        let index = self.index_of_assigned(assigned);
        // When a replica goes offline, the metadata loses the directory of its future log.
        let is_assigned = |it: &Found| Some(it.directory) == index || assigned == LOST && it.kind == CopyKind::Future;
        let candidates: Vec<_> = copies.iter().map(|it| ReplicaCopy::new(it.kind, is_assigned(it))).collect();

        match choose(&candidates, self.unseen(assigned)) {
            // No outdated copy can lead before it has caught up, so any of them will do. The others become strays.
            Err(Undecided::Several) if copies.iter().all(|copy| self.may_be_outdated(copy, assigned)) => {
                Ok(copies.iter().position(|copy| copy.kind != CopyKind::Future))
            }
            chosen => chosen,
        }
    }
}
