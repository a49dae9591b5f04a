//! Moves data through pipes: transmission, delivery, acknowledgements, retransmissions and window updates.

use bytes::Bytes;
use protocol::run_time::nanos;

use crate::causes::Harm;
use crate::heap::Scheduled;
use crate::inner::Inner;
use crate::net::aim::Disruption;
use crate::net::carried::Carried;
use crate::net::ids::{ConnId, PipeId};
use crate::net::pipe::{Fin, Flight, Hold, Recovery};
use crate::net::state::Net;
use crate::words::Kind;

/// How much the network card takes from one pipe at a time if the bandwidth is limited. Pipes share a link by taking
/// turns of this size.
const QUANTUM_BYTES: usize = 64 * 1024;

impl Inner {
    /// Sends as much of a pipe's unsent data as it may, and schedules the arrival.
    pub fn transmit(&mut self, id: PipeId) {
        let now = self.now;
        let Net { conns, links, .. } = &mut self.net;
        let Some(conn) = conns[id.conn.slot()].get(id.conn) else { return };
        let pipe = &mut conn.pipes[id.side];
        let is_recovering = pipe.stalled || pipe.recovery.as_ref().is_some_and(|recovery| recovery.tries > 0);
        if is_recovering || (pipe.unsent.is_empty() && pipe.fin != Fin::Queued) {
            return;
        }

        // With limited bandwidth, wait until the previous data has left, and then send one quantum.
        let link = links.get(self.streams, &self.hosts, pipe.from, pipe.to);
        let mut room = usize::MAX;
        let scale = self.hardware.data_scale;
        if scale.factor > 1 || link.effective().bytes_per_second.is_some() || self.hardware.has_card(pipe.from, pipe.to)
        {
            if pipe.card_free > now {
                if pipe.transmit.is_none() {
                    pipe.transmit = Some(self.heap.push(pipe.card_free, Scheduled::Transmit(id)));
                }
                return;
            }
            room = QUANTUM_BYTES;
        }

        // Turn unsent data into flights. A frame that a fault targets starts a flight of its own.
        let marks = if pipe.marks.is_empty() { Vec::new() } else { pipe.take_marks(&mut room) };
        let first_new = pipe.flights.len();
        if marks.iter().any(|mark| mark.disruption == Disruption::Lost) {
            pipe.flights.push_back(Flight { resets: true, ..Flight::of(Bytes::new()) });
        }
        let mut bytes_sent = 0;
        while room > 0
            && let Some(first) = pipe.unsent.front_mut()
        {
            let bytes = if first.len() <= room {
                pipe.unsent.pop_front().expect("there is a first piece")
            } else {
                first.split_to(room)
            };
            room -= bytes.len();
            bytes_sent += bytes.len();
            pipe.flights.push_back(Flight::of(bytes));
        }
        pipe.sent += bytes_sent as u64;
        if pipe.unsent.is_empty() && pipe.fin == Fin::Queued {
            pipe.fin = Fin::Sent;
            pipe.flights.push_back(Flight::of(Bytes::new()));
        }

        // Compute when the data has left the sender.
        let real_bytes = scale.real_bytes(conn.ends[1].port, pipe.api, id.side == 0, bytes_sent);
        let passed = self.hardware.pass(now, pipe.from, pipe.to, real_bytes as u64);
        let depart = link.occupy(now, real_bytes).max(passed) + self.hardware.spent();
        // In a scaled run, the bytes that are not simulated would need a round trip per window. That delays the next
        // data.
        let windows = (real_bytes - bytes_sent) as f64 / pipe.window.max(1) as f64;
        let round_trip = 2 * link.latency() + nanos(link.effective().jitter);
        pipe.card_free = depart.max(now.saturating_add((windows * round_trip as f64) as u64));

        // Compute when it arrives, including the delays of faults. It never overtakes earlier data.
        let late = link.late.draw();
        let loss = link.loss.draw();
        let marked = marks.iter().map(|mark| if let Disruption::Late(by) = mark.disruption { by } else { 0 }).max();
        let by = late.map_or(0, |(_, by)| by).saturating_add(marked.unwrap_or(0));
        let latency = link.draw_latency();
        let slowed = link.slowed_by(bytes_sent, latency);
        let arrive = depart.saturating_add(latency).saturating_add(by).max(pipe.last_arrive);
        pipe.last_arrive = arrive;

        for index in first_new..pipe.flights.len() {
            let flight = &mut pipe.flights[index];
            flight.depart = depart;
            flight.arrive = arrive;
            flight.lost = loss.is_some();
            flight.origin = self.heap.origin();
            flight.api = pipe.api;
        }
        let first = &mut pipe.flights[first_new];
        for mark in &marks {
            if let Disruption::Held(most) = mark.disruption {
                first.arrive = first.arrive.max(arrive.saturating_add(most));
                first.hold = mark.message.clone().map(|message| Hold { message, due: arrive });
            }
        }

        if !pipe.unsent.is_empty() && pipe.transmit.is_none() {
            pipe.transmit = Some(self.heap.push(pipe.card_free, Scheduled::Transmit(id)));
        }
        if pipe.deliver.is_none() {
            let at = pipe.flights.front().map_or(arrive, |first| first.arrive);
            pipe.deliver = Some(self.heap.push(at, Scheduled::Deliver(id)));
        }

        // Count the hits of the faults that have affected this transmission.
        let from = pipe.from;
        let to = pipe.to;
        for fault in slowed.into_iter().flatten().chain(late.map(|(fault, _)| fault)) {
            self.record_fault_hit(fault, from, to, Harm::Delays);
        }
        if let Some((fault, _)) = loss {
            self.record_fault_hit(fault, from, to, Harm::Loses);
        }
        for mark in marks.iter() {
            self.report_disrupted_frame(mark, from, to);
        }
    }

