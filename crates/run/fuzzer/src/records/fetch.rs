//! Fetches from any replica, at any offset, with wrong epochs, and in a session that is used wrongly (KIP-227).

use collections::SortedMap;
use protocol::messages::fetch_request::{FetchPartition, ForgottenTopic};
use protocol::messages::fetch_response::PartitionData;
use protocol::messages::{FetchRequest, FetchResponse};
use protocol::{Chunks, ErrorCode, NodeId};
use rand::RngExt;
use runtime::surprise::Excuse;

use super::log::TAKEN;
use super::partition::Partition;
use crate::batches::{self, fetch_topic};
use crate::caller::{ANY_VERSION, Caller, To, UNKNOWN};
use crate::topics::{NO_PARTITION, Topic};
use crate::verdict::{Unless, among, default, demand, same};

history_checks::rules! {
    OFFSET_OUT_OF_RANGE = "api-conduct/offset-out-of-range",
        "Fetch returned OFFSET_OUT_OF_RANGE for an offset inside the log", tags: [Offsets];
    pub(crate) FETCH_ERROR = "api-conduct/fetch-error", "Fetch returned an unexpected error code";
    FALSE_DIVERGENCE = "api-conduct/false-divergence", "Fetch returned an unexpected DivergingEpoch to a consumer";
    FETCH_BEYOND_LOG = "api-conduct/fetch-beyond-log", "Fetch succeeded for an offset beyond the log end offset";
    EMPTY_FETCH = "api-conduct/empty-fetch", "Fetch returned no records for an offset below the high watermark";
    FETCH_SIZE = "api-conduct/fetch-size", "a Fetch response exceeds the request's size limit";
    FETCHED_BATCHES = "api-conduct/fetched-batches",
        "fetched batches are not contiguous from the fetch offset, or pass the high watermark",
        tags: [ClientHarm, DataLoss, Offsets];
    SESSIONLESS_FETCH = "api-conduct/sessionless-fetch", "a sessionless Fetch returned an unexpected top-level error";
    UNKNOWN_PARTITION_FETCH = "api-conduct/unknown-partition-fetch",
        "Fetch did not return the expected error code for an unknown partition";
    UNKNOWN_LEADER_EPOCH = "api-conduct/unknown-leader-epoch",
        "Fetch did not return UNKNOWN_LEADER_EPOCH for a future leader epoch";
    NEXT_SESSION_FETCH = "api-conduct/next-session-fetch", "a valid incremental Fetch was rejected";
    FORGOTTEN_PARTITION = "api-conduct/forgotten-partition",
        "Fetch returned a partition that the client had removed from the fetch session";
    SESSION_ERROR = "api-conduct/session-error",
        "Fetch did not return the expected error code for an invalid session id or epoch";
    SESSION_WITHHOLDS = "api-conduct/session-withholds",
        "an incremental Fetch did not return committed records that were available";
}

/// An offset that no log reaches, and an epoch or session epoch that none has.
const FAR: i32 = 1 << 30;

/// What was asked of a partition, and whether a broker that accepts its epoch leads.
#[derive(Clone)]
struct RequestedPartition {
    asked: FetchPartition,
    is_of_leader: bool,
}

pub struct Session {
    node: NodeId,
    id: i32,
    epoch: i32,
    uses_ids: bool,
    wanted: SortedMap<i32, RequestedPartition>,
}

fn request(caller: &mut Caller, topic: &Topic, partitions: Vec<FetchPartition>) -> FetchRequest {
    FetchRequest {
        max_wait_ms: caller.pick(&[0, 0, 30, 150]),
        min_bytes: caller.pick(&[0, 1, 1, 400]),
        max_bytes: caller.pick(&[0, 100, 400, FAR, FAR]),
        isolation_level: caller.pick(&[0, 1]),
        topics: Some(fetch_topic(topic, partitions)).into_iter().filter(|it| !it.partitions.is_empty()).collect(),
        ..default()
    }
}

