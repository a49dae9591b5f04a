//! The identifiers of certificate extensions.

pub(crate) const SUBJECT_KEY_ID: &str = "2.5.29.14";
pub(crate) const KEY_USAGE: &str = "2.5.29.15";
pub(crate) const SUBJECT_ALT_NAME: &str = "2.5.29.17";
pub(crate) const BASIC_CONSTRAINTS: &str = "2.5.29.19";
pub(crate) const NAME_CONSTRAINTS: &str = "2.5.29.30";
pub(crate) const CERTIFICATE_POLICIES: &str = "2.5.29.32";
pub(crate) const POLICY_MAPPINGS: &str = "2.5.29.33";
pub(crate) const AUTHORITY_KEY_ID: &str = "2.5.29.35";
pub(crate) const POLICY_CONSTRAINTS: &str = "2.5.29.36";
pub(crate) const EXTENDED_KEY_USAGE: &str = "2.5.29.37";
pub(crate) const INHIBIT_ANY_POLICY: &str = "2.5.29.54";
pub(crate) const NETSCAPE_TYPE: &str = "2.16.840.1.113730.1.1";

/// Whether Java may have a parser for the extension with this identifier.
pub(crate) fn is_standard_extension(id: &str) -> bool {
    let arcs = ["2.5.29.", "1.3.6.1.5.5.7.1.", "1.3.6.1.5.5.7.48.", "2.16.840.1.113730.1."];
    arcs.iter().any(|arc| id.starts_with(arc))
}
