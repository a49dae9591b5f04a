//! Ropes of bytes: short lists of shared pieces, which are never joined.
//!
//! Codecs and streams share this type, so that no frame needs a conversion. A Fetch response may also hold a
//! [`FilePart`], which costs 0.05 s of CPU time per GB instead of 0.3 s. Truncating a file makes its parts unsendable,
//! so bytes of another leader epoch are never sent in their place.
//!
//! A piece keeps its whole buffer alive, so a hundred bytes could pin 256 KiB. On the operating system, the first 32
//! KiB of a frame are therefore copied, and so are batches below 128 KiB that stay in the tail of a log.

use std::any::Any;
use std::collections::VecDeque;
use std::sync::Arc;

use bytes::{Buf, Bytes};

use crate::pieces::{IntoPieces, Pieces};

/// One piece.
pub type Chunk = Bytes;

/// Bytes that stay in their file until a stream of the operating system sends them from there, without a copy
/// (sendfile).
#[derive(Clone, Debug)]
pub struct FilePart {
    /// The file, in a form that the disk that made this part and its streams know.
    pub file: Arc<dyn Any + Send + Sync>,
    /// The position of the first byte in the file.
    pub at: u64,
    /// The number of bytes.
    pub len: usize,
}

/// A list of pieces that form one run of bytes. Clones share the pieces. Two ropes are equal if their bytes are equal,
/// however they are cut.
///
/// Responses to a Fetch may contain [`FilePart`]s. Their bytes cannot be read here: they are only split, passed on and
/// sent.
#[derive(Clone, Default)]
pub struct Chunks {
    list: Pieces,
    /// Invariant: the sum of the lengths of all pieces and parts; no piece is empty.
    len: usize,
    /// The parts of files, which follow `list`, each with the pieces that follow it.
    #[expect(clippy::box_collection, reason = "hardly a rope has any, and ropes are moved a lot")]
    files: Option<Box<VecDeque<(FilePart, Pieces)>>>,
}

/// A part of a file, and the pieces that follow it.
pub type FileRun = (FilePart, VecDeque<Chunk>);

impl Chunks {
    /// No bytes.
    pub const fn new() -> Self {
        Self { list: Pieces::new(), len: 0, files: None }
    }

    /// The number of bytes.
    pub const fn len(&self) -> usize {
        self.len
    }

    /// Whether there are no bytes.
    pub const fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The number of pieces before the first part of a file.
    pub fn pieces(&self) -> usize {
        self.list.len()
    }

    /// Adds a piece at the end.
    #[inline]
    pub fn push(&mut self, chunk: Chunk) {
        if !chunk.is_empty() {
            self.len += chunk.len();
            self.last().push_back(chunk);
        }
    }

    /// Where the next piece goes.
    fn last(&mut self) -> &mut Pieces {
        match self.files.as_deref_mut().and_then(|files| files.back_mut()) {
            Some((_, pieces)) => pieces,
            None => &mut self.list,
        }
    }

    /// Adds a part of a file at the end.
    pub fn push_file(&mut self, part: FilePart) {
        if part.len > 0 {
            self.len += part.len;
            self.files.get_or_insert_default().push_back((part, Pieces::new()));
        }
    }

    /// Whether there are parts of files in it.
    pub const fn has_files(&self) -> bool {
        self.files.is_some()
    }

    /// The pieces before the first part of a file, and then each part with the pieces that follow it.
    pub fn into_runs(self) -> (IntoPieces, VecDeque<FileRun>) {
        let run = |(part, pieces): (FilePart, Pieces)| (part, pieces.into_list());
        let files = self.files.map_or_else(VecDeque::new, |files| files.into_iter().map(run).collect());
        (self.list.into_iter(), files)
    }

    /// The same bytes, with what `read` returns in place of each part of a file.
    #[must_use]
    pub fn with_parts_read(self, read: impl Fn(&FilePart) -> Self) -> Self {
        if !self.has_files() {
            return self;
        }
        let (pieces, runs) = self.into_runs();
        let mut all: Self = pieces.collect();
        for (part, pieces) in runs {
            all.append(read(&part));
            for piece in pieces {
                all.push(piece);
            }
        }
        all
    }

    /// Asserts that all bytes are in memory, which the caller is about to read.
    fn assert_in_memory(&self) {
        assert!(self.files.is_none(), "bytes in a file are only sent, not looked at");
    }

    /// Adds all pieces of `other` at the end.
    pub fn append(&mut self, other: Self) {
        if self.is_empty() {
            *self = other;
            return;
        }
        self.len += other.len;
        self.last().append(other.list);
        if let Some(files) = other.files {
            self.files.get_or_insert_default().extend(*files);
        }
    }

    /// Reserves room for so many more pieces.
    pub fn reserve(&mut self, pieces: usize) {
        self.list.reserve(pieces);
    }

    /// The pieces, in order.
    pub fn iter(&self) -> impl Iterator<Item = &Chunk> {
        self.assert_in_memory();
        self.list.iter()
    }

