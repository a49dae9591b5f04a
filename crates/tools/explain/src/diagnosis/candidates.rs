//! Everything that a failure timeline may tell of a group, a transactional id, a key, a record or a partition.

use audit::event::{Stamped, is_milestone};
use history::hosts::node_id;
use history::{Send, SendRef, Transaction};
use protocol::{ApiKey, TopicPartition};
use runtime::Observation;
use runtime::observation::{ProcessEnd, ReplicaRole};
use transcript::{Exchange, LogLine, Message, Moment};

use super::line::{Class, Line, Series, fetches_offset};
use super::run_index::{END, RunIndex};
use super::subject::{Kind, Subject};
use crate::focus::Focus;

/// The host that reads all logs back at the end.
const READER: &str = "reader";
/// The most records whose way a failure timeline tells.
const PLACES_MAX: usize = 2;
/// The requests that name a partition only in passing.
const IN_PASSING: &[ApiKey] = &[
    ApiKey::Metadata,
    ApiKey::CreateTopics,
    ApiKey::OffsetCommit,
    ApiKey::OffsetFetch,
    ApiKey::TxnOffsetCommit,
    ApiKey::SyncGroup,
    ApiKey::ConsumerGroupHeartbeat,
    ApiKey::ConsumerGroupDescribe,
    ApiKey::AddPartitionsToTxn,
    ApiKey::WriteTxnMarkers,
];

/// The requests that say nothing about a crash.
const IRRELEVANT_TO_CRASHES: &[ApiKey] =
    &[ApiKey::ApiVersions, ApiKey::Fetch, ApiKey::FindCoordinator, ApiKey::Metadata];

pub struct Candidates<'a> {
    pub run: &'a RunIndex<'a>,
    pub subject: &'a Subject,
    pub lines: Vec<Line>,
}

impl<'a> Candidates<'a> {
    fn is_named(&self, host: &str) -> bool {
        self.subject.hosts.iter().any(|it| it == host)
    }

    /// Gathers the lines of everything that the subject names.
    pub fn gather(&mut self, group: Option<&Focus>, transaction: Option<&Focus>) {
        let Self { run, subject, .. } = *self;
        for focus in group.into_iter().chain(transaction) {
            self.add_coordinator_events(focus);
        }
        let is_removed =
            |(partition, offset): &(TopicPartition, i64)| run.cleanings(partition).any(|it| it.removes(*offset));
        let is_of_key =
            subject.kind == Kind::Result && (transaction.is_none() || subject.places.iter().any(is_removed));
        let of_key = if is_of_key { subject.of_key(run) } else { Vec::new() };
        self.key(&of_key);
        if subject.kind != Kind::Step && subject.kind != Kind::Crash {
            for (partition, offset) in subject.places.iter().take(PLACES_MAX) {
                self.record(partition, *offset);
            }
        }
        match &subject.partition {
            Some(partition) if group.or(transaction).is_none() && of_key.is_empty() => {
                self.add_partition_requests(partition)
            }
            Some(partition) if transaction.is_some() => {
                self.add_transitions(&Focus::partition(partition.clone()), false)
            }
            _ => {}
        }
        self.add_host_events();
    }

