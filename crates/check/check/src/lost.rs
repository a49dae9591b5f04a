//! Which committed records a cluster may have lost.
//!
//! Records are lost when a leader is elected that lacks them: in an unclean election, or after it has lost them from
//! its disk, which needs the budget `keep = "nothing"`. A history that does not name all such elections may name the
//! losses of copies instead. With eligible leader replicas (KIP-966) one guarantee remains even then: a committed
//! record survives as long as fewer than `min.insync.replicas` of its replicas have crashed since it was sent.
//!
//! A loss explains only what it can have caused: it takes records that were sent before it, and shows only after it.
//!
//! A real cluster may not have shown that it forbids such elections. What one may have taken is not checked.

use std::ops::{Range, RangeInclusive};

use history::{Keep, Loss, LossyElection, Run, SendRef, UpsetBy};
use protocol::run_time::Time;
use protocol::{Offset, TopicPartition};

use crate::premise::guards_records;
use crate::reason::{Reason, reasons};

reasons! {
    /// Used by `acked-durable`, `acks-one`, `one-value-per-offset`, `no-gap-no-step-back`,
    /// `reads-below-high-watermark`, `latest-never-back`, `no-duplicate`, `compaction-keeps-last`, `tombstones`,
    /// `log-matching`, `leader-complete`. Covers the committed offsets that a new leader lacked, for records that were
    /// sent by then. This includes offsets that a replaced leader is seen to commit afterwards, also a leader whose
    /// duplicate broker has taken over. For `timestamps` it covers the timestamp of one record at such an offset, which
    /// may be the timestamp of an earlier copy. It covers no gap and no reused offset that clients saw before it.
    ///
    /// The topic must allow the election, or a client must have asked for it. `isr-sound` checks that no complete
    /// replica could lead. For `high-watermark-safe` this reason covers a member of the ISR that lacks committed
    /// offsets and follows a later leader. Tested by `unclean_before_isr`.
    pub UNCLEAN: Exemption = "unclean-election", "the record was lost in an unclean leader election";
    /// Covers the same offsets as `unclean-election`. This needs `keep = "nothing"`, and a power failure, a wipe or
    /// corruption of that log. When a duplicate broker or its original takes over, the offsets count as lost from the
    /// first batch that differs. With eligible leader replicas, a crash counts only after `min.insync.replicas`
    /// replicas have crashed. A stop with an offline log directory is a crash, too. A duplicate broker that is elected
    /// beside a previous leader also lacks what its original confirms to that leader afterwards, or commits as that
    /// leader. Tested by `last_replica_standing` and `unclean_start_commits_all`.
    pub FROM_DISK: Exemption = "elected-after-disk-loss", "a replica whose disk had lost the record was elected leader";
    /// Covers an offset that a `loss` line of the history file lists.
    COPY: Exemption = "copy-lost-in-power-failure", "a replica lost the record in a power failure";
    /// Used by `one-owner`, `commit-durable`, `zombie-commit-rejected`, `exactly-once`, `txn-atomic`. Covers an
    /// assignment, a commit, a generation or a copy. Tested by `unclean_leader_forgets_groups`. The share group checks
    /// use it for the steps of a [share group](docs/internals/checks.md#share-groups).
    pub GROUP_CROSSED: Unchecked = "group-lost-data", "the group's state was affected by a permitted data-loss event";
    /// Used by all transaction checks, `exactly-once`, `compaction-keeps-view`, `commit-durable`, `at-least-once`,
    /// `all-owned`, `api-conduct`. Covers a transaction and its offsets. Tested by
    /// `unclean_leader_forgets_transactions` and `fence_abort_no_bump_after_cut`.
    ///
    /// Used by `acked-durable`, `one-value-per-offset`, `compaction-keeps-last`, `tombstones`. Covers a record whose
    /// offset had kept an earlier record with the same producer, epoch and sequence number. It also covers a record
    /// that compaction removed for a record whose marker was then lost.
    pub ID_CROSSED: Unchecked = "transactional-id-lost-data",
        "the transactional id was affected by a permitted data-loss event";
    /// Used by all transaction checks, `exactly-once`, `compaction-keeps-view`, `commit-durable`, `at-least-once`.
    /// Covers the violations of one transaction with `transaction.version` 1, which then count for `version-1-hole`. An
    /// EndTxn, Produce, TxnOffsetCommit or marker of the transaction's epoch must have been read after the producer had
    /// moved on to its next transaction. Tested by `shared_epoch_abort_commits`.
    LATE_VERSION_1_REQUEST: Exemption = "late-version-1-request",
        "a delayed request affected a later transaction, which transaction.version 1 allows";
}

/// What reports say of the items of an upset transaction.
pub(crate) const fn upset_reason(by: UpsetBy) -> Reason {
    if matches!(by, UpsetBy::Loss) { ID_CROSSED } else { LATE_VERSION_1_REQUEST }
}

