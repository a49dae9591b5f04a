//! The security protocol of a listener.

use crate::Config;

/// The numbers are those of a broker's registration.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Protocol {
    #[default]
    Plaintext,
    Ssl,
    SaslPlaintext,
    SaslSsl,
}

impl Protocol {
    /// In the order of the variants.
    pub const WORDS: &[(&str, Self)] = &[
        ("PLAINTEXT", Self::Plaintext),
        ("SSL", Self::Ssl),
        ("SASL_PLAINTEXT", Self::SaslPlaintext),
        ("SASL_SSL", Self::SaslSsl),
    ];

    pub fn named(name: &str) -> Option<Self> {
        Self::WORDS.iter().find(|(word, _)| word.eq_ignore_ascii_case(name.trim())).map(|it| it.1)
    }

    pub const fn name(self) -> &'static str {
        Self::WORDS[self as usize].0
    }

    /// By `listener.security.protocol.map`, or else by the listener's name. Controllers need neither on a node whose
    /// listeners are all plain.
    pub fn of(config: &Config, listener: &str) -> Option<Self> {
        let map = config.given.get("listener.security.protocol.map").map_or("", String::as_str);
        let mapped = |name: &str| {
            map.rsplit(',').filter_map(|pair| pair.split_once(':')).find(|it| it.0.trim().eq_ignore_ascii_case(name))
        };
        let stated = |name: &str| Self::named(mapped(name).map_or(name, |(_, protocol)| protocol));
        let is_all_plain = config.listeners.iter().all(|it| stated(&it.name).unwrap_or_default() == Self::Plaintext);
        let has_default = is_all_plain && config.is_for_controllers(listener) && mapped(listener).is_none();
        stated(listener).or(has_default.then_some(Self::Plaintext))
    }

    /// Whether a node neither serves nor speaks TLS or SASL.
    pub fn is_all_plain(config: &Config) -> bool {
        let mut names = config.listeners.iter().map(|it| &it.name).chain([&config.controller_listener_name]);
        names.all(|name| Self::of(config, name).unwrap_or_default() == Self::Plaintext)
    }

    pub const fn has_tls(self) -> bool {
        matches!(self, Self::Ssl | Self::SaslSsl)
    }

    pub const fn has_sasl(self) -> bool {
        matches!(self, Self::SaslPlaintext | Self::SaslSsl)
    }
}
