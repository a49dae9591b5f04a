//! Applies ACLs and client quotas to a Fetch request.

use std::sync::Arc;
use std::time::Duration;

use ::metadata::Image;
use instrument::inject;
use protocol::ErrorCode;
use security::acl::{Operation, Resource};
use security::quota::Key;
use transport::server::{Feedback, RequestContext, RequestFrame};

use crate::access::{ClientQuotas, Quota, mute_connection};
use crate::authorizer::{Decision, Permissions};
use crate::shard::SessionKey;

/// The approximate size of the response's fields other than records. It is charged once for the response, and once for
/// each partition with records.
const OVERHEAD_BYTES: usize = 40;

/// The ACLs and quotas that apply to one Fetch request. Most requests have neither, and do not allocate this.
pub(super) struct Limits {
    /// The sender's permissions, against which a consumer's topics are checked.
    pub permissions: Permissions,
    /// Whether the sender claims to be a follower but lacks ClusterAction.
    pub is_unauthorized_follower: bool,
    /// The sender's `consumer_byte_rate` quota.
    byte_quota: Option<Quota>,
    /// The throttle time that results from the sender's `request_percentage` quota.
    request_throttle_time: Duration,
    feedback: Arc<Feedback>,
}

impl Limits {
    /// Returns `None` if nothing limits the request: it comes from an authorized follower, or from a consumer to which
    /// no ACLs apply in a cluster without quotas.
    pub fn for_request(
        context: &RequestContext,
        frame: &RequestFrame,
        is_follower: bool,
        permissions: &Permissions,
        quotas: Option<&Arc<ClientQuotas>>,
    ) -> Option<Box<Self>> {
        let quotas = quotas.filter(|quotas| quotas.any_configured());
        let is_unlimited = if is_follower {
            inject!(fetch_trusts_replica_id, return None);
            permissions.authorize_on_cluster(Operation::ClusterAction).is_ok()
        } else {
            quotas.is_none() && !permissions.are_restricted()
        };

        (!is_unlimited).then(|| {
            Box::new(Self {
                permissions: permissions.clone(),
                is_unauthorized_follower: is_follower,
                byte_quota: quotas.and_then(|quotas| quotas.find_quota(Key::Fetch, context)),
                request_throttle_time: quotas.map_or(Duration::ZERO, |quotas| quotas.record_request_time(context)),
                feedback: Arc::clone(frame.feedback()),
            })
        })
    }

    /// The largest response that the quota can admit. A larger one would be throttled forever (KAFKA-9677).
    pub fn max_bytes(&self) -> usize {
        self.byte_quota.as_ref().map_or(usize::MAX, Quota::max_burst)
    }

    /// Checks Read on a partition's topic. An unauthorized follower is refused for every partition.
    pub fn authorize_read(&self, image: &Image, key: &SessionKey, by_id: bool) -> Decision {
        if self.is_unauthorized_follower {
            return Err(Resource::Topic.refusal());
        }
        let name = if by_id { &image.topic(key.topic_id).ok_or(ErrorCode::UnknownTopicId)?.name } else { &key.topic };
        self.permissions.authorize(Operation::Read, Resource::Topic, name)
    }

    /// Charges a response to the quota and returns the throttle time. `records` has the record bytes of each partition.
    ///
    /// If the client is throttled, nothing is charged and its connection is muted. The caller must then send an empty
    /// response instead.
    pub fn charge_response(
        &self,
        env: &runtime::Env,
        context: &RequestContext,
        records: impl Iterator<Item = usize>,
    ) -> Duration {
        let throttle_time = match &self.byte_quota {
            Some(quota) if self.request_throttle_time.is_zero() => {
                let bytes: usize = records.filter(|bytes| *bytes > 0).map(|bytes| OVERHEAD_BYTES + bytes).sum();
                quota.try_record(OVERHEAD_BYTES + bytes)
            }
            _ => self.request_throttle_time,
        };
        mute_connection(env, &self.feedback, context, throttle_time);
        throttle_time
    }
}
