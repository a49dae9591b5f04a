//! The deterministic executor. The seed decides which ready task runs next. Tasks can be killed and paused, and a panic
//! counts as a crash of the task's process.
//!
//! [`Executor::block_on`] polls the ready tasks. When none is ready, it advances the world to its next event. A
//! [`Node`] holds the tasks of one process. A panic in a poll or in a destructor ends the task's process, not the run.
//! If tasks keep being polled while time does not advance, one of them panics with "livelock".

use std::any::Any;
use std::backtrace::Backtrace;
use std::cell::{Cell, RefCell};
use std::future::Future;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::{Pin, pin};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Once};
use std::task::{Context, Poll};

use collections::SortedMap;
use futures_util::task::{ArcWake, waker_ref};
use rand::Rng;
use rand_chacha::ChaCha8Rng;
use runtime::cause::{self, Cause};
use runtime::{SpinLock, TaskHandle};

use crate::ids::HostId;
use crate::libc_interception;
use crate::streams::below;

pub(crate) type BoxFuture<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// The number of polls within one instant after which a task is considered to be spinning.
const MAX_POLLS_PER_INSTANT: u64 = 1_000_000;

/// Handles the panics of a process's tasks.
pub(crate) trait OnPanic: Send + Sync {
    /// Ends the task's process.
    fn panicked(&self, task: &'static str, message: String);

    /// The host of the process.
    fn host(&self) -> HostId;
}

/// Runs tasks. Clones share the same tasks.
#[derive(Clone, Default)]
pub(crate) struct Executor(Arc<Ready>);

/// The tasks that are ready to be polled. They are all on one thread, so the locks are never contended.
#[derive(Default)]
struct Ready {
    runnables: SpinLock<Vec<Arc<Runnable>>>,
    /// The number of tasks that have not ended.
    live: AtomicU64,
    /// The number of polls since time last advanced.
    polls: AtomicU64,
    /// The total number of polls.
    all_polls: AtomicU64,
}

impl Executor {
    /// Runs `main`, and calls `idle` whenever no task is ready. Then drops the tasks of every node that was killed.
    pub fn block_on<F: Future>(&self, mut rng: ChaCha8Rng, mut idle: impl FnMut(), main: F) -> F::Output {
        install_panic_hook();
        KEEPS_BACKTRACES.set(false);
        libc_interception::within(rng.next_u64(), || {
            let mut main = pin!(main);
            Arc::new(Runnable::new(&self.0, None)).make_ready();
            let output = loop {
                let Some(runnable) = self.next(&mut rng) else {
                    self.0.polls.store(0, Relaxed);
                    idle();
                    continue;
                };
                if runnable.task.is_some() {
                    runnable.run();
                } else if let Poll::Ready(output) = runnable.with_context(|cx| main.as_mut().poll(cx)) {
                    break output;
                }
            };

            while let Some(runnable) = self.next(&mut rng) {
                runnable.run();
            }
            output
        })
    }

    /// Picks one of the ready tasks at random.
    fn next(&self, rng: &mut ChaCha8Rng) -> Option<Arc<Runnable>> {
        let mut runnables = self.0.runnables.lock();
        match runnables.len() {
            0 | 1 => runnables.pop(),
            several => Some(runnables.swap_remove(below(rng, several as u64) as usize)),
        }
    }

    pub fn node(&self) -> Node {
        Node { state: Arc::default(), ready: Arc::clone(&self.0) }
    }

    pub fn has_ready_tasks(&self) -> bool {
        !self.0.runnables.lock().is_empty()
    }

    pub fn polls(&self) -> u64 {
        self.0.all_polls.load(Relaxed)
    }

    /// The number of tasks that have not ended.
    pub fn live(&self) -> u64 {
        self.0.live.load(Relaxed)
    }
}

/// The tasks of one process. A restarted process gets a new node.
pub(crate) struct Node {
    state: Arc<NodeState>,
    ready: Arc<Ready>,
}

#[derive(Default)]
struct NodeState {
    killed: AtomicBool,
    paused: AtomicBool,
    /// Tasks that became ready while the node was paused.
    parked: SpinLock<Vec<Arc<Runnable>>>,
    /// All tasks that have not ended, by number.
    tasks: SpinLock<SortedMap<u64, Arc<Runnable>>>,
    spawned: AtomicU64,
}

impl Node {
    pub fn spawn(&self, name: &'static str, future: BoxFuture<()>, on_panic: Arc<dyn OnPanic>) -> TaskHandle {
        let number = self.state.spawned.fetch_add(1, Relaxed);
        let node = Arc::clone(&self.state);
        let future = SpinLock::new(Some(future));
        let aborted = AtomicBool::new(false);
        let runnable =
            Arc::new(Runnable::new(&self.ready, Some(Task { name, number, future, node, aborted, on_panic })));
        self.ready.live.fetch_add(1, Relaxed);
        self.state.tasks.lock().insert(number, Arc::clone(&runnable));
        runnable.make_ready();
        TaskHandle { abort: Box::new(move || runnable.abort()) }
    }

    /// Ends all tasks. Their destructors run when the executor next reaches these tasks.
    pub fn kill(&self) {
        self.state.killed.store(true, Relaxed);
        self.resume();
        for task in self.state.tasks.lock().values() {
            task.make_ready();
        }
    }

    pub fn pause(&self) {
        self.state.paused.store(true, Relaxed);
    }

