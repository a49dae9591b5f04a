//! Producers get their ids and epochs, and old ones are fenced.

use protocol::{ErrorCode, Offset};

use crate::transactions::host::{Host, NEW, end, init, transaction};

use coordinator::transactions::{Event, Request, Response};

/// The next epoch of a producer is this one, as if it had been initialized often.
fn with_epoch(level: i16, epoch: i16) -> (Host, (i64, i16)) {
    let mut host = Host::new(level);
    let (id, _) = host.init("t", NEW).expect("a new id");
    let described = host.describe("t");
    assert_eq!((described.producer_id, described.producer_epoch), (id, 0));
    // The record of a producer that has used up its epochs but a few.
    let record = host.log[0].records().expect("a whole batch").next().expect("a record").expect("a whole record");
    let key = record.key.expect("a key");
    let (name, transaction) =
        coordinator::transactions::record::decode(key, record.value).expect("ours").expect("ours");
    let mut transaction = transaction.expect("a value");
    transaction.producer_epoch = epoch;
    host.append(&name, Some(&transaction), level);
    host.high_watermark = host.end;
    host.fail_over(host.end);
    (host, (id, epoch))
}

#[test]
fn a_new_producer_fences_the_one_before() {
    for level in [0, 2] {
        let mut host = Host::new(level);
        let first = host.init("t", NEW).expect("a new id");
        let second = host.init("t", NEW).expect("the same id");
        assert_eq!((first.1, second), (0, (first.0, 1)));
        assert_eq!(host.add("t", first, &[("a", 0)]), Err(ErrorCode::ProducerFenced));
        assert_eq!(host.add("t", second, &[("a", 0)]), Ok(()));
        assert_eq!(host.end("t", first, true), Err(ErrorCode::ProducerFenced));
        let other = host.init("u", NEW).expect("another id");
        assert_ne!(other.0, first.0);
        assert_eq!(host.add("t", other, &[("a", 0)]), Err(ErrorCode::InvalidProducerIdMapping));
        assert_eq!(host.end("v", other, true), Err(ErrorCode::InvalidProducerIdMapping));
    }
}

#[test]
fn a_new_producer_aborts_the_open_transaction_first() {
    for (level, epoch) in [(0, 2), (2, 2)] {
        let mut host = Host::new(level);
        let first = host.init("t", NEW).expect("a new id");
        host.add("t", first, &[("a", 0)]).expect("an open transaction");
        assert_eq!(host.init("t", NEW), Err(ErrorCode::ConcurrentTransactions), "the client asks again");
        assert_eq!(host.state("t"), ("CompleteAbort".into(), 1));
        assert_eq!(host.init("t", NEW), Ok((first.0, epoch)));
        assert_eq!(host.end("t", first, true), Err(ErrorCode::ProducerFenced));
    }
}

#[test]
fn a_producer_goes_on_with_the_next_epoch() {
    let mut host = Host::new(2);
    let first = host.init("t", NEW).expect("a new id");
    let next = (first.0, 1);
    assert_eq!(host.init("t", first), Ok(next));
    assert_eq!(host.init("t", first), Ok(next), "the response was lost, and the epoch stays");
    assert_eq!(host.init("t", next), Ok((first.0, 2)));
    assert_eq!(host.init("t", first), Err(ErrorCode::ProducerFenced));
    assert_eq!(host.init("t", (first.0 + 1, 2)), Err(ErrorCode::ProducerFenced));
    // Another coordinator does not know which epoch was the last one.
    host.fail_over(host.end);
    assert_eq!(host.init("t", next), Err(ErrorCode::ProducerFenced));
    assert_eq!(host.init("t", (first.0, 2)), Ok((first.0, 3)));
}

#[test]
fn a_producer_without_epochs_gets_a_new_id() {
    let (mut host, producer) = with_epoch(2, i16::MAX - 2);
    let last = host.init("t", producer).expect("the last epoch");
    assert_eq!(last, (producer.0, i16::MAX - 1));
    let new = host.init("t", last).expect("a new id");
    assert!(new.0 != producer.0 && new.1 == 0, "{new:?}");
    assert_eq!(host.init("t", last), Ok(new), "the response was lost");
    assert_eq!(host.add("t", last, &[("a", 0)]), Err(ErrorCode::InvalidProducerIdMapping));
}

#[test]
fn the_last_epoch_is_left_for_fencing() {
    let (mut host, producer) = with_epoch(0, i16::MAX - 1);
    host.add("t", producer, &[("a", 0)]).expect("an open transaction");
    assert_eq!(host.init("t", NEW), Err(ErrorCode::ConcurrentTransactions));
    assert_eq!(host.state("t"), ("CompleteAbort".into(), i16::MAX));
    let new = host.init("t", NEW).expect("a new id");
    assert!(new.0 != producer.0 && new.1 == 0, "{new:?}");
}

#[test]
fn a_transaction_with_the_last_epoch_ends_with_a_new_id() {
    for committed in [true, false] {
        let (mut host, producer) = with_epoch(2, i16::MAX - 1);
        let add = Request::Add { transaction: transaction("t", producer, &[("a", 0)]), epoch_each: true };
        host.done(add).expect("an open transaction");
        host.marks = false;
        let new = host.end_with_epoch("t", producer, committed).expect("an id for the next transaction");
        assert!(new.0 != producer.0 && new.1 == 0, "{new:?}");
        let marker = &host.sent[0].request.markers[0];
        assert_eq!((marker.producer_id, marker.producer_epoch), (producer.0, i16::MAX), "the marker has the old id");
        assert_eq!(host.end_with_epoch("t", producer, committed), Err(ErrorCode::ConcurrentTransactions));
        host.marks = true;
        host.run();
        assert_eq!(host.end_with_epoch("t", producer, committed), Ok(new), "the response was lost");
        assert_eq!(host.end_with_epoch("t", producer, !committed), Err(ErrorCode::InvalidTxnState));
        assert_eq!(host.init("t", producer), Ok(new), "it recovers from an error");
    }
}

