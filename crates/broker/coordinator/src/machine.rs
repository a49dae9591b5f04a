//! [`Coordinator`]: passes events to the groups.

use std::sync::Arc;

use collections::{SortedMap, SortedSet};
use instrument::inject;
use metadata::Image;
use protocol::messages::{
    HeartbeatResponse, JoinGroupRequest, OffsetCommitRequest, OffsetCommitResponse, OffsetDeleteRequest,
};
use protocol::{ErrorCode, LeaderEpoch, Monotonic, Now, Offset, Str};
use rand_chacha::ChaCha8Rng;

use crate::alarms::Alarm;
use crate::classic::subscription::subscription;
use crate::classic::{CONSUMER, Group, Phase, leave_response};
use crate::config::Config;
use crate::consumer;
use crate::core::Core;
use crate::event::{Effects, Event, GroupResponse, Input, View};
use crate::journal::{Oversized, Token};
use crate::load::{LoadError, Names, load};
use crate::offsets;
use crate::request::{Caller, Request, Response, commit_response, sync_error};
use crate::share_groups::groups::ShareGroups;
use crate::share_groups::request as share;
use crate::viewer::Principal;

/// The most protocols of a classic member. Clients have a handful.
const PROTOCOLS_MAX: usize = 1_000;
/// The most that the length of a group's name times the partitions of a request may be: each look-up compares the name.
const KEY_BYTES_MAX: usize = 64 << 20;

/// The coordinator of the groups whose offsets are in one partition of `__consumer_offsets`. See the crate's
/// documentation.
#[derive(Debug)]
pub struct Coordinator {
    pub(crate) core: Core,
    pub(crate) classic: SortedMap<Str, Group>,
    pub(crate) consumer: consumer::Groups,
    share: ShareGroups,
    phase: Serving,
    names: Names,
}

#[derive(Clone, PartialEq, Eq, Debug)]
enum Serving {
    /// The log is being read.
    Loading,
    /// The log cannot be read. The next election tries again.
    Failed,
    In(LeaderEpoch),
}

impl Coordinator {
    /// The coordinator of a partition whose log is still to be loaded.
    pub fn new(config: Config, image: Arc<Image>, now: Now, random: ChaCha8Rng) -> Self {
        Self {
            core: Core::new(config, image, now, random),
            classic: SortedMap::new(),
            consumer: consumer::Groups::default(),
            share: ShareGroups::default(),
            phase: Serving::Loading,
            names: Names::default(),
        }
    }

    /// The same coordinator with the heartbeats of Apache Kafka: their responses wait until everything that it has
    /// written is committed.
    #[must_use]
    pub const fn like_kafka(mut self) -> Self {
        self.core.heartbeats_wait = true;
        self
    }

    /// Takes a new configuration. Its `commit_timeout` is ignored: responses wait in the order of their deadlines.
    pub fn configure(&mut self, config: Config) {
        self.core.journal.set_batch_max(config.batch_max);
        self.core.config = config;
    }

    /// Takes a new configuration for share groups.
    pub const fn configure_share_groups(&mut self, config: share::Config) {
        self.share.config = config;
    }

    /// The last operation since the call before that was refused for its size.
    pub const fn take_oversized(&mut self) -> Option<Oversized> {
        self.core.journal.oversized.take()
    }

    /// Handles one event. An error means that the log cannot be loaded.
    pub fn handle(&mut self, now: Now, input: Input, out: &mut Effects) -> Result<(), LoadError> {
        self.core.now = now;
        let result = match input.event {
            Event::Load { batches } => {
                let Core { state, share, .. } = &mut self.core;
                let result = batches.iter().try_for_each(|batch| load(state, share, &mut self.names, batch));
                if result.is_err() {
                    self.phase = Serving::Failed;
                }
                result
            }
            event => {
                self.take(event, input.principal);
                Ok(())
            }
        };
        // Too large an operation has told its senders.
        let _ = self.core.end_operation();
        out.append(&mut self.core.journal.out);
        result
    }

