//! Reads the properties whose value is a text.

use collections::SortedMap;
use coordinator::config::Assignor;
use protocol::{NodeId, Str};
use runtime::Address;

use super::compatibility_mode::Conduct;
use super::endpoints::{ListenerConfig, Voter};
use super::error::{ConfigError, invalid};

/// How far the batches of producers are checked (`wavetank.record.validation`).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum RecordValidation {
    /// Every record is checked without decompressing it into a copy, as in Kafka.
    #[default]
    Records,
    /// Only the header and the CRC are checked, for operators who trust their producers.
    Headers,
}

/// Former names of properties, each with the present one. They remain valid.
pub(crate) const FORMER_NAMES: &[(&str, &str)] = &[("record.validation", "wavetank.record.validation")];

/// The words of a list. There is at least one, which may be empty.
pub fn words(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim)
}

/// An entry of `group.consumer.assignors`: the name of an assignor, or that of its class in Kafka.
pub fn assignor(word: &str) -> Option<Assignor> {
    match word.strip_prefix("org.apache.kafka.coordinator.group.assignor.") {
        Some("UniformAssignor") => Some(Assignor::Uniform),
        Some("RangeAssignor") => Some(Assignor::Range),
        _ => Assignor::named(word),
    }
}

/// The given properties, and the problems found in them.
pub struct Texts<'a> {
    pub texts: SortedMap<&'a str, &'a str>,
    pub errors: Vec<ConfigError>,
}

