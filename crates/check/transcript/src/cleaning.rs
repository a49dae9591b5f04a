//! Finds in the files of a log what a cleaned segment lacks.

use std::collections::BTreeMap;

use protocol::Chunks;
use protocol::batch::Batches;

/// The offsets that the cleaned segment has, and those that it lacks. `files` are those of a log that is
/// about to replace segments up to `end`.
pub fn difference(files: &BTreeMap<String, Chunks>, end: i64) -> (Vec<i64>, Vec<i64>) {
    let segments = |suffix: &'static str| {
        files.iter().filter_map(move |(path, bytes)| {
            let base: i64 = path.rsplit('/').next()?.strip_suffix(suffix)?.parse().ok()?;
            (base < end).then_some((base, bytes))
        })
    };
    let Some((start, cleaned)) = segments(".log.cleaned").chain(segments(".log.swap")).next_back() else {
        return (Vec::new(), Vec::new());
    };
    let kept: Vec<i64> = offsets(cleaned).collect();
    let old = segments(".log").filter(|(base, _)| *base >= start).flat_map(|(_, bytes)| offsets(bytes));
    let removed = old.filter(|offset| kept.binary_search(offset).is_err()).collect();
    (kept, removed)
}

fn offsets(segment: &Chunks) -> impl Iterator<Item = i64> {
    let records = Batches::new(segment.clone()).map_while(Result::ok).filter_map(|batch| batch.records().ok());
    records.flatten().map_while(Result::ok).map(|record| record.offset.0)
}
