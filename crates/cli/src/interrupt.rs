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

/// In place of [`listen`], for a command that has to clean up: takes SIGTERM and SIGHUP for Ctrl-C, too.
#[expect(clippy::disallowed_methods, reason = "the signals must be heard between two runs, too")]
pub fn listen_for_signals() {
    let (ready, is_ready) = std::sync::mpsc::channel::<()>();
    let listen = async |_| {
        let Ok(mut signals) = runtime::os::StopSignals::new() else { return };
        drop(ready);
        let name = signals.next().await;
        REQUESTED.store(true, Ordering::Relaxed);
        drop(writeln!(
            std::io::stderr(),
            "\n{name}: the faults are ended and the run is cleaned up; another ends at once"
        ));
        signals.next().await;
        drop(writeln!(std::io::stderr(), "\n`simctl clean` finishes the clean-up"));
        std::process::exit(i32::from(INTERRUPTED));
    };
    std::thread::spawn(|| runtime::os::run(".", None, listen));
    _ = is_ready.recv();
}

/// Whether Ctrl-C was pressed.
pub fn is_requested() -> bool {
    REQUESTED.load(Ordering::Relaxed)
}

/// Whether Ctrl-C was pressed twice.
pub fn was_repeated() -> bool {
    REPEATED.load(Ordering::Relaxed)
}
