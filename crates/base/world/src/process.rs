//! A process on a simulated host, which implements [`Host`] for the code that runs in it.

use std::io;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::task::Waker;

use protocol::batch::Codec;
use protocol::{Monotonic, Now};
use rand_chacha::ChaCha8Rng;
use runtime::cause::Cause;
use runtime::{
    Address, Connection, EffectPoint, Env, Fact, Host, Locals, Observation, RawDisk, RawListener, Serials, Side,
    TaskHandle, ThreadPools, TimerId, Work, WorkPlace,
};

use crate::clock::HostClock;
use crate::disk::access::SimDisk;
use crate::executor::{BoxFuture, Node, OnPanic};
use crate::hardware::lane::on_cores;
use crate::host::{End, RunningProcess};
use crate::ids::HostId;
use crate::net::connect;
use crate::words::Kind;
use crate::world::World;

/// The access of a process to its world. Once the process has ended, every call fails or does nothing.
pub(crate) struct Process {
    pub world: World,
    pub host: HostId,
    pub start: u32,
    pub alive: Arc<AtomicBool>,
    /// Whether a `crash_at` waits for an effect of this process.
    armed: Arc<AtomicBool>,
    serials: Serials,
    locals: Locals,
    node: Arc<Node>,
    clock: Arc<HostClock>,
    on_panic: Arc<Crash>,
    /// Whether its work takes CPU time.
    has_cores: bool,
    pools: Option<ThreadPools>,
}

impl World {
    /// Starts a process on `host`, and switches the machine on if it is off.
    ///
    /// # Panics
    /// If a process is running there.
    pub fn start(&self, host: HostId) -> Env {
        let process = self.with(|inner| {
            let node = Arc::new(self.node());
            let has_cores = inner.hardware.cpu(host).is_some();
            let pools = inner.hardware.pool_sizes.get(&host).copied();
            if let Some(pools) = inner.hardware.pools(host) {
                pools.restart();
            }

            let state = inner.host_mut(host);
            assert!(state.process.is_none(), "a process runs on {} already", state.name);
            state.up = true;
            state.starts += 1;
            let armed = Arc::new(AtomicBool::new(!state.crash_points.is_empty()));
            let running = RunningProcess { start: state.starts, node, alive: Arc::new(AtomicBool::new(true)), armed };
            let process = Process::new(self.clone(), host, &running, Arc::clone(&state.clock), has_cores, pools);
            state.process = Some(running);

            let cause = Cause(inner.begin_event(Some(host), Kind::Started, 0));
            inner.observe(Some(host), cause, Observation::ProcessStarted);
            process
        });
        Env::Sim(process)
    }
}

impl Process {
    pub fn new(
        world: World,
        host: HostId,
        running: &RunningProcess,
        clock: Arc<HostClock>,
        has_cores: bool,
        pools: Option<ThreadPools>,
    ) -> Arc<Self> {
        let start = running.start;
        let on_panic = Arc::new(Crash { world: world.clone(), host, start });
        let alive = Arc::clone(&running.alive);
        let node = Arc::clone(&running.node);
        let armed = Arc::clone(&running.armed);
        Arc::new(Self {
            world,
            host,
            start,
            alive,
            armed,
            serials: Serials::default(),
            locals: Locals::default(),
            node,
            clock,
            on_panic,
            has_cores,
            pools,
        })
    }

    pub fn is_alive(&self) -> bool {
        self.alive.load(Relaxed)
    }
}

/// The payload that unwinds a task whose process `crash_at` has ended. It is not a panic, so no hook runs and nothing
/// is reported.
struct EndedAtEffect;

/// Ends a process when one of its tasks panics.
struct Crash {
    world: World,
    host: HostId,
    start: u32,
}

impl OnPanic for Crash {
    fn panicked(&self, task: &'static str, message: String) {
        self.world.with(|inner| {
            if inner.is_running(self.host, self.start) {
                inner.end_process(self.host, End::Panicked { task, message }, true);
            }
        });
    }

