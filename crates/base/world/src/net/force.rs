//! The fault `force_error`, which answers requests with an error on behalf of a server.
//!
//! 1. The client writes a request, and the server reads a harmless [`StandIn`] instead.
//! 2. The server answers the stand-in, and the client reads the forced error response instead.
//!
//! So the server's code knows nothing about the fault, the response keeps its order on the connection, and a server
//! that is down or paused gives no response. Facts show the two messages that the client knows.

use std::sync::Arc;

use bytes::{BufMut, Bytes, BytesMut};
use protocol::Chunks;
use runtime::{Outgoing, WireMessage};

use crate::causes::Harm;
use crate::fault::forced::StandIn;
use crate::inner::Inner;
use crate::net::aim::{Disruption, Effect, Forced, Mark};
use crate::net::ids::PipeId;

/// The response that a client reads instead of the server's response to a stand-in.
pub(crate) struct ForcedResponse {
    /// The client's original request.
    pub request: Arc<WireMessage>,
    pub body: Chunks,
    pub frame: Bytes,
}

impl Inner {
    /// Called when a client is about to write a request at position `at`. If a fault forces its response, returns the
    /// stand-in frame to send instead. A request that expects no response is lost along with its connection, because
    /// Kafka reports such errors by closing the connection.
    pub fn force_request(
        &mut self,
        id: PipeId,
        request: &Arc<WireMessage>,
        is_awaited: bool,
        at: u64,
    ) -> Option<Bytes> {
        let conn = self.net.conns[id.conn.slot()].get(id.conn)?;
        let pipe = &mut conn.pipes[id.side];
        let mut found = None;
        for aim in &mut self.net.message_faults {
            let is_match = aim.is_at((pipe.from, pipe.to), request.route.port, request.frame, Some(request));
            if let Effect::Force(force) = &mut aim.effect
                && is_match
                && force.times != Some(0)
                && let Some(stand_in) = (force.stand_in)(request, force.code)
            {
                force.times = force.times.map(|times| times - 1);
                found = Some((aim.fault, force.code.name(), stand_in));
                break;
            }
        }

        let (fault, error, stand_in) = found?;
        if !is_awaited {
            pipe.marks.push_back(Mark { at, fault, disruption: Disruption::Lost, frame: request.frame, message: None });
            return None;
        }

        let StandIn { api, version, body, respond } = stand_in;
        conn.forced.push_back(Forced { request: Arc::clone(request), fault, error, respond });
        let no_client_id = -1;
        Some(frame(api.request_header_version(version) >= 2, &body, |header| {
            header.put_i16(api.code());
            header.put_i16(version);
            header.put_i32(request.correlation_id);
            header.put_i16(no_client_id);
        }))
    }

    /// Called when a server is about to write a response. If it answers a stand-in, returns the forced response.
    pub fn force_response(&mut self, id: PipeId, response: &Outgoing<'_>) -> Option<ForcedResponse> {
        let conn = self.net.get(id.conn)?;
        let server = conn.pipes[id.side].from;
        let client = conn.pipes[id.side].to;
        let forced = &mut conn.forced;
        forced.front().filter(|it| response.frame.is_answer && it.request.correlation_id == response.correlation_id)?;
        let Forced { request, fault, error, respond } = forced.pop_front()?;

        let api = request.frame.api;
        let route = &request.route;
        self.record_fault_hit(fault, client, server, Harm::Blocks);
        self.report_strike(fault, format!("{api} request {} -> {} with {error}", route.from, route.to));

        let body = respond(response.body);
        let has_tags = api.response_header_version(request.version) >= 1;
        let frame = frame(has_tags, &body, |header| header.put_i32(request.correlation_id));
        Some(ForcedResponse { request, body, frame })
    }
}

/// Builds a frame from its size, a header with or without tagged fields, and a body.
fn frame(has_tags: bool, body: &Chunks, write_header: impl FnOnce(&mut BytesMut)) -> Bytes {
    let mut rest = BytesMut::new();
    write_header(&mut rest);
    rest.put_bytes(0, has_tags.into());
    for piece in body.iter() {
        rest.put_slice(piece);
    }
    [&(rest.len() as u32).to_be_bytes(), &rest[..]].concat().into()
}
