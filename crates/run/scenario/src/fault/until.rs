//! The state until which a message is held: `until = "returned(leader(orders/0)) + 20ms"`.

use std::fmt;

use crate::fault::trigger::{self, show_delay};
use crate::syntax::diagnostic::{closest, code};
use crate::syntax::reach::{self, EventTerm};
use crate::syntax::term::{self, NodeTerm};
use crate::syntax::units::ParseError;

/// When a held message is released.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Until {
    pub state: Awaited,
    /// The time between the state and the arrival of the message, in ns.
    pub delay: u64,
}

/// A state, compared with the one in which the message was written.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Awaited {
    /// A node has this role in a later epoch. A role is a leader, a coordinator or the controller.
    NextEpoch(NodeTerm),
    /// The same node has this role in a later epoch.
    Returned(NodeTerm),
    /// Nodes have had this role in two later epochs.
    SecondEpoch(NodeTerm),
    /// This group has a later generation or epoch.
    NextGeneration(String),
    /// The producer that the request names has written records in a later epoch.
    NextProducerEpoch,
    /// The requester has had a response without an error to a later request of the same kind.
    Retried,
    /// Another process runs on the host that wrote the message.
    Restarted,
    /// The broker that wrote the message has a later broker epoch.
    Registered,
    /// This has happened. It is no probe.
    Event(EventTerm),
}

/// The states without an argument.
const PLAIN: &[(&str, Awaited)] = &[
    ("next_producer_epoch", Awaited::NextProducerEpoch),
    ("retried", Awaited::Retried),
    ("restarted", Awaited::Restarted),
    ("registered", Awaited::Registered),
];

const WORDS: &[&str] = &[
    "next_epoch",
    "second_epoch",
    "returned",
    "next_generation",
    "next_producer_epoch",
    "retried",
    "restarted",
    "registered",
];

impl fmt::Display for Awaited {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NextEpoch(role) => write!(f, "next_epoch({role})"),
            Self::SecondEpoch(role) => write!(f, "second_epoch({role})"),
            Self::Returned(role) => write!(f, "returned({role})"),
            Self::NextGeneration(group) => write!(f, "next_generation({group})"),
            Self::Event(event) => event.fmt(f),
            plain => f.write_str(PLAIN.iter().find(|(_, known)| known == plain).expect("it has no argument").0),
        }
    }
}

impl fmt::Display for Until {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.state, show_delay(self.delay))
    }
}

pub(super) fn read(text: &str) -> Result<Until, ParseError> {
    let (state, delay) = trigger::split_delay(text)?;
    Ok(Until { state: awaited(state)?, delay })
}

fn awaited(text: &str) -> Result<Awaited, ParseError> {
    if let Some((_, state)) = PLAIN.iter().find(|(word, _)| *word == text) {
        return Ok(state.clone());
    }
    let (word, inner) = text.split_once('(').map_or((text, None), |(word, rest)| (word, rest.strip_suffix(')')));
    let refuse = |title: String| ParseError::new(code::BAD_TERM, 0..text.len(), title);
    let role = || match inner.map(term::node).transpose().map_err(|error| error.shifted(word.len() + 1))? {
        Some(role @ (NodeTerm::Leader(..) | NodeTerm::Coordinator(_) | NodeTerm::Controller)) => Ok(role),
        _ => Err(refuse(format!("`{word}` needs a role in parentheses"))
            .label("`leader(orders/0)`, `coordinator(billing)` or `controller`")),
    };
    match (word, inner) {
        ("next_epoch", _) => role().map(Awaited::NextEpoch),
        ("second_epoch", _) => role().map(Awaited::SecondEpoch),
        ("returned", _) => role().map(Awaited::Returned),
        ("next_generation", Some(group)) => Ok(Awaited::NextGeneration(group.trim().to_owned())),
        ("next_generation", None) => Err(refuse(format!("`{word}` needs a group")).label("`next_generation(billing)`")),
        _ => match reach::read(text) {
            Ok(event) if event.kind.has_host() => Ok(Awaited::Event(event)),
            Ok(_) => Err(refuse("`until` cannot wait for a code path from `simctl list --probes`".to_owned())
                .label("use an event or a state")),
            Err(mut error) => {
                if let Some(best) = closest(word, WORDS) {
                    error.label = Some(format!("did you mean `{best}`?"));
                }
                error.notes = vec![format!("states: {}; the events of `reach` are also valid", WORDS.join(", "))];
                Err(error)
            }
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn states_read_back() {
        for text in [
            "next_epoch(controller)",
            "returned(leader(orders/0)) + 20ms",
            "second_epoch(coordinator(billing))",
            "next_generation(billing)",
            "retried + 1s",
            "isr_expanded(orders)",
        ] {
            assert_eq!(read(text).expect("a good state").to_string(), text);
        }
    }

    #[test]
    fn a_wrong_state_gets_help() {
        let help = |text: &str| read(text).expect_err("a mistake").label.unwrap_or_default();
        assert_eq!(help("retryed"), "did you mean `retried`?");
        assert!(help("returned(b1)").contains("`controller`"));
        assert!(help("log_rolled").contains("an event or a state"));
        assert_eq!(read("returned(leader(orders))").expect_err("a mistake").at, 16..22);
    }

    proptest! {
        #[test]
        fn no_text_makes_the_reader_panic(text in "(returned|retried|\\PC{0,3})\\(?\\PC{0,4}\\)?( ?\\+\\PC{0,5})?") {
            let _ = read(&text);
        }
    }
}