    /// Retransmits all lost flights at once. The caller has already decided that they get through.
    fn resend_lost_flights(&mut self, id: PipeId) {
        let now = self.now;
        let Net { conns, links, .. } = &mut self.net;
        let Some(conn) = conns[id.conn.slot()].get(id.conn) else { return };
        let pipe = &mut conn.pipes[id.side];

        if !std::mem::take(&mut pipe.stalled) {
            return;
        }

        let link = links.get(self.streams, &self.hosts, pipe.from, pipe.to);
        let bytes: usize = pipe.flights.iter().map(|flight| flight.bytes.len()).sum();
        let bytes = self.hardware.data_scale.real_bytes(conn.ends[1].port, pipe.api, id.side == 0, bytes);
        let depart = link.occupy(now, bytes).max(self.hardware.pass(now, pipe.from, pipe.to, bytes as u64));
        let late = link.late.draw();
        let by = late.map_or(0, |(_, by)| by);
        let arrive = depart.saturating_add(link.draw_latency()).saturating_add(by);
        pipe.card_free = depart;
        pipe.last_arrive = arrive;

        for flight in &mut pipe.flights {
            let arrive = if flight.hold.is_some() { arrive.max(flight.arrive) } else { arrive };
            flight.depart = depart;
            flight.arrive = arrive;
            flight.lost = false;
            flight.origin = self.heap.origin();
        }

        if pipe.deliver.is_none() {
            let at = pipe.flights.front().map_or(arrive, |first| first.arrive);
            pipe.deliver = Some(self.heap.push(at, Scheduled::Deliver(id)));
        }
        let from = pipe.from;
        let to = pipe.to;
        if let Some((fault, _)) = late {
            self.record_fault_hit(fault, from, to, Harm::Delays);
        }
    }

    pub fn transmit_due(&mut self, id: PipeId) {
        let Some(conn) = self.net.get(id.conn) else { return };
        conn.pipes[id.side].transmit = None;
        let host = conn.pipes[id.side].from;
        self.begin_event(Some(host), Kind::Transmit, 0);
        self.transmit(id);
    }

    /// Delivers the first flights of a pipe when they are due.
    pub fn deliver(&mut self, id: PipeId) {
        let now = self.now;
        let Some(conn) = self.net.get(id.conn) else { return };
        let pipe = &mut conn.pipes[id.side];
        pipe.deliver = None;
        let from = pipe.from;
        let to = pipe.to;
        let Some((depart, lost)) = pipe.flights.front().map(|flight| (flight.depart, flight.lost)) else { return };

        if lost || self.is_lost(from, to, depart) {
            self.begin_event(Some(to), Kind::Deliver, 0);
            self.on_first_flight_lost(id, depart);
            return;
        }

        if id.side == 0 {
            self.data_completes_handshake(id.conn);
        }
        let Some(conn) = self.net.get(id.conn) else { return };
        if conn.ends[1 - id.side].is_closed() {
            self.begin_event(Some(to), Kind::Deliver, 0);
            self.refuse_data(id, depart);
            return;
        }

        // Move all flights that have arrived to the receive buffer.
        let Some(conn) = self.net.get(id.conn) else { return };
        let pipe = &mut conn.pipes[id.side];
        let mut bytes = 0;
        let mut carried = Carried::default();
        let mut resets = false;
        while let Some(first) = pipe.flights.front()
            && first.arrive <= now
            && !first.lost
        {
            resets = first.resets;
            if resets {
                break;
            }
            let Flight { bytes: piece, api, .. } = pipe.flights.pop_front().expect("there is a first flight");
            if piece.is_empty() {
                pipe.eof = true;
            } else {
                bytes += piece.len();
                carried.add(api, piece.len());
                pipe.received.push_back(piece);
            }
        }
        if let Some(next) = pipe.flights.front() {
            pipe.deliver = Some(self.heap.push(next.arrive.max(now), Scheduled::Deliver(id)));
        }

        let reader = pipe.reader.take();
        let real_bytes = self.hardware.data_scale.real_bytes(conn.ends[1].port, pipe.api, id.side == 0, bytes);
        carried.add(pipe.api, real_bytes - bytes);
        if let Some(by_link) = &mut self.net.carried {
            by_link.entry((from, to)).or_default().add_all(carried);
        }
        self.counters.deliveries += 1;
        self.counters.bytes_delivered += real_bytes as u64;
        self.begin_event(Some(to), Kind::Deliver, bytes as u64);
        self.wake(reader);

        if resets {
            self.discard_pending(id);
            for side in 0..2 {
                self.heap.push(now, Scheduled::Reset(id.conn, side));
            }
            return;
        }
        if self.is_hung(id.conn, 1 - id.side) {
            let hung = self.host(to).net.hung.clone();
            for (fault, _) in hung.iter() {
                self.record_fault_hit(*fault, to, to, Harm::Blocks);
            }
        }

        // The receiver acknowledges the data, unless that segment is lost.
        if self.drops_segment(to, from) {
            self.start_recovery(id, depart);
        } else {
            self.on_acknowledged(id);
        }
    }

