//! In which racks the hosts of a scenario stand.

use std::collections::BTreeMap;

use collections::SortedSet;

use crate::fault::{Action, Clients};
use crate::model::{Load, Scenario, client_host};

/// `rack = "own"`: each client of a load reads from the rack in which it stands.
const OWN: &str = "own";

/// The rack of a client whose load has these in turn.
fn in_turn(racks: &[String], client: u32) -> Option<&str> {
    let rack = &racks[(client as usize).checked_rem(racks.len())?];
    Some(rack.as_str()).filter(|rack| !rack.is_empty())
}

impl Scenario {
    /// The rack of each client that stands in one, by its host.
    pub fn racks_of_clients(&self) -> BTreeMap<String, String> {
        let mut placed = BTreeMap::new();
        let mut add = |name: &str, clients: u32, racks: &[String]| {
            for client in 0..clients {
                placed.extend(in_turn(racks, client).map(|rack| (client_host(name, client), rack.to_owned())));
            }
        };
        for load in &self.loads {
            add(&load.name.value, load.clients, &load.options.shape.racks);
        }
        for program in &self.programs {
            add(&program.name.value, program.instances, &program.racks);
        }
        placed
    }

    /// The same for nodes and clients.
    pub fn racks_of_hosts(&self) -> BTreeMap<String, String> {
        let mut placed = self.racks_of_clients();
        for (rack, hosts) in self.cluster.racks() {
            placed.extend(hosts.into_iter().map(|host| (host, rack.clone())));
        }
        placed
    }

    /// The hosts of the clients in a rack.
    pub fn clients_in(&self, rack: &str) -> Vec<String> {
        self.racks_of_clients().into_iter().filter(|(_, own)| own == rack).map(|(host, _)| host).collect()
    }

    /// The racks of the clients that a fault hits with their rack. A client has no disk, and no clock that matters.
    pub fn racks_hit_by(&self, action: &Action) -> BTreeMap<String, String> {
        let mut racks = self.racks_of_clients();
        match action.traits().clients {
            Clients::All if !matches!(action, Action::ForceError(_)) => {}
            Clients::Killable => {
                let mortal = SortedSet::from_iter(self.mortal_hosts());
                racks.retain(|host, _| mortal.contains(host));
            }
            _ => racks.clear(),
        }
        racks
    }

    /// Whether each client of a load reads from the rack in which it stands. A rack may have that word as its name.
    pub(crate) fn reads_in_own_rack(&self, load: &Load) -> bool {
        load.options.rack == OWN && self.cluster.rack(OWN).is_empty()
    }

    /// `client.rack` of a client; empty for none.
    pub fn client_rack<'a>(&self, load: &'a Load, client: u32) -> &'a str {
        if self.reads_in_own_rack(load) {
            in_turn(&load.options.shape.racks, client).unwrap_or_default()
        } else {
            &load.options.rack
        }
    }
}
