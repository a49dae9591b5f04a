//! [`LogDir`]: one of the broker's `log.dirs`, with the files that are read at startup and written at shutdown.
//!
//! ```text
//! meta.properties                    the ids of the cluster, the node and this directory
//! .kafka_cleanshutdown               written last and removed first: proves a clean shutdown
//! .wavetank_found_empty              startup has found the directory empty, although its id was not new
//! recovery-point-offset-checkpoint   replication-offset-checkpoint   log-start-offset-checkpoint
//! cleaner-offset-checkpoint          the first dirty offsets of compacted logs
//! <topic>-<partition>/               partition.metadata, leader-epoch-checkpoint, segments
//! ```

use std::io;
use std::sync::Arc;

use instrument::inject;
use log::OffsetCheckpoint;
use protocol::{BrokerEpoch, Chunks, Offset, TopicPartition, Uuid};
use runtime::{DirEntry, Disk};

use crate::checksums::{INDEX_CHECKSUMS, IndexChecksums};
use crate::config::{Cleaner, OpenHow};
use crate::error::{DiskError, OpenError, describe_damage};
use crate::names::{DirKind, FileKind, FileName, join, original_partition, partition_dir, renamed_dir};
use crate::properties::MetaProperties;

/// The checkpoint files of a log directory.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Checkpoint {
    /// The offsets below which the logs are durable. Written every `log.flush.offset.checkpoint.interval.ms` and at
    /// shutdown.
    RecoveryPoint,
    /// The high watermarks. Written every 5 s and at shutdown.
    Replication,
    /// The log start offsets that are higher than the base offset of their log's first segment.
    LogStart,
    /// The first dirty offset of each compacted log. Written after each compaction.
    Cleaner,
}

impl Checkpoint {
    /// The name of the checkpoint file in the log directory.
    pub const fn file(self) -> &'static str {
        match self {
            Self::RecoveryPoint => "recovery-point-offset-checkpoint",
            Self::Replication => "replication-offset-checkpoint",
            Self::LogStart => "log-start-offset-checkpoint",
            Self::Cleaner => CLEANER_CHECKPOINT,
        }
    }
}

/// A partition directory that was found at startup.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FoundPartition {
    pub dir: String,
    /// The topic partition, parsed from the directory's name.
    pub partition: TopicPartition,
    /// The topic id in `partition.metadata`. Kafka treats a directory without this file as a stray.
    pub topic_id: Option<Uuid>,
    /// Whether the directory has records but no valid `partition.metadata`. This indicates corruption, because that
    /// file is written before the first record.
    pub is_nameless: bool,
    /// What is wrong with `partition.metadata`, if it exists but is not valid.
    pub damage: Option<String>,
}

/// A `-future` directory that an interrupted move between log directories has left.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FoundFuture {
    pub dir: String,
    pub partition: TopicPartition,
    pub topic_id: Option<Uuid>,
}

impl FoundFuture {
    /// The name to which the original partition directory is renamed once this copy is complete and durable.
    pub fn retired_original(&self) -> String {
        format!("{}-delete", self.dir.trim_end_matches("-future"))
    }
}

/// The contents of a log directory at startup.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Startup {
    /// `None` if the directory is new.
    pub properties: Option<MetaProperties>,
    /// The broker epoch of the previous process if it shut down cleanly, otherwise `None`. The clean shutdown marker
    /// has already been deleted.
    pub clean: Option<BrokerEpoch>,
    /// The offsets below which the logs are durable.
    pub recovery_points: OffsetCheckpoint,
    pub high_watermarks: OffsetCheckpoint,
    /// The log start offsets.
    pub log_starts: OffsetCheckpoint,
    /// The first dirty offset of each compacted log; `None` if neither Kafka's cleaner nor Wavetank's has ever run.
    pub cleaned: Option<OffsetCheckpoint>,
    /// Whether only Wavetank's cleaner can have run lately: [`LogDir::claim_cleaner`] was called, and Kafka has not
    /// opened the directory since.
    pub is_claimed: bool,
    /// The partition directories, sorted by name.
    pub partitions: Vec<FoundPartition>,
    /// The directories of deleted topics, which [`LogDir::remove`] removes.
    pub to_delete: Vec<String>,
    /// Warnings about malformed files that were treated as empty.
    pub notes: Vec<String>,
}

