//! Asks a cluster of others, before a run, whether it will take that run. No request here creates or writes anything.

mod limits;
mod permissions;
mod topics;
mod versions;

use std::time::Duration;

use client::{Admin, AdminError};
use protocol::Str;
use runtime::Env;
use scenario::Scenario;
use transport::ApiRanges;

use crate::run::{self, Names, Settings, Survey, SurveyError};
use permissions::Denial;
pub(crate) use topics::TopicDefaults;
use versions::Shortfall;

/// The longest name of a topic that Kafka takes.
const NAME_MAX: usize = 249;

/// Why a cluster will not take a run.
#[derive(Debug, thiserror::Error)]
pub enum ProbeError {
    #[error("the cluster lacks features that this run needs:{}", lines(.0))]
    Versions(Vec<Shortfall>),
    #[error(
        "the user lacks permissions that this run needs:{}\nThe run's resource names begin with {prefix}. If you \
         have these permissions for another prefix, pass it with --prefix",
        lines(denials)
    )]
    Permissions { denials: Vec<Denial>, prefix: String },
    #[error("the cluster refuses to create the topic {topic}: {error}")]
    Topic { topic: Str, error: AdminError },
    #[error("the name {topic} has more than {NAME_MAX} characters; shorten the topic's name, --prefix or --run")]
    LongName { topic: String },
    #[error(transparent)]
    Survey(#[from] SurveyError),
}

fn lines(items: &[impl ToString]) -> String {
    items.iter().map(|item| format!("\n  {}", item.to_string())).collect()
}

/// Refuses a plan for which the cluster's versions of requests are too old.
pub(crate) fn check_versions(plan: &Scenario, versions: &ApiRanges) -> Result<(), ProbeError> {
    let shortfalls = versions::shortfalls(plan, versions);
    if shortfalls.is_empty() { Ok(()) } else { Err(ProbeError::Versions(shortfalls)) }
}

/// What a cluster has said about a run that it will take.
pub(crate) struct ProbeResult {
    /// What cannot be checked there, each in a few words.
    pub limits: Vec<String>,
    /// The settings that the topics will get and the plan does not expect.
    pub topics: String,
    /// Whether the user may not delete the run's groups.
    pub keeps_groups: bool,
}

/// A broker may take so long for all that it is asked about permissions, beside the round trips.
const TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) async fn probe(
    env: &Env,
    admin: &Admin,
    survey: &Survey,
    plan: &Scenario,
    names: &Names,
) -> Result<ProbeResult, ProbeError> {
    let real = names.real_plan(plan);
    if let Some(topic) = real.topics.iter().find(|topic| topic.name.value.len() > NAME_MAX) {
        return Err(ProbeError::LongName { topic: topic.name.value.clone() });
    }
    let mut settings = Settings::default();
    let mut denials = Vec::new();
    let mut refusal = None;
    for (topic, result) in topics::validate(admin, &real).await {
        match result {
            Ok(values) => settings.show(names.shown(&topic), values),
            Err(error) => match Denial::of_creation(&topic, &error) {
                Some(denial) => denials.push(denial),
                None => refusal = refusal.or(Some(ProbeError::Topic { topic, error })),
            },
        }
    }
    let connection = run::connect(env, survey.first_broker()).await?;
    _ = env.timeout(TIMEOUT + 20 * survey.round_trip, permissions::ask(&connection, &real, &mut denials)).await;

    // A group that is not deleted expires.
    let keeps_groups = denials.iter().any(Denial::is_of_group_deletion);
    denials.retain(|denial| !denial.is_of_group_deletion());
    if !denials.is_empty() {
        denials.dedup_by(|next, first| next.is_like(first));
        return Err(ProbeError::Permissions { denials, prefix: names.prefix_of_all().to_owned() });
    }
    if let Some(refusal) = refusal {
        return Err(refusal);
    }
    settings.note_unknown(plan, &survey.properties.clone().unwrap_or_default());
    Ok(ProbeResult { limits: limits::of(plan, survey, &settings), topics: settings.note(plan), keeps_groups })
}
