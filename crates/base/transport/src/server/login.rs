//! A connection before its first request: the handshake of TLS, and the login.
//!
//! It has one small frame at a time, and takes nothing of the memory that others wait for.

use std::collections::VecDeque;
use std::error::Error;
use std::future::poll_fn;
use std::io;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use protocol::{ApiKey, Chunks, ErrorCode, Str, Weight};
use runtime::{Address, Connection, ReadHalf};
use security::sasl::{AuthenticationError, Session, Step};
use tokio::sync::SemaphorePermit;

use super::authentication::Authentication;
use super::output::Output;
use super::service::{ConnectionId, Reply, RequestContext, RequestFrame};
use super::shared::Shared;
use super::stranger::other_protocol;
use crate::frame::FrameDecoder;
use crate::header::RequestHeader;

/// A larger frame waits until few others are being read. Tokens are smaller.
const SMALL: usize = 16 << 10;

/// The most entries and tagged fields in a request.
const ENTRIES_MAX: usize = 100;

/// How long a client has to read the refusal of its login before the connection is closed. kafka-python discards a
/// response that it reads together with the end of the stream, and its user would not learn the cause.
const LINGER: Duration = Duration::from_millis(250);

type Failure = Box<dyn Error + Send + Sync>;

/// A connection whose principal is known.
pub(super) struct Admitted {
    pub reader: ReadHalf,
    pub output: Output,
    pub peer: Address,
    pub principal: Str,
    /// With what was read behind the login.
    pub session: Option<(Session, FrameDecoder)>,
}

impl Admitted {
    pub fn anonymous(Connection { reader, writer, peer, .. }: Connection) -> Self {
        Self { reader, output: Output::new(writer), peer, principal: RequestContext::ANONYMOUS, session: None }
    }
}

/// `None` if the connection has ended.
pub(super) async fn run(
    shared: &Shared,
    demands: &Authentication,
    id: ConnectionId,
    connection: Connection,
) -> Option<Admitted> {
    let peer = connection.peer.clone();
    let timeout = demands.timeout.min(shared.config.idle_max);
    let mut refused = None;
    let outcome = shared.env.timeout(timeout, authenticate(shared, demands, id, connection, &mut refused)).await;
    let why = match outcome.unwrap_or_else(|_| Err("it took too long".into())) {
        Ok(admitted) => return Some(admitted),
        Err(why) => why,
    };
    // Load balancers connect and leave all the time.
    if why.downcast_ref::<io::Error>().is_none_or(|error| error.kind() == io::ErrorKind::InvalidData) {
        shared.authentication_failed(&peer, &why);
    }
    if let Some(mut refused) = refused {
        // Whatever the client does ends the wait.
        let _ = shared.env.timeout(LINGER, refused.reader.read(&mut VecDeque::new(), 1)).await;
    }
    None
}

/// Leaves the connection in `refused` if it has failed with a response.
async fn authenticate(
    shared: &Shared,
    demands: &Authentication,
    id: ConnectionId,
    mut connection: Connection,
    refused: &mut Option<Admitted>,
) -> Result<Admitted, Failure> {
    let mut user = None;
    if let Some((encryption, rules)) = &demands.tls {
        let subject;
        (connection, subject) = encryption.current().accept(connection).await?;
        if let Some(subject) = subject
            && demands.sasl.is_none()
        {
            user = Some(rules.user(&subject)?);
        }
    }
    let mut admitted = Admitted::anonymous(connection);
    if let Some((offers, users)) = &demands.sasl {
        let mut session = Session::new(Arc::clone(offers), Arc::clone(users));
        let frames = FrameDecoder::new(demands.frame_bytes_max);
        let mut login = Login { shared, demands, id, to: &mut admitted, frames, has_refused: false };
        while session.user().is_none() {
            if let Err(why) = login.take_frame(&mut session).await {
                *refused = login.has_refused.then_some(admitted);
                return Err(why);
            }
        }
        user = session.user().map(str::to_owned);
        admitted.session = Some((session, login.frames));
    }
    if let Some(user) = user {
        admitted.principal = format!("User:{user}").into();
    }
    Ok(admitted)
}

