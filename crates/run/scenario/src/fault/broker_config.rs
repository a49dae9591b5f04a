//! An administrator changes properties of brokers while they run: `alter_config = "broker(b2)"`.

use std::collections::BTreeMap;

use config::inheritance;

use crate::configs;
use crate::diagnostic::{Problems, Spanned, code};
use crate::document::Fields;
use crate::property::is_throttled_rate;

/// Topics take the same word.
pub(super) const WORD: &str = "alter_config";

/// In the place of a host: the default of all brokers.
const DEFAULT: &str = "default";

/// `alter_config` of brokers: sets properties, and deletes these values at the end.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct BrokerConfig {
    /// The host of the broker; `None` for the default of all brokers.
    pub host: Spanned<Option<String>>,
    pub config: BTreeMap<String, String>,
}

impl BrokerConfig {
    /// What is changed, in the form of a scenario.
    pub fn subject(&self) -> String {
        format!("broker({})", self.host.value.as_deref().unwrap_or(DEFAULT))
    }

    /// The values that topics inherit for this key.
    pub(crate) fn inherited(&self, key: &str) -> Option<&String> {
        self.config.get(*inheritance::sources(key).first()?)
    }
}

/// The text between the parentheses, if the fault is one of brokers. The name of a topic has no parentheses.
pub(super) fn named(fields: &mut Fields<'_>, problems: &mut Problems) -> Option<Spanned<Option<String>>> {
    let found = fields.text(WORD, problems)?;
    let host = found.value.strip_prefix("broker(")?.strip_suffix(')')?.trim();
    Some(Spanned::new((host != DEFAULT).then(|| host.to_owned()), found.span))
}

/// Whether a broker takes a new value while it runs, and the checks follow it.
fn may_change(name: &str) -> bool {
    match inheritance::heir(name) {
        Some(key) => inheritance::sources(key).first() == Some(&name),
        None if is_throttled_rate(name) => true,
        None => name.starts_with("log.cleaner.") && name != "log.cleaner.enable",
    }
}

pub(super) fn read(
    host: Spanned<Option<String>>,
    fields: &mut Fields<'_>,
    problems: &mut Problems,
) -> Option<BrokerConfig> {
    let config = configs::dynamic_properties(fields, problems);
    let config = fields.require("config", (!config.is_empty()).then_some(config), problems)?;
    if let Some(name) = config.keys().find(|name| !may_change(name)) {
        let help = match inheritance::overriding(name).first() {
            Some(first) if may_change(first) => format!("take `{first}`"),
            _ if name == config::Config::THROTTLED_RATE => {
                "take `leader.replication.throttled.rate` and `follower.replication.throttled.rate`".to_owned()
            }
            _ => "it changes what topics inherit, the properties of the cleaner, and replication throttles".to_owned(),
        };
        let title = format!("`{WORD}` cannot change `{name}` of a broker");
        problems.error(code::UNKNOWN_PROPERTY, host.span, title).label(help);
        return None;
    }
    Some(BrokerConfig { host, config })
}
