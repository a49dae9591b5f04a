//! Loads whose clients are members of a consumer group.
//!
//! The members of a pipeline copy what they read in transactions, which commit the group's offsets, too (KIP-447).

mod work;

use std::time::Duration;

use client::{ClassicAssignor, ClientConfig, CommitOutcome, ConsumerEvent, GroupConsumer, GroupEvent, GroupProtocol};
use collections::SortedMap;
use history::{ClientId, GroupAct, GroupInfo, GroupStep, IncidentKind, Input, Reset};
use instrument::{Timer, TimerKind};
use protocol::batch::Record;
use protocol::run_time::Time;
use protocol::{ErrorCode, Monotonic, Offset, TopicPartition, Uuid};
use runtime::Env;
use scenario::{Conduct, Group, GroupAssignor, OffsetReset, Scenario, timers};

use crate::consumer::charge_for;
use crate::dead_letters::DeadLetters;
use crate::read_partitions::ReadPartitions;
use crate::record::Recorder;
use crate::scaling_rule::FIRST_RISE;
use crate::schedule::PAUSED;
use crate::transactor::{InputEnd, Transactor};
use crate::worker::Worker;

const NEXT_COPY: Timer = Timer::of(TimerKind::Repeat, "commit", "a pipeline's next transaction");
const NEXT_LOOK: Timer = Timer::fixed(TimerKind::Repeat, "a member's next check whether it should join or leave");

/// How often a client that is no member looks whether it is to join.
const ABSENT_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The longest such interval, for a client that its autoscaler cannot start yet.
const DORMANT_POLL_INTERVAL: Duration = Duration::from_secs(5);

/// How often a member looks whether its load pauses.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// A record that a member of a pipeline has read and not yet copied.
#[derive(Clone)]
struct UncopiedRecord {
    partition: TopicPartition,
    input: Input,
    read_at: Time,
}

/// The process of a member has ended.
struct Crash(IncidentKind);

/// The pauses between the processes of a member that crashes.
struct Restarts {
    started_at: Monotonic,
    back_off: Duration,
}

/// Sleeps until a client that is no member must look again whether it is to join.
pub(crate) async fn sleep_while_absent(worker: &Worker, client: u16, env: &Env) {
    let mut interval = ABSENT_POLL_INTERVAL;
    // One decision of an autoscaler at most doubles the members. A client beyond that needs two decisions, so it can
    // sleep for the time between them and still start on time.
    if let Some(autoscale) = worker.handling.autoscale
        && u32::from(client) >= FIRST_RISE.max(autoscale.min)
        && !worker.replicas.has_member(client / 2, Time::NEVER)
    {
        interval = Duration::from_nanos(autoscale.every).clamp(ABSENT_POLL_INTERVAL, DORMANT_POLL_INTERVAL);
    }
    env.sleep(interval).await;
    PAUSED.ran_out(interval);
}

/// What the history needs to know of a group.
pub(crate) fn group_info(scenario: &Scenario, group: &Group) -> GroupInfo {
    let is_modern = group.protocol == GroupProtocol::Consumer;
    GroupInfo { name: group.name.clone(), is_modern, session_ns: timers::session_of(scenario, group) }
}

/// The configuration of a member of this group.
pub(crate) fn in_group(config: ClientConfig, group: &Group) -> ClientConfig {
    ClientConfig {
        group_id: group.name.as_str().into(),
        group_instance_id: group.is_static.then(|| config.client_id.clone()),
        group_protocol: group.protocol,
        group_remote_assignor: Some(group.assignor.word().into()),
        auto_commit_interval: Duration::from_nanos(group.commit),
        ..config
    }
}

/// What a member assigns by if its group has the classic protocol.
pub(crate) const fn classic_assignor(group: &Group) -> ClassicAssignor {
    match group.assignor {
        GroupAssignor::CooperativeSticky => ClassicAssignor::CooperativeSticky,
        GroupAssignor::RoundRobin => ClassicAssignor::RoundRobin,
        GroupAssignor::Sticky => ClassicAssignor::Sticky,
        GroupAssignor::Range | GroupAssignor::Uniform => ClassicAssignor::Range,
    }
}

