//! Finds what a failure is about: the names of the run that its claim and its evidence contain, and what these lead to.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use audit::event::Stamped;
use history::hosts::{host_of, node_id, original_of};
use history::{SendOutcome, Transaction};
use protocol::topics::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{NodeId, Offset, TopicPartition};
use report::ViolationRow;
use runtime::Observation;
use transcript::{Content, words};

use super::run_index::{END, RunIndex};
use crate::focus::{GROUP, TRANSACTION, log_of, metadata_log, names, parse_partition};

/// The times in evidence are rounded to this.
pub const ROUNDING: Duration = Duration::from_millis(1);

/// What kind of failure it is.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub enum Kind {
    /// The check knows the event that broke its promise.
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
    /// That of the wrong step is the first.
    pub hosts: Vec<String>,
    pub times: Vec<u64>,
}

impl Subject {
    /// `id` is that of the check. `request` is the one that a process was handling when it crashed.
    pub fn of(run: &RunIndex<'_>, id: &str, failure: &ViolationRow, kind: Kind, request: Option<&Content>) -> Self {
        let mut lines: Vec<_> = failure.story.iter().filter(|line| line.by_check).collect();
        lines.sort_by_key(|line| !line.first_wrong);
        let evidence = failure.evidence.iter().filter(|(label, _)| label != "bound");
        let mut text: String = evidence.flat_map(|(label, text)| [label, " ", text, " ; "]).collect();
        text.extend(lines.iter().flat_map(|line| [&line.text, " ; "]));
        let text = format!("{} ; {text}", failure.claim);
        let words: Vec<&str> = words(&text).collect();
        let mut subject =
            Self { kind, partition: failure.partition.as_deref().and_then(parse_partition), ..Self::default() };
        subject.hosts = lines.iter().map(|line| line.host.clone()).filter(|host| host != "client").collect();
        subject.read(run, &words);
        let says = |any: &[&str]| words.iter().any(|word| any.contains(word));
        subject.is_of_offsets = id == "C-EOS" || says(&["offset", "offsets", "commit"]);
        let home = subject.partition.as_ref().map(|it| it.topic.to_string()).filter(|_| kind == Kind::Crash);
        let is_coordinator = |topic: &str| home.as_deref() == Some(topic) && says(&["coordinator"]);
        let in_request = |label| Some(request?.name(label)?.to_owned()).filter(|_| says(&["coordinator"]));
        let hosts = subject.hosts.clone();
        let named = |label| {
            let all = names(run.transcript, label);
            // A client's host may have the name of its transactional id.
            let is_meant = |index: usize| {
                !hosts.iter().any(|it| it == words[index])
                    || words[index.saturating_sub(2)..index].iter().any(|word| word.starts_with(label))
            };
            (0..words.len())
                .find(|index| all.contains(words[*index]) && is_meant(*index))
                .map(|index| words[index].to_owned())
        };
        if id.contains("TXN")
            || id == "C-EOS"
            || says(&["transaction", "marker"])
            || subject.is_disputed(run)
            || is_coordinator(TRANSACTIONS_TOPIC)
        {
            subject.transaction = named(TRANSACTION).or_else(|| in_request(TRANSACTION));
            subject.find_transaction(run, &words);
        }
        if id.contains("GRP")
            || id == "C-EOS"
            || says(&["group", "generation"])
            || (says(&["member"]) && named(GROUP).is_some())
            || is_coordinator(OFFSETS_TOPIC)
        {
            subject.group = named(GROUP).or_else(|| in_request(GROUP)).or_else(|| subject.find_group(run));
        }
        subject.partition = subject
            .partition
            .or_else(|| request?.partitions().next().filter(|_| says(&["controller"]) && says(&["Request"])).cloned());
        if subject.partition.is_none() && (id.contains("RAFT") || id == "C-META" || says(&["quorum"])) {
            subject.partition = Some(metadata_log());
        }
        subject
    }

    /// Whether the story tells the subject's whole history, and not only what led to one event.
    pub fn needs_history(&self) -> bool {
        self.kind != Kind::Step || self.group.is_some() || self.transaction.is_some()
    }

