//! The names of these properties.

use security::sasl::Mechanism;

pub const AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
pub const FIRST_USERS: &str = "wavetank.scram.credentials";
/// Kafka has it as a property of Java.
pub const JAAS_FILE: &str = "java.security.auth.login.config";

/// Beside those of stores.
pub const NAMES: &[&str] = &[
    "allow.everyone.if.no.acl.found",
    "authorizer.class.name",
    "connection.failed.authentication.delay.ms",
    "connections.max.reauth.ms",
    "controller.quota.window.num",
    "controller.quota.window.size.seconds",
    JAAS_FILE,
    "listener.security.protocol.map",
    "max.connection.creation.rate",
    "max.connections.per.ip.overrides",
    "quota.window.num",
    "quota.window.size.seconds",
    "replication.quota.window.num",
    "replication.quota.window.size.seconds",
    "sasl.enabled.mechanisms",
    "sasl.jaas.config",
    "sasl.login.callback.handler.class",
    "sasl.login.connect.timeout.ms",
    "sasl.login.read.timeout.ms",
    "sasl.login.retry.backoff.max.ms",
    "sasl.login.retry.backoff.ms",
    "sasl.mechanism.controller.protocol",
    "sasl.mechanism.inter.broker.protocol",
    "sasl.oauthbearer.client.credentials.client.id",
    "sasl.oauthbearer.client.credentials.client.secret",
    "sasl.oauthbearer.clock.skew.seconds",
    "sasl.oauthbearer.expected.audience",
    "sasl.oauthbearer.expected.issuer",
    "sasl.oauthbearer.header.urlencode",
    "sasl.oauthbearer.jwks.endpoint.refresh.ms",
    "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms",
    "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms",
    "sasl.oauthbearer.jwks.endpoint.url",
    "sasl.oauthbearer.scope",
    "sasl.oauthbearer.scope.claim.name",
    "sasl.oauthbearer.sub.claim.name",
    "sasl.oauthbearer.token.endpoint.url",
    "sasl.server.callback.handler.class",
    "sasl.server.max.receive.size",
    "security.inter.broker.protocol",
    "ssl.allow.dn.changes",
    "ssl.allow.san.changes",
    "ssl.cipher.suites",
    "ssl.client.auth",
    "ssl.enabled.protocols",
    "ssl.endpoint.identification.algorithm",
    "ssl.principal.mapping.rules",
    "super.users",
    "wavetank.authentication.timeout.ms",
    "wavetank.oauthbearer.unsigned.enable",
    FIRST_USERS,
];

/// Whether a real node acts on a property of security or of quotas.
pub fn acts_on(name: &str) -> bool {
    let common = without_prefix(name);
    NAMES.contains(&common) || is_of_stores(name) || common == "max.connections" && common != name
}

/// Whether a property names or opens a store. These can change while a node runs.
pub fn is_of_stores(name: &str) -> bool {
    let parts = without_prefix(name).strip_prefix("ssl.").and_then(|rest| rest.split_once('.'));
    matches!(
        parts,
        Some(
            ("keystore" | "truststore", "type" | "location" | "password")
                | ("keystore", "key" | "certificate.chain")
                | ("truststore", "certificates")
                | ("key", "password")
        )
    )
}

/// A name without `listener.name.NAME.` and the mechanism behind that.
pub fn without_prefix(name: &str) -> &str {
    let Some((_, rest)) = name.strip_prefix("listener.name.").and_then(|it| it.split_once('.')) else { return name };
    rest.split_once('.').filter(|(first, _)| Mechanism::named(first).is_some()).map_or(rest, |(_, rest)| rest)
}
