//! Brokers that the controller refuses, or that cannot reach it for long.

use instrument::{Scale, Scaled};
use protocol::messages::CreateTopicsRequest;
use protocol::messages::create_topics_request::CreatableTopic;
use protocol::messages::metadata_request::MetadataRequestTopic;
use protocol::messages::{InitProducerIdRequest, MetadataRequest, UnregisterBrokerRequest};
use protocol::{ApiKey, ErrorCode};
use runtime::Address;
use world::{Link, MessageKind, Messages, NetworkFault, ProcessFault};

use super::rig::{Rig, code, run};
use crate::golden_wire::raw::Raw;

const META: &str = "meta.properties";
const OTHER_ID: &str = "AAAAAAAAAAAAAAAAAAAACA";

impl Rig {
    fn property(&self, id: i32, key: &str) -> String {
        let text = String::from_utf8(self.file(id, META)).expect("a text");
        text.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix('=')).expect("it has the key").to_owned()
    }

    /// Kills a node, and changes its `meta.properties`.
    async fn edit(&self, id: i32, key: &str, value: &str) {
        let text = String::from_utf8(self.file(id, META)).expect("a text");
        let edited = text.replace(&format!("{key}={}", self.property(id, key)), &format!("{key}={value}"));
        self.rewrite(id, META, edited.into()).await;
    }

    async fn unregister(&self, broker_id: i32) {
        assert_eq!(self.ask(1, &UnregisterBrokerRequest { broker_id, ..Default::default() }).await.error_code, 0);
    }
}

#[test]
fn a_broker_with_the_log_directory_of_another_node_or_cluster_fails_with_the_reason() {
    run(1, &[], async |rig| {
        rig.edit(3, "directory.id", &rig.property(2, "directory.id")).await;
        rig.restart(3, &[], true);
        rig.fails("was the directory copied?").await;
        rig.edit(3, "cluster.id", OTHER_ID).await;
        rig.restart(3, &[("cluster.id", OTHER_ID)], true);
        rig.fails("another cluster").await;
        rig.sleep(1_000).await;
        rig.edit(3, "node.id", "2").await;
        rig.restart(3, &[], true);
        rig.fails("belongs to node 2").await;
        assert_eq!(rig.brokers().await, [1, 2]);
    });
}

#[test]
fn the_only_voter_refuses_to_start_with_another_directory_id() {
    run(1, &[], async |rig| {
        rig.raise("kraft.version", 1).await;
        rig.edit(1, "directory.id", OTHER_ID).await;
        rig.restart(1, &[], true);
        rig.fails("as the quorum's only voter").await;
    });
}

#[test]
fn brokers_keep_serving_if_they_cannot_register_again_after_an_upgrade() {
    // At this `metadata.version` the controller does not know directory ids, so it accepts a copied directory.
    run(1, &[("wavetank.metadata.version", "14")], async |rig| {
        rig.edit(3, "directory.id", &rig.property(2, "directory.id")).await;
        rig.restart(3, &[], true);
        rig.sleep(4_000).await;
        let kinds = vec![MessageKind { api: Some(ApiKey::BrokerRegistration), port: None }];
        let link = Link::one_way(rig.host(2), rig.host(1));
        let lost = rig.world.apply(NetworkFault::LostMessage(Messages { link, answers: false, kinds, nth: None }));
        rig.raise("metadata.version", 30).await;
        rig.sleep(700).await;
        rig.world.heal(lost);
        rig.sleep(4_000).await;
        assert_eq!((rig.failure(), rig.brokers().await), (None, vec![1, 2, 3]));
    });
}

#[test]
fn a_broker_that_is_unregistered_before_it_has_caught_up_does_not_serve() {
    run(1, &[], async |rig| {
        rig.kill(3);
        rig.until(async || rig.brokers().await == [1, 2]).await;
        rig.slow(3, "__cluster_metadata-0/*.log", 1_000);
        rig.restart(3, &[], true);
        // Unregister the killed process first, then the new one.
        let request = UnregisterBrokerRequest { broker_id: 3, ..Default::default() };
        for _ in 0..2 {
            rig.until(async || rig.ask(1, &request).await.error_code == 0).await;
        }
        rig.sleep(10_000).await;
        assert!(rig.channels[2].connection().await.is_err());
    });
}

#[test]
fn a_broker_hands_out_only_producer_ids_that_the_controller_allocated_to_it() {
    let _scaled = Scaled::new(|scale| (scale == Scale::ProducerIdsBlock).then_some(1));
    run(1, &[], async |rig| {
        let request = InitProducerIdRequest { transactional_id: None, ..Default::default() };
        let take = async |at| {
            let response = rig.ask(at, &request).await;
            rig.sleep(100).await;
            (response.error_code == 0).then_some(response.producer_id)
        };
        rig.unregister(3).await;
        let mut ids = vec![take(3).await];
        assert_eq!([take(3).await, take(3).await], [None; 2]);

        // A request for a block of producer ids is abandoned after a minute.
        let paused = rig.world.apply(ProcessFault::Pause(rig.host(1)));
        ids.push(take(2).await);
        rig.sleep(61_000).await;
        assert_eq!(take(2).await, None);
        rig.world.heal(paused);
        rig.sleep(3_000).await;
        ids.extend([take(2).await, take(1).await]);
        assert_eq!(ids.iter().flatten().collect::<std::collections::BTreeSet<_>>().len(), 4, "{ids:?}");
    });
}

#[test]
fn without_a_controller_forwarded_requests_time_out_or_close_their_connection() {
    let _scaled = Scaled::new(|scale| (scale == Scale::ForwardMs).then_some(1_000));
    run(1, &[], async |rig| {
        rig.kill(1);
        // The creation of this topic keeps the others waiting for two seconds.
        let topics = Some(vec![MetadataRequestTopic { name: Some("wanted".into()), ..Default::default() }]);
        let response = rig.ask(2, &MetadataRequest { topics, ..Default::default() }).await;
        assert_eq!(code(response.topics[0].error_code), ErrorCode::UnknownTopicOrPartition);
        assert_eq!(rig.create_more(2, "more", 1).await, ErrorCode::RequestTimedOut);

        let mut raw = Raw::open(&rig.client, &Address::new("b2", 9092)).await;
        assert!(raw.send(&[0, ApiKey::CreateTopics as u8, 0, 2, 0, 0, 0, 1, 0, 0]).await, "a header without a body");
        assert_eq!(raw.receive().await, None);
    });
}

#[test]
fn a_cleanly_stopped_broker_counts_for_the_replication_factor() {
    run(1, &[], async |rig| {
        rig.create(&[2, 3]).await;
        rig.shut_down(2).await;
        let topic =
            CreatableTopic { name: "wide".into(), num_partitions: 1, replication_factor: 3, ..Default::default() };
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, ..Default::default() };
        assert_eq!(rig.ask(1, &request).await.topics[0].error_code, 0);
    });
}
