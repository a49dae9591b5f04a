//! Ctrl-C, SIGTERM and SIGHUP. After the first signal, runs stop and the command reports what has run; the second one
//! ends the program at once. In both cases it exits with [`INTERRUPTED`]. A command listens before it creates its first
//! file.

use std::io::Write as _;
use std::sync::Once;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use crate::exit::INTERRUPTED;

static REQUESTED: AtomicBool = AtomicBool::new(false);
static REPEATED: AtomicBool = AtomicBool::new(false);
static SWEEPING: AtomicBool = AtomicBool::new(false);
static WATCH_ENDED: AtomicBool = AtomicBool::new(false);
/// Only the first way to listen counts.
static LISTENING: Once = Once::new();

/// Handles the signals from now on. If that is not possible, they end the program as usual.
pub fn listen() {
    on_signals(|_| on_ctrl_c());
}

fn on_ctrl_c() {
    if REQUESTED.swap(true, Ordering::Relaxed) {
        REPEATED.store(true, Ordering::Relaxed);
        if !SWEEPING.load(Ordering::Relaxed) {
            std::process::exit(i32::from(INTERRUPTED));
        }
        return;
    }
    drop(writeln!(
        std::io::stderr(),
        "\ninterrupted: stopping and reporting the results so far; press Ctrl-C again to exit immediately"
    ));
}

/// Like [`listen`], but the second Ctrl-C is only noted, because the sweep must end its processes and complete its
/// table. SIGTERM and SIGHUP count as the second.
pub fn listen_for_sweep() {
    SWEEPING.store(true, Ordering::Relaxed);
    on_signals(|name| {
        REQUESTED.fetch_or(name != "SIGINT", Ordering::Relaxed);
        on_ctrl_c();
    });
}

/// In place of [`listen`], for a command that has to clean up a real cluster.
pub fn listen_for_signals() {
    on_signals(interrupt_real_run);
}

fn interrupt_real_run(name: &str) {
    if REQUESTED.swap(true, Ordering::Relaxed) {
        drop(writeln!(std::io::stderr(), "\nrun `simctl clean` to finish cleaning up"));
        std::process::exit(i32::from(INTERRUPTED));
    }
    drop(writeln!(std::io::stderr(), "\n{name}: healing faults and cleaning up; a second signal exits immediately"));
}

/// Like [`listen_for_signals`], but the first signal is the regular end of a watch, and no interruption.
pub fn listen_for_watch() {
    on_signals(|name| {
        if WATCH_ENDED.swap(true, Ordering::Relaxed) {
            return interrupt_real_run(name);
        }
        drop(writeln!(
            std::io::stderr(),
            "\n{name}: stopping the workload, then reading back and checking records; a second signal skips this"
        ));
    });
}

/// Whether a signal has ended a watch.
pub fn has_watch_ended() -> bool {
    WATCH_ENDED.load(Ordering::Relaxed)
}

/// Calls a function with the name of each signal that asks the process to stop.
#[expect(clippy::disallowed_methods, reason = "the signals must be heard between two runs, too")]
fn on_signals(handle: fn(&str)) {
    LISTENING.call_once(|| {
        let (ready, is_ready) = std::sync::mpsc::channel::<()>();
        let listen = async move |_| {
            let Ok(mut signals) = runtime::os::StopSignals::new() else { return };
            drop(ready);
            loop {
                handle(signals.next().await);
            }
        };
        std::thread::spawn(|| runtime::os::run(".", None, listen));
        _ = is_ready.recv();
    });
}

/// Whether Ctrl-C was pressed.
pub fn is_requested() -> bool {
    REQUESTED.load(Ordering::Relaxed)
}

/// Whether Ctrl-C was pressed twice.
pub fn was_repeated() -> bool {
    REPEATED.load(Ordering::Relaxed)
}

/// Ends this process when the `simctl` that has started it is gone, even if that was killed.
#[expect(clippy::disallowed_methods, reason = "this thread is outside the world")]
pub fn end_with_parent(parent: u32) -> std::io::Result<()> {
    let watch = move || {
        while std::os::unix::process::parent_id() == parent {
            std::thread::sleep(Duration::from_millis(200));
        }
        std::process::exit(INTERRUPTED.into())
    };
    std::thread::Builder::new().name("parent".to_owned()).spawn(watch).map(drop)
}
