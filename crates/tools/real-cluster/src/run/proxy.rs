//! Passes the messages of connections on, as [`Links`] decides. It knows the sender by its client id.

use std::collections::VecDeque;
use std::io;
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use collections::SortedMap;
use futures_util::future::{join, select};
use history::hosts::host_of;
use protocol::run_time::Time;
use protocol::{ApiKey, Bytes, Chunks, Monotonic, NodeId};
use runtime::{Address, Connection, Env, Listener, ReadHalf, WriteHalf, lock};
use tokio::sync::{Notify, mpsc};
use transport::{FRAME_BYTES_MAX, FrameDecoder, RequestHeader};

use super::links::{Direction, Links, Rule};
use super::names::Names;

/// How often the proxy checks whether a message that is held may go on.
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// The most messages that wait in one direction of a connection. Then the sender has to wait.
const WAITING: usize = 256;

/// The most bytes that are read at once.
const READ: usize = 1 << 20;

/// Clones share the proxy.
#[derive(Clone)]
pub(crate) struct Proxy {
    env: Env,
    names: Names,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    links: Links,
    /// The direction of each connection's requests, and what ends it.
    connections: Vec<(Direction, Arc<Notify>)>,
}

/// The requests of a connection without a response: their correlation ids and APIs.
type PendingRequests = Mutex<SortedMap<i32, ApiKey>>;

struct Frames {
    reader: ReadHalf,
    decoder: FrameDecoder,
}

impl Frames {
    fn new(reader: ReadHalf) -> Self {
        Self { reader, decoder: FrameDecoder::new(FRAME_BYTES_MAX) }
    }

    /// `None` at the end of the stream, or if it is not Kafka's protocol.
    async fn next(&mut self) -> Option<Chunks> {
        let mut pieces = VecDeque::new();
        loop {
            if let Some(frame) = self.decoder.next_frame().ok()? {
                return Some(frame);
            }
            if self.reader.read(&mut pieces, READ).await.ok()? == 0 {
                return None;
            }
            for piece in pieces.drain(..) {
                self.decoder.push(piece);
            }
        }
    }
}

impl Proxy {
    pub fn new(env: &Env, names: &Names) -> Self {
        Self { env: env.clone(), names: names.clone(), state: Arc::default() }
    }

    fn now(&self) -> Time {
        Time(self.env.mono().0)
    }

    /// Listens on the loopback interface for connections that are meant for a listener of a host. Returns the address.
    pub async fn stand_for(&self, host: &str, real: Address, is_controller: bool) -> io::Result<Address> {
        let listener = self.env.listen(Address::new("127.0.0.1", 0)).await?;
        let local = listener.local();
        let direction = Direction { from: String::new(), to: host.to_owned(), is_response: false, is_controller };
        self.env.spawn_detached("proxy", self.clone().accept(listener, real, direction));
        Ok(local)
    }

    pub(super) fn begin(&self, index: usize, rule: Rule) {
        let State { links, connections } = &mut *lock(&self.state);
        for (_, reset) in connections.iter().filter(|(direction, _)| rule.resets(direction)) {
            *links.hits.entry(index).or_default() += 1;
            reset.notify_one();
        }
        links.rules.insert(index, rule);
    }

    /// Ends a fault, and returns its number of hits.
    pub(super) fn end(&self, index: usize) -> u64 {
        let links = &mut lock(&self.state).links;
        links.rules.remove(&index);
        links.hits.remove(&index).unwrap_or(0)
    }

    async fn accept(self, mut listener: Listener, real: Address, direction: Direction) {
        loop {
            match listener.accept().await {
                Ok(near) => {
                    let relay = self.clone().relay(near, real.clone(), direction.clone());
                    self.env.spawn_detached("proxied connection", async move { _ = relay.await });
                }
                Err(_) => self.env.sleep(POLL_INTERVAL).await,
            }
        }
    }

