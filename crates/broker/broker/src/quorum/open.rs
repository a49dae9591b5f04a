//! Loads the metadata log, its snapshots and `quorum-state` from disk, and starts the quorum's task.

use std::sync::{Arc, Mutex};

use config::{Conduct, Config};
use instrument::inject;
use log::Retention;
use protocol::{MetadataRecord, Offset, Str, TopicPartition, Uuid};
use raft::{Election, Quorum, Restored, RestoredLog, SnapshotId, VoterKey};
use runtime::{Env, ExitCause, Inbox, Observation, Post, Task, inbox};
use storage::{Descriptors, Log, LogConfig, LogDir, MetaProperties, OpenHow, Opening, QuorumStateFile, SnapshotFiles};

use super::callbacks::{ControllerCallback, ImageCallback};
use super::committed::State;
use super::committed_offset::{CommittedOffsetFile, LOST_CHANGES_FILE};
use super::driver::{Driver, SnapshotStore, Start};
use super::election::election_of;
use super::feed::Feed;
use super::handle::{Ended, Handle, Status};
use super::log_scan::{UnsupportedMetadata, check_snapshot, read_first_crc, scan_log};
use super::message::Message;
use super::origin::Origin;
use super::peers::Peers;
use super::voters::{SharedVoterSet, VoterSetHistory, Voters, initial};
use super::wire::{Identity, METADATA_TOPIC};
use super::{records, snapshots};
use crate::exit_cause::DiskFailure;
use crate::file_budget::FileBudget;

/// The file that `kafka-storage format` writes for a new cluster, with feature levels and users.
const BOOTSTRAP_FILE: &str = "bootstrap.checkpoint";

/// Why a quorum cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The log or the file `quorum-state` cannot be read.
    #[error(transparent)]
    Storage(#[from] storage::OpenError),
    /// The beginning of the log is missing, and no snapshot replaces it (KAFKA-14240).
    #[error(
        "the metadata log in {dir} begins at offset {start}, and no whole snapshot has what comes before. Put back the \
         .checkpoint file that was there; or, if the other controllers have their metadata, move the directory away: this \
         node then gets everything from them"
    )]
    NoSnapshot {
        /// The directory of the log.
        dir: String,
        /// The first offset of the log.
        start: Offset,
    },
    /// A controller's log has a corrupt batch. Without the batches from there on, the node would forget committed
    /// metadata, and could help to elect a leader that lacks them.
    #[error(
        "the metadata log is corrupt at position {position} of {path}: {why}. If the other controllers have the metadata, \
         move the file's directory away: this node then copies it from them. Otherwise restore that directory from a \
         broker. Or accept the loss of all later changes: restore a backup, or truncate the file to {position} bytes and \
         remove the later segments; in both cases, create the empty file {LOST_CHANGES_FILE} in that directory"
    )]
    Corrupt { path: String, position: u64, why: String },
    /// The log contains something that this version does not support.
    #[error("{dir}: {what}. {}", what.advice())]
    Unsupported {
        /// The directory of the log.
        dir: String,
        what: UnsupportedMetadata,
    },
    /// The file that `kafka-storage format` wrote is damaged, and the cluster has to begin with it.
    #[error(
        "{path} cannot be read: {why}. A new cluster begins with what it says: format the directory again; or remove the \
         file, and the cluster begins with the features of this version and without users"
    )]
    Format { path: String, why: String, disk_cause: Option<ExitCause> },
    /// The node would form a new cluster, and set aside the partitions of the old one.
    #[error(
        "the metadata log in {dir} is empty, but this node has partitions of an existing cluster. As its only voter, it \
         would start a new cluster without them. Mount or restore that directory; or, if other controllers have the \
         metadata, configure them as the voters and move the directory away; or, to start anew, move the partitions away"
    )]
    Forgotten { dir: String },
    /// The log names this node as the only voter, but with another directory.
    #[error(
        "the metadata in {dir} names the directory {voter} as the quorum's only voter, and this one is {own} by its \
         meta.properties. Put the meta.properties back that belongs to it"
    )]
    OtherVoter {
        /// The directory of the log.
        dir: String,
        /// The id of the voter's directory.
        voter: Uuid,
        /// The id of this node's directory.
        own: Uuid,
    },
}

