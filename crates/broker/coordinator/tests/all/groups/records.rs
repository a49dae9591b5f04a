//! The records have the bytes that Apache Kafka 4.3.1 writes.

use coordinator::Record;
use protocol::Bytes;
use serde_json::Value;

pub fn bytes(text: &str) -> Bytes {
    let digits = |at: usize| u8::from_str_radix(&text[at..at + 2], 16).expect("two hexadecimal digits");
    (0..text.len()).step_by(2).map(digits).collect::<Vec<_>>().into()
}

/// Each line of the table has a record as Kafka's coordinator builds it: its key, its value and the version chosen.
#[test]
fn records_are_read_and_written_as_kafka_writes_them() {
    let table = include_str!("../../../../../../tests/golden/tables/group_records.jsonl");
    let mut count = 0;
    for line in table.lines() {
        let row: Value = serde_json::from_str(line).expect("a row");
        let key = bytes(row["keyHex"].as_str().expect("a key"));
        let value = row["valueHex"].as_str().map(bytes);
        let record = Record::decode(key.clone(), value.clone()).expect("a good record").expect("a known type");
        assert_eq!(record.encode().expect("what was read"), (key, value), "{line}");
        count += 1;
    }
    assert!(count > 20, "the table has {count} rows");
}

#[test]
fn records_of_other_groups_are_skipped() {
    // A member of a share group, and the metadata of a streams group.
    for key in ["000a00026730000273", "001100026730"] {
        assert_eq!(Record::decode(bytes(key), None), Ok(None));
    }
    assert!(Record::decode(bytes("0001"), None).is_err(), "a key that ends early");
}
