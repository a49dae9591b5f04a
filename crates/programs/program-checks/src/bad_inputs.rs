//! The inputs that a program may give up: the bad records that a case has sent, and those that the endpoint refuses.

use protocol::run_time::Time;

use crate::model::logs::LogId;
use crate::model::records::RecordId;
use crate::view::ProgramView;

pub(crate) struct BadInput<'a> {
    pub log: LogId,
    pub offset: i64,
    pub id: RecordId,
    /// When it was written, or first refused.
    pub at: Time,
    /// Continues the sentence "The record …".
    pub flaw: &'a str,
}

impl<'a> ProgramView<'a> {
    /// This needs no outcomes of batches, so it works while the run goes on.
    pub fn bad_inputs(self) -> Vec<BadInput<'a>> {
        let records = &self.traffic.records;
        let refused = &self.program().refused_inputs;
        let mut inputs = Vec::new();
        if records.flaws.is_empty() && refused.is_empty() {
            return inputs;
        }

        for (log, _) in self.fetches.of(self.index) {
            let topic = self.logs[log].topic();
            for write in self.logs[log].writes.iter().filter(|write| self.own_send(write).is_none()) {
                for (offset, id) in write.offsets.clone().zip(write.records.clone()) {
                    if let Some(flaw) = records.flaws.get(&id) {
                        inputs.push(BadInput { log, offset, id, at: write.at, flaw });
                    } else if let Some(identity) = records.identity(topic, self.subject().input_identity(), id)
                        && let Some(&at) = refused.get(&identity)
                    {
                        inputs.push(BadInput { log, offset, id, at, flaw: "gets 400 from the endpoint" });
                    }
                }
            }
        }
        inputs
    }

    pub fn last_bad_input(self) -> Option<BadInput<'a>> {
        self.bad_inputs().into_iter().max_by_key(|input| input.at)
    }

    /// From this time on, an output or an effect that matches no input may be the program's rendering of a bad one.
    pub fn first_bad_input_at(self) -> Time {
        self.bad_inputs().iter().map(|input| input.at).min().unwrap_or(Time::NEVER)
    }

    /// Names the statuses of the calls that the endpoint could not read, unless a bad input may have caused them.
    pub fn describe_unreadable_calls(self) -> Option<String> {
        let calls = self.program().unreadable_calls.iter().filter(|(_, at)| **at < self.first_bad_input_at());
        let statuses = Vec::from_iter(calls.map(|(status, _)| status.as_str()));
        (!statuses.is_empty())
            .then(|| format!("the endpoint refused calls of {} with {}", self.name(), statuses.join(" and ")))
    }

    /// The bad input that the program did not get past while its case waited.
    pub fn holding_input(self) -> Option<BadInput<'a>> {
        if self.program().is_held_by_bad_input { self.last_bad_input() } else { None }
    }

    /// Whether the program has stopped at a bad input, as its scenario declares.
    pub fn has_stopped_on_purpose(self) -> bool {
        self.subject().stops_at_bad_records && self.program().is_held_by_bad_input
    }
}
