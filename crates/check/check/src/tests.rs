//! Each check finds a violation that is made for it, and reports nothing where there is none.

use std::borrow::Cow;

use history::sample::{self, orders};
use history::{History, Keep, Loss, Recovery, Run, SendOutcome, Setup};
use protocol::{NodeId, Offset};

use crate::judge::judge;
use crate::judgement::Judgement;

/// A history that is given operation by operation.
pub(crate) struct Fixture {
    pub(crate) run: Run<'static>,
}

impl Fixture {
    pub(crate) fn new(keep: Keep) -> Self {
        let mut fixture = Self::of(sample::history());
        fixture.run.setup.keep = keep;
        fixture
    }

    pub(crate) fn of(history: History) -> Self {
        let mut run = Run::default();
        run.setup = Setup { topics: vec![sample::topic()], ..Setup::default() };
        run.history = Cow::Owned(history);
        run.ended_ns = 100;
        Self { run }
    }

    pub(crate) fn acknowledged(&mut self, id: u64, offset: i64) {
        self.sent(id, -1, SendOutcome::Ok(Offset(offset)));
    }

    pub(crate) fn sent(&mut self, id: u64, acks: i16, outcome: SendOutcome) {
        self.run.history.to_mut().sends.push(sample::send(id, acks, outcome));
    }

    pub(crate) fn read(&mut self, offset: i64, id: u64) {
        self.run.history.to_mut().reads.push(sample::read(offset, id));
    }

    pub(crate) fn read_back(&mut self, values: &[u64]) {
        self.run.read_back.to_mut().partitions.insert(orders(), sample::read_back(values));
    }

    /// The number of items that the check `id` has set aside. `None` if it found a violation.
    pub(crate) fn exempted(&self, id: &str) -> Option<u64> {
        let slug = crate::Check::of(id).expect("a check of this id").slug;
        let findings = judge(&self.run);
        let items = findings.set_aside.iter().filter(|it| it.slug == slug).map(|it| it.items).sum();
        self.violated_rule(id).is_none().then_some(items)
    }

    /// The claim of the check `id`, if it found a violation.
    pub(crate) fn violated_rule(&self, id: &str) -> Option<String> {
        match self.judge(id) {
            Judgement::Violated(violation) => Some(violation.rule_name().to_owned()),
            _ => None,
        }
    }

    pub(crate) fn judge(&self, id: &str) -> Judgement {
        judge(&self.run).checks.into_iter().find(|finding| finding.id == id).expect("a check of this id").judgement
    }
}

pub(crate) fn violated(judgement: &Judgement) -> bool {
    matches!(judgement, Judgement::Violated(_))
}

#[test]
fn an_empty_history_does_not_pass() {
    let findings = judge(&Fixture::new(Keep::Committed).run);
    assert!(findings.checks.iter().all(|check| matches!(check.judgement, Judgement::NothingToJudge { .. })));
    assert!(!findings.passed());
}

#[test]
fn acknowledged_records_that_were_not_read_back_do_not_pass() {
    let mut fixture = Fixture::new(Keep::Committed);
    fixture.acknowledged(0, 0);
    let findings = judge(&fixture.run);
    assert_eq!((findings.passed(), findings.broken().count(), findings.unread), (false, 0, vec![orders()]));
    fixture.read_back(&[0]);
    assert!(judge(&fixture.run).passed());
    fixture.run.setup.transacted.push("orders".to_owned());
    assert!(!judge(&fixture.run).passed(), "it was not read with read_committed");
}

#[test]
fn a_consumer_may_skip_only_at_a_seek() {
    let mut fixture = Fixture::new(Keep::Committed);
    for offset in [0, 5, i64::MAX / 2] {
        fixture.read(offset, 0);
    }
    fixture.run.seeks.insert(1);
    assert!(violated(&fixture.judge("C-CONT")));
    fixture.run.seeks.insert(2);
    assert!(!violated(&fixture.judge("C-CONT")));
}

#[test]
fn a_send_without_an_outcome_after_the_bound_breaks_c_live() {
    let claim = |bound_ns, outcome| {
        let mut fixture = Fixture::new(Keep::Committed);
        fixture.run.recovery = Some(Recovery::new(0, bound_ns, 0));
        fixture.sent(0, -1, outcome);
        fixture.read_back(&[]);
        fixture.violated_rule("C-LIVE")
    };
    assert!(claim(98, SendOutcome::Unresolved).is_some());
    assert_eq!(claim(99, SendOutcome::Unresolved), None);
    assert_eq!(claim(98, SendOutcome::Unknown(7)), None);
}

#[test]
fn only_a_transaction_of_version_1_may_wait_for_a_topic_that_stays_deleted() {
    let breaks = |has_own_epoch, is_back: bool| {
        let mut fixture = Fixture::new(Keep::Committed);
        fixture.run.recovery = Some(Recovery::new(0, 98, 0));
        fixture.sent(0, -1, SendOutcome::Unresolved);
        fixture.read_back(&[]);
        let history = fixture.run.history.to_mut();
        history.gone[0] = true;
        history.transactions.push(history::Transaction { has_own_epoch, sends: vec![0], ..Default::default() });
        if !is_back {
            fixture.run.setup.topics.clear();
        }
        fixture.violated_rule("C-LIVE").is_some()
    };
    assert_eq!([breaks(false, false), breaks(true, false), breaks(false, true)], [false, true, true]);
}

