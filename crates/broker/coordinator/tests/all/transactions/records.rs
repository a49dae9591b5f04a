//! The records have the bytes that Apache Kafka 4.3.1 writes.

use coordinator::transactions::record::{decode, encode};
use serde_json::Value;

use crate::groups::records::bytes;

/// Each line of the table has a record as Kafka's coordinator builds it. Kafka lists partitions in any order.
#[test]
fn records_are_read_and_written_as_kafka_writes_them() {
    let table = include_str!("../../../../../../tests/golden/tables/transaction_records.jsonl");
    let mut equal = 0;
    for line in table.lines() {
        let row: Value = serde_json::from_str(line).expect("a row");
        let key = bytes(row["keyHex"].as_str().expect("a key"));
        let value = bytes(row["valueHex"].as_str().expect("a value"));
        let version = i16::from(value[1]);
        let (id, transaction) = decode(key.clone(), Some(value.clone())).expect("a good record").expect("a known type");
        let transaction = transaction.expect("a value");
        let input = &row["input"];
        assert_eq!(id.as_ref(), input["transactionalId"].as_str().expect("an id"));
        assert_eq!(transaction.producer_id, input["producerId"].as_i64().expect("an id"));
        assert_eq!(i64::from(transaction.producer_epoch), input["producerEpoch"].as_i64().expect("an epoch"));
        assert_eq!(transaction.updated, input["lastUpdateTimestamp"].as_i64().expect("a time"));
        let (own_key, own_value) = encode(&id, Some(&transaction), version).expect("what was read");
        let own_value = own_value.expect("a value");
        assert_eq!((own_key.clone(), own_value.len()), (key, value.len()), "{line}");
        equal += i32::from(own_value == value);
        let again = decode(own_key, Some(own_value)).expect("a good record").expect("a known type");
        assert_eq!(again, (id, Some(transaction)), "{line}");
    }
    assert!(equal > 5, "only {equal} values have Kafka's order of partitions, too");
}

#[test]
fn a_removed_id_has_no_value() {
    let removed = encode(&"t".into(), None, 1).expect("a short name");
    assert_eq!(removed, (bytes("0000000174"), None));
    assert_eq!(decode(removed.0, None), Ok(Some(("t".into(), None))));
}

#[test]
fn records_of_later_types_are_skipped_and_broken_ones_refused() {
    assert_eq!(decode(bytes("00010003"), None), Ok(None));
    assert!(decode(bytes("00000003"), None).is_err(), "a key that ends early");
    // The state 9 of a transaction.
    let value = "000000000000000003e900010000ea6009ffffffff0000018bcfe56801ffffffffffffffff";
    assert!(decode(bytes("0000000174"), Some(bytes(value))).is_err());
}
