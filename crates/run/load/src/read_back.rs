//! The consumers that read everything at the end of a run.
//!
//! Reading has no deadline: it ends when everything is read, or when it has made no progress for a timeout.

use std::collections::BTreeMap;
use std::time::Duration;

use client::{Admin, ClientConfig, Consumer, ConsumerEvent, IsolationLevel, OffsetSpec, Start};
use collections::{SortedMap, SortedSet};
use history::{Lookup, PartitionRead, ReadBack};
use history_checks::premise::is_denied;
use protocol::{Monotonic, Offset, Timestamp, TopicPartition};
use runtime::{Address, Env};
use scenario::{Load, Scenario, Topic, timers};

use crate::config::config;
pub use crate::open_transactions::ProgramTimeouts;
use crate::open_transactions::{self, TICK};
use crate::record::Recorder;

/// Up to this number partitions are asked for one by one, so that a partition without a leader affects no other.
const REQUESTED_APART: usize = 64;

/// The first offsets and the ends of partitions, with one request for each. Partitions without a response are left
/// out.
pub async fn ends(
    admin: &Admin,
    partitions: &[TopicPartition],
    deadline: Monotonic,
) -> SortedMap<TopicPartition, (Offset, Offset)> {
    let list = async |spec: OffsetSpec| {
        let all: Vec<_> = partitions.iter().map(|partition| (partition.clone(), spec)).collect();
        let responses = admin.cluster().env().timeout_at(deadline, admin.list_offsets(&all)).await;
        responses.ok().and_then(Result::ok).unwrap_or_default()
    };
    let starts = list(OffsetSpec::Earliest).await;
    let ends = list(OffsetSpec::Latest).await;
    let both = |(partition, start): (TopicPartition, client::ListedOffset)| {
        let end = ends.get(&partition)?.offset;
        Some((partition, (start.offset, end)))
    };
    starts.into_iter().filter_map(both).collect()
}

/// After this time without a record, the position of the consumer tells whether it has read everything.
const QUIET: Duration = Duration::from_millis(100);

/// `fetch.max.bytes` is divided by this after responses were too large to arrive in time.
const FETCH_REDUCTION: i32 = 32;

/// With more partitions or bytes than these, a partition that was read to its end is no longer fetched.
const SMALL_PARTITIONS_MAX: usize = 256;
const SMALL_BYTES_MAX: u64 = 128 << 20;

/// Reads every partition from its start to its end with a new consumer, unless it makes no progress for `timeout`.
/// Before that, open transactions get the time to end, and their topics are read with `read_committed`.
pub async fn read_back(
    scenario: &Scenario,
    env: &Env,
    bootstrap: Vec<Address>,
    recorder: &Recorder,
    partitions: &[TopicPartition],
    timeout: Duration,
    program_timeouts: &ProgramTimeouts,
) -> ReadBack {
    let config = config(scenario, "read-back", bootstrap);
    let admin = Admin::new(env, config.clone());
    let is_transacted = |it: &&TopicPartition| {
        scenario.transacting().filter_map(Load::written).any(|topic| it.topic == topic.value.as_str())
    };
    let transacted: Vec<TopicPartition> = partitions.iter().filter(is_transacted).cloned().collect();
    let mut committed = BTreeMap::new();
    let mut began = env.mono();
    if !transacted.is_empty() {
        let stable = Admin::new(env, ClientConfig { isolation_level: IsolationLevel::ReadCommitted, ..config });
        let due = env.mono() + timers::transaction_bound(scenario);
        open_transactions::await_ends(scenario, &admin, program_timeouts).await;
        let mut called = env.mono();
        let expiry = timers::transaction_expiry(scenario);
        while env.mono() < due {
            if recorder.is_transacting() {
                called = env.mono();
            } else if scenario.early_end && called + expiry <= env.mono()
                || ends(&stable, &transacted, due).await == ends(&admin, &transacted, due).await
            {
                break;
            }
            env.sleep(TICK).await;
        }
        for (index, mut bookmark) in recorder.bookmarks() {
            let Ok(found) = admin.group_offset(&bookmark.group, &bookmark.partition).await else { break };
            bookmark.found = Some(found);
            recorder.amend(index, |transaction| transaction.bookmark = Some(bookmark));
        }
        began = env.mono();
        committed = read(&stable, recorder, &transacted, true, timeout).await.partitions;
    }
    let has_gaps =
        !transacted.is_empty() || !scenario.programs.is_empty() || scenario.topics.iter().any(Topic::is_compacted);
    let mut deadline = env.mono() + timeout;
    let mut back = read(&admin, recorder, partitions, has_gaps, timeout).await;
    if back.has_all(partitions) {
        deadline = env.mono() + timeout;
    }
    look_up(&admin, &mut back, deadline).await;
    ReadBack { committed, began_ns: Some(began.0), ..back }
}

