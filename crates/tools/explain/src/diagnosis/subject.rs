//! Determines what a failure is about: its partition, records, group, transactional id, hosts and times.
//!
//! The sources are the tags of the violated rule, the "clues" (typed values that a rule attaches), and the names in the
//! evidence. A rule's own sentences are searched only for names, such as `b2`, `broker 2` or `orders/0`, so they can be
//! reworded safely. Other text has no clues, and is also searched for keywords. Such text comes from panics, users'
//! checkers, and quoted evidence.

use std::ops::Range;
use std::time::Duration;

use cluster_checks::event::Stamped;
use collections::{SortedMap, StableSort};
use history::hosts::{host_of, node_id, original_of};
use history::topics::named;
use history::{SendOutcome, SendRef, Transaction};
use protocol::run_time::Time;
use protocol::topics::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{NodeId, Offset, TopicPartition};
use report::ViolationRow;
use runtime::Observation;
use sim::catalog::{Clue, NamedRule, Tag};
use transcript::{Content, words};

use super::run_index::{END_OF_RUN, RunIndex};
use super::steps::UNKNOWN_CLIENT;
use crate::focus::{GROUP, TRANSACTION, log_of, metadata_log, names, parse_partition, parse_partition_or_path};

/// The precision of the times in evidence texts.
pub(crate) const EVIDENCE_TIME_PRECISION: Duration = Duration::from_millis(1);

/// How much a check knows about its failure.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub enum Kind {
    /// The check knows the event that violated its guarantee.
    Step,
    /// The check saw only the effect, such as a missing record, and not the event that caused it.
    #[default]
    Result,
    /// Something that had to happen never did.
    Waiting,
    Crash,
}

/// What a failure is about. Its partitions have the topic names that clients use.
#[derive(Default)]
pub struct Subject {
    pub kind: Kind,
    pub partition: Option<TopicPartition>,
    /// The records that the failure mentions, each as a partition and an offset.
    pub records_mentioned: Vec<(TopicPartition, i64)>,
    pub group: Option<String>,
    /// Whether the failure is about offsets or offset commits.
    pub is_about_offsets: bool,
    pub transaction: Option<String>,
    /// The hosts that the failure mentions. The host of the first violation comes first.
    pub hosts: Vec<String>,
    /// The times that the failure mentions.
    pub times: Vec<Time>,
}

