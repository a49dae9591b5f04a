//! InitProducerId with a transactional ID, and EndTxn.

use coordinator::transactions::{Request, Response};
use protocol::messages::{EndTxnRequest, InitProducerIdRequest};
use transport::server::{Reply, RequestContext, ServiceResponse};

use super::{downgrade_fenced_error, submit_to_coordinator};
use crate::handlers::HandlerContext;

/// The first InitProducerId version whose clients know PRODUCER_FENCED.
const INIT_FENCED_ERROR_MIN_VERSION: i16 = 4;
/// The first EndTxn version whose clients know PRODUCER_FENCED.
const END_FENCED_ERROR_MIN_VERSION: i16 = 2;
/// The first EndTxn version that bumps the producer epoch at the end of each transaction (KIP-890).
const EPOCH_BUMP_MIN_VERSION: i16 = 5;

pub fn init(broker: &HandlerContext, context: &RequestContext, request: InitProducerIdRequest) -> ServiceResponse {
    let id = request.transactional_id.clone().unwrap_or_default();
    submit_to_coordinator(broker, &broker.image.load(), &id, Request::Init(request)).then(
        context,
        |context, response| {
            let Response::Init(mut response) = response else { return Reply::Close };
            response.error_code =
                downgrade_fenced_error(response.error_code, context.api_version >= INIT_FENCED_ERROR_MIN_VERSION);
            context.reply(&response)
        },
    )
}

pub fn end(broker: &HandlerContext, context: &RequestContext, request: EndTxnRequest) -> ServiceResponse {
    let id = request.transactional_id.clone();
    let request = Request::End { request, epoch_each: context.api_version >= EPOCH_BUMP_MIN_VERSION };
    submit_to_coordinator(broker, &broker.image.load(), &id, request).then(context, |context, response| {
        let Response::End(mut response) = response else { return Reply::Close };
        response.error_code =
            downgrade_fenced_error(response.error_code, context.api_version >= END_FENCED_ERROR_MIN_VERSION);
        context.reply(&response)
    })
}
