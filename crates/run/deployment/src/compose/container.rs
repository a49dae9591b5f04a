//! What the container of a service does: whether it runs a Kafka node, with which properties, and which topics it
//! creates.

use std::ops::Range;

use collections::SortedMap;
use config::names::{self, Standing};
use scenario::deployed::{self, DeployedNode, DeployedTopic, LAST_WITH_ZOOKEEPER, Version, older_defaults};
use scenario::{Problems, Remarks, Setting, Source, Spanned, code, ignored_server_property};

use super::command::Command;
use super::images::{self, Base, Image, TOPICS_SEPARATOR};
use super::project::Loader;
use super::service::{MountSource, Service, file_name};
use super::tools::SetUp;
use super::variables::Variables;
use crate::values::Expanded;

/// A service that sets one of these is meant to be a node.
const NODE_PROPERTIES: [&str; 4] = ["process.roles", "listeners", "advertised.listeners", "advertised.host.name"];
/// The usual names of a node's properties file.
const PROPERTIES_FILES: [&str; 4] =
    ["server.properties", "broker.properties", "controller.properties", "kafka.properties"];
/// Variables with shell commands that an image runs, and what those may set.
const COMMAND_VARIABLES: [(&str, &str); 3] = [
    ("RACK_COMMAND", "broker.rack"),
    ("KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND", "controller.quorum.voters"),
    ("CUSTOM_INIT_SCRIPT", "the properties"),
];

/// The properties in whose defaults images differ, with Kafka's own defaults.
const IMAGE_DEPENDENT_DEFAULTS: [(&str, &str); 4] = [
    ("offsets.topic.replication.factor", "3"),
    ("transaction.state.log.replication.factor", "3"),
    ("transaction.state.log.min.isr", "2"),
    ("group.initial.rebalance.delay.ms", "3000"),
];

/// A property of a node, with its place in the user's file.
struct Property {
    name: String,
    value: Expanded,
    span: Range<usize>,
}

impl Property {
    fn to_setting(&self) -> Setting {
        [&self.name, &self.value.text].map(|text| Spanned::new(text.clone(), self.span.clone())).into()
    }
}

/// A property that follows from the image, and has no place in a file.
fn implied(name: &str, value: &str) -> Property {
    Property { name: name.to_owned(), value: Expanded::literal(value), span: 0..0 }
}

fn uses_zookeeper(properties: &[Property]) -> bool {
    deployed::uses_zookeeper(&Vec::from_iter(properties.iter().map(Property::to_setting)))
}

pub struct Container<'a> {
    pub service: &'a Service,
    variables: Variables,
    command: Command,
    /// The rules of the image, or those assumed for it.
    image: &'static Image,
    is_image_known: bool,
    repository: &'a str,
    tag: &'a str,
}

impl<'a> Container<'a> {
    pub fn new(service: &'a Service, loader: &mut Loader<'_>) -> Self {
        let variables = service.variables();
        let command =
            Command::parse(&format!("{} {}", service.entrypoint, service.command), &variables, &mut loader.budget);
        let (repository, tag) = images::split_reference(service.image.as_ref().map_or("", |it| &it.text));
        let known = Image::find(repository, tag);
        let image = known.unwrap_or_else(|| Image::guess(variables.keys()));
        Self { service, variables, command, image, is_image_known: known.is_some(), repository, tag }
    }

    /// The number of servers that a ZooKeeper container lists as its ensemble, or 0.
    pub(crate) fn ensemble_size(&self) -> usize {
        let list = self.variables.get("ZOOKEEPER_SERVERS").or(self.variables.get("ZOO_SERVERS"));
        let entries = list.map_or("", |it| &it.text).split([';', ',', ' ', '\n']);

        // A server has a host and two ports. Its client port may follow a semicolon.
        entries.filter(|entry| entry.matches(':').count() >= 2).count()
    }

    /// False for other services, including those that use a Kafka image for its tools.
    pub fn is_node(&self) -> bool {
        if self.command.server_file().is_some() || self.is_image_known && self.command.runs(self.image.scripts) {
            return true;
        }
        if self.command.is_of_client() && !self.command.runs(self.image.scripts) {
            return false;
        }

        // An `env_file` is often shared by all services, so it only counts for a service that is named like a node.
        let is_built_node =
            self.service.is_built && ["kafka", "broker"].iter().any(|it| self.service.name.starts_with(it));
        let is_named_kafka = self.is_image_known || self.repository.ends_with("kafka") || is_built_node;
        let mut settings = self.variable_settings();
        if !is_named_kafka {
            settings.retain(|setting| self.service.environment.values().any(|own| own.span == setting.span));
        }
        settings.iter().any(|setting| match setting.name.as_str() {
            "node.id" | "broker.id" => setting.value.text.trim().parse::<u32>().is_ok(),
            "zookeeper.connect" => is_built_node,
            name => NODE_PROPERTIES.contains(&name),
        })
    }

