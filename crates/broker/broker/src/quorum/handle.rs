//! The interface to a node's quorum, for the rest of the process and for other nodes.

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
use runtime::{Address, Post, lock};
use tokio::sync::oneshot;
use transport::server::{Reply, RequestContext, RequestFrame, ServiceResponse};

use super::change::{Change, ChangeOrder};
use super::committed::ProposalId;
use super::message::{ChangeProposal, Message, NameVotersError, Replied};
use super::origin::Origin;
use super::voters::{Entry, Voters};
use super::wire::Identity;
use super::wire::describe::describe_refused;

/// The present state of the quorum, as this node knows it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Status {
    pub epoch: LeaderEpoch,
    /// The leader of the quorum, which is the active controller; `None` if this node knows none.
    pub leader: Option<NodeId>,
    /// The high watermark; `None` if it is not known yet.
    pub high_watermark: Option<Offset>,
    /// The end of this node's copy of the log.
    pub log_end: Offset,
}

/// How the task of a quorum ended.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Ended {
    /// The process asked it to stop.
    Stopped,
    /// It found a contradiction, or its disk failed: the process must end.
    Failed { why: String },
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
    /// The present epoch, leader and offsets.
    pub fn status(&self) -> Status {
        *lock(&self.status)
    }

    /// The level of the feature `kraft.version`. From 1 on, the metadata log names the voters.
    pub fn kraft_version(&self) -> i16 {
        self.identity.voters.kraft_version()
    }

    /// The voters and their addresses.
    pub fn voters(&self) -> Vec<Voter> {
        self.identity.voters.places()
    }

    /// The address of a controller, if this node knows it.
    pub fn address(&self, node: NodeId) -> Option<Address> {
        self.identity.voters.address(node)
    }

    /// Raises `kraft.version` to 1, so that the metadata log names the voters from now on. This node, which must be the
    /// leader, begins a new epoch with their names.
    pub(crate) async fn raise_kraft_version(&self) -> Result<(), NameVotersError> {
        let (reply, response) = oneshot::channel();
        self.post.post(Message::NameVoters { reply });
        response.await.unwrap_or(Err(NameVotersError::Ended))
    }

    /// Asks the quorum to append `records` (framed values) as one atomic batch in `epoch`. [`HostEvent::Appended`] or
    /// [`HostEvent::Refused`] follows with the same `ticket`, in the order of the proposals.
    pub fn propose(&self, epoch: LeaderEpoch, ticket: ProposalId, records: Vec<Bytes>) {
        self.post.post(Message::Propose { epoch, ticket, records });
    }

    /// Like [`Self::propose`], for one record that changes nothing. A change of the voters may take its place.
    pub(crate) fn propose_change(
        &self,
        epoch: LeaderEpoch,
        ticket: ProposalId,
        records: Vec<Bytes>,
        order: ChangeOrder,
    ) {
        self.post.post(Message::ChangeVoters(Box::new(ChangeProposal { epoch, ticket, records, order })));
    }

    /// Whether the voters could change now.
    pub(crate) async fn check_change(&self, change: &Change) -> Result<(), ChangeRefusal> {
        let (reply, response) = oneshot::channel();
        self.post.post(Message::CheckChange { change: change.for_machine(), reply });
        response.await.unwrap_or(Err(ChangeRefusal::NotLeader))
    }

    /// Whether the log has exactly this entry of a voter.
    pub(crate) fn has_entry(&self, voter: &Entry) -> bool {
        matches!(self.identity.voters.voters(), Voters::InLog(record) if record.voters.contains(voter))
    }

    pub(crate) fn identity(&self) -> Arc<Identity> {
        Arc::clone(&self.identity)
    }

    /// Resigns as leader of `epoch`, after an error in the controller.
    pub fn resign(&self, epoch: LeaderEpoch) {
        self.post.post(Message::Resign { epoch });
    }

    /// Stops in good order. A leader first looks for a successor; then the log is flushed and closed.
    pub async fn shutdown(&self) {
        let (done, stopped) = oneshot::channel();
        self.post.post(Message::Shutdown { done });
        let _ = stopped.await; // an error means that it had already ended
    }

    /// Responds to Vote, BeginQuorumEpoch, EndQuorumEpoch, Fetch (of the metadata topic), FetchSnapshot, DescribeQuorum
    /// and UpdateRaftVoter on the controller listener. Any other request closes the connection.
    pub fn call(&self, context: RequestContext, frame: RequestFrame) -> ServiceResponse {
        let version = context.api_version;
        match context.api_key {
            ApiKey::Vote => {
                let Ok(request) = frame.decode::<VoteRequest>(version) else { return ServiceResponse::CLOSE };
                let checked = lock(&self.origin).check(&request.unknown_tagged_fields, false);
                match checked.and_then(|()| self.identity.read_vote_request(&request)) {
                    Ok(request) => self.submit(context, Request::Vote(request)),
                    Err(error) => context.respond(&VoteResponse { error_code: error.code(), ..Default::default() }),
                }
            }
            ApiKey::BeginQuorumEpoch => {
                let Ok(request) = frame.decode::<BeginQuorumEpochRequest>(version) else {
                    return ServiceResponse::CLOSE;
                };
                let checked = lock(&self.origin).check(&request.unknown_tagged_fields, false);
                match checked.and_then(|()| self.identity.read_begin_request(&request)) {
                    Ok(request) => self.submit(context, Request::Begin(request)),
                    Err(error) => {
                        context.respond(&BeginQuorumEpochResponse { error_code: error.code(), ..Default::default() })
                    }
                }
            }
            ApiKey::EndQuorumEpoch => {
                let Ok(request) = frame.decode::<EndQuorumEpochRequest>(version) else { return ServiceResponse::CLOSE };
                let checked = lock(&self.origin).check(&request.unknown_tagged_fields, false);
                match checked.and_then(|()| self.identity.read_end_request(&request)) {
                    Ok(request) => self.submit(context, Request::End(request)),
                    Err(error) => {
                        context.respond(&EndQuorumEpochResponse { error_code: error.code(), ..Default::default() })
                    }
                }
            }
            ApiKey::Fetch => {
                let Ok(request) = frame.decode::<FetchRequest>(version) else { return ServiceResponse::CLOSE };
                let checked = lock(&self.origin).check(&request.unknown_tagged_fields, true);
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

    /// The response to a DescribeQuorum of `version`; NOT_LEADER_OR_FOLLOWER unless this node leads. `None` if the
    /// quorum has ended.
    pub fn describe(
        &self,
        request: &DescribeQuorumRequest,
        version: i16,
    ) -> impl Future<Output = Option<DescribeQuorumResponse>> + Send + 'static {
        let (reply, response) = oneshot::channel();
        self.post.post(Message::Describe { reply });
        let refused = describe_refused(request);
        let identity = Arc::clone(&self.identity);
        async move {
            let description = response.await.ok()?;
            Some(refused.unwrap_or_else(|| identity.describe_response(description.as_ref(), version)))
        }
    }

    /// A quorum without a controller cannot write, so it only says who leads.
    fn update_voter(&self, context: &RequestContext, frame: &RequestFrame) -> ServiceResponse {
        if frame.decode::<UpdateRaftVoterRequest>(context.api_version).is_err() {
            return ServiceResponse::CLOSE;
        }
        let leads = self.status().leader == Some(self.identity.node);
        let error = if leads { ErrorCode::None } else { ErrorCode::NotLeaderOrFollower };
        context.respond(&self.update_voter_response(error))
    }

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
