//! The parts of a record by which an output can be tied to its input.

use std::hash::{Hash, Hasher};

use collections::SortedMap;
use history::SEND_HEADER;
use protocol::batch::Record;
use scenario::{Avro, AvroDecodeError, External, Identity};
use serde_json::Value;
use serde_json::value::RawValue;
use siphasher::sip::SipHasher13;

/// So many fields and numbers of a value are tried.
const FIELDS_MAX: usize = 32;
const NUMBERS_MAX: usize = 8;

pub(crate) fn digest(value: &(impl Hash + ?Sized)) -> u64 {
    let mut hasher = SipHasher13::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// Why a record's value has no fields.
#[derive(Clone, Copy, Debug, thiserror::Error)]
pub(crate) enum DecodeError {
    #[error("not JSON: the error is at line {line}, column {column}")]
    Json { line: usize, column: usize },
    #[error("not Avro with the given schema: {0}")]
    Avro(#[from] AvroDecodeError),
}

/// The digest of one part of a record, or `None` if the record lacks the part. Only a field needs the value decoded.
pub(crate) fn digest_part(record: &Record, avro: Option<&Avro>, by: &Identity) -> Result<Option<u64>, DecodeError> {
    // An empty value, like a tombstone, certainly has no fields.
    let (Identity::Json(pointer), Some(value @ [_, ..])) = (by, record.value.as_deref()) else {
        return Ok(Parts { record, json: None }.digest(by));
    };
    let field = match avro {
        Some(avro) => avro.select(value, pointer)?,
        None => select_json(value, pointer).map_err(|it| DecodeError::Json { line: it.line(), column: it.column() })?,
    };
    Ok(field.as_ref().and_then(digest_field))
}

/// Converts only the part that a JSON pointer names. The other parts may be valid JSON that a `Value` cannot hold, such
/// as half of a surrogate pair, `1e999` or very deep nesting.
fn select_json(text: &[u8], pointer: &str) -> serde_json::Result<Option<Value>> {
    let mut part: &RawValue = serde_json::from_slice(text)?;
    for token in pointer.split('/').skip(1) {
        let child = match part.get().as_bytes() {
            [b'{', ..] => {
                let fields: SortedMap<String, &RawValue> = serde_json::from_str(part.get())?;
                fields.get(&token.replace("~1", "/").replace("~0", "~")).copied()
            }
            [b'[', ..] => {
                let items: Vec<&RawValue> = serde_json::from_str(part.get())?;
                token.parse().ok().and_then(|index: usize| items.get(index).copied())
            }
            _ => None,
        };
        let Some(child) = child else { return Ok(None) };
        part = child;
    }
    serde_json::from_str(part.get()).map(Some)
}

/// A record, with its value as JSON if it is that or Avro.
pub(crate) struct Parts<'a> {
    record: &'a Record,
    json: Option<Value>,
}

impl<'a> Parts<'a> {
    pub fn of(record: &'a Record, avro: Option<&Avro>) -> Self {
        let value = record.value.as_deref().unwrap_or_default();
        Self { record, json: avro.map_or_else(|| serde_json::from_slice(value).ok(), |avro| avro.decode(value)) }
    }

    /// Equal texts have equal digests in whichever part they stand.
    pub fn digest(&self, by: &Identity) -> Option<u64> {
        let Record { key, value, headers, .. } = self.record;
        match by {
            Identity::Key => key.as_deref().filter(|key| !key.is_empty()).map(digest),
            Identity::Header(name) => {
                headers.iter().rfind(|it| it.key == name.as_bytes())?.value.as_deref().map(digest)
            }
            _ => digest_in(value.as_deref()?, self.json.as_ref(), by),
        }
    }

    /// The parts that it may have. The header that a load adds is none, since it can be left out.
    pub fn names(&self) -> Vec<Identity> {
        let mut names = Vec::new();
        if let Some(json @ Value::Object(_)) = &self.json {
            add_fields(json, "", &mut names);
        }
        names.extend([Identity::Key, Identity::Value]);
        for header in self.record.headers.iter().take(FIELDS_MAX).filter(|header| header.key != SEND_HEADER) {
            names.push(Identity::Header(String::from_utf8_lossy(&header.key).into_owned()));
        }
        names.extend((1..=NUMBERS_MAX).map(Identity::Number));
        names
    }
}

/// The digest by which a row or a request body identifies its record. `None` if it lacks the part that `as` selects.
pub fn identify_item(external: &External, text: &str) -> Option<u64> {
    let text = text.trim();
    let json: Option<Value> = serde_json::from_str(text).ok();
    let part = |by: &Identity| digest_in(text.as_bytes(), json.as_ref(), by);
    match (&external.item_by, &external.by) {
        (Some(by), _) => part(by),
        (None, by @ (Identity::Json(_) | Identity::Value)) if part(by).is_some() => part(by),
        (None, _) => part(&Identity::Json("/id".to_owned())).or_else(|| part(&Identity::Value)),
    }
}

/// The digest of a part of a record's value, a row or a request body. `json` is the parsed `text`.
fn digest_in(text: &[u8], json: Option<&Value>, by: &Identity) -> Option<u64> {
    match by {
        Identity::Value => Some(digest(text)),
        Identity::Number(place) => {
            let runs = text.split(|byte| !byte.is_ascii_digit());
            runs.filter(|run| !run.is_empty()).nth(place - 1).map(digest)
        }
        Identity::Json(pointer) => digest_field(json?.pointer(pointer)?),
        _ => None,
    }
}

/// A program may turn the number 7 into "7" or 7.0.
fn digest_field(field: &Value) -> Option<u64> {
    match field {
        Value::Null => None,
        Value::String(text) => Some(digest(text.as_bytes())),
        Value::Number(number) => Some(digest(number.to_string().trim_end_matches(".0").as_bytes())),
        other => Some(digest(other.to_string().as_bytes())),
    }
}

fn add_fields(value: &Value, pointer: &str, names: &mut Vec<Identity>) {
    match value {
        _ if names.len() >= FIELDS_MAX => {}
        Value::Object(fields) => {
            for (name, field) in fields {
                add_fields(field, &format!("{pointer}/{}", name.replace('~', "~0").replace('/', "~1")), names);
            }
        }
        // The items of a list may be those of several inputs.
        Value::Array(_) | Value::Null | Value::Bool(_) => {}
        Value::Number(_) | Value::String(_) => names.push(Identity::Json(pointer.to_owned())),
    }
}
