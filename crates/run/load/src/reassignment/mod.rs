//! Moves replicas through the Kafka protocol, as an operator does with `kafka-reassign-partitions`.
//!
//! A [`Reassignment`] waits for its brokers, makes a plan, sets the throttle, starts all moves at once and polls until
//! they are complete. Then it removes the throttle and elects the preferred leaders. If the workloads end first, it
//! only removes the throttle, so that the cluster can recover for the final checks.

mod plan;
mod requests;

use std::sync::{Arc, Mutex};
use std::time::Duration;

use client::{Admin, AdminError};
use collections::SortedMap;
use protocol::NodeId;
use protocol::run_time::Time;
use protocol::topics::{OFFSETS_TOPIC, SHARE_GROUPS_TOPIC, TRANSACTIONS_TOPIC};
use runtime::lock;

use crate::record::Recorder;
pub use plan::{Goal, Move};

/// Between these limits, the poll interval is 1 % of the time so far.
const MIN_POLL_INTERVAL: Duration = Duration::from_millis(100);
const MAX_POLL_INTERVAL: Duration = Duration::from_secs(2);

/// The time that brokers get to apply the last change, before the next plan is made from their metadata.
const METADATA_DELAY: Duration = Duration::from_millis(500);

/// Gets each plan before it is executed.
pub type PlanObserver = Arc<dyn Fn(&[Move]) + Send + Sync>;

/// The client that executes reassignments on one cluster.
#[derive(Clone)]
pub struct Operator {
    pub admin: Arc<Admin>,
    pub recorder: Recorder,
    pub on_plan: PlanObserver,
    /// The real bytes per broker that one byte stands for. It is 1 unless the run is scaled.
    pub byte_scale: f64,
}

pub struct Reassignment {
    pub operator: Operator,
    pub goal: Goal,
    /// Real bytes per second.
    pub throttle: Option<u64>,
    pub cancel_after: Option<Duration>,
    /// The scenario's racks. A Metadata response lacks those of brokers that are down.
    pub racks: SortedMap<NodeId, String>,
    pub progress: Arc<Mutex<Progress>>,
}

#[derive(Default)]
pub struct Progress {
    /// Whether the brokers were available, and the controller has accepted the plan.
    pub has_begun: bool,
    /// The number of partitions that get other replicas, by topic.
    pub partitions: SortedMap<String, u64>,
    /// The number of those that were still moving at the last poll.
    pub remaining: SortedMap<String, u64>,
    /// When the last partition was seen to be complete, or was cancelled.
    pub ended_at: Option<Time>,
    pub is_cancelled: bool,
    pub error: Option<AdminError>,
    /// Whether no more requests will be sent.
    pub is_over: bool,
}

impl Reassignment {
    /// Runs in the background. The `drained` brokers get no replicas.
    pub fn start(self, drained: Vec<NodeId>) {
        let env = self.operator.admin.cluster().env().clone();
        env.spawn_detached("reassignment", async move {
            let result = self.run(&drained).await;
            let mut progress = lock(&self.progress);
            progress.error = result.err();
            progress.is_over = true;
        });
    }

    async fn run(&self, drained: &[NodeId]) -> Result<(), AdminError> {
        while let Some(moves) = self.await_plan(drained).await? {
            if moves.is_empty() {
                let mut progress = lock(&self.progress);
                progress.has_begun |= matches!(self.goal, Goal::Join(_) | Goal::Fill(_));
                progress.ended_at.get_or_insert(self.now());
                break;
            }

            self.execute(&moves).await?;
            self.operator.admin.cluster().env().sleep(METADATA_DELAY).await;

            // A drain looks again, because a topic may have been created on its brokers in the meantime.
            if !matches!(self.goal, Goal::Drain(_)) {
                break;
            }
        }
        Ok(())
    }

