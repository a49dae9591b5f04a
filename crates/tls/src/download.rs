//! The keys and the tokens of an identity provider, from a file or by HTTP.

use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use percent_encoding::percent_decode_str;
use security::Scope;
use ureq::Agent;
use ureq::tls::{Certificate, RootCerts, TlsConfig};

use crate::store;

const TIMEOUT: Duration = Duration::from_secs(10);

pub fn get(url: &str, scope: &Scope<'_>, grant: Option<[&str; 3]>) -> Result<Vec<u8>, String> {
    if let Some(path) = url.strip_prefix("file:") {
        let bytes = store::read(&percent_decode_str(path.strip_prefix("//").unwrap_or(path)).decode_utf8_lossy())?;
        return Ok(problem::decode(&bytes)?.text.into());
    }
    let roots = store::trusted_or_common(scope).map_err(|mistake| mistake.to_string())?;
    let tls = TlsConfig::builder()
        .root_certs(RootCerts::from(roots.iter().map(|der| Certificate::from_der(der).to_owned())))
        .unversioned_rustls_crypto_provider(Arc::new(crate::endpoint::cryptography()));
    let config = Agent::config_builder().tls_config(tls.build()).timeout_global(Some(TIMEOUT));
    let agent: Agent = config.proxy(None).max_redirects(0).build().into();
    let response = match grant {
        None => agent.get(url).call(),
        Some([id, secret, scope]) => agent
            .post(url)
            .header("Authorization", format!("Basic {}", STANDARD.encode(format!("{id}:{secret}"))))
            .send_form(
                [("grant_type", "client_credentials"), ("scope", scope)].into_iter().filter(|it| !it.1.is_empty()),
            ),
    };
    let body = response.and_then(|mut it| it.body_mut().with_config().limit(store::BYTES_MAX).read_to_vec());
    body.map_err(|error| problem::secret::hide(&error.to_string()))
}
