//! The format: what is accepted, what is refused and how, and that the manual has all of it.

use protocol::Offset;

use super::*;
use crate::run::Run;
use crate::sends::{SendOutcome, Value};

const PAGE: &str = include_str!("../../../../../docs/reference/history.md");

const HEAD: &str = r#"{"type": "history", "version": 1}
{"type": "topic", "name": "orders", "partitions": 2}
{"type": "load", "name": "app"}
"#;
const END: &str = r#"{"type": "end"}"#;
const SEND: &str = r#"{"type": "send", "load": "app", "topic": "orders", "value": 7, "outcome": "unknown", "sent_ns": 5, "done_ns": 6}"#;

/// A line of each type.
const ALL: &str = include_str!("every_line.jsonl");

fn file(lines: &[&str]) -> String {
    format!("{HEAD}{}\n{END}\n", lines.join("\n"))
}

fn refusal(bytes: impl AsRef<[u8]>) -> String {
    read(bytes.as_ref()).expect_err("a refusal").to_string()
}

fn written(run: &Run<'_>) -> String {
    let mut bytes = Vec::new();
    write(run, &mut bytes).unwrap();
    String::from_utf8(bytes).unwrap()
}

#[test]
fn every_field_is_written_as_it_was_read() {
    assert_eq!(written(&read(ALL.as_bytes()).unwrap()), ALL);
}

#[test]
fn the_manual_has_every_type_of_line_with_every_field() {
    let lines: Vec<serde_json::Value> = ALL.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    for (kind, _) in read::TYPES {
        let row = PAGE.lines().find(|row| row.starts_with(&format!("| `{kind}` |"))).expect(kind);
        let samples: Vec<_> = lines.iter().filter(|line| line["type"] == *kind).collect();
        assert!(!samples.is_empty(), "no sample of {kind}");
        let shared = ["type", "load", "client", "generation", "heard_ns"];
        for name in samples.iter().flat_map(|line| line.as_object().unwrap().keys()) {
            assert!(shared.contains(&name.as_str()) || row.contains(&format!("`{name}`")), "{kind}: {name}");
        }
    }
}

