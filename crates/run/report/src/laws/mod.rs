//! Laws that the figures of every run obey. A broken law is a bug of the simulator, and no figure of that run can be
//! believed.
//!
//! Each law compares figures that were derived in different ways: rows with series, what became of each record with the
//! history and with the offsets that the recorder followed during the run, objectives with tables.

mod discrepancy;
mod input;
mod readers;
mod recovery;
mod sums;
mod tables;

#[cfg(test)]
mod tests;

use discrepancy::Discrepancy;

pub(crate) use input::{DrainedPhase, LawInput, SingleRecords, Source};

enum Law {
    Always(fn(&LawInput<'_>) -> Result<(), Discrepancy>),
    /// It is left out for the counts of the load generator.
    NeedsRecords(fn(&LawInput<'_>, &SingleRecords<'_>) -> Result<(), Discrepancy>),
}

const LAWS: [(&str, Law); 7] = [
    ("sent = acknowledged + failed + open", Law::Always(sums::sends_add_up)),
    ("series add up to phases", Law::Always(sums::series_add_up)),
    ("percentiles are ordered", Law::Always(tables::percentiles_are_ordered)),
    ("an SLO has the value of the tables", Law::Always(tables::objectives_match)),
    ("acknowledged = read + expired + lag", Law::NeedsRecords(readers::records_add_up)),
    ("`until` ends a phase only at its lag", Law::NeedsRecords(readers::drained_phases_have_no_lag)),
    ("nothing has recovered while it is stalled", Law::Always(recovery::nothing_is_stalled)),
];

/// A sentence for each broken law.
pub(crate) fn broken(input: &LawInput<'_>) -> Vec<String> {
    let mut sentences = Vec::new();
    for (name, law) in LAWS {
        let checked = match (law, &input.source) {
            (Law::Always(check), _) => check(input),
            (Law::NeedsRecords(check), Source::Records(records)) => check(input, records),
            (Law::NeedsRecords(_), Source::Counts(_)) => continue,
        };
        if let Err(discrepancy) = checked {
            sentences.push(format!("a bug of simctl broke the law \"{name}\": {discrepancy}"));
        }
    }
    sentences
}
