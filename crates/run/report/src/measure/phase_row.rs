//! The metrics of one load in one phase.

use history::SendOutcome;

use crate::measure::aborted::AbortedSends;
use crate::measure::consumption::{Reader, RecordOutcome};
use crate::measure::gaps::OUTAGE_NS;
use crate::measure::input::Input;
use crate::measure::latency::{Elapsed, LatencyHistogram, SendLatencies};
use crate::measure::rows::{PhaseRow, Spill, Window};
use crate::measure::series::{Bin, lag_max};

/// What the rows of all phases are computed from.
pub(super) struct PhaseContext<'a> {
    input: &'a Input<'a>,
    /// For each send, when its record had arrived at every reader.
    arrived: &'a [u64],
    /// For each send, when its record expired unread. Empty if no record did.
    expired_ns: Vec<u64>,
    bins: &'a [Bin],
    aborted: &'a AbortedSends,
}

impl<'a> PhaseContext<'a> {
    /// Only these `readers` count for expired records. If `bins` is empty, the rows have no lag.
    pub(super) fn new(
        input: &'a Input<'a>,
        readers: &[Reader],
        arrived: &'a [u64],
        bins: &'a [Bin],
        aborted: &'a AbortedSends,
    ) -> Self {
        let mut expired_ns = Vec::new();
        let waits = readers.iter().flat_map(|reader| reader.waits.values().flatten());
        for wait in waits.filter(|wait| wait.outcome == RecordOutcome::Expired) {
            expired_ns.resize(input.history.sends.len(), u64::MAX);
            expired_ns[wait.send()] = wait.until_ns.min(input.end_ns - 1);
        }
        Self { input, arrived, expired_ns, bins, aborted }
    }

    /// For each phase, a row for each load that produces to `topic`, or for every producing load if it is `None`.
    pub(super) fn rows(&self, topic: Option<&str>) -> impl Iterator<Item = PhaseRow> {
        let loads = self.input.history.loads.iter().enumerate();
        let loads = loads.filter(move |(_, load)| load.produces && topic.is_none_or(|topic| load.topic == topic));
        self.input.windows.iter().flat_map(move |window| loads.clone().map(move |(load, _)| self.row(window, load)))
    }

    fn row(&self, window: &Window, load: usize) -> PhaseRow {
        let input = self.input;
        let info = &input.history.loads[load];
        let within = |at: u64| (window.start_ns..window.end_ns).contains(&at);
        let is_consumed = input.is_consumed(&info.topic);
        let [mut latency, mut service, mut e2e, mut schedule_lag] = [(); 4].map(|()| LatencyHistogram::default());
        let mut row = empty_row(window, &info.name, &info.topic, self.bins, input.end_ns);
        let next_fault = input.faults.iter().find(|fault| fault.start_ns >= window.end_ns);
        let mut spill = Spill::default();

        for (id, send) in input.history.sends.of_load(load) {
            // Expirations and acknowledgements count in the phase in which they happened.
            row.delivery.expired += u64::from(self.expired_ns.get(id).copied().is_some_and(within));
            if matches!(send.outcome, SendOutcome::Ok(_)) && within(send.done_ns) {
                row.acked_within += 1;
                row.bytes_within += u64::from(send.size);
                row.delivery.backlog += u64::from(send.intended_ns + OUTAGE_NS < window.start_ns);
            }

            // Everything else counts in the phase in which the send was intended.
            if !within(send.intended_ns) {
                continue;
            }
            let times = SendLatencies::of(send, is_consumed.then_some(self.arrived[id]), input.end_ns);
            latency.add(times.latency);
            e2e.add(times.e2e);
            if let Some(fault) = next_fault {
                add_to_spill(&mut spill, fault.start_ns - send.intended_ns, &times, self.aborted.is_error(send));
            }
            row.offered += 1;
            if times.service.is_none() {
                continue;
            }
            service.add(times.service);
            schedule_lag.add(Elapsed::until_sent(send));
            match send.outcome {
                SendOutcome::Ok(_) => row.acked += 1,
                SendOutcome::Failed(_) if self.aborted.has(send) => row.delivery.aborted += 1,
                SendOutcome::Failed(_) => row.failed += 1,
                SendOutcome::Unknown(_) => row.unknown += 1,
                SendOutcome::Unresolved => row.unresolved += 1,
            }
        }

        row.latency = latency.summary();
        row.service = service.summary();
        row.e2e = e2e.summary();
        row.schedule_lag = schedule_lag.summary();
        row.delivery.censored_us = latency.censored_us;
        row.delivery.censored_e2e_us = e2e.censored_us;
        row.delivery.latency_buckets = latency.buckets();
        row.delivery.e2e_buckets = e2e.buckets();
        if let Some(fault) = next_fault
            && spill.records > 0
        {
            row.delivery.spill = Some(Spill { fault: fault.label.clone(), ..spill });
        }
        row
    }
}

/// The row of a load in a phase, with its topic's highest lag in `bins`, but without counts and latencies.
pub(super) fn empty_row(window: &Window, load: &str, topic: &str, bins: &[Bin], end_ns: u64) -> PhaseRow {
    let bins = bins.iter().filter(|bin| bin.topic == topic && bin.has_lag_of(window.start_ns..window.end_ns, end_ns));
    PhaseRow {
        phase: window.name.clone(),
        load: load.to_owned(),
        topic: topic.to_owned(),
        measured: window.measured,
        start_ns: window.start_ns,
        end_ns: window.end_ns,
        lag_max: lag_max(bins).unwrap_or(0),
        ..PhaseRow::default()
    }
}

/// Counts a record in `spill` if it was still in flight when the first fault after its phase began. `age_ns` is the
/// record's age at that moment.
fn add_to_spill(spill: &mut Spill, age_ns: u64, times: &SendLatencies, is_error: bool) {
    let latency_ns = times.latency.nanos;
    let e2e_ns = times.e2e.map_or(0, |e2e| e2e.nanos);
    // The fault is not blamed for a record that had already waited for long when the fault began.
    let is_affected = |nanos: u64| age_ns <= OUTAGE_NS && nanos > age_ns;
    spill.records += u64::from(is_affected(latency_ns.max(e2e_ns)));
    spill.errors += u64::from(is_affected(latency_ns) && is_error);

    let before_fault_us = |nanos: u64| if is_affected(nanos) { age_ns } else { nanos }.div_ceil(1_000);
    spill.own_max_us = spill.own_max_us.max(before_fault_us(latency_ns));
    spill.own_e2e_max_us = spill.own_e2e_max_us.max(before_fault_us(e2e_ns));
}
