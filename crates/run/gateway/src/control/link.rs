//! Carries commands from other threads to the world's, and their replies back.

use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::UnixStream;
use std::sync::{Arc, mpsc};

use program_host::Input;
use serde_json::Value;
use sim::control::{Error, ErrorKind, Request};
use tokio::sync::oneshot;

/// The text of a reply, and `bootstrap.servers` of each host that has ports.
type Reply = (String, BTreeMap<String, String>);
type Command = (String, oneshot::Sender<Reply>);

/// The end in the gateway. Its descriptor is readable when there are commands.
pub struct Link {
    commands: mpsc::Receiver<Command>,
    bell: UnixStream,
    last_id: u64,
    waiting: BTreeMap<u64, oneshot::Sender<Reply>>,
}

/// The end on other threads.
#[derive(Clone)]
pub struct Asker {
    commands: mpsc::Sender<Command>,
    bell: Arc<UnixStream>,
}

pub fn pair() -> io::Result<(Link, Asker)> {
    let (rung, ringing) = UnixStream::pair()?;
    rung.set_nonblocking(true)?;
    ringing.set_nonblocking(true)?;
    let (sender, commands) = mpsc::channel();
    let link = Link { commands, bell: rung, last_id: 0, waiting: BTreeMap::new() };
    Ok((link, Asker { commands: sender, bell: Arc::new(ringing) }))
}

impl Link {
    /// Appends the commands that have come.
    pub fn read(&mut self, inputs: &mut Vec<Input>) {
        drop(self.bell.read(&mut [0; 256]));
        for (text, reply) in self.commands.try_iter() {
            self.last_id += 1;
            self.waiting.insert(self.last_id, reply);
            inputs.push(Input::Command { id: self.last_id, text });
        }
    }

    pub fn reply(&mut self, id: u64, text: String, bootstraps: BTreeMap<String, String>) {
        // The client may have gone.
        drop(self.waiting.remove(&id).map(|reply| reply.send((text, bootstraps))));
    }
}

impl AsFd for Link {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.bell.as_fd()
    }
}

impl Asker {
    /// The response to a request. A client host in it gets its real addresses.
    pub async fn ask(&self, request: &Request) -> Result<Value, Error> {
        let (sender, reply) = oneshot::channel();
        drop(self.commands.send((serde_json::to_string(request).expect("a request is JSON"), sender)));
        // If the socket is full, the bell is ringing anyway.
        drop((&*self.bell).write(&[0]));
        let (text, bootstraps) = reply.await.map_err(|_| ErrorKind::Ended.because("the run is over"))?;
        let mut response = serde_json::from_str::<Result<Value, Error>>(&text).expect("a reply is JSON")?;
        let add_bootstrap = |host: &mut Value, key: &str| {
            if let Some(bootstrap) = host[key].as_str().and_then(|name| bootstraps.get(name)) {
                host["bootstrap"] = bootstrap.as_str().into();
            }
        };
        match request {
            Request::Client(_) => add_bootstrap(&mut response, "host"),
            Request::Status => {
                response["hosts"].as_array_mut().into_iter().flatten().for_each(|host| add_bootstrap(host, "name"));
            }
            _ => {}
        }
        Ok(response)
    }
}
