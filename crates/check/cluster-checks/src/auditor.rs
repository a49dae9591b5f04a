//! The [`Auditor`], which owns the cluster model and passes every input to the model and to the checkers.
//!
//! Events and facts are queued and checked in batches. The checks are a lot of code: if they ran between the steps of
//! brokers and clients, the checks and the simulation would evict each other from the processor's caches. Checks read
//! nothing but their inputs, so the delay changes no result. Every inspection and query empties the queue first.

use std::time::Duration;

use collections::{SortedMap, SortedSet};
use history::{Run, Setup};
use history_checks::{Check, Finding, Judgement, Tally, Violation};
use protocol::run_time::Time;
use protocol::{NodeId, Str};
use runtime::Fact;

use crate::checker::{Checker, CollectedFacts, Inspection, UserAccessStats};
use crate::checks;
use crate::checks::security::Policy;
use crate::checks::storage::recovery::note_compacted;
use crate::data_loss::DataLoss;
use crate::event::{Stamped, StampedFact, is_of_records};
use crate::model::Model;
use crate::model::node::limits::Limits;
use crate::model::node::takeovers::DiskChange;
use crate::run_end::RunEnd;
use crate::situations;

const MAX_QUEUED_INPUTS: usize = 512;

/// Limits the size of the queued messages, because each of them keeps its records in memory.
const MAX_QUEUED_BYTES: usize = 4 << 20;

enum Input {
    Event(Stamped),
    /// An event of a process whose node id another process has taken.
    Superseded(Stamped),
    Fact(StampedFact),
}

/// The number of items that one check has exempted for one reason.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ExemptedItems {
    /// The name of the check, such as `high-watermark-safe`.
    pub slug: &'static str,
    pub items: u64,
    pub reason: history_checks::Reason,
}

/// Runs all checks on one simulated run.
pub struct Auditor {
    model: Model,
    checkers: Vec<Box<dyn Checker>>,
    /// The indexes in `checkers` of the enabled checkers.
    enabled: Vec<usize>,
    /// The indexes of the enabled checkers that also get the frequent inputs; see [`Checker::follows_traffic`].
    following_traffic: Vec<usize>,
    queue: Vec<Input>,
    queued_bytes: usize,
    situations: Option<situations::Recorder>,
}

fn check_with_id(id: &str) -> &'static Check {
    Check::of(id).expect("every check has a row in the table of checks")
}

impl Auditor {
    /// Creates an auditor for a cluster without security and unclean elections, whose node properties are unknown.
    pub fn new(setup: &Setup) -> Self {
        Self::with(setup, SortedSet::new(), SortedMap::new(), Policy::default())
    }

    /// Creates an auditor. `unclean` lists the topics that allow unclean leader elections. Rules that depend on a
    /// node's properties skip the nodes that are missing from `limits`.
    pub fn with(setup: &Setup, unclean: SortedSet<String>, limits: SortedMap<NodeId, Limits>, policy: Policy) -> Self {
        let model = Model::new(setup, unclean, limits);
        let checkers = checks::all(&model, policy);
        let enabled = (0..checkers.len()).collect();
        let following_traffic = (0..checkers.len()).filter(|index| checkers[*index].follows_traffic()).collect();
        Self { model, checkers, enabled, following_traffic, queue: Vec::new(), queued_bytes: 0, situations: None }
    }

    /// Declares that the events are derived from the nodes' files and messages, and disables the checkers that need
    /// more. The caller runs the checks of the clients' history, for which it has other facts.
    /// `start_date` is the time from 1970 to the start of the run.
    pub fn look_from_outside(&mut self, start_date: Duration) {
        self.model.is_outside = true;
        self.model.start_date = start_date;
        self.retain(|check| {
            let has_history_check = history_checks::find_black_box_check(check.id).is_some() || check.id == "C-API";
            !check.needs_inside() && (!has_history_check || check.inputs.contains(&history_checks::Input::Disks))
        });
    }

    /// Records the [`situations`] that the run reaches from now on.
    pub fn record_situations(&mut self) {
        self.situations.get_or_insert_default();
    }

