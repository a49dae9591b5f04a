//! C-LIVE: the cluster recovers within the bound once all faults have ended and all hosts are up.
//!
//! Recovered means: every send has an outcome, and every partition could be read to its end.
//!
//! If the budget keeps the service up ([`Keep::Service`]), the cluster must make progress during the faults, too:
//! every send with acks=all is acknowledged within the bound.

use std::time::Duration;

use collections::SortedSet;
use history::topics::name_of;
use history::{CoreEnd, Keep, Premise, Recovery, Run, Seconds, SendOutcome, SendRef, Stuck, StuckClass};
use protocol::TopicPartition;
use protocol::run_time::{Time, nanos};

use crate::forgotten;
use crate::judgement::{Judgement, Violation};
use crate::obstacle::OVERLOAD;
use crate::premise::{NO_READ_RIGHT, denied, is_denied, missing};
use crate::reason::{Reason, reasons};
use crate::rule::rules;
use crate::tally::Tally;

rules! {
    NO_RECOVERY = "progress/no-recovery", "the cluster did not recover after the faults";
    /// Follows `progress/no-recovery`. A replica counts only if no fault has corrupted its log.
    UNREADABLE = "progress/unreadable",
        "committed records cannot be read at the end of the run although a running replica has them",
        tags: [ClientHarm];
    LATE_ACKNOWLEDGEMENT = "progress/late-acknowledgement",
        "a record was not acknowledged in time although enough replicas were reachable";
    CORE = "progress/core", "enough nodes were healthy, but they did not recover while the other nodes were frozen";
}

reasons! {
    /// Used by `progress`. Covers a send without an outcome in a transaction with `transaction.version` 1. Kafka's
    /// producer also repeats AddPartitionsToTxn indefinitely.
    NO_TOPIC: ByDesign = "transaction-waits-for-deleted-topic",
        "the record's transaction is waiting for a deleted topic";
    /// Used by `progress`. Covers one partition and its sends. It needs `keep = "nothing"`, or else `quorum-loss`.
    /// Tested by `idle_follower_leaves_isr_after_damage`.
    NO_QUORUM: Exemption = "no-quorum", "no majority of the controllers was available";
    /// Used by `progress`. Covers one partition and its sends. It needs `keep = "nothing"`. Tested by
    /// `idle_follower_leaves_isr_after_damage`.
    NO_ELIGIBLE_LEADER: Exemption = "no-eligible-leader", "no replica that is eligible for leadership was available";
    /// Used by `progress`. Covers one partition and its sends. It needs `keep = "nothing"`. Tested by
    /// `idle_follower_leaves_isr_after_damage`.
    NEEDED_REPLICA_CORRUPT: Exemption = "needed-replica-corrupt", "a required replica has a corrupt disk";
    /// Used by `progress`. Covers one partition and its sends.
    STALL_ALLOWED_BY_HISTORY: Exemption = "stall-allowed-by-history", "the history file marks this stall as allowed";
}

/// What the events of a run say about a partition at its end.
#[derive(Default)]
pub struct PartitionEnd {
    /// What speaks against its recovery.
    pub problem: Option<String>,
    /// Whether it has committed records, and a running replica has all of them.
    pub is_held: bool,
}

pub fn judge(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    judge_with(run, tally, |_| PartitionEnd::default())
}

