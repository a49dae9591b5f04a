//! Finds the share-partitions that a fact, a record or a message is about, and gives each to its rules.

use std::collections::BTreeMap;
use std::sync::Arc;

use check::Tally;
use protocol::messages as m;
use protocol::run_time::Time;
use protocol::{ApiKey, Decoder, ErrorCode, Offset, Str, TopicPartition, Uuid};
use runtime::{Fact, ShareStep, WireMessage};

use crate::event::MessageTimes;
use crate::rules::exchange::Exchange;
use crate::rules::judge::Promise;
use crate::rules::ruling::{OrSkip, Ruling, Skip, Unknown};
use crate::rules::shares::deliveries::{self, Acquired};
use crate::rules::shares::drains::{self, End};
use crate::rules::shares::spans::{ALL, Spans, inclusive};
use crate::rules::shares::state::{Acknowledging, Action, Key, Leader, SharePartition};
use crate::rules::shares::subject::{Step, Subject};
use crate::rules::shares::{acknowledgements, coordinator, offsets, progress, responses};
use crate::rules::write::{RecordKey, Write};

#[derive(Default)]
pub struct Shares(BTreeMap<Key, SharePartition>);

/// Takes the acknowledgements of a ShareFetch or a ShareAcknowledge request, whose parts differ only in their types.
macro_rules! acknowledge {
    ($shares:ident, $step:ident, $message:ident, $request:ty) => {{
        let request: &$request = $message.decode().or_undecoded()?;
        let group = request.group_id.as_ref().or_no_item()?;
        let member = request.member_id.as_ref().or_no_item()?;
        for topic in &request.topics {
            for part in &topic.partitions {
                let mut actions = Spans::default();
                for it in &part.acknowledgement_batches {
                    let offsets = inclusive(it.first_offset, it.last_offset);
                    acknowledgements::add_actions(&mut actions, offsets, &it.acknowledge_types);
                }
                if actions.end() > 0 {
                    let key = Key::new(group, topic.topic_id, part.partition_index);
                    $shares.acknowledging($step, &key, $message, member, actions);
                }
            }
        }
    }};
}

impl Shares {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn follows(fact: &Fact) -> bool {
        use ApiKey::*;
        let api = match fact {
            Fact::MessageRead(message) if !message.frame.is_answer => message.frame.api,
            Fact::MessageWritten(message) if message.frame.is_answer => message.frame.api,
            _ => return matches!(fact, Fact::Share { .. }),
        };
        matches!(api, ShareFetch | ShareAcknowledge | AlterShareGroupOffsets | DescribeShareGroupOffsets)
            || matches!(api, InitializeShareGroupState | ReadShareGroupState | WriteShareGroupState)
    }

