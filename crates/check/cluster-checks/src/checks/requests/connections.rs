//! Tracks the unread responses on each connection, because an earlier response can delay a later one.
//!
//! A node writes the responses of a connection in request order, and reads no further requests while the client does
//! not read. So the deadline for a response starts only when the client has read all earlier responses.

use collections::SortedMap;
use protocol::run_time::Time;
use runtime::WireMessage;

use crate::event::MessageTimes;

/// The state of each connection, by connection id.
#[derive(Default)]
pub struct Connections(SortedMap<u64, Connection>);

#[derive(Default)]
struct Connection {
    /// The number of responses that the node has written and the client has not read yet.
    unread_responses: u32,
    /// When the client last read a response.
    last_read_at: Time,
}

impl Connections {
    /// Records that a node has written a response. Returns the time from which no earlier response could delay it.
    pub(crate) fn record_response_written(&mut self, response: &WireMessage) -> Time {
        let connection = self.0.entry(response.route.connection).or_default();
        connection.unread_responses += 1;
        if connection.unread_responses > 1 { response.written_at() } else { connection.last_read_at }
    }

    /// When the client read the last response on the request's connection. `None` while a response is unread.
    pub(crate) fn drained_since(&self, request: &WireMessage) -> Option<Time> {
        let Some(connection) = self.0.get(&request.route.connection) else { return Some(Time::ZERO) };
        (connection.unread_responses == 0).then_some(connection.last_read_at)
    }

    pub(crate) fn record_response_read(&mut self, response: &WireMessage, at: Time) {
        if let Some(connection) = self.0.get_mut(&response.route.connection) {
            connection.unread_responses = connection.unread_responses.saturating_sub(1);
            connection.last_read_at = at;
        }
    }
}
