//! Random requests, elections, refused appends, and lost, failed and late markers.
//!
//! The test reads the log by itself, and knows from it what the coordinator may respond with and which markers it may
//! send.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use coordinator::Token;
use coordinator::transactions::record::{Phase, Transaction, decode};
use coordinator::transactions::{Config, Event, Request};
use proptest::prelude::*;
use protocol::messages::InitProducerIdRequest;
use protocol::{ErrorCode, Offset, TopicPartition};

use crate::transactions::host::{Host, NEW, Sent, end, image, init, outcome, transaction};

#[derive(Clone, Debug)]
enum Op {
    /// A new producer of an id, or one that goes on.
    Init {
        id: usize,
        goes_on: bool,
    },
    Add {
        producer: usize,
        partition: usize,
    },
    End {
        producer: usize,
        committed: bool,
        epoch_each: bool,
    },
    /// Some of the appended batches are committed.
    Commit(usize),
    /// A broker responds to markers, or the connection is lost.
    Mark {
        which: usize,
        answer: Option<bool>,
    },
    /// A broker responds to what it has responded before, or what another coordinator sent.
    MarkLate(usize),
    Pass(u64),
    /// The next coordinator has so many of the uncommitted batches.
    FailOver(usize),
    Refuse(bool),
    /// The topic `b` is deleted, or created again.
    Topics(bool),
}

fn op() -> impl Strategy<Value = Op> {
    let number = any::<usize>;
    prop_oneof![
        3 => (0..3_usize, any::<bool>()).prop_map(|(id, goes_on)| Op::Init { id, goes_on }),
        6 => (number(), 0..4_usize).prop_map(|(producer, partition)| Op::Add { producer, partition }),
        5 => (number(), any::<bool>(), any::<bool>())
            .prop_map(|(producer, committed, epoch_each)| Op::End { producer, committed, epoch_each }),
        8 => (0..4_usize).prop_map(Op::Commit),
        5 => (number(), prop::option::weighted(0.9, prop::bool::weighted(0.7)))
            .prop_map(|(which, answer)| Op::Mark { which, answer }),
        1 => number().prop_map(Op::MarkLate),
        2 => (0..40_000_u64).prop_map(Op::Pass),
        1 => (0..4_usize).prop_map(Op::FailOver),
        1 => any::<bool>().prop_map(Op::Refuse),
        1 => any::<bool>().prop_map(Op::Topics),
    ]
}

const IDS: [&str; 3] = ["s", "t", "u"];
const PARTITIONS: [(&str, i32); 4] = [("a", 0), ("a", 1), ("b", 0), ("b", 1)];

/// A request that waits for its response.
struct Requested {
    token: Token,
    /// The partition that joins, or those that had joined when the end was asked for.
    partitions: BTreeSet<TopicPartition>,
    id: &'static str,
    producer: (i64, i16),
    kind: Kind,
}

#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Init,
    Add,
    End { committed: bool },
}