    /// The names of the situations that were recorded.
    pub fn situations(&mut self) -> SortedSet<String> {
        self.flush();
        self.situations.as_ref().map(situations::Recorder::names).unwrap_or_default()
    }

    /// Disables the checkers that run no wanted check.
    pub fn retain(&mut self, is_wanted: impl Fn(&Check) -> bool) {
        self.enabled.retain(|index| {
            let mut is_needed = false;
            self.checkers[*index].tallies(&self.model, &mut |id, _| is_needed |= is_wanted(check_with_id(id)));
            is_needed
        });
        self.following_traffic.retain(|index| self.enabled.contains(index));
    }

    pub fn observe(&mut self, event: Stamped) {
        self.enqueue(Input::Event(event));
    }

    /// Queues an event of a process whose node id another process has taken.
    pub fn observe_superseded(&mut self, event: Stamped) {
        self.enqueue(Input::Superseded(event));
    }

    pub fn observe_fact(&mut self, fact: StampedFact) {
        self.queued_bytes += fact.what.message().map_or(0, |message| message.frame.bytes);
        self.enqueue(Input::Fact(fact));
    }

    #[inline]
    fn enqueue(&mut self, input: Input) {
        self.queue.push(input);
        if self.queue.len() == MAX_QUEUED_INPUTS || self.queued_bytes > MAX_QUEUED_BYTES {
            self.flush();
        }
    }

    /// Applies each queued input to the model, and passes the input to the checkers.
    fn flush(&mut self) {
        let Self { model, checkers, enabled, following_traffic, queue, situations, .. } = self;
        let receivers = |is_traffic: bool| if is_traffic { &*following_traffic } else { &*enabled };

        for input in &*queue {
            match input {
                Input::Event(event) => {
                    let receivers = receivers(is_of_records(&event.what));
                    model.observe(event, |model| {
                        if let Some(situations) = situations {
                            situations.record_event(model, event);
                        }
                        for index in receivers {
                            checkers[*index].before_event(model, event);
                        }
                    });
                    for index in receivers {
                        checkers[*index].observe(model, event);
                    }
                }
                Input::Superseded(event) => {
                    model.observe_superseded(event);
                    for index in &*enabled {
                        checkers[*index].observe_superseded(model, event);
                    }
                }
                Input::Fact(fact) => model.observe_fact(fact, |model| {
                    if let Some(situations) = situations {
                        situations.record_fact(model, fact);
                    }
                    let is_work = matches!(fact.what, Fact::BatchWritten { .. } | Fact::Busy { .. });
                    for index in receivers(is_work || fact.what.message().is_some()) {
                        checkers[*index].observe_fact(model, fact);
                    }
                }),
            }
        }

        self.queue.clear();
        self.queued_bytes = 0;
    }

    /// Lets the model and the checkers look at a disk or a state snapshot.
    pub fn inspect(&mut self, inspection: Inspection<'_>) {
        self.flush();
        match inspection {
            Inspection::BeforeStart(disk) => self.model.before_start(disk),
            Inspection::Snapshot(snapshot) => self.model.observe_snapshot(snapshot),
            Inspection::BeforeTrim(_) | Inspection::BeforeDeletion(_) => {}
        }

        for index in &self.enabled {
            self.checkers[*index].inspect(&self.model, inspection);
        }
        self.model.parsed_disks.clear();
    }

    /// Notes that a duplicate broker gets a copy of the node's disk.
    pub fn copy_disk(&mut self, node: NodeId) {
        self.flush();
        self.model.copy_disk(node);
    }

    /// Announces that the node's next `DiskReplaced` event does not erase everything: some disks may stay, or old data
    /// may return.
    pub fn before_disk_change(&mut self, node: NodeId, change: DiskChange, keeps_metadata_log: bool) {
        self.flush();
        self.model.before_disk_change(node, change, keeps_metadata_log);
    }

    /// Whether the broker's registration in the cluster metadata lists the ids of its log directories.
    pub fn has_directory_ids(&mut self, node: NodeId) -> bool {
        self.flush();
        self.model.has_directory_ids(node)
    }

