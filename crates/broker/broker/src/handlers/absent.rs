//! Responds to ACL requests on a node without an authorizer, and to SASL requests on a connection that expects no
//! authentication, in the same way as Kafka.

use protocol::messages::create_acls_response::AclCreationResult;
use protocol::messages::delete_acls_response::DeleteAclsFilterResult;
use protocol::messages::{
    CreateAclsRequest, CreateAclsResponse, DeleteAclsRequest, DeleteAclsResponse, DescribeAclsRequest,
    DescribeAclsResponse, SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest,
    SaslHandshakeResponse,
};
use protocol::{ApiKey, ErrorCode, Str};
use transport::server::{RequestContext, RequestFrame, ServiceResponse};

use super::decode_request;

const NO_AUTHORIZER_MESSAGE: Str = Str::from_static("this cluster has no authorizer");

/// Responds to a request for one of these missing features. Returns `None` for any other request.
pub fn call(context: &RequestContext, frame: &RequestFrame) -> Option<ServiceResponse> {
    let response = match context.api_key {
        ApiKey::DescribeAcls => decode_request::<DescribeAclsRequest>(context, frame).map(|_| context.respond(&acls())),
        ApiKey::CreateAcls => decode_request::<CreateAclsRequest>(context, frame).map(|request| {
            let refused = AclCreationResult {
                error_code: ErrorCode::SecurityDisabled.code(),
                error_message: Some(NO_AUTHORIZER_MESSAGE),
                ..Default::default()
            };
            let results = vec![refused; request.creations.len()];
            context.respond(&CreateAclsResponse { results, ..Default::default() })
        }),
        ApiKey::DeleteAcls => decode_request::<DeleteAclsRequest>(context, frame).map(|request| {
            let refused = DeleteAclsFilterResult {
                error_code: ErrorCode::SecurityDisabled.code(),
                error_message: Some(NO_AUTHORIZER_MESSAGE),
                ..Default::default()
            };
            let filter_results = vec![refused; request.filters.len()];
            context.respond(&DeleteAclsResponse { filter_results, ..Default::default() })
        }),
        ApiKey::SaslHandshake => decode_request::<SaslHandshakeRequest>(context, frame).map(|request| {
            let RequestContext { listener, peer, .. } = context;
            let cause = "the listener has no SASL (see the client's security.protocol), or no further login is due";
            tracing::warn!(%listener, %peer, mechanism = &*request.mechanism, "a client tried SASL, but {cause}");
            let error_code = ErrorCode::IllegalSaslState.code();
            context.respond(&SaslHandshakeResponse { error_code, ..Default::default() })
        }),
        ApiKey::SaslAuthenticate => decode_request::<SaslAuthenticateRequest>(context, frame).map(|_| {
            context.respond(&SaslAuthenticateResponse {
                error_code: ErrorCode::IllegalSaslState.code(),
                error_message: Some(Str::from_static("this connection expects no login")),
                ..Default::default()
            })
        }),
        _ => return None,
    };
    Some(response.unwrap_or(ServiceResponse::CLOSE))
}

/// The response to DescribeAcls without an authorizer.
pub fn acls() -> DescribeAclsResponse {
    DescribeAclsResponse {
        error_code: ErrorCode::SecurityDisabled.code(),
        error_message: Some(NO_AUTHORIZER_MESSAGE),
        ..Default::default()
    }
}
