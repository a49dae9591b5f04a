//! What the checks of one program read: the model with the outcome of every batch, and how the run has ended.

use std::time::Duration;

use collections::{SortedMap, StableSort};
use history::Keep;
use history_checks::StoryLine;
use program_host::Direction;
use protocol::run_time::Time;
use protocol::topics::{OFFSETS_TOPIC, SHARE_GROUPS_TOPIC, TRANSACTIONS_TOPIC};
use report::GroupProtocol;
use report::measure::FaultSpan;
use scenario::Guarantee;

use crate::model::fetches::Fetched;
use crate::model::groups::{Committer, Group, Share};
use crate::model::instances::{Process, Program, is_about};
use crate::model::log::{BatchOutcome, Write};
use crate::model::logs::LogId;
use crate::model::records::RecordId;
use crate::model::sends::Send;
use crate::model::traffic::Traffic;
use crate::subject::Subject;
use crate::words::line;

/// What the checker must know of a run beside its traffic.
#[derive(Clone, Copy, Default)]
pub struct Ending<'a> {
    pub faults: &'a [FaultSpan],
    pub keep: Keep,
    /// The session timeout that the cluster gives to groups of KIP-848.
    pub consumer_session: Duration,
    /// Whether the run was ended early, so that programs could not finish what they had begun.
    pub is_cut_short: bool,
    /// The programs that the scenario allows to do no work.
    pub may_idle: &'a [&'a str],
}

/// A record in a log.
#[derive(Clone, Copy)]
pub(crate) struct StoredRecord<'a> {
    pub log: LogId,
    pub offset: i64,
    pub id: RecordId,
    pub write: &'a Write,
    pub outcome: BatchOutcome,
}

/// A commit that is in the log and not aborted.
#[derive(Clone, Copy)]
pub(crate) struct Effective<'a> {
    /// Since when it holds.
    pub at: Time,
    /// Negative if the offset was deleted.
    pub offset: i64,
    pub committer: Option<&'a Committer>,
}

#[derive(Clone, Copy)]
pub(crate) struct ProgramView<'a> {
    pub traffic: &'a Traffic,
    pub ending: Ending<'a>,
    /// By log and batch.
    pub outcomes: &'a [Vec<BatchOutcome>],
    /// The index of the program.
    pub index: usize,
}

/// How far an incident is from a failure timeline. The least comes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    names_no_host: bool,
    /// Whether it came before the failure timeline's first line.
    is_earlier: bool,
    /// From that line.
    distance: Duration,
}

impl std::ops::Deref for ProgramView<'_> {
    type Target = Traffic;

    fn deref(&self) -> &Traffic {
        self.traffic
    }
}