    /// The node with its effective properties, and its version of Kafka. `None` after an error.
    pub(crate) fn read_node(
        &self,
        loader: &mut Loader<'_>,
        remarks: &mut Remarks,
    ) -> Option<(DeployedNode, Option<Version>)> {
        let mut version = self.image.kafka_version(self.tag);
        let mut settings = match self.command.server_file() {
            Some(file) if !self.command.runs(self.image.scripts) => {
                self.direct_settings(file, version, loader, remarks)?
            }
            _ => self.script_settings(version, loader, remarks)?,
        };
        if self.image.takes_overrides || self.command.server_file().is_some() {
            settings
                .extend(self.command.overrides().map(|(name, value)| self.setting(name, Expanded::shell_word(value))));
        } else {
            let dropped = self.command.overrides().filter_map(|(name, value)| ignored_server_property(name, value));
            remarks.details.extend(dropped.map(|name| format!("--override {name}, which the image ignores too")));
        }

        let has_zookeeper = uses_zookeeper(&settings);
        if has_zookeeper {
            version = Some(LAST_WITH_ZOOKEEPER);
        }
        let levels = version.into_iter().flat_map(older_defaults);
        settings.splice(..0, levels.map(|(name, value)| implied(&name.value, &value.value)));
        let last_of_each = SortedMap::from_iter(settings.into_iter().map(|it| (it.name.clone(), it)));

        let unresolved = last_of_each.values().filter(|it| it.value.is_unresolved || it.value.uses_config_provider());
        let mut node = DeployedNode {
            name: self.service.name.clone(),
            is_broker: true,
            is_controller: !has_zookeeper,
            settings: last_of_each.values().map(Property::to_setting).collect(),
            unresolved: unresolved.map(|it| it.name.clone()).collect(),
        };
        match node.value("process.roles").map(str::to_owned) {
            Some(roles) if !node.unresolved.contains("process.roles") => {
                node.is_broker = roles.contains("broker");
                node.is_controller = roles.contains("controller");
            }
            None if has_zookeeper => {}
            _ => remarks.assume("process.roles", format!("process.roles=broker,controller for {}", node.name)),
        }

        self.record_unknowns(&node, remarks);
        Some((node, version))
    }

    fn setting(&self, name: &str, value: Expanded) -> Property {
        Property { name: name.to_owned(), value, span: self.service.span.clone() }
    }

    /// The properties that the image's script writes. Later ones win.
    fn script_settings(
        &self,
        version: Option<Version>,
        loader: &mut Loader<'_>,
        remarks: &mut Remarks,
    ) -> Option<Vec<Property>> {
        let image = self.image;
        let of_variables = self.variable_settings();
        self.record_dropped_variables(remarks);

        if let Some(source) = image.complete_files.iter().find_map(|path| self.read_mounted(path, loader, remarks)) {
            for setting in of_variables {
                if let Some(name) = ignored_server_property(&setting.name, &setting.value.text) {
                    remarks.details.push(format!("the variable for {name}, as the image uses the mounted file"));
                }
            }
            return self.file_settings(&source, loader);
        }

        let mut settings = Vec::from_iter(image.defaults.iter().map(|(name, value)| implied(name, value)));
        if let Some(source) = image.mounted_files.iter().find_map(|path| self.read_mounted(path, loader, remarks)) {
            settings.extend(self.file_settings(&source, loader)?);
        } else {
            self.record_unused_files(remarks);
            if image.base == Base::SampleIfUnconfigured && of_variables.is_empty() {
                settings.push(implied("process.roles", "broker,controller"));
                settings.extend(self.sample_settings(version, false));
            } else if image.base == Base::Sample {
                settings.extend(self.sample_settings(version, uses_zookeeper(&of_variables)));
            }
        }
        settings.extend(of_variables);
        Some(settings)
    }

