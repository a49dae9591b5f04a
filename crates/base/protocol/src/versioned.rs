//! Messages with their version in front of them: the values of Kafka's own records, and what the members of a classic
//! group tell each other.

use bytes::Bytes;

use crate::codec::{DecodeError, Decoder, EncodeError, Encoder};
use crate::message::Message;

/// Reads a message in the version that its bytes name.
pub fn read<M: Message>(bytes: &Bytes) -> Result<M, DecodeError> {
    let mut input = Decoder::from(bytes.clone());
    input.begin(M::NAME, 0);
    let version = input.i16()?;
    M::decode(&mut input, version)
}

/// Like [`read`], but reads a newer version than the known ones as the newest of them. For messages whose versions only
/// add fields at the end.
pub fn read_known<M: Message>(bytes: &Bytes) -> Result<M, DecodeError> {
    let mut input = Decoder::from(bytes.clone());
    input.begin(M::NAME, 0);
    let version = input.i16()?;
    M::decode(&mut input, version.min(*M::VERSIONS.end()))
}

/// Writes a message behind its version.
pub fn write<M: Message>(message: &M, version: i16) -> Result<Bytes, EncodeError> {
    let mut out = Encoder::new();
    out.i16(version);
    message.encode(&mut out, version)?;
    Ok(out.finish().into_contiguous())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::messages::ConsumerProtocolSubscription;

    #[test]
    fn a_newer_version_is_read_only_where_that_is_wanted() {
        let message = ConsumerProtocolSubscription { topics: vec!["t".into()], ..Default::default() };
        let newest = *ConsumerProtocolSubscription::VERSIONS.end();
        let bytes = write(&message, newest).expect("it fits");
        assert_eq!(read(&bytes), Ok(message.clone()));
        let mut newer = bytes.to_vec();
        newer[..2].copy_from_slice(&(newest + 1).to_be_bytes());
        let newer = Bytes::from(newer);
        assert_eq!(read_known(&newer), Ok(message));
        assert!(read::<ConsumerProtocolSubscription>(&newer).is_err());
        assert!(read_known::<ConsumerProtocolSubscription>(&Bytes::from_static(&[0])).is_err());
    }
}
