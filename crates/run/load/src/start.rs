//! Starts the loads of a scenario on the hosts of their clients.

use std::cell::Cell;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use client::{Admin, ClientConfig};
use history::{ClientId, LoadInfo};
use protocol::TopicPartition;
use protocol::batch::Codec;
use protocol::run_time::Time;
use rand_chacha::ChaCha8Rng;
use runtime::{Address, Env};
use scenario::{Conduct, Effective, Load, Produce, Queue, RateSource, Scenario, Work, client_host};
use transport::client::{Meters, install_meters};

use crate::autoscaler::Autoscaler;
use crate::batcher::Batcher;
use crate::consumer::ConsumerTask;
use crate::curve::Curve;
use crate::dead_letters::{self, DeadLetters};
use crate::member::{self, Member};
use crate::producer::{ProducerTask, RunningProducers};
use crate::queue::member::QueueMember;
use crate::queue::observer::observe;
use crate::read_partitions::ReadPartitions;
use crate::record::Recorder;
use crate::records::{Compression, Records};
use crate::senders::SenderLimit;
use crate::transactor::TransactorContext;
use crate::worker::Worker;
use crate::{config, echo, ends, initial_data, schedule};

/// The host of the admin client at the beginning and of the consumer that reads everything at the end.
pub const READER: &str = "reader";

/// The program of a client, which can start over.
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

/// Gives the meters to each process in which a client starts over.
struct MeteredHosts<'a> {
    hosts: &'a mut dyn ClientHosts,
    meters: Arc<dyn Meters>,
}

impl ClientHosts for MeteredHosts<'_> {
    fn env(&self, host: &str) -> Option<&Env> {
        self.hosts.env(host)
    }

    fn run_client(&mut self, host: &str, program: ClientProgram) {
        let meters = Arc::clone(&self.meters);
        let run = move |env: &Env| {
            install_meters(env, Arc::clone(&meters));
            program(env);
        };
        self.hosts.run_client(host, Box::new(run));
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
        let to = load.options.copies_to.as_ref()?;
        Some(LoadInfo { idempotent: true, ..info(&load.name.value, &to.value, true, 5) })
    });
    let mut infos: Vec<LoadInfo> = scenario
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
                Work::Fuzzer { .. } => info(name, "", false, 0),
            }
        })
        .chain(core)
        .chain(copies)
        .collect();
    // An entry has one topic, so a load has another entry for each further one.
    for (index, load) in scenario.loads.iter().enumerate() {
        for topic in &load.options.shape.more_topics {
            infos.push(LoadInfo { topic: topic.value.clone(), ..infos[index].clone() });
        }
        if let Some(topic) = load.dead_letter_topic() {
            let name = dead_letters::writer_of(&load.name.value);
            infos.push(LoadInfo { idempotent: true, ..info(&name, &topic.value, true, 5) });
        }
    }
    infos.extend(initial_data::load_infos(scenario));
    infos
}

/// Ends the sends of a producer whose process has ended. Those in transactions end when it starts again.
pub fn client_ended(scenario: &Scenario, recorder: &Recorder, host: &str, at: Time) {
    let Some((index, client)) = scenario.client_on(host) else { return };
    let load = &scenario.loads[usize::from(index)];
    let writes_as = match load.work {
        Work::Produce(_) if !load.options.transacts() => Some(index),
        _ => dead_letters_as(load, &load_infos(scenario)),
    };
    if let Some(writes_as) = writes_as {
        recorder.producer_ended(ClientId::new(writes_as, client), load.clients, at);
    }
}

/// The index in the history of the dead letters of a load.
fn dead_letters_as(load: &Load, entries: &[LoadInfo]) -> Option<u16> {
    load.dead_letter_topic()?;
    let name = dead_letters::writer_of(&load.name.value);
    u16::try_from(entries.iter().rposition(|entry| entry.name == name)?).ok()
}

