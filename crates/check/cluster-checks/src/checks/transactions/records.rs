//! The rules for the records in `__transaction_state`: which states a coordinator may write, and when it must abort.

use std::sync::Arc;

use history::Seconds;
use history_checks::Reason;
use protocol::messages::{EndTxnRequest, InitProducerIdRequest};
use protocol::{Offset, Str};

use crate::checks::transactions::markers::Markers;
use crate::checks::transactions::state::{
    LAST_EPOCH, Phase, Transaction, TransactionStart, TransactionalId, Transactions,
};
use crate::model::clock::TIMER_STEP;
use crate::model::clock::wall::LEADER_CLOCK_WRONG;
use crate::model::partition::versions::Versions;
use crate::protocol_rule::context::{Guarantee, RuleContext, SLACK, rules};
use crate::protocol_rule::coordinator_write::CoordinatorWrite;
use crate::protocol_rule::name::Name;
use crate::protocol_rule::skip::{OrSkip, RuleResult, Skip, Unknown, stored_value};

rules! {
    /// Only the state transitions of Apache Kafka's transaction coordinator are valid.
    TRANSACTION_STATE = "epoch-steps/transaction-state",
        "a transaction coordinator made an invalid state transition", tags: [Transaction, Outside];
    /// The epoch rises by one for each new producer instance and, with `transaction.version` 2, for each transaction.
    /// The producer id changes only when the epoch is exhausted.
    PRODUCER_EPOCH = "epoch-steps/producer-epoch",
        "a transaction coordinator changed a producer epoch in a way that the protocol forbids", tags: [Outside];
    /// A partition must stay in a transaction until the transaction is complete.
    TRANSACTION_PARTITIONS = "epoch-steps/transaction-partitions",
        "a partition was dropped from an open transaction", tags: [Transaction, Outside];
    /// A transaction ends either through an EndTxn with its producer epoch, or through an abort that bumps the epoch.
    END_WITHOUT_REQUEST = "stale-refused/unasked-end",
        "a transaction was ended without an EndTxn request and without a producer epoch bump",
        tags: [Transaction, Outside];
    /// A coordinator may abort on its own only for a new producer instance or after the timeout.
    TRANSACTION_ABORTED = "valid-accepted/transaction-aborted",
        "a coordinator aborted a transaction before transaction.timeout.ms had passed", tags: [Transaction, Outside];
    /// Deadline: the transaction timeout plus one interval of the coordinator's timeout check.
    TRANSACTION_TIMEOUT = "answered-in-time/transaction-timeout",
        "a coordinator did not abort a transaction after transaction.timeout.ms", tags: [Transaction];
}

