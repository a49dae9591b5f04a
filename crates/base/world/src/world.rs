//! The handle of a world, through which tests and scenarios run it.

use std::cell::Cell;
use std::future::{Future, poll_fn};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::task::{Poll, Waker};
use std::time::Duration;

use collections::SortedMap;
use protocol::run_time::Time;
use rand_chacha::ChaCha8Rng;
use runtime::cause::{self, Cause};
use runtime::{Observation, SpinGuard, SpinLock};

use crate::cause_log;
use crate::clock::{ClockSetting, EPOCH_MS, HostClock};
use crate::disk::event::ReadyCompletion;
use crate::disk::profile::DiskProfile;
use crate::event::{Event, FactEvent};
use crate::executor::{Executor, Node, Panic, quietly};
use crate::fault::registry::Faults;
use crate::hardware::machine::Hardware;
use crate::heap::{Heap, Key};
use crate::host::{End, HostState, Stop};
use crate::ids::HostId;
use crate::inner::{Counters, Deferred, Inner};
use crate::kernel::Kernel;
use crate::libc_interception;
use crate::net::link::LinkProfile;
use crate::net::ports::HostNet;
use crate::net::state::{Net, TcpProfile};
use crate::outside::PortState;
use crate::streams::Streams;
use crate::trace::Trace;

/// The settings of a world.
#[derive(Clone, Copy, Debug, Default)]
pub struct Config {
    /// The speed of every link without a [`World::set_link`] of its own.
    pub link: LinkProfile,
    /// The TCP settings of every host.
    pub tcp: TcpProfile,
    /// The speed of every disk without a [`World::set_disk`] of its own.
    pub disk: DiskProfile,
}

/// There are no more events, and the run has not ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("deadlock at {at}s: {tasks} tasks are waiting, but no event is left")]
pub struct Stalled {
    /// The time at which it stalled.
    pub at: Time,
    /// The number of tasks that wait.
    pub tasks: u64,
}

/// A world. Clones are handles of the same world.
#[derive(Clone)]
pub struct World(Arc<Shared>);

/// Controls how fast a world's time advances. It is called with the time of the next event whenever no task is ready,
/// and may use real clocks and threads. It returns `false` when that event is due. It returns `true` if an input came
/// sooner ([`World::arrive`]) or if it has woken a task.
pub type Pace<'a> = &'a mut dyn FnMut(&World, Option<Time>) -> bool;

type Subscriber = Box<dyn FnMut(&Event) + Send>;
type FactSubscriber = Box<dyn FnMut(FactEvent) + Send>;

struct Shared {
    inner: SpinLock<Inner>,
    /// A copy of `Inner::now`, which can be read without the lock.
    now: AtomicU64,
    executor: Executor,
    subscribers: SpinLock<Vec<Subscriber>>,
    fact_subscriber: SpinLock<Option<FactSubscriber>>,
    /// The events that a subscriber has caused while it was handling another event.
    nested_events: SpinLock<Vec<Event>>,
    has_nested_events: AtomicBool,
    stalled: AtomicBool,
    main: SpinLock<Option<Waker>>,
}

thread_local! {
    /// Empty lists that are kept in order to reuse their allocations.
    static SPARE: Cell<Option<Box<Deferred>>> = const { Cell::new(None) };
}

impl std::fmt::Debug for World {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "World({:?})", self.now())
    }
}

impl World {
    /// Creates a world with default settings and runs `f` in it. When `f` returns, all processes are ended.
    ///
    /// # Panics
    /// If `f` panics; if there are no more events before `f` ends ([`Stalled`]); if the thread is inside a tokio
    /// runtime, whose timers would end at once without a warning.
    pub fn run<F: Future>(seed: u64, f: impl FnOnce(Self) -> F) -> F::Output {
        Self::run_with(seed, Config::default(), f).unwrap_or_else(|stalled| panic!("{stalled}"))
    }

    /// Like [`World::run`], with settings, and with [`Stalled`] as an error instead of a panic.
    pub fn run_with<F: Future>(seed: u64, config: Config, f: impl FnOnce(Self) -> F) -> Result<F::Output, Stalled> {
        Self::run_paced(seed, config, None, f)
    }