/// Reads partitions with the settings of `admin`. If the logs have gaps, their last batches may have no records, and
/// then the consumer reports nothing.
async fn read(
    admin: &Admin,
    recorder: &Recorder,
    partitions: &[TopicPartition],
    has_gaps: bool,
    timeout: Duration,
) -> ReadBack {
    let env = admin.cluster().env();
    let mut back = ReadBack::default();
    let mut known = SortedMap::new();
    if partitions.len() > REQUESTED_APART {
        known = ends(admin, partitions, env.mono() + timeout).await;
        if known.is_empty() {
            // One partition without a leader fails the whole call.
            let metadata = admin.cluster().metadata();
            let mut led = partitions.to_vec();
            led.retain(|it| metadata.leader(&it.topic, it.partition).is_some());
            known = ends(admin, &led, env.mono() + timeout).await;
        }
    }
    if known.is_empty() {
        // The requests share their time, so that many partitions without a leader do not prolong the run.
        let part = timeout / (2 * u32::try_from(partitions.len()).unwrap_or(u32::MAX / 2)).max(1);
        for partition in partitions {
            known.extend(ends(admin, std::slice::from_ref(partition), env.mono() + part).await);
        }
    }
    let mut sent = 0;
    recorder.sends(|sends| sent = sends.len());
    for (partition, (start, end)) in known {
        let incomplete = (start < end).then(|| "was not read".to_owned());
        let mut read = PartitionRead { incomplete, ..PartitionRead::new(start, end) };
        // A list that grows takes twice its memory. The offsets alone are no bound, since a broker may give any.
        let expected = usize::try_from(end.0.saturating_sub(start.0)).unwrap_or(0).min(sent);
        read.records.reserve_exact(expected);
        read.times.reserve_exact(expected);
        sent -= expected;
        back.partitions.insert(partition, read);
    }

    let bytes = recorder.bytes_offered();
    let unassigns = partitions.len() > SMALL_PARTITIONS_MAX || bytes > SMALL_BYTES_MAX;
    let mut reader = Reader { env, recorder, back, has_gaps, unassigns, timeout };
    let mut config = admin.cluster().config().clone();
    config.request_timeout = config.request_timeout.max(timeout / 2);
    while reader.consume(config.clone()).await == Outcome::Silent && config.fetch_max_bytes > config.batch_size as i32 {
        // The leaders have answered ListOffsets, so the way to them may just be too slow for such large responses.
        let largest_response = config.fetch_max_bytes.min(i32::try_from(bytes).unwrap_or(i32::MAX));
        config.fetch_max_bytes = (largest_response / FETCH_REDUCTION).max(1);
        reader.unassigns = true;
    }
    reader.back
}

/// Why a consumer of the read-back has stopped.
#[derive(PartialEq, Eq)]
enum Outcome {
    Complete,
    /// It got errors instead of records.
    Refused,
    /// It got nothing.
    Silent,
}

struct Reader<'a> {
    env: &'a Env,
    recorder: &'a Recorder,
    back: ReadBack,
    has_gaps: bool,
    /// Whether complete partitions leave the fetches. A fetch of only such partitions waits for `fetch.max.wait.ms`.
    unassigns: bool,
    timeout: Duration,
}

