//! ShareFetch and ShareAcknowledge at whole nodes. Node 2 leads the topic, and node 3 follows.

use std::ops::Range;
use std::time::Duration;

use futures_util::future::join;
use protocol::batch::{BatchBuilder, Codec};
use protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use protocol::messages::create_acls_request::AclCreation;
use protocol::messages::initialize_share_group_state_request::{InitializeStateData, PartitionData};
use protocol::messages::share_acknowledge_request::{AcknowledgePartition, AcknowledgeTopic, AcknowledgementBatch};
use protocol::messages::share_fetch_request::{FetchPartition, FetchTopic, ForgottenTopic};
use protocol::messages::{
    AlterClientQuotasRequest, CreateAclsRequest, FindCoordinatorRequest, InitializeShareGroupStateRequest,
    ShareAcknowledgeRequest, ShareFetchRequest, ShareFetchResponse,
};
use protocol::{Bytes, ErrorCode, Timestamp, Uuid};
use runtime::Address;
use transport::client::{ClientOptions, Connection};

use super::rig::{Rig, Settings, code, run};
use crate::admin::cluster::{TOPIC, count};

const SETTINGS: Settings = &[
    ("share.coordinator.state.topic.num.partitions", "1"),
    ("share.coordinator.state.topic.min.isr", "1"),
    ("group.share.min.record.lock.duration.ms", "1000"),
];
const GROUP: &str = "workers";
const GROUP_RESOURCE: i8 = 32;
const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;

#[derive(Clone, Copy)]
struct Queue<'a> {
    rig: &'a Rig,
    topic_id: Uuid,
}

impl<'a> Queue<'a> {
    /// Creates the topic, and a share group that starts at this offset.
    async fn new(rig: &'a Rig, start: i64) -> Self {
        let queue = Self { rig, topic_id: rig.create(&[2, 3]).await };
        queue.initialize(1, start).await;
        queue
    }

    async fn initialize(self, state_epoch: i32, start_offset: i64) {
        let Self { rig, topic_id } = self;
        let coordinator_keys = vec![format!("{GROUP}:{topic_id}:0").into()];
        let find = FindCoordinatorRequest { key_type: 2, coordinator_keys, ..Default::default() };
        let partitions = vec![PartitionData { state_epoch, start_offset, ..Default::default() }];
        let topics = vec![InitializeStateData { topic_id, partitions, ..Default::default() }];
        let request = InitializeShareGroupStateRequest { group_id: GROUP.into(), topics, ..Default::default() };
        rig.until(async || {
            let node = rig.ask(1, &find).await.coordinators[0].node_id;
            node > 0 && rig.ask(node, &request).await.results[0].partitions[0].error_code == 0
        })
        .await;
    }

    async fn set(self, key: &str, value: &str) {
        assert_eq!(self.rig.configure(1, GROUP_RESOURCE, GROUP, key, Some(value)).await, ErrorCode::None);
        self.rig.sleep(100).await;
    }

    /// Writes a batch of ten records with 100 bytes each.
    async fn put(self, age_ms: i64) {
        let mut batch = BatchBuilder::new(Codec::None);
        for _ in 0..10 {
            batch.append(Timestamp(self.rig.client.now().wall.0 - age_ms), None, Some(Bytes::from(vec![0; 100])), &[]);
        }
        assert_eq!(self.rig.write_batch(2, self.topic_id, 0, batch, -1, 5_000).await.error_code, 0);
    }

    async fn member(self, id: &str, at: i32) -> Member {
        let address = Address::new(format!("b{at}"), 9092);
        let connection = Connection::open(&self.rig.client, address, &ClientOptions::new("test")).await.unwrap();
        let partitions = vec![FetchPartition::default()];
        let request = ShareFetchRequest {
            group_id: Some(GROUP.into()),
            member_id: Some(id.into()),
            max_wait_ms: 5_000,
            min_bytes: 1,
            max_records: 500,
            batch_size: 500,
            topics: vec![FetchTopic { topic_id: self.topic_id, partitions, ..Default::default() }],
            ..Default::default()
        };
        Member { connection, request, version: 2 }
    }

