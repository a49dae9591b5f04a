//! Frames: a big-endian signed size of four bytes, and then that many bytes. A frame is cut out of the stream as a rope
//! of pieces and is not copied.
//!
//! [`FrameDecoder`] is pure: it takes pieces and gives frames, however the stream was cut into pieces. It allocates
//! nothing for a size whose bytes have not arrived.

use bytes::Bytes;
use protocol::Chunks;

/// The length of a frame's size in bytes.
pub const SIZE_LEN: usize = 4;

/// `socket.request.max.bytes`: the largest frame that Kafka accepts by default.
pub const FRAME_BYTES_MAX: usize = 104_857_600;

/// The number of received pieces up to which their size does not matter.
const PIECES_MAX: usize = 64;
/// The least average size of more than [`PIECES_MAX`] pieces.
const PIECE_BYTES_MIN: usize = 512;

/// A stream that holds no frames.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum FrameError {
    /// The size is negative or zero.
    #[error("frame of {0} bytes")]
    Size(i32),
    /// The size is above the limit.
    #[error("frame of {size} bytes exceeds the limit of {max}")]
    TooLarge {
        /// The size that the sender states.
        size: i32,
        /// The limit.
        max: usize,
    },
}

/// Cuts a stream of pieces into frames.
#[derive(Debug)]
pub struct FrameDecoder {
    received: Chunks,
    /// The size of the frame at the front, once its four bytes have been taken off. Invariant: `1..=max`.
    size: Option<usize>,
    max: usize,
}

impl FrameDecoder {
    /// Accepts frames of at most `max` bytes.
    pub const fn new(max: usize) -> Self {
        Self { received: Chunks::new(), size: None, max }
    }

    /// The same stream with another limit.
    pub(crate) fn with_max(self, max: usize) -> Self {
        Self { max, ..self }
    }

    /// Adds bytes that have arrived. If a sender sends many small pieces, they are copied into one, because each piece
    /// costs more memory than its bytes.
    pub fn push(&mut self, piece: Bytes) {
        self.received.push(piece);
        let pieces = self.received.pieces();
        if pieces > PIECES_MAX && pieces > self.received.len() / PIECE_BYTES_MIN {
            self.received = std::mem::take(&mut self.received).into_contiguous().into();
        }
    }

    /// The next whole frame, without its size. After an error the stream cannot be read on, and the connection must be
    /// closed.
    pub fn next_frame(&mut self) -> Result<Option<Chunks>, FrameError> {
        match self.next_size()? {
            Some(size) if self.received.len() >= size => {
                self.size = None;
                Ok(Some(self.received.split_to(size)))
            }
            _ => Ok(None),
        }
    }

    /// The size of the next frame, as soon as it has arrived.
    pub(crate) fn next_size(&mut self) -> Result<Option<usize>, FrameError> {
        if self.size.is_none() && self.received.len() >= SIZE_LEN {
            self.size = Some(check_size(i32::from_be_bytes(take(&mut self.received)), self.max)?);
        }
        Ok(self.size)
    }

    /// What has arrived behind that size.
    pub(crate) const fn received(&self) -> &Chunks {
        &self.received
    }

    /// How many bytes of the next frame have not arrived; 0 while its size is unknown.
    pub(crate) fn missing(&self) -> usize {
        self.size.map_or(0, |size| size.saturating_sub(self.received.len()))
    }

    /// The number of received bytes that are not part of a returned frame.
    pub fn buffered(&self) -> usize {
        self.received.len()
    }

    /// Whether a part of a frame has arrived, so that the stream must not end here.
    pub fn inside_frame(&self) -> bool {
        self.size.is_some() || !self.received.is_empty()
    }
}

fn check_size(size: i32, max: usize) -> Result<usize, FrameError> {
    match usize::try_from(size) {
        Err(_) | Ok(0) => Err(FrameError::Size(size)),
        Ok(large) if large > max => Err(FrameError::TooLarge { size, max }),
        Ok(size) => Ok(size),
    }
}

/// Takes the first `N` bytes.
///
/// # Panics
/// If there are fewer.
pub(crate) fn take<const N: usize>(from: &mut Chunks) -> [u8; N] {
    let mut out = [0; N];
    from.copy_to(&mut out);
    from.advance(N);
    out
}

