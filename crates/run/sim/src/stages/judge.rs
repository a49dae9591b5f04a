//! The last stage in the world: the checkers evaluate what was recorded, and the disks.

use std::mem::take;

use cluster_checks::RunEnd;
use collections::SortedSet;
use history::Run;
use history::exchanges::Exchanges;
use history_checks::{Finding, Judgement};
use load::record::Recorder;
use protocol::TopicPartition;
use protocol::run_time::nanos;
use report::conclusion::TargetMeasurements;
use report::measure::Logs;
use report::played::spans;
use report::slo::ProgramRecovery;
use report::users::UserRow;
use report::{OverloadRow, ReachRow, RunFindings, Scale, StuckRow, check_rows};
use runtime::lock;
use scenario::timers;
use scenario_runner::Played;

use crate::evidence::{Evidence, WaitEvidence};
use crate::outcome::{Recorded, Trace};
use crate::stages::end::SimulatedEnd;
use crate::stages::play::LoadsEnd;
use crate::stages::stage::Stage;
use crate::stages::verdict::{Observed, UnmeasuredRun};
use crate::traced::{BlackBoxResults, BlackBoxRun, TracedCluster};
use crate::watch::Watch;
use crate::{overload, programs, stuck};

/// How a run has ended, and what is kept of it.
struct EndedRun<'a> {
    played: &'a Played,
    /// Whether nothing was read back.
    stopped: bool,
    /// Whether programs could not finish their work.
    is_cut_short: bool,
    keeps_history: bool,
}

/// What the checks leave beside their findings.
struct Checked {
    logs: Logs,
    history: Option<Run<'static>>,
    situations: SortedSet<String>,
    users: Vec<UserRow>,
    /// Whether it is known that no check of the cluster is violated.
    is_sound: bool,
    /// The first check of the cluster that is violated.
    violated: Option<&'static str>,
}

/// Those of the loads and of the programs. A load that is evaluated as a program counts once.
fn exchanges(recorder: &Recorder, programs: &programs::observed::Observed) -> Exchanges {
    let mut all = recorder.exchanges(&|address| address.split_once(':').map_or(address, |(host, _)| host).to_owned());
    if let Some(traffic) = &programs.traffic {
        for (name, exchanges) in lock(traffic).exchanges() {
            all.entry(name.to_owned()).or_insert_with(|| exchanges.clone());
        }
    }
    all
}

/// Adds what the cluster did outside the checks: crashes, losses, goals, and what did not recover.
fn with_cluster_findings(mut found: RunFindings, watch: &Watch, end: &RunEnd) -> RunFindings {
    found.crashes.clone_from(&watch.processes.crashes);
    found.stops.clone_from(&watch.processes.stops);
    found.losses = end.losses.iter().map(Into::into).collect();
    for (reach, reached) in watch.goals.reached() {
        let what = reach.text.value.clone();
        found.reached.push(ReachRow { what, times: reached.times, first_ns: reached.first_at.map(|at| at.0) });
    }

    let has_violation = found.violation().is_some();
    for stuck in end.core.iter().flat_map(|core| &core.stuck).chain(&end.stuck) {
        let row = StuckRow::from(stuck);
        found.stuck.push(StuckRow { class: row.class_given(has_violation).to_owned(), ..row });
    }
    found
}

