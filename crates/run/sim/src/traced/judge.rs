//! Runs the checks of a traced cluster, with what its messages and files have shown.

use cluster_checks::event::Stamped;
use cluster_checks::placement::coordinator_partition;
use cluster_checks::{Auditor, RunEnd};
use collections::{SortedSet, StableSort};
use history::{Rollback, Run};
use history_checks::{Check, Findings, Judgement};
use load::record::{CheckedResponses, Recorder};
use protocol::TopicPartition;
use protocol::run_time::Time;
use protocol::topics::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use report::RunFindings;
use report::measure::Logs;
use runtime::observation::QuorumRole;
use runtime::{Observation, lock};
use scenario::{ReachKind, Scenario};
use scenario_runner::Played;
use scenario_runner::black_box::{self, SeenLogs};
use scenario_runner::observer::{GROUP_MEMBERS, find_rebalances};

use super::cluster::TracedCluster;
use crate::watch::Watch;

/// What a run has left for its checks.
pub(crate) struct BlackBoxRun<'a> {
    pub scenario: &'a Scenario,
    pub played: &'a Played,
    pub recorder: &'a Recorder,
    /// Whether the partitions were read back.
    pub is_read: bool,
    pub keeps_history: bool,
}

pub(crate) struct BlackBoxResults {
    /// What was removed from the logs.
    pub logs: Logs,
    /// `None` unless the run keeps it.
    pub history: Option<Run<'static>>,
    /// The first check that is violated.
    pub violated: Option<&'static str>,
}

impl TracedCluster {
    /// Adds the checks to `found`.
    pub fn judge(
        &self,
        run: &BlackBoxRun<'_>,
        end: &mut RunEnd,
        watch: &mut Watch,
        found: &mut RunFindings,
    ) -> BlackBoxResults {
        let BlackBoxRun { scenario, played, recorder, is_read, keeps_history } = *run;
        if let Some(records) = watch.programs.records.take() {
            records.add_to(end);
        }
        end.rollbacks = self.find_rollbacks(scenario);
        let seen_logs = self.add_log_facts(end);
        add_rebalances(run, end, watch);
        number_milestones(&mut watch.milestones);

        let history = end.black_box();
        let mut findings = if is_read { history_checks::judge(&history) } else { Findings::default() };
        if scenario.fuzzer().next().is_some() && !self.is_older_than_reference {
            let CheckedResponses { counts, surprises, .. } = recorder.checked_responses();
            let changes = black_box::cluster_changes(scenario, played, &times_of_changes(watch));
            cluster_checks::check_from_outside(counts.iter().sum(), &surprises, &changes, &mut findings);
        }
        if let Some(auditor) = watch.auditor.take()
            && self.follows_replicas()
        {
            add_findings(auditor, is_read.then_some(end), &mut findings);
        }
        black_box::add_checks(found, scenario, &findings, &watch.milestones);

        let logs = black_box::logs(&history, &seen_logs, &recorder.deleted_ns());
        let violated = findings.checks.iter().find(|finding| matches!(finding.judgement, Judgement::Violated(_)));
        BlackBoxResults {
            logs,
            history: keeps_history.then(|| history.into_owned()),
            violated: violated.map(|it| it.slug),
        }
    }

    /// What each group may have lost with the records of its partition of the offsets topic.
    fn find_rollbacks(&self, scenario: &Scenario) -> Vec<(String, Rollback)> {
        let wire = lock(&self.wire);
        let logs = Vec::from_iter(wire.replicas.partitions.values().filter(|seen| seen.topic == OFFSETS_TOPIC));
        let mut rollbacks = Vec::new();
        for group in SortedSet::from_iter(scenario.groups().map(|group| &group.name)) {
            let Some(index) = coordinator_partition(group, logs.len() as i32) else { continue };
            rollbacks.extend(logs[index as usize].rollbacks().map(|rollback| (group.clone(), rollback)));
        }
        rollbacks
    }

    fn add_log_facts(&self, end: &mut RunEnd) -> SeenLogs {
        let mut logs = SeenLogs::default();
        let mut transactions_intact_until = Time::NEVER;
        for ((id, index), seen) in std::mem::take(&mut lock(&self.wire).replicas.partitions) {
            let partition = TopicPartition::new(end.topics.checker_name(&seen.topic, id), index);
            if let Some(&intact_until) = seen.intact_until.iter().min() {
                if [OFFSETS_TOPIC, TRANSACTIONS_TOPIC].contains(&&*seen.topic) || end.setup.is_transacted(&partition) {
                    transactions_intact_until = transactions_intact_until.min(intact_until);
                }
                end.set_lossy_elections(&partition, seen.lossy_elections);
            }
            logs.starts.insert(partition.clone(), seen.starts);
            logs.new_epochs.insert(partition, seen.new_epochs);
        }
        if transactions_intact_until < Time::NEVER {
            end.exempt_transactions_after(transactions_intact_until.0);
        }
        logs
    }
}

/// Adds the checks of the derived events. `end` is `None` if the run has stopped early.
fn add_findings(mut auditor: Auditor, end: Option<&RunEnd>, findings: &mut Findings) {
    let found = match end {
        Some(end) => auditor.finish(end),
        None => auditor.findings_so_far(),
    };
    let exempted = auditor.exempted();
    for finding in found.into_iter().filter(|it| Check::of(it.id).is_some_and(|check| !check.needs_inside())) {
        let counts = exempted.iter().filter(|it| it.slug == finding.slug).map(|it| (it.reason, it.items)).collect();
        findings.replace(finding, counts);
    }
}

/// Adds the rebalances as the members saw them.
fn add_rebalances(run: &BlackBoxRun<'_>, end: &RunEnd, watch: &mut Watch) {
    for (at, what) in find_rebalances(&end.history, run.scenario, &run.played.windows) {
        if matches!(what, Observation::GroupSeen { is_stable: false, .. }) {
            watch.goals.hit(ReachKind::Rebalancing, None, at);
        }
        watch.add_milestone(at, GROUP_MEMBERS, what);
    }
}

/// Sorts the added milestones in, and gives each the number of the event before it.
fn number_milestones(milestones: &mut [Stamped]) {
    milestones.stable_sort_by_key(|event| event.at_ns);
    let mut last_id = 0;
    for event in milestones {
        last_id = last_id.max(event.id);
        event.id = last_id;
    }
}

/// When a broker was fenced or unfenced, or a partition or the quorum changed.
fn times_of_changes(watch: &Watch) -> Vec<Time> {
    let is_change = |event: &&Stamped| match &event.what {
        Observation::PartitionCommitted { leader_epoch, .. } => leader_epoch.0 > 0,
        Observation::QuorumState { role, .. } => *role == QuorumRole::Leader,
        _ => false,
    };
    watch.milestones.iter().filter(is_change).chain(&watch.fencings).map(Stamped::at).collect()
}
