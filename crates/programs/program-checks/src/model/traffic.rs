//! Takes the events, facts and notes of a run, and passes each to the part of the model that it is about.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use collections::SortedMap;
use history::exchanges::LoadExchanges;
use program_host::BridgeEvent;
use protocol::batch::{Batch, ControlRecord, ControlType};
use protocol::messages::{
    CreateTopicsRequest, CreateTopicsResponse, InitProducerIdRequest, MetadataResponse, ProduceRequest,
};
use protocol::run_time::Time;
use protocol::topics::{OFFSETS_TOPIC, SHARE_GROUPS_TOPIC, TRANSACTIONS_TOPIC};
use protocol::{ApiKey, Decoder, ErrorCode, LeaderEpoch, NodeId, Str, TopicPartition, remarks_of};
use runtime::{Fact, Observation, WireMessage};
use scenario::{Avro, Life};

use crate::model::fetches::Fetches;
use crate::model::groups::{Exchange, Groups};
use crate::model::instances::{Instances, Process};
use crate::model::log::{Kind, Write};
use crate::model::logs::{LogId, Logs};
use crate::model::queues::Queues;
use crate::model::records::Records;
use crate::model::sends::Sends;
use crate::subject::Subject;
use crate::words::line;

/// A connection that ends so soon after a broker has read a request may have been closed because of it.
const AT_ONCE: Duration = Duration::from_millis(20);

/// What the programs of a run have done so far. The second topic of a name must be called `NAME~2` in events and facts.
#[derive(Default)]
pub struct Traffic {
    pub(crate) instances: Instances,
    pub(crate) logs: Logs,
    pub(crate) records: Records,
    pub(crate) sends: Sends,
    pub(crate) fetches: Fetches,
    pub(crate) groups: Groups,
    pub(crate) queues: Queues,
    /// From the end of the faults until the programs had caught up. Later inputs need not have an effect.
    pub catch_up: Option<Range<Time>>,
    /// The programs whose missing effects were still arriving when their patience ended.
    pub late_programs: Vec<String>,
    /// The partition of `__transaction_state` that has the records of each transactional id.
    pub transactions: SortedMap<Str, TopicPartition>,
    /// The longest timeout for which a program has asked with each of its transactional ids.
    pub transaction_timeouts: SortedMap<Str, Duration>,
}

impl Traffic {
    /// Follows a host from now on, as an instance of this program.
    pub fn follow(&mut self, subject: Subject, host: &str) {
        let is_new = self.instances.programs.iter().all(|known| known.subject.name != subject.name);
        if is_new && let Some(pipeline) = &subject.pipeline {
            self.records.keep(&pipeline.from, &pipeline.by);
            for topic in &pipeline.to {
                self.records.keep(topic, &pipeline.output_by);
                if let Some(avro) = &pipeline.avro {
                    self.set_avro_schema(topic, avro);
                }
            }
        }
        if is_new {
            for external in subject.externals() {
                for topic in &external.topics {
                    self.records.keep(&topic.value, &external.by);
                }
            }
        }
        if is_new && let Some((topics, by)) = subject.dead_letters() {
            for topic in topics {
                self.records.keep(&topic.value, by);
            }
        }
        if subject.life == Life::Service && !subject.is_guest {
            self.records.samples.get_or_insert_default();
        }
        self.instances.add(subject, host);
    }

    /// A topic that no program creates is compacted.
    pub fn set_compacted(&mut self, topic: &str) {
        self.logs.compacted.insert(topic.to_owned());
    }

    /// The cluster gives this session timeout to share groups.
    pub fn set_share_session(&mut self, session: Duration) {
        self.queues.session = session;
    }

    /// The values of a topic are Avro.
    pub fn set_avro_schema(&mut self, topic: &str, avro: &Avro) {
        self.records.schemas.insert(topic.to_owned(), avro.clone());
    }

    /// The name of each program, and how its requests have ended.
    pub fn exchanges(&self) -> impl Iterator<Item = (&str, &LoadExchanges)> {
        self.instances.programs.iter().map(|program| (program.subject.name.as_str(), &program.exchanges))
    }

    /// Something has happened outside the world.
    pub fn note(&mut self, at: Time, host: &str, what: &BridgeEvent) {
        self.instances.note(at, host, what);
    }

    pub fn event(&mut self, at: Time, host: &Arc<str>, node: NodeId, what: &Observation) {
        match what {
            Observation::ProcessStarted => self.instances.advance_process(host),
            Observation::ProcessEnded { .. } => {
                self.instances.note_cause_of_end(host);
                self.instances.advance_process(host);
                self.sends.forget(host);
            }
            Observation::FaultBegan { what, .. } => self.instances.add_fault(at, what),
            Observation::FaultStruck { label, what } => {
                self.instances.add_fault(at, &format!("{label} hits: {what}"));
            }
            _ => self.logs.observe(at, (host, node), what),
        }
    }

