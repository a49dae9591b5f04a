//! The steps of the cases of which real incidents are made.

use std::time::Duration;

use program_host::DependencyFault;
use protocol::ApiKey;
use scenario::{Case, Incident, quoted};

use crate::inputs;
use crate::profile::Profile;
use crate::requests::call_to_rejoin;
use crate::script::{AWAIT_RESTART, COMMITS, Step, fault, keys, restarting, seconds, sleep};

/// Longer than the five minutes for which librdkafka tries to deliver a record.
const MAX_OUTAGE: Duration = seconds(310);

/// Outlasts a few retries with pauses between them.
const DEPENDENCY_OUTAGE: Duration = seconds(15);
/// Outlasts the 30 s that many clients wait for a response or a connection.
const DEPENDENCY_STALL: Duration = seconds(35);
/// Outlasts the retries of most clients and startup scripts.
const STARTUP_OUTAGE: Duration = seconds(35);

/// Lets a fault strike all its messages until it is healed.
const ALL: &str = r#"for = "10m""#;

/// What a case needs of its scenario.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Needs {
    Nothing,
    SecondInstance,
    /// A load that aborts transactions.
    AbortedInputs,
    /// The faults of [`add_early_kill`](crate::add_early_kill).
    EarlyKill,
    /// The fault of [`add_partition`](crate::add_partition).
    AddedPartition,
    /// A long phase for itself.
    Time,
}

pub const fn needs(case: Case) -> Needs {
    match case {
        Case::Incident(
            Incident::SecondInstance | Incident::Rebalances | Incident::RebalanceAtFailover | Incident::Zombie,
        ) => Needs::SecondInstance,
        Case::Incident(Incident::AbortedInputs) => Needs::AbortedInputs,
        Case::Incident(Incident::KilledBeforeFirstCommit) => Needs::EarlyKill,
        Case::Incident(Incident::AddedPartition) => Needs::AddedPartition,
        Case::Incident(Incident::LongOutage | Incident::DependencySlow) => Needs::Time,
        _ => Needs::Nothing,
    }
}

/// Whether a case may have to outlast client defaults of five minutes or more, which is quick only in simulated time.
pub const fn takes_minutes(case: Case) -> bool {
    matches!(case, Case::Incident(Incident::DependencySlow | Incident::AddedPartition))
}

