//! The beginning of a run: the hosts of the clients, the forming of the cluster, the start of the loads.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use history::Setup;
use history::hosts::original_of;
use load::access::Change;
use load::start::READER;
use load::topics::create_topics;
use runtime::lock;
use scenario::{Scenario, timers};
use world::World;

use crate::standstill::Standstill;
use crate::watch::{TraceOf, Watch};
use crate::{brokers, timeline};

/// The names of all client hosts.
pub(super) fn client_hosts(scenario: &Scenario) -> Vec<String> {
    if !scenario.needs_cluster() {
        return Vec::new();
    }
    let mut hosts = vec![READER.to_owned()];
    hosts.extend(scenario.client_hosts());
    hosts
}

/// A trace is to show a host that the run does not have.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("there is no host `{host}`; hosts: {}", first_names(known))]
pub struct UnknownHost {
    host: String,
    known: Vec<String>,
}

fn first_names(names: &[String]) -> String {
    const SHOWN: usize = 12;
    if names.len() > SHOWN {
        format!("{} and {} more", names[..SHOWN].join(", "), names.len() - SHOWN)
    } else {
        names.join(", ")
    }
}

/// Why a cluster has not formed.
#[derive(Debug, thiserror::Error)]
pub(super) enum NotFormed {
    #[error("no cluster within 60s: {serving} of {brokers} brokers serve")]
    Brokers { serving: usize, brokers: usize },
    #[error("the process of {host} has ended")]
    Exited { host: String },
    #[error("[security] cannot be set up: {0}")]
    Security(client::AdminError),
    #[error(transparent)]
    Topics(#[from] load::topics::CreateError),
    #[error(transparent)]
    ShareGroups(#[from] load::queue::ConfigureError),
    #[error(transparent)]
    InitialData(#[from] load::initial_data::NotWritten),
    #[error("the topics were not whole within 60s")]
    Replicas,
}

/// Checks that every host of a trace exists in the run of a plan.
pub fn check_trace(plan: &Scenario, trace: &TraceOf) -> Result<(), UnknownHost> {
    let TraceOf::Hosts(wanted) = trace else { return Ok(()) };
    let mut hosts = plan.cluster.hosts();
    hosts.push("world".to_owned());
    hosts.extend(client_hosts(plan));
    let exists = |host: &str| hosts.iter().any(|known| known == original_of(host).unwrap_or(host));
    let Some(unknown) = wanted.iter().find(|host| !exists(host)) else { return Ok(()) };
    Err(UnknownHost { host: unknown.clone(), known: hosts })
}

/// Waits until the brokers serve and the topics exist with full ISRs.
pub(super) async fn form(
    world: &World,
    scenario: &Scenario,
    setup: &Setup,
    watch: &Arc<Mutex<Watch>>,
    driver: &mut timeline::Driver<'_>,
) -> Result<(), NotFormed> {
    if !scenario.needs_cluster() {
        return Ok(());
    }
    let watched = || lock(watch);
    let brokers = scenario.initial_brokers().len();
    let serving = || watched().cluster.unfenced.values().filter(|unfenced| **unfenced).count();
    let is_traced = driver.cluster().traced.is_some();
    let mut standstill = Standstill::new(world.now(), FORM_MAX);
    while serving() < brokers {
        if is_traced && let Some(crash) = watched().processes.crashes.first() {
            return Err(NotFormed::Exited { host: crash.host.clone() });
        }
        if standstill.detect(world.now(), (brokers - serving()) as u64) {
            return Err(NotFormed::Brokers { serving: serving(), brokers });
        }
        world.sleep(Duration::from_millis(10)).await;
        driver.report_progress();
    }
    let env = driver.cluster().env(READER).cloned().expect("no fault has ended the reader yet");
    if let Some(security) = &scenario.security {
        let admin = client::Admin::new(&env, load::config::config(scenario, "admin", brokers::bootstrap(scenario)));
        for change in Change::first(scenario, security) {
            change.make(&admin).await.map_err(NotFormed::Security)?;
        }
        // The other brokers hear of the last change.
        world.sleep(Duration::from_millis(500)).await;
    }
    if scenario.queues().next().is_some() {
        let admin = client::Admin::new(&env, load::config::config(scenario, "admin", brokers::bootstrap(scenario)));
        load::queue::configure_groups(&admin, scenario).await?;
    }
    crate::internal_topics::create(scenario, &env).await?;
    if !scenario.topics.is_empty() {
        create_topics(scenario, &env, brokers::bootstrap(scenario)).await?;
    }
    // Creating many logs takes seconds, which would count as an outage of the first phase.
    let awaits_logs = timers::replicas(scenario) >= timers::MANY_REPLICAS && !is_traced;
    let unopened = |watch: &Watch| watch.ends.unopened(&watch.cluster);
    let mut standstill = Standstill::new(world.now(), FORM_MAX);
    while awaits_logs && unopened(&watched()) > 0 && !standstill.detect(world.now(), unopened(&watched())) {
        world.sleep(Duration::from_millis(100)).await;
        driver.report_progress();
    }
    let deadline = world.now() + FORM_MAX;
    while !watched().cluster.is_whole(setup) {
        if world.now() > deadline {
            return Err(NotFormed::Replicas);
        }
        world.sleep(Duration::from_millis(10)).await;
        driver.report_progress();
    }
    if scenario.scale.applied().is_some() || is_traced {
        // A follower that asked before its leader was ready backs off, which would look like an outage.
        // Whole heartbeat intervals let a fault strike as long after a heartbeat as it does at full size.
        let millis = |name: &str| timers::number(scenario, name).unsigned_abs();
        let wait = millis("replica.fetch.backoff.ms") + millis("replica.fetch.wait.max.ms");
        let heartbeat = millis("broker.heartbeat.interval.ms").max(1);
        world.sleep(Duration::from_millis(wait.next_multiple_of(heartbeat))).await;
    }
    Ok(())
}

/// How long a cluster that is forming may make no progress.
pub(super) const FORM_MAX: Duration = Duration::from_secs(60);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_trace_of_an_unknown_host_is_refused() {
        let plan = scenario::good(
            r#"schema = 1
name  = "trace"
about = "Whose events may be traced."

[cluster]
brokers = 2

[topics.orders]

[load.writers]
produce = "orders"
rate    = "10/s"

[timeline]
phases = [{ name = "steady", for = "1s" }]

[expect]
safety = "all"
"#,
        );
        let check = |host: &str| check_trace(&plan, &TraceOf::Hosts(vec![host.to_owned()]));
        for host in ["b2", "b2-twin", "world", "writers-1", "reader"] {
            assert_eq!(check(host), Ok(()), "{host}");
        }
        let hosts = "b1, b2, world, reader, writers-1";
        assert_eq!(check("b9").unwrap_err().to_string(), format!("there is no host `b9`; hosts: {hosts}"));
        assert_eq!(check_trace(&plan, &TraceOf::All), Ok(()));
    }
}
