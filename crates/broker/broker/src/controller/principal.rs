//! Encodes and decodes the client's principal in an Envelope request.

use protocol::messages::default_principal_data::DefaultPrincipalData;
use protocol::{Str, versioned};

/// Decodes a principal in the format of Kafka's `KafkaPrincipalSerde`: a version, followed by the data.
pub(crate) fn read_principal(bytes: Option<&bytes::Bytes>) -> Option<DefaultPrincipalData> {
    versioned::read(bytes?).ok()
}

/// Encodes a principal of the form `Type:Name`.
pub(crate) fn write_principal(principal: &str) -> bytes::Bytes {
    let (kind, name) = principal.split_once(':').unwrap_or(("User", principal));
    let data = DefaultPrincipalData { r#type: Str::from(kind), name: Str::from(name), ..Default::default() };
    versioned::write(&data, 0).expect("version 0 has all of these fields")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_encoded_principal_is_decoded_and_a_truncated_or_missing_one_is_rejected() {
        let bytes = write_principal("User:ANONYMOUS");
        let data = read_principal(Some(&bytes)).expect("readable");
        assert_eq!((&*data.r#type, &*data.name), ("User", "ANONYMOUS"));
        assert_eq!(bytes[..2], [0, 0], "the version comes first");
        assert!(read_principal(Some(&bytes.slice(..4))).is_none());
        assert!(read_principal(None).is_none());
    }
}