    /// Whether a data-loss event has affected this transactional id, and all data-loss events are over.
    pub fn is_past_data_loss(&mut self, transactional_id: &Str) -> bool {
        self.flush();
        self.model.coordinators.loss_impact.is_id_past_loss(&self.model.partitions, transactional_id)
    }

    /// The latest prepare time among the transactions that would count as hanging if the run ended now.
    pub fn last_overdue_transaction(&mut self, now: Time) -> Option<Time> {
        self.flush();
        checks::transactions::logs::last_overdue_transaction(&self.model, now)
    }

    fn visit_tallies(&mut self, mut visit: impl FnMut(&'static str, &Tally)) {
        self.flush();
        for index in &self.enabled {
            self.checkers[*index].tallies(&self.model, &mut visit);
        }
    }

    /// The first violation so far of each check that has one. [`Self::finish`] reports the same violation, whatever
    /// happens later.
    pub fn violations(&mut self) -> Vec<(&'static Check, Violation)> {
        let mut found = Vec::new();
        self.visit_tallies(|id, tally| found.extend(tally.first().map(|first| (check_with_id(id), first))));
        found
    }

    /// Stores in `run` what the auditor has observed, such as compactions and crashes. The black-box checks then grant
    /// exemptions only for these observed facts.
    ///
    /// Returns how authentication, ACLs and quotas have rejected or delayed each user.
    pub fn gather_facts(&mut self, run: &mut RunEnd) -> SortedMap<Str, UserAccessStats> {
        self.flush();
        let mut collected = CollectedFacts::default();
        for index in &self.enabled {
            self.checkers[*index].collect(&self.model, run, &mut collected);
        }

        let CollectedFacts { mut logs, users } = collected;
        logs.are_complete = true;
        logs.clocks = self.model.wall_clocks.wrong_intervals();
        self.model.coordinators.add_facts(&self.model.partitions, run, &mut logs);
        for (partition, _) in logs.partitions.iter().filter(|(_, facts)| !facts.cleanings.is_empty()) {
            note_compacted(&mut run.setup, partition);
        }

        run.crashes.clone_from(&self.model.crashes);
        run.crashes.log_facts = logs;
        users
    }

    /// The findings of a run that was stopped early: the violations found so far, without the end-of-run checks.
    pub fn findings_so_far(&mut self) -> Vec<Finding> {
        let mut findings = Vec::new();
        self.visit_tallies(|id, tally| {
            let Check { slug, unit, .. } = check_with_id(id);
            let judgement = match tally.first() {
                Some(violation) => Judgement::Violated(Box::new(violation)),
                None => Judgement::NothingToJudge { why: "the run stopped at its first failure".to_owned() },
            };
            findings.push(Finding { id, slug, unit, judgement });
        });
        findings
    }

    /// Runs the end-of-run checks, and returns one finding for each check. Call this only once.
    pub fn finish(&mut self, run: &RunEnd) -> Vec<Finding> {
        let findings = self.findings_so_far();
        self.model.coordinators.run_ended();

        let mut results = Vec::new();
        for index in &self.enabled {
            results.extend(self.checkers[*index].finish(&self.model, run));
        }
        assert_eq!(results.len(), findings.len(), "each check has one result");
        findings.into_iter().zip(results).map(|(finding, judgement)| Finding { judgement, ..finding }).collect()
    }

    /// The number of exempted items, by check and reason. The counts are final after [`Self::finish`].
    pub fn exempted(&mut self) -> Vec<ExemptedItems> {
        let mut all = Vec::new();
        self.visit_tallies(|id, tally| {
            for (reason, items) in history_checks::in_report_order(tally.exempted.clone()) {
                if items > 0 {
                    all.push(ExemptedItems { slug: check_with_id(id).slug, items, reason });
                }
            }
        });
        all
    }

    /// The permitted data-loss events, in the order in which they began.
    pub fn data_losses(&mut self) -> Vec<DataLoss> {
        self.flush();
        self.model.coordinators.loss_impact.data_losses(&self.model.partitions)
    }

    /// The history of the run with the facts that the black-box checks need, for a history file.
    pub fn history<'a>(&mut self, end: &'a RunEnd) -> Run<'a> {
        self.flush();
        self.model.history(end)
    }
}