    pub fn resume(&self) {
        self.state.paused.store(false, Relaxed);
        self.ready.runnables.lock().append(&mut self.state.parked.lock());
    }
}

/// A task as the ready list holds it. However often a task is woken, it is in the list only once.
struct Runnable {
    ready: Arc<Ready>,
    /// Whether the task is in the list of ready tasks or of parked tasks.
    is_queued: AtomicBool,
    /// The first event that has woken the task since its last poll.
    cause: AtomicU64,
    /// `None` for the main future, which belongs to no process.
    task: Option<Task>,
}

struct Task {
    name: &'static str,
    number: u64,
    /// `None` once the task has ended.
    future: SpinLock<Option<BoxFuture<()>>>,
    node: Arc<NodeState>,
    aborted: AtomicBool,
    on_panic: Arc<dyn OnPanic>,
}

impl ArcWake for Runnable {
    fn wake_by_ref(runnable: &Arc<Self>) {
        runnable.make_ready();
    }
}

impl Runnable {
    fn new(ready: &Arc<Ready>, task: Option<Task>) -> Self {
        Self { ready: Arc::clone(ready), is_queued: AtomicBool::new(false), cause: AtomicU64::new(0), task }
    }

    fn make_ready(self: &Arc<Self>) {
        if !self.is_queued.load(Relaxed) {
            self.is_queued.store(true, Relaxed);
            self.cause.store(cause::current().0, Relaxed);
            self.ready.runnables.lock().push(Arc::clone(self));
        }
    }

    fn abort(self: &Arc<Self>) {
        if let Some(task) = &self.task {
            task.aborted.store(true, Relaxed);
        }
        self.make_ready();
    }

    /// Calls `poll` with the task's waker. The event that woke the task is the current cause during the call.
    fn with_context<R>(self: &Arc<Self>, poll: impl FnOnce(&mut Context<'_>) -> R) -> R {
        self.is_queued.store(false, Relaxed);
        let waker = waker_ref(self);
        let before = cause::set(Cause(self.cause.load(Relaxed)));
        let result = poll(&mut Context::from_waker(&waker));
        cause::set(before);
        result
    }

    /// Polls, parks or ends the task.
    fn run(self: &Arc<Self>) {
        let Some(task) = &self.task else { return };
        if task.node.paused.load(Relaxed) {
            task.node.parked.lock().push(Arc::clone(self));
            return;
        }
        if task.aborted.load(Relaxed) || task.node.killed.load(Relaxed) {
            return self.end(task);
        }

        let polls = self.ready.polls.load(Relaxed);
        self.ready.polls.store(polls + 1, Relaxed);
        self.ready.all_polls.store(self.ready.all_polls.load(Relaxed) + 1, Relaxed);
        let is_spinning = polls >= MAX_POLLS_PER_INSTANT;

        RUNNING.set(Some(task.on_panic.host()));
        let result = self.with_context(|cx| {
            quietly(|| {
                assert!(!is_spinning, "livelock: {MAX_POLLS_PER_INSTANT} polls within one instant");
                task.future.lock().as_mut().map_or(Poll::Pending, |future| future.as_mut().poll(cx))
            })
        });
        RUNNING.set(None);

        match result {
            Ok(Poll::Pending) => {}
            Ok(Poll::Ready(())) => self.end(task),
            Err(Panic { message }) => {
                self.ready.polls.store(0, Relaxed);
                task.on_panic.panicked(task.name, message);
                self.end(task);
            }
        }
    }

    /// Drops the future. A panic in its destructors ends the process too.
    fn end(&self, task: &Task) {
        let Some(future) = task.future.lock().take() else { return };
        task.node.tasks.lock().remove(&task.number);
        self.ready.live.fetch_sub(1, Relaxed);
        if let Err(Panic { message }) = quietly(|| drop(future)) {
            task.on_panic.panicked(task.name, message);
        }
    }
}

thread_local! {
    static QUIET: Cell<bool> = const { Cell::new(false) };
    static LAST_PANIC: RefCell<Option<String>> = const { RefCell::new(None) };
    /// The host of the task that is being polled.
    pub(crate) static RUNNING: Cell<Option<HostId>> = const { Cell::new(None) };
    pub(crate) static KEEPS_BACKTRACES: Cell<bool> = const { Cell::new(false) };
    pub(crate) static LAST_BACKTRACE: RefCell<Option<Backtrace>> = const { RefCell::new(None) };
}

/// The host whose task this thread is running now.
pub fn running_host() -> Option<HostId> {
    RUNNING.get()
}

/// A panic that [`quietly`] has caught.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct Panic {
    /// The panic's message and its location in the code.
    pub message: String,
}

/// Calls `f`, and returns its panic instead of printing it.
pub fn quietly<R>(f: impl FnOnce() -> R) -> Result<R, Panic> {
    let before = QUIET.replace(true);
    let result = catch_unwind(AssertUnwindSafe(f));
    QUIET.set(before);
    result.map_err(|payload| Panic { message: LAST_PANIC.take().unwrap_or_else(|| message(&*payload)) })
}

/// Wraps the current panic hook, once for all threads. The world reports the panics of simulated processes, and the
/// previous hook reports all others.
fn install_panic_hook() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let previous = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |info| {
            if QUIET.get() {
                let place = info.location().map(|place| format!(" at {}:{}", place.file(), place.line()));
                LAST_PANIC.set(Some(message(info.payload()) + &place.unwrap_or_default()));
                LAST_BACKTRACE.set(KEEPS_BACKTRACES.get().then(Backtrace::force_capture));
            } else {
                previous(info);
            }
        }));
    });
}

fn message(payload: &(dyn Any + Send)) -> String {
    match (payload.downcast_ref::<&str>(), payload.downcast_ref::<String>()) {
        (Some(text), _) => (*text).to_owned(),
        (_, Some(text)) => text.clone(),
        _ => "a panic without a message".to_owned(),
    }
}
