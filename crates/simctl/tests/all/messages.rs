//! The current wording of rules, so that tests name a rule and do not quote it.

use sim::catalog::NamedRule;

pub fn message(rule: &str) -> &'static str {
    NamedRule::find(rule).expect("the name of a rule").declaration.message
}

/// The check and the message, as a report prints them.
pub fn headline(rule: &str) -> String {
    format!("{} — {}", NamedRule::find(rule).expect("the name of a rule").check(), message(rule))
}
