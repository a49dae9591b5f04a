//! IncrementalAlterConfigs and AlterConfigs on a broker. The broker validates the structure of the request and the
//! values of broker properties, and forwards the valid resources to the controller. The response lists the results in
//! the order of the request.

use collections::{SortedMap, SortedSet};
use config::secure::{NodeSecurity, Protocol, is_of_stores, without_prefix};
use config::values::BrokerValues;
use metadata::Configs;
use metadata::broker_configs::{BrokerConfig, ConfigType, UpdateMode, broker_config};
use metadata::config_value::trimmed;
use metadata::configs::group_keys::validate_bounds;
use metadata::configs::{Operation, is_broker_list};
use protocol::messages::{
    AlterConfigsRequest, AlterConfigsResponse, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
    alter_configs_request, alter_configs_response, incremental_alter_configs_request,
    incremental_alter_configs_response,
};
use protocol::{ErrorCode, Request, Str};
use transport::server::{RequestContext, ServiceResponse};

use super::{ApiError, BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP, TOPIC, check_is_this_broker};
use crate::controller_link;

/// The type and the name of a resource.
type ResourceId = (i8, Str);
/// The result for one resource: an error code and a message.
type Outcome = (i16, Option<Str>);

/// A change to one property.
struct Change<'a> {
    name: &'a Str,
    /// `None` if the request has an unknown operation code.
    operation: Option<Operation>,
    value: Option<&'a Str>,
}

