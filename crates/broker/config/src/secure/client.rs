//! What a client shows to brokers, and a node to other nodes.

use std::sync::Arc;

use collections::SortedMap;
use runtime::credentials::{Credentials, LoginSource};
use runtime::tls::Encryption;
use security::sasl::{Login, Mechanism};
use security::{Mistake, Properties, Scope};
use transport::client::sasl_login;
use transport::{Platform, Side};

use super::classes::refuse_classes;
use super::modules::{Entry, JAAS, entry, mechanism};
use super::protocol::Protocol;
use super::tokens::Tokens;

/// Reads Kafka's `client.properties`. `None` for PLAINTEXT.
pub fn credentials(properties: &Properties, platform: &Arc<dyn Platform>) -> Result<Option<Arc<Credentials>>, Mistake> {
    let scope = properties.common();
    let is_meant = properties.names().any(|name| name.starts_with("ssl.") || name.starts_with("sasl."));
    let protocol = scope.text("security.protocol").or((!is_meant).then_some("PLAINTEXT")).and_then(Protocol::named);
    let wrong = || {
        scope.mistake(
            "security.protocol",
            "it is missing or unknown",
            "name PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL",
        )
    };
    read(&scope, protocol.ok_or_else(wrong)?, "sasl.mechanism", None, platform)
}

/// A node has the settings of the `listener` that it connects to.
pub(super) fn read(
    scope: &Scope<'_>,
    protocol: Protocol,
    of_mechanism: &str,
    listener: Option<&str>,
    platform: &Arc<dyn Platform>,
) -> Result<Option<Arc<Credentials>>, Mistake> {
    if protocol == Protocol::Plaintext {
        return Ok(None);
    }
    refuse_classes(scope)?;
    let tls = protocol.has_tls().then(|| platform.tls(scope, Side::Client)).transpose()?;
    let logins = protocol.has_sasl().then(|| {
        let mechanism = mechanism(scope, of_mechanism, scope.text(of_mechanism))?;
        logins(scope, listener, mechanism, platform)
    });
    Ok(Some(Credentials::new(tls.map(Encryption::new), logins.transpose()?)))
}

fn logins(
    scope: &Scope<'_>,
    listener: Option<&str>,
    mechanism: Mechanism,
    platform: &Arc<dyn Platform>,
) -> Result<LoginSource, Mistake> {
    let scope = &if listener.is_some() { scope.below(mechanism.name()) } else { scope.clone() };
    refuse_classes(scope)?;
    let options = match entry(scope, listener, mechanism, &**platform)? {
        Entry::Options(options) => options,
        // The properties have all that a token needs.
        Entry::Missing(_) if mechanism == Mechanism::Bearer => SortedMap::new(),
        Entry::Lacking(mistake) | Entry::Missing(mistake) => return Err(mistake),
    };
    if mechanism == Mechanism::Bearer {
        let options = options.iter().map(|(name, value)| (name, value.expose())).collect();
        let tokens = Arc::new(Tokens::new(scope, options, listener.is_none(), platform)?);
        return Ok(LoginSource::Tokens(tokens));
    }
    let missing = || scope.own().mistake(JAAS, "it has no credentials", "add the options `username` and `password`");
    let (user, password) = options.get("username").zip(options.get("password")).ok_or_else(missing)?;
    let login = Arc::new(Login::new(mechanism, user.expose(), password.clone()));
    Ok(LoginSource::Fixed(sasl_login(login)))
}