    /// Takes the first piece; `None` if there is none or if a part of a file comes first.
    pub fn pop(&mut self) -> Option<Chunk> {
        let chunk = self.list.pop_front()?;
        self.len -= chunk.len();
        Some(chunk)
    }

    /// Takes the first `at` bytes. A piece that lies across the cut is shared.
    ///
    /// # Panics
    /// If there are fewer bytes.
    #[must_use]
    pub fn split_to(&mut self, at: usize) -> Self {
        assert!(at <= self.len, "split at {at} of {} bytes", self.len);
        if at == self.len {
            return std::mem::take(self);
        }
        let mut head = Self::new();
        while head.len < at {
            let missing = at - head.len;
            match self.list.front_mut() {
                Some(first) if first.len() <= missing => head.push(self.pop().expect("there is a first piece")),
                Some(first) => {
                    head.push(first.split_to(missing));
                    self.len -= missing;
                }
                None => head.push_file(self.take_file(missing)),
            }
        }
        head
    }

    /// Takes at most `most` bytes of the part of a file that comes first.
    fn take_file(&mut self, most: usize) -> FilePart {
        let files = self.files.as_deref_mut().expect("there are more bytes than pieces");
        let part = &mut files.front_mut().expect("a box of parts has some").0;
        let taken = FilePart { len: part.len.min(most), ..part.clone() };
        part.at += taken.len as u64;
        part.len -= taken.len;
        self.len -= taken.len;
        if part.len == 0 {
            self.list = files.pop_front().expect("there is a first").1;
            if files.is_empty() {
                self.files = None;
            }
        }
        taken
    }

    /// Drops the first `n` bytes.
    ///
    /// # Panics
    /// If there are fewer bytes.
    pub fn advance(&mut self, mut n: usize) {
        while n > 0
            && let Some(first) = self.list.front_mut()
        {
            if n < first.len() {
                first.advance(n);
                self.len -= n;
                return;
            }
            n -= first.len();
            self.pop();
        }
        if n > 0 {
            drop(self.split_to(n));
        }
    }

    /// The bytes `from..to`, shared.
    #[must_use]
    pub fn slice(&self, from: usize, to: usize) -> Self {
        assert!(from <= to && to <= self.len, "slice {from}..{to} of {} bytes", self.len);
        self.assert_in_memory();
        let mut out = Self::new();
        let mut at = 0;
        for chunk in self.list.iter() {
            let start = from.max(at);
            let end = to.min(at + chunk.len());
            if start < end {
                out.push(chunk.slice(start - at..end - at));
            }
            at += chunk.len();
            if at >= to {
                break;
            }
        }
        out
    }

    /// Copies the first bytes into `out` and returns their number. It is less than the length of `out` if there are no
    /// more bytes, or if they are in a file.
    #[inline]
    pub fn copy_to(&self, out: &mut [u8]) -> usize {
        let mut filled = 0;
        for chunk in self.list.iter() {
            if filled == 0
                && let Some(rest) = chunk.get(..out.len())
            {
                // Usually the first piece is enough, and the caller's length is a constant.
                out.copy_from_slice(rest);
                return out.len();
            }
            let n = chunk.len().min(out.len() - filled);
            out[filled..filled + n].copy_from_slice(&chunk[..n]);
            filled += n;
            if filled == out.len() {
                break;
            }
        }
        filled
    }

    /// The pieces as they are.
    pub fn into_list(self) -> VecDeque<Chunk> {
        self.assert_in_memory();
        self.list.into_list()
    }

    /// All bytes in one piece. This copies them unless they are in one piece already.
    pub fn into_contiguous(mut self) -> Bytes {
        self.assert_in_memory();
        match self.list.front_mut() {
            Some(first) if first.len() < self.len => Bytes::from(self.to_vec()),
            _ => self.list.pop_front().unwrap_or_default(),
        }
    }

    /// A copy of all bytes.
    pub fn to_vec(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(self.len);
        for chunk in self.list.iter() {
            out.extend_from_slice(chunk);
        }
        out
    }
}

impl IntoIterator for Chunks {
    type Item = Chunk;
    type IntoIter = IntoPieces;

    fn into_iter(self) -> IntoPieces {
        self.assert_in_memory();
        self.list.into_iter()
    }
}

impl PartialEq for Chunks {
    fn eq(&self, other: &Self) -> bool {
        self.len == other.len && (self.iter().eq(other.iter()) || self.iter().flatten().eq(other.iter().flatten()))
    }
}

impl Eq for Chunks {}

impl From<Bytes> for Chunks {
    fn from(bytes: Bytes) -> Self {
        let mut out = Self::new();
        out.push(bytes);
        out
    }
}

impl From<Vec<u8>> for Chunks {
    fn from(bytes: Vec<u8>) -> Self {
        Bytes::from(bytes).into()
    }
}

