//! Plans and makes the runs of a size: those of the scenario itself, and their surges.

use std::path::PathBuf;
use std::time::Duration;

use protocol::run_time::nanos;
use scenario::{Action, At, FaultKind, FaultLine, NodeTerm, ProcessAction, Requirement, Scenario, Spanned, When};
use seed_search::child::ChildRun;

use super::arguments::SizeArguments;
use super::demand::remove_processing_time;
use super::pace::{Measurement, Pace};
use super::quota::ThrottledUser;
use super::run::{DOWN_LABEL, Run};
use super::subject::{Size, Subject};
use super::surge::Surge;
use super::trial::{Outcome, SurgeRun};
use crate::shared::answers::batch;
use crate::shared::answers::cluster;
use crate::shared::answers::racks;
use crate::shared::answers::stored::StoredRuns;
use crate::shared::error::CommandError;
use crate::shared::load::load;
use crate::shared::terminal::Terminal;

/// When the nodes of `--broker-down` or `--zone-down` shut down. Before that, the first clients make the cluster create
/// `__consumer_offsets` and `__transaction_state`, which needs a broker for each replica.
const DOWN_FROM: Duration = Duration::from_millis(500);

/// A run that is yet to be made.
pub struct PlannedRun {
    pub child: ChildRun,
    scenario: Scenario,
    /// The prefix of the run's file names.
    stem: String,
    /// `broker` or `zone`, if one is down during the run.
    pub down: Option<&'static str>,
}

pub struct Planner<'a> {
    pub arguments: &'a SizeArguments,
    pub subject: &'a Subject,
    /// The scenario as the user wrote it.
    pub scenario: &'a Scenario,
    pub out: PathBuf,
}

impl Planner<'_> {
    /// The runs of a size: one for each seed, and then those with a broker or a zone down.
    pub fn plan(&self, size: Size) -> Result<Vec<PlannedRun>, CommandError> {
        let SizeArguments { file, batch, broker_down, zone_down, .. } = self.arguments;
        let mut sets = [self.arguments.sets.clone(), self.subject.sets(size)].concat();
        if matches!(self.subject, Subject::Brokers) {
            sets.extend(racks::spread_brokers(&self.scenario.cluster, size.count));
        }
        let scenario = load(file, &sets)?.scenario;
        let seeds = self.arguments.seeds();
        let count = seeds.len();
        batch::check_run_count(count)?;
        let more = if size.adds_partitions { "-and-partitions" } else { "" };
        let stem = format!("{}-{}s{more}", size.count, self.subject.noun());

        let mut planned = Vec::new();
        for &seed in &seeds {
            let child = ChildRun { sets: sets.clone(), ..ChildRun::new(file, seed, batch.timeout) };
            planned.push(PlannedRun { child, scenario: scenario.clone(), stem: stem.clone(), down: None });
        }

        let mut failures = Vec::new();
        if *broker_down {
            for host in scenario.cluster.broker_hosts() {
                failures.push((host.clone(), with_nodes_down(&scenario, &[host])?));
            }
        } else if *zone_down {
            let plain = without_node_faults(&scenario)?;
            for (zone, hosts) in racks::with_brokers(&scenario.cluster) {
                if !racks::keeps_quorum(&scenario.cluster, &hosts) {
                    return Err(CommandError::Usage(format!(
                        "the controller quorum does not survive the loss of the zone `{zone}`; spread it over three zones"
                    )));
                }
                failures.push((format!("zone-of-{}", hosts[0]), with_nodes_down(&plain, &hosts)?));
            }
        }

        // Use every seed and every failure at least once.
        let pairs = failures.iter().cycle().zip(seeds.iter().cycle());
        for ((name, scenario), seed) in pairs.take(count.max(failures.len())) {
            let stem = format!("{stem}-without-{name}");
            let child = self.child(&stem, scenario, *seed);
            planned.push(PlannedRun { child, scenario: scenario.clone(), stem, down: Some(self.arguments.down()) });
        }
        Ok(planned)
    }

    /// Like [`Self::plan`], but the sized consumers have no processing time.
    pub(crate) fn plan_instant(&self, size: Size) -> Result<Vec<PlannedRun>, CommandError> {
        let mut planned = self.plan(size)?;
        for run in &mut planned {
            for load in &mut run.scenario.loads {
                if self.subject.load().is_none_or(|sized| sized == load.name.value) {
                    remove_processing_time(load);
                }
            }
            run.stem.push_str("-instant");
            run.child = self.child(&run.stem, &run.scenario, run.child.seed);
        }
        Ok(planned)
    }

    /// Runs the surge of a size's first seed, with the real processing times of all consumers.
    pub(crate) fn surge_with_all_consumers(
        &self,
        size: Size,
        terminal: &mut Terminal,
    ) -> Result<Option<SurgeRun>, CommandError> {
        let mut first = self.plan(size)?.remove(0);
        first.stem.push_str("-all-readers");
        Ok(self.surges_of_load(&[first], None, terminal)?.pop())
    }

    pub fn run(&self, planned: &[PlannedRun], terminal: &mut Terminal) -> Result<Vec<Run>, CommandError> {
        let children: Vec<ChildRun> = planned.iter().map(|run| run.child.clone()).collect();
        self.stored(planned).run(&children, terminal, Run::of)
    }

    /// Runs the planned runs of a size. If the first run misses an SLO, the others are skipped, unless the options or a
    /// comparison of outages need them all.
    pub(crate) fn run_until_decided(
        &self,
        planned: &[PlannedRun],
        terminal: &mut Terminal,
    ) -> Result<Vec<Run>, CommandError> {
        // The outages of two sizes can only be compared over the same seeds.
        let has_faults = !self.scenario.faults.is_empty() || self.scenario.chaos.is_some();
        let compares_outages = has_faults && self.subject.load().is_none();
        if self.arguments.seeds.is_some() || planned.iter().any(|run| run.down.is_some()) || compares_outages {
            return self.run(planned, terminal);
        }

        let mut runs = self.run(&planned[..1], terminal)?;
        if Outcome::of_all(&runs) != Outcome::Missed {
            runs.extend(self.run(&planned[1..], terminal)?);
        }
        Ok(runs)
    }

    /// Runs the shortest surge for each planned run. A surge whose result is too close to tell is repeated with longer
    /// lengths. Stops at the first run that does not keep up. Returns no runs if no producer has a lasting rate.
    pub fn surges(&self, planned: &[PlannedRun], terminal: &mut Terminal) -> Result<Vec<SurgeRun>, CommandError> {
        self.surges_of_load(planned, self.subject.load(), terminal)
    }

    /// Like [`Self::surges`]. If `sized` names a workload, only the consumers of its group take time to process a
    /// record.
    fn surges_of_load(
        &self,
        planned: &[PlannedRun],
        sized: Option<&str>,
        terminal: &mut Terminal,
    ) -> Result<Vec<SurgeRun>, CommandError> {
        // The runs differ only in their seeds and faults, so their surges have the same lengths and margins.
        let Some(surge) = planned.first().and_then(|run| Surge::of(&run.scenario, sized)) else {
            return Ok(Vec::new());
        };
        let lengths = surge.lengths();
        let mut runs = self.run_surges(planned, &surge, lengths[0], terminal)?;
        if runs.iter().any(|run| run.outcome() > Outcome::Undecided) {
            return Ok(runs);
        }
        for (run, planned) in runs.iter_mut().zip(planned.chunks(1)) {
            for length in &lengths[1..] {
                if run.pace() == Some(Pace::TooClose) && !run.finished.is_unsafe() {
                    *run = self.run_surges(planned, &surge, *length, terminal)?.remove(0);
                }
            }
            if run.outcome() != Outcome::Met {
                break;
            }
        }
        Ok(runs)
    }

    fn run_surges(
        &self,
        planned: &[PlannedRun],
        surge: &Surge,
        length: Duration,
        terminal: &mut Terminal,
    ) -> Result<Vec<SurgeRun>, CommandError> {
        let mut children = Vec::new();
        for run in planned {
            let own_surge = Surge::of(&run.scenario, surge.sized.as_deref()).expect("all runs have the same writers");
            let plan = own_surge.plan(length)?;
            children.push(self.child(&format!("{}-surge-{}s", run.stem, length.as_secs()), &plan, run.child.seed));
        }
        let mut runs = self.stored(planned).run(&children, terminal, |finished, result| {
            let measurement = Measurement::of(surge, length, result);
            SurgeRun {
                finished,
                measurement,
                readers_behind: measurement.map(|it| it.readers_behind(result)).unwrap_or_default(),
                throttled: measurement.and_then(|it| ThrottledUser::of(surge, &it, result)),
                down: None,
            }
        })?;
        for (run, planned) in runs.iter_mut().zip(planned) {
            run.down = planned.down;
        }
        Ok(runs)
    }

    fn child(&self, stem: &str, plan: &Scenario, seed: u64) -> ChildRun {
        self.arguments.batch.child(&self.out.join(format!("{stem}.toml")), plan, seed)
    }

    fn stored<'a>(&'a self, planned: &'a [PlannedRun]) -> StoredRuns<'a> {
        let step = planned.first().map_or("", |run| &run.stem);
        StoredRuns { batch: &self.arguments.batch, scenario: &self.scenario.name, out: &self.out, step }
    }
}

