//! Handles AddRaftVoter, RemoveRaftVoter and UpdateRaftVoter (KIP-853), with the same checks in the same order as
//! Kafka.
//!
//! The quorum validates and writes a voter change. But the active controller assigns the offsets in its epoch, so a
//! change takes three steps:
//!
//! 1. The quorum checks the change without making it, so that a refused change rarely wastes a record.
//! 2. The controller reserves an offset by proposing a no-op record.
//! 3. The quorum checks the change again, and writes the new voter set in place of that record.

use std::cmp::Ordering;
use std::time::Duration;

use instrument::{Timer, TimerKind};
use metadata::feature::KRAFT_VERSION;
use protocol::messages::{
    AddRaftVoterRequest, AddRaftVoterResponse, ApiVersionsRequest, RemoveRaftVoterRequest, RemoveRaftVoterResponse,
    UpdateRaftVoterRequest,
};
use protocol::{ApiKey, ErrorCode, Str};
use raft::ChangeRefusal;
use runtime::credentials::Peer;
use runtime::{Address, Env};
use tokio::sync::oneshot;
use transport::client::{Channel, ChannelOptions, ClientOptions};
use transport::server::{Reply, RequestContext, RequestFrame, ServiceResponse};

use super::envelope::NotControllerFlag;
use super::task::Handle;
use crate::quorum::{self, Change, ChangeError, ChangeRequest, Entry};

const CHANGE_TIMER: Timer =
    Timer::of(TimerKind::Timeout, "controller.quorum.request.timeout.ms", "a change of the voters");

const LEADER_POLL_TIMER: Timer = Timer::fixed(TimerKind::Repeat, "the next attempt to find the quorum leader");
const LEADER_POLL_INTERVAL: Duration = Duration::from_millis(50);

type Outcome = Result<(), ChangeError>;

/// Lets a broker reject an AddRaftVoter or RemoveRaftVoter with a wrong cluster id, instead of forwarding it. Returns
/// `None` if the request should be forwarded.
pub(crate) fn refuse_other_cluster(
    quorum: &quorum::Handle,
    context: &RequestContext,
    frame: &RequestFrame,
) -> Option<ServiceResponse> {
    let cluster_id = match context.api_key {
        ApiKey::AddRaftVoter => frame.decode::<AddRaftVoterRequest>(context.api_version).map(|it| it.cluster_id),
        _ => frame.decode::<RemoveRaftVoterRequest>(context.api_version).map(|it| it.cluster_id),
    };
    let Ok(cluster_id) = cluster_id else { return Some(ServiceResponse::CLOSE) };
    let error = quorum.identity().check_cluster_of_change(cluster_id.as_ref()).err()?;
    Some(ServiceResponse::Now(reply(quorum, context, Err(error))))
}

fn reply(quorum: &quorum::Handle, context: &RequestContext, outcome: Outcome) -> Reply {
    let code = outcome.err().map_or(ErrorCode::None, |error| error.code);
    let error_code = code.code();
    let error_message = outcome.err().map(|error| Str::from_static(error.why));
    match context.api_key {
        ApiKey::AddRaftVoter => {
            context.reply(&AddRaftVoterResponse { error_code, error_message, ..Default::default() })
        }
        ApiKey::RemoveRaftVoter => {
            context.reply(&RemoveRaftVoterResponse { error_code, error_message, ..Default::default() })
        }
        _ => context.reply(&quorum.update_voter_response(code)),
    }
}

enum Request {
    Add(AddRaftVoterRequest),
    Remove(RemoveRaftVoterRequest),
    Update(UpdateRaftVoterRequest),
}

/// Handles one AddRaftVoter, RemoveRaftVoter or UpdateRaftVoter request.
pub(super) struct VoterChangeHandler {
    pub env: Env,
    pub controller: Handle,
    pub quorum: quorum::Handle,
}

impl VoterChangeHandler {
    /// Starts to handle the request. Returns `None` if it cannot be decoded.
    pub fn call(
        self,
        context: RequestContext,
        frame: &RequestFrame,
        not_controller: Option<NotControllerFlag>,
    ) -> Option<ServiceResponse> {
        let request = match context.api_key {
            ApiKey::AddRaftVoter => Request::Add(frame.decode(context.api_version).ok()?),
            ApiKey::RemoveRaftVoter => Request::Remove(frame.decode(context.api_version).ok()?),
            _ => Request::Update(frame.decode(context.api_version).ok()?),
        };

        Some(ServiceResponse::later(async move {
            // As in Kafka, the timeout in an AddRaftVoter has no effect.
            let timeout = self.quorum.identity().request_timeout;
            let outcome = self.env.timeout(timeout, self.serve(request)).await.unwrap_or_else(|_| {
                CHANGE_TIMER.ran_out(timeout);
                Err(ChangeError::new(ErrorCode::RequestTimedOut, "the change is not committed, but may still be"))
            });
            if let Some(not_controller) = not_controller {
                not_controller.set(outcome.is_err_and(|error| error.code == ErrorCode::NotLeaderOrFollower));
            }
            reply(&self.quorum, &context, outcome)
        }))
    }