    /// The host of a client id: a node's own clients have its id in their names.
    fn sender(&self, client_id: &str) -> String {
        let starts = ["replica-", "broker-", "raft-client-", "AddPartitionsManager-client-"];
        let node = match starts.into_iter().find_map(|start| client_id.strip_prefix(start)) {
            Some(rest) => rest.split('-').next().and_then(|id| id.parse().ok()),
            // Kafka's requests to the controllers have only the id.
            None => client_id.parse().ok(),
        };
        node.map_or_else(|| self.names.shown(client_id).to_owned(), |node| host_of(NodeId(node)))
    }

    async fn relay(self, near: Connection, real: Address, mut direction: Direction) -> Option<()> {
        let mut requests = Frames::new(near.reader);
        let first = requests.next().await?;
        let (header, _) = RequestHeader::parse(&first).ok()?;
        direction.from = self.sender(header.client_id.as_deref().unwrap_or_default());
        if lock(&self.state).links.refuses(&direction) {
            return None;
        }
        let back = Direction {
            from: direction.to.clone(),
            to: direction.from.clone(),
            is_response: true,
            ..direction.clone()
        };
        // A silent host refuses no connection either.
        self.await_passage(&direction).await;
        let far = self.env.connect(real).await.ok()?;
        let responses = Frames::new(far.reader);
        let reset = Arc::new(Notify::new());
        lock(&self.state).connections.push((direction.clone(), Arc::clone(&reset)));
        let pending = PendingRequests::default();
        let there = self.pass(requests, Some(first), far.writer, &direction, &pending);
        let here = self.pass(responses, None, near.writer, &back, &pending);
        select(select(pin!(there), pin!(here)), pin!(reset.notified())).await;
        lock(&self.state).connections.retain(|(_, own)| !Arc::ptr_eq(own, &reset));
        Some(())
    }

    /// Passes messages on in their order, until the sender closes the connection or one is lost.
    async fn pass(
        &self,
        mut frames: Frames,
        mut first: Option<Chunks>,
        mut writer: WriteHalf,
        direction: &Direction,
        pending: &PendingRequests,
    ) {
        let (sender, mut waiting) = mpsc::channel(WAITING);
        let reading = async move {
            loop {
                let frame = if let Some(first) = first.take() { first } else { frames.next().await? };
                let api = api_of(&frame, direction, pending);
                let arrival = lock(&self.state).links.arrival(direction, api, frame.len(), self.now())?;
                sender.send((Monotonic(arrival.0), frame)).await.ok()?;
            }
        };
        let writing = async move {
            while let Some((arrival, frame)) = waiting.recv().await {
                if arrival > self.env.mono() {
                    self.env.sleep_until(arrival).await;
                }
                self.await_passage(direction).await;
                let size = u32::try_from(frame.len()).expect("the decoder limits it").to_be_bytes();
                let mut list = frame.into_list();
                list.push_front(Bytes::copy_from_slice(&size));
                writer.write(&mut list).await.ok()?;
            }
            // The end of the stream does not pass a cut either.
            self.await_passage(direction).await;
            Some(())
        };
        let _: (Option<()>, _) = join(reading, writing).await;
    }

    async fn await_passage(&self, direction: &Direction) {
        let mut is_new = true;
        while lock(&self.state).links.holds(direction, self.now(), std::mem::take(&mut is_new)) {
            self.env.sleep(POLL_INTERVAL).await;
        }
    }
}

/// The API of a request, or of the request that a response belongs to.
fn api_of(frame: &Chunks, direction: &Direction, pending: &PendingRequests) -> Option<ApiKey> {
    let mut pending = lock(pending);
    if direction.is_response {
        let mut id = [0; 4];
        frame.copy_to(&mut id);
        return pending.remove(&i32::from_be_bytes(id));
    }
    let (header, _) = RequestHeader::parse(frame).ok()?;
    pending.insert(header.correlation_id, header.api_key);
    // Requests with acks=0 get no response.
    if pending.len() > 4 * WAITING {
        pending.pop_first();
    }
    Some(header.api_key)
}
