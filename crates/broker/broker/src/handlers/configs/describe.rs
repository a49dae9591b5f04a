//! DescribeConfigs and ListConfigResources. For each property, DescribeConfigs returns the effective value, its source,
//! and its synonyms, which are the values at all levels in order of precedence.

use collections::{SortedMap, SortedSet};
use config::Config;
use config::secure::without_prefix;
use config::values::{BrokerValues, Synonym};
use metadata::broker_configs::{BrokerConfig, ConfigType, UpdateMode, broker_config, broker_configs};
use metadata::config_value::printed;
use metadata::configs::group_keys::group_configs;
use metadata::configs::{Inherited, Source, TOPIC_CONFIGS, TopicConfig, effective, topic_doc};
use metadata::{ConfigResource, Configs, Image};
use protocol::messages::describe_configs_request::DescribeConfigsResource;
use protocol::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResult, DescribeConfigsSynonym,
};
use protocol::messages::{
    DescribeConfigsRequest, DescribeConfigsResponse, ListConfigResourcesRequest, ListConfigResourcesResponse,
    list_config_resources_response,
};
use protocol::{ErrorCode, Str};

use super::{ApiError, BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP, TOPIC, check_is_this_broker, type_code};
use crate::handlers::metadata::is_topic_name;

/// The error message for client metrics resources.
const CLIENT_METRICS_UNSUPPORTED: &str = "configurations of client metrics are not served here";

/// Once a response has this many properties and synonyms, further resources get an error. The properties of 10,000
/// topics stay below the limit.
const MAX_RESPONSE_VALUES: usize = 500_000;

/// Builds the DescribeConfigs response from the metadata image and this broker's configuration file.
pub fn handle(image: &Image, config: &Config, request: &DescribeConfigsRequest) -> DescribeConfigsResponse {
    let describer = ConfigDescriber { image, config, request };
    let known = |requested: &DescribeConfigsResource| {
        matches!(requested.resource_type, TOPIC | BROKER | BROKER_LOGGER | CLIENT_METRICS | GROUP)
    };
    // One resource of an unknown type makes the whole request invalid.
    let has_unknown = !request.resources.iter().all(known);

    let mut values = 0;
    let result = |requested: &DescribeConfigsResource| {
        let described = if has_unknown {
            Err((ErrorCode::InvalidRequest, "a resource has an unknown type".to_owned()))
        } else if values >= MAX_RESPONSE_VALUES {
            Err((
                ErrorCode::InvalidRequest,
                format!("the response has {MAX_RESPONSE_VALUES} values: ask for fewer resources"),
            ))
        } else {
            describer.describe_resource(requested)
        };
        let (code, why, configs) = match described {
            Ok(configs) => (ErrorCode::None, None, configs),
            Err((code, why)) => (code, Some(why), Vec::new()),
        };
        values += configs.iter().map(|config| 1 + config.synonyms.len()).sum::<usize>();
        DescribeConfigsResult {
            error_code: code.code(),
            error_message: why.map(Str::from),
            resource_type: requested.resource_type,
            resource_name: requested.resource_name.clone(),
            configs,
            ..Default::default()
        }
    };

    DescribeConfigsResponse { results: request.resources.iter().map(result).collect(), ..Default::default() }
}

struct ConfigDescriber<'a> {
    image: &'a Image,
    config: &'a Config,
    request: &'a DescribeConfigsRequest,
}

