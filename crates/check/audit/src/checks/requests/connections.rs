//! Knows whether a response may have waited for those before it: a connection's responses leave in order, and a node
//! takes no further requests while its peer does not read.

use collections::SortedMap;
use protocol::run_time::Time;
use runtime::WireMessage;

use crate::event::MessageTimes;

#[derive(Default)]
pub struct Connections(SortedMap<u64, Connection>);

#[derive(Default)]
struct Connection {
    unread: u32,
    last_read_at: Time,
}

impl Connections {
    /// Takes a response that is written. Returns since when the peer has had all earlier ones.
    pub fn written(&mut self, response: &WireMessage) -> Time {
        let connection = self.0.entry(response.route.connection).or_default();
        connection.unread += 1;
        if connection.unread > 1 { response.written_at() } else { connection.last_read_at }
    }

    /// Since when the peer has had all responses before the one to this request, if it has them.
    pub fn free_since(&self, request: &WireMessage) -> Option<Time> {
        self.0.get(&request.route.connection).map_or(Some(Time::ZERO), |it| (it.unread == 0).then_some(it.last_read_at))
    }

    pub fn read(&mut self, response: &WireMessage, at: Time) {
        if let Some(connection) = self.0.get_mut(&response.route.connection) {
            connection.unread = connection.unread.saturating_sub(1);
            connection.last_read_at = at;
        }
    }
}
