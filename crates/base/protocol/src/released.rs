//! Items that earlier releases had and that nothing else uses.

use crate::api::ApiKey;

impl ApiKey {
    /// Whether only nodes of the cluster may send this request.
    pub const fn is_cluster_action(self) -> bool {
        self.facts().cluster_action
    }
}