    fn take(&mut self, event: Event, principal: Option<Principal>) {
        match event {
            Event::Load { .. } => unreachable!("handled by the caller"),
            Event::Elected { epoch, start, high_watermark } => self.elected(epoch, start, high_watermark),
            Event::Committed { high_watermark } => self.core.committed(high_watermark),
            Event::AppendFailed { from } => self.append_failed(from),
            Event::Lost => self.lose(ErrorCode::NotCoordinator),
            Event::Request { token, request } => self.request(token, *request, principal),
            Event::ShareRequest { token, request } => self.share_request(token, *request),
            Event::Metadata { image, removed } => {
                let before = std::mem::replace(&mut self.core.image, image);
                if matches!(self.phase, Serving::In(_)) {
                    offsets::delete::topics_removed(&mut self.core, &removed);
                    self.consumer.metadata_changed(&self.core, &before);
                    self.share.metadata_changed(&mut self.core, &before);
                }
            }
            Event::Flush => self.core.flush(),
            Event::Tick => self.tick(),
        }
    }

    fn elected(&mut self, epoch: LeaderEpoch, start: Offset, high_watermark: Offset) {
        if self.phase == Serving::Failed {
            return;
        }
        // A leader that is elected again has the same log, and its groups go on.
        if let Serving::In(before) = self.phase {
            assert!(before < epoch, "elected in epoch {epoch} after {before}");
        } else {
            self.core.elected(start, high_watermark);
            self.build();
        }
        self.phase = Serving::In(epoch);
    }

    /// Builds the soft state: every member gets a new session.
    fn build(&mut self) {
        self.core.alarms.clear();
        let records: Vec<_> = self.core.state.classic.iter().map(|(name, it)| (name.clone(), Arc::clone(it))).collect();
        self.classic = records
            .into_iter()
            .map(|(name, record)| (name.clone(), Group::loaded(&mut self.core, name, &record)))
            .collect();
        for group in self.classic.values_mut() {
            if group.members.len() > self.core.config.classic.size_max {
                group.prepare(&mut self.core);
            }
        }
        self.consumer = consumer::Groups::load(&mut self.core);
        self.share.load(&mut self.core);
        self.core.alarm(self.core.now.mono + self.core.config.offsets_check_interval, Alarm::Expiry);
    }

    fn lose(&mut self, error: ErrorCode) {
        self.core.refuse_all(error);
        for group in self.classic.values_mut() {
            group.refuse_all(&mut self.core, error);
        }
        self.classic.clear();
        self.share.clear();
        self.consumer = consumer::Groups::default();
        self.core.alarms.clear();
        self.phase = Serving::Loading;
    }

    /// The disk refused an append. What the groups did since then has not happened, so they begin again with what the
    /// log has, as after an election.
    fn append_failed(&mut self, from: Offset) {
        let Serving::In(epoch) = self.phase else { return };
        instrument::sometimes!("group_append_failed");
        self.lose(ErrorCode::CoordinatorNotAvailable);
        self.core.append_failed(from);
        self.build();
        self.phase = Serving::In(epoch);
    }

    fn request(&mut self, token: Token, request: Request, principal: Option<Principal>) {
        let error = match self.phase {
            Serving::In(_) if is_excessive(&request) => ErrorCode::InvalidRequest,
            Serving::In(_) => match self.check_type(&request) {
                Ok(()) => return self.serve(token, request, principal),
                Err(error) => error,
            },
            // A member must not take this for the loss of its group.
            Serving::Loading if matches!(request, Request::Heartbeat(_)) => ErrorCode::None,
            Serving::Loading => ErrorCode::CoordinatorLoadInProgress,
            Serving::Failed => ErrorCode::NotCoordinator,
        };
        self.core.reply_now(token, request.refused(error));
    }

