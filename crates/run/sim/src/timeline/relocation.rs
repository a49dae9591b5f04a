//! Starts the clients with `relocate_after` in a surviving rack when their own is lost.
//!
//! A client keeps its host. The host leaves the fault and gets the links of its new rack, where it stays.

use std::collections::BTreeMap;
use std::time::Duration;

use collections::SortedSet;
use history::ClientId;
use report::meters::LinkMeters;
use scenario::{FaultKind, Load, client_host};
use scenario_runner::faults;
use world::Stop;

use crate::timeline::driver::Driver;
use crate::timeline::state::Relocation;

impl Driver<'_> {
    /// Notes when the clients leave the racks that a new fault has taken.
    pub(super) fn plan_relocations(&mut self, index: usize) {
        if self.scenario.loads.iter().all(|load| load.options.shape.relocate_after.is_none()) {
            return;
        }

        let placed = self.present_racks();
        let lost = self.racks_lost_by(index, &placed);
        let span = &self.timeline.faults[index].span;
        let isolates = span.is(FaultKind::Isolate);
        for (position, host) in span.hosts.iter().enumerate() {
            if let Some(rack) = placed.get(host).filter(|rack| lost.contains(*rack))
                && let Some((load, _)) = self.scenario.client_on(host)
                && let Some(after) = self.scenario.loads[usize::from(load)].options.shape.relocate_after
            {
                self.processes.relocations.push(Relocation {
                    index,
                    host: host.clone(),
                    lost_rack: rack.clone(),
                    at: self.world.now() + Duration::from_nanos(after),
                    // `isolate` is one fault of the world for each host.
                    network_fault: if isolates { self.applied[index].ids.get(position).copied() } else { None },
                });
            }
        }
    }

    pub(super) fn relocate_due_clients(&mut self) {
        let now = self.world.now();
        let due = Vec::from_iter(self.processes.relocations.extract_if(.., |relocation| relocation.at <= now));
        if due.is_empty() {
            return;
        }

        let mut placed = self.present_racks();
        let mut lost = SortedSet::new();
        for index in (0..self.timeline.faults.len()).filter(|index| !self.timeline.faults[*index].ended) {
            lost.extend(self.racks_lost_by(index, &placed));
        }
        for relocation in &due {
            self.relocate(relocation, &mut placed, &lost);
        }

        // The bytes so far were sent from the former racks.
        if let Some(before) = self.links_began.take() {
            let reading = self.read_link_meters();
            if self.timeline.windows.last().is_some_and(|window| window.measured) {
                reading.clone().add_to(&mut self.usage, self.scenario, &before);
            }
            self.links_began = Some(reading);
        }
    }

    pub(super) fn read_link_meters(&self) -> LinkMeters {
        LinkMeters::read(&self.world).with_moved_hosts(self.timeline.moved_clients.clone())
    }

    fn relocate(&mut self, relocation: &Relocation, placed: &mut BTreeMap<String, String>, lost: &SortedSet<String>) {
        let scenario = self.scenario;
        let host = &relocation.host;
        let Some(((index, client), id)) = scenario.client_on(host).zip(self.cluster.id(host)) else { return };
        let load = &scenario.loads[usize::from(index)];

        // A second fault on the same rack finds the client gone.
        if placed.get(host) == Some(&relocation.lost_rack) {
            // Loads take turns, so that their single clients do not all go to the same rack.
            let mut racks = scenario.surviving_racks(load, lost);
            let Some(turn) = usize::from(index).checked_rem(racks.len()) else { return };
            racks.rotate_left(turn);
            let Some(rack) = racks.into_iter().min_by_key(|rack| count_clients(load, rack, placed)) else { return };

            self.world.stop(id, Stop::Lost);
            load::start::client_ended(scenario, &self.recorder, host, self.world.now());
            self.cluster.move_client(scenario, host, &rack);
            if scenario.reads_in_own_rack(load) {
                self.recorder.move_reader(ClientId::new(index, client), &rack);
            }
            placed.insert(host.clone(), rack.clone());
            self.timeline.moved_clients.insert(host.clone(), rack);
        }

        if let Some(fault) = relocation.network_fault {
            self.world.heal(fault);
        }
        self.timeline.faults[relocation.index].down.retain(|down| down != host);
        faults::start_again(self, std::slice::from_ref(host));
    }

    /// The rack of each host that is in one.
    fn present_racks(&self) -> BTreeMap<String, String> {
        let mut placed = self.scenario.racks_of_hosts();
        placed.extend(self.timeline.moved_clients.clone());
        placed
    }

    fn racks_lost_by(&self, index: usize, placed: &BTreeMap<String, String>) -> SortedSet<String> {
        use FaultKind::{Isolate, Kill, Pause, PowerOff};

        let span = &self.timeline.faults[index].span;
        match FaultKind::named(&span.kind) {
            Some(Kill | PowerOff | Pause | Isolate) => self.scenario.lost_racks(&span.hosts, placed),
            _ => SortedSet::new(),
        }
    }
}

fn count_clients(load: &Load, rack: &str, placed: &BTreeMap<String, String>) -> usize {
    let racks = (0..load.clients).filter_map(|client| placed.get(&client_host(&load.name.value, client)));
    racks.filter(|own| *own == rack).count()
}