    async fn serve(&self, request: Request) -> Outcome {
        match request {
            Request::Add(request) => self.add_voter(&request).await,
            Request::Remove(request) => self.remove_voter(&request).await,
            Request::Update(request) => self.update_voter(&request).await,
        }
    }

    async fn add_voter(&self, request: &AddRaftVoterRequest) -> Outcome {
        self.check_is_leader(request.cluster_id.as_ref(), None)?;
        let voter = self.quorum.identity().read_add_voter(request)?;

        let precheck = self.quorum.check_change(&Change::Add(voter.clone())).await;
        // A new voter that lags is not refused yet, because it may catch up during the ApiVersions request.
        if precheck != Err(ChangeRefusal::NotCaughtUp) {
            precheck?;
        }

        let voter = self.query_kraft_versions(voter).await?;
        self.write_change(Change::Add(voter), request.ack_when_committed).await
    }

    async fn remove_voter(&self, request: &RemoveRaftVoterRequest) -> Outcome {
        self.check_is_leader(request.cluster_id.as_ref(), None)?;
        let voter = self.quorum.identity().read_remove_voter(request)?;
        self.write_change(Change::Remove(voter), true).await
    }

    async fn update_voter(&self, request: &UpdateRaftVoterRequest) -> Outcome {
        self.check_is_leader(request.cluster_id.as_ref(), Some(request.current_leader_epoch))?;
        let voter = self.quorum.identity().read_update_voter(request)?;

        if self.quorum.kraft_version() == 0 {
            // With static voters there is nothing to store, not even for a later upgrade: every Fetch tells the leader
            // the voter's directory id.
            let is_voter = self.quorum.voters().iter().any(|known| known.id.0 == voter.voter_id);
            return if is_voter { Ok(()) } else { Err(ChangeRefusal::NotFound.into()) };
        }

        // An unchanged entry is checked like a change, but not written again.
        if self.quorum.has_entry(&voter) {
            return Ok(self.quorum.check_change(&Change::Update(voter)).await?);
        }
        self.write_change(Change::Update(voter), false).await
    }

    /// Checks the request's cluster id, its leader epoch if it has one, and that this node is the leader.
    fn check_is_leader(&self, cluster_id: Option<&Str>, epoch: Option<i32>) -> Outcome {
        let identity = self.quorum.identity();
        identity.check_cluster_of_change(cluster_id)?;
        let status = self.quorum.status();
        match epoch.map_or(Ordering::Equal, |epoch| epoch.cmp(&status.epoch.0)) {
            Ordering::Less => Err(ChangeError::new(ErrorCode::FencedLeaderEpoch, "the epoch is over")),
            Ordering::Greater => Err(ChangeError::new(ErrorCode::UnknownLeaderEpoch, "the epoch is unknown")),
            Ordering::Equal if status.leader == Some(identity.node) => Ok(()),
            Ordering::Equal => Err(ChangeRefusal::NotLeader.into()),
        }
    }

    /// Asks a new voter for its supported `kraft.version` range with ApiVersions, which also proves that its endpoint
    /// is reachable.
    async fn query_kraft_versions(&self, voter: Entry) -> Result<Entry, ChangeError> {
        let identity = self.quorum.identity();
        let endpoint = identity.endpoint_of(&voter)?;
        let options = ChannelOptions::new(ClientOptions {
            connect_timeout: identity.request_timeout,
            request_timeout: identity.request_timeout,
            ..ClientOptions::new(format!("raft-client-{}", identity.node))
        });
        let channel = Channel::to(Peer::Controller, &self.env, Address::new(&*endpoint.host, endpoint.port), options);

        let request = ApiVersionsRequest {
            client_software_name: Str::from_static("wavetank"),
            client_software_version: Str::from_static(env!("CARGO_PKG_VERSION")),
            ..Default::default()
        };
        let response = channel.send(request).await;
        channel.disconnect();

        let Some(response) = response.ok().filter(|response| response.error_code == 0) else {
            return Err(ChangeError::new(ErrorCode::RequestTimedOut, "the new voter does not respond at its endpoint"));
        };
        match response.supported_features.iter().find(|feature| *feature.name == *KRAFT_VERSION) {
            Some(feature) => identity.with_kraft_versions(voter, feature.min_version, feature.max_version),
            None => identity.with_kraft_versions(voter, 0, 0),
        }
    }

    /// Makes the change. Returns when it is committed if `awaits_commit` is set, and otherwise when it is appended.
    async fn write_change(&self, change: Change, awaits_commit: bool) -> Outcome {
        self.quorum.check_change(&change).await?;
        let (reply, outcome) = oneshot::channel();
        self.controller.change_voters(ChangeRequest { change, awaits_commit, reply });
        let outcome = outcome.await.unwrap_or(Err(ChangeRefusal::NotLeader));

        // After NOT_LEADER_OR_FOLLOWER, Kafka's admin client looks for the new leader only once. So the response is
        // delayed until there is one.
        while outcome == Err(ChangeRefusal::NotLeader) && self.quorum.status().leader.is_none() {
            self.env.sleep(LEADER_POLL_INTERVAL).await;
            LEADER_POLL_TIMER.ran_out(LEADER_POLL_INTERVAL);
        }
        Ok(outcome?)
    }
}
