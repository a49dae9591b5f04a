//! Image subscribers: what a node does with each new metadata image, apart from updating its shards.

use std::sync::Arc;

use config::release::Release;
use metadata::feature::downgrade_command;
use protocol::NodeId;
use runtime::{ExitCause, FatalError, Post};

use crate::shard::{OFFSETS_TOPIC, SHARE_GROUPS_TOPIC, TRANSACTIONS_TOPIC};
use crate::{controller_link, image};

/// Passes images to `inner` until one shows that another process has registered with this node's id, and then ends the
/// node. Otherwise both processes would lead the same partitions in the same leader epoch, each with its own log, and
/// replication never reconciles logs that diverge within one epoch.
pub(crate) fn unless_superseded(
    node: NodeId,
    link: &controller_link::Handle,
    fatal: Post<FatalError>,
    mut inner: image::Subscriber,
) -> image::Subscriber {
    let own_incarnation = link.incarnation();
    let mut superseded = false;
    Box::new(move |changed| {
        let registered = changed.image.broker(node).map_or(own_incarnation, |broker| broker.incarnation);
        if registered == own_incarnation && !superseded {
            inner(changed);
        } else if !std::mem::replace(&mut superseded, true) {
            instrument::sometimes!("broker_superseded");
            instrument::guards::acted("duplicate-broker", &format_args!("node {}", node.0));
            let why = format!("another process has registered under node.id {node}");
            fatal.post(FatalError::new(why).caused_by(ExitCause::Superseded));
        }
    })
}

/// Registers the broker again once `metadata.version` supports log directories (KIP-858), if its registration was
/// stored without them.
pub(crate) fn register_again_with_directories(node: NodeId, link: controller_link::Handle) -> image::Subscriber {
    Box::new(move |changed| {
        let lacks_directories = changed.image.broker(node).is_some_and(|broker| broker.log_dirs.is_empty());
        if lacks_directories && changed.image.version().has_directories() {
            link.register_again();
        }
    })
}

/// Warns once about finalized features that this build does not implement. A directory that Kafka wrote may have some.
/// Their levels and their records stay in the metadata log.
pub(crate) fn warn_of_unimplemented_features(node: NodeId, release: Arc<Release>) -> image::Subscriber {
    let mut reported = false;
    Box::new(move |changed| {
        let features = changed.image.features().iter().filter(|(name, _)| !release.knows(name));
        let unimplemented: Vec<_> = features
            .map(|(name, level)| format!("{name}={level} (`{}` lowers it)", downgrade_command(name, 0)))
            .collect();
        if !unimplemented.is_empty() && !std::mem::replace(&mut reported, true) {
            tracing::warn!(%node, features = unimplemented.join(" "), "the cluster has enabled features that this version does not implement");
        }
    })
}

/// Warns once about each internal topic that has a single replica although the cluster has several brokers. A node that
/// is the only voter creates such topics while it is the only broker.
pub(crate) fn warn_of_unreplicated_internal_topics() -> image::Subscriber {
    let mut not_yet_reported = vec![OFFSETS_TOPIC, TRANSACTIONS_TOPIC, SHARE_GROUPS_TOPIC];
    Box::new(move |changed| {
        let image = &changed.image;
        let brokers = changed.image.brokers().len();
        let has_single_replica = |name: &mut &str| {
            let first = image.topic_named(name).and_then(|topic| topic.partitions.get(&0));
            brokers > 1 && first.is_some_and(|partition| partition.replicas.len() == 1)
        };
        for topic in not_yet_reported.extract_if(.., has_single_replica) {
            let property = controller_link::replication_property(topic);
            tracing::warn!(
                "{topic} has one replica although there are {brokers} brokers, so the loss of one broker loses its \
                 records; add replicas with `kafka-reassign-partitions`, and set `{property}` in a new cluster"
            );
        }
    })
}
