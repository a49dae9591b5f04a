//! A model of fetch sessions (KIP-227). It tells the other rules of Fetch what an incremental request asks for.

use std::ops::Bound::{Excluded, Unbounded};
use std::time::Duration;

use check::{Reason, Violation};
use collections::SortedMap;
use protocol::messages::fetch_request::FetchPartition;
use protocol::messages::fetch_response::PartitionData;
use protocol::messages::{FetchRequest, FetchResponse};
use protocol::run_time::Time;
use protocol::{ErrorCode, LeaderEpoch, NodeId, Offset};

use crate::checks::partitions::offsets::diverges;
use crate::checks::partitions::roles::Demand;
use crate::checks::requests::exchange::Exchange;
use crate::checks::requests::judge::{Guarantee, rules};
use crate::checks::requests::parts::{Key, Partitioned};
use crate::checks::requests::ruling::{OrSkip, Ruling, Skip, Unknown};
use crate::model::replica::Replica;
use crate::reasons::{REMOVED, THROTTLED};
use crate::words::{Both, Or};

rules! {
    /// Applies to Fetch. Checks the session's id.
    UNKNOWN_SESSION = "stale-refused/unknown-session", "a broker accepted a fetch session id that it never created";
    /// Applies to Fetch.
    NEXT_EPOCH = "fetch-sessions/next-epoch", "a broker rejected the correct next fetch session epoch";
    /// Applies to Fetch. Checks the session's epoch.
    SESSION_EPOCH = "stale-refused/session-epoch", "a broker accepted the wrong fetch session epoch";
    /// A response must not include a partition that the client removed from the session or never added.
    FOREIGN_PARTITION = "fetch-sessions/foreign-partition",
        "a Fetch response includes a partition that is not in the fetch session";
    /// Partitions with records take turns. A partition waits for at most 2n + 2 responses, where n is the largest size
    /// of the session during the wait.
    STARVATION = "fetch-sessions/starvation",
        "a partition in a fetch session was starved while other partitions returned records";
    /// A response must include each partition that has records, an error, a diverging epoch, a new high watermark or a
    /// new log start offset.
    NEWS_LEFT_OUT = "fetch-sessions/news-left-out",
        "an incremental Fetch response omitted a partition that had changed";
}

check::reasons! {
    /// Used by `fetch-sessions`. Covers one Fetch that is answered without any partition. The response may be early,
    /// but never late. `quotas-kept` checks the throttle time.
    FETCH_THROTTLED_BY_QUOTA: ByDesign = "fetch-throttled-by-quota",
        "a quota throttled the Fetch, so the response was empty";
}

/// How many of the partitions that a response leaves out are examined. They take turns.
const EXAMINED: usize = 16;

const LOST: Skip = Skip::Unchecked(Guarantee::Session, Unknown::Session);

/// A partition of a Fetch response, and what the request or its session had asked of it.
pub struct Answered<'a> {
    pub key: Key,
    pub replica: Option<&'a Replica>,
    pub asked: Asked,
    pub data: &'a PartitionData,
}

/// Who fetches.
#[derive(Clone, Copy)]
pub struct Reader {
    /// [`NodeId::NONE`] for a consumer.
    pub replica: NodeId,
    pub reads_committed: bool,
    needs_leader: bool,
}

impl Reader {
    pub fn of(request: &FetchRequest, version: i16) -> Self {
        let replica = NodeId(request.replica_id.max(request.replica_state.replica_id).max(-1));
        let reads_committed = replica.is_none() && request.isolation_level == 1;
        Self { replica, reads_committed, needs_leader: !replica.is_none() || version <= 10 }
    }

    pub const fn demand(self, asked: &Asked) -> Demand {
        Demand { epoch: asked.epoch, needs_leader: self.needs_leader, may_refuse: !self.replica.is_none() }
    }

    /// The exemption, if the replica has withheld records from it since this time.
    pub fn throttled(self, replica: &Replica, from: Time) -> Option<Reason> {
        let is_throttled = replica.throttled_at.get(&self.replica).is_some_and(|at| *at >= from);
        is_throttled.then_some(THROTTLED)
    }

