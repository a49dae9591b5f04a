//! Writes zstd frames (RFC 8878) with libzstd, and reads them in limited memory.
//!
//! A decoder keeps a window of its output, whose size the frame's header demands. Encoders state the window of their
//! level however little they write, so a large one is no reason to refuse a frame. It is decoded with a smaller window
//! instead, and fails only if its data do refer further back. That relies on ruzstd, which checks every reference
//! against the output that it still holds.

use std::io::{self, Read, Write};

use ruzstd::decoding::{FrameDecoder, StreamingDecoder};

use super::error::BatchError;
use super::rope::Rope;
use crate::chunks::Chunks;

/// The largest window that zstd's own streams, and so Kafka's clients, accept by default.
const WINDOW_MAX: u64 = 128 << 20;
/// The most output of one block.
const BLOCK_MAX: u64 = 128 << 10;
/// The default of `compression.zstd.level`.
const LEVEL: i32 = 3;

/// Compresses a stream into one frame.
pub(super) fn compress(mut input: impl Read, mut out: impl Write) -> io::Result<()> {
    let mut first_block = Vec::new();
    (&mut input).take(BLOCK_MAX).read_to_end(&mut first_block)?;

    // libzstd sets up megabytes of tables for a stream of unknown size, and most batches are far smaller.
    if (first_block.len() as u64) < BLOCK_MAX {
        return out.write_all(&zstd::bulk::compress(&first_block, LEVEL)?);
    }
    zstd::stream::copy_encode(first_block.chain(input), out, LEVEL)
}

struct Header {
    /// Its first bytes, which may reach beyond it.
    bytes: Vec<u8>,
    size: usize,
    window: u64,
}

impl Header {
    /// `None` if the frame ends within it, or if its window is too large.
    fn of(frame: &Chunks) -> Option<Self> {
        let bytes = frame.slice(0, frame.len().min(18)).to_vec();
        let descriptor = *bytes.get(4)?;
        let is_single_segment = descriptor & 0x20 != 0;
        let from = 5 + usize::from(!is_single_segment) + [0, 1, 2, 4][usize::from(descriptor & 3)];
        let size_bytes = match descriptor >> 6 {
            0 => usize::from(is_single_segment),
            1 => 2,
            2 => 4,
            _ => 8,
        };
        let size = from + size_bytes;
        let content_size = bytes.get(from..size)?;
        let window = if is_single_segment {
            content_size.iter().rev().fold(0, |size, byte| size << 8 | u64::from(*byte))
        } else {
            let base = 1 << (10 + (bytes[5] >> 3));
            base + base / 8 * u64::from(bytes[5] & 7)
        };
        (window <= WINDOW_MAX).then_some(Self { bytes, size, window })
    }
}

/// An upper bound of a frame's output, by the number of its blocks. `None` if the frame is damaged.
pub(super) fn expanded_bound(frame: &Chunks) -> Option<u64> {
    let mut rest = frame.clone();
    rest.advance(Header::of(frame)?.size);
    let mut bound = 0;
    loop {
        let mut head = [0; 4];
        rest.copy_to(&mut head[..3]);
        let head = u32::from_le_bytes(head);
        // A block of one repeated byte states the size of its output, the others their own.
        let size = 3 + if head >> 1 & 3 == 1 { 1 } else { head as usize >> 3 };
        if size > rest.len() {
            return None;
        }
        rest.advance(size);
        bound += BLOCK_MAX;
        if head & 1 == 1 {
            return Some(bound);
        }
    }
}

/// The output of a frame.
pub(super) struct Zstd {
    stream: StreamingDecoder<Rope, FrameDecoder>,
    /// The window, if it is smaller than the frame demands.
    narrowed: Option<u64>,
    /// Whether the decoder has given up output. It does so only when its window is full, or at the end.
    has_output: bool,
}

impl Zstd {
    /// Keeps `history` bytes at most, rounded up to a power of two.
    pub(super) fn new(mut frame: Chunks, history: u64) -> io::Result<Self> {
        let header =
            Header::of(&frame).ok_or_else(|| io::Error::other("not a frame with a window of at most 128 MiB"))?;
        let window = history.clamp(BLOCK_MAX, WINDOW_MAX).next_power_of_two();
        // A frame that needs a dictionary fails as it is.
        let narrowed = (header.window > window && header.bytes[4] & 3 == 0).then_some(window);
        if narrowed.is_some() {
            // The magic number, the flag of the checksum, and the window. The size of the content is left out.
            let head = [&header.bytes[..4], &[header.bytes[4] & 4, (window.ilog2() as u8 - 10) << 3]].concat();
            let blocks = frame.slice(header.size, frame.len());
            frame = Chunks::from(head);
            frame.append(blocks);
        }
        let stream = StreamingDecoder::new(Rope::new(frame)).map_err(io::Error::other)?;
        Ok(Self { stream, narrowed, has_output: false })
    }
}

impl Read for Zstd {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let read = self.stream.read(into).map_err(|error| match self.narrowed {
            Some(window) if self.has_output => io::Error::other(BatchError::TooLarge(window)),
            _ => error,
        })?;
        self.has_output |= read > 0;
        Ok(read)
    }
}