impl DiskFailure for OpenError {
    fn disk_cause(&self) -> Option<ExitCause> {
        match self {
            Self::Storage(error) => error.disk_cause(),
            Self::Unsupported { what: UnsupportedMetadata::Record { disk_cause, .. }, .. }
            | Self::Format { disk_cause, .. } => *disk_cause,
            Self::Unsupported { .. }
            | Self::NoSnapshot { .. }
            | Self::Corrupt { .. }
            | Self::Forgotten { .. }
            | Self::OtherVoter { .. } => None,
        }
    }
}

/// A quorum whose state has been loaded, but whose task has not started.
pub struct Opened {
    env: Env,
    config: raft::Config,
    compatibility_mode: Conduct,
    identity: Arc<Identity>,
    is_controller: bool,
    restored: Restored,
    log: Log,
    file: QuorumStateFile,
    committed_offset_file: Option<CommittedOffsetFile>,
    snapshot_store: SnapshotStore,
    /// The content of the newest snapshot.
    state: Option<State>,
    /// The bootstrap records from `kafka-storage format`, if they have yet to be written to the log.
    formatted: Option<Vec<MetadataRecord>>,
    voters: VoterSetHistory,
    post: Post<Message>,
    inbox: Inbox<Message>,
    handle: Handle,
}

impl std::fmt::Debug for Opened {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Opened({:?})", self.handle)
    }
}

