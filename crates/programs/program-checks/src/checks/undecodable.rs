//! Finds the records whose `match` field is unknown, because their value cannot be decoded.
//!
//! Such a record may belong to any input. So it proves neither that an input was lost, nor that none was.

use scenario::Identity;
use wording::counted;

use crate::model::log::BatchOutcome;
use crate::model::parts::DecodeError;
use crate::view::{ProgramView, StoredRecord};

pub(crate) struct Undecodable<'a> {
    pub record: StoredRecord<'a>,
    error: DecodeError,
}

/// The undecodable records of a topic. Aborted records are left out, because they are neither inputs nor outputs. So
/// are bad inputs, and what the program may have made of them.
pub(crate) fn find<'a>(view: ProgramView<'a>, topic: &str, by: &Identity) -> Vec<Undecodable<'a>> {
    let mut found = Vec::new();
    let errors = view.traffic.records.undecodable(topic, by);
    if errors.is_empty() {
        return found;
    }

    let first_bad_input_at = view.first_bad_input_at();
    for record in view.logs.of_topic(topic).flat_map(|log| view.written(log)) {
        if let Ok(index) = errors.binary_search_by_key(&record.id, |(id, _)| *id)
            && !matches!(record.outcome, BatchOutcome::Aborted(_))
            && record.write.at < first_bad_input_at
        {
            found.push(Undecodable { record, error: errors[index].1 });
        }
    }
    found
}

/// The reason why the run is inconclusive, or `None` if there are no such records.
pub(crate) fn describe(view: ProgramView<'_>, records: &[Undecodable<'_>]) -> Option<String> {
    let first = records.iter().min_by_key(|it| it.record.id)?;
    Some(format!(
        "{} cannot be decoded for `match`; the first is {}, which is {}. Set or correct `avro`, or match by key or \
         header",
        counted(records.len(), "record"),
        view.place(&first.record),
        first.error
    ))
}
