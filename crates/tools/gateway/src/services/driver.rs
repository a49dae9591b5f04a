//! Posts inputs to a program that is an HTTP service.

use std::time::Duration;

use program_host::{Direction, Input, Time};

use crate::services::server::Server;
use crate::services::stream::Stream;

const REQUEST_INTERVAL: Duration = Duration::from_millis(40);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// The number of different values of `{key}` for each instance.
const KEYS: u32 = 10;
/// The length of `HTTP/1.1 200`.
const STATUS_END: usize = 12;

/// A request whose connection is open.
struct Post {
    stream: Stream,
    /// `None` once the status of the response has come.
    body: Option<String>,
}

/// Posts one request at a time and never retries, so any duplicate or reordering is caused by the service.
pub(super) struct Driver {
    pub host: String,
    path: String,
    body: String,
    first_id: u32,
    ids: std::ops::Range<u32>,
    post: Option<Post>,
    /// When the next request replaces the present one.
    due: Time,
}

impl Driver {
    /// `path` and `body` may have `{id}` and `{key}`.
    pub fn new(host: &str, path: &str, body: &str, ids: std::ops::Range<u32>) -> Self {
        Self {
            host: host.to_owned(),
            path: path.to_owned(),
            body: body.to_owned(),
            first_id: ids.start,
            ids,
            post: None,
            due: Time::ZERO,
        }
    }

    pub fn stream(&self) -> Option<&Stream> {
        self.post.as_ref().map(|post| &post.stream)
    }

    /// Begins the next request if it is due.
    pub fn post(&mut self, server: &Server, now: Time) {
        if now < self.due {
            return;
        }
        self.post = None;
        self.due = now + REQUEST_INTERVAL;
        let Some(socket) = server.connect() else { return };
        let Some(id) = self.ids.next() else { return };

        let key = self.first_id + id % KEYS;
        let fill = |template: &str| template.replace("{id}", &id.to_string()).replace("{key}", &key.to_string());
        let body = fill(&self.body);
        let request = format!(
            "POST {} HTTP/1.1\r\nHost: 127.0.0.1:{}\r\nAccept: */*\r\nContent-Type: application/json\r\n\
             Content-Length: {}\r\nConnection: close\r\n\r\n{body}",
            fill(&self.path),
            server.port(),
            body.len()
        );

        let mut stream = Stream::new(socket);
        stream.unsent = request.into_bytes();
        self.post = Some(Post { stream, body: Some(body) });
        self.due = now + REQUEST_TIMEOUT;
    }

    /// Goes on with the present request, and reports it if the service has accepted it.
    pub fn serve(&mut self, now: Time, inputs: &mut Vec<Input>) {
        let Some(Post { stream, body }) = &mut self.post else { return };
        stream.write();
        stream.read();

        let status = stream.received.get(..STATUS_END);
        if (status.is_some() || stream.has_ended)
            && let Some(text) = body.take()
        {
            self.due = now + REQUEST_INTERVAL;
            if let Some([b'H', b'T', b'T', b'P', .., b' ', b'2', _, _]) = status {
                inputs.push(Input::Http { host: self.host.clone(), direction: Direction::Input, text });
            }
        }
        if stream.has_ended {
            self.post = None;
        }
    }
}
