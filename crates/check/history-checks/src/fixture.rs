//! Builds small histories for the tests of this crate, and runs the checks on them.
//!
//! A history has one partition, `orders/0`. A record is identified by the id of its send, counted from 0. Unless a test
//! changes the times, a record is sent at 1 ns, consumed at 9 ns and acknowledged at 1,000 ns, and the run ends at 100
//! ns.

use std::borrow::Cow;
use std::ops::Range;

use history::sample::{self, orders};
use history::{
    ACKS_ALL, GroupFacts, History, Keep, LogFacts, Loss, LossyElection, PartitionFacts, PartitionRead, Read, Run,
    SendOutcome, Setup, Value,
};
use protocol::run_time::SECOND;
use protocol::{ErrorCode, LeaderEpoch, NodeId, Offset};

use crate::catalog;
use crate::judge::judge;
use crate::judgement::Judgement;
use crate::table::{CHECKS, Check};

/// The outcome of a send that got REQUEST_TIMED_OUT. The record may or may not be in the log.
pub(crate) const TIMED_OUT: SendOutcome = SendOutcome::Unknown(ErrorCode::RequestTimedOut.code());

/// The outcome of a send that its producer abandoned without an error code. The record may or may not be in the log.
pub(crate) const ABANDONED: SendOutcome = SendOutcome::Unknown(-1);

/// The name that a history gives to the topic `orders` after it was deleted and created again.
pub(crate) const RECREATED_ORDERS: &str = "orders~2";

/// The result of a check, in short.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Outcome {
    Violated,
    /// The check found no violation, and skipped this number of items.
    Exempted(u64),
}

/// Looks up a check by its name, such as `acked-durable`.
pub(crate) fn find_check(slug: &str) -> &'static Check {
    CHECKS.iter().find(|check| check.slug == slug).expect("a check with this slug")
}

/// A run that a test builds step by step.
pub(crate) struct Fixture {
    pub(crate) run: Run<'static>,
}

impl Fixture {
    /// A run with one non-idempotent producer and one consumer, in which the brokers were not observed.
    pub(crate) fn new(keep: Keep) -> Self {
        let mut fixture = Self::of(sample::history());
        fixture.run.setup.keep = keep;
        fixture
    }

    /// A simulated run of 60 s with an idempotent producer. All events that can exempt a record count as observed.
    pub(crate) fn simulated(keep: Keep) -> Self {
        let mut fixture = Self::new(keep);
        fixture.log_facts().are_complete = true;
        fixture.history().loads[0].idempotent = true;
        fixture.run.ended_ns = 60 * SECOND;
        fixture
    }

    pub(crate) fn of(history: History) -> Self {
        let run = Run {
            setup: Setup { topics: vec![sample::topic()], ..Setup::default() },
            history: Cow::Owned(history),
            ended_ns: 100,
            ..Run::default()
        };
        Self { run }
    }

    /// Adds `count` records that were acknowledged with acks=all. The id of each is its offset.
    pub(crate) fn with_acknowledged(mut self, count: u64) -> Self {
        for id in 0..count {
            self.add_acknowledged(id, id.cast_signed());
        }
        self
    }

    pub(crate) fn history(&mut self) -> &mut History {
        self.run.history.to_mut()
    }

    pub(crate) fn log_facts(&mut self) -> &mut LogFacts {
        self.run.log_facts.to_mut()
    }

    pub(crate) fn partition_facts(&mut self) -> &mut PartitionFacts {
        self.log_facts().of_mut(&orders())
    }

    pub(crate) fn group_facts(&mut self, group: &str) -> &mut GroupFacts {
        self.run.group_facts.entry(group.to_owned()).or_default()
    }

    /// The read-back of the partition, which must have been set before.
    pub(crate) fn final_log(&mut self) -> &mut PartitionRead {
        self.run.read_back.to_mut().partitions.get_mut(&orders()).expect("the partition was read back")
    }

    /// Adds a record that was acknowledged with acks=all at `offset`.
    pub(crate) fn add_acknowledged(&mut self, id: u64, offset: i64) {
        self.add_send(id, ACKS_ALL, SendOutcome::Ok(Offset(offset)));
    }

    pub(crate) fn add_send(&mut self, id: u64, acks: i16, outcome: SendOutcome) {
        self.history().sends.push(sample::send(id, acks, outcome));
    }

    pub(crate) fn change_send(&mut self, id: u64, change: impl FnOnce(&mut history::Send)) {
        self.history().sends.edit(|sends| change(&mut sends[id as usize]));
    }

    /// The consumer receives the record `id` at `offset`.
    pub(crate) fn add_read(&mut self, offset: i64, id: u64) {
        self.history().reads.push(sample::read(offset, id));
    }

    /// Like [`Self::add_read`], at the time `at_ns`.
    pub(crate) fn add_read_at(&mut self, offset: i64, id: u64, at_ns: u64) {
        self.history().reads.push(Read { at_ns, ..sample::read(offset, id) });
    }

    /// At the end of the run, the log has these records at consecutive offsets from 0.
    pub(crate) fn set_final_log(&mut self, ids: &[u64]) {
        self.run.read_back.to_mut().partitions.insert(orders(), sample::read_back(ids));
    }

    /// At the end of the run, the log spans `offsets` and has these pairs of offset and record id.
    pub(crate) fn set_sparse_final_log(&mut self, offsets: Range<i64>, records: &[(i64, u64)]) {
        let records = records.iter().map(|(offset, id)| (Offset(*offset), Value::Of(*id))).collect();
        let log = PartitionRead { records, ..PartitionRead::new(Offset(offsets.start), Offset(offsets.end)) };
        self.run.read_back.to_mut().partitions.insert(orders(), log);
    }

    /// At `at_ns`, an unclean election starts leader epoch 2 with a leader that lacks the `lost` offsets.
    pub(crate) fn elect_uncleanly(&mut self, lost: Range<i64>, at_ns: u64) {
        let election = LossyElection::new(LeaderEpoch(2), Offset(lost.start)..Offset(lost.end), at_ns, true);
        self.partition_facts().elections.push(election);
    }

    /// At `at_ns`, one replica loses these offsets in a power failure.
    pub(crate) fn lose_on_replica(&mut self, lost: Range<i64>, at_ns: u64) {
        let loss = Loss { node: NodeId(1), partition: orders(), from: Offset(lost.start), to: Offset(lost.end), at_ns };
        self.run.losses.push(loss);
    }

    /// Runs all checks, and returns the result of the one with this name.
    pub(crate) fn judgement(&self, slug: &str) -> Judgement {
        let id = find_check(slug).id;
        judge(&self.run).checks.into_iter().find(|finding| finding.id == id).expect("a black-box check").judgement
    }

    /// The name of the first rule that the check found violated.
    pub(crate) fn violated_rule(&self, slug: &str) -> Option<&'static str> {
        let Judgement::Violated(violation) = self.judgement(slug) else { return None };
        let mut names = catalog::RULES.iter().copied().flatten().map(|rule| rule.name);
        Some(names.find(|name| *name == violation.rule_name()).expect("a rule of the catalog"))
    }

    pub(crate) fn violates(&self, slug: &str) -> bool {
        self.violated_rule(slug).is_some()
    }

    pub(crate) fn outcome(&self, slug: &str) -> Outcome {
        if self.violates(slug) {
            return Outcome::Violated;
        }
        Outcome::Exempted(judge(&self.run).set_aside.iter().filter(|it| it.slug == slug).map(|it| it.items).sum())
    }
}
