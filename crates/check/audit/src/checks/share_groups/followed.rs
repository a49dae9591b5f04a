//! All share-partitions that the rules follow.

use collections::SortedMap;
use protocol::Str;

use crate::checks::share_groups::losses::StateRecords;
use crate::checks::share_groups::state::{Key, SharePartition};
use crate::checks::share_groups::subject::{Step, Subject};

#[derive(Default)]
pub struct Shares(pub(super) SortedMap<Key, Followed>);

/// All that is known of one share-partition. A rule changes `share` while its [`Subject`] reads `records`.
#[derive(Default)]
pub struct Followed {
    pub share: SharePartition,
    pub records: StateRecords,
}

impl Shares {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn of<'a>(&'a mut self, step: Step<'a>, key: &Key) -> (Subject<'a>, &'a mut SharePartition) {
        let Followed { share, records } = self.0.entry(key.clone()).or_default();
        (Subject::new(step, key, records), share)
    }

    /// The share-partitions of a group.
    pub(super) fn of_group(&mut self, group: &Str) -> impl Iterator<Item = (&Key, &mut Followed)> {
        self.0.iter_mut().filter(move |(key, _)| key.group == *group)
    }
}
