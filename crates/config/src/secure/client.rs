//! What a client shows to brokers, and a node to other nodes.

use std::future::ready;
use std::sync::{Arc, Mutex};

use protocol::Timestamp;
use runtime::{Env, lock};
use security::jaas::Module;
use security::sasl::{Login, Mechanism};
use security::{Mistake, Properties, Scope, Secret, jwt};
use transport::client::{Credentials, Logins};
use transport::{Encryption, Platform, Side};

use super::modules::{JAAS, mechanism, module, refuse_classes};
use super::protocol::Protocol;

const TOKEN_URL: &str = "sasl.oauthbearer.token.endpoint.url";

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
        match listener.map(|name| format!("{}.KafkaServer", name.to_lowercase())) {
            Some(own) => logins(&scope.below(mechanism.name()), &[&own, "KafkaServer"], mechanism, platform),
            None => logins(scope, &["KafkaClient"], mechanism, platform),
        }
    });
    Ok(Some(Credentials::new(tls.map(Encryption::new), logins.transpose()?)))
}

fn logins(
    scope: &Scope<'_>,
    sections: &[&str],
    mechanism: Mechanism,
    platform: &Arc<dyn Platform>,
) -> Result<Logins, Mistake> {
    refuse_classes(scope)?;
    let module = module(scope, sections, mechanism, &**platform)?;
    if mechanism == Mechanism::Bearer {
        let tokens = Arc::new(Tokens::new(scope, &module, platform)?);
        return Ok(Box::new(move |env| Box::pin(Arc::clone(&tokens).login(env.clone()))));
    }
    let missing = || scope.own().mistake(JAAS, "it has no login", "add the options `username` and `password`");
    let (user, password) = module.options.get("username").zip(module.options.get("password")).ok_or_else(missing)?;
    let login = Arc::new(Login::new(mechanism, user.expose(), password.clone()));
    Ok(Box::new(move |_| Box::pin(ready(Ok(Arc::clone(&login))))))
}

/// Tokens from a file, or by the grant `client_credentials`.
struct Tokens {
    platform: Arc<dyn Platform>,
    url: String,
    /// Those of JAAS.
    options: Properties,
    /// With the time at which half of its life is over.
    last: Mutex<Option<(Arc<Login>, Timestamp)>>,
}

impl Tokens {
    /// The options of a grant, each with the property that wins over it.
    const GRANT: [(&str, &str); 3] = [
        ("clientId", "sasl.oauthbearer.client.credentials.client.id"),
        ("clientSecret", "sasl.oauthbearer.client.credentials.client.secret"),
        ("scope", "sasl.oauthbearer.scope"),
    ];

    fn new(scope: &Scope<'_>, module: &Module, platform: &Arc<dyn Platform>) -> Result<Self, Mistake> {
        let missing = || scope.mistake(TOKEN_URL, "it is missing", "name where tokens come from: https://… or file:…");
        let url = scope.text(TOKEN_URL).ok_or_else(missing)?.to_owned();
        let options = module.options.iter().map(|(name, value)| (name.as_str(), value.expose()));
        let options =
            options.chain(Self::GRANT.into_iter().filter_map(|(option, name)| Some((option, scope.text(name)?))));
        Ok(Self { platform: Arc::clone(platform), url, options: options.collect(), last: Mutex::default() })
    }

    async fn login(self: Arc<Self>, env: Env) -> Result<Arc<Login>, String> {
        let now = env.now().wall;
        env.in_background(async move {
            let mut last = lock(&self.last);
            let fresh = last.take().filter(|(_, until)| now < *until).map_or_else(|| self.fetch(now), Ok)?;
            Ok(Arc::clone(&last.insert(fresh).0))
        })
        .await
    }

    fn fetch(&self, now: Timestamp) -> Result<(Arc<Login>, Timestamp), String> {
        let options = self.options.common();
        let option = |name| options.text(name).unwrap_or_default();
        let body = self.platform.download(&self.url, &options, Some(Self::GRANT.map(|(name, _)| option(name))));
        let token = jwt::access_token(&body.map_err(|why| format!("{TOKEN_URL}: {why}"))?).unwrap_or_default();
        let end = jwt::expiry(&token).ok_or(format!("{TOKEN_URL} gives no JWT with `exp`"))?;
        let mut login = Login::new(Mechanism::Bearer, "", Secret::new(token));
        for name in self.options.names() {
            name.strip_prefix("extension_").into_iter().for_each(|extension| login.extend(extension, option(name)));
        }
        Ok((Arc::new(login), Timestamp(now.0.midpoint(end.0))))
    }
}
