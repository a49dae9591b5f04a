//! `producer-order` (C-ORD): a partition stores the records of one producer in the order in which they were sent.
//!
//! Kafka guarantees this to a producer with one request in flight, and to an idempotent producer with up to five.
//!
//! Without idempotence only the acknowledged offsets are checked. A request that was stuck on an abandoned connection
//! may be appended again later, and records with unknown outcomes may be anywhere in the log.
//!
//! With idempotence every stored record must be in order, whatever response the producer got. The exception is a leader
//! that has [lost the producer's state](crate::producer_state): it accepts whichever request arrives first.
//!
//! With acks=0 no request is retried, so the records that were sent over one connection must be in order.

use collections::{SortedMap, SortedSet};
use history::{ACKS_ALL, ClientId, LoadInfo, Run, Seconds, SendOutcome, SendRef, Value};
use protocol::{Offset, TopicPartition};

use crate::data_loss::find_loss_exemption;
use crate::judgement::{Judgement, Violation};
use crate::producer_state::ProducerStateLosses;
use crate::rule::rules;
use crate::tally::Tally;

rules! {
    OUT_OF_ORDER = "producer-order/other-order",
        "a producer's records are stored in a different order than they were sent", tags: [ClientHarm, DataLoss];
}

/// The highest `max.in.flight.requests.per.connection` at which Kafka keeps an idempotent producer's records in order.
const MAX_IN_FLIGHT_WITH_IDEMPOTENCE: u32 = 5;

/// The workload of a send, if Kafka guarantees an order to the producers of that workload.
fn ordered_workload<'a>(run: &'a Run<'_>, send: SendRef<'_>) -> Option<&'a LoadInfo> {
    let workload = run.history.loads.get(usize::from(send.load))?;
    let is_ordered =
        workload.in_flight == 1 || workload.idempotent && workload.in_flight <= MAX_IN_FLIGHT_WITH_IDEMPOTENCE;
    (workload.produces && is_ordered).then_some(workload)
}

/// Records have a guaranteed order only within one producer and one partition.
type ProducerPartition<'a> = (ClientId, &'a TopicPartition);

fn producer_partition(send: SendRef<'_>) -> ProducerPartition<'_> {
    (send.client_id(), send.partition)
}

/// Checks the order of the acknowledged offsets, and the order of the records in the logs.
pub(crate) fn check_producer_order(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    let state_losses = ProducerStateLosses::new(run);
    check_acknowledged_offsets(run, &state_losses, tally);
    check_stored_records(run, &state_losses, tally);
    tally.take_judgement("no producer with an ordering guarantee received an acknowledgement")
}

/// Checks that each producer's later sends were acknowledged with higher offsets.
fn check_acknowledged_offsets(run: &Run<'_>, state_losses: &ProducerStateLosses<'_>, tally: &mut Tally) {
    let acknowledged_sends = || {
        let ordered_sends = run.history.sends.iter().filter(|send| ordered_workload(run, *send).is_some());
        ordered_sends.filter_map(|send| match send.outcome {
            SendOutcome::Ok(offset) if offset >= Offset::ZERO => Some((send, offset)),
            _ => None,
        })
    };

    // A cheap first pass finds the producers whose offsets do not increase.
    let mut last_offsets: SortedMap<ProducerPartition<'_>, Offset> = SortedMap::new();
    let mut suspects = SortedSet::new();
    for (send, offset) in acknowledged_sends() {
        tally.checked += 1;
        if last_offsets.insert(producer_partition(send), offset).is_some_and(|previous| previous >= offset) {
            suspects.insert(producer_partition(send));
        }
    }
    if suspects.is_empty() {
        return;
    }

    // The second pass ignores lost records, whose offsets were reused. `acked-durable` and `acks-one` check whether the
    // loss was permitted.
    let mut last_stored: SortedMap<ProducerPartition<'_>, (SendRef<'_>, Offset)> = SortedMap::new();
    for (send, offset) in acknowledged_sends().filter(|(send, _)| suspects.contains(&producer_partition(*send))) {
        if !was_kept(run, send, offset) {
            continue;
        }
        if let Some((earlier_send, earlier_offset)) = last_stored.insert(producer_partition(send), (send, offset))
            && earlier_offset >= offset
        {
            // With one request in flight, acknowledged records are in order even if the leader has lost the producer's
            // state.
            let is_pipelined = ordered_workload(run, send).is_some_and(|workload| workload.in_flight > 1);
            let exemption = if is_pipelined {
                state_losses.reordering_exemption(earlier_send, send.partition, earlier_offset)
            } else {
                None
            };
            tally.violation_unless(exemption, || order_violation(run, (earlier_send, earlier_offset), (send, offset)));
        }
    }
}