/// One consuming client of a group.
#[derive(Clone)]
pub struct Member {
    load: u16,
    client: u16,
    input: ReadPartitions,
    config: ClientConfig,
    assignor: ClassicAssignor,
    /// That of its fetches.
    pub compatibility_mode: Conduct,
    worker: Worker,
    pub dead_letters: Option<DeadLetters>,
    is_pipeline: bool,
    /// When the history last got the time at which the member was heard.
    noted: Monotonic,
    /// The number in the history under which each partition is read. It changes whenever reading starts over, so that
    /// what is read again after a rebalance is no step back.
    reads_as: SortedMap<TopicPartition, u16>,
    /// In a pipeline: the records that are not copied yet.
    uncopied: Vec<UncopiedRecord>,
    /// The positions that were out of range. A broker that has forgotten the start of its log resets a pipeline to
    /// records that are copied already.
    reset_at: SortedMap<TopicPartition, Offset>,
}

const DENIALS: [ErrorCode; 2] = [ErrorCode::GroupAuthorizationFailed, ErrorCode::TopicAuthorizationFailed];

impl Member {
    pub fn new(id: ClientId, group: &Group, input: ReadPartitions, config: ClientConfig, worker: Worker) -> Self {
        Self {
            load: id.load,
            client: id.client,
            input,
            config: in_group(config, group),
            assignor: classic_assignor(group),
            compatibility_mode: Conduct::default(),
            worker,
            dead_letters: None,
            is_pipeline: false,
            noted: Monotonic::default(),
            reads_as: SortedMap::new(),
            uncopied: Vec::new(),
            reset_at: SortedMap::new(),
        }
    }

    /// The index of a partition of its topics in the history.
    fn index_of(&self, partition: &TopicPartition) -> u32 {
        self.input.partitions.get(partition).map_or(0, |place| place.index)
    }

    /// Reads until the process ends. While the load pauses, the client rests or `members` lacks it, it is not in the
    /// group.
    pub async fn run(mut self, env: Env, recorder: Recorder, mut pipeline: Option<Transactor>) {
        recorder.update_rack(ClientId::new(self.load, self.client), &mut self.config);
        self.note(GroupAct::Started, 0, Monotonic::default(), env.mono(), &recorder);
        if self.is_absent(&env, &recorder) {
            self.note(GroupAct::Left, 0, Monotonic::default(), env.mono(), &recorder);
        }
        self.is_pipeline = pipeline.is_some();
        let mut rng = env.rng(&format!("work {}", self.config.client_id));
        let mut restarts = Restarts { started_at: env.mono(), back_off: Duration::ZERO };
        loop {
            while self.is_absent(&env, &recorder) || recorder.is_paused(self.load, self.client) {
                if recorder.is_ended()
                    && let Some(pipeline) = pipeline.take()
                {
                    pipeline.finish();
                }
                sleep_while_absent(&self.worker, self.client, &env).await;
            }
            // A new producer ends the transaction of the last one, for which the new member would have to wait.
            if let Some(pipeline) = &mut pipeline {
                pipeline.get_ready().await;
            }
            let mut member = self.new_member(&env, &recorder);
            let began = env.mono();
            let mut leaves = false;
            self.noted = env.mono();
            let mut copy_at = self.noted;
            let crash = loop {
                if pipeline.is_some()
                    && recorder.is_ended()
                    && let Some(pipeline) = pipeline.take()
                {
                    pipeline.finish();
                }
                let mut until = env.mono() + POLL_INTERVAL;
                if let Some(pipeline) = &mut pipeline
                    && !leaves
                    && !self.uncopied.is_empty()
                {
                    if copy_at <= env.mono() {
                        // Without an outcome only the group knows where to go on, and tells that to a new member.
                        if self.copy(pipeline, &member, &env, &recorder).await == Some(CommitOutcome::Unknown) {
                            leaves = true;
                            member.leave();
                        }
                        copy_at = env.mono() + self.config.auto_commit_interval;
                    }
                    until = copy_at.min(env.mono() + POLL_INTERVAL);
                }
                let works = self.worker.handling.works();
                if works && recorder.is_work_stopped() {
                    member.stop_reading();
                }
                match env.timeout_at(until, member.next()).await {
                    Ok(GroupEvent::Read(first @ ConsumerEvent::Records { .. })) if works => {
                        if let Err(crash) = self.work(first, &mut member, &env, &recorder, &mut rng).await {
                            break Some(crash);
                        }
                    }
                    Ok(GroupEvent::Read(ConsumerEvent::OutOfRange { partition, position }))
                        if self.worker.handling.reset == OffsetReset::None && !recorder.is_ended() =>
                    {
                        let partition = self.index_of(&partition);
                        break Some(Crash(IncidentKind::OutOfRange { partition, offset: position }));
                    }
                    Ok(event) => {
                        // A group that refuses a member at once is likely to refuse the next one, too.
                        let is_young = env.mono().since(began) < self.config.retry_backoff;
                        let is_refused =
                            matches!(event, GroupEvent::Failed { error } if is_young || DENIALS.contains(&error));
                        if !self.take(event, member.heard(), &env, &recorder) {
                            if is_refused {
                                env.sleep(self.config.retry_backoff).await;
                            }
                            break None;
                        }
                    }
                    Err(_) if until == copy_at => NEXT_COPY.ran_out(self.config.auto_commit_interval),
                    Err(_) => NEXT_LOOK.ran_out(POLL_INTERVAL),
                }
                self.note_heard(&member, &env, &recorder);
                if recorder.are_groups_ended() {
                    return;
                }
                if !leaves && (self.is_absent(&env, &recorder) || recorder.is_paused(self.load, self.client)) {
                    leaves = true;
                    member.leave();
                }
            };
            if let Some(crash) = crash {
                drop(member);
                self.restart(crash, &mut restarts, &env, &recorder).await;
            }
        }
    }

