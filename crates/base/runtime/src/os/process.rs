//! One process on the operating system: its clocks, tasks and entropy, and its access to sockets and disks.

use std::any::Any;
use std::collections::BTreeMap;
use std::fmt;
use std::future::Future;
use std::hash::{BuildHasher, Hasher, RandomState};
use std::io;
use std::panic::AssertUnwindSafe;
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::{Arc, Mutex, OnceLock};

use futures_util::FutureExt;
use protocol::hash::fnv1a;
use protocol::{Monotonic, Now};
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use tokio::runtime::Handle;

use super::apart::{Apart, BACKGROUND_THREADS, COMPUTE_THREADS};
use super::blocks::Blocks;
use super::clock::{MonotonicClock, wall};
use super::disk::OsDisk;
use super::inside::OwnListeners;
use super::net;
use super::part::{Guard, Part};
use super::timer::Sleep;
use crate::disk::RawDisk;
use crate::locals::Locals;
use crate::net::{Address, Connection, RawListener};
use crate::serials::Serials;
use crate::sync::lock;
use crate::task::TaskHandle;

/// A task that ended with a panic.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TaskPanic {
    /// The task's name.
    pub task: &'static str,
    /// The panic's message.
    pub message: String,
}

type PanicHook = Arc<dyn Fn(&TaskPanic) + Send + Sync>;

/// One start of this process. It must be made and used inside a tokio runtime, which [`run`](super::run()) provides.
///
/// A panic in a task ends only that task. [`Process::panics`] keeps it, and the hook of [`Process::on_panic`] receives
/// it. A server sets a hook that ends the process, so that a panic is a crash there as in a simulated world.
pub struct Process {
    root: PathBuf,
    started: MonotonicClock,
    /// The key of every stream of random numbers of this start.
    key: [u8; 32],
    runtime: Handle,
    /// The blocks into which its connections read.
    blocks: Arc<Blocks>,
    /// The threads of [`Env::compute`](crate::Env::compute).
    pub(crate) compute: Apart,
    /// The threads of [`Env::in_background`](crate::Env::in_background).
    pub(crate) background: Apart,
    pub(crate) serials: Serials,
    pub(crate) locals: Locals,
    panics: Mutex<Vec<TaskPanic>>,
    on_panic: Mutex<Option<PanicHook>>,
    /// If this is a part of a process.
    guard: Option<Guard>,
    /// Where a connection to an address goes instead.
    routes: Arc<BTreeMap<Address, Address>>,
    /// Set if connections to its own listeners go through memory.
    own: OnceLock<OwnListeners>,
}

impl fmt::Debug for Process {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "os::Process({})", self.root.display())
    }
}

impl Process {
    /// Starts a process whose disks lie below `root`. Random numbers come from the system's entropy unless there is a
    /// seed.
    ///
    /// # Panics
    /// Outside a tokio runtime.
    pub fn new(root: impl Into<PathBuf>, seed: Option<u64>) -> Arc<Self> {
        Arc::new(Self {
            root: root.into(),
            started: MonotonicClock::start(),
            key: key(seed),
            runtime: Handle::current(),
            blocks: Arc::default(),
            compute: Apart::new(COMPUTE_THREADS),
            background: Apart::new(BACKGROUND_THREADS),
            serials: Serials::default(),
            panics: Mutex::new(Vec::new()),
            on_panic: Mutex::new(None),
            guard: None,
            locals: Locals::default(),
            routes: Arc::default(),
            own: OnceLock::new(),
        })
    }

    /// A part of this process with the same clock and the same hook for panics. `name` decides its random numbers, and
    /// its connections to the keys of `routes` go to their values.
    pub fn part(&self, name: &str, routes: Arc<BTreeMap<Address, Address>>) -> (Arc<Self>, Part) {
        let (part, guard) = Part::new();
        let process = Self {
            root: self.root.clone(),
            started: self.started,
            key: ChaCha8Rng::from_rng(&mut self.rng(name)).get_seed(),
            runtime: self.runtime.clone(),
            blocks: Arc::clone(&self.blocks),
            compute: Apart::new(COMPUTE_THREADS),
            background: Apart::new(BACKGROUND_THREADS),
            serials: Serials::default(),
            panics: Mutex::new(Vec::new()),
            on_panic: Mutex::new(lock(&self.on_panic).clone()),
            guard: Some(guard),
            locals: self.locals.clone(),
            routes,
            own: OnceLock::new(),
        };
        (Arc::new(process), part)
    }

