//! The beginning of a run: the hosts of the clients, the forming of the cluster, the start of the loads.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use protocol::TopicPartition;
use rand_chacha::ChaCha8Rng;
use runtime::{Address, Env, lock};
use world::World;

use crate::checker::Setup;
use crate::history::LoadInfo;
use crate::hosts::original_of;
use crate::run::cluster::{self, ClientHosts, READER};
use crate::run::curve::Curve;
use crate::run::record::Recorder;
use crate::run::timers::SECOND;
use crate::run::transactor::Transacting;
use crate::run::watch::TraceOf;
use crate::run::{brokers, echo, ends, load, member, schedule, setup, timeline, watch};
use crate::scenario::{Effective, RateSource, Scenario, Work, client_host};

/// The only "partition" of an echo load in the history.
pub(super) fn echo_partition(load: &str) -> TopicPartition {
    TopicPartition::new(format!("echo-{load}"), 0)
}

/// The loads, as the history needs them.
pub(super) fn load_infos(scenario: &Scenario) -> Vec<LoadInfo> {
    let info = |name: &str, topic: &str, produces, in_flight| LoadInfo {
        name: name.to_owned(),
        topic: topic.to_owned(),
        produces,
        idempotent: false,
        in_flight,
        group: None,
    };
    // The sends of the core phase come after all loads. They are not measured.
    let core = scenario.core_first.then(|| info("core", "", false, 0));
    let copies = scenario.loads.iter().filter_map(|load| {
        let to = load.habits.copies_to.as_ref()?;
        Some(LoadInfo { idempotent: true, ..info(&load.name.value, &to.value, true, 5) })
    });
    scenario
        .loads
        .iter()
        .map(|load| {
            let name = load.name.value.as_str();
            match &load.work {
                Work::Produce(produce) => LoadInfo {
                    idempotent: produce.idempotent,
                    ..info(name, &produce.topic.value, true, produce.in_flight)
                },
                Work::Consume { topic, group } => LoadInfo {
                    group: group.as_ref().map(|group| member::group_info(scenario, group)),
                    ..info(name, &topic.value, false, 0)
                },
                Work::Echo { .. } => info(name, &echo_partition(name).topic, true, 0),
            }
        })
        .chain(core)
        .chain(copies)
        .collect()
}

/// The index in the history of what a load writes. A pipeline reads under its own index, and writes under one behind
/// all others.
fn writes_as(scenario: &Scenario, load: u16) -> u16 {
    let (before, rest) = scenario.loads.split_at(load.into());
    let pipelines = before.iter().filter(|load| load.habits.copies_to.is_some()).count();
    let behind = scenario.loads.len() + usize::from(scenario.core_first) + pipelines;
    if rest[0].habits.copies_to.is_some() { u16::try_from(behind).expect("fewer loads than that") } else { load }
}

/// Starts the loads that need no brokers.
pub(super) fn start_echo_loads(
    world: &World,
    scenario: &Scenario,
    hosts: &cluster::SimulatedCluster,
    recorder: &Recorder,
    origin: u64,
) {
    for (index, load) in scenario.loads.iter().enumerate() {
        let Work::Echo { from, to, pace, timeout } = &load.work else { continue };
        let Some(env) = hosts.env(&from.value) else { continue };
        for client in 0..load.clients {
            let rng = world.rng(&format!("load/{}/{client}", load.name.value));
            let schedule = schedule::Schedule::new(origin, pace.rate, load.clients, client, pace.arrivals, rng);
            let echo = echo::Echo {
                load: u16::try_from(index).expect("fewer loads than that"),
                client: u16::try_from(client).expect("fewer clients than that"),
                partition: echo_partition(&load.name.value),
                to: to.value.clone(),
                pace: *pace,
                timeout: Duration::from_nanos(*timeout),
            };
            env.spawn_detached("echo client", echo.run(env.clone(), recorder.clone(), schedule));
        }
    }
}

/// The names of all client hosts.
pub(super) fn client_hosts(scenario: &Scenario) -> Vec<String> {
    if !scenario.needs_cluster() {
        return Vec::new();
    }
    let mut hosts = vec![READER.to_owned()];
    hosts.extend(scenario.client_hosts());
    hosts
}

