//! Undoes what a manifest lists: at the end of each run, and as `simctl clean`.

use std::io;
use std::path::Path;

use crate::run::{admin, survey};
use history::counted;
use protocol::Str;
use runtime::{Address, Env};

use crate::foreign::Foreign;
use crate::hooks::Hooks;
use crate::local::SCRATCH;
use crate::login::log_in;
use crate::manifest::{Entries, Manifest};

/// What every prefix begins with.
pub const PREFIX: &str = "wavetank-";

/// Ends the faults of a run, and deletes what it has made. The manifest stays if something is left.
pub async fn finish(env: &Env, mut manifest: Manifest) -> Result<String, String> {
    let faults = manifest.entries.faults.len();
    if let Some((file, folder)) = manifest.entries.hooks.clone().filter(|_| faults > 0) {
        let hooks = Hooks::read(&file, &folder)?;
        let failures = Foreign::new(&hooks, &mut manifest, &[], 0).end_faults(env).await;
        failures.into_iter().next().map_or(Ok(()), Err)?;
    }
    Ok(format!("{} ended, {}", counted(faults, "fault"), delete(env, manifest).await?))
}

/// Deletes the topics, groups and data of a run. Returns that in words.
pub async fn delete(env: &Env, manifest: Manifest) -> Result<String, String> {
    let Entries { scratch, faults, .. } = &manifest.entries;
    let done = match scratch {
        Some(path) => remove_data(path)?,
        None => delete_on_cluster(env, &manifest.entries).await?,
    };
    if let Some(fault) = faults.first() {
        return Err(format!("the fault {} of {} has not ended", fault.word, fault.host));
    }
    manifest.remove();
    Ok(done)
}

fn remove_data(path: &Path) -> Result<String, String> {
    if !path.file_name().is_some_and(|name| name.to_string_lossy().starts_with(SCRATCH)) {
        return Err(format!("{} is no folder that a run has made", path.display()));
    }
    match std::fs::remove_dir_all(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(format!("failed to remove {}: {error}", path.display()))
        }
        _ => Ok("the brokers' data removed".to_owned()),
    }
}

async fn delete_on_cluster(env: &Env, entries: &Entries) -> Result<String, String> {
    let Entries { prefix, topics, cluster_id, .. } = entries;
    if !prefix.strip_prefix(PREFIX).is_some_and(|id| id.len() > 1 && id.ends_with('-')) {
        return Err(format!("`{prefix}` is no prefix of a run"));
    }
    let bootstrap: Vec<Address> = entries.bootstrap.iter().filter_map(|address| Address::parse(address)).collect();
    log_in(env, entries.command_config.as_deref())?;
    let found = survey(env, &bootstrap).await?.cluster_id;
    if found != *cluster_id {
        return Err(format!(
            "the run was on the cluster {cluster_id}, and {found} is at its address; if that one is gone, delete this file"
        ));
    }
    let admin = admin(env, &bootstrap);
    let failed = |error: client::AdminError| error.to_string();
    let names: Vec<Str> =
        topics.keys().filter(|name| name.starts_with(prefix)).map(|name| name.as_str().into()).collect();
    let mut deleted = 0;
    for (name, topic) in &admin.metadata(&names).await.map_err(failed)?.topics {
        // A topic with another id is another's. One without an id was being created when the run ended.
        if !topic.id.is_zero() && topics[name.as_str()].as_ref().is_none_or(|id| *id == topic.id.to_string()) {
            admin.delete_topic(topic.id).await.map_err(|error| format!("failed to delete {name}: {error}"))?;
            deleted += 1;
        }
    }
    let mut groups = admin.list_groups().await.map_err(failed)?;
    groups.retain(|group| group.starts_with(prefix.as_str()));
    for group in &groups {
        admin.remove_group(group).await.map_err(|error| format!("failed to delete the group {group}: {error}"))?;
    }
    Ok(format!("{} and {} deleted", counted(deleted, "topic"), counted(groups.len(), "group")))
}
