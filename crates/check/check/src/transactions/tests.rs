//! Histories that violate one guarantee each.

use history::sample::orders;
use history::{
    Bookmark, GroupAnswer, GroupEnd, GroupFacts, GroupInfo, Input, Keep, Loss, LossyElection, Retention, Rollback,
    Takeover, Transaction, Upset, UpsetBy, Value,
};
use protocol::run_time::MILLISECOND as MS;
use protocol::topics::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{LeaderEpoch, NodeId, Offset, TopicPartition};

use super::{Check, TransactionResults};
use crate::judgement::Judgement;
use crate::tests::Fixture;

/// Two committed transactions of two records each, of which `read_committed` shows these in the end.
fn fixture(visible: &[u64]) -> Fixture {
    let mut fixture = Fixture::new(Keep::Committed);
    for id in 0..4 {
        fixture.acknowledged(id, id.cast_signed());
    }
    fixture.read_back(&[0, 1, 2, 3]);
    let run = &mut fixture.run;
    run.setup.transacted.push("orders".to_owned());
    run.history.to_mut().reading_committed = vec![0, 1];
    let mut view = run.read_back.partitions[&orders()].clone();
    view.records.retain(|(offset, _)| visible.contains(&offset.0.cast_unsigned()));
    run.read_back.to_mut().committed.insert(orders(), view);
    for (epoch, sends) in [(0, vec![0, 1]), (1, vec![2, 3])] {
        let producer = (7, epoch);
        let asked_ns = Some(0);
        let committed_ns = Some(0);
        run.history.to_mut().transactions.push(Transaction {
            producer,
            sends,
            asked_ns,
            committed_ns,
            ..Transaction::default()
        });
    }
    fixture
}

/// The claim of a check after a change of the second transaction.
fn violated_rule(check: &str, mut fixture: Fixture, change: fn(&mut Transaction)) -> String {
    change(&mut fixture.run.history.to_mut().transactions[1]);
    fixture.violated_rule(check).unwrap_or_default()
}

const ALL: &[u64] = &[0, 1, 2, 3];

fn aborted(it: &mut Transaction) {
    it.asked_ns = None;
    it.committed_ns = None;
}

#[test]
fn a_transaction_is_visible_as_a_whole_and_as_its_producer_was_told() {
    let atomic = |visible, change| violated_rule("C-TXN-ATOM", fixture(visible), change);
    assert_eq!(atomic(ALL, |_| {}), "");
    assert_eq!(atomic(&[0, 1], aborted), "");
    assert_eq!(atomic(&[0, 1], |it| it.committed_ns = None), "");
    assert!(atomic(&[0, 1, 2], |it| it.committed_ns = None).contains("torn"));
    assert!(atomic(&[0, 1], |_| {}).contains("lost"));
    assert!(atomic(ALL, aborted).contains("aborted"));
}

#[test]
fn a_record_that_was_read_and_is_hidden_in_the_end_is_not_called_torn() {
    let mut fixture = fixture(&[0, 1]);
    fixture.read(2, 2);
    assert!(violated_rule("C-TXN-ATOM", fixture, |it| it.committed_ns = None).contains("txn-atomic/hidden-later"));
}

#[test]
fn read_committed_returns_exactly_what_is_committed() {
    let isolation = |read: &[u64], change| {
        let mut fixture = fixture(ALL);
        for id in read {
            fixture.read(id.cast_signed(), *id);
        }
        violated_rule("C-TXN-ISO", fixture, change)
    };
    assert_eq!(isolation(ALL, |_| {}), "");
    assert!(isolation(&[0, 1, 3], |_| {}).contains("skipped"));
    assert!(isolation(ALL, aborted).contains("aborted"));
    assert!(isolation(ALL, |it| it.asked_ns = Some(u64::MAX)).contains("open"));
}

#[test]
fn a_replaced_producer_commits_no_more() {
    let fence = |change| {
        let mut fixture = fixture(ALL);
        fixture.run.history.to_mut().takeovers.push(Takeover { producer: (7, 3), at_ns: 50 });
        violated_rule("C-TXN-FENCE", fixture, change)
    };
    assert_eq!(fence(|it| it.asked_ns = Some(49)), "");
    assert_eq!(fence(|it| it.asked_ns = Some(51)), "producer-fenced/committed");
}

fn input(id: u64) -> Input {
    Input { partition: 0, offset: Offset(id.cast_signed()), value: Value::Of(id) }
}

