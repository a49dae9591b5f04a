//! Checks that all directories of a node belong to that node and to one cluster, before any of them is modified.

use config::{Config, InitialControllers};
use protocol::Str;
use runtime::Env;
use storage::{LogDir, OpenError};

use super::identity::IdentityError;
use crate::quorum::METADATA_TOPIC;

/// Checks the directories, and returns the cluster id from the configuration or from a formatted directory. A node with
/// a single directory needs no cross-check, and gets only the configured id.
pub async fn check(env: &Env, config: &Config) -> Result<Option<Str>, OpenError> {
    let layout = config.layout();
    let mut cluster_id = config.cluster_id.clone();
    if layout.all().count() == 1 {
        return Ok(cluster_id);
    }

    let metadata_log = format!("{METADATA_TOPIC}-0");
    let mut is_metadata_dir_blank = false;
    for name in layout.all() {
        let disk = env.disk(name);
        let is_metadata_dir = *name == layout.for_metadata;
        let has_metadata_log = disk.list(&metadata_log).await.is_ok();
        if has_metadata_log && !is_metadata_dir {
            // The node would create a second, empty metadata log in the configured directory, and so forget its votes.
            let why = format!(
                "the metadata log is expected in {}\n  set `metadata.log.dir={name}`, or move the log there",
                layout.for_metadata
            );
            return Err(OpenError::Malformed { path: format!("{name}/{metadata_log}"), why });
        }
        if !is_metadata_dir && !config.is_broker {
            continue;
        }

        // A read error is skipped here, because it is reported when the directory is opened.
        let Ok(properties) = LogDir::read_properties(&disk).await else { continue };
        let Some(properties) = properties else {
            is_metadata_dir_blank |= is_metadata_dir && !has_metadata_log;
            continue;
        };

        if let Some(error) = IdentityError::of(&properties, config.node_id, cluster_id.as_ref()) {
            let why = format!("{error}\n  mount this node's disk there, or correct the configuration");
            return Err(OpenError::Malformed { path: name.clone(), why });
        }

        // A blank metadata directory next to a formatted log directory is probably a disk that is not mounted.
        if is_metadata_dir_blank && is_only_voter(config) {
            let why = format!(
                "it has no metadata log although {name} is formatted, and no other controller has a copy\n  mount its \
                 disk; to start a new cluster without the old topics, empty all log directories"
            );
            return Err(OpenError::Malformed { path: layout.for_metadata.clone(), why });
        }
        cluster_id = Some(Str::from(properties.cluster_id));
    }
    Ok(cluster_id)
}

/// Whether a node with an empty metadata log would start a quorum of its own.
fn is_only_voter(config: &Config) -> bool {
    match config.initial_controllers() {
        Some(InitialControllers::Standalone) => true,
        Some(InitialControllers::Listed(voters)) => voters.len() == 1,
        _ => config.is_controller && config.voters.len() == 1,
    }
}
