//! [`Descriptors`]: the open files that the logs of a process share.
//!
//! Each log has one descriptor of its own, usually for its last segment. For every further file it borrows one, and
//! the opening of the file waits until one is free. That cannot deadlock, because no borrowed descriptor waits for
//! another one: a small file is written and closed on its own, and a finished segment is closed between two operations
//! as soon as descriptors are in demand.

use std::any::Any;
use std::collections::VecDeque;
use std::fmt;
use std::sync::{Arc, Mutex, Weak};

use runtime::{OpenFile, lock};

/// The descriptors that logs share beyond one each; see [`Log::limit_files`](crate::Log::limit_files). Clones are
/// cheap.
#[derive(Clone)]
pub struct Descriptors {
    segments: Arc<Pool>,
    small_files: Arc<Pool>,
}

impl Descriptors {
    /// Descriptors for `segments` further segments, and for `small_files` indexes, snapshots of producers and files of
    /// leader epochs that are being written.
    ///
    /// # Panics
    /// If one of the numbers is 0.
    pub fn new(segments: usize, small_files: usize) -> Self {
        assert!(segments > 0 && small_files > 0, "a file could wait for a descriptor for ever");
        let pool = |size| Arc::new(Pool { size, state: Mutex::default() });
        Self { segments: pool(segments), small_files: pool(small_files) }
    }

    /// The accounts of one log: for its segments, and for its small files.
    pub(crate) fn accounts(&self) -> (Account, Account) {
        (Account::new(&self.segments, 1), Account::new(&self.small_files, 0))
    }
}

impl fmt::Debug for Descriptors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Descriptors({} + {})", self.segments.size, self.small_files.size)
    }
}

struct Pool {
    size: usize,
    state: Mutex<State>,
}

/// Submits the opening of a file.
type Start = Box<dyn FnOnce() + Send>;

#[derive(Default)]
struct State {
    /// The sum of what all accounts have borrowed or wait for.
    demand: usize,
    /// The openings that wait, in order, each with the number of its account.
    waiting: VecDeque<(u64, Start)>,
    accounts: u64,
}

impl Pool {
    /// Changes the state, then starts the openings for which there are descriptors. They are submitted under the lock,
    /// so that none is submitted after its log was dropped.
    fn change(&self, change: impl FnOnce(&mut State)) {
        let mut state = lock(&self.state);
        change(&mut state);
        while state.demand.saturating_sub(state.waiting.len()) < self.size
            && let Some((_, start)) = state.waiting.pop_front()
        {
            start();
        }
    }
}

/// The open files of one kind that a log has, and the descriptors that it has borrowed for them.
pub(crate) struct Account {
    pool: Arc<Pool>,
    number: u64,
    /// How many files need no borrowed descriptor.
    own: usize,
    /// A file is open while anything refers to it, such as a response that is sent from it.
    files: Vec<Weak<dyn Any + Send + Sync>>,
    /// The number of files that are being opened, or wait for that.
    opening: usize,
    borrowed: usize,
}

impl Account {
    fn new(pool: &Arc<Pool>, own: usize) -> Self {
        let mut state = lock(&pool.state);
        state.accounts += 1;
        Self { pool: Arc::clone(pool), number: state.accounts, own, files: Vec::new(), opening: 0, borrowed: 0 }
    }

    /// Calls `start` as soon as there is a descriptor for one more file. [`Self::opened`] must follow.
    pub(crate) fn open(&mut self, start: impl FnOnce() + Send + 'static) {
        self.recount();
        self.opening += 1;
        if self.files.len() + self.opening <= self.own {
            return start();
        }
        self.borrowed += 1;
        self.pool.change(|state| {
            state.demand += 1;
            state.waiting.push_back((self.number, Box::new(start)));
        });
    }

    /// An opening has ended, with a file or with an error.
    pub(crate) fn opened(&mut self, file: Option<&OpenFile>) {
        self.opening -= 1;
        self.files.extend(file.map(|file| Arc::downgrade(&file.raw)));
    }

    /// Counts a file that is open already, even if there is no descriptor to borrow.
    pub(crate) fn adopt(&mut self, file: &OpenFile) {
        self.files.push(Arc::downgrade(&file.raw));
        self.recount();
    }

    /// Returns the descriptors of the files that were closed.
    pub(crate) fn give_back(&mut self) {
        if self.borrowed > 0 {
            self.recount();
        }
    }

    /// Whether this log has borrowed, and at least `quarters` quarters of the descriptors are in demand.
    pub(crate) fn competes(&self, quarters: usize) -> bool {
        self.borrowed > 0 && lock(&self.pool.state).demand >= self.pool.size / 4 * quarters
    }

    fn recount(&mut self) {
        self.files.retain(|file| file.strong_count() > 0);
        let needed = (self.files.len() + self.opening).saturating_sub(self.own);
        let before = std::mem::replace(&mut self.borrowed, needed);
        if before != needed {
            self.pool.change(|state| state.demand = state.demand + needed - before);
        }
    }
}

impl Drop for Account {
    /// The openings that wait are dropped: the directory may soon belong to another log of the same name.
    fn drop(&mut self) {
        self.pool.change(|state| {
            state.demand -= self.borrowed;
            if self.opening > 0 {
                state.waiting.retain(|(account, _)| *account != self.number);
            }
        });
    }
}
