//! Partitions join a transaction, and get their markers when it ends.

use std::time::Duration;

use coordinator::transactions::{Request, Response};
use protocol::messages::ListTransactionsRequest;
use protocol::{ErrorCode, NodeId, Offset};

use crate::transactions::host::{Host, NEW, Sent, image, outcome, targets, transaction};

/// A coordinator that knows a producer with an open transaction in both partitions of `a`.
fn open(level: i16) -> (Host, (i64, i16)) {
    let mut host = Host::new(level);
    let producer = host.init("t", NEW).expect("a new id");
    let transaction = transaction("t", producer, &[("a", 0), ("a", 1)]);
    host.done(Request::Add { transaction, epoch_each: level == 2 }).expect("an open transaction");
    host.marks = false;
    (host, producer)
}

fn take(host: &mut Host) -> Sent {
    assert_eq!(host.sent.len(), 1, "one request to each broker at a time");
    host.sent.remove(0)
}

fn names(partitions: &[&str], committed: bool) -> std::collections::BTreeSet<(String, bool)> {
    partitions.iter().map(|name| ((*name).to_owned(), committed)).collect()
}

#[test]
fn a_transaction_ends_when_every_partition_has_its_marker() {
    for (committed, prepared, complete) in
        [(true, "PrepareCommit", "CompleteCommit"), (false, "PrepareAbort", "CompleteAbort")]
    {
        let (mut host, producer) = open(0);
        host.end("t", producer, committed).expect("it is decided");
        assert_eq!(host.state("t").0, prepared);
        assert_eq!(host.end("t", producer, committed), Err(ErrorCode::ConcurrentTransactions));
        assert_eq!(host.add("t", producer, &[("b", 0)]), Err(ErrorCode::ConcurrentTransactions));
        assert_eq!(host.init("t", NEW), Err(ErrorCode::ConcurrentTransactions));
        let sent = take(&mut host);
        assert_eq!(targets(&sent.request), names(&["a/0", "a/1"], committed));
        assert_eq!((sent.request.markers[0].producer_epoch, sent.request.markers[0].coordinator_epoch), (0, 1));
        host.respond_to_markers(&sent, |_, _| ErrorCode::None);
        host.run();
        assert_eq!(host.state("t"), (complete.into(), 0));
        assert_eq!(host.end("t", producer, committed), Ok(()), "the response was lost");
        assert_eq!(host.end("t", producer, !committed), Err(ErrorCode::InvalidTxnState));
        assert_eq!(host.add("t", producer, &[("b", 0)]), Ok(()), "the next transaction");
    }
}

#[test]
fn each_transaction_has_its_own_epoch() {
    let (mut host, producer) = open(2);
    let next = (producer.0, 1);
    assert_eq!(host.end_with_epoch("t", producer, true), Ok(next));
    let sent = take(&mut host);
    let marker = &sent.request.markers[0];
    assert_eq!((marker.producer_epoch, marker.transaction_version), (1, 2));
    host.respond_to_markers(&sent, |_, _| ErrorCode::None);
    host.run();
    assert_eq!(host.end_with_epoch("t", producer, true), Ok(next), "the response was lost");
    assert_eq!(host.end_with_epoch("t", producer, false), Err(ErrorCode::InvalidTxnState));
    assert_eq!(host.end_with_epoch("t", next, true), Err(ErrorCode::InvalidTxnState), "there is nothing to commit");
    assert_eq!(host.end_with_epoch("t", (producer.0, 2), true), Err(ErrorCode::ProducerFenced));
    // The producer does not know whether its partitions had joined, and aborts.
    host.marks = true;
    assert_eq!(host.end_with_epoch("t", next, false), Ok((producer.0, 2)));
    assert_eq!(host.state("t"), ("CompleteAbort".into(), 2));
    assert_eq!(host.end_with_epoch("t", next, false), Ok((producer.0, 2)), "the response was lost");
    assert_eq!(host.end_with_epoch("t", next, true), Err(ErrorCode::InvalidTxnState));
}

#[test]
fn a_producer_without_a_transaction_has_nothing_to_end() {
    let mut host = Host::new(2);
    let producer = host.init("t", NEW).expect("a new id");
    assert_eq!(host.end("t", producer, true), Err(ErrorCode::InvalidTxnState));
    assert_eq!(host.end("t", producer, false), Err(ErrorCode::InvalidTxnState));
    assert_eq!(host.end_with_epoch("t", producer, true), Err(ErrorCode::InvalidTxnState));
    assert_eq!(host.end_with_epoch("t", producer, false), Ok((producer.0, 1)));
}

