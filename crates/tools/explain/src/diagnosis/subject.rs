//! Finds what a failure is about: from its rule's tags, its clues, its evidence labels, and the names in its evidence.
//!
//! A rule's own sentences are only searched for names, such as `b2`, `broker 2` or `orders/0`, so they can be reworded.
//! Text from elsewhere has no clues and is also searched for keywords: panics, users' checkers, and quoted evidence.

use std::ops::Range;
use std::time::Duration;

use audit::event::Stamped;
use collections::{SortedMap, StableSort};
use history::hosts::{host_of, node_id, original_of};
use history::{SendOutcome, SendRef, Transaction};
use protocol::run_time::Time;
use protocol::topics::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{NodeId, Offset, TopicPartition};
use report::ViolationRow;
use runtime::Observation;
use sim::catalog::{Clue, NamedRule, Tag};
use transcript::{Content, words};

use super::run_index::{END, RunIndex};
use crate::focus::{GROUP, TRANSACTION, log_of, metadata_log, names, parse_partition};

/// The times in evidence are rounded to this.
pub const ROUNDING: Duration = Duration::from_millis(1);

/// The labels of evidence that a rule only quotes: from the protocol fuzzer, or from the analysis of a stall.
const QUOTED: &[&str] = &["request", "expected", "response", "stuck", "class"];

/// What kind of failure it is.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub enum Kind {
    /// The check knows the event that violated its guarantee.
    Step,
    /// The check knows only a result.
    #[default]
    Result,
    /// Something has not happened.
    Waiting,
    Crash,
}

/// Partitions have the names that clients use.
#[derive(Default)]
pub struct Subject {
    pub kind: Kind,
    pub partition: Option<TopicPartition>,
    /// Records by their partition and offset.
    pub places: Vec<(TopicPartition, i64)>,
    pub group: Option<String>,
    /// Whether it is about offsets or their commits.
    pub is_of_offsets: bool,
    pub transaction: Option<String>,
    /// That of the first violation is the first.
    pub hosts: Vec<String>,
    pub times: Vec<Time>,
}

impl Subject {
    /// `id` is that of the check. `request` is the one that a process was handling when it crashed.
    pub fn of(run: &RunIndex<'_>, id: &str, failure: &ViolationRow, kind: Kind, request: Option<&Content>) -> Self {
        let mut lines: Vec<_> = failure.story.iter().filter(|line| line.by_check).collect();
        lines.stable_sort_by_key(|line| !line.first_wrong);

        // A crash has no rule, and its message may contain names. The message of a rule is never searched.
        let rule = failure.rule_name().and_then(NamedRule::find);
        let mut text = if rule.is_some() { String::new() } else { format!("{} ; ", failure.claim) };
        let mut quoted = String::new();
        for (label, evidence) in failure.details() {
            text += &format!("{label} {evidence} ; ");
            if QUOTED.contains(&label.as_str()) {
                quoted += &format!("{evidence} ; ");
            }
        }
        for line in lines.iter().filter(|line| rule.is_none() || line.text != failure.claim) {
            text += &format!("{} ; ", line.text);
        }
        let free_words: Vec<&str> = words(if rule.is_some() { &quoted } else { &text }).collect();
        let words: Vec<&str> = words(&text).collect();
        let mut subject =
            Self { kind, partition: failure.partition.as_deref().and_then(parse_partition), ..Self::default() };
        subject.hosts = lines.iter().map(|line| line.host.clone()).filter(|host| host != "client").collect();
        subject.read_names(run, &words);
        subject.read_clues(run, failure);
        subject.read_free_text(run, &free_words);

        let labels = failure.details().map(|(label, _)| label.as_str());
        let keywords: Vec<&str> = labels.chain(free_words).collect();
        let says = |any: &[&str]| keywords.iter().any(|word| any.contains(word));
        let is_about = |tag, in_evidence: &[&str]| rule.is_some_and(|rule| rule.has_tag(tag)) || says(in_evidence);
        subject.is_of_offsets =
            id == "C-EOS" || !subject.places.is_empty() || is_about(Tag::Offsets, &["offset", "offsets", "commit"]);
        let names_coordinator = says(&["coordinator"]);
        let crashed_in = |subject: &Self, topic: &str| {
            kind == Kind::Crash && names_coordinator && subject.partition.as_ref().is_some_and(|it| it.topic == topic)
        };
        let in_request = |label| if names_coordinator { request?.name(label).map(str::to_owned) } else { None };
        if id.contains("TXN")
            || id == "C-EOS"
            || is_about(Tag::Transaction, &["transaction", "transactional id", "marker"])
            || subject.is_disputed(run)
            || crashed_in(&subject, TRANSACTIONS_TOPIC)
        {
            subject.transaction = subject.name_in(run, &words, TRANSACTION).or_else(|| in_request(TRANSACTION));
            subject.find_transaction(run, &words);
        }
        if id.contains("GRP")
            || id == "C-EOS"
            || is_about(Tag::Group, &["group", "generation"])
            || (is_about(Tag::Member, &["member"]) && subject.name_in(run, &words, GROUP).is_some())
            || crashed_in(&subject, OFFSETS_TOPIC)
        {
            subject.group =
                subject.name_in(run, &words, GROUP).or_else(|| in_request(GROUP)).or_else(|| subject.find_group(run));
        }
        if subject.partition.is_none()
            && says(&["controller"])
            && says(&["Request"])
            && let Some(request) = request
        {
            subject.partition = request.partitions().next().cloned();
        }
        if subject.partition.is_none() && (id.contains("RAFT") || id == "C-META" || is_about(Tag::Quorum, &["quorum"]))
        {
            subject.partition = Some(metadata_log());
        }
        subject
    }

