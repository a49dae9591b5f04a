//! The follower role. The follower truncates what diverges from the leader's log, and appends what it fetches.
//!
//! A follower reconciles its log before it appends (KIP-101, KIP-279, KIP-320). Its fetch contains its log end offset
//! and the epoch of its last batch. If the logs diverge before that offset, the response has a diverging epoch. The
//! follower then truncates, and ignores the rest of the response.
//!
//! A leader has no epochs below its log start offset, so it cannot check a follower's log that ends there. The follower
//! empties such a log. Its records are deleted anyway, but the producer state and the open transactions that were
//! derived from them may be wrong.
//!
//! A follower has no epochs below its own log start offset either. It may keep a higher log start offset than its
//! leader only if both had the same records there, which one matching epoch proves. **If nothing is left to compare,
//! the follower starts again at the leader's log start offset.** Otherwise records are lost like this:
//!
//! 1. Replica A deletes the offsets below 80, and fails.
//! 2. Replica B wins an unclean election with a log that ends at 21, and acknowledges new records from there on.
//! 3. A returns, fetches from offset 80, and joins the ISR without the offsets 21 to 79.
//! 4. A is elected, and B advances its log start offset to 80.

use instrument::inject;
use protocol::{LeaderEpoch, Offset};

use super::effect::{Effect, Effects, FetchPosition};
use super::event::{Diverging, Fetched, Token, WatchKind};
use super::replica::{PendingAppend, Replica};

/// The state of a follower during one leader epoch.
#[derive(Clone, Debug)]
pub(super) struct Follower {
    /// Whether the follower still has to decide on its initial truncation. It does so as soon as the log is idle.
    needs_initial_truncation: bool,
    /// The high watermark in the last fetch response. It is applied when the batches of that response have been
    /// appended.
    leader_high_watermark: Option<Offset>,
    leader_log_start: Offset,
    /// Whether the leader has sent an invalid response. If so, the follower stops fetching for the rest of the epoch.
    has_invalid_leader_response: bool,
    /// Whether the log is known to be a prefix of the leader's log. This includes a log that was emptied.
    is_reconciled: bool,
    /// Whether fetches leave out the last fetched epoch. Only an injected bug sets this.
    pub(super) skips_comparison: bool,
}

impl Follower {
    pub(super) fn new(replica: &mut Replica, out: &mut Effects) -> Self {
        let mut follower = Self {
            needs_initial_truncation: true,
            leader_high_watermark: None,
            leader_log_start: Offset::ZERO,
            has_invalid_leader_response: false,
            is_reconciled: false,
            skips_comparison: false,
        };
        follower.on_log_operation_done(replica, out);
        follower
    }

