//! Values that are not random bytes, and headers.
//!
//! Each value begins with the number of its send, as in [`value`]. The recorder keeps a checksum of the whole.
//! Where programs read the records, the number of a text travels in a header.

use bytes::Bytes;
use protocol::batch::RecordHeader;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use scenario::{Avro, BadRecord, BadValue, Shape, Template, TemplateFields, Values};

use crate::value;

/// The size of the number of a send.
pub const ID: usize = size_of::<u64>();

const DRAWS_MAX: usize = 16;

/// Repeated, it costs every codec almost nothing. With zeros a simple codec would refer to the short runs in numbers.
const FILLER: &[u8] = b"wavetank";

/// Makes the values and headers of one client.
#[derive(Clone)]
pub struct Contents {
    content: Values,
    avro: Option<Avro>,
    headers: Vec<(Bytes, Template)>,
    /// For [`Values::Compressible`]: the share of a value that is random. The rest is [`FILLER`].
    pub random_share: f64,
    /// For [`Values::Lines`]: the line of the first record.
    first_line: usize,
}

/// A value whose send has no number yet.
pub enum Draft {
    Random(usize),
    /// Its size, and how many bytes come before the filler.
    Sparse(usize, usize),
    /// With room for the number.
    Text(Vec<u8>),
}

impl Contents {
    /// The clients of a load begin at equal distances in its lines.
    pub fn new(shape: &Shape, client: u16, clients: u32) -> Self {
        let lines = if let Values::Lines(lines) = &shape.content { lines.len() } else { 0 };
        Self {
            content: shape.content.clone(),
            avro: shape.avro.clone(),
            headers: shape.headers.iter().map(|(name, it)| (Bytes::from(name.clone()), it.clone())).collect(),
            random_share: 1.0,
            first_line: lines * usize::from(client) / clients as usize,
        }
    }

    /// `size` counts unless the value is a text.
    pub fn draft(&self, size: usize, fields: TemplateFields, rng: &mut ChaCha8Rng) -> Draft {
        let draft = self.try_draft(size, fields, rng);
        draft.unwrap_or_else(|| panic!("record {} of a load does not fit its schema of Avro", fields.seq))
    }

    /// `None` if the value does not fit the load's Avro schema.
    pub(crate) fn try_draft(&self, size: usize, fields: TemplateFields, rng: &mut ChaCha8Rng) -> Option<Draft> {
        let Some(avro) = &self.avro else { return Some(self.plain_draft(size, fields, rng)) };
        // The reader of the scenario has tried many values, so a draw that does not fit is rare.
        for _ in 0..DRAWS_MAX {
            if let Draft::Text(text) = self.plain_draft(size, fields, rng)
                && let Ok(encoded) = avro.encode(&text[ID..], vec![0; ID])
            {
                return Some(Draft::Text(encoded));
            }
        }
        None
    }

    /// `None` if this record has no such bad value. The lines of a file may differ in their fields.
    pub(crate) fn bad_value(
        &self,
        (kind, index): (BadRecord, usize),
        fields: TemplateFields,
        rng: &mut ChaCha8Rng,
    ) -> Option<BadValue> {
        let draft = self.plain_draft(value::SIZE_MIN, fields, rng);
        let text = if let Draft::Text(text) = &draft { &text[ID..] } else { &[] };
        kind.derive(text, self.avro.as_ref()).into_iter().take(index + 1).next_back()
    }

    fn plain_draft(&self, size: usize, fields: TemplateFields, rng: &mut ChaCha8Rng) -> Draft {
        match &self.content {
            // Rounded at random, so that the mean is right.
            Values::Compressible(_) => {
                Draft::Sparse(size, ID + ((size - ID) as f64 * self.random_share + rng.random::<f64>()) as usize)
            }
            Values::Template(template) => {
                let mut text = Vec::with_capacity(ID + template.size());
                text.resize(ID, 0);
                template.write(&mut text, fields, rng);
                Draft::Text(text)
            }
            Values::Lines(lines) => {
                let line = &lines[(self.first_line + fields.seq as usize) % lines.len()];
                Draft::Text([&[0; ID], line.as_bytes()].concat())
            }
            Values::Random => Draft::Random(size),
        }
    }

    pub fn headers(&self, fields: TemplateFields, rng: &mut ChaCha8Rng) -> impl Iterator<Item = RecordHeader> {
        self.headers.iter().map(move |(key, template)| {
            let mut text = Vec::with_capacity(template.size());
            template.write(&mut text, fields, rng);
            RecordHeader { key: key.clone(), value: Some(text.into()) }
        })
    }
}

impl Draft {
    pub const fn size(&self) -> usize {
        match self {
            Self::Random(size) | Self::Sparse(size, _) => *size,
            Self::Text(text) => text.len(),
        }
    }

    /// The value of a send, and its checksum unless it follows from the number.
    pub fn finish(self, id: u64) -> (Bytes, Option<u32>) {
        let bytes = match self {
            Self::Random(size) => return (value::make(id, size), None),
            Self::Sparse(size, random) => {
                let mut bytes = Vec::from(value::make(id, size));
                for (byte, filler) in bytes.iter_mut().skip(random).zip(FILLER.iter().cycle()) {
                    *byte = *filler;
                }
                bytes
            }
            Self::Text(mut text) => {
                text[..ID].copy_from_slice(&id.to_be_bytes());
                text
            }
        };
        let checksum = crc32c::crc32c(&bytes);
        (bytes.into(), Some(checksum))
    }
}