    /// The first of these words that is the name of a group or a transactional id, as `label` says.
    fn name_in(&self, run: &RunIndex<'_>, words: &[&str], label: &'static str) -> Option<String> {
        let all = names(run.transcript, label);
        for (index, &word) in words.iter().enumerate() {
            // A client's host may have the name of its transactional id.
            let is_host = self.hosts.iter().any(|host| host == word);
            let has_label = words[index.saturating_sub(2)..index].iter().any(|before| before.starts_with(label));
            if all.contains(word) && (!is_host || has_label) {
                return Some(word.to_owned());
            }
        }
        None
    }

    /// Whether the failure timeline tells the subject's whole history, and not only what led to one event.
    pub fn needs_history(&self) -> bool {
        self.kind != Kind::Step || self.group.is_some() || self.transaction.is_some()
    }

    /// Whether what a node did may matter: the failure names it, or no node at all.
    pub fn may_involve(&self, host: &str) -> bool {
        self.hosts.iter().all(|it| node_id(it).is_none()) || self.hosts.iter().any(|it| it == host)
    }

    /// Takes the hosts and the first partition that a text names.
    fn read_names(&mut self, run: &RunIndex<'_>, words: &[&str]) {
        for (index, word) in words.iter().enumerate() {
            let client = word.rsplit_once('-').filter(|(_, number)| number.parse::<u16>().is_ok());
            let is_client = client.is_some_and(|(load, _)| run.history.loads.iter().any(|it| it.name == load));
            if is_client || !node_id(original_of(word).unwrap_or(word)).is_none() {
                self.hosts.push((*word).to_owned());
            } else if let Some(named) = partition_named(run, &words[index..]) {
                self.partition.get_or_insert(named);
            } else if ["node", "broker"].contains(word) {
                self.hosts.extend(words.get(index + 1).and_then(|id| Some(host_of(NodeId(id.parse().ok()?)))));
            }
        }
    }

    /// Takes the times and records that the rule has attached to the violation.
    fn read_clues(&mut self, run: &RunIndex<'_>, failure: &ViolationRow) {
        for (label, text) in &failure.evidence {
            match Clue::decode(label, text) {
                Some(Clue::Time(at_ns)) => self.times.push(Time(at_ns)),
                Some(Clue::Record { partition, offset }) => self.add_place(partition.and_then(parse_partition), offset),
                Some(Clue::Gap(gap)) => {
                    if let Some(offset) = self.partition.as_ref().and_then(|partition| missed(run, partition, gap)) {
                        self.add_place(None, offset);
                    }
                }
                _ => {}
            }
        }
    }

    /// Adds a record of `partition`, or else of the subject's partition.
    fn add_place(&mut self, partition: Option<TopicPartition>, offset: i64) {
        let Some(partition) = partition.or_else(|| self.partition.clone()) else { return };
        let place = (partition, offset);
        if !self.places.contains(&place) {
            self.places.push(place);
        }
    }

    /// Guesses records and times from text that has no clues: `orders/0 offset 7`, `at 20.114s`.
    fn read_free_text(&mut self, run: &RunIndex<'_>, words: &[&str]) {
        let mut partition = None;
        for (index, word) in words.iter().enumerate() {
            if let Some(named) = partition_named(run, &words[index..]) {
                partition = Some(named);
            } else if *word == "offset"
                && let Some(offset) = number(&words[index + 1..])
            {
                self.add_place(partition.clone(), offset);
            } else if ["at", "since", "from", "until"].contains(word) {
                self.times.extend(words.get(index + 1).and_then(|word| time(word)));
            }
        }
    }

