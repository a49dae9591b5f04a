//! Plants a bug in the middle of a run, at an event that only the world can see.

use probe::planted;
use protocol::topics::TRANSACTIONS_TOPIC;
use runtime::Observation;

/// Plants the bug that waits for this event, if there is one.
pub fn observe(event: &Observation) {
    let bug = match event {
        Observation::DiskReplaced if planted!(diverging_fetch_counts_after_wipe) => "diverging_fetch_counts",
        Observation::DiskReplaced if planted!(vote_not_persisted_after_wipe) => "vote_not_persisted",
        Observation::DiskFault { error: false, .. } if planted!(trunc_to_hw_after_damage) => "trunc_to_hw",
        Observation::DiskFault { error: false, .. } if planted!(idle_follower_leaves_isr_after_damage) => {
            "idle_follower_leaves_isr"
        }
        Observation::DiskFault { error: false, .. } if planted!(snapshot_lacks_last_change_after_damage) => {
            "snapshot_lacks_last_change"
        }
        Observation::DiskFault { error: false, .. } if planted!(load_keeps_first_group_after_damage) => {
            "load_keeps_first_group"
        }
        Observation::FaultBegan { what, .. } if planted!(dirty_visible_after_twin) && what.starts_with("twin") => {
            "dirty_visible"
        }
        Observation::FaultBegan { what, .. }
            if planted!(no_prevote_after_naming) && what == "upgrade kraft.version" =>
        {
            "no_prevote"
        }
        Observation::TopicDeleted { .. } if planted!(aborted_offsets_kept_after_deletion) => "aborted_offsets_kept",
        Observation::Truncated { partition, from, to, .. }
            if planted!(fence_abort_no_bump_after_cut) && partition.topic == TRANSACTIONS_TOPIC && to < from =>
        {
            "fence_abort_no_bump"
        }
        _ => return,
    };
    plant(bug);
}

/// Returns what `run` returns. The next run begins with the bug that this one began with.
pub fn during<T>(run: impl FnOnce() -> T) -> T {
    let chosen = probe::chosen();
    let result = run();
    if let Some(bug) = chosen {
        plant(bug);
    }
    result
}

fn plant(bug: &str) {
    probe::choose_plant(bug).expect("a known bug in a build that has planted one");
}
