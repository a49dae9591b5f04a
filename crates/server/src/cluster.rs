//! `--brokers N`: a cluster of N processes of this program, on this machine.
//!
//! Node i listens at the port `--listen` + i - 1. Its controller listens 10,000 ports above, and its data are in
//! `DATA/i`. Clients are told the host of `advertised.listeners`, if it is set, and its port + i - 1. The output of
//! each node is passed on with the name of the node. SIGTERM and SIGINT go to all nodes, and a second signal kills the
//! remaining ones. If a node ends by itself, the program prints the command that starts it again, and the other nodes
//! continue.

use std::path::{Path, PathBuf};
use std::pin::pin;
use std::process::{ExitCode, ExitStatus, Stdio};
use std::sync::Arc;

use futures_util::future::{Either, select};
use problem::secret::hide_setting;
use protocol::{Monotonic, Uuid};
use rand::Rng as _;
use runtime::os::{self, StopSignals};
use runtime::{Address, Env, Inbox, Post, inbox};
use storage::MetaProperties;
use tokio::io::{AsyncBufReadExt as _, AsyncRead, BufReader};
use tokio::process::{Child, Command};

use crate::arguments::{Arguments, LogFormat, Program};
use crate::console::{USAGE, print_error, print_line};
use crate::node::{ONE_REQUEST, READY};
use crate::settle::{self, CONTROLLER_PORTS, DATA, FileError, LISTEN};

/// Runs the cluster until all its nodes have ended.
pub fn run(program: &Program, arguments: &Arguments, count: u16) -> ExitCode {
    for (name, instead) in without_effect(&arguments.sets) {
        tracing::warn!("with --brokers, `--set {name}=..` has no effect: {instead}");
    }
    os::run(".", None, |env| async move {
        match plan(&env, program, arguments, count) {
            Ok(plan) => Cluster::run(env, plan).await,
            Err(problem) => {
                print_error(&problem);
                ExitCode::from(USAGE)
            }
        }
    })
}

/// What has to be started.
struct Plan {
    executable: PathBuf,
    /// The arguments of each node.
    arguments: Vec<Vec<String>>,
    /// The addresses for clients.
    bootstrap: String,
    data: PathBuf,
    /// Whether the name of the node is put before each line.
    prefixed: bool,
    introduction: String,
}

/// The properties of `--set` that [`plan`] replaces for each node, with what to do instead.
fn without_effect(sets: &[String]) -> Vec<(&str, &'static str)> {
    let names = sets.iter().filter_map(|set| set.split_once('=')).map(|(name, _)| name.trim());
    let instead = |name: &str| match name {
        "listeners" => Some("use --listen HOST:PORT, the address of the first node"),
        "log.dir" | "log.dirs" => Some("use --data DIR, which has a directory for each node"),
        "node.id"
        | "broker.id"
        | "process.roles"
        | "cluster.id"
        | "controller.listener.names"
        | "controller.quorum.voters" => Some("the nodes get their own values"),
        _ => None,
    };
    names.filter_map(|name| Some((name, instead(name)?))).collect()
}

