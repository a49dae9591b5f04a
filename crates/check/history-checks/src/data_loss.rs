//! Decides which committed records a cluster was permitted to lose.
//!
//! Committed records are lost when a replica that lacks them is elected leader. That is permitted in two cases: in an
//! unclean election, and after the replica has lost the records from its disk, if the scenario allows that with `keep =
//! "nothing"`.
//!
//! A history that does not list all such elections may list the losses on single replicas instead. With eligible leader
//! replicas (KIP-966) one guarantee remains even then: a committed record survives as long as fewer than
//! `min.insync.replicas` of its replicas have crashed since the record was sent.
//!
//! A loss explains only what it can have caused. It affects only records that were sent before the loss, and clients
//! can notice it only afterwards.
//!
//! The settings of a real cluster may be unknown, so such an election may or may not be permitted. The offsets that the
//! election may have lost are then not checked.

use std::ops::{Range, RangeInclusive};

use history::{ACKS_ALL, Keep, Loss, LossyElection, Run, SendRef, UpsetBy};
use protocol::run_time::Time;
use protocol::{Offset, TopicPartition};

use crate::premise::prevents_data_loss;
use crate::reason::{Reason, reasons};

reasons! {
    /// Used by `acked-durable`, `acks-one`, `one-value-per-offset`, `no-gap-no-step-back`,
    /// `reads-below-high-watermark`, `latest-never-back`, `no-duplicate`, `compaction-keeps-last`, `tombstones`,
    /// `log-matching`, `leader-complete`. Covers the committed offsets that a new leader lacked, for records that were
    /// sent before the election. This includes offsets that the previous leader is seen to commit afterwards, even if
    /// its duplicate broker has taken over. For `timestamps` the reason covers the timestamp of one record at such an
    /// offset, which may be the timestamp of an earlier duplicate. It covers no gap and no reused offset that clients
    /// saw before the election.
    ///
    /// The topic must allow the election, or a client must have requested it. `isr-sound` checks that no replica with
    /// all records could have become the leader. For `high-watermark-safe` this reason covers a member of the ISR that
    /// lacks committed offsets and follows a later leader. Tested by `unclean_before_isr`.
    pub UNCLEAN_ELECTION: Exemption = "unclean-election", "the record was lost in an unclean leader election";
    /// Covers the same offsets as `unclean-election`. The scenario must have `keep = "nothing"`, and the new leader's
    /// log must have suffered a power failure, a wipe or corruption. No other disk may have the records,
    /// unless the controller has waited for that disk, or the topic allows unclean elections. With eligible leader
    /// replicas, `min.insync.replicas` disks must have had them. Tested by `logs_not_compared`.
    ///
    /// A duplicate broker is a second process with the same `node.id`. When the duplicate or the original process takes
    /// over from the other, the offsets count as lost from the first batch that differs. If the duplicate is elected
    /// while a previous leader still runs, it also lacks the records that the original process later replicates from
    /// that leader, or commits as that leader. Tested by `last_replica_standing` and `unclean_start_commits_all`.
    pub ELECTED_AFTER_DISK_LOSS: Exemption = "elected-after-disk-loss",
        "a replica whose disk had lost the record was elected leader";
    /// Covers an offset that a `loss` line of the history file lists.
    LOST_ON_REPLICA: Exemption = "copy-lost-in-power-failure", "a replica lost the record in a power failure";
    /// Used by `one-owner`, `commit-durable`, `zombie-commit-rejected`, `exactly-once`, `txn-atomic`. Covers an
    /// assignment, an offset commit, a generation or a pipeline's output record. Tested by
    /// `unclean_leader_forgets_groups`. The share group checks use this reason for the state changes of a [share
    /// group](docs/internals/checks.md#share-groups).
    pub GROUP_LOST_DATA: Unchecked = "group-lost-data", "the group's state was affected by a permitted data-loss event";
    /// Used by all transaction checks, `exactly-once`, `compaction-keeps-view`, `commit-durable`, `at-least-once`,
    /// `all-owned`, `api-conduct`. Covers a transaction and its offsets. Tested by
    /// `unclean_leader_forgets_transactions` and `fence_abort_no_bump_after_cut`.
    ///
    /// Used by `acked-durable`, `one-value-per-offset`, `compaction-keeps-last`, `tombstones`. Covers a record that was
    /// acknowledged with the offset of an earlier record with the same producer id, epoch and sequence number. Also
    /// covers a record that compaction removed because of a later record whose commit marker was then lost.
    pub TRANSACTIONAL_ID_LOST_DATA: Unchecked = "transactional-id-lost-data",
        "the transactional id was affected by a permitted data-loss event";
    /// Used by all transaction checks, `exactly-once`, `compaction-keeps-view`, `commit-durable`, `at-least-once`.
    /// Covers the violations of one transaction with `transaction.version` 1, which `version-1-hole` reports instead. A
    /// broker must have received an EndTxn, Produce, TxnOffsetCommit or marker with the transaction's epoch after the
    /// producer had begun its next transaction. Tested by `shared_epoch_abort_commits`.
    LATE_VERSION_1_REQUEST: Exemption = "late-version-1-request",
        "a delayed request affected a later transaction, which transaction.version 1 allows";
}

