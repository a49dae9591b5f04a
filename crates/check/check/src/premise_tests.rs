//! An item is not checked if its premise is missing, and violates its guarantee otherwise.

use history::sample::{self, assigned, orders};
use history::{GroupAct, Keep, Lookup, MissingPremise, PartitionRead, Premise, Recovery, SendOutcome};
use protocol::{ErrorCode, Offset, Timestamp, TopicPartition};

use crate::judge::judge;
use crate::premise::REASONS;
use crate::reason::Reason;
use crate::tests::Fixture;

impl Fixture {
    fn lacks(mut self, missing: MissingPremise) -> Self {
        self.run.log_facts.to_mut().of_mut(&orders()).missing_premises.push(missing);
        self
    }

    fn without(self, premise: Premise) -> Self {
        self.lacks(MissingPremise::everywhere(premise))
    }

    /// The reasons for which a check has not evaluated items. `None` if it found a violation.
    fn not_checked(&self, id: &str) -> Option<Vec<&'static str>> {
        if self.violated_rule(id).is_some() {
            return None;
        }
        let slug = crate::Check::of(id).expect("a check of this id").slug;
        let reasons = judge(&self.run).set_aside.into_iter().filter(|it| it.slug == slug).map(|it| it.reason);
        Some(
            reasons
                .filter(|reason| REASONS.iter().any(|(premise, _)| premise == reason))
                .map(|reason| reason.id)
                .collect(),
        )
    }

    fn read_mut(&mut self) -> &mut PartitionRead {
        self.run.read_back.to_mut().partitions.get_mut(&orders()).expect("read back")
    }
}

#[expect(clippy::unnecessary_wraps, reason = "it is compared with outcomes")]
fn for_want_of(premise: Premise) -> Option<Vec<&'static str>> {
    Some(vec![Reason::without(premise).id])
}

/// Two records were acknowledged, and the read-back has these.
fn two(read_back: &[u64]) -> Fixture {
    let mut fixture = Fixture::new(Keep::Committed);
    fixture.acknowledged(0, 0);
    fixture.acknowledged(1, 1);
    fixture.read_back(read_back);
    fixture
}

#[test]
fn a_timestamp_needs_its_type_and_the_newest_record_its_lookup() {
    let stamped = |read_ms: i64, asked: Option<i64>, found: i64| {
        let mut fixture = two(&[0]);
        fixture.run.history.to_mut().sends.change(0, |send| send.timestamp = Timestamp(5));
        fixture.run.history.to_mut().sends.edit(|sends| drop(sends.pop()));
        fixture.read_mut().times = vec![Timestamp(read_ms)];
        let lookup = Lookup { asked: asked.map(Timestamp), offset: Offset(found), timestamp: Timestamp(read_ms) };
        fixture.read_mut().lookups.push(lookup);
        fixture
    };
    let appended = stamped(9, None, 0).without(Premise::TimestampType);
    assert_eq!(appended.not_checked("C-TIME"), for_want_of(Premise::TimestampType));
    assert!(judge(&appended.run).passed());
    assert_eq!(stamped(9, None, 0).without(Premise::NewestLookup).not_checked("C-TIME"), None);

    let old_broker = stamped(5, None, 7).without(Premise::NewestLookup);
    assert_eq!(old_broker.not_checked("C-TIME"), for_want_of(Premise::NewestLookup));
    assert_eq!(stamped(5, None, 7).without(Premise::TimestampType).not_checked("C-TIME"), None);
    assert_eq!(stamped(5, Some(0), 7).without(Premise::NewestLookup).not_checked("C-TIME"), None);
}

#[test]
fn a_loss_is_not_checked_only_at_the_offsets_of_a_doubtful_election_and_does_not_pass() {
    for premise in [Premise::CleanElections, Premise::SeveralCopies] {
        let lost = |from| two(&[0]).lacks(MissingPremise::new(premise, Offset(from)..Offset(5)));
        assert_eq!(lost(1).not_checked("C-ACK"), for_want_of(premise));
        assert!(!judge(&lost(1).run).passed());
        assert_eq!(lost(2).not_checked("C-ACK"), None);
        assert!(judge(&two(&[0, 1]).without(premise).run).passed());
    }
    assert_eq!(two(&[0]).without(Premise::Retention).not_checked("C-ACK"), None, "it is gone from the end");
}

#[test]
fn an_early_deletion_needs_the_retention() {
    let deleted = || {
        let mut fixture = two(&[0, 1]);
        fixture.read_mut().start = Offset(1);
        fixture.read_mut().records.remove(0);
        fixture
    };
    assert_eq!(deleted().without(Premise::Retention).not_checked("C-ACK"), for_want_of(Premise::Retention));
    assert_eq!(deleted().not_checked("C-ACK"), None);
}