/// Checks that every host of a trace exists in the run of a plan. `Err` names the one that does not, and those that do.
pub fn check_trace(plan: &Scenario, trace: &TraceOf) -> Result<(), String> {
    let TraceOf::Hosts(wanted) = trace else { return Ok(()) };
    let mut hosts = plan.cluster.hosts();
    hosts.push("world".to_owned());
    hosts.extend(client_hosts(plan));
    let exists = |host: &str| hosts.iter().any(|known| known == original_of(host).unwrap_or(host));
    let Some(unknown) = wanted.iter().find(|host| !exists(host)) else { return Ok(()) };
    const SHOWN: usize = 12;
    let shown = hosts[..hosts.len().min(SHOWN)].join(", ");
    let more = if hosts.len() > SHOWN { format!(" and {} more", hosts.len() - SHOWN) } else { String::new() };
    Err(format!("there is no host `{unknown}`; hosts: {shown}{more}"))
}

/// Waits until the brokers serve and the topics exist with full ISRs. `Err` says what was missing.
pub(super) async fn form(
    world: &World,
    scenario: &Scenario,
    setup: &Setup,
    watch: &Arc<Mutex<watch::Watch>>,
    driver: &mut timeline::Driver<'_>,
) -> Result<(), String> {
    if !scenario.needs_cluster() {
        return Ok(());
    }
    let watched = || lock(watch);
    let brokers = usize::try_from(scenario.cluster.brokers).unwrap_or(0);
    let serving = || watched().unfenced.values().filter(|unfenced| **unfenced).count();
    while serving() < brokers {
        if world.now().0 > FORM_NS {
            return Err(format!("no cluster within 60s: {} of {brokers} brokers serve", serving()));
        }
        world.sleep(Duration::from_millis(10)).await;
        driver.tell_progress();
    }
    let env = driver.cluster().env(READER).cloned().ok_or("no host for the admin client")?;
    if !scenario.topics.is_empty() {
        load::create_topics(scenario, &env, brokers::bootstrap(scenario)).await?;
    }
    while !watch::is_whole(&watched(), setup) {
        if world.now().0 > FORM_NS {
            return Err("the topics were not whole within 60s".to_owned());
        }
        world.sleep(Duration::from_millis(10)).await;
        driver.tell_progress();
    }
    Ok(())
}

/// How long the cluster may take to form.
const FORM_NS: u64 = 60 * SECOND;

/// What the loads of a cluster are started with.
#[derive(Clone, Copy)]
pub(super) struct Loads<'a> {
    pub scenario: &'a Scenario,
    pub recorder: &'a Recorder,
    pub producers: &'a load::RunningProducers,
    pub bootstrap: &'a [Address],
    /// When the first phase begins.
    pub origin: u64,
    /// The rate of loads that follow the phases.
    pub of_phases: &'a Curve,
    /// The random stream of a name.
    pub stream: &'a dyn Fn(&str) -> ChaCha8Rng,
}