/// The exemption for the items of a transaction that a data loss or a delayed request has disrupted.
pub(crate) const fn disruption_exemption(cause: UpsetBy) -> Reason {
    if matches!(cause, UpsetBy::Loss) { TRANSACTIONAL_ID_LOST_DATA } else { LATE_VERSION_1_REQUEST }
}

/// The exemption for the records that an election lost.
pub const fn election_exemption(election: &LossyElection) -> Reason {
    if election.is_unclean { UNCLEAN_ELECTION } else { ELECTED_AFTER_DISK_LOSS }
}

/// The exemption if a permitted data loss may have removed a record from one of these offsets. The record was sent at
/// `sent_ns`, so earlier losses do not count.
pub fn find_loss_exemption(
    run: &Run<'_>,
    partition: &TopicPartition,
    offsets: RangeInclusive<Offset>,
    sent_ns: u64,
) -> Option<Reason> {
    let sent_at = Time(sent_ns);
    first_exemption(all_losses(run, partition, sent_at), &offsets, sent_at)
}

/// Like [`find_loss_exemption`], but stricter, for a record that was acknowledged at `offset`. If the new leader has
/// acknowledged the record, its loss is not exempt just because the deposed leader later commits another record at the
/// same offset.
pub(crate) fn acknowledged_loss_exemption(run: &Run<'_>, send: SendRef<'_>, offset: Offset) -> Option<Reason> {
    // Without acks=all the acknowledgement precedes the commit, so the commit may happen at any later time.
    let committed_by_ns = if send.acks == ACKS_ALL { send.done_ns } else { Time::NEVER.0 };
    let commit_window_ns = send.sent_ns..=committed_by_ns;
    if let Some(election) =
        permitted_elections(run, send.partition).find(|it| it.may_have_taken(offset, &commit_window_ns))
    {
        return Some(election_exemption(election));
    }

    let sent_at = Time(send.sent_ns);
    first_exemption(losses_without_election(run, send.partition, sent_at), &(offset..=offset), sent_at)
}

/// Whether a permitted data loss may have removed a record that was sent at `sent_ns` from this offset. Another record
/// may then have got the same offset.
pub(crate) fn may_be_lost(run: &Run<'_>, partition: &TopicPartition, offset: Offset, sent_ns: u64) -> bool {
    find_loss_exemption(run, partition, offset..=offset, sent_ns).is_some()
}

