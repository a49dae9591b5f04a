//! Commands from a function that runs inside the world.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use protocol::run_time::nanos;
use runtime::{Address, Env, lock};
use tokio::sync::{Notify, oneshot};

use crate::control::messages::{Error, Event, Fault, Request, Response, Since, Status};

/// Runs from the beginning of the first phase. The run is healed and checked when it returns.
pub type Function<'a> = Box<dyn FnOnce(Control) -> Pin<Box<dyn Future<Output = ()> + 'a>> + 'a>;

/// What a client host does whenever it starts.
pub(crate) type OnStart = Box<dyn Fn(&Env) + Send>;

/// Gives commands to a run. Clones are handles of the same run, and work on any of its hosts.
#[derive(Clone)]
pub struct Control {
    /// `None` when the phases are over.
    orders: Arc<Mutex<Option<VecDeque<Order>>>>,
    wake: Arc<Notify>,
}

/// A client host of the world.
#[derive(Clone)]
pub struct Host {
    /// The client's name in faults.
    pub name: String,
    /// Its present process.
    pub env: Env,
    /// The addresses of the brokers.
    pub bootstrap: Vec<Address>,
}

/// A command with the way back.
pub(crate) enum Order {
    Request(Request, oneshot::Sender<Result<Response, Error>>),
    Host(String, OnStart, oneshot::Sender<Result<Host, Error>>),
}

/// Sends a request, and takes its response out of the only variant that it can have.
macro_rules! ask {
    ($control:expr, $request:expr, $variant:ident) => {
        $control.order(|reply| Order::Request($request, reply)).await.map(|response| match response {
            Response::$variant(content) => content,
            other => unreachable!("{other:?} is no response to this request"),
        })
    };
}

impl Control {
    pub(crate) fn new(wake: Arc<Notify>) -> Self {
        Self { orders: Arc::new(Mutex::new(Some(VecDeque::new()))), wake }
    }

    pub(crate) fn take(&self) -> Option<Order> {
        lock(&self.orders).as_mut()?.pop_front()
    }

    pub(crate) fn close(&self) {
        *lock(&self.orders) = None;
    }

    async fn order<T>(&self, order: impl FnOnce(oneshot::Sender<Result<T, Error>>) -> Order) -> Result<T, Error> {
        let (reply, response) = oneshot::channel();
        lock(&self.orders).as_mut().ok_or_else(Error::ended)?.push_back(order(reply));
        self.wake.notify_one();
        response.await.map_err(|_| Error::ended())?
    }

    /// Adds the client host `NAME-1`, which faults can name. `on_start` is called now and after each restart.
    pub async fn host(&self, name: &str, on_start: impl Fn(&Env) + Send + 'static) -> Result<Host, Error> {
        self.order(|reply| Order::Host(name.to_owned(), Box::new(on_start), reply)).await
    }

    /// Hosts, partitions, groups and faults.
    pub async fn status(&self) -> Result<Status, Error> {
        ask!(self, Request::Status, Status)
    }

    /// Begins a fault: `kill = "leader(orders/0)", restart_after = "5s"`.
    pub async fn fault(&self, keys: &str) -> Result<Fault, Error> {
        ask!(self, Request::Fault(keys.to_owned()), Fault)
    }

    /// The fault with this label, with the number of its effects.
    pub async fn hits(&self, label: &str) -> Result<Fault, Error> {
        ask!(self, Request::Hits(label.to_owned()), Fault)
    }

    /// Ends the fault with this label, or `all`.
    pub async fn heal(&self, label: &str) -> Result<Fault, Error> {
        ask!(self, Request::Heal(label.to_owned()), Fault)
    }

    /// Waits for an event that `on` takes, or for a state: `whole`, `stable(GROUP)`, `caught_up(GROUP)` or
    /// `phases_ended`.
    pub async fn wait(&self, event: &str, since: Since, timeout: Duration) -> Result<Event, Error> {
        let timeout_ns = nanos(timeout);
        ask!(self, Request::Wait { event: event.to_owned(), since, timeout_ns }, Event)
    }

    /// The events after the one with this number; at most a thousand.
    pub async fn events(&self, after: u64) -> Result<Vec<Event>, Error> {
        ask!(self, Request::Events { after, timeout_ns: 0 }, Events)
    }

    /// The run so far, as the text of a scenario.
    pub async fn export(&self) -> Result<String, Error> {
        ask!(self, Request::Export, Scenario)
    }
}
