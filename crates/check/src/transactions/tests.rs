//! Histories that break one promise each.

use history::sample::orders;
use history::{GroupAnswer, GroupEnd, GroupFacts, GroupInfo, Input, Keep, Retention, Takeover, Transaction, Value};
use protocol::topics::OFFSETS_TOPIC;
use protocol::{LeaderEpoch, Offset};

use super::{Check, Judged};
use crate::judgement::Judgement;
use crate::tests::Fixture;

/// Two committed transactions of two records each, of which `read_committed` shows these in the end.
fn fixture(visible: &[u64]) -> Fixture {
    let mut fixture = Fixture::new(Keep::Committed);
    (0..4).for_each(|id| fixture.acknowledged(id, id.cast_signed()));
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
fn claim(check: &str, mut fixture: Fixture, change: fn(&mut Transaction)) -> String {
    change(&mut fixture.run.history.to_mut().transactions[1]);
    fixture.claim(check).unwrap_or_default()
}

const ALL: &[u64] = &[0, 1, 2, 3];

fn aborted(it: &mut Transaction) {
    it.asked_ns = None;
    it.committed_ns = None;
}

#[test]
fn a_transaction_is_visible_as_a_whole_and_as_its_producer_was_told() {
    let atomic = |visible, change| claim("C-TXN-ATOM", fixture(visible), change);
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
    assert!(claim("C-TXN-ATOM", fixture, |it| it.committed_ns = None).contains("was visible, and is hidden"));
}

#[test]
fn only_a_shared_epoch_makes_a_breach_the_protocols() {
    assert_eq!(claim("C-TXN-V1", fixture(&[0, 1, 2]), |_| {}), "");
    assert_eq!(claim("C-TXN-ATOM", fixture(&[0, 1, 2]), |it| it.shares_epoch = true), "");
    assert!(claim("C-TXN-V1", fixture(&[0, 1, 2]), |it| it.shares_epoch = true).contains("torn"));
}

#[test]
fn read_committed_returns_exactly_what_is_committed() {
    let isolation = |read: &[u64], change| {
        let mut fixture = fixture(ALL);
        read.iter().for_each(|id| fixture.read(id.cast_signed(), *id));
        claim("C-TXN-ISO", fixture, change)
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
        claim("C-TXN-FENCE", fixture, change)
    };
    assert_eq!(fence(|it| it.asked_ns = Some(49)), "");
    assert_eq!(fence(|it| it.asked_ns = Some(51)), "a fenced producer committed");
}

fn input(id: u64) -> Input {
    Input { partition: 0, offset: Offset(id.cast_signed()), value: Value::Of(id) }
}

#[test]
fn no_transaction_reads_what_depends_on_it() {
    assert_eq!(claim("C-TXN-CYCLE", fixture(ALL), |it| it.inputs = vec![input(0)]), "");
    let mut ahead = fixture(ALL);
    ahead.run.history.to_mut().transactions[0].inputs = vec![input(2)];
    assert!(claim("C-TXN-CYCLE", ahead, |_| {}).contains("circle"));
}

#[test]
fn a_pipeline_copies_each_record_below_its_offset_once() {
    let once = |second: u64, end| {
        let mut fixture = fixture(ALL);
        let run = &mut fixture.run;
        let name = "copiers".to_owned();
        run.history.to_mut().loads[0].group = Some(GroupInfo { name: name.clone(), is_modern: false, session_ns: 1 });
        let offsets = Some([(orders(), (Offset(end), LeaderEpoch::NONE))].into());
        run.groups.push(GroupEnd { name, asked_ns: 0, offsets, answer: GroupAnswer::None });
        run.history.to_mut().transactions[0].inputs = vec![input(0)];
        run.history.to_mut().transactions[1].inputs = vec![input(second)];
        claim("C-EOS", fixture, |_| {})
    };
    assert_eq!(once(1, 2), "");
    assert!(once(0, 1).contains("twice"));
    assert!(once(1, 1).contains("without its offset"));
    assert!(once(2, 3).contains("without a copy"));
}

#[test]
fn a_pipeline_may_copy_again_only_after_its_group_was_away_for_the_retention() {
    const MS: u64 = 1_000_000;
    // The first transaction copies offset 0. The group is empty from 50 ms on, and its offsets are kept for 100 ms.
    let excused = |back_ms: u64, second: u64, end: i64| {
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
        let (judgement, excused) = Judged::new(&run, |_, _| {}).take((Check::Once, "C-EOS"));
        matches!(judgement, Judgement::Held { .. }).then(|| excused.values().sum::<u64>())
    };
    assert_eq!(excused(150, 1, 2), Some(0));
    assert_eq!(excused(150, 0, 1), Some(1), "a second copy");
    assert_eq!(excused(148, 0, 1), None);
    assert_eq!(excused(150, 4, 0), Some(1), "a copy whose offset is gone");
    assert_eq!(excused(148, 4, 0), None);
    assert_eq!(excused(150, 1, 1), None, "a copy after the return needs its offset");
}

#[test]
fn the_reading_with_read_committed_is_judged_like_the_other() {
    let changed = |change: fn(&mut history::PartitionRead)| {
        let mut fixture = fixture(ALL);
        change(fixture.run.read_back.to_mut().committed.get_mut(&orders()).unwrap());
        fixture
    };
    assert!(crate::judge(&changed(|_| {}).run).passed());
    assert!(changed(|view| view.records[0].1 = Value::Of(1)).claim("C-OFF").is_some());
    assert!(changed(|view| view.records[0].1 = Value::Foreign).claim("C-PHANTOM").is_some());
    assert!(changed(|view| view.records.push((Offset(3), Value::Of(3)))).claim("C-CONT").is_some());
    let late = changed(|view| *view = history::PartitionRead::new(Offset(4), Offset(4)));
    assert_eq!(crate::judge(&late.run).unread, [orders()]);
    assert!(claim("C-TXN-ISO", fixture(&[0, 1, 2]), |it| it.sends = vec![2]).contains("in no transaction"));
}

#[test]
fn a_record_that_was_read_is_missing_between_markers() {
    let mut fixture = fixture(ALL);
    fixture.read(1, 1);
    assert_eq!(fixture.claim("C-READ-HW"), None);
    fixture.run.read_back.to_mut().partitions.get_mut(&orders()).unwrap().records.remove(1);
    assert!(fixture.claim("C-READ-HW").is_some());
}
