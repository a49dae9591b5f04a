//! Makes the settings of a node from the configuration file and the command line.
//!
//! The command line overrides the file, and the file overrides the defaults. All problems are reported at once, each
//! with its line. A node whose configuration names no quorum is a combined broker and controller with a quorum of its
//! own.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use broker::config::secure::{NodeSecurity, Protocol};
use broker::{Config, ConfigError};
use collections::SortedMap;
use metadata::configs::inherited_from_file;
use problem::secret::{HIDDEN, is_secret};
use problem::{Decoded, NOT_UTF8, Place, SAVE_AS_UTF8, Severity, decode_text};
use runtime::{Address, os};

use crate::arguments::Arguments;
use crate::check::{PropertyUse, check_property, is_needed};
use crate::problems::{Problems, Source};
use crate::properties::java::spelt;
use crate::properties::placeholders::Providers;
use crate::properties::{self, DIRECTORIES, Property};
use crate::secrets;
use user_files::input;

/// The distance between the port for clients and the port of the controller, if the latter is not configured.
pub(crate) const CONTROLLER_PORTS: u16 = 10_000;
/// The default address for clients.
pub(crate) const LISTEN: (&str, u16) = ("127.0.0.1", 9092);
/// The default name of the controller listener.
const CONTROLLER: &str = "CONTROLLER";
/// The default directory for data.
pub const DATA: &str = "data";

const PROTOCOLS: &str = "listener.security.protocol.map";
const BETWEEN_BROKERS: &str = "security.inter.broker.protocol";

/// Properties that have a second name, which counts only without the first: (second, first).
const SECOND_NAMES: [(&str, &str); 2] = [("broker.id", "node.id"), ("log.dir", "log.dirs")];

/// The settings of a node.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The configuration for [`broker::Broker::start`]. [`Config::log_dir`] is relative to the working directory.
    pub config: Config,
}

impl Settings {
    /// The directory of the metadata log.
    pub fn data(&self) -> PathBuf {
        PathBuf::from(self.config.layout().for_metadata)
    }
}

/// The result of reading a configuration.
#[derive(Clone, Debug)]
pub struct Read {
    /// The texts that contained the properties.
    pub sources: Vec<Source>,
    /// Errors, and warnings about properties that no node acts on.
    pub problems: Problems,
    /// `None` if there was an error.
    pub settings: Option<Settings>,
}

/// The path and the text of a file.
type File = (String, Decoded);

/// Why the file of `--config` gives no text.
#[derive(Debug, thiserror::Error)]
pub(crate) enum FileError {
    #[error("failed to read {}: {error}", path.display())]
    Read { path: std::path::PathBuf, error: std::io::Error },
    #[error("{}: {error}", path.display())]
    NotText { path: std::path::PathBuf, error: problem::DecodeError },
    /// A plaintext listener would replace the file's listeners. A simulated cluster does not use those.
    #[error("--listen cannot be used with --config for a real broker: set `listeners` in the file, or with --set")]
    WithListen,
}

/// Reads the file and the command line. The second part has the secrets.
pub(crate) fn read_secured(arguments: &Arguments) -> Result<(Read, Option<NodeSecurity>), FileError> {
    Ok(settle_file(file(arguments)?, &command_line(arguments)))
}

/// The address that clients are told by `advertised.listeners`: the first one that is not for controllers. Fails if the
/// file cannot be read. [`read_secured`] reports other errors in it.
pub(crate) fn advertised_address(arguments: &Arguments) -> Result<Option<Address>, FileError> {
    let (mut given, _) = gather(file(arguments)?, &command_line(arguments), &mut Problems::default());
    resolve(&mut given, &mut Problems::default());
    let text = |name: &str| given.get(name).map(|property| property.value.as_str());
    let controllers = text("controller.listener.names").unwrap_or(CONTROLLER);
    let mut listeners =
        text("advertised.listeners").unwrap_or_default().split(',').filter_map(|it| it.split_once("://"));
    Ok(listeners
        .find(|(name, _)| !controllers.split(',').any(|it| it.trim().eq_ignore_ascii_case(name.trim())))
        .and_then(|(_, rest)| Address::parse(rest.trim())))
}

