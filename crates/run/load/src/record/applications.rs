//! What the applications around clients do, and what their autoscalers and deployments need to know.

use history::{ClientId, Incident, IncidentKind, Reset, SendOutcome};
use protocol::Offset;
use protocol::run_time::Time;
use scenario::OffsetReset;

use crate::record::state::Recorder;

impl Recorder {
    pub(crate) fn incident(&self, load: u16, at: Time, what: IncidentKind) {
        self.with(|state| state.history.incidents.push(Incident { load, at_ns: at.0, what }));
    }

    /// A member has gone on at the end of a log. `reads_as` is the entry of its load for that topic.
    pub(crate) fn reset(&self, reads_as: u16, reset: Reset) {
        self.with(|state| {
            let position = &mut state.positions[state.reads_as[usize::from(reads_as)]][reset.partition as usize];
            *position = (*position).max(reset.passed.end.0);
            state.history.resets.push(reset);
        });
    }

    /// The offset that the group of a load has last committed with success.
    pub(crate) fn committed_offset(&self, load: u16, partition: u32) -> Option<Offset> {
        self.with(|state| state.committed.get(&(state.group_of[usize::from(load)], partition)).copied())
    }

    /// The lag of a load's group as KEDA computes it: from the committed offsets to the ends of these partitions.
    /// Without an offset it counts the whole partition, or one record if the group would begin at the end.
    pub(crate) fn committed_lag(&self, load: u16, partitions: &[u32], reset: OffsetReset) -> u64 {
        let mut lag = 0;
        for partition in partitions {
            let end = self.with(|state| state.acked_end[*partition as usize]);
            lag += match self.committed_offset(load, *partition) {
                Some(offset) => (end - offset.0).max(0),
                None if reset == OffsetReset::Latest => 1,
                None => end,
            };
        }
        lag.cast_unsigned()
    }

    /// Whether a member has had an assignment since it last started, left or was refused.
    pub fn is_in_group(&self, member: ClientId) -> bool {
        self.with(|state| state.in_groups.contains(&member))
    }

    /// Whether `members`, an autoscaler or a crash keeps a client out of its group.
    pub fn is_absent(&self, member: ClientId) -> bool {
        self.with(|state| state.absent.contains(&member))
    }

    pub(crate) fn outcome(&self, id: u64) -> SendOutcome {
        self.with(|state| state.history.sends.at(id as usize).outcome)
    }

    /// The process of a producer has ended, so its sends will get no response. Its load has so many clients.
    pub(crate) fn producer_ended(&self, producer: ClientId, clients: u32, at: Time) {
        self.with(|state| {
            let place = |client: u16| u32::from(client) % clients;
            let mut open = Vec::new();
            for send in state.history.sends.iter().filter(|send| send.outcome == SendOutcome::Unresolved) {
                if send.load == producer.load && place(send.client) == place(producer.client) {
                    open.push(send.id);
                }
            }
            for id in open {
                state.history.sends.change(id as usize, |send| {
                    send.done_ns = at.0;
                    send.outcome = SendOutcome::Unknown(-1);
                });
                state.pending -= 1;
            }
        });
    }
}
