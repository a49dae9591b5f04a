//! A node of madsim as a host of the runtime interface, for clients.

use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Waker};
use std::time::{Duration, UNIX_EPOCH};

use madsim::net::TcpStream;
use madsim::runtime::NodeHandle;
use madsim::time::{Sleep, TimeHandle};
use protocol::{Monotonic, Now, Timestamp};
use rand_chacha::ChaCha8Rng;
use runtime::{
    Address, Completion, Connection, DiskOp, Host, Observation, RawDisk, RawListener, Serials, TaskHandle, TimerId,
};

use crate::test::madsim::stream;
use crate::test::scope::BoxFuture;

pub(super) struct Node {
    node: NodeHandle,
    time: TimeHandle,
    seed: u64,
    serials: Serials,
}

impl Node {
    pub fn new(node: NodeHandle) -> Self {
        Self { node, time: TimeHandle::current(), seed: madsim::rand::random(), serials: Serials::default() }
    }
}

/// The date of madsim, in ms since 1970.
pub(super) fn date_ms(time: &TimeHandle) -> i64 {
    time.now_time().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis() as i64)
}

/// Sleeps until madsim has run for so long.
pub(super) fn sleep_until(time: &TimeHandle, elapsed: Duration) -> Sleep {
    let deadline = time.now_instant() + elapsed.saturating_sub(time.elapsed());
    let mut sleep = time.sleep_until(deadline);
    // A new sleep lasts at least 1 ms, one that was reset does not.
    std::pin::Pin::new(&mut sleep).reset(deadline);
    sleep
}

impl Host for Node {
    fn now(&self) -> Now {
        Now { mono: self.mono(), wall: Timestamp(date_ms(&self.time)) }
    }

    fn mono(&self) -> Monotonic {
        Monotonic(self.time.elapsed().as_nanos() as u64)
    }

    fn timer(&self, at: Monotonic, waker: &Waker, slot: &mut Option<TimerId>) {
        *slot = Some(TimerId(at.0, 0));
        if at == Monotonic::NEVER {
            return;
        }
        // The poll leaves a timer with madsim, which outlives the sleep.
        let sleep = pin!(sleep_until(&self.time, Duration::from_nanos(at.0)));
        if sleep.poll(&mut Context::from_waker(waker)).is_ready() {
            waker.wake_by_ref();
        }
    }

    /// madsim cannot remove a timer. Its task is woken in vain.
    fn cancel_timer(&self, _id: TimerId) {}

    fn spawn(&self, _name: &'static str, task: BoxFuture<()>) -> TaskHandle {
        let task = self.node.spawn(task).abort_handle();
        TaskHandle { abort: Box::new(move || task.abort()) }
    }

    fn connect(&self, to: Address) -> BoxFuture<io::Result<Connection>> {
        Box::pin(async move { stream::connection(TcpStream::connect(to.to_string()).await?) })
    }

    fn listen(&self, _at: Address) -> BoxFuture<io::Result<Box<dyn RawListener>>> {
        Box::pin(std::future::ready(Err(unsupported("madsim::net::TcpListener"))))
    }

    fn disk(&self, _device: &str) -> Arc<dyn RawDisk> {
        Arc::new(NoDisk)
    }

    fn rng(&self, purpose: &str) -> ChaCha8Rng {
        world::stream(self.seed, purpose)
    }

    fn serial(&self, purpose: &str) -> u32 {
        self.serials.next(purpose)
    }

    fn observe(&self, _what: Observation) {}

    fn observed(&self) -> bool {
        false
    }

    fn charge(&self, _nanos: u64) {}
}

struct NoDisk;

impl RawDisk for NoDisk {
    fn submit(&self, _op: DiskOp, done: Completion) {
        done(Err(unsupported("madsim::fs")));
    }
}

fn unsupported(instead: &str) -> io::Error {
    io::Error::new(io::ErrorKind::Unsupported, format!("under madsim an `Env` serves clients only: use `{instead}`"))
}
