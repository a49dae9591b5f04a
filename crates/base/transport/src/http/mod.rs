//! A small HTTP/1.1 server, for metrics and for the control port of `simctl`: one request on each connection.

mod request;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use runtime::{Connection, Env, Listener};
use tokio::sync::Semaphore;

use request::HEAD_MAX;
pub use request::{CONTINUE, Parsed, Request, RequestError, parse_request};

/// The longest time for reading a request, and for each write.
const TIMEOUT: Duration = Duration::from_secs(5);

pub const TEXT: &str = "text/plain; charset=utf-8";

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

impl Responder {
    async fn read(&mut self) -> Result<Request, RequestError> {
        let mut bytes = Vec::new();
        let mut has_continued = false;
        loop {
            match parse_request(&bytes)? {
                Parsed::Complete(request) => {
                    self.omits_body = request.method == "HEAD";
                    return Ok(request);
                }
                Parsed::AwaitsContinue if !has_continued => has_continued = self.write(CONTINUE.to_owned()).await,
                Parsed::AwaitsContinue | Parsed::Partial => {}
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