    /// Like [`World::run_with`], but time advances only as `pace` allows, if it is given.
    pub fn run_paced<F: Future>(
        seed: u64,
        config: Config,
        pace: Option<Pace<'_>>,
        f: impl FnOnce(Self) -> F,
    ) -> Result<F::Output, Stalled> {
        assert!(
            tokio::runtime::Handle::try_current().is_err(),
            "a world must not run inside a tokio runtime: its timers would end at once"
        );

        let streams = Streams { seed };
        let world = Self::new(streams, config);
        let mut output = None;
        let main = Box::pin(async { output = Some(f(world.clone()).await) });
        world.drive(streams, pace, main)?;
        Ok(output.expect("the future has ended"))
    }

    /// Runs the world until `main` ends. The future is boxed so that this function is compiled only once.
    fn drive(
        &self,
        streams: Streams,
        mut pace: Option<Pace<'_>>,
        main: Pin<Box<dyn Future<Output = ()> + '_>>,
    ) -> Result<(), Stalled> {
        let main = async move {
            let mut future = pin!(catch_panic(main));
            let output = poll_fn(|cx| {
                *self.0.main.lock() = Some(cx.waker().clone());
                if self.0.stalled.load(Relaxed) {
                    return Poll::Ready(Err(Stalled { at: self.now(), tasks: self.0.executor.live() }));
                }
                future.as_mut().poll(cx).map(Ok)
            })
            .await;
            self.end_all_processes();
            output
        };

        let mut out = Deferred::default();
        let output = self.0.executor.block_on(streams.get("scheduler"), || self.idle(&mut out, &mut pace), main);
        self.clear();
        cause_log::stop_listening();

        match output {
            Ok(Ok(())) => Ok(()),
            Ok(Err(payload)) => resume_unwind(payload),
            Err(stalled) => Err(stalled),
        }
    }

    fn new(streams: Streams, config: Config) -> Self {
        Self(Arc::new(Shared {
            inner: SpinLock::new(Inner {
                now: 0,
                epoch_ms: EPOCH_MS,
                heap: Heap::default(),
                hosts: Vec::new(),
                by_name: SortedMap::new(),
                net: Net::new(config.link, config.tcp),
                hardware: Hardware::default(),
                faults: Faults::default(),
                streams,
                trace: Trace::new(streams.seed),
                counters: Counters::default(),
                out: Deferred::default(),
                observed: false,
                reports_facts: false,
                disk_profile: config.disk,
                kernel: Kernel::default(),
                current: 0,
                causes: None,
            }),
            now: AtomicU64::new(0),
            executor: Executor::default(),
            subscribers: SpinLock::default(),
            fact_subscriber: SpinLock::default(),
            nested_events: SpinLock::default(),
            has_nested_events: AtomicBool::new(false),
            stalled: AtomicBool::new(false),
            main: SpinLock::default(),
        }))
    }

    /// Adds a host. Addresses and random streams use its name.
    ///
    /// # Panics
    /// If there is a host of this name.
    pub fn add_host(&self, name: &str) -> HostId {
        self.with(|inner| {
            let host = HostId(inner.hosts.len() as u32);
            let name: Arc<str> = name.into();
            let before = inner.by_name.insert(Arc::clone(&name), host);
            assert!(before.is_none(), "there is a host {name} already");
            inner.hosts.push(HostState {
                name,
                up: true,
                starts: 0,
                process: None,
                last_end: None,
                end_waiters: Vec::new(),
                clock: Arc::new(HostClock::new(inner.epoch_ms)),
                clock_setting: ClockSetting::default(),
                net: HostNet::default(),
                devices: SortedMap::new(),
                paused: 0,
                crash_points: Vec::new(),
                parked: Vec::new(),
            });
            host
        })
    }

    /// The host of this name.
    pub fn host(&self, name: &str) -> Option<HostId> {
        self.with(|inner| inner.by_name.get(name).copied())
    }

