//! Finds properties of a node that are valid one by one, and contradict each other.

use std::collections::BTreeSet;

use broker::config::{Config, ConfigError};

use super::context::Lint;
use crate::scenario::diagnostic::code;
use crate::scenario::node;
use crate::scenario::property::OURS;

impl Lint<'_> {
    pub(super) fn properties(&mut self) {
        let (mut checked, mut reported) = (BTreeSet::new(), BTreeSet::new());
        for host in self.scenario.cluster.hosts() {
            let properties = node::properties(self.scenario, &host);
            if !checked.insert(properties.clone()) {
                continue;
            }
            let pairs = properties.iter().map(|(name, value)| (name.as_str(), value.as_str()));
            // A run adds the properties that are missing here.
            for error in Config::from_properties(pairs).err().unwrap_or_default() {
                let ConfigError::Invalid { name, value, problem } = error else { continue };
                if OURS.contains(&name.as_str()) || !reported.insert((name.clone(), value.clone())) {
                    continue;
                }
                // The file may set only the other property, which the problem names.
                let other = problem.split('`').nth(1).unwrap_or("config");
                let span = self.find(if self.source.text.contains(&name) { &name } else { other });
                self.problems.error(code::OUT_OF_RANGE, span, format!("`{name}` is {value} on {host}")).label(problem);
            }
        }
    }
}
