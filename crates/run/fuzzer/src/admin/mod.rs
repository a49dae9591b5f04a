//! An administrator that uses every administrative and describing API, on one topic after the other. Every second
//! client of a load sends the [`rare`] requests instead.

pub(crate) mod cluster;
pub(crate) mod configs;
mod invalid;
pub(crate) mod model;
pub(crate) mod rare;
pub(crate) mod replicas;
pub(crate) mod topic;

use protocol::TopicPartition;
use protocol::topics::METADATA_TOPIC;

use super::caller::Caller;
use topic::Managed;

#[derive(Clone, Copy)]
enum Act {
    Describe,
    Alter,
    Grow,
    Reassign,
    Elect,
    CreateAgain,
    Validate,
    Delete,
    LogDirs,
    AlterOthers,
    Resources,
    Cluster,
    Features,
    InVain,
    Unknown,
    Garbage,
}

const ACTS: &[Act] = &[
    Act::Alter,
    Act::Alter,
    Act::Grow,
    Act::Reassign,
    Act::Reassign,
    Act::Elect,
    Act::CreateAgain,
    Act::Validate,
    Act::Delete,
    Act::LogDirs,
    Act::AlterOthers,
    Act::Resources,
    Act::Cluster,
    Act::Features,
    Act::InVain,
    Act::Unknown,
    Act::Garbage,
];

pub async fn run(mut caller: Caller) {
    if caller.recorder().1.client % 2 == 1 {
        return rare::run(caller).await;
    }
    caller.subject.partitions = vec![TopicPartition::new(METADATA_TOPIC, 0)];
    let acts = caller.acts(&[Act::Describe], ACTS);
    let mut managed = None;
    while !caller.is_ended() {
        caller.pace().await;
        managed = match managed {
            Some(present) => {
                let act = caller.pick(&acts);
                carry_out(&mut caller, present, act).await
            }
            None if clear(&mut caller).await.is_some() => topic::create(&mut caller, false).await,
            None => None,
        };
        if caller.take_breach() {
            managed = None;
        }
    }
    // No reassignment goes on in the end.
    while clear(&mut caller).await.is_none() {
        caller.take_breach();
        caller.pace().await;
    }
}

/// Deletes the topics that were given up. `Some` if each that a broker knows has got a definite response.
async fn clear(caller: &mut Caller) -> Option<()> {
    for topic in topic::listed(caller).await? {
        topic::delete(caller, &topic).await?;
    }
    Some(())
}

/// Returns the topic if it is still known what it is like.
async fn carry_out(caller: &mut Caller, mut managed: Managed, act: Act) -> Option<Managed> {
    match act {
        Act::Alter => managed.alter(caller).await?,
        Act::Grow => managed.grow(caller).await?,
        Act::Reassign => managed.reassign(caller).await?,
        Act::Delete if caller.one_in(3) => return managed.delete(caller).await.and(None),
        Act::Describe | Act::Delete => _ = managed.describe(caller).await,
        Act::Elect => _ = managed.elect(caller).await,
        Act::CreateAgain => _ = managed.create_again(caller).await,
        Act::LogDirs => _ = managed.log_dirs(caller).await,
        Act::Validate => {
            topic::create(caller, true).await;
            topic::listed(caller).await;
        }
        Act::AlterOthers => _ = configs::alter_others(caller).await,
        Act::Resources => _ = configs::ask_for_resources(caller).await,
        Act::Cluster => _ = cluster::describe(caller).await,
        Act::Features => _ = cluster::update_features(caller).await,
        Act::InVain => _ = cluster::ask_in_vain(caller).await,
        Act::Unknown => _ = cluster::ask_for_unknown(caller).await,
        Act::Garbage => _ = cluster::send_garbage(caller).await,
    }
    Some(managed)
}
