//! The figures of a plan on real brokers, for the commands that compare them with a prediction.

use std::path::Path;

use crate::released::RealRun;
use crate::run::survey;
use check::Findings;
use history::hosts::is_broker;
use scenario::Scenario;

use crate::login::log_in;
use crate::options::{Cluster, Generator, Options};
use crate::order::Order;
use crate::play::{How, play};

/// Plays a plan without checks. A local cluster first uses `warm` bytes of memory, and has its data below `out`.
pub fn measure(target: &Cluster, plan: &Scenario, seed: u64, warm: u64, out: &Path) -> Result<RealRun, String> {
    Ok(figures(target, plan, &How { seed, is_judged: false, warm, start_at: None, out })?.0)
}

/// Like [`measure`], with the black-box checks.
pub fn measure_and_judge(
    target: &Cluster,
    plan: &Scenario,
    seed: u64,
    warm: u64,
    out: &Path,
) -> Result<(RealRun, Findings), String> {
    figures(target, plan, &How { seed, is_judged: true, warm, start_at: None, out })
}

fn figures(target: &Cluster, plan: &Scenario, how: &How<'_>) -> Result<(RealRun, Findings), String> {
    // A prediction has the prices of clients that keep each record.
    let options = Options { target: target.clone(), generator: Generator::Off, ..Options::default() };
    runtime::os::run(".", None, async |env| {
        let order = Order::new(&env, &options, plan).await;
        let order =
            order.and_then(|order| order.refuse_too_much().map(|()| order)).map_err(|error| error.to_string())?;
        let (finished, cleaned) = play(&env, &order, how).await;
        cleaned?;
        RealRun::of(finished?, &order.plan)
    })
}

/// The number of brokers of a cluster that others run; `None` for a local one.
pub fn brokers(target: &Cluster) -> Result<Option<u32>, String> {
    let Some(bootstrap) = target.foreign() else { return Ok(None) };
    let found = runtime::os::run(".", None, async |env| {
        log_in(&env, target.command_config.as_deref())?;
        survey(&env, bootstrap).await
    })?;
    Ok(Some(found.nodes.iter().filter(|node| is_broker(&node.host)).count() as u32))
}
