//! Messages that a fault holds back until they are released.
//!
//! The first flight of such a message has a [`Hold`](super::pipe::Hold). Flights arrive in order, so all that follow it
//! wait too.

use bytes::Bytes;
use runtime::WireMessage;

use crate::heap::Scheduled;
use crate::inner::Inner;
use crate::net::ids::{ConnId, PipeId};
use crate::net::pipe::Flight;

impl Inner {
    /// Lets a held message arrive at `at`. Returns whether that is earlier than planned.
    pub fn release(&mut self, message: &WireMessage, at: u64) -> bool {
        let id = PipeId { conn: ConnId::of_number(message.route.connection), side: message.frame.is_answer.into() };
        let Some(conn) = self.net.get(id.conn) else { return false };
        let pipe = &mut conn.pipes[id.side];
        let holds_message =
            |flight: &Flight| flight.hold.as_ref().is_some_and(|hold| std::ptr::eq(&*hold.message, message));
        let Some(index) = pipe.flights.iter().position(holds_message) else { return false };

        let flight = &mut pipe.flights[index];
        let at = flight.hold.as_ref().map_or(at, |hold| hold.due.max(at));
        if at >= flight.arrive {
            return false;
        }

        flight.arrive = at;
        if index == 0
            && let Some(key) = pipe.deliver.take()
        {
            self.heap.cancel(key);
            pipe.deliver = Some(self.heap.push(at, Scheduled::Deliver(id)));
        }
        true
    }

    /// Queues an RST behind a held message, which it must not overtake. Returns `false`, and does nothing, if the pipe
    /// holds no message.
    pub fn reset_behind_held(&mut self, id: PipeId) -> bool {
        let now = self.now;
        let Some(conn) = self.net.get(id.conn) else { return false };
        let flights = &mut conn.pipes[id.side].flights;
        let holds = flights.iter().any(|flight| flight.hold.is_some());
        if holds {
            flights.push_back(Flight { depart: now, arrive: now, resets: true, ..Flight::of(Bytes::new()) });
        }
        holds
    }
}
