//! The loop of the task that owns the share-partitions, and the beginning and end of requests.

use collections::{Entry, SortedMap};
use std::collections::VecDeque;

use coordinator::share_partition::{Acknowledgements, CLOSING_EPOCH, Event, Member, OPENING_EPOCH, Token};
use instrument::{Timer, TimerKind};
use protocol::{ErrorCode, Monotonic, TopicIdPartition};
use runtime::{Alarm, Elapsed, Inbox, ShareStep, Turn};
use security::acl::{Operation, Resource};

use super::message::{Answer, FetchTerms, LoadId, Message, News, Request, Responder};
use super::state::{Fetch, Leader, Pending, Subject};
use crate::authorizer::Rights;

const FETCH_WAIT: Timer =
    Timer::of(TimerKind::Repeat, "fetch.max.wait.ms", "a ShareFetch to reach its maximum wait time");

impl Leader {
    pub async fn run(mut self, mut inbox: Inbox<Message>) {
        let env = self.node.env.clone();
        let mut alarm = Alarm::new(&env);
        let mut turn = Turn::begin(&env);
        loop {
            let deadline = self.deadlines.first().map_or(Monotonic::NEVER, |(deadline, _)| *deadline);
            let was_idle = inbox.waiting() == 0;
            let received = alarm.timeout_at(deadline, inbox.recv()).await;
            if was_idle {
                turn = Turn::begin(&env);
            }
            self.now = env.now();
            self.follow_image();
            match received {
                Ok(Some(Message::Request(request, responder))) => self.begin(*request, responder),
                Ok(Some(Message::Disconnected(connection))) => {
                    for member in self.sessions.disconnect(&connection) {
                        self.session_ended(&member);
                    }
                }
                Ok(Some(Message::Partition(id, news))) => self.take_news(id, news),
                Ok(Some(Message::Stop) | None) => return,
                Err(Elapsed) => {}
            }
            self.pass_deadlines();
            self.settle();
            turn.proceed(&env).await;
        }
    }

    fn take_news(&mut self, id: LoadId, news: News) {
        if !self.partitions.contains_key(&id) {
            return;
        }
        match news {
            News::Loaded(Ok(loaded)) => self.loaded(id, loaded),
            News::Written(outcome) => self.written(id, outcome),
            News::Log(request, reply) => self.log_replied(id, request, *reply),
            News::LogStart(Ok(start)) => self.log_start_found(id, start),
            News::Loaded(Err(error)) | News::LogStart(Err(error)) => self.drop_partition(id, error),
        }
    }

    fn pass_deadlines(&mut self) {
        while let Some(&(deadline, subject)) = self.deadlines.first()
            && deadline <= self.now.mono
        {
            self.deadlines.pop_first();
            match subject {
                Subject::Partition(id) => self.step(id, Event::Tick),
                Subject::Request(token) => {
                    FETCH_WAIT.ran_out(self.now.mono.since(self.fetches[&token].terms.arrival));
                    self.changed.push_back(subject);
                }
            }
        }
    }

    fn settle(&mut self) {
        while let Some(subject) = self.changed.pop_front() {
            match subject {
                Subject::Partition(id) if self.is_unused(id) => self.drop_partition(id, ErrorCode::NotLeaderOrFollower),
                Subject::Partition(id) => self.wake(id),
                Subject::Request(token) => {
                    self.advance_fetch(token);
                    if let Entry::Occupied(entry) = self.requests.entry(token)
                        && entry.get().unanswered == 0
                        && !self.fetches.contains_key(&token)
                    {
                        let pending = entry.remove();
                        // The client may have disconnected.
                        drop(pending.responder.send(Ok(pending.answer)));
                    }
                }
            }
        }
    }

    /// An administrator may change the offsets of a group without members, so its state is not kept.
    fn is_unused(&self, id: LoadId) -> bool {
        let Some(hosted) = self.partitions.get(&id) else { return false };
        !self.sessions.has_group(&hosted.identity.group)
            && hosted.machine.as_ref().is_none_or(|machine| !machine.view().is_writing)
    }