impl ConfigDescriber<'_> {
    fn describe_resource(
        &self,
        requested: &DescribeConfigsResource,
    ) -> Result<Vec<DescribeConfigsResourceResult>, ApiError> {
        let keys: SortedSet<&str> = requested.configuration_keys.iter().flatten().map(Str::as_str).collect();
        let wanted = |name: &str| keys.is_empty() || keys.contains(name);
        let name = &requested.resource_name;
        match requested.resource_type {
            TOPIC => self.describe_topic(name, &wanted),
            BROKER if name.is_empty() => Ok(self.describe_cluster_defaults(&wanted)),
            BROKER => check_is_this_broker(name, self.config).map(|()| self.describe_broker(&wanted)),
            BROKER_LOGGER if name.is_empty() => {
                Err((ErrorCode::InvalidRequest, "loggers belong to a broker: name its id".to_owned()))
            }
            // Log levels are set at the start of the process and cannot be changed by request.
            BROKER_LOGGER => check_is_this_broker(name, self.config).map(|()| Vec::new()),
            GROUP if name.is_empty() => {
                Err((ErrorCode::InvalidRequest, "group configurations need a group id".to_owned()))
            }
            GROUP => Ok(self.describe_group(name, &wanted)),
            _ => Err((ErrorCode::InvalidRequest, CLIENT_METRICS_UNSUPPORTED.to_owned())),
        }
    }

    fn describe_topic(
        &self,
        name: &Str,
        wanted: &dyn Fn(&str) -> bool,
    ) -> Result<Vec<DescribeConfigsResourceResult>, ApiError> {
        if !is_topic_name(name) {
            return Err((ErrorCode::InvalidTopicException, format!("'{name}' is not a valid name of a topic")));
        }
        if self.image.topic_named(name).is_none() {
            return Err((ErrorCode::UnknownTopicOrPartition, format!("no topic has the name '{name}'")));
        }

        // Internal properties are only shown if they are set on the topic.
        let none = Configs::new();
        let own = self.image.configs(&ConfigResource::topic(name.clone())).map_or(&none, AsRef::as_ref);
        let shown = |config: &&TopicConfig| !config.is_internal() || own.contains_key(config.name);
        let values = BrokerValues::new(self.image, self.config);
        let shown = TOPIC_CONFIGS.iter().filter(shown).filter(|config| wanted(config.name));
        Ok(shown.map(|config| self.describe_topic_property(config, own, &values)).collect())
    }

    fn describe_topic_property(
        &self,
        config: &'static TopicConfig,
        own: &Configs,
        values: &BrokerValues<'_>,
    ) -> DescribeConfigsResourceResult {
        let mut synonyms = config.broker_name.map(|name| values.synonyms(name)).unwrap_or_default();
        let kind = config.kind_of_value();
        if let Some(value) = own.get(config.name) {
            synonyms.insert(0, Synonym { name: config.name, value: printed(kind, value), source: Source::Topic });
        }
        let inherited = Inherited { broker: values.own, cluster: values.cluster, file: &self.config.topic_defaults };
        let value = effective(config.name, own, inherited).map(|(value, _)| printed(kind, value));
        self.build_entry(config.name, value, &synonyms, kind, topic_doc(config.name), false)
    }

    /// Describes the properties of a group. The group does not have to exist.
    fn describe_group(&self, name: &Str, wanted: &dyn Fn(&str) -> bool) -> Vec<DescribeConfigsResourceResult> {
        let own = self.image.configs(&ConfigResource::group(name.clone()));
        let values = BrokerValues::new(self.image, self.config);
        let shown = group_configs().into_iter().filter(|config| wanted(config.name));
        let described = shown.map(|config| {
            let default =
                || vec![Synonym { name: config.name, value: config.default.to_owned(), source: Source::Default }];
            let mut synonyms = config.broker_name.map_or_else(default, |name| values.synonyms(name));
            if let Some(value) = own.and_then(|own| own.get(config.name)) {
                let value = printed(config.kind, value);
                synonyms.insert(0, Synonym { name: config.name, value, source: Source::Group });
            }
            let value = synonyms.first().map(|synonym| synonym.value.clone());
            self.build_entry(config.name, value, &synonyms, config.kind, None, false)
        });
        described.collect()
    }

    fn describe_broker(&self, wanted: &dyn Fn(&str) -> bool) -> Vec<DescribeConfigsResourceResult> {
        let values = BrokerValues::new(self.image, self.config);
        let shown = broker_configs().iter().filter(|config| !config.internal && wanted(config.name));
        shown
            .map(|config| {
                let value = values.value(config.name).map(|value| printed(config.kind, value));
                self.describe_broker_property(config, value, &values.synonyms(config.name))
            })
            .chain(self.describe_listener_properties(&values).filter(|it| wanted(&it.name)))
            .collect()
    }

    /// Describes the properties with a listener prefix. A dynamic value overrides the one in the configuration file.
    fn describe_listener_properties<'a>(
        &'a self,
        values: &'a BrokerValues<'_>,
    ) -> impl Iterator<Item = DescribeConfigsResourceResult> {
        let given = self.config.given.iter().map(|(name, value)| (name.as_str(), (value.as_str(), Source::File)));
        let set = values.own.into_iter().flatten().map(|(name, value)| (&**name, (&**value, Source::DynamicBroker)));
        let all: SortedMap<_, _> = given.chain(set).filter(|(name, _)| without_prefix(name) != *name).collect();
        all.into_iter().filter_map(|(name, (value, source))| {
            let common = broker_config(without_prefix(name))?;
            let own = Synonym { name: common.name, value: value.to_owned(), source };
            let mut key = self.describe_broker_property(common, Some(value.to_owned()), &[own]);
            key.name = name.into();
            for own in &mut key.synonyms {
                own.name = name.into();
            }
            Some(key)
        })
    }

    /// Describes the cluster-wide defaults, which are only the dynamic values that were set for all brokers.
    fn describe_cluster_defaults(&self, wanted: &dyn Fn(&str) -> bool) -> Vec<DescribeConfigsResourceResult> {
        let values = BrokerValues::new(self.image, self.config);
        let set = values.cluster.into_iter().flatten().filter(|(name, _)| wanted(name));
        set.map(|(name, value)| match broker_config(name) {
            Some(config) => {
                let mut synonyms = values.synonyms(config.name);
                synonyms.retain(|synonym| synonym.source == Source::DynamicCluster);
                self.describe_broker_property(config, Some(value.to_string()), &synonyms)
            }
            // An unknown property has no known type and could be a secret, so its value is hidden.
            None => DescribeConfigsResourceResult {
                name: name.clone(),
                value: None,
                config_source: Source::DynamicCluster as i8,
                is_sensitive: true,
                read_only: true,
                ..Default::default()
            },
        })
        .collect()
    }

    fn describe_broker_property(
        &self,
        config: &BrokerConfig,
        value: Option<String>,
        synonyms: &[Synonym],
    ) -> DescribeConfigsResourceResult {
        let topic = TOPIC_CONFIGS.iter().find(|topic| topic.broker_name == Some(config.name));
        let doc = topic.and_then(|topic| topic_doc(topic.name));
        self.build_entry(config.name, value, synonyms, config.kind, doc, config.update == UpdateMode::ReadOnly)
    }

    /// Builds the response entry for one property. The first synonym determines its source, and passwords are hidden.
    fn build_entry(
        &self,
        name: &'static str,
        value: Option<String>,
        synonyms: &[Synonym],
        kind: ConfigType,
        doc: Option<&'static str>,
        read_only: bool,
    ) -> DescribeConfigsResourceResult {
        let is_sensitive = kind == ConfigType::Password;
        let shown =
            |value: Option<&String>| if is_sensitive { None } else { value.map(|value| Str::from(value.as_str())) };
        let synonym = |it: &Synonym| DescribeConfigsSynonym {
            name: Str::from_static(it.name),
            value: shown(Some(&it.value)),
            source: it.source as i8,
            ..Default::default()
        };

        DescribeConfigsResourceResult {
            name: Str::from_static(name),
            value: shown(value.as_ref()),
            read_only,
            config_source: synonyms.first().map_or(Source::Default, |it| it.source) as i8,
            is_sensitive,
            synonyms: if self.request.include_synonyms { synonyms.iter().map(synonym).collect() } else { Vec::new() },
            config_type: type_code(kind),
            documentation: if self.request.include_documentation { doc.map(Str::from_static) } else { None },
            ..Default::default()
        }
    }
}