impl Transactions {
    /// Records a state that a coordinator writes, and checks the transition from the previous state.
    pub(crate) fn check_written_record(&mut self, write: &CoordinatorWrite<'_>, markers: &Markers) -> RuleResult {
        let name = write.key()?.name;
        let mut new = write.value().map(|value| {
            Transaction::of(&value, TransactionStart { at: write.stamp.at, host: Arc::clone(write.host) })
        });
        let id = self.ids.entry(name.clone());
        let id = id.or_insert_with(|| TransactionalId {
            state_partition: write.partition.clone(),
            states: Versions::default(),
            first_rejection: None.into(),
        });

        if let Some(new) = &mut new {
            self.producers.entry(new.producer).or_insert_with(|| name.clone());
            let before = id.states.newest_state(write.view);

            // If the previous record in this log is unknown, the start timestamp tells which transaction the record
            // continues.
            let is_same_transaction = |old: &&Transaction| {
                old.phase == Phase::Ongoing
                    && old.has_producer_epoch((new.producer, new.epoch))
                    && old.began_ms == new.began_ms
            };
            if before.is_none()
                && let Some(old) = id.states.all_values().find(is_same_transaction)
            {
                new.began = old.began.clone();
            }
            if let (Some(context), None) = (write.context, before) {
                context.count_unchecked(Guarantee::EpochSteps, Unknown::LogContents);
            }
            if let Some(Some((stamp, old))) = before {
                if old.phase == Phase::Ongoing {
                    new.began = old.began.clone();
                }

                // A record of version 0 has no field for the previous producer id. Only its writer keeps that id in
                // memory.
                if write.record.value.as_ref().is_some_and(|value| value.starts_with(&[0, 0])) {
                    new.previous_producer = old.producer;
                    new.previous_known_only_in = Some(write.stamp.epoch);
                }
                if let Some(context) = write.context {
                    let why_failed = if stamp.epoch == write.stamp.epoch {
                        context.model.why_write_may_have_failed(
                            write.partition,
                            (stamp.offset, stamp.epoch),
                            [stamp.at, write.stamp.at],
                            old.timeout,
                        )
                    } else {
                        None
                    };
                    let context = context.with_name(Name::TransactionalId(&name));

                    // A coordinator that has no record of the transactional id assigns a new producer id.
                    let is_new = new.phase == Phase::Empty && new.producer != old.producer;
                    let why_state_lost =
                        if is_new { id.states.compaction_loss_reason(write.view, |_| true) } else { None };
                    check_transition(&context, &name, old, new, why_state_lost.or(why_failed));
                    match new.phase {
                        Phase::Prepare(_)
                            if let Some(reason) = why_failed
                                && old.phase != Phase::Ongoing =>
                        {
                            context.exempt(Guarantee::StaleRefused, reason);
                        }
                        Phase::Prepare(commits) => check_decision(&context, &name, old, new, commits),
                        Phase::Complete(_) => markers.check_completion(&context, old, stamp),
                        Phase::Empty | Phase::Ongoing => {}
                    }
                }
            }
        }

        id.states.push(write.stamp, new);
        Ok(())
    }

    /// Checks that the node aborts the transactions whose timeout has passed.
    pub(crate) fn check_timeouts(&self, context: &RuleContext<'_>) {
        for (name, id) in &self.ids {
            context.count_if_unchecked(check_timeout(
                &context.with_partition(&id.state_partition).with_name(Name::TransactionalId(name)),
                id,
            ));
        }
    }
}

/// Checks the phase, the producer epoch and the partitions of a new state. `why_state_lost` is an exemption if the
/// coordinator may not know the `old` state.
fn check_transition(
    context: &RuleContext<'_>,
    name: &Str,
    old: &Transaction,
    new: &Transaction,
    why_state_lost: Option<Reason>,
) {
    let detail = format_args!("changed from {old} to {new}");
    context.require_unless(new.phase.may_follow(old.phase), why_state_lost, TRANSACTION_STATE, detail);

    let keeps_epoch = new.has_producer_epoch((old.producer, old.epoch));
    let bumps_epoch = new.producer == old.producer && new.is_successor_of((old.producer, old.epoch));
    let has_new_producer_id = new.producer != old.producer && old.epoch >= LAST_EPOCH;

    // A producer that sends its previous epoch has missed the response with the current epoch, and is retrying
    // (KIP-360).
    let is_retry = || {
        let mut requests = context.node.waiting_requests.requests_for::<InitProducerIdRequest>(name);
        requests.any(|request| {
            request.producer_id >= 0 && !old.has_producer_epoch((request.producer_id, request.producer_epoch))
        })
    };
    let is_valid_epoch = match new.phase {
        Phase::Empty => bumps_epoch || has_new_producer_id || keeps_epoch && is_retry(),
        Phase::Ongoing => keeps_epoch,
        Phase::Prepare(_) => bumps_epoch || keeps_epoch && !new.bumps_epoch_per_transaction,
        Phase::Complete(_) => keeps_epoch || has_new_producer_id,
    };
    context.require_unless(is_valid_epoch, why_state_lost, PRODUCER_EPOCH, detail);

    let keeps_partitions = old.phase != Phase::Ongoing || new.partitions.is_superset(&old.partitions);
    context.require_unless(keeps_partitions, why_state_lost, TRANSACTION_PARTITIONS, detail);
}

