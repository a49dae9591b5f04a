//! The steps of which a case consists.

use std::time::Duration;

use program_host::DependencyFault;
use scenario::BadRecord;

#[derive(Clone, Debug)]
pub(crate) enum Step {
    /// Begins a fault with these keys.
    Fault(String),
    /// The same so long after the fault before it has struck a message.
    OnStrike(Duration, String),
    /// Begins a fault of the first instance's dependencies.
    Dependencies(DependencyFault),
    /// Ends that fault, if there is one.
    HealDependencies,
    /// Waits until that fault has had an effect. The case has none without that.
    AwaitDisturbance,
    /// Waits until the last fault has had an effect. The case has none without that.
    AwaitEffect,
    /// The same for a request that comes before the program works again, or never.
    AwaitEffectOrWork,
    /// Lets a load send the bad value that has this index among those of its kind.
    BadRecord {
        load: u16,
        kind: BadRecord,
        index: usize,
    },
    /// Waits until the program has got past a bad input. Otherwise the case ends.
    AwaitPassed,
    /// Waits for a commit, however slow the work is. A program that keeps rereading its records instead has stalled.
    OweCommit,
    Sleep(Duration),
    /// Waits until a process of the program exits by itself, at most so long.
    AwaitExit(Duration),
    /// Waits for a new process of the program, at most so long.
    AwaitStart(Duration),
    /// The same, at most for what is left of the phase.
    AwaitStartWithinPhase(Duration),
    /// Ends the other faults of the case.
    Heal,
    /// Waits until all brokers serve, and all replicas are in sync.
    AwaitWhole,
    /// Waits until the brokers that run lead all partitions.
    AwaitLeaders,
    /// Waits until other instances do the work of the paused first one, at most for its session timeout.
    AwaitTakeover,
    AwaitWork,
    /// The same, and a program that does not work within its patience has stalled.
    OweWork,
    /// The same, and a program that does not work soon is restarted.
    AwaitWorkOrRestart,
}

pub(crate) const fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

pub(crate) const fn sleep(count: u64) -> Step {
    Step::Sleep(seconds(count))
}

/// A fault with a word, what it strikes, and further keys.
pub(crate) fn keys(word: &str, target: &str, more: &str) -> String {
    let comma = if more.is_empty() { "" } else { ", " };
    format!("{word} = {}{comma}{more}", scenario::quoted(target))
}

/// A fault that lasts until it is healed.
pub(crate) fn fault(word: &str, target: &str) -> Step {
    Step::Fault(keys(word, target, ""))
}

/// The keys of a `kill` or `stop` after which the host starts again.
pub(crate) fn restarting(word: &str, host: &str) -> String {
    keys(word, host, r#"restart_after = "1s""#)
}

/// The requests that commit offsets, as a fault names them.
pub(crate) const COMMITS: &str = "{OffsetCommit, TxnOffsetCommit}";

/// A program may take 30 s to end after SIGTERM.
pub(crate) const AWAIT_RESTART: Step = Step::AwaitStart(seconds(35));
