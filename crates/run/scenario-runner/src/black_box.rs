//! Evaluates a run whose brokers were seen only from outside: real ones, and traced ones in the simulation.

use cluster_checks::ClusterChanges;
use cluster_checks::event::Stamped;
use collections::SortedMap;
use history::{Keep, Run};
use history_checks::{CHECKS, Findings, Judgement};
use protocol::run_time::Time;
use protocol::{Offset, TopicPartition};
use report::measure::Logs;
use report::{CheckOutcome, CheckRow, RunFindings, check_rows};
use scenario::{FuzzerKind, Scenario};

use crate::budget::Config;
use crate::timeline::Played;

/// What the responses of a cluster have shown of its logs.
#[derive(Default)]
pub struct SeenLogs {
    /// For each partition of the history: a time at which its log start had not risen yet, and the later start.
    pub starts: SortedMap<TopicPartition, Vec<(u64, Offset)>>,
    /// For each partition: when it got a leader in a new epoch.
    pub new_epochs: SortedMap<TopicPartition, Vec<u64>>,
}

/// Adds the row of each check that concerns the plan. A partition that could not be read back is an obstacle.
pub fn add_checks(found: &mut RunFindings, plan: &Scenario, findings: &Findings, events: &[Stamped]) {
    let safety = &plan.expect.safety;
    let is_named = |slug: &str| safety.iter().any(|wanted| wanted == slug);
    let concerns = |id: &str| {
        (plan.groups().next().is_some() || !id.starts_with("C-GRP-"))
            && (plan.transacting().next().is_some() || !history_checks::transactions::is_of_transactions(id))
            && (plan.queues().next().is_some() || !history_checks::Check::is_of_share_groups(id))
            && (plan.security.is_some() || !["C-ACL", "C-LOGIN", "C-QUOTA"].contains(&id))
            && (plan.fuzzer().next().is_some() || id != "C-API")
    };
    let mut relevant = findings.checks.clone();
    relevant.retain(|it| concerns(it.id) || is_named(it.slug) || matches!(it.judgement, Judgement::Violated(_)));
    found.checks = check_rows(relevant, events, safety, &plan.allowed());
    for check in CHECKS.iter().filter(|check| findings.checks.iter().all(|it| it.id != check.id)) {
        if concerns(check.id) || is_named(check.slug) {
            let why = if findings.checks.is_empty() {
                "the records were not read back"
            } else if check.needs_inside() {
                "it needs what only a node itself knows"
            } else {
                "the clients' observations in this run are not enough for this check"
            };
            let outcome = CheckOutcome::NotJudged { why: why.to_owned() };
            found.checks.push(CheckRow { id: check.id.to_owned(), slug: check.slug.to_owned(), outcome });
        }
    }
    for row in &findings.set_aside {
        if report::is_wanted(safety, row.slug) {
            found.set_aside(row.slug, row.items, row.reason);
        }
    }
    if let Some(partition) = findings.unread.first() {
        found.obstacles.push(format!("{partition} could not be read back"));
    }
}

/// What was removed from the logs. `deleted_ns` has, for each partition of the history, when its topic was deleted.
pub fn logs(run: &Run<'_>, seen: &SeenLogs, deleted_ns: &[Option<u64>]) -> Logs {
    let mut logs = Logs::of(&run.history, &run.read_back);
    for (index, (partition, deleted_ns)) in run.history.partitions.iter().zip(deleted_ns).enumerate() {
        let starts = seen.starts.get(partition).map_or(&[][..], Vec::as_slice);
        logs.add_seen(index, starts, run.setup.compacted(partition).is_some(), *deleted_ns);
    }
    // Only in such a log is a missing record a lost one.
    let is_whole = |partition: &TopicPartition| {
        let is_read = run.read_back.partitions.get(partition).is_some_and(|read| read.incomplete.is_none());
        is_read && run.setup.compacted(partition).is_none() && !run.setup.is_transacted(partition)
    };
    let mut elections = Vec::new();
    for partition in &run.history.partitions {
        match seen.new_epochs.get(partition) {
            Some(times) if is_whole(partition) => elections.push(times.clone()),
            _ => elections.push(Vec::new()),
        }
    }
    logs.add_elections(&run.history, &elections);
    logs.explain_missing_records(run);
    logs
}

/// What may have happened in the cluster without the fuzzer clients' knowledge. `seen` are the times at which a broker
/// left, or a leader or the controller changed.
pub fn cluster_changes(plan: &Scenario, played: &Played, seen: &[Time]) -> ClusterChanges {
    let origin = Time(played.windows[0].end_ns);
    // Such an administrator moves replicas and elects leaders.
    let moves_leaders = plan.cluster.brokers > 1 && plan.fuzzer().any(|kind| kind == FuzzerKind::Admin);
    let settle_ns = Config::of(plan, scenario::setup::setup(plan)).settle_ns;
    let is_short = |name: &String| name.ends_with("expiration.ms") || name == "offsets.retention.minutes";
    let mut changes =
        ClusterChanges { has_short_lifetimes: plan.cluster.config.keys().any(is_short), ..ClusterChanges::default() };
    // A change is seen only after it is committed, and the other brokers hear of it later still.
    for seen in seen.iter().filter(|seen| **seen >= origin) {
        changes.unsettled_ns.push(seen.0.saturating_sub(settle_ns)..=seen.0.saturating_add(settle_ns));
    }
    if moves_leaders {
        changes.unsettled_ns.push(origin.0..=u64::MAX);
    }
    let may_elect_uncleanly = moves_leaders || !scenario::setup::unclean_topics(plan).is_empty();
    for span in played.faults.iter().map(|fault| &fault.span) {
        changes.unsettled_ns.push(span.start_ns..=span.end_ns.saturating_add(settle_ns));
        if may_elect_uncleanly || plan.expect.keep == Keep::Nothing || !keeps_data(&span.kind) {
            changes.lossy_from_ns.get_or_insert(span.start_ns);
        }
    }
    changes
}

/// Whether a broker still has all that it has written after the fault with this name.
fn keeps_data(word: &str) -> bool {
    use scenario::FaultKind::{self, Cut, Flap, Isolate, Kill, Loss, Pause, ResetConnections, Roll, SlowLink, Stop};
    let Some(kind) = FaultKind::named(word) else { return false };
    matches!(kind, Kill | Stop | Roll | Pause | Isolate | Cut | Flap | SlowLink | Loss | ResetConnections)
}