impl FromIterator<Bytes> for Chunks {
    fn from_iter<I: IntoIterator<Item = Bytes>>(pieces: I) -> Self {
        let mut out = Self::new();
        for piece in pieces {
            out.push(piece);
        }
        out
    }
}

impl std::fmt::Debug for Chunks {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Chunks({} bytes in {} pieces)", self.len, self.list.iter().count())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn chunks(parts: &[&'static str]) -> Chunks {
        parts.iter().map(|part| Bytes::from_static(part.as_bytes())).collect()
    }

    #[test]
    fn split_and_slice_cut_across_pieces() {
        let mut all = chunks(&["abc", "", "defg", "h"]);
        assert_eq!(all.len(), 8);
        assert_eq!(all.slice(2, 5).to_vec(), b"cde");
        assert_eq!(all.split_to(4).to_vec(), b"abcd");
        assert_eq!(all.to_vec(), b"efgh");
        assert_eq!(all.len(), 4);
    }

    #[test]
    fn file_parts_keep_their_order_among_pieces() {
        let part = |at, len| FilePart { file: Arc::new(()), at, len };
        let mut all = chunks(&["a"]);
        all.push_file(part(1, 10));
        all.push(Bytes::from_static(b"b"));
        let mut more = chunks(&["c"]);
        more.push_file(part(2, 20));
        more.push(Bytes::from_static(b"d"));
        all.append(more);
        all.append(chunks(&["e"]));
        assert_eq!(all.len(), 35);
        let places = |chunks: Chunks| {
            let (first, runs) = chunks.into_runs();
            let runs: Vec<_> = runs.iter().map(|(part, pieces)| (part.at, part.len, pieces.len())).collect();
            (first.count(), runs)
        };
        assert_eq!(places(all.clone()), (1, vec![(1, 10, 2), (2, 20, 2)]));
        assert_eq!(places(all.split_to(5)), (1, vec![(1, 4, 0)]));
        assert_eq!(places(all.clone()), (0, vec![(5, 6, 2), (2, 20, 2)]));
        assert_eq!(places(all.split_to(8)), (0, vec![(5, 6, 2)]));
        assert_eq!(places(all.split_to(20)), (0, vec![(2, 20, 0)]));
        assert_eq!((all.to_vec(), all.has_files()), (b"de".to_vec(), false));
    }

    /// An operation on a rope and on a plain list of its bytes.
    #[derive(Clone, Debug)]
    enum Step {
        Push(Vec<u8>),
        Append(Vec<Vec<u8>>),
        Pop,
        SplitTo(usize),
        Advance(usize),
        Slice(usize, usize),
    }

    fn steps() -> impl Strategy<Value = Vec<Step>> {
        let piece = || prop::collection::vec(any::<u8>(), 0..6);
        let step = prop_oneof![
            piece().prop_map(Step::Push),
            prop::collection::vec(piece(), 0..4).prop_map(Step::Append),
            Just(Step::Pop),
            any::<usize>().prop_map(Step::SplitTo),
            any::<usize>().prop_map(Step::Advance),
            any::<(usize, usize)>().prop_map(|(a, b)| Step::Slice(a, b)),
        ];
        prop::collection::vec(step, 0..30)
    }

    proptest! {
        #[test]
        fn a_rope_equals_a_plain_list_of_bytes(steps in steps()) {
            let mut rope = Chunks::new();
            let mut plain = Vec::new();
            for step in steps {
                let within = |at: usize| at % (plain.len() + 1);
                match step {
                    Step::Push(piece) => {
                        plain.extend(&piece);
                        rope.push(piece.into());
                    }
                    Step::Append(pieces) => {
                        plain.extend(pieces.iter().flatten());
                        rope.append(pieces.into_iter().map(Bytes::from).collect());
                    }
                    Step::Pop => {
                        let piece = rope.pop().unwrap_or_default();
                        prop_assert_eq!(piece.is_empty(), plain.is_empty());
                        prop_assert!(plain.drain(..piece.len()).eq(piece));
                    }
                    Step::SplitTo(at) => {
                        let at = within(at);
                        prop_assert!(plain.drain(..at).eq(rope.split_to(at).to_vec()));
                    }
                    Step::Advance(n) => {
                        let n = within(n);
                        rope.advance(n);
                        plain.drain(..n);
                    }
                    Step::Slice(a, b) => {
                        let a = within(a);
                        let b = within(b);
                        let part = rope.slice(a.min(b), a.max(b));
                        prop_assert_eq!(part.to_vec(), &plain[a.min(b)..a.max(b)]);
                    }
                }
                let mut head = [0; 7];
                let filled = rope.copy_to(&mut head);
                prop_assert_eq!(&head[..filled], &plain[..plain.len().min(7)]);
                prop_assert_eq!((rope.len(), rope.to_vec()), (plain.len(), plain.clone()));
                prop_assert!(rope.iter().all(|piece| !piece.is_empty()));
                prop_assert!(rope == Chunks::from(plain.clone()));
                prop_assert!(rope.clone().into_iter().eq(rope.clone().into_list()));
            }
        }
    }
}
