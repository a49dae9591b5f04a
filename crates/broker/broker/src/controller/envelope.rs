//! Envelope: a client's request that a broker forwards, with the client's principal and address.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use protocol::messages::{EnvelopeRequest, EnvelopeResponse, ResponseHeader};
use protocol::{Bytes, Chunks, Encoder, ErrorCode};
use runtime::Address;
use transport::RequestHeader;
use transport::server::{Reply, RequestContext, RequestFrame, ServiceResponse};

use super::principal::read_principal;

/// Whether another node is the active controller. The broker then gets that instead of the response, and tries again.
#[derive(Clone, Default)]
pub struct Elsewhere(Arc<AtomicBool>);

impl Elsewhere {
    pub fn set(&self, is_so: bool) {
        self.0.store(is_so, Ordering::Relaxed);
    }
}

/// Lets `serve` respond to the client's request. If that cannot be read or is not served, the envelope gets the error.
pub fn open(
    context: &RequestContext,
    frame: &RequestFrame,
    serve: &dyn Fn(&RequestContext, &RequestFrame, &Elsewhere) -> ServiceResponse,
) -> ServiceResponse {
    let Ok(envelope) = frame.decode(context.api_version) else { return ServiceResponse::CLOSE };
    let (client, request) = match content(context, frame, envelope) {
        Ok(content) => content,
        Err(code) => return context.respond(&failed(code)),
    };
    let elsewhere = Elsewhere::default();
    let response = serve(&client, &request, &elsewhere);
    if matches!(response, ServiceResponse::Now(Reply::Close)) {
        return context.respond(&failed(ErrorCode::UnsupportedVersion));
    }
    let context = context.clone();
    response.map(Box::new(move |reply| match reply {
        _ if elsewhere.0.load(Ordering::Relaxed) => context.reply(&failed(ErrorCode::NotController)),
        Reply::Response(body) => {
            context.reply(&EnvelopeResponse { response_data: with_header(&client, body), ..Default::default() })
        }
        _ => Reply::Close,
    }))
}

fn content(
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
    // Without an address no ACL that denies a host would apply. A request without a body fails for that reason.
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

fn failed(code: ErrorCode) -> EnvelopeResponse {
    EnvelopeResponse { error_code: code.code(), response_data: None, ..Default::default() }
}

fn with_header(client: &RequestContext, body: Chunks) -> Option<Bytes> {
    let mut out = Encoder::new();
    ResponseHeader::new(client.correlation_id).encode_for(&mut out, client.api_key, client.api_version).ok()?;
    out.share_rope(body);
    Some(out.finish().into_contiguous())
}
