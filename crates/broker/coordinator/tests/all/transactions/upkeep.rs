//! Timeouts, expiry, and appends that fail.

use std::time::Duration;

use coordinator::transactions::{Config, Event, Request, Response};
use protocol::batch::{AnyBatch, BatchBuilder, Codec};
use protocol::{Bytes, ErrorCode, Offset};

use crate::transactions::host::{Host, NEW, end, image, init, outcome, transaction};

#[test]
fn a_transaction_that_takes_too_long_is_aborted() {
    for (level, next) in [(0, Err(ErrorCode::ProducerFenced)), (2, Ok(2))] {
        let mut host = Host::new(level);
        let producer = host.init("t", NEW).expect("a new id");
        let transaction = transaction("t", producer, &[("a", 0)]);
        host.done(Request::Add { transaction, epoch_each: level == 2 }).expect("an open transaction");
        host.pass(Duration::from_secs(59));
        assert_eq!(host.state("t"), ("Ongoing".into(), 0));
        host.pass(Duration::from_secs(12));
        assert_eq!(host.state("t"), ("CompleteAbort".into(), 1));
        assert_eq!(host.end("t", producer, true), Err(ErrorCode::ProducerFenced));
        // With an epoch for each transaction the producer may go on (KIP-890).
        assert_eq!(host.init("t", producer).map(|(_, epoch)| epoch), next.map(|epoch| epoch - 1));
    }
}

#[test]
fn a_new_coordinator_does_not_prolong_a_transaction() {
    let mut host = Host::new(2);
    let producer = host.init("t", NEW).expect("a new id");
    host.add("t", producer, &[("a", 0)]).expect("an open transaction");
    host.pass(Duration::from_secs(55));
    host.fail_over(host.end);
    host.pass(Duration::from_secs(10));
    assert_eq!(host.state("t").0, "CompleteAbort");
}

#[test]
fn an_unused_id_expires() {
    let mut host = Host::new(2);
    let producer = host.init("t", NEW).expect("a new id");
    let busy = host.init("u", NEW).expect("another id");
    host.marks = false;
    host.add("u", busy, &[("a", 0)]).expect("an open transaction");
    host.end("u", busy, true).expect("it is decided");
    host.pass(Duration::from_secs(7 * 86_400 - 1));
    assert_eq!(host.state("t").0, "Empty");
    host.pass(Duration::from_secs(3600));
    assert_eq!(host.describe("t").error_code, ErrorCode::TransactionalIdNotFound.code());
    assert_eq!(host.end("t", producer, true), Err(ErrorCode::InvalidProducerIdMapping));
    assert_eq!(host.state("u").0, "PrepareCommit", "it waits for a marker");
    host.fail_over(host.end);
    assert_eq!(host.machine.ids(), 1);
    assert_ne!(host.init("t", NEW).expect("a new id").0, producer.0);
}

#[test]
fn a_refused_append_has_not_happened() {
    let mut host = Host::new(2);
    let producer = host.init("t", NEW).expect("a new id");
    host.refuses = true;
    assert_eq!(host.init("u", NEW), Err(ErrorCode::CoordinatorNotAvailable));
    assert_eq!(host.add("t", producer, &[("a", 0)]), Err(ErrorCode::CoordinatorNotAvailable));
    assert_eq!(host.state("t"), ("Empty".into(), 0));
    host.refuses = false;
    assert_eq!(host.add("t", producer, &[("a", 0)]), Ok(()));
    // A decision that was refused can be taken again, also another one.
    host.refuses = true;
    assert_eq!(host.end("t", producer, true), Err(ErrorCode::CoordinatorNotAvailable));
    host.refuses = false;
    assert_eq!(host.end("t", producer, false), Ok(()));
    assert_eq!(host.state("t").0, "CompleteAbort");
}

#[test]
fn the_end_of_a_transaction_is_written_until_the_log_takes_it() {
    let mut host = Host::new(2);
    let producer = host.init("t", NEW).expect("a new id");
    host.add("t", producer, &[("a", 0)]).expect("an open transaction");
    host.marks = false;
    host.end("t", producer, true).expect("it is decided");
    host.refuses = true;
    host.marks = true;
    host.run();
    host.pass(Duration::from_secs(3));
    assert_eq!(host.state("t").0, "PrepareCommit");
    host.refuses = false;
    host.pass(Duration::from_millis(100));
    assert_eq!(host.state("t").0, "CompleteCommit");
}

#[test]
fn the_fate_of_a_late_commit_stays_open() {
    let mut host = Host::new(0);
    let producer = host.init("t", NEW).expect("a new id");
    host.add("t", producer, &[("a", 0)]).expect("an open transaction");
    host.commits = false;
    let late = host.send(end("t", producer, true, false));
    // Longer than the client waits, and longer than the timeout of the transaction.
    host.pass(Duration::from_secs(120));
    assert_eq!(outcome(&host.response(late)).0, [ErrorCode::CoordinatorNotAvailable]);
    assert_eq!(host.end("t", producer, false), Err(ErrorCode::ConcurrentTransactions));
    host.commits = true;
    host.run();
    assert_eq!(host.state("t"), ("CompleteCommit".into(), 0), "it was committed, and not aborted meanwhile");
    assert_eq!(host.end("t", producer, true), Ok(()));
}

