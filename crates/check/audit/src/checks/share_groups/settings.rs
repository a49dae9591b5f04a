//! The properties in force for a share group, from the node's own properties and the metadata that it has applied.

use std::fmt;

use protocol::Str;
use runtime::ShareLimits;

use crate::checks::security::Access;
use crate::model::node::Node;
use crate::model::node::limits::{Bounded, millis};

/// `None` if the properties of the node are not known.
pub fn in_force(access: &Access, node: &Node, group: &Str) -> Option<ShareLimits> {
    let of_node = node.limits?;
    let own = |name| access.group_property(&node.host, group, name);
    let number = |name, bounds: Bounded| match own(name).and_then(|text| text.parse::<i64>().ok()) {
        Some(value) => value.max(bounds.least).min(bounds.most),
        None => bounds.default,
    };
    Some(ShareLimits::new(
        millis(number("share.record.lock.duration.ms", of_node.share_lock_ms)),
        number("share.delivery.count.limit", of_node.share_deliveries).try_into().ok()?,
        number("share.partition.max.record.locks", of_node.share_window),
        own("share.isolation.level") == Some("read_committed"),
    ))
}

pub struct InWords(pub ShareLimits);

impl fmt::Display for InWords {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ShareLimits { lock, deliveries, window, reads_committed, .. } = self.0;
        let isolation = if reads_committed { "read_committed" } else { "read_uncommitted" };
        write!(f, "{window} locks of {} ms, {deliveries} deliveries and {isolation}", lock.as_millis())
    }
}
