//! Unknown tagged fields, which are passed on unchanged.

use bytes::Bytes;

/// A tagged field that the schemas do not know.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RawTaggedField {
    /// The field's number, which rises within a struct.
    pub tag: u32,
    /// The field's bytes, without the size before them.
    pub data: Bytes,
}
