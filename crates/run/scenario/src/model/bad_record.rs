//! Derives bad records from a load's own values, so that each is one step away from what the program expects.

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::Value;

use crate::model::avro::Avro;
use crate::model::content::{TemplateFields, Values};
use crate::model::shape::Shape;

/// At most this many bad values of one kind are derived.
const VALUES_MAX: usize = 32;

/// What is appended to a text, with its description. A line break would split the rows that a command lists.
const ODD_TEXTS: [(&str, &str); 2] = [("\0", "a NUL character"), (" '\"\\%é😀", "quotes and an emoji")];

/// More than a column or an index entry of a database usually takes.
const LONG_TEXT: usize = 5_000;
/// It fits into 64 bits, but not into 32.
const LARGE_NUMBER: u64 = 1 << 52;
/// A broker accepts this by default, but a dead letter with the same value is too large for most clients.
const HUGE_VALUE: usize = 1_040_000;

/// A kind of bad record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum BadRecord {
    InvalidBytes,
    MissingField,
    Tombstone,
    OddText,
    LargeField,
    HugeValue,
}

#[derive(Debug)]
pub struct BadValue {
    /// `None` for a tombstone.
    pub bytes: Option<Vec<u8>>,
    /// Continues the sentence "The record …".
    pub flaw: String,
}

impl BadRecord {
    /// The header that marks a bad record. Its value is the flaw.
    pub const HEADER: &[u8] = b"wavetank-bad-record";

    /// How many bad values of this kind a load can send.
    pub fn count(self, shape: &Shape) -> usize {
        let mut text = Vec::new();
        match &shape.content {
            Values::Template(template) => {
                let fields = TemplateFields { id: 1, seq: 1, key: 1, time_ms: 1 };
                template.write(&mut text, fields, &mut ChaCha8Rng::seed_from_u64(0));
            }
            Values::Lines(lines) => text.extend(lines[0].bytes()),
            Values::Random | Values::Compressible(_) => {}
        }
        self.derive(&text, shape.avro.as_ref()).len()
    }

    /// The bad forms of a value. `text` is the value before its Avro encoding, and empty if the value is random bytes.
    pub fn derive(self, text: &[u8], avro: Option<&Avro>) -> Vec<BadValue> {
        let encode = |text: &[u8]| avro.map_or_else(|| Some(text.to_vec()), |avro| avro.encode(text, Vec::new()).ok());
        let candidates = match self {
            Self::Tombstone => return vec![BadValue { bytes: None, flaw: "has a null value".to_owned() }],
            _ if text.is_empty() => Vec::new(),
            Self::InvalidBytes => return encode(text).map_or_default(|valid| corrupt(&valid)),
            Self::HugeValue => {
                return vec![BadValue { bytes: Some(vec![b'x'; HUGE_VALUE]), flaw: "is 1 MB of letters".to_owned() }];
            }
            Self::LargeField => enlarge_fields(text),
            Self::MissingField => remove_fields(text),
            Self::OddText => append_odd_texts(text),
        };

        // Avro cannot encode a record without a required field, or an odd symbol of an enum.
        let encoded = candidates.into_iter().filter_map(|(text, flaw)| Some((encode(&text)?, flaw)));
        encoded.map(|(bytes, flaw)| BadValue { bytes: Some(bytes), flaw }).take(VALUES_MAX).collect()
    }
}

fn corrupt(valid: &[u8]) -> Vec<BadValue> {
    let bad = |bytes, flaw: &str| BadValue { bytes: Some(bytes), flaw: flaw.to_owned() };
    vec![
        bad(valid[..valid.len() - 1].to_vec(), "lacks its last byte"),
        bad([b"\xff\xfe", valid].concat(), "begins with two bytes that are not UTF-8"),
        bad(Vec::new(), "has an empty value"),
    ]
}

fn remove_fields(text: &[u8]) -> Vec<(Vec<u8>, String)> {
    let Ok(json) = serde_json::from_slice::<Value>(text) else { return Vec::new() };
    let mut candidates = Vec::new();
    for pointer in list_pointers(&json) {
        let mut changed = json.clone();
        if let Some((parent, name)) = pointer.rsplit_once('/')
            && let Some(Value::Object(fields)) = changed.pointer_mut(parent)
            && fields.shift_remove(&name.replace("~1", "/").replace("~0", "~")).is_some_and(|field| !field.is_null())
        {
            candidates.push((changed.to_string().into_bytes(), format!("lacks the field {pointer}")));
        }
    }
    candidates
}

