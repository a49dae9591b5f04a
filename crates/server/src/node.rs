//! One node in this process: locks its directories, starts it, waits for signals, and stops it.

use std::path::Path;
use std::pin::pin;
use std::process::ExitCode;
use std::time::Duration;

use broker::config::secure::{NodeSecurity, Protocol};
use broker::{Broker, Config, IdentityError, Release, StartError};
use futures_util::future::{Either, select};
use protocol::Uuid;
use rand::Rng as _;
use runtime::Env;
use runtime::os::{self, DirLock, LockError, StopSignals};
use storage::MetaProperties;

use crate::arguments::{Arguments, Program};
use crate::console::{print_error, print_line};
use crate::metrics;
use crate::settle::Settings;

/// Two signals within this time count as one, because a supervisor may signal both a process and its group.
pub const ONE_REQUEST: Duration = Duration::from_secs(1);

/// A node of a local cluster prints this line once when it serves clients.
pub const READY: &str = "ready";

/// Runs a node until it is asked to stop.
pub fn run(program: &Program, arguments: &Arguments, settings: Settings, security: NodeSecurity) -> ExitCode {
    // The locks are kept until the end, so that no other process uses the directories.
    let locks = match lock_directories(&settings.config) {
        Ok(locks) => locks,
        Err(error) => {
            print_error(&format!("{error}\n  another directory: --data DIR, or `log.dirs` in the configuration"));
            return ExitCode::FAILURE;
        }
    };
    let code = os::run(".", None, |env| live(program, arguments, settings, security, env));
    drop(locks);
    code
}

/// A broker starts without a directory that cannot be written, unless that is for the metadata log.
fn lock_directories(config: &Config) -> Result<Vec<DirLock>, LockError> {
    let layout = config.layout();
    let mut locks = vec![DirLock::take(Path::new(&layout.for_metadata))?];
    if config.is_broker {
        for dir in layout.all().skip(1) {
            match DirLock::take(Path::new(dir)) {
                Ok(lock) => locks.push(lock),
                Err(error @ LockError::InUse(_)) => return Err(error),
                Err(error) => tracing::error!("{error}"),
            }
        }
    }
    Ok(locks)
}

