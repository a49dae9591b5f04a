//! Each exemption holds and is counted inside its event, and fails just outside it.

use history::sample::orders;
use history::{
    ClientId, Forgetting, ForgottenProducer, Keep, Latest, LogStart, Lookup, Loss, LossyElection, PartitionFacts,
    PartitionRead, Recovery, Retention, SendOutcome, Transaction, Upset, UpsetBy, Value, WrongClock,
};
use protocol::{ErrorCode, LeaderEpoch, NodeId, Offset, Timestamp};

use crate::age::WRONG_CLOCK;
use crate::fate::UNSEEN;
use crate::judge::judge_of;
use crate::judgement::Judgement;
use crate::keyed::{COMPACTED, REPLACED_BY_PROGRAM};
use crate::lost::{FROM_DISK, UNCLEAN};
use crate::tally::Tally;
use crate::tests::Fixture;

const S: u64 = 1_000_000_000;

/// The number of checked items, and the reasons of the others. `None` if the guarantee is violated.
type Outcome = Option<(u64, Vec<&'static str>)>;

impl Fixture {
    /// A history with all facts, in which these values were acknowledged from offset 0 on.
    fn watched(keep: Keep, acknowledged: u64) -> Self {
        let mut fixture = Self::new(keep);
        fixture.run.log_facts.to_mut().are_complete = true;
        fixture.run.history.to_mut().loads[0].idempotent = true;
        fixture.run.ended_ns = 60 * S;
        for id in 0..acknowledged {
            fixture.acknowledged(id, id.cast_signed());
        }
        fixture
    }

    fn facts(&mut self) -> &mut PartitionFacts {
        self.run.log_facts.to_mut().of_mut(&orders())
    }

    fn elect(&mut self, from: i64, to: i64, at_ns: u64, is_unclean: bool) {
        self.facts().elections.push(LossyElection::new(LeaderEpoch(2), Offset(from)..Offset(to), at_ns, is_unclean));
    }

    fn left(&mut self, start: i64, end: i64, records: &[(i64, u64)]) {
        let records = records.iter().map(|(offset, id)| (Offset(*offset), Value::Of(*id))).collect();
        let read = PartitionRead { records, ..PartitionRead::new(Offset(start), Offset(end)) };
        self.run.read_back.to_mut().partitions.insert(orders(), read);
    }

    fn outcome(&self, id: &str) -> Outcome {
        let mut tally = Tally::default();
        let judged = match judge_of(id).expect("a check")(&self.run, &mut tally) {
            Judgement::Violated(_) => return None,
            Judgement::Held { judged } => judged,
            Judgement::NothingToJudge { .. } => 0,
        };
        Some((judged, tally.excused.into_keys().map(|reason| reason.id).collect()))
    }
}

#[expect(clippy::unnecessary_wraps, reason = "it is compared with outcomes")]
fn exempted(checked: u64, id: &'static str) -> Outcome {
    Some((checked, vec![id]))
}

#[test]
fn an_election_exempts_the_offsets_that_it_took_from_records_sent_before() {
    let lost = |id: &str, keep, from, at_ns, is_unclean| {
        let mut fixture = Fixture::watched(keep, 2);
        fixture.read(1, 1);
        fixture.read_back(&[0]);
        fixture.elect(from, 3, at_ns, is_unclean);
        fixture.outcome(id)
    };
    for (id, checked) in [("C-ACK", 1), ("C-READ-HW", 0)] {
        assert_eq!(lost(id, Keep::Committed, 1, 5, true), exempted(checked, UNCLEAN.id));
        assert_eq!(lost(id, Keep::Nothing, 1, 5, false), exempted(checked, FROM_DISK.id));
        assert_eq!(lost(id, Keep::Committed, 1, 5, false), None, "the budget allows no loss from disks");
        assert_eq!(lost(id, Keep::Nothing, 2, 5, true), None, "the leader had this offset");
        assert_eq!(lost(id, Keep::Nothing, 1, 0, true), None, "the record was sent later");
    }
}

#[test]
fn the_loss_of_a_copy_exempts_only_where_elections_are_unknown() {
    let mut fixture = Fixture::watched(Keep::Nothing, 1);
    fixture.read_back(&[]);
    fixture.run.losses.push(Loss { node: NodeId(1), partition: orders(), from: Offset(0), to: Offset(1), at_ns: 5 });
    assert_eq!(fixture.outcome("C-ACK"), None);
    fixture.run.log_facts.to_mut().are_complete = false;
    assert_eq!(fixture.judge("C-ACK"), Judgement::NothingToJudge { why: "every item was exempt".to_owned() });
}

#[test]
fn a_lost_offset_has_one_record_afterwards() {
    let seen = |ids: &[u64]| {
        let mut fixture = Fixture::watched(Keep::Committed, 3);
        for index in 1..3 {
            fixture.run.history.to_mut().sends.change(index, |send| send.sent_ns = 7);
        }
        fixture.elect(0, 1, 5, true);
        for id in ids {
            fixture.read(0, *id);
        }
        (fixture.outcome("C-OFF"), fixture.outcome("C-CONT").is_some())
    };
    assert_eq!(seen(&[0, 1]), (exempted(4, UNCLEAN.id), true));
    assert_eq!(seen(&[1, 2]), (None, false));
}

#[test]
fn an_end_goes_back_only_to_what_an_election_took() {
    let ends = |ends: &[(i32, i64)]| {
        let mut fixture = Fixture::watched(Keep::Committed, 0);
        fixture.elect(5, 9, 1, true);
        for (at_ns, (epoch, end)) in (0..).zip(ends) {
            let leader_epoch = LeaderEpoch(*epoch);
            let latest = Latest { partition: 0, offset: Offset(*end), leader_epoch, asked_ns: at_ns, at_ns };
            fixture.run.history.to_mut().latest.push(latest);
        }
        fixture.outcome("C-HWMONO")
    };
    assert_eq!(ends(&[(1, 9), (2, 5)]), exempted(1, UNCLEAN.id));
    assert_eq!(ends(&[(1, 9), (2, 4)]), None);
    assert_eq!(ends(&[(1, 9), (2, 7), (3, 6)]), None);
    assert_eq!(ends(&[(1, 9), (1, 5)]), None);
}

#[test]
fn a_duplicate_needs_a_leader_that_forgot_its_producer_between_the_copies() {
    let twice = |id: &str, client, below, from, at_ns| {
        let mut fixture = Fixture::watched(Keep::Committed, 3);
        fixture.run.setup.producers_expire_ms = Some(3_000);
        fixture.read_back(&[0, 1, 2, 1]);
        let client = ClientId::new(0, client);
        let fact = ForgottenProducer::new(client, Offset(below), Offset(from), at_ns, Forgetting::Expiry);
        fixture.facts().forgotten.push(fact);
        fixture.outcome(id)
    };
    // C-DUP counts records, of which one is exempted; C-ORD counts their copies.
    for (id, checked) in [("C-DUP", 2), ("C-ORD", 3)] {
        assert_eq!(twice(id, 0, 2, 3, 5), exempted(checked, "producer-expired-on-leader"));
        assert_eq!(twice(id, 1, 2, 3, 5), None, "it forgot another producer");
        assert_eq!(twice(id, 0, 2, 4, 5), None, "it forgot it later");
        assert_eq!(twice(id, 0, 2, 3, 0), None, "the record did not exist yet");
    }
    assert_eq!(twice("C-DUP", 0, 1, 1, 5), None, "it forgot it before the first copy");
}

// uses: producer-expired-on-leader
#[test]
fn a_record_may_be_given_up_only_with_a_repeat_that_was_refused_after_an_expiry() {
    // Both records are sent at 1 and given up at 1000, which is when they are due.
    let given_up = |change: fn(&mut [history::Send], &mut [ForgottenProducer])| {
        let mut fixture = Fixture::watched(Keep::Service, 0);
        fixture.run.recovery = Some(Recovery::new(0, S, 999));
        fixture.run.loads_ended_ns = S;
        fixture.sent(0, -1, SendOutcome::Unknown(ErrorCode::OutOfOrderSequenceNumber.code()));
        fixture.sent(1, -1, SendOutcome::Unknown(-1));
        fixture.read_back(&[0, 1]);
        let mut facts = [(1, 1), (2, 1_000)].map(|(from, at_ns)| {
            ForgottenProducer::new(ClientId::new(0, 0), Offset(1), Offset(from), at_ns, Forgetting::Expiry)
        });
        fixture.run.history.to_mut().sends.edit(|sends| change(sends, &mut facts));
        fixture.facts().forgotten.extend(facts);
        fixture.outcome("C-LIVE").map(|(_, reasons)| reasons)
    };
    assert_eq!(given_up(|_, _| {}), Some(vec!["producer-expired-on-leader"]));
    assert_eq!(given_up(|sends, _| sends[0].outcome = SendOutcome::Unknown(-1)), None, "nothing was refused");
    assert_eq!(given_up(|sends, _| sends[1].outcome = SendOutcome::Failed(-1)), None, "it could be sent again");
    assert_eq!(given_up(|sends, _| sends[1].client = 1), None, "of another producer");
    assert_eq!(given_up(|sends, _| sends[1].partition = protocol::TopicPartition::new("orders", 9)), None);
    assert_eq!(given_up(|sends, _| sends[1].intended_ns = 0), None, "it was late already");
    let alone = given_up(|sends, facts| {
        sends[1].done_ns = 999;
        facts[1].at_ns = 9;
    });
    assert_eq!(alone, None, "it ended alone");
    let later = given_up(|sends, facts| {
        sends[1].sent_ns = 10;
        facts[1].at_ns = 9;
    });
    assert_eq!(later, None, "it was sent later");
    assert_eq!(given_up(|_, facts| facts[0].at_ns = 0), None, "the leader knew the producer again");
    assert_eq!(given_up(|_, facts| facts[1].at_ns = 1_001), None, "the refusal came later");
    assert_eq!(given_up(|_, facts| facts[0].below = Offset(0)), None, "nothing was stored since the expiry");
    assert_eq!(given_up(|_, facts| facts[1].client = ClientId::new(0, 1)), None, "another producer expired");
    assert_eq!(given_up(|_, facts| facts[1].cause = Forgetting::LogStart), None, "no expiry");
}

#[test]
fn without_facts_a_producer_expires_only_before_the_second_copy_is_seen() {
    let twice = |read_ns| {
        let mut fixture = Fixture::watched(Keep::Committed, 1);
        fixture.run.log_facts.to_mut().are_complete = false;
        fixture.run.setup.producers_expire_ms = Some(3_000);
        fixture.read_back(&[0, 0]);
        fixture.read(1, 0);
        fixture.run.history.to_mut().reads.edit(|reads| reads[0].at_ns = read_ns);
        fixture.outcome("C-DUP").is_some()
    };
    assert!(twice(3 * S) && !twice(2 * S));
}

/// Node 1 deletes the only record at this time. The topic keeps records for 4 s.
fn deleted(at_ns: u64, found: Option<u64>, clock: Option<WrongClock>) -> Outcome {
    let mut fixture = Fixture::watched(Keep::Committed, 1);
    fixture.run.setup.kept.insert("orders".to_owned(), Retention { ms: Some(4_000), bytes: None });
    fixture.run.setup.clocks_lie = true;
    fixture.left(1, 1, &[]);
    fixture.facts().starts.push(LogStart::new(NodeId(1), Offset(1), at_ns));
    fixture.facts().deleted.extend(found.map(|id| (Offset(0), Value::Of(id))));
    fixture.run.log_facts.to_mut().clocks.extend(clock);
    fixture.outcome("C-ACK")
}

#[test]
fn a_deleted_record_is_evaluated_by_what_its_log_held_and_when() {
    assert_eq!(deleted(4 * S, Some(0), None), Some((1, Vec::new())));
    assert_eq!(deleted(4 * S, None, None), exempted(0, UNSEEN.id));
    assert_eq!(deleted(4 * S, Some(7), None), None, "another record was there");
    assert_eq!(deleted(3 * S, Some(0), None), None, "it was due only at the end of the run");
}

#[test]
fn a_wrong_clock_exempts_no_more_than_its_error() {
    let early = |node, until_ns, ahead_s: i64| {
        deleted(2 * S, Some(0), Some(WrongClock::new(NodeId(node), 0..=until_ns, ahead_s * S.cast_signed())))
    };
    assert_eq!(early(1, 2 * S, 2), exempted(0, WRONG_CLOCK.id));
    assert_eq!(early(2, S, -2), exempted(0, WRONG_CLOCK.id), "it may have stamped the record");
    assert_eq!(early(1, 2 * S, 1), None);
    assert_eq!(early(2, 2 * S, 2), None, "another node deleted it");
    assert_eq!(early(1, S, 2), None, "it was right again");
}

/// Two records of one key in a topic that keeps tombstones for 10 s, with one compaction.
fn compacted(is_tombstone: bool, at_ns: u64, end: i64, left: &[(i64, u64)]) -> Fixture {
    let mut fixture = Fixture::watched(Keep::Committed, 2);
    fixture.run.setup.compacted.insert("orders".to_owned(), 10_000);
    fixture.run.history.to_mut().sends.change_all(|send| {
        send.key = Some(1);
    });
    fixture.run.history.to_mut().sends.change(1, |send| send.is_tombstone = is_tombstone);
    fixture.facts().cleanings.push((at_ns, Offset(end)));
    fixture.left(0, 2, left);
    fixture
}

#[test]
fn only_a_compaction_removes_a_record() {
    assert_eq!(compacted(false, S, 1, &[(1, 1)]).outcome("C-ACK"), exempted(1, COMPACTED.id));
    assert_eq!(compacted(false, S, 0, &[(1, 1)]).outcome("C-ACK"), None);
    assert_eq!(compacted(false, 0, 1, &[(1, 1)]).outcome("C-ACK"), None, "the later record was not sent yet");
    let without_later_key = |left: &[(i64, u64)]| {
        let mut fixture = compacted(false, S, 1, left);
        fixture.run.history.to_mut().sends.change(1, |send| send.key = Some(2));
        fixture.left(0, 3, left);
        fixture.outcome("C-ACK")
    };
    assert_eq!(without_later_key(&[(1, 1), (2, 0)]), exempted(1, COMPACTED.id), "its own copy has replaced it");
    assert_eq!(without_later_key(&[(1, 1)]), None);
}

#[test]
fn a_tombstone_must_be_due_at_a_compaction() {
    assert_eq!(compacted(true, 10 * S, 2, &[]).outcome("C-CMP-TOMB"), Some((1, Vec::new())));
    let mut early = compacted(true, 8 * S, 2, &[]);
    assert_eq!(early.outcome("C-CMP-TOMB"), None);
    early.run.log_facts.to_mut().clocks.push(WrongClock::new(NodeId(1), S..=S, 2_000_000_000));
    assert_eq!(early.outcome("C-CMP-TOMB"), exempted(0, WRONG_CLOCK.id));
}

#[test]
fn an_election_exempts_only_the_keys_of_the_records_that_it_took() {
    let lost = |from| {
        let mut fixture = compacted(false, S, 2, &[]);
        fixture.elect(from, 3, 5, true);
        fixture.outcome("C-CMP-KEY")
    };
    assert_eq!(lost(1), exempted(0, UNCLEAN.id));
    assert_eq!(lost(2), None);
}

// uses: transactional-id-lost-data
#[test]
fn a_lost_commit_exempts_only_what_its_records_had_replaced() {
    let outcome = |change: fn(&mut Fixture)| {
        let mut fixture = compacted(false, S, 2, &[]);
        let transaction = Transaction { producer: (7, 0), sends: vec![1], asked_ns: Some(S), ..Default::default() };
        fixture.run.history.to_mut().transactions.push(transaction);
        let upset = Upset::new((7, 0), 0, UpsetBy::Loss);
        fixture.run.log_facts.to_mut().upsets.push(upset);
        fixture.facts().lost_markers.push((Offset(2), upset));
        fixture.elect(2, 3, S, true);
        change(&mut fixture);
        fixture.outcome("C-CMP-KEY")
    };
    assert_eq!(outcome(|_| {}), exempted(0, crate::lost::ID_CROSSED.id));
    assert_eq!(outcome(|it| it.run.history.to_mut().sends.change(1, |send| send.key = Some(2))), None);
    assert_eq!(outcome(|it| it.run.history.to_mut().transactions[0].asked_ns = None), None);
    assert_eq!(outcome(|it| it.facts().lost_markers[0].1.producer = (8, 0)), None);
    assert_eq!(outcome(|it| it.facts().lost_markers[0].0 = Offset(3)), None, "the election did not take it");
    assert_eq!(outcome(|it| it.facts().lost_markers.clear()), None, "the transaction lost something else");
    assert_eq!(outcome(|it| it.facts().elections[0].at_ns = S - 1), None, "there was no marker yet");
    assert_eq!(outcome(|it| it.facts().cleanings[0].0 = S - 1), None, "the transaction was open");
    assert_eq!(outcome(|it| it.facts().cleanings[0].1 = Offset(1)), None, "the later record must be there");
    let lost_before = outcome(|it| {
        it.run.history.to_mut().sends.change(1, |send| send.outcome = SendOutcome::Ok(Offset(3)));
        it.facts().cleanings[0].1 = Offset(4);
    });
    assert_eq!(lost_before, None, "a marker lies behind its records");
}

// uses: lookup-found-marker
#[test]
fn a_lookup_may_find_only_a_marker_that_is_new_enough() {
    let found = |offset, time| {
        let mut fixture = Fixture::watched(Keep::Committed, 0);
        fixture.run.setup.transacted.push("orders".to_owned());
        fixture.left(0, 4, &[(0, 0), (2, 1)]);
        let read = fixture.run.read_back.to_mut().partitions.get_mut(&orders()).expect("read back");
        read.times = vec![Timestamp(1), Timestamp(9)];
        read.lookups.push(Lookup { asked: Some(Timestamp(5)), offset: Offset(offset), timestamp: Timestamp(time) });
        fixture.outcome("C-TIME")
    };
    assert_eq!(found(1, 6), exempted(0, "lookup-found-marker"));
    assert_eq!([found(1, 4), found(3, 9), found(0, 6)], [None, None, None]);
}

#[test]
fn an_overload_exempts_only_partitions_that_it_reached_and_that_got_records() {
    let unread = |sends: u64, reached: i32, are_complete: bool| {
        let mut fixture = Fixture::watched(Keep::Committed, 0);
        fixture.run.recovery = Some(Recovery::new(0, S, 0));
        fixture.run.overloaded = true;
        let facts = fixture.run.log_facts.to_mut();
        facts.are_complete = are_complete;
        facts.overloaded.insert(protocol::TopicPartition::new("orders", reached));
        for id in 0..sends {
            fixture.sent(id, -1, SendOutcome::Unresolved);
        }
        fixture.outcome("C-LIVE")
    };
    let overloaded = exempted(0, "overload");
    assert_eq!(unread(1, 0, true), overloaded);
    assert_eq!(unread(1, 1, false), overloaded, "the history does not say what it reached");
    assert_eq!((unread(0, 0, true), unread(1, 1, true)), (None, None));
}

// uses: transaction-waits-for-deleted-topic
#[test]
fn a_send_waits_without_end_only_in_version_1_for_a_topic_that_stays_deleted() {
    let waits = |topic: &str, is_gone: bool, has_own_epoch: bool| {
        let mut fixture = Fixture::watched(Keep::Committed, 0);
        fixture.run.recovery = Some(Recovery::new(0, S, 0));
        fixture.sent(0, -1, SendOutcome::Unresolved);
        fixture.read_back(&[]);
        let history = fixture.run.history.to_mut();
        history.sends.set_partition(0, &protocol::TopicPartition::new(topic, 0));
        history.partitions = vec![history.sends.at(0).partition.clone()];
        history.gone = vec![is_gone];
        history.transactions.push(Transaction { sends: vec![0], has_own_epoch, ..Transaction::default() });
        fixture.outcome("C-LIVE").map(|(_, reasons)| reasons)
    };
    assert_eq!(waits("audit", true, false), Some(vec!["transaction-waits-for-deleted-topic"]));
    assert_eq!(waits("audit", true, true), None, "in version 2 the send times out");
    assert_eq!(waits("audit", false, false), None, "the topic was not deleted");
    assert_eq!(waits("orders", true, false), None, "the topic was created again");
}

#[test]
fn only_the_offsets_of_a_program_may_hold_its_records() {
    let outcome = |of_program: i64, value: Value| {
        let mut fixture = Fixture::watched(Keep::Committed, 1);
        fixture.sent(1, -1, SendOutcome::Failed(2));
        fixture.left(0, 2, &[(0, 0)]);
        for read in fixture.run.read_back.to_mut().partitions.values_mut() {
            read.records.push((Offset(1), value));
        }
        fixture.facts().of_programs.push(Offset(of_program)..Offset(of_program + 1));
        fixture.outcome("C-PHANTOM")
    };
    assert_eq!(outcome(1, Value::Foreign), exempted(1, "sent-by-program"));
    assert_eq!([outcome(0, Value::Foreign), outcome(2, Value::Foreign), outcome(1, Value::Of(1))], [None, None, None]);
}

#[test]
fn only_a_later_record_of_a_program_may_replace_the_last_one_of_a_key() {
    let outcome = |of_program: i64, cleaned_to: i64| {
        let mut fixture = compacted(false, S, cleaned_to, &[]);
        fixture.facts().of_programs.push(Offset(of_program)..Offset(of_program + 1));
        fixture.outcome("C-CMP-KEY")
    };
    assert_eq!(outcome(2, 2), exempted(0, REPLACED_BY_PROGRAM.id));
    assert_eq!([outcome(0, 2), outcome(2, 1)], [None, None]);
}
