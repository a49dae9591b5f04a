//! Checks the responses to OffsetCommit, TxnOffsetCommit and OffsetFetch against `__consumer_offsets`.

use std::time::Duration;

use history_checks::Reason;
use protocol::messages::{OffsetCommitRequest, OffsetFetchRequest, TxnOffsetCommitRequest};
use protocol::{ErrorCode, Offset, Str, TopicPartition, Uuid};

use crate::checks::groups::classic::{ClassicGroups, MemberRequest};
use crate::checks::groups::state::{Assignment, Commit, Group, GroupExchange, Groups};
use crate::disk::coordinator_log::NO_PRODUCER;
use crate::display::{BracedList, ValueOr};
use crate::model::node::client_topic;
use crate::model::partition::lineage::WriteStamp;
use crate::model::partition::versions::Versions;
use crate::model::partition::written::TransactionEnd;
use crate::protocol_rule::context::{Guarantee, rules};
use crate::protocol_rule::exchange::{Exchange, LeaderLog};
use crate::protocol_rule::name::Name;
use crate::protocol_rule::partitions::PartitionKey;
use crate::protocol_rule::skip::{OrSkip, RuleResult, Skip, Unknown};
use crate::reasons::{COMPACTED_AND_LOST, TOPIC_DELETED};

/// `offsets.commit.timeout.ms` with fast timers.
const SHORTEST_COMMIT_TIMEOUT: Duration = Duration::from_millis(400);

rules! {
    /// Applies to OffsetCommit, TxnOffsetCommit. The offset's record must be committed first.
    OFFSET_COMMIT = "committed-first/offset-commit",
        "an offset commit was acknowledged before its __consumer_offsets record was committed",
        tags: [Offsets, Outside];
    /// Applies to OffsetCommit, TxnOffsetCommit. Checks the member epoch, or an epoch since which the member has owned
    /// the partitions (KIP-1251).
    COMMIT_EPOCH = "stale-refused/commit-epoch",
        "a group coordinator accepted an offset commit with a stale member epoch", tags: [Member, Offsets, Outside];
    /// Applies to OffsetCommit, TxnOffsetCommit.
    COMMIT_OF_OWNER = "valid-accepted/commit-of-owner",
        "a group coordinator rejected an offset commit from the partition's owner", tags: [Member, Offsets];
    /// Applies to OffsetFetch. Checks the member epoch.
    STALE_OFFSET_FETCH_EPOCH = "stale-refused/offset-fetch-epoch",
        "a group coordinator accepted OffsetFetch with a stale member epoch", tags: [Member];
    /// Applies to OffsetFetch.
    VALID_OFFSET_FETCH_EPOCH = "valid-accepted/offset-fetch-epoch",
        "a group coordinator rejected OffsetFetch with the correct member epoch", tags: [Member];
    /// Applies to OffsetFetch. Checks the offset.
    FETCHED_OFFSET = "responses-match-state/fetched-offset",
        "OffsetFetch returned an offset other than the last committed offset",
        tags: [ClientHarm, DataLoss, Offsets, Outside];
    /// Applies to OffsetFetch with `RequireStable`.
    PENDING_OFFSET = "committed-first/pending-offset",
        "OffsetFetch did not return UNSTABLE_OFFSET_COMMIT during a transactional offset commit",
        tags: [Offsets, Transaction, Outside];
    /// Applies to OffsetFetch.
    OFFSET_FETCH_WAITS = "valid-accepted/offset-fetch-waits",
        "OffsetFetch returned UNSTABLE_OFFSET_COMMIT with no transactional offset commit pending",
        tags: [Offsets, Transaction];
}

/// The errors with which a consumer group rejects a stale member epoch.
const STALE_EPOCH_ERRORS: &[ErrorCode] =
    &[ErrorCode::StaleMemberEpoch, ErrorCode::IllegalGeneration, ErrorCode::UnknownMemberId];

/// The offset that OffsetFetch returns for a partition without a committed offset.
const NO_OFFSET: i64 = -1;

/// From this version on, OffsetFetch has a list of groups.
const FIRST_VERSION_WITH_GROUP_LIST: i16 = 8;

/// The offset of a partition in a commit or a fetch, with the error code of the response.
struct PartitionOffset {
    key: PartitionKey,
    offset: i64,
    code: i16,
}