struct Login<'a> {
    shared: &'a Shared,
    demands: &'a Authentication,
    id: ConnectionId,
    to: &'a mut Admitted,
    frames: FrameDecoder,
    /// Whether a response tells the client that it has failed.
    has_refused: bool,
}

impl<'a> Login<'a> {
    async fn take_frame(&mut self, session: &mut Session) -> Result<(), Failure> {
        let (frame, _room) = self.read().await?;
        let failure = if session.expects_bare_message() {
            match session.bare_message(self.shared.env.now(), &frame.into_contiguous()) {
                Step::Respond(reply) => {
                    self.to.output.push_bare(reply);
                    None
                }
                Step::Fail(_, why) => Some(why),
                other => unreachable!("{other:?} for a frame that is no request"),
            }
        } else {
            self.take_request(session, frame).await?
        };
        if failure.is_some() {
            self.has_refused = !self.to.output.is_empty();
            self.shared.env.sleep(self.demands.failure_delay).await;
        }
        let output = &mut self.to.output;
        let written = poll_fn(|cx| match output.write(cx) {
            Ok(_) if !output.is_empty() => Poll::Pending,
            done => Poll::Ready(done),
        });
        let written = written.await;
        failure.map_or(Ok(()), Err)?;
        Ok(written.map(drop)?)
    }

    /// Adds the response to the output, and returns why the connection ends after it.
    async fn take_request(
        &mut self,
        session: &mut Session,
        frame: Chunks,
    ) -> Result<Option<AuthenticationError>, Failure> {
        let Shared { env, config, service, .. } = self.shared;
        let (header, body_at) = RequestHeader::parse(&frame)?;
        let RequestHeader { api_key: api, api_version: version, correlation_id, .. } = header;
        if !config.apis.contains(api, version) {
            let body = if api == ApiKey::ApiVersions { self.shared.unsupported_version() } else { None };
            self.to.output.push((api, 0), correlation_id, body.ok_or("its request is not served")?);
            return Ok(None);
        }
        let frame = RequestFrame::new(frame, body_at, Arc::clone(&config.quota.budget), false, Arc::default());
        if Weight::of(api, version, frame.body(), ENTRIES_MAX).entries > ENTRIES_MAX {
            return Err("it sent a large request before authenticating".into());
        }
        let context = self.shared.context(self.id, header, RequestContext::ANONYMOUS, &self.to.peer);
        let (reply, failure) = match session.request(env.now(), api, version, || frame.body()) {
            Step::Serve => (service.call(context, frame).reply().await, None),
            step => reply_of(self.shared, step, &context, &frame),
        };
        let Reply::Response(body) = reply else { return Ok(failure.or(Some(AuthenticationError::UnreadableRequest))) };
        self.to.output.push((api, version), correlation_id, body);
        Ok(failure)
    }

    async fn read(&mut self) -> Result<(Chunks, Option<SemaphorePermit<'a>>), Failure> {
        let mut room = None;
        let mut pieces = VecDeque::new();
        loop {
            if room.is_none() && self.frames.next_size()?.is_some_and(|size| size > SMALL) {
                room = Some(self.shared.large_logins.acquire().await?);
            }
            if let Some(frame) = self.frames.next_frame()? {
                return Ok((frame, room));
            }
            if self.to.reader.read(&mut pieces, SMALL).await? == 0 {
                return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
            }
            if !self.frames.inside_frame()
                && let Some(what) = other_protocol(&pieces[0])
            {
                return Err(what.replace("=PLAINTEXT", "=SASL_PLAINTEXT").into());
            }
            for piece in pieces.drain(..) {
                self.frames.push(piece);
            }
        }
    }
}

/// The reply to a request that is not served, and why the connection ends after it.
pub(super) fn reply_of(
    shared: &Shared,
    step: Step,
    context: &RequestContext,
    frame: &RequestFrame,
) -> (Reply, Option<AuthenticationError>) {
    match step {
        Step::Respond(body) => (Reply::Response(body), None),
        Step::Fail(body, why) => (body.map_or(Reply::Close, Reply::Response), Some(why)),
        Step::Illegal => (
            shared.service.refuse(context, frame, ErrorCode::IllegalSaslState),
            Some(AuthenticationError::RequestDuringLogin),
        ),
        Step::Serve => unreachable!("the caller serves it"),
    }
}
