//! Waits for the transactions that programs have left open. No scenario knows their timeouts.

use std::time::Duration;

use client::Admin;
use protocol::Str;
use protocol::messages::{DescribeTransactionsRequest, ListTransactionsRequest};
use scenario::{Scenario, timers};

/// The time between two looks at open transactions.
pub const TICK: Duration = Duration::from_millis(500);

/// Returns when no transaction is open, or when each has had the timeout for which its producer asked.
pub async fn await_ends(scenario: &Scenario, admin: &Admin) {
    let env = admin.cluster().env();
    let check =
        Duration::from_nanos(timers::ms(scenario, "transaction.abort.timed.out.transaction.cleanup.interval.ms"));
    let due_without_timeout = env.mono() + 2 * check + admin.cluster().config().request_timeout;
    let mut longest = Duration::ZERO;
    while env.mono() < due_without_timeout + longest {
        if let Some(timeouts) = timeouts(admin).await {
            let Some(timeout) = timeouts.into_iter().max() else { return };
            longest = timeout;
        }
        env.sleep(TICK).await;
    }
}

/// The timeouts of all open transactions. `None` if a broker does not tell.
async fn timeouts(admin: &Admin) -> Option<Vec<Duration>> {
    let metadata = admin.cluster().refresh(&[]).await.ok()?;
    let mut timeouts = Vec::new();
    for node in metadata.brokers.keys() {
        let channel = admin.cluster().channel(*node)?;
        let state_filters = ["Ongoing", "PrepareCommit", "PrepareAbort"].map(Str::from).to_vec();
        let listed = channel.send(ListTransactionsRequest { state_filters, ..Default::default() }).await.ok()?;
        if listed.error_code != 0 {
            return None;
        }
        let transactional_ids = listed.transaction_states.into_iter().map(|it| it.transactional_id).collect();
        let request = DescribeTransactionsRequest { transactional_ids, ..Default::default() };
        for state in channel.send(request).await.ok()?.transaction_states {
            if state.error_code != 0 {
                return None;
            }
            timeouts.push(Duration::from_millis(u64::try_from(state.transaction_timeout_ms).ok()?));
        }
    }
    Some(timeouts)
}
