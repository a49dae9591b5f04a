//! A small HTTP/1.1 server, for metrics and for the control port of `simctl`: one request on each connection.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use runtime::{Connection, Env, Listener};
use tokio::sync::Semaphore;

/// The longest time for reading a request, and for each write.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The largest size of a request's line and headers. A browser sends the cookies of all servers on its host.
const HEAD_MAX: usize = 32 * 1024;
const HEADERS_MAX: usize = 100;
const BODY_MAX: usize = 64 * 1024;

pub const TEXT: &str = "text/plain; charset=utf-8";

/// A request.
#[derive(Default)]
pub struct Request {
    pub method: String,
    /// As it was sent, with percent signs.
    pub path: String,
    /// What follows the `?`.
    pub query: String,
    /// With names in lower case.
    headers: Vec<(String, String)>,
    pub body: Vec<u8>,
}

impl Request {
    /// The values of a header, whose name must be in lower case.
    pub fn header<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        self.headers.iter().filter(move |(known, _)| known == name).map(|(_, value)| value.as_str())
    }
}

/// The way back to the client. Dropping it closes the connection.
pub struct Responder {
    env: Env,
    connection: Connection,
    /// Whether the method is HEAD.
    omits_body: bool,
}

/// Calls `handle` for each request. At most `most` connections are open; further ones wait to be accepted.
pub async fn serve<F: Future<Output = ()> + Send + 'static>(
    env: Env,
    mut listener: Listener,
    most: usize,
    handle: impl Fn(Request, Responder) -> F + Clone + Send + Sync + 'static,
) {
    let turns = Arc::new(Semaphore::new(most));
    loop {
        let turn = Arc::clone(&turns).acquire_owned().await;
        match listener.accept().await {
            Ok(connection) => {
                let mut responder = Responder { env: env.clone(), connection, omits_body: false };
                let handle = handle.clone();
                env.spawn_detached("http", async move {
                    match responder.env.clone().timeout(TIMEOUT, responder.read()).await {
                        Ok(Ok(request)) => handle(request, responder).await,
                        Ok(Err(error)) => responder.respond(&error.to_string(), &[], TEXT, format!("{error}\n")).await,
                        Err(_) => {}
                    }
                    drop(turn);
                });
            }
            // For example, the process may have no file descriptors left.
            Err(error) => {
                tracing::warn!(%error, "HTTP: not accepted");
                env.sleep(Duration::from_secs(1)).await;
            }
        }
    }
}

/// Why a request is not taken. It is shown as the status of the response.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum RequestError {
    #[error("400 Bad Request")]
    Malformed,
    #[error("411 Length Required")]
    NoLength,
    #[error("413 Content Too Large")]
    BodyTooLarge,
    #[error("431 Request Header Fields Too Large")]
    HeadTooLarge,
}

/// The request without its body, and the size of its head. `None` if more bytes are needed.
fn parse(bytes: &[u8]) -> Result<Option<(Request, usize)>, RequestError> {
    let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
    let mut head = httparse::Request::new(&mut headers);
    let httparse::Status::Complete(size) =
        head.parse(&bytes[..bytes.len().min(HEAD_MAX)]).map_err(|_| RequestError::Malformed)?
    else {
        return if bytes.len() < HEAD_MAX { Ok(None) } else { Err(RequestError::HeadTooLarge) };
    };
    let target = head.path.unwrap_or_default();
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let headers =
        head.headers.iter().map(|it| (it.name.to_lowercase(), String::from_utf8_lossy(it.value).into_owned()));
    let method = head.method.unwrap_or_default().to_owned();
    let path = path.to_owned();
    let query = query.to_owned();
    Ok(Some((Request { method, path, query, headers: headers.collect(), body: Vec::new() }, size)))
}

