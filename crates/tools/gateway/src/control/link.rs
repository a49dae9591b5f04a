//! Carries commands from other threads to the world's, and their replies back.

use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::UnixStream;
use std::sync::{Arc, mpsc};

use collections::SortedMap;
use program_host::Input;
use serde_json::Value;
use sim::control::{Error, ErrorKind, Request};
use tokio::sync::oneshot;

struct Reply {
    text: String,
    /// `bootstrap.servers` of each host that has ports.
    bootstraps: BTreeMap<String, String>,
}

struct Command {
    text: String,
    reply_to: oneshot::Sender<Reply>,
}

/// The end in the gateway. Its descriptor is readable when there are commands.
pub struct Link {
    commands: mpsc::Receiver<Command>,
    wake: UnixStream,
    last_id: u64,
    waiting: SortedMap<u64, oneshot::Sender<Reply>>,
}

/// The end on other threads. A byte on `wake` ends the `poll` of the gateway.
#[derive(Clone)]
pub struct CommandSender {
    commands: mpsc::Sender<Command>,
    wake: Arc<UnixStream>,
}

pub fn pair() -> io::Result<(Link, CommandSender)> {
    let (wake_reader, wake_writer) = UnixStream::pair()?;
    wake_reader.set_nonblocking(true)?;
    wake_writer.set_nonblocking(true)?;
    let (sender, commands) = mpsc::channel();
    let link = Link { commands, wake: wake_reader, last_id: 0, waiting: SortedMap::new() };
    Ok((link, CommandSender { commands: sender, wake: Arc::new(wake_writer) }))
}

impl Link {
    /// Appends the commands that have come.
    pub fn read(&mut self, inputs: &mut Vec<Input>) {
        drop(self.wake.read(&mut [0; 256]));
        for Command { text, reply_to } in self.commands.try_iter() {
            self.last_id += 1;
            self.waiting.insert(self.last_id, reply_to);
            inputs.push(Input::Command { id: self.last_id, text });
        }
    }

    pub fn reply(&mut self, id: u64, text: String, bootstraps: BTreeMap<String, String>) {
        if let Some(reply_to) = self.waiting.remove(&id) {
            // The client may have gone.
            drop(reply_to.send(Reply { text, bootstraps }));
        }
    }
}

impl AsFd for Link {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.wake.as_fd()
    }
}

impl CommandSender {
    /// The response to a request. A client host in it gets its real addresses.
    pub async fn ask(&self, request: &Request) -> Result<Value, Error> {
        let (reply_to, reply) = oneshot::channel();
        let text = serde_json::to_string(request).expect("a request is JSON");
        drop(self.commands.send(Command { text, reply_to }));
        // If the socket is full, the gateway wakes up anyway.
        drop((&*self.wake).write(&[0]));
        let Reply { text, bootstraps } = reply.await.map_err(|_| ErrorKind::Ended.because("the run is over"))?;
        let mut response = serde_json::from_str::<Result<Value, Error>>(&text).expect("a reply is JSON")?;
        let add_bootstrap = |host: &mut Value, key: &str| {
            if let Some(bootstrap) = host[key].as_str().and_then(|name| bootstraps.get(name)) {
                host["bootstrap"] = bootstrap.as_str().into();
            }
        };
        match request {
            Request::Client(_) => add_bootstrap(&mut response, "host"),
            Request::Status => {
                for host in response["hosts"].as_array_mut().into_iter().flatten() {
                    add_bootstrap(host, "name");
                }
            }
            _ => {}
        }
        Ok(response)
    }
}