    fn host(&self) -> HostId {
        self.host
    }
}

impl Host for Process {
    fn now(&self) -> Now {
        self.clock.now(self.world.now().0)
    }

    fn mono(&self) -> Monotonic {
        self.clock.monotonic(self.world.now().0)
    }

    fn timer(&self, at: Monotonic, waker: &Waker, slot: &mut Option<TimerId>) {
        // A timer that never expires is not queued. Otherwise the queue would never be empty, and a stalled run would
        // go unnoticed.
        if !self.is_alive() || at == Monotonic::NEVER {
            return;
        }
        let key = slot.map(|id| (id.0, id.1));
        let (time, seq) = self.world.with(|inner| inner.timer(Some(self.host), at.0, waker, key));
        *slot = Some(TimerId(time, seq));
    }

    fn cancel_timer(&self, id: TimerId) {
        let event = self.world.with(|inner| inner.heap.cancel((id.0, id.1)));
        drop(event);
    }

    fn spawn(&self, name: &'static str, task: BoxFuture<()>) -> TaskHandle {
        if !self.is_alive() {
            return TaskHandle { abort: Box::new(|| ()) };
        }
        let task = if self.has_cores { Box::pin(on_cores(self.world.clone(), self.host, name, task)) } else { task };
        self.node.spawn(name, task, Arc::clone(&self.on_panic) as Arc<dyn OnPanic>)
    }

    fn connect(&self, to: Address) -> BoxFuture<io::Result<Connection>> {
        connect::connect(&self.world, self.host, self.start, &to)
    }

    fn listen(&self, at: Address) -> BoxFuture<io::Result<Box<dyn RawListener>>> {
        let result = connect::listen(&self.world, self.host, self.start, &at);
        Box::pin(std::future::ready(result))
    }

    fn disk(&self, device: &str) -> Arc<dyn RawDisk> {
        SimDisk::open(&self.world, self.host, self.start, &self.alive, device)
    }

    fn rng(&self, purpose: &str) -> ChaCha8Rng {
        self.world
            .with(|inner| inner.streams.get(&format!("host/{}/{}/{purpose}", inner.host(self.host).name, self.start)))
    }

    fn locals(&self) -> Option<&Locals> {
        Some(&self.locals)
    }

    fn serial(&self, purpose: &str) -> u32 {
        self.serials.next(purpose)
    }

    fn observe(&self, what: Observation) {
        if self.is_alive() {
            self.world.observe(Some(self.host), what);
        }
    }

    fn report(&self, what: Fact) {
        if self.is_alive() {
            self.world.with(|inner| inner.report(self.host, what));
        }
    }

    fn at_effect(&self, effect: EffectPoint, side: Side) {
        if !self.armed.load(Relaxed) || !self.is_alive() {
            return;
        }
        if self.world.with(|inner| inner.maybe_crash_at(self.host, effect, side)) {
            std::panic::resume_unwind(Box::new(EndedAtEffect));
        }
    }

    fn charge(&self, nanos: u64) {
        if self.has_cores {
            self.world.with(|inner| inner.hardware.spend(nanos));
        }
    }

    fn thread_pools(&self) -> Option<ThreadPools> {
        self.pools
    }

    fn work_at(&self, place: WorkPlace) {
        if self.pools.is_some() {
            self.world.with(|inner| inner.hardware.work_at(place));
        }
    }

    fn charge_for(&self, work: Work, records: usize, bytes: usize) {
        if self.has_cores {
            self.world.with(|inner| inner.hardware.charge(work, records as u64, bytes as u64));
        }
    }

    fn charge_for_codec(&self, work: Work, codec: Codec, compressed: usize, plain: &dyn Fn() -> usize) {
        if self.has_cores {
            let plain = plain() as u64;
            self.world.with(|inner| inner.hardware.charge_for_codec(work, codec, compressed as u64, plain));
        }
    }
}
