//! The interface to the quorum task, for the rest of the process and for requests from other nodes.

use std::fmt;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use config::Voter;
use protocol::messages::{
    BeginQuorumEpochRequest, BeginQuorumEpochResponse, DescribeQuorumRequest, DescribeQuorumResponse,
    EndQuorumEpochRequest, EndQuorumEpochResponse, FetchRequest, FetchSnapshotRequest, FetchSnapshotResponse,
    UpdateRaftVoterRequest, UpdateRaftVoterResponse, VoteRequest, VoteResponse,
};
use protocol::{ApiKey, ErrorCode, LeaderEpoch, NodeId, Offset, Str};
use raft::{ChangeRefusal, Request, Response};
use runtime::{Address, FatalError, Post, lock};
use tokio::sync::oneshot;
use transport::server::{Reply, RequestContext, RequestFrame, ServiceResponse};

use super::change::{Change, ChangeRequest};
use super::committed::ProposalId;
use super::message::{ChangeProposal, KraftUpgradeError, Message, Replied};
use super::origin::Origin;
use super::voters::{Entry, Voters};
use super::wire::Identity;
use super::wire::describe::refuse_other_partitions;

/// The current state of the quorum, as this node knows it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Status {
    pub epoch: LeaderEpoch,
    /// The leader of the quorum, which is the active controller; `None` if this node knows none.
    pub leader: Option<NodeId>,
    /// The high watermark; `None` if it is not known yet.
    pub high_watermark: Option<Offset>,
    /// The log end offset of this node's metadata log.
    pub log_end: Offset,
}

/// How the quorum task ended.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Ended {
    /// The process asked it to stop.
    Stopped,
    /// A Raft invariant was violated, or the disk failed. The process must exit.
    Failed { why: FatalError },
}

/// The interface to a node's quorum. Clones are cheap.
#[derive(Clone)]
pub struct Handle {
    pub(super) post: Post<Message>,
    pub(super) status: Arc<Mutex<Status>>,
    pub(super) identity: Arc<Identity>,
    pub(super) origin: Arc<Mutex<Origin>>,
}

impl fmt::Debug for Handle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "quorum::Handle({:?})", self.status())
    }
}

impl Handle {
    /// The current epoch, leader and offsets.
    pub fn status(&self) -> Status {
        *lock(&self.status)
    }

    /// The level of the feature `kraft.version`: 0 for static voters, 1 if the metadata log contains the voter set.
    pub(crate) fn kraft_version(&self) -> i16 {
        self.identity.voters.kraft_version()
    }

    /// The voters and their addresses.
    pub fn voters(&self) -> Vec<Voter> {
        self.identity.voters.with_addresses()
    }

    /// The address of a controller, if this node knows it.
    pub fn address(&self, node: NodeId) -> Option<Address> {
        self.identity.voters.address(node)
    }

    /// Raises `kraft.version` to 1. This node must be the leader. It starts a new epoch, whose first batch contains the
    /// voter set.
    pub(crate) async fn raise_kraft_version(&self) -> Result<(), KraftUpgradeError> {
        let (reply, response) = oneshot::channel();
        self.post.post(Message::RaiseKraftVersion { reply });
        response.await.unwrap_or(Err(KraftUpgradeError::Ended))
    }

    /// Asks the quorum to append `records` (serialized metadata records) as one atomic batch in `epoch`. The controller
    /// then gets [`ControllerEvent::Appended`] or [`ControllerEvent::Refused`] with the same `proposal_id`, in the
    /// order of its proposals.
    pub fn propose(&self, epoch: LeaderEpoch, proposal_id: ProposalId, records: Vec<Bytes>) {
        self.post.post(Message::Propose { epoch, proposal_id, records });
    }

