//! [`Session`] is one cached fetch session: its partitions, which of them the next Fetch must read, and the offsets
//! that the client has been sent.

use std::sync::Arc;

use collections::{SortedMap, SortedSet};
use protocol::{BrokerEpoch, Monotonic, Offset};

use super::request::{INITIAL_EPOCH, PartitionFetch, PartitionResponse, PartitionToRead, SessionRequest, next_epoch};

/// One cached fetch session.
#[derive(Clone, Debug)]
pub(super) struct Session<K> {
    pub epoch: i32,
    pub uses_topic_ids: bool,
    pub is_follower: bool,
    pub created: Monotonic,
    pub last_used: Monotonic,
    /// The number of partitions when the session was last used. The shard's eviction order depends on it.
    pub size: usize,
    pub broker_epoch: BrokerEpoch,
    /// The isolation level of the last Fetch.
    read_committed: bool,
    /// The cached partitions by rank, which is their order in responses.
    entries: SortedMap<u64, Entry<K>>,
    /// The rank of each partition, for requests that list or forget it. Invariant: matches `entries` exactly.
    ranks: SortedMap<K, u64>,
    /// Invariant: the keys of `entries`. A delayed Fetch holds a reference to this set.
    pub shared_ranks: Arc<SortedSet<u64>>,
    /// The ranks of the partitions that the next Fetch must read. Invariant: the entries that are not quiet.
    due: SortedSet<u64>,
    /// The ranks of the partitions that had data in the last response.
    ranks_with_data: Vec<u64>,
    next_rank: u64,
}

/// One cached partition.
#[derive(Clone, Debug)]
struct Entry<K> {
    key: K,
    /// The fields that the client last sent for the partition.
    asked: PartitionFetch,
    /// The offsets that the client was last sent.
    reported: ReportedOffsets,
    watched: Option<Watched>,
}

/// The partition's replica is watching it, and will report the next change.
#[derive(Clone, Copy, Debug)]
struct Watched {
    /// The offsets at the time when the replica started watching.
    offsets: ReportedOffsets,
    /// Whether a Fetch can skip the partition.
    may_skip: bool,
}

/// The offsets that a fetch response reports for a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct ReportedOffsets {
    pub high_watermark: Offset,
    pub log_start_offset: Offset,
}

impl ReportedOffsets {
    /// The client knows neither offset, so the next response must include the partition.
    const UNKNOWN: Self = Self { high_watermark: Offset::NONE, log_start_offset: Offset::NONE };
}

impl<K> Entry<K> {
    /// Whether a Fetch can skip the partition, because the client is up to date and any change will be reported.
    fn is_quiet(&self) -> bool {
        self.watched.is_some_and(|watched| watched.may_skip && watched.offsets == self.reported)
    }