impl Startup {
    /// What the checkpoints say about the log of `partition`, for [`Log::open`](crate::Log::open).
    pub fn how(&self, partition: &TopicPartition) -> OpenHow {
        let offset = |checkpoint: &OffsetCheckpoint| checkpoint.offsets.get(partition).copied().unwrap_or(Offset::ZERO);
        OpenHow {
            clean: self.clean.is_some(),
            recovery_point: offset(&self.recovery_points),
            log_start: offset(&self.log_starts),
            high_watermark: self.high_watermark(partition),
            cleaner: match &self.cleaned {
                None => Cleaner::Absent,
                Some(_) if self.is_claimed => Cleaner::Absent,
                Some(cleaned) if cleaned.offsets.contains_key(partition) => Cleaner::Worked,
                Some(_) => Cleaner::Present,
            },
            ..OpenHow::UNKNOWN
        }
    }

    /// The checkpointed high watermark of `partition`; 0 if there is none. The caller must clamp it to the range
    /// between the log start offset and the log end offset.
    pub fn high_watermark(&self, partition: &TopicPartition) -> Offset {
        self.high_watermarks.offsets.get(partition).copied().unwrap_or(Offset::ZERO)
    }
}

/// One log directory. Its path is the root of its [`Disk`].
#[derive(Clone, Debug)]
pub struct LogDir {
    disk: Disk,
    checksums: Arc<IndexChecksums>,
    futures: Arc<Vec<FoundFuture>>,
    extra_files: Arc<ExtraFiles>,
    had_checkpoint: bool,
    was_found_empty: bool,
}

/// The locations of the files that only Wavetank writes. They are in the directory of the metadata log and end in
/// `.deleted`, so Kafka deletes them if it takes over the log directory.
#[derive(Debug)]
struct ExtraFiles {
    disk: Disk,
    claim_path: String,
    checksums_path: String,
}