/// The index in the history of what a load writes. A pipeline reads under its own index, and writes under one behind
/// all others.
fn writes_as(scenario: &Scenario, load: u16) -> u16 {
    let (before, rest) = scenario.loads.split_at(load.into());
    let pipelines = before.iter().filter(|load| load.options.copies_to.is_some()).count();
    let behind = scenario.loads.len() + usize::from(scenario.core_first) + pipelines;
    if rest[0].options.copies_to.is_some() { u16::try_from(behind).expect("fewer loads than that") } else { load }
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
    /// Starts a client of an `unusual` load. The crate `fuzzer` has this function, and depends on this crate.
    pub start_fuzzer: fn(&Env, &Scenario, &Recorder, ClientId, ClientConfig, ChaCha8Rng),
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

    /// Starts the loads, and the client that requests the ends of partitions.
    pub fn start(self, hosts: &mut dyn ClientHosts) {
        let Self { scenario, bootstrap, .. } = self;
        let partitions = scenario.workload_partitions();
        self.start_ends(hosts, &partitions);
        if let Some(factors) = scenario.scale.applied() {
            self.recorder.weigh_lag(factors);
        }
        let effective = Effective::of(scenario);
        let entries = load_infos(scenario);
        let hosts = &mut MeteredHosts { hosts, meters: self.recorder.meters(scenario) };
        for (index, load) in scenario.loads.iter().enumerate() {
            let index = u16::try_from(index).expect("fewer loads than that");
            let clients = u16::try_from(load.clients).expect("at most 1,000");
            for (entry, own) in entries.iter().zip(0..) {
                if load.options.reads_committed && !entry.produces && entry.name == load.name.value {
                    self.recorder.reads_committed(own);
                }
            }
            let input = ReadPartitions::of(load, &partitions, &entries);
            let curve = match &load.options.shape.rate {
                RateSource::Phases => Some(self.of_phases.clone()),
                RateSource::Steps(steps) => Some(Curve::of(self.origin, steps)),
                RateSource::Fixed => None,
            };
            let worker = Worker::new(&load.options.shape, self.origin);
            self.start_autoscaler(hosts, index, &input, &worker);
            if let Some(queue) = load.queue() {
                self.start_queue(hosts, index, queue);
            }
            let batcher = Batcher::of(scenario, load);
            let mut compression = None;
            for number in 0..clients {
                let host = client_host(&load.name.value, u32::from(number));
                let Some(env) = hosts.env(&host).cloned() else { continue };
                install_meters(&env, Arc::clone(&hosts.meters));
                let config = config::config_of_client(scenario, load, number.into(), bootstrap);
                let id = ClientId::new(index, number);
                let mut client =
                    Client { id, load, clients, host, env, config, curve: curve.clone(), worker: worker.clone() };
                let records = self.records(&client, &effective);
                let records = records.map(|records| compressed(records, &mut client.config, &mut compression));
                match &load.work {
                    Work::Fuzzer { .. } => {
                        let rng = self.rng(&client, "acts");
                        (self.start_fuzzer)(&client.env, scenario, self.recorder, id, client.config, rng);
                    }
                    Work::Produce(produce) => {
                        let batcher = batcher.as_ref().map(|batcher| batcher.for_client(id));
                        self.start_producer(hosts, client, produce, records, batcher);
                    }
                    Work::Consume { group: Some(group), .. } => {
                        let mut member = Member::new(id, group, input.clone(), client.config.clone(), worker.clone());
                        member.compatibility_mode = self.fetch_compatibility_mode(load);
                        member.dead_letters = self.dead_letters(&client, &entries, &effective);
                        self.start_member(hosts, &client, member, records.as_ref());
                    }
                    Work::Consume { group: None, .. } => match load.queue() {
                        Some(queue) => self.start_queue_member(hosts, client, queue, &input),
                        None => self.start_consumer(hosts, client, &input),
                    },
                    Work::Echo { .. } => {}
                }
            }
        }
    }

    fn start_ends(self, hosts: &dyn ClientHosts, partitions: &[TopicPartition]) {
        // A cluster without loads gets no requests.
        if !partitions.is_empty()
            && !self.scenario.loads.is_empty()
            && let Some(env) = hosts.env(READER)
        {
            let config = config::config(self.scenario, "ends", self.bootstrap.to_vec());
            let declared = self.scenario.topics.iter().map(|topic| topic.partitions).sum();
            let ends = ends::EndsClient::new(env, config, self.recorder.clone(), partitions, declared);
            let stretch = self.scenario.scale.applied().map_or(1, |factors| factors.idle.pow(2));
            env.spawn_detached("asking for ends", ends.run(stretch));
        }
    }

    fn start_autoscaler(self, hosts: &dyn ClientHosts, load: u16, input: &ReadPartitions, worker: &Worker) {
        let (Some(settings), Some(env)) = (worker.handling.autoscale, hosts.env(READER)) else { return };
        let autoscaler = Autoscaler {
            load,
            settings,
            startup: Duration::from_nanos(worker.handling.startup_time()),
            partitions: input.partitions.values().map(|place| place.index).collect(),
            replicas: worker.replicas.clone(),
            scale: self.record_factor(&self.scenario.loads[usize::from(load)]),
        };
        let rng = (self.stream)(&format!("load/{}/autoscaler", self.scenario.loads[usize::from(load)].name.value));
        env.spawn_detached("autoscaling", autoscaler.run(env.clone(), self.recorder.clone(), rng));
    }

    /// The producer of a member's dead letters, if it writes any. It has the member's `client.id` and limits.
    fn dead_letters(self, client: &Client<'_>, entries: &[LoadInfo], effective: &Effective) -> Option<DeadLetters> {
        let Client { id, load, .. } = *client;
        let topic = self.scenario.topic(&load.dead_letter_topic()?.value)?;
        let rng = self.rng(client, "dead letters");
        let records = Records::new(dead_letters_as(load, entries)?, id.client, load, topic, effective, None, rng);
        let compatibility_mode = self.scenario.cluster.conduct();
        Some(DeadLetters::new(
            records.under(compatibility_mode).with_added_partitions(self.scenario),
            client.config.clone(),
            compatibility_mode,
        ))
    }

    /// Real records per simulated record of a load.
    fn record_factor(self, load: &Load) -> u64 {
        let topic = load.consumed().or(load.written());
        self.scenario.scale.applied().zip(topic).map_or(1, |(factors, topic)| factors.records_of(&topic.value))
    }

    /// One of a client's random streams.
    fn rng(self, client: &Client<'_>, what: &str) -> ChaCha8Rng {
        (self.stream)(&format!("load/{}/{}/{what}", client.load.name.value, client.id.client))
    }

    /// The records that a client writes, if it writes any.
    fn records(self, client: &Client<'_>, effective: &Effective) -> Option<Records> {
        let topic = self.scenario.topic(&client.load.written()?.value)?;
        let index = writes_as(self.scenario, client.id.load);
        let keys = self.rng(client, "keys");
        let records = Records::new(index, client.id.client, client.load, topic, effective, client.curve.clone(), keys);
        Some(
            records
                .under(self.scenario.cluster.conduct())
                .beside(&self.scenario.programs)
                .with_added_partitions(self.scenario),
        )
    }

    /// Consumers have fetch sessions in Kafka compatibility mode.
    fn fetch_compatibility_mode(self, load: &Load) -> Conduct {
        match load.options.shape.has_fetch_session {
            Some(true) => Conduct::Kafka,
            Some(false) => Conduct::default(),
            None => self.scenario.cluster.conduct(),
        }
    }

    /// `None` if the client writes no transactions.
    fn transacting(self, client: &Client<'_>, records: Option<&Records>) -> Option<TransactorContext> {
        if !client.load.options.transacts() {
            return None;
        }
        records.map(|records| TransactorContext {
            load: client.id.load,
            client: client.id.client,
            records: records.clone(),
            config: client.config.clone(),
            limits: config::limits_of(self.scenario, &client.load.options.shape),
            compatibility_mode: self.scenario.cluster.conduct(),
            recorder: self.recorder.clone(),
            producers: self.producers.clone(),
            id: Arc::new(Mutex::new(client.config.client_id.clone())),
        })
    }

    fn start_producer(
        self,
        hosts: &mut dyn ClientHosts,
        client: Client<'_>,
        produce: &Produce,
        records: Option<Records>,
        batcher: Option<Batcher>,
    ) {
        let Client { id, clients, .. } = client;
        let together = client.load.options.burst;
        let bursts = client.load.options.shape.bursts;
        let rate = (produce.pace.rate / together).max(1);
        let arrivals = produce.pace.arrivals;
        let curve = client.curve.clone();
        let schedule = move |origin, rng| {
            let steady = schedule::Schedule::new(origin, rate, clients.into(), id.client.into(), arrivals, rng);
            steady.varied(curve.clone(), together, bursts)
        };
        if let Some(transacting) = self.transacting(&client, records.as_ref()) {
            let run = move |env: &Env| {
                let schedule = schedule(env.mono().0, env.rng("arrivals"));
                env.spawn_detached("producing in transactions", transacting.start(env).write(schedule));
            };
            hosts.run_client(&client.host, Box::new(run));
        } else if let Some(mut records) = records {
            if batcher.is_some() && self.record_factor(client.load) > 1 {
                records.reduce_keys(self.record_factor(client.load));
            }
            let first_schedule = Cell::new(Some(schedule(self.origin, self.rng(&client, "arrivals"))));
            let compatibility_mode = self.scenario.cluster.conduct();
            let producing = ProducerTask {
                records: Arc::new(Mutex::new(records)),
                config: client.config,
                compatibility_mode,
                limits: config::limits_of(self.scenario, &client.load.options.shape),
                batcher,
                sender_limit: SenderLimit::of(self.scenario, client.load),
            };
            let recorder = self.recorder.clone();
            let producers = self.producers.clone();
            let run = move |env: &Env| {
                let schedule = first_schedule.take().unwrap_or_else(|| schedule(env.mono().0, env.rng("arrivals")));
                let run = producing.clone().run(env.clone(), recorder.clone(), schedule, producers.clone());
                env.spawn_detached("producing", run);
            };
            hosts.run_client(&client.host, Box::new(run));
        }
    }

    fn start_member(self, hosts: &mut dyn ClientHosts, client: &Client<'_>, member: Member, records: Option<&Records>) {
        let transacting = self.transacting(client, records);
        let recorder = self.recorder.clone();
        let run = move |env: &Env| {
            let pipeline = transacting.as_ref().map(|transacting| transacting.start(env));
            env.spawn_detached("consuming in a group", member.clone().run(env.clone(), recorder.clone(), pipeline));
        };
        hosts.run_client(&client.host, Box::new(run));
    }

    /// The first load of a share group starts its observer.
    fn start_queue(self, hosts: &dyn ClientHosts, load: u16, queue: &Queue) {
        let first = self.recorder.add_to_queue(load, &queue.group);
        if let Some(env) = hosts.env(READER)
            && first == load
        {
            let config = config::config(self.scenario, &format!("{}-lag", queue.group), self.bootstrap.to_vec());
            let observing = observe(Admin::new(env, config), load, queue.group.clone(), self.recorder.clone());
            env.spawn_detached("asking for the lag of a queue", observing);
        }
    }

    fn start_queue_member(
        self,
        hosts: &mut dyn ClientHosts,
        client: Client<'_>,
        queue: &Queue,
        input: &ReadPartitions,
    ) {
        let member = QueueMember {
            id: client.id,
            queue: queue.clone(),
            shape: client.load.options.shape.clone(),
            input: input.clone(),
            config: client.config,
            worker: client.worker,
            recorder: self.recorder.clone(),
        };
        let run = move |env: &Env| {
            env.spawn_detached("consuming in a share group", member.clone().run(env.clone()));
        };
        hosts.run_client(&client.host, Box::new(run));
    }

    /// Starts a consumer without a group. The clients of its load share the partitions by their numbers.
    fn start_consumer(self, hosts: &mut dyn ClientHosts, client: Client<'_>, input: &ReadPartitions) {
        let Client { id, load, clients, host, config, worker, .. } = client;
        let mut partitions = input.partitions.clone();
        partitions.retain(|partition, _| partition.partition % i32::from(clients) == i32::from(id.client));
        let consuming = ConsumerTask {
            load: id.load,
            client: id.client,
            clients,
            partitions,
            last_number: Arc::default(),
            config,
            compatibility_mode: self.fetch_compatibility_mode(load),
            options: load.options.clone(),
            worker,
        };
        let recorder = self.recorder.clone();
        let run = move |env: &Env| {
            env.spawn_detached("consuming", consuming.clone().run(env.clone(), recorder.clone()));
        };
        hosts.run_client(&host, Box::new(run));
    }
}

/// A client that is about to start.
struct Client<'a> {
    id: ClientId,
    load: &'a Load,
    /// How many clients the load has.
    clients: u16,
    host: String,
    env: Env,
    config: ClientConfig,
    /// The rate of the load, if it varies.
    curve: Option<Curve>,
    worker: Worker,
}

/// Adapts values and batches to the compression of a load, which is measured for its first client. As with Java's
/// producer, `batch.size` then limits the compressed size, with a margin of 5 %.
fn compressed(records: Records, config: &mut ClientConfig, known: &mut Option<Compression>) -> Records {
    // The topic may still compress what its producers do not.
    let codec = if config.compression == Codec::None { Codec::Zstd } else { config.compression };
    let compression = *known.get_or_insert_with(|| records.compression(codec, config.batch_size));
    if codec == config.compression {
        let plain = (config.batch_size as f64 * compression.ratio / 1.05) as usize;
        config.batch_size = plain.min(config.max_request_size).max(config.batch_size);
    }
    records.with(compression)
}