/// What IncrementalAlterConfigs and AlterConfigs have in common, so that one handler can serve both.
pub trait Alter: Request + Clone {
    /// A resource with its changes.
    type Resource;
    /// Whether the request accepts the resource type for a broker's loggers.
    const KNOWS_LOGGERS: bool;
    /// Takes the resources out of the request.
    fn take(&mut self) -> Vec<Self::Resource>;
    /// Puts resources into the request.
    fn put(&mut self, resources: Vec<Self::Resource>);
    fn id(resource: &Self::Resource) -> ResourceId;
    /// Validates a resource's changes, as far as a broker can without the controller.
    fn check(values: &BrokerValues<'_>, resource: &Self::Resource) -> Result<(), ApiError>;
    /// The values that a resource would have after the request. APPEND and SUBTRACT are not evaluated.
    fn changed(_resource: &Self::Resource, before: Configs) -> Configs {
        before
    }

    /// Builds the response from the result for each resource.
    fn respond(outcomes: Vec<(ResourceId, Outcome)>) -> Self::Response;
    /// Extracts the result for each resource from the controller's response.
    fn outcomes(response: Self::Response) -> Vec<(ResourceId, Outcome)>;
}

macro_rules! alter {
    ($request:ident, $module:ident, $response:ident, $results:ident, $loggers:expr, |$config:ident| $operation:expr) => {
        impl Alter for $request {
            type Resource = $module::AlterConfigsResource;
            const KNOWS_LOGGERS: bool = $loggers;

            fn take(&mut self) -> Vec<Self::Resource> {
                std::mem::take(&mut self.resources)
            }

            fn put(&mut self, resources: Vec<Self::Resource>) {
                self.resources = resources;
            }

            fn id(resource: &Self::Resource) -> ResourceId {
                (resource.resource_type, resource.resource_name.clone())
            }

            fn check(values: &BrokerValues<'_>, resource: &Self::Resource) -> Result<(), ApiError> {
                let changes = resource.configs.iter().map(|$config| Change {
                    name: &$config.name,
                    operation: $operation,
                    value: $config.value.as_ref(),
                });
                check(values, resource.resource_type, &resource.resource_name, &changes.collect::<Vec<_>>())
            }

            fn changed(resource: &Self::Resource, before: Configs) -> Configs {
                let is_incremental = Self::KEY == IncrementalAlterConfigsRequest::KEY;
                let mut values = if is_incremental { before } else { Configs::new() };
                for $config in &resource.configs {
                    match &$config.value {
                        Some(value) if $operation != Some(Operation::Delete) => {
                            values.insert($config.name.clone(), value.clone())
                        }
                        _ => values.remove(&$config.name),
                    };
                }
                values
            }

            fn respond(outcomes: Vec<(ResourceId, Outcome)>) -> $response {
                let result = |((resource_type, resource_name), (error_code, error_message))| {
                    $results::AlterConfigsResourceResponse {
                        error_code,
                        error_message,
                        resource_type,
                        resource_name,
                        ..Default::default()
                    }
                };
                $response { responses: outcomes.into_iter().map(result).collect(), ..Default::default() }
            }

            fn outcomes(response: $response) -> Vec<(ResourceId, Outcome)> {
                let outcome = |it: $results::AlterConfigsResourceResponse| {
                    ((it.resource_type, it.resource_name), (it.error_code, it.error_message))
                };
                response.responses.into_iter().map(outcome).collect()
            }
        }
    };
}

alter!(
    IncrementalAlterConfigsRequest,
    incremental_alter_configs_request,
    IncrementalAlterConfigsResponse,
    incremental_alter_configs_response,
    true,
    |config| Operation::from_code(config.config_operation)
);
alter!(AlterConfigsRequest, alter_configs_request, AlterConfigsResponse, alter_configs_response, false, |config| Some(
    Operation::Set
));

/// Starts an IncrementalAlterConfigs or AlterConfigs request. With `security`, it also checks that the key stores and
/// trust stores of the new configuration can be loaded.
pub(crate) fn call_with_security<R: Alter>(
    values: &BrokerValues<'_>,
    link: &controller_link::Handle,
    context: &RequestContext,
    mut request: R,
    security: Option<&NodeSecurity>,
) -> ServiceResponse {
    let resources = request.take();
    let ids: Vec<ResourceId> = resources.iter().map(R::id).collect();

    // Validate each resource. Invalid ones get their result here.
    let mut outcomes = refuse_duplicate_resources(&ids);
    let mut to_forward = Vec::new();
    for (id, resource) in ids.iter().zip(resources) {
        if outcomes.contains_key(id) {
            continue;
        }
        let checked = match id.0 {
            BROKER_LOGGER if !R::KNOWS_LOGGERS => {
                Err((ErrorCode::InvalidRequest, "unknown resource type 8".to_owned()))
            }
            BROKER if !id.1.is_empty() => R::check(values, &resource).and_then(|()| {
                let after = R::changed(&resource, values.own.cloned().unwrap_or_default());
                security.map_or(Ok(()), |security| check_stores(security, &after))
            }),
            _ => R::check(values, &resource),
        };
        match checked {
            Ok(()) => to_forward.push(resource),
            Err(refusal) => drop(outcomes.insert(id.clone(), error_outcome(refusal))),
        }
    }

    let respond = move |outcomes: SortedMap<ResourceId, Outcome>| {
        let with_outcome = |id: ResourceId| {
            let outcome = outcomes.get(&id).cloned();
            (id, outcome.unwrap_or((ErrorCode::UnknownServerError.code(), None)))
        };
        R::respond(ids.into_iter().map(with_outcome).collect())
    };
    if to_forward.is_empty() {
        return context.respond(&respond(outcomes));
    }

    // Forward the valid resources to the controller.
    let forwarded_ids: Vec<ResourceId> = to_forward.iter().map(R::id).collect();
    request.put(to_forward);
    let controller_response = link.forward_instead(context, &request);
    let context = context.clone();
    ServiceResponse::later(async move {
        match controller_response.await {
            Ok(response) => outcomes.extend(R::outcomes(response)),
            Err(code) => outcomes.extend(forwarded_ids.into_iter().map(|id| (id, (code.code(), None)))),
        }
        context.reply(&respond(outcomes))
    })
}

/// Checks that each TLS listener with properties of its own in `set` could load its stores with those values.
fn check_stores(security: &NodeSecurity, set: &Configs) -> Result<(), ApiError> {
    let has_own =
        |listener: &&str| set.keys().any(|name| listener_of(name).is_some_and(|it| it.eq_ignore_ascii_case(listener)));
    let checked = security
        .encrypted()
        .into_iter()
        .filter(has_own)
        .try_for_each(|listener| security.reread(listener, set).map(drop));
    checked.map_err(|mistake| (ErrorCode::InvalidRequest, mistake.to_string()))
}

/// The listener in a property name of the form `listener.name.LISTENER.property`.
fn listener_of(name: &str) -> Option<&str> {
    Some(name.strip_prefix("listener.name.")?.split_once('.')?.0)
}

/// Returns an error for each resource that the request names more than once.
fn refuse_duplicate_resources(ids: &[ResourceId]) -> SortedMap<ResourceId, Outcome> {
    let mut counts: SortedMap<&ResourceId, usize> = SortedMap::new();
    for id in ids.iter() {
        *counts.entry(id).or_insert(0) += 1;
    }
    let refusal = || error_outcome((ErrorCode::InvalidRequest, "a resource may be named once".to_owned()));
    counts.into_iter().filter(|(_, counts)| *counts > 1).map(|(id, _)| (id.clone(), refusal())).collect()
}

fn error_outcome((code, why): ApiError) -> Outcome {
    (code.code(), Some(Str::from(why)))
}

/// Validates the changes of one resource, as far as a broker can without the controller.
fn check(values: &BrokerValues<'_>, kind: i8, name: &str, changes: &[Change<'_>]) -> Result<(), ApiError> {
    let invalid = |why: String| Err((ErrorCode::InvalidRequest, why));
    let mut seen = SortedSet::new();
    for change in changes {
        if !seen.insert(change.name) {
            return invalid(format!("the key {} is named twice", change.name));
        }
        if change.value.is_none() && change.operation != Some(Operation::Delete) {
            return invalid(format!("the value of {} cannot be null", change.name));
        }
    }

    match kind {
        TOPIC | CLIENT_METRICS => Ok(()),
        GROUP => {
            let set = changes.iter().filter_map(|change| Some((change.name, change.value?)));
            let mut checked = set.map(|(name, value)| validate_bounds(name, value, |property| values.value(property)));
            checked.try_for_each(|outcome| outcome.map_err(|why| (ErrorCode::InvalidConfig, why.to_string())))
        }
        BROKER_LOGGER => invalid("log levels are set at the start of the broker".to_owned()),
        BROKER => {
            if !name.is_empty() {
                check_is_this_broker(name, values.config)?;
            }
            changes.iter().try_for_each(|change| check_broker_key(values, name.is_empty(), change))
        }
        _ => invalid(format!("unknown resource type {kind}")),
    }
}