    /// Refuses a request that would make a group of another type under the name of a share group.
    fn check_type(&self, request: &Request) -> Result<(), ErrorCode> {
        if !self.core.share.is_used {
            return Ok(());
        }
        let (name, error) = match request {
            Request::Join(_, request) => (&request.group_id, ErrorCode::InconsistentGroupProtocol),
            Request::ConsumerHeartbeat(_, request) => (&request.group_id, ErrorCode::GroupIdNotFound),
            Request::Commit(_, request) | Request::CommitInTransaction { request, .. } => {
                (&request.group_id, ErrorCode::GroupIdNotFound)
            }
            _ => return Ok(()),
        };
        // Builds without share groups may have given the name to another group, which keeps it.
        if self.core.share.contains(name) && !self.exists(name) { Err(error) } else { Ok(()) }
    }

    fn share_request(&mut self, token: Token, request: share::Request) {
        let error = match self.phase {
            Serving::In(_) => {
                let is_taken = self.exists(&request.group);
                return self.share.serve(&mut self.core, token, request, is_taken);
            }
            Serving::Loading => ErrorCode::CoordinatorLoadInProgress,
            Serving::Failed => ErrorCode::NotCoordinator,
        };
        self.core.journal.reply_now(token, GroupResponse::Share(share::Response::refused(error)));
    }

    fn serve(&mut self, token: Token, request: Request, principal: Option<Principal>) {
        let core = &mut self.core;
        match request {
            Request::Join(caller, mut request) => {
                // Groups count the members that support a protocol.
                let mut names = SortedSet::new();
                request.protocols.retain(|protocol| names.insert(protocol.name.clone()));
                self.join(token, &caller, &request);
            }
            Request::Sync(request) => match self.classic.get_mut(&request.group_id) {
                Some(group) if !group.members.is_empty() => group.sync(core, token, &request),
                None if self.consumer.contains(&request.group_id) => self.consumer.sync(core, token, &request),
                _ => core.reply_now(token, Response::Sync(sync_error(ErrorCode::UnknownMemberId))),
            },
            Request::Heartbeat(request) => {
                let error = match self.classic.get_mut(&request.group_id) {
                    Some(group) => group.heartbeat(core, &request),
                    None => self.consumer.classic_heartbeat(core, &request),
                };
                let response = HeartbeatResponse { error_code: error.code(), ..Default::default() };
                core.reply_to_heartbeat(token, Response::Heartbeat(response));
            }
            Request::Leave { group, members } => {
                let left = match self.classic.get_mut(&group) {
                    Some(group) => Ok(group.leave(core, &members)),
                    None if self.consumer.contains(&group) => {
                        Ok(self.consumer.leave_many(core, &mut self.classic, &group, &members))
                    }
                    None => Ok(members.iter().map(|it| leave_response(it, Err(ErrorCode::UnknownMemberId))).collect()),
                };
                self.core.reply(token, Response::Leave(left));
                self.consumer.end(&mut self.core, &mut self.classic, &group);
            }
            Request::ConsumerHeartbeat(caller, request) => {
                self.consumer.heartbeat(core, &mut self.classic, token, &caller, principal, &request);
            }
            Request::Commit(caller, request) => {
                let response = match self.commit(&caller, &request) {
                    Ok(response) => response,
                    Err(error) => commit_response(&request, error),
                };
                self.core.reply(token, Response::Commit(response));
            }
            Request::CommitInTransaction { producer_id, producer_epoch, request } => {
                let response = match self.commit_in_transaction((producer_id, producer_epoch), &request) {
                    Ok(response) => response,
                    // Producers know no epochs of members.
                    Err(ErrorCode::StaleMemberEpoch) => commit_response(&request, ErrorCode::IllegalGeneration),
                    Err(error) => commit_response(&request, error),
                };
                self.core.reply(token, Response::Commit(response));
            }
            Request::EndTransaction(end) => {
                core.end_transaction(&end);
                let response = Response::EndTransaction(ErrorCode::None);
                inject!(markers_ack_before_materialize, return core.reply_now(token, response));
                core.reply(token, response);
            }
            Request::FetchOffsets { group, require_stable } => {
                let response = match self.consumer.check_fetch(core, &group, require_stable) {
                    Ok(()) => Response::Offsets(offsets::fetch::fetch(core, &group, require_stable)),
                    Err(error) => Request::FetchOffsets { group, require_stable }.refused(error),
                };
                if require_stable { core.reply(token, response) } else { core.reply_now(token, response) }
            }
            Request::DeleteOffsets(request) => self.delete_offsets(token, &request),
            Request::Delete(group) => {
                let error = self.delete(&group);
                self.core.reply(token, Response::Delete(error));
                self.consumer.end(&mut self.core, &mut self.classic, &group);
            }
            Request::List { states, types } => {
                let listed = self.list(&states, &types);
                self.core.reply_now(token, Response::List(Ok(listed)));
            }
            Request::Describe(group) => {
                let described = self.describe(&group);
                self.core.reply_now(token, Response::Describe(described));
            }
            Request::DescribeConsumers(group) => {
                let described = self.consumer.describe(core, &group);
                core.reply_now(token, Response::DescribeConsumers(described));
            }
        }
    }