    pub fn fact(&mut self, at: Time, host: &Arc<str>, node: NodeId, what: &Fact) {
        match what {
            Fact::MessageWritten(message) if message.frame.is_answer => self.response_written(at, message),
            Fact::MessageWritten(message) => self.request_written(message),
            Fact::MessageRead(message) if message.frame.is_answer => self.response_read(at, message),
            Fact::MessageRead(message) => self.request_read(at, message),
            Fact::RequestAbandoned(request) => self.abandoned(at, request),
            Fact::Share { group, topic_id, partition, step } => {
                if let Some(log) = self.logs.find((&Str::EMPTY, *topic_id), *partition) {
                    self.queues.record_step(at, group, log, step);
                }
                None
            }
            // A twin of a broker is no node until it takes over.
            Fact::BatchWritten { partition, leader_epoch, base, batch } if !node.is_none() => {
                let log = self.logs.id(partition);
                self.written(at, (host, node), log, (*leader_epoch, base.0), batch)
            }
            _ => None,
        };
    }

    /// The fault `force_error` has written this response in place of the broker's.
    pub fn note_forced_response(&mut self, at: Time, response: &WireMessage) {
        let remarks = remarks_of(response.frame.api, response.version, response.body.clone());
        self.instances.forced_errors.extend(remarks.errors.into_iter().map(|code| (at, code)));
    }

    fn request_written(&mut self, request: &WireMessage) -> Option<()> {
        let by = self.instances.on(&request.route.from)?;
        let program = &mut self.instances.programs[by.program];
        program.requests += 1;
        program.first_request_at.get_or_insert(Time(request.written_ns));
        let is_awaited =
            request.frame.api != ApiKey::Produce || request.decode::<ProduceRequest>().is_some_and(|it| it.acks != 0);
        // It counts as unanswered until its response is read.
        if is_awaited && let Some(timed) = program.exchanges.timed(&request.route.to, request.frame.api) {
            timed.unanswered += 1;
        }
        if matches!(
            request.frame.api,
            ApiKey::Fetch | ApiKey::Heartbeat | ApiKey::ConsumerGroupHeartbeat | ApiKey::ShareGroupHeartbeat
        ) {
            program.asked_at.get_or_insert(Time(request.written_ns));
        }
        self.instances.requests.entry(by).or_default().record_request(request, is_awaited);
        match request.frame.api {
            ApiKey::Produce => self.sends.sent(by, request, &self.logs, &mut self.records),
            ApiKey::Fetch => self.fetches.asked(by, request, &self.logs),
            ApiKey::ShareFetch => self.fetches.asked_in_share_group(by, request, &self.logs),
            ApiKey::EndTxn => self.sends.ending(request),
            ApiKey::InitProducerId => self.note_timeout(request.decode()?),
            _ => None,
        }
    }

    fn note_timeout(&mut self, request: &InitProducerIdRequest) -> Option<()> {
        let asked = Duration::from_millis(request.transaction_timeout_ms.try_into().ok()?);
        let longest = self.transaction_timeouts.entry(request.transactional_id.as_ref()?.detached()).or_default();
        *longest = asked.max(*longest);
        Some(())
    }

    fn request_read(&mut self, at: Time, request: &WireMessage) -> Option<()> {
        let client = self.instances.on(&request.route.from);
        if client.is_some() && request.frame.api == ApiKey::Produce {
            self.sends.arrive(request);
        }
        if let Some(by) = client {
            self.queues.arrive(by, request, &self.logs);
        }
        self.groups.arrive(&Exchange { at, client, request, logs: &self.logs })
    }

    fn response_written(&mut self, at: Time, response: &WireMessage) -> Option<()> {
        let request = response.request.as_deref()?;
        let client = self.instances.on(&response.route.to);
        self.groups.answered(&Exchange { at, client, request, logs: &self.logs }, response);
        self.queues.answered(at, request, response, &self.logs);
        let Process { program: index, .. } = client?;
        let program = &mut self.instances.programs[index];
        program.abandoned.insert((request.frame.api, request.version), None);
        match request.frame.api {
            ApiKey::Produce => self.sends.record_response(request),
            ApiKey::EndTxn => self.sends.ended(index, request, response)?,
            ApiKey::CreateTopics => {
                let request: &CreateTopicsRequest = request.decode()?;
                if request.validate_only {
                    return None;
                }
                for topic in &request.topics {
                    if let Some(policy) = topic.configs.iter().find(|config| config.name == "cleanup.policy")
                        && let Some(value) = &policy.value
                        && value.contains("compact")
                    {
                        self.logs.compacted.insert(topic.name.to_string());
                    }
                }
                for topic in &response.decode::<CreateTopicsResponse>()?.topics {
                    if topic.error_code == 0 {
                        program.created.insert(topic.name.to_string());
                    }
                }
            }
            ApiKey::Metadata => {
                for topic in &response.decode::<MetadataResponse>()?.topics {
                    if topic.error_code == ErrorCode::UnknownTopicOrPartition.code()
                        && let Some(name) = &topic.name
                    {
                        program.unknown_topics.insert(name.detached());
                        program.asked_at.get_or_insert(at);
                    }
                }
            }
            _ => {}
        }
        Some(())
    }