    /// Whether what a node did may matter: the failure names it, or no node at all.
    pub fn may_involve(&self, host: &str) -> bool {
        self.hosts.iter().all(|it| node_id(it).is_none()) || self.hosts.iter().any(|it| it == host)
    }

    /// Takes hosts, partitions, times and offsets from a text: `offset 7`, or those of a gap, `orders/0: 9 after 5`.
    fn read(&mut self, run: &RunIndex<'_>, words: &[&str]) {
        let mut partition = self.partition.clone();
        for (index, word) in words.iter().enumerate() {
            let client = word.rsplit_once('-').filter(|(_, number)| number.parse::<u16>().is_ok());
            let is_client = client.is_some_and(|(load, _)| run.history.loads.iter().any(|it| it.name == load));
            let of_directory = || word.split('/').find_map(history::hosts::partition_of);
            let named = parse_partition(word).or_else(of_directory).or_else(|| of_topic_id(run, &words[index..]));
            if is_client || !node_id(original_of(word).unwrap_or(word)).is_none() {
                self.hosts.push((*word).to_owned());
            } else if let Some(named) = named.filter(|it| !run.events_of(it).is_empty()) {
                self.partition.get_or_insert_with(|| named.clone());
                let after = words[index..].iter().take(6).position(|word| *word == "after");
                let gap = after
                    .and_then(|after| Some(number(&words[index + after + 1..])? + 1..number(&words[index + 1..])?));
                self.places.extend(gap.and_then(|gap| missed(run, &named, gap)).map(|offset| (named.clone(), offset)));
                partition = Some(named);
            } else if ["node", "broker"].contains(word) {
                self.hosts.extend(words.get(index + 1).and_then(|id| Some(host_of(NodeId(id.parse().ok()?)))));
            } else if *word == "offset" {
                let place = partition.clone().zip(number(&words[index + 1..]));
                self.places.extend(place.filter(|place| !self.places.contains(place)));
            } else if ["at", "since", "from", "until"].contains(word) {
                self.times.extend(words.get(index + 1).and_then(|word| time(word)));
            }
        }
    }

    /// The transactional id of a record or of a producer, and when the transaction of that record was at work.
    fn find_transaction(&mut self, run: &RunIndex<'_>, words: &[&str]) {
        let written = &run.transcript.written;
        let of_producer = |producer: i64| {
            let record = written.iter().find(|it| it.content.number("producer") == Some(producer));
            record?.content.name(TRANSACTION)
        };
        let of_place = |(partition, offset): &(TopicPartition, i64)| {
            if let Some(record) = written.iter().rfind(|it| it.partition == *partition && it.offset == *offset) {
                let id = record.content.name(TRANSACTION).or_else(|| of_producer(record.producer?.0));
                return Some((id?, record.at.at_ns));
            }
            let mut appends = run.events_of(partition).iter().filter_map(|event| match event.what {
                Observation::Appended { base, last, producer, leader_epoch, .. }
                    if (base.0..=last.0).contains(offset) =>
                {
                    Some((std::cmp::Reverse(leader_epoch), event.at_ns, producer))
                }
                _ => None,
            });
            let (_, at_ns, producer) = appends.by_ref().min()?;
            Some((of_producer(producer?.id)?, at_ns))
        };
        let mut found = self.places.iter().filter_map(of_place);
        if let Some((id, at_ns)) = found.find(|(id, _)| self.transaction.as_deref().is_none_or(|own| own == *id)) {
            self.transaction = Some(id.to_owned());
            self.times.push(at_ns);
        }
        let producer = words.windows(2).filter(|pair| pair[0] == "producer").find_map(|pair| pair[1].parse().ok());
        let id = producer.and_then(of_producer).or_else(|| self.last_written(run, TRANSACTION));
        self.transaction = self.transaction.take().or(id.map(str::to_owned));
    }