/// Builds the ListConfigResources response: all resources of the requested types that have a configuration. Version 0
/// can only list client metrics.
pub fn list(
    image: &Image,
    listener: &str,
    request: &ListConfigResourcesRequest,
    version: i16,
) -> ListConfigResourcesResponse {
    const ALL: &[i8] = &[TOPIC, BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP];
    let offered = if version == 0 { &[CLIENT_METRICS][..] } else { ALL };
    let requested = if request.resource_types.is_empty() { offered } else { &request.resource_types };
    if !requested.iter().all(|kind| offered.contains(kind)) {
        return ListConfigResourcesResponse { error_code: ErrorCode::UnsupportedVersion.code(), ..Default::default() };
    }

    let mut config_resources = Vec::new();
    let mut add = |kind: i8, names: &mut dyn Iterator<Item = Str>| {
        if requested.contains(&kind) {
            config_resources.extend(names.map(|resource_name| list_config_resources_response::ConfigResource {
                resource_name,
                resource_type: kind,
                ..Default::default()
            }));
        }
    };
    let brokers = || {
        let live = image.brokers().filter(|broker| !broker.fenced && broker.endpoints.contains_key(listener));
        live.map(|broker| Str::from(broker.id.0.to_string())).collect::<Vec<_>>().into_iter()
    };
    let set = |kind: i8| {
        let set = image.all_configs().keys().filter(move |resource| resource.kind as i8 == kind);
        set.map(|resource| resource.name.clone())
    };

    add(GROUP, &mut set(GROUP));
    add(CLIENT_METRICS, &mut set(CLIENT_METRICS));
    add(BROKER_LOGGER, &mut brokers());
    add(BROKER, &mut brokers());
    add(TOPIC, &mut image.topics().map(|topic| topic.name.clone()));
    ListConfigResourcesResponse { config_resources, ..Default::default() }
}