impl Subject {
    /// `id` is the id of the check, such as `C-EOS`. `request` is the request that a process was handling when it
    /// crashed.
    pub fn of(run: &RunIndex<'_>, id: &str, failure: &ViolationRow, kind: Kind, request: Option<&Content>) -> Self {
        let mut lines: Vec<_> = failure.story.iter().filter(|line| line.by_check).collect();
        lines.stable_sort_by_key(|line| !line.first_wrong);

        // Collect the text to search. A crash has no rule, so its message is searched for names. A rule's message is
        // not.
        let rule = failure.rule_name().and_then(NamedRule::find);
        let mut text = if rule.is_some() { String::new() } else { format!("{} ; ", failure.claim) };
        for (label, evidence) in &failure.evidence {
            text += &format!("{label} {evidence} ; ");
        }
        for line in lines.iter().filter(|line| rule.is_none() || line.text != failure.claim) {
            text += &format!("{} ; ", line.text);
        }
        let mut quoted = String::new();
        for clue in &failure.clues {
            if let Clue::Quote(quote) = clue {
                quoted += &format!("{quote} ; ");
            }
        }
        let free_words: Vec<&str> = words(if rule.is_some() { &quoted } else { &text }).collect();
        let words: Vec<&str> = words(&text).collect();

        let mut subject =
            Self { kind, partition: failure.partition.as_deref().and_then(parse_partition), ..Self::default() };
        subject.hosts = lines.iter().map(|line| line.host.clone()).filter(|host| host != UNKNOWN_CLIENT).collect();
        subject.read_names(run, &words);
        subject.read_clues(run, failure);
        subject.read_free_text(run, &free_words);

        // Decide from the check's id, the tags and keywords whether a transaction or a group is involved.
        let mentions_any = |any: &[&str]| free_words.iter().any(|word| any.contains(word));
        let has_tag = |tag| rule.is_some_and(|rule| rule.has_tag(tag)) || failure.clues.contains(&Clue::Tag(tag));
        let is_about = |tag, keywords: &[&str]| has_tag(tag) || mentions_any(keywords);
        subject.is_about_offsets = id == "C-EOS"
            || !subject.records_mentioned.is_empty()
            || is_about(Tag::Offsets, &["offset", "offsets", "commit"]);

        let names_coordinator = mentions_any(&["coordinator"]);
        let crashed_in = |subject: &Self, topic: &str| {
            kind == Kind::Crash && names_coordinator && subject.partition.as_ref().is_some_and(|it| it.topic == topic)
        };
        let in_request = |label| if names_coordinator { request?.name(label).map(str::to_owned) } else { None };
        if id.contains("TXN")
            || id == "C-EOS"
            || is_about(Tag::Transaction, &["transaction", "marker"])
            || subject.has_contradicting_marker(run)
            || crashed_in(&subject, TRANSACTIONS_TOPIC)
        {
            subject.transaction = subject.find_name_in(run, &words, TRANSACTION).or_else(|| in_request(TRANSACTION));
            subject.find_transaction(run, &words);
        }

        if id.contains("GRP")
            || id == "C-EOS"
            || is_about(Tag::Group, &["group", "generation"])
            || (is_about(Tag::Member, &["member"]) && subject.find_name_in(run, &words, GROUP).is_some())
            || crashed_in(&subject, OFFSETS_TOPIC)
        {
            subject.group = subject
                .find_name_in(run, &words, GROUP)
                .or_else(|| in_request(GROUP))
                .or_else(|| subject.find_group(run));
        }

        // If no partition is known yet, take that of the request on which a controller crashed, or the metadata log.
        if subject.partition.is_none()
            && mentions_any(&["controller"])
            && mentions_any(&["Request"])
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

    /// Finds the first of these words that is a group id or a transactional id of the run. `label` says which of the
    /// two.
    fn find_name_in(&self, run: &RunIndex<'_>, words: &[&str], label: &'static str) -> Option<String> {
        let all = names(run.transcript, label);
        for (index, &word) in words.iter().enumerate() {
            // A client's host may have the same name as its transactional id, so such a word counts only after the
            // label.
            let is_host = self.hosts.iter().any(|host| host == word);
            let has_label = words[index.saturating_sub(2)..index].iter().any(|before| before.starts_with(label));
            if all.contains(word) && (!is_host || has_label) {
                return Some(word.to_owned());
            }
        }
        None
    }

    /// Whether the failure timeline shows the subject's whole history, and not only what led to one event.
    pub(crate) fn needs_history(&self) -> bool {
        self.kind != Kind::Step || self.group.is_some() || self.transaction.is_some()
    }

    /// Whether the actions of `host` may matter to the failure. They do if the failure names this host, or no node at
    /// all.
    pub(crate) fn may_involve(&self, host: &str) -> bool {
        self.hosts.iter().all(|it| node_id(it).is_none()) || self.hosts.iter().any(|it| it == host)
    }

    /// Adds the hosts that these words name, and sets the partition to the first one named unless it is already known.
    fn read_names(&mut self, run: &RunIndex<'_>, words: &[&str]) {
        for (index, word) in words.iter().enumerate() {
            let client = word.rsplit_once('-').filter(|(_, number)| number.parse::<u16>().is_ok());
            let is_client = client.is_some_and(|(load, _)| run.history.loads.iter().any(|it| it.name == load));
            if is_client || !node_id(original_of(word).unwrap_or(word)).is_none() {
                self.hosts.push((*word).to_owned());
            } else if let Some(named) = parse_leading_partition(run, &words[index..]) {
                self.partition.get_or_insert(named);
            } else if ["node", "broker"].contains(word) {
                self.hosts.extend(words.get(index + 1).and_then(|id| Some(host_of(NodeId(id.parse().ok()?)))));
            }
        }
    }

    /// Adds the times and records that the rule has attached to the violation.
    fn read_clues(&mut self, run: &RunIndex<'_>, failure: &ViolationRow) {
        for clue in &failure.clues {
            match clue {
                Clue::Time(at_ns) => self.times.push(Time(*at_ns)),
                Clue::Record { partition, offset } => {
                    self.add_mentioned_record(partition.as_ref().map(named), offset.0)
                }
                Clue::Gap(gap) => {
                    if let Some(partition) = &self.partition
                        && let Some(offset) = choose_missed_record(run, partition, gap.start.0..gap.end.0)
                    {
                        self.add_mentioned_record(None, offset);
                    }
                }
                Clue::FoundAtEnd
                | Clue::Partition(_)
                | Clue::Group(_)
                | Clue::TransactionalId(_)
                | Clue::Tag(_)
                | Clue::Quote(_) => {}
            }
        }
    }

    /// Adds a record of `partition`, or else of the subject's partition.
    fn add_mentioned_record(&mut self, partition: Option<TopicPartition>, offset: i64) {
        let Some(partition) = partition.or_else(|| self.partition.clone()) else { return };
        let place = (partition, offset);
        if !self.records_mentioned.contains(&place) {
            self.records_mentioned.push(place);
        }
    }

    /// Guesses records and times from text that has no clues: `orders/0 offset 7`, `at 20.114s`.
    fn read_free_text(&mut self, run: &RunIndex<'_>, words: &[&str]) {
        let mut partition = None;
        for (index, word) in words.iter().enumerate() {
            if let Some(named) = parse_leading_partition(run, &words[index..]) {
                partition = Some(named);
            } else if *word == "offset"
                && let Some(offset) = parse_leading_number(&words[index + 1..])
            {
                self.add_mentioned_record(partition.clone(), offset);
            } else if ["at", "since", "from", "until"].contains(word) {
                self.times.extend(words.get(index + 1).and_then(|word| parse_time(word)));
            }
        }
    }

    /// Sets the transactional id from a record or a producer id that the failure mentions. For a record, also adds the
    /// time at which it was written.
    fn find_transaction(&mut self, run: &RunIndex<'_>, words: &[&str]) {
        for (partition, offset) in &self.records_mentioned {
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
            self.transaction = id.or_else(|| self.name_in_coordinator_record(run, TRANSACTION)).map(str::to_owned);
        }
    }

    /// Infers the group from the failure's transaction, from its client hosts, or from the coordinator's records.
    fn find_group(&mut self, run: &RunIndex<'_>) -> Option<String> {
        let history = run.history;
        let is_named = |it: &&Transaction| {
            self.transaction.as_deref() == Some(&it.id)
                && self
                    .times
                    .iter()
                    .any(|at| Duration::from_nanos(at.0.abs_diff(it.began_ns)) < EVIDENCE_TIME_PRECISION)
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
        of_load.or_else(|| self.name_in_coordinator_record(run, GROUP)).map(str::to_owned)
    }

    /// Reads a group id or a transactional id, as `label` says, from a coordinator record in the subject's partition. A
    /// record that the failure mentions is preferred, and otherwise the last record before the failure is used.
    fn name_in_coordinator_record<'a>(&self, run: &RunIndex<'a>, label: &'static str) -> Option<&'a str> {
        if self.kind == Kind::Step {
            return None;
        }
        let until = self.times.iter().max().copied().unwrap_or(Time::NEVER);
        let records = run.transcript.written.iter().filter(|it| Some(&it.partition) == self.partition.as_ref());
        let records = records.filter(|it| Time(it.at.at_ns) <= until && it.content.has(label));
        records
            .max_by_key(|it| self.records_mentioned.contains(&(it.partition.clone(), it.offset)))?
            .content
            .name(label)
    }

    /// Whether a record that the failure mentions has a marker that contradicts the outcome which its producer saw.
    fn has_contradicting_marker(&self, run: &RunIndex<'_>) -> bool {
        for transaction in &run.history.transactions {
            let producer_saw_commit = match (transaction.committed_ns, transaction.asked_ns) {
                (Some(_), _) => true,
                (None, None) => false,
                // The producer asked to commit and never learned the outcome, so either marker is right.
                (None, Some(_)) => continue,
            };
            for id in &transaction.sends {
                let send = run.history.sends.at(*id as usize);
                if let SendOutcome::Ok(Offset(offset)) = send.outcome
                    && self
                        .records_mentioned
                        .iter()
                        .any(|(partition, place)| *partition == *send.partition && *place == offset)
                    && let Some(marker) = run.marker_after(transaction.producer.0, (send.partition, offset), END_OF_RUN)
                    && marker.marker != Some(producer_saw_commit)
                {
                    return true;
                }
            }
        }
        false
    }

    /// If the failure mentions a record in a compacted log, returns all acknowledged records with the same key in that
    /// partition, sorted by offset.
    pub(crate) fn records_with_same_key<'a>(&self, run: &RunIndex<'a>) -> Vec<(i64, SendRef<'a>)> {
        let acknowledged = run.history.sends.iter().filter_map(|send| match send.outcome {
            SendOutcome::Ok(offset) if offset != Offset::NONE && send.key.is_some() => Some((offset.0, send)),
            _ => None,
        });

        let mut compacted =
            self.records_mentioned.iter().filter(|(partition, _)| run.cleanings(partition).next().is_some());
        let own = compacted.find_map(|(partition, place)| {
            acknowledged.clone().rfind(|(offset, send)| send.partition == partition && offset == place)
        });
        let Some((_, own)) = own else { return Vec::new() };

        let mut records: Vec<_> =
            acknowledged.filter(|(_, it)| it.key == own.key && it.partition == own.partition).collect();
        records.stable_sort_by_key(|(offset, _)| *offset);
        records
    }

    /// For a check whose offsets refer to the metadata log: finds the last committed change of the partition up to the
    /// first offset that the failure mentions. Returns `None` if the check already knows the first violation.
    pub(crate) fn find_metadata_commit<'a>(&self, run: &RunIndex<'a>) -> Option<&'a Stamped> {
        if self.kind != Kind::Result {
            return None;
        }
        let (partition, own) = self.records_mentioned.first()?;
        let is_match =
            |event: &&Stamped| matches!(event.what, Observation::PartitionCommitted { offset, .. } if offset.0 <= *own);
        run.events_of(partition).iter().copied().rfind(is_match)
    }

    /// If the partition is still unknown, takes the partition of the last event that the first host reported at `at`.
    pub(crate) fn guess_partition(&mut self, run: &RunIndex<'_>, at: Time) {
        if self.partition.is_none()
            && let Some(host) = self.hosts.first()
        {
            let earlier = run.events.iter().rev().skip_while(|it| Time(it.at_ns) > at);
            let instant = earlier.take_while(|it| Time(it.at_ns) == at);
            self.partition = instant.filter(|it| *it.host == **host).find_map(|it| log_of(&it.what));
        }
    }
}