    /// Waits until enough brokers run and the partitions are not being reassigned. `None` if the workloads end first.
    async fn await_plan(&self, drained: &[NodeId]) -> Result<Option<Vec<Move>>, AdminError> {
        let Operator { admin, recorder, .. } = &self.operator;
        let began = self.now();
        while !recorder.is_ended() {
            let ongoing = requests::list(admin).await?;
            let is_busy = ongoing.iter().any(|partition| self.goal.covers(partition));
            if !is_busy && let Some(mut layout) = requests::read_layout(admin).await {
                for (id, rack) in self.racks.iter().filter(|(id, _)| !layout.available.contains(*id)) {
                    layout.racks.insert(*id, rack.clone());
                }
                layout.available.retain(|id| !drained.contains(id) || self.goal.destinations().contains(id));
                if let Some(moves) = plan::plan(&layout, &self.goal) {
                    return Ok(Some(moves));
                }
            }
            self.pause(began).await;
        }
        Ok(None)
    }

    async fn execute(&self, moves: &[Move]) -> Result<(), AdminError> {
        let Operator { admin, recorder, on_plan, byte_scale } = &self.operator;
        on_plan(moves);

        // Internal topics are not scaled down, so a scaled throttle would count their bytes many times over.
        let is_exempt = |it: &Move| {
            let is_internal = [OFFSETS_TOPIC, TRANSACTIONS_TOPIC, SHARE_GROUPS_TOPIC].contains(&&*it.partition.topic);
            self.throttle.is_none() || it.added().next().is_none() || is_internal && *byte_scale > 1.0
        };
        let throttled = Vec::from_iter(moves.iter().filter(|it| !is_exempt(it)).cloned());
        let rate = self.throttle.map(|rate| ((rate as f64 / byte_scale).round() as u64).max(1));

        requests::set_throttle(admin, &throttled, rate).await?;
        let result = self.move_replicas(moves).await;
        requests::set_throttle(admin, &throttled, None).await?;
        result?;

        if !recorder.is_ended() {
            requests::elect_preferred_leaders(admin, moves).await?;
        }
        Ok(())
    }

    async fn move_replicas(&self, moves: &[Move]) -> Result<(), AdminError> {
        let Operator { admin, recorder, .. } = &self.operator;
        requests::begin(admin, moves).await?;
        self.record_start(moves);

        let began = self.now();
        loop {
            let ongoing = requests::list(admin).await?;
            if recorder.is_ended() {
                return Ok(());
            }

            let remaining = count_by_topic(moves.iter().filter(|it| ongoing.contains(&it.partition)));
            let is_complete = remaining.is_empty();
            lock(&self.progress).remaining = remaining;
            if is_complete {
                break;
            }
            if self.cancel_after.is_some_and(|after| began + after <= self.now()) {
                requests::cancel(admin, moves).await?;
                lock(&self.progress).is_cancelled = true;
                break;
            }
            self.pause(began).await;
        }

        lock(&self.progress).ended_at = Some(self.now());
        Ok(())
    }

    fn record_start(&self, moves: &[Move]) {
        let progress = &mut *lock(&self.progress);
        progress.has_begun = true;
        progress.ended_at = None;

        let changed = moves.iter().filter(|it| it.added().next().is_some() || it.to.len() != it.from.len());
        progress.remaining = count_by_topic(changed);
        for (topic, count) in &progress.remaining {
            *progress.partitions.entry(topic.clone()).or_default() += count;
        }
    }

    fn now(&self) -> Time {
        Time(self.operator.admin.cluster().env().mono().0)
    }

    async fn pause(&self, began: Time) {
        let interval = (self.now().since(began) / 100).clamp(MIN_POLL_INTERVAL, MAX_POLL_INTERVAL);
        self.operator.admin.cluster().env().sleep(interval).await;
    }
}

fn count_by_topic<'a>(moves: impl Iterator<Item = &'a Move>) -> SortedMap<String, u64> {
    let mut counts = SortedMap::new();
    for it in moves {
        *counts.entry(it.partition.topic.to_string()).or_default() += 1;
    }
    counts
}