    /// Data from the client completes the handshake, just as a bare ACK would.
    fn data_completes_handshake(&mut self, id: ConnId) {
        if let Some(key) = self.net.get(id).and_then(|conn| conn.handshake.take()) {
            self.heap.cancel(key);
            self.enter_backlog(id);
        }
    }

    /// Handles the loss of the first flight, which blocks all later ones until it is retransmitted.
    fn on_first_flight_lost(&mut self, id: PipeId, depart: u64) {
        if let Some(conn) = self.net.get(id.conn) {
            conn.pipes[id.side].stalled = true;
        }
        self.start_recovery(id, depart);
    }

    /// Answers data that arrives at a closed socket with an RST.
    fn refuse_data(&mut self, id: PipeId, depart: u64) {
        let Some(conn) = self.net.get(id.conn) else { return };
        let from = conn.pipes[id.side].from;
        let to = conn.pipes[id.side].to;
        if self.drops_segment(to, from) {
            self.on_first_flight_lost(id, depart);
            return;
        }
        if !self.reset_behind_held(PipeId { conn: id.conn, side: 1 - id.side }) {
            let at = self.now + self.latency(to, from);
            self.heap.push(at, Scheduled::Reset(id.conn, id.side));
        }
        self.discard_pending(id);
    }

    /// Discards all data of a pipe that is unsent or in flight.
    pub fn discard_pending(&mut self, id: PipeId) {
        let Some(conn) = self.net.get(id.conn) else { return };
        let mut cancelled = Vec::new();
        let dropped = conn.pipes[id.side].discard_pending(&mut cancelled);
        conn.pipes[id.side].stalled = false;
        for key in cancelled {
            self.heap.cancel(key);
        }
        drop(dropped);
    }

    /// Starts the retransmission timer, because an acknowledgement will not come.
    fn start_recovery(&mut self, id: PipeId, depart: u64) {
        let tcp = self.net.tcp;
        let Some(conn) = self.net.get(id.conn) else { return };
        if conn.pipes[id.side].recovery.is_some() || conn.ends[id.side].is_lost() {
            return;
        }

        let from = conn.pipes[id.side].from;
        let to = conn.pipes[id.side].to;
        let round_trip = self.latency(from, to) + self.latency(to, from);
        let rto = nanos(tcp.rto_min).max(2 * round_trip);
        let key = self.heap.push((depart + rto).max(self.now), Scheduled::Retransmit(id));
        if let Some(conn) = self.net.get(id.conn) {
            conn.pipes[id.side].recovery = Some(Recovery { tries: 0, rto, key });
        }
    }

    /// Handles the arrival of an acknowledgement. It is cumulative, so it also makes up for lost ones and lost window
    /// updates.
    fn on_acknowledged(&mut self, id: PipeId) {
        let Some(conn) = self.net.get(id.conn) else { return };
        let pipe = &mut conn.pipes[id.side];
        if pipe.recovery.is_none() && pipe.lost_credit == 0 {
            return;
        }
        if pipe.stalled {
            return;
        }

        let recovery = pipe.recovery.take();
        let lost = std::mem::take(&mut pipe.lost_credit);
        let from = pipe.from;
        let to = pipe.to;
        if let Some(recovery) = recovery {
            self.heap.cancel(recovery.key);
        }
        if lost > 0 {
            let at = self.now + self.latency(to, from);
            self.give_credit(id, at, lost);
        }
        self.transmit(id);
    }