pub(crate) fn check_offset_commit(exchange: &Exchange<'_>, groups: &Groups, classic: &mut ClassicGroups) -> RuleResult {
    let (request, response) = exchange.decode::<OffsetCommitRequest>()?;
    let pairs = exchange.pair_partitions(request, response).into_iter();
    let offsets: Vec<_> = pairs
        .map(|it| PartitionOffset { key: it.key, offset: it.requested.committed_offset, code: it.result.error_code })
        .collect();
    let sender = MemberRequest {
        group: &request.group_id,
        member: &request.member_id,
        instance: request.group_instance_id.as_ref(),
        generation: request.generation_id_or_member_epoch,
        error: ErrorCode::None,
    };
    check_commit(exchange, groups, classic, sender, NO_PRODUCER, &offsets)
}

pub(crate) fn check_txn_offset_commit(
    exchange: &Exchange<'_>,
    groups: &Groups,
    classic: &mut ClassicGroups,
) -> RuleResult {
    let (request, response) = exchange.decode::<TxnOffsetCommitRequest>()?;
    let pairs = exchange.pair_partitions(request, response).into_iter();
    let offsets: Vec<_> = pairs
        .map(|it| PartitionOffset { key: it.key, offset: it.requested.committed_offset, code: it.result.error_code })
        .collect();
    let sender = MemberRequest {
        group: &request.group_id,
        member: &request.member_id,
        instance: request.group_instance_id.as_ref(),
        generation: request.generation_id,
        error: ErrorCode::None,
    };
    check_commit(exchange, groups, classic, sender, request.producer_id, &offsets)
}

/// Checks either kind of offset commit. `producer` is `NO_PRODUCER` for OffsetCommit.
fn check_commit(
    exchange: &Exchange<'_>,
    groups: &Groups,
    classic: &mut ClassicGroups,
    mut sender: MemberRequest<'_>,
    producer: i64,
    offsets: &[PartitionOffset],
) -> RuleResult {
    // The response has no error code for the group. Each partition without an error of its own carries the group's.
    let errors =
        offsets.iter().map(|part| exchange.with_name(Name::Group(sender.group)).check_coordinator_error(part.code));
    let is_partition_error = |error: &ErrorCode| {
        matches!(
            error,
            ErrorCode::UnknownTopicOrPartition | ErrorCode::UnknownTopicId | ErrorCode::OffsetMetadataTooLarge
        )
    };
    sender.error = errors.filter(|error| !is_partition_error(error)).last().or_not_applicable()?;
    let GroupExchange { exchange, group, leader_log } =
        groups.find(exchange, (sender.group, sender.member), sender.error.is_ok())?;

    // Each acknowledged offset needs a committed record.
    for PartitionOffset { key, offset, .. } in offsets.iter().filter(|part| part.code == 0) {
        let Some(partition) = exchange
            .count_if_unchecked(key.resolve(exchange.model).or_unchecked(Guarantee::CommittedFirst, Unknown::Topic))
        else {
            continue;
        };
        let is_this_commit = |commit: &Commit| commit.offset == *offset && commit.producer == producer;
        let no_versions = Versions::default();
        let versions = group.offsets.get(&partition).unwrap_or(&no_versions);
        let Some(states) = exchange.count_if_unchecked(leader_log.states(Guarantee::CommittedFirst, versions)) else {
            continue;
        };
        exchange.require(
            states.any_committed(is_this_commit),
            OFFSET_COMMIT,
            format_args!(
                "offset {offset} of {partition}; the high watermark is {}",
                leader_log.view.epoch.high_watermark
            ),
        );
    }

    // A commit without a generation comes from outside the group, for example from an admin client.
    if sender.generation < 0 {
        return Err(Skip::NotApplicable);
    }
    if group.is_consumer_group(Guarantee::StaleRefused, &leader_log)? {
        return check_member_epoch(&exchange, group, &leader_log, &sender, offsets);
    }
    let renews_session = producer == NO_PRODUCER && sender.error.is_ok();
    classic.check_membership(&exchange, (group, &leader_log), &sender, renews_session).map(drop)
}