    fn join(&mut self, token: Token, caller: &Caller, request: &JoinGroupRequest) {
        let refuse = |core: &mut Core, error| {
            let request = Request::Join(caller.clone(), request.clone());
            core.reply_now(token, request.refused(error));
        };
        let core = &mut self.core;
        let name = &request.group_id;
        let bounds = &core.config.classic;
        if name.is_empty() {
            return refuse(core, ErrorCode::InvalidGroupId);
        }
        let session = u128::try_from(request.session_timeout_ms).unwrap_or(0);
        if session < bounds.session_min.as_millis() || session > bounds.session_max.as_millis() {
            return refuse(core, ErrorCode::InvalidSessionTimeout);
        }
        if self.consumer.contains(name) {
            if !self.consumer.is_empty(name) {
                return self.consumer.join(core, &mut self.classic, token, caller, request);
            }
            // An empty group changes its protocol without further conditions. Its offsets stay.
            self.consumer.remove(core, name);
        }
        let is_new = !self.classic.contains_key(name);
        if is_new && !request.member_id.is_empty() && !core.state.has_offsets(name) {
            return refuse(core, ErrorCode::UnknownMemberId);
        }
        let own_name = name.detached();
        let now = core.now.wall;
        let group = self.classic.entry(own_name.clone()).or_insert_with(|| Group::new(own_name, now));
        if is_new {
            // The group must be known to a new coordinator even if its first members never sync.
            group.write(core);
        }
        group.join(core, token, caller, request);
    }

    fn commit(&mut self, caller: &Caller, request: &OffsetCommitRequest) -> Result<OffsetCommitResponse, ErrorCode> {
        let Self { core, classic, consumer, .. } = self;
        let name = &request.group_id;
        if let Some(group) = classic.get_mut(name) {
            offsets::commit::check_classic(core, group, request)?;
            return offsets::commit::write(core, request, None, |_, _| Ok(()));
        }
        if consumer.contains(name) {
            consumer.check_commit(core, caller, request)?;
            let check = consumer.partition_check(core, request);
            return offsets::commit::write(core, request, None, check);
        }
        // Without members the first commit makes the group, which then only has offsets.
        if request.generation_id_or_member_epoch >= 0 {
            return Err(if caller.version >= 9 { ErrorCode::GroupIdNotFound } else { ErrorCode::IllegalGeneration });
        }
        offsets::commit::write(core, request, None, |_, _| Ok(()))
    }

    fn commit_in_transaction(
        &mut self,
        producer: (i64, i16),
        request: &OffsetCommitRequest,
    ) -> Result<OffsetCommitResponse, ErrorCode> {
        let Self { core, classic, consumer, .. } = self;
        let name = &request.group_id;
        if let Some(group) = classic.get(name) {
            offsets::commit::check_classic_in_transaction(group, request)?;
        } else if consumer.contains(name) {
            let is_of_member = request.generation_id_or_member_epoch >= 0
                || !request.member_id.is_empty()
                || request.group_instance_id.is_some();
            if is_of_member {
                consumer.check_commit(core, &Caller { version: i16::MAX, ..Caller::default() }, request)?;
                let check = consumer.partition_check(core, request);
                return offsets::commit::write(core, request, Some(producer), check);
            }
        } else if request.generation_id_or_member_epoch >= 0 {
            return Err(ErrorCode::IllegalGeneration);
        }
        offsets::commit::write(core, request, Some(producer), |_, _| Ok(()))
    }