impl LogDir {
    /// Reads the directory. The marker of a clean shutdown is removed durably before this returns.
    ///
    /// A malformed checkpoint is treated as empty, with a warning in [`Startup::notes`], because nearly all of its
    /// information can be recovered from the logs.
    pub async fn open(disk: Disk) -> Result<(Self, Startup), OpenError> {
        let extra_files = ExtraFiles {
            disk: disk.clone(),
            claim_path: CLEANER_CLAIM.to_owned(),
            checksums_path: INDEX_CHECKSUMS.to_owned(),
        };
        let mut dir = Self {
            disk,
            checksums: Arc::default(),
            futures: Arc::default(),
            extra_files: Arc::new(extra_files),
            had_checkpoint: false,
            was_found_empty: false,
        };

        let clean = dir.take_clean_shutdown_marker().await?;
        let properties = Self::read_properties(&dir.disk).await?;

        let mut notes = Vec::new();
        let recovery_points = dir.read_checkpoint_or_empty(Checkpoint::RecoveryPoint, &mut notes).await?;
        let log_starts = dir.read_checkpoint_or_empty(Checkpoint::LogStart, &mut notes).await?;
        let high_watermarks = dir.read_checkpoint_or_empty(Checkpoint::Replication, &mut notes).await?;
        let cleaned = match dir.read_text(CLEANER_CHECKPOINT).await {
            Err(OpenError::Malformed { .. }) => Some(OffsetCheckpoint::default()),
            read => read?.map(|text| OffsetCheckpoint::parse(text.as_bytes()).unwrap_or_default()),
        };
        let is_claimed = cleaned.is_some() && dir.is_claimed().await;

        let mut partitions = Vec::new();
        let mut to_delete = Vec::new();
        for entry in
            dir.disk.list("").await.map_err(|error| DiskError::new("list", "the log directory", None, error))?
        {
            dir.had_checkpoint |= entry.name == Checkpoint::Replication.file();
            dir.was_found_empty |= entry.name == FOUND_EMPTY_MARKER;
            let kind = if entry.is_dir { DirKind::parse(&entry.name) } else { None };
            match kind {
                Some(DirKind::Partition(partition)) => {
                    let (topic_id, damage) = match dir.read_topic_id(&entry.name).await {
                        Err(OpenError::Malformed { why, .. }) => (None, Some(why)),
                        read => (read?, None),
                    };
                    let is_nameless = topic_id.is_none() && dir.has_records(&entry.name).await?;
                    partitions.push(FoundPartition { dir: entry.name, partition, topic_id, is_nameless, damage });
                }
                Some(DirKind::Delete) => {
                    inject!(deleted_dotted_topic_stops_start if entry.name.matches('.').count() > 1, {
                        let why = "the name is not that of a partition".to_owned();
                        return Err(OpenError::Malformed { path: entry.name, why });
                    });
                    to_delete.push(entry.name);
                }
                Some(DirKind::Future) => dir.add_future(entry.name).await?,
                Some(DirKind::Stray) | None => {}
            }
        }
        if !partitions.is_empty() {
            dir.load_checksums(&mut notes).await?;
        }

        let startup = Startup {
            properties,
            clean,
            recovery_points,
            high_watermarks,
            log_starts,
            cleaned,
            is_claimed,
            partitions,
            to_delete,
            notes,
        };
        Ok((dir, startup))
    }

    /// Reads `meta.properties` without changing anything. `None` if the directory is not formatted.
    pub async fn read_properties(disk: &Disk) -> Result<Option<MetaProperties>, OpenError> {
        let Some(text) = read_text(disk, META_PROPERTIES).await? else { return Ok(None) };
        text.parse::<MetaProperties>().map(Some).map_err(|why| {
            let why = describe_damage(&text, why.to_string());
            malformed(
                META_PROPERTIES,
                format!(
                    "{why}\n  write it anew with the lines `version=1`, `node.id=` and this node's id, `cluster.id=` and what the other \
                     nodes have there; the only node of a cluster may take any"
                ),
            )
        })
    }

    /// Whether the directory had [`Checkpoint::Replication`] when it was opened.
    pub const fn had_checkpoint(&self) -> bool {
        self.had_checkpoint
    }

    /// Durably records that startup found the directory empty. Call it before creating the metadata log. Kafka ignores
    /// the marker file.
    pub async fn note_found_empty(&mut self) -> Result<(), DiskError> {
        if !self.was_found_empty {
            self.write_text(FOUND_EMPTY_MARKER, String::new()).await?;
            self.was_found_empty = true;
        }
        Ok(())
    }

    /// Whether this or an earlier process has called [`Self::note_found_empty`].
    pub const fn was_found_empty(&self) -> bool {
        self.was_found_empty
    }

    /// For a log directory without the metadata log: stores the index checksums and the cleaner claim in `home`, the
    /// directory that has the metadata log. Their file names contain this directory's `id`.
    pub async fn keep_own_files_in(&mut self, home: &Self, id: Uuid, startup: &mut Startup) -> Result<(), OpenError> {
        self.extra_files = Arc::new(ExtraFiles {
            disk: home.disk.clone(),
            claim_path: format!("{CLEANER_CLAIM}.{id}.deleted"),
            checksums_path: format!("{INDEX_CHECKSUMS}.{id}.deleted"),
        });
        startup.is_claimed = startup.cleaned.is_some() && self.is_claimed().await;
        self.load_checksums(&mut startup.notes).await
    }

