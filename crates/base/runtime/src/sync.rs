//! Locking a mutex whose former holder may have panicked.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Locks a mutex, even if a former holder panicked. In a simulated world such a panic has ended the process. On the
/// operating system only the task has ended, and code that holds a lock changes the value in steps that leave it whole.
pub fn lock<T: ?Sized>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
