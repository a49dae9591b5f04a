//! Saves a process to a file, and continues it in other processes; see [`crate::Checkpoint`].
//!
//! Every thread is saved at the start of a call, and makes that call again. So the tracer's own state, such as the
//! waits, needs no saving.

mod file;
mod resume;
mod save;

pub(crate) use resume::resume_if_saved;
pub(crate) use save::save_if_asked;
