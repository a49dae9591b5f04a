//! `progress` (C-LIVE): once all faults have ended and all hosts are up, the cluster recovers within a time limit.
//!
//! The cluster has recovered if every send has an outcome, and every partition can be read to its end.
//!
//! If the fault budget keeps the cluster available ([`Keep::Service`]), the cluster must also make progress during the
//! faults: every send with acks=all must be acknowledged within a second time limit.

use std::time::Duration;

use collections::SortedSet;
use history::topics::name_of;
use history::{ACKS_ALL, CoreEnd, Keep, Premise, Recovery, Run, Seconds, SendOutcome, SendRef, Stuck, StuckClass};
use protocol::TopicPartition;
use protocol::run_time::{Time, nanos};

use crate::judgement::{Judgement, Violation};
use crate::obstacle::OVERLOAD;
use crate::premise::{READ_BACK_DENIED, is_denied, reason_if_missing, reason_if_unauthorized};
use crate::producer_state;
use crate::reason::{Reason, reasons};
use crate::rule::rules;
use crate::tally::Tally;

rules! {
    NO_RECOVERY = "progress/no-recovery", "the cluster did not recover after the faults";
    /// Reported after `progress/no-recovery`. A replica counts only if no fault has corrupted its log.
    UNREADABLE = "progress/unreadable",
        "committed records cannot be read at the end of the run although a running replica has them",
        tags: [ClientHarm];
    LATE_ACKNOWLEDGEMENT = "progress/late-acknowledgement",
        "a record was not acknowledged in time although enough replicas were reachable";
    CORE_NOT_RECOVERED = "progress/core",
        "enough nodes were healthy, but they did not recover while the other nodes were frozen";
}

reasons! {
    /// Used by `progress`. Covers a send without an outcome in a transaction with `transaction.version` 1. Kafka's
    /// producer also repeats AddPartitionsToTxn indefinitely.
    WAITS_FOR_DELETED_TOPIC: ByDesign = "transaction-waits-for-deleted-topic",
        "the record's transaction is waiting for a deleted topic";
    /// Used by `progress`. Covers one partition and its sends. The scenario must have `keep = "nothing"`, or allow
    /// `quorum-loss`. Tested by `idle_follower_leaves_isr_after_damage`.
    NO_QUORUM: Exemption = "no-quorum", "no majority of the controllers was available";
    /// Used by `progress`. Covers one partition and its sends. The scenario must have `keep = "nothing"`. Tested by
    /// `idle_follower_leaves_isr_after_damage`.
    NO_ELIGIBLE_LEADER: Exemption = "no-eligible-leader", "no replica that is eligible for leadership was available";
    /// Used by `progress`. Covers one partition and its sends. The scenario must have `keep = "nothing"`. Tested by
    /// `idle_follower_leaves_isr_after_damage`.
    NEEDED_REPLICA_CORRUPT: Exemption = "needed-replica-corrupt", "a required replica has a corrupt disk";
    /// Used by `progress`. Covers one partition and its sends.
    STALL_ALLOWED_BY_HISTORY: Exemption = "stall-allowed-by-history", "the history file marks this stall as allowed";
}

/// The state of a partition at the end of a run, according to the events of the nodes.
#[derive(Default)]
pub struct PartitionEnd {
    /// Why the partition has not recovered, or `None` if the events show no problem.
    pub problem: Option<String>,
    /// Whether the partition has committed records, and a running replica has all of them.
    pub is_held_by_running_replica: bool,
}

/// Checks the recovery of the cluster from the history alone.
pub fn check_progress(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    check_progress_with(run, tally, |_| PartitionEnd::default())
}

