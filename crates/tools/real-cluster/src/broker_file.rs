//! The file of `--broker`: the commands that start a node of another broker, and the template of its properties.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use scenario::{Problems, Source, closest, code};
use toml::de::DeTable;

use crate::command_file::{self, CommandFileError, TIMEOUT};

const KEYS: [&str; 5] = ["name", "start", "format", "properties", "timeout"];

/// What stands before the name of each variable.
const PREFIX: &str = "WAVETANK_";

/// The variables of the commands and of the template.
pub const VARIABLES: [&str; 16] = [
    "NODE",
    "NODE_ID",
    "CLUSTER_ID",
    "ROLES",
    "HOST",
    "PORT",
    "ADVERTISED_PORT",
    "CONTROLLER_PORT",
    "ADVERTISED_CONTROLLER_PORT",
    "VOTERS",
    "BROKERS",
    "DATA",
    "PROPERTIES_FILE",
    "NODE_PROPERTIES",
    "SCENARIO_PROPERTIES",
    "MIXED",
];

/// That of a broker with Kafka's names for its properties.
const TEMPLATE: &str = "${WAVETANK_SCENARIO_PROPERTIES}\n${WAVETANK_NODE_PROPERTIES}\n";

#[derive(Clone, Debug)]
pub struct BrokerFile {
    /// For the report.
    pub name: String,
    pub start: String,
    /// It prepares an empty data folder.
    pub format: Option<String>,
    template: String,
    /// How long a node may take to start, and to stop.
    pub timeout: Duration,
}

/// The values of the [`VARIABLES`] for one node, by their whole names.
#[derive(Default)]
pub struct Variables(pub BTreeMap<String, String>);

impl Variables {
    pub fn set(&mut self, name: &str, value: impl ToString) {
        assert!(VARIABLES.contains(&name), "{name} is a variable of templates");
        self.0.insert(format!("{PREFIX}{name}"), value.to_string());
    }
}

impl BrokerFile {
    pub fn read(path: &Path) -> Result<Self, CommandFileError> {
        Self::parse(&command_file::read(path)?)
    }

    fn parse(source: &Source) -> Result<Self, CommandFileError> {
        command_file::parse(source, |table, problems| Self::of(table, &source.path, problems))
    }

    fn of(table: &DeTable<'_>, path: &str, problems: &mut Problems) -> Self {
        let name = format!("the broker of {path}");
        let mut file =
            Self { name, start: String::new(), format: None, template: TEMPLATE.to_owned(), timeout: TIMEOUT };
        for (key, value) in table {
            let mut wrong = |why: String| _ = problems.error(code::UNKNOWN_KEY, key.span(), why);
            let text = value.get_ref().as_str().map(str::to_owned);
            if let Some(unknown) = text.as_deref().and_then(unknown_variable) {
                let meant = closest(unknown, &VARIABLES).map(|it| format!("; did you mean `{PREFIX}{it}`?"));
                wrong(format!("there is no variable `{PREFIX}{unknown}`{}", meant.unwrap_or_default()));
            }
            match (key.get_ref().as_ref(), text) {
                ("timeout", _) => match command_file::timeout(value.get_ref()) {
                    Ok(timeout) => file.timeout = timeout,
                    Err(error) => wrong(error.to_string()),
                },
                ("name", Some(text)) => file.name = text,
                ("start", Some(text)) => file.start = text,
                ("format", Some(text)) => file.format = Some(text),
                ("properties", Some(text)) => file.template = text,
                (known, _) if KEYS.contains(&known) => wrong(format!("`{known}` must be a quoted string")),
                (unknown, _) => wrong(match closest(unknown, &KEYS) {
                    Some(meant) => format!("unknown key `{unknown}`; did you mean `{meant}`?"),
                    None => format!("unknown key `{unknown}`; the keys are {}", KEYS.join(", ")),
                }),
            }
        }
        if file.start.trim().is_empty() && !problems.has_errors() {
            problems.error(
                code::UNKNOWN_KEY,
                0..0,
                "`start` is missing: set it to the command that runs a node in the foreground",
            );
        }
        file
    }

    /// Whether a node gets the properties of the scenario, with its timeouts.
    pub fn passes_properties(&self) -> bool {
        let name = format!("{PREFIX}SCENARIO_PROPERTIES");
        self.template.contains(&name) || self.start.contains(&name)
    }

    /// The template with each `${NAME}` of a variable replaced. All else stays, also such a name in a value.
    pub fn properties(&self, variables: &Variables) -> String {
        let mut pieces = self.template.split("${");
        let mut text = pieces.next().unwrap_or_default().to_owned();
        for piece in pieces {
            match piece.split_once('}').and_then(|(name, rest)| Some([variables.0.get(name)?, rest])) {
                Some(parts) => text.extend(parts),
                None => text.extend(["${", piece]),
            }
        }
        text
    }
}

/// The first name in a text that is written like one of the variables, and is none.
fn unknown_variable(text: &str) -> Option<&str> {
    for piece in text.split('$').skip(1) {
        let Some(rest) = piece.trim_start_matches('{').strip_prefix(PREFIX) else { continue };
        let name = rest.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_').next()?;
        if !VARIABLES.contains(&name) {
            return Some(name);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: &str =
        "start = 'run --password hunter2 $WAVETANK_PORT'\nproperties = 'id=${WAVETANK_NODE_ID} ${env:X}'\n";

    fn parse(text: &str) -> Result<BrokerFile, CommandFileError> {
        BrokerFile::parse(&Source { path: "b.toml".to_owned(), text: text.to_owned(), sets_from: text.len() })
    }

    #[test]
    fn a_template_gets_its_variables_and_keeps_the_brokers_own() {
        let mut variables = Variables::default();
        variables.set("NODE_ID", "${WAVETANK_PORT}");
        variables.set("PORT", 9);
        assert_eq!(parse(GOOD).unwrap().properties(&variables), "id=${WAVETANK_PORT} ${env:X}");
        assert!(!parse(GOOD).unwrap().passes_properties() && parse("start = 'run'").unwrap().passes_properties());
    }

    #[test]
    fn the_example_is_good_and_the_manual_has_each_variable() {
        assert!(parse(include_str!("../../../../examples/brokers/apache-kafka.toml")).unwrap().passes_properties());
        for name in VARIABLES.iter().chain(&KEYS) {
            assert!(include_str!("../../../../examples/brokers/README.md").contains(&format!("`{name}`")), "{name}");
        }
    }

    #[test]
    fn mistakes_have_a_place_and_a_suggestion() {
        let error = |text: &str| parse(text).unwrap_err().to_string();
        assert_eq!(error(&GOOD.replace("start", "strat")), "b.toml:1:1: unknown key `strat`; did you mean `start`?");
        assert_eq!(
            error(&GOOD.replace("NODE_ID", "NODEID")),
            "b.toml:2:1: there is no variable `WAVETANK_NODEID`; did you mean `WAVETANK_NODE_ID`?"
        );
        assert!(error("").contains("`start` is missing"));
    }

    #[test]
    fn no_damage_of_a_file_shows_its_commands() {
        for at in 0..GOOD.len() {
            for other in ["", "'", "\n", "=", "$", "é", "{"] {
                let text = format!("{}{other}{}", &GOOD[..at], &GOOD[at + 1..]);
                match parse(&text) {
                    Ok(file) => drop(file.properties(&Variables::default())),
                    Err(error) => assert!(!error.to_string().contains("hunter2"), "{text}"),
                }
            }
        }
    }
}