    /// The name of a host.
    pub fn name(&self, host: HostId) -> Arc<str> {
        self.with(|inner| Arc::clone(&inner.host(host).name))
    }

    /// Ends the process on `host`, if one is running. With [`Stop::Lost`] the machine disappears too.
    pub fn stop(&self, host: HostId, how: Stop) {
        self.with(|inner| match how {
            Stop::Exit => inner.end_process(host, End::Exited, true),
            Stop::Kill => inner.end_process(host, End::Killed, true),
            Stop::Lost => inner.end_process(host, End::Lost, false),
        });
    }

    /// Whether a process runs on `host`.
    pub fn is_running(&self, host: HostId) -> bool {
        self.with(|inner| inner.host(host).process.is_some())
    }

    /// Waits until no process is running on `host`. Returns how the last one ended, or [`End::Exited`] if there was
    /// none.
    pub async fn ended(&self, host: HostId) -> End {
        poll_fn(|cx| {
            self.with(|inner| {
                let state = inner.host_mut(host);
                if state.process.is_none() {
                    return Poll::Ready(state.last_end.clone().unwrap_or(End::Exited));
                }
                if !state.end_waiters.iter().any(|waker| waker.will_wake(cx.waker())) {
                    state.end_waiters.push(cx.waker().clone());
                }
                Poll::Pending
            })
        })
        .await
    }

    /// Suspends the process on `host`, while its machine keeps running. Timers that expire meanwhile fire when the
    /// process resumes.
    pub fn pause(&self, host: HostId) {
        self.with(|inner| inner.pause(host));
    }

    /// Ends one [`World::pause`].
    pub fn resume(&self, host: HostId) {
        self.with(|inner| inner.resume(host));
    }

    /// For a [`Pace`]: advances the time to an input that comes before the next event. `digest` represents the input's
    /// content in the trace. Wake tasks only after this call.
    pub fn arrive(&self, at: Time, digest: u64) {
        cause::set(Cause(self.with(|inner| inner.arrive(at, digest))));
        self.0.now.store(at.0, Relaxed);
    }

    /// For a [`Pace`]: whether a task was woken, and must run before the time moves.
    #[doc(hidden)]
    pub fn has_ready_tasks(&self) -> bool {
        self.0.executor.has_ready_tasks()
    }

    /// Whether the process on `host` is paused.
    pub fn is_paused(&self, host: HostId) -> bool {
        self.with(|inner| inner.host(host).paused > 0)
    }

    /// For a [`Pace`]: how the clocks of `host` differ from true time now.
    #[doc(hidden)]
    pub fn clock_error(&self, host: HostId) -> ClockSetting {
        self.with(|inner| inner.host(host).clock.error(inner.now))
    }

    /// The date at the start of a world, unless [`World::set_date`] changes it, as the time since 1970.
    #[doc(hidden)]
    pub const START_DATE: Duration = Duration::from_millis(EPOCH_MS as u64);

    /// The outcome that a connection attempt from one host to a port of another would have now.
    pub fn port_state(&self, from: HostId, to: HostId, port: u16) -> PortState {
        self.with(|inner| inner.port_state(from, to, port))
    }

    /// Sets the true date, in ms since 1970. All wall clocks move with it.
    pub fn set_date(&self, date_ms: i64) {
        self.with(|inner| inner.set_date(date_ms));
    }

    /// Sets the clocks of `host`. Faults of clocks add to this setting. The monotonic clock does not jump.
    pub fn set_clock(&self, host: HostId, setting: ClockSetting) {
        self.with(|inner| {
            inner.host_mut(host).clock_setting = setting;
            inner.adjust_clock(host);
        });
    }

    /// The true time.
    pub fn now(&self) -> Time {
        Time(self.0.now.load(Relaxed))
    }

    /// Waits in true time.
    pub async fn sleep(&self, duration: Duration) {
        self.sleep_until(self.now() + duration).await;
    }

