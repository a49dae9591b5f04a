//! OffsetCommit, TxnOffsetCommit and OffsetFetch.

use check::Reason;
use protocol::messages::{OffsetCommitRequest, OffsetFetchRequest, TxnOffsetCommitRequest};
use protocol::{ErrorCode, Offset, Str, TopicPartition, Uuid};

use crate::checks::groups::classic::{Claim, Classic};
use crate::checks::groups::state::{Assignment, AtCoordinator, Commit, Group, Groups};
use crate::checks::requests::exchange::{Exchange, Led};
use crate::checks::requests::judge::{Guarantee, rules};
use crate::checks::requests::parts::Key;
use crate::checks::requests::ruling::{OrSkip, Ruling, Skip, Unknown};
use crate::disk::coordinator_log::NO_PRODUCER;
use crate::model::node::client_topic;
use crate::model::partition::versions::Versions;
use crate::model::partition::written::TransactionEnd;
use crate::reasons::{COMPACTED_AND_LOST, DELETED};
use crate::words::{Listed, Or};

rules! {
    /// Applies to OffsetCommit, TxnOffsetCommit. The offset's record must be committed first.
    OFFSET_COMMIT = "committed-first/offset-commit",
        "an offset commit was acknowledged before its __consumer_offsets record was committed", tags: [Offsets];
    /// Applies to OffsetCommit, TxnOffsetCommit. Checks the member epoch, or an epoch since which the member has owned
    /// the partitions (KIP-1251).
    COMMIT_EPOCH = "stale-refused/commit-epoch",
        "a group coordinator accepted an offset commit with a stale member epoch", tags: [Member, Offsets];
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
        "OffsetFetch returned an offset other than the last committed offset", tags: [ClientHarm, DataLoss, Offsets];
    /// Applies to OffsetFetch with `RequireStable`.
    PENDING_OFFSET = "committed-first/pending-offset",
        "OffsetFetch did not return UNSTABLE_OFFSET_COMMIT during a transactional offset commit",
        tags: [Offsets, Transaction];
    /// Applies to OffsetFetch.
    OFFSET_FETCH_WAITS = "valid-accepted/offset-fetch-waits",
        "OffsetFetch returned UNSTABLE_OFFSET_COMMIT with no transactional offset commit pending",
        tags: [Offsets, Transaction];
}

/// The errors that tell a member of a consumer group that its epoch is over.
const STALE: &[ErrorCode] = &[ErrorCode::StaleMemberEpoch, ErrorCode::IllegalGeneration, ErrorCode::UnknownMemberId];

/// The offset of a partition in a commit or a fetch, with the error code of the response.
struct PartitionOffset {
    key: Key,
    offset: i64,
    code: i16,
}

pub fn commit(x: &Exchange<'_>, groups: &Groups, classic: &mut Classic) -> Ruling {
    let (request, response) = x.decode::<OffsetCommitRequest>()?;
    let pairs = x.paired(request, response).into_iter();
    let parts: Vec<_> = pairs
        .map(|it| PartitionOffset { key: it.key, offset: it.asked.committed_offset, code: it.result.error_code })
        .collect();
    let claim = Claim {
        group: &request.group_id,
        member: &request.member_id,
        instance: request.group_instance_id.as_ref(),
        generation: request.generation_id_or_member_epoch,
        error: ErrorCode::None,
    };
    check_commit(x, groups, classic, claim, NO_PRODUCER, &parts)
}

pub fn commit_in_transaction(x: &Exchange<'_>, groups: &Groups, classic: &mut Classic) -> Ruling {
    let (request, response) = x.decode::<TxnOffsetCommitRequest>()?;
    let pairs = x.paired(request, response).into_iter();
    let parts: Vec<_> = pairs
        .map(|it| PartitionOffset { key: it.key, offset: it.asked.committed_offset, code: it.result.error_code })
        .collect();
    let claim = Claim {
        group: &request.group_id,
        member: &request.member_id,
        instance: request.group_instance_id.as_ref(),
        generation: request.generation_id,
        error: ErrorCode::None,
    };
    check_commit(x, groups, classic, claim, request.producer_id, &parts)
}

