//! The tokens of a client: from a file, from a command, or by the grant `client_credentials`.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use protocol::Timestamp;
use runtime::credentials::{SaslError, SaslLogin, TokenSource};
use runtime::lock;
use security::jwt::Issued;
use security::sasl::{Login, Mechanism};
use security::{Mistake, Properties, Scope, Secret};
use transport::client::{TokenError, sasl_login};
use transport::{Download, Grant, Platform, Retries};

use super::classes::OTHER_TOKENS;

const URL: &str = "sasl.oauthbearer.token.endpoint.url";
const COMMAND: &str = "wavetank.oauthbearer.token.command";

/// After an error the source is left alone for so long, however many connections need a token.
const AFTER_ERROR_MS: i64 = 1_000;
/// A token that does not tell its end is used for so long before the source is asked again.
const UNKNOWN_LIFE_MS: i64 = 5_000;

pub struct Tokens {
    platform: Arc<dyn Platform>,
    source: Source,
    /// Those of JAAS.
    options: Properties,
    retries: Retries,
    timeout: Duration,
    state: Mutex<State>,
}

enum Source {
    Url { url: String, grant: Grant },
    Command(String),
}

struct State {
    /// The newest token.
    held: Option<Held>,
    /// Why the last fetch has failed.
    error: Option<Arc<TokenError>>,
    /// In milliseconds of the wall clock.
    fetch_at: i64,
}

struct Held {
    login: Arc<Login>,
    end: Option<Timestamp>,
}

impl Tokens {
    /// A node runs no command, since its properties can be read through DescribeConfigs.
    pub fn new(
        scope: &Scope<'_>,
        options: Properties,
        may_run_command: bool,
        platform: &Arc<dyn Platform>,
    ) -> Result<Self, Mistake> {
        for property in ["sasl.oauthbearer.assertion.file", "sasl.oauthbearer.assertion.claim.iss"] {
            if scope.text(property).is_some() {
                return Err(scope.mistake(property, "assertions (RFC 7523) are not supported", OTHER_TOKENS));
            }
        }
        let source = match (scope.text(COMMAND), scope.text(URL)) {
            (Some(command), None) if may_run_command => Source::Command(command.to_owned()),
            (Some(_), Some(_)) => return Err(scope.mistake(COMMAND, format!("{URL} is set too"), "leave one out")),
            (_, Some(url)) => Source::Url { url: url.to_owned(), grant: grant(scope, &options.common())? },
            (_, None) => {
                let fix = format!("name where tokens come from: https://… or file:…, or in a client {COMMAND}");
                return Err(scope.mistake(URL, "it is missing", fix));
            }
        };
        let retries = Retries {
            first_pause: scope.duration("sasl.login.retry.backoff.ms", 100)?,
            within: scope.duration("sasl.login.retry.backoff.max.ms", 10_000)?,
        };
        let timeout = scope.duration("sasl.login.connect.timeout.ms", 0)?
            + scope.duration("sasl.login.read.timeout.ms", 10_000)?;
        let state = Mutex::new(State { held: None, error: None, fetch_at: i64::MIN });
        Ok(Self { platform: Arc::clone(platform), source, options, retries, timeout, state })
    }

    /// May block. A new token is fetched at half of the last one's life, which serves until its end if that fails.
    fn current(&self, clock: impl Fn() -> Timestamp) -> Result<Arc<Login>, Arc<TokenError>> {
        let mut state = lock(&self.state);
        if state.fetch_at <= clock().0 {
            // While a token is left, no connection waits for a second attempt.
            let retries = if state.usable(clock()).is_some() { Retries::default() } else { self.retries };
            let fetched = self.fetch(retries);
            let now = clock();
            match fetched {
                Ok(issued) => {
                    let end = issued.end(now);
                    let fetch_at = end.map_or(now.0 + UNKNOWN_LIFE_MS, |end| now.0.midpoint(end.0));
                    let held = Held { login: Arc::new(self.login_with(issued.token)), end };
                    *state = State { held: Some(held), error: None, fetch_at };
                }
                Err(why) => {
                    if state.error.is_none() && state.usable(now).is_some() {
                        tracing::warn!("cannot refresh the token, so the current one is used until it expires: {why}");
                    }
                    state.error = Some(Arc::new(why));
                    state.fetch_at = now.0 + AFTER_ERROR_MS;
                }
            }
        }
        match (&state.held, &state.error) {
            // The broker judges a token that was just fetched, by its own clock.
            (Some(held), None) => Ok(Arc::clone(&held.login)),
            (_, Some(error)) => state.usable(clock()).ok_or_else(|| Arc::clone(error)),
            (None, None) => unreachable!("the first call fetches, and each fetch leaves a token or an error"),
        }
    }

