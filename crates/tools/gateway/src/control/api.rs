//! Answers the requests to the control port. Any web page can reach a local port, so each must show the token.

use std::pin::pin;
use std::sync::{Mutex, mpsc};
use std::time::Duration;

use futures_util::future::{Either, select};
use pages::page;
use protocol::run_time::nanos;
use runtime::lock;
use serde_json::{Value, json};
use sim::control::{Error, ErrorKind, Request};
use tokio::sync::oneshot;
use transport::http::{self, Responder};

use super::link::CommandSender;
use super::routes::{Route, route};

const JSON: &str = "application/json";
/// The URL is a secret, and no other page may show this one.
const HEADERS: &[&str] = &[
    "Cache-Control: no-store",
    "Referrer-Policy: no-referrer",
    "X-Content-Type-Options: nosniff",
    "X-Frame-Options: DENY",
];
/// A stream whose client has gone leaves a wait in the world for at most this time.
const STREAM_WAIT: Duration = Duration::from_secs(10);

/// A client that waits for the verdict.
pub struct VerdictWaiter {
    pub verdict: oneshot::Sender<Value>,
    /// Closes when the client has got the verdict.
    pub sent: mpsc::Receiver<()>,
}

/// Why a request is not let in.
#[derive(Debug, thiserror::Error)]
enum AccessError {
    #[error("the header Host must name this port on 127.0.0.1 or localhost")]
    Host,
    #[error("cross-origin requests are not allowed on this port")]
    Origin,
    #[error("the path must begin with the token: use the whole URL that simctl has given")]
    Token,
}

/// How a request that may take long has ended.
enum WaitOutcome {
    Response(Result<Value, Error>),
    ClientGone,
}

pub struct Api {
    pub token: String,
    pub port: u16,
    pub commands: CommandSender,
    pub awaiting_verdict: Mutex<Vec<VerdictWaiter>>,
}

impl Api {
    pub async fn respond(&self, request: http::Request, mut responder: Responder) {
        let path = match self.admit(&request) {
            Ok(path) => path,
            Err(why) => return refuse(responder, "403 Forbidden", &why.to_string()).await,
        };
        let response = match route(&request.method, path, &request.query, &request.body) {
            Err(why) => Err(ErrorKind::Invalid.because(why.to_string())),
            Ok(Route::Page) => {
                return responder.respond("200 OK", HEADERS, "text/html; charset=utf-8", page::live()).await;
            }
            Ok(Route::Events(after)) => return self.stream(after, responder).await,
            Ok(Route::Command(Request::Verdict)) => return self.verdict(responder).await,
            Ok(Route::Command(wait @ Request::Wait { .. })) => match self.unless_gone(&wait, &mut responder).await {
                WaitOutcome::Response(response) => response,
                WaitOutcome::ClientGone => return,
            },
            Ok(Route::Command(command)) => self.commands.ask(&command).await,
        };
        send(responder, response).await;
    }

    /// The path behind the token.
    fn admit<'a>(&self, request: &'a http::Request) -> Result<&'a str, AccessError> {
        let is_own = |host: &str| ["127.0.0.1", "localhost"].iter().any(|name| host == format!("{name}:{}", self.port));
        if request.header("host").next().is_none() || !request.header("host").all(is_own) {
            return Err(AccessError::Host);
        }
        if !request.header("origin").all(|origin| origin.strip_prefix("http://").is_some_and(is_own)) {
            return Err(AccessError::Origin);
        }
        let path = request.path.strip_prefix('/').unwrap_or_default();
        let (token, rest) = path.split_at(path.find('/').unwrap_or(path.len()));
        // The time of the comparison does not tell how much was right.
        let difference = token.bytes().zip(self.token.bytes()).fold(0, |all, (given, own)| all | given ^ own);
        if difference != 0 || token.len() != self.token.len() {
            return Err(AccessError::Token);
        }
        Ok(rest)
    }

    async fn unless_gone(&self, request: &Request, responder: &mut Responder) -> WaitOutcome {
        match select(pin!(self.commands.ask(request)), pin!(responder.closed())).await {
            Either::Left((response, _)) => WaitOutcome::Response(response),
            Either::Right(_) => WaitOutcome::ClientGone,
        }
    }

    /// Sends each event as a line of JSON, until the run or the client ends.
    async fn stream(&self, mut after: u64, mut responder: Responder) {
        let mut goes_on = responder.begin("200 OK", HEADERS, "application/x-ndjson").await;
        while goes_on {
            let request = Request::Events { after, timeout_ns: nanos(STREAM_WAIT) };
            let WaitOutcome::Response(Ok(Value::Array(events))) = self.unless_gone(&request, &mut responder).await
            else {
                return;
            };
            after = events.last().and_then(|event| event["number"].as_u64()).unwrap_or(after);
            goes_on = responder.send(events.iter().map(|event| format!("{event}\n")).collect()).await;
        }
    }

    async fn verdict(&self, responder: Responder) {
        let (sender, verdict) = oneshot::channel();
        let (_sending, sent) = mpsc::channel();
        lock(&self.awaiting_verdict).push(VerdictWaiter { verdict: sender, sent });
        let response = match self.commands.ask(&Request::Verdict).await {
            Err(error) if error.kind != ErrorKind::Ended => Err(error),
            _ => verdict.await.map_err(|_| ErrorKind::Ended.because("the run has ended without a verdict")),
        };
        send(responder, response).await;
    }
}

async fn send(responder: Responder, response: Result<Value, Error>) {
    match response {
        Ok(Value::String(scenario)) => responder.respond("200 OK", HEADERS, http::TEXT, scenario).await,
        Ok(value) => responder.respond("200 OK", HEADERS, JSON, format!("{value}\n")).await,
        Err(error) => {
            let status = match error.kind {
                ErrorKind::Invalid => "400 Bad Request",
                ErrorKind::Unknown => "404 Not Found",
                // Browsers and some libraries repeat a request that gets 408.
                ErrorKind::Timeout => "504 Gateway Timeout",
                ErrorKind::Ended => "410 Gone",
                ErrorKind::Refused => "409 Conflict",
            };
            refuse(responder, status, &error.message).await;
        }
    }
}

async fn refuse(responder: Responder, status: &str, why: &str) {
    responder.respond(status, HEADERS, JSON, format!("{}\n", json!({ "error": why }))).await;
}
