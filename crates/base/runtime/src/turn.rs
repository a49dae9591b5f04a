//! Long work on a thread that other tasks need, too.
//!
//! A task keeps its thread until it waits. In a simulated world only charged work takes time, and the hardware model
//! shares out the cores, so nothing here has an effect there.

use std::time::Duration;

use protocol::Monotonic;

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

    /// If the turn is over, lets others run and begins the next one.
    pub async fn proceed(&mut self, env: &Env) {
        if self.is_over(env) {
            tokio::task::yield_now().await;
            *self = Self::begin(env);
        }
    }
}