    /// Calls `hook` after each panic of a task, on the thread of that task.
    pub fn on_panic(&self, hook: impl Fn(&TaskPanic) + Send + Sync + 'static) {
        *lock(&self.on_panic) = Some(Arc::new(hook));
    }

    /// Connections to the listeners that this process opens from now on use no socket. They cannot send from files.
    pub fn connect_to_itself_in_memory(&self) {
        self.own.get_or_init(OwnListeners::default);
    }

    /// The tasks that panicked so far.
    pub fn panics(&self) -> Vec<TaskPanic> {
        lock(&self.panics).clone()
    }

    pub(crate) fn now(&self) -> Now {
        Now { mono: self.mono(), wall: wall() }
    }

    pub(crate) fn mono(&self) -> Monotonic {
        self.started.now()
    }

    pub(crate) fn sleep_until(&self, at: Monotonic) -> Sleep {
        Sleep(self.started.instant(at).map(|instant| Box::pin(tokio::time::sleep_until(instant))))
    }

    pub(crate) fn spawn(
        self: &Arc<Self>,
        name: &'static str,
        future: Pin<Box<dyn Future<Output = ()> + Send>>,
    ) -> TaskHandle {
        let process = Arc::clone(self);
        let future = match self.guard.clone() {
            Some(guard) => Box::pin(guard.run(future)),
            None => future,
        };
        let task = self.runtime.spawn(async move {
            if let Err(panic) = AssertUnwindSafe(future).catch_unwind().await {
                process.panicked(TaskPanic { task: name, message: message(panic.as_ref()) });
            }
        });
        let task = task.abort_handle();
        TaskHandle { abort: Box::new(move || task.abort()) }
    }

    pub(crate) async fn connect(&self, to: Address) -> io::Result<Connection> {
        net::connect(self.routes.get(&to).unwrap_or(&to), &self.blocks, self.own.get()).await
    }

    pub(crate) async fn listen(&self, at: Address) -> io::Result<Box<dyn RawListener>> {
        net::listen(&at, &self.blocks, self.own.get()).await
    }

    /// The directory `dir` below the root, or anywhere if it is absolute. It is made if it does not exist.
    pub(crate) fn disk(&self, dir: &str) -> Arc<dyn RawDisk> {
        OsDisk::open(self.root.join(dir), self.runtime.clone())
    }

    /// A process with the same clock whose tasks run on the caller's runtime. Their panics are those of this one.
    pub(super) fn on_this_runtime(self: Arc<Self>) -> Arc<Self> {
        let new = Arc::into_inner(Self::new(self.root.clone(), None)).expect("nobody else has it");
        let guard = self.guard.clone();
        let routes = Arc::clone(&self.routes);
        let process = Self { started: self.started, key: self.key, guard, routes, locals: self.locals.clone(), ..new };
        process.on_panic(move |panic| self.panicked(panic.clone()));
        Arc::new(process)
    }

    pub(crate) fn rng(&self, purpose: &str) -> ChaCha8Rng {
        let mut rng = ChaCha8Rng::from_seed(self.key);
        rng.set_stream(fnv1a(purpose.bytes()));
        rng
    }

    fn panicked(&self, panic: TaskPanic) {
        lock(&self.panics).push(panic.clone());
        let hook = lock(&self.on_panic).clone();
        if let Some(hook) = hook {
            hook(&panic);
        }
    }
}

fn message(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<&'static str>().map(|text| (*text).to_owned());
    text.or_else(|| panic.downcast_ref::<String>().cloned()).unwrap_or_else(|| "no message".to_owned())
}

/// 256 bits of the seed, or of the entropy that the standard library takes from the system for its hashers.
fn key(seed: Option<u64>) -> [u8; 32] {
    if let Some(seed) = seed {
        return ChaCha8Rng::seed_from_u64(seed).get_seed();
    }
    let mut key = [0; 32];
    for (index, part) in key.as_chunks_mut().0.iter_mut().enumerate() {
        let mut hasher = RandomState::new().build_hasher();
        hasher.write_usize(index);
        *part = hasher.finish().to_le_bytes();
    }
    key
}
