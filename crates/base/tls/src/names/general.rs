//! The name forms of subjectAltName and nameConstraints, and which names a subtree contains.

use super::distinguished::Name;
use super::hosts::{is_host_name, parse_ipv4, parse_ipv6};
use super::uri::{self, Uri};
use crate::der::{OID, Value};
use crate::extension_ids::is_standard_extension;

const OTHER_NAME: u8 = 0xA0;
const EMAIL: u8 = 0x81;
const DNS: u8 = 0x82;
const DIRECTORY: u8 = 0xA4;
const URI: u8 = 0x86;
const ADDRESS: u8 = 0x87;
const REGISTERED_ID: u8 = 0x88;

/// A name, or the base of a subtree. Text is in lower case.
#[derive(Clone, Debug)]
pub enum GeneralName {
    Email(String),
    Dns(String),
    Directory(Name),
    UriHost(String),
    /// An IP address, or a network followed by its mask.
    Address(Vec<u8>),
    /// A valid name with this tag that cannot be compared, such as a URI without a host.
    Opaque(u8),
    /// A name with this tag that Java cannot parse.
    Malformed(u8),
}

impl GeneralName {
    pub fn parse(name: Value<'_>) -> Self {
        let text = decode(name.body);
        let parsed = match name.tag {
            EMAIL => Self::from_email(&text),
            DNS => Some(Self::Dns(text)),
            DIRECTORY => Value::parse(name.body).and_then(Name::parse).map(Self::Directory),
            URI => match uri::parse(&text) {
                Uri::WithHost(host) => Some(Self::UriHost(host.to_owned())),
                Uri::WithoutHost => Some(Self::Opaque(URI)),
                Uri::Malformed => None,
            },
            ADDRESS if matches!(name.body.len(), 4 | 8 | 16 | 32) => Some(Self::Address(name.body.to_vec())),
            OTHER_NAME if is_other_name(name) => Some(Self::Opaque(OTHER_NAME)),
            REGISTERED_ID if name.retag(OID).oid().is_some() => Some(Self::Opaque(REGISTERED_ID)),
            _ => None,
        };
        parsed.unwrap_or(Self::Malformed(name.tag))
    }

    /// In the base of a subtree, a URI is only a host or a domain.
    pub(crate) fn parse_base(base: Value<'_>) -> Self {
        let text = decode(base.body);
        match base.tag {
            URI if is_host_name(text.strip_prefix('.').unwrap_or(&text)) => Self::UriHost(text),
            URI => Self::Malformed(URI),
            _ => Self::parse(base),
        }
    }

    pub(crate) fn from_email(address: &str) -> Option<Self> {
        match address.split_once('@').map_or(address, |(_, domain)| domain) {
            "" | "." => None,
            _ => Some(Self::Email(address.to_lowercase())),
        }
    }

    /// The address or host name that a CN spells.
    pub(crate) fn from_common_name(text: &str) -> Option<Self> {
        match parse_ipv4(text).or_else(|| parse_ipv6(text)) {
            Some(address) if text.contains(['.', ':']) => Some(Self::Address(address)),
            None if is_host_name(text.strip_prefix("*.").unwrap_or(text)) => Some(Self::Dns(text.to_lowercase())),
            _ => None,
        }
    }

    pub const fn is_malformed(&self) -> bool {
        matches!(self, Self::Malformed(_))
    }

    pub(crate) const fn has_form_of(&self, other: &Self) -> bool {
        self.tag() == other.tag()
    }

    const fn tag(&self) -> u8 {
        match self {
            Self::Email(_) => EMAIL,
            Self::Dns(_) => DNS,
            Self::Directory(_) => DIRECTORY,
            Self::UriHost(_) => URI,
            Self::Address(_) => ADDRESS,
            Self::Opaque(tag) | Self::Malformed(tag) => *tag,
        }
    }

    /// Whether the subtree with this base contains a name or another subtree. `None` if they cannot be compared.
    pub fn contains(&self, name: &Self) -> Option<bool> {
        Some(match (self, name) {
            _ if !self.has_form_of(name) => false,
            (Self::Directory(base), Self::Directory(name)) => name.begins_with(base),
            (Self::Dns(base), Self::Dns(name)) if !base.is_empty() && !name.is_empty() => {
                name.strip_suffix(base).is_some_and(|it| it.is_empty() || it.ends_with('.') != base.starts_with('.'))
            }
            (Self::Email(base), Self::Email(name)) if base.contains('@') => name == base,
            (Self::Email(base), Self::Email(name)) => {
                name.strip_suffix(base).is_some_and(|it| it.is_empty() || it.ends_with('@') || base.starts_with('.'))
            }
            (Self::UriHost(base), Self::UriHost(name)) => {
                let is_below = name.ends_with(&format!(".{}", base.trim_start_matches('.')));
                name == base || (is_below && (base.starts_with('.') || name.starts_with('.')))
            }
            (Self::Address(base), Self::Address(name)) => return network_contains(base, name),
            _ => return None,
        })
    }
}

/// Java replaces each byte outside of ASCII.
fn decode(bytes: &[u8]) -> String {
    bytes.iter().map(|it| if it.is_ascii() { char::from(it.to_ascii_lowercase()) } else { '\u{FFFD}' }).collect()
}

/// Java looks the type up among its extensions, and fails if it finds one.
fn is_other_name(name: Value<'_>) -> bool {
    let Some(&[id, Value { tag: 0xA0, .. }]) = name.elements(OTHER_NAME).as_deref() else { return false };
    id.oid().is_some_and(|id| !is_standard_extension(&id))
}

fn network_contains(base: &[u8], name: &[u8]) -> Option<bool> {
    let apply = |mask: &[u8], bytes: &[u8]| Vec::from_iter(mask.iter().zip(bytes).map(|(mask, byte)| mask & byte));
    let (network, mask) = base.split_at(base.len() / 2);
    match (base.len(), name.len()) {
        _ if base == name => Some(true),
        (8, 4) | (32, 16) => Some(apply(mask, name) == network),
        (8, 8) | (32, 32) => {
            let (inner, inner_mask) = name.split_at(mask.len());
            let has_host_bits = apply(mask, network) != network || apply(inner_mask, inner) != inner;
            if has_host_bits { None } else { Some(apply(mask, inner_mask) == mask && apply(mask, inner) == network) }
        }
        _ => Some(false),
    }
}