/// Checks the member epoch of an offset commit in a consumer group. By KIP-1251, an older epoch is also valid if the
/// member has owned all committed partitions since that epoch.
fn check_member_epoch(
    exchange: &Exchange<'_>,
    group: &Group,
    leader_log: &LeaderLog<'_>,
    sender: &MemberRequest<'_>,
    offsets: &[PartitionOffset],
) -> RuleResult {
    let epoch = sender.generation;
    let states = match group.members.get(sender.member) {
        Some(member) => Some(leader_log.states(Guarantee::StaleRefused, &member.assignment)?),
        None => None,
    };

    let is_topic_of = |key: &PartitionKey, id: &Uuid| {
        *id == key.id || exchange.model.topics.get(id).is_some_and(|topic| client_topic(topic) == key.name)
    };
    let has_owned_since_epoch = |state: &Assignment, key: &PartitionKey| {
        state.owned().any(|((id, number), since)| *number == key.partition && is_topic_of(key, id) && *since <= epoch)
    };
    let checked_partitions = || offsets.iter().filter(|part| part.code == sender.error.code()).map(|part| &part.key);
    let accepts_epoch = |state: &Assignment| {
        epoch == state.epoch || epoch < state.epoch && checked_partitions().all(|key| has_owned_since_epoch(state, key))
    };

    let newest = states.as_ref().and_then(|states| states.newest());
    let detail =
        format_args!("{} for epoch {epoch}; the member has {}", sender.error, ValueOr(newest, "no assignment"));
    if sender.error.is_ok() {
        let is_owner = states.as_ref().is_some_and(|states| states.any(accepts_epoch));
        exchange.require(is_owner, COMMIT_EPOCH, detail);
    } else if STALE_EPOCH_ERRORS.contains(&sender.error) {
        let states = states.as_ref().or_not_applicable()?;
        let loss_reason = group.assignment_loss_reason(exchange, group.members.get(sender.member).or_not_applicable()?);
        let is_deleted_topic_of =
            |key: &PartitionKey, id: &Uuid| exchange.model.topics_deleted_at.contains_key(id) && is_topic_of(key, id);
        let is_deleted = |key: &PartitionKey| {
            exchange.model.has_lacked_recreated_topic(exchange.node, &key.name, exchange.read_at)
                || states.any(|state| state.owned().any(|((id, _), _)| is_deleted_topic_of(key, id)))
        };
        exchange.require_unless(
            !states.all(accepts_epoch),
            checked_partitions().any(is_deleted).then_some(TOPIC_DELETED).or(loss_reason),
            COMMIT_OF_OWNER,
            detail,
        );
    }
    Ok(())
}

/// One group of an OffsetFetch request, with the error code that the response has for the group.
struct FetchedGroup<'a> {
    name: &'a Str,
    member_id: Option<&'a Str>,
    member_epoch: i32,
    error_code: i16,
    require_stable: bool,
}

pub(crate) fn check_offset_fetch(exchange: &Exchange<'_>, groups: &Groups) -> RuleResult {
    let (request, response) = exchange.decode::<OffsetFetchRequest>()?;
    let require_stable = request.require_stable;

    if exchange.request.version < FIRST_VERSION_WITH_GROUP_LIST {
        let mut offsets = response.topics.iter().flat_map(|topic| {
            let key = |number| PartitionKey::new(&topic.name, Uuid::ZERO, number);
            topic.partitions.iter().map(move |it| PartitionOffset {
                key: key(it.partition_index),
                offset: it.committed_offset,
                code: it.error_code,
            })
        });
        // Before version 2, the group's error code is repeated in each partition.
        let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
        let partition_error = partitions.map(|it| it.error_code).find(|code| *code != 0);
        let error_code = if exchange.request.version > 1 { response.error_code } else { partition_error.unwrap_or(0) };
        let fetched =
            FetchedGroup { name: &request.group_id, member_id: None, member_epoch: -1, error_code, require_stable };
        return check_fetched_group(exchange, groups, &fetched, &mut offsets);
    }

    for (requested, result) in request.groups.iter().zip(&response.groups).filter(|(a, b)| a.group_id == b.group_id) {
        let mut offsets = result.topics.iter().flat_map(|topic| {
            let key = |number| PartitionKey::new(&topic.name, topic.topic_id, number);
            topic.partitions.iter().map(move |it| PartitionOffset {
                key: key(it.partition_index),
                offset: it.committed_offset,
                code: it.error_code,
            })
        });
        let fetched = FetchedGroup {
            name: &requested.group_id,
            member_id: requested.member_id.as_ref(),
            member_epoch: requested.member_epoch,
            error_code: result.error_code,
            require_stable,
        };
        exchange.count_if_unchecked(check_fetched_group(exchange, groups, &fetched, &mut offsets));
    }
    Ok(())
}

