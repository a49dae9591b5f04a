//! A timer that is finer than tokio's millisecond: a timerfd on Linux, the usual sleep elsewhere.

use protocol::Monotonic;

use crate::env::Env;

/// A timer for one task. It must be made in that task.
#[derive(Debug)]
pub struct PreciseTimer {
    env: Env,
    #[cfg(target_os = "linux")]
    timer: Option<linux::Timer>,
}

impl PreciseTimer {
    pub fn new(env: &Env) -> Self {
        Self {
            env: env.clone(),
            #[cfg(target_os = "linux")]
            timer: matches!(env, Env::Os(_)).then(linux::Timer::new).and_then(Result::ok),
        }
    }

    /// Waits until `at`. The future may be dropped at any time.
    pub async fn sleep_until(&mut self, at: Monotonic) {
        #[cfg(target_os = "linux")]
        while let Some(timer) = &self.timer {
            let left = at.0.saturating_sub(self.env.mono().0);
            if left == 0 {
                return;
            }
            if timer.wait(left).await.is_err() {
                self.timer = None;
            }
        }
        self.env.sleep_until(at).await;
    }
}

#[cfg(target_os = "linux")]
mod linux {
    use std::io;
    use std::os::fd::OwnedFd;

    use rustix::time::{
        Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, Timespec, timerfd_create, timerfd_settime,
    };
    use tokio::io::Interest;
    use tokio::io::unix::AsyncFd;

    #[derive(Debug)]
    pub(super) struct Timer(AsyncFd<OwnedFd>);

    impl Timer {
        #[allow(deprecated, reason = "it is unsound only for types that can change their descriptor, unlike `OwnedFd`")]
        pub(super) fn new() -> io::Result<Self> {
            let timer = timerfd_create(TimerfdClockId::Monotonic, TimerfdFlags::NONBLOCK | TimerfdFlags::CLOEXEC)?;
            AsyncFd::with_interest(timer, Interest::READABLE).map(Self)
        }

        /// Waits for so many ns, or less if an earlier wait was dropped. Setting the timer clears it, so it is not
        /// read.
        pub(super) async fn wait(&self, nanos: u64) -> io::Result<()> {
            let it_value = Timespec { tv_sec: (nanos / 1_000_000_000) as _, tv_nsec: (nanos % 1_000_000_000) as _ };
            let once = Itimerspec { it_interval: Timespec { tv_sec: 0, tv_nsec: 0 }, it_value };
            timerfd_settime(self.0.get_ref(), TimerfdTimerFlags::empty(), &once)?;
            self.0.readable().await?.clear_ready();
            Ok(())
        }
    }
}