    /// Since when, within a window, there have certainly been records for it at an offset. `last_stable` is the last
    /// stable offset of the response, if it has one.
    pub fn has_records_since(self, replica: &Replica, from: Time, offset: Offset, last_stable: i64) -> Option<Time> {
        if !self.replica.is_none() {
            replica.end.holds_since(from, |end| *end > offset)
        } else if self.reads_committed {
            (last_stable > offset.0).then(|| replica.high_watermark.since().max(from))
        } else {
            replica.high_watermark.holds_since(from, |end| *end > offset)
        }
    }
}

/// What a Fetch asks of a partition.
#[derive(Clone, Copy)]
pub struct Asked {
    pub offset: Offset,
    pub start: Offset,
    pub epoch: i32,
    pub last_epoch: i32,
    pub max_bytes: i32,
}

impl Asked {
    const fn of(part: &FetchPartition) -> Self {
        Self {
            offset: Offset(part.fetch_offset),
            start: Offset(part.log_start_offset),
            epoch: part.current_leader_epoch,
            last_epoch: part.last_fetched_epoch,
            max_bytes: part.partition_max_bytes,
        }
    }
}

/// The partitions of one Fetch.
#[derive(Default)]
pub struct Fetched<'a> {
    /// In the order of the response.
    pub answered: Vec<Answered<'a>>,
    pub omitted: Vec<(Option<&'a Replica>, Asked)>,
    /// Whether these lists have all partitions.
    pub is_complete: bool,
}

/// Whether the partition was read, and not answered with something else.
pub const fn is_plain(data: &PartitionData) -> bool {
    data.error_code == 0 && data.diverging_epoch.epoch < 0 && data.preferred_read_replica < 0
}

/// Whether the client has got a wait in place of its partitions. C-QUOTA checks that it was due.
const fn is_withheld(response: &FetchResponse) -> bool {
    response.throttle_time_ms > 0 && response.responses.is_empty()
}

/// Counts such a response. Its time is still checked.
fn withheld<'a>(x: &Exchange<'a>, asked: impl Iterator<Item = (Key, Asked)>) -> Fetched<'a> {
    x.exempt(Guarantee::Session, FETCH_THROTTLED_BY_QUOTA);
    Fetched { omitted: asked.map(|(key, asked)| (key.replica(x), asked)).collect(), ..Fetched::default() }
}

pub fn size(data: &PartitionData) -> usize {
    data.records.as_ref().map_or(0, protocol::Chunks::len)
}

struct Entry {
    asked: Asked,
    /// The high watermark and the log start that the client knows.
    known: Option<(Offset, Offset)>,
    /// The number of the last response that had the partition.
    answered: u64,
    wait: Wait,
}

/// The wait of a partition for its turn to get records.
#[derive(Default)]
struct Wait {
    /// How many responses in a row had records of others, but none of those that this partition has.
    passed_over: usize,
    /// For how many of these the leader had throttled the partition.
    throttled: usize,
    /// The largest size of the session meanwhile. Partitions that had their turn may have been forgotten since.
    partitions: usize,
}

#[derive(Default)]
struct Session {
    /// The epoch of the next request.
    epoch: i32,
    /// The requests that were read and not answered.
    unanswered: u32,
    /// Whether the model has lost track, because requests overlapped or one got no response.
    is_lost: bool,
    entries: SortedMap<Key, Entry>,
    responses: u64,
    /// The last partition that had its turn to be examined.
    examined: Option<Key>,
    /// A violation in the last response. It counts if the next one shows that the session was not evicted.
    suspected: Option<Violation>,
}

/// The sessions that the present processes have begun.
#[derive(Default)]
pub struct Sessions(SortedMap<(NodeId, i32), Session>);

impl Sessions {
    pub fn process_ended(&mut self, node: NodeId) {
        self.0.retain(|(at, _), _| *at != node);
    }

