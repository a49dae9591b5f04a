//! Decodes the requests that arrive on the controller listener, and routes them to the controller or the quorum.
//!
//! A response is sent once the request's records are committed. Some requests have a timeout. As in Kafka, it covers
//! only the wait until the controller starts on the request, not the commit. So a request with a timeout of 0 or less
//! fails without any effect.

use std::pin::Pin;

use collections::StableSort;
use config::Voter;
use metadata::controller::{AccessChange, Request, Response};
use protocol::messages::describe_cluster_response::DescribeClusterBroker;
use protocol::messages::{
    AlterClientQuotasRequest, AlterUserScramCredentialsRequest, CreateAclsRequest, DeleteAclsRequest,
    DescribeClusterRequest, DescribeClusterResponse, DescribeQuorumRequest,
};
use protocol::{ApiKey, Decoder, ErrorCode, NodeId, Str};
use runtime::Env;
use transport::server::{Reply, RequestContext, RequestFrame, ServiceResponse};

use super::envelope::{self, NotControllerFlag};
use super::features;
use super::task::Handle;
use super::voters::VoterChangeHandler;
use crate::authorizer::CLUSTER_OPERATIONS;
use crate::{quorum, refusal};

/// Responds to requests on the controller listener. Clones are cheap.
#[derive(Clone, Debug)]
pub struct Rpc {
    pub env: Env,
    /// The controller of this node, active or not.
    pub controller: Handle,
    /// The quorum on which the controller runs.
    pub quorum: quorum::Handle,
    pub cluster_id: Str,
    /// The voters from the configuration. They are used while the quorum knows no voters.
    pub voters: Vec<Voter>,
}

impl Rpc {
    /// Starts to process a request, in the order of arrival. `None` if the request is not for the controller.
    pub fn call(&self, context: &RequestContext, frame: &RequestFrame) -> Option<ServiceResponse> {
        if context.api_key != ApiKey::Envelope {
            return self.start(context, frame, None);
        }
        Some(envelope::open(context, frame, &|context, frame, not_controller| {
            self.start(context, frame, Some(not_controller)).unwrap_or(ServiceResponse::CLOSE)
        }))
    }

    /// Like [`Self::call`], for a request that is not an Envelope. `not_controller` is given if the request was
    /// forwarded in one.
    pub(crate) fn start(
        &self,
        context: &RequestContext,
        frame: &RequestFrame,
        not_controller: Option<&NotControllerFlag>,
    ) -> Option<ServiceResponse> {
        let not_controller = not_controller.cloned();
        Some(match context.api_key {
            ApiKey::DescribeQuorum => self.describe_quorum(context, frame, not_controller?),
            ApiKey::AddRaftVoter | ApiKey::RemoveRaftVoter | ApiKey::UpdateRaftVoter => {
                let handler = VoterChangeHandler {
                    env: self.env.clone(),
                    controller: self.controller.clone(),
                    quorum: self.quorum.clone(),
                };
                handler.call(context.clone(), frame, not_controller).unwrap_or(ServiceResponse::CLOSE)
            }
            ApiKey::CreateAcls => self.change_access::<CreateAclsRequest>(context, frame, not_controller),
            ApiKey::DeleteAcls => self.change_access::<DeleteAclsRequest>(context, frame, not_controller),
            ApiKey::AlterClientQuotas => self.change_access::<AlterClientQuotasRequest>(context, frame, not_controller),
            ApiKey::AlterUserScramCredentials => {
                self.change_access::<AlterUserScramCredentialsRequest>(context, frame, not_controller)
            }
            ApiKey::AssignReplicasToDirs => match frame.decode(context.api_version) {
                Ok(request) => {
                    respond_when_committed(self.controller.assign_directories(request), context, frame, not_controller)
                }
                Err(_) => ServiceResponse::CLOSE,
            },
            ApiKey::DescribeCluster => match frame.decode::<DescribeClusterRequest>(context.api_version) {
                Ok(request) => context.respond(&self.describe_cluster(&request, context.api_version)),
                Err(_) => ServiceResponse::CLOSE,
            },
            api => match Request::decode(api, &mut Decoder::new(frame.body()), context.api_version)? {
                Ok(request) => {
                    let context = context.clone();
                    let pending_response = self.route_request(request);
                    ServiceResponse::later(async move {
                        let Some(response) = pending_response.await else { return Reply::Close };
                        not_controller.inspect(|it| it.set(response.is_not_controller()));
                        context.reply_with(|out| response.encode(out, context.api_version))
                    })
                }
                Err(error) => {
                    tracing::warn!(api = ?context.api_key, peer = %context.peer, %error, "request cannot be read");
                    ServiceResponse::CLOSE
                }
            },
        })
    }

