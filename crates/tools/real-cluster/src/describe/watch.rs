//! The course of a watch: it finds what to look at, reads logs a few times, and the offsets of groups often.

use std::time::Duration;

use collections::SortedSet;
use runtime::Env;

use super::brokers::Brokers;
use super::groups::{self, WatchedGroup};
use super::observed::{Observed, Topic, Unread};
use super::options::{DescribeError, Options, check_patterns, is_wanted};
use super::{features, layout, logs, sample};
use crate::run::survey;

/// The logs and the members are read at the ends of so many parts of the watch. Retention or a rebalance spoils one.
const PARTS: u32 = 6;
/// The offsets of groups are read so often, or at least `ROUNDS_MIN` times.
const PERIOD: Duration = Duration::from_millis(500);
const ROUNDS_MIN: u32 = 40;
/// A cluster that responds slowly gets so many times as long for a rest.
const REST: u32 = 2;

#[derive(Clone, Copy, Debug)]
pub struct Progress {
    pub watched: Duration,
    pub brokers: usize,
    pub topics: usize,
    pub groups: usize,
    /// Whether `groups` may be too low, because group coordinators are offline.
    pub has_offline_coordinators: bool,
}

pub async fn watch(
    env: &Env,
    options: &Options,
    progress: &mut dyn FnMut(Progress),
) -> Result<Observed, DescribeError> {
    let survey = survey(env, &options.bootstrap).await?;
    let mut brokers =
        Brokers::open(env, &survey).await.map_err(|why| DescribeError::NoMetadata(format!("the request {why}")))?;
    let mut topics = layout::topics(&brokers.metadata);
    check_patterns("topic", &options.topics, &Vec::from_iter(topics.iter().map(|topic| topic.name.as_str())))?;
    let mut unseen = Vec::new();
    let offline_coordinators = layout::offline_coordinators(&brokers.metadata);
    let mut groups = match find_groups(&brokers, options, &mut unseen).await {
        Err(DescribeError::NoMatch { what, pattern, .. }) if offline_coordinators > 0 => {
            let advice = "some group coordinators are offline, so their groups cannot be listed".to_owned();
            return Err(DescribeError::NoMatch { what, pattern, advice });
        }
        found => found?,
    };
    narrow(options, &mut topics, &mut groups);

    let mut ignored = SortedSet::new();
    let mut internal_topics = layout::internal_topics(&brokers.metadata);
    layout::read_topic_settings(&brokers, &mut topics, &mut ignored).await;
    layout::read_topic_settings(&brokers, &mut internal_topics, &mut ignored).await;
    let mut of_brokers = layout::broker_settings(&brokers, &mut ignored).await.into_iter();
    let settings = of_brokers.next().map_or(Err(Unread::NoResponse), |(_, settings)| settings);
    let other_settings = of_brokers.filter_map(|(id, settings)| Some((id, settings.ok()?))).collect();
    let configurable = groups.iter().map(|it| &it.group).filter(|group| group.is_share || group.membership.is_modern);
    let configurable = Vec::from_iter(configurable.map(|group| group.name.as_str()));
    layout::find_client_overrides(&brokers, &configurable, &mut ignored).await;
    if !options.topics.is_empty() || !options.groups.is_empty() {
        ignored.insert("the topics and groups that --topic and --group left out".to_owned());
    }
    let features = features::read(&brokers).await;
    let hosts = layout::brokers(&brokers.metadata);

    let began = brokers.now();
    let period = PERIOD.min(options.watch / ROUNDS_MIN);
    let mut no_sizes = logs::read(&brokers, &mut topics).await;
    let mut rounds = 0;
    for part in 1..=PARTS {
        let until = began + options.watch * part / PARTS;
        while brokers.now() < until {
            let from = brokers.now();
            progress(Progress {
                watched: from - began,
                brokers: hosts.len(),
                topics: topics.len(),
                groups: groups.len(),
                has_offline_coordinators: offline_coordinators > 0,
            });
            groups::read_offsets(&brokers, &mut groups).await;
            rounds += 1;
            let took = brokers.now() - from;
            let rest = period.saturating_sub(took).max(REST * took);
            env.sleep(rest.min(until.saturating_sub(brokers.now()))).await;
        }
        // The former metadata still lead to most partitions, and the others are marked as unread.
        _ = brokers.refresh().await;
        no_sizes = logs::read(&brokers, &mut topics).await.or(no_sizes);
        groups::describe(&brokers, &groups::list(&brokers).await, &mut groups).await;
    }
    let length = brokers.now() - began;

    if options.may_sample {
        for (topic, why) in sample::take(&brokers, &mut topics).await {
            unseen.push(format!("a sample of {topic}: Fetch {why}"));
        }
    }
    for (id, address) in &brokers.unreachable {
        unseen.push(format!(
            "broker {id} at {address} could not be reached, so groups that it coordinates may be missing"
        ));
    }
    let mut seen_groups = Vec::new();
    for mut followed in groups {
        match followed.undescribed {
            Some(why) => unseen.push(format!("the group {}: the describe request {why}", followed.group.name)),
            None => {
                followed.group.resolution = length / rounds.max(1);
                seen_groups.push(followed.group);
            }
        }
    }
    Ok(Observed {
        address: format!("kafka:{}", options.bootstrap[0]),
        length,
        brokers: hosts,
        voters: survey.voters.iter().map(|voter| voter.0).collect(),
        settings,
        other_settings,
        features,
        internal_topics,
        ignored,
        offline_coordinators,
        topics,
        groups: seen_groups,
        no_sizes,
        unseen,
    })
}

/// The groups that the options name, with their members and topics.
async fn find_groups(
    brokers: &Brokers<'_>,
    options: &Options,
    unseen: &mut Vec<String>,
) -> Result<Vec<WatchedGroup>, DescribeError> {
    let listings = groups::list(brokers).await;
    if let Some(why) = listings.failure {
        unseen.push(format!("some or all groups: ListGroups {why}"));
    }
    check_patterns("group", &options.groups, &Vec::from_iter(listings.consumers.keys().map(String::as_str)))?;
    for name in listings.others.iter().filter(|name| is_wanted(&options.groups, name)) {
        unseen.push(format!("the group {name}, which is neither a consumer group nor a share group"));
    }
    let mut found = Vec::new();
    for (name, listing) in &listings.consumers {
        if is_wanted(&options.groups, name) {
            found.push(WatchedGroup::new(name.clone(), *listing));
        }
    }
    groups::describe(brokers, &listings, &mut found).await;
    // This shows the topics of groups without members.
    groups::read_offsets(brokers, &mut found).await;
    for followed in &mut found {
        followed.begin();
    }
    Ok(found)
}

/// Keeps the topics that are asked for, the groups that read them, and all that these groups read.
fn narrow(options: &Options, topics: &mut Vec<Topic>, groups: &mut Vec<WatchedGroup>) {
    if !options.topics.is_empty() {
        groups.retain(|it| it.group.topics.iter().any(|topic| is_wanted(&options.topics, topic)));
    }
    topics.retain_mut(|topic| {
        let is_read = groups.iter().any(|it| it.group.topics.contains(&topic.name));
        let only_groups = options.topics.is_empty() && !options.groups.is_empty();
        topic.is_wanted = if only_groups { is_read } else { is_wanted(&options.topics, &topic.name) };
        topic.is_wanted || is_read
    });
}
