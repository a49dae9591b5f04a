//! The voter set of the metadata quorum, and the addresses of the voters.
//!
//! At `kraft.version` 0 the voters are static: every node has them in `controller.quorum.voters`. At `kraft.version` 1
//! they are dynamic (KIP-853). The latest VotersRecord takes effect as soon as it is in the log, committed or not, and
//! every snapshot starts with the voter set. `kafka-storage format` writes the initial voter set into an otherwise
//! empty snapshot, `00000000000000000000-0000000000.checkpoint`.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use collections::{SortedMap, StableSort};
use config::{Config, InitialControllers, Voter};
use instrument::inject;
use protocol::batch::{Batch, BatchError, Batches, ControlRecord};
use protocol::messages::voters_record::{self, Endpoint, KRaftVersionFeature};
use protocol::messages::{KRaftVersionRecord, VotersRecord};
use protocol::{Chunks, NodeId, Offset, Str, Uuid};
use raft::VoterKey;
use runtime::{Address, lock};

/// A voter set, and where it comes from.
#[derive(Clone, PartialEq, Debug)]
pub enum Voters {
    /// Static voters, from `controller.quorum.voters`.
    Static(Vec<Voter>),
    /// Dynamic voters, from the metadata log.
    Dynamic(VotersRecord),
}

impl Voters {
    /// The level of the feature `kraft.version`.
    pub(crate) const fn kraft_version(&self) -> i16 {
        match self {
            Self::Static(_) => 0,
            Self::Dynamic(_) => 1,
        }
    }

    /// The node id and directory id of each voter, sorted by node id. The state machine identifies voters by these.
    pub fn keys(&self) -> Vec<VoterKey> {
        let mut keys: Vec<_> = match self {
            Self::Static(voters) => voters.iter().map(|voter| VoterKey::of(voter.id)).collect(),
            Self::Dynamic(record) => record.voters.iter().map(key_of).collect(),
        };
        keys.stable_sort();
        keys.dedup_by_key(|key| key.id);
        keys
    }

    /// The directory id of each voter.
    pub fn directories(&self) -> BTreeMap<NodeId, Uuid> {
        self.keys().iter().map(|key| (key.id, key.directory)).collect()
    }

    /// The address of a voter's endpoint with the name `listener`, or else of its first endpoint.
    fn address(&self, node: NodeId, listener: &str) -> Option<Address> {
        match self {
            Self::Static(voters) => voters.iter().find(|it| it.id == node).map(|it| it.address.clone()),
            Self::Dynamic(record) => {
                let endpoints = &record.voters.iter().find(|it| it.voter_id == node.0)?.endpoints;
                let endpoint = endpoints.iter().find(|it| *it.name == *listener).or(endpoints.first())?;
                Some(Address::new(&*endpoint.host, endpoint.port))
            }
        }
    }

    /// The control records that store this voter set in the log or in a snapshot. Static voters have none.
    pub(crate) fn control_records(&self) -> Vec<ControlRecord> {
        match self {
            Self::Static(_) => Vec::new(),
            Self::Dynamic(record) => {
                let version = KRaftVersionRecord { version: 0, kraft_version: 1, ..Default::default() };
                vec![ControlRecord::KraftVersion(version), ControlRecord::KraftVoters(record.clone())]
            }
        }
    }

    /// Converts static voters to a VotersRecord. Fails with the id of a voter whose directory id is not in
    /// `directories`.
    ///
    /// # Panics
    /// If the voters are already dynamic.
    pub(crate) fn to_record(
        &self,
        directories: &BTreeMap<NodeId, Uuid>,
        listener: &str,
    ) -> Result<VotersRecord, NodeId> {
        let Self::Static(voters) = self else { panic!("the log names them already") };
        let to_entry = |voter: &Voter| {
            let directory = directories.get(&voter.id).copied().filter(|directory| !directory.is_zero());
            Ok(entry(
                VoterKey { id: voter.id, directory: directory.ok_or(voter.id)? },
                vec![endpoint(listener, &voter.address)],
            ))
        };
        let voters = voters.iter().map(to_entry).collect::<Result<_, NodeId>>()?;
        Ok(VotersRecord { version: 0, voters, ..Default::default() })
    }
}

/// One voter in a VotersRecord: its node id, directory id, endpoints and supported `kraft.version` range.
pub type Entry = voters_record::Voter;