    /// Handles the expiry of the retransmission timer.
    pub fn retransmit(&mut self, id: PipeId) {
        let tcp = self.net.tcp;
        let Some(conn) = self.net.get(id.conn) else { return };
        let is_peer_closed = conn.ends[1 - id.side].is_closed();
        let pipe = &mut conn.pipes[id.side];
        let from = pipe.from;
        let to = pipe.to;
        let resends = pipe.stalled;
        let Some(recovery) = &mut pipe.recovery else { return };

        recovery.tries += 1;
        let tries = recovery.tries;
        self.counters.retransmissions += 1;
        self.begin_event(Some(from), Kind::Retransmit, u64::from(tries));
        if tries > tcp.retries {
            self.time_out(id.conn, id.side);
            return;
        }

        let reaches_peer = !self.drops_segment(from, to);
        // The acknowledgement of retransmitted data may be lost too, which is decided when the data arrive.
        let ack_returns = !self.is_cut(to, from) && (resends || !self.draw_loss(to, from));
        // If the retransmission gets through in both directions, the recovery is over.
        if reaches_peer && ack_returns {
            if is_peer_closed {
                let at = self.now + self.latency(from, to) + self.latency(to, from);
                self.heap.push(at, Scheduled::Reset(id.conn, id.side));
                self.discard_pending(id);
                return;
            }
            let round_trip = self.latency(from, to) + self.latency(to, from);
            let Some(conn) = self.net.get(id.conn) else { return };
            let pipe = &mut conn.pipes[id.side];
            pipe.recovery = None;
            let lost = std::mem::take(&mut pipe.lost_credit);
            if lost > 0 {
                let at = self.now + round_trip;
                self.give_credit(id, at, lost);
            }
            self.resend_lost_flights(id);
            self.transmit(id);
            return;
        }

        if reaches_peer && !is_peer_closed {
            // The data arrives, but its acknowledgement is lost.
            self.resend_lost_flights(id);
        }

        // Try again after twice the timeout.
        let Some(conn) = self.net.get(id.conn) else { return };
        let Some(recovery) = &mut conn.pipes[id.side].recovery else { return };
        recovery.rto = (recovery.rto * 2).min(nanos(tcp.rto_max));
        let at = self.now + recovery.rto;
        recovery.key = self.heap.push(at, Scheduled::Retransmit(id));
    }

    /// Returns `bytes` to the window at the time `at`.
    fn give_credit(&mut self, id: PipeId, at: u64, bytes: usize) {
        let Some(conn) = self.net.get(id.conn) else { return };
        let pipe = &mut conn.pipes[id.side];
        match pipe.credits.back_mut() {
            Some(last) if last.0 >= at => last.1 += bytes,
            _ => pipe.credits.push_back((at, bytes)),
        }
        self.arm_credit(id);
    }

    /// Schedules an event for the next window update, if a writer is waiting for it.
    pub fn arm_credit(&mut self, id: PipeId) {
        let now = self.now;
        let Some(conn) = self.net.get(id.conn) else { return };
        let pipe = &mut conn.pipes[id.side];
        if pipe.writer.is_some()
            && pipe.credit.is_none()
            && let Some(&(at, _)) = pipe.credits.front()
        {
            pipe.credit = Some(self.heap.push(at.max(now), Scheduled::Credit(id)));
        }

        // If nothing is in flight whose acknowledgement could make up for a lost window update, only a probe can.
        let is_idle = pipe.flights.is_empty() && pipe.unsent.is_empty() && pipe.credits.is_empty();
        if is_idle && pipe.writer.is_some() && pipe.lost_credit > 0 {
            self.start_recovery(id, now);
        }
    }

    pub fn credit(&mut self, id: PipeId) {
        let Some(conn) = self.net.get(id.conn) else { return };
        let pipe = &mut conn.pipes[id.side];
        pipe.credit = None;
        let host = pipe.from;
        let writer = pipe.writer.take();
        self.begin_event(Some(host), Kind::Credit, 0);
        self.wake(writer);
    }

    /// Sends a window update to the writer, because the reader has taken `bytes`.
    pub fn send_window_update(&mut self, id: PipeId, bytes: usize) {
        let now = self.now;
        let Some(conn) = self.net.get(id.conn) else { return };
        if conn.ends[id.side].is_closed() {
            return;
        }

        let from = conn.pipes[id.side].from;
        let to = conn.pipes[id.side].to;
        let cut = self.is_cut(to, from);
        if cut || self.draw_loss(to, from) {
            let Some(conn) = self.net.get(id.conn) else { return };
            conn.pipes[id.side].lost_credit += bytes;
            // The next acknowledgement makes up for a single lost window update, so only a writer that is waiting for
            // it has to act.
            if cut {
                self.start_recovery(id, now);
            } else {
                self.arm_credit(id);
            }
            return;
        }

        let at = now + self.latency(to, from);
        self.give_credit(id, at, bytes);
        self.on_acknowledged(id);
    }
}