fn body_size(request: &Request) -> Result<usize, RequestError> {
    if request.header("transfer-encoding").next().is_some() {
        return Err(RequestError::NoLength);
    }
    let size = request
        .header("content-length")
        .next()
        .map_or(Ok(0), |text| text.trim().parse().map_err(|_| RequestError::Malformed))?;
    if size > BODY_MAX { Err(RequestError::BodyTooLarge) } else { Ok(size) }
}

/// The request with which these bytes begin. `None` if more bytes are needed.
pub fn parse_request(bytes: &[u8]) -> Result<Option<Request>, RequestError> {
    let Some((request, head)) = parse(bytes)? else { return Ok(None) };
    let Some(body) = bytes.get(head..head + body_size(&request)?) else { return Ok(None) };
    Ok(Some(Request { body: body.to_vec(), ..request }))
}

impl Responder {
    async fn read(&mut self) -> Result<Request, RequestError> {
        let mut bytes = Vec::new();
        loop {
            if let Some(request) = parse_request(&bytes)? {
                self.omits_body = request.method == "HEAD";
                return Ok(request);
            }
            self.read_more(&mut bytes).await.ok_or(RequestError::Malformed)?;
        }
    }

    /// `None` if the client has ended the connection.
    async fn read_more(&mut self, bytes: &mut Vec<u8>) -> Option<()> {
        let mut pieces = VecDeque::new();
        self.connection.reader.read(&mut pieces, HEAD_MAX).await.ok().filter(|read| *read > 0)?;
        for piece in &pieces {
            bytes.extend_from_slice(piece);
        }
        Some(())
    }

    /// Waits until the client has ended the connection.
    pub async fn closed(&mut self) {
        while self.read_more(&mut Vec::new()).await.is_some() {}
    }

    /// Sends a whole response. `status` is like `200 OK`, and each of `headers` is a line.
    pub async fn respond(mut self, status: &str, headers: &[&str], kind: &str, body: String) {
        let length = format!("Content-Length: {}", body.len());
        if self.begin(status, &[headers, &[&length]].concat(), kind).await && self.send(body).await {
            self.connection.writer.shutdown();
        }
    }

    /// Sends the head of a response whose body ends with the connection. Returns whether that worked.
    pub async fn begin(&mut self, status: &str, headers: &[&str], kind: &str) -> bool {
        let headers: String = headers.iter().map(|line| format!("{line}\r\n")).collect();
        self.write(format!("HTTP/1.1 {status}\r\n{headers}Content-Type: {kind}\r\nConnection: close\r\n\r\n")).await
    }

    /// Sends a part of the body. Returns whether that worked.
    pub async fn send(&mut self, text: String) -> bool {
        self.omits_body || text.is_empty() || self.write(text).await
    }

    async fn write(&mut self, text: String) -> bool {
        let mut list = VecDeque::from([Bytes::from(text)]);
        self.env.timeout(TIMEOUT, self.connection.writer.write(&mut list)).await.is_ok_and(|written| written.is_ok())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sizes(text: &str) -> Result<Option<(usize, usize)>, RequestError> {
        parse(text.as_bytes())?.map(|(request, head)| Ok((head, body_size(&request)?))).transpose()
    }

    #[test]
    fn a_request_is_complete_at_its_empty_line_and_has_limits() {
        let text = "POST /a?b HTTP/1.1\r\ncontent-LENGTH: 2\r\n\r\n";
        for end in 0..text.len() {
            assert_eq!(sizes(&text[..end]), Ok(None), "{end}");
        }
        assert_eq!(sizes(&format!("{text}{{}}")), Ok(Some((text.len(), 2))));
        assert_eq!(sizes(&text.replace('2', "65537")), Err(RequestError::BodyTooLarge));
        assert_eq!(sizes(&text.replace('2', "-2")), Err(RequestError::Malformed));
        assert_eq!(sizes("\0\0\0\x12"), Err(RequestError::Malformed));
        assert_eq!(sizes(&format!("GET /{}", "a".repeat(HEAD_MAX))), Err(RequestError::HeadTooLarge));
    }
}