fn file(arguments: &Arguments) -> Result<Option<File>, FileError> {
    let Some(path) = &arguments.config else { return Ok(None) };
    if arguments.listen.is_some() {
        return Err(FileError::WithListen);
    }

    let bytes =
        input::read(path, input::SETTINGS_MAX).map_err(|error| FileError::Read { path: path.clone(), error })?;
    let decoded = decode_text(&bytes).map_err(|error| FileError::NotText { path: path.clone(), error })?;
    Ok(Some((path.display().to_string(), decoded)))
}

/// The options of the command line as `name=value` lines.
fn command_line(arguments: &Arguments) -> String {
    let mut lines: Vec<String> = arguments.sets.clone();
    if let Some(address) = &arguments.listen {
        lines.push(format!("listeners=PLAINTEXT://{address}"));
    }
    if let Some(data) = &arguments.data {
        lines.push(format!("log.dirs={}", data.display()));
    }
    lines.join("\n")
}

/// Combines the properties of a file with those of the command line.
pub fn settle(file: Option<Source>, command_line: &str) -> Read {
    let file = file.map(|it| (it.path, Decoded { text: it.text, has_malformed_bytes: false }));
    settle_file(file, command_line).0
}

fn settle_file(file: Option<File>, command_line: &str) -> (Read, Option<NodeSecurity>) {
    let mut problems = Problems::default();
    let (mut given, sources) = gather(file, command_line, &mut problems);
    let resolved = resolve(&mut given, &mut problems);
    let mut settling = Settling { given, reported: Vec::new(), problems };
    let settings = settling.settle();
    let security = match &settings {
        Some(settings) if !settling.problems.has_errors() => {
            secrets::of_node(&settings.config, with_secrets(&sources), &mut settling.problems)
        }
        _ => None,
    };
    let settings = if settling.problems.has_errors() { None } else { settings };
    // What a placeholder stands for may be a secret.
    for property in resolved {
        let about = settling.problems.list.iter_mut().filter(|it| it.place.as_ref() == Some(&property.value_at));
        for problem in about {
            problem.hide(&property.value);
        }
    }
    (Read { sources, problems: settling.problems, settings }, security)
}

/// Reads the file and the command line once more. Their problems are known already.
fn with_secrets(sources: &[Source]) -> Vec<Property> {
    let (command_line, files) = sources.split_last().expect("there is always a command line");
    let of_files =
        files.iter().flat_map(|it| properties::read_with_secrets(&it.path, &it.text, 0, &mut Problems::default()));
    of_files.chain(typed(&command_line.text, files.len(), &mut Problems::default())).collect()
}

/// Replaces placeholders, and returns the properties that had some. A property whose value is not found is removed.
fn resolve(given: &mut SortedMap<String, Property>, problems: &mut Problems) -> Vec<Property> {
    let providers = Providers::of(given.values());
    let replaced = SECOND_NAMES.map(|(second, first)| given.contains_key(first).then_some(second));
    let mut resolved = Vec::new();
    given.retain(|name, property| match providers.resolve(property) {
        Ok(had_any) => {
            resolved.extend(had_any.then(|| property.clone()));
            true
        }
        Err(mut problem) => {
            if !is_needed(property) || replaced.contains(&Some(name)) {
                problem.severity = Severity::Warning;
            }
            problems.list.push(*problem);
            false
        }
    });
    resolved
}

/// Reads the properties that count in the end, and the texts that may contain them.
fn gather(
    file: Option<File>,
    command_line: &str,
    problems: &mut Problems,
) -> (SortedMap<String, Property>, Vec<Source>) {
    let mut sources = Vec::new();
    let mut given = SortedMap::new();
    if let Some((path, decoded)) = file {
        for property in properties::read(&path, &decoded.text, 0, problems) {
            if decoded.is_malformed(&property.name) {
                problems.error(Some(property.name_at.clone()), NOT_UTF8).label(SAVE_AS_UTF8);
            } else if decoded.is_malformed(&property.value) {
                problems.error(Some(property.value_at.clone()), NOT_UTF8).label(SAVE_AS_UTF8);
            }
            given.insert(property.name.clone(), property);
        }
        if given.is_empty() && !problems.has_errors() {
            let problem = problems.error(Some(Place::whole(0)), "this file sets nothing: it is empty, or all comments");
            problem.label("a node with the default settings needs no file");
        }
        sources.push(Source { path, text: decoded.text });
    }
    for mut property in typed(command_line, sources.len(), problems) {
        if is_secret(&property.name) {
            property.value = HIDDEN.to_owned();
        }
        given.insert(property.name.clone(), property);
    }
    sources.push(Source { path: "the command line".to_owned(), text: command_line.to_owned() });
    (given, sources)
}

