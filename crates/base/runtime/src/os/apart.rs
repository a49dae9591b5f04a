//! Threads for long computations, apart from those that run tasks.

use std::future::Future;
use std::panic::{AssertUnwindSafe, resume_unwind};
use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex, mpsc};

use futures_util::FutureExt;
use futures_util::future::{Either, select};
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, oneshot};

use crate::sync::lock;

/// How many computations for requests run at a time. It bounds the memory that they need.
pub(super) const COMPUTE_THREADS: usize = 2;

/// How many pieces of background work run at a time.
pub(super) const BACKGROUND_THREADS: usize = 8;

type Job = Box<dyn FnOnce() + Send>;

/// A limited number of threads. Work waits for one in the order of its arrival.
///
/// They are always the same ones, not those of the runtime's pool: an allocator keeps tens of megabytes for each thread
/// that has done such work.
pub(crate) struct Apart {
    runtime: Handle,
    free: Arc<Semaphore>,
    /// The threads that have been started and have no work. Each ends when its sender is dropped.
    idle: Arc<Mutex<Vec<mpsc::Sender<Job>>>>,
}

impl Apart {
    pub(super) fn new(threads: usize) -> Self {
        Self { runtime: Handle::current(), free: Arc::new(Semaphore::new(threads)), idle: Arc::default() }
    }

    /// Runs `work` on one of the threads. Its panic is the caller's. If the caller is dropped, `work` ends at its next
    /// suspension point.
    pub(crate) async fn run<T: Send + 'static>(&self, work: Pin<Box<dyn Future<Output = T> + Send>>) -> T {
        let permit = Arc::clone(&self.free).acquire_owned().await.expect("it is never closed");
        let (mut sender, result) = oneshot::channel();
        let thread = lock(&self.idle).pop().unwrap_or_else(start_thread);
        let runtime = self.runtime.clone();
        let idle = Arc::clone(&self.idle);
        let own = thread.clone();
        let job = Box::new(move || {
            let ended = runtime.block_on(async {
                match select(pin!(sender.closed()), AssertUnwindSafe(work).catch_unwind()).await {
                    Either::Left(_) => None,
                    Either::Right((ended, _)) => Some(ended),
                }
            });
            lock(&idle).push(own);
            drop(permit);
            if let Some(ended) = ended {
                drop(sender.send(ended));
            }
        });
        thread.send(job).expect("a thread waits for jobs as long as it has a sender");
        match result.await {
            Ok(ended) => ended.unwrap_or_else(|panic| resume_unwind(panic)),
            // The runtime is ending, and the caller with it.
            Err(_) => std::future::pending().await,
        }
    }
}

fn start_thread() -> mpsc::Sender<Job> {
    let (sender, jobs) = mpsc::channel::<Job>();
    let builder = std::thread::Builder::new().name("wavetank-apart".to_owned());
    builder
        .spawn(move || {
            for job in jobs {
                job();
            }
        })
        .expect("room for one of a few threads");
    sender
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
    use std::sync::{Arc, Barrier};

    use super::COMPUTE_THREADS;

    #[test]
    fn computations_run_side_by_side_in_a_limited_number() {
        let most = crate::os::run(".", Some(1), |env| async move {
            let running = Arc::new(AtomicUsize::new(0));
            let all_there = Arc::new(Barrier::new(COMPUTE_THREADS));
            let work = (0..8 * COMPUTE_THREADS).map(|_| {
                let running = Arc::clone(&running);
                let all_there = Arc::clone(&all_there);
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
    fn computations_one_after_the_other_use_one_thread() {
        crate::os::run(".", Some(1), |env| async move {
            let first = env.compute(|| std::thread::current().id()).await;
            for _ in 0..10 {
                assert_eq!(env.compute(|| std::thread::current().id()).await, first);
            }
        });
    }

    #[test]
    #[should_panic(expected = "in the work")]
    fn the_panic_of_a_computation_is_the_callers() {
        crate::os::run(".", Some(1), |env| async move { env.compute(|| assert_eq!(1, 2, "in the work")).await });
    }
}
