//! Inputs and effects outside Kafka.

use program_host::{BridgeEvent, Direction};
use protocol::run_time::Time;

use crate::count_missing_effects;
use crate::tests::lab::Lab;
use crate::tests::lab::Then::{Acked, Unanswered};

const ROWS: &str = "effects = { topic = 'orders', match = 'value', rows = 'rows' }";
const HTTP: &str = "effects = { topic = 'orders', match = 'value', http = '/' }";
const LINES: &str = "says.done = '(.+)'";
const STRICT: &str = "promise = ['exactly-once', 'order']";

fn list_rows(lab: &mut Lab, rows: &str, exit_code: i32) {
    lab.host = "rows-1";
    lab.note(&BridgeEvent::Started);
    for row in rows.split_whitespace() {
        lab.say(row);
    }
    lab.exit(exit_code, false);
    lab.host = "app-1";
}

/// A consumer that began at offset 1, has committed the values 1 to 3 with one key, and had these effects.
fn sink(medium: &str, more: &str, effects: &str) -> Lab {
    let mut lab = Lab::new(&format!("{medium}\n{more}"));
    lab.load("k=0 k=1 k=2 k=3 k=4");
    lab.assign("app-1");
    lab.fetch(1..5, true);
    lab.commit(4);

    for id in effects.split_whitespace() {
        if medium == HTTP {
            lab.note(&BridgeEvent::Http(Direction::Effect, id.to_owned()));
        } else if medium == LINES {
            lab.say(id);
        }
    }
    if medium == ROWS {
        list_rows(&mut lab, effects, 0);
    }
    lab
}

#[test]
fn every_medium_shows_lost_duplicated_and_reordered_inputs() {
    for (medium, loss) in
        [(ROWS, "input-lost/no-effect"), (HTTP, "input-lost/no-effect"), (LINES, "said-lost/early-commit")]
    {
        sink(medium, STRICT, "1 2 3").assert_clean("(output-twice, 3)");
        sink(medium, "", "1 3 2 2").assert_clean("(duplicates, 1)");
        sink(medium, STRICT, "1 2 3 4 4").assert_broken("output-twice/repeated-effect", "offset 4");
        sink(medium, STRICT, "1 3 2").assert_broken("reordered/effect", "offset 2");

        let lab = sink(medium, "", "2");
        lab.assert_broken(loss, "2 of 3");
        let inputs = Vec::from_iter(lab.row().affected.into_iter().map(|it| it.input));
        assert_eq!(inputs, ["orders/0 offset 1 (key k)", "orders/0 offset 3 (key k)"]);
        assert_eq!(lab.traffic.first_offsets(), "app orders 0 1");
    }
}

#[test]
fn missing_evidence_is_neither_a_pass_nor_a_failure() {
    let mut failed_listing = sink(ROWS, "", "1");
    list_rows(&mut failed_listing, "", 2);
    for (lab, why) in [
        (failed_listing, "did not list the rows"),
        (sink(ROWS, "", ""), "no rows"),
        (sink(HTTP, "", "7"), "like `7`"),
        (sink(LINES, STRICT, "k k k"), "checking `order`"),
        (sink("", STRICT, ""), "had nothing to check"),
    ] {
        lab.assert_clean(why);
        assert_eq!(lab.verdict().obstacles.len(), 1, "{why}");
    }
}