#[test]
fn no_transaction_reads_what_depends_on_it() {
    assert_eq!(violated_rule("C-TXN-CYCLE", fixture(ALL), |it| it.inputs = vec![input(0)]), "");
    let mut ahead = fixture(ALL);
    ahead.run.history.to_mut().transactions[0].inputs = vec![input(2)];
    assert!(violated_rule("C-TXN-CYCLE", ahead, |_| {}).contains("no-cycle/cycle"));
}

#[test]
fn a_pipeline_copies_each_record_below_its_offset_once() {
    let once = |second: u64, end, start| {
        let mut fixture = fixture(ALL);
        let run = &mut fixture.run;
        let name = "copiers".to_owned();
        run.history.to_mut().loads[0].group = Some(GroupInfo { name: name.clone(), is_modern: false, session_ns: 1 });
        let offsets = Some([(orders(), (Offset(end), LeaderEpoch::NONE))].into());
        run.groups.push(GroupEnd { name, asked_ns: 0, offsets, answer: GroupAnswer::None });
        run.history.to_mut().transactions[0].inputs = vec![input(0)];
        run.history.to_mut().transactions[1].inputs = vec![input(second)];
        run.log_facts.to_mut().of_mut(&orders()).starts.push(history::LogStart::new(
            protocol::NodeId(1),
            Offset(start),
            20,
        ));
        violated_rule("C-EOS", fixture, |_| {})
    };
    assert_eq!(once(1, 2, 0), "");
    assert!(once(0, 1, 0).contains("twice"));
    assert!(once(1, 1, 0).contains("exactly-once/copy-without-offset"));
    assert!(once(2, 3, 1).contains("exactly-once/offset-without-copy"));
    assert_eq!(once(2, 3, 2), "", "retention has deleted the record first");
}

#[test]
fn a_pipeline_may_copy_again_only_after_its_group_was_away_for_the_retention() {
    // The first transaction copies offset 0. The group is empty from 50 ms on, and its offsets are kept for 100 ms.
    let exempted = |back_ms: u64, second: u64, end: i64| {
        let mut run = fixture(ALL).run;
        let name = "copiers".to_owned();
        run.ended_ns = 1_000 * MS;
        run.setup.kept.insert(OFFSETS_TOPIC.to_owned(), Retention { ms: Some(100), bytes: None });
        run.history.to_mut().loads[0].group = Some(GroupInfo { name: name.clone(), is_modern: false, session_ns: 1 });
        let offsets = Some([(orders(), (Offset(end), LeaderEpoch::NONE))].into());
        run.groups.push(GroupEnd { name, asked_ns: 0, offsets, answer: GroupAnswer::None });
        run.history.to_mut().transactions[0].inputs = vec![input(0)];
        run.history.to_mut().transactions[1].inputs = (second < 4).then(|| input(second)).into_iter().collect();
        run.history.to_mut().transactions[1].began_ns = back_ms * MS;
        let mut facts = GroupFacts::default();
        facts.sizes = vec![(0, 1), (50 * MS, 0), (back_ms * MS, 1)];
        run.group_facts.insert("copiers".to_owned(), facts);
        let (judgement, exempted) = TransactionResults::new(&run, |_, _| {}).take((Check::Once, "C-EOS"));
        matches!(judgement, Judgement::Held { .. }).then(|| exempted.values().sum::<u64>())
    };
    assert_eq!(exempted(150, 1, 2), Some(0));
    assert_eq!(exempted(150, 0, 1), Some(1), "a second copy");
    assert_eq!(exempted(148, 0, 1), None);
    assert_eq!(exempted(150, 4, 0), Some(1), "a copy whose offset is gone");
    assert_eq!(exempted(148, 4, 0), None);
    assert_eq!(exempted(150, 1, 1), None, "a copy after the return needs its offset");
}

#[test]
fn the_reading_with_read_committed_is_checked_like_the_other() {
    let changed = |change: fn(&mut history::PartitionRead)| {
        let mut fixture = fixture(ALL);
        change(fixture.run.read_back.to_mut().committed.get_mut(&orders()).unwrap());
        fixture
    };
    assert!(crate::judge(&changed(|_| {}).run).passed());
    assert!(changed(|view| view.records[0].1 = Value::Of(1)).violated_rule("C-OFF").is_some());
    assert!(changed(|view| view.records[0].1 = Value::Foreign).violated_rule("C-PHANTOM").is_some());
    assert!(changed(|view| view.records.push((Offset(3), Value::Of(3)))).violated_rule("C-CONT").is_some());
    let late = changed(|view| *view = history::PartitionRead::new(Offset(4), Offset(4)));
    assert_eq!(crate::judge(&late.run).unread, [orders()]);
    assert!(
        violated_rule("C-TXN-ISO", fixture(&[0, 1, 2]), |it| it.sends = vec![2])
            .contains("read-committed/plain-record-hidden")
    );
}

