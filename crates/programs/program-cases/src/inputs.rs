//! The steps of the cases that change a program's inputs. They need a load that writes those inputs.

use std::time::Duration;

use program_host::DependencyFault;
use protocol::ApiKey;
use scenario::{BadRecord, Incident};

use crate::profile::Profile;
use crate::script::{AWAIT_RESTART, Step, fault, keys, seconds, sleep};

/// A default poll returns 500 records, and the first one may return those of only one of three brokers.
const SLOW_BACKLOG: f64 = 1_500.0;
/// A smaller backlog is processed within the default of `max.poll.interval.ms`.
const MIN_SLOW_BACKLOG: f64 = 450.0;
/// So many records reach every partition of a small topic.
const FEW_RECORDS: f64 = 30.0;
/// No case waits longer for a load.
const MAX_FILL_TIME: Duration = seconds(120);

/// `None` if the case does not fit the program.
pub(crate) fn script(profile: &Profile, incident: Incident) -> Option<Vec<Step>> {
    let feed = profile.feeds.first()?;
    let time_for =
        |records: f64| Duration::from_secs_f64(records / feed.records_per_s).clamp(seconds(3), MAX_FILL_TIME);
    let first = profile.instance(1);
    let commits = profile.activity.commit_interval_ms.is_some() && !profile.has_share_group();
    let beyond_commit = Step::Sleep(profile.commit_interval() + time_for(FEW_RECORDS));

    Some(match incident {
        Incident::BadRecordBytes => send_bad_records(profile, BadRecord::InvalidBytes)?,
        Incident::BadRecordMissingField => send_bad_records(profile, BadRecord::MissingField)?,
        Incident::BadRecordTombstone => send_bad_records(profile, BadRecord::Tombstone)?,
        Incident::BadRecordOddText => send_bad_records(profile, BadRecord::OddText)?,
        Incident::BadRecordLargeField => send_bad_records(profile, BadRecord::LargeField)?,
        Incident::BadRecordHugeValue => send_bad_records(profile, BadRecord::HugeValue)?,
        // Only the calls that are effects tell the endpoint which record they are for.
        Incident::BadRecordRefused if profile.program.effects.as_ref().is_some_and(|it| it.http.is_some()) => {
            vec![Step::Dependencies(DependencyFault::RefusesRecord), Step::AwaitPassed]
        }
        Incident::ExpiredOffset if commits && profile.program.instances == 1 => vec![
            fault("stop", &first),
            Step::Sleep(time_for(FEW_RECORDS)),
            Step::Fault(keys("delete_records", &feed.topic, "leave = 0")),
            Step::AwaitEffect,
            sleep(1),
            Step::Heal,
            AWAIT_RESTART,
            Step::AwaitWork,
            beyond_commit,
        ],
        Incident::AddedPartition if profile.program.partitions.is_empty() && !profile.has_share_group() => {
            // This error makes a client refresh its metadata, so the case need not wait minutes for that.
            let refresh =
                |requests: &str| Step::Fault(keys("force_error", requests, r#"code = "NOT_LEADER_OR_FOLLOWER""#));
            vec![
                Step::AwaitEffect,
                sleep(1),
                refresh(&format!("Produce requests {} -> {}", feed.hosts[0], profile.all_brokers())),
                Step::Sleep(time_for(FEW_RECORDS)),
                refresh(&profile.requests(ApiKey::Fetch)),
                beyond_commit,
            ]
        }
        Incident::DependencySlow => {
            let has_backlog = feed.records_per_s * MAX_FILL_TIME.as_secs_f64() >= MIN_SLOW_BACKLOG;
            let is_only_member = profile.group().is_some() && profile.program.instances == 1;
            if !(profile.has_dependencies() && commits && is_only_member && has_backlog) {
                return None;
            }

            let downtime = time_for(SLOW_BACKLOG);
            let restart = format!(r#"restart_after = "{}s""#, downtime.as_secs() + 2);
            let mut steps = vec![Step::Fault(keys("stop", &first, &restart)), Step::Sleep(downtime)];
            // The backlog would otherwise grow for many minutes.
            steps.extend(profile.feeds.iter().flat_map(|feed| &feed.hosts).map(|host| fault("kill", host)));
            steps.extend([Step::Dependencies(DependencyFault::Slow), AWAIT_RESTART, Step::AwaitDisturbance]);
            steps.extend([Step::OweCommit, Step::OweCommit]);
            steps
        }
        _ => return None,
    })
}

/// Sends each bad value of a kind when the program has got past the one before it. `None` if there is none.
fn send_bad_records(profile: &Profile, kind: BadRecord) -> Option<Vec<Step>> {
    let mut steps = Vec::new();
    for feed in &profile.feeds {
        for index in 0..kind.count(&feed.shape) {
            steps.extend([Step::BadRecord { load: feed.index, kind, index }, Step::AwaitPassed]);
        }
    }
    (!steps.is_empty()).then_some(steps)
}