impl<'a> ProgramView<'a> {
    pub fn program(self) -> &'a Program {
        &self.traffic.instances.programs[self.index]
    }

    pub fn subject(self) -> &'a Subject {
        &self.program().subject
    }

    pub fn name(self) -> &'a str {
        &self.subject().name
    }

    pub fn own_sends(self) -> impl DoubleEndedIterator<Item = &'a Send> {
        self.traffic.sends.of(self.index)
    }

    /// Whether the program has sent a Fetch request for any partition.
    pub fn is_reader(self) -> bool {
        self.fetches.of(self.index).next().is_some()
    }

    /// Whether others have written records to a partition.
    pub fn is_input(self, log: LogId) -> bool {
        self.logs[log].writes.iter().any(|write| !write.records.is_empty() && self.own_send(write).is_none())
    }

    /// Whether a topic has the outputs of its `copies`.
    pub fn is_output(self, topic: &str) -> bool {
        let Some(pipeline) = &self.subject().pipeline else { return false };
        pipeline.names_output(topic)
            || pipeline.allows_any_output() && self.logs.of_topic(topic).all(|log| self.fetched(log).is_none())
    }

    /// Whether it has declared its guarantees for a topic that it writes, and this guarantee is not among them.
    pub fn waives(self, guarantee: Guarantee, topic: &str) -> bool {
        let subject = self.subject();
        let is_declared = match &subject.inputs {
            Some(inputs) => inputs.has_topic(topic),
            None => subject.pipeline.is_none() && subject.effects.is_none() && !subject.promises.is_empty(),
        };
        (is_declared || self.is_output(topic)) && !subject.guarantees(guarantee)
    }

    /// When an input record was written, and each time that the program fetched it.
    pub fn deliveries(self, input: &StoredRecord<'_>) -> Vec<StoryLine> {
        let mut story = vec![line(input.write.at, "", format!("{} is written", self.place(input)))];
        let stretches = self.fetched(input.log).into_iter().flat_map(|fetched| &fetched.stretches);
        for stretch in stretches.filter(|stretch| stretch.offsets.contains(&input.offset)) {
            // Only the start of a stretch has a known time.
            if stretch.at >= input.write.at {
                story.push(self.by(stretch.at, stretch.by, format!("reads from offset {}", stretch.offsets.start)));
            }
        }
        story
    }

    /// When the program last had a visible effect: a stored record, a printed claim or an HTTP call.
    pub fn last_effect_at(self) -> Option<Time> {
        let program = self.program();
        let stored_at = self.own_sends().rev().find_map(Send::done_at);
        let call = program.http.iter().rfind(|(direction, _)| *direction == Direction::Effect);
        stored_at.max(program.said.last().map(|said| said.at)).max(call.map(|(_, call)| call.at))
    }

    /// Whether an input was written before the run began to wait for missing effects. Another program may keep writing
    /// inputs, and the latest of those may be in progress when the programs are stopped.
    pub fn is_due(self, input: &StoredRecord<'_>) -> bool {
        self.catch_up.as_ref().is_none_or(|catch_up| input.write.at <= catch_up.end)
    }

    /// Whether committed offsets do not say how far it has come.
    pub fn keeps_offsets_elsewhere(self) -> bool {
        let subject = self.subject();
        let has_group = self.groups.of(self.index).next().is_some() || self.queues.of(self.index).next().is_some();
        subject.keeps_offsets_elsewhere || (subject.pipeline.is_some() || subject.effects.is_some()) && !has_group
    }

    /// Whether it reads this topic of its inputs in a share group.
    pub fn reads_as_queue(self, topic: &str) -> bool {
        self.queues.of(self.index).any(|(name, queue)| {
            self.subject().group.as_deref().is_none_or(|group| group == name.as_str())
                && queue.programs[&self.index].subscription.contains(topic)
        })
    }

    /// Whether somebody else may read a part of its inputs: another member of one of its groups.
    pub fn shares_inputs(self) -> bool {
        let mut groups = self.groups.of(self.index);
        groups.any(|(_, group)| group.has_others || group.programs.len() > 1)
            || self.queues.of(self.index).next().is_some()
    }

    /// When a partition was added to a topic whose records the program was already reading.
    pub fn added_at(self, log: LogId) -> Option<Time> {
        let created_at = self.logs[log].epochs.values().next()?.at;
        let mut others =
            self.logs.of_topic(self.logs[log].topic()).filter_map(|it| self.fetched(it)?.stretches.first());
        others.any(|first| first.at < created_at).then_some(created_at)
    }

    /// What the program has fetched of a partition.
    pub fn fetched(self, log: LogId) -> Option<&'a Fetched> {
        self.traffic.fetches.all.get(&(self.index, log))
    }

    /// The program's send that brought a batch.
    pub fn own_send(self, write: &Write) -> Option<&'a Send> {
        Some(&self.traffic.sends.all[write.send?]).filter(|send| send.by.program == self.index)
    }

    /// The batch that a leader made of a send, and its outcome.
    pub fn write_of(self, send: &Send) -> Option<(&'a Write, BatchOutcome)> {
        Some((&self.traffic.logs[send.log].writes[send.write?], self.outcomes[send.log][send.write?]))
    }

    /// All records that were ever written to a log. Those that it has are in order of their offsets.
    pub fn written(self, log: LogId) -> impl Iterator<Item = StoredRecord<'a>> {
        assert_eq!(self.traffic.logs[log].writes.len(), self.outcomes[log].len(), "each batch has an outcome");
        let mut writes: Vec<_> = self.traffic.logs[log].writes.iter().zip(&self.outcomes[log]).collect();
        writes.stable_sort_by_key(|(write, _)| write.offsets.start);
        writes.into_iter().flat_map(move |(write, outcome)| {
            let records = write.offsets.clone().zip(write.records.clone());
            records.map(move |(offset, id)| StoredRecord { log, offset, id, write, outcome: *outcome })
        })
    }

    /// The records that a reader of committed records gets, or would get without retention and compaction.
    pub fn visible(self, log: LogId) -> impl Iterator<Item = StoredRecord<'a>> {
        self.written(log).filter(|record| record.outcome.is_visible())
    }

    pub fn has_lost(self, log: LogId) -> bool {
        self.outcomes[log].contains(&BatchOutcome::Lost)
    }

    /// A partition of these topics or of the coordinators that has lost committed records.
    pub fn lossy_partition(self, topics: &[&str]) -> Option<String> {
        for topic in topics.iter().chain(&[OFFSETS_TOPIC, TRANSACTIONS_TOPIC, SHARE_GROUPS_TOPIC]) {
            for log in self.traffic.logs.of_topic(topic) {
                if self.has_lost(log) {
                    return Some(self.logs[log].name());
                }
            }
        }
        None
    }

    /// The commits of a share that are in the log and not aborted, in order.
    pub fn effective(self, share: &'a Share) -> Vec<Effective<'a>> {
        let mut effective = Vec::new();
        for commit in &share.commits {
            let (log, batch) = commit.write;
            if let BatchOutcome::Visible(at) = self.outcomes[log][batch] {
                effective.push(Effective { at, offset: commit.offset, committer: commit.committer.as_ref() });
            }
        }
        effective
    }

    pub fn session(self, group: &Group) -> Duration {
        if group.protocol == GroupProtocol::Consumer { self.ending.consumer_session } else { group.session }
    }

    /// 0 without groups.
    pub fn longest_session(self) -> Duration {
        self.groups.of(self.index).map(|(_, group)| self.session(group)).max().unwrap_or_default()
    }

    /// `orders/2 offset 418 (key a-17)`.
    pub fn place(self, record: &StoredRecord<'_>) -> String {
        format!("{} offset {}{}", self.logs[record.log].name(), record.offset, self.records[record.id].key_words())
    }

    /// A line of a failure timeline about a process.
    pub fn by(self, at: Time, process: Process, text: impl Into<String>) -> StoryLine {
        line(at, self.instances.host(process), text)
    }

    /// A line of a failure timeline about a commit.
    pub fn commit_line(self, commit: Effective<'_>, log: LogId, more: &str) -> StoryLine {
        let host = commit.committer.map_or(self.name(), |it| self.traffic.instances.host(it.by));
        line(commit.at, host, format!("commits {} for {}{more}", commit.offset, self.logs[log].name()))
    }

    /// Adds to a failure timeline the faults and exits that came last before its end, first those that name one of its
    /// hosts.
    pub fn with_incidents(self, mut story: Vec<StoryLine>) -> Vec<StoryLine> {
        const MAX_INCIDENTS: usize = 3;
        const REACH: Duration = Duration::from_secs(5);
        let times = || story.iter().map(|line| Time(line.at_ns));
        let first_at = times().min().unwrap_or(Time::ZERO);
        let last_at = times().max().unwrap_or(Time::ZERO);
        let mut near = SortedMap::new();
        for incident in &self.traffic.instances.incidents {
            let at = Time(incident.at_ns);
            if at + REACH < first_at || at > last_at {
                continue;
            }
            let rank = Rank {
                names_no_host: !story.iter().any(|line| is_about(incident, &line.host)),
                is_earlier: at < first_at,
                distance: at.max(first_at) - at.min(first_at),
            };
            // A fault may strike many messages alike.
            let best = near.entry((&incident.host, &incident.text)).or_insert((rank, incident));
            if rank < best.0 {
                *best = (rank, incident);
            }
        }
        let mut near: Vec<_> = near.into_values().collect();
        near.stable_sort_by_key(|(rank, _)| *rank);
        let mut added = Vec::new();
        for (_, incident) in near {
            if added.len() < MAX_INCIDENTS && !story.contains(incident) {
                added.push(incident.clone());
            }
        }
        story.extend(added);
        story.stable_sort_by_key(|line| line.at_ns);
        story
    }
}
