//! What an HTTP request to the control port means.

use percent_encoding::percent_decode_str;
use scenario::timers::SECOND;
use scenario::{closest, quoted, units};
use serde_json::{Map, Value};
use sim::control::{Request, Since};

/// The time that a wait takes at most, if the request names none, and the longest that it may name.
const TIMEOUT: u64 = 60 * SECOND;
const TIMEOUT_MAX: u64 = 3_600 * SECOND;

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

/// `path` is what follows the token. `Err` says what is wrong with the request.
pub fn route(method: &str, path: &str, query: &str, body: &[u8]) -> Result<Route, String> {
    let label =
        path.strip_prefix("/v1/faults/").map(|label| percent_decode_str(label).decode_utf8_lossy().into_owned());
    let path = if label.is_some() { "/v1/faults/LABEL" } else { Some(path).filter(|it| !it.is_empty()).unwrap_or("/") };
    let Some((_, methods)) = ROUTES.iter().find(|(known, _)| *known == path) else {
        return Err(unknown("path", path, &ROUTES.iter().map(|(known, _)| *known).collect::<Vec<_>>()));
    };
    if !methods.split(", ").any(|known| known == method) {
        return Err(format!("{path} takes {methods}, not {method}"));
    }
    Ok(Route::Command(match (path, label) {
        (_, Some(label)) if method == "GET" => Request::Hits(label),
        (_, Some(label)) => Request::Heal(label),
        ("/", _) => return Ok(Route::Page),
        ("/v1/events", _) => return since(query).map(Route::Events),
        _ if !query.is_empty() => return Err(format!("{path} takes no query")),
        ("/v1/cluster", _) => Request::Status,
        ("/v1/faults", _) => Request::Fault(toml(&Value::Object(object(body, r#"{"kill": "b1"}"#)?))?),
        ("/v1/wait", _) => wait(&object(body, r#"{"event": "whole"}"#)?)?,
        ("/v1/clients", _) => {
            let fields = object(body, r#"{"name": "billing"}"#)?;
            only(&fields, &["name"])?;
            Request::Client(text(&fields, "name")?.ok_or("a client needs a `name`")?.to_owned())
        }
        ("/v1/verdict", _) => Request::Verdict,
        _ => Request::Export,
    }))
}

fn unknown(what: &str, word: &str, known: &[&str]) -> String {
    let meant = closest(word, known).map(|best| format!("did you mean `{best}`? ")).unwrap_or_default();
    format!("unknown {what} `{word}`: {meant}There are {}", known.join(", "))
}

fn since(query: &str) -> Result<u64, String> {
    let number = if query.is_empty() { Some(0) } else { query.strip_prefix("since=").and_then(|it| it.parse().ok()) };
    number.ok_or_else(|| "the query is like `since=17`, with the number of an event".to_owned())
}

fn object(body: &[u8], example: &str) -> Result<Map<String, Value>, String> {
    serde_json::from_slice(body).map_err(|error| format!("the body must be a JSON object like {example}: {error}"))
}

fn only(fields: &Map<String, Value>, known: &[&str]) -> Result<(), String> {
    fields.keys().find(|key| !known.contains(&key.as_str())).map_or(Ok(()), |key| Err(unknown("key", key, known)))
}

fn text<'a>(fields: &'a Map<String, Value>, key: &str) -> Result<Option<&'a str>, String> {
    let value = fields.get(key).filter(|value| !value.is_null());
    value.map(|value| value.as_str().ok_or_else(|| format!("`{key}` must be a string, not {value}"))).transpose()
}

fn wait(fields: &Map<String, Value>) -> Result<Request, String> {
    only(fields, &["event", "since", "timeout"])?;
    let event = text(fields, "event")?.ok_or("a wait needs an `event`, like `leader_changed(orders/0)` or `whole`")?;
    let since = match fields.get("since").and_then(Value::as_u64) {
        Some(number) => Since::Event(number),
        None => text(fields, "since")?.map_or(Since::Now, |label| Since::Fault(label.to_owned())),
    };
    let timeout_ns = match text(fields, "timeout")?.map(units::duration) {
        None => TIMEOUT,
        Some(Ok(nanos)) if nanos <= TIMEOUT_MAX => nanos,
        Some(Ok(_)) => return Err("`timeout` is at most 1h".to_owned()),
        Some(Err(refusal)) => return Err(format!("`timeout`: {}; a time is like 30s", refusal.title)),
    };
    Ok(Request::Wait { event: event.to_owned(), since, timeout_ns })
}

/// The same value in TOML, on one line and with its keys in their order.
fn toml(value: &Value) -> Result<String, String> {
    let is_bare = |key: &str| !key.is_empty() && key.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    Ok(match value {
        Value::Null => return Err("no key of a fault takes null: leave it out".to_owned()),
        Value::Bool(_) | Value::Number(_) => value.to_string(),
        Value::String(text) => quoted(text),
        Value::Array(list) => format!("[{}]", list.iter().map(toml).collect::<Result<Vec<_>, _>>()?.join(", ")),
        Value::Object(fields) => {
            let field = |(key, value): (&String, _)| {
                Ok(format!("{} = {}", if is_bare(key) { key.clone() } else { quoted(key) }, toml(value)?))
            };
            format!("{{ {} }}", fields.iter().map(field).collect::<Result<Vec<_>, String>>()?.join(", "))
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
        assert_eq!(route("POST", "/v1/faults", "", body), Ok(Route::Command(Request::Fault(keys.to_owned()))));
        let heal = Request::Heal("b1 | b2".to_owned());
        assert_eq!(route("DELETE", "/v1/faults/b1%20%7C%20b2", "", b""), Ok(Route::Command(heal)));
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
            let error = route(method, path, "", body.as_bytes()).expect_err(body);
            assert!(error.contains(said), "{method} {path} {body}: {error}");
        }
    }
}