/// Like [`check_progress`], but also uses what the nodes reported. `final_state` returns that for a partition.
pub fn check_progress_with(
    run: &Run<'_>,
    tally: &mut Tally,
    final_state: impl Fn(&TopicPartition) -> PartitionEnd,
) -> Judgement {
    let Some(recovery) = run.recovery else {
        return Judgement::NothingToJudge { why: "no recovery time limit was given".to_owned() };
    };

    // Under overload, requests queue for an unbounded time. That excuses only the partitions that received records.
    let mut written_partitions = SortedSet::new();
    if run.overloaded {
        written_partitions.extend(run.history.sends.iter().map(|send| send.partition));
    }
    let overload_exemption = |partition: &TopicPartition| {
        let is_overloaded = run.may_be_overloaded_anywhere() || run.log_facts.overloaded.contains(partition);
        (is_overloaded && written_partitions.contains(partition)).then_some(OVERLOAD)
    };

    check_availability(run, tally, Duration::from_nanos(recovery.service_bound_ns), &overload_exemption);
    if let Some(core) = &run.core {
        check_core(core, tally, &overload_exemption);
    }

    let unauthorized: SortedSet<_> =
        run.read_back.all().filter(|(_, log)| is_denied(log)).map(|(partition, _)| partition).collect();
    tally.exempt(unauthorized.len(), READ_BACK_DENIED);

    // Recovery cannot be checked if the run ended before the time limit.
    let deadline_ns = recovery.healed_ns + recovery.bound_ns;
    if run.ended_ns < deadline_ns && tally.first().is_none() {
        if !unauthorized.is_empty() {
            return Judgement::NothingToJudge { why: READ_BACK_DENIED.why.to_owned() };
        }
        return Judgement::NothingToJudge {
            why: format!(
                "the run ended {:.1} after the last fault, but recovery may take {:.1}",
                Seconds(run.ended_ns.saturating_sub(recovery.healed_ns)),
                Seconds(recovery.bound_ns)
            ),
        };
    }

    let find_stuck = |partition: &TopicPartition| run.stuck.iter().find(|it| it.partition.as_ref() == Some(partition));
    let exemption_of = |partition: &TopicPartition| {
        find_stuck(partition).and_then(stuck_exemption).or_else(|| overload_exemption(partition))
    };
    let mut count_item = |partition: &TopicPartition, problem: Option<String>| {
        tally.checked += 1;
        let Some(problem) = problem else { return };
        let violation = || recovery_violation(run, recovery, partition, &problem, find_stuck(partition));
        tally.violation_unless(exemption_of(partition), violation);
    };

    // Every partition must be readable.
    let mut unreadable = Vec::new();
    for partition in run.setup.partitions().filter(|it| !unauthorized.contains(it)) {
        let state = final_state(&partition);
        let read_problem = match run.read_back.partitions.get(&partition) {
            None => Some("could not be read at the end".to_owned()),
            Some(log) => log.incomplete.as_ref().map(|why| format!("could not be read to its end: {why}")),
        };
        if read_problem.is_some() && state.is_held_by_running_replica && exemption_of(&partition).is_none() {
            unreadable.push(partition.clone());
        }
        count_item(&partition, state.problem.or(read_problem));
    }

    // Every send must have completed.
    let waiting_for_topic = sends_waiting_for_deleted_topic(run);
    let mut waiting_count = 0;
    for send in run.history.sends.iter() {
        let waited_ns = run.ended_ns.saturating_sub(send.sent_ns.max(recovery.healed_ns));
        let is_late = send.outcome == SendOutcome::Unresolved && waited_ns > recovery.bound_ns;
        if is_late && waiting_for_topic.contains(&send.id) {
            waiting_count += 1;
            continue;
        }
        let problem = is_late.then(|| format!("a send started at {} never completed", Seconds(send.sent_ns)));
        count_item(send.partition, problem);
    }
    tally.exempt(waiting_count, WAITS_FOR_DELETED_TOPIC);

    for partition in unreadable {
        tally.record_violation(|| Violation { partition: Some(partition), ..Violation::of(UNREADABLE) });
    }
    tally.take_judgement("there was no topic and no send")
}

/// The ids of the sends to a topic that was deleted and not recreated, in transactions with `transaction.version` 1.
/// Their producer retries AddPartitionsToTxn forever, as Kafka's producer does.
fn sends_waiting_for_deleted_topic(run: &Run<'_>) -> SortedSet<u64> {
    let history = &run.history;
    let mut deleted = SortedSet::new();
    for (partition, is_deleted) in history.partitions.iter().zip(&history.gone) {
        if *is_deleted && !run.setup.topics.iter().any(|topic| topic.name == name_of(&partition.topic)) {
            deleted.insert(partition);
        }
    }
    let version_1_transactions = history.transactions.iter().filter(|transaction| !transaction.has_own_epoch);
    let sends = version_1_transactions.flat_map(|transaction| &transaction.sends).copied();
    sends.filter(|id| deleted.contains(history.sends.at(*id as usize).partition)).collect()
}

/// The exemption for a partition that did not recover, if the scenario allows the cause of that.
fn stuck_exemption(stuck: &Stuck) -> Option<Reason> {
    stuck.allowed.then_some(match stuck.class {
        StuckClass::NoQuorum => NO_QUORUM,
        StuckClass::NoEligibleLeader => NO_ELIGIBLE_LEADER,
        StuckClass::RottenData => NEEDED_REPLICA_CORRUPT,
        StuckClass::Overload => OVERLOAD,
        StuckClass::Bug => STALL_ALLOWED_BY_HISTORY,
    })
}