/// Opens or creates the metadata log in `log_dir`, and reads `quorum-state`. `properties` has the cluster id and the
/// directory id. `has_partitions` tells whether the node has found logs of topics.
pub async fn open(
    env: &Env,
    config: &Config,
    log_dir: &LogDir,
    properties: &MetaProperties,
    has_partitions: bool,
) -> Result<Opened, OpenError> {
    let (post, mut inbox) = inbox(usize::MAX);
    let partition = TopicPartition::new(METADATA_TOPIC, 0);
    let dir = log_dir.create_partition(&partition, Uuid::METADATA_TOPIC).await?;
    protect_credentials(log_dir, &dir);

    let file = QuorumStateFile::new(log_dir.disk().clone(), &dir);
    let state = match file.read().await {
        // The file can be rebuilt if no other node relies on this node's vote, because the log has the epoch.
        Err(storage::OpenError::Malformed { path, why }) if !votes_with_others(config) => {
            let why = why.lines().next().unwrap_or_default();
            tracing::warn!(%path, why, "rebuilt from the metadata log");
            None
        }
        read => read?,
    };
    let election = state.map(|state| election_of(&state));

    let mut log_config = LogConfig {
        segment_bytes: u64::try_from(config.numbers.metadata_log_segment_bytes).unwrap_or(1 << 30),
        ..LogConfig::default()
    };
    inject!(metadata_expires_past_snapshot, log_config.retention.ms = config.numbers.metadata_max_retention_ms);
    let completions = {
        let post = post.clone();
        move |token, result| post.post(Message::Disk(token, result))
    };

    // Every start validates all batches, as after an unclean shutdown. The latest epoch wins elections, so a corrupt
    // epoch must be detected. A node stores each epoch in `quorum-state` before it appends records in it, so no valid
    // batch has a higher one.
    let epoch_max = election.map_or(OpenHow::UNKNOWN.epoch_max, |election: Election| election.epoch);
    let mut opening = Opening::new(OpenHow { epoch_max, ..OpenHow::UNKNOWN }, Vec::new());
    opening.is_never_compacted = true;
    opening.refuses_corruption = config.is_controller;

    let files = SnapshotFiles::new(log_dir.disk().clone(), &dir);
    let (snapshots, newest) = snapshots::open(&files).await.map_err(storage::OpenError::from)?;
    let committed_offset_file =
        if config.is_controller { Some(CommittedOffsetFile::read(log_dir.disk().clone(), &dir).await) } else { None };
    // The log must reach its last known committed offset, unless a snapshot covers that offset: a crash may have
    // interrupted the replacement of the log by a leader's snapshot.
    let snapshot_end = newest.as_ref().map_or(Offset::ZERO, |whole| whole.state.snapshot.id.end);
    opening.required_end = committed_offset_file
        .as_ref()
        .map(CommittedOffsetFile::end)
        .filter(|end| *end > snapshot_end)
        .unwrap_or(Offset::ZERO);

    let opened = Log::open_partition(log_dir.disk().clone(), &dir, log_config, &opening, completions).await;
    let (mut log, recovery) = opened.map_err(|error| match error {
        storage::OpenError::Corrupt { path, position, why } => {
            instrument::guards::acted("corrupt-metadata", &format_args!("node {}", config.node_id.0));
            OpenError::Corrupt { path, position, why }
        }
        error => error.into(),
    })?;

    // The metadata log has its own file descriptors, so that it never waits for the logs of partitions.
    let budget = FileBudget::of(config);
    log.limit_files(&Descriptors::new(budget.segments.div_ceil(8), budget.max_concurrent));
    for warning in recovery.warnings() {
        tracing::warn!(partition = %partition, "{warning}");
    }

    let start = log.log_start_offset();
    let end = log.log_end_offset();
    env.observe(Observation::QuorumOpened { start, end });
    let epochs = log.epochs().clone();
    let restored_log = RestoredLog { start: Some(start), end: Some(end), flushed: None, epochs, snapshots };
    if restored_log.lacks_snapshot() {
        return Err(OpenError::NoSnapshot { dir, start });
    }

    // The voter set starts as the configured one. Bootstrap voters, the newest snapshot and the log override it, in
    // this order.
    let directory = properties.directory_id.unwrap_or(Uuid::ZERO);
    let mut voters = VoterSetHistory::new(Voters::Static(config.voters.clone()));
    if let Some(first) = snapshots::read_initial_voters(&files).await.map_err(storage::OpenError::from)? {
        voters.add_voter_set(Offset::NONE, first);
    } else if end == Offset::ZERO
        && newest.is_none()
        && let Some(first) = initial(config, directory)
    {
        // Refuse before the voters are stored, so that removing the property is enough to correct the mistake.
        if has_partitions && first.voters.len() == 1 {
            return Err(OpenError::Forgotten { dir });
        }
        snapshots::write_initial_voters(&files, first.clone(), env.now().wall)
            .await
            .map_err(storage::OpenError::from)?;
        voters.add_voter_set(Offset::NONE, first);
    }

    let mut state = None;
    let mut has_metadata_version = false;
    let mut scan_from = start;
    let unsupported = |what| OpenError::Unsupported { dir: dir.clone(), what };
    if let Some(whole) = newest {
        let last = whole.state.snapshot.id.end.plus(-1);
        has_metadata_version = check_snapshot(last, &whole.state.records).map_err(unsupported)?;
        if let Some(named) = whole.voters {
            voters.add_voter_set(last, named);
        }
        scan_from = scan_from.max(last.plus(1));
        state = Some(whole.state);
    }

    // The CRC of the first batch identifies this log. The scan below starts after the snapshot, and would miss it.
    let mut origin = Origin { cluster_exists: has_partitions, ..Origin::default() };
    if start == Offset::ZERO && scan_from > start && end > start {
        origin.first_batch = read_first_crc(&mut log, &mut inbox).await;
        origin.is_committed = true;
    }
    has_metadata_version |=
        scan_log(&mut log, &mut inbox, scan_from, &mut voters, &mut origin).await.map_err(unsupported)?;
    let formatted = if has_metadata_version || !config.is_controller { None } else { formatted(log_dir).await? };

    // A sole voter elects itself, so it must not start with the wrong directory or with lost metadata.
    let own = VoterKey { id: config.node_id, directory };
    if config.is_controller
        && let [only] = voters.latest().keys()[..]
        && only.id == own.id
        && !only.matches(own)
        && config.bootstrap_servers.len() <= 1
    {
        return Err(OpenError::OtherVoter { dir, voter: only.directory, own: own.directory });
    }
    if has_partitions
        && config.is_controller
        && end == Offset::ZERO
        && state.is_none()
        && voters.latest().keys().iter().map(|key| key.id).eq([own.id])
    {
        return Err(OpenError::Forgotten { dir });
    }

    let restored = Restored { election, log: restored_log };
    let snapshot_store = SnapshotStore {
        files,
        delete_delay: Config::ms(config.numbers.log_segment_delete_delay_ms),
        next_retention_check_at: env.mono(),
    };
    let identity = Arc::new(Identity {
        cluster_id: Str::from(properties.cluster_id.as_str()),
        node: config.node_id,
        voters: SharedVoterSet::new(voters.latest(), config, directory),
        request_timeout: Config::ms(config.numbers.controller_quorum_request_timeout_ms),
        listener: Str::from(config.controller_listener_name.as_str()),
    });
    let status =
        Status { epoch: election.unwrap_or(Election::NONE).epoch, leader: None, high_watermark: None, log_end: end };
    let handle = Handle {
        post: post.clone(),
        status: Arc::new(Mutex::new(status)),
        identity: Arc::clone(&identity),
        origin: Arc::new(Mutex::new(origin)),
    };

    Ok(Opened {
        env: env.clone(),
        compatibility_mode: config.conduct(),
        config: raft_config(config, own.directory, &identity.voters),
        identity,
        is_controller: config.is_controller,
        restored,
        log,
        file,
        committed_offset_file,
        snapshot_store,
        state,
        formatted,
        voters,
        post,
        inbox,
        handle,
    })
}

