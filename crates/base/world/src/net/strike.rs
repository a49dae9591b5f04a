//! Applies faults to the frames that they target.
//!
//! The network moves byte streams and knows nothing about frames, so a writer announces each frame before it writes it
//! (`RawWriter::announce`). If a fault targets the frame, the pipe marks its first byte. The frame then starts a flight
//! of its own, so that the fault does not affect the data before it.

use std::sync::Arc;

use runtime::{Fact, Frame, Observation, WireMessage, cause::Cause};

use crate::causes::Harm;
use crate::ids::{FaultId, HostId};
use crate::inner::Inner;
use crate::net::aim::{Disruption, Effect, Mark};
use crate::net::ids::PipeId;
use crate::tape::SentFrame;

impl Inner {
    /// Called when a process is about to write a frame at position `at`. Marks the frame for each fault that targets
    /// it.
    pub fn on_frame_announced(&mut self, id: PipeId, frame: Frame, message: Option<&Arc<WireMessage>>, at: u64) {
        self.hardware.totals.requests += u64::from(!frame.is_answer);
        if let Some(conn) = self.net.get(id.conn) {
            let pipe = &mut conn.pipes[id.side];
            pipe.api = Some(frame.api);
            self.trace.frames.push(self.now, SentFrame { at_ns: self.now, from: pipe.from, to: pipe.to, frame });
        }

        if self.net.message_faults.is_empty() {
            return;
        }
        let mut message_faults = std::mem::take(&mut self.net.message_faults);
        if let Some(conn) = self.net.get(id.conn) {
            let port = conn.ends[1].port;
            let pipe = &mut conn.pipes[id.side];
            for aim in &mut message_faults {
                let Effect::Disrupt(disruption) = aim.effect else { continue };
                if !aim.is_at((pipe.from, pipe.to), port, frame, message.map(|message| &**message)) {
                    continue;
                }
                aim.seen += 1;
                if aim.of.nth.is_none_or(|nth| nth == aim.seen) {
                    pipe.marks.push_back(Mark { at, fault: aim.fault, disruption, frame, message: message.cloned() });
                }
            }
        }
        self.net.message_faults = message_faults;
    }

    /// Counts and reports the hit of a fault when its marked frame departs.
    pub fn report_disrupted_frame(&mut self, mark: &Mark, from: HostId, to: HostId) {
        let way = if mark.frame.is_answer { "answer" } else { "request" };
        let what = format!("{} {way} {} -> {}", mark.frame.api, self.host(from).name, self.host(to).name);
        if let (Disruption::Held(_), Some(message)) = (mark.disruption, &mark.message) {
            let label = self.faults.label(mark.fault).to_owned();
            self.report(from, Fact::MessageHeld { label, message: Arc::clone(message) });
        }
        let harm = if mark.disruption == Disruption::Lost { Harm::Blocks } else { Harm::Delays };
        self.record_fault_hit(mark.fault, from, to, harm);
        self.report_strike(mark.fault, what);
    }

    /// Reports that a fault has hit the message that `what` describes.
    pub fn report_strike(&mut self, fault: FaultId, what: String) {
        let label = self.faults.label(fault).to_owned();
        self.observe(None, Cause(self.current), Observation::FaultStruck { label, what });
    }
}
