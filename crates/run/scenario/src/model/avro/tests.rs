//! Tests the Avro codec against recorded vectors, invalid values and arbitrary bytes.

use proptest::prelude::*;
use serde_json::json;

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

fn avro(schema: &Value) -> Avro {
    Avro::new(&schema.to_string(), 1).unwrap()
}

fn decoded(schema: &Value, datum: &[u8]) -> Option<Value> {
    avro(schema).decode(&[&[0; 5], datum].concat())
}

/// Recorded with `serde_avro_fast` 2.1.2, which earlier releases used. `decoded` is null if decoding fails.
fn vectors() -> impl Iterator<Item = Value> {
    include_str!("vectors.jsonl").lines().map(|line| serde_json::from_str(line).unwrap())
}

#[test]
fn bytes_and_json_match_earlier_releases() {
    for vector in vectors() {
        let avro = avro(&vector["schema"]);
        let bytes = avro.encode(vector["value"].to_string().as_bytes(), Vec::new()).unwrap();
        let hex: String = bytes[5..].iter().map(|byte| format!("{byte:02x}")).collect();

        assert_eq!(vector["datum"], hex, "{vector}");
        // Comparing text also compares the order of keys.
        assert_eq!(avro.decode(&bytes).unwrap_or_default().to_string(), vector["decoded"].to_string());
    }
}

#[test]
fn an_integer_decimal_keeps_its_sign() {
    let avro = avro(&json!({"type": "bytes", "logicalType": "decimal", "precision": 5, "scale": 2}));
    assert_eq!(avro.encode(b"2", Vec::new()).unwrap()[5..], [4, 0, 200]);
}

#[test]
fn a_mismatch_has_a_path_and_a_reason() {
    let record = json!({"type": "record", "name": "R", "fields": [{"name": "id", "type": "int"}]});
    let decimal = json!({"type": "fixed", "name": "D", "size": 1, "logicalType": "decimal", "precision": 2});
    for (items, item, expected) in [
        (&record, json!({"id": 1_u64 << 31}), "a[0].id: expected a 32-bit integer, found 2147483648"),
        (&record, json!({}), "a[0]: missing field `id`"),
        (&record, json!({"id": 1, "x": 1}), "a[0]: unknown field `x`"),
        (&decimal, json!(128), "a[0]: expected a decimal"),
        (&json!(["null", "double"]), json!(1), "a[0]: expected null or a number with a decimal point, found 1"),
        (&json!([record, {"type": "map", "values": "int"}]), json!({}), "a[0]: ambiguous union"),
        (&json!({"type": "enum", "name": "E", "symbols": ["A"]}), json!(1), "a[0]: expected one of"),
    ] {
        let avro = avro(&json!({"type": "map", "values": {"type": "array", "items": items}}));
        let error = avro.encode(json!({"a": [item]}).to_string().as_bytes(), Vec::new()).unwrap_err();
        assert!(error.to_string().starts_with(expected), "{error}");
    }
}

#[test]
fn invalid_schemas_are_rejected() {
    let error = |schema: Value| Avro::new(&schema.to_string(), 1).unwrap_err().to_string();
    let fixed = json!({"type": "fixed", "name": "a.F", "size": 1});

    assert_eq!(error(json!([fixed, "F"])), "unknown type `F`");
    assert!(error(json!([fixed, "array"])).starts_with("`array` needs an object of its own"));
    assert_eq!(error(json!([fixed, fixed])), "type `a.F` is defined twice");
    assert_eq!(error(json!({"type": "array"})), r#"`items` is missing or invalid in {"type":"array"}"#);
}

#[test]
fn sized_blocks_durations_and_trailing_bytes_are_decoded() {
    let array = json!({"type": "array", "items": "int"});
    assert_eq!(decoded(&array, &[1, 2, 2, 2, 4, 0, 99]), Some(json!([1, 2])));

    let duration = json!({"type": "fixed", "name": "D", "size": 12, "logicalType": "duration"});
    let expected = json!({"months": 1, "days": 2, "milliseconds": 3});
    assert_eq!(decoded(&duration, &[1, 0, 0, 0, 2, 0, 0, 0, 3, 0, 0, 0]), Some(expected));
}

#[test]
fn decoding_limits_the_depth_and_the_total_number_of_items() {
    let list = json!({"type": "record", "name": "N", "fields": [{"name": "next", "type": ["null", "N"]}]});
    assert!(decoded(&list, &[vec![2; 31], vec![0]].concat()).is_some());
    assert!(decoded(&list, &[vec![2; 32], vec![0]].concat()).is_none());

    let endless = json!({"type": "record", "name": "N", "fields": [{"name": "next", "type": "N"}]});
    assert!(decoded(&endless, &[]).is_none());

    let nested = json!({"type": "array", "items": {"type": "array", "items": "null"}});
    assert!(decoded(&nested, &[4, 4, 0, 4, 0, 0]).is_some());
    assert!(decoded(&nested, &[4, 4, 0, 6, 0, 0]).is_none());
}

proptest! {
    #[test]
    fn decoding_arbitrary_bytes_does_not_panic(datum: Vec<u8>) {
        for vector in vectors() {
            decoded(&vector["schema"], &datum);
        }
    }

    #[test]
    fn no_bytes_give_a_list_that_is_longer_than_they_are(rest: Vec<u8>) {
        let bytes = [&[0, 0, 0, 0, 1, 2, 0], &rest[..]].concat();
        prop_assert!(order().decode(&bytes).is_none_or(|it| it["marks"].as_array().unwrap().len() <= bytes.len()));
    }
}