/// Reads one `name=value` from each line, without escapes.
fn typed(text: &str, source: usize, problems: &mut Problems) -> Vec<Property> {
    if text.is_empty() {
        return Vec::new();
    }
    let mut list = Vec::new();
    let mut at = 0;
    for line in text.split('\n') {
        let place = |from: usize, to: usize| Place::at(source, at + from..at + to);
        match line.split_once('=') {
            Some((name, value)) => list.push(Property {
                name: name.trim().to_owned(),
                value: value.trim().to_owned(),
                name_at: place(0, name.len()),
                value_at: place(name.len() + 1, line.len()),
                backslashes: None,
            }),
            None => {
                let problem = problems.error(Some(place(0, line.len())), "a property without a value");
                problem.label("the form is `--set name=value`");
            }
        }
        at += line.len() + 1;
    }
    list
}

struct Settling {
    given: SortedMap<String, Property>,
    /// Properties of Kafka that no node acts on. DescribeConfigs shows them.
    reported: Vec<(String, String)>,
    problems: Problems,
}

impl Settling {
    fn settle(&mut self) -> Option<Settings> {
        let given = std::mem::take(&mut self.given);
        for (name, property) in &given {
            match check_property(property, &given, &mut self.problems) {
                PropertyUse::Acted => drop(self.given.insert(name.clone(), property.clone())),
                PropertyUse::Reported => self.reported.push((name.clone(), property.value.clone())),
                PropertyUse::Dropped => {}
            }
        }
        self.listener_names();
        for (second, first) in SECOND_NAMES {
            self.rename(second, first);
        }
        self.directories();

        let mut values: BTreeMap<String, String> = BTreeMap::new();
        for (name, property) in &self.given {
            if Config::acts_on(name) {
                let word = property.value.to_ascii_lowercase();
                let boolean = matches!(&*word, "true" | "false");
                values.insert(name.clone(), if boolean { word } else { property.value.clone() });
            }
        }
        if let Some(protocol) = self.text(BETWEEN_BROKERS).filter(|protocol| *protocol != "PLAINTEXT") {
            values.entry("inter.broker.listener.name".to_owned()).or_insert_with(|| protocol.to_owned());
        }
        self.complete(&mut values);
        let pairs = values.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let mut config = match Config::from_properties(pairs) {
            Ok(config) => config,
            Err(errors) => {
                for error in errors {
                    self.refused(error);
                }
                return None;
            }
        };
        config.given.extend(
            [PROTOCOLS, BETWEEN_BROKERS]
                .into_iter()
                .filter_map(|name| Some((name.to_owned(), self.text(name)?.to_owned()))),
        );
        config.given.extend(std::mem::take(&mut self.reported));
        config.topic_defaults = inherited_from_file(|name| config.given.get(name).map(String::as_str));
        self.listeners(&mut config);
        self.voters(&config);
        Some(Settings { config })
    }

    fn text(&self, name: &str) -> Option<&str> {
        self.given.get(name).map(|property| property.value.as_str())
    }

    fn at(&self, name: &str) -> Option<Place> {
        self.given.get(name).map(|property| property.value_at.clone())
    }

    /// Converts the names of listeners to upper case, because case does not matter. DescribeConfigs shows the original
    /// text.
    fn listener_names(&mut self) {
        for (name, property) in &mut self.given {
            let upper = match name.as_str() {
                "listeners" | "advertised.listeners" => {
                    let named = |part: &str| match part.split_once("://") {
                        Some((name, address)) => format!("{}://{address}", name.to_uppercase()),
                        None => part.to_owned(),
                    };
                    property.value.split(',').map(named).collect::<Vec<_>>().join(",")
                }
                "controller.listener.names" | "inter.broker.listener.name" | PROTOCOLS | BETWEEN_BROKERS => {
                    property.value.to_uppercase()
                }
                _ => continue,
            };
            if upper != property.value {
                self.reported.push((name.clone(), std::mem::replace(&mut property.value, upper)));
            }
        }
    }

    /// Renames a property that has a second name, unless the first name is set too.
    fn rename(&mut self, second: &str, first: &str) {
        if let Some(property) = self.given.remove(second)
            && !self.given.contains_key(first)
        {
            self.given.insert(first.to_owned(), property);
        }
    }

