//! The settings of a listener with TLS or SASL.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use protocol::Timestamp;
use runtime::lock;
use security::jwt::{KeySet, Rules, UNKNOWN_KEY};
use security::sasl::{Mechanism, Offer};
use security::{Mistake, PrincipalRules, Properties, Scope, Secret};
use transport::server::Authentication;
use transport::{Encryption, Platform, Side};

use super::modules::{JAAS, mechanism, module, refuse_classes};
use super::protocol::Protocol;

const KEYS_URL: &str = "sasl.oauthbearer.jwks.endpoint.url";
const MECHANISMS: &str = "sasl.enabled.mechanisms";

#[non_exhaustive]
pub struct ListenerSecurity {
    /// Without SASL, whose users only a running node knows.
    pub authentication: Authentication,
    pub(super) side: Side,
    pub offers: Vec<Offer>,
    /// Those of PLAIN.
    pub passwords: BTreeMap<String, Secret>,
    pub bearer: Option<Arc<Bearer>>,
}

impl ListenerSecurity {
    pub(super) fn read(
        scope: &Scope<'_>,
        name: &str,
        protocol: Protocol,
        platform: &Arc<dyn Platform>,
    ) -> Result<Self, Mistake> {
        refuse_classes(scope)?;
        let mut authentication = Authentication::default();
        authentication.frame_bytes_max = scope.number("sasl.server.max.receive.size", 524_288)?;
        authentication.failure_delay = ms(scope, "connection.failed.authentication.delay.ms", 100)?;
        authentication.timeout = ms(scope, "wavetank.authentication.timeout.ms", 30_000)?;
        // As in Kafka, the common value is not for listeners with SASL.
        let side = if protocol.has_sasl() { side(&scope.own()) } else { side(scope) }?;
        if protocol.has_tls() {
            let property = "ssl.principal.mapping.rules";
            let rules = PrincipalRules::parse(scope.text(property).unwrap_or("DEFAULT"));
            let rules = rules
                .map_err(|why| scope.mistake(property, why, "the form is RULE:pattern/replacement/[L|U],…,DEFAULT"))?;
            authentication.tls = Some((Encryption::new(platform.tls(scope, side)?), rules));
        }
        let mut listener = Self { authentication, side, offers: Vec::new(), passwords: BTreeMap::new(), bearer: None };
        if protocol.has_sasl() {
            let names = scope.list(MECHANISMS);
            for index in 0..names.len().max(1) {
                let mechanism = mechanism(scope, MECHANISMS, names.get(index).copied())?;
                listener.offer(&scope.below(mechanism.name()), name, mechanism, platform)?;
            }
        }
        Ok(listener)
    }

    fn offer(
        &mut self,
        scope: &Scope<'_>,
        name: &str,
        mechanism: Mechanism,
        platform: &Arc<dyn Platform>,
    ) -> Result<(), Mistake> {
        refuse_classes(scope)?;
        let sections = [&format!("{}.KafkaServer", name.to_lowercase()), "KafkaServer"];
        let options = match module(scope, &sections, mechanism, &**platform) {
            // The other mechanisms need nothing of JAAS.
            Err(_) if mechanism != Mechanism::Plain && scope.own().text(JAAS).is_none() => BTreeMap::new(),
            module => module?.options,
        };
        if mechanism == Mechanism::Bearer {
            let options = options.iter().map(|(name, value)| (name, value.expose())).collect();
            self.bearer = Some(Arc::new(Bearer::read(scope, options, platform)?));
        } else if mechanism == Mechanism::Plain {
            self.passwords.extend(
                options.into_iter().filter_map(|(name, it)| Some((name.strip_prefix("user_")?.to_owned(), it))),
            );
        }
        self.offers.push((mechanism, Some(ms(scope, "connections.max.reauth.ms", 0)?).filter(|it| !it.is_zero())));
        Ok(())
    }
}

fn ms(scope: &Scope<'_>, name: &str, default: u64) -> Result<Duration, Mistake> {
    Ok(Duration::from_millis(scope.number(name, default)?.min(1 << 40)))
}

fn side(scope: &Scope<'_>) -> Result<Side, Mistake> {
    match &*scope.text("ssl.client.auth").unwrap_or("none").to_lowercase() {
        "none" => Ok(Side::Server),
        "requested" => Ok(Side::Mutual { is_required: false }),
        "required" => Ok(Side::Mutual { is_required: true }),
        _ => Err(scope.mistake("ssl.client.auth", "it is unknown", "write required, requested or none")),
    }
}

/// Validates the tokens of a listener.
pub struct Bearer {
    rules: Rules,
    /// The issuer's keys and their URL. `None` if tokens are not signed.
    keys: Option<(Mutex<Arc<KeySet>>, String)>,
    /// Those of JAAS, which may name a trust store for the URL.
    options: Properties,
    platform: Arc<dyn Platform>,
    refresh: Duration,
    lacks_key: AtomicBool,
}

impl Bearer {
    fn read(scope: &Scope<'_>, options: Properties, platform: &Arc<dyn Platform>) -> Result<Self, Mistake> {
        let keys = scope.text(KEYS_URL).map(|url| (Mutex::default(), url.to_owned()));
        if keys.is_none() && !scope.flag("wavetank.oauthbearer.unsigned.enable")? {
            let cure = "name the issuer's keys; or for a test, set wavetank.oauthbearer.unsigned.enable=true";
            return Err(scope.mistake(KEYS_URL, "without it, anybody could write a token", cure));
        }
        let mut rules = Rules::default();
        rules.issuer = scope.text("sasl.oauthbearer.expected.issuer").map(str::to_owned);
        rules.audiences = scope.list("sasl.oauthbearer.expected.audience").into_iter().map(str::to_owned).collect();
        rules.subject_claim = scope.text("sasl.oauthbearer.sub.claim.name").unwrap_or("sub").to_owned();
        rules.skew_ms = i64::from(scope.number("sasl.oauthbearer.clock.skew.seconds", 30_u32)?) * 1_000;
        let refresh = ms(scope, "sasl.oauthbearer.jwks.endpoint.refresh.ms", 3_600_000)?;
        let bearer =
            Self { rules, keys, options, platform: Arc::clone(platform), refresh, lacks_key: AtomicBool::default() };
        bearer.read_keys().map_err(|why| scope.mistake(KEYS_URL, why, "name a JWKS by https://… or file:…"))?;
        Ok(bearer)
    }

    /// May block. After an error the former keys stay.
    pub fn read_keys(&self) -> Result<(), String> {
        let Some((keys, url)) = &self.keys else { return Ok(()) };
        let new = KeySet::parse(&self.platform.download(url, &self.options.common(), None)?)?;
        *lock(keys) = Arc::new(new);
        self.lacks_key.store(false, Ordering::Relaxed);
        Ok(())
    }

    /// Whether keys of this age should be read again.
    pub fn is_stale(&self, age: Duration) -> bool {
        age >= self.refresh || self.lacks_key.load(Ordering::Relaxed)
    }

    pub fn validate(&self, token: &str, now: Timestamp) -> Result<(String, Timestamp), &'static str> {
        let keys = self.keys.as_ref().map(|(keys, _)| Arc::clone(&lock(keys)));
        let outcome = self.rules.validate(token, keys.as_deref(), now);
        self.lacks_key.fetch_or(outcome == Err(UNKNOWN_KEY), Ordering::Relaxed);
        outcome
    }
}
