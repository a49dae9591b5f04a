//! Carries the real connections of an instance over simulated ones, frame by frame.
//!
//! Each request is announced to the network, so that faults can aim at it and checks can read it.

use std::collections::VecDeque;
use std::pin::pin;
use std::sync::Mutex;

use futures_util::future::{Either, select};
use protocol::messages::ProduceRequest;
use protocol::{ApiKey, Bytes, Chunks, Decoder, Message};
use runtime::credentials::Peer;
use runtime::{Address, Connection, Env, Frame, Outgoing, ReadHalf, WriteHalf, lock};
use tokio::sync::mpsc::UnboundedReceiver;
use transport::frame::SIZE_LEN;
use transport::{FRAME_BYTES_MAX, FrameDecoder, FrameError, HeaderError, RequestHeader};
use world::World;

use crate::bridge::{AcceptedConnection, Bridge, BridgeEvent};
use crate::interface::Output;
use crate::response::Response;

/// The connections of one start of an instance's host.
pub(crate) struct Relay {
    bridge: Bridge,
    world: World,
    host: String,
    accepted: UnboundedReceiver<AcceptedConnection>,
}

impl Relay {
    pub fn new(bridge: &Bridge, world: &World, host: &str, accepted: UnboundedReceiver<AcceptedConnection>) -> Self {
        Self { bridge: bridge.clone(), world: world.clone(), host: host.to_owned(), accepted }
    }

    pub async fn accept(mut self, env: Env) {
        while let Some(AcceptedConnection { connection, server, bytes }) = self.accepted.recv().await {
            let to = Address::new(server, self.bridge.state().port);
            env.spawn_detached("relay", self.link(connection).carry(env.clone(), to, bytes));
        }
    }

    fn link(&self, connection: u64) -> Link {
        let Self { bridge, world, host, .. } = self;
        Link {
            bridge: bridge.clone(),
            world: world.clone(),
            host: host.clone(),
            connection,
            asked: Mutex::default(),
            reset: true,
        }
    }
}

impl Drop for Relay {
    /// Resets the connections that were never taken, since the host was paused.
    fn drop(&mut self) {
        while let Ok(accepted) = self.accepted.try_recv() {
            drop(self.link(accepted.connection));
        }
    }
}

/// Why the bytes of a program are no request.
#[derive(Debug, thiserror::Error)]
enum RequestError {
    /// They begin like a well-known protocol that is not Kafka's.
    #[error("{description}")]
    OtherProtocol { description: &'static str },
    #[error(transparent)]
    Frame(FrameError),
    #[error(transparent)]
    Header(HeaderError),
}

/// One connection. Dropping it closes the real one.
struct Link {
    bridge: Bridge,
    world: World,
    host: String,
    connection: u64,
    /// The API and the version of each request that waits for its response.
    asked: Mutex<VecDeque<(ApiKey, i16)>>,
    reset: bool,
}

impl Link {
    async fn carry(mut self, env: Env, to: Address, mut bytes: UnboundedReceiver<Bytes>) {
        let Connection { reader, writer, .. } = match connect(&env, to).await {
            Ok(connection) => connection,
            // The program has got an expired certificate too, and is to find that out itself.
            Err(error) if error.kind() == std::io::ErrorKind::InvalidData => return drop(bytes.recv().await),
            Err(_) => return,
        };
        let ended = match select(pin!(self.responses(reader)), pin!(self.requests(bytes, writer))).await {
            Either::Left((is_closed, _)) => Ok(is_closed),
            Either::Right((sent, _)) => sent.map(|()| false),
        };
        match ended {
            Ok(is_closed) => self.reset = !is_closed,
            Err(why) => self.note(BridgeEvent::SentNoRequest(why.to_string())),
        }
    }