/// Validates a change to a broker property. `is_cluster_wide` is set if the change applies to all brokers.
///
/// As in Kafka, an invalid value gets INVALID_REQUEST instead of INVALID_CONFIG (KAFKA-13609), and unknown properties
/// are accepted.
fn check_broker_key(values: &BrokerValues<'_>, is_cluster_wide: bool, change: &Change<'_>) -> Result<(), ApiError> {
    let invalid = |why: String| Err((ErrorCode::InvalidRequest, why));
    let Some(operation) = change.operation else { return invalid("unknown operation on a key".to_owned()) };
    let name = change.name;
    if matches!(operation, Operation::Append | Operation::Subtract) && !is_broker_list(name) {
        return Err((
            ErrorCode::InvalidConfig,
            format!("{name} is not a list, so it does not support APPEND or SUBTRACT"),
        ));
    }

    // Of the security properties, only the stores of a TLS listener on one broker can be changed dynamically.
    let is_security = ["ssl.", "sasl."].iter().any(|start| without_prefix(name).starts_with(start));
    if is_security && operation != Operation::Delete && !Protocol::is_all_plain(values.config) {
        let has_tls = listener_of(name).and_then(|it| Protocol::of(values.config, it)).is_some_and(Protocol::has_tls);
        return match (is_of_stores(name), has_tls && !is_cluster_wide) {
            (true, true) => Ok(()),
            (true, false) => {
                invalid(format!("{name} needs a broker's id, and `listener.name.NAME.` of a listener with TLS"))
            }
            (false, _) => invalid(format!("{name} cannot be changed while a broker runs")),
        };
    }

    // Secrets must not be stored in the metadata. A listener's property is a secret if its name ends with the name of a
    // password property.
    let is_password = |name: &str| broker_config(name).is_some_and(|known| known.kind == ConfigType::Password);
    let mut suffixes = name.match_indices('.').map(|(at, _)| &name[at + 1..]);
    let is_secret = is_password(name) || (name.starts_with("listener.name.") && suffixes.any(is_password));
    if is_secret && change.value.is_some() && operation != Operation::Delete {
        return invalid(format!("{name} is a secret, which is not kept here"));
    }

    let (Some(known), Some(value)) = (broker_config(name), change.value) else { return Ok(()) };
    match known.update {
        _ if operation == Operation::Delete => Ok(()),
        UpdateMode::ReadOnly => invalid(format!("{name} cannot be changed while a broker runs")),
        UpdateMode::PerBroker if is_cluster_wide => {
            invalid(format!("{name} is a per-broker property: specify a broker id"))
        }
        _ => {
            let refuse = |why: &dyn std::fmt::Display| invalid(format!("invalid value {value} for {name}: {why}"));
            if let Err(why) = known.validate(value) {
                return refuse(&why);
            }
            check_dynamic_update(known, trimmed(value), values).or_else(|why| refuse(&why))
        }
    }
}

