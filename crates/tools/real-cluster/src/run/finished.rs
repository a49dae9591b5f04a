//! What a run on a real cluster leaves, and its result.

use std::borrow::Cow;
use std::ops::Range;

use cluster_checks::event::Stamped;
use collections::{SortedMap, StableSort};
use history::counts::Counts;
use history::exchanges::Exchanges;
use history::topics::{is_first_of_its_name, named};
use history::{History, PartitionRead, ReadBack, Run, SendOutcome};
use history_checks::Findings;
use load::record::CheckedResponses;
use protocol::run_time::{Time, nanos};
use protocol::{Offset, TopicPartition};
use report::conclusion::{self, RunTimeline, TargetMeasurements};
use report::{EventCount, RunFindings, RunIdentity, RunResult, Scale, WorkRow, WorkSide};
use runtime::lock;
use scenario::Scenario;

use super::cluster_view::{ClusterView, VISIBLE_GOALS};
use super::machines::CpuTime;
use super::share::Share;
use super::target::RealCluster;
use scenario_runner::black_box::{add_checks, cluster_changes, logs};
use scenario_runner::{Played, Target};

/// The report says so if the nodes have waited for a core more than so many times as long as they ran.
const CROWDED: f64 = 5.0;

/// What is known of the records of a run.
pub(super) enum Records {
    Each {
        run: Box<Run<'static>>,
        /// The sends without an outcome.
        pending: u64,
        /// Whether the run came to its end, with the read-back.
        is_read: bool,
        /// Where the leader epochs began, if a record was sent with acks=1.
        epoch_starts: Option<SortedMap<TopicPartition, Vec<u64>>>,
    },
    /// Those of the generator, with what its checks have found.
    Counted(Box<Counts>, Findings),
}

pub struct Finished {
    records: Records,
    played: Played,
    view: ClusterView,
    /// By partition of the history: since when its topic is deleted.
    deleted_ns: Vec<Option<u64>>,
    work_stopped_ns: Option<u64>,
    aborted_on_purpose: Vec<usize>,
    exchanges: Exchanges,
    loads_ended: Time,
    ended: Time,
    cpu_time: CpuTime,
    /// For the report, each with its name.
    notes: Vec<(String, String)>,
    responses: CheckedResponses,
    node_logs: String,
    /// Whether records with acks=0 still arrived when the logs were read.
    are_logs_growing: bool,
}

/// What a result does not have.
#[derive(Default)]
pub struct Evidence {
    /// What clients saw of the cluster.
    pub milestones: Vec<Stamped>,
    /// What the black-box checks have read, with what they found.
    pub judged: Option<(Run<'static>, Findings)>,
    /// Of a run with the generator: what can be added to those of other shards.
    pub share: Option<Share>,
    /// The CPU time in the measured phases.
    pub cpu_time: CpuTime,
    /// Why the run is not what its plan says.
    pub inconclusive_reasons: Vec<String>,
    /// What the nodes on this machine have printed.
    pub node_logs: String,
    /// Each response that a fuzzer client did not permit, as text.
    pub surprises: String,
}

impl Finished {
    pub(super) fn of(mut target: RealCluster<'_>, records: Records) -> Self {
        let ended = target.now();
        let mut loads_ended = target.recorder.ended_ns().map_or(ended, Time);
        if let Records::Each { run, .. } = &records {
            // A client on another thread may have begun a send in the same moment.
            let last = run.history.sends.iter().map(|send| send.intended_ns + 1).max();
            loads_ended = loads_ended.max(Time(last.unwrap_or(0)));
        }
        // A real clock goes on between the end of one phase and the beginning of the next.
        let mut next_ns = loads_ended.0;
        for window in target.timeline.windows.iter_mut().skip(1).rev() {
            window.end_ns = next_ns;
            next_ns = window.start_ns;
        }
        if let [setup, first, ..] = &mut target.timeline.windows[..] {
            first.start_ns = setup.end_ns;
        }
        let mut notes = std::mem::take(&mut target.state.notes);
        notes.push(("topics".to_owned(), target.settings.note(target.plan)));
        if let Some(ratio) = target.machines.wait_ratio().filter(|ratio| *ratio > CROWDED) {
            let text = format!(
                "the nodes waited for a CPU {ratio:.0} times as long as they ran, so latencies, outages and missed \
                 time bounds may be caused by this overloaded machine"
            );
            notes.push(("busy".to_owned(), text));
        }
        notes.retain(|(_, text)| !text.is_empty());
        Self {
            records,
            notes,
            responses: target.recorder.checked_responses(),
            node_logs: target.machines.logs(),
            exchanges: exchanges(&target),
            played: target.timeline.finish(),
            view: std::mem::take(&mut lock(&target.view)),
            deleted_ns: target.recorder.deleted_ns(),
            work_stopped_ns: target.recorder.work_stopped_ns(),
            aborted_on_purpose: target.recorder.aborted_on_purpose(),
            loads_ended,
            ended,
            cpu_time: target.state.cpu_time,
            are_logs_growing: target.state.are_logs_growing,
        }
    }

