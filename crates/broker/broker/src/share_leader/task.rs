//! The event loop of the share leader's task, and the start and end of requests.

use collections::{Entry, SortedMap};
use std::collections::VecDeque;

use coordinator::share_partition::{Acknowledgements, CLOSING_EPOCH, Event, Member, OPENING_EPOCH, Token};
use instrument::{Timer, TimerKind};
use protocol::{ErrorCode, Monotonic, TopicIdPartition};
use runtime::{Alarm, Elapsed, Inbox, ShareStep, Turn};
use security::acl::{Operation, Resource};

use super::message::{FetchParams, LoadId, Message, PartitionEvent, Request, RequestResult, Responder};
use super::state::{LeaderTask, PendingFetch, PendingRequest, WorkItem};
use crate::authorizer::Permissions;

const FETCH_WAIT_TIMER: Timer =
    Timer::of(TimerKind::Repeat, "fetch.max.wait.ms", "a ShareFetch to reach its maximum wait time");

impl LeaderTask {
    pub async fn run(mut self, mut inbox: Inbox<Message>) {
        let env = self.broker.env.clone();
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
            self.apply_latest_image();
            match received {
                Ok(Some(Message::Request(request, responder))) => self.begin_request(*request, responder),
                Ok(Some(Message::Disconnected(connection))) => {
                    for member in self.sessions.disconnect(&connection) {
                        self.handle_session_end(&member);
                    }
                }
                Ok(Some(Message::Partition(id, event))) => self.handle_partition_event(id, event),
                Ok(Some(Message::Stop) | None) => return,
                Err(Elapsed) => {}
            }

            self.expire_deadlines();
            self.drain_work_queue();
            turn.proceed(&env).await;
        }
    }

    fn handle_partition_event(&mut self, id: LoadId, event: PartitionEvent) {
        // The share-partition may have been unloaded in the meantime.
        if !self.partitions.contains_key(&id) {
            return;
        }

        match event {
            PartitionEvent::Loaded(Ok(loaded)) => self.finish_load(id, loaded),
            PartitionEvent::Written(outcome) => self.finish_write(id, outcome),
            PartitionEvent::Log(request, reply) => self.handle_log_reply(id, request, *reply),
            PartitionEvent::LogStart(Ok(start)) => self.handle_log_start(id, start),
            PartitionEvent::Loaded(Err(error)) | PartitionEvent::LogStart(Err(error)) => self.drop_partition(id, error),
        }
    }

    fn expire_deadlines(&mut self) {
        while let Some(&(deadline, item)) = self.deadlines.first()
            && deadline <= self.now.mono
        {
            self.deadlines.pop_first();
            match item {
                WorkItem::Partition(id) => self.step_partition(id, Event::Tick),
                WorkItem::Request(token) => {
                    FETCH_WAIT_TIMER.ran_out(self.now.mono.since(self.fetches[&token].params.arrival));
                    self.work_queue.push_back(item);
                }
            }
        }
    }

    /// Processes the work queue until it is empty, and responds to each request that has nothing left to wait for.
    fn drain_work_queue(&mut self) {
        while let Some(item) = self.work_queue.pop_front() {
            match item {
                WorkItem::Partition(id) if self.is_unused(id) => {
                    self.drop_partition(id, ErrorCode::NotLeaderOrFollower);
                }
                WorkItem::Partition(id) => self.wake_waiting_fetches(id),
                WorkItem::Request(token) => {
                    self.advance_fetch(token);
                    if let Entry::Occupied(entry) = self.requests.entry(token)
                        && entry.get().outstanding_acks == 0
                        && !self.fetches.contains_key(&token)
                    {
                        let pending = entry.remove();
                        // The client may have disconnected.
                        drop(pending.responder.send(Ok(pending.result)));
                    }
                }
            }
        }
    }

    /// Whether a share-partition should be unloaded: its group has no session here, and no write is in progress. An
    /// administrator may change the offsets of a group without members, so cached state could become stale.
    fn is_unused(&self, id: LoadId) -> bool {
        let Some(hosted) = self.partitions.get(&id) else { return false };
        !self.sessions.has_group(&hosted.identity.group)
            && hosted.machine.as_ref().is_none_or(|machine| !machine.view().is_writing)
    }

    /// Starts a request: updates its share session, applies its acknowledgements, and then starts its fetch.
    fn begin_request(&mut self, request: Request, responder: Responder) {
        let partitions = match self.enter_session(&request) {
            Ok(partitions) => partitions,
            Err(error) => return drop(responder.send(Err(error))),
        };

        let Request { member, epoch, permissions, listed, fetch } = request;
        self.end_member_fetch(&member);
        self.last_id += 1;
        let token = self.last_id;
        let pending = PendingRequest {
            member: member.clone(),
            result: RequestResult::default(),
            outstanding_acks: listed.len(),
            responder,
        };
        self.requests.insert(token, pending);

        for (partition, acknowledgements) in listed {
            let is_pending = match acknowledgements {
                Ok(none) if none.is_empty() && fetch.is_some() => Ok(false),
                Ok(acknowledgements) => self.acknowledge(token, &member, &permissions, partition, &acknowledgements),
                Err(error) => Err(error),
            };
            if is_pending != Ok(true) {
                self.complete_acknowledgement(token, partition, is_pending.err().unwrap_or(ErrorCode::None));
            }
        }

        if epoch == CLOSING_EPOCH {
            self.handle_session_end(&member);
        } else if let Some(params) = fetch.filter(|params| params.demand.records > 0 && params.max_bytes > 0) {
            self.begin_fetch(token, member, &permissions, params, partitions);
        }
        self.work_queue.push_back(WorkItem::Request(token));
    }

    /// Opens or advances the request's share session, and returns the partitions to fetch.
    fn enter_session(&mut self, request: &Request) -> Result<Vec<TopicIdPartition>, ErrorCode> {
        let Request { member, epoch, listed, fetch, .. } = request;
        match fetch {
            Some(params) if *epoch == OPENING_EPOCH => {
                // A request that opens a session must not acknowledge anything.
                if !listed.values().all(|it| it.as_ref().is_ok_and(Acknowledgements::is_empty)) {
                    return Err(ErrorCode::InvalidRequest);
                }
                self.sessions.open(member, params.connection.clone())?;
            }
            _ => self.sessions.advance(member, *epoch)?,
        }

        match fetch {
            Some(params) => self.sessions.fetch(member, listed.keys().copied(), &params.forgotten),
            None => Ok(Vec::new()),
        }
    }

    /// Checks that a partition exists and that the sender has Read on its topic.
    fn check_readable(&self, permissions: &Permissions, partition: TopicIdPartition) -> Result<(), ErrorCode> {
        let topic = self.image.topic(partition.topic_id).ok_or(ErrorCode::UnknownTopicId)?;
        permissions.authorize(Operation::Read, Resource::Topic, &topic.name)?;
        if topic.partitions.contains_key(&partition.partition) {
            Ok(())
        } else {
            Err(ErrorCode::UnknownTopicOrPartition)
        }
    }

    /// Passes acknowledgements to their share-partition. Returns `true` if the share-partition will deliver the result,
    /// and `false` if there is nothing to acknowledge.
    fn acknowledge(
        &mut self,
        token: Token,
        member: &Member,
        permissions: &Permissions,
        partition: TopicIdPartition,
        acknowledgements: &Acknowledgements,
    ) -> Result<bool, ErrorCode> {
        self.check_readable(permissions, partition)?;
        if acknowledgements.is_empty() {
            return Ok(false);
        }

        // Kafka also returns this error on a broker that has lost the leadership.
        let id = self.find_partition(&member.group, partition).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        if self.partitions[&id].machine.is_none() {
            return Err(ErrorCode::InvalidRecordState);
        }

        self.step_partition(id, Event::Acknowledge { token, member: &member.id, acknowledgements });
        Ok(true)
    }

    fn begin_fetch(
        &mut self,
        token: Token,
        member: Member,
        permissions: &Permissions,
        params: FetchParams,
        partitions: Vec<TopicIdPartition>,
    ) {
        let mut to_read = VecDeque::new();
        for partition in partitions {
            match self.check_readable(permissions, partition).and_then(|()| self.find_or_load(&member.group, partition))
            {
                Ok(id) => to_read.push_back(id),
                Err(error) => {
                    let pending = self.requests.get_mut(&token).expect("the request has just begun");
                    pending.result.partitions.entry(partition).or_default().fetch_error = Some(error);
                }
            }
        }

        self.deadlines.insert((params.deadline, WorkItem::Request(token)));
        let partitions = to_read.iter().copied().collect();
        self.fetches.insert(
            token,
            PendingFetch { params, partitions, to_read, reading: None, below_min_bytes: SortedMap::new(), bytes: 0 },
        );
        self.fetch_by_member.insert(member, token);
    }

    /// Ends a member's waiting fetch. This happens when its session gets the next request or ends.
    fn end_member_fetch(&mut self, member: &Member) {
        if let Some(token) = self.fetch_by_member.get(member) {
            self.end_fetch(*token);
        }
    }

    /// Ends a member's fetch, and lets the group's share-partitions release the records that the member has acquired.
    fn handle_session_end(&mut self, member: &Member) {
        self.end_member_fetch(member);
        for id in self.groups.get(&member.group).cloned().unwrap_or_default().into_values() {
            self.partitions[&id].report(&self.broker.env, || ShareStep::SessionEnded { member: member.id.clone() });
            self.step_partition(id, Event::SessionEnded { member: &member.id });
        }
    }
}
