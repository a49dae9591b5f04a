//! After the world has ended: the metrics of a run, its SLOs and its verdict.

use cluster_checks::RunEnd;
use collections::SortedMap;
use history::Run;
use report::conclusion::{Records, RunTimeline, TargetMeasurements, conclude};
use report::controllers::ActiveControllers;
use report::measure::{Gauge, Logs};
use report::reduced::RecordSamples;
use report::slo::ProgramRecovery;
use report::{
    Conditions, Contention, CrashKind, RunFindings, RunIdentity, Scale, SimulationMode, TracedBroker, command_places,
};
use scenario::{Plan, Scenario};
use scenario_runner::Played;

use crate::evidence::{Evidence, WaitEvidence};
use crate::outcome::{Finished, Options, Trace};
use crate::watch::volumes::Volumes;

/// A run whose checks are evaluated, with what its metrics are made of.
pub(crate) struct UnmeasuredRun {
    pub(super) findings: RunFindings,
    pub(super) measured: TargetMeasurements,
    pub(super) trace_hash: String,
    /// Whether this is a run of `simctl serve --control`.
    pub(super) is_served: bool,
    /// Whether the user's programs had to wait for a processor.
    pub(super) was_machine_busy: bool,
    pub(super) played: Played,
    pub(super) observed: Observed,
    pub(super) end: RunEnd,
    pub(super) logs: Logs,
    pub(super) volumes: Volumes,
    /// The sends without an outcome, as the recorder counted them.
    pub(super) pending: u64,
    /// The transactions that their loads did not want to commit.
    pub(super) aborted_on_purpose: Vec<usize>,
    /// Whether no check of the cluster is broken.
    pub(super) is_sound: bool,
    pub(super) recoveries: Vec<ProgramRecovery>,
    /// Without the history, which is in `end`.
    pub(super) evidence: Evidence,
    pub(super) waits: WaitEvidence,
    pub(super) trace: Trace,
    pub(super) polls: u64,
    /// What the black-box checks have read, if it was asked for.
    pub(super) history: Option<Run<'static>>,
}

/// What the watch has seen of the cluster.
pub(super) struct Observed {
    pub anchors: report::Anchors,
    pub active_controllers: ActiveControllers,
    pub gauges: Vec<Gauge>,
    pub elections: Vec<u64>,
    pub candidacies: Vec<u64>,
    /// By load: the responses that its fuzzer clients have checked.
    pub checked_responses: Vec<u64>,
}

impl UnmeasuredRun {
    /// Measures the run, evaluates its SLOs and decides the verdict. `plan` is what ran, and `unscaled` is its scenario
    /// at the real size.
    pub fn conclude(
        self,
        plan: &Plan,
        unscaled: Scenario,
        options: &Options,
        traced: Option<TracedBroker>,
        keeps_samples: bool,
    ) -> Finished {
        let mut identity = self.identity(plan, &unscaled, options);
        if let Some(traced) = traced {
            identity.conditions = Conditions::of(&plan.scenario);
            identity.whose = Some(SimulationMode::of_traced(&plan.scenario, traced));
        }
        let Self { mut findings, mut played, observed, end, evidence, .. } = self;
        for fault in &mut played.faults {
            fault.span.end_ns = fault.span.end_ns.min(end.healed_ns);
        }
        findings.is_plant_unreached = injected_bugs::is_unreached();

        let timeline = RunTimeline {
            scenario: &plan.scenario,
            setup: &end.setup,
            windows: &played.windows,
            faults: &played.faults,
            fault_lines: &played.fault_lines,
            missed_faults: &played.missed_faults,
            active_controllers: &observed.active_controllers,
            elections: &observed.elections,
            candidacies: &observed.candidacies,
            milestones: &evidence.milestones,
            gauges: &observed.gauges,
            end_ns: end.loads_ended_ns,
        };
        let records = Records {
            history: &end.history,
            read_back: &end.read_back,
            logs: &self.logs,
            pending: self.pending,
            aborted_on_purpose: &self.aborted_on_purpose,
            is_sound: self.is_sound,
            ramps: played.ramps,
            last_looks: &SortedMap::new(),
            recoveries: self.recoveries,
            checked_responses: &observed.checked_responses,
        };
        let mut result = conclude(&timeline, identity, self.measured, findings, records);
        if result.findings.was_interrupted {
            result = result.interrupted();
        }
        result.notes.contention = self.was_machine_busy.then_some(Contention::BusyMachine);
        result.notes.anchors = observed.anchors;
        for probe in probe::PROBES {
            result.notes.sometimes.push((probe.name.to_owned(), probe::times(probe.name).unwrap_or(0)));
        }

        let mut samples = RecordSamples::default();
        if keeps_samples {
            samples = RecordSamples::collect(&end.history, &self.logs, &played.windows, end.loads_ended_ns);
        }
        let evidence = Evidence { history: end.history, ..evidence };
        Finished {
            plan: unscaled,
            result,
            trace: self.trace,
            polls: self.polls,
            evidence,
            waits: self.waits,
            history: self.history,
            faults: played.faults,
            node_log: None,
            samples,
            volumes: self.volumes,
        }
    }

    /// Why the cluster has not formed, if it has not.
    pub fn formation_failure(&self) -> Option<String> {
        let crash = self.findings.crashes.iter().find(|crash| crash.kind == CrashKind::NoCluster)?;
        Some(crash.message.clone())
    }

    fn identity(&self, plan: &Plan, unscaled: &Scenario, options: &Options) -> RunIdentity {
        let scenario = &plan.scenario;
        let mut identity = RunIdentity::new(scenario, &options.path, &options.sets, options.seed, &options.build);
        identity.trace_hash.clone_from(&self.trace_hash);
        identity.plant = injected_bugs::chosen().map(str::to_owned);
        identity.themes = plan.themes();
        identity.scale = Scale::of(scenario);
        identity.conditions = Conditions::of(unscaled);
        identity.command_places = command_places(scenario);
        identity.is_served = self.is_served;

        identity.whose = SimulationMode::of(scenario);
        if let Some(mode) = &mut identity.whose
            && !self.findings.kafka_risks.is_empty()
        {
            mode.note_kafka_risks();
        }
        identity
    }
}
