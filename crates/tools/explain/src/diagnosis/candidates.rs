//! Collects the candidate lines of a failure timeline: everything that happened to the group, transactional id, key,
//! record or partition that the failure is about. The module `line` then chooses among them.

use cluster_checks::event::{Stamped, is_milestone};
use history::hosts::node_id;
use history::{Send, SendRef, Transaction};
use protocol::{ApiKey, TopicPartition};
use runtime::Observation;
use runtime::observation::{ProcessEnd, ReplicaRole};
use transcript::{Exchange, LogLine, Message, Moment};

use super::line::{Line, LineClass, Series, fetches_offset};
use super::run_index::{END_OF_RUN, RunIndex};
use super::subject::{Kind, Subject};
use crate::focus::Focus;

/// The name of the client host that reads all logs back at the end of a run.
const FINAL_READER_HOST: &str = "reader";
/// A failure timeline shows the history of at most this many records.
const MAX_TRACED_RECORDS: usize = 2;
/// The APIs whose messages mention a partition without reading or changing its log.
const APIS_THAT_ONLY_MENTION_PARTITIONS: &[ApiKey] = &[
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

/// The APIs that are called so often that their requests say nothing about a crash.
const IRRELEVANT_TO_CRASHES: &[ApiKey] =
    &[ApiKey::ApiVersions, ApiKey::Fetch, ApiKey::FindCoordinator, ApiKey::Metadata];

/// Collects the lines that may appear in the failure timeline of `subject`.
pub struct Candidates<'a> {
    pub run: &'a RunIndex<'a>,
    pub subject: &'a Subject,
    pub lines: Vec<Line>,
}

impl<'a> Candidates<'a> {
    /// Whether the failure names this host.
    fn is_named(&self, host: &str) -> bool {
        self.subject.hosts.iter().any(|it| it == host)
    }

    /// Gathers the lines of everything that the subject names.
    pub fn gather(&mut self, group: Option<&Focus>, transaction: Option<&Focus>) {
        let Self { run, subject, .. } = *self;
        for focus in group.into_iter().chain(transaction) {
            self.add_coordinator_events(focus);
        }

        // A wrong final state may be due to compaction, so the other records of the same key matter too.
        let is_removed =
            |(partition, offset): &(TopicPartition, i64)| run.cleanings(partition).any(|it| it.removes(*offset));
        let needs_key_history =
            subject.kind == Kind::Result && (transaction.is_none() || subject.records_mentioned.iter().any(is_removed));
        let same_key_records = if needs_key_history { subject.records_with_same_key(run) } else { Vec::new() };
        self.add_key_history(&same_key_records);

        if subject.kind != Kind::Step && subject.kind != Kind::Crash {
            for (partition, offset) in subject.records_mentioned.iter().take(MAX_TRACED_RECORDS) {
                self.add_record_history(partition, *offset);
            }
        }

        match &subject.partition {
            Some(partition) if group.or(transaction).is_none() && same_key_records.is_empty() => {
                self.add_partition_requests(partition)
            }
            Some(partition) if transaction.is_some() => {
                self.add_transitions(&Focus::partition(partition.clone()), false)
            }
            _ => {}
        }
        self.add_host_events();
    }

