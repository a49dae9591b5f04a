//! A request gets its response in time, also if its client gives up and repeats it.

use history::Seconds;
use protocol::ApiKey;
use protocol::messages::{DeleteRecordsRequest, FetchRequest, ProduceRequest};
use runtime::WireMessage;

use crate::rules::judge::{Judge, Muted};
use crate::rules::model::limits::{SECOND, nanos};
use crate::rules::quorum::raft::is_of_quorum;

/// The connection of a request ends. `free_ns` is when the client had read all earlier responses.
pub fn judge(judge: &Judge<'_>, request: &WireMessage, free_ns: u64, muted: Muted) -> Option<()> {
    let read_ns = request.read_ns.get().copied().filter(|read_ns| *read_ns >= judge.node.started_ns)?;
    let bound_ns = match request.frame.api {
        ApiKey::Fetch => nanos(request.decode::<FetchRequest>()?.max_wait_ms),
        // As in Kafka, the timeout does not limit the wait for the coordinator of a transaction.
        ApiKey::Produce => {
            nanos(request.decode::<ProduceRequest>().filter(|it| it.transactional_id.is_none())?.timeout_ms)
        }
        ApiKey::DeleteRecords => nanos(request.decode::<DeleteRecordsRequest>()?.timeout_ms),
        // These wait for no other node.
        ApiKey::ListOffsets
        | ApiKey::OffsetForLeaderEpoch
        | ApiKey::Vote
        | ApiKey::BeginQuorumEpoch
        | ApiKey::FetchSnapshot => SECOND / 2,
        _ => return None,
    };
    let detail = format_args!("it may wait for {}", Seconds(bound_ns));
    let claim = "a request got no response in its time";
    let since_ns = free_ns.max(read_ns);
    let held = if is_for_quorum(request) { judge.quorum_held(since_ns + bound_ns) } else { None };
    judge.within_unless(since_ns, bound_ns, held.max(muted.excuse(bound_ns)), claim, detail);
    Some(())
}

fn is_for_quorum(request: &WireMessage) -> bool {
    match request.frame.api {
        ApiKey::Fetch => request.decode().is_some_and(is_of_quorum),
        api => matches!(api, ApiKey::Vote | ApiKey::BeginQuorumEpoch | ApiKey::FetchSnapshot),
    }
}