    /// The properties of a node whose command starts Kafka with `file`, so that no script reads the variables.
    fn direct_settings(
        &self,
        file: &str,
        version: Option<Version>,
        loader: &mut Loader<'_>,
        remarks: &mut Remarks,
    ) -> Option<Vec<Property>> {
        // A relative path begins in the working directory of the image, which is unknown.
        let relative = format!("/{}", file.trim_start_matches("./"));
        let mounted = self.service.mounts().find(|mount| mount.target.ends_with(&relative));
        if let Some(source) = self.read_mounted(mounted.map_or(file, |mount| &mount.target), loader, remarks) {
            return self.file_settings(&source, loader);
        }

        self.record_unused_files(remarks);
        let name = file_name(file);
        let is_sample = file.contains("config/") && PROPERTIES_FILES.contains(&name);
        if !is_sample {
            remarks.assume(name, format!("{name}, which is not mounted, has the properties of the KAFKA_* variables"));
            return Some(self.variable_settings());
        }

        let has_zookeeper = self.command.overrides().any(|(name, _)| name == "zookeeper.connect");
        let mut settings = self.sample_settings(version, has_zookeeper);
        if !has_zookeeper {
            let role = name.trim_end_matches(".properties");
            settings.push(implied("process.roles", if role == "server" { "broker,controller" } else { role }));
        }
        Some(settings)
    }

    fn sample_settings(&self, version: Option<Version>, has_zookeeper: bool) -> Vec<Property> {
        let mut properties = images::sample_properties(if has_zookeeper { Some(LAST_WITH_ZOOKEEPER) } else { version });
        if has_zookeeper {
            properties.extend(self.image.zookeeper_defaults);
        }
        properties.into_iter().map(|(name, value)| implied(name, value)).collect()
    }

    /// The properties that the image makes of the variables. Later ones win.
    fn variable_settings(&self) -> Vec<Property> {
        let mut settings = Vec::new();
        settings.extend(self.image.role_variable.map(|variable| self.mode_setting(variable)));
        for property_of in [Image::prefixed_property, Image::aliased_property] {
            for (variable, value) in self.variables.iter() {
                if let Some(name) = property_of(self.image, variable) {
                    settings.push(Property { name, value: value.clone(), span: self.service.span_of(variable) });
                }
            }
        }
        // Kafka does not know what the prefix of another image leaves of a name.
        settings.retain(|setting| !setting.name.starts_with("cfg."));
        settings
    }

    /// What selects ZooKeeper or KRaft in an image that has a variable for the role.
    fn mode_setting(&self, role_variable: &str) -> Property {
        let may_use_zookeeper = match self.image.kafka_version(self.tag) {
            Some(version) => version <= LAST_WITH_ZOOKEEPER,
            None => self.variables.contains_key("ZOOKEEPER_CONNECT"),
        };
        if may_use_zookeeper && !self.variables.contains_key("CLUSTER_ID") {
            return implied("zookeeper.connect", "localhost:2181");
        }

        match self.variables.get(role_variable).map(Expanded::as_ref) {
            Some(role @ ("broker" | "controller")) => implied("process.roles", role),
            _ => implied("process.roles", "broker,controller"),
        }
    }

    /// The file at a path of the container. `None` if it is not mounted, or cannot be read.
    fn read_mounted(&self, path: &str, loader: &mut Loader<'_>, remarks: &mut Remarks) -> Option<Source> {
        let mount = self.service.mount_at(path)?;
        let rest = mount.remainder(path)?;
        match &mount.source {
            MountSource::Volume => None,
            MountSource::Text(text) => Some(Source::new(path.to_owned(), text.clone())),
            MountSource::Path(source) => {
                let file = loader.read(&format!("{source}{rest}"));
                // A mount further up holds the data, and rarely the file.
                if file.is_none() && rest.matches('/').count() <= 1 {
                    assume_empty(&format!("{source}{rest}"), remarks);
                }
                file
            }
        }
    }

    fn file_settings(&self, source: &Source, loader: &mut Loader<'_>) -> Option<Vec<Property>> {
        let mut found = Problems::default();
        let settings = loader.files.settings(source, &mut found);
        // An unresolved placeholder stays in its value, and is reported if the value matters.
        found.list.retain(|problem| problem.code != code::UNRESOLVED);
        loader.check_file(source, found, &self.service.span)?;
        Some(
            settings
                .iter()
                .map(|(name, value)| self.setting(&name.value, Expanded::with_placeholders(&value.value)))
                .collect(),
        )
    }

    /// Names the variables that are meant as properties, but have the prefix of another image.
    fn record_dropped_variables(&self, remarks: &mut Remarks) {
        for (variable, value) in self.variables.iter() {
            let Some(rest) = variable.strip_prefix("KAFKA_CFG_").or(variable.strip_prefix("KAFKA_")) else { continue };
            let meant = images::property_name(rest);
            let taken = self.image.aliased_property(variable).or(self.image.prefixed_property(variable));
            let matters =
                names::of_node(&meant) == Standing::Acted && ignored_server_property(&meant, &value.text).is_some();
            if matters && taken.as_ref() != Some(&meant) {
                if self.is_image_known {
                    remarks.details.push(format!("{variable} ({meant}), which the image ignores too"));
                } else {
                    remarks.assume(&meant, format!("the image ignores {variable}"));
                }
            }
        }
    }

