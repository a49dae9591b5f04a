//! Starts the loads of a scenario on the hosts of their clients.

use std::time::Duration;

use history::LoadInfo;
use protocol::TopicPartition;
use rand_chacha::ChaCha8Rng;
use runtime::{Address, Env};
use scenario::{Effective, RateSource, Scenario, Work, client_host, setup};

use crate::consumer::Consuming;
use crate::curve::Curve;
use crate::producer::{Producing, RunningProducers};
use crate::record::Recorder;
use crate::records::Records;
use crate::transactor::Transacting;
use crate::{config, echo, ends, member, schedule};

/// The host of the admin client at the beginning and of the consumer that reads everything at the end.
pub const READER: &str = "reader";

/// The program of a client, which can begin anew.
pub type ClientProgram = Box<dyn Fn(&Env)>;

/// Where the clients of loads run.
pub trait ClientHosts {
    fn env(&self, host: &str) -> Option<&Env>;
    fn run_client(&mut self, host: &str, program: ClientProgram);
}

/// All clients share one process.
impl ClientHosts for Env {
    fn env(&self, _host: &str) -> Option<&Env> {
        Some(self)
    }

    fn run_client(&mut self, _host: &str, program: ClientProgram) {
        program(self);
    }
}

/// The only "partition" of an echo load in the history.
pub fn echo_partition(load: &str) -> TopicPartition {
    TopicPartition::new(format!("echo-{load}"), 0)
}

/// The loads, as the history needs them.
pub fn load_infos(scenario: &Scenario) -> Vec<LoadInfo> {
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

/// What the loads of a cluster are started with.
#[derive(Clone, Copy)]
pub struct Loads<'a> {
    pub scenario: &'a Scenario,
    pub recorder: &'a Recorder,
    pub producers: &'a RunningProducers,
    pub bootstrap: &'a [Address],
    /// When the first phase begins.
    pub origin: u64,
    /// The rate of loads that follow the phases.
    pub of_phases: &'a Curve,
    /// The random stream of a name.
    pub stream: &'a dyn Fn(&str) -> ChaCha8Rng,
}

impl Loads<'_> {
    /// Starts the loads that need no brokers.
    pub fn start_echo(self, hosts: &dyn ClientHosts) {
        let Self { scenario, recorder, origin, stream, .. } = self;
        for (index, load) in scenario.loads.iter().enumerate() {
            let Work::Echo { from, to, pace, timeout } = &load.work else { continue };
            let Some(env) = hosts.env(&from.value) else { continue };
            for client in 0..load.clients {
                let rng = stream(&format!("load/{}/{client}", load.name.value));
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
            let config = config::config(scenario, "ends", bootstrap.to_vec());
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
                RateSource::Phases => Some(of_phases.clone()),
                RateSource::Steps(steps) => Some(Curve::of(origin, steps)),
                _ => None,
            };
            for client in 0..clients {
                let host = client_host(name, u32::from(client));
                let Some(env) = hosts.env(&host).cloned() else { continue };
                let config = config::config_of(load, config::config(scenario, &host, bootstrap.to_vec()));
                let rng = |what: &str| stream(&format!("load/{name}/{client}/{what}"));
                let written = load.written().and_then(|topic| scenario.topic(&topic.value));
                let records = written.map(|topic| {
                    let index = writes_as(scenario, index);
                    Records::new(index, client, load, topic, &effective, curve.clone(), rng("keys")).under(conduct)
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
                            let producing = Producing { records, clients, config, conduct };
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
                        let consuming = Consuming {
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
