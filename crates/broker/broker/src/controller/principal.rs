//! The principal of a client, as an Envelope contains it.

use protocol::messages::default_principal_data::DefaultPrincipalData;
use protocol::{Str, versioned};

/// Reads a principal: a version, then the data (Kafka's `KafkaPrincipalSerde`).
pub fn read_principal(bytes: Option<&bytes::Bytes>) -> Option<DefaultPrincipalData> {
    versioned::read(bytes?).ok()
}

/// Writes a principal. `principal` has the form `Type:Name`.
pub fn write_principal(principal: &str) -> bytes::Bytes {
    let (kind, name) = principal.split_once(':').unwrap_or(("User", principal));
    let data = DefaultPrincipalData { r#type: Str::from(kind), name: Str::from(name), ..Default::default() };
    versioned::write(&data, 0).expect("version 0 has all of these fields")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_written_principal_can_be_read() {
        let bytes = write_principal("User:ANONYMOUS");
        let data = read_principal(Some(&bytes)).expect("readable");
        assert_eq!((&*data.r#type, &*data.name), ("User", "ANONYMOUS"));
        assert_eq!(bytes[..2], [0, 0], "the version stands in front");
        assert!(read_principal(Some(&bytes.slice(..4))).is_none());
        assert!(read_principal(None).is_none());
    }
}