    /// Like [`Self::propose`], for a single no-op record. If the voter change is accepted, the new voter set is written
    /// in place of that record.
    pub(crate) fn propose_change(
        &self,
        epoch: LeaderEpoch,
        proposal_id: ProposalId,
        records: Vec<Bytes>,
        request: ChangeRequest,
    ) {
        self.post.post(Message::ChangeVoters(Box::new(ChangeProposal { epoch, proposal_id, records, request })));
    }

    /// Checks whether a voter change would be accepted now, without making it.
    pub(crate) async fn check_change(&self, change: &Change) -> Result<(), ChangeRefusal> {
        let (reply, response) = oneshot::channel();
        self.post.post(Message::CheckChange { change: change.to_raft_change(), reply });
        response.await.unwrap_or(Err(ChangeRefusal::NotLeader))
    }

    /// Whether the voter set in the log already has this voter, with the same endpoints and supported versions.
    pub(crate) fn has_entry(&self, voter: &Entry) -> bool {
        matches!(self.identity.voters.voters(), Voters::Dynamic(record) if record.voters.contains(voter))
    }

    pub(crate) fn identity(&self) -> Arc<Identity> {
        Arc::clone(&self.identity)
    }

    /// Resigns as leader of `epoch`, after an error in the controller.
    pub fn resign(&self, epoch: LeaderEpoch) {
        self.post.post(Message::Resign { epoch });
    }

    /// Shuts the quorum task down gracefully. A leader first resigns and waits for a successor. Then the log is flushed
    /// and closed.
    pub async fn shutdown(&self) {
        let (done, stopped) = oneshot::channel();
        self.post.post(Message::Shutdown { done });
        let _ = stopped.await; // an error means that the task had already ended
    }

    /// Responds to Vote, BeginQuorumEpoch, EndQuorumEpoch, Fetch (of the metadata topic), FetchSnapshot, DescribeQuorum
    /// and UpdateRaftVoter on the controller listener. Any other request closes the connection.
    pub fn call(&self, context: RequestContext, frame: RequestFrame) -> ServiceResponse {
        let version = context.api_version;
        match context.api_key {
            ApiKey::Vote => {
                let Ok(request) = frame.decode::<VoteRequest>(version) else { return ServiceResponse::CLOSE };
                let checked = lock(&self.origin).check_same_log(&request.unknown_tagged_fields, false);
                match checked.and_then(|()| self.identity.read_vote_request(&request)) {
                    Ok(request) => self.submit(context, Request::Vote(request)),
                    Err(error) => context.respond(&VoteResponse { error_code: error.code(), ..Default::default() }),
                }
            }
            ApiKey::BeginQuorumEpoch => {
                let Ok(request) = frame.decode::<BeginQuorumEpochRequest>(version) else {
                    return ServiceResponse::CLOSE;
                };
                let checked = lock(&self.origin).check_same_log(&request.unknown_tagged_fields, false);
                match checked.and_then(|()| self.identity.read_begin_request(&request)) {
                    Ok(request) => self.submit(context, Request::Begin(request)),
                    Err(error) => {
                        context.respond(&BeginQuorumEpochResponse { error_code: error.code(), ..Default::default() })
                    }
                }
            }
            ApiKey::EndQuorumEpoch => {
                let Ok(request) = frame.decode::<EndQuorumEpochRequest>(version) else { return ServiceResponse::CLOSE };
                let checked = lock(&self.origin).check_same_log(&request.unknown_tagged_fields, false);
                match checked.and_then(|()| self.identity.read_end_request(&request)) {
                    Ok(request) => self.submit(context, Request::End(request)),
                    Err(error) => {
                        context.respond(&EndQuorumEpochResponse { error_code: error.code(), ..Default::default() })
                    }
                }
            }
            ApiKey::Fetch => {
                let Ok(request) = frame.decode::<FetchRequest>(version) else { return ServiceResponse::CLOSE };
                let checked = lock(&self.origin).check_same_log(&request.unknown_tagged_fields, true);
                match checked.and_then(|()| self.identity.read_fetch_request(&request)) {
                    Ok(request) => self.submit(context, Request::Fetch(request)),
                    Err(error) => context.respond(&Identity::fetch_error(error)),
                }
            }
            ApiKey::FetchSnapshot => {
                let Ok(request) = frame.decode::<FetchSnapshotRequest>(version) else { return ServiceResponse::CLOSE };
                match self.identity.read_snapshot_request(&request) {
                    Ok(request) => self.submit(context, Request::FetchSnapshot(request)),
                    Err(error) => {
                        context.respond(&FetchSnapshotResponse { error_code: error.code(), ..Default::default() })
                    }
                }
            }
            ApiKey::DescribeQuorum => {
                let Ok(request) = frame.decode::<DescribeQuorumRequest>(version) else { return ServiceResponse::CLOSE };
                let described = self.describe(&request, version);
                ServiceResponse::later(async move {
                    match described.await {
                        Some(response) => context.reply(&response),
                        None => Reply::Close,
                    }
                })
            }
            ApiKey::UpdateRaftVoter => self.update_voter(&context, &frame),
            _ => ServiceResponse::CLOSE,
        }
    }

