//! Requests to the issuer, which are repeated after an error that may pass.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use problem::secret;
use serde_json::Value;
use transport::{Download, DownloadError, Grant, ReadError, Side};
use ureq::http::StatusCode;
use ureq::unversioned::resolver::DefaultResolver;
use ureq::unversioned::transport::{Connector as _, TcpConnector};
use ureq::{Agent, Error};

use super::https::Https;
use crate::causes::explained;
use crate::endpoint::Endpoint;
use crate::store;

const REDIRECTS_MAX: u32 = 5;

/// The most letters of the issuer's reason in a message.
const REASON_MAX: usize = 300;

/// What Java's URLEncoder encodes.
const OF_FORMS: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'*');

#[expect(clippy::disallowed_methods, clippy::disallowed_types, reason = "TLS and tokens lie below the seam")]
pub fn download(download: &Download<'_>) -> Result<Vec<u8>, DownloadError> {
    if download.url.starts_with("file:") {
        let text = store::read_text(download.url)
            .and_then(|decoded| decoded.into_valid_text().map_err(|error| ReadError::NotText(error.into())))
            .map_err(|error| DownloadError::File { url: download.url.to_owned(), error })?;
        return Ok(text.into());
    }
    let agent = agent(download);
    let first = std::time::Instant::now();
    let mut pause = download.retries.first_pause;
    loop {
        let error = match attempt(&agent, download) {
            Ok(body) => return Ok(body),
            Err(error) => error,
        };
        let left = download.retries.within.saturating_sub(first.elapsed());
        if !may_pass(&error) || left.is_zero() || pause.is_zero() {
            return Err(error);
        }
        std::thread::sleep(pause.min(left));
        pause *= 2;
    }
}

fn agent(download: &Download<'_>) -> Agent {
    let config = Agent::config_builder()
        .timeout_global(Some(download.timeout))
        .proxy(None)
        .http_status_as_error(false)
        // A client's secret goes only where the configuration says, and no redirect leads out of TLS.
        .max_redirects(if download.grant.is_some() { 0 } else { REDIRECTS_MAX })
        .https_only(download.url.to_ascii_lowercase().starts_with("https:"));
    let endpoint = Endpoint::new(&download.tls, Side::Client).map(Arc::new);
    Agent::with_parts(config.build(), TcpConnector::default().chain(Https(endpoint)), DefaultResolver::default())
}

fn attempt(agent: &Agent, download: &Download<'_>) -> Result<Vec<u8>, DownloadError> {
    let mut response = match download.grant {
        None => agent.get(download.url).call().map_err(classify)?,
        Some(grant) => {
            let mut form = vec![("grant_type", "client_credentials")];
            form.extend(grant.scope.as_deref().map(|scope| ("scope", scope)));
            let request = agent.post(download.url).header("Accept", "application/json");
            request.header("Authorization", authorization(grant)).send_form(form).map_err(classify)?
        }
    };
    let status = response.status();
    let body = response.body_mut().with_config().limit(store::BYTES_MAX).read_to_vec();
    if status.is_success() {
        return body.map_err(classify);
    }
    let mut why = format!("the issuer answers {status}{}", reason(&body.unwrap_or_default()));
    if let Some(grant) = download.grant
        && !grant.client_secret.expose().is_empty()
    {
        why = why.replace(grant.client_secret.expose(), secret::HIDDEN);
    }
    if status.is_redirection() {
        why += "; redirects are not followed with a client secret, so configure the final URL";
    }
    Err(DownloadError::Status { status: status.as_u16(), message: secret::hide(&why) })
}

/// Whether a later attempt may succeed.
fn may_pass(error: &DownloadError) -> bool {
    match *error {
        DownloadError::Unreachable { .. } => true,
        DownloadError::Status { status, .. } => {
            let is_busy = status == StatusCode::REQUEST_TIMEOUT || status == StatusCode::TOO_MANY_REQUESTS;
            is_busy || (500..600).contains(&status)
        }
        _ => false,
    }
}

/// RFC 6749 §2.3.1 wants both parts encoded. Like Kafka we do that only on request, since not all issuers decode them.
fn authorization(grant: &Grant) -> String {
    let [id, secret] = [&grant.client_id, grant.client_secret.expose()].map(|part| match grant.encodes_header {
        true => utf8_percent_encode(part, OF_FORMS).to_string().replace("%20", "+"),
        false => part.to_owned(),
    });
    format!("Basic {}", STANDARD.encode(format!("{id}:{secret}")))
}

/// What the body of an error says: in the fields of RFC 6749 §5.2, or in Okta's.
fn reason(body: &[u8]) -> String {
    let json: Value = serde_json::from_slice(body).unwrap_or_default();
    let mut reason = String::new();
    for field in ["error", "error_description", "errorCode", "errorSummary"] {
        if let Some(text) = json[field].as_str() {
            reason += ": ";
            reason.extend(text.chars().take(REASON_MAX).map(|it| if it.is_control() { ' ' } else { it }));
        }
    }
    reason
}

fn classify(error: Error) -> DownloadError {
    if let Error::Io(error) = &error
        && let Some(of_tls) = error.get_ref().and_then(|inner| inner.downcast_ref())
    {
        let why = format!(
            "{}. The connection to the issuer uses only JAAS options, such as ssl.truststore.location",
            explained(of_tls)
        );
        return DownloadError::Tls { message: secret::hide(&why) };
    }
    let message = secret::hide(&error.to_string());
    match error {
        Error::RequireHttpsOnly(_) => DownloadError::RedirectOutOfTls,
        Error::Io(_) | Error::Timeout(_) | Error::ConnectionFailed | Error::HostNotFound => {
            DownloadError::Unreachable { message }
        }
        _ => DownloadError::Http { message },
    }
}
