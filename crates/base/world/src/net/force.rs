//! Responds to requests in the place of a server: the fault `force_error`.
//!
//! The server reads a [`StandIn`] instead of the request, and the client reads the forced response instead of the
//! response to that. So the server's code knows nothing of the fault, the response keeps its place among those of its
//! connection, and a server that is down or paused gives none. Facts show the two messages that the client knows.

use std::sync::Arc;

use bytes::{BufMut, Bytes, BytesMut};
use protocol::Chunks;
use runtime::{Outgoing, WireMessage};

use crate::causes::Harm;
use crate::fault::forced::StandIn;
use crate::inner::Inner;
use crate::net::aim::{Blow, Effect, Forced, Mark};
use crate::net::ids::PipeId;

/// The response that a client reads instead of the one to a stand-in.
pub(crate) struct ForcedResponse {
    /// The request that the stand-in stood for.
    pub request: Arc<WireMessage>,
    pub body: Chunks,
    pub frame: Bytes,
}

impl Inner {
    /// A client will write this request behind `at` bytes. Returns the frame that travels instead, if a fault forces
    /// its response. A request that expects none is lost with its connection, which Kafka closes for an error.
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
        for aim in &mut self.net.aims {
            let is_meant = aim.is_at((pipe.from, pipe.to), request.route.port, request.frame, Some(request));
            if let Effect::Force(force) = &mut aim.effect
                && is_meant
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
            pipe.marks.push_back(Mark { at, fault, blow: Blow::Lost, frame: request.frame, message: None });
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

    /// A server will write this response. If that is for a stand-in, returns the forced response.
    pub fn force_response(&mut self, id: PipeId, response: &Outgoing<'_>) -> Option<ForcedResponse> {
        let conn = self.net.get(id.conn)?;
        let server = conn.pipes[id.side].from;
        let client = conn.pipes[id.side].to;
        let forced = &mut conn.forced;
        forced.front().filter(|it| response.frame.is_answer && it.request.correlation_id == response.correlation_id)?;
        let Forced { request, fault, error, respond } = forced.pop_front()?;
        let api = request.frame.api;
        let route = &request.route;
        self.harms(fault, client, server, Harm::Blocks);
        self.report_strike(fault, format!("{api} request {} -> {} with {error}", route.from, route.to));
        let body = respond(response.body);
        let has_tags = api.response_header_version(request.version) >= 1;
        let frame = frame(has_tags, &body, |header| header.put_i32(request.correlation_id));
        Some(ForcedResponse { request, body, frame })
    }
}

/// A size, a header with or without tagged fields, and a body.
fn frame(has_tags: bool, body: &Chunks, write_header: impl FnOnce(&mut BytesMut)) -> Bytes {
    let mut rest = BytesMut::new();
    write_header(&mut rest);
    rest.put_bytes(0, has_tags.into());
    for piece in body.iter() {
        rest.put_slice(piece);
    }
    [&(rest.len() as u32).to_be_bytes(), &rest[..]].concat().into()
}
