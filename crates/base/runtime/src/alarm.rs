//! Timeouts.

use std::future::{Future, poll_fn};
use std::pin::{Pin, pin};
use std::task::{Context, Poll};
use std::time::Duration;

use protocol::Monotonic;

use crate::env::Env;
use crate::timer::Sleep;

/// The time was up before the future ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("timeout")]
pub struct Elapsed;

impl Env {
    /// Runs `future` for at most `duration`, then drops it.
    pub async fn timeout<F: Future>(&self, duration: Duration, future: F) -> Result<F::Output, Elapsed> {
        self.timeout_at(self.mono() + duration, future).await
    }

    /// Runs `future` until `at` at the latest, then drops it. If both are ready at once, the future wins.
    pub async fn timeout_at<F: Future>(&self, at: Monotonic, future: F) -> Result<F::Output, Elapsed> {
        Alarm::new(self).timeout_at(at, future).await
    }
}

/// A timer for code that waits again and again, each time until another instant. It is set again only if it would ring
/// too late.
pub struct Alarm {
    env: Env,
    /// Invariant: the sleep ends at the instant beside it.
    set: Option<(Monotonic, Sleep)>,
}

impl Alarm {
    /// Makes an alarm that is not set.
    pub fn new(env: &Env) -> Self {
        Self { env: env.clone(), set: None }
    }

    /// Runs `future` until `at` at the latest, then drops it. If both are ready at once, the future wins.
    pub async fn timeout_at<F: Future>(&mut self, at: Monotonic, future: F) -> Result<F::Output, Elapsed> {
        let mut future = pin!(future);
        poll_fn(|cx| match future.as_mut().poll(cx) {
            Poll::Ready(output) => Poll::Ready(Ok(output)),
            Poll::Pending => self.poll(cx, at).map(|()| Err(Elapsed)),
        })
        .await
    }

    fn poll(&mut self, cx: &mut Context<'_>, at: Monotonic) -> Poll<()> {
        loop {
            let (until, sleep) = match &mut self.set {
                Some(set) if set.0 <= at => set,
                other => other.insert((at, self.env.sleep_until(at))),
            };
            if Pin::new(sleep).poll(cx).is_pending() {
                return Poll::Pending;
            }
            let until = *until;
            self.set = None;
            if until == at {
                return Poll::Ready(());
            }
        }
    }
}