    async fn is_claimed(&self) -> bool {
        read_text(&self.extra_files.disk, &self.extra_files.claim_path).await.is_ok_and(|text| text.is_some())
    }

    async fn add_future(&mut self, dir: String) -> Result<(), OpenError> {
        let Some(partition) = original_partition(&dir) else { return Ok(()) };
        let topic_id = match self.read_topic_id(&dir).await {
            Err(OpenError::Malformed { .. }) => None,
            read => read?,
        };
        Arc::make_mut(&mut self.futures).push(FoundFuture { dir, partition, topic_id });
        Ok(())
    }

    /// The `-future` directories that existed when the log directory was opened.
    pub fn futures(&self) -> &[FoundFuture] {
        &self.futures
    }

    pub const fn disk(&self) -> &Disk {
        &self.disk
    }

    /// The index checksums that were stored when the log directory was opened.
    pub fn checksums(&self) -> &IndexChecksums {
        &self.checksums
    }

    async fn load_checksums(&mut self, notes: &mut Vec<String>) -> Result<(), OpenError> {
        match self.read_checksums().await {
            Err(OpenError::Malformed { path, why }) => notes.push(format!("{path}: {why}; read as empty")),
            read => self.checksums = Arc::new(read?),
        }
        Ok(())
    }

    async fn read_checksums(&self) -> Result<IndexChecksums, OpenError> {
        let path = &self.extra_files.checksums_path;
        let Some(text) = read_text(&self.extra_files.disk, path).await? else { return Ok(IndexChecksums::new()) };
        serde_json::from_str(&text).map_err(|error| malformed(path, error.to_string()))
    }

    /// Writes the index checksums of all logs durably.
    pub async fn write_checksums(&self, checksums: &IndexChecksums) -> Result<(), DiskError> {
        self.write_extra_file(
            &self.extra_files.checksums_path,
            serde_json::to_string(checksums).expect("names and numbers"),
        )
        .await
    }

    /// Reads and deletes the clean shutdown marker. Returns the broker epoch in it, if it exists and is valid.
    async fn take_clean_shutdown_marker(&self) -> Result<Option<BrokerEpoch>, OpenError> {
        let text = match self.read_text(CLEAN_SHUTDOWN_MARKER).await {
            Err(OpenError::Malformed { .. }) => String::new(),
            read => match read? {
                Some(text) => text,
                None => return Ok(None),
            },
        };
        let removed = self.remove_clean_shutdown_marker().await;
        removed.map_err(|error| DiskError::new("remove", CLEAN_SHUTDOWN_MARKER, None, error))?;

        let marker: Result<CleanShutdown, _> = serde_json::from_str(&text);
        // A marker that cannot be read does not prove a clean shutdown.
        Ok(marker.ok().filter(|marker| marker.version == 0).map(|marker| BrokerEpoch(marker.broker_epoch)))
    }

    /// The removal must be durable before any log is changed, or a crash would look like a clean shutdown.
    async fn remove_clean_shutdown_marker(&self) -> io::Result<()> {
        inject!(clean_flag_late_delete, return self.disk.sync_dir("").await);
        self.disk.remove(CLEAN_SHUTDOWN_MARKER).await?;
        self.disk.sync_dir("").await
    }

    /// Writes the marker of a clean shutdown. This must be the last step, after all logs are closed and all checkpoints
    /// are written.
    pub async fn mark_clean(&self, epoch: BrokerEpoch) -> Result<(), DiskError> {
        let marker = CleanShutdown { version: 0, broker_epoch: epoch.0 };
        let text = serde_json::to_string(&marker).expect("plain numbers");
        self.write_text(CLEAN_SHUTDOWN_MARKER, text).await
    }

    /// Writes `meta.properties`.
    pub async fn write_properties(&self, properties: &MetaProperties) -> Result<(), DiskError> {
        self.write_text(META_PROPERTIES, properties.print()).await
    }

