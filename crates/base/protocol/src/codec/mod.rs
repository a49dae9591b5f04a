//! The basic types of the wire format. [`Decoder`] reads a rope of bytes and shares its pieces, [`Encoder`] builds one,
//! and `varint` has the variable-length integers. The generated `messages` use both; `batch` reads record batches in
//! place.

mod decode;
mod encode;
mod error;
mod tagged;
pub mod varint;

pub use decode::Decoder;
pub use encode::Encoder;
pub use error::{DecodeError, DecodeProblem, EncodeError};
pub use tagged::RawTaggedField;
