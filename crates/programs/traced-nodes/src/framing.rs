//! Finds Kafka's messages in the bytes of a connection. This is a pure state machine.
//!
//! The network can aim faults only at messages that are announced to it. A connection with another protocol, or with
//! an API that this build does not know, is passed on as plain bytes.

use std::collections::VecDeque;

use protocol::messages::ProduceRequest;
use protocol::{ApiKey, Bytes, Chunks, Decoder, Message};
use runtime::{Frame, Outgoing, RawWriter};
use transport::frame::SIZE_LEN;
use transport::{FRAME_BYTES_MAX, RequestHeader};

/// The size, the API key, the version and the correlation id of a request.
const REQUEST_PREFIX_LEN: usize = 12;
const CORRELATION_ID_LEN: usize = 4;

/// What the node is on a connection.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    Client,
    Server,
}

#[derive(Clone, Copy)]
struct Request {
    api: ApiKey,
    version: i16,
    correlation_id: i32,
}

pub(crate) struct Framing {
    pub role: Role,
    is_kafka: bool,
    /// The beginning of the next message that the node sends.
    sent: Chunks,
    /// The beginning of the next request that the node receives.
    received: Vec<u8>,
    /// How many more bytes the request has that the node is receiving.
    rest_of_request: usize,
    unanswered: VecDeque<Request>,
}

/// The length of a frame with its size, unless the size is none that Kafka accepts.
fn frame_length(size: [u8; SIZE_LEN], limit: usize) -> Option<usize> {
    let size = u32::from_be_bytes(size) as usize;
    (CORRELATION_ID_LEN..=limit).contains(&size).then_some(SIZE_LEN + size)
}

/// Returns the request with its length.
fn parse_request_prefix(prefix: [u8; REQUEST_PREFIX_LEN]) -> Option<(Request, usize)> {
    let [s0, s1, s2, s3, k0, k1, v0, v1, id @ ..] = prefix;
    let length = frame_length([s0, s1, s2, s3], FRAME_BYTES_MAX).filter(|length| *length >= REQUEST_PREFIX_LEN)?;
    let api = ApiKey::from_code(i16::from_be_bytes([k0, k1]))?;
    Some((Request { api, version: i16::from_be_bytes([v0, v1]), correlation_id: i32::from_be_bytes(id) }, length))
}

impl Framing {
    pub const fn new(role: Role, is_kafka: bool) -> Self {
        Self {
            role,
            is_kafka,
            sent: Chunks::new(),
            received: Vec::new(),
            rest_of_request: 0,
            unanswered: VecDeque::new(),
        }
    }

    /// Notes bytes that the node receives. A response does not say what it responds to, so the requests must.
    pub fn receive(&mut self, mut bytes: &[u8]) {
        while self.role == Role::Server && self.is_kafka && !bytes.is_empty() {
            let skipped = self.rest_of_request.min(bytes.len());
            self.rest_of_request -= skipped;
            let taken = (REQUEST_PREFIX_LEN - self.received.len()).min(bytes.len() - skipped);
            self.received.extend(&bytes[skipped..skipped + taken]);
            bytes = &bytes[skipped + taken..];

            if let Ok(prefix) = self.received[..].try_into() {
                self.received.clear();
                match parse_request_prefix(prefix) {
                    Some((request, length)) => {
                        self.unanswered.push_back(request);
                        self.rest_of_request = length - REQUEST_PREFIX_LEN;
                    }
                    None => self.is_kafka = false,
                }
            }
        }
    }

    /// Takes bytes that the node sends.
    pub fn send(&mut self, bytes: Bytes) {
        self.sent.push(bytes);
    }

    /// Announces the next whole message, and returns its bytes.
    pub fn take_next(&mut self, writer: &mut dyn RawWriter) -> Option<Chunks> {
        if self.is_kafka {
            let length = self.next_length()?;
            if self.is_kafka {
                if self.sent.len() < length {
                    return None;
                }
                let frame = self.sent.split_to(length);
                if self.announce(&frame, writer).is_none() {
                    writer.announce_bytes(length);
                }
                return Some(frame);
            }
        }
        self.take_rest(writer)
    }

    /// Announces what is left as plain bytes.
    pub fn take_rest(&mut self, writer: &mut dyn RawWriter) -> Option<Chunks> {
        if self.sent.is_empty() {
            return None;
        }
        writer.announce_bytes(self.sent.len());
        Some(std::mem::take(&mut self.sent))
    }

    /// `None` if more bytes must come first. Gives up on the connection if the bytes are no message.
    fn next_length(&mut self) -> Option<usize> {
        let mut prefix = [0; REQUEST_PREFIX_LEN];
        let needed = if self.role == Role::Client { REQUEST_PREFIX_LEN } else { SIZE_LEN };
        if self.sent.copy_to(&mut prefix) < needed {
            return None;
        }

        let length = match self.role {
            Role::Client => parse_request_prefix(prefix).map(|(_, length)| length),
            Role::Server if self.unanswered.is_empty() => None,
            Role::Server => frame_length(*prefix.first_chunk()?, i32::MAX as usize),
        };
        self.is_kafka = length.is_some();
        Some(length.unwrap_or(0))
    }