/// Keeps the machine's other users from reading the SCRAM keys and passwords in the metadata.
fn protect_credentials(log_dir: &LogDir, metadata_dir: &str) {
    for path in [metadata_dir, BOOTSTRAP_FILE] {
        // Only the owner may change permissions, and some file systems have none. Neither may keep the node down.
        if let Err(error) = log_dir.disk().0.restrict_to_owner(path)
            && error.kind() != std::io::ErrorKind::NotFound
        {
            tracing::warn!(path, %error, "failed to make the metadata private; other users may read its credentials");
        }
    }
}

/// Reads the records of [`BOOTSTRAP_FILE`], if it exists.
async fn formatted(log_dir: &LogDir) -> Result<Option<Vec<MetadataRecord>>, OpenError> {
    let bytes = match log_dir.disk().read_all(BOOTSTRAP_FILE).await {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
        Err(error) => {
            let disk_cause = ExitCause::of_io_error(&error);
            return Err(OpenError::Format { path: BOOTSTRAP_FILE.to_owned(), why: error.to_string(), disk_cause });
        }
    };
    let damaged = |why: String| OpenError::Format { path: BOOTSTRAP_FILE.to_owned(), why, disk_cause: None };

    let values =
        snapshots::read(SnapshotId::NOTHING, bytes).map_err(|damage| damaged(damage.to_string()))?.state.records;
    match check_snapshot(Offset::NONE, &values) {
        Ok(true) => Ok(Some(values.iter().map(|value| records::decode_record(Offset::NONE, value)).collect())),
        Ok(false) => Err(damaged("it has no level of metadata.version".to_owned())),
        Err(what) => Err(OpenError::Unsupported { dir: BOOTSTRAP_FILE.to_owned(), what }),
    }
}