#[test]
fn an_undecodable_record_or_row_is_not_lost_and_prevents_a_pass() {
    let sink = |records, rows| {
        let mut lab = Lab::new("effects = { topic = 'orders', match = 'json:/id', rows = 'rows' }");
        lab.load(records);
        lab.assign("app-1");
        lab.fetch(0..2, true);
        lab.commit(2);
        list_rows(&mut lab, rows, 0);
        lab
    };
    let mut relay = Lab::new("inputs = { topic = 'orders', match = 'json:/id', rows = 'rows' }");
    relay.send("orders", r#"={"id":1} =broken"#, Acked);
    relay.wait(|_| {});
    list_rows(&mut relay, "1 2", 0);

    for lab in [sink(r#"={"id":1} =broken"#, "1"), sink(r#"={"id":1} ={"id":2}"#, r#"1 {"id":2,"sum":NaN}"#), relay] {
        lab.assert_clean("cannot be decoded");
        assert_eq!(lab.verdict().obstacles.len(), 1);
    }
}

#[test]
fn a_sink_without_a_group_loses_only_what_it_has_passed() {
    let mut lab = Lab::new(ROWS);
    lab.load("a b c d e");
    lab.fetch(0..5, true);
    lab.wait(|_| {});
    list_rows(&mut lab, "b d", 0);
    lab.assert_broken("input-lost/early-position", "1 of 3");
}

#[test]
fn a_relay_may_repeat_a_row_but_not_lose_it() {
    let relay = |more: &str, rows| {
        let mut lab = Lab::new(&format!("inputs = {{ topic = 'orders', match = 'key', rows = 'rows' }}\n{more}"));
        lab.send("orders", "a", Unanswered);
        lab.send("orders", "a", Acked);
        lab.wait(|_| {});
        list_rows(&mut lab, rows, 0);
        lab
    };
    relay("", "old a").assert_clean("retries stored records twice");
    relay("", "a b").assert_broken("input-lost/unpublished-row", "`b`");
    relay("state = 'per-run'", "first a").assert_broken("input-lost/unpublished-row", "`first`");
    relay("promise = ['exactly-once']", "a").assert_broken("output-twice/repeated-effect", "`a`");
}

#[test]
fn a_request_is_due_unless_it_came_after_the_catch_up() {
    let mut lab = Lab::new("inputs = { topic = 'orders', match = 'key', http = '/' }");
    let accept = |lab: &mut Lab, id| lab.note(&BridgeEvent::Http(Direction::Input, format!(r#"{{"id": {id}}}"#)));
    accept(&mut lab, 1);
    accept(&mut lab, 2);
    lab.send("orders", "1", Acked);
    lab.wait(|_| {});
    lab.traffic.catch_up = Some(Time::ZERO..Time(lab.now));
    accept(&mut lab, 3);
    assert!(lab.traffic.live("app", Time(lab.now)).has_pending_inputs());
    lab.assert_broken("input-lost/early-response", "1 of 2");

    lab.send("orders", "2", Acked);
    assert!(!lab.traffic.live("app", Time(lab.now)).has_pending_inputs());
    lab.assert_clean("(input-lost, 2)");
}

#[test]
fn the_lines_of_a_driver_count_for_the_service() {
    let mut lab = Lab::new("[program.users]\nsays.accepted = '(.+)'");
    lab.send("orders", "a", Acked);
    lab.host = "users-1";
    lab.say("a");
    assert!(lab.verdict().obstacles.is_empty());
    lab.say("b");
    lab.assert_broken("said-lost/before-report", "app lost 1 of 2");
}

#[test]
fn a_missing_row_may_come_with_a_later_listing() {
    let missing = |lab: &Lab| count_missing_effects(&lab.traffic, lab.ending(), None, "app");
    let mut lab = sink(ROWS, STRICT, "");
    assert_eq!(missing(&lab), 3);
    list_rows(&mut lab, "1", 0);
    assert_eq!(missing(&lab), 2);

    lab.traffic.late_programs.push("app".to_owned());
    lab.assert_clean("still 2 effects behind");

    list_rows(&mut lab, "1 2 3", 0);
    assert_eq!(missing(&lab), 0);
    lab.assert_clean("(output-twice, 3)");
}

#[test]
fn an_input_is_not_lost_in_a_declared_dead_letter_topic_and_another_topic_is_proposed() {
    let with_letters = |keys: &str, letters: &str| {
        let mut lab = sink(HTTP, keys, "1 3");
        lab.send("invoices", letters, Acked);
        lab
    };
    let wrapped = r#"k={"error":"no","payload":"2"}"#;
    for (keys, letter) in [("{ topic = 'invoices' }", "k=2"), ("{ topic = 'invoices', as = 'json:/payload' }", wrapped)]
    {
        let lab = with_letters(&format!("dead_letters = {keys}"), letter);
        lab.assert_clean("(inputs that went to a dead letter topic, 1)");
        assert!(lab.verdict().obstacles.is_empty());
    }

    for (letter, keys) in
        [("k=2", r#"{ topic = "invoices" }"#), (wrapped, r#"{ topic = "invoices", as = "json:/payload" }"#)]
    {
        let obstacles = with_letters("", letter).verdict().obstacles;
        assert!(obstacles[0].ends_with(&format!("dead_letters = {keys}")), "{obstacles:?}");
    }

    with_letters("", "k=1 k=2 k=3").assert_broken("input-lost/no-effect", "1 of 3");
    with_letters("dead_letters = { topic = 'invoices' }", "k=9").assert_broken("input-lost/no-effect", "1 of 3");
}

#[test]
fn only_the_input_that_the_endpoint_refuses_may_be_given_up() {
    let with_refusal = |effects| {
        let mut lab = sink(HTTP, "", effects);
        lab.note(&BridgeEvent::RecordRefused("2".to_owned()));
        lab
    };
    with_refusal("1 3").assert_clean("(input-lost, 2)");
    with_refusal("1").assert_broken("input-lost/no-effect", "offset 3");
}

#[test]
fn a_call_that_the_endpoint_cannot_read_is_no_loss_and_prevents_a_pass() {
    let mut lab = sink(HTTP, "", "1 3");
    lab.note(&BridgeEvent::CallUnreadable("413 Content Too Large".to_owned()));
    lab.assert_clean("refused calls of app with 413");
    assert_eq!(lab.verdict().obstacles.len(), 1);
}

#[test]
fn the_timeline_of_a_sink_without_a_group_has_its_restart() {
    let mut lab = Lab::new(ROWS);
    lab.load("a");
    lab.fetch(0..1, true);
    lab.exit(1, false);
    lab.pass(10_000);
    lab.load("b c");
    lab.note(&BridgeEvent::Started);
    lab.fetch(2..3, true);
    lab.wait(|_| {});
    list_rows(&mut lab, "a c", 0);

    let story = lab.assert_broken("input-lost/early-position", "1 of 3").story;
    let texts = Vec::from_iter(story.iter().map(|line| line.text.as_str()));
    assert_eq!(texts, ["exited with code 1", "the input is written; no row mentions it", "resumes at 2"]);
}

#[test]
fn a_sink_without_a_group_that_has_only_fetched_for_long_does_not_pass() {
    let obstacles = |pause_ms| {
        let mut lab = Lab::new(ROWS);
        lab.load("a b");
        lab.pass(pause_ms);
        lab.load("c");
        lab.fetch(0..3, true);
        lab.wait(|_| {});
        list_rows(&mut lab, "a", 0);
        lab.verdict().obstacles.join("")
    };
    assert_eq!(obstacles(9_000), "");
    assert!(obstacles(11_000).contains("has fetched 2 inputs from orders/0 offset 1"));
}
