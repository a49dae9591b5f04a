//! Applies the calls of Kafka's tools with which containers set a cluster up.
//!
//! A call is applied, or known to be harmless. Any other call makes the answers conditional.

use scenario::deployed::{DeployedTopic, Deployment};

use super::command::{Command, TOPICS_TOOL, option_values};

/// The beginnings of the names of tools that change neither topics nor properties.
const HARMLESS_TOOLS: &[&str] = &[
    "kafka-acls",
    "kafka-avro-",
    "kafka-broker-api-versions",
    "kafka-console-",
    "kafka-consumer-",
    "kafka-get-offsets",
    "kafka-producer-",
    "kafka-ready",
    "kafka-server-start",
    "kafka-verifiable-",
];
/// With one of these arguments, any tool only reads.
const READING_ARGUMENTS: [&str; 7] = ["--list", "--describe", "list", "describe", "info", "cluster-id", "random-uuid"];
/// The options of `kafka-storage format` that set neither feature levels nor voters.
const HARMLESS_FORMAT_OPTIONS: [&str; 8] =
    ["-t", "--cluster-id", "-c", "--config", "-g", "--ignore-formatted", "-S", "--add-scram"];

/// What the containers do to the cluster, in any order.
#[derive(Default)]
pub struct SetUp {
    pub created: Vec<DeployedTopic>,
    /// Each has only a name and the properties that are added.
    altered: Vec<DeployedTopic>,
    /// Describes the calls that are not applied.
    skipped: Vec<String>,
}

impl SetUp {
    pub fn add_calls(&mut self, command: &Command, service: &str) {
        for (tool, arguments) in command.tool_calls() {
            let has = |wanted: &str| arguments.iter().any(|word| word == wanted);
            match tool {
                TOPICS_TOOL if has("--create") => self.created.push(read_created(arguments)),
                "kafka-configs" if let Some(topic) = read_altered(arguments) => self.altered.push(topic),
                _ if is_harmless(tool, arguments) => {}
                _ => self.skipped.push(format!("a call of {tool} in {service}")),
            }
        }
    }

    pub fn apply_to(mut self, deployment: &mut Deployment) {
        for DeployedTopic { name, config, .. } in self.altered {
            match self.created.iter_mut().find(|topic| topic.name == name) {
                Some(topic) => topic.config.extend(config),
                None => self.skipped.push(format!("kafka-configs for the topic {name}, which no command creates")),
            }
        }
        deployment.topics = self.created;
        deployment.remarks.ignored.extend(self.skipped);
    }
}

fn is_harmless(tool: &str, arguments: &[String]) -> bool {
    let mut options = arguments.iter().filter(|word| word.starts_with('-')).filter_map(|word| word.split('=').next());
    let only_adds_password = option_values(arguments, "--add-config").iter().any(|it| it.starts_with("SCRAM-"));
    HARMLESS_TOOLS.iter().any(|harmless| tool.starts_with(harmless))
        || arguments.iter().any(|word| READING_ARGUMENTS.contains(&word.as_str()))
        || only_adds_password
        || tool == "kafka-storage" && options.all(|option| HARMLESS_FORMAT_OPTIONS.contains(&option))
}

fn read_created(arguments: &[String]) -> DeployedTopic {
    let option = |name| option_values(arguments, name).pop().map(str::to_owned);
    let config = option_values(arguments, "--config").into_iter().filter_map(|it| it.split_once('='));
    DeployedTopic {
        name: option("--topic").unwrap_or_default(),
        partitions: option("--partitions"),
        replicas: option("--replication-factor"),
        has_assignment: option("--replica-assignment").is_some(),
        config: config.map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
    }
}

/// `None` unless the call only adds properties to a topic.
fn read_altered(arguments: &[String]) -> Option<DeployedTopic> {
    let option = |name| option_values(arguments, name).pop();
    let name = if option("--entity-type") == Some("topics") { option("--entity-name") } else { option("--topic") };
    let mut topic = DeployedTopic { name: name?.to_owned(), ..DeployedTopic::default() };
    if option("--delete-config").is_some() {
        return None;
    }

    // A value with commas stands in brackets: `cleanup.policy=[compact,delete],segment.ms=1000`.
    let mut is_in_brackets = false;
    let ends_item = |letter| {
        is_in_brackets = letter == '[' || is_in_brackets && letter != ']';
        letter == ',' && !is_in_brackets
    };
    for item in option("--add-config")?.split(ends_item) {
        let (property, value) = item.split_once('=')?;
        topic.config.insert(property.to_owned(), value.trim_matches(['[', ']']).to_owned());
    }
    Some(topic)
}
