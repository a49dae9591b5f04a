//! Coordinator requests with many or repeated names, and records that exceed the size limit of their internal topic.

use std::time::Duration;

use protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use protocol::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use protocol::messages::{
    DescribeGroupsRequest, InitProducerIdRequest, ListTransactionsRequest, OffsetCommitRequest, OffsetFetchRequest,
};
use protocol::{ErrorCode, Str};

use super::cluster::run;
use super::groups::{GROUP, coordinator};

const TOPIC_RESOURCE: i8 = 2;

#[test]
fn large_group_requests_answer_each_distinct_name_in_order_and_limit_duplicates() {
    run(41, |cluster| async move {
        let topic_id = cluster.create(&[1, 2, 3]).await;
        let own = coordinator(&cluster, 1).await;
        let distinct: Vec<Str> = (0..600).map(|number| Str::from(format!("g{number}"))).collect();
        let request =
            DescribeGroupsRequest { groups: [distinct.clone(), vec![GROUP; 500]].concat(), ..Default::default() };
        let described: Vec<Str> = cluster.ask(own, &request).await.groups.into_iter().map(|it| it.group_id).collect();
        assert_eq!(described, [distinct, vec![GROUP; 9]].concat());

        let topic = OffsetFetchRequestTopics { topic_id, partition_indexes: vec![0; 50], ..Default::default() };
        let some = OffsetFetchRequestGroup { group_id: GROUP, topics: Some(vec![topic; 3]), ..Default::default() };
        let all = OffsetFetchRequestGroup { topics: None, ..some.clone() };
        let request = OffsetFetchRequest { groups: [vec![some; 2], vec![all; 50]].concat(), ..Default::default() };
        cluster.until(async || cluster.ask(own, &request).await.groups[0].error_code == 0).await;
        let groups = cluster.ask(own, &request).await.groups;
        let partitions = groups.iter().flat_map(|group| &group.topics).flat_map(|topic| &topic.partitions);
        assert_eq!((groups.len(), partitions.count()), (3, 9));
    });
}

#[test]
fn a_changed_size_limit_of_an_internal_topic_applies_at_once() {
    run(42, |cluster| async move {
        let topic_id = cluster.create(&[1, 2, 3]).await;
        let groups = coordinator(&cluster, 1).await;
        let transactions = super::transactions::coordinator(&cluster, 1).await;
        let topic = OffsetCommitRequestTopic {
            topic_id,
            partitions: vec![OffsetCommitRequestPartition::default()],
            ..Default::default()
        };
        let commit = OffsetCommitRequest { group_id: GROUP, topics: vec![topic], ..Default::default() };
        let transactional_id = Some(super::transactions::ID.into());
        let init = InitProducerIdRequest { transactional_id, transaction_timeout_ms: 1_000, ..Default::default() };
        let errors = async || {
            let committed = cluster.ask(groups, &commit).await.topics[0].partitions[0].error_code;
            [committed, cluster.ask(transactions, &init).await.error_code].map(ErrorCode::from_code)
        };
        cluster.until(async || errors().await == [ErrorCode::None; 2]).await;
        for (limit, error) in [("70", ErrorCode::UnknownServerError), ("1000", ErrorCode::None)] {
            for topic in ["__consumer_offsets", "__transaction_state"] {
                cluster.configure(1, TOPIC_RESOURCE, topic, "max.message.bytes", Some(limit)).await;
            }
            cluster.world.sleep(Duration::from_secs(1)).await;
            assert_eq!(errors().await, [error; 2]);
        }

        for (pattern, listed) in [(r"[\w-.]+s", (0, 1)), ("pay", (0, 0)), (".*+", (128, 0))] {
            let request =
                ListTransactionsRequest { transactional_id_pattern: Some(pattern.into()), ..Default::default() };
            let response = cluster.ask(transactions, &request).await;
            assert_eq!((response.error_code, response.transaction_states.len()), listed, "{pattern}");
        }
    });
}