    fn delete_offsets(&mut self, token: Token, request: &OffsetDeleteRequest) {
        let exists = self.exists(&request.group_id);
        let Self { core, classic, consumer, .. } = self;
        let name = &request.group_id;
        let group = classic.get(&request.group_id);
        let is_busy = group.is_some_and(|it| it.phase != Phase::Empty && it.protocol_type.as_deref() != Some(CONSUMER));
        if !exists || is_busy {
            let error = if exists { ErrorCode::NonEmptyGroup } else { ErrorCode::GroupIdNotFound };
            return core.reply(token, Request::DeleteOffsets(request.clone()).refused(error));
        }
        let of_classic = group.map(subscription);
        let response = offsets::delete::delete(core, request, |_, topic| match &of_classic {
            Some(is_subscribed) => is_subscribed(topic),
            None => consumer.is_subscribed(name, topic),
        });
        core.reply(token, Response::DeleteOffsets(response));
    }

    fn tick(&mut self) {
        self.core.give_up();
        while let Some(alarm) = self.core.alarms.ring(self.core.now.mono) {
            let core = &mut self.core;
            match alarm {
                Alarm::Phase { group } => {
                    if let Some(group) = self.classic.get_mut(&group) {
                        group.phase_due(core);
                    }
                }
                Alarm::Session { group, member } => {
                    if let Some(group) = self.classic.get_mut(&group) {
                        group.session_due(core, &member);
                    }
                }
                Alarm::Member { group, member } => {
                    self.consumer.member_due(core, &mut self.classic, &group, &member);
                }
                Alarm::ShareSession(member) => self.share.session_due(core, member),
                Alarm::Resolve => self.consumer.resume_resolution(core, &mut self.classic),
                Alarm::Expiry => {
                    self.expire_offsets();
                    let next = self.core.now.mono + self.core.config.offsets_check_interval;
                    self.core.alarm(next, Alarm::Expiry);
                }
            }
            // Too large an operation has told its senders.
            let _ = self.core.end_operation();
        }
    }

    /// Whether the host was asked to append everything that was written.
    pub fn is_flushed(&self) -> bool {
        self.core.is_flushed()
    }

    /// When [`Event::Tick`] is due.
    pub fn deadline(&self) -> Option<Monotonic> {
        self.core.deadline()
    }

    pub fn view(&self) -> View {
        View {
            epoch: if let Serving::In(epoch) = self.phase { Some(epoch) } else { None },
            next_offset: self.core.next_offset(),
            high_watermark: self.core.high_watermark(),
            waiting: self.core.waiting(),
        }
    }

    /// Checks all invariants, and panics if one does not hold.
    pub fn check_invariants(&self) {
        self.core.check_invariants();
        let sessions = self.core.alarms.sessions();
        for (name, group) in &self.classic {
            assert_eq!(*name, group.name, "a group under another name");
            assert!(!self.consumer.contains(name), "{name} has two protocols");
            group.check_invariants();
            group.check_members(&self.core, &sessions);
        }
        self.consumer.check_invariants(&self.core);
        if matches!(self.phase, Serving::In(_)) {
            self.share.check_invariants(&self.core);
        }
    }
}

/// Whether a request would take long for what no client needs.
fn is_excessive(request: &Request) -> bool {
    let (group, partitions): (&Str, usize) = match request {
        Request::Join(_, request) => return request.protocols.len() > PROTOCOLS_MAX,
        Request::FetchOffsets { group, .. } => {
            (&group.group_id, group.topics.iter().flatten().map(|topic| topic.partition_indexes.len()).sum())
        }
        Request::DeleteOffsets(request) => {
            (&request.group_id, request.topics.iter().map(|topic| topic.partitions.len()).sum())
        }
        _ => return false,
    };
    group.len().saturating_mul(partitions) > KEY_BYTES_MAX
}