    /// Runs `event` while a fetch waits, and returns the fetched records. The event must wake the fetch.
    async fn woken(self, member: &mut Member, event: impl Future) -> Vec<(Range<i64>, i16)> {
        let start = self.rig.world.now();
        let later = async {
            self.rig.sleep(200).await;
            event.await;
        };
        let (acquired, ()) = join(member.fetch(), later).await;
        let waited = self.rig.world.now().since(start);
        assert!((Duration::from_millis(200)..Duration::from_millis(1_200)).contains(&waited), "{waited:?}");
        acquired
    }
}

struct Member {
    connection: Connection,
    /// The member's next request.
    request: ShareFetchRequest,
    version: i16,
}

impl Member {
    async fn send(&mut self) -> ShareFetchResponse {
        let response = self.connection.send_version(&self.request, self.version).await.unwrap();
        self.request.share_session_epoch += 1;
        response
    }

    /// The acquired offsets with their delivery counts.
    async fn fetch(&mut self) -> Vec<(Range<i64>, i16)> {
        let data = self.send().await.responses.remove(0).partitions.remove(0);
        assert_eq!(code(data.error_code), ErrorCode::None);
        let entries = &data.acquired_records;
        let mut batches: Vec<i64> = entries.iter().flat_map(|it| it.first_offset / 10..=it.last_offset / 10).collect();
        batches.dedup();
        assert_eq!(count(data.records), 10 * batches.len());
        entries.iter().map(|it| (it.first_offset..it.last_offset + 1, it.delivery_count)).collect()
    }

    async fn acknowledge(&mut self, offsets: Range<i64>, kind: i8) -> ErrorCode {
        let batch = AcknowledgementBatch {
            first_offset: offsets.start,
            last_offset: offsets.end - 1,
            acknowledge_types: vec![kind],
            ..Default::default()
        };
        let partitions = vec![AcknowledgePartition { acknowledgement_batches: vec![batch], ..Default::default() }];
        let ShareFetchRequest { group_id, member_id, share_session_epoch, topics, .. } = self.request.clone();
        let topics = vec![AcknowledgeTopic { topic_id: topics[0].topic_id, partitions, ..Default::default() }];
        let request =
            ShareAcknowledgeRequest { group_id, member_id, share_session_epoch, topics, ..Default::default() };
        self.request.share_session_epoch += 1;
        let response = self.connection.send_version(&request, self.version).await.unwrap();
        code(response.responses.first().map_or(response.error_code, |topic| topic.partitions[0].error_code))
    }
}

#[test]
fn a_waiting_fetch_wakes_for_each_way_in_which_records_become_available() {
    run(1, SETTINGS, async |rig| {
        let queue = Queue::new(rig, 0).await;
        let mut a = queue.member("a", 2).await;
        let mut b = queue.member("b", 2).await;
        a.version = 1;
        assert_eq!(queue.woken(&mut a, queue.put(0)).await, [(0..10, 1)]);
        assert_eq!(queue.woken(&mut b, a.acknowledge(0..3, RELEASE)).await, [(0..3, 2)]);
        assert_eq!(a.acknowledge(2..5, ACCEPT).await, ErrorCode::InvalidRecordState);
        queue.set("share.record.lock.duration.ms", "1000").await;
        assert_eq!(queue.woken(&mut b, async { a.connection.close() }).await, [(3..10, 2)]);
        assert_eq!(queue.woken(&mut b, async {}).await, [(3..10, 3)], "the lock ends");
    });
}

#[test]
fn a_share_fetch_respects_min_bytes_and_max_bytes() {
    run(2, SETTINGS, async |rig| {
        let queue = Queue::new(rig, 0).await;
        let mut member = queue.member("a", 2).await;
        member.request.min_bytes = 2_000;
        queue.put(0).await;
        assert_eq!(queue.woken(&mut member, queue.put(0)).await, [(0..20, 1)]);
        queue.put(0).await;
        member.request.max_wait_ms = 300;
        assert_eq!(queue.woken(&mut member, async {}).await, [(20..30, 1)], "less is enough after the wait");
        join(queue.put(0), queue.put(0)).await;
        member.request.max_bytes = 1;
        member.request.max_wait_ms = 0;
        assert_eq!(member.fetch().await, [(30..40, 1)]);
        let forgotten = ForgottenTopic { topic_id: queue.topic_id, partitions: vec![0], ..Default::default() };
        member.request.forgotten_topics_data = vec![forgotten];
        assert_eq!(member.fetch().await, []);
    });
}

