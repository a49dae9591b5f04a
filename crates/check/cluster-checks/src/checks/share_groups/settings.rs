//! Computes a share group's effective configuration from a broker's properties and the metadata that the broker has
//! applied.

use std::fmt;

use protocol::Str;
use runtime::ShareLimits;

use crate::checks::security::Access;
use crate::model::node::Node;
use crate::model::node::limits::{BoundedSetting, millis};

/// Returns the limits that `node` must apply to `group`, or `None` if the node's properties are not known. A group
/// config overrides the broker's default, and is clamped to the broker's minimum and maximum.
pub(crate) fn effective_limits(access: &Access, node: &Node, group: &Str) -> Option<ShareLimits> {
    let broker_limits = node.limits?;
    let group_config = |name| access.group_property(&node.host, group, name);
    let clamped = |name, bounds: BoundedSetting| match group_config(name).and_then(|text| text.parse::<i64>().ok()) {
        Some(value) => value.max(bounds.min).min(bounds.max),
        None => bounds.default,
    };
    Some(ShareLimits::new(
        millis(clamped("share.record.lock.duration.ms", broker_limits.share_lock_ms)),
        clamped("share.delivery.count.limit", broker_limits.share_delivery_limit).try_into().ok()?,
        clamped("share.partition.max.record.locks", broker_limits.share_max_record_locks),
        group_config("share.isolation.level") == Some("read_committed"),
    ))
}

/// Formats a share group's limits for the evidence of a violation.
pub struct DisplayLimits(pub ShareLimits);

impl fmt::Display for DisplayLimits {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ShareLimits { lock, deliveries, window, reads_committed, .. } = self.0;
        let isolation = if reads_committed { "read_committed" } else { "read_uncommitted" };
        write!(f, "{window} locks of {} ms, {deliveries} deliveries and {isolation}", lock.as_millis())
    }
}