#[test]
fn the_files_of_several_clients_are_put_in_the_order_of_time() {
    let run = read(
        file(&[
            r#"{"type": "read", "load": "app", "topic": "orders", "partition": 1, "offset": 3, "value": "x", "at_ns": 9}"#,
            r#"{"type": "read", "load": "app", "topic": "orders", "partition": 1, "offset": 0, "value": "7", "at_ns": 8, "seek": true}"#,
            SEND,
            r#"{"type": "send", "load": "app", "topic": "orders", "partition": 0, "value": "a", "outcome": "ok", "offset": 0, "sent_ns": 1, "done_ns": 2}"#,
        ])
        .as_bytes(),
    )
    .unwrap();
    let history = &run.history;
    let sends: Vec<_> =
        history.sends.iter().map(|it| (it.id, run.show(Value::Of(it.id)), it.partition.partition)).collect();
    assert_eq!(sends, [(0, r#"value "a""#.to_owned(), 0), (1, "value 7".to_owned(), 1)]);
    assert_eq!(history.sends.at(0).outcome, SendOutcome::Ok(Offset(0)));
    assert_eq!(history.send_of(history.reads.at(0).value).map(|send| send.id), Some(1));
    assert_eq!(
        (history.send_of(history.reads.at(1).value), run.show(history.reads.at(1).value)),
        (None, r#"value "x""#.to_owned())
    );
    assert_eq!((Vec::from_iter(run.seeks.clone()), run.ended_ns), (vec![0], 9));
}

#[test]
fn concatenated_files_may_repeat_their_declarations() {
    let reordered = r#"{"partitions":2,"name":"orders","type":"topic","replicas":null,"_pid":7}"#;
    let repeated = read(file(&[HEAD, SEND, HEAD, reordered]).as_bytes()).unwrap();
    assert_eq!(written(&repeated), written(&read(file(&[SEND]).as_bytes()).unwrap()));
}

#[test]
fn a_conflicting_declaration_is_reported_with_both_lines() {
    let with = |from: &str, to: &str| refusal(file(&[&HEAD.replace(from, to)]));
    assert_eq!(
        with("2}", "3}"),
        "line 5, column 1: this `topic` line conflicts with line 2: `partitions` is `3` here and `2` there; \
         repeated declarations must match"
    );
    assert!(with("1}", r#"1, "elr": true}"#).contains("line 1: `elr` is `true` here and not set there"));
    assert!(with(r#", "partitions": 2"#, "").contains("line 2: `partitions` is not set here"));
    assert!(with(r#""app""#, r#""app", "idempotent": true"#).contains("`load` line conflicts with line 3"));
    assert!(with("2}", r#"3, "partitions": 2}"#).ends_with("duplicate field `partitions`"));
    assert!(refusal(file(&[]).repeat(2)).contains("a history has one `end` line"));
}

#[test]
fn other_spellings_give_the_same_history() {
    let clean = file(&[SEND]);
    let same =
        |text: String| assert_eq!(written(&read(text.as_bytes()).unwrap()), written(&read(clean.as_bytes()).unwrap()));
    same(format!("\u{feff}{}", clean.replace('\n', "\r\n\r\n")));
    same(
        clean
            .replace(r#""partitions": 2"#, r#""partitions": 2, "retention_ms": -1"#)
            .replace("6}", r#"6, "offset": -1001}"#),
    );
    same(clean.trim_end().to_owned());
    same(clean.replace("6}", r#"6, "partition": -1, "offset": -1.0, "size": -1}"#));
    same(clean.replace(r#""sent_ns": 5"#, r#""sent_ns": 5.75"#).replace("6}", "0.625e1}"));
    same(clean.replace(r#""sent_ns": 5"#, r#""sent_ns": 5.0, "key": null, "_pid": [1]"#));
    same(clean.replace(r#""done_ns": 6"#, r#""done_ns": "6""#).replace("orders", r"\u006frders"));
}

#[test]
fn negative_times_count_from_the_earliest() {
    let lengths = ["ahead_ns", "gained_ns", "timeout_ns", "recovery_ns", "service_ns"];
    // The earliest time of the samples is 0. With the smaller shift, the times have both signs.
    for shift in [9, 4_000_000_000_000_000_000_i64] {
        let mut text = String::new();
        for line in ALL.lines() {
            let mut line: serde_json::Value = serde_json::from_str(line).unwrap();
            for (name, value) in line.as_object_mut().unwrap() {
                if name.ends_with("_ns") && !lengths.contains(&name.as_str()) {
                    *value = (value.as_i64().unwrap() - shift).into();
                }
            }
            text += &format!("{line}\n");
        }
        assert_eq!(written(&read(text.as_bytes()).unwrap()), ALL);
    }
}

#[test]
fn the_times_in_rows_move_with_the_others() {
    let election = r#"{"type": "election", "topic": "orders", "partition": 0, "leader_epoch": 1, "from": 0, "to": 1, "at_ns": -7, "commits": [[0, 1, -7], [1, 2, 3]]}"#;
    let run = read(file(&[election]).as_bytes()).unwrap();
    let commits = &run.log_facts.partitions.values().next().unwrap().elections[0].commits;
    assert_eq!([commits[0].1, commits[1].1], [0, 10]);
}

#[test]
fn a_time_with_a_fraction_keeps_all_its_whole_digits() {
    let run = read(file(&[&SEND.replace("6}", "1700000000123456789.5}")]).as_bytes()).unwrap();
    assert_eq!(run.history.sends.at(0).done_ns, 1_700_000_000_123_456_789);
}

#[test]
fn a_negative_offset_of_a_commit_or_a_transaction_is_none() {
    let with = |row: &str, none: &str| {
        let commit = format!(
            r#"{{"type": "commit", "load": "members", "offsets": [["orders", 0, 3]{row}], "outcome": "ok", "sent_ns": 1, "at_ns": 2}}"#
        );
        let bookmark = format!(
            r#"{{"type": "transaction_offset", "transaction": 1, "group": "h", "topic": "orders", "partition": 0, "offset": 1, "overwritten": {none}, "found": {none}}}"#
        );
        let load = r#"{"type": "load", "name": "members", "group": "g", "topic": "orders", "session_ms": 9}"#;
        let transaction = r#"{"type": "transaction", "load": "app", "name": 1, "began_ns": 1}"#;
        written(&read(file(&[load, &commit, transaction, &bookmark]).as_bytes()).unwrap())
    };
    assert_eq!(with(r#", ["orders", 1, -1001]"#, "-1"), with("", "null"));
}

#[test]
fn a_mistake_is_named_with_its_place_and_a_suggestion() {
    let with = |from: &str, to: &str| refusal(file(&[&SEND.replace(from, to)]));
    assert_eq!(with("send", "sned"), "line 4, column 10: unknown `type` `sned`; did you mean `send`?");
    assert_eq!(
        with("sent_ns", "sentNs"),
        "line 4, column 1: this line needs `sent_ns`; is `sentNs` a misspelling of it?"
    );
    assert!(
        with("6}", r#"6, "ofset": 1}"#)
            .ends_with("unknown field `ofset` (custom fields must start with `_`); did you mean `offset`?")
    );
    assert!(with("6}", r#"6, "value": 8}"#).ends_with("duplicate field `value`"));
    assert!(with("orders", "order").starts_with("line 4, column 42: the topic `order` is not declared"));
    assert!(with("6}", r#"6, "partition": 2}"#).ends_with("`partition` must be a whole number from 0 to 1, not `2`"));
    assert!(with("5,", r#""soon","#).contains("`sent_ns` must be a number of nanoseconds"));
    assert!(with("5,", r#""NaN","#).contains("`sent_ns` must be a number of nanoseconds"));
    assert!(with("6}", "-1}").ends_with("`done_ns` is -1; if there is no such time, write `null`"));
    assert!(with(r#"5, "done_ns": 6"#, r#"-4e18, "done_ns": 4e18"#).contains("the same clock"));
    assert!(with(r#""unknown""#, r#""ok", "offset": 0, "partition": -1"#).ends_with("from 0 to 1, not `-1`"));
    assert!(with("unknown", "ok").ends_with("this line needs `offset`"));
    assert!(with("6}", r#"6, "transaction": "t"}"#).ends_with(r#"the transaction "t" has no `transaction` line"#));
    assert!(with("6}", "6,}").starts_with("line 4, column 113: trailing comma"));
    assert!(refusal(file(&[SEND, SEND])).contains("line 4 already sent this value"));
}

#[test]
fn a_file_that_is_cut_or_in_another_encoding_is_refused() {
    let clean = file(&[SEND]);
    for end in 0..clean.trim_end().len() {
        refusal(&clean[..end]);
    }
    assert!(refusal(format!("{HEAD}{SEND}\n")).contains("may be cut off"));
    assert!(refusal(format!("{clean}{SEND}")).contains("follows the `end` line"));
    assert!(refusal(SEND).contains("a history begins with"));
    assert!(refusal(clean.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>()).contains("UTF-16"));
    assert!(refusal(b"{\"type\": \"caf\xe9\"}").starts_with("line 1, column 14: invalid UTF-8"));
    assert!(refusal([0x1f, 0x8b, 8]).contains("compressed"));
    assert!(refusal(vec![b' '; 17 << 20]).contains("longer than 16 MiB"));
}

#[test]
fn sends_are_in_the_order_of_their_order_or_else_of_their_time() {
    let first = |one: &str, two: &str| {
        let later =
            SEND.replace(r#"7, "outcome": "unknown", "sent_ns": 5"#, r#"8, "outcome": "unknown", "sent_ns": 6"#);
        let lines = [later.replace('}', two), SEND.replace('}', one)];
        read(file(&[&lines[0], &lines[1]]).as_bytes()).map(|run| run.show(Value::Of(0))).ok()
    };
    assert_eq!(first(r#", "due_ns": 2}"#, r#", "due_ns": 1}"#).as_deref(), Some("value 7"));
    assert_eq!(first(r#", "order": 2}"#, r#", "order": 1}"#).as_deref(), Some("value 8"));
    assert_eq!(first(r#", "order": 2}"#, "}"), None);
}

#[test]
fn a_read_back_that_contradicts_itself_is_refused() {
    let line = |rest: &str| format!(r#"{{"topic": "orders", "partition": 0, {rest}}}"#);
    let range = |start, end| line(&format!(r#""type": "read_back", "start": {start}, "end": {end}"#));
    let record = line(r#""type": "record", "offset": 2, "value": 7"#);
    assert!(refusal(file(&[&range(3, 2)])).contains("`end` must be at least `start`"));
    assert!(refusal(file(&[&range(0, 2), &record])).contains("at offset 2, outside"));
    assert!(refusal(file(&[&record])).contains("orders/0 has no `read_back` line"));
}