impl Reader<'_> {
    /// Reads the rest of the incomplete partitions with a new consumer.
    async fn consume(&mut self, config: ClientConfig) -> Outcome {
        let env = self.env;
        // Only a position beyond the furthest one is progress, so a log that is truncated again and again makes none.
        let mut furthest = SortedMap::new();
        for (partition, read) in self.back.partitions.iter().filter(|(_, read)| is_awaited(read)) {
            furthest.insert(partition.clone(), read.records.last().map_or(read.start, |(last, _)| last.plus(1)));
        }
        let mut awaited: SortedSet<TopicPartition> = furthest.keys().cloned().collect();
        let starts = furthest.iter().map(|(partition, offset)| (partition.clone(), Start::At(*offset)));
        let mut consumer = Consumer::new(env, config, starts);

        let mut deadline = env.mono() + self.timeout;
        let mut outcome = Outcome::Silent;
        let mut changed = Vec::new();
        while !awaited.is_empty() {
            if env.mono() >= deadline {
                return outcome;
            }
            let until = if self.has_gaps { deadline.min(env.mono() + QUIET) } else { deadline };
            let event = env.timeout_at(until, consumer.next()).await;
            let is_quiet = event.is_err();
            match event {
                Ok(event) => {
                    outcome = if event.records().is_empty() { Outcome::Refused } else { Outcome::Silent };
                    changed.push(event.partition().clone());
                    self.record(event);
                }
                Err(_) => changed.extend(awaited.iter().cloned()),
            }

            for partition in changed.drain(..) {
                let Some(read) = self.back.partitions.get_mut(&partition) else { continue };
                let position = consumer.position(&partition).unwrap_or(Offset::NONE);
                if is_quiet && self.has_gaps && position >= read.end {
                    read.incomplete = None;
                }
                if position.min(read.end) > furthest[&partition] {
                    furthest.insert(partition.clone(), position);
                    deadline = env.mono() + self.timeout;
                }
                if is_awaited(read) {
                    awaited.insert(partition);
                } else if awaited.remove(&partition) && self.unassigns {
                    consumer.unassign(&partition);
                }
            }
        }
        Outcome::Complete
    }

    fn record(&mut self, event: ConsumerEvent) {
        let Some(read) = self.back.partitions.get_mut(event.partition()) else { return };
        match event {
            ConsumerEvent::Records { records, next, .. } => {
                for record in records {
                    let value = self.recorder.value_of_record(&record);
                    if record.offset < read.end {
                        read.records.push((record.offset, value));
                        read.times.push(record.timestamp);
                    }
                }
                read.incomplete = (next < read.end).then(|| format!("reading stopped at offset {next}"));
            }
            // Retention has overtaken the consumer.
            ConsumerEvent::Positioned { offset, .. } if offset > read.start => {
                let incomplete = if offset < read.end { read.incomplete.take() } else { None };
                *read = PartitionRead { incomplete, ..PartitionRead::new(offset, read.end.max(offset)) };
            }
            ConsumerEvent::Positioned { .. } => {}
            ConsumerEvent::Truncated { to, .. } => read.incomplete = Some(format!("was truncated to {to} while read")),
            ConsumerEvent::OutOfRange { position, .. } => {
                read.incomplete = Some(format!("offset {position} was out of range while read"));
            }
            ConsumerEvent::Corrupt { position, problem, .. } => {
                read.incomplete = Some(format!("bytes at offset {position}: {problem}"));
            }
            ConsumerEvent::Failed { error, .. } => read.incomplete = Some(format!("reading failed: {error}")),
        }
    }
}

fn is_awaited(read: &PartitionRead) -> bool {
    read.incomplete.is_some() && !is_denied(read)
}

/// Asks the leaders for offsets by time: for the newest record, for times before and after all records, and for some
/// in between.
async fn look_up(admin: &Admin, back: &mut ReadBack, deadline: Monotonic) {
    let asked: Vec<TopicPartition> = back
        .partitions
        .iter()
        .filter(|(_, read)| read.incomplete.is_none() && !read.times.is_empty())
        .map(|(partition, _)| partition.clone())
        .take(REQUESTED_APART)
        .collect();
    let topic_id = |partition: &TopicPartition| admin.cluster().metadata().topics.get(&partition.topic).map(|it| it.id);
    let ids: Vec<_> = asked.iter().map(topic_id).collect();

    for round in 0..6 {
        let spec = |partition: &TopicPartition| {
            let times = &back.partitions[partition].times;
            let newest = times.iter().max().copied().unwrap_or(Timestamp::NONE);
            let at = match round {
                0 => return OffsetSpec::MaxTimestamp,
                1 => Timestamp(0),
                2 => Timestamp(newest.0 + 1),
                3 => times[times.len() / 3],
                4 => times[times.len() / 2],
                _ => Timestamp(times[times.len() * 2 / 3].0 + 1),
            };
            OffsetSpec::Timestamp(at)
        };
        let requests: Vec<_> = asked.iter().map(|partition| (partition.clone(), spec(partition))).collect();
        let responses = admin.cluster().env().timeout_at(deadline, admin.list_offsets(&requests)).await;
        let Ok(Ok(responses)) = responses else { return };
        for ((partition, spec), id) in requests.into_iter().zip(&ids) {
            // ListOffsets has no topic id, so outdated metadata can lead to the leader of a deleted topic.
            if topic_id(&partition) != *id {
                instrument::sometimes!("lookup_in_former_topic");
                continue;
            }
            let (Some(response), Some(read)) = (responses.get(&partition), back.partitions.get_mut(&partition)) else {
                continue;
            };
            let asked = match spec {
                OffsetSpec::Timestamp(at) => Some(at),
                _ => None,
            };
            read.lookups.push(Lookup { asked, offset: response.offset, timestamp: response.timestamp });
        }
    }
    // If old records were deleted meanwhile, the responses are about another log than the one that was read.
    for (partition, (start, _)) in ends(admin, &asked, deadline).await {
        if let Some(read) = back.partitions.get_mut(&partition).filter(|read| read.start != start) {
            read.lookups.clear();
        }
    }
}
