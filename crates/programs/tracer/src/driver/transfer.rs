//! Reads and writes the caller's end of a socket or pipe, which must not block.

use std::io::IoSlice;
use std::os::fd::AsFd;

use rustix::io::Errno;

/// The most pieces for one `writev`.
const MAX_PIECES: usize = 256;

/// The result of one read or write.
#[derive(PartialEq, Eq, Debug)]
pub enum Transfer<T> {
    Done(T),
    /// Try again when the descriptor is ready.
    Blocked,
    /// The other end is closed or reset.
    Closed,
}

/// Returns the number of bytes that were read, which is at least 1.
pub fn receive(descriptor: impl AsFd, buffer: &mut [u8]) -> Transfer<usize> {
    match rustix::io::read(descriptor, buffer) {
        Ok(0) => Transfer::Closed,
        result => classify(result),
    }
}

/// Writes the beginning of these pieces, and returns the number of bytes that were written.
pub fn send<'a, P: AsRef<[u8]> + 'a>(
    descriptor: impl AsFd,
    pieces: impl IntoIterator<Item = &'a P>,
) -> Transfer<usize> {
    let slices = Vec::from_iter(pieces.into_iter().take(MAX_PIECES).map(|piece| IoSlice::new(piece.as_ref())));
    classify(rustix::io::writev(descriptor, &slices))
}

fn classify(result: Result<usize, Errno>) -> Transfer<usize> {
    match result {
        Ok(length) => Transfer::Done(length),
        Err(Errno::AGAIN | Errno::INTR) => Transfer::Blocked,
        Err(_) => Transfer::Closed,
    }
}