#[test]
fn only_a_deletion_of_the_run_exempts_the_records_of_a_topic() {
    let replaced = |is_ordered: bool| {
        let mut fixture = two(&[]);
        fixture.run.setup.topics[0].name = "orders~2".to_owned();
        fixture.run.read_back.to_mut().partitions =
            [(TopicPartition::new("orders~2", 0), sample::read_back(&[]))].into();
        fixture.run.history.to_mut().gone[0] = is_ordered;
        let mut file = Vec::new();
        history::file::write(&fixture.run, &mut file).unwrap();
        let stored = Fixture { run: history::file::read(&file[..]).unwrap() };
        assert_eq!(stored.exempted("C-ACK"), fixture.exempted("C-ACK"));
        fixture.exempted("C-ACK")
    };
    assert_eq!([replaced(true), replaced(false)], [Some(2), None]);
}

#[test]
fn the_service_needs_enough_replicas_and_the_read_back_its_right() {
    let refused = |error: ErrorCode| {
        let mut fixture = Fixture::new(Keep::Service);
        fixture.sent(0, -1, SendOutcome::Failed(error.code()));
        fixture.read_back(&[]);
        fixture.run.recovery = Some(Recovery::new(1, 1, 1));
        fixture.run.loads_ended_ns = 100;
        fixture
    };
    let short = refused(ErrorCode::NotEnoughReplicas);
    assert_eq!(short.not_checked("C-LIVE"), None);
    assert_eq!(short.without(Premise::EnoughReplicas).not_checked("C-LIVE"), for_want_of(Premise::EnoughReplicas));
    let denied = refused(ErrorCode::TopicAuthorizationFailed).not_checked("C-LIVE");
    assert_eq!(denied.map(|reasons| reasons.len()), Some(1));
    assert_eq!(refused(ErrorCode::CorruptMessage).not_checked("C-LIVE"), None);

    let unread = |error: ErrorCode| {
        let mut fixture = two(&[]);
        fixture.run.recovery = Some(Recovery::new(1, 1, 1));
        fixture.read_mut().incomplete = Some(format!("reading failed: {error}"));
        fixture.not_checked("C-LIVE").map(|reasons| reasons.len())
    };
    assert_eq!([ErrorCode::TopicAuthorizationFailed, ErrorCode::CorruptMessage].map(unread), [Some(1), None]);
}

#[test]
fn a_group_is_not_checked_while_its_permissions_or_settings_keep_its_members_out() {
    let outcomes = |steps: Vec<(u16, GroupAct)>, is_simulated: bool| {
        let steps = steps.into_iter().map(|(client, what)| sample::step(1, client, what));
        let mut fixture = Fixture::of(sample::group(steps.collect()));
        fixture.run.groups_ended_ns = 1_000;
        fixture.run.log_facts.to_mut().are_complete = is_simulated;
        ["C-GRP-COVER", "C-GRP-LIVE"].map(|id| Some(fixture.not_checked(id)?.join("")))
    };
    let refusal = |error: ErrorCode| (0, GroupAct::Failed(error.code()));
    for (error, id) in [
        (ErrorCode::GroupAuthorizationFailed, "group-access-denied"),
        (ErrorCode::InvalidSessionTimeout, "session-timeout-refused"),
    ] {
        for why in outcomes(vec![refusal(error), (0, GroupAct::Heard)], false) {
            assert_eq!(why.unwrap(), id);
        }
        assert_eq!(outcomes(vec![refusal(error)], true), [None, None], "it has not asked again");
        assert_eq!(outcomes(vec![refusal(error), (1, GroupAct::Started)], false), [None, None], "another one may join");
        let admitted = vec![refusal(error), (0, assigned(None, 1)), (0, GroupAct::Lost(vec![0]))];
        assert_eq!(outcomes(admitted, false), [None, None]);
    }
    assert_eq!(outcomes(vec![refusal(ErrorCode::UnknownServerError)], false), [None, None]);
}

#[test]
fn a_member_that_is_heard_after_its_refusal_has_a_place() {
    let is_checked = |heard_ns| {
        let refusal = sample::step(950, 0, GroupAct::Failed(ErrorCode::TopicAuthorizationFailed.code()));
        let mut fixture = Fixture::of(sample::group(vec![refusal, sample::step(heard_ns, 0, GroupAct::Heard)]));
        fixture.run.groups_ended_ns = 1_000;
        matches!(fixture.judge("C-GRP-LIVE"), crate::Judgement::Held { .. })
    };
    assert_eq!([950, 951].map(is_checked), [false, true]);
}
