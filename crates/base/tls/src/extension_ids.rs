//! The identifiers of certificate extensions.

pub const SUBJECT_KEY_ID: &str = "2.5.29.14";
pub const KEY_USAGE: &str = "2.5.29.15";
pub const SUBJECT_ALT_NAME: &str = "2.5.29.17";
pub const BASIC_CONSTRAINTS: &str = "2.5.29.19";
pub const NAME_CONSTRAINTS: &str = "2.5.29.30";
pub const CERTIFICATE_POLICIES: &str = "2.5.29.32";
pub const POLICY_MAPPINGS: &str = "2.5.29.33";
pub const AUTHORITY_KEY_ID: &str = "2.5.29.35";
pub const POLICY_CONSTRAINTS: &str = "2.5.29.36";
pub const EXTENDED_KEY_USAGE: &str = "2.5.29.37";
pub const INHIBIT_ANY_POLICY: &str = "2.5.29.54";
pub const NETSCAPE_TYPE: &str = "2.16.840.1.113730.1.1";

/// Whether Java may have a parser for the extension with this identifier.
pub fn is_standard_extension(id: &str) -> bool {
    let arcs = ["2.5.29.", "1.3.6.1.5.5.7.1.", "1.3.6.1.5.5.7.48.", "2.16.840.1.113730.1."];
    arcs.iter().any(|arc| id.starts_with(arc))
}
