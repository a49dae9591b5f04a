//! Requests and responses of Kafka's protocol, as a simulated network sees them.

use std::any::Any;
use std::sync::{Arc, OnceLock};

use protocol::{ApiKey, Chunks, Decoder, Message, Str};

/// A frame of Kafka's protocol that is about to be written.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Frame {
    /// The API of the request, or of the request that the frame responds to.
    pub api: ApiKey,
    /// Whether the frame is a response.
    pub is_answer: bool,
    /// Its length, with the size that stands before it.
    pub bytes: usize,
}

/// What a writer is about to write.
#[derive(Clone, Copy, Debug)]
pub struct Outgoing<'a> {
    /// Its API, direction and size.
    pub frame: Frame,
    /// The version of the API.
    pub version: i16,
    /// The id that a request and its response share.
    pub correlation_id: i32,
    /// The message without its header.
    pub body: &'a Chunks,
    /// Whether a response is to follow.
    pub expects_response: bool,
    /// That of a request's header.
    pub client_id: Option<&'a Str>,
}

impl<'a> Outgoing<'a> {
    /// A message to which no response is to follow, unless that is set afterwards.
    pub const fn new(frame: Frame, version: i16, correlation_id: i32, body: &'a Chunks) -> Self {
        Self { frame, version, correlation_id, body, expects_response: false, client_id: None }
    }
}

/// The way of a message.
#[derive(Clone, Debug, Default)]
pub struct Route {
    /// The name of the host that writes it.
    pub from: Arc<str>,
    /// The name of the host that is to read it.
    pub to: Arc<str>,
    /// A number that no other connection of the run has.
    pub connection: u64,
    /// The port at which the connection was accepted.
    pub port: u16,
}

/// A request or a response that a process has written to a connection.
#[derive(Debug)]
pub struct WireMessage {
    /// Its API, direction and size.
    pub frame: Frame,
    /// The version of the API.
    pub version: i16,
    /// The id that a request and its response share.
    pub correlation_id: i32,
    /// The message without its header.
    pub body: Chunks,
    /// That of a request's header.
    pub client_id: Option<Str>,
    /// Its connection.
    pub route: Route,
    /// When it was written, in true time.
    pub written_ns: u64,
    /// When its last byte was read, in true time.
    pub read_ns: OnceLock<u64>,
    /// The request that it responds to.
    pub request: Option<Arc<Self>>,
    decoded: OnceLock<Option<Box<dyn Any + Send + Sync>>>,
}

impl WireMessage {
    /// A message that has not been read yet.
    pub fn new(outgoing: &Outgoing<'_>, route: Route, written_ns: u64) -> Self {
        Self {
            frame: outgoing.frame,
            version: outgoing.version,
            correlation_id: outgoing.correlation_id,
            body: outgoing.body.clone(),
            client_id: outgoing.client_id.cloned(),
            route,
            written_ns,
            read_ns: OnceLock::new(),
            request: None,
            decoded: OnceLock::new(),
        }
    }

    /// The content, which is decoded once for all callers. `M` must be the type for its API and direction. `None` if
    /// the body is malformed.
    pub fn decode<M: Message>(&self) -> Option<&M> {
        let decoded = self.decoded.get_or_init(|| {
            let message = M::decode(&mut Decoder::from(self.body.clone()), self.version).ok()?;
            Some(Box::new(message))
        });
        Some(decoded.as_ref()?.downcast_ref().expect("a message has one type"))
    }
}
