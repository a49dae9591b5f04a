//! The inputs that the user's functions have for the world, and the way back for replies.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};

use program_host::{Input, Time};
use report::{Crash, CrashKind};
use runtime::lock;
use tokio::sync::{Notify, oneshot};

/// A queue of inputs. Clones are handles of the same queue.
#[derive(Clone, Default)]
pub(super) struct Mailbox {
    state: Arc<Mutex<State>>,
    filled: Arc<Notify>,
}

#[derive(Default)]
struct State {
    inputs: VecDeque<Input>,
    /// Who waits for the reply to a command, by its id.
    reply_to: BTreeMap<u64, oneshot::Sender<String>>,
    commands: u64,
    /// The first panic of the run.
    panic: Option<Crash>,
}

impl Mailbox {
    pub fn push(&self, input: Input) {
        lock(&self.state).inputs.push_back(input);
        self.filled.notify_one();
    }

    /// Sends a command, and waits for its reply.
    pub async fn command(&self, text: String) -> String {
        let (sender, reply) = oneshot::channel();
        let id = {
            let state = &mut *lock(&self.state);
            state.commands += 1;
            state.reply_to.insert(state.commands, sender);
            state.commands
        };
        self.push(Input::Command { id, text });
        reply.await.expect("the mailbox keeps the sender")
    }

    pub fn reply(&self, id: u64, text: String) {
        let reply_to = lock(&self.state).reply_to.remove(&id);
        if let Some(reply_to) = reply_to {
            // Its process may have ended.
            drop(reply_to.send(text));
        }
    }

    /// Notes a panic, which ends the run.
    pub fn panicked(&self, host: &str, message: String) {
        // The fingerprint `crash/panic` is reserved for panics in the cluster.
        let crash = Crash { kind: CrashKind::Exit, at_ns: 0, host: host.to_owned(), message };
        lock(&self.state).panic.get_or_insert(crash);
        self.push(Input::Interrupted { why: format!("{host} panicked") });
    }

    pub fn panic(&self) -> Option<Crash> {
        lock(&self.state).panic.clone()
    }

    /// The oldest input, if `at` is before the world's next event.
    pub fn pop(&self, at: Time, next: Option<Time>) -> Option<(Time, Input)> {
        let mut state = lock(&self.state);
        if let Some(panic) = &mut state.panic
            && panic.at_ns == 0
        {
            panic.at_ns = at.0;
        }
        if next.is_some_and(|next| next <= at) {
            return None;
        }
        Some((at, state.inputs.pop_front()?))
    }

    #[cfg(all(madsim, feature = "madsim"))]
    pub fn is_empty(&self) -> bool {
        lock(&self.state).inputs.is_empty()
    }

    /// Waits until there is an input.
    #[cfg(all(madsim, feature = "madsim"))]
    pub async fn filled(&self) {
        while self.is_empty() {
            self.filled.notified().await;
        }
    }
}