    fn begin(&mut self, request: Request, responder: Responder) {
        let partitions = match self.enter_session(&request) {
            Ok(partitions) => partitions,
            Err(error) => return drop(responder.send(Err(error))),
        };
        let Request { member, epoch, rights, listed, fetch } = request;
        self.end_fetch_of(&member);
        self.serial += 1;
        let token = self.serial;
        let pending =
            Pending { member: member.clone(), answer: Answer::default(), unanswered: listed.len(), responder };
        self.requests.insert(token, pending);
        for (partition, acknowledgements) in listed {
            let begun = match acknowledgements {
                Ok(none) if none.is_empty() && fetch.is_some() => Ok(false),
                Ok(acknowledgements) => self.acknowledge(token, &member, &rights, partition, &acknowledgements),
                Err(error) => Err(error),
            };
            if begun != Ok(true) {
                self.answer(token, partition, begun.err().unwrap_or(ErrorCode::None));
            }
        }
        if epoch == CLOSING_EPOCH {
            self.session_ended(&member);
        } else if let Some(terms) = fetch.filter(|terms| terms.demand.records > 0 && terms.max_bytes > 0) {
            self.begin_fetch(token, member, &rights, terms, partitions);
        }
        self.changed.push_back(Subject::Request(token));
    }

    /// Returns the partitions that the request fetches.
    fn enter_session(&mut self, request: &Request) -> Result<Vec<TopicIdPartition>, ErrorCode> {
        let Request { member, epoch, listed, fetch, .. } = request;
        match fetch {
            Some(terms) if *epoch == OPENING_EPOCH => {
                if !listed.values().all(|it| it.as_ref().is_ok_and(Acknowledgements::is_empty)) {
                    return Err(ErrorCode::InvalidRequest);
                }
                self.sessions.open(member, terms.connection.clone())?;
            }
            _ => self.sessions.advance(member, *epoch)?,
        }
        match fetch {
            Some(terms) => self.sessions.fetch(member, listed.keys().copied(), &terms.forgotten),
            None => Ok(Vec::new()),
        }
    }

    fn may_read(&self, rights: &Rights, partition: TopicIdPartition) -> Result<(), ErrorCode> {
        let topic = self.image.topic(partition.topic_id).ok_or(ErrorCode::UnknownTopicId)?;
        rights.need(Operation::Read, Resource::Topic, &topic.name)?;
        if topic.partitions.contains_key(&partition.partition) {
            Ok(())
        } else {
            Err(ErrorCode::UnknownTopicOrPartition)
        }
    }

    /// Returns whether the share-partition gives the answer.
    fn acknowledge(
        &mut self,
        token: Token,
        member: &Member,
        rights: &Rights,
        partition: TopicIdPartition,
        acknowledgements: &Acknowledgements,
    ) -> Result<bool, ErrorCode> {
        self.may_read(rights, partition)?;
        if acknowledgements.is_empty() {
            return Ok(false);
        }
        // Kafka has this error also at a broker that has lost the leadership.
        let id = self.find(&member.group, partition).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        if self.partitions[&id].machine.is_none() {
            return Err(ErrorCode::InvalidRecordState);
        }
        self.step(id, Event::Acknowledge { token, member: &member.id, acknowledgements });
        Ok(true)
    }

    fn begin_fetch(
        &mut self,
        token: Token,
        member: Member,
        rights: &Rights,
        terms: FetchTerms,
        partitions: Vec<TopicIdPartition>,
    ) {
        let mut due = VecDeque::new();
        for partition in partitions {
            match self.may_read(rights, partition).and_then(|()| self.find_or_load(&member.group, partition)) {
                Ok(id) => due.push_back(id),
                Err(error) => {
                    let pending = self.requests.get_mut(&token).expect("the request has just begun");
                    pending.answer.partitions.entry(partition).or_default().fetch_error = Some(error);
                }
            }
        }
        self.deadlines.insert((terms.deadline, Subject::Request(token)));
        let partitions = due.iter().copied().collect();
        self.fetches.insert(token, Fetch { terms, partitions, due, reading: None, left: SortedMap::new(), bytes: 0 });
        self.fetch_of.insert(member, token);
    }

    /// A fetch stops waiting with the next request of its session, or with the session's end.
    fn end_fetch_of(&mut self, member: &Member) {
        if let Some(token) = self.fetch_of.get(member) {
            self.end_fetch(*token);
        }
    }

    fn session_ended(&mut self, member: &Member) {
        self.end_fetch_of(member);
        for id in self.groups.get(&member.group).cloned().unwrap_or_default().into_values() {
            self.partitions[&id].report(&self.node.env, || ShareStep::SessionEnded { member: member.id.clone() });
            self.step(id, Event::SessionEnded { member: &member.id });
        }
    }
}
