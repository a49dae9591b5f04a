//! Loads whose clients are members of a share group.
//!
//! The run polls the coordinator twice a second. An archived record leaves the lag when the group's start offset has
//! passed it, and counts in the phase in which it was produced. Deliveries and acknowledgements are counted from the
//! warm-up until the workloads stop, and are stored in each reader's `queue` in `result.json`.
//!
//! After the final read of the logs, members accept every record immediately until the coordinator reports no lag. This
//! drain counts in no metric; the checks need it to verify that no record is stuck.

pub(crate) mod member;
pub(crate) mod observer;

use client::{Admin, AdminError};
use scenario::{Scenario, queues};

/// A share group whose properties the cluster has not taken.
#[derive(Debug, thiserror::Error)]
#[error("the share group {group} cannot be configured: {error}")]
pub struct ConfigureError {
    pub group: String,
    pub error: AdminError,
}

/// Sets the properties of the share groups. If that happens before the topics are created, every leader knows them.
pub async fn configure_groups(admin: &Admin, scenario: &Scenario) -> Result<(), ConfigureError> {
    for load in &scenario.loads {
        let Some(queue) = load.queue() else { continue };
        let changes = queues::properties(load).into_iter().map(|(name, value)| (name.to_owned(), Some(value)));
        let altered = admin.alter_group(&queue.group.as_str().into(), &changes.collect()).await;
        altered.map_err(|error| ConfigureError { group: queue.group.clone(), error })?;
    }
    Ok(())
}
