//! Checks that the phase table and the time series each count every record of a producer exactly once.

use history::counts::{Counts, LoadCounts};
use history::{History, SendOutcome};

use crate::measure::{AbortedSends, Bin, PhaseRow, is_owed};
use crate::verdict::consistency::discrepancy::Discrepancy;
use crate::verdict::consistency::input::ConsistencyInput;
use crate::verdict::record_source::RecordSource;

/// The rows and bins of one producer load, with the numbers of its records that they do not show.
struct ProducerLoad<'a> {
    name: &'a str,
    rows: Vec<&'a PhaseRow>,
    bins: Vec<&'a Bin>,
    /// Output records that a consume-transform-produce pipeline had yet to write. They count as offered, but have no
    /// outcome.
    unwritten: u64,
    /// Records whose transaction was aborted on purpose before the time series ends. They are not errors.
    aborted: u64,
    /// Records that had no outcome when the time series ended.
    open: u64,
    /// Records that were scheduled after the end of the time series, because the producer had not been stopped yet.
    intended_later: u64,
}

impl<'a> ProducerLoad<'a> {
    fn named(input: &ConsistencyInput<'a>, name: &'a str) -> Self {
        let rows = input.measured.phases.iter().filter(|row| row.load == name).collect();
        let bins = input.measured.bins.iter().filter(|bin| bin.load == name).collect();
        Self { name, rows, bins, unwritten: 0, aborted: 0, open: 0, intended_later: 0 }
    }

    fn of_history(input: &ConsistencyInput<'a>, history: &'a History, aborted: &AbortedSends, index: usize) -> Self {
        let mut load = Self::named(input, &history.loads[index].name);
        for (_, send) in history.sends.of_load(index) {
            load.unwritten += u64::from(is_owed(send));
            load.aborted += u64::from(aborted.has(send) && send.done_ns < input.end_ns);
            load.open += u64::from(send.intended_ns < input.end_ns && send.done_ns >= input.end_ns);
        }
        load
    }

    fn of_counts(input: &ConsistencyInput<'a>, counts: &'a LoadCounts) -> Self {
        let mut load = Self::named(input, &counts.name);
        load.open = counts.latency.iter().map(|second| second.censored()).sum();
        for later in counts.bins.iter().skip(load.bins.len()) {
            load.open += later.acked + later.errors;
            load.intended_later += later.offered;
        }
        load
    }
}

/// The producer loads whose sums can be checked.
fn loads<'a>(input: &ConsistencyInput<'a>) -> Vec<ProducerLoad<'a>> {
    match input.source {
        RecordSource::Records(records) => {
            let history = records.history;
            let producing = (0..history.loads.len()).filter(|index| history.loads[*index].produces);
            producing.map(|index| ProducerLoad::of_history(input, history, records.aborted, index)).collect()
        }
        RecordSource::Counts(counts) if has_one_window_for_each_span(input, counts) => {
            counts.loads.iter().map(|load| ProducerLoad::of_counts(input, load)).collect()
        }
        RecordSource::Counts(_) => Vec::new(),
    }
}

/// False if the counts include a phase that the windows lack or repeat. Merged shards use the windows of the first
/// shard, which may have stopped before the others.
fn has_one_window_for_each_span(input: &ConsistencyInput<'_>, counts: &Counts) -> bool {
    counts.spans.iter().all(|span| input.windows.iter().filter(|window| window.name == span.phase).count() == 1)
}

pub(super) fn check_send_outcomes(input: &ConsistencyInput<'_>) -> Result<(), Discrepancy> {
    for ProducerLoad { name, rows, bins, unwritten, aborted, open, .. } in loads(input) {
        let sent = rows.iter().map(|row| row.offered).sum();
        let outcomes = rows.iter().map(|row| row.acked + row.errors() + row.delivery.aborted).sum::<u64>() + unwritten;
        if sent != outcomes {
            return Err(Discrepancy::Outcomes { load: name.to_owned(), sent, outcomes });
        }
        let acked: u64 = bins.iter().map(|bin| bin.acked).sum();
        let failed = bins.iter().map(|bin| bin.errors).sum::<u64>() + aborted;
        if sent != acked + failed + open {
            return Err(Discrepancy::OutcomesInSeries { load: name.to_owned(), sent, acked, failed, open });
        }
    }
    if let RecordSource::Records(records) = input.source {
        let sends = records.history.sends.iter();
        let in_history = sends.filter(|send| send.outcome == SendOutcome::Unresolved && !is_owed(*send)).count() as u64;
        if in_history != records.pending {
            return Err(Discrepancy::OpenSends { in_history, counted: records.pending });
        }
    }
    Ok(())
}