#[test]
fn a_lost_acknowledged_record_breaks_c_ack() {
    let mut fixture = Fixture::new(Keep::Committed);
    fixture.acknowledged(0, 0);
    fixture.acknowledged(1, 1);
    fixture.read_back(&[0]);
    assert!(violated(&fixture.judge("C-ACK")));
}

#[test]
fn only_losses_within_the_budget_are_allowed() {
    let lossy = |keep, offset| {
        let mut fixture = Fixture::new(keep);
        fixture.acknowledged(0, 0);
        fixture.acknowledged(1, offset);
        fixture.read_back(&[0]);
        let node = NodeId(1);
        let partition = orders();
        fixture.run.losses.push(Loss { node, partition, from: Offset(1), to: Offset(2), at_ns: 5 });
        fixture.judge("C-ACK")
    };
    assert!(!violated(&lossy(Keep::Nothing, 1)));
    assert!(violated(&lossy(Keep::Nothing, 2)));
    assert!(violated(&lossy(Keep::Committed, 1)));
}

#[test]
fn two_records_at_one_offset_break_c_off() {
    let mut fixture = Fixture::new(Keep::Committed);
    fixture.acknowledged(0, 0);
    fixture.acknowledged(1, 1);
    fixture.read(0, 0);
    fixture.read(0, 1);
    assert!(violated(&fixture.judge("C-OFF")));
}

#[test]
fn records_with_acks_one_may_share_an_offset() {
    let mut fixture = Fixture::new(Keep::Committed);
    fixture.sent(0, 1, SendOutcome::Ok(Offset(0)));
    fixture.sent(1, 1, SendOutcome::Ok(Offset(0)));
    fixture.read(0, 1);
    assert!(!violated(&fixture.judge("C-OFF")));
}

#[test]
fn a_consumer_that_skips_or_repeats_breaks_c_cont() {
    for offsets in [[0, 2], [1, 0], [1, 1]] {
        let mut fixture = Fixture::new(Keep::Committed);
        fixture.read(offsets[0], 0);
        fixture.read(offsets[1], 0);
        assert!(violated(&fixture.judge("C-CONT")), "{offsets:?}");
    }
}

#[test]
fn a_record_of_a_failed_send_breaks_c_phantom() {
    let mut fixture = Fixture::new(Keep::Committed);
    fixture.acknowledged(0, 0);
    fixture.run.history.to_mut().sends.change(0, |send| send.outcome = SendOutcome::Failed(19));
    fixture.read(0, 0);
    assert!(violated(&fixture.judge("C-PHANTOM")));
}

/// A history with every type of line.
const EVERY_LINE: &str = include_str!("../../history/src/file/every_line.jsonl");

proptest::proptest! {
    #![proptest_config(proptest::test_runner::Config::with_cases(2_000))]

    #[test]
    fn a_changed_file_is_refused_or_checked(changes in proptest::collection::vec((0..10_000usize, 0..12usize), 1..6)) {
        let others = ["0", "1", "3", "-1", "9007199254740992", "4611686018427387904", "null", "\"é\"", "[]", "true", "\"committed\"", ""];
        let mut parts: Vec<&str> = EVERY_LINE.split_inclusive([':', ',', '}']).collect();
        let values: Vec<usize> = (1..parts.len()).filter(|at| parts[at - 1].ends_with(':')).collect();
        let texts: Vec<(usize, String)> = changes.iter().map(|(place, other)| {
            let at = values[place % values.len()];
            (at, format!("{}{}", others[*other], &parts[at][parts[at].len() - 1..]))
        }).collect();
        for (at, text) in &texts { parts[*at] = text; }
        for keep in ["nothing", "committed"] {
            match history::file::read(parts.concat().replace("nothing", keep).as_bytes()) {
                Ok(run) => assert_eq!(judge(&run).checks.len(), 25),
                Err(error) => assert!(error.to_string().starts_with("line "), "{error}"),
            }
        }
    }
}

#[test]
fn a_read_back_lacks_no_record_at_its_beginning_or_its_end() {
    let claim = |change: fn(&mut history::PartitionRead)| {
        let mut fixture = Fixture::new(Keep::Committed);
        let mut read = sample::read_back(&[0, 1, 2]);
        change(&mut read);
        fixture.run.read_back.to_mut().partitions.insert(orders(), read);
        fixture.violated_rule("C-CONT").unwrap_or_default()
    };
    assert_eq!(claim(|_| {}), "");
    assert!(claim(|read| read.records[2].0 = Offset(1)).contains("no-gap-no-step-back/read-back-step-back"));
    for change in
        [|it: &mut history::PartitionRead| it.records.clear(), |it: &mut history::PartitionRead| it.end = Offset(4)]
    {
        assert!(claim(change).contains("gap"));
    }
    assert!(claim(|read| read.records.retain(|(offset, _)| offset.0 > 0)).contains("gap"));
    let incomplete = claim(|read| {
        read.end = Offset(4);
        read.incomplete = Some("timeout".to_owned());
    });
    assert_eq!(incomplete, "");
}

#[test]
fn lost_records_with_acks_one_are_counted_as_exempted() {
    let mut fixture = Fixture::new(Keep::Committed);
    for id in 0..3 {
        fixture.sent(id, 1, SendOutcome::Ok(Offset(id.cast_signed())));
    }
    fixture.read_back(&[0]);
    let findings = judge(&fixture.run);
    assert!(findings.passed() && matches!(findings.excused[..], [("acked-durable", 2, _)]), "{findings:?}");
    fixture.run.history.to_mut().sends.change(2, |send| send.acks = -1);
    assert!(fixture.violated_rule("C-ACK").is_some(), "with acks=all the same loss is not excused");
}
