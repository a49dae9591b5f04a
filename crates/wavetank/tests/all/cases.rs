//! The cases that follow from a program, tried on functions in simulated time.

use std::time::Duration;

use wavetank::client::{AutoOffsetReset, ConsumerEvent, GroupConsumer, GroupEvent, Outcome, Producer, ProducerRecord};
use wavetank::{Exit, Process, Report, Scenario, Test, Verdict};

/// Copies `orders` after a slow start, and can read only headers that are text.
async fn copy(mut process: Process, acks: &str, has_headers: bool) -> Exit {
    process.env.sleep(Duration::from_secs(8)).await;
    process.config.auto_offset_reset = AutoOffsetReset::Earliest;
    process.config.set("session.timeout.ms", "6000")?;
    process.config.set("enable.idempotence", "false")?;
    process.config.set("acks", acks)?;
    let producer = Producer::new(&process.env, process.config.clone());
    let mut member = GroupConsumer::new(&process.env, process.config.clone(), ["orders".into()]);
    loop {
        let GroupEvent::Read(ConsumerEvent::Records { records, .. }) = member.next().await else { continue };
        for order in records {
            let texts = order.headers.iter().filter(|header| header.value.as_ref().is_some_and(|it| it.is_ascii()));
            assert_eq!(texts.count(), usize::from(has_headers));
            let invoice = ProducerRecord::new("invoices", order.value.unwrap()).keyed(order.key.unwrap());
            while !matches!(producer.send(invoice.clone()).await.outcome, Outcome::Ok { .. }) {}
        }
        member.commit();
    }
}

fn run(cases: &str, acks: &'static str, has_headers: bool) -> Report {
    let text = r#"program.app = { group = "billing", copies = { from = "orders", to = "invoices", match = "json:/id" } }
topics = { orders = {}, invoices = {} }
load.shop = { produce = "orders", rate = "20/s", keys = "seq", ids = "per-run", value = '{"id": {id}}' }"#;
    let phases = format!("timeline.phases=[{{name='a',for='1m',until='working'}},{{name='b',for='2m',cases={cases}}}]");
    let scenario = Scenario::parse(text, &[&phases, &format!("load.shop.send_header={has_headers}")]).unwrap();
    Test::new(scenario).program("app", move |process| copy(process, acks, has_headers)).run(1).unwrap()
}

#[test]
fn a_correct_program_passes_cases_in_each_of_its_states() {
    let names = [
        "lost-leader",
        "killed-coordinator",
        "OffsetFetch-late-at-start",
        "JoinGroup-lost-at-rejoin",
        "Produce-kill-after",
    ];
    let report = run(&format!("{names:?}"), "all", true);
    let text = report.to_string();
    let tried = text.split("  cases  ").nth(1).unwrap_or_default();
    assert!(report.passed() && names.iter().all(|name| tried.contains(name)), "{report}");
}

#[test]
fn a_lost_leader_gets_a_backlog_and_records_need_no_header() {
    assert_eq!(run("['lost-leader']", "1", false).broken(), ["acked-lost", "input-lost"]);
}

#[test]
fn a_run_whose_cases_meet_nothing_does_not_pass() {
    let report = run("['EndTxn-lost', 'zombie']", "all", true);
    assert!(
        report.verdict() == Verdict::Inconclusive && report.to_string().contains("no fault case had an effect"),
        "{report}"
    );
}
