//! The role that copies the leader's log.
//!
//! A follower reconciles its log before it copies (KIP-101, KIP-279, KIP-320). Its fetch names the end of its log and
//! the epoch of the last batch. If the leader's log diverges below, the response tells where, and the follower uses
//! nothing else of it.
//!
//! A leader has no epochs below its log start, so it cannot compare a log that ends there. Such a log is emptied. Its
//! records are deleted in any case, but the producers and open transactions that follow from them may be wrong.
//!
//! A follower has no epochs below its own log start either. It may keep a higher log start than its leader only if both
//! had the same records there, and one matching epoch proves that. **If nothing is left to compare, the log begins
//! again at the leader's log start.** Otherwise records are lost like this:
//!
//! 1. Replica A deletes the offsets below 80, and fails.
//! 2. Replica B wins an unclean election with a log that ends at 21, and acknowledges new records from there on.
//! 3. A returns, copies from 80 on, and joins the ISR without the offsets 21 to 79.
//! 4. A is elected, and B applies its log start.

use instrument::inject;
use protocol::{LeaderEpoch, Offset};

use super::effect::{Effect, Effects, FetchPosition};
use super::event::{Diverging, Fetched, Token, WatchKind};
use super::replica::{PendingAppend, Replica};

/// The role of a follower, in one leader epoch.
#[derive(Clone, Debug)]
pub(super) struct Follower {
    /// Whether the log was busy when the role began, so that the first truncation is not decided yet.
    settling: bool,
    /// The last high watermark of the leader. It is applied, within the own log, when the append from the same response
    /// has completed.
    leader_high_watermark: Option<Offset>,
    leader_log_start: Offset,
    /// Whether the leader's responses were invalid. Nothing more is copied in this epoch.
    mistrusted: bool,
    /// Whether the log is known to be a prefix of the leader's. One that was emptied is.
    reconciled: bool,
    /// Whether its fetches name no last epoch. Only an injected bug sets it.
    pub(super) skips_comparison: bool,
}

impl Follower {
    pub(super) fn new(replica: &mut Replica, out: &mut Effects) -> Self {
        let mut follower = Self {
            settling: true,
            leader_high_watermark: None,
            leader_log_start: Offset::ZERO,
            mistrusted: false,
            reconciled: false,
            skips_comparison: false,
        };
        follower.log_moved(replica, out);
        follower
    }

    /// The position of the next fetch, if the log is ready and there is a leader. Its offset is [`Offset::NONE`] if the
    /// log must begin again. A fetch from the end of such a log could add it to the ISR.
    pub(super) fn position(&self, replica: &Replica) -> Option<FetchPosition> {
        let ready = !self.settling && !self.mistrusted && replica.is_idle() && !replica.leader.is_none();
        if !ready {
            return None;
        }
        let mut position = FetchPosition {
            leader: replica.leader,
            leader_epoch: replica.leader_epoch,
            offset: if self.has_nothing_to_compare(replica) { Offset::NONE } else { replica.log_end_offset },
            last_fetched_epoch: replica.epochs.latest_epoch(),
            log_start_offset: replica.log_start_offset,
        };
        inject!(same_leader_no_truncation if self.skips_comparison, position.last_fetched_epoch = LeaderEpoch::NONE);
        Some(position)
    }

    /// An append or a truncation completed.
    pub(super) fn log_moved(&mut self, replica: &mut Replica, out: &mut Effects) {
        if !replica.is_idle() {
            return;
        }
        let is_settling = std::mem::take(&mut self.settling);
        inject!(empty_follower_keeps_start if self.has_nothing_to_compare(replica), {
            self.reconciled = true;
            return replica.restart(replica.log_end_offset, out);
        });
        if is_settling {
            // Only batches without a known epoch are cut at the high watermark, because they cannot be reconciled. The
            // high watermark of a follower is one fetch behind that of the leader. So if this replica were elected
            // before it has copied the rest again, acknowledged records would be lost (KIP-101).
            let mut truncates_to_high_watermark = replica.epochs.is_empty();
            inject!(trunc_to_hw, truncates_to_high_watermark = true);
            if truncates_to_high_watermark && replica.high_watermark < replica.log_end_offset {
                replica.truncate(replica.high_watermark, out);
            }
            return self.drop_unconfirmed(replica, out);
        }
        self.take_leader_facts(replica, out);
    }