/// Creates the entry of a voter that supports the same `kraft.version` range as this node.
pub fn entry(key: VoterKey, endpoints: Vec<Endpoint>) -> Entry {
    Entry {
        voter_id: key.id.0,
        voter_directory_id: key.directory,
        endpoints,
        kraft_version_feature: KRaftVersionFeature { max_supported_version: 1, ..Default::default() },
        ..Default::default()
    }
}

pub const fn key_of(entry: &Entry) -> VoterKey {
    VoterKey { id: NodeId(entry.voter_id), directory: entry.voter_directory_id }
}

/// This node's entry according to its configuration.
fn configured_entry(config: &Config, directory: Uuid) -> Entry {
    let endpoints = config.controller_endpoints().iter().map(|it| endpoint(&it.name, &it.address)).collect();
    entry(VoterKey { id: config.node_id, directory }, endpoints)
}

/// The initial voter set from `wavetank.initial.controllers`, if that property gives one. `directory` is the id of this
/// node's metadata directory.
pub fn initial(config: &Config, directory: Uuid) -> Option<VotersRecord> {
    let mut voters = Vec::new();
    match config.initial_controllers()? {
        InitialControllers::Standalone => voters.push(configured_entry(config, directory)),
        InitialControllers::Listed(listed) => {
            for (voter, directory) in listed {
                let endpoints = vec![endpoint(&config.controller_listener_name, &voter.address)];
                voters.push(entry(VoterKey { id: voter.id, directory }, endpoints));
            }
        }
        _ => return None,
    }
    Some(VotersRecord { version: 0, voters, ..Default::default() })
}

/// How this node's entry in the voter set compares with its configuration.
pub enum OwnEntry {
    /// This node is a voter, and its entry needs no update.
    Current,
    /// This node is a voter, and should send this entry to the leader in UpdateRaftVoter.
    Outdated(Entry),
    /// The voter with this node's id has another directory id, for example because the disk was replaced.
    OtherDirectoryId(VoterKey),
    /// This node is not a voter. It would join with this entry.
    Missing(Entry),
    /// This node is not a voter and must not ask to join: the voters are static, or it was removed while this process
    /// was running (KAFKA-19850).
    Excluded,
    /// This node is not a voter, and has no advertised controller endpoint with which it could join.
    NoAddress,
}

fn endpoint(listener: &str, address: &Address) -> Endpoint {
    Endpoint { name: Str::from(listener), host: Str::from(&*address.host), port: address.port, ..Default::default() }
}

/// The voter set in a batch, if it is a control batch with a VotersRecord.
pub(crate) fn voters_in_batch(batch: &Batch) -> Result<Option<VotersRecord>, BatchError> {
    let mut found = None;
    if batch.header.is_control() {
        for record in batch.records()? {
            if let Some(ControlRecord::KraftVoters(voters)) = ControlRecord::decode(&record?)? {
                found = Some(voters);
            }
        }
    }
    Ok(found)
}

/// The voter sets in this node's log, by offset. Earlier sets are kept because a truncation can bring one back into
/// effect, and because a snapshot needs the set as of its last offset.
#[derive(Clone, Debug)]
pub struct VoterSetHistory {
    /// The voters that apply until the log contains a voter set.
    first: Voters,
    /// Each voter set with the base offset of its batch. The offsets increase, and no set equals the one before it.
    voter_sets: Vec<(Offset, VotersRecord)>,
}

impl VoterSetHistory {
    pub const fn new(first: Voters) -> Self {
        Self { first, voter_sets: Vec::new() }
    }

    /// The voter set that is in effect.
    pub fn latest(&self) -> Voters {
        self.voter_sets.last().map_or_else(|| self.first.clone(), |(_, voters)| Voters::Dynamic(voters.clone()))
    }

    /// The level of the feature `kraft.version`.
    pub(crate) const fn kraft_version(&self) -> i16 {
        if self.voter_sets.is_empty() { self.first.kraft_version() } else { 1 }
    }

    /// The voter set that was in effect when `last` was the last offset of the log.
    pub fn as_of(&self, last: Offset) -> Voters {
        let recorded = self.voter_sets.iter().rev().find(|(since, _)| *since <= last);
        recorded.map_or_else(|| self.first.clone(), |(_, voters)| Voters::Dynamic(voters.clone()))
    }

    /// Adds the voter set of the batch at offset `base`, unless it equals the latest one.
    pub(crate) fn add_voter_set(&mut self, base: Offset, voters: VotersRecord) {
        let voters = Voters::Dynamic(voters);
        if voters != self.latest()
            && let Voters::Dynamic(voters) = voters
        {
            self.voter_sets.push((base, voters));
        }
    }