fn parts<'a>(response: &'a FetchResponse, topic: &'a Topic, index: i32) -> impl Iterator<Item = &'a PartitionData> {
    let own = response.responses.iter().filter(|it| topic.is(&it.topic, it.topic_id));
    own.flat_map(|it| &it.partitions).filter(move |it| it.partition_index == index)
}

fn has_records(response: &FetchResponse) -> bool {
    response
        .responses
        .iter()
        .flat_map(|it| &it.partitions)
        .any(|it| it.records.as_ref().is_some_and(|it| !it.is_empty()))
}

impl Partition {
    /// A position near the end of the log, or anywhere in it.
    fn wanted(&self, caller: &mut Caller, node: NodeId) -> RequestedPartition {
        let back = caller.pick(&[0, 0, 1, 3, 10, self.log.end]);
        let fetch_offset = (self.log.end - caller.rng.random_range(0..=back)).max(0);
        let leader = caller.cluster().metadata().leader(&self.topic.name, self.index);
        let asked = FetchPartition {
            partition: self.index,
            current_leader_epoch: leader.map_or(-1, |(_, epoch)| epoch.0),
            fetch_offset,
            partition_max_bytes: caller.pick(&[0, 90, 300, 2_000]),
            ..default()
        };
        RequestedPartition { asked, is_of_leader: leader.is_some_and(|(leader, _)| leader == node) }
    }

    /// Checks the response for this partition. `has_records` says whether any partition got some.
    fn fetched(
        &mut self,
        caller: &mut Caller,
        wanted: &RequestedPartition,
        data: &PartitionData,
        has_records: bool,
    ) -> Option<()> {
        caller.subject.partitions = vec![self.topic.partition(self.index)];
        let offset = wanted.asked.fetch_offset;
        let since = self.log.since;
        let code = caller.definite(data.error_code)?;
        // Before version 11 only leaders respond.
        let is_leader = wanted.is_of_leader || caller.version < 11;
        if code == ErrorCode::OffsetOutOfRange {
            let is_outside = !is_leader || !(self.log.deleted_below..=self.log.end).contains(&offset);
            let verdict = demand(is_outside, OFFSET_OUT_OF_RANGE, format_args!("the records from {offset}"));
            return caller.judge(verdict.unless(TAKEN, since));
        }
        let permitted = [ErrorCode::None, ErrorCode::CorruptMessage, ErrorCode::UnsupportedCompressionType];
        caller.judge(among(code, &permitted, FETCH_ERROR))?;
        if !code.is_ok() || data.preferred_read_replica >= 0 {
            return None;
        }
        caller.judge(same(&data.diverging_epoch.end_offset, &-1, FALSE_DIVERGENCE).unless(TAKEN, since))?;
        caller.judge(demand(offset < i64::from(FAR), FETCH_BEYOND_LOG, format_args!("OFFSET_OUT_OF_RANGE")))?;
        if is_leader {
            caller.judge(self.log.ends_at(data.high_watermark).or_after(&[Excuse::NewLeader]))?;
        }
        if is_leader && caller.version >= 5 {
            caller.judge(self.log.starts_at(data.log_start_offset))?;
        }
        let batches = batches::whole(data.records.as_ref())?;
        let mut is_starved = offset < data.high_watermark && !has_records;
        // The last stable offset of a follower falls back while it truncates its log.
        if is_starved && !is_leader && (0..=offset).contains(&data.last_stable_offset) {
            instrument::sometimes!("follower_last_stable_behind");
            is_starved = false;
        }
        caller.judge(
            demand(!is_starved, EMPTY_FETCH, format_args!("the batch with {offset}")).unless(&[Excuse::Loss], since),
        )?;
        let size = data.records.as_ref().map_or(0, Chunks::len);
        let limit = batches
            .first()
            .map_or(0, |first| first.bytes.len())
            .max(wanted.asked.partition_max_bytes.unsigned_abs() as usize);
        caller.judge(demand(size <= limit, FETCH_SIZE, format_args!("{limit} bytes at most")))?;
        let mut next = offset;
        for (place, batch) in batches.iter().enumerate() {
            let base = batch.header.base_offset.0;
            let end = batch.header.next_offset().0;
            let follows = (base == next || place == 0 && base < next) && next < end && end <= data.high_watermark;
            caller.judge(
                demand(follows, FETCHED_BATCHES, format_args!("a batch that contains {next}, not {base}..{end}"))
                    .unless(&[Excuse::Loss], since),
            )?;
            let mut records = batches::records(batch).into_iter();
            caller.judge(
                records.try_for_each(|(at, written)| self.log.learn(at, written, Some(batch.header.leader_epoch.0))),
            )?;
            next = end;
        }
        Some(())
    }

