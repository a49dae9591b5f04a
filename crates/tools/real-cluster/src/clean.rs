//! Undoes what a manifest lists: at the end of each run, and as `simctl clean`.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::run::{PREFIX, SurveyError, admin, survey};
use client::{Admin, AdminError};
use protocol::{ApiKey, ErrorCode, Str, Uuid};
use runtime::{Address, Env};
use server::ClientFileError;
use wording::counted;

use crate::foreign::{CallError, Foreign};
use crate::hooks::Hooks;
use crate::local::SCRATCH;
use crate::login::log_in;
use crate::manifest::{Entries, Manifest, ManifestError};
use traced_nodes::command_file::CommandFileError;

/// How long brokers may take to forget what they have deleted, and the time between two looks at that.
const FORGETTING: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The first version of DeleteTopics with the ids of topics.
const DELETES_BY_ID: i16 = 6;

/// Why something of a run is left.
#[derive(Debug, thiserror::Error)]
pub enum CleanError {
    #[error(transparent)]
    Manifest(#[from] ManifestError),
    #[error(transparent)]
    HooksFile(#[from] CommandFileError),
    #[error(transparent)]
    EndFault(#[from] CallError),
    #[error("the {word} fault on {host} has not been healed")]
    FaultLeft { word: String, host: String },
    #[error("{} was not created by a run", path.display())]
    ForeignFolder { path: PathBuf },
    #[error("failed to remove {}: {error}", path.display())]
    RemoveFolder { path: PathBuf, error: io::Error },
    #[error("`{prefix}` is not a valid run prefix")]
    ForeignPrefix { prefix: String },
    #[error(transparent)]
    Login(#[from] ClientFileError),
    #[error(transparent)]
    Survey(#[from] SurveyError),
    #[error(
        "the run used cluster {expected}, but its address now belongs to cluster {found}; if the old cluster is \
         gone, delete this file"
    )]
    OtherCluster { expected: String, found: String },
    #[error(transparent)]
    List(#[from] AdminError),
    #[error("failed to delete {name}: {error}")]
    DeleteTopic { name: Str, error: AdminError },
    #[error("failed to delete the group {name}: {error}")]
    DeleteGroup { name: Str, error: AdminError },
    #[error("{name} still exists, although the cluster accepted the request to delete it")]
    Left { name: Str },
    #[error("{words}")]
    GroupsKept { words: String },
}

/// What a clean-up has done.
pub(crate) struct CleanupResult {
    pub words: String,
    /// Whether groups stay that the user cannot delete. They expire, and a later clean-up finds that.
    has_kept_groups: bool,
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
    let CleanupResult { words, has_kept_groups } = delete(env, manifest).await?;
    let words = format!("{} ended, {words}", counted(faults, "fault"));
    if has_kept_groups { Err(CleanError::GroupsKept { words }) } else { Ok(words) }
}

/// Deletes the topics, groups and data of a run.
pub(crate) async fn delete(env: &Env, manifest: Manifest) -> Result<CleanupResult, CleanError> {
    let Entries { scratch, faults, .. } = &manifest.entries;
    let cleaned = match scratch {
        Some(path) => CleanupResult { words: remove_data(path)?, has_kept_groups: false },
        None => delete_on_cluster(env, &manifest.entries).await?,
    };
    if let Some(fault) = faults.first() {
        return Err(CleanError::FaultLeft { word: fault.word.clone(), host: fault.host.clone() });
    }
    if !cleaned.has_kept_groups {
        manifest.remove();
    }
    Ok(cleaned)
}

fn remove_data(path: &Path) -> Result<String, CleanError> {
    if !path.file_name().is_some_and(|name| name.to_string_lossy().starts_with(SCRATCH)) {
        return Err(CleanError::ForeignFolder { path: path.to_owned() });
    }
    match std::fs::remove_dir_all(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(CleanError::RemoveFolder { path: path.to_owned(), error })
        }
        _ => Ok("broker data removed".to_owned()),
    }
}

async fn delete_on_cluster(env: &Env, entries: &Entries) -> Result<CleanupResult, CleanError> {
    let Entries { prefix, cluster_id, .. } = entries;
    if !prefix.rsplit_once(PREFIX).is_some_and(|(_, id)| id.len() > 1 && id.ends_with('-')) {
        return Err(CleanError::ForeignPrefix { prefix: prefix.clone() });
    }
    let bootstrap: Vec<Address> = entries.bootstrap.iter().filter_map(|address| Address::parse(address)).collect();
    log_in(env, entries.command_config.as_deref())?;
    let found = survey(env, &bootstrap).await?;
    if found.cluster_id != *cluster_id {
        return Err(CleanError::OtherCluster { expected: cluster_id.clone(), found: found.cluster_id });
    }
    let admin = admin(env, &bootstrap);
    let deletes_by_id = found.versions.contains(ApiKey::DeleteTopics, DELETES_BY_ID);
    // A group goes with the last topic of its offsets on some brokers, and would not be counted.
    let groups = own_groups(&admin, prefix).await?;
    let topics = own_topics(&admin, entries).await?;
    for (name, id) in &topics {
        let deleted = if deletes_by_id && !id.is_zero() {
            admin.delete_topic(*id).await
        } else {
            admin.delete_topic_named(name).await
        };
        deleted.map_err(|error| CleanError::DeleteTopic { name: name.clone(), error })?;
    }
    let mut kept = BTreeSet::new();
    let mut why_kept = ErrorCode::None;
    for group in groups.iter().flatten() {
        // The properties of a group outlast it.
        if found.versions.get(ApiKey::ShareGroupDescribe).is_some() && admin.describe_share_group(group).await.is_ok() {
            let unset = scenario::queues::property_names().map(|name| (name.to_owned(), None)).collect();
            let altered = admin.alter_group(group, &unset).await;
            altered.map_err(|error| CleanError::DeleteGroup { name: group.clone(), error })?;
        }
        match admin.remove_group(group).await {
            Ok(()) => {}
            Err(AdminError::Code {
                code: code @ (ErrorCode::GroupAuthorizationFailed | ErrorCode::UnsupportedVersion),
                ..
            }) => {
                kept.insert(group.clone());
                why_kept = code;
            }
            Err(error) => return Err(CleanError::DeleteGroup { name: group.clone(), error }),
        }
    }
    await_gone(&admin, entries, &kept).await?;

    let topics = counted(topics.len(), "topic");
    let mut words = match groups {
        Some(groups) => format!("{topics} and {} deleted", counted(groups.len() - kept.len(), "group")),
        None => format!("{topics} deleted; the cluster does not list groups for this user"),
    };
    if !kept.is_empty() {
        words += &format!("; {} left to expire ({why_kept})", counted(kept.len(), "group"));
    }
    Ok(CleanupResult { words, has_kept_groups: !kept.is_empty() })
}

/// Looks again, until the cluster has no topic of the run, and of its groups only those that are `kept`.
async fn await_gone(admin: &Admin, entries: &Entries, kept: &BTreeSet<Str>) -> Result<(), CleanError> {
    let env = admin.cluster().env();
    let due = env.mono() + FORGETTING;
    loop {
        let topics = own_topics(admin, entries).await?.into_iter().map(|(name, _)| name);
        let groups = own_groups(admin, &entries.prefix).await?.unwrap_or_default();
        match topics.chain(groups.difference(kept).cloned()).next() {
            None => return Ok(()),
            Some(name) if env.mono() >= due => return Err(CleanError::Left { name }),
            Some(_) => env.sleep(POLL_INTERVAL).await,
        }
    }
}

/// The topics of a run that the cluster has, with their ids. An id is zero if the cluster has none.
async fn own_topics(admin: &Admin, entries: &Entries) -> Result<Vec<(Str, Uuid)>, CleanError> {
    let names = entries.topics.keys().filter(|name| name.starts_with(&entries.prefix));
    let names: Vec<Str> = names.map(|name| name.as_str().into()).collect();
    let mut own = Vec::new();
    for (name, topic) in &admin.metadata(&names).await?.topics {
        // The manifest has no id of a topic that was being created when the run ended.
        let is_anothers = match entries.topics.get(name.as_str()) {
            Some(Some(id)) => !topic.id.is_zero() && *id != topic.id.to_string(),
            Some(None) => false,
            None => true,
        };
        match topic.error {
            ErrorCode::UnknownTopicOrPartition => {}
            code @ ErrorCode::TopicAuthorizationFailed => {
                let error = AdminError::Code {
                    code,
                    message: "the user is not authorized to check whether it exists".to_owned(),
                };
                return Err(CleanError::DeleteTopic { name: name.clone(), error });
            }
            _ if is_anothers => {}
            _ => own.push((name.clone(), topic.id)),
        }
    }
    Ok(own)
}

async fn own_groups(admin: &Admin, prefix: &str) -> Result<Option<BTreeSet<Str>>, CleanError> {
    let mut groups = visible_groups(admin).await?;
    if let Some(groups) = &mut groups {
        groups.retain(|group| group.starts_with(prefix));
    }
    Ok(groups)
}

/// The groups that the user may describe. `None` if the cluster lists none, or only for its administrators.
pub(crate) async fn visible_groups(admin: &Admin) -> Result<Option<BTreeSet<Str>>, AdminError> {
    match admin.list_groups().await {
        Err(AdminError::Code {
            code: ErrorCode::ClusterAuthorizationFailed | ErrorCode::UnsupportedVersion, ..
        }) => Ok(None),
        listed => listed.map(Some),
    }
}
