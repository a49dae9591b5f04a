//! Finds what matters in the command of a container: how it starts Kafka, and which tools it calls.
//!
//! A command is often a script inside `sh -c`. Property values and topic names have no spaces, so the text is split
//! into words without regard to its quotes.

use super::service::file_name;
use super::variables::{self, Budget, Variables};

const SERVER: &str = "kafka-server-start";
pub(super) const TOPICS_TOOL: &str = "kafka-topics";
/// Other programs that administer Kafka.
const OTHER_TOOLS: [&str; 5] = ["rpk", "kafkactl", "kaf", "topicctl", "jikkou"];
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
        Self { statements: unroll_loops(statements, budget) }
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

    /// Each call of a tool that may talk to Kafka, with its arguments.
    pub(crate) fn tool_calls(&self) -> Vec<(&str, &[String])> {
        let mut calls = Vec::new();
        for words in &self.statements {
            // Folded YAML can put several calls into one line.
            let mut starts = (0..words.len()).filter(|index| is_tool_at(words, *index)).peekable();
            while let Some(start) = starts.next() {
                let end = starts.peek().copied().unwrap_or(words.len());
                calls.push((program_name(&words[start]), &words[start + 1..end]));
            }
        }
        calls
    }
}

/// Repeats the body of each `for NAME in WORDS; do …; done`, with each word in place of the variable.
fn unroll_loops(statements: Vec<Vec<String>>, budget: &mut Budget) -> Vec<Vec<String>> {
    let mut unrolled = Vec::new();
    let mut rest = statements.into_iter().peekable();
    while let Some(words) = rest.next() {
        unrolled.push(words.clone());
        let Some([_, name, _in, values @ ..]) = words.iter().position(|word| word == "for").map(|at| &words[at..])
        else {
            continue;
        };
        if rest.peek().is_none_or(|next| next[0] != "do") {
            continue;
        }

        let body = Vec::from_iter(rest.by_ref().take_while(|statement| statement[0] != "done"));
        let variable = format!("${{{name}}}");
        for (value, statement) in values.iter().flat_map(|value| body.iter().map(move |it| (value, it))) {
            let copy = Vec::from_iter(statement.iter().map(|word| word.replace(&variable, value)));
            if !budget.spend(copy.iter().map(String::len).sum()) {
                return unrolled;
            }
            unrolled.push(copy);
        }
    }
    unrolled
}

/// Hosts and topics often have names like those of Kafka's tools, but they follow an option or end a statement.
fn is_tool_at(words: &[String], index: usize) -> bool {
    let name = program_name(&words[index]);
    let is_word = name.chars().all(|letter| letter.is_ascii_lowercase() || letter == '-');
    let is_value = index > 0 && words[index - 1].starts_with("--") && !words[index].ends_with(".sh");
    let has_options = words[index + 1..].iter().any(|word| word.starts_with('-'));
    name == TOPICS_TOOL
        || OTHER_TOOLS.contains(&name)
        || name.starts_with("kafka-") && is_word && !is_value && has_options
}

/// The values of `--option VALUE` and `--option=VALUE`.
pub(super) fn option_values<'a>(words: &'a [String], option: &str) -> Vec<&'a str> {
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
