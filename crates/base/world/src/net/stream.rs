//! The two halves of a connection that a process holds.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use protocol::FilePart;
use runtime::{Address, Connection, Frame, Outgoing, RawReader, RawWriter, ReadHalf, WriteHalf};

use crate::disk::part;
use crate::inner::Inner;
use crate::net::ids::{ConnId, PipeId};
use crate::world::World;

/// Both halves of the socket `side`; `None` if the connection does not exist any more.
pub(crate) fn connection(world: &World, inner: &mut Inner, conn: ConnId, side: usize) -> Option<Connection> {
    let ends = &inner.net.get(conn)?.ends;
    let places = [(ends[side].host, ends[side].port), (ends[1 - side].host, ends[1 - side].port)];
    let [local, peer] = places.map(|(host, port)| Address { host: Arc::clone(&inner.host(host).name), port });
    Some(Connection {
        reader: ReadHalf(Box::new(Reader { world: world.clone(), conn, side })),
        writer: WriteHalf(Box::new(Writer { world: world.clone(), pipe: PipeId { conn, side }, announced: 0 })),
        local,
        peer,
    })
}

struct Reader {
    world: World,
    conn: ConnId,
    side: usize,
}

impl RawReader for Reader {
    fn poll_read(&mut self, cx: &mut Context<'_>, into: &mut VecDeque<Bytes>, max: usize) -> Poll<io::Result<usize>> {
        assert!(max > 0, "a read of nothing cannot tell the end of the stream");
        self.world.with(|inner| inner.poll_read(self.conn, self.side, cx, into, max))
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        self.world.with(|inner| inner.drop_socket_half(self.conn, self.side, false));
    }
}

struct Writer {
    world: World,
    pipe: PipeId,
    /// The stream position after the last frame that was announced.
    announced: u64,
}

impl RawWriter for Writer {
    fn poll_write(&mut self, cx: &mut Context<'_>, list: &mut VecDeque<Bytes>) -> Poll<io::Result<()>> {
        while list.front().is_some_and(Bytes::is_empty) {
            list.pop_front();
        }
        if list.is_empty() {
            return Poll::Ready(Ok(()));
        }
        self.world.with(|inner| inner.poll_write(self.pipe, cx, list))
    }

    fn poll_send(&mut self, cx: &mut Context<'_>, part: &mut FilePart) -> Poll<io::Result<()>> {
        let mut list = part::to_send(part)?.into_list();
        let result = self.poll_write(cx, &mut list);
        let left: usize = list.iter().map(Bytes::len).sum();
        part.at += (part.len - left) as u64;
        part.len = left;
        result
    }

    fn announce(&mut self, frame: Frame) {
        let at = self.announced;
        self.announced += frame.bytes as u64;
        self.world.with(|inner| inner.on_frame_announced(self.pipe, frame, None, at));
    }

    fn announce_message(&mut self, outgoing: &Outgoing<'_>) {
        let body = outgoing.body.has_files().then(|| part::in_memory(outgoing.body));
        let mut outgoing = *outgoing;
        outgoing.body = body.as_ref().unwrap_or(outgoing.body);
        self.announced = self.world.with(|inner| inner.on_message_written(self.pipe, &outgoing, self.announced));
    }

    fn announce_bytes(&mut self, bytes: usize) {
        self.announced += bytes as u64;
    }

    fn shutdown(&mut self) {
        self.world.with(|inner| inner.shutdown(self.pipe));
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.world.with(|inner| inner.drop_socket_half(self.pipe.conn, self.pipe.side, true));
    }
}
