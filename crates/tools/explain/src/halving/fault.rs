//! Halves what a fault does: the time that it adds or the share that it loses, and otherwise its length.

use scenario::units::{show_duration, show_share};
use scenario::{Action, DiskAction, FaultLine, NetworkAction, Slower};

/// A value of a fault that was changed.
pub(super) struct WeakenedFault {
    pub from: u64,
    pub to: u64,
    /// Writes these values as users do.
    pub show: fn(u64) -> String,
}

/// `None` if the fault has nothing to halve.
pub(super) fn weaken(fault: &mut FaultLine) -> Option<WeakenedFault> {
    match &mut fault.action {
        // What waits for a link that flaps waits for one of its cuts.
        Action::Network(
            NetworkAction::Flap { every: time, .. }
            | NetworkAction::DelayMessages { by: time, .. }
            | NetworkAction::LateMessage { by: time, .. },
        ) => Some(halve_time(time)),
        Action::Network(NetworkAction::SlowLink { latency, jitter, mbit_s, .. }) => {
            let wider = mbit_s.as_mut().map(|width| {
                *width *= 2;
                WeakenedFault { from: *width / 2, to: *width, show: |width| format!("{width} Mbit/s") }
            });
            let jitter = jitter.as_mut().map(halve_time);
            latency.as_mut().map(halve_time).or(jitter).or(wider)
        }
        Action::Network(NetworkAction::Loss { share, .. }) => {
            let from = u64::from(*share);
            *share /= 2;
            Some(WeakenedFault { from, to: from / 2, show: |share| show_share(share as u32) })
        }
        Action::Disk(DiskAction::Slow { read, write, fsync, .. }) => {
            let read = read.as_mut().map(halve_slowness);
            let fsync = fsync.as_mut().map(halve_slowness);
            write.as_mut().map(halve_slowness).or(fsync).or(read)
        }
        _ => {
            let lasts = fault.lasts.as_mut().map(halve_time);
            fault.restart_after.as_mut().map(halve_time).or(lasts)
        }
    }
}

/// To a whole number of microseconds.
fn halve_time(time: &mut u64) -> WeakenedFault {
    let from = *time;
    *time = from / 2_000 * 1_000;
    WeakenedFault { from, to: *time, show: show_duration }
}

fn halve_slowness(slower: &mut Slower) -> WeakenedFault {
    match slower {
        Slower::Takes(time) => halve_time(time),
        Slower::Times(thousandths) => {
            let from = *thousandths;
            *thousandths = (from / 2).max(1_000);
            WeakenedFault { from, to: *thousandths, show: |thousandths| format!("{}x", thousandths as f64 / 1e3) }
        }
    }
}
