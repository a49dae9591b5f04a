//! C-LIVE: the cluster recovers within the bound once all faults have ended and all hosts are up.
//!
//! Recovered means: every partition has a leader and a full ISR, every send has an outcome, and every partition could
//! be read to its end. Nodes that refuse to start because a fault has damaged their disks ([`RunEnd::spoilt`]) need
//! not be in an ISR.
//!
//! If the budget keeps the service up ([`Keep::Service`]), the cluster must make progress during the faults, too:
//! every send with acks=all is acknowledged within the bound.

use std::collections::BTreeMap;

use protocol::{NodeId, TopicPartition};
use runtime::Observation;

use crate::checker::judgement::{Checker, Judgement, Violation};
use crate::checker::run_end::{CoreEnd, RunEnd, Stuck};
use crate::checker::setup::Keep;
use crate::event::{Stamped, nodes};
use crate::history::{Send, SendOutcome};

struct CommittedState {
    at_ns: u64,
    leader: NodeId,
    isr: Vec<NodeId>,
    replicas: Vec<NodeId>,
}

impl CommittedState {
    /// Whether the partition has a leader, and all replicas on undamaged nodes are in sync.
    fn is_well(&self, spoilt: &[NodeId]) -> bool {
        !self.leader.is_none() && self.replicas.iter().all(|id| self.isr.contains(id) || spoilt.contains(id))
    }
}

/// Since when a partition has been well without a break. A change of leaders is no break: the balancer may choose
/// another leader at any time (`leader.imbalance.check.interval.seconds`).
fn well_since(states: &[CommittedState], spoilt: &[NodeId]) -> Option<u64> {
    states.iter().rev().take_while(|state| state.is_well(spoilt)).last().map(|state| state.at_ns)
}

#[derive(Default)]
pub struct Progress {
    /// All committed states, in order.
    states: BTreeMap<TopicPartition, Vec<CommittedState>>,
    /// The partition epoch of the last state. Every controller reports its own commits, so an older state may arrive
    /// late.
    epochs: BTreeMap<TopicPartition, i32>,
}

impl Checker for Progress {
    fn id(&self) -> &'static str {
        "C-LIVE"
    }

    fn slug(&self) -> &'static str {
        "progress"
    }

    fn unit(&self) -> &'static str {
        "partitions and sends"
    }

    fn observe(&mut self, event: &Stamped) {
        if let Observation::PartitionCommitted { partition, leader, partition_epoch, isr, replicas, .. } = &event.what {
            let known = self.epochs.get(partition).copied().unwrap_or(-1);
            if partition_epoch.0 > known {
                self.epochs.insert(partition.clone(), partition_epoch.0);
                let state = CommittedState {
                    at_ns: event.at_ns,
                    leader: *leader,
                    isr: isr.clone(),
                    replicas: replicas.clone(),
                };
                self.states.entry(partition.clone()).or_default().push(state);
            }
        }
    }

    fn finish(&mut self, run: &RunEnd) -> Judgement {
        match self.judge(run) {
            Judgement::Violated(_) if run.overloaded => Judgement::NothingToJudge {
                why: "links were full before any fault, so the time that requests wait has no bound".to_owned(),
            },
            judgement => judgement,
        }
    }
}

impl Progress {
    fn judge(&self, run: &RunEnd) -> Judgement {
        let (served, interrupted) = service(run);
        if let Some(violation) = interrupted {
            return Judgement::Violated(Box::new(violation));
        }
        let due = run.healed_ns + run.progress_bound_ns;
        if run.ended_ns < due {
            return Judgement::NothingToJudge {
                why: format!(
                    "the run ended {:.1}s after all was healed; the cluster may take {:.1}s",
                    run.ended_ns.saturating_sub(run.healed_ns) as f64 / 1e9,
                    run.progress_bound_ns as f64 / 1e9
                ),
            };
        }
        let mut judged = served;
        let mut problems: Vec<(Option<TopicPartition>, String)> = Vec::new();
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
            let states = self.states.get(&partition).map_or(&[][..], Vec::as_slice);
            let problem = match states.last() {
                None => Some("was never created".to_owned()),
                Some(state) if state.leader.is_none() => {
                    Some(format!("has had no leader since {:.3}s", state.at_ns as f64 / 1e9))
                }
                Some(state) => match (well_since(states, &run.spoilt), run.read_back.partitions.get(&partition)) {
                    (None, _) => Some(format!("has ISR {} of replicas {}", nodes(&state.isr), nodes(&state.replicas))),
                    (Some(at_ns), _) if at_ns > due => Some(format!("recovered only at {:.3}s", at_ns as f64 / 1e9)),
                    (Some(_), None) => Some("could not be read at the end".to_owned()),
                    (Some(_), Some(read)) => {
                        read.incomplete.as_ref().map(|why| format!("could not be read to its end: {why}"))
                    }
                },
            };
            problems.extend(problem.map(|problem| (Some(partition), problem)));
        }
        for send in run.history.sends.iter().filter(|send| !excused(&send.partition)) {
            judged += 1;
            let age = run.ended_ns.saturating_sub(send.sent_ns.max(run.healed_ns));
            if send.outcome == SendOutcome::Unresolved && age > run.progress_bound_ns {
                let problem = format!("a send of {:.3}s has no outcome", send.sent_ns as f64 / 1e9);
                problems.push((Some(send.partition.clone()), problem));
            }
        }
        match problems.first() {
            None => Judgement::held(judged, "there was no topic and no send"),
            Some((partition, problem)) => {
                let mut violation = Violation::new("the cluster did not recover after the faults")
                    .with(
                        "stuck",
                        match partition {
                            Some(partition) => format!("{partition} {problem}"),
                            None => problem.clone(),
                        },
                    )
                    .with(
                        "bound",
                        format!(
                            "healed at {:.3}s, bound {:.1}s, run ended at {:.3}s",
                            run.healed_ns as f64 / 1e9,
                            run.progress_bound_ns as f64 / 1e9,
                            run.ended_ns as f64 / 1e9
                        ),
                    );
                if let Some(stuck) = partition.as_ref().and_then(class) {
                    violation = violation.with("class", format!("{}: {}", stuck.class, stuck.why));
                }
                violation.count = problems.len() as u64;
                violation.partition = partition.clone();
                Judgement::Violated(Box::new(violation))
            }
        }
    }
}

/// The number of sends that had to be acknowledged in time because the service was to stay up, and the violation if
/// some were not.
fn service(run: &RunEnd) -> (u64, Option<Violation>) {
    let due = |send: &Send| send.intended_ns + run.service_bound_ns;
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
            SendOutcome::Ok(_) => format!("acknowledged at {:.3}s", send.done_ns as f64 / 1e9),
            SendOutcome::Failed(code) => format!("refused with error {code}"),
            SendOutcome::Unknown(code) => format!("given up with error {code}"),
            SendOutcome::Unresolved => "never answered".to_owned(),
        };
        let mut violation =
            Violation::new("a record was not acknowledged in time although enough replicas were reachable")
                .with(
                    "record",
                    format!("{}, to be sent at {:.3}s: {became}", send.partition, send.intended_ns as f64 / 1e9),
                )
                .with("bound", format!("{:.1}s", run.service_bound_ns as f64 / 1e9));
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
        .with(
            "bound",
            format!("healed at {:.3}s, bound {:.1}s", core.healed_ns as f64 / 1e9, core.bound_ns as f64 / 1e9),
        );
    violation.count = wrong.len() as u64;
    violation.partition = first.partition.clone();
    violation.at_ns = Some(core.healed_ns + core.bound_ns);
    Some(violation)
}
