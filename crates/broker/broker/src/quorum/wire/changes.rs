//! Builds and validates AddRaftVoter, RemoveRaftVoter and UpdateRaftVoter requests (KIP-853).

use std::time::Duration;

use protocol::messages::voters_record::Endpoint;
use protocol::messages::{
    AddRaftVoterRequest, RemoveRaftVoterRequest, UpdateRaftVoterRequest, add_raft_voter_request as add,
    update_raft_voter_request as update,
};
use protocol::{ErrorCode, LeaderEpoch, NodeId, Str, Uuid};
use raft::VoterKey;

use super::Identity;
use crate::quorum::change::ChangeError;
use crate::quorum::voters::{Entry, entry};

/// Converts endpoints to the endpoint type of another message. Listener names become upper case, as in Kafka.
macro_rules! convert_endpoints {
    ($endpoints:expr, $($kind:ident)::+) => {
        Vec::from_iter($endpoints.iter().map(|it| $($kind)::+ {
            name: Str::from(it.name.to_ascii_uppercase()),
            host: it.host.detached(),
            port: it.port,
            ..Default::default()
        }))
    };
}

impl Identity {
    pub(crate) fn check_cluster_of_change(&self, cluster_id: Option<&Str>) -> Result<(), ChangeError> {
        let why = "the request names another cluster id than the `meta.properties` of this node";
        self.check_cluster(cluster_id).map_err(|code| ChangeError::new(code, why))
    }

    pub(crate) fn add_voter_request(&self, voter: &Entry, timeout: Duration) -> AddRaftVoterRequest {
        AddRaftVoterRequest {
            cluster_id: Some(self.cluster_id.clone()),
            timeout_ms: i32::try_from(timeout.as_millis()).unwrap_or(i32::MAX),
            voter_id: voter.voter_id,
            voter_directory_id: voter.voter_directory_id,
            listeners: convert_endpoints!(voter.endpoints, add::Listener),
            ..Default::default()
        }
    }

    pub(crate) fn read_add_voter(&self, request: &AddRaftVoterRequest) -> Result<Entry, ChangeError> {
        let voter = entry(
            validate_voter_key(request.voter_id, request.voter_directory_id)?,
            convert_endpoints!(request.listeners, Endpoint),
        );
        self.endpoint_of(&voter)?;
        Ok(voter)
    }

    pub(crate) fn remove_voter_request(&self, voter: VoterKey) -> RemoveRaftVoterRequest {
        RemoveRaftVoterRequest {
            cluster_id: Some(self.cluster_id.clone()),
            voter_id: voter.id.0,
            voter_directory_id: voter.directory,
            ..Default::default()
        }
    }

    pub(crate) fn read_remove_voter(&self, request: &RemoveRaftVoterRequest) -> Result<VoterKey, ChangeError> {
        validate_voter_key(request.voter_id, request.voter_directory_id)
    }

    pub(crate) fn update_voter_request(&self, voter: &Entry, epoch: LeaderEpoch) -> UpdateRaftVoterRequest {
        let mut request = UpdateRaftVoterRequest {
            cluster_id: Some(self.cluster_id.clone()),
            current_leader_epoch: epoch.0,
            voter_id: voter.voter_id,
            voter_directory_id: voter.voter_directory_id,
            listeners: convert_endpoints!(voter.endpoints, update::Listener),
            ..Default::default()
        };
        request.kraft_version_feature.min_supported_version = voter.kraft_version_feature.min_supported_version;
        request.kraft_version_feature.max_supported_version = voter.kraft_version_feature.max_supported_version;
        request
    }

    pub(crate) fn read_update_voter(&self, request: &UpdateRaftVoterRequest) -> Result<Entry, ChangeError> {
        let voter = entry(
            validate_voter_key(request.voter_id, request.voter_directory_id)?,
            convert_endpoints!(request.listeners, Endpoint),
        );
        self.endpoint_of(&voter)?;
        let versions = &request.kraft_version_feature;
        self.with_kraft_versions(voter, versions.min_supported_version, versions.max_supported_version)
    }

    /// The voter's endpoint for this node's controller listener. A voter without one is rejected.
    pub fn endpoint_of<'a>(&self, voter: &'a Entry) -> Result<&'a Endpoint, ChangeError> {
        let why = "the voter has no endpoint for the first of the leader's `controller.listener.names`";
        let found = voter.endpoints.iter().find(|endpoint| endpoint.name.eq_ignore_ascii_case(&self.listener));
        found.ok_or(ChangeError::new(ErrorCode::InvalidRequest, why))
    }

    /// Sets the voter's supported `kraft.version` range, which must include the quorum's current level.
    pub(crate) fn with_kraft_versions(&self, mut voter: Entry, min: i16, max: i16) -> Result<Entry, ChangeError> {
        if min < 0 || !(min..=max).contains(&self.voters.kraft_version()) {
            return Err(ChangeError::new(ErrorCode::InvalidRequest, "the voter lacks the quorum's `kraft.version`"));
        }
        voter.kraft_version_feature.min_supported_version = min;
        voter.kraft_version_feature.max_supported_version = max;
        Ok(voter)
    }
}

fn validate_voter_key(id: i32, directory: Uuid) -> Result<VoterKey, ChangeError> {
    if id < 0 || directory.is_zero() {
        return Err(ChangeError::new(ErrorCode::InvalidRequest, "a voter needs an id and a directory id"));
    }
    Ok(VoterKey { id: NodeId(id), directory })
}