/// A zone fails instead of the nodes that the scenario's own faults stop.
fn without_node_faults(scenario: &Scenario) -> Result<Scenario, CommandError> {
    let mut plan = scenario.clone();
    plan.faults.retain(|fault| fault.action.downs().is_empty() && fault.action.kind() != FaultKind::Roll);
    for slo in &plan.expect.slo {
        if let When::After(label) = &slo.when
            && plan.faults.iter().all(|fault| fault.label != label.value)
        {
            let why =
                format!("--zone-down replaces the fault `{}`, so remove the SLO `{}`", label.value, slo.text.value);
            return Err(CommandError::Usage(why));
        }
    }

    // Such events and conditions may have needed those faults.
    if plan.faults.len() < scenario.faults.len() {
        plan.expect.reach.clear();
        for phase in &mut plan.phases {
            phase.pacing.until_rolled &= plan.faults.iter().any(|fault| phase.begins_roll(fault));
        }
    }
    Ok(plan)
}

/// The scenario with an additional fault: `hosts` shut down at the start and stay down.
fn with_nodes_down(scenario: &Scenario, hosts: &[String]) -> Result<Scenario, CommandError> {
    let mut plan = scenario.clone();
    for fault in &scenario.faults {
        plan.expect.allow.push(Requirement::Effect(&fault.label).allowance("its broker may be the one that is down"));
    }
    let stop = ProcessAction::Stop(hosts.iter().map(|host| Spanned::new(NodeTerm::Host(host.clone()), 0..0)).collect());
    let at = At::Absolute(nanos(DOWN_FROM));
    plan.faults.push(FaultLine::new(at, Action::Process(stop), DOWN_LABEL.to_owned()));
    Ok(cluster::read_generated(&plan.name, &plan.resolved(), &[], false)?.scenario)
}
