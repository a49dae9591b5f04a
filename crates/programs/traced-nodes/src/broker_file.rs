//! The file of `--broker`: the commands that start a node of another broker, and the template of its properties.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use history::hosts::{is_broker, node_id};
use runtime::Address;
use scenario::node::{self, CONTROLLER_PORT, PORT};
use scenario::traced::APACHE_KAFKA;
use scenario::{Implementation, Problems, Scenario, Source, Timers, closest, code};
use toml::de::DeTable;

use crate::command_file::{self, CommandFileError, TIMEOUT};

const KEYS: [&str; 7] = ["name", "start", "format", "properties", "timeout", "startup", "logs"];

const APACHE_KAFKA_TEXT: &str = include_str!("../../../../examples/brokers/apache-kafka.toml");
/// Where `scripts/tools/apache-kafka install` puts the jars.
const DEFAULT_KAFKA_HOME: &str = "target/apache-kafka";

/// The entries of a node's folder: its data, its configuration, and a file that shows that `format` has succeeded.
pub(crate) const DATA_FOLDER: &str = history::hosts::DEVICE;
pub const PROPERTIES_FILE: &str = "server.properties";
pub const FORMATTED: &str = "formatted";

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
    /// How long a simulated node takes to start, on average.
    pub(crate) startup: Duration,
    /// Whether the data folder has Kafka's layout and formats, also for the metadata log.
    pub(crate) has_kafka_logs: bool,
    /// The `KAFKA_HOME` of the built-in file.
    pub kafka_home: Option<PathBuf>,
}

/// The commands of a broker file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Step {
    Format,
    Start,
}

/// The values of the [`VARIABLES`] for one node, by their whole names.
#[derive(Default)]
pub struct Variables(pub BTreeMap<String, String>);

/// Where a listener of a node is. Both addresses differ if a proxy stands between the nodes.
#[derive(Clone)]
pub struct Endpoint {
    /// Where the node listens.
    pub own: Address,
    /// Where the others reach it.
    pub public: Address,
}

/// Finds the endpoint that has this host and port in a simulated world.
pub type Endpoints<'a> = &'a dyn Fn(&str, u16) -> Endpoint;

/// Kafka's properties of a node: its place in the cluster, and what the scenario sets. Its directories are in `data`.
pub fn node_properties(plan: &Scenario, host: &str, data: &str, endpoints: Endpoints<'_>) -> BTreeMap<String, String> {
    let own = node::node_properties(plan, host, &|host, port| endpoints(host, port).own);
    let mut properties = node::node_properties(plan, host, &|host, port| endpoints(host, port).public);
    if let Some(public) = properties.insert("listeners".to_owned(), own["listeners"].clone())
        && public != own["listeners"]
    {
        properties.insert("advertised.listeners".to_owned(), public);
    }
    node::confine_directories(&mut properties, data);
    properties
}

impl Variables {
    /// Those of a node whose files are in the folder `home`.
    pub fn of_node(plan: &Scenario, host: &str, home: &Path, endpoints: Endpoints<'_>) -> Self {
        let data = home.join(DATA_FOLDER).display().to_string();
        let mut all = node_properties(plan, host, &data, endpoints);
        let mut of_scenario = node::properties(plan, host);
        let mut of_machine = node::machine_properties(plan, host);
        let is_common = |name: &String| plan.cluster.host_config.get(host).is_none_or(|own| !own.contains_key(name));
        of_machine.extend(plan.cluster.broker_config.clone().into_iter().filter(|(name, _)| is_common(name)));
        all.extend(of_machine.clone());
        of_scenario.extend(of_machine);
        let mut scenario_lines = Vec::new();
        let mut node_lines = Vec::new();
        for (name, value) in &all {
            let is_of_scenario = of_scenario.contains_key(name) && name != "log.dirs";
            let lines = if is_of_scenario { &mut scenario_lines } else { &mut node_lines };
            lines.push(format!("{name}={}", value.replace('\\', "\\\\").replace('\n', "\\n")));
        }
        let brokers = plan.cluster.hosts().into_iter().filter(|host| is_broker(host));
        let brokers = Vec::from_iter(brokers.map(|host| endpoints(&host, PORT).public.to_string()));
        let for_clients = endpoints(host, PORT);
        let for_controllers = endpoints(host, CONTROLLER_PORT);

        let mut variables = Self::default();
        variables.set("NODE", host);
        variables.set("NODE_ID", node_id(host));
        variables.set("CLUSTER_ID", &all["cluster.id"]);
        variables.set("ROLES", &all["process.roles"]);
        variables.set("HOST", &for_clients.own.host);
        variables.set("PORT", for_clients.own.port);
        variables.set("ADVERTISED_PORT", for_clients.public.port);
        variables.set("CONTROLLER_PORT", for_controllers.own.port);
        variables.set("ADVERTISED_CONTROLLER_PORT", for_controllers.public.port);
        variables.set("VOTERS", &all["controller.quorum.voters"]);
        variables.set("BROKERS", brokers.join(","));
        variables.set("DATA", &data);
        variables.set("PROPERTIES_FILE", home.join(PROPERTIES_FILE).display());
        variables.set("NODE_PROPERTIES", node_lines.join("\n"));
        variables.set("SCENARIO_PROPERTIES", scenario_lines.join("\n"));
        let rolls_to = |to| plan.faults.iter().any(|fault| fault.details.to == Some(to));
        let is_mixed =
            rolls_to(Implementation::This) || rolls_to(Implementation::Other) && plan.next_broker().is_none();
        variables.set("MIXED", if is_mixed { "true" } else { "" });
        variables
    }