    /// Checks and measures the run.
    pub fn conclude(mut self, plan: &Scenario, mut identity: RunIdentity) -> (RunResult, Evidence) {
        let measured = self.measure();
        if let Some(real) = &mut identity.real {
            real.notes.extend(self.notes);
        }

        let origin = Time(self.played.windows[0].end_ns);
        let goals = plan.expect.reach.iter().filter(|goal| VISIBLE_GOALS.contains(&goal.kind));
        let mut found = RunFindings {
            reached: goals.map(|goal| self.view.reached(goal, origin)).collect(),
            ..RunFindings::default()
        };
        found.skipped.clone_from(&self.played.skipped);
        found.obstacles.clone_from(&self.played.inconclusive_reasons);

        let setup = self.view.setup(plan);
        let course = RunTimeline {
            scenario: plan,
            setup: &setup,
            windows: &self.played.windows,
            faults: &self.played.faults,
            fault_lines: &self.played.fault_lines,
            missed_faults: &self.played.missed_faults,
            active_controllers: &self.view.active_controllers,
            elections: &self.view.elections,
            candidacies: &[],
            milestones: &self.view.milestones,
            gauges: self.view.gauges.over_time(),
            end_ns: self.loads_ended.0,
        };
        let mut evidence = Evidence {
            cpu_time: self.cpu_time,
            node_logs: self.node_logs,
            inconclusive_reasons: found.obstacles.clone(),
            ..Evidence::default()
        };
        evidence.inconclusive_reasons.extend(course.missed_faults.iter().map(ToString::to_string));
        let result = match self.records {
            Records::Each { run, pending, is_read, epoch_starts } => {
                let mut findings = if is_read { history_checks::judge(&run) } else { Findings::default() };
                if let Some(starts) = &epoch_starts {
                    history_checks::runs::check_acks_one(&run, starts, &mut findings);
                }
                if plan.fuzzer().next().is_some() {
                    let CheckedResponses { counts, surprises, .. } = &self.responses;
                    let changes = cluster_changes(plan, &self.played, &self.view.changes(origin));
                    evidence.surprises =
                        cluster_checks::check_from_outside(counts.iter().sum(), surprises, &changes, &mut findings);
                }
                add_checks(&mut found, plan, &findings, course.milestones);
                note_unread(&mut identity, &findings);

                let mut logs = logs(&run, &self.view.logs, &self.deleted_ns);
                logs.work_stopped_ns = self.work_stopped_ns;
                let mut history = Cow::Borrowed(&*run.history);
                if history.partitions.iter().any(|it| !is_first_of_its_name(&it.topic)) {
                    history.to_mut().name();
                }
                let mut read_back = with_vanished(&run);
                if self.are_logs_growing {
                    mark_growing(read_back.to_mut(), &history);
                }
                let records = conclusion::Records {
                    history: &history,
                    read_back: &read_back,
                    logs: &logs,
                    pending,
                    aborted_on_purpose: &self.aborted_on_purpose,
                    // Clients do not see every reason for which a consumer passes a record.
                    is_sound: false,
                    ramps: self.played.ramps,
                    last_looks: &self.played.last_looks,
                    recoveries: Vec::new(),
                    checked_responses: &self.responses.counts,
                };
                let result = conclusion::conclude(&course, identity, measured, found, records);
                evidence.judged = Some((*run, findings));
                result
            }
            Records::Counted(counts, findings) => {
                add_checks(&mut found, plan, &findings, course.milestones);
                note_unread(&mut identity, &findings);
                let result = conclusion::conclude_counted(&course, identity, measured, found, &counts);
                evidence.share = Some(Share::of(&result, &course, *counts));
                result
            }
        };
        (result, Evidence { milestones: self.view.milestones, ..evidence })
    }

