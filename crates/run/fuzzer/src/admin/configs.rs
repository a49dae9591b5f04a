//! Changes and describes the configuration of a topic, of brokers and of a group.

use protocol::messages::describe_configs_request::DescribeConfigsResource;
use protocol::messages::describe_configs_response::DescribeConfigsResult;
use protocol::messages::{
    AlterConfigsRequest, DescribeConfigsRequest, IncrementalAlterConfigsRequest, ListConfigResourcesRequest,
    alter_configs_request, incremental_alter_configs_request,
};
use protocol::{ErrorCode, Str};
use rand::RngExt;

use super::invalid::{INVALID_OF_BROKERS, INVALID_OF_GROUPS, INVALID_OF_TOPICS};
use super::model::{APPEND, Change, Configs, DELETE, SET, SUBTRACT};
use super::topic::{ManagedTopic, NO_BROKER, decided};
use crate::caller::{Caller, To};
use crate::topics::Topic;
use crate::verdict::{among, default, demand};

history_checks::rules! {
    CONFIG_OF_UNKNOWN_TOPIC = "api-conduct/config-of-unknown-topic",
        "a config request for an unknown topic did not return the expected error code";
    TOPIC_CONFIG_ERROR = "api-conduct/topic-config-error",
        "a topic config change did not return the expected error code";
    TOPIC_CONFIG_DESCRIPTION = "api-conduct/topic-config-description", "DescribeConfigs failed for an existing topic";
    CONFIG_ERROR = "api-conduct/config-error", "a config change did not return the expected error code";
    CONFIG_DESCRIPTION = "api-conduct/config-description", "DescribeConfigs failed for a valid resource";
    REFUSED_CONFIG_SET = "api-conduct/refused-config-set", "a rejected or validate-only config change took effect",
        tags: [ClientHarm];
    RESOURCE_ERROR = "api-conduct/resource-error",
        "a request for a config resource did not return the expected error code";
}

/// The types of resources.
pub const TOPIC: i8 = 2;
pub const BROKER: i8 = 4;
pub const BROKER_LOGGER: i8 = 8;
const CLIENT_METRICS: i8 = 16;
pub const GROUP: i8 = 32;

/// The source of a value that the topic sets itself.
const OF_TOPIC: i8 = 1;

const VALID: &[(&str, &[&str])] = &[
    ("cleanup.policy", &["delete", "compact", "compact,delete"]),
    ("compression.type", &["producer", "lz4", "zstd"]),
    ("flush.ms", &["100", "60000"]),
    ("message.timestamp.type", &["CreateTime", "LogAppendTime"]),
    ("min.cleanable.dirty.ratio", &["0.1", "0.75"]),
    ("min.insync.replicas", &["1", "2"]),
    ("preallocate", &["true", "false"]),
    ("segment.ms", &["1000", "60000"]),
];

/// A list whose default is empty.
const LIST: &str = "follower.replication.throttled.replicas";

/// A resource and changes of it.
pub struct Resource<'a> {
    pub kind: i8,
    pub name: &'a Str,
    pub changes: &'a [Change],
}

/// What a response says about the change of one resource.
struct Altered {
    kind: i8,
    name: Str,
    code: i16,
}

