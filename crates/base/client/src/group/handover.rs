//! The way from the partitions that a member has to those that it should have.
//!
//! First it stops reading what it gives up, commits, and tells the user, who may commit as well. Only then the
//! partitions are given up. New ones are taken after that.

use collections::SortedSet;
use instrument::{Timer, TimerKind};
use protocol::{Monotonic, TopicPartition};

use super::{Giving, GroupConsumer, GroupEvent, NONE, Phase};
use crate::config::GroupProtocol;
use crate::wake::Wake;

const LAST_COMMIT: Timer =
    Timer::of(TimerKind::Timeout, "max.poll.interval.ms", "the final offset commit before partitions are revoked");

impl GroupConsumer {
    /// Goes on as far as that is possible now. Returns when to look again.
    pub(super) fn hand_over(&mut self, now: Monotonic) -> Wake {
        let commits = (self.commit_wanted || self.committing.is_some()) && self.epoch != NONE;
        if let Some(giving) = &mut self.giving {
            match giving.reported {
                Some(false) => return Wake::NEVER,
                _ if commits && now < giving.until.at => return giving.until,
                None => {
                    giving.reported = Some(false);
                    let partitions = giving.partitions.iter().cloned().collect();
                    self.ready.push_back(GroupEvent::Revoked { partitions });
                    return Wake::NEVER;
                }
                Some(true) => {
                    self.owned.retain(|partition, _| !giving.partitions.contains(partition));
                    self.giving = None;
                    self.gave = true;
                }
            }
        }
        let Some(target) = self.target.take() else { return Wake::NEVER };
        // The group counts a partition as owned while its offset is still asked for.
        self.gave |= !self.starting.is_subset(&target);
        self.starting.retain(|partition| target.contains(partition));
        let partitions: SortedSet<_> = self.owned.keys().filter(|owned| !target.contains(owned)).cloned().collect();
        if !partitions.is_empty() {
            for partition in &partitions {
                self.consumer.unassign(partition);
            }
            self.commit_wanted |= self.config().enable_auto_commit;
            let until = Wake::after(now, self.config().max_poll_interval, &LAST_COMMIT);
            self.giving = Some(Giving { partitions, reported: None, until });
            self.target = Some(target);
            // The commit is sent right after this; then there is more to do.
            return Wake::unnamed(now);
        }
        if !self.leaving && !self.rejoins {
            self.take_over(target);
        }
        Wake::NEVER
    }

    fn take_over(&mut self, target: SortedSet<TopicPartition>) {
        let new = target.into_iter().filter(|partition| !self.owned.contains_key(partition));
        self.starting = new.collect();
        if self.starting.is_empty() {
            let epoch = self.epoch;
            let asked = self.now();
            self.ready.push_back(GroupEvent::Assigned { partitions: Vec::new(), epoch, asked });
        }
        let gave = std::mem::take(&mut self.gave);
        self.settled(gave);
    }

    /// The member has everything that it should have and nothing else.
    fn settled(&mut self, gave: bool) {
        // In a cooperative rebalance others wait for what was given up. The leader assigns it when all have joined
        // again.
        if gave && self.config().group_protocol == GroupProtocol::Classic && !self.is_eager() {
            self.join_again();
        }
    }

    /// The member must join again: at once if everybody keeps its partitions, else when it has given up all.
    pub(super) fn join_again(&mut self) {
        self.rejoins = true;
        if self.is_eager() {
            self.starting.clear();
            self.target = Some(SortedSet::new());
        }
    }

    /// The group has removed this member.
    pub(super) fn lose(&mut self) {
        self.epoch = NONE;
        self.phase = Phase::Away;
        self.rejoins = false;
        self.gave = false;
        self.target = None;
        self.starting.clear();
        let giving = self.giving.take().filter(|giving| giving.reported.is_some());
        let reported = giving.map(|giving| giving.partitions).unwrap_or_default();
        let owned = std::mem::take(&mut self.owned).into_keys();
        let lost: Vec<TopicPartition> = owned.filter(|partition| !reported.contains(partition)).collect();
        for partition in &lost {
            self.consumer.unassign(partition);
        }
        if !lost.is_empty() {
            instrument::sometimes!("group_partitions_lost");
            self.ready.push_back(GroupEvent::Lost { partitions: lost });
        }
    }
}
