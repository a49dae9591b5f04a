//! The metrics of a plan on real brokers, for the commands that compare them with a prediction.

use std::ops::Range;
use std::path::Path;

use history::hosts::is_broker;
use history_checks::Findings;
use protocol::run_time::nanos;
use report::Build;
use report::measure::{Measured, Window};
use report::{Measurements, RunIdentity};
use scenario::{NodeTerm, Scenario};
use server::ClientFileError;

use crate::login::log_in;
use crate::options::{Cluster, Generator, Options};
use crate::order::{Order, OrderError};
use crate::play::{CleanUpIncomplete, Outcome, PlayError, PlayOptions, play};
use crate::run::{self, Abilities, FaultMechanism, Finished, SurveyError, survey};

/// The metrics of a run against real brokers.
#[derive(Debug, Clone, Default)]
pub struct RealRun {
    pub windows: Vec<Window>,
    pub measured: Measured,
    pub outages: Vec<report::OutageRow>,
    /// The CPU time of all nodes and of the clients in the measured phases.
    pub cpu_ns: [u64; 2],
    /// The times without any acknowledgement in which a record that was sent waited for one.
    pub gaps: Vec<Range<u64>>,
}

/// Why there are no metrics.
#[derive(Debug, thiserror::Error)]
pub enum MeasureError {
    #[error(transparent)]
    Order(#[from] OrderError),
    #[error(transparent)]
    Play(#[from] PlayError),
    #[error(transparent)]
    CleanUp(Box<CleanUpIncomplete>),
    /// The run is not what its plan says. The reason is the last one that its result would list.
    #[error("{reason}")]
    Inconclusive { reason: String },
    #[error(transparent)]
    Login(#[from] ClientFileError),
    #[error(transparent)]
    Survey(#[from] SurveyError),
}

/// Why a plan is not measured on processes of this machine.
#[derive(Debug, thiserror::Error)]
pub enum NotMeasurable {
    #[error(
        "on real brokers, this command supports only `kill` of a node at a fixed time, and not the targets \
         `controller` or `coordinator(…)`; unsupported: {}",
        labels.join(", ")
    )]
    Faults { labels: Vec<String> },
    #[error("the scenario has no producers")]
    NoProducer,
}

impl RealRun {
    /// The metrics of a run, and what its checks found.
    pub(crate) fn of(finished: Finished, plan: &Scenario) -> Result<(Self, Findings), MeasureError> {
        let identity = RunIdentity::new(plan, "", &[], 0, &Build::default());
        let (result, mut evidence) = finished.conclude(plan, identity);
        if let Some(reason) = evidence.inconclusive_reasons.pop() {
            return Err(MeasureError::Inconclusive { reason });
        }
        let (checked, findings) = evidence.judged.unwrap_or_default();

        // The setup is not one of the phases.
        let Measurements { mut windows, mut measured, outages, .. } = result.measurements.clone();
        windows.remove(0);
        measured.phases.retain(|row| row.start_ns > 0);
        let metrics = Self {
            windows,
            measured,
            outages,
            cpu_ns: [nanos(evidence.cpu_time.nodes), nanos(evidence.cpu_time.clients)],
            gaps: run::gaps(&checked.history),
        };
        Ok((metrics, findings))
    }
}

/// Checks that a plan produces, and does no more to processes of this machine than to kill them and start them again.
pub fn check_measurable(plan: &Scenario) -> Result<(), NotMeasurable> {
    let abilities = Abilities::kill_only();
    let mut labels = Vec::new();
    for fault in &plan.faults {
        let is_possible = match abilities.means(plan, fault) {
            Ok(FaultMechanism::Player) => true,
            Ok(FaultMechanism::Machines) => fault.action.downs().iter().all(|term| can_find(plan, &term.value)),
            _ => false,
        };
        if !is_possible {
            labels.push(fault.label.clone());
        }
    }
    if !labels.is_empty() {
        return Err(NotMeasurable::Faults { labels });
    }
    if plan.loads.iter().all(|load| load.written().is_none()) {
        return Err(NotMeasurable::NoProducer);
    }
    Ok(())
}

/// Whether the plan and the metadata that clients get show which nodes a term means.
fn can_find(plan: &Scenario, term: &NodeTerm) -> bool {
    match term {
        NodeTerm::Host(host) => plan.cluster.hosts().contains(host),
        NodeTerm::Except(term) => can_find(plan, term),
        NodeTerm::Controller | NodeTerm::Coordinator(_) | NodeTerm::There => false,
        _ => true,
    }
}

/// Plays a plan without checks. A local cluster first uses `warm` bytes of memory, and has its data below `out`.
pub fn measure(target: &Cluster, plan: &Scenario, seed: u64, warm: u64, out: &Path) -> Result<RealRun, MeasureError> {
    let (run, _) =
        metrics(target, plan, &PlayOptions { seed, is_checked: false, warm, start_at: None, out, watch: None })?;
    Ok(run)
}

/// Like [`measure`], with the black-box checks.
pub fn measure_and_check(
    target: &Cluster,
    plan: &Scenario,
    seed: u64,
    warm: u64,
    out: &Path,
) -> Result<(RealRun, Findings), MeasureError> {
    metrics(target, plan, &PlayOptions { seed, is_checked: true, warm, start_at: None, out, watch: None })
}

fn metrics(target: &Cluster, plan: &Scenario, how: &PlayOptions<'_>) -> Result<(RealRun, Findings), MeasureError> {
    // A prediction has the prices of clients that keep each record.
    let options = Options { target: target.clone(), generator: Generator::Off, ..Options::default() };
    runtime::os::run(".", None, async |env| {
        let order = Order::new(&env, &options, plan).await?;
        order.refuse_too_much()?;
        let Outcome { finished, cleaned } = play(&env, &order, how).await;
        cleaned.map_err(|error| MeasureError::CleanUp(Box::new(error)))?;
        RealRun::of(finished?, &order.plan)
    })
}

/// The number of brokers of a cluster that others run; `None` for a local one.
pub fn brokers(target: &Cluster) -> Result<Option<u32>, MeasureError> {
    let Some(bootstrap) = target.foreign() else { return Ok(None) };
    let found = runtime::os::run(".", None, async |env| {
        log_in(&env, target.command_config.as_deref())?;
        Ok::<_, MeasureError>(survey(&env, bootstrap).await?)
    })?;
    Ok(Some(found.nodes.iter().filter(|node| is_broker(&node.host)).count() as u32))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(fault: &str) -> Result<(), NotMeasurable> {
        check_measurable(&scenario::good(&format!(
            r#"schema = 2
name = "one"
about = "One fault."
cluster.brokers = 3
topics.t = {{ replicas = 3 }}
load.w = {{ produce = "t", rate = "10/s" }}
timeline.phases = [{{ name = "work", for = "20s" }}]
timeline.faults = [{{ at = "work", {fault}, label = "it" }}]
expect = {{}}"#
        )))
    }

    #[test]
    fn real_processes_refuse_what_they_cannot_do_before_anything_starts() {
        for whom in ["b1", "follower(t/0)", "any"] {
            check(&format!(r#"kill = "{whom}", restart_after = "1s""#)).expect(whom);
        }
        for refused in [
            r#"kill = "controller", restart_after = "1s""#,
            r#"pause = "w-1", for = "1s""#,
            r#"pause = "b1", for = "1s""#,
            r#"cut = "b2 | b1", for = "1s""#,
            r#"elect_leaders = "t""#,
        ] {
            let error = check(refused).expect_err(refused);
            assert!(error.to_string().ends_with("unsupported: it"), "{refused}");
        }
    }
}
