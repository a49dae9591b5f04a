//! The checks of share groups evaluate the cluster under a program: it alters offsets, and writes a state without a
//! read.

use std::time::Duration;

use protocol::messages::{AlterShareGroupOffsetsRequest, WriteShareGroupStateRequest};
use wavetank::{Scenario, Test};

use crate::turn::assert_finds;

const SCENARIO: &str = r#"schema = 2
name = "reset"
about = "An operator sets the start offset of a share group twice."
cluster = { brokers = 1, timers = "fast" }
topics.jobs = { partitions = 1, replicas = 1 }
program.operator = { once = true }
timeline.phases = [{ name = "steady", for = "4s" }]
expect.safety = "all""#;

/// Gives a list of a message its only entry.
fn only<T: Default>(list: &mut Vec<T>) -> &mut T {
    list.push(T::default());
    &mut list[0]
}

#[test]
fn only_an_initialization_or_a_read_changes_the_stored_epochs() {
    let test = Test::new(Scenario::parse(SCENARIO, &[]).unwrap()).program("operator", async |process| {
        let admin = client::Admin::new(&process.env, process.config.clone());
        // The search for its coordinator creates the topic of the groups.
        assert!(admin.describe_share_group("workers").await.is_err());
        for start in [5, 0] {
            let mut alter = AlterShareGroupOffsetsRequest { group_id: "workers".into(), ..Default::default() };
            let topic = only(&mut alter.topics);
            topic.topic_name = "jobs".into();
            only(&mut topic.partitions).start_offset = start;
            assert_eq!(admin.cluster().ask_anybody(&alter).await?.error_code, 0);
            process.env.sleep(Duration::from_millis(500)).await;
        }
        let offsets = admin.share_group_offsets("workers").await?;
        let mut write = WriteShareGroupStateRequest { group_id: "workers".into(), ..Default::default() };
        let topic = only(&mut write.topics);
        topic.topic_id = offsets[0].topic_id;
        let partition = only(&mut topic.partitions);
        partition.state_epoch = 9;
        partition.leader_epoch = 9;
        assert_eq!(admin.cluster().ask_anybody(&write).await?.results[0].partitions[0].error_code, 0);
        Ok(())
    });
    test.assert_passes([1]);
    assert_finds(&test, "share_reset_same_epoch", "share-start");
    assert_finds(&test, "share_write_sets_epoch", "share-replay");
}
