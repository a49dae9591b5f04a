//! How a real cluster takes the course of [`scenario_runner::ending`].

use std::time::Duration;

use client::Admin;
use collections::SortedMap;
use history::GroupEnd;
use history_checks::premise::is_denied;
use load::groups::{WRITTEN, describe};
use load::read_back::{ProgramTimeouts, read_back};
use load::record::Recorder;
use protocol::TopicPartition;
use protocol::messages::DescribeLogDirsRequest;
use protocol::messages::describe_log_dirs_request::DescribableLogDirTopic;
use protocol::run_time::Time;
use runtime::lock;
use scenario::timers;

use super::arrivals;
use super::error::Halt;
use super::target::{RealCluster, TIMEOUT};
use scenario_runner::Target;
use scenario_runner::ending::{CATCH_UP_STEP, Ending, Healed, QUERY_TIMEOUT, Reading};
use scenario_runner::faults;

pub(super) struct Recovering<'r, 'a> {
    cluster: &'r mut RealCluster<'a>,
    admin: &'r Admin,
    /// What the observer saw before this says nothing about the recovery.
    faults_ended: Time,
    /// Whether the read-back lacked the right on a topic.
    is_denied: bool,
}

impl<'r, 'a> Recovering<'r, 'a> {
    pub fn new(cluster: &'r mut RealCluster<'a>, admin: &'r Admin) -> Self {
        Self { cluster, admin, faults_ended: Time::NEVER, is_denied: false }
    }

    /// The end of a run with the generator, which reads its records back by itself.
    pub async fn heal_and_await_whole(&mut self) -> Result<(), Halt> {
        let healed = self.heal().await?;
        self.await_whole(healed).await?;
        Ok(())
    }

    /// The bound does not know the real hardware, so the wait goes on while replicas are catching up.
    async fn await_whole(&mut self, healed: Healed) -> Result<Healed, Halt> {
        let since = self.faults_ended;
        let mut step = healed.bound / 2;
        let mut most_copied = None;
        loop {
            self.cluster.wait_for(step, |cluster| is_whole(cluster, since)).await?;
            if self.is_whole() {
                break;
            }
            let copied = Some(self.copied().await);
            if copied <= most_copied {
                break;
            }
            if most_copied.is_some() {
                step = step.max(CATCH_UP_STEP);
            }
            most_copied = copied;
        }
        Ok(Healed { bound: healed.bound.max(self.now() - healed.at), ..healed })
    }

    /// A number that grows while replicas catch up: the bytes of all replicas of the run's topics, plus the number of
    /// in-sync replicas. Only the latter counts if the brokers deny DescribeLogDirs.
    async fn copied(&self) -> i64 {
        let mut topics = Vec::new();
        for topic in &self.cluster.real.topics {
            let partitions = (0..topic.partitions.cast_signed()).collect();
            let topic = topic.name.value.as_str().into();
            topics.push(DescribableLogDirTopic { topic, partitions, ..Default::default() });
        }
        let request = DescribeLogDirsRequest { topics: Some(topics), ..Default::default() };

        let mut copied: i64 = lock(&self.cluster.view).partitions.values().map(|state| state.isr.len() as i64).sum();
        let metadata = self.admin.cluster().metadata();
        for channel in metadata.brokers.keys().filter_map(|broker| self.admin.cluster().channel(*broker)) {
            let response = self.cluster.env.timeout(QUERY_TIMEOUT, channel.send(request.clone())).await;
            let Ok(Ok(response)) = response else { continue };
            for topic in response.results.iter().flat_map(|directory| &directory.topics) {
                copied = topic.partitions.iter().fold(copied, |sum, it| sum.saturating_add(it.partition_size));
            }
        }
        copied
    }
}

fn is_whole(cluster: &RealCluster<'_>, since: Time) -> bool {
    let view = lock(&cluster.view);
    view.asked_at > since && view.is_whole(cluster.started_brokers())
}

impl Ending for Recovering<'_, '_> {
    type Error = Halt;

    fn now(&self) -> Time {
        self.cluster.now()
    }

    fn recorder(&self) -> &Recorder {
        &self.cluster.recorder
    }

    async fn wait_until(&mut self, at: Time) -> Result<(), Halt> {
        // No time brings a right, and the recovery is not checked without the read-back.
        let most = if self.is_denied { WRITTEN } else { Duration::MAX };
        self.cluster.sleep(most.min(at - self.now())).await
    }

    async fn heal(&mut self) -> Result<Healed, Halt> {
        faults::end_all(self.cluster);
        self.cluster.wait_for(Duration::MAX, |cluster| !cluster.is_changing()).await?;
        let since = self.now();
        self.faults_ended = since;
        // The bounds are those of the protocol. They do not have the time that a real process takes to start.
        let do_all_serve = |cluster: &RealCluster<'_>| {
            let view = lock(&cluster.view);
            view.asked_at > since && view.brokers.len() >= cluster.started_brokers()
        };
        self.cluster.wait_for(self.cluster.site.start_timeout(), do_all_serve).await?;
        let at = self.now();
        let bound = timers::progress_bound(self.cluster.plan, self.cluster.recorder.written(at.0));
        Ok(Healed { at, bound: Duration::from_nanos(bound.total_ns) })
    }

    async fn await_recovery(&mut self, healed: Healed) -> Result<Healed, Halt> {
        let healed = self.await_whole(healed).await?;
        let bound = Duration::from_nanos(timers::outcome_bound(self.cluster.plan));
        self.cluster.wait_for(bound, |cluster| cluster.recorder.pending() == 0).await?;
        let mut expected = SortedMap::new();
        self.cluster.recorder.sends(|sends| expected = arrivals::expected(sends));
        arrivals::await_arrivals(self.cluster, self.admin, &expected).await?;
        Ok(healed)
    }

    fn is_whole(&self) -> bool {
        is_whole(self.cluster, self.faults_ended)
    }

    async fn read(&mut self, partitions: &[TopicPartition]) -> Reading {
        let RealCluster { env, real, site, recorder, .. } = &*self.cluster;
        let read_back =
            read_back(real, env, site.bootstrap(), recorder, partitions, TIMEOUT, &ProgramTimeouts::new()).await;
        self.is_denied = read_back.all().any(|(_, read)| is_denied(read));
        Reading::of_black_box(read_back, self.admin, partitions).await
    }

    async fn await_groups(&mut self) -> Result<(), Halt> {
        let bound = Duration::from_nanos(timers::group_bound(self.cluster.plan));
        self.cluster.wait_for(bound, |cluster| cluster.recorder.are_admitted_groups_whole(cluster.now())).await
    }

    async fn describe_groups(&mut self) -> Vec<GroupEnd> {
        let RealCluster { env, real, site, recorder, .. } = &*self.cluster;
        env.sleep(WRITTEN).await;
        // A client would look for the coordinator of such a group until its time is over.
        let denied = recorder.denied_groups();
        let mut admitted = (*real).clone();
        admitted.loads.retain(|load| load.group().is_none_or(|group| !denied.contains(&group.name)));
        describe(&admitted, env, site.bootstrap(), &|| env.mono().0).await
    }
}
