//! What the run tells its clients: to pause, to rest, to send a bad record and to end.

use client::ClientConfig;
use collections::SortedSet;
use history::ClientId;
use protocol::run_time::Time;
use scenario::BadRecord;

use crate::record::state::Recorder;

impl Recorder {
    /// Pauses or resumes a load, with its entries for further topics.
    pub fn set_paused(&self, load: usize, paused: bool) {
        self.with(|state| {
            let loads = &state.history.loads;
            for (index, other) in loads.iter().enumerate() {
                if index == load || !other.produces && other.name == loads[load].name {
                    state.paused[index] = paused;
                }
            }
        });
    }

    /// Makes exactly these clients rest.
    pub fn set_resting(&self, clients: SortedSet<ClientId>) {
        self.with(|state| state.resting = clients);
    }

    /// Replaces the next record of a load with the bad value that has this index among those of its kind.
    pub fn order_bad_record(&self, load: u16, kind: BadRecord, index: usize) {
        self.with(|state| state.bad_records.insert(load, (kind, index)));
    }

    pub(crate) fn take_bad_record(&self, load: u16) -> Option<(BadRecord, usize)> {
        self.with(|state| state.bad_records.remove(&load))
    }

    /// The next processes of a client read from replicas in this rack.
    pub fn move_reader(&self, client: ClientId, rack: &str) {
        self.with(|state| state.moved_readers.insert(client, rack.to_owned()));
    }

    /// Sets `client.rack` of a process that starts, if its client has moved.
    pub(crate) fn update_rack(&self, client: ClientId, config: &mut ClientConfig) {
        if let Some(rack) = self.with(|state| state.moved_readers.get(&client).cloned()) {
            config.client_rack = rack.as_str().into();
        }
    }

    /// Whether a client has to pause, with its load or by itself.
    pub fn is_paused(&self, load: u16, client: u16) -> bool {
        self.with(|state| state.paused[usize::from(load)] || state.resting.contains(&ClientId::new(load, client)))
    }

    /// Whether the loads have ended, or the first one that writes to this topic pauses.
    pub(crate) fn is_draining(&self, topic: &str) -> bool {
        self.with(|state| {
            let writer = state.history.loads.iter().position(|load| load.produces && load.topic == topic);
            state.ended_at.is_some() || writer.is_some_and(|writer| state.paused[writer])
        })
    }

    /// Makes the producers of a scaled timeline use their fine batch interval, at least until this time.
    pub fn refine_until(&self, until: Time) {
        self.with(|state| state.fine_until = state.fine_until.max(Some(until)));
    }

    pub(crate) fn is_fine(&self, now: Time) -> bool {
        self.with(|state| Some(now) < state.fine_until)
    }

    /// Ends the loads: none starts another operation.
    pub fn end(&self, now_ns: u64) {
        self.with(|state| state.ended_at = Some(Time(now_ns)));
    }

    /// When the loads ended, if they have.
    pub fn ended_ns(&self) -> Option<u64> {
        self.ended_at().map(|at| at.0)
    }

    pub(crate) fn ended_at(&self) -> Option<Time> {
        self.with(|state| state.ended_at)
    }

    pub fn is_ended(&self) -> bool {
        self.ended_at().is_some()
    }

    /// The members of all groups end their work at once, and take no more records for it. So none is evicted any more.
    /// Members of share groups accept all that they get from now on.
    pub fn stop_work(&self, now_ns: u64) {
        self.with(|state| _ = state.work_stopped_at.get_or_insert(Time(now_ns)));
    }

    /// From this time on, a read of the history may be of a record whose work was cut short.
    pub fn work_stopped_ns(&self) -> Option<u64> {
        self.with(|state| state.work_stopped_at).map(|at| at.0)
    }

    pub(crate) fn is_work_stopped(&self) -> bool {
        self.work_stopped_ns().is_some()
    }

    /// The members of all groups stop without leaving them.
    pub fn end_groups(&self) {
        self.with(|state| state.groups_ended = true);
    }

    pub(crate) fn are_groups_ended(&self) -> bool {
        self.with(|state| state.groups_ended)
    }
}