#[test]
fn a_record_that_was_read_is_missing_between_markers() {
    let mut fixture = fixture(ALL);
    fixture.read(1, 1);
    assert_eq!(fixture.violated_rule("C-READ-HW"), None);
    fixture.run.read_back.to_mut().partitions.get_mut(&orders()).unwrap().records.remove(1);
    assert!(fixture.violated_rule("C-READ-HW").is_some());
}

#[test]
fn a_torn_transaction_needs_its_own_late_request_or_loss() {
    // The second transaction begins at 50, in the epoch of the first.
    let judge = |at_ns, by, has_own_epoch| {
        let mut fixture = fixture(&[0, 1, 2]);
        let second = &mut fixture.run.history.to_mut().transactions[1];
        *second = Transaction { producer: (7, 0), shares_epoch: true, has_own_epoch, began_ns: 50, ..second.clone() };
        fixture.run.log_facts.to_mut().upsets.push(Upset::new((7, 0), at_ns, by));
        fixture.run.setup.keep = Keep::Nothing;
        let elsewhere = TopicPartition::new("audit", 0);
        fixture.run.losses.push(Loss { node: NodeId(1), partition: elsewhere, from: Offset(0), to: Offset(9), at_ns });
        (fixture.exempted("C-TXN-ATOM"), fixture.violated_rule("C-TXN-V1").is_some())
    };
    assert_eq!(judge(50, UpsetBy::LateRequest, false), (Some(1), true));
    assert_eq!(judge(49, UpsetBy::LateRequest, false), (None, false), "it reached the first transaction");
    assert_eq!(judge(50, UpsetBy::LateRequest, true), (None, false), "version 2 refuses it");
    assert_eq!(judge(50, UpsetBy::Loss, true), (Some(1), false));
    assert_eq!(judge(49, UpsetBy::Loss, true), (None, false));
}

#[test]
fn a_transaction_hangs_only_for_its_own_loss_or_partitions() {
    let judge = |halted: &str, upset: i16| {
        let mut fixture = fixture(&[0, 1]);
        fixture.run.read_back.to_mut().committed.get_mut(&orders()).unwrap().end = Offset(2);
        fixture.run.unbootable.push(NodeId(1));
        fixture.run.halted.push(TopicPartition::new(halted, 0));
        fixture.run.log_facts.to_mut().upsets.push(Upset::new((7, upset), 0, UpsetBy::Loss));
        fixture.exempted("C-TXN-LSO")
    };
    assert_eq!((judge(TRANSACTIONS_TOPIC, 0), judge("audit", 1), judge("audit", 0)), (Some(1), Some(1), None));
}

#[test]
fn a_replaced_producer_commits_only_if_the_next_epoch_was_lost() {
    let judge = |lost: i16, at_ns: u64| {
        let mut fixture = fixture(ALL);
        let history = fixture.run.history.to_mut();
        history.takeovers.push(Takeover { producer: (7, 3), at_ns: 50 });
        history.transactions[1].asked_ns = Some(51);
        history.transactions[1].committed_ns = Some(52);
        fixture.run.log_facts.to_mut().upsets.push(Upset::new((7, lost), at_ns, UpsetBy::Loss));
        fixture.exempted("C-TXN-FENCE")
    };
    assert_eq!(judge(3, 52), Some(1));
    assert_eq!(judge(2, 52), None, "the epoch of the new producer was kept");
    assert_eq!(judge(3, 53), None, "the loss came after the commit");
}

#[test]
fn an_offset_that_expired_is_evaluated_by_what_it_was() {
    let judge = |expired: Option<i64>, is_gone: bool| {
        let mut fixture = fixture(ALL);
        fixture.run.setup.clocks_lie = true;
        let facts = fixture.run.group_facts.entry("marks".to_owned()).or_default();
        facts.expired.extend(expired.map(|offset| (orders(), vec![(90, Offset(offset))])));
        let history = fixture.run.history.to_mut();
        history.gone[0] = is_gone;
        let bookmark = Bookmark {
            group: "marks".into(),
            partition: orders(),
            written: Offset(1),
            overwritten: None,
            found: Some(None),
        };
        history.transactions[1].bookmark = Some(bookmark);
        fixture.exempted("C-TXN-ATOM")
    };
    assert_eq!((judge(Some(1), false), judge(Some(2), false), judge(None, false)), (Some(0), None, None));
    assert_eq!(judge(None, true), Some(1));
}