pub const fn about(incident: Incident) -> &'static str {
    match incident {
        Incident::LostResponse => "Records are stored, and the response is lost",
        Incident::KilledAfterCommit => "The program is killed just after a commit",
        Incident::LostLeader => "An isolated leader accepts writes, and is then killed",
        Incident::WritesFailThenKilled => "The program's writes fail, and then it is killed",
        Incident::Killed => "The program is killed and restarted",
        Incident::Restarted => "The program gets SIGTERM and is restarted",
        Incident::LostCommit => "A transaction ends, and the response is lost",
        Incident::KilledSource => "A broker that the program reads from is killed for good",
        Incident::KilledDestination => "Each broker in turn is down while the program writes",
        Incident::KilledCoordinator => "The group coordinator is killed, and stays down",
        Incident::KilledTransactionCoordinator => "The transaction coordinator is killed, and stays down",
        Incident::RollingRestart => "The brokers restart one after the other",
        Incident::NetworkOutage => "The program loses its network and its connections",
        Incident::LeadersChangeTwice => "Leaders change twice while the program is cut off",
        Incident::LeadersReturn => "A leader restarts, and takes its partitions back",
        Incident::HalfOpen => "Responses are dropped, then the connections are reset",
        Incident::RetryRefused => "In-flight writes are lost, and their retry is rejected",
        Incident::ResponsesLost => "All Produce responses are lost for 8 s",
        Incident::CoordinatorMoves => "Coordinators restart; their successors load for 4 s",
        Incident::LeadersFlap => "A leader changes again while the client handles the first change",
        Incident::RestartAtFailover => "Leaders change while the program is down, and as it catches up",
        Incident::SlowNetwork => "The network is slow, and some in-flight requests fail",
        Incident::RebalanceAtFailover => "The coordinator is killed while a second instance joins",
        Incident::ClusterRestart => "All brokers are killed, and start again",
        Incident::AbortedInputs => "Some input records belong to aborted transactions",
        Incident::SecondInstance => "A second instance is killed, and comes back",
        Incident::Rebalances => "A second instance leaves and joins, three times",
        Incident::LongPause => "The program pauses for longer than its session timeout",
        Incident::Zombie => "One instance pauses while another takes its partitions",
        Incident::SilentBroker => "A broker is cut off from everyone, and its connections stay open",
        Incident::WritesFail => "The program's writes fail for 40 s",
        Incident::LongOutage => "All brokers are down for longer than clients retry",
        Incident::DependencyResets => "Connections to the database or the endpoint are reset",
        Incident::DependencyErrors => "The HTTP endpoint responds with 503",
        Incident::DependencyStalls => "The database or the endpoint does not respond for 35 s",
        Incident::DependencyRestarts => "The database is killed and restarted",
        Incident::DependencyResetsThenKilled => "The program's dependencies fail, and then it is killed",
        Incident::DependencyStallsThenKilled => "The program's dependencies stall, and then it is killed",
        Incident::KilledBeforeFirstCommit => "The program is killed before its first commit",
        Incident::BadRecordBytes => "One input has bytes that cannot be parsed",
        Incident::BadRecordMissingField => "One input lacks a field",
        Incident::BadRecordTombstone => "One input has a null value",
        Incident::BadRecordOddText => "One input has a NUL character, or quotes and an emoji",
        Incident::BadRecordLargeField => "One input has a very long text or a very large number",
        Incident::BadRecordHugeValue => "One input is 1 MB of letters",
        Incident::BadRecordRefused => "The HTTP endpoint responds with 400 for one input",
        Incident::DependencyResetsThenStopped => "The program's dependencies fail, and then it gets SIGTERM",
        Incident::DependencyResetsThenRebalance => "The program's dependencies fail, and then its group rebalances",
        Incident::DependencySlow => "The program has a backlog, and its dependencies are slow",
        Incident::ExpiredOffset => "Records are deleted beyond the committed offset",
        Incident::AddedPartition => "An input topic gets another partition",
        Incident::StartBeforeKafka => "The program starts while all brokers are down",
    }
}

