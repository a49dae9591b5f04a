//! [`Rope`]: pieces of bytes as a stream.

use std::io::{self, BufRead, Read};

use bytes::Bytes;

use crate::chunks::Chunks;
use crate::pieces::IntoPieces;

/// A rope read from its start.
pub(super) struct Rope {
    piece: Bytes,
    at: usize,
    rest: IntoPieces,
}

impl Rope {
    pub(super) fn new(bytes: Chunks) -> Self {
        Self { piece: Bytes::new(), at: 0, rest: bytes.into_iter() }
    }
}

impl BufRead for Rope {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        while self.at == self.piece.len()
            && let Some(next) = self.rest.next()
        {
            self.piece = next;
            self.at = 0;
        }
        Ok(&self.piece[self.at..])
    }

    fn consume(&mut self, n: usize) {
        self.at += n;
    }
}

impl Read for Rope {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        read_buffered(self, into)
    }
}

/// [`Read::read`] for a reader that has its own buffer.
pub(super) fn read_buffered(reader: &mut impl BufRead, into: &mut [u8]) -> io::Result<usize> {
    let n = reader.fill_buf()?.read(into)?;
    reader.consume(n);
    Ok(n)
}
