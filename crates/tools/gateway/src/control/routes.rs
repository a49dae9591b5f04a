//! What an HTTP request to the control port means.

use std::time::Duration;

use percent_encoding::percent_decode_str;
use protocol::run_time::nanos;
use scenario::{closest, quoted, units};
use serde_json::{Map, Value};
use sim::control::{Request, Since};

/// The time that a wait takes at most, if the request names none, and the longest that it may name.
const TIMEOUT: Duration = Duration::from_secs(60);
const TIMEOUT_MAX: Duration = Duration::from_secs(3_600);

/// Each path with its methods.
const ROUTES: &[(&str, &str)] = &[
    ("/", "GET"),
    ("/v1/cluster", "GET"),
    ("/v1/faults", "POST"),
    ("/v1/faults/LABEL", "GET, DELETE"),
    ("/v1/wait", "POST"),
    ("/v1/clients", "POST"),
    ("/v1/events", "GET"),
    ("/v1/verdict", "GET, POST"),
    ("/v1/scenario", "GET"),
];

#[derive(PartialEq, Eq, Debug)]
pub enum Route {
    Page,
    /// The stream of the events after this one.
    Events(u64),
    Command(Request),
}

/// What is wrong with a request.
#[derive(Debug, thiserror::Error)]
pub enum RouteError {
    #[error("{}", unknown("path", path, &ROUTES.iter().map(|(known, _)| *known).collect::<Vec<_>>()))]
    UnknownPath { path: String },
    #[error("{path} takes {methods}, not {method}")]
    WrongMethod { path: String, methods: &'static str, method: String },
    #[error("{path} takes no query")]
    UnexpectedQuery { path: String },
    #[error("expected a query such as `since=17`, with an event number")]
    BadQuery,
    #[error("the body must be a JSON object like {example}: {error}")]
    BadBody { example: &'static str, error: serde_json::Error },
    #[error("{}", unknown("key", key, known))]
    UnknownKey { key: String, known: &'static [&'static str] },
    #[error("`{key}` must be a string, not {value}")]
    NotText { key: &'static str, value: Value },
    #[error("a client needs a `name`")]
    NoName,
    #[error("a wait needs an `event`, like `leader_changed(orders/0)` or `whole`")]
    NoEvent,
    #[error("`timeout` is at most 1h")]
    LongTimeout,
    #[error("`timeout`: {}; a time is like 30s", error.title)]
    BadTimeout { error: units::ParseError },
    #[error("a fault's key cannot be null: leave it out")]
    Null,
}

/// `path` is what follows the token.
pub fn route(method: &str, path: &str, query: &str, body: &[u8]) -> Result<Route, RouteError> {
    let label =
        path.strip_prefix("/v1/faults/").map(|label| percent_decode_str(label).decode_utf8_lossy().into_owned());
    let path = match path {
        _ if label.is_some() => "/v1/faults/LABEL",
        "" => "/",
        _ => path,
    };
    let Some((_, methods)) = ROUTES.iter().find(|(known, _)| *known == path) else {
        return Err(RouteError::UnknownPath { path: path.to_owned() });
    };
    if !methods.split(", ").any(|known| known == method) {
        return Err(RouteError::WrongMethod { path: path.to_owned(), methods, method: method.to_owned() });
    }
    Ok(Route::Command(match (path, label) {
        (_, Some(label)) if method == "GET" => Request::Hits(label),
        (_, Some(label)) => Request::Heal(label),
        ("/", _) => return Ok(Route::Page),
        ("/v1/events", _) => return since(query).map(Route::Events),
        _ if !query.is_empty() => return Err(RouteError::UnexpectedQuery { path: path.to_owned() }),
        ("/v1/cluster", _) => Request::Status,
        ("/v1/faults", _) => Request::Fault(toml(&Value::Object(object(body, r#"{"kill": "b1"}"#)?))?),
        ("/v1/wait", _) => wait(&object(body, r#"{"event": "whole"}"#)?)?,
        ("/v1/clients", _) => {
            let fields = object(body, r#"{"name": "billing"}"#)?;
            only(&fields, &["name"])?;
            Request::Client(text(&fields, "name")?.ok_or(RouteError::NoName)?.to_owned())
        }
        ("/v1/verdict", _) => Request::Verdict,
        _ => Request::Export,
    }))
}

fn unknown(what: &str, word: &str, known: &[&str]) -> String {
    let meant = closest(word, known).map(|best| format!("did you mean `{best}`? ")).unwrap_or_default();
    format!("unknown {what} `{word}`: {meant}There are {}", known.join(", "))
}

fn since(query: &str) -> Result<u64, RouteError> {
    if query.is_empty() {
        return Ok(0);
    }
    let number = query.strip_prefix("since=").ok_or(RouteError::BadQuery)?;
    number.parse().map_err(|_| RouteError::BadQuery)
}

fn object(body: &[u8], example: &'static str) -> Result<Map<String, Value>, RouteError> {
    serde_json::from_slice(body).map_err(|error| RouteError::BadBody { example, error })
}

fn only(fields: &Map<String, Value>, known: &'static [&'static str]) -> Result<(), RouteError> {
    match fields.keys().find(|key| !known.contains(&key.as_str())) {
        Some(key) => Err(RouteError::UnknownKey { key: key.clone(), known }),
        None => Ok(()),
    }
}

fn text<'a>(fields: &'a Map<String, Value>, key: &'static str) -> Result<Option<&'a str>, RouteError> {
    match fields.get(key) {
        None | Some(Value::Null) => Ok(None),
        Some(Value::String(text)) => Ok(Some(text)),
        Some(value) => Err(RouteError::NotText { key, value: value.clone() }),
    }
}

fn wait(fields: &Map<String, Value>) -> Result<Request, RouteError> {
    only(fields, &["event", "since", "timeout"])?;
    let event = text(fields, "event")?.ok_or(RouteError::NoEvent)?;
    let since = match fields.get("since").and_then(Value::as_u64) {
        Some(number) => Since::Event(number),
        None => text(fields, "since")?.map_or(Since::Now, |label| Since::Fault(label.to_owned())),
    };
    let timeout = match text(fields, "timeout")? {
        Some(text) => Duration::from_nanos(units::duration(text).map_err(|error| RouteError::BadTimeout { error })?),
        None => TIMEOUT,
    };
    if timeout > TIMEOUT_MAX {
        return Err(RouteError::LongTimeout);
    }
    Ok(Request::Wait { event: event.to_owned(), since, timeout_ns: nanos(timeout) })
}

/// The same value in TOML, on one line and with its keys in their order.
fn toml(value: &Value) -> Result<String, RouteError> {
    let is_bare = |key: &str| !key.is_empty() && key.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    Ok(match value {
        Value::Null => return Err(RouteError::Null),
        Value::Bool(_) | Value::Number(_) => value.to_string(),
        Value::String(text) => quoted(text),
        Value::Array(list) => format!("[{}]", list.iter().map(toml).collect::<Result<Vec<_>, _>>()?.join(", ")),
        Value::Object(fields) => {
            let mut written = Vec::new();
            for (key, value) in fields {
                let key = if is_bare(key) { key.clone() } else { quoted(key) };
                written.push(format!("{key} = {}", toml(value)?));
            }
            format!("{{ {} }}", written.join(", "))
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_keeps_its_keys_and_its_texts() {
        let body = br#"{"kill": ["b1", "a\"\n"], "nth": 2, "config": {"a.b": true}}"#;
        let keys = r#"{ kill = ["b1", "a\"\n"], nth = 2, config = { "a.b" = true } }"#;
        assert_eq!(route("POST", "/v1/faults", "", body).unwrap(), Route::Command(Request::Fault(keys.to_owned())));
        let heal = Request::Heal("b1 | b2".to_owned());
        assert_eq!(route("DELETE", "/v1/faults/b1%20%7C%20b2", "", b"").unwrap(), Route::Command(heal));
    }

    #[test]
    fn a_wrong_request_gets_a_suggestion() {
        for (method, path, body, said) in [
            ("GET", "/v1/clustr", "", "did you mean `/v1/cluster`?"),
            ("GET", "/v1/faults", "", "takes POST"),
            ("POST", "/v1/faults", "kill b1", r#"like {"kill": "b1"}"#),
            ("POST", "/v1/faults", r#"{"kill": null}"#, "leave it out"),
            ("POST", "/v1/wait", r#"{"event": "whole", "timout": "1s"}"#, "did you mean `timeout`?"),
            ("POST", "/v1/wait", r#"{"event": "whole", "timeout": "2h"}"#, "at most 1h"),
            ("POST", "/v1/wait", r#"{"event": "whole", "since": -1}"#, "must be a string"),
            ("POST", "/v1/clients", "{}", "needs a `name`"),
        ] {
            let error = route(method, path, "", body.as_bytes()).expect_err(body).to_string();
            assert!(error.contains(said), "{method} {path} {body}: {error}");
        }
    }
}