    /// The requests and records of a group or a transactional id, and what happened to the log of its coordinator.
    fn add_coordinator_events(&mut self, focus: &Focus) {
        let Self { run, subject, .. } = *self;
        let is_group = focus.is_group();
        let own = subject.partition.clone().filter(|it| is_group && !focus.logs.contains(it));
        let only = own.as_slice();
        let is_of_others = |partitions: &mut dyn Iterator<Item = &TopicPartition>| {
            let partitions: Vec<_> = partitions.collect();
            !partitions.is_empty() && own.as_ref().is_some_and(|own| !partitions.contains(&own))
        };
        let has_clients = is_group && subject.hosts.iter().any(|host| node_id(host).is_none());
        for exchange in run.transcript.exchanges.iter().filter(|it| focus.has_exchange(it)) {
            let is_of_offsets =
                matches!(exchange.api, ApiKey::OffsetCommit | ApiKey::OffsetFetch | ApiKey::TxnOffsetCommit);
            if is_of_offsets && is_of_others(&mut exchange.contents().flat_map(|it| it.partitions())) {
                continue;
            }
            let is_named = !has_clients || self.is_named(&exchange.from);
            let is_routine = match exchange.api {
                ApiKey::FindCoordinator if exchange.success(&[]).is_some() => continue,
                ApiKey::Heartbeat | ApiKey::ConsumerGroupHeartbeat => {
                    exchange.success(&[]).is_some() && exchange.contents().all(|it| it.partitions().next().is_none())
                }
                ApiKey::WriteTxnMarkers | ApiKey::AddPartitionsToTxn => exchange.success(&[]).is_some(),
                ApiKey::DescribeGroups | ApiKey::ConsumerGroupDescribe => subject.is_of_offsets,
                ApiKey::JoinGroup | ApiKey::SyncGroup => subject.is_of_offsets && !has_clients,
                _ => is_of_offsets && is_group && !subject.is_of_offsets,
            };
            let class = if is_named && !is_routine { Class::Message } else { Class::Routine };
            self.lines.push(Line::of_exchange(exchange, only, class));
        }
        let mut records = run.written(focus);
        records.retain(|it| it.kind != "OffsetCommit" || !is_of_others(&mut it.content.partitions()));
        let mut markers = Vec::new();
        for record in &records {
            let class = match record.kind {
                "TargetAssignmentMetadata" | "TargetAssignmentMember" | "MemberMetadata" => Class::Routine,
                "OffsetCommit" if is_group && !subject.is_of_offsets => Class::Routine,
                _ => Class::Record,
            };
            let line = Line::of_written(record, class);
            let is_plain_commit = record.kind == "OffsetCommit" && record.producer.is_none();
            let outcome = format!("{} {}", record.content.has("tombstone"), record.committed.is_some());
            self.lines.push(if is_plain_commit { line.in_series("commits", &outcome) } else { line });
            if let Some(marker) = run.marker_of(record) {
                self.lines.push(Line::of_written(marker, class));
                markers.push(marker);
            }
        }
        for log in &focus.logs {
            let offsets: Vec<i64> =
                records.iter().chain(&markers).filter(|it| it.partition == *log).map(|it| it.offset).collect();
            self.add_cleanings(log, &offsets);
        }
        self.add_transitions(focus, false);
    }

    /// The cleanings that removed one of these offsets.
    fn add_cleanings(&mut self, partition: &TopicPartition, offsets: &[i64]) {
        let cleanings = self.run.cleanings(partition).filter(|it| offsets.iter().any(|offset| it.removes(*offset)));
        self.lines
            .extend(cleanings.map(|it| Line::of_cleaning(it, offsets, Class::Cleaning).in_series("compacts", "")));
    }

    /// Elections, truncations, restarts and INFO lines. Without `all`, those of followers are left out.
    fn add_transitions(&mut self, focus: &Focus, all: bool) {
        let run = self.run;
        for event in focus.logs.iter().flat_map(|log| run.events_of(log)).filter(|it| focus.has_event(it)) {
            let is_named = self.is_named(&event.host);
            let line = |class| Line::of_event(event, class);
            self.lines.push(match &event.what {
                Observation::Truncated { from, to, .. } if from == to => continue,
                Observation::LogOpened { end, .. } if end.0 == 0 && !all => continue,
                Observation::GroupState { .. } if !focus.only().is_empty() => continue,
                Observation::ReplicaRole { role: ReplicaRole::Leader, .. }
                | Observation::Truncated { .. }
                | Observation::GroupState { .. } => line(Class::Transition),
                Observation::LogOpened { clean: false, .. } if is_named => line(Class::Transition),
                _ if !all => continue,
                Observation::LogFlushed { .. }
                | Observation::Truncating { .. }
                | Observation::ReplicaAssigned { .. } => continue,
                Observation::Served { .. } if self.subject.kind == Kind::Waiting => continue,
                Observation::Served { .. } if is_named => line(Class::Routine).in_series("serves", ""),
                Observation::Isr { .. } => {
                    let line = line(Class::Transition);
                    Line { series: Some(Series { name: line.text.clone(), outcome: String::new() }), ..line }
                }
                Observation::PartitionCommitted { leader_epoch, isr, .. } => {
                    line(Class::Transition).in_series(format!("{leader_epoch} {}", audit::event::nodes(isr)), "")
                }
                what if is_milestone(what) && (is_named || self.subject.kind == Kind::Result) => {
                    line(Class::Transition)
                }
                _ if is_named => {
                    let line = line(Class::Message);
                    let series = line.text.replace(|letter: char| letter.is_ascii_digit(), "");
                    line.in_series(series, &outcome_of(event))
                }
                _ => continue,
            });
        }
        // Other lines say the same as those about cleanings and the ISR.
        let is_news = |text: &str| !["log cleaned", "in-sync replicas", "DEBUG"].iter().any(|it| text.contains(it));
        let is_worth = |line: &LogLine| {
            !line.is_warning && is_news(&line.text) && (focus.only().is_empty() || (all && self.is_named(&line.host)))
        };
        let log = run.transcript.log.iter().filter(|it| is_worth(it) && focus.has_log(it));
        let lines: Vec<Line> = log.map(Line::of_log).collect();
        self.lines.extend(lines);
    }

