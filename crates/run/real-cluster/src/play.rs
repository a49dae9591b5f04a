//! Carries out an order: writes the manifest, plays the plan, and cleans up whatever has happened.

use std::path::Path;

use crate::run::{self, Finished, Proxy, Site};
use computer::interrupt;
use protocol::Timestamp;
use runtime::Env;

use crate::clean::delete;
use crate::foreign::Foreign;
use crate::local::SCRATCH;
use crate::login::log_in;
use crate::manifest::{Entries, Manifest};
use crate::order::Order;
use crate::processes::Processes;

/// How an order is carried out.
pub struct How<'a> {
    pub seed: u64,
    /// Whether everything is read back and judged.
    pub is_judged: bool,
    /// The bytes of memory that are used once before a run whose brokers are on this machine.
    pub warm: u64,
    pub start_at: Option<Timestamp>,
    /// The folder for the manifest, and for the data of a local cluster.
    pub out: &'a Path,
}

/// The run, and what the clean-up has done. `Err` says why there is no run, and why something is left.
pub async fn play(env: &Env, order: &Order, how: &How<'_>) -> (Result<Finished, String>, Result<String, String>) {
    let scratch = std::path::absolute(how.out.join(format!("{SCRATCH}{}", order.name))).ok();
    let entries = Entries {
        bootstrap: order.nodes().iter().filter_map(|node| Some(node.address.as_ref()?.to_string())).collect(),
        cluster_id: order.survey.as_ref().map(|survey| survey.cluster_id.clone()).unwrap_or_default(),
        prefix: order.names.prefix().to_owned(),
        command_config: order.command_config.clone(),
        hooks: order.hooks.place.clone(),
        scratch: scratch.filter(|_| order.survey.is_none()),
        ..Entries::default()
    };
    let mut manifest = match log_in(env, order.command_config.as_deref())
        .and_then(|()| Manifest::create(how.out, &order.name, entries))
    {
        Ok(manifest) => manifest,
        Err(why) => return (Err(why), Ok(String::new())),
    };
    let mut site = Site::default();
    site.names = order.names.clone();
    site.abilities = order.abilities.clone();
    site.proxy = order.abilities.needs_proxy(&order.plan).then(|| Proxy::new(env, &order.names));
    site.is_generated = order.is_generated;
    site.max_bytes = order.max_bytes;
    site.is_interrupted = Some(interrupt::is_requested);
    site.start_at = how.start_at;
    let mut failures = Vec::new();
    let finished = match manifest.entries.scratch.clone() {
        Some(dir) => on_processes(env, order, how, site, &dir).await,
        None => {
            site.nodes = order.nodes();
            let mut machines = Foreign::new(&order.hooks, &mut manifest, &site.nodes, how.warm);
            let finished = match route(&mut site).await {
                Ok(()) => run::play(env, &order.plan, how.seed, &site, &mut machines, how.is_judged).await,
                Err(error) => Err(format!("failed to start the proxy: {error}")),
            };
            failures = machines.end_faults(env).await;
            // An `end` that has ended the run mostly fails again.
            failures.retain(|why| finished.as_ref().err() != Some(why));
            finished
        }
    };
    let cleaned = delete(env, manifest).await.map_err(|why| {
        failures.push(why);
        format!("{}; `simctl clean --out {}` finishes the clean-up", failures.join("; "), how.out.display())
    });
    (finished, cleaned)
}

async fn on_processes(env: &Env, order: &Order, how: &How<'_>, mut site: Site, dir: &Path) -> Result<Finished, String> {
    let processes = Processes::new(&order.plan, how.warm, dir, site.proxy.as_ref()).await;
    let mut processes = processes.map_err(|error| format!("failed to prepare the brokers: {error}"))?;
    site.nodes = processes.nodes();
    run::play(env, &order.plan, how.seed, &site, &mut processes, how.is_judged).await
}

/// Leads the connections of the clients through the proxy, if there is one.
async fn route(site: &mut Site) -> std::io::Result<()> {
    for node in &site.nodes {
        if let Some((proxy, address)) = site.proxy.as_ref().zip(node.address.clone()) {
            site.routes.insert(address.clone(), proxy.stand_for(&node.host, address, false).await?);
        }
    }
    Ok(())
}