    fn due(&self, rank: u64) -> PartitionToRead<K>
    where
        K: Clone,
    {
        PartitionToRead { key: self.key.clone(), rank, asked: self.asked }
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
            shared_ranks: Arc::default(),
            due: SortedSet::new(),
            ranks_with_data: Vec::new(),
            next_rank: 0,
        };
        session.update(request.listed, Vec::new());
        session
    }

    /// Applies the partition lists of a Fetch. Partitions that are listed, or that had data in the last response, move
    /// to the end of the response order.
    pub(super) fn update(&mut self, listed: Vec<(K, PartitionFetch)>, forgotten: Vec<K>) {
        self.apply_partition_lists(listed, forgotten);

        // A client that cannot use a batch keeps its fetch offset, so it does not list the partition again. If the
        // partition stayed at the front, the same batch would fill every response.
        let with_data = self.ranks_with_data.drain(..).filter_map(|rank| self.entries.get(&rank));
        let unlisted: Vec<_> = with_data.map(|entry| (entry.key.clone(), entry.asked)).collect();
        self.apply_partition_lists(unlisted, Vec::new());
    }

    fn apply_partition_lists(&mut self, listed: Vec<(K, PartitionFetch)>, forgotten: Vec<K>) {
        // This copies the set only if the previous Fetch is still delayed and holds a reference to it.
        let shared_ranks = Arc::make_mut(&mut self.shared_ranks);
        for (key, asked) in listed {
            let rank = self.next_rank;
            self.next_rank += 1;

            // Remove the partition's old entry, but remember which offsets the client has been sent.
            let mut has_not_advanced = false;
            let mut reported = match self.ranks.get_mut(&key) {
                Some(known) => {
                    let before = std::mem::replace(known, rank);
                    self.due.remove(&before);
                    shared_ranks.remove(&before);
                    let entry = self.entries.remove(&before).expect("a rank is an entry's");
                    has_not_advanced = asked.offset <= entry.asked.offset;
                    entry.reported
                }
                None => {
                    self.ranks.insert(key.clone(), rank);
                    ReportedOffsets::UNKNOWN
                }
            };

            // Send the log start offset again if the follower has not applied it. A follower ignores it in a response
            // with a diverging epoch, and in a response from a previous leader epoch. If the follower's log ends at
            // that offset, it cannot join the ISR without it. Otherwise DeleteRecords would wait for the follower until
            // the next record is produced.
            let lacks_start = (Offset::ZERO..reported.log_start_offset).contains(&asked.log_start_offset);
            if lacks_start && (asked.offset == reported.log_start_offset || has_not_advanced) {
                reported.log_start_offset = Offset::NONE;
            }

            self.due.insert(rank);
            shared_ranks.insert(rank);
            self.entries.insert(rank, Entry { key, asked, reported, watched: None });
        }

        for key in forgotten {
            if let Some(rank) = self.ranks.remove(&key) {
                self.entries.remove(&rank);
                shared_ranks.remove(&rank);
                self.due.remove(&rank);
            }
        }
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(super) fn has_rank(&self, rank: u64) -> bool {
        self.entries.contains_key(&rank)
    }

    /// Calls `each` in response order for the partitions that are due, or for all partitions if `all` is set.
    pub(super) fn visit(&self, all: bool, mut each: impl FnMut(PartitionToRead<K>)) {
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

    pub(super) fn set_watched(&mut self, rank: u64, offsets: ReportedOffsets, may_skip: bool) {
        self.update_entry(rank, |entry| entry.watched = Some(Watched { offsets, may_skip }));
    }

    pub(super) fn mark_changed(&mut self, rank: u64) {
        self.update_entry(rank, |entry| entry.watched = None);
    }

    pub(super) fn set_isolation_level(&mut self, read_committed: bool) {
        if self.read_committed == read_committed {
            return;
        }

        self.read_committed = read_committed;
        for &rank in Arc::clone(&self.shared_ranks).iter() {
            self.mark_changed(rank);
        }
    }

    /// Returns whether the response must include the partition, and records the offsets that the client will then know.
    pub(super) fn record_response(&mut self, rank: u64, response: PartitionResponse) -> bool {
        if response.has_data {
            self.ranks_with_data.push(rank);
        }

        let mut must_include = response.is_error || response.has_data;
        self.update_entry(rank, |entry| {
            let PartitionResponse { high_watermark, log_start_offset, .. } = response;
            let offsets = ReportedOffsets { high_watermark, log_start_offset };
            if response.is_error || response.is_diverging {
                // The fetcher does not learn the offsets from this response, so the next one must include them.
                entry.reported = ReportedOffsets::UNKNOWN;
            } else if entry.reported != offsets {
                entry.reported = offsets;
                must_include = true;
            }
        });
        must_include
    }

    /// Applies `change` to an entry, and keeps the set of due partitions up to date.
    fn update_entry(&mut self, rank: u64, change: impl FnOnce(&mut Entry<K>)) {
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
        assert!(self.shared_ranks.iter().eq(self.entries.keys()), "the shared ranks are not those of the entries");
        for (rank, entry) in &self.entries {
            assert!(self.ranks.get(&entry.key) == Some(rank), "an entry without its rank {rank}");
            assert_eq!(self.due.contains(rank), !entry.is_quiet(), "rank {rank}");
        }
        assert!(self.due.len() <= self.entries.len(), "something due that is not there");
    }
}