/// What reports say of the items that an election exempts.
pub const fn reason(election: &LossyElection) -> Reason {
    if election.is_unclean { UNCLEAN } else { FROM_DISK }
}

/// Why a record that was sent at `sent_ns` may have been lost from one of these offsets.
pub fn taken(
    run: &Run<'_>,
    partition: &TopicPartition,
    offsets: RangeInclusive<Offset>,
    sent_ns: u64,
) -> Option<Reason> {
    let sent_at = Time(sent_ns);
    first(losses(run, partition, sent_at), &offsets, sent_at)
}

/// Why a record may have been lost from the offset of its acknowledgement. What the elected leader has acknowledged is
/// not exempted by a later commit of a former leader at the same offset.
pub(crate) fn taken_acknowledged(run: &Run<'_>, send: SendRef<'_>, offset: Offset) -> Option<Reason> {
    // Without acks=all the outcome comes before the commit.
    let in_flight_ns = send.sent_ns..=if send.acks == -1 { send.done_ns } else { Time::NEVER.0 };
    let election = elections(run, send.partition).find(|it| it.may_have_taken(offset, &in_flight_ns));
    let sent_at = Time(send.sent_ns);
    election.map(reason).or_else(|| first(copies(run, send.partition, sent_at), &(offset..=offset), sent_at))
}

/// Whether this offset may have had two records, of which one was sent at `sent_ns`.
pub fn legally_lost(run: &Run<'_>, partition: &TopicPartition, offset: Offset, sent_ns: u64) -> bool {
    taken(run, partition, offset..=offset, sent_ns).is_some()
}

/// The losses that can have taken a record that was sent at `sent_at`, and can have shown by `seen_at`.
pub(crate) fn losses_between<'a>(
    run: &'a Run<'_>,
    partition: &'a TopicPartition,
    sent_at: Time,
    seen_at: Time,
) -> impl Iterator<Item = LegalLoss> {
    losses(run, partition, sent_at).filter(move |lost| sent_at <= lost.at && lost.since <= seen_at)
}

/// The elections that may lose records in this run.
pub(crate) fn elections<'a>(run: &'a Run<'_>, partition: &TopicPartition) -> impl Iterator<Item = &'a LossyElection> {
    run.log_facts.of(partition).elections.iter().filter(|it| it.is_unclean || run.setup.keep == Keep::Nothing)
}

/// Offsets that a log was allowed to lose.
pub(crate) struct LegalLoss {
    pub offsets: Range<Offset>,
    /// Clients can have noticed it from this time on.
    pub since: Time,
    /// The lost records were sent by this time.
    pub at: Time,
    pub why: Reason,
}

impl LegalLoss {
    /// Whether one of these offsets is lost.
    pub(crate) fn meets(&self, offsets: &RangeInclusive<Offset>) -> bool {
        self.offsets.start.max(*offsets.start()) < self.offsets.end && self.offsets.start <= *offsets.end()
    }
}

/// The losses of copies that stand for elections, for a record that was sent at `sent_at`, and then the offsets that
/// lack a premise.
pub(crate) fn copies<'a>(
    run: &'a Run<'_>,
    partition: &'a TopicPartition,
    sent_at: Time,
) -> impl Iterator<Item = LegalLoss> {
    let counts = move |loss: &&Loss| {
        loss.partition == *partition && run.setup.may_vanish(partition, run.crashed_since(sent_at.0))
    };
    let stand_for_elections = !run.log_facts.are_complete && run.setup.keep == Keep::Nothing;
    let losses = if stand_for_elections { &run.losses[..] } else { &[] };
    let of_copy = |loss: &Loss| LegalLoss {
        offsets: loss.from..loss.to,
        since: Time(loss.at_ns),
        at: Time(loss.at_ns),
        why: COPY,
    };
    let unguarded = run.log_facts.of(partition).missing_premises.iter().filter(|it| guards_records(it.premise));
    losses.iter().filter(counts).map(of_copy).chain(unguarded.map(|it| LegalLoss {
        offsets: it.offsets.clone(),
        since: Time::ZERO,
        at: Time::NEVER,
        why: Reason::without(it.premise),
    }))
}

/// The losses by elections, and then those of copies.
fn losses<'a>(run: &'a Run<'_>, partition: &'a TopicPartition, sent_at: Time) -> impl Iterator<Item = LegalLoss> {
    elections(run, partition)
        .map(|it| LegalLoss {
            offsets: it.offsets.clone(),
            since: Time(it.elected_ns()),
            at: Time(it.at_ns),
            why: reason(it),
        })
        .chain(copies(run, partition, sent_at))
}

fn first(
    mut losses: impl Iterator<Item = LegalLoss>,
    offsets: &RangeInclusive<Offset>,
    sent_at: Time,
) -> Option<Reason> {
    losses.find(|lost| sent_at <= lost.at && lost.meets(offsets)).map(|lost| lost.why)
}
