//! Where commands arrive, from outside and from inside, and where those wait whose event has not come.

use std::pin::pin;
use std::sync::Arc;

use futures_util::future::select;
use program_host::Bridge;
use scenario::Scenario;
use tokio::sync::{Notify, oneshot};

use crate::control::handle::{Control, Function, Host, OnStart, Order};
use crate::control::messages::{Error, ErrorKind, Request, Response};
use crate::control::open::is_open;
use crate::control::waits::Wait;

/// The way back to whoever gave a command.
pub(crate) enum ReplyTo {
    Outside(Bridge, u64),
    Inside(oneshot::Sender<Result<Response, Error>>),
}

impl ReplyTo {
    pub fn reply(self, response: Result<Response, Error>) {
        match self {
            Self::Outside(bridge, id) => bridge.reply(id, json(&response), true),
            // The function may have given up waiting.
            Self::Inside(sender) => drop(sender.send(response)),
        }
    }
}

fn json(response: &Result<Response, Error>) -> String {
    serde_json::to_string(response).expect("a response has only texts as keys")
}

pub(crate) enum Command {
    Request(Request, ReplyTo),
    Host(String, OnStart, oneshot::Sender<Result<Host, Error>>),
}

pub(crate) struct CommandQueue {
    control: Control,
    pub bridge: Option<Bridge>,
    /// Notified of a command from inside, and of an event.
    pub wake: Arc<Notify>,
    /// Notified when the verdict is asked for. `None` if the run ends by itself.
    pub verdict: Option<Arc<Notify>>,
    /// How many phases the scenario has of its own.
    pub own_phases: usize,
    pub waits: Vec<(Wait, ReplyTo)>,
}

impl CommandQueue {
    pub fn new(bridge: Option<Bridge>, scenario: &Scenario) -> Self {
        let own_phases = scenario.phases.len() - usize::from(is_open(scenario));
        let wake = Arc::default();
        let verdict = is_open(scenario).then(Arc::default);
        Self { control: Control::new(Arc::clone(&wake)), bridge, wake, verdict, own_phases, waits: Vec::new() }
    }

    /// Runs the function, if there is one. It ends when that returns, or when the verdict is asked for.
    pub fn until_over<'a>(&self, function: Option<Function<'a>>) -> impl Future<Output = ()> + use<'a> {
        let control = self.control.clone();
        let verdict = self.verdict.clone().unwrap_or_default();
        async move {
            match function {
                Some(function) => _ = select(function(control), pin!(verdict.notified())).await,
                None => verdict.notified().await,
            }
        }
    }

    /// Waits until there may be something to do.
    pub async fn called(&self) {
        match &self.bridge {
            Some(bridge) => _ = select(pin!(bridge.commanded()), pin!(self.wake.notified())).await,
            None => self.wake.notified().await,
        }
    }

    /// The oldest command that was not taken yet.
    pub fn take(&self) -> Option<Command> {
        while let Some((bridge, (id, text))) = self.bridge.as_ref().and_then(|it| Some((it, it.take_command()?))) {
            let reply_to = ReplyTo::Outside(bridge.clone(), id);
            match serde_json::from_str(&text) {
                Ok(request) => return Some(Command::Request(request, reply_to)),
                Err(error) => reply_to.reply(Err(ErrorKind::Invalid.because(format!("invalid command: {error}")))),
            }
        }
        Some(match self.control.take()? {
            Order::Request(request, sender) => Command::Request(request, ReplyTo::Inside(sender)),
            Order::Host(name, on_start, sender) => Command::Host(name, on_start, sender),
        })
    }

    /// Refuses the commands that wait, and all further ones.
    pub fn close(self) {
        self.control.close();
        for (_, reply_to) in self.waits {
            reply_to.reply(Err(Error::ended()));
        }
        if let Some(bridge) = &self.bridge {
            bridge.refuse_commands(json(&Err(Error::ended())));
        }
    }
}
