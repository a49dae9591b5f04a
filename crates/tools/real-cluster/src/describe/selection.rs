//! Decides which topics and groups a simulation has room for, and whether it is scaled.

use collections::SortedSet;

use super::observed::{Group, Observed, Topic};
use super::traffic::Traffic;
use super::{pace, placement};

const TOPICS_MAX: usize = 20;
/// Of all topics, and of one.
const PARTITIONS_MAX: usize = 300;
const OF_A_TOPIC_MAX: usize = 200;
/// So many further topics are kept for their numbers of replicas.
const KINDS_MAX: usize = 5;
const GROUPS_MAX: usize = 20;
pub(crate) const MEMBERS_MAX: usize = 100;

/// The records per second that a run has without scaling, if their topics have few partitions and no group.
const RATE_MAX: f64 = 500.0;
/// A record costs twice as much with so many partitions, or so many groups.
const PARTITIONS_FOR_TWICE: f64 = 100.0;
const GROUPS_FOR_TWICE: f64 = 4.0;
const BYTES_PER_S_MAX: f64 = 5e6;
/// A load with fewer simulated records a second shows nothing.
const RATE_MIN: f64 = 0.3;

pub struct Kept<'a> {
    pub topic: &'a Topic,
    pub traffic: Traffic,
    pub partitions: usize,
    /// Whether its records and its groups are simulated, and not only its replicas.
    pub has_load: bool,
}

/// The traffic of the topics that have no load of their own.
#[derive(Default)]
pub struct Rest {
    pub topics: usize,
    pub rate: f64,
    pub bytes_per_s: f64,
    /// Of the busiest one.
    pub replicas: u32,
    /// Each record counts for each group that reads it.
    pub read_rate: f64,
}

pub struct Selection<'a> {
    /// The busiest first.
    pub topics: Vec<Kept<'a>>,
    pub groups: Vec<&'a Group>,
    pub rest: Rest,
    /// Whether the scenario gets `scale = "auto"`.
    pub is_scaled: bool,
    /// A load with fewer records per second may have none in a run.
    pub quiet_rate: f64,
    pub topics_left_out: Vec<&'a str>,
    pub groups_left_out: Vec<&'a str>,
    /// A share group would keep its topics from being scaled.
    pub share_groups_left_out: Vec<&'a str>,
}

impl<'a> Selection<'a> {
    pub fn of(observed: &'a Observed, brokers: usize) -> Self {
        let alive: Vec<&Group> = observed.groups.iter().filter(|group| pace::is_alive(group)).collect();
        let readers = |topic: &Topic| alive.iter().filter(|group| group.topics.contains(&topic.name)).count();
        let mut all = Vec::new();
        for topic in observed.topics.iter().filter(|topic| topic.is_wanted) {
            let partitions = topic.partitions.len().min(OF_A_TOPIC_MAX);
            all.push(Kept { topic, traffic: Traffic::of(topic), partitions, has_load: true });
        }
        all.sort_by_cached_key(|kept| {
            std::cmp::Reverse((kept.traffic.bytes_per_s().ceil() as u64, readers(kept.topic)))
        });

        let mut topics = Vec::new();
        let mut others = Vec::new();
        let mut partitions = 0;
        for kept in all {
            if topics.len() < TOPICS_MAX && partitions + kept.partitions <= PARTITIONS_MAX {
                partitions += kept.partitions;
                topics.push(kept);
            } else {
                others.push(Kept { has_load: false, partitions: kept.partitions.min(brokers), ..kept });
            }
        }

        let mut weighted_rate = 0.0;
        let mut bytes_per_s = 0.0;
        for kept in topics.iter().chain(&others) {
            let groups = readers(kept.topic).min(GROUPS_MAX) as f64;
            let weight = 1.0 + kept.partitions as f64 / PARTITIONS_FOR_TWICE + groups / GROUPS_FOR_TWICE;
            weighted_rate += kept.traffic.rate * weight;
            bytes_per_s += kept.traffic.bytes_per_s();
        }
        let size = (weighted_rate / RATE_MAX).max(bytes_per_s / BYTES_PER_S_MAX);

        let mut rest = Rest::default();
        for kept in topics.iter().chain(&others).filter(|kept| !kept.has_load && kept.traffic.rate > 0.0) {
            if rest.topics == 0 {
                rest.replicas = kept.topic.replicas;
            }
            rest.topics += 1;
            rest.rate += kept.traffic.rate;
            rest.bytes_per_s += kept.traffic.bytes_per_s();
            rest.read_rate += kept.traffic.rate * readers(kept.topic) as f64;
        }

        // Whether a cluster survives a failure is decided by its least replicated topic, however quiet that is.
        let mut kinds: SortedSet<_> = topics.iter().map(|kept| kind(kept.topic, observed)).collect();
        let most_kinds = kinds.len() + KINDS_MAX;
        let mut topics_left_out = Vec::new();
        for kept in others {
            if kinds.len() < most_kinds && kinds.insert(kind(kept.topic, observed)) {
                topics.push(kept);
            } else {
                topics_left_out.push(kept.topic.name.as_str());
            }
        }

        let mut selection = Self {
            topics,
            groups: Vec::new(),
            rest,
            is_scaled: size > 1.0,
            quiet_rate: RATE_MIN * size.max(1.0),
            topics_left_out,
            groups_left_out: Vec::new(),
            share_groups_left_out: Vec::new(),
        };
        selection.take_groups(alive);
        selection
    }

    fn take_groups(&mut self, mut alive: Vec<&'a Group>) {
        alive.sort_by_cached_key(|group| {
            std::cmp::Reverse(self.read_by(group).map(|kept| kept.traffic.bytes_per_s()).sum::<f64>() as u64)
        });
        let mut members = 0;
        for group in alive {
            let own = group.membership.members.len().clamp(1, MEMBERS_MAX);
            if group.is_share && self.is_scaled {
                self.share_groups_left_out.push(&group.name);
            } else if self.read_by(group).next().is_some()
                && self.groups.len() < GROUPS_MAX
                && members + own <= MEMBERS_MAX
            {
                members += own;
                self.groups.push(group);
            } else {
                self.groups_left_out.push(&group.name);
            }
        }
    }

    /// The topics of a group that have records in the simulation.
    pub fn read_by<'s>(&'s self, group: &'s Group) -> impl Iterator<Item = &'s Kept<'a>> {
        self.topics.iter().filter(|kept| kept.has_load && group.topics.contains(&kept.topic.name))
    }
}

/// What decides which failures a topic survives.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Kind<'a> {
    replicas: u32,
    min_isr: Option<&'a str>,
    most_in_one_rack: Option<usize>,
}

fn kind<'a>(topic: &'a Topic, observed: &Observed) -> Kind<'a> {
    Kind {
        replicas: topic.replicas,
        min_isr: topic.setting("min.insync.replicas"),
        most_in_one_rack: topic.assignment.iter().map(|it| placement::most_in_one_rack(it, observed)).max(),
    }
}