    fn fetch(&self, retries: Retries) -> Result<Issued, TokenError> {
        let (property, body) = match &self.source {
            Source::Url { url, grant } => {
                let download =
                    Download { url, tls: self.options.common(), grant: Some(grant), retries, timeout: self.timeout };
                let body = self.platform.download(&download);
                (URL, body.map_err(|error| TokenError::Download { property: URL, error })?)
            }
            Source::Command(command) => {
                let output = self.platform.output_of(command, self.timeout);
                (COMMAND, output.map_err(|error| TokenError::Command { property: COMMAND, error })?)
            }
        };
        Issued::parse(&body).map_err(|error| TokenError::Response { property, error })
    }

    fn login_with(&self, token: Secret) -> Login {
        let mut login = Login::new(Mechanism::Bearer, "", token);
        for name in self.options.names() {
            if let Some(extension) = name.strip_prefix("extension_") {
                login.extend(extension, self.options.common().text(name).unwrap_or_default());
            }
        }
        login
    }
}

impl State {
    fn usable(&self, now: Timestamp) -> Option<Arc<Login>> {
        let held = self.held.as_ref()?;
        if held.end.is_some_and(|end| end <= now) { None } else { Some(Arc::clone(&held.login)) }
    }
}

/// A property wins over its option of JAAS.
fn grant(scope: &Scope<'_>, options: &Scope<'_>) -> Result<Grant, Mistake> {
    let value = |property, option| scope.text(property).or(options.text(option)).map(str::to_owned);
    Ok(Grant {
        client_id: value("sasl.oauthbearer.client.credentials.client.id", "clientId").unwrap_or_default(),
        client_secret: Secret::new(
            value("sasl.oauthbearer.client.credentials.client.secret", "clientSecret").unwrap_or_default(),
        ),
        scope: value("sasl.oauthbearer.scope", "scope"),
        encodes_header: scope.flag("sasl.oauthbearer.header.urlencode")?,
    })
}

impl TokenSource for Tokens {
    fn login(&self, clock: &dyn Fn() -> Timestamp) -> Result<Arc<dyn SaslLogin>, SaslError> {
        match self.current(clock) {
            Ok(login) => Ok(sasl_login(login)),
            Err(error) => Err(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use transport::CommandError;

    use super::*;

    /// Gives these outputs of the command, one after the other. For `None` it fails.
    struct Outputs(Mutex<VecDeque<Option<&'static str>>>);

    impl Platform for Outputs {
        fn output_of(&self, _: &str, _: Duration) -> Result<Vec<u8>, CommandError> {
            let output = lock(&self.0).pop_front().expect("the source is asked no more often");
            output.map(Vec::from).ok_or_else(|| CommandError::Start(std::io::Error::other("down")))
        }
    }

    /// The token or the last word of the error at each of these times, in milliseconds.
    fn logins(outputs: &[Option<&'static str>], times: &[i64]) -> Vec<String> {
        let platform: Arc<dyn Platform> = Arc::new(Outputs(Mutex::new(outputs.iter().copied().collect())));
        let properties = Properties::from_iter([(COMMAND, "c")]);
        let tokens = Tokens::new(&properties.common(), Properties::default(), true, &platform).unwrap();
        let last_word = |text: String| text.trim_end_matches('\x01').rsplit(' ').next().unwrap().to_owned();
        let outcomes = times
            .iter()
            .map(|ms| tokens.current(|| Timestamp(*ms)).map_or_else(|why| why.to_string(), |it| it.begin(0).1));
        outcomes.map(last_word).collect()
    }

    #[test]
    fn a_token_serves_until_its_end_while_its_source_fails() {
        let outputs = [Some(r#"{"access_token": "a", "expires_in": 30}"#), None, None, None, Some("b")];
        let times = [0, 14_999, 15_000, 15_999, 29_000, 30_000, 30_999, 31_000];
        assert_eq!(logins(&outputs, &times), ["a", "a", "a", "a", "a", "down", "down", "b"]);
    }

    #[test]
    fn a_token_without_an_end_is_fetched_again_soon_and_kept_after_an_error() {
        assert_eq!(logins(&[Some("a\n"), Some("b"), None], &[0, 4_999, 5_000, 99_000]), ["a", "a", "b", "b"]);
    }
}
