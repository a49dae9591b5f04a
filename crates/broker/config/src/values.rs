//! The value of a broker's key, from all places where it may be set.

use metadata::broker_configs::broker_config;
use metadata::configs::{Source, broker_names};
use metadata::{ConfigResource, Configs, Image};

use super::Config;

/// One place where a value is set, and the name under which it is set there.
pub struct Synonym {
    pub name: &'static str,
    pub value: String,
    pub source: Source,
}

/// All configurations that may set a broker's keys.
#[derive(Debug)]
pub struct BrokerValues<'a> {
    pub own: Option<&'a Configs>,
    pub cluster: Option<&'a Configs>,
    pub config: &'a Config,
}

impl<'a> BrokerValues<'a> {
    /// The dynamic configurations of the image, and the properties of the node.
    pub fn new(image: &'a Image, config: &'a Config) -> Self {
        Self {
            own: image.configs(&ConfigResource::broker(config.node_id)).map(AsRef::as_ref),
            cluster: image.configs(&ConfigResource::cluster()).map(AsRef::as_ref),
            config,
        }
    }

    /// The value in the configuration file.
    fn given(&self, name: &str) -> Option<&'a str> {
        // These are two names of the same property.
        let name = if name == "broker.id" { "node.id" } else { name };
        self.config.given.get(name).map(String::as_str)
    }

    /// The value that was set while the cluster ran.
    fn dynamic(&self, name: &str) -> Option<&'a str> {
        [self.own, self.cluster].into_iter().find_map(|configs| Some(configs?.get(name)?.as_str()))
    }

    /// The value that is in force.
    pub fn value(&self, name: &str) -> Option<&'a str> {
        self.dynamic(name).or_else(|| self.given(name)).or_else(|| broker_config(name)?.default)
    }

    /// The value in force of one of [`Numbers`](super::Numbers).
    pub fn number(&self, name: &str) -> i64 {
        let dynamic = self.dynamic(name).and_then(|value| value.trim().parse().ok());
        dynamic.or_else(|| self.config.numbers.get(name)).expect("the property is one of `Numbers`")
    }

    /// All places where a key is set, under all its names; the value in force comes first. Entries before the first one
    /// under the requested name are left out: a key whose default comes from another key therefore has no synonyms by
    /// default, as in Kafka.
    pub fn synonyms(&self, name: &'static str) -> Vec<Synonym> {
        let names = broker_names(name);
        let mut all = Vec::new();
        let mut look = |source, find: &dyn Fn(&str) -> Option<String>| {
            for name in &names {
                if let Some(value) = find(name) {
                    all.push(Synonym { name, value, source });
                }
            }
        };
        let dynamic = |configs: Option<&Configs>, name: &str| Some(configs?.get(name)?.to_string());
        look(Source::DynamicBroker, &|name| dynamic(self.own, name));
        look(Source::DynamicCluster, &|name| dynamic(self.cluster, name));
        look(Source::File, &|name| self.given(name).map(str::to_owned));
        look(Source::Default, &|name| broker_config(name)?.default.map(str::to_owned));
        let first = all.iter().position(|synonym| synonym.name == name).unwrap_or(all.len());
        all.split_off(first)
    }
}