/// `None` if it does not fit the program.
pub(crate) fn script(profile: &Profile, incident: Incident) -> Option<Vec<Step>> {
    let link = format!("{} | {}", profile.instance(1), profile.all_brokers());
    let brokers: Vec<String> = profile.brokers.iter().map(|host| quoted(host)).collect();
    let brokers = brokers.join(", ");
    let kill_all = || {
        // A pipeline gets no inputs during the outage, so it must hold outputs before.
        let mut steps = Vec::from_iter(profile.input().and(refuse_writes(profile, ALL)));
        steps.extend([sleep(1), Step::Fault(format!("kill = [{brokers}]"))]);
        steps
    };
    let main = profile.input().or(profile.output())?;
    let change = [Step::Fault(restarting("stop", &main.leader())), sleep(1), Step::AwaitWhole];
    let responses = format!("{} -> {}", profile.all_brokers(), profile.instance(1));
    let lose = |api| [fault("lost_message", &profile.responses(api)), Step::AwaitEffect, sleep(1)];
    Some(match incident {
        Incident::LostResponse if awaits_acks(profile) => [lose(ApiKey::Produce), lose(ApiKey::Produce)].concat(),
        Incident::LostCommit if profile.transacts() => lose(ApiKey::EndTxn).into(),
        Incident::LostLeader => lost_leader(profile)?,
        // For a program that also writes, `killed-destination` covers the other brokers.
        Incident::KilledSource if profile.output().is_some() => stays_down(profile, &profile.input()?.leader()),
        Incident::KilledSource => each_stays_down(profile),
        Incident::KilledDestination if profile.output().is_some() => each_stays_down(profile),
        Incident::KilledCoordinator => stays_down(profile, &profile.group_coordinator()?),
        Incident::KilledTransactionCoordinator => stays_down(profile, &profile.transaction_coordinator()?),
        Incident::RollingRestart => vec![Step::Fault(format!(r#"roll = [{brokers}], pause = "1s""#)), Step::AwaitWhole],
        Incident::NetworkOutage => vec![fault("cut", &link), sleep(3), fault("reset_connections", &link), sleep(1)],
        Incident::LeadersChangeTwice => [&[fault("cut", &link)][..], &change, &change].concat(),
        Incident::LeadersReturn => {
            let mut steps = change.to_vec();
            steps.extend(profile.input().iter().chain(&profile.output()).map(|it| fault("elect_leaders", it.topic)));
            steps.push(sleep(1));
            steps
        }
        Incident::HalfOpen => vec![fault("cut", &responses), sleep(2), fault("reset_connections", &link)],
        Incident::RetryRefused => {
            let reset = fault("reset_connections", &link);
            vec![
                fault("cut", &link),
                sleep(2),
                reset,
                Step::Heal,
                refuse_writes(profile, "times = 3")?,
                Step::AwaitEffect,
                sleep(2),
            ]
        }
        Incident::ResponsesLost if awaits_acks(profile) => {
            vec![
                Step::Fault(keys("lost_message", &profile.responses(ApiKey::Produce), ALL)),
                Step::AwaitEffect,
                sleep(8),
            ]
        }
        Incident::CoordinatorMoves => coordinator_moves(profile)?,
        Incident::LeadersFlap if profile.input().is_some() && !profile.has_share_group() => {
            let not_yet = format!(r#"code = "UNKNOWN_LEADER_EPOCH", {ALL}"#);
            let asks = keys("force_error", &profile.requests("{OffsetForLeaderEpoch, ListOffsets}"), &not_yet);
            [&[Step::Fault(asks)][..], &change, &change].concat()
        }
        Incident::SlowNetwork => {
            let mut steps = vec![Step::Fault(keys("slow_link", &link, r#"latency = "200ms""#)), sleep(2)];
            for _ in 0..3 {
                steps.extend(refuse_writes(profile, "times = 1").into_iter().chain([sleep(2)]));
            }
            steps.extend([fault("reset_connections", &link), sleep(3)]);
            steps
        }
        Incident::ClusterRestart => [kill_all(), vec![sleep(4)]].concat(),
        Incident::SilentBroker => vec![fault("isolate", &main.leader()), sleep(40), fault("reset_connections", &link)],
        // The isolation level of a share group is a property of the cluster, not of the program.
        Incident::AbortedInputs if profile.input().is_some() && !profile.has_share_group() => vec![sleep(5)],
        Incident::WritesFail => vec![refuse_writes(profile, ALL)?, Step::AwaitEffect, Step::AwaitStart(seconds(40))],
        // A job ends by itself.
        _ if profile.activity.is_job() => return None,
        Incident::LongOutage => [kill_all(), vec![Step::AwaitStartWithinPhase(MAX_OUTAGE)]].concat(),
        Incident::RestartAtFailover if profile.input().is_some() => {
            let down = [fault("stop", &profile.instance(1)), sleep(2)];
            [&down[..], &change, &[Step::Heal, AWAIT_RESTART, sleep(1)], &change].concat()
        }
        Incident::StartBeforeKafka => vec![
            Step::Fault(format!("kill = [{brokers}]")),
            Step::Fault(restarting("kill", &profile.instance(1))),
            AWAIT_RESTART,
            Step::AwaitExit(STARTUP_OUTAGE),
        ],
        _ => inputs::script(profile, incident).or_else(|| of_instances(profile, incident))?,
    })
}

fn of_instances(profile: &Profile, incident: Incident) -> Option<Vec<Step>> {
    let first = profile.instance(1);
    let second = profile.instance(2);
    let kill = restarting("kill", &first);
    let beyond_session = Step::Sleep(profile.session() + seconds(3));
    // Two instances with one fixed id, or one store of offsets, would only get in each other's way.
    let is_single = profile.transacts() || profile.program.keeps_offsets_elsewhere;
    let can_share = profile.group().is_some_and(|it| profile.program.instances > 1 || !it.is_static && !is_single);
    let beyond_commit = profile.commit_interval() + seconds(2);
    Some(match incident {
        Incident::Killed => vec![Step::Fault(kill), AWAIT_RESTART],
        Incident::Restarted => vec![Step::Fault(restarting("stop", &first)), AWAIT_RESTART],
        Incident::KilledAfterCommit if profile.activity.commit_interval_ms.is_some() => {
            let commit = keys("late_message", &profile.responses(COMMITS), r#"by = "1ms""#);
            vec![
                // Computing takes no simulated time, so an effect in a file would always overtake the commit before it.
                Step::Dependencies(DependencyFault::SlowFiles),
                Step::Fault(commit),
                Step::OnStrike(Duration::from_millis(50), kill),
                Step::AwaitEffect,
                Step::HealDependencies,
                AWAIT_RESTART,
            ]
        }
        Incident::KilledBeforeFirstCommit if profile.commits_required_inputs() => vec![Step::AwaitEffect],
        Incident::WritesFailThenKilled => {
            vec![refuse_writes(profile, ALL)?, Step::AwaitEffect, Step::Sleep(beyond_commit), Step::Fault(kill)]
        }
        Incident::DependencyErrors if profile.program.calls_endpoint() => {
            disturb(profile, DependencyFault::Errors, [Step::AwaitStart(DEPENDENCY_OUTAGE)])?
        }
        Incident::DependencyResets => disturb(profile, DependencyFault::Resets, [Step::AwaitStart(DEPENDENCY_OUTAGE)])?,
        Incident::DependencyStalls => disturb(profile, DependencyFault::Stalls, [Step::AwaitStart(DEPENDENCY_STALL)])?,
        Incident::DependencyResetsThenKilled => {
            disturb(profile, DependencyFault::Resets, [Step::Sleep(beyond_commit), Step::Fault(kill), sleep(1)])?
        }
        Incident::DependencyStallsThenKilled => {
            disturb(profile, DependencyFault::Stalls, [Step::Sleep(beyond_commit), Step::Fault(kill), sleep(1)])?
        }
        Incident::DependencyResetsThenStopped => {
            disturb(profile, DependencyFault::Resets, [Step::Fault(restarting("stop", &first)), AWAIT_RESTART])?
        }
        Incident::DependencyResetsThenRebalance if !profile.has_share_group() => {
            // A client that polls in the thread of its handler cannot rejoin before the dependency is back.
            let rejoin = Step::Fault(call_to_rejoin(profile)?);
            let reset = fault("reset_connections", &format!("{first} | {}", profile.all_brokers()));
            disturb(profile, DependencyFault::Resets, [rejoin, sleep(4), reset, Step::Sleep(beyond_commit)])?
        }
        Incident::DependencyRestarts if !profile.supporting.is_empty() => {
            let mut steps = Vec::new();
            for host in &profile.supporting {
                steps.extend([fault("kill", host), sleep(3), Step::Heal, sleep(1), Step::AwaitWork]);
            }
            steps
        }
        Incident::LongPause if profile.group().is_some() => vec![fault("pause", &first), beyond_session],
        Incident::Zombie if can_share && profile.has_long_session() => {
            vec![fault("pause", &first), sleep(1), Step::AwaitTakeover, sleep(3), Step::AwaitWork]
        }
        Incident::Zombie if can_share => vec![fault("pause", &first), beyond_session, Step::AwaitWork],
        Incident::SecondInstance if can_share => vec![fault("kill", &second), beyond_session, sleep(3)],
        Incident::RebalanceAtFailover if can_share => {
            let apis =
                if profile.has_share_group() { "ShareGroupHeartbeat" } else { "{JoinGroup, ConsumerGroupHeartbeat}" };
            let joins = keys("late_message", &profile.requests(apis), r#"by = "1ms""#);
            let kill = Step::OnStrike(Duration::from_millis(3), restarting("kill", &profile.group_coordinator()?));
            vec![
                fault("stop", &second),
                sleep(4),
                Step::AwaitWork,
                Step::Heal,
                Step::Fault(joins),
                kill,
                AWAIT_RESTART,
                Step::AwaitEffect,
                sleep(2),
            ]
        }
        Incident::Rebalances if can_share => {
            let round = [fault("stop", &second), sleep(4), Step::Heal, sleep(4), Step::AwaitWork];
            [&round[..], &round, &round].concat()
        }
        _ => return None,
    })
}

/// A fault of the program's dependencies, and the steps that follow its first effect. `None` without dependencies.
fn disturb(profile: &Profile, fault: DependencyFault, then: impl IntoIterator<Item = Step>) -> Option<Vec<Step>> {
    if !profile.has_dependencies() {
        return None;
    }
    let mut steps = vec![Step::Dependencies(fault), Step::AwaitDisturbance];
    steps.extend(then);
    Some(steps)
}

fn awaits_acks(profile: &Profile) -> bool {
    profile.activity.writes.iter().any(|it| it.acks != 0)
}

fn refuse_writes(profile: &Profile, which: &str) -> Option<Step> {
    let waits_for_all = profile.activity.writes.iter().any(|it| it.acks < 0);
    let code = if waits_for_all { "NOT_ENOUGH_REPLICAS" } else { "NOT_LEADER_OR_FOLLOWER" };
    let more = format!(r#"code = "{code}", {which}"#);
    awaits_acks(profile).then(|| Step::Fault(keys("force_error", &profile.requests(ApiKey::Produce), &more)))
}

fn coordinator_moves(profile: &Profile) -> Option<Vec<Step>> {
    let apis = "{JoinGroup, OffsetCommit, OffsetFetch, ConsumerGroupHeartbeat, InitProducerId, AddPartitionsToTxn, \
                AddOffsetsToTxn, TxnOffsetCommit, EndTxn, ShareGroupHeartbeat}";
    let loads =
        keys("force_error", &profile.requests(apis), &format!(r#"code = "COORDINATOR_LOAD_IN_PROGRESS", {ALL}"#));
    let mut steps = Vec::new();
    for broker in profile.group_coordinator().into_iter().chain(profile.transaction_coordinator()) {
        steps.extend([fault("stop", &broker), Step::Fault(loads.clone()), sleep(4), Step::Heal, Step::AwaitWhole]);
    }
    if steps.is_empty() { None } else { Some(steps) }
}

/// The cut also stops the loads, which wait for all replicas. So inputs are held back until it has begun.
fn lost_leader(profile: &Profile) -> Option<Vec<Step>> {
    let leader = profile.output()?.leader();
    let mut steps = Vec::new();
    if profile.input().is_some() {
        let api = if profile.has_share_group() { ApiKey::ShareFetch } else { ApiKey::Fetch };
        let hold = keys("late_message", &profile.responses(api), r#"by = "1200ms", for = "1s""#);
        steps.extend([Step::Fault(hold), sleep(1)]);
    }
    steps.extend([fault("cut", &format!("{leader} | except({leader})")), sleep(1), fault("kill", &leader)]);
    steps.extend([Step::AwaitLeaders, sleep(1)]);
    Some(steps)
}

/// A program may depend on any one broker, whichever partitions that broker leads.
fn each_stays_down(profile: &Profile) -> Vec<Step> {
    let mut steps = Vec::new();
    for broker in &profile.brokers {
        if !steps.is_empty() {
            steps.extend([Step::Heal, Step::AwaitWhole, Step::AwaitWork]);
        }
        steps.extend(stays_down(profile, broker));
    }
    steps
}

/// Work is owed meanwhile if all that the program uses can do without one broker.
fn stays_down(profile: &Profile, broker: &str) -> Vec<Step> {
    let is_replicated = profile.activity.topics.iter().all(|topic| topic.replicas >= 3);
    if is_replicated && !profile.activity.is_job() {
        // The first work after the failover may be only what the client had buffered.
        vec![fault("kill", broker), Step::AwaitLeaders, Step::OweWork, sleep(2), Step::OweWork]
    } else {
        vec![fault("kill", broker), sleep(4)]
    }
}
