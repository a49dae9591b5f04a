//! One accepted connection. Its task reads requests, passes them to the service, waits for the answers and writes them.

use std::collections::VecDeque;
use std::future::{Future, poll_fn};
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::{BufMut, Bytes, BytesMut};
use protocol::{ApiKey, Chunks, ErrorCode, FileRun, Monotonic};
use runtime::{Address, Frame, ReadHalf, Sleep, Work, WriteHalf};
use tokio::sync::oneshot;

use super::answer::{Answer, ConnectionId, Reply, RequestContext, RequestFrame};
use super::shared::Shared;
use super::stranger::{Opening, why_not_served};
use crate::frame::{FrameDecoder, FrameError};
use crate::header::{HeaderError, RequestHeader, begin_response};

/// The most bytes in one read.
const READ_MAX: usize = 256 * 1024;
/// While this much is waiting to be written, further answers stay in their futures.
const WRITE_MAX: usize = 1 << 20;

/// Serves a connection until it ends.
pub(super) async fn run(
    shared: &Arc<Shared>,
    id: ConnectionId,
    connection: runtime::Connection,
    stopped: oneshot::Receiver<()>,
) {
    let now = shared.env.mono();
    let peer = connection.peer.clone();
    let mut task = ConnectionTask {
        id,
        reader: connection.reader,
        writer: connection.writer,
        peer: connection.peer,
        opening: Some(Opening::default()),
        frames: FrameDecoder::new(shared.config.frame_bytes_max),
        pieces: VecDeque::new(),
        slots: VecDeque::new(),
        bytes_in_flight: 0,
        unwritten: 0,
        out: VecDeque::new(),
        out_files: VecDeque::new(),
        out_bytes: 0,
        stopped: Some(stopped),
        reading: true,
        active: now,
        idle: shared.env.sleep_until(now + shared.config.idle_max),
        shared: Arc::clone(shared),
    };
    match poll_fn(|cx| task.poll(cx)).await {
        Ok(()) => {}
        Err(End::Io(error)) => tracing::debug!(connection = %id, %peer, %error, "connection lost"),
        Err(End::Idle) => tracing::debug!(connection = %id, %peer, "connection idle"),
    }
}

/// Why a connection ends without an orderly close.
enum End {
    Io(io::Error),
    Idle,
}

impl From<io::Error> for End {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}

