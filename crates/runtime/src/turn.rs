//! Long work on a thread that other tasks need, too.
//!
//! A task keeps its thread until it waits. In a simulated world only charged work takes time, and the hardware model
//! shares out the cores, so nothing here has an effect there.

use std::pin::pin;
use std::task::{Context, Poll};
use std::time::Duration;

use protocol::Monotonic;
use tokio::runtime::{Handle, RuntimeFlavor};

use crate::env::Env;

/// How long a task may work before the others run.
const TURN: Duration = Duration::from_millis(1);

/// The time for which a task may keep its thread.
#[derive(Clone, Copy, Debug)]
pub struct Turn {
    /// `None` in a simulated world.
    end: Option<Monotonic>,
}

impl Turn {
    /// Begins a turn now.
    pub fn begin(env: &Env) -> Self {
        Self { end: matches!(env, Env::Os(_)).then(|| env.mono() + TURN) }
    }

    /// Whether the task should let others run.
    pub fn is_over(self, env: &Env) -> bool {
        self.end.is_some_and(|end| env.mono() >= end)
    }

    /// Pending if the turn is over. The task is then woken once sockets and other tasks have been looked after.
    pub fn poll_proceed(self, env: &Env, cx: &mut Context<'_>) -> Poll<()> {
        if self.is_over(env) { pin!(tokio::task::yield_now()).poll(cx) } else { Poll::Ready(()) }
    }

    /// If the turn is over, lets others run and begins the next one.
    pub async fn proceed(&mut self, env: &Env) {
        if self.is_over(env) {
            tokio::task::yield_now().await;
            *self = Self::begin(env);
        }
    }
}

impl Env {
    /// Does work that cannot be divided into turns. Another thread runs the tasks of this one meanwhile.
    pub fn blocking<T>(&self, work: impl FnOnce() -> T) -> T {
        match self {
            Self::Os(_) if Handle::current().runtime_flavor() == RuntimeFlavor::MultiThread => {
                tokio::task::block_in_place(work)
            }
            _ => work(),
        }
    }
}