/// The size that stands before a frame of `len` bytes.
///
/// # Panics
/// If `len` does not fit. Frames that this project sends are far smaller.
pub(crate) fn size_of(len: usize) -> [u8; SIZE_LEN] {
    i32::try_from(len).expect("a frame below 2 GiB").to_be_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn wire(frames: &[Vec<u8>]) -> Vec<u8> {
        frames.iter().flat_map(|frame| size_of(frame.len()).into_iter().chain(frame.iter().copied())).collect()
    }

    /// Feeds `bytes`, cut at `cuts`, and takes every frame as soon as it is complete.
    fn feed(decoder: &mut FrameDecoder, bytes: &[u8], cuts: &[usize]) -> Result<Vec<Vec<u8>>, FrameError> {
        let mut cuts: Vec<usize> = cuts.iter().map(|cut| cut % (bytes.len() + 1)).chain([0, bytes.len()]).collect();
        cuts.sort_unstable();
        let mut frames = Vec::new();
        for pair in cuts.windows(2) {
            decoder.push(Bytes::copy_from_slice(&bytes[pair[0]..pair[1]]));
            while let Some(frame) = decoder.next_frame()? {
                frames.push(frame.to_vec());
            }
        }
        Ok(frames)
    }

    proptest! {
        #[test]
        fn frames_are_read_however_the_stream_is_cut(
            frames in prop::collection::vec(prop::collection::vec(any::<u8>(), 1..200), 0..20),
            cuts in prop::collection::vec(any::<usize>(), 0..60),
        ) {
            let mut decoder = FrameDecoder::new(200);
            prop_assert_eq!(feed(&mut decoder, &wire(&frames), &cuts).unwrap(), frames);
            prop_assert!(!decoder.inside_frame());
        }

        #[test]
        fn random_bytes_cause_no_panic_and_no_extra_data(
            bytes in prop::collection::vec(any::<u8>(), 0..400),
            cuts in prop::collection::vec(any::<usize>(), 0..30),
            max in 1_usize..1_000,
        ) {
            let mut decoder = FrameDecoder::new(max);
            if let Ok(frames) = feed(&mut decoder, &bytes, &cuts) {
                let taken: usize = frames.iter().map(|frame| frame.len() + SIZE_LEN).sum();
                prop_assert!(taken + decoder.buffered() <= bytes.len());
                prop_assert!(frames.iter().all(|frame| (1..=max).contains(&frame.len())));
            }
        }
    }

    #[test]
    fn impossible_sizes_are_refused_before_their_bytes_arrive() {
        for (size, error) in [
            (-1, FrameError::Size(-1)),
            (i32::MIN, FrameError::Size(i32::MIN)),
            (0, FrameError::Size(0)),
            (101, FrameError::TooLarge { size: 101, max: 100 }),
            (i32::MAX, FrameError::TooLarge { size: i32::MAX, max: 100 }),
        ] {
            let mut decoder = FrameDecoder::new(100);
            decoder.push(Bytes::copy_from_slice(&size.to_be_bytes()));
            assert_eq!(decoder.next_frame(), Err(error));
        }
    }

    #[test]
    fn many_small_pieces_are_merged() {
        let mut decoder = FrameDecoder::new(1 << 20);
        let frame = wire(&[vec![7; 200_000]]);
        for byte in &frame[..frame.len() - 1] {
            decoder.push(Bytes::copy_from_slice(&[*byte]));
            assert!(decoder.received.pieces() <= PIECES_MAX.max(decoder.buffered() / PIECE_BYTES_MIN));
        }
        decoder.push(Bytes::from_static(&[7]));
        assert_eq!(decoder.next_frame().unwrap().unwrap().to_vec(), frame[SIZE_LEN..]);
    }

    #[test]
    fn a_frame_shares_the_pieces_it_came_in() {
        let pieces = [Bytes::from_static(&[0, 0, 0, 5, 1, 2]), Bytes::from_static(&[3, 4, 5, 0])];
        let mut decoder = FrameDecoder::new(100);
        for piece in &pieces {
            decoder.push(piece.clone());
        }
        let frame = decoder.next_frame().unwrap().unwrap();
        let starts: Vec<_> = frame.iter().map(|piece| piece.as_ptr()).collect();
        assert_eq!(starts, [pieces[0][4..].as_ptr(), pieces[1].as_ptr()]);
        assert!(decoder.inside_frame());
    }
}
