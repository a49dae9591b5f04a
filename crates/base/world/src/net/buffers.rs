//! The socket buffers that a process asks for, which decide the window of its connections.

/// `SO_SNDBUF` and `SO_RCVBUF` of a socket, in bytes of data. `None` leaves a buffer to the kernel.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct SocketBuffers {
    pub(crate) send: Option<usize>,
    pub(crate) receive: Option<usize>,
}

impl SocketBuffers {
    /// The buffers of these sizes.
    pub const fn new(send: Option<usize>, receive: Option<usize>) -> Self {
        Self { send, receive }
    }

    /// How many bytes this socket may send ahead of `reader`. A sender keeps data until it is acknowledged, and a
    /// receiver offers no more than its buffer, so the smaller buffer limits what passes per round trip.
    pub(crate) fn window_to(self, reader: Self, kernel_default: usize) -> usize {
        self.send.unwrap_or(kernel_default).min(reader.receive.unwrap_or(kernel_default)).max(1)
    }
}

/// The buffers of the sockets of one host.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct HostBuffers {
    pub connecting: SocketBuffers,
    pub accepted: SocketBuffers,
}
