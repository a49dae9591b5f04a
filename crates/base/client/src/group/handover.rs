//! Reconciles the partitions that a member owns with its target assignment:
//!
//! 1. Stop reading the partitions that are revoked.
//! 2. Commit their offsets, if auto-commit is enabled.
//! 3. Report [`GroupEvent::Revoked`], and wait for any commit that the application makes in response.
//! 4. Release the revoked partitions.
//! 5. Add the new partitions.

use collections::SortedSet;
use instrument::{Timer, TimerKind};
use protocol::{Monotonic, TopicPartition};

use super::{GroupConsumer, GroupEvent, NO_EPOCH, Phase, Revocation};
use crate::config::GroupProtocol;
use crate::wake::Wake;

const FINAL_COMMIT_TIMER: Timer =
    Timer::of(TimerKind::Timeout, "max.poll.interval.ms", "the final offset commit before partitions are revoked");

impl GroupConsumer {
    /// Advances the reconciliation as far as possible. Returns the next wake-up time.
    pub(super) fn reconcile(&mut self, now: Monotonic) -> Wake {
        let is_committing = (self.commit_wanted || self.committing.is_some()) && self.epoch != NO_EPOCH;
        if let Some(revocation) = &mut self.revocation {
            match revocation.reported {
                Some(false) => return Wake::NEVER,
                _ if is_committing && now < revocation.until.at => return revocation.until,
                None => {
                    revocation.reported = Some(false);
                    let partitions = revocation.partitions.iter().cloned().collect();
                    self.ready.push_back(GroupEvent::Revoked { partitions });
                    return Wake::NEVER;
                }
                Some(true) => {
                    self.owned.retain(|partition, _| !revocation.partitions.contains(partition));
                    self.revocation = None;
                    self.has_revoked = true;
                }
            }
        }

        let Some(target) = self.target.take() else { return Wake::NEVER };

        // The group regards a partition as owned even while its committed offset is being fetched, so dropping such a
        // partition counts as a revocation.
        self.has_revoked |= !self.awaiting_offsets.is_subset(&target);
        self.awaiting_offsets.retain(|partition| target.contains(partition));
        let partitions: SortedSet<_> = self.owned.keys().filter(|owned| !target.contains(owned)).cloned().collect();
        if !partitions.is_empty() {
            for partition in &partitions {
                self.consumer.unassign(partition);
            }
            self.commit_wanted |= self.config().enable_auto_commit;
            let until = Wake::after(now, self.config().max_poll_interval, &FINAL_COMMIT_TIMER);
            self.revocation = Some(Revocation { partitions, reported: None, until });
            self.target = Some(target);

            // Wake up immediately, to continue once the caller has sent the commit.
            return Wake::unnamed(now);
        }

        if !self.leaving && !self.needs_rejoin {
            self.add_new_partitions(target);
        }
        Wake::NEVER
    }

    fn add_new_partitions(&mut self, target: SortedSet<TopicPartition>) {
        let new = target.into_iter().filter(|partition| !self.owned.contains_key(partition));
        self.awaiting_offsets = new.collect();
        if self.awaiting_offsets.is_empty() {
            let epoch = self.epoch;
            let asked = self.now();
            self.ready.push_back(GroupEvent::Assigned { partitions: Vec::new(), epoch, asked });
        }
        let has_revoked = std::mem::take(&mut self.has_revoked);
        self.rejoin_if_cooperative(has_revoked);
    }

    /// Starts the second round of a cooperative rebalance, in which the leader assigns the revoked partitions to their
    /// new owners.
    fn rejoin_if_cooperative(&mut self, has_revoked: bool) {
        if has_revoked && self.config().group_protocol == GroupProtocol::Classic && !self.is_eager() {
            self.request_rejoin();
        }
    }

    /// Schedules a JoinGroup. With an eager assignor the member first revokes all of its partitions.
    pub(super) fn request_rejoin(&mut self) {
        self.needs_rejoin = true;
        if self.is_eager() {
            self.awaiting_offsets.clear();
            self.target = Some(SortedSet::new());
        }
    }

    /// Resets the membership, and reports the partitions as lost unless they were already reported as revoked.
    pub(super) fn lose_membership(&mut self) {
        self.epoch = NO_EPOCH;
        self.phase = Phase::Unjoined;
        self.needs_rejoin = false;
        self.has_revoked = false;
        self.target = None;
        self.awaiting_offsets.clear();

        let revocation = self.revocation.take().filter(|revocation| revocation.reported.is_some());
        let reported = revocation.map(|revocation| revocation.partitions).unwrap_or_default();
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
