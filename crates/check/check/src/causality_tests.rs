//! An event exempts only what it can have caused. Each test has a case at the limit in time or place, and one beyond.

use history::sample::{self, committed, orders};
use history::{
    ClientId, Deletion, GroupAct, Keep, Latest, LogStart, Loss, LossyElection, PartitionFacts, PartitionRead, Read,
    Reset, Retention, SendOutcome, Transaction, Value,
};
use protocol::run_time::SECOND;
use protocol::{LeaderEpoch, NodeId, Offset};

use crate::tests::Fixture;

/// A history with all facts of an idempotent producer. Each acknowledged record has its offset and the time of its
/// send, and takes 1 ns.
fn with_records(records: &[(i64, u64)]) -> Fixture {
    let mut fixture = Fixture::new(Keep::Committed);
    fixture.run.log_facts.to_mut().are_complete = true;
    fixture.run.history.to_mut().loads[0].idempotent = true;
    fixture.run.ended_ns = 60 * SECOND;
    for (id, &(offset, sent_ns)) in records.iter().enumerate() {
        fixture.acknowledged(id as u64, offset);
        fixture.run.history.to_mut().sends.change(id, |send| {
            send.intended_ns = sent_ns;
            send.sent_ns = sent_ns;
            send.done_ns = sent_ns + 1;
        });
    }
    fixture
}

fn facts(fixture: &mut Fixture) -> &mut PartitionFacts {
    fixture.run.log_facts.to_mut().of_mut(&orders())
}

fn elect_uncleanly(fixture: &mut Fixture, from: i64, to: i64, at_ns: u64) {
    facts(fixture).elections.push(LossyElection::new(LeaderEpoch(2), Offset(from)..Offset(to), at_ns, true));
}

/// A replica loses the offsets below 9 in a history that does not name elections.
fn lose_copy(fixture: &mut Fixture, at_ns: u64) {
    fixture.run.log_facts.to_mut().are_complete = false;
    fixture.run.setup.keep = Keep::Nothing;
    fixture.run.losses.push(Loss { node: NodeId(1), partition: orders(), from: Offset(0), to: Offset(9), at_ns });
}

fn read_at(fixture: &mut Fixture, offset: i64, id: u64, at_ns: u64) {
    fixture.run.history.to_mut().reads.push(Read { at_ns, ..sample::read(offset, id) });
}

/// In the end the log is empty, and starts at offset 1.
fn delete_first_record(fixture: &mut Fixture) {
    fixture.run.read_back.to_mut().partitions.insert(orders(), PartitionRead::new(Offset(1), Offset(1)));
}

fn request_deletion(fixture: &mut Fixture, answered_ns: Option<u64>) {
    fixture.run.history.to_mut().deletions.push(Deletion { partition: orders(), below: Offset(1), answered_ns });
}

fn holds(fixture: &Fixture, id: &str) -> bool {
    fixture.violated_rule(id).is_none()
}

#[test]
fn a_deletion_exempts_no_record_that_was_sent_after_its_response() {
    let violated_rule = |answered_ns| {
        let mut fixture = with_records(&[(0, 10)]);
        delete_first_record(&mut fixture);
        request_deletion(&mut fixture, answered_ns);
        fixture.violated_rule("C-ACK")
    };
    assert_eq!(violated_rule(Some(10)), None);
    assert_eq!(violated_rule(Some(9)).as_deref(), Some("acked-durable/deleted-early"));
    assert_eq!(violated_rule(None), None, "the history does not say when the request ended");
}

#[test]
fn a_deletion_exempts_only_what_a_leader_was_seen_to_delete_for_it() {
    let is_exempted = |requested_below: Option<i64>, is_lost: bool| {
        let mut fixture = with_records(&[(0, 10)]);
        delete_first_record(&mut fixture);
        request_deletion(&mut fixture, None);
        let mut start = LogStart::new(NodeId(1), Offset(1), 20);
        start.requested_below = requested_below.map(Offset);
        facts(&mut fixture).starts.push(start);
        facts(&mut fixture).deleted.push((Offset(0), Value::Of(0)));
        if is_lost {
            elect_uncleanly(&mut fixture, 0, 1, 15);
        }
        holds(&fixture, "C-ACK")
    };
    assert!(is_exempted(Some(1), false));
    assert!(!is_exempted(Some(0), false));
    assert!(is_exempted(None, false), "the history does not say why the log start moved");
    assert!(is_exempted(Some(0), true), "the log from before the election may have come back");
}

#[test]
fn a_lower_retention_exempts_no_earlier_deletion() {
    let is_exempted = |retention: Option<Retention>| {
        let mut fixture = with_records(&[(0, 0)]);
        fixture.run.setup.kept.insert("orders".to_owned(), Retention { ms: Some(1_000), bytes: Some(0) });
        delete_first_record(&mut fixture);
        let mut start = LogStart::new(NodeId(1), Offset(1), 2 * SECOND);
        start.retention = retention;
        facts(&mut fixture).starts.push(start);
        holds(&fixture, "C-ACK")
    };
    assert!(is_exempted(Some(Retention { ms: Some(2_000), bytes: None })));
    assert!(!is_exempted(Some(Retention { ms: Some(2_001), bytes: None })));
    assert!(is_exempted(Some(Retention { ms: None, bytes: Some(0) })));
    assert!(!is_exempted(Some(Retention { ms: None, bytes: Some(1) })));
    assert!(is_exempted(None), "the history does not say which limits applied");
}

