//! Finds gaps: periods in which a partition acknowledged nothing although a client was waiting.

use std::collections::BTreeMap;
use std::ops::Range;

use collections::SortedMap;
use history::{History, SendOutcome};
use protocol::TopicPartition;

use crate::measure::fault_span::FaultSpan;
use crate::measure::latency::outcome_time_ns;

pub use history::counts::OUTAGE_NS;

/// A partition counts as unserved if it has acknowledged nothing for this long when the workloads end.
pub(super) const UNSERVED_NS: u64 = 5_000_000_000;

/// A time without an acknowledgement in which at least one intended send was pending.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Gap {
    /// The acknowledgement before the gap, or the first send that waited.
    pub from_ns: u64,
    /// The acknowledgement after the gap, or the end of the run.
    pub to_ns: u64,
}

impl Gap {
    pub(crate) const fn length_ns(&self) -> u64 {
        self.to_ns - self.from_ns
    }

    /// How much of the gap lies within `from..to`.
    pub fn within(&self, from: u64, to: u64) -> u64 {
        self.to_ns.min(to).saturating_sub(self.from_ns.max(from))
    }
}

/// The gaps of every partition that was written to, in order of time.
pub type Gaps<'a> = BTreeMap<&'a TopicPartition, Vec<Gap>>;

/// Every gap of every partition: a time between two consecutive acknowledgements in which at least one intended send
/// was always pending.
pub fn gaps(history: &History, end_ns: u64) -> Gaps<'_> {
    let mut sends_of: SortedMap<&TopicPartition, Vec<usize>> = SortedMap::new();
    // Nobody waits for the records of `initial_size`.
    let is_initial = Vec::from_iter(history.loads.iter().map(|load| load.name == scenario::initial_load(&load.topic)));
    for (index, send) in history.sends.iter().enumerate() {
        if is_initial.get(usize::from(send.load)) != Some(&true) {
            sends_of.entry(send.partition).or_default().push(index);
        }
    }
    let mut gaps = Gaps::new();
    for (partition, sends) in sends_of {
        let mut steps = Vec::with_capacity(2 * sends.len());
        for index in sends {
            let send = history.sends.at(index);
            steps.push((send.intended_ns, WaitEvent::Begins));
            let outcome_ns = outcome_time_ns(send, end_ns);
            match send.outcome {
                SendOutcome::Ok(_) => steps.push((outcome_ns, WaitEvent::Succeeds)),
                SendOutcome::Failed(_) | SendOutcome::Unknown(_) => steps.push((outcome_ns, WaitEvent::Fails)),
                SendOutcome::Unresolved => {}
            }
        }
        gaps.insert(partition, find_gaps(steps, end_ns));
    }
    gaps
}

/// The parts of a reader's stalls in which it was not paused. Both lists are in order.
pub(super) fn unpaused(stalls: &[Gap], paused: &[Range<u64>]) -> Vec<Gap> {
    let mut parts = Vec::new();
    for stall in stalls {
        let mut from_ns = stall.from_ns;
        for pause in paused.iter().filter(|pause| stall.within(pause.start, pause.end) > 0) {
            parts.push(Gap { from_ns, to_ns: pause.start });
            from_ns = pause.end;
        }
        parts.push(Gap { from_ns, to_ns: stall.to_ns });
    }
    parts.retain(|part| part.from_ns < part.to_ns);
    parts
}

/// The start or the end of one wait. `Begins` sorts first at equal times, so that a wait of length 0 makes no gap.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum WaitEvent {
    Begins,
    Fails,
    Succeeds,
}

/// The periods in which at least one wait was pending and none succeeded.
pub(super) fn find_gaps(mut steps: Vec<(u64, WaitEvent)>, end_ns: u64) -> Vec<Gap> {
    steps.sort_unstable();
    let mut gaps = Vec::new();
    let mut add = |from_ns: u64, to_ns: u64| gaps.extend((to_ns > from_ns).then_some(Gap { from_ns, to_ns }));
    let mut pending = 0u64;
    let mut gap_start_ns: Option<u64> = None;
    let mut failed_ns = 0;
    // When the first wait began after all earlier ones had failed.
    let mut resumed_ns: Option<u64> = None;
    for (at, step) in steps {
        match step {
            WaitEvent::Begins => {
                if pending == 0 && gap_start_ns.is_some() {
                    resumed_ns = Some(at);
                }
                pending += 1;
                gap_start_ns.get_or_insert(at);
            }
            // A failure does not end a gap: the client got nothing. So many quick failures make one long gap.
            WaitEvent::Fails => {
                pending -= 1;
                failed_ns = at;
                resumed_ns = None;
            }
            WaitEvent::Succeeds => {
                pending -= 1;
                let from = gap_start_ns.expect("a wait begins before it succeeds");
                // If all waits failed, nothing was sent for a long time, and the next send succeeds promptly, then the
                // outage ended at an unknown time. The idle time is not counted.
                match resumed_ns.take().filter(|resumed| resumed - failed_ns > OUTAGE_NS && at - resumed <= OUTAGE_NS) {
                    Some(resumed) => {
                        add(from, failed_ns);
                        add(resumed, at);
                    }
                    None => add(from, at),
                }
                gap_start_ns = (pending > 0).then_some(at);
            }
        }
    }
    // The last gap lasts to the end of the run if a wait is still pending, and otherwise to the last failure.
    if let Some(from) = gap_start_ns {
        add(from, if pending > 0 { end_ns } else { failed_ns });
    }
    gaps
}

/// The period of a phase or of a fault, to which gaps are attributed.
pub(crate) struct Period<'a> {
    pub from_ns: u64,
    pub to_ns: u64,
    /// All faults of the run, in order.
    pub faults: &'a [FaultSpan],
}

impl Period<'_> {
    /// The gaps that overlap the period. A gap that outlasts the period is clipped only if it has a later cause.
    pub(crate) fn parts(&self, gaps: &[Gap]) -> impl Iterator<Item = Gap> {
        let later = &gaps[gaps.partition_point(|gap| gap.to_ns <= self.from_ns)..];
        later.iter().take_while(|gap| gap.from_ns < self.to_ns).map(|gap| {
            if gap.to_ns <= self.to_ns || self.has_caused(gap) { *gap } else { Gap { to_ns: self.to_ns, ..*gap } }
        })
    }

    /// The length of the longest gap, not counting any part before the start of the period.
    pub(crate) fn longest(&self, gaps: &[Gap]) -> u64 {
        self.parts(gaps).map(|part| part.within(self.from_ns, u64::MAX)).max().unwrap_or(0)
    }

    /// Whether a gap belongs to this period in full: it reached the length of an outage within the period, or while
    /// the most recent fault was one of this period.
    fn has_caused(&self, gap: &Gap) -> bool {
        let outage_ns = gap.from_ns + OUTAGE_NS;
        let last = self.faults.iter().rfind(|fault| fault.start_ns <= outage_ns);
        outage_ns < self.to_ns
            || last.is_some_and(|it| (self.from_ns..self.to_ns).contains(&it.start_ns) && it.end_ns >= gap.from_ns)
    }
}