    /// Replaces the history with the voter set of a snapshot whose last offset is `last`. Returns whether the voters
    /// have changed.
    pub(crate) fn reset_to_snapshot(&mut self, last: Offset, voters: Option<VotersRecord>) -> bool {
        let before = self.latest();
        self.voter_sets.clear();
        self.voter_sets.extend(voters.map(|voters| (last, voters)));
        before != self.latest()
    }

    /// Adds the voter sets in fetched batches that are being appended. Returns whether the voters have changed.
    pub(crate) fn scan_batches(&mut self, bytes: Chunks) -> bool {
        let before = self.voter_sets.len();
        for batch in Batches::new(bytes).map_while(Result::ok) {
            // The batch was validated when it was fetched.
            if let Ok(Some(voters)) = voters_in_batch(&batch) {
                self.add_voter_set(batch.header.base_offset, voters);
            }
        }
        self.voter_sets.len() != before
    }

    /// Removes the voter sets at or after `end`, the log end offset after a truncation. Returns whether there were any.
    pub fn truncate_to(&mut self, end: Offset) -> bool {
        let before = self.voter_sets.len();
        self.voter_sets.retain(|(since, _)| *since < end);
        self.voter_sets.len() != before
    }
}

/// The current voter set and the controllers' addresses, as far as this node knows them. Clones share the state, so
/// every task that sends requests to controllers sees the same addresses.
#[derive(Clone, Debug)]
pub struct SharedVoterSet(Arc<Mutex<VoterSetState>>);

#[derive(Debug)]
struct VoterSetState {
    voters: Voters,
    /// The name of the controller listener.
    listener: String,
    /// `controller.quorum.bootstrap.servers`.
    bootstrap: Vec<Address>,
    /// The leader addresses that other nodes have reported. They take precedence over `voters`, which may not have that
    /// leader yet, or may have an old address for it.
    reported_addresses: SortedMap<NodeId, Address>,
    /// This node's entry according to its configuration.
    own: Entry,
    /// Whether an earlier voter set contained this node while this process was running.
    was_voter: bool,
}

impl SharedVoterSet {
    /// Creates the state at startup. This node's own address is left out of the bootstrap servers.
    pub fn new(voters: Voters, config: &Config, directory: Uuid) -> Self {
        let own = config.controller_listener().map(|listener| &listener.address);
        let bootstrap = config.bootstrap_servers.iter().filter(|server| Some(*server) != own).cloned().collect();
        let listener = config.controller_listener_name.clone();
        let own = configured_entry(config, directory);
        Self(Arc::new(Mutex::new(VoterSetState {
            voters,
            listener,
            bootstrap,
            reported_addresses: SortedMap::new(),
            own,
            was_voter: false,
        })))
    }

    fn with<R>(&self, f: impl FnOnce(&mut VoterSetState) -> R) -> R {
        f(&mut lock(&self.0))
    }

    /// Replaces the voter set, and forgets the reported addresses except that of `leader`. The new set may lack the
    /// leader, because the set is older than the leader's membership or because the leader has removed itself.
    pub fn set(&self, voters: Voters, leader: Option<NodeId>) {
        let kept = leader.and_then(|leader| Some((leader, self.address(leader)?)));
        self.with(|known| {
            known.was_voter |= known.voters.keys().contains(&key_of(&known.own));
            known.voters = voters;
            known.reported_addresses = kept.into_iter().collect();
        });
    }

    pub fn own_key(&self) -> VoterKey {
        self.with(|known| key_of(&known.own))
    }

    /// Compares this node's entry in the voter set with its configuration.
    pub(crate) fn own_entry(&self) -> OwnEntry {
        self.with(|known| {
            let mut own = known.own.clone();
            let Voters::Dynamic(record) = &known.voters else {
                let Some(address) = known.voters.address(NodeId(own.voter_id), &known.listener) else {
                    return OwnEntry::Excluded;
                };
                if own.endpoints.is_empty() {
                    own.endpoints.push(endpoint(&known.listener, &address));
                }
                return OwnEntry::Outdated(own);
            };

            // A node that was removed from the voters must not add itself again.
            let mut was_voter = known.was_voter;
            inject!(removed_voter_rejoins, was_voter = false);
            match record.voters.iter().find(|voter| voter.voter_id == own.voter_id) {
                Some(recorded) if key_of(recorded) == key_of(&own) => {
                    if own.endpoints.is_empty() || *recorded == own {
                        OwnEntry::Current
                    } else {
                        OwnEntry::Outdated(own)
                    }
                }
                _ if was_voter => OwnEntry::Excluded,
                _ if own.endpoints.is_empty() => OwnEntry::NoAddress,
                Some(recorded) => OwnEntry::OtherDirectoryId(key_of(recorded)),
                None => OwnEntry::Missing(own),
            }
        })
    }

