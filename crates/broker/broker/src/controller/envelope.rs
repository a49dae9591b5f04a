//! Handles Envelope requests, in which a broker forwards a client's request together with the client's principal and
//! address (KIP-590).

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use protocol::messages::{EnvelopeRequest, EnvelopeResponse, ResponseHeader};
use protocol::{Bytes, Chunks, Encoder, ErrorCode};
use runtime::Address;
use transport::RequestHeader;
use transport::server::{Reply, RequestContext, RequestFrame, ServiceResponse};

use super::principal::read_principal;

/// A flag that the handler of a forwarded request sets if this node is not the active controller. The Envelope then
/// fails with NOT_CONTROLLER, so that the broker retries instead of passing that error on to the client.
#[derive(Clone, Default)]
pub struct NotControllerFlag(Arc<AtomicBool>);

impl NotControllerFlag {
    pub fn set(&self, is_not_controller: bool) {
        self.0.store(is_not_controller, Ordering::Relaxed);
    }
}

/// Unwraps an Envelope, lets `serve` handle the client's request, and wraps the response. If the inner request cannot
/// be decoded or is not supported, the Envelope itself gets the error.
pub fn open(
    context: &RequestContext,
    frame: &RequestFrame,
    serve: &dyn Fn(&RequestContext, &RequestFrame, &NotControllerFlag) -> ServiceResponse,
) -> ServiceResponse {
    let Ok(envelope) = frame.decode(context.api_version) else { return ServiceResponse::CLOSE };
    let (client, request) = match extract_request(context, frame, envelope) {
        Ok(content) => content,
        Err(code) => return context.respond(&error_response(code)),
    };

    let not_controller = NotControllerFlag::default();
    let response = serve(&client, &request, &not_controller);
    if matches!(response, ServiceResponse::Now(Reply::Close)) {
        return context.respond(&error_response(ErrorCode::UnsupportedVersion));
    }

    let context = context.clone();
    response.map(Box::new(move |reply| match reply {
        _ if not_controller.0.load(Ordering::Relaxed) => context.reply(&error_response(ErrorCode::NotController)),
        Reply::Response(body) => {
            context.reply(&EnvelopeResponse { response_data: with_header(&client, body), ..Default::default() })
        }
        _ => Reply::Close,
    }))
}

/// Extracts the client's request, with a context that has the client's principal and address instead of the broker's.
fn extract_request(
    context: &RequestContext,
    frame: &RequestFrame,
    envelope: EnvelopeRequest,
) -> Result<(RequestContext, RequestFrame), ErrorCode> {
    let request = Chunks::from(envelope.request_data);
    let (header, body_at) = RequestHeader::parse(&request).map_err(|_| ErrorCode::UnsupportedVersion)?;
    let RequestHeader { api_key, api_version, correlation_id, client_id } = header;
    if !api_key.is_forwardable() {
        return Err(ErrorCode::InvalidRequest);
    }

    let principal =
        read_principal(envelope.request_principal.as_ref()).ok_or(ErrorCode::PrincipalDeserializationFailure)?;
    let host = &envelope.client_host_address[..];
    let host = <[u8; 4]>::try_from(host).map(IpAddr::from).or(<[u8; 16]>::try_from(host).map(IpAddr::from));
    // Without an address, the request would bypass ACLs that deny a host. A request without a body is let through,
    // because it fails later when its body is decoded.
    if host.is_err() && body_at < request.len() {
        return Err(ErrorCode::InvalidRequest);
    }

    let client = RequestContext {
        principal: format!("{}:{}", principal.r#type, principal.name).into(),
        peer: Address::new(host.map(|host| host.to_canonical().to_string()).unwrap_or_default(), 0),
        client_id: client_id.unwrap_or_default(),
        api_key,
        api_version,
        correlation_id,
        ..context.clone()
    };
    Ok((client, frame.instead(request, body_at)))
}

fn error_response(code: ErrorCode) -> EnvelopeResponse {
    EnvelopeResponse { error_code: code.code(), response_data: None, ..Default::default() }
}

/// Prepends the response header, because an Envelope response contains the client's whole response.
fn with_header(client: &RequestContext, body: Chunks) -> Option<Bytes> {
    let mut out = Encoder::new();
    ResponseHeader::new(client.correlation_id).encode_for(&mut out, client.api_key, client.api_version).ok()?;
    out.share_rope(body);
    Some(out.finish().into_contiguous())
}
