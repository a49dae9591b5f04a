//! C-LIVE: the cluster recovers within the bound once all faults have ended and all hosts are up.
//!
//! Recovered means: every send has an outcome, and every partition could be read to its end.
//!
//! If the budget keeps the service up ([`Keep::Service`]), the cluster must make progress during the faults, too:
//! every send with acks=all is acknowledged within the bound.

use history::{CoreEnd, Keep, Recovery, Run, Seconds, Send, SendOutcome, Stuck};
use protocol::TopicPartition;

use crate::judgement::{Judgement, Violation};
use crate::tally::Tally;

pub fn judge(run: &Run<'_>, _: &mut Tally) -> Judgement {
    judge_with(run, |_| None)
}

/// `problem` says what else is known against the recovery of a partition.
pub fn judge_with(run: &Run<'_>, problem: impl Fn(&TopicPartition) -> Option<String>) -> Judgement {
    let Some(recovery) = run.recovery else {
        return Judgement::NothingToJudge { why: "no time for the recovery was stated".to_owned() };
    };
    match recovered(run, recovery, &problem) {
        Judgement::Violated(_) if run.overloaded => Judgement::NothingToJudge {
            why: "links were full before any fault, so the time that requests wait has no bound".to_owned(),
        },
        judgement => judgement,
    }
}

fn recovered(run: &Run<'_>, recovery: Recovery, problem: &dyn Fn(&TopicPartition) -> Option<String>) -> Judgement {
    let (served, interrupted) = service(run, recovery.service_bound_ns);
    if let Some(violation) = interrupted {
        return Judgement::Violated(Box::new(violation));
    }
    let due = recovery.healed_ns + recovery.bound_ns;
    if run.ended_ns < due {
        return Judgement::NothingToJudge {
            why: format!(
                "the run ended {:.1} after all was healed; the cluster may take {:.1}",
                Seconds(run.ended_ns.saturating_sub(recovery.healed_ns)),
                Seconds(recovery.bound_ns)
            ),
        };
    }
    let mut judged = served;
    let mut problems: Vec<(TopicPartition, String)> = Vec::new();
    if let Some(core) = &run.core {
        judged += 1;
        if let Some(violation) = stuck_core(core) {
            return Judgement::Violated(Box::new(violation));
        }
    }
    // Partitions that may be stuck because of their class are judged by the report only.
    let class = |partition: &TopicPartition| run.stuck.iter().find(|it| it.partition.as_ref() == Some(partition));
    let excused = |partition: &TopicPartition| class(partition).is_some_and(|stuck| stuck.allowed);
    for partition in run.setup.partitions().filter(|partition| !excused(partition)) {
        judged += 1;
        let problem = problem(&partition).or_else(|| match run.read_back.partitions.get(&partition) {
            None => Some("could not be read at the end".to_owned()),
            Some(read) => read.incomplete.as_ref().map(|why| format!("could not be read to its end: {why}")),
        });
        problems.extend(problem.map(|problem| (partition, problem)));
    }
    for send in run.history.sends.iter().filter(|send| !excused(&send.partition)) {
        judged += 1;
        let age = run.ended_ns.saturating_sub(send.sent_ns.max(recovery.healed_ns));
        if send.outcome == SendOutcome::Unresolved && age > recovery.bound_ns {
            let problem = format!("a send of {} has no outcome", Seconds(send.sent_ns));
            problems.push((send.partition.clone(), problem));
        }
    }
    match problems.first() {
        None => Judgement::held(judged, "there was no topic and no send"),
        Some((partition, problem)) => {
            let mut violation = Violation::new("the cluster did not recover after the faults")
                .with("stuck", format!("{partition} {problem}"))
                .with(
                    "bound",
                    format!(
                        "healed at {}, bound {:.1}, run ended at {}",
                        Seconds(recovery.healed_ns),
                        Seconds(recovery.bound_ns),
                        Seconds(run.ended_ns)
                    ),
                );
            if let Some(stuck) = class(partition) {
                violation = violation.with("class", format!("{}: {}", stuck.class, stuck.why));
            }
            violation.count = problems.len() as u64;
            violation.partition = Some(partition.clone());
            Judgement::Violated(Box::new(violation))
        }
    }
}

/// The number of sends that had to be acknowledged in time because the service was to stay up, and the violation if
/// some were not.
fn service(run: &Run<'_>, bound_ns: u64) -> (u64, Option<Violation>) {
    let due = |send: &Send| send.intended_ns + bound_ns;
    // A record of a transaction also fails with its transaction, or because no transaction could take it.
    let transactions = run.history.transaction_of_sends();
    let is_plain = |send: &Send| {
        transactions.get(send.id as usize).is_none_or(Option::is_none) && send.outcome != SendOutcome::NOT_TAKEN
    };
    let owed = |send: &&Send| send.acks == -1 && is_plain(send) && due(send) <= run.loads_ended_ns;
    if run.setup.keep != Keep::Service {
        return (0, None);
    }
    let late = |send: &&Send| !matches!(send.outcome, SendOutcome::Ok(_)) || send.done_ns > due(send);
    let sends = || run.history.sends.iter().filter(owed);
    let violation = sends().find(late).map(|send| {
        let became = match send.outcome {
            SendOutcome::Ok(_) => format!("acknowledged at {}", Seconds(send.done_ns)),
            outcome => outcome.to_string(),
        };
        let mut violation =
            Violation::new("a record was not acknowledged in time although enough replicas were reachable")
                .with("record", format!("{}, to be sent at {}: {became}", send.partition, Seconds(send.intended_ns)))
                .with("bound", format!("{:.1}", Seconds(bound_ns)));
        violation.count = sends().filter(late).count() as u64;
        violation.partition = Some(send.partition.clone());
        violation.at_ns = Some(due(send));
        violation
    });
    (sends().count() as u64, violation)
}

/// The violation if a sufficient core was healed and did not recover, for no allowed reason.
fn stuck_core(core: &CoreEnd) -> Option<Violation> {
    let wrong: Vec<&Stuck> = core.stuck.iter().filter(|stuck| !stuck.allowed).collect();
    let first = wrong.first()?;
    let mut violation = Violation::new("a sufficient core did not recover while the other nodes were frozen")
        .with("stuck", first.partition.as_ref().map_or("the cluster".to_owned(), ToString::to_string))
        .with("class", format!("{}: {}", first.class, first.why))
        .with("bound", format!("healed at {}, bound {:.1}", Seconds(core.healed_ns), Seconds(core.bound_ns)));
    violation.count = wrong.len() as u64;
    violation.partition = first.partition.clone();
    violation.at_ns = Some(core.healed_ns + core.bound_ns);
    Some(violation)
}
