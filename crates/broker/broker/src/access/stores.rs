//! Replaces certificates without a restart (KIP-226). Every change to this node's dynamic configuration reloads its key
//! stores and trust stores.

use std::sync::Arc;

use config::secure::NodeSecurity;
use metadata::{Change, ConfigResource};
use protocol::NodeId;

use crate::image::Subscriber;

/// Returns the metadata subscriber that reloads the stores. It reloads them synchronously, so that a starting node does
/// not open a listener with a store that the dynamic configuration has replaced.
pub fn subscriber(node: NodeId, security: Arc<NodeSecurity>) -> Subscriber {
    let own_resource = ConfigResource::broker(node);
    Box::new(move |changed| {
        if !changed
            .delta
            .changes
            .iter()
            .any(|it| matches!(&it.change, Change::Config { resource, .. } if *resource == own_resource))
        {
            return;
        }

        let dynamic_configs = changed.image.configs(&own_resource).cloned().unwrap_or_default();
        for listener in security.encrypted() {
            match security.reread(listener, &dynamic_configs) {
                Ok(reloaded) => {
                    for (slot, new) in reloaded {
                        slot.replace(new);
                    }
                    tracing::info!(listener, "reloaded the key store and the trust store");
                }
                Err(mistake) => tracing::warn!(listener, "keeping the previous certificates: {mistake}"),
            }
        }
    })
}
