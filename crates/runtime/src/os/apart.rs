//! Threads for long computations, apart from those that run tasks.

use std::future::Future;
use std::panic::{AssertUnwindSafe, resume_unwind};
use std::pin::{Pin, pin};
use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::{Either, select};
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, oneshot};

/// How many computations for requests run at a time. It bounds the memory that they need.
pub(super) const COMPUTE_THREADS: usize = 2;

/// How many pieces of background work run at a time.
pub(super) const BACKGROUND_THREADS: usize = 8;

/// A limited number of threads. Work waits for one in the order of its arrival.
pub(crate) struct Apart {
    runtime: Handle,
    free: Arc<Semaphore>,
}

impl Apart {
    pub(super) fn new(threads: usize) -> Self {
        Self { runtime: Handle::current(), free: Arc::new(Semaphore::new(threads)) }
    }

    /// Runs `work` on one of the threads. Its panic is the caller's. If the caller is dropped, `work` ends at its next
    /// suspension point.
    pub(crate) async fn run<T: Send + 'static>(&self, work: Pin<Box<dyn Future<Output = T> + Send>>) -> T {
        let thread = Arc::clone(&self.free).acquire_owned().await.expect("it is never closed");
        let (mut sender, result) = oneshot::channel();
        let runtime = self.runtime.clone();
        drop(self.runtime.spawn_blocking(move || {
            let ended = runtime.block_on(async {
                match select(pin!(sender.closed()), AssertUnwindSafe(work).catch_unwind()).await {
                    Either::Left(_) => None,
                    Either::Right((ended, _)) => Some(ended),
                }
            });
            drop(thread);
            if let Some(ended) = ended {
                drop(sender.send(ended));
            }
        }));
        match result.await {
            Ok(ended) => ended.unwrap_or_else(|panic| resume_unwind(panic)),
            // The runtime is ending, and the caller with it.
            Err(_) => std::future::pending().await,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
    use std::sync::{Arc, Barrier};

    use super::COMPUTE_THREADS;

    #[test]
    fn computations_run_side_by_side_in_a_limited_number() {
        let most = crate::os::run(".", Some(1), |env| async move {
            let (running, all_there) = (Arc::new(AtomicUsize::new(0)), Arc::new(Barrier::new(COMPUTE_THREADS)));
            let work = (0..8 * COMPUTE_THREADS).map(|_| {
                let (running, all_there) = (Arc::clone(&running), Arc::clone(&all_there));
                env.compute(move || {
                    let now = running.fetch_add(1, SeqCst) + 1;
                    all_there.wait();
                    running.fetch_sub(1, SeqCst);
                    now
                })
            });
            futures_util::future::join_all(work).await.into_iter().max()
        });
        assert_eq!(most, Some(COMPUTE_THREADS));
    }

    #[test]
    #[should_panic(expected = "in the work")]
    fn the_panic_of_a_computation_is_the_callers() {
        crate::os::run(".", Some(1), |env| async move { env.compute(|| assert_eq!(1, 2, "in the work")).await });
    }
}