/// Changes one field at a time, because a program may reject the record for an id or a date before it uses a name.
fn append_odd_texts(text: &[u8]) -> Vec<(Vec<u8>, String)> {
    let Ok(json) = serde_json::from_slice::<Value>(text) else {
        return ODD_TEXTS.map(|(odd, what)| ([text, odd.as_bytes()].concat(), format!("ends with {what}"))).into();
    };
    let mut candidates = Vec::new();
    for pointer in list_pointers(&json) {
        for (odd, what) in ODD_TEXTS {
            let mut changed = json.clone();
            if let Some(Value::String(field)) = changed.pointer_mut(&pointer) {
                field.push_str(odd);
                candidates.push((changed.to_string().into_bytes(), format!("has {what} in the field {pointer}")));
            }
        }
    }
    candidates
}

fn enlarge_fields(text: &[u8]) -> Vec<(Vec<u8>, String)> {
    let Ok(json) = serde_json::from_slice::<Value>(text) else { return Vec::new() };
    let mut rng = ChaCha8Rng::seed_from_u64(0);
    let mut candidates = Vec::new();
    for pointer in list_pointers(&json) {
        let mut changed = json.clone();
        match changed.pointer_mut(&pointer) {
            // A database compresses a repeated letter.
            Some(Value::String(field)) => field.extend((0..LONG_TEXT).map(|_| rng.random_range('a'..='z'))),
            Some(Value::Number(field)) => *field = LARGE_NUMBER.into(),
            _ => continue,
        }
        candidates.push((changed.to_string().into_bytes(), format!("has a very large value in the field {pointer}")));
    }
    candidates
}

/// The JSON pointers to the parts of a value, the outer parts first. The first item of a list stands for all.
fn list_pointers(json: &Value) -> Vec<String> {
    /// A large value is not searched to its end.
    const POINTERS_MAX: usize = 64;

    let mut parts = vec![(String::new(), json)];
    let mut next = 0;
    while let Some((pointer, part)) = parts.get(next).cloned() {
        match part {
            Value::Object(fields) => {
                let escape = |name: &str| name.replace('~', "~0").replace('/', "~1");
                parts.extend(fields.iter().map(|(name, field)| (format!("{pointer}/{}", escape(name)), field)));
            }
            Value::Array(items) => parts.extend(items.first().map(|item| (format!("{pointer}/0"), item))),
            _ => {}
        }
        parts.truncate(POINTERS_MAX);
        next += 1;
    }
    parts.into_iter().map(|(pointer, _)| pointer).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const ORDER: &[u8] = br#"{"id": 7, "buyer": {"a/b": "Ann"}}"#;

    fn texts(kind: BadRecord, text: &[u8]) -> Vec<String> {
        kind.derive(text, None).iter().map(|it| String::from_utf8_lossy(it.bytes.as_ref().unwrap()).into()).collect()
    }

    #[test]
    fn each_bad_value_of_json_has_one_flaw() {
        let missing = [r#"{"buyer":{"a/b":"Ann"}}"#, r#"{"id":7}"#, r#"{"id":7,"buyer":{}}"#];
        assert_eq!(texts(BadRecord::MissingField, ORDER), missing);
        assert_eq!(texts(BadRecord::OddText, ORDER)[0], r#"{"id":7,"buyer":{"a/b":"Ann\u0000"}}"#);
        let [number, text] = &texts(BadRecord::LargeField, ORDER)[..] else { panic!("the order has two values") };
        assert!(number.starts_with(r#"{"id":4503599627370496,"#) && text.len() > LONG_TEXT);
        for value in BadRecord::InvalidBytes.derive(ORDER, None) {
            assert!(serde_json::from_slice::<Value>(&value.bytes.unwrap()).is_err());
        }
    }

    #[test]
    fn a_kind_applies_only_to_values_that_can_have_its_flaw() {
        let kinds = [BadRecord::InvalidBytes, BadRecord::MissingField, BadRecord::Tombstone, BadRecord::OddText];
        let counts = |text: &[u8]| kinds.map(|kind| kind.derive(text, None).len());
        assert_eq!(counts(b""), [0, 0, 1, 0]);
        assert_eq!(counts(b"order 7"), [3, 0, 1, 2]);
        assert_eq!(counts(br#"{"id": 7}"#), [3, 1, 1, 0]);
    }

    #[test]
    fn only_invalid_bytes_violate_an_avro_schema() {
        let schema = r#"{"type": "error", "name": "Order", "fields": [ // As Java, we accept comments.
            {"name": "id", "type": "long"}, /* optional */ {"name": "note", "type": ["null", "string"]}]}"#;
        let avro = Avro::new(schema, 1).unwrap();
        let decoded = |kind: BadRecord| {
            let values = kind.derive(br#"{"id": 7, "note": "a"}"#, Some(&avro));
            Vec::from_iter(values.iter().map(|it| avro.decode(it.bytes.as_ref().unwrap())))
        };
        assert_eq!(decoded(BadRecord::MissingField), [Some(serde_json::json!({ "id": 7, "note": null }))]);
        assert_eq!(decoded(BadRecord::OddText)[0], Some(serde_json::json!({ "id": 7, "note": "a\0" })));
        assert_eq!(decoded(BadRecord::InvalidBytes), [None, None, None]);
    }
}
