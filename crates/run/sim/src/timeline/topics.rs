//! Faults that an administrator causes: topics are created, deleted and changed while loads use them.
//!
//! Each change is a [`Job`] for a client, which repeats its request until the cluster has carried it out. Jobs of one
//! topic run one after the other. The driver examines them ([`Driver::topics_go_on`]) as often as hosts that are
//! stopping.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use client::NewTopic;
use collections::{SortedSet, StableSort};
use history::hosts::node_id;
use load::administrator::TopicRequest;
use protocol::{NodeId, Str, TopicPartition};
use rand::RngExt;
use runtime::{Observation, lock};
use scenario::node::topic_shape;
use scenario::{BrokerConfig, ELR_FEATURE, FaultLine, TopicAction, TopicOrder, Upgrade};
use scenario_runner::faults::TICK;

use crate::timeline::driver::Driver;
use crate::timeline::state::{Job, JobKind, JobRefusal, JobState};

/// A broker that may get a replica. Those with sound disks come first, in a random order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Candidate {
    is_unsound: bool,
    lot: u32,
    id: NodeId,
}

impl Driver<'_> {
    /// Gives an order to the administrator.
    pub(super) fn administer(&mut self, index: usize, line: &FaultLine, action: &TopicAction) {
        let topic = action.topic.value.clone();
        let what = format!("{} {topic}", line.action.word());
        self.world.observe(None, Observation::FaultBegan { label: line.label.clone(), what });
        let (order, undo) = match &action.order {
            TopicOrder::Create { partitions, replicas } => {
                (JobKind::CreateNew(*partitions, *replicas), Some(JobKind::Delete))
            }
            TopicOrder::Delete if line.details.for_good => {
                self.topics.given_up.insert(topic.clone());
                (JobKind::Delete, None)
            }
            TopicOrder::Delete => (JobKind::Delete, Some(JobKind::Create)),
            TopicOrder::Recreate => (JobKind::Recreate, None),
            TopicOrder::AlterConfig(config) => {
                self.topics.altered.insert(index, config.clone());
                let own =
                    self.timeline.current_plan.topic(&topic).map(|topic| topic.config.clone()).unwrap_or_default();
                let back = config.keys().map(|name| (name.clone(), own.get(name).cloned())).collect();
                let set = config.iter().map(|(name, value)| (name.clone(), Some(value.clone()))).collect();
                (JobKind::Alter(set), Some(JobKind::Alter(back)))
            }
            TopicOrder::DeleteRecords { leave } => (JobKind::DeleteRecords(*leave), None),
            TopicOrder::ElectLeaders => (JobKind::Elect { unclean: line.details.unclean }, None),
            TopicOrder::Reassign => {
                (JobKind::Reassign { replicas: None, cancel_after: None, back: line.details.back }, None)
            }
            &TopicOrder::ReassignWith { replicas, cancel_after } => {
                let cancel_after = cancel_after.map(Duration::from_nanos);
                (JobKind::Reassign { replicas, cancel_after, back: line.details.back }, None)
            }
            TopicOrder::AddPartitions(more) => (JobKind::AddPartitions(*more), None),
        };
        if let Some(undo) = undo {
            self.topics.undo.insert(index, (topic.clone(), undo));
        }
        self.topics.jobs.push(Job { index: Some(index), topic, order, begun: None });
    }

    /// Lets the administrator change properties of brokers.
    pub(super) fn configure_brokers(&mut self, index: usize, line: &FaultLine, change: &BrokerConfig) {
        let subject = change.subject();
        let what = format!("{} {subject}", line.action.word());
        self.world.observe(None, Observation::FaultBegan { label: line.label.clone(), what });
        let node = change.host.value.as_deref().map(node_id);
        let set = change.config.iter().map(|(name, value)| (name.clone(), Some(value.clone()))).collect();
        self.topics.altered.insert(index, change.config.clone());
        let back = change.config.keys().map(|name| (name.clone(), None)).collect();
        self.topics.undo.insert(index, (subject.clone(), JobKind::AlterBrokers(node, back)));
        let order = JobKind::AlterBrokers(node, set);
        self.topics.jobs.push(Job { index: Some(index), topic: subject, order, begun: None });
    }

    /// Lets the administrator put the replicas of a partition into this order, and elect the first one.
    pub(crate) fn prefer_leader(&mut self, partition: &TopicPartition, replicas: Vec<NodeId>) {
        let order = JobKind::PreferLeader(partition.partition, replicas);
        self.topics.jobs.push(Job { index: None, topic: partition.topic.to_string(), order, begun: None });
    }

    /// Whether a topic is deleted for good, or will be when the faults are healed.
    pub fn has_given_up(&self, topic: &str) -> bool {
        self.topics.given_up.contains(topic)
    }

    /// Lets the administrator raise the level of a feature.
    pub(super) fn upgrade(&mut self, index: usize, line: &FaultLine, Upgrade { feature, level }: Upgrade) {
        self.world.observe(None, cluster_checks::event::upgrade_began(&line.label, feature));
        if feature == ELR_FEATURE {
            self.with_watch(|watch| watch.budget.enable_elr());
        }
        self.topics.jobs.push(Job {
            index: Some(index),
            topic: feature.to_owned(),
            order: JobKind::Upgrade(level),
            begun: None,
        });
    }

    /// A fault ends, so its change to a topic is undone.
    pub(super) fn topics_end(&mut self, index: usize) {
        self.voters_return(index);
        let Some((topic, order)) = self.topics.undo.remove(&index) else { return };
        let label = self.timeline.faults[index].span.label.clone();
        self.world.observe(None, Observation::FaultEnded { label });
        self.note_former_properties(&topic, &order);
        let Some(order) = self.spare_lasting_faults(&topic, order) else { return };
        self.topics.jobs.push(Job { index: None, topic, order, begun: None });
        self.topics_go_on();
    }

    /// Takes the results of finished jobs, and begins jobs that can begin.
    pub(super) fn topics_go_on(&mut self) {
        let mut busy = SortedSet::new();
        for mut job in std::mem::take(&mut self.topics.jobs) {
            if job.begun.is_none() && !busy.contains(&job.topic) {
                job.begun = Some(self.request(&job));
            }
            let ended = job.begun.as_ref().map_or(JobState::Running, |state| std::mem::take(&mut *lock(state)));
            if !matches!(ended, JobState::Running)
                && matches!(job.order, JobKind::Reassign { cancel_after: Some(_), .. })
            {
                self.with_watch(|watch| watch.budget.cancelled(&job.topic));
            }
            match (ended, job.index) {
                (JobState::Running, _) => {
                    busy.insert(job.topic.clone());
                    self.topics.jobs.push(job);
                }
                (JobState::Done, Some(index)) => {
                    if let Some(fault) = self.timeline.faults.get_mut(index) {
                        fault.span.hits += 1;
                    }
                }
                (JobState::Refused(why), Some(index)) => self.timeline.miss(index, format!("was refused: {why}")),
                (JobState::Done | JobState::Refused(_), None) => {}
            }
        }
    }

    /// Whether a request to create a topic or partitions is under way. The budget does not know them yet.
    pub(super) fn is_placing_replicas(&self) -> bool {
        let creates = |job: &&Job| {
            matches!(
                job.order,
                JobKind::Create | JobKind::CreateNew(..) | JobKind::Recreate | JobKind::AddPartitions(_)
            )
        };
        self.topics.jobs.iter().filter(creates).any(|job| job.begun.is_some())
    }

    /// Topics with unfinished jobs.
    pub(crate) fn busy_topics(&self) -> SortedSet<String> {
        self.topics.jobs.iter().map(|job| job.topic.clone()).collect()
    }

    /// Waits until every job is done, for at most this number of ticks.
    pub(crate) async fn await_topics(&mut self, ticks: u32) {
        for _ in 0..ticks {
            self.topics_go_on();
            if !self.topics.are_busy() && !self.timeline.reassignments.is_running() {
                break;
            }
            self.world.sleep(TICK).await;
            self.report_progress();
        }
    }

    fn request(&mut self, job: &Job) -> Arc<Mutex<JobState>> {
        let refused = |why| Arc::new(Mutex::new(JobState::Refused(why)));
        let Some(env) = self.cluster.env(load::start::READER).cloned() else {
            return refused(JobRefusal::NoAdministrator);
        };
        let id = self.with_watch(|watch| watch.topics().id(&job.topic));
        if id.is_none()
            && matches!(
                job.order,
                JobKind::Alter(_)
                    | JobKind::DeleteRecords(_)
                    | JobKind::Elect { .. }
                    | JobKind::Reassign { .. }
                    | JobKind::AddPartitions(_)
            )
        {
            // The job that creates the topic again waits behind this one.
            return refused(JobRefusal::NoTopic);
        }
        if self.has_given_up(&job.topic) && matches!(job.order, JobKind::Create | JobKind::Recreate) {
            return refused(JobRefusal::GivenUp);
        }
        let admins = self.administrators(job, &env);
        let count =
            topic_shape(&self.timeline.current_plan, &job.topic).map_or(0, |(partitions, _)| partitions.cast_signed());
        let partitions = || (0..count).collect();
        let delete = id.map(TopicRequest::Delete);
        let mut cancellation = Vec::new();
        let requests: Vec<TopicRequest> = match &job.order {
            JobKind::Create => vec![TopicRequest::Create(self.like_before(&job.topic))],
            JobKind::CreateNew(partitions, replicas) => {
                vec![TopicRequest::Create(self.placed(&job.topic, *partitions, *replicas))]
            }
            JobKind::Delete => delete.into_iter().collect(),
            JobKind::Recreate => {
                delete.into_iter().chain([TopicRequest::Create(self.like_before(&job.topic))]).collect()
            }
            JobKind::Alter(changes) => vec![TopicRequest::Alter(changes.clone())],
            JobKind::AlterBrokers(node, changes) => vec![TopicRequest::AlterBrokers(*node, changes.clone())],
            JobKind::DeleteRecords(leave) => vec![TopicRequest::DeleteRecords(partitions(), *leave)],
            JobKind::AcceptLoss(partition) => vec![TopicRequest::ElectUnclean(vec![*partition])],
            JobKind::PreferLeader(partition, replicas) => vec![
                TopicRequest::Reassign([(*partition, replicas.clone())].into()),
                TopicRequest::Elect(vec![*partition]),
            ],
            JobKind::Move(moves) => vec![TopicRequest::Move(moves.clone())],
            JobKind::Elect { unclean: false } => vec![TopicRequest::Elect(partitions())],
            JobKind::Elect { unclean: true } => vec![TopicRequest::ElectUnclean(partitions())],
            JobKind::Access(change) => vec![TopicRequest::Access(change.clone())],
            JobKind::AddVoter | JobKind::RemoveVoter => {
                return self.request_voter_change(job, admins).unwrap_or_else(refused);
            }
            JobKind::Upgrade(level) => vec![TopicRequest::Upgrade(*level)],
            JobKind::AddPartitions(more) => {
                let is_guarded = job.index.is_some_and(|index| self.timeline.faults[index].within_budget);
                if is_guarded && !self.with_watch(|watch| watch.budget.may_grow(&job.topic)) {
                    return refused(JobRefusal::NoSoundDisk);
                }
                let present = self
                    .with_watch(|watch| watch.cluster.partitions.keys().filter(|it| it.topic == *job.topic).count());
                vec![TopicRequest::Grow(i32::try_from(present + *more as usize).unwrap_or(i32::MAX))]
            }
            JobKind::Reassign { replicas, cancel_after, back } => {
                let mut targets =
                    if *back { self.former_replicas(&job.topic) } else { self.elsewhere(&job.topic, *replicas) };
                targets.retain(|number, target| {
                    self.admit_move(TopicPartition::new(job.topic.as_str(), *number), target, cancel_after.is_some())
                });
                if targets.is_empty() {
                    return refused(if *back { JobRefusal::NoFormerReplicas } else { JobRefusal::TooFewBrokers });
                }
                if let Some(after) = cancel_after {
                    cancellation =
                        vec![TopicRequest::Wait(*after), TopicRequest::Cancel(targets.keys().copied().collect())];
                }
                vec![TopicRequest::Reassign(targets)]
            }
        };
        if requests.iter().any(|request| matches!(request, TopicRequest::Delete(_))) {
            self.recorder.forget(&job.topic, self.now());
        }
        let topic = Str::from(job.topic.as_str());
        let state = Arc::default();
        let done = Arc::clone(&state);
        let recorder = self.recorder.clone();
        let is_gone = requests.is_empty();
        env.spawn_detached("administrator", async move {
            let mut outcome = admins.send(&topic, &requests, &recorder).await;
            // The budget takes a cancellation as final, so it follows both copies of the reassignment.
            if outcome.is_ok() && !cancellation.is_empty() {
                outcome = admins.send(&topic, &cancellation, &recorder).await;
            }
            let ended = match outcome {
                Ok(()) if is_gone => JobState::Refused(JobRefusal::NoTopic),
                Ok(()) => JobState::Done,
                Err(error) => JobState::Refused(JobRefusal::ByCluster(error)),
            };
            *lock(&done) = ended;
        });
        state
    }

    /// A topic of the scenario as it was first created. Without an assignment, its replicas are placed anew.
    fn like_before(&self, name: &str) -> NewTopic {
        let topic = self.timeline.current_plan.topic(name).expect("checked when the scenario was read");
        if self.scenario.assignment(name).is_some() {
            return load::topics::placed_topic(self.scenario, topic);
        }

        let new = self.placed(name, topic.partitions, topic.replicas.value);
        topic.config.iter().fold(new, |new, (name, value)| new.with_config(name, value))
    }

    /// A new topic whose replicas are placed on sound disks first. A disk that rots or loses data may not have the
    /// only copy.
    fn placed(&self, name: &str, partitions: u32, replicas: u32) -> NewTopic {
        let mut rng = self.world.rng(&format!("placement/{name}/{}", self.now()));
        let brokers = self.timeline.reassignments.brokers_in_service();
        let brokers: Vec<(bool, NodeId)> = self.with_watch(|watch| {
            brokers.iter().map(|host| node_id(host)).map(|id| (!watch.budget.is_sound(id), id)).collect()
        });
        let mut place = |number| {
            let mut nodes = Vec::new();
            for (is_unsound, id) in &brokers {
                nodes.push(Candidate { is_unsound: *is_unsound, lot: rng.random(), id: *id });
            }
            nodes.stable_sort();
            (number, nodes.into_iter().take(replicas as usize).map(|node| node.id).collect())
        };
        let assignments = (0..partitions.cast_signed()).map(&mut place).collect();
        NewTopic { assignments, ..NewTopic::new(name, -1, -1) }
    }

    /// Other replicas for the partitions of a topic, with at least one new one if a broker can take it. Partitions
    /// without enough suitable brokers are left out.
    fn elsewhere(&self, name: &str, count: Option<u32>) -> BTreeMap<i32, Vec<NodeId>> {
        let (partitions, replicas) = topic_shape(&self.timeline.current_plan, name).unwrap_or_default();
        let count = count.unwrap_or(replicas) as usize;
        let mut rng = self.world.rng(&format!("reassign/{name}/{}", self.now()));
        let brokers: Vec<NodeId> =
            self.timeline.reassignments.brokers_in_service().iter().map(|host| node_id(host)).collect();
        let mut found = BTreeMap::new();
        for number in 0..partitions.cast_signed() {
            let partition = TopicPartition::new(name, number);
            self.with_watch(|watch| {
                let Some(state) = watch.cluster.partitions.get(&partition) else { return };
                let may = brokers.iter().filter(|id| watch.budget.may_hold(&partition, **id));
                let mut nodes: Vec<(u32, NodeId)> = may.map(|id| (rng.random(), *id)).collect();
                nodes.stable_sort();
                if nodes.len() < count {
                    return;
                }
                let new = |(_, id): &(u32, NodeId)| !state.replicas.contains(id);
                if let Some(at) = nodes.iter().position(new).filter(|at| *at >= count) {
                    nodes.swap(at, rng.random_range(0..count));
                }
                found.insert(number, nodes.into_iter().take(count).map(|(_, id)| id).collect());
            });
        }
        found
    }

    /// The replicas of a topic's partitions before their last reassignment, where all of them are still suitable.
    fn former_replicas(&self, name: &str) -> BTreeMap<i32, Vec<NodeId>> {
        let mut found = BTreeMap::new();
        for (partition, replicas) in self.topics.former_replicas.iter().filter(|(it, _)| it.topic == name) {
            if self.with_watch(|watch| replicas.iter().all(|id| watch.budget.may_hold(partition, *id))) {
                found.insert(partition.partition, replicas.clone());
            }
        }
        found
    }

    /// Whether a partition may move. If so, the budget no longer relies on the replicas that leave.
    fn admit_move(&mut self, partition: TopicPartition, target: &[NodeId], will_cancel: bool) -> bool {
        let present = self.with_watch(|watch| watch.cluster.partitions.get(&partition).map(|it| it.replicas.to_vec()));
        let Some(present) = present else { return false };
        if will_cancel && !self.with_watch(|watch| watch.budget.may_return(&partition)) {
            return false;
        }

        self.with_watch(|watch| watch.budget.moves(&partition, target));
        self.topics.former_replicas.insert(partition, present);
        true
    }
}
