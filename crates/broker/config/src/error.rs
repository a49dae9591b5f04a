//! The errors of a configuration.

/// Why a property was refused.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ConfigError {
    /// No node has a property of this name.
    #[error("unknown property `{0}`")]
    Unknown(String),
    /// The value does not have the form that the property needs.
    #[error("property `{name}` = `{value}`: {problem}")]
    Invalid { name: String, value: String, problem: String },
    /// A node cannot start without this property.
    #[error("property `{0}` is missing")]
    Missing(&'static str),
}

pub fn invalid(name: &str, value: &str, problem: &str) -> ConfigError {
    ConfigError::Invalid { name: name.to_owned(), value: value.to_owned(), problem: problem.to_owned() }
}