/// Why no cluster can be started with these arguments.
#[derive(Debug, thiserror::Error)]
enum PlanError {
    #[error("failed to find this program: {0}")]
    NoExecutable(std::io::Error),
    #[error("{} is the directory of one broker, not of a cluster; choose another with --data DIR", data.display())]
    DirectoryOfBroker { data: PathBuf },
    #[error("port {port} is too high: the controller ports are {CONTROLLER_PORTS} higher")]
    NoControllerPorts { port: u16 },
    #[error("`advertised.listeners`: port {port} is too high, because the other nodes use the following ports")]
    NoAdvertisedPorts { port: u16 },
    #[error(transparent)]
    Config(#[from] FileError),
    #[error("{}: {error}", file.display())]
    MetaProperties { file: PathBuf, error: Box<dyn std::error::Error + Send + Sync> },
}

fn plan(env: &Env, program: &Program, given: &Arguments, count: u16) -> Result<Plan, PlanError> {
    let executable = std::env::current_exe().map_err(PlanError::NoExecutable)?;
    let data = given.data.clone().unwrap_or_else(|| DATA.into());
    let listen = given.listen.clone().unwrap_or_else(|| Address::new(LISTEN.0, LISTEN.1));
    let port = listen.port;
    if data.join("meta.properties").exists() {
        return Err(PlanError::DirectoryOfBroker { data });
    }
    if u32::from(port) + u32::from(CONTROLLER_PORTS) + u32::from(count) > 65_536 {
        return Err(PlanError::NoControllerPorts { port });
    }
    let advertised = settle::advertised_address(given)?.unwrap_or_else(|| listen.clone());
    if u32::from(advertised.port) + u32::from(count) > 65_536 {
        return Err(PlanError::NoAdvertisedPorts { port: advertised.port });
    }
    let cluster = cluster_id(env, &data, count)?;
    let of = |first: &Address, id: u16| Address::new(Arc::clone(&first.host), first.port + id - 1);
    let controllers = Address::new(Arc::clone(&listen.host), port + CONTROLLER_PORTS);
    let voters: Vec<String> = (1..=count).map(|id| format!("{id}@{}", of(&controllers, id))).collect();
    let replicas = count.min(3);
    let mut arguments = Vec::new();
    for id in 1..=count {
        let mut words: Vec<String> = program.words.iter().map(|word| (*word).to_owned()).collect();
        let mut option = |name: &str, value: String| words.extend([format!("--{name}"), value]);
        if let Some(config) = &given.config {
            option("config", config.display().to_string());
        }
        option("log", given.log.clone());
        if given.log_format == LogFormat::Json {
            option("log-format", "json".to_owned());
        }
        if let Some(first) = &given.metrics {
            option("metrics", of(first, id).to_string());
        }
        // Useful values for a small cluster. The file or `--set` may change them.
        if given.config.is_none() {
            option("set", format!("default.replication.factor={replicas}"));
            option("set", format!("offsets.topic.replication.factor={replicas}"));
            option("set", format!("transaction.state.log.replication.factor={replicas}"));
            let in_sync = if replicas > 1 { replicas - 1 } else { 1 };
            option("set", format!("min.insync.replicas={in_sync}"));
            option("set", format!("transaction.state.log.min.isr={in_sync}"));
            option("set", format!("share.coordinator.state.topic.replication.factor={replicas}"));
            option("set", format!("share.coordinator.state.topic.min.isr={in_sync}"));
        }
        for set in &given.sets {
            option("set", set.clone());
        }
        option("set", format!("node.id={id}"));
        option("set", "process.roles=broker,controller".to_owned());
        option("set", format!("cluster.id={cluster}"));
        option("set", "controller.listener.names=CONTROLLER".to_owned());
        option("set", format!("listeners=PLAINTEXT://{},CONTROLLER://{}", of(&listen, id), of(&controllers, id)));
        option("set", format!("advertised.listeners=PLAINTEXT://{}", of(&advertised, id)));
        option("set", format!("controller.quorum.voters={}", voters.join(",")));
        option("set", format!("log.dirs={}", data.join(id.to_string()).display()));
        arguments.push(words);
    }
    let bootstrap: Vec<String> = (1..=count).map(|id| of(&advertised, id).to_string()).collect();
    let Program { name, version, .. } = program;
    let introduction = format!("{name} {version}: {count} nodes of cluster {cluster}");
    let prefixed = given.log_format == LogFormat::Text;
    Ok(Plan { executable, arguments, bootstrap: bootstrap.join(","), data, prefixed, introduction })
}

/// The id of the cluster to which the directories belong, or a new one.
#[expect(clippy::disallowed_methods, reason = "the nodes are other processes; this one only starts them")]
fn cluster_id(env: &Env, data: &Path, count: u16) -> Result<String, PlanError> {
    for id in 1..=count {
        let file = data.join(id.to_string()).join("meta.properties");
        let Ok(text) = std::fs::read_to_string(&file) else { continue };
        let properties =
            text.parse::<MetaProperties>().map_err(|error| PlanError::MetaProperties { file, error: error.into() })?;
        return Ok(properties.cluster_id);
    }
    let mut rng = env.rng("cluster-id");
    Ok(Uuid::from_halves(rng.next_u64(), rng.next_u64()).to_string())
}

/// An event of a node's process.
enum Event {
    /// The node serves clients.
    Ready,
    /// The process has ended.
    Ended(usize, std::io::Result<ExitStatus>),
}

struct Cluster {
    plan: Plan,
    /// The process of each running node; the index is the node's id - 1.
    processes: Vec<Option<u32>>,
    ready: usize,
    /// The time at which all nodes were asked to stop.
    stopping: Option<Monotonic>,
    /// Whether a node failed.
    failed: bool,
}

impl Cluster {
    async fn run(env: Env, plan: Plan) -> ExitCode {
        let mut signals = match StopSignals::new() {
            Ok(signals) => signals,
            Err(error) => {
                print_error(&format!("failed to listen to signals: {error}"));
                return ExitCode::FAILURE;
            }
        };
        let (events, mut happened) = inbox(usize::MAX);
        let mut cluster =
            Self { processes: vec![None; plan.arguments.len()], plan, ready: 0, stopping: None, failed: false };
        for index in 0..cluster.processes.len() {
            if let Err(error) = cluster.start(&env, index, &events) {
                print_error(&format!("failed to start node {}: {error}", index + 1));
                cluster.failed = true;
                cluster.ask(Signal::Stop);
                break;
            }
        }
        drop(events);
        cluster.supervise(&env, &mut signals, &mut happened).await;
        if cluster.failed { ExitCode::FAILURE } else { ExitCode::SUCCESS }
    }

