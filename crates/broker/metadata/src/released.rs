//! Items that earlier releases had and that nothing else uses.

use crate::broker_configs::BrokerConfig;

impl BrokerConfig {
    /// [`Self::validate`], with the error as a sentence.
    pub fn check(&self, value: &str) -> Result<(), String> {
        self.validate(value).map_err(|error| error.to_string())
    }
}

/// Now [`crate::configs::group_keys`].
pub mod group {
    pub use crate::configs::group_keys::{GroupConfig, group_configs};
    use crate::configs::group_keys::{validate_bounds, validate_group};
    use crate::resource::Configs;

    /// [`validate_group`], with the error as a sentence.
    pub fn check_group(set: &Configs) -> Result<(), String> {
        validate_group(set).map_err(|error| error.to_string())
    }

    /// [`validate_bounds`], with the error as a sentence.
    pub fn check_bounds<'a>(name: &str, value: &str, broker: impl Fn(&str) -> Option<&'a str>) -> Result<(), String> {
        validate_bounds(name, value, broker).map_err(|error| error.to_string())
    }
}
