//! InitProducerId with a transactional id, and EndTxn.

use coordinator::transactions::{Request, Response};
use protocol::messages::{EndTxnRequest, InitProducerIdRequest};
use transport::server::{Reply, RequestContext, ServiceResponse};

use super::{ask, known};
use crate::handlers::HandlerContext;

/// From this version of InitProducerId on, clients know PRODUCER_FENCED.
const INIT_KNOWS_FENCED_FROM: i16 = 4;
/// From this version of EndTxn on, clients know PRODUCER_FENCED.
const END_KNOWS_FENCED_FROM: i16 = 2;
/// From this version of EndTxn on, a producer gets an epoch for each transaction (KIP-890).
const EPOCH_EACH_FROM: i16 = 5;

pub fn init(broker: &HandlerContext, context: &RequestContext, request: InitProducerIdRequest) -> ServiceResponse {
    let id = request.transactional_id.clone().unwrap_or_default();
    ask(broker, &broker.image.load(), &id, Request::Init(request)).then(context, |context, response| {
        let Response::Init(mut response) = response else { return Reply::Close };
        response.error_code = known(response.error_code, context.api_version >= INIT_KNOWS_FENCED_FROM);
        context.reply(&response)
    })
}

pub fn end(broker: &HandlerContext, context: &RequestContext, request: EndTxnRequest) -> ServiceResponse {
    let id = request.transactional_id.clone();
    let request = Request::End { request, epoch_each: context.api_version >= EPOCH_EACH_FROM };
    ask(broker, &broker.image.load(), &id, request).then(context, |context, response| {
        let Response::End(mut response) = response else { return Reply::Close };
        response.error_code = known(response.error_code, context.api_version >= END_KNOWS_FENCED_FROM);
        context.reply(&response)
    })
}
