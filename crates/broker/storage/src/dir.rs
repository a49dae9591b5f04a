//! [`LogDir`]: one log directory, as a broker finds it at its start and leaves it at its end.
//!
//! ```text
//! meta.properties                    cluster, node and directory that it belongs to
//! .kafka_cleanshutdown               written last and removed first: proves a clean shutdown
//! .wavetank_found_empty              a start has found the directory empty, although its id was not new
//! recovery-point-offset-checkpoint   replication-offset-checkpoint   log-start-offset-checkpoint
//! cleaner-offset-checkpoint          the first dirty offsets of compacted logs
//! <topic>-<partition>/               partition.metadata, leader-epoch-checkpoint, segments
//! ```

use std::io;
use std::sync::Arc;

use log::OffsetCheckpoint;
use protocol::{BrokerEpoch, Chunks, Offset, TopicPartition, Uuid};
use runtime::{DirEntry, Disk};

use crate::checksums::{INDEX_CHECKSUMS, IndexChecksums};
use crate::config::{Cleaner, OpenHow};
use crate::error::{DiskError, OpenError, describe_damage};
use crate::names::{DirKind, FileName, Kind, join, original_partition, partition_dir, renamed_dir};
use crate::properties::MetaProperties;

/// The checkpoint files of a log directory.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Checkpoint {
    /// The offsets below which the logs are durable. Written every `log.flush.offset.checkpoint.interval.ms` and at
    /// shutdown.
    RecoveryPoint,
    /// The high watermarks. Written every 5 s and at shutdown.
    Replication,
    /// The log starts that lie above the base of the first segment.
    LogStart,
    /// The offsets up to which compacted logs are clean. Written after each cleaning.
    Cleaner,
}

impl Checkpoint {
    /// The name of its file in the log directory.
    pub const fn file(self) -> &'static str {
        match self {
            Self::RecoveryPoint => "recovery-point-offset-checkpoint",
            Self::Replication => "replication-offset-checkpoint",
            Self::LogStart => "log-start-offset-checkpoint",
            Self::Cleaner => CLEANER,
        }
    }
}

/// A partition's directory.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FoundPartition {
    pub dir: String,
    /// The partition that the directory's name tells.
    pub partition: TopicPartition,
    /// The topic id in `partition.metadata`. Kafka treats a directory without this file as a stray.
    pub topic_id: Option<Uuid>,
    /// Whether the directory has records but no valid `partition.metadata`. This is damage, because the file is written
    /// before the first record.
    pub is_nameless: bool,
    /// What is wrong with `partition.metadata`, if it exists but is not valid.
    pub damage: Option<String>,
}

/// The directory of a copy that a move between log directories has left.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct FoundFuture {
    pub dir: String,
    pub partition: TopicPartition,
    pub topic_id: Option<Uuid>,
}

impl FoundFuture {
    /// The name that the original gets when this copy is complete and durable.
    pub fn retired_original(&self) -> String {
        format!("{}-delete", self.dir.trim_end_matches("-future"))
    }
}

/// What a broker finds in a log directory at its start.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Startup {
    /// `None` if the directory is new.
    pub properties: Option<MetaProperties>,
    /// The broker epoch of the last process, if it shut down cleanly. The marker of the clean shutdown is removed
    /// already.
    pub clean: Option<BrokerEpoch>,
    /// The offsets below which the logs are durable.
    pub recovery_points: OffsetCheckpoint,
    pub high_watermarks: OffsetCheckpoint,
    /// The log starts.
    pub log_starts: OffsetCheckpoint,
    /// The offsets up to which compacted logs are clean; `None` if no cleaner has ever run, neither Kafka's nor this
    /// project's.
    pub cleaned: Option<OffsetCheckpoint>,
    /// Whether [`LogDir::claim_cleaner`] was called and Kafka has not opened the directory since.
    pub is_claimed: bool,
    /// The partitions, by directory name.
    pub partitions: Vec<FoundPartition>,
    /// The directories of deleted topics, which [`LogDir::remove`] removes.
    pub to_delete: Vec<String>,
    /// Files that could not be read and count as empty, each with the reason.
    pub notes: Vec<String>,
}

impl Startup {
    /// What is known of the log of `partition` before it is opened.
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

    /// The high watermark of `partition` in the checkpoint; 0 if there is none. It must be limited to the log's start
    /// and end.
    pub fn high_watermark(&self, partition: &TopicPartition) -> Offset {
        self.high_watermarks.offsets.get(partition).copied().unwrap_or(Offset::ZERO)
    }
}