/// Why the server closes a connection because of what the peer sent.
#[derive(Debug, thiserror::Error)]
enum Refusal {
    #[error(transparent)]
    Frame(#[from] FrameError),
    #[error(transparent)]
    Header(#[from] HeaderError),
    #[error("{0:?} version {1} is not served{2}")]
    Version(ApiKey, i16, &'static str),
    #[error("{0}")]
    Stranger(&'static str),
}

/// A request whose response has not been put into `out`.
struct Slot {
    api_key: ApiKey,
    api_version: i16,
    correlation_id: i32,
    /// The size of the request, which counts as bytes in flight.
    bytes: usize,
    arrival: Monotonic,
    answer: Answer,
}

struct ConnectionTask {
    shared: Arc<Shared>,
    id: ConnectionId,
    peer: Address,
    reader: ReadHalf,
    writer: WriteHalf,
    /// The first bytes of the connection, until a whole request has arrived.
    opening: Option<Opening>,
    frames: FrameDecoder,
    /// Bytes that were read and are not in `frames` yet.
    pieces: VecDeque<Bytes>,
    /// Requests without a response, in their order.
    slots: VecDeque<Slot>,
    /// The sum of the bytes of `slots`.
    bytes_in_flight: usize,
    /// The number of responses in `out` and `out_files`.
    unwritten: usize,
    out: VecDeque<Bytes>,
    /// What is written after `out`: parts of files, each with the pieces that follow it.
    out_files: VecDeque<FileRun>,
    /// The bytes that were put into `out` and `out_files` since both were last empty.
    out_bytes: usize,
    /// Completes when the server stops.
    stopped: Option<oneshot::Receiver<()>>,
    /// Whether further requests are read. If not, the connection ends as soon as all answers are written.
    reading: bool,
    /// When bytes last went over the connection.
    active: Monotonic,
    idle: Sleep,
}

impl ConnectionTask {
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), End>> {
        if let Some(stopped) = &mut self.stopped
            && Pin::new(stopped).poll(cx).is_ready()
        {
            self.stopped = None;
            self.reading = false;
        }
        // Each step can make another one possible, so the task rests only after a round in which no step did anything.
        loop {
            let mut progress = self.collect_answers(cx);
            if self.out_bytes > 0 && self.poll_write(cx)? {
                progress = true;
            }
            if !self.reading && self.slots.is_empty() && self.out_bytes == 0 {
                self.writer.shutdown();
                return Poll::Ready(Ok(()));
            }
            progress |= self.take_requests();
            if !progress && self.may_take() {
                match self.reader.0.poll_read(cx, &mut self.pieces, READ_MAX)? {
                    // The peer has closed the connection and will not read the remaining answers.
                    Poll::Ready(0) => return Poll::Ready(Ok(())),
                    Poll::Ready(_) => {
                        self.active = self.shared.env.mono();
                        while let Some(piece) = self.pieces.pop_front() {
                            if let Some(opening) = &mut self.opening {
                                opening.keep(&piece);
                            }
                            self.frames.push(piece);
                        }
                        progress = true;
                    }
                    Poll::Pending => {}
                }
            }
            if !progress {
                return self.poll_idle(cx).map(Err);
            }
        }
    }

    /// Moves the answers that are ready into `out`, in order. Returns whether there were any.
    fn collect_answers(&mut self, cx: &mut Context<'_>) -> bool {
        let mut progress = false;
        while self.out_bytes < WRITE_MAX
            && let Some(slot) = self.slots.front_mut()
        {
            let reply = match &mut slot.answer {
                Answer::Now(reply) => std::mem::replace(reply, Reply::NoResponse),
                Answer::Later(reply) => match reply.as_mut().poll(cx) {
                    Poll::Ready(reply) => reply,
                    Poll::Pending => break,
                },
            };
            let slot = self.slots.pop_front().expect("the front was there");
            self.bytes_in_flight -= slot.bytes;
            progress = true;
            match reply {
                Reply::Response(body) => self.write_later(&slot, body),
                Reply::NoResponse => {}
                Reply::Close => {
                    self.reading = false;
                    self.slots.clear();
                    self.bytes_in_flight = 0;
                }
            }
        }
        progress
    }

    fn write_later(&mut self, slot: &Slot, body: Chunks) {
        let last = self.out_files.back_mut().map_or(&mut self.out, |(_, pieces)| pieces);
        let (api, len) = ((slot.api_key, slot.api_version), body.len());
        let (mut pieces, files) = body.into_runs();
        let first = pieces.next().unwrap_or_default();
        let bytes = begin_response(last, api, slot.correlation_id, len, first);
        self.writer.0.announce(Frame { api: slot.api_key, is_answer: true, bytes });
        pieces.for_each(|piece| last.push_back(piece));
        self.out_bytes += bytes;
        if !files.is_empty() {
            self.out_files.extend(files);
        }
        self.unwritten += 1;
        let took = self.shared.env.mono().since(slot.arrival);
        self.shared.counters.response(slot.api_key, bytes, took);
        self.shared.env.charge_for(Work::Response, 0, bytes);
    }

    /// Writes what is waiting, and returns whether all of it is written.
    fn poll_write(&mut self, cx: &mut Context<'_>) -> io::Result<bool> {
        loop {
            let pieces = self.out.len();
            let mut done = self.writer.0.poll_write(cx, &mut self.out)?.is_ready();
            let mut moved = done || self.out.len() < pieces;
            if done && let Some((part, _)) = self.out_files.front_mut() {
                let left = part.len;
                done = self.writer.0.poll_send(cx, part)?.is_ready();
                moved |= part.len < left;
            }
            if moved {
                self.active = self.shared.env.mono();
            }
            if !done {
                return Ok(false);
            }
            let Some((_, pieces)) = self.out_files.pop_front() else { break };
            self.out = pieces;
        }
        self.unwritten = 0;
        self.out_bytes = 0;
        Ok(true)
    }

    /// Whether a further request may be read. After a Fetch none is read until that Fetch is answered (in Kafka this
    /// holds for every request): the records of a Fetch wait in memory, and a peer that sends requests and reads no
    /// responses would fill it.
    fn may_take(&self) -> bool {
        self.reading
            && self.slots.back().is_none_or(|slot| slot.api_key != ApiKey::Fetch)
            && self.slots.len() + self.unwritten < self.shared.config.requests_in_flight_max
            && self.bytes_in_flight < self.shared.config.bytes_in_flight_max
    }

    /// Passes complete requests to the service, and returns whether there were any.
    fn take_requests(&mut self) -> bool {
        let mut progress = false;
        while self.may_take() {
            let taken = match self.opening.as_ref().and_then(Opening::stranger) {
                Some(what) => Err(Refusal::Stranger(what)),
                None => match self.frames.next_frame() {
                    Ok(None) => break,
                    Ok(Some(frame)) => self.take_request(frame),
                    Err(error) => Err(error.into()),
                },
            };
            progress = true;
            if let Err(refusal) = taken {
                self.refuse(&refusal);
            }
        }
        progress
    }

    fn take_request(&mut self, frame: Chunks) -> Result<(), Refusal> {
        self.opening = None;
        let (header, body_at) = RequestHeader::parse(&frame)?;
        let RequestHeader { api_key, api_version, correlation_id, client_id } = header;
        let config = &self.shared.config;
        let bytes = frame.len();
        let arrival = self.shared.env.mono();
        let mut slot = Slot { api_key, api_version, correlation_id, bytes, arrival, answer: Answer::NO_RESPONSE };
        if !config.apis.contains(api_key, api_version) {
            let (ApiKey::ApiVersions, Some(range)) = (api_key, config.apis.get(api_key)) else {
                return Err(Refusal::Version(api_key, api_version, why_not_served(api_key, api_version, &config.apis)));
            };
            slot.api_version = 0;
            slot.answer = Reply::Response(unsupported_version(range).into()).into();
        } else {
            self.shared.counters.request(api_key, bytes);
            self.shared.env.charge_for(Work::Request, 0, bytes);
            let context = RequestContext {
                connection: self.id,
                listener: config.listener.clone(),
                principal: RequestContext::ANONYMOUS,
                client_id: client_id.unwrap_or_default(),
                api_key,
                api_version,
                correlation_id,
                peer: self.peer.clone(),
                arrival,
                deadline: None,
            };
            slot.answer = self.shared.service.call(context, RequestFrame::new(frame, body_at));
        }
        self.bytes_in_flight += slot.bytes;
        self.slots.push_back(slot);
        Ok(())
    }

    /// Reads no further requests. The connection ends when the requests before are answered.
    fn refuse(&mut self, refusal: &Refusal) {
        tracing::warn!(connection = %self.id, peer = %self.peer, listener = %self.shared.config.listener, %refusal, "closing a connection");
        self.shared.counters.refused();
        self.reading = false;
    }

    fn poll_idle(&mut self, cx: &mut Context<'_>) -> Poll<End> {
        while Pin::new(&mut self.idle).poll(cx).is_ready() {
            let end = self.active + self.shared.config.idle_max;
            if self.shared.env.mono() >= end {
                return Poll::Ready(End::Idle);
            }
            self.idle = self.shared.env.sleep_until(end);
        }
        Poll::Pending
    }
}

/// The response to ApiVersions in an unknown version. It is encoded in version 0 and has one entry, ApiVersions itself
/// (KIP-511).
fn unsupported_version((first, last): (i16, i16)) -> Bytes {
    let mut body = BytesMut::with_capacity(12);
    body.put_i16(ErrorCode::UnsupportedVersion as i16);
    body.put_i32(1);
    body.put_i16(ApiKey::ApiVersions.code());
    body.put_i16(first);
    body.put_i16(last);
    body.freeze()
}