#[test]
fn a_transaction_with_too_many_partitions_is_refused() {
    let config = coordinator::transactions::Config { batch_max: 2000, ..Default::default() };
    let mut host = Host::with(config, crate::transactions::host::image(2, &[("a", 600)]));
    let producer = host.init("t", NEW).expect("a new id");
    let all: Vec<(&str, i32)> = (0..600).map(|partition| ("a", partition)).collect();
    assert_eq!(host.add("t", producer, &all), Err(ErrorCode::UnknownServerError));
    assert_eq!(host.state("t").0, "Empty");
    assert_eq!(host.add("t", producer, &all[..9]), Ok(()));
}

#[test]
fn a_log_that_cannot_be_read_has_no_coordinator() {
    let host = Host::new(2);
    let mut machine = coordinator::transactions::Coordinator::new(host.config.clone(), host.image.clone(), host.now);
    let mut out = Vec::new();
    let mut step = |event| machine.step(host.now, event, &mut out);
    let mut batch = BatchBuilder::new(Codec::None);
    batch.append(host.now.wall, Some(Bytes::from_static(&[0, 0, 0, 9])), None, &[]);
    let batch = batch.build().expect("a small batch").assign(Offset::ZERO, host.epoch);
    let token = |number| coordinator::Token(number);
    step(Event::Request { token: token(1), request: Box::new(init("t", NEW)) }).expect("not a load");
    step(Event::Load { batches: vec![AnyBatch::Now(batch)] }).expect_err("the key ends early");
    step(Event::Elected { epoch: host.epoch, start: Offset(1), high_watermark: Offset(1) }).expect("not a load");
    step(Event::Request { token: token(2), request: Box::new(Request::Describe("t".into())) }).expect("not a load");
    let errors: Vec<i16> = out
        .iter()
        .map(|effect| match effect {
            coordinator::transactions::Effect::Reply { response: Response::Init(it), .. } => it.error_code,
            coordinator::transactions::Effect::Reply { response: Response::Describe(it), .. } => it.error_code,
            other => panic!("no response: {other:?}"),
        })
        .collect();
    assert_eq!(errors, [ErrorCode::CoordinatorLoadInProgress, ErrorCode::NotCoordinator].map(ErrorCode::code));
}

#[test]
fn a_clock_that_was_set_back_does_not_keep_a_transaction_open() {
    let mut host = Host::new(2);
    let producer = host.init("t", NEW).expect("a new id");
    host.add("t", producer, &[("a", 0)]).expect("an open transaction");
    host.now.wall.0 -= 3_600_000;
    host.pass(Duration::from_secs(59));
    assert_eq!(host.state("t").0, "Ongoing");
    host.pass(Duration::from_secs(22));
    assert_eq!(host.state("t").0, "CompleteAbort");
}

#[test]
fn a_transaction_does_not_inherit_the_age_of_one_with_the_same_timestamp() {
    let mut host = Host::new(0);
    let producer = host.init("t", NEW).expect("a new id");
    let frozen = host.now.wall;
    for _ in 0..2 {
        host.now.wall = frozen;
        let transaction = transaction("t", producer, &[("a", 0)]);
        host.done(Request::Add { transaction, epoch_each: false }).expect("an open transaction");
        host.pass(Duration::from_secs(50));
        assert_eq!(host.state("t").0, "Ongoing");
        host.end("t", producer, true).expect("a commit");
    }
}

#[test]
fn the_next_transaction_waits_for_the_markers_of_the_last_one() {
    const HOLD: Duration = Duration::from_millis(100);
    let errors_after = |then: fn(&mut Host)| {
        let mut host = Host::with(Config { hold: HOLD, ..Config::default() }, image(2, &[("a", 1)]));
        let producer = host.init("t", NEW).expect("a new id");
        host.add("t", producer, &[("a", 0)]).expect("an open transaction");
        host.marks = false;
        let next = host.end_with_epoch("t", producer, true).expect("a decision");
        let token = host.send(Request::Add { transaction: transaction("t", next, &[("a", 0)]), epoch_each: true });
        assert!(!host.replies.contains_key(&token));
        then(&mut host);
        host.run();
        outcome(&host.response(token)).0
    };
    let marked = |host: &mut Host| {
        let sent = host.sent.remove(0);
        host.respond_to_markers(&sent, |_, _| ErrorCode::None);
    };
    assert_eq!(errors_after(marked), [ErrorCode::None]);
    assert_eq!(errors_after(|host| host.pass(HOLD)), [ErrorCode::ConcurrentTransactions]);
    assert_eq!(errors_after(|host| host.apply(Event::Lost)), [ErrorCode::NotCoordinator]);
}

#[test]
fn a_transaction_is_completed_when_its_last_record_fits_again() {
    let mut host = Host::new(2);
    let producer = host.init("t", NEW).expect("a new id");
    host.add("t", producer, &[("a", 0)]).expect("an open transaction");
    host.marks = false;
    host.end("t", producer, true).expect("it is decided");
    host.machine.configure(Config { batch_max: 0, ..Config::default() });
    host.marks = true;
    host.run();
    assert_eq!(host.state("t").0, "PrepareCommit");
    host.machine.configure(Config::default());
    host.pass(Duration::from_secs(5));
    assert_eq!(host.state("t").0, "CompleteCommit");
}
