//! [`Session`]: the partitions of one fetch session, which of them are due, and the values that the client knows.

use std::sync::Arc;

use collections::{SortedMap, SortedSet};
use protocol::{BrokerEpoch, Monotonic, Offset};

use super::request::{Due, INITIAL_EPOCH, PartitionFetch, PartitionResponse, SessionRequest, next_epoch};

/// One session.
#[derive(Clone, Debug)]
pub(super) struct Session<K> {
    pub epoch: i32,
    pub uses_topic_ids: bool,
    pub is_follower: bool,
    pub created: Monotonic,
    pub last_used: Monotonic,
    /// The number of partitions when the session was last used. The sets of the shard are ordered by it.
    pub size: usize,
    pub broker_epoch: BrokerEpoch,
    /// The isolation level of the last Fetch.
    read_committed: bool,
    /// By rank, which is the order in the responses and the key for the work of every Fetch.
    entries: SortedMap<u64, Entry<K>>,
    /// By partition, for a Fetch that lists or forgets it. Invariant: the rank of every entry, and no other.
    ranks: SortedMap<K, u64>,
    /// Invariant: the keys of `entries`. A Fetch that waits shares them.
    pub present: Arc<SortedSet<u64>>,
    /// Invariant: the ranks of the entries that are not quiet.
    due: SortedSet<u64>,
    /// The ranks of the partitions that had data in the last response.
    served: Vec<u64>,
    next_rank: u64,
}

#[derive(Clone, Debug)]
struct Entry<K> {
    key: K,
    asked: PartitionFetch,
    /// The high watermark and log start that the client knows; [`Offset::NONE`] if none.
    reported: (Offset, Offset),
    watched: Option<Watched>,
}

/// The owner of the partition reports changes.
#[derive(Clone, Copy, Debug)]
struct Watched {
    /// The high watermark and log start when the owner began to watch.
    ends: (Offset, Offset),
    /// Whether a Fetch can skip the partition.
    may_rest: bool,
}

impl<K> Entry<K> {
    fn is_quiet(&self) -> bool {
        self.watched.is_some_and(|watched| watched.may_rest && watched.ends == self.reported)
    }

    fn due(&self, rank: u64) -> Due<K>
    where
        K: Clone,
    {
        Due { key: self.key.clone(), rank, asked: self.asked }
    }
}

impl<K: Clone + Ord> Session<K> {
    pub(super) fn new(now: Monotonic, request: SessionRequest<K>) -> Self {
        let mut session = Self {
            epoch: next_epoch(INITIAL_EPOCH),
            uses_topic_ids: request.uses_topic_ids,
            is_follower: request.is_follower,
            created: now,
            last_used: now,
            size: 0,
            broker_epoch: request.broker_epoch,
            read_committed: false,
            entries: SortedMap::new(),
            ranks: SortedMap::new(),
            present: Arc::default(),
            due: SortedSet::new(),
            served: Vec::new(),
            next_rank: 0,
        };
        session.update(request.listed, Vec::new());
        session
    }

    /// Applies the lists of a Fetch. Partitions that are listed, or had data in the last response, move to the end.
    pub(super) fn update(&mut self, listed: Vec<(K, PartitionFetch)>, forgotten: Vec<K>) {
        self.apply(listed, forgotten);

        // A client that cannot use a batch does not list its partition again. That partition must not stay in front,
        // where it would fill every response.
        let served = self.served.drain(..).filter_map(|rank| self.entries.get(&rank));
        let unlisted: Vec<_> = served.map(|entry| (entry.key.clone(), entry.asked)).collect();
        self.apply(unlisted, Vec::new());
    }