    /// The requests for a partition, and for a whole history what its replicas did.
    fn add_partition_requests(&mut self, partition: &TopicPartition) {
        let focus = Focus::partition(partition.clone());
        for exchange in self.run.transcript.exchanges.iter().filter(|it| !IN_PASSING.contains(&it.api)) {
            let is_named = self.subject.may_involve(&exchange.from) || self.subject.may_involve(&exchange.to);
            if is_named && focus.has_exchange(exchange) {
                let class = if is_routine_request(exchange, focus.only()) { Class::Routine } else { Class::Message };
                self.lines.push(Line::of_exchange(exchange, focus.only(), class));
            }
        }
        if self.subject.needs_history() {
            self.add_transitions(&focus, true);
            let deleted = self.run.events.iter().filter(|it| matches!(it.what, Observation::TopicDeleted { .. }));
            self.lines.extend(deleted.filter(|it| focus.has_event(it)).map(|it| Line::of_event(it, Class::Pinned)));
        }
    }

    /// Who wrote a record, what removed it, and the first response with it or past it for its readers.
    fn record(&mut self, partition: &TopicPartition, offset: i64) {
        let Self { run, .. } = *self;
        let only = std::slice::from_ref(partition);
        let mut readers = Vec::new();
        for exchange in &run.transcript.exchanges {
            let Some(answer) = exchange.response.as_ref().and_then(|it| it.content.part(partition)) else { continue };
            let asked = exchange.request.content.part(partition);
            match (exchange.api, asked.map(|it| it.batches())) {
                (ApiKey::Produce, Some([batch])) if answer.error().is_none() => {
                    let base = answer.number("offset").unwrap_or(-1);
                    if (base..base + i64::from(batch.records)).contains(&offset) {
                        self.lines.push(Line::of_exchange(exchange, only, Class::Pinned));
                    }
                }
                (ApiKey::Fetch, _)
                    if self.is_new_reader(exchange, &readers) && fetches_offset(exchange, partition, offset) =>
                {
                    let class = if *exchange.from == *READER { Class::Message } else { Class::Pinned };
                    self.lines.push(Line::of_exchange(exchange, only, class));
                    readers.push(&*exchange.from);
                }
                _ => {}
            }
        }
        let written = run.transcript.written.iter().filter(|it| it.partition == *partition && it.offset == offset);
        self.lines.extend(written.map(|it| Line::of_written(it, Class::Pinned)));
        let removes = |event: &&&Stamped| match event.what {
            Observation::Truncated { from: end, to: start, .. }
            | Observation::LogStart { from: start, to: end, .. } => (start.0..end.0).contains(&offset),
            _ => false,
        };
        self.lines.extend(run.events_of(partition).iter().filter(removes).map(|it| Line::of_event(it, Class::Record)));
        self.add_cleanings(partition, &[offset]);
    }

