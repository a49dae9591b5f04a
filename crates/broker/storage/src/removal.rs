//! Removes files that are out of use, after a delay.

use std::io;
use std::time::Duration;

use runtime::{Disk, Env};

/// Removes `files` after `delay`, in a task of its own. The next start of the process removes those that are left at
/// its end.
pub fn remove_files(env: &Env, disk: &Disk, files: Vec<String>, delay: Duration) {
    let env_ = env.clone();
    let disk = disk.clone();
    env.spawn_detached("remove-segments", async move {
        env_.sleep(delay).await;
        for file in files {
            match disk.remove(&file).await {
                Err(error) if error.kind() != io::ErrorKind::NotFound => {
                    tracing::warn!(%file, %error, "failed to delete an obsolete file");
                }
                _ => {}
            }
        }
    });
}
