//! Faults that follow an event: `on = "truncated(orders/0) + 20ms"`.

use std::fmt;
use std::str::FromStr;

use crate::fault::keys::{KeyWriter, Keys};
use crate::syntax::diagnostic::{Spanned, code};
use crate::syntax::reach::{self, EventTerm};
use crate::syntax::units::{self, ParseError, show_duration};

/// What a fault follows. It waits for that from its time (`at`) on.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Trigger {
    pub event: Spanned<TriggerEvent>,
    /// The time between the event and the fault, in ns.
    pub delay: u64,
    /// How many such events pass first.
    pub skip: u32,
    /// How many events the fault follows.
    pub times: u32,
    /// How long it waits, in ns; to the end of the run if nothing is said.
    pub wait: Option<u64>,
}

/// An event that a fault may follow.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum TriggerEvent {
    /// One that a scenario may also want to reach.
    Reached(EventTerm),
    /// The fault with this label has struck a message.
    Struck(String),
}

const STRUCK: &str = "struck";

impl fmt::Display for TriggerEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Reached(event) => event.fmt(f),
            Self::Struck(label) => write!(f, "{STRUCK}({label})"),
        }
    }
}

impl FromStr for TriggerEvent {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        match text.strip_prefix(STRUCK).and_then(|rest| rest.strip_circumfix('(', ')')) {
            Some(label) => Ok(Self::Struck(label.to_owned())),
            None => reach::read(text).map(Self::Reached),
        }
    }
}

impl Trigger {
    /// Writes the keys in the form of a scenario.
    pub(super) fn write(&self, out: &mut KeyWriter) {
        out.plain("on", format!("\"{}{}\"", self.event.value, show_delay(self.delay)));
        if self.skip > 0 {
            out.plain("skip", self.skip);
        }
        if self.times > 1 {
            out.plain("times", self.times);
        }
        out.optional_text("wait", self.wait.map(show_duration));
    }
}

/// Reads `times`.
pub(super) fn times(keys: &mut Keys<'_>) -> Option<u32> {
    keys.integer("times", 1..=1_000)
}

/// Reads `on` and the keys that go with it. If `is_once`, the fault follows one event, and `times` is its own key.
pub(super) fn read(is_once: bool, keys: &mut Keys<'_>) -> Option<Trigger> {
    let event = keys.spanned("on", event);
    let skip = keys.integer("skip", 0..=1_000_000).unwrap_or(0);
    let times = if is_once { 1 } else { times(keys).unwrap_or(1) };
    let wait = keys.optional("wait", units::duration);

    if !keys.fields.has("on") {
        for key in ["skip", "times", "wait"].into_iter().filter(|key| !is_once || *key != "times") {
            let Some(entry) = keys.fields.get(key) else { continue };
            let title = format!("`{key}` is only valid for a fault that is triggered by an event");
            let help = r#"add a trigger: `on = "leader_changed(orders/0) + 20ms"`"#;
            keys.problems.error(code::MISSING_KEY, entry.key_span.clone(), title).label(help);
        }
    }

    let Spanned { value: (event, delay), span } = event?;
    Some(Trigger { event: Spanned::new(event, span), delay, skip, times, wait })
}

/// What follows an event with this time after it.
pub(super) fn show_delay(delay: u64) -> String {
    if delay == 0 { String::new() } else { format!(" + {}", show_duration(delay)) }
}

/// Splits a text into an event and the time after it.
pub(super) fn split_delay(text: &str) -> Result<(&str, u64), ParseError> {
    // A label may have a `+`, but what follows the last parenthesis is no label.
    let end = text.rfind(')').map_or(0, |at| at + 1);
    let Some((before, after)) = text[end..].split_once('+') else { return Ok((text.trim_end(), 0)) };
    let delay = units::duration(after.trim()).map_err(|error| error.shifted(text.len() - after.trim_start().len()))?;
    Ok((text[..end + before.len()].trim_end(), delay))
}

/// Reads an event and the time after it.
pub(crate) fn event(text: &str) -> Result<(TriggerEvent, u64), ParseError> {
    let (event, delay) = split_delay(text)?;
    Ok((event.parse()?, delay))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn events_and_delays_are_read() {
        let read = |text: &str| event(text).map(|(event, delay)| (event.to_string(), delay));
        assert_eq!(read("truncated(orders/0) + 20ms"), Ok(("truncated(orders/0)".to_owned(), 20_000_000)));
        assert_eq!(read("fenced+1s"), Ok(("fenced".to_owned(), 1_000_000_000)));
        assert_eq!(read("struck(a+b)"), Ok(("struck(a+b)".to_owned(), 0)));
        assert_eq!(read("quorum_candidate"), Ok(("quorum_candidate".to_owned(), 0)));
        assert_eq!(
            read("leader_change + 1s").expect_err("a mistake").label.as_deref(),
            Some("did you mean `leader_changed`?")
        );
        assert_eq!(read("fenced + 1x").expect_err("a mistake").at, 10..11);
    }

    proptest! {
        #[test]
        fn no_text_makes_the_reader_panic(text in "(struck|fenced|\\PC{0,3})\\(?\\PC{0,4}\\)?( ?\\+\\PC{0,5})?") {
            let _ = event(&text);
        }
    }
}
