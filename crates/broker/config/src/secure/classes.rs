//! Properties that name code in Java, which would decide who gets in.

use security::{Mistake, Scope};

const PACKAGE: &str = "org.apache.kafka.common.security.";

/// Each with those classes of Kafka whose behaviour is built in. A class of a user may be in Kafka's package, too.
const BUILT_IN: [(&str, &[&str]); 8] = [
    ("principal.builder.class", &["DefaultKafkaPrincipalBuilder"]),
    ("sasl.client.callback.handler.class", &["SaslClientCallbackHandler", "OAuthBearerSaslClientCallbackHandler"]),
    (
        "sasl.login.callback.handler.class",
        &[
            "AbstractLogin$DefaultLoginCallbackHandler",
            "OAuthBearerLoginCallbackHandler",
            "OAuthBearerUnsecuredLoginCallbackHandler",
        ],
    ),
    ("sasl.login.class", &["DefaultLogin", "OAuthBearerRefreshingLogin"]),
    (RETRIEVER, &["ClientCredentialsJwtRetriever", "DefaultJwtRetriever", "FileJwtRetriever"]),
    ("sasl.oauthbearer.jwt.validator.class", &["BrokerJwtValidator", "ClientJwtValidator", "DefaultJwtValidator"]),
    (
        "sasl.server.callback.handler.class",
        &[
            "OAuthBearerUnsecuredValidatorCallbackHandler",
            "OAuthBearerValidatorCallbackHandler",
            "PlainServerCallbackHandler",
            "ScramServerCallbackHandler",
        ],
    ),
    ("ssl.engine.factory.class", &["CommonNameLoggingSslEngineFactory", "DefaultSslEngineFactory"]),
];

const RETRIEVER: &str = "sasl.oauthbearer.jwt.retriever.class";
const TRUST_MANAGER: &str = "ssl.trustmanager.algorithm";

pub(crate) const OTHER_TOKENS: &str = "leave it out, and get the token from a `file:` URL, or in a client from \
    wavetank.oauthbearer.token.command; for MSK's IAM also set sasl.mechanism=OAUTHBEARER";

pub(crate) fn refuse_classes(scope: &Scope<'_>) -> Result<(), Mistake> {
    for (property, built_in) in BUILT_IN {
        let Some(class) = scope.text(property) else { continue };
        if class.starts_with(PACKAGE) && class.rsplit('.').next().is_some_and(|name| built_in.contains(&name)) {
            continue;
        }
        let gets_tokens =
            property == RETRIEVER || property.starts_with("sasl.login.") || property.starts_with("sasl.client.");
        let fix =
            if gets_tokens { OTHER_TOKENS } else { "remove the property if Kafka's default behaviour is sufficient" };
        return Err(scope.mistake(property, "it names a Java class, and Java classes do not run here", fix));
    }
    match &*scope.text(TRUST_MANAGER).unwrap_or("PKIX").to_uppercase() {
        "PKIX" | "SUNPKIX" | "SUNX509" | "X509" | "X.509" => Ok(()),
        _ => Err(scope.mistake(
            TRUST_MANAGER,
            "it names a provider in Java, and those do not run here",
            "remove the property if validation against the trust store is sufficient",
        )),
    }
}
