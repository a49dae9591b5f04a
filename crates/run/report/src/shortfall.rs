//! Says why less was acknowledged than was offered: a quota, refusals, a queue that grew, or failures.

use std::collections::BTreeMap;
use std::fmt;

use history::{History, Seconds, SendOutcome};
use protocol::ErrorCode;

use crate::circumstances::OverloadRow;
use crate::format::rate;
use crate::measure::{Bin, OUTAGE_NS};
use crate::users::UserRow;

/// A time without faults in which too little was acknowledged.
pub(crate) struct Shortfall {
    pub rates: OverloadRow,
    pub reason: Reason,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Reason {
    /// Producers waited for a quota.
    Throttled,
    /// Brokers refused the records, most of them with this error.
    Refused(ErrorCode),
    /// A queue grew, and nothing else explains it.
    Overloaded,
    /// The records failed without a queue, and their errors are not known to be refusals.
    Failed,
}

/// What became of the records in the time of an [`OverloadRow`].
#[derive(Default)]
pub(crate) struct Outcomes {
    /// By their partitions, whatever became of their transactions.
    acked: u64,
    failed: u64,
    /// By error code: the records of that time that a broker refused, at once or later.
    refused: BTreeMap<i16, u64>,
    /// The records without an outcome at its end.
    waiting: u64,
}

impl Outcomes {
    /// `responses` has the outcomes that the partitions gave.
    pub(crate) fn of_history(responses: &History, rates: &OverloadRow) -> Self {
        let time = rates.from_ns..rates.to_ns;
        let mut outcomes = Self::default();
        for send in &responses.sends {
            outcomes.waiting += u64::from(send.intended_ns < time.end && send.done_ns >= time.end);
            if time.contains(&send.done_ns) {
                match send.outcome {
                    SendOutcome::Ok(_) => outcomes.acked += 1,
                    _ => outcomes.failed += 1,
                }
            }
            if let SendOutcome::Failed(code) = send.outcome
                && time.contains(&send.intended_ns)
                && code != -1
                && code != ErrorCode::RequestTimedOut.code()
                && send.outcome != SendOutcome::NOT_TAKEN
            {
                *outcomes.refused.entry(code).or_default() += 1;
            }
        }
        outcomes
    }

    /// The bins of the load generator have no error codes.
    pub(crate) fn of_bins(bins: &[Bin], rates: &OverloadRow) -> Self {
        let mut outcomes = Self::default();
        for bin in bins.iter().filter(|bin| bin.at_ns >= rates.from_ns) {
            outcomes.acked += bin.acked;
            outcomes.failed += bin.errors;
        }
        let offered: u64 = bins.iter().map(|bin| bin.offered).sum();
        outcomes.waiting = offered.saturating_sub(bins.iter().map(|bin| bin.acked + bin.errors).sum());
        outcomes
    }
}

impl Shortfall {
    /// `None` if the partitions acknowledged enough, and only commits are missing.
    pub(crate) fn of(rates: OverloadRow, outcomes: &Outcomes, users: &[UserRow]) -> Option<Self> {
        let offered = (rates.offered_per_s * Seconds(rates.to_ns - rates.from_ns).as_f64()).round() as u64;
        let is_enough = |more: u64| OverloadRow::is_enough(offered, outcomes.acked + more);
        if is_enough(0) {
            return None;
        }
        // A queue whose records time out has grown before, and keeps its length.
        let is_long = outcomes.waiting as f64 > rates.offered_per_s * Seconds(OUTAGE_NS).as_f64();
        let has_queue = is_long || !is_enough(outcomes.failed);
        let refusal = outcomes.refused.iter().max_by_key(|(_, records)| **records);
        let reason = if users.iter().any(|user| rates.is_due_to(user)) {
            Reason::Throttled
        } else if has_queue && rates.is_certain() {
            Reason::Overloaded
        } else if let Some((code, _)) = refusal
            && is_enough(outcomes.refused.values().sum())
        {
            Reason::Refused(ErrorCode::from_code(*code))
        } else if has_queue {
            Reason::Overloaded
        } else {
            Reason::Failed
        };
        Some(Self { rates, reason })
    }
}

impl fmt::Display for Shortfall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let rates = self.rates.rates();
        match self.reason {
            Reason::Throttled => write!(f, "throttled by a quota: {rates}"),
            Reason::Refused(error) => write!(f, "refused with {}: {rates}", error.name()),
            Reason::Overloaded => f.write_str(&self.rates.sentence()),
            Reason::Failed => {
                let missing = rate(self.rates.offered_per_s - self.rates.acked_per_s);
                write!(f, "records failed: {rates}; no queue holds the other {missing}")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use history::Send;

    use super::*;
    use crate::measure::synthetic::{END, MS, S, SyntheticRun, steady};

    /// The shortfall of the last 40 s of a run in which every second record is changed.
    fn shortfall(link_busy_bp: u64, change: impl Fn(&mut Send)) -> Option<Shortfall> {
        let mut history = SyntheticRun::new(&steady(), 0..0).history;
        for send in history.sends.iter_mut().step_by(2) {
            change(send);
        }
        let rates = OverloadRow { link_busy_bp, ..OverloadRow::of(20 * S, END, 400, 200).unwrap() };
        let outcomes = Outcomes::of_history(&history, &rates);
        Shortfall::of(rates, &outcomes, &[])
    }

    fn reason(link_busy_bp: u64, outcome: SendOutcome, after_ns: u64) -> Reason {
        let change = |send: &mut Send| {
            send.outcome = outcome;
            send.done_ns = send.intended_ns.saturating_add(after_ns);
        };
        shortfall(link_busy_bp, change).unwrap().reason
    }

    #[test]
    fn an_overload_needs_a_queue_and_no_better_explanation() {
        let denied = ErrorCode::TopicAuthorizationFailed;
        let full = OverloadRow::FULL_BP;
        assert_eq!(reason(0, SendOutcome::Unresolved, u64::MAX), Reason::Overloaded);
        assert_eq!(reason(0, SendOutcome::Failed(-1), 5 * S), Reason::Overloaded, "the records time out");
        assert_eq!(reason(0, SendOutcome::Failed(-1), MS), Reason::Failed);
        assert_eq!(reason(0, SendOutcome::Failed(denied.code()), MS), Reason::Refused(denied));
        assert_eq!(reason(0, SendOutcome::Failed(denied.code()), 5 * S), Reason::Refused(denied));
        assert_eq!(reason(full, SendOutcome::Failed(denied.code()), MS), Reason::Refused(denied));
        assert_eq!(reason(full, SendOutcome::Failed(denied.code()), 5 * S), Reason::Overloaded);
        assert!(shortfall(0, |_| {}).is_none(), "the partitions have acknowledged all");
    }

    #[test]
    fn the_sentence_names_the_time_of_its_rates() {
        let said = shortfall(0, |send| send.outcome = SendOutcome::Failed(29)).unwrap().to_string();
        assert!(said.starts_with("refused with TOPIC_AUTHORIZATION_FAILED: 10/s offered, "), "{said}");
        assert!(said.ends_with(" acknowledged from 20.0s to 60.0s"), "{said}");
    }
}
