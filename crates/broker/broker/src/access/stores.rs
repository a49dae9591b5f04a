//! New certificates without a restart (KIP-226): each change of this node's configuration reads its stores again.

use std::sync::Arc;

use config::secure::NodeSecurity;
use metadata::{Change, ConfigResource};
use protocol::NodeId;

use crate::image::Subscriber;

/// It reads them at once, so that no listener opens with a store that was replaced before the start.
pub fn subscriber(node: NodeId, security: Arc<NodeSecurity>) -> Subscriber {
    let own = ConfigResource::broker(node);
    Box::new(move |changed| {
        if !changed
            .delta
            .changes
            .iter()
            .any(|it| matches!(&it.change, Change::Config { resource, .. } if *resource == own))
        {
            return;
        }
        let set = changed.image.configs(&own).cloned().unwrap_or_default();
        for listener in security.encrypted() {
            match security.reread(listener, &set) {
                Ok(ends) => {
                    for (place, new) in ends {
                        place.replace(new);
                    }
                    tracing::info!(listener, "reloaded the key store and the trust store");
                }
                Err(mistake) => tracing::warn!(listener, "keeping the previous certificates: {mistake}"),
            }
        }
    })
}
