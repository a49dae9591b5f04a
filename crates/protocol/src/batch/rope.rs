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
            (self.piece, self.at) = (next, 0);
        }
        Ok(&self.piece[self.at..])
    }

    fn consume(&mut self, n: usize) {
        self.at += n;
    }
}

impl Read for Rope {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let from = self.fill_buf()?;
        let n = from.len().min(into.len());
        into[..n].copy_from_slice(&from[..n]);
        self.consume(n);
        Ok(n)
    }
}