    pub(crate) fn get(&self, name: &str) -> &str {
        &self.0[&format!("{PREFIX}{name}")]
    }

    fn set(&mut self, name: &str, value: impl ToString) {
        assert!(VARIABLES.contains(&name), "{name} is a variable of templates");
        self.0.insert(format!("{PREFIX}{name}"), value.to_string());
    }
}

impl BrokerFile {
    /// Reads a file. The name of the built-in one, and the folder of a Kafka release, stand for the built-in one.
    pub fn read(path: &Path) -> Result<Self, CommandFileError> {
        let kafka_home = if path == Path::new(APACHE_KAFKA) {
            let home = std::env::var_os("KAFKA_HOME").filter(|home| !home.is_empty());
            home.unwrap_or_else(|| DEFAULT_KAFKA_HOME.into()).into()
        } else if path.is_dir() {
            path.to_owned()
        } else if !path.exists() {
            return Err(CommandFileError::NoBroker { path: path.display().to_string() });
        } else {
            return Self::parse(&command_file::read(path)?);
        };

        let text = APACHE_KAFKA_TEXT.to_owned();
        let file = Self::parse(&Source { path: APACHE_KAFKA.to_owned(), sets_from: text.len(), text })?;
        Ok(Self { kafka_home: Some(kafka_home), ..file })
    }

    fn parse(source: &Source) -> Result<Self, CommandFileError> {
        command_file::parse(source, |table, problems| Self::of(table, &source.path, problems))
    }

    fn of(table: &DeTable<'_>, path: &str, problems: &mut Problems) -> Self {
        let name = format!("the broker of {path}");
        let template = TEMPLATE.to_owned();
        let mut file = Self {
            name,
            start: String::new(),
            format: None,
            template,
            timeout: TIMEOUT,
            startup: Duration::ZERO,
            has_kafka_logs: false,
            kafka_home: None,
        };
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
                ("startup", Some(text)) => match scenario::units::duration(&text) {
                    Ok(nanos) => file.startup = Duration::from_nanos(nanos),
                    Err(_) => wrong("`startup` must be a duration, like \"2s\"".to_owned()),
                },
                ("logs", Some(text)) if text == "kafka" => file.has_kafka_logs = true,
                ("logs", _) => wrong("the only format of `logs` is \"kafka\"".to_owned()),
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

    /// Removes the properties of a plan if the nodes will not get them, so that the checks assume Kafka's default
    /// timeouts. Returns a note if there were any.
    pub fn remove_unused_properties(&self, plan: &mut Scenario) -> Option<&'static str> {
        let cluster = &mut plan.cluster;
        if self.passes_properties()
            || cluster.timers != Timers::Fast && cluster.config.is_empty() && cluster.host_config.is_empty()
        {
            return None;
        }
        cluster.timers = Timers::Kafka;
        cluster.config.clear();
        cluster.host_config.clear();
        Some("the properties in [cluster] are not passed to these brokers, so time bounds assume Kafka's defaults")
    }

    pub(crate) fn command(&self, step: Step) -> &str {
        match step {
            Step::Format => self.format.as_deref().unwrap_or_default(),
            Step::Start => &self.start,
        }
    }

    /// The arguments of `sh` that start the node whose folder is `home`, after formatting it if `must_format`.
    pub fn shell_arguments(&self, home: &Path, must_format: bool) -> Vec<String> {
        match &self.format {
            Some(format) if must_format => {
                let both = r#"sh -c "$1" && : > "$3" && exec sh -c "$2""#;
                let formatted = home.join(FORMATTED).display().to_string();
                ["-c", both, "sh", format, &self.start, &formatted].map(str::to_owned).into()
            }
            _ => vec!["-c".to_owned(), self.start.clone()],
        }
    }

    /// Creates the data folder in a node's real folder. Returns whether `format` must run.
    pub fn prepare_data(&self, home: &Path) -> io::Result<bool> {
        let must_format = self.format.is_some() && !home.join(FORMATTED).exists();
        if must_format {
            // A `format` that was killed may have left a part of its files.
            wipe(home)?;
        }
        std::fs::create_dir_all(home.join(DATA_FOLDER))?;
        Ok(must_format)
    }

    /// Whether a node gets the properties of the scenario, with its timeouts.
    fn passes_properties(&self) -> bool {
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

/// Deletes the data in a node's folder.
pub fn wipe(home: &Path) -> io::Result<()> {
    let formatted = home.join(FORMATTED);
    if formatted.exists() {
        std::fs::remove_file(formatted)?;
    }
    let data = home.join(DATA_FOLDER);
    if data.exists() { std::fs::remove_dir_all(data) } else { Ok(()) }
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
        assert!(BrokerFile::read(Path::new(APACHE_KAFKA)).unwrap().passes_properties());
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
