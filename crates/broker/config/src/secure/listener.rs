//! The settings of a listener with TLS or SASL.

use std::sync::Arc;

use collections::SortedMap;
use runtime::tls::Encryption;
use security::sasl::{Mechanism, Offer};
use security::{Mistake, PrincipalRules, Scope, Secret};
use transport::server::Authentication;
use transport::{Platform, Side};

use super::bearer::Bearer;
use super::classes::refuse_classes;
use super::modules::{Entry, entry, mechanism};
use super::protocol::Protocol;

const REVOCATION: &str = "com.sun.net.ssl.checkRevocation";
const MECHANISMS: &str = "sasl.enabled.mechanisms";

pub struct ListenerSecurity {
    /// Without SASL, whose users only a running node knows.
    pub authentication: Authentication,
    pub(super) side: Side,
    pub offers: Vec<Offer>,
    /// Those of PLAIN.
    pub passwords: SortedMap<String, Secret>,
    pub bearer: Option<Arc<Bearer>>,
    pub(super) warnings: Vec<Mistake>,
}

impl ListenerSecurity {
    pub(super) fn read(
        scope: &Scope<'_>,
        name: &str,
        protocol: Protocol,
        platform: &Arc<dyn Platform>,
    ) -> Result<Self, Mistake> {
        refuse_classes(scope)?;
        let mut authentication = Authentication {
            frame_bytes_max: scope.number("sasl.server.max.receive.size", 524_288)?,
            failure_delay: scope.duration("connection.failed.authentication.delay.ms", 100)?,
            timeout: scope.duration("wavetank.authentication.timeout.ms", 30_000)?,
            ..Authentication::default()
        };
        // As in Kafka, the common value is not for listeners with SASL.
        let side = if protocol.has_sasl() { side(&scope.own()) } else { side(scope) }?;
        if protocol.has_tls() {
            if side != Side::Server
                && platform.java_property(REVOCATION).is_some_and(|it| it.eq_ignore_ascii_case("true"))
            {
                let cause = format!("KAFKA_OPTS has {REVOCATION}, but no list of revoked certificates is read here");
                return Err(scope.mistake("ssl.client.auth", cause, "leave that out, and deny such users by ACLs"));
            }
            let property = "ssl.principal.mapping.rules";
            // As in Kafka, an empty value has no rule, and so takes no certificate.
            let rules = PrincipalRules::parse(scope.given(property).unwrap_or("DEFAULT"));
            let rules = rules.map_err(|why| {
                scope.mistake(property, why.to_string(), "the form is RULE:pattern/replacement/[L|U],…,DEFAULT")
            })?;
            authentication.tls = Some((Encryption::new(platform.tls(scope, side)?), rules));
        }
        let mut listener = Self {
            authentication,
            side,
            offers: Vec::new(),
            passwords: SortedMap::new(),
            bearer: None,
            warnings: Vec::new(),
        };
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
        let options = match entry(scope, Some(name), mechanism, &**platform)? {
            Entry::Options(options) => options,
            Entry::Missing(mistake) if mechanism == Mechanism::Plain => return Err(mistake),
            Entry::Lacking(mut mistake) if mechanism == Mechanism::Plain => {
                mistake.cause += &format!(", so nobody can log in to {name} with it");
                self.warnings.push(mistake);
                SortedMap::new()
            }
            // The other mechanisms need nothing of JAAS.
            Entry::Lacking(_) | Entry::Missing(_) => SortedMap::new(),
        };
        if mechanism == Mechanism::Bearer {
            let options = options.iter().map(|(name, value)| (name, value.expose())).collect();
            let bearer = Bearer::read(scope, options, platform)?;
            self.warnings.extend(bearer.warnings(scope));
            self.bearer = Some(Arc::new(bearer));
        } else if mechanism == Mechanism::Plain {
            self.passwords.extend(
                options.into_iter().filter_map(|(name, it)| Some((name.strip_prefix("user_")?.to_owned(), it))),
            );
        }
        self.offers.push((mechanism, Some(scope.duration("connections.max.reauth.ms", 0)?).filter(|it| !it.is_zero())));
        Ok(())
    }
}

fn side(scope: &Scope<'_>) -> Result<Side, Mistake> {
    // An empty value of a listener must not cancel a common `required`.
    match &*scope.given("ssl.client.auth").unwrap_or("none").to_lowercase() {
        "none" => Ok(Side::Server),
        "requested" => Ok(Side::Mutual { is_required: false }),
        "required" => Ok(Side::Mutual { is_required: true }),
        _ => Err(scope.mistake("ssl.client.auth", "it is empty or unknown", "write required, requested or none")),
    }
}