    fn start(&mut self, env: &Env, index: usize, events: &Post<Event>) -> std::io::Result<()> {
        let mut command = Command::new(&self.plan.executable);
        command.args(&self.plan.arguments[index]).arg("--one-of-many");
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        // A terminal sends Ctrl-C only to this process, which passes it on.
        #[cfg(unix)]
        command.process_group(0);
        let mut child = command.spawn()?;
        self.processes[index] = child.id();
        let name = if self.plan.prefixed { format!("b{} | ", index + 1) } else { String::new() };
        let out = child.stdout.take();
        let err = child.stderr.take();
        let reported = events.clone();
        let ready = events.clone();
        let of_out = name.clone();
        let of_err = name;
        let out = env.spawn("output", async move {
            pass_on(
                out,
                |line| if line == READY { ready.post(Event::Ready) } else { print_line(&format!("{of_out}{line}")) },
            )
            .await;
        });
        let err = env.spawn("errors", async move {
            pass_on(err, |line| {
                drop(std::io::Write::write_fmt(&mut std::io::stderr(), format_args!("{of_err}{line}\n")))
            })
            .await;
        });
        env.spawn_detached("node", async move {
            let ended = wait(&mut child).await;
            // The last lines of the node are passed on before its end is reported.
            out.join().await;
            err.join().await;
            reported.post(Event::Ended(index, ended));
        });
        Ok(())
    }

    async fn supervise(&mut self, env: &Env, signals: &mut StopSignals, happened: &mut Inbox<Event>) {
        while self.processes.iter().any(Option::is_some) {
            let event = match select(pin!(signals.next()), pin!(happened.recv())).await {
                Either::Left((_, _)) if self.stopping.is_some_and(|since| env.mono().since(since) < ONE_REQUEST) => {
                    continue;
                }
                Either::Left((_, _)) if self.stopping.is_some() => {
                    print_error("killed by a second signal: the next start recovers the logs");
                    self.failed = true;
                    self.ask(Signal::Kill);
                    continue;
                }
                Either::Left((by, _)) => {
                    tracing::info!(by, "stopping all nodes; another signal kills them");
                    self.stopping = Some(env.mono());
                    self.ask(Signal::Stop);
                    continue;
                }
                Either::Right((None, _)) => return,
                Either::Right((Some(event), _)) => event,
            };
            match event {
                Event::Ready => {
                    self.ready += 1;
                    if self.ready == self.processes.len() {
                        self.introduce();
                    }
                }
                Event::Ended(index, how) => self.ended(index, how),
            }
        }
    }

