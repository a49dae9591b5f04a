//! The commands of `simctl ctl`, from a process of a test. They take the same way as those of a real program.

use serde_json::Value;
use sim::control::{self, Request, Since};

use crate::error::Error;
use crate::test::process::Process;

/// Commands are carried out while the phases pass. Each fails with [`Error::Command`] if it has a mistake, or if the
/// last phase ends first.
impl Process {
    /// Begins a fault, and returns its label. `keys` are those of a line of `faults`, without `at`:
    /// `kill = "leader(orders/0)", restart_after = "5s"`.
    pub async fn fault(&self, keys: &str) -> Result<String, Error> {
        self.ask(keys, Request::Fault(keys.to_owned())).await.map(|fault| text(&fault["label"]))
    }

    /// Ends the fault with this label, or `all`.
    pub async fn heal(&self, label: &str) -> Result<(), Error> {
        self.ask(label, Request::Heal(label.to_owned())).await.map(drop)
    }

    /// How often the fault with this label has had an effect.
    pub async fn hits(&self, label: &str) -> Result<u64, Error> {
        self.ask(label, Request::Hits(label.to_owned())).await.map(|fault| fault["hits"].as_u64().expect("a count"))
    }

    /// Waits for an event that `on` takes, or for `whole`, and returns its host: for `leader_changed(orders/0)` the new
    /// leader. With the label of a fault as `since`, an event counts from that fault's beginning on, else from now on.
    pub async fn wait(&self, event: &str, since: Option<&str>) -> Result<String, Error> {
        let since = since.map_or(Since::Now, |label| Since::Fault(label.to_owned()));
        let request = Request::Wait { event: event.to_owned(), since, timeout_ns: u64::MAX };
        self.ask(event, request).await.map(|event| text(&event["host"]))
    }

    /// Hosts, leaders, ISRs, groups, lag and faults, as `GET /v1/cluster` has them.
    pub async fn status(&self) -> Result<Value, Error> {
        self.ask("status", Request::Status).await
    }

    /// A list of the next events after the one with the `number` `after`. The first has the number 1.
    pub async fn events(&self, after: u64) -> Result<Value, Error> {
        self.ask("events", Request::Events { after, timeout_ns: 0 }).await
    }

    /// The run so far with its faults, as the text of a scenario.
    pub async fn export(&self) -> Result<String, Error> {
        self.ask("export", Request::Export).await.map(|scenario| text(&scenario))
    }

    /// `about` is for the message of an error.
    async fn ask(&self, about: &str, request: Request) -> Result<Value, Error> {
        let reply = self.life.mailbox.command(serde_json::to_string(&request).expect("plain data")).await;
        let reply: Result<Value, control::Error> = serde_json::from_str(&reply).expect("a reply of the same build");
        reply.map_err(|error| Error::Command(format!("`{about}`: {error}")))
    }
}

fn text(value: &Value) -> String {
    value.as_str().expect("a text").to_owned()
}
