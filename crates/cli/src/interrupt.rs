//! Ctrl-C. After the first one, running runs finish with their reports; the second one ends the program at once. In
//! both cases it exits with [`INTERRUPTED`].

use std::io::Write as _;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::exit::INTERRUPTED;

static REQUESTED: AtomicBool = AtomicBool::new(false);
static REPEATED: AtomicBool = AtomicBool::new(false);
static SWEEPING: AtomicBool = AtomicBool::new(false);

/// Handles Ctrl-C from now on. If that is not possible, Ctrl-C ends the program as usual.
pub fn listen() {
    drop(ctrlc::set_handler(|| {
        if REQUESTED.swap(true, Ordering::Relaxed) {
            REPEATED.store(true, Ordering::Relaxed);
            if !SWEEPING.load(Ordering::Relaxed) {
                std::process::exit(i32::from(INTERRUPTED));
            }
            return;
        }
        let message = "interrupted: what runs now is finished and reported; Ctrl-C again ends at once";
        drop(writeln!(std::io::stderr(), "\n{message}"));
    }));
}

/// Like [`listen`], but the second Ctrl-C is only noted, because the sweep must end its processes and complete its
/// table.
pub fn listen_for_sweep() {
    SWEEPING.store(true, Ordering::Relaxed);
    listen();
}

/// Whether Ctrl-C was pressed.
pub fn is_requested() -> bool {
    REQUESTED.load(Ordering::Relaxed)
}

/// Whether Ctrl-C was pressed twice.
pub fn was_repeated() -> bool {
    REPEATED.load(Ordering::Relaxed)
}
