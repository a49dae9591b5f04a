//! The task of a client connection. It writes requests, matches responses to them, and enforces the request timeouts.

use std::collections::VecDeque;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use instrument::{Timer, TimerKind};
use protocol::{ApiKey, Chunks, Monotonic, Str, remarks_of};
use runtime::{Env, Frame, Inbox, Outgoing, Post, ReadHalf, Sleep, WriteHalf};
use tokio::sync::oneshot;

use super::error::{Reason, RpcError};
use super::meter::MeterHandle;
use super::request::{Completion, EncodedRequest};
use super::throttle::throttle_time;
use super::timers::RequestTimeout;
use crate::frame::{FrameDecoder, take_array};
use crate::header::{RequestHeader, response_is_flexible, take_response_tags};

const THROTTLE_TIMER: Timer = Timer::fixed(TimerKind::Delay, "quota throttling");

/// The most bytes in one read.
const MAX_READ_BYTES: usize = 256 * 1024;

/// A command from a [`Connection`](super::Connection) handle to the connection's task.
pub(super) enum Command {
    Send {
        request: EncodedRequest,
        timeout: RequestTimeout,
        done: Completion,
    },
    /// Starts or ends a re-authentication, during which only SASL requests are sent.
    LoggingIn(bool),
    Close,
}

/// Sends a request through the connection's task, and waits for the body of the response.
pub(super) async fn send_and_wait(
    commands: &Post<Command>,
    request: EncodedRequest,
    timeout: Duration,
) -> Result<Chunks, RpcError> {
    let (sender, receiver) = oneshot::channel();
    let done = Completion::new(move |outcome| drop(sender.send(outcome)));
    commands.post(Command::Send { request, timeout: timeout.into(), done });
    receiver.await.unwrap_or(Err(RpcError::Lost(Reason::Closed)))
}

/// A request that has been queued for the socket and has no response yet.
struct InFlight {
    api_key: ApiKey,
    api_version: i16,
    correlation_id: i32,
    sent_at: Monotonic,
    deadline: Monotonic,
    /// The timer under whose name a timeout of this request is reported.
    timer: &'static Timer,
    /// The position of the request's first byte among all bytes sent on the connection.
    start_position: u64,
    done: Completion,
}

/// The requests that expect no response (Produce with acks=0) and are not completely written to the socket yet.
#[derive(Default)]
pub(super) struct UnwrittenRequests {
    requests: VecDeque<UnwrittenRequest>,
    /// Whether any of these requests is waiting for space in the socket's send buffer.
    pub(super) is_congested: Arc<AtomicBool>,
    /// The request timeout of the oldest of these requests.
    timer: Option<Sleep>,
}

struct UnwrittenRequest {
    /// The position after the request's last byte among all bytes sent on the connection.
    end_position: u64,
    timeout: Duration,
    done: Completion,
}

/// The state of a connection's task.
pub(super) struct Driver {
    pub(super) env: Env,
    pub(super) client_id: Option<Str>,
    pub(super) reader: ReadHalf,
    pub(super) writer: WriteHalf,
    pub(super) commands: Inbox<Command>,
    /// Whether any `Connection` handle remains that may send requests.
    pub(super) has_handles: bool,
    pub(super) frames: FrameDecoder,
    /// A reusable list for the buffers of one socket read.
    pub(super) pieces: VecDeque<Bytes>,
    /// The encoded requests that wait to be written to the socket.
    pub(super) write_buffer: VecDeque<Bytes>,
    /// The number of bytes ever put into `write_buffer`.
    pub(super) queued_bytes: u64,
    pub(super) next_correlation_id: i32,
    pub(super) in_flight: InFlightQueue,
    pub(super) unwritten: UnwrittenRequests,
    /// The timer for request timeouts, with its expiry time. Invariant: it expires no later than the earliest deadline
    /// in `in_flight`.
    pub(super) timer: Option<(Monotonic, Sleep)>,
    /// The timer under whose name a timeout is reported, unless the request has its own.
    pub(super) request_timer: &'static Timer,
    pub(super) closed: Arc<AtomicBool>,
    pub(super) hold: HeldRequests,
    pub(super) metering: Option<Arc<MeterHandle>>,
}

/// The requests that are held back during a re-authentication or while the broker throttles the client.
#[derive(Default)]
pub(super) struct HeldRequests {
    is_logging_in: bool,
    /// Runs for the throttle time of the last throttled response (KIP-219).
    throttled: Option<Sleep>,
    throttled_since: Monotonic,
    /// The monotonic time at which the last throttling ends.
    pub(super) throttled_until: Arc<AtomicU64>,
    requests: VecDeque<HeldRequest>,
}

struct HeldRequest {
    request: EncodedRequest,
    timeout: RequestTimeout,
    done: Completion,
}

impl HeldRequests {
    const fn allows(&self, request: &EncodedRequest) -> bool {
        self.throttled.is_none() && (!self.is_logging_in || is_sasl(request.api_key))
    }
}