    fn response_read(&mut self, at: Time, response: &WireMessage) -> Option<()> {
        let by = self.instances.on(&response.route.to)?;
        if let Some(request) = &response.request {
            let exchanges = &mut self.instances.programs[by.program].exchanges;
            let api = response.frame.api;
            let remarks = remarks_of(api, response.version, response.body.clone());
            exchanges.record_response(&request.route.to, api, at, at - Time(request.written_ns), &remarks);
            if let Some(timed) = exchanges.timed(&request.route.to, api) {
                timed.unanswered = timed.unanswered.saturating_sub(1);
            }
            if let Some(requests) = self.instances.requests.get_mut(&by) {
                requests.answered(at, request, &remarks.errors);
            }
        }
        match response.frame.api {
            ApiKey::Produce => self.sends.responded(at, response, &self.logs),
            api @ (ApiKey::Fetch | ApiKey::ShareFetch) => {
                if api == ApiKey::Fetch {
                    self.fetches.got(at, by, response, &self.logs);
                } else {
                    self.fetches.acquired(at, by, response, &self.logs, &self.queues);
                }
                let with_records = self.fetches.of(by.program).filter(|(_, fetched)| fetched.advances > 0);
                let since = with_records.map(|(_, fetched)| fetched.farthest.0).min()?;
                self.instances.requests.get_mut(&by)?.has_fetched_all_since(since);
                Some(())
            }
            _ => None,
        }
    }

    fn abandoned(&mut self, at: Time, request: &WireMessage) -> Option<()> {
        let by = self.instances.on(&request.route.from)?;
        // A client that ends does not wait for these responses.
        let is_awaited = request.frame.api != ApiKey::LeaveGroup;
        if is_awaited && at - Time(*request.read_ns.get()?) <= AT_ONCE {
            let abandoned = &mut self.instances.programs[by.program].abandoned;
            *abandoned.entry((request.frame.api, request.version)).or_insert(Some(0)).as_mut()? += 1;
        }
        Some(())
    }

    fn written(
        &mut self,
        at: Time,
        leader: (&Arc<str>, NodeId),
        id: LogId,
        (epoch, base): (LeaderEpoch, i64),
        batch: &Batch,
    ) -> Option<()> {
        let header = &batch.header;
        let log = &self.logs[id];
        let producer = header.producer_id;
        let kind = if header.is_control() {
            let commits = ControlRecord::kind_of(&batch.records().ok()?.next()?.ok()?)? == ControlType::Commit;
            Kind::Marker { producer, commits }
        } else if header.is_transactional() {
            Kind::Transactional { producer }
        } else {
            Kind::Plain
        };
        let offsets = base..base + i64::from(header.last_offset_delta) + 1;
        let mut write = Write { offsets, records: 0..0, epoch, at, kind, send: None };
        match log.topic() {
            _ if header.is_control() => {}
            SHARE_GROUPS_TOPIC => {}
            TRANSACTIONS_TOPIC => {
                self.transactions.extend(transactional_id(batch).map(|id| (id, log.partition.clone())))
            }
            OFFSETS_TOPIC => self.groups.record_append(at, batch, (id, log.writes.len()), &self.logs),
            topic => {
                write.records = self.records.add(topic, batch);
                write.send = self.sends.written((leader.0, id), log.writes.len(), |send| {
                    let is_alike = send.is_idempotent == header.has_producer()
                        && send.transaction.is_none_or(|(own, _)| own == producer);
                    is_alike && self.records.are_equal(&send.records, &write.records)
                });
                if let Some(send) = write.send {
                    self.records.truncate(write.records.start);
                    write.records = self.sends.all[send].records.clone();
                } else {
                    for (record, flaw) in self.records.flaws.range(write.records.clone()) {
                        let offset = base + (record - write.records.start) as i64;
                        let text = format!("{} offset {offset} {flaw}", log.name());
                        self.instances.incidents.push(line(at, "fault", text));
                    }
                }
            }
        }
        self.logs.all[id].write(leader, write);
        Some(())
    }
}

/// The key of a record of `__transaction_state` is its type and the id.
fn transactional_id(batch: &Batch) -> Option<Str> {
    let mut key = Decoder::from(batch.records().ok()?.next()?.ok()?.key?);
    key.i16().ok()?;
    Some(key.string(false).ok()?.detached())
}