    fn is_new_reader<'b>(&'b self, exchange: &'b Exchange, readers: &[&str]) -> bool {
        let from = &*exchange.from;
        // A client that started over has a further number, which is not that of its host.
        let load = |host: &'b str| host.rsplit_once('-').map(|(load, _)| load);
        let is_named = load(from).is_some() && self.subject.hosts.iter().any(|it| load(it) == load(from));
        node_id(from).is_none() && (is_named || from == READER) && !readers.contains(&from)
    }

    /// The writes of a key with the outcome of their transactions, and the cleanings that changed what a replica has.
    fn key(&mut self, records: &[(i64, SendRef<'_>)]) {
        let Self { run, subject, .. } = *self;
        let Some(&(_, Send { partition, key: Some(key), .. })) = records.first() else { return };
        let transactions = run.history.transaction_of_sends();
        for (offset, send) in records {
            let transaction = transactions[send.id as usize].map(|index| &run.history.transactions[index]);
            let mut within = String::new();
            if let Some(Transaction { id, producer: (producer, _), .. }) = transaction {
                let end = match run.marker(*producer, (partition, *offset), END) {
                    Some(marker) if marker.marker == Some(true) => format!("commits at offset {}", marker.offset),
                    Some(marker) => format!("aborts at offset {}", marker.offset),
                    None => "has no marker".to_owned(),
                };
                within = format!(", in a transaction of {id} (producer {producer}) that {end}");
            }
            let what = if send.is_tombstone { "a tombstone" } else { "a value" };
            let text = format!("produced {what} for key {key} at {partition} offset {offset}{within}");
            let class =
                if subject.places.contains(&(partition.clone(), *offset)) { Class::Pinned } else { Class::Record };
            let host = run.history.client(send.load, send.client);
            self.lines.push(Line::new(Moment::end_of(send.done_ns), &host, text, class));
            // An earlier abort of the producer is what a cleaner may mistake for this transaction's end.
            let markers = transaction.map_or(&[][..], |it| run.markers(it.producer.0, partition));
            let abort = markers.iter().rfind(|it| it.marker == Some(false) && it.offset < *offset);
            if class == Class::Pinned
                && let Some(abort) = abort
            {
                self.lines.push(Line::of_written(abort, Class::Record));
            }
        }
        let offsets: Vec<i64> = records.iter().map(|(offset, _)| *offset).collect();
        for cleaning in run.cleanings(partition).filter(|it| subject.may_involve(&it.host)) {
            if offsets.iter().any(|offset| cleaning.keeps(*offset) || cleaning.removes(*offset)) {
                let line = Line::of_cleaning(cleaning, &offsets, Class::Message);
                let outcome = line.text.split_once(';').map_or("", |(_, outcome)| outcome).to_owned();
                self.lines.push(Line { shows_first: true, ..line.in_series(outcome, "") });
            }
        }
        self.add_transitions(&Focus::partition(partition.clone()), false);
    }

    /// The ends of the processes that a failure names. For a crash without a subject, also what the process received.
    fn add_host_events(&mut self) {
        let Self { run, subject, .. } = *self;
        let mut lines = Vec::new();
        for event in &run.events {
            let is_shown = match &event.what {
                Observation::ProcessEnded { how, .. } => *how != ProcessEnd::Panicked && self.is_named(&event.host),
                Observation::BrokerCommitted { .. } | Observation::PartitionCommitted { .. } => {
                    subject.kind == Kind::Crash && subject.partition.is_none()
                }
                _ => false,
            };
            if is_shown && subject.needs_history() {
                lines.push(Line::of_event(event, Class::Transition));
            }
        }
        if subject.kind == Kind::Crash && subject.partition.is_none() && subject.group.is_none() {
            for exchange in &run.transcript.exchanges {
                if IRRELEVANT_TO_CRASHES.contains(&exchange.api) || !self.is_named(&exchange.to) {
                    continue;
                }
                let mut line = Line::of_exchange(exchange, &[], Class::Message);
                if exchange.api == ApiKey::BrokerHeartbeat {
                    let outcome = exchange.response.as_ref().map(|it| it.content.text(&[])).unwrap_or_default();
                    line = line.in_series(&*exchange.from, &outcome);
                }
                lines.push(line);
            }
        }
        self.lines.extend(lines);
    }
}

/// Whether a request is one that is sent all the time, and its response has no error and no divergence.
fn is_routine_request(exchange: &Exchange, only: &[TopicPartition]) -> bool {
    let is_notable = |response: &Message| response.content.error(only).is_some() || response.content.has("diverging");
    matches!(exchange.api, ApiKey::Fetch | ApiKey::ListOffsets) && !exchange.response.as_ref().is_some_and(is_notable)
}

/// What must stay the same for events of one kind to count as repetitions.
fn outcome_of(event: &Stamped) -> String {
    match &event.what {
        Observation::Appended { leader_epoch, .. }
        | Observation::HighWatermark { leader_epoch, .. }
        | Observation::QuorumAppended { epoch: leader_epoch, .. } => leader_epoch.to_string(),
        what @ Observation::QuorumState { .. } => audit::event::describe(what),
        _ => String::new(),
    }
}
