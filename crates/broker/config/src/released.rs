//! Items that earlier releases had and that nothing else uses.

use crate::validation;

/// [`validation::of_node`], with the error as a sentence.
pub fn check_of_node(name: &str, value: &str) -> Result<(), String> {
    validation::of_node(name, value).map_err(|error| error.to_string())
}

/// [`validation::of_topic`], with the error as a sentence.
pub fn check_of_topic(name: &str, value: &str) -> Result<(), String> {
    validation::of_topic(name, value).map_err(|error| error.to_string())
}