impl Loads<'_> {
    /// Starts the loads, and the client that asks for the ends of partitions.
    pub fn start(self, hosts: &mut dyn ClientHosts) {
        let Self { scenario, recorder, producers, bootstrap, origin, of_phases, stream } = self;
        let conduct = scenario.cluster.conduct();
        let partitions: Vec<TopicPartition> = setup::setup(scenario).partitions().collect();
        // A cluster without loads gets no requests.
        if !partitions.is_empty()
            && !scenario.loads.is_empty()
            && let Some(env) = hosts.env(READER)
        {
            let config = load::config(scenario, "ends", bootstrap.to_vec());
            let ends = ends::EndsClient::new(env, config, recorder.clone(), &partitions);
            env.spawn_detached("asking for ends", ends.run());
        }
        let effective = Effective::of(scenario);
        for (index, load) in scenario.loads.iter().enumerate() {
            let name = &load.name.value;
            let index = u16::try_from(index).expect("fewer loads than that");
            let clients = u16::try_from(load.clients).expect("at most 1,000");
            if load.habits.reads_committed {
                recorder.reads_committed(index);
            }
            let curve = match &load.habits.shape.rate {
                RateSource::Fixed => None,
                RateSource::Phases => Some(of_phases.clone()),
                RateSource::Steps(steps) => Some(Curve::of(origin, steps)),
            };
            for client in 0..clients {
                let host = client_host(name, u32::from(client));
                let Some(env) = hosts.env(&host).cloned() else { continue };
                let config = load::config_of(load, load::config(scenario, &host, bootstrap.to_vec()));
                let rng = |what: &str| stream(&format!("load/{name}/{client}/{what}"));
                let written = load.written().and_then(|topic| scenario.topic(&topic.value));
                let records = written.map(|topic| {
                    let index = writes_as(scenario, index);
                    load::Records::new(index, client, load, topic, &effective, curve.clone(), rng("keys"))
                        .under(conduct)
                });
                let transacting = records.clone().filter(|_| load.habits.transacts()).map(|records| {
                    let config = config.clone();
                    let recorder = recorder.clone();
                    let producers = producers.clone();
                    Transacting { load: index, client, records, config, conduct, recorder, producers }
                });
                match &load.work {
                    Work::Produce(produce) => {
                        let rate = (produce.pace.rate / load.habits.burst).max(1);
                        let arrivals = produce.pace.arrivals;
                        let curve = curve.clone();
                        let together = load.habits.burst;
                        let bursts = load.habits.shape.bursts;
                        let schedule =
                            move |origin, rng| {
                                schedule::Schedule::new(origin, rate, clients.into(), client.into(), arrivals, rng)
                                    .varied(curve.clone(), together, bursts)
                            };
                        if let Some(transacting) = transacting {
                            let run = move |env: &Env| {
                                let schedule = schedule(env.mono().0, env.rng("arrivals"));
                                env.spawn_detached("producing in transactions", transacting.start(env).write(schedule));
                            };
                            hosts.run_client(&host, Box::new(run));
                        } else if let Some(records) = records {
                            let producing = load::Producing { records, clients, config, conduct };
                            let schedule = schedule(origin, rng("arrivals"));
                            env.spawn_detached(
                                "producing",
                                producing.run(env.clone(), recorder.clone(), schedule, producers.clone()),
                            );
                        }
                    }
                    Work::Consume { topic, group: Some(group) } => {
                        let own = partitions
                            .iter()
                            .zip(0u32..)
                            .filter(|(partition, _)| partition.topic == topic.value.as_str());
                        let own = own.map(|(partition, index)| (partition.clone(), index)).collect();
                        let member = member::Member::new(index, client, group, own, config, conduct);
                        let recorder = recorder.clone();
                        let run = move |env: &Env| {
                            let pipeline = transacting.as_ref().map(|transacting| transacting.start(env));
                            env.spawn_detached(
                                "consuming in a group",
                                member.clone().run(env.clone(), recorder.clone(), pipeline),
                            );
                        };
                        hosts.run_client(&host, Box::new(run));
                    }
                    Work::Consume { topic, group: None } => {
                        let own = partitions
                            .iter()
                            .zip(0u32..)
                            .filter(|(partition, _)| partition.topic == topic.value.as_str())
                            .filter(|(partition, _)| partition.partition % i32::from(clients) == i32::from(client))
                            .map(|(partition, index)| (partition.clone(), index))
                            .collect();
                        let consuming = load::Consuming {
                            load: index,
                            client,
                            clients,
                            partitions: own,
                            config,
                            conduct,
                            habits: load.habits.clone(),
                        };
                        env.spawn_detached("consuming", consuming.run(env.clone(), recorder.clone()));
                    }
                    Work::Echo { .. } => {}
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_trace_of_an_unknown_host_is_refused() {
        let plan = crate::scenario::good(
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
        assert_eq!(check("b9"), Err(format!("there is no host `b9`; hosts: {hosts}")));
        assert_eq!(check_trace(&plan, &TraceOf::All), Ok(()));
    }
}
