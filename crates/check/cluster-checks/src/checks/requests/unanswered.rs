//! Checks that a node responds in time, even if the client closes the connection and so never gets the response.

use std::time::Duration;

use history::Seconds;
use protocol::ApiKey;
use protocol::messages::{DeleteRecordsRequest, FetchRequest, ProduceRequest};
use protocol::run_time::{Time, nanos};
use runtime::WireMessage;

use crate::event::MessageTimes;
use crate::model::node::limits::millis;
use crate::protocol_rule::context::{RuleContext, rules};
use crate::protocol_rule::skip::{OrSkip, RuleResult, Skip};

rules! {
    /// Deadline for a request whose connection is closed: `MaxWaitMs`; the timeout of DeleteRecords, and of Produce
    /// outside transactions; 500 ms if the request waits for no other node.
    NO_RESPONSE = "answered-in-time/no-response", "a broker did not respond to a request in time";
}

/// The deadline for a request that the node can answer without waiting for another node.
const LOCAL_REQUEST_DEADLINE: Duration = Duration::from_millis(500);

/// Checks a request whose connection is closed without a response. `unblocked_at` is when the client had read all
/// earlier responses on that connection.
pub(crate) fn check_response_deadline(
    context: &RuleContext<'_>,
    request: &WireMessage,
    unblocked_at: Time,
) -> RuleResult {
    // A restarted node need not respond to a request that its previous process read.
    let read_at = request.read_at().filter(|read_at| *read_at >= context.node.started_at).or_not_applicable()?;

    let bound = match request.frame.api {
        ApiKey::Fetch => millis(request.decode::<FetchRequest>().or_undecodable()?.max_wait_ms),
        // As in Kafka, the request's timeout does not limit the wait for the transaction coordinator.
        ApiKey::Produce => {
            let produce: &ProduceRequest = request.decode().or_undecodable()?;
            if produce.transactional_id.is_some() {
                return Err(Skip::NotApplicable);
            }
            millis(produce.timeout_ms)
        }
        ApiKey::DeleteRecords => millis(request.decode::<DeleteRecordsRequest>().or_undecodable()?.timeout_ms),
        ApiKey::ListOffsets
        | ApiKey::OffsetForLeaderEpoch
        | ApiKey::Vote
        | ApiKey::BeginQuorumEpoch
        | ApiKey::FetchSnapshot => LOCAL_REQUEST_DEADLINE,
        _ => return Err(Skip::NotApplicable),
    };

    let detail = format_args!("the time limit is {}", Seconds(nanos(bound)));
    context.require_within(unblocked_at.max(read_at), bound, NO_RESPONSE, detail);
    Ok(())
}