/// What the test knows.
struct World {
    host: Host,
    asked: Vec<Requested>,
    /// Every producer that there was: its transactional id, and what it was told.
    producers: Vec<(&'static str, (i64, i16))>,
    /// The producer that was last told its id and epoch.
    latest: BTreeMap<&'static str, (i64, i16)>,
    /// The partitions that each producer has added since it last asked for the end of a transaction.
    added: BTreeMap<(i64, i16), BTreeSet<TopicPartition>>,
    /// Requests with markers that were answered or are those of former coordinators.
    old: Vec<Sent>,
    /// The markers that were written.
    markers: BTreeSet<Marker>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Marker {
    partition: TopicPartition,
    producer_id: i64,
    epoch: i16,
    committed: bool,
}

/// The records of the log below an offset, by transactional id.
fn records(host: &Host, end: Offset) -> BTreeMap<String, Vec<Option<Transaction>>> {
    let mut records: BTreeMap<String, Vec<_>> = BTreeMap::new();
    for batch in host.log.iter().filter(|batch| batch.header.base_offset < end) {
        for record in batch.records().expect("whole records") {
            let record = record.expect("a whole record");
            let (id, next) = decode(record.key.expect("a key"), record.value).expect("ours").expect("ours");
            records.entry(id.to_string()).or_default().push(next);
        }
    }
    records
}

impl World {
    fn new(level: i16) -> Self {
        // Ids expire while others are in use.
        let config = Config {
            id_expiration: Duration::from_secs(60),
            expiration_check: Duration::from_secs(30),
            ..Config::default()
        };
        let mut host = Host::with(config, image(level, &[("a", 2), ("b", 2)]));
        host.commits = false;
        host.marks = false;
        Self {
            host,
            asked: Vec::new(),
            producers: Vec::new(),
            latest: BTreeMap::new(),
            added: BTreeMap::new(),
            old: Vec::new(),
            markers: BTreeSet::new(),
        }
    }

    fn call(&mut self, id: &'static str, producer: (i64, i16), kind: Kind, request: Request) {
        let partitions = match (kind, &request) {
            (Kind::End { .. }, _) => self.added.remove(&producer).unwrap_or_default(),
            (_, Request::Add { transaction, .. }) => {
                let topic = &transaction.topics[0];
                BTreeSet::from([TopicPartition::new(topic.name.clone(), topic.partitions[0])])
            }
            _ => BTreeSet::new(),
        };
        let newest = records(&self.host, self.host.end);
        let is_uncommitted =
            records(&self.host, self.host.high_watermark).get(id).map(Vec::len) != newest.get(id).map(Vec::len);
        let token = self.host.send(request);
        // A further partition joins an open transaction at once, and its response waits for its own record.
        let is_open = newest.get(id).and_then(|all| all.last()?.as_ref()).is_some_and(|it| it.phase == Phase::Ongoing);
        let joins = kind == Kind::Add && is_open && (self.host.refuses || !self.host.replies.contains_key(&token));
        if is_uncommitted && !joins {
            let (errors, _) = outcome(&self.host.replies[&token]);
            // A request that names no partition, or another producer, is refused anyway.
            let is_refused = match kind {
                Kind::Init => false,
                Kind::Add => errors == [ErrorCode::UnknownTopicOrPartition],
                Kind::End { .. } => errors != [ErrorCode::None],
            };
            assert!(errors == [ErrorCode::ConcurrentTransactions] || is_refused, "{id} is changing: {errors:?}");
        }
        self.asked.push(Requested { token, partitions, id, producer, kind });
    }

    /// One of the last producers.
    fn producer(&self, index: usize) -> (&'static str, (i64, i16)) {
        self.producers[self.producers.len() - 1 - index % self.producers.len().min(5)]
    }

    fn apply(&mut self, op: Op) {
        let pick = |index: usize, count: usize| index % count.max(1);
        match op {
            Op::Init { id, goes_on } => {
                let id = IDS[id];
                let producer = match self.latest.get(id) {
                    Some(latest) if goes_on => *latest,
                    _ => NEW,
                };
                let Request::Init(request) = init(id, producer) else { unreachable!("it is one") };
                let request = InitProducerIdRequest { transaction_timeout_ms: 5000, ..request };
                self.call(id, producer, Kind::Init, Request::Init(request));
            }
            Op::Add { producer, partition } if !self.producers.is_empty() => {
                let (id, producer) = self.producer(producer);
                let transaction = transaction(id, producer, &[PARTITIONS[partition]]);
                self.call(id, producer, Kind::Add, Request::Add { transaction, epoch_each: producer.0 % 2 == 0 });
            }
            Op::End { producer, committed, epoch_each } if !self.producers.is_empty() => {
                let (id, producer) = self.producer(producer);
                self.call(id, producer, Kind::End { committed }, end(id, producer, committed, epoch_each));
            }
            Op::Commit(count) => {
                let open = self.host.log.iter().filter(|it| it.header.base_offset >= self.host.high_watermark);
                if let Some(last) = open.take(count + 1).last() {
                    self.host.commit(last.header.last_offset().plus(1));
                }
            }
            Op::Mark { which, answer } if !self.host.sent.is_empty() => {
                let sent = self.host.sent.remove(pick(which, self.host.sent.len()));
                self.mark(&sent, answer);
            }
            Op::MarkLate(which) if !self.old.is_empty() => {
                let sent = self.old[pick(which, self.old.len())].clone();
                self.host.respond_to_markers(&sent, |_, _| ErrorCode::None);
            }
            Op::Pass(milliseconds) => self.host.pass(Duration::from_millis(milliseconds)),
            Op::FailOver(kept) => {
                let open = self.host.log.iter().filter(|it| it.header.base_offset >= self.host.high_watermark);
                let kept = open.take(kept).last().map(|it| it.header.last_offset().plus(1));
                self.old.append(&mut self.host.sent);
                self.host.fail_over(kept.unwrap_or(self.host.high_watermark));
            }
            Op::Refuse(refuses) => self.host.refuses = refuses,
            Op::Topics(both) => {
                let topics = if both { &[("a", 2), ("b", 2)][..] } else { &[("a", 2)] };
                let level = self.host.image.features().get("transaction.version").copied().unwrap_or(0);
                self.host.set_image(image(level, topics));
            }
            _ => {}
        }
        self.host.run();
        self.check_markers();
        self.receive();
    }

    /// A broker writes the markers and responses. Or it writes only those of partitions with the number 0, and says so
    /// or is not heard.
    fn mark(&mut self, sent: &Sent, result: Option<bool>) {
        let is_written = |partition: i32| result == Some(true) || partition == 0;
        for marker in &sent.request.markers {
            for topic in &marker.topics {
                for partition in topic.partition_indexes.iter().filter(|partition| is_written(**partition)) {
                    let target = TopicPartition::new(topic.name.clone(), *partition);
                    self.markers.insert(Marker {
                        partition: target,
                        producer_id: marker.producer_id,
                        epoch: marker.producer_epoch,
                        committed: marker.transaction_result,
                    });
                }
            }
        }
        self.old.push(sent.clone());
        if result.is_none() {
            self.host.apply(Event::MarkersAnswered { flight: sent.flight, response: None });
        } else {
            self.host.respond_to_markers(sent, |_, partition| {
                if is_written(partition.partition) { ErrorCode::None } else { ErrorCode::NotLeaderOrFollower }
            });
        }
        self.host.run();
    }

    /// Markers that are under way say what the log has decided.
    fn check_markers(&self) {
        if self.host.sent.is_empty() {
            return;
        }
        let committed = records(&self.host, self.host.high_watermark);
        let decided: Vec<&Transaction> = committed.values().filter_map(|all| all.last()?.as_ref()).collect();
        for marker in self.host.sent.iter().flat_map(|sent| &sent.request.markers) {
            let outcome = if marker.transaction_result { Phase::PrepareCommit } else { Phase::PrepareAbort };
            let is_decided = |it: &&&Transaction| {
                (it.producer_id, it.producer_epoch, it.phase) == (marker.producer_id, marker.producer_epoch, outcome)
            };
            assert!(decided.iter().any(|it| is_decided(&it)), "nothing committed asks for {marker:?}");
        }
    }

    /// Reads the responses, each of which is true.
    fn receive(&mut self) {
        if self.host.replies.is_empty() {
            return;
        }
        let committed = records(&self.host, self.host.high_watermark);
        for requested in std::mem::take(&mut self.asked) {
            let Some(response) = self.host.replies.remove(&requested.token) else {
                self.asked.push(requested);
                continue;
            };
            let Requested { partitions, id, producer, kind, .. } = requested;
            let (errors, reported) = outcome(&response);
            if errors != [ErrorCode::None] {
                continue;
            }
            let last = committed[id].last().expect("a record").as_ref().expect("not removed");
            match kind {
                Kind::Add => {
                    assert_eq!(self.latest.get(id), Some(&producer), "a fenced producer of {id} adds a partition");
                    assert_eq!(last.phase, Phase::Ongoing, "{id} has no transaction");
                    self.added.entry(producer).or_default().extend(partitions);
                }
                Kind::Init => {
                    assert_eq!((last.producer_id, last.producer_epoch), reported, "{id} has another producer")
                }
                Kind::End { committed: was_commit } => {
                    let wanted = if was_commit {
                        [Phase::PrepareCommit, Phase::CompleteCommit]
                    } else {
                        [Phase::PrepareAbort, Phase::CompleteAbort]
                    };
                    assert!(wanted.contains(&last.phase), "{id} ended otherwise: {last:?}");
                    let mut decided = committed[id].iter().rev().flatten().filter(|it| it.phase.is_prepared());
                    let decided = decided.next().expect("a decision");
                    assert!(partitions.is_subset(&decided.partitions), "{partitions:?} ended before: {decided:?}");
                }
            }
            if reported != NEW {
                self.latest.insert(id, reported);
                self.producers.push((id, reported));
            }
        }
    }

    /// Everything works again, and what was decided is done.
    fn heal(&mut self) {
        self.apply(Op::Refuse(false));
        for _ in 0..3 {
            self.host.now.mono = self.host.now.mono + self.host.config.retry_backoff;
            self.host.apply(Event::Tick);
            self.host.run();
            while self.host.high_watermark < self.host.end || !self.host.sent.is_empty() {
                self.apply(Op::Commit(usize::MAX - 1));
                self.apply(Op::Mark { which: 0, answer: Some(true) });
            }
        }
        assert!(self.asked.is_empty(), "a request was forgotten");
        let mut owners: BTreeMap<i64, String> = BTreeMap::new();
        for (id, all) in records(&self.host, self.host.end) {
            let mut before: Option<&Transaction> = None;
            for next in &all {
                let Some(next) = next else {
                    assert!(before.is_some_and(|it| it.phase.is_idle()), "{id} was removed too early");
                    before = None;
                    continue;
                };
                let owner = owners.entry(next.producer_id).or_insert_with(|| id.clone());
                assert_eq!(*owner, id, "two ids have one producer");
                if let Some(before) = before {
                    assert!(before.phase.may_become(next.phase), "{id}: {next:?} after {before:?}");
                    let is_same = before.producer_id == next.producer_id;
                    assert!(!is_same || before.producer_epoch <= next.producer_epoch, "the epoch of {id} went down");
                }
                if next.phase.is_prepared() {
                    self.check_decided(&id, next, &all);
                }
                before = Some(next);
            }
            assert!(all.last().is_some_and(|it| it.as_ref().is_none_or(|it| !it.phase.is_prepared())), "{id} hangs");
        }
    }

    /// A committed decision reached all partitions that exist. The other outcome reached one of them only if another
    /// transaction among `all` records of the id has decided so with the same epoch. That needs one of version 1: its
    /// markers have the epoch of its data, which the markers of the transaction before it may have as well.
    fn check_decided(&self, id: &str, transaction: &Transaction, all: &[Option<Transaction>]) {
        let outcome = transaction.phase == Phase::PrepareCommit;
        let producer = |it: &Transaction| (it.producer_id, it.producer_epoch);
        let is_contrary = |other: &&Transaction| {
            other.phase.is_prepared()
                && other.phase != transaction.phase
                && producer(other) == producer(transaction)
                && other.version.min(transaction.version) < 2
        };
        for partition in transaction.partitions.iter().filter(|partition| *partition.topic == *"a") {
            let marker = |committed| Marker {
                partition: partition.clone(),
                producer_id: transaction.producer_id,
                epoch: transaction.producer_epoch,
                committed,
            };
            assert!(self.markers.contains(&marker(outcome)), "{partition} has no marker of {id}: {transaction:?}");
            let is_shared = all.iter().flatten().filter(is_contrary).any(|other| other.partitions.contains(partition));
            assert_eq!(self.markers.contains(&marker(!outcome)), is_shared, "the other outcome in {partition}");
        }
    }
}

#[test]
fn an_end_of_version_1_shares_its_epoch_with_the_markers_of_version_2_before_it() {
    let mut world = World::new(2);
    let add = || Op::Add { producer: 0, partition: 1 };
    let end = |committed, epoch_each| Op::End { producer: 0, committed, epoch_each };
    for op in [Op::Init { id: 0, goes_on: false }, add(), end(true, true), add(), end(false, false)] {
        world.apply(op);
        world.heal();
    }
    let markers = Vec::from_iter(world.markers.iter().map(|marker| (marker.epoch, marker.committed)));
    assert_eq!(markers, [(1, false), (1, true)]);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    #[test]
    fn transactions_keep_their_promises(level in prop_oneof![Just(0_i16), Just(2)], ops in prop::collection::vec(op(), 1..120)) {
        let mut world = World::new(level);
        for op in ops {
            world.apply(op);
        }
        world.heal();
    }
}
