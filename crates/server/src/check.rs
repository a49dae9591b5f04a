//! Checks each property by itself: whether a node knows its name and acts on it, whether its value has the right type,
//! and whether the value is likely to be a mistake.

use broker::Config;
use broker::config::names::{self, Removed, Standing};
use broker::config::secure::{self, AUTHORIZER};
use collections::SortedMap;
use metadata::broker_configs::{ConfigType, broker_config, broker_configs};
use metadata::config_value::is_true;
use metadata::configs::topic_config;
use metadata::removed_configs::is_of_image;
use problem::look_alike;

use crate::problems::{Problems, closest};
use crate::properties::java::spelt;
use crate::properties::placeholders::is_of_providers;
use crate::properties::{DIRECTORIES, Property};

/// Properties of Kafka that the reader of the settings processes. The node itself does not know them.
const OURS: &[&str] = &["broker.id", "listener.security.protocol.map", "log.dir", "security.inter.broker.protocol"];

/// Java classes that refuse requests of clients. If a node ignored them, it would accept those requests.
const GUARDS: &[&str] = &["alter.config.policy.class.name", "authorizer.class.name", "create.topic.policy.class.name"];

/// What happens to a property.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PropertyUse {
    /// A node acts on it.
    Acted,
    /// It is only in [`Config::given`], where DescribeConfigs and the quotas find it.
    Reported,
    /// It is left out.
    Dropped,
}

/// Whether the value of a property makes a difference to a node.
pub fn is_used(name: &str) -> bool {
    Config::acts_on(name) || OURS.contains(&name)
}

/// Whether a node must not start if the value of this property is not known: it may make a difference, or an error.
pub fn is_needed(property: &Property) -> bool {
    let name = property.name.as_str();
    is_used(name)
        || GUARDS.contains(&name)
        || broker_config(name).is_some_and(|it| it.validate(&property.value).is_err())
}

/// Checks one of the properties that were `given`.
pub(crate) fn check_property(
    property: &Property,
    given: &SortedMap<String, Property>,
    problems: &mut Problems,
) -> PropertyUse {
    let name = property.name.as_str();
    let value_at = || Some(property.value_at.clone());
    if let Some(known) = broker_config(name)
        && let Err(problem) = known.validate(&property.value)
    {
        let title = format!("property `{name}` cannot be `{}`", property.value);
        problems.error(value_at(), title).label(problem.to_string());
        return PropertyUse::Dropped;
    }
    if GUARDS.contains(&name)
        && !property.value.is_empty()
        && (name, &*property.value) != ("authorizer.class.name", AUTHORIZER)
    {
        let title = format!("property `{name}` names a Java class, and Java classes do not run here");
        let problem = problems.error(value_at(), title);
        problem
            .label("requests that the class would refuse would be accepted; remove the property if that is intended");
        problem.notes.extend(secure::acts_on(name).then(|| format!("{AUTHORIZER} is built in")));
        return PropertyUse::Dropped;
    }
    if name == "remote.log.storage.system.enable" && is_true(&property.value) {
        let problem = problems.error(value_at(), "there is no tiered storage here");
        problem.label("leave it out, or `false`: topics keep all their records in `log.dirs`");
        return PropertyUse::Dropped;
    }
    if is_of_providers(name) {
        return PropertyUse::Reported;
    }
    if is_used(name) {
        if !DIRECTORIES.contains(&name) {
            doubt(property, problems);
        }
        return PropertyUse::Acted;
    }
    if secure::acts_on(name) {
        return PropertyUse::Reported;
    }
    let name_at = Some(property.name_at.clone());
    match names::of_node(name) {
        Standing::Acted | Standing::Idle => {
            problems.warning(name_at, format!("property `{name}` exists in Kafka, but has no effect in this version"));
            return PropertyUse::Reported;
        }
        Standing::Removed(removed) => gone(property, removed, given, problems),
        Standing::PlugIn if is_of_image(name) => {
            problems.warning(
                name_at,
                format!("property `{name}` is for a container image's start script, and has no effect"),
            );
        }
        Standing::PlugIn => {
            problems.warning(name_at, format!("property `{name}` belongs to a plug-in, and plug-ins do not run here"));
        }
        Standing::Unknown => unknown(property, given, problems),
    }
    PropertyUse::Dropped
}

/// Reports a value that may not mean what its author intended.
fn doubt(property: &Property, problems: &mut Problems) {
    let value_at = Some(property.value_at.clone());
    if let Some(backslashes) = property.backslashes.as_ref().filter(|it| it.dropped) {
        let title =
            format!("property `{}` is `{}`: a single backslash is dropped, as in Java", property.name, property.value);
        problems.warning(value_at, title).label(format!("to keep the backslash, write: {}", spelt(&backslashes.meant)));
    }
}

/// Reports a name that only older releases of Kafka have.
fn gone(property: &Property, removed: Removed, given: &SortedMap<String, Property>, problems: &mut Problems) {
    let title = format!("property `{}` was removed in Kafka 4 or before", property.name);
    let place = Some(property.name_at.clone());
    let harmless = removed.unless.is_none_or(|unless| given.contains_key(unless));
    let problem = if harmless { problems.warning(place, title) } else { problems.error(place, title) };
    problem.label(format!("instead: {}", removed.instead.replace("{}", &property.value)));
}

/// Reports an unknown name, with the most similar known one. If a file names plug-ins, unknown properties may belong to
/// them.
fn unknown(property: &Property, given: &SortedMap<String, Property>, problems: &mut Problems) {
    let name = property.name.as_str();
    let place = Some(property.name_at.clone());
    let known = broker_configs().iter().map(|config| config.name);
    let best = closest(name, known.chain(names::acted_of_node()).chain(secure::NAMES.iter().copied()));
    if best.is_none() && topic_config(name).is_none() && given.values().any(names_plug_in) {
        problems.warning(
            place,
            format!("property `{name}` is not Kafka's; it may belong to a plug-in, and plug-ins do not run here"),
        );
        return;
    }
    let problem = problems.error(place, format!("unknown property `{name}`"));
    problem.notes.extend(look_alike(name));
    match (topic_config(name).map(|topic| topic.broker_name), best) {
        (Some(Some(broker)), _) => {
            problem.label(format!("this is a topic property; its broker-wide default is `{broker}`"))
        }
        (Some(None), _) => problem.label("this is a topic property without a broker-wide default"),
        (None, Some(best)) => problem.label(format!("did you mean `{best}`?")),
        (None, None) => problem.label("neither Kafka 4.3 nor this program has it"),
    };
}

/// Whether a property names a Java class that does not belong to Kafka.
fn names_plug_in(property: &Property) -> bool {
    let is_class = broker_config(&property.name).is_some_and(|config| config.kind == ConfigType::Class);
    let others = property.value.split(',').any(|class| class.contains('.') && !class.contains("org.apache.kafka."));
    let is_provider = is_of_providers(&property.name) && property.name.ends_with(".class");
    others && (is_class || is_provider || property.name == "metric.reporters")
}
