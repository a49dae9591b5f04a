//! Steps of coordinators and leaders that contradict the states of a transaction or its markers.

use std::collections::BTreeSet;

use protocol::topics::OFFSETS_TOPIC;
use protocol::{ApiKey, TopicPartition};
use runtime::Observation;
use transcript::{Exchange, Moment, Written};

use super::key::orphans;
use super::step::Wrong;
use crate::diagnosis::line::{Class, Line};
use crate::diagnosis::scene::{END, Scene, newest_first};
use crate::focus::{Focus, TRANSACTION};

struct Transactions<'a> {
    scene: &'a Scene<'a>,
    focus: &'a Focus,
    /// The records of the transactional id.
    states: Vec<&'a Written>,
}

/// A batch of the producer that a leader has appended.
struct Append<'a> {
    line: Line,
    partition: &'a TopicPartition,
    producer: i64,
    offsets: std::ops::RangeInclusive<i64>,
}

fn state(record: &Written) -> &str {
    record.content.name("state").unwrap_or("deleted")
}

/// Whether a state commits, if it is a decision.
fn decision(record: &Written) -> Option<bool> {
    let state = state(record);
    (state.ends_with("Commit") || state.ends_with("Abort")).then(|| state.ends_with("Commit"))
}

fn has(record: &Written, partition: &TopicPartition) -> bool {
    record.content.partitions().any(|it| it == partition)
}

pub fn contradictions(scene: &Scene<'_>, focus: &Focus) -> Vec<Wrong> {
    let records = scene.written(focus);
    let states = records.iter().copied().filter(|it| it.producer.is_none()).collect();
    let id = Transactions { scene, focus, states };
    let appends = id.appends();
    let mut found: Vec<Wrong> = id.states.iter().filter_map(|record| id.step(record)).collect();
    found.extend(appends.iter().filter_map(|append| id.append(append)));
    found.extend(appends.iter().filter_map(|append| id.marker(append)));
    for exchange in &scene.transcript.exchanges {
        found.extend(match exchange.api {
            ApiKey::EndTxn if focus.has_exchange(exchange) => id.end(exchange),
            ApiKey::AddPartitionsToTxn if focus.has_exchange(exchange) => id.add(exchange),
            ApiKey::Fetch if exchange.request.content.has("isolation level") => id.fetch(exchange),
            _ => None,
        });
    }
    found
}

