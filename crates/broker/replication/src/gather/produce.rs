//! [`DelayedProduce`] delays a Produce request until each of its partitions has a result or the request times out, like
//! Kafka's class of that name.

use std::time::Duration;

use instrument::{Timer, TimerKind};
use protocol::{ErrorCode, Monotonic, Now, Offset};
use smallvec::SmallVec;

const PRODUCE_TIMEOUT_TIMER: Timer =
    Timer::of(TimerKind::Timeout, "request.timeout.ms", "a Produce request to time out at the leader");

/// The outcome for one partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ProduceOutcome {
    /// [`ErrorCode::None`] for success.
    pub error: ErrorCode,
    /// The base offset of the batch, or [`Offset::NONE`] if nothing was appended. It is also set for REQUEST_TIMED_OUT
    /// and NOT_ENOUGH_REPLICAS_AFTER_APPEND.
    pub base: Offset,
    /// The log start offset, or [`Offset::NONE`] if the error does not come from the log.
    pub log_start_offset: Offset,
}

/// Waits for the partitions of one produce request.
#[derive(Clone, Debug)]
pub struct DelayedProduce {
    timeout: Duration,
    deadline: Option<Monotonic>,
    parts: SmallVec<AppendState, 1>,
    /// Invariant: the number of parts that are not `Done`.
    unfinished_count: usize,
    /// Invariant: the number of parts that are `Sent`.
    sent_count: usize,
}

#[derive(Clone, Copy, Debug)]
enum AppendState {
    /// The batch was passed to the partition, which has neither appended nor rejected it yet.
    Sent,
    /// The batch is in the leader's log but not replicated yet. The value is the outcome in case of a timeout.
    Appended(ProduceOutcome),
    Done(ProduceOutcome),
}

impl DelayedProduce {
    /// Creates the state for a request with `parts` partitions. As in Kafka, the timeout starts only when every
    /// partition has appended or rejected its batch, because there is no offset to report before that.
    pub fn new(parts: usize, timeout: Duration) -> Self {
        Self {
            timeout,
            deadline: None,
            parts: std::iter::repeat_n(AppendState::Sent, parts).collect(),
            unfinished_count: parts,
            sent_count: parts,
        }
    }

    /// Records that a partition has appended its batch and is waiting for replication.
    pub fn appended(&mut self, now: Now, part: usize, base: Offset, log_start_offset: Offset) {
        if let AppendState::Sent = self.parts[part] {
            self.parts[part] =
                AppendState::Appended(ProduceOutcome { error: ErrorCode::RequestTimedOut, base, log_start_offset });
            self.sent_count -= 1;
            self.maybe_start_timeout(now);
        }
    }

    /// Records the final outcome of a partition. Only the first one counts.
    pub fn finished(&mut self, now: Now, part: usize, outcome: ProduceOutcome) {
        match self.parts[part] {
            AppendState::Done(_) => return,
            AppendState::Sent => self.sent_count -= 1,
            AppendState::Appended(_) => {}
        }
        self.parts[part] = AppendState::Done(outcome);
        self.unfinished_count -= 1;
        self.maybe_start_timeout(now);
    }

    /// If the request has timed out, completes the remaining partitions with REQUEST_TIMED_OUT and their base offsets.
    /// Their records stay in the log and may be committed later.
    pub fn tick(&mut self, now: Now) {
        if self.deadline.is_none_or(|at| now.mono < at) {
            return;
        }

        PRODUCE_TIMEOUT_TIMER.ran_out(self.timeout + now.mono.since(self.deadline.unwrap_or(now.mono)));
        for part in &mut self.parts {
            if let AppendState::Appended(outcome) = *part {
                instrument::sometimes!("produce_timed_out");
                *part = AppendState::Done(outcome);
                self.unfinished_count -= 1;
            }
        }
    }

    /// The time at which the driver must call [`DelayedProduce::tick`].
    pub const fn deadline(&self) -> Option<Monotonic> {
        self.deadline
    }

    /// Whether every partition has an outcome.
    pub const fn is_done(&self) -> bool {
        self.unfinished_count == 0
    }

    /// The outcomes, in the order of the parts.
    ///
    /// # Panics
    /// If an outcome is missing.
    pub fn outcomes(&self) -> impl Iterator<Item = ProduceOutcome> {
        assert!(self.is_done(), "{} partitions have no outcome", self.unfinished_count);
        self.parts.iter().map(|part| match part {
            AppendState::Done(outcome) => *outcome,
            _ => unreachable!("none is open"),
        })
    }

    fn maybe_start_timeout(&mut self, now: Now) {
        if self.sent_count == 0 && self.unfinished_count > 0 && self.deadline.is_none() {
            self.deadline = Some(now.mono + self.timeout);
        }
    }
}

#[cfg(test)]
mod tests {
    use protocol::Timestamp;

    use super::*;

    fn at_ms(ms: u64) -> Now {
        Now { mono: Monotonic(ms * 1_000_000), wall: Timestamp(0) }
    }

    fn outcome(error: ErrorCode, base: i64) -> ProduceOutcome {
        ProduceOutcome { error, base: Offset(base), log_start_offset: Offset::ZERO }
    }

    #[test]
    fn request_completes_only_when_every_partition_has_an_outcome() {
        let mut gather = DelayedProduce::new(2, Duration::from_millis(100));
        gather.finished(at_ms(0), 1, outcome(ErrorCode::NotLeaderOrFollower, -1));
        assert_eq!(gather.deadline(), None, "the clock does not run before the last append");
        gather.appended(at_ms(5), 0, Offset(7), Offset::ZERO);
        assert!(!gather.is_done());
        gather.finished(at_ms(9), 0, outcome(ErrorCode::None, 7));
        assert!(gather.is_done());
        assert_eq!(gather.outcomes().map(|outcome| outcome.error.code()).collect::<Vec<_>>(), [0, 6]);
    }

    #[test]
    fn timed_out_partition_reports_request_timed_out_with_its_base_offset() {
        let mut gather = DelayedProduce::new(2, Duration::from_millis(100));
        gather.appended(at_ms(0), 0, Offset(7), Offset::ZERO);
        gather.appended(at_ms(50), 1, Offset(9), Offset::ZERO);
        gather.finished(at_ms(60), 1, outcome(ErrorCode::None, 9));
        assert_eq!(gather.deadline(), Some(at_ms(150).mono));
        gather.tick(at_ms(149));
        assert!(!gather.is_done());
        gather.tick(at_ms(150));
        let outcomes: Vec<_> = gather.outcomes().collect();
        assert_eq!(outcomes[0], outcome(ErrorCode::RequestTimedOut, 7));
        assert_eq!(outcomes[1], outcome(ErrorCode::None, 9));
    }

    #[test]
    fn request_completes_immediately_if_all_partitions_fail() {
        let mut gather = DelayedProduce::new(1, Duration::from_millis(100));
        gather.finished(at_ms(0), 0, outcome(ErrorCode::NotEnoughReplicas, -1));
        assert!(gather.is_done());
        assert_eq!(gather.deadline(), None);
    }
}