/// A log directory, which is the root of a disk.
#[derive(Clone, Debug)]
pub struct LogDir {
    disk: Disk,
    checksums: Arc<IndexChecksums>,
    futures: Arc<Vec<FoundFuture>>,
    own_files: Arc<OwnFiles>,
    had_checkpoint: bool,
    was_found_empty: bool,
}

/// Where the files are that Kafka does not have: in the directory of the metadata log, where Kafka removes them.
#[derive(Debug)]
struct OwnFiles {
    disk: Disk,
    claim: String,
    checksums: String,
}

impl LogDir {
    /// Reads the directory. The marker of a clean shutdown is removed durably before this returns.
    ///
    /// A malformed checkpoint counts as empty, with a note, because the logs contain nearly all of it too.
    pub async fn open(disk: Disk) -> Result<(Self, Startup), OpenError> {
        let own_files = OwnFiles { disk: disk.clone(), claim: CLAIM.to_owned(), checksums: INDEX_CHECKSUMS.to_owned() };
        let mut dir = Self {
            disk,
            checksums: Arc::default(),
            futures: Arc::default(),
            own_files: Arc::new(own_files),
            had_checkpoint: false,
            was_found_empty: false,
        };
        let clean = dir.take_clean().await?;
        let properties = Self::read_properties(&dir.disk).await?;
        let mut notes = Vec::new();
        let recovery_points = dir.lenient(Checkpoint::RecoveryPoint, &mut notes).await?;
        let log_starts = dir.lenient(Checkpoint::LogStart, &mut notes).await?;
        let high_watermarks = dir.lenient(Checkpoint::Replication, &mut notes).await?;
        let cleaned = match dir.text(CLEANER).await {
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
            dir.was_found_empty |= entry.name == FOUND_EMPTY;
            let kind = if entry.is_dir { DirKind::parse(&entry.name) } else { None };
            match kind {
                Some(DirKind::Partition(partition)) => {
                    let (topic_id, damage) = match dir.topic_id(&entry.name).await {
                        Err(OpenError::Malformed { why, .. }) => (None, Some(why)),
                        read => (read?, None),
                    };
                    let is_nameless = topic_id.is_none() && dir.has_records(&entry.name).await?;
                    partitions.push(FoundPartition { dir: entry.name, partition, topic_id, is_nameless, damage });
                }
                Some(DirKind::Delete)
                    if entry.name.matches('.').count() > 1
                        && instrument::planted!(deleted_dotted_topic_stops_start) =>
                {
                    let why = "the name is not that of a partition".to_owned();
                    return Err(OpenError::Malformed { path: entry.name, why });
                }
                Some(DirKind::Delete) => to_delete.push(entry.name),
                Some(DirKind::Future) => dir.note_future(entry.name).await?,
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

    /// Notes durably that the directory is empty, before a start creates the metadata log. Kafka ignores the note.
    pub async fn note_found_empty(&mut self) -> Result<(), DiskError> {
        if !self.was_found_empty {
            self.replace(FOUND_EMPTY, String::new()).await?;
            self.was_found_empty = true;
        }
        Ok(())
    }

    /// Whether this or an earlier process has called [`Self::note_found_empty`].
    pub const fn was_found_empty(&self) -> bool {
        self.was_found_empty
    }

    /// For a directory without the metadata log: keeps its own files beside those of `home`, under its `id`.
    pub async fn keep_own_files_in(&mut self, home: &Self, id: Uuid, startup: &mut Startup) -> Result<(), OpenError> {
        self.own_files = Arc::new(OwnFiles {
            disk: home.disk.clone(),
            claim: format!("{CLAIM}.{id}.deleted"),
            checksums: format!("{INDEX_CHECKSUMS}.{id}.deleted"),
        });
        startup.is_claimed = startup.cleaned.is_some() && self.is_claimed().await;
        self.load_checksums(&mut startup.notes).await
    }

    async fn is_claimed(&self) -> bool {
        read_text(&self.own_files.disk, &self.own_files.claim).await.is_ok_and(|text| text.is_some())
    }

    async fn note_future(&mut self, dir: String) -> Result<(), OpenError> {
        let Some(partition) = original_partition(&dir) else { return Ok(()) };
        let topic_id = match self.topic_id(&dir).await {
            Err(OpenError::Malformed { .. }) => None,
            read => read?,
        };
        Arc::make_mut(&mut self.futures).push(FoundFuture { dir, partition, topic_id });
        Ok(())
    }

    /// The copies that the directory had when it was opened.
    pub fn futures(&self) -> &[FoundFuture] {
        &self.futures
    }

    pub const fn disk(&self) -> &Disk {
        &self.disk
    }

    /// The checksums that the directory had when it was opened.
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
        let path = &self.own_files.checksums;
        let Some(text) = read_text(&self.own_files.disk, path).await? else { return Ok(IndexChecksums::new()) };
        serde_json::from_str(&text).map_err(|error| malformed(path, error.to_string()))
    }

    /// Writes the checksums of all logs durably.
    pub async fn write_checksums(&self, checksums: &IndexChecksums) -> Result<(), DiskError> {
        self.replace_own(&self.own_files.checksums, serde_json::to_string(checksums).expect("names and numbers")).await
    }

    async fn take_clean(&self) -> Result<Option<BrokerEpoch>, OpenError> {
        let text = match self.text(CLEAN_SHUTDOWN).await {
            Err(OpenError::Malformed { .. }) => String::new(),
            read => match read? {
                Some(text) => text,
                None => return Ok(None),
            },
        };
        let failed = |error| DiskError::new("remove", CLEAN_SHUTDOWN, None, error);
        if !instrument::planted!(clean_flag_late_delete) {
            self.disk.remove(CLEAN_SHUTDOWN).await.map_err(failed)?;
        }
        self.disk.sync_dir("").await.map_err(failed)?;
        let marker: Result<CleanShutdown, _> = serde_json::from_str(&text);
        // A marker that cannot be read does not prove a clean shutdown.
        Ok(marker.ok().filter(|marker| marker.version == 0).map(|marker| BrokerEpoch(marker.broker_epoch)))
    }

    /// Writes the marker of a clean shutdown. This must be the last step, after all logs are closed and all checkpoints
    /// are written.
    pub async fn mark_clean(&self, epoch: BrokerEpoch) -> Result<(), DiskError> {
        let marker = CleanShutdown { version: 0, broker_epoch: epoch.0 };
        let text = serde_json::to_string(&marker).expect("plain numbers");
        self.replace(CLEAN_SHUTDOWN, text).await
    }

    /// Writes `meta.properties`.
    pub async fn write_properties(&self, properties: &MetaProperties) -> Result<(), DiskError> {
        self.replace(META_PROPERTIES, properties.print()).await
    }

    /// Writes a checkpoint durably. A checkpoint must not be written twice at the same time.
    pub async fn write_checkpoint(&self, which: Checkpoint, content: &OffsetCheckpoint) -> Result<(), DiskError> {
        self.replace(which.file(), content.print()).await
    }

    /// Notes that no gap in a log above its recovery point can come from Kafka's cleaner. This must happen before
    /// [`Checkpoint::Cleaner`] is first written, and after the recovery points were.
    ///
    /// The note is a file in the directory of the metadata log whose name ends with `.deleted`. Kafka removes such
    /// files when it opens a log, so the note is gone once Kafka has used the directory again.
    pub async fn claim_cleaner(&self) -> Result<(), DiskError> {
        self.replace_own(&self.own_files.claim, String::new()).await
    }

    /// Writes a file that Kafka does not have. Without a metadata log the directory does without it, as Kafka's does.
    async fn replace_own(&self, path: &str, text: String) -> Result<(), DiskError> {
        match write_text(&self.own_files.disk, path, text).await {
            Err(error) if error.source.kind() == io::ErrorKind::NotFound => Ok(()),
            done => done,
        }
    }

    /// Reads a checkpoint. A missing file has no entries.
    pub async fn checkpoint(&self, which: Checkpoint) -> Result<OffsetCheckpoint, OpenError> {
        let text = self.text(which.file()).await?.unwrap_or_default();
        OffsetCheckpoint::parse(text.as_bytes())
            .map_err(|error| malformed(which.file(), describe_damage(&text, error.to_string())))
    }

    async fn lenient(&self, which: Checkpoint, notes: &mut Vec<String>) -> Result<OffsetCheckpoint, OpenError> {
        match self.checkpoint(which).await {
            Err(OpenError::Malformed { path, why }) => {
                notes.push(format!("{path}: {why}; read as empty"));
                Ok(OffsetCheckpoint::default())
            }
            other => other,
        }
    }

    /// Creates the directory of a new partition with its `partition.metadata` and makes both durable. The log may get
    /// its first batch only afterwards, because a replica without the topic's id is a stray at the next start. Returns
    /// the name of the directory, which may exist already with the same id.
    pub async fn create_partition(&self, partition: &TopicPartition, topic_id: Uuid) -> Result<String, OpenError> {
        self.create(partition_dir(partition), topic_id).await
    }

    /// Like [`Self::create_partition`], for a directory of any name.
    pub async fn create(&self, dir: String, topic_id: Uuid) -> Result<String, OpenError> {
        let failed = |error| DiskError::new("create", dir.as_str(), None, error);
        self.disk.create_dir(&dir).await.map_err(failed)?;
        let path = join(&dir, PARTITION_METADATA);
        match self.topic_id(&dir).await {
            Err(error @ OpenError::Disk(_)) => return Err(error),
            Ok(Some(id)) if id != topic_id => {
                return Err(malformed(&path, format!("topic_id is {id}, not {topic_id}")));
            }
            // The content was durable before the file got its name, but the name may not be.
            Ok(Some(_)) => self.disk.sync_dir(&dir).await.map_err(failed)?,
            Ok(None) | Err(_) => self.replace(&path, format!("version: 0\ntopic_id: {topic_id}")).await?,
        }
        self.disk.sync_dir("").await.map_err(failed)?;
        Ok(dir)
    }

    /// Renames the directory of a partition durably, to mark it for deletion. Returns the new name.
    pub async fn rename_to_delete(&self, dir: &str, id: Uuid) -> Result<String, DiskError> {
        self.rename(dir, renamed_dir(dir, id, "delete")).await
    }

    /// Renames the directory of a partition durably, to mark it as a stray. Returns the new name.
    pub async fn rename_to_stray(&self, dir: &str, id: Uuid) -> Result<String, DiskError> {
        self.rename(dir, renamed_dir(dir, id, "stray")).await
    }

    /// Gives a copy durably the name of its partition. Returns that name.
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

    /// Makes the names in the log directory durable.
    pub async fn sync_names(&self) -> Result<(), DiskError> {
        self.disk.sync_dir("").await.map_err(|error| DiskError::new("sync", "the log directory", None, error))
    }

    /// Removes a directory with all its files.
    pub async fn remove(&self, dir: &str) -> Result<(), DiskError> {
        self.disk.remove_dir(dir).await.map_err(|error| DiskError::new("remove", dir, None, error))
    }

    async fn has_records(&self, dir: &str) -> Result<bool, OpenError> {
        let files = self.disk.list(dir).await.map_err(|error| DiskError::new("list", dir, None, error))?;
        // A log that begins above 0 has had records, whose offsets must not be used again.
        let has = |file: &DirEntry| {
            let name = FileName::parse(&file.name).filter(|name| name.kind == Kind::Log);
            name.is_some_and(|name| file.len > 0 || name.base > Offset::ZERO)
        };
        Ok(files.iter().any(has))
    }

    async fn topic_id(&self, dir: &str) -> Result<Option<Uuid>, OpenError> {
        let path = join(dir, PARTITION_METADATA);
        let Some(text) = self.text(&path).await? else { return Ok(None) };
        let mut lines = text.lines();
        let version = lines.next().and_then(|line| line.strip_prefix("version: "));
        let id = lines.next().and_then(|line| line.strip_prefix("topic_id: ")).and_then(Uuid::parse);
        match (version, id) {
            (Some("0"), Some(id)) => Ok(Some(id)),
            _ => Err(malformed(&path, describe_damage(&text, format!("`{}` names no topic", text.escape_debug())))),
        }
    }

    async fn replace(&self, path: &str, text: String) -> Result<(), DiskError> {
        write_text(&self.disk, path, text).await
    }

    async fn text(&self, path: &str) -> Result<Option<String>, OpenError> {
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

#[derive(serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "camelCase")]
struct CleanShutdown {
    version: i32,
    broker_epoch: i64,
}

const META_PROPERTIES: &str = "meta.properties";
const CLEAN_SHUTDOWN: &str = ".kafka_cleanshutdown";
const FOUND_EMPTY: &str = ".wavetank_found_empty";
const CLEANER: &str = "cleaner-offset-checkpoint";
const CLAIM: &str = "__cluster_metadata-0/no-cleaner-of-kafka.deleted";
pub(crate) const PARTITION_METADATA: &str = "partition.metadata";
