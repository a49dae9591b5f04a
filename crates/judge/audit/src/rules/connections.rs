//! Knows whether a response may have waited for those before it: a connection's responses leave in order, and a node
//! takes no further requests while its peer does not read.

use std::collections::BTreeMap;

use runtime::WireMessage;

#[derive(Default)]
pub struct Connections(BTreeMap<u64, Connection>);

#[derive(Default)]
struct Connection {
    unread: u32,
    last_read_ns: u64,
}

impl Connections {
    /// Takes a response that is written. Returns since when the peer has had all earlier ones.
    pub fn written(&mut self, response: &WireMessage) -> u64 {
        let connection = self.0.entry(response.route.connection).or_default();
        connection.unread += 1;
        if connection.unread > 1 { response.written_ns } else { connection.last_read_ns }
    }

    /// Since when the peer has had all responses before the one to this request, if it has them.
    pub fn free_since(&self, request: &WireMessage) -> Option<u64> {
        self.0.get(&request.route.connection).map_or(Some(0), |it| (it.unread == 0).then_some(it.last_read_ns))
    }

    pub fn read(&mut self, response: &WireMessage, at_ns: u64) {
        if let Some(connection) = self.0.get_mut(&response.route.connection) {
            connection.unread = connection.unread.saturating_sub(1);
            connection.last_read_ns = at_ns;
        }
    }
}
