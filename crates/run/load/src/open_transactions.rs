//! Waits for the transactions that programs have left open. No scenario knows their timeouts.

use std::time::Duration;

use client::Admin;
use collections::SortedMap;
use protocol::Str;
use protocol::messages::ListTransactionsRequest;
use scenario::{Scenario, timers};

/// The time between two looks at open transactions.
pub(crate) const TICK: Duration = Duration::from_millis(500);

/// For each transactional id of a program, the timeout for which it has asked in InitProducerId. What a broker says of
/// it does not count: the broker would set its own deadline.
pub type ProgramTimeouts = SortedMap<Str, Duration>;

/// Returns when each of these ids has no open transaction, or has had its timeout.
pub(crate) async fn await_ends(scenario: &Scenario, admin: &Admin, timeouts: &ProgramTimeouts) {
    let env = admin.cluster().env();
    let began = env.mono();
    let mut awaited = timeouts.clone();
    while !awaited.is_empty() {
        if let Some(open) = open_ids(admin).await {
            awaited.retain(|id, _| open.contains(id));
        }
        awaited.retain(|_, timeout| env.mono() < began + timers::expiry_after(scenario, *timeout));
        if !awaited.is_empty() {
            env.sleep(TICK).await;
        }
    }
}

/// The ids with an open transaction. `None` if a broker does not tell.
async fn open_ids(admin: &Admin) -> Option<Vec<Str>> {
    let metadata = admin.cluster().refresh(&[]).await.ok()?;
    let mut ids = Vec::new();
    for node in metadata.brokers.keys() {
        let channel = admin.cluster().channel(*node)?;
        let state_filters = ["Ongoing", "PrepareCommit", "PrepareAbort"].map(Str::from).to_vec();
        let listed = channel.send(ListTransactionsRequest { state_filters, ..Default::default() }).await.ok()?;
        if listed.error_code != 0 {
            return None;
        }
        ids.extend(listed.transaction_states.into_iter().map(|state| state.transactional_id));
    }
    Some(ids)
}
