//! Carries out the commands to a run.

use std::task::Poll;
use std::time::Duration;

use collections::SortedMap;
use program_checks::Subject;
use program_host::Instance;
use protocol::NodeId;
use protocol::run_time::{MILLISECOND, Time, nanos};
use protocol::topics::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use runtime::lock;
use scenario::{Action, Life, Scenario, Spanned, Topic, quoted, setup};
use scenario_runner::faults;
use world::HostId;

use crate::brokers;
use crate::control::export::export;
use crate::control::log::Log;
use crate::control::queue::{Command, CommandQueue};
use crate::control::waits::{Moment, Wait};
use crate::control::{Error, ErrorKind, Fault, Host, OnStart, Request, Response, Since};
use crate::timeline::driver::Driver;

/// The most faults of a run, with those that heal.
const FAULTS_MAX: usize = 10_000;
/// The most programs and clients of a run.
const CLIENTS_MAX: usize = 64;
/// The most waits at a time. One whose client has gone stays until its timeout.
const WAITS_MAX: usize = 1_000;

/// What became of a request.
enum Done {
    Now(Response),
    Later(Wait),
}

impl Driver<'_> {
    /// From now on the run takes commands.
    pub(crate) fn take_commands(&mut self, queue: CommandQueue) {
        assert!(self.queue.is_none(), "a run has one queue of commands");
        self.with_watch(|watch| watch.log = Some(Log::new(queue.wake.clone())));
        self.queue = Some(queue);
    }

    /// Carries out the commands that have come, and answers the waits that are over. Returns whether any had come.
    pub(super) async fn serve(&mut self) -> bool {
        let Some(mut queue) = self.queue.take() else { return false };
        let mut has_served = false;
        while let Some(command) = queue.take() {
            has_served = true;
            match command {
                Command::Host(name, on_start, reply) => drop(reply.send(self.add_host(&name, on_start))),
                Command::Request(request, reply_to) => match self.carry_out(request, &queue).await {
                    Ok(Done::Later(wait)) => queue.waits.push((wait, reply_to)),
                    Ok(Done::Now(response)) => reply_to.reply(Ok(response)),
                    Err(error) => reply_to.reply(Err(error)),
                },
            }
        }
        for (mut wait, reply_to) in std::mem::take(&mut queue.waits) {
            match self.at_moment(&queue, |moment| wait.examine(moment)) {
                Poll::Ready(response) => reply_to.reply(response),
                Poll::Pending => queue.waits.push((wait, reply_to)),
            }
        }
        self.queue = Some(queue);
        has_served
    }

    async fn carry_out(&mut self, request: Request, queue: &CommandQueue) -> Result<Done, Error> {
        Ok(Done::Now(match request {
            Request::Status => Response::Status(self.status()),
            Request::Fault(keys) => Response::Fault(self.add_fault(&keys).await?),
            Request::Heal(label) => Response::Fault(self.heal(&label).await?),
            Request::Hits(label) => Response::Fault(self.fault_status(&label)?),
            Request::Client(name) => Response::Client { host: self.add_instance(&name, queue)? },
            Request::Export => Response::Scenario(export(&self.timeline.current_plan, queue.own_phases, self.played())),
            Request::Verdict => {
                let ends_itself = || {
                    ErrorKind::Refused.because("this run has a fixed length, and gives its verdict only when it ends")
                };
                queue.verdict.as_ref().ok_or_else(ends_itself)?.notify_one();
                // They have no processes that could end.
                let suites = self.timeline.current_plan.programs.iter().filter(|program| program.life == Life::Once);
                for host in suites.flat_map(|program| program.hosts()) {
                    self.cluster.ask_to_stop(&host);
                }
                Response::Ending
            }
            Request::Events { after, timeout_ns } => {
                let timeout = Duration::from_nanos(timeout_ns);
                return Ok(Done::Later(self.at_moment(queue, |moment| Wait::for_any(after, timeout, moment))));
            }
            Request::Wait { event, since, timeout_ns } => {
                if queue.waits.len() >= WAITS_MAX {
                    return Err(ErrorKind::Refused
                        .because(format!("too many pending `wait` commands; the limit is {WAITS_MAX}")));
                }
                if let Since::Fault(label) = &since {
                    self.fault_status(label)?;
                }
                self.learn_topics();
                let timeout = Duration::from_nanos(timeout_ns);
                let new = |moment: Moment<'_>| Wait::new(&event, since, timeout, &self.timeline.current_plan, moment);
                return self.at_moment(queue, new).map(Done::Later);
            }
        }))
    }

    fn at_moment<R>(&self, queue: &CommandQueue, look: impl FnOnce(Moment<'_>) -> R) -> R {
        // The first window is that of the setup.
        let have_phases_ended = self.timeline.windows.len() > queue.own_phases + 1;
        self.with_watch(|watch| {
            let log = watch.log.as_ref().expect("a run with a queue has a log");
            look(Moment { now: self.world.now(), log, is_whole: &|| self.is_whole(watch), have_phases_ended })
        })
    }

    /// The time since the first phase began.
    fn played(&self) -> Duration {
        self.world.now() - self.timeline.windows.first().map_or(Time::ZERO, |setup| Time(setup.end_ns))
    }

    pub(super) async fn add_fault(&mut self, keys: &str) -> Result<Fault, Error> {
        self.learn_topics();
        // The times of faults in an exported scenario are whole milliseconds.
        let at_ns = nanos(self.played()) / MILLISECOND * MILLISECOND;
        let current_plan = self.timeline.current_plan.to_mut();
        let index = current_plan.faults.len();
        if index >= FAULTS_MAX {
            return Err(ErrorKind::Refused.because(format!("a run has at most {FAULTS_MAX} faults")));
        }
        let told = told_to_checks(current_plan);
        current_plan.add_fault(keys, at_ns).map_err(|error| ErrorKind::Invalid.because(error.to_string()))?;
        let line = current_plan.faults[index].clone();
        let refusal = if told == told_to_checks(current_plan) {
            if matches!(line.action, Action::Heal(_)) && line.on.is_none() {
                self.with_watch(|watch| watch.fault_begins(&line.label));
            }
            faults::begin_line(self, index).await.err().map(|not_begun| not_begun.to_string())
        } else {
            Some("this fault changes what the checks expect, so it must be declared in the scenario".to_owned())
        };
        if let Some(why) = refusal {
            self.timeline.current_plan.to_mut().faults.pop();
            return Err(ErrorKind::Refused.because(why));
        }
        self.fault_status(&line.label)
    }

    /// The hits of a heal are the faults that it has ended.
    async fn heal(&mut self, label: &str) -> Result<Fault, Error> {
        let active = self.active_count();
        let heal = self.add_fault(&format!("heal = {}", quoted(label))).await?;
        Ok(Fault { what: format!("heal {label}"), hits: active - self.active_count(), ..heal })
    }

    /// Adds the topics that clients or faults have created to the scenario, so that faults can name them.
    fn learn_topics(&mut self) {
        let mut sizes: SortedMap<String, (u32, usize)> = SortedMap::new();
        self.with_watch(|watch| {
            for (partition, state) in &watch.cluster.partitions {
                sizes.entry(partition.topic.to_string()).or_insert((0, state.replicas.len())).0 += 1;
            }
        });
        let is_known =
            |name: &str| [OFFSETS_TOPIC, TRANSACTIONS_TOPIC].contains(&name) || self.scenario.topic(name).is_some();
        sizes.retain(|name, _| !is_known(name));
        let topics = &mut self.timeline.current_plan.to_mut().topics;
        for (name, (partitions, replicas)) in sizes {
            match topics.iter_mut().find(|topic| topic.name.value == name) {
                Some(topic) => topic.partitions = topic.partitions.max(partitions),
                None => {
                    let name = Spanned::new(name, 0..0);
                    let replicas = Spanned::new(replicas as u32, 0..0);
                    topics.push(Topic::new(name, partitions, replicas));
                }
            }
        }
    }

    /// The host of the client or the instance with this name. A new one has ports, but no process.
    fn add_instance(&mut self, name: &str, queue: &CommandQueue) -> Result<String, Error> {
        let bridge = queue
            .bridge
            .as_ref()
            .ok_or_else(|| ErrorKind::Refused.because("this run does not accept external clients"))?;
        let hosts = [name.to_owned(), format!("{name}-1")];
        if let Some(host) = hosts.into_iter().find(|host| self.timeline.current_plan.program_on(host).is_some()) {
            return Ok(host);
        }
        let (host, id) = self.add_client(name, "once = true")?;
        let servers: Vec<HostId> =
            self.scenario.cluster.broker_hosts().iter().filter_map(|it| self.cluster.id(it)).collect();
        self.cluster.run_instance(&Instance::new(bridge, &self.world, id, &servers, false));
        Ok(host)
    }

    fn add_host(&mut self, name: &str, on_start: OnStart) -> Result<Host, Error> {
        let (name, _) = self.add_client(name, "")?;
        self.cluster.run_client(&name, on_start);
        let env = self.cluster.env(&name).cloned().expect("it was started");
        Ok(Host { name, env, bootstrap: brokers::bootstrap(self.scenario) })
    }

    /// Adds a program with these keys to the scenario, and starts the host of its instance.
    fn add_client(&mut self, name: &str, keys: &str) -> Result<(String, HostId), Error> {
        let host = format!("{name}-1");
        if self.cluster.id(&host).is_some() {
            return Err(ErrorKind::Refused.because(format!("host {host} already exists")));
        } else if self.timeline.current_plan.programs.len() >= CLIENTS_MAX {
            return Err(ErrorKind::Refused.because(format!("a run has at most {CLIENTS_MAX} clients")));
        }
        self.timeline
            .current_plan
            .to_mut()
            .add_program(name, keys)
            .map_err(|error| ErrorKind::Invalid.because(error.to_string()))?;
        let id = self.cluster.add_client(self.scenario, &host);
        self.with_watch(|watch| {
            watch.name_host(id.0, &host, NodeId::NONE);
            if let Some(traffic) = &watch.programs.traffic {
                lock(traffic).follow(Subject::guest(name, None), &host);
            }
        });
        self.cluster.start(&host);
        Ok((host, id))
    }
}

/// What the checks that follow a run have learnt from its faults before it began.
fn told_to_checks(scenario: &Scenario) -> impl PartialEq + use<> {
    let setup = setup::setup(scenario);
    (setup.compacted, setup::unclean_topics(scenario), setup.clocks_lie && setup.producers_expire_ms.is_some())
}
