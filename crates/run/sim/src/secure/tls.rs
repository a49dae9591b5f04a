//! TLS in a world: the round trip and the CPU time of a handshake, a price for each byte, and certificates that expire.
//!
//! Nothing is encrypted. That would take entropy, copy every record, and hide frames from faults and checks.

use std::collections::VecDeque;
use std::io;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, ready};

use collections::SortedSet;
use protocol::{Bytes, FilePart};
use runtime::tls::Tls;
use runtime::{BoxFuture, Connection, Env, Frame, Outgoing, RawReader, RawWriter, ReadHalf, Work, WriteHalf, lock};
use scenario::Security;
use security::{Mistake, Scope};
use transport::{Platform, Side};

/// The bytes of a message of the handshake, without and with a certificate.
const SMALL: usize = 256;
const WITH_CERTIFICATE: usize = 2_048;

/// The hosts whose certificates have expired.
pub type Expired = Arc<Mutex<SortedSet<String>>>;

/// Both ends of TLS in one process.
#[derive(Clone)]
pub struct Model {
    pub env: Env,
    pub security: Arc<Security>,
    pub expired: Expired,
}

impl Model {
    /// Only without SASL do clients have certificates.
    fn is_mutual(&self) -> bool {
        !self.security.protocol.has_sasl()
    }

    fn last_message(&self) -> usize {
        if self.is_mutual() { WITH_CERTIFICATE } else { SMALL }
    }

    fn verify(&self, connection: &Connection) -> io::Result<()> {
        let peer = &*connection.peer.host;
        if lock(&self.expired).contains(peer) {
            return Err(io::Error::new(io::ErrorKind::InvalidData, format!("the certificate of {peer} has expired")));
        }
        Ok(())
    }

    fn charging(&self, connection: Connection) -> Connection {
        Connection {
            reader: ReadHalf(Box::new(MeteredHalf(self.env.clone(), connection.reader.0))),
            writer: WriteHalf(Box::new(MeteredHalf(self.env.clone(), connection.writer.0))),
            ..connection
        }
    }
}

async fn write(connection: &mut Connection, bytes: usize) -> io::Result<()> {
    connection.writer.0.announce_bytes(bytes);
    connection.writer.write_chunks(vec![0; bytes].into()).await
}

async fn read(connection: &mut Connection, mut bytes: usize) -> io::Result<()> {
    while bytes > 0 {
        match connection.reader.read(&mut VecDeque::new(), bytes).await? {
            0 => return Err(io::ErrorKind::UnexpectedEof.into()),
            some => bytes -= some,
        }
    }
    Ok(())
}

impl Tls for Model {
    fn accept(&self, mut connection: Connection) -> BoxFuture<io::Result<(Connection, Option<String>)>> {
        let tls = self.clone();
        Box::pin(async move {
            read(&mut connection, SMALL).await?;
            tls.env.charge_for(Work::Handshake, 0, 0);
            write(&mut connection, WITH_CERTIFICATE).await?;
            read(&mut connection, tls.last_message()).await?;
            let verified = tls.is_mutual().then(|| tls.verify(&connection)).transpose()?;
            let subject = verified.map(|()| tls.security.user_on(&connection.peer.host).to_owned());
            Ok((tls.charging(connection), subject))
        })
    }

    fn connect(&self, mut connection: Connection, _host: &str) -> BoxFuture<io::Result<Connection>> {
        let tls = self.clone();
        Box::pin(async move {
            write(&mut connection, SMALL).await?;
            read(&mut connection, WITH_CERTIFICATE).await?;
            tls.env.charge_for(Work::Handshake, 0, 0);
            tls.verify(&connection)?;
            write(&mut connection, tls.last_message()).await?;
            Ok(tls.charging(connection))
        })
    }
}

/// A node has the TLS of its process at all ends, whatever its properties say.
pub struct ProcessTls(pub Arc<dyn Tls>);

impl Platform for ProcessTls {
    fn tls(&self, _scope: &Scope<'_>, _side: Side) -> Result<Arc<dyn Tls>, Mistake> {
        Ok(Arc::clone(&self.0))
    }
}

/// A half of a connection whose process pays for each byte.
struct MeteredHalf<H: ?Sized>(Env, Box<H>);

impl RawReader for MeteredHalf<dyn RawReader> {
    fn poll_read(&mut self, cx: &mut Context<'_>, into: &mut VecDeque<Bytes>, max: usize) -> Poll<io::Result<usize>> {
        let bytes = ready!(self.1.poll_read(cx, into, max))?;
        self.0.charge_for(Work::Encrypt, 0, bytes);
        Poll::Ready(Ok(bytes))
    }
}

impl RawWriter for MeteredHalf<dyn RawWriter> {
    fn poll_write(&mut self, cx: &mut Context<'_>, list: &mut VecDeque<Bytes>) -> Poll<io::Result<()>> {
        self.1.poll_write(cx, list)
    }

    fn poll_send(&mut self, cx: &mut Context<'_>, part: &mut FilePart) -> Poll<io::Result<()>> {
        self.1.poll_send(cx, part)
    }

    fn announce(&mut self, frame: Frame) {
        self.1.announce(frame);
    }

    fn announce_bytes(&mut self, bytes: usize) {
        self.1.announce_bytes(bytes);
    }

    fn announce_message(&mut self, outgoing: &Outgoing<'_>) {
        self.0.charge_for(Work::Encrypt, 0, outgoing.frame.bytes);
        self.1.announce_message(outgoing);
    }

    fn shutdown(&mut self) {
        self.1.shutdown();
    }
}
