//! How a listener validates tokens.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use protocol::Timestamp;
use runtime::lock;
use security::jwt::{InvalidToken, KeySet, KeySetError, Rules};
use security::{Mistake, Properties, Scope};
use transport::{Download, DownloadError, Platform, Retries};

const KEYS_URL: &str = "sasl.oauthbearer.jwks.endpoint.url";
const ISSUER: &str = "sasl.oauthbearer.expected.issuer";
const AUDIENCE: &str = "sasl.oauthbearer.expected.audience";

/// For one request for the issuer's keys.
const TIMEOUT: Duration = Duration::from_secs(10);

pub struct Bearer {
    rules: Rules,
    /// `None` if tokens are not signed.
    issuer: Option<Issuer>,
    /// Those of JAAS, which may name a trust store for the URL.
    options: Properties,
    platform: Arc<dyn Platform>,
    refresh: Duration,
    lacks_key: AtomicBool,
}

struct Issuer {
    url: String,
    keys: Mutex<Arc<KeySet>>,
}

/// Why the issuer's keys were not read.
#[derive(Debug, thiserror::Error)]
pub enum KeysError {
    #[error(transparent)]
    Download(#[from] DownloadError),
    #[error(transparent)]
    Parse(#[from] KeySetError),
}

impl Bearer {
    pub(super) fn read(scope: &Scope<'_>, options: Properties, platform: &Arc<dyn Platform>) -> Result<Self, Mistake> {
        let issuer = scope.text(KEYS_URL).map(|url| Issuer { url: url.to_owned(), keys: Mutex::default() });
        let mut rules = Rules {
            issuer: scope.text(ISSUER).map(str::to_owned),
            audiences: scope.list(AUDIENCE).into_iter().map(str::to_owned).collect(),
            subject_claim: claim(scope, "sasl.oauthbearer.sub.claim.name", "sub")?,
            scope_claim: claim(scope, "sasl.oauthbearer.scope.claim.name", "scope")?,
            skew_ms: i64::from(scope.number("sasl.oauthbearer.clock.skew.seconds", 30_u32)?) * 1_000,
            ..Rules::default()
        };
        if issuer.is_none() {
            if !scope.flag("wavetank.oauthbearer.unsigned.enable")? {
                let fix = "set the issuer's JWKS URL; or for a test, set wavetank.oauthbearer.unsigned.enable=true";
                return Err(scope.mistake(KEYS_URL, "without it, anybody could forge a token", fix));
            }
            read_unsigned(&options.common(), &mut rules)?;
        }
        let refresh = scope.duration("sasl.oauthbearer.jwks.endpoint.refresh.ms", 3_600_000)?;
        let retries = Retries {
            first_pause: scope.duration("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", 100)?,
            within: scope.duration("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", 10_000)?,
        };
        let platform = Arc::clone(platform);
        let bearer = Self { rules, issuer, options, platform, refresh, lacks_key: AtomicBool::default() };
        bearer
            .fetch_keys(retries)
            .map_err(|why| scope.mistake(KEYS_URL, why.to_string(), "it must give the issuer's keys as a JWKS"))?;
        Ok(bearer)
    }

    /// What an operator should set, and has not.
    pub(super) fn warnings(&self, scope: &Scope<'_>) -> Vec<Mistake> {
        let mut warnings = Vec::new();
        if self.issuer.is_some() && self.rules.audiences.is_empty() {
            let cause = "it is not set, so tokens with `aud` are refused and tokens without `aud` are accepted";
            warnings.push(scope.mistake(AUDIENCE, cause, "name the audience that tokens for this cluster have"));
        }
        if self.issuer.is_some() && self.rules.issuer.is_none() {
            let cause = "it is not set, so tokens of any issuer that signs with these keys are accepted";
            warnings.push(scope.mistake(ISSUER, cause, "name the `iss` that tokens for this cluster have"));
        }
        warnings
    }

    /// May block. After an error the former keys stay.
    pub fn read_keys(&self) -> Result<(), KeysError> {
        self.fetch_keys(Retries::default())
    }

    fn fetch_keys(&self, retries: Retries) -> Result<(), KeysError> {
        let Some(Issuer { url, keys }) = &self.issuer else { return Ok(()) };
        let download = Download { url, tls: self.options.common(), grant: None, retries, timeout: TIMEOUT };
        let new = KeySet::parse(&self.platform.download(&download)?)?;
        *lock(keys) = Arc::new(new);
        self.lacks_key.store(false, Ordering::Relaxed);
        Ok(())
    }

    /// Whether keys of this age should be read again.
    pub fn is_stale(&self, age: Duration) -> bool {
        age >= self.refresh || self.lacks_key.load(Ordering::Relaxed)
    }

    pub fn validate(&self, token: &str, now: Timestamp) -> Result<(String, Timestamp), InvalidToken> {
        let keys = self.issuer.as_ref().map(|issuer| Arc::clone(&lock(&issuer.keys)));
        let outcome = self.rules.validate(token, keys.as_deref(), now);
        self.lacks_key.fetch_or(outcome == Err(InvalidToken::UnknownKey), Ordering::Relaxed);
        outcome
    }
}

fn claim(scope: &Scope<'_>, property: &str, default: &str) -> Result<String, Mistake> {
    match scope.given(property).unwrap_or(default) {
        "" => Err(scope.mistake(property, "it is empty", format!("name a claim, or leave it out for `{default}`"))),
        name => Ok(name.to_owned()),
    }
}

/// Kafka has the rules for tokens without a signature as options of JAAS.
fn read_unsigned(options: &Scope<'_>, rules: &mut Rules) -> Result<(), Mistake> {
    if let Some(claim) = options.text("unsecuredValidatorPrincipalClaimName") {
        rules.subject_claim = claim.to_owned();
    }
    if let Some(claim) = options.text("unsecuredValidatorScopeClaimName") {
        rules.scope_claim = claim.to_owned();
    }
    let scopes = options.text("unsecuredValidatorRequiredScope").unwrap_or_default();
    rules.scopes = scopes.split_whitespace().map(str::to_owned).collect();
    rules.skew_ms = options.number("unsecuredValidatorAllowableClockSkewMs", 0_u32)?.into();
    Ok(())
}
