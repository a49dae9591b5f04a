//! A request gets its response in time, also if its client gives up and repeats it.

use std::time::Duration;

use history::Seconds;
use protocol::ApiKey;
use protocol::messages::{DeleteRecordsRequest, FetchRequest, ProduceRequest};
use protocol::run_time::{Time, nanos};
use runtime::WireMessage;

use crate::checks::requests::judge::{Judge, rules};
use crate::checks::requests::ruling::{OrSkip, Ruling, Skip};
use crate::event::MessageTimes;
use crate::model::node::limits::millis;

rules! {
    /// Deadline for a request whose connection is closed: `MaxWaitMs`; the timeout of DeleteRecords, and of Produce
    /// outside transactions; 500 ms if the request waits for no other node.
    NO_RESPONSE = "answered-in-time/no-response", "a broker did not respond to a request in time";
}

/// The connection of a request ends. `free_at` is when the client had read all earlier responses.
pub fn judge(judge: &Judge<'_>, request: &WireMessage, free_at: Time) -> Ruling {
    // A process that has ended need not respond.
    let read_at = request.read_at().filter(|read_at| *read_at >= judge.node.started_at).or_no_item()?;
    let bound = match request.frame.api {
        ApiKey::Fetch => millis(request.decode::<FetchRequest>().or_undecoded()?.max_wait_ms),
        // As in Kafka, the timeout does not limit the wait for the coordinator of a transaction.
        ApiKey::Produce => {
            let produce: &ProduceRequest = request.decode().or_undecoded()?;
            if produce.transactional_id.is_some() {
                return Err(Skip::NoItem);
            }
            millis(produce.timeout_ms)
        }
        ApiKey::DeleteRecords => millis(request.decode::<DeleteRecordsRequest>().or_undecoded()?.timeout_ms),
        // These wait for no other node.
        ApiKey::ListOffsets
        | ApiKey::OffsetForLeaderEpoch
        | ApiKey::Vote
        | ApiKey::BeginQuorumEpoch
        | ApiKey::FetchSnapshot => Duration::from_millis(500),
        _ => return Err(Skip::NoItem),
    };
    let detail = format_args!("the time limit is {}", Seconds(nanos(bound)));
    judge.within(free_at.max(read_at), bound, NO_RESPONSE, detail);
    Ok(())
}
