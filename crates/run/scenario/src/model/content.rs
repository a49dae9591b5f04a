//! What the values and headers of a load's records contain.

use std::io::Write;
use std::sync::Arc;

use rand::RngExt;
use rand_chacha::ChaCha8Rng;

#[derive(Debug, Clone, PartialEq, Eq, Default)]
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

/// A text with fields that each record fills again.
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

/// What fills the fields of a template for one record.
#[derive(Debug, Clone, Copy)]
pub struct TemplateFields {
    /// The record's number in its load.
    pub id: u64,
    /// The record's number at its client.
    pub seq: u64,
    /// The number of its key.
    pub key: u64,
    /// Its timestamp.
    pub time_ms: i64,
}

impl Template {
    /// Appends the text for a record.
    pub fn write(&self, out: &mut Vec<u8>, fields: TemplateFields, rng: &mut ChaCha8Rng) {
        let TemplateFields { id, seq, key, time_ms } = fields;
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