    /// Writes a checkpoint durably. Two writes of the same checkpoint must not overlap.
    pub async fn write_checkpoint(&self, which: Checkpoint, content: &OffsetCheckpoint) -> Result<(), DiskError> {
        self.write_text(which.file(), content.print()).await
    }

    /// Records that no offset gap above a log's recovery point can come from Kafka's cleaner. Call it after writing the
    /// recovery points, and before writing [`Checkpoint::Cleaner`] for the first time.
    ///
    /// The claim is a file in the directory of the metadata log whose name ends in `.deleted`. Kafka deletes such files
    /// when it opens a log, so the claim is gone once Kafka has used the log directory again.
    pub async fn claim_cleaner(&self) -> Result<(), DiskError> {
        self.write_extra_file(&self.extra_files.claim_path, String::new()).await
    }

    /// Writes one of the [`ExtraFiles`]. The file is skipped if the directory of the metadata log does not exist.
    async fn write_extra_file(&self, path: &str, text: String) -> Result<(), DiskError> {
        match write_text(&self.extra_files.disk, path, text).await {
            Err(error) if error.source.kind() == io::ErrorKind::NotFound => Ok(()),
            done => done,
        }
    }

    /// Reads a checkpoint. A missing file has no entries.
    pub async fn checkpoint(&self, which: Checkpoint) -> Result<OffsetCheckpoint, OpenError> {
        let text = self.read_text(which.file()).await?.unwrap_or_default();
        OffsetCheckpoint::parse(text.as_bytes())
            .map_err(|error| malformed(which.file(), describe_damage(&text, error.to_string())))
    }

    async fn read_checkpoint_or_empty(
        &self,
        which: Checkpoint,
        notes: &mut Vec<String>,
    ) -> Result<OffsetCheckpoint, OpenError> {
        match self.checkpoint(which).await {
            Err(OpenError::Malformed { path, why }) => {
                notes.push(format!("{path}: {why}; read as empty"));
                Ok(OffsetCheckpoint::default())
            }
            other => other,
        }
    }

    /// Durably creates the directory of a new partition with its `partition.metadata`, and returns the directory's
    /// name. The directory may exist already with the same topic id. The first batch must only be appended afterwards,
    /// because the next startup treats a directory without a topic id as a stray.
    pub async fn create_partition(&self, partition: &TopicPartition, topic_id: Uuid) -> Result<String, OpenError> {
        self.create(partition_dir(partition), topic_id).await
    }

    /// Like [`Self::create_partition`], for a directory of any name.
    pub async fn create(&self, dir: String, topic_id: Uuid) -> Result<String, OpenError> {
        let failed = |error| DiskError::new("create", dir.as_str(), None, error);
        self.disk.create_dir(&dir).await.map_err(failed)?;
        let path = join(&dir, PARTITION_METADATA);
        match self.read_topic_id(&dir).await {
            Err(error @ OpenError::Disk(_)) => return Err(error),
            Ok(Some(id)) if id != topic_id => {
                return Err(malformed(&path, format!("topic_id is {id}, not {topic_id}")));
            }
            // The file's content was fsynced before its rename, but the rename may not be durable yet.
            Ok(Some(_)) => self.disk.sync_dir(&dir).await.map_err(failed)?,
            Ok(None) | Err(_) => self.write_text(&path, format!("version: 0\ntopic_id: {topic_id}")).await?,
        }
        self.disk.sync_dir("").await.map_err(failed)?;
        Ok(dir)
    }

    /// Renames the directory of a partition durably, to mark it for deletion. Returns the new name.
    pub async fn rename_to_delete(&self, dir: &str, id: Uuid) -> Result<String, DiskError> {
        self.rename(dir, renamed_dir(dir, id, "delete")).await
    }

    /// Durably renames a `-future` directory to the normal name of its partition. Returns that name.
    pub async fn promote(&self, future: &str, partition: &TopicPartition) -> Result<String, DiskError> {
        self.rename(future, partition_dir(partition)).await
    }

