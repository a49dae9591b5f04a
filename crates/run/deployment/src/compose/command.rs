//! Finds what matters in the command of a container: how it starts Kafka, and which topics it creates.
//!
//! A command is often a script inside `sh -c`. Property values and topic names have no spaces, so the text is split
//! into words without regard to its quotes.

use scenario::deployed::DeployedTopic;

use super::service::file_name;
use super::variables::{self, Budget, Variables};

const SERVER: &str = "kafka-server-start";
const TOPICS_TOOL: &str = "kafka-topics";
/// Programs that only run the words after them.
const LAUNCHERS: [&str; 4] = ["sh", "bash", "exec", "env"];
/// Programs that cannot change a property.
const HARMLESS: [&str; 10] =
    [SERVER, TOPICS_TOOL, "kafka-storage", "sleep", "wait", "set", "echo", "rm", "mkdir", "cd"];
/// The beginnings of the names of programs that use a cluster, or that keep a container of tools alive.
const CLIENT_PROGRAMS: &[&str] = &[
    TOPICS_TOOL,
    "kafka-acls",
    "kafka-avro-",
    "kafka-configs",
    "kafka-console-",
    "kafka-consumer-",
    "kafka-producer-",
    "connect-",
    "cub",
    "sleep",
    "tail",
    "watch-topic",
];

pub struct Command {
    /// The words of each statement.
    statements: Vec<Vec<String>>,
}

/// The name of a program, without its folder and `.sh`.
fn program_name(word: &str) -> &str {
    file_name(word).trim_end_matches(".sh")
}

impl Command {
    /// `variables` are those of the container, which its shell substitutes.
    pub fn parse(text: &str, variables: &Variables, budget: &mut Budget) -> Self {
        let text = variables::interpolate(text, &[variables], budget).text.replace("\\\n", " ");
        let mut statements: Vec<Vec<String>> = Vec::new();
        for line in text.lines().filter(|line| !line.trim_start().starts_with('#')) {
            for statement in line.split([';', '&', '|']) {
                let words = statement.split_whitespace().map(|word| word.replace(['"', '\'', '\\'], ""));
                let words = Vec::from_iter(words.filter(|word| !word.is_empty()));
                match statements.last_mut() {
                    Some(previous) if words.first().is_some_and(|word| word.starts_with("--")) => {
                        previous.extend(words)
                    }
                    _ if words.is_empty() => {}
                    _ => statements.push(words),
                }
            }
        }
        Self { statements }
    }

    pub fn words(&self) -> impl Iterator<Item = &str> {
        self.statements.iter().flatten().map(String::as_str)
    }

    /// Whether the image's own command runs.
    pub fn runs(&self, scripts: &[&str]) -> bool {
        let is_only_options = self.words().next().is_none_or(|word| word.starts_with("--"));
        is_only_options || self.words().any(|word| scripts.contains(&word))
    }

    /// The properties file with which the command starts Kafka directly.
    pub(crate) fn server_file(&self) -> Option<&str> {
        self.words().skip_while(|word| program_name(word) != SERVER).skip(1).find(|word| *word != "-daemon")
    }

    /// The program of each statement.
    fn programs(&self) -> impl Iterator<Item = &str> {
        let is_launcher = |word: &&String| LAUNCHERS.contains(&program_name(word)) || word.starts_with('-');
        self.statements.iter().filter_map(move |words| {
            words.iter().take_while(|word| !word.starts_with("--")).find(|word| !is_launcher(word)).map(String::as_str)
        })
    }

    /// Whether the command runs a client, and no script that could start Kafka.
    pub(crate) fn is_of_client(&self) -> bool {
        let is_client = |word: &str| CLIENT_PROGRAMS.iter().any(|program| program_name(word).starts_with(program));
        let is_script = |program: &str| !is_client(program) && (program.contains('/') || program.ends_with(".sh"));
        self.words().any(is_client) && !self.programs().any(is_script)
    }

    /// Whether a statement other than the image's `scripts` could change a property.
    pub(crate) fn has_unknown_statement(&self, scripts: &[&str]) -> bool {
        let is_known = |program: &str| scripts.contains(&program) || HARMLESS.contains(&program_name(program));
        let writes_file = self.words().any(|word| word.contains('>'));
        writes_file || !self.programs().all(is_known)
    }

    /// The `NAME=VALUE` of each `--override`.
    pub fn overrides(&self) -> impl Iterator<Item = (&str, &str)> {
        let values = self.statements.iter().flat_map(|words| option_values(words, "--override"));
        values.filter_map(|value| value.split_once('='))
    }

    /// The topics of each `kafka-topics --create`.
    pub(crate) fn created_topics(&self) -> Vec<DeployedTopic> {
        let mut topics = Vec::new();
        // Folded YAML can put several calls into one line.
        let calls =
            self.statements.iter().flat_map(|words| words.split(|word| program_name(word) == TOPICS_TOOL).skip(1));
        for words in calls.filter(|words| words.iter().any(|word| word == "--create")) {
            let option = |name| option_values(words, name).pop().map(str::to_owned);
            let config = option_values(words, "--config").into_iter().filter_map(|it| it.split_once('='));
            topics.push(DeployedTopic {
                name: option("--topic").unwrap_or_default(),
                partitions: option("--partitions"),
                replicas: option("--replication-factor"),
                has_assignment: option("--replica-assignment").is_some(),
                config: config.map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
            });
        }
        topics
    }
}

/// The values of `--option VALUE` and `--option=VALUE`.
fn option_values<'a>(words: &'a [String], option: &str) -> Vec<&'a str> {
    let mut values = Vec::new();
    for (index, word) in words.iter().enumerate() {
        match word.strip_prefix(option) {
            Some("") => values.extend(words.get(index + 1).map(String::as_str)),
            Some(rest) => values.extend(rest.strip_prefix('=')),
            None => {}
        }
    }
    values
}