#[test]
fn a_share_session_refuses_requests_with_the_wrong_epoch() {
    run(3, SETTINGS, async |rig| {
        let queue = Queue::new(rig, 0).await;
        let mut member = queue.member("a", 2).await;
        member.request.max_wait_ms = 0;
        let absent = ErrorCode::ShareSessionNotFound;
        let wrong = ErrorCode::InvalidShareSessionEpoch;
        let none = ErrorCode::None;
        assert_eq!(member.acknowledge(0..1, ACCEPT).await, wrong);
        for (epoch, error) in [(1, absent), (0, none), (2, wrong), (1, none), (1, wrong), (-1, none), (2, absent)] {
            member.request.share_session_epoch = epoch;
            assert_eq!(code(member.send().await.error_code), error, "epoch {epoch}");
        }
        assert_eq!(code(queue.member("", 2).await.send().await.error_code), ErrorCode::InvalidRequest);
    });
}

#[test]
fn a_new_leader_redelivers_only_the_records_that_were_not_accepted() {
    run(4, SETTINGS, async |rig| {
        let queue = Queue::new(rig, 0).await;
        queue.put(0).await;
        let mut a = queue.member("a", 2).await;
        assert_eq!(a.fetch().await, [(0..10, 1)]);
        assert_eq!(a.acknowledge(2..4, ACCEPT).await, ErrorCode::None);
        assert_eq!(a.acknowledge(6..8, RELEASE).await, ErrorCode::None);
        let mut b = queue.member("b", 3).await;
        let refused = b.send().await;
        assert_eq!(code(refused.responses[0].partitions[0].error_code), ErrorCode::NotLeaderOrFollower);
        assert_eq!(refused.node_endpoints[0].node_id, 2);
        rig.kill(2);
        rig.sleep(2_500).await;
        assert_eq!(b.fetch().await, [(0..2, 1), (4..6, 1), (6..8, 2), (8..10, 1)]);
    });
}

#[test]
fn a_fenced_state_write_makes_the_leader_reload_the_share_partition() {
    run(5, SETTINGS, async |rig| {
        let queue = Queue::new(rig, 0).await;
        queue.put(0).await;
        let mut member = queue.member("a", 2).await;
        assert_eq!(member.fetch().await, [(0..10, 1)]);
        queue.initialize(2, 5).await;
        assert_eq!(member.acknowledge(0..10, ACCEPT).await, ErrorCode::NotLeaderOrFollower);
        assert_eq!(member.fetch().await, [(5..10, 1)]);
    });
}

#[test]
fn a_share_group_starts_at_its_auto_offset_reset_but_never_below_the_log_start_offset() {
    run(6, SETTINGS, async |rig| {
        let queue = Queue::new(rig, -1).await;
        queue.put(7_200_000).await;
        queue.put(60_000).await;
        let mut member = queue.member("a", 2).await;
        member.request.max_wait_ms = 300;
        let cases =
            [("latest", None), ("by_duration:PT1S", None), ("by_duration:PT1H", Some(10)), ("earliest", Some(0))];
        for ((reset, start), state_epoch) in cases.into_iter().zip(2..) {
            queue.set("share.auto.offset.reset", reset).await;
            queue.initialize(state_epoch, -1).await;
            assert_eq!(member.fetch().await, Vec::from_iter(start.map(|start| (start..20, 1))), "{reset}");
            member.request.share_session_epoch = -1;
            assert_eq!(member.send().await.error_code, 0);
        }
        assert_eq!(rig.delete_records(2, 13, 5_000).await, (ErrorCode::None, 13));
        assert_eq!(member.fetch().await, [(13..20, 2)]);
    });
}

