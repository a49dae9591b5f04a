//! The end of a run, which is the same on every target: heal, wait, read back, drain queues, end groups.

use std::time::Duration;

use client::Admin;
use collections::SortedMap;
use history::{GroupEnd, ReadBack};
use load::read_back::ends;
use load::record::Recorder;
use protocol::TopicPartition;
use protocol::run_time::Time;
use scenario::Scenario;

/// The longest time that a run waits for a recovery, unless replicas are still catching up. With timeouts that allow
/// more, it ends when the cluster is whole.
pub const RECOVERY_MAX: Duration = Duration::from_secs(3_600);

/// Replicas that still catch up when the recovery is due get so much more time, again and again while they advance. It
/// is longer than the 11 windows of one second over which Kafka measures a replication throttle.
pub const CATCH_UP_STEP: Duration = Duration::from_secs(30);

/// How long brokers may take to report the ends or the sizes of their logs.
pub const QUERY_TIMEOUT: Duration = Duration::from_secs(5);

/// How long the members of groups need to notice that they are to stop.
const NOTICE_TIME: Duration = Duration::from_millis(500);

/// A cluster whose phases are over.
#[expect(async_fn_in_trait, reason = "a run ends on one thread")]
pub trait Ending {
    /// Why the run cannot go on.
    type Error;

    fn now(&self) -> Time;

    fn recorder(&self) -> &Recorder;

    /// Lets the time until then pass.
    async fn wait_until(&mut self, at: Time) -> Result<(), Self::Error>;

    /// Ends all faults.
    async fn heal(&mut self) -> Result<Healed, Self::Error>;

    /// Waits until the cluster is whole and every send has an outcome, or had the time for that. Returns `healed`
    /// with the time that the recovery was given.
    async fn await_recovery(&mut self, healed: Healed) -> Result<Healed, Self::Error>;

    /// Whether every broker serves, and all replicas are in sync.
    fn is_whole(&self) -> bool;

    /// Holds retention and compaction, or lets them go on, if the target can.
    fn hold_logs(&mut self, _is_held: bool) {}

    /// Ends the processes of all clients, if the target can.
    fn stop_clients(&mut self) {}

    /// Reads these partitions once.
    async fn read(&mut self, partitions: &[TopicPartition]) -> Reading;

    /// Waits until every group has all its members, or had the time for that.
    async fn await_groups(&mut self) -> Result<(), Self::Error>;

    /// Asks the coordinators what they know, after the members have ended.
    async fn describe_groups(&mut self) -> Vec<GroupEnd>;
}

/// When the last fault ended, and how long the cluster may take to recover.
#[derive(Clone, Copy)]
pub struct Healed {
    pub at: Time,
    pub bound: Duration,
}

impl Healed {
    /// Until when the run waits for the recovery.
    pub fn due(self) -> Time {
        self.at + self.bound.min(RECOVERY_MAX)
    }
}

pub struct Reading {
    pub read_back: ReadBack,
    /// Whether all responses were about the same logs.
    pub is_consistent: bool,
}

impl Reading {
    /// Asks for the ends of the logs again. A request whose sender has given up may still arrive, and so may the marker
    /// of a transaction. The responses about times are then about another log than the one that was read.
    pub async fn of_black_box(read_back: ReadBack, admin: &Admin, partitions: &[TopicPartition]) -> Self {
        let ends = ends(admin, partitions, admin.cluster().env().mono() + QUERY_TIMEOUT).await;
        let is_unchanged = |partition, end| read_back.partitions.get(partition).is_none_or(|read| read.end == end);
        let is_consistent = ends.iter().all(|(partition, (_, end))| is_unchanged(partition, *end));
        Self { read_back, is_consistent }
    }
}

/// What the checks need to know of the end.
pub struct Ended {
    /// If the cluster has recovered, its bound is no longer than the time until the end.
    pub healed: Healed,
    pub read_back: ReadBack,
    pub groups: Vec<GroupEnd>,
    pub groups_ended: Time,
}

