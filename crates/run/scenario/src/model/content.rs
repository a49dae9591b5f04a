//! What the values and headers of a load's records contain.

use std::io::Write;
use std::sync::Arc;

use rand::RngExt;
use rand_chacha::ChaCha8Rng;

#[derive(Debug, Clone, PartialEq, Eq, Default)]
#[non_exhaustive]
pub enum Values {
    /// Bytes that do not compress.
    #[default]
    Random,
    /// `compressible`: by how many hundredths a full batch is larger without compression; 400 for a quarter.
    Compressible(u64),
    Template(Template),
    /// `lines`. Invariant: not empty.
    Lines(Arc<[String]>),
}

impl Values {
    /// The size of a usual value, if the content decides it.
    pub(crate) fn size(&self) -> Option<u64> {
        let size = match self {
            Self::Random | Self::Compressible(_) => return None,
            Self::Template(template) => template.size(),
            Self::Lines(lines) => lines.iter().map(String::len).sum::<usize>() / lines.len(),
        };
        Some(size as u64)
    }
}

/// A text with fields that each record fills anew.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Template {
    /// As it was written.
    pub(crate) text: String,
    pub(crate) pieces: Vec<Piece>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Piece {
    Text(String),
    Id,
    Seq,
    Key,
    Time,
    Uuid,
    Int(i64, i64),
    Pick(Vec<String>),
    Letters(usize),
}

impl Template {
    /// Appends the text for a record: its number in its load and at its client, the number of its key, its timestamp.
    pub fn write(&self, out: &mut Vec<u8>, (id, seq, key, time_ms): (u64, u64, u64, i64), rng: &mut ChaCha8Rng) {
        for piece in &self.pieces {
            let written = match piece {
                Piece::Text(text) => out.write_all(text.as_bytes()),
                Piece::Id => write!(out, "{id}"),
                Piece::Seq => write!(out, "{seq}"),
                Piece::Key => write!(out, "{key}"),
                Piece::Time => write!(out, "{time_ms}"),
                Piece::Uuid => {
                    let (a, b, c, d, e): (u32, u16, u16, u16, u64) = rng.random();
                    write!(out, "{a:08x}-{b:04x}-4{:03x}-{:04x}-{:012x}", c >> 4, 0x8000 | d >> 2, e >> 16)
                }
                Piece::Int(least, most) => write!(out, "{}", rng.random_range(*least..=*most)),
                Piece::Pick(words) => out.write_all(words[rng.random_range(0..words.len())].as_bytes()),
                Piece::Letters(count) => (0..*count).try_for_each(|_| out.write_all(&[rng.random_range(b'a'..=b'z')])),
            };
            written.expect("a vector takes everything");
        }
    }

    /// About how many bytes it writes at most.
    pub fn size(&self) -> usize {
        let of_piece = |piece: &Piece| match piece {
            Piece::Text(text) => text.len(),
            Piece::Id | Piece::Seq | Piece::Key => 6,
            Piece::Time => 13,
            Piece::Uuid => 36,
            Piece::Int(least, most) => least.to_string().len().max(most.to_string().len()),
            Piece::Pick(words) => words.iter().map(String::len).max().unwrap_or(0),
            Piece::Letters(count) => *count,
        };
        self.pieces.iter().map(of_piece).sum()
    }
}