/// The permitted losses that can have removed a record that was sent at `sent_at`, and that a client can have noticed
/// by `observed_at`.
pub(crate) fn losses_between<'a>(
    run: &'a Run<'_>,
    partition: &'a TopicPartition,
    sent_at: Time,
    observed_at: Time,
) -> impl Iterator<Item = PermittedLoss> {
    all_losses(run, partition, sent_at).filter(move |loss| sent_at <= loss.sent_by && loss.visible_from <= observed_at)
}

/// The elections of a partition that lost committed records and were permitted to.
pub(crate) fn permitted_elections<'a>(
    run: &'a Run<'_>,
    partition: &TopicPartition,
) -> impl Iterator<Item = &'a LossyElection> {
    run.log_facts.of(partition).elections.iter().filter(|it| it.is_unclean || run.setup.keep == Keep::Nothing)
}

/// Offsets that a partition was permitted to lose.
pub(crate) struct PermittedLoss {
    pub offsets: Range<Offset>,
    /// The earliest time at which a client can have noticed the loss.
    pub visible_from: Time,
    /// All lost records had been sent by this time.
    pub sent_by: Time,
    pub exemption: Reason,
}

impl PermittedLoss {
    /// Whether the loss includes at least one of these offsets.
    pub(crate) fn overlaps(&self, offsets: &RangeInclusive<Offset>) -> bool {
        self.offsets.start.max(*offsets.start()) < self.offsets.end && self.offsets.start <= *offsets.end()
    }
}

/// The losses that may affect a record that was sent at `sent_at`, although no permitted election is known:
///
/// 1. Losses on single replicas, if the history does not list all elections.
/// 2. Losses that the unknown settings of a real cluster may permit, at any time.
pub(crate) fn losses_without_election<'a>(
    run: &'a Run<'_>,
    partition: &'a TopicPartition,
    sent_at: Time,
) -> impl Iterator<Item = PermittedLoss> {
    let uses_replica_losses = !run.log_facts.are_complete && run.setup.keep == Keep::Nothing;
    let replica_losses = if uses_replica_losses { &run.losses[..] } else { &[] };
    let may_lose_committed_records = move |loss: &&Loss| {
        loss.partition == *partition && run.setup.may_vanish(partition, run.crashed_since(sent_at.0))
    };
    let on_replicas = replica_losses.iter().filter(may_lose_committed_records).map(|loss| PermittedLoss {
        offsets: loss.from..loss.to,
        visible_from: Time(loss.at_ns),
        sent_by: Time(loss.at_ns),
        exemption: LOST_ON_REPLICA,
    });

    let missing_premises = run.log_facts.of(partition).missing_premises.iter();
    let by_unknown_settings =
        missing_premises.filter(|it| prevents_data_loss(it.premise)).map(|missing| PermittedLoss {
            offsets: missing.offsets.clone(),
            visible_from: Time::ZERO,
            sent_by: Time::NEVER,
            exemption: Reason::without(missing.premise),
        });
    on_replicas.chain(by_unknown_settings)
}

/// The losses in permitted elections, followed by [`losses_without_election`].
fn all_losses<'a>(
    run: &'a Run<'_>,
    partition: &'a TopicPartition,
    sent_at: Time,
) -> impl Iterator<Item = PermittedLoss> {
    permitted_elections(run, partition)
        .map(|election| PermittedLoss {
            offsets: election.offsets.clone(),
            visible_from: Time(election.elected_ns()),
            sent_by: Time(election.at_ns),
            exemption: election_exemption(election),
        })
        .chain(losses_without_election(run, partition, sent_at))
}

/// The exemption of the first loss that includes one of these offsets and can affect a record sent at `sent_at`.
fn first_exemption(
    mut losses: impl Iterator<Item = PermittedLoss>,
    offsets: &RangeInclusive<Offset>,
    sent_at: Time,
) -> Option<Reason> {
    losses.find(|loss| sent_at <= loss.sent_by && loss.overlaps(offsets)).map(|loss| loss.exemption)
}