/// Whether an acknowledged record stayed at its offset. Outside the read-back, that is assumed for a record with
/// acks=all unless a permitted loss includes the offset.
fn was_kept(run: &Run<'_>, send: SendRef<'_>, offset: Offset) -> bool {
    match run.read_back.partitions.get(send.partition) {
        Some(log) if log.incomplete.is_none() && offset >= log.start => log.at(offset) == Some(Value::Of(send.id)),
        _ => send.acks == ACKS_ALL && find_loss_exemption(run, send.partition, offset..=offset, send.sent_ns).is_none(),
    }
}

/// Checks the order in the logs themselves, for idempotent producers and for each connection of a producer with acks=0.
fn check_stored_records(run: &Run<'_>, state_losses: &ProducerStateLosses<'_>, tally: &mut Tally) {
    for (partition, records) in run.logs() {
        let mut last_stored = SortedMap::new();
        for (offset, value) in records {
            let Some(send) = run.history.send_of(*value) else { continue };
            // Only sends with acks=0 record their connection.
            if !ordered_workload(run, send).is_some_and(|workload| workload.idempotent || send.connection.is_some()) {
                continue;
            }

            // A record at its acknowledged offset was already counted by `check_acknowledged_offsets`.
            tally.checked += u64::from(send.outcome != SendOutcome::Ok(*offset));
            if let Some((previous, previous_offset)) =
                last_stored.insert((send.client_id(), send.connection), (send, *offset))
                && previous.id > send.id
            {
                let exemption = if send.connection.is_none() {
                    state_losses.reordering_exemption(send, partition, *offset)
                } else {
                    None
                };
                tally
                    .violation_unless(exemption, || order_violation(run, (send, *offset), (previous, previous_offset)));
            }
        }
    }
}

