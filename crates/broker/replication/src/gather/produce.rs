//! [`ProduceGather`]: a produce request waits until each of its partitions has an outcome, or its time is over.

use std::time::Duration;

use instrument::{Timer, TimerKind};
use protocol::{ErrorCode, Monotonic, Now, Offset};
use smallvec::SmallVec;

const REPLICATION: Timer =
    Timer::of(TimerKind::Timeout, "request.timeout.ms", "a Produce request to time out at the leader");

/// The outcome for one partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ProduceOutcome {
    /// [`ErrorCode::None`] for success.
    pub error: ErrorCode,
    /// The first offset; [`Offset::NONE`] if nothing was appended. REQUEST_TIMED_OUT and
    /// NOT_ENOUGH_REPLICAS_AFTER_APPEND have it too.
    pub base: Offset,
    /// The log start; [`Offset::NONE`] if the error does not come from the log.
    pub log_start_offset: Offset,
}

/// Waits for the partitions of one produce request.
#[derive(Clone, Debug)]
pub struct ProduceGather {
    timeout: Duration,
    deadline: Option<Monotonic>,
    parts: SmallVec<AppendState, 1>,
    /// Invariant: the number of parts that are not `Done`.
    open: usize,
    /// Invariant: the number of parts that are `Sent`.
    sent: usize,
}

#[derive(Clone, Copy, Debug)]
enum AppendState {
    /// The partition has not responded.
    Sent,
    /// The batch is in the leader's log but not replicated yet.
    Appended(ProduceOutcome),
    Done(ProduceOutcome),
}

impl ProduceGather {
    /// Waits for `parts` partitions. As in Kafka, the timeout begins when all of them have refused or appended, because
    /// there is nothing to report before.
    pub fn new(parts: usize, timeout: Duration) -> Self {
        Self {
            timeout,
            deadline: None,
            parts: std::iter::repeat_n(AppendState::Sent, parts).collect(),
            open: parts,
            sent: parts,
        }
    }

    /// The partition has appended the batch and waits for replication.
    pub fn appended(&mut self, now: Now, part: usize, base: Offset, log_start_offset: Offset) {
        if let AppendState::Sent = self.parts[part] {
            self.parts[part] =
                AppendState::Appended(ProduceOutcome { error: ErrorCode::RequestTimedOut, base, log_start_offset });
            self.sent -= 1;
            self.start_clock(now);
        }
    }

    pub fn finished(&mut self, now: Now, part: usize, outcome: ProduceOutcome) {
        match self.parts[part] {
            AppendState::Done(_) => return,
            AppendState::Sent => self.sent -= 1,
            AppendState::Appended(_) => {}
        }
        self.parts[part] = AppendState::Done(outcome);
        self.open -= 1;
        self.start_clock(now);
    }

    /// When the time is over, the open partitions get REQUEST_TIMED_OUT with their base offset. Their records stay in
    /// the log and may be committed later.
    pub fn tick(&mut self, now: Now) {
        if self.deadline.is_none_or(|at| now.mono < at) {
            return;
        }
        REPLICATION.ran_out(self.timeout + now.mono.since(self.deadline.unwrap_or(now.mono)));
        for part in &mut self.parts {
            if let AppendState::Appended(outcome) = *part {
                instrument::sometimes!("produce_timed_out");
                *part = AppendState::Done(outcome);
                self.open -= 1;
            }
        }
    }

    /// When [`ProduceGather::tick`] is due.
    pub const fn deadline(&self) -> Option<Monotonic> {
        self.deadline
    }

    /// Whether every partition has an outcome.
    pub const fn is_done(&self) -> bool {
        self.open == 0
    }

    /// The outcomes, in the order of the parts.
    ///
    /// # Panics
    /// If an outcome is missing.
    pub fn outcomes(&self) -> impl Iterator<Item = ProduceOutcome> {
        assert!(self.is_done(), "{} partitions have no outcome", self.open);
        self.parts.iter().map(|part| match part {
            AppendState::Done(outcome) => *outcome,
            _ => unreachable!("none is open"),
        })
    }

    fn start_clock(&mut self, now: Now) {
        if self.sent == 0 && self.open > 0 && self.deadline.is_none() {
            self.deadline = Some(now.mono + self.timeout);
        }
    }
}

#[cfg(test)]
mod tests {
    use protocol::Timestamp;

    use super::*;

    fn at(ms: u64) -> Now {
        Now { mono: Monotonic(ms * 1_000_000), wall: Timestamp(0) }
    }

    fn outcome(error: ErrorCode, base: i64) -> ProduceOutcome {
        ProduceOutcome { error, base: Offset(base), log_start_offset: Offset::ZERO }
    }

    #[test]
    fn all_partitions_of_a_request_answer_together() {
        let mut gather = ProduceGather::new(2, Duration::from_millis(100));
        gather.finished(at(0), 1, outcome(ErrorCode::NotLeaderOrFollower, -1));
        assert_eq!(gather.deadline(), None, "the clock does not run before the last append");
        gather.appended(at(5), 0, Offset(7), Offset::ZERO);
        assert!(!gather.is_done());
        gather.finished(at(9), 0, outcome(ErrorCode::None, 7));
        assert!(gather.is_done());
        assert_eq!(gather.outcomes().map(|outcome| outcome.error.code()).collect::<Vec<_>>(), [0, 6]);
    }

    #[test]
    fn timed_out_produces_return_their_offset() {
        let mut gather = ProduceGather::new(2, Duration::from_millis(100));
        gather.appended(at(0), 0, Offset(7), Offset::ZERO);
        gather.appended(at(50), 1, Offset(9), Offset::ZERO);
        gather.finished(at(60), 1, outcome(ErrorCode::None, 9));
        assert_eq!(gather.deadline(), Some(at(150).mono));
        gather.tick(at(149));
        assert!(!gather.is_done());
        gather.tick(at(150));
        let outcomes: Vec<_> = gather.outcomes().collect();
        assert_eq!(outcomes[0], outcome(ErrorCode::RequestTimedOut, 7));
        assert_eq!(outcomes[1], outcome(ErrorCode::None, 9));
    }

    #[test]
    fn a_request_with_only_failures_does_not_wait() {
        let mut gather = ProduceGather::new(1, Duration::from_millis(100));
        gather.finished(at(0), 0, outcome(ErrorCode::NotEnoughReplicas, -1));
        assert!(gather.is_done());
        assert_eq!(gather.deadline(), None);
    }
}