impl<'a> Transactions<'a> {
    fn state_at(&self, at: Moment) -> Option<&'a Written> {
        newest_first(&self.states, at).next()
    }

    fn appends(&self) -> Vec<Append<'a>> {
        let mut seen = BTreeSet::new();
        let appends = self.scene.events.iter().filter_map(|event| match &event.what {
            Observation::Appended { partition, base, last, leader_epoch, producer: Some(producer), .. }
                if self.focus.producers.contains(&producer.id)
                    && producer.base_sequence >= 0
                    && partition.topic != OFFSETS_TOPIC
                    && seen.insert((partition, base, leader_epoch)) =>
            {
                Some(Append {
                    line: Line::of_event(event, Class::Pinned),
                    partition,
                    producer: producer.id,
                    offsets: base.0..=last.0,
                })
            }
            _ => None,
        });
        let offsets = self.scene.written(self.focus).into_iter().filter(|it| it.marker.is_none()).filter_map(|it| {
            let line = Line::of_written(it, Class::Pinned);
            Some(Append { line, partition: &it.partition, producer: it.producer?.0, offsets: it.offset..=it.offset })
        });
        let is_leaders = |it: &Append<'_>| self.scene.leads(&it.line.host, it.partition, it.line.at);
        appends.chain(offsets).filter(|it| is_leaders(it) && !self.scene.is_deleted(it.partition)).collect()
    }

    /// A transaction keeps its partitions until it is decided, and is complete when each has a committed marker.
    fn step(&self, record: &Written) -> Option<Wrong> {
        let before = self.state_at(record.at).filter(|_| record.lost.is_none())?;
        let (from, to) = (state(before), state(record));
        let mut partitions = before.content.partitions().filter(|it| !self.scene.is_deleted(it));
        let why = if to == "PrepareAbort" && self.is_unfenced(before, record) {
            "aborts a transaction by itself, and leaves its producer's epoch valid".to_owned()
        } else if from == "Ongoing" {
            format!("writes {to} without {}, which was in the transaction", partitions.find(|it| !has(record, it))?)
        } else if !from.starts_with("Prepare") {
            return None;
        } else if !to.starts_with("Complete") || decision(before) != decision(record) {
            format!("writes {to} after {from}")
        } else {
            let producer = before.content.number("producer")?;
            let is_marked = |partition: &TopicPartition| {
                self.scene
                    .markers(producer, partition)
                    .iter()
                    .any(|it| it.at > before.at && it.is_committed_by(record.at))
            };
            format!("writes {to}, although {} has no committed marker", partitions.find(|it| !is_marked(it))?)
        };
        Some(Wrong::new(Line::of_written(record, Class::Pinned), why, Some(before)))
    }

    /// Whether an abort has the epoch of the state before it, although its producer has not asked for it.
    fn is_unfenced(&self, before: &Written, abort: &Written) -> bool {
        let is_request =
            |it: &Exchange| it.request.content.name("outcome") == Some("abort") && self.focus.has_exchange(it);
        let mut meanwhile = self.scene.transcript.exchanges.iter().filter(|it| {
            it.api == ApiKey::EndTxn
                && it.request.read.is_some_and(|read| read < abort.at)
                && it.response.as_ref().is_none_or(|it| it.sent > abort.at)
        });
        before.content.number("epoch") == abort.content.number("epoch") && !meanwhile.any(is_request)
    }

    /// A leader appends only what belongs to an open transaction.
    fn append(&self, append: &Append<'_>) -> Option<Wrong> {
        let (at, partition) = (append.line.at, append.partition);
        let record = self.state_at(at)?;
        let markers = self.scene.markers(append.producer, partition);
        let is_ended =
            markers.iter().any(|it| it.at > record.at && it.exists_at(at) && it.offset < *append.offsets.start());
        let why = match state(record) {
            state if !has(record, partition) => {
                format!("appends a batch, although the state is {state} without {partition}")
            }
            state if is_ended && state != "Ongoing" => {
                "appends a batch behind the marker of its transaction".to_owned()
            }
            _ => return None,
        };
        Some(Wrong::new(append.line.clone(), why, Some(record)))
    }

    /// The marker behind a batch says what the coordinator has decided, and stays as long as the batch.
    fn marker(&self, append: &Append<'_>) -> Option<Wrong> {
        let place = (append.partition, *append.offsets.end());
        let marker = self.scene.marker(append.producer, place, END)?;
        let record = self.state_at(marker.at)?;
        if decision(record) != marker.marker && marker.at > append.line.at {
            let why =
                format!("ends the batch at offset {} with a marker while the state is {}", place.1, state(record));
            return Some(Wrong::new(Line::of_written(marker, Class::Pinned), why, Some(record)));
        }
        orphans(self.scene, marker, append.offsets.clone())
    }

    /// EndTxn succeeds when its outcome is committed.
    fn end(&self, exchange: &Exchange) -> Option<Wrong> {
        let outcome = exchange.request.content.name("outcome")?;
        self.rests_on(exchange, &format!("the {outcome}"), |record| decision(record) == Some(outcome == "commit"))
    }

    /// AddPartitionsToTxn succeeds when a state with its partitions is committed.
    fn add(&self, exchange: &Exchange) -> Option<Wrong> {
        let request = &exchange.request.content;
        let is_own = request.names(TRANSACTION).count() == 1
            && self.focus.logs.iter().any(|log| self.scene.leads(&exchange.to, log, exchange.request.sent));
        let mut partitions = request.partitions().filter(|it| is_own && !self.scene.is_deleted(it));
        partitions.find_map(|it| {
            self.rests_on(exchange, &format!("that {it} is in the transaction"), |record| has(record, it))
        })
    }

    /// A request that succeeds needs a committed state of which `says` is true.
    fn rests_on(&self, exchange: &Exchange, what: &str, says: impl Fn(&Written) -> bool) -> Option<Wrong> {
        let (read, response) = exchange.success(&[])?;
        let settled = newest_first(&self.states, read).find(|it| it.is_committed_by(read))?;
        let mut since = newest_first(&self.states, response.sent).take_while(|it| it.at >= settled.at);
        if since.any(|it| says(it) && it.is_committed_by(response.sent)) {
            return None;
        }
        let last =
            self.states.iter().rfind(|it| it.at < response.sent && (it.host == exchange.to || it.lost.is_none()))?;
        let why = if says(last) {
            format!("acknowledges {what} before the high watermark has passed the record {}", state(last))
        } else {
            format!("acknowledges {what}, although the last record in its log is {}", state(last))
        };
        Some(Wrong::new(Line::of_exchange(exchange, &[], Class::Pinned), why, Some(last)))
    }

    /// A response for `read_committed` has only decided batches, and lists exactly the aborted ones.
    fn fetch(&self, exchange: &Exchange) -> Option<Wrong> {
        let response = exchange.response.as_ref()?;
        response.content.partitions().filter(|it| !self.scene.is_deleted(it)).find_map(|partition| {
            let part = response.content.part(partition)?;
            let own = part.batches().iter().filter(|it| self.focus.producers.contains(&it.producer.0));
            own.clone().filter(|it| it.is_transactional && it.marker.is_none() && it.records > 0).find_map(|batch| {
                let producer = batch.producer.0;
                let aborted = part.numbers("producer").zip(part.numbers("first offset"));
                let is_listed =
                    aborted.filter(|(id, first)| *id == producer && *first <= batch.base).any(|(_, first)| {
                        !own.clone().any(|it| it.marker == Some(false) && (first..batch.base).contains(&it.base))
                    });
                let marker = self.scene.marker(producer, (partition, batch.last), response.sent);
                let why = match (marker.and_then(|it| it.marker), is_listed) {
                    (None, _) => "although its transaction has no marker yet",
                    (Some(false), false) => "and does not list its transaction as aborted",
                    (Some(true), true) => "and lists its committed transaction as aborted",
                    _ => return None,
                };
                let line = Line::of_exchange(exchange, std::slice::from_ref(partition), Class::Pinned);
                Some(Wrong::new(
                    line,
                    format!("returns {partition} offset {} for read_committed, {why}", batch.base),
                    marker,
                ))
            })
        })
    }
}
