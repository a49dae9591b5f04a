//! What a coordinator may write for a transactional id, and by when it must.

use std::sync::Arc;

use check::Reason;
use history::Seconds;
use protocol::messages::{EndTxnRequest, InitProducerIdRequest};
use protocol::{Offset, Str};

use crate::checks::requests::judge::{Guarantee, Judge, SLACK, rules};
use crate::checks::requests::ruling::{OrSkip, Ruling, Skip, Unknown, stored};
use crate::checks::requests::write::Write;
use crate::checks::transactions::markers::Markers;
use crate::checks::transactions::state::{Began, LAST_EPOCH, Phase, Transaction, TransactionalId, Transactions};
use crate::model::clock::TIMER_STEP;
use crate::model::clock::wall::LEADER_CLOCK_WRONG;
use crate::model::partition::versions::Versions;

rules! {
    /// Only the state transitions of Apache Kafka's transaction coordinator are valid.
    TRANSACTION_STATE = "epoch-steps/transaction-state",
        "a transaction coordinator made an invalid state transition", tags: [Transaction];
    /// The epoch rises by one for each new producer instance and, with `transaction.version` 2, for each transaction.
    /// The producer id changes only when the epoch is exhausted.
    PRODUCER_EPOCH = "epoch-steps/producer-epoch",
        "a transaction coordinator changed a producer epoch in a way that the protocol forbids";
    /// A partition must stay in a transaction until the transaction is complete.
    TRANSACTION_PARTITIONS = "epoch-steps/transaction-partitions",
        "a partition was dropped from an open transaction", tags: [Transaction];
    /// A transaction ends either through an EndTxn with its producer epoch, or through an abort that bumps the epoch.
    UNASKED_END = "stale-refused/unasked-end",
        "a transaction was ended without an EndTxn request and without a producer epoch bump", tags: [Transaction];
    /// A coordinator may abort on its own only for a new producer instance or after the timeout.
    TRANSACTION_ABORTED = "valid-accepted/transaction-aborted",
        "a coordinator aborted a transaction before transaction.timeout.ms had passed", tags: [Transaction];
    /// Deadline: the transaction timeout plus one interval of the coordinator's timeout check.
    TRANSACTION_TIMEOUT = "answered-in-time/transaction-timeout",
        "a coordinator did not abort a transaction after transaction.timeout.ms", tags: [Transaction];
}

impl Transactions {
    pub fn write(&mut self, write: &Write<'_>, markers: &Markers) -> Ruling {
        let name = write.key()?.name;
        let mut new = write
            .value()
            .map(|value| Transaction::of(&value, Began { at: write.stamp.at, host: Arc::clone(write.host) }));
        let id = self.ids.entry(name.clone());
        let id = id.or_insert_with(|| TransactionalId {
            home: write.home.clone(),
            states: Versions::default(),
            first_refusal: None.into(),
        });
        if let Some(new) = &mut new {
            self.producers.entry(new.producer).or_insert_with(|| name.clone());
            let before = id.states.newest(write.view);
            // If it is not known what the log holds, the record itself has to tell which transaction goes on.
            let is_same = |old: &&Transaction| {
                old.phase == Phase::Ongoing && old.is_of((new.producer, new.epoch)) && old.began_ms == new.began_ms
            };
            if before.is_none()
                && let Some(old) = id.states.written().find(is_same)
            {
                new.began = old.began.clone();
            }
            if let (Some(judge), None) = (write.judge, before) {
                judge.unchecked(Guarantee::Step, Unknown::Log);
            }
            if let Some(Some((stamp, old))) = before {
                if old.phase == Phase::Ongoing {
                    new.began = old.began.clone();
                }
                // A record of version 0 has no field for the previous id; only its writer keeps that in memory.
                if write.record.value.as_ref().is_some_and(|value| value.starts_with(&[0, 0])) {
                    new.previous_producer = old.producer;
                    new.previous_known_only_in = Some(write.stamp.epoch);
                }
                if let Some(judge) = write.judge {
                    let judge = judge.about("transactional id", &name);
                    // A coordinator without a record of the id gives it a new producer.
                    let is_new = new.phase == Phase::Empty && new.producer != old.producer;
                    let gone = if is_new { id.states.why_gone(write.view, |_| true) } else { None };
                    check_step(&judge, &name, old, new, gone);
                    match new.phase {
                        Phase::Prepare(commits) => check_decision(&judge, &name, old, new, commits),
                        Phase::Complete(_) => markers.check_completion(&judge, old, stamp),
                        Phase::Empty | Phase::Ongoing => {}
                    }
                }
            }
        }
        id.states.push(write.stamp, new);
        Ok(())
    }

    /// Checks that the node aborts the transactions whose timeout is over.
    pub fn tick(&self, judge: &Judge<'_>) {
        for (name, id) in &self.ids {
            judge.count(check_timeout(&judge.on(&id.home).about("transactional id", name), id));
        }
    }
}

