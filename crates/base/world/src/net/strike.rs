//! Lets faults strike the frames that they are aimed at.
//!
//! The network moves streams and knows no frames. A writer says which frame comes next (`RawWriter::announce`). If a
//! fault is aimed at it, the pipe gets a mark at the frame's first byte. The frame then begins a flight of its own, so
//! that the fault does not concern what stands before it.

use std::sync::Arc;

use runtime::{Fact, Frame, Observation, WireMessage, cause::Cause};

use crate::causes::Harm;
use crate::ids::{FaultId, HostId};
use crate::inner::Inner;
use crate::net::aim::{Blow, Effect, Mark};
use crate::net::ids::PipeId;
use crate::tape::SentFrame;

impl Inner {
    /// A process will write this frame, behind `at` bytes of the stream.
    pub fn announced(&mut self, id: PipeId, frame: Frame, message: Option<&Arc<WireMessage>>, at: u64) {
        self.hardware.totals.requests += u64::from(!frame.is_answer);
        if let Some(conn) = self.net.get(id.conn) {
            let pipe = &mut conn.pipes[id.side];
            pipe.api = Some(frame.api);
            self.trace.frames.push(self.now, SentFrame { at_ns: self.now, from: pipe.from, to: pipe.to, frame });
        }
        if self.net.aims.is_empty() {
            return;
        }
        let mut aims = std::mem::take(&mut self.net.aims);
        if let Some(conn) = self.net.get(id.conn) {
            let port = conn.ends[1].port;
            let pipe = &mut conn.pipes[id.side];
            for aim in &mut aims {
                let Effect::Strike(blow) = aim.effect else { continue };
                if !aim.is_at((pipe.from, pipe.to), port, frame, message.map(|message| &**message)) {
                    continue;
                }
                aim.seen += 1;
                if aim.of.nth.is_none_or(|nth| nth == aim.seen) {
                    pipe.marks.push_back(Mark { at, fault: aim.fault, blow, frame, message: message.cloned() });
                }
            }
        }
        self.net.aims = aims;
    }

    /// A marked frame leaves.
    pub fn struck(&mut self, mark: &Mark, from: HostId, to: HostId) {
        let way = if mark.frame.is_answer { "answer" } else { "request" };
        let what = format!("{} {way} {} -> {}", mark.frame.api, self.host(from).name, self.host(to).name);
        if let (Blow::Held(_), Some(message)) = (mark.blow, &mark.message) {
            let label = self.faults.label(mark.fault).to_owned();
            self.report(from, Fact::MessageHeld { label, message: Arc::clone(message) });
        }
        let harm = if mark.blow == Blow::Lost { Harm::Blocks } else { Harm::Delays };
        self.harms(mark.fault, from, to, harm);
        self.report_strike(mark.fault, what);
    }

    /// Reports that a fault has struck the message which `what` describes.
    pub fn report_strike(&mut self, fault: FaultId, what: String) {
        let label = self.faults.label(fault).to_owned();
        self.observe(None, Cause(self.current), Observation::FaultStruck { label, what });
    }
}
