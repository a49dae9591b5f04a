//! The words in which the models check.

use std::fmt::{Arguments, Debug};
use std::time::Duration;

use history_checks::Rule;
use protocol::ErrorCode;
use protocol::run_time::Time;
use runtime::surprise::{Breach, Exchange, Excuse};

use super::plain::Plain;

pub type Verdict = Result<(), Breach>;

/// What may take something that is committed, or hide it.
pub(crate) const COMMITTED: &[Excuse] = &[Excuse::Loss, Excuse::Expiry, Excuse::LateRequest, Excuse::FormerLeader];

/// What may take something that a coordinator has only in memory.
pub(crate) const IN_MEMORY: &[Excuse] = &[Excuse::FormerLeaderEarlier, Excuse::Failover];

/// The time within which a message arrives if nothing delays it.
pub(crate) const PROMPT: Duration = Duration::from_nanos(Exchange::PROMPT_NS);

/// The times of a request.
#[derive(Clone, Copy, Default, Debug)]
pub struct Span {
    pub sent: Time,
    pub heard: Time,
    /// When the last request before it was sent that got a definite response. The timers of whoever gave that response
    /// have passed this time.
    pub proven: Time,
}

/// A message with nothing set.
pub fn default<T: Default>() -> T {
    T::default()
}

#[track_caller]
fn violation(rule: &Rule, expected: String) -> Breach {
    let mut violation = Breach::new(rule.message, expected);
    violation.rule = rule.name;
    violation
}

#[track_caller]
pub fn demand(holds: bool, rule: &Rule, expected: Arguments<'_>) -> Verdict {
    if holds { Ok(()) } else { Err(violation(rule, expected.to_string())) }
}

#[track_caller]
pub fn same<T: PartialEq + Debug + ?Sized>(got: &T, expected: &T, rule: &Rule) -> Verdict {
    demand(got == expected, rule, format_args!("{}, not {}", Plain(expected), Plain(got)))
}

#[track_caller]
pub fn among(got: ErrorCode, permitted: &[ErrorCode], rule: &Rule) -> Verdict {
    if permitted.contains(&got) {
        return Ok(());
    }
    let names: Vec<&str> = permitted.iter().map(|code| code.name()).collect();
    Err(violation(rule, format!("{}, not {}", names.join(" or "), got.name())))
}

/// Names the events that would explain a violation.
pub trait Unless {
    /// They count from this time on.
    fn unless(self, exemptions: &[Excuse], since: Time) -> Self;
    /// Further ones, since the same time.
    fn or_after(self, exemptions: &[Excuse]) -> Self;
}

impl Unless for Verdict {
    fn unless(self, exemptions: &[Excuse], since: Time) -> Self {
        self.or_after(exemptions).map_err(|mut violation| {
            violation.since_ns = since.0;
            violation
        })
    }

    fn or_after(self, exemptions: &[Excuse]) -> Self {
        self.map_err(|mut violation| {
            violation.excuses.extend(exemptions);
            violation
        })
    }
}

/// The name of the rule that a verdict violates.
#[cfg(test)]
pub fn violated_rule(verdict: Verdict) -> Option<&'static str> {
    verdict.err().map(|violation| violation.rule)
}
