//! Reads the batches of a file one after the other: [`VerifiedScan`] the sound ones, and [`Scan`] whatever the headers
//! describe.

use std::io;

use ::log::BadBatch;
use instrument::Scale;
use protocol::batch::HEADER_SIZE;
use protocol::{Chunks, Offset};
use runtime::{Disk, OpenFile};

use crate::batches::{Stored, peek, stated_base};
use crate::verify::{Step, Verified, Verifier};

/// Reads a file in large pieces for a [`Verifier`].
pub(crate) struct VerifiedScan {
    disk: Disk,
    file: OpenFile,
    pub verifier: Verifier,
    /// How many bytes are read at once.
    pub piece: u64,
}

impl VerifiedScan {
    pub(crate) fn new(disk: &Disk, file: &OpenFile, verifier: Verifier) -> Self {
        Self { disk: disk.clone(), file: file.clone(), verifier, piece: Scale::PieceBytes.limit(PIECE) }
    }

    /// `None` at the end.
    pub(crate) async fn next(&mut self) -> io::Result<Option<Verified>> {
        loop {
            match self.verifier.step() {
                Step::Found(verified) => return Ok(Some(verified)),
                Step::End => return Ok(None),
                Step::Needs { at, bytes } => {
                    let len = bytes.max(self.piece).min(self.verifier.end() - at);
                    self.verifier.feed(self.disk.read_at(&self.file, at, len).await?);
                }
            }
        }
    }
}

/// Reads a file in large pieces and returns its batches one by one.
pub(crate) struct Scan {
    disk: Disk,
    file: OpenFile,
    /// The position of the next batch.
    position: u64,
    /// The length of the file.
    len: u64,
    /// The bytes from `position` on that were read already.
    rest: Chunks,
    /// How many bytes are read at once.
    piece: u64,
}

impl Scan {
    pub(crate) fn new(disk: &Disk, file: &OpenFile, position: u64, len: u64) -> Self {
        let piece = Scale::PieceBytes.limit(PIECE);
        Self { disk: disk.clone(), file: file.clone(), position, len, rest: Chunks::new(), piece }
    }

    /// The bytes behind the last batch that were read already.
    pub(crate) fn into_unread(self) -> Chunks {
        self.rest
    }

    /// Whether there are no more batches.
    pub(crate) const fn is_done(&self) -> bool {
        self.position >= self.len
    }

    /// The next batch, or why the next bytes are not valid; `None` at the end of the file. Nothing follows an invalid
    /// batch.
    pub(crate) async fn next(&mut self) -> io::Result<Option<Result<Stored, BadBatch>>> {
        let left = self.len.saturating_sub(self.position);
        if left == 0 {
            return Ok(None);
        }
        self.fill((HEADER_SIZE as u64).min(left)).await?;
        let span = match peek(&self.rest, left) {
            Ok(span) => span.expect("a header's bytes are there, or all that are left"),
            Err(bad) => return Ok(Some(Err(bad))),
        };
        self.fill(span.size.into()).await?;
        self.position += u64::from(span.size);
        Ok(Some(Ok(Stored::new(span, self.rest.split_to(span.size as usize)))))
    }

    /// The base offset of the next batch, if there is a header that tells it.
    pub(crate) async fn peek(&mut self) -> io::Result<Option<Offset>> {
        if self.len.saturating_sub(self.position) < HEADER_SIZE as u64 {
            return Ok(None);
        }
        self.fill(HEADER_SIZE as u64).await?;
        Ok(stated_base(&self.rest))
    }

    async fn fill(&mut self, bytes: u64) -> io::Result<()> {
        while (self.rest.len() as u64) < bytes {
            let at = self.position + self.rest.len() as u64;
            let want = (bytes - self.rest.len() as u64).max(self.piece).min(self.len - at);
            let more = self.disk.read_at(&self.file, at, want).await?;
            if more.is_empty() {
                return Err(io::Error::new(
                    io::ErrorKind::UnexpectedEof,
                    format!("the file ends at {at}, not at {}", self.len),
                ));
            }
            self.rest.append(more);
        }
        Ok(())
    }
}

const PIECE: u64 = 256 << 10;
