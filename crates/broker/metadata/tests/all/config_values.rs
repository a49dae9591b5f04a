//! The valid values of configurations and their printed forms are those of Kafka.

use std::collections::BTreeMap;
use std::path::PathBuf;

use metadata::broker_configs::broker_config;
use metadata::config_value::printed;
use metadata::configs::{self, Inherited, topic_config};
use protocol::Str;

#[expect(clippy::disallowed_methods, reason = "tests read their inputs")]
fn verdicts() -> String {
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../../tests/golden/tables/config_values.csv");
    std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

#[test]
fn values_are_checked_and_printed_like_in_kafka() {
    let text = verdicts();
    let mut reader = csv::Reader::from_reader(text.as_bytes());
    let mut judged = 0;
    let mut wrong = Vec::new();
    for row in reader.records().map(|row| row.expect("a row")) {
        let [scope, name, value, taken, expected] = [0, 1, 2, 3, 4].map(|column| &row[column]);
        let (kind, verdict) = if scope == "topic" {
            let nothing = BTreeMap::new();
            let inherited = Inherited { broker: None, cluster: None, file: &nothing };
            let set = [(Str::from(name), Some(Str::from(value)))];
            let verdict = configs::check(&set, inherited).map(drop).map_err(|problem| problem.to_string());
            (topic_config(name).expect("a key").kind_of_value(), verdict)
        } else {
            let config = broker_config(name).expect("a key");
            (config.kind, config.validate(value).map_err(|error| error.to_string()))
        };
        judged += 1;
        if verdict.is_ok() != (taken == "true") {
            wrong.push(format!("{scope} {name}={value:?}: taken {taken}, here {verdict:?}"));
        } else if verdict.is_ok() && printed(kind, value) != expected {
            wrong.push(format!("{scope} {name}={value:?}: printed as {expected:?}, here {:?}", printed(kind, value)));
        }
    }
    assert!(judged > 1_000, "{judged} verdicts");
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn a_value_of_another_type_is_printed_as_it_was_written() {
    let kind = broker_config("num.io.threads").expect("a key of brokers").kind;
    assert_eq!([" 8", " many"].map(|value| printed(kind, value)), ["8", " many"]);
}