#[test]
fn a_partition_that_has_joined_is_not_written_again() {
    let (mut host, producer) = open(2);
    let records = host.log.len();
    assert_eq!(host.add("t", producer, &[("a", 1)]), Ok(()));
    assert_eq!(host.log.len(), records);
    let verify = |host: &mut Host, producer, partitions: &[(&str, i32)]| {
        let mut transaction = transaction("t", producer, partitions);
        transaction.verify_only = true;
        outcome(&host.call(Request::Add { transaction, epoch_each: true })).0
    };
    let both = [ErrorCode::None, ErrorCode::TransactionAbortable];
    assert_eq!(verify(&mut host, producer, &[("a", 0), ("b", 0)]), both);
    assert_eq!(verify(&mut host, (producer.0, 1), &[("a", 0)]), [ErrorCode::ProducerFenced]);
    assert_eq!(verify(&mut host, (producer.0 + 1, 0), &[("a", 0)]), [ErrorCode::InvalidProducerIdMapping]);
    host.end("t", producer, true).expect("it is decided");
    assert_eq!(verify(&mut host, producer, &[("a", 0)]), [ErrorCode::ConcurrentTransactions]);
}

#[test]
fn an_unknown_partition_keeps_the_others_out() {
    let (mut host, producer) = open(0);
    let transaction = transaction("t", producer, &[("b", 0), ("b", 2)]);
    let response = host.call(Request::Add { transaction, epoch_each: false });
    assert_eq!(outcome(&response).0, [ErrorCode::OperationNotAttempted, ErrorCode::UnknownTopicOrPartition]);
    assert_eq!(host.describe("t").topics.len(), 1);
}

#[test]
fn markers_are_sent_until_they_are_written() {
    let (mut host, producer) = open(0);
    host.end("t", producer, true).expect("it is decided");
    let first = take(&mut host);
    host.respond_to_markers(&first, |_, partition| match partition.partition {
        0 => ErrorCode::None,
        _ => ErrorCode::NotLeaderOrFollower,
    });
    assert!(host.sent.is_empty(), "not at once");
    host.pass(Duration::from_millis(100));
    let second = take(&mut host);
    assert_eq!(targets(&second.request), names(&["a/1"], true));
    // The connection is lost.
    host.apply(coordinator::transactions::Event::MarkersAnswered { flight: second.flight, response: None });
    host.pass(Duration::from_millis(100));
    let third = take(&mut host);
    host.respond_to_markers(&second, |_, _| ErrorCode::None);
    assert_eq!(host.state("t").0, "PrepareCommit", "a late answer means nothing");
    host.respond_to_markers(&third, |_, _| ErrorCode::InvalidProducerEpoch);
    host.run();
    assert_eq!(host.state("t").0, "CompleteCommit");
}

#[test]
fn a_coordinator_that_was_replaced_leaves_the_rest_to_the_next() {
    let (mut host, producer) = open(0);
    host.end("t", producer, true).expect("it is decided");
    let sent = take(&mut host);
    host.respond_to_markers(&sent, |_, _| ErrorCode::TransactionCoordinatorFenced);
    host.pass(Duration::from_secs(60));
    assert!(host.sent.is_empty() && host.state("t").0 == "PrepareCommit");
}

#[test]
fn deleted_partitions_need_no_markers() {
    let (mut host, producer) = open(0);
    host.add("t", producer, &[("b", 1)]).expect("a further partition");
    host.set_image(image(0, &[("a", 1)]));
    host.end("t", producer, true).expect("it is decided");
    let sent = take(&mut host);
    assert_eq!(targets(&sent.request), names(&["a/0"], true));
    // The last one goes while its marker is under way.
    host.respond_to_markers(&sent, |_, _| ErrorCode::UnknownTopicOrPartition);
    host.set_image(image(0, &[]));
    host.pass(Duration::from_millis(100));
    assert_eq!(host.state("t").0, "CompleteCommit");
}

#[test]
fn markers_wait_for_a_leader() {
    let (mut host, producer) = open(0);
    host.image = std::sync::Arc::new(metadata::Image::new());
    let alive = image(0, &[("a", 2), ("b", 2)]);
    let dead = protocol::messages::FenceBrokerRecord { id: 1, epoch: 0, ..Default::default() };
    let fenced = alive.apply(Offset(100), protocol::LeaderEpoch(1), &[dead.into()]).0;
    host.set_image(std::sync::Arc::new(fenced));
    host.end("t", producer, false).expect("it is decided");
    host.pass(Duration::from_secs(60));
    assert!(host.sent.is_empty());
    host.set_image(alive);
    let sent = take(&mut host);
    assert_eq!((sent.broker, targets(&sent.request)), (NodeId(1), names(&["a/0", "a/1"], false)));
}

