//! Tasks of a process.

use std::fmt;

use tokio::sync::oneshot;

/// A running task. The task continues if the handle is dropped.
pub struct TaskHandle {
    /// Ends the task at its next suspension point; its destructors run.
    pub abort: Box<dyn Fn() + Send + Sync>,
}

impl fmt::Debug for TaskHandle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TaskHandle")
    }
}

impl TaskHandle {
    /// Ends the task at its next suspension point; its destructors run.
    pub fn abort(&self) {
        (self.abort)();
    }
}

/// A running task and its result. The task continues if this is dropped.
pub struct Task<T> {
    pub(crate) handle: TaskHandle,
    pub(crate) result: oneshot::Receiver<T>,
}

impl<T> Task<T> {
    /// Ends the task at its next suspension point; its destructors run.
    pub fn abort(&self) {
        self.handle.abort();
    }

    /// Waits for the result; `None` if the task was aborted or panicked.
    pub async fn join(self) -> Option<T> {
        self.result.await.ok()
    }
}