impl Ended {
    /// The end of a run that is stopped as it is.
    pub fn stopped(at: Time) -> Self {
        let healed = Healed { at, bound: Duration::ZERO };
        Self { healed, read_back: ReadBack::default(), groups: Vec::new(), groups_ended: at }
    }
}

/// Heals everything, gives the cluster the time that it may take to recover, and reads `partitions`.
pub async fn end<C: Ending>(
    cluster: &mut C,
    plan: &Scenario,
    partitions: &[TopicPartition],
) -> Result<Ended, C::Error> {
    let healed = cluster.heal().await?;
    let mut healed = cluster.await_recovery(healed).await?;
    if !plan.needs_cluster() {
        return Ok(Ended { healed, ..Ended::stopped(cluster.now()) });
    }

    cluster.hold_logs(true);
    let read_back = read_back(cluster, partitions, healed.due()).await;
    let has_recovered = cluster.is_whole() && cluster.recorder().pending() == 0 && read_back.has_all(partitions);
    // A cluster is blamed for not recovering only once it has had all its time.
    if !has_recovered && cluster.now() < healed.due() {
        cluster.hold_logs(false);
        cluster.wait_until(healed.due()).await?;
        cluster.hold_logs(true);
    }

    if plan.queues().next().is_some() {
        drain_queues(cluster, plan, &read_back).await?;
    }
    let has_groups = plan.groups().next().is_some();
    if has_groups {
        if plan.loads.iter().any(|load| load.options.shape.handling.works()) {
            cluster.recorder().stop_work(cluster.now().0);
            cluster.wait_until(cluster.now() + NOTICE_TIME).await?;
        }
        cluster.await_groups().await?;
        cluster.recorder().end_groups();
    }
    let groups_ended = cluster.now();
    if has_groups && !cluster.recorder().are_groups_whole(groups_ended.0) {
        // The history only samples heartbeats, so a member with a short session may seem to have lost it. Each member
        // records its last heartbeat when it notices the end.
        cluster.wait_until(groups_ended + NOTICE_TIME).await?;
    }
    cluster.stop_clients();
    let groups = if has_groups { cluster.describe_groups().await } else { Vec::new() };

    // It is no longer whole if a session that a fault had interrupted has run out meanwhile.
    if has_recovered && cluster.is_whole() {
        healed.bound = healed.bound.min(cluster.now() - healed.at);
    } else if has_recovered {
        instrument::sometimes!("degraded_after_read_back");
    }
    Ok(Ended { healed, read_back, groups, groups_ended })
}

/// Lets the members of share groups accept all records, until the queues are empty or have stood still for too long.
async fn drain_queues<C: Ending>(cluster: &mut C, plan: &Scenario, read_back: &ReadBack) -> Result<(), C::Error> {
    let began = cluster.now();
    let bound = scenario::queues::standstill_bound(plan);
    cluster.recorder().stop_work(began.0);
    let mut moved_at = began;
    // The lowest lag so far, by group and partition.
    let mut lowest = SortedMap::new();
    loop {
        cluster.wait_until(cluster.now() + Duration::from_millis(250)).await?;
        let now = cluster.now();
        let drains = cluster.recorder().queue_drains(began..now, read_back);
        for (group, drain) in drains.iter().enumerate() {
            for (partition, lag) in &drain.lags {
                let lowest = lowest.entry((group, partition.clone())).or_insert(i64::MAX);
                if (0..*lowest).contains(lag) {
                    *lowest = *lag;
                    moved_at = now;
                }
            }
        }
        if drains.iter().all(|drain| drain.is_empty) || now >= moved_at + bound {
            cluster.recorder().queues_drained(drains);
            return Ok(());
        }
    }
}

/// Reads again until a reading is consistent, or has begun after `due`.
async fn read_back(cluster: &mut impl Ending, partitions: &[TopicPartition], due: Time) -> ReadBack {
    loop {
        let began = cluster.now();
        let reading = cluster.read(partitions).await;
        if reading.is_consistent || began >= due {
            return ReadBack { began_ns: Some(began.0), ..reading.read_back };
        }
    }
}