impl<'a> Texts<'a> {
    pub fn text(&self, name: &str) -> Option<&'a str> {
        self.texts.get(name).map(|text| text.trim())
    }

    /// The value with the name under which it was given. The present name takes precedence over a former one.
    fn text_or_former(&self, present: &'static str) -> Option<(&'static str, &'a str)> {
        let former = FORMER_NAMES.iter().filter(|(_, now)| *now == present).map(|(former, _)| *former);
        std::iter::once(present).chain(former).find_map(|name| Some((name, self.text(name)?)))
    }

    pub fn reject(&mut self, name: &str, value: &str, problem: &str) {
        self.errors.push(invalid(name, value, problem));
    }

    pub fn number(&mut self, name: &str) -> Option<i32> {
        let text = self.text(name)?;
        let number = text.parse::<i32>().ok().filter(|number| *number >= 0);
        if number.is_none() {
            self.reject(name, text, "not a non-negative integer");
        }
        number
    }

    pub fn boolean(&mut self, name: &str, default: bool) -> bool {
        match self.text(name) {
            None => default,
            Some(word) if word.eq_ignore_ascii_case("true") => true,
            Some(word) if word.eq_ignore_ascii_case("false") => false,
            Some(other) => {
                self.reject(name, other, "neither true nor false");
                default
            }
        }
    }

    /// Kafka generates 22 characters of URL-safe base64, but accepts any text.
    pub fn cluster_id(&mut self) -> Option<Str> {
        let text = self.text("cluster.id")?;
        if text.is_empty() || text.contains(char::is_whitespace) {
            self.reject("cluster.id", text, "one word, such as 22 characters of url-safe base64");
        }
        Some(Str::from(text))
    }

    pub fn roles(&mut self) -> (bool, bool) {
        let text = self.text("process.roles").unwrap_or("broker,controller");
        let mut broker = false;
        let mut controller = false;
        for role in words(text) {
            match role {
                "broker" => broker = true,
                "controller" => controller = true,
                _ => self.reject("process.roles", text, "roles are `broker` and `controller`"),
            }
        }
        (broker, controller)
    }

    pub fn selector(&mut self) -> bool {
        const RACK_AWARE: &str = "org.apache.kafka.common.replica.RackAwareReplicaSelector";
        match self.text("replica.selector.class") {
            None | Some("" | "org.apache.kafka.common.replica.LeaderSelector") => false,
            Some(RACK_AWARE) => true,
            Some(other) => {
                self.reject(
                    "replica.selector.class",
                    other,
                    &format!("Java classes do not run here: {RACK_AWARE} or nothing"),
                );
                false
            }
        }
    }

    pub fn assignors(&mut self) {
        const NAME: &str = "group.consumer.assignors";
        if let Some(unknown) = self.text(NAME).and_then(|text| words(text).find(|word| assignor(word).is_none())) {
            self.reject(NAME, unknown, "Java classes do not run here: the assignors are `uniform` and `range`");
        }
    }

    pub fn validation(&mut self) -> RecordValidation {
        match self.text_or_former("wavetank.record.validation") {
            None | Some((_, "records")) => RecordValidation::Records,
            Some((_, "headers")) => RecordValidation::Headers,
            Some((name, other)) => {
                self.reject(name, other, "`records` or `headers`");
                RecordValidation::Records
            }
        }
    }

    pub fn conduct(&mut self) -> Conduct {
        let Some(word) = self.text(Conduct::PROPERTY) else { return Conduct::default() };
        Conduct::named(word).unwrap_or_else(|| {
            self.reject(Conduct::PROPERTY, word, "`wavetank` or `kafka`");
            Conduct::default()
        })
    }

    pub fn listeners(&mut self, name: &str) -> Vec<ListenerConfig> {
        let Some(text) = self.text(name) else { return Vec::new() };
        let mut listeners = Vec::new();
        for part in words(text) {
            match part.split_once("://").and_then(|(name, rest)| Some((name, Address::parse(rest)?))) {
                Some((own, _)) if listeners.iter().any(|it: &ListenerConfig| it.name == own) => {
                    self.reject(name, part, "each listener needs a name of its own");
                }
                Some((name, address)) => listeners.push(ListenerConfig { name: name.to_owned(), address }),
                None => self.reject(name, part, "the form is NAME://host:port"),
            }
        }
        listeners
    }

    /// `advertised.listeners`; by default the same as `listeners`.
    pub fn advertised(&mut self, listeners: &[ListenerConfig]) -> Vec<ListenerConfig> {
        let advertised = self.listeners("advertised.listeners");
        for unknown in advertised.iter().filter(|it| !listeners.iter().any(|listener| listener.name == it.name)) {
            let text = format!("{}://{}", unknown.name, unknown.address);
            self.reject("advertised.listeners", &text, "no listener of `listeners` has this name");
        }
        if advertised.is_empty() { listeners.to_vec() } else { advertised }
    }

    /// `inter.broker.listener.name`; by default PLAINTEXT, as in Kafka, or the only listener.
    pub fn broker_listener(&mut self, advertised: &[ListenerConfig], controllers: &[&str]) -> String {
        let names: Vec<&str> =
            advertised.iter().map(|it| it.name.as_str()).filter(|name| !controllers.contains(name)).collect();
        let property = "inter.broker.listener.name";
        match (self.text(property).filter(|name| !name.is_empty()), &*names) {
            (Some(name), _) if !names.contains(&name) => {
                self.reject(property, name, "no advertised broker listener has this name");
                String::new()
            }
            (Some(name), _) | (None, &[name]) => name.to_owned(),
            (None, []) => String::new(),
            (None, _) => {
                if !names.contains(&"PLAINTEXT") {
                    let problem =
                        "with several listeners, choose one for replication with `inter.broker.listener.name`";
                    self.reject("listeners", &names.join(","), problem);
                }
                "PLAINTEXT".to_owned()
            }
        }
    }

    pub fn bootstrap_servers(&mut self) -> Vec<Address> {
        const NAME: &str = "controller.quorum.bootstrap.servers";
        let text = self.text(NAME).unwrap_or_default();
        let parts = words(text).filter(|part| !part.is_empty());
        let (good, bad): (Vec<_>, Vec<_>) = parts.map(|part| Address::parse(part).ok_or(part)).partition(Result::is_ok);
        for part in bad.into_iter().filter_map(Result::err) {
            self.reject(NAME, part, "the form is host:port");
        }
        good.into_iter().filter_map(Result::ok).collect()
    }

    pub fn voters(&mut self) -> Vec<Voter> {
        let Some(text) = self.text("controller.quorum.voters").filter(|text| !text.is_empty()) else {
            return Vec::new();
        };
        let mut voters = Vec::new();
        for part in words(text) {
            let voter = part
                .split_once('@')
                .and_then(|(id, rest)| Some(Voter { id: NodeId(id.parse().ok()?), address: Address::parse(rest)? }));
            match voter {
                Some(voter) => voters.push(voter),
                None => self.reject("controller.quorum.voters", part, "the form is id@host:port"),
            }
        }
        voters
    }
}