    /// `None` if the frame is malformed.
    fn announce(&mut self, frame: &Chunks, writer: &mut dyn RawWriter) -> Option<()> {
        let bytes = frame.len();
        let content = frame.slice(SIZE_LEN, bytes);
        if self.role == Role::Client {
            let (header, header_len) = RequestHeader::parse(&content).ok()?;
            announce_request(writer, &header, &content.slice(header_len, content.len()), bytes);
            return Some(());
        }

        let mut id = [0; CORRELATION_ID_LEN];
        content.copy_to(&mut id);
        // Requests with acks=0 get no response.
        let index = self.unanswered.iter().position(|request| request.correlation_id == i32::from_be_bytes(id))?;
        let Request { api, version, correlation_id } = self.unanswered.drain(..=index).next_back()?;
        // No response header has a tagged field yet.
        let header_len = CORRELATION_ID_LEN + usize::from(api.response_header_version(version) >= 1);
        let body = content.slice(header_len.min(content.len()), content.len());
        writer.announce_message(&Outgoing::new(Frame { api, is_answer: true, bytes }, version, correlation_id, &body));
        Some(())
    }
}

fn announce_request(writer: &mut dyn RawWriter, header: &RequestHeader, body: &Chunks, bytes: usize) {
    let RequestHeader { api_key: api, api_version: version, correlation_id, .. } = *header;
    let produce = || ProduceRequest::decode(&mut Decoder::from(body.clone()), version);
    let mut outgoing = Outgoing::new(Frame { api, is_answer: false, bytes }, version, correlation_id, body);
    outgoing.expects_response = api != ApiKey::Produce || !produce().is_ok_and(|request| request.acks == 0);
    outgoing.client_id = header.client_id.as_ref();
    writer.announce_message(&outgoing);
}

#[cfg(test)]
mod tests {
    use std::io;
    use std::task::{Context, Poll};

    use rand::RngExt;

    use super::*;

    #[derive(Default)]
    struct Announcements {
        frames: Vec<Frame>,
        plain_bytes: usize,
    }

    impl RawWriter for Announcements {
        fn poll_write(&mut self, _: &mut Context<'_>, _: &mut VecDeque<Bytes>) -> Poll<io::Result<()>> {
            Poll::Pending
        }

        fn announce(&mut self, frame: Frame) {
            self.frames.push(frame);
        }

        fn announce_bytes(&mut self, bytes: usize) {
            self.plain_bytes += bytes;
        }

        fn shutdown(&mut self) {}
    }

    fn request(api: ApiKey, correlation_id: u8) -> Vec<u8> {
        vec![0, 0, 0, 12, 0, api.code() as u8, 0, 3, 0, 0, 0, correlation_id, 255, 255, 7, 7]
    }

    /// Passes bytes through in pieces of this length, and returns what comes out.
    fn send(framing: &mut Framing, bytes: &[u8], piece: usize, seen: &mut Announcements) -> Vec<u8> {
        let mut passed = Vec::new();
        for piece in bytes.chunks(piece) {
            framing.send(Bytes::copy_from_slice(piece));
            while let Some(frame) = framing.take_next(seen) {
                passed.extend(frame.to_vec());
            }
        }
        passed
    }

    #[test]
    fn a_response_gets_the_api_of_its_request_however_the_bytes_arrive() {
        let requests = [request(ApiKey::Produce, 1), request(ApiKey::Metadata, 2)].concat();
        let response = [0, 0, 0, 5, 0, 0, 0, 2, 9];
        for piece in 1..=requests.len() {
            let mut framing = Framing::new(Role::Server, true);
            for bytes in requests.chunks(piece) {
                framing.receive(bytes);
            }
            let mut seen = Announcements::default();
            assert_eq!(send(&mut framing, &response, piece, &mut seen), response);
            assert_eq!(seen.frames, [Frame { api: ApiKey::Metadata, is_answer: true, bytes: 9 }]);
        }
    }

    #[test]
    fn damaged_streams_pass_unchanged_and_all_their_bytes_are_announced() {
        let mut rng = world::stream(1, "damage");
        for _ in 0..2_000 {
            let mut bytes = [request(ApiKey::Produce, 1), request(ApiKey::Fetch, 2)].concat();
            let damaged = rng.random_range(0..bytes.len());
            bytes[damaged] = rng.random();
            let mut framing = Framing::new(if rng.random() { Role::Client } else { Role::Server }, true);
            framing.receive(&bytes);

            let mut seen = Announcements::default();
            let mut passed = send(&mut framing, &bytes, rng.random_range(1..20), &mut seen);
            passed.extend(framing.take_rest(&mut seen).unwrap_or_default().to_vec());
            assert_eq!(passed, bytes);
            assert_eq!(seen.plain_bytes + seen.frames.iter().map(|frame| frame.bytes).sum::<usize>(), bytes.len());
        }
    }
}
