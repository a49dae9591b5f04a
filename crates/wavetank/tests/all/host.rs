//! A user can implement `Host` with the names of `wavetank::host` alone.

#![expect(dead_code, reason = "that this file compiles is the test")]

use std::io;
use std::sync::Arc;
use std::task::Waker;

#[expect(unused_imports, reason = "that they can be imported is the test")]
use wavetank::host::observation::{ProducerBatch, ProducerEnd, QuorumRole, ReplicaRole};
#[expect(unused_imports, reason = "that they can be imported is the test")]
use wavetank::host::os::Process;
#[expect(unused_imports, reason = "that they can be imported is the test")]
use wavetank::host::surprise::{Breach, Exchange, Excuse, Subject, Surprise};
use wavetank::host::{BoxFuture, ChaCha8Rng, Connection, Now, Observation, RawDisk, RawListener, TaskHandle, TimerId};
#[expect(unused_imports, reason = "that they can be imported is the test")]
use wavetank::host::{
    Chunk, Chunks, Completion, CoordinatorStep, DirEntry, Disk, DiskOp, DiskOutput, DiskResult, DiskSpace, EffectPoint,
    Elapsed, Fact, Frame, Hindrance, Listener, Locals, OpenFile, OpenMode, Outgoing, ProcessEnd, RawReader, RawWriter,
    ReadHalf, Route, Side, Sleep, WireMessage, Work, WriteHalf,
};
use wavetank::{Address, Env, Host, Monotonic};

/// Implements only the required methods. A new method of `Host` needs a default.
struct Forwarding(Arc<dyn Host>);

impl Host for Forwarding {
    fn now(&self) -> Now {
        self.0.now()
    }

    fn mono(&self) -> Monotonic {
        self.0.mono()
    }

    fn timer(&self, at: Monotonic, waker: &Waker, slot: &mut Option<TimerId>) {
        self.0.timer(at, waker, slot);
    }

    fn cancel_timer(&self, id: TimerId) {
        self.0.cancel_timer(id);
    }

    fn spawn(&self, name: &'static str, task: BoxFuture<()>) -> TaskHandle {
        self.0.spawn(name, task)
    }

    fn connect(&self, to: Address) -> BoxFuture<io::Result<Connection>> {
        self.0.connect(to)
    }

    fn listen(&self, at: Address) -> BoxFuture<io::Result<Box<dyn RawListener>>> {
        self.0.listen(at)
    }

    fn disk(&self, device: &str) -> Arc<dyn RawDisk> {
        self.0.disk(device)
    }

    fn rng(&self, purpose: &str) -> ChaCha8Rng {
        self.0.rng(purpose)
    }

    fn observe(&self, what: Observation) {
        self.0.observe(what);
    }

    fn charge(&self, nanos: u64) {
        self.0.charge(nanos);
    }
}

fn create_env(host: Forwarding) -> Env {
    Env::Sim(Arc::new(host))
}
