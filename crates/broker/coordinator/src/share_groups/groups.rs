//! What a coordinator knows of its share groups beside the log.

use collections::{SortedMap, SortedSet};
use protocol::messages::ShareGroupMetadataValue;
use protocol::{Monotonic, Str};

use super::record::ShareRecord;
use super::request::{Config, Job};
use crate::consumer::topics::Topics;
use crate::core::Core;
use crate::record::MemberKey;

#[derive(Debug, Default)]
pub struct ShareGroups {
    pub config: Config,
    /// When the session of each member ends. An entry has an alarm, and stays until that finds the member gone.
    pub(super) sessions: SortedMap<MemberKey, Monotonic>,
    /// The groups whose subscriptions, topics and states have not changed since a heartbeat compared them.
    pub(super) reviewed: SortedSet<Str>,
    /// When the target assignment of a group was last computed.
    pub(super) assigned_at: SortedMap<Str, Monotonic>,
    pub(super) jobs: SortedMap<Str, OpenJob>,
    pub(super) topics: Topics,
}

/// A job that the host has not ended yet.
#[derive(Debug)]
pub struct OpenJob {
    pub job: Job,
    /// Whether the group is deleted after it.
    pub deletes_group: bool,
}

impl ShareGroups {
    /// Forgets everything but the configuration.
    pub fn clear(&mut self) {
        *self = Self { config: self.config.clone(), ..Self::default() };
    }

    /// The hash of the topics to which the group is subscribed.
    pub(super) fn hash(&mut self, core: &Core, group: &Str) -> i64 {
        self.topics.hash(&core.image, core.share.subscribed(group).iter())
    }

    pub(super) fn raise_epoch(&mut self, core: &mut Core, group: &Str) {
        let epoch = core.share.epoch(group) + 1;
        let value = ShareGroupMetadataValue { epoch, metadata_hash: self.hash(core, group), ..Default::default() };
        core.write_share(ShareRecord::Epoch(group.clone(), Some(value)));
    }

    /// Checks a coordinator that serves.
    pub fn check_invariants(&self, core: &Core) {
        for (key, _) in core.share.members.iter() {
            assert!(self.sessions.contains_key(key), "{key:?} has no session");
        }
    }
}