fn recovery_violation(
    run: &Run<'_>,
    recovery: Recovery,
    partition: &TopicPartition,
    problem: &str,
    stuck: Option<&Stuck>,
) -> Violation {
    let healed = Seconds(recovery.healed_ns);
    let bound = Seconds(recovery.bound_ns);
    let mut violation = Violation::of(NO_RECOVERY).with_quote("stuck", format!("{partition} {problem}")).with(
        "bound",
        format!("faults ended at {healed}, recovery limit {bound:.1}, run ended at {}", Seconds(run.ended_ns)),
    );
    if let Some(stuck) = stuck {
        violation = violation.with_quote("class", format!("{}: {}", stuck.class, stuck.why));
    }
    violation.partition = Some(partition.clone());
    violation
}

/// Returns the exemption for a partition that an overload has affected.
type OverloadExemption<'a> = &'a dyn Fn(&TopicPartition) -> Option<Reason>;

/// With `keep = "service"`, checks that every send with acks=all was acknowledged within `bound` of its scheduled time.
fn check_availability(run: &Run<'_>, tally: &mut Tally, bound: Duration, overload_exemption: OverloadExemption<'_>) {
    if run.setup.keep != Keep::Service {
        return;
    }
    let deadline = |send: SendRef<'_>| Time(send.intended_ns) + bound;

    // Transactional sends are left out, because they also fail when their transaction aborts or cannot begin.
    let transactions = run.history.transaction_of_sends();
    let is_non_transactional = |send: SendRef<'_>| {
        transactions.get(send.id as usize).is_none_or(Option::is_none) && send.outcome != SendOutcome::NOT_TAKEN
    };
    let must_be_acknowledged = |send: &SendRef<'_>| {
        send.acks == ACKS_ALL && is_non_transactional(*send) && deadline(*send) <= Time(run.loads_ended_ns)
    };

    for send in run.history.sends.iter().filter(must_be_acknowledged) {
        tally.checked += 1;
        if matches!(send.outcome, SendOutcome::Ok(_)) && Time(send.done_ns) <= deadline(send) {
            continue;
        }

        let abandoned = || {
            if Time(send.done_ns) <= deadline(send) { producer_state::abandonment_exemption(run, send) } else { None }
        };
        let missing_premise =
            || reason_if_unauthorized(send).or_else(|| reason_if_missing(run, send.partition, Premise::EnoughReplicas));
        tally.violation_unless(overload_exemption(send.partition).or_else(abandoned).or_else(missing_premise), || {
            let outcome_text = match send.outcome {
                SendOutcome::Ok(_) => format!("acknowledged at {}", Seconds(send.done_ns)),
                outcome => outcome.to_string(),
            };
            let mut violation = Violation::of(LATE_ACKNOWLEDGEMENT)
                .about_times([send.intended_ns])
                .about_times(matches!(send.outcome, SendOutcome::Ok(_)).then_some(send.done_ns))
                .with(
                    "record",
                    format!("{}, scheduled at {}: {outcome_text}", send.partition, Seconds(send.intended_ns)),
                )
                .with("bound", format!("{:.1}", Seconds(nanos(bound))));
            violation.partition = Some(send.partition.clone());
            violation.at_ns = Some(deadline(send).0);
            violation
        });
    }
}

/// Checks that the core recovered by itself. The core is a minimal set of nodes that is healed first, while the other
/// nodes stay frozen.
fn check_core(core: &CoreEnd, tally: &mut Tally, overload_exemption: OverloadExemption<'_>) {
    tally.checked += core.stuck.len().max(1) as u64;
    for stuck in &core.stuck {
        tally.violation_unless(
            stuck_exemption(stuck).or_else(|| overload_exemption(stuck.partition.as_ref()?)),
            || {
                let mut violation = Violation::of(CORE_NOT_RECOVERED)
                    .with_quote("stuck", stuck.partition.as_ref().map_or("the cluster".to_owned(), ToString::to_string))
                    .with_quote("class", format!("{}: {}", stuck.class, stuck.why))
                    .with(
                        "bound",
                        format!(
                            "faults ended at {}, recovery limit {:.1}",
                            Seconds(core.healed_ns),
                            Seconds(core.bound_ns)
                        ),
                    );
                violation.partition.clone_from(&stuck.partition);
                violation.at_ns = Some(core.healed_ns + core.bound_ns);
                violation
            },
        );
    }
}