#[test]
fn a_member_needs_the_read_acl_on_its_topic_and_its_group() {
    const TOPIC_ACL: i8 = 2;
    const GROUP_ACL: i8 = 3;
    let settings = &[
        ("share.coordinator.state.topic.num.partitions", "1"),
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("allow.everyone.if.no.acl.found", "true"),
        ("super.users", "User:ANONYMOUS"),
    ];
    run(7, settings, async |rig| {
        rig.shut_down(2).await;
        rig.restart(2, &[("super.users", "User:admin")], false);
        rig.until_all_serve().await;
        // A literal ACL that allows Describe, and so nothing else.
        let restrict = async |resource_type, name: &str| {
            let acl = AclCreation {
                resource_type,
                resource_name: name.into(),
                resource_pattern_type: 3,
                principal: "User:ANONYMOUS".into(),
                host: "*".into(),
                operation: 8,
                permission_type: 3,
                ..Default::default()
            };
            let request = CreateAclsRequest { creations: vec![acl], ..Default::default() };
            assert_eq!(rig.ask(1, &request).await.results[0].error_code, 0);
            rig.sleep(100).await;
        };
        let queue = Queue::new(rig, 0).await;
        let mut member = queue.member("a", 2).await;
        queue.put(0).await;
        assert_eq!(member.fetch().await, [(0..10, 1)]);
        queue.put(0).await;
        restrict(TOPIC_ACL, TOPIC).await;
        assert_eq!(member.acknowledge(0..10, ACCEPT).await, ErrorCode::TopicAuthorizationFailed);
        // Only the session names the partition now.
        member.request.topics[0].partitions.clear();
        let data = member.send().await.responses.remove(0).partitions.remove(0);
        assert_eq!((code(data.error_code), count(data.records)), (ErrorCode::TopicAuthorizationFailed, 0));
        restrict(GROUP_ACL, GROUP).await;
        assert_eq!(member.acknowledge(0..10, ACCEPT).await, ErrorCode::GroupAuthorizationFailed);
        assert_eq!(code(member.send().await.error_code), ErrorCode::GroupAuthorizationFailed);
    });
}

#[test]
fn a_member_above_its_quota_gets_its_records_and_is_then_throttled() {
    run(8, SETTINGS, async |rig| {
        let entity = vec![EntityData { entity_type: "client-id".into(), entity_name: None, ..Default::default() }];
        let ops = vec![OpData { key: "consumer_byte_rate".into(), value: 100.0, ..Default::default() }];
        let entries = vec![EntryData { entity, ops, ..Default::default() }];
        let request = AlterClientQuotasRequest { entries, ..Default::default() };
        assert_eq!(rig.ask(1, &request).await.entries[0].error_code, 0);
        let queue = Queue::new(rig, 0).await;
        queue.put(0).await;
        let mut member = queue.member("a", 2).await;
        let start = rig.world.now();
        assert!(member.send().await.throttle_time_ms > 1_000);
        assert_eq!(member.acknowledge(0..10, ACCEPT).await, ErrorCode::None);
        assert!(rig.world.now().since(start) > Duration::from_secs(1));
    });
}

#[test]
fn a_member_keeps_its_acquired_records_if_the_acknowledgement_cannot_be_stored() {
    let settings =
        &[("share.coordinator.state.topic.num.partitions", "1"), ("share.coordinator.state.topic.min.isr", "3")];
    run(9, settings, async |rig| {
        let queue = Queue::new(rig, 0).await;
        queue.put(0).await;
        let mut member = queue.member("a", 2).await;
        assert_eq!(member.fetch().await, [(0..10, 1)]);
        rig.shut_down(3).await;
        assert_eq!(member.acknowledge(0..10, ACCEPT).await, ErrorCode::CoordinatorNotAvailable);
        rig.restart(3, &[], false);
        rig.sleep(4_000).await;
        assert_eq!(member.acknowledge(0..10, RELEASE).await, ErrorCode::None);
        assert_eq!(member.fetch().await, [(0..10, 2)]);
    });
}
