//! Reads `force_error`: the requests that get an error, its code, and how many they are.

use protocol::{ApiKey, ErrorCode};

use crate::diagnostic::{Problems, Source, Suggest, code};
use crate::document::Fields;
use crate::fault::error_codes::forced_errors;
use crate::fault::message::{self, MessageTerm};
use crate::fault::trigger;
use crate::units::ParseError;

pub(super) const WORD: &str = "force_error";

/// `force_error`: requests get an error, and have no effect on their broker.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct ForcedError {
    pub requests: MessageTerm,
    pub code: ErrorCode,
    /// How many requests get it; `None` for all, as long as the fault lasts.
    pub times: Option<u64>,
}

impl ForcedError {
    /// The keys in the form of a scenario.
    pub(super) fn arguments(&self) -> Vec<String> {
        let mut keys = vec![format!("code = \"{}\"", self.code)];
        if let Some(times) = self.times {
            keys.push(format!("times = {times}"));
        }
        keys
    }
}

/// Reads which requests get the error.
fn requests(text: &str) -> Result<MessageTerm, ParseError> {
    let error = |title: String| ParseError::new(code::BAD_TERM, 0..text.len(), title);
    let example = "like `Produce app-1 -> leader(orders/0)`";
    let no_api = || error(format!("`{text}` names no API that can get an error")).label(example);
    if crate::term::link(text).is_ok() {
        return Err(no_api());
    }
    let term = message::read_short(text)?;
    if term.apis.is_empty() || term.controller {
        return Err(no_api());
    }
    if term.answers || !term.link.value.one_way {
        return Err(error(format!("`{WORD}` takes requests, from their sender to a node")).label(example));
    }
    if let Some(api) = term.apis.iter().find(|api| forced_errors(**api).is_empty()) {
        let known = ApiKey::ALL.iter().filter(|api| !forced_errors(**api).is_empty());
        let known: Vec<&str> = known.map(|api| api.name()).collect();
        return Err(error(format!("no error can be forced on {api}")).suggest("", "APIs with errors", &known));
    }
    Ok(term)
}

/// With neither `times` nor `for` the next request is meant.
pub(super) fn read(fields: &mut Fields<'_>, problems: &mut Problems, source: &Source) -> Option<ForcedError> {
    let requests = message::of_key(WORD, fields, problems, source, requests);
    let times = trigger::times(fields, problems).map(|times| times.value.unsigned_abs());
    let entry = fields.get("code");
    let node = &fields.require("code", entry, problems)?.node;
    let written = node.value.as_property().unwrap_or_default().to_ascii_uppercase();
    let found = ErrorCode::ALL.iter().find(|it| it.name() == written || it.code().to_string() == written);
    let requests = requests?;
    let apis = &requests.apis;
    let mut possible = forced_errors(*apis.first()?);
    possible.retain(|code| apis.iter().all(|api| forced_errors(*api).contains(code)));
    let names = apis.iter().map(|api| api.name()).collect::<Vec<_>>().join(" and ");
    let title = match found {
        Some(code) if possible.contains(code) => {
            let times = if times.is_none() && !fields.has("for") { Some(1) } else { times };
            return Some(ForcedError { requests, code: *code, times });
        }
        Some(code) => format!("{code} cannot be forced on {names}"),
        None => format!("Kafka has no error `{written}`"),
    };
    let possible = possible.iter().map(|code| code.name());
    problems.error(code::UNKNOWN_WORD, node.span.clone(), title).suggest(
        &written,
        &format!("errors of {names}"),
        possible,
    );
    None
}