/// Describes two records that are out of order. Each argument is a send with its offset.
fn order_violation(
    run: &Run<'_>,
    (earlier, earlier_offset): (SendRef<'_>, Offset),
    (later, later_offset): (SendRef<'_>, Offset),
) -> Violation {
    let describe = |send: SendRef<'_>, offset: Offset| {
        let source = if send.outcome == SendOutcome::Ok(offset) { "acknowledged" } else { "found" };
        format!("at {}, {source} at offset {}", Seconds(send.sent_ns), offset.0)
    };
    let mut violation = Violation::of(OUT_OF_ORDER)
        .about_offsets([earlier_offset, later_offset])
        .about_times([earlier.sent_ns, later.sent_ns])
        .with("producer", format!("{} to {}", run.history.client(earlier.load, earlier.client), earlier.partition))
        .with("first sent", describe(earlier, earlier_offset))
        .with("then sent", describe(later, later_offset));
    violation.partition = Some(earlier.partition.clone());
    violation.at_ns = Some(later.done_ns);
    violation
}

#[cfg(test)]
mod tests {
    use history::Keep;
    use protocol::NodeId;

    use super::*;
    use crate::fixture::{Fixture, RECREATED_ORDERS, TIMED_OUT};

    const REORDERED: Option<&str> = Some("producer-order/other-order");

    /// Returns the violated rule for a producer whose successive records were acknowledged at these offsets. Unless
    /// `change` says otherwise, the producer is not idempotent and has one request in flight.
    fn violated_rule(acknowledged_offsets: &[i64], change: impl FnOnce(&mut Fixture)) -> Option<&'static str> {
        let mut fixture = Fixture::new(Keep::Committed);
        for (id, offset) in (0..).zip(acknowledged_offsets) {
            fixture.add_acknowledged(id, *offset);
        }
        change(&mut fixture);
        fixture.violated_rule("producer-order")
    }

    #[test]
    fn acknowledged_offsets_that_do_not_increase_are_a_violation() {
        assert_eq!(violated_rule(&[0, 1, 5], |_| {}), None);
        assert_eq!(violated_rule(&[0, 2, 1], |_| {}), REORDERED);
        assert_eq!(violated_rule(&[0, 1, 1], |_| {}), REORDERED);
    }

    #[test]
    fn records_of_other_producers_and_unacknowledged_records_have_no_required_order() {
        assert_eq!(violated_rule(&[1, 0], |fixture| fixture.change_send(1, |send| send.client = 1)), None);
        assert_eq!(violated_rule(&[0, 5, 1], |fixture| fixture.change_send(1, |send| send.outcome = TIMED_OUT)), None);
    }

    #[test]
    fn a_record_that_timed_out_must_be_stored_in_order_only_with_idempotence() {
        let second_timed_out = |is_idempotent, final_log: [u64; 3]| {
            move |fixture: &mut Fixture| {
                fixture.history().loads[0].idempotent = is_idempotent;
                fixture.change_send(1, |send| send.outcome = TIMED_OUT);
                fixture.set_final_log(&final_log);
            }
        };
        assert_eq!(violated_rule(&[0, 1, 2], second_timed_out(true, [0, 1, 2])), None);
        assert_eq!(violated_rule(&[0, 1, 1], second_timed_out(true, [0, 2, 1])), REORDERED);
        assert_eq!(violated_rule(&[0, 1, 1], second_timed_out(false, [0, 2, 1])), None, "not idempotent");
    }

    #[test]
    fn records_with_acks_zero_must_be_in_order_only_within_one_connection() {
        // A connection is identified by the time at which it was opened.
        let violated_rule = |final_log: [u64; 3], connection_of_send: [u64; 3], max_in_flight| {
            let mut fixture = Fixture::new(Keep::Committed);
            fixture.history().loads[0].in_flight = max_in_flight;
            for (id, opened_ns) in (0..).zip(connection_of_send) {
                fixture.add_send(id, 0, SendOutcome::Ok(Offset::NONE));
                fixture.change_send(id, |send| send.connection = Some((NodeId(1), opened_ns)));
            }
            fixture.set_final_log(&final_log);
            fixture.violated_rule("producer-order")
        };
        let one_connection = [7, 7, 7];
        assert_eq!(violated_rule([0, 1, 2], one_connection, 1), None);
        assert_eq!(violated_rule([0, 2, 1], one_connection, 1), REORDERED);
        assert_eq!(violated_rule([0, 2, 1], [7, 7, 8], 1), None, "the last record used another connection");
        assert_eq!(violated_rule([0, 2, 1], one_connection, 2), None, "with two requests in flight there is no order");
    }

    #[test]
    fn several_requests_in_flight_keep_their_order_only_with_idempotence_and_up_to_five() {
        let swapped = |max_in_flight, is_idempotent| {
            violated_rule(&[1, 0], |fixture| {
                fixture.history().loads[0].in_flight = max_in_flight;
                fixture.history().loads[0].idempotent = is_idempotent;
            })
        };
        assert_eq!(swapped(2, false), None);
        assert_eq!(swapped(5, true), REORDERED);
        assert_eq!(swapped(6, true), None);
    }

    #[test]
    fn a_recreated_topic_may_reorder_requests_that_are_in_flight_together() {
        let swapped = |max_in_flight| {
            violated_rule(&[1, 0], |fixture| {
                fixture.history().loads[0].in_flight = max_in_flight;
                fixture.history().loads[0].idempotent = true;
                fixture.history().sends.rename(|partition| *partition = TopicPartition::new(RECREATED_ORDERS, 0));
            })
        };
        assert_eq!(swapped(5), None);
        assert_eq!(swapped(1), REORDERED);
    }

    #[test]
    fn the_offset_of_a_lost_record_is_ignored_for_the_order() {
        // Record 1 was acknowledged at offset 2 and lost. Records 2 and 3 were then written at offsets 1 and 2.
        assert_eq!(violated_rule(&[0, 2, 1, 2], |fixture| fixture.set_final_log(&[0, 2, 3])), None);
        // Here record 1 was kept, so it is stored after record 2.
        assert_eq!(violated_rule(&[0, 2, 1], |fixture| fixture.set_final_log(&[0, 2, 1])), REORDERED);
    }
}
