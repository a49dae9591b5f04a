//! Writes a history. Fields that have their default are left out.

use std::io::{self, Write};

use collections::{SortedMap, SortedSet};
use protocol::topics::OFFSETS_TOPIC;
use protocol::{CommitOutcome, Offset, Timestamp, TopicPartition};
use serde::Serialize;

use super::words::{CLASSES, FORGETTINGS, KEEPS, PREMISES, PROTOCOLS, UPSETS, VERSION, word_of};
use crate::clients::{GroupAct, GroupStep, Transaction};
use crate::coordinators::GroupFacts;
use crate::ending::StuckClass;
use crate::ids::ClientId;
use crate::premises::MissingPremise;
use crate::run::{Run, ValueName};
use crate::sends::{SendOutcome, SendRef, Value};
use crate::topics::name_of;

/// Writes a history as JSON lines. `out` should have a buffer.
///
/// # Errors
/// Those of `out`.
pub fn write(run: &Run<'_>, mut out: impl Write) -> io::Result<()> {
    // A pipeline reads and writes under one name.
    let mut names = SortedSet::new();
    let unique = |(index, name): (usize, &String)| {
        if names.insert(name.clone()) { name.clone() } else { format!("{name}:{index}") }
    };
    let loads = run.history.loads.iter().map(|load| &load.name).enumerate().map(unique).collect();
    let mut writer = Writer { run, loads, line: Vec::new(), out: &mut out };
    writer.declarations()?;
    writer.records()?;
    writer.groups()?;
    writer.transactions()?;
    writer.read_back()?;
    writer.log_facts()?;
    writer.coordinators()?;
    writer.facts()?;
    writer.end()?;
    out.flush()
}

struct Writer<'a> {
    run: &'a Run<'a>,
    loads: Vec<String>,
    line: Vec<u8>,
    out: &'a mut dyn Write,
}

fn known(timestamp: Timestamp) -> Option<i64> {
    (timestamp != Timestamp::NONE).then_some(timestamp.0)
}

/// A time that is not "never".
fn finite(at_ns: u64) -> Option<u64> {
    (at_ns != u64::MAX).then_some(at_ns)
}

