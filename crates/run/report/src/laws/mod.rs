//! Laws that the figures of every run obey. A broken law is a bug of the simulator, and no figure of that run can be
//! believed.
//!
//! Each law compares figures that were derived in different ways: rows with series, the consumption of records with the
//! history and with the offsets that the recorder followed during the run, objectives with tables.

mod input;
mod readers;
mod recovery;
mod tables;

#[cfg(test)]
mod tests;

pub use input::LawInput;

/// `Err` has the figures that break the law.
type Law = fn(&LawInput<'_>) -> Result<(), String>;

const LAWS: [(&str, Law); 7] = [
    ("sent = acknowledged + failed + open", tables::sends_add_up),
    ("series add up to phases", tables::series_add_up),
    ("percentiles are ordered", tables::percentiles_are_ordered),
    ("an objective has the value of the tables", tables::objectives_match),
    ("acknowledged = read + expired + lag", readers::records_add_up),
    ("`until` ends a phase only at its lag", readers::drained_phases_have_no_lag),
    ("nothing has recovered while it is stalled", recovery::nothing_is_stalled),
];

/// A sentence for each broken law.
pub fn broken(input: &LawInput<'_>) -> Vec<String> {
    let broken = LAWS.iter().filter_map(|(name, law)| Some((name, law(input).err()?)));
    broken.map(|(name, figures)| format!("a bug of simctl broke the law \"{name}\": {figures}")).collect()
}
