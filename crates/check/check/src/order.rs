//! C-ORD: the acknowledged records of one producer lie in a partition in the order in which they were sent.
//!
//! Kafka guarantees this to a producer with one request in flight, and to an idempotent producer with up to five.
//!
//! Without idempotence only acknowledged offsets are checked: a request that was stuck on an abandoned connection may
//! be appended once more, later, and records with unknown outcomes may lie anywhere. With idempotence every record
//! that is there lies in its order, whatever its client was told. The exception is a leader that had
//! [forgotten](crate::forgotten) the producer: it accepts whichever of several requests arrives first.
//!
//! With acks=0 no request is repeated, so records that went over one connection lie in their order.

use collections::{SortedMap, SortedSet};
use history::{ClientId, LoadInfo, Run, Seconds, SendOutcome, SendRef, Value};
use protocol::{Offset, TopicPartition};

use crate::forgotten::Forgotten;
use crate::judgement::{Judgement, Violation};
use crate::lost::taken;
use crate::rule::rules;
use crate::tally::Tally;

rules! {
    OTHER_ORDER = "producer-order/other-order",
        "a producer's records are stored in a different order than they were sent", tags: [ClientHarm, DataLoss];
}

/// Whether the producers of a load are guaranteed an order.
fn ordered(load: &LoadInfo) -> bool {
    load.produces && (load.in_flight == 1 || load.idempotent && load.in_flight <= 5)
}

type Session<'a> = (ClientId, &'a TopicPartition);

fn session(send: SendRef<'_>) -> Session<'_> {
    (send.client_id(), send.partition)
}

pub fn judge(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    let forgotten = Forgotten::new(run);
    let load_of = |send: SendRef<'_>| run.history.loads.get(usize::from(send.load)).filter(|load| ordered(load));
    let sends = || {
        run.history.sends.iter().filter(|send| load_of(*send).is_some()).filter_map(|send| match send.outcome {
            SendOutcome::Ok(offset) if offset >= Offset::ZERO => Some((send, offset)),
            _ => None,
        })
    };
    let mut last: SortedMap<Session<'_>, Offset> = SortedMap::new();
    let mut suspects = SortedSet::new();
    for (send, offset) in sends() {
        tally.judged += 1;
        if last.insert(session(send), offset).is_some_and(|before| before >= offset) {
            suspects.insert(session(send));
        }
    }
    // A lost record has no place in any order. C-ACK and C-ACK1 check whether it was allowed to be lost.
    let is_there = |send: SendRef<'_>, offset: Offset| match run
        .read_back
        .partitions
        .get(send.partition)
        .filter(|read| read.incomplete.is_none())
    {
        Some(read) if offset >= read.start => read.at(offset) == Some(Value::Of(send.id)),
        _ => send.acks == -1 && taken(run, send.partition, offset..=offset, send.sent_ns).is_none(),
    };
    let mut last: SortedMap<Session<'_>, (SendRef<'_>, Offset)> = SortedMap::new();
    if !suspects.is_empty() {
        for (send, offset) in sends().filter(|(send, _)| suspects.contains(&session(*send))) {
            if !is_there(send, offset) {
                continue;
            }
            if let Some((first, before)) = last.insert(session(send), (send, offset))
                && before >= offset
            {
                // With one request in flight, acknowledged records are in order whatever the leader knows.
                let is_pipelined = load_of(send).is_some_and(|load| load.in_flight > 1);
                let exemption = if is_pipelined { forgotten.before(first, send.partition, before) } else { None };
                tally.violation_unless(exemption, || out_of_order(run, (first, before), (send, offset)));
            }
        }
    }
    for (partition, records) in run.logs() {
        let mut last = SortedMap::new();
        for (offset, value) in records {
            let Some(send) = run.history.send_of(*value) else { continue };
            if !load_of(send).is_some_and(|load| load.idempotent || send.connection.is_some()) {
                continue;
            }
            tally.judged += u64::from(send.outcome != SendOutcome::Ok(*offset));
            if let Some(first) = last.insert((send.client_id(), send.connection), (send, *offset))
                && first.0.id > send.id
            {
                let exemption =
                    if send.connection.is_none() { forgotten.before(send, partition, *offset) } else { None };
                tally.violation_unless(exemption, || out_of_order(run, (send, *offset), first));
            }
        }
    }
    tally.verdict("no producer with an ordering guarantee received an acknowledgement")
}

fn out_of_order(run: &Run<'_>, first: (SendRef<'_>, Offset), then: (SendRef<'_>, Offset)) -> Violation {
    let line = |(send, offset): (SendRef<'_>, Offset)| {
        let seen = if send.outcome == SendOutcome::Ok(offset) { "acknowledged" } else { "found" };
        format!("at {}, {seen} at offset {}", Seconds(send.sent_ns), offset.0)
    };
    let mut violation = Violation::of(OTHER_ORDER)
        .about_offsets([first.1, then.1])
        .about_times([first.0.sent_ns, then.0.sent_ns])
        .with("producer", format!("{} to {}", run.history.client(first.0.load, first.0.client), first.0.partition))
        .with("first sent", line(first))
        .with("then sent", line(then));
    violation.partition = Some(first.0.partition.clone());
    violation.at_ns = Some(then.0.done_ns);
    violation
}

