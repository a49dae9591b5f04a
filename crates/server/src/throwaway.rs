//! `--secure`: a throw-away authority, a certificate and a user, in files beside the data.

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use broker::config::secure::{AUTHORIZER, JAAS_FILE};
use runtime::os::host_name;
use security::sasl::Mechanism;
use tls::{Authority, random_password};

use crate::arguments::Arguments;
use crate::settle::{self, DATA, FileError};

const AUTHORITY: &str = "authority.pem";
const NODE: &str = "node.pem";
const JAAS: &str = "jaas.conf";
const CLIENT: &str = "client.properties";
const LIBRDKAFKA: &str = "librdkafka.properties";

/// Why the files can neither be made nor used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PrepareError {
    #[error(transparent)]
    NoAbsolutePath(io::Error),
    #[error(transparent)]
    Config(#[from] FileError),
    #[error("--secure: {}: {error}", folder.display())]
    Make { folder: PathBuf, error: io::Error },
    #[error("--secure: {missing} is missing; for new files, remove {} beside it", present.join(", "))]
    Incomplete { missing: String, present: Vec<&'static str> },
}

/// Makes the files unless they exist. Returns the properties of the nodes, and what to tell the user.
pub(crate) fn prepare(arguments: &Arguments) -> Result<(Vec<String>, String), PrepareError> {
    let folder = std::path::absolute(arguments.data.as_deref().unwrap_or(Path::new(DATA)))
        .map_err(PrepareError::NoAbsolutePath)?;
    let path = |name: &str| folder.join(name).display().to_string();
    let (present, missing): (Vec<_>, Vec<_>) =
        [AUTHORITY, NODE, JAAS, CLIENT, LIBRDKAFKA].into_iter().partition(|it| folder.join(it).exists());
    if present.is_empty() {
        let named = settle::advertised_address(arguments)?
            .into_iter()
            .chain(arguments.listen.clone())
            .map(|it| it.host.to_string());
        let hosts = ["localhost", "127.0.0.1", "::1"].map(str::to_owned).into_iter().chain([host_name()]).chain(named);
        make(&folder, hosts.filter(|host| !host.is_empty()).collect())
            .map_err(|error| PrepareError::Make { folder: folder.clone(), error })?;
    } else if let Some(name) = missing.iter().find(|name| [AUTHORITY, NODE, JAAS].contains(name)) {
        return Err(PrepareError::Incomplete { missing: path(name), present });
    }
    let sets = [
        ("listener.security.protocol.map", "PLAINTEXT:SASL_SSL,CONTROLLER:SASL_SSL"),
        ("ssl.keystore.location", &path(NODE)),
        ("ssl.truststore.location", &path(AUTHORITY)),
        (JAAS_FILE, &path(JAAS)),
        ("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"),
        ("sasl.mechanism.inter.broker.protocol", "PLAIN"),
        ("sasl.mechanism.controller.protocol", "PLAIN"),
        ("authorizer.class.name", AUTHORIZER),
        ("super.users", "User:admin;User:node"),
    ];
    let told =
        format!("credentials of the user admin:\n  --command-config {}\n  kcat -F {}", path(CLIENT), path(LIBRDKAFKA));
    Ok((sets.iter().map(|(name, value)| format!("{name}={value}")).collect(), told))
}

fn make(folder: &Path, hosts: Vec<String>) -> io::Result<()> {
    let authority = Authority::new("wavetank throw-away authority").map_err(io::Error::other)?;
    let admin = random_password();
    let node = random_password();
    let module = Mechanism::Plain.login_module();
    let trusted = folder.join(AUTHORITY).display().to_string();
    let client = "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN";
    let login = |user, password| format!(r#"{module} required username="{user}" password="{password}""#);
    let stores = format!("ssl.truststore.type=PEM\nssl.truststore.location={}", trusted.replace('\\', "/"));
    let users = format!(r#"user_node="{node}" user_admin="{admin}""#);
    let files = [
        (AUTHORITY, authority.certificate()),
        (NODE, authority.issue("node", hosts).map_err(io::Error::other)?),
        (JAAS, format!("KafkaServer {{\n  {}\n  {users};\n}};\n", login("node", &node))),
        (CLIENT, format!("{client}\n{stores}\nsasl.jaas.config={};\n", login("admin", &admin))),
        (LIBRDKAFKA, format!("{client}\nssl.ca.location={trusted}\nsasl.username=admin\nsasl.password={admin}\n")),
    ];
    std::fs::create_dir_all(folder)?;
    let mut options = std::fs::OpenOptions::new();
    options.write(true).create_new(true);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    files.iter().try_for_each(|(name, text)| options.open(folder.join(name))?.write_all(text.as_bytes()))
}
