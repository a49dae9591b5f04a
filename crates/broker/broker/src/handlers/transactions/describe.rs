//! DescribeTransactions and ListTransactions.

use coordinator::transactions::{Listing, Request, Response};
use protocol::messages::{
    DescribeTransactionsRequest, DescribeTransactionsResponse, ListTransactionsRequest, ListTransactionsResponse,
};
use protocol::{ErrorCode, TopicIdPartition};
use transport::server::{Reply, RequestContext, ServiceResponse};

use super::{submit_to_coordinator, submit_to_partition};
use crate::handlers::HandlerContext;
use crate::handlers::groups::many::{submit_in_chunks, without_excess_repeats};
use crate::shard::TRANSACTIONS_TOPIC;

pub fn describe(
    broker: &HandlerContext,
    context: &RequestContext,
    request: DescribeTransactionsRequest,
) -> ServiceResponse {
    let pending = submit_in_chunks(broker, without_excess_repeats(request.transactional_ids), |broker, image, id| {
        submit_to_coordinator(broker, image, &id.clone(), Request::Describe(id))
    });

    let context = context.clone();
    ServiceResponse::later(async move {
        let Some(responses) = pending.await else { return Reply::Close };
        let mut transaction_states = Vec::with_capacity(responses.len());
        for response in responses {
            let Response::Describe(state) = response else { return Reply::Close };
            transaction_states.push(state);
        }
        context.reply(&DescribeTransactionsResponse { transaction_states, ..Default::default() })
    })
}

/// Lists the transactions of all coordinators on this broker.
pub fn list(broker: &HandlerContext, context: &RequestContext, request: &ListTransactionsRequest) -> ServiceResponse {
    let image = broker.image.load();
    let Some(topic) = image.topic_named(TRANSACTIONS_TOPIC) else {
        return context.respond(&ListTransactionsResponse::default());
    };

    // The coordinators apply only the duration filter. The other filters are applied once, to the combined list.
    let duration_filter_only =
        ListTransactionsRequest { duration_filter: request.duration_filter, ..Default::default() };
    let led_partitions = topic.partitions.iter().filter(|(_, partition)| partition.leader == broker.config.node_id);
    let pending: Vec<_> = led_partitions
        .map(|(partition, _)| {
            let partition = TopicIdPartition { topic_id: topic.id, partition: *partition };
            submit_to_partition(broker, partition, Request::List(duration_filter_only.clone()))
        })
        .collect();

    let env = broker.env.clone();
    let context = context.clone();
    let request = request.clone();
    ServiceResponse::later(async move {
        let mut all = Vec::new();
        for submitted in pending {
            let Some(Response::List(listed)) = submitted.response().await else { return Reply::Close };
            match ErrorCode::from_code(listed.error_code) {
                ErrorCode::None => all.extend(listed.transaction_states),
                // The partition has moved to another broker, which lists its transactions instead.
                ErrorCode::NotCoordinator => {}
                _ => return context.reply(&listed),
            }
        }

        // Filtering can be slow, so it pauses every few milliseconds to let other tasks run.
        let mut listing = Listing::new(&request, all);
        while let Some(pause) = listing.advance() {
            env.sleep(pause).await;
        }
        context.reply(&listing.finish())
    })
}
