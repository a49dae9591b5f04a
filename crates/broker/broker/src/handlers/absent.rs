//! Responds to requests for functions that a node or a listener does not have, as Kafka responds to them without
//! those: an authorizer and SASL.

use protocol::messages::create_acls_response::AclCreationResult;
use protocol::messages::delete_acls_response::DeleteAclsFilterResult;
use protocol::messages::{
    CreateAclsRequest, CreateAclsResponse, DeleteAclsRequest, DeleteAclsResponse, DescribeAclsRequest,
    DescribeAclsResponse, SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest,
    SaslHandshakeResponse,
};
use protocol::{ApiKey, ErrorCode, Str};
use transport::server::{RequestContext, RequestFrame, ServiceResponse};

use super::read;

const NO_AUTHORIZER: Str = Str::from_static("this cluster has no authorizer");

/// Responds to a request for one of these functions; `None` for any other request.
pub fn call(context: &RequestContext, frame: &RequestFrame) -> Option<ServiceResponse> {
    let response = match context.api_key {
        ApiKey::DescribeAcls => read::<DescribeAclsRequest>(context, frame).map(|_| context.respond(&acls())),
        ApiKey::CreateAcls => read::<CreateAclsRequest>(context, frame).map(|requested| {
            let refused = AclCreationResult {
                error_code: ErrorCode::SecurityDisabled.code(),
                error_message: Some(NO_AUTHORIZER),
                ..Default::default()
            };
            let results = vec![refused; requested.creations.len()];
            context.respond(&CreateAclsResponse { results, ..Default::default() })
        }),
        ApiKey::DeleteAcls => read::<DeleteAclsRequest>(context, frame).map(|requested| {
            let refused = DeleteAclsFilterResult {
                error_code: ErrorCode::SecurityDisabled.code(),
                error_message: Some(NO_AUTHORIZER),
                ..Default::default()
            };
            let filter_results = vec![refused; requested.filters.len()];
            context.respond(&DeleteAclsResponse { filter_results, ..Default::default() })
        }),
        ApiKey::SaslHandshake => read::<SaslHandshakeRequest>(context, frame).map(|requested| {
            let RequestContext { listener, peer, .. } = context;
            let cause = "the listener has no SASL (see the client's security.protocol), or no further login is due";
            tracing::warn!(%listener, %peer, mechanism = &*requested.mechanism, "a client tried SASL, but {cause}");
            let error_code = ErrorCode::IllegalSaslState.code();
            context.respond(&SaslHandshakeResponse { error_code, ..Default::default() })
        }),
        ApiKey::SaslAuthenticate => read::<SaslAuthenticateRequest>(context, frame).map(|_| {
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

/// The response to DescribeAcls.
pub fn acls() -> DescribeAclsResponse {
    DescribeAclsResponse {
        error_code: ErrorCode::SecurityDisabled.code(),
        error_message: Some(NO_AUTHORIZER),
        ..Default::default()
    }
}
