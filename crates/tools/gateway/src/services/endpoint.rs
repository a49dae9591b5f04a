//! The HTTP endpoint, which answers the calls of programs and reports those that are effects.

use collections::SortedSet;
use program_checks::identify_item;
use program_host::{DependencyFault, Direction, Input};
use scenario::External;
use transport::http::{CONTINUE, Parsed, Request, parse_request};

use crate::services::stream::Stream;

/// What the endpoint remembers across calls.
#[derive(Default)]
pub(super) struct Refusals {
    /// Whether the record of the next effect is to be refused.
    pub wants_record: bool,
    /// The identities of the records that are refused for good.
    records: SortedSet<u64>,
}

/// One connection to the endpoint. It serves one request.
pub(super) struct Call {
    /// The program's `effects`.
    effects: Option<External>,
    has_continued: bool,
    pub has_responded: bool,
}

impl Call {
    pub const fn new(effects: Option<External>) -> Self {
        Self { effects, has_continued: false, has_responded: false }
    }

    /// Responds if the request is complete. Returns the input that reports the call of the instance on `host`.
    pub fn serve(
        &mut self,
        (host, client): (&str, &mut Stream),
        fault: Option<DependencyFault>,
        refusals: &mut Refusals,
    ) -> Option<Input> {
        if self.has_responded {
            return None;
        }

        let host = host.to_owned();
        let (status, is_head, input) = match parse_request(&client.received) {
            Ok(Parsed::Partial) => return None,
            Ok(Parsed::AwaitsContinue) => {
                if !std::mem::replace(&mut self.has_continued, true) {
                    client.unsent.extend(CONTINUE.bytes());
                }
                return None;
            }
            Ok(Parsed::Complete(request)) => {
                let (status, input) = self.decide(host, &request, fault, refusals);
                (status.to_owned(), request.method == "HEAD", input)
            }
            Err(error) => (error.to_string(), false, Some(Input::CallUnreadable { host, status: error.to_string() })),
        };

        let headers = "Content-Length: 2\r\nContent-Type: application/json\r\nConnection: close";
        let body = if is_head { "" } else { "{}" };
        client.unsent.extend(format!("HTTP/1.1 {status}\r\n{headers}\r\n\r\n{body}").bytes());
        self.has_responded = true;
        input
    }

    /// Only a call that succeeds is an effect. So a program may repeat one that got no response.
    fn decide(
        &self,
        host: String,
        request: &Request,
        fault: Option<DependencyFault>,
        refusals: &mut Refusals,
    ) -> (&'static str, Option<Input>) {
        if fault == Some(DependencyFault::Errors) {
            return ("503 Service Unavailable", None);
        }
        let is_effect = |effects: &&External| effects.http.as_ref().is_some_and(|path| is_below(&request.path, path));
        let Some(effects) = self.effects.as_ref().filter(is_effect) else { return ("200 OK", None) };

        let text = text_of(request);
        match identify_item(effects, &text) {
            Some(record) if refusals.records.contains(&record) => ("400 Bad Request", None),
            Some(record) if fault == Some(DependencyFault::RefusesRecord) && refusals.wants_record => {
                refusals.wants_record = false;
                refusals.records.insert(record);
                ("400 Bad Request", Some(Input::RecordRefused { host, text }))
            }
            _ => ("200 OK", Some(Input::Http { host, direction: Direction::Effect, text })),
        }
    }
}

/// Compares whole segments: `/charges/card` is below `/charges`, and `/charges-audit` is not.
fn is_below(path: &str, parent: &str) -> bool {
    path.strip_prefix(parent.trim_end_matches('/')).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// What identifies the input for which a call was made.
fn text_of(request: &Request) -> String {
    if !request.body.is_empty() {
        String::from_utf8_lossy(&request.body).into_owned()
    } else if request.query.is_empty() {
        request.path.clone()
    } else {
        format!("{}?{}", request.path, request.query)
    }
}

#[test]
fn a_path_is_below_another_only_by_whole_segments() {
    for parent in ["/charges", "/charges/"] {
        let paths = ["/charges", "/charges/", "/charges/card", "/charges-audit", "/"];
        assert_eq!(paths.map(|path| is_below(path, parent)), [true, true, true, false, false]);
    }
    assert!(is_below("/charges", "/"));
}