    pub fn read(&mut self, node: NodeId, request: &FetchRequest) {
        if let Some(session) = self.0.get_mut(&(node, request.session_id)) {
            session.unanswered += 1;
            // A full request closes the session that it names.
            if matches!(request.session_epoch, -1 | 0) {
                *session = Session { epoch: session.epoch, is_lost: true, ..Session::default() };
            }
        }
    }

    /// Checks a response, and returns its partitions if the model knows what was asked for.
    pub fn answered<'a>(
        &mut self,
        x: &Exchange<'a>,
        request: &'a FetchRequest,
        response: &'a FetchResponse,
    ) -> Ruling<Fetched<'a>> {
        let error = ErrorCode::from_code(response.error_code);
        if matches!(request.session_epoch, -1 | 0) {
            return error.is_ok().then(|| self.full(x, request, response)).or_no_item();
        }
        let session = self.0.get_mut(&(x.node.id, request.session_id));
        let expected = session.as_ref().map(|session| session.epoch);
        let detail = format_args!(
            "{error} for session {} epoch {}, while the next epoch is {}",
            request.session_id,
            request.session_epoch,
            Or(expected, "none: there is no such session")
        );
        let is_known = session.is_some() || !error.is_ok();
        x.require(is_known, UNKNOWN_SESSION, detail);
        let session = session.or_no_item()?;
        if session.is_lost {
            return Err(if error.is_ok() { LOST } else { Skip::NoItem });
        }
        let is_alone = session.unanswered == 1;
        session.unanswered = session.unanswered.saturating_sub(1);
        let is_next = request.session_epoch == session.epoch;
        if !error.is_ok() {
            let is_wrong = is_alone && is_next && error == ErrorCode::InvalidFetchSessionEpoch;
            x.require(!is_wrong, NEXT_EPOCH, detail);
            return Err(Skip::NoItem);
        }
        let may_be_next = is_next || !is_alone && request.session_epoch > session.epoch;
        x.require(may_be_next, SESSION_EPOCH, detail);
        if !is_alone || !is_next {
            *session = Session { is_lost: true, ..Session::default() };
            return Err(LOST);
        }
        if let Some(violation) = session.suspected.take() {
            x.record_violation(Guarantee::Session, violation);
        }
        Ok(session.advance(x, request, response))
    }

    fn full<'a>(&mut self, x: &Exchange<'a>, request: &'a FetchRequest, response: &'a FetchResponse) -> Fetched<'a> {
        if is_withheld(response) {
            return withheld(x, request.parts().map(|(key, part)| (key, Asked::of(part))));
        }
        let pairs = x.paired(request, response);
        if response.session_id != 0 {
            let mut session = Session::default();
            session.advance(x, request, response);
            self.0.insert((x.node.id, response.session_id), session);
        }
        let answered: Vec<_> = pairs
            .into_iter()
            .map(|it| Answered { replica: it.key.replica(x), key: it.key, asked: Asked::of(it.asked), data: it.result })
            .collect();
        Fetched { is_complete: answered.len() == response.parts().count(), answered, ..Fetched::default() }
    }
}

impl Session {
    /// Applies a request and its response.
    fn advance<'a>(&mut self, x: &Exchange<'a>, request: &FetchRequest, response: &'a FetchResponse) -> Fetched<'a> {
        self.epoch = self.epoch.checked_add(1).unwrap_or(1);
        self.responses += 1;
        for (key, part) in request.parts() {
            let asked = Asked::of(part);
            let entry = self.entries.entry(Key { name: key.name.detached(), ..key });
            entry.or_insert(Entry { asked, known: None, answered: 0, wait: Wait::default() }).asked = asked;
        }
        if self.responses > 1 {
            for topic in &request.forgotten_topics_data {
                for partition in &topic.partitions {
                    self.entries.remove(&Key::new(&topic.topic, topic.topic_id, *partition));
                }
            }
        }
        let mut fetched = Fetched::default();
        let has_records = response.parts().any(|(_, data)| size(data) > 0);
        for (key, data) in response.parts() {
            let entry = self.entries.get_mut(&key).filter(|entry| entry.answered < self.responses);
            x.require(entry.is_some(), FOREIGN_PARTITION, format_args!("{key}"));
            let Some(entry) = entry else { continue };
            entry.answered = self.responses;
            entry.known =
                (data.error_code == 0).then_some((Offset(data.high_watermark), Offset(data.log_start_offset)));
            if size(data) > 0 || data.error_code != 0 {
                entry.wait = Wait::default();
            }
            fetched.answered.push(Answered { replica: key.replica(x), key, asked: entry.asked, data });
        }
        if is_withheld(response) {
            return withheld(x, self.entries.iter().map(|(key, entry)| (key.clone(), entry.asked)));
        }
        self.examine(x, Reader::of(request, x.request.version), has_records, &mut fetched);
        fetched
    }

