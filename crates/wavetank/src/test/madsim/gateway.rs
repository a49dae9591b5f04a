//! madsim as the outside of a world: its runtime runs whenever the world waits for its next event.
//!
//! Each instance is a node of madsim. So is each broker: that node has the broker's name and port, and passes
//! connections on to the relay of their instance.

use std::collections::{BTreeMap, VecDeque};
use std::net::{IpAddr, Ipv4Addr};
use std::pin::pin;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::select;
use madsim::net::{NetSim, TcpListener, TcpStream};
use madsim::runtime::{NodeHandle, Runtime};
use madsim::task::NodeId;
use madsim::time::TimeHandle;
use program_host::{Input, Output, Outside, Signal, Time};
use protocol::Chunks;
use runtime::{Connection, lock};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use crate::test::madsim::{host, stream};
use crate::test::mailbox::Mailbox;
use crate::test::processes::Processes;

/// The address before that of the first node.
const ADDRESSES: Ipv4Addr = Ipv4Addr::new(10, 255, 0, 0);
/// Without an input, madsim runs for at least so long, which is the shortest delay of its network. So an output may
/// reach it so much later.
const STEP: Duration = Duration::from_millis(1);

/// Calls `f` as a task of a new runtime. So also the world gets its clocks and its entropy from madsim, should a
/// library ask the C library for them.
pub(in crate::test) fn within<R>(seed: u64, f: impl FnOnce(&Runtime) -> R) -> R {
    let runtime = Runtime::with_seed_and_config(seed, madsim::Config::default());
    runtime.block_on(async { f(&runtime) })
}

pub(in crate::test) struct Gateway<'a> {
    runtime: &'a Runtime,
    time: TimeHandle,
    processes: Processes,
    /// By host.
    nodes: BTreeMap<String, NodeId>,
    connections: Arc<Mutex<Connections>>,
    /// A moment on both clocks.
    origin: Option<(Duration, Time)>,
}

/// What the gateway shares with the tasks of the brokers' nodes.
#[derive(Default)]
struct Connections {
    /// The hosts of instances.
    hosts: BTreeMap<IpAddr, String>,
    /// The host that carries the connections of all other nodes.
    suite: Option<String>,
    /// Dropping a sender closes its connection.
    open: BTreeMap<u64, UnboundedSender<Chunks>>,
    last: u64,
}

impl<'a> Gateway<'a> {
    pub fn new(runtime: &'a Runtime, processes: Processes) -> Self {
        let connections = Connections { suite: processes.suite().map(str::to_owned), ..Connections::default() };
        let connections = Arc::new(Mutex::new(connections));
        Self { runtime, time: TimeHandle::current(), processes, nodes: BTreeMap::new(), connections, origin: None }
    }

    fn add_node(&mut self, name: &str) -> (NodeHandle, IpAddr) {
        let address = IpAddr::V4(Ipv4Addr::from_bits(ADDRESSES.to_bits() + self.nodes.len() as u32 + 1));
        let node = self.runtime.create_node().name(name).ip(address).build();
        NetSim::current().add_dns_record(name, address);
        self.nodes.insert(name.to_owned(), node.id());
        (node, address)
    }

    /// Makes the node of a broker, unless there is one.
    fn add_broker(&mut self, server: &str) {
        if !self.nodes.contains_key(server) {
            let accepting = accept(server.to_owned(), Arc::clone(&self.connections), self.processes.mailbox.clone());
            self.add_node(server).0.spawn(accepting);
        }
    }

    fn start(&mut self, host: String, start: u32) {
        let handle = self.runtime.handle();
        let node = if let Some(&id) = self.nodes.get(&host) {
            self.kill(id);
            handle.restart(id);
            handle.get_node(id).expect("a node of this runtime")
        } else {
            let (node, address) = self.add_node(&host);
            lock(&self.connections).hosts.insert(address, host.clone());
            node
        };
        self.processes.start(host, start, Arc::new(host::Node::new(node)), Arc::default());
    }

    fn signal(&self, host: &str, start: u32, signal: Signal) {
        let Some(life) = self.processes.life(host, start) else { return };
        let handle = self.runtime.handle();
        let id = self.nodes[host];
        match signal {
            Signal::Pause => handle.pause(id),
            Signal::Resume => handle.resume(id),
            Signal::Terminate if !life.handles_sigterm.load(Relaxed) => {
                // This kills the node, unless it waits for `madsim::signal::ctrl_c`.
                handle.send_ctrl_c(id);
                if handle.is_exit(id) {
                    self.processes.signal(host, start, signal);
                }
            }
            _ => self.processes.signal(host, start, signal),
        }
    }

