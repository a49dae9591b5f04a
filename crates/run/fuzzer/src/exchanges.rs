//! The latest exchanges of a client. The messages of the last one become text only if they break a rule.

use std::collections::VecDeque;
use std::fmt::Debug;

use protocol::NodeId;
use runtime::surprise::{Breach, Exchange, Subject, Surprise};

use super::plain::Plain;
use super::verdict::Span;

/// More than a client exchanges within a session of a group.
const EXCHANGES_MAX: usize = 128;

/// The most characters of a message that are shown.
const SHOWN: usize = 600;

pub struct Entry {
    pub node: NodeId,
    pub span: Span,
    pub api: &'static str,
    pub version: i16,
    pub request: Box<dyn Debug + Send>,
    pub response: Option<Box<dyn Debug + Send>>,
}

#[derive(Default)]
pub struct RecentExchanges {
    exchanges: VecDeque<Exchange>,
    last: Option<Entry>,
}

impl RecentExchanges {
    pub fn add(&mut self, entry: Entry) {
        if self.exchanges.len() == EXCHANGES_MAX {
            self.exchanges.pop_front();
        }
        self.exchanges.push_back(Exchange::new(
            entry.node,
            entry.span.sent.0,
            entry.span.heard.0,
            entry.response.is_some(),
        ));
        self.last = Some(entry);
    }

    /// The last response has broken a rule.
    pub(crate) fn unexpected_response(&self, violation: Breach, subject: Subject) -> Surprise {
        let texts = self.last.as_ref().map(|last| {
            let request = format!("{} v{} to node {} {}", last.api, last.version, last.node, shown(&last.request));
            [request, last.response.as_ref().map_or_else(|| "none".to_owned(), |response| shown(response))]
        });
        Surprise::new(violation, subject, self.exchanges.iter().copied().collect(), texts.unwrap_or_default())
    }
}

fn shown(message: &dyn Debug) -> String {
    Plain(message).to_string().chars().take(SHOWN).collect()
}