#[test]
fn a_new_coordinator_sends_the_markers_of_all_decided_transactions() {
    let (mut host, producer) = open(2);
    let other = host.init("u", NEW).expect("another id");
    host.add("u", other, &[("b", 0)]).expect("another transaction");
    host.end_with_epoch("t", producer, true).expect("it is decided");
    host.end("u", other, false).expect("it is decided");
    // The first coordinator got a response for one partition, which no record says.
    let sent = take(&mut host);
    host.respond_to_markers(&sent, |_, partition| match partition.partition {
        0 => ErrorCode::None,
        _ => ErrorCode::RequestTimedOut,
    });
    host.fail_over(host.end);
    let sent = take(&mut host);
    let mut all = names(&["a/0", "a/1"], true);
    all.extend(names(&["b/0"], false));
    assert_eq!(targets(&sent.request), all);
    assert!(sent.request.markers.iter().all(|marker| marker.coordinator_epoch == 2));
    host.respond_to_markers(&sent, |_, _| ErrorCode::None);
    host.run();
    assert_eq!((host.state("t").0, host.state("u").0), ("CompleteCommit".into(), "CompleteAbort".into()));
}

#[test]
fn markers_leave_only_for_committed_decisions() {
    let (mut host, producer) = open(0);
    host.commits = false;
    let ended = host.send(crate::transactions::host::end("t", producer, true, false));
    assert!(host.sent.is_empty() && !host.replies.contains_key(&ended));
    // The next coordinator has the record, too, and commits it later.
    let committed = host.high_watermark;
    host.fail_over(host.end);
    assert_eq!((host.sent.len(), host.high_watermark), (0, committed));
    host.commit(host.end);
    assert_eq!(targets(&take(&mut host).request), names(&["a/0", "a/1"], true));
}

#[test]
fn transactions_are_listed_by_state_producer_age_and_name() {
    let (mut host, producer) = open(0);
    host.init("other", NEW).expect("another id");
    host.pass(Duration::from_secs(5));
    let mut list = |request: ListTransactionsRequest| match host.call(Request::List(request)) {
        Response::List(response) => {
            let ids = response.transaction_states.iter().map(|it| it.transactional_id.to_string()).collect::<Vec<_>>();
            (response.error_code, ids.join(" "), response.unknown_state_filters.len())
        }
        other => panic!("no list: {other:?}"),
    };
    let all = ListTransactionsRequest::default();
    assert_eq!(list(all.clone()), (0, "other t".into(), 0));
    let states = |names: &[&str]| names.iter().map(|name| protocol::Str::from(*name)).collect();
    let of = |names: &[&str]| ListTransactionsRequest { state_filters: states(names), ..all.clone() };
    assert_eq!(list(of(&["Ongoing", "Dead", "ongoing"])), (0, "t".into(), 1));
    assert_eq!(list(ListTransactionsRequest { producer_id_filters: vec![producer.0], ..all.clone() }).1, "t");
    assert_eq!(list(ListTransactionsRequest { duration_filter: 5000, ..of(&["Ongoing"]) }).1, "");
    assert_eq!(list(ListTransactionsRequest { duration_filter: 4999, ..of(&["Ongoing"]) }).1, "t");
    let named = |pattern: &str| ListTransactionsRequest {
        transactional_id_pattern: Some(pattern.into()),
        ..ListTransactionsRequest::default()
    };
    assert_eq!(list(named("o.*")).1, "other");
    assert_eq!(list(named("the")).1, "", "a pattern matches whole names");
    assert_eq!(list(named("(")).0, ErrorCode::InvalidRegularExpression.code());
}

#[test]
fn only_a_coordinator_like_kafkas_refuses_a_partition_while_another_one_joins() {
    let second = |mut host: Host| {
        let producer = host.init("t", NEW).expect("a new id");
        host.commits = false;
        let [_, token] = [0, 1].map(|partition| {
            host.send(Request::Add { transaction: transaction("t", producer, &[("a", partition)]), epoch_each: true })
        });
        host.commit(host.end);
        outcome(&host.response(token)).0
    };
    let config = coordinator::transactions::Config { hold: Duration::from_millis(100), ..Default::default() };
    let new = || Host::with(config.clone(), image(2, &[("a", 2)]));
    assert_eq!(second(new()), [ErrorCode::None]);
    let mut host = new();
    host.machine = host.machine.like_kafka();
    assert_eq!(second(host), [ErrorCode::ConcurrentTransactions]);
}

#[test]
fn a_new_coordinator_verifies_nothing_by_an_older_state() {
    let (mut host, producer) = open(2);
    let known = host.high_watermark;
    assert_eq!(host.add("t", producer, &[("b", 0)]), Ok(()));
    host.commits = false;
    host.high_watermark = known;
    host.fail_over(host.end);
    for expected in [ErrorCode::ConcurrentTransactions, ErrorCode::None] {
        let mut transaction = transaction("t", producer, &[("b", 0)]);
        transaction.verify_only = true;
        assert_eq!(outcome(&host.call(Request::Add { transaction, epoch_each: true })).0, [expected]);
        host.commit(host.end);
    }
}