    fn kill(&self, id: NodeId) {
        // Otherwise madsim drops the tasks of a paused node while it holds a lock.
        self.runtime.handle().resume(id);
        self.runtime.handle().kill(id);
    }

    /// Runs madsim until `elapsed`, or until there is an input.
    fn run_until(&self, elapsed: Duration) {
        let sleep = host::sleep_until(&self.time, elapsed);
        let mailbox = self.processes.mailbox.clone();
        let wait = async move { drop(select(pin!(mailbox.filled()), sleep).await) };
        if let Err(world::Panic { message }) = world::quietly(|| self.runtime.block_on(wait)) {
            self.processes.mailbox.panicked("madsim", message);
        }
    }
}

impl Outside for Gateway<'_> {
    fn date_ms(&mut self) -> i64 {
        host::date_ms(&self.time)
    }

    fn wait(&mut self, now: Time, next: Option<Time>) -> Option<(Time, Input)> {
        let (began, origin) = *self.origin.get_or_insert((self.time.elapsed(), now));
        // Without a next event the world is stalled, unless an input is there.
        let due = began + Duration::from_nanos(next.unwrap_or(now).0 - origin.0);
        if self.processes.mailbox.is_empty() && self.time.elapsed() < due {
            self.run_until(due.max(self.time.elapsed() + STEP));
        }
        let (at, input) = self.processes.mailbox.pop(now.max(origin + (self.time.elapsed() - began)), next)?;
        // The tasks that a process has spawned with madsim end with it.
        if let Input::Exited { host, start, .. } = &input
            && self.processes.life(host, *start).is_some()
        {
            self.kill(self.nodes[host]);
        }
        Some((at, input))
    }

    fn put(&mut self, output: Output) {
        match output {
            // A node accepts in every state of its port. The relay then closes the connection, or holds it.
            Output::Port { server, .. } => {
                self.add_broker(&server);
                self.processes.add_broker(&server);
            }
            Output::Start { host, start } => self.start(host, start),
            Output::Signal { host, start, signal } => self.signal(&host, start, signal),
            Output::Response { connection, response } => {
                // The addresses of the world hold in madsim too.
                let frame = response.into_frame(&mut |server| {
                    self.add_broker(server);
                    None
                });
                if let Some(open) = lock(&self.connections).open.get(&connection) {
                    drop(open.send(frame));
                }
            }
            Output::Close { connection, .. } => drop(lock(&self.connections).open.remove(&connection)),
            Output::Reply { id, text, .. } => self.processes.mailbox.reply(id, text),
            _ => {}
        }
    }
}

impl Drop for Gateway<'_> {
    /// Lets madsim drop the tasks, whose destructors may need its runtime.
    fn drop(&mut self) {
        for id in self.nodes.values() {
            self.kill(*id);
        }
        self.run_until(Duration::ZERO);
    }
}

/// The task of a broker's node.
async fn accept(server: String, connections: Arc<Mutex<Connections>>, mailbox: Mailbox) {
    let listener = TcpListener::bind((Ipv4Addr::UNSPECIFIED, sim::PORT)).await.expect("a free port on a new node");
    while let Ok((stream, peer)) = listener.accept().await {
        let mut known = lock(&connections);
        let Some(host) = known.hosts.get(&peer.ip()).or(known.suite.as_ref()).cloned() else {
            let why = "is no instance; only a program with `once = true` can have nodes of its own";
            mailbox.push(Input::Interrupted { why: format!("the node of madsim at {} {why}", peer.ip()) });
            continue;
        };
        let (sender, responses) = unbounded_channel();
        known.last += 1;
        let connection = known.last;
        known.open.insert(connection, sender);
        mailbox.push(Input::Connected { connection, host, server: server.clone() });
        let connections = Arc::clone(&connections);
        let mailbox = mailbox.clone();
        madsim::task::spawn(async move {
            carry(connection, stream, responses, &mailbox).await;
            lock(&connections).open.remove(&connection);
            mailbox.push(Input::Closed { connection });
        });
    }
}

/// Passes bytes both ways until one side closes the connection.
async fn carry(connection: u64, stream: TcpStream, mut responses: UnboundedReceiver<Chunks>, mailbox: &Mailbox) {
    let Ok(Connection { mut reader, mut writer, .. }) = stream::connection(stream) else { return };
    let requests = async {
        let mut pieces = VecDeque::new();
        while let Ok(1..) = reader.read(&mut pieces, usize::MAX).await {
            for bytes in pieces.drain(..) {
                mailbox.push(Input::Bytes { connection, bytes });
            }
        }
    };
    let responses = async {
        // After a failed write, requests that were sent before the peer closed may still arrive.
        while let Some(frame) = responses.recv().await {
            drop(writer.write_chunks(frame).await);
        }
    };
    select(pin!(requests), pin!(responses)).await;
}