#[test]
fn a_rollback_exempts_no_offset_of_a_later_transaction() {
    let exempted = |lost_ns: u64| {
        let mut fixture = fixture(ALL);
        let facts = fixture.run.group_facts.entry("marks".to_owned()).or_default();
        facts.rollbacks.push(Rollback::new(lost_ns, lost_ns, lost_ns));

        let transaction = &mut fixture.run.history.to_mut().transactions[1];
        transaction.began_ns = 50;
        transaction.bookmark = Some(Bookmark {
            group: "marks".into(),
            partition: orders(),
            written: Offset(1),
            overwritten: None,
            found: Some(None),
        });
        fixture.exempted("C-TXN-ATOM")
    };
    assert_eq!(exempted(50), Some(1));
    assert_eq!(exempted(49), None);
}

#[test]
fn an_election_exempts_no_copy_of_a_record_that_was_sent_after_it() {
    // Every record is sent at 1. The first transaction copies offset 0.
    let violated_rule = |second_input: u64, elected_ns: u64| {
        let mut fixture = fixture(ALL);
        let run = &mut fixture.run;
        let name = "copiers".to_owned();
        run.history.to_mut().loads[0].group = Some(GroupInfo { name: name.clone(), is_modern: false, session_ns: 1 });
        let offsets = Some([(orders(), (Offset(1), LeaderEpoch::NONE))].into());
        run.groups.push(GroupEnd { name, asked_ns: 0, offsets, answer: GroupAnswer::None });
        run.history.to_mut().transactions[0].inputs = vec![input(0)];
        run.history.to_mut().transactions[1].inputs = vec![input(second_input)];

        let election = LossyElection::new(LeaderEpoch(2), Offset(0)..Offset(4), elected_ns, true);
        run.log_facts.to_mut().of_mut(&orders()).elections.push(election);
        fixture.violated_rule("C-EOS")
    };
    assert_eq!(violated_rule(0, 1), None);
    assert_eq!(violated_rule(0, 0).as_deref(), Some("exactly-once/copied-twice"));
    assert_eq!(violated_rule(1, 1), None);
    assert_eq!(violated_rule(1, 0).as_deref(), Some("exactly-once/copy-without-offset"));
}

#[test]
fn a_delayed_offset_commit_that_joins_a_later_transaction_rewinds_a_pipeline_only_in_version_1() {
    // Three transactions begin at 0, 10 and 20. The first two copy the offsets 0 and 1, and the group ends at offset 1.
    let judge = |late_at_ns: &[u64], has_own_epoch: bool| {
        let mut fixture = fixture(ALL);
        let run = &mut fixture.run;
        let name = "copiers".to_owned();
        run.history.to_mut().loads[0].group = Some(GroupInfo { name: name.clone(), is_modern: false, session_ns: 1 });
        let offsets = Some([(orders(), (Offset(1), LeaderEpoch::NONE))].into());
        run.groups.push(GroupEnd { name, asked_ns: 0, offsets, answer: GroupAnswer::None });

        let transactions = &mut run.history.to_mut().transactions;
        transactions.push(Transaction { sends: Vec::new(), ..transactions[1].clone() });
        for (turn, transaction) in (0..).zip(transactions) {
            transaction.producer = (7, 0);
            transaction.has_own_epoch = has_own_epoch;
            transaction.began_ns = 10 * turn;
            transaction.inputs = if turn < 2 { vec![input(turn)] } else { Vec::new() };
        }
        for at_ns in late_at_ns {
            run.log_facts.to_mut().upsets.push(Upset::new((7, 0), *at_ns, UpsetBy::LateRequest));
        }
        fixture.violated_rule("C-EOS")
    };
    let violated = Some("exactly-once/copy-without-offset".to_owned());
    assert_eq!(judge(&[0, 20], false), None);
    assert_eq!(judge(&[0, 20], true), violated, "version 2 refuses the request");
    assert_eq!(judge(&[0], false), violated, "it has joined no later transaction");
    assert_eq!(judge(&[20], false), violated, "no earlier transaction had a delayed request");
}