const fn is_sasl(api: ApiKey) -> bool {
    matches!(api, ApiKey::SaslHandshake | ApiKey::SaslAuthenticate)
}

/// Requests in the order in which they were sent.
#[derive(Default)]
pub(super) struct InFlightQueue(VecDeque<InFlight>);

impl Driver {
    /// Runs until the connection ends, and then fails the requests in flight.
    pub(super) async fn run(mut self) {
        let reason = std::future::poll_fn(|cx| self.poll(cx)).await;
        self.fail(reason);
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Reason> {
        match self.try_poll(cx) {
            Ok(Poll::Pending) => Poll::Pending,
            Ok(Poll::Ready(())) => Poll::Ready(Reason::Closed),
            Err(reason) => Poll::Ready(reason),
        }
    }

    /// Does all work that is possible now. Returns `Ready` when this side closes the connection, and `Err` on a
    /// failure.
    fn try_poll(&mut self, cx: &mut Context<'_>) -> Result<Poll<()>, Reason> {
        loop {
            // Take the commands of the handles. A SASL request goes ahead of the requests that wait for it.
            while self.has_handles {
                match self.commands.poll_recv(cx) {
                    Poll::Pending => break,
                    Poll::Ready(None) => self.has_handles = false,
                    Poll::Ready(Some(Command::Close)) => return Ok(Poll::Ready(())),
                    Poll::Ready(Some(Command::LoggingIn(is_logging_in))) => self.hold.is_logging_in = is_logging_in,
                    Poll::Ready(Some(Command::Send { request, timeout, done })) => {
                        if self.hold.requests.is_empty() && self.hold.allows(&request) {
                            self.send(request, timeout, done);
                        } else if is_sasl(request.api_key) {
                            self.hold.requests.push_front(HeldRequest { request, timeout, done });
                        } else {
                            self.hold.requests.push_back(HeldRequest { request, timeout, done });
                        }
                    }
                }
            }

            // Send the held requests once the throttling or re-authentication is over.
            if self.hold.throttled.take_if(|wait| Pin::new(wait).poll(cx).is_ready()).is_some() {
                THROTTLE_TIMER.ran_out(self.env.mono().since(self.hold.throttled_since));
            }
            while self.hold.requests.front().is_some_and(|held| self.hold.allows(&held.request))
                && let Some(HeldRequest { request, timeout, done }) = self.hold.requests.pop_front()
            {
                self.send(request, timeout, done);
            }

            if !self.write_buffer.is_empty() {
                // The unwritten rest stays in `write_buffer`, and the socket wakes this task when it has space again.
                let _ = self.writer.0.poll_write(cx, &mut self.write_buffer)?;
            }
            if !self.unwritten.requests.is_empty() {
                self.complete_written(cx)?;
            }

            // Without handles, the connection closes as soon as all requests are complete.
            if !self.has_handles
                && self.in_flight.0.is_empty()
                && self.write_buffer.is_empty()
                && self.hold.requests.is_empty()
            {
                return Ok(Poll::Ready(()));
            }

            match self.reader.0.poll_read(cx, &mut self.pieces, MAX_READ_BYTES)? {
                Poll::Ready(0) => return Err(Reason::Eof),
                Poll::Ready(_) => {
                    while let Some(piece) = self.pieces.pop_front() {
                        self.frames.push(piece);
                    }
                    while let Some(frame) = self.frames.next_frame()? {
                        self.handle_response(frame)?;
                    }
                    self.reader.0.expect(self.frames.missing_bytes());
                }
                Poll::Pending => return self.poll_timer(cx).map(|()| Poll::Pending),
            }
        }
    }

    fn send(&mut self, request: EncodedRequest, timeout: RequestTimeout, mut done: Completion) {
        let EncodedRequest { api_key, api_version, body, answered } = request;
        let correlation_id = self.next_correlation_id;
        self.next_correlation_id = correlation_id.checked_add(1).unwrap_or(0);
        let header = RequestHeader { api_key, api_version, correlation_id, client_id: self.client_id.clone() };

        let start_position = self.queued_bytes;
        let len = body.len();
        let bytes = header.frame_len(len);
        let frame = Frame { api: api_key, is_answer: false, bytes };
        let mut outgoing = Outgoing::new(frame, api_version, correlation_id, &body);
        outgoing.expects_response = answered;
        outgoing.client_id = header.client_id.as_ref();
        self.writer.0.announce_message(&outgoing);
        let mut pieces = body.into_iter();
        let first = pieces.next().unwrap_or_default();
        header.begin_request(&mut self.write_buffer, len, first);
        self.queued_bytes += bytes as u64;
        for piece in pieces {
            self.write_buffer.push_back(piece);
        }

        if answered {
            done.sent = true;
            let sent_at = self.env.mono();
            let deadline = sent_at + timeout.length;
            let timer = timeout.timer.unwrap_or(self.request_timer);
            self.in_flight.0.push_back(InFlight {
                api_key,
                api_version,
                correlation_id,
                sent_at,
                deadline,
                timer,
                start_position,
                done,
            });
            if self.timer.as_ref().is_none_or(|(at, _)| deadline < *at) {
                self.timer = Some((deadline, self.env.sleep_until(deadline)));
            }
        } else {
            self.unwritten.requests.push_back(UnwrittenRequest {
                end_position: self.queued_bytes,
                timeout: timeout.length,
                done,
            });
        }
    }

    fn written_bytes(&self) -> u64 {
        self.queued_bytes - self.write_buffer.iter().map(Bytes::len).sum::<usize>() as u64
    }

    /// Completes the acks=0 requests that are fully written. Fails with a timeout if the socket stays full for too
    /// long.
    fn complete_written(&mut self, cx: &mut Context<'_>) -> Result<(), Reason> {
        let written = self.written_bytes();
        let UnwrittenRequests { requests, is_congested, timer } = &mut self.unwritten;
        while let Some(request) = requests.pop_front_if(|request| request.end_position <= written) {
            *timer = None;
            request.done.call(Ok(Chunks::new()));
        }
        is_congested.store(!requests.is_empty(), Ordering::Relaxed);

        if let Some(oldest) = requests.front()
            && Pin::new(timer.get_or_insert_with(|| self.env.sleep(oldest.timeout))).poll(cx).is_ready()
        {
            self.request_timer.ran_out(oldest.timeout);
            return Err(Reason::Timeout);
        }
        Ok(())
    }

    /// Matches a response to the oldest request in flight, and completes that request.
    fn handle_response(&mut self, mut frame: Chunks) -> Result<(), Reason> {
        let expected = self.in_flight.0.front().ok_or(Reason::Unasked)?;
        if frame.len() < size_of::<i32>() {
            return Err(crate::header::HeaderError::Truncated.into());
        }
        let got = i32::from_be_bytes(take_array(&mut frame));
        if got != expected.correlation_id {
            return Err(Reason::Correlation { expected: expected.correlation_id, got });
        }
        if response_is_flexible(expected.api_key, expected.api_version) {
            take_response_tags(&mut frame)?;
        }

        let request = self.in_flight.0.pop_front().expect("the front was there");
        // The broker mutes a throttled connection, so the later requests in flight get that much more time.
        if let Some(wait) = throttle_time(request.api_key, request.api_version, &frame) {
            self.hold.throttled = Some(self.env.sleep(wait));
            self.hold.throttled_since = self.env.mono();
            self.hold.throttled_until.store((self.env.mono() + wait).0, Ordering::Relaxed);
            for later in &mut self.in_flight.0 {
                later.deadline = later.deadline + wait;
            }
        }

        if let Some(metering) = &self.metering
            && is_sasl(request.api_key)
        {
            let remarks = remarks_of(request.api_key, request.api_version, frame.clone());
            metering.meter.login_responded(request.api_key, self.env.mono(), &remarks);
        }
        request.done.call(Ok(frame));
        Ok(())
    }

    /// Fails with a timeout if a request in flight has passed its deadline. Otherwise sets the timer to the next
    /// deadline.
    fn poll_timer(&mut self, cx: &mut Context<'_>) -> Result<(), Reason> {
        while let Some((_, sleep)) = &mut self.timer {
            if Pin::new(sleep).poll(cx).is_pending() {
                return Ok(());
            }
            let now = self.env.mono();
            let first = self.in_flight.0.iter().min_by_key(|request| request.deadline);
            if let Some(first) = first
                && first.deadline <= now
            {
                first.timer.ran_out(now.since(first.sent_at));
                return Err(Reason::Timeout);
            }
            self.timer = first.map(|first| (first.deadline, self.env.sleep_until(first.deadline)));
        }
        Ok(())
    }

    /// Fails every request that is in flight or queued. The error says whether the request may have been sent.
    fn fail(mut self, reason: Reason) {
        self.closed.store(true, Ordering::Release);
        if let Some(metering) = &self.metering
            && reason != Reason::Closed
        {
            let request = match reason {
                Reason::Timeout => self.in_flight.0.iter().min_by_key(|request| request.deadline),
                _ => self.in_flight.0.front(),
            };
            metering.meter.disconnected(request.map(|request| request.api_key), self.env.mono(), reason);
        }

        let written = self.written_bytes();
        // Close the socket before running the callbacks, because a callback may reconnect at once.
        drop(self.reader);
        drop(self.writer);
        for request in self.in_flight.0 {
            let sent = request.start_position < written;
            request.done.call(Err(if sent { RpcError::Lost(reason) } else { RpcError::NotSent(reason) }));
        }
        for request in self.unwritten.requests {
            request.done.call(Err(RpcError::Lost(reason)));
        }
        for held in self.hold.requests {
            held.done.call(Err(RpcError::NotSent(reason)));
        }
        while let Some(order) = self.commands.try_recv() {
            if let Command::Send { done, .. } = order {
                done.call(Err(RpcError::NotSent(reason)));
            }
        }
    }
}