    fn apply(&mut self, listed: Vec<(K, PartitionFetch)>, forgotten: Vec<K>) {
        // This copies only if the Fetch before still waits.
        let present = Arc::make_mut(&mut self.present);
        for (key, asked) in listed {
            let rank = self.next_rank;
            self.next_rank += 1;
            let mut has_not_advanced = false;
            let mut reported = match self.ranks.get_mut(&key) {
                Some(known) => {
                    let before = std::mem::replace(known, rank);
                    self.due.remove(&before);
                    present.remove(&before);
                    let entry = self.entries.remove(&before).expect("a rank is an entry's");
                    has_not_advanced = asked.offset <= entry.asked.offset;
                    entry.reported
                }
                None => {
                    self.ranks.insert(key.clone(), rank);
                    (Offset::NONE, Offset::NONE)
                }
            };
            // A follower ignores the log start beside a diverging epoch, and in the response of a former epoch. If its
            // log ends there, it cannot join the ISR without it. Otherwise DeleteRecords waits for it until the next
            // record comes.
            let lacks_start = (Offset::ZERO..reported.1).contains(&asked.log_start_offset);
            if lacks_start && (asked.offset == reported.1 || has_not_advanced) {
                reported.1 = Offset::NONE;
            }
            self.due.insert(rank);
            present.insert(rank);
            self.entries.insert(rank, Entry { key, asked, reported, watched: None });
        }
        for key in forgotten {
            if let Some(rank) = self.ranks.remove(&key) {
                self.entries.remove(&rank);
                present.remove(&rank);
                self.due.remove(&rank);
            }
        }
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(super) fn has(&self, rank: u64) -> bool {
        self.entries.contains_key(&rank)
    }

    /// Calls `each` with the partitions that are due, or with `all`, in order.
    pub(super) fn visit(&self, all: bool, mut each: impl FnMut(Due<K>)) {
        if all {
            for (rank, entry) in self.entries.iter() {
                each(entry.due(*rank));
            }
        } else {
            for rank in self.due.iter() {
                each(self.entries[rank].due(*rank));
            }
        }
    }

    pub(super) fn watched(&mut self, rank: u64, ends: (Offset, Offset), may_rest: bool) {
        self.change(rank, |entry| entry.watched = Some(Watched { ends, may_rest }));
    }

    pub(super) fn mark(&mut self, rank: u64) {
        self.change(rank, |entry| entry.watched = None);
    }

    pub(super) fn set_isolation_level(&mut self, read_committed: bool) {
        if self.read_committed == read_committed {
            return;
        }

        self.read_committed = read_committed;
        for &rank in Arc::clone(&self.present).iter() {
            self.mark(rank);
        }
    }

    /// Whether the response must contain the partition. The client then knows these values.
    pub(super) fn tell(&mut self, rank: u64, reported: PartitionResponse) -> bool {
        if reported.has_data {
            self.served.push(rank);
        }

        let mut must = reported.is_error || reported.has_data;
        self.change(rank, |entry| {
            let ends = (reported.high_watermark, reported.log_start_offset);
            if reported.is_error {
                // The client must learn when the error has ended.
                entry.reported = (Offset::NONE, Offset::NONE);
            } else if entry.reported != ends {
                entry.reported = ends;
                must = true;
            }
        });
        must
    }

    fn change(&mut self, rank: u64, change: impl FnOnce(&mut Entry<K>)) {
        let Some(entry) = self.entries.get_mut(&rank) else { return };
        let was_quiet = entry.is_quiet();
        change(entry);
        match (was_quiet, entry.is_quiet()) {
            (false, true) => drop(self.due.remove(&rank)),
            (true, false) => drop(self.due.insert(rank)),
            _ => {}
        }
    }

    pub(super) fn check_invariants(&self) {
        assert_eq!(self.entries.len(), self.ranks.len(), "a rank without its entry");
        assert!(self.present.iter().eq(self.entries.keys()), "the shared ranks are not those of the entries");
        for (rank, entry) in &self.entries {
            assert!(self.ranks.get(&entry.key) == Some(rank), "an entry without its rank {rank}");
            assert_eq!(self.due.contains(rank), !entry.is_quiet(), "rank {rank}");
        }
        assert!(self.due.len() <= self.entries.len(), "something due that is not there");
    }
}
