//! Asks the coordinator of a share group how far the group has come. Members cannot see which records it has given up.

use std::time::Duration;

use client::Admin;
use protocol::run_time::Time;

use crate::record::Recorder;

const INTERVAL: Duration = Duration::from_millis(500);

/// `load` is the first one of the group.
pub(crate) async fn observe(admin: Admin, load: u16, group: String, recorder: Recorder) {
    let env = admin.cluster().env();
    loop {
        env.sleep(INTERVAL).await;
        if recorder.are_queues_drained() {
            return;
        }
        let asked_at = Time(env.mono().0);
        let ends = recorder.known_ends();
        if let Ok(offsets) = admin.share_group_offsets(&group).await {
            recorder.queue_described(load, &offsets, &ends, asked_at..Time(env.mono().0));
        }
    }
}
