//! The inputs and outputs of a program with `copies`, by what they have in common.

use history::counted;

use crate::case::{Case, Stored};
use crate::model::records::RecordId;
use crate::model::sends::Send;
use crate::sheet::Sheet;
use crate::subject::Pipeline;

/// A record with its identity.
pub(crate) type Known<'a> = (u64, Stored<'a>);

/// All records that were ever written to a topic and have an identity: in order of that, then of time.
pub(crate) struct Side<'a>(Vec<Known<'a>>);

impl<'a> Side<'a> {
    fn of(case: Case<'a>, pipeline: &Pipeline, topic: &str) -> Self {
        let all = case.traffic.logs.of_topic(topic).flat_map(|log| case.written(log));
        let mut all: Vec<_> =
            all.filter_map(|it| Some((case.records.identity(topic, &pipeline.by, it.id)?, it))).collect();
        all.sort_by_key(|(identity, record)| (*identity, record.write.at_ns));
        Self(all)
    }

    pub fn with(&self, identity: u64) -> &[Known<'a>] {
        let rest = &self.0[self.0.partition_point(|(other, _)| *other < identity)..];
        &rest[..rest.partition_point(|(other, _)| *other == identity)]
    }

    /// The records of each identity.
    pub fn families(&self) -> impl Iterator<Item = &[Known<'a>]> {
        self.0.chunk_by(|one, next| one.0 == next.0)
    }
}

/// The records that readers get.
pub(crate) fn visible<'a, 'b>(family: &'b [Known<'a>]) -> impl Iterator<Item = &'b Stored<'a>> {
    family.iter().map(|(_, record)| record).filter(|record| record.fate.is_visible())
}

pub(crate) struct Copies<'a> {
    pub case: Case<'a>,
    pub pipeline: &'a Pipeline,
    pub inputs: Side<'a>,
    /// Of whoever has written them.
    pub outputs: Side<'a>,
}

impl<'a> Copies<'a> {
    /// `None` if the copies cannot be judged; the sheet says why.
    pub fn of(case: Case<'a>, sheet: &mut Sheet) -> Option<Self> {
        let Some(pipeline) = &case.subject().pipeline else {
            if case.own_sends().next().is_some() && case.fetches.of(case.index).next().is_some() {
                sheet.unjudged("input-lost", "whether each input has its output; `copies` tells which belong together");
            }
            return None;
        };
        let Pipeline { from, to, by, .. } = pipeline;
        if let Some(loser) = case.loser(&[from, to]) {
            sheet.unjudged(
                "input-lost",
                format!("{loser} has lost committed records, so copies may be missing or repeated"),
            );
            return None;
        }
        if case.sends.crossed.contains(&case.index) {
            sheet.unjudged(
                "input-lost",
                "a late request got into the next transaction, as transaction.version 1 allows",
            );
            return None;
        }
        let copies =
            Self { case, pipeline, inputs: Side::of(case, pipeline, from), outputs: Side::of(case, pipeline, to) };
        let sent = case.own_sends().filter(|send| case.logs[send.log].topic() == to);
        let sent: Vec<RecordId> = sent.flat_map(|send| send.records.clone()).collect();
        let is_copy =
            |id: &RecordId| copies.of_output(*id).is_some_and(|identity| !copies.inputs.with(identity).is_empty());
        if !sent.is_empty() && !sent.iter().any(is_copy) {
            let outputs = counted(sent.len(), "record");
            let why =
                format!("of {outputs} for {to}, none has the {by} of a record of {from}: see `match` in `copies`");
            sheet.inconclusive("input-lost", why);
            return None;
        }
        Some(copies)
    }

    pub fn of_input(&self, id: RecordId) -> Option<u64> {
        self.case.records.identity(&self.pipeline.from, &self.pipeline.by, id)
    }

    pub fn of_output(&self, id: RecordId) -> Option<u64> {
        self.case.records.identity(&self.pipeline.to, &self.pipeline.by, id)
    }

    /// The visible outputs that the program has written, with their sends.
    pub fn own<'b>(&'b self, family: &'b [Known<'a>]) -> impl Iterator<Item = (&'b Stored<'a>, &'a Send)> {
        visible(family).filter_map(|record| Some((record, self.case.own_send(record.write)?)))
    }
}