    /// Truncates the batches that recovery doubts, once there is a leader that has them.
    fn drop_unconfirmed(&self, replica: &mut Replica, out: &mut Effects) {
        if replica.leader.is_none() {
            return;
        }
        let Some(from) = replica.unconfirmed_from.take() else { return };
        if replica.is_idle() && (replica.log_start_offset..replica.log_end_offset).contains(&from) {
            instrument::sometimes!("unconfirmed_gap_cut");
            replica.truncate(from, out);
        }
    }

    pub(super) fn fetched(&mut self, replica: &mut Replica, fetched: Fetched, out: &mut Effects) {
        // A response counts only if the follower would send the same fetch now (KAFKA-13207).
        let Some(position) = self.position(replica) else { return };
        let mut is_stale = position.offset != fetched.offset || position.leader_epoch != fetched.leader_epoch;
        inject!(former_leader_truncates if fetched.diverging.is_some(), is_stale = false);
        if is_stale {
            return;
        }

        if let Some(diverging) = fetched.diverging {
            // Nothing else in the response is used, because its high watermark may lie in the part that is cut
            // (KAFKA-14704).
            instrument::sometimes!("follower_diverged");
            inject!(hw_before_truncate if replica.high_watermark < fetched.high_watermark.min(replica.log_end_offset), {
                self.leader_high_watermark = Some(fetched.high_watermark);
                return self.take_leader_facts(replica, out);
            });
            inject!(diverging_below_start if fetched.log_start_offset > replica.log_end_offset, {
                return self.mistrust("a log start above the log's end", out);
            });
            let mut to = truncation_offset(replica, diverging);
            // No epoch shows that the batches before `to` are the leader's, as when corruption has hidden their epochs.
            if to > replica.log_start_offset && replica.epochs.epoch_of(to.plus(-1)).is_none() {
                to = to.min(replica.high_watermark);
            }
            return self.truncate(replica, to, fetched.log_start_offset, out);
        }
        self.leader_high_watermark = Some(fetched.high_watermark);
        self.leader_log_start = fetched.log_start_offset;

        // Batches of a later epoch than that of the fetch are left for the next fetch (KAFKA-18723).
        let batches = fetched.batches.iter().take_while(|batch| batch.leader_epoch <= fetched.leader_epoch).count();
        let batches = &fetched.batches[..batches];
        let end = replica.log_end_offset;
        if let Some(first) = batches.first().filter(|first| first.base < end) {
            let is_obsolete = replica.log_start_offset.max(fetched.log_start_offset) >= end;
            let mut can_restart = is_obsolete && first.last >= end;
            inject!(start_inside_batch, can_restart = false);
            if !can_restart {
                return self.mistrust("a batch below the log's end", out);
            }
            // The start of the leader's log lies inside this batch. The copy contains the whole batch, so the copy
            // begins with the batch's base offset.
            if replica.log_start_offset < end {
                instrument::sometimes!("follower_restarted_inside_batch");
            }
            replica.restart(first.base, out);
        } else {
            // The leader has deleted all offsets of this log, so no fetch can compare the two logs any more.
            let mut must_restart = fetched.log_start_offset >= end && self.may_diverge(replica);
            inject!(uncompared_log_kept, must_restart = false);
            if must_restart {
                replica.restart(end, out);
            }
        }
        self.reconciled = true;
        if batches.is_empty() {
            inject!(idle_follower_keeps_high_watermark, self.leader_high_watermark = Some(replica.high_watermark));
            self.log_moved(replica, out);
            return;
        }

        let base = replica.next_offset;
        let mut next = base;
        for batch in batches {
            if batch.base < next || batch.last < batch.base {
                self.mistrust("offsets that do not rise", out);
                return;
            }
            next = batch.last.plus(1);
        }
        // Batches of old formats have no epoch. No CRC covers an epoch, so the leader's disk may have lowered it; the
        // log refuses such a batch.
        for batch in batches {
            if batch.leader_epoch > replica.epochs.latest_epoch() {
                replica.epochs.assign(batch.leader_epoch, batch.base);
            }
        }
        replica.next_offset = next;
        replica.appends.push_back(PendingAppend { token: Token::NONE, acks: 0, next });
        out.push(Effect::Append { token: Token::NONE, base, next, stamp: None, batches: batches.len() });
    }

    /// Whether the log may have records that the leader never had.
    fn may_diverge(&self, replica: &Replica) -> bool {
        let end = replica.log_end_offset;
        // Outside the ISR a high watermark proves nothing, because the election may have been unclean.
        let is_committed = replica.high_watermark == end && replica.isr.contains(&replica.id);
        let is_from_leader = replica.epochs.latest_epoch() == replica.leader_epoch;
        replica.log_start_offset < end && !(self.reconciled || is_committed || is_from_leader)
    }