    /// Sends requests until either side has ended the connection.
    async fn requests(&self, mut bytes: UnboundedReceiver<Bytes>, mut writer: WriteHalf) -> Result<(), RequestError> {
        let mut frames = FrameDecoder::new(FRAME_BYTES_MAX);
        while let Some(piece) = bytes.recv().await {
            self.put(Output::Taken { connection: self.connection, bytes: piece.len() });
            let other_protocol = if frames.inside_frame() { None } else { transport::server::other_protocol(&piece) };
            let why = |error| match other_protocol {
                Some(description) => RequestError::OtherProtocol { description },
                None => error,
            };
            frames.push(piece);
            while let Some(frame) = frames.next_frame().map_err(|error| why(RequestError::Frame(error)))? {
                let (header, header_len) =
                    RequestHeader::parse(&frame).map_err(|error| why(RequestError::Header(error)))?;
                if !self.admit(&header) {
                    return Ok(());
                }
                self.announce(&mut writer, &header, &frame.slice(header_len, frame.len()), SIZE_LEN + frame.len());
                let mut whole = Chunks::from((frame.len() as u32).to_be_bytes().to_vec());
                whole.append(frame);
                if writer.write_chunks(whole).await.is_err() {
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    /// Whether a request is passed on. A broker closes the connection at a version that it lacks, and tells nobody why.
    /// Another broker decides for itself about an older version, but the addresses in a newer one cannot be replaced.
    fn admit(&self, &RequestHeader { api_key: api, api_version: version, .. }: &RequestHeader) -> bool {
        if api == ApiKey::ApiVersions || api.versions().contains(&version) {
            return true;
        }
        self.note(BridgeEvent::SentOtherVersion(api, version));
        (0..api.min_version()).contains(&version) && self.bridge.state().has_other_brokers
    }

    fn note(&self, what: BridgeEvent) {
        let mut state = self.bridge.state();
        state.now = self.world.now();
        state.note(&self.host, what);
    }

    fn announce(&self, writer: &mut WriteHalf, header: &RequestHeader, body: &Chunks, bytes: usize) {
        let RequestHeader { api_key: api, api_version: version, correlation_id, .. } = *header;
        let mut outgoing = Outgoing::new(Frame { api, is_answer: false, bytes }, version, correlation_id, body);
        outgoing.expects_response = api != ApiKey::Produce || read_acks(body, version) != Some(0);
        outgoing.client_id = header.client_id.as_ref();
        if outgoing.expects_response {
            lock(&self.asked).push_back((api, version));
        }
        writer.0.announce_message(&outgoing);
        self.bridge.note_request(&self.host);
    }

    /// Passes responses on. Returns whether the broker has closed the connection, rather than reset it.
    async fn responses(&self, mut reader: ReadHalf) -> bool {
        let mut frames = FrameDecoder::new(i32::MAX as usize);
        let mut pieces = VecDeque::new();
        loop {
            match reader.read(&mut pieces, usize::MAX).await {
                Ok(0) => return true,
                Ok(_) => {
                    for piece in pieces.drain(..) {
                        frames.push(piece);
                    }
                }
                Err(_) => return false,
            }
            while let Some(frame) = frames.next_frame().expect("a broker sends frames") {
                let (api, version) = lock(&self.asked).pop_front().expect("a broker responds to requests");
                self.put(Output::Response { connection: self.connection, response: Response { api, version, frame } });
            }
        }
    }

    fn put(&self, output: Output) {
        self.bridge.state().outputs.push(output);
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        let mut state = self.bridge.state();
        if state.connections.remove(&self.connection).is_some() {
            state.outputs.push(Output::Close { connection: self.connection, reset: self.reset });
        }
    }
}

/// The real TLS of a program ends outside the world, so the relay makes that of the world. SASL passes through.
async fn connect(env: &Env, to: Address) -> std::io::Result<Connection> {
    let connection = env.connect(to.clone()).await?;
    match env.credentials(Peer::Broker).and_then(|it| Some(it.encryption()?.current())) {
        Some(tls) => tls.connect(connection, &to.host).await,
        None => Ok(connection),
    }
}

/// `acks` of a Produce request. In the versions that Kafka 4 has dropped, it is the first field.
fn read_acks(body: &Chunks, version: i16) -> Option<i16> {
    let mut body = Decoder::from(body.clone());
    if version < ApiKey::Produce.min_version() {
        return body.i16().ok();
    }
    ProduceRequest::decode(&mut body, version).ok().map(|request| request.acks)
}