    /// Checks that the partitions which are left out have no news, and that none starves.
    fn examine<'a>(&mut self, x: &Exchange<'a>, reader: Reader, has_records: bool, fetched: &mut Fetched<'a>) {
        let partitions = self.entries.len();
        fetched.is_complete = partitions <= EXAMINED;
        let after = self.examined.take().map_or(Unbounded, Excluded);
        for (count, (key, entry)) in self.entries.range_mut((after, Unbounded)).take(EXAMINED).enumerate() {
            if count + 1 == EXAMINED && partitions > EXAMINED {
                self.examined = Some(key.clone());
            }
            let Some(replica) = key.replica(x) else { continue };
            let judge = x.judge.on(&replica.partition);
            let offset = entry.asked.offset;
            let just_before = x.read_at - Duration::from_nanos(1);
            let reads_beyond = |offset| reader.has_records_since(replica, just_before, offset, -1) == Some(just_before);
            let waits = reads_beyond(replica.last_possible_gap(offset));
            let throttled = if waits { reader.throttled(replica, x.read_at) } else { None };
            let wait = &mut entry.wait;
            if waits && has_records {
                wait.partitions = wait.partitions.max(partitions);
                wait.passed_over += 1;
                wait.throttled += usize::from(throttled.is_some());
            } else if throttled.is_none() {
                *wait = Wait::default();
            }
            let most = 2 * wait.partitions + 2;
            judge.require_unless(
                !has_records || wait.passed_over <= most,
                (wait.passed_over - wait.throttled <= most).then_some(THROTTLED),
                STARVATION,
                format_args!("{} responses in a row omitted offset {offset}", wait.passed_over),
            );
            if entry.answered == self.responses {
                continue;
            }
            fetched.omitted.push((Some(replica), entry.asked));
            let is_known = entry.known.is_some_and(|(high_watermark, start)| {
                replica.high_watermark.ever(x.read_at, |it| *it == high_watermark)
                    && replica.start.ever(x.read_at, |it| *it == start)
            });
            let is_served = replica.role.ever(x.read_at, |role| reader.demand(&entry.asked).is_met_by(role));
            let diverges = diverges(x, replica, LeaderEpoch(entry.asked.last_epoch), offset);
            let has_other_news = !is_known || !is_served || diverges;
            if has_other_news || waits && !has_records {
                let detail = format_args!(
                    "the fetch is at offset {offset} in epoch {} and knows {}; the replica is {} with \
                     start {}, high watermark {} and end {}",
                    entry.asked.epoch,
                    Or(entry.known.map(|known| Both(["high watermark", "start"], known)), "no high watermark"),
                    replica.role.now(),
                    replica.start.now(),
                    replica.high_watermark.now(),
                    replica.end.now()
                );
                let exemption = if has_other_news { None } else { throttled.or(replica.damage.at(offset, x.read_at)) };
                match exemption {
                    None => self.suspected = Some(judge.violation(NEWS_LEFT_OUT, detail)),
                    exemption => judge.require_unless(false, exemption, NEWS_LEFT_OUT, detail),
                }
            } else if !has_records && reads_beyond(offset) {
                judge.exempt(Guarantee::Session, REMOVED);
            }
        }
    }
}
