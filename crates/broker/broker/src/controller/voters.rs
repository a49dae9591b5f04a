//! AddRaftVoter, RemoveRaftVoter and UpdateRaftVoter (KIP-853), with Kafka's checks in Kafka's order.
//!
//! The quorum decides and writes a change. But the controller counts the offsets of its epoch, so the change goes
//! through it and gets one of them. The quorum is asked before, so that a refused change rarely costs a record.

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

use super::envelope::Elsewhere;
use super::task::Handle;
use crate::quorum::{self, Change, ChangeError, ChangeOrder, Entry};

const CHANGE: Timer = Timer::of(TimerKind::Timeout, "controller.quorum.request.timeout.ms", "a change of the voters");

const NEXT_LOOK: Timer = Timer::fixed(TimerKind::Repeat, "the next attempt to find the quorum leader");
const LEADER_LOOK: Duration = Duration::from_millis(50);

type Outcome = Result<(), ChangeError>;

/// The response of a broker to an AddRaftVoter or RemoveRaftVoter for another cluster, which it need not forward.
pub fn refuse_other_cluster(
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

/// Serves one of the three requests.
pub(super) struct Changer {
    pub env: Env,
    pub controller: Handle,
    pub quorum: quorum::Handle,
}

impl Changer {
    /// `None` if the request cannot be read.
    pub fn call(
        self,
        context: RequestContext,
        frame: &RequestFrame,
        elsewhere: Option<Elsewhere>,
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
                CHANGE.ran_out(timeout);
                Err(ChangeError::new(ErrorCode::RequestTimedOut, "the change is not committed, but may still be"))
            });
            if let Some(elsewhere) = elsewhere {
                elsewhere.set(outcome.is_err_and(|error| error.code == ErrorCode::NotLeaderOrFollower));
            }
            reply(&self.quorum, &context, outcome)
        }))
    }

    async fn serve(&self, request: Request) -> Outcome {
        match request {
            Request::Add(request) => self.add(&request).await,
            Request::Remove(request) => self.remove(&request).await,
            Request::Update(request) => self.update(&request).await,
        }
    }

    async fn add(&self, request: &AddRaftVoterRequest) -> Outcome {
        self.check_addressee(request.cluster_id.as_ref(), None)?;
        let voter = self.quorum.identity().read_add_voter(request)?;
        let verdict = self.quorum.check_change(&Change::Add(voter.clone())).await;
        // The node may catch up while it is asked for its levels.
        if verdict != Err(ChangeRefusal::Behind) {
            verdict?;
        }
        let voter = self.ask_levels(voter).await?;
        self.write(Change::Add(voter), request.ack_when_committed).await
    }

    async fn remove(&self, request: &RemoveRaftVoterRequest) -> Outcome {
        self.check_addressee(request.cluster_id.as_ref(), None)?;
        let voter = self.quorum.identity().read_remove_voter(request)?;
        self.write(Change::Remove(voter), true).await
    }

    async fn update(&self, request: &UpdateRaftVoterRequest) -> Outcome {
        self.check_addressee(request.cluster_id.as_ref(), Some(request.current_leader_epoch))?;
        let voter = self.quorum.identity().read_update_voter(request)?;
        if self.quorum.kraft_version() == 0 {
            // Nothing needs to be kept for an upgrade: each fetch tells the directory of its voter.
            let is_voter = self.quorum.voters().iter().any(|known| known.id.0 == voter.voter_id);
            return if is_voter { Ok(()) } else { Err(ChangeRefusal::NotFound.into()) };
        }
        if self.quorum.has_entry(&voter) {
            return Ok(self.quorum.check_change(&Change::Update(voter)).await?);
        }
        self.write(Change::Update(voter), false).await
    }

    /// Checks that this node leads the cluster, and the epoch if the request names one.
    fn check_addressee(&self, cluster_id: Option<&Str>, epoch: Option<i32>) -> Outcome {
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

    /// Asks a new voter for its range of `kraft.version`, which also shows that its endpoint can be reached.
    async fn ask_levels(&self, voter: Entry) -> Result<Entry, ChangeError> {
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
            Some(feature) => identity.with_levels(voter, feature.min_version, feature.max_version),
            None => identity.with_levels(voter, 0, 0),
        }
    }

    async fn write(&self, change: Change, awaits_commit: bool) -> Outcome {
        self.quorum.check_change(&change).await?;
        let (reply, outcome) = oneshot::channel();
        self.controller.change_voters(ChangeOrder { change, awaits_commit, reply });
        let outcome = outcome.await.unwrap_or(Err(ChangeRefusal::NotLeader));
        // Kafka's admin client asks for the next leader only once, so there must be one by then.
        while outcome == Err(ChangeRefusal::NotLeader) && self.quorum.status().leader.is_none() {
            self.env.sleep(LEADER_LOOK).await;
            NEXT_LOOK.ran_out(LEADER_LOOK);
        }
        Ok(outcome?)
    }
}