    fn of<'a>(&mut self, step: Step<'a>, key: &Key) -> (Subject<'a>, &mut SharePartition) {
        let share = self.0.entry(key.clone()).or_default();
        (Subject::new(step, key, share), share)
    }

    /// Takes a fact that it [follows](Self::follows).
    pub fn observe_fact(&mut self, step: Step<'_>, fact: &Fact) -> Ruling {
        match fact {
            Fact::Share { group, topic_id, partition, step: what } => {
                self.stepped(step, &Key::new(group, *topic_id, *partition), what)
            }
            Fact::MessageRead(request) => self.request_read(step, request),
            Fact::MessageWritten(response) => self.answered(step, response),
            _ => Err(Skip::NoItem),
        }
    }

    /// Takes a record of `__share_group_state`.
    pub fn write(&mut self, step: Step<'_>, write: &Write<'_>) -> Ruling {
        let RecordKey { kind, name, rest } = write.key()?;
        let mut rest = Decoder::from(rest);
        let key = Key::new(&name, rest.uuid().ok().or_undecoded()?, rest.i32().ok().or_undecoded()?);
        let (subject, share) = self.of(step, &key);
        share.home = Some(write.home.clone());
        coordinator::written(&subject, share, kind, write)
    }

    /// A replica of `__share_group_state` has moved its start.
    pub fn pruned(&self, step: Step<'_>, home: &TopicPartition, start: Offset) -> Ruling {
        let judge = step.judge.or_no_item()?;
        let replica = judge.node.replicas.get(home).filter(|replica| replica.role.now().leads()).or_no_item()?;
        let (_, view) = judge.log_of(Promise::ShareReplay, replica)?;
        for (key, share) in self.0.iter().filter(|(_, share)| share.home.as_ref() == Some(home)) {
            judge.count(coordinator::pruned(&Subject::new(step, key, share), share, view, start));
        }
        Ok(())
    }

    /// Looks for what is overdue.
    pub fn tick(&mut self, step: Step<'_>) {
        for (key, share) in &mut self.0 {
            let subject = Subject::new(step, key, share);
            if let Some(leader) = share.leaders.get_mut(step.host) {
                progress::judge_releases(&subject, leader);
            }
        }
    }

    pub fn finish(&self, end: End<'_>, tally: &mut Tally) {
        for drain in &end.run.history.queues.drains {
            let shares = Vec::from_iter(self.0.iter().filter(|(key, _)| key.group.as_str() == drain.group));
            drains::judge(end, drain, &shares, tally);
        }
    }

    fn stepped(&mut self, step: Step<'_>, key: &Key, what: &ShareStep) -> Ruling {
        let (subject, share) = self.of(step, key);
        if let ShareStep::Loaded { leader_epoch, state_epoch, start } = *what {
            share.leaders.remove(step.host);
            let known = share.terms.iter_mut().rfind(|(id, _)| id.state_epoch == state_epoch);
            let (id, term) = known.or_unjudged(Promise::ShareReplay, Unknown::Past)?;
            term.loaded_start = term.loaded_start.max(start.0);
            share.leaders.insert(Arc::clone(step.host), Leader::new(*id, leader_epoch, start.0, step.now));
        }
        let Some((leader, term)) = share.leader_on(step.host) else {
            let is_item = matches!(what, ShareStep::Acquired { .. });
            return Err(if is_item { Skip::Unjudged(Promise::ShareDone, Unknown::Past) } else { Skip::NoItem });
        };
        match what {
            ShareStep::Acquired { member, offsets, delivery_count, limits } => {
                let offsets = offsets.start.0..offsets.end.0;
                let acquired = Acquired { member, offsets, count: *delivery_count, limits: *limits };
                deliveries::acquired(&subject, leader, term, &acquired);
            }
            ShareStep::SessionEnded { member } => progress::session_ended(&subject, leader, member),
            ShareStep::WriteBegan { offsets } => {
                leader.writes += 1;
                for range in offsets {
                    leader.unreleased.remove(range.start.0..range.end.0);
                    leader.writing.set(range.start.0..range.end.0, ());
                }
            }
            ShareStep::WriteEnded { .. } => {
                leader.writes = leader.writes.saturating_sub(1);
                leader.writing = Spans::default();
            }
            ShareStep::Dropped => leader.is_dropped = true,
            _ => {}
        }
        Ok(())
    }

    fn request_read(&mut self, step: Step<'_>, message: &WireMessage) -> Ruling {
        match message.frame.api {
            ApiKey::ShareFetch => acknowledge!(self, step, message, m::ShareFetchRequest),
            ApiKey::ShareAcknowledge => acknowledge!(self, step, message, m::ShareAcknowledgeRequest),
            ApiKey::InitializeShareGroupState => {
                let request: &m::InitializeShareGroupStateRequest = message.decode().or_undecoded()?;
                for topic in &request.topics {
                    for part in &topic.partitions {
                        let key = Key::new(&request.group_id, topic.topic_id, part.partition);
                        self.0.entry(key).or_default().asked_state_epochs.insert(part.state_epoch);
                    }
                }
            }
            ApiKey::ReadShareGroupState => {
                let request: &m::ReadShareGroupStateRequest = message.decode().or_undecoded()?;
                for topic in &request.topics {
                    for part in &topic.partitions {
                        let key = Key::new(&request.group_id, topic.topic_id, part.partition);
                        self.0.entry(key).or_default().asked_leader_epochs.insert(part.leader_epoch);
                    }
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn acknowledging(
        &mut self,
        step: Step<'_>,
        key: &Key,
        message: &WireMessage,
        member: &Str,
        actions: Spans<Action>,
    ) {
        if let Some((leader, term)) = self.0.get_mut(key).and_then(|share| share.leader_on(step.host)) {
            let mut request = Acknowledging { member: member.detached(), actions, targets: Vec::new() };
            acknowledgements::aim(&mut request, ALL, &mut leader.deliveries, term, step.now);
            if request.targets.iter().any(|target| target.action == Action::Renew) {
                leader.locked_at = step.now;
            }
            leader.requests.insert((message.route.connection, message.correlation_id), request);
        }
    }

    /// The share-partitions of a group.
    fn of_group(&mut self, group: &Str) -> impl Iterator<Item = (&Key, &mut SharePartition)> {
        self.0.iter_mut().filter(move |(key, _)| key.group == *group)
    }

    fn answered(&mut self, step: Step<'_>, response: &WireMessage) -> Ruling {
        let request = response.request.as_deref().or_no_item()?;
        let read_at = request.read_at().or_no_item()?;
        let step = Step { judge: step.judge.map(|judge| judge.answering(request)), ..step };
        match request.frame.api {
            ApiKey::ShareFetch => self.fetched(step, request, response.decode().or_undecoded()?, read_at),
            ApiKey::ShareAcknowledge => {
                let asked: &m::ShareAcknowledgeRequest = request.decode().or_undecoded()?;
                let mut codes = BTreeMap::new();
                for topic in &response.decode::<m::ShareAcknowledgeResponse>().or_undecoded()?.responses {
                    for part in &topic.partitions {
                        codes.insert((topic.topic_id, part.partition_index), part.error_code);
                    }
                }
                self.acknowledged(step, asked.group_id.as_ref().or_no_item()?, request, &codes)
            }
            _ => {
                let judge = step.judge.filter(|judge| judge.node.started_at <= read_at).or_no_item()?;
                self.coordinated(step, &Exchange { judge, request, response, read_at, free_at: read_at })
            }
        }
    }

    /// `codes` has the result for each topic and partition. A response with an error of its own has none.
    fn acknowledged(
        &mut self,
        step: Step<'_>,
        group: &Str,
        message: &WireMessage,
        codes: &BTreeMap<(Uuid, i32), i16>,
    ) -> Ruling {
        let read_at = message.read_at().or_no_item()?;
        let id = (message.route.connection, message.correlation_id);
        for (key, share) in self.of_group(group) {
            if let Some(request) = share.leaders.get_mut(step.host).and_then(|leader| leader.requests.remove(&id))
                && let Some(code) = codes.get(&(key.topic_id, key.partition))
            {
                let subject = Subject::new(step, key, share);
                let leader = share.leader_on(step.host).or_no_item()?;
                acknowledgements::answered(&subject, leader, &request, read_at, ErrorCode::from_code(*code));
            }
        }
        Ok(())
    }

    fn fetched(
        &mut self,
        step: Step<'_>,
        message: &WireMessage,
        response: &m::ShareFetchResponse,
        read_at: Time,
    ) -> Ruling {
        let request: &m::ShareFetchRequest = message.decode().or_undecoded()?;
        let group = request.group_id.as_ref().or_no_item()?;
        let member = request.member_id.as_ref().or_no_item()?;
        let mut codes = BTreeMap::new();
        let mut is_empty = response.throttle_time_ms == 0;
        for topic in &response.responses {
            for data in &topic.partitions {
                codes.insert((topic.topic_id, data.partition_index), data.acknowledge_error_code);
                is_empty &= data.error_code == 0 && data.acquired_records.is_empty();
                if data.acquired_records.is_empty() {
                    continue;
                }
                let (subject, share) = self.of(step, &Key::new(group, topic.topic_id, data.partition_index));
                let Some((leader, term)) = share.leader_on(step.host) else {
                    subject.unjudged(Promise::ShareTrue, Unknown::Past);
                    continue;
                };
                responses::judge_records(&subject, term, data, read_at);
                if leader.loaded_at < read_at {
                    responses::judge_acquired(&subject, leader, term, member, data);
                }
            }
        }
        self.acknowledged(step, group, message, &codes)?;
        if response.error_code != 0 {
            return Ok(());
        }
        let session = (Arc::clone(step.host), member.detached());
        self.change_session(group, &session, request);
        let wants_records = request.max_wait_ms > 0 && request.max_records > 0 && request.max_bytes > 0;
        if is_empty && wants_records && request.share_session_epoch >= 0 {
            for (key, share) in self.of_group(group).filter(|(_, share)| share.sessions.contains(&session)) {
                let subject = Subject::new(step, key, share);
                if let Some((leader, term)) = share.leader_on(step.host) {
                    progress::got_nothing(&subject, leader, term, read_at);
                }
            }
        }
        Ok(())
    }

    fn change_session(&mut self, group: &Str, session: &(Arc<str>, Str), request: &m::ShareFetchRequest) {
        if request.share_session_epoch == 0 {
            for (_, share) in self.of_group(group) {
                share.sessions.remove(session);
            }
        }
        for topic in &request.topics {
            for part in &topic.partitions {
                if let Some(share) = self.0.get_mut(&Key::new(group, topic.topic_id, part.partition_index)) {
                    share.sessions.insert(session.clone());
                }
            }
        }
        for topic in &request.forgotten_topics_data {
            for partition in &topic.partitions {
                if let Some(share) = self.0.get_mut(&Key::new(group, topic.topic_id, *partition)) {
                    share.sessions.remove(session);
                }
            }
        }
    }

    /// Takes a response of a share coordinator or a group coordinator.
    fn coordinated(&mut self, step: Step<'_>, x: &Exchange<'_>) -> Ruling {
        match x.request.frame.api {
            ApiKey::ReadShareGroupState => {
                let (request, response) = x.decode::<m::ReadShareGroupStateRequest>()?;
                for topic in &response.results {
                    for result in topic.partitions.iter().filter(|result| result.error_code == 0) {
                        let key = Key::new(&request.group_id, topic.topic_id, result.partition);
                        let (subject, share) = self.of(step, &key);
                        x.count(coordinator::read(&subject, x, share, result));
                    }
                }
            }
            ApiKey::WriteShareGroupState => {
                let (request, response) = x.decode::<m::WriteShareGroupStateRequest>()?;
                for topic in &request.topics {
                    let results = response.results.iter().filter(|it| it.topic_id == topic.topic_id);
                    for result in results.flat_map(|it| &it.partitions).filter(|it| it.error_code == 0) {
                        if let Some(asked) = topic.partitions.iter().find(|it| it.partition == result.partition) {
                            let key = Key::new(&request.group_id, topic.topic_id, result.partition);
                            let (subject, share) = self.of(step, &key);
                            x.count(coordinator::wrote(&subject, x, share, asked));
                        }
                    }
                }
            }
            ApiKey::AlterShareGroupOffsets => self.altered(step, x)?,
            ApiKey::DescribeShareGroupOffsets => {
                for group in &x.response.decode::<m::DescribeShareGroupOffsetsResponse>().or_undecoded()?.groups {
                    for topic in &group.topics {
                        for result in topic.partitions.iter().filter(|result| result.error_code == 0) {
                            let key = Key::new(&group.group_id, topic.topic_id, result.partition_index);
                            let (subject, share) = self.of(step, &key);
                            offsets::described(&subject, share, result.start_offset, result.lag, x.read_at);
                        }
                    }
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn altered(&mut self, step: Step<'_>, x: &Exchange<'_>) -> Ruling {
        let (request, response) = x.decode::<m::AlterShareGroupOffsetsRequest>()?;
        if response.error_code != 0 {
            return Err(Skip::NoItem);
        }
        for topic in &response.responses {
            let Some(asked) = request.topics.iter().find(|it| it.topic_name == topic.topic_name) else { continue };
            for result in topic.partitions.iter().filter(|result| result.error_code == 0) {
                let mut named = asked.partitions.iter().filter(|it| it.partition_index == result.partition_index);
                if let (Some(only), None) = (named.next(), named.next()) {
                    let key = Key::new(&request.group_id, topic.topic_id, result.partition_index);
                    let (subject, share) = self.of(step, &key);
                    offsets::altered(&subject, share, only.start_offset, x.read_at);
                }
            }
        }
        Ok(())
    }
}