impl Writer<'_> {
    fn begin(&mut self, kind: &str) -> &mut Self {
        self.line.clear();
        self.line.extend([r#"{"type":""#, kind, "\""].iter().flat_map(|part| part.bytes()));
        self
    }

    fn field(&mut self, name: &str, value: impl Serialize) -> &mut Self {
        self.line.extend([",\"", name, "\":"].iter().flat_map(|part| part.bytes()));
        serde_json::to_writer(&mut self.line, &value).expect("numbers, strings and lists");
        self
    }

    fn maybe(&mut self, name: &str, value: Option<impl Serialize>) -> &mut Self {
        match value {
            Some(value) => self.field(name, value),
            None => self,
        }
    }

    fn flag(&mut self, name: &str, is_set: bool) -> &mut Self {
        self.maybe(name, is_set.then_some(true))
    }

    fn client(&mut self, client: ClientId) -> &mut Self {
        self.line.extend(br#","load":"#);
        serde_json::to_writer(&mut self.line, &self.loads[usize::from(client.load)]).expect("a string");
        self.maybe("client", (client.client > 0).then_some(client.client))
    }

    fn partition(&mut self, partition: &TopicPartition) -> &mut Self {
        self.field("topic", &*partition.topic).field("partition", partition.partition)
    }

    fn value(&mut self, value: Value) -> &mut Self {
        let Value::Of(id) = value else { return self.field("value", ()) };
        let run = self.run;
        self.named("value", &run.value_names, id)
    }

    fn named(&mut self, field: &str, names: &[ValueName], number: u64) -> &mut Self {
        match names.get(number as usize) {
            Some(ValueName::Text(text)) => self.field(field, &**text),
            Some(ValueName::Number(name)) => self.field(field, *name),
            None => self.field(field, number),
        }
    }

    fn done(&mut self) -> io::Result<()> {
        self.line.extend(b"}\n");
        self.out.write_all(&self.line)
    }

    fn declarations(&mut self) -> io::Result<()> {
        let Run { setup, history, .. } = self.run;
        self.begin("history").field("version", VERSION).field("keep", word_of(&KEEPS, setup.keep));
        self.flag("all_facts", self.run.log_facts.are_complete);
        self.flag("elr", setup.elr).flag("wrong_clocks", setup.clocks_lie);
        self.maybe("producer_expiration_ms", setup.producers_expire_ms);
        self.maybe("offsets_retention_ms", setup.kept.get(OFFSETS_TOPIC).and_then(|kept| kept.ms)).done()?;

        let infos: SortedMap<&str, _> = setup.topics.iter().map(|topic| (topic.name.as_str(), topic)).collect();
        let mut topics: SortedMap<&str, _> =
            infos.iter().map(|(name, topic)| (*name, (topic.partitions, false))).collect();
        for (partition, gone) in history.partitions.iter().zip(&history.gone) {
            let (count, is_deleted) = topics.entry(&partition.topic).or_insert((0, self.run.log_facts.are_complete));
            *count = (*count).max(partition.partition + 1);
            *is_deleted |= gone;
        }
        for (name, (count, is_deleted)) in topics {
            let info = infos.get(name);
            let kept = setup.kept.get(name_of(name)).copied().unwrap_or_default();
            let tombstones_ms = setup.compacted.get(name_of(name)).copied();
            self.begin("topic").field("name", name).field("partitions", count).flag("deleted", is_deleted);
            self.flag("vanished", !is_deleted && info.is_none());
            self.maybe("replicas", info.map(|info| info.replicas)).maybe("min_isr", info.map(|info| info.min_isr));
            self.maybe("retention_ms", kept.ms).maybe("retention_bytes", kept.bytes);
            self.flag("compacted", tombstones_ms.is_some()).maybe("delete_retention_ms", tombstones_ms);
            self.flag("transactions", setup.is_transacted(&TopicPartition::new(name, 0))).done()?;
        }
        for (index, load) in history.loads.iter().enumerate() {
            let name = self.loads[index].clone();
            self.begin("load").field("name", name.as_str()).flag("idempotent", load.idempotent);
            self.maybe("in_flight", load.produces.then_some(load.in_flight).filter(|requests| *requests > 0));
            self.flag("read_committed", history.reading_committed.iter().any(|load| usize::from(*load) == index));
            if let Some(group) = &load.group {
                self.field("topic", load.topic.as_str()).field("group", group.name.as_str());
                self.field("group_protocol", word_of(&PROTOCOLS, group.is_modern));
                self.field("session_ms", group.session_ns / 1_000_000).flag("paused", history.paused[index]);
            }
            self.done()?;
        }
        Ok(())
    }

    fn records(&mut self) -> io::Result<()> {
        let Run { history, seeks, .. } = self.run;
        for (send, transaction) in history.sends.iter().zip(history.transaction_of_sends()) {
            self.send(send).maybe("transaction", transaction).done()?;
        }
        for (index, read) in history.reads.iter().enumerate() {
            self.begin("read").client(read.client_id()).partition(history.partition_of(read));
            self.field("offset", read.offset.0).value(read.value).field("at_ns", read.at_ns);
            self.flag("seek", seeks.contains(&index)).done()?;
        }
        for latest in &history.latest {
            self.begin("latest").partition(&history.partitions[latest.partition as usize]);
            self.field("offset", latest.offset.0).field("leader_epoch", latest.leader_epoch.0);
            self.field("sent_ns", latest.asked_ns).field("at_ns", latest.at_ns).done()?;
        }
        for deletion in &history.deletions {
            self.begin("deletion").partition(&deletion.partition).field("below", deletion.below.0.max(0));
            self.maybe("done_ns", deletion.answered_ns).done()?;
        }
        Ok(())
    }

    fn send(&mut self, send: SendRef<'_>) -> &mut Self {
        self.begin("send").client(send.client_id()).partition(send.partition).value(Value::Of(send.id));
        match send.outcome {
            SendOutcome::Ok(offset) => {
                self.field("outcome", "ok").maybe("offset", (!offset.is_none()).then_some(offset.0))
            }
            SendOutcome::Failed(code) => self.field("outcome", "failed").field("error", code),
            SendOutcome::Unknown(code) => self.field("outcome", "unknown").field("error", code),
            SendOutcome::Unresolved => self.field("outcome", "pending"),
        };
        self.maybe("due_ns", (send.intended_ns != send.sent_ns).then_some(send.intended_ns));
        self.field("order", send.id).field("sent_ns", send.sent_ns).maybe("done_ns", finite(send.done_ns));
        self.maybe("acks", (send.acks != -1).then_some(send.acks)).field("size", send.size);
        if let Some(key) = send.key {
            let run = self.run;
            self.named("key", &run.key_names, key);
        }
        self.flag("tombstone", send.is_tombstone).maybe("timestamp", known(send.timestamp));
        self.maybe("connection", send.connection.map(|(node, number)| (node.0, number)))
    }

    fn groups(&mut self) -> io::Result<()> {
        let Run { history, groups, .. } = self.run;
        for step in &history.groups {
            self.step(step)
                .client(step.client_id())
                .maybe("generation", (step.epoch != GroupStep::NO_EPOCH).then_some(step.epoch));
            self.field("heard_ns", step.heard_ns).field("at_ns", step.at_ns).done()?;
        }
        for reset in &history.resets {
            self.begin("reset").client(reset.member).partition(&history.partitions[reset.partition as usize]);
            self.field("from", reset.passed.start.0).field("to", reset.passed.end.0);
            self.field("at_ns", reset.at_ns).done()?;
        }
        for (group, offsets) in groups.iter().filter_map(|group| Some((group, group.offsets.as_ref()?))) {
            let rows: Vec<_> = offsets.iter().map(|(it, (offset, _))| (&*it.topic, it.partition, offset.0)).collect();
            self.begin("group_offsets").field("group", group.name.as_str());
            self.field("offsets", rows).field("sent_ns", group.asked_ns).done()?;
        }
        Ok(())
    }

    fn step(&mut self, step: &GroupStep) -> &mut Self {
        let history = &self.run.history;
        let plain = |index: &u32| {
            let partition = &history.partitions[*index as usize];
            (&*partition.topic, partition.partition)
        };
        let with =
            |index: &u32, offset: Option<Offset>| (plain(index).0, plain(index).1, offset.map(|offset| offset.0));
        match &step.what {
            GroupAct::Started => self.begin("member").field("event", "started"),
            GroupAct::Heard => self.begin("member").field("event", "alive"),
            GroupAct::Left => self.begin("member").field("event", "left"),
            GroupAct::Failed(code) => self.begin("member").field("event", "failed").field("error", *code),
            GroupAct::Revoked(list) => {
                self.begin("revoked").field("partitions", Vec::from_iter(list.iter().map(plain)))
            }
            GroupAct::Lost(list) => self.begin("lost").field("partitions", Vec::from_iter(list.iter().map(plain))),
            GroupAct::Assigned { partitions, asked_ns } => {
                let rows: Vec<_> = partitions.iter().map(|(index, offset)| with(index, *offset)).collect();
                self.begin("assigned").field("partitions", rows).field("sent_ns", *asked_ns)
            }
            GroupAct::Committed { offsets, sent_ns, outcome } => {
                let rows: Vec<_> = offsets.iter().map(|(index, offset)| with(index, Some(*offset))).collect();
                self.begin("commit").field("offsets", rows).field("sent_ns", *sent_ns);
                match outcome {
                    CommitOutcome::Done => self.field("outcome", "ok"),
                    CommitOutcome::Refused(error) => self.field("outcome", "failed").field("error", error.code()),
                    CommitOutcome::Unknown => self.field("outcome", "unknown"),
                }
            }
        }
    }

    fn transactions(&mut self) -> io::Result<()> {
        let history = &self.run.history;
        for (name, transaction) in history.transactions.iter().enumerate() {
            let Transaction { id, producer, has_own_epoch, shares_epoch, inputs, bookmark, .. } = transaction;
            self.begin("transaction").field("name", name).client(transaction.client_id());
            self.field("transactional_id", &**id).field("producer", *producer);
            self.flag("version_2", *has_own_epoch).flag("shares_epoch", *shares_epoch);
            self.field("began_ns", transaction.began_ns).maybe("commit_ns", transaction.asked_ns);
            self.maybe("committed_ns", transaction.committed_ns).done()?;
            for input in inputs {
                self.begin("input").field("transaction", name).partition(&history.partitions[input.partition as usize]);
                self.field("offset", input.offset.0).value(input.value).done()?;
            }
            if let Some(bookmark) = bookmark {
                self.begin("transaction_offset").field("transaction", name).field("group", &*bookmark.group);
                self.partition(&bookmark.partition).field("offset", bookmark.written.0);
                self.maybe("overwritten", bookmark.overwritten.map(|offset| offset.0));
                self.maybe("found", bookmark.found.map(|found| found.map(|offset| offset.0))).done()?;
            }
        }
        for takeover in &history.takeovers {
            self.begin("takeover").field("producer", takeover.producer).field("at_ns", takeover.at_ns).done()?;
        }
        Ok(())
    }

    fn read_back(&mut self) -> io::Result<()> {
        let read_back = &self.run.read_back;
        for (views, is_committed) in [(&read_back.partitions, false), (&read_back.committed, true)] {
            for (partition, view) in views {
                self.begin("read_back").partition(partition).flag("read_committed", is_committed);
                self.field("start", view.start.0).field("end", view.end.max(view.start).0);
                self.maybe("incomplete", view.incomplete.as_deref()).done()?;
                for (index, (offset, value)) in view.records.iter().enumerate() {
                    self.begin("record").partition(partition).flag("read_committed", is_committed);
                    self.field("offset", offset.0).value(*value);
                    self.maybe("timestamp", view.times.get(index).map(|time| time.0)).done()?;
                }
                for lookup in &view.lookups {
                    self.begin("lookup").partition(partition).flag("read_committed", is_committed);
                    self.maybe("target", lookup.asked.map(|time| time.0));
                    self.field("offset", lookup.offset.0).field("timestamp", lookup.timestamp.0).done()?;
                }
            }
        }
        Ok(())
    }

    fn log_facts(&mut self) -> io::Result<()> {
        let all = &self.run.log_facts;
        for (partition, facts) in &all.partitions {
            for it in &facts.elections {
                self.begin("election").partition(partition).field("leader_epoch", it.leader_epoch.0);
                self.field("from", it.offsets.start.0).field("to", it.offsets.end.0).field("at_ns", it.at_ns);
                let commits: Vec<_> = it.commits.iter().map(|(it, at_ns)| (it.start.0, it.end.0, at_ns)).collect();
                self.maybe("commits", (!commits.is_empty()).then_some(commits));
                self.flag("unclean", it.is_unclean).done()?;
            }
            for it in &facts.forgotten {
                self.begin("forgotten_producer").client(it.client).partition(partition).field("below", it.below.0);
                self.field("from", it.from.0).field("at_ns", it.at_ns);
                self.field("cause", word_of(&FORGETTINGS, it.cause)).done()?;
            }
            for start in &facts.starts {
                self.begin("log_start").field("node", start.node.0).partition(partition);
                self.field("offset", start.offset.0).field("at_ns", start.at_ns);
                self.maybe("end", start.end.map(|end| end.0));
                self.maybe("requested_below", start.requested_below.map(|below| below.0));
                self.maybe("retention", start.retention.map(|limits| [limits.ms, limits.bytes])).done()?;
            }
            for (at_ns, below) in &facts.cleanings {
                self.begin("compaction").partition(partition).field("below", below.0).field("at_ns", *at_ns).done()?;
            }
            for MissingPremise { premise, offsets } in &facts.missing_premises {
                self.begin("missing_premise").partition(partition).field("premise", word_of(&PREMISES, *premise));
                if *offsets != MissingPremise::ALL_OFFSETS {
                    self.field("from", offsets.start.0).field("to", offsets.end.0);
                }
                self.done()?;
            }
            for (offset, upset) in &facts.lost_markers {
                self.begin("lost_marker").partition(partition).field("offset", offset.0);
                self.field("producer", upset.producer).field("at_ns", upset.at_ns).done()?;
            }
            for (offset, value) in &facts.deleted {
                self.begin("deleted_record").partition(partition).field("offset", offset.0).value(*value).done()?;
            }
        }
        for clock in &all.clocks {
            self.begin("wrong_clock").maybe("node", (!clock.node.is_none()).then_some(clock.node.0));
            self.field("ahead_ns", clock.ahead_ns).field("at_ns", *clock.during.start());
            self.maybe("until_ns", finite(*clock.during.end())).done()?;
        }
        Ok(())
    }

    fn coordinators(&mut self) -> io::Result<()> {
        let run = self.run;
        for (group, facts) in &run.group_facts {
            self.group_facts(group, facts)?;
        }
        for upset in &run.log_facts.upsets {
            self.begin("upset").field("producer", upset.producer).field("by", word_of(&UPSETS, upset.by));
            self.field("at_ns", upset.at_ns).done()?;
        }
        for (name, partition) in &run.homes {
            self.begin("home").field("name", name.as_str()).partition(partition).done()?;
        }
        for partition in &run.log_facts.overloaded {
            self.begin("overload").partition(partition).done()?;
        }
        run.halted.iter().try_for_each(|partition| self.begin("halted").partition(partition).done())
    }

    fn group_fact(&mut self, kind: &str, group: &str, at_ns: u64) -> &mut Self {
        self.begin(kind).field("group", group).field("at_ns", at_ns)
    }

    fn group_facts(&mut self, group: &str, facts: &GroupFacts) -> io::Result<()> {
        for (at_ns, members) in &facts.sizes {
            self.group_fact("group_size", group, *at_ns).field("members", *members).done()?;
        }
        for (partition, expiries) in &facts.expired {
            for (at_ns, offset) in expiries {
                self.group_fact("offset_expiry", group, *at_ns)
                    .partition(partition)
                    .field("offset", offset.0)
                    .done()?;
            }
        }
        for (kind, times) in [("group_expiry", &facts.removed), ("coordinator", &facts.new_coordinators)] {
            times.iter().try_for_each(|at_ns| self.group_fact(kind, group, *at_ns).done())?;
        }
        for (kind, times) in
            [("two_coordinators", &facts.two_coordinators), ("sole_coordinator", &facts.sole_coordinator)]
        {
            for time in times {
                self.group_fact(kind, group, time.start).maybe("until_ns", finite(time.end)).done()?;
            }
        }
        for (time, gained_ns) in &facts.fast_clocks {
            self.group_fact("fast_clock", group, time.start).maybe("until_ns", finite(time.end));
            self.field("gained_ns", *gained_ns).done()?;
        }
        if let Some((timeout_ns, at_ns)) = facts.rebalance_timeout {
            self.group_fact("rebalance_timeout", group, at_ns).field("timeout_ns", timeout_ns).done()?;
        }
        for (kind, events) in
            [("late_heartbeat", &facts.late_heartbeats), ("missed_revocation", &facts.missed_revocations)]
        {
            for (at_ns, client) in events {
                self.group_fact(kind, group, *at_ns).client(*client).done()?;
            }
        }
        for (at_ns, generation) in &facts.classic_generations {
            self.group_fact("classic_generation", group, *at_ns).field("generation", *generation).done()?;
        }
        for rollback in &facts.rollbacks {
            self.group_fact("rollback", group, rollback.elected_ns).field("written_ns", rollback.written_ns);
            self.field("lost_ns", rollback.lost_ns).field("seen_ns", rollback.seen_ns).done()?;
        }
        Ok(())
    }

    fn facts(&mut self) -> io::Result<()> {
        let run = self.run;
        for loss in &run.losses {
            self.begin("loss").field("node", loss.node.0).partition(&loss.partition);
            self.field("from", loss.from.0).field("to", loss.to.0).field("at_ns", loss.at_ns).done()?;
        }
        // A disk may fail by the hundred.
        for (node, at_ns) in run.crashes.iter().collect::<SortedSet<_>>() {
            self.begin("crash").field("node", node.0).maybe("at_ns", finite(*at_ns)).done()?;
        }
        for node in &run.unbootable {
            self.begin("unbootable").field("node", node.0).done()?;
        }
        for stuck in &run.stuck {
            self.begin("stuck").flag("allowed", stuck.allowed);
            if stuck.class != StuckClass::Bug {
                self.field("class", word_of(&CLASSES, stuck.class));
            }
            if let Some(partition) = &stuck.partition {
                self.partition(partition);
            }
            self.field("why", stuck.why.as_str()).done()?;
        }
        Ok(())
    }

    fn end(&mut self) -> io::Result<()> {
        let run = self.run;
        self.begin("end").field("at_ns", run.ended_ns).field("loads_ended_ns", run.loads_ended_ns);
        self.field("groups_ended_ns", run.groups_ended_ns).maybe("read_back_ns", run.read_back.began_ns);
        if let Some(recovery) = run.recovery {
            self.field("healed_ns", recovery.healed_ns).field("recovery_ns", recovery.bound_ns);
            self.field("service_ns", recovery.service_bound_ns);
        }
        self.flag("overloaded", run.overloaded).done()
    }
}
