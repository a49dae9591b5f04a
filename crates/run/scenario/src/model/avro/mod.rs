//! Values in Avro, with the framing of a schema registry: a zero, the schema's id in four bytes, and the datum.
//!
//! The codec is our own. `serde_avro_fast` has no permissive licence. `apache-avro` 0.23 adds 20 crates, and takes over
//! 30 times as long to compile as this module. Its `Value` writes maps in hash order, and converts JSON to other bytes
//! for unions, `bytes` and decimals. Its serde writer keeps the order, but from JSON it reproduces only 6 of the 29
//! datums in `vectors.jsonl`.

#[cfg(test)]
mod apache_tests;
mod decimal;
mod decode;
mod encode;
mod schema;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use serde_json::Value;

pub use self::decode::AvroDecodeError;
use self::encode::Mismatch;
use self::schema::{Schema, SchemaError};

/// `avro` of a load, or of `copies`.
#[derive(Clone, Debug)]
pub struct Avro {
    pub(crate) text: String,
    schema: Arc<Schema>,
    pub(crate) id: u32,
}

/// Why a value cannot be sent as Avro.
#[derive(Debug, thiserror::Error)]
pub enum AvroError {
    #[error("invalid JSON: {0}")]
    NoJson(#[from] serde_json::Error),
    #[error(transparent)]
    Mismatch(#[from] Mismatch),
}

impl Avro {
    pub(crate) fn new(text: &str, id: u32) -> Result<Self, SchemaError> {
        Ok(Self { text: text.to_owned(), schema: Arc::new(Schema::parse(text)?), id })
    }

    /// Appends the framed datum of a JSON text.
    pub fn encode(&self, json: &[u8], mut out: Vec<u8>) -> Result<Vec<u8>, AvroError> {
        let value: Value = serde_json::from_slice(json)?;
        out.push(0);
        out.extend(self.id.to_be_bytes());
        encode::write(&self.schema, &self.schema.root, &value, &mut out)?;
        Ok(out)
    }

    /// Reads a whole framed datum, whichever id it has. `None` if it is no datum of this schema.
    pub fn decode(&self, framed: &[u8]) -> Option<Value> {
        self.select(framed, "").ok().flatten()
    }

    /// Reads the part of a framed datum that a JSON pointer names, or returns `None` if the datum has no such part.
    /// The values of the other parts do not matter.
    pub fn select(&self, framed: &[u8], pointer: &str) -> Result<Option<Value>, AvroDecodeError> {
        let [0, _, _, _, _, datum @ ..] = framed else { return Err(AvroDecodeError::Framing) };
        decode::select(&self.schema, datum, pointer)
    }
}

impl PartialEq for Avro {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text && self.id == other.id
    }
}

impl Eq for Avro {}
