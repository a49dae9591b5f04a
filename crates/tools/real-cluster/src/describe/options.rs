//! Which cluster is described, which part of it, and why that can fail.

use std::path::PathBuf;
use std::time::Duration;

use runtime::Address;
use server::ClientFileError;

use crate::run::SurveyError;

#[derive(Clone, Debug, Default)]
pub struct Options {
    /// The name of the scenario.
    pub name: String,
    pub bootstrap: Vec<Address>,
    /// A `client.properties` with TLS and SASL.
    pub command_config: Option<PathBuf>,
    pub watch: Duration,
    /// Names in which `*` stands for any text. Without any, all topics are meant.
    pub topics: Vec<String>,
    /// The same for groups.
    pub groups: Vec<String>,
    /// Whether records may be fetched.
    pub may_sample: bool,
}

/// Why a cluster has no scenario.
#[derive(Debug, thiserror::Error)]
pub enum DescribeError {
    #[error(transparent)]
    Login(#[from] ClientFileError),
    #[error(transparent)]
    Survey(#[from] SurveyError),
    #[error("cannot fetch the cluster's metadata: {0}")]
    NoMetadata(String),
    #[error("`--{what} {pattern}` matches no {what} that this user is authorized to describe; {advice}")]
    NoMatch { what: &'static str, pattern: String, advice: String },
    #[error("the whole cluster cannot be simulated; select part of it with --topic or --group\n{0}")]
    Rejected(String),
}

impl DescribeError {
    /// Whether the cause is the cluster, and not the command.
    pub const fn is_of_cluster(&self) -> bool {
        !matches!(self, Self::Login(_) | Self::NoMatch { .. })
    }
}

/// Whether one of the patterns matches the name, or there are none.
pub(super) fn is_wanted(patterns: &[String], name: &str) -> bool {
    patterns.is_empty() || patterns.iter().any(|pattern| matches(pattern, name))
}

fn matches(pattern: &str, name: &str) -> bool {
    let Some((first, others)) = pattern.split_once('*') else { return pattern == name };
    let Some(mut rest) = name.strip_prefix(first) else { return false };
    let (middle, last) = others.rsplit_once('*').unwrap_or(("", others));
    for part in middle.split('*') {
        let Some((_, after)) = rest.split_once(part) else { return false };
        rest = after;
    }
    rest.ends_with(last)
}

/// Refuses a pattern that matches none of the names.
pub(super) fn check_patterns(what: &'static str, patterns: &[String], names: &[&str]) -> Result<(), DescribeError> {
    for pattern in patterns {
        if names.iter().any(|name| matches(pattern, name)) {
            continue;
        }
        let advice = match scenario::closest(pattern, names) {
            Some(best) => format!("did you mean `{best}`?"),
            None if names.is_empty() => "none are visible in the cluster".to_owned(),
            None => {
                format!("`*` is a wildcard; available names include {}", names[..names.len().min(5)].join(", "))
            }
        };
        return Err(DescribeError::NoMatch { what, pattern: pattern.clone(), advice });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_star_stands_for_any_text_and_nothing_else_is_special() {
        for pattern in ["shop.orders", "shop.*", "*orders", "*", "s*.*r*s", "shop.orders*"] {
            assert!(matches(pattern, "shop.orders"), "{pattern}");
        }
        for pattern in ["shop", "shop?orders", "*shop", "shop.orders*s", "s*x*s", ""] {
            assert!(!matches(pattern, "shop.orders"), "{pattern}");
        }
    }
}
