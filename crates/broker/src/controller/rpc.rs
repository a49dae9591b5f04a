//! The requests that the controller responds on its listener.
//!
//! A response is sent once its records are committed. Some requests name a timeout. As in Kafka it covers only the
//! wait before the controller takes the request, not the commit: with 0 or less nothing is done.

use std::pin::Pin;

use config::Voter;
use metadata::controller::{Request, Response};
use protocol::messages::describe_cluster_response::DescribeClusterBroker;
use protocol::messages::{
    DescribeClusterRequest, DescribeClusterResponse, DescribeQuorumRequest, EnvelopeRequest, EnvelopeResponse,
    ResponseHeader,
};
use protocol::{ApiKey, Chunks, Decoder, EncodeError, Encoder, ErrorCode, Message, NodeId, Str};
use runtime::Env;
use transport::RequestHeader;
use transport::server::{Reply, RequestContext, RequestFrame, ServiceResponse, response_body};

use super::features;
use super::principal::read_principal;
use super::task::Handle;
use crate::authorizer::CLUSTER_OPERATIONS;
use crate::quorum;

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
        Some(match context.api_key {
            ApiKey::Envelope => match frame.decode::<EnvelopeRequest>(context.api_version) {
                Ok(envelope) => self.envelope(context, envelope),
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
                        match requested.await {
                            Some(response) => reply(&context, &response),
                            None => Reply::Close,
                        }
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

    /// A client's request that a broker forwards. The response contains the errors of the client's request. If that
    /// request cannot be read or is not for the controller, the envelope itself gets the error.
    fn envelope(&self, context: &RequestContext, envelope: EnvelopeRequest) -> ServiceResponse {
        let failed = |code| context.respond(&envelope_failed(code));
        let frame = Chunks::from(envelope.request_data);
        let Ok((header, body_at)) = RequestHeader::parse(&frame) else {
            return failed(ErrorCode::UnsupportedVersion);
        };
        if !header.api_key.is_forwardable() {
            return failed(ErrorCode::InvalidRequest);
        }
        if read_principal(envelope.request_principal.as_ref()).is_none() {
            return failed(ErrorCode::PrincipalDeserializationFailure);
        }
        let body = frame.slice(body_at, frame.len());
        if header.api_key == ApiKey::DescribeQuorum {
            return self.describe_quorum(context, header, body);
        }
        let Some(request) = Request::decode(header.api_key, &mut Decoder::new(body), header.api_version) else {
            // The request may be forwarded, but this release does not have it.
            return failed(ErrorCode::UnsupportedVersion);
        };
        let Ok(request) = request else { return failed(ErrorCode::UnsupportedVersion) };
        let context = context.clone();
        let requested = self.ask(request);
        ServiceResponse::later(async move {
            let Some(response) = requested.await else { return Reply::Close };
            let elsewhere = response.is_not_controller();
            enveloped(&context, &header, elsewhere, |out| response.encode(out, header.api_version))
        })
    }

    /// The quorum responds to this request. If this node does not lead, its response says so at the partition.
    fn describe_quorum(&self, context: &RequestContext, header: RequestHeader, body: Chunks) -> ServiceResponse {
        let Ok(request) = DescribeQuorumRequest::decode(&mut Decoder::new(body), header.api_version) else {
            return context.respond(&envelope_failed(ErrorCode::UnsupportedVersion));
        };
        let context = context.clone();
        let requested = self.quorum.describe(&request, header.api_version);
        ServiceResponse::later(async move {
            let Some(response) = requested.await else { return Reply::Close };
            let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
            let elsewhere = partitions.any(|it| it.error_code == ErrorCode::NotLeaderOrFollower.code());
            enveloped(&context, &header, elsewhere, |out| response.encode(out, header.api_version))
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
        controllers.sort_by_key(|controller| controller.broker_id);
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

/// The response in the version of the request.
fn reply(context: &RequestContext, response: &Response) -> Reply {
    context.reply_with(|out| response.encode(out, context.api_version))
}

fn envelope_failed(code: ErrorCode) -> EnvelopeResponse {
    EnvelopeResponse { error_code: code.code(), response_data: None, ..Default::default() }
}

/// The response to an envelope. It contains the client's response, unless the active controller is `elsewhere`.
fn enveloped(
    context: &RequestContext,
    header: &RequestHeader,
    elsewhere: bool,
    response: impl Fn(&mut Encoder) -> Result<(), EncodeError>,
) -> Reply {
    if elsewhere {
        return context.reply(&envelope_failed(ErrorCode::NotController));
    }
    context.reply(&match inner(header, response) {
        Some(data) => EnvelopeResponse { response_data: Some(data), ..Default::default() },
        None => envelope_failed(ErrorCode::UnknownServerError),
    })
}

/// The client's response as the envelope contains it: header and body.
fn inner(header: &RequestHeader, response: impl Fn(&mut Encoder) -> Result<(), EncodeError>) -> Option<bytes::Bytes> {
    let mut out = Encoder::new();
    ResponseHeader::new(header.correlation_id).encode_for(&mut out, header.api_key, header.api_version).ok()?;
    out.share_rope(response_body(header.api_key, header.api_version, response)?);
    Some(out.finish().into_contiguous())
}