/// `gone` says why the coordinator may lack the `old` state.
fn check_step(judge: &Judge<'_>, name: &Str, old: &Transaction, new: &Transaction, gone: Option<Reason>) {
    let detail = format_args!("changed from {old} to {new}");
    let is_idle = matches!(old.phase, Phase::Empty | Phase::Complete(_));
    let may_follow = match new.phase {
        Phase::Empty => is_idle,
        Phase::Ongoing | Phase::Prepare(false) => is_idle || old.phase == Phase::Ongoing,
        Phase::Prepare(true) => old.phase == Phase::Ongoing,
        Phase::Complete(commits) => old.phase == Phase::Prepare(commits),
    };
    judge.require_unless(may_follow, gone, TRANSACTION_STATE, detail);
    let stays = new.is_of((old.producer, old.epoch));
    let rises = new.producer == old.producer && new.follows((old.producer, old.epoch));
    let is_renewed = new.producer != old.producer && old.epoch >= LAST_EPOCH;
    // A producer that names the epoch before has not received the response with the present one (KIP-360).
    let is_repeated = || {
        let mut requests = judge.node.waiting.about::<InitProducerIdRequest>(name);
        requests.any(|request| request.producer_id >= 0 && !old.is_of((request.producer_id, request.producer_epoch)))
    };
    let is_right = match new.phase {
        Phase::Empty => rises || is_renewed || stays && is_repeated(),
        Phase::Ongoing => stays,
        Phase::Prepare(_) => rises || stays && !new.has_own_epoch,
        Phase::Complete(_) => stays || is_renewed,
    };
    judge.require_unless(is_right, gone, PRODUCER_EPOCH, detail);
    let keeps_all = old.phase != Phase::Ongoing || new.partitions.is_superset(&old.partitions);
    judge.require_unless(keeps_all, gone, TRANSACTION_PARTITIONS, detail);
}

fn check_decision(judge: &Judge<'_>, name: &Str, old: &Transaction, new: &Transaction, commits: bool) {
    let waiting = &judge.node.waiting;
    let is_asked = waiting
        .about::<EndTxnRequest>(name)
        .any(|request| request.committed == commits && old.is_of((request.producer_id, request.producer_epoch)));
    let detail = format_args!("{new} after {old}, which began at {}", Seconds(old.began.at.0));
    let judge = &judge.about_time(old.began.at);
    judge.require(is_asked || !commits && new.epoch != old.epoch, UNASKED_END, detail);
    if is_asked || commits || waiting.about::<InitProducerIdRequest>(name).next().is_some() {
        return;
    }
    // An error that one clock had all the time is in both timestamps.
    let stepped_at = judge.model.wall_clocks.get(&judge.node.host).and_then(|clock| clock.stepped_at);
    let stamped_from = judge.clock().decided_from(old.began.at, SLACK);
    let may_differ = old.began.host != judge.node.host || stepped_at >= Some(stamped_from);
    let by_stamps = if may_differ && new.stamped_age >= old.timeout { why_wrong_age(judge, old) } else { None };
    judge.require_unless(
        judge.has_passed(old.began.at, old.timeout.saturating_sub(TIMER_STEP)),
        by_stamps,
        TRANSACTION_ABORTED,
        detail,
    );
}

/// Why the coordinator may be wrong about the age of a transaction.
fn why_wrong_age(judge: &Judge<'_>, open: &Transaction) -> Option<Reason> {
    let Began { at: began_at, host } = &open.began;
    let was_wrong = |host: &str| judge.model.wall_clocks.get(host).is_some_and(|it| it.was_wrong_after(*began_at));
    (was_wrong(&judge.node.host) || was_wrong(host)).then_some(LEADER_CLOCK_WRONG)
}

fn check_timeout(judge: &Judge<'_>, id: &TransactionalId) -> Ruling {
    let replica = judge.replica(&id.home).filter(|replica| replica.role.now().leads()).or_no_item()?;
    let loaded_at = replica.loaded_at.or_no_item()?;
    let (_, view) = judge.log_of(Guarantee::Prompt, replica)?;
    let (stamp, open) = stored(Guarantee::Prompt, id.states.newest(view))?;
    if open.phase != Phase::Ongoing {
        return Err(Skip::NoItem);
    }
    let overdue_at = (open.began.at + open.timeout).max(loaded_at).max(replica.role.since()).max(replica.isr.since());
    let settled_at = replica.high_watermark.holds_since(overdue_at, |end: &Offset| *end > stamp.offset).or_no_item()?;
    // It can write only while enough replicas are in sync, and may have to wait for a new producer id.
    let is_whole = replica.min_isr.is_some_and(|least| replica.isr.now().len() >= least as usize);
    if !is_whole || open.epoch >= LAST_EPOCH {
        return Err(Skip::NoItem);
    }
    let check = judge.limits(Guarantee::Prompt)?.transaction_check;
    // With a wrong wall clock the timeout counts from the first check that finds the transaction.
    let bound = if why_wrong_age(judge, open).is_some() { open.timeout + 2 * check } else { check };
    judge.about_time(open.began.at).within(
        settled_at,
        bound,
        TRANSACTION_TIMEOUT,
        format_args!("{open} began at {}", Seconds(open.began.at.0)),
    );
    Ok(())
}
