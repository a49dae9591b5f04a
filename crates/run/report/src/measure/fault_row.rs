//! What a fault did to the clients: outage, stalled consumers, recovery, late records.

use std::borrow::Cow;

use history::SendOutcome;

use crate::measure::consumption::{Consumption, Wait};
use crate::measure::delivery::FaultDelivery;
use crate::measure::gaps::{Gap, OUTAGE_NS, Stretch};
use crate::measure::input::{BIN_NS, Input};
use crate::measure::recovery::{Baseline, Recovery, Sends};
use crate::measure::rows::{FaultRow, FaultSpan};
use crate::measure::sources::is_owed;

/// The times in which one partition acknowledged nothing, or in which one reader read nothing of it.
pub(super) struct Waits<'a> {
    gaps: Cow<'a, [Gap]>,
    /// A longer gap is a standstill.
    pub(super) standstill_ns: u64,
    /// Those of a reader.
    records: &'a [Wait],
}

impl<'a> Waits<'a> {
    /// A wait is usual if the client had three such before the first fault, for example because of a long linger.
    pub(super) fn new(gaps: Cow<'a, [Gap]>, records: &'a [Wait], first_fault_ns: u64) -> Self {
        let calm = gaps.iter().take_while(|gap| gap.to_ns <= first_fault_ns);
        let mut long: Vec<u64> = calm.map(Gap::length_ns).filter(|length| *length > OUTAGE_NS / 2).collect();
        long.sort_unstable();
        let usual = long.iter().nth_back(2).copied().unwrap_or(0);
        Self { gaps, standstill_ns: OUTAGE_NS.max(usual + usual / 2), records }
    }

    /// When the last standstill of a stretch was over, and a reader had read what had piled up in it.
    pub(super) fn stalled_until(&self, stretch: &Stretch<'_>, end_ns: u64) -> Option<u64> {
        let parts = stretch.parts(&self.gaps);
        let over = parts.filter(|part| part.length_ns() > self.standstill_ns).last()?.to_ns;
        let piled_up = self.records.iter().filter(|wait| wait.acked_ns < over);
        Some(piled_up.map(|wait| wait.until_ns.min(end_ns)).fold(over, u64::max))
    }
}

/// When the next fault after fault `index` begins or the loads end, and the time whose gaps are charged to the fault.
pub(super) fn reach(faults: &[FaultSpan], index: usize, end_ns: u64) -> (u64, Stretch<'_>) {
    let start = faults[index].start_ns;
    let next_after = |after: u64| {
        let next = faults[index + 1..].iter().map(|fault| fault.start_ns).find(|at| *at > after);
        next.unwrap_or(end_ns).min(end_ns).max(start)
    };
    // Nobody can tell which of two faults in quick succession has caused an outage, so both have it.
    (next_after(start), Stretch { from_ns: start, to_ns: next_after(start + OUTAGE_NS), faults })
}

/// [`FaultRow::unavailable_ns`] and [`FaultRow::partitions_affected`].
pub(super) fn outage(stretch: &Stretch<'_>, partitions: &[Waits<'_>]) -> (u64, u64) {
    let worst: Vec<u64> = partitions.iter().map(|waits| stretch.longest(&waits.gaps)).collect();
    let unavailable_ns = worst.iter().copied().max().unwrap_or(0);
    let threshold = 1_000_000_000.min(unavailable_ns / 10);
    (unavailable_ns, worst.iter().filter(|gap| **gap > threshold && threshold > 0).count() as u64)
}

/// The data that all rows of faults are computed from.
pub(super) struct FaultContext<'a> {
    input: &'a Input<'a>,
    sends: Sends,
    partitions: Vec<Waits<'a>>,
    readers: Vec<Waits<'a>>,
}

impl<'a> FaultContext<'a> {
    /// `None` without faults.
    pub(super) fn of(input: &'a Input<'a>, consumption: &'a Consumption) -> Option<Self> {
        let first_ns = input.faults.first()?.start_ns;
        let partitions = input.gaps.values().map(|gaps| Waits::new(gaps.into(), &[], first_ns));
        let readers = consumption.readers.iter().flat_map(|reader| {
            let stalls = reader.stalls.iter();
            stalls.map(move |(place, gaps)| Waits::new(reader.unpaused(gaps).into(), &reader.waits[place], first_ns))
        });
        Some(Self { input, sends: Sends::of(input), partitions: partitions.collect(), readers: readers.collect() })
    }

    /// What fault `index` did until the next fault or the end. An outage that lasts longer counts in full.
    pub(super) fn row(&self, index: usize) -> (FaultRow, FaultDelivery) {
        let input = self.input;
        let span = &input.faults[index];
        let start = span.start_ns;
        let (stop, stretch) = reach(input.faults, index, input.end_ns);
        let (unavailable_ns, partitions_affected) = outage(&stretch, &self.partitions);

        let calm = self.sends.before(start);
        let sent = self.sends.intended_within(start, stop);
        let sends = input.history.sends.iter().filter(|send| (start..stop).contains(&send.intended_ns));
        let errors = sends.filter(|send| !matches!(send.outcome, SendOutcome::Ok(_)) && !is_owed(send)).count();

        let all = || self.partitions.iter().chain(&self.readers);
        let earliest = all().filter_map(|waits| waits.stalled_until(&stretch, input.end_ns)).fold(start, u64::max);
        let (recover_ns, recover_after_ns, recover_why_not) = match self.sends.recovery(start, earliest, stop, &calm) {
            Recovery::At(at) => (Some(at - start), None, None),
            Recovery::NotBefore(at, why) => (None, (at > start).then_some(at - start), Some(why)),
        };
        let row = FaultRow {
            span: span.clone(),
            unavailable_ns,
            partitions_affected,
            recover_ns,
            recover_why_not,
            dip_bp: self.dip_bp(start, stop, &calm),
            delayed: sent.iter().filter(|(_, latency, _)| *latency > calm.late()).count() as u64,
            errors: errors as u64,
            recover_after_ns,
        };
        let delivery = FaultDelivery {
            no_progress_ns: self.readers.iter().map(|waits| stretch.longest(&waits.gaps)).max(),
            standstill_ns: all().map(|waits| waits.standstill_ns).fold(OUTAGE_NS, u64::max),
        };
        (row, delivery)
    }

    /// The lowest rate of 250 ms, compared with the rate before. Only records that were late or failed count as
    /// missing, since a load that sends nothing for a while has no dip.
    fn dip_bp(&self, start: u64, stop: u64, calm: &Baseline) -> i64 {
        let usual = calm.rate * BIN_NS as f64 / 1e9;
        let shares = (0..(stop - start) / BIN_NS).filter_map(|bin| {
            let from = start + bin * BIN_NS;
            let to = start + (bin + 1) * BIN_NS;
            let acked = self.sends.acked_within(from, to).len();
            let sent = self.sends.intended_within(from, to).iter();
            let missing = sent.filter(|(_, latency, is_acked)| !is_acked || *latency > calm.late()).count();
            let due = usual.min((acked + missing) as f64);
            (due > 0.0).then(|| acked as f64 / due)
        });
        ((shares.fold(1.0, f64::min) - 1.0) * 10_000.0) as i64
    }
}