fn check_fetched_group(
    exchange: &Exchange<'_>,
    groups: &Groups,
    fetched: &FetchedGroup<'_>,
    offsets: &mut dyn Iterator<Item = PartitionOffset>,
) -> RuleResult {
    let FetchedGroup { name, member_id, member_epoch, error_code, require_stable } = *fetched;
    let error = exchange.with_name(Name::Group(name)).check_coordinator_error(error_code);
    let GroupExchange { exchange, group, leader_log } =
        groups.find(exchange, (name, member_id.map_or("", Str::as_str)), error.is_ok())?;

    // A member of a consumer group must be served if and only if it sends its current member epoch.
    if let Some(member) = member_id.and_then(|id| group.members.get(id))
        && exchange.count_if_unchecked(group.is_consumer_group(Guarantee::StaleRefused, &leader_log)) == Some(true)
        && let Some(states) =
            exchange.count_if_unchecked(leader_log.states(Guarantee::StaleRefused, &member.assignment))
    {
        let is_current = |state: &Assignment| state.epoch == member_epoch;
        let detail = format_args!(
            "{error} for epoch {member_epoch}; the member has {}",
            ValueOr(states.newest(), "no assignment")
        );
        if error.is_ok() {
            exchange.require(states.any(is_current), STALE_OFFSET_FETCH_EPOCH, detail);
        } else if STALE_EPOCH_ERRORS.contains(&error) {
            let loss_reason = group.assignment_loss_reason(&exchange, member);
            exchange.require_unless(!states.all(is_current), loss_reason, VALID_OFFSET_FETCH_EPOCH, detail);
        }
    }
    if !error.is_ok() {
        return Ok(());
    }

    for returned in offsets {
        if returned.code != 0 && returned.code != ErrorCode::UnstableOffsetCommit.code() {
            continue;
        }
        let Some(partition) = exchange.count_if_unchecked(
            returned.key.resolve(exchange.model).or_unchecked(Guarantee::ResponsesMatchState, Unknown::Topic),
        ) else {
            continue;
        };
        let Some(possible) =
            exchange.count_if_unchecked(PossibleOffsets::from_log(&exchange, &leader_log, group, &partition))
        else {
            continue;
        };
        possible.check_returned_offset(&exchange, &partition, &returned, require_stable);
    }
    Ok(())
}

/// The record that decides whether an offset record takes effect: the marker of its transaction, or outside a
/// transaction the offset record itself.
#[derive(Clone, Copy)]
struct Resolution {
    log_offset: Offset,
    /// `false` if the transaction was aborted.
    takes_effect: bool,
}

/// The offsets that a group may have had for one partition between an OffsetFetch request and its response.
#[derive(Default)]
struct PossibleOffsets {
    /// The committed offsets. The list includes [`NO_OFFSET`] if there was a time without one.
    offsets: Vec<i64>,
    /// Whether a transactional offset commit was pending at some moment of the request.
    was_ever_pending: bool,
    /// Whether a transactional offset commit was pending during the whole request.
    was_always_pending: bool,
    /// Whether such an always pending commit is certainly in the leader's log. Compaction removes the records of an
    /// aborted transaction, and the abort marker may be lost afterwards.
    is_pending_commit_in_log: bool,
    /// The ids of the topics for which the offsets were committed.
    topic_ids: Vec<Uuid>,
    /// Why the leader's log may have lost the records of all `offsets`, or the coordinator may not have applied them.
    loss_reason: Option<Reason>,
    /// The older offsets that the coordinator may return after such a loss.
    offsets_after_loss: Vec<i64>,
}

