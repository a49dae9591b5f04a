//! Passes the messages of connections on, as [`Links`] decides. It knows the sender by its client id.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::{join, select};
use history::hosts::host_of;
use protocol::{ApiKey, Bytes, Chunks, Monotonic, NodeId};
use runtime::{Address, Connection, Env, Listener, ReadHalf, WriteHalf, lock};
use tokio::sync::{Notify, mpsc};
use transport::{FRAME_BYTES_MAX, FrameDecoder, RequestHeader};

use super::links::{Links, Rule, Way};
use super::names::Names;

/// How often a message that is held looks whether it may go on.
const LOOK: Duration = Duration::from_millis(2);

/// The most messages that wait in one direction of a connection. Then the sender has to wait.
const WAITING: usize = 256;

/// The most bytes that are read at once.
const READ: usize = 1 << 20;

/// Clones share the proxy.
#[derive(Clone)]
pub struct Proxy {
    env: Env,
    names: Names,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    links: Links,
    /// The way of each connection's requests, and what ends it.
    connections: Vec<(Way, Arc<Notify>)>,
}

/// The requests of a connection without a response: their correlation ids and APIs.
type Asked = Mutex<BTreeMap<i32, ApiKey>>;

struct Frames(ReadHalf, FrameDecoder);

impl Frames {
    /// `None` at the end of the stream, or if it is not Kafka's protocol.
    async fn next(&mut self) -> Option<Chunks> {
        let mut pieces = VecDeque::new();
        loop {
            if let Some(frame) = self.1.next_frame().ok()? {
                return Some(frame);
            }
            self.0.read(&mut pieces, READ).await.ok().filter(|read| *read > 0)?;
            pieces.drain(..).for_each(|piece| self.1.push(piece));
        }
    }
}

impl Proxy {
    pub fn new(env: &Env, names: &Names) -> Self {
        Self { env: env.clone(), names: names.clone(), state: Arc::default() }
    }

    /// Listens on the loopback interface for connections that are meant for a listener of a host. Returns the address.
    pub async fn stand_for(&self, host: &str, real: Address, is_controller: bool) -> io::Result<Address> {
        let listener = self.env.listen(Address::new("127.0.0.1", 0)).await?;
        let local = listener.local();
        let way = Way { from: String::new(), to: host.to_owned(), answers: false, is_controller };
        self.env.spawn_detached("proxy", self.clone().accept(listener, real, way));
        Ok(local)
    }

    pub(super) fn begin(&self, index: usize, rule: Rule) {
        let State { links, connections } = &mut *lock(&self.state);
        for (_, reset) in connections.iter().filter(|(way, _)| rule.resets(way)) {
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

    async fn accept(self, mut listener: Listener, real: Address, way: Way) {
        loop {
            match listener.accept().await {
                Ok(near) => {
                    let relay = self.clone().relay(near, real.clone(), way.clone());
                    self.env.spawn_detached("proxied connection", async move { _ = relay.await });
                }
                Err(_) => self.env.sleep(LOOK).await,
            }
        }
    }

    /// The host of a client id: a node's own clients have its id in their names.
    fn sender(&self, client_id: &str) -> String {
        let rest = ["replica-", "broker-", "raft-client-"].into_iter().find_map(|start| client_id.strip_prefix(start));
        let node = rest.and_then(|rest| rest.split('-').next()?.parse().ok());
        node.map_or_else(|| self.names.shown(client_id).to_owned(), |node| host_of(NodeId(node)))
    }

    async fn relay(self, near: Connection, real: Address, mut way: Way) -> Option<()> {
        let mut requests = Frames(near.reader, FrameDecoder::new(FRAME_BYTES_MAX));
        let first = requests.next().await?;
        way.from = self.sender(RequestHeader::parse(&first).ok()?.0.client_id.as_deref().unwrap_or_default());
        if lock(&self.state).links.refuses(&way) {
            return None;
        }
        let back = Way { from: way.to.clone(), to: way.from.clone(), answers: true, ..way.clone() };
        // A silent host refuses no connection either.
        self.await_passage(&way).await;
        let far = self.env.connect(real).await.ok()?;
        let responses = Frames(far.reader, FrameDecoder::new(FRAME_BYTES_MAX));
        let reset = Arc::new(Notify::new());
        lock(&self.state).connections.push((way.clone(), Arc::clone(&reset)));
        let asked = Asked::default();
        let there = self.pass(requests, Some(first), far.writer, &way, &asked);
        let here = self.pass(responses, None, near.writer, &back, &asked);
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
        way: &Way,
        asked: &Asked,
    ) {
        let (sender, mut waiting) = mpsc::channel(WAITING);
        let reading = async move {
            loop {
                let frame = if let Some(first) = first.take() { first } else { frames.next().await? };
                let api = api_of(&frame, way, asked);
                let arrival = lock(&self.state).links.arrival(way, api, frame.len(), self.env.mono().0)?;
                sender.send((Monotonic(arrival), frame)).await.ok()?;
            }
        };
        let writing = async move {
            while let Some((arrival, frame)) = waiting.recv().await {
                if arrival > self.env.mono() {
                    self.env.sleep_until(arrival).await;
                }
                self.await_passage(way).await;
                let size = u32::try_from(frame.len()).expect("the decoder limits it").to_be_bytes();
                let mut list = frame.into_list();
                list.push_front(Bytes::copy_from_slice(&size));
                writer.write(&mut list).await.ok()?;
            }
            // The end of the stream does not pass a cut either.
            self.await_passage(way).await;
            Some(())
        };
        let _: (Option<()>, _) = join(reading, writing).await;
    }

    async fn await_passage(&self, way: &Way) {
        let mut is_new = true;
        while lock(&self.state).links.holds(way, self.env.mono().0, std::mem::take(&mut is_new)) {
            self.env.sleep(LOOK).await;
        }
    }
}

/// The API of a request, or of the request that a response belongs to.
fn api_of(frame: &Chunks, way: &Way, asked: &Asked) -> Option<ApiKey> {
    let mut asked = lock(asked);
    if way.answers {
        let mut id = [0; 4];
        frame.copy_to(&mut id);
        return asked.remove(&i32::from_be_bytes(id));
    }
    let (header, _) = RequestHeader::parse(frame).ok()?;
    asked.insert(header.correlation_id, header.api_key);
    // Requests with acks=0 get no response.
    if asked.len() > 4 * WAITING {
        asked.pop_first();
    }
    Some(header.api_key)
}
