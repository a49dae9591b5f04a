//! What `simctl size` varies in a scenario.

use scenario::{Action, GroupAssignor, Load, Scenario, TopicOrder, closest, node, toml_key};
use wording::counted;

use super::arguments::{Resource, SizeArguments};
use crate::shared::error::CommandError;

/// The largest numbers that are tried without `--max`, unless the scenario has more.
const DEFAULT_MAX: u32 = 64;
const MAX_BROKERS: u32 = 12;

/// The resource whose number is searched for.
pub enum Subject {
    /// The consumers of the workload `load`. `partitions` is the largest partition count that `topic` has at any time.
    Consumers {
        load: String,
        topic: String,
        partitions: u32,
        /// For a share group: how many members of this workload fit within `group.share.max.size`. `None` otherwise.
        max_share_members: Option<u32>,
        /// The names of the other consumer workloads.
        others: Vec<String>,
    },
    Partitions {
        topic: String,
    },
    Brokers,
}

/// One candidate of the search: a number of consumers, partitions or brokers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Size {
    /// Whether the consumed topic is also enlarged to `count` partitions, so that each consumer has one.
    pub adds_partitions: bool,
    pub count: u32,
}

impl Size {
    pub const fn of(count: u32) -> Self {
        Self { adds_partitions: false, count }
    }
}

/// Returns the entry of `known` that the user named with `option`. Without a name, `known` must have exactly one entry.
fn choose<'a>(what: &str, option: &str, name: Option<&str>, known: &[&'a str]) -> Result<&'a str, CommandError> {
    let list = known.join(", ");
    let why = match (name, known) {
        (_, []) => format!("this scenario has no {what}; use --of to size something else"),
        (None, [only]) => return Ok(only),
        (None, _) => format!("this scenario has more than one {what}; say which with {option} NAME: {list}"),
        (Some(name), _) => match (known.iter().find(|known| **known == name), closest(name, known)) {
            (Some(found), _) => return Ok(found),
            (None, Some(best)) => format!("unknown {what} `{name}`; did you mean `{best}`?"),
            (None, None) => format!("unknown {what} `{name}`; choose from: {list}"),
        },
    };
    Err(CommandError::Usage(why))
}

impl Subject {
    /// The resource that the arguments select, and how many of them the scenario has as written.
    pub fn of(arguments: &SizeArguments, scenario: &Scenario) -> Result<(Self, u32), CommandError> {
        let SizeArguments { of, load, topic, .. } = arguments;
        let usual = match (topic, load) {
            (Some(_), _) => Resource::Partitions,
            (None, None) if arguments.zone_down || arguments.storage.is_some() => Resource::Brokers,
            (None, _) => Resource::Consumers,
        };
        if arguments.storage.is_some() && of.unwrap_or(usual) != Resource::Brokers {
            return Err(CommandError::usage("--storage goes with --of brokers"));
        }
        match (of.unwrap_or(usual), load.as_deref(), topic.as_deref()) {
            (Resource::Consumers, name, None) => Self::of_consumers(scenario, name),
            (Resource::Partitions, None, name) => {
                let names: Vec<&str> = scenario.topics.iter().map(|topic| topic.name.value.as_str()).collect();
                let topic = choose("topic", "--topic", name, &names)?;
                Ok((Self::Partitions { topic: topic.to_owned() }, max_partitions(scenario, topic)))
            }
            (Resource::Brokers, None, None) => Ok((Self::Brokers, scenario.cluster.brokers)),
            _ => Err(CommandError::Usage("--load goes with --of consumers, --topic with --of partitions".to_owned())),
        }
    }

