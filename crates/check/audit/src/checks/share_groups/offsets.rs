//! What an administrator is told of a share group's offsets.

use check::Reason;
use check::lost::GROUP_CROSSED;
use protocol::run_time::Time;

use crate::checks::requests::judge::{Guarantee, rules};
use crate::checks::share_groups::spans::Offsets;
use crate::checks::share_groups::state::{SharePartition, Term};
use crate::checks::share_groups::subject::Subject;
use crate::words::Listed;

rules! {
    /// Without a new state epoch, an earlier write is not fenced (KAFKA-20910).
    RESET = "share-start/reset",
        "AlterShareGroupOffsets did not store the new start offset with a new state epoch", tags: [Offsets];
    /// Applies to DescribeShareGroupOffsets.
    LAG = "share-complete/lag", "a share group reports lag although all its deliveries are finished", tags: [Group];
}

/// A change of the start offset is confirmed. Only a new state epoch fences the writes from before it (KAFKA-20910).
/// A request that names the partition several times has several `starts`, and one of them must hold.
pub fn altered(subject: &Subject<'_>, share: &SharePartition, starts: &[i64], read_at: Time) {
    let mut initializations = share.terms.values().map(|term| term.initialized);
    subject.require(
        initializations.any(|(at, stored)| at >= read_at && starts.contains(&stored)),
        RESET,
        format_args!("offset {}", Listed(starts.iter())),
    );
}

/// A response has this start offset and lag. Negative ones are not known.
pub fn described(subject: &Subject<'_>, share: &SharePartition, start: i64, lag: i64, read_at: Time) {
    let Some(term) = share.terms.values().next_back() else { return };
    let Some(end) = subject.source(Guarantee::ShareComplete).and_then(|source| source.log.committed) else { return };
    // A share coordinator that was replaced may still answer with an earlier state.
    let is_current = start == term.stored_start && term.last_done_at.max(term.initialized.0) < read_at;
    if is_current && lag >= 0 && term.done.gaps(start..end.0).is_empty() {
        let exemption = || why_any_forgotten(subject, term, start..end.0);
        let detail = format_args!("{lag}, from {start} to {end}");
        subject.require_unless(lag == 0, exemption, LAG, detail);
    }
}

/// Why the share coordinator may not know that one of these records is done.
fn why_any_forgotten(subject: &Subject<'_>, term: &Term, offsets: Offsets) -> Option<Reason> {
    for (done, confirmations) in term.done.within(offsets) {
        for offset in done {
            let is_lost = |it| subject.state_records.has_lost_states(subject.step.model, offset..offset + 1, it);
            if confirmations.iter().all(is_lost) {
                return Some(GROUP_CROSSED);
            }
        }
    }
    subject.why_forgotten()
}