    /// Whether the log has nothing but deleted records, which may differ from the leader's and which no fetch can
    /// compare. They may still be in its segment.
    fn has_nothing_to_compare(&self, replica: &Replica) -> bool {
        inject!(deleted_log_kept, return false);
        let end = replica.log_end_offset;
        let is_all_deleted = end > Offset::ZERO && replica.log_start_offset == end && replica.epochs.is_empty();
        // An unclean election removes all other replicas from the ISR and the ELR. So their members have deleted only
        // the leader's records, and they must keep their log end offset, because they may be elected.
        let is_electable = || replica.elr.contains(&replica.id) || replica.isr.contains(&replica.id);
        is_all_deleted && !self.reconciled && !replica.leader.is_none() && !is_electable()
    }

    /// Removes the offsets from `to` on, which the leader does not share. If even deleted records differ, nothing tells
    /// where the difference begins.
    fn truncate(&mut self, replica: &mut Replica, to: Offset, leader_start: Offset, out: &mut Effects) {
        if to < replica.log_start_offset {
            self.begin_again(replica, leader_start, out);
        } else {
            replica.truncate(to, out);
        }
    }

    /// Empties the log, in order to copy all that the leader has.
    fn begin_again(&mut self, replica: &mut Replica, leader_start: Offset, out: &mut Effects) {
        self.reconciled = true;
        // A response may lack the log start. The next fetch then finds it.
        let start = leader_start.max(Offset::ZERO);
        if start < replica.log_start_offset {
            instrument::sometimes!("follower_restarted_below_own_start");
        }
        replica.restart(start, out);
    }

    /// The leader refused the fetch offset, or the follower had none. `start` and `end` are the range of its log.
    pub(super) fn leader_range(
        &mut self,
        replica: &mut Replica,
        leader_epoch: LeaderEpoch,
        start: Offset,
        end: Offset,
        out: &mut Effects,
    ) {
        if self.position(replica).is_none_or(|now| now.leader_epoch != leader_epoch) {
            return;
        }
        if self.has_nothing_to_compare(replica) || start > replica.log_end_offset {
            self.begin_again(replica, start, out);
        } else if end < replica.log_end_offset {
            self.truncate(replica, end, start, out);
        } else if let Some(damaged) = replica.epochs.entries().iter().find(|entry| entry.epoch > leader_epoch) {
            // No leader has had this epoch, and no CRC covers it. The leader would refuse each Fetch that names it.
            inject!(future_epoch_kept, return);
            replica.truncate(damaged.start, out);
        }
    }

    /// Applies the leader's high watermark within the own log, so that it may fall, and the leader's log start if it is
    /// committed here.
    fn take_leader_facts(&mut self, replica: &mut Replica, out: &mut Effects) {
        let Some(offset) = self.leader_high_watermark.take() else { return };
        let offset = offset.clamp(replica.log_start_offset, replica.log_end_offset);
        if offset != replica.high_watermark {
            if offset < replica.high_watermark {
                instrument::sometimes!("follower_high_watermark_fell");
            }
            replica.high_watermark = offset;
            replica.fire_reached(WatchKind::HighWatermark, offset, out);
        }
        inject!(follower_keeps_log_start, return);
        if self.leader_log_start > replica.log_start_offset && self.leader_log_start <= replica.high_watermark {
            replica.raise_log_start(self.leader_log_start);
            out.push(Effect::RaiseLogStart { to: self.leader_log_start });
        }
    }

    fn mistrust(&mut self, why: &'static str, out: &mut Effects) {
        self.mistrusted = true;
        out.push(Effect::Mistrust { why });
    }
}

/// Where to cut the log (KIP-279). If the log has the leader's epoch, it is cut at the lower one of both ends of this
/// epoch. If it has only smaller epochs, it is cut at the end of the largest of them, and the next fetch compares
/// again. If it has none of them, it is cut at the leader's end.
fn truncation_offset(replica: &Replica, leader: Diverging) -> Offset {
    let own_end = replica.log_end_offset;
    inject!(kip279_no_epoch_in_reply, return leader.end.min(own_end));
    match replica.epochs.end_offset_for(leader.epoch, own_end) {
        Some((epoch, end)) if epoch == leader.epoch => end.min(leader.end).min(own_end),
        Some((epoch, end)) if epoch < leader.epoch => end.min(own_end),
        _ => leader.end.min(own_end),
    }
}