    /// The consumers of the workload `name`, or of the only workload that consumes, and their number in the scenario.
    fn of_consumers(scenario: &Scenario, name: Option<&str>) -> Result<(Self, u32), CommandError> {
        let consuming: Vec<_> = scenario.loads.iter().filter_map(|it| Some((it, it.consumed()?))).collect();
        let names: Vec<&str> = consuming.iter().map(|(load, _)| load.name.value.as_str()).collect();
        let name = choose("consumer workload", "--load", name, &names)?;
        let (load, topic) = consuming.iter().find(|(it, _)| it.name.value == name).expect("it was chosen");
        if !load.options.shape.handling.members.is_empty() {
            let why = format!("`members` changes the number of consumers in `{name}` over time; remove it first");
            return Err(CommandError::Usage(why));
        }
        if load.options.shape.handling.autoscale.is_some() {
            let why = format!("`autoscale` sets the number of consumers in `{name}`; remove it first");
            return Err(CommandError::Usage(why));
        }

        // The range assignor distributes each topic separately, and so does a workload without a group.
        let per_topic = load.consumed_topics().map(|topic| max_partitions(scenario, &topic.value));
        let is_by_topic = load.group().is_none_or(|group| group.assignor == GroupAssignor::Range);
        let partitions = if is_by_topic { per_topic.max().unwrap_or(1) } else { per_topic.sum() };
        let max_share_members = load.queue().map(|_| max_share_members_of(scenario, load));
        let others = names.iter().filter(|it| **it != name).map(|it| (*it).to_owned()).collect();
        let topic = topic.value.clone();
        Ok((Self::Consumers { load: name.to_owned(), topic, partitions, max_share_members, others }, load.clients))
    }

    /// The name of the resource, in the singular.
    pub const fn noun(&self) -> &'static str {
        match self {
            Self::Consumers { .. } => "consumer",
            Self::Partitions { .. } => "partition",
            Self::Brokers => "broker",
        }
    }

    /// A size in words, such as `3 consumers and 3 partitions`.
    pub fn show(&self, Size { adds_partitions, count }: Size) -> String {
        let more = match self {
            _ if adds_partitions => format!(" and {count} partitions"),
            Self::Consumers { partitions, max_share_members: None, .. } if count > *partitions => {
                format!(" ({} idle)", count - partitions)
            }
            _ => String::new(),
        };
        counted(count, self.noun()) + &more
    }

    /// The resource in words, such as `the consumers of dashboard`.
    pub fn title(&self) -> String {
        match self {
            Self::Consumers { load: name, .. } | Self::Partitions { topic: name } => {
                format!("the {}s of {name}", self.noun())
            }
            Self::Brokers => "the brokers".to_owned(),
        }
    }

    /// The workload whose consumers are being sized.
    pub fn load(&self) -> Option<&str> {
        if let Self::Consumers { load, .. } = self { Some(load) } else { None }
    }

    /// The scenario key that sets the number of this resource.
    pub fn key(&self) -> String {
        match self {
            Self::Consumers { load, .. } => format!("load.{}.clients", toml_key(load)),
            Self::Partitions { topic } => format!("topics.{}.partitions", toml_key(topic)),
            Self::Brokers => "cluster.brokers".to_owned(),
        }
    }

    /// The `--set` options that give the scenario this size.
    pub fn sets(&self, size: Size) -> Vec<String> {
        let mut sets = vec![format!("{}={}", self.key(), size.count)];
        if size.adds_partitions
            && let Self::Consumers { topic, .. } = self
        {
            sets.extend(Self::Partitions { topic: topic.clone() }.sets(Size::of(size.count)));
        }
        sets
    }

    /// The largest number that is tried without `--max`. `own` is the number in the scenario as written.
    pub fn most(&self, own: u32) -> u32 {
        own.max(match self {
            Self::Consumers { max_share_members: Some(room), .. } => *room,
            Self::Consumers { partitions, .. } => (partitions + 1).clamp(DEFAULT_MAX, 1_000),
            Self::Partitions { .. } => DEFAULT_MAX,
            Self::Brokers => MAX_BROKERS,
        })
    }
}

/// `group.share.max.size`, minus the members that other workloads have in the same share group.
fn max_share_members_of(scenario: &Scenario, load: &Load) -> u32 {
    let most = node::numbers(scenario, "group.share.max.size").min().unwrap_or(0) as u32;
    let members: u32 =
        scenario.loads.iter().filter(|it| it.group_name() == load.group_name()).map(|it| it.clients).sum();
    most.saturating_sub(members - load.clients)
}

/// The partition count of a topic after all faults that add partitions to it.
pub fn max_partitions(scenario: &Scenario, topic: &str) -> u32 {
    let mut partitions = scenario.topic(topic).map_or(1, |topic| topic.partitions);
    for fault in &scenario.faults {
        if let Action::Topic(action) = &fault.action
            && action.topic.value == topic
            && let TopicOrder::AddPartitions(added) = action.order
        {
            partitions += added;
        }
    }
    partitions
}
