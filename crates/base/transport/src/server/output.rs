//! The sending side of a connection: responses on their way to the peer.

use std::collections::VecDeque;
use std::io;
use std::task::Context;

use bytes::Bytes;
use protocol::{ApiKey, Chunks, FileRun};
use runtime::{Frame, Outgoing, WriteHalf};

use crate::frame::size_of;
use crate::header::{begin_response, response_len};

/// What was added to an [`Output`] since it was last empty.
#[derive(Clone, Copy, Default)]
pub(super) struct Unwritten {
    pub responses: usize,
    pub bytes: usize,
    /// Those of the bytes that are not in files.
    pub in_memory: usize,
}

pub(super) struct Output {
    writer: WriteHalf,
    pieces: VecDeque<Bytes>,
    /// What is written after `pieces`: parts of files, each with the pieces that follow it.
    files: VecDeque<FileRun>,
    pub unwritten: Unwritten,
}

impl Output {
    pub fn new(writer: WriteHalf) -> Self {
        Self { writer, pieces: VecDeque::new(), files: VecDeque::new(), unwritten: Unwritten::default() }
    }

    pub const fn is_empty(&self) -> bool {
        self.unwritten.responses == 0
    }

    /// Adds a response, and returns the size of its frame.
    pub fn push(&mut self, api: (ApiKey, i16), correlation_id: i32, body: Chunks) -> usize {
        let last = self.files.back_mut().map_or(&mut self.pieces, |(_, pieces)| pieces);
        let len = body.len();
        let bytes = response_len(api, len);
        let frame = Frame { api: api.0, is_answer: true, bytes };
        self.writer.0.announce_message(&Outgoing::new(frame, api.1, correlation_id, &body));
        let (mut pieces, files) = body.into_runs();
        let first = pieces.next().unwrap_or_default();
        begin_response(last, api, correlation_id, len, first);
        for piece in pieces {
            last.push_back(piece);
        }
        self.unwritten.responses += 1;
        self.unwritten.bytes += bytes;
        self.unwritten.in_memory += bytes - files.iter().map(|(part, _)| part.len).sum::<usize>();
        if !files.is_empty() {
            self.files.extend(files);
        }
        bytes
    }

    /// Adds a frame without a header.
    pub fn push_bare(&mut self, body: Chunks) {
        self.writer.0.announce_bytes(crate::frame::SIZE_LEN + body.len());
        self.pieces.push_back(Bytes::copy_from_slice(&size_of(body.len())));
        self.pieces.extend(body);
        self.unwritten.responses += 1;
    }

    /// Writes as much as the connection takes, and returns whether it took anything.
    pub fn write(&mut self, cx: &mut Context<'_>) -> io::Result<bool> {
        let place = |pieces: &VecDeque<Bytes>| (pieces.len(), pieces.front().map(Bytes::len));
        let mut moved = false;
        loop {
            let before = place(&self.pieces);
            let mut done = self.writer.0.poll_write(cx, &mut self.pieces)?.is_ready();
            moved |= place(&self.pieces) != before;
            if done && let Some((part, _)) = self.files.front_mut() {
                let left = part.len;
                done = self.writer.0.poll_send(cx, part)?.is_ready();
                moved |= part.len < left;
            }
            if !done {
                return Ok(moved);
            }
            let Some((_, pieces)) = self.files.pop_front() else { break };
            self.pieces = pieces;
        }
        // The list of a response with many small batches is not kept for an idle connection.
        self.pieces.shrink_to(PIECES_KEPT);
        self.files.shrink_to(PIECES_KEPT);
        self.unwritten = Unwritten::default();
        Ok(true)
    }

    pub fn shutdown(&mut self) {
        self.writer.shutdown();
    }
}

/// For how many pieces an empty output keeps room.
const PIECES_KEPT: usize = 256;
