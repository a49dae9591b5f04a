//! Carries out an order: writes the manifest, plays the plan, and cleans up whatever has happened.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{fmt, io};

use crate::run::{self, Finished, Machines, Proxy, RunError, Site, WatchOptions};
use local_machine::{folder, interrupt};
use protocol::Timestamp;
use protocol::run_time::SECOND;
use runtime::Env;
use scenario::Scenario;
use server::ClientFileError;

use crate::clean::{CleanError, delete};
use crate::foreign::{CallError, Foreign};
use crate::local::SCRATCH;
use crate::login::log_in;
use crate::manifest::{Entries, Manifest, ManifestError};
use crate::order::Order;
use crate::processes::Processes;

/// How an order is carried out.
pub struct PlayOptions<'a> {
    pub seed: u64,
    /// Whether everything is read back and checked.
    pub is_checked: bool,
    /// The bytes of memory that are used once before a run whose brokers are on this machine.
    pub warm: u64,
    pub start_at: Option<Timestamp>,
    /// The folder for the manifest, and for the data of a local cluster.
    pub out: &'a Path,
    /// For the order of a watch.
    pub watch: Option<WatchOptions>,
}

/// The length of the last phase of a watch, in ns: ten years.
const ENDLESS: u64 = 3_650 * 86_400 * SECOND;