/// Finds the transactional id to which a producer id was assigned.
fn transactional_id<'a>(run: &RunIndex<'a>, producer: i64) -> Option<&'a str> {
    let record = run.transcript.written.iter().find(|it| it.content.number("producer") == Some(producer))?;
    record.content.name(TRANSACTION)
}

/// Finds the transactional id that wrote the record at an offset, and the time of that write.
fn writer_of<'a>(run: &RunIndex<'a>, partition: &TopicPartition, offset: i64) -> Option<(&'a str, Time)> {
    if let Some(record) = run.transcript.written.iter().rfind(|it| it.partition == *partition && it.offset == offset) {
        let id = record.content.name(TRANSACTION).or_else(|| transactional_id(run, record.producer?.0))?;
        return Some((id, Time(record.at.at_ns)));
    }

    // Several leaders may have written this offset. The first append in the newest epoch is that of the last leader.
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

/// Parses the partition with whose name, directory or topic id these words begin, if the run has such a partition.
fn parse_leading_partition(run: &RunIndex<'_>, words: &[&str]) -> Option<TopicPartition> {
    let named = parse_partition_or_path(words.first()?).or_else(|| parse_topic_id_partition(run, words));
    named.filter(|it| !run.events_of(it).is_empty())
}

/// Chooses, from a gap of offsets that a consumer skipped, the record whose absence compaction is least likely to
/// explain. That is a record other than a tombstone whose key was overwritten latest, or never.
fn choose_missed_record(run: &RunIndex<'_>, partition: &TopicPartition, gap: Range<i64>) -> Option<i64> {
    let mut next_of_key = SortedMap::new();
    let sends = run.history.sends.iter().rev().filter(|send| send.partition == partition);
    let records = sends.filter_map(|send| {
        let SendOutcome::Ok(Offset(offset)) = send.outcome else { return None };
        let next = send.key.and_then(|key| next_of_key.insert(key, offset)).unwrap_or(i64::MAX);
        gap.contains(&offset).then_some(((!send.is_tombstone, next), offset))
    });
    records.max_by_key(|(order, _)| *order).map(|(_, offset)| offset)
}

/// Parses a partition that is given by its topic id, as in `ID partition 3`.
fn parse_topic_id_partition(run: &RunIndex<'_>, words: &[&str]) -> Option<TopicPartition> {
    let [id, "partition", number, ..] = words else { return None };
    run.events.iter().find_map(|event| match &event.what {
        Observation::PartitionCommitted { partition, topic_id, .. } if topic_id.to_string() == *id => {
            parse_partition(&format!("{}/{number}", partition.topic))
        }
        _ => None,
    })
}

/// The number with which these words begin.
fn parse_leading_number(words: &[&str]) -> Option<i64> {
    words.first()?.parse().ok()
}

/// Parses a time with exactly three decimals, such as `20.114s`.
fn parse_time(word: &str) -> Option<Time> {
    let (seconds, millis) = word.strip_suffix('s')?.split_once('.').filter(|(_, millis)| millis.len() == 3)?;
    format!("{seconds}{millis}000000").parse().ok().map(Time)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_offset_is_parsed_only_from_the_first_word_of_an_evidence_text() {
        let offset_in = |text: &str| parse_leading_number(&words(text).collect::<Vec<_>>());
        assert_eq!(offset_in("18204, acked"), Some(18_204));
        assert_eq!(offset_in("18204 of 7"), Some(18_204));
        assert_eq!(offset_in("holds 7"), None);
    }

    #[test]
    fn a_time_in_an_evidence_text_is_parsed_only_if_it_has_three_decimals() {
        assert_eq!(parse_time("20.114s"), Some(Time(20_114_000_000)));
        assert_eq!(parse_time("11.7s"), None);
    }
}