/// A metric that is both in the phase table and in the time series.
struct Column {
    name: &'static str,
    of_row: fn(&PhaseRow) -> u64,
    of_bin: fn(&Bin) -> u64,
    /// Combines the values of two rows, or of two bins.
    combine: fn(u64, u64) -> u64,
}

impl Column {
    const fn sum(name: &'static str, of_row: fn(&PhaseRow) -> u64, of_bin: fn(&Bin) -> u64) -> Self {
        Self { name, of_row, of_bin, combine: u64::saturating_add }
    }

    const fn max(name: &'static str, of_row: fn(&PhaseRow) -> u64, of_bin: fn(&Bin) -> u64) -> Self {
        Self { name, of_row, of_bin, combine: u64::max }
    }
}

const COLUMNS: [Column; 7] = [
    Column::sum("offered", |row| row.offered, |bin| bin.offered),
    Column::sum("acknowledged", |row| row.acked_within, |bin| bin.acked),
    Column::sum("bytes", |row| row.bytes_within, |bin| bin.bytes),
    Column::sum("latencies", |row| row.latency.samples, |bin| bin.latency.samples),
    Column::sum("e2e latencies", |row| row.e2e.samples, |bin| bin.e2e.samples),
    Column::max("max in us", |row| row.latency.max_us, |bin| bin.latency.max_us),
    Column::max("e2e max in us", |row| row.e2e.max_us, |bin| bin.e2e.max_us),
];

pub(super) fn check_series_totals(input: &ConsistencyInput<'_>) -> Result<(), Discrepancy> {
    for load in loads(input) {
        match input.source {
            RecordSource::Records(_) => check_each_phase(&load)?,
            RecordSource::Counts(_) => check_offered_total(&load)?,
        }
    }
    Ok(())
}

fn check_each_phase(load: &ProducerLoad<'_>) -> Result<(), Discrepancy> {
    // If a bin spans a phase boundary, the two phases are compared as one.
    let begins_a_bin = |at: u64| load.bins.binary_search_by_key(&at, |bin| bin.at_ns).is_ok();
    for rows in load.rows.chunk_by(|_, next| !begins_a_bin(next.start_ns)) {
        let time = rows[0].start_ns..rows[rows.len() - 1].end_ns;
        for Column { name: column, of_row, of_bin, combine } in COLUMNS {
            let in_phases = rows.iter().map(|row| of_row(row)).fold(0, combine);
            let bins = load.bins.iter().filter(|bin| time.contains(&bin.at_ns));
            let in_series = bins.map(|bin| of_bin(bin)).fold(0, combine);
            if in_phases != in_series {
                let phase = rows[0].phase.clone();
                return Err(Discrepancy::Series { column, load: load.name.to_owned(), phase, in_phases, in_series });
            }
        }
    }
    Ok(())
}

/// For the load generator, only the total of offered records can be compared: each shard begins its phases at a
/// slightly different time, a bin has the latencies of its whole second, and the last bin extends beyond the end of the
/// run.
fn check_offered_total(load: &ProducerLoad<'_>) -> Result<(), Discrepancy> {
    let in_phases = load.rows.iter().map(|row| row.offered).sum();
    let in_series = load.bins.iter().map(|bin| bin.offered).sum::<u64>() + load.intended_later;
    if in_phases != in_series {
        let phase = "all phases".to_owned();
        return Err(Discrepancy::Series { column: "offered", load: load.name.to_owned(), phase, in_phases, in_series });
    }
    Ok(())
}