    /// The position of the next fetch, or `None` if the log is busy or there is no leader to fetch from.
    ///
    /// The offset is [`Offset::NONE`] if the log must start again at the leader's log start offset. Fetching from the
    /// end of such a log would be unsafe, because the leader could add the follower to the ISR.
    pub(super) fn position(&self, replica: &Replica) -> Option<FetchPosition> {
        let ready = !self.needs_initial_truncation
            && !self.has_invalid_leader_response
            && replica.is_idle()
            && !replica.leader.is_none();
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

    /// Continues after an append or a truncation has finished.
    pub(super) fn on_log_operation_done(&mut self, replica: &mut Replica, out: &mut Effects) {
        if !replica.is_idle() {
            return;
        }

        let needs_initial_truncation = std::mem::take(&mut self.needs_initial_truncation);
        inject!(empty_follower_keeps_start if self.has_nothing_to_compare(replica), {
            self.is_reconciled = true;
            return replica.truncate_fully_and_start_at(replica.log_end_offset, out);
        });
        if needs_initial_truncation {
            // Truncate to the high watermark only if the log has no leader epochs, so that it cannot be reconciled. A
            // follower's high watermark is one fetch behind the leader's, so this truncation may remove acknowledged
            // records. They are lost if this replica is elected before it has fetched them again (KIP-101).
            let mut truncates_to_high_watermark = replica.epochs.is_empty();
            inject!(trunc_to_hw, truncates_to_high_watermark = true);
            if truncates_to_high_watermark && replica.high_watermark < replica.log_end_offset {
                replica.truncate(replica.high_watermark, out);
            }
            return self.truncate_unconfirmed_batches(replica, out);
        }

        self.apply_leader_offsets(replica, out);
    }

    /// Truncates the batches that log recovery could not verify, once there is a leader to fetch them from again.
    fn truncate_unconfirmed_batches(&self, replica: &mut Replica, out: &mut Effects) {
        if replica.leader.is_none() {
            return;
        }
        let Some(from) = replica.unconfirmed_from.take() else { return };
        if replica.is_idle() && (replica.log_start_offset..replica.log_end_offset).contains(&from) {
            instrument::sometimes!("unconfirmed_gap_cut");
            replica.truncate(from, out);
        }
    }

    /// Handles the leader's response to a fetch: truncates if the logs diverge, and otherwise appends the batches.
    pub(super) fn on_fetch_response(&mut self, replica: &mut Replica, fetched: Fetched, out: &mut Effects) {
        // Ignore the response unless the follower would still send the same fetch (KAFKA-13207).
        let Some(position) = self.position(replica) else { return };
        let mut is_stale = position.offset != fetched.offset || position.leader_epoch != fetched.leader_epoch;
        inject!(former_leader_truncates if fetched.diverging.is_some(), is_stale = false);
        if is_stale {
            return;
        }

        if let Some(diverging) = fetched.diverging {
            // Ignore the response's high watermark. Applying it could mark records as committed that are about to be
            // truncated (KAFKA-14704).
            instrument::sometimes!("follower_diverged");
            inject!(hw_before_truncate if replica.high_watermark < fetched.high_watermark.min(replica.log_end_offset), {
                self.leader_high_watermark = Some(fetched.high_watermark);
                return self.apply_leader_offsets(replica, out);
            });
            inject!(diverging_below_start if fetched.log_start_offset > replica.log_end_offset, {
                return self.stop_fetching("a log start above the log's end", out);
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

        // Skip the batches whose leader epoch is higher than that of the fetch. The follower fetches them again when it
        // knows that epoch (KAFKA-18723).
        let batches = fetched.batches.iter().take_while(|batch| batch.leader_epoch <= fetched.leader_epoch).count();
        let batches = &fetched.batches[..batches];

        // Empty the log first if the batches cannot be appended to it safely.
        let end = replica.log_end_offset;
        if let Some(first) = batches.first().filter(|first| first.base < end) {
            let is_obsolete = replica.log_start_offset.max(fetched.log_start_offset) >= end;
            let mut can_restart = is_obsolete && first.last >= end;
            inject!(start_inside_batch, can_restart = false);
            if !can_restart {
                return self.stop_fetching("a batch below the log's end", out);
            }

            // The leader's log start offset lies inside this batch, and the records before it are deleted. Batches are
            // replicated whole, so the log must start again at the batch's base offset.
            if replica.log_start_offset < end {
                instrument::sometimes!("follower_restarted_inside_batch");
            }
            replica.truncate_fully_and_start_at(first.base, out);
        } else {
            // If the leader has deleted all offsets of this log, no fetch can detect a divergence any more.
            let mut must_restart = fetched.log_start_offset >= end && self.may_diverge(replica);
            inject!(uncompared_log_kept, must_restart = false);
            if must_restart {
                replica.truncate_fully_and_start_at(end, out);
            }
        }
        self.is_reconciled = true;

        if batches.is_empty() {
            inject!(idle_follower_keeps_high_watermark, self.leader_high_watermark = Some(replica.high_watermark));
            self.on_log_operation_done(replica, out);
            return;
        }

        // Offsets must increase. Gaps are allowed, because compaction leaves them.
        let base = replica.next_offset;
        let mut next = base;
        for batch in batches {
            if batch.base < next || batch.last < batch.base {
                self.stop_fetching("offsets that do not rise", out);
                return;
            }
            next = batch.last.plus(1);
        }

        // Record the start of each new leader epoch, and skip lower epochs. Batches in the old message formats have no
        // epoch. The CRC does not cover the epoch either, so corruption on the leader's disk may have lowered it; the
        // log rejects such a batch.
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
        // The high watermark proves something only for an ISR member, because the election may have been unclean.
        let is_committed = replica.high_watermark == end && replica.isr.contains(&replica.id);
        let is_from_leader = replica.epochs.latest_epoch() == replica.leader_epoch;
        replica.log_start_offset < end && !(self.is_reconciled || is_committed || is_from_leader)
    }

    /// Whether the log may differ from the leader's, and has no leader epoch by which a fetch could detect that. Its
    /// records are all below its start offset, although they may still be in a segment file, or they are corrupt.
    fn has_nothing_to_compare(&self, replica: &Replica) -> bool {
        inject!(deleted_log_kept, return false);
        let end = replica.log_end_offset;
        let is_unreadable = replica.log_start_offset == end || replica.was_opened_corrupt;
        let has_lost_epochs = end > Offset::ZERO && is_unreadable && replica.epochs.is_empty();

        // An unclean election removes all other replicas from the ISR and the ELR. So a member of either has deleted
        // only records that the leader also had. It must keep its log end offset, because it may be elected.
        let is_electable = || replica.elr.contains(&replica.id) || replica.isr.contains(&replica.id);
        has_lost_epochs && !self.is_reconciled && !replica.leader.is_none() && !is_electable()
    }

    /// Removes the offsets from `to` on, which the leader does not have. If `to` is below the log start offset, there
    /// is no way to tell where the logs begin to diverge, so the whole log is fetched again.
    fn truncate(&mut self, replica: &mut Replica, to: Offset, leader_start: Offset, out: &mut Effects) {
        if to < replica.log_start_offset {
            self.restart_at_leader_start(replica, leader_start, out);
        } else {
            replica.truncate(to, out);
        }
    }

    /// Empties the log in order to fetch everything from the leader's log start offset.
    fn restart_at_leader_start(&mut self, replica: &mut Replica, leader_start: Offset, out: &mut Effects) {
        inject!(open_transaction_stops_follower if replica.undecided.first().is_some(), {
            return self.stop_fetching("a first unstable offset outside the log", out);
        });
        self.is_reconciled = true;

        // The response may not have had a log start offset. In that case start at 0, and let the next fetch find it.
        let start = leader_start.max(Offset::ZERO);
        if start < replica.log_start_offset {
            instrument::sometimes!("follower_restarted_below_own_start");
        }
        replica.truncate_fully_and_start_at(start, out);
    }

    /// Handles the leader's log start and end offsets. The follower asks for them after OFFSET_OUT_OF_RANGE, or if it
    /// has no offset to fetch from.
    pub(super) fn on_leader_offsets(
        &mut self,
        replica: &mut Replica,
        leader_epoch: LeaderEpoch,
        start: Offset,
        end: Offset,
        out: &mut Effects,
    ) {
        if self.position(replica).is_none_or(|position| position.leader_epoch != leader_epoch) {
            return;
        }

        if self.has_nothing_to_compare(replica) || start > replica.log_end_offset {
            self.restart_at_leader_start(replica, start, out);
        } else if end < replica.log_end_offset {
            self.truncate(replica, end, start, out);
        } else if let Some(corrupt_entry) = replica.epochs.entries().iter().find(|entry| entry.epoch > leader_epoch) {
            // The epoch is higher than the current leader's, so it must be corrupt; the CRC does not cover it. The
            // leader would reject every fetch that has it as the last fetched epoch.
            inject!(future_epoch_kept, return);
            replica.truncate(corrupt_entry.start, out);
        }
    }

    /// Applies the high watermark and the log start offset of the last fetch response.
    fn apply_leader_offsets(&mut self, replica: &mut Replica, out: &mut Effects) {
        let Some(offset) = self.leader_high_watermark.take() else { return };
        // Limit the high watermark to this log. It may decrease, because a new leader can have a lower one.
        let offset = offset.clamp(replica.log_start_offset, replica.log_end_offset);
        if offset != replica.high_watermark {
            if offset < replica.high_watermark {
                instrument::sometimes!("follower_high_watermark_fell");
            }
            replica.high_watermark = offset;
            replica.complete_watches(WatchKind::HighWatermark, offset, out);
        }

        // Never delete records that this replica does not know to be committed.
        inject!(follower_keeps_log_start, return);
        if self.leader_log_start > replica.log_start_offset && self.leader_log_start <= replica.high_watermark {
            replica.raise_log_start(self.leader_log_start);
            out.push(Effect::RaiseLogStart { to: self.leader_log_start });
        }
    }

    /// Stops fetching in this leader epoch, because the leader's response is invalid.
    fn stop_fetching(&mut self, why: &'static str, out: &mut Effects) {
        self.has_invalid_leader_response = true;
        out.push(Effect::Mistrust { why });
    }
}

/// The offset to truncate to, given the diverging epoch in the leader's response (KIP-279):
///
/// - If this log has that epoch, the lower of the epoch's end offsets in the two logs.
/// - If it has only lower epochs, the end offset of the highest of them. The next fetch compares the logs again.
/// - If it has neither, the end offset in the response.
fn truncation_offset(replica: &Replica, leader: Diverging) -> Offset {
    let own_end = replica.log_end_offset;
    inject!(kip279_no_epoch_in_reply, return leader.end.min(own_end));
    match replica.epochs.end_offset_for(leader.epoch, own_end) {
        Some((epoch, end)) if epoch == leader.epoch => end.min(leader.end).min(own_end),
        Some((epoch, end)) if epoch < leader.epoch => end.min(own_end),
        _ => leader.end.min(own_end),
    }
}