    /// What the clients and the operating system have counted.
    fn measure(&mut self) -> TargetMeasurements {
        let origin = Time(self.played.windows[0].end_ns);
        let mut measured = TargetMeasurements::default();
        measured.counters.virtual_ns = self.ended.0;
        measured.counters.exchanges = Some(std::mem::take(&mut self.exchanges));
        measured.counters.happened =
            self.view.counts(origin, self.loads_ended).into_iter().map(EventCount::from).collect();
        measured.operations.brokers.clone_from(&self.view.usage);
        measured.operations.add_reassignments(&self.played.reassignments, &Scale::default(), self.loads_ended.0);

        for (of, cpu_time) in [(WorkSide::Nodes, self.cpu_time.nodes), (WorkSide::Clients, self.cpu_time.clients)] {
            if !cpu_time.is_zero() {
                let row = WorkRow { of, kind: "all", cpu_ns: nanos(cpu_time), ..WorkRow::default() };
                measured.usage.work.push(row);
            }
        }
        measured
    }
}

/// Loads and brokers have the names of the scenario. An address that no known broker has stands for itself.
fn exchanges(target: &RealCluster<'_>) -> Exchanges {
    let mut hosts = SortedMap::new();
    for node in &target.site.nodes {
        if let Some(address) = &node.address {
            hosts.insert(address.to_string(), node.host.as_str());
        }
    }
    let all = target.recorder.exchanges(&|address| hosts.get(address).copied().unwrap_or(address).to_owned());
    all.into_iter().map(|(load, counts)| (target.site.names.shown(&load).to_owned(), counts)).collect()
}

/// The read-back with an empty log for each partition that somebody else has deleted, whose records are lost.
fn with_vanished<'a>(run: &'a Run<'_>) -> Cow<'a, ReadBack> {
    let mut read_back = Cow::Borrowed(&*run.read_back);
    for (partition, is_ordered) in run.history.partitions.iter().zip(&run.history.gone) {
        if !is_ordered && run.setup.topics.iter().all(|topic| partition.topic != *topic.name) {
            let empty = PartitionRead::new(Offset::ZERO, Offset::ZERO);
            read_back.to_mut().partitions.entry(named(partition)).or_insert(empty);
        }
    }
    read_back
}

/// A record that is missing in a log that still grows is unread, not lost.
fn mark_growing(read_back: &mut ReadBack, history: &History) {
    for send in history.sends.iter().filter(|send| send.acks == 0) {
        if let Some(read) = read_back.partitions.get_mut(send.partition) {
            read.incomplete.get_or_insert_with(|| "was still growing".to_owned());
        }
    }
}

fn note_unread(identity: &mut RunIdentity, findings: &Findings) {
    if let Some(real) = &mut identity.real {
        real.has_unread |= !findings.unread.is_empty();
    }
}

/// The times without any acknowledgement in which a record that was sent waited for one.
pub(crate) fn gaps(history: &History) -> Vec<Range<u64>> {
    let acknowledged = history.sends.iter().filter(|send| matches!(send.outcome, SendOutcome::Ok(_)));
    let mut times: Vec<(u64, u64)> = acknowledged.map(|send| (send.done_ns, send.sent_ns)).collect();
    times.stable_sort();
    let mut first_sent_ns = u64::MAX;
    let mut gaps = Vec::new();
    for pair in times.windows(2).rev() {
        let (before_ns, _) = pair[0];
        let (done_ns, sent_ns) = pair[1];
        first_sent_ns = first_sent_ns.min(sent_ns);
        gaps.push(first_sent_ns.max(before_ns)..done_ns);
    }
    gaps.retain(|gap| !gap.is_empty());
    gaps.reverse();
    gaps
}