    /// Renames a directory durably. Returns the new name.
    pub async fn rename(&self, dir: &str, to: String) -> Result<String, DiskError> {
        let failed = |error| DiskError::new("rename", dir, None, error);
        self.disk.rename(dir, &to).await.map_err(failed)?;
        self.disk.sync_dir("").await.map_err(failed)?;
        Ok(to)
    }

    /// Fsyncs the log directory, so that created and renamed partition directories are durable.
    pub async fn sync_names(&self) -> Result<(), DiskError> {
        self.disk.sync_dir("").await.map_err(|error| DiskError::new("sync", "the log directory", None, error))
    }

    /// Removes a directory with all its files.
    pub async fn remove(&self, dir: &str) -> Result<(), DiskError> {
        self.disk.remove_dir(dir).await.map_err(|error| DiskError::new("remove", dir, None, error))
    }

    async fn has_records(&self, dir: &str) -> Result<bool, OpenError> {
        let files = self.disk.list(dir).await.map_err(|error| DiskError::new("list", dir, None, error))?;
        // An empty segment with a base offset above 0 also counts: its log had records, whose offsets must not be
        // reused.
        let proves_records = |file: &DirEntry| {
            let name = FileName::parse(&file.name).filter(|name| name.kind == FileKind::Log);
            name.is_some_and(|name| file.len > 0 || name.base > Offset::ZERO)
        };
        Ok(files.iter().any(proves_records))
    }

    async fn read_topic_id(&self, dir: &str) -> Result<Option<Uuid>, OpenError> {
        let path = join(dir, PARTITION_METADATA);
        let Some(text) = self.read_text(&path).await? else { return Ok(None) };
        let mut lines = text.lines();
        let version = lines.next().and_then(|line| line.strip_prefix("version: "));
        let id = lines.next().and_then(|line| line.strip_prefix("topic_id: ")).and_then(Uuid::parse);
        match (version, id) {
            (Some("0"), Some(id)) => Ok(Some(id)),
            _ => Err(malformed(&path, describe_damage(&text, format!("`{}` names no topic", text.escape_debug())))),
        }
    }

    async fn write_text(&self, path: &str, text: String) -> Result<(), DiskError> {
        write_text(&self.disk, path, text).await
    }

    async fn read_text(&self, path: &str) -> Result<Option<String>, OpenError> {
        read_text(&self.disk, path).await
    }
}

async fn write_text(disk: &Disk, path: &str, text: String) -> Result<(), DiskError> {
    let done = disk.replace(path, Chunks::from(text.into_bytes())).await;
    done.map_err(|error| DiskError::new("write", path, None, error))
}

async fn read_text(disk: &Disk, path: &str) -> Result<Option<String>, OpenError> {
    match disk.read_all(path).await {
        Ok(chunks) => match String::from_utf8(chunks.to_vec()) {
            Ok(text) => Ok(Some(text)),
            Err(_) => Err(malformed(path, "not UTF-8".to_owned())),
        },
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(DiskError::new("read", path, None, error).into()),
    }
}

fn malformed(path: &str, why: String) -> OpenError {
    OpenError::Malformed { path: path.to_owned(), why }
}

/// The JSON content of `.kafka_cleanshutdown`.
#[derive(serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "camelCase")]
struct CleanShutdown {
    version: i32,
    broker_epoch: i64,
}

const META_PROPERTIES: &str = "meta.properties";
const CLEAN_SHUTDOWN_MARKER: &str = ".kafka_cleanshutdown";
const FOUND_EMPTY_MARKER: &str = ".wavetank_found_empty";
const CLEANER_CHECKPOINT: &str = "cleaner-offset-checkpoint";
const CLEANER_CLAIM: &str = "__cluster_metadata-0/no-cleaner-of-kafka.deleted";
pub(crate) const PARTITION_METADATA: &str = "partition.metadata";
