//! Changes a scenario for a short window at full size.

use crate::model::Scenario;
use crate::model::costs::{NamedParameter, Parameter};
use crate::model::scale::{Scale, ScaleChoice};

impl Scenario {
    /// The same scenario with every record, partition and client, and with empty logs.
    #[must_use]
    pub fn at_full_size(&self) -> Self {
        let mut full = self.clone();
        full.scale = Scale { brokers: self.scale.brokers, choice: ScaleChoice::Explicit, ..Scale::default() };
        for topic in &mut full.topics {
            topic.initial_size = 0;
        }
        full
    }

    /// Multiplies a size of all disks, such as `cache`, by a share. It does not shrink below `least` bytes.
    pub fn shrink_disk_size(&mut self, name: &str, share: f64, least: u64) {
        let costs = &mut self.hardware.costs;
        for parameter in costs.all.iter_mut().chain(costs.hosts.values_mut().flatten()) {
            if let NamedParameter { table: "disk", key, figure: Parameter::Size(bytes) } = parameter
                && *key == name
            {
                *bytes = ((*bytes as f64 * share) as u64).max(least).min(*bytes);
            }
        }
    }

    /// Removes the random pauses of the nodes' processes.
    pub fn remove_pauses(&mut self) {
        let costs = &mut self.hardware.costs;
        for parameters in costs.hosts.values_mut().chain([&mut costs.all]) {
            parameters.retain(|parameter| (parameter.table, parameter.key) != ("cpu", "pause"));
        }
    }
}
