//! Mechanisms, their entries of JAAS, and Java classes that would change them.

use security::jaas::{self, Module};
use security::sasl::Mechanism;
use security::{Mistake, Scope};
use transport::Platform;

use super::names::JAAS_FILE;

pub const JAAS: &str = "sasl.jaas.config";

/// The mechanism that a property names. Kafka's default is GSSAPI.
pub fn mechanism(scope: &Scope<'_>, property: &str, name: Option<&str>) -> Result<Mechanism, Mistake> {
    name.and_then(Mechanism::named).ok_or_else(|| {
        let cause = format!("{} is not supported", name.unwrap_or("Kafka's default, GSSAPI (Kerberos),"));
        scope.mistake(property, cause, "name PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER")
    })
}

/// The entry for a mechanism: its own property, or else from the first of these sections that the file has.
pub fn module(
    scope: &Scope<'_>,
    sections: &[&str],
    mechanism: Mechanism,
    platform: &dyn Platform,
) -> Result<Module, Mistake> {
    let class = mechanism.login_module();
    let cure = format!(
        "an entry is `CLASS required NAME=\"VALUE\" …;`, in a file within `SECTION {{ … }};`. CLASS is {class}. \
         In a property, each line but the last ends with ` \\`"
    );
    let own = scope.own();
    let (source, property, modules) = match (own.text(JAAS), scope.text(JAAS_FILE)) {
        (Some(text), _) => (&own, JAAS, jaas::module(text).map(|module| vec![module])),
        (None, Some(path)) => {
            let file = platform.read_text(path).and_then(|text| jaas::sections(&text));
            let missing = format!("the file has no section {}", sections.join(" or "));
            (
                scope,
                JAAS_FILE,
                file.and_then(|mut file| sections.iter().find_map(|name| file.remove(*name)).ok_or(missing)),
            )
        }
        (None, None) => (&own, JAAS, Err("it is missing".to_owned())),
    };
    let of_class = |all: Vec<Module>| {
        all.into_iter().find(|it| it.class == class).ok_or(format!("it lacks the login module of {}", mechanism.name()))
    };
    modules.and_then(of_class).map_err(|cause| source.mistake(property, cause, cure))
}

/// A class that is not Kafka's own would decide who gets in.
pub fn refuse_classes(scope: &Scope<'_>) -> Result<(), Mistake> {
    const PROPERTIES: [&str; 8] = [
        "principal.builder.class",
        "sasl.client.callback.handler.class",
        "sasl.login.callback.handler.class",
        "sasl.login.class",
        "sasl.oauthbearer.jwt.retriever.class",
        "sasl.oauthbearer.jwt.validator.class",
        "sasl.server.callback.handler.class",
        "ssl.engine.factory.class",
    ];
    let is_foreign =
        |name: &&str| scope.text(name).is_some_and(|class| !class.starts_with("org.apache.kafka.common.security."));
    PROPERTIES.into_iter().find(is_foreign).map_or(Ok(()), |name| {
        Err(scope.mistake(
            name,
            "it names a Java class, and Java classes do not run here",
            "leave it out if Kafka's own conduct will do",
        ))
    })
}
