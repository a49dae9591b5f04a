//! The cases that change a program's inputs, and programs that read only a part of them.

use wavetank::client::{AutoOffsetReset, ConsumerEvent, GroupConsumer, GroupEvent, Outcome, Producer, ProducerRecord};
use wavetank::{Exit, Process, Report, Scenario, Test};

const BAD_RECORDS: &str =
    "['bad-record-bytes', 'bad-record-missing-field', 'bad-record-tombstone', 'bad-record-odd-text']";

/// What the program does with a value that is not an order.
#[derive(Clone, Copy)]
enum AtBadRecord {
    Skip,
    Copy,
    Exit,
    /// It also gives up the next record.
    SkipTwo,
}

fn is_order(value: &[u8]) -> bool {
    value.starts_with(br#"{"id": "#) && value.ends_with(br#", "name": "Ann"}"#)
}

async fn copy(mut process: Process, at_bad_record: AtBadRecord, reset: AutoOffsetReset) -> Exit {
    process.config.auto_offset_reset = reset;
    process.config.set("session.timeout.ms", "6000")?;
    let producer = Producer::new(&process.env, process.config.clone());
    let mut member = GroupConsumer::new(&process.env, process.config.clone(), ["orders".into()]);
    let mut skips_next = false;
    loop {
        let GroupEvent::Read(ConsumerEvent::Records { records, .. }) = member.next().await else { continue };
        for order in records {
            let value = order.value.unwrap_or_default();
            match at_bad_record {
                _ if std::mem::take(&mut skips_next) => continue,
                _ if is_order(&value) => {}
                AtBadRecord::Copy => {}
                AtBadRecord::Skip => continue,
                AtBadRecord::Exit => return Err("this is no order".into()),
                AtBadRecord::SkipTwo => {
                    skips_next = true;
                    continue;
                }
            }
            let invoice = ProducerRecord::new("invoices", value);
            while !matches!(producer.send(invoice.clone()).await.outcome, Outcome::Ok { .. }) {}
        }
        member.commit();
    }
}

fn scenario(cases: &str, sets: &[&str]) -> Scenario {
    let text = r#"program.app = { group = "billing", copies = { from = "orders", to = "invoices", match = "json:/id" } }
topics = { orders = {}, invoices = {} }
load.shop = { produce = "orders", rate = "20/s", keys = "seq", value = '{"id": {id}, "name": "Ann"}' }"#;
    let phases = format!("timeline.phases=[{{name='a',for='1m',until='working'}},{{name='b',for='5m',cases={cases}}}]");
    Scenario::parse(text, &[&[phases.as_str()], sets].concat()).unwrap()
}

fn run(scenario: Scenario, at_bad_record: AtBadRecord, reset: AutoOffsetReset) -> Report {
    Test::new(scenario).program("app", move |process| copy(process, at_bad_record, reset)).run(1).unwrap()
}

#[test]
fn a_bad_record_may_be_skipped_or_copied_but_its_neighbour_must_have_an_output() {
    let run = |at_bad_record| run(scenario(BAD_RECORDS, &[]), at_bad_record, AutoOffsetReset::Earliest);
    for report in [AtBadRecord::Skip, AtBadRecord::Copy].map(run) {
        assert!(report.passed() && !report.to_string().contains("no effect"), "{report}");
    }
    assert_eq!(run(AtBadRecord::SkipTwo).broken(), ["input-lost"]);
}

#[test]
fn a_stop_at_a_bad_record_fails_unless_it_is_declared() {
    let run = |sets| run(scenario("['bad-record-missing-field']", sets), AtBadRecord::Exit, AutoOffsetReset::Earliest);
    let report = run(&[]);
    let text = report.to_string();
    assert!(
        report.broken() == ["stalled"] && text.contains("lacks the field /id") && text.contains("bad_records"),
        "{text}"
    );

    let report = run(&["program.app.bad_records=stop"]);
    assert!(report.passed(), "{report}");
}

#[test]
fn a_correct_program_survives_an_expired_offset_and_a_start_before_kafka() {
    let report =
        run(scenario("['expired-offset', 'start-before-kafka']", &[]), AtBadRecord::Skip, AutoOffsetReset::Earliest);
    assert!(report.passed() && !report.to_string().contains("no effect"), "{report}");
}