/// `parts` has each partition with its offset and its error code.
fn check_commit(
    x: &Exchange<'_>,
    groups: &Groups,
    classic: &mut Classic,
    mut claim: Claim<'_>,
    producer: i64,
    parts: &[PartitionOffset],
) -> Ruling {
    // What the group says holds for every partition that has no error of its own.
    let errors = parts.iter().map(|part| x.about("group", claim.group).coordinator_error(part.code));
    let is_own = |error: &ErrorCode| {
        matches!(
            error,
            ErrorCode::UnknownTopicOrPartition | ErrorCode::UnknownTopicId | ErrorCode::OffsetMetadataTooLarge
        )
    };
    claim.error = errors.filter(|error| !is_own(error)).last().or_no_item()?;
    let AtCoordinator { x, group, led } = groups.find(x, (claim.group, claim.member), claim.error.is_ok())?;
    for PartitionOffset { key, offset, .. } in parts.iter().filter(|part| part.code == 0) {
        let Some(partition) = x.count(key.resolve(x.model).or_unchecked(Guarantee::Early, Unknown::Topic)) else {
            continue;
        };
        let is_it = |commit: &Commit| commit.offset == *offset && commit.producer == producer;
        let none = Versions::default();
        let versions = group.offsets.get(&partition).unwrap_or(&none);
        let Some(states) = x.count(led.states(Guarantee::Early, versions)) else { continue };
        x.require(
            states.committed(is_it),
            OFFSET_COMMIT,
            format_args!("offset {offset} of {partition}; the high watermark is {}", led.view.epoch.committed),
        );
    }
    if claim.generation < 0 {
        return Err(Skip::NoItem);
    }
    if group.is_consumer_group(Guarantee::Fence, &led)? {
        return check_member_epoch(&x, group, &led, &claim, parts);
    }
    let renews = producer == NO_PRODUCER && claim.error.is_ok();
    classic.check_claim(&x, (group, &led), &claim, renews).map(drop)
}

/// KIP-1251: an older epoch is good for the partitions that the member has had since then.
fn check_member_epoch(
    x: &Exchange<'_>,
    group: &Group,
    led: &Led<'_>,
    claim: &Claim<'_>,
    parts: &[PartitionOffset],
) -> Ruling {
    let epoch = claim.generation;
    let states = match group.members.get(claim.member) {
        Some(member) => Some(led.states(Guarantee::Fence, &member.assignment)?),
        None => None,
    };
    let is_of = |key: &Key, id: &Uuid| {
        *id == key.id || x.model.topics.get(id).is_some_and(|topic| client_topic(topic) == key.name)
    };
    let has_had = |state: &Assignment, key: &Key| {
        state.owned().any(|((id, number), since)| *number == key.partition && is_of(key, id) && *since <= epoch)
    };
    let checked = || parts.iter().filter(|part| part.code == claim.error.code()).map(|part| &part.key);
    let fits =
        |state: &Assignment| epoch == state.epoch || epoch < state.epoch && checked().all(|key| has_had(state, key));
    let newest = states.as_ref().and_then(|states| states.newest());
    let detail = format_args!("{} for epoch {epoch}; the member has {}", claim.error, Or(newest, "no assignment"));
    if claim.error.is_ok() {
        let is_owner = states.as_ref().is_some_and(|states| states.ever(fits));
        x.require(is_owner, COMMIT_EPOCH, detail);
    } else if STALE.contains(&claim.error) {
        let states = states.as_ref().or_no_item()?;
        let gone = group.why_unassigned(x, group.members.get(claim.member).or_no_item()?);
        let is_former = |key: &Key, id: &Uuid| x.model.deleted.contains_key(id) && is_of(key, id);
        let is_deleted = |key: &Key| {
            x.model.has_lacked(x.node, &key.name, x.read_at)
                || states.ever(|state| state.owned().any(|((id, _), _)| is_former(key, id)))
        };
        x.require_unless(
            !states.always(fits),
            checked().any(is_deleted).then_some(DELETED).or(gone),
            COMMIT_OF_OWNER,
            detail,
        );
    }
    Ok(())
}