    /// Names the mounted properties files from which the node takes nothing.
    fn record_unused_files(&self, remarks: &mut Remarks) {
        for mount in self.service.mounts() {
            let name = file_name(&mount.target);
            let mut used = self.image.mounted_files.iter().chain(self.image.complete_files);
            if PROPERTIES_FILES.contains(&name) && !used.any(|path| *path == mount.target) {
                remarks.assume(name, format!("the mounted {} has no effect", mount.target));
            }
        }
    }

    /// Names what only the real container knows.
    fn record_unknowns(&self, node: &DeployedNode, remarks: &mut Remarks) {
        let service = self.service;
        if !self.is_image_known {
            self.record_unknown_image(node, remarks);
        } else if service.image.as_ref().is_some_and(|image| image.part(self.tag).is_unresolved) {
            remarks.assume("the Kafka version", format!("the newest Kafka, as the tag {} has no value", self.tag));
        }
        if self.command.has_unknown_statement(self.image.scripts) {
            remarks.assume("`command`", "the nodes' commands change no other property".to_owned());
        }
        for (variable, subject) in COMMAND_VARIABLES {
            if self.variables.contains_key(variable) {
                remarks.assume(subject, format!("{variable} does not change {subject}"));
            }
        }
        for path in &service.unread {
            assume_empty(path, remarks);
        }
        for (variable, _) in service.environment.iter().filter(|(_, value)| value.value.is_none()) {
            let property = self.image.aliased_property(variable).or(self.image.prefixed_property(variable));
            if let Some(property) = property.filter(|it| names::of_node(it) == Standing::Acted) {
                remarks.assume(&property, format!("the shell does not set {variable}"));
            }
        }

        if service.has_limits {
            remarks.details.push("the containers' resource limits".to_owned());
        }
    }

    fn record_unknown_image(&self, node: &DeployedNode, remarks: &mut Remarks) {
        let image = if self.repository.is_empty() { "the built image" } else { self.repository };
        let rules = if self.image.base == Base::Sample {
            "works like Bitnami's"
        } else {
            "takes KAFKA_* and has Kafka's defaults"
        };

        let of_variables = self.variable_settings();
        let mut text = format!("{image} (unknown) {rules}");
        for (property, of_kafka) in IMAGE_DEPENDENT_DEFAULTS {
            if !of_variables.iter().any(|setting| setting.name == property) {
                text.push_str(&format!(", {property}={}", node.value(property).unwrap_or(of_kafka)));
            }
        }
        remarks.assume(image, text);
    }

    /// Adds what the image, the commands or a mounted script do to the cluster.
    pub fn read_set_up(&self, set_up: &mut SetUp, loader: &mut Loader<'_>, remarks: &mut Remarks) {
        let name = &self.service.name;
        let hooks = Command::parse(&self.service.hooks.join("\n"), &self.variables, &mut loader.budget);
        set_up.add_calls(&self.command, name);
        set_up.add_calls(&hooks, name);
        for script in self.command.words().chain(hooks.words()).filter(|word| word.ends_with(".sh")) {
            // Only a script in a Kafka image is worth an assumption if it is missing.
            let mut of_script = Remarks::default();
            if let Some(source) = self.read_mounted(script, loader, &mut of_script) {
                set_up.add_calls(&Command::parse(&source.text, &self.variables, &mut loader.budget), name);
            }
            if self.is_image_known {
                remarks.append(of_script);
            }
        }

        let list = self.image.topics_variable.and_then(|variable| self.variables.get(variable));
        if let Some(list) = list
            && self.is_node()
        {
            let separators = self.variables.get(TOPICS_SEPARATOR).map_or(",", |it| &it.text);
            let items = list.text.split(|letter| letter == '\n' || separators.contains(letter)).map(str::trim);
            set_up.created.extend(items.filter(|item| !item.is_empty()).map(topic_of));
        }
    }
}

/// `item` is `NAME:PARTITIONS:REPLICAS`, and may end with `:CLEANUP_POLICY`.
fn topic_of(item: &str) -> DeployedTopic {
    let mut parts = item.split(':').map(str::to_owned);
    DeployedTopic {
        name: parts.next().unwrap_or_default(),
        partitions: parts.next(),
        replicas: parts.next(),
        has_assignment: false,
        config: parts.take(1).map(|policy| ("cleanup.policy".to_owned(), policy)).collect(),
    }
}

/// Records that a file which could configure a node cannot be read.
pub(crate) fn assume_empty(path: &str, remarks: &mut Remarks) {
    let name = file_name(path);
    remarks.assume(name, format!("{name}, which cannot be read, changes nothing"));
}