    /// Fetches without a session.
    pub async fn fetch(&mut self, caller: &mut Caller, is_odd: bool) -> Option<()> {
        let wants_leader = !caller.one_in(3);
        let node = self.replica(caller, wants_leader).await?;
        let mut wanted = self.wanted(caller, node);
        let asked = &mut wanted.asked;
        let mut is_epoch_wrong = false;
        match caller.rng.random_range(0..if is_odd { 4 } else { 1 }) {
            0 if wanted.is_of_leader && caller.one_in(2) => {
                asked.last_fetched_epoch = self.log.epoch_at(asked.fetch_offset - 1).unwrap_or(-1)
            }
            1 => asked.fetch_offset = FAR.into(),
            2 => {
                asked.current_leader_epoch = FAR;
                is_epoch_wrong = true;
            }
            3 if asked.current_leader_epoch > 0 => {
                asked.current_leader_epoch -= 1;
                wanted.is_of_leader = false;
            }
            _ => {}
        }
        let mut request = request(caller, &self.topic, vec![wanted.asked.clone()]);
        let unknown = Topic::unknown();
        let strays = if is_odd { vec![(&self.topic, NO_PARTITION), (&unknown, 0)] } else { Vec::new() };
        let stray =
            |&(topic, partition): &(&Topic, i32)| fetch_topic(topic, vec![FetchPartition { partition, ..default() }]);
        request.topics.splice(..0, strays.iter().map(stray));
        let response =
            caller.ask_in(To::Node(node), if is_epoch_wrong { 9..=i16::MAX } else { ANY_VERSION }, request).await?;
        caller.expect(response.error_code, &[ErrorCode::None], SESSIONLESS_FETCH)?;
        for (topic, index) in strays {
            let code = caller.only(parts(&response, topic, index))?.error_code;
            caller.expect(code, UNKNOWN, UNKNOWN_PARTITION_FETCH);
        }
        let data = caller.only(parts(&response, &self.topic, self.index))?.clone();
        if is_epoch_wrong {
            return caller.expect(data.error_code, &[ErrorCode::UnknownLeaderEpoch], UNKNOWN_LEADER_EPOCH);
        }
        self.fetched(caller, &wanted, &data, has_records(&response))
    }
}

impl Session {
    /// A session with a replica, which has not begun.
    pub async fn new(caller: &mut Caller, partition: &Partition) -> Option<Self> {
        let wants_leader = !caller.one_in(4);
        let node = partition.replica(caller, wants_leader).await?;
        Some(Self { node, id: 0, epoch: 0, uses_ids: caller.one_in(2), wanted: default() })
    }

    const fn versions(uses_ids: bool) -> std::ops::RangeInclusive<i16> {
        if uses_ids { 13..=i16::MAX } else { 7..=12 }
    }