pub fn fetch(x: &Exchange<'_>, groups: &Groups) -> Ruling {
    let (request, response) = x.decode::<OffsetFetchRequest>()?;
    let judge = |name: &Str,
                 member: (Option<&Str>, i32),
                 code: i16,
                 parts: &mut dyn Iterator<Item = PartitionOffset>| {
        let error = x.about("group", name).coordinator_error(code);
        let AtCoordinator { x, group, led } =
            groups.find(x, (name, member.0.map_or("", Str::as_str)), error.is_ok())?;
        if let Some(known) = member.0.and_then(|id| group.members.get(id))
            && x.count(group.is_consumer_group(Guarantee::Fence, &led)) == Some(true)
            && let Some(states) = x.count(led.states(Guarantee::Fence, &known.assignment))
        {
            let is_current = |state: &Assignment| state.epoch == member.1;
            let detail =
                format_args!("{error} for epoch {}; the member has {}", member.1, Or(states.newest(), "no assignment"));
            if error.is_ok() {
                x.require(states.ever(is_current), STALE_OFFSET_FETCH_EPOCH, detail);
            } else if STALE.contains(&error) {
                let gone = group.why_unassigned(&x, known);
                x.require_unless(!states.always(is_current), gone, VALID_OFFSET_FETCH_EPOCH, detail);
            }
        }
        if !error.is_ok() {
            return Ok(());
        }
        for PartitionOffset { key, offset, code } in parts {
            if code != 0 && code != ErrorCode::UnstableOffsetCommit.code() {
                continue;
            }
            let Some(partition) = x.count(key.resolve(x.model).or_unchecked(Guarantee::State, Unknown::Topic)) else {
                continue;
            };
            let Some(possible) = x.count(Possible::of(&led, group, &partition)) else { continue };
            possible.judge(&x, (&partition, key.id), (offset, ErrorCode::from_code(code)), request.require_stable);
        }
        Ok(())
    };
    if x.request.version < 8 {
        let mut parts = response.topics.iter().flat_map(|topic| {
            let key = |number| Key::new(&topic.name, Uuid::ZERO, number);
            topic.partitions.iter().map(move |it| PartitionOffset {
                key: key(it.partition_index),
                offset: it.committed_offset,
                code: it.error_code,
            })
        });
        // Version 1 has the group's error in each partition.
        let shared =
            response.topics.iter().flat_map(|topic| &topic.partitions).map(|it| it.error_code).find(|code| *code != 0);
        let code = if x.request.version > 1 { response.error_code } else { shared.unwrap_or(0) };
        return judge(&request.group_id, (None, -1), code, &mut parts);
    }
    for (asked, result) in request.groups.iter().zip(&response.groups).filter(|(a, b)| a.group_id == b.group_id) {
        let mut parts = result.topics.iter().flat_map(|topic| {
            let key = |number| Key::new(&topic.name, topic.topic_id, number);
            topic.partitions.iter().map(move |it| PartitionOffset {
                key: key(it.partition_index),
                offset: it.committed_offset,
                code: it.error_code,
            })
        });
        x.count(judge(&asked.group_id, (asked.member_id.as_ref(), asked.member_epoch), result.error_code, &mut parts));
    }
    Ok(())
}

/// What a group's offset of one partition may have been in a window.
#[derive(Default)]
struct Possible {
    /// The committed offsets; -1 if there was none.
    offsets: Vec<i64>,
    /// Whether a transaction had an offset at some moment, and whether one had all the time.
    was_pending: bool,
    is_pending: bool,
    /// Whether one of the latter is certainly in the leader's log. Compaction removes aborted ones.
    is_pending_kept: bool,
    /// The ids of the topics for which these were committed.
    topics: Vec<Uuid>,
    /// Why the log may have none of them.
    why_gone: Option<Reason>,
    /// The offsets that it may then have instead.
    older: Vec<i64>,
}

