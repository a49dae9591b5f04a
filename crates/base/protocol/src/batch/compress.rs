//! The four codecs as streams over a rope.
//!
//! The compressed forms that are written are those of Kafka's Java clients. The forms that are read are those of any
//! client: gzip with any header, snappy in xerial blocks or raw, any standard lz4 frame of independent blocks, any zstd
//! frame.

use std::io::{self, BufRead, BufReader, Read, Write};

use bytes::Bytes;

use super::codec::Codec;
use super::error::BatchError;
use super::limits::{EXPANDED_MAX, HISTORY_MAX};
use super::rope::{Rope, read_buffered};
use super::zstd::{self, Zstd};
use crate::chunks::Chunks;

const XERIAL_MAGIC: [u8; 8] = [0x82, b'S', b'N', b'A', b'P', b'P', b'Y', 0];
/// Input of one xerial block.
const XERIAL_BLOCK: usize = 32 * 1024;
/// The largest factor by which snappy data can grow when they are decompressed: an element of three bytes gives 64.
const SNAPPY_MOST: usize = 22;
/// The same for deflate, where two bits give 258 bytes.
const GZIP_MOST: usize = 1032;
/// The same for lz4, where each byte of a length adds 255.
const LZ4_MOST: usize = 255;

fn damaged(problem: &'static str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, problem)
}

/// Snappy, in xerial blocks or as one raw block. A block is decompressed when the reader reaches it.
struct Snappy {
    input: Rope,
    /// Whether the input is in xerial blocks; otherwise it is one raw block.
    xerial: bool,
    /// The most bytes that a block may have.
    limit: u64,
    done: bool,
    block: Vec<u8>,
    at: usize,
}

impl Snappy {
    fn new(bytes: Chunks, limit: u64) -> Self {
        let xerial = bytes.len() >= 16 && bytes.slice(0, 8).to_vec() == XERIAL_MAGIC;
        let mut bytes = bytes;
        if xerial {
            bytes.advance(16);
        }
        Self { input: Rope::new(bytes), xerial, limit, done: false, block: Vec::new(), at: 0 }
    }

    /// Decompresses the next block; false at the end.
    fn next_block(&mut self) -> io::Result<bool> {
        let compressed = if self.xerial {
            let mut size = [0; 4];
            if self.input.fill_buf()?.is_empty() {
                return Ok(false);
            }
            self.input.read_exact(&mut size)?;
            if size == XERIAL_MAGIC[..4] {
                // Another header follows: several streams were concatenated.
                let mut rest = [0; 12];
                self.input.read_exact(&mut rest)?;
                return Ok(true);
            }
            let size = u32::from_be_bytes(size) as u64;
            let mut compressed = Vec::new();
            (&mut self.input).take(size).read_to_end(&mut compressed)?;
            if compressed.len() as u64 != size {
                return Err(damaged("a snappy block is cut short"));
            }
            compressed
        } else {
            if self.done {
                return Ok(false);
            }
            let mut compressed = Vec::new();
            self.input.read_to_end(&mut compressed)?;
            compressed
        };
        self.done = true;
        let size = snap::raw::decompress_len(&compressed).map_err(io::Error::other)?;
        if size > compressed.len().saturating_mul(SNAPPY_MOST) {
            return Err(damaged("a snappy block states an impossible size"));
        }
        if size as u64 > self.limit {
            return Err(io::Error::other(BatchError::TooLarge(self.limit)));
        }
        self.block.resize(size, 0);
        let n = snap::raw::Decoder::new().decompress(&compressed, &mut self.block).map_err(io::Error::other)?;
        self.block.truncate(n);
        self.at = 0;
        Ok(true)
    }
}

impl BufRead for Snappy {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        while self.at == self.block.len() && self.next_block()? {}
        Ok(&self.block[self.at..])
    }

    fn consume(&mut self, n: usize) {
        self.at += n;
    }
}

impl Read for Snappy {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        read_buffered(self, into)
    }
}

/// An upper bound of the size of `bytes` when they are decompressed, which needs no decompression.
pub(super) fn expanded_bound(codec: Codec, bytes: &Chunks) -> u64 {
    let most = match codec {
        Codec::None => 1,
        Codec::Gzip => GZIP_MOST,
        Codec::Snappy => SNAPPY_MOST,
        Codec::Lz4 => LZ4_MOST,
        Codec::Zstd => return zstd::expanded_bound(bytes).unwrap_or(u64::MAX),
    };
    bytes.len() as u64 * most as u64
}

