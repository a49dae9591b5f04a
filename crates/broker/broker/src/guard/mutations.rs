//! `controller_mutation_rate` (KIP-599): the partitions that a client creates and deletes.

use std::cell::Cell;
use std::time::Duration;

use metadata::{Image, TopicImage};
use protocol::messages::{CreatePartitionsRequest, CreateTopicsRequest, DeleteTopicsRequest};
use protocol::{ApiKey, ErrorCode};
use transport::server::ServiceResponse;

use super::call::{Call, Guarded};
use super::metering::{strict_from, with_wait};
use crate::access::Quota;
use crate::authorizer::Decision;

/// The controller refuses a request for more, so that costs nothing.
const PARTITIONS_MAX: i64 = 10_000;

/// `default` is `num.partitions`.
pub fn metered(call: &Call<'_>, quota: &Quota, image: &Image, default: i64) -> ServiceResponse {
    let is_strict = strict_from(call.context.api_key) <= Some(call.context.api_version);
    let wait = Cell::new(Duration::ZERO);
    let take = |partitions: i64| {
        if !(1..=PARTITIONS_MAX).contains(&partitions) {
            return Ok(());
        }
        wait.set(quota.mutate(0.0));
        if is_strict && !wait.get().is_zero() {
            return Err(ErrorCode::ThrottlingQuotaExceeded);
        }
        let debt = quota.mutate(partitions as f64);
        wait.set(if is_strict { Duration::ZERO } else { debt });
        Ok(())
    };
    let response = each_topic(call, image, default, &take).unwrap_or_else(|code| call.refuse(code));
    let context = call.context.clone();
    let wait = wait.get();
    response.map(Box::new(move |reply| with_wait(&context, reply, wait).0))
}

fn each_topic(call: &Call<'_>, image: &Image, default: i64, take: &dyn Fn(i64) -> Decision) -> Guarded {
    let size = |topic: &TopicImage| topic.partitions.len() as i64;
    let size_of = |name: &str| image.topic_named(name).map(|topic| size(topic));
    Ok(match call.context.api_key {
        ApiKey::CreateTopics => call.each(
            call.read::<CreateTopicsRequest>()?,
            |it| &mut it.topics,
            |it| &mut it.topics,
            |it| {
                take(match (it.assignments.len(), it.num_partitions) {
                    _ if size_of(&it.name).is_some() => 0,
                    (0, -1) => default,
                    (0, count) => count.into(),
                    (count, _) => count as i64,
                })
            },
        ),
        ApiKey::CreatePartitions => call.each(
            call.read::<CreatePartitionsRequest>()?,
            |it| &mut it.topics,
            |it| &mut it.results,
            |it| take(size_of(&it.name).map_or(0, |present| i64::from(it.count) - present)),
        ),
        _ if call.context.api_version < 6 => call.each(
            call.read::<DeleteTopicsRequest>()?,
            |it| &mut it.topic_names,
            |it| &mut it.responses,
            |name| take(size_of(name).unwrap_or(0).min(PARTITIONS_MAX)),
        ),
        _ => call.each(
            call.read::<DeleteTopicsRequest>()?,
            |it| &mut it.topics,
            |it| &mut it.responses,
            |it| {
                let present =
                    it.name.as_deref().and_then(size_of).or(image.topic(it.topic_id).map(|topic| size(topic)));
                take(present.unwrap_or(0).min(PARTITIONS_MAX))
            },
        ),
    })
}