    fn is_absent(&self, env: &Env, recorder: &Recorder) -> bool {
        self.worker.is_absent(ClientId::new(self.load, self.client), env, recorder)
    }

    fn note_heard(&mut self, member: &GroupConsumer, env: &Env, recorder: &Recorder) {
        if env.mono().since(self.noted) >= POLL_INTERVAL || recorder.are_groups_ended() {
            self.noted = env.mono();
            self.note(GroupAct::Heard, 0, member.heard(), self.noted, recorder);
        }
    }

    fn new_member(&self, env: &Env, recorder: &Recorder) -> GroupConsumer {
        let own = self.clone();
        let recorder = recorder.clone();
        GroupConsumer::new(env, self.config.clone(), self.input.topics.clone())
            .with_assignor(self.assignor)
            .like_java(self.compatibility_mode.is_kafka())
            .with_max_poll_records(self.worker.poll_records)
            .with_commit_sink(move |commit| {
                own.committing(&commit.offsets, Time(commit.sent.0), commit.epoch, &recorder)
            })
    }

    /// A commit is about to be sent.
    fn committing(&self, offsets: &[(TopicPartition, Offset)], sent: Time, epoch: i32, recorder: &Recorder) {
        let what = self.committed(offsets, sent, CommitOutcome::Unknown, recorder);
        recorder.committing(ClientId::new(self.load, self.client), epoch, what);
    }

    /// Copies what was read in one transaction, if the member is in its group. After an abort the records stay for the
    /// next one.
    async fn copy(
        &mut self,
        pipeline: &mut Transactor,
        member: &GroupConsumer,
        env: &Env,
        recorder: &Recorder,
    ) -> Option<CommitOutcome> {
        let membership = member.membership()?;
        pipeline.get_ready().await;
        let inputs: Vec<_> = self.uncopied.iter().map(|it| (it.input, it.read_at)).collect();
        let mut ends = SortedMap::new();
        ends.extend(self.uncopied.iter().map(|it| (it.partition.clone(), it.input.offset.plus(1))));
        let ends = Vec::from_iter(ends);
        let sent = Time(env.mono().0);
        let offsets: Vec<_> = ends
            .iter()
            .map(|(of, end)| InputEnd { partition: of.clone(), offset: *end, epoch: member.leader_epoch(of) })
            .collect();
        self.committing(&ends, sent, membership.epoch, recorder);
        let outcome = pipeline.copy(&inputs, &membership, offsets).await;
        if !matches!(outcome, CommitOutcome::Refused(_)) {
            self.uncopied.clear();
        }
        let act = self.committed(&ends, sent, outcome, recorder);
        self.note(act, membership.epoch, member.heard(), env.mono(), recorder);
        Some(outcome)
    }

    /// A commit for the history. Others may see it long before its outcome arrives here, so it counts although its
    /// topic was deleted in between.
    fn committed(
        &self,
        offsets: &[(TopicPartition, Offset)],
        sent: Time,
        outcome: CommitOutcome,
        recorder: &Recorder,
    ) -> GroupAct {
        let offsets = offsets
            .iter()
            .filter_map(|(partition, offset)| Some((self.input.partitions.get(partition)?.index, *offset)));
        let offsets: Vec<_> = offsets.filter(|(index, _)| !recorder.was_gone(*index, Time(sent.0))).collect();
        if offsets.iter().any(|(index, _)| recorder.is_gone(*index)) {
            instrument::sometimes!("commit_outlived_topic");
        }
        GroupAct::Committed { offsets, sent_ns: sent.0, outcome }
    }

