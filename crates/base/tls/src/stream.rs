//! The two halves of an encrypted connection.

use std::collections::VecDeque;
use std::io::{self, BufRead as _, ErrorKind, IoSlice, Write};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker, ready};

use bytes::{Buf as _, Bytes, BytesMut};
use protocol::{Chunks, FilePart};
use runtime::{BoxFuture, Connection, RawReader, RawWriter, ReadHalf, WriteHalf, lock, os};
use rustls::Connection as Session;
use rustls::pki_types::CertificateDer;

use crate::causes::explained;

/// The plain text of a record that we send. rustls copies it behind a header. With the usual 16 KiB, each target would
/// lie five bytes further into its page than the source, and AMD's processors are several times slower at that.
const RECORD_TEXT: usize = 16_000;

/// The same with its header.
pub(crate) const FRAGMENT: usize = RECORD_TEXT + 5;

/// So much is encrypted at a time. It stays in the processor's cache until it is written.
const STEP: usize = 8 * RECORD_TEXT;

/// The most bytes of a record of TLS.
const RECORD_MAX: usize = 18 << 10;

/// Returns the encrypted connection, and the peer's certificate.
pub async fn handshake(
    mut session: Session,
    plain: Connection,
) -> io::Result<(Connection, Option<CertificateDer<'static>>)> {
    let Connection { mut reader, mut writer, local, peer } = plain;
    session.set_buffer_limit(None);
    let mut received = VecDeque::new();
    let mut unsent = VecDeque::new();
    let mut outcome = Ok(());
    loop {
        // After an error this is the alert.
        take_output(&mut session, &mut unsent)?;
        outcome.and(writer.write(&mut unsent).await)?;
        if !session.is_handshaking() {
            break;
        }
        if received.is_empty() && reader.read(&mut received, RECORD_MAX).await? == 0 {
            let why = "the peer closed the connection during the TLS handshake: check security.protocol";
            return Err(io::Error::new(ErrorKind::UnexpectedEof, why));
        }
        outcome = feed(&mut session, &mut received);
    }
    let leaf = session.peer_certificates().and_then(|chain| chain.first().cloned());
    let session = Arc::new(Mutex::new(session));
    let reader = Reader { session: Arc::clone(&session), plain: reader, received, expected: 0, room: BytesMut::new() };
    let writer = Writer { session, plain: writer, unsent, reading: None };
    Ok((Connection { reader: ReadHalf(Box::new(reader)), writer: WriteHalf(Box::new(writer)), local, peer }, leaf))
}

/// Gives the session some of the received bytes.
fn feed(session: &mut Session, received: &mut VecDeque<Bytes>) -> io::Result<()> {
    let first = received.front_mut().expect("something was received");
    if session.read_tls(&mut first.reader())? == 0 {
        return Err(ErrorKind::UnexpectedEof.into());
    }
    if first.is_empty() {
        received.pop_front();
    }
    let state = session.process_new_packets().map_err(|error| explained(&error))?;
    // Only the writer sends, so a peer must not make replies pile up.
    if state.tls_bytes_to_write() > STEP { Err(ErrorKind::InvalidData.into()) } else { Ok(()) }
}

fn take_output(session: &mut Session, unsent: &mut VecDeque<Bytes>) -> io::Result<()> {
    while session.wants_write() {
        let mut bytes = Vec::new();
        session.write_tls(&mut bytes)?;
        unsent.push_back(bytes.into());
    }
    Ok(())
}

struct Reader {
    session: Arc<Mutex<Session>>,
    plain: ReadHalf,
    /// Not yet given to the session.
    received: VecDeque<Bytes>,
    /// See [`RawReader::expect`].
    expected: usize,
    /// The unused rest of the memory for expected bytes.
    room: BytesMut,
}

