//! Values in Avro, with the framing of a schema registry: a zero, the schema's id in four bytes, and the datum.

use std::sync::Arc;

use serde::Deserialize;
use serde_avro_fast::Schema;
use serde_avro_fast::de::read::SliceRead;
use serde_avro_fast::de::{DeserializerConfig, DeserializerState};
use serde_avro_fast::schema::SchemaError;
use serde_avro_fast::ser::{SerError, SerializerConfig, SerializerState};
use serde_json::Value;

use crate::toml_text::quoted;

/// `avro` of a load, or of `copies`.
#[derive(Clone, Debug)]
pub struct Avro {
    text: String,
    schema: Arc<Schema>,
    id: u32,
}

/// Why a value cannot be sent as Avro.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum AvroError {
    #[error("it is no JSON: {0}")]
    NoJson(#[from] serde_json::Error),
    #[error("{0}; a value needs all fields, and a point in each float or double")]
    Mismatch(#[from] serde_path_to_error::Error<SerError>),
}

impl Avro {
    pub(crate) fn new(text: &str, id: u32) -> Result<Self, SchemaError> {
        Ok(Self { text: text.to_owned(), schema: Arc::new(text.parse()?), id })
    }

    /// Appends the framed datum of a JSON text.
    pub fn encode(&self, json: &[u8], mut out: Vec<u8>) -> Result<Vec<u8>, AvroError> {
        let value: Value = serde_json::from_slice(json)?;
        out.push(0);
        out.extend(self.id.to_be_bytes());
        let mut config = SerializerConfig::new(&self.schema);
        let mut state = SerializerState::from_writer(out, &mut config);
        serde_path_to_error::serialize(&value, state.serializer())?;
        Ok(state.into_writer())
    }

    /// Reads a framed datum, whichever id it has. `None` if it is none of this schema, or has a field of bytes.
    pub fn decode(&self, framed: &[u8]) -> Option<Value> {
        let [0, _, _, _, _, datum @ ..] = framed else { return None };
        let mut config = DeserializerConfig::new(&self.schema);
        config.max_seq_size = datum.len();
        Value::deserialize(DeserializerState::with_config(SliceRead::new(datum), config).deserializer()).ok()
    }

    /// In the form of a scenario.
    pub(crate) fn table(&self) -> String {
        format!("{{ schema = {}, id = {} }}", quoted(&self.text), self.id)
    }
}

impl PartialEq for Avro {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text && self.id == other.id
    }
}

impl Eq for Avro {}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn order() -> Avro {
        let fields = r#"[{"name": "id", "type": "long"}, {"name": "note", "type": ["null", "string"]},
            {"name": "marks", "type": {"type": "array", "items": "null"}}]"#;
        Avro::new(&format!(r#"{{"type": "record", "name": "Order", "fields": {fields}}}"#), 258).unwrap()
    }

    #[test]
    fn a_value_has_the_framing_and_the_order_of_its_schema() {
        let bytes = order().encode(br#"{"note": "ab", "marks": [], "id": 64}"#, Vec::new()).unwrap();
        assert_eq!(bytes, [0, 0, 0, 1, 2, 0x80, 1, 2, 4, b'a', b'b', 0]);
        assert_eq!(order().decode(&bytes).unwrap()["id"], 64);
        assert!(order().encode(br#"{"note": "ab", "marks": []}"#, Vec::new()).is_err());
        let error = order().encode(br#"{"id": 1, "note": null, "marks": [null, 7]}"#, Vec::new()).unwrap_err();
        assert!(error.to_string().starts_with("marks[1]: "), "{error}");
    }

    proptest! {
        #[test]
        fn no_bytes_give_a_list_that_is_longer_than_they_are(rest: Vec<u8>) {
            let bytes = [&[0, 0, 0, 0, 1, 2, 0], &rest[..]].concat();
            prop_assert!(order().decode(&bytes).is_none_or(|it| it["marks"].as_array().unwrap().len() <= bytes.len()));
        }
    }
}
