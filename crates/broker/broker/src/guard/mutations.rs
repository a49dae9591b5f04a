//! Enforces `controller_mutation_rate` (KIP-599), the quota for the partitions that a client creates and deletes.
//!
//! The quota is a token bucket whose number of tokens can become negative. A request in a strict version is refused
//! while that number is negative, and is otherwise accepted without throttling. A request in an older version is always
//! accepted, and is throttled until the bucket has refilled to zero.

use std::cell::Cell;
use std::time::Duration;

use metadata::{Image, TopicImage};
use protocol::messages::{CreatePartitionsRequest, CreateTopicsRequest, DeleteTopicsRequest};
use protocol::{ApiKey, ErrorCode};
use transport::server::ServiceResponse;

use super::call::{Call, GuardResult};
use super::metering::{first_strict_quota_version, raise_throttle_time};
use crate::access::Quota;
use crate::authorizer::Decision;

/// The controller refuses to create more partitions than this in one request, so such a request is not charged.
/// Deleting a larger topic is charged as this many partitions.
const MAX_CHARGED_PARTITIONS: i64 = 10_000;

/// Charges each topic of a request to the quota, and handles the topics that the quota admits. `default_partitions` is
/// the value of `num.partitions`.
pub(crate) fn charge_and_handle(
    call: &Call<'_>,
    quota: &Quota,
    image: &Image,
    default_partitions: i64,
) -> ServiceResponse {
    let is_strict = first_strict_quota_version(call.context.api_key) <= Some(call.context.api_version);
    let throttle_time = Cell::new(Duration::ZERO);
    let charge = |partitions: i64| {
        if !(1..=MAX_CHARGED_PARTITIONS).contains(&partitions) {
            return Ok(());
        }

        // Recording no mutations returns the throttle time that earlier requests have caused.
        throttle_time.set(quota.record_mutations(0.0));
        if is_strict && !throttle_time.get().is_zero() {
            return Err(ErrorCode::ThrottlingQuotaExceeded);
        }

        let refill_time = quota.record_mutations(partitions as f64);
        throttle_time.set(if is_strict { Duration::ZERO } else { refill_time });
        Ok(())
    };

    let response = charge_topics(call, image, default_partitions, &charge).unwrap_or_else(|code| call.refuse(code));
    let context = call.context.clone();
    let throttle_time = throttle_time.get();
    response.map(Box::new(move |reply| raise_throttle_time(&context, reply, throttle_time).0))
}

/// Calls `charge` for each topic with the number of partitions that the request would create or delete, and passes the
/// accepted topics to the handler.
fn charge_topics(
    call: &Call<'_>,
    image: &Image,
    default_partitions: i64,
    charge: &dyn Fn(i64) -> Decision,
) -> GuardResult {
    let partition_count = |topic: &TopicImage| topic.partitions.len() as i64;
    let partition_count_by_name = |name: &str| image.topic_named(name).map(|topic| partition_count(topic));

    Ok(match call.context.api_key {
        ApiKey::CreateTopics => call.filter_entries(
            call.decode_request::<CreateTopicsRequest>()?,
            |it| &mut it.topics,
            |it| &mut it.topics,
            |it| {
                charge(match (it.assignments.len(), it.num_partitions) {
                    _ if partition_count_by_name(&it.name).is_some() => 0,
                    (0, -1) => default_partitions,
                    (0, count) => count.into(),
                    (count, _) => count as i64,
                })
            },
        ),
        ApiKey::CreatePartitions => call.filter_entries(
            call.decode_request::<CreatePartitionsRequest>()?,
            |it| &mut it.topics,
            |it| &mut it.results,
            |it| charge(partition_count_by_name(&it.name).map_or(0, |existing| i64::from(it.count) - existing)),
        ),
        // The remaining API is DeleteTopics, which has only topic names before version 6.
        _ if call.context.api_version < 6 => call.filter_entries(
            call.decode_request::<DeleteTopicsRequest>()?,
            |it| &mut it.topic_names,
            |it| &mut it.responses,
            |name| charge(partition_count_by_name(name).unwrap_or(0).min(MAX_CHARGED_PARTITIONS)),
        ),
        _ => call.filter_entries(
            call.decode_request::<DeleteTopicsRequest>()?,
            |it| &mut it.topics,
            |it| &mut it.responses,
            |it| {
                let existing = it
                    .name
                    .as_deref()
                    .and_then(partition_count_by_name)
                    .or(image.topic(it.topic_id).map(|topic| partition_count(topic)));
                charge(existing.unwrap_or(0).min(MAX_CHARGED_PARTITIONS))
            },
        ),
    })
}