impl PossibleOffsets {
    /// Walks through the partition's offset records in the coordinator's log, from the newest to the oldest.
    fn from_log(
        exchange: &Exchange<'_>,
        leader_log: &LeaderLog<'_>,
        group: &Group,
        partition: &TopicPartition,
    ) -> RuleResult<Self> {
        let no_versions = Versions::default();
        let versions = group.offsets.get(partition).unwrap_or(&no_versions);
        let loss_reason = versions.compaction_loss_reason(leader_log.view, |commit| commit.producer == NO_PRODUCER);
        let mut possible = Self { loss_reason, ..Self::default() };

        // Whether a newer record is a tombstone.
        let mut has_newer_tombstone = false;
        // Whether a newer record had taken effect before the request was read, and so hides all older records.
        let mut is_replaced = false;
        // Whether every newer record that hides the older ones may have been removed by compaction, or have failed.
        let mut may_reappear = true;
        let why_failed = |stamp: &WriteStamp| {
            // A new coordinator loads the failed record like any other.
            if stamp.epoch != leader_log.view.last_epoch {
                return None;
            }
            let log = &leader_log.replica.partition;
            let times = [stamp.at, exchange.read_at];
            exchange.model.why_write_may_have_failed(log, (stamp.offset, stamp.epoch), times, SHORTEST_COMMIT_TIMEOUT)
        };

        for version in versions.in_log(leader_log.view) {
            // The outer `None` means unknown, and the inner `None` means that the transaction is still open.
            let resolution = version.and_then(|(stamp, commit)| match commit {
                Some(commit) if commit.producer != NO_PRODUCER => {
                    match leader_log.log.transaction_end(
                        leader_log.view,
                        commit.producer,
                        stamp.offset,
                        Offset(i64::MAX),
                    ) {
                        TransactionEnd::Marker(marker) => {
                            Some(Some(Resolution { log_offset: marker.stamp.offset, takes_effect: marker.commits }))
                        }
                        TransactionEnd::Open => Some(None),
                        TransactionEnd::Unknown => None,
                    }
                }
                _ => Some(Some(Resolution { log_offset: stamp.offset, takes_effect: true })),
            });
            let Some(((stamp, commit), resolution)) = version.zip(resolution) else {
                // The rest of the log is unknown, and may contain a transactional commit that is still pending.
                possible.was_ever_pending = true;
                possible.offsets_after_loss.extend(may_reappear.then_some(NO_OFFSET));
                return is_replaced
                    .then_some(possible)
                    .or_unchecked(Guarantee::ResponsesMatchState, Unknown::LogContents);
            };

            // A transactional commit is pending until its marker is committed.
            let is_transactional = commit.is_some_and(|commit| commit.producer != NO_PRODUCER);
            let is_open = resolution.is_none();
            possible.was_ever_pending |=
                is_transactional && resolution.is_none_or(|it| it.log_offset >= leader_log.initial_high_watermark);
            if let Some(commit) = commit
                && is_open
                && stamp.offset < leader_log.initial_high_watermark
                && !has_newer_tombstone
            {
                possible.was_always_pending = true;
                possible.is_pending_commit_in_log |=
                    !leader_log.log.was_compacted_for_lost_marker(leader_log.view, commit.producer, stamp.offset);
            }
            has_newer_tombstone |= commit.is_none();

            if let Some(commit) = commit
                && (!is_replaced || is_open)
            {
                possible.topic_ids.push(commit.topic);
            }

            // The coordinator may return the offset once the record that resolves it is committed.
            let Some(Resolution { log_offset, takes_effect: true }) = resolution else { continue };
            let offset = commit.map_or(NO_OFFSET, |commit| commit.offset);
            if !is_replaced {
                if log_offset < leader_log.view.epoch.high_watermark {
                    possible.offsets.push(offset);
                }
                is_replaced = log_offset < leader_log.initial_high_watermark;
            }
            if may_reappear && is_replaced {
                possible.offsets_after_loss.push(offset);
                let why_failed = why_failed(stamp);
                possible.loss_reason = possible.loss_reason.or(why_failed);
                may_reappear = why_failed.is_some() || versions.may_lack_by_compaction(leader_log.view, *stamp);
            }
        }

        possible.offsets_after_loss.extend(may_reappear.then_some(NO_OFFSET));
        possible.offsets.extend((!is_replaced).then_some(NO_OFFSET));
        Ok(possible)
    }

    fn check_returned_offset(
        &self,
        exchange: &Exchange<'_>,
        partition: &TopicPartition,
        returned: &PartitionOffset,
        require_stable: bool,
    ) {
        let offset = returned.offset;
        let error = ErrorCode::from_code(returned.code);
        let pending = if self.was_ever_pending { ", and a pending transactional commit" } else { "" };
        let detail = format_args!(
            "{error} and offset {offset} for {partition}; the log has {}{pending}",
            BracedList(&self.offsets)
        );

        if error.is_ok() {
            // The offsets of a deleted topic do not apply to a new topic with the same name.
            let was_topic_deleted = self
                .topic_ids
                .iter()
                .chain([&returned.key.id])
                .any(|id| exchange.model.topics_deleted_at.contains_key(id))
                || exchange.model.has_lacked_recreated_topic(exchange.node, &partition.topic, exchange.read_at);
            let exemption = (offset == NO_OFFSET && was_topic_deleted).then_some(TOPIC_DELETED);
            let loss_reason = if self.offsets_after_loss.contains(&offset) { self.loss_reason } else { None };
            exchange.require_unless(self.offsets.contains(&offset), exemption.or(loss_reason), FETCHED_OFFSET, detail);

            let exemption = exemption.or((!self.is_pending_commit_in_log).then_some(COMPACTED_AND_LOST));
            exchange.require_unless(!(require_stable && self.was_always_pending), exemption, PENDING_OFFSET, detail);
        } else if error == ErrorCode::UnstableOffsetCommit {
            exchange.require(self.was_ever_pending, OFFSET_FETCH_WAITS, detail);
        }
    }
}
