//! What programs need for a cluster with `[security]`: real TLS at their ports, and files with their settings.

use std::collections::BTreeMap;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use collections::SortedSet;
use scenario::{Scenario, Security};
use tempfile::TempDir;
use tls::{Acceptor, Authority, Session};

const AUTHORITY: &str = "authority.pem";
const KEY: &str = "client.pem";

pub struct Secure {
    security: Security,
    /// It is not that of the report, since it has a private key.
    folder: TempDir,
    with_valid_certificate: Acceptor,
    with_expired_certificate: Acceptor,
    /// The hosts whose certificate has expired.
    pub expired: SortedSet<String>,
}

impl Secure {
    pub fn new(scenario: &Scenario, security: &Security) -> io::Result<Self> {
        let authority = Authority::new("wavetank throw-away authority").map_err(io::Error::other)?;
        let trusted = authority.certificate();
        let requires_certificate = security.sasl().is_none() && security.requires_program_certificates;
        let [valid, expired] = [Authority::issue, Authority::issue_expired].map(|issue| {
            let store = issue(&authority, "broker", vec!["127.0.0.1".to_owned(), "localhost".to_owned()]);
            Acceptor::new(&store.map_err(io::Error::other)?, requires_certificate.then_some(&trusted))
        });
        let secure = Self {
            security: security.clone(),
            folder: tempfile::Builder::new()
                .prefix("wavetank-")
                .permissions(PermissionsExt::from_mode(0o700))
                .tempdir()?,
            with_valid_certificate: valid?,
            with_expired_certificate: expired?,
            expired: SortedSet::new(),
        };
        let key = authority.issue("client", Vec::new()).map_err(io::Error::other)?;
        let mut files = vec![(secure.path(AUTHORITY), trusted), (secure.path(KEY), key)];
        for user in scenario.programs.iter().map(|program| security.user_of(&program.name.value)) {
            files.extend(secure.files_of(user).into_iter().zip(secure.properties(user)));
        }
        #[expect(clippy::disallowed_methods, reason = "programs outside the world read them")]
        for (path, text) in files {
            std::fs::write(path, text)?;
        }
        Ok(secure)
    }

    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    fn path(&self, name: &str) -> String {
        self.folder().join(name).display().to_string()
    }

    fn files_of(&self, user: &str) -> [String; 2] {
        ["client", "librdkafka"].map(|kind| self.path(&format!("{user}.{kind}.properties")))
    }

    /// Those of Java's clients, and those of librdkafka.
    fn properties(&self, user: &str) -> [String; 2] {
        let authority = self.path(AUTHORITY);
        let key = self.path(KEY);
        let password = Security::PASSWORD;
        let mut java = format!("security.protocol={}\n", self.security.protocol.name());
        java.extend(self.security.sasl().map(|mechanism| format!("sasl.mechanism={}\n", mechanism.name())));
        let mut native = java.clone();
        if self.security.protocol.has_tls() {
            java += &format!("ssl.truststore.type=PEM\nssl.truststore.location={authority}\n");
            native += &format!("ssl.ca.location={authority}\n");
        }
        if let Some(module) = self.security.sasl().map(|mechanism| mechanism.login_module()) {
            java += &format!("sasl.jaas.config={module} required username=\"{user}\" password=\"{password}\";\n");
            native += &format!("sasl.username={user}\nsasl.password={password}\n");
        } else {
            java += &format!("ssl.keystore.type=PEM\nssl.keystore.location={key}\n");
            native += &format!("ssl.key.location={key}\nssl.certificate.location={key}\n");
        }
        [java, native]
    }

    /// Adds the settings to the environment of a program, and fills in their placeholders.
    pub fn extend(&self, program: &str, env: &mut BTreeMap<String, String>) {
        let user = self.security.user_of(program);
        let [java, native] = self.files_of(user);
        let settings = [
            ("KAFKA_SECURITY_PROTOCOL", "{protocol}", self.security.protocol.name()),
            ("KAFKA_SASL_MECHANISM", "{mechanism}", self.security.mechanism.name()),
            ("KAFKA_SASL_USERNAME", "{user}", user),
            ("KAFKA_SASL_PASSWORD", "{password}", Security::PASSWORD),
            ("KAFKA_SSL_CA_LOCATION", "{authority}", &self.path(AUTHORITY)),
            ("KAFKA_SSL_KEY_LOCATION", "{key}", &self.path(KEY)),
            ("KAFKA_CLIENT_PROPERTIES", "{client_properties}", &java),
            ("KAFKA_LIBRDKAFKA_PROPERTIES", "{librdkafka_properties}", &native),
        ];
        for (variable, placeholder, setting) in settings {
            for value in env.values_mut() {
                *value = value.replace(placeholder, setting);
            }
            env.entry(variable.to_owned()).or_insert_with(|| setting.to_owned());
        }
    }

    /// TLS for a new connection to this broker, if the protocol has it.
    pub fn accept(&self, server: &str) -> io::Result<Option<Session>> {
        if !self.security.protocol.has_tls() {
            return Ok(None);
        }
        let acceptor =
            if self.expired.contains(server) { &self.with_expired_certificate } else { &self.with_valid_certificate };
        acceptor.accept().map(Some)
    }
}