/// Why a value cannot be set while the broker runs.
#[derive(Debug, thiserror::Error)]
enum UpdateError {
    #[error("listeners are opened at a start")]
    Listeners,
    #[error(transparent)]
    Cordoned(config::directories::UnknownDirectory),
    #[error("Java classes do not run here")]
    JavaClass,
    #[error("no client could connect to change it again")]
    NoConnections,
    #[error("is {present} now, and one change can at most halve or double it")]
    StepTooLarge { present: i64 },
}

/// Checks the additional conditions for a value that is set while the broker runs.
fn check_dynamic_update(known: &BrokerConfig, value: &str, values: &BrokerValues<'_>) -> Result<(), UpdateError> {
    let number = |text: &str| trimmed(text).parse::<i64>().ok();
    match known.name {
        "listeners" | "listener.security.protocol.map" => Err(UpdateError::Listeners),
        "cordoned.log.dirs" => values.config.layout().check_cordoned(value).map_err(UpdateError::Cordoned),
        "metric.reporters" if !value.is_empty() => Err(UpdateError::JavaClass),
        _ if known.kind == ConfigType::Class => Err(UpdateError::JavaClass),
        "max.connections" | "max.connection.creation.rate" if number(value) == Some(0) => {
            Err(UpdateError::NoConnections)
        }
        name if THREAD_POOL_PROPERTIES.contains(&name) => match (values.value(name).and_then(number), number(value)) {
            (Some(present), Some(wanted)) if !(present / 2..=present.saturating_mul(2)).contains(&wanted) => {
                Err(UpdateError::StepTooLarge { present })
            }
            _ => Ok(()),
        },
        _ => Ok(()),
    }
}

/// The sizes of thread pools. Even those that this broker ignores are validated as in Kafka, so that a script gets the
/// same errors from both.
const THREAD_POOL_PROPERTIES: &[&str] = &[
    "background.threads",
    "log.cleaner.threads",
    "num.io.threads",
    "num.network.threads",
    "num.recovery.threads.per.data.dir",
    "num.replica.fetchers",
    "remote.log.manager.copier.thread.pool.size",
    "remote.log.manager.expiration.thread.pool.size",
    "remote.log.manager.follower.thread.pool.size",
    "remote.log.reader.threads",
];

#[cfg(test)]
mod tests {
    use config::Config;
    use metadata::Image;

    use super::*;

    fn config() -> Config {
        Config::from_properties([("node.id", "1"), ("controller.quorum.voters", "1@b1:9093")]).expect("good")
    }