    /// Waits in true time.
    pub async fn sleep_until(&self, at: Time) {
        let mut timer = WorldTimer { world: self, key: None };
        poll_fn(|cx| {
            if self.now() >= at {
                return Poll::Ready(());
            }
            timer.key = Some(self.with(|inner| inner.timer(None, at.0, cx.waker(), timer.key)));
            Poll::Pending
        })
        .await;
    }

    /// Runs `future` for at most `duration` of true time; `None` if it did not end.
    pub async fn timeout<F: Future>(&self, duration: Duration, future: F) -> Option<F::Output> {
        let mut future = pin!(future);
        let mut sleep = pin!(self.sleep(duration));
        poll_fn(|cx| match future.as_mut().poll(cx) {
            Poll::Ready(output) => Poll::Ready(Some(output)),
            Poll::Pending => sleep.as_mut().poll(cx).map(|()| None),
        })
        .await
    }

    /// The stream of random numbers called `name`.
    pub fn rng(&self, name: &str) -> ChaCha8Rng {
        self.with(|inner| inner.streams.get(name))
    }

    /// Calls `subscriber` with every event from now on, in order, while the lock is not held. It must not panic.
    pub fn on_event(&self, subscriber: Box<dyn FnMut(&Event) + Send>) {
        self.with(|inner| inner.observed = true);
        self.0.subscribers.lock().push(subscriber);
    }

    /// Calls `subscriber` with every fact from now on, in order with the events. It must neither panic nor call the
    /// world.
    pub fn on_fact(&self, subscriber: Box<dyn FnMut(FactEvent) + Send>) {
        self.with(|inner| inner.reports_facts = true);
        *self.0.fact_subscriber.lock() = Some(subscriber);
    }

    /// Reports that something happened to the world, or to `host` from outside.
    pub fn observe(&self, host: Option<HostId>, what: Observation) {
        let cause = cause::current();
        if let Some((id, at)) = self.with(|inner| inner.trace_observation(host, cause, &what)) {
            self.publish(&[Event { id, at, host, cause, what }]);
        }
    }

    /// Makes the node for the tasks of a new process.
    pub(crate) fn node(&self) -> Node {
        self.0.executor.node()
    }

    /// Calls `f` while holding the lock, and then runs the work that `f` has left in [`Deferred`].
    pub(crate) fn with<R>(&self, f: impl FnOnce(&mut Inner) -> R) -> R {
        let mut inner = self.0.inner.lock();
        let result = f(&mut inner);
        if !inner.out.is_empty() {
            self.release(inner);
        }
        result
    }

    /// Releases the lock and runs the deferred work. This is a separate function so that it is compiled only once.
    #[inline(never)]
    fn release(&self, mut inner: SpinGuard<'_, Inner>) {
        let mut out = SPARE.try_with(Cell::take).ok().flatten().unwrap_or_default();
        std::mem::swap(&mut inner.out, &mut *out);
        drop(inner);
        self.flush(&mut out);
        if out.is_empty() {
            // The thread-local is already gone if the thread is exiting.
            let _ending = SPARE.try_with(|spare| spare.set(Some(out)));
        }
    }

    /// Advances the time until an event wakes a task or completes an operation. `out` is empty, and is passed only to
    /// reuse its allocations.
    fn idle(&self, out: &mut Deferred, pace: &mut Option<Pace<'_>>) {
        loop {
            if let Some(pace) = pace {
                let next = self.with(|inner| inner.heap.next()).map(Time);
                if libc_interception::outside(|| pace(self, next)) {
                    return;
                }
            }

            let mut inner = self.0.inner.lock();
            let has_advanced = inner.advance();
            self.0.now.store(inner.now, Relaxed);
            std::mem::swap(&mut inner.out, out);
            drop(inner);

            let has_woken_task = !out.wakes.is_empty() || !out.completions.is_empty();
            self.flush(out);
            // No event is left. Wake the main future, so that it reports the deadlock.
            if !has_advanced {
                self.0.stalled.store(true, Relaxed);
                let main = self.0.main.lock().take();
                if let Some(waker) = main {
                    waker.wake();
                }
                return;
            }
            if has_woken_task {
                return;
            }
        }
    }

