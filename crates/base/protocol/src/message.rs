//! The trait of all generated messages.

use std::ops::RangeInclusive;

use bytes::Bytes;

use crate::chunks::Chunks;
use crate::codec::{DecodeError, DecodeProblem, Decoder, EncodeError, Encoder};

/// A message with versions.
pub trait Message: Sized + Default + Send + Sync + 'static {
    /// Its name in the schemas.
    const NAME: &'static str;
    /// Its versions, including an unstable last one; [`ApiKey::versions`] has only the stable ones.
    const VERSIONS: RangeInclusive<i16>;

    /// Reads the fields. [`Message::decode`] checks the version first.
    #[doc(hidden)]
    fn read_body(input: &mut Decoder, version: i16) -> Result<Self, DecodeError>;

    /// Writes the fields. [`Message::encode`] checks the version first.
    #[doc(hidden)]
    fn write_body(&self, out: &mut Encoder, version: i16) -> Result<(), EncodeError>;

    /// Reads the message. Bytes behind its last field stay in `input`; at the end of a request they must be ignored,
    /// because librdkafka sends some.
    fn decode(input: &mut Decoder, version: i16) -> Result<Self, DecodeError> {
        input.begin(Self::NAME, version);
        if !Self::VERSIONS.contains(&version) {
            return Err(input.error(DecodeProblem::Version));
        }
        Self::read_body(input, version)
    }

    /// Reads the message and returns an error unless it is all of `input`.
    fn decode_exact(input: impl Into<Decoder>, version: i16) -> Result<Self, DecodeError> {
        let mut input = input.into();
        let message = Self::decode(&mut input, version)?;
        input.finish()?;
        Ok(message)
    }

    /// Writes the message.
    fn encode(&self, out: &mut Encoder, version: i16) -> Result<(), EncodeError> {
        if !Self::VERSIONS.contains(&version) {
            return Err(EncodeError::Version { message: Self::NAME, version });
        }
        self.write_body(out, version)
    }

    /// Writes the message without a header.
    fn to_chunks(&self, version: i16) -> Result<Chunks, EncodeError> {
        let mut out = Encoder::new();
        self.encode(&mut out, version)?;
        Ok(out.finish())
    }

    /// Writes the message without a header into one piece. Large pieces of the message are copied.
    fn to_bytes(&self, version: i16) -> Result<Bytes, EncodeError> {
        self.to_chunks(version).map(Chunks::into_contiguous)
    }
}