    pub fn voters(&self) -> Voters {
        self.with(|known| known.voters.clone())
    }

    /// The voter set that this node writes when it becomes leader. Its own endpoints are first updated from its
    /// configuration, because they may have changed since the log recorded them.
    pub(crate) fn with_own_endpoints(&self) -> Voters {
        self.with(|known| {
            if let Voters::Dynamic(record) = &mut known.voters
                && !known.own.endpoints.is_empty()
                && let Some(own) = record.voters.iter_mut().find(|voter| voter.voter_id == known.own.voter_id)
            {
                own.endpoints.clone_from(&known.own.endpoints);
            }
            known.voters.clone()
        })
    }

    /// The name of the controller listener.
    pub fn listener(&self) -> String {
        self.with(|known| known.listener.clone())
    }

    /// The level of the feature `kraft.version`.
    pub(crate) fn kraft_version(&self) -> i16 {
        self.with(|known| known.voters.kraft_version())
    }

    /// The voters and their addresses.
    pub(crate) fn with_addresses(&self) -> Vec<Voter> {
        self.with(|known| {
            let id_and_address = |key: VoterKey| Some((key.id, known.voters.address(key.id, &known.listener)?));
            known
                .voters
                .keys()
                .into_iter()
                .filter_map(id_and_address)
                .map(|(id, address)| Voter { id, address })
                .collect()
        })
    }

    /// The placeholder ids -2, -3 and so on, under which the state machine addresses the bootstrap servers. No real
    /// node has such an id.
    pub fn bootstrap(&self) -> Vec<NodeId> {
        self.with(|known| (0..known.bootstrap.len()).map(|index| NodeId(-2 - index as i32)).collect())
    }

    /// Records the address of a leader, from a Fetch response or a BeginQuorumEpoch request.
    pub fn learn(&self, node: NodeId, address: Address) {
        self.with(|known| known.reported_addresses.insert(node, address));
    }

    /// The address of a node, or of a bootstrap server by its placeholder id.
    pub fn address(&self, node: NodeId) -> Option<Address> {
        self.with(|known| {
            if node.0 < -1 {
                return known.bootstrap.get(usize::try_from(-2 - node.0).ok()?).cloned();
            }
            let reported_addresses = known.reported_addresses.get(&node).cloned();
            reported_addresses.or_else(|| known.voters.address(node, &known.listener))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(ids: &[i32]) -> VotersRecord {
        let voters: Vec<_> =
            ids.iter().map(|id| Voter { id: NodeId(*id), address: Address::new(format!("c{id}"), 9093) }).collect();
        let directories = ids.iter().map(|id| (NodeId(*id), Uuid::from_halves(7, *id as u64))).collect();
        Voters::Static(voters).to_record(&directories, "CONTROLLER").expect("all directories are known")
    }

    #[test]
    fn truncating_the_log_restores_the_earlier_voters() {
        let mut history = VoterSetHistory::new(Voters::Static(Vec::new()));
        history.add_voter_set(Offset(3), record(&[1, 2, 3]));
        history.add_voter_set(Offset(9), record(&[1, 2, 3]));
        history.add_voter_set(Offset(20), record(&[1, 2]));
        let ids = |voters: Voters| voters.keys().iter().map(|key| key.id.0).collect::<Vec<_>>();
        assert_eq!((ids(history.latest()), ids(history.as_of(Offset(19)))), (vec![1, 2], vec![1, 2, 3]));
        assert!(!history.truncate_to(Offset(21)) && history.truncate_to(Offset(20)));
        assert_eq!(history.latest(), Voters::Dynamic(record(&[1, 2, 3])));
        assert!(!history.truncate_to(Offset(9)), "the unchanged voter set at offset 9 was not recorded");
        assert!(history.truncate_to(Offset(3)));
        assert_eq!(history.latest().kraft_version(), 0);
    }

    #[test]
    fn static_voters_cannot_become_dynamic_while_a_directory_id_is_unknown() {
        let voters = [1, 2].map(|id| Voter { id: NodeId(id), address: Address::new("c", 9093) }).to_vec();
        let directories = BTreeMap::from([(NodeId(1), Uuid::from_halves(7, 1)), (NodeId(2), Uuid::ZERO)]);
        assert_eq!(Voters::Static(voters).to_record(&directories, "CONTROLLER"), Err(NodeId(2)));
    }
}