    /// The transactional id of a record or of a producer, and when the transaction of that record was at work.
    fn find_transaction(&mut self, run: &RunIndex<'_>, words: &[&str]) {
        for (partition, offset) in &self.places {
            if let Some((id, at)) = writer_of(run, partition, *offset)
                && self.transaction.as_deref().is_none_or(|own| own == id)
            {
                self.transaction = Some(id.to_owned());
                self.times.push(at);
                return;
            }
        }
        if self.transaction.is_none() {
            let producer = words.windows(2).filter(|pair| pair[0] == "producer").find_map(|pair| pair[1].parse().ok());
            let id = producer.and_then(|producer| transactional_id(run, producer));
            self.transaction = id.or_else(|| self.last_written(run, TRANSACTION)).map(str::to_owned);
        }
    }

    /// The group of a transaction, of a client or of a record.
    fn find_group(&mut self, run: &RunIndex<'_>) -> Option<String> {
        let history = run.history;
        let is_named = |it: &&Transaction| {
            self.transaction.as_deref() == Some(&it.id)
                && self.times.iter().any(|at| Duration::from_nanos(at.0.abs_diff(it.began_ns)) < ROUNDING)
        };
        if let Some(bookmark) = history.transactions.iter().find(is_named).and_then(|it| it.bookmark.as_ref()) {
            self.partition.get_or_insert_with(|| history::topics::named(&bookmark.partition));
            return Some(bookmark.group.to_string());
        }
        let of_client =
            |host: &str| history.loads.iter().find(|it| Some(&*it.name) == host.rsplit_once('-').map(|it| it.0));
        let of_transaction = history.transactions.iter().find(is_named).and_then(|it| history.group_of(it.load));
        let of_clients = self.hosts.iter().find_map(|host| of_client(host)?.group.as_ref());
        let of_load = of_clients.or(of_transaction).map(|group| group.name.as_str());
        of_load.or_else(|| self.last_written(run, GROUP)).map(str::to_owned)
    }

    /// The name in the record of a place, or in the last one of the partition before the failure.
    fn last_written<'a>(&self, run: &RunIndex<'a>, label: &'static str) -> Option<&'a str> {
        if self.kind == Kind::Step {
            return None;
        }
        let until = self.times.iter().max().copied().unwrap_or(Time::NEVER);
        let records = run.transcript.written.iter().filter(|it| Some(&it.partition) == self.partition.as_ref());
        let records = records.filter(|it| Time(it.at.at_ns) <= until && it.content.has(label));
        records.max_by_key(|it| self.places.contains(&(it.partition.clone(), it.offset)))?.content.name(label)
    }

    /// Whether the marker behind a record of a place says something else than its producer was told.
    fn is_disputed(&self, run: &RunIndex<'_>) -> bool {
        for transaction in &run.history.transactions {
            let told_commit = match (transaction.committed_ns, transaction.asked_ns) {
                (Some(_), _) => true,
                (None, None) => false,
                (None, Some(_)) => continue,
            };
            for id in &transaction.sends {
                let send = run.history.sends.at(*id as usize);
                if let SendOutcome::Ok(Offset(offset)) = send.outcome
                    && self.places.iter().any(|(partition, place)| *partition == *send.partition && *place == offset)
                    && let Some(marker) = run.marker(transaction.producer.0, (send.partition, offset), END)
                    && marker.marker != Some(told_commit)
                {
                    return true;
                }
            }
        }
        false
    }

    /// The acknowledged records that have the key of a place in a compacted log, by their offsets.
    pub fn of_key<'a>(&self, run: &RunIndex<'a>) -> Vec<(i64, SendRef<'a>)> {
        let acknowledged = run.history.sends.iter().filter_map(|send| match send.outcome {
            SendOutcome::Ok(offset) if offset != Offset::NONE && send.key.is_some() => Some((offset.0, send)),
            _ => None,
        });
        let mut compacted = self.places.iter().filter(|(partition, _)| run.cleanings(partition).next().is_some());
        let own = compacted.find_map(|(partition, place)| {
            acknowledged.clone().rfind(|(offset, send)| send.partition == partition && offset == place)
        });
        let Some((_, own)) = own else { return Vec::new() };
        let mut records: Vec<_> =
            acknowledged.filter(|(_, it)| it.key == own.key && it.partition == own.partition).collect();
        records.stable_sort_by_key(|(offset, _)| *offset);
        records
    }

    /// The commit of the partition's state at the metadata offset of the first place, unless the first violation is
    /// known.
    pub fn metadata_record<'a>(&self, run: &RunIndex<'a>) -> Option<&'a Stamped> {
        if self.kind != Kind::Result {
            return None;
        }
        let (partition, own) = self.places.first()?;
        let is_it =
            |event: &&Stamped| matches!(event.what, Observation::PartitionCommitted { offset, .. } if offset.0 <= *own);
        run.events_of(partition).iter().copied().rfind(is_it)
    }

    /// If nothing names a partition: the one of which a host reported last at an instant.
    pub fn guess_partition(&mut self, run: &RunIndex<'_>, at: Time) {
        if self.partition.is_none()
            && let Some(host) = self.hosts.first()
        {
            let earlier = run.events.iter().rev().skip_while(|it| Time(it.at_ns) > at);
            let instant = earlier.take_while(|it| Time(it.at_ns) == at);
            self.partition = instant.filter(|it| *it.host == **host).find_map(|it| log_of(&it.what));
        }
    }
}