pub fn judge_with(run: &Run<'_>, tally: &mut Tally, end_of: impl Fn(&TopicPartition) -> PartitionEnd) -> Judgement {
    let Some(recovery) = run.recovery else {
        return Judgement::NothingToJudge { why: "no recovery time limit was given".to_owned() };
    };
    // The time that requests wait has no bound where records have piled up.
    let mut loaded = SortedSet::new();
    if run.overloaded {
        loaded.extend(run.history.sends.iter().map(|send| send.partition));
    }
    let overload = |partition: &TopicPartition| {
        let is_reached = run.may_be_overloaded_anywhere() || run.log_facts.overloaded.contains(partition);
        (is_reached && loaded.contains(partition)).then_some(OVERLOAD)
    };
    let class = |partition: &TopicPartition| run.stuck.iter().find(|it| it.partition.as_ref() == Some(partition));
    service(run, tally, Duration::from_nanos(recovery.service_bound_ns), &overload);
    if let Some(core) = &run.core {
        check_core(core, tally, &overload);
    }
    let due = recovery.healed_ns + recovery.bound_ns;
    let denied: SortedSet<_> = run.read_back.all().filter(|(_, read)| is_denied(read)).map(|(it, _)| it).collect();
    tally.exempt(denied.len(), NO_READ_RIGHT);
    if run.ended_ns < due && tally.first().is_none() {
        if !denied.is_empty() {
            return Judgement::NothingToJudge { why: NO_READ_RIGHT.why.to_owned() };
        }
        return Judgement::NothingToJudge {
            why: format!(
                "the run ended {:.1} after the last fault, but recovery may take {:.1}",
                Seconds(run.ended_ns.saturating_sub(recovery.healed_ns)),
                Seconds(recovery.bound_ns)
            ),
        };
    }
    let exemption_of =
        |partition: &TopicPartition| class(partition).and_then(exemption).or_else(|| overload(partition));
    let mut judge = |partition: &TopicPartition, problem: Option<String>| {
        tally.judged += 1;
        let Some(problem) = problem else { return };
        let violation = || not_recovered(run, recovery, partition, &problem, class(partition));
        tally.violation_unless(exemption_of(partition), violation);
    };
    let mut unreadable = Vec::new();
    for partition in run.setup.partitions().filter(|it| !denied.contains(it)) {
        let end = end_of(&partition);
        let read_problem = match run.read_back.partitions.get(&partition) {
            None => Some("could not be read at the end".to_owned()),
            Some(read) => read.incomplete.as_ref().map(|why| format!("could not be read to its end: {why}")),
        };
        if read_problem.is_some() && end.is_held && exemption_of(&partition).is_none() {
            unreadable.push(partition.clone());
        }
        judge(&partition, end.problem.or(read_problem));
    }
    let without_topic = without_topic(run);
    let mut waiting = 0;
    for send in run.history.sends.iter() {
        let age = run.ended_ns.saturating_sub(send.sent_ns.max(recovery.healed_ns));
        let is_late = send.outcome == SendOutcome::Unresolved && age > recovery.bound_ns;
        if is_late && without_topic.contains(&send.id) {
            waiting += 1;
            continue;
        }
        judge(send.partition, is_late.then(|| format!("a send started at {} never completed", Seconds(send.sent_ns))));
    }
    tally.exempt(waiting, NO_TOPIC);
    for partition in unreadable {
        tally.record_violation(|| Violation { partition: Some(partition), ..Violation::of(UNREADABLE) });
    }
    tally.verdict("there was no topic and no send")
}

/// The sends of transactions of version 1 to topics that were deleted and not created again. Their producer repeats
/// AddPartitionsToTxn without end, as Kafka's does.
fn without_topic(run: &Run<'_>) -> SortedSet<u64> {
    let history = &run.history;
    let mut deleted = SortedSet::new();
    for (partition, is_gone) in history.partitions.iter().zip(&history.gone) {
        if *is_gone && !run.setup.topics.iter().any(|topic| topic.name == name_of(&partition.topic)) {
            deleted.insert(partition);
        }
    }
    let of_version_1 = history.transactions.iter().filter(|transaction| !transaction.has_own_epoch);
    let sends = of_version_1.flat_map(|transaction| &transaction.sends).copied();
    sends.filter(|id| deleted.contains(history.sends.at(*id as usize).partition)).collect()
}

