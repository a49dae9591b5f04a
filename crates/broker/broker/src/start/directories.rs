//! Opens the directories of a node at startup, and marks them as clean at shutdown.

use std::sync::Arc;

use config::Config;
use instrument::inject;
use protocol::{BrokerEpoch, Uuid};
use rand::Rng;
use runtime::{Disk, Env};
use storage::{DiskError, LogDir, OpenError, Startup};

use super::error::StartError;
use super::identity::{Identity, IdentityError, initial_controller_directory_id};
use super::ownership;
use super::reserve::Reserves;
use crate::quorum::METADATA_TOPIC;
use crate::shard::{Directory, Shards, Storage, announce_offline};

/// The opened directories of a node.
pub struct OpenedDirectories {
    /// The directory of the metadata log.
    pub metadata_dir: LogDir,
    /// The node's identity, with the id of the metadata directory.
    pub identity: Identity,
    /// The entries of `log.dirs` that could be opened. A broker has at least one.
    pub for_replicas: Vec<Directory>,
}

/// Opens all directories, and formats the new ones.
pub async fn open(env: &Env, config: &Config, reserves: &mut Reserves) -> Result<OpenedDirectories, StartError> {
    let layout = config.layout();
    let cluster_id = ownership::check(env, config).await?;

    // The metadata directory comes first, because it determines the identity that the others must match.
    let (mut metadata_dir, startup) = LogDir::open(reserves.open(env, config, &layout.for_metadata).await).await?;
    log_findings(&layout.for_metadata, &startup);
    if config.is_broker
        && layout.for_replicas.contains(&layout.for_metadata)
        && may_have_been_wiped(config, &metadata_dir, &startup)
    {
        metadata_dir.note_found_empty().await.map_err(OpenError::Disk)?;
    }
    let identity = Identity::of(env, &Config { cluster_id, ..config.clone() }, &metadata_dir, &startup).await?;
    let storage = Storage { dir: metadata_dir.clone(), startup: Arc::new(startup) };
    let mut opened = OpenedDirectories { metadata_dir, identity, for_replicas: Vec::new() };
    if !config.is_broker {
        return Ok(opened);
    }

    // A directory with a disk error goes offline, and the broker starts as long as one is left. Any other error stops
    // the startup.
    let mut failure = None;
    for name in layout.for_replicas {
        if name == layout.for_metadata {
            opened.for_replicas.push(Directory { name, id: opened.identity.directory_id, storage: storage.clone() });
            continue;
        }
        match opened.open_additional(env, &name, reserves.open(env, config, &name).await).await {
            Ok(AdditionalDirectory { mut dir, mut startup, id }) => {
                opened.check_unique_id(&name, id)?;
                dir.keep_own_files_in(&opened.metadata_dir, id, &mut startup).await?;
                log_findings(&name, &startup);
                opened.for_replicas.push(Directory { name, id, storage: Storage { dir, startup: Arc::new(startup) } });
            }
            Err(StartError::LogDir(OpenError::Disk(error)) | StartError::Identity(IdentityError::Disk(error))) => {
                announce_offline(env, &name, &error.to_string());
                failure = Some(error);
            }
            Err(StartError::LogDir(error)) => {
                return Err(OpenError::Malformed { path: name, why: error.to_string() }.into());
            }
            Err(error) => return Err(OpenError::Malformed { path: name, why: error.to_string() }.into()),
        }
    }

    match failure {
        Some(error) if opened.for_replicas.is_empty() => Err(OpenError::Disk(error).into()),
        _ => Ok(opened),
    }
}

/// Whether the metadata directory is empty although the cluster may already know its directory id, from
/// `meta.properties` or `wavetank.initial.controllers`.
///
/// Its emptiness is then the only sign that replicas may have been lost, and that sign disappears when this startup
/// creates the metadata log. So the caller records it on the disk. A directory that gets a new random id needs no such
/// record, because the changed id shows the loss.
fn may_have_been_wiped(config: &Config, metadata_dir: &LogDir, startup: &Startup) -> bool {
    inject!(metadata_log_hides_empty_disk, return false);
    if metadata_dir.had_checkpoint() || startup.partitions.iter().any(|log| log.partition.topic != METADATA_TOPIC) {
        return false;
    }

    match &startup.properties {
        // `kafka-storage format` may have created the folder of the metadata log, but without a topic id.
        Some(_) => startup.partitions.iter().all(|log| log.topic_id.is_none()),
        None => initial_controller_directory_id(config).is_some(),
    }
}

/// A log directory other than the metadata directory.
struct AdditionalDirectory {
    dir: LogDir,
    startup: Startup,
    id: Uuid,
}

impl OpenedDirectories {
    /// Opens a log directory other than the metadata directory, and formats it if it has no id.
    async fn open_additional(&self, env: &Env, name: &str, disk: Disk) -> Result<AdditionalDirectory, StartError> {
        let (dir, startup) = LogDir::open(disk).await?;
        let mut rng = env.rng(&format!("identity/{name}"));
        let random_uuid = || Uuid::from_halves(rng.next_u64(), rng.next_u64());
        let Identity { node_id, cluster_id, .. } = &self.identity;
        let identity = Identity::read_or_format(*node_id, Some(cluster_id), None, &dir, &startup, random_uuid).await?;

        // After a crash, the directory entries of the logs that were found may not be durable yet.
        dir.sync_names().await.map_err(OpenError::Disk)?;
        Ok(AdditionalDirectory { dir, startup, id: identity.directory_id })
    }

    /// Rejects a directory whose id another directory of this node already has.
    fn check_unique_id(&self, name: &str, id: Uuid) -> Result<(), OpenError> {
        if id == self.identity.directory_id || self.for_replicas.iter().any(|other| other.id == id) {
            let why = format!("another directory of this node has directory.id={id}, too: is one a copy or a link?");
            return Err(OpenError::Malformed { path: format!("{name}/meta.properties"), why });
        }
        Ok(())
    }
}

fn log_findings(directory: &str, startup: &Startup) {
    if startup.properties.is_none() {
        tracing::info!(directory, "formatting a new log directory");
    }
    for note in &startup.notes {
        tracing::warn!(directory, "{note}");
    }
}

/// The broker epoch at the last shutdown, if every entry of `log.dirs` has a clean shutdown file with that epoch.
/// Otherwise [`BrokerEpoch::NONE`], which tells the controller that the shutdown was unclean.
pub fn previous_epoch(config: &Config, opened: &[Directory]) -> BrokerEpoch {
    let first = opened[0].storage.startup.clean;
    let agreeing = opened.iter().filter(|directory| directory.storage.startup.clean == first).count();
    match first {
        Some(epoch) if agreeing == config.layout().for_replicas.len() => epoch,
        _ => BrokerEpoch::NONE,
    }
}

/// Writes the clean shutdown file of each online directory. If any directory is offline, the files contain no broker
/// epoch: the broker has lost replicas, even if that directory is removed from `log.dirs` before the next startup.
pub async fn mark_clean(shards: &Shards, epoch: BrokerEpoch) -> Result<(), DiskError> {
    let directories = shards.directories();
    let epoch = if directories.offline_count() == 0 { epoch } else { BrokerEpoch::NONE };
    for index in (0..directories.all.len()).filter(|index| !directories.is_offline(*index)) {
        directories.dir(index).mark_clean(epoch).await?;
    }
    Ok(())
}