    fn directories(&mut self) {
        for property in DIRECTORIES.iter().filter_map(|name| self.given.get(*name)) {
            let name = &property.name;
            let place = Some(property.value_at.clone());
            if let Some(backslashes) = &property.backslashes
                && !Path::new(property.value.trim()).exists()
            {
                let title = format!("`{name}` would be the directory `{}`", shown(&property.value));
                let problem = self.problems.error(place, title);
                problem.label(format!("a single backslash begins an escape; write {}", spelt(&backslashes.meant)));
            }
        }
        if self.text("log.dirs").is_some_and(|dirs| dirs.split(',').all(|dir| dir.trim().is_empty())) {
            let at = self.at("log.dirs");
            self.problems.error(at, "`log.dirs` names no directory").label("name one, or several with commas");
        }
    }

    /// Adds the defaults.
    fn complete(&mut self, values: &mut BTreeMap<String, String>) {
        values.entry("log.dirs".to_owned()).or_insert_with(|| DATA.to_owned());
        let roles = values.get("process.roles").map_or("broker,controller", String::as_str).to_owned();
        let has = |role: &str| roles.split(',').any(|it| it.trim() == role);
        let controllers = values.get("controller.listener.names").and_then(|names| names.split(',').next());
        let controllers = controllers.map_or(CONTROLLER, str::trim).to_owned();
        if has("broker") {
            let (host, port) = LISTEN;
            values.entry("listeners".to_owned()).or_insert_with(|| format!("PLAINTEXT://{host}:{port}"));
        }
        // A file of Kafka may contain this property without a value.
        values.retain(|name, value| name != "controller.quorum.voters" || !value.is_empty());
        if values.contains_key("controller.quorum.voters") || !(has("broker") && has("controller")) {
            return;
        }
        // The node has a quorum of its own, so its controller listens next to the listener for clients.
        let node = values.entry("node.id".to_owned()).or_insert_with(|| "1".to_owned()).clone();
        // A node that names no other one has no brokers for the three replicas that Kafka wants.
        if self.text("controller.quorum.bootstrap.servers").is_none_or(str::is_empty) {
            for name in [
                "offsets.topic.replication.factor",
                "transaction.state.log.replication.factor",
                "transaction.state.log.min.isr",
                "share.coordinator.state.topic.replication.factor",
                "share.coordinator.state.topic.min.isr",
            ] {
                values.entry(name.to_owned()).or_insert_with(|| "1".to_owned());
            }
        }
        let listeners = values.get_mut("listeners").expect("put in above");
        let own = format!("{controllers}://");
        let named = |listeners: &str| listeners.split(',').find_map(|it| Address::parse(it.trim().strip_prefix(&own)?));
        let advertised = self.text("advertised.listeners").and_then(named);
        if self.text(broker::config::InitialControllers::PROPERTY).is_some()
            || !self.is_found_at(named(listeners), advertised)
        {
            return; // the directory names the controllers
        }
        let address = match named(listeners) {
            Some(address) => address,
            None => {
                let first = listeners.split(',').next().and_then(|it| Address::parse(it.split_once("://")?.1.trim()));
                let Some(first) = first else { return };
                let Some(port) = first.port.checked_add(CONTROLLER_PORTS) else {
                    let at = self.at("listeners");
                    let problem = self
                        .problems
                        .error(at, format!("port {} is too high to derive the controller's port", first.port));
                    problem.label(format!("its port is {CONTROLLER_PORTS} above; or name a listener `{own}HOST:PORT`"));
                    return;
                };
                let beside = Address::new(reachable(&first), port);
                listeners.push_str(&format!(",{own}{beside}"));
                beside
            }
        };
        let address = Address::new(reachable(&address), address.port);
        values.insert("controller.quorum.voters".to_owned(), format!("{node}@{address}"));
    }

    /// Whether `controller.quorum.bootstrap.servers` names only this node's controller, which listens at `own`. Then
    /// the node has a quorum of its own, like Kafka's after `kafka-storage format --standalone`.
    fn is_found_at(&self, own: Option<Address>, advertised: Option<Address>) -> bool {
        let servers = self.text("controller.quorum.bootstrap.servers").unwrap_or_default();
        let (Some(own), Some(server)) = (own, Address::parse(servers)) else { return servers.is_empty() };
        let hosts = ["localhost", "127.0.0.1", "::1", &*own.host];
        server.port == own.port && hosts.contains(&&*server.host) || advertised == Some(server)
    }

