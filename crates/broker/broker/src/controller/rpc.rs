//! The requests that the controller responds on its listener.
//!
//! A response is sent once its records are committed. Some requests name a timeout. As in Kafka it covers only the
//! wait before the controller takes the request, not the commit: with 0 or less nothing is done.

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

use super::envelope::{self, Elsewhere};
use super::features;
use super::task::Handle;
use super::voters::Changer;
use crate::authorizer::CLUSTER_OPERATIONS;
use crate::{quorum, refusal};

/// Responds to requests on the controller listener. Clones are cheap.
#[derive(Clone, Debug)]
pub struct Rpc {
    pub env: Env,
    /// The controller of this node, active or not.
    pub controller: Handle,
    /// The quorum that hosts the controller.
    pub quorum: quorum::Handle,
    pub cluster_id: Str,
    /// The voters from the configuration, for a quorum that does not name them.
    pub voters: Vec<Voter>,
}

impl Rpc {
    /// Starts to process a request, in the order of arrival. `None` if the request is not for the controller.
    pub fn call(&self, context: &RequestContext, frame: &RequestFrame) -> Option<ServiceResponse> {
        if context.api_key != ApiKey::Envelope {
            return self.start(context, frame, None);
        }
        Some(envelope::open(context, frame, &|context, frame, elsewhere| {
            self.start(context, frame, Some(elsewhere)).unwrap_or(ServiceResponse::CLOSE)
        }))
    }

    /// The same for a request without an envelope. It has `elsewhere` if it came in one.
    pub(crate) fn start(
        &self,
        context: &RequestContext,
        frame: &RequestFrame,
        elsewhere: Option<&Elsewhere>,
    ) -> Option<ServiceResponse> {
        let elsewhere = elsewhere.cloned();
        Some(match context.api_key {
            ApiKey::DescribeQuorum => self.describe_quorum(context, frame, elsewhere?),
            ApiKey::AddRaftVoter | ApiKey::RemoveRaftVoter | ApiKey::UpdateRaftVoter => {
                let changer =
                    Changer { env: self.env.clone(), controller: self.controller.clone(), quorum: self.quorum.clone() };
                changer.call(context.clone(), frame, elsewhere).unwrap_or(ServiceResponse::CLOSE)
            }
            ApiKey::CreateAcls => self.change::<CreateAclsRequest>(context, frame, elsewhere),
            ApiKey::DeleteAcls => self.change::<DeleteAclsRequest>(context, frame, elsewhere),
            ApiKey::AlterClientQuotas => self.change::<AlterClientQuotasRequest>(context, frame, elsewhere),
            ApiKey::AlterUserScramCredentials => {
                self.change::<AlterUserScramCredentialsRequest>(context, frame, elsewhere)
            }
            ApiKey::AssignReplicasToDirs => match frame.decode(context.api_version) {
                Ok(request) => respond_when(self.controller.assign_directories(request), context, frame, elsewhere),
                Err(_) => ServiceResponse::CLOSE,
            },
            ApiKey::DescribeCluster => match frame.decode::<DescribeClusterRequest>(context.api_version) {
                Ok(request) => context.respond(&self.describe_cluster(&request, context.api_version)),
                Err(_) => ServiceResponse::CLOSE,
            },
            api => match Request::decode(api, &mut Decoder::new(frame.body()), context.api_version)? {
                Ok(request) => {
                    let context = context.clone();
                    let requested = self.ask(request);
                    ServiceResponse::later(async move {
                        let Some(response) = requested.await else { return Reply::Close };
                        elsewhere.inspect(|it| it.set(response.is_not_controller()));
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

    /// Sends the request at once. The future waits for the response; it returns `None` if the process ends.
    fn ask(&self, request: Request) -> Pin<Box<dyn Future<Output = Option<Response>> + Send>> {
        match request {
            Request::UpdateFeatures(update) if features::concerns_quorum(&update) => {
                Box::pin(features::update(self.controller.clone(), self.quorum.clone(), update))
            }
            Request::BrokerRegistration(ref broker) if features::lacks_kraft_version(broker, &self.quorum) => {
                Box::pin(std::future::ready(Some(request.refused(ErrorCode::UnsupportedVersion))))
            }
            request => Box::pin(self.call_controller(request)),
        }
    }

    fn call_controller(&self, request: Request) -> impl Future<Output = Option<Response>> + Send + 'static {
        let response = match request.patience_ms() {
            Some(..=0) => Err(request.refused(ErrorCode::RequestTimedOut)),
            _ => Ok(self.controller.ask(request)),
        };
        async move {
            match response {
                Ok(response) => response.await.ok(),
                Err(late) => Some(late),
            }
        }
    }

    fn change<R: AccessChange>(
        &self,
        context: &RequestContext,
        frame: &RequestFrame,
        elsewhere: Option<Elsewhere>,
    ) -> ServiceResponse {
        let Ok(request) = frame.decode::<R>(context.api_version) else { return ServiceResponse::CLOSE };
        respond_when(self.controller.change_access(request), context, frame, elsewhere)
    }

    /// The quorum responds to this request. If this node does not lead, its response says so at the partition.
    fn describe_quorum(&self, context: &RequestContext, frame: &RequestFrame, elsewhere: Elsewhere) -> ServiceResponse {
        let Ok(request) = frame.decode::<DescribeQuorumRequest>(context.api_version) else {
            return ServiceResponse::CLOSE;
        };
        let context = context.clone();
        let requested = self.quorum.describe(&request, context.api_version);
        ServiceResponse::later(async move {
            let Some(response) = requested.await else { return Reply::Close };
            let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
            elsewhere.set(partitions.any(|it| it.error_code == ErrorCode::NotLeaderOrFollower.code()));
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
        let named = self.quorum.voters();
        let mut controllers: Vec<_> = (if named.is_empty() { &self.voters } else { &named })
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

/// Responds once a change is committed. `committed` gives `None` if this node has not led until then.
fn respond_when<M: protocol::Message + Send>(
    committed: impl Future<Output = Option<M>> + Send + 'static,
    context: &RequestContext,
    frame: &RequestFrame,
    elsewhere: Option<Elsewhere>,
) -> ServiceResponse {
    let context = context.clone();
    let body = frame.body();
    ServiceResponse::later(async move {
        let response = committed.await;
        elsewhere.inspect(|it| it.set(response.is_none()));
        response.map_or_else(|| refusal::reply(&context, body, ErrorCode::NotController), |it| context.reply(&it))
    })
}