/// Changes resources, and returns the code of each. The old API replaces all their properties.
pub async fn alter(
    caller: &mut Caller,
    to: To<'_>,
    resources: &[Resource<'_>],
    replace: bool,
    validate_only: bool,
) -> Option<Vec<i16>> {
    let results: Vec<Altered> = if replace {
        use alter_configs_request::{AlterConfigsResource, AlterableConfig};
        let config = |Change { name, value, .. }: &Change| AlterableConfig {
            name: (*name).into(),
            value: Some(value.as_str().into()),
            ..default()
        };
        let resources = resources.iter().map(|&Resource { kind, name, changes }| AlterConfigsResource {
            resource_type: kind,
            resource_name: name.clone(),
            configs: changes.iter().map(config).collect(),
            ..default()
        });
        let response =
            caller.ask(to, AlterConfigsRequest { resources: resources.collect(), validate_only, ..default() }).await?;
        response
            .responses
            .into_iter()
            .map(|it| Altered { kind: it.resource_type, name: it.resource_name, code: it.error_code })
            .collect()
    } else {
        use incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
        let config = |Change { name, operation, value }: &Change| AlterableConfig {
            name: (*name).into(),
            config_operation: *operation,
            value: Some(value.as_str().into()),
            ..default()
        };
        let resources = resources.iter().map(|&Resource { kind, name, changes }| AlterConfigsResource {
            resource_type: kind,
            resource_name: name.clone(),
            configs: changes.iter().map(config).collect(),
            ..default()
        });
        let response = caller
            .ask(to, IncrementalAlterConfigsRequest { resources: resources.collect(), validate_only, ..default() })
            .await?;
        response
            .responses
            .into_iter()
            .map(|it| Altered { kind: it.resource_type, name: it.resource_name, code: it.error_code })
            .collect()
    };
    let code = |Resource { kind, name, .. }: &Resource<'_>| {
        Some(caller.only(results.iter().filter(|it| it.kind == *kind && it.name == **name))?.code)
    };
    resources.iter().map(code).collect()
}

pub async fn describe(
    caller: &mut Caller,
    to: To<'_>,
    (resource_type, name): (i8, &Str),
    key: Option<&str>,
) -> Option<DescribeConfigsResult> {
    let configuration_keys = key.map(|key| vec![key.into(), "no.such.key".into()]);
    let resource =
        DescribeConfigsResource { resource_type, resource_name: name.clone(), configuration_keys, ..default() };
    let include_synonyms = caller.one_in(3);
    let include_documentation = caller.one_in(4);
    let request =
        DescribeConfigsRequest { resources: vec![resource], include_synonyms, include_documentation, ..default() };
    let response = caller.ask(to, request).await?;
    caller.only(response.results)
}