    /// Passes a request to the quorum task, and encodes its response in the version of the request.
    fn submit(&self, context: RequestContext, request: Request) -> ServiceResponse {
        let (reply, result) = oneshot::channel();
        self.post.post(Message::Request { request, reply });

        let identity = Arc::clone(&self.identity);
        ServiceResponse::later(async move {
            let Ok(Replied { response, records }) = result.await else { return Reply::Close };
            let version = context.api_version;
            match response {
                Response::Vote(response) => context.reply(&identity.vote_response(&response, version)),
                Response::Begin(header) => context.reply(&identity.begin_response(header, version)),
                Response::End(header) => context.reply(&identity.end_response(header, version)),
                Response::Fetch(response) => context.reply(&identity.fetch_response(&response, records, version)),
                Response::FetchSnapshot(response) => {
                    context.reply(&identity.snapshot_response(&response, records, version))
                }
            }
        })
    }

    /// Responds to a DescribeQuorum request, with NOT_LEADER_OR_FOLLOWER unless this node leads. The future returns
    /// `None` if the quorum task has ended.
    pub fn describe(
        &self,
        request: &DescribeQuorumRequest,
        version: i16,
    ) -> impl Future<Output = Option<DescribeQuorumResponse>> + Send + 'static {
        let (reply, response) = oneshot::channel();
        self.post.post(Message::Describe { reply });
        let refused = refuse_other_partitions(request);
        let identity = Arc::clone(&self.identity);
        async move {
            let description = response.await.ok()?;
            Some(refused.unwrap_or_else(|| identity.describe_response(description.as_ref(), version)))
        }
    }

    /// Responds to UpdateRaftVoter on a node that runs the quorum without a controller. A voter change needs an offset
    /// from the controller, so this response only names the leader.
    fn update_voter(&self, context: &RequestContext, frame: &RequestFrame) -> ServiceResponse {
        if frame.decode::<UpdateRaftVoterRequest>(context.api_version).is_err() {
            return ServiceResponse::CLOSE;
        }
        let is_leader = self.status().leader == Some(self.identity.node);
        let error = if is_leader { ErrorCode::None } else { ErrorCode::NotLeaderOrFollower };
        context.respond(&self.update_voter_response(error))
    }

    /// An UpdateRaftVoter response with the current leader and its address.
    pub(crate) fn update_voter_response(&self, error: ErrorCode) -> UpdateRaftVoterResponse {
        let status = self.status();
        let mut response = UpdateRaftVoterResponse { error_code: error.code(), ..Default::default() };
        response.current_leader.leader_id = status.leader.unwrap_or(NodeId::NONE).0;
        response.current_leader.leader_epoch = status.epoch.0;
        if let Some(address) = status.leader.and_then(|leader| self.address(leader)) {
            response.current_leader.host = Str::from(&*address.host);
            response.current_leader.port = address.port.into();
        }
        response
    }
}
