//! `quorum-state`: the durable state of a node in the metadata quorum. It is one JSON object, which is replaced as a
//! whole.

use std::io;
use std::str::FromStr;

use protocol::{Chunks, LeaderEpoch, NodeId, Uuid};
use runtime::Disk;
use serde::{Deserialize, Serialize};

use crate::error::{DiskError, OpenError, describe_damage};
use crate::names::join;

/// The content of the file, in version 0 (static voters) or 1.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct QuorumState {
    /// The leader; [`NodeId::NONE`] if unknown.
    pub leader: NodeId,
    pub epoch: LeaderEpoch,
    /// The candidate that got the vote in this epoch; [`NodeId::NONE`] if there was none.
    pub voted: NodeId,
    /// The directory id of that candidate; [`Uuid::ZERO`] if there is none. Version 0 does not store it.
    pub voted_directory: Uuid,
    /// The voters in version 0; `None` in version 1.
    pub voters: Option<Vec<NodeId>>,
}

/// The JSON form of a quorum with static voters.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Version0 {
    cluster_id: String,
    leader_id: i32,
    leader_epoch: i32,
    voted_id: i32,
    applied_offset: i64,
    current_voters: Vec<Voter>,
    #[serde(rename = "data_version")]
    data_version: i16,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Voter {
    voter_id: i32,
}

/// The JSON form of a quorum with dynamic voters (KIP-853).
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Version1 {
    leader_id: i32,
    leader_epoch: i32,
    voted_id: i32,
    voted_directory_id: String,
    #[serde(rename = "data_version")]
    data_version: i16,
}

/// The one field that is parsed first, to choose between [`Version0`] and [`Version1`].
#[derive(Deserialize)]
struct VersionOnly {
    data_version: i16,
}

/// Why `quorum-state` cannot be parsed.
#[derive(Debug, thiserror::Error)]
pub enum QuorumStateError {
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    #[error("votedDirectoryId is `{id}`")]
    WrongDirectory { id: String },
    #[error("data_version is {version}, neither 0 nor 1")]
    UnknownVersion { version: i16 },
}

impl FromStr for QuorumState {
    type Err = QuorumStateError;

    /// Reads the JSON form.
    fn from_str(text: &str) -> Result<Self, QuorumStateError> {
        let header: VersionOnly = serde_json::from_str(text)?;
        match header.data_version {
            0 => {
                let parsed: Version0 = serde_json::from_str(text)?;
                Ok(Self {
                    leader: NodeId(parsed.leader_id),
                    epoch: LeaderEpoch(parsed.leader_epoch),
                    voted: NodeId(parsed.voted_id),
                    voted_directory: Uuid::ZERO,
                    voters: Some(parsed.current_voters.iter().map(|voter| NodeId(voter.voter_id)).collect()),
                })
            }
            1 => {
                let parsed: Version1 = serde_json::from_str(text)?;
                let id = &parsed.voted_directory_id;
                Ok(Self {
                    leader: NodeId(parsed.leader_id),
                    epoch: LeaderEpoch(parsed.leader_epoch),
                    voted: NodeId(parsed.voted_id),
                    voted_directory: Uuid::parse(id)
                        .ok_or_else(|| QuorumStateError::WrongDirectory { id: id.clone() })?,
                    voters: None,
                })
            }
            version => Err(QuorumStateError::UnknownVersion { version }),
        }
    }
}

impl QuorumState {
    /// The JSON form, as Kafka prints it.
    pub fn print(&self) -> String {
        let printed = match &self.voters {
            Some(voters) => serde_json::to_string(&Version0 {
                cluster_id: String::new(),
                leader_id: self.leader.0,
                leader_epoch: self.epoch.0,
                voted_id: self.voted.0,
                applied_offset: 0,
                current_voters: voters.iter().map(|voter| Voter { voter_id: voter.0 }).collect(),
                data_version: 0,
            }),
            None => serde_json::to_string(&Version1 {
                leader_id: self.leader.0,
                leader_epoch: self.epoch.0,
                voted_id: self.voted.0,
                voted_directory_id: self.voted_directory.to_string(),
                data_version: 1,
            }),
        };
        printed.expect("plain numbers and text")
    }
}

/// The file `quorum-state` in the directory of the metadata log.
#[derive(Clone, Debug)]
pub struct QuorumStateFile {
    disk: Disk,
    path: String,
}

impl QuorumStateFile {
    /// The file in `dir`. The directory must exist before the first [`Self::write`].
    pub fn new(disk: Disk, dir: &str) -> Self {
        Self { disk, path: join(dir, "quorum-state") }
    }

    pub const fn disk(&self) -> &Disk {
        &self.disk
    }

    /// The last written state; `None` if there is none.
    pub async fn read(&self) -> Result<Option<QuorumState>, OpenError> {
        let bytes = match self.disk.read_all(&self.path).await {
            Ok(chunks) => chunks.to_vec(),
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(DiskError::new("read", self.path.as_str(), None, error).into()),
        };
        let text = String::from_utf8_lossy(&bytes);
        let state = text.parse::<QuorumState>().map_err(|why| {
            let why = describe_damage(&text, why.to_string());
            format!(
                "{why}\n  it says whom this controller has voted for: once the other controllers have a leader, remove the file and start \
                 again; the vote of then counts no more"
            )
        });
        state.map(Some).map_err(|why| OpenError::Malformed { path: self.path.clone(), why })
    }

    /// Makes `state` durable: temporary file, fsync, rename, fsync of the directory. Only one write may run at a time.
    pub async fn write(&self, state: &QuorumState) -> Result<(), DiskError> {
        let content = Chunks::from(state.print().into_bytes());
        let done = self.disk.replace(&self.path, content).await;
        done.map_err(|error| DiskError::new("write", self.path.as_str(), None, error))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quorum_state_files_of_both_versions_written_by_kafka_round_trip() {
        let static_voters = r#"{"clusterId":"","leaderId":1,"leaderEpoch":5,"votedId":-1,"appliedOffset":0,"currentVoters":[{"voterId":1},{"voterId":2},{"voterId":3}],"data_version":0}"#;
        let dynamic = r#"{"leaderId":2,"leaderEpoch":3,"votedId":2,"votedDirectoryId":"3OgYLTKYr4_fuM3qV3Hbqg","data_version":1}"#;
        for text in [static_voters, dynamic] {
            assert_eq!(QuorumState::from_str(text).unwrap().print(), text);
        }
        assert_eq!(QuorumState::from_str(dynamic).unwrap().voted, NodeId(2));
        assert!(QuorumState::from_str(r#"{"data_version":2}"#).unwrap_err().to_string().contains("neither 0 nor 1"));
        assert!(QuorumState::from_str("").is_err());
    }
}