    /// Runs deferred work without the lock: subscribers first, then wakers and disk completions, then destructors.
    fn flush(&self, out: &mut Deferred) {
        let before = cause::current();
        if !out.events.is_empty() {
            self.publish(&out.events);
            out.events.clear();
        }
        if !out.facts.is_empty()
            && let Some(subscriber) = &mut *self.0.fact_subscriber.lock()
        {
            for fact in out.facts.drain(..) {
                subscriber(fact);
            }
        }

        for (event, waker) in out.wakes.drain(..) {
            cause::set(Cause(event));
            waker.wake();
        }
        for ReadyCompletion { cause: event, host, start, done, result } in out.completions.drain(..) {
            cause::set(Cause(event));
            if let Err(Panic { message }) = quietly(|| done(result)) {
                self.with(|inner| {
                    if inner.is_running(host, start) {
                        inner.end_process(host, End::Panicked { task: "disk completion", message }, true);
                    }
                });
            }
        }

        cause::set(before);
        out.garbage.clear();
    }

    /// Passes events to the subscribers. Events that a subscriber causes follow after it has returned.
    fn publish(&self, events: &[Event]) {
        let Some(mut subscribers) = self.0.subscribers.try_lock() else {
            // A subscriber has caused these events. The outer call of this function publishes them when it returns.
            self.0.nested_events.lock().extend_from_slice(events);
            self.0.has_nested_events.store(true, Relaxed);
            return;
        };
        for event in events {
            for subscriber in subscribers.iter_mut() {
                subscriber(event);
            }
        }

        while self.0.has_nested_events.load(Relaxed) {
            self.0.has_nested_events.store(false, Relaxed);
            let nested_events = std::mem::take(&mut *self.0.nested_events.lock());
            for event in nested_events {
                for subscriber in subscribers.iter_mut() {
                    subscriber(&event);
                }
            }
        }
    }

    fn end_all_processes(&self) {
        let hosts = self.with(|inner| inner.hosts.len() as u32);
        for host in (0..hosts).map(HostId) {
            let node = self.with(|inner| {
                let process = inner.host_mut(host).process.take()?;
                process.alive.store(false, Relaxed);
                Some(process.node)
            });
            if let Some(node) = node {
                node.kill();
            }
        }
    }

    /// Drops wakers, completions and subscribers, which refer to the world and would keep it alive.
    fn clear(&self) {
        let (events, net, out) = self.with(|inner| {
            let net = std::mem::replace(&mut inner.net, Net::new(LinkProfile::default(), TcpProfile::default()));
            let disks = inner.hosts.iter_mut().flat_map(|host| host.devices.values_mut());
            let held: Vec<_> = disks.flat_map(|device| std::mem::take(&mut device.held)).collect();
            (inner.heap.clear(), net, (std::mem::take(&mut inner.out), std::mem::take(&mut inner.hardware), held))
        });
        drop((events, net, out));
        self.0.subscribers.lock().clear();
        *self.0.fact_subscriber.lock() = None;
        *self.0.main.lock() = None;
    }

    /// How often tasks have been polled so far.
    pub fn polls(&self) -> u64 {
        self.0.executor.polls()
    }
}

/// A timer of the world. Dropping it removes its registration.
struct WorldTimer<'a> {
    world: &'a World,
    key: Option<Key>,
}

impl Drop for WorldTimer<'_> {
    fn drop(&mut self) {
        if let Some(key) = self.key {
            let event = self.world.with(|inner| inner.heap.cancel(key));
            drop(event);
        }
    }
}

/// Runs a future and returns its panic as an error.
async fn catch_panic<F: Future>(future: F) -> Result<F::Output, Box<dyn std::any::Any + Send>> {
    let mut future = pin!(future);
    poll_fn(|cx| match catch_unwind(AssertUnwindSafe(|| future.as_mut().poll(cx))) {
        Ok(Poll::Pending) => Poll::Pending,
        Ok(Poll::Ready(output)) => Poll::Ready(Ok(output)),
        Err(payload) => Poll::Ready(Err(payload)),
    })
    .await
}
