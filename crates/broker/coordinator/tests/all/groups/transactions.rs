//! Offsets that are committed in a producer's transaction.

use coordinator::{Config, Event, Request, Response, TransactionEnd};
use protocol::ErrorCode;
use protocol::batch::ControlRecord;

use crate::groups::classic::Pair;
use crate::groups::host::{Host, commit, commit_errors, fetch, offsets};

const PRODUCER: (i64, i16) = (7, 3);

/// A commit like [`commit`], in the transaction of a producer.
pub fn in_transaction(producer: (i64, i16), member: &str, generation: i32, partition: i32, offset: i64) -> Request {
    let Request::Commit(_, request) = commit("g", member, generation, partition, offset) else {
        unreachable!("it is one")
    };
    Request::CommitInTransaction { producer_id: producer.0, producer_epoch: producer.1, request }
}

fn end(producer: (i64, i16), committed: bool) -> Request {
    let (producer_id, producer_epoch) = producer;
    let coordinator_epoch = 5;
    let epoch_each = false;
    Request::EndTransaction(TransactionEnd { producer_id, producer_epoch, coordinator_epoch, committed, epoch_each })
}

/// What a client gets that must wait for the end of transactions.
const UNSTABLE: i64 = -1088;

#[test]
fn offsets_count_when_their_transaction_is_committed() {
    for committed in [true, false] {
        let mut host = Host::new(Config::default());
        assert_eq!(commit_errors(host.call(commit("g", "", -1, 0, 10))), [0]);
        assert_eq!(commit_errors(host.call(in_transaction(PRODUCER, "", -1, 0, 20))), [0]);
        assert_eq!(offsets(host.call(fetch("g", &[0], false))), [10]);
        assert_eq!(offsets(host.call(fetch("g", &[0], true))), [UNSTABLE]);
        host.fail_over();
        assert_eq!(offsets(host.call(fetch("g", &[0], true))), [UNSTABLE], "another coordinator knows it");
        assert_eq!(host.call(end(PRODUCER, committed)), Response::EndTransaction(ErrorCode::None));
        let expected = if committed { 20 } else { 10 };
        assert_eq!(offsets(host.call(fetch("g", &[0], true))), [expected]);
        host.fail_over();
        assert_eq!(offsets(host.call(fetch("g", &[0], true))), [expected], "the log says the same");
    }
}

#[test]
fn a_transaction_has_batches_of_its_own() {
    let mut host = Host::new(Config::default());
    // All arrive before the log is written.
    let requests = [
        commit("g", "", -1, 0, 10),
        in_transaction(PRODUCER, "", -1, 1, 20),
        end(PRODUCER, true),
        commit("g", "", -1, 2, 30),
    ];
    for (token, request) in (1000..).zip(requests) {
        host.apply(Event::Request { token: coordinator::Token(token), request: Box::new(request) });
    }
    host.flush();
    let headers: Vec<_> = host
        .log
        .iter()
        .map(|batch| {
            let header = &batch.header;
            (
                header.producer_id,
                header.producer_epoch,
                header.base_sequence,
                header.is_transactional(),
                header.is_control(),
            )
        })
        .collect();
    let plain = (-1, -1, 0, false, false);
    assert_eq!(headers, [plain, (7, 3, 0, true, false), (7, 3, -1, true, true), plain]);
    let marker = host.log[2].records().expect("a whole batch").next().expect("a record").expect("a whole record");
    let Ok(Some(ControlRecord::Commit(marker))) = ControlRecord::decode(&marker) else { panic!("no marker") };
    assert_eq!(marker.coordinator_epoch, 5);
    assert_eq!(offsets(host.call(fetch("g", &[0, 1, 2], true))), [10, 20, 30]);
}

#[test]
fn a_marker_is_answered_when_it_is_committed() {
    let mut host = Host::new(Config::default());
    host.call(in_transaction(PRODUCER, "", -1, 0, 20));
    host.commits = false;
    let ended = host.send(end(PRODUCER, true));
    assert!(host.is_waiting(ended));
    assert_eq!(offsets(host.call(fetch("g", &[0], false))), [-1]);
    host.commit();
    assert_eq!(host.response(ended), Response::EndTransaction(ErrorCode::None));
    assert_eq!(offsets(host.call(fetch("g", &[0], false))), [20]);
}

#[test]
fn only_members_commit_in_the_name_of_members() {
    let mut host = Host::new(Config::default());
    let illegal = ErrorCode::IllegalGeneration.code();
    let unknown = ErrorCode::UnknownMemberId.code();
    assert_eq!(commit_errors(host.call(in_transaction(PRODUCER, "m", 1, 0, 1))), [illegal], "there is no such group");
    let Pair { leader: member, generation, .. } = host.pair();
    let mut call =
        |member: &str, generation| commit_errors(host.call(in_transaction(PRODUCER, member, generation, 0, 1)));
    assert_eq!(call(&member, generation), [0]);
    assert_eq!(call(&member, generation - 1), [illegal]);
    assert_eq!(call("other", generation), [unknown]);
    // A producer that knows no member: the application is responsible for that.
    assert_eq!(call("", -1), [0]);
}
