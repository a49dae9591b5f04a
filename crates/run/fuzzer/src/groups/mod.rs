//! A client that is all members of a group, and its administrator.
//!
//! In an episode a few members misbehave for a while, then behave until the group has settled, and leave. The next
//! episode has other protocols and acts, and may have the same group.

pub(crate) mod admin;
pub(crate) mod classic;
pub(crate) mod consumer;
mod group;
pub(crate) mod invalid;
pub(crate) mod member;
pub(crate) mod model;
pub(crate) mod operations;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join, join_all};
use protocol::run_time::nanos;
use rand::RngExt;

use super::caller::Caller;
use super::topics;
use super::verdict::default;
use group::Group;
use member::Member;
use operations::{Episode, Operation};

pub async fn run(mut caller: Caller) {
    let Some(a) = topics::create(&mut caller, "a", 3, &[]).await else { return };
    let Some(b) = topics::create(&mut caller, "b", 1, &[]).await else { return };
    let topics = [(a, 3), (b, 1)];
    let of_admin = caller.acts(&[admin::Operation::Fetch, admin::Operation::Describe], admin::ACTS);
    let mut group = Arc::new(Group::new(&caller, &topics));
    while !caller.is_ended() {
        caller.subject.group = Some(group.name.clone());
        let episode = episode(&mut caller, &group);
        let count = caller.rng.random_range(2..=4);
        let members = (0..count).map(|_| Member { caller: caller.fork(), group: Arc::clone(&group), life: default() });
        let members = join_all(members.map(|member| member.run(&episode)).collect::<Vec<_>>());
        join(members, administer(&mut caller, &group, &of_admin)).await;
        // The group is without members now.
        for _ in 0..6 {
            caller.pace().await;
            let act = caller.pick(&of_admin);
            admin::act(&mut caller, &group, act).await;
        }
        if caller.take_violation() || caller.one_in(3) {
            group = Arc::new(group.successor(&caller, &topics));
        }
        group.model(|model| model.is_dissolved = false);
    }
}

fn episode(caller: &mut Caller, group: &Group) -> Episode {
    let calm_at = caller.now() + Duration::from_nanos(caller.rng.random_range(2..=8u64) * nanos(group.timeout));
    Episode {
        acts: caller.acts(&[Operation::Commit, Operation::Commit], operations::ACTS),
        classic: caller.pick(&[&[true][..], &[true], &[false], &[false], &[true, false], &[true, true, false]]),
        statics: caller.pick(&[&[false][..], &[false, true], &[true]]),
        calm_at,
        end: calm_at + 2 * group.unknown_member_hold(),
    }
}

/// Acts until the members leave.
async fn administer(caller: &mut Caller, group: &Arc<Group>, acts: &[admin::Operation]) {
    while !group.model(|model| model.is_dissolved) && !caller.is_ended() && !caller.has_violation() {
        caller.pace().await;
        caller.pace().await;
        let act = if group.model(|model| model.is_growing) && caller.one_in(2) {
            admin::Operation::Grow
        } else {
            caller.pick(acts)
        };
        admin::act(caller, group, act).await;
    }
}
