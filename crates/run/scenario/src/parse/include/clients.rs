//! Turns the properties of Kafka's clients into the keys of a load. Those without a key stay in its `config`.

use crate::parse::client_properties::{self, PROPERTIES};
use crate::parse::dotted_names;
use crate::parse::key::kafka::{ClientProperty, Of};
use crate::parse::property::Setting;
use crate::parse::relevance::ignored_property;
use crate::syntax::diagnostic::{Problems, Spanned, closest, code};
use crate::syntax::document::{Entry, TomlNode, TomlValue};
use crate::syntax::tree::{self, entry};

/// What kind of load it is, by its keys and else by these properties.
pub(crate) struct Kind {
    produces: bool,
    consumes: bool,
    is_pipeline: bool,
    transacts: bool,
    has_group: bool,
    is_modern: bool,
    is_queue: bool,
}

impl Kind {
    pub fn of(load: &[Entry], settings: &[Setting]) -> Self {
        let key = |key: &str| tree::find(load, &[key]);
        let value = |own: &str, property: &str| {
            let of_settings = || settings.iter().rfind(|(name, _)| name.value == property).map(|it| it.1.value.clone());
            let written = key(own).or_else(|| tree::find(load, &["config", property]));
            written.and_then(|it| it.node.value.as_property()).or_else(of_settings)
        };
        let is_pipeline = key("transact").is_some();
        let consumes = key("consume").is_some();
        Self {
            produces: key("produce").is_some(),
            consumes,
            is_pipeline,
            transacts: is_pipeline || key("transaction").is_some(),
            has_group: is_pipeline || consumes && value("group", "group.id").is_some(),
            is_queue: value("protocol", "group.protocol").is_some_and(|it| it == "share"),
            is_modern: value("protocol", "group.protocol").is_some_and(|it| it.trim().eq_ignore_ascii_case("consumer")),
        }
    }

    /// Whether a property has an effect on such a load.
    pub fn takes(&self, name: &str) -> bool {
        PROPERTIES.iter().any(|known| known.name == name && self.is(known.of))
    }

    /// The name under which an answer reports a property, if it could affect such a client but not this load.
    pub fn ignored(&self, name: &str, value: &str) -> Option<String> {
        let is_of_writers = match PROPERTIES.iter().find(|known| known.name == name) {
            Some(known) => Some(known.of.writes() || known.of == Of::Pipelines),
            None => client_properties::is_only_of_producers(name).then_some(true),
        };
        let is_of_other_client = is_of_writers.is_some_and(|it| !self.is(if it { Of::Writers } else { Of::Readers }));
        let is_implied = match (name, value.trim()) {
            ("transactional.id", _) => self.transacts,
            ("transaction.timeout.ms", _) | ("auto.offset.reset", "earliest") | ("enable.auto.commit", "false") => true,
            ("acks", "all" | "-1") | ("enable.idempotence", "true") | ("isolation.level", "read_committed") => true,
            _ => false,
        };
        if self.takes(name) || is_of_other_client || is_implied { None } else { ignored_property(name, value) }
    }

    pub const fn is(&self, of: Of) -> bool {
        match of {
            Of::All => self.produces || self.consumes || self.is_pipeline,
            Of::Writers => self.produces || self.is_pipeline,
            Of::Producers => self.produces,
            Of::Pipelines => self.is_pipeline,
            Of::Transactions => self.transacts,
            Of::Readers => self.consumes || self.is_pipeline,
            Of::Consumers => self.consumes,
            Of::Members => self.has_group,
            Of::ClassicMembers => self.has_group && !self.is_modern && !self.is_queue,
            Of::ModernMembers => self.has_group && self.is_modern,
            Of::Committers => self.has_group && !self.is_pipeline && !self.is_queue,
            Of::ShareMembers => self.has_group && self.is_queue,
        }
    }
}

/// Takes the settings out of a load's `config`.
pub(super) fn take_config(load: &mut Vec<Entry>, problems: &mut Problems) -> Vec<Setting> {
    let mut settings = Vec::new();
    for entry in tree::table_mut(load, &["config"]).map(std::mem::take).unwrap_or_default() {
        match entry.node.value.as_property() {
            Some(value) => {
                settings.push((Spanned::new(entry.key, entry.key_span), Spanned::new(value, entry.node.span)))
            }
            None => {
                problems
                    .error(
                        code::WRONG_TYPE,
                        entry.key_span.clone(),
                        format!("`{}` is {}", entry.key, entry.node.value.kind()),
                    )
                    .label("expected a quoted property name with a string, number or boolean value");
                dotted_names::suggest_quotes(&[entry], &["load", "", "config"], problems);
            }
        }
    }
    settings
}

/// The entries of a load for these settings, each with the name of its property. A file may have properties of other
/// programs, too, so an unknown one is an error only in the scenario.
pub(crate) fn translate(
    kind: &Kind,
    settings: &[Setting],
    is_file: bool,
    problems: &mut Problems,
) -> Vec<(&'static str, Entry)> {
    let own = || PROPERTIES.iter().filter(|property| kind.is(property.of));
    let mut entries: Vec<(&str, Entry)> = Vec::new();
    for ClientProperty { name: property, key, form, .. } in own() {
        let Some((name, value)) = settings.iter().rfind(|(name, _)| name.value == *property) else { continue };
        let at = |key: &str, it| Entry {
            key: key.to_owned(),
            key_span: name.span.clone(),
            node: TomlNode { span: value.span.clone(), value: it },
        };
        match form.read(value.value.trim()) {
            Ok(Some(it)) if key.is_empty() => {
                entries.push((property, entry("config", TomlValue::Table(vec![at(property, it)]))));
            }
            Ok(Some(it)) if entries.iter().all(|(_, other)| other.key != *key) => entries.push((property, at(key, it))),
            Ok(_) => {}
            Err(wanted) => {
                let title = format!("`{property}` cannot be `{}`", value.value);
                problems.error(code::OUT_OF_RANGE, value.span.clone(), title).label(wanted.to_string());
            }
        }
    }
    let others = settings.iter().map(|(name, _)| name).filter(|name| own().all(|known| known.name != name.value));
    let (idle, unknown): (Vec<_>, Vec<_>) = others.partition(|name| client_properties::is_known(&name.value));
    for name in unknown {
        let title = format!("unknown Kafka client property `{}`", name.value);
        let report = if is_file { Problems::warning } else { Problems::error };
        let best = closest(&name.value, &Vec::from_iter(PROPERTIES.iter().map(|known| known.name)));
        report(problems, code::UNKNOWN_PROPERTY, name.span.clone(), title).label =
            best.map(|best| format!("did you mean `{best}`?"));
    }
    if let Some(first) = idle.first() {
        problems
            .warning(code::UNKNOWN_PROPERTY, first.span.clone(), "these properties have no effect on this load")
            .note(Vec::from_iter(idle.iter().map(|name| name.value.as_str())).join(", "));
    }
    entries
}
