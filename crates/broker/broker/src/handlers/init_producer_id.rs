//! InitProducerId without a transactional ID: returns a new producer ID with epoch 0.
//!
//! An idempotent producer that sends its current ID and epoch also gets a new ID, because such a producer bumps its
//! epoch by itself (KIP-360). A request with a transactional ID only reaches this handler in a release without
//! transactions.

use protocol::messages::{InitProducerIdRequest, InitProducerIdResponse};
use protocol::{ErrorCode, Str};

/// Builds the response. `take_producer_id` returns an unused producer ID, if the broker has one available.
pub fn handle(
    request: &InitProducerIdRequest,
    take_producer_id: impl FnOnce() -> Option<i64>,
) -> InitProducerIdResponse {
    // The producer ID and the epoch must be either both set or both absent.
    let is_inconsistent = (request.producer_id == -1) != (request.producer_epoch == -1);
    let id = match &request.transactional_id {
        _ if is_inconsistent => Err(ErrorCode::InvalidRequest),
        Some(id) if *id == Str::EMPTY => Err(ErrorCode::InvalidRequest),
        Some(_) => Err(ErrorCode::NotCoordinator),
        None => take_producer_id().ok_or(ErrorCode::CoordinatorLoadInProgress),
    };

    match id {
        Ok(id) => InitProducerIdResponse { producer_id: id, producer_epoch: 0, ..Default::default() },
        Err(code) => InitProducerIdResponse {
            error_code: code.code(),
            producer_id: -1,
            producer_epoch: -1,
            ..Default::default()
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_idempotent_producer_gets_a_new_id_in_epoch_0() {
        let ask = |id, epoch, transactional: Option<&str>, available_id| {
            let request = InitProducerIdRequest {
                transactional_id: transactional.map(Str::from),
                producer_id: id,
                producer_epoch: epoch,
                ..Default::default()
            };
            let response = handle(&request, || available_id);
            (response.error_code, response.producer_id, response.producer_epoch)
        };
        assert_eq!(ask(-1, -1, None, Some(7)), (0, 7, 0));
        assert_eq!(ask(3, 5, None, Some(7)), (0, 7, 0));
        assert_eq!(ask(-1, -1, None, None), (14, -1, -1));
        assert_eq!(ask(3, -1, None, Some(7)), (42, -1, -1));
        assert_eq!(ask(-1, 3, None, Some(7)), (42, -1, -1));
        assert_eq!(ask(-1, -1, Some(""), Some(7)), (42, -1, -1));
        assert_eq!(ask(-1, -1, Some("t"), Some(7)), (16, -1, -1));
    }
}