impl Opened {
    /// The interface to the quorum. Messages sent before the task starts are queued.
    pub fn handle(&self) -> Handle {
        self.handle.clone()
    }

    /// Takes the bootstrap records from `kafka-storage format`, if they have yet to be written to the log.
    pub(crate) fn take_formatted(&mut self) -> Option<Vec<MetadataRecord>> {
        self.formatted.take()
    }

    /// Whether an operator has accepted that the log lacks its latest committed changes.
    pub fn has_lost_changes(&self) -> bool {
        self.committed_offset_file.as_ref().is_some_and(CommittedOffsetFile::has_lost_changes)
    }

    /// Starts the task. It ends when it is stopped, or after a fatal error.
    pub fn run(self, host: Option<ControllerCallback>, image: ImageCallback) -> Task<Ended> {
        let env = self.env;
        let mut effects = Vec::new();
        let backoff = self.config.retry_backoff;
        let random = env.rng("quorum");
        let fetch_timeout = self.config.fetch_timeout;
        let start = if self.is_controller { Quorum::of_controller } else { Quorum::new };
        let machine = start(self.config, self.restored, random, env.now(), &mut effects);
        let machine = if self.compatibility_mode.is_kafka() { machine.like_kafka() } else { machine };

        let peers = Peers::new(
            &env,
            (*self.identity).clone(),
            Arc::clone(&self.handle.origin),
            self.post.clone(),
            self.identity.request_timeout,
            backoff,
        );
        let driver = Driver::new(Start {
            env: env.clone(),
            machine,
            log: self.log,
            file: self.file,
            committed_offset_file: self.committed_offset_file,
            history: self.voters,
            voters: self.identity.voters.clone(),
            peers,
            inbox: self.inbox,
            post: self.post,
            status: self.handle.status,
            origin: self.handle.origin,
            feed: Feed::new(host, image, self.state),
            snapshots: self.snapshot_store,
            stalled_disk_timeout: fetch_timeout,
        });
        driver.report_voters();
        env.spawn("quorum", driver.run(effects))
    }
}

/// Whether another controller may have received this node's vote. The voters that the log names are not known yet.
fn votes_with_others(config: &Config) -> bool {
    config.is_controller && config.voters.len() != 1
}

fn raft_config(config: &Config, directory: Uuid, voters: &SharedVoterSet) -> raft::Config {
    let numbers = &config.numbers;
    raft::Config {
        directory,
        voters: voters.voters().keys(),
        voters_in_log: voters.kraft_version() > 0,
        bootstrap: voters.bootstrap(),
        election_timeout: Config::ms(numbers.controller_quorum_election_timeout_ms),
        fetch_timeout: Config::ms(numbers.controller_quorum_fetch_timeout_ms),
        election_backoff_max: Config::ms(numbers.controller_quorum_election_backoff_max_ms),
        retry_backoff: Config::ms(numbers.controller_quorum_retry_backoff_ms),
        append_linger: Config::ms(numbers.controller_quorum_append_linger_ms),
        fetch_bytes_max: u32::try_from(numbers.controller_quorum_fetch_max_bytes).unwrap_or(u32::MAX),
        snapshot_bytes: u64::try_from(numbers.metadata_log_max_record_bytes_between_snapshots).unwrap_or(u64::MAX),
        snapshot_interval: Some(Config::ms(numbers.metadata_log_max_snapshot_interval_ms)).filter(|it| !it.is_zero()),
        snapshot_fetch_bytes_max: u32::try_from(numbers.controller_quorum_fetch_snapshot_max_bytes).unwrap_or(u32::MAX),
        retention: Retention {
            delete: true,
            ms: numbers.metadata_max_retention_ms,
            bytes: numbers.metadata_max_retention_bytes,
        },
        ..raft::Config::new(config.node_id, [])
    }
}