#[test]
fn a_record_that_was_read_needs_a_reason_to_be_deleted() {
    let is_exempted = |answered_ns| {
        let mut fixture = with_records(&[(0, 10)]);
        fixture.run.history.to_mut().sends.change(0, |send| send.outcome = SendOutcome::Unknown(-1));
        read_at(&mut fixture, 0, 0, 20);
        delete_first_record(&mut fixture);
        request_deletion(&mut fixture, Some(answered_ns));
        holds(&fixture, "C-READ-HW")
    };
    assert!(is_exempted(30));
    assert!(!is_exempted(9));
}

#[test]
fn an_election_exempts_no_offset_that_had_two_records_before_it() {
    let is_exempted = |elected_ns| {
        let mut fixture = with_records(&[(0, 10), (0, 20)]);
        elect_uncleanly(&mut fixture, 0, 1, elected_ns);
        holds(&fixture, "C-OFF")
    };
    assert!(is_exempted(21));
    assert!(!is_exempted(22), "both records were acknowledged by then");
}

#[test]
fn an_election_exempts_no_gap_before_it_or_below_it() {
    let is_exempted = |lost_from, elected_ns| {
        let mut fixture = with_records(&[(0, 10), (3, 10)]);
        read_at(&mut fixture, 0, 0, 20);
        read_at(&mut fixture, 3, 1, 30);
        elect_uncleanly(&mut fixture, lost_from, 4, elected_ns);
        holds(&fixture, "C-CONT")
    };
    assert!(is_exempted(1, 30));
    assert!(!is_exempted(1, 31), "the consumer had skipped the offsets before");
    assert!(!is_exempted(2, 30), "every leader had offset 1");
}

#[test]
fn a_later_election_does_not_turn_compacted_offsets_into_a_gap() {
    // The record at offset 1 was sent after the election, and the consumer passed that offset before.
    let mut fixture = with_records(&[(0, 10), (2, 10), (1, 50)]);
    fixture.run.setup.compacted.insert("orders".to_owned(), 10_000);
    facts(&mut fixture).cleanings.push((15, Offset(3)));
    read_at(&mut fixture, 0, 0, 20);
    read_at(&mut fixture, 2, 1, 30);
    assert!(!holds(&fixture, "C-CONT"));

    elect_uncleanly(&mut fixture, 1, 3, 40);
    assert!(holds(&fixture, "C-CONT"));
}

#[test]
fn an_election_exempts_no_duplicate_whose_first_copy_it_kept() {
    let is_exempted = |lost_from| {
        let mut fixture = with_records(&[(0, 10)]);
        read_at(&mut fixture, 1, 0, 20);
        fixture.read_back(&[0]);
        elect_uncleanly(&mut fixture, lost_from, 2, 30);
        holds(&fixture, "C-DUP")
    };
    assert!(is_exempted(0));
    assert!(!is_exempted(1), "the lost log had both copies");
}

#[test]
fn the_loss_of_a_copy_exempts_no_earlier_end_offset() {
    let is_exempted = |lost_ns| {
        let mut fixture = with_records(&[]);
        for (offset, at_ns) in [(Offset(5), 10), (Offset(3), 20)] {
            let latest = Latest { partition: 0, offset, leader_epoch: LeaderEpoch(1), asked_ns: at_ns, at_ns };
            fixture.run.history.to_mut().latest.push(latest);
        }
        lose_copy(&mut fixture, lost_ns);
        holds(&fixture, "C-HWMONO")
    };
    assert!(is_exempted(20));
    assert!(!is_exempted(21));
}

#[test]
fn the_loss_of_a_copy_exempts_no_earlier_reordering() {
    let is_exempted = |lost_ns| {
        let mut fixture = with_records(&[(11, 10), (10, 10)]);
        let records = vec![(Offset(10), Value::Of(1)), (Offset(11), Value::Of(0))];
        let read = PartitionRead { records, ..PartitionRead::new(Offset(10), Offset(12)) };
        fixture.run.read_back.to_mut().partitions.insert(orders(), read);
        fixture.run.history.to_mut().loads[0].in_flight = 5;
        lose_copy(&mut fixture, lost_ns);
        holds(&fixture, "C-ORD")
    };
    assert!(is_exempted(11));
    assert!(!is_exempted(12), "both records were acknowledged by then");
}

/// All records have one key, and compaction passes their offsets at this time. The log is empty in the end.
fn compact(fixture: &mut Fixture, at_ns: u64) {
    fixture.run.setup.compacted.insert("orders".to_owned(), 10_000);
    fixture.run.history.to_mut().sends.change_all(|send| send.key = Some(1));
    facts(fixture).cleanings.push((at_ns, Offset(2)));
    fixture.run.read_back.to_mut().partitions.insert(orders(), PartitionRead::new(Offset(0), Offset(2)));
}