/// Why the node ends.
enum StopRequest {
    /// A signal of this name arrived.
    Stop(&'static str),
    /// The node cannot continue.
    Failed(String),
}

async fn live(
    program: &Program,
    arguments: &Arguments,
    settings: Settings,
    security: NodeSecurity,
    env: Env,
) -> ExitCode {
    if let Env::Os(process) = &env {
        process.connect_to_itself_in_memory();
        // A panic ends the process, as it does in the simulated world.
        process.on_panic(|panic| {
            tracing::error!(task = panic.task, "{}", panic.message);
            std::process::abort();
        });
    }
    let mut config = settings.config;
    config.descriptors_max = os::descriptors_max();
    if let Err(error) = look_ahead(&env, &config, arguments).await {
        match error {
            PreflightError::Start(error) => print_error(&explained(&error, &config)),
            error => print_error(&error),
        }
        return ExitCode::FAILURE;
    }
    let mut ends = match Ends::new(arguments.one_of_many) {
        Ok(ends) => ends,
        Err(error) => {
            print_error(&format!("failed to listen to signals: {error}"));
            return ExitCode::FAILURE;
        }
    };
    let starting = Broker::start_secured(env.clone(), config.clone(), Release::current(), security);
    let mut broker = match select(pin!(ends.asked()), pin!(starting)).await {
        Either::Left((by, _)) => {
            tracing::info!(by, "stopped before it had started");
            return ExitCode::SUCCESS;
        }
        Either::Right((Ok(broker), _)) => broker,
        Either::Right((Err(error), _)) => {
            print_error(&explained(&error, &config));
            return ExitCode::FAILURE;
        }
    };
    let requested = serve(program, arguments, &config, &mut broker, &mut ends).await;
    match requested {
        StopRequest::Failed(why) => {
            print_error(&format!("node {} cannot continue: {why}", config.node_id));
            ExitCode::FAILURE
        }
        StopRequest::Stop(by) => {
            tracing::info!(by, "stopping: leadership is handed over, logs are closed; another signal ends at once");
            match select(pin!(ends.requested_again(&env)), pin!(broker.try_stop())).await {
                Either::Left((by, _)) => {
                    print_error(&format!("killed by a second signal ({by}): the next start recovers the logs"));
                    ExitCode::FAILURE
                }
                Either::Right((Err(error), _)) => {
                    let node = config.node_id;
                    print_error(&format!(
                        "node {node} did not stop cleanly: {error}\n  the next start recovers the logs"
                    ));
                    ExitCode::FAILURE
                }
                Either::Right((Ok(()), _)) => {
                    tracing::info!("stopped");
                    ExitCode::SUCCESS
                }
            }
        }
    }
}

/// Runs the node until there is a reason to end. Prints a message when the node is ready.
async fn serve(
    program: &Program,
    arguments: &Arguments,
    config: &Config,
    broker: &mut Broker,
    ends: &mut Ends,
) -> StopRequest {
    if let Some(address) = &arguments.metrics
        && let Err(error) = metrics::serve(broker.watcher(), address.clone()).await
    {
        return StopRequest::Failed(format!("metrics cannot listen at {address}: {error}"));
    }
    let ready = if arguments.one_of_many { READY.to_owned() } else { introduction(program, config, broker) };
    let is_ready = broker.ready();
    let serving = pin!(async {
        let failed = pin!(broker.failed());
        match select(failed, pin!(is_ready)).await {
            Either::Left((why, _)) => why,
            Either::Right(((), failed)) => {
                print_line(&ready);
                failed.await
            }
        }
    });
    match select(pin!(ends.asked()), serving).await {
        Either::Left((by, _)) => StopRequest::Stop(by),
        Either::Right((why, _)) => StopRequest::Failed(why),
    }
}

/// The name of the node, and how to connect to it.
fn introduction(program: &Program, config: &Config, broker: &Broker) -> String {
    let Program { name, version, .. } = program;
    let node = config.node_id;
    let cluster = broker.cluster_id();
    let data = &config.log_dir;
    let client = config.advertised_listeners.iter().find(|listener| !config.is_for_controllers(&listener.name));
    match client {
        Some(client) if config.is_broker => format!(
            "{name} {version}: node {node} of cluster {cluster}, data in {data}\n\
             connect with bootstrap.servers={0}   (for example: kcat {1}-b {0} -L)",
            client.address,
            if Protocol::of(config, &client.name) == Some(Protocol::Plaintext) { "" } else { "-F FILE " }
        ),
        _ => format!("{name} {version}: controller {node} of cluster {cluster}, data in {data}"),
    }
}

/// Why the node would not start.
#[derive(Debug, thiserror::Error)]
enum PreflightError {
    /// The start itself would end with this error.
    #[error(transparent)]
    Start(StartError),
    #[error("{}: {error}", path.display())]
    MetaProperties { path: std::path::PathBuf, error: Box<dyn std::error::Error + Send + Sync> },
    #[error(
        "the directory {log_dir} is new, and nothing says which controllers vote\n  \
         name them: `controller.quorum.voters=1@host:port,2@host:port,…`; or, for voters that can change, start it \
         once with `--set wavetank.initial.controllers=standalone`, or with `=none` if the quorum exists"
    )]
    NoVoters { log_dir: String },
    #[error(
        "the directory {log_dir} is new, and nothing says to which cluster it will belong\n  \
         give all its nodes the same `cluster.id`; a fresh one: cluster.id={fresh}"
    )]
    NoClusterId { log_dir: String, fresh: Uuid },
}

/// Checks for errors that would make the start fail, before the node opens its directory: a node that fails after that
/// has to recover its logs at the next start.
async fn look_ahead(env: &Env, config: &Config, arguments: &Arguments) -> Result<(), PreflightError> {
    identity(env, config)?;
    let listeners = config.listeners.iter().map(|listener| &listener.address);
    for address in listeners.chain(&arguments.metrics).cloned() {
        if let Err(error) = env.listen(address.clone()).await {
            return Err(PreflightError::Start(StartError::Listen { address, error }));
        }
    }
    Ok(())
}