#[test]
fn a_timeout_at_the_last_epoch_aborts_as_soon_as_there_is_a_new_id() {
    let (mut host, producer) = with_epoch(2, i16::MAX - 1);
    let add = Request::Add { transaction: transaction("t", producer, &[("a", 0)]), epoch_each: true };
    host.done(add).expect("an open transaction");
    host.fail_over(host.end);
    host.pass(std::time::Duration::from_secs(71));
    assert!(host.machine.abort_lacks_id());
    host.apply(Event::ProducerId(99));
    host.run();
    assert!(!host.machine.abort_lacks_id());
    assert_eq!(host.state("t").0, "CompleteAbort");
}

#[test]
fn without_a_producer_id_the_client_must_wait() {
    let mut host = Host::new(2);
    let call = |host: &mut Host, token| {
        let token = coordinator::Token(token);
        let request = Box::new(init("t", NEW));
        host.apply(Event::Request { token, request });
        host.run();
        crate::transactions::host::outcome(&host.response(token))
    };
    assert!(host.machine.view().wants_producer_id);
    assert_eq!(call(&mut host, 1).0, [ErrorCode::CoordinatorLoadInProgress]);
    host.apply(Event::ProducerId(5));
    assert_eq!(call(&mut host, 2), (vec![ErrorCode::None], (5, 0)));
    assert!(host.machine.view().wants_producer_id);
}

#[test]
fn requests_that_cannot_be_served_are_refused() {
    let mut host = Host::new(2);
    let mut refused = |change: fn(&mut protocol::messages::InitProducerIdRequest)| {
        let Request::Init(mut request) = init("t", NEW) else { unreachable!("it is one") };
        change(&mut request);
        host.done(Request::Init(request)).expect_err("it is refused")
    };
    assert_eq!(refused(|it| it.transactional_id = Some("".into())), ErrorCode::InvalidRequest);
    assert_eq!(refused(|it| it.transaction_timeout_ms = 0), ErrorCode::InvalidTransactionTimeout);
    assert_eq!(refused(|it| it.transaction_timeout_ms = -1), ErrorCode::InvalidTransactionTimeout);
    assert_eq!(refused(|it| it.transaction_timeout_ms = 900_001), ErrorCode::InvalidTransactionTimeout);
    assert_eq!(refused(|it| it.enable2_pc = true), ErrorCode::TransactionalIdAuthorizationFailed);
    assert_eq!(refused(|it| it.keep_prepared_txn = true), ErrorCode::UnsupportedVersion);
    assert_eq!(host.add("", (1, 0), &[("a", 0)]), Err(ErrorCode::InvalidRequest));
    assert_eq!(host.end("", (1, 0), true), Err(ErrorCode::InvalidRequest));
    assert_eq!(host.log.len(), 0, "nothing was written");
}

#[test]
fn an_uncommitted_change_is_never_seen() {
    let mut host = Host::new(2);
    host.commits = false;
    let first = host.send(init("t", NEW));
    assert_eq!(host.init("t", NEW), Err(ErrorCode::ConcurrentTransactions));
    assert_eq!(host.describe("t").error_code, ErrorCode::TransactionalIdNotFound.code());
    assert!(!host.replies.contains_key(&first), "its record may be lost");
    host.commit(host.end);
    let Response::Init(response) = host.response(first) else { panic!("no response to InitProducerId") };
    let producer = (response.producer_id, response.producer_epoch);
    let begun = host.send(Request::Add { transaction: transaction("t", producer, &[("a", 0)]), epoch_each: true });
    assert_eq!(host.state("t").0, "Empty");
    assert_eq!(host.end_with_epoch("t", producer, true), Err(ErrorCode::ConcurrentTransactions));
    assert_eq!(host.end("t", producer, true), Err(ErrorCode::ConcurrentTransactions));
    // The next leader does not have it.
    host.fail_over(Offset(1));
    let lost = crate::transactions::host::outcome(&host.response(begun)).0;
    assert_eq!((lost, host.state("t").0), (vec![ErrorCode::NotCoordinator], "Empty".into()));
    host.commits = true;
    assert_eq!(host.done(end("t", producer, true, true)), Err(ErrorCode::InvalidTxnState));
}

#[test]
fn a_new_coordinator_neither_refuses_nor_describes_a_producer_by_an_older_state() {
    for has_predecessor in [false, true] {
        let mut host = Host::new(1);
        if has_predecessor {
            host.init("t", NEW).expect("a new id");
        }
        let known = host.high_watermark;
        let producer = host.init("t", NEW).expect("an epoch");
        host.add("t", producer, &[("a", 0)]).expect("an open transaction");
        host.commits = false;
        host.high_watermark = known;
        host.fail_over(host.end);
        assert_eq!(host.end("t", producer, true), Err(ErrorCode::ConcurrentTransactions));
        assert_eq!(host.describe("t").error_code, ErrorCode::CoordinatorLoadInProgress.code());
        host.commits = true;
        host.run();
        assert_eq!(host.state("t"), ("Ongoing".into(), producer.1));
        assert_eq!(host.end("t", producer, true), Ok(()));
    }
}