impl RawReader for Reader {
    fn poll_read(&mut self, cx: &mut Context<'_>, into: &mut VecDeque<Bytes>, max: usize) -> Poll<io::Result<usize>> {
        let mut session = lock(&self.session);
        while self.room.is_empty() || self.room.len() < self.room.capacity().min(max) {
            let mut decrypted = session.reader();
            match decrypted.fill_buf() {
                Ok([]) => break,
                Ok(bytes) => {
                    if self.room.capacity() == 0 {
                        self.room = BytesMut::with_capacity(bytes.len().max(self.expected).min(max));
                    }
                    let len = bytes.len().min(self.room.capacity().min(max) - self.room.len());
                    self.room.extend_from_slice(&bytes[..len]);
                    decrypted.consume(len);
                }
                Err(error) if error.kind() != ErrorKind::WouldBlock => return Poll::Ready(Err(error)),
                Err(_) if !self.received.is_empty() => feed(&mut session, &mut self.received)?,
                Err(_) => match self.plain.0.poll_read(cx, &mut self.received, STEP)? {
                    Poll::Pending if self.room.is_empty() => return Poll::Pending,
                    // Frames have sizes, so an end without close_notify cuts nothing unnoticed.
                    Poll::Pending | Poll::Ready(0) => break,
                    Poll::Ready(_) => {}
                },
            }
        }
        let len = self.room.len();
        let piece = if len == self.room.capacity() { std::mem::take(&mut self.room) } else { self.room.split() };
        into.extend((len > 0).then(|| piece.freeze()));
        self.expected = self.expected.saturating_sub(len);
        Poll::Ready(Ok(len))
    }

    fn expect(&mut self, bytes: usize) {
        self.expected = bytes;
    }
}

struct Writer {
    session: Arc<Mutex<Session>>,
    plain: WriteHalf,
    unsent: VecDeque<Bytes>,
    /// The next bytes of a file.
    reading: Option<BoxFuture<io::Result<Chunks>>>,
}

impl Writer {
    fn encrypt(&mut self, bytes: &Chunks) -> io::Result<()> {
        let slices: Vec<_> = bytes.iter().map(|piece| IoSlice::new(piece)).collect();
        let mut session = lock(&self.session);
        assert_eq!(session.writer().write_vectored(&slices)?, bytes.len(), "the session's buffer has no limit");
        assert!(self.unsent.is_empty(), "earlier records are written first");
        session.write_tls(&mut Direct(&mut self.plain))?;
        take_output(&mut session, &mut self.unsent)
    }
}

/// Lets the socket take records from the session's buffers, which saves a copy.
struct Direct<'a>(&'a mut WriteHalf);

impl Write for Direct<'_> {
    fn write_vectored(&mut self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        let Self(WriteHalf(socket)) = self;
        socket.try_write(slices)
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.write_vectored(&[IoSlice::new(bytes)])
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl RawWriter for Writer {
    fn poll_write(&mut self, cx: &mut Context<'_>, list: &mut VecDeque<Bytes>) -> Poll<io::Result<()>> {
        while self.plain.0.poll_write(cx, &mut self.unsent)?.is_ready() {
            if list.is_empty() {
                return Poll::Ready(Ok(()));
            }
            let mut step = Chunks::new();
            while step.len() < STEP
                && let Some(first) = list.front_mut()
            {
                step.push(first.split_to(first.len().min(STEP - step.len())));
                if first.is_empty() {
                    list.pop_front();
                }
            }
            self.encrypt(&step)?;
        }
        // An empty list would tell the caller that all is written.
        list.extend(list.is_empty().then(Bytes::new));
        Poll::Pending
    }

    fn poll_send(&mut self, cx: &mut Context<'_>, part: &mut FilePart) -> Poll<io::Result<()>> {
        for _ in 0..8 {
            ready!(self.plain.0.poll_write(cx, &mut self.unsent))?;
            if part.len == 0 {
                return Poll::Ready(Ok(()));
            }
            let read = ready!(self.reading.get_or_insert_with(|| os::read_part(part, STEP)).as_mut().poll(cx));
            self.reading = None;
            let bytes = read?;
            part.at += bytes.len() as u64;
            part.len -= bytes.len();
            self.encrypt(&bytes)?;
        }
        // A fast reader of a large part must not keep the thread.
        cx.waker().wake_by_ref();
        Poll::Pending
    }

    fn shutdown(&mut self) {
        let mut session = lock(&self.session);
        session.send_close_notify();
        drop(take_output(&mut session, &mut self.unsent));
        drop(self.plain.0.poll_write(&mut Context::from_waker(Waker::noop()), &mut self.unsent));
        self.plain.shutdown();
    }
}
