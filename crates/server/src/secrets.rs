//! The only place where properties keep their secrets: on their way into the settings of TLS and SASL.

use std::path::Path;
use std::sync::Arc;

use broker::Config;
use broker::config::secure::{self, FIRST_USERS, NodeSecurity, Protocol};
use collections::{SortedMap, SortedSet};
use problem::secret::is_secret;
use problem::{NOT_UTF8, SAVE_AS_UTF8, Severity};
use runtime::credentials::Credentials;
use security::{Mistake, Properties};
use transport::Platform;

use crate::problems::{Problems, Source};
use crate::properties::placeholders::Providers;
use crate::properties::{Property, read_with_secrets};

/// The properties of librdkafka, and what Java has instead.
const OF_LIBRDKAFKA: [(&str, &str); 4] = [
    ("sasl.mechanisms", "sasl.mechanism"),
    ("sasl.username", "sasl.jaas.config"),
    ("ssl.ca.location", "ssl.truststore.location"),
    ("ssl.key.location", "ssl.keystore.location"),
];

/// The last property of each name.
struct Given(SortedMap<String, Property>);

impl Given {
    fn new(all: Vec<Property>) -> Self {
        Self(all.into_iter().map(|it| (it.name.clone(), it)).collect())
    }

    /// The values, with those resolved that are `used`. `None` if that fails.
    fn resolved(&mut self, is_used: impl Fn(&str) -> bool, problems: &mut Problems) -> Option<Properties> {
        let providers = Providers::of(self.0.values());
        let resolve =
            |it: &mut Property| if is_secret(&it.name) { providers.resolve_secret(it) } else { providers.resolve(it) };
        let errors: Vec<_> =
            self.0.values_mut().filter(|it| is_used(&it.name)).filter_map(|it| resolve(it).err()).collect();
        let values = self.0.values().map(|it| (it.name.as_str(), it.value.clone()));
        let values = errors.is_empty().then(|| values.collect());
        for error in errors {
            problems.list.retain(|warning| warning.title != error.title);
            problems.list.push(*error);
        }
        values
    }

    fn report(&self, Mistake { property, cause, cure, .. }: Mistake, problems: &mut Problems) {
        let place = self.0.get(&property).map(|it| it.value_at.clone());
        problems.error(place, format!("property `{property}`: {cause}")).label(cure);
    }

    fn warn(&self, Mistake { property, cause, cure, .. }: Mistake, problems: &mut Problems) {
        let place = self.0.get(&property).map(|it| it.value_at.clone());
        problems.warning(place, format!("property `{property}`: {cause}")).label(cure);
    }
}

pub fn of_node(config: &Config, all: Vec<Property>, problems: &mut Problems) -> Option<NodeSecurity> {
    let mut given = Given::new(all);
    let is_plain = Protocol::is_all_plain(config);
    let has_authorizer = given.0.contains_key("authorizer.class.name");
    let is_used = |name: &str| match secure::without_prefix(name).split('.').next() {
        Some("ssl" | "sasl") => !is_plain && secure::acts_on(name),
        _ => name == FIRST_USERS || (has_authorizer || !is_plain) && secure::acts_on(name),
    };
    let listeners = config.listeners.iter().map(|it| &it.name);
    let listeners = listeners.chain([&config.controller_listener_name, &config.broker_listener_name]);
    let prefixes: SortedSet<_> = listeners.map(|name| format!("listener.name.{}.", name.to_lowercase())).collect();
    for property in given.0.values().filter(|it| it.name.starts_with("listener.name.") && secure::acts_on(&it.name)) {
        if !prefixes.iter().any(|prefix| property.name.starts_with(prefix)) {
            let is_of_case = prefixes.iter().any(|prefix| property.name.to_lowercase().starts_with(prefix));
            let cause = if is_of_case { "a prefix is written in lower case" } else { "this node has no such listener" };
            let title = format!("property `{}` has no effect: {cause}", property.name);
            let all = Vec::from_iter(prefixes.iter().cloned()).join("`, `");
            problems.warning(Some(property.name_at.clone()), title).label(format!("the prefixes are `{all}`"));
        }
    }
    match NodeSecurity::read(config, given.resolved(is_used, problems)?, Arc::new(tls::Os)) {
        Ok(security) => {
            for warning in security.warnings() {
                given.warn(warning, problems);
            }
            Some(security)
        }
        Err(mistakes) => {
            for mistake in mistakes {
                given.report(mistake, problems);
            }
            None
        }
    }
}

/// Why a `client.properties` gives no credentials.
#[derive(Debug, thiserror::Error)]
pub enum ClientFileError {
    #[error("failed to read {path}: {error}")]
    Read { path: String, error: transport::ReadError },
    /// `report` shows the lines that are wrong, without their secrets.
    #[error("{report}")]
    Invalid { report: String },
}

/// The names in a `client.properties` that [`client_credentials`] has accepted.
pub fn client_property_names(file: &Path) -> Result<Vec<String>, ClientFileError> {
    let path = file.display().to_string();
    let text = tls::Os.read_text(&path).map_err(|error| ClientFileError::Read { path: path.clone(), error })?;
    Ok(read_with_secrets(&path, &text, 0, &mut Problems::default()).into_iter().map(|it| it.name).collect())
}

/// Reads TLS and SASL from a `client.properties` of Kafka's tools.
pub fn client_credentials(file: &Path) -> Result<Option<Arc<Credentials>>, ClientFileError> {
    let path = file.display().to_string();
    let platform: Arc<dyn Platform> = Arc::new(tls::Os);
    let decoded = tls::read_text(&path).map_err(|error| ClientFileError::Read { path: path.clone(), error })?;
    let mut problems = Problems::default();
    let properties = read_with_secrets(&path, &decoded.text, 0, &mut problems);
    for property in properties.iter().filter(|property| decoded.is_malformed(&property.value)) {
        problems.error(Some(property.value_at.clone()), NOT_UTF8).label(SAVE_AS_UTF8);
    }

    let mut given = Given::new(properties);
    for (property, instead) in OF_LIBRDKAFKA
        .iter()
        .filter(|it| !given.0.contains_key(it.1))
        .filter_map(|(name, instead)| Some((given.0.get(*name)?, instead)))
    {
        problems
            .error(Some(property.name_at.clone()), "this is a property of librdkafka")
            .label(format!("Kafka's own clients have `{instead}`"));
    }
    let is_used = |name: &str| ["security.", "ssl.", "sasl."].iter().any(|start| name.starts_with(start));
    if let Some(properties) = given.resolved(is_used, &mut problems)
        && !problems.has_errors()
    {
        match secure::credentials(&properties, &platform) {
            Ok(credentials) => return Ok(credentials),
            Err(mistake) => given.report(mistake, &mut problems),
        }
    }
    // The caller puts `error:` before the text, so it must begin with one.
    problems.list.retain(|problem| problem.severity == Severity::Error);
    let report = problems.render(&[Source { path, text: decoded.text }], false);
    Err(ClientFileError::Invalid { report: report.trim_start_matches("error: ").trim_end().to_owned() })
}