#[cfg(test)]
mod tests {
    use history::sample::orders;
    use history::{Keep, PartitionRead};
    use protocol::NodeId;

    use super::*;
    use crate::tests::Fixture;

    fn judge(offsets: &[i64], change: impl FnOnce(&mut Fixture)) -> Option<String> {
        let mut fixture = Fixture::new(Keep::Committed);
        for (id, offset) in (0..).zip(offsets) {
            fixture.acknowledged(id, *offset);
        }
        change(&mut fixture);
        fixture.violated_rule("C-ORD")
    }

    const BROKEN: Option<&str> = Some("producer-order/other-order");

    #[test]
    fn rising_offsets_are_in_order() {
        assert_eq!(judge(&[0, 1, 5], |_| {}), None);
        assert_eq!(judge(&[0, 2, 1], |_| {}).as_deref(), BROKEN);
        assert_eq!(judge(&[0, 1, 1], |_| {}).as_deref(), BROKEN);
    }

    #[test]
    fn different_producers_have_no_common_order() {
        assert_eq!(
            judge(&[1, 0], |fixture| fixture.run.history.to_mut().sends.change(1, |send| send.client = 1)),
            None
        );
        let unknown = |fixture: &mut Fixture| {
            fixture.run.history.to_mut().sends.change(1, |send| send.outcome = SendOutcome::Unknown(7))
        };
        assert_eq!(judge(&[0, 5, 1], unknown), None);
    }

    #[test]
    fn idempotence_orders_unknown_outcomes() {
        let read = |idempotent, values: [u64; 3]| {
            move |fixture: &mut Fixture| {
                fixture.run.history.to_mut().loads[0].idempotent = idempotent;
                fixture.run.history.to_mut().sends.change(1, |send| send.outcome = SendOutcome::Unknown(7));
                fixture.read_back(&values);
            }
        };
        assert_eq!(judge(&[0, 1, 2], read(true, [0, 1, 2])), None);
        assert_eq!(judge(&[0, 1, 1], read(true, [0, 2, 1])).as_deref(), BROKEN);
        assert_eq!(judge(&[0, 1, 1], read(false, [0, 2, 1])), None);
    }

    #[test]
    fn acks_zero_keeps_the_order_of_a_connection() {
        let judge = |values: [u64; 3], connections: [u64; 3], in_flight| {
            let mut fixture = Fixture::new(Keep::Committed);
            fixture.run.history.to_mut().loads[0].in_flight = in_flight;
            for (id, opened) in (0..).zip(connections) {
                fixture.sent(id, 0, SendOutcome::Ok(Offset::NONE));
                fixture
                    .run
                    .history
                    .to_mut()
                    .sends
                    .change(id as usize, |send| send.connection = Some((NodeId(1), opened)));
            }
            fixture.read_back(&values);
            fixture.violated_rule("C-ORD")
        };
        assert_eq!(judge([0, 1, 2], [7, 7, 7], 1), None);
        assert_eq!(judge([0, 2, 1], [7, 7, 7], 1).as_deref(), BROKEN);
        assert_eq!(judge([0, 2, 1], [7, 7, 8], 1), None, "the last one came over another");
        assert_eq!(judge([0, 2, 1], [7, 7, 7], 2), None, "the second may have been handed over last");
    }

    #[test]
    fn without_idempotence_requests_in_flight_have_no_order() {
        let guarantee = |in_flight, idempotent| {
            judge(&[1, 0], |fixture| {
                fixture.run.history.to_mut().loads[0].in_flight = in_flight;
                fixture.run.history.to_mut().loads[0].idempotent = idempotent;
            })
        };
        assert_eq!(guarantee(2, false), None);
        assert_eq!(guarantee(5, true).as_deref(), BROKEN);
        assert_eq!(guarantee(6, true), None);
    }

    #[test]
    fn a_recreated_topic_takes_whichever_request_comes_first() {
        let judge = |in_flight| {
            judge(&[1, 0], |fixture| {
                fixture.run.history.to_mut().loads[0].in_flight = in_flight;
                fixture.run.history.to_mut().loads[0].idempotent = true;
                let again = TopicPartition::new("orders~2", 0);
                fixture.run.history.to_mut().sends.rename(|partition| *partition = again.clone());
            })
        };
        assert_eq!(judge(5), None);
        assert_eq!(judge(1).as_deref(), BROKEN);
    }

    #[test]
    fn lost_records_do_not_count_for_the_order() {
        let read = |values: Vec<(Offset, Value)>| {
            move |fixture: &mut Fixture| {
                let start = Offset(0);
                let end = Offset(3);
                let read = PartitionRead { records: values, ..PartitionRead::new(start, end) };
                fixture.run.read_back.to_mut().partitions.insert(orders(), read);
            }
        };
        // Send 1 was acknowledged at offset 2 and lost; sends 2 and 3 were then written at offsets 1 and 2.
        let records = vec![(Offset(0), Value::Of(0)), (Offset(1), Value::Of(2)), (Offset(2), Value::Of(3))];
        assert_eq!(judge(&[0, 2, 1, 2], read(records)), None);
        let records = vec![(Offset(0), Value::Of(0)), (Offset(1), Value::Of(2)), (Offset(2), Value::Of(1))];
        assert_eq!(judge(&[0, 2, 1], read(records)).as_deref(), BROKEN);
    }
}