/// Fails if `bytes` expand beyond the limits of a leader, or to more than `limit` when that has to be tried out.
pub(super) fn check_expansion(codec: Codec, bytes: Chunks, limit: u64) -> Result<(), BatchError> {
    let sure = if codec == Codec::Zstd { HISTORY_MAX } else { EXPANDED_MAX };
    if codec == Codec::None || expanded_bound(codec, &bytes) <= sure {
        return Ok(());
    }
    let stream = open(codec, bytes, limit, limit.min(HISTORY_MAX)).map_err(failed(codec))?;
    let size = io::copy(&mut stream.take(limit + 1), &mut io::sink()).map_err(failed(codec))?;
    if size > limit { Err(BatchError::TooLarge(limit)) } else { Ok(()) }
}

/// Opens compressed (or plain) bytes as a stream, of which the caller wants at most `limit` bytes. zstd data may refer
/// back by `history` bytes.
pub(super) fn open(codec: Codec, bytes: Chunks, limit: u64, history: u64) -> io::Result<Box<dyn BufRead>> {
    Ok(match codec {
        Codec::None => Box::new(Rope::new(bytes)),
        Codec::Gzip => Box::new(BufReader::new(flate2::bufread::MultiGzDecoder::new(Rope::new(bytes)))),
        Codec::Snappy => Box::new(Snappy::new(bytes, limit)),
        Codec::Lz4 => {
            // Frames whose blocks depend on each other are standard, but Kafka's reader refuses them.
            let flags = bytes.slice(0, bytes.len().min(5)).to_vec();
            if flags.len() < 5 || flags[..4] != [0x04, 0x22, 0x4d, 0x18] || flags[4] & 0xe0 != 0x60 {
                return Err(damaged("not a frame of independent blocks"));
            }
            Box::new(BufReader::new(lz4_flex::frame::FrameDecoder::new(Rope::new(bytes))))
        }
        Codec::Zstd => Box::new(BufReader::new(Zstd::new(bytes, history)?)),
    })
}

pub(super) fn failed(codec: Codec) -> impl Fn(io::Error) -> BatchError {
    move |error| error.downcast().unwrap_or_else(|error| BatchError::Compression { codec, problem: error.to_string() })
}

/// Decompresses all of `bytes`. Fails if the result would have more than `limit` bytes.
pub fn decompress(codec: Codec, bytes: &Chunks, limit: u64) -> Result<Bytes, BatchError> {
    if codec == Codec::None {
        return Ok(bytes.clone().into_contiguous());
    }
    let stream = open(codec, bytes.clone(), limit, limit).map_err(failed(codec))?;
    let mut out = Vec::new();
    stream.take(limit + 1).read_to_end(&mut out).map_err(failed(codec))?;
    if out.len() as u64 > limit {
        return Err(BatchError::TooLarge(limit));
    }
    Ok(out.into())
}

/// Compresses all of `bytes`.
pub fn compress(codec: Codec, bytes: &Chunks) -> Result<Bytes, BatchError> {
    if codec == Codec::None {
        return Ok(bytes.clone().into_contiguous());
    }
    let mut out = Vec::new();
    compress_into(codec, Rope::new(bytes.clone()), &mut out).map_err(failed(codec))?;
    Ok(out.into())
}

/// Compresses a stream.
pub(super) fn compress_into(codec: Codec, input: impl BufRead, mut out: impl Write) -> io::Result<()> {
    use lz4_flex::frame::{BlockMode, BlockSize, FrameEncoder, FrameInfo};
    match codec {
        Codec::None => pour(input, &mut out)?,
        Codec::Gzip => {
            let mut out = flate2::write::GzEncoder::new(out, flate2::Compression::default());
            pour(input, &mut out)?;
            out.finish()?;
        }
        Codec::Snappy => snappy(input, out)?,
        Codec::Lz4 => {
            let form = FrameInfo::new().block_size(BlockSize::Max64KB).block_mode(BlockMode::Independent);
            let mut out = FrameEncoder::with_frame_info(form, out);
            pour(input, &mut out)?;
            out.finish()?;
        }
        Codec::Zstd => zstd::compress(input, out)?,
    }
    Ok(())
}

/// Like [`io::copy`], without a buffer in between.
fn pour(mut input: impl BufRead, out: &mut impl Write) -> io::Result<()> {
    while let piece @ [_, ..] = input.fill_buf()? {
        out.write_all(piece)?;
        let written = piece.len();
        input.consume(written);
    }
    Ok(())
}

fn snappy(mut input: impl Read, mut out: impl Write) -> io::Result<()> {
    out.write_all(&XERIAL_MAGIC)?;
    // The version of the format, and the oldest one that can read it.
    out.write_all(&[0, 0, 0, 1, 0, 0, 0, 1])?;
    let mut encoder = snap::raw::Encoder::new();
    let mut block = Vec::new();
    loop {
        block.clear();
        (&mut input).take(XERIAL_BLOCK as u64).read_to_end(&mut block)?;
        if block.is_empty() {
            return Ok(());
        }
        let compressed = encoder.compress_vec(&block).map_err(io::Error::other)?;
        out.write_all(&(compressed.len() as u32).to_be_bytes())?;
        out.write_all(&compressed)?;
    }
}