    fn introduce(&self) {
        let Plan { introduction, data, bootstrap, .. } = &self.plan;
        let pid = |(index, process): (usize, &Option<u32>)| process.map(|pid| format!("b{} {pid}", index + 1));
        let pids: Vec<String> = self.processes.iter().enumerate().filter_map(pid).collect();
        print_line(&format!("{introduction}, data in {}, processes {}", data.display(), pids.join(", ")));
        print_line(&format!("connect with bootstrap.servers={bootstrap}"));
    }

    fn ended(&mut self, index: usize, how: std::io::Result<ExitStatus>) {
        self.processes[index] = None;
        let good = how.as_ref().is_ok_and(ExitStatus::success);
        self.failed |= !good;
        if self.stopping.is_some() && good {
            return;
        }
        let how = how.map_or_else(|error| error.to_string(), |status| status.to_string());
        let left = self.processes.iter().flatten().count();
        let rest = match left {
            0 => "no node is left".to_owned(),
            _ if self.stopping.is_some() => format!("{left} still stopping"),
            _ => format!("{left} continue; to start it again:\n  {}", self.command(index)),
        };
        print_error(&format!("node b{} ended ({how}): {rest}", index + 1));
    }

    fn command(&self, index: usize) -> String {
        let words = std::iter::once(self.plan.executable.display().to_string());
        let words = words.chain(self.plan.arguments[index].iter().map(|word| hide_setting(word)));
        words.collect::<Vec<_>>().join(" ")
    }

    fn ask(&self, signal: Signal) {
        for process in self.processes.iter().flatten() {
            if let Err(error) = os::ask_to_end(*process, matches!(signal, Signal::Kill)) {
                tracing::warn!(process, %error, "could not signal a node");
            }
        }
    }
}

/// How a node is asked to end.
enum Signal {
    Stop,
    Kill,
}

/// Waits for the end of a process.
async fn wait(child: &mut Child) -> std::io::Result<ExitStatus> {
    // The standard input of the child stays open while this process lives. Its end tells the child to stop.
    let input = child.stdin.take();
    let status = child.wait().await;
    drop(input);
    status
}

async fn pass_on<R: AsyncRead + Unpin>(from: Option<R>, mut line: impl FnMut(&str)) {
    let Some(from) = from else { return };
    let mut lines = BufReader::new(from).lines();
    while let Ok(Some(text)) = lines.next_line().await {
        line(&text);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_that_a_cluster_replaces_are_named() {
        let sets = ["listeners=PLAINTEXT://:9000", "num.partitions=3", "log.dirs = /data"].map(str::to_owned);
        let names: Vec<&str> = without_effect(&sets).into_iter().map(|(name, _)| name).collect();
        assert_eq!(names, ["listeners", "log.dirs"]);
    }

    #[test]
    fn each_node_advertises_its_own_port() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let reported = |sets: &[&str]| {
            let arguments = Arguments {
                config: None,
                sets: sets.iter().map(|set| (*set).to_owned()).collect(),
                listen: Some(Address::new("0.0.0.0", 9092)),
                data: Some(dir.path().to_owned()),
                brokers: Some(2),
                log: "warn".to_owned(),
                log_format: LogFormat::Text,
                metrics: None,
                one_of_many: false,
            };
            let program = Program { name: "test", version: "0", words: &[] };
            let plan = os::run(dir.path(), None, |env| async move { plan(&env, &program, &arguments, 2) })?;
            let last = |words: &Vec<String>| {
                let reported = words.iter().rev().find_map(|word| word.strip_prefix("advertised.listeners="));
                reported.expect("each node is told").to_owned()
            };
            Ok::<_, PlanError>((plan.arguments.iter().map(last).collect::<Vec<_>>(), plan.bootstrap))
        };
        let outside = "advertised.listeners=CONTROLLER://c:1,PLAINTEXT://kafka.example.com:19092";
        let expected = ["PLAINTEXT://kafka.example.com:19092", "PLAINTEXT://kafka.example.com:19093"];
        let bootstrap = "kafka.example.com:19092,kafka.example.com:19093";
        assert_eq!(reported(&[outside]).expect("a plan"), (expected.map(str::to_owned).to_vec(), bootstrap.to_owned()));
        let last_port = reported(&["advertised.listeners=PLAINTEXT://kafka.example.com:65535"]);
        assert!(last_port.is_err_and(|why| why.to_string().contains("is too high")));
    }
}