/// Checks that a PrepareCommit or PrepareAbort record is justified by an EndTxn, a new producer instance or the
/// timeout.
fn check_decision(context: &RuleContext<'_>, name: &Str, old: &Transaction, new: &Transaction, commits: bool) {
    let waiting = &context.node.waiting_requests;
    let is_requested = waiting.requests_for::<EndTxnRequest>(name).any(|request| {
        request.committed == commits && old.has_producer_epoch((request.producer_id, request.producer_epoch))
    });
    let detail = format_args!("{new} after {old}, which began at {}", Seconds(old.began.at.0));
    let context = &context.with_timeline_time(old.began.at);
    context.require(is_requested || !commits && new.epoch != old.epoch, END_WITHOUT_REQUEST, detail);
    if is_requested || commits || waiting.requests_for::<InitProducerIdRequest>(name).next().is_some() {
        return;
    }

    // The coordinator has aborted for the timeout. A constant clock error cancels out between the two timestamps, so
    // only a clock step or a change of host can exempt an early abort.
    let stepped_at = context.model.wall_clocks.get(&context.node.host).and_then(|clock| clock.stepped_at);
    let stamped_from = context.clock().earliest_decision(old.began.at, SLACK);
    let may_use_different_clocks = old.began.host != context.node.host || stepped_at >= Some(stamped_from);
    let clock_exemption = if may_use_different_clocks && new.age_by_timestamps >= old.timeout {
        why_wrong_age(context, old)
    } else {
        None
    };
    context.require_unless(
        context.may_have_expired(old.began.at, old.timeout.saturating_sub(TIMER_STEP)),
        clock_exemption,
        TRANSACTION_ABORTED,
        detail,
    );
}

/// Returns an exemption if a wrong wall clock may have misled the coordinator about the transaction's age.
fn why_wrong_age(context: &RuleContext<'_>, open: &Transaction) -> Option<Reason> {
    let TransactionStart { at: began_at, host } = &open.began;
    let was_wrong = |host: &str| context.model.wall_clocks.get(host).is_some_and(|it| it.was_wrong_after(*began_at));
    (was_wrong(&context.node.host) || was_wrong(host)).then_some(LEADER_CLOCK_WRONG)
}

/// Checks that the coordinator has not left an open transaction running beyond its timeout.
fn check_timeout(context: &RuleContext<'_>, id: &TransactionalId) -> RuleResult {
    let replica =
        context.replica(&id.state_partition).filter(|replica| replica.role.now().is_leader()).or_not_applicable()?;
    let loaded_at = replica.coordinator_loaded_at.or_not_applicable()?;
    let (_, view) = context.log_of(Guarantee::AnsweredInTime, replica)?;
    let (stamp, open) = stored_value(Guarantee::AnsweredInTime, id.states.newest_state(view))?;
    if open.phase != Phase::Ongoing {
        return Err(Skip::NotApplicable);
    }

    // The abort is due once the timeout has passed, the coordinator has loaded, and its last record is committed.
    let overdue_at = (open.began.at + open.timeout).max(loaded_at).max(replica.role.since()).max(replica.isr.since());
    let settled_at =
        replica.high_watermark.holds_since(overdue_at, |end: &Offset| *end > stamp.offset).or_not_applicable()?;

    // The coordinator can write only while enough replicas are in sync. At the last epoch it may also have to wait for
    // a new producer id.
    let has_min_isr = replica.min_isr.is_some_and(|min_isr| replica.isr.now().len() >= min_isr as usize);
    if !has_min_isr || open.epoch >= LAST_EPOCH {
        return Err(Skip::NotApplicable);
    }

    let check_interval = context.limits(Guarantee::AnsweredInTime)?.transaction_check_interval;
    // With a wrong wall clock, the timeout counts from the first periodic check that finds the transaction.
    let bound = if why_wrong_age(context, open).is_some() { open.timeout + 2 * check_interval } else { check_interval };
    context.with_timeline_time(open.began.at).require_within(
        settled_at,
        bound,
        TRANSACTION_TIMEOUT,
        format_args!("{open} began at {}", Seconds(open.began.at.0)),
    );
    Ok(())
}