    struct Edit {
        name: Str,
        operation: Operation,
        value: Option<Str>,
    }

    fn edit(name: &str, operation: Operation, value: Option<&str>) -> Edit {
        Edit { name: name.into(), operation, value: value.map(Str::from) }
    }

    fn error_code_for(kind: i8, name: &str, edits: &[Edit]) -> ErrorCode {
        let changes: Vec<_> = edits
            .iter()
            .map(|edit| Change { name: &edit.name, operation: Some(edit.operation), value: edit.value.as_ref() })
            .collect();
        let image = Image::new();
        let config = config();
        let values = BrokerValues::new(&image, &config);
        check(&values, kind, name, &changes).map_or_else(|(code, _)| code, |()| ErrorCode::None)
    }

    #[test]
    fn group_config_outside_the_broker_bounds_is_an_invalid_config() {
        let set =
            |value| error_code_for(GROUP, "g", &[edit("consumer.session.timeout.ms", Operation::Set, Some(value))]);
        assert_eq!((set("10000"), set("50000")), (ErrorCode::InvalidConfig, ErrorCode::None));
    }

    #[test]
    fn broker_config_changes_are_accepted_only_if_valid_and_dynamic() {
        use Operation::{Append, Delete, Set};
        let invalid = ErrorCode::InvalidRequest;
        let none = ErrorCode::None;
        for (expected, name, key, operation, value) in [
            (none, "1", "log.retention.ms", Set, Some("5")),
            (none, "", "log.retention.ms", Set, Some("5")),
            (none, "1", "no.such.key", Set, Some("5")),
            (none, "1", "num.io.threads", Delete, None),
            (none, "1", "node.id", Delete, None),
            (none, "", "log.cleanup.policy", Append, Some("compact")),
            (none, "1", "listener.name.inside.ssl.key.password", Delete, None),
            (invalid, "1", "listener.name.inside.ssl.key.password", Set, Some("5")),
            (invalid, "1", "listener.name.inside.plain.sasl.jaas.config", Set, Some("5")),
            (invalid, "2", "log.retention.ms", Set, Some("5")),
            (invalid, "one", "log.retention.ms", Set, Some("5")),
            (invalid, "1", "log.retention.ms", Set, Some("soon")),
            (invalid, "1", "log.retention.ms", Set, None),
            (invalid, "1", "node.id", Set, Some("2")),
            (none, "1", "num.io.threads", Set, Some(" 16 ")),
            (none, "1", "num.io.threads", Set, Some("4")),
            (invalid, "1", "num.io.threads", Set, Some("17")),
            (invalid, "1", "num.io.threads", Set, Some("3")),
            (invalid, "1", "max.connections", Set, Some("0")),
            (invalid, "1", "listeners", Set, Some("PLAINTEXT://:9092,OTHER://:9095")),
            (invalid, "1", "cordoned.log.dirs", Set, Some("/data")),
            (none, "1", "cordoned.log.dirs", Set, Some("")),
            (ErrorCode::InvalidConfig, "1", "log.retention.ms", Append, Some("5")),
            (ErrorCode::InvalidConfig, "1", "no.such.key", Append, Some("5")),
        ] {
            assert_eq!(
                error_code_for(BROKER, name, &[edit(key, operation, value)]),
                expected,
                "{name} {key} {operation:?} {value:?}"
            );
        }
    }

    #[test]
    fn duplicate_keys_and_unknown_types_are_invalid_requests() {
        let duplicate_keys = [edit("a", Operation::Set, Some("1")), edit("a", Operation::Delete, None)];
        assert_eq!(error_code_for(TOPIC, "t", &duplicate_keys), ErrorCode::InvalidRequest);
        assert_eq!(error_code_for(3, "t", &[]), ErrorCode::InvalidRequest);
        assert_eq!(error_code_for(BROKER_LOGGER, "1", &[]), ErrorCode::InvalidRequest);
        assert_eq!(error_code_for(TOPIC, "t", &[edit("a", Operation::Set, Some("1"))]), ErrorCode::None);
    }
}
