//! Undoes what a manifest lists: at the end of each run, and as `simctl clean`.

use std::io;
use std::path::{Path, PathBuf};

use crate::run::{SurveyError, admin, survey};
use client::AdminError;
use history::counted;
use protocol::Str;
use runtime::{Address, Env};
use server::ClientFileError;

use crate::foreign::{CallError, Foreign};
use crate::hooks::{Hooks, HooksFileError};
use crate::local::SCRATCH;
use crate::login::log_in;
use crate::manifest::{Entries, Manifest, ManifestError};

/// What every prefix begins with.
pub const PREFIX: &str = "wavetank-";

/// Why something of a run is left.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CleanError {
    #[error(transparent)]
    Manifest(#[from] ManifestError),
    #[error(transparent)]
    HooksFile(#[from] HooksFileError),
    #[error(transparent)]
    EndFault(#[from] CallError),
    #[error("the fault {word} of {host} has not ended")]
    FaultLeft { word: String, host: String },
    #[error("{} is no folder that a run has made", path.display())]
    ForeignFolder { path: PathBuf },
    #[error("failed to remove {}: {error}", path.display())]
    RemoveFolder { path: PathBuf, error: io::Error },
    #[error("`{prefix}` is no prefix of a run")]
    ForeignPrefix { prefix: String },
    #[error(transparent)]
    Login(#[from] ClientFileError),
    #[error(transparent)]
    Survey(#[from] SurveyError),
    #[error(
        "the run was on the cluster {expected}, and {found} is at its address; if that one is gone, delete this file"
    )]
    OtherCluster { expected: String, found: String },
    #[error(transparent)]
    List(#[from] AdminError),
    #[error("failed to delete {name}: {error}")]
    DeleteTopic { name: Str, error: AdminError },
    #[error("failed to delete the group {name}: {error}")]
    DeleteGroup { name: Str, error: AdminError },
}

/// Ends the faults of a run, and deletes what it has made. The manifest stays if something is left.
pub async fn finish(env: &Env, mut manifest: Manifest) -> Result<String, CleanError> {
    let faults = manifest.entries.faults.len();
    if faults > 0
        && let Some((file, folder)) = &manifest.entries.hooks
    {
        let hooks = Hooks::read(file, folder)?;
        let failures = Foreign::new(&hooks, &mut manifest, &[], 0).end_faults(env).await;
        if let Some(first) = failures.into_iter().next() {
            return Err(first.into());
        }
    }
    Ok(format!("{} ended, {}", counted(faults, "fault"), delete(env, manifest).await?))
}

/// Deletes the topics, groups and data of a run. Returns that in words.
pub async fn delete(env: &Env, manifest: Manifest) -> Result<String, CleanError> {
    let Entries { scratch, faults, .. } = &manifest.entries;
    let done = match scratch {
        Some(path) => remove_data(path)?,
        None => delete_on_cluster(env, &manifest.entries).await?,
    };
    if let Some(fault) = faults.first() {
        return Err(CleanError::FaultLeft { word: fault.word.clone(), host: fault.host.clone() });
    }
    manifest.remove();
    Ok(done)
}

fn remove_data(path: &Path) -> Result<String, CleanError> {
    if !path.file_name().is_some_and(|name| name.to_string_lossy().starts_with(SCRATCH)) {
        return Err(CleanError::ForeignFolder { path: path.to_owned() });
    }
    match std::fs::remove_dir_all(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(CleanError::RemoveFolder { path: path.to_owned(), error })
        }
        _ => Ok("the brokers' data removed".to_owned()),
    }
}

async fn delete_on_cluster(env: &Env, entries: &Entries) -> Result<String, CleanError> {
    let Entries { prefix, topics, cluster_id, .. } = entries;
    if !prefix.strip_prefix(PREFIX).is_some_and(|id| id.len() > 1 && id.ends_with('-')) {
        return Err(CleanError::ForeignPrefix { prefix: prefix.clone() });
    }
    let bootstrap: Vec<Address> = entries.bootstrap.iter().filter_map(|address| Address::parse(address)).collect();
    log_in(env, entries.command_config.as_deref())?;
    let found = survey(env, &bootstrap).await?.cluster_id;
    if found != *cluster_id {
        return Err(CleanError::OtherCluster { expected: cluster_id.clone(), found });
    }
    let admin = admin(env, &bootstrap);
    let names: Vec<Str> =
        topics.keys().filter(|name| name.starts_with(prefix)).map(|name| name.as_str().into()).collect();
    let mut deleted = 0;
    for (name, topic) in &admin.metadata(&names).await?.topics {
        // A topic with another id is another's. One without an id was being created when the run ended.
        if !topic.id.is_zero() && topics[name.as_str()].as_ref().is_none_or(|id| *id == topic.id.to_string()) {
            admin
                .delete_topic(topic.id)
                .await
                .map_err(|error| CleanError::DeleteTopic { name: name.clone(), error })?;
            deleted += 1;
        }
    }
    let mut groups = admin.list_groups().await?;
    groups.retain(|group| group.starts_with(prefix.as_str()));
    for group in &groups {
        admin.remove_group(group).await.map_err(|error| CleanError::DeleteGroup { name: group.clone(), error })?;
    }
    Ok(format!("{} and {} deleted", counted(deleted, "topic"), counted(groups.len(), "group")))
}