#[test]
fn a_compaction_exempts_no_record_that_was_sent_after_it() {
    let is_exempted = |id: &str, compacted_ns| {
        let mut fixture = with_records(&[(0, 10)]);
        compact(&mut fixture, compacted_ns);
        facts(&mut fixture).of_programs.push(Offset(1)..Offset(2));
        holds(&fixture, id)
    };
    for id in ["C-ACK", "C-CMP-KEY"] {
        assert!(is_exempted(id, 10), "{id}");
        assert!(!is_exempted(id, 9), "{id}");
    }
}

#[test]
fn a_lost_record_can_have_replaced_only_a_record_that_was_sent_before_the_loss() {
    let is_exempted = |other_sent_ns, elected_ns| {
        let mut fixture = with_records(&[(0, 20), (1, other_sent_ns)]);
        fixture.run.history.to_mut().sends.change(1, |send| send.outcome = SendOutcome::Unknown(-1));
        compact(&mut fixture, 30);
        elect_uncleanly(&mut fixture, 1, 2, elected_ns);
        holds(&fixture, "C-CMP-KEY")
    };
    assert!(is_exempted(10, 20));
    assert!(!is_exempted(10, 19), "the missing record was sent after the election");
    assert!(is_exempted(30, 40));
    assert!(!is_exempted(31, 40), "the lost record was sent after the compaction");
}

/// The log has three records that were sent at `sent_ns`. A group reads the first at 50, and the third at 60.
fn with_skipping_group(sent_ns: u64) -> Fixture {
    let mut fixture = with_records(&[(0, sent_ns), (1, sent_ns), (2, sent_ns)]);
    fixture.read_back(&[0, 1, 2]);
    read_at(&mut fixture, 0, 0, 50);
    read_at(&mut fixture, 2, 2, 60);

    let history = fixture.run.history.to_mut();
    history.loads[1].group = sample::group(Vec::new()).loads.remove(0).group;
    add_step(&mut fixture, 1, GroupAct::Started);
    fixture
}

fn add_step(fixture: &mut Fixture, at_ns: u64, what: GroupAct) {
    let mut step = sample::step(at_ns, 0, what);
    step.load = 1;
    fixture.run.history.to_mut().groups.push(step);
}

#[test]
fn an_election_exempts_no_record_that_a_group_skips_in_the_new_log() {
    let is_exempted = |sent_ns, committed_ns| {
        let mut fixture = with_skipping_group(sent_ns);
        elect_uncleanly(&mut fixture, 0, 3, 20);
        add_step(&mut fixture, committed_ns, committed(2, committed_ns));
        holds(&fixture, "C-GRP-LOSS")
    };
    assert!(is_exempted(20, 55));
    assert!(!is_exempted(21, 55));
    assert!(is_exempted(21, 15), "the group had committed that offset in the old log");
}

#[test]
fn an_election_exempts_no_commit_that_overshoots_the_new_log() {
    let is_exempted = |sent_ns| {
        let mut fixture = with_skipping_group(sent_ns);
        read_at(&mut fixture, 1, 1, 55);
        elect_uncleanly(&mut fixture, 0, 9, 20);
        add_step(&mut fixture, 70, committed(5, 70));
        holds(&fixture, "C-GRP-LOSS")
    };
    assert!(is_exempted(20));
    assert!(!is_exempted(21));
}

#[test]
fn an_election_exempts_no_record_that_a_consumer_of_transactions_skips_in_the_new_log() {
    let is_exempted = |first_sent_ns| {
        let mut fixture = with_skipping_group(30);
        fixture.run.setup.transacted.push("orders".to_owned());
        fixture.run.history.to_mut().transactions.push(Transaction::default());
        fixture.run.history.to_mut().sends.change(0, |send| send.sent_ns = first_sent_ns);
        elect_uncleanly(&mut fixture, 0, 3, 20);
        holds(&fixture, "C-TXN-ISO")
    };
    assert!(is_exempted(20));
    assert!(!is_exempted(21));
}

#[test]
fn a_reset_exempts_no_record_that_the_group_had_skipped_before() {
    let is_exempted = |at_ns| {
        let mut fixture = with_skipping_group(10);
        let reset = Reset { member: ClientId::new(1, 0), partition: 0, passed: Offset(0)..Offset(3), at_ns };
        fixture.run.history.to_mut().resets.push(reset);
        holds(&fixture, "C-GRP-LOSS")
    };
    assert!(is_exempted(60));
    assert!(!is_exempted(61));
}

#[test]
fn a_log_start_exempts_no_skipped_record_that_was_sent_after_it() {
    let is_exempted = |at_ns| {
        let mut fixture = with_skipping_group(10);
        facts(&mut fixture).starts.push(LogStart::new(NodeId(1), Offset(2), at_ns));
        holds(&fixture, "C-GRP-LOSS")
    };
    assert!(is_exempted(10));
    assert!(!is_exempted(9));
}