/// Why a partition need not have recovered, if its class is allowed.
fn exemption(stuck: &Stuck) -> Option<Reason> {
    stuck.allowed.then_some(match stuck.class {
        StuckClass::NoQuorum => NO_QUORUM,
        StuckClass::NoEligibleLeader => NO_ELIGIBLE_LEADER,
        StuckClass::RottenData => NEEDED_REPLICA_CORRUPT,
        StuckClass::Overload => OVERLOAD,
        StuckClass::Bug => STALL_ALLOWED_BY_HISTORY,
    })
}

fn not_recovered(
    run: &Run<'_>,
    recovery: Recovery,
    partition: &TopicPartition,
    problem: &str,
    stuck: Option<&Stuck>,
) -> Violation {
    let healed = Seconds(recovery.healed_ns);
    let bound = Seconds(recovery.bound_ns);
    let mut violation = Violation::of(NO_RECOVERY).with("stuck", format!("{partition} {problem}")).with(
        "bound",
        format!("faults ended at {healed}, recovery limit {bound:.1}, run ended at {}", Seconds(run.ended_ns)),
    );
    violation.evidence.extend(stuck.map(|stuck| ("class", format!("{}: {}", stuck.class, stuck.why))));
    violation.partition = Some(partition.clone());
    violation
}

/// Why a partition is exempted by an overload.
type Overload<'a> = &'a dyn Fn(&TopicPartition) -> Option<Reason>;

/// Checks the sends that had to be acknowledged in time because the service was to stay up.
fn service(run: &Run<'_>, tally: &mut Tally, bound: Duration, overload: Overload<'_>) {
    if run.setup.keep != Keep::Service {
        return;
    }
    let due = |send: SendRef<'_>| Time(send.intended_ns) + bound;
    // A record of a transaction also fails with its transaction, or because no transaction could take it.
    let transactions = run.history.transaction_of_sends();
    let is_plain = |send: SendRef<'_>| {
        transactions.get(send.id as usize).is_none_or(Option::is_none) && send.outcome != SendOutcome::NOT_TAKEN
    };
    let owed = |send: &SendRef<'_>| send.acks == -1 && is_plain(*send) && due(*send) <= Time(run.loads_ended_ns);
    for send in run.history.sends.iter().filter(owed) {
        tally.judged += 1;
        if matches!(send.outcome, SendOutcome::Ok(_)) && Time(send.done_ns) <= due(send) {
            continue;
        }
        let expired = || if Time(send.done_ns) <= due(send) { forgotten::given_up(run, send) } else { None };
        let unpromised = || denied(send).or_else(|| missing(run, send.partition, Premise::EnoughReplicas));
        tally.violation_unless(overload(send.partition).or_else(expired).or_else(unpromised), || {
            let became = match send.outcome {
                SendOutcome::Ok(_) => format!("acknowledged at {}", Seconds(send.done_ns)),
                outcome => outcome.to_string(),
            };
            let mut violation = Violation::of(LATE_ACKNOWLEDGEMENT)
                .about_times([send.intended_ns])
                .about_times(matches!(send.outcome, SendOutcome::Ok(_)).then_some(send.done_ns))
                .with("record", format!("{}, scheduled at {}: {became}", send.partition, Seconds(send.intended_ns)))
                .with("bound", format!("{:.1}", Seconds(nanos(bound))));
            violation.partition = Some(send.partition.clone());
            violation.at_ns = Some(due(send).0);
            violation
        });
    }
}

/// Checks the recovery of a sufficient core.
fn check_core(core: &CoreEnd, tally: &mut Tally, overload: Overload<'_>) {
    tally.judged += core.stuck.len().max(1) as u64;
    for stuck in &core.stuck {
        tally.violation_unless(exemption(stuck).or_else(|| overload(stuck.partition.as_ref()?)), || {
            let mut violation = Violation::of(CORE)
                .with("stuck", stuck.partition.as_ref().map_or("the cluster".to_owned(), ToString::to_string))
                .with("class", format!("{}: {}", stuck.class, stuck.why))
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
        });
    }
}
