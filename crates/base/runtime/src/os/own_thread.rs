//! A part of a process on a thread of its own, so that no other task delays it.

use std::sync::mpsc;

use tokio::runtime::Builder;
use tokio::sync::oneshot;

use crate::env::Env;

/// After how many polls of tasks the thread looks at sockets and timers.
const POLLS_BETWEEN_EVENTS: u32 = 7;

/// A thread that runs the tasks of its [`Env`], with the clock of the process. It ends with them when this is dropped.
/// In a simulated world there is no thread, and the tasks go on.
#[derive(Debug)]
pub struct OwnThread {
    env: Env,
    _alive: Option<oneshot::Sender<()>>,
}

impl OwnThread {
    /// Starts one thread for every `cores` cores of the machine, at least one and at most `most`.
    ///
    /// # Panics
    /// If there is no room for a thread or for its descriptors.
    pub fn start(env: &Env, name: &str, cores: usize, most: usize) -> Vec<Self> {
        let Env::Os(process) = env else { return vec![Self { env: env.clone(), _alive: None }] };
        let threads = std::thread::available_parallelism().map_or(1, |all| all.get() / cores).min(most).max(1);
        let start = |_| {
            let (alive, dropped) = oneshot::channel();
            let (sender, started) = mpsc::channel();
            let process = process.clone();
            let run = move || {
                let runtime = Builder::new_current_thread().enable_all().event_interval(POLLS_BETWEEN_EVENTS).build();
                runtime.expect("descriptors for a runtime").block_on(async {
                    drop(sender.send(Env::Os(process.on_this_runtime())));
                    let _dropped = dropped.await;
                });
            };
            std::thread::Builder::new().name(name.to_owned()).spawn(run).expect("room for one of a few threads");
            Self { env: started.recv().expect("the thread has started"), _alive: Some(alive) }
        };
        (0..threads).map(start).collect()
    }

    pub const fn env(&self) -> &Env {
        &self.env
    }

    /// The CPU time of the calling thread so far, in ns; 0 in a simulated world, and where the system does not tell.
    pub fn cpu_ns(env: &Env) -> u64 {
        #[cfg(any(target_os = "linux", target_os = "macos"))]
        if let Env::Os(_) = env {
            let time = rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime);
            return time.tv_sec as u64 * 1_000_000_000 + time.tv_nsec as u64;
        }
        let _ = env;
        0
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::os::{PreciseTimer, run};

    #[test]
    fn its_tasks_have_the_clock_of_the_process_never_wake_early_and_end_with_it() {
        run("", None, |env| async move {
            env.sleep(Duration::from_millis(20)).await;
            let threads = OwnThread::start(&env, "own", 1, 1);
            let own = threads[0].env().clone();
            let at = env.mono() + Duration::from_micros(1_500);
            let task = threads[0].env().spawn("sleeping", async move {
                PreciseTimer::new(&own).sleep_until(at).await;
                (own.mono(), std::thread::current().name().map(str::to_owned))
            });
            let (woken, name) = task.join().await.unwrap();
            assert!(at <= woken && woken <= env.mono());
            assert_eq!(name.as_deref(), Some("own"));
            let endless = threads[0].env().spawn("waiting", std::future::pending::<()>());
            drop(threads);
            assert_eq!(endless.join().await, None);
        });
    }
}