    /// Moves, adds and forgets partitions at random. `None` if the session is over.
    pub async fn fetch(&mut self, caller: &mut Caller, partitions: &mut [Partition]) -> Option<()> {
        let topic = partitions[0].topic.clone();
        // Versions 7 and 8 have no leader epochs, and the session would keep that.
        let versions = (*Self::versions(self.uses_ids).start()).max(if caller.one_in(4) { 7 } else { 9 })
            ..=*Self::versions(self.uses_ids).end();
        let mut listed = Vec::new();
        let mut forgotten = Vec::new();
        for partition in &*partitions {
            if self.epoch == 0 || caller.one_in(2) {
                let wanted = partition.wanted(caller, self.node);
                listed.push(wanted.asked.clone());
                self.wanted.insert(
                    partition.index,
                    RequestedPartition { is_of_leader: wanted.is_of_leader && *versions.start() >= 9, ..wanted },
                );
            } else if caller.one_in(4) && self.wanted.remove(&partition.index).is_some() {
                forgotten.push(ForgottenTopic {
                    topic: topic.name.clone(),
                    topic_id: topic.id,
                    partitions: vec![partition.index],
                    ..default()
                });
            }
        }
        let request = FetchRequest {
            session_id: self.id,
            session_epoch: self.epoch,
            forgotten_topics_data: forgotten,
            ..request(caller, &topic, listed)
        };
        let response = caller.ask_in(To::Node(self.node), versions, request).await?;
        let permitted = [ErrorCode::None, ErrorCode::FetchSessionIdNotFound];
        caller.expect(response.error_code, &permitted, NEXT_SESSION_FETCH)?;
        if response.error_code != 0 {
            return None;
        }
        for partition in partitions {
            let mut given = parts(&response, &topic, partition.index).peekable();
            match (self.wanted.get(&partition.index), given.peek()) {
                (None, given) => caller.judge(demand(
                    given.is_none(),
                    FORGOTTEN_PARTITION,
                    format_args!("no {}", partition.index),
                ))?,
                (Some(wanted), None) if self.epoch > 0 => partition.omitted(caller, wanted, has_records(&response))?,
                (Some(wanted), _) => {
                    partition.fetched(caller, wanted, caller.only(given)?, has_records(&response));
                }
            }
        }
        self.id = response.session_id;
        self.epoch += 1;
        if self.id == 0 { None } else { Some(()) }
    }

    /// Sends a request that does not belong to the session, which goes on, or one that closes it.
    pub(crate) async fn misuse(&self, caller: &mut Caller) -> Option<()> {
        use ErrorCode as E;
        let (id, epoch, uses_ids, error) = match caller.rng.random_range(0..5) {
            0 => (self.id, self.epoch + 1, self.uses_ids, E::InvalidFetchSessionEpoch),
            1 if self.epoch > 1 => (self.id, self.epoch - 1, self.uses_ids, E::InvalidFetchSessionEpoch),
            2 => (self.id, self.epoch, !self.uses_ids, E::FetchSessionTopicIdError),
            3 => (self.id, -1, self.uses_ids, E::None),
            _ => (self.id ^ FAR, FAR, self.uses_ids, E::InvalidFetchSessionEpoch),
        };
        let request = FetchRequest { session_id: id, session_epoch: epoch, ..default() };
        let response = caller.ask_in(To::Node(self.node), Self::versions(uses_ids), request).await?;
        caller.expect(response.error_code, &[error, E::FetchSessionIdNotFound], SESSION_ERROR)?;
        if error == E::InvalidFetchSessionEpoch { Some(()) } else { None }
    }
}

impl Partition {
    /// An incremental response lacks this partition, so it has no records for it unless others have taken the room.
    fn omitted(&self, caller: &mut Caller, wanted: &RequestedPartition, has_records: bool) -> Option<()> {
        caller.subject.partitions = vec![self.topic.partition(self.index)];
        let offset = wanted.asked.fetch_offset;
        let is_owed = wanted.is_of_leader && !has_records && offset < self.log.end;
        let verdict = demand(!is_owed, SESSION_WITHHOLDS, format_args!("the batch with {offset}"));
        caller.judge(verdict.unless(TAKEN, self.log.since).or_after(&[Excuse::NewLeader]))
    }
}
