//! The latest exchanges of a client. The messages of the last one become text only if they break a rule.

use std::collections::VecDeque;
use std::fmt::Debug;

use protocol::NodeId;
use runtime::surprise::{Breach, Exchange, Subject, Surprise};

use super::verdict::Span;

/// More than a client exchanges within a session of a group.
const EXCHANGES_MAX: usize = 128;

/// The most characters of a message that are shown.
const SHOWN: usize = 600;

/// The values of fields that say nothing.
const UNSET: [&str; 4] = ["[]", "None", "\"\"", "AAAAAAAAAAAAAAAAAAAAAA"];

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
    pub fn unexpected_response(&self, breach: Breach, subject: Subject) -> Surprise {
        let texts = self.last.as_ref().map(|last| {
            let request = format!("{} v{} to node {} {}", last.api, last.version, last.node, shown(&last.request));
            [request, last.response.as_ref().map_or_else(|| "none".to_owned(), |response| shown(response))]
        });
        Surprise::new(breach, subject, self.exchanges.iter().copied().collect(), texts.unwrap_or_default())
    }
}

/// A message without the names of its types and the fields that are not set.
fn shown(message: &dyn Debug) -> String {
    let mut text = String::new();
    for line in format!("{message:#?}").lines().map(str::trim) {
        let field = line.strip_suffix(',').and_then(|field| field.split_once(": "));
        match field {
            Some((name, value)) if UNSET.contains(&value) || name == "throttle_time_ms" => {}
            Some(("error_code", code)) => {
                let name = protocol::ErrorName(code.parse().unwrap_or(-1)).to_string();
                text.extend([name.as_str(), ", "]);
            }
            _ if line.ends_with(" {") => {
                text.extend([line.trim_end_matches(" {").trim_end_matches(char::is_alphanumeric), "{"]);
            }
            _ if line.starts_with([')', ']', '}']) => {
                text.truncate(text.trim_end_matches(", ").len());
                text.extend([line, " "]);
            }
            _ => text.extend([line, if line.ends_with(',') { " " } else { "" }]),
        }
    }
    text.trim_end().chars().take(SHOWN).collect()
}

#[cfg(test)]
mod tests {
    use protocol::messages::LeaveGroupResponse;
    use protocol::messages::leave_group_response::MemberResponse;

    use super::super::verdict::default;

    #[test]
    fn a_message_is_shown_with_the_fields_that_are_set() {
        let member = MemberResponse { member_id: "m".into(), group_instance_id: None, error_code: 25, ..default() };
        let response = LeaveGroupResponse { members: vec![member], ..default() };
        assert_eq!(super::shown(&response), r#"{NONE, members: [{member_id: "m", UNKNOWN_MEMBER_ID}]}"#);
    }
}