    /// Writes an event into the history. Returns whether more can come.
    fn take(&mut self, event: GroupEvent, heard: Monotonic, env: &Env, recorder: &Recorder) -> bool {
        let now = env.mono();
        if let GroupEvent::Revoked { partitions } | GroupEvent::Lost { partitions } = &event {
            self.uncopied.retain(|it| !partitions.contains(&it.partition));
        }
        // Once a topic's name may belong to another topic, nothing is certain about its offsets.
        let index = |partition: &TopicPartition| {
            let index = self.input.partitions.get(partition).map(|place| place.index);
            index.filter(|index| !recorder.is_gone(*index))
        };
        let indexes =
            |list: &[TopicPartition]| list.iter().filter_map(|it| Some(self.input.partitions.get(it)?.index)).collect();
        let (act, epoch) = match event {
            GroupEvent::Read(event) => {
                charge_for(env, &event);
                self.read(event, now, recorder);
                return true;
            }
            GroupEvent::Assigned { partitions, epoch, asked } => {
                let listed: Vec<(u32, Option<Offset>)> =
                    partitions.iter().filter_map(|(partition, offset)| Some((index(partition)?, *offset))).collect();
                for (partition, _) in partitions {
                    self.reset_at.remove(&partition);
                    self.begin(partition, recorder);
                }
                (GroupAct::Assigned { partitions: listed, asked_ns: asked.0 }, epoch)
            }
            GroupEvent::Revoked { partitions } => (GroupAct::Revoked(indexes(&partitions)), 0),
            GroupEvent::Lost { partitions } => (GroupAct::Lost(indexes(&partitions)), 0),
            GroupEvent::Committed(commit) => {
                (self.committed(&commit.offsets, Time(commit.sent.0), commit.outcome, recorder), commit.epoch)
            }
            GroupEvent::Left => (GroupAct::Left, 0),
            GroupEvent::Failed { error } => (GroupAct::Failed(error.code()), 0),
        };
        let goes_on = !matches!(act, GroupAct::Left | GroupAct::Failed(_));
        self.note(act, epoch, heard, now, recorder);
        goes_on
    }

    fn note(&self, what: GroupAct, epoch: i32, heard: Monotonic, now: Monotonic, recorder: &Recorder) {
        let load = self.load;
        let client = self.client;
        recorder.step(GroupStep { load, client, at_ns: now.0, heard_ns: heard.0, epoch, what });
    }

    /// Reading of a partition starts over.
    fn begin(&mut self, partition: TopicPartition, recorder: &Recorder) {
        self.reads_as.insert(partition, recorder.new_reader(self.load));
    }

    fn read_records(&mut self, of: (&TopicPartition, Uuid), records: &[Record], now: Monotonic, recorder: &Recorder) {
        let (partition, topic_id) = of;
        let (Some(place), Some(client)) = (self.input.partitions.get(partition), self.reads_as.get(partition)) else {
            return;
        };
        let index = recorder.index_of(place.index, topic_id);
        let copied_below = if index == place.index { self.reset_at.get(partition).copied() } else { None };
        for record in records {
            recorder.read_record(place.load, *client, index, record, Time(now.0));
            if self.is_pipeline && copied_below <= Some(record.offset) {
                let value = recorder.value_of_record(record);
                let input = Input { partition: index, offset: record.offset, value };
                self.uncopied.push(UncopiedRecord { partition: partition.clone(), input, read_at: Time(now.0) });
            } else if self.is_pipeline {
                instrument::sometimes!("pipeline_skipped_copied_record");
            }
        }
    }

    fn read(&mut self, event: ConsumerEvent, now: Monotonic, recorder: &Recorder) {
        match event {
            ConsumerEvent::Records { partition, topic_id, records, .. } => {
                self.read_records((&partition, topic_id), &records, now, recorder);
            }
            ConsumerEvent::OutOfRange { partition, position } => {
                let below = self.reset_at.entry(partition.clone()).or_insert(position);
                *below = position.max(*below);
                self.begin(partition, recorder);
            }
            ConsumerEvent::Truncated { partition, .. } => self.begin(partition, recorder),
            ConsumerEvent::Positioned { partition, offset } if self.worker.handling.reset == OffsetReset::Latest => {
                let Some(place) = self.input.partitions.get(&partition) else { return };
                let from = self.reset_at.get(&partition).copied().unwrap_or(Offset::ZERO);
                let member = ClientId::new(self.load, self.client);
                recorder
                    .reset(place.load, Reset { member, partition: place.index, passed: from..offset, at_ns: now.0 });
            }
            ConsumerEvent::Positioned { .. } | ConsumerEvent::Failed { .. } | ConsumerEvent::Corrupt { .. } => {}
        }
    }
}