    fn refused(&mut self, error: ConfigError) {
        match error {
            ConfigError::Invalid { name, value, problem } => {
                let at = self.at(&name);
                self.problems.error(at, format!("property `{name}` cannot be `{value}`")).label(problem);
            }
            ConfigError::Missing(name) => {
                let problem = self.problems.error(None, format!("property `{name}` is missing"));
                problem.label(match name {
                    "node.id" => "each node of a cluster needs its own: `node.id=1`",
                    _ => "name the controllers: `controller.quorum.voters=1@host:port,2@host:port,…`",
                });
            }
            ConfigError::Unknown(name) => {
                self.problems.error(self.at(&name), format!("unknown property `{name}`"));
            }
        }
    }

    /// Checks that the listeners can be served as they are advertised.
    fn listeners(&mut self, config: &mut Config) {
        let clients: Vec<String> = config.client_listeners().map(|listener| listener.name.clone()).collect();
        if config.is_broker && clients.is_empty() {
            let problem = self.problems.error(self.at("listeners"), "no listener for clients");
            problem.label("a broker needs one: `PLAINTEXT://host:port`");
        }
        if !config.is_broker && !clients.is_empty() {
            let title = format!("listener `{}` would not be served by any role", clients[0]);
            self.problems.error(self.at("listeners"), title).label("a controller has its controller listener only");
        }
        if config.is_controller && config.controller_listener().is_none() {
            let name = &config.controller_listener_name;
            let problem = self.problems.error(self.at("listeners"), "no listener for the controller");
            problem.label(format!("add `{name}://host:port`, as in `controller.quorum.voters`"));
        }
        let of_controllers = if config.is_controller { None } else { Some(&config.controller_listener_name) };
        for name in config
            .listeners
            .iter()
            .map(|it| &it.name)
            .chain(of_controllers)
            .filter(|it| Protocol::of(config, it).is_none())
        {
            let problem = self.problems.error(self.at("listeners"), format!("listener `{name}` has no protocol"));
            problem.label(format!("add `{PROTOCOLS}={name}:PLAINTEXT`, or SSL, SASL_PLAINTEXT or SASL_SSL"));
        }
        let own = &config.broker_listener_name;
        if config.is_broker
            && self.text(BETWEEN_BROKERS).is_some_and(|it| Protocol::named(it) != Protocol::of(config, own))
        {
            let problem = self
                .problems
                .error(self.at(BETWEEN_BROKERS), format!("the brokers' listener `{own}` has another protocol"));
            problem.label("leave this out: `inter.broker.listener.name` is enough");
        }
        for listener in &mut config.advertised_listeners {
            if !clients.contains(&listener.name) {
                continue;
            }
            if matches!(&*listener.address.host, "" | "::") {
                listener.address = Address::new(os::host_name(), listener.address.port);
            } else if listener.address.is_every_interface() {
                let place = self.at("advertised.listeners").or(self.at("listeners"));
                let problem =
                    self.problems.error(place, format!("clients cannot connect to {}", listener.address.host));
                let name = &listener.name;
                let port = listener.address.port;
                problem.label(format!("advertise a reachable address: `advertised.listeners={name}://HOST:{port}`"));
            }
        }
    }

    fn voters(&mut self, config: &Config) {
        if config.voters.is_empty() {
            return; // the metadata log names them
        }
        let own = config.voters.iter().find(|voter| voter.id == config.node_id);
        let node = config.node_id;
        if config.is_controller && own.is_none() {
            let title = format!("node {node} is a controller but not a voter");
            let place = self.at("controller.quorum.voters");
            self.problems.error(place, title).label(format!("add `{node}@host:port`"));
        }
        if !config.is_controller && own.is_some() {
            let title = format!("node {node} is a voter but not a controller");
            self.problems.error(self.at("process.roles"), title).label("add `controller` to `process.roles`");
        }
    }
}

/// A directory as messages show it, with escapes for invisible characters.
fn shown(dir: &str) -> String {
    dir.chars().map(|it| if it.is_control() { it.escape_debug().to_string() } else { it.to_string() }).collect()
}

/// A host under which this machine can reach its own listener.
fn reachable(listener: &Address) -> &str {
    if listener.is_every_interface() { "127.0.0.1" } else { &listener.host }
}