impl Stage<'_> {
    pub fn judge(mut self, loads_end: LoadsEnd, ended: SimulatedEnd, keeps_history: bool) -> UnmeasuredRun {
        let SimulatedEnd { stopped, is_cut_short, .. } = ended;
        let mut found =
            RunFindings { was_interrupted: stopped && self.fail_fast.is_interrupted(), ..RunFindings::default() };
        found.core.clone_from(&ended.core_row);
        let mut end = self.run_end(&loads_end, ended);
        let mut played = self.driver.finish();
        let (overload, overloaded) = self.find_overload(&loads_end, &mut end);

        let traced = self.driver.cluster().traced.clone();
        let mut watch = lock(&self.watch);
        watch.topics().rename_end(&mut end);
        found.obstacles = take(&mut played.inconclusive_reasons);
        found.skipped = take(&mut played.skipped);
        found.kafka_risks = watch.guards.finish();
        let run = EndedRun { played: &played, stopped, is_cut_short, keeps_history };
        let mut checked = match &traced {
            Some(traced) => self.check_from_outside(traced, &run, &mut end, &mut watch, &mut found),
            None => self.check_from_inside(overloaded, &run, &mut end, &mut watch, &mut found),
        };
        let (recoveries, was_machine_busy) = self.check_programs(&run, checked.violated, &watch, &mut found);
        checked.logs.work_stopped_ns = self.recorder.work_stopped_ns();
        // The disks are checked, and the report needs their memory.
        end.disks.clear();
        end.history.name();
        let Checked { logs, history, situations, users, is_sound, .. } = checked;
        let findings = with_cluster_findings(found, &watch, &end);
        drop(watch);

        let mut measured = self.measure(loads_end, &played, users);
        measured.overload = overload;
        let volumes = take(&mut lock(&self.watch).sampler.volumes);
        UnmeasuredRun {
            findings,
            volumes,
            measured,
            trace_hash: self.world.trace_hash().to_string(),
            is_served: self.is_served,
            was_machine_busy,
            observed: self.observed(),
            evidence: self.evidence(),
            waits: self.wait_evidence(),
            trace: self.trace(situations),
            polls: self.world.polls(),
            pending: self.recorder.pending(),
            aborted_on_purpose: self.recorder.aborted_on_purpose(),
            recoveries,
            played,
            end,
            history,
            logs,
            is_sound,
        }
    }

    /// Runs all checks, with the events of Wavetank's nodes and their disks.
    fn check_from_inside(
        &self,
        overloaded: SortedSet<TopicPartition>,
        &EndedRun { stopped, keeps_history, .. }: &EndedRun<'_>,
        end: &mut RunEnd,
        watch: &mut Watch,
        found: &mut RunFindings,
    ) -> Checked {
        let scenario = self.scenario;
        let mut auditor = watch.auditor.take().expect("a run ends once");
        let users = auditor.gather_facts(end);
        if let Some(records) = watch.programs.records.take() {
            records.add_to(end);
        }
        end.set_overloaded(overloaded);
        let mut findings = if self.setup.nodes.is_empty() {
            // Without a cluster there is nothing to check.
            Vec::new()
        } else if stopped {
            auditor.findings_so_far()
        } else {
            auditor.finish(end)
        };
        findings.retain(|finding| self.is_reported(finding));
        let violated = findings.iter().find(|finding| matches!(finding.judgement, Judgement::Violated(_)));
        let violated = violated.map(|finding| finding.slug);

        let logs = watch.removals.logs(end, &self.recorder.deleted_ns());
        let history = keeps_history.then(|| auditor.history(end).into_owned());
        let situations = auditor.situations();
        found.loss_events = Some(auditor.data_losses().iter().map(Into::into).collect());

        let safety = &scenario.expect.safety;
        found.checks = check_rows(findings, &watch.milestones, safety, &scenario.allowed());
        for cluster_checks::ExemptedItems { slug, items, reason, .. } in auditor.exempted() {
            if report::is_wanted(safety, slug) {
                found.set_aside(slug, items, reason);
            }
        }
        let users = UserRow::all(users);
        Checked { logs, history, situations, users, is_sound: violated.is_none(), violated }
    }

    /// Runs the checks of the programs. `violated` is a check of the cluster that has failed. Returns a recovery for
    /// each SLO, and whether the computer was too busy for a verdict.
    fn check_programs(
        &self,
        run: &EndedRun<'_>,
        violated: Option<&str>,
        watch: &Watch,
        found: &mut RunFindings,
    ) -> (Vec<ProgramRecovery>, bool) {
        let scenario = self.scenario;
        let mut results =
            programs::judge::judge(scenario, watch, &spans(&run.played.faults), violated, run.is_cut_short);
        if self.is_served {
            results.verdict.advise_for_served();
        }
        found.obstacles.extend(results.verdict.obstacles);
        // The checker of programs writes its own failure timelines.
        found.checks.extend(check_rows(results.verdict.findings, &[], &scenario.expect.safety, &scenario.allowed()));
        found.programs = results.verdict.programs;
        (results.recoveries, results.verdict.was_machine_busy)
    }

    /// Runs the black-box checks.
    fn check_from_outside(
        &self,
        traced: &TracedCluster,
        run: &EndedRun<'_>,
        end: &mut RunEnd,
        watch: &mut Watch,
        found: &mut RunFindings,
    ) -> Checked {
        let black_box = BlackBoxRun {
            scenario: self.scenario,
            played: run.played,
            recorder: &self.recorder,
            is_read: !run.stopped,
            keeps_history: run.keeps_history,
        };
        let BlackBoxResults { logs, history, violated } = traced.judge(&black_box, end, watch, found);
        Checked {
            logs,
            history,
            situations: SortedSet::new(),
            users: Vec::new(),
            // Clients do not see every reason for which a consumer passes a record.
            is_sound: false,
            violated,
        }
    }

    /// What the checkers read at the end.
    fn run_end(&mut self, loads_end: &LoadsEnd, end: SimulatedEnd) -> RunEnd {
        let SimulatedEnd { ended, core, stuck, .. } = end;
        assert!(loads_end.at <= ended.healed.at, "faults are healed after the loads have ended");
        let disks = if self.scenario.needs_cluster() { self.driver.cluster().disks() } else { Vec::new() };
        let watch = lock(&self.watch);
        RunEnd {
            setup: self.setup.clone(),
            topics: watch.topics(),
            history: self.recorder.take(),
            read_back: ended.read_back,
            losses: watch.ends.losses.clone(),
            // The auditor adds them with its other facts.
            crashes: cluster_checks::Crashes::default(),
            spoilt: watch.processes.given_up_by_disk.iter().copied().collect(),
            disks,
            healed_ns: ended.healed.at.0,
            progress_bound_ns: nanos(ended.healed.bound),
            service_bound_ns: timers::service_bound(self.scenario),
            core,
            stuck,
            overloaded: false,
            groups: ended.groups,
            rollbacks: Vec::new(),
            groups_ended_ns: ended.groups_ended.0,
            loads_ended_ns: loads_end.at.0,
            ended_ns: self.world.now().0,
        }
    }

    /// Whether the loads were more than the hardware can do, and the partitions that this certainly held up.
    fn find_overload(
        &self,
        loads_end: &LoadsEnd,
        end: &mut RunEnd,
    ) -> (Option<OverloadRow>, SortedSet<TopicPartition>) {
        let busy = (&loads_end.busy_at_first, &loads_end.busy_before_faults);
        let overload = overload::find(&self.world, self.scenario, &end.history, busy, loads_end.struck);
        let Some(certain) = overload.as_ref().filter(|it| it.is_certain()) else { return (overload, SortedSet::new()) };

        let watch = lock(&self.watch);
        let held_up = overload::partitions(&self.world, self.scenario, (&end.history, &watch), busy);
        stuck::for_overload(&mut end.stuck, &end.history, &held_up, &certain.sentence());
        end.overloaded = true;
        (overload, held_up)
    }

    /// The report leaves out checks of what the scenario does not have, unless the scenario names them.
    fn is_reported(&self, finding: &Finding) -> bool {
        if self.scenario.expect.safety.iter().any(|wanted| wanted == finding.slug) {
            return true;
        }
        if finding.id.starts_with("C-GRP-") && self.scenario.groups().next().is_none() {
            // A transaction may commit offsets for a group without members.
            return matches!(finding.judgement, Judgement::Violated(_));
        }
        if history_checks::transactions::is_of_transactions(finding.id) {
            return !self.setup.transacted.is_empty();
        }
        let is_of_security = matches!(finding.id, "C-ACL" | "C-LOGIN" | "C-QUOTA");
        let is_optional = is_of_security || history_checks::Check::is_of_share_groups(finding.id);
        !(is_optional && matches!(finding.judgement, Judgement::NothingToJudge { .. }))
    }

    /// What the world and the watch have counted.
    fn measure(&mut self, loads_end: LoadsEnd, played: &Played, users: Vec<UserRow>) -> TargetMeasurements {
        let mut watch = lock(&self.watch);
        let mut measured = TargetMeasurements { usage: take(&mut self.driver.usage), ..TargetMeasurements::default() };
        measured.operations.brokers = take(&mut watch.sampler.usage);
        measured.operations.add_reassignments(&played.reassignments, &Scale::of(self.scenario), loads_end.at.0);
        measured.without_coordinator = loads_end.without_coordinator;

        let counters = &mut measured.counters;
        counters.virtual_ns = self.world.now().0;
        counters.events = self.world.counters().events;
        counters.requests = self.driver.cluster().responses();
        counters.produce_requests = self.producers.requests();
        counters.happened = loads_end.happened;
        counters.users = users;
        counters.exchanges = Some(exchanges(&self.recorder, &watch.programs));
        measured
    }

    fn observed(&self) -> Observed {
        let mut watch = lock(&self.watch);
        let mut checked_responses = vec![0; self.scenario.loads.len()];
        for (host, responses) in &watch.checked_responses {
            if let Some((load, _)) = watch.hosts.get(host).and_then(|(name, _)| self.scenario.client_on(name)) {
                checked_responses[usize::from(load)] += responses;
            }
        }
        for (sum, responses) in checked_responses.iter_mut().zip(self.recorder.checked_responses().counts) {
            *sum += responses;
        }
        let anchors = take(&mut watch.anchors).finish(&watch.cluster);
        let cluster = &mut watch.cluster;
        Observed {
            anchors,
            checked_responses,
            active_controllers: take(&mut cluster.active_controllers),
            gauges: cluster.gauges.over_time().to_vec(),
            elections: cluster.elections.clone(),
            candidacies: cluster.candidacies.clone(),
        }
    }

    fn wait_evidence(&self) -> WaitEvidence {
        let fencings = take(&mut lock(&self.watch).fencings);
        WaitEvidence { causes: self.world.take_causes(), fencings, work_stopped_ns: self.recorder.work_stopped_ns() }
    }

    /// Without the history.
    fn evidence(&self) -> Evidence {
        let mut watch = lock(&self.watch);
        Evidence {
            milestones: take(&mut watch.milestones),
            traffic: watch.traffic.take().unwrap_or_default().take(),
            messages: self.world.take_frames(),
            hosts: watch.hosts.clone(),
            ..Evidence::default()
        }
    }

    fn trace(&self, situations: SortedSet<String>) -> Trace {
        let lines = lock(&self.watch).take_trace();
        Trace {
            lines,
            checkpoints: self.world.checkpoints(),
            recorded: self.world.recorded().iter().map(|event| Recorded::of(event, &self.world)).collect(),
            situations,
        }
    }
}