fn set((name, value): (&'static str, &str)) -> Change {
    Change { name, operation: SET, value: value.to_owned() }
}

impl ManagedTopic {
    /// Changes the configuration beside that of an unknown topic. `None` if the topic has to be given up.
    pub async fn alter(&mut self, caller: &mut Caller) -> Option<()> {
        let replace = caller.one_in(5);
        let validate_only = caller.one_in(5);
        let is_invalid = caller.one_in(4);
        let (name, values) = caller.pick(VALID);
        let operation = if replace { SET } else { caller.pick(&[SET, SET, DELETE]) };
        let mut changes = vec![self.model.stamp(), Change { name, operation, value: caller.pick(values).to_owned() }];
        if !replace && caller.one_in(2) {
            let operation = caller.pick(&[APPEND, APPEND, SUBTRACT]);
            let value = format!("0:{}", caller.rng.random_range(1..4));
            changes.push(Change { name: LIST, operation, value });
        }
        if is_invalid {
            let invalid = if replace || !caller.one_in(4) {
                set(caller.pick(INVALID_OF_TOPICS))
            } else {
                Change { name: "flush.messages", operation: APPEND, value: "1".to_owned() }
            };
            changes.retain(|change| change.name != invalid.name);
            changes.push(invalid);
        }
        let resources = [
            Resource { kind: TOPIC, name: &Topic::unknown().name, changes: &changes[..1] },
            Resource { kind: TOPIC, name: &self.topic.name, changes: &changes },
        ];
        let codes = alter(caller, To::Anybody, &resources, replace, validate_only).await?;
        caller.expect(codes[0], &[ErrorCode::UnknownTopicOrPartition], CONFIG_OF_UNKNOWN_TOPIC);
        let error = if is_invalid { ErrorCode::InvalidConfig } else { ErrorCode::None };
        let verdict = among(decided(caller, codes[1])?, &[error], TOPIC_CONFIG_ERROR);
        caller.judge(self.unless_repeated(verdict))?;
        if !is_invalid && !validate_only {
            self.model.alter(&changes, replace);
        }
        Some(())
    }

    /// Asks any broker for the configuration, and then for the partitions.
    pub async fn describe(&self, caller: &mut Caller) -> Option<()> {
        let result = describe(caller, To::Anybody, (TOPIC, &self.topic.name), None).await?;
        caller.expect(result.error_code, &[ErrorCode::None], TOPIC_CONFIG_DESCRIPTION)?;
        let own = result.configs.iter().filter(|it| it.config_source == OF_TOPIC);
        let own = own.filter_map(|it| {
            Some((it.name.to_string(), it.value.as_ref().filter(|value| !value.is_empty())?.to_string()))
        });
        let shown: Configs = own.collect();
        caller.judge(self.model.shows(&shown))?;
        let count = self.count_partitions(caller, caller.node).await?;
        caller.judge(self.model.counts(&shown, count))
    }
}

/// Changes a number that does no harm, for a group, a broker or all brokers. Values that are refused or only validated
/// are larger than the others, so any description can be checked.
pub(crate) async fn alter_others(caller: &mut Caller) -> Option<()> {
    const NEVER: u32 = 1_000;
    let node = caller.route(To::Anybody).await?;
    let to = To::Node(node);
    let of_brokers = |name: Str| (BROKER, name, "log.roll.jitter.ms", INVALID_OF_BROKERS);
    let of_group = (GROUP, caller.name("configured"), "consumer.assignment.interval.ms", INVALID_OF_GROUPS);
    let (kind, name, key, invalid) =
        caller.pick(&[of_brokers(Str::EMPTY), of_brokers(node.to_string().into()), of_group]);
    let validate_only = caller.one_in(5);
    let is_invalid = caller.one_in(2);
    let value = if validate_only || is_invalid { NEVER + 7 } else { caller.rng.random_range(0..9) };
    let operation = if caller.one_in(3) { DELETE } else { SET };
    let mut changes = vec![Change { name: key, operation, value: value.to_string() }];
    changes.extend(is_invalid.then(|| set(caller.pick(invalid))));
    let code = alter(caller, to, &[Resource { kind, name: &name, changes: &changes }], false, validate_only).await?[0];
    let errors: &[_] =
        if is_invalid { &[ErrorCode::InvalidConfig, ErrorCode::InvalidRequest] } else { &[ErrorCode::None] };
    caller.expect(code, errors, CONFIG_ERROR)?;
    let keys = if caller.one_in(8) { None } else { Some(key) };
    let result = describe(caller, to, (kind, &name), keys).await?;
    caller.expect(result.error_code, &[ErrorCode::None], CONFIG_DESCRIPTION)?;
    let has_never =
        result.configs.iter().any(|it| it.name == key && it.value.as_deref() == Some(&(NEVER + 7).to_string()));
    caller.judge(demand(!has_never, REFUSED_CONFIG_SET, format_args!("a different value of {key}")))
}

/// Asks for resources that cannot be described or changed, and for the list of those that can.
pub(crate) async fn ask_for_resources(caller: &mut Caller) -> Option<()> {
    use ErrorCode as E;
    let absent = NO_BROKER.to_string();
    let (kind, name, error) = caller.pick(&[
        (TOPIC, "a b", E::InvalidTopicException),
        (BROKER, "one", E::InvalidRequest),
        (BROKER, &absent, E::InvalidRequest),
        (BROKER_LOGGER, &absent, E::InvalidRequest),
        (GROUP, "", E::InvalidRequest),
        (CLIENT_METRICS, "", E::InvalidRequest),
        (77, "what", E::InvalidRequest),
    ]);
    let name = Str::from(name);
    let code = match caller.rng.random_range(0..3) {
        0 => describe(caller, To::Anybody, (kind, &name), None).await?.error_code,
        1 => {
            let resource = Resource { kind, name: &name, changes: &[set(("flush.ms", "1"))] };
            alter(caller, To::Anybody, &[resource], false, false).await?[0]
        }
        _ => {
            let resource_types = caller.pick(&[vec![], vec![kind]]);
            let error = if resource_types == [77] { E::UnsupportedVersion } else { E::None };
            let response = caller.ask(To::Anybody, ListConfigResourcesRequest { resource_types, ..default() }).await?;
            return caller.expect(response.error_code, &[error], RESOURCE_ERROR);
        }
    };
    caller.expect(code, &[error], RESOURCE_ERROR)
}