/// Why there is no run.
#[derive(Debug, thiserror::Error)]
pub enum PlayError {
    #[error(transparent)]
    Login(#[from] ClientFileError),
    #[error(transparent)]
    Manifest(#[from] ManifestError),
    #[error("failed to start the proxy: {0}")]
    Proxy(io::Error),
    #[error("failed to prepare the brokers: {0}")]
    Processes(io::Error),
    #[error(transparent)]
    Run(#[from] RunError),
    #[error("{error}\nthe nodes' full output is in {}", path.display())]
    Nodes { error: RunError, path: PathBuf },
}

/// Why the clean-up after a run is not complete.
#[derive(Debug, thiserror::Error)]
pub struct CleanUpIncomplete {
    /// Why faults have not ended.
    failed_ends: Vec<CallError>,
    error: CleanError,
    /// The folder of the manifest.
    out: PathBuf,
}

impl fmt::Display for CleanUpIncomplete {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for failure in &self.failed_ends {
            write!(f, "{failure}; ")?;
        }
        write!(f, "{}; `simctl clean --out {}` finishes the clean-up", self.error, self.out.display())
    }
}

/// What has become of an order.
pub struct Outcome {
    pub finished: Result<Finished, PlayError>,
    /// What the clean-up has done, in words; empty if there was nothing to do.
    pub cleaned: Result<String, CleanUpIncomplete>,
}

pub async fn play(env: &Env, order: &Order, how: &PlayOptions<'_>) -> Outcome {
    let mut manifest = match prepare(env, order, how.out) {
        Ok(manifest) => manifest,
        Err(error) => return Outcome { finished: Err(error), cleaned: Ok(String::new()) },
    };
    let mut site = Site {
        nodes: order.nodes(),
        names: order.names.clone(),
        abilities: order.abilities.clone(),
        proxy: order.abilities.needs_proxy(&order.plan).then(|| Proxy::new(env, &order.names)),
        is_generated: order.is_generated,
        max_bytes: order.max_bytes,
        is_interrupted: Some(interrupt::is_requested),
        start_at: how.start_at,
        round_trip: order.survey.as_ref().map(|survey| survey.round_trip).unwrap_or_default(),
        shown_properties: shown_properties(order),
        start_timeout: order.broker.as_ref().map(|broker| broker.timeout),
        watch: how.watch.clone(),
        spool: manifest.path.with_extension("series"),
        ..Site::default()
    };
    let mut failed_ends = Vec::new();
    let finished = match manifest.entries.scratch.clone() {
        Some(dir) => on_processes(env, order, how, site, &dir).await,
        None => {
            let mut machines = Foreign::new(&order.hooks, &mut manifest, &site.nodes, how.warm);
            let finished = on_foreign(env, order, how, &mut site, &mut machines).await;
            failed_ends = machines.end_faults(env).await;
            // An `end` that has ended the run mostly fails again. The user reads that sentence only once.
            if let Err(error) = &finished {
                failed_ends.retain(|failure| failure.to_string() != error.to_string());
            }
            finished
        }
    };
    let cleaned = delete(env, manifest).await.map(|cleaned| cleaned.words);
    Outcome {
        finished,
        cleaned: cleaned.map_err(|error| CleanUpIncomplete { failed_ends, error, out: how.out.to_owned() }),
    }
}

/// What the brokers are known to have as their properties. `None` for ours, which have those of the plan.
fn shown_properties(order: &Order) -> Option<BTreeMap<String, String>> {
    match &order.survey {
        Some(survey) => Some(survey.properties.clone().unwrap_or_default()),
        None => order.broker.as_ref().map(|_| BTreeMap::new()),
    }
}

/// The plan of an order, with an endless last phase if it is a watch.
fn played_plan(order: &Order, how: &PlayOptions<'_>) -> Scenario {
    let mut plan = order.plan.clone();
    if how.watch.is_some()
        && let Some(last) = plan.phases.last_mut()
    {
        last.length = ENDLESS;
    }
    plan
}

/// Installs the credentials, and writes the manifest.
fn prepare(env: &Env, order: &Order, out: &Path) -> Result<Manifest, PlayError> {
    let mut entries = Entries {
        bootstrap: order.nodes().iter().filter_map(|node| Some(node.address.as_ref()?.to_string())).collect(),
        prefix: order.names.prefix().to_owned(),
        command_config: order.command_config.clone(),
        hooks: order.hooks.place.clone(),
        ..Entries::default()
    };
    match &order.survey {
        Some(survey) => entries.cluster_id.clone_from(&survey.cluster_id),
        None => entries.scratch = std::path::absolute(out.join(format!("{SCRATCH}{}", order.name))).ok(),
    }
    log_in(env, order.command_config.as_deref())?;
    Ok(Manifest::create(out, &order.name, entries)?)
}

async fn on_processes(
    env: &Env,
    order: &Order,
    how: &PlayOptions<'_>,
    mut site: Site,
    dir: &Path,
) -> Result<Finished, PlayError> {
    let processes = Processes::new(&order.plan, order.broker.as_ref(), how.warm, dir, site.proxy.as_ref()).await;
    let mut processes = processes.map_err(PlayError::Processes)?;
    site.nodes = processes.nodes();
    let played = run::play(env, &played_plan(order, how), how.seed, &site, &mut processes, how.is_checked).await;
    played.map_err(|error| {
        // The run has no folder, and the data of the nodes are about to be removed.
        let logs = processes.logs();
        let path = how.out.join("nodes.log");
        let is_kept =
            !matches!(error, RunError::Stopped(_)) && !logs.is_empty() && folder::save(&path, logs.as_bytes()).is_ok();
        if is_kept { PlayError::Nodes { error, path } } else { PlayError::Run(error) }
    })
}

async fn on_foreign(
    env: &Env,
    order: &Order,
    how: &PlayOptions<'_>,
    site: &mut Site,
    machines: &mut Foreign<'_>,
) -> Result<Finished, PlayError> {
    route(site).await.map_err(PlayError::Proxy)?;
    Ok(run::play(env, &played_plan(order, how), how.seed, site, machines, how.is_checked).await?)
}

/// Leads the connections of the clients through the proxy, if there is one.
async fn route(site: &mut Site) -> io::Result<()> {
    for node in &site.nodes {
        if let Some(proxy) = &site.proxy
            && let Some(address) = &node.address
        {
            site.routes.insert(address.clone(), proxy.stand_for(&node.host, address.clone(), false).await?);
        }
    }
    Ok(())
}
