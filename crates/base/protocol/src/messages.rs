//! The generated messages, one module each. Each message is also exported here under its own name.
//!
//! Field names are those of the schema in snake case. A field that may be null in any version is an `Option`, and
//! records are `Option<Chunks>`. The defaults are those of the schema: build a message with `..Default::default()`.

use crate::api::ApiKey;
use crate::chunks::Chunks;
use crate::codec::{EncodeError, Encoder};
pub use crate::message::Message;
use crate::str::Str;

/// A request, whose response type is known.
pub trait Request: Message {
    /// The API of the request.
    const KEY: ApiKey;
    /// The type of the response.
    type Response: Message;

    /// A whole frame without its size: header and body.
    fn to_frame(&self, version: i16, correlation_id: i32, client_id: Option<Str>) -> Result<Chunks, EncodeError> {
        let mut out = Encoder::new();
        RequestHeader::new(Self::KEY, version, correlation_id, client_id).encode_for(&mut out)?;
        self.encode(&mut out, version)?;
        Ok(out.finish())
    }
}

mod support {
    pub use bytes::Bytes;

    pub use super::Request;
    pub use crate::api::ApiKey;
    pub use crate::chunks::Chunks;
    pub use crate::codec::{DecodeError, Decoder, EncodeError, Encoder, RawTaggedField};
    pub use crate::ids::Uuid;
    pub use crate::message::Message;
    pub use crate::str::Str;
}

include!(concat!(env!("OUT_DIR"), "/messages.rs"));