    /// Adds the requests and records of a group or a transactional id, and what happened to its coordinator's log.
    fn add_coordinator_events(&mut self, focus: &Focus) {
        let Self { run, subject, .. } = *self;
        let is_group = focus.is_group();

        // If a group's failure is about one data partition, the offsets of other partitions are left out.
        let own = subject.partition.clone().filter(|it| is_group && !focus.logs.contains(it));
        let only = own.as_slice();
        let is_about_other_partitions = |partitions: &mut dyn Iterator<Item = &TopicPartition>| {
            let partitions: Vec<_> = partitions.collect();
            !partitions.is_empty() && own.as_ref().is_some_and(|own| !partitions.contains(&own))
        };
        let has_clients = is_group && subject.hosts.iter().any(|host| node_id(host).is_none());

        for exchange in run.transcript.exchanges.iter().filter(|it| focus.has_exchange(it)) {
            let is_offset_api =
                matches!(exchange.api, ApiKey::OffsetCommit | ApiKey::OffsetFetch | ApiKey::TxnOffsetCommit);
            if is_offset_api && is_about_other_partitions(&mut exchange.contents().flat_map(|it| it.partitions())) {
                continue;
            }
            let is_named = !has_clients || self.is_named(&exchange.from);
            let is_routine = match exchange.api {
                ApiKey::FindCoordinator if exchange.success(&[]).is_some() => continue,
                ApiKey::Heartbeat | ApiKey::ConsumerGroupHeartbeat => {
                    exchange.success(&[]).is_some() && exchange.contents().all(|it| it.partitions().next().is_none())
                }
                ApiKey::WriteTxnMarkers | ApiKey::AddPartitionsToTxn => exchange.success(&[]).is_some(),
                ApiKey::DescribeGroups | ApiKey::ConsumerGroupDescribe => subject.is_about_offsets,
                ApiKey::JoinGroup | ApiKey::SyncGroup => subject.is_about_offsets && !has_clients,
                _ => is_offset_api && is_group && !subject.is_about_offsets,
            };
            let class = if is_named && !is_routine { LineClass::Message } else { LineClass::Routine };
            self.lines.push(Line::of_exchange(exchange, only, class));
        }

        let mut records = run.records_of(focus);
        records.retain(|it| it.kind != "OffsetCommit" || !is_about_other_partitions(&mut it.content.partitions()));
        let mut markers = Vec::new();
        for record in &records {
            let class = match record.kind {
                "TargetAssignmentMetadata" | "TargetAssignmentMember" | "MemberMetadata" => LineClass::Routine,
                "OffsetCommit" if is_group && !subject.is_about_offsets => LineClass::Routine,
                _ => LineClass::Record,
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

    /// Adds the compaction passes that removed one of these offsets.
    fn add_cleanings(&mut self, partition: &TopicPartition, offsets: &[i64]) {
        let cleanings = self.run.cleanings(partition).filter(|it| offsets.iter().any(|offset| it.removes(*offset)));
        self.lines
            .extend(cleanings.map(|it| Line::of_cleaning(it, offsets, LineClass::Cleaning).in_series("compacts", "")));
    }

    /// Adds elections, truncations, restarts and INFO log lines. With `includes_all_events`, also adds the other events
    /// of the partition and its replicas, such as ISR changes.
    fn add_transitions(&mut self, focus: &Focus, includes_all_events: bool) {
        let run = self.run;
        for event in focus.logs.iter().flat_map(|log| run.events_of(log)).filter(|it| focus.has_event(it)) {
            let is_named = self.is_named(&event.host);
            let line = |class| Line::of_event(event, class);
            self.lines.push(match &event.what {
                Observation::Truncated { from, to, .. } if from == to => continue,
                Observation::LogOpened { end, .. } if end.0 == 0 && !includes_all_events => continue,
                Observation::GroupState { .. } if !focus.only().is_empty() => continue,
                Observation::ReplicaRole { role: ReplicaRole::Leader, .. }
                | Observation::Truncated { .. }
                | Observation::GroupState { .. } => line(LineClass::Transition),
                Observation::LogOpened { clean: false, .. } if is_named => line(LineClass::Transition),
                Observation::PartitionCommitted { leader, leader_epoch, .. } if leader.is_none() => {
                    line(LineClass::Record).in_series(format!("no leader in {leader_epoch}"), "")
                }
                _ if !includes_all_events => continue,
                Observation::LogFlushed { .. }
                | Observation::Truncating { .. }
                | Observation::ReplicaAssigned { .. } => continue,
                Observation::Served { .. } if self.subject.kind == Kind::Waiting => continue,
                Observation::Served { .. } if is_named => line(LineClass::Routine).in_series("serves", ""),
                Observation::Isr { .. } => {
                    let line = line(LineClass::Transition);
                    Line { series: Some(Series { name: line.text.clone(), outcome: String::new() }), ..line }
                }
                Observation::PartitionCommitted { leader_epoch, isr, .. } => line(LineClass::Transition)
                    .in_series(format!("{leader_epoch} {}", cluster_checks::event::nodes(isr)), ""),
                what if is_milestone(what) && (is_named || self.subject.kind == Kind::Result) => {
                    line(LineClass::Transition)
                }
                _ if is_named => {
                    let line = line(LineClass::Message);
                    let series = line.text.replace(|letter: char| letter.is_ascii_digit(), "");
                    line.in_series(series, &outcome_of(event))
                }
                _ => continue,
            });
        }

        // Log lines about compaction and the ISR are left out, because events already say the same.
        let is_new_information =
            |text: &str| !["log cleaned", "in-sync replicas", "DEBUG"].iter().any(|it| text.contains(it));
        let is_relevant = |line: &LogLine| {
            !line.is_warning
                && is_new_information(&line.text)
                && (focus.only().is_empty() || (includes_all_events && self.is_named(&line.host)))
        };
        let log = run.transcript.log.iter().filter(|it| is_relevant(it) && focus.has_log(it));
        let lines: Vec<Line> = log.map(Line::of_log).collect();
        self.lines.extend(lines);
    }

    /// Adds the requests for a partition. If the subject needs its whole history, also adds the events of the replicas.
    fn add_partition_requests(&mut self, partition: &TopicPartition) {
        let focus = Focus::partition(partition.clone());
        for exchange in
            self.run.transcript.exchanges.iter().filter(|it| !APIS_THAT_ONLY_MENTION_PARTITIONS.contains(&it.api))
        {
            let is_named = self.subject.may_involve(&exchange.from) || self.subject.may_involve(&exchange.to);
            if is_named && focus.has_exchange(exchange) {
                let class =
                    if is_routine_request(exchange, focus.only()) { LineClass::Routine } else { LineClass::Message };
                self.lines.push(Line::of_exchange(exchange, focus.only(), class));
            }
        }
        if self.subject.needs_history() {
            self.add_transitions(&focus, true);
            let deleted = self.run.events.iter().filter(|it| matches!(it.what, Observation::TopicDeleted { .. }));
            self.lines.extend(deleted.filter(|it| focus.has_event(it)).map(|it| Line::of_event(it, LineClass::Pinned)));
        }
    }

    /// Adds the history of one record: the request that produced it, what removed it, and for each relevant consumer
    /// the first Fetch response that returned or skipped it.
    fn add_record_history(&mut self, partition: &TopicPartition, offset: i64) {
        let Self { run, .. } = *self;
        let only = std::slice::from_ref(partition);
        let mut readers = Vec::new();
        for exchange in &run.transcript.exchanges {
            let Some(response_part) = exchange.response.as_ref().and_then(|it| it.content.part(partition)) else {
                continue;
            };
            let requested = exchange.request.content.part(partition);
            match (exchange.api, requested.map(|it| it.batches())) {
                (ApiKey::Produce, Some([batch])) if response_part.error().is_none() => {
                    let base = response_part.number("offset").unwrap_or(-1);
                    if (base..base + i64::from(batch.records)).contains(&offset) {
                        self.lines.push(Line::of_exchange(exchange, only, LineClass::Pinned));
                    }
                }
                (ApiKey::Fetch, _)
                    if self.is_new_reader(exchange, &readers) && fetches_offset(exchange, partition, offset) =>
                {
                    let class =
                        if *exchange.from == *FINAL_READER_HOST { LineClass::Message } else { LineClass::Pinned };
                    self.lines.push(Line::of_exchange(exchange, only, class));
                    readers.push(&*exchange.from);
                }
                _ => {}
            }
        }

        let written = run.transcript.written.iter().filter(|it| it.partition == *partition && it.offset == offset);
        self.lines.extend(written.map(|it| Line::of_written(it, LineClass::Pinned)));
        let removes = |event: &&&Stamped| match event.what {
            Observation::Truncated { from: end, to: start, .. }
            | Observation::LogStart { from: start, to: end, .. } => (start.0..end.0).contains(&offset),
            _ => false,
        };
        self.lines
            .extend(run.events_of(partition).iter().filter(removes).map(|it| Line::of_event(it, LineClass::Record)));
        self.add_cleanings(partition, &[offset]);
    }

    /// Whether the request is from a consumer that matters to the failure, and that is not in `readers` yet.
    fn is_new_reader<'b>(&'b self, exchange: &'b Exchange, readers: &[&str]) -> bool {
        let from = &*exchange.from;
        // A restarted client gets a new number in its name, which differs from that of its host. So compare workloads.
        let load = |host: &'b str| host.rsplit_once('-').map(|(load, _)| load);
        let is_named = load(from).is_some() && self.subject.hosts.iter().any(|it| load(it) == load(from));
        node_id(from).is_none() && (is_named || from == FINAL_READER_HOST) && !readers.contains(&from)
    }

    /// Adds the writes of one key with the outcomes of their transactions, and the compaction passes that kept or
    /// removed those records.
    fn add_key_history(&mut self, records: &[(i64, SendRef<'_>)]) {
        let Self { run, subject, .. } = *self;
        let Some(&(_, Send { partition, key: Some(key), .. })) = records.first() else { return };
        let transactions = run.history.transaction_of_sends();

        for (offset, send) in records {
            let transaction = transactions[send.id as usize].map(|index| &run.history.transactions[index]);
            let mut transaction_text = String::new();
            if let Some(Transaction { id, producer: (producer, _), .. }) = transaction {
                let end = match run.marker_after(*producer, (partition, *offset), END_OF_RUN) {
                    Some(marker) if marker.marker == Some(true) => format!("commits at offset {}", marker.offset),
                    Some(marker) => format!("aborts at offset {}", marker.offset),
                    None => "has no marker".to_owned(),
                };
                transaction_text = format!(", in a transaction of {id} (producer {producer}) that {end}");
            }

            let what = if send.is_tombstone { "a tombstone" } else { "a value" };
            let text = format!("produced {what} for key {key} at {partition} offset {offset}{transaction_text}");
            let class = if subject.records_mentioned.contains(&(partition.clone(), *offset)) {
                LineClass::Pinned
            } else {
                LineClass::Record
            };
            let host = run.history.client(send.load, send.client);
            self.lines.push(Line::new(Moment::end_of(send.done_ns), &host, text, class));

            // Show the producer's previous abort marker, because a faulty log cleaner may apply it to this transaction.
            let markers = transaction.map_or(&[][..], |it| run.markers(it.producer.0, partition));
            let abort = markers.iter().rfind(|it| it.marker == Some(false) && it.offset < *offset);
            if class == LineClass::Pinned
                && let Some(abort) = abort
            {
                self.lines.push(Line::of_written(abort, LineClass::Record));
            }
        }

        let offsets: Vec<i64> = records.iter().map(|(offset, _)| *offset).collect();
        for cleaning in run.cleanings(partition).filter(|it| subject.may_involve(&it.host)) {
            if offsets.iter().any(|offset| cleaning.keeps(*offset) || cleaning.removes(*offset)) {
                let line = Line::of_cleaning(cleaning, &offsets, LineClass::Message);
                let outcome = line.text.split_once(';').map_or("", |(_, outcome)| outcome).to_owned();
                self.lines.push(Line { shows_first: true, ..line.in_series(outcome, "") });
            }
        }
        self.add_transitions(&Focus::partition(partition.clone()), false);
    }

    /// Adds the exits of the processes that the failure names. For a crash that names no partition, also adds metadata
    /// changes and, unless it names a group, the requests that the process received.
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
                lines.push(Line::of_event(event, LineClass::Transition));
            }
        }

        if subject.kind == Kind::Crash && subject.partition.is_none() && subject.group.is_none() {
            for exchange in &run.transcript.exchanges {
                if IRRELEVANT_TO_CRASHES.contains(&exchange.api) || !self.is_named(&exchange.to) {
                    continue;
                }
                let mut line = Line::of_exchange(exchange, &[], LineClass::Message);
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

/// Whether a request is a Fetch or ListOffsets whose response has neither an error nor a diverging epoch.
fn is_routine_request(exchange: &Exchange, only: &[TopicPartition]) -> bool {
    let is_notable = |response: &Message| response.content.error(only).is_some() || response.content.has("diverging");
    matches!(exchange.api, ApiKey::Fetch | ApiKey::ListOffsets) && !exchange.response.as_ref().is_some_and(is_notable)
}

/// The value that must stay the same for events of one kind to be folded into one line as repetitions.
fn outcome_of(event: &Stamped) -> String {
    match &event.what {
        Observation::Appended { leader_epoch, .. }
        | Observation::HighWatermark { leader_epoch, .. }
        | Observation::QuorumAppended { epoch: leader_epoch, .. } => leader_epoch.to_string(),
        what @ Observation::QuorumState { .. } => cluster_checks::event::describe(what),
        _ => String::new(),
    }
}
