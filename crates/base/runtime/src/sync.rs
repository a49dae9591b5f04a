//! Locks that stay usable after a holder has panicked.

use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// Locks a mutex, even if a former holder panicked. In a simulated world such a panic has ended the process. On the
/// operating system only the task has ended, and code that holds a lock changes the value in steps that leave it whole.
pub fn lock<T: ?Sized>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A lock for the state of a simulated run, which has one thread, so that nobody ever waits for it. It takes one atomic
/// operation where a mutex takes two, and a request takes some three hundred locks.
#[derive(Debug, Default)]
pub struct SpinLock<T>(spin::mutex::SpinMutex<T, spin::relax::Yield>);

pub type SpinGuard<'a, T> = spin::mutex::SpinMutexGuard<'a, T, spin::relax::Yield>;

impl<T> SpinLock<T> {
    pub const fn new(value: T) -> Self {
        Self(spin::mutex::SpinMutex::new(value))
    }

    #[inline]
    pub fn lock(&self) -> SpinGuard<'_, T> {
        self.0.lock()
    }

    /// `None` if it is held.
    #[inline]
    pub fn try_lock(&self) -> Option<SpinGuard<'_, T>> {
        self.0.try_lock()
    }
}

// For the same reasons as with `lock`.
impl<T> UnwindSafe for SpinLock<T> {}
impl<T> RefUnwindSafe for SpinLock<T> {}
