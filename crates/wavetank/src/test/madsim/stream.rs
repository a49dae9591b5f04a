//! A connection of madsim as a connection of the runtime interface.

use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, ready};

use madsim::net::TcpStream;
use protocol::Bytes;
use runtime::{Address, Connection, RawReader, RawWriter, ReadHalf, WriteHalf, lock};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

const READ_MAX: usize = 64 << 10;

/// The connection is closed when both halves are dropped.
pub(super) fn connection(stream: TcpStream) -> io::Result<Connection> {
    let address = |address: SocketAddr| Address::new(address.ip().to_string(), address.port());
    let local = address(stream.local_addr()?);
    let peer = address(stream.peer_addr()?);
    let stream = Arc::new(Mutex::new(stream));
    let reader = Reader { stream: Arc::clone(&stream), buffer: vec![0; READ_MAX] };
    Ok(Connection { reader: ReadHalf(Box::new(reader)), writer: WriteHalf(Box::new(Writer(stream))), local, peer })
}

struct Reader {
    stream: Arc<Mutex<TcpStream>>,
    buffer: Vec<u8>,
}

impl RawReader for Reader {
    fn poll_read(&mut self, cx: &mut Context<'_>, into: &mut VecDeque<Bytes>, max: usize) -> Poll<io::Result<usize>> {
        let mut buffer = ReadBuf::new(&mut self.buffer[..max.min(READ_MAX)]);
        ready!(Pin::new(&mut *lock(&self.stream)).poll_read(cx, &mut buffer))?;
        let read = buffer.filled();
        into.extend((!read.is_empty()).then(|| Bytes::copy_from_slice(read)));
        Poll::Ready(Ok(read.len()))
    }
}

struct Writer(Arc<Mutex<TcpStream>>);

impl RawWriter for Writer {
    fn poll_write(&mut self, cx: &mut Context<'_>, list: &mut VecDeque<Bytes>) -> Poll<io::Result<()>> {
        let mut stream = lock(&self.0);
        while let Some(piece) = list.front_mut() {
            let written = ready!(Pin::new(&mut *stream).poll_write(cx, piece))?;
            *piece = piece.slice(written..);
            if piece.is_empty() {
                list.pop_front();
            }
        }
        // madsim sends nothing before a flush.
        Pin::new(&mut *stream).poll_flush(cx)
    }

    /// madsim cannot close one direction alone.
    fn shutdown(&mut self) {}
}