/// The transactional id that has had a producer id.
fn transactional_id<'a>(run: &RunIndex<'a>, producer: i64) -> Option<&'a str> {
    let record = run.transcript.written.iter().find(|it| it.content.number("producer") == Some(producer))?;
    record.content.name(TRANSACTION)
}

/// The transactional id of the record at an offset, and when that record was written.
fn writer_of<'a>(run: &RunIndex<'a>, partition: &TopicPartition, offset: i64) -> Option<(&'a str, Time)> {
    if let Some(record) = run.transcript.written.iter().rfind(|it| it.partition == *partition && it.offset == offset) {
        let id = record.content.name(TRANSACTION).or_else(|| transactional_id(run, record.producer?.0))?;
        return Some((id, Time(record.at.at_ns)));
    }
    // The first append in the newest epoch is that of the last leader that wrote there.
    let mut newest_epoch = None;
    let mut writer = None;
    for event in run.events_of(partition) {
        if let Observation::Appended { base, last, producer, leader_epoch, .. } = event.what
            && (base.0..=last.0).contains(&offset)
            && Some(leader_epoch) > newest_epoch
        {
            newest_epoch = Some(leader_epoch);
            writer = producer.map(|producer| (producer.id, Time(event.at_ns)));
        }
    }
    let (producer, at) = writer?;
    Some((transactional_id(run, producer)?, at))
}

/// The partition of the run with whose name, directory or topic id these words begin.
fn partition_named(run: &RunIndex<'_>, words: &[&str]) -> Option<TopicPartition> {
    let word = words.first()?;
    let of_directory = || word.split('/').find_map(history::hosts::partition_of);
    let named = parse_partition(word).or_else(of_directory).or_else(|| of_topic_id(run, words));
    named.filter(|it| !run.events_of(it).is_empty())
}

/// The record of a gap whose key was written again last or never, so that compaction is least likely to explain it.
fn missed(run: &RunIndex<'_>, partition: &TopicPartition, gap: Range<i64>) -> Option<i64> {
    let mut next_of_key = SortedMap::new();
    let sends = run.history.sends.iter().rev().filter(|send| send.partition == partition);
    let records = sends.filter_map(|send| {
        let SendOutcome::Ok(Offset(offset)) = send.outcome else { return None };
        let next = send.key.and_then(|key| next_of_key.insert(key, offset)).unwrap_or(i64::MAX);
        gap.contains(&offset).then_some(((!send.is_tombstone, next), offset))
    });
    records.max_by_key(|(order, _)| *order).map(|(_, offset)| offset)
}

/// The partition that these words name by the id of its topic: `ID partition 3`.
fn of_topic_id(run: &RunIndex<'_>, words: &[&str]) -> Option<TopicPartition> {
    let [id, "partition", number, ..] = words else { return None };
    run.events.iter().find_map(|event| match &event.what {
        Observation::PartitionCommitted { partition, topic_id, .. } if topic_id.to_string() == *id => {
            parse_partition(&format!("{}/{number}", partition.topic))
        }
        _ => None,
    })
}

/// The number with which these words begin.
fn number(words: &[&str]) -> Option<i64> {
    words.first()?.parse().ok()
}

/// Reads `20.114s`.
fn time(word: &str) -> Option<Time> {
    let (seconds, millis) = word.strip_suffix('s')?.split_once('.').filter(|(_, millis)| millis.len() == 3)?;
    format!("{seconds}{millis}000000").parse().ok().map(Time)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offsets_and_times_are_read_as_evidence_writes_them() {
        let of = |text: &str| number(&words(text).collect::<Vec<_>>());
        assert_eq!((of("18204, acked"), of("18204 of 7"), of("holds 7")), (Some(18_204), Some(18_204), None));
        assert_eq!((time("20.114s"), time("11.7s")), (Some(Time(20_114_000_000)), None));
    }
}