impl Possible {
    fn of(led: &Led<'_>, group: &Group, partition: &TopicPartition) -> Ruling<Self> {
        let none = Versions::default();
        let versions = group.offsets.get(partition).unwrap_or(&none);
        let why_gone = versions.why_gone(led.view, |commit| commit.producer == NO_PRODUCER);
        let mut possible = Self { why_gone, ..Self::default() };
        // Whether a later record removes the offset, and whether one has certainly replaced it.
        let mut is_removed = false;
        let mut is_replaced = false;
        // Whether compaction may have removed each of the records that replace it.
        let mut is_uncovered = why_gone.is_some();
        for version in versions.held(led.view) {
            let end = version.and_then(|(stamp, commit)| match commit {
                Some(commit) if commit.producer != NO_PRODUCER => {
                    match led.log.end_of(led.view, commit.producer, stamp.offset, Offset(i64::MAX)) {
                        TransactionEnd::Marker(marker) => Some(Some((marker.stamp.offset, marker.commits))),
                        TransactionEnd::Open => Some(None),
                        TransactionEnd::Unknown => None,
                    }
                }
                _ => Some(Some((stamp.offset, true))),
            });
            let Some(((stamp, commit), end)) = version.zip(end) else {
                // An unknown transaction may be pending behind the offset that counts.
                possible.was_pending = true;
                possible.older.extend(is_uncovered.then_some(-1));
                return is_replaced.then_some(possible).or_unchecked(Guarantee::State, Unknown::Log);
            };
            let is_transactional = commit.is_some_and(|commit| commit.producer != NO_PRODUCER);
            possible.was_pending |= is_transactional && end.is_none_or(|(offset, _)| offset >= led.from);
            if let Some(commit) = commit
                && end.is_none()
                && stamp.offset < led.from
                && !is_removed
            {
                possible.is_pending = true;
                possible.is_pending_kept |=
                    !led.log.was_compacted_for_lost_marker(led.view, commit.producer, stamp.offset);
            }
            is_removed |= commit.is_none();
            if let Some(commit) = commit
                && (!is_replaced || end.is_none())
            {
                possible.topics.push(commit.topic);
            }
            if !is_replaced && let Some((offset, true)) = end {
                if offset < led.view.epoch.committed {
                    possible.offsets.push(commit.map_or(-1, |commit| commit.offset));
                }
                is_replaced = offset < led.from;
            }
            if is_uncovered && is_replaced && matches!(end, Some((_, true))) {
                possible.older.push(commit.map_or(-1, |commit| commit.offset));
                is_uncovered = versions.may_lack(led.view, *stamp);
            }
        }
        possible.older.extend(is_uncovered.then_some(-1));
        possible.offsets.extend((!is_replaced).then_some(-1));
        Ok(possible)
    }

    fn judge(&self, x: &Exchange<'_>, asked: (&TopicPartition, Uuid), (offset, error): (i64, ErrorCode), stable: bool) {
        let (partition, id) = asked;
        let pending = if self.was_pending { ", and a pending transactional commit" } else { "" };
        let detail =
            format_args!("{error} and offset {offset} for {partition}; the log has {}{pending}", Listed(&self.offsets));
        if error.is_ok() {
            // The offsets of a former topic are not those of the present one.
            let is_other_topic = self.topics.iter().chain([&id]).any(|id| x.model.deleted.contains_key(id))
                || x.model.has_lacked(x.node, &partition.topic, x.read_at);
            let exemption = (offset == -1 && is_other_topic).then_some(DELETED);
            let why_gone = if self.older.contains(&offset) { self.why_gone } else { None };
            x.require_unless(self.offsets.contains(&offset), exemption.or(why_gone), FETCHED_OFFSET, detail);
            let exemption = exemption.or((!self.is_pending_kept).then_some(COMPACTED_AND_LOST));
            x.require_unless(!(stable && self.is_pending), exemption, PENDING_OFFSET, detail);
        } else if error == ErrorCode::UnstableOffsetCommit {
            x.require(self.was_pending, OFFSET_FETCH_WAITS, detail);
        }
    }
}