    /// The group of a transaction, of a client or of a record.
    fn find_group(&mut self, run: &RunIndex<'_>) -> Option<String> {
        let history = run.history;
        let is_named = |it: &&Transaction| {
            self.transaction.as_deref() == Some(&it.id)
                && self.times.iter().any(|at| at.abs_diff(it.began_ns) < 1_000_000)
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
        let until = self.times.iter().max().copied().unwrap_or(u64::MAX);
        let records = run.transcript.written.iter().filter(|it| Some(&it.partition) == self.partition.as_ref());
        let records = records.filter(|it| it.at.at_ns <= until && it.content.has(label) && self.kind != Kind::Step);
        records.max_by_key(|it| self.places.contains(&(it.partition.clone(), it.offset)))?.content.name(label)
    }

    /// Whether the marker behind a record of a place says something else than its producer was told.
    fn is_disputed(&self, run: &RunIndex<'_>) -> bool {
        run.history.transactions.iter().any(|transaction| {
            let told = transaction.committed_ns.map(|_| true).or(transaction.asked_ns.is_none().then_some(false));
            transaction.sends.iter().map(|id| &run.history.sends[*id as usize]).any(|send| {
                let is_own = |it: &&(TopicPartition, i64)| {
                    it.0 == send.partition && send.outcome == SendOutcome::Ok(Offset(it.1))
                };
                let marker = self
                    .places
                    .iter()
                    .find(is_own)
                    .and_then(|it| run.marker(transaction.producer.0, (&it.0, it.1), END));
                marker.is_some_and(|it| told.is_some() && it.marker != told)
            })
        })
    }

    /// The acknowledged records that have the key of a place in a compacted log, by their offsets.
    pub fn of_key<'a>(&self, run: &RunIndex<'a>) -> Vec<(i64, &'a history::Send)> {
        let acknowledged = run.history.sends.iter().filter_map(|send| match send.outcome {
            SendOutcome::Ok(offset) if offset != Offset::NONE && send.key.is_some() => Some((offset.0, send)),
            _ => None,
        });
        let own =
            self.places.iter().filter(|(partition, _)| run.cleanings(partition).next().is_some()).find_map(|place| {
                acknowledged.clone().rfind(|(offset, send)| (&send.partition, offset) == (&place.0, &place.1))
            });
        let Some((_, own)) = own else { return Vec::new() };
        let mut records: Vec<_> =
            acknowledged.filter(|(_, it)| it.key == own.key && it.partition == own.partition).collect();
        records.sort_by_key(|(offset, _)| *offset);
        records
    }

    /// The commit of the partition's state at the metadata offset of the first place, unless the wrong step is known.
    pub fn metadata_record<'a>(&self, run: &RunIndex<'a>) -> Option<&'a Stamped> {
        let (partition, own) = self.places.first().filter(|_| self.kind == Kind::Result)?;
        let is_it =
            |event: &&Stamped| matches!(event.what, Observation::PartitionCommitted { offset, .. } if offset.0 <= *own);
        run.events_of(partition).iter().copied().rfind(is_it)
    }

    /// If nothing names a partition: the one of which a host reported last at an instant.
    pub fn guess_partition(&mut self, run: &RunIndex<'_>, at_ns: u64) {
        let instant = run.events.iter().rev().skip_while(|it| it.at_ns > at_ns).take_while(|it| it.at_ns == at_ns);
        let mut own = instant.filter(|it| self.hosts.first().is_some_and(|host| **host == *it.host));
        self.partition = self.partition.take().or_else(|| own.find_map(|it| log_of(&it.what)));
    }
}

/// The record of a gap whose key was written again last or never, so that compaction is least likely to explain it.
fn missed(run: &RunIndex<'_>, partition: &TopicPartition, gap: Range<i64>) -> Option<i64> {
    let mut next_of_key = BTreeMap::new();
    let sends = run.history.sends.iter().rev().filter(|send| send.partition == *partition);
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

/// `20.114s` in ns.
fn time(word: &str) -> Option<u64> {
    let (seconds, millis) = word.strip_suffix('s')?.split_once('.').filter(|(_, millis)| millis.len() == 3)?;
    format!("{seconds}{millis}000000").parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offsets_and_times_are_read_as_evidence_writes_them() {
        let of = |text: &str| number(&words(text).collect::<Vec<_>>());
        assert_eq!((of("18204, acked"), of("18204 of 7"), of("holds 7")), (Some(18_204), Some(18_204), None));
        assert_eq!((time("20.114s"), time("11.7s")), (Some(20_114_000_000), None));
    }
}
