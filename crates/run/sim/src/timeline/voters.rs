//! Faults that change the voters. Each host has a [`Job`] of the administrator, who knows the ids of the directories.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use client::{Admin, AdminError};
use history::hosts::{host_of, node_id};
use player::budget::ChangingVoters;
use protocol::messages::add_raft_voter_request::Listener;
use protocol::messages::{AddRaftVoterRequest, RemoveRaftVoterRequest};
use protocol::{ErrorCode, NodeId, Uuid};
use runtime::{Fact, Observation, lock};
use scenario::node::CONTROLLER_PORT;
use scenario::{FaultLine, VoterOrder};

use crate::timeline::driver::Driver;
use crate::timeline::state::{Job, JobKind, JobRefusal, JobState};
use crate::watch::Watch;

/// The time between two looks of the administrator.
const AGAIN: Duration = Duration::from_millis(100);

impl Driver<'_> {
    pub(super) fn change_voters(&mut self, index: usize, line: &FaultLine, order: VoterOrder, hosts: &[String]) {
        // The world reports the loss of a disk.
        if order != VoterOrder::Replace {
            let what = format!("{} {}", line.action.word(), hosts.join(", "));
            self.world.observe(None, Observation::FaultBegan { label: line.label.clone(), what });
        }
        if order == VoterOrder::Remove && line.lasts.is_some() {
            self.topics.removed_voters.insert(index, hosts.to_vec());
        }
        for host in hosts {
            let order = if order == VoterOrder::Remove { JobKind::RemoveVoter } else { JobKind::AddVoter };
            self.topics.jobs.push(Job { index: Some(index), topic: host.clone(), order, begun: None });
        }
    }

    /// A fault ends, so the voters that it has removed for a time are added.
    pub(super) fn voters_return(&mut self, index: usize) {
        let Some(hosts) = self.topics.removed_voters.remove(&index) else { return };
        self.world.observe(None, Observation::FaultEnded { label: self.timeline.faults[index].span.label.clone() });
        for host in hosts {
            self.topics.jobs.push(Job { index: None, topic: host, order: JobKind::AddVoter, begun: None });
        }
    }

    pub(super) fn request_voter_change(
        &self,
        job: &Job,
        admin: Arc<Admin>,
    ) -> Result<Arc<Mutex<JobState>>, JobRefusal> {
        if !self.scenario.cluster.controller_hosts().contains(&job.topic) {
            return Err(JobRefusal::NoController);
        }
        let env = admin.cluster().env().clone();
        let node = node_id(&job.topic);
        let operator = Operator { admin, watch: Arc::clone(&self.watch), node };
        let mut leaving = None;
        if matches!(job.order, JobKind::RemoveVoter) {
            let directory = operator.named_directory().ok_or(JobRefusal::NoVoter)?;
            let is_guarded = job.index.is_some_and(|index| self.timeline.faults[index].within_budget);
            if is_guarded && !operator.with_voters(|voters| voters.may_remove(node, self.scenario.expect.keep)) {
                return Err(JobRefusal::NeededVoter);
            }
            operator.with_voters(|voters| voters.leaves(directory));
            leaving = Some(directory);
        } else if operator.is_voter() {
            return Err(JobRefusal::AlreadyVoter);
        }
        let state = Arc::<Mutex<JobState>>::default();
        let done = Arc::clone(&state);
        env.spawn_detached("administrator", async move {
            let outcome = match leaving {
                Some(directory) => operator.remove(directory).await,
                None => operator.make_voter().await,
            };
            *lock(&done) = match outcome {
                Ok(()) => JobState::Done,
                Err(error) => JobState::Refused(JobRefusal::ByCluster(error)),
            };
        });
        Ok(state)
    }
}

/// The administrator's work on one controller.
struct Operator {
    admin: Arc<Admin>,
    watch: Arc<Mutex<Watch>>,
    node: NodeId,
}

impl Operator {
    fn with_voters<R>(&self, look: impl FnOnce(&mut ChangingVoters) -> R) -> R {
        look(lock(&self.watch).budget.changing_voters.as_mut().expect("checked when the scenario was read"))
    }

    fn directory(&self) -> Option<Uuid> {
        self.with_voters(|voters| voters.directory_of(self.node))
    }

    fn named_directory(&self) -> Option<Uuid> {
        self.with_voters(|voters| voters.named_directory_of(self.node))
    }

    fn is_voter(&self) -> bool {
        self.directory().is_some() && self.directory() == self.named_directory()
    }

    async fn make_voter(&self) -> Result<(), AdminError> {
        while !self.is_voter() {
            if let Some(former) = self.named_directory() {
                self.remove(former).await?;
            } else if let Some(directory) = self.directory() {
                self.try_to_add(directory).await?;
            }
            self.admin.cluster().env().sleep(AGAIN).await;
        }
        Ok(())
    }

    async fn try_to_add(&self, directory: Uuid) -> Result<(), AdminError> {
        let listener = Listener {
            name: "CONTROLLER".into(),
            host: host_of(self.node).into(),
            port: CONTROLLER_PORT,
            ..Default::default()
        };
        let request = AddRaftVoterRequest {
            cluster_id: None,
            voter_id: self.node.0,
            voter_directory_id: directory,
            listeners: vec![listener],
            ..Default::default()
        };
        match self.admin.until_done(&request, |it| Some((it.error_code, it.error_message.clone())), &[]).await {
            Ok(()) => self.admin.cluster().env().report(Fact::VoterChangeConfirmed {
                node: self.node,
                directory,
                is_added: true,
            }),
            Err(AdminError::TimedOut(_) | AdminError::Code { code: ErrorCode::DuplicateVoter, .. }) => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }

    async fn remove(&self, directory: Uuid) -> Result<(), AdminError> {
        let env = self.admin.cluster().env();
        let request = RemoveRaftVoterRequest {
            cluster_id: None,
            voter_id: self.node.0,
            voter_directory_id: directory,
            ..Default::default()
        };
        loop {
            match self.admin.until_done(&request, |it| Some((it.error_code, it.error_message.clone())), &[]).await {
                Ok(()) => {
                    env.report(Fact::VoterChangeConfirmed { node: self.node, directory, is_added: false });
                    return Ok(());
                }
                // An attempt without a response has succeeded.
                Err(_) if self.named_directory() != Some(directory) => return Ok(()),
                Err(AdminError::TimedOut(_)) => env.sleep(AGAIN).await,
                Err(error) => return Err(error),
            }
        }
    }
}