    /// Routes a request to the controller, with special handling where `kraft.version` is involved. The future returns
    /// the response, or `None` if the node is shutting down.
    fn route_request(&self, request: Request) -> Pin<Box<dyn Future<Output = Option<Response>> + Send>> {
        match request {
            Request::UpdateFeatures(update) if features::includes_kraft_version(&update) => {
                Box::pin(features::update(self.controller.clone(), self.quorum.clone(), update))
            }
            Request::BrokerRegistration(ref broker) if features::lacks_kraft_version(broker, &self.quorum) => {
                Box::pin(std::future::ready(Some(request.refused(ErrorCode::UnsupportedVersion))))
            }
            request => Box::pin(self.call_controller(request)),
        }
    }

    /// Queues a request for the controller before returning, unless its timeout has already expired.
    fn call_controller(&self, request: Request) -> impl Future<Output = Option<Response>> + Send + 'static {
        let response = match request.patience_ms() {
            Some(..=0) => Err(request.refused(ErrorCode::RequestTimedOut)),
            _ => Ok(self.controller.ask(request)),
        };
        async move {
            match response {
                Ok(response) => response.await.ok(),
                Err(timed_out) => Some(timed_out),
            }
        }
    }

    /// Handles a request that changes ACLs, client quotas or SCRAM credentials.
    fn change_access<R: AccessChange>(
        &self,
        context: &RequestContext,
        frame: &RequestFrame,
        not_controller: Option<NotControllerFlag>,
    ) -> ServiceResponse {
        let Ok(request) = frame.decode::<R>(context.api_version) else { return ServiceResponse::CLOSE };
        respond_when_committed(self.controller.change_access(request), context, frame, not_controller)
    }

    /// Handles a forwarded DescribeQuorum. If this node does not lead, the quorum reports that as a partition error,
    /// which is turned into NOT_CONTROLLER for the Envelope.
    fn describe_quorum(
        &self,
        context: &RequestContext,
        frame: &RequestFrame,
        not_controller: NotControllerFlag,
    ) -> ServiceResponse {
        let Ok(request) = frame.decode::<DescribeQuorumRequest>(context.api_version) else {
            return ServiceResponse::CLOSE;
        };
        let context = context.clone();
        let pending_response = self.quorum.describe(&request, context.api_version);
        ServiceResponse::later(async move {
            let Some(response) = pending_response.await else { return Reply::Close };
            let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
            not_controller.set(partitions.any(|it| it.error_code == ErrorCode::NotLeaderOrFollower.code()));
            context.reply(&response)
        })
    }

    fn describe_cluster(&self, request: &DescribeClusterRequest, version: i16) -> DescribeClusterResponse {
        const BROKERS: i8 = 1;
        const CONTROLLERS: i8 = 2;
        let refused = |code: ErrorCode, why: &'static str| DescribeClusterResponse {
            error_code: code.code(),
            error_message: Some(Str::from_static(why)),
            ..Default::default()
        };

        match request.endpoint_type {
            CONTROLLERS => {}
            _ if version == 0 => return refused(ErrorCode::InvalidRequest, "a controller does not list brokers"),
            BROKERS => return refused(ErrorCode::MismatchedEndpointType, "this is a controller's listener"),
            _ => return refused(ErrorCode::UnsupportedEndpointType, "unknown endpoint type"),
        }

        let quorum_voters = self.quorum.voters();
        let mut controllers: Vec<_> = (if quorum_voters.is_empty() { &self.voters } else { &quorum_voters })
            .iter()
            .map(|voter| DescribeClusterBroker {
                broker_id: voter.id.0,
                host: Str::from(&*voter.address.host),
                port: i32::from(voter.address.port),
                ..Default::default()
            })
            .collect();
        controllers.stable_sort_by_key(|controller| controller.broker_id);

        DescribeClusterResponse {
            endpoint_type: CONTROLLERS,
            cluster_id: self.cluster_id.clone(),
            controller_id: self.quorum.status().leader.unwrap_or(NodeId::NONE).0,
            brokers: controllers,
            cluster_authorized_operations: if request.include_cluster_authorized_operations {
                CLUSTER_OPERATIONS
            } else {
                i32::MIN
            },
            ..Default::default()
        }
    }
}

/// Responds once a change is committed, or with NOT_CONTROLLER if `committed` returns `None` because this node was not
/// the active controller until the commit.
fn respond_when_committed<M: protocol::Message + Send>(
    committed: impl Future<Output = Option<M>> + Send + 'static,
    context: &RequestContext,
    frame: &RequestFrame,
    not_controller: Option<NotControllerFlag>,
) -> ServiceResponse {
    let context = context.clone();
    let body = frame.body();
    ServiceResponse::later(async move {
        let response = committed.await;
        not_controller.inspect(|it| it.set(response.is_none()));
        response.map_or_else(|| refusal::reply(&context, body, ErrorCode::NotController), |it| context.reply(&it))
    })
}