/// Checks that the directory belongs to this node, and for a new directory that its cluster is known.
#[expect(clippy::disallowed_methods, reason = "only looks; the node itself reads it through its disk")]
fn identity(env: &Env, config: &Config) -> Result<(), PreflightError> {
    let log_dir = config.layout().for_metadata;
    let path = Path::new(&log_dir).join("meta.properties");
    if let Ok(text) = std::fs::read_to_string(&path) {
        let found = text
            .parse::<MetaProperties>()
            .map_err(|error| PreflightError::MetaProperties { path, error: error.into() })?;
        return if found.node_id != config.node_id {
            let error = IdentityError::OtherNode { found: found.node_id, own: config.node_id };
            Err(PreflightError::Start(error.into()))
        } else if let Some(own) = config.cluster_id.clone().filter(|own| **own != *found.cluster_id) {
            Err(PreflightError::Start(IdentityError::OtherCluster { found: found.cluster_id, own }.into()))
        } else {
            Ok(())
        };
    }
    if config.is_controller && config.voters.is_empty() && config.initial_controllers().is_none() {
        return Err(PreflightError::NoVoters { log_dir });
    }
    if (config.is_controller && config.voters.len() == 1) || config.cluster_id.is_some() {
        return Ok(());
    }
    let mut rng = env.rng("cluster-id");
    let fresh = Uuid::from_halves(rng.next_u64(), rng.next_u64());
    Err(PreflightError::NoClusterId { log_dir, fresh })
}

/// The message for a failed start, with a suggestion.
fn explained(error: &StartError, config: &Config) -> String {
    let hint = match error {
        StartError::Listen { error, address } if error.kind() == std::io::ErrorKind::AddrInUse => {
            let flag = if config.client_listeners().any(|it| it.address == *address) {
                "is another broker running? Or listen elsewhere: --listen HOST:PORT, or `listeners`"
            } else if !config.listeners.iter().any(|it| it.address == *address) {
                "the metrics'; elsewhere: --metrics HOST:PORT"
            } else {
                "this is the controller's port; is another broker running? Unless `listeners` sets it, it is the \
                 client port plus 10,000"
            };
            format!("\n  {flag}")
        }
        StartError::Identity(_) => {
            "\n  start it with the configuration it was made with, or in another directory (--data DIR)".to_owned()
        }
        StartError::Quorum(_) => format!("\n  the files are in {}", config.layout().for_metadata),
        _ => String::new(),
    };
    format!("{error}{hint}")
}

/// What can ask the node to stop: signals, and the end of the process that started it.
struct Ends {
    signals: StopSignals,
    #[cfg(unix)]
    parent: Option<tokio::net::unix::pipe::Receiver>,
}

impl Ends {
    #[cfg(unix)]
    fn new(of_parent: bool) -> std::io::Result<Self> {
        use std::os::fd::AsFd as _;
        let parent = if of_parent {
            let input = std::io::stdin().as_fd().try_clone_to_owned()?;
            Some(tokio::net::unix::pipe::Receiver::from_owned_fd(input)?)
        } else {
            None
        };
        Ok(Self { signals: StopSignals::new()?, parent })
    }

    #[cfg(not(unix))]
    fn new(_: bool) -> std::io::Result<Self> {
        Ok(Self { signals: StopSignals::new()? })
    }

    /// Waits for a request to stop, and returns its source.
    #[cfg(unix)]
    async fn asked(&mut self) -> &'static str {
        let signal = pin!(self.signals.next());
        let Some(parent) = &self.parent else { return signal.await };
        let by = match select(signal, pin!(end_of(parent))).await {
            Either::Left((by, _)) => by,
            Either::Right(_) => "the exit of its parent process",
        };
        self.parent = None;
        by
    }

    #[cfg(not(unix))]
    async fn asked(&mut self) -> &'static str {
        self.signals.next().await
    }
}

impl Ends {
    /// Waits for another request to stop, later than [`ONE_REQUEST`] from now.
    async fn requested_again(&mut self, env: &Env) -> &'static str {
        let first = env.mono();
        loop {
            let by = self.asked().await;
            if env.mono().since(first) >= ONE_REQUEST {
                return by;
            }
        }
    }
}

/// Waits until all writers have closed the pipe.
#[cfg(unix)]
async fn end_of(pipe: &tokio::net::unix::pipe::Receiver) {
    let mut buffer = [0; 64];
    while pipe.readable().await.is_ok() {
        match pipe.try_read(&mut buffer) {
            Ok(0) => return,
            Err(error) if error.kind() != std::io::ErrorKind::WouldBlock => return,
            _ => {}
        }
    }
}
