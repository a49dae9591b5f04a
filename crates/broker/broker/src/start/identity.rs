//! The identity of a node, which is stored in the `meta.properties` of each log directory. A directory without that
//! file is formatted at startup.

use config::Config;
use protocol::{NodeId, Str, Uuid};
use rand::Rng;
use runtime::Env;
use storage::{DiskError, LogDir, MetaProperties, Startup};

/// Why a log directory cannot be used by this node.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// The directory belongs to another node.
    #[error("the log directory belongs to node {found}, this is node {own}")]
    OtherNode {
        /// The node id in `meta.properties`.
        found: NodeId,
        /// The node id in the configuration.
        own: NodeId,
    },
    /// The directory belongs to another cluster.
    #[error("the log directory belongs to cluster {found}, the configuration names {own}")]
    OtherCluster {
        /// The cluster id in `meta.properties`.
        found: String,
        /// The cluster id in the configuration.
        own: Str,
    },
    /// The new `meta.properties` could not be written.
    #[error(transparent)]
    Disk(#[from] DiskError),
}

impl IdentityError {
    /// Returns an error if a directory's properties belong to a node other than `own`, or to another cluster.
    pub(super) fn of(found: &MetaProperties, own: NodeId, cluster_id: Option<&Str>) -> Option<Self> {
        if found.node_id != own {
            return Some(Self::OtherNode { found: found.node_id, own });
        }
        let own = cluster_id.filter(|own| ***own != *found.cluster_id)?;
        Some(Self::OtherCluster { found: found.cluster_id.clone(), own: own.clone() })
    }
}

/// The identity of a node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Identity {
    /// `node.id`.
    pub node_id: NodeId,
    /// `cluster.id`, which may be any text, as in Kafka.
    pub cluster_id: Str,
    /// The id of the log directory.
    pub directory_id: Uuid,
}

impl Identity {
    /// Reads the identity from `meta.properties`, or writes it into a new directory. The cluster id of a new directory
    /// comes from the configuration, or is generated.
    pub async fn of(env: &Env, config: &Config, dir: &LogDir, startup: &Startup) -> Result<Self, IdentityError> {
        let mut rng = env.rng("identity");
        let random_uuid = || Uuid::from_halves(rng.next_u64(), rng.next_u64());
        Self::read_or_format(
            config.node_id,
            config.cluster_id.as_ref(),
            initial_controller_directory_id(config),
            dir,
            startup,
            random_uuid,
        )
        .await
    }

    /// Like [`Self::of`], with an explicit node id and cluster id. A new directory gets the id
    /// `configured_directory_id` if there is one, and otherwise a random one.
    pub(super) async fn read_or_format(
        own: NodeId,
        cluster_id: Option<&Str>,
        configured_directory_id: Option<Uuid>,
        dir: &LogDir,
        startup: &Startup,
        mut random_uuid: impl FnMut() -> Uuid,
    ) -> Result<Self, IdentityError> {
        let found = startup.properties.as_ref();
        if let Some(error) = found.and_then(|found| IdentityError::of(found, own, cluster_id)) {
            return Err(error);
        }

        let stored_cluster_id = found.map(|found| Str::from(found.cluster_id.as_str()));
        let cluster_id = stored_cluster_id.or_else(|| cluster_id.cloned());
        let cluster_id = cluster_id.unwrap_or_else(|| Str::from(random_uuid().to_string()));

        // Nothing is written if the directory has an id. One that Kafka formatted before 3.7 has none, and gets it
        // here.
        if let Some(directory_id) = found.and_then(|found| found.directory_id) {
            return Ok(Self { node_id: own, cluster_id, directory_id });
        }

        let identity =
            Self { node_id: own, cluster_id, directory_id: configured_directory_id.unwrap_or_else(random_uuid) };
        dir.write_properties(&identity.properties()).await?;
        Ok(identity)
    }

    pub(super) fn properties(&self) -> MetaProperties {
        MetaProperties {
            cluster_id: self.cluster_id.to_string(),
            node_id: self.node_id,
            directory_id: Some(self.directory_id),
        }
    }
}

/// The directory id that `wavetank.initial.controllers` lists for this node.
pub(super) fn initial_controller_directory_id(config: &Config) -> Option<Uuid> {
    config.initial_controllers()?.directory_of(config.node_id)
}
